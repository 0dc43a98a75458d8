//! `store backup` and `store restore`, and faults of the database file.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::{Value, json};

use super::restored::{run_json, send, stop_and_read_log};
use super::server_process::ServerProcess;
use super::{belfry_command, run};

fn start(dir: &Path) -> ServerProcess {
    ServerProcess::start(dir, &["--port", "0"], &[])
}

fn call(dir: &Path, server: &ServerProcess, method: &str, path: &str, body: &Value) -> Value {
    belfry_core::tls::crypto_provider().install_default().ok();
    let key = fs::read_to_string(dir.join(".belfry/api-key")).unwrap();
    let client = reqwest::blocking::Client::builder().no_proxy().build().unwrap();
    let request = client.request(method.parse().unwrap(), server.url() + path).bearer_auth(key.trim());
    let idempotency_key = body["name"].as_str().unwrap_or(path).replace(' ', "-");
    request
        .header("idempotency-key", idempotency_key)
        .json(body)
        .send()
        .unwrap()
        .error_for_status()
        .unwrap()
        .json()
        .unwrap()
}

#[test]
fn a_restored_store_starts_paused_voids_codes_and_names_its_broadcasts() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = start(dir);
    let notification = json!({"class": "marketing", "content": {"subject": "Sale", "text": "Hello"}});
    let starts_at = (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1)).to_string();
    let request = json!({"name": "Winter sale", "notification": notification, "starts_at": starts_at});
    let path =
        format!("/v1/broadcasts/{}", call(dir, &server, "POST", "/v1/broadcasts", &request)["id"].as_str().unwrap());
    call(dir, &server, "PUT", "/v1/recipients/ada", &json!({"email": "ada@example.com"}));
    call(dir, &server, "PUT", &format!("{path}/audience"), &json!({"recipients": {}}));
    call(dir, &server, "POST", &format!("{path}/start"), &json!({}));
    let request = json!({"name": "Started after the backup", "notification": notification});
    let ready_path =
        format!("/v1/broadcasts/{}", call(dir, &server, "POST", "/v1/broadcasts", &request)["id"].as_str().unwrap());
    call(dir, &server, "PUT", &format!("{ready_path}/audience"), &json!({"recipients": {}}));
    call(dir, &server, "POST", "/v1/codes", &json!({"recipient": "ada", "purpose": "login"}));
    let backup = File::create(dir.join("backup.db")).unwrap();
    assert!(belfry_command(dir, &["store", "backup", "-"], &[]).stdout(backup).status().unwrap().success());
    let lost = send(dir, "receipt", &[]);
    let refusal = run(dir, &["store", "restore", "backup.db"], &[]);
    assert!(refusal.code == 1 && refusal.stderr.contains("stop it"), "{refusal:?}");
    drop(server);

    let backup = File::open(dir.join("backup.db")).unwrap();
    assert!(belfry_command(dir, &["store", "restore", "-"], &[]).stdin(backup).status().unwrap().success());
    let server = start(dir);
    assert_ne!(run(dir, &["status", &lost], &[]).code, 0);
    let offer = send(dir, "marketing", &[]);
    let wait_for_state = |state: &str| {
        wait_until(state, Duration::from_secs(30), || {
            (call(dir, &server, "GET", &ready_path, &json!({}))["state"] == state).then_some(())
        });
    };
    wait_for_state("paused");
    for command in [&["restored"][..], &["restored", "release", "--yes"]] {
        let output = run(dir, command, &[]);
        assert!(output.stdout.contains("Winter sale") && output.stdout.contains("after the backup"), "{output:?}");
    }
    assert_eq!(call(dir, &server, "POST", &format!("{ready_path}/start"), &json!({}))["why"], "restored");
    call(dir, &server, "POST", &format!("{ready_path}/resume"), &json!({}));
    call(dir, &server, "POST", "/v1/suppressions", &json!({"channel": "email", "address": "ada@example.com"}));
    run_json(dir, &["pauses", "resume", "all"]);
    wait_until("the repeated opt-out applies", Duration::from_secs(30), || {
        (run_json(dir, &["status", &offer])["state"] == "suppressed").then_some(())
    });
    wait_for_state("done");
    stop_and_read_log(server);

    // The next start is an ordinary one. The code stays void, also after the encryption key has changed.
    let key = "k".repeat(48);
    let with_key = [("BELFRY__ENCRYPTION__KEYS", key.as_str())];
    assert_eq!(run(dir, &["store", "reencrypt"], &with_key).code, 0);
    let server = ServerProcess::start(dir, &["--port", "0"], &with_key);
    let guess = json!({"recipient": "ada", "purpose": "login", "code": "1"});
    assert_eq!(call(dir, &server, "POST", "/v1/codes/check", &guess)["reason"], "no_code");
    assert!(!stop_and_read_log(server).contains("held_after_restore"));
}

