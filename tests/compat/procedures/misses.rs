//! The counts of missed messages across a key rotation, a store copy, a restore and an erasure.

use serde_json::{Value, json};

use super::copy::{COPY, prepare};
use super::restore::restore;
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::installation::{Installation, Store};
use crate::program::copy_directory;
use crate::replay::READ;

const REPORT: &str = "/v1/missed?range=90d";

/// Returns a stopped installation in which a code for Tess was missed, and the group that counts it.
fn installation_with_a_miss() -> (Installation, Value) {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    api.call("POST /v1/suppressions", json!({"channel": "email", "address": "tess@example.com", "kind": "manual"}));
    let to = json!({"recipient": "tess", "email": "tess@example.com"});
    let request = json!({"class": "code", "to": to, "content": {"subject": "Code", "text": "1"}});
    api.with_idempotency_key("missed").call("POST /v1/notifications", request);
    let group = api.wait_for_value(REPORT, "/data/0/cause", "suppressed")["data"][0].take();
    installation.stop();
    (installation, group)
}

#[test]
fn counts_name_nobody_and_survive_a_rotation_a_restore_and_an_erasure() {
    let (mut installation, group) = installation_with_a_miss();
    assert!(!group.to_string().contains("tess"));
    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.run("store reencrypt", &[0]);
    set_keys(&installation, &[NEW_KEY]);
    copy_directory(&installation.path("store"), &installation.path("backup"));
    let api = restore(&mut installation, READ.start_times[1]);
    api.call("POST /v1/erasures", json!({"recipient": "tess"}));
    assert!(api.get(REPORT)["data"].as_array().unwrap().contains(&group));
}

#[test]
fn counts_survive_a_store_copy() {
    let (mut installation, group) = installation_with_a_miss();
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    installation.stop();
    assert!(installation.start(READ.start_times[1]).get(REPORT)["data"].as_array().unwrap().contains(&group));
}
