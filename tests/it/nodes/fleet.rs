//! A set of nodes that share one store, each with its own directory.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::process::Signal;

use crate::kill::http::Client;
use crate::kill::load::NodeEndpoint;
use crate::kill::server::{Server, ServerDir};

/// Timeout for any wait in the multi-node tests.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Gives in-flight calls time to finish during a graceful shutdown.
pub const GRACE_CONFIG: &str = "[engine]\nshutdown_grace = \"25s\"\n";

pub struct Fleet {
    server_dirs: Vec<ServerDir>,
    /// `None` for a node that is down.
    nodes: Vec<Option<Server>>,
    /// The current address of each node, for the load generator.
    pub endpoints: Vec<NodeEndpoint>,
    /// The actions applied to the fleet, and how often each was applied.
    actions: BTreeMap<String, usize>,
}

/// Returns the configuration section for a Redis store.
pub fn redis_config(url: &str, durability: &str) -> String {
    format!("[store]\nkind = \"redis\"\n[store.redis]\nurl = \"{url}\"\ndurability = \"{durability}\"\n")
}

impl Fleet {
    /// Starts `node_count` nodes with the store in `store_config`, with email going to `relay`.
    pub fn start(node_count: usize, store_config: &str, relay: SocketAddr) -> Self {
        Self::from_server_dirs(
            (0..node_count).map(|_| ServerDir::with_store(store_config, relay, GRACE_CONFIG)).collect(),
        )
    }

    /// Starts one node in each of `server_dirs`.
    pub fn from_server_dirs(server_dirs: Vec<ServerDir>) -> Self {
        let nodes: Vec<_> = server_dirs.iter().map(|server_dir| Some(server_dir.start())).collect();
        let endpoints: Vec<NodeEndpoint> =
            nodes.iter().map(|node| Arc::new(Mutex::new(node.as_ref().map(|node| node.address)))).collect();
        Self { server_dirs, nodes, endpoints, actions: BTreeMap::new() }
    }

    /// Records an action for the report.
    pub fn record_action(&mut self, action: &str) {
        *self.actions.entry(action.to_owned()).or_default() += 1;
    }

    /// Describes the number of nodes and the actions applied to them.
    pub fn summary(&self) -> String {
        let mut parts = vec![belfry_domain::plural(self.nodes.len() as u64, "node", "nodes")];
        parts.extend(self.actions.iter().map(|(action, count)| match count {
            1 => action.clone(),
            _ => format!("{count} × {action}"),
        }));
        parts.join("; ")
    }

    /// Returns the indexes of the running nodes.
    pub fn running_nodes(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| self.nodes[*index].is_some()).collect()
    }

    /// Sends `kill -9` to a node, which stays down.
    pub fn kill(&mut self, index: usize) {
        self.take_node(index).kill();
        self.record_action("`kill -9` of a node");
    }

    /// Removes a node from the load generator's rotation and returns it.
    fn take_node(&mut self, index: usize) -> Server {
        *self.endpoints[index].lock().unwrap() = None;
        self.nodes[index].take().expect("the node is running")
    }

    pub fn restart_node(&mut self, index: usize) {
        assert!(self.nodes[index].is_none(), "the node is already running");
        let node = self.server_dirs[index].start();
        *self.endpoints[index].lock().unwrap() = Some(node.address);
        self.nodes[index] = Some(node);
    }

    /// Sends SIGTERM to a node and asserts that it exits successfully.
    #[track_caller]
    pub fn stop(&mut self, index: usize) {
        self.record_action("SIGTERM of a node");
        let mut node = self.take_node(index);
        node.signal(Signal::TERM);
        assert_eq!(node.wait_for_exit(TIMEOUT).code(), Some(0), "{}", self.server_dirs[index].log());
    }

    pub fn signal(&self, index: usize, signal: Signal) {
        self.node(index).signal(signal);
    }

    fn node(&self, index: usize) -> &Server {
        self.nodes[index].as_ref().expect("the node is running")
    }

    pub fn client(&self, index: usize) -> Client {
        self.node(index).client()
    }

    /// Returns the combined log of all nodes so far.
    pub fn log(&self) -> String {
        self.server_dirs.iter().map(ServerDir::log).collect()
    }
}
