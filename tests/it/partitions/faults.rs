//! Cuts links, kills servers and fills their memory, in an order and for times that a seed chooses.

use std::ops::Range;
use std::time::Duration;

use belfry_test_support::rng::SplitMix64;
use belfry_test_support::wait::{wait_elapsed, wait_until};
use serde_json::json;

use super::callers::{address, email, scheduled_email};
use super::network::{Cut, Host};
use super::redis::{Server, Topology};
use super::site::{NODE_COUNT, Node, Site};

/// How long a primary may acknowledge writes after it was cut off: its `min-replicas-max-lag` or `cluster-node-timeout`,
/// and the time until it checks that.
const MAX_UNREPLICATED_TIME: Duration = Duration::from_secs(5);
/// How long after a failover a node on the larger side must be sending again.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(45);
/// Enough to reach every primary of a Cluster.
const PROBE_EMAIL_COUNT: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// A primary and one node are cut off from the other servers and the other node.
    Split,
    /// A primary is cut off from the other servers, but not from the nodes.
    IsolatedPrimary,
    IsolatedReplica,
    IsolatedNode,
    /// `SENTINEL FAILOVER`, with nothing else done to prepare for it.
    PlannedFailover,
    /// Each server and sentinel is on one of two sides. Each node is on a side too, or reaches both.
    AnySplit,
    /// A primary is cut off from one of its replicas, and is then killed.
    CutLinkAndCrash,
    /// Every server, sentinel and node is killed and started again.
    RestartOfEverything,
    FullMemory,
}

pub struct Faults<'a> {
    site: &'a Site,
    rng: SplitMix64,
    /// For each primary that was cut off, the emails that arrived while it may still have acknowledged writes, by their
    /// place in the order of arrival.
    pub unreplicated_emails: Vec<Range<usize>>,
}

impl<'a> Faults<'a> {
    pub const fn new(site: &'a Site, seed: u64) -> Self {
        Self { site, rng: SplitMix64(seed), unreplicated_emails: Vec::new() }
    }

    /// Causes every kind of fault once.
    pub fn run_round(&mut self) {
        let mut faults = vec![Fault::Split, Fault::IsolatedPrimary, Fault::IsolatedReplica, Fault::IsolatedNode];
        if self.site.durability.loses_nothing() {
            faults.extend([Fault::AnySplit; 3]);
            faults.extend([Fault::CutLinkAndCrash, Fault::RestartOfEverything, Fault::FullMemory]);
            faults.extend((self.site.redis.topology == Topology::Sentinel).then_some(Fault::PlannedFailover));
        }
        while !faults.is_empty() {
            let fault = faults.swap_remove(self.choose(faults.len()));
            // The promise is for one failure at a time, and a node takes two checks to count a replica again.
            self.wait_seconds(3..5);
            println!("{}: {fault:?}", jiff::Timestamp::now());
            self.cause(fault);
            self.site.redis.wait_until_healthy();
            self.site.wait_until_ready();
        }
    }

    fn choose(&mut self, count: usize) -> usize {
        self.rng.below(count as u64) as usize
    }

    fn wait_seconds(&mut self, range: Range<u64>) {
        wait_elapsed(Duration::from_millis(range.start * 1_000 + self.rng.below((range.end - range.start) * 1_000)));
    }

