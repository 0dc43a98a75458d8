//! Schedule management: validates a schedule and its notification, stores it, and reports its next runs. A slot is one
//! time at which a schedule is due.

mod misses;
pub mod request;
pub mod trigger;
pub mod worker;

use std::sync::Arc;

use belfry_accept::stored_recipients::RequestContext;
use belfry_accept::{DerivedIntent, Intake};
use belfry_core::observe::{ScheduleEvent, ScheduleLabel, TelemetryEvent};
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::schedules::{
    Schedule, SchedulePage, SchedulePause, ScheduleRecord, ScheduleStore, WriteScheduleResult,
};
use belfry_directory::recipients::Upserted;
use belfry_domain::UnixMs;
use belfry_domain::schedule::{MissedSlotPolicy, Recurrence};
use belfry_request::caller::Caller;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::RequestObject as _;
use belfry_request::warnings::{WarningCode, Warnings};

use self::request::NewSchedule;
use self::trigger::ScheduledTrigger;
use crate::deliveries::MAX_CAS_ATTEMPTS;
use crate::workflows::{DerivedOutcome, WorkflowHandle};

/// Members that set a notification's timing or id. They are not allowed in a schedule, whose slot determines both.
pub const FORBIDDEN_NOTIFICATION_MEMBERS: &[&str] = &["unique", "send_at", "expires_at", "intent_at"];
/// Maximum size of the notification's JSON, as written.
pub const MAX_NOTIFICATION_BYTES: usize = 32 * 1024;
/// Number of upcoming runs that are reported.
pub const UPCOMING_RUN_COUNT: usize = 5;
/// A validated request to create or update a schedule.
#[derive(Clone, Debug)]
pub struct ScheduleSpec {
    recurrence: Recurrence,
    time_zone: String,
    missed_policy: MissedSlotPolicy,
    /// If absent, an existing schedule keeps its state and a new one is enabled.
    enabled: Option<bool>,
    notification_json: String,
    /// What validating the notification or trigger has found.
    warnings: Warnings,
}

impl ScheduleSpec {
    /// Returns the warnings for the response that saves the schedule.
    #[must_use]
    pub fn warnings(&self) -> Warnings {
        let mut warnings = self.warnings.clone();
        if let Some(day) = self.recurrence.cron.day_missing_from_some_months() {
            let message = format!(
                "Some months have no day {day}, and that run is skipped in them. For the last day of every month, \
                 write L as the day, as in 0 9 L * *."
            );
            warnings.add(WarningCode::DayMissingFromMonths, message);
        }
        warnings
    }
}

/// Result of storing a schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PutScheduleResult {
    Stored(Box<Upserted<Schedule>>),
    TooMany,
}

/// Service through which callers manage schedules.
pub struct ScheduleService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) workflows: WorkflowHandle,
    pub(crate) store: Arc<dyn ScheduleStore>,
}

impl ScheduleService {
    /// Parses the schedule to be stored under `name`. Its notification is validated as it will be at each slot.
    ///
    /// # Errors
    /// Every invalid field.
    pub async fn parse(
        &self,
        context: RequestContext<'_>,
        name: &str,
        node: &Node<'_>,
    ) -> Result<ScheduleSpec, Vec<FieldProblem>> {
        let mut notification_problems = Problems::default();
        let notification = NewSchedule::read_fields(node, &mut Problems::default()).notification.map(Node::from);
        let mut warnings = Warnings::default();
        if let Some(notification) = &notification {
            self.validate_notification((context, name), notification, &mut notification_problems, &mut warnings).await;
        }
        NewSchedule::parse_with(node, |mut request, problems| {
            let recurrence = request.take_recurrence(self.platform.clock.now(), problems);
            let notification_json = if request.topic.is_present() || request.workflow.is_present() {
                ScheduledTrigger::read(&mut request, problems)?.to_stored()
            } else {
                if request.trigger.is_some() {
                    problems.add("/workflow", "is required together with `trigger`");
                } else if request.notification.is_none() {
                    problems.add("/notification", "is required");
                }
                problems.permanent.extend(notification_problems.permanent);
                notification?.raw.to_owned()
            };
            Some(ScheduleSpec {
                recurrence: recurrence?,
                time_zone: request.time_zone?,
                missed_policy: request.missed.unwrap_or(MissedSlotPolicy::Latest),
                enabled: request.enabled,
                notification_json,
                warnings,
            })
        })
    }

