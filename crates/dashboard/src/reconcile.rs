//! Reconciliation endpoints for the dashboard and for `belfry reconcile`. A reconciliation compares against a
//! provider's log, which covers all tenants, so the command needs an operator key.

use axum::Json;
use axum::extract::{RawQuery, Request, State};
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanAdmin};
use belfry_api::request::body::MAX_BODY_BYTES;
use belfry_api::state::SharedApi;
use belfry_domain::UnixMs;
use belfry_maintenance::reconcile::compare::IntentSource as _;
use belfry_maintenance::reconcile::store::ReconcileStore;
use belfry_maintenance::reconcile::{ReconcileReport, TimeRange, to_timestamp};
use belfry_request::fields::Problems;
use belfry_request::object::request;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::{AdminExtension, JsonResult};

request! {
    struct Period {
        from: Option<UnixMs> = timestamp(),
        until: Option<UnixMs> = timestamp(),
    }
}

/// Checks for an operator key and returns the reconciliation store. A session's key counts as an operator key on the
/// routes that [`crate::permissions`] allows.
fn authorize_reconcile_store(
    api: &SharedApi,
    admin: &AdminExtension,
    auth: &Authorized<CanAdmin>,
) -> Result<ReconcileStore, Problem> {
    if !auth.key.is_operator {
        let detail = "Reconciliation covers the whole installation and requires an operator key: the first key, or the one \
             in BELFRY_BOOTSTRAP_KEY.";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    Ok(ReconcileStore {
        deliveries: api.deps.deliveries.clone(),
        api_keys: api.deps.api_keys.clone(),
        vault: admin.deps.vault.clone(),
        policy: api.deps.policy.clone(),
        clock: api.deps.clock.clone(),
    })
}

async fn parse_body<T: DeserializeOwned>(api: &SharedApi, request: Request) -> Result<T, Problem> {
    let detail = "The body does not match what this server's version of `belfry reconcile` sends.";
    serde_json::from_slice(&api.json_body(request, MAX_BODY_BYTES).await?.bytes)
        .map_err(|_| Problem::new(Code::InvalidJson, detail))
}

pub(crate) async fn list_reports(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanAdmin>,
    RawQuery(query): RawQuery,
) -> JsonResult {
    let reconcile_store = authorize_reconcile_store(&api, &admin, &auth)?;
    let after = query.and_then(|query| query.strip_prefix("cursor=")?.parse().ok());
    // Read the open runs first: a run that finishes between the two reads is then shown twice instead of being missed.
    let open_runs = api.call_store("reconcile", reconcile_store.open_runs()).await?;
    let (reports, next_cursor) = api.call_store("reconcile", reconcile_store.list_reports(after)).await?;
    Ok(Json(json!({"open": open_runs, "data": reports, "next_cursor": next_cursor})))
}

pub(crate) async fn request_run(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<(), Problem> {
    let now = api.deps.clock.now();
    let parse = |Period { from, until }, problems: &mut Problems| {
        let until = until.map_or(now, |time| time.min(now));
        if from.is_none_or(|from| from >= until) {
            problems.add("/from", "must be a time before until, and before now");
        }
        Some(TimeRange::new(from?, until))
    };
    let (reconcile_store, period) =
        (authorize_reconcile_store(&api, &admin, &auth)?, api.parse_fields(request, parse).await?);
    let is_queued = api.call_store("reconcile", reconcile_store.request_run(period, &auth.caller.key_id)).await?;
    let detail = "Too many reconciliation runs are waiting. Check that a node has the scheduler role.";
    is_queued.then_some(()).ok_or_else(|| Problem::new(Code::InvalidState, detail))
}

pub(crate) async fn read_scope(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanAdmin>,
) -> JsonResult {
    let reconcile_store = authorize_reconcile_store(&api, &admin, &auth)?;
    Ok(Json(json!(api.call_store("reconcile", reconcile_store.scope()).await?)))
}

pub(crate) async fn list_intents(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> JsonResult {
    let (reconcile_store, page_request) =
        (authorize_reconcile_store(&api, &admin, &auth)?, parse_body(&api, request).await?);
    Ok(Json(json!(api.call_store("search", reconcile_store.fetch_page(&page_request)).await?)))
}

pub(crate) async fn save_report(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> JsonResult {
    let (reconcile_store, report) =
        (authorize_reconcile_store(&api, &admin, &auth)?, parse_body::<ReconcileReport>(&api, request).await?);
    // Clamp to now: a report dated in the future would stay at the top of the list.
    let requested_at = report.requested_at.min(to_timestamp(api.deps.clock.now()));
    let report = ReconcileReport { requested_by: auth.caller.key_id.clone(), requested_at, ..report };
    Ok(Json(json!({"id": api.call_store("reconcile", reconcile_store.save_report(&report)).await?})))
}
