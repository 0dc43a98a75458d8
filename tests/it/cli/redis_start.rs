//! Startup behaviour of a Belfry server whose Redis is not available yet.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::RedisOptions;
use belfry_test_support::signal;
use belfry_test_support::wait::wait_until;
use rustix::process::{Pid, Signal};

use crate::server::LiveServer;

const TIMEOUT: Duration = Duration::from_secs(20);

struct BelfryProcess(Child);

impl BelfryProcess {
    fn wait_for_exit_code(&mut self) -> Option<i32> {
        wait_until("the process exits", TIMEOUT, || self.0.try_wait().unwrap()).code()
    }
}

impl Drop for BelfryProcess {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

fn spawn_belfry(folder: &std::path::Path, redis_url: &str, extra_config: &str) -> BelfryProcess {
    let config = format!(
        "[http]\nlisten = \"127.0.0.1:0\"\n[log]\nformat = \"json\"\n[store]\nkind = \"redis\"\n\
         [store.redis]\nallow_snapshots = true\nurl = \"{redis_url}\"\n{extra_config}"
    );
    std::fs::write(folder.join("belfry.toml"), config).unwrap();
    let log = std::fs::File::create(folder.join("log")).unwrap();
    let child = Command::new(env!("CARGO_BIN_EXE_belfry"))
        .args(["serve", "--port", "0", "--config", "belfry.toml"])
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(log)
        .spawn()
        .unwrap();
    BelfryProcess(child)
}

#[test]
fn startup_waits_for_redis_and_logs_the_wait() {
    let folder = tempfile::tempdir().unwrap();
    let mut redis = RedisServer::start_default();
    redis.kill();
    let log_contains =
        |text: &str| std::fs::read_to_string(folder.path().join("log")).unwrap_or_default().contains(text);
    let _node = spawn_belfry(folder.path(), &redis.url(), "");
    wait_until("the node logs that it is waiting for the store", TIMEOUT, || {
        log_contains("store_awaited").then_some(())
    });
    assert!(!log_contains("\"started\""));
    redis.restart();
    wait_until("the node has started", TIMEOUT, || log_contains("\"started\"").then_some(()));
}

/// Waits for the node in `folder` to write the address file that CLI commands use, and returns its listen address.
fn listen_address(folder: &Path) -> SocketAddr {
    let file = folder.join(".belfry/server");
    let url = wait_until("the node writes its address file", TIMEOUT, || std::fs::read_to_string(&file).ok());
    url.trim().strip_prefix("http://").unwrap().parse().unwrap()
}

/// Sends one request on a keep-alive connection and reads the complete response.
fn send_request(stream: &mut TcpStream, request_line: &str) -> String {
    write!(stream, "{request_line} HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n").unwrap();
    let mut text = Vec::new();
    let parse_complete_response = |text: &[u8]| {
        let text = String::from_utf8_lossy(text).into_owned();
        let (headers, body) = text.split_once("\r\n\r\n")?;
        let length =
            headers.lines().find_map(|line| line.to_ascii_lowercase().strip_prefix("content-length: ")?.parse().ok());
        (Some(body.len()) == length).then(|| text.clone())
    };
    loop {
        if let Some(text) = parse_complete_response(&text) {
            return text;
        }
        let mut chunk = [0; 1024];
        let bytes_read = stream.read(&mut chunk).unwrap();
        assert!(bytes_read > 0, "closed after {}", String::from_utf8_lossy(&text));
        text.extend_from_slice(&chunk[..bytes_read]);
    }
}

fn run_belfry(folder: &Path, args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_belfry")).args(args).current_dir(folder).output().unwrap()
}

#[test]
fn a_waiting_node_is_live_and_reports_why_it_is_not_ready() {
    let folder = tempfile::tempdir().unwrap();
    let mut redis = RedisServer::start_default();
    redis.kill();
    let read_log = || std::fs::read_to_string(folder.path().join("log")).unwrap_or_default();
    let mut node = spawn_belfry(folder.path(), &redis.url(), "");
    let mut stream = TcpStream::connect(listen_address(folder.path())).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let liveness = send_request(&mut stream, "GET /livez");
    assert!(liveness.starts_with("HTTP/1.1 200 ") && liveness.ends_with("{\"alive\":true}"), "{liveness}");
    let reason = format!("Redis at {}", redis.address());
    let readiness = wait_until("/readyz reports what the node is waiting for", TIMEOUT, || {
        let readiness = send_request(&mut stream, "GET /readyz");
        assert!(readiness.starts_with("HTTP/1.1 503 ") && readiness.contains("\"ready\":false"), "{readiness}");
        readiness.contains(&reason).then_some(readiness)
    });
    assert!(readiness.contains("waiting for the store since 2"), "{readiness}");
    assert!(send_request(&mut stream, "GET /readyz?verbose").contains(&reason));
    assert!(send_request(&mut stream, "GET /metrics").contains("belfry_"));
    for request_line in ["POST /v1/notifications", "GET /admin", "DELETE /livez"] {
        let response = send_request(&mut stream, request_line);
        assert!(response.starts_with("HTTP/1.1 503 ") && response.contains("retry-after: 1\r\n"), "{response}");
        assert!(response.contains("application/problem+json") && response.contains("store_unavailable"), "{response}");
    }
    for request_line in ["GET /u/private", "GET /v1/recipients/private"] {
        let response = send_request(&mut stream, request_line);
        assert!(response.starts_with("HTTP/1.1 503 ") && !response.contains("private"), "{response}");
    }

    // `belfry doctor` reports the same reason, without a long wait.
    let started_at = Instant::now();
    let doctor_output = run_belfry(folder.path(), &["doctor", "--config", "belfry.toml"]);
    let (elapsed, output) = (started_at.elapsed(), String::from_utf8(doctor_output.stdout).unwrap());
    assert_eq!(doctor_output.status.code(), Some(3), "{output}");
    assert!(output.contains("not ready: waiting for the store since") && output.contains(&reason), "{output}");
    assert!(elapsed < TIMEOUT, "{elapsed:?}");
    for args in [&["keys", "list"][..], &["restored"], &["drill", "--redis", &redis.url()]] {
        let command_output = run_belfry(folder.path(), &[args, &["--config", "belfry.toml"]].concat());
        assert_eq!(command_output.status.code(), Some(75), "{args:?}: {command_output:?}");
        assert!(command_output.stdout.is_empty(), "{command_output:?}");
    }

    redis.restart();
    wait_until("the node has started", TIMEOUT, || read_log().contains("\"started\"").then_some(()));
    assert!(send_request(&mut stream, "GET /readyz").starts_with("HTTP/1.1 200 "), "on the same connection");
    assert!(send_request(&mut stream, "GET /v1/notifications").starts_with("HTTP/1.1 401 "));
    let wait_log_count = read_log().lines().filter(|line| line.contains("store_awaited")).count();
    // The reason may change once while Redis is shutting down.
    assert!((1..=3).contains(&wait_log_count), "{wait_log_count} log lines for a single wait: {}", read_log());
    signal::send(Pid::from_child(&node.0), Signal::TERM);
    assert_eq!(node.wait_for_exit_code(), Some(0));
    assert!(!folder.path().join(".belfry/server").exists(), "the address file is removed on exit");
}

#[test]
fn a_waiting_node_exits_cleanly_on_sigterm() {
    let folder = tempfile::tempdir().unwrap();
    let mut redis = RedisServer::start_default();
    redis.kill();
    let mut node = spawn_belfry(folder.path(), &redis.url(), "");
    let _connection = TcpStream::connect(listen_address(folder.path())).unwrap();
    signal::send(Pid::from_child(&node.0), Signal::TERM);
    assert_eq!(node.wait_for_exit_code(), Some(0));
    assert!(!folder.path().join(".belfry/server").exists());
}

#[test]
fn cli_commands_do_not_initialize_an_empty_redis() {
    let folder = tempfile::tempdir().unwrap();
    let redis = RedisServer::start_default();
    std::fs::write(folder.path().join("belfry.toml"), redis.store_config()).unwrap();
    let run_command = |args: &[&str]| {
        let result = run_belfry(folder.path(), &[args, &["--config", "belfry.toml"]].concat());
        (result.status.code(), String::from_utf8(result.stdout).unwrap() + &String::from_utf8(result.stderr).unwrap())
    };
    let (code, output) = run_command(&["doctor"]);
    assert!(code == Some(0) && output.contains("the store is not initialized"), "{output}");
    for args in [&["keys", "list"][..], &["restored"]] {
        let (code, output) = run_command(args);
        assert!(code == Some(1) && output.contains("the store is not initialized"), "{output}");
    }
    let is_initialized: bool = redis.query(&["EXISTS", "belfry:{i}:install"]);
    assert!(!is_initialized, "the next start can still choose the shard count");

    // The stored shard count is used, whatever the default is.
    let node = spawn_belfry(folder.path(), &redis.url(), "shards = 7\n");
    let read_log = || std::fs::read_to_string(folder.path().join("log")).unwrap_or_default();
    wait_until("the node has started", TIMEOUT, || read_log().contains("\"started\"").then_some(()));
    let line = read_log().lines().find(|line| line.contains("\"started\"")).unwrap().to_owned();
    for expected_field in [&format!("\"store_at\":\"{}\"", redis.address())[..], "\"durability\":\"auto\""] {
        assert!(line.contains(expected_field), "{expected_field} in {line}");
    }
    std::fs::write(folder.path().join("belfry.toml"), redis.store_config()).unwrap();
    wait_until("the worker is seen", TIMEOUT, || {
        run_command(&["doctor"]).1.contains("1 worker is running").then_some(())
    });
    let (code, output) = run_command(&["doctor"]);
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains("note") && output.contains("has no persistence"), "{output}");
    drop(node);
}

