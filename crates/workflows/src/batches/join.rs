//! Adds runs to their groups' open batches.

use std::collections::BTreeSet;

use belfry_core::ports::documents::version_stamp;
use belfry_core::ports::records::CommitResult;
use belfry_core::records::{Change, Index, Result, Tracked};
use belfry_domain::Key;
use belfry_domain::workflow::{ActionResult, JoinBatch, RunStatus};

use super::{Batch, Batches};
use crate::runs::record::{ActiveRun, Run};

impl Batches {
    /// Adds one run per group to the group's batch. Returns the runs that must try again.
    pub(crate) async fn join_batches(&self, mut joins: Vec<(ActiveRun, JoinBatch)>) -> Result<Vec<ActiveRun>> {
        // Items that were handed on together arrive in any order, and the oldest must fill a batch first.
        joins.sort_by_key(|(run, _)| run.state().parent.map(|_| run.trigger.state.created_at));
        let (mut seen_groups, mut keys, mut first_joins, mut runs_to_retry) =
            (BTreeSet::new(), Vec::new(), Vec::new(), Vec::new());
        for (run, join) in joins {
            let key = join.group.in_partition_of(run.record.key);
            if seen_groups.insert(key) {
                keys.push(key);
                first_joins.push((run, join, key));
            } else {
                runs_to_retry.push(run);
            }
        }
        let open_batches = self.records.get_each::<Batch>(keys).await;
        let (mut changes, mut runs) = (Vec::new(), Vec::new());
        for ((run, join, key), open_batch) in first_joins.into_iter().zip(open_batches) {
            let change = match open_batch {
                Ok(open_batch) => self.plan_join(run.clone(), join, key, open_batch).await,
                Err(error) => Err(error),
            };
            match change {
                Ok(change) => {
                    changes.push(change);
                    runs.push(run);
                }
                Err(error) => self.records.report(error),
            }
        }
        let results = self.records.commit(changes).await?;
        for (run, result) in runs.into_iter().zip(results) {
            match result {
                CommitResult::Conflict if self.is_unchanged(&run).await? => runs_to_retry.push(run),
                CommitResult::Conflict => Box::pin(self.run_records.record_late_sends(run)).await?,
                CommitResult::Done | CommitResult::Unavailable => {}
            }
        }
        Ok(runs_to_retry)
    }

    /// Builds the transaction that replaces a merged run with one run per item. Those join batches like any other run,
    /// so each item has its own key and `drop_if`, and can be cancelled or erased alone.
    pub(crate) fn plan_hand_on(&self, run: &mut ActiveRun) -> Change {
        let id = run.id();
        let now = self.clock.now();
        let state = run.record.value.state.hand_on(id, now);
        let mut change = Change::default();
        for trigger in &run.items {
            let item =
                Run { trigger: trigger.id, items: vec![trigger.id], state: state.clone(), ..run.record.value.clone() };
            let mut item = ActiveRun::new(Tracked::new(id.for_item(trigger.id).0, item), trigger.clone());
            self.run_records.put_run(&mut change, &mut item, now);
        }
        self.run_records.put_run(&mut change, run, now);
        change
    }

    /// Whether the stored run is still the version that this worker last read or wrote.
    async fn is_unchanged(&self, run: &ActiveRun) -> Result<bool> {
        let body = self.records.store.get_records(vec![run.record.key]).await.pop().transpose()?.unwrap_or_default();
        Ok(version_stamp(&body) == run.record.stamp.as_slice()
            || self.vault.is_reencryption_of(&body, &run.record.stamp))
    }

    /// Builds the transaction that adds `run` to its group's batch, opening a new batch if there is none or it was
    /// overdue when the run should have joined. A full or overdue batch moves from the group's key to its own id, where it waits to be closed.
    async fn plan_join(
        &self,
        mut run: ActiveRun,
        join: JoinBatch,
        group_key: Key,
        open_batch: Option<Tracked<Batch>>,
    ) -> Result<Change> {
        let (now, mut change) = (self.clock.now(), Change::default());
        let is_bulk = run.record.value.is_bulk;
        let planned_close = join.late.map(|late| late.planned_close).filter(|at| *at < join.closes_at);
        let new_batch = Batch {
            id: join.new_batch,
            step: join.step,
            closes_at: join.closes_at,
            is_bulk,
            items: Vec::new(),
            kept_count: None,
            planned_close,
        };
        let planned_at = join.late.map_or(now, |late| late.planned_at);
        let mut record = match open_batch {
            Some(mut overdue) if overdue.value.closes_at <= planned_at => {
                let batch = std::mem::replace(&mut overdue.value, new_batch);
                self.put_batch(&mut change, &mut Tracked::new(batch.id.0, batch), &run.trigger);
                overdue
            }
            Some(open_batch) => open_batch,
            None => Tracked::new(group_key, new_batch),
        };
        // A node whose clock is ahead may have begun to close the batch.
        record.value.kept_count = None;
        // Remove any stale entry with this run's id. An expired trigger with the same idempotency key had the same run
        // ids, and its cancelled or erased run may have left one.
        record.value.items.retain(|(item, _)| *item != run.id());
        record.value.items.push((run.id(), run.trigger.content.data.len()));
        if record.value.is_full(join.max_items) {
            self.remove_ended_items(&mut record.value, run.record.key).await?;
        }
        let is_full = record.value.is_full(join.max_items);
        if is_full {
            record.value.closes_at = now;
            record.value.planned_close = record.value.planned_close.and(Some(planned_at));
        }
        let joined = ActionResult::Joined { batch: record.value.id, closes_at: record.value.closes_at };
        run.record.value.state.apply(joined, now);
        self.run_records.put_run(&mut change, &mut run, now);
        if is_full {
            change.delete(&record, |_| Index::default());
            record = Tracked::new(record.value.id.0, record.value);
        }
        self.put_batch(&mut change, &mut record, &run.trigger);
        Ok(change)
    }

    /// Removes cancelled and erased items, so that they do not close the batch early.
    async fn remove_ended_items(&self, batch: &mut Batch, joining_run: Key) -> Result<()> {
        let keys: Vec<Key> = batch.items.iter().map(|(run, _)| run.0).collect();
        let runs = self.records.get_all::<Run>(keys).await?;
        let waiting_runs = runs.iter().filter(|run| run.value.state.status == RunStatus::Batched { batch: batch.id });
        let waiting_runs: BTreeSet<Key> = waiting_runs.map(|run| run.key).chain([joining_run]).collect();
        batch.items.retain(|(run, _)| waiting_runs.contains(&run.0));
        Ok(())
    }
}
