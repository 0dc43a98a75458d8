//! Deserializes the untyped layers into typed sections and collects every problem: an invalid key is reported and
//! replaced by its default, and parsing continues.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::text::suggestions::closest_match;
use figment::error::{Actual, Kind};
use figment::value::{Dict, Value};
use serde::de::DeserializeOwned;

use super::layers::{ConfigSources, Layers, find, insert, remove};
use super::problem::{ConfigProblem, MissingKey, Origin};

pub(super) struct ConfigReader {
    pub layers: Layers,
    /// All layers merged, without the rejected values.
    pub tree: Dict,
    pub problems: Vec<ConfigProblem>,
    /// Keys already reported as missing or invalid, so that their absence is not reported again.
    pub reported_keys: BTreeSet<String>,
    /// Environment values that were retried with another interpretation, by key: the number of retries and the error
    /// from the first attempt.
    env_retries: BTreeMap<String, (u8, String)>,
}

impl ConfigReader {
    pub fn new(sources: &ConfigSources) -> Self {
        let mut problems = Vec::new();
        Self::from_layers(Layers::read(sources, &mut problems), problems)
    }

    pub fn from_layers(layers: Layers, problems: Vec<ConfigProblem>) -> Self {
        let tree = layers.merged();
        Self { layers, tree, problems, reported_keys: BTreeSet::new(), env_retries: BTreeMap::new() }
    }

    pub fn report(&mut self, key: &str, message: impl Into<String>) {
        let origin = self.layers.origin(key).unwrap_or(Origin::Default);
        self.problems.push(ConfigProblem { key: key.to_owned(), origin, message: message.into(), missing_key: None });
    }

    /// Adds a default that depends on other sections. Call it before its own section is read.
    pub fn add_default(&mut self, key: &str, value: Value) {
        self.layers.add_default(key, value);
        let section = key.split('.').next().unwrap_or(key);
        if let Some(merged) = self.layers.merged().remove(section) {
            self.tree.insert(section.to_owned(), merged);
        }
    }

    pub fn report_missing_key(&mut self, table: &str, name: &str, hint: String) {
        let origin = self.layers.origin(table).unwrap_or(Origin::Default);
        self.problems.push(ConfigProblem::for_missing_key(table, origin, MissingKey { name: name.to_owned(), hint }));
    }

