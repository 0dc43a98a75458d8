//! Normalises a received message, in any supported encoding, into one JSON text in the structured mode of CloudEvents
//! 1.0. `data` keeps the publisher's exact text, so numbers keep every digit.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use belfry_core::policy::event_routes::PlainEventMapping;
use belfry_core::ports::events::{MAX_EVENT_BYTES, ReceivedMessage};
use belfry_core::text;
use belfry_request::json::{self, Node, ParseJsonError, Value};
use serde_json::Value as Json;

use super::plain;

/// A message as a structured CloudEvent.
#[derive(Debug, Default)]
pub(super) struct InboundEvent {
    pub json: String,
    /// Whether the attributes come from the source's `plain` mapping.
    pub is_plain: bool,
    /// Why `plain` found no id. That matters only if a route matches the event.
    pub id_problem: Option<String>,
    /// Why the data cannot be read. It then counts as absent, which fails only the routes that need it.
    pub data_problem: Option<String>,
}

impl InboundEvent {
    fn with_data<'a>(attributes: impl Iterator<Item = (&'a str, &'a str)>, data: &[u8]) -> Self {
        let text = decode_body(data);
        let node = parse_body(&text);
        let json = serialize_event(attributes, node.as_ref().ok());
        let data_problem = node.err().filter(|_| !data.is_empty()).map(|reason| format!("the event's data {reason}"));
        Self { json, data_problem, ..Self::default() }
    }

    fn from_plain(
        message: &ReceivedMessage,
        body: &Node<'_>,
        source: &str,
        plain_mapping: &PlainEventMapping,
    ) -> Result<Self, String> {
        let mut values = Vec::with_capacity(3);
        let mut id_problem = None;
        for (name, mapping) in plain_mapping.mappings() {
            let problem = match plain::evaluate(mapping, message, body) {
                Ok(Some(value)) => {
                    values.push((name, value));
                    continue;
                }
                Ok(None) if name == "time" => continue,
                Ok(None) => format!("{} (plain.{name})", missing_value_reason(body, mapping)),
                Err(reason) => format!("{mapping} cannot be evaluated: {reason} (plain.{name})"),
            };
            if name != "id" {
                return Err(problem);
            }
            id_problem = Some(problem);
        }
        let attributes = values.iter().map(|(name, value)| (*name, value.as_str()));
        let json = serialize_event(attributes.chain([("specversion", "1.0"), ("source", source)]), Some(body));
        Ok(Self { json, is_plain: true, id_problem, ..Self::default() })
    }
}

/// Names the kind of a value that cannot be used as text.
pub(super) fn non_text_kind(node: &Node<'_>) -> Option<&'static str> {
    match node.value {
        Value::List(_) => Some("a list"),
        Value::Object(_) => Some("an object"),
        _ => matches!(node.raw, "true" | "false").then_some("a boolean"),
    }
}

/// Explains why a pointer or an expression gave no text.
pub(super) fn missing_value_reason(event: &Node<'_>, mapping: &str) -> String {
    if !mapping.starts_with('/') {
        return format!("the event has no value for {mapping}");
    }
    match resolve_pointer(event, mapping).and_then(non_text_kind) {
        Some(kind) => format!("the event has {kind} at {mapping}, where text or a number is needed"),
        None => format!("the event has no value at {mapping}"),
    }
}

/// Returns the names in a JSON pointer (RFC 6901).
pub(super) fn pointer_segments(pointer: &str) -> impl Iterator<Item = String> {
    pointer.split('/').skip(1).map(|segment| segment.replace("~1", "/").replace("~0", "~"))
}

/// Returns a member of an object, or an item of a list.
pub(super) fn child<'n, 'a>(node: &'n Node<'a>, name: &str) -> Option<&'n Node<'a>> {
    match &node.value {
        Value::List(items) => items.get(name.parse::<usize>().ok()?),
        _ => node.member(name),
    }
}

/// Resolves a JSON pointer. `null` counts as absent.
pub(super) fn resolve_pointer<'n, 'a>(node: &'n Node<'a>, pointer: &str) -> Option<&'n Node<'a>> {
    let target = pointer_segments(pointer).try_fold(node, |node, name| child(node, &name));
    target.filter(|target| !matches!(target.value, Value::Null))
}

/// Returns the non-empty string at `pointer`, or the number there as it is written.
pub(super) fn text_at<'n>(node: &'n Node<'_>, pointer: &str) -> Option<&'n str> {
    let target = resolve_pointer(node, pointer)?;
    if matches!(target.value, Value::Number(_)) {
        Some(target.raw)
    } else {
        target.text().filter(|text| !text.is_empty())
    }
}

/// Converts a message to a structured CloudEvent, or returns why it is not an event. `source` is the configured
/// source's name, used for plain JSON, which has no source of its own.
pub(super) fn to_structured_json(
    message: &ReceivedMessage,
    source: &str,
    plain_mapping: Option<&PlainEventMapping>,
) -> Result<InboundEvent, String> {
    if message.body.len() > MAX_EVENT_BYTES {
        return Err(format!("the event is larger than {MAX_EVENT_BYTES} bytes"));
    }
    // The CloudEvents protocol bindings say that the content type decides whether an event is structured. Attribute
    // headers are not reliable for that, since a structured event's attributes may be copied into them.
    let is_structured = message
        .attributes
        .get("content-type")
        .is_some_and(|content_type| content_type.to_ascii_lowercase().starts_with("application/cloudevents"));
    if message.attributes.contains_key("specversion") && !is_structured {
        let attributes = message.attributes.iter().map(|(name, text)| (name.as_str(), text.as_str()));
        return Ok(InboundEvent::with_data(attributes, &message.body));
    }
    let text = decode_body(&message.body);
    let body = parse_body(&text).map_err(|reason| format!("the body {reason}"))?;
    match (&body.value, body.member("specversion"), text_at(&body, "/data_base64")) {
        (Value::Object(members), Some(_), Some(encoded)) => {
            let decoded = STANDARD.decode(encoded).unwrap_or_default();
            let attributes = members.iter().filter_map(|(name, node)| Some((name.as_ref(), node.text()?)));
            Ok(InboundEvent::with_data(attributes, &decoded))
        }
        (_, Some(_), _) => Ok(InboundEvent { json: body.raw.to_owned(), ..InboundEvent::default() }),
        (_, None, _) => {
            let plain_mapping = plain_mapping
                .ok_or("the event has no specversion, and its source has no `plain` mapping for other JSON")?;
            InboundEvent::from_plain(message, &body, source, plain_mapping)
        }
    }
}

/// Decodes a body as text, without the zero byte and four-byte id that a schema registry's serializer puts first.
pub(super) fn decode_body(body: &[u8]) -> Result<Cow<'_, str>, String> {
    let payload = match body {
        [0, _, _, _, _, rest @ ..] if is_enclosed_like_json(rest) => rest,
        // A registry's ids are small, so the second byte tells its prefix from UTF-16, and the third from UTF-32.
        [0, 0, ..0xfe, _, _, ..] => {
            return Err(
                "has a schema registry's prefix, but no JSON follows: Belfry does not decode Avro or Protobuf".into()
            );
        }
        _ => body,
    };
    text::decode(payload).map_err(|error| format!("is {error}"))
}

