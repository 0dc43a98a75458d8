//! Cuts and heals links, in an order and for times that a seed chooses.

use std::ops::Range;
use std::time::Duration;

use belfry_test_support::rng::SplitMix64;
use belfry_test_support::wait::{wait_elapsed, wait_until};

use super::callers::email;
use super::network::{Cut, Host};
use super::redis::Topology;
use super::site::{Durability, NODE_COUNT, Site};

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
        if self.site.redis.topology == Topology::Sentinel && self.site.durability == Durability::OneReplica {
            faults.push(Fault::PlannedFailover);
        }
        while !faults.is_empty() {
            let fault = faults.swap_remove(self.choose(faults.len()));
            self.wait_seconds(1..4);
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
        let mut others: Vec<Host> = redis.servers.iter().map(|server| server.host.clone()).collect();
        // A write is replicated just after it is acknowledged, so the period begins a little before the cut.
        let first_email = self.site.sink.total_received().saturating_sub(2);
        let cut = match fault {
            Fault::Split => self.site.split(primary, node),
            Fault::IsolatedPrimary => Cut::between(&[others.remove(primary)], &others),
            Fault::IsolatedReplica => {
                let replicas = Vec::from_iter((0..others.len()).filter(|index| !primaries.contains(index)));
                Cut::between(&[others.remove(replicas[self.choose(replicas.len())])], &others)
            }
            Fault::IsolatedNode => Cut::between(&[nodes[node].host.clone()], &others),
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
