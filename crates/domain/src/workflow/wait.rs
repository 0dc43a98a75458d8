//! The `wait_for` step. Events and facts count by their own time, so a late worker decides as a punctual one would.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::advance::RunFacts;
use super::definition::WaitDefinition;
use super::evaluator::{EvaluationError, Evaluator, evaluate};
use super::run::{RunState, StepOutcome};
use super::steps::{Step, StepKind, WAIT_UNTIL_FIELD, Workflow, mentions, step_members};
use super::timing::{check_not_too_far, render_time};
use super::validation::{FieldError, MAX_WAIT, read_duration, read_expression, read_template};
use crate::channel::ChannelKind;
use crate::delivery::Delivery;
use crate::key::RunId;
use crate::time::UnixMs;
use crate::zone::Zone;

/// Maximum number of different events that one workflow waits for.
pub(super) const MAX_EVENT_NAMES: usize = 10;
/// How long a wait that would time out gives the caller to repeat an event that an outage kept out.
pub const EVENT_RETRY_PERIOD: Duration = Duration::from_secs(600);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitStep {
    pub target: WaitTarget,
    /// The longest possible wait if the step has only `until`, which it then does not limit.
    pub timeout: Duration,
    /// The template of a time at which the wait ends at the latest.
    pub until: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitTarget {
    Event(String),
    Condition(String),
}

/// The run whose `wait_for` reads a delivery's message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiter {
    pub run: RunId,
    /// Whether it reads `sent`, `delivered` or `failed`, rather than only what the recipient does.
    pub reads_outcome: bool,
}

impl Delivery {
    /// Returns the run whose wait may end once this version of the delivery is stored.
    #[must_use]
    pub fn run_to_wake(&self) -> Option<RunId> {
        let waiter = self.waiter?;
        let has_reaction = self.is_current_send_seen() || self.clicked_at.or(self.opened_at).is_some();
        (has_reaction || waiter.reads_outcome && !self.state.is_waiting()).then_some(waiter.run)
    }
}

/// # Errors
/// A message that describes a valid name.
pub fn parse_event_name(name: &str) -> Result<String, &'static str> {
    let is_valid =
        (1..=64).contains(&name.len()) && name.chars().all(|c| c.is_ascii_alphanumeric() || "._:-".contains(c));
    is_valid.then(|| name.to_owned()).ok_or("must be 1 to 64 letters, digits, `.`, `_`, `:` or `-`")
}

pub(super) fn read_wait(wait: &WaitDefinition) -> Result<WaitStep, FieldError> {
    let target = match (&wait.event, read_expression("wait_for/condition", wait.condition.as_deref())?) {
        (Some(event), None) => {
            WaitTarget::Event(parse_event_name(event).map_err(|problem| ("wait_for/event", problem.to_owned()))?)
        }
        (None, Some(condition)) => WaitTarget::Condition(condition),
        _ => return Err(("wait_for", "must have exactly one of `event` and `condition`".to_owned())),
    };
    let until = read_template(WAIT_UNTIL_FIELD, wait.until.as_deref())?;
    let timeout = match (wait.timeout.as_str(), &until) {
        ("", None) => return Err(("wait_for", "must have `timeout`, `until` or both".to_owned())),
        ("", Some(_)) => MAX_WAIT,
        (timeout, _) => read_duration("wait_for/timeout", timeout, MAX_WAIT)?,
    };
    Ok(WaitStep { target, timeout, until })
}

/// Validates `exit_on`. `awaited` has the events of the `wait_for` steps.
pub(super) fn check_exits(exit_on: &[String], awaited: &[&String]) -> Result<(), String> {
    if exit_on.len() > MAX_EVENT_NAMES {
        return Err(format!("can have at most {MAX_EVENT_NAMES} events"));
    }
    for (index, event) in exit_on.iter().enumerate() {
        parse_event_name(event).map_err(|problem| format!("each event {problem}"))?;
        if exit_on[..index].contains(event) {
            return Err(format!("names `{event}` twice"));
        }
        if awaited.contains(&event) {
            return Err(format!("`{event}` ends the run, so a `wait_for` step cannot also wait for it"));
        }
    }
    Ok(())
}

