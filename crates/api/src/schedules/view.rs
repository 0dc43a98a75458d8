//! Response types for schedules.

use belfry_core::ports::schedules::{Schedule, ScheduleRun, ScheduleRunOutcome};
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::instant::rfc3339;
use belfry_service::schedules::next_runs;
use belfry_service::schedules::request::MissedRuns;
use belfry_service::schedules::trigger::ScheduledTrigger;
use belfry_service::workflows::TriggerTarget;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::closed_sets::json_name;
use crate::paging::{Page, page};
use crate::problem::ErrorBody;

/// A schedule and its current state.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Schedule)]
pub struct ScheduleView {
    pub name: String,
    #[schema(value_type = ScheduleState)]
    pub state: String,
    pub cron: String,
    pub time_zone: String,
    pub missed: MissedRuns,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub until: Option<String>,
    pub notification: ScheduledSummary,
    /// The next five runs, in order. Empty if the schedule is paused or over.
    #[schema(max_items = 5)]
    pub next_runs: Vec<NextRun>,
    /// The most recent run that attempted to send a notification.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub last_run: Option<LastRun>,
    /// The number of runs skipped because no node was running, since the schedule was created.
    pub missed_runs: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub paused_since: Option<String>,
    /// Public name of the API key that paused the schedule.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub paused_by: Option<String>,
    #[schema(format = DateTime)]
    pub created_at: String,
    #[schema(format = DateTime)]
    pub changed_at: String,
    /// Public name of the API key that last created or updated the schedule.
    pub changed_by: String,
}

/// The state of a schedule. `over` means that it has no future runs.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(rename_all = "snake_case")]
pub enum ScheduleState {
    Active,
    Paused,
    Over,
}

/// A summary of the scheduled notification, without addresses or content.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ScheduledSummary {
    /// Empty if the schedule triggers a workflow, or names only a category.
    pub class: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub category: Option<String>,
    /// The topic whose subscribers are notified.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub topic: Option<String>,
    /// The workflow that is triggered.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub workflow: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub template: Option<String>,
    /// Your own id for the recipient.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub recipient: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub scope: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reference: Option<String>,
    /// The id of its brand.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub group: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NextRun {
    #[schema(format = DateTime)]
    pub at: String,
    /// The local time of the run in the schedule's time zone.
    #[schema(examples("2026-12-24T09:00:00"))]
    pub local: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LastRun {
    /// When the run was due.
    #[schema(format = DateTime)]
    pub due_at: String,
    /// When a node processed the run.
    #[schema(format = DateTime)]
    pub at: String,
    #[schema(value_type = RunOutcome)]
    pub outcome: String,
    /// The notification, if it was accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub notification: Option<RunNotification>,
    /// The id of the trigger, if one was accepted for a topic or a workflow.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub trigger: Option<String>,
    /// Why the run was rejected: validation errors with pointers into the schedule, as they would be reported if it
    /// were submitted now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub errors: Vec<ErrorBody>,
}

