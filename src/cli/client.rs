//! HTTP client that the commands use to call the API. Every failure carries the matching exit code.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use belfry_core::text::file;
use clap::Args;
use reqwest::{Method, Response, StatusCode};
use secrecy::{ExposeSecret, SecretString};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::exit::{CommandError, Exit};
use super::local::LocalDir;
use crate::config::Config;

mod hints;
mod upload;

pub use hints::shell_quote;

/// The server's address and API key.
#[derive(Args, Clone, Default)]
pub struct ServerArgs {
    /// Server URL; defaults to the server running on this machine
    #[arg(long, env = "BELFRY_SERVER", value_name = "URL")]
    server: Option<String>,
    /// File containing an API key; defaults to BELFRY_API_KEY, or the key that `serve` saved on this machine
    #[arg(long, value_name = "FILE")]
    api_key_file: Option<PathBuf>,
    /// Set only through the environment: on a command line, every user of the machine could read it
    #[arg(long, env = "BELFRY_API_KEY", hide = true, hide_env_values = true)]
    api_key: Option<String>,
}

impl ServerArgs {
    /// Whether a server was given explicitly instead of being discovered on this machine.
    #[must_use]
    pub const fn is_explicit(&self) -> bool {
        self.server.is_some()
    }

    /// Returns the flags that point a suggested follow-up command at the same server.
    #[must_use]
    pub fn to_flags(&self) -> String {
        let server_flag = self.server.iter().map(|url| format!(" --server {}", shell_quote(url)));
        let key_file_flag =
            self.api_key_file.iter().map(|path| format!(" --api-key-file {}", shell_quote(&path.to_string_lossy())));
        server_flag.chain(key_file_flag).collect()
    }
}

pub struct Client {
    http: reqwest::Client,
    base_url: String,
    /// The configured listen address. Tried if `base_url`, which an earlier `serve` saved, refuses the connection.
    fallback_url: Option<String>,
    /// Set once a connection to the primary URL has failed.
    use_fallback: AtomicBool,
    /// Whether the notice about waiting to retry has been printed.
    retry_notice_printed: AtomicBool,
    api_key: Option<SecretString>,
}

/// Timeouts for a request, including connection setup.
#[derive(Clone, Copy)]
pub enum TimeoutProfile {
    Long,
    /// For probing a server that may hang.
    Short,
}

impl TimeoutProfile {
    /// Returns the connect timeout and the total timeout.
    const fn timeouts(self) -> (Duration, Duration) {
        match self {
            Self::Long => (Duration::from_secs(5), Duration::from_secs(60)),
            Self::Short => (Duration::from_secs(1), Duration::from_secs(3)),
        }
    }
}

/// Longest `Retry-After` that a command waits for; a longer one is reported to the user instead.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);
/// Maximum number of retries after a 503. Retries after a 429 are unlimited.
const MAX_UNAVAILABLE_RETRIES: usize = 5;

/// An HTTP response with any status.
#[derive(Debug)]
pub struct ApiResponse {
    pub status: StatusCode,
    /// The `Retry-After` header, which is given in seconds.
    retry_after: Option<Duration>,
    /// Whether the response had `Idempotency-Replayed: true`.
    pub replayed: bool,
    pub body: Value,
    /// The raw response body.
    pub text: String,
}

impl Client {
    /// Creates a client for the server in `args`, or else for the one on this machine.
    ///
    /// # Errors
    /// The key file cannot be read, or TLS cannot be initialized.
    pub fn discover(args: &ServerArgs, config: &Config) -> Result<Self, CommandError> {
        Self::discover_with_timeouts(args, config, TimeoutProfile::Long)
    }

