//! `docs/upgrades.md`, as far as it needs no older binary. `tests/it/nodes/hand_over.rs` has the rest.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use belfry_core::store_format::StoreFormat;
use rusqlite::Connection;
use rusqlite::types::Value as SqlValue;
use serde_json::json;

use super::copy::{COPY, prepare};
use super::format_0_4::erase;
use super::{NEXT_DAY, TODAY, assert_replays_of, has_logged, open, open_release, recorded};
use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::raw_store::edit_records;
use crate::replay::READ;
use crate::scenario::{email_request, notification_path};
use crate::wait::wait_for;

const BACKUP: &str = "store/belfry.db.before-upgrade";

/// Stores the snapshot of a new template, for a message that is due tonight.
fn schedule_with_new_template(api: &Api, name: &str) {
    api.publish_template(name, "Confidential wording");
    let request = json!({"class": "receipt", "to": {"email": format!("{name}@example.com")}, "template": name,
        "send_at": "2026-01-15T20:00:00Z"});
    api.with_idempotency_key(name).call("POST /v1/notifications", request);
}

fn count_unencrypted_snapshots(installation: &Installation) -> u32 {
    let query = "SELECT count(*) FROM templates WHERE json_valid(CAST(files AS TEXT))";
    Connection::open(installation.store_file()).unwrap().query_row(query, [], |row| row.get(0)).unwrap()
}

fn count_readable_snapshots(installation: &Installation) -> u32 {
    let query = "SELECT count(*) FROM templates WHERE CAST(files AS TEXT) LIKE '%Confidential%'";
    Connection::open(installation.store_file()).unwrap().query_row(query, [], |row| row.get(0)).unwrap()
}

#[test]
fn smoke_new_snapshots_are_encrypted_also_in_a_store_from_before_0_3() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    schedule_with_new_template(&api, "first");
    assert_eq!(count_readable_snapshots(&installation), 0);
    assert_ne!(count_unencrypted_snapshots(&installation), 0);
    installation.run("store reencrypt", &[0]);
    assert_eq!(count_unencrypted_snapshots(&installation), 0);
}

