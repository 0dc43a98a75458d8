//! Two nodes, Redis and Postgres on a private network. Callers and the mail server can always reach both nodes.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;
use serde_json::Value;

use super::network::{Cut, Host, Network};
use super::redis::{Redis, Topology};
use crate::kill::http::{Client, RawResponse};
use crate::kill::server::{Server, ServerDir};
use crate::kill::sink::SmtpSink;

pub const NODE_COUNT: usize = 2;
/// How long any request may be repeated, and how long the nodes may make no progress.
pub const TIMEOUT: Duration = Duration::from_secs(120);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Makes a primary without a replica refuse writes, as `docs/redis.md` recommends.
const MIN_REPLICAS_SETTINGS: &str = "min-replicas-to-write 1\nmin-replicas-max-lag 2";

const NODE_CONFIG: &str = "[providers.bell]\nkind = 'inbox'\n[channels.inbox]\nproviders = ['bell']\n\
    [log]\nformat = 'json'\n[alerts]\ninterval = '1s'\nto.ops = { provider = 'main', address = 'ops@example.com' }\n";
const WORKFLOW: &str = r#"
class = "marketing"
steps = [{ name = "wait", delay = "2s" }, { name = "offer", send = { channels = ["email"], template = "offer" } }]
"#;
const TEMPLATE_META: &str = "description = \"An offer.\"\nchannels = [\"email\", \"inbox\"]\nlocale = \"en\"\n";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// No durability is set, and there is no history.
    Default,
    OneReplica,
    Ack,
    /// `ack`, with [`MIN_REPLICAS_SETTINGS`].
    BoundedAck,
}

impl Durability {
    pub const fn loses_nothing(self) -> bool {
        matches!(self, Self::Default | Self::OneReplica)
    }
}

fn program() -> PathBuf {
    std::env::var_os("BELFRY_TEST_PROGRAM").map_or_else(|| env!("CARGO_BIN_EXE_belfry").into(), PathBuf::from)
}

pub struct Node {
    server: Mutex<Server>,
    pub host: Host,
    directory: ServerDir,
}

