use std::io;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::history_status::HistoryFault;
use belfry_core::observe::certificate::CertificateExpiry;
use belfry_core::observe::{BounceIgnoredReason, ProviderEvent};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{LaneDepth, QueueDepths};
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::delivery::StateName;
use belfry_domain::device::TokenRejection;
use belfry_domain::key::{Key, KeyKind, derive_key};
use belfry_domain::outcome::{OutcomeKind, ReasonCode};
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::{EntryPoint, ReceiptKind};
use belfry_domain::{ChannelKind, DeliveryId, Lane, NotificationId, Priority, UnixMs};
use parking_lot::Mutex;
use tracing_subscriber::fmt::MakeWriter;

use crate::*;

mod caps;
mod circuits;
mod rate_limits;
mod schedules;
mod wording;

fn test_recorder() -> Recorder {
    let names = LabelNames::new(["code", "receipt"], ["main", "outbox"]).with_caps(["daily"]);
    Recorder::new(names, Arc::new(error_throttle::tests::ManualClock::default()))
}

fn test_key(seed: u64) -> Key {
    derive_key(KeyKind::Http, &[&seed.to_be_bytes()])
}

const fn accepted(notification: NotificationId, class: String, delivery_count: usize) -> TelemetryEvent {
    TelemetryEvent::IntentAccepted { notification, class, delivery_count, is_test: false }
}

/// Scrambles `seed` into a well-spread pseudo-random number. Deterministic, and distinct seeds give distinct results.
fn mix_bits(seed: u64) -> u64 {
    let mut bits = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits ^ (bits >> 27)
}

fn pick_by_seed<T: Copy>(items: &[T], seed: u64) -> T {
    items[(seed % items.len() as u64) as usize]
}

/// Returns, depending on `seed`, no service, a well-known service, or an unknown service named `another`.
fn upstream_service(seed: u64) -> Option<UpstreamService> {
    let name = if seed.is_multiple_of(2) { "known" } else { "another" };
    let is_well_known = seed.is_multiple_of(2);
    (!seed.is_multiple_of(4)).then(|| UpstreamService {
        key: format!("https://push{seed}.example"),
        name,
        is_well_known,
    })
}

fn provider_event(variant_seed: u64, field_seed: u64) -> ProviderEvent {
    match variant_seed % 6 {
        0 => ProviderEvent::TokenRefused {
            rejection: pick_by_seed(TokenRejection::ALL, field_seed),
            is_stored_device: field_seed.is_multiple_of(2),
        },
        1 => ProviderEvent::TokensRestored { token_count: 3 },
        2 => ProviderEvent::Misconfigured { reason: pick_by_seed(ReasonCode::ALL, field_seed) },
        3 => ProviderEvent::BounceIgnored {
            reason: pick_by_seed(
                &[BounceIgnoredReason::RejectionSpike, BounceIgnoredReason::TooManySuppressions],
                field_seed,
            ),
        },
        4 => ProviderEvent::Certificate(CertificateExpiry::new(UnixMs(2_000_000_000_000), UnixMs(0))),
        _ => ProviderEvent::RetryAfterCapped { requested: Duration::from_secs(field_seed % 1_000_000) },
    }
}

