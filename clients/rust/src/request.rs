//! An arbitrary API request.

use std::time::Duration;

use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use reqwest::{Method, RequestBuilder, Url};
use serde_json::Value;

use crate::regions::Region;
use crate::{Client, Error};

/// An arbitrary API request, for [`Client::call`].
#[derive(Clone)]
#[must_use]
pub struct Request {
    method: Method,
    path: Path,
    headers: Vec<(String, String)>,
    query: Vec<(String, String)>,
    idempotency_key: Option<String>,
    body: Option<String>,
    pub(crate) is_idempotent: bool,
    timeout: Option<Duration>,
    /// How long the server may delay its response (long polling); added to the timeout.
    pub(crate) long_poll: Duration,
}

#[derive(Clone)]
enum Path {
    /// Unescaped segments after `/v1`.
    Segments(Vec<String>),
    /// Appended to the base URL as it is.
    Escaped(String),
}

impl Request {
    /// `path` holds the unescaped segments after `/v1`; the client escapes them.
    pub fn new(method: Method, path: &[&str]) -> Self {
        Self::with_path(method, Path::Segments(path.iter().map(|&part| part.to_owned()).collect()))
    }

    /// `path` is already escaped and may have a query, such as `/readyz?verbose` or a link in a response.
    pub fn from_path(method: Method, path: &str) -> Self {
        Self::with_path(method, Path::Escaped(path.to_owned()))
    }

    fn with_path(method: Method, path: Path) -> Self {
        Self {
            is_idempotent: method.is_idempotent(),
            method,
            path,
            headers: Vec::new(),
            query: Vec::new(),
            idempotency_key: None,
            body: None,
            timeout: None,
            long_poll: Duration::ZERO,
        }
    }

    pub fn query(mut self, name: &str, value: impl ToString) -> Self {
        self.query.push((name.to_owned(), value.to_string()));
        self
    }

    /// Sets the `Idempotency-Key` header, for endpoints that take one. This makes a `POST` retryable.
    pub fn key(mut self, key: &str) -> Self {
        self.idempotency_key = Some(key.to_owned());
        self.repeatable()
    }

    /// Marks a `POST` without a key, such as a search, as safe to retry. [`Client::call`] gives it a random key.
    pub fn repeatable(mut self) -> Self {
        self.is_idempotent = true;
        self
    }

    /// Whether the request may change something and has no `Idempotency-Key`.
    #[must_use]
    pub fn is_write_without_key(&self) -> bool {
        let has_header = self.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("idempotency-key"));
        !self.method.is_safe() && self.idempotency_key.is_none() && !has_header
    }

    /// Adds a header. Like the API key, it is also sent to a region that the request is redirected to.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Replaces the client's timeout for each attempt of this request.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    pub fn json(self, body: &Value) -> Self {
        self.json_text(body.to_string())
    }

    /// Sets `cursor` in the JSON body or, without one, in the query.
    pub(crate) fn with_cursor(mut self, cursor: &str) -> Self {
        if let Some(Value::Object(mut body)) = self.body.as_deref().and_then(|body| serde_json::from_str(body).ok()) {
            body.insert("cursor".to_owned(), cursor.into());
            return self.json(&Value::Object(body));
        }
        self.query.retain(|(name, _)| name != "cursor");
        self.query("cursor", cursor)
    }

    /// Sets a JSON body that is sent byte for byte, which keeps the precision of its numbers.
    pub fn json_text(mut self, body: String) -> Self {
        self.body = Some(body);
        self
    }

    fn url(&self, region: &Region) -> Result<Url, Error> {
        let mut url = region.url.clone();
        match &self.path {
            Path::Segments(segments) => {
                if segments.iter().any(|part| matches!(part.as_str(), "" | "." | "..")) {
                    return Err(Error::Usage("a path segment must not be empty, \".\" or \"..\"".to_owned()));
                }
                if let Ok(mut path) = url.path_segments_mut() {
                    path.pop_if_empty().push("v1").extend(segments);
                }
            }
            Path::Escaped(path) => {
                // Without the slash, the path could change the host that receives the API key.
                let joined = Url::parse(&format!("{}{path}", region.base_url())).ok().filter(|_| path.starts_with('/'));
                url = joined.ok_or_else(|| Error::Usage("a path must start with a slash".to_owned()))?;
            }
        }
        if !self.query.is_empty() {
            url.query_pairs_mut().extend_pairs(&self.query);
        }
        Ok(url)
    }
}

impl Client {
    /// Validates `request` and builds one attempt of it.
    pub(crate) fn prepare(&self, region: &Region, request: &Request) -> Result<RequestBuilder, Error> {
        let mut builder = self
            .http
            .request(request.method.clone(), request.url(region)?)
            .header(ACCEPT, "application/json")
            .timeout(request.timeout.unwrap_or(self.timeout).saturating_add(request.long_poll));
        if let Some(bearer) = &region.bearer {
            builder = builder.header(AUTHORIZATION, bearer.clone());
        }
        if let Some(key) = &request.idempotency_key {
            check_key(key)?;
            builder = builder.header("idempotency-key", key);
        }
        for (name, value) in &request.headers {
            let invalid = || Error::Usage(format!("the header {name} contains an invalid character"));
            let mut value = HeaderValue::try_from(value).map_err(|_| invalid())?;
            value.set_sensitive(true);
            builder = builder.header(HeaderName::try_from(name).map_err(|_| invalid())?, value);
        }
        if let Some(body) = &request.body {
            builder = builder.header(CONTENT_TYPE, "application/json").body(body.clone());
        }
        Ok(builder)
    }
}

/// Checks that an idempotency key is valid both in a header and in a batch.
pub(crate) fn check_key(key: &str) -> Result<(), Error> {
    let is_valid = (1..=255).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic());
    // The server strips quotes around a key in a header, but in a batch they would be part of the key.
    if is_valid && !key.starts_with('"') {
        return Ok(());
    }
    Err(Error::Usage(
        "an idempotency key must be 1 to 255 visible ASCII characters and must not start with a double quote"
            .to_owned(),
    ))
}
