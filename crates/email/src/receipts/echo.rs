//! Builds the metadata headers that carry the tracking mark, and whose values the provider echoes in every event.
//! Values that the caller put in those headers are preserved.

use serde_json::{Map, Value};

use super::config::ReceiptsKind;
use super::tracking::{METADATA_KEYS, Tracking};

const POSTMARK_PREFIX: &str = "X-PM-Metadata-";

pub(super) fn metadata_headers(
    kind: ReceiptsKind,
    tracking: Tracking<'_>,
    custom_headers: &[(String, String)],
) -> Vec<(String, String)> {
    let find_header = |name: &str| {
        custom_headers
            .iter()
            .find(|(header_name, _)| header_name.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    };
    let parse_object =
        |name| find_header(name).and_then(|text| serde_json::from_str::<Map<_, _>>(text).ok()).unwrap_or_default();
    let add_mark = |mut object: Map<String, Value>| {
        object.extend(tracking.metadata().map(|(key, value)| (key.to_owned(), value.into())));
        Value::Object(object)
    };
    match kind {
        ReceiptsKind::Ses => {
            let name = "X-SES-MESSAGE-TAGS";
            let is_other =
                |tag: &&str| !tag.is_empty() && !METADATA_KEYS.contains(&tag.split('=').next().unwrap_or(tag));
            let other_tags = find_header(name).unwrap_or_default().split(',').map(str::trim).filter(is_other);
            let own_tags = tracking.metadata().map(|(key, value)| format!("{key}={value}"));
            vec![(name.into(), Vec::from_iter(other_tags.map(str::to_owned).chain(own_tags)).join(", "))]
        }
        ReceiptsKind::Sendgrid => {
            let mut smtp_api = parse_object("X-SMTPAPI");
            let unique_args = smtp_api.get("unique_args").and_then(Value::as_object).cloned().unwrap_or_default();
            smtp_api.insert("unique_args".to_owned(), add_mark(unique_args));
            vec![("X-SMTPAPI".into(), to_foldable_json(&Value::Object(smtp_api)))]
        }
        ReceiptsKind::Postmark => {
            // Postmark refuses an email with too many fields, so the caller's own take the place of the origin.
            let prefix = POSTMARK_PREFIX.to_ascii_lowercase();
            let taken =
                custom_headers.iter().filter(|(name, _)| name.to_ascii_lowercase().starts_with(&prefix)).count();
            let fields = tracking.metadata().take(METADATA_KEYS.len().saturating_sub(taken).max(1));
            fields.map(|(key, value)| (format!("{POSTMARK_PREFIX}{key}"), value)).collect()
        }
        ReceiptsKind::Mailgun => {
            vec![("X-Mailgun-Variables".into(), to_foldable_json(&add_mark(parse_object("X-Mailgun-Variables"))))]
        }
        // Over SMTP, Resend takes no tags. Its events list the email's headers instead.
        ReceiptsKind::Resend | ReceiptsKind::Signed | ReceiptsKind::Mail => Vec::new(),
    }
}

/// Serialises JSON as ASCII with a space wherever a line may be folded. Any other form would be sent as RFC 2047
/// encoded words.
fn to_foldable_json(value: &Value) -> String {
    let single_line_json = format!("{value:#}").lines().map(str::trim_start).collect::<Vec<_>>().join(" ");
    let escape_non_ascii = |code_unit: u16| match u8::try_from(code_unit) {
        Ok(byte) if byte < 0x7f => char::from(byte).to_string(),
        _ => format!("\\u{code_unit:04x}"),
    };
    single_line_json.encode_utf16().map(escape_non_ascii).collect()
}
