//! The API representations of workflow runs, and of a workflow's counts per step.

use std::collections::BTreeMap;

use belfry_domain::UnixMs;
use belfry_domain::workflow::{RunEnd, RunState, Step, StepExplanation, StepOutcome, Workflow};
use belfry_domain::zone::Zone;
use belfry_request::instant::rfc3339;
use belfry_workflows::runs::{RunView, StepCounts, Unreached, UnreachedKind};
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::paging::{Page, page};

/// One recipient's run of a workflow, step by step.
#[derive(Debug, Serialize, ToSchema)]
pub struct WorkflowRun {
    #[schema(pattern = "^run_[0-9a-f]{24}$")]
    pub id: String,
    /// The trigger that started it. For a run that continues a batch, the trigger of the last item.
    pub trigger: String,
    /// The workflow's name, or `@topic` for a topic notification.
    pub workflow: String,
    /// The version of the workflow that the run started with.
    pub version: String,
    pub recipient: String,
    /// `running`, `waiting` or `batched`; once it has ended, `completed`, `stopped`, `throttled`, `cancelled`,
    /// `merged`, `dropped`, `failed` or `discarded`.
    pub state: String,
    #[schema(format = DateTime)]
    pub started_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub ended_at: Option<String>,
    /// When its delay or wait ends, or its batch closes at the latest. Absent until a wait's message has left.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub waiting_until: Option<String>,
    /// The step at which the run waits, which it runs next, or which failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub current_step: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub error: Option<RunFailure>,
    /// How often the run was redriven.
    pub redrives: u16,
    /// For a merged run, the run that continues its batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub merged_into: Option<String>,
    /// For a run that continues a batch, the runs that were merged into it, oldest first.
    pub items: Vec<String>,
    /// If it has reached another batch step, the run in which each of its `items` continues.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub continued_in: Vec<String>,
    pub steps: Vec<RunStep>,
    /// Only in a trigger's list with `reached=false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub unreached: Option<UnreachedView>,
}

/// Why a trigger has not reached a person.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Unreached)]
pub struct UnreachedView {
    /// `pending` while a message can still be sent, and then `unknown`, `missed` or `not_wanted`.
    pub kind: String,
    /// For `missed`, a stable identifier such as `no_address` or `suppressed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cause: Option<String>,
    /// What happened on each channel, for people. The wording may change.
    pub reason: String,
}

impl From<&Unreached> for UnreachedView {
    fn from(Unreached { kind, reason }: &Unreached) -> Self {
        let cause = if let UnreachedKind::Missed(cause) = kind { Some(cause.to_string()) } else { None };
        Self { kind: kind.name().into(), cause, reason: reason.clone() }
    }
}

/// Why a run failed.
#[derive(Debug, Serialize, ToSchema)]
pub struct RunFailure {
    /// A stable identifier, such as `unknown_template` or `missing_value`.
    pub code: String,
    pub detail: String,
}

/// What happened at one step of a run.
#[derive(Debug, Serialize, ToSchema)]
pub struct RunStep {
    pub name: String,
    /// `send`, `delay`, `batch`, `throttle`, `stop_if`, `branch`, `wait_for` or `fetch`.
    pub kind: String,
    /// `accepted`, `skipped`, `no_address`, `no_provider`, `waiting`, `delayed`, `batched`, `merged`, `dropped`, `passed`,
    /// `throttled`, `stopped`, `cancelled`, `failed`, `pending`, `not_reached`, `branched`, `not_taken`, `matched`,
    /// `timed_out`, `fetched` or `fetch_failed`.
    pub outcome: String,
    /// The arm that a branch took, counted from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub arm: Option<u8>,
    /// The event that a `wait_for` step names.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub event: Option<String>,
    /// What a `fetch` step received. Only when an API key with `admin` gets a single run.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Value, required = false)]
    pub response: Option<Box<RawValue>>,
    /// When the run reached the step.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub at: Option<String>,
    /// The outcome and its reason, for people. The wording may change.
    pub sentence: String,
    /// The id of the notification that the step created.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub notification: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub sent_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub delivered_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub seen_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub failed_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub clicked_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub opened_at: Option<String>,
}

page!(WorkflowRunList = Page<WorkflowRun>);

