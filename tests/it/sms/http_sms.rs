//! The `http_sms` provider, whose HTTP API is defined in the configuration.

use belfry_test_support::http_stub::HttpStub;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::refusal_streak::StreakCheck;
use crate::server::LiveServer;

fn start_with_http_sms(extra_config: &str) -> (LiveServer, HttpStub) {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let config = format!(
        "[channels.sms]\nproviders = ['p']\n[providers.p]\nkind = 'http_sms'\nurl = '{}/send'\nfrom = 'Shop'\n\
         countries = ['*']\nsecret_file = '{{dir}}/key'\n{extra_config}",
        stub.url
    );
    (LiveServer::start(runtime, &config, &[("key", "k3y\n")]), stub)
}

#[test]
fn a_retry_uses_the_same_key_and_placeholders_in_the_text_are_not_expanded() {
    let (server, stub) = start_with_http_sms(
        "headers = { Authorization = 'Bearer {secret}', Idempotency-Key = '{id}' }\nidempotency_window = '24h'\n\
         body = { messages = [{ to = '{to}', From = '{from}', text = '{text}' }], flash = false }\nid_pointer = '/id'\n",
    );
    let id = server.send("k", &sms_request("code", ANN_PHONE, "\"{secret}\""));
    let first_idempotency_key = stub.next_request().headers["idempotency-key"].clone();
    let retry = stub.next_request();
    assert_eq!(retry.headers["idempotency-key"], first_idempotency_key);
    assert_eq!(retry.headers["authorization"], "Bearer k3y");
    assert_eq!(
        retry.json(),
        json!({"messages": [{"to": ANN_PHONE, "From": "Shop", "text": "\"{secret}\""}], "flash": false})
    );
    retry.respond(200, &json!({"id": 7}));
    let delivery = expect_final_state(&server, &id, "accepted");
    assert_eq!(delivery["provider_ref"], "7");
    assert_eq!(delivery["reason"], "The provider accepted it; delivery is not confirmed.");
}

#[test]
fn a_200_is_a_success_only_if_the_body_matches_the_configuration() {
    let (server, stub) = start_with_http_sms(
        "format = 'form'\nbody = { To = '{to_digits}', text = '{text}' }\naccepted = { '/status' = 0 }\n",
    );
    for (status, body_status, state) in [(200, 0, "accepted"), (200, 9, "unknown"), (400, 9, "failed")] {
        let id = server.send(state, &sms_request("marketing", ANN_PHONE, "a&b"));
        let request = stub.next_request();
        assert_eq!((request.request_line.as_str(), request.body.as_str()), ("POST /send", "To=46701234567&text=a%26b"));
        request.respond(status, &json!({"status": body_status}));
        expect_final_state(&server, &id, state);
    }
}

#[test]
fn slow_a_400_for_many_numbers_becomes_an_account_error() {
    let (server, stub) = start_with_http_sms("body = { to = '{to}', text = '{text}' }\n");
    let send_refused = |index: u8, _refused_call_count: usize| {
        let id = server.send(&index.to_string(), &sms_request("receipt", &format!("+4670123456{index}"), "Hello"));
        stub.next_request().respond(400, &json!({"error": "no balance"}));
        id
    };
    StreakCheck { server: &server, provider: "p", normal_outcome: ("failed", 1), expects_alert: true }
        .run(send_refused, || stub.next_request().respond(200, &json!({})));
}
