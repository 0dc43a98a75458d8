//! Builds the metadata header that carries the tracking mark, and whose value the provider echoes in every event.
//! Values that the caller put in that header are preserved.

use serde_json::{Map, Value};

use super::MARK_METADATA_KEY;
use super::config::ReceiptsKind;

pub(super) fn metadata_header(
    kind: ReceiptsKind,
    mark: &str,
    custom_headers: &[(String, String)],
) -> Option<(&'static str, String)> {
    let find_header = |name: &str| {
        custom_headers
            .iter()
            .find(|(header_name, _)| header_name.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    };
    let parse_object =
        |name| find_header(name).and_then(|text| serde_json::from_str::<Map<_, _>>(text).ok()).unwrap_or_default();
    let add_mark = |mut object: Map<String, Value>| {
        object.insert(MARK_METADATA_KEY.to_owned(), mark.into());
        Value::Object(object)
    };
    match kind {
        ReceiptsKind::Ses => {
            let (name, mark_tag) = ("X-SES-MESSAGE-TAGS", format!("{MARK_METADATA_KEY}={mark}"));
            let tags = find_header(name).unwrap_or_default().split(',').map(str::trim);
            let other_tags = tags.filter(|tag| !tag.is_empty() && tag.split('=').next() != Some(MARK_METADATA_KEY));
            Some((name, other_tags.chain([mark_tag.as_str()]).collect::<Vec<_>>().join(", ")))
        }
        ReceiptsKind::Sendgrid => {
            let mut smtp_api = parse_object("X-SMTPAPI");
            let unique_args = smtp_api.get("unique_args").and_then(Value::as_object).cloned().unwrap_or_default();
            smtp_api.insert("unique_args".to_owned(), add_mark(unique_args));
            Some(("X-SMTPAPI", to_foldable_json(&Value::Object(smtp_api))))
        }
        ReceiptsKind::Postmark => Some(("X-PM-Metadata-belfry", mark.to_owned())),
        ReceiptsKind::Mailgun => {
            Some(("X-Mailgun-Variables", to_foldable_json(&add_mark(parse_object("X-Mailgun-Variables")))))
        }
        // Over SMTP, Resend takes no tags. Its events list the email's headers instead.
        ReceiptsKind::Resend | ReceiptsKind::Signed | ReceiptsKind::Mail => None,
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
