//! Erases a recipient's runs. Deleting a run does not stop a worker that has already read it, because a step accepts
//! its notification before it writes the run. So the ids of the run's unsent notifications get tombstones first. If the
//! worker's accept comes after the tombstone, it creates nothing. If the accept came first, the erasure finds its
//! record.
//!
//! A fan-out that has already read the recipient could also create the run, or create it again. So the run's key holds a
//! tombstone for a while: a run with no recipient, of a trigger that does not exist. Every release ignores such a run,
//! and deletes it when it is due.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::records::{Due, WorkQueue};
use belfry_core::ports::retention::RetentionStore;
use belfry_core::ports::workflows::{ActorErasurePage, RunEraser};
use belfry_core::records::{Change, Records, Result, Tracked};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::Tombstone;
use belfry_domain::workflow::{RunId, RunState, TriggerId};
use belfry_domain::{Key, UnixMs};
use futures::future::try_join_all;

use super::record::{ActiveRun, Run, RunRecords};
use crate::batches::actors::ActorErasure;
use crate::lists::{List, MAX_PAGE_SIZE, first_page_to_erase, list_keys};
use crate::step_data::delete_step_data;
use crate::triggers::erasure::TriggerErasure;

/// The fingerprint in the tombstone of a notification that never existed. It matches no request.
pub(super) const NO_FINGERPRINT: &str = "00000000000000000000000000000000";
/// Far longer than a worker can take between reading a page of an audience and creating its runs.
const TOMBSTONE_LIFETIME: Duration = Duration::from_secs(3_600);
const NO_TRIGGER: TriggerId = TriggerId(Key::from_bytes([0; 12]));

impl Run {
    fn tombstone(now: UnixMs) -> Self {
        Self {
            trigger: NO_TRIGGER,
            recipient: String::new(),
            items: Vec::new(),
            state: RunState::new(now),
            updated_at: now,
            woken_at: None,
            is_bulk: false,
            is_discarded: false,
            is_recoverable: false,
        }
    }

    pub(crate) fn is_tombstone(&self) -> bool {
        self.trigger == NO_TRIGGER
    }
}

impl ActiveRun {
    /// Returns a tombstone for each `send` step that has no recorded notification. An ended run gets them too, because
    /// a stalled worker may not know that it has ended.
    fn tombstones_of_unsent_steps(&self, now: UnixMs) -> Vec<Tombstone> {
        let workflow = &self.trigger.workflow;
        let dedup_until = self.record.value.ended_at().unwrap_or(now).plus(self.trigger.state.window);
        let run = &self.record.value;
        // A recovery that has already read the run could accept a recorded step again.
        let was_sent = |index: u8| !run.is_recoverable && run.accepted_sends().any(|(step, _)| step == index);
        let unsent = workflow.sends().map(|(index, _)| index).filter(|index| !was_sent(*index));
        let tombstones = unsent.filter_map(|index| workflow.step(index)).map(|step| Tombstone {
            id: self.id().notification_id(&step.name),
            fingerprint: NO_FINGERPRINT.to_owned(),
            state: StateName::Cancelled,
            dedup_until,
        });
        tombstones.collect()
    }
}

/// Erases a person from triggers, runs and batches.
pub struct Erasure {
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) actor_erasure: Arc<ActorErasure>,
    pub(crate) trigger_erasure: Arc<TriggerErasure>,
    pub(crate) records: Arc<Records>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) has_separate_store: bool,
}

impl Erasure {
    fn plan_run_erasure(&self, run: &ActiveRun, recipient_list: List) -> Change {
        if self.clock.now().since(run.state().started_at) >= TOMBSTONE_LIFETIME {
            return run.deletion();
        }
        let mut change = Change::default();
        let mut tombstone = Tracked { value: Run::tombstone(self.clock.now()), ..run.record.clone() };
        let expiry = tombstone_expiry(&self.records, run.trigger.state.window);
        self.records
            .put(&mut change, &mut tombstone, Some(expiry), |value| value.index(&run.trigger, recipient_list.key));
        change
    }

    /// Deletes the data of the runs' triggers that reached nobody else, and returns whether that is complete.
    async fn erase_unshared_data(&self, runs: &[ActiveRun], recipient: &str) -> Result<bool> {
        let ids: BTreeSet<TriggerId> = runs.iter().map(|run| run.trigger.id).collect();
        let erasures: Vec<_> =
            ids.into_iter().map(|id| self.trigger_erasure.erase_data_unless_shared(id, recipient)).collect();
        Ok(!try_join_all(erasures).await?.contains(&false))
    }