/// Generates an event with arbitrary names, statuses and error texts; all other values come from their fixed sets.
fn random_event(event_index: u64) -> TelemetryEvent {
    let (variant_seed, field_seed, detail_seed) =
        (mix_bits(event_index), mix_bits(event_index ^ 0xabcd), mix_bits(event_index ^ 0x1234_5678));
    let random_name =
        |seed: u64| if seed.is_multiple_of(3) { "receipt".to_owned() } else { format!("tenant text {seed}") };
    let duration = Duration::from_millis(field_seed % 1_000_000);
    let outcome = pick_by_seed(OutcomeKind::ALL, field_seed);
    let notification = NotificationId(test_key(field_seed));
    let hop = pick_by_seed(EntryPoint::ALL, field_seed);
    let reason = pick_by_seed(
        &[CircuitOpenReason::CredentialsRejected, CircuitOpenReason::Unreachable, CircuitOpenReason::Throttled],
        detail_seed,
    );
    match variant_seed % 18 {
        0 => accepted(notification, random_name(field_seed), 1),
        1 => TelemetryEvent::DuplicateDetected {
            notification,
            hop,
            age: duration,
            window: Duration::from_secs(detail_seed % 900),
        },
        2 => TelemetryEvent::FingerprintMismatch { notification, hop },
        3..=6 => TelemetryEvent::Transitioned {
            notification,
            delivery: DeliveryId(test_key(variant_seed)),
            class: random_name(field_seed),
            channel: pick_by_seed(ChannelKind::ALL, detail_seed),
            provider: random_name(detail_seed),
            telemetry: random_step_event(outcome, duration, field_seed, detail_seed),
        },
        7 => TelemetryEvent::SettleRefused { notification, delivery: DeliveryId(test_key(variant_seed)), outcome },
        8 => TelemetryEvent::CircuitOpened {
            provider: random_name(field_seed),
            service: upstream_service(detail_seed),
            reason,
            cause: ReasonCode::Unreachable,
        },
        9 => {
            TelemetryEvent::CircuitClosed { provider: random_name(field_seed), service: upstream_service(detail_seed) }
        }
        10 => rate_limits::rate_limit_event(random_name(field_seed), detail_seed),
        11 => TelemetryEvent::StoreUnavailable {
            operation: "settle",
            error: StoreError::Unavailable(random_name(detail_seed).into()),
        },
        12 => TelemetryEvent::Purged { contents: 1, records: 2, tombstones: 3 },
        13 => TelemetryEvent::ReloadRejected { problem: random_name(field_seed) },
        14 => TelemetryEvent::Provider {
            provider: random_name(field_seed),
            event: provider_event(field_seed, detail_seed),
        },
        15 | 16 => schedules::schedule_event(random_name(field_seed), notification, detail_seed),
        _ => TelemetryEvent::HttpResponded {
            route: "/v1/notifications/{id}",
            method: pick_by_seed(&["GET", "POST", "BREW"], field_seed),
            status: (detail_seed % 65_536) as u16,
            duration,
        },
    }
}

fn random_step_event(outcome: OutcomeKind, duration: Duration, field_seed: u64, detail_seed: u64) -> StepTelemetry {
    let reason = pick_by_seed(ReasonCode::ALL, detail_seed);
    match detail_seed % 7 {
        0 => StepTelemetry::Attempted { outcome, reason, duration },
        1 => StepTelemetry::Resent,
        2 => StepTelemetry::UnknownOutcome { reason },
        3 => StepTelemetry::Ended { state: pick_by_seed(StateName::ALL, field_seed), since_accept: duration },
        4 => StepTelemetry::LeaseExpired { may_have_sent: field_seed.is_multiple_of(2) },
        5 => StepTelemetry::StaleReport { outcome },
        _ => StepTelemetry::ReceiptApplied { kind: pick_by_seed(ReceiptKind::ALL, field_seed) },
    }
}

fn count_series(metrics_text: &str) -> usize {
    metrics_text.lines().filter(|line| !line.starts_with('#')).count()
}

#[test]
fn slow_series_count_stays_bounded_for_arbitrary_events() {
    let recorder = test_recorder();
    for index in 0..50_000 {
        recorder.record(&random_event(index));
    }
    let series_at_halfway = count_series(&recorder.render_metrics());
    for index in 50_000..100_000 {
        recorder.record(&random_event(index));
    }
    for index in 0..1_000 {
        let lane = Lane::new(format!("gone provider {index}"), pick_by_seed(Priority::ALL, index));
        let depth = LaneDepth { lane, due: 1, waiting: 1, sending: 1, oldest_due_at: None };
        recorder.record(&TelemetryEvent::DepthsMeasured {
            depths: QueueDepths { lanes: vec![depth], ..QueueDepths::default() },
            at: UnixMs(0),
        });
    }
    let metrics_text = recorder.render_metrics();
    assert!(
        series_at_halfway < 2_500 && count_series(&metrics_text) < series_at_halfway + series_at_halfway / 10 + 20,
        "{series_at_halfway} {}",
        count_series(&metrics_text)
    );
    assert!(!metrics_text.contains("tenant text") && !metrics_text.contains("gone provider"));
    assert!(
        metrics_text.contains("class=\"other\"")
            && metrics_text.contains("status=\"other\"")
            && metrics_text.contains("method=\"other\"")
    );
}

