//! Endpoints for the caller's event sources.

pub(crate) mod route_test;

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::State;
use belfry_core::observe::flows::{FlowSide, UnroutedType};
use belfry_core::policy::event_routes::EventRoute;
use belfry_core::ports::deliveries::Owner;
use belfry_request::instant::rfc3339;
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::{ListProblems, ReadProblems};
use crate::problem::Problem;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanAdmin, CanRead};
use crate::request::path::Id;
use crate::state::SharedApi;

#[derive(Serialize, ToSchema)]
#[schema(as = EventSource)]
pub(crate) struct SourceView {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, required = false, nullable = false)]
    paused_since: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    paused_by: Option<String>,
    /// The number of events waiting to be consumed. Only a node with the `worker` role reports this field and
    /// `trouble`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    lag: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    trouble: Option<String>,
    /// The routes that apply to this source.
    routes: Vec<RouteView>,
    /// The number of events with each outcome, such as `accepted` or `unrouted`, that this node has read since it started.
    outcomes: BTreeMap<String, u64>,
    /// The latest 20 types for which this node found no route, newest first.
    unrouted_types: Vec<UnroutedTypeView>,
}

/// What a route matches and sends. Its `to` is not shown, because it can hold addresses.
#[derive(Serialize, ToSchema)]
#[schema(as = EventRoute)]
struct RouteView {
    name: String,
    /// `*` matches any text.
    event_type: String,
    /// The route's `if`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    condition: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    class: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    template: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    workflow: Option<String>,
    /// Whether the route cancels `workflow` instead of triggering it.
    cancel: bool,
}

impl RouteView {
    fn new(name: String, route: EventRoute) -> Self {
        Self {
            name,
            event_type: route.kind,
            condition: route.condition,
            class: Some(route.class).filter(|class| !class.is_empty()),
            template: Some(route.template).filter(|template| !template.is_empty()),
            workflow: route.workflow,
            cancel: route.cancel,
        }
    }
}

#[derive(Serialize, ToSchema)]
#[schema(as = UnroutedType)]
struct UnroutedTypeView {
    event_type: String,
    /// The routes for this type whose `if` was false. Empty if the type has no route.
    skipped_routes: Vec<String>,
    #[schema(format = DateTime)]
    last_seen_at: String,
}

impl From<UnroutedType> for UnroutedTypeView {
    fn from(UnroutedType { event_type, skipped_routes, last_seen_at }: UnroutedType) -> Self {
        Self { event_type, skipped_routes, last_seen_at: rfc3339(last_seen_at) }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct EventSourceList {
    data: Vec<SourceView>,
}

fn source_names(api: &SharedApi, owner: &Owner) -> Vec<String> {
    (api.deps.policy)()
        .sources
        .iter()
        .filter(|(_, source)| source.owner == owner.in_generation(0))
        .map(|(name, _)| name.clone())
        .collect()
}

async fn load_source_view(api: &SharedApi, owner: &Owner, name: String) -> Result<SourceView, Problem> {
    let pause = api.call_store("sources", api.features.events.source_pause(owner, &name)).await?;
    let (paused_since, paused_by) = pause.map(|source_pause| (rfc3339(source_pause.since), source_pause.by)).unzip();
    let flow_status = (api.deps.flows)().remove(&(FlowSide::Source, name.clone())).unwrap_or_default();
    let routes = (api.deps.policy)().sources.get(&name).map(|rules| rules.routes.clone()).unwrap_or_default();
    Ok(SourceView {
        name,
        paused_since,
        paused_by,
        lag: flow_status.stats.lag,
        trouble: flow_status.first_problem().cloned(),
        routes: routes.into_iter().map(|(name, route)| RouteView::new(name, route)).collect(),
        outcomes: flow_status.outcomes.into_iter().map(|(outcome, count)| (outcome.into(), count)).collect(),
        unrouted_types: flow_status.unrouted_types.into_iter().map(Into::into).collect(),
    })
}

/// List event sources
#[utoipa::path(
    get,
    path = "/v1/sources",
    tag = "sources",
    operation_id = "sources",
    responses((status = 200, description = "All event sources.", body = EventSourceList), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
) -> Result<Json<EventSourceList>, Problem> {
    let owner = auth.caller.owner();
    let data = futures::future::try_join_all(
        source_names(&api, &owner).into_iter().map(|name| load_source_view(&api, &owner, name)),
    )
    .await?;
    Ok(Json(EventSourceList { data }))
}

/// Pause a source
///
/// Takes effect on all nodes within two seconds. Idempotent. Requires a key with `admin`.
#[utoipa::path(
    post,
    path = "/v1/sources/{id}/pause",
    tag = "sources",
    operation_id = "pause_source",
    params(("id" = String, Path)),
    responses((status = 200, description = "The source's current state.", body = SourceView), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn pause(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(source_name): Id<String>,
) -> Result<Json<SourceView>, Problem> {
    let owner = Some(auth.caller.owner())
        .filter(|owner| source_names(&api, owner).contains(&source_name))
        .ok_or_else(Problem::not_found)?;
    api.call_store("sources", api.features.events.pause_source(&owner, &source_name, &auth.caller.key_id)).await?;
    load_source_view(&api, &owner, source_name).await.map(Json)
}

/// Resume a source
///
/// Takes effect on all nodes within two seconds. Idempotent. Requires a key with `admin`.
#[utoipa::path(
    post,
    path = "/v1/sources/{id}/resume",
    tag = "sources",
    operation_id = "resume_source",
    params(("id" = String, Path)),
    responses((status = 200, description = "The source's current state.", body = SourceView), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn resume(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanAdmin>,
    Id(source_name): Id<String>,
) -> Result<Json<SourceView>, Problem> {
    let owner = Some(auth.caller.owner())
        .filter(|owner| source_names(&api, owner).contains(&source_name))
        .ok_or_else(Problem::not_found)?;
    if attempt.has_key() {
        let pause = api.call_store("sources", api.features.events.source_pause(&owner, &source_name)).await?;
        attempt.undo_only(&api, pause.map(|pause| pause.since).as_slice()).await?;
    }
    api.call_store("sources", api.features.events.resume_source(&owner, &source_name)).await?;
    load_source_view(&api, &owner, source_name).await.map(Json)
}
