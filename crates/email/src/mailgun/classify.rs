//! Classifies Mailgun's responses by their status and wording, because they have no error codes.

use belfry_domain::ReasonCode;
use belfry_provider_kit::https::HttpsResponse;

use crate::http_api::{Classification, Verdict};

pub(super) fn classify(response: &HttpsResponse) -> Classification {
    let body = response.json();
    let message = body["message"].as_str().unwrap_or_default();
    let lower_message = message.to_ascii_lowercase().replace('\'', "");
    // In a 400 only the start of the message is matched, because the rest may quote the caller's text.
    let verdict = match response.status.as_u16() {
        200..=299 => body["id"].as_str().map_or(Verdict::ByStatus, |id| Verdict::Accepted(Some(local_part(id)))),
        400 if lower_message.starts_with("to parameter") => Verdict::Recipient,
        400 if lower_message.starts_with("from parameter") => Verdict::Message(ReasonCode::ContentRefused),
        400 if lower_message.starts_with("message size") => Verdict::Message(ReasonCode::TooLarge),
        // A sandbox domain or a free account sends only to its authorized recipients.
        400 if lower_message.starts_with("sandbox subdomains") => Verdict::NotSent(ReasonCode::AccountRefused),
        403 if lower_message.contains("authorized recipients") => Verdict::NotSent(ReasonCode::AccountRefused),
        403 if lower_message.contains("limit exceeded") => Verdict::Account(ReasonCode::QuotaExceeded),
        // The domain's limit on recipients per period.
        420 => Verdict::Account(ReasonCode::QuotaExceeded),
        _ => Verdict::ByStatus,
    };
    Classification::new(verdict, message)
}

/// Returns the local part of Mailgun's id, a Message-ID such as `<local@domain>`. The domain is dropped because a
/// stored id must not look like an email address.
fn local_part(message_id: &str) -> String {
    message_id.trim_start_matches('<').split(['@', '>']).next().unwrap_or_default().to_owned()
}