#[test]
fn an_unusable_backup_changes_nothing_and_a_copied_folder_keeps_its_last_writes() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = start(dir);
    let id = send(dir, "receipt", &[]);
    run_json(dir, &["store", "backup", "good.db"]);
    assert!(run(dir, &["store", "backup", "good.db"], &[]).stderr.contains("exists"));
    drop(server);
    let good = fs::read(dir.join("good.db")).unwrap();
    let files = || fs::read_dir(dir.join(".belfry")).unwrap().count();
    let file_count = files();
    for (content, cause) in
        [(&b""[..], "empty"), (b"name,email", "not a database"), (&good[..good.len() / 2], "malformed")]
    {
        fs::write(dir.join("bad.db"), content).unwrap();
        let output = run(dir, &["store", "restore", "bad.db"], &[]);
        assert!(output.code == 1 && output.stderr.contains(cause), "{output:?}");
        assert_eq!(files(), file_count);
    }

    // The image sets the store's path in this way.
    let recipe = [("BELFRY__STORE__SQLITE__PATH", "var/lib/belfry.db")];
    let output = run(dir, &["store", "restore", ".belfry/belfry.db"], &recipe);
    assert!(output.stdout.starts_with("Restored var/lib/belfry.db. No store was there before"), "{output:?}");
    fs::rename(dir.join(".belfry/api-key"), dir.join("var/lib/api-key")).unwrap();
    let _server = ServerProcess::start(dir, &["--port", "0"], &recipe);
    assert!(run(dir, &["status", &id], &recipe).stdout.contains(&id));
}

/// Lets `damage` change the fullest leaf page of an index.
fn damage_index(dir: &Path, index: &str, damage: impl FnOnce(&mut [u8])) {
    let path = dir.join(".belfry/belfry.db");
    let conn = rusqlite::Connection::open(&path).unwrap();
    let query = "SELECT pgoffset, pgsize FROM dbstat WHERE name = ?1 AND pagetype = 'leaf' ORDER BY ncell DESC";
    let (offset, size): (u32, u32) = conn.query_row(query, [index], |row| Ok((row.get(0)?, row.get(1)?))).unwrap();
    conn.close().unwrap();
    let file = File::options().read(true).write(true).open(path).unwrap();
    let mut page = vec![0; size as usize];
    file.read_exact_at(&mut page, offset.into()).unwrap();
    damage(&mut page);
    file.write_all_at(&page, offset.into()).unwrap();
}

#[test]
fn a_damaged_index_fails_the_backup_and_the_doctor_and_a_restore_rebuilds_it() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = start(dir);
    let ids = ["1", "2", "3"].map(|key| send(dir, "receipt", &["--key", key]));
    stop_and_read_log(server);
    let is_reported = || run(dir, &["doctor", "--output", "json"], &[]).stdout.contains("is damaged");
    assert!(!is_reported());

    // This byte counts the page's entries.
    damage_index(dir, "notification_ids", |page| page[4] -= 1);

    assert!(is_reported());
    let output = run(dir, &["store", "backup", "b.db"], &[]);
    assert!(output.code == 1 && output.stderr.contains("it is damaged"), "{output:?}");
    run_json(dir, &["store", "restore", "b.db"]);
    assert!(!is_reported());
    let _server = start(dir);
    for id in ids {
        assert_eq!(run_json(dir, &["status", &id])["id"], id.as_str());
    }
}

fn readiness(server: &ServerProcess) -> (u16, String) {
    belfry_core::tls::crypto_provider().install_default().ok();
    let client = reqwest::blocking::Client::builder().no_proxy().build().unwrap();
    let response = client.get(server.url() + "/readyz?verbose").send().unwrap();
    (response.status().as_u16(), response.text().unwrap())
}

#[test]
fn a_server_that_has_met_a_damaged_page_is_not_ready_until_its_own_file_is_restored() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = start(dir);
    let id = send(dir, "receipt", &[]);
    wait_until("it is sent", Duration::from_secs(30), || {
        (run_json(dir, &["status", &id])["state"] == "accepted").then_some(())
    });
    stop_and_read_log(server);
    damage_index(dir, "notification_ids", |page| page.fill(0));
    let server = start(dir);

    assert_ne!(run(dir, &["status", &id], &[]).code, 0);

    let (status, checks) = readiness(&server);
    assert!(status == 503 && checks.contains("the database file is damaged"), "{checks}");
    drop(server);
    run_json(dir, &["store", "restore", ".belfry/belfry.db"]);
    let server = start(dir);
    assert_eq!(run_json(dir, &["status", &id])["state"], "accepted");
    assert_eq!(readiness(&server).0, 200);
}

#[test]
fn a_server_outlasts_a_limit_on_file_sizes() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path());
    let pid = Pid::from_raw(server.id().cast_signed());

    let usual = prlimit(pid, Resource::Fsize, Rlimit { current: Some(1), maximum: None }).unwrap();

    let (status, checks) = readiness(&server);
    assert!(status == 503 && checks.contains("the limit on file sizes"), "{checks}");
    prlimit(pid, Resource::Fsize, usual).unwrap();
    wait_until("the server is ready", Duration::from_secs(30), || (readiness(&server).0 == 200).then_some(()));
}
