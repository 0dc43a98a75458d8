//! Builds the body of Resend's `POST /emails`, and rejects content that the API does not support.

use std::borrow::Cow;
use std::collections::BTreeMap;

use belfry_core::message::{Address, Attachment, EmailMessage};
use serde::Serialize;

use crate::calendar;
use crate::http_api::{ApiEmail, ApiMailbox, limits};

/// Common media types and the file name extensions that belong to each.
const FILE_TYPES: [(&str, &[&str]); 10] = [
    ("application/json", &["json"]),
    ("application/pdf", &["pdf"]),
    ("application/zip", &["zip"]),
    ("image/gif", &["gif"]),
    ("image/jpeg", &["jpg", "jpeg"]),
    ("image/png", &["png"]),
    ("text/calendar", &["ics"]),
    ("text/csv", &["csv"]),
    ("text/html", &["html", "htm"]),
    ("text/plain", &["txt"]),
];

#[derive(Serialize)]
pub(super) struct Message<'a> {
    from: String,
    to: [String; 1],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reply_to: Vec<String>,
    subject: String,
    text: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    html: Option<&'a str>,
    /// A sorted map, because Resend refuses a repeated idempotency key unless the body is the same.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    headers: BTreeMap<&'a str, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    attachments: Vec<File<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tags: Vec<Tag>,
}

#[derive(Serialize)]
struct File<'a> {
    filename: &'a str,
    content_type: Cow<'a, str>,
    content: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_id: Option<&'a str>,
}

#[derive(Serialize)]
struct Tag {
    name: &'static str,
    value: String,
}

impl<'a> Message<'a> {
    pub fn new(email: &ApiEmail<'a>) -> Self {
        let to_file = |attachment: &'a Attachment| File {
            filename: &attachment.filename,
            content_type: calendar::attachment_type(attachment),
            content: &attachment.base64,
            content_id: email.inline_id(attachment),
        };
        Self {
            from: email.from.format(),
            to: [email.recipient.format()],
            reply_to: email.reply_to.iter().map(ApiMailbox::format).collect(),
            subject: email.subject(),
            text: email.text(),
            html: email.html(),
            headers: email.headers(&[]).into_iter().collect(),
            attachments: email.mail.attachments.iter().map(to_file).collect(),
            tags: email.metadata().map(|(name, value)| Tag { name, value }).collect(),
        }
    }
}

pub(super) fn unsupported_content(mail: &EmailMessage, recipient: &Address) -> Option<String> {
    limits::non_ascii_address(mail, recipient)
        .or_else(|| limits::alternative_body(mail))
        .or_else(|| limits::repeated_header(mail))
        .or_else(|| limits::empty_subject(mail))
        .or_else(|| limits::forbidden_attachment(mail, limits::SES_FORBIDDEN_EXTENSIONS))
        .or_else(|| mail.attachments.iter().find_map(mismatched_extension))
}

/// Describes an attachment whose file name has the extension of another media type. Resend accepts an email with such
/// an attachment, and then drops the email without reporting an event.
fn mismatched_extension(attachment: &Attachment) -> Option<String> {
    let extension = limits::file_extension(attachment)?;
    let declared_type = attachment.content_type.split(';').next()?.trim();
    let (declared_type, allowed_extensions) =
        FILE_TYPES.iter().find(|(name, _)| name.eq_ignore_ascii_case(declared_type))?;
    let is_known_extension =
        FILE_TYPES.iter().any(|(_, known_extensions)| known_extensions.contains(&extension.as_str()));
    (is_known_extension && !allowed_extensions.contains(&extension.as_str())).then(|| {
        format!(
            "an attachment of type {declared_type} whose file name ends in .{extension}; use .{}",
            allowed_extensions[0]
        )
    })
}
