//! Integration endpoints that accept other programs' formats: the Apprise API, and Alertmanager and Grafana webhooks.
//! The SMTP listener is in [`smtp`].

pub mod smtp;

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use belfry_accept::stored_recipients::RequestContext;
use belfry_accept::templates::LoadedTemplates;
use belfry_core::policy::integrations::IntegrationTarget;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::store_deadline;
use belfry_request::caller::Caller;
use belfry_request::fields::{FieldProblem, summarize_problems};
use belfry_service::integrations::IntegrationMessage;
use belfry_service::integrations::alerts::AlertGroup;
use belfry_service::integrations::apprise::AppriseRequest;
use serde::Serialize;
use utoipa::{IntoParams, ToSchema};

use crate::annotations::IntegrationProblems;
use crate::notifications::into_response_body;
use crate::notifications::view::Taken;
use crate::offload::{poll_on_blocking_pool, run_blocking};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanSendBatch};
use crate::request::body::{MAX_BATCH_BYTES, MAX_BODY_WITH_ATTACHMENTS_BYTES};
use crate::request::headers::{IDEMPOTENCY_KEY, idempotency_key, traceparent};
use crate::request::path::Id;
use crate::request::query::QueryParams;
use crate::state::{Api, SharedApi};
use crate::warnings::WarningHeaders;

pub(super) const PARAMETERS: &[&str] = &["tag", "title", "type", "format"];
/// Maximum total size of the per-destination copies that are prepared and accepted in one batch. A batch has at least
/// one copy.
const MAX_COPY_BATCH_BYTES: usize = 2 * 1024 * 1024;

/// The result of a request to an integration endpoint.
#[derive(Serialize, ToSchema)]
pub struct Relayed {
    /// One notification per destination, in destination order.
    pub notifications: Vec<Taken>,
    /// Whether all of the notifications were duplicates.
    pub replayed: bool,
}

impl IntoResponse for Relayed {
    fn into_response(self) -> Response {
        (WarningHeaders::of(&self.notifications), Json(self)).into_response()
    }
}

/// Accepts one copy of the message per destination. The copies are stored durably before this returns.
///
/// # Errors
/// A temporary error takes precedence over a permanent one, because resending the same message completes the
/// remaining destinations.
async fn relay(api: &SharedApi, caller: &Caller, message: IntegrationMessage) -> Result<Relayed, Problem> {
    let recipient_names = message.to.iter().filter_map(|addressee| addressee.recipient.clone()).collect();
    let stored_recipients = Arc::new(
        api.call_store("recipient", api.deps.services.loader.load_stored_recipients(caller, recipient_names)).await?,
    );
    let brands = Arc::new(api.call_store("brand", api.deps.services.loader.load_brands(caller, [].into())).await?);
    let batch_size = (MAX_COPY_BATCH_BYTES / message.approximate_size().max(1)).clamp(1, MAX_BATCH_ITEMS);
    let message = Arc::new(message);
    let mut results = Vec::new();
    for offset in (0..message.to.len()).step_by(batch_size) {
        let (shared_api, owned_caller) = (api.clone(), caller.clone());
        let (stored_recipients, brands, message) = (stored_recipients.clone(), brands.clone(), message.clone());
        let copies = poll_on_blocking_pool(async move {
            let templates = &LoadedTemplates::default();
            let context =
                RequestContext { caller: &owned_caller, recipients: &stored_recipients, brands: &brands, templates };
            let mut copies = Vec::new();
            for addressee in message.to.iter().skip(offset).take(batch_size) {
                let copy = shared_api.features.integrations.prepare_copy(context, &message, addressee).await;
                copies.push(copy.map_err(|_| Problem::new(Code::Internal, "Failed to process the request."))?);
            }
            Ok(copies)
        });
        let outcomes = api.call_store("accept", api.deps.services.intake.accept(caller, copies.await?)).await?;
        store_deadline::renew();
        results.extend(outcomes.into_iter().map(into_response_body));
    }
    combine_results(results)
}

fn find_target(api: &Api, caller: &Caller, name: &str) -> Result<IntegrationTarget, Problem> {
    let target = (api.deps.policy)()
        .integrations
        .targets
        .get(name)
        .filter(|candidate| candidate.tenant == caller.tenant)
        .cloned();
    target.ok_or_else(|| {
        Problem::new(Code::NotFound, "The API key's tenant has no such target in [integrations.targets].")
    })
}

