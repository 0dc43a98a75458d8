//! Leases one tier's due work, from its queues in turn.
//!
//! A poll reads only the queues that are known to have due work: from this node's own writes, from the previous poll,
//! or from a periodic scan of all their heads.

use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, WorkflowEvent};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::records::{StoredRecord, TakeDueRequest, WorkQueue};
use belfry_core::records::{Records, Result};
use belfry_core::work_queue::{QueueHeads, Tier, WorkKind, lower_head};
use belfry_domain::UnixMs;

use crate::WORK_LEASE;

/// The time between scans that the probe cannot rule out.
pub(crate) const IDLE_SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// The time between scans while polls find work.
const BUSY_SCAN_INTERVAL: Duration = Duration::from_millis(100);
/// Larger polls would save a little CPU time, but take more memory.
pub(crate) const MAX_TRIGGERS_PER_POLL: u16 = 32;
pub(crate) const MAX_RUNS_PER_POLL: u16 = 128;
/// Keeps a poll small on a sharded store, which may return a record per queue and shard whatever the limit.
const MAX_QUEUES_PER_POLL: usize = 8;

pub(crate) struct DueQueues<'a> {
    records: &'a Records,
    pub tier: Tier,
    /// Reads the head of each of the tier's queues.
    scan_requests: Vec<TakeDueRequest>,
    heads: QueueHeads,
    last_served: Option<WorkQueue>,
    next_scan_at: MonotonicTime,
    reported_lag: Option<Duration>,
}

impl<'a> DueQueues<'a> {
    pub fn new(records: &'a Records, tier: Tier) -> Self {
        let queues = WorkQueue::all().filter(|queue| queue.tier() == tier && queue.kind().is_some());
        Self {
            records,
            tier,
            scan_requests: queues.map(|queue| TakeDueRequest { queue, limit: 0 }).collect(),
            heads: QueueHeads::new(),
            last_served: None,
            next_scan_at: MonotonicTime::ZERO,
            reported_lag: None,
        }
    }

    pub const fn scan_at_next_poll(&mut self) {
        self.next_scan_at = MonotonicTime::ZERO;
    }

    /// Leases an equal share from each of the next queues that have due work.
    pub async fn lease(&mut self) -> Result<Vec<StoredRecord>> {
        let clock = &self.records.clock;
        for (queue, at) in self.records.queued.take(self.tier) {
            lower_head(&mut self.heads, queue, at);
        }
        if self.next_scan_at <= clock.monotonic() {
            self.scan().await?;
        }
        let now = clock.now();
        let queues = self.next_turn(now);
        if queues.is_empty() {
            return Ok(Vec::new());
        }
        let due = self.records.store.take_due_records(equal_shares(&queues), now, now.plus(WORK_LEASE)).await?;
        self.heads.retain(|queue, _| !queues.contains(queue));
        self.heads.extend(due.heads);
        if !due.records.is_empty() {
            self.next_scan_at = self.next_scan_at.min(clock.monotonic() + BUSY_SCAN_INTERVAL);
        }
        Ok(due.records)
    }

    /// Whether the last scan succeeded and found no lag, and nothing is known to be due before the probe would see it.
    pub fn is_idle(&self) -> bool {
        let clock = &self.records.clock;
        let soon = clock.now().plus(2 * IDLE_SCAN_INTERVAL);
        self.reported_lag == Some(Duration::ZERO)
            && self.next_scan_at > clock.monotonic()
            && self.heads.values().all(|at| *at > soon)
    }

    /// Skips the next scan, because the probe has found nothing due.
    pub fn postpone_scan(&mut self) {
        self.next_scan_at = self.next_scan_at.max(self.records.clock.monotonic() + BUSY_SCAN_INTERVAL);
    }

    /// Returns how long to wait after a poll that found nothing.
    pub fn idle_delay(&self) -> Duration {
        let clock = &self.records.clock;
        let until_scan = self.next_scan_at.saturating_sub(clock.monotonic());
        let delay = self.heads.values().min().map_or(until_scan, |at| at.since(clock.now()).min(until_scan));
        // Always sleep a little, so that a stopped clock cannot make the loop spin.
        delay.max(Duration::from_millis(1))
    }

    async fn scan(&mut self) -> Result<()> {
        let now = self.records.clock.now();
        let due = self.records.store.take_due_records(self.scan_requests.clone(), now, now).await?;
        let lag = due.next_due().map_or(Duration::ZERO, |at| now.since(at));
        if self.reported_lag.replace(lag) != Some(lag) {
            self.records.telemetry.record(&TelemetryEvent::Workflow(WorkflowEvent::Lag { tier: self.tier, lag }));
        }
        self.heads = due.heads;
        self.next_scan_at = self.records.clock.monotonic() + IDLE_SCAN_INTERVAL;
        Ok(())
    }

    fn next_turn(&mut self, now: UnixMs) -> Vec<WorkQueue> {
        let mut queues = Vec::from_iter(self.heads.iter().filter(|(_, at)| **at <= now).map(|(queue, _)| *queue));
        let served_count = queues.partition_point(|queue| Some(*queue) <= self.last_served);
        queues.rotate_left(served_count);
        queues.truncate(MAX_QUEUES_PER_POLL);
        self.last_served = queues.last().copied();
        queues
    }
}

fn equal_shares(queues: &[WorkQueue]) -> Vec<TakeDueRequest> {
    let share = |&queue: &WorkQueue| {
        let total = if queue.kind() == Some(WorkKind::Triggers) { MAX_TRIGGERS_PER_POLL } else { MAX_RUNS_PER_POLL };
        let queue_count: u16 = queues.iter().map(|other| u16::from(other.kind() == queue.kind())).sum();
        TakeDueRequest { queue, limit: total / queue_count }
    };
    queues.iter().map(share).collect()
}
