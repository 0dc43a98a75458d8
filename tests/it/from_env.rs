//! Runs nodes as a hosting platform does: from environment variables, without a file.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Output;
use std::time::Duration;

use belfry_test_support::ports::free_ports;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::server::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_until;
use reqwest::Method;
use reqwest::blocking::{Client, RequestBuilder};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cli::belfry_command;
use crate::cli::server_process::ServerProcess;

const BOOTSTRAP_KEY: &str = "0123456789abcdef0123456789abcdef";
/// Part of the passwords of both Redis and Postgres.
const SECRET: &str = "hunter2";
const TIMEOUT: Duration = Duration::from_secs(60);

/// The services that a platform attaches to an app.
struct Platform {
    redis: RedisServer,
    postgres: PostgresServer,
}

/// A node with a working directory of its own.
struct Node {
    process: ServerProcess,
    dir: TempDir,
    port: u16,
    env: Vec<(String, String)>,
}

impl Platform {
    fn start() -> Self {
        let redis = RedisServer::start_default();
        let () = redis.query(&["CONFIG", "SET", "requirepass", &format!("{SECRET}/@")]);
        Self { redis, postgres: PostgresServer::start() }
    }

    /// Starts `serve --from-env` with the platform's three variables, the keys and `extra_env`.
    fn start_node(&self, extra_env: &[(&str, &str)]) -> Node {
        let [port] = free_ports();
        let env = [
            ("PORT", port.to_string()),
            ("REDIS_URL", format!("redis://default:{SECRET}%2F%40@{}", self.redis.address())),
            ("DATABASE_URL", self.postgres.url().replace('@', &format!(":{SECRET}@"))),
            ("BELFRY_BOOTSTRAP_KEY", BOOTSTRAP_KEY.to_owned()),
            ("BELFRY__ENCRYPTION__KEYS", crate::server::HISTORY_KEY.to_owned()),
            ("BELFRY__STORE__REDIS__ALLOW_SNAPSHOTS", "true".to_owned()),
            ("BELFRY__OUTBOX__FALLBACK", "true".to_owned()),
        ];
        let env = Vec::from_iter(env.iter().map(|(name, value)| (*name, value.as_str())));
        Node::start(&["--from-env"], port, &[&env, extra_env].concat())
    }

    /// Starts two nodes at the same moment.
    fn start_two_nodes(&self) -> [Node; 2] {
        std::thread::scope(|scope| {
            [(); 2].map(|()| scope.spawn(|| self.start_node(&[]))).map(|node| node.join().unwrap())
        })
    }

    fn postgres_record_count(&self) -> u32 {
        self.postgres.sql("SELECT count(*) FROM belfry_items").trim().parse().unwrap()
    }
}

impl Node {
    fn start(args: &[&str], port: u16, env: &[(&str, &str)]) -> Self {
        belfry_core::tls::crypto_provider().install_default().ok();
        let dir = tempfile::tempdir().unwrap();
        let process = ServerProcess::start(dir.path(), args, env);
        let env = env.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Self { process, dir, port, env }
    }

