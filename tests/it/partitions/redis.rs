//! Redis under Sentinel or as a Cluster, with each server on a host of its own.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use belfry_test_support::programs::stdout_of;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::sentinel::MASTER_NAME;
use belfry_test_support::redis::server::RedisOptions;
use belfry_test_support::wait::wait_until;
use redis::FromRedisValue;

use super::network::{Host, Network};

/// How long a server must be silent before it is replaced.
const DOWN_AFTER_MS: u32 = 3_000;
/// A sentinel that was starved of CPU time does nothing for 30 seconds.
const TIMEOUT: Duration = Duration::from_secs(90);
/// A killed server keeps what it has written to the file, so it needs no `fsync`.
const APPEND_ONLY_SETTINGS: &str = "appendonly yes\nappendfsync no";
const CLUSTER_PRIMARY_COUNT: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Topology {
    /// A primary, two replicas and three sentinels.
    Sentinel,
    Cluster {
        replicas_per_primary: usize,
    },
}

pub struct Server {
    pub host: Host,
    process: Mutex<RedisServer>,
}

impl Server {
    fn start(host: Host, options: RedisOptions) -> Self {
        let process = host.run(|| RedisServer::start(options.with_config_line("bind 0.0.0.0")));
        Self { host, process: process.into() }
    }

    pub fn address(&self) -> String {
        format!("{}:{}", self.host.address, self.process.lock().unwrap().port())
    }

    pub fn query<T: FromRedisValue + Send>(&self, args: &[&str]) -> Option<T> {
        self.host.run(|| self.process.lock().unwrap().try_query(args).ok())
    }

    fn replication_info(&self) -> String {
        self.query(&["INFO", "replication"]).unwrap_or_default()
    }

    pub fn is_primary(&self) -> bool {
        self.replication_info().contains("role:master")
    }

    pub fn kill(&self) {
        self.process.lock().unwrap().kill();
    }

    pub fn restart(&self) {
        self.host.run(|| self.process.lock().unwrap().restart());
    }
}

pub struct Redis {
    pub topology: Topology,
    pub servers: Vec<Server>,
    pub sentinels: Vec<Server>,
}

impl Redis {
    /// Every server gets the configuration lines in `settings`.
    pub fn start(network: &mut Network, topology: Topology, settings: &str) -> Self {
        let options = RedisOptions::default().with_config_line(APPEND_ONLY_SETTINGS).with_config_line(settings);
        let mut redis = Self { topology, servers: Vec::new(), sentinels: Vec::new() };
        match topology {
            Topology::Sentinel => redis.start_with_sentinels(network, &options),
            Topology::Cluster { replicas_per_primary } => redis.start_cluster(network, options, replicas_per_primary),
        }
        redis.wait_until_healthy();
        redis
    }

    fn start_with_sentinels(&mut self, network: &mut Network, options: &RedisOptions) {
        self.servers.push(Server::start(network.add_host(), options.clone()));
        let primary = self.servers[0].address().replace(':', " ");
        // Sentinel prefers the lower priority, even to a replica that has more writes.
        for priority in [50, 10] {
            let settings = format!("replicaof {primary}\nreplica-priority {priority}");
            let options = options.clone().with_config_line(&settings);
            self.servers.push(Server::start(network.add_host(), options));
        }
        // Otherwise the sentinels find the replicas only ten seconds later.
        wait_until("the replicas are in sync", TIMEOUT, || self.is_healthy().then_some(()));
        let config_lines = vec![
            "protected-mode no".into(),
            format!("sentinel monitor {MASTER_NAME} {primary} 2"),
            format!("sentinel down-after-milliseconds {MASTER_NAME} {DOWN_AFTER_MS}"),
            format!("sentinel failover-timeout {MASTER_NAME} {DOWN_AFTER_MS}"),
        ];
        let options = RedisOptions { program: "redis-sentinel".into(), config_lines, ..RedisOptions::default() };
        self.sentinels.extend((0..3).map(|_| Server::start(network.add_host(), options.clone())));
    }

    fn start_cluster(&mut self, network: &mut Network, options: RedisOptions, replicas_per_primary: usize) {
        let options = options
            .with_config_line("cluster-enabled yes")
            .with_config_line("repl-ping-replica-period 1")
            .with_config_line(&format!("cluster-node-timeout {DOWN_AFTER_MS}"));
        for _ in 0..CLUSTER_PRIMARY_COUNT * (1 + replicas_per_primary) {
            self.servers.push(Server::start(network.add_host(), options.clone()));
        }
        let mut create = Command::new("redis-cli");
        create.args(["--cluster", "create"]).args(self.servers.iter().map(Server::address));
        create.args(["--cluster-replicas", &replicas_per_primary.to_string(), "--cluster-yes"]);
        self.servers[0].host.run(|| stdout_of(&mut create));
    }

