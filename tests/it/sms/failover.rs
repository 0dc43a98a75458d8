//! Failover between two SMS providers.

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::ports::closed_address;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::server::{LiveServer, on_both_stores};

fn two_provider_config(url_a: &str, url_b: &str) -> String {
    let provider = |name, url| {
        format!(
            "[providers.{name}]\nkind = 'http_sms'\nurl = '{url}/'\nfrom = 'Shop{name}'\ncountries = ['SE']\n\
             body = {{ to = '{{to}}', text = '{{text}}' }}\n"
        )
    };
    format!("{}{}[channels.sms]\nproviders = ['a', 'b']\n", provider("a", url_a), provider("b", url_b))
}

#[test]
fn slow_failover_after_an_unknown_outcome_depends_on_the_class() {
    let runtime = Runtime::new().unwrap();
    let (provider_a, provider_b) = (HttpStub::start(&runtime), HttpStub::start(&runtime));
    on_both_stores(&two_provider_config(&provider_a.url, &provider_b.url), |server| {
        for (class, status, retry_provider) in [
            ("marketing", 408, Some(&provider_b)),
            ("marketing", 500, None),
            ("receipt", 500, Some(&provider_a)),
            ("code", 500, Some(&provider_b)),
        ] {
            let id = server.send(&format!("{class}{status}"), &sms_request(class, ANN_PHONE, "Hello"));
            provider_a.next_request().respond(status, &json!({}));
            retry_provider.iter().for_each(|stub| stub.next_request().respond(200, &json!({})));
            let delivery =
                expect_final_state(server, &id, retry_provider.map_or("unknown", |_| "accepted")).to_string();
            assert_eq!(
                delivery.contains("from a to b: the outcome at the previous provider is unknown"),
                class == "code",
                "{delivery}"
            );
        }
        provider_b.assert_no_requests();
        assert!(server.metrics().contains("belfry_failovers_total{provider=\"a\",cause=\"after_unknown\"} 1"));
    });
}

#[test]
fn a_callers_group_does_not_turn_off_failover() {
    let runtime = Runtime::new().unwrap();
    let provider_a = HttpStub::start(&runtime);
    let provider_b = HttpStub::start(&runtime);
    // With this class and expiry, the message looks like a provider's test that version 0.4 stored.
    let config = two_provider_config(&provider_a.url, &provider_b.url) + "[classes.transactional]\nexpiry = '120s'\n";
    on_both_stores(&config, |server| {
        let mut request = sms_request("transactional", ANN_PHONE, "Hello");
        request["group"] = "belfry:provider-test".into();
        let id = server.send("k", &request);
        provider_a.next_request().respond(408, &json!({}));
        provider_b.next_request().respond(200, &json!({}));
        assert_eq!(expect_final_state(server, &id, "accepted")["provider"], "b");
    });
}

#[test]
fn slow_deliveries_behind_an_open_circuit_fail_over() {
    let runtime = Runtime::new().unwrap();
    let provider_b = HttpStub::start(&runtime);
    on_both_stores(&two_provider_config(&format!("http://{}", closed_address()), &provider_b.url), |server| {
        for index in 0..40 {
            let id = server.send(&index.to_string(), &sms_request("marketing", ANN_PHONE, "Hello"));
            provider_b.next_request().respond(200, &json!({}));
            assert!(!expect_final_state(server, &id, "accepted").to_string().contains("budget"));
        }
        assert!(server.metrics().contains("belfry_failovers_total{provider=\"a\",cause=\"circuit_open\"}"));
    });
}

#[test]
fn new_messages_are_shared_by_weight_and_a_standby_gets_none() {
    let config = "[providers]\na.kind = 'outbox'\nb.kind = 'outbox'\nc.kind = 'outbox'\n\
                  [channels.sms]\nproviders = ['a', 'b', 'c']\nweights = { b = 3, c = 1 }\n";
    let server = LiveServer::start(Runtime::new().unwrap(), config, &[]);
    let send_and_wait = |index: u32| {
        expect_final_state(
            &server,
            &server.send(&index.to_string(), &sms_request("code", ANN_PHONE, "Hello")),
            "accepted",
        )
    };
    let deliveries: Vec<_> = (0..100).map(send_and_wait).collect();
    // The provider is chosen from the message id, so the split is the same in every run.
    assert_eq!(
        ["a", "b", "c"].map(|name| deliveries.iter().filter(|delivery| delivery["provider"] == name).count()),
        [0, 73, 27]
    );
}

#[test]
fn slow_a_failing_provider_opens_its_circuit_and_its_retry_after_still_applies_after_a_failover() {
    let runtime = Runtime::new().unwrap();
    let (provider_a, provider_b) = (HttpStub::start(&runtime), HttpStub::start(&runtime));
    on_both_stores(&two_provider_config(&provider_a.url, &provider_b.url), |server| {
        let id = server.send("waits", &sms_request("code", ANN_PHONE, "Hello"));
        provider_a.next_request().respond_with(503, &[("retry-after", "300")], "");
        [408, 200].into_iter().for_each(|status| provider_b.next_request().respond(status, &json!({})));
        assert_eq!(expect_final_state(server, &id, "accepted")["timeline"][2]["from"], "a");
        for index in 0..5 {
            let id = server.send(&index.to_string(), &sms_request("marketing", ANN_PHONE, "Hello"));
            provider_a.next_request().respond(503, &json!({}));
            expect_final_state(server, &id, "unknown");
        }
        assert!(server.metrics().contains("belfry_circuits_opened_total{provider=\"a\",why=\"failing\"} 1"));
    });
}

#[test]
fn a_receipt_that_may_have_arrived_leaves_an_open_circuit_unless_its_provider_deduplicates() {
    for (settings, state, provider) in [("", "accepted", "b"), ("idempotency_window = '1d'", "deferred", "a")] {
        let runtime = Runtime::new().unwrap();
        let (provider_a, provider_b) = (HttpStub::start(&runtime), HttpStub::start(&runtime));
        let config = two_provider_config(&provider_a.url, &provider_b.url)
            .replace("'{text}' }", "'{text}', id = '{id}' }")
            .replace("[providers.b]", &format!("{settings}\n[providers.b]"));
        let server = LiveServer::start(runtime, &config, &[]);
        for index in 0..4 {
            let id = server.send(&index.to_string(), &sms_request("marketing", ANN_PHONE, "Hello"));
            provider_a.next_request().respond(503, &json!({}));
            expect_final_state(&server, &id, "unknown");
        }

        let id = server.send("receipt", &sms_request("receipt", ANN_PHONE, "Hello"));
        provider_a.next_request().respond(503, &json!({}));

        if provider == "b" {
            provider_b.next_request().respond(200, &json!({}));
        }
        server
            .wait_for_deliveries(&id, state, |delivery| delivery["state"] == state && delivery["provider"] == provider);
    }
}

#[test]
fn a_waiting_message_moves_when_its_provider_leaves_the_channel() {
    let config =
        |name| format!("[providers]\na.kind = 'outbox'\nb.kind = 'outbox'\n[channels.sms]\nproviders = ['{name}']\n");
    let server = LiveServer::start(Runtime::new().unwrap(), &config("a"), &[]);
    let (_, pause) = server.call("POST", "/v1/pauses", None, Some(&json!({"what": "all", "forced": true})));
    let id = server.send("k", &sms_request("receipt", ANN_PHONE, "Hello"));

    server.reload(&config("b"));

    assert_eq!(server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None).0, 204);
    assert_eq!(expect_final_state(&server, &id, "accepted")["provider"], "b");
}
