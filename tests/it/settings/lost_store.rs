//! A Redis without Postgres restarts empty, under a node that has the variables of the manual's PaaS recipe.

use std::time::Duration;

use belfry_test_support::ports::free_ports;
use belfry_test_support::redis::server::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_until;
use reqwest::blocking::Client;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::{MAIN, PASSWORD, email, smtp_provider};
use crate::cli::server_process::ServerProcess;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Stands for each value that the recipe generates.
const SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

struct Node {
    process: ServerProcess,
    port: u16,
    _dir: TempDir,
}

impl Node {
    fn start(redis: &RedisServer) -> Self {
        belfry_core::tls::crypto_provider().install_default().ok();
        let (_, recipe) = include_str!("../../../docs/deploy.md").split_once("<!-- recipe: paas -->").unwrap();
        let lines = recipe.split("```").nth(1).unwrap().lines().map(str::trim);
        let variables = lines.filter(|line| line.starts_with("BELFRY")).filter_map(|line| line.split_once('='));
        let mut env =
            Vec::from_iter(variables.map(|(name, value)| (name, if value.starts_with('$') { SECRET } else { value })));
        let [port] = free_ports();
        let listen = format!("127.0.0.1:{port}");
        let redis_url = redis.url();
        env.extend([("BELFRY__HTTP__LISTEN", &*listen), ("REDIS_URL", &*redis_url)]);
        env.push(("BELFRY__STORE__REDIS__ALLOW_SNAPSHOTS", "true"));
        let dir = tempfile::tempdir().unwrap();
        Self { process: ServerProcess::start(dir.path(), &[], &env), port, _dir: dir }
    }

    /// Repeats the request while the store is unavailable.
    fn call(&self, method: &str, path: &str, idempotency_key: &str, body: &Value) -> (u16, Value) {
        let client = Client::builder().no_proxy().tls_certs_only([]).build().unwrap();
        wait_until(path, TIMEOUT, || {
            let request = client.request(method.parse().unwrap(), format!("http://127.0.0.1:{}{path}", self.port));
            let request = request.bearer_auth(SECRET).header("idempotency-key", idempotency_key);
            let response = if body.is_null() { request } else { request.json(body) }.send().unwrap();
            (response.status() != 503).then(|| (response.status().as_u16(), response.json().unwrap()))
        })
    }

    fn send(&self, key: &str) -> (u16, Value) {
        self.call("POST", "/v1/notifications", key, &email("ann@example.com"))
    }

    fn has_lost_settings(&self) -> bool {
        self.call("GET", "/v1/settings", "-", &Value::Null).1["warnings"].to_string().contains("vanished")
    }

    /// Returns the node's log.
    fn stop(self) -> String {
        self.process.signal(Signal::TERM);
        self.process.wait_for_exit().1
    }
}

fn restart_empty(redis: &mut RedisServer) {
    redis.kill();
    redis.restart();
}

#[test]
fn slow_a_running_node_keeps_its_provider_and_a_restarted_one_refuses_live_mail() {
    let runtime = Runtime::new().unwrap();
    let stub = runtime.block_on(SmtpStub::start(SmtpScript::default().with_login("shop", PASSWORD)));
    let assert_sent = |node: &Node, key: &str, count: usize| {
        assert_eq!(node.send(key).0, 202);
        wait_until(key, TIMEOUT, || (stub.messages().len() == count).then_some(()));
    };
    let mut redis = RedisServer::start_default();
    let node = Node::start(&redis);
    assert_eq!(node.call("PUT", MAIN, "provider", &smtp_provider(&stub, PASSWORD)).0, 201);

    restart_empty(&mut redis);
    wait_until("the node notices the loss", TIMEOUT, || node.has_lost_settings().then_some(()));
    assert_sent(&node, "kept", 1);
    // A change stores the kept settings with it, so the next node has them too.
    let (status, saved) = node.call("PUT", "/v1/settings/environments/preview", "change", &json!({"outbox": true}));
    assert_eq!(status, 201, "{saved}");
    assert!(!node.has_lost_settings());
    assert!(node.stop().contains("vanished"));
    let node = Node::start(&redis);
    assert_sent(&node, "stored-again", 2);

    restart_empty(&mut redis);
    wait_until("the node notices the loss", TIMEOUT, || node.has_lost_settings().then_some(()));
    node.stop();
    let node = Node::start(&redis);
    let (status, problem) = node.send("refused");
    assert_eq!((status, &problem["errors"][0]["code"]), (422, &json!("no_provider")), "{problem}");
    let (status, saved) = node.call("PUT", MAIN, "again", &smtp_provider(&stub, PASSWORD));
    assert_eq!(status, 201, "{saved}");
    assert_sent(&node, "refused", 3);
}
