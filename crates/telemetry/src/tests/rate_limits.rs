//! Tests the send rate limit gauges, which are labelled by configured provider name.

use std::time::Duration;

use belfry_domain::Pace;

use super::{TelemetryEvent, TelemetrySink, metric_value, test_recorder};

pub(super) fn rate_limit_event(provider: String, seed: u64) -> TelemetryEvent {
    let period = Duration::from_secs(1 + seed % 100);
    match seed % 2 {
        0 => TelemetryEvent::RateShareChanged { provider, parts: 1, total_parts: 2 },
        _ => TelemetryEvent::RateLimitSet { provider, pace: Pace::new(5, period, None).unwrap(), warm_up_day: None },
    }
}

#[test]
fn the_rate_limit_and_this_nodes_share_are_exported() {
    let recorder = test_recorder();
    let pace = Pace::new(90, Duration::from_secs(60), None).unwrap();
    recorder.record(&TelemetryEvent::RateLimitSet { provider: "main".into(), pace, warm_up_day: None });
    recorder.record(&TelemetryEvent::RateShareChanged { provider: "main".into(), parts: 1, total_parts: 4 });
    let metrics_text = recorder.render_metrics();
    for (name, expected) in [("belfry_pace_calls_per_second", "1.5"), ("belfry_rate_limit_share", "0.25")] {
        assert_eq!(
            metric_value(&metrics_text, &format!("{name}{{provider=\"main\"}}")).as_deref(),
            Some(expected),
            "{metrics_text}"
        );
    }
}
