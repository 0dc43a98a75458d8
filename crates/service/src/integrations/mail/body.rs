//! Separates an email's body, in text and in HTML, from its other parts.

use std::collections::BTreeSet;

use mail_parser::decoders::html::{html_to_text, text_to_html};
use mail_parser::{Message, MessagePart, MimeHeaders as _};

use super::charset;
use crate::integrations::strip_control_chars;

#[derive(Clone, Copy, PartialEq, Eq)]
enum BodyFormat {
    Text,
    Html,
}

impl BodyFormat {
    fn of(part: &MessagePart<'_>) -> Self {
        if part.is_text_html() { Self::Html } else { Self::Text }
    }

    /// Converts the text of `part` to this format.
    fn convert(self, part: &MessagePart<'_>, text: &str) -> String {
        match (Self::of(part), self) {
            (Self::Html, Self::Text) => html_to_text(text),
            (Self::Text, Self::Html) => text_to_html(text),
            (Self::Text, Self::Text) | (Self::Html, Self::Html) => text.to_owned(),
        }
    }
}

/// An email's body. A field is empty if no part is originally in that format.
#[derive(Default)]
pub(super) struct Body {
    pub text: String,
    pub html: String,
}

impl Body {
    /// Returns the body to send, or `None` if a part is not valid in its character set.
    pub(super) fn decode(raw: &[u8], message: &Message<'_>) -> Option<Self> {
        Self::join(message, |part, format| Some(format.convert(part, &charset::decode_part(raw, part)?)))
    }

    /// Returns the body as the MIME parser reads it without Belfry's charset decoding, or `None` if that loses
    /// characters. The result is part of the email's fingerprint, so it must never change.
    pub(super) fn from_parser_text(message: &Message<'_>) -> Option<Self> {
        Self::join(message, |part, format| {
            let text = format.convert(part, part.text_contents()?);
            (charset::is_labelled_utf8(part) || !text.contains(char::REPLACEMENT_CHARACTER)).then_some(text)
        })
    }

    /// Joins all body parts in each format. Consecutive parts are not alternatives, so each is converted to that
    /// format. Otherwise an HTML reader would see a footer but not the text above it.
    fn join(message: &Message<'_>, read_part: impl Fn(&MessagePart<'_>, BodyFormat) -> Option<String>) -> Option<Self> {
        let join_parts = |part_ids: &[u32], format: BodyFormat| -> Option<String> {
            let parts: Vec<&MessagePart<'_>> =
                part_ids.iter().filter(|id| is_body(message, **id)).filter_map(|id| message.part(*id)).collect();
            if !parts.iter().any(|part| BodyFormat::of(part) == format) {
                return Some(String::new());
            }
            let texts: Option<Vec<String>> =
                parts.iter().map(|part| Some(normalize_text(&read_part(part, format)?))).collect();
            Some(texts?.join("\n"))
        };
        Some(Self {
            text: join_parts(&message.text_body, BodyFormat::Text)?,
            html: join_parts(&message.html_body, BodyFormat::Html)?,
        })
    }
}

/// Converts line endings to LF and removes the control characters that a request may not contain.
pub(super) fn normalize_text(text: &str) -> String {
    strip_control_chars(&text.replace("\r\n", "\n"))
}

/// Whether a part that the parser lists as a body really belongs to the body. The parser lists every inline part, even
/// a file with a name.
fn is_body(message: &Message<'_>, part_id: u32) -> bool {
    let is_first_body_part = [&message.text_body, &message.html_body].iter().any(|ids| ids.first() == Some(&part_id));
    message.part(part_id).is_some_and(|part| part.is_text() && (is_first_body_part || part.attachment_name().is_none()))
}

/// Returns the parts that have content but are not in the body, with their ids, in order.
pub(super) fn non_body_parts<'m>(message: &'m Message<'m>) -> Vec<(u32, &'m MessagePart<'m>)> {
    let listed_as_body: BTreeSet<u32> = message.text_body.iter().chain(&message.html_body).copied().collect();
    let all_ids: BTreeSet<u32> = listed_as_body.iter().chain(&message.attachments).copied().collect();
    let non_body_ids = all_ids.into_iter().filter(|id| !(listed_as_body.contains(id) && is_body(message, *id)));
    non_body_ids.filter_map(|id| Some((id, message.part(id)?))).collect()
}

/// Returns the character set that the body declares first.
pub(super) fn charset_label<'m>(message: &'m Message<'_>) -> Option<&'m str> {
    message.text_body.iter().chain(&message.html_body).find_map(|id| charset::label(message.part(*id)?))
}
