//! What is tried again, and when.

use std::time::Duration;

use reqwest::header::{HeaderMap, RETRY_AFTER};

use crate::{Error, machine};

/// Waits double from `base` to `cap`, with full jitter, and are added to what `Retry-After` asks for.
#[derive(Clone, Copy, Debug)]
pub struct Retry {
    /// The first counts. Going to another region does not.
    pub attempts: u32,
    pub base: Duration,
    pub cap: Duration,
    /// A longer `Retry-After` is not cut short: the call ends, and its error says how long to wait.
    pub longest_wait: Duration,
}

impl Default for Retry {
    fn default() -> Self {
        Self {
            attempts: 6,
            base: Duration::from_millis(250),
            cap: Duration::from_secs(10),
            longest_wait: Duration::from_secs(60),
        }
    }
}

impl Retry {
    /// How long to wait after `failures` attempts, the last with `error`; `None` to give up. `repeatable`: doing it twice
    /// is doing it once.
    pub(crate) fn wait(&self, failures: u32, error: &Error, repeatable: bool) -> Option<Duration> {
        let asked = error.problem().and_then(|problem| problem.retry_after).unwrap_or_default();
        if failures >= self.attempts || asked > self.longest_wait || !passes(error, repeatable) {
            return None;
        }
        let most = self.base.saturating_mul(2_u32.saturating_pow(failures - 1)).min(self.cap);
        let part = machine::random().map_or(u16::MAX, u16::from_be_bytes);
        Some(asked.saturating_add(most / u32::from(u16::MAX) * u32::from(part)))
    }
}

fn passes(error: &Error, repeatable: bool) -> bool {
    match error {
        // Nothing was done. Limits on login codes are a person's to wait for: a code that comes minutes late helps nobody.
        Error::Refused(problem) if problem.status == 429 => matches!(problem.code.as_str(), "rate_limited" | ""),
        Error::Refused(problem) => repeatable && matches!(problem.status, 408 | 500 | 502 | 503 | 504),
        Error::NoAnswer(cause) => repeatable || cause.is_connect(),
        Error::Usage(_)
        | Error::Unreadable(_)
        | Error::NotFollowed { .. }
        | Error::Store(_)
        | Error::MaybeKept { .. }
        | Error::NotInTime { .. } => false,
    }
}

/// Seconds, or a date as proxies may write it.
pub(crate) fn asked_for(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    let until = || Some(httpdate::parse_http_date(text).ok()?.duration_since(machine::now()).unwrap_or_default());
    text.parse().ok().map(Duration::from_secs).or_else(until)
}
