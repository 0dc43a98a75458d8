//! A third scenario, for what needs store format 0.4: stored settings, reminders, a guest and the switches of a
//! preference screen. With [`Store::History`], also Deflate rows and the mirror.

use std::fs;

use serde_json::{Value, json};

use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::json::{differences, stable_part};
use crate::program::copy_directory;
use crate::replay::{READ, SEND};
use crate::wait::wait_for;

const DIRECTORY: &str = "format-0.4";
const GUEST: &str = "belfry:guest:gus@example.com";
const REMIND: &str = "POST /v1/workflows/appointment/trigger";
/// Ann keeps her appointment. After the upgrade, Bob moves his and Cy calls hers off.
const PATIENTS: [&str; 3] = ["ann", "bob", "cy"];
/// Its reminder is due two hours before the server starts on the next day.
const STARTS_AT: &str = "2026-01-16T23:00:00Z";
/// What the mirror holds.
const PERMANENT_PATHS: &str = "settings/providers/api settings/providers/pretend settings/channels/fcm \
    settings/senders/shop settings/environments/staging settings/classes/offers settings/caps/daily recipients \
    preferences/switched preferences/refused workflows/appointment workflows/invite";
const RUN_PATHS: &str = "recipients/ann/runs recipients/bob/runs recipients/cy/runs";

fn open(fixture: &Fixture, store: Store) -> Installation {
    let mut installation = fixture.open(store);
    installation.has_records_in_postgres = store == Store::History;
    installation
}

pub fn email(class: &str, to: Value) -> Value {
    json!({"class": class, "to": to, "content": {"subject": "Hello", "text": "Hello"}})
}

fn offer() -> Value {
    email("offers", json!({"email": "capped@example.com"}))
}

/// Waits for `state`, and returns the provider.
pub fn send(api: &Api, key: &str, request: Value, state: &str) -> Value {
    let response = api.with_idempotency_key(key).call("POST /v1/notifications", request);
    let path = format!("/v1/notifications/{}", expect_str(&response["id"]));
    api.wait_for_value(&path, "/state", state)["deliveries"][0]["provider"].take()
}

/// Returns an API key of the stored environment.
fn store_settings(api: &Api, url: &str) -> Value {
    for (entry, values) in [
        // No channel uses it, and it is valid only with its secret.
        ("providers/api", json!({"kind": "resend", "url": url, "from": "shop@example.com", "api_key": "fake-api-key"})),
        ("providers/pretend", json!({"kind": "outbox"})),
        ("channels/fcm", json!({"providers": ["pretend"]})),
        ("senders/shop", json!({"tenants": ["default"], "domain": "shop.example"})),
        ("environments/staging", json!({"allow": ["*@ours.example"]})),
        ("environments/deleted", json!({"outbox": true})),
        ("caps/daily", json!({"per": "address", "limit": 1, "window": "1d", "on_limit": "suppress"})),
        ("classes/offers", json!({"guarantee": "at_least_once", "caps": ["daily"]})),
    ] {
        api.call(&format!("PUT /v1/settings/{entry}"), values);
    }
    api.call("DELETE /v1/settings/environments/deleted", Value::Null);
    send(api, "offer", offer(), "accepted");
    api.call("POST /v1/keys", json!({"environment": "staging"}))["key"].take()
}

fn assert_settings_apply(api: &Api, manifest: &Value) {
    let provider = api.get("/v1/settings/providers/api");
    assert!(provider["secrets"] == json!(["api_key"]) && provider["problem"].is_null(), "{provider}");
    assert_eq!(api.get("/v1/settings/senders/shop")["secrets"], json!(["dkim_key"]));
    let staging = api.with_key(expect_str(&manifest["staging_key"]));
    let providers = ["ann@ours.example", "ann@theirs.example"]
        .map(|to| send(&staging, to, email("receipt", json!({"email": to})), "accepted"));
    assert_eq!(providers, ["mail", "outbox"]);
    api.call("PUT /v1/recipients/pia/devices/phone", json!({"kind": "fcm", "token": "pias-phone"}));
    let push = json!({"class": "offers", "to": {"recipient": "pia"}, "channels": ["fcm"], "content": {"push": {"title": "Hi"}}});
    assert_eq!(send(api, "push", push, "accepted"), "pretend");
}

fn booking(name: &str, starts_at: &str) -> Value {
    json!({"to": {"recipients": [name]}, "cancel_key": name, "replace": true, "data": {"starts_at": starts_at}})
}

