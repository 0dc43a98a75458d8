//! Separates an email's body, in text and in HTML, from its other parts.

use mail_parser::{Charset, Message, MessagePart, PartKind, html_to_text, text_to_html};

use super::ascii_labels::ASCII_LABELS;
use crate::integrations::mime::MULTI_BYTE_ESCAPE;
use crate::integrations::strip_control_chars;

#[derive(Clone, Copy, PartialEq, Eq)]
enum BodyFormat {
    Text,
    Html,
}

impl BodyFormat {
    fn of(part: &MessagePart<'_>) -> Self {
        if matches!(part.kind(), PartKind::Html) { Self::Html } else { Self::Text }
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
pub(super) struct Body {
    pub text: String,
    pub html: String,
}

impl Body {
    /// Returns the body, or `None` if a part is not valid in its character set.
    ///
    /// Joins all body parts in each format. Consecutive parts are not alternatives, so each is converted to that
    /// format. Otherwise an HTML reader would see a footer but not the text above it.
    pub(super) fn decode(message: &Message<'_>) -> Option<Self> {
        let join_parts = |mut parts: Vec<MessagePart<'_>>, format: BodyFormat| -> Option<String> {
            parts.retain(|part| is_body(message, part));
            if !parts.iter().any(|part| BodyFormat::of(part) == format) {
                return Some(String::new());
            }
            let texts: Option<Vec<String>> =
                parts.iter().map(|part| Some(normalize_text(&format.convert(part, &decode_text(part)?)))).collect();
            Some(texts?.join("\n"))
        };
        Some(Self {
            text: join_parts(message.text_body().collect(), BodyFormat::Text)?,
            html: join_parts(message.html_body().collect(), BodyFormat::Html)?,
        })
    }
}

/// Returns the text of a text part, or `None` if it is not valid in its character set. That is UTF-8 if the label is
/// missing, unknown or ASCII. Text that is labelled UTF-8 gets replacement characters instead, as when a log was cut.
pub(super) fn decode_text(part: &MessagePart<'_>) -> Option<String> {
    let label = part.content_type().and_then(|kind| kind.attribute("charset")).unwrap_or_default().to_lowercase();
    let charset = Charset::from_label(label.as_bytes()).filter(|_| !ASCII_LABELS.contains(&label.as_str()));
    let bytes = part.is_text().then(|| part.decoded())?;
    let (text, is_malformed) = charset.unwrap_or(Charset::Utf8).decode_checked(&bytes);
    (label == "utf-8" || !is_malformed && !text.contains(MULTI_BYTE_ESCAPE)).then(|| text.into_owned())
}

/// Converts line endings to LF and removes the control characters that a request may not contain.
pub(super) fn normalize_text(text: &str) -> String {
    strip_control_chars(&text.replace("\r\n", "\n"))
}

/// Whether a part belongs to the body. The parser lists every inline part as a body, even a file with a name.
fn is_body(message: &Message<'_>, part: &MessagePart<'_>) -> bool {
    let first_parts = [message.text_body().next(), message.html_body().next()];
    let is_first = first_parts.iter().flatten().any(|first| first.id() == part.id());
    part.is_text() && (part.in_text_body() || part.in_html_body()) && (is_first || part.attachment_name().is_none())
}

/// Returns the parts that have content but are not in the body, in order.
pub(super) fn non_body_parts<'m>(message: &'m Message<'_>) -> Vec<MessagePart<'m>> {
    let has_content = |part: &MessagePart<'_>| part.in_text_body() || part.in_html_body() || part.is_attachment();
    message.root().parts().filter(|part| has_content(part) && !is_body(message, part)).collect()
}
