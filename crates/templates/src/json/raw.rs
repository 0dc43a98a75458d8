//! Walks JSON text in place. No tree is built, so memory does not grow with the number of values.

use std::borrow::Cow;

use serde::de::IgnoredAny;

use super::ParseJsonError;

/// The exact text of one syntactically valid JSON value, without surrounding white space.
#[derive(Clone, Copy, Debug)]
pub struct RawJson<'a>(&'a str);

/// The type of a JSON value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonKind {
    Null,
    Bool,
    Number,
    Text,
    List,
    Object,
}

impl<'a> RawJson<'a> {
    /// Checks only the syntax: duplicate keys and any depth are allowed, because third-party JSON may have them.
    ///
    /// # Errors
    /// [`ParseJsonError::Syntax`].
    pub fn parse(text: &'a str) -> Result<Self, ParseJsonError> {
        // Parsing into a `RawValue` would read the text twice.
        serde_json::from_str::<IgnoredAny>(text).map_err(|error| ParseJsonError::from_serde(&error))?;
        Ok(Self(text.trim_ascii()))
    }

    /// Wraps text that is already known to be one valid JSON value, such as a copy of what [`Self::as_str`] returned.
    #[must_use]
    pub const fn from_valid(text: &'a str) -> Self {
        Self(text)
    }

    #[must_use]
    pub const fn as_str(self) -> &'a str {
        self.0
    }

    #[must_use]
    pub fn kind(self) -> JsonKind {
        match self.0.as_bytes().first() {
            Some(b'{') => JsonKind::Object,
            Some(b'[') => JsonKind::List,
            Some(b'"') => JsonKind::Text,
            Some(b't' | b'f') => JsonKind::Bool,
            Some(b'n') => JsonKind::Null,
            _ => JsonKind::Number,
        }
    }

    /// Returns the contents of a string. `None` for other types, and for an escape that is half a surrogate pair.
    #[must_use]
    pub fn text(self) -> Option<Cow<'a, str>> {
        let contents = self.0.strip_prefix('"')?.strip_suffix('"')?;
        if contents.contains('\\') { serde_json::from_str(self.0).ok().map(Cow::Owned) } else { Some(contents.into()) }
    }

    /// Returns the items of an array; nothing for other types.
    pub fn items(self) -> impl Iterator<Item = RawJson<'a>> {
        self.children('[')
    }

    /// Returns the members of an object in source order; nothing for other types.
    pub fn members(self) -> impl Iterator<Item = (Cow<'a, str>, RawJson<'a>)> {
        let mut children = self.children('{');
        std::iter::from_fn(move || Some((children.next()?.text().unwrap_or_default(), children.next()?)))
    }

    /// Returns the first member with this name.
    #[must_use]
    pub fn member(self, name: &str) -> Option<Self> {
        self.members().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    /// Returns the values directly inside a container that starts with `opening_bracket`. Member names count as values.
    fn children(self, opening_bracket: char) -> impl Iterator<Item = RawJson<'a>> {
        let mut rest = self.0.strip_prefix(opening_bracket).unwrap_or_default();
        std::iter::from_fn(move || {
            let start = rest.bytes().position(|byte| !is_separator(byte))?;
            let (value, after) = rest[start..].split_at(value_len(&rest[start..])?);
            rest = after;
            Some(RawJson(value))
        })
    }
}

const fn is_separator(byte: u8) -> bool {
    matches!(byte, b',' | b':' | b' ' | b'\t' | b'\n' | b'\r')
}

/// Returns the length of the value that `text` starts with, or `None` at the end of a container.
fn value_len(text: &str) -> Option<usize> {
    match text.as_bytes().first()? {
        b']' | b'}' => None,
        b'"' => Some(string_len(text)),
        b'[' | b'{' => container_len(text),
        _ => text.bytes().position(|byte| is_separator(byte) || matches!(byte, b']' | b'}')),
    }
}

fn container_len(text: &str) -> Option<usize> {
    let (mut offset, mut depth) = (0, 0_usize);
    loop {
        offset += match text.as_bytes().get(offset)? {
            b'"' => string_len(&text[offset..]),
            b'[' | b'{' => {
                depth += 1;
                1
            }
            b']' | b'}' => {
                depth -= 1;
                1
            }
            _ => 1,
        };
        if depth == 0 {
            return Some(offset);
        }
    }
}

/// Returns the length of the string that `text` starts with, including both quotes.
pub(super) fn string_len(text: &str) -> usize {
    let mut end = 1;
    while let Some(offset) = memchr::memchr(b'"', &text.as_bytes()[end..]) {
        end += offset + 1;
        let backslash_count = text.as_bytes()[..end - 1].iter().rev().take_while(|byte| **byte == b'\\').count();
        if backslash_count.is_multiple_of(2) {
            return end;
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;

    fn to_serde_value(json: RawJson<'_>) -> Value {
        match json.kind() {
            JsonKind::List => json.items().map(to_serde_value).collect(),
            JsonKind::Object => {
                json.members().map(|(name, value)| (name.into_owned(), to_serde_value(value))).collect()
            }
            JsonKind::Text => json.text().unwrap().into_owned().into(),
            JsonKind::Null | JsonKind::Bool | JsonKind::Number => json.as_str().parse().unwrap(),
        }
    }

    fn any_json() -> impl Strategy<Value = Value> {
        // Strings are made of the characters that could be mistaken for structure.
        let text = || r#"[\\"\[\]{},: aé\n]{0,6}"#;
        let scalar = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            text().prop_map(Value::from),
        ];
        scalar.prop_recursive(4, 32, 4, move |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::vec((text(), inner), 0..4).prop_map(|members| members.into_iter().collect::<Value>()),
            ]
        })
    }

    #[test]
    fn scalars_and_empty_containers_have_no_items_or_members() {
        for text in ["\"[1]\"", "1", "null", "[]", "{ }"] {
            let json = RawJson::parse(text).unwrap();
            assert_eq!((json.items().count(), json.members().count()), (0, 0), "{text}");
        }
        assert_eq!(RawJson::parse(r#"{"a":1}"#).unwrap().items().count(), 0);
        assert_eq!(RawJson::parse("[1,2]").unwrap().members().count(), 0);
    }

    proptest! {
        #[test]
        fn walking_gives_the_same_values_as_serde_json(value in any_json()) {
            for text in [value.to_string(), format!(" {value:#}\r\n")] {
                prop_assert_eq!(&to_serde_value(RawJson::parse(&text).unwrap()), &value);
            }
        }
    }
}
