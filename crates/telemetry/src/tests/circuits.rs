//! Tests the list of open circuits that is reported to users.

use super::*;

#[test]
fn open_circuits_are_listed_until_they_close() {
    let recorder = test_recorder();
    let opened_event =
        |service, reason, cause| TelemetryEvent::CircuitOpened { provider: "main".into(), service, reason, cause };
    recorder.record(&opened_event(None, CircuitOpenReason::Unresponsive, ReasonCode::TimedOutAfter));
    recorder.record(&opened_event(
        upstream_service(1),
        CircuitOpenReason::CredentialsRejected,
        ReasonCode::CredentialRefused,
    ));
    recorder.record(&opened_event(upstream_service(3), CircuitOpenReason::Unreachable, ReasonCode::TlsFailed));
    recorder.record(&opened_event(None, CircuitOpenReason::Unreachable, ReasonCode::Unreachable));
    let open_circuits = || -> Vec<_> {
        recorder
            .open_circuits()
            .into_iter()
            .map(|circuit| (circuit.provider, circuit.service, circuit.reason, circuit.cause))
            .collect()
    };
    let main_provider = || "main".to_owned();
    let expected = [
        (main_provider(), None, CircuitOpenReason::Unreachable, ReasonCode::Unreachable),
        (main_provider(), Some("another"), CircuitOpenReason::CredentialsRejected, ReasonCode::CredentialRefused),
        (main_provider(), Some("another"), CircuitOpenReason::Unreachable, ReasonCode::TlsFailed),
    ];
    assert_eq!(open_circuits(), expected);
    recorder.record(&TelemetryEvent::CircuitClosed { provider: main_provider(), service: upstream_service(1) });
    recorder.record(&TelemetryEvent::CircuitClosed { provider: main_provider(), service: None });
    assert_eq!(open_circuits(), expected[2..]);
    recorder.set_label_names(LabelNames::new([], []));
    assert_eq!(open_circuits(), []);
}

#[test]
fn account_and_configured_sender_circuits_mark_the_provider_open_but_request_sender_circuits_do_not() {
    use belfry_core::observe::incidents::IncidentKind;
    use belfry_core::ports::provider::UpstreamService;

    let recorder = test_recorder();
    let open_circuit = |upstream: &UpstreamService, reason| {
        let (provider, service, cause) = ("main".to_owned(), Some(upstream.clone()), ReasonCode::PolicyRefused);
        recorder.record(&TelemetryEvent::CircuitOpened { provider, service, reason, cause });
    };
    let close_circuit = |service| recorder.record(&TelemetryEvent::CircuitClosed { provider: "main".into(), service });
    let circuit_gauge = || metric_value(&recorder.render_metrics(), "belfry_circuit_open{provider=\"main\"}");
    let request_sender =
        UpstreamService { key: "a".into(), name: UpstreamService::REQUEST_SENDER, is_well_known: false };
    open_circuit(&request_sender, CircuitOpenReason::SenderRefused);
    let webhook_receiver = UpstreamService { key: "hooks.example".into(), name: "webhook", is_well_known: false };
    open_circuit(&UpstreamService::account(Some(webhook_receiver)), CircuitOpenReason::RepeatedRefusals);
    assert_eq!(recorder.local_incidents(), []);
    assert_ne!(circuit_gauge().as_deref(), Some("1"));
    for (upstream, reason) in [
        (UpstreamService::account(None), CircuitOpenReason::RepeatedRefusals),
        (UpstreamService::configured_sender("acme".into()), CircuitOpenReason::SenderRefused),
    ] {
        open_circuit(&upstream, reason);
        close_circuit(None);
        assert_eq!(circuit_gauge().as_deref(), Some("1"), "the provider's own circuit is independent");
        let incidents = recorder.local_incidents();
        assert_eq!((incidents.len(), incidents[0].kind), (1, IncidentKind::CircuitOpen));
        assert!(incidents[0].summary.ends_with("belfry dead-letters redrive."), "{}", incidents[0].summary);
        close_circuit(Some(upstream));
        assert_eq!(circuit_gauge().as_deref(), Some("0"));
    }
}
