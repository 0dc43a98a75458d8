//! Human-readable explanations of a run for support staff, one sentence per step.

use super::fetch::FailedAttempts;
use super::run::{Cause, RunEnd, RunError, RunState, RunStatus, SendFact, SendProgress, StepOutcome};
use super::steps::{SendStep, Step, StepKind, Workflow};
use crate::duration::ConfigDuration;
use crate::key::{BatchId, RunId};
use crate::plural::plural;
use crate::time::UnixMs;

/// What happened at one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepExplanation {
    pub step: u8,
    pub name: String,
    /// See [`StepKind::name`].
    pub kind: &'static str,
    /// A [`StepOutcome::name`], or `waiting`, `merged`, `dropped`, `cancelled`, `failed`, `pending` or `not_reached`.
    pub outcome: &'static str,
    /// When the run reached the step.
    pub at: Option<UnixMs>,
    /// For example "mail skipped: seen in the app at 10:04".
    pub sentence: String,
}

/// Explains each step from the run's first to the workflow's last. For an item of a batch, the steps after the batch
/// are left out once it has merged: they belong to the run that the closed batch starts.
#[must_use]
pub fn explain_run(
    workflow: &Workflow,
    run: &RunState,
    format_time: &dyn Fn(UnixMs) -> String,
) -> Vec<StepExplanation> {
    let explainer = Explainer { workflow, run, format_time };
    let was_handed_on = run.records.last().is_some_and(|record| record.outcome == StepOutcome::HandedOn);
    let end_index = if was_handed_on || run.end() == Some(RunEnd::Merged) { run.next_step() } else { u8::MAX };
    (run.first_step..end_index)
        .map_while(|index| {
            let step = workflow.step(index)?;
            let record = run
                .records
                .get(usize::from(index - run.first_step))
                .filter(|record| record.outcome != StepOutcome::NotTaken);
            let (outcome, text) = match record {
                Some(record) => explainer.explain_recorded_step(index, step, record.outcome, record.at),
                None if run.bypasses(workflow, &step.arms) => {
                    explainer.explain_recorded_step(index, step, StepOutcome::NotTaken, run.started_at)
                }
                None => explainer.explain_unrecorded_step(index, step),
            };
            Some(StepExplanation {
                step: index,
                name: step.name.clone(),
                kind: step.kind.name(),
                outcome,
                at: record.map(|record| record.at),
                sentence: format!("{} {text}", step.name),
            })
        })
        .collect()
}

impl RunError {
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::MissingValue => "an expression uses a value that is missing",
            Self::InvalidValue => "an expression uses a value of the wrong type, or its result is too long",
            Self::TooExpensive => "an expression takes too many operations",
            Self::InvalidTime => "the time to wait for is not valid, or is too far ahead",
            Self::UnknownTemplate => "the template does not exist",
            Self::RenderFailed => "the template could not be rendered with this data, or the message is too large",
            Self::UnknownClass => "the class is not configured",
            Self::FetchFailed => "a `fetch` step got no usable response",
            Self::Refused => "the notification was refused",
            Self::Restored => "a store lost data, so it may already have been sent or cancelled, or lack its recipient",
        }
    }
}

/// An outcome's name, and the sentence without the step's name.
type Explanation = (&'static str, String);

struct Explainer<'a> {
    workflow: &'a Workflow,
    run: &'a RunState,
    format_time: &'a dyn Fn(UnixMs) -> String,
}

fn describe_missing_address(step: &Step) -> String {
    match &step.kind {
        StepKind::Send(SendStep { app: Some(app), .. }) => {
            format!("not sent: the recipient has no device of the app `{app}`, and no other address for it")
        }
        StepKind::Send(send)
            if !send.channels.is_empty() && send.channel_kinds().iter().all(|channel| channel.has_destinations()) =>
        {
            let channels = send.channels.join(" or ");
            format!("not sent: the recipient has no {channels} destination, or only ones for other brands")
        }
        StepKind::Send(send) if send.channels.is_empty() => {
            "not sent: the recipient has no address for the class's channels; name others in `channels`".to_owned()
        }
        _ => "not sent: the recipient has no address for it".to_owned(),
    }
}

