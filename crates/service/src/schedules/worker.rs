//! Runs schedules. A slot is one time at which a schedule is due. Any number of nodes may run schedules at once: each
//! slot's notification has a deterministic id, so a second node's request is a duplicate. A slot is sent first and the
//! schedule advanced afterwards; after a crash in between, the next node finds the slot already sent.

use std::sync::Arc;
use std::time::Duration;

use belfry_accept::loader::ReferenceLoader;
use belfry_accept::references::References;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::rollout::should_await_rollout;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::{DerivedIntent, Intake};
use belfry_core::history_status::HistoryFault;
use belfry_core::observe::{ScheduleEvent, ScheduleLabel, TelemetryEvent};
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::due::Work;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::schedules::{
    MAX_DUE_SCHEDULES, Schedule, ScheduleRecord, ScheduleRun, ScheduleRunOutcome, ScheduleStore, WriteScheduleResult,
};
use belfry_core::restored_work::restored_work_hold;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;
use belfry_domain::ending::Rejection;
use belfry_domain::schedule::{DueRuns, GRACE_PERIOD, MissedSlotPolicy};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::json;
use futures::future::join_all;

use super::misses::{send_classes, slot_misses};
use super::trigger::ScheduledTrigger;
use crate::background::TENANT_ROUND_BUDGET;
use crate::deliveries::DeliveryService;
use crate::rejection::rejection_for_recipient;
use crate::required_classes::RequiredClasses;
use crate::workflows::{DerivedOutcome, WorkflowHandle};

/// The time between polls that the probe cannot rule out, unless a schedule is known to be due sooner.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A schedule claimed by a node but not advanced is offered to other nodes after this time.
const CLAIM_LEASE: Duration = Duration::from_secs(5);
/// A poll, or one schedule's slots, are abandoned after this time, on the assumption that the store hangs.
const STORE_TIMEOUT: Duration = Duration::from_secs(4);
/// The longest time for which a slot is retried. Its schedule's `missed` policy may end that sooner.
const RETRY_PERIOD: Duration = Duration::from_secs(3_600);
const CANCEL_REASON: &str = "The schedule was paused or removed while this run was being submitted.";

/// Dependencies of the schedule runner.
#[derive(Clone)]
pub struct SchedulerDeps {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) loader: Arc<ReferenceLoader>,
    pub(crate) workflows: WorkflowHandle,
    pub(crate) required_classes: RequiredClasses,
    pub schedules: Arc<dyn ScheduleStore>,
    pub(crate) delivery_service: DeliveryService,
    pub holds: Arc<dyn HoldStore>,
}

/// Runs the worker.
pub async fn run(deps: SchedulerDeps, context: WorkerContext) {
    let mut was_unavailable = false;
    let mut wake = context.wake_on(Work::Schedules);
    loop {
        let started_at = deps.platform.clock.monotonic();
        let result = with_store_timeout(&*deps.platform.clock, STORE_TIMEOUT, run_due_schedules(&deps)).await;
        if let Err(error) = &result {
            deps.platform
                .telemetry
                .record(&TelemetryEvent::StoreUnavailable { operation: "schedules", error: error.clone() });
        } else if was_unavailable {
            deps.platform.telemetry.record(&TelemetryEvent::StoreRecovered);
        }
        was_unavailable = result.is_err();
        let delay = match result {
            Ok(next_due) => {
                next_due.map_or(POLL_INTERVAL, |next_due| next_due.since(deps.platform.clock.now()).min(POLL_INTERVAL))
            }
            Err(_) => POLL_INTERVAL,
        };
        if was_unavailable || delay < POLL_INTERVAL {
            wake.poll_again();
        }
        wake.sleep_until(started_at + delay).await;
    }
}

