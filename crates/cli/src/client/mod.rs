//! Finds the server and calls it through [`belfry_client`]. Every failure carries the matching exit code.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use belfry_client::{Answer, Error, Method, Request};
use belfry_core::text::file;
use clap::Args;
use endpoint::Endpoint;
use secrecy::ExposeSecret;
use serde_json::Value;

use super::exit::{CommandError, Exit};
use crate::CliConfig;
use crate::send::generate_idempotency_key;

mod endpoint;
mod hints;
mod response;

pub use hints::shell_quote;
pub use response::ApiResponse;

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
    /// Makes the command's actions safe to repeat: with the same key, they do not undo later changes
    #[arg(long, value_name = "KEY", hide_short_help = true)]
    pub(crate) idempotency_key: Option<String>,
}

impl ServerArgs {
    /// Selects the server on this machine, with the key in `BELFRY_API_KEY` if that is set.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "reads the variable that clap reads for other commands")]
    pub fn local() -> Self {
        Self { api_key: std::env::var("BELFRY_API_KEY").ok().filter(|key| !key.is_empty()), ..Self::default() }
    }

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

/// Calls the API. Its methods return a response of any status, and fail only if the API gave none.
pub struct Client {
    server: Arc<Server>,
    retries: bool,
    /// The key for writes that have none of their own.
    pub(crate) idempotency_key: Option<String>,
}

struct Server {
    primary: Endpoint,
    /// The configured listen address. Tried if `primary`, which an earlier `serve` saved, refuses the connection.
    fallback: Option<Endpoint>,
    use_fallback: AtomicBool,
    retry_notice_printed: AtomicBool,
}

/// Percent-encodes an id for use as one segment of a path.
pub fn path_segment(id: &str) -> String {
    form_urlencoded::byte_serialize(id.as_bytes()).collect()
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
const MAX_UPDATE_ATTEMPTS: usize = 32;

impl Client {
    /// Creates a client for the server in `args`, or else for the one on this machine.
    ///
    /// # Errors
    /// The key file cannot be read, or the URL has no scheme.
    pub fn discover(args: &ServerArgs, config: &CliConfig) -> Result<Self, CommandError> {
        Self::discover_with_timeouts(args, config, TimeoutProfile::Long)
    }

    /// # Errors
    /// Same as [`Self::discover`].
    pub fn discover_with_timeouts(
        args: &ServerArgs,
        config: &CliConfig,
        timeouts: TimeoutProfile,
    ) -> Result<Self, CommandError> {
        let local_dir = &config.local_dir;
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
                // `belfry keys create` prints the key, an empty line and an explanation.
                let api_key = text.trim().split("\n\n").next().unwrap_or_default();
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
        let fallback = fallback_url.map(|url| Endpoint::new(url, api_key.clone(), timeouts));
        let client = Self::with_endpoints(Endpoint::new(base_url, api_key, timeouts), fallback);
        Ok(Self { idempotency_key: args.idempotency_key.clone(), ..client })
    }

    pub fn new(base_url: &str, api_key: Option<String>) -> Self {
        Self::with_endpoints(Endpoint::new(base_url.to_owned(), api_key, TimeoutProfile::Long), None)
    }

    fn with_endpoints(primary: Endpoint, fallback: Option<Endpoint>) -> Self {
        let server = Server { primary, fallback, use_fallback: false.into(), retry_notice_printed: false.into() };
        Self { server: Arc::new(server), retries: false, idempotency_key: None }
    }

    /// Returns a client that retries while the server responds with `Retry-After`. For the idempotent calls of commands
    /// that make many, which a rate limit would otherwise interrupt.
    pub fn retrying(&self) -> Self {
        Self { server: Arc::clone(&self.server), retries: true, idempotency_key: self.idempotency_key.clone() }
    }

    fn endpoint(&self) -> &Endpoint {
        let Server { primary, fallback, use_fallback, .. } = &*self.server;
        fallback.as_ref().filter(|_| use_fallback.load(Ordering::Relaxed)).unwrap_or(primary)
    }

    pub fn base_url(&self) -> &str {
        &self.endpoint().url
    }

    pub fn has_key(&self) -> bool {
        self.endpoint().api_key.is_some()
    }

    pub async fn get(&self, path: &str) -> Result<ApiResponse, CommandError> {
        self.call(&Request::from_path(Method::GET, path)).await
    }

    /// Replaces a resource with what `change` makes of it, or of null if it does not exist. Starts again if someone else
    /// changes it in between.
    pub async fn update(&self, path: &str, change: impl Fn(&Value) -> Value) -> Result<ApiResponse, CommandError> {
        for _ in 0..MAX_UPDATE_ATTEMPTS {
            let stored = self.get(path).await?;
            let mut request = Request::from_path(Method::PUT, path);
            if let Some(etag) = &stored.etag {
                request = request.header("If-Match", etag);
            }
            request = match stored.status.as_u16() {
                404 => request.header("If-None-Match", "*").json(&change(&Value::Null)),
                _ => request.json(&change(&stored.error_for_status()?.body)),
            };
            let response = self.call(&request).await?;
            if response.status != 412 {
                return Ok(response);
            }
        }
        Err(CommandError::new(Exit::RetryLater, "nothing was saved, because of too many concurrent changes"))
    }

    pub async fn delete(&self, path: &str) -> Result<ApiResponse, CommandError> {
        self.call(&Request::from_path(Method::DELETE, path)).await
    }

    /// Deletes what is at `path`, and returns whether it existed. The server's answer does not tell.
    pub async fn delete_existing(&self, path: &str) -> Result<bool, CommandError> {
        let existed = self.get(path).await?.status != 404;
        self.delete(path).await?.error_for_status()?;
        Ok(existed)
    }

    /// Returns the exit code of a removal. A misspelt name must not pass for success, but the repeat of a command that has
    /// an idempotency key finds nothing either.
    pub const fn exit_after_removal(&self, existed: bool) -> Exit {
        if existed || self.idempotency_key.is_some() { Exit::Ok } else { Exit::Findings }
    }

    pub async fn put(&self, path: &str, body: String) -> Result<ApiResponse, CommandError> {
        self.call(&Request::from_path(Method::PUT, path).json_text(body)).await
    }

    /// Posts JSON. The idempotency `key` is sent verbatim, for the server to unquote and validate.
    pub async fn post(&self, path: &str, key: Option<&str>, body: String) -> Result<ApiResponse, CommandError> {
        let mut request = Request::from_path(Method::POST, path).json_text(body);
        if let Some(key) = key {
            request = request.header("Idempotency-Key", key);
        }
        self.call(&request).await
    }

    /// Streams `file` as the body of `request`, calling `on_progress` with the number of bytes sent so far.
    pub async fn upload(
        &self,
        request: Request,
        file: std::fs::File,
        on_progress: impl FnMut(u64) + Unpin + Send + Sync + 'static,
    ) -> Result<ApiResponse, CommandError> {
        let to_command_error = |error| self.endpoint().to_command_error(&error);
        let (client, request) = self.endpoint().prepare(request).map_err(to_command_error)?;
        let result = client.upload(&request, tokio::fs::File::from_std(file), on_progress).await;
        result.map_err(to_command_error)?.try_into()
    }

    pub async fn call(&self, request: &Request) -> Result<ApiResponse, CommandError> {
        let is_unreachable =
            |result: &Result<Answer, Error>| matches!(result, Err(Error::NoAnswer(cause)) if cause.is_connect());
        let endpoint = self.endpoint();
        let mut result = self.call_endpoint(endpoint, request).await;
        // The connection failed, so nothing was sent and the fallback is safe to try.
        if is_unreachable(&result)
            && let Some(fallback) = self.server.fallback.as_ref().filter(|fallback| fallback.url != endpoint.url)
        {
            let fallback_result = self.call_endpoint(fallback, request).await;
            // If the fallback is unreachable too, the error for the saved address is more informative.
            if !is_unreachable(&fallback_result) {
                self.server.use_fallback.store(true, Ordering::Relaxed);
                result = fallback_result;
            }
        }
        result.map_err(|error| self.endpoint().to_command_error(&error))?.try_into()
    }

    async fn call_endpoint(&self, endpoint: &Endpoint, request: &Request) -> Result<Answer, Error> {
        let (client, mut request) = endpoint.prepare(request.clone())?;
        // The prefix lets the server forget the key after an hour.
        let retry_key = || format!("belfry-retry-{}", generate_idempotency_key());
        if request.is_write_without_key()
            && let Some(key) = self.idempotency_key.clone().or_else(|| self.retries.then(retry_key))
        {
            request = request.header("Idempotency-Key", &key);
        }
        let mut unavailable_count = 0;
        let retry_delay = |attempt: Result<&Answer, &Error>| {
            let answer = attempt.ok().filter(|answer| self.retries && matches!(answer.status, 429 | 503))?;
            // A date is not accepted: one in the past would cause unlimited retries without a delay.
            let delay = Duration::from_secs(answer.headers.get("retry-after")?.to_str().ok()?.parse().ok()?);
            unavailable_count += usize::from(answer.status == 503);
            if delay > MAX_RETRY_AFTER || unavailable_count > MAX_UNAVAILABLE_RETRIES {
                return None;
            }
            // Print a notice once: under a low rate limit, an import can wait for minutes and look stuck.
            if !self.server.retry_notice_printed.swap(true, Ordering::Relaxed) {
                let status = response::status_of(answer);
                eprintln!("retrying every {} s: the server returned {status}", delay.as_secs().max(1));
            }
            Some(delay)
        };
        client.call_raw(&request, retry_delay).await
    }
}

/// Returns the URL at which a server with this configuration is reachable from the same machine.
fn listener_url(config: &CliConfig) -> String {
    let mut listen_address = config.listen;
    if listen_address.ip().is_unspecified() {
        let loopback = match listen_address.ip() {
            IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::LOCALHOST),
            IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::LOCALHOST),
        };
        listen_address.set_ip(loopback);
    }
    format!("http://{listen_address}")
}
