//! No record is purged before it has been archived.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use belfry::config::{Config, ConfigSources};
use belfry_brokers::files::{FileSink, RotationPolicy};
use belfry_core::ports::events::{EventSink as _, OutboundEvent};
use belfry_core::system::SystemClock;
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{TIMEOUT, email_request, record_exists, with_field};
use crate::concurrently::for_each_concurrently;
use crate::server::{LiveServer, on_two_nodes};

/// Configuration that purges records quickly. Its first key is appended to the `[engine]` section.
const FAST_PURGE_CONFIG: &str = "purge_interval = '100ms'\n[retention]\nrecord = '1s'\n";

fn list_files(folder: &Path, suffix: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    BTreeSet::from_iter(paths.filter(|path| path.to_string_lossy().ends_with(suffix))).into_iter().collect()
}

/// Decompresses the files with `gzip` itself, which rejects truncated files, and returns their lines.
fn read_gzip_lines(files: &[PathBuf]) -> Vec<String> {
    let output = Command::new("gzip").arg("-dc").args(files).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

pub(super) fn archived_records(folder: &Path) -> Vec<Value> {
    wait_until("all files are closed", TIMEOUT, || list_files(folder, ".open").is_empty().then_some(()));
    read_gzip_lines(&list_files(folder, ".jsonl.gz")).iter().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn slow_records_are_purged_only_after_the_archive_becomes_writable() {
    let redis = RedisServer::start_default();
    let store_configs = [None, Some(redis.store_config())];
    for_each_concurrently(store_configs, |store_config| {
        let config = format!("{FAST_PURGE_CONFIG}[archive]\npath = '{{dir}}/archive'\nrotate_after = '1s'\n");
        let block_archive_dir = |dir: &tempfile::TempDir| fs::write(dir.path().join("archive"), "").unwrap();
        let server =
            LiveServer::start_with(Runtime::new().unwrap(), store_config.as_deref(), &config, block_archive_dir);
        let body = email_request(&json!({"recipient": "ann", "email": "ann+sim-delivered@example.com"}), "the secret");
        let body = with_field(body, "metadata", json!({"order": 42}));
        let id = server.send("k", &body);
        let delivered_notification =
            server.wait_for_deliveries(&id, "it is delivered", |notification| notification["state"] == "delivered");
        // The content is deleted when the record expires, which the export shows.
        wait_until("the record has expired", TIMEOUT, || {
            let page = server.post("/v1/exports", "k", &json!({"recipient": "ann"}));
            page["notifications"][0].get("content").is_none().then_some(())
        });
        wait_until("the archive is reported as failing", TIMEOUT, || {
            server.metrics().contains("belfry_archive_failing 1\n").then_some(())
        });
        assert!(record_exists(&server, &id));

        let archive_dir = server.dir.path().join("archive");
        fs::remove_file(&archive_dir).unwrap();
        wait_until("the record is purged", TIMEOUT, || (!record_exists(&server, &id)).then_some(()));
        let expected_record =
            with_field(with_field(delivered_notification, "tenant", json!("default")), "environment", json!("live"));
        assert_eq!(archived_records(&archive_dir), [expected_record]);
        let archive_text = read_gzip_lines(&list_files(&archive_dir, ".gz")).concat();
        assert!(!archive_text.contains("the secret") && !archive_text.contains("ann+sim"), "{archive_text}");
        assert_eq!(server.post("/v1/notifications", "k", &body)["state"], "delivered");
        wait_until("the archive is reported as healthy", TIMEOUT, || {
            server.metrics().contains("belfry_archive_failing 0").then_some(())
        });
        assert!(server.metrics().contains("belfry_archived_records_total 1"));
    });
}

#[test]
fn two_nodes_archive_every_record_to_a_shared_folder() {
    let folder = tempfile::tempdir().unwrap();
    on_two_nodes(&format!("{FAST_PURGE_CONFIG}[archive]\npath = '{}'\n", folder.path().display()), |node_a, node_b| {
        let body = email_request(&json!({"email": "ann+sim-delivered@example.com"}), "Hello");
        let sent_ids: BTreeSet<String> =
            (0..40).map(|index| [&node_a, &node_b][index % 2].send(&format!("k{index}"), &body)).collect();
        wait_until("all are purged", TIMEOUT, || (node_a.get("/v1/notifications")["data"] == json!([])).then_some(()));
        // A node closes its archive file when it shuts down.
        drop((node_a, node_b));
        assert_eq!(
            BTreeSet::from_iter(
                archived_records(folder.path()).iter().map(|record| record["id"].as_str().unwrap().into())
            ),
            sent_ids
        );
    });
}

#[test]
fn slow_a_record_waits_until_the_event_stream_has_confirmed_it() {
    let runtime = Runtime::new().unwrap();
    let stream_stub = HttpStub::start(&runtime);
    let config = format!(
        "{FAST_PURGE_CONFIG}[transports.t]\nurl = '{}'\ncredentials_file = '{{dir}}/key'\n[archive]\ntransport = 't'",
        stream_stub.url
    );
    let server = LiveServer::start(runtime, &config, &[("key", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")]);
    let id = server.send("k", &email_request(&json!({"email": "ann+sim-delivered@example.com"}), "Hello"));
    let first_request = stream_stub.next_request();
    let event = first_request.json();
    assert_eq!((&event["type"], &event["data"]["id"]), (&json!("belfry.notification.archived"), &json!(id)));
    first_request.respond(503, &json!({}));
    let retry = stream_stub.next_request();
    assert_eq!((retry.json(), record_exists(&server, &id)), (event, true));
    retry.respond(200, &json!({}));
    wait_until("the record is purged", TIMEOUT, || (!record_exists(&server, &id)).then_some(()));
}

fn archive_writer(folder: &Path, node: &str, max_bytes: u64) -> FileSink {
    let (max_age, retention) = (Duration::from_secs(3_600), Some(Duration::from_secs(86_400)));
    FileSink::new(
        RotationPolicy { folder: folder.into(), node: node.into(), max_bytes, max_age, retention },
        Arc::new(SystemClock),
    )
}

async fn publish_lines(writer: &mut FileSink, lines: &[&str]) {
    let events: Vec<_> =
        lines.iter().map(|line| OutboundEvent { body: (*line).into(), ..OutboundEvent::default() }).collect();
    let mut confirmations = Vec::new();
    writer.publish(&events, &mut confirmations).await.unwrap();
    assert_eq!(confirmations.len(), lines.len());
}

#[tokio::test]
async fn a_file_truncated_at_any_byte_keeps_every_confirmed_record() {
    let (live_dir, crashed_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut writer = archive_writer(live_dir.path(), "a", u64::MAX);
    publish_lines(&mut writer, &["1", "2"]).await;
    let open_file_path = list_files(live_dir.path(), ".open").remove(0);
    let confirmed_len = fs::read(&open_file_path).unwrap().len();
    publish_lines(&mut writer, &["3"]).await;
    publish_lines(&mut archive_writer(live_dir.path(), "b", u64::MAX), &[]).await;
    let bytes = fs::read(&open_file_path).expect("another node must not touch a file that is being written");
    for truncated_len in 0..=bytes.len() {
        let mut file =
            fs::File::create(crashed_dir.path().join(format!("belfry-{truncated_len:03}.jsonl.gz.open"))).unwrap();
        file.write_all(&bytes[..truncated_len]).unwrap();
    }
    publish_lines(&mut archive_writer(crashed_dir.path(), "c", u64::MAX), &[]).await;
    let recovered_files = list_files(crashed_dir.path(), "");
    assert_eq!(recovered_files.len(), bytes.len() - confirmed_len + 1);
    assert_eq!(read_gzip_lines(&recovered_files).concat(), "12".repeat(recovered_files.len()) + "3");
}

#[tokio::test]
async fn files_are_rotated_by_size_and_only_our_own_are_removed_by_age() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["belfry-old.jsonl.gz", "other.jsonl.gz"] {
        let file = fs::File::create(folder.path().join(name)).unwrap();
        file.set_modified(SystemTime::now() - Duration::from_secs(2 * 86_400)).unwrap();
    }
    let mut writer = archive_writer(folder.path(), "a", 1);
    publish_lines(&mut writer, &["1"]).await;
    publish_lines(&mut writer, &["2"]).await;
    let mut archives = list_files(folder.path(), ".jsonl.gz");
    assert_eq!(archives.pop(), Some(folder.path().join("other.jsonl.gz")));
    assert_eq!((archives.len(), read_gzip_lines(&archives).concat()), (2, "12".into()));
}

#[test]
fn invalid_archive_and_reconcile_settings_are_reported_with_their_keys() {
    let folder = tempfile::tempdir().unwrap();
    let config_path = folder.path().join("belfry.toml");
    let config_text = "[archive]\ntransport = 'none'\nretention = '1h'\nrotate_mib = 0\n\
                [reconcile]\ninterval = '0s'\ntime_zone = 'Mars'\nlogs.nobody = ['mail.log']";
    fs::write(&config_path, config_text).unwrap();
    let error = Config::load(&ConfigSources { file: Some(config_path), env: [].into() }).map(drop).unwrap_err();
    let keys = Vec::from_iter(BTreeSet::from_iter(error.problems.iter().map(|problem| problem.key.as_str()))).join(" ");
    let expected_keys = "archive.retention archive.rotate_mib archive.transport reconcile.interval reconcile.logs.nobody reconcile.time_zone";
    assert_eq!(keys, expected_keys);
}

#[test]
fn slow_a_node_without_the_archive_keeps_expired_records_until_it_is_abandoned() {
    let redis = RedisServer::start_default();
    let store_configs = [None, Some(redis.store_config())];
    for_each_concurrently(store_configs, |store_config| {
        let with_archive = "[archive]\npath = '{dir}/archive'\n";
        let mut server = LiveServer::start_with(Runtime::new().unwrap(), store_config.as_deref(), with_archive, |_| ());
        let body = email_request(&json!({"recipient": "ann", "email": "ann+sim-delivered@example.com"}), "Hello");
        let id = server.send("k", &body);
        server.wait_for_deliveries(&id, "it is delivered", |notification| notification["state"] == "delivered");

        server.restart(&format!("{FAST_PURGE_CONFIG}[classes.receipt]\ncontent_retention = '1s'\n"));
        server.send("later", &body);
        wait_until("the later notification's content has expired", TIMEOUT, || {
            let page = server.post("/v1/exports", "k", &json!({"recipient": "ann"}));
            page["notifications"][0].get("content").is_none().then_some(())
        });
        assert!(record_exists(&server, &id) && server.metrics().contains("belfry_archive_failing 1\n"));

        server.restart(&format!("{FAST_PURGE_CONFIG}[archive]\nabandoned = true\n"));
        wait_until("the record is purged", TIMEOUT, || (!record_exists(&server, &id)).then_some(()));
    });
}