/// Claims and runs the schedules that are due, and returns when to poll again. [`run`] calls this in a loop.
///
/// # Errors
/// [`StoreError`]: the next poll picks up what is left.
pub async fn run_due_schedules(deps: &SchedulerDeps) -> Result<Option<UnixMs>, StoreError> {
    let now = deps.platform.clock.now();
    let mut claimed_schedules =
        deps.schedules.take_due_schedules(now, now.plus(CLAIM_LEASE), MAX_DUE_SCHEDULES).await?;
    if claimed_schedules.unreadable_count > 0 {
        deps.platform
            .telemetry
            .record(&TelemetryEvent::SchedulesUnreadable { count: claimed_schedules.unreadable_count });
    }
    if claimed_schedules.schedules.is_empty() {
        return Ok(claimed_schedules.next_due);
    }
    // Slots due before a restore from a backup are skipped: they may have been sent since the backup was taken.
    let restored_at = deps.holds.active_hold().await?;
    let work_hold = restored_work_hold(&*deps.platform.vault.documents, restored_at).await?;
    // A schedule that is left out is claimed again when its lease expires.
    let mut fits_budget = deps.loader.sandbox().round_budget(TENANT_ROUND_BUDGET);
    claimed_schedules.schedules.retain(|stored| fits_budget(&stored.schedule.tenant));
    // Run schedules independently, so that one's failure does not affect the others.
    let results = join_all(claimed_schedules.schedules.into_iter().map(|stored| async move {
        match work_hold.filter(|hold| stored.schedule.created_at <= *hold) {
            Some(hold) => wait_for_release(deps, stored, hold).await,
            None => run_schedule(deps, stored, restored_at).await,
        }
    }))
    .await;
    let errors = results.into_iter().filter_map(Result::err);
    match errors.min_by_key(is_history_fault) {
        // Schedules that need only the live store must not wait.
        Some(error) if is_history_fault(&error) => {
            deps.platform.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "schedules", error });
        }
        Some(error) => return Err(error),
        None => {}
    }
    // Poll again immediately, since more schedules may be due than one call claims.
    Ok(Some(deps.platform.clock.now()))
}

fn is_history_fault(error: &StoreError) -> bool {
    HistoryFault::from_error(error).is_some()
}

/// Keeps a restored schedule at its first slot after the hold, and skips the earlier ones. The schedule is claimed again
/// when its lease expires.
async fn wait_for_release(deps: &SchedulerDeps, stored: ScheduleRecord, hold: UnixMs) -> Result<(), StoreError> {
    let ScheduleRecord { schedule, raw: raw_record } = stored;
    let (Some(recurrence), Some(next_run_at)) = (schedule.recurrence(), schedule.next_slot) else { return Ok(()) };
    if next_run_at > hold && schedule.waiting_slot == Some(next_run_at) {
        return Ok(());
    }
    let mut skipped = recurrence.due_runs(next_run_at, schedule.missed_slot_policy, hold);
    let due_count = u32::try_from(std::mem::take(&mut skipped.to_send).len()).unwrap_or(u32::MAX);
    skipped.missed_count = skipped.missed_count.saturating_add(due_count);
    let waiting = Schedule { waiting_slot: skipped.next_slot, ..advanced_schedule(&schedule, &skipped, None) };
    let write =
        deps.schedules.write_schedule(&schedule.owner(), &schedule.name, Some(&raw_record), Some(&waiting)).await;
    if write? == WriteScheduleResult::Done {
        emit_events(deps, &schedule, &skipped, &[]);
    }
    Ok(())
}

