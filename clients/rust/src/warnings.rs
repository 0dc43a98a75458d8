//! Reads the `Belfry-Warning` response header, and reports each code once.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Mutex, PoisonError};

use crate::Answer;

/// Bounds memory if a server sends ever new codes.
const MAX_REPORTED_CODES: usize = 256;

/// Says that a request succeeded, but probably does not do what you want.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Warning {
    /// A stable name, such as `content_not_rendered`.
    pub code: String,
    /// What is wrong, and how to fix it.
    pub message: String,
}

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ({})", self.message, self.code)
    }
}

impl Answer {
    /// Returns the response's warnings, including those with a code that the client has already reported.
    #[must_use]
    pub fn warnings(&self) -> Vec<Warning> {
        let lines = self.headers.get_all("belfry-warning").iter().filter_map(|line| line.to_str().ok());
        lines.flat_map(|line| split_outside_quotes(line, ',')).filter_map(parse_warning).collect()
    }
}

fn split_outside_quotes(text: &str, separator: char) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let is_separator = move |character: char| {
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        character == separator && !is_quoted
    };
    text.split(is_separator).map(str::trim)
}

fn parse_warning(member: &str) -> Option<Warning> {
    let mut parts = split_outside_quotes(member, ';');
    let code = parts.next()?.to_owned();
    // An RFC 8941 string is also a JSON string.
    let message = serde_json::from_str(parts.find_map(|part| part.strip_prefix("message="))?).ok()?;
    Some(Warning { code, message })
}

#[derive(Debug)]
pub(crate) struct WarningReporter {
    handler: fn(&Warning),
    reported_codes: Mutex<BTreeSet<String>>,
}

impl WarningReporter {
    pub fn new(handler: fn(&Warning)) -> Self {
        Self { handler, reported_codes: Mutex::default() }
    }

    pub fn report(&self, answer: &Answer) {
        answer.warnings().iter().filter(|warning| self.is_new(&warning.code)).for_each(self.handler);
    }

    fn is_new(&self, code: &str) -> bool {
        let mut codes = self.reported_codes.lock().unwrap_or_else(PoisonError::into_inner);
        codes.len() < MAX_REPORTED_CODES && codes.insert(code.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use reqwest::header::HeaderMap;

    use super::*;

    #[test]
    fn separate_and_joined_warnings_are_reported_once_per_code() {
        static REPORTED: Mutex<Vec<String>> = Mutex::new(Vec::new());
        let mut headers = HeaderMap::new();
        for line in [r#"a; message="x, \"y; z\\", b;new=1;message="w""#, r#"broken; message=""#, r#"c; message="v""#] {
            headers.append("belfry-warning", line.parse().unwrap());
        }
        let answer = Answer { status: 202, headers, body: Vec::new(), home: String::new() };
        let reporter = WarningReporter::new(|warning| REPORTED.lock().unwrap().push(warning.to_string()));
        reporter.report(&answer);
        reporter.report(&answer);
        assert_eq!(*REPORTED.lock().unwrap(), [r#"x, "y; z\ (a)"#, "w (b)", "v (c)"]);
    }
}
