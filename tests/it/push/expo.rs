//! Expo push against a stub: the requests, compared with those of Expo's SDK, and polled receipts.

use belfry_core::message::Address;
use belfry_core::message::push_token::token_sha256;
use belfry_domain::ChannelKind;
use belfry_test_support::http_stub::{HttpStub, PendingRequest};
use belfry_test_support::programs::{node, stdout_of};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::{LiveServer, on_both_stores};
use crate::sms::expect_final_state;

const TOKEN: &str = "ExponentPushToken[aaaaaaaaaaaaaaaaaaaaaa]";
const DEVICE_PATH: &str = "/v1/recipients/ann/devices/phone";

/// Sends the message in the first argument with the SDK, then requests the ticket's receipt.
const SDK_SCRIPT: &str = "
    const entry = require('path').join(process.env.NODE_PATH, 'expo-server-sdk/build/ExpoClient.js');
    import(entry).then(async ({ Expo }) => {
        const expo = new Expo({ accessToken: 'k3y' });
        const [ticket] = await expo.sendPushNotificationsAsync([JSON.parse(process.argv[1])]);
        const receipts = await expo.getPushNotificationReceiptsAsync([ticket.id]);
        console.log(receipts[ticket.id].status);
    });";

/// Receipts are due after a second. The unused class `digest` has a short lease only so that the sweeper runs often.
fn config(stub: &HttpStub) -> String {
    format!(
        "[classes.digest]\nlease = '1s'\n[classes.transactional.retry]\nbase = '50ms'\ncap = '100ms'\n\
         [channels.expo]\nproviders = ['expo']\n[providers.expo]\nkind = 'expo'\nurl = '{}'\nreceipt_delay = '1s'\n\
         timeouts = {{ response = '2m' }}\n",
        stub.url
    )
}

fn push_request(to: &Value) -> Value {
    json!({"class": "transactional", "to": to, "channels": ["push"], "content": {"push": {"title": "Shipped"}}})
}

fn inline_device(token: &str) -> Value {
    json!({"devices": [{"kind": "expo", "token": token}]})
}

fn ticket_response(id: &str) -> Value {
    json!({"data": [{"status": "ok", "id": id}]})
}

fn expo_error(code: &str) -> Value {
    json!({"status": "error", "message": format!("{TOKEN} failed"), "details": {"error": code}})
}

/// Asserts that the next request polls for the receipt of `ticket_id`, and returns it unanswered.
fn expect_poll(stub: &HttpStub, ticket_id: &str) -> PendingRequest {
    let request = stub.next_request();
    assert_eq!(request.request_line, "POST /--/api/v2/push/getReceipts");
    assert_eq!(request.json(), json!({"ids": [ticket_id]}));
    request
}

fn wait_for_state(server: &LiveServer, id: &str, state: &str) -> Value {
    server.wait_for_deliveries(id, state, |delivery| delivery["state"] == state)["deliveries"][0].take()
}

/// Answers a send and then its receipt poll, and returns the request line, main headers and body of each.
fn record_exchange(stub: &HttpStub) -> Vec<Value> {
    let responses = [ticket_response("t1"), json!({"data": {"t1": {"status": "ok"}}})];
    let record = |response: Value| {
        let request = stub.next_request();
        let headers = ["authorization", "content-type", "accept"].map(|name| request.headers[name].to_str().unwrap());
        let summary = json!({"line": request.request_line, "headers": headers, "body": request.json()});
        request.respond(200, &response);
        summary
    };
    responses.into_iter().map(record).collect()
}

#[test]
fn the_requests_match_those_of_the_expo_sdk() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let server = LiveServer::start(runtime, &(config(&stub) + "access_token_file = '{dir}/key'"), &[("key", "k3y\n")]);
    let mut request = push_request(&inline_device(TOKEN));
    request["content"]["push"] = json!({"title": "已发货 🎉", "body": "Order 42", "badge": 3, "sound": "default",
        "category": "ORDER", "thread": "o42", "data": {"order": "42"}, "expo": {"channelId": "orders", "ttl": 60}});
    let id = server.send("k", &request);
    let belfry_requests = record_exchange(&stub);
    let is_confirmed = |delivery: &Value| delivery.to_string().contains("Expo passed it on");
    let delivery = server.wait_for_deliveries(&id, "the receipt is stored", is_confirmed)["deliveries"][0].take();
    assert_eq!((&delivery["state"], &delivery["provider_ref"]), (&json!("accepted"), &json!("t1")));

    let sent_message = &belfry_requests[0]["body"][0];
    let metadata = json!({"id": delivery["id"], "seen": sent_message["data"]["belfry"]["seen"].as_str().unwrap()});
    let message = json!({"to": TOKEN, "title": "已发货 🎉", "body": "Order 42", "badge": 3, "sound": "default",
        "categoryId": "ORDER", "threadId": "o42",
        "data": {"thread": "o42", "order": "42", "category": "ORDER", "belfry": metadata},
        "channelId": "orders", "ttl": 60, "priority": "high", "tag": sent_message["tag"].as_str().unwrap()});
    let mut sdk_command = node(SDK_SCRIPT);
    sdk_command.arg(message.to_string()).env("EXPO_BASE_URL", &stub.url);
    let sdk_thread = std::thread::spawn(move || stdout_of(&mut sdk_command));
    assert_eq!(record_exchange(&stub), belfry_requests);
    assert_eq!(sdk_thread.join().unwrap(), "ok");
}

