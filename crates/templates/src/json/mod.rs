//! JSON that preserves the caller's input: numbers stay text, so no digit is lost to float conversion, and a duplicate
//! key is an error instead of a silent choice between two values.

mod node;
mod raw;
mod validation;

use std::fmt::{self, Write as _};

pub use node::{Items, Members, Node, Value};
pub use raw::{JsonKind, RawJson};
pub use validation::{ParseJsonError, child_pointer, validate};

/// Maximum nesting depth, which protects the stack. Higher than the API's own limit.
pub const MAX_DEPTH: usize = 64;

/// A fully parsed JSON tree, which takes many times as much memory as its text. Objects keep the order in which they
/// were written.
#[derive(Clone, Debug, PartialEq)]
pub enum Json {
    Null,
    Bool(bool),
    /// The number's original text, known to be valid JSON.
    Number(String),
    Text(String),
    List(Vec<Json>),
    Object(Vec<(String, Json)>),
}

impl Json {
    /// # Errors
    /// If the text is not exactly one JSON value, is nested too deeply, or repeats a key in an object.
    pub fn parse(text: &str) -> Result<Self, ParseJsonError> {
        validate(text, MAX_DEPTH).map(Self::from)
    }

    /// Returns the member with this name, if this is an object that has it.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Self> {
        match self {
            Self::Object(members) => members.iter().find(|(key, _)| key == name).map(|(_, value)| value),
            Self::Null | Self::Bool(_) | Self::Number(_) | Self::Text(_) | Self::List(_) => None,
        }
    }

    /// Returns the value at a path of member names.
    #[must_use]
    pub fn get_path(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |json, name| json.get(name))
    }
}

impl From<RawJson<'_>> for Json {
    fn from(json: RawJson<'_>) -> Self {
        match json.kind() {
            JsonKind::Null => Self::Null,
            JsonKind::Bool => Self::Bool(json.as_str() == "true"),
            JsonKind::Number => Self::Number(json.as_str().to_owned()),
            JsonKind::Text => Self::Text(json.text().unwrap_or_default().into_owned()),
            JsonKind::List => Self::List(json.items().map(Self::from).collect()),
            JsonKind::Object => {
                Self::Object(json.members().map(|(name, member)| (name.into_owned(), member.into())).collect())
            }
        }
    }
}

/// Writes compact JSON, with numbers as originally written and non-ASCII characters unescaped.
impl fmt::Display for Json {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => out.write_str("null"),
            Self::Bool(true) => out.write_str("true"),
            Self::Bool(false) => out.write_str("false"),
            Self::Number(text) => out.write_str(text),
            Self::Text(text) => write!(out, "\"{}\"", JsonEscaped(text)),
            Self::List(items) => {
                out.write_char('[')?;
                for (index, item) in items.iter().enumerate() {
                    write!(out, "{}{item}", if index == 0 { "" } else { "," })?;
                }
                out.write_char(']')
            }
            Self::Object(members) => {
                out.write_char('{')?;
                for (index, (name, value)) in members.iter().enumerate() {
                    write!(out, "{}\"{}\":{value}", if index == 0 { "" } else { "," }, JsonEscaped(name))?;
                }
                out.write_char('}')
            }
        }
    }
}

/// Displays the contents of a JSON string, escaping only what JSON requires.
pub struct JsonEscaped<'a>(pub &'a str);

impl fmt::Display for JsonEscaped<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut unescaped_start = 0;
        for (offset, byte) in self.0.bytes().enumerate() {
            let escape = match byte {
                b'"' => "\\\"",
                b'\\' => "\\\\",
                b'\n' => "\\n",
                b'\r' => "\\r",
                b'\t' => "\\t",
                0x08 => "\\b",
                0x0c => "\\f",
                0x00..=0x1f => "",
                _ => continue,
            };
            out.write_str(&self.0[unescaped_start..offset])?;
            if escape.is_empty() {
                write!(out, "\\u{byte:04x}")?;
            } else {
                out.write_str(escape)?;
            }
            unescaped_start = offset + 1;
        }
        out.write_str(&self.0[unescaped_start..])
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn numbers_keep_every_digit() {
        let text = r#"{"a":[9007199254740993,18446744073709551615,-0.0,1.0,1e400,1E+2,-0],"b":null,"ü":true}"#;
        assert_eq!(Json::parse(text).unwrap().to_string(), text);
    }

    #[test]
    fn invalid_json_is_rejected() {
        for invalid_text in ["", "NaN", "Infinity", "[1,]", "{\"a\":1}x", "'a'", "01", "[+1]", "{a:1}", "\"\n\""] {
            assert!(matches!(Json::parse(invalid_text), Err(ParseJsonError::Syntax { .. })), "{invalid_text}");
        }
        let duplicate_error = ParseJsonError::Duplicates { pointers: vec!["/b/a".to_owned()] };
        assert_eq!(Json::parse(r#"{"b":{"a":1,"\u0061":2}}"#), Err(duplicate_error));
        let too_deep_result = Json::parse(&("[".repeat(65) + &"]".repeat(65)));
        assert!(matches!(too_deep_result, Err(ParseJsonError::TooDeep { .. })));
        assert!(Json::parse(&("[".repeat(64) + &"]".repeat(64))).is_ok());
    }

    proptest! {
        #[test]
        fn strings_round_trip_and_non_ascii_is_not_escaped(text: String) {
            let serialized = Json::Text(text.clone()).to_string();
            prop_assert_eq!(Json::parse(&serialized).unwrap(), Json::Text(text.clone()));
            let is_non_ascii = |c: &char| !c.is_ascii();
            prop_assert!(serialized.chars().filter(is_non_ascii).eq(text.chars().filter(is_non_ascii)));
        }
    }
}
