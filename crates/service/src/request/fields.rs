//! Validates a JSON object member by member, collecting **every** problem instead of stopping at the first, so that a
//! caller can fix a request in one go.

use std::borrow::Cow;

use belfry_core::policy::regions::HomeRegion;
use belfry_domain::UnixMs;
use serde::Serialize;

use super::instant;
use super::json::{Node, Value, child_pointer};

/// A validation error in one field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FieldProblem {
    /// JSON pointer into the request.
    pub pointer: String,
    /// What is wrong and what is expected; never the value itself.
    pub detail: String,
    /// Whether validation timed out; the field itself is not invalid.
    #[serde(skip)]
    pub timed_out: bool,
    /// The other region that must handle this request; the field itself is not invalid.
    #[serde(skip)]
    pub home_region: Option<Box<HomeRegion>>,
    /// Where the problem is, if the field holds a file.
    #[serde(skip)]
    pub position: Option<Box<FilePosition>>,
}

/// A place in a file. Lines and columns are 1-based, and 0 if unknown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FilePosition {
    pub file: String,
    pub line: usize,
    pub column: usize,
}

/// Describes the first `limit` problems and counts the rest.
#[must_use]
pub fn summarize_problems(problems: &[FieldProblem], limit: usize) -> Vec<String> {
    let descriptions = problems.iter().take(limit).map(|problem| format!("{} {}", problem.pointer, problem.detail));
    descriptions
        .chain((problems.len() > limit).then(|| format!("{} more not listed", problems.len() - limit)))
        .collect()
}

impl FieldProblem {
    #[must_use]
    pub fn new(pointer: impl Into<String>, detail: impl Into<String>) -> Self {
        Self { pointer: pointer.into(), detail: detail.into(), timed_out: false, home_region: None, position: None }
    }
}

/// The validation errors found in a request so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems {
    /// Errors that apply regardless of when the request is made.
    pub permanent: Vec<FieldProblem>,
    /// Errors that depend on the current time or configuration: the same request may have been valid earlier.
    pub transient: Vec<FieldProblem>,
}

/// Arrays and objects with more children than this are rejected without being examined, to limit memory use. Template
/// data and webhook bodies have no such limit.
const MAX_EXAMINED_CHILDREN: usize = 10_000;

/// Maximum number of problems reported in one response.
pub const MAX_REPORTED_PROBLEMS: usize = 100;

impl Problems {
    pub fn add(&mut self, pointer: impl Into<String>, detail: impl Into<String>) {
        if self.permanent.len() < MAX_REPORTED_PROBLEMS {
            self.permanent.push(FieldProblem::new(pointer, detail));
        }
    }

    pub fn add_transient(&mut self, problem: FieldProblem) {
        if self.transient.len() < MAX_REPORTED_PROBLEMS {
            self.transient.push(problem);
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.permanent.is_empty() && self.transient.is_empty()
    }

    /// Returns all problems, sorted by pointer.
    #[must_use]
    pub fn into_sorted(self) -> Vec<FieldProblem> {
        let mut problems: Vec<_> = self.permanent.into_iter().chain(self.transient).collect();
        problems.sort_by(|left, right| left.pointer.cmp(&right.pointer));
        problems.truncate(MAX_REPORTED_PROBLEMS);
        problems
    }
}

/// Limits on a string field. Control characters are rejected, except those that `multiline` allows.
#[derive(Clone, Copy, Debug)]
pub struct TextLimits {
    pub max_chars: usize,
    /// Whether line breaks and tabs are allowed.
    pub multiline: bool,
}

/// Limits for a single line, such as a name, key or header value.
#[must_use]
pub const fn single_line(max_chars: usize) -> TextLimits {
    TextLimits { max_chars, multiline: false }
}

/// Limits for multi-line text, such as a message body.
#[must_use]
pub const fn multi_line(max_chars: usize) -> TextLimits {
    TextLimits { max_chars, multiline: true }
}

/// Commonly misplaced members of a notification request, each with its correct location.
const MISPLACED_MEMBERS: &[(&str, &str)] = &[
    ("/to/cc", "/content/cc"),
    ("/to/bcc", "/content/bcc"),
    ("/cc", "/content/cc"),
    ("/bcc", "/content/bcc"),
    ("/to/data", "/data"),
    ("/to/template", "/template"),
    ("/content/data", "/data"),
    ("/content/template", "/template"),
    ("/content/locale", "/to/locale"),
    ("/content/time_zone", "/to/time_zone"),
];

/// Reads and validates the members of a JSON object. A member that is `null` counts as absent.
pub struct ObjectReader<'n, 'a> {
    pub pointer: String,
    members: &'n [(Cow<'a, str>, Node<'a>)],
}

impl<'n, 'a> ObjectReader<'n, 'a> {
    /// Returns `None` if `node` is not an object. Members that are not in `known_members` are reported as problems.
    pub fn open(node: &'n Node<'a>, pointer: &str, known_members: &[&str], problems: &mut Problems) -> Option<Self> {
        // Count the members only if the text is long enough to have too many: each takes at least five bytes.
        if node.raw.len() > 5 * MAX_EXAMINED_CHILDREN && node.source().members().nth(MAX_EXAMINED_CHILDREN).is_some() {
            problems.add(pointer, format!("has too many fields; expected only {}", known_members.join(", ")));
            return None;
        }
        let object = Self::open_any(node, pointer, problems)?;
        for (name, _) in object.members {
            if !known_members.contains(&name.as_ref()) {
                let pointer = child_pointer(pointer, name);
                let correct_location = MISPLACED_MEMBERS
                    .iter()
                    .find(|(misplaced, _)| *misplaced == pointer)
                    .map(|(_, correct_pointer)| *correct_pointer);
                let detail = match correct_location {
                    Some(correct_pointer) => format!("unknown field; it belongs at {correct_pointer}"),
                    None => format!("unknown field; expected one of {}", known_members.join(", ")),
                };
                problems.add(pointer, detail);
            }
        }
        Some(object)
    }

