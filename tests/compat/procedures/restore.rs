//! "Back up", "Restore a backup" and "The live store is lost" in `docs/restore.md`.

use std::fs;

use serde_json::json;

use super::copy::COPY;
use super::{
    NEW_KEY, NEXT_DAY, OLD_KEY, TODAY, assert_replays, has_logged, open, recorded, set_keys, wait_for_history,
};
use crate::api::{Api, PASSWORD, expect_str};
use crate::installation::{Installation, Store};
use crate::json::differences;
use crate::program::copy_directory;
use crate::replay::{READ, REPEAT, SEND};
use crate::wait::wait_for;

/// Steps 1 to 3.
pub(super) fn restore(installation: &mut Installation, time: &str) -> Api {
    installation.stop();
    fs::remove_dir_all(installation.path("store")).unwrap();
    copy_directory(&installation.path("backup"), &installation.path("store"));
    let api = installation.start_with(time, "--after-restore");
    assert!(has_logged(installation, "held_after_restore"));
    assert_eq!(has_logged(installation, "history_rebuilt"), installation.store == Store::History);
    api
}

fn back_up_and_restore(store: Store) {
    let mut installation = open(store);
    installation.start(TODAY);
    wait_for_history(&installation);
    installation.run("store reencrypt", &[0]);
    installation.stop();
    copy_directory(&installation.path("store"), &installation.path("backup"));

    let api = restore(&mut installation, READ.start_times[1]);
    // An open batch may have filled since the backup, so its items have failed.
    api.wait_for_value("/v1/recipients/flo/runs", "/data/0/state", "failed");
    let mut expected = recorded(store, READ.name);
    let mut actual = READ.collect(&api, &recorded(store, "manifest"));
    // The code may have been used since the backup, so it is void.
    assert!(expected["code valid"]["valid_until"].take().is_string() && actual["code valid"]["valid_until"].is_null());
    let items = ["trigger a", "trigger b", "trigger c", "workflows/comments/steps"];
    for results in [&mut expected, &mut actual] {
        results["workflows"]
            .as_object_mut()
            .unwrap()
            .retain(|name, _| !items.contains(&name.trim_end_matches("/runs")));
    }
    assert_eq!(differences("", &expected, &actual), [""; 0]);
    assert_replays(&REPEAT, store, &api);

    // By the evening, what waits in the backup may have been sent.
    let api = restore(&mut installation, "2026-01-15T20:00:00Z");
    assert!(installation.run("restored", &[0]).contains("receipt"));
    api.wait_for_value("/v1/recipients/gus/runs", "/data/0/state", "failed");
    api.wait_for_message_contents("scheduled@example.com", 0);
    installation.run("restored cancel --class marketing --reason sent", &[0]);
    installation.run("restored release --yes", &[0]);
    api.wait_for_messages("scheduled@example.com", 1);
    installation.stop();
    let api = installation.start(NEXT_DAY);
    let mut expected = recorded(store, SEND.name);
    expected.as_object_mut().unwrap().remove("workflows");
    assert_eq!(differences("", &expected, &(SEND.run)(&api, &recorded(store, "manifest"))), [""; 0]);
}

#[test]
fn on_sqlite() {
    back_up_and_restore(Store::Sqlite);
}

#[test]
fn on_redis_with_history() {
    back_up_and_restore(Store::History);
}

pub(super) fn wait_for_copy(installation: &Installation) {
    wait_for("the copy in Postgres", || {
        let report = installation.run("doctor", &[0, 3]);
        report.contains("pending entries: 0").then_some(()).ok_or(report)
    });
}

#[test]
fn without_a_backup_after_an_upgrade_a_store_copy_and_a_key_rotation() {
    let mut installation = open(Store::History);
    installation.start(TODAY);
    wait_for_history(&installation);
    installation.stop();
    let api = installation.start(NEXT_DAY);
    api.call("PUT /v1/recipients/named", json!({"name": "Nia"}));
    wait_for_copy(&installation);

    installation.stop();
    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.start_redis_at(SEND.start_times[1]);
    installation.save_config("old.toml");
    installation.other_shard_count = Some(2);
    installation.save_config("new.toml");
    installation.run(COPY, &[0]);
    let api = installation.start_server("");
    wait_for_copy(&installation);
    installation.run("store reencrypt", &[0]);
    wait_for_copy(&installation);
    let paths = "recipients recipients/ann recipients/named preferences/ann suppressions keys schedules templates workflows \
        brands topics endpoints/working/secret";
    let read = |api: &Api| Vec::from_iter(paths.split(' ').map(|path| api.get(&format!("/v1/{path}"))));
    let expected = read(&api);
    let link = api.call("POST /v1/preferences/ann/link", json!({}));

    installation.stop();
    fs::remove_file(installation.store_file()).unwrap();
    installation.start_redis_at("2026-01-16T02:20:00Z");
    set_keys(&installation, &[OLD_KEY]);
    assert!(installation.run("serve --after-restore --port 0", &[1]).contains("encryption.keys_file lacks key"));
    set_keys(&installation, &[NEW_KEY]);
    let api = installation.start_server("--after-restore");
    assert!(has_logged(&installation, "history_copy_restored"));
    assert_eq!(read(&api), expected);
    api.wait_for_status(reqwest::Url::parse(expect_str(&link["url"])).unwrap().path(), 200);
    api.with_session(&api.sign_in(&json!({"name": "admin", "password": PASSWORD}))).get("/admin/api/users");
    installation.run("restored release --yes", &[0]);
}
