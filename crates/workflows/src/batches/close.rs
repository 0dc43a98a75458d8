//! Closes a batch. One transaction deletes the batch, ends its items (the runs that joined it) and creates the run that
//! executes the steps after the batch step. The items are therefore fixed before any notification is accepted, and each
//! is in exactly one batch.
//!
//! Other tenants' work waits while `drop_if` is evaluated, so a large or slow batch takes several turns to get there.
//! Each turn stores its decisions.

use belfry_accept::content_check::MAX_CONCURRENT_RENDERS;
use belfry_core::ports::records::{Due, WorkQueue};
use belfry_core::records::{Change, Index, MAX_WRITE_ATTEMPTS, Result, Tracked, contention_error};
use belfry_domain::Key;
use belfry_domain::workflow::{ItemDecision, RunEnd, RunError, RunId, RunState, RunStatus, Step, decide_item};
use belfry_service::background::TENANT_ROUND_BUDGET;
use futures::FutureExt as _;
use futures::future::try_join_all;

use super::reopened::closing_fact;
use super::{Batch, Batches};
use crate::recovery::verdict::{Hold, Verdict, Work};
use crate::runs::record::{ActiveRun, Run};
use crate::step_data::load_exits;

/// Maximum number of items whose `drop_if` is evaluated in one turn.
const MAX_DECISIONS_PER_TURN: usize = 128;

