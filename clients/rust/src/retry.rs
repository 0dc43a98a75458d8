//! The retry policy: which errors are retried, and after what delay.

use std::time::Duration;

use reqwest::header::{HeaderMap, RETRY_AFTER};

use crate::{Error, system};

/// Exponential backoff: delays double from `base` up to `cap`, less up to half as jitter, and are added to any
/// `Retry-After`. By default, retries of a `503` last over 12 seconds, which outlasts the upgrade of a server.
#[derive(Clone, Copy, Debug)]
pub struct Retry {
    /// Maximum number of attempts, including the first. Region redirects do not count.
    pub attempts: u32,
    /// The maximum backoff before the first retry.
    pub base: Duration,
    /// The upper limit on the backoff.
    pub cap: Duration,
    /// The longest `Retry-After` to wait for. A longer one is not shortened: the call fails, and its error says how
    /// long to wait.
    pub longest_wait: Duration,
}

impl Default for Retry {
    fn default() -> Self {
        Self {
            attempts: 6,
            base: Duration::from_millis(500),
            cap: Duration::from_secs(10),
            longest_wait: Duration::from_secs(60),
        }
    }
}

impl Retry {
    /// Returns the delay after `failure_count` failed attempts, the last with `error`, or `None` to give up.
    pub(crate) fn next_delay(&self, failure_count: u32, error: &Error, is_idempotent: bool) -> Option<Duration> {
        let retry_after = error.problem().and_then(|problem| problem.retry_after).unwrap_or_default();
        if failure_count >= self.attempts || retry_after > self.longest_wait || !is_retryable(error, is_idempotent) {
            return None;
        }
        let max_backoff = self.base.saturating_mul(2_u32.saturating_pow(failure_count - 1)).min(self.cap);
        let jitter = system::random_bytes().map_or(u16::MAX, u16::from_be_bytes) / 2;
        Some(
            retry_after
                .saturating_add(max_backoff.saturating_sub(max_backoff / u32::from(u16::MAX) * u32::from(jitter))),
        )
    }
}

fn is_retryable(error: &Error, is_idempotent: bool) -> bool {
    match error {
        // A 429 means that nothing was processed. Limits on login codes are not retried but left to the user: a code
        // that arrives minutes late is useless.
        Error::Refused(problem) if problem.status == 429 => matches!(problem.code.as_str(), "rate_limited" | ""),
        Error::Refused(problem) => is_idempotent && matches!(problem.status, 408 | 500 | 502 | 503 | 504),
        Error::NoAnswer(cause) => is_idempotent || cause.is_connect(),
        Error::Usage(_)
        | Error::Unreadable(_)
        | Error::NotFollowed { .. }
        | Error::BatchFailed(_)
        | Error::Store(_)
        | Error::MaybeKept { .. }
        | Error::NotInTime { .. } => false,
    }
}

/// Parses `Retry-After`: either seconds or an HTTP date, which proxies may send.
pub(crate) fn parse_retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    let from_date = || Some(httpdate::parse_http_date(text).ok()?.duration_since(system::now()).unwrap_or_default());
    text.parse().ok().map(Duration::from_secs).or_else(from_date)
}
