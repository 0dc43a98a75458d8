//! The URL of a `fetch` step. Its values cannot change its host, or leave their path segment or query parameter.

use super::evaluator::{EvaluationError, Evaluator};
use super::run::RunError;
use super::steps::mentions;

const MAX_URL_BYTES: usize = 4_096;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UrlTemplate {
    /// The ids of the endpoints that may sign the request, in the order of preference: the step's `endpoint`, or else
    /// the host with and without its port. Never empty.
    pub endpoint_ids: Vec<String>,
    prefix: String,
    /// Each `{{ … }}`, with the text that follows it.
    values: Vec<(String, String)>,
}

impl UrlTemplate {
    pub(super) fn parse(text: &str, endpoint: Option<&str>) -> Result<Self, &'static str> {
        let mut parts = text.split("{{");
        let prefix = parts.next().unwrap_or_default().to_owned();
        let mut values = Vec::new();
        for part in parts {
            let (expression, rest) = part.split_once("}}").ok_or("has `{{` without `}}`")?;
            values.push((["{{", expression, "}}"].concat(), rest.to_owned()));
        }
        let endpoint_ids = match endpoint {
            Some(id) if prefix.starts_with('/') => vec![id.to_owned()],
            Some(_) => return Err("must be a path that starts with `/`, because the step has an `endpoint`"),
            None => host_ids(&prefix, !values.is_empty())?,
        };
        let mut characters = prefix.chars().chain(values.iter().flat_map(|(_, text)| text.chars()));
        if !characters.all(|c| c.is_ascii_alphanumeric() || "-._~:/?[]@!$&'()*+,;=%".contains(c)) {
            return Err("has a character that must be percent-encoded, such as a space or `#`");
        }
        Ok(Self { endpoint_ids, prefix, values })
    }

    /// Returns the URL with `1` for every value.
    #[must_use]
    pub fn sample(&self) -> String {
        self.values.iter().fold(self.prefix.clone(), |url, (_, text)| url + "1" + text)
    }

    #[must_use]
    pub fn reads_actor(&self) -> bool {
        self.expressions().any(|expression| mentions(expression, "actor"))
    }

    pub(super) fn expressions(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|(expression, _)| expression.as_str())
    }

    pub(super) fn render(&self, evaluator: &dyn Evaluator) -> Result<String, EvaluationError> {
        let invalid = |problem: String| Err(EvaluationError::new(RunError::InvalidValue, problem));
        let mut url = self.prefix.clone();
        for (expression, text) in &self.values {
            url.extend(evaluator.text(expression)?.bytes().take(MAX_URL_BYTES).map(percent_encode));
            url.push_str(text);
            if url.len() > MAX_URL_BYTES {
                return invalid(format!("the URL is longer than {MAX_URL_BYTES} bytes"));
            }
        }
        // Some servers decode a path before they resolve its dot segments.
        let path = url.split('?').next().unwrap_or_default().to_ascii_lowercase();
        let path = path.replace("%2e", ".").replace("%2f", "/").replace("%5c", "/");
        if path.split(['/', ';']).any(|segment| matches!(segment, "." | "..")) {
            return invalid("the URL's path has a `.` or `..` segment".to_owned());
        }
        Ok(url)
    }
}

fn host_ids(prefix: &str, has_values: bool) -> Result<Vec<String>, &'static str> {
    let rest = prefix.strip_prefix("https://").or(prefix.strip_prefix("http://"));
    let rest = rest.ok_or("must start with https://, unless the step has an `endpoint`")?;
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    if authority == rest && has_values {
        return Err("can have values only in its path and query");
    }
    let host =
        authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(authority, |(host, _)| host);
    if host.is_empty() || host.contains('@') || host.contains(':') && !host.ends_with(']') {
        return Err("must have a host and optionally a port, without a user or password");
    }
    let mut ids = vec![authority.to_ascii_lowercase(), host.to_ascii_lowercase()];
    ids.dedup();
    Ok(ids)
}

fn percent_encode(byte: u8) -> String {
    if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
        char::from(byte).into()
    } else {
        format!("%{byte:02X}")
    }
}
