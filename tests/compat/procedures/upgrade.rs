//! "Upgrade" and "Roll back" in `docs/upgrades.md`.

use rusqlite::Connection;
use serde_json::json;

use super::{NEW_KEY, OLD_KEY, TODAY, assert_intact, assert_replays_of, open, open_release, set_keys};
use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::program::env_var;
use crate::replay::READ;

/// Stores the snapshot of a new template, for a message that is due tonight.
fn schedule_with_new_template(api: &Api, name: &str) {
    api.publish_template(name, "Confidential wording");
    let request = json!({"class": "receipt", "to": {"email": format!("{name}@example.com")}, "template": name,
        "send_at": "2026-01-15T20:00:00Z"});
    api.with_idempotency_key(name).call("POST /v1/notifications", request);
}

fn count_readable_snapshots(installation: &Installation) -> u32 {
    let query = "SELECT count(*) FROM templates WHERE typeof(files) = 'text' AND files LIKE '%Confidential%'";
    Connection::open(installation.store_file()).unwrap().query_row(query, [], |row| row.get(0)).unwrap()
}

#[test]
fn smoke_snapshots_stay_readable_by_version_0_2_until_they_are_reencrypted() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    schedule_with_new_template(&api, "first");
    assert_eq!(count_readable_snapshots(&installation), 1);
    installation.run("store reencrypt", &[0]);
    schedule_with_new_template(&api, "second");
    assert_eq!(count_readable_snapshots(&installation), 0);
    installation.run("store reencrypt --unencrypted-snapshots", &[0]);
    schedule_with_new_template(&api, "third");
    assert_eq!(count_readable_snapshots(&installation), 3);
}

#[test]
fn the_first_use_of_an_inbox_converts_it_and_ends_rollback() {
    let mut installation = open(Store::Sqlite);
    let [document, records] = [(true, 15), (false, 16)].map(|(keep_rollback, expected_layout)| {
        installation.keep_rollback = keep_rollback;
        let api = installation.start(TODAY);
        let pages = ["", "?state=archived"].map(|query| api.get(&format!("/v1/inbox/ann{query}")));
        installation.stop();
        let layout = Connection::open(installation.store_file())
            .unwrap()
            .query_row("PRAGMA user_version", [], |row| row.get::<_, u32>(0));
        assert_eq!(layout.unwrap(), expected_layout);
        let report = installation.run("doctor --output json", &[0, 3]);
        assert_eq!(report.contains("wait for format 0.3"), keep_rollback, "{report}");
        assert!(report.contains("wait for format 0.4"), "{report}");
        pages
    });
    assert_eq!(document, records);
}

#[test]
#[ignore = "needs the last release's binary; run by scripts/check-upgrade"]
fn upgrade_rotate_and_roll_back() {
    let older = env_var("BELFRY_TEST_OLDER").expect("run scripts/check-upgrade");
    let release = Fixture::last_release();
    for store in [Store::Sqlite, Store::Redis, Store::History] {
        let mut installation = open_release(&release, store);
        set_keys(&installation, &[NEW_KEY, OLD_KEY]);
        installation.program = Some(older.clone());
        assert_replays_of(&release, &READ, store, &installation.start(TODAY));

        installation.program = None;
        installation.keep_rollback = true;
        installation.run("check-config", &[0]);
        assert_replays_of(&release, &READ, store, &installation.restart());
        installation.run("store reencrypt", &[0]);

        set_keys(&installation, &[NEW_KEY]);
        installation.program = Some(older.clone());
        let api = installation.restart();
        assert_intact(&release, &mut installation, &api);
    }
}

#[test]
#[ignore = "needs the last release's binary; run by scripts/check-upgrade"]
fn the_last_release_sends_a_message_whose_requested_expiry_is_after_that_of_its_class() {
    for store in [Store::Sqlite, Store::Redis] {
        let mut installation = open(store);
        installation.keep_rollback = true;
        let request = json!({"class": "marketing", "to": {"email": "late@example.com"},
            "content": {"subject": "Hello", "text": "Hello"},
            "send_at": "2026-01-15T20:00:00Z", "expires_at": "2026-01-25T20:00:00.000Z"});
        let api = installation.start(TODAY);
        let response = api.with_idempotency_key("late").call("POST /v1/notifications", request.clone());
        let path = format!("/v1/notifications/{}", response["id"].as_str().unwrap());
        assert_ne!(api.wait_for_value(&path, "/state", "scheduled")["expires_at"], request["expires_at"]);
        installation.stop();

        installation.program = Some(env_var("BELFRY_TEST_OLDER").expect("run scripts/check-upgrade"));
        installation.start("2026-01-15T20:01:00Z").wait_for_value(&path, "/state", "accepted");
    }
}

