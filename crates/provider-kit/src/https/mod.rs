//! Outbound HTTP client: HTTP/2 over TLS (HTTP/1.1 if the server supports nothing newer), with a connection pool per
//! origin. Every request has one of three results: a response, definitely not accepted, or unknown.
//!
//! Built directly on `h2`, because telling *not accepted* from *unknown* requires frames that a general-purpose client
//! hides. A stream that was refused, is above the last stream id of a GOAWAY, or was never written was not accepted and
//! is retried here. Any other request that ends without a response may have taken effect.

mod address;
pub mod common;
mod connection;
mod dial;
mod egress;
mod exchange;
mod origin_pool;
mod proxy;
pub mod retry_after;
mod route;
mod settings;
mod tls;
mod traffic;

use std::collections::HashMap;
use std::sync::Arc;

use belfry_core::opaque::Opaque;
use belfry_core::ports::provider::LeaseLostError;
use belfry_domain::{Outcome, Reason, ReasonCode};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderMap, Request, StatusCode};
use parking_lot::{Mutex, MutexGuard};
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::dial::OriginKey;
use self::exchange::ExchangeError;
use self::origin_pool::OriginPool;
use crate::setting::ConfigError;

pub use self::address::is_internal_host;
pub use self::egress::{EgressPolicy, Resolver, SystemResolver};
pub use self::proxy::connect_to_proxy;
pub use self::settings::{AddressPolicy, ClientIdentity, HttpProtocol, HttpsLimits, HttpsSettings, HttpsTimeouts};

#[derive(Clone, Debug)]
pub struct HttpsResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// `None` if the headers arrived but the body timed out, was too large or was cut off.
    pub body: Option<Bytes>,
    pub is_too_large: bool,
}

impl HttpsResponse {
    /// Returns the body as JSON, or `null` if it is not JSON.
    #[must_use]
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(self.body.as_deref().unwrap_or_default()).unwrap_or_default()
    }
}

/// Why a request got no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HttpsError {
    /// The worker's lease on the delivery was lost before the request was written. Nothing was accepted.
    LeaseLost,
    /// The request was definitely not accepted.
    NotAccepted {
        /// `Unreachable`, `TlsFailed`, `TimedOutBefore` (timed out before sending), or `TryLater` (the stream was
        /// refused repeatedly).
        code: ReasonCode,
        /// The cause and how to fix it. Never contains the request's host or a token.
        detail: String,
    },
    /// The request was definitely not accepted: the proxy is unreachable, rejects the login or refuses the host.
    ProxyRefused { detail: String },
    /// The request may have been accepted: it was plain HTTP, and the proxy answered with a gateway error.
    ProxyFailed { detail: String },
    /// The request was definitely not accepted: the host resolves only to internal addresses, which may not be called
    /// ([`AddressPolicy::PublicOnly`]). The client cannot tell whether the host or the local DNS server is at fault.
    InternalAddress,
    /// The request may have been accepted.
    Unknown {
        /// `TimedOutAfter` (timed out after sending) or `CutAfter` (disconnected after sending).
        code: ReasonCode,
    },
}

impl HttpsError {
    /// Returns the outcome for the message. A transport error is never a permanent refusal.
    #[must_use]
    pub fn to_outcome(&self) -> Outcome {
        let not_accepted = |reason| Outcome::NotAccepted { retry_after: None, reason };
        let unknown = |reason| Outcome::Unknown { retry_after: None, reason };
        match self {
            Self::LeaseLost => not_accepted(Reason::new(ReasonCode::LeaseLost)),
            Self::NotAccepted { code, detail } => not_accepted(Reason::with_detail(*code, detail)),
            Self::ProxyRefused { detail } => not_accepted(Reason::with_detail(ReasonCode::Unreachable, detail)),
            Self::InternalAddress => not_accepted(Reason::with_detail(ReasonCode::Unreachable, INTERNAL_ADDRESS_CAUSE)),
            Self::ProxyFailed { detail } => unknown(Reason::with_detail(ReasonCode::ProviderFailed, detail)),
            Self::Unknown { code } => unknown(Reason::new(*code)),
        }
    }

    fn not_accepted(code: ReasonCode, detail: impl Into<String>) -> Self {
        Self::NotAccepted { code, detail: detail.into() }
    }

    fn handshake_timeout() -> Self {
        Self::not_accepted(ReasonCode::TimedOutBefore, "the server accepted the connection, but did not answer in time")
    }
}

const INTERNAL_ADDRESS_CAUSE: &str = "the host name resolves only to internal addresses";

/// Checks that the worker still holds the delivery's lease. Called on each try, right before the first byte that could
/// have an effect is written.
pub type CommitFn<'a> = &'a (dyn Fn() -> Result<(), LeaseLostError> + Send + Sync);

/// Maximum number of times a request is sent. It is only retried when it was definitely not accepted.
const MAX_TRIES: usize = 3;

