//! Maps an SMTP result to an outcome, depending on the phase in which it occurred. Pure: no network or clock access.
//!
//! A refusal caused by the account or the sender makes the message wait or fail over. Other replies are classified by
//! their first digit, then by their enhanced code (RFC 5321 4.2.1, RFC 3463). The server cannot accept a message before
//! the final dot that ends DATA. After the dot, the outcome is unknown unless the server's reply states it.

mod cause;

use std::time::Duration;

use belfry_domain::outcome::{Outcome, Reason, ReasonCode, ThrottleScope};

use self::cause::RefusalCause;
use super::redact::{self, Redactions};
use super::reply::{Reply, ReplyReader};
use crate::receipts::diagnostic::{FailureCause, diagnose, is_directory_block};

/// How far the SMTP session has progressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SmtpPhase {
    Connect,
    Tls,
    Greeting,
    Ehlo,
    Auth,
    Mail,
    Rcpt,
    Data,
    /// The message is being written, but the final dot has not been handed to the socket.
    Body,
    /// The final dot was written.
    Dot,
}

/// The result of the last step of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SmtpStepResult {
    Reply(Reply),
    /// The connection could not be made or was lost.
    Disconnected,
    /// The deadline passed.
    TimedOut,
    /// The server did not greet an unencrypted connection in time. It may be waiting for a TLS handshake.
    NoGreeting,
    /// The server sent something that is not an SMTP reply.
    InvalidReply,
    /// No TLS connection could be established. The text is Belfry's own, not the server's.
    TlsFailed(&'static str),
    /// The server lacks a required feature. The text is Belfry's own, not the server's.
    Unsupported(&'static str),
    /// The message exceeds the server's advertised SIZE.
    TooLarge,
    /// No pooled connection became available in time.
    PoolExhausted,
    /// The worker's lease on the delivery was no longer valid right before the final dot.
    LeaseLost,
}

/// Provider-wide backoff after a 421 (server unavailable), a temporary AUTH failure or connection pool exhaustion.
const THROTTLE_DELAY: Duration = Duration::from_secs(5);
/// Provider-wide backoff after a rate limit reply. Short, because such limits are per second or per connection.
const RATE_LIMIT_DELAY: Duration = Duration::from_secs(2);
/// Delay for other messages after a credential, quota or account error, unless the circuit breaker sets its own.
const ACCOUNT_ERROR_DELAY: Duration = Duration::from_secs(60);

/// Maps a step's result to an outcome. The server's text is included with `redactions` applied.
#[must_use]
pub fn classify(phase: SmtpPhase, result: &SmtpStepResult, redactions: &Redactions<'_>) -> Outcome {
    let not_accepted = |reason| Outcome::NotAccepted { retry_after: None, reason };
    match result {
        SmtpStepResult::Reply(reply) => classify_reply(phase, reply, redactions),
        SmtpStepResult::PoolExhausted => Outcome::Throttled {
            retry_after: THROTTLE_DELAY,
            scope: ThrottleScope::Provider,
            reason: Reason::new(ReasonCode::TimedOutBefore),
        },
        SmtpStepResult::LeaseLost => not_accepted(Reason::new(ReasonCode::LeaseLost)),
        SmtpStepResult::TooLarge => Outcome::Refused { reason: Reason::new(ReasonCode::TooLarge) },
        SmtpStepResult::Unsupported(detail) if phase == SmtpPhase::Auth => {
            credential_throttled_outcome(Reason::with_detail(ReasonCode::CredentialRefused, *detail))
        }
        SmtpStepResult::Unsupported(detail) => {
            Outcome::Refused { reason: Reason::with_detail(ReasonCode::NotSupported, *detail) }
        }
        SmtpStepResult::TlsFailed(detail) => not_accepted(Reason::with_detail(ReasonCode::TlsFailed, *detail)),
        SmtpStepResult::Disconnected if phase == SmtpPhase::Dot => {
            Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) }
        }
        SmtpStepResult::TimedOut if phase == SmtpPhase::Dot => {
            Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) }
        }
        SmtpStepResult::InvalidReply if phase == SmtpPhase::Dot => {
            Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::Unrecognised) }
        }
        SmtpStepResult::Disconnected => not_accepted(Reason::new(if phase == SmtpPhase::Tls {
            ReasonCode::TlsFailed
        } else {
            ReasonCode::Unreachable
        })),
        SmtpStepResult::TimedOut => not_accepted(Reason::new(ReasonCode::TimedOutBefore)),
        SmtpStepResult::NoGreeting => not_accepted(Reason::with_detail(
            ReasonCode::TimedOutBefore,
            "the server sent no greeting; if this port expects TLS from the start, use smtps:// in url",
        )),
        SmtpStepResult::InvalidReply => not_accepted(Reason::new(ReasonCode::Unrecognised)),
    }
}

