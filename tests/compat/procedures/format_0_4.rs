//! The data that formats 0.4 and 0.5 added, across a key rotation, a store copy, a restore, an erasure and its expiry.

use std::collections::BTreeSet;
use std::fs;

use belfry_core::crypto::links::SealingKey;
use belfry_core::migrations::Migration;
use belfry_core::ports::markers::Marker;
use belfry_domain::{DeliveryId, Key, KeyKind, derive_key};
use redis::Commands as _;
use serde_json::{Value, json};

use super::copy::{COPY, prepare_at};
use super::restore::restore;
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::api::{Api, expect_str};
use crate::format_0_5::requests::{
    audience_brand, configure_provider_test, create, define_workflows, deleted_workflow, deletion_note, inviter,
    message_sequence, provider_test, rendering_rules, sequence, sign_in,
};
use crate::installation::{Installation, Store};
use crate::program::copy_directory;
use crate::raw_store::edit_records;
use crate::wait::wait_for;

/// Each stores its kind of data in round 0, and in later rounds asserts a behaviour that depends on it.
/// [`message_sequence`] is not here, because its last trigger keeps the highest sequence for longer than the test of
/// expiry waits.
const KINDS: [fn(&Api, usize); 17] = [
    receipt,
    token_index,
    collapse_record,
    app_message,
    skipped_channels,
    invalid_profiles,
    send_times,
    event_index,
    address_index,
    invitations,
    sequence,
    deletion_note,
    audience_brand,
    deleted_workflow,
    rendering_rules,
    provider_test,
    inviter,
];
/// Text that only a receipt, a trigger's invalid profiles, a broadcast's send times, a badge, a sequence and the note of a
/// deletion contain.
const EXPIRING: [&str; 6] =
    [r#"[{"request":"#, "/to/recipients/1/email", r#"[{"start":"#, BADGE, r#""highest":"#, r#"{"deleted_at":"#];
const BADGE: &str = r#"{"count":2,"rev":"#;
const SHARED_PHONE: &str = "+46709999999";
pub(super) const LATER: &str = "2026-01-15T12:10:00Z";

fn receipt(api: &Api, round: usize) {
    let device = json!({"kind": "fcm", "token": "zelda-tablet"});
    let response = api.with_idempotency_key("login").exchange("PUT /v1/recipients/zelda/devices/tablet", &device);
    assert_eq!(response["replayed"], round > 0, "{response}");
}

/// Each round spells the token differently.
fn token_index(api: &Api, round: usize) {
    let token = "A".repeat(round) + &"a".repeat(64 - round);
    api.call(&format!("PUT /v1/recipients/zelda/devices/zelda-{round}"), json!({"kind": "apns", "token": token}));
    let recipient = api.get("/v1/recipients/zelda");
    assert_eq!(recipient["devices"].as_array().unwrap().iter().filter(|device| device["kind"] == "apns").count(), 1);
}

fn collapse_record(api: &Api, round: usize) {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda"}, "channels": ["inbox"],
        "collapse": "zelda-order", "version": round + 1, "content": {"push": {"title": format!("Round {round}")}}});
    create(api, "/v1/notifications", &format!("collapse-{round}"), request);
    let inbox = api.wait_for_value("/v1/inbox/zelda?app=shop", "/data/0/content/title", format!("Round {round}"));
    assert_eq!(inbox["data"].as_array().unwrap().len(), 1);
}

/// Adds a message beside that of [`collapse_record`], which the other app must not see.
fn app_message(api: &Api, round: usize) {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda", "app": "courier"}, "channels": ["inbox"],
        "content": {"push": {"title": "Job"}}});
    create(api, "/v1/notifications", "job", request);
    api.wait_for_value("/v1/inbox/zelda?app=courier", "/unread", 2);
    assert_eq!(api.get("/v1/inbox/zelda?app=shop")["unread"], 1, "round {round}");
}

/// Sends a badge to the tablet of [`receipt`], and returns the key of its stored count.
fn send_badge(api: &Api) -> Key {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda"}, "channels": ["fcm"],
        "content": {"push": {"badge_from": "unread"}}});
    let sent = api.wait_for_value(&create(api, "/v1/notifications", "badge", request), "/state", "accepted");
    let delivery: DeliveryId = expect_str(&sent["deliveries"][0]["id"]).parse().unwrap();
    derive_key(KeyKind::Document, &[b"badge", delivery.send_key(1).as_bytes()])
}

fn skipped_channels(api: &Api, round: usize) {
    let request = json!({"class": "receipt", "to": {"recipient": "zelda", "email": "zelda@example.com"},
        "channels": ["sms", "email"], "partial": true, "content": {"subject": "Hi", "text": "Hi"}});
    let path = create(api, "/v1/notifications", "partial", request);
    let notification = api.wait_for_value(&path, "/state", "accepted");
    assert_eq!(notification["skipped_channels"], json!({"sms": "no_address"}), "round {round}");
}

