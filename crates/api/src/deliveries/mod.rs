//! Endpoints for actions on one delivery: redrive, send again, resolve and mark as seen.

pub(crate) mod seen;

use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use belfry_domain::delivery::StateName;
use belfry_domain::{ActionRequest, DeliveryId};
use belfry_request::caller::Caller;
use belfry_request::closed_sets;
use belfry_request::fields::FieldProblem;
use belfry_request::object::request;
use belfry_service::deliveries::ActionOutcome;

use crate::annotations::DeliveryActionProblems;
use crate::notifications::view::{DeliveryView, DetailLevel};
use crate::notifications::wait_context;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::MAX_BODY_BYTES;
use crate::request::headers::{KeyHeader, idempotency_key, mark_replayed};
use crate::request::path::Id;
use crate::state::SharedApi;

request! {
    struct AfterSend {
        /// The delivery's `send` number as you last read it. The response is 409 if it has changed.
        after_send: Option<i64> = integer().doc_required().doc_bounds(1..=u32::MAX as usize),
    }

    struct Resolve {
        to: Option<String> = text(32).doc_required().doc_as::<closed_sets::ResolvedTo>(),
        /// The reason, recorded in the timeline.
        why: Option<String> = text(200),
    }
}

/// Redrive a delivery
///
/// Requeues a failed or parked delivery as the same send, because the provider accepted nothing. One that was cancelled
/// gets 409. Repeating the request with the same key does nothing and returns the delivery's current state. A different
/// request with the same key is rejected.
#[utoipa::path(
    post,
    path = "/v1/deliveries/{id}/redrive",
    tag = "deliveries",
    operation_id = "redrive",
    params(
        ("id" = String, Path, description = "The delivery ID (`dlv_…`)."),
        KeyHeader
    ),
    request_body = AfterSend,
    responses((status = 200, description = "The delivery was requeued.", body = DeliveryView, headers(
        (
            "Idempotency-Replayed" = Option<String>,
            description = "`true` if this is a duplicate request. The body shows the delivery's current state."
        )
    )), DeliveryActionProblems),
    security(("key" = []))
)]
pub async fn redrive(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<DeliveryId>,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let after_send = read_after_send(&api, request).await?;
    apply_action(&api, &auth.caller, id, &key, ActionRequest::Redrive { after_send }).await
}

/// Send a delivery again
///
/// Starts the next send: a new message with a new send key, whatever happened to the previous one. Duplicate requests
/// are handled as for a redrive.
#[utoipa::path(
    post,
    path = "/v1/deliveries/{id}/send-again",
    tag = "deliveries",
    operation_id = "send_again",
    params(
        ("id" = String, Path, description = "The delivery ID (`dlv_…`)."),
        KeyHeader
    ),
    request_body = AfterSend,
    responses((status = 200, description = "The new send is queued.", body = DeliveryView, headers(
        (
            "Idempotency-Replayed" = Option<String>,
            description = "`true` if this is a duplicate request. The body shows the delivery's current state."
        )
    )), DeliveryActionProblems),
    security(("key" = []))
)]
pub async fn send_again(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<DeliveryId>,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let after_send = read_after_send(&api, request).await?;
    apply_action(&api, &auth.caller, id, &key, ActionRequest::SendAgain { after_send }).await
}

/// Resolve a delivery
///
/// Records the outcome of a delivery that is unknown or parked. Duplicate requests are handled as for a redrive.
#[utoipa::path(
    post,
    path = "/v1/deliveries/{id}/resolve",
    tag = "deliveries",
    operation_id = "resolve",
    params(
        ("id" = String, Path, description = "The delivery ID (`dlv_…`)."),
        KeyHeader
    ),
    request_body = Resolve,
    responses((status = 200, description = "The delivery was resolved as requested.", body = DeliveryView, headers(
        (
            "Idempotency-Replayed" = Option<String>,
            description = "`true` if this is a duplicate request. The body shows the delivery's current state."
        )
    )), DeliveryActionProblems),
    security(("key" = []))
)]
pub async fn resolve(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(id): Id<DeliveryId>,
    request: Request,
) -> Result<Response, Problem> {
    let key = idempotency_key(request.headers())?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let action = body.parse(|Resolve { to, why }, problems| {
        let resolution = to.and_then(|name| name.parse().ok()).ok_or("must be delivered or failed");
        Some(ActionRequest::Resolve { resolution: problems.check("/to", resolution)?, reason: why.unwrap_or_default() })
    })?;
    apply_action(&api, &auth.caller, id, &key, action).await
}

/// Reads the body's `after_send`: the delivery's send number as the caller last saw it.
async fn read_after_send(api: &SharedApi, request: Request) -> Result<u32, Problem> {
    api.json_body(request, MAX_BODY_BYTES).await?.parse(|AfterSend { after_send }, problems| {
        let send_number = after_send.and_then(|number| u32::try_from(number).ok()).filter(|number| *number > 0);
        if send_number.is_none() && problems.is_empty() {
            problems.add("/after_send", "is required: the delivery's `send` number as you last saw it, starting at 1");
        }
        send_number
    })
}

async fn apply_action(
    api: &SharedApi,
    caller: &Caller,
    id: DeliveryId,
    key: &str,
    action: ActionRequest,
) -> Result<Response, Problem> {
    let action_name = action.name();
    match api.call_store("apply", api.features.deliveries.perform_action(caller, id, key, action)).await? {
        ActionOutcome::Done { delivery, replayed } => {
            let mut response =
                Json(DeliveryView::new(&delivery, DetailLevel::Full, &wait_context(api).await)).into_response();
            if replayed {
                mark_replayed(&mut response);
            }
            Ok(response)
        }
        ActionOutcome::KeyReused { verb: first_action, differing_fields } => {
            Err(key_reused_problem(first_action, action_name, differing_fields))
        }
        ActionOutcome::NotFound => Err(Problem::not_found()),
        ActionOutcome::InvalidState(state) => Err(Problem::new(Code::InvalidState, wrong_state_detail(state))),
        ActionOutcome::Cancelled => Err(Problem::new(
            Code::InvalidState,
            "The message was cancelled, so it cannot be redriven. Use send-again if it is wanted after all.",
        )),
        ActionOutcome::StaleSend { current_send } => Err(Problem::new(
            Code::SendNumberConflict,
            format!("The delivery is now at send {current_send}. Fetch it again before deciding."),
        )),
        ActionOutcome::ContentPurged => Err(Problem::new(
            Code::ContentPurged,
            "The message content is no longer stored, or is a login code. Request a new notification.",
        )),
    }
}

/// Builds the error for a key reused with a different request. Treating that request as a duplicate would silently drop
/// its action.
fn key_reused_problem(first_action: &str, current_action: &str, differing_pointers: &[&str]) -> Problem {
    let action_mismatch = format!("the key was used for `{first_action}`, but this request is `{current_action}`");
    let errors = differing_pointers.iter().map(|pointer| match *pointer {
        "" => FieldProblem::new("", action_mismatch.clone()),
        pointer => FieldProblem::new(pointer, "differs from the first request"),
    });
    let detail = format!(
        "No action was taken: this idempotency key was already used for a different `{first_action}` request on this \
         delivery."
    );
    Problem::new(Code::KeyReused, detail).with_errors(errors.collect())
}

fn wrong_state_detail(state: StateName) -> String {
    match state {
        StateName::Scheduled | StateName::Queued | StateName::Deferred | StateName::Sending => {
            format!("The delivery is already in flight: its state is `{state}`.")
        }
        _ => format!("The delivery's state is `{state}`, which does not allow this action."),
    }
}
