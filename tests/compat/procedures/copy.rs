//! `docs/store-copy.md`.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use belfry_test_support::postgres::PostgresServer;
use redis::Commands;
use serde_json::{Value, json};

use super::{NEW_KEY, NEXT_DAY, OLD_KEY, TODAY, assert_replays, open, set_keys, wait_for_history};
use crate::installation::{Installation, Store};
use crate::program::copy_directory;
use crate::replay::{READ, REPEAT, RESUME, SEND};

pub(super) const COPY: &str = "store copy --from old.toml --to new.toml";

/// Starts Redis, and saves the configuration before and after `change`.
pub(super) fn prepare(installation: &mut Installation, change: impl FnOnce(&mut Installation)) {
    prepare_at(installation, TODAY, change);
}

/// Like [`prepare`], with the clock at `time`.
pub(super) fn prepare_at(installation: &mut Installation, time: &str, change: impl FnOnce(&mut Installation)) {
    installation.start_redis_at(time);
    installation.save_config("old.toml");
    change(installation);
    installation.save_config("new.toml");
}

fn open_upgraded(store: Store) -> Installation {
    let mut installation = open(store);
    installation.upgrade(TODAY);
    installation
}

fn add_postgres(installation: &mut Installation) {
    installation.postgres.get_or_insert_with(PostgresServer::start);
    installation.has_records_in_postgres = true;
}

#[track_caller]
fn assert_says(installation: &Installation, command: &str, exit_code: i32, text: &str) {
    let output = installation.run(command, &[exit_code]);
    assert!(output.contains(text), "{output}");
}

/// Compares the API's answers with those that the release gave on the store before the copy.
fn assert_same_as(recorded: Store, installation: &mut Installation) {
    let api = installation.start_server("");
    assert_replays(&READ, recorded, &api);
    assert_replays(&REPEAT, recorded, &api);

    installation.stop();
    assert_replays(&SEND, recorded, &installation.start(NEXT_DAY));
}

fn redis_keys(installation: &Installation, pattern: &str) -> Vec<Vec<u8>> {
    redis::Client::open(installation.redis_url()).unwrap().keys(pattern).unwrap()
}

fn sqlite_to_redis_and_postgres() -> Installation {
    let mut installation = open_upgraded(Store::Sqlite);
    prepare(&mut installation, |installation| {
        installation.store = Store::History;
        add_postgres(installation);
    });
    installation
}

#[test]
fn from_sqlite_to_redis_and_postgres_across_a_kill() {
    let mut installation = sqlite_to_redis_and_postgres();
    let add_profiles = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 8000)
        INSERT INTO profiles (owner, recipient, body) SELECT owner, 'extra' || i, body FROM n, profiles WHERE seq = 1";
    rusqlite::Connection::open(installation.path("store/belfry.db")).unwrap().execute_batch(add_profiles).unwrap();
    let mut child = installation.command(COPY).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let has_begun = lines.any(|line| line.unwrap().ends_with("items copied"));
    child.kill().unwrap();
    assert!(child.wait().unwrap().code().is_none() && has_begun);
    for file in ["old.toml", "new.toml"] {
        assert_says(&installation, &format!("serve --port 0 --config {file}"), 1, "has not finished");
    }

    let output = installation.run(&format!("{COPY} --output json"), &[0]);
    let report: Value = serde_json::from_str(output.lines().next().unwrap()).unwrap();
    assert!(report["verified"]["profiles"].as_u64().unwrap() > 8_000, "{report}");
    assert_says(&installation, "serve --port 0 --config old.toml", 1, "is retired");
    assert!(redis_keys(&installation, "*:wf:*").is_empty());
    assert_same_as(Store::Sqlite, &mut installation);
}

#[test]
fn old_links_keys_and_consent_work_on_redis_and_postgres() {
    let mut installation = sqlite_to_redis_and_postgres();
    installation.run(COPY, &[0]);
    assert_replays(&RESUME, Store::Sqlite, &installation.start_server(""));
}

#[test]
fn smoke_encrypted_names_are_readable_after_a_copy() {
    let mut installation = open(Store::Sqlite);
    installation.start(TODAY).call("PUT /v1/recipients/zoe", json!({"name": "Zoe Moss"}));
    installation.stop();
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    assert_eq!(installation.start_server("").get("/v1/recipients/zoe")["name"], "Zoe Moss");
}

#[test]
fn from_sqlite_with_history_to_redis_and_on_to_fewer_shards() {
    let mut installation = open(Store::Sqlite);
    installation.postgres = Some(PostgresServer::start());
    let api = installation.start(TODAY);
    // Reading an inbox converts it to records.
    api.get("/v1/inbox/ann");
    api.call("PUT /v1/recipients/leaver", json!({}));
    api.call("DELETE /v1/recipients/leaver", Value::Null);
    wait_for_history(&installation);
    installation.stop();
    let mut postgres = None;
    prepare(&mut installation, |installation| {
        installation.store = Store::History;
        postgres = installation.postgres.take();
    });
    assert_says(&installation, COPY, 1, "must name the source's history database");
    installation.postgres = postgres;
    add_postgres(&mut installation);
    installation.save_config("new.toml");
    installation.run(COPY, &[0]);
    assert_ne!(installation.postgres.as_ref().unwrap().sql("SELECT 1 FROM belfry_changes"), "");

    // This copy refuses a source that seems to have lost logged changes.
    installation.stop();
    prepare(&mut installation, |installation| installation.other_shard_count = Some(2));
    installation.run(COPY, &[0]);
    let api = installation.start_server("");
    assert_replays(&READ, Store::Sqlite, &api);
    assert_replays(&REPEAT, Store::Sqlite, &api);
}

