//! Snapshots of log messages and of the summaries of incidents.

use std::collections::BTreeSet;

use belfry_core::observe::store_health::StoreHealthEvent;

use super::*;

#[test]
fn log_messages() {
    let attempt_events = OutcomeKind::ALL
        .iter()
        .flat_map(|outcome| ReasonCode::ALL.iter().map(|reason| attempt_event(*outcome, *reason)));
    let mut events: Vec<TelemetryEvent> = (0..3_000).map(random_event).chain(attempt_events).collect();
    // The misconfiguration message quotes its reason, so replace the random reason with one that really occurs.
    for event in &mut events {
        if let TelemetryEvent::Provider { event: ProviderEvent::Misconfigured { reason }, .. } = event {
            *reason = ReasonCode::PolicyRefused;
        }
    }
    let log_lines = capture_logs(|| {
        // A new recorder has not yet throttled any message.
        let recorder = test_recorder();
        events.iter().for_each(|event| recorder.record(event));
    });
    let describe_line = |line: &serde_json::Value| {
        ["fact", "level", "message"].map(|field| line[field].as_str().unwrap_or_default()).join(" | ")
    };
    let distinct_lines: BTreeSet<String> = log_lines.iter().map(describe_line).collect();
    insta::assert_snapshot!("log_messages", Vec::from_iter(distinct_lines).join("\n"));
}

#[test]
fn incident_summaries() {
    const DAY_MS: i64 = 86_400_000;
    let provider_event = |event| TelemetryEvent::Provider { provider: "main".into(), event };
    let certificate_event = |expires_at_ms| {
        provider_event(ProviderEvent::Certificate(CertificateExpiry::new(UnixMs(expires_at_ms), UnixMs(0))))
    };
    let circuit_event =
        |reason, cause| TelemetryEvent::CircuitOpened { provider: "main".into(), service: None, reason, cause };
    let mut summaries = String::new();
    for event in [
        circuit_event(CircuitOpenReason::CredentialsRejected, ReasonCode::CredentialRefused),
        circuit_event(CircuitOpenReason::Unreachable, ReasonCode::TlsFailed),
        circuit_event(CircuitOpenReason::Unresponsive, ReasonCode::TimedOutAfter),
        provider_event(ProviderEvent::Misconfigured { reason: ReasonCode::PolicyRefused }),
        certificate_event(-1),
        certificate_event(DAY_MS / 2),
        certificate_event(10 * DAY_MS),
        TelemetryEvent::DuplicateDetected {
            notification: NotificationId(test_key(1)),
            hop: EntryPoint::Http,
            age: Duration::from_secs(99),
            window: Duration::from_secs(100),
        },
        TelemetryEvent::Store(StoreHealthEvent::WritesLost {
            shard: 0,
            since: UnixMs(0),
            until: UnixMs(1),
            missing_writes: 1,
            lost_notifications: Vec::new(),
        }),
    ] {
        let recorder = test_recorder();
        recorder.record(&event);
        let incidents = recorder.local_incidents();
        assert_eq!(incidents.len(), 1, "{event:?}");
        summaries.push_str(&format!("{}: {}\n", incidents[0].kind.name(), incidents[0].summary));
    }
    insta::assert_snapshot!("incident_summaries", summaries);
}