    /// Returns the servers, and then the sentinels.
    pub fn processes(&self) -> impl Iterator<Item = &Server> {
        self.servers.iter().chain(&self.sentinels)
    }

    /// Returns the hosts of one server and of the sentinel in its zone, and then all the other hosts.
    pub fn zone_and_rest(&self, server: usize) -> (Vec<Host>, Vec<Host>) {
        let (mut zone, mut rest) = (Vec::new(), Vec::new());
        for (index, process) in self.servers.iter().enumerate().chain(self.sentinels.iter().enumerate()) {
            if index == server { &mut zone } else { &mut rest }.push(process.host.clone());
        }
        (zone, rest)
    }

    /// Returns the indexes of a primary's replicas.
    pub fn replicas_of(&self, primary: usize) -> Vec<usize> {
        let line = format!("master_host:{}\r", self.servers[primary].host.address);
        Vec::from_iter((0..self.servers.len()).filter(|index| self.servers[*index].replication_info().contains(&line)))
    }

    pub fn url(&self) -> String {
        let addresses = |servers: &[Server]| Vec::from_iter(servers.iter().map(Server::address)).join(",");
        match self.topology {
            Topology::Sentinel => format!("redis+sentinel://{}/{MASTER_NAME}", addresses(&self.sentinels)),
            Topology::Cluster { .. } => format!("redis+cluster://{}", addresses(&self.servers)),
        }
    }

    const fn primary_count(&self) -> usize {
        if matches!(self.topology, Topology::Sentinel) { 1 } else { CLUSTER_PRIMARY_COUNT }
    }

    /// Returns the indexes of the servers that consider themselves primaries. In a Cluster, the first has slot 0.
    pub fn primaries(&self) -> Vec<usize> {
        let mut primaries = Vec::from_iter((0..self.servers.len()).filter(|index| self.servers[*index].is_primary()));
        // The empty key is in slot 0.
        primaries.sort_by_key(|index| self.servers[*index].query::<i64>(&["EXISTS", ""]).is_none());
        primaries
    }

    /// Waits until a server other than `old_primary` has taken its place.
    pub fn wait_for_failover(&self, old_primary: usize) {
        wait_until("a replica is promoted", TIMEOUT, || {
            let other_primaries = self.primaries().into_iter().filter(|index| *index != old_primary);
            (other_primaries.count() == self.primary_count()).then_some(())
        });
    }

    /// Waits until every replica follows its primary, and all agree on who that is.
    pub fn wait_until_healthy(&self) {
        wait_until("every Redis server is healthy", TIMEOUT, || self.is_healthy().then_some(()));
    }

    fn is_healthy(&self) -> bool {
        let primaries = self.primaries();
        // After a cut, a replica stays online while its connection waits to retransmit.
        let is_following =
            |line: &&str| line.contains("state=online") && (line.ends_with("lag=0") || line.ends_with("lag=1"));
        let replica_count =
            |index: &usize| self.servers[*index].replication_info().lines().filter(is_following).count();
        let is_replicated = primaries.len() == self.primary_count()
            && primaries.iter().map(replica_count).sum::<usize>() == self.servers.len() - primaries.len();
        let knows_cluster = |server: &Server| {
            server.query::<String>(&["CLUSTER", "INFO"]).is_some_and(|info| info.contains("cluster_state:ok"))
                && server.query::<String>(&["CLUSTER", "NODES"]).is_some_and(|nodes| !nodes.contains("fail"))
        };
        is_replicated
            && match self.topology {
                Topology::Sentinel => self.sentinels.iter().all(|sentinel| self.is_current(sentinel, primaries[0])),
                Topology::Cluster { .. } => self.servers.iter().all(knows_cluster),
            }
    }

    /// Whether the sentinel knows the primary and its peers, and could promote either replica.
    fn is_current(&self, sentinel: &Server, primary: usize) -> bool {
        type Fields = BTreeMap<String, String>;
        let Some(fields) = sentinel.query::<Fields>(&["SENTINEL", "MASTER", MASTER_NAME]) else { return false };
        let replicas: Vec<Fields> = sentinel.query(&["SENTINEL", "REPLICAS", MASTER_NAME]).unwrap_or_default();
        let is_usable = |replica: &&Fields| replica["flags"] == "slave" && replica["master-link-status"] == "ok";
        fields["ip"] == self.servers[primary].host.address.to_string()
            && fields["flags"] == "master"
            && fields["num-other-sentinels"] == "2"
            && replicas.iter().filter(is_usable).count() == 2
    }

    /// Asks a sentinel to replace a primary that is healthy.
    pub fn request_failover(&self) {
        wait_until("a sentinel starts the failover", TIMEOUT, || {
            self.sentinels[0].query::<String>(&["SENTINEL", "FAILOVER", MASTER_NAME])
        });
    }
}