impl Explainer<'_> {
    fn time(&self, at: UnixMs) -> String {
        (self.format_time)(at)
    }

    /// Returns why the run was cancelled, to follow the word "cancelled". Empty for a plain cancellation.
    fn cancelled_by(&self) -> String {
        match self.run.end() {
            Some(RunEnd::Replaced) => " by a later trigger".to_owned(),
            Some(RunEnd::Exited(index)) => {
                let event = self.workflow.definition.exit_on.get(usize::from(index));
                event.map(|event| format!(" by the event `{event}`")).unwrap_or_default()
            }
            _ => String::new(),
        }
    }

    fn explain_recorded_step(&self, index: u8, step: &Step, outcome: StepOutcome, at: UnixMs) -> Explanation {
        let text = match (outcome, &step.kind) {
            (StepOutcome::Delayed { until }, _) => return self.explain_delay(index, at, until),
            (StepOutcome::Joined { batch, closes_at }, _) => return self.explain_batch(step, batch, closes_at),
            (StepOutcome::Skipped(_), _) if self.run.skips_as_past(self.workflow, index) => {
                "skipped: its time had already passed".to_owned()
            }
            (StepOutcome::Skipped(None), _) if self.run.skipped_for_next_reminder(self.workflow, index) => {
                "skipped: the next reminder was already due".to_owned()
            }
            (StepOutcome::Expired, StepKind::Send(SendStep { expires_at: None, .. })) => {
                "not sent: the run was late by more than its class's expiry".to_owned()
            }
            (StepOutcome::Expired, _) => "not sent: its `expires_at` had passed".to_owned(),
            (StepOutcome::OverLimit, _) => "continued: the limit was reached".to_owned(),
            (StepOutcome::Skipped(cause), _) => {
                format!("skipped: {}", self.describe_condition_result(cause, step.condition.as_deref(), "false"))
            }
            (StepOutcome::Accepted(progress), _) => self.describe_send(index, progress, at),
            (StepOutcome::NoAddress, _) => describe_missing_address(step),
            (StepOutcome::Blocked, _) => "not sent: all messages to this recipient are blocked".to_owned(),
            (StepOutcome::NoProvider, _) => "not sent: its channel has no provider".to_owned(),
            (StepOutcome::Stopped(cause), _) => {
                format!("ended the run: {}", self.describe_condition_result(cause, step.conditions().last(), "true"))
            }
            (StepOutcome::Throttled, StepKind::Throttle(throttle)) => format!(
                "ended the run: the limit of {} in {} was reached",
                plural(throttle.limit, "run", "runs"),
                ConfigDuration(throttle.window)
            ),
            (StepOutcome::Throttled, _) => "ended the run: the limit was reached".to_owned(),
            (StepOutcome::Instant, _) => "passed: the recipient's frequency is instant".to_owned(),
            (StepOutcome::HandedOn, _) => "batches the items again, each as a run of its own trigger".to_owned(),
            (StepOutcome::Passed, StepKind::StopIf(condition)) => format!("passed: `{condition}` was false"),
            (StepOutcome::Passed, StepKind::Batch(_)) => "passed: the run was already batched".to_owned(),
            (StepOutcome::Passed, _) => "passed: within the limit".to_owned(),
            (StepOutcome::Branched(Some(arm)), StepKind::Branch(arms)) => match arms.get(usize::from(arm)) {
                Some(Some(condition)) => format!("took path {}: `{condition}` was true", arm + 1),
                _ => format!("took path {}: no condition was true", arm + 1),
            },
            (StepOutcome::Branched(_), _) => "took no path: no condition was true".to_owned(),
            (StepOutcome::NotTaken, _) => "is on a path that was not taken".to_owned(),
            (StepOutcome::Waiting { .. } | StepOutcome::Fetching(_), _) => {
                return self.explain_open_step(step, outcome);
            }
            (StepOutcome::Matched { at }, _) => format!("matched {} at {}", describe_awaited(step), self.time(at)),
            (StepOutcome::TimedOut { .. }, StepKind::Wait(wait)) if wait.lacks_messages(self.workflow, self.run) => {
                format!("did not wait for {}: no message was sent", describe_awaited(step))
            }
            (StepOutcome::TimedOut { at }, _) => {
                format!("timed out at {} without {}", self.time(at), describe_awaited(step))
            }
            (StepOutcome::Fetched, _) => "got its response".to_owned(),
            (StepOutcome::FetchFailed(attempts), _) => {
                format!("continued without a response {}", describe_attempts(step, attempts))
            }
        };
        (outcome.name(), text)
    }

    fn explain_open_step(&self, step: &Step, outcome: StepOutcome) -> Explanation {
        match (self.run.status, outcome) {
            (
                RunStatus::Ended { end: RunEnd::Failed(RunError::FetchFailed), at },
                StepOutcome::Fetching(Some(attempts)),
            ) => ("failed", format!("failed at {} {}", self.time(at), describe_attempts(step, attempts))),
            (RunStatus::Ended { end: RunEnd::Failed(error), at }, _) => self.explain_failure(step, error, at),
            (RunStatus::Ended { at, .. }, _) => {
                ("cancelled", format!("cancelled{} at {} while waiting", self.cancelled_by(), self.time(at)))
            }
            (_, StepOutcome::Waiting { until }) => {
                ("waiting", format!("waits for {} until {}", describe_awaited(step), self.time(until)))
            }
            (_, StepOutcome::Fetching(Some(attempts))) => {
                ("waiting", format!("tries again {}", describe_attempts(step, attempts)))
            }
            _ => ("waiting", "waits for its response".to_owned()),
        }
    }

    fn explain_unrecorded_step(&self, index: u8, step: &Step) -> Explanation {
        let is_bypassed =
            |index: &u8| self.workflow.step(*index).is_some_and(|step| self.run.bypasses(self.workflow, &step.arms));
        let next_step = (self.run.unfinished_step()..u8::MAX).find(|index| !is_bypassed(index));
        let is_next_step = Some(index) == next_step && self.run.batch().is_none();
        match self.run.status {
            RunStatus::Ended { end: RunEnd::Failed(error), at } if is_next_step => {
                self.explain_failure(step, error, at)
            }
            RunStatus::Ended { end, at } if end.is_cancellation() => (
                "not_reached",
                format!("not reached: the run was cancelled{} at {}", self.cancelled_by(), self.time(at)),
            ),
            RunStatus::Ended { .. } => ("not_reached", "not reached".to_owned()),
            _ => ("pending", "has not started".to_owned()),
        }
    }

    /// Describes an error. If an expression caused it, also quotes the step's expressions.
    fn explain_failure(&self, step: &Step, error: RunError, at: UnixMs) -> Explanation {
        let text = format!("failed at {}: {}", self.time(at), error.description());
        let expressions = step.conditions().chain(step.text_templates().into_iter().map(|(_, template)| template));
        let quoted_expressions: Vec<String> = expressions.map(|expression| format!("`{expression}`")).collect();
        let is_in_expression =
            matches!(error, RunError::MissingValue | RunError::InvalidValue | RunError::TooExpensive);
        if is_in_expression && !quoted_expressions.is_empty() {
            return ("failed", format!("{text} (in {})", quoted_expressions.join(" or ")));
        }
        ("failed", text)
    }

    fn describe_send(&self, index: u8, progress: SendProgress, accepted_at: UnixMs) -> String {
        let mut parts = vec![match progress.sent_at {
            Some(at) => format!("sent at {}", self.time(at)),
            None => format!("accepted at {}", self.time(accepted_at)),
        }];
        // Omit a delivery time that was only inferred from the time at which the message was seen or clicked.
        if let Some(at) =
            progress.delivered_at.filter(|at| ![progress.seen_at, progress.clicked_at].contains(&Some(*at)))
        {
            parts.push(format!("delivered at {}", self.time(at)));
        }
        parts.extend(progress.seen_at.map(|at| format!("seen{} at {}", self.seen_location(index), self.time(at))));
        parts.extend(progress.opened_at.map(|at| format!("opened at {}", self.time(at))));
        parts.extend(progress.clicked_at.map(|at| format!("clicked at {}", self.time(at))));
        parts.extend(progress.failed_at.map(|at| format!("ended undelivered at {}", self.time(at))));
        parts.join(", ")
    }

    fn explain_delay(&self, index: u8, at: UnixMs, until: UnixMs) -> Explanation {
        let is_latest_step = index.saturating_add(1) == self.run.next_step();
        match self.run.status {
            RunStatus::Sleeping { .. } if is_latest_step => ("waiting", format!("waits until {}", self.time(until))),
            RunStatus::Ended { end, at } if end.is_cancellation() && is_latest_step && at < until => {
                let cause = self.cancelled_by();
                ("cancelled", format!("cancelled{cause} at {} while waiting until {}", self.time(at), self.time(until)))
            }
            _ if until <= at => ("delayed", format!("did not wait: its time, {}, had come", self.time(until))),
            _ => ("delayed", format!("waited until {}", self.time(until))),
        }
    }

    fn explain_batch(&self, step: &Step, batch: BatchId, closes_at: UnixMs) -> Explanation {
        match self.run.status {
            RunStatus::Ended { end: RunEnd::Merged, at } => (
                "merged",
                format!("merged into a batch at {}, which continues as {}", self.time(at), RunId::from_batch(batch)),
            ),
            RunStatus::Ended { end: RunEnd::Muted, .. } => {
                ("dropped", "dropped from the batch: the recipient has muted or left the topic".to_owned())
            }
            RunStatus::Ended { end: RunEnd::Dropped(cause), .. } => (
                "dropped",
                format!(
                    "dropped from the batch: {}",
                    self.describe_condition_result(cause, step.conditions().last(), "true")
                ),
            ),
            RunStatus::Ended { end: RunEnd::Failed(error), at } => self.explain_failure(step, error, at),
            RunStatus::Ended { at, .. } => {
                ("cancelled", format!("left the batch: cancelled{} at {}", self.cancelled_by(), self.time(at)))
            }
            _ => ("waiting", format!("waits in a batch that closes at {}", self.time(closes_at))),
        }
    }

    /// Explains a condition's result by naming the fact that decided it, or else by quoting the condition.
    fn describe_condition_result(&self, cause: Option<Cause>, condition: Option<&str>, result: &str) -> String {
        let cause_text = cause.and_then(|Cause { step, fact }| {
            let at = self.time(self.run.progress(step)?.time_of(fact)?);
            let name = &self.workflow.step(step)?.name;
            Some(match (fact, self.seen_location(step)) {
                (SendFact::Failed, _) => format!("{name} failed at {at}"),
                (SendFact::Seen, location) if !location.is_empty() => format!("seen{location} at {at}"),
                _ => format!("{name} was {} at {at}", fact.name()),
            })
        });
        cause_text.unwrap_or_else(|| format!("`{}` was {result}", condition.unwrap_or_default()))
    }

    /// Returns " in the app" if the step sends only to the inbox, and otherwise an empty string.
    fn seen_location(&self, index: u8) -> &'static str {
        match self.workflow.step(index).map(|step| &step.kind) {
            Some(StepKind::Send(send)) if send.channels == ["inbox"] => " in the app",
            _ => "",
        }
    }
}

fn describe_awaited(step: &Step) -> String {
    match step.awaited_event() {
        Some(event) => format!("the event `{event}`"),
        None => format!("`{}`", step.awaited_condition().unwrap_or_default()),
    }
}

fn describe_attempts(step: &Step, FailedAttempts { count, last }: FailedAttempts) -> String {
    let reason = step.fetch().map(|fetch| fetch.describe(last)).unwrap_or_default();
    format!("after {}: {reason}", plural(u32::from(count), "attempt", "attempts"))
}