/// Sends one schedule's due slots and advances it.
async fn run_schedule(
    deps: &SchedulerDeps,
    stored: ScheduleRecord,
    restored_at: Option<UnixMs>,
) -> Result<(), StoreError> {
    let ScheduleRecord { schedule, raw: raw_record } = stored;
    let (Some(recurrence), Some(next_run_at)) = (schedule.recurrence(), schedule.next_slot) else {
        // The schedule was written by a Belfry version that knows more time zones; leave it to such a node.
        deps.platform.telemetry.record(&TelemetryEvent::SchedulesUnreadable { count: 1 });
        return Ok(());
    };
    let is_waiting = schedule.waiting_slot == Some(next_run_at);
    let policy = match schedule.missed_slot_policy {
        MissedSlotPolicy::Skip if is_waiting => MissedSlotPolicy::CatchUp { max_slots: 1 },
        policy => policy,
    };
    let now = deps.platform.clock.now();
    let mut due_runs = recurrence.due_runs(next_run_at, policy, now);
    let mut skip_until = restored_at;
    let mut expiry = None;
    if due_runs.to_send.first().is_some_and(|slot| now.since(*slot) > GRACE_PERIOD) {
        // The hold may have been lifted before any node ran schedules.
        skip_until = skip_until.max(deps.holds.last_lifted_hold().await?);
        if policy == MissedSlotPolicy::Latest {
            let classes = send_classes(&deps.required_classes, &schedule).await?;
            expiry = classes.into_iter().flatten().map(|class| class.expiry).max();
            skip_until = skip_until.max(Some(now.minus(expiry.unwrap_or_default())));
        }
    }
    let skipped_count = due_runs.to_send.extract_if(.., |slot| Some(*slot) <= skip_until).count();
    due_runs.missed_count = due_runs.missed_count.saturating_add(u32::try_from(skipped_count).unwrap_or(u32::MAX));
    let send_result = send_slots(deps, &schedule, &due_runs.to_send, expiry).await;
    if !is_waiting && send_result.as_ref().is_err_and(is_history_fault) {
        let waiting = Schedule { waiting_slot: Some(next_run_at), ..schedule.clone() };
        deps.schedules.write_schedule(&schedule.owner(), &schedule.name, Some(&raw_record), Some(&waiting)).await?;
    }
    // For a retry, do not advance the schedule: it is claimed again soon, and slots already accepted are
    // then duplicates.
    let Some(mut slot_results) = send_result? else { return Ok(()) };
    plan_retry_of_rejection(&schedule, &mut due_runs, &mut slot_results);
    if due_runs.next_slot == Some(next_run_at) && slot_results.is_empty() {
        return Ok(());
    }
    let rejections = slot_results.iter().filter_map(|result| result.rejection).collect();
    let misses = slot_misses(&deps.required_classes, &schedule, due_runs.missed_count, rejections).await?;
    let updated_schedule = advanced_schedule(&schedule, &due_runs, slot_results.last().map(|result| &result.run));
    let write_result = deps
        .schedules
        .write_schedule(&schedule.owner(), &schedule.name, Some(&raw_record), Some(&updated_schedule))
        .await?;
    if write_result == WriteScheduleResult::Done {
        emit_events(deps, &schedule, &due_runs, &slot_results);
        deps.platform.telemetry.report_misses(misses);
        return Ok(());
    }
    cancel_if_stopped(deps, &schedule, &slot_results).await
}

/// Keeps the schedule at its latest slot if that was rejected, so that a correction still sends it, unless there is
/// nobody to send it to. The rejection is reported once, and the slot does not also count as missed.
fn plan_retry_of_rejection(schedule: &Schedule, due_runs: &mut DueRuns, slot_results: &mut Vec<SlotResult>) {
    if let Some(SlotResult { run, rejection: Some(rejection), .. }) = slot_results.last()
        && !matches!(rejection, Rejection::NoAddress | Rejection::PersonRemoved)
        && run.at.since(run.slot) < RETRY_PERIOD
    {
        due_runs.next_slot = Some(run.slot);
    }
    let rejects_current_slot = |run: &ScheduleRun| {
        Some(run.slot) == schedule.next_slot && matches!(run.outcome, ScheduleRunOutcome::Refused { .. })
    };
    if schedule.last_run.as_ref().is_some_and(rejects_current_slot) {
        slot_results.retain(|result| !rejects_current_slot(&result.run));
        if due_runs.to_send.first() != schedule.next_slot.as_ref() {
            due_runs.missed_count = due_runs.missed_count.saturating_sub(1);
        }
    }
}

fn advanced_schedule(schedule: &Schedule, due_runs: &DueRuns, last_run: Option<&ScheduleRun>) -> Schedule {
    Schedule {
        next_slot: due_runs.next_slot,
        waiting_slot: None,
        last_run: last_run.or(schedule.last_run.as_ref()).cloned(),
        missed_count: schedule.missed_count.saturating_add(due_runs.missed_count.into()),
        ..schedule.clone()
    }
}

fn schedule_caller(schedule: &Schedule) -> Caller {
    Caller {
        tenant: schedule.tenant.clone(),
        environment: schedule.environment.clone(),
        namespace: String::new(),
        key_id: schedule.changed_by.clone(),
        only: None,
    }
}

