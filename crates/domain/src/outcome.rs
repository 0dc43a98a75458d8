//! The possible outcomes of an attempt. A timeout never means "not sent", and an unrecognised response never means
//! success.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::lane::named_enum;
use crate::time::{UnixMs, duration_ms};

named_enum!(
    /// Why an attempt ended as it did. Used as a metric label, so the set is closed.
    ReasonCode {
        /// The provider accepted the message.
        Ok = "ok",
        /// Permanently refused because of the content or the sender.
        ContentRefused = "content_refused",
        /// Permanently refused by policy (spam, block list, relay denied).
        PolicyRefused = "policy_refused",
        /// The mailbox, token or number does not exist (any more).
        NoSuchRecipient = "no_such_recipient",
        /// The recipient was permanently refused, without a statement that the mailbox does not exist.
        RecipientRefused = "recipient_refused",
        /// The address needs a feature that the server does not offer (SMTPUTF8).
        NotSupported = "not_supported",
        /// A content part could not be rendered.
        RenderFailed = "render_failed",
        /// The number is invalid or cannot receive SMS.
        BadNumber = "bad_number",
        /// The configuration forbids this destination; the provider was not called.
        NotAllowed = "not_allowed",
        /// The carrier could not reach the phone.
        PhoneUnreachable = "phone_unreachable",
        /// Too large for the provider.
        TooLarge = "too_large",
        /// The provider asked for a later retry (SMTP 4xx, greylisting, or an HTTP 503 that asks for a retry).
        TryLater = "try_later",
        /// The provider's rate limit was exceeded.
        RateLimited = "rate_limited",
        /// No connection, or the connection was lost before the message was sent.
        Unreachable = "unreachable",
        /// The secure connection could not be made.
        TlsFailed = "tls_failed",
        /// Timeout before the message was sent.
        TimedOutBefore = "timed_out_before",
        /// Belfry's credentials were rejected; the message is not at fault.
        CredentialRefused = "credential_refused",
        /// Timeout after the message was sent.
        TimedOutAfter = "timed_out_after",
        /// The connection was dropped after the message was sent.
        CutAfter = "cut_after",
        /// The worker shut down while the call was in flight.
        ShutDown = "shut_down",
        /// The attempt panicked while the call was in flight.
        Panicked = "panicked",
        /// The worker died or its lease expired; whether it made the call is unknown.
        WorkerDied = "worker_died",
        /// The provider reported an internal failure, either before or after accepting the message.
        ProviderFailed = "provider_failed",
        /// The response is not recognised.
        Unrecognised = "unrecognised",
        /// The call was not made, because the lease no longer covered it or the last check before sending failed.
        LeaseLost = "lease_lost",
        /// A lookup found no record of the message at the provider.
        LookedUpAbsent = "looked_up_absent",
        /// The provider does not know the token: it is corrupt, or sandbox and production are mixed up.
        BadToken = "bad_token",
        /// The token's format is invalid for the provider, as Belfry or FCM has found.
        TokenMalformed = "token_malformed",
        /// The device's endpoint points to an internal network; no call was made.
        InternalEndpoint = "internal_endpoint",
        /// The token belongs to another app, project or VAPID key.
        WrongApp = "wrong_app",
        /// The provider reported the token dead, but the device has registered it again since the reported time.
        TokenNewer = "token_newer",
        /// A setting in Belfry or at the provider is wrong (topic, project, a required key); the message is not at
        /// fault.
        SetupRefused = "setup_refused",
        /// An upstream service rejected the provider's own credentials: in FCM, the project's key for APNs or web push.
        ThirdPartyRefused = "third_party_refused",
        /// Freshly generated credentials were rejected, so this node's clock is wrong.
        ClockSkew = "clock_skew",
        /// The device or its recipient was removed.
        DeviceRemoved = "device_removed",
        /// The provider reported earlier that the device's token is no longer in use.
        DeviceDead = "device_dead",
        /// The provider rejected the device's token earlier.
        DeviceQuarantined = "device_quarantined",
        /// The device belongs to another app or platform now.
        DeviceMoved = "device_moved",
        /// The address is suppressed because an earlier message bounced.
        BouncedBefore = "bounced_before",
        /// The recipient opted out of this sender (STOP).
        SenderStopped = "sender_stopped",
        /// An operator added a manual suppression.
        BlockedByHand = "blocked_by_hand",
        /// The recipient reported an earlier message as spam.
        Complained = "complained",
        /// The address was unsubscribed.
        Unsubscribed = "unsubscribed",
        /// The recipient turned the category off on the channel.
        TurnedOff = "turned_off",
        /// The class is opt-in on this channel, and the recipient has not opted in.
        NotAskedFor = "not_asked_for",
        /// A cap that suppresses excess messages is full.
        CapReached = "cap_reached",
        /// The webhook's address is blocked by policy; no call was made.
        BlockedByPolicy = "blocked_by_policy",
        /// The webhook's receiver responded with 3xx or 4xx.
        EndpointRefused = "endpoint_refused",
        /// The webhook's receiver responded with 410.
        EndpointGone = "endpoint_gone",
        EndpointRemoved = "endpoint_removed",
        /// The account has used up its sending quota.
        QuotaExceeded = "quota_exceeded",
        /// The account may not send: it is suspended, blocked or restricted to a trial.
        AccountRefused = "account_refused",
        /// The provider does not send from this address or number: it is unverified, unregistered or someone else's.
        SenderRefused = "sender_refused",
        /// The store lost the original record of a workflow step's notification; whether it was sent is unknown.
        RecordLost = "record_lost",
        DestinationRemoved = "destination_removed",
        /// Accepted as an edit of the earlier message with the same collapse key.
        Edited = "edited",
        /// Accepted as a new message, although an earlier one with the same collapse key may exist.
        PossibleDuplicate = "possible_duplicate",
        /// The recipient was deleted while the message waited.
        RecipientRemoved = "recipient_removed",
        /// The address left the recipient's profile while the message waited.
        AddressRemoved = "address_removed",
        /// Everything to the recipient's id is blocked.
        RecipientBlocked = "recipient_blocked",
    }
);

