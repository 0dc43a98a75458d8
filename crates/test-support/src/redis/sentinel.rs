//! A primary with replicas, monitored by sentinels.

use std::time::Duration;

use super::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use crate::wait::wait_until;

/// The master name under which the sentinels monitor the primary.
pub const MASTER_NAME: &str = "shop";

/// How long a server must be silent before the sentinels consider it down. It has to exceed any pause on an overloaded
/// machine, or they replace a healthy primary, which loses writes that the test did not plan to lose.
const DOWN_AFTER_MS: u32 = 5_000;
/// Maximum wait for a failover, which normally takes about 6 s. Each split vote adds 6 s, and a sentinel that was
/// paused for 2 s enters TILT mode and does nothing for 30 s.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(60);

pub struct SentinelGroup {
    /// The first server is the initial primary.
    pub servers: Vec<RedisServer>,
    pub sentinels: Vec<RedisServer>,
}

impl SentinelGroup {
    /// Starts a primary with the given numbers of replicas and sentinels. The quorum is a majority of the sentinels.
    pub fn start(replica_count: usize, sentinel_count: usize) -> Self {
        let primary = RedisServer::start_default();
        let mut servers = vec![primary];
        for _ in 0..replica_count {
            let replica_options =
                RedisOptions::default().with_config_line(&format!("replicaof 127.0.0.1 {}", servers[0].port()));
            servers.push(RedisServer::start(replica_options));
        }
        wait_until("the replicas are in sync", REDIS_TIMEOUT, || {
            let info: String = servers[0].query(&["INFO", "replication"]);
            (info.matches("state=online").count() == replica_count).then_some(())
        });
        let quorum = sentinel_count / 2 + 1;
        let sentinels: Vec<RedisServer> =
            (0..sentinel_count).map(|_| RedisServer::start(sentinel_options(servers[0].port(), quorum))).collect();
        let group = Self { servers, sentinels };
        let other_sentinel_count = group.sentinels.len() - 1;
        wait_until("the sentinels discover all replicas and each other", REDIS_TIMEOUT, || {
            let knows_topology = |sentinel: &RedisServer| {
                // A sentinel that has just started on a busy machine may be slow to respond.
                let fields: Vec<String> = sentinel.try_query(&["SENTINEL", "MASTER", MASTER_NAME]).unwrap_or_default();
                let field = |name: &str| fields.iter().skip_while(|field| *field != name).nth(1).cloned();
                field("num-slaves") == Some(replica_count.to_string())
                    && field("num-other-sentinels") == Some(other_sentinel_count.to_string())
            };
            group.sentinels.iter().all(knows_topology).then_some(())
        });
        group
    }

    pub fn url(&self) -> String {
        let hosts: Vec<String> = self.sentinels.iter().map(RedisServer::address).collect();
        format!("redis+sentinel://{}/{MASTER_NAME}", hosts.join(","))
    }

    /// Returns the primary's port according to the first sentinel.
    pub fn primary_port(&self) -> u16 {
        let address: Vec<String> = self.sentinels[0].query(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME]);
        address[1].parse().unwrap()
    }

    /// Waits until a replica has replaced the initial primary.
    pub fn wait_for_failover(&self) {
        wait_until("a replica is promoted", FAILOVER_TIMEOUT, || {
            (self.primary_port() != self.servers[0].port()).then_some(())
        });
    }
}

fn sentinel_options(primary_port: u16, quorum: usize) -> RedisOptions {
    RedisOptions {
        program: "redis-sentinel".into(),
        config_lines: vec![
            "bind 127.0.0.1".into(),
            "protected-mode no".into(),
            format!("sentinel monitor {MASTER_NAME} 127.0.0.1 {primary_port} {quorum}"),
            format!("sentinel down-after-milliseconds {MASTER_NAME} {DOWN_AFTER_MS}"),
            format!("sentinel failover-timeout {MASTER_NAME} 3000"),
        ],
        ..RedisOptions::default()
    }
}
