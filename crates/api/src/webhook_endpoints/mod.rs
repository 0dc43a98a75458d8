//! API for registered webhook endpoints.

mod credentials;
mod request;
pub mod view;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::endpoints::EndpointStore;
use belfry_domain::endpoint::{Endpoint, EndpointHealth};
use belfry_domain::{Key, UnixMs};
use belfry_request::address::parse_endpoint_name;
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_service::webhook_endpoints::{LastFailure, PutEndpointResult, RotateKeyResult, SigningKeySpec};

use self::request::{NewEndpoint, Replay, Rotation};
use self::view::{EndpointPage, EndpointSecret, EndpointView, Replayed};
use crate::annotations::{
    BodyProblems, EndpointProblems, Identifier, ListProblems, PathIdLookupProblems, PathIdProblems,
};
use crate::paging::{NOT_FROM_RESPONSE, NextPage, Page, Pager};
use crate::problem::{Code, Problem};
use crate::recipients::RecipientPath;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::headers::{KeyHeader, idempotency_key};
use crate::request::query;
use crate::state::SharedApi;

/// The page size is fixed: the route does not accept `limit`.
type EndpointPager = Pager<Key, 100, 100>;

/// Loads the endpoint, or fails with 404.
async fn require_endpoint(api: &SharedApi, caller: &Caller, id: &str) -> Result<Endpoint, Problem> {
    api.call_store("endpoint", api.features.webhook_endpoints.get_endpoint(&caller.owner(), id))
        .await?
        .ok_or_else(Problem::not_found)
}

