//! Query parameters and pagination cursors. Unknown parameters are rejected, so that a mistyped filter does not return
//! unfiltered results.

use axum::extract::Query;
use axum::http::Uri;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_domain::sha256;
use belfry_request::fields::FieldProblem;

use crate::problem::{Code, Problem};

/// Reads the query parameters of one request and collects an error for every invalid one.
pub struct QueryParams {
    pairs: Vec<(String, String)>,
    problems: Vec<FieldProblem>,
}

impl QueryParams {
    /// Parses the query string. Records an error for each parameter that is not in `known_names` or appears more than
    /// once.
    #[must_use]
    pub fn from_uri(uri: &Uri, known_names: &[&str]) -> Self {
        let mut params = Self { pairs: Vec::new(), problems: Vec::new() };
        let Ok(Query(pairs)) = Query::<Vec<(String, String)>>::try_from_uri(uri) else {
            params.add_problem("", "the query string cannot be parsed");
            return params;
        };
        for (index, (name, _)) in pairs.iter().enumerate() {
            if !known_names.contains(&name.as_str()) {
                let hint = match known_names {
                    [] => "this endpoint takes no parameters".into(),
                    known_names => format!("expected one of {}", known_names.join(", ")),
                };
                params.add_problem(name, &format!("unknown parameter; {hint}"));
            } else if pairs[..index].iter().any(|(earlier_name, _)| earlier_name == name) {
                params.add_problem(name, "appears more than once");
            }
        }
        params.pairs = pairs;
        params
    }

    /// Records an error for the parameter `name`.
    pub fn add_problem(&mut self, name: &str, detail: &str) {
        self.problems.push(FieldProblem::new(belfry_request::json::child_pointer("/query", name), detail));
    }

    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// Returns the parameter's value if it has 1 to `max_chars` characters; records an error for any other length.
    pub fn bounded_text(&mut self, name: &str, max_chars: usize) -> Option<String> {
        let text = self.text(name)?.to_owned();
        if text.is_empty() || text.chars().count() > max_chars {
            self.add_problem(name, &format!("must have 1 to {max_chars} characters"));
            return None;
        }
        Some(text)
    }

    /// Parses the parameter with `parse`; records `error_detail` if parsing fails.
    pub fn parsed<T>(&mut self, name: &str, error_detail: &str, parse: impl FnOnce(&str) -> Option<T>) -> Option<T> {
        let parsed = parse(self.text(name)?);
        if parsed.is_none() {
            self.add_problem(name, error_detail);
        }
        parsed
    }

    /// Ends parsing and reports the recorded errors.
    ///
    /// # Errors
    /// Returns 400, listing every invalid parameter.
    pub fn finish(self) -> Result<(), Problem> {
        if self.problems.is_empty() {
            return Ok(());
        }
        Err(Problem::new(Code::BadParameter, "One or more query parameters are invalid.").with_errors(self.problems))
    }
}

/// Encodes a list position as an opaque cursor. A checksum lets mistyped cursors be rejected.
#[must_use]
pub fn encode_cursor(position: u64) -> String {
    let bytes = position.to_be_bytes();
    URL_SAFE_NO_PAD.encode([&bytes[..], &checksum(bytes)].concat())
}

/// Decodes a cursor into its position. Returns `None` if the cursor is malformed or its checksum is wrong.
#[must_use]
pub fn decode_cursor(cursor: &str) -> Option<u64> {
    let bytes: [u8; 10] = URL_SAFE_NO_PAD.decode(cursor).ok()?.try_into().ok()?;
    let mut position_bytes = [0; 8];
    position_bytes.copy_from_slice(&bytes[..8]);
    (checksum(position_bytes) == bytes[8..]).then(|| u64::from_be_bytes(position_bytes))
}

fn checksum(position: [u8; 8]) -> [u8; 2] {
    let hash = sha256([b"cursor".as_slice(), &position].concat());
    [hash[0], hash[1]]
}