/// Combines the per-destination results, each with whether it was a duplicate. Fails if any destination was rejected.
fn combine_results(results: Vec<Result<(Taken, bool), Problem>>) -> Result<Relayed, Problem> {
    let rejections: Vec<(usize, &Problem)> =
        results.iter().enumerate().filter_map(|(index, result)| Some((index, result.as_ref().err()?))).collect();
    let temporary_rejection = rejections.iter().find(|(_, problem)| problem.code.status().is_server_error());
    if let Some((_, problem)) = temporary_rejection.or(rejections.first().filter(|_| rejections.len() == results.len()))
    {
        return Err((*problem).clone());
    }
    if !rejections.is_empty() {
        let to_field_problem = |(index, failure): &(usize, &Problem)| {
            let fields = summarize_problems(&failure.errors, 3).into_iter().map(|problem| format!(" {problem}."));
            FieldProblem::new(
                format!("/destinations/{index}"),
                fields.fold(failure.detail.clone(), |text, field| text + &field),
            )
        };
        let detail =
            format!("Rejected destinations: {} of {}. Any others were accepted.", rejections.len(), results.len());
        return Err(
            Problem::new(Code::PartlyRefused, detail).with_errors(rejections.iter().map(to_field_problem).collect())
        );
    }
    let replayed = !results.is_empty() && results.iter().flatten().all(|(_, replayed)| *replayed);
    Ok(Relayed { notifications: results.into_iter().flatten().map(|(accepted, _)| accepted).collect(), replayed })
}

/// Query parameters that override the corresponding fields of the body.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AppriseQuery {
    /// Selects a target's destinations by tag: a comma means *or*, a space means *and*.
    pub tag: Option<String>,
    pub title: Option<String>,
    /// `info`, `success`, `warning` or `failure`.
    pub r#type: Option<String>,
    /// `text`, `markdown` or `html`.
    pub format: Option<String>,
}