/// Result of sending one slot.
struct SlotResult {
    run: ScheduleRun,
    /// Whether this call created the notification, rather than finding a duplicate.
    is_new: bool,
    rejection: Option<Rejection>,
}

/// Submits each slot under its own id. A rejected slot does not block the others. Returns `None` if a slot is to
/// be retried. With `expiry`, a notification expires that long after its slot.
async fn send_slots(
    deps: &SchedulerDeps,
    schedule: &Schedule,
    slots: &[UnixMs],
    expiry: Option<Duration>,
) -> Result<Option<Vec<SlotResult>>, StoreError> {
    if slots.is_empty() {
        return Ok(Some(Vec::new()));
    }
    if let Some(trigger) = ScheduledTrigger::from_stored(&schedule.notification) {
        return trigger_slots(deps, schedule, &trigger, slots).await;
    }
    let (caller, notification_json) = (schedule_caller(schedule), schedule.notification.as_bytes());
    let corrupt_error = || StoreError::Corrupt("invalid notification in a schedule".into());
    let node = json::parse(notification_json).map_err(|_| corrupt_error())?;
    let references = References::find([node.source()]);
    let recipient_id = references.recipients.first().cloned();
    let recipients = if references.recipients.is_empty() {
        StoredRecipients::default()
    } else {
        deps.loader.load_stored_recipients(&caller, references.recipients).await?
    };
    let brands = &deps.loader.load_brands(&caller, references.brands).await?;
    let templates = &deps.loader.load_templates(&caller.owner(), references.templates).await?;
    let mut candidates = {
        let context = RequestContext { caller: &caller, recipients: &recipients, brands, templates };
        let prepare = |slot: &UnixMs| {
            deps.intake.prepare_derived(DerivedIntent::Slot { schedule: &schedule.name, slot: *slot }, context, &node)
        };
        let preparations: Vec<_> = slots.iter().map(prepare).collect();
        join_all(preparations).await
    };
    if let Some(expiry) = expiry {
        candidates
            .iter_mut()
            .zip(slots)
            .for_each(|(candidate, slot)| candidate.expire_deliveries_by(slot.plus(expiry)));
    }
    let outcomes = deps.intake.accept(&caller, candidates).await?;
    let now = deps.platform.clock.now();
    let mut slot_results = Vec::with_capacity(slots.len());
    for (slot, outcome) in slots.iter().zip(outcomes) {
        let rejection = match &outcome {
            AcceptOutcome::Refused(refusal) if should_retry(deps, *slot, &refusal.errors).await => return Ok(None),
            AcceptOutcome::Refused(refusal) => {
                let (owner, id) = (caller.owner(), recipient_id.as_deref());
                Some(rejection_for_recipient(&deps.loader.recipients, &owner, id, &refusal.errors).await?)
            }
            _ => None,
        };
        let is_new = matches!(outcome, AcceptOutcome::Created(_));
        let run = ScheduleRun { slot: *slot, at: now, outcome: run_outcome(schedule, *slot, outcome) };
        slot_results.push(SlotResult { is_new, rejection, run });
    }
    Ok(Some(slot_results))
}

/// Like [`send_slots`], for a schedule that notifies a topic or triggers a workflow.
async fn trigger_slots(
    deps: &SchedulerDeps,
    schedule: &Schedule,
    trigger: &ScheduledTrigger,
    slots: &[UnixMs],
) -> Result<Option<Vec<SlotResult>>, StoreError> {
    let (caller, mut submissions) = (schedule_caller(schedule), Vec::new());
    for slot in slots {
        submissions.push(trigger.submit(
            &deps.workflows,
            &caller,
            &schedule.name,
            Some(*slot),
            Some(schedule.changed_at),
        ));
    }
    let outcomes = futures::future::try_join_all(submissions).await?;
    let (now, mut results) = (deps.platform.clock.now(), Vec::new());
    for (slot, (id, outcome)) in slots.iter().zip(outcomes) {
        let is_new = matches!(outcome, DerivedOutcome::Created { .. });
        let rejection = matches!(outcome, DerivedOutcome::Refused(_)).then_some(Rejection::InvalidRequest);
        let outcome = match outcome {
            // A mismatch means that the slot was triggered before the schedule was edited.
            DerivedOutcome::Created { .. } | DerivedOutcome::Duplicate | DerivedOutcome::Mismatch => {
                ScheduleRunOutcome::Triggered { trigger: id }
            }
            DerivedOutcome::Refused(problems) => {
                if should_retry(deps, *slot, &problems).await {
                    return Ok(None);
                }
                let errors = problems.into_iter().map(|problem| (problem.pointer, problem.detail)).collect();
                ScheduleRunOutcome::Refused { errors }
            }
        };
        results.push(SlotResult { is_new, rejection, run: ScheduleRun { slot: *slot, at: now, outcome } });
    }
    Ok(Some(results))
}