impl WaitStep {
    /// Returns the deadline of a wait that begins at `now`. It may be in the past.
    pub(super) fn ends_at(
        &self,
        zone: &Zone,
        evaluator: &dyn Evaluator,
        now: UnixMs,
    ) -> Result<UnixMs, EvaluationError> {
        let Some(until) = &self.until else { return Ok(now.plus(self.timeout)) };
        let until = render_time(until, zone, evaluator)?.at;
        if self.timeout < MAX_WAIT { Ok(until.min(now.plus(self.timeout))) } else { check_not_too_far(until, now) }
    }

    /// Returns the deadline of the run's wait, before any extension, if it began at `start`.
    pub(super) fn deadline_from(&self, start: UnixMs, workflow: &Workflow, facts: &RunFacts<'_>) -> Option<UnixMs> {
        self.ends_at(&workflow.zone_for(facts.zone), facts.evaluator, start).ok()
    }

    /// Returns the deadline of the run's open wait, which is stored as `until`. A wait for an event that fell due
    /// during downtime is extended once, by no more than its own length, because every restart counts as downtime.
    pub(super) fn deadline_after_downtime(
        &self,
        until: UnixMs,
        workflow: &Workflow,
        run: &RunState,
        facts: &RunFacts<'_>,
    ) -> UnixMs {
        let (WaitTarget::Event(_), Some(resumed_at), Some(record)) =
            (&self.target, facts.downtime_ended_at, run.records.last())
        else {
            return until;
        };
        let fell_due_in_downtime = record.at < until && until < resumed_at;
        let is_extended = || self.deadline_from(record.at, workflow, facts).is_none_or(|original| until > original);
        let extension = until.since(record.at).min(EVENT_RETRY_PERIOD);
        if fell_due_in_downtime && !is_extended() { resumed_at.plus(extension) } else { until }
    }

    /// Whether the run sent none of the messages that the condition reads, so that its result cannot change.
    pub(super) fn lacks_messages(&self, workflow: &Workflow, run: &RunState) -> bool {
        let WaitTarget::Condition(condition) = &self.target else { return false };
        !run.sends().filter_map(|index| workflow.step(index)).any(|step| mentions(condition, &step.name))
    }

    /// Returns how a wait with the deadline `until` ends, or `None` if it goes on.
    pub(super) fn outcome(
        &self,
        until: UnixMs,
        workflow: &Workflow,
        run: &RunState,
        facts: &RunFacts<'_>,
    ) -> Result<Option<StepOutcome>, EvaluationError> {
        let matched_at = match &self.target {
            WaitTarget::Event(name) => facts.step_data.events.get(name).map(|event| event.at).filter(|at| *at < until),
            WaitTarget::Condition(condition) => {
                let (is_true, cause) = evaluate(condition, workflow, &run.with_facts_before(until), facts.evaluator)?;
                let caused_at = cause.and_then(|cause| run.progress(cause.step)?.time_of(cause.fact));
                is_true.then(|| caused_at.unwrap_or(facts.read_at.min(until)))
            }
        };
        let is_over = facts.read_at >= until || self.lacks_messages(workflow, run);
        let timed_out = is_over.then_some(StepOutcome::TimedOut { at: facts.read_at.min(until) });
        Ok(matched_at.map(|at| StepOutcome::Matched { at }).or(timed_out))
    }
}

