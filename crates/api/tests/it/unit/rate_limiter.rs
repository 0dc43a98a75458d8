//! The per-key rate limiter, on a manual clock.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use axum::http::HeaderMap;
use belfry_api::state::rate_limit::{ApiRateLimiter, CALLS_PER_EVICTION, RateLimitError};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_domain::{Pace, UnixMs};

/// A clock that only moves when it is set.
#[derive(Default)]
struct ManualClock(Mutex<Duration>);

#[async_trait]
impl Clock for ManualClock {
    fn now(&self) -> UnixMs {
        UnixMs(0)
    }

    fn monotonic(&self) -> MonotonicTime {
        *self.0.lock().unwrap()
    }

    async fn sleep_until(&self, _: MonotonicTime) {}
}

struct Fixture {
    clock: Arc<ManualClock>,
    limit: Arc<Mutex<Option<Pace>>>,
    limiter: ApiRateLimiter,
}

fn new_fixture(rate: u32, per_secs: u64, burst: u32) -> Fixture {
    let clock = Arc::new(ManualClock::default());
    let pace = Pace::new(rate, Duration::from_secs(per_secs), Some(burst)).unwrap();
    let limit = Arc::new(Mutex::new(Some(pace)));
    let shared_limit = limit.clone();
    let limiter = ApiRateLimiter::new(Arc::new(move || *shared_limit.lock().unwrap()), clock.clone());
    Fixture { clock, limit, limiter }
}

impl Fixture {
    fn set_time_ms(&self, ms: u64) -> &Self {
        *self.clock.0.lock().unwrap() = Duration::from_millis(ms);
        self
    }

    /// Returns the remaining quota, the seconds until the next refill and, if the call is rejected, the retry
    /// delay.
    fn consume(&self, key: &str, cost: u32) -> (u32, u64, Option<u64>) {
        match self.limiter.consume(key, cost) {
            Ok(status) => status.map(|quota| (quota.remaining, quota.reset_secs, None)).expect("a limit is configured"),
            Err(RateLimitError::Throttled { status, retry_after }) => {
                (status.remaining, status.reset_secs, Some(retry_after))
            }
            Err(RateLimitError::ExceedsBurst { burst }) => panic!("{burst}"),
        }
    }
}

#[test]
fn quota_refills_at_the_rate_and_a_rejection_costs_nothing() {
    let fixture = new_fixture(1, 10, 3);
    let cases = [
        (0, 1, (2, 10, None)),
        (0, 2, (0, 10, None)),
        (0, 1, (0, 10, Some(10))),
        (9_999, 1, (0, 1, Some(1))),
        (10_000, 1, (0, 10, None)),
        (25_000, 3, (1, 5, Some(15))),
        (25_000, 3, (1, 5, Some(15))),
        (40_000, 3, (0, 10, None)),
        (999_000, 1, (2, 10, None)),
    ];
    for (now_ms, cost, expected) in cases {
        assert_eq!(fixture.set_time_ms(now_ms).consume("a", cost), expected, "{cost} at {now_ms}");
    }
}

#[test]
fn keys_have_separate_quotas_and_exceeding_the_burst_is_a_distinct_error() {
    let fixture = new_fixture(1, 60, 2);
    assert_eq!((fixture.consume("a", 2), fixture.consume("b", 1)), ((0, 60, None), (1, 60, None)));
    assert_eq!(fixture.limiter.consume("b", 3), Err(RateLimitError::ExceedsBurst { burst: 2 }));
    assert_eq!(fixture.consume("b", 1), (0, 60, None));
}

#[test]
fn changing_the_limit_resets_quotas_and_no_limit_allows_everything() {
    let fixture = new_fixture(1, 60, 1);
    fixture.consume("a", 1);
    assert_eq!(fixture.consume("a", 1), (0, 60, Some(60)));
    *fixture.limit.lock().unwrap() = Some(Pace::new(1, Duration::from_secs(60), Some(5)).unwrap());
    assert_eq!(fixture.consume("a", 1), (4, 60, None));
    *fixture.limit.lock().unwrap() = None;
    assert_eq!(fixture.limiter.consume("a", 1_000), Ok(None));
}

#[test]
fn idle_keys_are_evicted() {
    let fixture = new_fixture(1, 1, 1);
    for key in 0..CALLS_PER_EVICTION - 1 {
        fixture.consume(&key.to_string(), 1);
    }
    assert_eq!(fixture.limiter.key_count(), 1023);
    fixture.set_time_ms(5_000).consume("last", 1);
    assert_eq!(fixture.limiter.key_count(), 1, "only the most recently used key remains");
}

#[test]
fn headers_are_structured_fields_in_whole_seconds() {
    let mut headers = HeaderMap::new();
    new_fixture(100, 1, 250).limiter.consume("a", 1).unwrap().unwrap().write_headers(&mut headers);
    assert_eq!(headers["ratelimit-policy"], "\"default\";q=250;w=3");
    assert_eq!(headers["ratelimit"], "\"default\";r=249;t=1");
}
