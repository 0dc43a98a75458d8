//! Builds the payload sent to a device: the rendered JSON plus one extra field. That field holds the delivery id and
//! the token with which the device reports the message as seen.

use std::collections::BTreeMap;

use belfry_domain::{DeliveryId, Key};
use serde::Serialize;
use serde::de::IgnoredAny;

/// Name of the field that Belfry adds.
const METADATA_FIELD: &str = "belfry";

/// Why Belfry's field cannot be added to the payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PayloadError {
    #[error("the payload is not a JSON object")]
    NotAnObject,
    #[error("the payload has a field named belfry, which is reserved for the delivery ID")]
    ReservedFieldUsed,
}

#[derive(Serialize)]
struct DeliveryMetadata<'a> {
    id: DeliveryId,
    #[serde(skip_serializing_if = "Option::is_none")]
    seen: Option<&'a str>,
}

/// Returns `payload` with Belfry's field appended. The existing bytes are not re-encoded, so non-ASCII text is not
/// inflated by `\u` escapes.
pub fn append_metadata(payload: &str, id: DeliveryId, seen_token: Option<&str>) -> Result<String, PayloadError> {
    let fields: BTreeMap<String, IgnoredAny> = serde_json::from_str(payload).map_err(|_| PayloadError::NotAnObject)?;
    if fields.contains_key(METADATA_FIELD) {
        return Err(PayloadError::ReservedFieldUsed);
    }
    let without_closing_brace = payload.trim().strip_suffix('}').ok_or(PayloadError::NotAnObject)?;
    let metadata =
        serde_json::to_string(&DeliveryMetadata { id, seen: seen_token }).map_err(|_| PayloadError::NotAnObject)?;
    let comma = if fields.is_empty() { "" } else { "," };
    Ok(format!("{without_closing_brace}{comma}\"{METADATA_FIELD}\":{metadata}}}"))
}

/// Returns the result of [`append_metadata`] with a `tag` for the browser's `showNotification`, or `None` if it has one.
#[must_use]
pub fn append_tag(payload: &str, tag: Key) -> Option<String> {
    let fields: BTreeMap<String, IgnoredAny> = serde_json::from_str(payload).ok()?;
    let without_closing_brace = payload.strip_suffix('}')?;
    (!fields.contains_key("tag")).then(|| format!(r#"{without_closing_brace},"tag":"{tag}"}}"#))
}

#[cfg(test)]
mod tests {
    use belfry_domain::NotificationId;

    use super::*;

    fn delivery_id() -> DeliveryId {
        DeliveryId::new(
            NotificationId::from_idempotency_key("default", "live", "main", "order-42"),
            "web_push",
            "dev_1",
        )
    }

    #[test]
    fn metadata_field_is_appended() {
        let id = delivery_id();
        let metadata = format!(r#""belfry":{{"id":"{id}","seen":"s.t"}}"#);
        for (payload, expected) in [
            ("{}", format!("{{{metadata}}}")),
            (" { }\n", format!("{{ {metadata}}}")),
            (r#"{"title":"}"}"#, format!(r#"{{"title":"}}",{metadata}}}"#)),
            ("{\"a\": {}\n}", format!("{{\"a\": {{}}\n,{metadata}}}")),
            (r#"{"a":{"belfry":1}}"#, format!(r#"{{"a":{{"belfry":1}},{metadata}}}"#)),
        ] {
            let actual = append_metadata(payload, id, Some("s.t")).unwrap();
            assert_eq!(actual, expected);
            let parsed: serde_json::Value = serde_json::from_str(&actual).unwrap();
            assert_eq!(parsed["belfry"]["id"], id.to_string());
        }
        assert_eq!(append_metadata("{}", id, None).unwrap(), format!(r#"{{"belfry":{{"id":"{id}"}}}}"#));
    }

    #[test]
    fn the_payload_stays_utf_8() {
        let payload = r#"{"title":"طلبك في الطريق","body":"您的订单已发货 🎉"}"#;
        let actual = append_metadata(payload, delivery_id(), None).unwrap();
        assert!(actual.starts_with(payload.strip_suffix('}').unwrap()));
        assert!(!actual.contains("\\u"));
    }

    #[test]
    fn non_objects_and_the_reserved_field_are_rejected() {
        for payload in ["", "[]", "1", "{", "}", "{}x", "{\"a\":1,}", "\"{}\""] {
            assert_eq!(append_metadata(payload, delivery_id(), None), Err(PayloadError::NotAnObject), "{payload}");
        }
        for payload in [r#"{"belfry":1}"#, r#"{"\u0062elfry":1}"#] {
            assert_eq!(
                append_metadata(payload, delivery_id(), None),
                Err(PayloadError::ReservedFieldUsed),
                "{payload}"
            );
        }
    }
}
