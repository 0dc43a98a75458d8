//! Closes a batch. One transaction deletes the batch, ends its items (the runs that joined it) and creates the run that
//! executes the steps after the batch step. The items are therefore fixed before any notification is accepted, and each
//! is in exactly one batch.

use belfry_domain::workflow::{ItemDecision, RunError, RunId, RunState, RunStatus, decide_item};
use belfry_domain::{Key, UnixMs};
use belfry_service::accept::content_check::MAX_CONCURRENT_RENDERS;
use futures::{StreamExt as _, TryStreamExt as _, stream};

use super::Batch;
use crate::WorkflowService;
use crate::records::{Change, Index, MAX_WRITE_ATTEMPTS, Result, Tracked, contention_error};
use crate::runs::record::{ActiveRun, Run};

impl WorkflowService {
    pub(crate) async fn close_batch(&self, mut record: Tracked<Batch>, restored_at: Option<UnixMs>) -> Result<()> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let keys: Vec<Key> = record.value.items.iter().map(|(run, _)| run.0).collect();
            let mut items = self.attach_triggers(self.records.get_all(keys).await?).await?;
            let batched_status = RunStatus::Batched { batch: record.value.id };
            items.retain(|item| item.state().status == batched_status);
            self.load_condition_inputs_of_all(&mut items).await?;
            let decisions: Vec<_> = items.into_iter().map(|item| self.decide_item(record.value.step, item)).collect();
            let items = stream::iter(decisions).buffered(MAX_CONCURRENT_RENDERS).try_collect().await?;
            if self.records.commit_all(vec![self.plan_close(&record, items, restored_at)]).await? {
                return Ok(());
            }
            match self.records.get::<Batch>(record.key).await? {
                Some(current) if current.value.id == record.value.id => record = current,
                _ => return Ok(()),
            }
        }
        Err(contention_error())
    }

    async fn decide_item(&self, step: u8, item: ActiveRun) -> Result<(ActiveRun, ItemDecision)> {
        if item.is_cancelled() {
            return Ok((item, ItemDecision::Cancelled));
        }
        let decision = self
            .evaluate_for_run(&item, |evaluator| decide_item(&item.trigger.workflow, step, item.state(), evaluator))
            .await?;
        Ok((item, decision))
    }

    /// Builds the transaction that closes the batch. If no item is kept, it creates no continuation run.
    fn plan_close(
        &self,
        record: &Tracked<Batch>,
        items: Vec<(ActiveRun, ItemDecision)>,
        restored_at: Option<UnixMs>,
    ) -> Change {
        let (batch, now) = (&record.value, self.now());
        let (mut change, mut included_items) = (Change::default(), Vec::new());
        change.delete(record, |_| Index::default());
        for (mut item, decision) in items {
            item.record.value.state.leave_batch(decision, now);
            self.put_run(&mut change, &mut item, now);
            if decision == ItemDecision::Keep {
                included_items.push(item);
            }
        }
        let Some(last_item) = included_items.last() else { return change };
        let mut run = Run {
            items: included_items.iter().map(|item| item.trigger.id).collect(),
            state: RunState::after_batch(batch.step, now),
            is_bulk: batch.is_bulk,
            ..last_item.record.value.clone()
        };
        if restored_at.is_some_and(|at| batch.closes_at <= at) {
            // Fail the run instead of sending: the batch may already have been sent between the backup and the restore.
            run.state.fail(RunError::Restored, now);
        }
        let mut continuation =
            ActiveRun::new(Tracked::new(RunId::from_batch(batch.id).0, run), last_item.trigger.clone());
        self.put_run(&mut change, &mut continuation, now);
        change
    }
}
