//! Decides what a run does next, and records the result.

use std::collections::BTreeMap;
use std::time::Duration;

use super::branch::choose_arm;
use super::evaluator::{EvaluationError, Evaluator, evaluate, render_key};
use super::fetch::{FetchFailure, FetchStep};
use super::reminders::NextReminder;
use super::run::{RunEnd, RunError, RunState, RunStatus, SendProgress, StepOutcome};
use super::step_data::StepData;
use super::steps::{BatchStep, SendStep, Step, StepKind, ThrottleStep, Workflow, mentions};
use super::timetable::MIN_LATENESS;
use super::timing::Window;
use crate::frequency::Frequency;
use crate::key::{BatchId, Key, KeyKind, NotificationId, RunId, derive_key};
use crate::notification::Collapse;
use crate::time::UnixMs;

/// How long a batch stays open if its local time passed while the run that opens it waited for a worker.
const MISSED_BATCH_WINDOW: Duration = Duration::from_secs(60);

/// The context of a run, as loaded by the caller. Not `Debug`, because it names the recipient.
#[derive(Clone, Copy)]
pub struct RunFacts<'a> {
    pub tenant: &'a str,
    pub environment: &'a str,
    pub run_id: RunId,
    pub recipient: &'a str,
    pub brand: Option<&'a str>,
    /// The name of the recipient's time zone, if known.
    pub zone: Option<&'a str>,
    /// The recipient's frequency by category, for batch steps with `windows`. A missing one is `instant`.
    pub frequencies: &'a BTreeMap<String, Frequency>,
    /// Identifies the trigger's attachments, scope and copies. Only runs with the same ones are batched together.
    pub batch_identity: Option<&'a str>,
    /// Whether the run continues a batch of more than one item.
    pub has_several_items: bool,
    pub step_data: &'a StepData,
    /// When the caller began to read `step_data` and the progress of sends. A wait times out only on what was read
    /// after its deadline.
    pub read_at: UnixMs,
    /// When the run's trigger was accepted.
    pub triggered_at: UnixMs,
    /// When the caller resumed after it was last stopped or could not reach its store.
    pub downtime_ended_at: Option<UnixMs>,
    pub evaluator: &'a dyn Evaluator,
}

/// What the caller must do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextAction<'w> {
    /// Store the run, then call [`next_action`] again. A condition depended on data that can change, so its result is
    /// stored before the step takes effect. Otherwise it could be evaluated differently after a crash.
    Save,
    /// Accept the notification, then apply [`ActionResult::Accepted`] or the reason why there is none.
    Send(SendNotification<'w>),
    /// Reserve capacity under the throttle, then apply [`ActionResult::Reserved`] or `if_full`.
    Throttle(ReserveThrottle),
    /// Join the group's open batch or open one, then apply [`ActionResult::Joined`].
    JoinBatch(JoinBatch),
    /// Call [`RunState::hand_on`], and store the run together with a new one for each of its items.
    HandOn,
    /// Store the run, make the request, then call [`RunState::record_fetch`].
    Fetch(FetchCall<'w>),
    /// Store the run and call [`next_action`] again at `until`, or when something happens that it may wait for.
    Sleep { until: UnixMs },
    /// Nothing happens until the batch closes.
    AwaitBatch(BatchId),
    /// Store the run, which has ended.
    End(RunEnd),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendNotification<'w> {
    pub step: u8,
    pub id: NotificationId,
    pub send: &'w SendStep,
    pub collapse: Option<Collapse>,
    /// May have passed, since only the caller can tell whether the notification was accepted before a crash.
    pub expires_at: Option<UnixMs>,
    /// When the delay or wait before the step ended, if there is one. An at-most-once class's expiry counts from then.
    pub due_since: Option<UnixMs>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchCall<'w> {
    pub step_name: &'w str,
    pub fetch: &'w FetchStep,
    /// Only a path, if the step names an endpoint.
    pub url: String,
    /// The same for every attempt.
    pub idempotency_key: Key,
}

/// The reservation that a `throttle` step makes in a cap ledger. It is idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReserveThrottle {
    pub step: u8,
    pub ledger_key: Key,
    pub reservation_key: Key,
    pub limit: u32,
    pub window: Duration,
    /// The result if the limit is reached.
    pub if_full: ActionResult,
    /// The [group](JoinBatch::group) that batches the runs over the limit. While it has an open batch, the result is
    /// `if_full` without a reservation, because this run's message would overtake that batch. The batch step's
    /// condition makes the run store the result before it sends.
    pub overflow_group: Option<Key>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JoinBatch {
    pub step: u8,
    /// Runs with the same group key are batched together.
    pub group: Key,
    /// The id of the batch to open if the group has no open batch. `closes_at` is that batch's closing time.
    pub new_batch: BatchId,
    pub closes_at: UnixMs,
    /// The batch closes as soon as it has this many items.
    pub max_items: u16,
    pub late: Option<LateJoin>,
}

/// The times of a run that a late worker brings to a batch step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LateJoin {
    /// When the run should have joined. It can still join an overdue batch that was open then.
    pub planned_at: UnixMs,
    /// When a batch that it had opened then would close.
    pub planned_close: UnixMs,
}

