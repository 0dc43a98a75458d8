//! Classifies Resend's responses by their status and error name.

use belfry_domain::ReasonCode;
use belfry_provider_kit::https::HttpsResponse;

use crate::http_api::{Classification, Verdict};

pub(super) fn classify(response: &HttpsResponse) -> Classification {
    let body = response.json();
    let (error_name, message) =
        (body["name"].as_str().unwrap_or_default(), body["message"].as_str().unwrap_or_default());
    // Only the start of a message is matched, because the rest may quote the caller's text.
    let verdict = match (response.status.as_u16(), error_name) {
        (200..=299, _) => body["id"].as_str().map_or(Verdict::ByStatus, |id| Verdict::Accepted(Some(id.to_owned()))),
        (500.., _) => Verdict::ByStatus,
        (_, "missing_api_key" | "invalid_api_key" | "restricted_api_key") => {
            Verdict::Account(ReasonCode::CredentialRefused)
        }
        (_, "validation_error") if message.starts_with("API key is invalid") => {
            Verdict::Account(ReasonCode::CredentialRefused)
        }
        (_, "daily_quota_exceeded" | "monthly_quota_exceeded") => Verdict::Account(ReasonCode::QuotaExceeded),
        // Resend's test domain sends only to the account's owner.
        (403, _) if message.starts_with("You can only send testing emails") => {
            Verdict::NotSent(ReasonCode::AccountRefused)
        }
        // The sending domain is unverified, or is not allowed for this API key.
        (403, "validation_error" | "invalid_from_address") => Verdict::Sender,
        (403, _) if message.starts_with("This API key is not authorized to send emails from") => Verdict::Sender,
        // An earlier call with this key is still in progress or had another body, and may have sent the email.
        (409, "concurrent_idempotent_requests") => Verdict::Unknown(ReasonCode::TryLater),
        (409, _) => Verdict::Unknown(ReasonCode::Unrecognised),
        (_, "validation_error") if message.starts_with("Invalid `to` field") => Verdict::Recipient,
        (_, "validation_error") if message.starts_with("Invalid `") => Verdict::Message(ReasonCode::ContentRefused),
        (_, "invalid_attachment" | "invalid_from_address") => Verdict::Message(ReasonCode::ContentRefused),
        (_, "security_error") => Verdict::Message(ReasonCode::PolicyRefused),
        _ => Verdict::ByStatus,
    };
    Classification::new(verdict, format!("{error_name} {message}"))
}
