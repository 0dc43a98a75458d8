//! Maps Expo's tickets (its immediate response to a send) to outcomes, and its later receipts to reports. No I/O. Only
//! error codes are reported, never Expo's messages, which quote the device token.

use std::time::Duration;

use belfry_domain::outcome::ThrottleScope;
use belfry_domain::report::{DeliveryReport, ReportStatus};
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::common::{classify_by_status, credential_throttled_outcome, throttled_outcome};
use serde_json::Value;

const MAX_CODE_LEN: usize = 40;
const MAX_TICKET_ID_LEN: usize = 100;

/// Returns the value if it has the form of an error code, and so cannot contain a token.
fn safe_error_code(value: &Value) -> Option<&str> {
    let is_code_byte = |byte: u8| byte.is_ascii_alphabetic() || byte == b'_';
    value.as_str().filter(|code| code.len() <= MAX_CODE_LEN && code.bytes().all(is_code_byte))
}

fn summarize(status: u16, code: Option<&str>) -> String {
    code.map_or_else(|| status.to_string(), |code| format!("{status} {code}"))
}

/// Classifies the response to a request with one message.
pub(super) fn classify_send(status: u16, body: &Value, retry_after: Option<Duration>) -> Outcome {
    let ticket = &body["data"][0];
    match (status, ticket["status"].as_str()) {
        (200, Some("ok")) => {
            let is_valid_ticket_id = |id: &&str| {
                (1..=MAX_TICKET_ID_LEN).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic())
            };
            let provider_ref = ticket["id"].as_str().filter(is_valid_ticket_id).map(str::to_owned);
            Outcome::Accepted { provider_ref, reason: Reason::with_detail(ReasonCode::Ok, "200") }
        }
        (200, Some("error")) => classify_ticket_error(safe_error_code(&ticket["details"]["error"]), retry_after),
        _ => classify_request_error(status, body, retry_after),
    }
}

fn classify_ticket_error(code: Option<&str>, retry_after: Option<Duration>) -> Outcome {
    let reason = |reason_code| Reason::with_detail(reason_code, summarize(200, code));
    match code {
        Some("DeviceNotRegistered") => {
            Outcome::RecipientGone { since: None, reason: reason(ReasonCode::NoSuchRecipient) }
        }
        Some("MessageTooBig") => Outcome::Refused { reason: reason(ReasonCode::TooLarge) },
        Some("MessageRateExceeded") => {
            throttled_outcome(retry_after, ThrottleScope::Recipient, reason(ReasonCode::RateLimited))
        }
        // The project's credentials for one platform are wrong. Fail only this message, because opening the circuit
        // breaker would also delay messages to the other platform.
        Some("InvalidCredentials" | "MismatchSenderId") => {
            Outcome::Refused { reason: reason(ReasonCode::ThirdPartyRefused) }
        }
        Some("ExpoError" | "ProviderError") => {
            Outcome::NotAccepted { retry_after, reason: reason(ReasonCode::TryLater) }
        }
        _ => Outcome::NotAccepted { retry_after, reason: reason(ReasonCode::Unrecognised) },
    }
}

/// Classifies a request-level error: a response that has neither a ticket nor receipts.
pub(super) fn classify_request_error(status: u16, body: &Value, retry_after: Option<Duration>) -> Outcome {
    let code = safe_error_code(&body["errors"][0]["code"]);
    let reason = |reason_code| Reason::with_detail(reason_code, summarize(status, code));
    match (status, code) {
        // Expo authorizes a push against the project of its device token, which anyone who registers a device chooses.
        (..500, Some("UNAUTHORIZED")) => {
            Outcome::NotAccepted { retry_after, reason: reason(ReasonCode::CredentialRefused) }
        }
        (401, _) => credential_throttled_outcome(reason(ReasonCode::CredentialRefused)),
        (400, Some(_)) => Outcome::Refused { reason: reason(ReasonCode::ContentRefused) },
        _ => classify_by_status(status, summarize(status, code), retry_after, ThrottleScope::Provider),
    }
}