    fn cause(&mut self, fault: Fault) {
        let Site { redis, nodes, .. } = self.site;
        let primaries = redis.primaries();
        let primary = primaries[if self.rng.chance(60) { 0 } else { self.choose(primaries.len()) }];
        let node = self.choose(NODE_COUNT);
        let other_node = (node + 1) % NODE_COUNT;
        let isolate = |server| {
            let (zone, rest) = redis.zone_and_rest(server);
            Cut::between(&zone, &rest)
        };
        // A write is replicated just after it is acknowledged, so the period begins a little before the cut.
        let first_email = self.site.sink.total_received().saturating_sub(2);
        let cut = match fault {
            Fault::Split => self.site.split(primary, node),
            Fault::IsolatedPrimary => isolate(primary),
            Fault::IsolatedReplica => {
                let replicas = redis.replicas_of(primary);
                isolate(replicas[self.choose(replicas.len())])
            }
            Fault::IsolatedNode => {
                let hosts = Vec::from_iter(redis.processes().map(|process| process.host.clone()));
                Cut::between(&[nodes[node].host.clone()], &hosts)
            }
            Fault::AnySplit => return self.split_anywhere(),
            Fault::CutLinkAndCrash => return self.cut_link_and_crash(primary),
            Fault::RestartOfEverything => return self.restart_everything(),
            Fault::FullMemory => return self.fill_memory(node),
            Fault::PlannedFailover => {
                redis.request_failover();
                return redis.wait_for_failover(primary);
            }
        };
        if matches!(fault, Fault::Split | Fault::IsolatedPrimary) {
            wait_elapsed(MAX_UNREPLICATED_TIME);
            self.unreplicated_emails.push(first_email..self.site.sink.total_received());
            redis.wait_for_failover(primary);
        }
        self.wait_seconds(4..10);
        self.require_sending(other_node);
        println!("{}: healed", jiff::Timestamp::now());
        cut.heal();
    }

    fn split_anywhere(&mut self) {
        let mut sides: [Vec<Host>; 2] = Default::default();
        for process in self.site.redis.processes() {
            sides[self.choose(2)].push(process.host.clone());
        }
        for node in &self.site.nodes {
            if let Some(side) = sides.get_mut(self.choose(3)) {
                side.push(node.host.clone());
            }
        }
        println!("{:?}", sides.each_ref().map(|side| Vec::from_iter(side.iter().map(|host| host.address))));
        let cut = Cut::between(&sides[0], &sides[1]);
        self.wait_seconds(8..14);
        cut.heal();
    }

    fn cut_link_and_crash(&mut self, primary: usize) {
        let redis = &self.site.redis;
        let replicas = redis.replicas_of(primary);
        let hosts = [primary, replicas[self.choose(replicas.len())]].map(|index| redis.servers[index].host.clone());
        let cut = Cut::between(&hosts[..1], &hosts[1..]);
        self.wait_seconds(4..8);
        redis.servers[primary].kill();
        redis.wait_for_failover(primary);
        cut.heal();
        redis.servers[primary].restart();
    }

    fn restart_everything(&self) {
        let Site { redis, nodes, .. } = self.site;
        redis.processes().for_each(Server::kill);
        nodes.iter().for_each(Node::kill);
        redis.processes().for_each(Server::restart);
        nodes.iter().for_each(Node::start_again);
    }

    /// Fails unless a message can still be stopped.
    fn fill_memory(&mut self, node: usize) {
        let site = self.site;
        let name = format!("stopped-{}", self.rng.next_u64());
        let id = site.post(node, "/v1/notifications", &name, &scheduled_email(&name, "marketing", 3_600))["id"].clone();
        let set_limit = |bytes| {
            for server in &site.redis.servers {
                server.query::<String>(&["CONFIG", "SET", "maxmemory", bytes]).unwrap();
            }
        };
        set_limit("1");
        let opt_out = json!({"channel": "email", "address": address(&name), "kind": "unsubscribe"});
        site.post(node, "/v1/suppressions", &name, &opt_out);
        let cancel_path = format!("/v1/notifications/{}/cancel", id.as_str().unwrap());
        site.post(node, &cancel_path, &name, &json!({}));
        assert_eq!(site.get(cancel_path.trim_end_matches("/cancel")).unwrap()["state"], "cancelled");
        self.wait_seconds(2..5);
        set_limit("0");
    }

    /// Fails unless the node accepts and sends new emails while the fault lasts.
    fn require_sending(&mut self, node: usize) {
        let prefix = self.rng.next_u64();
        let names = Vec::from_iter((0..PROBE_EMAIL_COUNT).map(|index| format!("probe-{prefix}-{index}")));
        wait_until(&format!("node {node} sends during the fault"), RECOVERY_TIMEOUT, || {
            let missing = Vec::from_iter(names.iter().filter(|name| self.site.sink.received_count(name) == 0));
            for name in &missing {
                self.site.nodes[node].request(|client| client.post("/v1/notifications", name, &email(name, "receipt")));
            }
            missing.is_empty().then_some(())
        });
    }
}
