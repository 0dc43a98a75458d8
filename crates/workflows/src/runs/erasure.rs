//! Erases a recipient's runs. Deleting a run does not stop a worker that has already read it, because a step accepts
//! its notification before it writes the run. So the ids of the run's unsent notifications get tombstones first. If the
//! worker's accept comes after the tombstone, it creates nothing. If the accept came first, the erasure finds its
//! record.

use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::retention::RetentionStore;
use belfry_domain::UnixMs;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::Tombstone;
use belfry_domain::workflow::StepOutcome;

use super::record::{ActiveRun, Run};
use crate::WorkflowService;
use crate::lists::{List, MAX_PAGE_SIZE};
use crate::records::{Change, Result};

/// The fingerprint in the tombstone of a notification that never existed. It matches no request.
const NO_FINGERPRINT: &str = "00000000000000000000000000000000";

impl ActiveRun {
    /// Returns a tombstone for each `send` step that has no recorded notification. An ended run gets them too, because
    /// a stalled worker may not know that it has ended.
    fn tombstones_of_unsent_steps(&self, now: UnixMs) -> Vec<Tombstone> {
        let workflow = &self.trigger.workflow;
        let dedup_until = self.record.value.ended_at().unwrap_or(now).plus(self.trigger.state.window);
        let was_sent = |index: u8| {
            self.state()
                .steps()
                .any(|(step, record)| step == index && matches!(record.outcome, StepOutcome::Accepted(_)))
        };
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

impl WorkflowService {
    /// Deletes a page of the recipient's runs, and returns whether none is left.
    pub(crate) async fn erase_page_of_runs(
        &self,
        owner: &Owner,
        recipient: &str,
        retention: &dyn RetentionStore,
    ) -> Result<bool> {
        let list = List::runs_of_recipient(owner, recipient);
        let page = self.records.list(list, None, MAX_PAGE_SIZE).await?;
        if page.items.is_empty() {
            return Ok(true);
        }
        let records = self.records.get_all::<Run>(page.items.clone()).await?;
        let (runs, now) = (self.attach_triggers(records).await?, self.now());
        let tombstones: Vec<Tombstone> = runs.iter().flat_map(|run| run.tombstones_of_unsent_steps(now)).collect();
        for batch in tombstones.chunks(MAX_BATCH_ITEMS) {
            retention.insert_tombstones_if_absent(batch.to_vec()).await?;
        }
        let deletions: Vec<Change> = runs.iter().map(ActiveRun::deletion).collect();
        if !self.records.commit_all(deletions).await? || page.next_cursor.is_some() {
            return Ok(false);
        }
        // Read the list again: a batch that closed in the meantime has created a new run.
        let remaining = self.records.list(list, None, MAX_PAGE_SIZE).await?;
        Ok(remaining.items.iter().all(|key| page.items.contains(key)))
    }
}
