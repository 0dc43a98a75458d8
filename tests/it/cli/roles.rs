//! Tests several nodes with different roles that share one Redis.

use std::path::Path;
use std::time::Duration;

use belfry_test_support::redis::shared;
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;
use serde_json::Value;

use super::run;
use super::server_process::ServerProcess;

const TIMEOUT: Duration = Duration::from_secs(30);
const BOOTSTRAP_KEY_ENV: (&str, &str) = ("BELFRY_BOOTSTRAP_KEY", "roles-0123456789abcdef0123456789abcdef");

/// A working directory whose nodes share one installation, isolated by its Redis key prefix.
struct TestCluster {
    folder: tempfile::TempDir,
}

impl TestCluster {
    fn new() -> Self {
        let prefix = belfry_test_support::redis::unique_prefix();
        let folder = tempfile::tempdir().unwrap();
        let config = format!(
            "outbox.fallback = true\n[store]\nkind = \"redis\"\n[store.redis]\nallow_snapshots = true\n\
             url = \"{}\"\nprefix = \"{prefix}\"\n\
             [classes.receipt]\nguarantee = \"at_least_once\"\nlease = \"1s\"\nbudget_exempt = true\n",
            shared()
        );
        std::fs::write(folder.path().join("belfry.toml"), config).unwrap();
        Self { folder }
    }

    fn dir(&self) -> &Path {
        self.folder.path()
    }

    fn start_node(&self, roles: &str) -> ServerProcess {
        ServerProcess::start(
            self.dir(),
            &["--port", "0", "--config", "belfry.toml", "--roles", roles],
            &[BOOTSTRAP_KEY_ENV],
        )
    }

    fn run_json(&self, args: &[&str], node: &ServerProcess) -> Value {
        let common_args = ["--config", "belfry.toml", "--output", "json", "--server", &node.url()];
        let output = run(
            self.dir(),
            &[args, &common_args].concat(),
            &[BOOTSTRAP_KEY_ENV, ("BELFRY_API_KEY", BOOTSTRAP_KEY_ENV.1)],
        );
        assert_eq!(output.code, 0, "{args:?}: {output:?}");
        serde_json::from_str(&output.stdout).unwrap()
    }

    fn send(&self, to: &str, node: &ServerProcess) -> String {
        let args = ["send", "--class", "receipt", "--to", to, "--subject", "Hello", "--text", "It works."];
        self.run_json(&args, node)["notification"]["id"].as_str().unwrap().to_owned()
    }

    fn state(&self, id: &str, node: &ServerProcess) -> String {
        self.run_json(&["status", id], node)["state"].as_str().unwrap().to_owned()
    }

    fn wait_for_state(&self, state: &str, id: &str, node: &ServerProcess) {
        wait_until(state, TIMEOUT, || (self.state(id, node) == state).then_some(()));
    }
}

/// Sends an unauthenticated GET over a raw socket and returns the whole response.
fn raw_get(node: &ServerProcess, path: &str) -> String {
    use std::io::{Read, Write};
    let address = node.startup_info["address"].as_str().unwrap();
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    text
}

