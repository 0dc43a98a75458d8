//! An upgrade from the last release, with every node stopped. `BELFRY_TEST_OLDER` is the path of the older binary,
//! which `scripts/test` builds, and `scripts/check-upgrade` is given.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;
use serde_json::json;

use super::fleet::{GRACE_CONFIG, TIMEOUT, redis_config};
use crate::kill::load::{self, AcceptLedger, intent_name, request_body};
use crate::kill::reconcile::reconcile;
use crate::kill::server::{Server, ServerDir};
use crate::kill::sink::SmtpSink;

const INTENTS_PER_STEP: usize = 40;

pub(crate) fn older_and_newer_binaries() -> (PathBuf, PathBuf) {
    let newer_binary = PathBuf::from(env!("CARGO_BIN_EXE_belfry"));
    (std::env::var_os("BELFRY_TEST_OLDER").expect("run scripts/test or scripts/check-upgrade").into(), newer_binary)
}

pub(super) fn stop_gracefully(mut server: Server) {
    server.signal(Signal::TERM);
    assert_eq!(server.wait_for_exit(TIMEOUT).code(), Some(0));
}

/// Asserts that the server recognises these intents as duplicates, whichever version first accepted them.
pub(super) fn assert_deduplicated(server: &Server, ledger: &AcceptLedger, intent_indexes: impl Iterator<Item = usize>) {
    let (mut client, notification_ids) = (server.client(), ledger.notification_ids());
    for intent_index in intent_indexes {
        let response =
            client.post("/v1/notifications", &intent_name(intent_index), &request_body(intent_index)).unwrap();
        assert!(response.head.contains("idempotency-replayed: true"), "{response:?}");
        assert_eq!(response.json()["id"], notification_ids[&intent_name(intent_index)]);
    }
}

/// Asserts that every intent was sent exactly once.
pub(super) fn assert_all_sent_once(server: &Server, ledger: &AcceptLedger, sink: &SmtpSink, intent_count: usize) {
    let tally = reconcile(&mut server.client(), ledger, sink, intent_count);
    assert_eq!(
        (tally.duplicate_count, tally.accepted_count, sink.total_received()),
        (0, intent_count, intent_count),
        "{tally:?}"
    );
}

/// Runs `binary` until it has accepted the next batch of intents. A pause leaves them queued for the next process.
fn accept_while_paused(server_dir: &ServerDir, binary: &Path, ledger: &AcceptLedger) {
    let (server, submitted_before) = (server_dir.start_program(binary, &[]), ledger.accepted_count());
    assert_deduplicated(&server, ledger, 0..submitted_before);
    // With an earlier pause's key, the request would be a repeat and pause nothing.
    let key = format!("pause-{submitted_before}");
    assert!(server.client().post("/v1/pauses", &key, &json!({"what": "all"})).unwrap().status < 300);
    load::send(
        &Arc::new(Mutex::new(Some(server.address))),
        ledger,
        submitted_before..submitted_before + INTENTS_PER_STEP,
    );
    stop_gracefully(server);
}

fn resume_and_send_queued(server_dir: &ServerDir, binary: &Path, ledger: &AcceptLedger, sink: &SmtpSink) {
    let server = server_dir.start_program(binary, &[]);
    assert_eq!(sink.total_received(), ledger.accepted_count() - INTENTS_PER_STEP, "the pause is still active");
    assert_deduplicated(&server, ledger, 0..ledger.accepted_count());
    let mut resume_command = std::process::Command::new(binary);
    resume_command.args(["pauses", "resume", "all", "--config", "belfry.toml"]).current_dir(server_dir.folder());
    stdout_of(resume_command.env("BELFRY_BOOTSTRAP_KEY", crate::kill::server::KEY));
    assert_all_sent_once(&server, ledger, sink, ledger.accepted_count());
    stop_gracefully(server);
}

/// Adds `increment` to the SQLite file's schema version and returns the result.
fn bump_schema_version(server_dir: &ServerDir, increment: u8) -> String {
    let script = "import sqlite3, sys; it = sqlite3.connect(sys.argv[1])\n\
                layout = it.execute('pragma user_version').fetchone()[0] + int(sys.argv[2])\n\
                it.execute(f'pragma user_version = {layout}'); it.close(); print(layout)";
    stdout_of(python(script).arg(server_dir.folder().join("store/belfry.db")).arg(increment.to_string()))
}

