//! Endpoints to trigger a workflow, notify a topic, cancel by key, and read triggers.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::workflow::{TEST_SUFFIX, TriggerId};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::warnings::Warnings;
use belfry_workflows::triggers::{
    CancelOutcome, CancelRequest, NewTopicNotification, NewTrigger, NewWorkflowCancellation, TriggerArrival,
    TriggerOutcome, TriggerReceipt, TriggerTarget,
};

use super::definitions::WorkflowName;
use super::request::{CancelKeyParameter, ReadOptions, TRIGGER_LIST_PARAMETERS, TriggeredWorkflowName, WorkflowPager};
use super::test_trigger::test_recipient_id;
use super::trigger_view::{TriggerData, TriggerList, TriggerReceiptView, TriggerView, WorkflowCancellation};
use crate::annotations::{
    CancelProblems, Identifier, PathIdProblems, ReadProblems, TopicNotificationProblems, TriggerProblems,
};
use crate::key_audit::KeyAudit;
use crate::offload::poll_on_blocking_pool;
use crate::paging::Page;
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanAdmin, CanRead, CanSend};
use crate::request::body::{
    BufferedBody, MAX_BODY_BYTES, MAX_BODY_WITH_ATTACHMENTS_BYTES, OFFLOAD_THRESHOLD_BYTES, parse_json,
    parse_with_attachments,
};
use crate::request::headers::{KeyHeader, idempotency_key, mark_replayed, traceparent};
use crate::request::path::Id;
use crate::state::{Api, SharedApi};
use crate::topics::request::TopicPath;
use crate::warnings::WarningHeaders;