    /// # Errors
    /// Same as [`Self::discover`].
    pub fn discover_with_timeouts(
        args: &ServerArgs,
        config: &Config,
        timeouts: TimeoutProfile,
    ) -> Result<Self, CommandError> {
        let local_dir = LocalDir::from_config(config);
        let local_url = local_dir.read_server_url().unwrap_or_else(|| listener_url(config));
        let base_url = args.server.clone().unwrap_or_else(|| local_url.clone()).trim_end_matches('/').to_owned();
        if !["http://", "https://"].iter().any(|scheme| base_url.starts_with(scheme)) {
            let message =
                format!("--server (or BELFRY_SERVER): must start with http:// or https://, such as http://{base_url}");
            return Err(CommandError::new(Exit::Usage, message));
        }
        let api_key = match &args.api_key_file {
            Some(path) => {
                let text = file::read(path, file::MAX_SMALL_FILE_BYTES).map_err(|error| {
                    CommandError::new(Exit::Usage, format!("--api-key-file {}: {error}", path.display()))
                })?;
                let api_key = text.trim();
                if api_key.is_empty() || !api_key.bytes().all(|byte| byte.is_ascii_graphic()) {
                    let message = format!("--api-key-file {}: the file does not contain an API key", path.display());
                    return Err(CommandError::new(Exit::Usage, message));
                }
                Some(api_key.to_owned())
            }
            // The locally saved key is for the local server only and must never be sent to another.
            None => {
                let is_local = base_url == local_url.trim_end_matches('/');
                let bootstrap_key = || config.bootstrap_key.as_ref().map(|api_key| api_key.expose_secret().to_owned());
                args.api_key
                    .clone()
                    .or_else(|| if is_local { bootstrap_key().or_else(|| local_dir.read_key()) } else { None })
            }
        };
        let fallback_url =
            Some(listener_url(config)).filter(|fallback_url| args.server.is_none() && *fallback_url != base_url);
        Ok(Self { fallback_url, ..Self::with_timeouts(&base_url, api_key, timeouts)? })
    }

    /// # Errors
    /// TLS cannot be initialized.
    pub fn new(base_url: &str, api_key: Option<String>) -> Result<Self, CommandError> {
        Self::with_timeouts(base_url, api_key, TimeoutProfile::Long)
    }

    fn with_timeouts(base_url: &str, api_key: Option<String>, timeouts: TimeoutProfile) -> Result<Self, CommandError> {
        install_crypto_provider();
        let (connect_timeout, total_timeout) = timeouts.timeouts();
        let mut builder = reqwest::Client::builder()
            .connect_timeout(connect_timeout)
            .timeout(total_timeout)
            .redirect(reqwest::redirect::Policy::none());
        if is_loopback(base_url) {
            builder = builder.no_proxy();
        }
        let http = builder.build().map_err(|error| CommandError::new(Exit::Failed, root_cause(&error)))?;
        let [use_fallback, retry_notice_printed] = [AtomicBool::new(false), AtomicBool::new(false)];
        Ok(Self {
            http,
            base_url: base_url.to_owned(),
            fallback_url: None,
            use_fallback,
            retry_notice_printed,
            api_key: api_key.map(SecretString::from),
        })
    }

    #[must_use]
    pub fn base_url(&self) -> &str {
        match &self.fallback_url {
            Some(fallback_url) if self.use_fallback.load(Ordering::Relaxed) => fallback_url,
            _ => &self.base_url,
        }
    }

    #[must_use]
    pub const fn has_key(&self) -> bool {
        self.api_key.is_some()
    }

    /// # Errors
    /// The server is unavailable.
    pub async fn delete(&self, path: &str) -> Result<ApiResponse, CommandError> {
        self.call(Method::DELETE, path, None, None).await
    }

    /// # Errors
    /// The server is unavailable.
    pub async fn get(&self, path: &str) -> Result<ApiResponse, CommandError> {
        self.call(Method::GET, path, None, None).await
    }

    /// Makes an idempotent call and retries it while the server responds with `Retry-After`. Used by commands that make
    /// many calls, which a rate limit would otherwise interrupt.
    ///
    /// # Errors
    /// The server is unavailable.
    pub async fn with_retries<F>(&self, call: impl Fn() -> F) -> Result<ApiResponse, CommandError>
    where
        F: Future<Output = Result<ApiResponse, CommandError>>,
    {
        let mut unavailable_count = 0;
        loop {
            let response = call().await?;
            unavailable_count += usize::from(response.status == StatusCode::SERVICE_UNAVAILABLE);
            match response.retry_delay().filter(|_| unavailable_count <= MAX_UNAVAILABLE_RETRIES) {
                Some(delay) => {
                    // Print a notice once: under a low rate limit, an import can wait for minutes and look stuck.
                    if !self.retry_notice_printed.swap(true, Ordering::Relaxed) {
                        eprintln!(
                            "retrying every {} s: the server returned {}",
                            delay.as_secs().max(1),
                            response.status
                        );
                    }
                    tokio::time::sleep(delay).await;
                }
                None => return Ok(response),
            }
        }
    }

