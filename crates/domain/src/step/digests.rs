//! Merging a delivery into a digest.

use super::{StepError, TransitionBuilder};
use crate::delivery::{DeferReason, State, StopRequest};
use crate::digest::{DigestMembership, DigestSlot};
use crate::key::NotificationId;
use crate::timeline::TimelineEvent;

impl TransitionBuilder<'_> {
    /// Assigns a digest slot, either before the first claim or when a worker finds the item still unmerged.
    pub(super) fn on_joined_digest_slot(&mut self, slot: DigestSlot) -> Result<(), StepError> {
        let is_new_delivery =
            self.updated.state.is_waiting() && self.updated.digest_membership.is_none() && self.updated.rev == 0;
        let is_sending = matches!(self.updated.state, State::Sending { .. });
        let still_unmerged = is_sending && self.updated.pending_digest().is_some();
        if !(is_new_delivery || still_unmerged) {
            return Err(self.invalid_state());
        }
        let digest_id = self.updated.merging_into();
        self.updated.digest_membership = Some(DigestMembership { slot, digest_id });
        self.defer_unless_stopped(slot.ends_at, DeferReason::Gathering);
        Ok(())
    }

    /// Starts the merge. From now on a stop request is answered with "in progress", and nothing ends the delivery until
    /// it is known whether the stored digest includes it. Merging into two digests would send it twice.
    pub(super) fn on_merge_started(&mut self, digest_id: NotificationId) -> Result<(), StepError> {
        match self.updated.pending_digest().filter(|_| self.updated.state.is_waiting()) {
            Some(DigestMembership { digest_id: Some(current_digest_id), .. }) if current_digest_id == digest_id => {
                return Err(StepError::Duplicate);
            }
            Some(DigestMembership { digest_id: None, slot }) => {
                self.updated.digest_membership = Some(DigestMembership { slot, digest_id: Some(digest_id) })
            }
            _ => return Err(self.invalid_state()),
        }
        Ok(())
    }

    /// Aborts the merge. A stop requested meanwhile now takes effect.
    pub(super) fn on_merge_aborted(&mut self, digest_id: NotificationId) -> Result<(), StepError> {
        match self.updated.pending_digest().filter(|_| self.updated.state.is_waiting()) {
            Some(DigestMembership { digest_id: Some(current_digest_id), slot }) if current_digest_id == digest_id => {
                self.updated.digest_membership = Some(DigestMembership::new(slot));
            }
            _ => return Err(self.invalid_state()),
        }
        self.apply_pending_stop();
        Ok(())
    }

    /// Completes the merge. A stop requested meanwhile is too late: the item is in the digest.
    pub(super) fn on_merged(&mut self, digest_id: NotificationId) -> Result<(), StepError> {
        if !self.updated.state.is_waiting() || self.updated.pending_digest().is_none() {
            return Err(self.invalid_state());
        }
        let stop_request = StopRequest::MergeIntoDigest { digest_id };
        self.updated.stop_request = Some(stop_request.clone());
        self.updated.timeline.push(self.context.now, TimelineEvent::MergedIntoDigest { digest_id });
        self.end_as_stopped(&stop_request);
        Ok(())
    }
}
