//! Caches a short-lived credential, such as an OAuth access token. It is fetched once for all waiting tasks, renewed
//! before it expires and discarded when it is rejected.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared, WeakShared};
use parking_lot::{Mutex, MutexGuard};

use crate::ports::clock::{Clock, MonotonicTime};

/// How long before expiry a credential is renewed; long enough to outlast a brief outage of its source.
const RENEWAL_MARGIN: Duration = Duration::from_secs(5 * 60);
/// How long a failed fetch is cached, so that callers arriving right after it do not fetch again.
const FAILURE_CACHE_TTL: Duration = Duration::from_secs(1);
/// Delay before retrying a failed renewal while the current credential is still valid.
const RENEWAL_RETRY_DELAY: Duration = Duration::from_secs(30);

/// Issues credentials that expire.
#[async_trait]
pub trait CredentialSource: Send + Sync + 'static {
    type Credential: Send + Sync + 'static;
    type Error: Clone + Send + Sync + 'static;

    /// Returns a new credential and its lifetime.
    async fn fetch(&self) -> Result<(Self::Credential, Duration), Self::Error>;
}

type FetchResult<S> = Result<Arc<<S as CredentialSource>::Credential>, <S as CredentialSource>::Error>;
type FetchFuture<S> = BoxFuture<'static, FetchResult<S>>;

struct CachedCredential<T> {
    credential: Arc<T>,
    renew_at: MonotonicTime,
    expires_at: MonotonicTime,
}

struct CacheState<S: CredentialSource> {
    current: Option<CachedCredential<S::Credential>>,
    /// The fetch in progress. It continues as long as any task awaits it, even if the task that started it is dropped.
    in_flight: Option<WeakShared<FetchFuture<S>>>,
    cached_failure: Option<(S::Error, MonotonicTime)>,
}

struct CacheInner<S: CredentialSource> {
    source: S,
    clock: Arc<dyn Clock>,
    state: Mutex<CacheState<S>>,
}

/// The current credential of a [`CredentialSource`]. Nothing is fetched before the first [`get`](Self::get).
pub struct CredentialCache<S: CredentialSource>(Arc<CacheInner<S>>);

impl<S: CredentialSource> CredentialCache<S> {
    pub fn new(source: S, clock: Arc<dyn Clock>) -> Self {
        let state = Mutex::new(CacheState { current: None, in_flight: None, cached_failure: None });
        Self(Arc::new(CacheInner { source, clock, state }))
    }

    pub fn source(&self) -> &S {
        &self.0.source
    }

    /// Returns a valid credential. If `rejected` is the cached one, it is discarded first.
    ///
    /// # Errors
    /// The source's error, if no unexpired credential is cached.
    pub async fn get(&self, rejected: Option<&Arc<S::Credential>>) -> FetchResult<S> {
        let now = self.0.clock.monotonic();
        let (fetch, unexpired_credential) = {
            let mut state = self.0.lock();
            state.current.take_if(|current| {
                now >= current.expires_at || rejected.is_some_and(|rejected| Arc::ptr_eq(&current.credential, rejected))
            });
            if let Some(current) = &state.current
                && now < current.renew_at
            {
                return Ok(current.credential.clone());
            }
            if let Some((failure, cached_until)) = &state.cached_failure
                && now < *cached_until
            {
                return Err(failure.clone());
            }
            let unexpired_credential = state.current.as_ref().map(|current| current.credential.clone());
            (self.join_or_start_fetch(&mut state), unexpired_credential)
        };
        // After a failed renewal, the old credential stays in use until it expires or is rejected.
        fetch.await.or_else(|failure| unexpired_credential.ok_or(failure))
    }

    /// Discards the cached credential, so that the next call fetches a new one.
    pub fn discard(&self) {
        self.0.lock().current = None;
    }

    fn join_or_start_fetch(&self, state: &mut CacheState<S>) -> Shared<FetchFuture<S>> {
        if let Some(fetch) = state.in_flight.as_ref().and_then(WeakShared::upgrade) {
            return fetch;
        }
        let fetch = self.0.clone().fetch_and_store().boxed().shared();
        state.in_flight = fetch.downgrade();
        fetch
    }
}

impl<S: CredentialSource> CacheInner<S> {
    fn lock(&self) -> MutexGuard<'_, CacheState<S>> {
        self.state.lock()
    }

    async fn fetch_and_store(self: Arc<Self>) -> FetchResult<S> {
        // The lifetime is counted from before the request.
        let requested_at = self.clock.monotonic();
        let result = self.source.fetch().await;
        let now = self.clock.monotonic();
        let mut state = self.lock();
        state.in_flight = None;
        match result {
            Ok((credential, lifetime)) => {
                let credential = Arc::new(credential);
                state.current = Some(CachedCredential {
                    credential: credential.clone(),
                    // A short-lived credential is renewed at half its lifetime; the margin alone would renew it
                    // on every request.
                    renew_at: requested_at + lifetime.saturating_sub(RENEWAL_MARGIN).max(lifetime / 2),
                    expires_at: requested_at + lifetime,
                });
                state.cached_failure = None;
                Ok(credential)
            }
            Err(failure) => {
                if let Some(current) = &mut state.current {
                    current.renew_at = now + RENEWAL_RETRY_DELAY;
                }
                state.cached_failure = Some((failure.clone(), now + FAILURE_CACHE_TTL));
                Err(failure)
            }
        }
    }
}