#[test]
fn one_node_accepts_and_another_delivers() {
    let cluster = TestCluster::new();
    let api_node = cluster.start_node("api");
    let id = cluster.send("ada@example.com", &api_node);
    assert_eq!(cluster.state(&id, &api_node), "queued", "no worker is running to deliver it");
    let no_worker_message = "no worker is running: nothing is being sent";
    assert!(raw_get(&api_node, "/readyz?verbose").contains(no_worker_message));
    let run_with_config =
        |args: &[&str]| run(cluster.dir(), &[args, &["--config", "belfry.toml"]].concat(), &[BOOTSTRAP_KEY_ENV]);
    let (doctor_output, status) = (run_with_config(&["doctor"]), run_with_config(&["status"]));
    assert!(doctor_output.code == 3 && doctor_output.stdout.contains(no_worker_message), "{doctor_output:?}");
    assert!(status.code == 0 && status.stdout.contains(no_worker_message), "{status:?}");
    let worker_node = cluster.start_node("worker");
    cluster.wait_for_state("accepted", &id, &api_node);
    for (path, status) in [
        ("/livez", "200"),
        ("/readyz", "200"),
        ("/metrics", "200"),
        ("/v1/notifications", "404"),
        ("/admin", "404"),
        ("/openapi.json", "404"),
        ("/", "404"),
    ] {
        assert!(raw_get(&worker_node, path).starts_with(&format!("HTTP/1.1 {status} ")), "{path}");
    }
    let readiness_response = raw_get(&worker_node, "/readyz?verbose");
    assert!(
        readiness_response.contains("\"roles\":[\"worker\"]") && readiness_response.contains("1 worker is running"),
        "{readiness_response}"
    );
    assert!(raw_get(&worker_node, "/metrics").contains("belfry_"));
    assert_eq!(worker_node.startup_info["roles"], serde_json::json!(["worker"]));
    assert_eq!(worker_node.startup_info.get("api"), None, "a worker has no API");
    assert!(
        worker_node.startup_info.get("api_key").is_none(),
        "a worker must not show an API key that it cannot serve"
    );
    assert_eq!(cluster.run_json(&["status"], &api_node)["roles"], serde_json::json!(["api"]));
    let doctor_output = run_with_config(&["doctor"]);
    assert!(doctor_output.code == 0 && doctor_output.stdout.contains("1 worker is running"), "{doctor_output:?}");
    assert!(doctor_output.stdout.contains(&format!("ready at {} as api", api_node.url())), "{doctor_output:?}");
    worker_node.signal(Signal::TERM);
    let (exit_status, log) = worker_node.wait_for_exit();
    assert!(exit_status.success(), "{log}");
    assert!(log.contains("roles=\"worker\"") || log.contains("\"roles\":\"worker\""), "{log}");
}

#[test]
fn without_a_config_a_command_uses_the_local_server_or_reports_what_is_missing() {
    let cluster = TestCluster::new();
    std::fs::rename(cluster.dir().join("belfry.toml"), cluster.dir().join("node.toml")).unwrap();
    let no_server_output = run(cluster.dir(), &["restored"], &[]);
    assert!(
        no_server_output.code == 1
            && no_server_output.stderr.contains("no store exists at")
            && no_server_output.stderr.contains("--config"),
        "{no_server_output:?}"
    );
    let node = ServerProcess::start(cluster.dir(), &["--port", "0", "--config", "node.toml"], &[BOOTSTRAP_KEY_ENV]);
    let no_key_output = run(cluster.dir(), &["restored"], &[]);
    assert!(
        no_key_output.code == 1 && no_key_output.stderr.contains("--api-key-file or BELFRY_API_KEY"),
        "{no_key_output:?}"
    );
    let with_key_output = run(cluster.dir(), &["restored"], &[BOOTSTRAP_KEY_ENV]);
    assert!(
        with_key_output.code == 0 && with_key_output.stdout.starts_with("No deliveries are held"),
        "{with_key_output:?}"
    );
    let keys_output = run(cluster.dir(), &["keys", "list"], &[BOOTSTRAP_KEY_ENV]);
    assert_eq!(keys_output.code, 0, "{keys_output:?}");
    let doctor_output = run(cluster.dir(), &["doctor"], &[]);
    let expected = format!("ready at {} as api, worker, scheduler, but on a different store", node.url());
    assert!(
        doctor_output.code == 0
            && doctor_output.stdout.contains(&expected)
            && doctor_output.stdout.contains("--config"),
        "{doctor_output:?}"
    );
}