impl Node {
    fn start(host: Host, program: &Path, store_config: &str, sink: &SmtpSink) -> Self {
        let relay = host.run(|| sink.add_listener().address);
        let directory = ServerDir::with_store(store_config, relay, NODE_CONFIG);
        let write = |path: &str, text: &str| {
            let path = directory.folder().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        // With few connections, claims wait for each other.
        let config = fs::read_to_string(directory.folder().join("belfry.toml")).unwrap();
        write("belfry.toml", &config.replace("kind = \"smtp\"\n", "kind = \"smtp\"\nconnections = 2\n"));
        write("keys", &"5f".repeat(32));
        write("workflows/offer.toml", WORKFLOW);
        write("workflows/late-offer.toml", &WORKFLOW.replace("2s", "40s"));
        write("workflows/late-news.toml", &WORKFLOW.replace("2s", "40s").replace(r#""email""#, r#""inbox", "email""#));
        write("templates/offer/push.json", r#"{"title": "An offer", "body": "Everything must go."}"#);
        write("templates/offer/meta.toml", TEMPLATE_META);
        write("templates/offer/subject.txt", "{{ name }}");
        write("templates/offer/text.txt", "Everything must go.");
        Self { server: host.run(|| directory.start_program(program, &["--output", "json"])).into(), host, directory }
    }

    pub fn edit_config(&self, old: &str, new: &str) {
        let path = self.directory.folder().join("belfry.toml");
        let config = fs::read_to_string(&path).unwrap();
        assert!(config.contains(old), "{config}");
        fs::write(path, config.replace(old, new)).unwrap();
    }

    pub fn kill(&self) {
        let mut server = self.server.lock().unwrap();
        server.signal(Signal::KILL);
        server.wait_for_exit(TIMEOUT);
    }

    pub fn start_again(&self) {
        let server = self.host.run(|| self.directory.start_program(&program(), &["--output", "json"]));
        *self.server.lock().unwrap() = server;
    }

    pub fn restart(&self) {
        self.kill();
        self.start_again();
    }

    /// Starts the program under test beside this node's, and stops that one once the new one is ready.
    pub fn hand_over(&self) {
        let successor =
            self.host.run(|| self.directory.start_program(&program(), &["--output", "json", "--hand-over"]));
        let mut older = std::mem::replace(&mut *self.server.lock().unwrap(), successor);
        older.signal(Signal::TERM);
        older.wait_for_exit(TIMEOUT);
    }

    pub fn request(&self, send: impl FnOnce(&mut Client) -> io::Result<RawResponse> + Send) -> Option<RawResponse> {
        let address = self.server.lock().unwrap().address;
        self.host.run(|| send(&mut Client::with_timeout(address, REQUEST_TIMEOUT)).ok())
    }

    pub fn is_ready(&self) -> bool {
        self.request(|client| client.get("/readyz")).is_some_and(|response| response.status == 200)
    }

    pub fn doctor(&self) -> String {
        let mut command = Command::new(program());
        command.args(["doctor", "--config", "belfry.toml"]).current_dir(self.directory.folder());
        String::from_utf8(self.host.run(|| command.output().unwrap()).stdout).unwrap()
    }
}

/// The fields are dropped in this order, so that the nodes stop first.
pub struct Site {
    pub nodes: Vec<Node>,
    pub redis: Redis,
    pub durability: Durability,
    pub has_older_nodes: bool,
    pub sink: SmtpSink,
    postgres: PostgresServer,
    database_host: Host,
    _network: Network,
}

impl Site {
    pub fn start(topology: Topology, durability: Durability) -> Self {
        Self::start_program(&program(), topology, durability)
    }

    pub fn start_program(program: &Path, topology: Topology, durability: Durability) -> Self {
        let mut network = Network::new();
        let settings = if durability == Durability::BoundedAck { MIN_REPLICAS_SETTINGS } else { "" };
        let redis = Redis::start(&mut network, topology, settings);
        let database_host = network.add_host();
        let access = [("pg_hba.conf", "host all postgres all trust\n")];
        let postgres = database_host.run(|| PostgresServer::start_with("listen_addresses = '*'", &access));
        let mut store_config = format!("[store]\nkind = 'redis'\n[store.redis]\nurl = '{}'\n", redis.url());
        if durability != Durability::Default {
            store_config += &format!(
                "durability = '{}'\n[history]\nurl = '{}'\nrecords = true\n[encryption]\nkeys_file = 'keys'\n",
                if durability == Durability::OneReplica { "replicas:1" } else { "ack" },
                postgres.url().replace("127.0.0.1", &database_host.address.to_string()),
            );
        }
        let sink = database_host.run(SmtpSink::start);
        let nodes =
            Vec::from_iter((0..NODE_COUNT).map(|_| Node::start(network.add_host(), program, &store_config, &sink)));
        let has_older_nodes = program != self::program();
        let site = Self { nodes, redis, durability, has_older_nodes, sink, postgres, database_host, _network: network };
        site.wait_until_ready();
        site
    }

    pub fn wait_until_ready(&self) {
        wait_until("both nodes are ready", TIMEOUT, || self.nodes.iter().all(Node::is_ready).then_some(()));
    }

    /// Sends a request to each node in turn, beginning with `first_node`, until one gives a final answer.
    pub fn request(
        &self,
        first_node: usize,
        send: impl Fn(&mut Client) -> io::Result<RawResponse> + Sync,
    ) -> RawResponse {
        let mut nodes = self.nodes.iter().cycle().skip(first_node);
        wait_until("a node answers the request", TIMEOUT, || {
            nodes.next()?.request(&send).filter(|response| response.status != 503)
        })
    }

    /// Returns `None` if the resource does not exist.
    pub fn get(&self, path: &str) -> Option<Value> {
        let response = self.request(0, |client| client.get(path));
        assert!(matches!(response.status, 200 | 404), "{path}: {response:?}");
        (response.status == 200).then(|| response.json())
    }

    pub fn post(&self, first_node: usize, path: &str, key: &str, body: &Value) -> Value {
        let response = self.request(first_node, |client| client.post(path, key, body));
        assert!(response.status < 300, "{path}: {response:?}");
        response.json()
    }

    /// Cuts a primary and a node off from the other Redis servers and the other node.
    pub fn split(&self, primary: usize, node: usize) -> Cut {
        let (mut isolated, mut others) = self.redis.zone_and_rest(primary);
        isolated.push(self.nodes[node].host.clone());
        others.push(self.nodes[(node + 1) % NODE_COUNT].host.clone());
        Cut::between(&isolated, &others)
    }

    pub fn run_sql(&self, statements: &str) {
        self.database_host.run(|| self.postgres.sql(statements));
    }

    /// Returns the subjects of the alerts about lost writes.
    pub fn loss_alerts(&self) -> Vec<String> {
        self.sink.arrival_order().into_iter().filter(|subject| subject.contains("store_went_back")).collect()
    }

    /// Returns both nodes' log lines with this event name.
    pub fn log_events(&self, fact: &str) -> Vec<Value> {
        let log: String = self.nodes.iter().map(|node| node.directory.log()).collect();
        let lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines.filter(|line| line["fact"] == fact).collect()
    }
}