fn invalid_profiles(api: &Api, round: usize) {
    let request = json!({"to": {"recipients": ["nobody", {"id": "zelda", "email": "zelda"}]}, "partial": true});
    let response = api.with_idempotency_key("profiles").exchange("POST /v1/workflows/note/trigger", &request);
    assert_eq!(response["replayed"], round > 0);
    assert!(response["body"]["invalid_profiles"]["/to/recipients/1/email"].is_string(), "{response}");
}

/// Each round adds a row, which is due a tenth of a second after the previous one.
fn send_times(api: &Api, round: usize) {
    let request = json!({"name": "morning", "rate": {"rows": 10}, "local_time": {"at": "2026-01-17T09:00:00", "zone": "UTC"},
        "notification": {"class": "receipt", "content": {"subject": "Hi", "text": "Hi"}}});
    let path = create(api, "/v1/broadcasts", "morning", request);
    let row = format!("row{round}");
    api.call(&format!("PUT {path}/audience"), json!([{"id": row, "email": format!("{row}@example.com")}]));
    api.call(&format!("POST {path}/start"), Value::Null);
    api.wait_for_value(&path, "/state", "done");
    let found = api.get(&format!("/v1/notifications?reference={row}"));
    assert_eq!(found["data"][0]["send_at"], format!("2026-01-17T09:00:00.{round}00Z"));
}

/// Round 0 starts a run for each round.
fn event_index(api: &Api, round: usize) {
    for key in ["order-0", "order-1", "order-2"] {
        let request = json!({"to": {"recipients": ["zelda"]}, "cancel_key": key});
        let trigger = api.with_idempotency_key(key).call("POST /v1/workflows/order/trigger", request);
        if round == 0 {
            api.wait_for_value(&format!("/v1/triggers/{}", expect_str(&trigger["id"])), "/runs/waiting", 1);
        }
    }
    let key = format!("order-{round}");
    let event = json!({"event": "paid", "recipient": "zelda", "cancel_key": key});
    assert_eq!(api.with_idempotency_key(&key).call("POST /v1/workflows/order/events", event)["triggers"], 1);
}

/// Erases an address that [`start_with_workflow`] stored, and one that the previous round did.
fn address_index(api: &Api, round: usize) {
    let email = format!("member{round}@example.com");
    let report = erase(api, &json!({"addresses": [email]}));
    assert_eq!(report["left"], json!([format!("recipient member{round}"), "recipient zelda"]));
    add_destination(api, round + 1);
}

/// Round 0 invites a manager.
fn invitations(api: &Api, round: usize) {
    let admin = sign_in(api, "admin");
    if round == 0 {
        admin.call("POST /admin/api/invitations", json!({"name": "pam", "role": "manager"}));
    }
    let invited = admin.get("/admin/api/users")["pam"].take();
    assert!(invited["role"] == "manager" && invited["invited_until"].is_i64(), "{invited}");
}

fn add_destination(api: &Api, number: usize) {
    api.call(
        "PUT /v1/recipients/zelda/destinations/direct",
        json!({"chat": format!("slack:member{number}@example.com")}),
    );
}

pub(super) fn erase(api: &Api, subject: &Value) -> Value {
    wait_for("the erasure", || {
        let report = api.call("POST /v1/erasures", subject.clone());
        if report["done"] == true { Ok(report) } else { Err(report.to_string()) }
    })
}

/// Returns a document's encrypted bytes.
fn read_document(installation: &Installation, key: Key) -> Option<Vec<u8>> {
    if installation.store == Store::Sqlite {
        let database = rusqlite::Connection::open(installation.store_file()).unwrap();
        return database.query_row("SELECT body FROM documents WHERE id = ?1", [key.as_bytes()], |row| row.get(0)).ok();
    }
    let pattern = if installation.other_shard_count.is_some() { "resharded:*:vault*" } else { "*:vault*" };
    let mut redis = redis::Client::open(installation.redis_url()).unwrap();
    let names: Vec<Vec<u8>> = redis.keys(pattern).unwrap();
    redis.get(names.iter().find(|name| name.ends_with(key.as_bytes()))?).unwrap()
}

fn has_document(installation: &Installation, key: Key) -> bool {
    read_document(installation, key).is_some()
}

fn archive_marker() -> Key {
    derive_key(KeyKind::Document, &[b"archive usage"])
}

