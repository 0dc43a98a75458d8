//! Builds the body of Postmark's `POST /email`, and rejects content that the API does not support.

use std::borrow::Cow;
use std::collections::BTreeMap;

use belfry_core::message::{Address, Attachment, EmailMessage};
use serde::Serialize;

use crate::calendar;
use crate::http_api::{ApiEmail, ApiMailbox, limits};

const MAX_MESSAGE_MIB: usize = 10;
const FORBIDDEN_EXTENSIONS: &str = "bat bin chm com cpl crt exe hlp hta inf ins isp jse lnk mdb msc msi msp mst pcd pif \
    reg scr sct shs vba vbe vbs wsf wsh wsl";

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Message<'a> {
    from: String,
    to: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    reply_to: String,
    subject: String,
    text_body: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    html_body: Option<&'a str>,
    headers: Vec<Header<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    attachments: Vec<File<'a>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    metadata: BTreeMap<&'static str, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message_stream: Option<&'a str>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Header<'a> {
    name: &'a str,
    value: String,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct File<'a> {
    name: &'a str,
    content_type: Cow<'a, str>,
    content: &'a str,
    #[serde(rename = "ContentID", skip_serializing_if = "Option::is_none")]
    content_id: Option<String>,
}

impl<'a> Message<'a> {
    pub fn new(email: &ApiEmail<'a>, message_stream: Option<&'a str>) -> Self {
        let to_file = |attachment: &'a Attachment| File {
            name: &attachment.filename,
            content_type: calendar::attachment_type(attachment),
            content: &attachment.base64,
            content_id: email.inline_id(attachment).map(|id| format!("cid:{id}")),
        };
        // Without X-PM-KeepID, Postmark replaces the Message-ID.
        let headers = email.headers(&[("Message-ID", email.message_id()), ("X-PM-KeepID", "true".to_owned())]);
        Self {
            from: email.from.format(),
            to: email.recipient.format(),
            reply_to: email.reply_to.iter().map(ApiMailbox::format).collect::<Vec<_>>().join(", "),
            subject: email.subject(),
            text_body: email.text(),
            html_body: email.html(),
            headers: headers.into_iter().map(|(name, value)| Header { name, value }).collect(),
            attachments: email.mail.attachments.iter().map(to_file).collect(),
            metadata: email.metadata().collect(),
            message_stream,
        }
    }
}

pub(super) fn unsupported_content(mail: &EmailMessage, recipient: &Address) -> Option<String> {
    limits::non_ascii_address(mail, recipient)
        .or_else(|| limits::alternative_body(mail))
        .or_else(|| limits::larger_than(mail, MAX_MESSAGE_MIB))
        .or_else(|| limits::forbidden_attachment(mail, FORBIDDEN_EXTENSIONS))
}