/// The result of an action. A temporary error is not a result: the caller repeats the action later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionResult {
    /// The notification was accepted, now or earlier.
    Accepted,
    NoAddress,
    Blocked,
    NoProvider,
    Expired,
    Reserved,
    Throttled,
    OverLimit,
    Joined {
        batch: BatchId,
        closes_at: UnixMs,
    },
    Failed(RunError),
}

impl RunState {
    /// Records the result of the action that [`next_action`] returned. Does nothing if no action is pending.
    pub fn apply(&mut self, result: ActionResult, now: UnixMs) {
        if self.status != RunStatus::Decided {
            return;
        }
        match result {
            ActionResult::Accepted => self.record(StepOutcome::Accepted(SendProgress::default()), now),
            ActionResult::NoAddress => self.record(StepOutcome::NoAddress, now),
            ActionResult::Blocked => self.record(StepOutcome::Blocked, now),
            ActionResult::NoProvider => self.record(StepOutcome::NoProvider, now),
            ActionResult::Expired => self.record(StepOutcome::Expired, now),
            ActionResult::OverLimit => self.record(StepOutcome::OverLimit, now),
            ActionResult::Reserved => self.record(StepOutcome::Passed, now),
            ActionResult::Throttled => self.record(StepOutcome::Throttled, now),
            ActionResult::Joined { batch, closes_at } => self.record(StepOutcome::Joined { batch, closes_at }, now),
            ActionResult::Failed(error) => self.fail(error, now),
        }
    }
}

/// Advances `run` through the steps that need no I/O, and returns what the caller must do next. The caller first
/// records the progress of earlier sends if [`Workflow::reads_progress`], and cancels the run if a cancellation applies
/// to it.
#[must_use]
pub fn next_action<'w>(
    workflow: &'w Workflow,
    run: &mut RunState,
    facts: &RunFacts<'_>,
    now: UnixMs,
) -> NextAction<'w> {
    let mut must_save = false;
    loop {
        match continue_open_step(workflow, run, facts, now) {
            Ok(Some(action)) => return action,
            Ok(None) => {}
            Err(error) => run.fail(error.code, now),
        }
        match run.status {
            RunStatus::Ended { end, .. } => return NextAction::End(end),
            RunStatus::Batched { batch } => return NextAction::AwaitBatch(batch),
            RunStatus::Sleeping { until } if until > now => return NextAction::Sleep { until },
            RunStatus::Sleeping { .. } => run.status = RunStatus::Ready,
            RunStatus::Ready | RunStatus::Decided => {}
        }
        let Some(step) = workflow.step(run.next_step()) else {
            run.finish(RunEnd::Completed, now);
            continue;
        };
        if run.bypasses(workflow, &step.arms) {
            // The time is never shown, and this one takes the least space.
            run.record(StepOutcome::NotTaken, run.started_at);
            continue;
        }
        if run.skips_as_past(workflow, run.next_step()) {
            // Another node's clock could decide otherwise. Later conditions also need an evaluator that knows the result.
            run.record(StepOutcome::Skipped(None), now);
            return NextAction::Save;
        }
        must_save |= matches!(step.kind, StepKind::Branch(_));
        if run.status == RunStatus::Ready {
            match run.next_reminder(workflow, facts, now) {
                NextReminder::None => {}
                // After a crash it could be due, and the step would be recorded as skipped although it was sent.
                NextReminder::NotDue => must_save = true,
                NextReminder::Due => {
                    run.record(StepOutcome::Skipped(None), now);
                    return NextAction::Save;
                }
            }
            let stop_if = if let StepKind::StopIf(condition) = &step.kind { Some(condition) } else { None };
            must_save |= step.condition.iter().chain(stop_if).any(|condition| depends_on_mutable_data(condition));
        }
        match start_step(workflow, step, run, facts, now) {
            Ok(Some(_)) if must_save => return NextAction::Save,
            Ok(Some(action)) => return action,
            // The recipient can change their frequency.
            Ok(None) => must_save |= run.records.last().is_some_and(|record| record.outcome == StepOutcome::Instant),
            Err(error) => run.fail(error.code, now),
        }
    }
}

