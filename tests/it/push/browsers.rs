//! Browsers get no push that displays nothing, because Safari unsubscribes a site after three of those.

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::fixture::{PushFixture, TIMEOUT, hex_token};
use crate::server::LiveServer;

/// Registers a phone and a browser for Ann, and returns the browser.
fn register_devices(fixture: &PushFixture) -> Value {
    fixture.register_apns_device("ann", "phone", &hex_token(1));
    let subscription: Value = serde_json::from_str(&fixture.web_push.subscribe(&fixture.vapid_public_key())).unwrap();
    let browser = json!({"kind": "web_push", "subscription": subscription});
    fixture.server.put("/v1/recipients/ann/devices/browser", &browser);
    browser
}

fn request(to: &Value, push: &Value) -> Value {
    json!({"class": "transactional", "to": to, "channels": ["push"], "content": {"push": push}})
}

fn channels(server: &LiveServer, id: &str) -> Vec<Value> {
    let notification = server.wait_until_terminal(id);
    notification["deliveries"].as_array().unwrap().iter().map(|delivery| delivery["channel"].clone()).collect()
}

#[test]
fn a_badge_or_a_silent_push_goes_only_to_the_phone() {
    let fixture = PushFixture::new();
    let server = &fixture.server;
    let browser = register_devices(&fixture);
    let ann = json!({"recipient": "ann"});
    for (key, push) in [("badge", json!({"badge": 3})), ("silent", json!({"silent": true, "data": {"sync": "1"}}))] {
        let id = server.send(key, &request(&ann, &push));
        assert_eq!(channels(server, &id), ["apns"], "{key}");
        assert_eq!(server.wait_until_terminal(&id)["skipped_channels"], json!({"web_push": "unsupported"}));
    }
    let only_browser = request(&json!({"devices": [browser]}), &json!({"badge": 3}));
    let (status, problem) = server.call("POST", "/v1/notifications", Some("browser"), Some(&only_browser));
    assert!(status == 422 && problem.to_string().contains("has only browsers"), "{problem}");
    assert!(fixture.web_push.accepted_pushes().is_empty());

    let id = server.send("title", &request(&ann, &json!({"title": "Shipped", "web_push": {"silent": true}})));
    assert_eq!(channels(server, &id), ["apns", "web_push"]);
    assert_eq!(fixture.web_push.accepted_pushes().len(), 1);
}

#[test]
fn a_workflow_and_a_broadcast_leave_out_browsers_by_what_the_template_renders() {
    let fixture = PushFixture::new();
    let server = &fixture.server;
    register_devices(&fixture);
    let meta = "description = 'Count'\nchannels = ['push']\nlocale = 'en'\n";
    let files = json!({"files": {"meta.toml": meta, "push.json": r#"{"badge": 3}"#}});
    let (_, saved) = server.call("PUT", "/v1/templates/count", None, Some(&files));
    server.post("/v1/templates/count/publish", "publish", &json!({"version": saved["version"]}));

    let steps = json!([{"name": "badge", "send": {"template": "count", "channels": ["push"]}}]);
    server.put("/v1/workflows/count", &json!({"class": "transactional", "steps": steps}));
    server.post("/v1/workflows/count/trigger", "trigger", &json!({"to": {"recipients": ["ann"]}}));

    let notification = json!({"class": "transactional", "channels": ["push"], "template": "count"});
    let broadcast = server.post("/v1/broadcasts", "broadcast", &json!({"name": "count", "notification": notification}));
    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    server.put(&format!("{path}/audience"), &json!([{"id": "ann", "recipient": "ann"}]));
    assert_eq!(server.call("POST", &format!("{path}/start"), None, None).0 / 100, 2);

    let found = wait_until("both notifications exist", TIMEOUT, || {
        let found = server.get("/v1/notifications?class=transactional")["data"].as_array().unwrap().clone();
        (found.len() == 2).then_some(found)
    });
    for notification in found {
        assert_eq!(channels(server, notification["id"].as_str().unwrap()), ["apns"]);
    }
}