#[test]
fn slow_a_receipt_is_polled_until_it_is_ready_and_marks_the_token_dead() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    on_both_stores(&config(&stub), |server| {
        assert_eq!(server.call("PUT", DEVICE_PATH, None, Some(&json!({"kind": "expo", "token": "abc"}))).0, 422);
        server.put(DEVICE_PATH, &json!({"kind": "expo", "token": TOKEN}));
        let id = server.send("k", &push_request(&json!({"recipient": "ann"})));
        stub.next_request().respond(200, &ticket_response("t1"));
        expect_poll(&stub, "t1").respond(200, &json!({"data": {}}));
        expect_poll(&stub, "t1").respond(200, &json!({"data": {"t1": expo_error("DeviceNotRegistered")}}));
        assert!(!wait_for_state(server, &id, "bounced").to_string().contains(TOKEN));
        assert_eq!(server.get(DEVICE_PATH)["standing"], "dead");
    });
}

#[test]
fn a_receipt_is_polled_after_a_restart_and_lists_a_token_from_the_request_as_dead() {
    let runtime = Runtime::new().unwrap();
    let [old_stub, new_stub] = [(); 2].map(|()| HttpStub::start(&runtime));
    let mut server = LiveServer::start_persistent(runtime, &config(&old_stub), &[]);
    let id = server.send("k", &push_request(&inline_device(TOKEN)));
    old_stub.next_request().respond(200, &ticket_response("t1"));
    wait_for_state(&server, &id, "accepted");
    // The old stub answers no poll, so only the restarted server can get the receipt.
    server.restart(&config(&new_stub));
    expect_poll(&new_stub, "t1").respond(200, &json!({"data": {"t1": expo_error("DeviceNotRegistered")}}));
    wait_for_state(&server, &id, "bounced");
    let expected_hash = token_sha256(ChannelKind::Expo, &Address(TOKEN.to_owned()));
    assert_eq!(server.get("/v1/devices/dead")["data"][0]["token_sha256"], expected_hash);
}

#[test]
fn slow_a_temporary_error_is_resent_and_a_device_that_registered_again_stays_live() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let server = LiveServer::start(runtime, &config(&stub), &[]);
    let device = json!({"kind": "expo", "token": TOKEN});
    server.put(DEVICE_PATH, &device);
    let id = server.send("k", &push_request(&json!({"recipient": "ann"})));
    let first_send = stub.next_request();
    let tag = first_send.json()[0]["tag"].take();
    first_send.respond(200, &ticket_response("t1"));
    expect_poll(&stub, "t1").respond(200, &json!({"data": {"t1": expo_error("MessageRateExceeded")}}));
    let resend = stub.next_request();
    assert_eq!(resend.json()[0]["tag"], tag);
    resend.respond(200, &ticket_response("t2"));
    let poll = expect_poll(&stub, "t2");
    server.put(DEVICE_PATH, &device);
    poll.respond(200, &json!({"data": {"t2": expo_error("DeviceNotRegistered")}}));
    wait_for_state(&server, &id, "bounced");
    assert_eq!(server.get(DEVICE_PATH)["standing"], "live");

    // The same error in a ticket applies at once, and a malformed token is never sent.
    let id = server.send("ticket", &push_request(&json!({"recipient": "ann"})));
    stub.next_request().respond(200, &json!({"data": [expo_error("DeviceNotRegistered")]}));
    expect_final_state(&server, &id, "bounced");
    assert_eq!(server.get(DEVICE_PATH)["standing"], "dead");
    expect_final_state(&server, &server.send("malformed", &push_request(&inline_device("abc"))), "failed");
    stub.assert_no_requests();
}

#[test]
fn tokens_of_another_project_do_not_delay_other_pushes() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let server = LiveServer::start(runtime, &config(&stub).replace("cap = ", "max_attempts = 1\ncap = "), &[]);
    for name in ["bbb", "ccc", "ddd", "eee", "fff"] {
        let id = server.send(name, &push_request(&inline_device(&TOKEN.replace("aaa", name))));
        stub.next_request().respond(403, &json!({"errors": [{"code": "UNAUTHORIZED"}]}));
        wait_for_state(&server, &id, "parked");
    }
    let id = server.send("own", &push_request(&inline_device(TOKEN)));
    stub.next_request().respond(200, &ticket_response("t1"));
    let delivery = wait_for_state(&server, &id, "accepted");
    assert!(!delivery["timeline"].to_string().contains("deferred"), "{delivery}");
}