#[test]
fn smoke_a_device_id_with_a_number_sign_waits_for_format_0_4_and_then_gets_pushes() {
    let mut installation = open(Store::Sqlite);
    let device = json!({"kind": "fcm", "token": "zoes-phone"});
    let register = "PUT /v1/recipients/zoe/devices/DEVICE%237";
    installation.keep_rollback = true;
    assert_eq!(installation.start(TODAY).exchange(register, &device)["status"], 409);

    installation.keep_rollback = false;
    let api = installation.restart();
    let api = api.with_key(expect_str(&api.call("POST /v1/keys", json!({"environment": "test"}))["key"]));
    api.call(register, device);
    let push = json!({"class": "receipt", "to": {"recipient": "zoe"}, "channels": ["push"], "content": {"push": {"title": "Hi"}}});
    api.with_idempotency_key("push").call("POST /v1/notifications", push);
    api.wait_for_messages("zoes-phone", 1);
}

#[test]
#[ignore = "needs the last release's binary; run by scripts/check-upgrade"]
fn the_last_release_sends_accepted_runs_and_rows_with_ids_that_it_would_refuse() {
    let mut installation = open_release(&Fixture::last_release(), Store::Redis);
    installation.keep_rollback = true;
    let api = installation.start_with(TODAY, "--roles api").with_idempotency_key("ids");
    api.call("PUT /v1/recipients/å'%23", json!({"email": "asa@example.com"}));
    api.call("POST /v1/topics/å'%23/subscribers", json!({"add": ["å'#"]}));
    let notification = json!({"class": "receipt", "channels": ["email"], "content": {"subject": "Hi", "text": "Hi"}});
    let broadcast = api.call("POST /v1/broadcasts", json!({"name": "ids", "notification": notification}));
    let path = format!("/v1/broadcasts/{}", expect_str(&broadcast["id"]));
    api.call(&format!("PUT {path}/audience"), json!([{"recipient": "å'#"}]));
    api.call(&format!("POST {path}/start"), json!({}));
    api.call("POST /v1/topics/å'%23/notifications", notification);

    installation.program = Some(env_var("BELFRY_TEST_OLDER").expect("run scripts/check-upgrade"));
    installation.restart().wait_for_messages("asa@example.com", 2);
}

#[test]
#[ignore = "needs the last release's binary; run by scripts/check-upgrade"]
fn the_last_release_sends_a_call_only_to_the_voip_token_of_its_request() {
    let tokens = ["0101010101010101", "0202020202020202"];
    let devices =
        json!([{"kind": "apns", "token": tokens[0]}, {"kind": "apns", "token": tokens[1], "push_type": "voip"}]);
    let request = json!({"class": "transactional", "to": {"devices": devices}, "channels": ["apns"],
        "content": {"push": {"data": {"call": "7"}, "apns": {"push_type": "voip"}}},
        "send_at": "2026-01-15T20:00:00Z", "expires_at": "2026-01-15T21:00:00Z"});
    for store in [Store::Sqlite, Store::Redis] {
        let mut installation = open_release(&Fixture::last_release(), store);
        installation.keep_rollback = true;
        let response =
            installation.start(TODAY).with_idempotency_key("call").call("POST /v1/notifications", request.clone());
        installation.stop();

        installation.program = Some(env_var("BELFRY_TEST_OLDER").expect("run scripts/check-upgrade"));
        let api = installation.start("2026-01-15T20:01:00Z");
        let sent =
            api.wait_for_value(&format!("/v1/notifications/{}", expect_str(&response["id"])), "/state", "accepted");
        assert_eq!(sent["deliveries"].as_array().unwrap().len(), 1);
        api.wait_for_messages(tokens[1], 1);
    }
}