    /// Reports and removes top-level keys that are not known sections.
    pub fn reject_unknown_sections(&mut self, sections: &[&'static str]) {
        let unknown_names: Vec<String> =
            self.tree.keys().filter(|name| !sections.contains(&name.as_str())).cloned().collect();
        for name in unknown_names {
            self.report(&name, unknown_key_message(&name, sections));
            self.tree.remove(&name);
        }
    }

    /// Returns the valid entry names of a `[section.<name>]` table and reports the invalid ones.
    pub fn entry_names(&mut self, section: &str) -> Vec<String> {
        let names = match find(&self.tree, section) {
            None => Vec::new(),
            Some(Value::Dict(_, entries)) => entries.keys().cloned().collect(),
            Some(_) => {
                self.report(section, format!("expected tables: [{section}.<name>]"));
                Vec::new()
            }
        };
        let (valid_names, invalid_names): (Vec<String>, Vec<String>) =
            names.into_iter().partition(|name| is_valid_name(name));
        for name in invalid_names {
            let message = "is not a valid name: use up to 64 lower-case letters, digits, \"-\" and \"_\", starting with a \
                 letter";
            self.report(&format!("{section}.{name}"), message);
        }
        valid_names
    }

    /// Deserializes the section at `key`. Returns `None` if that fails, in which case a problem has been reported.
    pub fn read_section<T: DeserializeOwned>(&mut self, key: &str) -> Option<T> {
        loop {
            let value = match find(&self.tree, key) {
                Some(value) => value.clone(),
                None if self.reported_keys.contains(key) => return None,
                None => Value::from(Dict::new()),
            };
            let error = match value.deserialize::<T>() {
                Ok(section) => return Some(section),
                Err(error) => error,
            };
            let mut path: Vec<String> = key.split('.').map(str::to_owned).collect();
            path.extend(error.path.clone());
            if !self.recover_from_error(&path, &error.kind) {
                return None;
            }
        }
    }

    /// Reports one error and removes its cause. Returns whether deserialization should be retried.
    fn recover_from_error(&mut self, path: &[String], kind: &Kind) -> bool {
        let (key, is_whole_value) = truncate_key_at_list(&self.tree, path);
        match kind {
            // The problem is reported under the list's key, so the message must name the unknown key in the entry.
            Kind::UnknownField(name, known_keys) if !is_whole_value => {
                self.report(
                    &key,
                    format!("in a list entry, \"{name}\" is an {}", unknown_key_message(name, known_keys)),
                );
                remove(&mut self.tree, &key)
            }
            Kind::UnknownField(name, known_keys) => {
                let key = if path.last() == Some(name) { key } else { format!("{key}.{name}") };
                self.report(&key, unknown_key_message(name, known_keys));
                remove(&mut self.tree, &key)
            }
            Kind::MissingField(name) => {
                let missing_key = format!("{key}.{name}");
                if !self.reported_keys.insert(missing_key.clone()) {
                    return false;
                }
                let hint = format!("{}{}", missing_key_hint(name), self.class_name_suggestion(&key));
                self.report_missing_key(&key, name, hint);
                // Insert a placeholder so that the remaining problems are found too.
                insert(&mut self.tree, &missing_key, Value::from(""))
            }
            // The placeholder for a missing key is invalid too; do not report it again.
            _ if self.reported_keys.contains(&key) => remove(&mut self.tree, &key),
            _ => {
                let message = match custom_error_message(&key) {
                    Some(hint) => hint.to_owned(),
                    None if is_whole_value => describe_deserialize_error(&key, kind),
                    None => format!("in a list entry, {}", describe_deserialize_error(&key, kind)),
                };
                if self.reinterpret_env_value(&key, &message) {
                    return true;
                }
                let first_error = self.env_retries.remove(&key).map(|(_, first_error)| first_error);
                self.report(&key, first_error.unwrap_or(message));
                self.restore_default(&key)
            }
        }
    }

    /// Returns a "did you mean" hint if `key` is a new class that looks like a mistyped built-in one.
    fn class_name_suggestion(&self, key: &str) -> String {
        let Some(Value::Dict(_, built_in_classes)) = find(self.layers.defaults(), "classes") else {
            return String::new();
        };
        let name = key.strip_prefix("classes.").filter(|name| !built_in_classes.contains_key(name));
        let suggestion = name.and_then(|name| closest_match(name, built_in_classes.keys().map(String::as_str)));
        suggestion.map(|suggestion| format!("; did you mean [classes.{suggestion}]?")).unwrap_or_default()
    }

    /// Retries an environment value whose first interpretation had the wrong type: first as plain text, then as a
    /// comma-separated list. Returns whether the value was replaced.
    fn reinterpret_env_value(&mut self, key: &str, message: &str) -> bool {
        let Some(raw_value) = self.layers.raw_env_values.get(key).cloned() else { return false };
        if self.layers.origin(key).is_none_or(|origin| !matches!(origin, Origin::Env(_))) {
            return false;
        }
        let (retry_count, _) = self.env_retries.entry(key.to_owned()).or_insert_with(|| (0, message.to_owned()));
        *retry_count += 1;
        let value = match *retry_count {
            1 => Value::from(raw_value),
            2 => Value::from(raw_value.split(',').map(|part| Value::from(part.trim())).collect::<Vec<_>>()),
            _ => return false,
        };
        insert(&mut self.tree, key, value)
    }

    /// Replaces a rejected value with its default, or removes it if there is none. Returns whether the tree changed.
    pub fn restore_default(&mut self, key: &str) -> bool {
        let default = find(self.layers.defaults(), key).cloned();
        match default {
            Some(default) if find(&self.tree, key) != Some(&default) => insert(&mut self.tree, key, default),
            _ => {
                self.reported_keys.insert(key.to_owned());
                remove(&mut self.tree, key)
            }
        }
    }
}

/// Returns `path` as a dotted key that ends at the first list, since lists are replaced as a whole. The flag is false
/// if `path` pointed inside that list.
fn truncate_key_at_list(tree: &Dict, path: &[String]) -> (String, bool) {
    for end in 1..=path.len() {
        let key = path[..end].join(".");
        if matches!(find(tree, &key), Some(Value::Array(..))) {
            return (key, end == path.len());
        }
    }
    (path.join("."), true)
}

/// Whether `name` is valid for a provider, class or environment. Names are restricted because they are used in metric
/// labels and environment variable names.
pub(super) fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'_';
    name.len() <= 64 && name.bytes().all(is_allowed) && name.starts_with(|first: char| first.is_ascii_lowercase())
}