fn wait_for_run(api: &Api, name: &str, trigger: &Value, state: &str) {
    wait_for(&format!("the run of {name} to be {state}"), || {
        let runs = api.get(&format!("/v1/recipients/{name}/runs"))["data"].take();
        let is_found = runs.as_array().unwrap().iter().any(|run| run["trigger"] == *trigger && run["state"] == state);
        is_found.then_some(()).ok_or_else(|| runs.to_string())
    });
}

/// Returns each patient's trigger.
fn book_appointments(api: &Api) -> Value {
    api.publish_template("reminder", "See you at {{ starts_at }}");
    let time = "{{ data.starts_at }}";
    let steps = json!([
        {"name": "day", "delay": {"until": time, "before": "1d", "if_past": "skip"}},
        {"name": "remind", "send": {"template": "reminder", "channels": ["email"], "expires_at": time}},
        {"name": "arrival", "wait_for": {"event": "arrived", "until": time}},
    ]);
    api.call("PUT /v1/workflows/appointment", json!({"class": "receipt", "exit_on": ["called_off"], "steps": steps}));
    let book = |name: &'static str| {
        api.call(&format!("PUT /v1/recipients/{name}"), json!({"email": format!("{name}@example.com")}));
        let trigger = api.with_idempotency_key(name).call(REMIND, booking(name, STARTS_AT))["id"].take();
        wait_for_run(api, name, &trigger, "waiting");
        (name, trigger)
    };
    PATIENTS.into_iter().map(book).collect()
}

fn change_appointments(api: &Api, triggers: &Value) {
    assert_eq!(api.with_idempotency_key("ann").exchange(REMIND, &booking("ann", STARTS_AT))["replayed"], true);
    api.with_idempotency_key("moved").call(REMIND, booking("bob", "2026-01-30T09:00:00Z"));
    let event = json!({"event": "called_off", "recipient": "cy"});
    assert_eq!(api.with_idempotency_key("off").call("POST /v1/workflows/appointment/events", event)["triggers"], 1);
    for name in ["bob", "cy"] {
        wait_for_run(api, name, &triggers[name], "cancelled");
    }
}

fn assert_only_ann_is_reminded(api: &Api) {
    assert!(api.wait_for_message_contents("ann@example.com", 1).to_string().contains(STARTS_AT));
    api.wait_for_message_contents("bob@example.com", 0);
    api.wait_for_message_contents("cy@example.com", 0);
}

fn invite_guest(api: &Api) {
    api.publish_template("welcome", "Welcome");
    let steps = json!([{"name": "join", "wait_for": {"event": "joined", "timeout": "7d"}},
        {"name": "welcome", "send": {"template": "welcome", "channels": ["email"]}}]);
    api.call("PUT /v1/workflows/invite", json!({"class": "receipt", "steps": steps}));
    let request = json!({"to": {"recipients": [{"email": "gus@example.com"}]}});
    let trigger = api.with_idempotency_key("invite").call("POST /v1/workflows/invite/trigger", request);
    api.wait_for_value(&format!("/v1/triggers/{}", expect_str(&trigger["id"])), "/runs/waiting", 1);
}

fn assert_guest_is_found_by_address(api: &Api) {
    let event = json!({"event": "joined", "recipient": GUEST});
    assert_eq!(api.with_idempotency_key("joined").call("POST /v1/workflows/invite/events", event)["triggers"], 1);
    api.wait_for_message_contents("gus@example.com", 1);
}

/// With the recipient's token, switches the row of the class `marketing`, or the whole class for the channel `all`.
/// Returns the stored categories.
pub fn switch(api: &Api, recipient: &str, channel: &str, is_on: bool) -> Value {
    let grant = api.call(&format!("POST /v1/recipients/{recipient}/token"), json!({"can": ["preferences"]}));
    let body = match channel {
        "all" => json!({"class_enabled": {"marketing": is_on}}),
        _ => json!({"row_only": {"marketing": {channel: is_on}}}),
    };
    api.with_key(expect_str(&grant["token"])).call(&format!("PATCH /v1/preferences/{recipient}"), body)["categories"]
        .take()
}

fn use_switches(api: &Api) {
    api.call("PUT /v1/categories/tips", json!({"class": "marketing"}));
    for name in ["switched", "refused"] {
        api.call(&format!("PUT /v1/recipients/{name}"), json!({"email": format!("{name}@example.com")}));
    }
    // Only a class with messages of its own has a switch that spares its categories.
    send(api, "own-message", email("marketing", json!({"email": "own@example.com"})), "accepted");
    switch(api, "switched", "email", false);
    api.call("PUT /v1/preferences/refused", json!({"categories": {"tips": {"email": true}}}));
    switch(api, "refused", "all", false);
}

