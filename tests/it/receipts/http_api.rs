//! Email through HTTP APIs on a complete server: receipts, unknown outcomes and content that a provider cannot send.

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::http_stub::HttpStub;
use serde_json::{Value, json};

use super::{ReceiptRequest, SIGNING_KEY, email_request, list_suppressions, new_runtime, sign_requests};
use crate::server::LiveServer;
use crate::sms::expect_final_state;

fn provider_section(name: &str, kind: &str, url: &str) -> String {
    format!(
        "[providers.{name}]\nkind = '{kind}'\nurl = '{url}'\napi_key_file = '{{dir}}/key'\n\
         from = 'Shop <shop@example.com>'\ntimeouts = {{ connect = '60s', response = '60s', body = '60s' }}\n"
    )
}

/// Starts a server whose default email provider is `main`.
fn start_server(kind: &str, url: &str, extra_config: &str) -> LiveServer {
    let config = format!(
        "[classes.receipt.retry]\nbase = '50ms'\ncap = '100ms'\n\
         [channels.email]\nproviders = ['main']\n{}{extra_config}",
        provider_section("main", kind, url)
    );
    LiveServer::start_with(new_runtime(), None, &config, |dir| {
        std::fs::write(dir.path().join("key"), "test-key\n").unwrap();
        std::fs::write(dir.path().join("secret"), SIGNING_KEY).unwrap();
    })
}

fn resend_success_reply() -> ApiReply {
    ApiReply::json(200, &json!({"id": "re-1"}))
}

/// Posts a request that the Standard Webhooks library signed, under the header names that Resend uses.
fn post_as_resend(server: &LiveServer, receipt: &ReceiptRequest) -> u16 {
    let mut request = reqwest::Client::new().post(format!("{}/v1/receipts/main", server.url()));
    for (name, value) in &receipt.headers {
        request = request.header(name.replace("webhook-", "svix-"), value);
    }
    server.runtime.block_on(async { request.body(receipt.body.clone()).send().await.unwrap().status().as_u16() })
}

#[test]
fn resend_is_called_again_with_the_same_key_and_its_signed_events_find_the_delivery() {
    let stub = ApiStub::start([ApiReply::Disconnect, resend_success_reply()]);
    let server = start_server("resend", &stub.url, "receipts = { secret_file = '{dir}/secret', wait = '0s' }\n");
    let id = server.send("order-1", &email_request("receipt", "ann@example.com"));
    assert_eq!(expect_final_state(&server, &id, "accepted")["provider_ref"], "re-1");
    let [first_call, second_call] = &stub.requests()[..] else { panic!("expected two calls") };
    assert_eq!(first_call, second_call);
    assert_eq!(first_call.header("authorization"), Some("Bearer test-key"));

    let tags = json!({"belfry": first_call.json()["tags"][0]["value"]});
    let event = |event_type: &str, bounce: Value| {
        let data = json!({"email_id": "re-1", "tags": tags, "bounce": bounce});
        json!({"type": event_type, "data": data})
    };
    let mut replayed_event = event("email.complained", Value::Null);
    replayed_event["age"] = json!(3600);
    let events =
        [replayed_event, event("email.delivered", Value::Null), event("email.bounced", json!({"type": "Permanent"}))];
    let [replayed, delivered, bounced] = &sign_requests("signed", SIGNING_KEY, &events).calls[..] else { panic!() };
    let tampered = ReceiptRequest { body: bounced.body.clone(), ..delivered.clone() };
    assert_eq!([post_as_resend(&server, replayed), post_as_resend(&server, &tampered)], [403, 403]);
    for (receipt, state) in [(delivered, "delivered"), (bounced, "bounced")] {
        assert_eq!(post_as_resend(&server, receipt), 200);
        expect_final_state(&server, &id, state);
    }
    assert_eq!(list_suppressions(&server), ["a…@example.com hard_bounce"]);
}

#[test]
fn an_email_that_resend_drops_for_a_quota_fails_and_is_redriven_under_a_new_key() {
    let replies = [resend_success_reply(), ApiReply::Disconnect, ApiReply::json(200, &json!({"id": "re-2"}))];
    let stub = ApiStub::start(replies);
    let server = start_server("resend", &stub.url, "receipts = { secret_file = '{dir}/secret', wait = '0s' }\n");
    let id = server.send("order-1", &email_request("receipt", "ann@example.com"));
    expect_final_state(&server, &id, "accepted");
    let tags = json!({"belfry": stub.requests()[0].json()["tags"][0]["value"]});
    let data = json!({"email_id": "re-1", "tags": tags, "failed": {"reason": "reached_daily_quota"}});
    let failure = ReceiptRequest::signed(&json!({"type": "email.failed", "data": data}));
    assert_eq!(post_as_resend(&server, &failure), 200);
    let delivery = expect_final_state(&server, &id, "failed");

    let redrive_path = format!("/v1/deliveries/{}/redrive", delivery["id"].as_str().unwrap());
    server.post(&redrive_path, "redrive", &json!({"after_send": 1}));
    assert_eq!(post_as_resend(&server, &failure), 200);
    assert_eq!(expect_final_state(&server, &id, "accepted")["provider_ref"], "re-2");
    let [dropped, redriven, retried] = &stub.requests()[..] else { panic!("expected three calls") };
    assert_ne!(dropped.header("idempotency-key"), redriven.header("idempotency-key"));
    assert_eq!(redriven, retried);
}

#[test]
fn postmark_is_searched_after_an_unknown_outcome_instead_of_sending_again() {
    let runtime = new_runtime();
    let postmark = HttpStub::start(&runtime);
    let server = start_server("postmark", &postmark.url, "");
    let id = server.send("order-1", &email_request("receipt", "ann@example.com"));
    let call = postmark.next_request();
    let tracking_mark = call.json()["Metadata"]["belfry"].as_str().unwrap().to_owned();
    call.respond(500, &json!({}));
    let search = postmark.next_request();
    assert_eq!(
        search.request_line,
        format!("GET /messages/outbound?count=10&offset=0&metadata_belfry={tracking_mark}")
    );
    search.respond(200, &json!({"Messages": [{"MessageID": "pm-1", "Metadata": {"belfry": tracking_mark}}]}));
    assert_eq!(expect_final_state(&server, &id, "accepted")["provider_ref"], "pm-1");
    postmark.assert_no_requests();
}

#[test]
fn content_is_refused_at_accept_if_any_provider_on_its_route_cannot_send_it() {
    let stub = ApiStub::start([resend_success_reply()]);
    let route = "[[channels.email.routes]]\nclasses = ['transactional']\nproviders = ['main', 'standby']\n";
    let server = start_server("resend", &stub.url, &(provider_section("standby", "postmark", &stub.url) + route));
    let request_with_executable = |class| {
        let mut request = email_request(class, "ann@example.com");
        request["content"]["attachments"] =
            json!([{"filename": "setup.bin", "content_type": "application/octet-stream", "base64": "aGVsbG8="}]);
        request
    };
    let (status, problem) =
        server.call("POST", "/v1/notifications", Some("a"), Some(&request_with_executable("transactional")));
    assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!("/content")), "{problem}");
    assert!(problem.to_string().contains("provider standby: Postmark cannot send an attachment"), "{problem}");
    assert!(stub.requests().is_empty());
    expect_final_state(&server, &server.send("b", &request_with_executable("receipt")), "accepted");
}
