//! Servers that all tests of a run share, so each test must use a [`unique_prefix`] for its keys and leave the server's
//! settings alone. The first test that needs a server starts it, and it exits with the test runner.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};

use super::cluster::Cluster;
use super::server::{RedisOptions, RedisServer};
use super::valkey::valkey_options;
use crate::programs::shared_build_file;

/// Returns the URL of the shared single server.
pub fn shared() -> String {
    shared_url("redis", |runner| start_single(RedisOptions::default().with_owner(runner)))
}

/// Returns the URL of the shared Valkey server, which has an append-only file.
pub fn shared_valkey() -> String {
    shared_url("valkey", |runner| start_single(valkey_options().with_config_line("appendonly yes").with_owner(runner)))
}

/// Returns the URL of the shared three-node Cluster.
pub fn shared_cluster() -> String {
    shared_url("cluster", |runner| {
        // One test's load must not make the servers consider each other dead.
        let options = RedisOptions::default().with_config_line("cluster-node-timeout 60000").with_owner(runner);
        let cluster = Cluster::start_with(&options);
        (cluster.url(), cluster.servers)
    })
}

/// Returns a key prefix that no other test uses.
pub fn unique_prefix() -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    format!("t{}-{}", Process::current().unique_name(), NEXT.fetch_add(1, Ordering::Relaxed))
}

fn start_single(options: RedisOptions) -> (String, Vec<RedisServer>) {
    let server = RedisServer::start(options);
    (server.url(), vec![server])
}

/// Reads the URL from a file in the build folder, or calls `start` with the runner's process id and writes it.
fn shared_url(kind: &str, start: impl FnOnce(u32) -> (String, Vec<RedisServer>)) -> String {
    /// Never dropped, because that would delete the servers' folders.
    static STARTED: Mutex<Vec<RedisServer>> = Mutex::new(Vec::new());
    let runner = Process::test_runner();
    let path = shared_build_file(&format!("shared-{kind}-{}.url", runner.unique_name()));
    let mut file = File::options().read(true).append(true).create(true).open(path).unwrap();
    file.lock().unwrap();
    let mut url = String::new();
    if file.read_to_string(&mut url).unwrap() > 0 {
        return url;
    }
    let (url, servers) = start(runner.id);
    STARTED.lock().unwrap().extend(servers);
    file.write_all(url.as_bytes()).unwrap();
    url
}

struct Process {
    id: u32,
    parent_id: u32,
    is_nextest: bool,
    /// In clock ticks since boot.
    start_time: u64,
}

impl Process {
    fn current() -> Self {
        Self::read(std::process::id()).unwrap()
    }

    /// Returns nextest, which runs each test in a process of its own, or under `cargo test` the current process.
    fn test_runner() -> Self {
        let mut ancestors = std::iter::successors(Some(Self::current()), |process| Self::read(process.parent_id));
        ancestors.find(|process| process.is_nextest).unwrap_or_else(Self::current)
    }

    fn read(id: u32) -> Option<Self> {
        let stat = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
        let (id_and_name, fields) = stat.rsplit_once(") ")?;
        let fields: Vec<&str> = fields.split(' ').collect();
        let is_nextest = id_and_name.ends_with("(cargo-nextest");
        Some(Self { id, parent_id: fields[1].parse().ok()?, is_nextest, start_time: fields[19].parse().ok()? })
    }

    /// The id alone is not unique, because the kernel reuses it.
    fn unique_name(&self) -> String {
        format!("{:x}-{:x}", self.id, self.start_time)
    }
}

#[test]
fn the_runner_is_nextest_if_it_started_the_test() {
    assert_eq!(Process::test_runner().is_nextest, std::env::var_os("NEXTEST").is_some());
}

#[test]
fn a_shared_server_is_started_only_once() {
    assert_eq!(shared(), shared_url("redis", |_| panic!("started again")));
}
