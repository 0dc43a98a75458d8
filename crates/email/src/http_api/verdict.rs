//! Classifies a provider's response by its cause, and maps each cause to a send outcome.

use std::time::Duration;

use belfry_domain::outcome::ThrottleScope;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::common::{classify_by_status, credential_throttled_outcome, throttled_outcome};

use crate::receipts::events::is_valid_provider_ref;
use crate::smtp::redact::{Redactions, redact_response};

/// The meaning of a response: whether the email was accepted and, if not, what was at fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The provider accepted the email, under this id if it returns one.
    Accepted(Option<String>),
    /// The recipient was refused. The delivery ends, and the address is not suppressed.
    Recipient,
    /// The message was refused: `ContentRefused`, `PolicyRefused` or `TooLarge`. The delivery fails.
    Message(ReasonCode),
    /// The From address was refused. Only messages from the same sender are delayed.
    Sender,
    /// The account is at fault: `CredentialRefused`, `SetupRefused`, `QuotaExceeded` or `AccountRefused`. All messages
    /// are delayed or fail over to another provider.
    Account(ReasonCode),
    /// The provider's rate limit was exceeded. All messages are delayed by `Retry-After`.
    RateLimited,
    /// The email was not sent, but may be later or by another provider. Only this message is retried or fails over.
    NotSent(ReasonCode),
    /// The email may have been accepted.
    Unknown(ReasonCode),
    /// No provider-specific rule matched, so the HTTP status decides. A 2xx is then an unknown outcome.
    ByStatus,
}

/// A verdict and the provider's explanation.
#[derive(Clone)]
pub struct Classification {
    pub verdict: Verdict,
    /// The provider's error code and message, not yet redacted. May be empty.
    pub text: String,
}

impl Classification {
    #[must_use]
    pub fn new(verdict: Verdict, text: impl Into<String>) -> Self {
        Self { verdict, text: text.into() }
    }

    /// Returns the outcome of a response with this status and `Retry-After`.
    pub(super) fn into_outcome(
        self,
        status: u16,
        retry_after: Option<Duration>,
        redactions: &Redactions<'_>,
    ) -> Outcome {
        let detail = redact_response(status, &self.text, redactions);
        let reason = |code| Reason::with_detail(code, detail.as_str());
        match self.verdict {
            Verdict::Accepted(id) => Outcome::Accepted {
                provider_ref: id.filter(|id| is_valid_provider_ref(id)),
                reason: reason(ReasonCode::Ok),
            },
            Verdict::Recipient => Outcome::Refused { reason: reason(ReasonCode::RecipientRefused) },
            Verdict::Message(code) => Outcome::Refused { reason: reason(code) },
            Verdict::Sender => throttled_outcome(None, ThrottleScope::Sender, reason(ReasonCode::SenderRefused)),
            Verdict::Account(code) => credential_throttled_outcome(reason(code)),
            Verdict::RateLimited => {
                throttled_outcome(retry_after, ThrottleScope::Provider, reason(ReasonCode::RateLimited))
            }
            Verdict::NotSent(code) => Outcome::NotAccepted { retry_after, reason: reason(code) },
            Verdict::Unknown(code) => Outcome::Unknown { retry_after, reason: reason(code) },
            Verdict::ByStatus => match status {
                // The cause is unknown, so only this message fails. Many such refusals in a row are treated as an
                // account error.
                400 | 422 => Outcome::Refused { reason: reason(ReasonCode::Unrecognised) },
                401 => credential_throttled_outcome(reason(ReasonCode::CredentialRefused)),
                402 | 403 => credential_throttled_outcome(reason(ReasonCode::AccountRefused)),
                // The URL is wrong. Redirects are not followed, because the request carries credentials.
                301 | 308 | 404 | 405 => credential_throttled_outcome(reason(ReasonCode::SetupRefused)),
                _ => classify_by_status(status, detail.clone(), retry_after, ThrottleScope::Provider),
            },
        }
    }
}