/// Even with `--hand-over`, because only nodes of 0.8 and later can be stopped from outside.
#[test]
fn a_node_waits_while_one_of_0_7_may_be_running() {
    for is_older in [false, true] {
        let mut installation = open_release(&Fixture::for_version("0.7.0"), Store::Redis);
        installation.start(TODAY);
        installation.kill_server();
        installation.remove_marker(StoreFormat::MARKER);
        installation.stop();
        edit_records(&mut installation, TODAY, |record| {
            let text = std::str::from_utf8(record).ok().filter(|text| is_older && text.contains(r#""over_ms""#))?;
            let own_format = format!(r#""format":"{}""#, StoreFormat::CURRENT.name());
            Some(text.replace(&own_format, r#""format":"0.7""#).into_bytes())
        });

        installation.start_with("2026-01-15T12:01:06Z", "--hand-over");
        let log = installation.log();
        let position = |text: &str| log.iter().position(|line| line.to_string().contains(text));
        let raised = position("store_format_raised").unwrap();
        let waited = position("runs an older release; stop every such node (");
        assert_eq!(waited.map(|index| index < raised), is_older.then_some(true));
    }
}

/// Every row of every table, except the count of times that the file was opened.
fn stored_rows(installation: &Installation) -> Vec<Vec<SqlValue>> {
    let database = Connection::open(installation.store_file()).unwrap();
    let select = |query: &str| -> Vec<Vec<SqlValue>> {
        let mut statement = database.prepare(query).unwrap();
        let columns = 0..statement.column_count();
        let rows = statement.query_map([], |row| columns.clone().map(|column| row.get(column)).collect());
        rows.unwrap().map(Result::unwrap).collect()
    };
    let tables = select("SELECT name FROM sqlite_schema WHERE type = 'table'").concat().into_iter();
    let rows = tables.flat_map(|table| match table {
        SqlValue::Text(name) => select(&format!("SELECT * FROM {name}")),
        other => panic!("{other:?}"),
    });
    rows.filter(|row| row[0] != SqlValue::Text("session".into())).collect()
}

fn is_raised(installation: &Installation) -> bool {
    installation.markers().iter().any(|name| name == StoreFormat::MARKER.name())
}

#[test]
fn smoke_only_a_start_that_passes_its_checks_raises_the_format() {
    let mut installation = open_release(&Fixture::last_release(), Store::Sqlite);
    prepare(&mut installation, |_| {});
    let raise_notice = "the store has an older format, 0.8";
    assert!(installation.run("doctor", &[0, 3]).contains(raise_notice));
    let before = stored_rows(&installation);
    for command in ["keys list", "restored", "store reencrypt --dry-run", "store backup copy.db"] {
        installation.run(command, &[0, 3]);
    }
    for command in ["keys create", "keys revoke key_0123456789ab", "store reencrypt", "restored release --yes", COPY] {
        let refusal = installation.run(command, &[1]);
        assert!(refusal.contains("the store has format 0.8, and this command writes only"), "{command}: {refusal}");
    }
    assert!(stored_rows(&installation) == before);

    fs::create_dir(installation.path("workflows")).unwrap();
    fs::write(installation.path("workflows/broken.toml"), "class = 'receipt'\nsteps = [{ bogus = 1 }]").unwrap();
    assert!(installation.run("serve --port 0", &[1, 78]).contains("broken"));
    assert!(!is_raised(&installation) && !installation.path(BACKUP).exists());
    fs::remove_dir_all(installation.path("workflows")).unwrap();
    installation.start_server("");
    assert!(is_raised(&installation) && !installation.run("doctor", &[0, 3]).contains(raise_notice));
}

#[test]
fn smoke_the_backup_of_a_sqlite_store_is_the_way_back_until_an_erasure() {
    let release = Fixture::last_release();
    let mut installation = open_release(&release, Store::Sqlite);
    fs::write(installation.path(&format!("{BACKUP}-partial")), "left by a killed start").unwrap();
    installation.start(TODAY);
    let log = installation.log();
    let written = log.iter().find(|line| line["fact"] == "upgrade_backup_written").unwrap();
    assert!(expect_str(&written["file"]).ends_with(BACKUP), "{written}");
    installation.stop();

    fs::copy(installation.path(BACKUP), installation.store_file()).unwrap();
    assert!(!is_raised(&installation));
    let api = installation.start(TODAY);
    assert_replays_of(&release, &READ, Store::Sqlite, &api);
    assert!(installation.path(BACKUP).exists());
    erase(&api, &json!({"recipient": "ann"}));
    let files = fs::read_dir(installation.path("store")).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(files.filter(|name| name.to_string_lossy().contains("before-upgrade")).count(), 0);
}

#[test]
fn the_backup_is_deleted_after_a_week() {
    let mut installation = open_release(&Fixture::last_release(), Store::Sqlite);
    installation.upgrade(TODAY);
    let written_at =
        UNIX_EPOCH + Duration::from_secs(TODAY.parse::<jiff::Timestamp>().unwrap().as_second().cast_unsigned());
    fs::File::open(installation.path(BACKUP)).unwrap().set_modified(written_at).unwrap();
    installation.upgrade("2026-01-22T11:00:00Z");
    assert!(installation.path(BACKUP).exists());
    installation.start("2026-01-22T13:00:00Z");
    wait_for("the deletion", || has_logged(&installation, "old_store_deleted").then_some(()).ok_or_else(String::new));
    assert!(!installation.path(BACKUP).exists());
}

#[test]
fn the_database_that_a_restore_replaced_is_deleted_a_week_later_or_by_an_erasure() {
    let mut installation = open_release(&Fixture::last_release(), Store::Sqlite);
    installation.upgrade(TODAY);
    installation.run("store backup backup.db", &[0]);
    let store_folder = installation.path("store");
    let replaced_files = || {
        let paths = fs::read_dir(&store_folder).unwrap().map(|entry| entry.unwrap().path());
        Vec::from_iter(paths.filter(|path| path.to_string_lossy().contains(".replaced-")))
    };
    // The week counts from the restore, and not from the last write.
    fs::File::open(installation.store_file()).unwrap().set_modified(UNIX_EPOCH).unwrap();
    installation.run("store restore backup.db", &[0]);
    let own_backup = installation.path(&format!("{BACKUP}.gz"));
    fs::write(&own_backup, "the operator's").unwrap();
    let api = installation.start(TODAY);
    assert!(!replaced_files().is_empty());
    erase(&api, &json!({"recipient": "ann"}));
    assert!(replaced_files().is_empty() && own_backup.exists());
    installation.stop();

    installation.run("store restore backup.db", &[0]);
    assert!(!replaced_files().is_empty());
    for path in replaced_files() {
        fs::File::open(path).unwrap().set_modified(UNIX_EPOCH).unwrap();
    }
    installation.start(TODAY);
    wait_for("the deletion", || replaced_files().is_empty().then_some(()).ok_or_else(String::new));
}

#[test]
fn a_store_that_cannot_be_backed_up_is_raised_and_the_log_says_why() {
    let mut installation = open_release(&Fixture::last_release(), Store::Sqlite);
    fs::create_dir(installation.path(BACKUP)).unwrap();
    installation.start(TODAY);
    let log = installation.log();
    let failure = log.iter().find(|line| line["fact"] == "upgrade_backup_failed").unwrap();
    assert!(expect_str(&failure["why"]).contains("directory") && is_raised(&installation), "{failure}");
}

#[test]
fn a_running_node_sets_the_marker_again_if_redis_loses_it() {
    let mut installation = open_release(&Fixture::last_release(), Store::Redis);
    installation.start(TODAY);
    installation.remove_marker(StoreFormat::MARKER);
    wait_for("the marker", || is_raised(&installation).then_some(()).ok_or_else(String::new));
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
