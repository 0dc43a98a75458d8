//! An empty Redis beside a history database that is in use.

use std::fs::{self, File};
use std::process::Stdio;

use belfry_test_support::ports::free_ports;
use belfry_test_support::wait::wait_until;
use serde_json::json;

use super::failures::back_up;
use super::{Installation, TIMEOUT, email_to};
use crate::cli::belfry_command;
use crate::cli::startup::ChildGuard;

const REFUSAL: &str = "the store is empty, but the history database is in use";

/// Starts a node with the installation's configuration, and asserts that it waits for `reason`.
fn assert_start_waits(app: &Installation, reason: &str) {
    let [port] = free_ports();
    let log_path = app.server.dir.path().join("log");
    let mut command =
        belfry_command(app.server.dir.path(), &["serve", "--config", "belfry.toml", "--port", &port.to_string()], &[]);
    command.stdout(Stdio::null()).stderr(File::create(&log_path).unwrap());
    let _node = ChildGuard(command.spawn().unwrap());
    wait_until(reason, TIMEOUT, || fs::read_to_string(&log_path).unwrap().contains(reason).then_some(()));
    app.server.runtime.block_on(async {
        let response = reqwest::get(format!("http://127.0.0.1:{port}/readyz")).await.unwrap();
        assert_eq!(response.status(), 503);
        assert!(response.text().await.unwrap().contains(reason));
    });
}

#[test]
fn smoke_nodes_refuse_an_empty_store_until_a_backup_is_restored() {
    let mut app = Installation::start();
    let restore = back_up(&app.redis);
    app.enable_history("");
    app.server.post("/v1/suppressions", "-", &json!({"channel": "email", "address": "ann@example.com"}));
    app.send("first", &email_to("bob", ""));
    app.wait_until_all_moved();
    wait_until("the change is copied", TIMEOUT, || {
        (app.postgres.sql("SELECT count(*) FROM belfry_changes") == "1").then_some(())
    });

    app.redis.query::<()>(&["FLUSHALL"]);
    let request = email_to("ann", "");
    assert_eq!(app.server.call("POST", "/v1/notifications", Some("second"), Some(&request)).0, 503);
    wait_until("the running node says why it is not ready", TIMEOUT, || {
        let (status, readiness) = app.server.call("GET", "/readyz?verbose", None, None);
        (status == 503 && readiness.to_string().contains(REFUSAL)).then_some(())
    });
    app.server.stop();
    assert_start_waits(&app, REFUSAL);

    // This time no running node puts the installation's secret back.
    app.redis.query::<()>(&["FLUSHALL"]);
    app.postgres.stop();
    assert_start_waits(&app, "cannot tell whether the store is new");
    app.postgres.restart();
    assert_start_waits(&app, REFUSAL);

    restore(&app.redis);
    app.server.restart_after_restore(&format!("[history]\nurl = '{}'\n", app.postgres.url()));
    assert_eq!(app.send("second", &request)["state"], "suppressed");
}
