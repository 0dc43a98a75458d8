//! Throttles log lines for recurring errors. While the store is unavailable, for example, every operation fails many
//! times a second.

use std::sync::Arc;

use belfry_core::observe::log_throttle::LogThrottle;
use belfry_core::observe::{BounceIgnoredReason, ProviderEvent, TelemetryEvent};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_domain::ReasonCode;
use parking_lot::Mutex;

pub(super) struct ErrorLogThrottle {
    clock: Arc<dyn Clock>,
    state: Mutex<ThrottleState>,
}

#[derive(Default)]
struct ThrottleState {
    store_errors: LogThrottle<StoreError>,
    misconfigurations: LogThrottle<(String, ReasonCode)>,
    capped_retry_delays: LogThrottle<String>,
    reached_limits: LogThrottle<&'static str>,
    skipped_writes: LogThrottle<&'static str>,
    ignored_bounces: LogThrottle<(String, BounceIgnoredReason)>,
    /// Whether a store failure has been logged and its recovery has not.
    outage_logged: bool,
}

impl ErrorLogThrottle {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, state: Mutex::default() }
    }

    /// Whether the event should be logged.
    pub fn should_log(&self, event: &TelemetryEvent) -> bool {
        let mut state = self.state.lock();
        match event {
            TelemetryEvent::StoreUnavailable { operation: _, error } => {
                let should_log = state.store_errors.should_log(error.clone(), self.clock.monotonic());
                state.outage_logged |= should_log && !error.is_missing_key();
                should_log
            }
            TelemetryEvent::StoreRecovered => std::mem::take(&mut state.outage_logged),
            // Throttled, because one misconfiguration, such as a missing app key, is reported for every message.
            TelemetryEvent::Provider { provider, event: ProviderEvent::Misconfigured { reason } } => {
                state.misconfigurations.should_log((provider.clone(), *reason), self.clock.monotonic())
            }
            TelemetryEvent::Provider { provider, event: ProviderEvent::BounceIgnored { reason } } => {
                state.ignored_bounces.should_log((provider.clone(), *reason), self.clock.monotonic())
            }
            TelemetryEvent::Provider { provider, event: ProviderEvent::RetryAfterCapped { .. } } => {
                state.capped_retry_delays.should_log(provider.clone(), self.clock.monotonic())
            }
            TelemetryEvent::LimitReached { effect } => state.reached_limits.should_log(*effect, self.clock.monotonic()),
            TelemetryEvent::TrackingSkipped { cause } => {
                state.skipped_writes.should_log(*cause, self.clock.monotonic())
            }
            _ => true,
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Duration;

    use belfry_core::ports::clock::MonotonicTime;

    use super::*;

    /// A clock that only moves when it is set.
    #[derive(Default)]
    pub struct ManualClock(Mutex<Duration>);

    #[async_trait::async_trait]
    impl Clock for ManualClock {
        fn now(&self) -> belfry_domain::UnixMs {
            belfry_domain::UnixMs(0)
        }

        fn monotonic(&self) -> MonotonicTime {
            *self.0.lock()
        }

        async fn sleep_until(&self, _until: MonotonicTime) {}
    }

    #[test]
    fn recurring_provider_errors_are_logged_once_a_minute_per_provider() {
        let clock = Arc::new(ManualClock(Mutex::new(Duration::from_secs(9))));
        let throttle = ErrorLogThrottle::new(clock.clone());
        let is_logged =
            |provider: &str, event| throttle.should_log(&TelemetryEvent::Provider { provider: provider.into(), event });
        for event in [
            ProviderEvent::Misconfigured { reason: ReasonCode::ThirdPartyRefused },
            ProviderEvent::RetryAfterCapped { requested: Duration::from_secs(1) },
            ProviderEvent::BounceIgnored { reason: BounceIgnoredReason::RejectionSpike },
        ] {
            assert!(is_logged("main", event) && !is_logged("main", event) && is_logged("other", event));
        }
        *clock.0.lock() += Duration::from_secs(60);
        assert!(is_logged("main", ProviderEvent::Misconfigured { reason: ReasonCode::ThirdPartyRefused }));
        // Events about individual devices are never throttled.
        assert!((0..2).all(|_| is_logged("main", ProviderEvent::TokensRestored { token_count: 1 })));
    }

    #[test]
    fn an_outage_is_logged_once_a_minute_per_reason() {
        let clock = Arc::new(ManualClock(Mutex::new(Duration::from_secs(9))));
        let throttle = ErrorLogThrottle::new(clock.clone());
        let failure_is_logged = |reason: &str| {
            throttle.should_log(&TelemetryEvent::StoreUnavailable {
                operation: "claim",
                error: StoreError::Unavailable(reason.into()),
            })
        };
        assert!(!throttle.should_log(&TelemetryEvent::StoreRecovered), "the store was never unavailable");
        assert!(
            failure_is_logged("refused")
                && !failure_is_logged("refused")
                && failure_is_logged("loading")
                && !failure_is_logged("refused")
        );
        assert!(
            throttle.should_log(&TelemetryEvent::StoreRecovered)
                && !throttle.should_log(&TelemetryEvent::StoreRecovered)
        );
        assert!(!failure_is_logged("refused"), "a second outage within a minute is not logged");
        *clock.0.lock() += Duration::from_secs(60);
        assert!(failure_is_logged("refused") && throttle.should_log(&TelemetryEvent::StoreRecovered));
    }
}
