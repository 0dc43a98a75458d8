//! Parses `content`, a message given in the request itself. Anything that could inject into the message (line breaks in
//! a header, a header that Belfry sets) is rejected here, naming the field.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::mail::{
    MAX_ALTERNATIVES, MAX_ATTACHMENT_BYTES, MAX_ATTACHMENTS, MAX_CID_LEN, MAX_CONTENT_TYPE_LEN, MAX_FILENAME_LEN,
    MAX_HEADER_VALUE_LEN, MAX_HEADERS, MAX_RAW_HEADERS, alternative_type_error, attachment_errors, header_error,
    header_name_error, header_value_error, is_repeatable_header,
};
use belfry_core::message::{AlternativeBody, Attachment, Mailbox};
use belfry_domain::ChannelKind;
use belfry_templates::inputs::InlineMessage;
use belfry_templates::json::Json;
use belfry_templates::push::{PushFormat, check_inline, has_too_many_values};
use belfry_templates::stored_attachments::InputAttachment;
use serde_json::value::RawValue;

use crate::request::fields::{FieldProblem, ObjectReader, Problems, multi_line, single_line};
use crate::request::json::Node;
use crate::request::recipient::read_mailbox;

pub const CONTENT_MEMBERS: &[&str] = &[
    "from",
    "reply_to",
    "cc",
    "bcc",
    "subject",
    "text",
    "html",
    "headers",
    "attachments",
    "alternatives",
    "raw_headers",
    "sms",
    "push",
    "webhook",
];
/// The content members that are allowed alongside a template.
const ENVELOPE_MEMBERS: &[&str] =
    &["from", "reply_to", "cc", "bcc", "headers", "attachments", "alternatives", "raw_headers"];
pub const ATTACHMENT_MEMBERS: &[&str] = &["filename", "content_type", "base64", "cid"];
pub const ALTERNATIVE_MEMBERS: &[&str] = &["content_type", "text"];
pub const RAW_HEADER_MEMBERS: &[&str] = &["name", "value"];
pub const PUSH_MEMBERS: &[&str] = belfry_templates::push::FIELDS;

/// Limit on each of Cc and Bcc, so that together with To they stay within the delivery limit of one notification.
pub const MAX_COPIES: usize = 50;
const MAX_BODY_CHARS: usize = 1024 * 1024;
/// Maximum line length in an email (RFC 5322, 2.1.1).
const MAX_LINE_CHARS: usize = 998;

/// Parsed `content`, with the Cc and Bcc addresses, each of which gets its own delivery.
#[derive(Debug, Default)]
pub struct ParsedContent {
    pub inline: InlineMessage,
    pub cc: Vec<Mailbox>,
    pub bcc: Vec<Mailbox>,
}

pub fn read_content(node: &Node<'_>, problems: &mut Problems) -> ParsedContent {
    let Some(object) = ObjectReader::open(node, "/content", CONTENT_MEMBERS, problems) else {
        return ParsedContent::default();
    };
    let headers = read_headers(&object, problems);
    let inline = InlineMessage {
        from: object.get("from").and_then(|node| read_mailbox(node, "/content/from", problems)),
        reply_to: read_mailboxes(&object, "reply_to", 10, problems),
        subject: object.text("subject", single_line(MAX_LINE_CHARS), problems),
        text: object.text("text", multi_line(MAX_BODY_CHARS), problems),
        html: object.text("html", multi_line(MAX_BODY_CHARS), problems),
        raw_headers: read_raw_headers(&object, &headers, problems),
        headers,
        alternatives: read_alternatives(&object, problems),
        attachments: read_attachments(&object, problems).into_iter().map(InputAttachment::Whole).collect(),
        sms: object.text("sms", multi_line(1600), problems),
        push: object.get("push").and_then(|node| read_push(node, problems)),
        webhook: object.get("webhook").and_then(to_raw_value),
    };
    ParsedContent {
        inline,
        cc: read_mailboxes(&object, "cc", MAX_COPIES, problems),
        bcc: read_mailboxes(&object, "bcc", MAX_COPIES, problems),
    }
}