/// Trigger a workflow
///
/// The trigger is stored durably before the response is sent, and its runs start in the background, one for each
/// recipient. Repeating the request with the same key returns the first response, with `Idempotency-Replayed: true`. A
/// different request with the same key is rejected. Data that a step cannot use is rejected with the step's name.
#[utoipa::path(
    post,
    path = "/v1/workflows/{name}/trigger",
    tag = "workflows",
    operation_id = "trigger_workflow",
    params(
        ("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$"),
        KeyHeader,
        ("traceparent" = Option<String>, Header, description = "W3C trace context. It is stored with every message.")
    ),
    request_body = NewTrigger,
    responses(
        (status = 202, description = "Stored by this request or an earlier one.", body = TriggerReceiptView, headers(
            ("Location" = String, description = "The URL of the trigger."),
            ("Idempotency-Replayed" = Option<String>, description = "`true` if this is a duplicate request.")
        )),
        TriggerProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn trigger(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    WorkflowName(name): WorkflowName,
    request: Request,
) -> Result<Response, Problem> {
    accept_trigger(&api, &auth.caller, TriggerTarget::Workflow(&name), request).await
}

/// Notify a topic's subscribers
///
/// Sends one notification to each subscriber, except `actor`, `exclude` and, unless the class is required, those who
/// have muted the topic. This is a trigger with a single `send` step, and is deduplicated and read like any other.
/// `content` can have 128 KiB of JSON, including its attachments.
#[utoipa::path(
    post,
    path = "/v1/topics/{topic}/notifications",
    tag = "topics",
    operation_id = "notify_topic",
    params(
        ("topic" = Identifier, Path, description = "The topic's name."),
        KeyHeader,
        ("traceparent" = Option<String>, Header, description = "W3C trace context. It is stored with every message.")
    ),
    request_body = NewTopicNotification,
    responses(
        (status = 202, description = "Stored by this request or an earlier one.", body = TriggerReceiptView, headers(
            ("Location" = String, description = "The URL of the trigger."),
            ("Idempotency-Replayed" = Option<String>, description = "`true` if this is a duplicate request.")
        )),
        TopicNotificationProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn notify_topic(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    TopicPath(topic): TopicPath,
    request: Request,
) -> Result<Response, Problem> {
    accept_trigger(&api, &auth.caller, TriggerTarget::Topic(&topic), request).await
}

async fn accept_trigger(
    api: &SharedApi,
    caller: &Caller,
    target: TriggerTarget<'_>,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let id = TriggerId::from_idempotency_key(&caller.tenant, &caller.environment, &caller.namespace, &key);
    check_region(api, caller, id).await?;
    let traceparent = traceparent(request.headers());
    let max_bytes = match target {
        TriggerTarget::Workflow(_) => MAX_BODY_WITH_ATTACHMENTS_BYTES,
        TriggerTarget::Topic(_) | TriggerTarget::Test(_) => MAX_BODY_BYTES,
    };
    let body = api.json_body(request, max_bytes).await?;
    if let TriggerTarget::Workflow(name) = target
        && body.bytes.len() > OFFLOAD_THRESHOLD_BYTES
    {
        let api = api.clone();
        let caller = caller.clone();
        let name = name.to_owned();
        let submission = async move {
            let arrival = TriggerArrival { id, target: TriggerTarget::Workflow(&name), traceparent };
            submit(&api, &caller, arrival, &body).await
        };
        return poll_on_blocking_pool(submission).await;
    }
    submit(api, caller, TriggerArrival { id, target, traceparent }, &body).await
}

async fn submit(
    api: &Api,
    caller: &Caller,
    arrival: TriggerArrival<'_>,
    body: &BufferedBody,
) -> Result<Response, Problem> {
    let json = parse_with_attachments(&body.bytes, "attachments")?;
    let mut warnings = Warnings::default();
    let triggers = &api.deps.workflows.triggers;
    let outcome =
        api.call_store("trigger", triggers.trigger_with_warnings(caller, &arrival, &json, &mut warnings)).await?;
    Ok((WarningHeaders(warnings), outcome_to_response(outcome).map_err(|problem| body.add_reference_to(problem))?)
        .into_response())
}

/// Returns 421 if the tenant belongs to another region, unless the trigger is already stored here: a retry of a trigger
/// that was accepted before its tenant changed region must still be recognised as a duplicate.
async fn check_region(api: &Api, caller: &Caller, id: TriggerId) -> Result<(), Problem> {
    let Some(home) = (api.deps.policy)().regions.tenant_home(&caller.tenant) else { return Ok(()) };
    let stored_trigger =
        api.call_store("get_trigger", api.deps.workflows.triggers.trigger_status(&caller.owner(), id)).await?;
    stored_trigger.map(drop).ok_or_else(|| Problem::misdirected(home))
}

pub(super) fn outcome_to_response(outcome: TriggerOutcome) -> Result<Response, Problem> {
    match outcome {
        TriggerOutcome::Created(receipt) => Ok(accepted_response(receipt)),
        TriggerOutcome::Duplicate(receipt) => {
            let mut response = accepted_response(receipt);
            mark_replayed(&mut response);
            Ok(response)
        }
        TriggerOutcome::KeyReused { id, pointers } => {
            let detail =
                format!("This idempotency key already identifies {id}, which was created by a different request.");
            let errors =
                pointers.into_iter().map(|pointer| FieldProblem::new(pointer, "differs from the first request"));
            Err(Problem::new(Code::KeyReused, detail).with_errors(errors.collect()))
        }
        TriggerOutcome::UnknownWorkflow => Err(unknown_workflow()),
        TriggerOutcome::Refused(problems) if problems.iter().any(|problem| problem.timed_out) => {
            Err(Problem::new(Code::Busy, "Rendering a step's template timed out. Try again."))
        }
        TriggerOutcome::Refused(problems) => Err(Problem::invalid(problems)),
    }
}

fn accepted_response(receipt: TriggerReceipt) -> Response {
    let location = [(header::LOCATION, format!("/v1/triggers/{}", receipt.id))];
    (StatusCode::ACCEPTED, location, Json(TriggerReceiptView::from(receipt))).into_response()
}

/// Cancel a workflow's runs
///
/// Cancels the runs of every trigger of this workflow that was accepted with the `cancel_key` before this request: runs
/// that wait, items of open batches, and runs that do not exist yet. Their unsent messages are cancelled too if the
/// workflow has `keep_messages: false`, which is the default if the trigger has `replace` or a step has `expires_at`.
/// An unknown key gives counts of zero. Without an `Idempotency-Key`, a repeat also cancels later triggers.
///
/// With `sequence`, triggers that have one are selected by it instead of by their arrival. Every trigger that it
/// cancels then loses its unsent messages.
///
/// A name that no workflow has ever had gets `404`.
#[utoipa::path(
    post,
    path = "/v1/workflows/{name}/cancel",
    tag = "workflows",
    operation_id = "cancel_workflow",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")),
    request_body = NewWorkflowCancellation,
    responses((status = 200, description = "The cancellation is stored.", body = WorkflowCancellation), CancelProblems),
    security(("key" = []))
)]
pub(crate) async fn cancel(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    audit: KeyAudit,
    TriggeredWorkflowName(name): TriggeredWorkflowName,
    request: Request,
) -> Result<(WarningHeaders, Json<WorkflowCancellation>), Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let mut cancellation = CancelRequest::parse(&parse_json(&body.bytes)?).map_err(Problem::invalid)?;
    if let Some(ids) = &mut cancellation.recipients {
        *ids = api
            .call_store("cancel_workflow", api.directory.recipients.expand_guests(&auth.caller.owner(), ids))
            .await?;
    }
    let is_own_test =
        |user: &str| name.ends_with(TEST_SUFFIX) && cancellation.recipients == Some([test_recipient_id(user)].into());
    if !audit.user_can_operate && !audit.user.as_deref().is_none_or(is_own_test) {
        return Err(Problem::new(Code::Forbidden, "Your role can cancel only your own test runs."));
    }
    let owner = auth.caller.owner();
    require_workflow(&api, &owner, &name).await?;
    let cancellations = &api.deps.workflows.cancellations;
    if cancellation.sequence.is_some() {
        api.call_store("cancel_workflow", cancellations.store_sequence(&owner, &name, &cancellation)).await?;
    }
    let triggers =
        api.call_store("cancel_workflow", cancellations.select(&owner, &name, &cancellation.cancel_key)).await?;
    let triggers = attempt.select(&api, "triggers", triggers).await?;
    match api
        .call_store("cancel_workflow", cancellations.cancel_selected(&owner, &name, &cancellation, triggers))
        .await?
    {
        CancelOutcome::Cancelled(counts) => Ok((WarningHeaders(counts.warnings()), Json(counts.into()))),
        CancelOutcome::Refused(problem) => Err(Problem::invalid(vec![problem])),
    }
}