impl WaitStep {
    /// Returns the deliveries of step `name` to which the recipient is expected to react. The timeout counts from when
    /// one of them is sent, or all have ended. A wait that reads only outcomes has none, as it limits the sending itself.
    /// Nor has one with `until`, whose deadline is fixed.
    #[must_use]
    pub fn awaited_deliveries<'d>(&self, name: &str, deliveries: &'d [Delivery]) -> Vec<&'d Delivery> {
        let (WaitTarget::Condition(condition), None) = (&self.target, &self.until) else { return Vec::new() };
        let reads = |fact| step_members(condition).any(|member| member == (name, fact));
        let reads_engagement = reads("clicked") || reads("opened");
        let reads_seen = reads("seen");
        let is_awaited = |delivery: &&Delivery| {
            !delivery.is_cc_or_bcc() && (reads_seen || reads_engagement && delivery.channel == ChannelKind::Email)
        };
        deliveries.iter().filter(is_awaited).collect()
    }
}

impl RunState {
    /// Returns the `wait_for` step at which the run waits.
    #[must_use]
    pub fn open_wait<'w>(&self, workflow: &'w Workflow) -> Option<&'w WaitStep> {
        let (index, _) = self.open_step().filter(|_| self.end().is_none())?;
        if let StepKind::Wait(wait) = &workflow.step(index)?.kind { Some(wait) } else { None }
    }

    /// Makes the open wait last at least until `deadline`.
    pub fn extend_wait(&mut self, deadline: UnixMs) {
        if let (Some((_, StepOutcome::Waiting { until })), None) = (self.open_step(), self.end()) {
            self.replace_outcome(StepOutcome::Waiting { until: until.max(deadline) });
        }
    }

    /// Makes the open wait's timeout count from `start`, unless the wait began later.
    pub fn count_wait_from(&mut self, workflow: &Workflow, start: UnixMs) {
        if let Some((wait, record)) = self.open_wait(workflow).zip(self.records.last()) {
            self.replace_outcome(StepOutcome::Waiting { until: start.max(record.at).plus(wait.timeout) });
        }
    }
}

impl Step {
    #[must_use]
    pub fn awaited_event(&self) -> Option<&str> {
        match &self.kind {
            StepKind::Wait(WaitStep { target: WaitTarget::Event(name), .. }) => Some(name),
            _ => None,
        }
    }

    #[must_use]
    pub fn awaited_condition(&self) -> Option<&str> {
        match &self.kind {
            StepKind::Wait(WaitStep { target: WaitTarget::Condition(condition), .. }) => Some(condition),
            _ => None,
        }
    }
}

impl Workflow {
    #[must_use]
    pub fn awaits_event(&self, event: &str) -> bool {
        self.awaits_event_from(0, event)
    }

    /// Whether the event ends runs, or step `index` or a later one waits for it.
    #[must_use]
    pub fn awaits_event_from(&self, index: u8, event: &str) -> bool {
        self.exits_on(event) || self.steps.iter().skip(index.into()).any(|step| step.awaited_event() == Some(event))
    }

    /// Returns the events of `exit_on` and of the `wait_for` steps.
    pub fn events(&self) -> impl Iterator<Item = &str> {
        self.definition.exit_on.iter().map(String::as_str).chain(self.steps.iter().filter_map(Step::awaited_event))
    }

    #[must_use]
    pub const fn has_exits(&self) -> bool {
        !self.definition.exit_on.is_empty()
    }

    #[must_use]
    pub fn exits_on(&self, event: &str) -> bool {
        self.definition.exit_on.iter().any(|exit| exit == event)
    }

    /// Returns `None` unless a `wait_for` reads the message of step `index`.
    #[must_use]
    pub fn waiter(&self, run: RunId, index: u8) -> Option<Waiter> {
        let step = self.step(index)?;
        let members = self.steps.iter().filter_map(Step::awaited_condition).flat_map(step_members);
        let facts = members.filter(|(name, _)| *name == step.name).map(|(_, fact)| fact);
        let reads_outcome = facts.map(|fact| matches!(fact, "sent" | "delivered" | "failed")).max()?;
        Some(Waiter { run, reads_outcome })
    }
}