/// Parses the email envelope that a request may give alongside a template, including its Cc and Bcc addresses, each of
/// which gets its own delivery. Fields of `inline` that the request omits stay empty.
pub fn read_envelope(node: &Node<'_>, problems: &mut Problems) -> ParsedContent {
    let allowed_names = ENVELOPE_MEMBERS.join(", ");
    let disallowed_pointers =
        CONTENT_MEMBERS.iter().filter(|name| !ENVELOPE_MEMBERS.contains(name) && node.member(name).is_some());
    let disallowed_pointers: Vec<String> = disallowed_pointers.map(|name| format!("/content/{name}")).collect();
    let mut content_problems = Problems::default();
    let content = read_content(node, &mut content_problems);
    // Members that are not allowed at all need no further validation errors.
    let is_under = |pointer: &str, prefix: &str| {
        pointer.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    content_problems
        .permanent
        .retain(|problem| !disallowed_pointers.iter().any(|prefix| is_under(&problem.pointer, prefix)));
    problems.permanent.extend(content_problems.permanent);
    problems.transient.extend(content_problems.transient);
    for pointer in disallowed_pointers {
        problems.add(
            pointer,
            format!("is provided by the template; with a template, the allowed fields are {allowed_names}"),
        );
    }
    content
}

/// Returns the pointer and error detail if `content` lacks a part that `channel` requires.
#[must_use]
pub fn find_missing_part(content: &InlineMessage, channel: ChannelKind) -> Option<(&'static str, &'static str)> {
    let (is_present, pointer, detail) = match channel {
        ChannelKind::Email if content.subject.is_none() => (false, "/content/subject", "is required for email"),
        ChannelKind::Email => {
            (content.text.is_some() || content.html.is_some(), "/content", "must have text or html for email")
        }
        ChannelKind::Sms => (content.sms.is_some(), "/content/sms", "is required for sms"),
        ChannelKind::Apns | ChannelKind::Fcm | ChannelKind::WebPush | ChannelKind::Expo => {
            (content.push.is_some(), "/content/push", "is required for push")
        }
        ChannelKind::Inbox => (content.push.is_some(), "/content/push", "is required for inbox"),
        ChannelKind::Webhook => (content.webhook.is_some(), "/content/webhook", "is required for webhook"),
        ChannelKind::Chat => (content.text.is_some(), "/content/text", "is required for chat"),
    };
    (!is_present).then_some((pointer, detail))
}

/// Returns the caller's JSON byte for byte, so that what is signed later is exactly what was written.
fn to_raw_value(node: &Node<'_>) -> Option<Box<RawValue>> {
    RawValue::from_string(node.raw.to_owned()).ok()
}

fn read_mailboxes(
    object: &ObjectReader<'_, '_>,
    name: &str,
    max_items: usize,
    problems: &mut Problems,
) -> Vec<Mailbox> {
    let items = object.list(name, max_items, problems);
    items.into_iter().filter_map(|(pointer, node)| read_mailbox(node, &pointer, problems)).collect()
}

fn read_headers(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Vec<(String, String)> {
    let Some(node) = object.get("headers") else { return Vec::new() };
    let Some(header_object) = ObjectReader::open_any(node, &object.pointer_to("headers"), problems) else {
        return Vec::new();
    };
    if header_object.members().count() > MAX_HEADERS {
        problems.add(&header_object.pointer, format!("must contain at most {MAX_HEADERS} headers"));
        return Vec::new();
    }
    let mut headers: Vec<(String, String)> = Vec::new();
    for (name, value) in header_object.members() {
        let pointer = header_object.pointer_to(name);
        let Some(value) = value.text() else {
            problems.add(&pointer, "must be a string");
            continue;
        };
        match header_error(name, value, &headers) {
            Some(detail) => problems.add(&pointer, detail),
            None => headers.push((name.to_owned(), value.to_owned())),
        }
    }
    headers
}

/// Parses `raw_headers`, which are written to the email verbatim. `headers` are the email's other custom headers.
fn read_raw_headers(
    object: &ObjectReader<'_, '_>,
    headers: &[(String, String)],
    problems: &mut Problems,
) -> Vec<(String, String)> {
    let mut raw_headers: Vec<(String, String)> = Vec::new();
    for (pointer, node) in object.list("raw_headers", MAX_RAW_HEADERS, problems) {
        let Some(header) = ObjectReader::open(node, &pointer, RAW_HEADER_MEMBERS, problems) else { continue };
        let name = header.required_text("name", single_line(MAX_LINE_CHARS), problems);
        let value = header.required_text("value", single_line(MAX_HEADER_VALUE_LEN), problems);
        let (Some(name), Some(value)) = (name, value) else { continue };
        let is_repeated =
            headers.iter().chain(&raw_headers).any(|(existing_name, _)| existing_name.eq_ignore_ascii_case(&name));
        if let Some(detail) = header_name_error(&name) {
            problems.add(header.pointer_to("name"), detail);
        } else if is_repeated && !is_repeatable_header(&name) {
            problems.add(header.pointer_to("name"), "appears more than once, which this header must not");
        } else if let Some(detail) = header_value_error(&value) {
            problems.add(header.pointer_to("value"), detail);
        } else {
            raw_headers.push((name, value));
        }
    }
    raw_headers
}

fn read_alternatives(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Vec<AlternativeBody> {
    let mut alternatives = Vec::new();
    for (pointer, node) in object.list("alternatives", MAX_ALTERNATIVES, problems) {
        let Some(alternative) = ObjectReader::open(node, &pointer, ALTERNATIVE_MEMBERS, problems) else { continue };
        let content_type = alternative.required_text("content_type", single_line(MAX_CONTENT_TYPE_LEN), problems);
        let text = alternative.required_text("text", multi_line(MAX_BODY_CHARS), problems);
        if let Some(detail) = content_type.as_deref().and_then(alternative_type_error) {
            problems.add(alternative.pointer_to("content_type"), detail);
        } else if let (Some(content_type), Some(text)) = (content_type, text) {
            alternatives.push(AlternativeBody { content_type, text });
        }
    }
    alternatives
}

fn read_attachments(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Vec<Attachment> {
    let mut total_bytes = 0;
    let mut attachments = Vec::new();
    for (pointer, node) in object.list("attachments", MAX_ATTACHMENTS, problems) {
        let Some(attachment_object) = ObjectReader::open(node, &pointer, ATTACHMENT_MEMBERS, problems) else {
            continue;
        };
        for name in ["filename", "content_type", "base64"] {
            if !attachment_object.has(name) {
                problems.add(attachment_object.pointer_to(name), "is required");
            }
        }
        let filename = attachment_object.text("filename", single_line(MAX_FILENAME_LEN), problems);
        let content_type = attachment_object.text("content_type", single_line(MAX_CONTENT_TYPE_LEN), problems);
        let cid = attachment_object.text("cid", single_line(MAX_CID_LEN), problems);
        let base64 = attachment_object.get("base64").and_then(|node| {
            validate_base64(node, &attachment_object.pointer_to("base64"), &mut total_bytes, problems)
        });
        if let (Some(filename), Some(content_type), Some(base64)) = (filename, content_type, base64) {
            let attachment = Attachment { filename, content_type, base64, cid };
            for (field, detail) in attachment_errors(&attachment, &attachments) {
                problems.add(attachment_object.pointer_to(field), detail);
            }
            attachments.push(attachment);
        }
    }
    if total_bytes > MAX_ATTACHMENT_BYTES {
        problems.add(
            object.pointer_to("attachments"),
            format!("must total at most {MAX_ATTACHMENT_BYTES} bytes when decoded, got {total_bytes}"),
        );
    }
    attachments
}

/// Returns the text if it is valid base64, and adds its decoded size to `total_bytes`.
fn validate_base64(node: &Node<'_>, pointer: &str, total_bytes: &mut usize, problems: &mut Problems) -> Option<String> {
    let Some(text) = node.text() else {
        problems.add(pointer, "must be a string");
        return None;
    };
    match STANDARD.decode(text) {
        Ok(bytes) => {
            *total_bytes += bytes.len();
            Some(text.to_owned())
        }
        Err(_) => {
            problems.add(pointer, "must be standard base64 with padding, without line breaks");
            None
        }
    }
}

/// Validates a push payload with the templates crate's rules, which also apply to template output.
fn read_push(node: &Node<'_>, problems: &mut Problems) -> Option<Box<RawValue>> {
    // The payload is too large to validate here. Rendering rejects it, unless no channel uses it.
    if has_too_many_values(node.source()) {
        return to_raw_value(node);
    }
    let mut payload = Json::from(node.source());
    let had_nulls = remove_null_push_fields(&mut payload);
    let problems_in_every_format = check_inline(&payload, PushFormat::V1);
    for problem in check_inline(&payload, PushFormat::CURRENT) {
        let pointer = format!("/content/push{}", problem.pointer);
        if problems_in_every_format.contains(&problem) {
            problems.add(pointer, problem.detail);
        } else {
            // Transient, because an earlier release may have accepted this payload, and a retry of that request must
            // still be recognized as a duplicate.
            problems.add_transient(FieldProblem::new(pointer, problem.detail));
        }
    }
    if had_nulls { RawValue::from_string(payload.to_string()).ok() } else { to_raw_value(node) }
}

/// Removes the fields of a push and of its actions that are `null`, and returns whether there were any. Inside `data`
/// and the platforms' overrides, `null` has a meaning of its own and stays.
fn remove_null_push_fields(object: &mut Json) -> bool {
    let Json::Object(members) = object else { return false };
    let original_len = members.len();
    members.retain(|(_, value)| *value != Json::Null);
    let mut removed_any = members.len() < original_len;
    if let Some((_, Json::List(actions))) = members.iter_mut().find(|(name, _)| name == "actions") {
        for action in actions {
            removed_any |= remove_null_push_fields(action);
        }
    }
    removed_any
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::json;

    #[test]
    fn a_push_that_an_earlier_release_accepted_is_refused_only_if_it_is_not_a_duplicate() {
        for (field, expected) in [("subtitle", (0, 1)), ("title", (1, 0))] {
            let content_json = format!(r#"{{"push":{{"{field}":"x","apns":{{"push_type":"background"}}}}}}"#);
            let mut problems = Problems::default();
            assert!(read_content(&json::parse(content_json.as_bytes()).unwrap(), &mut problems).inline.push.is_some());
            assert_eq!((problems.permanent.len(), problems.transient.len()), expected, "{field}");
        }
    }
}
