//! Restoring a store from a backup: messages sent between the backup and the restore are not sent again until an
//! operator has reviewed them.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use belfry_test_support::redis::RedisServer as Redis;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::http::Client;
use super::server::{KEY, Server, ServerDir};
use super::sink::{Phase, SmtpSink};

const TIMEOUT: Duration = Duration::from_secs(30);
const RECEIPT_COUNT: usize = 4;
const NOTICE_COUNT: usize = 3;
/// An at-least-once class like `receipt`, so that an unknown outcome never ends a delivery unnoticed.
const NOTICE_CLASS_CONFIG: &str =
    "[classes.notice]\nguarantee = \"at_least_once\"\nlease = \"1s\"\nbudget_exempt = true\n";
const TOTAL_COUNT: usize = RECEIPT_COUNT + NOTICE_COUNT;

fn email_request(order_index: usize) -> Value {
    let class = if order_index < RECEIPT_COUNT { "receipt" } else { "notice" };
    json!({
        "class": class,
        "to": { "email": format!("customer{order_index}@example.com") },
        "channels": ["email"],
        "content": { "subject": format!("order-{order_index}"), "text": "It has left our warehouse." },
    })
}

fn submit_order(client: &mut Client, order_index: usize) -> String {
    let response = client.post("/v1/notifications", &format!("k{order_index}"), &email_request(order_index)).unwrap();
    assert_eq!(response.status, 202, "{response:?}");
    response.json()["id"].as_str().unwrap().to_owned()
}

fn get_delivery(client: &mut Client, id: &str) -> Value {
    client.get(&format!("/v1/notifications/{id}")).unwrap().json()["deliveries"][0].clone()
}

#[track_caller]
fn wait_for_state(client: &mut Client, id: &str, state: &str) {
    wait_until(state, TIMEOUT, || (get_delivery(client, id)["state"] == state).then_some(()));
}

