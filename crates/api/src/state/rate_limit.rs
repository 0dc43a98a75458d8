//! Per-key rate limiting. Each node enforces the limit on its own, without sharing counts. A key is only counted after
//! it has been validated, so that invalid tokens use no memory here.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_domain::Pace;
use governor::middleware::StateInformationMiddleware;
use governor::state::keyed::HashMapStateStore;
use governor::{Quota, RateLimiter};
use parking_lot::Mutex;

/// Returns the current rate limit, or `None` if there is none.
pub type CurrentRateLimit = Arc<dyn Fn() -> Option<Pace> + Send + Sync>;

/// Number of calls between evictions of keys whose burst has fully refilled. Such keys are equivalent to new ones.
pub const CALLS_PER_EVICTION: u32 = 1024;

/// Header names from draft-ietf-httpapi-ratelimit-headers-12.
const POLICY_HEADER: HeaderName = HeaderName::from_static("ratelimit-policy");
const STATUS_HEADER: HeaderName = HeaderName::from_static("ratelimit");

struct GovernorClock(Arc<dyn Clock>);

impl governor::clock::Clock for GovernorClock {
    type Instant = MonotonicTime;

    fn now(&self) -> MonotonicTime {
        self.0.monotonic()
    }
}

type Buckets = RateLimiter<String, HashMapStateStore<String>, GovernorClock, StateInformationMiddleware>;

/// A per-key rate limiter that follows changes to the configured limit.
pub struct ApiRateLimiter {
    limit: CurrentRateLimit,
    clock: Arc<dyn Clock>,
    state: Mutex<Option<Arc<LimiterState>>>,
}

/// Each key's usage under one configured limit.
struct LimiterState {
    limit: Pace,
    buckets: Buckets,
    call_count: AtomicU32,
}

/// A key's remaining quota, for the response headers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RateLimitStatus {
    burst: u32,
    /// Seconds needed to refill the whole burst.
    window_secs: u64,
    pub remaining: u32,
    /// Maximum seconds until one more call is available.
    pub reset_secs: u64,
}

/// Why a call was rejected. A rejected call consumes no quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RateLimitError {
    /// The call will be allowed after `retry_after` seconds.
    Throttled { status: RateLimitStatus, retry_after: u64 },
    /// The call costs more than the burst size, so it can never be allowed.
    ExceedsBurst { burst: u32 },
}

impl ApiRateLimiter {
    #[must_use]
    pub fn new(limit: CurrentRateLimit, clock: Arc<dyn Clock>) -> Self {
        Self { limit, clock, state: Mutex::default() }
    }

    /// Consumes `cost` from the key's quota, entirely or not at all. Returns `None` if there is no limit.
    ///
    /// # Errors
    /// See [`RateLimitError`].
    pub fn consume(&self, key: &str, cost: u32) -> Result<Option<RateLimitStatus>, RateLimitError> {
        let (Some(state), Some(cost)) = (self.current_state(), NonZeroU32::new(cost)) else { return Ok(None) };
        state.evict_idle_keys_periodically();
        let result = state.buckets.check_key_n(&key.to_owned(), cost);
        match result {
            Ok(Ok(snapshot)) => Ok(Some(state.status(snapshot.remaining_burst_capacity(), state.refill_interval()))),
            Ok(Err(not_until)) => {
                Err(state.throttled_error(cost.get(), not_until.wait_time_from(self.clock.monotonic())))
            }
            Err(_) => Err(RateLimitError::ExceedsBurst { burst: state.limit.burst() }),
        }
    }

    /// Returns the number of keys whose usage is held in memory.
    #[must_use]
    pub fn key_count(&self) -> usize {
        self.current_state().map_or(0, |state| state.buckets.len())
    }

    /// Returns the state for the current limit. When the limit changes, every key starts again with a full burst.
    fn current_state(&self) -> Option<Arc<LimiterState>> {
        let limit = (self.limit)();
        let mut state = self.state.lock();
        if state.as_ref().map(|state| state.limit) != limit {
            *state = limit.map(|limit| Arc::new(LimiterState::new(limit, self.clock.clone())));
        }
        state.clone()
    }
}

impl LimiterState {
    fn new(limit: Pace, clock: Arc<dyn Clock>) -> Self {
        // The fallbacks are never used: a [`Pace`] cannot have a burst of 0 or a period below a microsecond.
        let burst = NonZeroU32::new(limit.burst()).unwrap_or(NonZeroU32::MIN);
        let quota = Quota::with_period(refill_interval(&limit)).unwrap_or(Quota::per_second(burst)).allow_burst(burst);
        let buckets = RateLimiter::hashmap_with_clock(quota, GovernorClock(clock));
        Self { limit, buckets: buckets.with_middleware(), call_count: AtomicU32::new(0) }
    }

    fn refill_interval(&self) -> Duration {
        refill_interval(&self.limit)
    }

    fn evict_idle_keys_periodically(&self) {
        if self.call_count.fetch_add(1, Ordering::Relaxed) % CALLS_PER_EVICTION == CALLS_PER_EVICTION - 1 {
            self.buckets.retain_recent();
        }
    }

    fn status(&self, remaining: u32, until_next_refill: Duration) -> RateLimitStatus {
        let burst = self.limit.burst();
        RateLimitStatus {
            burst,
            window_secs: ceil_seconds(self.refill_interval() * burst),
            remaining,
            reset_secs: ceil_seconds(until_next_refill),
        }
    }

    /// Builds the error for a throttled call. `wait` is the time until `cost` is available.
    fn throttled_error(&self, cost: u32, wait: Duration) -> RateLimitError {
        let interval = self.refill_interval();
        let shortfall = wait.as_nanos().div_ceil(interval.as_nanos()).max(1);
        let shortfall = u32::try_from(shortfall).unwrap_or(u32::MAX);
        let until_next_refill = wait.saturating_sub(interval * (shortfall - 1));
        RateLimitError::Throttled {
            status: self.status(cost.saturating_sub(shortfall), until_next_refill),
            retry_after: ceil_seconds(wait),
        }
    }
}

/// Returns the interval between calls at the steady rate.
fn refill_interval(limit: &Pace) -> Duration {
    limit.per() / limit.rate()
}

/// Converts to whole seconds, rounding up so that a client never retries too early.
fn ceil_seconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos().div_ceil(1_000_000_000)).unwrap_or(u64::MAX).max(1)
}

impl RateLimitStatus {
    pub fn write_headers(&self, headers: &mut HeaderMap) {
        let Self { burst, window_secs, remaining, reset_secs } = self;
        let fields = [
            (POLICY_HEADER, format!("\"default\";q={burst};w={window_secs}")),
            (STATUS_HEADER, format!("\"default\";r={remaining};t={reset_secs}")),
        ];
        headers.extend(fields.into_iter().filter_map(|(name, text)| Some((name, HeaderValue::try_from(text).ok()?))));
    }
}

/// Passes a request's rate limit status from the handler to the middleware that writes the headers.
#[derive(Clone, Debug, Default)]
pub struct RateLimitHeaders(Arc<Mutex<Option<RateLimitStatus>>>);

impl RateLimitHeaders {
    pub fn set(&self, status: Option<RateLimitStatus>) {
        *self.0.lock() = status;
    }

    #[must_use]
    pub fn get(&self) -> Option<RateLimitStatus> {
        *self.0.lock()
    }
}