    /// Deletes runs from one recipient's `list`, and returns `false` after a conflict.
    pub(crate) async fn delete_runs(
        &self,
        records: Vec<Tracked<Run>>,
        list: List,
        retention: &dyn RetentionStore,
    ) -> Result<bool> {
        let runs = self.run_records.attach_triggers(records).await?;
        let Some(recipient) = runs.first().map(ActiveRun::recipient) else { return Ok(true) };
        let now = self.clock.now();
        let tombstones: Vec<Tombstone> = runs.iter().flat_map(|run| run.tombstones_of_unsent_steps(now)).collect();
        for batch in tombstones.chunks(MAX_BATCH_ITEMS) {
            retention.insert_tombstones_if_absent(batch.to_vec()).await?;
        }
        // Only the runs lead to their triggers, so the data goes first. It is checked again afterwards, because the last
        // other recipient may have been erased at the same time.
        if !self.erase_unshared_data(&runs, recipient).await? {
            return Ok(false);
        }
        let deletions: Vec<Change> = runs.iter().map(|run| self.plan_run_erasure(run, list)).collect();
        Ok(self.records.commit_all(deletions).await? && self.erase_unshared_data(&runs, recipient).await?)
    }

    /// Deletes a page of the recipient's runs, and returns whether none is left.
    pub(crate) async fn erase_page_of_runs(
        &self,
        owner: &Owner,
        recipient: &str,
        retention: &dyn RetentionStore,
    ) -> Result<bool> {
        let list = List::runs_of_recipient(owner, recipient);
        let page = first_page_to_erase(&self.records, list).await?;
        if page.items.is_empty() {
            return Ok(true);
        }
        let records = self.records.get_all::<Run>(page.items.clone()).await?;
        if !self.delete_runs(records, list, retention).await? || page.next_cursor.is_some() {
            return Ok(false);
        }
        // Read the list again: a batch that closed in the meantime has created a new run.
        let remaining = list_keys(&self.records, list, None, MAX_PAGE_SIZE).await?;
        Ok(remaining.items.iter().all(|key| page.items.contains(key)))
    }
}

#[async_trait]
impl RunEraser for Erasure {
    fn has_separate_store(&self) -> bool {
        self.has_separate_store
    }

    async fn erase_runs(&self, owner: &Owner, recipient: &str, retention: &dyn RetentionStore) -> Result<bool> {
        self.remember(owner, recipient).await?;
        // Erase the person from triggers first, so that none of them creates a run afterwards.
        let is_done = self.trigger_erasure.erase_from_fan_outs(owner, recipient).await?
            && self.trigger_erasure.erase_from_page_of_triggers(owner, recipient).await?
            && self.erase_page_of_runs(owner, recipient, retention).await?
            && delete_step_data(&self.records, List::step_data_of_recipient(owner, recipient)).await?;
        if is_done {
            // A replay spares what is newer than its fact, and runs may have started during this call.
            self.remember(owner, recipient).await?;
        }
        Ok(is_done)
    }

    async fn find_guests_by_phone(&self, owner: &Owner, hash: &str) -> Result<BTreeSet<String>> {
        self.trigger_erasure.find_guests_by_phone(owner, hash).await
    }

    async fn erase_copies(&self, owner: &Owner, address_hashes: &[String]) -> Result<()> {
        self.trigger_erasure.erase_copies(owner, address_hashes).await
    }

    async fn erase_actor(
        &self,
        owner: &Owner,
        actor: &str,
        after: Option<&str>,
        retention: &dyn RetentionStore,
    ) -> Result<ActorErasurePage> {
        self.actor_erasure.erase_actor_from_batches(owner, actor, after, retention).await
    }
}

/// A tombstone must not outlast its trigger's deduplication `window`, after which the run's id can be used again.
fn tombstone_expiry(records: &Records, window: Duration) -> Due {
    Due { queue: WorkQueue::Runs, at: records.clock.now().plus(TOMBSTONE_LIFETIME.min(window)) }
}

pub(crate) fn plan_tombstone_if_absent(records: &Records, id: RunId, window: Duration) -> Change {
    let mut change = Change::default();
    let mut tombstone = Tracked::new(id.0, Run::tombstone(records.clock.now()));
    records.put(&mut change, &mut tombstone, Some(tombstone_expiry(records, window)), Run::trigger_independent_index);
    change
}
