//! Builds each channel's message from inline or rendered text, within the channel's limits.

use belfry_core::message::whatsapp::{InvalidField, WhatsAppMessage};
use belfry_core::message::{EmailMessage, RenderedContent, mail as mail_rules};
use belfry_domain::ChannelKind;

use crate::error::{RenderError, RenderErrorKind};
use crate::inputs::{Destinations, InlineMessage, RenderInputs};
use crate::json::{Json, MAX_DEPTH, validate};
use crate::stored_attachments::InputAttachment;
use crate::{RenderRules, plain, push, text};

/// Maximum size of one body part, in bytes. Mail clients start to clip messages above 100 KiB.
pub const MAX_BODY_BYTES: usize = 1024 * 1024;
/// Maximum size of a subject, in bytes.
pub const MAX_SUBJECT_BYTES: usize = 4_000;
/// Maximum length of an SMS, in characters.
pub const MAX_SMS_CHARS: usize = ChannelKind::Sms.spec().max_text_chars;
/// Maximum size of a push payload, in UTF-8 bytes: the limit of APNs and FCM.
pub const MAX_PUSH_BYTES: usize = 4_096;

pub fn missing_part_error(detail: &str) -> RenderError {
    RenderError::new(RenderErrorKind::NoContentForChannel, detail)
}

fn too_large_error(part: &str, limit: usize, unit: &str) -> RenderError {
    RenderError::new(RenderErrorKind::TooLarge, format!("{part} exceeds {limit} {unit}"))
}

pub fn render_inline(
    inputs: &RenderInputs,
    inline: &InlineMessage,
    channel: ChannelKind,
) -> Result<RenderedContent, RenderError> {
    let to = &inputs.to;
    let missing_field = |field: &str| missing_part_error(&format!("`content.{field}` is missing for {channel}"));
    Ok(match channel {
        ChannelKind::Email => {
            let subject = inline.subject.as_deref().ok_or_else(|| missing_field("subject"))?;
            let body = EmailBody { text: inline.text.clone(), html: inline.html.clone(), rules: inline.rules };
            let mut email = build_email(to, subject, body, inline.headers.clone())?;
            email.from.clone_from(&inline.from);
            email.reply_to.clone_from(&inline.reply_to);
            email.raw_headers.clone_from(&inline.raw_headers);
            email.alternatives.clone_from(&inline.alternatives);
            if let Some(relayed) = &inline.relayed {
                email.original_headers = Some(relayed.original.clone());
                // An email with only Bcc recipients is addressed to the recipient of each copy.
                if !relayed.to.is_empty() || !relayed.cc.is_empty() {
                    email.to.clone_from(&relayed.to);
                    email.cc.clone_from(&relayed.cc);
                }
            }
            email.attachments =
                inline.attachments.iter().map(InputAttachment::to_attachment).collect::<Result<_, _>>()?;
            RenderedContent::Email(Box::new(email))
        }
        ChannelKind::WhatsApp => {
            build_whatsapp(inline.whatsapp.as_ref().ok_or_else(|| missing_field("whatsapp"))?.get())?
        }
        ChannelKind::Sms => build_sms(inline.sms.as_deref().ok_or_else(|| missing_field("sms"))?)?,
        ChannelKind::Apns | ChannelKind::Fcm | ChannelKind::WebPush | ChannelKind::Expo => {
            let push_json = inline.push.as_ref().ok_or_else(|| missing_field("push"))?;
            build_push(push_json.get(), channel, inputs.push_format).map_err(|error| error.at_pointer("/push"))?
        }
        ChannelKind::Inbox => RenderedContent::Inbox {
            actors: None,
            app: None,
            payload: build_inbox_payload(inline.push.as_ref().ok_or_else(|| missing_field("push"))?.get())?,
        },
        // Passed through verbatim, because the signature covers these exact bytes.
        ChannelKind::Webhook => RenderedContent::Webhook {
            body: inline.webhook.as_ref().ok_or_else(|| missing_field("webhook"))?.get().to_owned(),
        },
        ChannelKind::Chat => {
            RenderedContent::Chat { text: inline.text.clone().ok_or_else(|| missing_field("text"))?, blocks: None }
        }
    })
}

pub struct EmailBody {
    pub text: Option<String>,
    pub html: Option<String>,
    /// The rules by which a missing text is generated.
    pub rules: RenderRules,
}