/// Returns the action for a `wait_for` or `fetch` step that has begun.
fn continue_open_step<'w>(
    workflow: &'w Workflow,
    run: &mut RunState,
    facts: &RunFacts<'_>,
    now: UnixMs,
) -> Result<Option<NextAction<'w>>, EvaluationError> {
    let open_step = run.open_step().filter(|_| run.end().is_none());
    let Some((Some(step), outcome)) = open_step.map(|(index, outcome)| (workflow.step(index), outcome)) else {
        return Ok(None);
    };
    Ok(match (&step.kind, outcome) {
        (StepKind::Wait(wait), StepOutcome::Waiting { until }) => {
            let until = wait.deadline_after_downtime(until, workflow, run, facts);
            let result = wait.outcome(until, workflow, run, facts)?;
            run.replace_outcome(result.unwrap_or(StepOutcome::Waiting { until }));
            // Later steps need the result to be stored, and an evaluator that knows it.
            Some(if result.is_some() { NextAction::Save } else { NextAction::Sleep { until } })
        }
        (StepKind::Fetch(fetch), _) if !matches!(run.status, RunStatus::Sleeping { until } if until > now) => {
            let url = fetch.url.render(facts.evaluator);
            if url.is_err() && fetch.continues_on_error {
                run.record_fetch(fetch, Err(FetchFailure::InvalidUrl.into()), now);
                return Ok(Some(NextAction::Save));
            }
            Some(NextAction::Fetch(FetchCall {
                step_name: &step.name,
                fetch,
                url: url?,
                idempotency_key: facts.run_id.step_key(&step.name),
            }))
        }
        _ => None,
    })
}

/// Whether a condition's result can differ between two evaluations for the same run.
pub(super) fn depends_on_mutable_data(condition: &str) -> bool {
    mentions(condition, "steps") || mentions(condition, "recipient")
}

/// Returns the step's action, or records its outcome if it needs none.
fn start_step<'w>(
    workflow: &Workflow,
    step: &'w Step,
    run: &mut RunState,
    facts: &RunFacts<'_>,
    now: UnixMs,
) -> Result<Option<NextAction<'w>>, EvaluationError> {
    if let (RunStatus::Ready, Some(condition)) = (run.status, &step.condition) {
        let (is_true, cause) = evaluate(condition, workflow, run, facts.evaluator)?;
        if !is_true {
            run.record(StepOutcome::Skipped(cause), now);
            return Ok(None);
        }
    }
    run.status = RunStatus::Decided;
    let step_index = run.next_step();
    let merged_by = run.first_step.checked_sub(1).and_then(|index| workflow.step(index));
    let outcome = match &step.kind {
        StepKind::Send(send) => {
            let id = facts.run_id.notification_id(&step.name);
            let collapse = send.render_collapse(facts.evaluator)?;
            let expires_at = send.render_expiry(&workflow.zone_for(facts.zone), facts.evaluator)?;
            let due_since = run.due_since(workflow, facts);
            let notification = SendNotification { step: step_index, id, send, collapse, expires_at, due_since };
            return Ok(Some(NextAction::Send(notification)));
        }
        StepKind::Throttle(throttle) => {
            return Ok(Some(NextAction::Throttle(plan_throttle_reservation(
                workflow, step, throttle, step_index, facts,
            )?)));
        }
        StepKind::Batch(_) if merged_by.is_some_and(|earlier| !step.rebatches(earlier)) => StepOutcome::Passed,
        StepKind::Batch(batch) => match plan_batch_join(workflow, step, batch, run, facts, now)? {
            None => StepOutcome::Instant,
            action => return Ok(action),
        },
        StepKind::Delay(delay) => {
            let planned = || run.planned_time(workflow, facts, now);
            let until = delay.ends_at(&workflow.zone_for(facts.zone), facts.evaluator, now, planned)?;
            let reached_at = run.time_of_reaching(step, until, workflow, facts, now);
            run.record(StepOutcome::Delayed { until }, reached_at);
            return Ok(None);
        }
        StepKind::StopIf(condition) => match evaluate(condition, workflow, run, facts.evaluator)? {
            (true, cause) => StepOutcome::Stopped(cause),
            (false, _) => StepOutcome::Passed,
        },
        StepKind::Branch(arms) => StepOutcome::Branched(choose_arm(arms, workflow, run, facts.evaluator)?),
        StepKind::Wait(wait) => {
            StepOutcome::Waiting { until: wait.ends_at(&workflow.zone_for(facts.zone), facts.evaluator, now)? }
        }
        StepKind::Fetch(_) => StepOutcome::Fetching(None),
    };
    run.record(outcome, now);
    Ok(None)
}