#[test]
fn startup_fails_immediately_on_errors_that_only_an_operator_can_fix() {
    let folder = tempfile::tempdir().unwrap();
    let redis = RedisServer::start_default();
    let mut node = spawn_belfry(folder.path(), &redis.url(), "durability = \"fsync\"\n");
    assert_eq!(node.wait_for_exit_code(), Some(1));
    let log = std::fs::read_to_string(folder.path().join("log")).unwrap();
    assert!(log.contains("store.redis.durability = \"fsync\" needs appendonly yes"), "{log}");
}

#[test]
fn the_stored_shard_count_is_used_when_none_is_configured() {
    let redis = RedisServer::start_default();
    for extra_config in ["shards = 7\n", ""] {
        let folder = tempfile::tempdir().unwrap();
        let read_log = || std::fs::read_to_string(folder.path().join("log")).unwrap_or_default();
        let _node = spawn_belfry(folder.path(), &redis.url(), extra_config);
        wait_until("the node has started", TIMEOUT, || read_log().contains("\"started\"").then_some(()));
        let shard_count: usize = redis.query(&["HGET", "belfry:{i}:install", "shards"]);
        assert_eq!(shard_count, 7);
    }
}

#[test]
fn a_changed_shard_count_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let redis = RedisServer::start_default();
    let first_node = spawn_belfry(folder.path(), &redis.url(), "shards = 4\n");
    let read_log = || std::fs::read_to_string(folder.path().join("log")).unwrap_or_default();
    wait_until("the node has started", TIMEOUT, || read_log().contains("\"started\"").then_some(()));
    drop(first_node);
    let mut second_node = spawn_belfry(folder.path(), &redis.url(), "shards = 5\n");
    assert_eq!(second_node.wait_for_exit_code(), Some(1));
    assert!(read_log().contains("store.redis.shards: set to 5, but this installation has had 4"), "{}", read_log());
}

