//! Holds the runs and fan-outs in a restored live store that may have gone on after its backup.

use belfry_core::ports::StoreError;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::raw::{Collection, ScanCursor};
use belfry_core::records::{Change, Record, Result, Tracked};
use belfry_domain::workflow::{RunError, StepOutcome};
use belfry_domain::{Key, UnixMs};

use crate::runs::record::Run;
use crate::triggers::record::{Phase, TriggerState};
use crate::worker::Worker;

const PAGE_SIZE: u16 = 1_000;

impl Run {
    /// Only a delay that ends after the restore is sure to have stopped the run. An event can end a wait early, and more
    /// items a batch.
    fn may_have_gone_on(&self, restored_at: UnixMs) -> bool {
        let last_outcome = self.state.records.last().map(|record| record.outcome);
        let is_delayed = matches!(last_outcome, Some(StepOutcome::Delayed { until }) if until > restored_at);
        self.ended_at().is_none() && !is_delayed && self.updated_at <= restored_at && !self.is_tombstone()
    }
}

impl Worker {
    /// Fails those runs with `restored`, so that the operator sees them all before the hold is released. No worker may
    /// be running.
    ///
    /// # Errors
    /// A store error.
    pub async fn hold_restored_runs(&self, store: &dyn InstallationStore) -> Result<()> {
        let Some(restored_at) = self.holds.active_hold().await? else { return Ok(()) };
        let mut next = Some(ScanCursor::default());
        while let Some(cursor) = next {
            let page = store.scan(Collection::Records, cursor, PAGE_SIZE).await?;
            let keys: Vec<Key> =
                page.entries.into_iter().filter_map(|entry| entry.id.try_into().ok()).map(Key::from_bytes).collect();
            if self.hold_fan_outs(keys.clone(), restored_at).await? && self.hold_runs(keys, restored_at).await? {
                next = page.next;
            }
        }
        Ok(())
    }

    async fn read_kind<T: Record>(&self, keys: Vec<Key>) -> Result<Vec<Tracked<T>>> {
        let mut records = Vec::new();
        for read in self.records.get_each::<T>(keys).await {
            match read {
                Ok(record) => records.extend(record),
                Err(error @ StoreError::Unavailable(_)) => return Err(error),
                // A record of another kind reads as corrupt.
                Err(_) => {}
            }
        }
        Ok(records)
    }

    /// Marks the fan-outs that were due, so that their runs fail even if the hold is released before a worker gets to
    /// them. Returns `false` after a conflict.
    async fn hold_fan_outs(&self, keys: Vec<Key>, restored_at: UnixMs) -> Result<bool> {
        let mut changes = Vec::new();
        for mut record in self.read_kind::<TriggerState>(keys).await? {
            let state = &mut record.value;
            if matches!(state.phase, Phase::FanOut(_)) && state.started_at() <= restored_at && !state.was_restored {
                state.was_restored = true;
                let mut change = Change::default();
                self.fan_outs.trigger_records.put_trigger(&mut change, &mut record);
                changes.push(change);
            }
        }
        self.records.commit_all(changes).await
    }

    /// Returns `false` after a conflict.
    async fn hold_runs(&self, keys: Vec<Key>, restored_at: UnixMs) -> Result<bool> {
        let mut records = self.read_kind::<Run>(keys).await?;
        records.retain(|run| run.value.may_have_gone_on(restored_at));
        let runs = match self.run_records.attach_triggers(records.clone()).await {
            Err(StoreError::Corrupt(_)) => self.run_records.attach_readable_triggers(records).await,
            runs => runs?,
        };
        let now = self.clock.now();
        let mut changes = Vec::new();
        for mut run in runs.into_iter().filter(|run| run.cancellation().is_none()) {
            run.record.value.state.fail(RunError::Restored, now);
            let mut change = Change::default();
            self.run_records.put_run(&mut change, &mut run, now);
            changes.push(change);
        }
        self.records.commit_all(changes).await
    }
}
