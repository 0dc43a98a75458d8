//! Dashboard endpoints for the whole installation: live overview, history, logs, reload and notes.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::extract::{Extension, RawQuery, Request, State};
use axum::response::IntoResponse;
use axum::response::sse::{Event, Sse};
use belfry_admin::Admin;
use belfry_admin::logs::LogKind;
use belfry_admin::rejections::RejectionGroup;
use belfry_admin::users::Session;
use belfry_api::problem::Problem;
use belfry_api::request::path::Id;
use belfry_api::state::SharedApi;
use belfry_request::object::request;
use futures::StreamExt;
use serde_json::{Value, json};

use crate::{AdminExtension, JsonResult};

const REJECTION_PAGE_SIZE: usize = 100;
const EVENT_INTERVAL: Duration = Duration::from_secs(2);
/// Number of events after which a stream ends. The browser then reconnects, so its session is checked again.
const EVENTS_PER_STREAM: u32 = 15;

request! {
    struct Annotation {
        why: Option<String> = text(300).required(),
    }

    /// It is a body, because what is searched for must not appear in a URL.
    struct LogSearch {
        find: Option<String> = text(255).required(),
        cursor: Option<String> = text(64),
    }
}

pub(crate) async fn stream_overview(State(api): State<SharedApi>, admin: AdminExtension) -> impl IntoResponse {
    let drain = api.deps.drain.clone();
    let events = futures::stream::iter(0..EVENTS_PER_STREAM).then(move |event_index| {
        let (api, admin) = (api.clone(), admin.clone());
        async move {
            // The first event is sent without delay.
            tokio::time::sleep(EVENT_INTERVAL * event_index.min(1)).await;
            Ok::<_, std::convert::Infallible>(
                Event::default().retry(EVENT_INTERVAL).data(overview_snapshot(&api, &admin).await.to_string()),
            )
        }
    });
    ([("x-accel-buffering", "no")], Sse::new(events.take_until(async move { drain.begun().await })))
}

async fn overview_snapshot(api: &SharedApi, admin: &Admin) -> Value {
    let (mut overview, policy, now) = (json!(admin.overview().await), (api.deps.policy)(), api.deps.clock.now());
    let providers = policy
        .routes
        .keys()
        .flat_map(|channel| policy.channel_providers(*channel).map(move |route| (&route.provider, channel)));
    let current_pauses = api.deps.pauses.active_pauses();
    let pauses = current_pauses
        .active_at(now)
        .map(|stored| &stored.pause)
        .map(|pause| json!({"what": pause.target.kind(), "name": pause.target.name(), "tenant": pause.tenant}));
    overview["now"] = json!(now);
    overview["store"] = json!(admin.deps.store);
    overview["providers"] = json!(BTreeMap::from_iter(providers));
    overview["stand_ins"] = policy
        .providers
        .keys()
        .map(|provider| (provider, crate::providers::fallback_providers(&policy, provider)))
        .collect();
    overview["backups"] = json!(policy.backups);
    overview["pauses"] = pauses.collect();
    overview["window_s"] = json!(policy.classes.values().map(|class| class.dedup_window.as_secs()).min());
    overview
}

/// Returns the counters of the last `minutes` minutes, with the chart annotations.
pub(crate) async fn history(State(api): State<SharedApi>, admin: AdminExtension, Id(minutes): Id<i64>) -> JsonResult {
    let mut body = json!(api.call_store("history", admin.history(minutes)).await?);
    body["marks"] = json!(api.call_store("history", admin.read_log(LogKind::Annotations, None)).await?.0);
    Ok(Json(body))
}

fn cursor_in(RawQuery(query): RawQuery) -> Option<String> {
    query?.strip_prefix("cursor=").map(str::to_owned)
}

/// Returns a page of the audit log.
pub(crate) async fn audit(State(api): State<SharedApi>, admin: AdminExtension, query: RawQuery) -> JsonResult {
    let cursor = cursor_in(query).and_then(|cursor| cursor.parse().ok());
    let (lines, next_key) = api.call_store("audit", admin.read_log(LogKind::Audit, cursor)).await?;
    Ok(Json(json!({"data": lines, "next_cursor": next_key.map(|key| key.to_string())})))
}

/// Returns a page of the audit entries about a recipient.
pub(crate) async fn search_audit(State(api): State<SharedApi>, admin: AdminExtension, request: Request) -> JsonResult {
    let (id, cursor) = api.parse_fields(request, |LogSearch { find, cursor }, _| Some((find?, cursor))).await?;
    let page = admin.find_audit_entries(&id, cursor.and_then(|cursor| cursor.parse().ok()));
    let (lines, next_key) = api.call_store("audit", page).await?;
    Ok(Json(json!({"data": lines, "next_cursor": next_key.map(|key| key.to_string())})))
}

async fn rejection_page(api: &SharedApi, admin: &Admin, label: Option<&str>, cursor: Option<String>) -> JsonResult {
    let groups = api.call_store("rejections", admin.list_rejections(label)).await?;
    let start: usize = cursor.and_then(|cursor| cursor.parse().ok()).unwrap_or(0);
    let to_row = |RejectionGroup { latest, first_at, count, .. }: &RejectionGroup| {
        let mut row = json!(latest);
        row["count"] = json!(count);
        row["first_at"] = json!(first_at);
        row
    };
    let rows = Vec::from_iter(groups.iter().skip(start).take(REJECTION_PAGE_SIZE).map(to_row));
    let next_cursor = Some(start + rows.len()).filter(|end| *end < groups.len()).map(|end| end.to_string());
    Ok(Json(json!({"data": rows, "next_cursor": next_cursor})))
}

pub(crate) async fn rejected_requests(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    query: RawQuery,
) -> JsonResult {
    rejection_page(&api, &admin, None, cursor_in(query)).await
}

/// Returns the rejections of the requests with an idempotency key or a reference.
pub(crate) async fn search_rejected_requests(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    request: Request,
) -> JsonResult {
    let (label, cursor) = api.parse_fields(request, |LogSearch { find, cursor }, _| Some((find?, cursor))).await?;
    rejection_page(&api, &admin, Some(&label), cursor).await
}

pub(crate) async fn reload(State(api): State<SharedApi>, admin: AdminExtension) -> Result<(), Problem> {
    api.call_store("reload", admin.request_reload()).await
}

/// Adds an operator's note to the chart annotations.
pub(crate) async fn add_note(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    request: Request,
) -> Result<(), Problem> {
    let text = api.parse_fields(request, |Annotation { why }, _| why).await?;
    api.call_store("audit", admin.write_log(LogKind::Annotations, &admin.new_log_line(&session.name, "note", &text)))
        .await
}
