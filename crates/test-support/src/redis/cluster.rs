//! A Redis Cluster of three primaries.

use super::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use crate::ports::free_ports;
use crate::wait::wait_until;

const SLOT_COUNT: u16 = 16_384;

pub struct Cluster {
    pub servers: Vec<RedisServer>,
}

impl Cluster {
    /// Starts the cluster, which takes about two seconds: Redis keeps a new primary read-only for that long, and has no
    /// setting for it.
    pub fn start() -> Self {
        Self::start_with(&RedisOptions::default().with_config_line("cluster-node-timeout 2000"))
    }

    pub fn start_with(options: &RedisOptions) -> Self {
        let bus_ports: [u16; 3] = free_ports();
        let servers: Vec<RedisServer> = bus_ports
            .iter()
            .map(|bus_port| {
                let options = options
                    .clone()
                    .with_config_line("cluster-enabled yes")
                    .with_config_line("cluster-config-file nodes.conf")
                    .with_config_line(&format!("cluster-port {bus_port}"));
                RedisServer::start(options)
            })
            .collect();
        for (index, server) in (0..3_u16).zip(&servers) {
            let (first_slot, end_slot) =
                (index * (SLOT_COUNT / 3), if index == 2 { SLOT_COUNT } else { (index + 1) * (SLOT_COUNT / 3) });
            let () = server.query(&["CLUSTER", "SET-CONFIG-EPOCH", &(index + 1).to_string()]);
            let () = server.query(&["CLUSTER", "ADDSLOTSRANGE", &first_slot.to_string(), &(end_slot - 1).to_string()]);
        }
        // Send `CLUSTER MEET` for every pair, because discovery through gossip can take a second longer.
        for (from, to) in [(0, 1), (0, 2), (1, 2)] {
            let (port, bus_port) = (servers[to].port().to_string(), bus_ports[to].to_string());
            let () = servers[from].query(&["CLUSTER", "MEET", "127.0.0.1", &port, &bus_port]);
        }
        let cluster = Self { servers };
        cluster.wait_until_healthy();
        cluster
    }

    /// Waits until every server reports that all slots are served.
    pub fn wait_until_healthy(&self) {
        wait_until("the Cluster is healthy", REDIS_TIMEOUT, || {
            let is_healthy = |server: &RedisServer| {
                let info: String = server.query(&["CLUSTER", "INFO"]);
                info.contains("cluster_state:ok") && info.contains("cluster_slots_ok:16384")
            };
            self.servers.iter().all(is_healthy).then_some(())
        });
    }

    pub fn url(&self) -> String {
        let hosts: Vec<String> = self.servers.iter().map(RedisServer::address).collect();
        format!("redis+cluster://{}", hosts.join(","))
    }

    /// Returns the index of the server that initially owns `slot`.
    pub fn slot_owner(&self, slot: u16) -> usize {
        usize::from((slot / (SLOT_COUNT / 3)).min(2))
    }

    fn node_id(&self, index: usize) -> String {
        self.servers[index].query(&["CLUSTER", "MYID"])
    }

    /// Marks `slot` as migrating. Its keys are not moved yet.
    pub fn begin_migration(&self, slot: u16, from: usize, to: usize) {
        let slot = slot.to_string();
        let () = self.servers[to].query(&["CLUSTER", "SETSLOT", &slot, "IMPORTING", &self.node_id(from)]);
        let () = self.servers[from].query(&["CLUSTER", "SETSLOT", &slot, "MIGRATING", &self.node_id(to)]);
    }

    /// Migrates up to `max_keys` keys and returns how many were moved.
    pub fn move_keys(&self, slot: u16, from: usize, to: usize, max_keys: usize) -> usize {
        let keys: Vec<Vec<u8>> =
            self.servers[from].query(&["CLUSTER", "GETKEYSINSLOT", &slot.to_string(), &max_keys.to_string()]);
        if !keys.is_empty() {
            let mut migrate = redis::cmd("MIGRATE");
            migrate.arg("127.0.0.1").arg(self.servers[to].port()).arg(&["", "0", "5000", "KEYS"]).arg(&keys);
            let () = migrate.query(&mut self.servers[from].connection()).unwrap();
        }
        keys.len()
    }

    pub fn finish_migration(&self, slot: u16, from: usize, to: usize) {
        let (id, slot) = (self.node_id(to), slot.to_string());
        for index in [to, from] {
            let () = self.servers[index].query(&["CLUSTER", "SETSLOT", &slot, "NODE", &id]);
        }
    }
}
