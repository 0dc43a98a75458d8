//! A delay's `if_past: "skip"`. The step after such a delay, the reminder, is skipped if the delay had ended when the
//! run reached it. It is also skipped if the worker is so late that the next reminder is due, which is then sent instead.

use super::advance::RunFacts;
use super::evaluator::evaluate;
use super::run::{RunState, StepOutcome};
use super::steps::{Step, StepKind, Workflow};
use super::timetable::PlannedTime;
use super::timing::Delay;
use crate::time::UnixMs;

/// What a later reminder means for the run's next step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NextReminder {
    /// The step is not a reminder, or no other follows it.
    None,
    NotDue,
    Due,
}

impl Workflow {
    /// Returns the delays whose `if_past` skips only another delay, which makes the message after it leave sooner.
    pub fn delays_that_skip_a_delay(&self) -> impl Iterator<Item = &Step> {
        let pairs = self.steps.iter().zip(self.steps.iter().skip(1));
        pairs.filter_map(|(step, next)| {
            (step.skips_if_past() && matches!(next.kind, StepKind::Delay(_))).then_some(step)
        })
    }

    /// Returns the `send` steps that follow a delay with `if_past` and have no `expires_at`.
    pub fn reminders_without_expiry(&self) -> impl Iterator<Item = &Step> {
        let pairs = self.steps.iter().zip(self.steps.iter().skip(1));
        pairs.filter_map(|(step, next)| {
            let lacks_expiry = matches!(&next.kind, StepKind::Send(send) if send.expires_at.is_none());
            (step.skips_if_past() && lacks_expiry).then_some(next)
        })
    }
}

impl Step {
    const fn skips_if_past(&self) -> bool {
        matches!(self.kind, StepKind::Delay(Delay::Until { skips_if_past: true, .. }))
    }
}

impl RunState {
    /// Whether step `index` is a reminder whose delay had ended when the run reached it.
    pub(super) fn skips_as_past(&self, workflow: &Workflow, index: u8) -> bool {
        index
            .checked_sub(1)
            .is_some_and(|previous| workflow.step(previous).is_some_and(Step::skips_if_past) && self.has_flag(previous))
    }

    /// Returns when step `index` was due, if it is a reminder whose delay the run has waited for.
    fn reminder_time(&self, workflow: &Workflow, index: u8) -> Option<UnixMs> {
        let previous = index.checked_sub(1)?;
        let StepOutcome::Delayed { until } = self.outcome(previous)? else { return None };
        (workflow.step(previous)?.skips_if_past() && !self.has_flag(previous)).then_some(until)
    }

    /// Looks ahead from the run's next step. An expression that fails counts as no reminder, and fails its own step later.
    pub(super) fn next_reminder(&self, workflow: &Workflow, facts: &RunFacts<'_>, now: UnixMs) -> NextReminder {
        let index = self.next_step();
        let Some(own_time) = self.reminder_time(workflow, index) else { return NextReminder::None };
        let Some(own_step) = workflow.step(index) else { return NextReminder::None };
        let mut later_steps = (workflow.steps.iter().skip(index.into()))
            .filter(|step| !step.arms.excludes(&own_step.arms))
            .skip_while(|step| !step.takes_time());
        let (Some(delay_step), Some(reminder)) = (later_steps.next(), later_steps.next()) else {
            return NextReminder::None;
        };
        let StepKind::Delay(delay @ Delay::Until { .. }) = &delay_step.kind else { return NextReminder::None };
        let is_on_path = delay_step.name != own_step.name && own_step.arms.0.starts_with(&delay_step.arms.0);
        if !is_on_path {
            return NextReminder::None;
        }
        let will_run = |step: &Step| {
            let holds = |condition: &str| matches!(evaluate(condition, workflow, self, facts.evaluator), Ok((true, _)));
            step.condition.as_deref().is_none_or(holds)
        };
        match delay.ends_at(&workflow.zone_for(facts.zone), facts.evaluator, now, || PlannedTime::new(now)) {
            Ok(next_time) if next_time > now => NextReminder::NotDue,
            Ok(next_time) if next_time > own_time && will_run(delay_step) && will_run(reminder) => NextReminder::Due,
            Ok(next_time) if next_time > own_time => NextReminder::NotDue,
            _ => NextReminder::None,
        }
    }

    /// Returns when step `index` was due, if it was skipped because a reminder for `next_time` was due too.
    fn time_if_skipped_for(&self, workflow: &Workflow, index: u8, next_time: UnixMs) -> Option<UnixMs> {
        let (_, record) = self.steps().find(|(step, _)| *step == index)?;
        let was_skipped = record.outcome == StepOutcome::Skipped(None) && next_time <= record.at;
        self.reminder_time(workflow, index).filter(|own_time| was_skipped && *own_time < next_time)
    }

    /// Whether step `index` was skipped because the next reminder was due.
    pub(super) fn skipped_for_next_reminder(&self, workflow: &Workflow, index: u8) -> bool {
        let next_time = self.steps().find_map(|(step, record)| match record.outcome {
            StepOutcome::Delayed { until } if step > index => Some(until),
            _ => None,
        });
        match next_time {
            Some(next_time) => self.time_if_skipped_for(workflow, index, next_time).is_some(),
            // The run has not reached the next delay. A step without `if` is skipped for no other reason.
            None => {
                workflow.step(index).is_some_and(|step| step.condition.is_none())
                    && self.reminder_time(workflow, index).is_some()
            }
        }
    }

    /// Returns the time to record for reaching `step`, a delay that ends at `until`. [`Self::has_flag`] compares the two,
    /// so if only a late worker made the run miss the end, this is when the run should have reached the step.
    pub(super) fn time_of_reaching(
        &self,
        step: &Step,
        until: UnixMs,
        workflow: &Workflow,
        facts: &RunFacts<'_>,
        now: UnixMs,
    ) -> UnixMs {
        if !step.skips_if_past() || until > now {
            return now;
        }
        let last_delay =
            self.steps().filter(|(_, record)| matches!(record.outcome, StepOutcome::Delayed { .. })).last();
        let skipped_time = last_delay.and_then(|(index, _)| self.time_if_skipped_for(workflow, index + 1, until));
        let planned_at = skipped_time.unwrap_or_else(|| self.planned_time(workflow, facts, now).at);
        if planned_at < until { planned_at } else { now }
    }
}
