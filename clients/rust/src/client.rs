//! The HTTP client: sends a request, retries it and follows redirects to its home region.

use std::sync::Arc;
use std::time::Duration;

use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderMap};
use reqwest::{Method, redirect};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::regions::{Region, Regions};
use crate::{Accepted, Cancellation, Error, Intent, Notification, Problem, Retry, retry};

/// Maximum response size. The largest expected response is an outbox page of large emails.
const MAX_RESPONSE_BYTES: usize = 256 << 20;

/// A Belfry API client. Cheap to clone; clones share their connections. Needs a Tokio runtime.
#[derive(Clone, Debug)]
pub struct Client {
    http: reqwest::Client,
    pub(crate) regions: Arc<Regions>,
    /// The region that each call is sent to first.
    pub(crate) start_region: Region,
    pub(crate) retry: Retry,
    timeout: Duration,
}

#[must_use]
pub struct Builder {
    primary_region: Result<Region, Error>,
    additional_regions: Vec<Result<Region, Error>>,
    root_certificates: Vec<Vec<u8>>,
    retry: Retry,
    timeout: Duration,
}

impl Builder {
    /// Adds another region ("home") and its API key. Once any region is added, the client contacts only configured
    /// regions. Otherwise it follows redirects to any `https` URL, using the original API key.
    pub fn home(mut self, url: &str, api_key: &str) -> Self {
        self.additional_regions.push(Region::new(url, api_key));
        self
    }

    /// Adds root certificates to trust in addition to the system's.
    pub fn trust(mut self, pem: &[u8]) -> Self {
        self.root_certificates.push(pem.to_vec());
        self
    }

    pub fn retry(mut self, retry: Retry) -> Self {
        self.retry = retry;
        self
    }

    /// Sets the timeout for each attempt. Defaults to 30 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// # Errors
    /// A URL, an API key or a root certificate is invalid.
    pub fn build(self) -> Result<Client, Error> {
        let regions = Regions {
            primary: self.primary_region?,
            additional: self.additional_regions.into_iter().collect::<Result<_, _>>()?,
        };
        let http = reqwest::Client::builder();
        // Bypass the environment's proxy for loopback: the proxy would send local traffic over the network unencrypted.
        let http = if regions.primary.is_loopback() { http.no_proxy() } else { http }
            .tls_backend_preconfigured(tls_config(&self.root_certificates)?)
            .redirect(redirect::Policy::none())
            .user_agent(concat!("belfry-client/", env!("CARGO_PKG_VERSION")))
            .build()
            .map_err(|error| Error::Usage(format!("failed to build the HTTP client: {error}")))?;
        Ok(Client {
            http,
            start_region: regions.primary.clone(),
            regions: Arc::new(regions),
            retry: self.retry,
            timeout: self.timeout,
        })
    }
}

/// Builds the TLS configuration with an explicit crypto provider, leaving the process-wide default to the application.
fn tls_config(extra_roots: &[Vec<u8>]) -> Result<rustls::ClientConfig, Error> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    for pem in extra_roots {
        let (added_count, _) = roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem).flatten());
        if added_count == 0 {
            return Err(Error::Usage("trust: expected certificates in PEM format".to_owned()));
        }
    }
    let config = rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().map_err(|error| Error::Usage(error.to_string()))?;
    Ok(config.with_root_certificates(roots).with_no_client_auth())
}

/// An arbitrary API request, for [`Client::call`].
#[derive(Clone)]
#[must_use]
pub struct Request {
    method: Method,
    path_segments: Vec<String>,
    query: Vec<(String, String)>,
    idempotency_key: Option<String>,
    body: Option<String>,
    is_idempotent: bool,
    /// How long the server may delay its response (long polling); added to the timeout.
    pub(crate) long_poll: Duration,
}

