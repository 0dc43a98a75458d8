//! Batches of runs. A group's open batch is stored under the group's key, so runs that try to open it concurrently
//! conflict and only one succeeds. A full or overdue batch is stored under its own id until it is closed.
//!
//! A batch shares its partition with its recipient's runs, so joining and closing are single transactions. It holds
//! only ids; the items' data stays with their triggers.

pub(crate) mod actors;
mod choices;
mod close;
mod join;
mod reopened;
mod split;

use std::sync::Arc;

use belfry_core::crypto::vault::Vault;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::records::Due;
use belfry_core::ports::topics::TopicStore;
use belfry_core::records::{Change, Index, JsonRecord, Records, Tracked};
use belfry_directory::preferences::PreferenceService;
use belfry_domain::workflow::{BatchId, RunId};
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use crate::runs::decisions::Conditions;
use crate::runs::record::RunRecords;
use crate::runs::sends::Sends;
use crate::triggers::record::Trigger;

/// A batch closes early once its items have this many bytes of data.
const MAX_BATCH_DATA_BYTES: usize = 512 * 1024;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Batch {
    id: BatchId,
    step: u8,
    closes_at: UnixMs,
    is_bulk: bool,
    /// The runs that joined, each with the size of its data. Some may have been cancelled or erased since.
    items: Vec<(RunId, usize)>,
    /// Set while the batch closes in several turns: how many of the first `items` have passed `drop_if`. Releases before
    /// 0.3 ignore this field, and evaluate them again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kept_count: Option<usize>,
    /// When the batch would close had a late worker not delayed the run that opened it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    planned_close: Option<UnixMs>,
}

impl JsonRecord for Batch {}

impl Batch {
    pub fn first_item(&self) -> Option<Key> {
        self.items.first().map(|(run, _)| run.0)
    }

    pub const fn closes_at(&self) -> UnixMs {
        self.closes_at
    }

    fn is_full(&self, max_items: u16) -> bool {
        self.items.len() >= usize::from(max_items)
            || self.items.iter().map(|(_, size)| size).sum::<usize>() >= MAX_BATCH_DATA_BYTES
    }
}

/// Adds runs to batches, and closes the batches.
pub(crate) struct Batches {
    pub run_records: Arc<RunRecords>,
    pub conditions: Arc<Conditions>,
    pub sends: Arc<Sends>,
    pub preferences: PreferenceService,
    pub records: Arc<Records>,
    pub topics: Arc<dyn TopicStore>,
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
}

impl Batches {
    fn put_batch(&self, change: &mut Change, record: &mut Tracked<Batch>, trigger: &Trigger) {
        let due = Due { queue: trigger.run_queue(record.value.is_bulk), at: record.value.closes_at };
        self.records.put(change, record, Some(due), |_| Index::default());
    }
}
