//! Notification endpoints: accept one or a batch, read, list, search and cancel.

pub mod cancellations;
mod cancelled_runs;
pub mod filters;
pub mod lists;
mod parsed_body;
pub mod timeline;
pub mod view;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::{Extension, Json};
use belfry_accept::batch::{self, NewBatch};
use belfry_accept::plan::Arrival;
use belfry_accept::references::References;
use belfry_accept::request::NewNotification;
use belfry_accept::response::{AcceptOutcome, AcceptedNotification};
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::store_deadline;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Delivery, DeliveryId, NotificationId};
use belfry_request::fields::FieldProblem;
use belfry_request::object::request;
use parsed_body::ParsedBody;
use view::{BatchResultView, BatchResults, Cancellation, DetailLevel, NotificationView, Taken, WaitContext};

use crate::annotations::{BodyProblems, CancelProblems, ReadProblems, SendProblems};
use crate::offload::{poll_on_blocking_pool, run_blocking};
use crate::problem::{Code, Problem, RejectedItems};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanRead, CanSend, CanSendBatch};
use crate::request::body::{
    BufferedBody, MAX_BATCH_BYTES, MAX_BODY_BYTES, MAX_BODY_WITH_ATTACHMENTS_BYTES, parse_json, parse_notification,
};
use crate::request::headers::{KeyHeader, idempotency_key, mark_replayed, traceparent};
use crate::request::path::Id;
use crate::state::hold_cache::current_hold_time;
use crate::state::{Api, SharedApi};
use crate::stored_content::StoredContent;
use crate::warnings::WarningHeaders;

