//! Endpoints to pause and resume deliveries, and to list pauses with the number of deliveries each holds.

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use belfry_core::ports::api_keys::ApiKey;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::pauses::{PauseId, PauseRecord};
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_service::pauses::{NewPause, PauseWithCount, limit_reached_message};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::{ListProblems, PathIdProblems, PauseProblems, closed_sets};
use crate::key_format::LIVE_ENVIRONMENT;
use crate::names::{NameKind, unknown_name_warning};
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::state::{Api, SharedApi};
use crate::warnings::WarningHeaders;

/// A pause that spans more environments is not checked for a misspelt name, which takes a read in each.
const MAX_CHECKED_OWNERS: usize = 16;

/// A stored pause.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Pause)]
pub struct PauseView {
    /// Derived from the paused target and the tenant, so pausing the same thing again gives the same id.
    #[schema(pattern = "^pau_[0-9a-f]{24}$")]
    pub id: String,
    #[schema(value_type = closed_sets::PausedWhat)]
    pub what: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// The tenant whose deliveries are held. Absent if the pause applies to all tenants.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub tenant: Option<String>,
    #[schema(format = DateTime)]
    pub since: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub until: Option<String>,
    pub forced: bool,
    /// Classes that are still sent because the pause is not forced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub lets_through: Vec<String>,
    /// Public name of the API key that last set the pause.
    pub by: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub why: Option<String>,
}

/// A pause and the number of deliveries it holds.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = HoldingPause)]
pub struct PauseWithCountView {
    #[serde(flatten)]
    pub pause: PauseView,
    /// Due deliveries that this pause holds. A delivery held by several pauses is counted for each.
    pub held: u64,
    /// If true, `held` is a lower bound: only the first 10,000 waiting deliveries were checked, or as many as could be
    /// checked within a second.
    pub held_at_least: bool,
}

/// All pauses that the key can manage, oldest first.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Pauses)]
pub struct PauseList {
    #[schema(max_items = 256)]
    pub data: Vec<PauseWithCountView>,
}

impl PauseWithCountView {
    pub fn new(api: &Api, PauseWithCount { record, held_count, is_lower_bound }: PauseWithCount) -> Self {
        Self { pause: PauseView::new(api, record), held: held_count, held_at_least: is_lower_bound }
    }
}

impl PauseView {
    fn new(api: &Api, stored: PauseRecord) -> Self {
        let (id, lets_through) = (stored.id(), api.deps.pauses.exempt_classes_for(&stored.pause));
        let Pause { target, tenant, since, until, forced } = stored.pause;
        Self {
            id: id.to_string(),
            what: target.kind().into(),
            name: target.name().map(str::to_owned),
            tenant,
            since: rfc3339(since),
            until: until.map(rfc3339),
            forced,
            lets_through,
            by: stored.set_by,
            why: stored.reason,
        }
    }
}

/// Extracts a pause id from the path.
pub struct PausePath(PauseId);

impl FromRequestParts<SharedApi> for PausePath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let id = Path::<String>::from_request_parts(parts, api).await.ok().and_then(|Path(id)| id.parse().ok());
        let invalid_id = || FieldProblem::new("/path/id", "must be a pause id: pau_ followed by 24 hex digits");
        id.map(Self).ok_or_else(|| Problem::invalid(vec![invalid_id()]))
    }
}

/// Returns the tenant that a key may pause, or `None` for an operator key, which may pause all tenants.
fn tenant_scope(key: &ApiKey) -> Result<Option<&str>, Problem> {
    if key.is_operator {
        return Ok(None);
    }
    if key.environment == LIVE_ENVIRONMENT {
        return Ok(Some(&key.tenant));
    }
    let detail = "A pause applies to all environments, so it requires a `live` key of the tenant or an operator key.";
    Err(Problem::new(Code::Forbidden, detail))
}

