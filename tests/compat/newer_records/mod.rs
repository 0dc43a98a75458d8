//! A node keeps the records that a newer version wrote, and what depends on them waits. The newer version is simulated
//! by adding fields to stored records, and the upgrade by removing them again.

mod edits;
mod render_inputs;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use crate::api::{Api, expect_str};
use crate::installation::{Installation, Store};
use crate::program::repository_root;
use crate::raw_store::sealing_key;
use crate::scenario::email_request;
use crate::wait::wait_for;
use edits::{Edit, apply_all, edits_for};
pub use render_inputs::assert_render_inputs_drop_no_field;

const START: &str = "2026-01-15T12:00:00Z";
const SEND_AT: &str = "2026-01-15T12:10:00Z";
const AFTER_DUE: &str = "2026-01-15T12:20:00Z";
const AFTER_UPGRADE: &str = "2026-01-15T12:30:00Z";

/// Recipients of one run each, named after the newer record that it depends on.
const WAITING_RUNS: [&str; 6] = ["profile", "template", "definition", "trigger", "flagged-run", "batch"];
/// The same for notifications.
const WAITING_EMAILS: [&str; 4] = ["preferences", "suppression", "record", "delivery"];

fn address(name: &str) -> String {
    format!("{name}@example.com")
}

fn workflow(description: &str, first_step: &Value, template: &str) -> Value {
    json!({"description": description, "class": "receipt",
        "steps": [first_step, {"name": "mail", "send": {"template": template, "channels": ["email"]}}]})
}

fn create_runs(api: &Api) {
    for name in WAITING_RUNS.into_iter().chain(["other-run"]) {
        let profile = json!({"email": address(name), "attributes": {"kind": format!("newer-{name}")}});
        api.call(&format!("PUT /v1/recipients/{name}"), profile);
    }
    api.publish_template("plain", "Hello.");
    api.publish_template("newer_template", "Hello.");
    let delay = json!({"name": "wait", "delay": "10m"});
    let batch = json!({"name": "collect", "batch": {"window": "10m"}});
    for (name, first_step, template, recipients) in [
        ("shared", &delay, "plain", vec!["profile", "flagged-run", "other-run"]),
        ("template", &delay, "newer_template", vec!["template"]),
        ("definition", &delay, "plain", vec!["definition"]),
        ("trigger", &delay, "plain", vec!["trigger"]),
        ("batch", &batch, "plain", vec!["batch"]),
    ] {
        let label = format!("newer-{name}");
        api.call(&format!("PUT /v1/workflows/{name}"), workflow(&label, first_step, template));
        let trigger = json!({"to": {"recipients": recipients}, "data": {"kind": label}});
        api.with_idempotency_key(name).call(&format!("POST /v1/workflows/{name}/trigger"), trigger);
        let state = if name == "batch" { "batched" } else { "waiting" };
        for recipient in recipients {
            api.wait_for_value(&format!("/v1/recipients/{recipient}/runs"), "/data/0/state", state);
        }
    }
}

/// Stores provider overrides, which a node reads before it starts.
fn limit_provider_rate(api: &Api) {
    let credentials = json!({"name": "admin", "password": "a long enough passphrase", "first": "by-key"});
    let admin = api.with_session(&api.sign_in(&credentials));
    let session = admin.get("/admin/api/session");
    admin
        .with_header("belfry-csrf", expect_str(&session["user"]["csrf"]))
        .with_header("belfry-why", "setup")
        .call("POST /admin/api/providers/gateway", json!({"what": "drain", "rate": 500}));
}

fn suppression() -> Value {
    json!({"channel": "email", "address": address("suppression"), "kind": "unsubscribe", "category": "marketing",
        "note": "newer-suppression"})
}

