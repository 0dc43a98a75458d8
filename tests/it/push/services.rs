//! Several push services behind one provider: a failing service does not affect messages to the others.

use belfry_test_support::wait::wait_until;
use belfry_test_support::web_push_sim::{AlpnProtocol, PushService, WebPushAction};
use serde_json::json;
use tokio::runtime::Builder;

use super::fixture::{TIMEOUT, now_ms, push_request};
use crate::server::LiveServer;

struct ServicesFixture {
    server: LiveServer,
    unresponsive_service: PushService,
    healthy_service: PushService,
    unknown_services: Vec<PushService>,
    vapid_public_key: String,
}

impl ServicesFixture {
    /// Allows six concurrent calls, at most three per service, one of which is reserved for urgent messages. A call
    /// times out after `response_timeout`.
    fn new(response_timeout: &str) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let start_service = || runtime.block_on(PushService::start(AlpnProtocol::Http2, now_ms()));
        let (unresponsive_service, healthy_service) = (start_service(), start_service());
        let unknown_services: Vec<PushService> = (0..8).map(|_| start_service()).collect();
        let vapid = belfry_providers::web_push::vapid::generate();
        let pem = secrecy::ExposeSecret::expose_secret(&vapid.pem).to_owned();
        let vapid_public_key = belfry_providers::web_push::vapid::public_key_from_pem(&pem).unwrap();
        let ca_certificates: String = [&unresponsive_service, &healthy_service]
            .into_iter()
            .chain(&unknown_services)
            .map(|service| service.ca_pem.as_str())
            .collect();
        let files = [("vapid.pem", pem.as_str()), ("web.pem", &ca_certificates)];
        // The first line belongs to the `[engine]` section that precedes this text. Scripted stalls apply to whichever
        // request comes next, so one delivery may get them all; `resend_limit` allows for that.
        let sections = format!(
            "shutdown_grace = \"10ms\"\n[channels.web_push]\nproviders = [\"web\"]\n\
             [classes.transactional]\nresend_limit = 30\n\
             [classes.transactional.retry]\nbase = \"10ms\"\ncap = \"20ms\"\n\
             [providers.web]\nkind = \"web_push\"\nvapid_key_file = \"{{dir}}/vapid.pem\"\nsubject = \"mailto:a@b.example\"\n\
             ca_file = \"{{dir}}/web.pem\"\nallow_internal = true\nconnections = 1\nstreams = 3\n\
             timeouts = {{ response = \"{response_timeout}\" }}\n"
        );
        Self {
            server: LiveServer::start(runtime, &sections, &files),
            unresponsive_service,
            healthy_service,
            unknown_services,
            vapid_public_key,
        }
    }

    fn push(&self, key: &str, service: &PushService) -> String {
        let subscription: serde_json::Value = serde_json::from_str(&service.subscribe(&self.vapid_public_key)).unwrap();
        let devices = json!([{"kind": "web_push", "subscription": subscription}]);
        self.server.send(key, &push_request(&json!({ "devices": devices })))
    }

    fn open_circuits(&self) -> Vec<String> {
        let readiness = self.server.get("/readyz?verbose");
        assert_eq!(readiness["ready"], true);
        let checks = readiness["checks"].as_array().unwrap().clone();
        let failing_circuit_checks = checks.iter().filter(|check| check["name"] == "circuit" && check["ok"] == false);
        failing_circuit_checks.map(|check| check["detail"].as_str().unwrap().to_owned()).collect()
    }
}