/// A node that starts while the replica is down waits instead of exiting; otherwise a replica outage would also take
/// down every node that is replaced during the outage.
#[test]
fn startup_waits_for_the_replica_that_durability_requires() {
    let folder = tempfile::tempdir().unwrap();
    let redis = RedisServer::start_default();
    let read_log = || std::fs::read_to_string(folder.path().join("log")).unwrap_or_default();
    let _node = spawn_belfry(folder.path(), &redis.url(), "durability = \"replicas:1\"\n");
    wait_until("the node logs that it is waiting for the store", TIMEOUT, || {
        read_log().contains("store_awaited").then_some(())
    });
    assert!(read_log().contains("NOTDURABLE") && read_log().contains(&redis.address()), "{}", read_log());
    let _replica =
        RedisServer::start(RedisOptions::default().with_config_line(&format!("replicaof 127.0.0.1 {}", redis.port())));
    wait_until("the node has started", TIMEOUT, || read_log().contains("\"started\"").then_some(()));
}

#[test]
fn a_server_denied_redis_info_is_ready_and_warns_of_undetected_failovers() {
    let redis = RedisServer::start_default();
    let () = redis.query(&["ACL", "SETUSER", "default", "-info"]);
    let store_config = redis.store_config();
    let server = LiveServer::start_with_store(tokio::runtime::Runtime::new().unwrap(), &store_config, "");
    let readiness = wait_until("the server is ready", TIMEOUT, || {
        Some(server.call("GET", "/readyz?verbose", None, None).1).filter(|readiness| readiness["ready"] == true)
    });
    assert!(readiness["durability"].as_str().unwrap().contains("a failover may go unnoticed"), "{readiness}");
}
