//! Endpoints to read workflow runs and their counts per step, and to redrive or discard failed runs.

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_workflows::runs::FailedRunOutcome;
use serde_json::value::RawValue;

use super::request::{
    RUN_LIST_PARAMETERS, RUN_PARAMETERS, ReachedParameter, ReadOptions, TRIGGER_RUN_LIST_PARAMETERS, TimeZoneParameter,
    TriggeredWorkflowName, WorkflowPager,
};
use super::run_view::{StepCountsList, WorkflowRun, WorkflowRunList, format_sentence_time};
use crate::annotations::{DeadLetterProblems, Identifier, ListProblems, PathIdProblems, ReadProblems};
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::recipients::RecipientPath;
use crate::request::auth::{Authorized, CanAdmin, CanRead};
use crate::request::path::Id;
use crate::state::SharedApi;

/// Get a run
///
/// Returns the run step by step, with the reason for each outcome and the latest state of its notifications.
#[utoipa::path(
    get,
    path = "/v1/runs/{id}",
    tag = "workflows",
    operation_id = "get_run",
    params(("id" = String, Path, pattern = "^run_[0-9a-f]{24}$"), TimeZoneParameter),
    responses((status = 200, description = "The run.", body = WorkflowRun), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    audit: KeyAudit,
    Id(id): Id<RunId>,
    uri: Uri,
) -> Result<Json<WorkflowRun>, Problem> {
    let (owner, options) = (auth.caller.owner(), ReadOptions::from_uri(&uri, RUN_PARAMETERS)?);
    let run =
        api.call_store("get_run", api.deps.workflows.runs.get_run(&owner, id)).await?.ok_or_else(Problem::not_found)?;
    let mut view = WorkflowRun::new(&run, options.time_zone.as_ref());
    // Responses are personal data, which such a key can also export.
    if audit.user.is_none() && auth.key.permissions.contains(&KeyPermission::Admin) {
        let mut responses = api.call_store("get_run", api.deps.workflows.runs.get_responses(&owner, &run)).await?;
        for step in &mut view.steps {
            step.response = responses.remove(&step.name).and_then(|json| RawValue::from_string(json).ok());
        }
    }
    Ok(Json(view))
}

/// List a trigger's runs
///
/// Lists runs in the order of their ids, including those that continue a batch whose last item came from this trigger.
/// A list shows what each run last recorded about its notifications; get a single run for the latest.
#[utoipa::path(
    get,
    path = "/v1/triggers/{id}/runs",
    tag = "workflows",
    operation_id = "list_trigger_runs",
    params(("id" = String, Path, pattern = "^trg_[0-9a-f]{24}$"), WorkflowPager, TimeZoneParameter, ReachedParameter),
    responses((status = 200, description = "A page of runs.", body = WorkflowRunList), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn list_for_trigger(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    Id(id): Id<TriggerId>,
    uri: Uri,
) -> Result<Json<WorkflowRunList>, Problem> {
    let (owner, options) = (auth.caller.owner(), ReadOptions::from_uri(&uri, TRIGGER_RUN_LIST_PARAMETERS)?);
    let runs = &api.deps.workflows.runs;
    let list_future = runs.list_trigger_runs(&owner, id, options.after, options.limit);
    let mut page = api.call_store("list_runs", list_future).await?.ok_or_else(Problem::not_found)?;
    if let Some(reached) = options.reached {
        let format_time = |at| format_sentence_time(at, options.time_zone.as_ref());
        page.items =
            api.call_store("list_runs", runs.filter_by_reach(&owner, page.items, reached, &format_time)).await?;
    }
    Ok(Json(WorkflowRunList::from_runs(&page, options.time_zone.as_ref())))
}

/// List a recipient's runs
///
/// Lists the recipient's runs of all workflows, newest first.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/runs",
    tag = "workflows",
    operation_id = "list_recipient_runs",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        WorkflowPager,
        TimeZoneParameter
    ),
    responses((status = 200, description = "A page of runs.", body = WorkflowRunList), PathIdProblems),
    security(("key" = []))
)]
pub async fn list_for_recipient(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    RecipientPath(recipient): RecipientPath,
    uri: Uri,
) -> Result<Json<WorkflowRunList>, Problem> {
    let (owner, options) = (auth.caller.owner(), ReadOptions::from_uri(&uri, RUN_LIST_PARAMETERS)?);
    let recipient = api.directory.recipients.resolve_guest(&owner.tenant, &recipient);
    let list_future = api.deps.workflows.runs.list_recipient_runs(&owner, &recipient, options.after, options.limit);
    let page = api.call_store("list_runs", list_future).await?;
    Ok(Json(WorkflowRunList::from_runs(&page, options.time_zone.as_ref())))
}

