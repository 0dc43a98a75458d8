//! Recovery of an installation that was deployed with the variables of a recipe in `docs/deploy.md`.

mod empty_redis;
mod lost_stops;
mod reboot;

use std::collections::BTreeMap;
use std::process::Output;
use std::time::Duration;

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::server::{RedisOptions, RedisServer};
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_until;
use reqwest::blocking::{Client, RequestBuilder};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::cli::belfry_command;
use crate::cli::server_process::ServerProcess;

const TIMEOUT: Duration = Duration::from_secs(90);
/// Stands for every random value in a recipe.
const SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef";

type Variables<'a> = &'a [(&'a str, &'a str)];

struct Deployment {
    variables: BTreeMap<String, String>,
    redis: RedisServer,
    postgres: PostgresServer,
    database: &'static str,
    /// The mail server of the stored provider.
    smtp: SmtpStub,
    runtime: Runtime,
    dir: TempDir,
}

/// Is killed when it is dropped.
struct Node(ServerProcess);

/// Returns the `BELFRY_*` variables that a recipe sets.
fn recipe_variables(name: &str) -> BTreeMap<String, String> {
    let (_, recipe) = include_str!("../../../docs/deploy.md").split_once(&format!("<!-- recipe: {name} -->")).unwrap();
    let lines = recipe.split("```").nth(1).unwrap().lines().map(str::trim).filter(|line| line.starts_with("BELFRY_"));
    let to_variable = |line: &str| {
        let (name, value) = line.split_once('=').unwrap();
        (name.to_owned(), if value.starts_with("$(openssl rand") { SECRET } else { value }.to_owned())
    };
    lines.map(to_variable).collect()
}

impl Deployment {
    /// Its Redis persists only on `SAVE`.
    fn paas() -> Self {
        Self::new("paas", RedisOptions::default(), ["REDIS_URL", "DATABASE_URL"])
    }

    fn compose() -> Self {
        let redis_options = include_str!("../../../deploy/compose/redis.conf")
            .lines()
            .fold(RedisOptions::default(), RedisOptions::with_config_line);
        let mut deployment = Self::new("compose", redis_options, ["BELFRY__STORE__REDIS__URL", "BELFRY__HISTORY__URL"]);
        deployment.set("BELFRY_CONFIG", concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/compose/belfry.toml"));
        deployment
    }

    fn new(recipe: &str, redis_options: RedisOptions, [redis_variable, postgres_variable]: [&str; 2]) -> Self {
        belfry_core::tls::crypto_provider().install_default().ok();
        let runtime = Runtime::new().unwrap();
        let mut deployment = Self {
            variables: recipe_variables(recipe),
            redis: RedisServer::start(redis_options),
            postgres: PostgresServer::start(),
            database: "postgres",
            smtp: runtime.block_on(SmtpStub::start(SmtpScript::default())),
            runtime,
            dir: tempfile::tempdir().unwrap(),
        };
        deployment.set(redis_variable, &deployment.redis.url());
        deployment.set(postgres_variable, &deployment.postgres.url());
        if recipe == "paas" {
            deployment.set("BELFRY__STORE__REDIS__ALLOW_SNAPSHOTS", "true");
        }
        deployment.set("BELFRY__HTTP__LISTEN", "127.0.0.1:0");
        deployment.set("BELFRY__HTTP__PUBLIC_URL", "https://belfry.example.com");
        // The tests do not wait a minute for records to move, and read a node's log only once it has stopped.
        deployment.set("BELFRY__HISTORY__MOVE_AFTER", "0s");
        deployment.set("BELFRY__LOG__LEVEL", "warn");
        deployment
    }

    fn set(&mut self, name: &str, value: &str) {
        self.variables.insert(name.to_owned(), value.to_owned());
    }

    fn environment<'a>(&'a self, extra: Variables<'a>) -> Vec<(&'a str, &'a str)> {
        let variables = self.variables.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        variables.chain(extra.iter().copied()).collect()
    }

    fn start_node(&self, extra: Variables<'_>) -> Node {
        Node(ServerProcess::start(self.dir.path(), &[], &self.environment(extra)))
    }

    fn start_two_nodes(&self, extra: Variables<'_>) -> [Node; 2] {
        let (dir, environment) = (self.dir.path(), self.environment(extra));
        std::thread::scope(|scope| {
            let starts = [(); 2].map(|()| scope.spawn(|| Node(ServerProcess::start(dir, &[], &environment))));
            starts.map(|start| start.join().unwrap())
        })
    }