/// Converts a receipt to a report. Returns `None` for an unknown status.
pub(super) fn parse_receipt(ticket_id: &str, receipt: &Value) -> Option<DeliveryReport> {
    let code = safe_error_code(&receipt["details"]["error"]);
    let (status, reason_code) = match (receipt["status"].as_str()?, code) {
        ("ok", _) => (ReportStatus::Accepted, ReasonCode::Ok),
        ("error", Some("DeviceNotRegistered")) => (ReportStatus::Bounced, ReasonCode::NoSuchRecipient),
        ("error", Some("MessageTooBig")) => (ReportStatus::Bounced, ReasonCode::TooLarge),
        ("error", Some("MessageRateExceeded")) => (ReportStatus::Undelivered, ReasonCode::RateLimited),
        ("error", Some("InvalidCredentials" | "MismatchSenderId")) => {
            (ReportStatus::Undelivered, ReasonCode::AccountRefused)
        }
        ("error", Some("ExpoError" | "ProviderError")) => (ReportStatus::Undelivered, ReasonCode::TryLater),
        ("error", _) => (ReportStatus::Undelivered, ReasonCode::Unrecognised),
        _ => return None,
    };
    let detail = if status == ReportStatus::Accepted { Some("Expo passed it on to APNs or FCM") } else { code };
    let reason = Reason { code: reason_code, detail: detail.map(str::to_owned) };
    Some(DeliveryReport { provider_ref: ticket_id.to_owned(), status, reason })
}

#[cfg(test)]
mod tests {
    use belfry_domain::outcome::OutcomeKind as Kind;
    use serde_json::json;

    use super::*;

    const TOKEN: &str = "ExponentPushToken[secret]";

    fn error_entry(code: &str) -> Value {
        json!({"status": "error", "message": TOKEN, "details": {"error": code, "expoPushToken": TOKEN}})
    }

    #[test]
    fn errors_in_tickets_and_receipts_are_classified_without_quoting_the_token() {
        for (code, expected_kind, expected_status) in [
            ("DeviceNotRegistered", Kind::RecipientGone, ReportStatus::Bounced),
            ("MessageTooBig", Kind::Refused, ReportStatus::Bounced),
            ("MessageRateExceeded", Kind::Throttled, ReportStatus::Undelivered),
            ("InvalidCredentials", Kind::Refused, ReportStatus::Undelivered),
            ("ProviderError", Kind::NotAccepted, ReportStatus::Undelivered),
            (TOKEN, Kind::NotAccepted, ReportStatus::Undelivered),
        ] {
            let outcome = classify_send(200, &json!({"data": [error_entry(code)]}), None);
            let report = parse_receipt("t", &error_entry(code)).unwrap();
            assert_eq!((outcome.kind(), report.status), (expected_kind, expected_status), "{code}");
            assert!(!format!("{outcome:?}{report:?}").contains("secret"));
        }
        assert_eq!(parse_receipt("t", &json!({"status": "pending"})), None);
    }

    #[test]
    fn only_an_ok_ticket_is_a_success() {
        let request_error = |code| json!({"errors": [{"code": code, "message": TOKEN}]});
        for (status, body, expected) in [
            (200, json!({"data": [{"status": "ok", "id": "t"}]}), (Kind::Accepted, ReasonCode::Ok)),
            (200, json!({"data": []}), (Kind::Unknown, ReasonCode::Unrecognised)),
            (200, Value::Null, (Kind::Unknown, ReasonCode::Unrecognised)),
            (400, request_error("VALIDATION_ERROR"), (Kind::Refused, ReasonCode::ContentRefused)),
            (403, request_error("UNAUTHORIZED"), (Kind::NotAccepted, ReasonCode::CredentialRefused)),
            (401, json!({"error": "invalid_token"}), (Kind::Throttled, ReasonCode::CredentialRefused)),
            (429, request_error("TOO_MANY_REQUESTS"), (Kind::Throttled, ReasonCode::RateLimited)),
            (500, request_error("UNAUTHORIZED"), (Kind::Unknown, ReasonCode::ProviderFailed)),
            (503, Value::Null, (Kind::Unknown, ReasonCode::ProviderFailed)),
        ] {
            let outcome = classify_send(status, &body, None);
            assert_eq!((outcome.kind(), outcome.reason().code), expected, "{status} {body}");
        }
    }
}
