//! The canonical form of a request and its keyed fingerprint: sorted keys, no white space, strings normalised, numbers
//! as written. Requests with the same fingerprint are equivalent.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use belfry_core::crypto::secret::Secret;
use belfry_domain::hex;
use belfry_domain::notification::Fingerprint;

use crate::json::{JsonKind, Node, RawJson, child_pointer};

/// Maximum number of separately hashed parts in a fingerprint.
const MAX_PARTS: usize = 64;
/// A member with a longer name is hashed as a single part, because the JSON pointer of each nested member would repeat
/// that name. No valid request has such a name.
const MAX_SPLIT_NAME_BYTES: usize = 64;
/// Initial capacity for the members of an object.
const USUAL_MEMBERS: usize = 16;

/// Serializes `node` as canonical JSON.
#[must_use]
pub fn to_canonical_json(node: &Node<'_>) -> String {
    let mut writer = Writer::new(node);
    writer.write_value(node.source());
    writer.out
}

type Member<'a> = (Cow<'a, str>, RawJson<'a>);

/// Writes canonical JSON directly from the source text, so that large template data is never turned into nodes.
struct Writer<'a> {
    out: String,
    /// The members of the open objects that are still to be written, the next one last.
    pending_members: Vec<Member<'a>>,
}

impl<'a> Writer<'a> {
    fn new(node: &Node<'a>) -> Self {
        Self { out: String::with_capacity(node.raw.len()), pending_members: Vec::with_capacity(USUAL_MEMBERS) }
    }

    fn write_value(&mut self, json: RawJson<'a>) {
        match json.kind() {
            JsonKind::Null | JsonKind::Bool | JsonKind::Number => self.out.push_str(json.as_str()),
            // Valid JSON has no quote or control character in a string unless it is escaped.
            JsonKind::Text if !json.as_str().contains('\\') => self.out.push_str(json.as_str()),
            JsonKind::Text => write_string(&json.text().unwrap_or_default(), &mut self.out),
            JsonKind::List => {
                self.out.push('[');
                for (index, item) in json.items().enumerate() {
                    if index > 0 {
                        self.out.push(',');
                    }
                    self.write_value(item);
                }
                self.out.push(']');
            }
            JsonKind::Object => self.write_object(json.members()),
        }
    }

    fn write_object(&mut self, members: impl IntoIterator<Item = Member<'a>>) {
        let start = self.pending_members.len();
        self.pending_members.extend(members);
        self.pending_members[start..].sort_unstable_by(|(left, _), (right, _)| left.as_bytes().cmp(right.as_bytes()));
        self.pending_members[start..].reverse();
        self.out.push('{');
        while self.pending_members.len() > start
            && let Some((key, member)) = self.pending_members.pop()
        {
            write_string(&key, &mut self.out);
            self.out.push(':');
            self.write_value(member);
            if self.pending_members.len() > start {
                self.out.push(',');
            }
        }
        self.out.push('}');
    }

    /// Returns `pointer` and a short keyed hash of the JSON value there. The output must be empty, and is left empty.
    fn hash_part(&mut self, secret: &Secret, pointer: String, part: RawJson<'a>) -> (String, String) {
        self.write_value(part);
        let hash = secret.hash(&[pointer.as_bytes(), self.out.as_bytes()]);
        self.out.clear();
        (pointer, hex(&hash[..4]))
    }
}

fn write_string(text: &str, out: &mut String) {
    out.push('"');
    let mut rest = text;
    while let Some(index) = rest.bytes().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\')) {
        out.push_str(&rest[..index]);
        match rest.as_bytes()[index] {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            control => write!(out, "\\u{control:04x}").unwrap_or_default(),
        }
        rest = &rest[index + 1..];
    }
    out.push_str(rest);
    out.push('"');
}

