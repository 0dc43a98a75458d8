//! Upgrade and rollback between two versions that share a store. `BELFRY_TEST_OLDER` is the path of the older binary
//! (see `scripts/check-upgrade`). The tests that need it are ignored by default.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::thread;

use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::wait::{wait_for_count, wait_until};
use rustix::process::Signal;
use serde_json::json;

use super::fleet::{GRACE_CONFIG, TIMEOUT, redis_config};
use crate::kill::load::{self, AcceptLedger, NodeEndpoint, intent_name, request_body};
use crate::kill::reconcile::reconcile;
use crate::kill::server::{Server, ServerDir};
use crate::kill::sink::SmtpSink;

const INTENTS_PER_STEP: usize = 40;

fn older_and_newer_binaries() -> (PathBuf, PathBuf) {
    let newer_binary = PathBuf::from(env!("CARGO_BIN_EXE_belfry"));
    (std::env::var_os("BELFRY_TEST_OLDER").expect("run scripts/check-upgrade").into(), newer_binary)
}

fn stop_gracefully(mut server: Server) {
    server.signal(Signal::TERM);
    assert_eq!(server.wait_for_exit(TIMEOUT).code(), Some(0));
}

/// The upgrade step that keeps a rollback possible.
fn keep_rollback(server_dir: &ServerDir) {
    let path = server_dir.folder().join("belfry.toml");
    let mut config: toml::Table = std::fs::read_to_string(&path).unwrap().parse().unwrap();
    config["store"].as_table_mut().unwrap().insert("keep_rollback".into(), true.into());
    std::fs::write(path, config.to_string()).unwrap();
}

/// Asserts that the server recognises these intents as duplicates, whichever version first accepted them.
fn assert_deduplicated(server: &Server, ledger: &AcceptLedger, intent_indexes: impl Iterator<Item = usize>) {
    let (mut client, notification_ids) = (server.client(), ledger.notification_ids());
    for intent_index in intent_indexes {
        let response =
            client.post("/v1/notifications", &intent_name(intent_index), &request_body(intent_index)).unwrap();
        assert!(response.head.contains("idempotency-replayed: true"), "{response:?}");
        assert_eq!(response.json()["id"], notification_ids[&intent_name(intent_index)]);
    }
}

/// Asserts that every intent was sent exactly once.
fn assert_all_sent_once(server: &Server, ledger: &AcceptLedger, sink: &SmtpSink, intent_count: usize) {
    let tally = reconcile(&mut server.client(), ledger, sink, intent_count);
    assert_eq!(
        (tally.duplicate_count, tally.accepted_count, sink.total_received()),
        (0, intent_count, intent_count),
        "{tally:?}"
    );
}

#[test]
#[ignore = "needs an older binary; run by scripts/check-upgrade"]
fn upgrade_and_rollback_of_two_redis_nodes_under_load_lose_and_duplicate_nothing() {
    let ((older_binary, newer_binary), store, sink, ledger) = (
        older_and_newer_binaries(),
        belfry_test_support::redis::RedisServer::start_default(),
        SmtpSink::start(),
        AcceptLedger::default(),
    );
    let server_dirs =
        [(); 2].map(|()| ServerDir::with_store(&redis_config(&store.url(), "ack"), sink.address, GRACE_CONFIG));
    let mut nodes = server_dirs.each_ref().map(|server_dir| Some(server_dir.start_program(&older_binary, &[])));
    server_dirs.iter().for_each(keep_rollback);
    let endpoints =
        nodes.each_ref().map(|node| NodeEndpoint::new(Mutex::new(node.as_ref().map(|server| server.address))));
    for (step, binary) in [&newer_binary, &newer_binary, &older_binary, &older_binary].into_iter().enumerate() {
        let (node_index, submitted_before) = (step % 2, step * INTENTS_PER_STEP);
        thread::scope(|scope| {
            scope.spawn(|| {
                load::send_round_robin(&endpoints, &ledger, submitted_before..submitted_before + INTENTS_PER_STEP)
            });
            wait_for_count("some are accepted", TIMEOUT, submitted_before + INTENTS_PER_STEP / 3, || {
                ledger.accepted_count()
            });
            *endpoints[node_index].lock().unwrap() = None;
            stop_gracefully(nodes[node_index].take().unwrap());
            let node = nodes[node_index].insert(server_dirs[node_index].start_program(binary, &[]));
            *endpoints[node_index].lock().unwrap() = Some(node.address);
        });
        nodes
            .iter()
            .flatten()
            .for_each(|node| assert_deduplicated(node, &ledger, (0..submitted_before + INTENTS_PER_STEP).step_by(7)));
    }
    assert_all_sent_once(nodes[0].as_ref().unwrap(), &ledger, &sink, 4 * INTENTS_PER_STEP);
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
#[ignore = "needs an older binary; run by scripts/check-upgrade"]
fn sqlite_upgrade_keeps_queued_deliveries_and_rollback_requires_the_same_schema_version() {
    let ((older_binary, newer_binary), sink, ledger) =
        (older_and_newer_binaries(), SmtpSink::start(), AcceptLedger::default());
    let server_dir = ServerDir::new(sink.address, "");
    accept_while_paused(&server_dir, &older_binary, &ledger);
    keep_rollback(&server_dir);
    let initial_schema_version = bump_schema_version(&server_dir, 0);
    resume_and_send_queued(&server_dir, &newer_binary, &ledger, &sink);
    if bump_schema_version(&server_dir, 0) == initial_schema_version {
        accept_while_paused(&server_dir, &newer_binary, &ledger);
        resume_and_send_queued(&server_dir, &older_binary, &ledger, &sink);
        bump_schema_version(&server_dir, 1);
    } else {
        println!("the schema version has changed since {initial_schema_version}: a rollback requires a backup");
    }
    assert_newer_file_is_refused(&server_dir, &older_binary);
}

#[test]
fn smoke_a_sqlite_file_with_a_newer_schema_version_is_refused_and_unchanged() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, "");
    stop_gracefully(server_dir.start());
    bump_schema_version(&server_dir, 2);
    assert_newer_file_is_refused(&server_dir, Path::new(env!("CARGO_BIN_EXE_belfry")));
}