/// List a workflow's triggers
///
/// Lists the triggers that are still remembered, newest first.
#[utoipa::path(
    get,
    path = "/v1/workflows/{name}/triggers",
    tag = "workflows",
    operation_id = "list_triggers",
    params(
        (
            "name" = String,
            Path,
            pattern = "^([a-z0-9][a-z0-9._-]{0,63}|@topic)$",
            description = "The workflow's name, or `@topic` for topic notifications."
        ),
        WorkflowPager,
        CancelKeyParameter
    ),
    responses((status = 200, description = "A page of triggers.", body = TriggerList), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    TriggeredWorkflowName(name): TriggeredWorkflowName,
    uri: Uri,
) -> Result<Json<TriggerList>, Problem> {
    let (owner, options) = (auth.caller.owner(), ReadOptions::from_uri(&uri, TRIGGER_LIST_PARAMETERS)?);
    let cancel_key = options.cancel_key.as_deref();
    let list_future =
        api.deps.workflows.triggers.list_triggers(&owner, &name, cancel_key, options.after, options.limit);
    let page = api.call_store("list_triggers", list_future).await?;
    Ok(Json(Page::new(page.items.into_iter().map(Into::into), page.next_cursor.map(|cursor| cursor.to_string()))))
}

/// Get a trigger
///
/// Returns the trigger's progress: its runs by state, who got no run, and which topics were empty.
#[utoipa::path(
    get,
    path = "/v1/triggers/{id}",
    tag = "workflows",
    operation_id = "get_trigger",
    params(("id" = String, Path, pattern = "^trg_[0-9a-f]{24}$")),
    responses((status = 200, description = "The trigger.", body = TriggerView), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    Id(id): Id<TriggerId>,
) -> Result<Json<TriggerView>, Problem> {
    let owner = auth.caller.owner();
    let status = api.call_store("get_trigger", api.deps.workflows.triggers.trigger_status(&owner, id)).await?;
    Ok(Json(status.ok_or_else(Problem::not_found)?.into()))
}

/// Get a trigger's data
///
/// The data is the content of messages, so this requires a key with `admin`, and is audited.
#[utoipa::path(
    get,
    path = "/v1/triggers/{id}/data",
    tag = "workflows",
    operation_id = "get_trigger_data",
    params(("id" = String, Path, pattern = "^trg_[0-9a-f]{24}$")),
    responses((status = 200, description = "The trigger's data.", body = TriggerData), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn read_data(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<TriggerId>,
) -> Result<Json<TriggerData>, Problem> {
    let owner = auth.caller.owner();
    let text = api.call_store("get_trigger", api.deps.workflows.triggers.trigger_data(&owner, id)).await?;
    Ok(Json(TriggerData::new(text.ok_or_else(Problem::not_found)?)))
}

/// Refuses a name that never existed. The runs of a deleted workflow can still be stopped.
pub(crate) async fn require_workflow(api: &Api, owner: &Owner, name: &str) -> Result<(), Problem> {
    let exists = api.call_store("cancel_workflow", api.deps.workflows.triggers.has_ever_existed(owner, name)).await?;
    exists.then_some(()).ok_or_else(unknown_workflow)
}

pub(super) fn unknown_workflow() -> Problem {
    Problem::new(
        Code::NotFound,
        "No workflow has this name in this tenant and environment. A draft must be published first.",
    )
}