impl ReasonCode {
    /// Whether the provider refused because of the account's status or the sender, so that resending the message would
    /// be refused again until an operator acts.
    #[must_use]
    pub const fn is_account_or_sender_error(self) -> bool {
        matches!(self, Self::QuotaExceeded | Self::AccountRefused | Self::SenderRefused)
    }
}

/// A reason code and, if available, the provider's response text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reason {
    pub code: ReasonCode,
    /// The provider's response, with addresses masked and truncated to 200 characters by the provider adapter. For the
    /// timeline only; never put it in a log, label or error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "answer")]
    pub detail: Option<String>,
}

impl Reason {
    #[must_use]
    pub const fn new(code: ReasonCode) -> Self {
        Self { code, detail: None }
    }

    #[must_use]
    pub fn with_detail(code: ReasonCode, detail: impl Into<String>) -> Self {
        Self { code, detail: Some(detail.into()) }
    }
}

named_enum!(
    /// What a throttle applies to.
    ThrottleScope {
        /// This recipient only.
        Recipient = "recipient",
        /// All calls to this provider.
        Provider = "provider",
        /// The provider rejects Belfry's credentials, settings or account; the circuit opens until they are fixed.
        Credential = "credential",
        /// Messages from the same sender, or those blocked after repeated identical refusals ([`crate::refusals`]).
        Sender = "sender",
    }
);

/// The outcome of one provider call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub enum Outcome {
    /// The provider accepted the message. This does not mean delivered.
    Accepted {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        provider_ref: Option<String>,
        #[serde(rename = "why")]
        reason: Reason,
    },
    /// Permanently refused.
    Refused {
        #[serde(rename = "why")]
        reason: Reason,
    },
    /// Permanently refused because the recipient no longer exists; suppresses the address.
    RecipientGone {
        /// When the recipient ceased to exist, if the provider reports it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        since: Option<UnixMs>,
        #[serde(rename = "why")]
        reason: Reason,
    },
    /// Definitely not accepted; worth retrying.
    NotAccepted {
        #[serde(default, skip_serializing_if = "Option::is_none", with = "optional_ms")]
        retry_after: Option<Duration>,
        #[serde(rename = "why")]
        reason: Reason,
    },
    /// Definitely not accepted, and other messages would not be either until `retry_after` has passed.
    Throttled {
        #[serde(with = "duration_ms")]
        #[serde(rename = "after")]
        retry_after: Duration,
        scope: ThrottleScope,
        #[serde(rename = "why")]
        reason: Reason,
    },
    /// The call may or may not have taken effect.
    Unknown {
        /// The retry delay that the provider asked for.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "optional_ms")]
        retry_after: Option<Duration>,
        #[serde(rename = "why")]
        reason: Reason,
    },
}

