//! Pushes to many stored people: their profiles as data, and one app of several.

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::fixture::{TIMEOUT, hex_token};
use crate::server::LiveServer;

/// Ann has two apps, Bob has no name, and Cy has only the courier's app.
fn start(store_keys: &str, title: &str) -> LiveServer {
    let store = format!("store.sqlite.path = '{{dir}}/belfry.db'\n{store_keys}\n");
    let server = LiveServer::start_with_store(Runtime::new().unwrap(), &store, "");
    let attributes = json!({"note": "internal"});
    server.put("/v1/recipients/ann", &json!({"email": "Ann <ann@example.com>", "attributes": attributes}));
    for (token, (id, app)) in (1..).zip([("ann", "shop"), ("ann", "courier"), ("bob", "shop"), ("cy", "courier")]) {
        let device = json!({"kind": "apns", "token": hex_token(token), "app": app});
        server.put(&format!("/v1/recipients/{id}/devices/{app}"), &device);
    }
    let files = json!({
        "meta.toml": "description = 'A sale'\nlocale = 'en'\nchannels = ['apns']",
        "sample.json": json!({"name": "Sam", "offer": "none"}).to_string(),
        "push.json": json!({"title": title}).to_string(),
    });
    let (_, draft) = server.call("PUT", "/v1/templates/sale", None, Some(&json!({"files": files})));
    server.post("/v1/templates/sale/publish", "publish", &json!({"version": draft["version"]}));
    server
}

fn sale() -> Value {
    json!({"class": "marketing", "channels": ["push"], "app": "shop", "template": "sale", "data": {"offer": "10%"}})
}

fn create(server: &LiveServer, notification: &Value) -> String {
    let broadcast = server.post("/v1/broadcasts", "sale", &json!({"name": "sale", "notification": notification}));
    format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap())
}

/// Returns how many of all recipients are sendable, refused and without an address.
fn count_everyone(server: &LiveServer, path: &str) -> Value {
    server.put(&format!("{path}/audience"), &json!({"recipients": {}}));
    let (_, preview) = server.call("POST", &format!("{path}/preview"), None, Some(&json!({})));
    json!([preview["sendable"], preview["refused"], preview["no_address"]])
}

fn run(server: &LiveServer, path: &str, key: &str) -> Value {
    server.post(&format!("{path}/start"), key, &json!({}));
    wait_until("it is done", TIMEOUT, || Some(server.get(path)).filter(|it| it["state"] == "done"))["progress"].take()
}

fn assert_receives(server: &LiveServer, token: u8, title: &str) {
    let path = format!("/v1/outbox?to={}", hex_token(token));
    let message = wait_until("it arrives", TIMEOUT, || server.get(&path)["messages"].get(0).map(Value::to_string));
    assert!(message.contains(title), "{message}");
}

#[test]
fn a_profile_fills_only_the_name_and_a_rename_changes_no_repeat() {
    let server = start("", "Hi {{ name }}: {{ offer }}, {{ note|default('enjoy') }}");
    let path = create(&server, &sale());
    assert_eq!(count_everyone(&server, &path), json!([1, 1, 1]));
    assert_eq!(run(&server, &path, "first")["accepted"], 1);
    assert_receives(&server, 1, "Hi Ann: 10%, enjoy");

    server.put("/v1/recipients/ann", &json!({"name": "Annika"}));
    let rows = json!([
        {"id": "ann", "to": {"recipient": "ann"}},
        {"id": "work", "to": {"recipient": "ann", "app": "courier"}, "data": {"name": "driver"}},
    ]);
    server.put(&format!("{path}/audience"), &rows);
    let progress = run(&server, &path, "second");
    assert_eq!([&progress["repeats"], &progress["differing"]], [1, 0]);
    assert_receives(&server, 2, "Hi driver: 10%, enjoy");
}

#[test]
fn a_missing_name_is_not_a_missing_address() {
    let server = start("", "Hi {{ belfry.recipient.name }}");
    server.put("/v1/recipients/ann", &json!({"name": "Ann"}));
    assert_eq!(count_everyone(&server, &create(&server, &sale())), json!([1, 1, 1]));
}

#[test]
fn an_app_must_be_text() {
    let server = start("", "Hi {{ name }}");
    let push = json!({"class": "marketing", "channels": ["push"], "app": 7, "content": {"push": {"title": "Hi"}}});
    for (path, body) in
        [("/v1/broadcasts", json!({"name": "sale", "notification": push})), ("/v1/topics/news/notifications", push)]
    {
        let (status, problem) = server.call("POST", path, Some("key"), Some(&body));
        assert!(status == 422 && problem.to_string().contains("/app"), "{path}: {problem}");
    }
}