pub(super) fn unknown_key_message(name: &str, known_keys: &[&'static str]) -> String {
    match closest_match(name, known_keys.iter().copied()) {
        Some(suggestion) => format!("unknown key; did you mean \"{suggestion}\"?"),
        None => format!("unknown key; expected one of {}", known_keys.join(", ")),
    }
}

/// Describes a missing key whose name is not self-explanatory.
fn missing_key_hint(name: &str) -> &'static str {
    match name {
        "topic" => ": the app's bundle id, such as \"com.example.shop\"",
        "subject" => ": a contact address for push services, such as \"mailto:ops@example.com\"",
        _ => "",
    }
}

/// Returns a custom "expected" message for keys where the type's own error is unhelpful.
fn custom_error_message(key: &str) -> Option<&'static str> {
    match key {
        "http.listen" => {
            Some("expected an IP address and a port such as \"127.0.0.1:8090\", not a host name or a port alone")
        }
        cap_key if cap_key.starts_with("caps.") && cap_key.ends_with(".limit") => {
            Some("expected a whole number from 1 to 10000")
        }
        "store.redis.shards" => Some("expected a whole number from 1 to 256"),
        _ => None,
    }
}

/// Describes what is expected, without revealing the value that was found.
fn describe_deserialize_error(key: &str, kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => message.clone(),
        Kind::InvalidType(found, expected) => {
            format!("expected {}, found {}", describe_expected(key, expected), describe_type(found))
        }
        Kind::InvalidValue(found, expected) => {
            format!("expected {}, found {}", describe_expected(key, expected), describe_value(found))
        }
        Kind::InvalidLength(found, expected) => format!("expected {expected}, found {found} items"),
        Kind::UnknownVariant(name, known_names) => match closest_match(name, known_names.iter().copied()) {
            Some(suggestion) => format!("expected one of {}; did you mean \"{suggestion}\"?", quote_list(known_names)),
            None => format!("expected one of {}", quote_list(known_names)),
        },
        Kind::UnknownField(name, known_names) => unknown_key_message(name, known_names),
        Kind::MissingField(name) => format!("missing key \"{name}\""),
        Kind::DuplicateField(name) => format!("duplicate key \"{name}\""),
        Kind::ISizeOutOfRange(_) | Kind::USizeOutOfRange(_) => "the number is out of range".into(),
        Kind::Unsupported(found) | Kind::UnsupportedKey(found, _) => format!("cannot be {}", describe_type(found)),
        _ => kind.to_string(),
    }
}

fn quote_list(names: &[&str]) -> String {
    names.iter().map(|name| format!("\"{name}\"")).collect::<Vec<_>>().join(", ")
}

/// Shows an out-of-range integer, but only the type of any other value, which may be a secret.
fn describe_value(found: &Actual) -> String {
    match found {
        Actual::Unsigned(value) => value.to_string(),
        Actual::Signed(value) => value.to_string(),
        other => describe_type(other).into(),
    }
}

/// Whether later validation also rejects 0 for this key.
fn must_be_positive(key: &str) -> bool {
    let leaf_name = key.rsplit('.').next().unwrap_or_default();
    [
        "max_connections",
        "max_streams",
        "max_messages",
        "concurrency",
        "connections",
        "streams",
        "messages",
        "max_attempts",
        "burst",
    ]
    .contains(&leaf_name)
}

/// Translates Rust type names such as `u16` into wording for operators.
fn describe_expected(key: &str, expected: &str) -> String {
    let min = u8::from(must_be_positive(key));
    match expected {
        "u32" if key.ends_with(".rate") => "a whole number from 1 to 1000000".into(),
        "u16" => format!("a whole number from {min} to 65535"),
        "u32" => format!("a whole number from {min} to 4294967295"),
        "a boolean" => "true or false".into(),
        "a string" => "text".into(),
        "a sequence" => "a list".into(),
        other => match other.strip_prefix("struct ") {
            Some(_) => "a table".into(),
            None => other.into(),
        },
    }
}

fn describe_type(found: &Actual) -> &'static str {
    match found {
        Actual::Bool(_) => "true or false",
        Actual::Unsigned(_) | Actual::Signed(_) | Actual::Float(_) => "a number",
        Actual::Char(_) | Actual::Str(_) | Actual::Bytes(_) => "text",
        Actual::Seq => "a list",
        Actual::Map => "a table",
        Actual::Unit
        | Actual::Option
        | Actual::NewtypeStruct
        | Actual::Enum
        | Actual::UnitVariant
        | Actual::NewtypeVariant
        | Actual::TupleVariant
        | Actual::StructVariant
        | Actual::Other(_) => "another type",
    }
}
