//! The stores that the scenarios run against.

use std::time::Duration;

use belfry_store_redis::client::key_slot;
use belfry_store_redis::keys::KeyNames;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::cluster::Cluster;
use belfry_test_support::redis::sentinel::SentinelGroup;
use belfry_test_support::redis::server::RedisOptions;
use belfry_test_support::wait::wait_elapsed;
use rustix::process::Signal;

use super::fleet::redis_config;
use crate::kill::server::SQLITE_CONFIG;

const FREEZE_DURATION: Duration = Duration::from_secs(2);
/// Default number of shards on Redis Cluster.
const SHARD_COUNT: u16 = 16;

/// The kind of store to start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    /// A file, which only one node can use. All others are Redis.
    Sqlite,
    /// A single server without persistence.
    Plain,
    /// A single server that fsyncs before replying.
    Fsync,
    /// A primary with two replicas and three sentinels. Writes wait for one replica.
    Sentinel,
    Cluster,
}

impl Topology {
    pub const fn node_count(self, on_redis: usize) -> usize {
        if matches!(self, Self::Sqlite) { 1 } else { on_redis }
    }
}

pub enum Backend {
    Sqlite,
    Single { server: Box<RedisServer>, durability: &'static str },
    Sentinel(SentinelGroup),
    Cluster(Cluster),
}

/// A Cluster slot migration in progress.
pub struct SlotMigration {
    slot: u16,
    source_server: usize,
    target_server: usize,
}

impl Backend {
    pub fn start(topology: Topology) -> Self {
        let start_single_server = |options: RedisOptions, durability| Self::Single {
            server: Box::new(RedisServer::start(options)),
            durability,
        };
        match topology {
            Topology::Sqlite => Self::Sqlite,
            Topology::Plain => start_single_server(RedisOptions::default(), "ack"),
            Topology::Fsync => start_single_server(
                RedisOptions::default().with_config_line("appendonly yes").with_config_line("appendfsync always"),
                "fsync",
            ),
            Topology::Sentinel => Self::Sentinel(SentinelGroup::start(2, 3)),
            Topology::Cluster => Self::Cluster(Cluster::start()),
        }
    }

    /// Returns the store section of the nodes' configuration.
    pub fn config_section(&self) -> String {
        match self {
            Self::Sqlite => SQLITE_CONFIG.to_owned(),
            Self::Single { server, durability } => redis_config(&server.url(), durability),
            Self::Sentinel(sentinels) => redis_config(&sentinels.url(), "replicas:1"),
            Self::Cluster(cluster) => redis_config(&cluster.url(), "ack"),
        }
    }

    fn single_server(&mut self) -> &mut RedisServer {
        let Self::Single { server, .. } = self else { panic!("not a single-server deployment") };
        server
    }

    pub fn flush_scripts(&mut self) {
        self.single_server().query(&["SCRIPT", "FLUSH"])
    }

    pub fn disconnect_clients(&mut self) {
        let _: i64 = self.single_server().query(&["CLIENT", "KILL", "TYPE", "normal"]);
    }

    pub fn freeze_briefly(&mut self) {
        self.single_server().signal(Signal::STOP);
        wait_elapsed(FREEZE_DURATION);
        self.single_server().signal(Signal::CONT);
    }

    /// Kills the server and restarts it with the data it had on disk.
    pub fn restart(&mut self) {
        self.single_server().kill();
        self.single_server().restart();
    }

    /// Kills the primary and leaves Sentinel to detect the failure.
    pub fn kill_primary(&mut self) {
        let Self::Sentinel(sentinels) = self else { panic!("not a Sentinel deployment") };
        sentinels.servers[0].kill();
    }

    /// Waits until a replica has been promoted to primary.
    pub fn wait_for_failover(&self) {
        let Self::Sentinel(sentinels) = self else { panic!("not a Sentinel deployment") };
        sentinels.wait_for_failover();
    }

    /// Starts migrating the slot of `shard`, which must not have been migrated before.
    pub fn begin_migration(&self, shard: usize) -> SlotMigration {
        let Self::Cluster(cluster) = self else { panic!("not a Cluster deployment") };
        let key_names = KeyNames::new("belfry".into(), SHARD_COUNT);
        let slot = key_slot(&key_names.sequence(u16::try_from(shard).unwrap() % SHARD_COUNT));
        let source_server = cluster.slot_owner(slot);
        let target_server = (source_server + 1) % cluster.servers.len();
        cluster.begin_migration(slot, source_server, target_server);
        cluster.move_keys(slot, source_server, target_server, 20);
        SlotMigration { slot, source_server, target_server }
    }

    pub fn finish_migration(&self, migration: &SlotMigration) {
        let Self::Cluster(cluster) = self else { panic!("not a Cluster deployment") };
        let SlotMigration { slot, source_server, target_server } = *migration;
        while cluster.move_keys(slot, source_server, target_server, 100) > 0 {}
        cluster.finish_migration(slot, source_server, target_server);
    }
}