    /// Opens an object that may have members of any name.
    pub fn open_any(node: &'n Node<'a>, pointer: &str, problems: &mut Problems) -> Option<Self> {
        let Value::Object(members) = &node.value else {
            problems.add(pointer, "must be an object");
            return None;
        };
        Some(Self { pointer: pointer.to_owned(), members: &members[..] })
    }

    #[must_use]
    pub fn pointer_to(&self, name: &str) -> String {
        child_pointer(&self.pointer, name)
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&'n Node<'a>> {
        self.members().find(|(key, _)| *key == name).map(|(_, node)| node)
    }

    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    pub fn members(&self) -> impl Iterator<Item = (&'n str, &'n Node<'a>)> + use<'n, 'a> {
        self.members_with_nulls().filter(|(_, node)| !node.is_null())
    }

    /// Returns every member, for objects such as template data, in which `null` is a value.
    pub fn members_with_nulls(&self) -> impl Iterator<Item = (&'n str, &'n Node<'a>)> + use<'n, 'a> {
        self.members.iter().map(|(name, node)| (name.as_ref(), node))
    }

    /// Reads an optional string and checks it against `limits`.
    pub fn text(&self, name: &str, limits: TextLimits, problems: &mut Problems) -> Option<String> {
        read_text(self.get(name)?, &self.pointer_to(name), limits, problems)
    }

    /// Reads a required string and checks it against `limits`.
    pub fn required_text(&self, name: &str, limits: TextLimits, problems: &mut Problems) -> Option<String> {
        if !self.has(name) {
            problems.add(self.pointer_to(name), "is required");
        }
        self.text(name, limits, problems)
    }

    /// Reads an optional string and converts it with `parse`, whose error describes the expected value.
    pub fn parse_text<T>(
        &self,
        name: &str,
        problems: &mut Problems,
        parse: impl FnOnce(&str) -> Result<T, &'static str>,
    ) -> Option<T> {
        let text = self.text(name, single_line(2048), problems)?;
        parse(&text).map_err(|detail| problems.add(self.pointer_to(name), detail)).ok()
    }

    /// Reads an optional 64-bit integer.
    pub fn integer(&self, name: &str, problems: &mut Problems) -> Option<i64> {
        let number = match &self.get(name)?.value {
            Value::Number(digits) => digits.parse().ok(),
            Value::Null | Value::Bool(_) | Value::Text(_) | Value::List(_) | Value::Object(_) => None,
        };
        if number.is_none() {
            problems.add(
                self.pointer_to(name),
                "must be an integer between -2^63 and 2^63 - 1, without a decimal point or exponent",
            );
        }
        number
    }

    /// Reads an optional RFC 3339 timestamp.
    pub fn instant(&self, name: &str, problems: &mut Problems) -> Option<UnixMs> {
        let text = self.get(name)?.text();
        let parsed = text.and_then(instant::parse);
        if parsed.is_none() {
            problems.add(self.pointer_to(name), instant::error_detail(text.unwrap_or_default()));
        }
        parsed
    }

    /// Returns up to `max_items` items of an array, each with its pointer. Empty if the member is absent.
    pub fn list(&self, name: &str, max_items: usize, problems: &mut Problems) -> Vec<(String, &'n Node<'a>)> {
        let Some(node) = self.get(name) else { return Vec::new() };
        let pointer = self.pointer_to(name);
        let Value::List(items) = &node.value else {
            problems.add(pointer, "must be an array");
            return Vec::new();
        };
        let count = node.source().items().count();
        if count > max_items {
            problems.add(&pointer, format!("must contain at most {max_items} items, got {count}"));
        }
        if count > max_items.max(MAX_EXAMINED_CHILDREN) {
            return Vec::new();
        }
        items
            .iter()
            .take(max_items)
            .enumerate()
            .map(|(index, item)| (child_pointer(&pointer, &index.to_string()), item))
            .collect()
    }
}

/// Reads a string and checks it against `limits`.
pub fn read_text(node: &Node<'_>, pointer: &str, limits: TextLimits, problems: &mut Problems) -> Option<String> {
    let Some(value) = node.text() else {
        problems.add(pointer, "must be a string");
        return None;
    };
    let length = value.chars().count();
    if length == 0 {
        problems.add(pointer, "must not be empty");
    } else if length > limits.max_chars {
        problems.add(pointer, format!("must have at most {} characters, got {length}", limits.max_chars));
    } else if value.contains(|c: char| c.is_control() && !(limits.multiline && matches!(c, '\n' | '\r' | '\t'))) {
        let forbidden =
            if limits.multiline { "control characters other than line breaks and tabs" } else { "control characters" };
        problems.add(pointer, format!("must not contain {forbidden}"));
    } else {
        return Some(value.to_owned());
    }
    None
}
