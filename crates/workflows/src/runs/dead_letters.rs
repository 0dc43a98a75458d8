//! Failed runs. A failed run is listed until it is redriven, discarded or cancelled, or until its trigger's
//! deduplication window has passed since the failure.

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Change, MAX_WRITE_ATTEMPTS, Result, contention_error};
use belfry_domain::workflow::RunId;

use super::RunView;
use super::record::Run;
use super::views::Runs;
use crate::lists::{Cursor, List, Page};

/// The result of redriving or discarding a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedRunOutcome {
    Done,
    NotFound,
    /// The run is not in the failed state, for example because the request is a repeat. The value is its current state.
    NotFailed(&'static str),
}

impl Runs {
    /// Lists an owner's failed runs, latest failure first.
    ///
    /// # Errors
    /// A store error.
    pub async fn list_failed_runs(&self, owner: &Owner, after: Option<Cursor>, limit: u16) -> Result<Page<RunView>> {
        self.list_runs(owner, List::failed_runs(owner), after, limit).await
    }

    /// Retries a failed run's failed step. Steps that are done are not repeated.
    ///
    /// # Errors
    /// A store error.
    pub async fn redrive_run(&self, owner: &Owner, id: RunId) -> Result<FailedRunOutcome> {
        let now = self.clock.now();
        let redrive = move |run: &mut Run| {
            run.state.redrive(now);
        };
        self.update_failed_run(owner, id, redrive).await
    }

    /// Permanently removes a run from the list of failed runs.
    ///
    /// # Errors
    /// A store error.
    pub async fn discard_run(&self, owner: &Owner, id: RunId) -> Result<FailedRunOutcome> {
        self.update_failed_run(owner, id, |run| run.is_discarded = true).await
    }

    async fn update_failed_run(
        &self,
        owner: &Owner,
        id: RunId,
        modify: impl Fn(&mut Run) + Send,
    ) -> Result<FailedRunOutcome> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let Some(mut run) = self.run_records.load_runs(owner, vec![id.0]).await?.pop() else {
                return Ok(FailedRunOutcome::NotFound);
            };
            if !run.record.value.is_dead_letter() {
                return Ok(FailedRunOutcome::NotFailed(run.record.value.state_name()));
            }
            modify(&mut run.record.value);
            let mut change = Change::default();
            self.run_records.put_run(&mut change, &mut run, self.clock.now());
            if self.records.commit_all(vec![change]).await? {
                return Ok(FailedRunOutcome::Done);
            }
        }
        Err(contention_error())
    }
}