/// The runs at one step, over all versions of the workflow that have a step of this name.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = StepCounts)]
pub struct StepCountsView {
    pub name: String,
    /// Absent if the current version has no such step.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub kind: Option<String>,
    /// Runs that wait at this step now.
    pub waiting: u64,
    /// Runs that failed at this step and can be redriven.
    pub failed: u64,
    /// Stored runs that have reached the step, by outcome.
    pub outcomes: BTreeMap<String, u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct StepCountsList {
    /// The current version's steps in order, followed by steps that only the runs of other versions have.
    pub data: Vec<StepCountsView>,
}

/// Formats a time for a step's `sentence`, without seconds. Without a `zone`, uses UTC and appends " UTC".
pub(super) fn format_sentence_time(at: UnixMs, zone: Option<&Zone>) -> String {
    let local_time = zone.cloned().unwrap_or(Zone::UTC).to_local_time(at).map(|local_time| local_time.to_string());
    match local_time.as_deref().and_then(|local_time| local_time.rsplit_once(':')) {
        Some((without_seconds, _)) => {
            format!("{}{}", without_seconds.replace('T', " "), if zone.is_some() { "" } else { " UTC" })
        }
        None => rfc3339(at),
    }
}

impl WorkflowRun {
    /// `zone` is the time zone used in each step's `sentence`.
    #[must_use]
    pub fn new(run: &RunView, zone: Option<&Zone>) -> Self {
        let explanations = run.explain(&|at| format_sentence_time(at, zone));
        let steps: Vec<RunStep> = explanations.into_iter().map(|step| RunStep::with_notification(run, step)).collect();
        let current_step = run.state.current_step().and_then(|index| run.workflow.step(index)).map(|step| &step.name);
        let failed_step = steps.iter().find(|step| step.outcome == "failed").map(|step| &step.name);
        let current_step = current_step.or(failed_step).cloned();
        let error = match run.state.end() {
            Some(RunEnd::Failed(error)) => Some(RunFailure {
                code: error.name().into(),
                detail: run.render_problem.as_deref().unwrap_or(error.description()).into(),
            }),
            _ => None,
        };
        Self {
            id: run.id.to_string(),
            trigger: run.trigger.to_string(),
            workflow: run.workflow.name.clone(),
            version: run.workflow.version.to_string(),
            recipient: run.recipient.clone(),
            state: run.state_name.into(),
            started_at: rfc3339(run.state.started_at),
            ended_at: run.ended_at.map(rfc3339),
            waiting_until: run.waiting_until().map(rfc3339),
            current_step,
            error,
            redrives: run.state.redrives,
            merged_into: run.merged_into.map(|id| id.to_string()),
            continued_in: run.continued_in.iter().map(ToString::to_string).collect(),
            items: run.items.iter().map(ToString::to_string).collect(),
            steps,
            unreached: run.unreached.as_ref().map(Into::into),
        }
    }
}

impl RunStep {
    fn with_notification(run: &RunView, step: StepExplanation) -> Self {
        let notification = run.notifications().into_iter().find(|(index, _)| *index == step.step);
        let event = run.workflow.step(step.step).and_then(Step::awaited_event).map(str::to_owned);
        Self { event, notification: notification.map(|(_, id)| id.to_string()), ..Self::new(&run.state, step) }
    }

    pub(super) fn new(state: &RunState, step: StepExplanation) -> Self {
        let progress = state.progress(step.step).unwrap_or_default();
        Self {
            name: step.name,
            kind: step.kind.into(),
            outcome: step.outcome.into(),
            at: step.at.map(rfc3339),
            sentence: step.sentence,
            arm: if let Some(StepOutcome::Branched(arm)) = state.outcome(step.step) { arm } else { None },
            event: None,
            response: None,
            notification: None,
            sent_at: progress.sent_at.map(rfc3339),
            delivered_at: progress.delivered_at.map(rfc3339),
            seen_at: progress.seen_at.map(rfc3339),
            failed_at: progress.failed_at.map(rfc3339),
            clicked_at: progress.clicked_at.map(rfc3339),
            opened_at: progress.opened_at.map(rfc3339),
        }
    }
}

impl WorkflowRunList {
    pub(super) fn from_runs(page: &belfry_workflows::Page<RunView>, zone: Option<&Zone>) -> Self {
        let runs = page.items.iter().map(|run| WorkflowRun::new(run, zone));
        Self::new(runs, page.next_cursor.map(|cursor| cursor.to_string()))
    }
}

impl StepCountsView {
    fn new(name: String, kind: Option<&str>, StepCounts { waiting, failed, outcomes }: StepCounts) -> Self {
        Self { name, kind: kind.map(str::to_owned), waiting, failed, outcomes }
    }
}

impl StepCountsList {
    pub(super) fn new(current: Option<&Workflow>, mut counts: BTreeMap<String, StepCounts>) -> Self {
        let mut data = Vec::new();
        for step in current.into_iter().flat_map(|workflow| &workflow.steps) {
            let step_counts = counts.remove(&step.name).unwrap_or_default();
            data.push(StepCountsView::new(step.name.clone(), Some(step.kind.name()), step_counts));
        }
        data.extend(counts.into_iter().map(|(name, step_counts)| StepCountsView::new(name, None, step_counts)));
        Self { data }
    }
}
