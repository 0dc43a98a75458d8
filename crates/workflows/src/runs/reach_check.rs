//! A required step that has no address, or whose message fails, is a miss only if nothing else reaches the person. If
//! that depends on another message or on a batch, the ended run stays in its work queue until the answer is known. The
//! write that takes it out of the queue reports the miss, so only one worker does.

use std::time::Duration;

use belfry_core::endings::load_ending_context;
use belfry_core::observe::misses::Miss;
use belfry_core::policy::Policy;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Change, Result};
use belfry_domain::ending::{Ending, missed_address};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::workflow::RunId;
use belfry_domain::{NotificationId, UnixMs};
use belfry_service::workflows::Fallbacks;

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

    /// Returns the notification of an accepted `send` step.
    fn notification_of(&self, step: u8) -> Option<NotificationId> {
        let is_accepted = self.record.value.accepted_sends().any(|(index, _)| index == step);
        Some(self.id().notification_id(&self.trigger.workflow.step(step).filter(|_| is_accepted)?.name))
    }

    /// Returns the required notifications whose failure nobody reports while their fallbacks lie ahead.
    pub(super) fn notifications_with_fallbacks(&self, policy: &Policy) -> Vec<NotificationId> {
        let workflow = &self.trigger.workflow;
        let sends = workflow.sends().filter(|(_, send)| policy.is_required(&send.class));
        let with_fallbacks = sends.filter(|(step, _)| workflow.fallbacks_of(*step).next().is_some());
        with_fallbacks.filter_map(|(step, _)| self.notification_of(step)).collect()
    }

    /// For a leased run, whether it was due for a reach check.
    pub(crate) fn awaits_reach_check(&self) -> bool {
        !self.record.value.is_open() && !self.record.value.is_tombstone()
    }
}

impl Runs {
    pub(crate) async fn fallbacks(&self, owner: &Owner, id: RunId, step_name: &str) -> Result<Fallbacks> {
        let Some(run) = self.run_records.load_runs(owner, vec![id.0]).await?.pop() else {
            return Ok(Fallbacks::default());
        };
        let workflow = &run.trigger.workflow;
        let sends = || workflow.sends().map(|(index, _)| index);
        let Some(step) = sends().find(|index| workflow.step(*index).is_some_and(|step| step.name == step_name)) else {
            return Ok(Fallbacks::default());
        };
        let later = Vec::from_iter(workflow.fallbacks_of(step));
        let earlier = Vec::from_iter(sends().filter(|index| workflow.fallbacks_of(*index).any(|later| later == step)));
        Ok(Fallbacks {
            has_any: !later.is_empty() || !earlier.is_empty(),
            is_pending: run.state().end().is_none() && !later.is_empty(),
            later: later.into_iter().filter_map(|index| run.notification_of(index)).collect(),
            earlier: earlier.into_iter().filter_map(|index| run.notification_of(index)).collect(),
        })
    }

    /// Returns the miss, if a message has failed and its fallbacks have too. Checks again later while one is under way.
    async fn check_fallbacks(&self, owner: &Owner, run: &mut ActiveRun, policy: &Policy) -> Result<Option<Miss>> {
        let mut records = Vec::new();
        for id in run.notifications_with_fallbacks(policy) {
            records.extend(self.deliveries.read(owner, id).await?);
        }
        let context = load_ending_context(&*self.deliveries, policy, owner, &records).await?;
        let has_failure = |record: &&NotificationRecord| {
            context.deliveries(record).iter().any(|(_, ending)| matches!(ending, Some(Ending::Missed(_))))
        };
        for record in records.iter().filter(has_failure) {
            if let Some(miss) = self.run_records.deliveries.miss_of_person(record, run.id().0).await? {
                return Ok(Some(miss));
            }
            let person = self.load_person_runs(owner, RunView::new(run)).await?;
            if self.person_ending(owner, &person).await?.is_none() {
                run.schedule_reach_check(self.clock.now());
            }
        }
        Ok(None)
    }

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
        change.misses.extend(self.check_fallbacks(&owner, &mut run, &policy).await?);
        self.run_records.put_run(&mut change, &mut run, self.clock.now());
        self.records.commit(vec![change]).await.map(drop)
    }
}
