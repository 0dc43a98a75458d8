//! Converts a received email's subject and parts into the content of a request, and into its fingerprint.
//!
//! The fingerprint has every part outside the body as an attachment, however the email is rebuilt. It is stored, so if
//! its form changes, a retry across the upgrade is rejected as a conflict.

use belfry_core::message::mail::{MAX_ALTERNATIVES, MAX_FILENAME_LEN, alternative_type_error};
use belfry_templates::MAX_BODY_BYTES;
use mail_parser::{Message, MessagePart};
use serde_json::{Map, Value, json};

use super::body::{self, Body};
use super::inline_images::InlineImages;
use crate::integrations::{content_hashes_json, mime, to_single_line};

const UNDECODABLE_TEXT_MESSAGE: &str =
    "the subject or text is not valid in its declared character set, or that set is unsupported; send UTF-8";

pub(super) struct EmailContent {
    /// The request's content fields: `subject`, `text`, `html`, `attachments` and `alternatives`.
    pub fields: Map<String, Value>,
    pub fingerprint_json: String,
}

/// Extracts the content.
///
/// # Errors
/// Why the email is rejected.
pub(super) fn extract(message: &Message<'_>) -> Result<EmailContent, &'static str> {
    check_parts_can_be_rebuilt(message)?;
    let subject = Some(message.subject().unwrap_or_default()).filter(|subject| mime::is_decoded(subject));
    let (subject, body) = subject.map(to_single_line).zip(Body::decode(message)).ok_or(UNDECODABLE_TEXT_MESSAGE)?;

    let parts = body::non_body_parts(message);
    let files = parts.iter().zip(1..).map(|(part, part_number)| mime::to_attachment(*part, part_number, &body.html));
    let mut fingerprint_fields = text_fields(&subject, &body.text, &body.html);
    fingerprint_fields.insert("attachments".into(), files.collect());
    let fingerprint_json = content_hashes_json(&fingerprint_fields);

    let files =
        fingerprint_fields.get_mut("attachments").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default();
    let mut images = InlineImages::new(&body.html);
    let (mut attachments, mut alternatives) = (Vec::new(), Vec::new());
    for (part, mut file) in parts.into_iter().zip(files) {
        let may_be_alternative = alternatives.len() < MAX_ALTERNATIVES && is_alternative(&part);
        if may_be_alternative && let Some(alternative) = to_alternative(&part) {
            alternatives.push(alternative);
            continue;
        }
        if let Some(filename) = part.attachment_name().and_then(without_directory) {
            file["filename"] = filename.into();
        }
        if let Some(fields) = file.as_object_mut() {
            fields.remove("cid");
            fields
                .extend(part.content_id().and_then(|id| images.assign_id(id)).map(|id| ("cid".to_owned(), json!(id))));
        }
        attachments.push(file);
    }
    let mut fields = text_fields(&subject, &body.text, &images.into_html());
    fields.insert("attachments".into(), Value::Array(attachments));
    if !alternatives.is_empty() {
        fields.insert("alternatives".into(), Value::Array(alternatives));
    }
    Ok(EmailContent { fields, fingerprint_json })
}

/// Removes the directory from a path. In any other name a slash is part of the text, as in `invoice 1/2.pdf`, and becomes
/// an underscore.
fn without_directory(name: &str) -> Option<String> {
    const SEPARATORS: [char; 2] = ['/', '\\'];
    let (first_segment, _) = name.split_once(SEPARATORS).unwrap_or((name, ""));
    let is_drive = first_segment.len() == 2 && first_segment.ends_with(':');
    let is_path = is_drive || ["", ".", "..", "~"].contains(&first_segment);
    if is_path || name.chars().count() > MAX_FILENAME_LEN {
        return mime::base_name(name).map(str::to_owned);
    }
    Some(name.replace(SEPARATORS, "_"))
}

fn check_parts_can_be_rebuilt(message: &Message<'_>) -> Result<(), &'static str> {
    let is_signed_or_encrypted = |part: MessagePart<'_>| {
        let subtypes = ["signed", "encrypted", "pkcs7-mime", "x-pkcs7-mime"];
        part.content_type().and_then(|kind| kind.subtype()).is_some_and(|kind| subtypes.contains(&kind))
    };
    if message.root().parts().any(is_signed_or_encrypted) {
        return Err("the message is signed or encrypted, which cannot be preserved when it is rebuilt");
    }
    if message.root().parts().any(mime::is_damaged) {
        return Err("a MIME part cannot be decoded, or lacks its closing boundary");
    }
    Ok(())
}

fn text_fields(subject: &str, text: &str, html: &str) -> Map<String, Value> {
    let fields = [
        ("subject", if subject.is_empty() { "(no subject)" } else { subject }),
        // An email may consist of only a subject or an attachment.
        ("text", if text.is_empty() && html.is_empty() { "\n" } else { text }),
        ("html", html),
    ];
    fields.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name.to_owned(), json!(text))).collect()
}

/// Whether a part is another form of the body: a child of `multipart/alternative`, or an invitation that is the whole
/// email.
fn is_alternative(part: &MessagePart<'_>) -> bool {
    let is_file = part.content_disposition().is_some_and(|disposition| disposition.is_attachment());
    let is_whole_invitation = part.id() == 0 && part.is_content_type("text", "calendar");
    !is_file
        && (is_whole_invitation
            || part.parent().is_some_and(|parent| parent.is_content_type("multipart", "alternative")))
}

/// Converts a part into a request's alternative. Returns `None` if a request would not accept its type or text.
fn to_alternative(part: &MessagePart<'_>) -> Option<Value> {
    let declared_type = part.content_type()?;
    let parameter = |name: &str| Some(format!("; {name}={}", declared_type.attribute(name)?));
    let parameters: String = ["method", "component"].into_iter().filter_map(parameter).collect();
    let content_type = format!("{}/{}{parameters}", declared_type.ctype(), declared_type.subtype()?);
    if alternative_type_error(&content_type).is_some() {
        return None;
    }
    let text = body::normalize_text(&body::decode_text(part)?);
    // iCalendar line folding can split a multi-byte character. Such a part stays an attachment, with its bytes intact.
    let is_intact = (1..=MAX_BODY_BYTES).contains(&text.len()) && !text.contains(char::REPLACEMENT_CHARACTER);
    is_intact.then(|| json!({"content_type": content_type, "text": text}))
}