named_enum!(
    /// An outcome's name without its details, for labels and timelines.
    OutcomeKind {
        Accepted = "accepted",
        Refused = "refused",
        RecipientGone = "recipient_gone",
        NotAccepted = "not_accepted",
        Throttled = "throttled",
        Unknown = "unknown",
    }
);

impl Outcome {
    /// Returns the retry delay that the provider asked for.
    #[must_use]
    pub const fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Throttled { retry_after, .. } => Some(*retry_after),
            Self::NotAccepted { retry_after, .. } | Self::Unknown { retry_after, .. } => *retry_after,
            Self::Accepted { .. } | Self::Refused { .. } | Self::RecipientGone { .. } => None,
        }
    }

    /// Redacts runs of six or more digits in the response text. Used for login codes: a provider may quote a refused
    /// message, and timelines are displayed and exported.
    pub fn redact_long_numbers(&mut self) {
        let (Self::Accepted { reason, .. }
        | Self::Refused { reason }
        | Self::RecipientGone { reason, .. }
        | Self::NotAccepted { reason, .. }
        | Self::Throttled { reason, .. }
        | Self::Unknown { reason, .. }) = self;
        let Some(detail) = &mut reason.detail else { return };
        let chars: Vec<char> = detail.chars().collect();
        let digit_runs = chars.chunk_by(|current, next| current.is_ascii_digit() && next.is_ascii_digit());
        *detail = digit_runs.flat_map(|run| if run.len() < 6 { run } else { &['…'] }).collect();
    }

    #[must_use]
    pub const fn kind(&self) -> OutcomeKind {
        match self {
            Self::Accepted { .. } => OutcomeKind::Accepted,
            Self::Refused { .. } => OutcomeKind::Refused,
            Self::RecipientGone { .. } => OutcomeKind::RecipientGone,
            Self::NotAccepted { .. } => OutcomeKind::NotAccepted,
            Self::Throttled { .. } => OutcomeKind::Throttled,
            Self::Unknown { .. } => OutcomeKind::Unknown,
        }
    }

    #[must_use]
    pub const fn reason(&self) -> &Reason {
        match self {
            Self::Accepted { reason, .. }
            | Self::Refused { reason }
            | Self::RecipientGone { reason, .. }
            | Self::NotAccepted { reason, .. }
            | Self::Throttled { reason, .. }
            | Self::Unknown { reason, .. } => reason,
        }
    }
}

/// How a provider protects against duplicates when a call is repeated. Every adapter declares this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DuplicateProtection {
    /// The provider deduplicates by Belfry's idempotency key for this long.
    IdempotencyKey(Duration),
    /// The provider can be queried for the message.
    Lookup,
    /// A second copy replaces the first on the device.
    Collapse,
    /// No protection: a repeated call delivers a second copy (with the same Message-ID, if there is one).
    None,
}

/// The result of looking up an earlier call at the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProviderLookup {
    Found {
        provider_ref: Option<String>,
    },
    /// The provider cannot tell yet.
    Inconclusive,
    /// The message is missing from the provider's eventually consistent list. It counts as absent only if the previous
    /// lookup had the same result.
    Unlisted,
    Absent,
}

mod optional_ms {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    #[expect(clippy::ref_option, reason = "serde requires this signature")]
    pub fn serialize<S: Serializer>(value: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
        value.map(|duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)).serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
        Ok(Option::<u64>::deserialize(deserializer)?.map(Duration::from_millis))
    }
}