#[test]
fn to_another_shard_count() {
    let mut installation = open_upgraded(Store::Redis);
    prepare(&mut installation, |installation| installation.other_shard_count = Some(7));
    installation.run(COPY, &[0]);
    installation.stop();
    copy_directory(&installation.path("store"), &installation.path("copied"));
    assert_replays(&RESUME, Store::Redis, &installation.start(TODAY));
    installation.stop();
    copy_directory(&installation.path("copied"), &installation.path("store"));
    installation.start_redis_at(TODAY);
    assert_same_as(Store::Redis, &mut installation);

    // A negative part of a trigger's counter would never be deleted. Step counters have a slash in their names.
    let mut redis = redis::Client::open(installation.redis_url()).unwrap();
    let keys = redis_keys(&installation, "resharded:*:wf:c*");
    let mut parts: Vec<(String, i64)> = keys.iter().flat_map(|key| redis.hgetall::<_, Vec<_>>(key).unwrap()).collect();
    parts.retain(|(name, _)| !name.contains('/'));
    assert!(!parts.is_empty() && parts.iter().all(|(_, part)| *part > 0), "{parts:?}");
}

#[test]
fn records_to_postgres_in_place() {
    for store in [Store::Redis, Store::Sqlite] {
        let mut installation = open_upgraded(store);
        prepare(&mut installation, add_postgres);
        assert_says(&installation, COPY, 0, "its records are in Postgres");
        assert!(redis_keys(&installation, "*:wf:*").is_empty());
        assert_says(&installation, "serve --port 0 --config old.toml", 1, "history.records is false");
        match store {
            Store::Sqlite => assert_replays(&READ, store, &installation.start_server("")),
            _ => assert_same_as(store, &mut installation),
        }
    }
}

#[test]
fn refusals_change_nothing() {
    let mut installation = open_upgraded(Store::Redis);
    prepare(&mut installation, |installation| installation.other_shard_count = Some(7));
    installation.other_shard_count = None;
    assert_says(&installation, "store copy --from old.toml --to belfry.toml", 1, "to SQLite is not supported");
    assert_says(&installation, "store copy --from old.toml --to old.toml", 1, "name the same store");
    let overridden = installation.command(COPY).env("BELFRY__STORE__REDIS__PREFIX", "belfry").output().unwrap();
    assert_eq!(overridden.status.code(), Some(78));
    set_keys(&installation, &[NEW_KEY]);
    assert_says(&installation, COPY, 1, "encryption.keys_file");
    set_keys(&installation, &[OLD_KEY]);
    let mut redis = redis::Client::open(installation.redis_url()).unwrap();
    redis.set::<_, _, ()>("belfry:{1}:badges", 1).unwrap();
    assert_says(&installation, COPY, 1, "cannot copy the Redis key that starts with belfry:{1}:badges");
    installation.start_server("--roles api");
    assert_says(&installation, COPY, 75, "a node is using");
    assert!(redis_keys(&installation, "resharded:*:install").is_empty());
}

#[test]
fn smoke_an_empty_redis_beside_a_sqlite_file_warns_and_is_then_no_target() {
    let mut installation = open_upgraded(Store::Sqlite);
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.start_server("");
    assert!(fs::read_to_string(installation.path("belfry.log")).unwrap().contains("run `belfry store copy`"));
    assert_says(&installation, COPY, 1, "holds other data");
}

#[test]
fn going_back_retires_the_target_and_holds_the_source() {
    let mut installation = open_upgraded(Store::Sqlite);
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    installation.run(COPY, &[0]);
    installation.other_shard_count = Some(2);
    installation.save_config("third.toml");
    assert_says(&installation, "store copy --from old.toml --to third.toml", 1, "already been copied");
    assert_says(&installation, &format!("{COPY} --abandon"), 1, "--yes");
    installation.run(&format!("{COPY} --abandon --yes"), &[0]);
    assert_says(&installation, "serve --port 0 --config new.toml", 1, "is retired");
    assert_says(&installation, "serve --port 0 --config old.toml", 1, "--after-restore");

    // The source is usable again, and its hold is copied too.
    installation.run("store copy --from old.toml --to third.toml", &[0]);
    assert_eq!(redis_keys(&installation, "resharded:*:hold").len(), 2);
    assert_says(&installation, "serve --port 0 --config third.toml", 1, "--after-restore");
    installation.start_server("--after-restore");
    installation.restart();
}
