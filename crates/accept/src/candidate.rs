//! A request that has been prepared (validated and planned) but not yet stored.

use belfry_core::ports::deliveries::PlannedNotification;
use belfry_domain::notification::ChannelSkipReason;
use belfry_domain::notification::Fingerprint;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{DeliveryId, Lane, NotificationId, UnixMs};
use belfry_request::fields::FieldProblem;
use belfry_request::warnings::Warnings;

use super::refusal::Refusal;

/// A request that has been parsed and planned, or refused, but not yet accepted.
#[derive(Debug)]
pub struct Candidate {
    pub(super) id: NotificationId,
    /// The stage at which a duplicate of this request is detected.
    pub(super) entry_point: EntryPoint,
    pub(super) fingerprint: Fingerprint,
    /// The planned notification, or why it is refused. Becomes `Ok(None)` once the notification is passed to the store.
    pub(crate) plan: Result<Option<Box<PlannedNotification>>, Refusal>,
    /// Passed on to the response if the notification is new.
    pub warnings: Warnings,
    /// Counted only for a preview.
    pub sms_segments: usize,
}

impl Candidate {
    /// Builds a candidate for an intent derived from other data. `fingerprint` covers that source data, so that a
    /// duplicate is recognized even if the derivation has changed.
    pub fn from_derived_intent(
        id: NotificationId,
        entry_point: EntryPoint,
        fingerprint: Fingerprint,
        planned: Result<PlannedNotification, Refusal>,
    ) -> Self {
        let planned = planned
            .map(|notification| Some(Box::new(notification)))
            .map_err(|refusal| Refusal { transient: true, ..refusal });
        Self { id, entry_point, fingerprint, plan: planned, warnings: Warnings::default(), sms_segments: 0 }
    }

    /// Builds a candidate that is refused even if it is a duplicate.
    pub(super) fn refused(
        id: NotificationId,
        entry_point: EntryPoint,
        fingerprint: Fingerprint,
        problem: FieldProblem,
    ) -> Self {
        let plan = Err(Refusal { too_old: false, transient: false, errors: vec![problem] });
        Self { id, entry_point, fingerprint, plan, warnings: Warnings::default(), sms_segments: 0 }
    }

    #[must_use]
    pub const fn fingerprint(&self) -> &Fingerprint {
        &self.fingerprint
    }

    /// Returns the id of the first planned delivery.
    #[must_use]
    pub fn first_delivery(&self) -> Option<DeliveryId> {
        Some(self.plan.as_ref().ok()?.as_ref()?.deliveries.first()?.id)
    }

    /// Returns the problems for which the request is refused; empty if it is valid.
    #[must_use]
    pub fn problems(&self) -> &[FieldProblem] {
        self.plan.as_ref().err().map_or(&[], |refusal| &refusal.errors)
    }

    /// Whether the request was refused only because a check timed out; see [`Refusal::is_timeout`].
    pub fn is_timed_out(&self) -> bool {
        self.plan.as_ref().is_err_and(Refusal::is_timeout)
    }

    /// Returns the lane of each planned delivery.
    #[must_use]
    pub fn lanes(&self) -> Vec<Lane> {
        self.plan
            .iter()
            .flatten()
            .flat_map(|planned| &planned.deliveries)
            .map(|delivery| delivery.lane.clone())
            .collect()
    }

    /// Whether a workflow's step has left out a channel on which its recipient has no address.
    #[must_use]
    pub fn step_lacks_an_address(&self) -> bool {
        let origins = self.plan.iter().flatten().flat_map(|planned| &planned.notification.workflow);
        origins
            .flat_map(|origin| origin.skipped_channels.values())
            .any(|reason| *reason == ChannelSkipReason::NoAddress)
    }

    /// Makes the deliveries expire by `deadline`. The notification keeps its own expiry, so the deadline does not count
    /// as the caller's: the recipient's quiet hours can extend it, and a redrive restarts it.
    pub fn expire_deliveries_by(&mut self, deadline: UnixMs) {
        for delivery in self.plan.iter_mut().flatten().flat_map(|planned| &mut planned.deliveries) {
            delivery.expires_at = delivery.expires_at.min(deadline);
        }
    }

    /// Adds a reason to refuse the request, and makes the refusal permanent (not `Refusal::transient`).
    pub fn refuse(&mut self, problem: FieldProblem) {
        let mut errors = vec![problem];
        if let Err(refusal) = &mut self.plan {
            errors.append(&mut refusal.errors);
        }
        self.plan = Err(Refusal { too_old: false, transient: false, errors });
    }

    /// Returns the planned notification, or why it is refused.
    pub fn into_planned(self) -> Result<PlannedNotification, Refusal> {
        match self.plan {
            Ok(Some(notification)) => Ok(*notification),
            // Only happens after the plan was passed to the store.
            Ok(None) => Err(Refusal { too_old: false, transient: true, errors: Vec::new() }),
            Err(refusal) => Err(refusal),
        }
    }
}