/// The value of the series that starts with `name`.
fn metric_value(metrics_text: &str, name: &str) -> Option<String> {
    metrics_text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ').map(str::to_owned))
}

#[test]
fn provider_events_are_counted() {
    let recorder = test_recorder();
    for event in [
        ProviderEvent::TokenRefused { rejection: TokenRejection::BadToken, is_stored_device: true },
        ProviderEvent::TokensRestored { token_count: 3 },
        ProviderEvent::BounceIgnored { reason: BounceIgnoredReason::TooManySuppressions },
        ProviderEvent::BouncesLifted { suppression_count: 4 },
        ProviderEvent::Misconfigured { reason: ReasonCode::ThirdPartyRefused },
        ProviderEvent::ReceiptPollFailed { reason: ReasonCode::RateLimited },
        ProviderEvent::RetryAfterCapped { requested: Duration::MAX },
        ProviderEvent::Certificate(CertificateExpiry::new(UnixMs(2_000_000_000_999), UnixMs(0))),
    ] {
        recorder.record(&TelemetryEvent::Provider { provider: "main".into(), event });
    }
    let metrics_text = recorder.render_metrics();
    for (name, expected) in [
        ("belfry_tokens_refused_total{provider=\"main\",fault=\"bad_token\"}", "1"),
        ("belfry_tokens_restored_total{provider=\"main\"}", "3"),
        ("belfry_bounces_ignored_total{provider=\"main\",why=\"full\"}", "1"),
        ("belfry_bounces_lifted_total{provider=\"main\"}", "4"),
        ("belfry_setup_refusals_total{provider=\"main\",why=\"third_party_refused\"}", "1"),
        ("belfry_receipt_poll_failures_total{provider=\"main\",why=\"rate_limited\"}", "1"),
        ("belfry_retry_delays_capped_total{provider=\"main\"}", "1"),
        ("belfry_certificate_end_timestamp_seconds{provider=\"main\"}", "2000000000"),
    ] {
        assert_eq!(metric_value(&metrics_text, name).as_deref(), Some(expected), "{name} in\n{metrics_text}");
    }
}

/// Records events from accepting, the store, circuits, delivery steps and HTTP.
fn record_sample_events(recorder: &Recorder) {
    let notification = NotificationId(test_key(1));
    let hour = Duration::from_secs(3_600);
    recorder.record(&accepted(notification, "code".into(), 3));
    recorder.record(&TelemetryEvent::ClaimedAtAccept { count: 2 });
    recorder.record(&TelemetryEvent::DuplicateDetected {
        notification,
        hop: EntryPoint::Unique,
        age: hour,
        window: hour * 100,
    });
    recorder.record(&TelemetryEvent::DuplicateDetected {
        notification,
        hop: EntryPoint::Http,
        age: hour * 95,
        window: hour * 100,
    });
    recorder.record(&TelemetryEvent::FingerprintMismatch { notification, hop: EntryPoint::Batch });
    recorder.record(&TelemetryEvent::SettleRefused {
        notification,
        delivery: DeliveryId(test_key(2)),
        outcome: OutcomeKind::Accepted,
    });
    recorder.record(&TelemetryEvent::StoreUnavailable {
        operation: "claim",
        error: StoreError::Unavailable("refused".into()),
    });
    let (provider, reason, cause) =
        (|| "main".to_owned(), CircuitOpenReason::CredentialsRejected, ReasonCode::CredentialRefused);
    recorder.record(&TelemetryEvent::CircuitOpened { provider: provider(), service: None, reason, cause });
    for service_seed in [1, 3, 3] {
        recorder.record(&TelemetryEvent::CircuitOpened {
            provider: provider(),
            service: upstream_service(service_seed),
            reason,
            cause,
        });
    }
    for step_event in [
        StepTelemetry::Attempted { outcome: OutcomeKind::Unknown, reason: ReasonCode::CutAfter, duration: hour },
        StepTelemetry::UnknownOutcome { reason: ReasonCode::CutAfter },
        StepTelemetry::Ended { state: StateName::Unknown, since_accept: hour },
    ] {
        let (class, channel, provider) = ("code".to_owned(), ChannelKind::Email, "main".to_owned());
        let delivery = DeliveryId(test_key(2));
        recorder.record(&TelemetryEvent::Transitioned {
            notification,
            delivery,
            class,
            channel,
            provider,
            telemetry: step_event,
        });
    }
    recorder.record(&TelemetryEvent::HttpResponded {
        route: "/livez",
        method: "GET",
        status: 200,
        duration: Duration::ZERO,
    });
}