    /// Builds a request with the bootstrap key.
    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let client = Client::builder().no_proxy().build().unwrap();
        client.request(method, format!("http://127.0.0.1:{}{path}", self.port)).bearer_auth(BOOTSTRAP_KEY)
    }

    /// Retries until the request succeeds, and returns the response's body.
    fn call(&self, method: Method, path: &str, idempotency_key: &str, body: &Value) -> Value {
        wait_until(path, TIMEOUT, || {
            let request = self.request(method.clone(), path).header("idempotency-key", idempotency_key);
            let response = request.json(body).send().unwrap();
            (response.status() != 503).then(|| response.error_for_status().unwrap().json().unwrap())
        })
    }

    /// Runs a command as a shell on the node's machine would.
    fn run(&self, args: &[&str]) -> Output {
        let env = Vec::from_iter(self.env.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        run(self.dir.path(), args, &[&env[..], &[("BELFRY_FROM_ENV", "true")]].concat())
    }

    /// Creates the first admin, and returns the session's cookie.
    fn sign_in(&self) -> String {
        let body = json!({"name": "ada", "password": "a long enough password", "first": "-"});
        wait_until("an admin is signed in", TIMEOUT, || {
            let response = self.request(Method::POST, "/admin/login").json(&body).send().unwrap();
            Some(response.headers().get("set-cookie")?.to_str().ok()?.split(';').next()?.to_owned())
        })
    }

    /// Returns the snapshot from which the dashboard's overview is drawn.
    fn overview(&self, cookie: &str) -> Value {
        let events = self.request(Method::GET, "/admin/api/live").header("cookie", cookie).send().unwrap();
        let mut lines = BufReader::new(events.error_for_status().unwrap()).lines().map(Result::unwrap);
        lines.find_map(|line| serde_json::from_str(line.strip_prefix("data:")?).ok()).unwrap()
    }

    /// Triggers a workflow whose run waits, and so stores a record.
    fn start_run(&self, key: &str) {
        let send = json!({"name": "mail", "send": {"channels": ["inbox"], "template": "comment"}});
        let data =
            json!({"sender": "Shop", "author": "Bob", "title": "Plan", "text": "Yes", "url": "https://example.com"});
        let definition = json!({"class": "transactional", "steps": [{"name": "wait", "delay": "1h"}, send]});
        self.call(Method::PUT, "/v1/workflows/later", key, &definition);
        self.call(
            Method::POST,
            "/v1/workflows/later/trigger",
            key,
            &json!({"to": {"recipients": ["ann"]}, "data": data}),
        );
    }

    /// Stops the node and returns its log.
    fn stop(self) -> String {
        self.process.signal(Signal::TERM);
        let (status, log) = self.process.wait_for_exit();
        assert!(status.success(), "{log}");
        log
    }
}

fn run(dir: &Path, args: &[&str], env: &[(&str, &str)]) -> Output {
    belfry_command(dir, args, env).output().unwrap()
}

fn printed_text(output: &Output) -> String {
    String::from_utf8([&output.stdout[..], &output.stderr].concat()).unwrap()
}

/// Returns each node's warnings as one text, sorted.
fn node_warnings(overview: &Value) -> Vec<String> {
    let nodes = overview["nodes"].as_array().unwrap().iter();
    let mut warnings = Vec::from_iter(nodes.map(|node| node.get("warnings").map(Value::to_string).unwrap_or_default()));
    warnings.sort();
    warnings
}

#[test]
fn slow_two_nodes_run_from_three_platform_variables_and_a_bootstrap_key() {
    let platform = Platform::start();
    let [first, second] = platform.start_two_nodes();
    let email =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "s", "text": "t"}});
    for node in [&first, &second] {
        node.call(Method::POST, "/v1/notifications", "once", &email);
    }
    let outbox = wait_until("the message is in the outbox", TIMEOUT, || {
        let outbox: Value = second.request(Method::GET, "/v1/outbox").send().unwrap().json().unwrap();
        outbox["messages"].as_array().filter(|messages| !messages.is_empty()).cloned()
    });
    assert_eq!(outbox.len(), 1);
    first.start_run("first");
    assert!(platform.postgres_record_count() > 0);

    for args in [&["health"][..], &["check-config"], &["keys", "list"], &["store", "reencrypt", "--dry-run"]] {
        let output = second.run(args);
        assert!(output.status.success() && !printed_text(&output).contains(SECRET), "{args:?}: {output:?}");
    }
    let doctor = printed_text(&second.run(&["doctor", "--output", "json"]));
    assert!(doctor.contains(&platform.redis.address()) && !doctor.contains(SECRET), "{doctor}");
    assert!(!first.overview(&first.sign_in()).to_string().contains(SECRET));

    // A restart finds the records where they are. Empty variables, as templates leave them, change nothing.
    let logs = [first.stop(), second.stop()];
    let count_before = platform.postgres_record_count();
    let restarted = platform.start_node(&[("BELFRY_CONFIG", ""), ("BELFRY_ROLES", ""), ("BELFRY__LOG__LEVEL", "")]);
    restarted.start_run("second");
    assert!(platform.postgres_record_count() > count_before);
    assert!(!logs.concat().contains(SECRET) && !restarted.stop().contains(SECRET));
}