async fn should_retry(deps: &SchedulerDeps, slot: UnixMs, problems: &[FieldProblem]) -> bool {
    deps.platform.clock.now().since(slot) < RETRY_PERIOD
        && (problems.iter().any(FieldProblem::is_retryable)
            || should_await_rollout(&deps.platform.rollout, problems).await)
}

fn run_outcome(schedule: &Schedule, slot: UnixMs, outcome: AcceptOutcome) -> ScheduleRunOutcome {
    match outcome {
        // A mismatch means that the slot was sent before the notification was edited.
        AcceptOutcome::Created(_)
        | AcceptOutcome::Replayed(_)
        | AcceptOutcome::Remembered(_)
        | AcceptOutcome::Mismatch { .. } => {
            ScheduleRunOutcome::Accepted { notification: schedule.notification_id(slot) }
        }
        AcceptOutcome::Refused(refusal) => ScheduleRunOutcome::Refused {
            errors: refusal.errors.into_iter().map(|problem| (problem.pointer, problem.detail)).collect(),
        },
    }
}

/// Handles a concurrent write to the schedule: if it was paused or removed, cancels the notifications just accepted.
async fn cancel_if_stopped(
    deps: &SchedulerDeps,
    schedule: &Schedule,
    slot_results: &[SlotResult],
) -> Result<(), StoreError> {
    let current_record = deps.schedules.get_schedule(&schedule.owner(), &schedule.name).await?;
    if current_record.is_some_and(|stored| stored.schedule.paused.is_none()) {
        return Ok(());
    }
    for SlotResult { run, .. } in slot_results.iter().filter(|result| result.is_new) {
        if let ScheduleRunOutcome::Accepted { notification } = &run.outcome {
            deps.delivery_service.cancel(&schedule_caller(schedule), *notification, CANCEL_REASON).await?;
        } else if let ScheduleRunOutcome::Triggered { trigger } = &run.outcome {
            deps.workflows.get()?.cancel_trigger(*trigger).await?;
        }
    }
    Ok(())
}

fn emit_events(deps: &SchedulerDeps, schedule: &Schedule, due_runs: &DueRuns, slot_results: &[SlotResult]) {
    let schedule_label = || ScheduleLabel::new(schedule);
    for ScheduleRun { slot, at, outcome } in slot_results.iter().map(|result| &result.run) {
        let lateness = at.since(*slot);
        let event = match outcome {
            ScheduleRunOutcome::Accepted { notification } => {
                ScheduleEvent::Sent { notification: *notification, lateness }
            }
            ScheduleRunOutcome::Triggered { trigger } => ScheduleEvent::Triggered { trigger: *trigger, lateness },
            ScheduleRunOutcome::Refused { errors } => ScheduleEvent::Refused {
                pointers: errors.iter().map(|(pointer, _)| pointer.clone()).collect(),
                lateness,
            },
        };
        deps.platform.telemetry.record(&TelemetryEvent::Schedule { schedule: schedule_label(), event });
    }
    if due_runs.missed_count > 0 || due_runs.has_older_missed {
        deps.platform.telemetry.record(&TelemetryEvent::Schedule {
            schedule: schedule_label(),
            event: ScheduleEvent::Missed {
                slot_count: due_runs.missed_count,
                has_older_missed: due_runs.has_older_missed,
            },
        });
    }
    if due_runs.next_slot.is_none() {
        deps.platform
            .telemetry
            .record(&TelemetryEvent::Schedule { schedule: schedule_label(), event: ScheduleEvent::Finished });
    }
}