#[test]
fn a_sqlite_upgrade_keeps_queued_deliveries_and_its_backup_is_the_way_back() {
    let (older_binary, newer_binary) = older_and_newer_binaries();
    let sink = SmtpSink::start();
    let ledger = AcceptLedger::default();
    let server_dir = ServerDir::new(sink.address, "");
    accept_while_paused(&server_dir, &older_binary, &ledger);
    resume_and_send_queued(&server_dir, &newer_binary, &ledger, &sink);
    assert_newer_file_is_refused(&server_dir, &older_binary);

    let mut restore = std::process::Command::new(&older_binary);
    restore.args(["store", "restore", "store/belfry.db.before-upgrade", "--config", "belfry.toml"]);
    stdout_of(restore.current_dir(server_dir.folder()));
    assert_deduplicated(&server_dir.start_program(&older_binary, &[]), &ledger, 0..INTENTS_PER_STEP);
}

#[test]
fn smoke_a_sqlite_file_with_a_newer_schema_version_is_refused_and_unchanged() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, "");
    stop_gracefully(server_dir.start());
    bump_schema_version(&server_dir, 2);
    let read_database = || std::fs::read(server_dir.folder().join("store/belfry.db")).unwrap();
    let database_before = read_database();
    assert_newer_file_is_refused(&server_dir, Path::new(env!("CARGO_BIN_EXE_belfry")));
    assert!(read_database() == database_before, "the file is unchanged");
}

fn assert_newer_file_is_refused(server_dir: &ServerDir, binary: &Path) {
    let mut serve_command = std::process::Command::new(binary);
    let serve_output =
        serve_command.args(["serve", "--config", "belfry.toml"]).current_dir(server_dir.folder()).output().unwrap();
    let stderr = String::from_utf8_lossy(&serve_output.stderr);
    assert!(!serve_output.status.success() && stderr.contains("was written by a newer"), "{stderr}");
}

/// Stores a profile, preferences, a brand, a template and a workflow called `name`, and returns their paths.
fn write_resources(server: &Server, name: &str) -> [String; 5] {
    let files = json!({"meta.toml": "description = 'A note'\nchannels = ['email']\nlocale = 'en'\n",
        "subject.txt": name, "text.txt": "Sent by {{ belfry.brand.name }}"});
    let steps = json!([
        {"name": "wait", "delay": "1s"},
        {"name": "collect", "batch": {"window": "1s"}},
        {"name": "offer", "send": {"template": name, "channels": ["email"], "class": "marketing"}},
        {"name": "mail", "if": "recipient.attributes.plan == 'pro'", "send": {"template": name, "channels": ["email"]}},
    ]);
    let resources = [
        ("recipients", json!({"email": format!("{name}@example.com"), "attributes": {"plan": "pro"}})),
        ("preferences", json!({"categories": {"marketing": {"all": false}}})),
        ("brands", json!({"name": "Acme", "color": "#0f766e"})),
        ("templates", json!({"files": files})),
        ("workflows", json!({"class": "receipt", "steps": steps})),
    ];
    resources.map(|(kind, body)| {
        let path = format!("/v1/{kind}/{name}");
        let mut response = server.client().put_json(&path, &body).unwrap();
        if kind == "templates" {
            let version = json!({"version": response.json()["version"]});
            response = server.client().post(&format!("{path}/publish"), name, &version).unwrap();
        }
        assert!(response.status < 300, "{path}: {response:?}");
        path
    })
}

#[test]
fn a_trigger_that_the_last_release_accepted_runs_with_its_resources() {
    let (older_binary, newer_binary) = older_and_newer_binaries();
    let store = belfry_test_support::redis::RedisServer::start_default();
    let sink = SmtpSink::start();
    let server_dir = ServerDir::with_store(&redis_config(&store.url(), "ack"), sink.address, GRACE_CONFIG);
    let name = "acme";
    let trigger = |node: &Server| {
        let body = json!({"to": {"recipients": [name]}, "brand": name});
        node.client().post(&format!("/v1/workflows/{name}/trigger"), name, &body).unwrap()
    };
    // The older node runs no workers, so only the newer one can run the workflow and send.
    let older = server_dir.start_program(&older_binary, &["--roles", "api"]);
    let paths = write_resources(&older, name);
    assert_eq!(trigger(&older).status, 202);
    stop_gracefully(older);

    let newer = server_dir.start_program(&newer_binary, &[]);
    for path in &paths {
        assert_eq!(newer.client().get(path).unwrap().status, 200, "{path}");
    }
    assert!(trigger(&newer).head.contains("idempotency-replayed: true"));
    for state in ["suppressed", "accepted"] {
        let filter = json!({"recipient": name, "state": state});
        wait_until(&format!("a notification is {state}"), TIMEOUT, || {
            newer.client().post("/v1/notifications/search", name, &filter).unwrap().json()["data"].get(0).cloned()
        });
    }
    stop_gracefully(newer);
    let emails = sink.received_emails(name);
    assert!(matches!(&emails[..], [email] if email.text.contains("Sent by Acme")), "{emails:?}");
}