/// Send a notification through the Apprise API
///
/// Accepts `body`, `title`, `type`, `format` and `urls` as JSON, as a form, or as a multipart form with files. The API
/// key may be sent as the password of `Authorization: Basic`. Each destination becomes a notification and counts as one
/// call against the rate limit.
#[utoipa::path(
    post,
    path = "/notify",
    tag = "integrations",
    operation_id = "apprise",
    params(
        AppriseQuery,
        (
            "Idempotency-Key" = Option<String>,
            Header,
            description = "Identifies retries of one request. Without it, every request is treated as new, unless \
                `integrations.apprise.dedup_window` sets a deduplication window."
        )
    ),
    request_body(content = Object, description = "The message to send. At most 15 MiB."),
    responses(
        (
            status = 200,
            description = "All notifications are stored durably, by this request or an earlier one.",
            body = Relayed
        ),
        IntegrationProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn notify(
    State(api): State<SharedApi>,
    auth: Authorized<CanSendBatch>,
    request: Request,
) -> Result<Relayed, Problem> {
    // Newer Apprise versions send the target's name in this header.
    let target_name = header_text(request.headers(), "x-apprise-config-id");
    handle_apprise(&api, &auth, target_name, request).await
}

/// Send to a target through the Apprise API
///
/// Like `POST /notify`, but sends to the destinations of `[integrations.targets.<target>]` that `tag` selects.
#[utoipa::path(
    post,
    path = "/notify/{target}",
    tag = "integrations",
    operation_id = "apprise_target",
    params(
        ("target" = String, Path, description = "The target's name in the configuration."),
        AppriseQuery,
        (
            "Idempotency-Key" = Option<String>,
            Header,
            description = "Identifies retries of one request. Without it, every request is treated as new, unless \
                `integrations.apprise.dedup_window` sets a deduplication window."
        )
    ),
    request_body(content = Object, description = "The message to send. At most 15 MiB."),
    responses(
        (
            status = 200,
            description = "All notifications are stored durably, by this request or an earlier one.",
            body = Relayed
        ),
        IntegrationProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn notify_target(
    State(api): State<SharedApi>,
    auth: Authorized<CanSendBatch>,
    Id(target_name): Id<String>,
    request: Request,
) -> Result<Relayed, Problem> {
    handle_apprise(&api, &auth, Some(target_name), request).await
}

async fn handle_apprise(
    api: &SharedApi,
    auth: &Authorized<CanSendBatch>,
    target_name: Option<String>,
    request: Request,
) -> Result<Relayed, Problem> {
    let (caller, headers, policy) = (&auth.caller, request.headers(), (api.deps.policy)());
    let target = target_name.as_deref().map(|name| find_target(api, caller, name)).transpose()?;
    let explicit_key = headers.contains_key(IDEMPOTENCY_KEY).then(|| idempotency_key(headers)).transpose()?;
    let (content_type, trace_parent) = (header_text(headers, "content-type").unwrap_or_default(), traceparent(headers));
    let (query, default_class) =
        (QueryParams::from_uri(request.uri(), PARAMETERS), policy.integrations.apprise_class.clone());
    QueryParams::from_uri(request.uri(), PARAMETERS).finish()?;
    let body = api.any_body(request, MAX_BODY_WITH_ATTACHMENTS_BYTES).await?;
    let bytes = body.bytes.clone();
    let parse = move || {
        let mut apprise_request = AppriseRequest::parse(&content_type, &bytes)?;
        PARAMETERS
            .iter()
            .for_each(|name| apprise_request.add_value(name, query.text(name).unwrap_or_default().to_owned()));
        let destinations = target.as_ref().map_or_else(
            || apprise_request.destinations_from_urls(),
            |target| apprise_request.destinations_from_tags(&target.entries),
        )?;
        apprise_request.into_message(target.as_ref().map_or(&default_class, |target| &target.class), destinations)
    };
    let mut message = run_blocking(move || parse().map_err(invalid_field_problem)).await?;
    charge_rate_limit_per_destination(api, auth, &message)?;
    message.request_fields.extend(explicit_key.iter().map(|key| ("reference".to_owned(), key.as_str().into())));
    let (service, dedup_window) = (&api.features.integrations, policy.integrations.apprise_dedup_window);
    let key = match explicit_key {
        Some(key) => key,
        None if dedup_window.is_zero() => service.random_idempotency_key(),
        None => {
            let fingerprint = message.content_identity();
            api.call_store("occasion", service.dedup_window_key(caller, (&fingerprint, &fingerprint), dedup_window))
                .await?
        }
    };
    relay(api, caller, IntegrationMessage { key: format!("apprise {key}"), traceparent: trace_parent, ..message }).await
}

/// Receive an Alertmanager webhook
///
/// Creates one notification for each destination of `[integrations.targets.<target>]`. The same state of an alert group
/// within `integrations.alerts.dedup_window` is a duplicate, whichever Alertmanager instance reports it. After that
/// time it is sent as a reminder.
#[utoipa::path(
    post,
    path = "/v1/alerts/alertmanager/{target}",
    tag = "integrations",
    operation_id = "alertmanager",
    params(("target" = String, Path, description = "The target's name in the configuration.")),
    request_body(content = Object, description = "The Alertmanager webhook payload. At most 8 MiB."),
    responses(
        (
            status = 200,
            description = "All notifications are stored durably, by this request or an earlier one.",
            body = Relayed
        ),
        IntegrationProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn receive_alertmanager(
    State(api): State<SharedApi>,
    auth: Authorized<CanSendBatch>,
    Id(target_name): Id<String>,
    request: Request,
) -> Result<Relayed, Problem> {
    let (caller, dedup_window) = (&auth.caller, (api.deps.policy)().integrations.alerts_dedup_window);
    let target = find_target(&api, caller, &target_name)?;
    let body = api.json_body(request, MAX_BATCH_BYTES).await?;
    let bytes = body.bytes.clone();
    let parse = move || {
        AlertGroup::parse(&bytes)
            .map(|group| (group.identity_json(), group.state_json(), group.to_message(&target)))
            .map_err(invalid_field_problem)
    };
    let (group, group_state_json, message) = run_blocking(parse).await?;
    // Reject a message with no destinations, because the sender would count a 200 as delivered.
    if message.to.is_empty() {
        let detail = "must have a severity that matches a tag of one of the target's destinations, unless the target has a \
             destination without tags";
        return Err(invalid_field_problem(FieldProblem::new("/alerts", detail)));
    }
    let [group, group_state_json] = [group, group_state_json].map(|part| format!("{target_name} {part}"));
    charge_rate_limit_per_destination(&api, &auth, &message)?;
    let key = api
        .call_store(
            "occasion",
            api.features.integrations.dedup_window_key(caller, (&group, &group_state_json), dedup_window),
        )
        .await?;
    relay(&api, caller, IntegrationMessage { key: format!("alerts {key}"), ..message }).await
}

/// Receive a Grafana webhook
///
/// Works like the Alertmanager webhook. The payload's `title` and `message` are sent.
#[utoipa::path(
    post,
    path = "/v1/alerts/grafana/{target}",
    tag = "integrations",
    operation_id = "grafana",
    params(("target" = String, Path, description = "The target's name in the configuration.")),
    request_body(content = Object, description = "The Grafana webhook payload. At most 8 MiB."),
    responses(
        (
            status = 200,
            description = "All notifications are stored durably, by this request or an earlier one.",
            body = Relayed
        ),
        IntegrationProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn receive_grafana(
    api: State<SharedApi>,
    auth: Authorized<CanSendBatch>,
    target_name: Id<String>,
    request: Request,
) -> Result<Relayed, Problem> {
    receive_alertmanager(api, auth, target_name, request).await
}

fn charge_rate_limit_per_destination(
    api: &Api,
    auth: &Authorized<CanSendBatch>,
    message: &IntegrationMessage,
) -> Result<(), Problem> {
    api.charge_rate_limit(
        &auth.key.hash,
        &auth.limit_headers,
        u32::try_from(message.to.len()).unwrap_or(u32::MAX).max(1),
    )
}

fn invalid_field_problem(problem: FieldProblem) -> Problem {
    Problem::invalid(vec![problem])
}

fn header_text(headers: &HeaderMap, name: &str) -> Option<String> {
    Some(headers.get(name)?.to_str().ok()?.to_owned())
}
