//! The events that a delivery can receive.

use std::time::Duration;

use crate::action::Action;
use crate::address_change::AddressChange;
use crate::admission::AdmissionVerdict;
use crate::delivery::{DeferReason, ParkReason, StopRequest};
use crate::device::UndeliverableReason;
use crate::digest::DigestSlot;
use crate::engagement::Engagement;
use crate::escalation::EscalationDecision;
use crate::failover::FailoverTarget;
use crate::key::NotificationId;
use crate::lane::Lane;
use crate::outcome::{Outcome, ProviderLookup, Reason};
use crate::report::{DeliveryReport, PollResult};
use crate::time::UnixMs;
use crate::timeline::{ClaimRef, ReceiptKind};

/// An input to the delivery state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryEvent {
    /// The admission verdict before a call. `AdmissionVerdict::Call` changes nothing.
    Admitted(AdmissionVerdict),
    /// The delivery must wait for an external reason.
    Deferred {
        until: UnixMs,
        reason: DeferReason,
    },
    /// The claim is released; no call was started.
    Released,
    /// The delivery was deferred by a pause that no longer applies, or by a cap that may have changed.
    Resumed,
    /// The delivery waits for a failing provider, which an operator has now diverted or asked to try again.
    ProviderOverridden,
    /// The delivery's provider is no longer configured; another one now serves its channel.
    Rerouted(Lane),
    /// Applies `preceding_event`; if the delivery then waits, it may move to another provider.
    FailedOver {
        preceding_event: Box<DeliveryEvent>,
        target: FailoverTarget,
    },
    /// The earlier escalation stages were checked.
    Escalation(EscalationDecision),
    /// The message cannot be built.
    BuildFailed(Reason),
    /// The device cannot receive messages (any more).
    Undeliverable(UndeliverableReason),
    /// The device token was not at fault, so the failed delivery is requeued. The provider was rejecting most tokens,
    /// which points to a misconfiguration.
    TokenRejectionReverted,
    /// The device's token has changed since the last write. The new token is recorded before it is used.
    TokenChanged {
        hash: String,
        mask: String,
    },
    /// The delivery follows its recipient's profile. This ends the claim, so that the next one reads the suppressions of
    /// the new address.
    AddressChanged(Box<AddressChange>),
    /// The delivery is to be sent in a digest with the other items of this slot.
    JoinedDigestSlot(DigestSlot),
    /// The delivery is about to be merged into this digest.
    MergeStarted {
        digest_id: NotificationId,
    },
    /// The digest was stored without the delivery.
    MergeAborted {
        digest_id: NotificationId,
    },
    /// The digest was stored and includes the delivery.
    Merged {
        digest_id: NotificationId,
    },
    /// The message now differs from the one that may already have arrived.
    ContentChanged,
    /// No call is made until an operator acts: the webhook endpoint is disabled, changed or failing, or the provider no
    /// longer remembers the idempotency key.
    Parked(ParkReason),
    /// An operator redirects the delivery to its endpoint's current URL.
    EndpointRebound {
        generation: u64,
    },
    /// The provider was called.
    Called {
        claim: ClaimRef,
        outcome: Outcome,
        duration: Duration,
    },
    /// An earlier call was looked up at the provider.
    LookedUp(ProviderLookup),
    /// The claim's lease expired. `was_alone` means that it was the only claim in its batch.
    LeaseExpired {
        claim: ClaimRef,
        was_alone: bool,
    },
    /// A worker whose claim was taken over reports how its call ended.
    StaleOutcome {
        /// The send that the call belonged to.
        send: u32,
        claim: ClaimRef,
        outcome: Outcome,
    },
    StopRequested(StopRequest),
    Receipt(ReceiptKind),
    Engaged(Engagement),
    /// A receipt that carries the provider's message id, and the send that it belongs to.
    Reported {
        send: u32,
        report: DeliveryReport,
    },
    ReceiptWindowClosed,
    /// The expiry of a waiting delivery has passed, and a pause, a limit or a circuit keeps it from being claimed.
    ExpiryPassed(ExpiryAction),
    /// The provider was polled for the receipt of its message `provider_ref`, and reported no failure.
    ReceiptPolled {
        provider_ref: String,
        result: PollResult,
    },
    /// An operator's action.
    OperatorAction {
        actor: String,
        action: Action,
    },
    /// A bulk redrive requeues an expired delivery as the same send. `deadline` is the caller's own `expires_at`.
    ExpiredRedriven {
        actor: String,
        action: Action,
        deadline: Option<UnixMs>,
    },
}

/// What becomes of a delivery at its expiry. A claim would decide the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpiryAction {
    /// `held_by` is for the timeline, if it is known.
    Expire { held_by: Option<DeferReason> },
    /// See [`Delivery::parks_on_expiry`](crate::Delivery::parks_on_expiry).
    Park,
    /// A newer version has replaced it, or its escalation does not need it.
    Stop(StopRequest),
    /// It would not have been sent anyway, as after a block, an opt-out or a logout.
    Suppress(Reason),
    /// See [`EscalationDecision::Extend`].
    Extend { expires_at: UnixMs },
}