#[test]
fn events_are_counted_under_their_metric_names() {
    let recorder = test_recorder();
    record_sample_events(&recorder);
    let metrics_text = recorder.render_metrics();
    for (name, expected) in [
        ("belfry_intents_accepted_total{class=\"code\"}", "1"),
        ("belfry_deliveries_planned_total{class=\"code\"}", "3"),
        ("belfry_deliveries_claimed_at_accept_total", "2"),
        ("belfry_repeats_total{hop=\"unique\"}", "1"),
        ("belfry_repeat_age_seconds_bucket{le=\"3600.0\",hop=\"unique\"}", "1"),
        ("belfry_repeat_age_of_window_bucket{le=\"0.01\",hop=\"unique\"}", "1"),
        ("belfry_repeat_age_of_window_bucket{le=\"0.9\",hop=\"http\"}", "0"),
        ("belfry_repeats_near_window_total{hop=\"http\"}", "1"),
        ("belfry_fingerprint_mismatches_total{hop=\"batch\"}", "1"),
        ("belfry_settles_refused_total{outcome=\"accepted\"}", "1"),
        ("belfry_store_available", "0"),
        ("belfry_store_failures_total{verb=\"claim\"}", "1"),
        ("belfry_circuit_open{provider=\"main\"}", "1"),
        ("belfry_service_circuits_open{provider=\"main\",service=\"another\"}", "2"),
        ("belfry_attempts_total{provider=\"main\",channel=\"email\",class=\"code\",outcome=\"unknown\"}", "1"),
        ("belfry_unknown_outcomes_total{provider=\"main\",class=\"code\",why=\"cut_after\"}", "1"),
        ("belfry_deliveries_ended_total{channel=\"email\",class=\"code\",state=\"unknown\"}", "1"),
        ("belfry_http_requests_total{route=\"/livez\",method=\"GET\",status=\"200\"}", "1"),
    ] {
        assert_eq!(metric_value(&metrics_text, name).as_deref(), Some(expected), "{name} in\n{metrics_text}");
    }
    recorder.record(&TelemetryEvent::StoreRecovered);
    recorder.record(&TelemetryEvent::CircuitClosed { provider: "main".to_owned(), service: None });
    recorder.record(&TelemetryEvent::CircuitClosed { provider: "main".to_owned(), service: upstream_service(1) });
    let metrics_text = recorder.render_metrics();
    assert_eq!(metric_value(&metrics_text, "belfry_store_available").as_deref(), Some("1"));
    assert_eq!(metric_value(&metrics_text, "belfry_circuit_open{provider=\"main\"}").as_deref(), Some("0"));
}

#[test]
fn a_history_outage_does_not_mark_the_store_as_unavailable() {
    let recorder = test_recorder();
    let error = HistoryFault::Outage.error("connection refused");
    recorder.record(&TelemetryEvent::StoreUnavailable { operation: "search", error });
    let metrics_text = recorder.render_metrics();
    assert_eq!(metric_value(&metrics_text, "belfry_store_available").as_deref(), Some("1"));
    assert_eq!(metric_value(&metrics_text, "belfry_store_failures_total{verb=\"search\"}").as_deref(), Some("1"));
}

#[test]
fn store_health_events_are_counted() {
    let recorder = test_recorder();
    let notification = NotificationId(test_key(1));
    let lost_notifications = vec![notification, notification];
    recorder.report(StoreHealthEvent::WritesLost {
        shard: 3,
        since: UnixMs(1),
        until: UnixMs(2),
        missing_writes: 7,
        lost_notifications,
    });
    recorder.report(StoreHealthEvent::ClockSkew { skew_ms: -6_000 });
    let metrics_text = recorder.render_metrics();
    for (name, expected) in [
        ("belfry_store_went_back_total", "1"),
        ("belfry_notifications_lost_total", "2"),
        ("belfry_store_clock_skew_milliseconds", "-6000"),
    ] {
        assert_eq!(metric_value(&metrics_text, name).as_deref(), Some(expected), "{name} in\n{metrics_text}");
    }
}