/// A pooling HTTP client. Cheap to clone; dropping the last clone closes its connections.
#[derive(Clone)]
pub struct HttpsClient(Arc<Opaque<ClientInner>>);

struct ClientInner {
    shared: Arc<ClientShared>,
    origins: Mutex<HashMap<OriginKey, CachedOrigin>>,
}

struct CachedOrigin {
    pool: Arc<OriginPool>,
    last_used_at: Instant,
}

/// State shared by the pools of all origins.
struct ClientShared {
    settings: Arc<HttpsSettings>,
    tls: Arc<rustls::ClientConfig>,
    /// One task per connection. The tasks are aborted when this value is dropped.
    tasks: Mutex<JoinSet<()>>,
}

impl ClientShared {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        // Reap finished tasks whenever a new one starts, so that the set only holds running tasks.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }
}

impl HttpsClient {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// A [`ConfigError`] that names the setting with an unusable certificate or key.
    pub fn new(settings: HttpsSettings) -> Result<Self, ConfigError> {
        let tls = Arc::new(tls::client_config(&settings)?);
        let shared = Arc::new(ClientShared { settings: Arc::new(settings), tls, tasks: Mutex::default() });
        Ok(Self(Arc::new(Opaque::new(ClientInner { shared, origins: Mutex::default() }))))
    }

    /// Sends a request and returns its response. The URI must be absolute: https, or http on loopback.
    ///
    /// The future may be dropped at any point. That cancels a request in flight but does not undo its effects.
    ///
    /// # Errors
    /// A [`HttpsError`] that says what is known about a request without a response.
    pub fn send<'a>(
        &'a self,
        request: Request<Bytes>,
        commit: CommitFn<'a>,
    ) -> BoxFuture<'a, Result<HttpsResponse, HttpsError>> {
        // Boxed so that the compiler proves this large future `Send` once, not in every provider.
        Box::pin(self.send_with_retries(request, commit))
    }

    async fn send_with_retries(
        &self,
        request: Request<Bytes>,
        commit: CommitFn<'_>,
    ) -> Result<HttpsResponse, HttpsError> {
        let origin = OriginKey::from_uri(request.uri(), &self.0.shared.settings.address_policy)?;
        let pool = self.pool_for(origin);
        let settings = &self.0.shared.settings;
        let stream_deadline = Instant::now() + settings.response_timeout;
        let mut response_deadline = None;
        let mut failed_connection = None;
        let mut last_failure = (ReasonCode::TryLater, "");
        for _ in 0..MAX_TRIES {
            let slot = pool.acquire_slot(failed_connection.as_ref(), stream_deadline).await?;
            commit().map_err(|LeaseLostError| HttpsError::LeaseLost)?;
            let deadline = *response_deadline.get_or_insert_with(|| Instant::now() + settings.response_timeout);
            last_failure = match slot.exchange(&request, deadline, settings).await {
                Ok(response) => {
                    return match &slot.connection().forwarding_proxy {
                        Some(proxy) => proxy::check_forwarded(proxy, response),
                        None => Ok(response),
                    };
                }
                Err(ExchangeError::Unknown(code)) => return Err(HttpsError::Unknown { code }),
                Err(ExchangeError::ClientRejected(cause)) => {
                    return Err(HttpsError::not_accepted(ReasonCode::TlsFailed, cause));
                }
                Err(ExchangeError::Refused) => (ReasonCode::TryLater, "the server refused the HTTP/2 stream"),
                Err(ExchangeError::NeverWritten) => {
                    (ReasonCode::Unreachable, "the connection closed before the request was sent")
                }
            };
            failed_connection = Some(slot.connection().clone());
        }
        let (code, cause) = last_failure;
        Err(HttpsError::not_accepted(code, cause))
    }

    fn pool_for(&self, origin: OriginKey) -> Arc<OriginPool> {
        let now = Instant::now();
        let mut origins = self.lock_origins();
        if let Some(cached) = origins.get_mut(&origin) {
            cached.last_used_at = now;
            return cached.pool.clone();
        }
        while origins.len() >= self.0.shared.settings.max_origins.max(1) {
            // A request in flight holds a reference to its pool, so only unused pools are evicted.
            let unused_origins = origins.iter().filter(|(_, cached)| Arc::strong_count(&cached.pool) == 1);
            let Some(least_recently_used) =
                unused_origins.min_by_key(|(_, cached)| cached.last_used_at).map(|(origin, _)| origin.clone())
            else {
                break;
            };
            origins.remove(&least_recently_used);
        }
        let pool = Arc::new(OriginPool::new(origin.clone(), self.0.shared.clone()));
        origins.insert(origin, CachedOrigin { pool: pool.clone(), last_used_at: now });
        pool
    }

    fn lock_origins(&self) -> MutexGuard<'_, HashMap<OriginKey, CachedOrigin>> {
        self.0.origins.lock()
    }
}

impl std::fmt::Debug for HttpsClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Https({} origins)", self.lock_origins().len())
    }
}

#[cfg(test)]
mod tests;
