//! Decodes stored JSON, and tells a record that a newer version wrote from a corrupt one. A node must neither rewrite
//! nor act on a record that it understands only in part (see
//! `docs/decisions/formats.md#a-node-keeps-a-newer-record-and-waits`).

use std::time::Duration;

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::ports::StoreError;

/// The upper limit of [`newer_retry_delay`].
pub const MAX_NEWER_RETRY_DELAY: Duration = Duration::from_secs(60);

/// How serde's messages start for a field, a variant, an untagged variant or a tuple element that a type lacks.
const NEWER_FORMAT_MESSAGES: [&str; 4] =
    ["unknown field", "unknown variant", "data did not match any variant", "trailing characters"];

/// How long a delivery that needs a newer version waits before any node can claim it again. The delay doubles with the
/// claim's `fence`, which grows with every claim and is stored outside the body.
#[must_use]
pub fn newer_retry_delay(fence: u64) -> Duration {
    Duration::from_secs(1 << fence.clamp(1, 16)).min(MAX_NEWER_RETRY_DELAY)
}

/// Decodes a whole record. `what` names its kind in errors, such as "a recipient".
///
/// Unknown fields are found by encoding the result again, because serde does not report those of flattened structs and
/// tagged enums.
///
/// # Errors
/// [`StoreError::Newer`] for an unknown field or variant at any depth, and otherwise [`StoreError::Corrupt`].
pub fn decode<T: Serialize + DeserializeOwned>(what: &'static str, json: &[u8]) -> Result<T, StoreError> {
    let record: T = decode_known_fields(what, json)?;
    let mut encoded = Vec::with_capacity(json.len());
    serde_json::to_writer(&mut encoded, &record).map_err(|error| corrupt(what, &error))?;
    if encoded != json && has_unknown_field(&record, json).map_err(|error| corrupt(what, &error))? {
        return Err(StoreError::Newer(what));
    }
    Ok(record)
}

/// Like [`decode`], but notices an unknown field only where the type has `deny_unknown_fields`.
///
/// # Errors
/// As [`decode`].
pub fn decode_known_fields<'a, T: Deserialize<'a>>(what: &'static str, json: &'a [u8]) -> Result<T, StoreError> {
    serde_json::from_slice(json).map_err(|error| classify_error(what, json, &error))
}

/// Converts the error from parsing `json` to [`StoreError::Newer`] or [`StoreError::Corrupt`].
#[must_use]
pub fn classify_error(what: &'static str, json: &[u8], error: &serde_json::Error) -> StoreError {
    let message = error.to_string();
    let is_newer = NEWER_FORMAT_MESSAGES.iter().any(|start| message.starts_with(start))
        && serde_json::from_slice::<IgnoredAny>(json).is_ok();
    if is_newer { StoreError::Newer(what) } else { corrupt(what, error) }
}

/// Reports only the category and position, because serde's message may quote a stored value.
fn corrupt(what: &str, error: &serde_json::Error) -> StoreError {
    StoreError::Corrupt(format!("{what}: {:?} error at column {}", error.classify(), error.column()).into())
}

/// Whether `json` has a field that `T` ignores. A known field can also be missing from the encoded `record`, as a
/// default value or an alias, but then another value in that field changes the result of decoding.
fn has_unknown_field<T: Serialize + DeserializeOwned>(record: &T, json: &[u8]) -> serde_json::Result<bool> {
    let stored: Value = serde_json::from_slice(json)?;
    let encoded = serde_json::to_value(record)?;
    Ok(dropped_fields(&stored, &encoded).iter().any(|pointer| {
        let mut altered = stored.clone();
        if let Some(field) = altered.pointer_mut(pointer) {
            *field = json!(-0.123);
        }
        let decoded = serde_json::from_slice::<T>(altered.to_string().as_bytes());
        decoded.and_then(|record| serde_json::to_value(&record)).is_ok_and(|value| value == encoded)
    }))
}

/// Returns the JSON pointers of the object members, at any depth, that `stored` has and `encoded` lacks.
fn dropped_fields(stored: &Value, encoded: &Value) -> Vec<String> {
    let mut pointers = Vec::new();
    for (name, member) in stored.as_object().into_iter().flatten() {
        let mut suffixes = dropped_fields(member, &encoded[name]);
        suffixes.extend(encoded.get(name).is_none().then(String::new));
        let escaped_name = name.replace('~', "~0").replace('/', "~1");
        pointers.extend(suffixes.iter().map(|suffix| format!("/{escaped_name}{suffix}")));
    }
    for (index, item) in stored.as_array().into_iter().flatten().enumerate() {
        pointers.extend(dropped_fields(item, &encoded[index]).iter().map(|suffix| format!("/{index}{suffix}")));
    }
    pointers
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use belfry_domain::preferences::Preferences;

    use super::*;

    #[derive(Default, Serialize, Deserialize)]
    #[serde(default)]
    struct Record {
        #[serde(alias = "old_count")]
        count: u8,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        entries: Vec<Entry>,
        by_name: BTreeMap<String, Self>,
        pair: (u8, u8),
        #[serde(skip_serializing_if = "Option::is_none")]
        data: Option<Value>,
        preferences: Preferences,
    }

    #[derive(Serialize, Deserialize)]
    struct Entry {
        #[serde(flatten)]
        state: State,
    }

    #[derive(Serialize, Deserialize)]
    #[serde(tag = "state")]
    enum State {
        Ready,
        Waiting { until: u8 },
    }

    fn error_of(json: &str) -> Option<StoreError> {
        decode::<Record>("a record", json.as_bytes()).err()
    }

    #[test]
    fn unknown_fields_and_variants_at_any_depth_are_newer() {
        for json in [
            r#"{"added": null}"#,
            r#"{"by_name": {"a/~b": {"added": []}}}"#,
            r#"{"entries": [{"state": "Ready"}, {"state": "Ready", "until": 1}]}"#,
            r#"{"entries": [{"state": "Waiting", "until": 1, "added": false}]}"#,
            r#"{"entries": [{"state": "Added"}]}"#,
            r#"{"pair": [1, 2, 3]}"#,
            r#"{"preferences": {"added": {}}}"#,
            r#"{"preferences": {"every": {"added_channel": false}}}"#,
        ] {
            assert_eq!(error_of(json), Some(StoreError::Newer("a record")), "{json}");
        }
    }

    #[test]
    fn other_spellings_of_known_fields_are_read() {
        for json in ["{}", r#"{"old_count": 1}"#, r#"{"entries": [], "data": null}"#, r#"{"data": {"any": 1}}"#] {
            assert_eq!(error_of(json), None, "{json}");
        }
    }

    #[test]
    fn damage_is_corruption_and_is_not_quoted() {
        for json in ["", "{} secret", r#"{"count": "secret"}"#, r#"{"entries": [{}]}"#, r#"{"preferences": {"secret""#]
        {
            assert!(
                matches!(error_of(json), Some(StoreError::Corrupt(text)) if !text.to_string().contains("secret")),
                "{json}"
            );
        }
    }
}
