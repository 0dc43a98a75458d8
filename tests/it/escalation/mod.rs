//! Escalation from one channel to the next, tested through the API of a full server.

use std::time::Duration;

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::{LiveServer, on_both_stores};

const CONFIG: &str = "[classes.security.escalation]\nfirst = 'push'\n\
    then = [{ after = '1h', unless = 'seen', channel = 'sms' }, { after = '1h', unless = 'accepted', channel = 'email' }]\n\
    [classes.receipt.escalation]\nfirst = 'push'\nthen = [{ after = '1s', unless = 'seen', channel = 'sms' }]\n";

fn alert_request(class: &str, device_token: &str) -> Value {
    let to = json!({"devices": [{"kind": "fcm", "token": device_token}], "phone": "+46701234567", "email": "ann@example.com"});
    json!({"class": class, "to": to, "content": {"push": {"title": "T"}, "sms": "T", "subject": "T", "text": "T"}})
}

/// Waits for all deliveries to end, and returns the channel and state of each.
pub(crate) fn final_states(server: &LiveServer, id: &str) -> Vec<String> {
    let describe =
        |delivery: &Value| format!("{} {}", delivery["channel"].as_str().unwrap(), delivery["state"].as_str().unwrap());
    server.wait_until_terminal(id)["deliveries"].as_array().unwrap().iter().map(describe).collect()
}

#[test]
fn slow_a_seen_receipt_stops_the_escalation_without_cancelling_the_notification() {
    on_both_stores(CONFIG, |server| {
        let send = || server.call("POST", "/v1/notifications", Some("k"), Some(&alert_request("security", "t"))).1;
        let first_response = send();
        let seen_body = json!({"token": server.get("/v1/outbox?to=t&wait=30")["messages"][0]["seen_token"]});
        let path = format!("/v1/deliveries/{}/seen", first_response["deliveries"][0]["id"].as_str().unwrap());
        wait_until("the delivery is marked as seen", Duration::from_secs(30), || {
            (server.call("POST", &path, None, Some(&seen_body)).0 == 204).then_some(())
        });
        assert_eq!(
            final_states(server, first_response["id"].as_str().unwrap()),
            ["fcm accepted", "sms cancelled", "email cancelled"]
        );
        assert_eq!(server.get("/v1/notifications?state=accepted")["data"][0]["id"], first_response["id"]);
        assert_eq!(send(), first_response);
    });
}

#[test]
fn slow_escalates_after_the_delay_or_immediately_if_the_push_fails_or_has_no_device() {
    on_both_stores(CONFIG, |server| {
        let unseen_id = server.send("unseen", &alert_request("receipt", "t"));
        let failed_push_id = server.send("failed", &alert_request("security", "sim-permanent"));
        let (mut without_devices, mut explicit_channels) =
            (alert_request("security", "t"), alert_request("security", "t"));
        without_devices["to"]["devices"] = json!([]);
        explicit_channels["channels"] = json!(["sms", "email"]);
        assert_eq!(
            final_states(server, &server.send("without", &without_devices)),
            ["sms accepted", "email cancelled"]
        );
        assert_eq!(final_states(server, &server.send("named", &explicit_channels)), ["sms accepted", "email accepted"]);
        assert_eq!(final_states(server, &unseen_id), ["fcm accepted", "sms accepted"]);
        assert_eq!(final_states(server, &failed_push_id), ["fcm failed", "sms accepted", "email cancelled"]);
    });
}

/// A 503 defers only the push that got it. A 429 opens the circuit, so the later pushes get no attempt.
#[test]
fn slow_a_workflow_and_an_escalation_send_their_sms_while_the_push_provider_is_down() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let config = format!(
        "[classes.security.escalation]\nfirst = 'push'\nthen = [{{ after = '1s', unless = 'seen', channel = 'sms' }}]\n\
         [channels.sms]\nproviders = ['texts']\n[providers.texts]\nkind = 'outbox'\n\
         [channels.expo]\nproviders = ['expo']\n[providers.expo]\nkind = 'expo'\nurl = '{}'\n",
        stub.url
    );
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    server.put("/v1/recipients/ann", &json!({"phone": "+46701234567"}));
    server.put(
        "/v1/recipients/ann/devices/phone",
        &json!({"kind": "expo", "token": "ExponentPushToken[aaaaaaaaaaaaaaaaaaaaaa]"}),
    );
    let steps = json!([
        {"name": "push", "send": {"channels": ["push"], "template": "order_shipped"}},
        {"name": "opened", "wait_for": {"condition": "steps.push.seen", "timeout": "1s"}},
        {"name": "sms", "if": "not steps.opened.matched", "send": {"channels": ["sms"], "template": "order_shipped"}},
    ]);
    server.put("/v1/workflows/alert", &json!({"class": "transactional", "steps": steps}));
    let trigger = |key: &str| {
        server.post("/v1/workflows/alert/trigger", key, &json!({"to": {"recipients": ["ann"]}, "data": {"order": 7}}));
    };
    let send = |key: &str| {
        server.send(key, &json!({"class": "security", "to": {"recipient": "ann"}, "template": "order_shipped", "data": {"order": 7}}))
    };
    let refuse = |status| stub.next_request().respond_with(status, &[("retry-after", "600")], "");
    trigger("tried");
    refuse(503);
    send("tried");
    refuse(503);
    let throttled = send("throttled");
    refuse(429);
    server.wait_for_deliveries(&throttled, "the circuit opens", |delivery| delivery["state"] != "sending");
    trigger("held");
    send("held");
    wait_until("each has sent its SMS", Duration::from_secs(20), || {
        (server.get("/v1/outbox")["messages"].as_array()?.len() == 5).then_some(())
    });
    stub.assert_no_requests();
}