#[test]
fn a_loss_that_continues_is_one_incident_and_a_later_one_is_another() {
    let recorder = test_recorder();
    let incident_count_after = |since_s: i64, until_s: i64| {
        let (since, until) = (UnixMs(since_s * 1_000), UnixMs(until_s * 1_000));
        recorder.report(StoreHealthEvent::WritesLost {
            shard: 0,
            since,
            until,
            missing_writes: 1,
            lost_notifications: vec![],
        });
        recorder.local_incidents().len()
    };
    assert_eq!([(100, 110), (115, 130), (90, 200)].map(|(since, until)| incident_count_after(since, until)), [1; 3]);
    assert!(recorder.local_incidents()[0].summary.contains(&format!(
        "{} until {}",
        UnixMs(90_000).to_rfc3339(),
        UnixMs(200_000).to_rfc3339()
    )));
    assert_eq!(incident_count_after(400, 410), 2);
}

#[test]
fn queue_depths_are_exported_as_gauges_and_removed_lanes_are_dropped() {
    let recorder = test_recorder();
    let lane_depth = |provider: &str, due_count, oldest_due_at| LaneDepth {
        lane: Lane::new(provider, Priority::High),
        due: due_count,
        waiting: 4,
        sending: 2,
        oldest_due_at,
    };
    let mut depths = QueueDepths {
        lanes: vec![
            lane_depth("main", 7, Some(UnixMs(4_000))),
            lane_depth("old", 1, Some(UnixMs(3_000))),
            lane_depth("older", 2, Some(UnixMs(2_000))),
        ],
        unknown_count: 5,
        oldest_unknown_at: Some(UnixMs(1_000)),
        parked_count: 6,
        restored_at: Some(UnixMs(500)),
        on_hold_count: 8,
    };
    recorder.record(&TelemetryEvent::DepthsMeasured { depths: depths.clone(), at: UnixMs(10_000) });
    let metrics_text = recorder.render_metrics();
    for (name, expected) in [
        ("belfry_lane_due{provider=\"main\",priority=\"high\"}", "7"),
        ("belfry_lane_oldest_due_seconds{provider=\"main\",priority=\"high\"}", "6.0"),
        ("belfry_lane_due{provider=\"other\",priority=\"high\"}", "3"),
        ("belfry_lane_oldest_due_seconds{provider=\"other\",priority=\"high\"}", "8.0"),
        ("belfry_unknown_deliveries", "5"),
        ("belfry_oldest_unknown_seconds", "9.0"),
        ("belfry_parked_deliveries", "6"),
        ("belfry_held_after_restore", "8"),
    ] {
        assert_eq!(metric_value(&metrics_text, name).as_deref(), Some(expected), "{name} in\n{metrics_text}");
    }
    depths.lanes.truncate(1);
    recorder.record(&TelemetryEvent::DepthsMeasured { depths: depths.clone(), at: UnixMs(10_000) });
    assert_eq!(metric_value(&recorder.render_metrics(), "belfry_lane_due{provider=\"other\",priority=\"high\"}"), None);
}

#[derive(Clone, Default)]
struct LogBuffer(Arc<Mutex<Vec<u8>>>);

impl io::Write for LogBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl MakeWriter<'_> for LogBuffer {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        self.clone()
    }
}