/// Register an endpoint
///
/// Send to it with `"to": {"webhook": "endpoint:<id>"}`. If the `url` changes, the endpoint's key stays the same, and
/// deliveries accepted earlier are parked until a replay. `auth` and `headers` are stored encrypted and never returned;
/// if omitted they are kept, but they must be given again when the `url` changes. Safe to repeat.
#[utoipa::path(
    put,
    path = "/v1/endpoints/{id}",
    tag = "endpoints",
    operation_id = "put_endpoint",
    params(("id" = Identifier, Path)),
    request_body = NewEndpoint,
    responses(
        (status = 200, description = "The endpoint was updated.", body = EndpointSecret),
        (status = 201, description = "The endpoint was created.", body = EndpointSecret),
        BodyProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<(StatusCode, Json<EndpointSecret>), Problem> {
    let spec = api.parse_fields(request, |endpoint: NewEndpoint, problems| endpoint.validate(&api, problems)).await?;
    parse_endpoint_name(&id).map_err(|detail| Problem::invalid(vec![FieldProblem::new("/path/id", detail)]))?;
    let (status, endpoint) =
        match api.call_store("endpoint", api.features.webhook_endpoints.put(&auth.caller.owner(), &id, &spec)).await? {
            PutEndpointResult::Created(endpoint) => (StatusCode::CREATED, endpoint),
            PutEndpointResult::Updated(endpoint) => (StatusCode::OK, endpoint),
            PutEndpointResult::InvalidCredentials(error) => {
                return Err(Problem::invalid(vec![credentials::to_problem(error)]));
            }
            PutEndpointResult::KeyMismatch => {
                let pointer = if matches!(spec.key, SigningKeySpec::Provided(_)) { "/secret" } else { "/signing" };
                return Err(Problem::invalid(vec![FieldProblem::new(
                    pointer,
                    "does not match the endpoint's current key; omit it, or rotate the key",
                )]));
            }
        };
    Ok((status, Json(EndpointSecret::new(endpoint, api.deps.clock.now()))))
}

/// Get an endpoint's status
#[utoipa::path(
    get,
    path = "/v1/endpoints/{id}",
    tag = "endpoints",
    operation_id = "endpoint",
    params(("id" = Identifier, Path)),
    responses(
        (status = 200, description = "The endpoint's current status.", body = EndpointView),
        PathIdLookupProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    RecipientPath(id): RecipientPath,
) -> Result<Json<EndpointView>, Problem> {
    let endpoint = require_endpoint(&api, &auth.caller, &id).await?;
    let failure =
        api.call_store("endpoint", api.features.webhook_endpoints.last_failure(&auth.caller.owner(), &id)).await?;
    // Showing the receiver's response body requires the `send` permission, because error pages may quote the URL and
    // the request.
    let may_see_response = auth.key.permissions.contains(&KeyPermission::Send);
    let last_failure = failure
        .map(|failure| LastFailure { response: failure.response.filter(|_| may_see_response), ..failure }.into());
    Ok(Json(EndpointView { last_failure, ..EndpointView::new(&endpoint, api.deps.clock.now()) }))
}

/// List endpoints
///
/// Returns 100 per page, in a stable order.
#[utoipa::path(
    get,
    path = "/v1/endpoints",
    tag = "endpoints",
    operation_id = "endpoints",
    params(("cursor" = Option<String>, Query)),
    responses((status = 200, description = "A page of endpoints.", body = EndpointPage), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    uri: Uri,
) -> Result<Json<EndpointPage>, Problem> {
    let Pager { after, limit } = EndpointPager::from_uri(&uri, NOT_FROM_RESPONSE, |text| text.parse().ok())?;
    let (endpoints, next_page_start) =
        api.call_store("endpoint", api.features.webhook_endpoints.list(&auth.caller.owner(), after, limit)).await?;
    let views = endpoints.iter().map(|endpoint| EndpointView::new(endpoint, api.deps.clock.now()));
    Ok(Json(Page::new(views, next_page_start.map(|key| key.to_string()))))
}

/// Remove an endpoint
///
/// Its pending deliveries end as `suppressed` when they are next due. Safe to repeat.
#[utoipa::path(
    delete,
    path = "/v1/endpoints/{id}",
    tag = "endpoints",
    operation_id = "remove_endpoint",
    params(("id" = Identifier, Path)),
    responses((status = 204, description = "The endpoint was removed or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
) -> Result<StatusCode, Problem> {
    api.call_store("endpoint", api.features.webhook_endpoints.remove(&auth.caller.owner(), &id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Get an endpoint's URL and key
#[utoipa::path(
    get,
    path = "/v1/endpoints/{id}/secret",
    tag = "endpoints",
    operation_id = "endpoint_secret",
    params(("id" = Identifier, Path)),
    responses(
        (status = 200, description = "The endpoint, with its URL and current key.", body = EndpointSecret),
        PathIdLookupProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn read_secret(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
) -> Result<Json<EndpointSecret>, Problem> {
    Ok(Json(EndpointSecret::new(require_endpoint(&api, &auth.caller, &id).await?, api.deps.clock.now())))
}

/// Rotate an endpoint's key
///
/// During `overlap`, each webhook carries one signature for each active key, up to four.
#[utoipa::path(
    post,
    path = "/v1/endpoints/{id}/rotate",
    tag = "endpoints",
    operation_id = "rotate_endpoint",
    params(
        ("id" = Identifier, Path),
        KeyHeader
    ),
    request_body = Option<Rotation>,
    responses(
        (status = 200, description = "The endpoint, with its newest key.", body = EndpointSecret),
        EndpointProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn rotate(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<Json<EndpointSecret>, Problem> {
    let request_key = idempotency_key(request.headers())?;
    let (new_key, overlap) = api.parse_fields(request, Rotation::validate).await?;
    match api
        .call_store(
            "endpoint",
            api.features.webhook_endpoints.rotate_key(&auth.caller, &id, &request_key, &new_key, overlap),
        )
        .await?
    {
        RotateKeyResult::Done(endpoint) => Ok(Json(EndpointSecret::new(*endpoint, api.deps.clock.now()))),
        RotateKeyResult::KeyReused => {
            Err(Problem::new(Code::KeyReused, "This idempotency key was already used for a different rotation."))
        }
        RotateKeyResult::NotFound => Err(Problem::not_found()),
    }
}

async fn update_health(
    api: &SharedApi,
    caller: &Caller,
    id: &str,
    transition: fn(EndpointHealth, UnixMs) -> EndpointHealth,
) -> Result<Json<EndpointView>, Problem> {
    let endpoint = api
        .call_store("endpoint", api.features.webhook_endpoints.update_health(&caller.owner(), id, transition))
        .await?;
    Ok(Json(EndpointView::new(&endpoint.ok_or_else(Problem::not_found)?, api.deps.clock.now())))
}

/// Enable an endpoint
///
/// Parked deliveries stay parked until a replay. Safe to repeat.
#[utoipa::path(
    post,
    path = "/v1/endpoints/{id}/enable",
    tag = "endpoints",
    operation_id = "enable_endpoint",
    params(("id" = Identifier, Path)),
    responses(
        (status = 200, description = "The endpoint's current status.", body = EndpointView),
        PathIdLookupProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn enable(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
) -> Result<Json<EndpointView>, Problem> {
    let health = require_endpoint(&api, &auth.caller, &id).await?.health;
    attempt.undo_only(&api, health.disabled.map(|(_, since)| since).as_slice()).await?;
    update_health(&api, &auth.caller, &id, EndpointHealth::enabled).await
}

/// Disable an endpoint
///
/// Its pending deliveries are parked when they are next due. Safe to repeat.
#[utoipa::path(
    post,
    path = "/v1/endpoints/{id}/disable",
    tag = "endpoints",
    operation_id = "disable_endpoint",
    params(("id" = Identifier, Path)),
    responses(
        (status = 200, description = "The endpoint's current status.", body = EndpointView),
        PathIdLookupProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn disable(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
) -> Result<Json<EndpointView>, Problem> {
    update_health(&api, &auth.caller, &id, EndpointHealth::disabled_manually).await
}

/// Replay an endpoint's missed webhooks
///
/// Redrives the endpoint's parked and failed deliveries, to its current URL and with the same `webhook-id`. While
/// `has_more` is true, call again with the cursor and the same idempotency key: with one key, nothing is requeued
/// twice.
#[utoipa::path(
    post,
    path = "/v1/endpoints/{id}/replay",
    tag = "endpoints",
    operation_id = "replay_endpoint",
    params(
        ("id" = Identifier, Path),
        KeyHeader
    ),
    request_body = Option<Replay>,
    responses((status = 200, description = "The replay's progress.", body = Replayed), EndpointProblems),
    security(("key" = []))
)]
pub(crate) async fn replay(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<Json<Replayed>, Problem> {
    let request_key = idempotency_key(request.headers())?;
    let after = api.parse_fields(request, |Replay { cursor }, _| Some(cursor)).await?;
    let endpoint = require_endpoint(&api, &auth.caller, &id).await?;
    if endpoint.health.disabled.is_some() {
        return Err(Problem::new(Code::InvalidState, "The endpoint is disabled: enable it first."));
    }
    let result = api
        .call_store("apply", api.features.webhook_endpoints.replay(&auth.caller, &endpoint, &request_key, after))
        .await?;
    Ok(Json(Replayed {
        replayed: result.delivery_count,
        next: NextPage::new(result.next_cursor.map(query::encode_cursor)),
    }))
}