/// Send a notification
///
/// The notification is stored durably before the response is sent. Repeating the request with the same key returns the
/// exact bytes of the first response, with `Idempotency-Replayed: true`. A different request with the same key is
/// rejected.
#[utoipa::path(
    post,
    path = "/v1/notifications",
    tag = "notifications",
    operation_id = "send",
    params(
        KeyHeader,
        (
            "traceparent" = Option<String>,
            Header,
            description = "W3C trace context. It is stored and propagated to the provider call. A malformed value is \
                ignored."
        )
    ),
    request_body(
        content = NewNotification,
        description = "The notification to send. At most 1 MiB, or 15 MiB with attachments."
    ),
    responses(
        (status = 202, description = "Stored durably, by this request or an earlier one.", body = Taken, headers(
            ("Location" = String, description = "The URL of the notification."),
            ("Idempotency-Replayed" = Option<String>, description = "`true` if this is a duplicate request.")
        )),
        SendProblems
    ),
    security(("key" = []))
)]
pub async fn send(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Response, Problem> {
    let arrival = Arrival {
        key: idempotency_key(request.headers())?,
        via: EntryPoint::Http,
        traceparent: traceparent(request.headers()),
    };
    let body = api.json_body(request, MAX_BODY_WITH_ATTACHMENTS_BYTES).await?;
    let caller = auth.caller;
    let (parsed, references) = ParsedBody::new(&body, parse_notification, |json| References::find([json])).await?;
    let stored = StoredContent::load(&api, &caller, references).await?;
    let prepare = {
        let intake = Arc::clone(&api.deps.services.intake);
        let caller = Arc::clone(&caller);
        Box::pin(async move { Ok(intake.prepare(stored.context(&caller), &arrival, &parsed.node(), None).await) })
    };
    let candidate = if body.is_large() { poll_on_blocking_pool(prepare).await? } else { prepare.await? };
    let outcomes = api.call_store("accept", api.deps.services.intake.accept(&caller, vec![candidate])).await?;
    match outcomes.into_iter().next().map(into_response_body) {
        Some(Ok((notification, replayed))) => Ok(accepted_response(notification, replayed)),
        Some(Err(problem)) => Err(body.add_reference_to(problem)),
        None => Err(Problem::new(Code::Internal, "Accepting the notification returned no result.")),
    }
}

fn accepted_response(notification: Taken, replayed: bool) -> Response {
    let id = match &notification {
        Taken::Receipt(AcceptedNotification { id, .. }) => id,
        Taken::Remembered(tombstone) => &tombstone.id,
    };
    let location = HeaderValue::try_from(["/v1/notifications/", id].concat());
    let mut response = (StatusCode::ACCEPTED, WarningHeaders::of([&notification]), Json(notification)).into_response();
    if let Ok(location) = location {
        response.headers_mut().insert(header::LOCATION, location);
    }
    if replayed {
        mark_replayed(&mut response);
    }
    response
}

/// Converts the result of accepting a notification to a response body and a flag that is true for a duplicate request.
pub fn into_response_body(outcome: AcceptOutcome) -> Result<(Taken, bool), Problem> {
    match outcome {
        AcceptOutcome::Created(receipt) => Ok((Taken::Receipt(receipt), false)),
        AcceptOutcome::Replayed(receipt) => Ok((Taken::Receipt(receipt), true)),
        AcceptOutcome::Remembered(tombstone) => Ok((Taken::Remembered(tombstone), true)),
        AcceptOutcome::Mismatch { id, hop, pointers } => {
            let errors =
                pointers.into_iter().map(|pointer| FieldProblem::new(pointer, "differs from the first request"));
            let detail = match hop {
                EntryPoint::Unique => format!(
                    "This `unique` value and class already identify {id}, which was created by a different \
                     request. The Idempotency-Key does not matter here."
                ),
                _ => format!("This idempotency key already identifies {id}, which was created by a different request."),
            };
            Err(Problem::new(Code::KeyReused, detail).with_errors(errors.collect()))
        }
        AcceptOutcome::Refused(refusal) if refusal.too_old => {
            Err(Problem::new(Code::OutsideDedupWindow, "The intent is older than the deduplication window.")
                .with_errors(refusal.errors))
        }
        // The request is valid and only timed out. Return a retryable error, so that a caller that drops rejected
        // requests does not drop this one.
        AcceptOutcome::Refused(refusal) if refusal.is_timeout() => {
            Err(Problem::new(Code::Busy, "Rendering the template timed out. Try again."))
        }
        AcceptOutcome::Refused(refusal) => Err(Problem::invalid(refusal.errors)),
    }
}

/// Send a batch of notifications
///
/// Each item is handled independently under its own `key`, exactly as if it had been sent alone. The pointers in an
/// item's problem are relative to that item. Resending a batch after a partial failure completes the remaining items.
#[utoipa::path(
    post,
    path = "/v1/notifications/batch",
    tag = "notifications",
    operation_id = "send_batch",
    params(("traceparent" = Option<String>, Header, description = "W3C trace context. It is stored with every item.")),
    request_body(content = NewBatch, description = "The notifications to send. At most 8 MiB."),
    responses(
        (status = 200, description = "The result of each item, in request order.", body = BatchResults),
        BodyProblems
    ),
    security(("key" = []))
)]
pub async fn send_batch(
    State(api): State<SharedApi>,
    auth: Authorized<CanSendBatch>,
    request: Request,
) -> Result<Response, Problem> {
    let request_path = request.uri().path().to_owned();
    let trace_parent = traceparent(request.headers());
    let body = api.json_body(request, MAX_BATCH_BYTES).await?;
    let parsed = ParsedBody::new(&body, parse_json, batch::references).await;
    let item_count = match &parsed {
        Ok((_, references)) => references.request_count,
        Err(_) => count_items_of_invalid_batch(&body).await?,
    };
    // A body without a list of items counts as one call.
    api.charge_rate_limit(&auth.key.hash, &auth.limit_headers, u32::try_from(item_count).unwrap_or(u32::MAX).max(1))?;
    let (parsed, references) = parsed?;
    let caller = auth.caller;
    let stored = StoredContent::load(&api, &caller, references).await?;
    let prepare = {
        let intake = Arc::clone(&api.deps.services.intake);
        let caller = caller.clone();
        async move {
            batch::prepare(&*intake, stored.context(&caller), &parsed.node(), trace_parent.as_deref())
                .await
                .map_err(Problem::invalid)
        }
    };
    let items = if body.is_large() { poll_on_blocking_pool(prepare).await? } else { prepare.await? };
    let docs_url = api.problem_docs_url();
    let mut results = BatchResults { data: Vec::with_capacity(items.len()) };
    let mut rejected = RejectedItems::default();
    let mut items = items.into_iter();
    loop {
        let (labels, candidates): (Vec<_>, Vec<_>) =
            items.by_ref().take(MAX_BATCH_ITEMS).map(|item| ((item.key, item.reference), item.candidate)).unzip();
        if labels.is_empty() {
            break;
        }
        let outcomes = api.call_store("accept", api.deps.services.intake.accept(&caller, candidates)).await?;
        for ((key, reference), outcome) in labels.into_iter().zip(outcomes) {
            let result = into_response_body(outcome);
            if let Err(problem) = &result {
                rejected.0.push((key.clone(), Problem { reference, ..problem.clone() }));
            }
            results.data.push(item_result(key, result, &docs_url, &request_path));
        }
        store_deadline::renew();
    }
    let warnings = WarningHeaders::of(results.data.iter().filter_map(|item| item.notification.as_ref()));
    Ok((warnings, Extension(rejected), Json(results)).into_response())
}

/// A batch with duplicate keys or too much nesting still counts in full against the rate limit.
async fn count_items_of_invalid_batch(body: &BufferedBody) -> Result<usize, Problem> {
    let bytes = Arc::clone(&body.bytes);
    let work = move || Ok(batch::count_items(&bytes));
    if body.is_large() { run_blocking(work).await } else { work() }
}

fn item_result(
    key: String,
    result: Result<(Taken, bool), Problem>,
    docs_url: &str,
    request_path: &str,
) -> BatchResultView {
    match result {
        Ok((notification, replayed)) => BatchResultView {
            key,
            status: StatusCode::ACCEPTED.as_u16(),
            replayed,
            notification: Some(notification),
            problem: None,
        },
        Err(problem) => BatchResultView {
            key,
            status: problem.code.status().as_u16(),
            replayed: false,
            notification: None,
            problem: Some(problem.to_body(docs_url, request_path)),
        },
    }
}

