//! Builds the body of SendGrid's `POST /v3/mail/send`, and rejects content that the API does not support.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::message::{Address, Attachment, EmailMessage};
use serde::Serialize;

use crate::calendar;
use crate::http_api::{ApiEmail, ApiMailbox, limits};

/// Headers that SendGrid reserves, besides those that Belfry reserves too.
const RESERVED_HEADERS: [&str; 2] = ["x-sg-id", "x-sg-eid"];

#[derive(Serialize)]
pub(super) struct Message<'a> {
    personalizations: [Personalization; 1],
    from: Mailbox,
    #[serde(skip_serializing_if = "Option::is_none")]
    reply_to: Option<Mailbox>,
    /// Used instead of `reply_to` for more than one address.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reply_to_list: Vec<Mailbox>,
    subject: String,
    /// SendGrid requires the text first and the HTML second.
    content: Vec<Content<'a>>,
    headers: BTreeMap<&'a str, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    attachments: Vec<File<'a>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    custom_args: BTreeMap<&'static str, String>,
}

#[derive(Serialize)]
struct Personalization {
    to: [Mailbox; 1],
}

#[derive(Serialize)]
struct Mailbox {
    email: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
}

impl Mailbox {
    fn new(mailbox: &ApiMailbox) -> Self {
        Self { email: mailbox.address.as_str().to_owned(), name: mailbox.name.clone() }
    }
}

#[derive(Serialize)]
struct Content<'a> {
    #[serde(rename = "type")]
    media_type: String,
    value: &'a str,
}

#[derive(Serialize)]
struct File<'a> {
    filename: &'a str,
    #[serde(rename = "type")]
    media_type: String,
    content: &'a str,
    disposition: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_id: Option<&'a str>,
}

impl<'a> Message<'a> {
    pub fn new(email: &ApiEmail<'a>) -> Self {
        let to_file = |attachment: &'a Attachment| {
            let content_id = email.inline_id(attachment);
            File {
                filename: &attachment.filename,
                media_type: supported_type(&calendar::attachment_type(attachment)),
                content: &attachment.base64,
                disposition: if content_id.is_some() { "inline" } else { "attachment" },
                content_id,
            }
        };
        let mut content = vec![Content { media_type: "text/plain".into(), value: email.text() }];
        content.extend(email.html().map(|value| Content { media_type: "text/html".into(), value }));
        let alternatives = email.mail.alternatives.iter().filter(|part| !part.text.is_empty());
        content.extend(
            alternatives.map(|part| Content {
                media_type: supported_type(&calendar::alternative_type(part)),
                value: &part.text,
            }),
        );
        // SendGrid refuses a list with a repeated address.
        let mut seen = BTreeSet::new();
        let unique = email.reply_to.iter().filter(|mailbox| seen.insert(mailbox.address.as_str().to_lowercase()));
        let mut reply_to_list = Vec::from_iter(unique.map(Mailbox::new));
        let reply_to = if reply_to_list.len() == 1 { reply_to_list.pop() } else { None };
        Self {
            personalizations: [Personalization { to: [Mailbox::new(&email.recipient)] }],
            from: Mailbox::new(&email.from),
            reply_to,
            reply_to_list,
            subject: email.subject(),
            content,
            headers: email.headers(&[("Message-ID", email.message_id())]).into_iter().collect(),
            attachments: email.mail.attachments.iter().map(to_file).collect(),
            custom_args: email.metadata().collect(),
        }
    }
}

/// Removes parameters such as `charset`, for which SendGrid refuses the whole email. It takes only a calendar's method.
fn supported_type(media_type: &str) -> String {
    match calendar::declared_method(media_type).filter(|method| calendar::is_valid_method(method)) {
        Some(method) => format!("text/calendar; method={}", method.to_ascii_uppercase()),
        None => media_type.split(';').next().unwrap_or_default().trim().to_owned(),
    }
}

pub(super) fn unsupported_content(mail: &EmailMessage, recipient: &Address) -> Option<String> {
    let has_header = |name: &&str| {
        mail.headers.iter().chain(&mail.raw_headers).any(|(header_name, _)| header_name.eq_ignore_ascii_case(name))
    };
    let has_empty_file = mail.attachments.iter().any(|attachment| attachment.base64.is_empty());
    limits::non_ascii_address(mail, recipient)
        .or_else(|| limits::repeated_header(mail))
        .or_else(|| limits::empty_subject(mail))
        .or_else(|| RESERVED_HEADERS.into_iter().find(has_header).map(|name| format!("the reserved header {name}")))
        .or_else(|| has_empty_file.then(|| "an empty attachment".to_owned()))
}
