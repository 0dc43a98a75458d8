//! Where a run would be if no worker had been late. Local times are found from that time and not from the clock, so
//! that a message which leaves at 09:00:02, or at 09:50, is still followed by the next day's at 09:00.
//!
//! The timetable is computed from the run's records, and is not stored.

use std::time::Duration;

use super::advance::RunFacts;
use super::run::{RunState, StepOutcome, StepRecord};
use super::steps::{StepKind, Workflow};
use super::timing::Delay;
use super::wait::{EVENT_RETRY_PERIOD, WaitStep, WaitTarget};
use crate::time::UnixMs;

/// A run that wakes later than this starts a new timetable, so that its steps keep their spacing.
pub(super) const MAX_LATENESS: Duration = Duration::from_secs(3_600);
/// Local times have no seconds, so a run that is less late than this counts as on time.
pub(super) const MIN_LATENESS: Duration = Duration::from_secs(60);

/// When a punctual run would reach a step.
#[derive(Clone, Copy)]
pub(super) struct PlannedTime {
    pub at: UnixMs,
    /// Whether the run has sent a message at this time or waited for it as a local time. A delay until the same local
    /// time then means its next occurrence.
    pub is_used: bool,
}

impl PlannedTime {
    pub const fn new(at: UnixMs) -> Self {
        Self { at, is_used: false }
    }
}

struct Timetable {
    planned: PlannedTime,
    /// When the run really became due. Lateness is measured from here, because a plain delay waits in full and so
    /// passes earlier lateness on.
    due_at: UnixMs,
}

impl Timetable {
    const fn starting_at(at: UnixMs) -> Self {
        Self { planned: PlannedTime::new(at), due_at: at }
    }

    fn restart_if_too_late(&mut self, now: UnixMs) {
        if now.since(self.due_at) > MAX_LATENESS {
            *self = Self::starting_at(now);
        }
    }

    fn add_wait(&mut self, planned_end: UnixMs, real_end: UnixMs) {
        if planned_end > self.planned.at {
            self.planned = PlannedTime::new(planned_end);
        }
        self.due_at = self.due_at.max(real_end);
    }

    fn add_step(&mut self, kind: &StepKind, record: &StepRecord, workflow: &Workflow, facts: &RunFacts<'_>) {
        self.restart_if_too_late(record.at);
        match (kind, record.outcome) {
            (StepKind::Send(_), _) => self.planned.is_used = true,
            (StepKind::Delay(Delay::For(duration)), StepOutcome::Delayed { until }) => {
                self.add_wait(self.planned.at.plus(*duration), until);
            }
            (StepKind::Delay(delay), StepOutcome::Delayed { until }) => {
                self.add_wait(until, until);
                self.planned.is_used |= delay.has_local_time() && until == self.planned.at;
            }
            (StepKind::Wait(wait), StepOutcome::Matched { at }) => {
                // A wait for `sent` usually ends within seconds, however late its message was accepted.
                let is_immediate =
                    matches!(wait.target, WaitTarget::Condition(_)) && at.since(record.at) < MIN_LATENESS;
                self.add_wait(if is_immediate { self.planned.at } else { at }, at);
            }
            (StepKind::Wait(wait), StepOutcome::TimedOut { at }) => {
                self.add_wait(self.planned_timeout(wait, record.at, at, workflow, facts), at);
            }
            _ => {}
        }
    }

    fn planned_timeout(
        &self,
        wait: &WaitStep,
        began_at: UnixMs,
        ended_at: UnixMs,
        workflow: &Workflow,
        facts: &RunFacts<'_>,
    ) -> UnixMs {
        let deadline_from = |start| wait.deadline_from(start, workflow, facts).unwrap_or(ended_at);
        let deadline = deadline_from(began_at);
        if ended_at < deadline {
            // There was no message to wait for.
            self.planned.at
        } else if ended_at.since(deadline) <= MAX_LATENESS + EVENT_RETRY_PERIOD {
            deadline_from(self.planned.at)
        } else {
            ended_at
        }
    }
}

impl RunState {
    /// Returns when the run would have reached its next step, which it really reaches at `now`.
    pub(super) fn planned_time(&self, workflow: &Workflow, facts: &RunFacts<'_>, now: UnixMs) -> PlannedTime {
        let mut timetable = if self.first_step == 0 {
            Timetable::starting_at(facts.triggered_at.min(self.started_at))
        } else {
            // The start is the batch's planned close, and the batch may really have been due later.
            Timetable { due_at: self.started_at.plus(MAX_LATENESS), ..Timetable::starting_at(self.started_at) }
        };
        for (index, record) in self.steps().filter(|(_, record)| record.outcome != StepOutcome::NotTaken) {
            if let Some(step) = workflow.step(index) {
                timetable.add_step(&step.kind, record, workflow, facts);
            }
        }
        timetable.restart_if_too_late(now);
        timetable.planned
    }

    /// Returns when the run's latest delay or wait was to end, or when the run reached it if that is later.
    pub(super) fn due_since(&self, workflow: &Workflow, facts: &RunFacts<'_>) -> Option<UnixMs> {
        let ended_waits = self.steps().filter_map(|(index, record)| match record.outcome {
            StepOutcome::Delayed { until: end } | StepOutcome::Matched { at: end } => Some((index, record, end)),
            StepOutcome::TimedOut { at } => Some((index, record, at)),
            _ => None,
        });
        let (index, record, end) = ended_waits.last()?;
        let original_deadline = match &workflow.step(index)?.kind {
            // An outage extends a wait for an event, and must not make the following message look fresh.
            StepKind::Wait(wait @ WaitStep { target: WaitTarget::Event(_), .. }) => {
                wait.deadline_from(record.at, workflow, facts)
            }
            _ => None,
        };
        Some(original_deadline.map_or(end, |deadline| deadline.min(end)).max(record.at))
    }

    /// Returns the start of the run that continues a batch, which is the start of that run's timetable. The batch was
    /// due at `closes_at`, and with punctual workers would have been due at `planned_close`.
    #[must_use]
    pub fn start_after_batch(planned_close: UnixMs, closes_at: UnixMs, now: UnixMs) -> UnixMs {
        let planned_close = planned_close.min(closes_at);
        let is_late = now.since(planned_close) >= MIN_LATENESS && now.since(closes_at) <= MAX_LATENESS;
        if is_late { planned_close } else { now }
    }
}