impl Batches {
    /// Takes one turn at closing a batch. If that is not enough, the batch is due again at once.
    pub(crate) async fn close_batch(&self, mut record: Tracked<Batch>, hold: Option<Hold>) -> Result<()> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let change = self.plan_turn(record.clone(), hold).await?;
            if self.records.commit_all(vec![change]).await? {
                return Ok(());
            }
            match self.records.get::<Batch>(record.key).await? {
                Some(current) if current.value.id == record.value.id => record = current,
                _ => return Ok(()),
            }
        }
        Err(contention_error())
    }

    async fn plan_turn(&self, mut record: Tracked<Batch>, hold: Option<Hold>) -> Result<Change> {
        let batch = &record.value;
        let keys: Vec<Key> = batch.items.iter().map(|(run, _)| run.0).collect();
        let mut items = self.run_records.attach_triggers(self.records.get_all(keys.clone()).await?).await?;
        items.retain(|item| item.state().status == RunStatus::Batched { batch: batch.id });
        load_exits(&self.records, &mut items).await?;
        if let Some(change) = self.plan_regrouping(&record, &items).await? {
            return Ok(change);
        }
        let muted = self.find_muted(batch.step, &items).await?;
        let kept_keys = keys.get(..batch.kept_count.unwrap_or(0)).unwrap_or_default();
        let mut change = Change::default();
        let mut kept = Vec::new();
        let mut undecided = Vec::new();
        for item in items {
            if let Some(cancellation) = item.cancellation() {
                self.cancel_item(&mut change, item, cancellation).boxed().await?;
            } else if muted.contains(&item.id()) {
                self.end_item(&mut change, item, ItemDecision::Muted);
            } else if has_drop_if(&item, batch.step) && !kept_keys.contains(&item.record.key) {
                undecided.push(item);
            } else {
                kept.push(item);
            }
        }
        let decisions = self.decide_within_budget(batch.step, &mut undecided).await?;
        for (item, decision) in undecided.drain(..decisions.len()).zip(decisions) {
            match decision {
                ItemDecision::Keep => kept.push(item),
                _ => self.end_item(&mut change, item, decision),
            }
        }
        if !undecided.is_empty() {
            self.put_closing_batch(&mut change, &mut record, &kept, &undecided);
            return Ok(change);
        }
        let kept = self.conditions.order_items(batch.step, kept).boxed().await?;
        if let Some(mut continuation) = self.continuation_of(batch, &kept) {
            if self.needs_split(batch, continuation.clone()).await? {
                self.plan_split(&mut change, record, kept);
                return Ok(change);
            }
            let first_joined_at = kept.iter().filter_map(|item| Some(item.state().records.last()?.at)).min();
            let started_at = first_joined_at.unwrap_or(batch.closes_at);
            let work = Work { started_at, due_at: batch.closes_at, written_at: first_joined_at };
            if work.verdict(hold, &self.records) == Verdict::Fail {
                // The batch may already have been sent between the backup and the restore.
                continuation.record.value.state.fail(RunError::Restored, self.clock.now());
            }
            self.records.remember(|| closing_fact(batch, &continuation, &kept)).await?;
            for item in kept {
                self.end_item(&mut change, item, ItemDecision::Keep);
            }
            self.run_records.put_run(&mut change, &mut continuation, self.clock.now());
        }
        change.delete(&record, |_| Index::default());
        Ok(change)
    }

    /// Evaluates `drop_if` for as many of the first items as fit in one turn, and for at least one.
    async fn decide_within_budget(&self, step: u8, items: &mut [ActiveRun]) -> Result<Vec<ItemDecision>> {
        let limit = items.len().min(MAX_DECISIONS_PER_TURN);
        let items = &mut items[..limit];
        self.conditions.load_condition_inputs_of_all(items).await?;
        let deadline = self.clock.monotonic() + TENANT_ROUND_BUDGET;
        let mut decisions = Vec::new();
        while decisions.len() < limit {
            // Groups start small and double, because the cost of the condition is not known yet.
            let group_size = decisions.len().clamp(1, MAX_CONCURRENT_RENDERS);
            let group: Vec<_> =
                items[decisions.len()..].iter().take(group_size).map(|item| self.decide_item(step, item)).collect();
            decisions.extend(try_join_all(group).await?);
            if self.clock.monotonic() >= deadline {
                break;
            }
        }
        Ok(decisions)
    }

    async fn decide_item(&self, step: u8, item: &ActiveRun) -> Result<ItemDecision> {
        self.conditions
            .evaluate_for_run(item, |evaluator| decide_item(&item.trigger.workflow, step, item.state(), evaluator))
            .await
    }

    async fn cancel_item(&self, change: &mut Change, mut item: ActiveRun, cancellation: RunEnd) -> Result<()> {
        self.run_records.cancel_unsent_messages(&item).await?;
        item.record.value.state.cancel_as(cancellation, self.clock.now());
        self.run_records.put_run(change, &mut item, self.clock.now());
        Ok(())
    }

    pub(super) fn end_item(&self, change: &mut Change, mut item: ActiveRun, decision: ItemDecision) {
        item.record.value.state.leave_batch(decision, self.clock.now());
        self.run_records.put_run(change, &mut item, self.clock.now());
    }

    /// Stores a batch for its next turn, which comes after the work that is already due.
    pub(super) fn put_closing_batch(
        &self,
        change: &mut Change,
        record: &mut Tracked<Batch>,
        kept: &[ActiveRun],
        undecided: &[ActiveRun],
    ) {
        let items = kept.iter().chain(undecided);
        record.value.items = items.map(|item| (item.id(), item.trigger.content.data.len())).collect();
        record.value.kept_count = Some(kept.len());
        let queue = kept
            .first()
            .or(undecided.first())
            .map_or(WorkQueue::Runs, |item| item.trigger.run_queue(record.value.is_bulk));
        let due = Due { queue, at: self.clock.now() };
        self.records.put(change, record, Some(due), |_| Index::default());
    }

    /// Builds the run that executes the steps after the batch step, unless there are no items.
    pub(super) fn continuation_of(&self, batch: &Batch, items: &[ActiveRun]) -> Option<ActiveRun> {
        let last_item = items.last()?;
        let planned_close = batch.planned_close.unwrap_or(batch.closes_at);
        let started_at = RunState::start_after_batch(planned_close, batch.closes_at, self.clock.now());
        let run = Run {
            items: items.iter().map(|item| item.trigger.id).collect(),
            state: RunState::after_batch(batch.step, started_at),
            is_bulk: batch.is_bulk,
            ..last_item.record.value.clone()
        };
        let mut continuation =
            ActiveRun::new(Tracked::new(RunId::from_batch(batch.id).0, run), last_item.trigger.clone());
        continuation.items = items.iter().map(|item| item.trigger.clone()).collect();
        Some(continuation)
    }
}

fn has_drop_if(item: &ActiveRun, step: u8) -> bool {
    item.trigger.workflow.step(step).and_then(Step::batch).is_some_and(|batch| batch.drop_if.is_some())
}
