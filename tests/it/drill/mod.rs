//! Tests `belfry drill` as an operator runs it: the guarantees hold with all guards on, turning a guard off shows the
//! failure it prevents, and `belfry serve` cannot turn guards off. A guard is a safeguard against duplicates or loss.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use belfry_test_support::signal;
use belfry_test_support::wait::{wait_until, wait_with_progress};
use redis::Commands;
use rustix::process::{Pid, Signal};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(60);

fn drill_command(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_belfry"));
    command.env_remove("BELFRY_CONFIG").current_dir(std::env::temp_dir()).arg("drill").args(args);
    command
}

fn run_drill(args: &[&str]) -> Value {
    let output = drill_command(&[args, &["--output", "json"]].concat()).output().unwrap();
    let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.status.code(), Some(0), "{args:?}: {stdout}{stderr}");
    serde_json::from_str(&stdout).unwrap()
}

fn rows(report: &Value) -> &[Value] {
    report["rows"].as_array().unwrap()
}

fn object_keys(value: &Value) -> Vec<&str> {
    value.as_object().unwrap().keys().map(String::as_str).collect()
}

#[test]
fn slow_the_whole_drill_sends_one_copy_with_its_guards_and_shows_the_damage_without() {
    let report = run_drill(&["--seed", "7"]);
    assert_one_copy_with_all_guards(&report);
    assert_damage_without_each_guard(&report);
    assert_report_fields(&report);
}

fn assert_one_copy_with_all_guards(report: &Value) {
    for row in rows(report) {
        assert_eq!((&row["with"]["received"], &row["with"]["broken"]), (&1.into(), &Value::Array(Vec::new())), "{row}");
    }
    let hops: BTreeSet<&str> = rows(report).iter().map(|row| row["hop"].as_str().unwrap()).collect();
    assert_eq!(hops, BTreeSet::from(["api", "app", "balancer", "callback", "device", "provider", "queue", "worker"]));
}

fn assert_damage_without_each_guard(report: &Value) {
    let guards = report["guards"].as_array().unwrap();
    assert!(guards.len() >= 8, "{guards:?}");
    for guard in guards {
        assert_eq!(guard["shows_damage"], true, "disabling the guard shows no damage: {guard}");
    }
    let result_without_guard = |guard: &str, fault: &str, class: &str| {
        let is_match = |row: &&Value| row["guard"] == guard && row["fault"] == fault && row["class"] == class;
        let row = rows(report).iter().find(is_match).unwrap_or_else(|| panic!("{guard}, {fault}, {class}"));
        (row["without"]["received"].as_u64().unwrap(), row["without"]["broken"].to_string())
    };
    let device_rows = rows(report).iter().filter(|row| row["hop"] == "device");
    let device_results: Vec<_> = device_rows
        .map(|row| (row["guard"].as_str().unwrap(), row["with"]["calls"].clone(), row["without"]["received"].clone()))
        .collect();
    assert_eq!(
        device_results,
        [("one collapse id", 2, 2); 2].map(|(guard, calls, expected_copies)| (
            guard,
            calls.into(),
            expected_copies.into()
        ))
    );
    let (at_least_once, at_most_once) = ("at_least_once", "at_most_once");
    for (guard, fault, class, expected_copies, guarantee) in [
        ("shared idempotency records", "the proxy retries on another node", at_least_once, 2, "P2"),
        ("durable before 202", "crash right after the response", at_least_once, 0, "P1"),
        ("durable before 202", "crash right after the response", at_most_once, 0, "P1"),
        ("durable before the ack", "crash between receive and commit", at_least_once, 0, "P1"),
        ("deduplication by event id", "crash after the commit, before the ack", at_most_once, 2, "P2"),
        ("lease expiry", "crash between claim and call", at_least_once, 0, "P3"),
        ("no call without a lease", "paused before the call until the lease expires", at_least_once, 2, ""),
        ("fencing token", "paused, then reports after a takeover", at_least_once, 2, ""),
        ("fencing token", "paused, then reports after a takeover", at_most_once, 2, "P3"),
        ("attempt recorded first", "crash mid-call, after the provider accepted", at_most_once, 2, "P3"),
        ("expired lease is unknown", "crash before the outcome is recorded", at_most_once, 2, "P3"),
        ("timeout is unknown", "timeout after the provider accepted", at_most_once, 2, "P3"),
        ("one key for all attempts", "timeout after the provider accepted", at_least_once, 2, "P4"),
    ] {
        let (actual_copies, broken_guarantees) = result_without_guard(guard, fault, class);
        assert!(
            actual_copies == expected_copies && broken_guarantees.contains(guarantee),
            "{guard}, {fault}, {class}: {actual_copies}, {broken_guarantees}"
        );
    }
}

/// Scripts rely on these fields.
fn assert_report_fields(report: &Value) {
    assert_eq!(object_keys(report), ["guards", "ok", "rows", "seed", "store", "took_ms"]);
    assert_eq!((&report["ok"], &report["seed"], &report["store"]), (&true.into(), &7.into(), &"redis".into()));
    assert!(report["took_ms"].as_u64().unwrap() < 60_000, "{}", report["took_ms"]);
    for row in rows(report) {
        assert_eq!(object_keys(row), ["class", "fault", "guard", "hop", "with", "without"]);
        for variant in ["with", "without"] {
            assert_eq!(object_keys(&row[variant]), ["broken", "calls", "received", "recognised", "states"]);
        }
    }
    for guard in report["guards"].as_array().unwrap() {
        assert_eq!(object_keys(guard), ["guard", "off", "shows_damage"]);
    }
}