/// The outcome of a run. `refused`: the notification was valid when the schedule was saved but no longer is. The
/// schedule continues with its next run.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(rename_all = "snake_case")]
pub enum RunOutcome {
    Accepted,
    Refused,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RunNotification {
    #[schema(pattern = "^ntf_[0-9a-f]{24}$")]
    pub id: String,
    /// The URL at which the notification can be read.
    pub url: String,
}

page!(SchedulePage = Page<ScheduleView>);

impl ScheduledSummary {
    fn new(stored_json: &str, trigger: Option<&ScheduledTrigger>) -> Self {
        let notification_json = trigger.map_or(stored_json, |trigger| trigger.request.as_str());
        let (topic, workflow) = match trigger.map(ScheduledTrigger::target) {
            Some(TriggerTarget::Topic(name)) => (Some(name.to_owned()), None),
            Some(TriggerTarget::Workflow(name)) => (None, Some(name.to_owned())),
            Some(TriggerTarget::Test(_)) | None => (None, None),
        };
        // Parsing cannot fail: the JSON was validated when the schedule was saved.
        let notification: serde_json::Value = serde_json::from_str(notification_json).unwrap_or_default();
        let as_string = |value: &serde_json::Value| value.as_str().map(str::to_owned);
        Self {
            class: as_string(&notification["class"]).unwrap_or_default(),
            category: as_string(&notification["category"]),
            topic,
            workflow,
            template: as_string(&notification["template"]),
            recipient: as_string(&notification["to"]["recipient"]),
            scope: as_string(&notification["scope"]),
            reference: as_string(&notification["reference"]),
            brand: as_string(&notification["brand"]),
            group: as_string(&notification["group"]),
        }
    }
}

impl LastRun {
    fn new(ScheduleRun { slot, at, outcome }: ScheduleRun, scheduled_trigger: Option<&ScheduledTrigger>) -> Self {
        let to_notification =
            |id: NotificationId| RunNotification { url: format!("/v1/notifications/{id}"), id: id.to_string() };
        let to_error_body = |(pointer, detail): (String, String)| ErrorBody {
            pointer: scheduled_trigger
                .map_or_else(|| format!("/notification{pointer}"), |trigger| trigger.definition_pointer(&pointer)),
            detail,
            file: None,
            line: None,
            column: None,
            missing_variable: None,
            code: None,
        };
        let trigger = match &outcome {
            ScheduleRunOutcome::Triggered { trigger } => Some(trigger.to_string()),
            ScheduleRunOutcome::Accepted { .. } | ScheduleRunOutcome::Refused { .. } => None,
        };
        let (outcome, notification, errors) = match outcome {
            ScheduleRunOutcome::Triggered { .. } => (RunOutcome::Accepted, None, Vec::new()),
            ScheduleRunOutcome::Accepted { notification: id } => {
                (RunOutcome::Accepted, Some(to_notification(id)), Vec::new())
            }
            ScheduleRunOutcome::Refused { errors } => {
                (RunOutcome::Refused, None, errors.into_iter().map(to_error_body).collect())
            }
        };
        Self { due_at: rfc3339(slot), at: rfc3339(at), outcome: json_name(outcome), notification, trigger, errors }
    }
}

impl ScheduleView {
    #[must_use]
    pub fn new(schedule: Schedule) -> Self {
        let zone = schedule.recurrence().map(|recurrence| recurrence.zone);
        let to_local_time =
            |at: UnixMs| zone.as_ref().and_then(|zone| zone.to_local_time(at)).map(|local_time| local_time.to_string());
        let to_next_run = |at: UnixMs| NextRun { at: rfc3339(at), local: to_local_time(at).unwrap_or_default() };
        let state = match (&schedule.paused, schedule.next_slot) {
            (Some(_), _) => ScheduleState::Paused,
            (None, Some(_)) => ScheduleState::Active,
            (None, None) => ScheduleState::Over,
        };
        let trigger = ScheduledTrigger::from_stored(&schedule.notification);
        let (paused_since, paused_by) =
            schedule.paused.as_ref().map(|pause| (rfc3339(pause.since), pause.paused_by.clone())).unzip();
        Self {
            state: json_name(state),
            next_runs: next_runs(&schedule).into_iter().map(to_next_run).collect(),
            missed: MissedRuns::new(schedule.missed_slot_policy),
            until: schedule.until.map(rfc3339),
            notification: ScheduledSummary::new(&schedule.notification, trigger.as_ref()),
            last_run: schedule.last_run.map(|run| LastRun::new(run, trigger.as_ref())),
            missed_runs: schedule.missed_count,
            paused_since,
            paused_by,
            created_at: rfc3339(schedule.created_at),
            changed_at: rfc3339(schedule.changed_at),
            changed_by: schedule.changed_by,
            name: schedule.name,
            cron: schedule.cron,
            time_zone: schedule.time_zone,
        }
    }
}
