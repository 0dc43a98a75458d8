//! The stored copy of a dead event's message, from which it is redriven.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use belfry_core::crypto::vault::Document;
use belfry_core::ports::events::ReceivedMessage;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use super::inbound::decode_body;
use super::plain::limited_headers;

// These values are stored among the attributes. The names of real attributes are in lower case.
const HEADER_PREFIX: &str = "Header:";
const SUBJECT: &str = "Subject";
const MESSAGE_ID: &str = "Message-Id";
const BODY_BASE64: &str = "Body-Base64";

/// Stored separately from its dead event, so that listing reads little.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct DeadEventPayload {
    attributes: BTreeMap<String, String>,
    /// Empty if the body is not UTF-8.
    body: String,
    enqueued_at: Option<UnixMs>,
    #[serde(rename = "until")]
    expires_at: UnixMs,
}

impl Document for DeadEventPayload {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

impl DeadEventPayload {
    pub(super) fn new(message: &ReceivedMessage, expires_at: UnixMs) -> Self {
        let text = str::from_utf8(&message.body).ok();
        let mut attributes = message.attributes.clone();
        attributes.extend(
            limited_headers(message).iter().map(|(name, value)| (format!("{HEADER_PREFIX}{name}"), value.clone())),
        );
        attributes.extend(message.subject.clone().map(|subject| (SUBJECT.into(), subject)));
        attributes.extend(message.message_id.clone().map(|id| (MESSAGE_ID.into(), id)));
        attributes.extend(text.is_none().then(|| (BODY_BASE64.into(), STANDARD.encode(&message.body))));
        Self { attributes, body: text.unwrap_or_default().into(), enqueued_at: message.enqueued_at, expires_at }
    }

    pub(super) fn into_message(self) -> ReceivedMessage {
        let mut message = ReceivedMessage {
            enqueued_at: self.enqueued_at,
            body: self.body.into_bytes(),
            ..ReceivedMessage::default()
        };
        for (name, value) in self.attributes {
            match name.as_str() {
                SUBJECT => message.subject = Some(value),
                MESSAGE_ID => message.message_id = Some(value),
                BODY_BASE64 => message.body = STANDARD.decode(value).unwrap_or_default(),
                _ if let Some(header) = name.strip_prefix(HEADER_PREFIX) => {
                    drop(message.headers.insert(header.into(), value))
                }
                _ => drop(message.attributes.insert(name, value)),
            }
        }
        message
    }
}

/// Whether any word of the body or the metadata satisfies `predicate`. An erasure searches by words, since many events
/// are dead letters because they are not JSON.
pub(crate) fn has_word(message: &ReceivedMessage, predicate: impl Fn(&str) -> bool) -> bool {
    let body = decode_body(&message.body).unwrap_or_else(|_| String::from_utf8_lossy(&message.body));
    let headers = message.headers.values().chain(message.attributes.values());
    let metadata = headers.chain(&message.subject).chain(&message.message_id);
    let is_binary = |c: char| c == char::REPLACEMENT_CHARACTER || c.is_control() && !c.is_whitespace();
    let is_separator = |c: char| c.is_whitespace() || is_binary(c) || "\"'<>,;\\".contains(c);
    let mut words = metadata.map(String::as_str).chain([&*body]).flat_map(|text| text.split(is_separator));
    words.any(&predicate) || body.contains(is_binary) && length_prefixed_strings(&message.body).any(&predicate)
}

/// Returns everything that may be a string in a binary format. Such a string has no delimiters, but follows its length:
/// as it is in Protobuf, doubled in Avro, and plus 0xa0 in MessagePack.
fn length_prefixed_strings(bytes: &[u8]) -> impl Iterator<Item = &str> {
    bytes.iter().enumerate().flat_map(move |(index, byte)| {
        let rest = &bytes[index + 1..];
        let lengths = [Some(*byte), byte.is_multiple_of(2).then_some(byte / 2), byte.checked_sub(0xa0)];
        lengths.into_iter().flatten().filter_map(move |length| str::from_utf8(rest.get(..usize::from(length))?).ok())
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::events::dead_events::DeadEvent;

    #[test]
    fn a_dead_event_has_only_the_fields_of_version_0_5() {
        let message = ReceivedMessage {
            body: vec![0xff],
            headers: [("id".into(), "7".into())].into(),
            subject: Some("paid".into()),
            message_id: Some("m".into()),
            ..ReceivedMessage::default()
        };
        let attributes = json!({"Header:id": "7", "Subject": "paid", "Message-Id": "m", "Body-Base64": "/w=="});
        let expected = json!({"attributes": attributes, "body": "", "enqueued_at": null, "until": 9});
        assert_eq!(json!(DeadEventPayload::new(&message, UnixMs(9))), expected);

        let owner = belfry_core::ports::deliveries::Owner { tenant: "acme".into(), environment: "live".into() };
        let id = owner.definition_key("letter", &[]);
        for (position, event_id) in [("tag 1", None), (r#"tag 1 ["7 [a]","paid"]"#, Some("7 [a]"))] {
            let stored = json!({"id": id, "source": "s", "position": position, "reason": "r", "at": 1});
            let event: DeadEvent = serde_json::from_str(&stored.to_string()).unwrap();
            assert_eq!((event.label.position.as_str(), event.label.event_id.as_deref()), ("tag 1", event_id));
            assert_eq!(json!(event), stored);
        }
    }
}