fn assert_newer_file_is_refused(server_dir: &ServerDir, binary: &Path) {
    let read_database = || std::fs::read(server_dir.folder().join("store/belfry.db")).unwrap();
    let database_before = read_database();
    let mut serve_command = std::process::Command::new(binary);
    let serve_output =
        serve_command.args(["serve", "--config", "belfry.toml"]).current_dir(server_dir.folder()).output().unwrap();
    let stderr = String::from_utf8_lossy(&serve_output.stderr);
    assert!(!serve_output.status.success() && stderr.contains("was written by a newer"), "{stderr}");
    assert!(read_database() == database_before, "the file is unchanged");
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
#[ignore = "needs an older binary; run by scripts/check-upgrade"]
fn each_version_uses_the_resources_and_triggers_that_the_other_wrote_to_one_redis() {
    let (older_binary, newer_binary) = older_and_newer_binaries();
    let store = belfry_test_support::redis::RedisServer::start_default();
    let sink = SmtpSink::start();
    let [writer_dir, worker_dir] =
        [(); 2].map(|()| ServerDir::with_store(&redis_config(&store.url(), "ack"), sink.address, GRACE_CONFIG));
    for (name, writer_binary, worker_binary) in
        [("forward", &older_binary, &newer_binary), ("back", &newer_binary, &older_binary)]
    {
        // The writer runs no workers, so only the other version can run the workflow and send.
        let writer = writer_dir.start_program(writer_binary, &["--roles", "api"]);
        let paths = write_resources(&writer, name);
        let worker = worker_dir.start_program(worker_binary, &[]);
        for path in &paths {
            assert_eq!(worker.client().get(path).unwrap().status, 200, "{path}");
        }
        let trigger = json!({"to": {"recipients": [name]}, "brand": name});
        let [first, duplicate] = [&writer, &worker]
            .map(|node| node.client().post(&format!("/v1/workflows/{name}/trigger"), name, &trigger).unwrap());
        assert!(duplicate.head.contains("idempotency-replayed: true"), "{first:?} {duplicate:?}");
        for state in ["suppressed", "accepted"] {
            let filter = json!({"recipient": name, "state": state});
            wait_until(&format!("a notification is {state}"), TIMEOUT, || {
                writer.client().post("/v1/notifications/search", name, &filter).unwrap().json()["data"].get(0).cloned()
            });
        }
        assert_eq!(writer.client().get(&format!("/v1/recipients/{name}/runs")).unwrap().status, 200);
        write_resources(&worker, name);
        [writer, worker].into_iter().for_each(stop_gracefully);
        let emails = sink.received_emails(name);
        assert_eq!(emails.len(), 1, "{name}");
        assert!(emails[0].text.contains("Sent by Acme"), "{}", emails[0].text);
    }
}

#[test]
#[ignore = "needs an older binary; run by scripts/check-upgrade"]
fn both_versions_share_an_inbox() {
    let (older_binary, newer_binary) = older_and_newer_binaries();
    let store = belfry_test_support::redis::RedisServer::start_default();
    let sink = SmtpSink::start();
    let config = format!("{GRACE_CONFIG}\n[channels.inbox]\nproviders = ['bell']\n[providers.bell]\nkind = 'inbox'\n");
    let dirs = [(); 2].map(|()| ServerDir::with_store(&redis_config(&store.url(), "ack"), sink.address, &config));
    let nodes = [dirs[0].start_program(&older_binary, &[]), dirs[1].start_program(&newer_binary, &[])];
    let request = json!({"class": "receipt", "to": {"recipient": "ann"}, "channels": ["inbox"], "content": {"push": {"title": "Hi"}}});
    for index in 0..2 {
        nodes[index].client().post("/v1/notifications", &intent_name(index), &request).unwrap();
        wait_until("the other version shows the message", TIMEOUT, || {
            (nodes[1 - index].client().get("/v1/inbox/ann").unwrap().json()["unread"] == index + 1).then_some(())
        });
    }
    for node in nodes {
        assert_eq!(node.client().get("/v1/inbox/ann/counts").unwrap().json()["unread"], 2);
        stop_gracefully(node);
    }
}
