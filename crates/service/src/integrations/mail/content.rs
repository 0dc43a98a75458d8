//! Converts a received email's subject and parts into the content of a request, and into its fingerprint.
//!
//! The fingerprint covers the email as the MIME parser alone reads it, with every part outside the body as an
//! attachment. That form never changes, so a node of any version recognises a retry as a duplicate, even if the
//! versions decode or rebuild the email differently. Belfry's own decoding is fingerprinted only for text that the
//! parser cannot read at all.

use belfry_core::message::mail::{MAX_ALTERNATIVES, alternative_type_error};
use belfry_templates::MAX_BODY_BYTES;
use mail_parser::{Message, MessagePart, MimeHeaders as _, PartType};
use serde_json::{Map, Value, json};

use super::body::{self, Body};
use super::inline_images::InlineImages;
use super::{charset, header_decoding};
use crate::integrations::{content_hashes_json, mime, to_single_line};

const UNDECODABLE_TEXT_MESSAGE: &str =
    "the subject or text is not valid in its declared character set, or that set is unsupported; send UTF-8";

pub(super) struct EmailContent {
    /// The request's content fields: `subject`, `text`, `html`, `attachments` and `alternatives`.
    pub fields: Map<String, Value>,
    pub fingerprint_json: String,
    /// Why the email cannot be sent. The error is deferred because the email may be a duplicate of a stored one, which
    /// its fingerprint will show.
    pub rejection: Option<&'static str>,
}

/// Extracts the content. `subject` is already decoded.
///
/// # Errors
/// Why the email is rejected.
pub(super) fn extract(raw: &[u8], message: &Message<'_>, subject: &str) -> Result<EmailContent, &'static str> {
    check_parts_can_be_rebuilt(message)?;
    let intact_subject =
        |subject: &str| Some(to_single_line(subject)).filter(|text| !text.contains(char::REPLACEMENT_CHARACTER));
    let (parser_subject, subject) = (intact_subject(message.subject().unwrap_or_default()), intact_subject(subject));
    let (parser_body, body) = (Body::from_parser_text(message), Body::decode(raw, message));
    let fingerprint_subject = parser_subject.as_ref().or(subject.as_ref()).ok_or(UNDECODABLE_TEXT_MESSAGE)?;
    let fingerprint_body = parser_body.as_ref().or(body.as_ref()).ok_or(UNDECODABLE_TEXT_MESSAGE)?;

    let parts = body::non_body_parts(message);
    let files: Option<Vec<Value>> = parts
        .iter()
        .zip(1..)
        .map(|((_, part), part_number)| mime::to_attachment(raw, part, part_number, &fingerprint_body.html))
        .collect();
    let mut fingerprint_fields = text_fields(fingerprint_subject, &fingerprint_body.text, &fingerprint_body.html);
    fingerprint_fields.insert("attachments".into(), Value::Array(files.ok_or("an attachment cannot be decoded")?));
    let fingerprint_json = content_hashes_json(&fingerprint_fields);
    let (Some(subject), Some(body)) = (subject, body) else {
        return Ok(EmailContent {
            fields: fingerprint_fields,
            fingerprint_json,
            rejection: Some(UNDECODABLE_TEXT_MESSAGE),
        });
    };

    let files =
        fingerprint_fields.get_mut("attachments").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default();
    let mut images = InlineImages::new(&body.html);
    let (mut attachments, mut alternatives) = (Vec::new(), Vec::new());
    for ((id, part), mut file) in parts.into_iter().zip(files) {
        let may_be_alternative = alternatives.len() < MAX_ALTERNATIVES && is_alternative(message, id, part);
        if may_be_alternative && let Some(alternative) = to_alternative(raw, part) {
            alternatives.push(alternative);
            continue;
        }
        if let Some(filename) = header_decoding::filename(raw, part, body::charset_label(message)) {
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
    Ok(EmailContent { fields, fingerprint_json, rejection: None })
}

fn check_parts_can_be_rebuilt(message: &Message<'_>) -> Result<(), &'static str> {
    let is_signed_or_encrypted = |part: &MessagePart<'_>| {
        let subtypes = ["signed", "encrypted", "pkcs7-mime", "x-pkcs7-mime"];
        part.content_type().and_then(|kind| kind.subtype()).is_some_and(|kind| subtypes.contains(&kind))
    };
    if message.parts.iter().any(is_signed_or_encrypted) {
        return Err("the message is signed or encrypted, which cannot be preserved when it is rebuilt");
    }
    if message.parts.iter().any(|part| part.is_encoding_problem) {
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
fn is_alternative(message: &Message<'_>, id: u32, part: &MessagePart<'_>) -> bool {
    let is_alternative_parent = |parent: &MessagePart<'_>| {
        parent.is_content_type("multipart", "alternative")
            && matches!(&parent.body, PartType::Multipart(children) if children.contains(&id))
    };
    let is_file = part.content_disposition().is_some_and(|disposition| disposition.is_attachment());
    let is_whole_invitation = id == 0 && part.is_content_type("text", "calendar");
    !is_file && (is_whole_invitation || message.parts.iter().any(is_alternative_parent))
}

/// Converts a part into a request's alternative. Returns `None` if a request would not accept its type or text.
fn to_alternative(raw: &[u8], part: &MessagePart<'_>) -> Option<Value> {
    let declared_type = part.content_type()?;
    let parameter = |name: &str| Some(format!("; {name}={}", declared_type.attribute(name)?));
    let parameters: String = ["method", "component"].into_iter().filter_map(parameter).collect();
    let content_type = format!("{}/{}{parameters}", declared_type.ctype(), declared_type.subtype()?);
    if alternative_type_error(&content_type).is_some() {
        return None;
    }
    let text = body::normalize_text(&charset::decode_part(raw, part)?);
    // iCalendar line folding can split a multi-byte character. Such a part stays an attachment, with its bytes intact.
    let is_intact = (1..=MAX_BODY_BYTES).contains(&text.len()) && !text.contains(char::REPLACEMENT_CHARACTER);
    is_intact.then(|| json!({"content_type": content_type, "text": text}))
}
