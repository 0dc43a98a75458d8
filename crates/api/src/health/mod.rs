//! Operational endpoints: liveness, readiness and metrics.

use std::borrow::Cow;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use belfry_core::history_mark::HistoryMark;
use belfry_core::history_status::HistoryStatus;
use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::observe::flows::{FlowSide, FlowStatus};
use belfry_core::ports::pauses::PauseRecord;
use belfry_core::ports::provider::UpstreamService;
use belfry_core::steady_clock::describe_clock_step;
use belfry_domain::plural;
use belfry_request::instant::rfc3339;
use belfry_service::pauses::describe_pause_target;
use futures::FutureExt as _;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::{MetricsProblems, OpsProblems};
use crate::problem::{Code, Problem};
use crate::request::auth::{self, CanRead};
use crate::state::SharedApi;
use crate::state::hold_cache::current_hold_time;

/// Maximum number of pauses that are listed individually.
const MAX_LISTED_PAUSES: usize = 8;

#[derive(Debug, Serialize, ToSchema)]
pub struct Alive {
    pub alive: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Readiness {
    pub ready: bool,
    /// Present with `?verbose`, and while the server is waiting for its store at startup.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub checks: Option<Vec<Check>>,
    /// With `?verbose`: what a crash of the store can lose.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub durability: Option<String>,
    /// With `?verbose`: this node's roles (`api`, `worker`, `scheduler`). Other nodes perform the remaining roles.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub roles: Option<Vec<String>>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Check {
    pub name: String,
    pub ok: bool,
    #[schema(value_type = String)]
    pub detail: Cow<'static, str>,
    pub took_ms: u64,
}

/// Check liveness
///
/// Checks nothing outside the process.
#[utoipa::path(get, path = "/livez", tag = "operations", operation_id = "livez",
    responses((status = 200, description = "The server is running.", body = Alive), OpsProblems))]
pub async fn livez() -> Json<Alive> {
    Json(Alive { alive: true })
}

/// Check readiness
///
/// Writes and reads a probe in the store. The server is not ready while it is draining, or while it is waiting for its
/// store at startup; `checks` then says what it is waiting for and since when. It stays ready if only some parts of the
/// store are unavailable (`store_parts`), if circuits of this node's providers are open (`circuit`), if a provider
/// refuses a sender that requests chose (`sender`), if something is paused (`pause`), or if an event
/// `source` or `sink` or the `history` database is unavailable.
#[utoipa::path(get, path = "/readyz", tag = "operations", operation_id = "readyz",
    params(("verbose" = Option<String>, Query, description = "If present, the response lists the checks performed.")),
    responses(
        (status = 200, description = "The server is ready to receive requests.", body = Readiness),
        (status = 503, description = "The server is not ready. Do not route requests to it.", body = Readiness),
        OpsProblems
    ))]
pub async fn readyz(State(api): State<SharedApi>, uri: Uri) -> Response {
    let draining = api.deps.drain.has_begun();
    let started_at = api.deps.clock.monotonic();
    let probe_result =
        if draining { Ok(Vec::new()) } else { api.call_store_raw("probe", api.deps.deliveries.probe()).await };
    let store_ok = probe_result.is_ok();
    let partial_outage_check = probe_result.as_deref().ok().and_then(store_parts_check);
    let elapsed = api.deps.clock.monotonic().saturating_sub(started_at);
    let ready = store_ok && !draining;
    let verbose =
        uri.query().is_some_and(|query| query.split('&').any(|pair| pair.split('=').next() == Some("verbose")));
    // Deliveries on hold after a restore from backup are only reported; they do not affect readiness.
    let restored_at = if verbose && store_ok { current_hold_time(&api).await } else { None };
    let restore_check = restored_at.map(|_| Check {
        name: "restore".into(),
        ok: true,
        detail: "deliveries that were due before the store was restored are on hold: see belfry restored".into(),
        took_ms: 0,
    });
    let mut checks = vec![
        Check {
            name: "draining".into(),
            ok: !draining,
            detail: if draining { "the server is stopping" } else { "the server is accepting requests" }.into(),
            took_ms: 0,
        },
        Check {
            name: "store".into(),
            ok: store_ok && !draining,
            detail: match probe_result {
                Ok(_) if draining => "not checked: the server is stopping".into(),
                Ok(_) => "a probe was written and read".into(),
                Err(error) => error.to_string().into(),
            },
            took_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
        },
    ];
    checks.extend(partial_outage_check);
    checks.extend(restore_check);
    if verbose && store_ok && !draining {
        checks.extend(workers_check(&api).await);
        checks.extend(configuration_check(&api).await);
        checks.extend(history_loss_check(&api).await);
        checks.extend(keys_check(&api).await);
    }
    if verbose {
        checks.extend(api.deps.deliveries.history_status().map(history_check));
        checks.extend(clock_check(&api));
        checks.extend(pause_checks(&api));
        checks.extend((api.deps.flows)().iter().map(flow_check));
        checks.extend((api.deps.circuits)().iter().map(circuit_check));
    }
    let readiness = Readiness {
        ready,
        checks: verbose.then_some(checks),
        durability: verbose.then(|| api.deps.durability.clone()),
        roles: verbose.then(|| api.deps.roles.iter().map(ToString::to_string).collect()),
    };
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, Json(readiness)).into_response()
}