/// Returns the path of each notification, by name.
fn create_notifications(api: &Api) -> Value {
    let inbox_message =
        json!({"to": {"recipient": "inbox"}, "channels": ["inbox"], "content": {"push": {"title": "Hi"}}});
    api.with_idempotency_key("first")
        .call("POST /v1/notifications", email_request("transactional", "", inbox_message.clone()));
    api.wait_for_value("/v1/inbox/inbox", "/unread", 1);
    let mut paths = json!({});
    for (name, class, mut extra) in [
        ("record", "receipt", json!({"reference": "newer-record"})),
        ("delivery", "once", json!({})),
        ("content", "receipt", json!({})),
        ("preferences", "slow_retry", json!({"to": {"recipient": "preferences", "email": address("preferences")}})),
        ("opted-out", "slow_retry", json!({"to": {"recipient": "opted-out", "email": address("opted-out")}})),
        ("suppression", "slow_retry", json!({})),
        ("inbox", "transactional", inbox_message),
        ("other-email", "receipt", json!({})),
    ] {
        extra["send_at"] = SEND_AT.into();
        let response = api.with_idempotency_key(name).call("POST /v1/notifications", email_request(class, name, extra));
        paths[name] = format!("/v1/notifications/{}", expect_str(&response["id"])).into();
    }
    api.call("PUT /v1/preferences/preferences", json!({"every": {"sms": false}}));
    api.call("PUT /v1/preferences/opted-out", json!({"every": {"email": false}}));
    api.call("POST /v1/suppressions", suppression());
    api.call("PUT /v1/brands/acme", json!({"name": "newer-brand"}));
    let schedule = json!({"cron": "0 0 * * *", "time_zone": "UTC",
        "notification": email_request("receipt", "scheduled", json!({}))});
    api.call("PUT /v1/schedules/newer-schedule", schedule);
    paths
}

#[track_caller]
fn assert_refused(api: &Api, route: &str, body: &Value) {
    let response = api.with_idempotency_key("refused").exchange(route, body);
    assert_eq!(response["status"], 503, "{route}: {response}");
    assert!(expect_str(&response["body"]["detail"]).contains("newer version"), "{route}: {response}");
}

fn assert_api_refuses(api: &Api, paths: &Value) {
    for resource in ["recipients/profile", "templates/newer_template", "workflows/definition", "inbox/inbox"] {
        assert_refused(api, &format!("GET /v1/{resource}"), &Value::Null);
    }
    for name in ["record", "delivery"] {
        assert_refused(api, &format!("GET {}", expect_str(&paths[name])), &Value::Null);
    }
    for (route, body) in [
        ("PUT /v1/recipients/profile", json!({"locale": "sv"})),
        ("PATCH /v1/preferences/opted-out", json!({"every": {"email": true}})),
        ("PUT /v1/brands/acme", json!({"name": "Acme"})),
        ("POST /v1/suppressions", suppression()),
        ("POST /v1/notifications", email_request("receipt", "branded", json!({"brand": "acme"}))),
        ("POST /v1/workflows/definition/trigger", json!({"to": {"recipients": ["other-run"]}})),
        ("POST /v1/erasures", json!({"recipient": "profile"})),
        // An erasure finds a person's data through these two.
        ("POST /v1/notifications/search", json!({"address": address("record")})),
        ("GET /v1/schedules", Value::Null),
    ] {
        assert_refused(api, route, &body);
    }
    let token = api.call("POST /v1/recipients/other-run/token", json!({"can": ["preferences"]}))["token"].take();
    api.with_key(expect_str(&token)).get("/v1/preferences/other-run");
    assert_refused(&api.with_key(&with_added_claim(expect_str(&token))), "GET /v1/preferences/other-run", &Value::Null);
}

fn with_added_claim(token: &str) -> String {
    let sealed = URL_SAFE_NO_PAD.decode(token.strip_prefix("rcp_").unwrap()).unwrap();
    let mut content: Value = serde_json::from_slice(&sealing_key().open_bytes(&sealed).unwrap()).unwrap();
    content[1].as_array_mut().unwrap().push(json!({"brand": "acme"}));
    format!("rcp_{}", URL_SAFE_NO_PAD.encode(sealing_key().seal_bytes(content.to_string().into_bytes())))
}

fn assert_only_dependent_work_waits(installation: &Installation, api: &Api, paths: &Value) {
    for name in ["other-email", "other-run"] {
        api.wait_for_message_contents(&address(name), 1);
    }
    // Redis compresses content, so only SQLite's is edited.
    let content = (installation.store == Store::Sqlite).then_some("content");
    for name in ["preferences", "opted-out", "suppression", "inbox"].into_iter().chain(content) {
        api.wait_for_value(expect_str(&paths[name]), "/state", "deferred");
    }
    let names_delivery = |line: &Value| line["fact"] == "awaiting_upgrade" && line["delivery"].is_string();
    wait_for("a waiting delivery is named", || {
        installation.log().iter().any(names_delivery).then_some(()).ok_or_else(String::new)
    });
    for kind in ["a delivery", "a recipient", "a document", "a workflow run", "a workflow record"] {
        let is_report =
            |line: &Value| line["fact"] == "store_newer_record" && expect_str(&line["why"]).starts_with(kind);
        wait_for(kind, || installation.log().iter().any(is_report).then_some(()).ok_or_else(String::new));
    }
    assert_api_refuses(api, paths);
    for name in WAITING_RUNS.into_iter().chain(WAITING_EMAILS) {
        api.wait_for_message_contents(&address(name), 0);
    }
    let metrics = api.metrics();
    assert!(metrics.contains("belfry_store_available 1\n") && !metrics.contains("belfry_store_unreadable_total 0\n"));
}

