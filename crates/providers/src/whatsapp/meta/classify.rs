//! Maps Meta's error codes to outcomes and reports. No I/O. Meta's own text is never stored, because it can quote the
//! message.

use std::time::Duration;

use belfry_domain::outcome::ThrottleScope;
use belfry_domain::report::ReportStatus;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::common::classify_by_status;
use serde_json::Value;

use crate::sms::error_kind::ErrorKind::{self, Account, Permanent, RateLimited, Sender};

/// Errors after which the message may have been sent.
const INTERNAL_ERRORS: [u64; 3] = [1, 2, 131_000];
/// The sustained interval between two messages to one person.
const RECIPIENT_INTERVAL: Duration = Duration::from_secs(6);
const OUTAGE_DELAY: Duration = Duration::from_secs(5);

fn classify_error(error: &Value) -> Option<(ErrorKind, Reason)> {
    let code = error["code"].as_u64()?;
    let (kind, reason, cause) = match code {
        0 | 190 => (Account, ReasonCode::CredentialRefused, "the access token is invalid or has expired"),
        3 | 10 | 200..=299 | 131_005 => (Account, ReasonCode::CredentialRefused, "the access token lacks a permission"),
        100 if error["error_subcode"] == 33 => (Account, ReasonCode::SetupRefused, "unknown phone_number_id"),
        33 => (Account, ReasonCode::SetupRefused, "the number was deleted"),
        368 | 131_031 => (Account, ReasonCode::AccountRefused, "the account is restricted"),
        131_042 => (Account, ReasonCode::AccountRefused, "the payment method failed"),
        131_048 | 131_064 => (Account, ReasonCode::QuotaExceeded, "the number has reached its messaging limit"),
        131_037 | 131_045 | 133_010 => (Sender, ReasonCode::SenderRefused, "the number is not registered or approved"),
        130_497 => (Sender, ReasonCode::SenderRefused, "the account may not send to this country"),
        4 | 80_007 | 130_429 => (RateLimited(ThrottleScope::Provider), ReasonCode::RateLimited, "too many requests"),
        131_056 => (RateLimited(ThrottleScope::Recipient), ReasonCode::RateLimited, "too many to this person"),
        131_021 | 131_026 => (Permanent, ReasonCode::BadNumber, "not reachable on WhatsApp"),
        130_403 => (Permanent, ReasonCode::RecipientRefused, "the business has blocked this person"),
        134_011 => (Permanent, ReasonCode::PolicyRefused, "the terms for payments are not accepted"),
        131_030 => (Permanent, ReasonCode::PolicyRefused, "not one of the test number's recipients"),
        131_047 => (Permanent, ReasonCode::PolicyRefused, "the 24-hour window is closed; use a template"),
        130_472 | 131_049 | 131_063 => (Permanent, ReasonCode::PolicyRefused, "Meta withheld the marketing message"),
        // Not a STOP, which would also block login codes. Meta enforces this opt-out itself.
        // Belfry does not store it, because it applies by the template's category at Meta, which Belfry does not know.
        131_050 => (Permanent, ReasonCode::Unsubscribed, "marketing is turned off in WhatsApp"),
        100 | 131_008 | 131_009 | 131_051 | 131_052 | 131_053 | 135_000 => {
            (Permanent, ReasonCode::ContentRefused, "a field is missing or invalid")
        }
        132_000 | 132_005 | 132_007 | 132_008 | 132_012 | 132_018 => {
            (Permanent, ReasonCode::ContentRefused, "the parameters do not fit the template")
        }
        132_001 => (Permanent, ReasonCode::ContentRefused, "no approved template has this name and language"),
        132_015 | 132_016 => (Permanent, ReasonCode::ContentRefused, "the template is paused or disabled"),
        132_068 | 132_069 => (Permanent, ReasonCode::ContentRefused, "the template's flow is blocked or throttled"),
        131_016 | 131_057 | 133_004 => {
            (RateLimited(ThrottleScope::Provider), ReasonCode::TryLater, "the service is unavailable")
        }
        _ => return None,
    };
    Some((kind, Reason::with_detail(reason, format!("error {code}: {cause}"))))
}