/// Stores more than a page of recipients, without the index entries that an older release does not write.
fn add_unindexed_members(installation: &Installation, api: &Api) {
    let member = |number| json!({"id": format!("member{number}"), "email": format!("Member{number}@example.com"), "phone": SHARED_PHONE});
    api.call("POST /v1/recipients", json!({"recipients": Vec::from_iter((0..130).map(member))}));
    add_destination(api, 0);
    installation.wait_for_migrations();
    installation.remove_marker(Marker::Migrated(Migration::AddressIndex));
    if installation.store == Store::Redis {
        let mut redis = redis::Client::open(installation.redis_url()).unwrap();
        let index_keys: Vec<String> = redis.keys("*}:x:0").unwrap();
        redis.del::<_, ()>(index_keys).unwrap();
    }
    assert_eq!(erase(api, &json!({"addresses": ["member9@example.com"]}))["profiles"], 1);
}

fn check_every_kind(api: &Api, round: usize) {
    KINDS.iter().for_each(|check| check(api, round));
}

/// Stops the server, and returns the decrypted records as text.
pub(super) fn read_store(installation: &mut Installation, time: &str) -> String {
    installation.stop();
    let mut text = String::new();
    edit_records(installation, time, |record| {
        text += &format!("{}\n", String::from_utf8_lossy(record));
        None
    });
    text
}

fn start_with_workflow(installation: &mut Installation) -> Api {
    configure_provider_test(installation);
    let config = fs::read(installation.path("belfry.toml")).unwrap();
    installation.append_config("[archive]\npath = 'archive'");
    let api = installation.start(TODAY);
    add_unindexed_members(installation, &api);
    fs::write(installation.path("belfry.toml"), config).unwrap();
    let api = installation.restart();
    installation.wait_for_migrations();
    assert_eq!(erase(&api, &json!({"addresses": [SHARED_PHONE]}))["profiles"], 130);
    define_workflows(&api);
    api
}

/// Replaces the encryption key, moves from SQLite to Redis, and starts the server at `time`.
pub(super) fn rotate_and_copy_to_redis(installation: &mut Installation, time: &str) -> Api {
    installation.stop();
    set_keys(installation, &[NEW_KEY, OLD_KEY]);
    installation.run("store reencrypt", &[0]);
    set_keys(installation, &[NEW_KEY]);
    prepare_at(installation, time, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    installation.start_server("")
}

/// Copies Redis to another number of shards at `time`, and restores a backup of the result at [`LATER`].
pub(super) fn reshard_and_restore(installation: &mut Installation, time: &str) -> Api {
    installation.stop();
    prepare_at(installation, time, |installation| installation.other_shard_count = Some(2));
    installation.run(COPY, &[0]);
    installation.stop();
    copy_directory(&installation.path("store"), &installation.path("backup"));
    let api = restore(installation, LATER);
    installation.run("restored release --yes", &[0]);
    api
}

#[test]
fn every_kind_survives_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = start_with_workflow(&mut installation);
    check_every_kind(&api, 0);
    message_sequence(&api, 0);
    let badge = send_badge(&api);
    let api = rotate_and_copy_to_redis(&mut installation, TODAY);
    check_every_kind(&api, 1);
    message_sequence(&api, 1);
    let api = reshard_and_restore(&mut installation, TODAY);
    check_every_kind(&api, 2);
    message_sequence(&api, 2);
    let new_key = SealingKey::new(format!("vault{NEW_KEY}").as_bytes());
    let count = new_key.open_bytes(&read_document(&installation, badge).unwrap()).unwrap();
    assert!(String::from_utf8_lossy(&count).contains(BADGE));
    assert!(has_document(&installation, archive_marker()));
}

#[test]
fn no_kind_names_an_erased_person_or_stays_for_good() {
    let mut installation = open(Store::Redis);
    let api = start_with_workflow(&mut installation);
    let mut redis = redis::Client::open(installation.redis_url()).unwrap();
    let mut index_keys = || redis.keys::<_, BTreeSet<Vec<u8>>>("*}:tok*").unwrap();
    let keys_before = index_keys();
    check_every_kind(&api, 0);
    token_index(&api, 1);
    send_badge(&api);
    assert_ne!(index_keys(), keys_before);

    erase(&api, &json!({"recipient": "zelda"}));
    receipt(&api, 1);
    assert_eq!(index_keys(), keys_before);
    api.wait_for_value("/v1/recipients/nobody/runs", "/data/0/state", "completed");
    let stored = read_store(&mut installation, LATER);
    assert_eq!(stored.lines().find(|record| record.contains("zelda")), None);
    assert_eq!(EXPIRING.map(|text| stored.contains(text)), [true; 6]);

    let next_year = "2027-01-15T12:00:00Z";
    installation.start(next_year).wait_for_value("/v1/workflows/note/triggers", "/data", json!([]));
    assert!(has_document(&installation, archive_marker()), "it names nobody, and must stay");
    let stored = read_store(&mut installation, next_year);
    assert_eq!(EXPIRING.map(|text| stored.contains(text)), [false; 6]);
}
