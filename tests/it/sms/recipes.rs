//! The `http_sms` recipes in examples/sms, pointed at a stub.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::ports::clock::Clock as _;
use belfry_core::system::SystemClock;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::wait::wait_until;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::doc_examples::markdown::read_page;
use crate::server::LiveServer;

const TOKEN: &str = "0123456789+abcdef";
const PUBLIC_URL: &str = "https://notify.example.com";

/// Starts a server with the recipe of the provider `name`, changing only its host, its secret and its public key.
fn start_with_recipe(name: &str, public_key: Option<&[u8]>) -> (LiveServer, HttpStub) {
    start_with_recipe_and(name, public_key, "")
}

fn start_with_recipe_and(name: &str, public_key: Option<&[u8]>, more_config: &str) -> (LiveServer, HttpStub) {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let mut config: toml::Table = read_page(&format!("examples/sms/{name}.toml")).parse().unwrap();
    let provider = &mut config["providers"][name];
    let path = provider["url"].as_str().unwrap().splitn(4, '/').last().unwrap().to_owned();
    provider["url"] = format!("{}/{path}", stub.url).into();
    provider["secret_file"] = "{dir}/key".into();
    if let Some(token_file) = provider["replies"].get_mut("token_file") {
        *token_file = "{dir}/token".into();
    }
    provider.as_table_mut().unwrap().insert("stop_keywords".into(), vec!["arrêt"].into());
    if let Some(public_key) = public_key {
        provider["receipts"]["public_key"] = STANDARD.encode(public_key).into();
    }
    let files = [("key", "k3y\n"), ("token", TOKEN), ("sink", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")];
    (LiveServer::start(runtime, &format!("{config}{more_config}"), &files), stub)
}

/// Posts to a callback URL without an API key, and returns the status.
fn post_receipt(server: &LiveServer, url: &str, headers: &[(&str, &str)], body: String) -> u16 {
    let mut request = reqwest::Client::new().post(server.url() + url.strip_prefix(PUBLIC_URL).unwrap()).body(body);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    server.runtime.block_on(async { request.send().await.unwrap().status().as_u16() })
}

fn wait_for_state(server: &LiveServer, id: &str, state: &str) -> Value {
    server.wait_for_deliveries(id, state, |delivery| delivery["state"] == state)["deliveries"][0].take()
}

#[test]
fn vonage_receipts_are_authenticated_by_the_reference() {
    let (server, stub) = start_with_recipe("vonage", None);
    let id = server.send("k", &sms_request("receipt", ANN_PHONE, "Hej 🎉"));
    let request = stub.next_request();
    let form = request.form();
    assert_eq!(request.request_line, "POST /sms/json");
    assert_eq!(request.headers["authorization"], "Basic k3y");
    let fields = ["to", "from", "text", "type"].map(|name| form[name].as_str());
    assert_eq!(fields, ["46701234567", "46700000001", "Hej 🎉", "unicode"]);
    assert!((3_600_000..=259_200_000).contains(&form["ttl"].parse::<u64>().unwrap()));
    assert!(form["callback"].len() <= 100 && form["client-ref"].len() <= 100);
    request.respond(200, &json!({"message-count": "1", "messages": [{"status": "0", "message-id": "0A01"}]}));
    assert_eq!(expect_final_state(&server, &id, "accepted")["provider_ref"], "0A01");

    let post_status = |reference: &str, status: &str| {
        let body = format!("messageId=0A01&status={status}&err-code=0&client-ref={reference}");
        post_receipt(&server, &form["callback"], &[], body)
    };
    assert_eq!(post_status(&form["client-ref"].replacen("-1-", "-2-", 1), "failed"), 403);
    assert_eq!(post_status("", "failed"), 403);
    for status in ["delivered", "delivered", "buffered", "unknown"] {
        assert_eq!(post_status(&form["client-ref"], status), 204);
        expect_final_state(&server, &id, "delivered");
    }
}

#[test]
fn vonage_errors_in_a_200_and_in_a_receipt_are_classified() {
    let (server, stub) = start_with_recipe("vonage", None);
    let send = |key: &str, status: &str| {
        let id = server.send(key, &sms_request("marketing", ANN_PHONE, "Hello"));
        let request = stub.next_request();
        let form = request.form();
        request.respond(200, &json!({"messages": [{"status": status, "message-id": key}]}));
        (id, form)
    };
    expect_final_state(&server, &send("barred", "7").0, "failed");
    // After an internal error the message may have been sent, and a receipt says what became of it.
    let (id, form) = send("internal", "5");
    expect_final_state(&server, &id, "unknown");
    let receipt = json!({"messageId": "0A02", "status": "failed", "err-code": "3", "client-ref": form["client-ref"]});
    assert_eq!(post_receipt(&server, &form["callback"], &[], receipt.to_string()), 204);
    assert!(expect_final_state(&server, &id, "bounced").to_string().contains("error 3"));

    // In a receipt, 15 means that the recipient has no prepaid credit. In a response, it concerns the sender.
    let (id, form) = send("prepaid", "0");
    expect_final_state(&server, &id, "accepted");
    let receipt =
        json!({"messageId": "prepaid", "status": "failed", "err-code": "15", "client-ref": form["client-ref"]});
    assert_eq!(post_receipt(&server, &form["callback"], &[], receipt.to_string()), 204);
    expect_final_state(&server, &id, "bounced");

    let (id, _) = send("no-credit", "9");
    server.wait_for_deliveries(&id, "the message waits", |delivery| delivery.to_string().contains("account_refused"));
    assert!(server.metrics().contains("belfry_circuits_opened_total{provider=\"vonage\""));
}

#[test]
fn telnyx_receipts_need_the_signature_and_the_reference() {
    let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let (server, stub) = start_with_recipe("telnyx", Some(key.public_key().as_ref()));
    let post_signed_receipt = |url: &str, key: &Ed25519KeyPair, age_secs: i64, (id, status): (&str, &str)| {
        let payload = json!({"id": id, "to": [{"status": status}], "errors": [{"code": "40008"}]});
        let body = json!({"data": {"event_type": "message.finalized", "payload": payload}}).to_string();
        let timestamp = (SystemClock.now().0 / 1000 - age_secs).to_string();
        let signature = STANDARD.encode(key.sign(format!("{timestamp}|{body}").as_bytes()));
        let headers = [("telnyx-signature-ed25519", signature.as_str()), ("telnyx-timestamp", timestamp.as_str())];
        post_receipt(&server, url, &headers, body)
    };
    let id = server.send("k", &sms_request("code", ANN_PHONE, "Hello"));
    let request = stub.next_request();
    let url = request.json()["webhook_url"].as_str().unwrap().to_owned();
    assert_eq!(request.request_line, "POST /v2/messages");
    let mut body = request.json();
    let validity_ms = body.as_object_mut().unwrap().remove("validity_period_secs").unwrap();
    assert!((5_000..=600_000).contains(&validity_ms.as_u64().unwrap()), "{validity_ms}");
    assert_eq!(body, json!({"to": ANN_PHONE, "from": "+46700000001", "text": "Hello", "webhook_url": url}));
    request.respond(200, &json!({"data": {"id": "m1"}}));
    expect_final_state(&server, &id, "accepted");

    let other_key = Ed25519KeyPair::from_seed_unchecked(&[8; 32]).unwrap();
    assert_eq!(post_signed_receipt(&url, &other_key, 0, ("m1", "delivered")), 403);
    assert_eq!(post_signed_receipt(&url, &key, 3600, ("m1", "delivered")), 403);
    assert_eq!(post_signed_receipt(url.split('?').next().unwrap(), &key, 0, ("m1", "delivered")), 204);
    expect_final_state(&server, &id, "accepted");

    // A temporary failure causes a second message, whose receipt arrives before the response.
    assert_eq!(post_signed_receipt(&url, &key, 0, ("m1", "delivery_failed")), 204);
    let resend = stub.next_request();
    assert_eq!(post_signed_receipt(&url, &key, 0, ("m2", "delivered")), 204);
    resend.respond(200, &json!({"data": {"id": "m2"}}));
    assert_eq!(wait_for_state(&server, &id, "delivered")["provider_ref"], "m2");
}

#[test]
fn every_authentic_receipt_of_an_infobip_batch_is_applied() {
    let (server, stub) = start_with_recipe("infobip", None);
    let mut results = Vec::new();
    let ids = ["forged", "1", "2", "3"].map(|key| {
        let id = server.send(key, &sms_request("receipt", ANN_PHONE, "Hello"));
        let request = stub.next_request();
        assert!(request.json()["messages"][0]["options"]["validityPeriod"]["amount"].is_u64());
        let reference = request.json()["messages"][0]["webhooks"]["callbackData"].take();
        results.push(json!({"messageId": key, "status": {"groupName": "DELIVERED"}, "callbackData": reference}));
        request.respond(200, &json!({"messages": [{"messageId": key, "status": {"groupName": "PENDING"}}]}));
        expect_final_state(&server, &id, "accepted");
        id
    });
    results[0]["callbackData"] = "forged".into();
    results[3]["status"] = json!({"groupName": "UNDELIVERABLE", "name": "UNDELIVERABLE_NOT_DELIVERED"});
    let url = format!("{PUBLIC_URL}/v1/receipts/infobip");
    assert_eq!(post_receipt(&server, &url, &[], json!({"results": results}).to_string()), 200);
    for (id, state) in ids.iter().zip(["accepted", "delivered", "delivered", "bounced"]) {
        expect_final_state(&server, id, state);
    }
}

#[test]
fn plivo_and_sinch_deliver() {
    for (name, url_field, response) in
        [("plivo", "url", json!({"message_uuid": ["m1"]})), ("sinch", "callback_url", json!({"id": "m1"}))]
    {
        let (server, stub) = start_with_recipe(name, None);
        let id = server.send("k", &sms_request("receipt", ANN_PHONE, "Hello"));
        let request = stub.next_request();
        let body = request.json();
        assert!(body["message_expiry"] == 10_799 || body["expire_at"].is_string(), "{body}");
        request.respond(201, &response);
        assert_eq!(expect_final_state(&server, &id, "accepted")["provider_ref"], "m1");
        let receipt = match name {
            "plivo" => "MessageUUID=m1&Status=delivered".to_owned(),
            _ => json!({"batch_id": "m1", "status": "Delivered", "client_reference": body["client_reference"]})
                .to_string(),
        };
        assert_eq!(post_receipt(&server, body[url_field].as_str().unwrap(), &[], receipt), 204);
        expect_final_state(&server, &id, "delivered");
    }
}

#[test]
fn a_telnyx_spam_block_bounces_and_an_unregistered_sender_holds_later_messages() {
    let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let (server, stub) = start_with_recipe("telnyx", Some(key.public_key().as_ref()));
    for (code, state) in [("40003", "bounced"), ("40010", "failed")] {
        let id = server.send(code, &sms_request("receipt", ANN_PHONE, "Hello"));
        let request = stub.next_request();
        let url = request.json()["webhook_url"].as_str().unwrap().to_owned();
        request.respond(200, &json!({"data": {"id": code}}));
        expect_final_state(&server, &id, "accepted");
        let payload = json!({"id": code, "from": {"phone_number": "+46700000001"}, "errors": [{"code": code}],
            "to": [{"phone_number": ANN_PHONE, "status": "delivery_failed"}]});
        post_signed(&server, &url, &key, json!({"data": {"payload": payload}}).to_string());
        expect_final_state(&server, &id, state);
    }
    wait_until("the circuit is open", Duration::from_secs(60), || {
        server.get("/readyz?verbose").to_string().contains("(sender_refused)").then_some(())
    });
    wait_for_state(&server, &server.send("held", &sms_request("receipt", ANN_PHONE, "Hello")), "deferred");
    stub.assert_no_requests();
}

#[test]
fn slow_telnyx_errors_about_the_account_or_the_sender_make_the_message_wait() {
    let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    for (codes, reason) in [("40331 40333", "account_refused"), ("40307 40325 40330", "sender_refused")] {
        for code in codes.split(' ') {
            let (server, stub) = start_with_recipe("telnyx", Some(key.public_key().as_ref()));
            let id = server.send(code, &sms_request("receipt", ANN_PHONE, "Hello"));
            stub.next_request().respond(400, &json!({"errors": [{"code": code}]}));
            server.wait_for_deliveries(&id, reason, |delivery| delivery.to_string().contains(reason));
        }
    }
}

#[test]
fn a_sinch_receipt_is_classified_by_its_code_and_then_by_its_status() {
    let (server, stub) = start_with_recipe("sinch", None);
    for (status, code, state) in [("Aborted", 402, "bounced"), ("Deleted", 11, "bounced"), ("Aborted", 413, "failed")] {
        let key = code.to_string();
        let id = server.send(&key, &sms_request("receipt", ANN_PHONE, "Hello"));
        let request = stub.next_request();
        let body = request.json();
        request.respond(201, &json!({"id": key}));
        expect_final_state(&server, &id, "accepted");
        let receipt =
            json!({"batch_id": key, "status": status, "code": code, "client_reference": body["client_reference"]});
        assert_eq!(post_receipt(&server, body["callback_url"].as_str().unwrap(), &[], receipt.to_string()), 204);
        assert!(expect_final_state(&server, &id, state).to_string().contains(&format!("error {code}")));
    }
    stub.assert_no_requests();
}

#[test]
fn an_infobip_message_that_may_have_arrived_is_not_resent() {
    let (server, stub) = start_with_recipe("infobip", None);
    let id = server.send("k", &sms_request("receipt", ANN_PHONE, "Hello"));
    let request = stub.next_request();
    let reference = request.json()["messages"][0]["webhooks"]["callbackData"].take();
    request.respond(200, &json!({"messages": [{"messageId": "m1", "status": {"groupName": "PENDING"}}]}));
    expect_final_state(&server, &id, "accepted");
    let url = format!("{PUBLIC_URL}/v1/receipts/infobip");
    for (group, name, state) in
        [("EXPIRED", "EXPIRED_DLR_UNKNOWN", "accepted"), ("DELIVERED", "DELIVERED_TO_HANDSET", "delivered")]
    {
        let receipt =
            json!({"messageId": "m1", "status": {"groupName": group, "name": name}, "callbackData": reference});
        assert_eq!(post_receipt(&server, &url, &[], json!({"results": [receipt]}).to_string()), 204);
        assert_eq!(server.get(&format!("/v1/notifications/{id}"))["deliveries"][0]["state"], state);
    }
    stub.assert_no_requests();
}

/// Returns Ann's reply as the provider `name` posts it. `second` is also its id.
fn inbound(name: &str, text: &str, second: u8) -> String {
    let from = &ANN_PHONE[1..];
    let to = "46700000001";
    let time = format!("2026-01-15T12:00:0{second}.000+0000");
    match name {
        "vonage" => {
            format!("messageId={second}&msisdn={from}&to={to}&text={text}&message-timestamp=2026-01-15+12:00:0{second}")
        }
        "plivo" => format!("MessageUUID={second}&From={from}&To={to}&Text={text}"),
        "infobip" => {
            let reply = json!({"messageId": second, "from": from, "to": to, "text": text, "receivedAt": time});
            json!({"results": [{"text": "Hi"}, reply]}).to_string()
        }
        "sinch" => json!({"id": second, "from": from, "to": to, "body": text, "received_at": time}).to_string(),
        _ => json!({"data": {"payload": {"from": {"phone_number": ANN_PHONE}, "text": text, "received_at": time,
            "id": second, "to": [{"phone_number": "+46700000001"}]}}})
        .to_string(),
    }
}

/// Posts a callback with Telnyx's signature, which the other recipes ignore.
fn post_signed(server: &LiveServer, url: &str, key: &Ed25519KeyPair, body: String) {
    let timestamp = (SystemClock.now().0 / 1000).to_string();
    let signature = STANDARD.encode(key.sign(format!("{timestamp}|{body}").as_bytes()));
    let headers = [("telnyx-signature-ed25519", signature.as_str()), ("telnyx-timestamp", timestamp.as_str())];
    assert_eq!(post_receipt(server, url, &headers, body), 204, "{url}");
}

#[test]
fn slow_each_recipe_publishes_a_reply_once_by_its_id() {
    let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    for name in ["vonage", "telnyx", "plivo", "infobip", "sinch"] {
        let sink = ApiStub::start([ApiReply::text(200, "")]);
        let config = format!(
            "[transports.t]\nurl = '{}'\ncredentials_file = '{{dir}}/sink'\n[sinks.s]\ntransport = 't'\nevents = ['reply']",
            sink.url
        );
        let (server, stub) =
            start_with_recipe_and(name, (name == "telnyx").then(|| key.public_key().as_ref()), &config);
        let id = server.send("k", &sms_request("marketing", ANN_PHONE, "Reply C"));
        stub.next_request().respond(200, &json!({}));
        let url = format!("{PUBLIC_URL}/v1/receipts/{name}?token={TOKEN}");
        for (text, number) in [("C", 1), ("repeat", 1), ("C", 2)] {
            // A reply is written after its message.
            post_signed(&server, &url, &key, inbound(name, text, number).replace("2026-", "2126-"));
        }
        wait_until(name, Duration::from_secs(60), || (sink.requests().len() >= 2).then_some(()));
        for event in sink.requests().iter().map(|request| request.json()) {
            assert_eq!([&event["subject"], &event["data"]["from"], &event["data"]["text"]], [&*id, ANN_PHONE, "C"]);
        }
    }
}

#[test]
fn a_stop_holds_without_a_stored_message_until_an_authentic_later_start() {
    let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    for (name, stop) in [
        ("vonage", "Stop"),
        ("telnyx", "STOP 🛑"),
        ("plivo", "Opt-out"),
        ("infobip", "Stop, thanks"),
        ("sinch", "Arret"),
    ] {
        let (server, stub) = start_with_recipe(name, (name == "telnyx").then(|| key.public_key().as_ref()));
        let url = format!("{PUBLIC_URL}/v1/receipts/{name}?token={TOKEN}");
        let reply = |body| post_signed(&server, &url, &key, body);
        reply(inbound(name, stop, 2));
        assert_eq!(post_receipt(&server, &format!("{url}x"), &[], inbound(name, "START", 3)), 403);
        reply(inbound(name, "START", 3).replace("46700000001", "46700000002"));
        // Plivo's recipe has no time.
        if name != "plivo" {
            reply(inbound(name, "START", 1));
        }
        expect_final_state(&server, &server.send("1", &sms_request("receipt", ANN_PHONE, "Hello")), "suppressed");
        reply(inbound(name, "START", 3));
        server.send("2", &sms_request("receipt", ANN_PHONE, "Again"));
        assert!(stub.next_request().body.contains("Again"));
    }
}