/// Reports a partial outage. It does not affect readiness: only requests that need an unavailable part get a 503.
fn store_parts_check(unavailable_parts: &[String]) -> Option<Check> {
    let detail = unavailable_parts.join("; ").into();
    (!unavailable_parts.is_empty()).then_some(Check { name: "store_parts".into(), ok: false, detail, took_ms: 0 })
}

/// Reports the history database. Readiness is unaffected, because accepting and sending do not need that database.
fn history_check(status: HistoryStatus) -> Check {
    let (ok, detail): (bool, Cow<'static, str>) = match status {
        HistoryStatus::Unchecked => (true, "the history database has not been checked yet".into()),
        HistoryStatus::Available => (true, "the history database is available".into()),
        HistoryStatus::Suspect => (false, "a call to the history database failed or was slow".into()),
        HistoryStatus::Unusable { reason } => (false, reason.to_string().into()),
    };
    Check { name: "history".into(), ok, detail, took_ms: 0 }
}

/// Reports that the history database has recently lost writes.
async fn history_loss_check(api: &SharedApi) -> Option<Check> {
    api.deps.deliveries.history_status()?;
    let loss = api.call_store("probe", HistoryMark::recent_loss(&api.platform.vault)).await.ok()??;
    Some(Check { name: "history_writes".into(), ok: false, detail: loss.describe().into(), took_ms: 0 })
}

/// Reports the API keys that expire soon.
async fn keys_check(api: &SharedApi) -> Option<Check> {
    let warning = api.call_store("list", api.key_expiries.warning().map(Ok)).await.ok()??;
    Some(Check { name: "api_keys".into(), ok: false, detail: warning.into(), took_ms: 0 })
}

fn clock_check(api: &SharedApi) -> Option<Check> {
    let detail = describe_clock_step(api.deps.clock.ignored_step_ms()?);
    Some(Check { name: "clock".into(), ok: false, detail: detail.into(), took_ms: 0 })
}

/// Reports the number of workers. Without workers nothing is sent, but the node stays ready, because accepted
/// notifications are sent later.
async fn workers_check(api: &SharedApi) -> Option<Check> {
    let worker_count = api.call_store("workers", (api.deps.count_workers)()).await.ok()??;
    let detail = match worker_count {
        0 => "no worker is running: nothing is being sent".into(),
        1 => "1 worker is running".into(),
        count => format!("{count} workers are running").into(),
    };
    Some(Check { name: "workers".into(), ok: worker_count > 0, detail, took_ms: 0 })
}

/// Reports that the nodes' configurations differ. That is normal during a rollout, so the node stays ready.
async fn configuration_check(api: &SharedApi) -> Option<Check> {
    let sections = api.platform.rollout.status().await.ok()?.differing_sections;
    let detail = format!("the nodes' configurations differ in: {}", sections.join(", ")).into();
    (!sections.is_empty()).then(|| Check { name: "configuration".into(), ok: false, detail, took_ms: 0 })
}