/// Builds the reservation for a `throttle` step. The ledger's key omits the workflow's version, so that editing a
/// workflow does not reset its throttles.
///
/// # Errors
/// The step's key cannot be rendered.
pub fn plan_throttle_reservation(
    workflow: &Workflow,
    step: &Step,
    throttle: &ThrottleStep,
    step_index: u8,
    facts: &RunFacts<'_>,
) -> Result<ReserveThrottle, EvaluationError> {
    let key = render_key(throttle.key.as_deref(), facts.evaluator)?;
    Ok(ReserveThrottle {
        step: step_index,
        ledger_key: run_group_key(workflow, step, facts, &[&key]),
        reservation_key: facts.run_id.step_key(&step.name),
        limit: throttle.limit,
        window: throttle.window,
        if_full: if throttle.continues { ActionResult::OverLimit } else { ActionResult::Throttled },
        overflow_group: workflow
            .overflow_batch(step_index)
            .map(|batch| batch_group(workflow, batch, &key, None, facts)),
    })
}

/// Returns `None` if the recipient's frequency skips the batch. Each frequency has its own group, so a change leaves the
/// open batch as it is.
fn plan_batch_join(
    workflow: &Workflow,
    step: &Step,
    batch: &BatchStep,
    run: &RunState,
    facts: &RunFacts<'_>,
    now: UnixMs,
) -> Result<Option<NextAction<'static>>, EvaluationError> {
    let Some((window, frequency)) = batch.windows.select(facts.frequencies) else { return Ok(None) };
    if facts.has_several_items {
        return Ok(Some(NextAction::HandOn));
    }
    let key = render_key(batch.key.as_deref(), facts.evaluator)?;
    let group = batch_group(workflow, step, &key, frequency, facts);
    let zone = workflow.zone_for(facts.zone);
    let planned_at = run.planned_time(workflow, facts, now).at;
    let late = if now.since(planned_at) >= MIN_LATENESS {
        Some(LateJoin { planned_at, planned_close: window.closes_at(&zone, planned_at)? })
    } else {
        None
    };
    let closes_at = match (window, late) {
        // The run has missed its batch's time. The rest of the backlog gets a moment to join it.
        (Window::LocalTime(_), Some(late)) if late.planned_close <= now => now.plus(MISSED_BATCH_WINDOW),
        _ => window.closes_at(&zone, now)?,
    };
    Ok(Some(NextAction::JoinBatch(JoinBatch {
        step: run.next_step(),
        group,
        new_batch: BatchId::new(group, facts.run_id, run.redrives),
        closes_at,
        max_items: batch.max_items,
        late,
    })))
}

fn batch_group(workflow: &Workflow, step: &Step, key: &str, frequency: Option<Frequency>, facts: &RunFacts<'_>) -> Key {
    let version = workflow.version.to_string();
    let mut parts = vec![key, &version, facts.brand.unwrap_or("")];
    parts.extend(frequency.map(Frequency::name));
    parts.extend(facts.batch_identity);
    run_group_key(workflow, step, facts, &parts)
}

fn run_group_key(workflow: &Workflow, step: &Step, facts: &RunFacts<'_>, extra_parts: &[&str]) -> Key {
    let common_parts = [facts.tenant, facts.environment, workflow.name.as_str(), step.name.as_str(), facts.recipient];
    let parts: Vec<&[u8]> = common_parts.iter().chain(extra_parts).map(|part| part.as_bytes()).collect();
    derive_key(KeyKind::RunGroup, &parts)
}