/// Whether a pooled connection had gone stale. The failure is then unrelated to this message, so the call may be
/// retried once on a new connection.
#[must_use]
pub fn is_stale_connection(phase: SmtpPhase, result: &SmtpStepResult) -> bool {
    phase != SmtpPhase::Dot
        && matches!(result, SmtpStepResult::Disconnected | SmtpStepResult::Reply(Reply { code: 421, .. }))
}

/// Whether the result may mean that the server takes no more mail on this connection. Some servers say so with an
/// ordinary 4xx and keep the connection open. A reply to RCPT or to the final dot is about the message.
#[must_use]
pub fn may_be_connection_limit(phase: SmtpPhase, result: &SmtpStepResult) -> bool {
    matches!(phase, SmtpPhase::Mail | SmtpPhase::Data)
        && matches!(result, SmtpStepResult::Reply(reply) if reply.class() == 4)
}

/// Whether the SMTP reply stored in `reason` matches no known refusal cause.
#[must_use]
pub fn is_unrecognised_refusal(reason: &Reason) -> bool {
    match reason.code {
        ReasonCode::Unrecognised => true,
        ReasonCode::PolicyRefused
        | ReasonCode::ContentRefused
        | ReasonCode::RecipientRefused
        | ReasonCode::TryLater => {
            let parse_reply = |stored_reply: &str| ReplyReader::default().push(stored_reply.as_bytes()).ok().flatten();
            let reply = reason.detail.as_deref().and_then(parse_reply);
            reply.is_some_and(|reply| RefusalCause::identify(&reply, &Redactions::default()).is_none())
        }
        _ => false,
    }
}

/// Classifies a refusal that is about the account or the sender, and so not about this message. Returns `None` for any
/// other reply.
fn classify_account_error(
    phase: SmtpPhase,
    reply: &Reply,
    redactions: &Redactions<'_>,
    build_reason: impl Fn(ReasonCode) -> Reason,
) -> Option<Outcome> {
    let has_sent_mail_from =
        matches!(phase, SmtpPhase::Mail | SmtpPhase::Rcpt | SmtpPhase::Data | SmtpPhase::Body | SmtpPhase::Dot);
    let (delay, scope, code) = match RefusalCause::identify(reply, redactions) {
        Some(RefusalCause::Quota) => (ACCOUNT_ERROR_DELAY, ThrottleScope::Credential, ReasonCode::QuotaExceeded),
        Some(RefusalCause::Account) => (ACCOUNT_ERROR_DELAY, ThrottleScope::Credential, ReasonCode::AccountRefused),
        // Leave these replies to the caller, which classifies them by code and phase and ignores their text.
        _ if reply.code == 421 || requires_authentication(reply) || !has_sent_mail_from => return None,
        Some(RefusalCause::RateLimit) => (RATE_LIMIT_DELAY, ThrottleScope::Provider, ReasonCode::RateLimited),
        Some(RefusalCause::NoRelaying) if phase == SmtpPhase::Mail => {
            (ACCOUNT_ERROR_DELAY, ThrottleScope::Credential, ReasonCode::AccountRefused)
        }
        // Only this message is retried or fails over, because the relay may take the next one.
        Some(RefusalCause::NoRelaying) => {
            return Some(Outcome::NotAccepted { retry_after: None, reason: build_reason(ReasonCode::AccountRefused) });
        }
        Some(RefusalCause::Sender) => (Duration::ZERO, ThrottleScope::Sender, ReasonCode::SenderRefused),
        // A permanent refusal of MAIL concerns the sender, because the server has seen only the sender and the size
        // (552).
        Some(RefusalCause::Recipient) | None if phase == SmtpPhase::Mail && reply.class() == 5 && reply.code != 552 => {
            (Duration::ZERO, ThrottleScope::Sender, ReasonCode::SenderRefused)
        }
        Some(RefusalCause::Recipient | RefusalCause::Message) | None => return None,
    };
    Some(Outcome::Throttled { retry_after: delay, scope, reason: build_reason(code) })
}

fn classify_reply(phase: SmtpPhase, reply: &Reply, redactions: &Redactions<'_>) -> Outcome {
    let build_reason = |code| Reason::with_detail(code, redact::redact_reply(reply, redactions));
    if matches!(reply.class(), 4 | 5)
        && let Some(outcome) = classify_account_error(phase, reply, redactions, build_reason)
    {
        return outcome;
    }
    match reply.class() {
        2 if phase == SmtpPhase::Dot => Outcome::Accepted {
            provider_ref: redact::queue_id(&reply.text).map(str::to_owned),
            reason: build_reason(ReasonCode::Ok),
        },
        4 if reply.code == 421 => Outcome::Throttled {
            retry_after: THROTTLE_DELAY,
            scope: ThrottleScope::Provider,
            reason: build_reason(ReasonCode::TryLater),
        },
        4 if phase == SmtpPhase::Auth => Outcome::Throttled {
            retry_after: THROTTLE_DELAY,
            scope: ThrottleScope::Provider,
            reason: build_reason(ReasonCode::TryLater),
        },
        4 => Outcome::NotAccepted { retry_after: None, reason: build_reason(ReasonCode::TryLater) },
        5 => classify_permanent(phase, reply, build_reason),
        // An unexpected reply, such as 354 after the dot or 250 in response to DATA.
        _ if phase == SmtpPhase::Dot => {
            Outcome::Unknown { retry_after: None, reason: build_reason(ReasonCode::Unrecognised) }
        }
        _ => Outcome::NotAccepted { retry_after: None, reason: build_reason(ReasonCode::Unrecognised) },
    }
}

