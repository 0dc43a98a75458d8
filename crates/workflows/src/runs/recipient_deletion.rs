//! Ends the runs of a recipient who is about to be deleted. The steps that are due at once run first, while the profile
//! still has its addresses, so that a message such as "your account was deleted" arrives. A worker may be running the
//! same steps, which is as harmless as after an expired lease.

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Change, MAX_WRITE_ATTEMPTS, Result, contention_error};
use belfry_core::store_deadline;
use belfry_domain::workflow::{RunEnd, RunId, RunStatus, TriggerId};

use super::record::ActiveRun;
use crate::WorkflowService;
use crate::recovery::verdict::Hold;
use crate::triggers::MAX_SMALL_AUDIENCE;
use crate::triggers::cancellation::{MarkCancelledResult, Scope};
use crate::triggers::record::{Phase, TriggerState};

/// A small fan-out takes a turn each to store its profiles, replace other triggers and create its runs.
const MAX_FAN_OUT_TURNS: usize = 3;
/// How often a run's due steps are tried before it is ended without them.
const MAX_STEP_TURNS: usize = 2;

impl WorkflowService {
    /// Messages that the runs have accepted are not cancelled.
    ///
    /// # Errors
    /// A store error.
    pub async fn end_runs_of_recipient(&self, owner: &Owner, recipient: &str) -> Result<()> {
        // After a restore, a step that is due may already have been sent.
        let may_run_steps = Hold::read(&*self.worker.holds, &self.worker.records).await?.is_none();
        // Fan-outs come first, because one that finishes has created its runs.
        for id in self.find_fan_outs(owner, recipient, false).await? {
            self.finish_or_leave_fan_out(id, recipient, may_run_steps).await?;
        }
        for turn in 0..MAX_WRITE_ATTEMPTS {
            let mut runs = self.all_open_runs(owner, recipient).await?;
            if runs.is_empty() {
                return Ok(());
            }
            let is_due = |run: &ActiveRun| matches!(run.state().status, RunStatus::Ready | RunStatus::Decided);
            if may_run_steps && turn < MAX_STEP_TURNS && runs.iter().any(is_due) {
                runs.retain(is_due);
                Box::pin(self.worker.runner.resume(runs, None)).await;
            } else {
                self.end_runs(runs).await?;
            }
            store_deadline::renew();
        }
        Err(contention_error())
    }

    /// Creates the runs of a small audience. A large one goes on without the recipient.
    async fn finish_or_leave_fan_out(&self, id: TriggerId, recipient: &str, may_run_steps: bool) -> Result<()> {
        for turn in 0..=MAX_FAN_OUT_TURNS {
            store_deadline::renew();
            let record = self.worker.records.get::<TriggerState>(id.0).await?;
            let Some(record) = record.filter(|record| matches!(record.value.phase, Phase::FanOut(_))) else {
                return Ok(());
            };
            let must_wait = !may_run_steps || record.value.awaits_start(self.worker.clock.now());
            if must_wait || record.value.is_bulk || turn == MAX_FAN_OUT_TURNS {
                // Written later, they would bring the recipient back.
                self.cancellations.people.write_pending_profiles(record).await?;
                break;
            }
            Box::pin(self.worker.fan_outs.fan_out(record, MAX_SMALL_AUDIENCE, None)).await;
        }
        match self.cancellations.mark_cancelled(id, Scope::Runs(&[RunId::new(id, recipient)])).await? {
            // The trigger cannot exclude anyone else, so the deletion has to be retried once the run exists.
            MarkCancelledResult::TooManyRecipients => Err(contention_error()),
            MarkCancelledResult::NotFound | MarkCancelledResult::Done { .. } => Ok(()),
        }
    }

    async fn all_open_runs(&self, owner: &Owner, recipient: &str) -> Result<Vec<ActiveRun>> {
        let mut runs = Vec::new();
        let mut after = None;
        loop {
            let page = self.open_runs_of_recipient(owner, recipient, after).await?;
            runs.extend(page.items);
            after = page.next_cursor;
            if after.is_none() {
                return Ok(runs);
            }
            store_deadline::renew();
        }
    }

    /// Writes each run as cancelled, unless it has changed. Its trigger is not marked, because one with a large audience
    /// has no room for all who are deleted, and because that could cancel a message that was due at once.
    async fn end_runs(&self, runs: Vec<ActiveRun>) -> Result<()> {
        let now = self.worker.clock.now();
        let mut changes = Vec::new();
        for mut run in runs {
            for trigger in run.sources() {
                let own_run = [RunId::new(trigger.id, run.recipient())];
                self.cancellations.remember(trigger.id, trigger.state.created_at, Scope::Runs(&own_run)).await?;
                store_deadline::renew();
            }
            let end = run.cancellation().unwrap_or(RunEnd::Cancelled);
            run.record.value.state.cancel_as(end, now);
            let mut change = Change::default();
            self.worker.run_records.put_run(&mut change, &mut run, now);
            changes.push(change);
        }
        self.worker.records.commit_all(changes).await.map(drop)
    }
}