    /// Returns the problems of a schedule's trigger, which is validated as it will be at each slot.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn check_trigger(
        &self,
        caller: &Caller,
        name: &str,
        spec: &mut ScheduleSpec,
    ) -> Result<Vec<FieldProblem>, StoreError> {
        let Some(trigger) = ScheduledTrigger::from_stored(&spec.notification_json) else { return Ok(Vec::new()) };
        let (_, outcome) = trigger.submit(&self.workflows, caller, name, None, None).await?;
        if let DerivedOutcome::Created { warnings, .. } = &outcome {
            spec.warnings.merge(warnings.clone());
        }
        let DerivedOutcome::Refused(mut problems) = outcome else {
            return Ok(Vec::new());
        };
        for problem in &mut problems {
            problem.pointer = trigger.definition_pointer(&problem.pointer);
        }
        Ok(problems)
    }

    async fn validate_notification(
        &self,
        (context, name): (RequestContext<'_>, &str),
        node: &Node<'_>,
        problems: &mut Problems,
        warnings: &mut Warnings,
    ) {
        if node.raw.len() > MAX_NOTIFICATION_BYTES {
            let detail = format!("must be at most {MAX_NOTIFICATION_BYTES} bytes, got {}", node.raw.len());
            return problems.add("/notification", detail);
        }
        for member in FORBIDDEN_NOTIFICATION_MEMBERS.iter().filter(|member| node.member(member).is_some()) {
            problems.add(
                format!("/notification/{member}"),
                "is not allowed in a schedule, which sets the timing and identity of each run's notification",
            );
        }
        let candidate = self
            .intake
            .prepare_derived(DerivedIntent::Slot { schedule: name, slot: self.platform.clock.now() }, context, node)
            .await;
        for problem in candidate.problems() {
            let pointer = format!("/notification{}", problem.pointer);
            if !problems.has_any_at(&pointer) {
                problems.permanent.push(FieldProblem { pointer, ..problem.clone() });
            }
        }
        warnings.merge(candidate.warnings);
    }

    /// Creates or replaces a schedule; an identical request changes nothing. A run that is due but not yet sent stays
    /// due unless the times change.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn put(&self, caller: &Caller, name: &str, spec: &ScheduleSpec) -> Result<PutScheduleResult, StoreError> {
        let owner = caller.owner();
        for _ in 0..MAX_CAS_ATTEMPTS {
            let previous_record = self.store.get_schedule(&owner, name).await?;
            let new_schedule =
                self.build_schedule(caller, name, spec, previous_record.as_ref().map(|stored| &stored.schedule));
            let is_unchanged = previous_record.as_ref().is_some_and(|stored| stored.schedule == new_schedule);
            match self.compare_and_set(&owner, name, previous_record.as_ref(), Some(&new_schedule)).await? {
                WriteScheduleResult::Conflict => {}
                WriteScheduleResult::TooMany => return Ok(PutScheduleResult::TooMany),
                WriteScheduleResult::Done => {
                    if !is_unchanged {
                        self.emit(&new_schedule, ScheduleEvent::Set { actor: caller.key_id.clone() });
                    }
                    return Ok(PutScheduleResult::Stored(Box::new(Upserted {
                        value: new_schedule,
                        is_new: previous_record.is_none(),
                    })));
                }
            }
        }
        Err(contention_error())
    }

    /// Dry run: returns the schedule as it would be stored.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn preview(&self, caller: &Caller, name: &str, spec: &ScheduleSpec) -> Result<Schedule, StoreError> {
        let previous_record = self.store.get_schedule(&caller.owner(), name).await?;
        Ok(self.build_schedule(caller, name, spec, previous_record.as_ref().map(|stored| &stored.schedule)))
    }

    fn build_schedule(
        &self,
        caller: &Caller,
        name: &str,
        spec: &ScheduleSpec,
        previous: Option<&Schedule>,
    ) -> Schedule {
        let now = self.platform.clock.now();
        let ScheduleSpec { recurrence, time_zone, missed_policy, enabled, notification_json: notification, .. } = spec;
        let cron = recurrence.cron.to_string();
        let paused = match (enabled, previous.and_then(|previous| previous.paused.clone())) {
            (Some(true), _) => None,
            (Some(false), None) => Some(SchedulePause { since: now, paused_by: caller.key_id.clone() }),
            (Some(false) | None, existing) => existing,
        };
        let has_same_times = previous.is_some_and(|previous| previous.cron == cron && previous.time_zone == *time_zone);
        // Keep a run that is already due if the times have not changed. Always recompute a future run, since a wrong
        // clock may have set it too far ahead.
        let due_run_at = previous
            .and_then(|previous| previous.next_slot)
            .filter(|next_run_at| has_same_times && *next_run_at <= now);
        let next_run_at = due_run_at
            .filter(|due_run_at| recurrence.until.is_none_or(|until| *due_run_at <= until))
            .or_else(|| recurrence.next_after(now));
        let new_schedule = Schedule {
            tenant: caller.tenant.clone(),
            environment: caller.environment.clone(),
            name: name.to_owned(),
            cron,
            time_zone: time_zone.clone(),
            missed_slot_policy: *missed_policy,
            until: recurrence.until,
            notification: notification.clone(),
            next_slot: next_run_at.filter(|_| paused.is_none()),
            paused,
            created_at: previous.map_or(now, |previous| previous.created_at),
            changed_at: previous.map_or(now, |previous| previous.changed_at),
            changed_by: previous.map_or_else(|| caller.key_id.clone(), |previous| previous.changed_by.clone()),
            last_run: previous.and_then(|previous| previous.last_run.clone()),
            missed_count: previous.map_or(0, |previous| previous.missed_count),
            waiting_slot: previous.and_then(|previous| previous.waiting_slot),
        };
        if previous == Some(&new_schedule) {
            new_schedule
        } else {
            Schedule { changed_at: now, changed_by: caller.key_id.clone(), ..new_schedule }
        }
    }

    /// # Errors
    /// As [`Self::put`].
    pub async fn get(&self, owner: &Owner, name: &str) -> Result<Option<Schedule>, StoreError> {
        Ok(self.store.get_schedule(owner, name).await?.map(|stored| stored.schedule))
    }

    /// # Errors
    /// As [`Self::put`].
    pub async fn list(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<SchedulePage, StoreError> {
        self.store.list_schedules(owner, after, limit).await
    }

    /// Pauses a schedule: no slot is sent after this returns, but notifications already accepted continue. Returns
    /// `None` if the schedule does not exist.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn pause(&self, caller: &Caller, name: &str) -> Result<Option<Schedule>, StoreError> {
        let paused = SchedulePause { since: self.platform.clock.now(), paused_by: caller.key_id.clone() };
        let change = |schedule: &Schedule| {
            let existing = schedule.paused.clone();
            Schedule { paused: existing.or_else(|| Some(paused.clone())), next_slot: None, ..schedule.clone() }
        };
        self.update_schedule(caller, name, (change, |actor| ScheduleEvent::Paused { actor })).await
    }

    /// Resumes a schedule at its next slot. Slots during the pause do not count as missed.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn resume(&self, caller: &Caller, name: &str) -> Result<Option<Schedule>, StoreError> {
        let now = self.platform.clock.now();
        let change = |schedule: &Schedule| match schedule.paused {
            Some(_) => Schedule {
                paused: None,
                next_slot: schedule.recurrence().and_then(|recurrence| recurrence.next_after(now)),
                ..schedule.clone()
            },
            None => schedule.clone(),
        };
        self.update_schedule(caller, name, (change, |actor| ScheduleEvent::Resumed { actor })).await
    }

    /// Applies `change` with compare-and-set, and emits the event from `to_event` if the schedule changed.
    async fn update_schedule(
        &self,
        caller: &Caller,
        name: &str,
        (change, to_event): (impl Fn(&Schedule) -> Schedule + Sync, fn(String) -> ScheduleEvent),
    ) -> Result<Option<Schedule>, StoreError> {
        let owner = caller.owner();
        for _ in 0..MAX_CAS_ATTEMPTS {
            let Some(previous_record) = self.store.get_schedule(&owner, name).await? else { return Ok(None) };
            let new_schedule = change(&previous_record.schedule);
            if self.compare_and_set(&owner, name, Some(&previous_record), Some(&new_schedule)).await?
                == WriteScheduleResult::Done
            {
                if new_schedule != previous_record.schedule {
                    self.emit(&new_schedule, to_event(caller.key_id.clone()));
                }
                return Ok(Some(new_schedule));
            }
        }
        Err(contention_error())
    }

    /// Deletes a schedule: no slot is sent after this returns, but notifications already accepted continue.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn remove(&self, caller: &Caller, name: &str) -> Result<(), StoreError> {
        let owner = caller.owner();
        for _ in 0..MAX_CAS_ATTEMPTS {
            let previous_record = self.store.get_schedule(&owner, name).await?;
            if self.compare_and_set(&owner, name, previous_record.as_ref(), None).await? == WriteScheduleResult::Done {
                if let Some(previous_record) = previous_record {
                    self.emit(&previous_record.schedule, ScheduleEvent::Removed { actor: caller.key_id.clone() });
                }
                return Ok(());
            }
        }
        Err(contention_error())
    }

    /// Stores or deletes a schedule by compare-and-set. Writes even if nothing changes, so that the response waits
    /// until what was read is durable.
    async fn compare_and_set(
        &self,
        owner: &Owner,
        name: &str,
        previous_record: Option<&ScheduleRecord>,
        new_schedule: Option<&Schedule>,
    ) -> Result<WriteScheduleResult, StoreError> {
        self.store.write_schedule(owner, name, previous_record.map(|stored| stored.raw.as_str()), new_schedule).await
    }

    fn emit(&self, schedule: &Schedule, event: ScheduleEvent) {
        self.platform.telemetry.record(&TelemetryEvent::Schedule { schedule: ScheduleLabel::new(schedule), event });
    }
}

/// Returns the next [`UPCOMING_RUN_COUNT`] run times; none if the schedule is paused or has ended.
#[must_use]
pub fn next_runs(schedule: &Schedule) -> Vec<UnixMs> {
    let (Some(recurrence), Some(next_run_at)) = (schedule.recurrence(), schedule.next_due()) else { return Vec::new() };
    std::iter::once(next_run_at).chain(recurrence.upcoming(next_run_at, UPCOMING_RUN_COUNT - 1)).collect()
}

/// Error message for when the limit on schedules is reached.
#[must_use]
pub fn limit_reached_message() -> String {
    let limit = belfry_core::ports::schedules::MAX_SCHEDULES;
    format!("The tenant has reached the limit of {limit} schedules in this environment. Remove some.")
}

fn contention_error() -> StoreError {
    StoreError::Unavailable("too many concurrent updates to this schedule".into())
}
