//! Deletes a trigger and its runs one deduplication window after its last run has ended. Until then a repeated request
//! is a duplicate, and every run can be inspected.

use std::sync::Arc;

use belfry_core::ports::clock::Clock;
use belfry_core::records::{Change, Index, Records, Result, Tracked};
use belfry_domain::UnixMs;
use belfry_domain::workflow::TriggerId;
use futures::future::try_join_all;

use super::attachments::TriggerAttachments;
use super::cancellation::Cancellations;
use super::record::{Phase, TriggerContent, TriggerRecords, TriggerState, content_key};
use crate::batches::actors::ActorErasure;
use crate::definitions::Definitions;
use crate::lists::{Cursor, List, MAX_PAGE_SIZE, list_keys};
use crate::runs::record::{Run, RunRecords, count_open_runs};
use crate::step_data::delete_step_data;

/// Deletes triggers with their runs, when they expire or their test environment is reset.
pub struct TriggerRetention {
    pub(crate) trigger_records: Arc<TriggerRecords>,
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) attachments: Arc<TriggerAttachments>,
    pub(crate) cancellations: Arc<Cancellations>,
    pub(crate) actor_erasure: Arc<ActorErasure>,
    pub(crate) definitions: Arc<Definitions>,
    pub(crate) records: Arc<Records>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl TriggerRetention {
    /// Does one bounded step of the work that remains after a trigger's fan-out.
    pub(crate) async fn maintain_trigger(&self, mut record: Tracked<TriggerState>) -> Result<()> {
        let (id, state) = (TriggerId(record.key), &record.value);
        if let Some(replacement) = state.pending_replacement() {
            // The trigger was cancelled first, which does not bring back those that it replaces.
            return Box::pin(self.cancellations.complete_replacement(id, replacement)).await.map(drop);
        }
        let (phase, due_at) = match state.phase {
            Phase::FanOut(_) => return Ok(()),
            Phase::Cancelling { after, needs_another_pass } => {
                Box::pin(self.cancellations.sweep_cancelled_runs(id, state, after, needs_another_pass)).await?
            }
            Phase::Running => {
                if count_open_runs(&self.records.store.get_counters(id.0).await?) > 0 {
                    (Phase::Running, self.clock.now().plus(state.window))
                } else {
                    self.scan_run_ends(id, state, None, state.created_at).await?
                }
            }
            Phase::Scanning { after, last_end } => self.scan_run_ends(id, state, after, last_end).await?,
            Phase::Expiring => match self.delete_run_page(id).await? {
                Some(due_at) => (Phase::Expiring, due_at),
                None => return self.delete_trigger(&record).await,
            },
        };
        (record.value.phase, record.value.due_at) = (phase, due_at);
        self.trigger_records.save_trigger(record).await.map(drop)
    }

    /// Reads one page of runs to find when the trigger's last run ended. Returns the next phase and when it is due.
    async fn scan_run_ends(
        &self,
        id: TriggerId,
        state: &TriggerState,
        after: Option<Cursor>,
        last_end: UnixMs,
    ) -> Result<(Phase, UnixMs)> {
        let page = list_keys(&self.records, List::runs_of_trigger(id), after, MAX_PAGE_SIZE).await?;
        let runs = self.records.get_all::<Run>(page.items).await?;
        let last_end = runs.iter().filter_map(|run| run.value.ended_at()).fold(last_end, UnixMs::max);
        // An erasure finds the copies of the actor's id through the trigger, so the trigger must outlast them.
        let copies_expire_at = self.actor_erasure.expiry_of_actor_copies(id, state, &runs).await?;
        let last_end = copies_expire_at.map_or(last_end, |at| last_end.max(at.minus(state.window)));
        Ok(match page.next_cursor {
            Some(cursor) => (Phase::Scanning { after: Some(cursor), last_end }, self.clock.now()),
            None => (Phase::Expiring, last_end.plus(state.window)),
        })
    }

    /// Deletes the first page of a trigger's runs. Returns when to continue, or `None` if none is left.
    async fn delete_run_page(&self, id: TriggerId) -> Result<Option<UnixMs>> {
        let page = list_keys(&self.records, List::runs_of_trigger(id), None, MAX_PAGE_SIZE).await?;
        let runs = self.run_records.attach_triggers(self.records.get_all(page.items).await?).await?;
        // An erasure finds an inbox message that shows the actor through these runs.
        let lookups: Vec<_> = runs.iter().map(|run| self.actor_erasure.expiry_of_actor_in_inbox(run)).collect();
        if let Some(expiry) = try_join_all(lookups).await?.into_iter().flatten().max() {
            return Ok(Some(expiry));
        }
        if runs.first().is_none_or(|run| run.trigger.workflow.has_step_data())
            && !delete_step_data(&self.records, List::step_data_of_trigger(id)).await?
        {
            return Ok(Some(self.clock.now()));
        }
        let changes: Vec<Change> = runs.iter().map(|run| run.deletion()).collect();
        let is_finished = self.records.commit_all(changes).await? && page.next_cursor.is_none();
        Ok((!is_finished).then(|| self.clock.now()))
    }

    pub(super) async fn delete_trigger(&self, record: &Tracked<TriggerState>) -> Result<()> {
        let mut change = Change::default();
        change.delete(record, TriggerState::index);
        if let Some(mut content) = self.records.get::<TriggerContent>(content_key(TriggerId(record.key))).await? {
            self.attachments.delete_attachments(&mut change, TriggerId(record.key), &mut content.value).await?;
            change.delete(&content, |_| Index::default());
        }
        self.records.commit_all(vec![change]).await.map(drop)
    }
}
