//! The facts from which the oracle decides whether a message had to be reported. The simulated provider, network and
//! callers record them. All times are monotonic, so clock jumps do not affect them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::documents::version_stamp;
use belfry_domain::{DeliveryId, Key};

use crate::sim::executor::{NodeId, Sim};

/// How long a node may take to learn the result of a write, with stalls and retries.
const MAX_CONFIRMATION_DELAY: Duration = Duration::from_secs(30);

/// How long a simulation continues after an unconfirmed write, so that its node can retry it and report.
const RETRY_PERIOD: Duration = Duration::from_secs(12);

/// A write after which its node may have to report a miss.
#[derive(Clone, Copy, Debug)]
pub struct Write {
    pub node: NodeId,
    pub at: MonotonicTime,
    /// When the node learned the result. No simulated time passes between this and its report.
    pub confirmed_at: Option<MonotonicTime>,
}

impl Write {
    pub const fn new(node: NodeId, at: MonotonicTime) -> Self {
        Self { node, at, confirmed_at: None }
    }

    pub fn confirm(&mut self, node: NodeId, now: MonotonicTime) {
        if node == self.node {
            self.confirmed_at.get_or_insert(now);
        }
    }

    /// Whether the node was killed between the write and its report, which is the only excuse for a lost report.
    pub fn was_interrupted(&self, sim: &Sim) -> bool {
        sim.has_crashed_during(self.node, self.at..=self.confirmed_at.unwrap_or(self.at + MAX_CONFIRMATION_DELAY))
    }
}

/// The write that ended a delivery.
#[derive(Clone, Copy, Debug)]
pub struct FinalWrite {
    pub write: Write,
    /// When the node claimed or listed the delivery. It must respect every earlier cancellation and block.
    pub read_at: Option<MonotonicTime>,
}

/// Identifies one write of a workflow record.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordVersion {
    key: Key,
    stamp: Vec<u8>,
}

impl RecordVersion {
    pub fn new(key: Key, body: &[u8]) -> Self {
        Self { key, stamp: version_stamp(body).to_vec() }
    }
}

#[derive(Default)]
pub struct Ledger {
    pub cancelled_at: BTreeMap<DeliveryId, MonotonicTime>,
    /// By recipient id.
    pub blocked_at: BTreeMap<String, MonotonicTime>,
    /// When a request last left for the provider.
    pub last_call_at: BTreeMap<DeliveryId, MonotonicTime>,
    pub last_read_at: BTreeMap<(NodeId, DeliveryId), MonotonicTime>,
    pub final_writes: BTreeMap<DeliveryId, FinalWrite>,
    pub record_writes: BTreeMap<RecordVersion, Write>,
    /// The writes that leave a run in a work queue.
    pub queued_runs: BTreeSet<RecordVersion>,
}

impl Ledger {
    pub fn awaits_retry(&self, now: MonotonicTime) -> bool {
        let mut writes = self.final_writes.values().map(|last| &last.write).chain(self.record_writes.values());
        writes.any(|write| write.confirmed_at.is_none() && now < write.at + RETRY_PERIOD)
    }
}
