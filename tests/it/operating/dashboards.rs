//! Checks that alert rules, dashboards and runbooks refer only to things that exist. `scripts/check-deploy` checks that
//! they parse and fire.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::certificate::CertificateExpiry;
use belfry_core::observe::flows::{FlowEvent, FlowSide};
use belfry_core::observe::incidents::IncidentKind;
use belfry_core::observe::misses::Miss;
use belfry_core::observe::{
    HistoryEvent, MaintenanceEvent, MonitoringEvent, ProviderEvent, TelemetryEvent, TelemetrySink, WorkflowEvent,
};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{LaneDepth, Owner, QueueDepths};
use belfry_core::ports::mail_receipts::ReceiptEvent;
use belfry_core::system::{SystemClock, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::delivery::StateName;
use belfry_domain::ending::MissCause;
use belfry_domain::failover::FailoverCause;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::{EntryPoint, ReceiptKind};
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_domain::{ChannelKind, DeliveryId, Key, Lane, NotificationId, Pace, Priority, ReasonCode, UnixMs};
use belfry_telemetry::{LabelNames, Recorder};
use serde_json::Value;

fn read_repo_file(path: &str) -> String {
    std::fs::read_to_string(format!("{}/{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Returns sample telemetry events for every metric, because a series is exposed only after its first observation.
pub(super) fn sample_events() -> Vec<TelemetryEvent> {
    let (key, elapsed, reason, sample_name) =
        (Key::from_bytes([1; 12]), Duration::from_secs(1), ReasonCode::Unreachable, || "main".to_owned());
    let (notification, delivery, entry_point) = (NotificationId(key), DeliveryId(key), EntryPoint::Http);
    let lane =
        LaneDepth { lane: Lane::new("main", Priority::High), due: 1, waiting: 1, sending: 1, oldest_due_at: None };
    let mut events = vec![
        TelemetryEvent::IntentAccepted { notification, class: sample_name(), delivery_count: 1, is_test: false },
        TelemetryEvent::DuplicateDetected { notification, hop: entry_point, age: elapsed, window: elapsed },
        TelemetryEvent::FingerprintMismatch { notification, hop: entry_point },
        TelemetryEvent::TaskPanicked { task: "attempt" },
        TelemetryEvent::SandboxJobFailed {
            tenant: "acme".into(),
            job: "render",
            reason: "busy",
            detail: String::new(),
        },
        TelemetryEvent::CircuitOpened {
            provider: sample_name(),
            service: None,
            reason: CircuitOpenReason::Unreachable,
            cause: reason,
        },
        TelemetryEvent::Provider { provider: sample_name(), event: ProviderEvent::Misconfigured { reason } },
        TelemetryEvent::Provider {
            provider: sample_name(),
            event: ProviderEvent::Certificate(CertificateExpiry::new(UnixMs(1), UnixMs(0))),
        },
        TelemetryEvent::RateLimitSet {
            provider: sample_name(),
            pace: Pace::new(1, elapsed, None).unwrap(),
            warm_up_day: None,
        },
        TelemetryEvent::Provider {
            provider: sample_name(),
            event: ProviderEvent::Receipts(ReceiptEvent::Mailbox(None)),
        },
        TelemetryEvent::Capped { cap: sample_name(), suppressed: true },
        TelemetryEvent::StoreUnavailable { operation: "claim", error: StoreError::Unavailable(sample_name().into()) },
        TelemetryEvent::DepthsMeasured {
            depths: QueueDepths { lanes: vec![lane], ..QueueDepths::default() },
            at: UnixMs(0),
        },
        TelemetryEvent::ReloadRejected { problem: sample_name() },
        TelemetryEvent::HttpResponded { route: "/v1/notifications", method: "POST", status: 503, duration: elapsed },
    ];
    events.extend(sample_background_events(key));
    let channel = ChannelKind::Email;
    events.extend(sample_step_events(reason, elapsed).map(|step_event| TelemetryEvent::Transitioned {
        notification,
        delivery,
        class: sample_name(),
        channel,
        provider: sample_name(),
        telemetry: step_event,
    }));
    for side in [FlowSide::Source, FlowSide::Sink] {
        let flow_events = [FlowEvent::Lost(1), FlowEvent::Events { outcome: "accepted", count: 1 }];
        events.extend(flow_events.map(|flow_event| TelemetryEvent::Flow(side, sample_name(), flow_event)));
    }
    events
}

fn sample_background_events(key: Key) -> [TelemetryEvent; 6] {
    let sample_name = || "main".to_owned();
    let (trigger, run) = (TriggerId(key), RunId(key));
    let owner = Owner { tenant: sample_name(), environment: "live".into() };
    [
        Miss::new(owner, "main", MissCause::Refused).into(),
        TelemetryEvent::Workflow(WorkflowEvent::RunEnded { trigger, run, outcome: "failed" }),
        TelemetryEvent::Monitoring(MonitoringEvent::SpanDropped),
        TelemetryEvent::Maintenance(MaintenanceEvent::History(HistoryEvent::Failed {
            operation: "move",
            error: sample_name(),
        })),
        TelemetryEvent::Maintenance(MaintenanceEvent::ReconciliationFailed {
            report: sample_name(),
            error: sample_name(),
        }),
        TelemetryEvent::Monitoring(MonitoringEvent::Alert {
            destination: sample_name(),
            kind: sample_name(),
            subject: sample_name(),
            resolved: false,
            error: Some(sample_name()),
        }),
    ]
}

fn sample_step_events(reason: ReasonCode, elapsed: Duration) -> [StepTelemetry; 7] {
    [
        StepTelemetry::Attempted { outcome: OutcomeKind::Unknown, reason, duration: elapsed },
        StepTelemetry::Resent,
        StepTelemetry::FailedOver { previous_provider: "main".to_owned(), cause: FailoverCause::ALL[0] },
        StepTelemetry::UnknownOutcome { reason },
        StepTelemetry::Ended { state: StateName::Accepted, since_accept: elapsed },
        StepTelemetry::LeaseExpired { may_have_sent: true },
        StepTelemetry::ReceiptApplied { kind: ReceiptKind::Delivered },
    ]
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|ch: char| !ch.is_ascii_alphanumeric() && ch != '_').filter(|word| !word.is_empty())
}

/// Returns the label names of every exposed metric.
fn exposed_labels_by_metric() -> BTreeMap<String, BTreeSet<String>> {
    let recorder = Arc::new(Recorder::new(LabelNames::new(["main"], ["main"]), Arc::new(SystemClock)));
    let supervisor = Supervisor::new(Arc::new(SystemTasks::default()), Arc::new(SystemClock), recorder.clone());
    supervisor.spawn("main", (), |(), _| std::future::pending());
    sample_events().iter().for_each(|event| recorder.record(event));
    let parse_line = |line: &str| {
        let labels = line
            .split("=\"")
            .filter_map(|text_before_value| words(text_before_value).last())
            .take(line.matches("=\"").count());
        (words(line).next().unwrap().to_owned(), labels.map(str::to_owned).collect())
    };
    recorder.render_metrics().lines().filter(|line| !line.starts_with('#')).map(parse_line).collect()
}

/// Returns the metrics and labels that a query or its accompanying text mentions but Belfry does not expose.
fn unexposed_names(text: &str, labels_by_metric: &BTreeMap<String, BTreeSet<String>>) -> Vec<String> {
    let (known_metrics, mut unexposed): (Vec<_>, Vec<_>) =
        words(text).filter(|word| word.starts_with("belfry_")).partition(|name| labels_by_metric.contains_key(*name));
    let text_between = |opener: &'static str, closer: char| {
        text.split(opener).skip(1).filter_map(move |part| part.split(closer).next())
    };
    let grouping_labels =
        ["by (", "without (", "ignoring ("].into_iter().flat_map(|opener| text_between(opener, ')')).flat_map(words);
    let template_labels =
        text_between("$labels.", ' ').chain(text_between("{{", '}').filter(|part| !part.starts_with(' ')));
    let selector_positions = text.match_indices('=').filter(|(index, _)| text[index + 1..].starts_with(['"', '~']));
    let labels = grouping_labels
        .chain(template_labels)
        .chain(selector_positions.filter_map(|(index, _)| words(&text[..index]).last()));
    let is_known = |label: &str| known_metrics.iter().any(|name| labels_by_metric[*name].contains(label));
    unexposed.extend(labels.filter(|label| !["job", "instance", "pod"].contains(label) && !is_known(label)));
    unexposed.into_iter().map(str::to_owned).collect()
}

#[tokio::test]
async fn rules_dashboards_and_their_pages_name_only_metrics_and_labels_that_are_exposed() {
    let labels_by_metric = exposed_labels_by_metric();
    let invalid_query = "sum by (kind) (belfry_lane_due{lane=\"a\", provider=~\"b\"} + belfry_lanes) {{tenant}}";
    assert_eq!(unexposed_names(invalid_query, &labels_by_metric), ["belfry_lanes", "kind", "tenant", "lane"]);

    let mut texts: Vec<String> =
        read_repo_file("deploy/prometheus/rules.yml").split("\n\n").map(str::to_owned).collect();
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/grafana")).unwrap() {
        let dashboard: Value = serde_json::from_slice(&std::fs::read(file.unwrap().path()).unwrap()).unwrap();
        let targets =
            dashboard["panels"].as_array().unwrap().iter().flat_map(|panel| panel["targets"].as_array().unwrap());
        texts.extend(
            targets.map(|target| ["expr", "legendFormat"].map(|name| target[name].as_str().unwrap()).join(" ")),
        );
    }
    assert!(texts.len() > 50);
    texts.extend(["docs/operating.md", "docs/runbooks.md"].map(read_repo_file));
    for text in texts {
        assert_eq!(unexposed_names(&text, &labels_by_metric), [""; 0], "{text}");
    }
}

#[test]
fn every_alert_has_its_runbook_and_every_runbook_its_alert() {
    let (rules, runbooks) = (read_repo_file("deploy/prometheus/rules.yml"), read_repo_file("docs/runbooks.md"));
    let linked_anchors: Vec<_> =
        rules.lines().filter_map(|line| line.trim().strip_prefix("runbook: docs/runbooks.md#")).collect();
    assert_eq!(linked_anchors.len(), rules.matches("- alert:").count());
    // Skip the first section, which lists symptoms and is not a runbook.
    let sections: BTreeSet<_> = runbooks.lines().filter_map(|line| line.strip_prefix("## ")).skip(1).collect();
    assert_eq!(sections, linked_anchors.into_iter().collect());
    assert_eq!(IncidentKind::ALL.iter().find(|kind| !sections.contains(kind.name())), None);
}