    /// # Errors
    /// The server is unavailable.
    pub async fn put(&self, path: &str, body: String) -> Result<ApiResponse, CommandError> {
        self.call(Method::PUT, path, None, Some(body)).await
    }

    /// Posts JSON. `idempotency_key` is sent verbatim in the header.
    ///
    /// # Errors
    /// The server is unavailable.
    pub async fn post(
        &self,
        path: &str,
        idempotency_key: Option<&str>,
        body: String,
    ) -> Result<ApiResponse, CommandError> {
        self.call(Method::POST, path, idempotency_key, Some(body)).await
    }

    /// Sends a request and reads its response. Switches to `fallback_url` if the connection to `base_url` fails.
    async fn call(
        &self,
        method: Method,
        path: &str,
        idempotency_key: Option<&str>,
        body: Option<String>,
    ) -> Result<ApiResponse, CommandError> {
        let result = self.send(method.clone(), path, idempotency_key, body.clone()).await;
        let response = match result {
            // The connection failed, so nothing was sent and the fallback URL is safe to try.
            Err(error)
                if error.is_connect() && self.fallback_url.is_some() && !self.use_fallback.load(Ordering::Relaxed) =>
            {
                self.use_fallback.store(true, Ordering::Relaxed);
                let fallback_result = self.send(method, path, idempotency_key, body).await;
                fallback_result.map_err(|fallback_error| {
                    // If the fallback is unreachable too, the error for the saved address is more informative.
                    let both_unreachable = fallback_error.is_connect();
                    self.use_fallback.store(!both_unreachable, Ordering::Relaxed);
                    self.transport_error(if both_unreachable { &error } else { &fallback_error })
                })?
            }
            result => result.map_err(|error| self.transport_error(&error))?,
        };
        self.read_response(response).await
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        idempotency_key: Option<&str>,
        body: Option<String>,
    ) -> reqwest::Result<Response> {
        let mut request = self.http.request(method, format!("{}{path}", self.base_url()));
        if let Some(key) = &self.api_key {
            request = request.bearer_auth(key.expose_secret());
        }
        if let Some(key) = idempotency_key {
            request = request.header("Idempotency-Key", key);
        }
        if let Some(body) = body {
            request = request.header("Content-Type", "application/json").body(body);
        }
        request.send().await
    }

    async fn read_response(&self, response: Response) -> Result<ApiResponse, CommandError> {
        let status = response.status();
        let header = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
        let replayed = header("Idempotency-Replayed") == Some("true");
        let retry_after = header("Retry-After").and_then(|text| text.parse().ok()).map(Duration::from_secs);
        let text = response.text().await.map_err(|error| self.transport_error(&error))?;
        let body = serde_json::from_str(&text).unwrap_or(Value::Null);
        Ok(ApiResponse { status, retry_after, replayed, body, text })
    }

    fn transport_error(&self, error: &reqwest::Error) -> CommandError {
        if error.is_builder() {
            return CommandError::new(
                Exit::Usage,
                format!("{} is not a valid server URL: {}", self.base_url(), root_cause(error)),
            );
        }
        CommandError::new(
            Exit::RetryLater,
            format!("no response from {} ({}). Is `belfry serve` running?", self.base_url(), root_cause(error)),
        )
    }
}

impl ApiResponse {
    fn retry_delay(&self) -> Option<Duration> {
        let is_retryable = [StatusCode::TOO_MANY_REQUESTS, StatusCode::SERVICE_UNAVAILABLE].contains(&self.status);
        self.retry_after.filter(|delay| is_retryable && *delay <= MAX_RETRY_AFTER)
    }

    /// Returns the response if its status is 2xx.
    ///
    /// # Errors
    /// The server's error response as text, with the exit code for its status.
    pub fn error_for_status(self) -> Result<Self, CommandError> {
        self.error_for_status_with_flags(&|_| None)
    }

