//! The due queues of the record store. The design is in
//! `docs/decisions/workflows.md#tenants-take-turns-in-three-tiers`.

use std::collections::BTreeMap;

use belfry_domain::{KeyKind, UnixMs, derive_key};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Each tier has its own queues and its own worker loop, so none waits for another's backlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    /// Small audiences of workflows that can send a high-priority message.
    Urgent = 0,
    /// Other small audiences.
    Ordinary = 1,
    /// Large audiences and housekeeping.
    Bulk = 2,
}

impl Tier {
    pub const ALL: [Self; 3] = [Self::Urgent, Self::Ordinary, Self::Bulk];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Urgent => "urgent",
            Self::Ordinary => "ordinary",
            Self::Bulk => "bulk",
        }
    }
}

/// The tenants that share queues. A fixed number of groups bounds the cost of looking for due work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TenantGroup(u8);

impl TenantGroup {
    const COUNT: u8 = 32;

    #[must_use]
    pub fn of(tenant: &str) -> Self {
        Self(derive_key(KeyKind::Queue, &[tenant.as_bytes()]).as_bytes()[0] % Self::COUNT)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkKind {
    Triggers = 0,
    /// Runs and batches.
    Runs = 1,
}

/// A queue of records ordered by due time. A record is in at most one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkQueue {
    /// New triggers.
    Triggers,
    /// Runs and batches of triggers with a small audience.
    Runs,
    /// Fan-out to large audiences, cancellation and expiry.
    BulkTriggers,
    /// Runs and batches of triggers with a large audience.
    BulkRuns,
    /// Timed changes to inboxes, such as the expiry of a message.
    Inbox,
    /// Holds fan-outs, runs and batches.
    Grouped(Tier, TenantGroup, WorkKind),
}

impl WorkQueue {
    /// The queues that all tenants share. Stores from before format 0.4 have their fan-outs and runs in them.
    pub const SHARED: [Self; 5] = [Self::Triggers, Self::Runs, Self::BulkTriggers, Self::BulkRuns, Self::Inbox];
    const FIRST_GROUPED_NUMBER: u8 = 64;

    pub fn all() -> impl Iterator<Item = Self> {
        (0..=u8::MAX).filter_map(Self::from_number)
    }

    /// Returns the number that identifies the queue in a store. These numbers are persisted and must never change.
    #[must_use]
    pub const fn number(self) -> u8 {
        match self {
            Self::Triggers => 0,
            Self::Runs => 1,
            Self::BulkTriggers => 2,
            Self::BulkRuns => 3,
            Self::Inbox => 4,
            Self::Grouped(tier, group, kind) => {
                Self::FIRST_GROUPED_NUMBER + (tier as u8 * TenantGroup::COUNT + group.0) * 2 + kind as u8
            }
        }
    }

    #[must_use]
    pub fn from_number(number: u8) -> Option<Self> {
        let Some(index) = number.checked_sub(Self::FIRST_GROUPED_NUMBER) else {
            return Self::SHARED.get(usize::from(number)).copied();
        };
        let tier = *Tier::ALL.get(usize::from(index / 2 / TenantGroup::COUNT))?;
        let kind = [WorkKind::Triggers, WorkKind::Runs][usize::from(index % 2)];
        Some(Self::Grouped(tier, TenantGroup(index / 2 % TenantGroup::COUNT), kind))
    }

    #[must_use]
    pub const fn tier(self) -> Tier {
        match self {
            Self::Triggers | Self::Runs => Tier::Ordinary,
            Self::BulkTriggers | Self::BulkRuns | Self::Inbox => Tier::Bulk,
            Self::Grouped(tier, ..) => tier,
        }
    }

    /// Returns `None` for a queue that is not the workflow worker's.
    #[must_use]
    pub const fn kind(self) -> Option<WorkKind> {
        match self {
            Self::Triggers | Self::BulkTriggers => Some(WorkKind::Triggers),
            Self::Runs | Self::BulkRuns => Some(WorkKind::Runs),
            Self::Inbox => None,
            Self::Grouped(.., kind) => Some(kind),
        }
    }
}

/// The earliest due time in each queue.
pub type QueueHeads = BTreeMap<WorkQueue, UnixMs>;

/// Makes `at` the queue's head, unless it has an earlier one.
pub fn lower_head(heads: &mut QueueHeads, queue: WorkQueue, at: UnixMs) {
    heads.entry(queue).and_modify(|head| *head = at.min(*head)).or_insert(at);
}

/// Tells each tier's worker what this node has queued, so that it need not ask the store.
#[derive(Default)]
pub struct QueuedWork {
    heads: [Mutex<QueueHeads>; Tier::ALL.len()],
    due_now: [Notify; Tier::ALL.len()],
}

impl QueuedWork {
    pub(crate) fn add(&self, written: QueueHeads, now: UnixMs) {
        for (queue, at) in written {
            let tier = queue.tier() as usize;
            lower_head(&mut self.heads[tier].lock(), queue, at);
            if at <= now {
                self.due_now[tier].notify_one();
            }
        }
    }

    /// Returns what was queued since the last call.
    pub fn take(&self, tier: Tier) -> QueueHeads {
        std::mem::take(&mut self.heads[tier as usize].lock())
    }

    /// Waits until this node commits work that is due at once.
    pub async fn wait(&self, tier: Tier) {
        self.due_now[tier as usize].notified().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queues_keep_their_stored_numbers() {
        assert!(WorkQueue::all().map(WorkQueue::number).eq((0..5).chain(64..=255)));
        assert_eq!(WorkQueue::Grouped(Tier::Ordinary, TenantGroup(3), WorkKind::Runs).number(), 135);
    }
}