/// Computes the fingerprint of `node`, as a whole and per part. The parts are the request's members and their members,
/// at most 64; deeper values count towards their parent. `excluded_member` names a member to omit (a batch item's own
/// key, which is not part of the request's meaning).
#[must_use]
pub fn fingerprint(secret: &Secret, node: &Node<'_>, excluded_member: Option<&str>) -> Fingerprint {
    if node.source().kind() != JsonKind::Object {
        let text = to_canonical_json(node);
        return Fingerprint {
            request_hash: hex(&secret.hash(&[text.as_bytes()])),
            field_hashes: BTreeMap::new().into(),
        };
    }
    let mut members = Vec::with_capacity(USUAL_MEMBERS);
    members.extend(node.source().members().filter(|(key, _)| Some(&**key) != excluded_member));
    let mut nested_members = Vec::with_capacity(USUAL_MEMBERS);
    let mut writer = Writer::new(node);
    let mut field_hashes = BTreeMap::new();
    let mut remaining_part_count = MAX_PARTS.saturating_sub(members.len());
    for (key, member) in members.iter().take(MAX_PARTS) {
        let pointer = child_pointer("", key);
        nested_members.clear();
        nested_members.extend(member.members().take(remaining_part_count + 2));
        if (1..=remaining_part_count + 1).contains(&nested_members.len()) && key.len() <= MAX_SPLIT_NAME_BYTES {
            remaining_part_count -= nested_members.len() - 1;
            field_hashes.extend(
                nested_members
                    .iter()
                    .map(|(name, part)| writer.hash_part(secret, child_pointer(&pointer, name), *part)),
            );
        } else {
            field_hashes.extend([writer.hash_part(secret, pointer, *member)]);
        }
    }
    writer.write_object(members);
    Fingerprint { request_hash: hex(&secret.hash(&[writer.out.as_bytes()])), field_hashes: field_hashes.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parse;

    fn fingerprint_of(text: &str) -> Fingerprint {
        fingerprint(&Secret::new(&[7; 32]), &parse(text.as_bytes()).unwrap(), Some("key"))
    }

    #[test]
    fn key_order_whitespace_and_escapes_are_ignored() {
        let first = fingerprint_of(r#"{"to":{"email":"é\n"},"data":{"b":[1,2],"a":1.0}}"#);
        let second = fingerprint_of(
            "{ \"data\": {\"a\":1.0,\"b\":[ 1, 2 ]}, \"key\":\"k\",\"to\":{\"email\":\"\\u00e9\\u000a\"} }",
        );
        assert_eq!(first, second);
        assert_eq!(first.field_hashes.keys().collect::<Vec<_>>(), ["/data/a", "/data/b", "/to/email"]);
    }

    #[test]
    fn differences_are_reported_by_json_pointer() {
        let first = fingerprint_of(r#"{"class":"code","data":{"n":9007199254740993,"deep":{"x":1}},"to":{}}"#);
        let second =
            fingerprint_of(r#"{"class":"code","data":{"n":9007199254740992,"deep":{"x":2}},"metadata":{},"to":{}}"#);
        assert_ne!(first.request_hash, second.request_hash);
        assert_eq!(first.differing_fields(&second), ["/data/deep", "/data/n", "/metadata"]);
        // Numbers are compared as written, so 1 and 1.0 are different requests.
        assert_eq!(fingerprint_of(r#"{"a":1}"#).differing_fields(&fingerprint_of(r#"{"a":1.0}"#)), ["/a"]);
    }

    #[test]
    fn the_canonical_text_never_changes() {
        let text = r#"{"b": "é\"\\\n\u001f/ü", "a": [1.0, "\t"]}"#;
        let canonical_json = to_canonical_json(&parse(text.as_bytes()).unwrap());
        assert_eq!(canonical_json, r#"{"a":[1.0,"\u0009"],"b":"é\"\\\u000a\u001f/ü"}"#);
    }

    #[test]
    fn nested_objects_are_sorted_separately() {
        let node = parse(br#"{"c":{},"a":{"z":[{"y":1,"b":2}],"d":3},"b":4}"#).unwrap();
        assert_eq!(to_canonical_json(&node), r#"{"a":{"d":3,"z":[{"b":2,"y":1}]},"b":4,"c":{}}"#);
    }

    #[test]
    fn a_null_member_is_part_of_the_fingerprint() {
        let (with_null, without_null) = (r#"{"to":{"email":"a","phone":null}}"#, r#"{"to":{"email":"a"}}"#);
        assert_eq!(fingerprint_of(with_null).differing_fields(&fingerprint_of(without_null)), ["/to/phone"]);
        assert_eq!(fingerprint_of(&format!("\u{feff}{without_null}")), fingerprint_of(without_null));
    }

    #[test]
    fn a_fingerprint_has_at_most_64_field_hashes() {
        let nested_members: Vec<String> = (0..70).map(|n| format!("\"k{n}\":{n}")).collect();
        let wide_fingerprint =
            fingerprint_of(&format!("{{\"data\":{{{}}},\"to\":{{\"a\":1,\"b\":2}}}}", nested_members.join(",")));
        assert_eq!(wide_fingerprint.field_hashes.keys().collect::<Vec<_>>(), ["/data", "/to/a", "/to/b"]);
        let top_level_members: Vec<String> = (0..70).map(|n| format!("\"k{n}\":{{}}")).collect();
        assert_eq!(fingerprint_of(&format!("{{{}}}", top_level_members.join(","))).field_hashes.len(), 64);
    }

    #[test]
    fn fingerprint_depends_on_the_secret() {
        let node = parse(b"{\"a\":1}").unwrap();
        assert_ne!(fingerprint(&Secret::new(&[1; 32]), &node, None), fingerprint(&Secret::new(&[2; 32]), &node, None));
    }
}