    /// Like [`Self::error_for_status`], but reports invalid request fields by the flag that `flag_for_pointer` maps
    /// them to.
    ///
    /// # Errors
    /// Same as [`Self::error_for_status`].
    pub fn error_for_status_with_flags(
        self,
        flag_for_pointer: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, CommandError> {
        if self.status.is_success() {
            return Ok(self);
        }
        let exit = match self.status {
            StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::TOO_MANY_REQUESTS
            | StatusCode::BAD_GATEWAY
            | StatusCode::GATEWAY_TIMEOUT
            | StatusCode::REQUEST_TIMEOUT => Exit::RetryLater,
            // Invalid input is a usage error, whether the CLI or the server detects it.
            StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE | StatusCode::UNPROCESSABLE_ENTITY => Exit::Usage,
            _ => Exit::Failed,
        };
        let message = self.format_problem(flag_for_pointer);
        Err(CommandError { exit, message, problem: Some(self.body).filter(Value::is_object) })
    }

    /// Deserializes the body; `description` names the expected content in the error message.
    ///
    /// # Errors
    /// The body does not match `T`.
    pub fn parse<T: DeserializeOwned>(&self, description: &str) -> Result<T, CommandError> {
        serde_json::from_str(&self.text).map_err(|_| {
            CommandError::new(
                Exit::Failed,
                format!("the server's response cannot be parsed as {description}; is it a Belfry server?"),
            )
        })
    }

    /// Formats an RFC 9457 problem as text, with one line per invalid field.
    fn format_problem(&self, flag_for_pointer: &dyn Fn(&str) -> Option<String>) -> String {
        let string_field = |key: &str| self.body[key].as_str();
        let mut text =
            format!("{}: {}", self.status.as_u16(), string_field("title").unwrap_or("the server rejected the request"));
        if let Some(detail) = string_field("detail") {
            text.push_str(&format!(". {detail}"));
        }
        for field_error in self.body["errors"].as_array().into_iter().flatten() {
            let string_field = |key: &str| field_error[key].as_str().unwrap_or_default();
            let pointer = string_field("pointer");
            let location = flag_for_pointer(pointer).unwrap_or_else(|| pointer.to_owned());
            // A label that ends in a space forms one sentence with the detail, so it gets no colon.
            let location =
                if location.is_empty() || location.ends_with(' ') { location } else { format!("{location}: ") };
            text.push_str(&format!("\n  {location}{}", string_field("detail")));
        }
        text + &hints::advice_for_problem(self.status, &self.body)
    }
}

/// Returns the URL at which a server with this configuration is reachable from the same machine.
fn listener_url(config: &Config) -> String {
    let mut listen_address = config.http.listen;
    if listen_address.ip().is_unspecified() {
        let loopback = match listen_address.ip() {
            IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::LOCALHOST),
            IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::LOCALHOST),
        };
        listen_address.set_ip(loopback);
    }
    format!("http://{listen_address}")
}

fn is_loopback(base_url: &str) -> bool {
    let Ok(url) = reqwest::Url::parse(base_url) else { return false };
    url.host_str().is_some_and(|host| {
        matches!(host, "localhost" | "localhost.")
            || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    })
}

/// Returns the message of the innermost cause, such as "connection refused".
fn root_cause(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    cause.to_string()
}

/// Installs the process-wide TLS crypto provider unless one is already installed.
fn install_crypto_provider() {
    if rustls::crypto::CryptoProvider::get_default().is_none() {
        // Losing the race to another thread leaves the same provider in place.
        drop(rustls::crypto::ring::default_provider().install_default());
    }
}

#[cfg(test)]
mod tests {
    use super::is_loopback;

    #[test]
    fn only_loopback_hosts_bypass_the_proxy() {
        for url in [
            "http://localhost",
            "http://localhost:8080/a",
            "http://127.0.0.1:80",
            "https://127.9.9.9",
            "http://[::1]:1",
        ] {
            assert!(is_loopback(url), "{url}");
        }
        for url in [
            "http://localhost.example.com",
            "http://127.example.com",
            "http://localhost@example.com",
            "http://[::2]",
            "",
        ] {
            assert!(!is_loopback(url), "{url}");
        }
    }
}