fn assert_switches_apply(api: &Api) {
    let send_marketing = |key: &str, recipient: &str, category: Option<&str>, state: &str| {
        let mut request = email("marketing", json!({"recipient": recipient}));
        if let Some(category) = category {
            request["category"] = category.into();
        }
        send(api, key, request, state);
    };
    // A switch changes only its own row, and "Turn off all" refuses the class until it is undone.
    send_marketing("own-row", "switched", None, "suppressed");
    send_marketing("other-row", "switched", Some("tips"), "accepted");
    send_marketing("all-off", "refused", Some("tips"), "suppressed");
    switch(api, "refused", "all", true);
    assert_eq!(api.get("/v1/preferences/refused")["categories"], json!({"tips": {"email": true}}));
    send_marketing("all-on", "refused", Some("tips"), "accepted");
}

/// The first byte of a history row's body names its compression.
fn assert_has_deflate_rows(installation: &Installation) {
    let Some(postgres) = &installation.postgres else { return };
    wait_for("a Deflate row", || {
        let rows = postgres.sql("SELECT 1 FROM belfry_records WHERE get_byte(body, 0) = 2");
        (!rows.is_empty()).then_some(()).ok_or(rows)
    });
}

/// Fills an empty store, stops the server and returns the manifest.
fn fill(installation: &mut Installation) -> Value {
    let api = installation.start("2026-01-15T12:00:00Z");
    let manifest =
        json!({"staging_key": store_settings(&api, &installation.provider.url), "triggers": book_appointments(&api)});
    invite_guest(&api);
    use_switches(&api);
    assert_has_deflate_rows(installation);
    if installation.store == Store::History {
        wait_for("the mirror", || {
            let report = installation.run("doctor", &[0, 3]);
            report.contains("pending entries: 0").then_some(()).ok_or(report)
        });
    }
    installation.stop();
    manifest
}

fn read(api: &Api, paths: &[&str]) -> Value {
    let paths = paths.iter().flat_map(|paths| paths.split(' '));
    let mut results: Value = paths.map(|path| (path, api.get(&format!("/v1/{path}")))).collect();
    // The advice for DMARC may change.
    results["settings/senders/shop"]["dns_records"].take();
    let found = api.call("POST /v1/notifications/search", json!({"address": "capped@example.com"}));
    results["offer"] = api.get(&format!("/v1/notifications/{}", expect_str(&found["data"][0]["id"])));
    results
}

pub fn record(release: &Fixture) {
    let fixture = release.part(DIRECTORY);
    copy_directory(&release.inputs(), &fixture.inputs());
    for store in Store::ALL {
        let mut installation = Installation::new(store, &fixture.inputs());
        installation.has_records_in_postgres = store == Store::History;
        let manifest = fill(&mut installation);
        fixture.write_store(&installation);
        fixture.write_json(store, "manifest", &manifest);
        let [first, second] =
            READ.start_times.map(|time| read(&open(&fixture, store).start(time), &[PERMANENT_PATHS, RUN_PATHS]));
        fixture.write_json(store, "read", &stable_part(&first, &second));
    }
}

pub fn replay(release: &Fixture, store: Store) {
    let fixture = release.part(DIRECTORY);
    let mut installation = open(&fixture, store);
    assert_has_deflate_rows(&installation);
    let manifest = fixture.read_json(store, "manifest");
    let api = installation.start(READ.start_times[0]);
    let actual = read(&api, &[PERMANENT_PATHS, RUN_PATHS]);
    assert_eq!(differences("", &fixture.read_json(store, "read"), &actual), [""; 0]);
    assert_eq!(api.with_idempotency_key("offer").exchange("POST /v1/notifications", &offer())["replayed"], true);
    send(&api, "over-the-cap", offer(), "suppressed");
    assert_settings_apply(&api, &manifest);
    assert_switches_apply(&api);
    assert_guest_is_found_by_address(&api);
    change_appointments(&api, &manifest["triggers"]);
    installation.stop();
    assert_only_ann_is_reminded(&installation.start(SEND.start_times[0]));
}

pub fn restore_from_mirror(release: &Fixture) {
    let fixture = release.part(DIRECTORY);
    let mut installation = open(&fixture, Store::History);
    assert!(!installation.postgres.as_ref().unwrap().sql("SELECT 1 FROM belfry_mirror_entries").is_empty());
    fs::remove_file(installation.store_file()).unwrap();
    let api = installation.start_with(READ.start_times[0], "--after-restore");
    assert!(installation.log().iter().any(|line| line["fact"] == "history_copy_restored"));
    let mut expected = fixture.read_json(Store::History, "read");
    expected.as_object_mut().unwrap().retain(|path, _| !path.ends_with("/runs"));
    assert_eq!(differences("", &expected, &read(&api, &[PERMANENT_PATHS])), [""; 0]);
}
