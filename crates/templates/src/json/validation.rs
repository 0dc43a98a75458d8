//! Strict parser for a caller's JSON: numbers keep their original text, and duplicate keys and deep nesting are
//! rejected with their location. Numbers must never pass through a float: `2^53 + 1` would turn into a different order
//! number. The text is checked without building a tree.

use std::borrow::Cow;
use std::collections::HashSet;

use thiserror::Error;

use super::raw::{RawJson, string_len};

/// Maximum duplicate keys listed in one error.
const MAX_REPORTED_DUPLICATES: usize = 100;
/// Total size of JSON pointers after which no further duplicates are listed. Each pointer repeats the keys above it.
const MAX_REPORTED_BYTES: usize = 16 * 1024;
/// Number of keys per object that are checked for duplicates by linear scan, which is cheaper than hashing.
const MAX_LINEAR_SCAN_MEMBERS: usize = 16;

/// Why a text was rejected. Gives the location, never the value.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ParseJsonError {
    /// Invalid UTF-8 or invalid JSON. Contains no part of the input.
    #[error("{detail}")]
    Syntax { detail: String },
    /// Nesting exceeds the depth limit.
    #[error("nested too deeply at {pointer}")]
    TooDeep { pointer: String },
    /// JSON pointers of the keys that occur more than once in their object.
    #[error("duplicate object key at {}", pointers.join(", "))]
    Duplicates { pointers: Vec<String> },
}

impl ParseJsonError {
    pub(super) fn from_serde(error: &serde_json::Error) -> Self {
        // serde_json's message gives the position and what was expected, without quoting the input.
        Self::Syntax { detail: format!("not valid JSON: {error}") }
    }
}

/// Checks one JSON text with at most `max_depth` nested arrays and objects.
///
/// # Errors
/// [`ParseJsonError`].
pub fn validate(text: &str, max_depth: usize) -> Result<RawJson<'_>, ParseJsonError> {
    let json = RawJson::parse(text)?;
    let mut validator =
        Validator { first_keys: Vec::with_capacity(2 * MAX_LINEAR_SCAN_MEMBERS), ..Validator::default() };
    let mut offset = 0;
    while let Some(&byte) = text.as_bytes().get(offset) {
        let token_len = if byte == b'"' { string_len(&text[offset..]) } else { 1 };
        match byte {
            b'"' => validator.visit_string(&text[offset..offset + token_len])?,
            b'[' | b'{' if validator.open_containers.len() >= max_depth => {
                return Err(ParseJsonError::TooDeep { pointer: validator.current_pointer() });
            }
            b'[' => validator.open_containers.push(Container::List { index: 0 }),
            b'{' => validator.open_object(),
            b']' | b'}' => validator.close_container(),
            b',' => validator.next_child(),
            _ => {}
        }
        offset += token_len;
    }
    if validator.duplicate_pointers.is_empty() {
        Ok(json)
    } else {
        Err(ParseJsonError::Duplicates { pointers: validator.duplicate_pointers })
    }
}

#[derive(Default)]
struct Validator<'a> {
    /// The containers around the current position, outermost first.
    open_containers: Vec<Container<'a>>,
    /// The first keys of each open object, outermost first.
    first_keys: Vec<Cow<'a, str>>,
    duplicate_pointers: Vec<String>,
    reported_bytes: usize,
}

enum Container<'a> {
    List {
        index: usize,
    },
    Object {
        /// The current member's key; `None` if the next string is a key.
        key: Option<Cow<'a, str>>,
        seen_keys: KeySet<'a>,
    },
}

/// The keys of one object.
struct KeySet<'a> {
    /// Where its first keys start in [`Validator::first_keys`].
    start: usize,
    overflow_keys: Option<HashSet<Cow<'a, str>>>,
}

impl<'a> KeySet<'a> {
    /// Adds a key of the innermost object and returns whether it is new.
    fn insert(&mut self, key: Cow<'a, str>, first_keys: &mut Vec<Cow<'a, str>>) -> bool {
        if first_keys[self.start..].contains(&key) {
            return false;
        }
        if first_keys.len() - self.start == MAX_LINEAR_SCAN_MEMBERS {
            return self.overflow_keys.get_or_insert_default().insert(key);
        }
        first_keys.push(key);
        true
    }
}

impl<'a> Validator<'a> {
    fn visit_string(&mut self, quoted_string: &'a str) -> Result<(), ParseJsonError> {
        let decode = || {
            RawJson::from_valid(quoted_string).text().ok_or_else(|| ParseJsonError::Syntax {
                detail: "not valid JSON: a \\u escape is only half of a surrogate pair".into(),
            })
        };
        let is_new = match self.open_containers.last_mut() {
            Some(Container::Object { key, seen_keys }) if key.is_none() => {
                seen_keys.insert(key.insert(decode()?).clone(), &mut self.first_keys)
            }
            _ if quoted_string.contains("\\u") => return decode().map(drop),
            _ => return Ok(()),
        };
        if !is_new
            && self.duplicate_pointers.len() < MAX_REPORTED_DUPLICATES
            && self.reported_bytes < MAX_REPORTED_BYTES
        {
            let pointer = self.current_pointer();
            self.reported_bytes += pointer.len();
            self.duplicate_pointers.push(pointer);
        }
        Ok(())
    }

