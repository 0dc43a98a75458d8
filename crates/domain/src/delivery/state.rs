//! Where a delivery stands, and what it waits for.

use serde::{Deserialize, Serialize};

use crate::lane::named_enum;
use crate::time::UnixMs;

named_enum!(
    /// What a deferred delivery waits for.
    DeferWhy {
        /// The wait after a failed attempt.
        Retry = "retry",
        /// The lane's retry budget is used up.
        Budget = "budget",
        /// The provider asked everybody, or this recipient, to wait.
        Pace = "pace",
        /// The provider's circuit is open.
        Breaker = "breaker",
        /// Its class or provider is no longer in the configuration.
        Unconfigured = "unconfigured",
        /// A cap is full.
        Cap = "cap",
        /// The recipient's quiet hours.
        QuietHours = "quiet_hours",
        /// An operator paused it.
        Paused = "paused",
        /// Others of its kind, to go out together with them.
        Gathering = "gathering",
        /// What becomes of the channels before it.
        Escalation = "escalation",
    }
);

named_enum!(
    /// Why a person has to decide.
    ParkWhy {
        /// Sent as often as allowed without a clear answer: it may have arrived.
        MayHaveArrived = "may_have_arrived",
        /// Every allowed attempt was definitely not accepted.
        AttemptsExhausted = "attempts_exhausted",
        /// Workers died while it was the only thing they held.
        Poison = "poison",
        /// A repeat would have carried another message than the first.
        Drift = "drift",
        /// The provider's answer is one that nobody has described.
        UnrecognisedAnswer = "unrecognised_answer",
        EndpointDisabled = "endpoint_disabled",
        /// Its endpoint has another address than at the accept.
        EndpointChanged = "endpoint_changed",
        /// Its endpoint had not taken it by its class's expiry.
        EndpointFailing = "endpoint_failing",
    }
);

/// The states, and no others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum State {
    Scheduled {
        until: UnixMs,
    },
    Queued,
    Deferred {
        until: UnixMs,
        why: DeferWhy,
    },
    Sending {
        fence: u64,
    },
    /// The provider has it. Final once `ended_at` is set.
    Accepted,
    Delivered,
    Bounced,
    Failed,
    Expired,
    Suppressed,
    Cancelled,
    Superseded,
    /// At most once: it may have arrived, and is never sent again by itself.
    Unknown,
    Parked {
        why: ParkWhy,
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

    /// Waits in the due index for a claim.
    #[must_use]
    pub const fn waiting(&self) -> bool {
        matches!(self, Self::Scheduled { .. } | Self::Queued | Self::Deferred { .. })
    }
}
