//! Delivery states, and the reasons for deferring and parking.

use serde::{Deserialize, Serialize};

use crate::lane::named_enum;
use crate::time::UnixMs;

named_enum!(
    /// What a deferred delivery waits for.
    DeferReason {
        /// The backoff after a failed attempt.
        Retry = "retry",
        /// The lane's retry budget is used up.
        Budget = "budget",
        /// The provider throttled all calls, or calls to this recipient.
        Pace = "pace",
        /// The provider's circuit is open.
        Breaker = "breaker",
        /// The delivery's class or provider is no longer configured.
        Unconfigured = "unconfigured",
        /// A cap is full.
        Cap = "cap",
        /// The recipient's quiet hours.
        QuietHours = "quiet_hours",
        /// An operator's pause.
        Paused = "paused",
        /// The digest that the delivery will be merged into.
        Gathering = "gathering",
        /// The outcome of earlier escalation channels.
        Escalation = "escalation",
        /// The provider refuses the delivery's sender, or is refusing all messages like it.
        Sender = "sender",
    }
);

named_enum!(
    /// Why a delivery is parked for an operator's decision.
    ParkReason {
        /// A call had an unknown outcome and no further call is allowed; the message may have arrived.
        MayHaveArrived = "may_have_arrived",
        /// Every allowed attempt was definitely not accepted.
        AttemptsExhausted = "attempts_exhausted",
        /// Workers died repeatedly while holding only this delivery.
        Poison = "poison",
        /// Content drift: a resend would have carried a different message than the first call.
        Drift = "drift",
        /// The provider's response is not recognised.
        UnrecognisedAnswer = "unrecognised_answer",
        EndpointDisabled = "endpoint_disabled",
        /// The endpoint's URL has changed since accept.
        EndpointChanged = "endpoint_changed",
        /// The endpoint did not accept the message before the class's expiry.
        EndpointFailing = "endpoint_failing",
        /// The address has left the profile after a call that may have arrived there.
        AddressChanged = "address_changed",
    }
);

/// The state of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum State {
    Scheduled {
        until: UnixMs,
    },
    Queued,
    Deferred {
        until: UnixMs,
        #[serde(rename = "why")]
        reason: DeferReason,
    },
    Sending {
        fence: u64,
    },
    /// The provider accepted the message. Final once `ended_at` is set.
    Accepted,
    Delivered,
    Bounced,
    Failed,
    Expired,
    Suppressed,
    Cancelled,
    Superseded,
    /// At-most-once classes: the message may have arrived and is never resent automatically.
    Unknown,
    Parked {
        #[serde(rename = "why")]
        reason: ParkReason,
    },
}

named_enum!(
    /// A state's name, for the API, labels and indexes.
    StateName {
        Scheduled = "scheduled",
        Queued = "queued",
        Deferred = "deferred",
        Sending = "sending",
        Accepted = "accepted",
        Delivered = "delivered",
        Bounced = "bounced",
        Failed = "failed",
        Expired = "expired",
        Suppressed = "suppressed",
        Cancelled = "cancelled",
        Superseded = "superseded",
        Unknown = "unknown",
        Parked = "parked",
    }
);

impl State {
    #[must_use]
    pub const fn name(&self) -> StateName {
        match self {
            Self::Scheduled { .. } => StateName::Scheduled,
            Self::Queued => StateName::Queued,
            Self::Deferred { .. } => StateName::Deferred,
            Self::Sending { .. } => StateName::Sending,
            Self::Accepted => StateName::Accepted,
            Self::Delivered => StateName::Delivered,
            Self::Bounced => StateName::Bounced,
            Self::Failed => StateName::Failed,
            Self::Expired => StateName::Expired,
            Self::Suppressed => StateName::Suppressed,
            Self::Cancelled => StateName::Cancelled,
            Self::Superseded => StateName::Superseded,
            Self::Unknown => StateName::Unknown,
            Self::Parked { .. } => StateName::Parked,
        }
    }

    /// Whether the delivery is in the due index, waiting to be claimed.
    #[must_use]
    pub const fn is_waiting(&self) -> bool {
        matches!(self, Self::Scheduled { .. } | Self::Queued | Self::Deferred { .. })
    }
}
