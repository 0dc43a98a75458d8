//! A delivery: one notification on one channel to one address slot. It is the only entity with a stored state, and
//! [`crate::step`] decides all its transitions.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::action::Action;
use crate::address_change::{FormerAddress, NewAddress};
use crate::channel::ChannelKind;
use crate::device::{DEVICE_SLOT_PREFIX, DeviceApp};
use crate::digest::DigestMembership;
use crate::escalation::EscalationStage;
use crate::key::{DeliveryId, NotificationId};
use crate::lane::Lane;
use crate::notification::Notification;
use crate::outcome::{Reason, ReasonCode};
use crate::time::{UnixMs, duration_ms};
use crate::timeline::{EntryPoint, Timeline, TimelineEvent};
use crate::workflow::Waiter;

mod replacement;
mod state;

pub use state::{DeferReason, ParkReason, State, StateName};

/// The address slot of an email's primary recipient. Copies use `cc/0`, `bcc/0` and so on.
pub const PRIMARY_SLOT: &str = "to";

/// A request to make no further attempts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stop", rename_all = "snake_case")]
pub enum StopRequest {
    Cancel {
        #[serde(rename = "by")]
        cancelled_by: String,
        #[serde(rename = "why")]
        reason: String,
    },
    Supersede {
        by_version: i64,
    },
    /// The message was or will be sent as part of this digest.
    #[serde(rename = "fold")]
    MergeIntoDigest {
        #[serde(rename = "into")]
        digest_id: NotificationId,
    },
    /// The delivery is a later escalation stage, and an earlier stage has made it unnecessary.
    Unneeded,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
const fn is_false(value: &bool) -> bool {
    !*value
}

/// Who resolved a delivery manually, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManualResolution {
    /// Public id of the API key that was used.
    #[serde(rename = "by")]
    pub resolved_by: String,
    /// Empty if no reason was given.
    #[serde(rename = "why")]
    pub reason: String,
}

/// The stored record of a delivery. The store saves it whole and compares `rev` on every write. The claim (fence,
/// nonce, lease) is stored separately and belongs to the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// Oldest first, at most one for each send. It must stay the first field, by which SQLite's index finds it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_addresses: Vec<FormerAddress>,
    pub id: DeliveryId,
    pub notification: NotificationId,
    pub channel: ChannelKind,
    /// Identifies the address within the notification (`to`, `cc/0`); never the address itself.
    pub slot: String,
    pub class: String,
    pub lane: Lane,
    pub tenant: String,
    #[serde(flatten)]
    pub state: State,
    /// Incremented by every write. A write based on an older revision is rejected.
    pub rev: u64,
    /// Number of the current send, from 1.
    pub send: u32,
    /// Number of calls in the current send whose outcome is recorded.
    pub attempts: u32,
    /// Number of unknown outcomes in the current send.
    #[serde(rename = "unknowns")]
    pub unknown_outcomes: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_unknown_at: Option<UnixMs>,
    /// Whether an earlier call of the current send may have taken effect.
    pub maybe_sent: bool,
    /// Whether a provider definitely took the message in any send, or may have in an earlier send. The recipient may
    /// then have a copy, whatever happens to the current send.
    #[serde(default, skip_serializing_if = "is_false")]
    #[serde(rename = "reached")]
    pub possibly_reached: bool,
    /// Whether two calls of the current send may both have taken effect without being deduplicated, so there may be two
    /// copies.
    #[serde(default, skip_serializing_if = "is_false")]
    #[serde(rename = "twice")]
    pub possibly_duplicated: bool,
    /// Number of expired leases in the current send. `expired_leases_alone` counts only those for which the delivery
    /// was the only one in its claimed batch.
    #[serde(rename = "lapses")]
    pub expired_leases: u32,
    #[serde(rename = "lapses_alone")]
    pub expired_leases_alone: u32,
    /// At-most-once classes: whether the current attempt is durably recorded as made.
    #[serde(rename = "spent")]
    pub marked_attempted: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "stop")]
    pub stop_request: Option<StopRequest>,
    /// Set if the delivery's first send is batched into a digest instead of being sent individually.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "gathering")]
    pub digest_membership: Option<DigestMembership>,
    /// Set for a later escalation stage, which is sent only if no earlier stage meets the `skip_if` condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "stage")]
    pub escalation_stage: Option<EscalationStage>,
    /// The webhook endpoint's `generation` at accept, which changes with its URL. If absent, the delivery goes to the
    /// endpoint's current URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "generation")]
    pub endpoint_generation: Option<u64>,
    pub created_at: UnixMs,
    /// When the delivery may next be claimed (in waiting states).
    pub due_at: UnixMs,
    pub expires_at: UnixMs,
    /// An email's `Date`. It follows `due_at` until the first attempt of a send. Absent if the email was accepted
    /// before store format 0.8, and so has the date of its request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_date: Option<UnixMs>,
    /// How long a claim lasts unless renewed.
    #[serde(rename = "lease_ms", with = "duration_ms")]
    pub lease: Duration,
    /// When the delivery ended. A later receipt does not change this; a manual resolution does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<UnixMs>,
    /// For an accepted delivery: until when a receipt may arrive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt_until: Option<UnixMs>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider_ref: Option<String>,
    /// Hex SHA-256 of the rendered message before signing; a resend must match it.
    pub content_hash: String,
    /// The masked address, for display: `a…@example.com`.
    pub address_mask: String,
    /// Keyed hash of the normalised address, hex; for searching.
    pub address_hash: String,
    /// The address hash at accept, if the device's token has changed since. Search still finds the delivery by this
    /// hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "first_hash")]
    pub original_address_hash: Option<String>,
    /// When the email address or phone number was read from the recipient's profile. Absent if the request had it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile_read_at: Option<UnixMs>,
    /// Set once the delivery has followed the profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_address: Option<Box<NewAddress>>,
    /// App and environment of the target device, if the device specifies them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<DeviceApp>,
    /// Why the last attempt ended as it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "last")]
    pub last_reason: Option<Reason>,
    /// Set if the delivery was suppressed at accept. A duplicate request then gets the same response as the first,
    /// whatever an operator has done since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suppressed_at_accept: Option<ReasonCode>,
    /// Set if the final state comes from a manual resolution.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "resolved")]
    pub manual_resolution: Option<ManualResolution>,
    /// The most recent operator actions, stored to recognise a retry and to reject a different action under the same
    /// key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<Action>,
    pub timeline: Timeline,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiter: Option<Waiter>,
    /// The first [engagement](crate::engagement) of each kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub opened_at: Option<UnixMs>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clicked_at: Option<UnixMs>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsubscribed_at: Option<UnixMs>,
    /// See [`Transition::make_unique`](crate::Transition::make_unique).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engagement_nonce: Option<u32>,
}