/// Pause deliveries
///
/// Matching notifications are still accepted, but wait. The pause takes effect on this node before the response, and on
/// other nodes within a second or two. Provider calls in progress are not interrupted.
///
/// Safe to repeat: there is one pause per `what`, `name` and `tenant`, and the latest request sets its other fields.
/// Classes that are `pause_exempt` are still sent unless the pause is `forced`; pausing such a class by name without
/// `forced` is rejected. Requires an operator key, or a `live` key of the tenant, which holds only that tenant's
/// messages.
#[utoipa::path(
    post,
    path = "/v1/pauses",
    tag = "pauses",
    operation_id = "pause",
    request_body = NewPause,
    responses(
        (status = 200, description = "The pause already existed and was updated.", body = PauseView),
        (status = 201, description = "The pause was created.", body = PauseView),
        PauseProblems
    ),
    security(("key" = []))
)]
pub async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<(StatusCode, WarningHeaders, Json<PauseView>), Problem> {
    let tenant = tenant_scope(&auth.key)?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let new_pause = api.deps.pauses.parse(&parse_json(&body.bytes)?, tenant, &auth.key.id).map_err(Problem::invalid)?;
    let pause = new_pause.pause.clone();
    let saved = api.call_store("pause", api.deps.pauses.set_pause(new_pause, tenant)).await?;
    let saved = saved.ok_or_else(|| Problem::new(Code::TooManyPauses, limit_reached_message()))?;
    let status = if saved.is_new { StatusCode::CREATED } else { StatusCode::OK };
    // The pause is in effect even if its names cannot be checked.
    let unknown_noun = find_unknown_name(&api, &auth.caller.owner(), &pause).await.unwrap_or_default();
    Ok((status, WarningHeaders(unknown_name_warning(unknown_noun)), Json(PauseView::new(&api, saved.value))))
}

/// Returns what kind of name in the pause refers to nothing, if one does.
async fn find_unknown_name(api: &Api, caller: &Owner, pause: &Pause) -> Result<Option<&'static str>, Problem> {
    let named = match &pause.target {
        PauseTarget::Template(name) => Some((NameKind::Template, name)),
        PauseTarget::Workflow(name) => Some((NameKind::Workflow, name)),
        PauseTarget::Key(id) => {
            let is_known = api.deps.bootstrap_key.as_ref().is_some_and(|key| key.id == *id)
                || api.call_store("keys", api.deps.api_keys.find_key_by_id(id)).await?.is_some();
            return Ok((!is_known).then_some("API key"));
        }
        _ if pause.tenant.is_none() => return Ok(None),
        _ => None,
    };
    let key_owners = api.call_store("keys", api.deps.api_keys.list_owners()).await?;
    let mut owners = (api.deps.policy)().owners(key_owners.into_iter().chain([caller.clone()]));
    owners.retain(|(tenant, _)| pause.tenant.as_ref().is_none_or(|paused| paused == tenant));
    let Some((kind, name)) = named.filter(|_| (1..=MAX_CHECKED_OWNERS).contains(&owners.len())) else {
        return Ok(owners.is_empty().then_some("tenant"));
    };
    for (tenant, environment) in owners {
        let owner = api.call_store("keys", Owner { tenant, environment }.current(&api.platform.vault)).await?;
        if kind.exists(api, &owner, name).await? {
            return Ok(None);
        }
    }
    Ok(Some(kind.noun()))
}

/// List pauses
///
/// Lists the active pauses that the key can manage, with the number of deliveries each holds.
#[utoipa::path(
    get,
    path = "/v1/pauses",
    tag = "pauses",
    operation_id = "pauses",
    responses(
        (status = 200, description = "All active pauses that the key can manage.", body = PauseList),
        ListProblems
    ),
    security(("key" = []))
)]
pub async fn list(State(api): State<SharedApi>, auth: Authorized<CanAdmin>) -> Result<Json<PauseList>, Problem> {
    let pauses = api.call_store("pauses", api.deps.pauses.list(tenant_scope(&auth.key)?)).await?;
    Ok(Json(PauseList { data: pauses.into_iter().map(|counted| PauseWithCountView::new(&api, counted)).collect() }))
}

/// Resume deliveries
///
/// The deliveries that the pause held continue within seconds, unless another pause applies to them. Safe to repeat.
#[utoipa::path(
    delete,
    path = "/v1/pauses/{id}",
    tag = "pauses",
    operation_id = "resume",
    params(("id" = String, Path, pattern = "^pau_[0-9a-f]{24}$")),
    responses((status = 204, description = "The pause was lifted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanAdmin>,
    PausePath(id): PausePath,
) -> Result<StatusCode, Problem> {
    let tenant = tenant_scope(&auth.key)?;
    let stored = api.call_store("resume", api.deps.pauses.find(id, tenant)).await?;
    attempt.undo_only(&api, stored.map(|record| record.pause.since).as_slice()).await?;
    api.call_store("resume", api.deps.pauses.lift(id, tenant, &auth.key.id)).await?;
    Ok(StatusCode::NO_CONTENT)
}