/// Runs `belfry restored` against the server and returns its JSON output.
fn run_restored_command(server_dir: &ServerDir, server: &Server, args: &[&str]) -> Value {
    let output = Command::new(env!("CARGO_BIN_EXE_belfry"))
        .args([&["restored"], args, &["--config", "belfry.toml", "--output", "json"]].concat())
        .args(["--server", &format!("http://{}", server.address)])
        .current_dir(server_dir.folder())
        .env("BELFRY_BOOTSTRAP_KEY", KEY)
        .env("BELFRY_API_KEY", KEY)
        .output()
        .unwrap();
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Runs the whole scenario from accept to release. The backup and restore callbacks are called while no server is
/// running.
fn run_restore_scenario(server_dir: &ServerDir, sink: &SmtpSink, back_up: impl FnOnce(), restore: impl FnOnce()) {
    let ids = accept_back_up_and_send(server_dir, sink, back_up);
    let sent_before_restore = sink.total_received();
    restore();
    let hold_info = assert_held_on_start(server_dir, sink, &ids);
    assert_eq!(sink.total_received(), sent_before_restore + 1, "only the new notification was sent");
    assert_hold_survives_restarts(server_dir, &hold_info);
    assert_eq!(sink.total_received(), sent_before_restore + 3);
    cancel_and_release(server_dir, sink, &ids);
    assert!(server_dir.log().contains("held_after_restore") && server_dir.log().contains("hold_released"));
}

fn accept_back_up_and_send(server_dir: &ServerDir, sink: &SmtpSink, back_up: impl FnOnce()) -> Vec<String> {
    // The provider is stalled: when the backup is made, some deliveries are being sent and the others are queued.
    sink.withhold_replies(Phase::Greeting);
    let server = server_dir.start();
    let mut client = server.client();
    let ids: Vec<String> = (0..TOTAL_COUNT).map(|order_index| submit_order(&mut client, order_index)).collect();
    wait_until("a call is in flight", TIMEOUT, || (sink.waiting_count() > 0).then_some(()));
    server.kill();
    back_up();
    // The provider recovers and everything is sent; the restore then loses all of that progress.
    sink.release_replies();
    let server = server_dir.start();
    let mut client = server.client();
    for id in &ids {
        wait_for_state(&mut client, id, "accepted");
    }
    server.kill();
    ids
}

/// Asserts that the first start after the restore holds the old deliveries. Returns the output of `belfry restored`.
fn assert_held_on_start(server_dir: &ServerDir, sink: &SmtpSink, ids: &[String]) -> Value {
    let sent_before = sink.total_received();
    let server = server_dir.start_with(&["--after-restore"]);
    let mut client = server.client();
    for id in ids {
        // Deliveries that were being sent are reclaimed from their dead worker and held too.
        let queued_delivery = wait_until("the delivery is queued", TIMEOUT, || {
            let delivery = get_delivery(&mut client, id);
            (delivery["state"] == "queued").then_some(delivery)
        });
        let reason = queued_delivery["reason"].as_str().unwrap();
        assert!(reason.starts_with("On hold: the store was restored from a backup at 2"), "{reason}");
        assert!(reason.contains("belfry restored"), "{reason}");
    }
    // New notifications are sent while the old ones stay held.
    let new_id = submit_order(&mut client, TOTAL_COUNT);
    wait_for_state(&mut client, &new_id, "accepted");
    assert_eq!(sink.total_received(), sent_before + 1);
    let readiness = client.get("/readyz?verbose").unwrap();
    assert!(
        readiness.status == 200
            && readiness.body.contains("deliveries that were due before the store was restored are on hold")
    );
    wait_until("the metric reports the held count", TIMEOUT, || {
        let metrics = client.get("/metrics").unwrap().body;
        metrics.lines().any(|line| line == format!("belfry_held_after_restore {TOTAL_COUNT}")).then_some(())
    });
    let hold_info = run_restored_command(server_dir, &server, &[]);
    assert_eq!(hold_info["held"], TOTAL_COUNT, "{hold_info}");
    server.kill();
    hold_info
}

/// Asserts that restarts with and without `--after-restore` leave the hold unchanged.
fn assert_hold_survives_restarts(server_dir: &ServerDir, hold_info: &Value) {
    for extra_args in [&[][..], &["--after-restore"]] {
        let server = server_dir.start_with(extra_args);
        let mut client = server.client();
        let current_hold_info = run_restored_command(server_dir, &server, &[]);
        assert_eq!(
            (&current_hold_info["restored_at"], &current_hold_info["held"]),
            (&hold_info["restored_at"], &hold_info["held"]),
            "{current_hold_info}"
        );
        let id = submit_order(&mut client, TOTAL_COUNT + 1 + extra_args.len());
        wait_for_state(&mut client, &id, "accepted");
        server.kill();
    }
}

fn cancel_and_release(server_dir: &ServerDir, sink: &SmtpSink, ids: &[String]) {
    let server = server_dir.start();
    let mut client = server.client();
    let cancel_report =
        run_restored_command(server_dir, &server, &["cancel", "--class", "notice", "--reason", "They have it."]);
    assert_eq!(
        (&cancel_report["cancelled"], &cancel_report["left"]),
        (&json!(NOTICE_COUNT), &json!(RECEIPT_COUNT)),
        "{cancel_report}"
    );
    let release_report = run_restored_command(server_dir, &server, &["release", "--yes"]);
    assert_eq!(
        (&release_report["released"], &release_report["deliveries"]),
        (&true.into(), &RECEIPT_COUNT.into()),
        "{release_report}"
    );
    for (order_index, id) in ids.iter().enumerate() {
        let expected_state = if order_index < RECEIPT_COUNT { "accepted" } else { "cancelled" };
        wait_for_state(&mut client, id, expected_state);
        let copies = sink.received_emails(&format!("order-{order_index}"));
        // One copy was sent before the restore, and a second if the operator released the delivery.
        assert_eq!(copies.len(), if order_index < RECEIPT_COUNT { 2 } else { 1 }, "order-{order_index}");
        assert!(copies.windows(2).all(|pair| pair[0].message_id == pair[1].message_id), "the same message");
    }
    let cancelled_delivery = get_delivery(&mut client, &ids[TOTAL_COUNT - 1]);
    assert!(cancelled_delivery["reason"].as_str().unwrap().contains("They have it."), "{cancelled_delivery}");
    assert_eq!(run_restored_command(server_dir, &server, &[])["held"], 0);
    assert_eq!(
        run_restored_command(server_dir, &server, &["release", "--yes"])["held"],
        0,
        "a second release does nothing"
    );
}

fn copy_dir(from: &Path, to: &Path) {
    fs::remove_dir_all(to).ok();
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
}

#[test]
fn smoke_a_restored_sqlite_file_sends_nothing_twice_before_an_operator_decides() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, NOTICE_CLASS_CONFIG);
    let (store, backup) = (server_dir.folder().join("store"), server_dir.folder().join("backup"));
    run_restore_scenario(&server_dir, &sink, || copy_dir(&store, &backup), || copy_dir(&backup, &store));
}

#[test]
fn a_restored_redis_sends_nothing_twice_before_an_operator_decides() {
    let redis = std::cell::RefCell::new(Redis::start_default());
    let sink = SmtpSink::start();
    let url = redis.borrow().url();
    let server_dir = ServerDir::with_store(
        &format!("[store]\nkind = \"redis\"\n[store.redis]\nurl = \"{url}\"\n"),
        sink.address,
        NOTICE_CLASS_CONFIG,
    );
    let dump_path = redis.borrow().folder().join("dump.rdb");
    let backup_path = server_dir.folder().join("backup.rdb");
    let back_up = || {
        let () = redis.borrow().query(&["SAVE"]);
        fs::copy(&dump_path, &backup_path).unwrap();
    };
    let restore = || {
        let mut redis = redis.borrow_mut();
        redis.kill();
        fs::copy(&backup_path, &dump_path).unwrap();
        redis.restart();
    };
    run_restore_scenario(&server_dir, &sink, back_up, restore);
}
