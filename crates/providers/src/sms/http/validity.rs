//! Tells the provider when a message expires, so that a login code in its queue does not arrive too late.

use std::time::Duration;

use belfry_domain::UnixMs;

use super::config::ValidityLimits;

/// The placeholders whose values are numbers. They change between the attempts of a send.
pub(super) const PERIOD_PLACEHOLDERS: [&str; 2] = ["validity_seconds", "validity_ms"];

/// The values of `{validity_seconds}`, `{validity_ms}` and `{expires_at}`.
#[derive(Default)]
pub(super) struct Validity {
    pub seconds: String,
    pub milliseconds: String,
    pub expires_at: String,
}

impl Validity {
    pub fn new(expires_at: UnixMs, now: UnixMs, limits: Option<ValidityLimits>) -> Self {
        let remaining = expires_at.since(now);
        let period = limits.map_or(remaining, |limits| remaining.min(limits.max.0).max(limits.min.0));
        // Some providers take 0 for their default, which is days.
        let nonzero_period = period.max(Duration::from_secs(1));
        Self {
            seconds: nonzero_period.as_secs().to_string(),
            milliseconds: nonzero_period.as_millis().to_string(),
            expires_at: now.plus(period).to_rfc3339(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_is_kept_within_the_providers_limits() {
        let now = UnixMs(1_700_000_000_000);
        let limits = toml::from_str::<ValidityLimits>("min = '5s'\nmax = '1h'").unwrap();
        for (left_ms, limits, seconds, milliseconds, end_ms) in [
            (90_500, Some(limits), "90", "90500", 90_500),
            (2_000, Some(limits), "5", "5000", 5_000),
            (7_200_000, Some(limits), "3600", "3600000", 3_600_000),
            (300, None, "1", "1000", 300),
        ] {
            let validity = Validity::new(UnixMs(now.0 + left_ms), now, limits);
            assert_eq!([validity.seconds, validity.milliseconds], [seconds, milliseconds]);
            assert_eq!(validity.expires_at, UnixMs(now.0 + end_ms).to_rfc3339());
        }
    }
}
