//! Runs the procedures of the operations pages on recorded stores, which hold every kind of record.

mod api_keys;
mod authoring;
mod codes;
mod consent;
mod copy;
mod destinations;
mod format_0_4;
mod format_0_5;
mod format_0_7;
mod format_0_8;
mod lost_key;
mod misses;
mod names;
mod profiles;
mod push_types;
mod replies;
mod restore;
mod rotation;
mod settings;
mod slack;
mod soft_bounces;
mod upgrade;
mod whatsapp;
mod workspaces;

use std::fs;

pub use rotation::assert_rotation_misses_nothing;
use serde_json::Value;

use crate::api::Api;
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::json::differences;
use crate::replay::{READ, REPEAT, Replay, SEND};
use crate::wait::wait_for;

const OLD_KEY: &str = include_str!("../inputs/encryption-keys.txt").trim_ascii();
const NEW_KEY: &str = "another-fake-encryption-key-for-rotation-tests";
const TODAY: &str = READ.start_times[0];
const NEXT_DAY: &str = SEND.start_times[0];

/// Most procedures start from format 0.2, so they also meet its records, and the raise to the current format.
fn old_release() -> Fixture {
    Fixture::for_version("0.2.0")
}

/// The recorded history has only a few records, so history starts empty and fills from the recorded Redis.
fn recorded_store(store: Store) -> Store {
    if store == Store::History { Store::Redis } else { store }
}

fn open(store: Store) -> Installation {
    open_release(&old_release(), store)
}

fn open_release(release: &Fixture, store: Store) -> Installation {
    let mut installation = release.open(recorded_store(store));
    installation.store = store;
    installation.postgres = (store == Store::History).then(belfry_test_support::postgres::PostgresServer::start);
    installation
}

pub fn wait_for_history(installation: &Installation) {
    let Some(postgres) = &installation.postgres else { return };
    for query in ["SELECT to_regclass('belfry_records')", "SELECT 1 FROM belfry_records LIMIT 1"] {
        wait_for("records to move", || (!postgres.sql(query).is_empty()).then_some(()).ok_or_else(String::new));
    }
}

fn recorded(store: Store, name: &str) -> Value {
    old_release().read_json(recorded_store(store), name)
}

fn assert_replays(replay: &Replay, store: Store, api: &Api) {
    assert_replays_of(&old_release(), replay, store, api);
}

fn assert_replays_of(release: &Fixture, replay: &Replay, store: Store, api: &Api) {
    let recorded = |name| release.read_json(recorded_store(store), name);
    let changes = differences("", &recorded(replay.name), &replay.collect(api, &recorded("manifest")));
    assert!(changes.is_empty(), "{}:\n{}", replay.name, changes.join("\n"));
}

/// Checks that everything reads back, that duplicates are recognised, and that each waiting message is sent once.
fn assert_intact(release: &Fixture, installation: &mut Installation, api: &Api) {
    assert_replays_of(release, &READ, installation.store, api);
    assert_replays_of(release, &REPEAT, installation.store, api);
    assert!(!has_logged(installation, "encryption_key_missing"));
    installation.stop();
    assert_replays_of(release, &SEND, installation.store, &installation.start(NEXT_DAY));
    assert!(!has_logged(installation, "encryption_key_missing"));
}

fn has_logged(installation: &Installation, event: &str) -> bool {
    installation.log().iter().any(|line| line["fact"] == event)
}

fn set_keys(installation: &Installation, keys: &[&str]) {
    fs::write(installation.path("encryption-keys.txt"), keys.join("\n")).unwrap();
}

#[track_caller]
fn assert_doctor_says(installation: &Installation, verdict: &str, text: &str) {
    let report: Value = serde_json::from_str(&installation.run("doctor --output json", &[0, 3])).unwrap();
    let check = report["checks"].as_array().unwrap().iter().find(|check| check["check"] == "encryption").unwrap();
    assert!(check["verdict"] == verdict && check["what"].as_str().unwrap().contains(text), "{check}");
}
