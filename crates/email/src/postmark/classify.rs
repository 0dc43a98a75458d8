//! Classifies Postmark's responses by `ErrorCode`, because the status is 422 for nearly every refusal.

use belfry_domain::ReasonCode;
use belfry_provider_kit::https::HttpsResponse;

use crate::http_api::{Classification, Verdict};

pub(super) fn classify(response: &HttpsResponse) -> Classification {
    let body = response.json();
    let (code, message) = (body["ErrorCode"].as_u64(), body["Message"].as_str().unwrap_or_default());
    let verdict = match code {
        // The API is offline for maintenance.
        Some(100) => Verdict::NotSent(ReasonCode::TryLater),
        _ if response.status.is_server_error() => Verdict::ByStatus,
        // The code is missing when Postmark accepts an email during a service delay.
        Some(0) | None if response.status.is_success() => {
            body["MessageID"].as_str().map_or(Verdict::ByStatus, |id| Verdict::Accepted(Some(id.to_owned())))
        }
        Some(10) => Verdict::Account(ReasonCode::CredentialRefused),
        Some(300) if message.starts_with("Invalid 'To'") || message.starts_with("Error parsing 'To'") => {
            Verdict::Recipient
        }
        // An invalid field, or a forbidden type of attachment.
        Some(300 | 411) => Verdict::Message(ReasonCode::ContentRefused),
        // The sender signature is missing or not confirmed.
        Some(400 | 401) => Verdict::Sender,
        Some(405) => Verdict::Account(ReasonCode::QuotaExceeded),
        // A suppressed ("inactive") recipient. The cause may be a complaint or a manual block, not a hard bounce.
        Some(406) => Verdict::Recipient,
        // The account is pending approval, and until then sends only to the From address's domain.
        Some(412) => Verdict::NotSent(ReasonCode::AccountRefused),
        Some(413) => Verdict::Account(ReasonCode::AccountRefused),
        // The message stream does not exist or cannot send.
        Some(1226 | 1235 | 1236) => Verdict::Account(ReasonCode::SetupRefused),
        _ => Verdict::ByStatus,
    };
    match code {
        Some(code @ 1..) => Classification::new(verdict, format!("ErrorCode {code}: {message}")),
        _ => Classification::new(verdict, message),
    }
}
