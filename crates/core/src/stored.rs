//! Decodes stored JSON.

use serde::Deserialize;

use crate::ports::StoreError;

/// Decodes a record. `what` names its kind in errors, such as "a recipient".
///
/// # Errors
/// [`StoreError::Corrupt`], with only the error's category and position, because serde's message may quote a stored value.
pub fn decode<'a, T: Deserialize<'a>>(what: &str, json: &'a [u8]) -> Result<T, StoreError> {
    serde_json::from_slice(json).map_err(|error| {
        StoreError::Corrupt(format!("{what}: {:?} error at column {}", error.classify(), error.column()).into())
    })
}

#[cfg(test)]
mod tests {
    use belfry_domain::preferences::Preferences;

    use super::*;

    #[test]
    fn damage_is_corruption_and_is_not_quoted() {
        for json in ["", "{} secret", r#"{"every": "secret"}"#, r#"{"secret": {}}"#, r#"{"every": {"secret""#] {
            let result = decode::<Preferences>("a record", json.as_bytes());
            assert!(matches!(result, Err(StoreError::Corrupt(text)) if !text.to_string().contains("secret")), "{json}");
        }
    }
}
