//! Tests the `restored` command, with and without a running server that owns the store.

use std::path::Path;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use rustix::process::Signal;
use serde_json::Value;

use super::run;
use super::server_process::ServerProcess;

const TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn run_json(dir: &Path, args: &[&str]) -> Value {
    let output = run(dir, &[args, &["--output", "json"]].concat(), &[]);
    assert_eq!(output.code, 0, "{args:?}: {output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

pub(super) fn send(dir: &Path, class: &str, extra_args: &[&str]) -> String {
    let args = ["send", "--class", class, "--to", "ada@example.com", "--subject", "Hello", "--text", "It works."];
    run_json(dir, &[&args, extra_args].concat())["notification"]["id"].as_str().unwrap().to_owned()
}

pub(super) fn stop_and_read_log(server: ServerProcess) -> String {
    server.signal(Signal::TERM);
    let (status, log) = server.wait_for_exit();
    assert!(status.success(), "{log}");
    log
}

/// Creates a store with three unclaimed deliveries that became due while no server was running.
fn create_store_with_overdue_deliveries(dir: &Path) {
    // On a busy machine the deliveries can become due before the server has stopped. Then start again, with more time.
    for lead_seconds in [2, 8, 25] {
        let server = ServerProcess::start(dir, &["--port", "0"], &[]);
        let due_at = jiff::Timestamp::now().saturating_add(jiff::SignedDuration::from_secs(lead_seconds)).unwrap();
        let send_at = due_at.to_string();
        let id = send(dir, "receipt", &["--send-at", &send_at]);
        for _ in 0..2 {
            send(dir, "marketing", &["--send-at", &send_at]);
        }
        let status = run_json(dir, &["status", &id]);
        stop_and_read_log(server);
        if jiff::Timestamp::now() < due_at {
            assert_eq!(status["state"], "scheduled");
            return wait_until("the deliveries become due", TIMEOUT, || {
                (jiff::Timestamp::now() > due_at).then_some(())
            });
        }
        std::fs::remove_dir_all(dir.join(".belfry")).unwrap();
    }
    panic!("the server never stopped before the deliveries were due");
}

#[test]
fn slow_held_deliveries_are_listed_cancelled_and_released() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    create_store_with_overdue_deliveries(dir);
    let server = ServerProcess::start(dir, &["--port", "0", "--after-restore"], &[]);

    // With a running server, the command uses its API.
    let summary_output = run(dir, &["restored"], &[]);
    assert_eq!(summary_output.code, 0, "{summary_output:?}");
    assert!(
        summary_output.stdout.starts_with("3 deliveries held: due before the store was restored at 2"),
        "{summary_output:?}"
    );
    let has_row = |cells: [&str; 4]| summary_output.stdout.lines().any(|line| line.split_whitespace().eq(cells));
    assert!(has_row(["marketing", "email", "2", "0"]) && has_row(["receipt", "email", "1", "0"]), "{summary_output:?}");
    let id = run_json(dir, &["restored"])["sample"][0]["id"].as_str().unwrap().to_owned();
    let status = run(dir, &["status", &id], &[]);
    assert!(status.stdout.contains("On hold: the store was restored"), "{status:?}");
    let server_status_output = run(dir, &["status"], &[]);
    assert!(
        server_status_output.code == 0 && server_status_output.stdout.contains("see belfry restored"),
        "{server_status_output:?}"
    );
    let doctor_output = run(dir, &["doctor"], &[]);
    assert!(doctor_output.code == 3 && doctor_output.stdout.contains("`belfry restored`"), "{doctor_output:?}");
    assert_unconfirmed_and_invalid_requests_change_nothing(dir);
    let log = stop_and_read_log(server);
    assert!(log.contains("held_after_restore") && log.contains("changes_undone"), "{log}");

    // With no server running, the command opens the store directly.
    let doctor_output = run(dir, &["doctor"], &[]);
    assert!(doctor_output.code == 3 && doctor_output.stdout.contains("`belfry restored`"), "{doctor_output:?}");
    let cancel_output = run(dir, &["restored", "cancel", "--class", "marketing"], &[]);
    assert_eq!(cancel_output.stdout, "2 deliveries cancelled; 1 of other classes still held\n", "{cancel_output:?}");
    let config_args = ["--config", "our shop.toml"];
    std::fs::write(dir.join(config_args[1]), "").unwrap();
    let summary_output = run(dir, &[&["restored"][..], &config_args].concat(), &[]);
    assert!(
        summary_output.stdout.contains("belfry restored release --yes --config 'our shop.toml'\n"),
        "{summary_output:?}"
    );
    assert!(
        summary_output.stdout.contains("belfry restored cancel --class receipt --config 'our shop.toml'\n"),
        "{summary_output:?}"
    );
    let release_output = run(dir, &["restored", "release", "--yes"], &[]);
    assert_eq!(
        release_output.stdout, "1 delivery released: sending starts as soon as a worker is running\n",
        "{release_output:?}"
    );
    let second_release = run(dir, &["restored", "release", "--yes"], &[]);
    assert!(
        second_release.code == 0 && second_release.stdout.starts_with("No deliveries are held"),
        "{second_release:?}"
    );

    let server = ServerProcess::start(dir, &["--port", "0"], &[]);
    let count_in_state =
        |state: &str| run_json(dir, &["find", "--state", state])["data"].as_array().map_or(0, Vec::len);
    wait_until("the receipt is sent", TIMEOUT, || (count_in_state("accepted") == 1).then_some(()));
    assert_eq!(count_in_state("cancelled"), 2);
    drop(server);
}

fn assert_unconfirmed_and_invalid_requests_change_nothing(dir: &Path) {
    let unconfirmed_release = run(dir, &["restored", "release"], &[]);
    assert!(
        unconfirmed_release.code == 2
            && unconfirmed_release.stderr.contains("3 deliveries held")
            && unconfirmed_release.stderr.contains("--yes"),
        "{unconfirmed_release:?}"
    );
    let unconfirmed_cancel = run(dir, &["restored", "cancel"], &[]);
    assert!(
        unconfirmed_cancel.code == 2
            && unconfirmed_cancel.stderr.contains("3 deliveries held")
            && unconfirmed_cancel.stderr.contains("--yes"),
        "{unconfirmed_cancel:?}"
    );
    let unknown_class_output = run(dir, &["restored", "cancel", "--class", "marketting"], &[]);
    assert!(
        unknown_class_output.code == 2 && unknown_class_output.stderr.contains("unknown class \"marketting\""),
        "{unknown_class_output:?}"
    );
    assert!(
        unknown_class_output.stderr.contains("classes with held deliveries: marketing, receipt;"),
        "{unknown_class_output:?}"
    );
    assert!(unknown_class_output.stderr.contains("configured classes: code, digest"), "{unknown_class_output:?}");
    assert_eq!(run_json(dir, &["restored"])["held"], 3, "nothing is cancelled without confirmation");
}

#[test]
fn slow_json_output_of_cancel_and_release_matches_the_api() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    create_store_with_overdue_deliveries(dir);
    let server = ServerProcess::start(dir, &["--port", "0", "--after-restore"], &[]);
    let cancel_report = run_json(dir, &["restored", "cancel", "--yes"]);
    assert_eq!((&cancel_report["cancelled"], &cancel_report["left"]), (&3.into(), &0.into()), "{cancel_report}");
    let release_report = run_json(dir, &["restored", "release", "--yes"]);
    assert_eq!(
        (&release_report["released"], &release_report["deliveries"]),
        (&true.into(), &0.into()),
        "{release_report}"
    );
    drop(server);
}

#[test]
fn after_restore_is_rejected_for_an_ephemeral_store() {
    let dir = tempfile::tempdir().unwrap();
    let output = run(dir.path(), &["serve", "--ephemeral", "--after-restore"], &[]);
    assert!(output.code == 2 && output.stderr.contains("--after-restore"), "{output:?}");
    let no_store_output = run(dir.path(), &["restored"], &[]);
    assert!(no_store_output.code == 1 && no_store_output.stderr.contains("no store exists at"), "{no_store_output:?}");
}
