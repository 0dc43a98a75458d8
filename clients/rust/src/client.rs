//! The HTTP client: sends a request, retries it and follows redirects to its home region.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use reqwest::{Method, redirect};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::json;

use crate::regions::{Region, Regions};
use crate::system::{random_bytes, to_hex};
use crate::warnings::{Warning, WarningReporter};
use crate::{Accepted, Answer, Cancellation, Error, Intent, Notification, Request, Retry};

/// A Belfry API client. Cheap to clone; clones share their connections. Needs a Tokio runtime.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) http: reqwest::Client,
    pub(crate) regions: Arc<Regions>,
    /// The region that each call is sent to first.
    pub(crate) start_region: Region,
    pub(crate) retry: Retry,
    pub(crate) timeout: Duration,
    idempotency_key: Option<String>,
    pub(crate) warnings: Arc<WarningReporter>,
}

#[must_use]
pub struct Builder {
    primary_region: Result<Region, Error>,
    additional_regions: Vec<Result<Region, Error>>,
    root_certificates: Vec<Vec<u8>>,
    retry: Retry,
    timeout: Duration,
    connect_timeout: Option<Duration>,
    on_warning: fn(&Warning),
}

impl Builder {
    fn new(primary_region: Result<Region, Error>) -> Self {
        Self {
            primary_region,
            additional_regions: Vec::new(),
            root_certificates: Vec::new(),
            retry: Retry::default(),
            timeout: Duration::from_secs(30),
            connect_timeout: None,
            on_warning: |warning| log::warn!("Belfry: {warning}"),
        }
    }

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

    /// Limits the part of each attempt that is spent connecting.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = Some(timeout);
        self
    }

    /// Calls `handler` for the first warning with each code. By default, it is logged through the `log` crate.
    pub fn on_warning(mut self, handler: fn(&Warning)) -> Self {
        self.on_warning = handler;
        self
    }

    /// # Errors
    /// A URL, an API key or a root certificate is invalid.
    pub fn build(self) -> Result<Client, Error> {
        let regions = Regions {
            primary: self.primary_region?,
            additional: self.additional_regions.into_iter().collect::<Result<_, _>>()?,
        };
        let mut http = reqwest::Client::builder();
        if let Some(timeout) = self.connect_timeout {
            http = http.connect_timeout(timeout);
        }
        // Bypass the environment's proxy for loopback: the proxy would send local traffic over the network unencrypted.
        let http = if regions.primary.bypasses_proxy() { http.no_proxy() } else { http }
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
            idempotency_key: None,
            warnings: Arc::new(WarningReporter::new(self.on_warning)),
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
    #[expect(deprecated, reason = "the provider that replaces it builds aws-lc, a much larger C library")]
    let config = rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().map_err(|error| Error::Usage(error.to_string()))?;
    Ok(config.with_root_certificates(roots).with_no_client_auth())
}

impl Client {
    pub fn builder(url: &str, api_key: &str) -> Builder {
        Builder::new(Region::new(url, api_key))
    }

    /// Like [`Self::builder`], but sends no API key: for health checks, or for credentials set with [`Request::header`].
    pub fn builder_without_key(url: &str) -> Builder {
        Builder::new(Region::without_key(url))
    }

    /// Returns a client that sends its calls to another region first, such as the one in [`Accepted::home`].
    ///
    /// # Errors
    /// The client is not allowed to contact that region.
    pub fn at(&self, home: &str) -> Result<Self, Error> {
        Ok(Self { start_region: self.regions.resolve(home)?, ..self.clone() })
    }

    /// Returns a client whose writes carry `key` instead of a random idempotency key, so that a task which runs again does
    /// not cancel, withdraw or delete what came after its first run. Sends keep their own keys.
    #[must_use]
    pub fn with_key(&self, key: &str) -> Self {
        Self { idempotency_key: Some(key.to_owned()), ..self.clone() }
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
        let response = self.call(&Request::new(Method::POST, &["notifications"]).key(key).json_text(body)).await?;
        let replayed = response.replayed();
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
        let request = &*self.add_key(request)?;
        let mut region = self.start_region.clone();
        let mut redirect_count = 0;
        let mut retry_count = 0;
        loop {
            let backoff = |attempt: Result<&Answer, &Error>| {
                let error = match attempt {
                    Ok(answer) => answer.problem()?.into(),
                    Err(error) => error.clone(),
                };
                let delay = self.retry.next_delay(retry_count + 1, &error, request.is_idempotent)?;
                retry_count += 1;
                Some(delay)
            };
            let answer = self.call_region(&region, request, backoff).await?;
            let Some(problem) = answer.problem() else { return Ok(answer) };
            let Some(target) = problem.redirect_target() else { return Err(problem.into()) };
            region = self.regions.follow_redirect(target, redirect_count)?;
            redirect_count += 1;
        }
    }

    /// Gives a write that may be retried one key for all its attempts. The prefix lets the server forget it after an hour.
    fn add_key<'r>(&self, request: &'r Request) -> Result<Cow<'r, Request>, Error> {
        let key = match &self.idempotency_key {
            Some(key) if request.is_write_without_key() => key.clone(),
            None if request.is_write_without_key() && request.is_idempotent => {
                let random = random_bytes::<16>().map_err(|error| Error::Usage(error.to_string()))?;
                format!("belfry-retry-{}", to_hex(&random))
            }
            _ => return Ok(Cow::Borrowed(request)),
        };
        Ok(Cow::Owned(request.clone().key(&key)))
    }

    /// Sends a request under your own retry policy, follows no redirect, and returns a response of any status. After
    /// each attempt, `retry_delay` returns the time to wait before the next one, or `None` to stop.
    ///
    /// # Errors
    /// The request is invalid, or the last attempt received no complete response.
    pub async fn call_raw(
        &self,
        request: &Request,
        retry_delay: impl FnMut(Result<&Answer, &Error>) -> Option<Duration>,
    ) -> Result<Answer, Error> {
        self.call_region(&self.start_region, request, retry_delay).await
    }

    async fn call_region(
        &self,
        region: &Region,
        request: &Request,
        mut retry_delay: impl FnMut(Result<&Answer, &Error>) -> Option<Duration>,
    ) -> Result<Answer, Error> {
        loop {
            let attempt = Answer::receive(self.prepare(region, request)?, region).await;
            if let Ok(answer) = &attempt {
                self.warnings.report(answer);
            }
            let Some(delay) = retry_delay(attempt.as_ref()) else { return attempt };
            tokio::time::sleep(delay).await;
        }
    }
}