    fn open_object(&mut self) {
        let seen_keys = KeySet { start: self.first_keys.len(), overflow_keys: None };
        self.open_containers.push(Container::Object { key: None, seen_keys });
    }

    fn close_container(&mut self) {
        if let Some(Container::Object { seen_keys, .. }) = self.open_containers.pop() {
            self.first_keys.truncate(seen_keys.start);
        }
    }

    fn next_child(&mut self) {
        match self.open_containers.last_mut() {
            Some(Container::List { index }) => *index += 1,
            Some(Container::Object { key, .. }) => *key = None,
            None => {}
        }
    }

    fn current_pointer(&self) -> String {
        self.open_containers.iter().fold(String::new(), |base, container| match container {
            Container::List { index } => child_pointer(&base, &index.to_string()),
            Container::Object { key, .. } => child_pointer(&base, key.as_deref().unwrap_or_default()),
        })
    }
}

/// Returns the JSON pointer of member `name` under `base`.
#[must_use]
pub fn child_pointer(base: &str, name: &str) -> String {
    if name.bytes().any(|byte| matches!(byte, b'~' | b'/')) {
        return [base, "/", &name.replace('~', "~0").replace('/', "~1")].concat();
    }
    [base, "/", name].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::Node;

    fn parse(bytes: &[u8]) -> Result<Node<'_>, ParseJsonError> {
        validate(std::str::from_utf8(bytes).unwrap(), 32).map(Node::from)
    }

    fn nested_arrays(depth: usize) -> String {
        format!("{}{}", "[".repeat(depth), "]".repeat(depth))
    }

    #[test]
    fn depth_is_bounded() {
        assert!(parse(nested_arrays(32).as_bytes()).is_ok());
        let error = parse(nested_arrays(33).as_bytes()).unwrap_err();
        assert_eq!(error, ParseJsonError::TooDeep { pointer: "/0".repeat(32) });
        // As deep as the body size limit allows: rejecting it must not overflow the stack.
        assert!(matches!(parse(nested_arrays(500_000).as_bytes()), Err(ParseJsonError::TooDeep { .. })));
    }

    #[test]
    fn duplicate_keys_are_reported_with_json_pointers() {
        let error = parse(br#"{"a":{"x/y":1,"x/y":2},"b":1,"\u0062":2}"#).unwrap_err();
        assert_eq!(error, ParseJsonError::Duplicates { pointers: vec!["/a/x~1y".into(), "/b".into()] });
        for other_member_count in MAX_LINEAR_SCAN_MEMBERS - 2..=MAX_LINEAR_SCAN_MEMBERS {
            let other_members: String = (0..other_member_count).map(|index| format!("\"k{index}\":0,")).collect();
            let error = parse(format!("{{\"a\":1,{other_members}\"a\":2}}").as_bytes()).unwrap_err();
            assert_eq!(error, ParseJsonError::Duplicates { pointers: vec!["/a".into()] });
        }
    }

    #[test]
    fn a_long_key_is_not_repeated_for_every_duplicate_below_it() {
        let text = format!("{{\"{}\":{{{}\"a\":1}}}}", "k".repeat(100_000), "\"a\":1,".repeat(100));
        let Err(ParseJsonError::Duplicates { pointers }) = parse(text.as_bytes()) else { panic!("not rejected") };
        assert_eq!(pointers.len(), 1);
    }

    #[test]
    fn the_same_key_may_appear_in_different_objects() {
        assert!(parse(br#"{"a":{"a":"a","b":["a","a"]},"b":[{"a":1},{"a":2}]}"#).is_ok());
        let error = parse(br#"[0,{"a":[",",{"b":1,"b":2}]}]"#).unwrap_err();
        assert_eq!(error, ParseJsonError::Duplicates { pointers: vec!["/1/a/1/b".into()] });
    }

    #[test]
    fn numbers_keep_their_text_and_invalid_ones_are_rejected() {
        for number in ["9007199254740993", "18446744073709551615", "-0.0", "1e400", "1.0", "1E+2"] {
            let text = format!("{{\"n\": {number} }}");
            let node = parse(text.as_bytes()).unwrap();
            assert_eq!(node.member("n").unwrap().raw, number);
        }
        for invalid_text in ["NaN", "Infinity", "-Infinity", "01", "+1", ".5", "1.", "0x10", "'a'", "{a:1}", "[1,]", ""]
        {
            assert!(matches!(parse(invalid_text.as_bytes()), Err(ParseJsonError::Syntax { .. })), "{invalid_text}");
        }
    }

    #[test]
    fn malformed_strings_are_rejected() {
        for invalid_text in [&b"\"\\ud800\""[..], b"\"a\nb\"", b"\"open", br#"[{"\ud800":1}]"#] {
            assert!(matches!(parse(invalid_text), Err(ParseJsonError::Syntax { .. })), "{invalid_text:?}");
        }
        assert_eq!(parse("\"\\u00e9\\uD83D\\uDE00\"".as_bytes()).unwrap().text(), Some("é😀"));
    }
}