#[test]
fn the_address_file_of_a_stopped_node_is_not_used() {
    let cluster = TestCluster::new();
    // Reserve a port and release it just before the node binds it.
    let unused_address = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let listen_env = ("BELFRY__HTTP__LISTEN", &*unused_address);
    let first_node =
        ServerProcess::start(cluster.dir(), &["--config", "belfry.toml"], &[BOOTSTRAP_KEY_ENV, listen_env]);
    let second_node = cluster.start_node("api,worker,scheduler");
    let run_status = || run(cluster.dir(), &["status", "--config", "belfry.toml"], &[BOOTSTRAP_KEY_ENV, listen_env]);
    assert!(run_status().stdout.starts_with(&second_node.url()), "{:?}", run_status());
    let (address_file, url) = (cluster.dir().join(".belfry/server"), second_node.url());
    second_node.signal(Signal::TERM);
    assert!(second_node.wait_for_exit().0.success());
    assert!(!address_file.exists(), "the node removed its address file");
    assert!(run_status().stdout.starts_with(&first_node.url()), "{:?}", run_status());
    // A killed node leaves its address file behind.
    std::fs::write(&address_file, url).unwrap();
    let (fallback_status, doctor_output) =
        (run_status(), run(cluster.dir(), &["doctor", "--config", "belfry.toml"], &[BOOTSTRAP_KEY_ENV, listen_env]));
    assert!(fallback_status.code == 0 && fallback_status.stdout.starts_with(&first_node.url()), "{fallback_status:?}");
    assert!(doctor_output.stdout.contains(&format!("ready at {}", first_node.url())), "{doctor_output:?}");
    first_node.signal(Signal::TERM);
    assert!(first_node.wait_for_exit().0.success());
    assert!(address_file.exists(), "another node's address file is not removed");
}

#[test]
fn an_ephemeral_node_logs_the_memory_store_despite_the_config() {
    let cluster = TestCluster::new();
    let node = ServerProcess::start(
        cluster.dir(),
        &["--port", "0", "--config", "belfry.toml", "--ephemeral"],
        &[BOOTSTRAP_KEY_ENV],
    );
    node.signal(Signal::TERM);
    let log = node.wait_for_exit().1;
    assert!(log.contains("store=\"memory\"") && !log.contains("store=\"redis\""), "{log}");
}

#[test]
fn slow_a_scheduler_only_node_requeues_the_delivery_of_a_killed_worker() {
    let cluster = TestCluster::new();
    let api_node = cluster.start_node("api");
    let worker = cluster.start_node("worker");
    let id = cluster.send("ada+sim-slow@example.com", &api_node);
    cluster.wait_for_state("sending", &id, &api_node);
    // Sends SIGKILL while the worker's provider call is in flight.
    drop(worker);
    let scheduler = cluster.start_node("scheduler");
    cluster.wait_for_state("queued", &id, &api_node);
    let status = cluster.run_json(&["status", &id], &api_node).to_string();
    assert!(status.contains("lapsed"), "{status}");
    assert_eq!(cluster.state(&id, &api_node), "queued", "the scheduler does not call providers");
    let _replacement_worker = cluster.start_node("worker,scheduler");
    cluster.wait_for_state("accepted", &id, &api_node);
    drop(scheduler);
}

#[test]
fn a_non_redis_store_requires_one_node_with_all_roles() {
    let folder = tempfile::tempdir().unwrap();
    let run_rejected_serve = |extra_args: &[&str], env: &[(&str, &str)]| {
        let output = run(folder.path(), &[&["serve", "--port", "0"], extra_args].concat(), env);
        assert_eq!(output.code, 2, "{output:?}");
        assert!(!folder.path().join(".belfry").exists(), "no state directory was created");
        output.stderr
    };
    for stderr in [
        run_rejected_serve(&["--roles", "api,worker"], &[]),
        run_rejected_serve(&[], &[("BELFRY_ROLES", "scheduler")]),
        run_rejected_serve(&["--ephemeral", "--roles", "worker"], &[]),
    ] {
        assert!(stderr.contains("a single node has exclusive use of the store"), "{stderr}");
        assert!(stderr.contains("store.kind = \"redis\""), "the error suggests a fix: {stderr}");
    }
    let unknown_role_stderr = run_rejected_serve(&["--roles", "api,mailer"], &[]);
    assert!(unknown_role_stderr.contains("valid roles are api, worker and scheduler"), "{unknown_role_stderr}");
}