pub(super) fn is_enclosed_like_json(bytes: &[u8]) -> bool {
    matches!(bytes.trim_ascii(), [b'{', .., b'}'] | [b'[', .., b']'])
}

/// Parses a decoded body, or returns an error message that never quotes the body.
fn parse_body<'a>(decoded: &'a Result<Cow<'_, str>, String>) -> Result<Node<'a>, String> {
    let text = decoded.as_ref().map_err(String::clone)?;
    json::parse(text.as_bytes()).map_err(|error| match error {
        ParseJsonError::Syntax { detail } => format!("is {detail}"),
        ParseJsonError::TooDeep { .. } => format!("is nested deeper than {} levels", json::MAX_DEPTH),
        ParseJsonError::Duplicates { .. } => "has an object with a duplicate key".to_owned(),
    })
}

fn serialize_event<'a>(attributes: impl Iterator<Item = (&'a str, &'a str)>, data: Option<&Node<'_>>) -> String {
    let attributes = attributes.filter(|(name, _)| !["data", "data_base64"].contains(name));
    let members: String =
        attributes.map(|(name, text)| format!("{}:{},", Json::from(name), Json::from(text))).collect();
    format!("{{{members}\"data\":{}}}", data.map_or("null", |data| data.raw))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn convert(body: &[u8]) -> Result<String, String> {
        to_structured_json(&ReceivedMessage { body: body.to_vec(), ..ReceivedMessage::default() }, "shop", None)
            .map(|event| event.json)
    }

    #[test]
    fn an_event_is_the_same_with_a_byte_order_mark_or_in_utf16() {
        let event = r#"{"specversion":"1.0","time":null,"data_base64":null,"data":{"name":"Zoë","note":null}}"#;
        let event_with_bom = format!("\u{feff}{event}");
        let utf16: Vec<u8> = event_with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for body in [event_with_bom.as_bytes(), &utf16] {
            assert_eq!(convert(body).as_deref(), Ok(event));
        }
    }

    #[test]
    fn an_unreadable_event_names_the_cause_without_quoting_it() {
        let deeply_nested = "[".repeat(33) + &"]".repeat(33);
        for (body, cause) in [
            (&b"{\"secret\":\"Zo\xeb\"}"[..], "is not UTF-8 (line 1)"),
            (br#"{"secret":1,"secret":2}"#, "duplicate key"),
            (br#"{"secret":"#, "is not valid JSON: EOF"),
            (deeply_nested.as_bytes(), "deeper than 32 levels"),
        ] {
            let reason = convert(body).unwrap_err();
            assert!(reason.contains(cause) && !reason.contains("secret"), "{reason}");
        }
    }
}