/// Get a notification
///
/// Includes its deliveries, with their reasons and timelines.
#[utoipa::path(
    get,
    path = "/v1/notifications/{id}",
    tag = "notifications",
    operation_id = "read",
    params(("id" = String, Path, description = "The notification ID (`ntf_…`).")),
    responses((status = 200, description = "The notification's current state.", body = NotificationView), ReadProblems),
    security(("key" = []))
)]
pub async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    Id(id): Id<NotificationId>,
) -> Result<Json<NotificationView>, Problem> {
    let owner = auth.caller.owner();
    let record = api.call_store("read", api.deps.deliveries.read(&owner, id)).await?.ok_or_else(Problem::not_found)?;
    auth.caller.check_stored(&(api.deps.policy)(), &record.notification)?;
    Ok(Json(NotificationView::new(&record, DetailLevel::Full, &wait_context(&api).await)))
}

/// Get the notification of a delivery
///
/// Returns the same as `GET /v1/notifications/{id}` for the notification that the delivery belongs to.
#[utoipa::path(
    get,
    path = "/v1/deliveries/{id}",
    tag = "deliveries",
    operation_id = "read_by_delivery",
    params(("id" = String, Path, description = "The delivery ID (`dlv_…`).")),
    responses((status = 200, description = "The notification's current state.", body = NotificationView), ReadProblems),
    security(("key" = []))
)]
pub async fn read_by_delivery(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    Id(id): Id<DeliveryId>,
) -> Result<Json<NotificationView>, Problem> {
    let owner = auth.caller.owner();
    let record = api.call_store("read", api.deps.deliveries.read_by_delivery(&owner, id)).await?;
    let record = record.ok_or_else(Problem::not_found)?;
    auth.caller.check_stored(&(api.deps.policy)(), &record.notification)?;
    Ok(Json(NotificationView::new(&record, DetailLevel::Full, &wait_context(&api).await)))
}

request! {
    struct Cancel {
        /// The reason, recorded in the timeline.
        why: Option<String> = text(200),
    }
}

/// Cancel one notification
///
/// Stops all further attempts, including for deliveries that are being sent right now, and redrives of dead letters. Safe
/// to repeat.
#[utoipa::path(
    post,
    path = "/v1/notifications/{id}/cancel",
    tag = "notifications",
    operation_id = "cancel",
    params(("id" = String, Path, description = "The notification ID (`ntf_…`).")),
    request_body(content = Option<Cancel>, description = "The request body is optional."),
    responses(
        (
            status = 200,
            description = "The deliveries, grouped into cancelled, in flight and already ended.",
            body = Cancellation
        ),
        CancelProblems
    ),
    security(("key" = []))
)]
pub async fn cancel(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    Id(id): Id<NotificationId>,
    request: Request,
) -> Result<Json<Cancellation>, Problem> {
    let body = api.optional_json_body(request, MAX_BODY_BYTES).await?;
    let reason = body.parse(|Cancel { why }, _| Some(why.unwrap_or_default()))?;
    // A repeat leaves out the deliveries that were sent again or redriven since.
    let version = |delivery: &Delivery| (delivery.id, delivery.actions.last().map(|action| action.key));
    let mut selected = None;
    if attempt.has_key() {
        let record = api.call_store("read", api.deps.deliveries.read(&auth.caller.owner(), id)).await?;
        let versions = Vec::from_iter(record.ok_or_else(Problem::not_found)?.deliveries.iter().map(version));
        selected = Some(attempt.select(&api, "deliveries", versions).await?);
    }
    let is_selected =
        |delivery: &Delivery| selected.as_ref().is_none_or(|selected| selected.contains(&version(delivery)));
    let cancel_result = api
        .call_store("apply", api.features.deliveries.cancel_selected(&auth.caller, id, &reason, &is_selected))
        .await?;
    let (outcome, record) = cancel_result.ok_or_else(Problem::not_found)?;
    let to_strings = |ids: &[DeliveryId]| ids.iter().map(ToString::to_string).collect();
    Ok(Json(Cancellation {
        notification: NotificationView::new(&record, DetailLevel::Full, &wait_context(&api).await),
        cancelled: to_strings(&outcome.cancelled),
        in_flight: to_strings(&outcome.in_flight),
        ended: to_strings(&outcome.ended),
        dead_letters: to_strings(&outcome.dead_letters),
    }))
}

/// Returns the current hold, circuits, pauses and rate limits, which explain why deliveries are waiting.
pub async fn wait_context(api: &Api) -> WaitContext {
    let now = api.deps.clock.now();
    let (circuits, pauses) = ((api.deps.circuits)(), api.deps.pauses.active_pauses());
    let policy = (api.deps.policy)();
    let rate_limits = policy
        .providers
        .iter()
        .filter_map(|(name, provider)| Some((name.clone(), provider.pace.as_ref()?.pace_at(now))));
    WaitContext { restored_at: current_hold_time(api).await, circuits, pauses, rate_limits: rate_limits.collect(), now }
}
