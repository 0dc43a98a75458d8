//! Tests commands run against a live server, as from a second terminal.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::server_process::ServerProcess;
use super::{belfry_command, run};

fn file_mode(path: &Path) -> u32 {
    std::fs::metadata(path).unwrap().permissions().mode() & 0o777
}

fn run_json(dir: &Path, args: &[&str]) -> Value {
    let output = run(dir, &[args, &["--output", "json"]].concat(), &[]);
    assert_eq!(output.code, 0, "{args:?}: {output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

const SEND_ARGS: [&str; 9] =
    ["send", "--class", "receipt", "--to", "ada@example.com", "--subject", "Hello", "--text", "It works."];

#[test]
fn commands_work_against_a_fresh_server_without_configuration() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = ServerProcess::start(dir, &["--port", "0"], &[]);
    assert_eq!(server.startup_info["api_key"], Value::Null, "the key is not printed to a pipe, which may be a log");
    let key_file = dir.join(server.startup_info["api_key_file"].as_str().unwrap());
    assert_eq!((file_mode(&dir.join(".belfry")), file_mode(&key_file)), (0o700, 0o600));
    let api_key = std::fs::read_to_string(key_file).unwrap().trim().to_owned();

    let first_send = run_json(dir, &SEND_ARGS);
    let (id, idempotency_key) =
        (first_send["notification"]["id"].as_str().unwrap(), first_send["key"].as_str().unwrap());
    assert_eq!(first_send["replayed"], false);
    let duplicate_send = run_json(dir, &[&SEND_ARGS[..], &["--key", idempotency_key]].concat());
    assert_eq!(
        (&duplicate_send["notification"], &duplicate_send["replayed"]),
        (&first_send["notification"], &Value::Bool(true))
    );
    let conflicting_args = [&SEND_ARGS[..7], &["--text", "Another.", "--key", idempotency_key]].concat();
    let conflict_output = run(dir, &conflicting_args, &[]);
    assert!(conflict_output.code == 2 && conflict_output.stderr.contains("--text: differs"), "{conflict_output:?}");

    let deadline = Instant::now() + Duration::from_secs(30);
    while run_json(dir, &["status", id])["state"] != "accepted" {
        assert!(Instant::now() < deadline, "{}", run_json(dir, &["status", id]));
    }
    let explain_output = run(dir, &["explain", id], &[]);
    for expected_text in [
        "received, over HTTP",
        "attempt 1 through outbox: stored without sending",
        "to a…@example.com",
        "1 duplicate request was",
    ] {
        assert!(explain_output.stdout.contains(expected_text), "{expected_text} in {}", explain_output.stdout);
    }
    assert!(!explain_output.stdout.contains("ada@example.com"), "addresses are shown masked");
    assert_eq!(run(dir, &["health"], &[]).stdout, "ready\n");
    let doctor_output = run(dir, &["doctor"], &[]);
    assert!(doctor_output.stdout.contains("ready at") && doctor_output.code == 0, "{doctor_output:?}");

    server.signal(Signal::TERM);
    let (status, log) = server.wait_for_exit();
    assert_eq!(status.code(), Some(0), "{log}");
    for secret in ["ada@example.com", "It works.", api_key.as_str()] {
        assert!(!log.contains(secret), "{log}");
    }
    assert!(
        log.contains("a duplicate was detected")
            && log.contains("an idempotency key was reused with a different request"),
        "{log}"
    );
}

#[test]
fn an_ephemeral_server_creates_no_state_directory() {
    let dir = tempfile::tempdir().unwrap();
    let server = ServerProcess::start(dir.path(), &["--ephemeral", "--port", "0"], &[]);
    let key = server.startup_info["api_key"].as_str().unwrap();
    let url = server.url();
    let send_args = [&SEND_ARGS[..], &["--server", &url]].concat();
    assert_eq!(run(dir.path(), &send_args, &[("BELFRY_API_KEY", key)]).code, 0);
    server.signal(Signal::TERM);
    assert_eq!(server.wait_for_exit().0.code(), Some(0));
    assert!(!dir.path().join(".belfry").exists());
}

#[test]
fn the_curl_example_in_the_banner_works_when_pasted() {
    let dir = tempfile::tempdir().unwrap();
    let server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    drop(server);
    // Restart on the same store with human-readable output. The key now comes from its file.
    let port = free_port();
    let mut child = belfry_command(dir.path(), &["serve", "--port", &port.to_string()], &[])
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let mut banner = String::new();
    let mut stdout = std::io::BufReader::new(child.stdout.take().unwrap());
    while !banner.contains("}}'\n") {
        assert_ne!(std::io::BufRead::read_line(&mut stdout, &mut banner).unwrap(), 0, "{banner}");
    }
    let curl_command = &banner[banner.find("  curl").unwrap()..];
    let curl_output =
        std::process::Command::new("sh").arg("-c").arg(curl_command).current_dir(dir.path()).output().unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(String::from_utf8_lossy(&curl_output.stdout).contains("\"id\":\"ntf_"), "{banner}\n{curl_output:?}");
}

fn free_port() -> u16 {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

#[test]
fn send_names_a_skipped_channel() {
    let dir = tempfile::tempdir().unwrap();
    let config = "outbox.fallback = false\nchannels.email.providers = ['outbox']\n";
    std::fs::write(dir.path().join("belfry.toml"), config).unwrap();
    let _server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    let both = ["--phone", "+46701234567", "--sms", "Hello", "--channel", "email", "--channel", "sms"];
    for wait in [&[][..], &["--wait", "30"]] {
        let output = run(dir.path(), &[&SEND_ARGS[..], &both, wait].concat(), &[]);
        assert!(output.code == 0 && output.stdout.contains("Not sent by sms: no provider.\n"), "{output:?}");
    }
}

#[test]
fn sighup_reloads_all_or_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let config_file = dir.join("belfry.toml");
    std::fs::write(&config_file, "").unwrap();
    let server = ServerProcess::start(dir, &["--port", "0", "--config", "belfry.toml"], &[]);
    let new_class_args = [&["send", "--class", "news"][..], &SEND_ARGS[3..]].concat();
    assert_eq!(run(dir, &new_class_args, &[]).code, 2, "there is no such class yet");

    std::fs::write(&config_file, "[classes.news]\nguarantee = \"at_most_once\"\n").unwrap();
    server.signal(Signal::HUP);
    let deadline = Instant::now() + Duration::from_secs(30);
    while run(dir, &new_class_args, &[]).code != 0 {
        assert!(Instant::now() < deadline, "the new class was not loaded");
    }
    // The new file drops the class but is also invalid, so nothing changes.
    std::fs::write(&config_file, "[http]\nlistne = \"x\"\n").unwrap();
    server.signal(Signal::HUP);
    let is_reload_refused = |metrics: &str| metrics.contains("belfry_reloads_total{result=\"refused\"} 1");
    while !is_reload_refused(&fetch_metrics(&server)) {
        assert!(Instant::now() < deadline, "the rejected reload was not counted");
    }
    let output = run(dir, &new_class_args, &[]);
    assert!(
        output.code == 0 && output.stderr.contains("./belfry.toml is not used: invalid configuration: http.listne"),
        "{output:?}"
    );
    server.signal(Signal::TERM);
    let (_, log) = server.wait_for_exit();
    assert!(log.contains("the configuration was reloaded") && log.contains("did you mean"), "{log}");
}

/// Fetches `/metrics` over a raw socket. The endpoint needs no API key.
fn fetch_metrics(server: &ServerProcess) -> String {
    use std::io::{Read, Write};
    let address = server.startup_info["address"].as_str().unwrap();
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    write!(stream, "GET /metrics HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    text
}

#[test]
fn the_demo_sends_each_notification_once() {
    let dir = tempfile::tempdir().unwrap();
    let output = run(dir.path(), &["demo", "--once", "--output", "json"], &[]);
    assert_eq!(output.code, 0, "{output:?}");
    let report: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(report["ways"].as_array().unwrap().len(), 10);
    let sent_notifications = report["went_out"].as_array().unwrap();
    let template_names: Vec<&str> =
        sent_notifications.iter().map(|entry| entry["template"].as_str().unwrap()).collect();
    assert_eq!(template_names, ["login_code", "order_shipped", "receipt", "weekly_digest"]);
    for entry in sent_notifications {
        assert_eq!((&entry["messages"], &entry["state"]), (&Value::from(1), &Value::from("accepted")), "{entry}");
        assert_eq!(
            entry["repeats"], sent_notifications[0]["repeats"],
            "every notification has the same duplicate count: {sent_notifications:?}"
        );
    }
    for scenario in report["ways"].as_array().unwrap() {
        for (template, counts) in scenario["templates"].as_object().unwrap() {
            assert_eq!(counts["sent"], counts["caught"], "{scenario} {template}");
        }
    }
    assert!(!dir.path().join(".belfry").exists());
}

#[test]
fn the_demo_stays_up_until_it_is_interrupted() {
    let dir = tempfile::tempdir().unwrap();
    let mut demo =
        belfry_command(dir.path(), &["demo"], &[]).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut stdout = BufReader::new(demo.stdout.take().unwrap());
    let mut demo_output = String::new();
    while !demo_output.contains("API key") {
        assert!(stdout.read_line(&mut demo_output).unwrap() > 0, "the demo exited early: {demo_output}");
    }
    assert!(demo_output.contains("The server is running; press Ctrl-C to stop."), "{demo_output}");
    let api_url = demo_output.lines().find_map(|line| line.trim().strip_prefix("API ")).unwrap().trim();
    let health_output = run(dir.path(), &["health", "--server", api_url.trim_end_matches("/v1")], &[]);
    assert_eq!(health_output.code, 0, "{health_output:?}");
    kill_process(Pid::from_child(&demo), Signal::INT).unwrap();
    let exit_status = wait_until("the demo exits", Duration::from_secs(30), || demo.try_wait().unwrap());
    assert_eq!(exit_status.code(), Some(0));
}
