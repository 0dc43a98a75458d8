//! Routes by class, tenant and brand, and what a reload does to waiting deliveries.

use belfry_test_support::http_stub::HttpStub;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::server::{LiveServer, on_both_stores};

/// Returns providers `a`, `b` and `c`, each at its own path of the stub. The default is `a`.
fn config(stub: &HttpStub, routes: &str) -> String {
    let provider = |name| {
        format!(
            "[providers.{name}]\nkind = 'http_sms'\nurl = '{}/{name}'\nfrom = 'Shop'\ncountries = ['SE']\n\
             body = {{ to = '{{to}}', text = '{{text}}' }}\n",
            stub.url
        )
    };
    format!(
        "[classes.receipt.retry]\nbase = '50ms'\ncap = '100ms'\n{}[channels.sms]\nproviders = ['a']\nroutes = [{routes}]\n",
        ["a", "b", "c"].map(provider).concat()
    )
}

fn expect_call(stub: &HttpStub, provider: &str, status: u16) {
    let request = stub.next_request();
    assert_eq!(request.request_line, format!("POST /{provider}"));
    request.respond(status, &json!({}));
}

fn request(class: &str) -> Value {
    sms_request(class, ANN_PHONE, "Hello")
}

#[test]
fn a_message_takes_its_route_and_fails_over_only_within_it() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let routes = "{ tenants = ['acme'], providers = ['c'] }, { brands = ['toys'], providers = ['c', 'a'] }, \
                  { classes = ['marketing'], providers = ['b', 'c'], weights = { c = 1 } }";
    on_both_stores(&config(&stub, routes), |server| {
        server.put("/v1/brands/toys", &json!({"name": "Toys"}));
        let mut branded_request = request("marketing");
        branded_request["brand"] = json!("toys");
        for (key, body, first_provider, second_provider) in [
            ("default", request("receipt"), "a", "a"),
            ("class", request("marketing"), "c", "b"),
            ("brand", branded_request, "c", "a"),
        ] {
            let id = server.send(key, &body);
            expect_call(&stub, first_provider, 408);
            expect_call(&stub, second_provider, 200);
            assert_eq!(expect_final_state(server, &id, "accepted")["provider"], second_provider);
        }
        let key = server.post("/v1/keys", "k", &json!({"tenant": "acme"}))["key"].take();
        let body = request("receipt");
        let response =
            server.call_with_api_key(key.as_str().unwrap(), "POST", "/v1/notifications", (Some("k"), Some(&body)));
        assert_eq!(response.0, 202);
        expect_call(&stub, "c", 200);
    });
}

#[test]
fn a_waiting_delivery_follows_a_changed_route_unless_its_call_may_have_arrived() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let route_to = |provider: &str| config(&stub, &format!("{{ classes = ['receipt'], providers = ['{provider}'] }}"));
    let server = LiveServer::start(runtime, &route_to("b"), &[]);
    for (status, retry_provider) in [(408, "c"), (500, "b")] {
        server.reload(&route_to("b"));
        let id = server.send(&status.to_string(), &request("receipt"));
        let first_call = stub.next_request();
        assert_eq!(first_call.request_line, "POST /b");
        server.reload(&route_to("c"));
        first_call.respond(status, &json!({}));
        expect_call(&stub, retry_provider, 200);
        assert_eq!(expect_final_state(&server, &id, "accepted")["provider"], retry_provider);
    }
    stub.assert_no_requests();
}

#[test]
fn a_message_uses_only_the_providers_that_allow_its_country() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let config = config(&stub, "{ classes = ['receipt'], providers = ['a', 'b', 'c'] }");
    let server = LiveServer::start(runtime, &config.replacen("'SE'", "'NO'", 1), &[]);
    for (phone, first, second) in [(ANN_PHONE, "b", "c"), ("+4740612345", "a", "a")] {
        let id = server.send(first, &sms_request("receipt", phone, "Hello"));
        expect_call(&stub, first, 408);
        expect_call(&stub, second, 200);
        expect_final_state(&server, &id, "accepted");
    }
    let nowhere = sms_request("receipt", "+18762101234", "Hello");
    let (status, problem) = server.call_with_retries("POST", "/v1/notifications", Some("nowhere"), Some(&nowhere));
    assert!(status == 422 && problem["errors"][0]["pointer"] == "/to/phone", "{problem}");
}

#[test]
fn slow_a_run_of_unknown_outcomes_holds_only_its_class_until_a_trial_is_accepted() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let server = LiveServer::start(runtime, &config(&stub, ""), &[]);
    for key in 0..10 {
        let id = server.send(&key.to_string(), &request("marketing"));
        expect_call(&stub, "a", 500);
        expect_final_state(&server, &id, "unknown");
    }
    let held = server.send("held", &request("marketing"));
    server.wait_for_deliveries(&held, "it is held", |delivery| delivery["state"] == "deferred");
    for (id, open_circuits) in [(server.send("other", &request("receipt")), 1), (held, 0)] {
        expect_call(&stub, "a", 200);
        expect_final_state(&server, &id, "accepted");
        assert!(server.metrics().contains(&format!("belfry_circuit_open{{provider=\"a\"}} {open_circuits}")));
    }
}
