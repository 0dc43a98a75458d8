//! The endpoint for the events that `wait_for` steps wait for.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use belfry_domain::workflow::TEST_SUFFIX;
use belfry_workflows::waits::{EventOutcome, EventRequest, NewWorkflowEvent};
use serde::Serialize;
use utoipa::ToSchema;

use super::request::TriggeredWorkflowName;
use super::test_trigger::test_recipient_id;
use super::triggers::unknown_workflow;
use crate::annotations::TriggerProblems;
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::headers::{KeyHeader, idempotency_key, mark_replayed};
use crate::state::SharedApi;

/// An event that is stored.
#[derive(Serialize, ToSchema)]
struct WorkflowEventReceipt {
    /// The number of triggers whose run waits for it, or may do so later.
    triggers: usize,
}

/// Send an event to a recipient's runs
///
/// Ends the `wait_for` steps that name the event, in the recipient's runs of all earlier triggers. It also counts for a
/// run that reaches such a step later, and never for a later trigger. Each trigger keeps the first event of a name. If
/// nothing waits for it, `triggers` is 0. A workflow with neither a definition nor stored triggers gets `404`, and an
/// event that none of its versions waits for is invalid.
#[utoipa::path(
    post,
    path = "/v1/workflows/{name}/events",
    tag = "workflows",
    operation_id = "send_workflow_event",
    params(("name" = String, Path, pattern = "^[a-z0-9][a-z0-9._-]{0,63}(@test)?$"), KeyHeader),
    request_body = NewWorkflowEvent,
    responses(
        (status = 202, description = "Stored by this request or an earlier one.", body = WorkflowEventReceipt, headers(
            ("Idempotency-Replayed" = Option<String>, description = "`true` if this is a duplicate request.")
        )),
        TriggerProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn send(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    audit: KeyAudit,
    TriggeredWorkflowName(name): TriggeredWorkflowName,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let json = parse_json(&body.bytes)?;
    let mut event = EventRequest::parse(&name, &json).map_err(Problem::invalid)?;
    let recipients = &api.directory.recipients;
    let named = [event.recipient.clone()].into();
    event.aliases = api.call_store("workflow_event", recipients.expand_guests(&auth.caller.owner(), &named)).await?;
    event.recipient = recipients.resolve_guest(&auth.caller.tenant, &event.recipient);
    event.aliases.remove(&event.recipient);
    let is_own_test = |user: &str| name.ends_with(TEST_SUFFIX) && event.recipient == test_recipient_id(user);
    if !audit.user_can_operate && !audit.user.as_deref().is_none_or(is_own_test) {
        return Err(Problem::new(Code::Forbidden, "Your role can send events only to your own test runs."));
    }
    api.check_recipient_region(&auth.caller, &event.recipient)?;
    match api.call_store("workflow_event", api.deps.workflows.waits.send_event(&auth.caller, &key, &event)).await? {
        EventOutcome::Stored { trigger_count, is_duplicate } => {
            let mut response =
                (StatusCode::ACCEPTED, Json(WorkflowEventReceipt { triggers: trigger_count })).into_response();
            if is_duplicate {
                mark_replayed(&mut response);
            }
            Ok(response)
        }
        EventOutcome::KeyReused => {
            Err(Problem::new(Code::KeyReused, "This idempotency key was used for a different event."))
        }
        EventOutcome::UnknownWorkflow => Err(unknown_workflow()),
        EventOutcome::Refused(problem) => Err(Problem::invalid(vec![problem])),
    }
}
