//! A required step without an address is a miss only if nothing else reaches the person. If that depends on an optional
//! message or on a batch, the ended run stays in its work queue until the answer is known. The write that takes it out
//! of the queue reports the miss, so only one worker does.

use std::time::Duration;

use belfry_core::records::{Change, Result};
use belfry_domain::UnixMs;
use belfry_domain::ending::{Ending, missed_address};
use belfry_domain::workflow::RunId;

use super::record::ActiveRun;
use super::views::{RunView, Runs};

/// The time between checks doubles, within these limits.
const MIN_CHECK_DELAY: Duration = Duration::from_secs(1);
const MAX_CHECK_DELAY: Duration = Duration::from_secs(15 * 60);

impl ActiveRun {
    pub(super) fn schedule_reach_check(&mut self, now: UnixMs) {
        let delay = |ended_at| now.since(ended_at).clamp(MIN_CHECK_DELAY, MAX_CHECK_DELAY);
        self.reach_check_at = self.record.value.ended_at().map(|ended_at| now.plus(delay(ended_at)));
    }

    /// For a leased run, whether it was due for a reach check.
    pub(crate) fn awaits_reach_check(&self) -> bool {
        !self.record.value.is_open() && !self.record.value.is_tombstone()
    }
}

impl Runs {
    pub(crate) async fn check_reach(&self, mut run: ActiveRun) -> Result<()> {
        let owner = run.trigger.state.owner();
        let first_id = RunId::new(run.trigger.id, run.recipient());
        let first_run = self.run_records.load_runs(&owner, vec![first_id.0]).await?.pop();
        let person = self.load_person_runs(&owner, RunView::new(first_run.as_ref().unwrap_or(&run))).await?;
        let policy = (self.progress.policy)();
        let mut change = Change::default();
        if let Some(step) = missed_address(&person.unsent_steps(&policy, false))
            && person.runs[step.run_index].id == run.id()
        {
            match self.person_ending(&owner, &person).await? {
                None => run.schedule_reach_check(self.clock.now()),
                Some(Ending::Missed(_)) => change.misses.extend(run.trigger.step_miss(&step, &policy)),
                Some(Ending::Reached | Ending::Unknown | Ending::NotWanted) => {}
            }
        }
        self.run_records.put_run(&mut change, &mut run, self.clock.now());
        self.records.commit(vec![change]).await.map(drop)
    }
}
