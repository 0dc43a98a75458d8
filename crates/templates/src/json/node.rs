//! A tree over validated JSON text. An array or object is split into its children when they are first used, so the
//! parts of a request that are only passed on, such as template data, cost no memory.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::OnceLock;

use super::raw::{JsonKind, RawJson};

/// A parsed value and its exact source text.
#[derive(Clone, Debug)]
pub struct Node<'a> {
    pub raw: &'a str,
    pub value: Value<'a>,
}

#[derive(Clone, Debug)]
pub enum Value<'a> {
    Null,
    Bool(bool),
    /// The number's original text.
    Number(&'a str),
    Text(Cow<'a, str>),
    List(Items<'a>),
    Object(Members<'a>),
}

/// The items of an array.
#[derive(Clone, Debug)]
pub struct Items<'a> {
    source: RawJson<'a>,
    parsed_items: OnceLock<Vec<Node<'a>>>,
}

/// The members of an object in source order, with unique keys.
#[derive(Clone, Debug)]
pub struct Members<'a> {
    source: RawJson<'a>,
    parsed_members: OnceLock<Vec<Member<'a>>>,
}

type Member<'a> = (Cow<'a, str>, Node<'a>);

impl<'a> Node<'a> {
    /// Returns the source text, to be walked without building nodes.
    #[must_use]
    pub const fn source(&self) -> RawJson<'a> {
        RawJson::from_valid(self.raw)
    }

    /// Returns the member with this name. A member that is `null` counts as absent.
    #[must_use]
    pub fn member(&self, name: &str) -> Option<&Node<'a>> {
        let Value::Object(members) = &self.value else { return None };
        members.iter().find(|(key, _)| key == name).map(|(_, node)| node).filter(|node| !node.is_null())
    }

    #[must_use]
    pub const fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Text(text) => Some(text),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::List(_) | Value::Object(_) => None,
        }
    }
}

impl<'a> From<RawJson<'a>> for Node<'a> {
    fn from(source: RawJson<'a>) -> Self {
        let raw = source.as_str();
        let value = match source.kind() {
            JsonKind::Null => Value::Null,
            JsonKind::Bool => Value::Bool(raw == "true"),
            JsonKind::Number => Value::Number(raw),
            JsonKind::Text => Value::Text(source.text().unwrap_or_default()),
            JsonKind::List => Value::List(Items { source, parsed_items: OnceLock::new() }),
            JsonKind::Object => Value::Object(Members { source, parsed_members: OnceLock::new() }),
        };
        Self { raw, value }
    }
}

impl<'a> Deref for Items<'a> {
    type Target = [Node<'a>];

    fn deref(&self) -> &Self::Target {
        self.parsed_items.get_or_init(|| self.source.items().map(Node::from).collect::<Vec<_>>())
    }
}

impl<'a> Deref for Members<'a> {
    type Target = [Member<'a>];

    fn deref(&self) -> &Self::Target {
        let to_member = |(name, value): (Cow<'a, str>, RawJson<'a>)| (name, Node::from(value));
        self.parsed_members.get_or_init(|| self.source.members().map(to_member).collect::<Vec<_>>())
    }
}

impl<'n, 'a> IntoIterator for &'n Items<'a> {
    type Item = &'n Node<'a>;
    type IntoIter = std::slice::Iter<'n, Node<'a>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'n, 'a> IntoIterator for &'n Members<'a> {
    type Item = &'n Member<'a>;
    type IntoIter = std::slice::Iter<'n, Member<'a>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_is_split_only_when_its_children_are_used() {
        let node = Node::from(RawJson::parse(r#"{"data":[1,"two",null]}"#).unwrap());
        let Value::List(items) = &node.member("data").unwrap().value else { panic!("not a list") };
        assert!(items.parsed_items.get().is_none());
        assert_eq!(items.iter().map(|item| item.raw).collect::<Vec<_>>(), ["1", "\"two\"", "null"]);
    }

    #[test]
    fn a_null_member_counts_as_absent() {
        let node = Node::from(RawJson::parse(r#"{"a":null,"b":false}"#).unwrap());
        assert!(node.member("a").is_none());
        assert!(node.member("b").is_some());
        assert_eq!(node.source().member("a").map(RawJson::as_str), Some("null"));
    }
}