fn classify_permanent(phase: SmtpPhase, reply: &Reply, build_reason: impl Fn(ReasonCode) -> Reason) -> Outcome {
    match phase {
        // Belfry's credentials are at fault, not the message.
        SmtpPhase::Auth => return credential_throttled_outcome(build_reason(ReasonCode::CredentialRefused)),
        SmtpPhase::Mail | SmtpPhase::Rcpt | SmtpPhase::Data if requires_authentication(reply) => {
            return credential_throttled_outcome(build_reason(ReasonCode::CredentialRefused));
        }
        SmtpPhase::Connect | SmtpPhase::Tls => {
            return Outcome::NotAccepted { retry_after: None, reason: build_reason(ReasonCode::TlsFailed) };
        }
        // The host refuses to serve Belfry before it has seen any message.
        SmtpPhase::Greeting | SmtpPhase::Ehlo => {
            return Outcome::NotAccepted { retry_after: None, reason: build_reason(ReasonCode::Unreachable) };
        }
        SmtpPhase::Mail | SmtpPhase::Rcpt | SmtpPhase::Data | SmtpPhase::Body | SmtpPhase::Dot => {}
    }
    if phase == SmtpPhase::Rcpt
        && (is_unknown_mailbox(reply) || is_directory_block(reply.enhanced_code.as_slice(), &reply.text))
    {
        return Outcome::RecipientGone { since: None, reason: build_reason(ReasonCode::NoSuchRecipient) };
    }
    let code = match (reply.code, reply.subject_and_detail()) {
        _ if phase == SmtpPhase::Rcpt && is_recipient_refused(reply) => ReasonCode::RecipientRefused,
        (_, Some((2, 3) | (3, 4))) => ReasonCode::TooLarge,
        // 552 means a full mailbox, not an oversized message, if its enhanced code is X.2.2 or it answers RCPT.
        // X.7.X is a policy whatever the reply code.
        (552, Some((2, 2))) | (_, Some((7, _))) => ReasonCode::PolicyRefused,
        (552, None) if phase == SmtpPhase::Rcpt => ReasonCode::PolicyRefused,
        (552, _) => ReasonCode::TooLarge,
        (_, Some((6, 7 | 9 | 10))) => ReasonCode::NotSupported,
        (_, Some((1, _))) => ReasonCode::PolicyRefused,
        (_, Some(_)) => ReasonCode::ContentRefused,
        (550 | 554 | 571 | 573, None) => ReasonCode::PolicyRefused,
        (_, None) => ReasonCode::ContentRefused,
    };
    Outcome::Refused { reason: build_reason(code) }
}

fn credential_throttled_outcome(reason: Reason) -> Outcome {
    Outcome::Throttled { retry_after: ACCOUNT_ERROR_DELAY, scope: ThrottleScope::Credential, reason }
}

/// Whether the server requires authentication, or TLS first: 530, 534, 535 or 538 (RFC 4954), or X.7.8 to X.7.11.
fn requires_authentication(reply: &Reply) -> bool {
    matches!(reply.code, 530 | 534 | 535 | 538) || matches!(reply.subject_and_detail(), Some((7, 8..=11)))
}

/// Whether the reply says that the mailbox does not exist: RFC 3463 X.1.1 (no such mailbox) or X.1.6 (moved), or RFC
/// 7505 X.1.10 (the domain accepts no mail). Only unambiguous codes count, because the address is suppressed
/// afterwards. A bare 550 can also mean relaying denied, a block list or a failed sender check. X.1.2 only reflects a
/// relay's current DNS lookup, and X.1.3 (bad syntax) only one server's address parser. Some servers also use these
/// codes for a block or a full mailbox, and say so in the text.
fn is_unknown_mailbox(reply: &Reply) -> bool {
    matches!(reply.subject_and_detail(), Some((1, 1 | 6 | 10)))
        && diagnose(&reply.text).is_none_or(FailureCause::is_missing_mailbox)
}

/// Whether the reply rejects the recipient but does not prove that the mailbox is missing: X.1.2 (bad domain), X.1.3
/// (bad syntax), or 511, 550, 551 or 553 without an enhanced code.
fn is_recipient_refused(reply: &Reply) -> bool {
    match reply.subject_and_detail() {
        Some((1, detail)) => matches!(detail, 2 | 3),
        Some(_) => false,
        None => matches!(reply.code, 511 | 550 | 551 | 553),
    }
}

#[cfg(test)]
mod tests;