/// Count a workflow's runs per step
///
/// Returns how many runs wait or have failed at each step now, and the outcomes of the stored runs that have reached
/// it. The list is empty for a workflow that has neither a definition nor runs.
#[utoipa::path(
    get,
    path = "/v1/workflows/{name}/steps",
    tag = "workflows",
    operation_id = "count_runs_by_step",
    params((
        "name" = String,
        Path,
        pattern = "^([a-z0-9][a-z0-9._-]{0,63}|@topic)$",
        description = "The workflow's name, or `@topic` for topic notifications."
    )),
    responses((status = 200, description = "The counts.", body = StepCountsList), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn count_by_step(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    TriggeredWorkflowName(name): TriggeredWorkflowName,
) -> Result<Json<StepCountsList>, Problem> {
    let owner = auth.caller.owner();
    let current = api.call_store("workflow", api.deps.workflow_definitions.get(&owner, &name)).await?;
    let counts = api.call_store("step_counts", api.deps.workflows.runs.step_counts(&owner, &name)).await?;
    Ok(Json(StepCountsList::new(current.as_ref().map(|current| &*current.workflow), counts)))
}

/// List failed runs
///
/// Lists the dead letters of all workflows, latest failure first. A run stays here until it is redriven, discarded or
/// cancelled, or until its deduplication window has passed since the failure.
#[utoipa::path(
    get,
    path = "/v1/failed-runs",
    tag = "workflows",
    operation_id = "list_failed_runs",
    params(WorkflowPager, TimeZoneParameter),
    responses((status = 200, description = "A page of runs.", body = WorkflowRunList), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list_failed(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<WorkflowRunList>, Problem> {
    let (owner, options) = (auth.caller.owner(), ReadOptions::from_uri(&uri, RUN_LIST_PARAMETERS)?);
    let list_future = api.deps.workflows.runs.list_failed_runs(&owner, options.after, options.limit);
    let page = api.call_store("list_runs", list_future).await?;
    Ok(Json(WorkflowRunList::from_runs(&page, options.time_zone.as_ref())))
}

/// Redrive a failed run
///
/// The run tries its failed step again. Steps that are done are not repeated, so a redrive never sends a step's message
/// twice. Requires a key with `admin`.
#[utoipa::path(
    post,
    path = "/v1/runs/{id}/redrive",
    tag = "workflows",
    operation_id = "redrive_run",
    params(("id" = String, Path, pattern = "^run_[0-9a-f]{24}$")),
    responses((status = 204, description = "The run goes on."), DeadLetterProblems),
    security(("key" = []))
)]
pub(crate) async fn redrive(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<RunId>,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    outcome_to_status(api.call_store("redrive_run", api.deps.workflows.runs.redrive_run(&owner, id)).await?)
}

/// Discard a failed run
///
/// The run leaves the list of failed runs and can no longer be redriven. Idempotent. Requires a key with `admin`.
#[utoipa::path(
    post,
    path = "/v1/runs/{id}/discard",
    tag = "workflows",
    operation_id = "discard_run",
    params(("id" = String, Path, pattern = "^run_[0-9a-f]{24}$")),
    responses((status = 204, description = "The run is discarded."), DeadLetterProblems),
    security(("key" = []))
)]
pub(crate) async fn discard(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<RunId>,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    match api.call_store("discard_run", api.deps.workflows.runs.discard_run(&owner, id)).await? {
        FailedRunOutcome::NotFailed("discarded") => Ok(StatusCode::NO_CONTENT),
        outcome => outcome_to_status(outcome),
    }
}

fn outcome_to_status(outcome: FailedRunOutcome) -> Result<StatusCode, Problem> {
    match outcome {
        FailedRunOutcome::Done => Ok(StatusCode::NO_CONTENT),
        FailedRunOutcome::NotFound => Err(Problem::not_found()),
        FailedRunOutcome::NotFailed(state) => Err(Problem::new(
            Code::InvalidState,
            format!("The run's state is `{state}`. Only a failed run can be redriven or discarded."),
        )),
    }
}
