//! "Upgrade" and "Roll back" in `docs/upgrades.md`.

use belfry_core::ports::markers::Marker;
use belfry_core::store_format::StoreFormat;
use redis::Commands as _;
use rusqlite::Connection;
use serde_json::json;

use super::{
    NEW_KEY, NEXT_DAY, OLD_KEY, TODAY, assert_intact, assert_replays_of, open, open_release, recorded, set_keys,
};
use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::program::env_var;
use crate::raw_store::edit_records;
use crate::replay::READ;
use crate::scenario::{email_request, notification_path};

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
fn smoke_new_snapshots_are_encrypted_also_in_a_store_from_before_0_3() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    schedule_with_new_template(&api, "first");
    assert_eq!(count_readable_snapshots(&installation), 0);
    installation.run("store reencrypt --unencrypted-snapshots", &[0]);
    schedule_with_new_template(&api, "second");
    assert_eq!(count_readable_snapshots(&installation), 1);
    installation.run("store reencrypt", &[0]);
    assert_eq!(count_readable_snapshots(&installation), 0);
}

#[test]
fn a_node_waits_while_one_that_cannot_read_the_format_may_be_running() {
    for is_older in [false, true] {
        let mut installation = open_release(&Fixture::for_version("0.6.0"), Store::Redis);
        installation.start(TODAY);
        installation.kill_server();
        let mut redis = redis::Client::open(installation.redis_url()).unwrap();
        let keys: Vec<String> = redis.keys("*:markers").unwrap();
        assert_eq!(redis.hdel(&keys[0], Marker::Format7.name()), Ok(1));
        installation.stop();
        edit_records(&mut installation, TODAY, |record| {
            let text = std::str::from_utf8(record).ok().filter(|text| is_older && text.contains(r#""over_ms""#))?;
            let own_format = format!(r#""format":"{}""#, StoreFormat::CURRENT.name());
            Some(text.replace(&own_format, r#""format":"0.5""#).into_bytes())
        });

        installation.start(TODAY);
        let log = installation.log();
        let position = |text: &str| log.iter().position(|line| line.to_string().contains(text));
        let raised = position("store_format_raised").unwrap();
        for text in ["store_format_blocked", "runs an older release"] {
            assert_eq!(position(text).map(|index| index < raised), is_older.then_some(true), "{text}");
        }
    }
}

/// Before format 0.5, all workspaces shared their collapse groups.
#[test]
fn versions_from_before_and_after_the_raise_supersede_each_other() {
    for store in [Store::Sqlite, Store::Redis] {
        let mut installation = open(store);
        let api = installation.start(TODAY);
        for (version, state) in [(2, "superseded"), (4, "accepted")] {
            let request = email_request("receipt", "collapse", json!({"collapse": "eta", "version": version}));
            let response =
                api.with_idempotency_key(&format!("version-{version}")).call("POST /v1/notifications", request);
            api.wait_for_value(&format!("/v1/notifications/{}", expect_str(&response["id"])), "/state", state);
        }
        installation.stop();
        let version_3 = notification_path(&recorded(store, "manifest"), "collapse");
        installation.start(NEXT_DAY).wait_for_value(&version_3, "/state", "superseded");
    }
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
fn smoke_a_device_id_with_a_number_sign_gets_pushes_in_an_upgraded_store() {
    let mut installation = open(Store::Sqlite);
    let device = json!({"kind": "fcm", "token": "zoes-phone"});
    let register = "PUT /v1/recipients/zoe/devices/DEVICE%237";
    let api = installation.start(TODAY);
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