    /// Starts the first node, and stores an email provider as the dashboard does.
    fn set_up(&self) -> Node {
        let node = self.start_node(&[]);
        let provider = json!({"kind": "smtp", "url": self.smtp.url(), "from": "shop@example.com"});
        node.call("PUT", "/v1/settings/providers/main", "-", &provider);
        node
    }

    fn run(&self, args: &[&str]) -> Output {
        belfry_command(self.dir.path(), args, &self.environment(&[])).output().unwrap()
    }

    /// Returns what a command prints.
    fn output_of(&self, args: &[&str]) -> String {
        let output = self.run(args);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    /// Returns the local part of the address of every mail that was sent, sorted.
    fn mailed(&self) -> Vec<String> {
        let addresses = self.smtp.messages().into_iter().flat_map(|message| message.to);
        let mut names = Vec::from_iter(addresses.map(|address| address.replace("@example.com", "")));
        names.sort();
        names
    }

    fn wait_for_mail_to(&self, name: &str) {
        wait_until(&format!("{name} has mail"), TIMEOUT, || self.mailed().iter().any(|to| to == name).then_some(()));
    }

    /// Waits until Redis has no record left, and Postgres has a copy of all its permanent data.
    fn wait_until_postgres_has_everything(&self) {
        wait_until("the records have moved", TIMEOUT, || {
            self.redis.query::<Vec<Vec<u8>>>(&["KEYS", "*}:n????????????"]).is_empty().then_some(())
        });
        self.wait_until_mirrored();
    }

    fn wait_until_mirrored(&self) {
        let (seconds, micros): (i64, i64) = self.redis.query(&["TIME"]);
        let query = format!("SELECT min(at) > {seconds}{micros:06} FROM belfry_mirror, unnest(complete_until) at");
        for query in ["SELECT to_regclass('belfry_mirror') IS NOT NULL", &query] {
            wait_until("the mirror is complete", TIMEOUT, || {
                (self.postgres.sql_in(self.database, query) == "t").then_some(())
            });
        }
    }

    /// Kills Redis, which comes back with what it had at its last `SAVE`.
    fn crash_redis(&mut self) {
        self.redis.kill();
        self.redis.restart();
    }
}

impl Node {
    fn request(&self, method: &str, path: &str) -> RequestBuilder {
        let client = Client::builder().no_proxy().build().unwrap();
        client.request(method.parse().unwrap(), self.0.url() + path).bearer_auth(SECRET)
    }

    /// Retries while a store is unavailable, and returns the body of the successful response.
    fn call(&self, method: &str, path: &str, idempotency_key: &str, body: &Value) -> Value {
        wait_until(path, TIMEOUT, || {
            let request = self.request(method, path).header("idempotency-key", idempotency_key);
            let response = if body.is_null() { request } else { request.json(body) }.send().unwrap();
            let (status, text) = (response.status(), response.text().unwrap());
            assert!(status.is_success() || status == 503, "{path}: {status} {text}");
            status.is_success().then(|| serde_json::from_str(&text).unwrap_or(Value::String(text)))
        })
    }

    fn get(&self, path: &str) -> Value {
        self.call("GET", path, "-", &Value::Null)
    }

    /// Submits a mail to `name` under the idempotency key `name`, and returns the notification's path.
    fn mail(&self, class: &str, name: &str) -> String {
        let to = json!({"recipient": name, "email": format!("{name}@example.com")});
        let request = json!({"class": class, "to": to, "content": {"subject": "News", "text": "Hello"}});
        format!("/v1/notifications/{}", self.call("POST", "/v1/notifications", name, &request)["id"].as_str().unwrap())
    }

    fn suppress(&self, name: &str) {
        self.call(
            "POST",
            "/v1/suppressions",
            name,
            &json!({"channel": "email", "address": format!("{name}@example.com")}),
        );
    }

    fn wait_for_state(&self, notification: &str, state: &str) {
        wait_until(&format!("{notification} is {state}"), TIMEOUT, || {
            (self.get(notification)["state"] == state).then_some(())
        });
    }

    /// Stops the node and returns its log.
    fn stop(self) -> String {
        self.0.signal(Signal::TERM);
        self.0.wait_for_exit().1
    }
}