#[test]
fn an_unresponsive_service_uses_at_most_its_share_of_the_calls() {
    // The timeout is too long for any call to end during the test.
    let fixture = ServicesFixture::new("10m");
    // Let this service respond once first: services that have never responded share a quarter of the calls.
    let warm_up_id = fixture.push("proof", &fixture.healthy_service);
    assert_eq!(fixture.server.wait_until_terminal(&warm_up_id)["state"], "accepted");
    let stuck_ids: Vec<String> = (0..30)
        .map(|index| {
            fixture.unresponsive_service.script_next(WebPushAction::Stall);
            fixture.push(&format!("silent-{index}"), &fixture.unresponsive_service)
        })
        .collect();
    wait_until("the unresponsive service is at its concurrency limit", TIMEOUT, || {
        (fixture.unresponsive_service.request_count() == 2).then_some(())
    });
    for index in 0..6 {
        let id = fixture.push(&format!("other-{index}"), &fixture.healthy_service);
        assert_eq!(fixture.server.wait_until_terminal(&id)["state"], "accepted");
    }
    assert_eq!(fixture.unresponsive_service.request_count(), 2);
    // A waiting delivery holds no claim, and its reason says what it is waiting for.
    let deferred_notification =
        fixture.server.wait_for_deliveries(&stuck_ids[29], "the delivery is deferred", |delivery| {
            delivery["state"] == "deferred"
        });
    let reason = deferred_notification["deliveries"][0]["reason"].as_str().unwrap();
    assert!(reason.starts_with("Waiting because the provider is unavailable"), "{reason}");
    assert_eq!(deferred_notification["deliveries"][0]["attempts"], 0);
}

#[test]
fn slow_a_service_that_never_answers_opens_its_own_circuit_and_no_other() {
    let fixture = ServicesFixture::new("500ms");
    // With two calls at a time, the fifth consecutive timeout occurs before any other call is answered.
    let ids: Vec<String> = (0..6)
        .map(|index| {
            fixture.unresponsive_service.script_next(WebPushAction::Stall);
            fixture.push(&format!("silent-{index}"), &fixture.unresponsive_service)
        })
        .collect();
    wait_until("its circuit is open", TIMEOUT, || {
        let circuit_open_series = "belfry_service_circuits_open{provider=\"web\",service=\"another push service\"} 1";
        fixture.server.metrics().contains(circuit_open_series).then_some(())
    });
    let open_circuits = fixture.open_circuits();
    assert_eq!(open_circuits.len(), 1);
    assert!(open_circuits[0].starts_with("web to another push service: circuit open since 20"), "{open_circuits:?}");
    assert!(
        open_circuits[0].ends_with(": the provider accepts calls but never responds (timed_out_after)"),
        "{open_circuits:?}"
    );
    assert!(!open_circuits[0].contains("127.0.0.1"));
    assert!(!fixture.server.metrics().contains("belfry_circuit_open{provider=\"web\"} 1"));
    let id = fixture.push("other", &fixture.healthy_service);
    assert_eq!(fixture.server.wait_until_terminal(&id)["state"], "accepted");
    // The service responds again: everything is sent, and the circuit closes.
    for id in &ids {
        assert_eq!(fixture.server.wait_until_terminal(id)["state"], "accepted");
    }
    wait_until("its circuit is closed", TIMEOUT, || fixture.open_circuits().is_empty().then_some(()));
    let circuit_closed_series = "belfry_service_circuits_open{provider=\"web\",service=\"another push service\"} 0";
    assert!(fixture.server.metrics().contains(circuit_closed_series));
}

/// A subscriber can name a different push service in each subscription, so a per-service limit alone would not bound
/// the share of calls that unknown services take.
#[test]
fn unknown_services_that_never_respond_share_a_quarter_of_the_calls() {
    let fixture = ServicesFixture::new("10m");
    let warm_up_id = fixture.push("proof", &fixture.healthy_service);
    assert_eq!(fixture.server.wait_until_terminal(&warm_up_id)["state"], "accepted");
    for (index, service) in fixture.unknown_services.iter().enumerate() {
        service.script_next(WebPushAction::Stall);
        fixture.push(&format!("made-up-{index}"), service);
    }
    let request_count = || fixture.unknown_services.iter().map(PushService::request_count).sum::<usize>();
    wait_until("the unknown services are at their shared concurrency limit", TIMEOUT, || {
        (request_count() == 2).then_some(())
    });
    for index in 0..6 {
        let id = fixture.push(&format!("other-{index}"), &fixture.healthy_service);
        assert_eq!(fixture.server.wait_until_terminal(&id)["state"], "accepted");
    }
    assert_eq!(request_count(), 2);
}
