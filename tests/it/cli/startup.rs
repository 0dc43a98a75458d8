//! Tests server startup and shutdown: what is printed, and to which stream.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::server_process::ServerProcess;
use super::{belfry_command, run};

#[test]
fn the_lifecycle_is_logged_from_start_to_stop() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("belfry.toml"), "[providers.pretend]\nkind = \"outbox\"\n[classes.news]\nguarantee = \"at_most_once\"\ntitles = { en = \"Summaries\" }\n").unwrap();
    let server = ServerProcess::start(
        dir.path(),
        &["--port", "0", "--config", "belfry.toml"],
        &[("BELFRY__LOG__FORMAT", "json")],
    );
    let address = server.startup_info["address"].as_str().unwrap().to_owned();
    server.signal(Signal::HUP);
    server.signal(Signal::TERM);
    let (status, log) = server.wait_for_exit();
    assert_eq!(status.code(), Some(0), "{log}");
    let lines: Vec<Value> = log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let find_event =
        |name: &str| lines.iter().find(|line| line["fact"] == name).unwrap_or_else(|| panic!("{name} in {log}"));
    let started_event = find_event("started");
    for (key, value) in [
        ("version", env!("CARGO_PKG_VERSION")),
        ("listen", &address),
        ("store", "sqlite"),
        ("config", "belfry.toml"),
        ("providers", "pretend"),
        ("key_file", ".belfry/api-key"),
    ] {
        assert_eq!(started_event[key], *value, "{started_event}");
    }
    let config_note = find_event("config_noted");
    assert_eq!(
        (&config_note["level"], &config_note["key"]),
        (&"WARN".into(), &"classes.news.titles.en".into()),
        "{config_note}"
    );
    assert_eq!(find_event("end_asked")["signal"], "SIGTERM");
    assert_eq!(find_event("draining")["calls"], 0);
    assert_eq!(find_event("stopped")["broken_off"], 0);
    let event_order: Vec<&str> = lines.iter().filter_map(|line| line["fact"].as_str()).collect();
    let position_of = |name: &str| event_order.iter().position(|event| *event == name);
    assert!(
        position_of("started") < position_of("end_asked")
            && position_of("end_asked") < position_of("draining")
            && position_of("draining") < position_of("stopped")
    );
}

pub struct ChildGuard(pub Child);

impl Drop for ChildGuard {
    fn drop(&mut self) {
        // Errors are ignored because the process has normally exited already.
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Starts a server with piped output, stops it once it is up, and returns its stdout and stderr.
fn start_and_stop(dir: &Path, args: &[&str], env: &[(&str, &str)]) -> (String, String) {
    let args = [&["serve", "--port", "0"], args].concat();
    let mut child =
        belfry_command(dir, &args, env).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map(ChildGuard).unwrap();
    let mut stderr = BufReader::new(child.0.stderr.take().unwrap());
    let mut log_text = String::new();
    while !log_text.contains("started") {
        assert_ne!(stderr.read_line(&mut log_text).unwrap(), 0, "{log_text}");
    }
    kill_process(Pid::from_child(&child.0), Signal::TERM).unwrap();
    wait_until("the server exits", Duration::from_secs(60), || child.0.try_wait().unwrap());
    stderr.read_to_string(&mut log_text).unwrap();
    let mut stdout = String::new();
    child.0.stdout.take().unwrap().read_to_string(&mut stdout).unwrap();
    (stdout, log_text)
}

#[test]
fn piped_output_never_contains_a_stored_first_api_key() {
    for env in [&[][..], &[("BELFRY__LOG__FORMAT", "json")]] {
        let dir = tempfile::tempdir().unwrap();
        let (stdout, log) = start_and_stop(dir.path(), &[], env);
        let key = std::fs::read_to_string(dir.path().join(".belfry/api-key")).unwrap();
        assert!(!stdout.contains(key.trim()) && !log.contains(key.trim()), "{stdout}\n{log}");
        if env.is_empty() {
            assert!(
                stdout.contains("saved in .belfry/api-key") && stdout.contains("$(cat .belfry/api-key)"),
                "{stdout}"
            );
        } else {
            assert_eq!(stdout, "", "no banner is printed with JSON logging");
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let (stdout, _) = start_and_stop(dir.path(), &["--ephemeral"], &[]);
    assert!(stdout.contains("blf_live_"), "an ephemeral key is not stored, so it must be printed: {stdout}");
}

#[test]
fn with_a_bootstrap_key_the_curl_example_uses_its_variable() {
    let dir = tempfile::tempdir().unwrap();
    let (stdout, _) =
        start_and_stop(dir.path(), &[], &[("BELFRY_BOOTSTRAP_KEY", "a-bootstrap-key-of-40-visible-characters")]);
    assert!(stdout.contains("Bearer $BELFRY_BOOTSTRAP_KEY\"") && !stdout.contains("a-bootstrap-key"), "{stdout}");
}

#[test]
fn a_second_server_reports_that_one_is_already_running() {
    let dir = tempfile::tempdir().unwrap();
    let first_server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    let address = first_server.startup_info["address"].as_str().unwrap();
    let same_port_output = run(dir.path(), &["serve"], &[("BELFRY__HTTP__LISTEN", address)]);
    assert!(
        same_port_output.code == 1 && same_port_output.stderr.contains("Belfry is already running here"),
        "{same_port_output:?}"
    );
    let other_port_output = run(dir.path(), &["serve", "--port", "0"], &[]);
    assert!(
        other_port_output.code == 1
            && other_port_output.stderr.contains("another Belfry process has .belfry/belfry.db open"),
        "{other_port_output:?}"
    );
    let other_dir = tempfile::tempdir().unwrap();
    let port_in_use_output = run(other_dir.path(), &["serve"], &[("BELFRY__HTTP__LISTEN", address)]);
    assert!(
        port_in_use_output.code == 1 && port_in_use_output.stderr.contains("is in use by another program"),
        "{port_in_use_output:?}"
    );
}