impl Request {
    /// `path` holds the unescaped segments after `/v1`; the client escapes them.
    pub fn new(method: Method, path: &[&str]) -> Self {
        let (is_idempotent, path) = (method.is_idempotent(), path.iter().map(|&part| part.to_owned()).collect());
        Self {
            method,
            path_segments: path,
            query: Vec::new(),
            idempotency_key: None,
            body: None,
            is_idempotent,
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

    /// Marks a `POST` without a key, such as a search, as idempotent and therefore safe to retry.
    pub fn repeatable(mut self) -> Self {
        self.is_idempotent = true;
        self
    }

    pub fn json(self, body: &Value) -> Self {
        self.raw_body(body.to_string())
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

    fn raw_body(mut self, body: String) -> Self {
        self.body = Some(body);
        self
    }
}

/// A successful (2xx) HTTP response.
#[derive(Debug)]
#[non_exhaustive]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
    /// URL of the region that responded.
    pub home: String,
}

impl Answer {
    /// # Errors
    /// The body cannot be deserialized as `T`.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        // Omit serde's error message, because it quotes values from the body, which may be personal data.
        serde_json::from_slice(&self.body)
            .map_err(|error| Error::Unreadable(format!("unexpected JSON at column {}", error.column())))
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

impl Client {
    pub fn builder(url: &str, api_key: &str) -> Builder {
        let (retry, timeout) = (Retry::default(), Duration::from_secs(30));
        Builder {
            primary_region: Region::new(url, api_key),
            additional_regions: Vec::new(),
            root_certificates: Vec::new(),
            retry,
            timeout,
        }
    }

    /// Returns a client that sends its calls to another region first, such as the one in [`Accepted::home`].
    ///
    /// # Errors
    /// The client is not allowed to contact that region.
    pub fn at(&self, home: &str) -> Result<Self, Error> {
        Ok(Self { start_region: self.regions.resolve(home)?, ..self.clone() })
    }

    /// Sends a notification. `key` identifies the intent, such as `order-42/shipped`, and must be the same on every
    /// retry, from any caller.
    ///
    /// # Errors
    /// After any error it is safe to send the same intent again under the same key.
    pub async fn send(&self, key: &str, intent: &Intent) -> Result<Accepted, Error> {
        self.send_raw(key, intent.to_json()).await
    }

    pub(crate) async fn send_raw(&self, key: &str, body: String) -> Result<Accepted, Error> {
        let response = self.call(&Request::new(Method::POST, &["notifications"]).key(key).raw_body(body)).await?;
        let replayed = response.headers.get("idempotency-replayed").is_some_and(|value| value == "true");
        let accepted = response.json()?;
        Ok(Accepted { replayed, home: response.home, ..accepted })
    }

    /// # Errors
    /// Same as [`Self::call`]. The code is also `not_found` if the notification is in another region: see [`Self::at`].
    pub async fn read(&self, id: &str) -> Result<Notification, Error> {
        self.call(&Request::new(Method::GET, &["notifications", id])).await?.json()
    }

    /// # Errors
    /// Same as [`Self::read`].
    pub async fn cancel(&self, id: &str, why: &str) -> Result<Cancellation, Error> {
        let request = Request::new(Method::POST, &["notifications", id, "cancel"]).repeatable();
        self.call(&request.json(&json!({ "why": why }))).await?.json()
    }

    /// Sends an arbitrary request, with the same retries and region redirects as the other methods.
    ///
    /// # Errors
    /// The call did not end in a 2xx response.
    pub async fn call(&self, request: &Request) -> Result<Answer, Error> {
        request.idempotency_key.as_deref().map(check_key).transpose()?;
        if request.path_segments.iter().any(|part| matches!(part.as_str(), "" | "." | "..")) {
            return Err(Error::Usage("a path segment must not be empty, \".\" or \"..\"".to_owned()));
        }
        let (mut region, mut redirect_count, mut failure_count) = (self.start_region.clone(), 0, 0);
        loop {
            let error = match self.send_once(&region, request).await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            if let Some(target) = error.problem().and_then(Problem::redirect_target) {
                region = self.regions.follow_redirect(target, redirect_count)?;
                redirect_count += 1;
                continue;
            }
            failure_count += 1;
            let Some(delay) = self.retry.next_delay(failure_count, &error, request.is_idempotent) else {
                return Err(error);
            };
            tokio::time::sleep(delay).await;
        }
    }

    async fn send_once(&self, region: &Region, request: &Request) -> Result<Answer, Error> {
        let mut url = region.url.clone();
        if let Ok(mut path) = url.path_segments_mut() {
            path.pop_if_empty().push("v1").extend(&request.path_segments);
        }
        if !request.query.is_empty() {
            url.query_pairs_mut().extend_pairs(&request.query);
        }
        let mut builder = self
            .http
            .request(request.method.clone(), url)
            .header(AUTHORIZATION, region.bearer.clone())
            .header(ACCEPT, "application/json")
            .timeout(self.timeout.saturating_add(request.long_poll));
        if let Some(key) = &request.idempotency_key {
            builder = builder.header("idempotency-key", key);
        }
        if let Some(body) = &request.body {
            builder = builder.header(CONTENT_TYPE, "application/json").body(body.clone());
        }
        let mut response = builder.send().await?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            if body.len() + chunk.len() > MAX_RESPONSE_BYTES {
                return Err(Error::Unreadable("the body is larger than 256 MiB".to_owned()));
            }
            body.extend_from_slice(&chunk);
        }
        let (status, headers) = (response.status(), std::mem::take(response.headers_mut()));
        if status.is_success() {
            return Ok(Answer { status: status.as_u16(), headers, body, home: region.base_url().to_owned() });
        }
        let problem: Problem = serde_json::from_slice(&body).unwrap_or_default();
        Err(Problem { status: status.as_u16(), retry_after: retry::parse_retry_after(&headers), ..problem }.into())
    }
}