pub fn build_email(
    to: &Destinations,
    subject: &str,
    body: EmailBody,
    headers: Vec<(String, String)>,
) -> Result<EmailMessage, RenderError> {
    let subject = text::to_single_line(subject);
    if subject.len() > MAX_SUBJECT_BYTES {
        return Err(too_large_error("the subject", MAX_SUBJECT_BYTES, "bytes"));
    }
    let is_within_limit = |part: &Option<String>| part.as_ref().is_none_or(|part| part.len() <= MAX_BODY_BYTES);
    if !is_within_limit(&body.text) || !is_within_limit(&body.html) {
        return Err(too_large_error("a body part", MAX_BODY_BYTES, "bytes"));
    }
    for (index, (name, value)) in headers.iter().enumerate() {
        if let Some(reason) = mail_rules::header_error(name, value, &headers[..index]) {
            return Err(RenderError::new(RenderErrorKind::Failed, format!("the header `{name}` {reason}")));
        }
    }
    let text = match (body.text, &body.html) {
        (Some(text), _) => text,
        (None, Some(html)) if html.len() > plain::MAX_HTML_BYTES => {
            let message = "HTML of over 256 KiB is not converted to plain text; shorten it, or provide a text part";
            return Err(RenderError::new(RenderErrorKind::Failed, message));
        }
        (None, Some(html)) => plain::convert(html, body.rules).ok_or_else(unconvertible_html_error)?,
        (None, None) => return Err(missing_part_error("an email needs a text or an HTML part")),
    };
    Ok(EmailMessage {
        from: None,
        reply_to: Vec::new(),
        to: to.email.iter().cloned().collect(),
        cc: to.cc.clone(),
        subject,
        text,
        html: body.html,
        headers,
        attachments: Vec::new(),
        alternatives: Vec::new(),
        raw_headers: Vec::new(),
        original_headers: None,
    })
}

pub fn unconvertible_html_error() -> RenderError {
    RenderError::new(RenderErrorKind::Failed, "the HTML cannot be converted to plain text; provide a text part")
}

pub fn build_sms(text: &str) -> Result<RenderedContent, RenderError> {
    let text = text.trim();
    if text.is_empty() {
        return Err(missing_part_error("the SMS is empty"));
    }
    if text.chars().count() > MAX_SMS_CHARS {
        return Err(too_large_error("the SMS", MAX_SMS_CHARS, "characters"));
    }
    Ok(RenderedContent::Sms { text: text.to_owned(), from: None })
}

pub fn build_whatsapp(text: &str) -> Result<RenderedContent, RenderError> {
    let failed = |reason: String| RenderError::new(RenderErrorKind::Failed, reason);
    let json = validate(text, MAX_DEPTH).map_err(|error| failed(format!("the message is {error}")))?;
    match WhatsAppMessage::parse(text) {
        Ok(_) => Ok(RenderedContent::WhatsApp { payload: Json::from(json).to_string() }),
        Err(InvalidField { pointer, detail }) if pointer.is_empty() => Err(failed(format!("the message {detail}"))),
        Err(InvalidField { pointer, detail }) => Err(failed(format!("`{pointer}` {detail}"))),
    }
}

fn parse_push(text: &str, enforce_value_limit: bool) -> Result<Json, RenderError> {
    let json = validate(text, MAX_DEPTH)
        .map_err(|error| RenderError::new(RenderErrorKind::Failed, format!("the push payload is {error}")))?;
    if enforce_value_limit && push::has_too_many_values(json) {
        return Err(too_large_error("the push payload", push::MAX_VALUES, "values"));
    }
    Ok(json.into())
}

/// Validates the push JSON in `text` and builds the payload for `channel`.
pub fn build_push(text: &str, channel: ChannelKind, format: push::PushFormat) -> Result<RenderedContent, RenderError> {
    let render_error = |reason: String| RenderError::new(RenderErrorKind::Failed, reason);
    // V1 pushes were accepted before the value limit existed, so it does not apply to them.
    let json = parse_push(text, format != push::PushFormat::V1)?;
    if let Some(push::PushFieldError { pointer, detail }) = push::check(&json, format).into_iter().next() {
        let location =
            if pointer.is_empty() { "the push payload".into() } else { format!("the push payload's `{pointer}`") };
        return Err(render_error(format!("{location} {detail}")));
    }
    let push::PlatformPush { payload, settings } = push::build_payload(&json, channel, format).map_err(
        |push::PushTooLargeError { size_bytes: bytes, limit_bytes: max_bytes }| {
            let description = format!("the push payload for {channel} is {bytes} bytes; the limit is {max_bytes}");
            RenderError::new(RenderErrorKind::TooLarge, description)
        },
    )?;
    Ok(RenderedContent::Push { payload, settings })
}

/// Validates an inbox payload and returns it as compact JSON, with numbers as written and non-ASCII characters
/// unescaped.
pub fn build_inbox_payload(text: &str) -> Result<String, RenderError> {
    let render_error = |reason: String| RenderError::new(RenderErrorKind::Failed, reason);
    let json = parse_push(text, true)?;
    let text_fields = ["title", "body"].map(|name| json.get(name));
    if text_fields.iter().flatten().any(|value| !matches!(value, Json::Text(_))) {
        return Err(render_error("the push payload's `title` and `body` must be strings".to_owned()));
    }
    if text_fields == [None, None] && json.get("data").is_none() {
        return Err(render_error("the push payload needs a `title`, a `body` or `data`".to_owned()));
    }
    let payload = json.to_string();
    if payload.len() > MAX_PUSH_BYTES {
        return Err(too_large_error("the push payload", MAX_PUSH_BYTES, "bytes"));
    }
    Ok(payload)
}