#[test]
fn slow_a_single_hop_on_sqlite_needs_no_redis() {
    let report = run_drill(&["--store", "sqlite", "--hop", "worker", "--guarantee", "at_most_once"]);
    assert_eq!(report["store"], "sqlite");
    assert!(rows(&report).len() >= 4, "{report}");
    for row in rows(&report) {
        assert_eq!((&row["hop"], &row["class"]), (&"worker".into(), &"at_most_once".into()));
        assert_ne!(row["with"], row["without"], "{row}");
    }
    let run_seeded = || run_drill(&["--store", "sqlite", "--hop", "app", "--seed", "11"]);
    assert_eq!(run_seeded()["rows"], run_seeded()["rows"], "the same seed gives the same results");
    let table = drill_command(&["--store", "sqlite", "--hop", "api", "--seed", "3"]).output().unwrap();
    let table = String::from_utf8(table.stdout).unwrap();
    for part in ["Seed 3.", "crash right after the response", "P1: an acknowledged notification was lost"] {
        assert!(table.contains(part), "{part} in {table}");
    }
}

#[test]
fn an_existing_redis_is_left_unchanged() {
    let server = belfry_test_support::redis::RedisServer::start_default();
    let mut connection = server.connection();
    let () = connection.set("belfry:{0}:somebody's", "own").unwrap();
    let report = run_drill(&["--redis", &server.url(), "--hop", "balancer"]);
    assert_eq!(rows(&report).len(), 2);
    let remaining_keys: Vec<String> = connection.keys("*").unwrap();
    assert_eq!(remaining_keys, ["belfry:{0}:somebody's"]);
}

#[test]
fn an_existing_redis_is_left_unchanged_when_the_drill_is_terminated() {
    let server = belfry_test_support::redis::RedisServer::start_default();
    let key_count = || server.query::<u64>(&["DBSIZE"]);
    let mut child =
        drill_command(&["--redis", &server.url()]).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_until("the drill has started", TIMEOUT, || (key_count() > 0).then_some(()));
    signal::send(Pid::from_child(&child), Signal::TERM);
    let status = wait_with_progress("the drill exits", TIMEOUT, || child.try_wait().unwrap().ok_or_else(key_count));
    assert_eq!((status.code(), key_count()), (Some(1), 0));
}

#[test]
fn an_invalid_redis_url_is_a_usage_error() {
    for (url, expected_message) in [
        ("http://127.0.0.1:1", "--redis: expected redis://"),
        ("redis://:hunter2@127.0.0.1:1", "--redis: must not contain a password; use password_file"),
    ] {
        let output = drill_command(&["--redis", url]).output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(
            output.stdout.is_empty() && stderr.contains(expected_message) && !stderr.contains("hunter2"),
            "{stderr}"
        );
    }
}

#[test]
fn without_redis_the_error_says_how_to_get_one() {
    let folder = tempfile::tempdir().unwrap();
    let output =
        drill_command(&["--hop", "app"]).env("PATH", folder.path()).env("TMPDIR", folder.path()).output().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(
        ["apt install redis-server", "--redis URL", "--store sqlite"].iter().all(|hint| stderr.contains(hint)),
        "{stderr}"
    );
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "nothing is left behind");
    let bad_hop_output = drill_command(&["--hop", "pigeon"]).output().unwrap();
    let stderr = String::from_utf8(bad_hop_output.stderr).unwrap();
    assert!(
        bad_hop_output.status.code() == Some(2)
            && stderr.contains("app, balancer, api, queue, worker, provider, device"),
        "{stderr}"
    );
}

/// The switches that disable guards are in `belfry-drill`, and only the `drill` command may refer to that crate.
#[test]
fn guards_can_be_switched_off_in_a_drill_only() {
    fn find_references(folder: &Path, referencing_files: &mut BTreeSet<String>) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                find_references(&path, referencing_files);
            } else if std::fs::read_to_string(&path).is_ok_and(|text| text.contains("belfry_drill")) {
                referencing_files.insert(path.to_string_lossy().into_owned());
            }
        }
    }
    let mut referencing_files = BTreeSet::new();
    find_references(Path::new("src"), &mut referencing_files);
    assert!(
        referencing_files.iter().any(|path| path.starts_with("src/cli/drill/")),
        "the search missed the known references: {referencing_files:?}"
    );
    let references_outside_drill: Vec<&String> =
        referencing_files.iter().filter(|path| !path.starts_with("src/cli/drill/")).collect();
    // No other crate may depend on `belfry-drill`: see the dependency table in the tidy tests.
    assert_eq!(references_outside_drill, Vec::<&String>::new(), "serving code can reach the guard switches");
    let serve_source = std::fs::read_to_string("src/cli/serve.rs").unwrap();
    assert!(!serve_source.contains("drill"));
}