fn assert_work_resumes_once(api: &Api, paths: &Value) {
    for name in WAITING_EMAILS.into_iter().chain(["content", "inbox"]) {
        let notification = api.wait_for_value(expect_str(&paths[name]), "/state", "accepted");
        assert_eq!(notification["deliveries"][0]["attempts"], 1, "{notification}");
        assert!(!notification.to_string().contains("lapsed"), "a lease expired: {notification}");
    }
    for name in WAITING_RUNS.into_iter().chain(WAITING_EMAILS).chain(["content", "other-email", "other-run"]) {
        api.wait_for_message_contents(&address(name), 1);
    }
    api.wait_for_value(expect_str(&paths["opted-out"]), "/state", "suppressed");
    assert_eq!(api.get("/v1/inbox/inbox")["unread"], 2);
}

/// After a rollback, deleting a record is the way to replace it.
fn assert_records_can_be_replaced(api: &Api) {
    for (resource, body) in [
        ("recipients/profile", json!({"locale": "sv"})),
        ("preferences/opted-out", json!({"every": {"email": false}})),
        ("brands/acme", json!({"name": "Acme"})),
        ("workflows/definition", workflow("Replaced", &json!({"name": "wait", "delay": "1m"}), "plain")),
    ] {
        assert_refused(api, &format!("PUT /v1/{resource}"), &body);
        api.call(&format!("DELETE /v1/{resource}"), Value::Null);
        api.call(&format!("PUT /v1/{resource}"), body);
    }
    api.call("DELETE /v1/templates/newer_template?purge=true", Value::Null);
    api.publish_template("newer_template", "Replaced.");
}

fn keeps_waits_and_resumes(store: Store) {
    let mut installation = Installation::new(store, &repository_root().join("tests/compat/inputs"));
    let api = installation.start(START);
    create_runs(&api);
    limit_provider_rate(&api);
    let paths = create_notifications(&api);
    installation.stop();
    let edit_counts = apply_all(&mut installation, &edits_for(store));

    let api = installation.start(AFTER_DUE);
    assert_only_dependent_work_waits(&installation, &api, &paths);
    installation.stop();
    let store_with_newer_records = std::fs::read(installation.store_file()).unwrap();
    let reversed_edits: Vec<Edit> = edits_for(store).into_iter().map(Edit::reversed).collect();
    assert_eq!(apply_all(&mut installation, &reversed_edits), edit_counts, "every added field was kept");

    assert_work_resumes_once(&installation.start(AFTER_UPGRADE), &paths);
    installation.stop();

    std::fs::write(installation.store_file(), store_with_newer_records).unwrap();
    assert_records_can_be_replaced(&installation.start(AFTER_UPGRADE));
}

#[test]
fn slow_a_redis_node_keeps_them_and_waits() {
    keeps_waits_and_resumes(Store::Redis);
}

#[test]
fn slow_a_sqlite_node_keeps_them_and_waits() {
    keeps_waits_and_resumes(Store::Sqlite);
}

#[test]
fn cancelling_held_deliveries_fails_if_one_is_newer() {
    let mut installation = Installation::new(Store::Sqlite, &repository_root().join("tests/compat/inputs"));
    let api = installation.start(START);
    for class in ["once", "receipt", "slow_retry"] {
        api.with_idempotency_key(class)
            .call("POST /v1/notifications", email_request(class, class, json!({"send_at": SEND_AT})));
    }
    installation.stop();
    apply_all(&mut installation, &[Edit::field("\"once\"", "what")]);
    let place_hold = "INSERT INTO meta VALUES ('hold', unixepoch(?1) * 1000)";
    rusqlite::Connection::open(installation.store_file()).unwrap().execute(place_hold, [AFTER_DUE]).unwrap();

    let api = installation.start(AFTER_UPGRADE);
    assert_eq!(api.get("/v1/restore")["held"], 3);
    assert_refused(&api, "POST /v1/restore/cancel", &json!({"restored_at": AFTER_DUE}));
    assert_eq!(api.get("/v1/restore")["held"], 1);
}