/// Classifies a response that is not an acceptance. Meta also sends refusals as 5xx, so the code decides.
pub(super) fn classify_failure(status: u16, error: &Value, retry_after: Option<Duration>) -> Outcome {
    let code = error["code"].as_u64();
    let summary = code.map_or_else(|| status.to_string(), |code| format!("{status}, error {code}"));
    match classify_error(error) {
        Some((kind @ RateLimited(ThrottleScope::Recipient), reason)) => {
            kind.outcome(reason, retry_after.max(Some(RECIPIENT_INTERVAL)))
        }
        Some((kind, reason)) if reason.code == ReasonCode::TryLater => {
            kind.outcome(reason, retry_after.or(Some(OUTAGE_DELAY)))
        }
        Some((kind, reason)) => kind.outcome(reason, retry_after),
        None if code.is_some_and(|code| INTERNAL_ERRORS.contains(&code)) => {
            Outcome::Unknown { retry_after, reason: Reason::with_detail(ReasonCode::ProviderFailed, summary) }
        }
        None if status == 401 => Account.outcome(Reason::with_detail(ReasonCode::CredentialRefused, summary), None),
        None => classify_by_status(status, summary, retry_after, ThrottleScope::Provider),
    }
}

/// Whether the error of a `failed` status would also befall the sender's next messages.
pub(super) fn holds_sender(error: &Value) -> bool {
    classify_error(error).is_some_and(|(kind, reason)| {
        matches!(kind, RateLimited(ThrottleScope::Provider)) || reason.code.is_account_or_sender_error()
    })
}

/// Classifies the error of a `failed` status.
pub(super) fn classify_report(error: &Value) -> (ReportStatus, Reason) {
    let Some((kind, reason)) = classify_error(error) else {
        let detail = error["code"].as_u64().map(|code| format!("error {code}"));
        return (ReportStatus::Undelivered, Reason { code: ReasonCode::Unrecognised, detail });
    };
    (kind.report_status(), reason)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::summarize;

    /// Sources: developers.facebook.com/documentation/business-messaging/whatsapp/support/error-codes, and for the
    /// authorisation, integrity and throttling codes, 131030 and 132008, `errors.py` of `pywa` at 0bcf2f1.
    #[test]
    fn documented_errors_mean_the_same_at_any_status_and_in_a_receipt() {
        for (codes, expected, holds) in [
            (&[0, 3, 10, 190, 200, 299, 131_005][..], "Credential CredentialRefused", false),
            (&[33], "Credential SetupRefused", false),
            (&[368, 131_031, 131_042], "Credential AccountRefused", true),
            (&[131_048, 131_064], "Credential QuotaExceeded", true),
            (&[130_497, 131_037, 131_045, 133_010], "Sender SenderRefused", true),
            (&[4, 80_007, 130_429], "Provider RateLimited", true),
            (&[131_016, 131_057, 133_004], "Provider TryLater", true),
            (&[131_056], "Recipient RateLimited", false),
            (&[131_021, 131_026], "Refused BadNumber", false),
            (&[130_403], "Refused RecipientRefused", false),
            (&[131_050], "Refused Unsubscribed", false),
            (&[130_472, 131_030, 131_047, 131_049, 131_063, 134_011], "Refused PolicyRefused", false),
            (&[100, 131_008, 131_009, 131_051, 131_052, 131_053, 135_000], "Refused ContentRefused", false),
            (&[132_000, 132_001, 132_005, 132_007, 132_008, 132_012], "Refused ContentRefused", false),
            (&[132_015, 132_016, 132_018, 132_068, 132_069], "Refused ContentRefused", false),
            (&[1, 2, 131_000], "Unknown ProviderFailed", false),
        ] {
            for code in codes {
                let error = json!({"code": code});
                for status in [400, 500, 503] {
                    assert_eq!(summarize(&classify_failure(status, &error, None)), expected, "{code} in a {status}");
                }
                assert_eq!(
                    classify_report(&error).0 == ReportStatus::Bounced,
                    expected.starts_with("Refused"),
                    "{code}"
                );
                assert_eq!(holds_sender(&error), holds, "{code}");
            }
        }
    }
}