/// The planned values of a new delivery; the rest of the record starts empty.
#[derive(Clone, Debug)]
pub struct NewDelivery {
    pub notification: NotificationId,
    pub channel: ChannelKind,
    pub slot: String,
    pub class: String,
    pub lane: Lane,
    pub tenant: String,
    pub created_at: UnixMs,
    pub send_at: Option<UnixMs>,
    pub expires_at: UnixMs,
    pub lease: Duration,
    pub content_hash: String,
    pub address_mask: String,
    pub address_hash: String,
    pub device: Option<DeviceApp>,
    pub via: EntryPoint,
}

/// Starts the chat addresses that the Slack app serves, and their masks.
pub const SLACK_ADDRESS_PREFIX: &str = "slack:";

impl Delivery {
    #[must_use]
    pub fn is_for_slack_app(&self) -> bool {
        self.channel == ChannelKind::Chat && self.address_mask.starts_with(SLACK_ADDRESS_PREFIX)
    }

    /// Creates an unattempted delivery: scheduled if `send_at` is in the future, otherwise queued.
    #[must_use]
    pub fn new(plan: NewDelivery) -> Self {
        let due_at = plan.send_at.map_or(plan.created_at, |at| at.max(plan.created_at));
        let state = if due_at > plan.created_at { State::Scheduled { until: due_at } } else { State::Queued };
        let mut timeline = Timeline::default();
        timeline.push(plan.created_at, TimelineEvent::Received { entry_point: plan.via });
        Self {
            id: DeliveryId::new(plan.notification, plan.channel.name(), &plan.slot),
            notification: plan.notification,
            channel: plan.channel,
            slot: plan.slot,
            class: plan.class,
            lane: plan.lane,
            tenant: plan.tenant,
            state,
            rev: 0,
            send: 1,
            attempts: 0,
            unknown_outcomes: 0,
            first_unknown_at: None,
            maybe_sent: false,
            possibly_reached: false,
            possibly_duplicated: false,
            expired_leases: 0,
            expired_leases_alone: 0,
            marked_attempted: false,
            stop_request: None,
            digest_membership: None,
            escalation_stage: None,
            endpoint_generation: None,
            created_at: plan.created_at,
            due_at,
            expires_at: plan.expires_at,
            email_date: None,
            lease: plan.lease,
            ended_at: None,
            receipt_until: None,
            provider_ref: None,
            content_hash: plan.content_hash,
            address_mask: plan.address_mask,
            address_hash: plan.address_hash,
            original_address_hash: None,
            profile_read_at: None,
            new_address: None,
            former_addresses: Vec::new(),
            device: plan.device,
            last_reason: None,
            suppressed_at_accept: None,
            manual_resolution: None,
            actions: Vec::new(),
            timeline,
            waiter: None,
            opened_at: None,
            clicked_at: None,
            unsubscribed_at: None,
            engagement_nonce: None,
        }
    }