/// Returns the JSON log lines written while `record` runs. `record` runs twice, because a call site that another test
/// hit first, without a subscriber, stays disabled until tracing's interest cache is rebuilt.
fn capture_logs(record: impl Fn()) -> Vec<serde_json::Value> {
    let buffer = LogBuffer::default();
    let layer = tracing_subscriber::fmt::layer().with_writer(buffer.clone()).json().flatten_event(true);
    let filter: Targets = "trace".parse().unwrap();
    tracing::subscriber::with_default(tracing_subscriber::registry().with(filter).with(layer), || {
        record();
        tracing::callsite::rebuild_interest_cache();
        buffer.0.lock().clear();
        record();
    });
    let text = String::from_utf8(buffer.0.lock().clone()).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn every_event_logs_one_line_with_its_name() {
    // Outages are logged only once per reason, so they are tested separately.
    let recorder = test_recorder();
    use ProviderEvent::{BounceIgnored, Misconfigured, RetryAfterCapped};
    let is_throttled = |event: &TelemetryEvent| match event {
        TelemetryEvent::Provider { event: provider_event, .. } => {
            matches!(provider_event, Misconfigured { .. } | RetryAfterCapped { .. } | BounceIgnored { .. })
        }
        event => matches!(event, TelemetryEvent::StoreUnavailable { .. }),
    };
    let events: Vec<TelemetryEvent> = (0..500).map(random_event).filter(|event| !is_throttled(event)).collect();
    let log_lines = capture_logs(|| events.iter().for_each(|event| recorder.record(event)));
    assert_eq!(log_lines.len(), events.len());
    assert!(log_lines.iter().all(|line| line["fact"].is_string() && line["level"].is_string()));
    let notification = NotificationId(test_key(1));
    let day = Duration::from_secs(86_400);
    let log_lines = capture_logs(|| {
        recorder.record(&TelemetryEvent::DuplicateDetected {
            notification,
            hop: EntryPoint::Http,
            age: day,
            window: day * 15,
        });
        recorder.record(&TelemetryEvent::DuplicateDetected {
            notification,
            hop: EntryPoint::Http,
            age: day * 14,
            window: day * 15,
        });
    });
    let log_field = |index: usize, key: &str| log_lines[index][key].clone();
    assert_eq!(
        (log_field(0, "level"), log_field(0, "hop"), log_field(0, "age_s"), log_field(0, "notification")),
        ("INFO".into(), "http".into(), 86_400.into(), notification.to_string().into())
    );
    assert_eq!(log_field(1, "level"), "WARN", "a duplicate near the end of its window is logged as a warning");
}

#[test]
fn a_reached_limit_is_logged_once_a_minute_with_its_effect() {
    let log_lines = capture_logs(|| {
        let recorder = test_recorder();
        for effect in ["one", "one", "other"] {
            recorder.record(&TelemetryEvent::LimitReached { effect });
        }
    });
    assert_eq!(Vec::from_iter(log_lines.iter().map(|line| line["effect"].as_str())), [Some("one"), Some("other")]);
}

#[test]
fn annotations_beyond_the_limit_are_summarised() {
    let recorder = test_recorder();
    for index in 0..40 {
        recorder.record(&TelemetryEvent::ReloadRejected { problem: index.to_string() });
    }
    let annotations = recorder.take_tally().annotations;
    assert_eq!((annotations.len(), annotations[32].0), (33, "omitted"));
}

fn attempt_event(outcome: OutcomeKind, reason_code: ReasonCode) -> TelemetryEvent {
    TelemetryEvent::Transitioned {
        notification: NotificationId(test_key(1)),
        delivery: DeliveryId(test_key(2)),
        class: "code".into(),
        channel: ChannelKind::Email,
        provider: "main".into(),
        telemetry: StepTelemetry::Attempted { outcome, reason: reason_code, duration: Duration::ZERO },
    }
}

#[test]
fn each_outcome_has_a_distinct_log_message_and_only_unknown_outcomes_mention_unknown() {
    let recorder = test_recorder();
    let log_lines = capture_logs(|| {
        OutcomeKind::ALL.iter().for_each(|outcome| recorder.record(&attempt_event(*outcome, ReasonCode::TryLater)));
        recorder.record(&attempt_event(OutcomeKind::Throttled, ReasonCode::CredentialRefused));
    });
    let messages: Vec<_> = log_lines.iter().map(|line| line["message"].as_str().unwrap().to_owned()).collect();
    let distinct_messages: std::collections::BTreeSet<_> = messages.iter().collect();
    assert_eq!(distinct_messages.len(), OutcomeKind::ALL.len() + 1, "{messages:?}");
    for (line, message) in log_lines.iter().zip(&messages) {
        assert_eq!(message.contains("unknown"), line["outcome"] == "unknown", "{message}");
        assert_eq!(line["notification"], NotificationId(test_key(1)).to_string());
        assert_eq!(line["delivery"], DeliveryId(test_key(2)).to_string());
    }
}

#[test]
fn libraries_that_log_credentials_are_silent_at_every_level() {
    let filter = log_filter("trace").unwrap();
    assert!(filter.would_enable("belfry_telemetry", &tracing::Level::TRACE));
    for target in ["aws_sigv4::http_request::sign", "aws_smithy_runtime::client", "aws_config::ecs", "lapin::io_loop"] {
        assert!(!filter.would_enable(target, &tracing::Level::ERROR), "{target}");
    }
}