/// Reports the pauses that this node knows of, without tenant or group names, which are not public. Pauses do not
/// affect readiness, because accepted notifications simply wait.
fn pause_checks(api: &SharedApi) -> Vec<Check> {
    let (current_pauses, now) = (api.deps.pauses.active_pauses(), api.deps.clock.now());
    let mut active_pauses: Vec<&PauseRecord> = current_pauses.active_at(now).collect();
    active_pauses.sort_by_key(|stored| stored.pause.since);
    let pause_check = |detail: String| Check { name: "pause".into(), ok: true, detail: detail.into(), took_ms: 0 };
    let to_check = |PauseRecord { pause, .. }: &PauseRecord| {
        let tenant_note = if pause.tenant.is_some() { " of one tenant" } else { "" };
        let until = pause.until.map(|until| format!(" until {}", rfc3339(until))).unwrap_or_default();
        let forced_note = if pause.forced { ", forced" } else { "" };
        let (target, since) = (describe_pause_target(&pause.target, false), rfc3339(pause.since));
        pause_check(format!("{target}{tenant_note} has been paused since {since}{until}{forced_note}"))
    };
    let omitted_count = active_pauses.len().saturating_sub(MAX_LISTED_PAUSES);
    let omitted_text = plural(omitted_count, "more pause is", "more pauses are");
    let summary = (omitted_count > 0).then(|| pause_check(format!("{omitted_text} active: see belfry pauses list")));
    active_pauses.into_iter().take(MAX_LISTED_PAUSES).map(to_check).chain(summary).collect()
}

/// Reports the lag and any error of an event source or sink.
fn flow_check(((side, name), flow_status): (&(FlowSide, String), &FlowStatus)) -> Check {
    let lag = flow_status.stats.lag.map_or("lag unknown".into(), |lag| format!("lag {lag}"));
    let (paused_note, failure) = (
        if flow_status.paused { ", paused" } else { "" },
        flow_status.first_problem().map(|reason| format!(": {reason}")),
    );
    Check {
        name: side.name().into(),
        ok: failure.is_none(),
        detail: format!("{name}: {lag}{paused_note}{}", failure.unwrap_or_default()).into(),
        took_ms: 0,
    }
}

/// Reports an open circuit breaker. The provider's messages wait or fail over, but the node stays ready.
fn circuit_check(circuit: &OpenCircuit) -> Check {
    let (name, service_note) = match circuit.service {
        Some(UpstreamService::REQUEST_SENDER) => ("sender", " from a sender that requests chose".to_owned()),
        Some(service) => ("circuit", format!(" to {service}")),
        None => ("circuit", String::new()),
    };
    let (provider, since, hint, cause) =
        (&circuit.provider, rfc3339(circuit.since), circuit.reason.hint(), circuit.cause.name());
    let detail = format!("{provider}{service_note}: circuit open since {since}: {hint} ({cause})");
    Check { name: name.into(), ok: false, detail: detail.into(), took_ms: 0 }
}

/// Get metrics
///
/// In OpenMetrics text format. Label values come from fixed sets only. A request that came through a proxy, as
/// `X-Forwarded-For` or `Forwarded` shows, needs a key of the tenant `default` with the `read` permission.
#[utoipa::path(get, path = "/metrics", tag = "operations", operation_id = "metrics",
    responses(
        (status = 200, description = "All metrics.", body = String, content_type = "application/openmetrics-text"),
        MetricsProblems
    ),
    security((), ("key" = []))
)]
pub async fn metrics(State(api): State<SharedApi>, request: Request) -> Result<Response, Problem> {
    let (mut parts, _) = request.into_parts();
    if is_forwarded(&parts.headers) && auth::with::<CanRead>(&mut parts, &api).await?.tenant != "default" {
        return Err(Problem::new(Code::Forbidden, "Metrics cover all tenants, so they need a key of `default`."));
    }
    Ok(metrics_response((api.deps.render_metrics)()))
}

/// A proxy may be open to the internet, whereas Prometheus connects to each node directly.
pub(super) fn is_forwarded(headers: &HeaderMap) -> bool {
    headers.contains_key("x-forwarded-for") || headers.contains_key(header::FORWARDED)
}

pub(super) fn metrics_response(text: String) -> Response {
    let content_type = [(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")];
    (content_type, text).into_response()
}
