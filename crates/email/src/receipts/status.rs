//! Classifies a bounce from its enhanced status codes (RFC 3463), its diagnostic text and the provider's own verdict.
//! No I/O.

use belfry_core::policy::bounces::DIRECTORY_BLOCK_STATUS;
use belfry_core::ports::mail_receipts::MailStatus;
use belfry_domain::{Reason, ReasonCode};

use super::diagnostic::{FailureCause, diagnose, is_directory_block};
use super::phrases::{Phrases, Words};
use crate::smtp::reply::EnhancedStatusCode;

/// The standard text of reply 550. Outlook.com reports a missing mailbox with only this text and the code 5.5.0.
static MAILBOX_UNAVAILABLE: Phrases = Phrases::new(&["requested action not taken mailbox unavailable"]);

/// What is known about a bounce besides its codes and text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BounceVerdict {
    /// The provider says that the address failed permanently.
    Hard,
    /// The mailbox is full, or delivery was retried until it timed out.
    Soft,
    Blocked,
    /// The server refused the RCPT command, so it had not seen the message.
    RefusedAtRcpt,
    /// The server refused the message itself.
    RefusedAtData,
    /// The address that failed is one that the email was forwarded to.
    Forwarded,
    Unspecified,
}

/// Classifies a bounce. `texts` are its status and diagnostics, most trusted first. The resulting reason stores only a
/// status code and none of the text, because the texts may quote the email.
///
/// An address suppressed for a bounce no longer receives login codes, so any code or phrase that names another cause
/// overrides the evidence that the mailbox is missing.
pub(super) fn classify_bounce(verdict: BounceVerdict, texts: &[&str]) -> MailStatus {
    let text = texts.join("\n");
    let codes = failure_codes(&text);
    let overriding_code = codes.iter().find_map(|code| Some((*code, overriding_reason(*code)?)));
    // This reply is worded like a block, so the provider's own verdict is not trusted.
    if verdict != BounceVerdict::Forwarded && overriding_code.is_none() && is_directory_block(&codes, &text) {
        return MailStatus::AddressUnresolved(Reason::with_detail(ReasonCode::NoSuchRecipient, DIRECTORY_BLOCK_STATUS));
    }
    let cause = diagnose(&text);
    let is_unknown_domain = is_domain_missing(verdict, &codes, cause);
    let reason_code = match (overriding_code, verdict, cause) {
        (Some((_, reason_code @ (ReasonCode::TryLater | ReasonCode::TooLarge))), ..) => reason_code,
        (_, BounceVerdict::Blocked, _) => ReasonCode::PolicyRefused,
        (Some((_, reason_code)), ..) => reason_code,
        (_, _, Some(FailureCause::Blocked)) => ReasonCode::PolicyRefused,
        (_, _, Some(FailureCause::TooLarge)) => ReasonCode::TooLarge,
        (_, _, Some(FailureCause::MailboxFull | FailureCause::RateLimited | FailureCause::Temporary))
        | (_, BounceVerdict::Soft, _) => ReasonCode::TryLater,
        _ if is_unknown_domain || is_mailbox_missing(verdict, &codes, cause, &text) => ReasonCode::NoSuchRecipient,
        _ => ReasonCode::RecipientRefused,
    };
    let code = overriding_code.map(|(code, _)| code).or_else(|| codes.iter().copied().find(is_specific_code));
    let status_code_text =
        code.or(codes.first().copied()).map(|code| format!("{}.{}.{}", code.class, code.subject, code.detail));
    let bounce_reason = Reason { code: reason_code, detail: status_code_text };
    if is_unknown_domain && reason_code == ReasonCode::NoSuchRecipient {
        MailStatus::AddressUnresolved(bounce_reason)
    } else {
        MailStatus::Bounced(bounce_reason)
    }
}

/// Returns the reason for a code that rules out a missing mailbox.
fn overriding_reason(code: EnhancedStatusCode) -> Option<ReasonCode> {
    match (code.class, code.subject, code.detail) {
        (4, ..) | (_, 4, 7) | (_, 2, 2) => Some(ReasonCode::TryLater),
        (_, 2, 3) | (_, 3, 4) => Some(ReasonCode::TooLarge),
        (_, 7, _) | (_, 1, 7 | 8) => Some(ReasonCode::PolicyRefused),
        (_, 6, _) => Some(ReasonCode::ContentRefused),
        _ => None,
    }
}

/// Whether the recipient's domain was not found. This requires the verdict `Unspecified`: if a server answered a
/// command, the recipient's domain exists, and the domain in the error may be the sender's.
fn is_domain_missing(verdict: BounceVerdict, codes: &[EnhancedStatusCode], cause: Option<FailureCause>) -> bool {
    verdict == BounceVerdict::Unspecified
        && cause.map_or_else(|| has_code(codes, 1, 2), |cause| cause == FailureCause::UnknownDomain)
}

fn is_mailbox_missing(
    verdict: BounceVerdict,
    codes: &[EnhancedStatusCode],
    cause: Option<FailureCause>,
    text: &str,
) -> bool {
    let has_mailbox_code = codes.iter().any(is_mailbox_code);
    match (verdict, cause) {
        (BounceVerdict::Forwarded, _) => false,
        (_, Some(cause)) if !cause.is_missing_mailbox() => false,
        (BounceVerdict::Hard, _) | (_, Some(FailureCause::NotInDirectory)) => true,
        // Trust "user unknown" only with a mailbox code or in reply to RCPT: filters give the same answer to a blocked
        // sender, but only after they have seen the message.
        (_, Some(FailureCause::UnknownUser)) => has_mailbox_code || verdict == BounceVerdict::RefusedAtRcpt,
        (BounceVerdict::Unspecified | BounceVerdict::RefusedAtRcpt, None) if has_code(codes, 5, 0) => {
            MAILBOX_UNAVAILABLE.occur_in(&Words::from_prose(text))
        }
        // Some relays report every 550 as 5.1.1, so the remote server's own code must agree.
        _ => has_mailbox_code && codes.iter().filter(|code| is_specific_code(code)).all(is_mailbox_code),
    }
}

/// Whether a code says that the mailbox does not exist.
pub(super) const fn is_mailbox_code(code: &EnhancedStatusCode) -> bool {
    matches!((code.subject, code.detail), (1, 1 | 6 | 10))
}

fn has_code(codes: &[EnhancedStatusCode], subject: u16, detail: u16) -> bool {
    codes.iter().any(|code| (code.subject, code.detail) == (subject, detail))
}

/// Whether a code names a specific cause. A relay that has not parsed the reply reports 5.0.0 or 5.1.0.
fn is_specific_code(code: &EnhancedStatusCode) -> bool {
    code.subject != 0 && (code.subject, code.detail) != (1, 0)
}

/// Returns the enhanced status codes in `text` that indicate a failure.
pub(super) fn failure_codes(text: &str) -> Vec<EnhancedStatusCode> {
    let words = text.split(|character: char| !character.is_ascii_alphanumeric() && character != '.');
    let codes = words.filter_map(|word| EnhancedStatusCode::parse(word.trim_end_matches('.')));
    // RFC 3463 defines subjects up to 7. A higher one is probably part of a version number.
    codes.filter(|code| code.class != 2 && code.subject <= 7).collect()
}