    /// Dates a waiting email to when it is due, unless a call has used its date: a retry must have the same bytes.
    pub(crate) fn refresh_email_date(&mut self) {
        if self.state.is_waiting() && self.attempts == 0 && !self.this_send_may_have_arrived() {
            self.email_date = self.email_date.map(|_| self.due_at);
        }
    }

    /// Returns the id of the stored device that the delivery targets.
    #[must_use]
    pub fn stored_device_id(&self) -> Option<&str> {
        self.slot.strip_prefix(DEVICE_SLOT_PREFIX)
    }

    /// Whether this is an email's Cc or Bcc copy.
    #[must_use]
    pub fn is_cc_or_bcc(&self) -> bool {
        self.channel == ChannelKind::Email && self.slot != PRIMARY_SLOT
    }

    /// Returns the notification's recipient, unless this is a Cc or Bcc copy. A copy goes to someone else, so the
    /// recipient's preferences and caps do not apply to it.
    #[must_use]
    pub fn recipient_id<'n>(&self, notification: &'n Notification) -> Option<&'n str> {
        notification.recipient.as_deref().filter(|_| !self.is_cc_or_bcc())
    }

    /// Returns the digest membership while the delivery waits for its digest; no call is made meanwhile. A delivery
    /// that is sent again is sent individually.
    #[must_use]
    pub const fn pending_digest(&self) -> Option<DigestMembership> {
        if self.has_ended() || self.send > 1 { None } else { self.digest_membership }
    }

    /// Returns the digest that the delivery is being merged into, and may already be part of. Only the digest worker
    /// may then end it.
    #[must_use]
    pub fn merging_into(&self) -> Option<NotificationId> {
        self.pending_digest()?.digest_id
    }

    /// Returns the digest that the delivery was merged into.
    #[must_use]
    pub const fn merged_into(&self) -> Option<NotificationId> {
        match &self.stop_request {
            Some(StopRequest::MergeIntoDigest { digest_id }) => Some(*digest_id),
            _ => None,
        }
    }

    /// Whether the delivery has ended. Only a receipt, an operator or a purge can change it now.
    #[must_use]
    pub const fn has_ended(&self) -> bool {
        self.ended_at.is_some()
    }

    /// Whether the delivery has ended in a state from which a redrive could requeue it.
    #[must_use]
    pub const fn is_dead_letter(&self) -> bool {
        matches!(self.state, State::Failed | State::Parked { .. } | State::Expired)
    }

    /// Whether the delivery has waited for its `send_at`, quiet hours or a cap.
    #[must_use]
    pub fn has_waited(&self, notification: &Notification) -> bool {
        let is_wait = |event: &TimelineEvent| {
            matches!(event, TimelineEvent::Deferred { reason: DeferReason::QuietHours | DeferReason::Cap, .. })
        };
        notification.send_at > Some(notification.created_at)
            || self.timeline.entries.iter().any(|entry| is_wait(&entry.event))
    }

    #[must_use]
    pub fn has_waited_unattempted(&self, notification: &Notification) -> bool {
        self.has_waited(notification) && self.attempts == 0 && !self.may_have_arrived()
    }

    /// Whether a call of the current send may have taken effect, making the next call a possible duplicate.
    #[must_use]
    pub const fn this_send_may_have_arrived(&self) -> bool {
        self.maybe_sent || self.marked_attempted
    }

    /// Whether any call of any send may have taken effect: it was accepted or its outcome is unknown (including a call
    /// in flight). A call that a provider lookup found absent does not count; a *delivered* receipt or manual
    /// resolution does.
    #[must_use]
    pub const fn may_have_arrived(&self) -> bool {
        self.possibly_reached || self.this_send_may_have_arrived()
    }

    /// Whether the delivery must be claimed in a batch of its own, which applies after two expired leases. A poison
    /// message that crashes its worker then affects no other delivery, and can be identified.
    #[must_use]
    pub const fn must_run_alone(&self) -> bool {
        self.expired_leases >= 2
    }
}