#[test]
fn slow_a_password_that_is_changed_in_the_dashboard_reaches_both_nodes() {
    let platform = Platform::start();
    let nodes = platform.start_two_nodes();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let stub = runtime.block_on(SmtpStub::start(SmtpScript::default().with_login("shop", "new")));
    let cookie = nodes[0].sign_in();
    let dashboard = |method, path: &str| {
        let client = Client::builder().no_proxy().build().unwrap();
        client.request(method, format!("http://127.0.0.1:{}{path}", nodes[0].port)).header("cookie", &cookie)
    };
    let session: Value = dashboard(Method::GET, "/admin/api/session").send().unwrap().json().unwrap();
    for (password, is_right) in [("old", false), ("new", true)] {
        let url = format!("smtp://shop@{}", stub.address());
        let provider = json!({"kind": "smtp", "url": url, "from": "shop@example.com", "password": password});
        wait_until("the provider is stored", TIMEOUT, || {
            let request = dashboard(Method::PUT, "/v1/settings/providers/main").header("belfry-why", "rotation");
            let request = request.header("belfry-csrf", session["user"]["csrf"].as_str().unwrap());
            let status = request.json(&provider).send().unwrap().status();
            assert!(status.is_success() || status == 503, "{status}");
            status.is_success().then_some(())
        });
        for node in &nodes {
            wait_until("the node has the password", TIMEOUT, || {
                let check = node.call(Method::POST, "/v1/settings/providers/main/check", "-", &json!({}));
                (check["ok"] == is_right).then_some(())
            });
        }
    }
    let [first, second] = nodes;
    first.stop();
    let content = json!({"subject": "s", "text": "t"});
    second.call(
        Method::POST,
        "/v1/notifications",
        "k",
        &json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": content}),
    );
    assert_eq!(runtime.block_on(stub.wait_for_messages(1))[0].to, ["ann@example.com"]);
}

#[test]
fn an_existing_installation_keeps_its_records_in_redis() {
    let platform = Platform::start();
    // It has no records yet, so nothing but its age keeps it from being moved.
    platform.start_node(&[("DATABASE_URL", "")]).stop();
    let node = platform.start_node(&[]);
    node.start_run("first");
    wait_until("the history database is ready", TIMEOUT, || {
        platform.postgres.sql("SELECT to_regclass('belfry_items')").contains("belfry_items").then_some(())
    });
    assert_eq!(platform.postgres_record_count(), 0);
}

#[test]
fn slow_the_dashboard_has_every_node_s_warnings_also_after_a_reload() {
    let platform = Platform::start();
    let config_file = tempfile::NamedTempFile::new().unwrap();
    let first = platform.start_node(&[]);
    let second = platform.start_node(&[("BELFRY_CONFIG", config_file.path().to_str().unwrap())]);
    let cookie = first.sign_in();
    let warning = "has no effect: no [alerts.to.";
    for (text, expected_count) in [("alerts.after = '2m'", 1), ("", 0)] {
        std::fs::write(&config_file, text).unwrap();
        second.process.signal(Signal::HUP);
        wait_until("the dashboard has the nodes' warnings", TIMEOUT, || {
            let nodes = node_warnings(&first.overview(&cookie));
            let count = nodes.iter().filter(|warnings| warnings.contains(warning)).count();
            (nodes.len() == 2 && count == expected_count).then_some(())
        });
    }
    assert_eq!(second.stop().matches(warning).count(), 1);
}

#[test]
fn a_redis_url_beside_sqlite_is_logged_shown_and_fails_doctor() {
    let [port] = free_ports();
    let listen = format!("127.0.0.1:{port}");
    let env = [("BELFRY__HTTP__LISTEN", listen.as_str()), ("BELFRY_BOOTSTRAP_KEY", BOOTSTRAP_KEY)];
    let env_with_url =
        [&env[..], &[("BELFRY__STORE__KIND", "sqlite"), ("BELFRY__STORE__REDIS__URL", "redis://127.0.0.1:6380")]]
            .concat();
    let node = Node::start(&[], port, &env_with_url);
    let warning = &node.overview(&node.sign_in())["nodes"][0]["warnings"][0];
    assert!(warning["text"].as_str().unwrap().starts_with("store.redis.url has no effect"), "{warning}");
    assert_eq!(warning["is_serious"], true);
    for (env, expected_code) in [(&env[..], 0), (&env_with_url, 3)] {
        let output = run(node.dir.path(), &["doctor"], env);
        assert_eq!(output.status.code(), Some(expected_code), "{}", printed_text(&output));
    }
    assert!(node.stop().contains("has no effect: store.kind is"));
}
