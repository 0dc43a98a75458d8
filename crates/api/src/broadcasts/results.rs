//! What became of a broadcast's notifications.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use belfry_admin::outcomes::TimeRange;
use belfry_admin::outcomes::funnels::FunnelQuery;
use belfry_core::observe::funnels::Funnel;
use belfry_domain::BroadcastId;
use belfry_service::broadcasts::results::BroadcastResults;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::ReadProblems;
use crate::paging::{CURSOR_PARAMETER, NOT_FROM_ENDPOINT, NextPage};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanReadOrSend};
use crate::request::path::Id;
use crate::request::query::{QueryParams, decode_cursor, encode_cursor};
use crate::state::SharedApi;

/// The numbers of notifications on one page. Each counts once, by the best result among its channels.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = BroadcastResults)]
pub struct ResultsView {
    /// A provider or the inbox took it, and no bounce is known.
    pub sent: u64,
    /// Queued, scheduled, deferred or being sent. Rows that the broadcast has not reached are in its `progress.left`.
    pub waiting: u64,
    /// Failed, expired, bounced, or not sent because of a blocked address or a cap. Once the broadcast is done, the
    /// first page also counts the rows of its file that could not be read.
    pub missed: u64,
    /// It may have arrived.
    pub unknown: u64,
    /// Cancelled or replaced, or the recipient has opted out.
    pub not_wanted: u64,
    /// The `group` by which a search finds these notifications.
    pub group: String,
    /// Their category, or else their class. Absent if the page is empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub category: Option<String>,
    /// Only on the first page, and only if more follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub totals: Option<TotalsView>,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

/// The whole broadcast, from the counters of the last 90 days. They count each channel of a notification, and lack the
/// last seconds of a node that was killed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = BroadcastTotals)]
pub struct TotalsView {
    /// A provider or the inbox took it. It may have bounced since.
    pub sent: u64,
    /// Confirmed by a receipt or by what the recipient did, and not bounced later.
    pub delivered: u64,
}

/// Count a broadcast's results
///
/// Counts up to 2,000 notifications at a time, newest first, for as long as their records are retained. Continue with
/// `next_cursor`, and add up the pages. Broadcasts that use the same `group` at the same time are counted together.
#[utoipa::path(
    get,
    path = "/v1/broadcasts/{id}/results",
    tag = "broadcasts",
    operation_id = "broadcast_results",
    params(
        ("id" = String, Path, description = "The broadcast ID (`brc_…`)."),
        ("cursor" = Option<String>, Query, min_length = 1, max_length = 64, description = "The `next_cursor` of the previous page.")
    ),
    responses((status = 200, description = "The counts of one page.", body = ResultsView), ReadProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    Id(id): Id<BroadcastId>,
    uri: Uri,
) -> Result<Json<ResultsView>, Problem> {
    let mut params = QueryParams::from_uri(&uri, CURSOR_PARAMETER);
    let after = params.parsed("cursor", NOT_FROM_ENDPOINT, decode_cursor);
    params.finish()?;
    let broadcast = api.call_store("broadcast", api.deps.broadcasts.find(&auth.caller.owner(), id)).await?;
    let broadcast = broadcast.ok_or_else(Problem::not_found)?;
    let BroadcastResults { sent, waiting, missed, unknown, not_wanted, group, category, next_cursor } =
        api.call_store("search", api.deps.broadcasts.results(&broadcast, after)).await?;
    let mut totals = None;
    if after.is_none() && next_cursor.is_some() {
        let broadcast_group = Some(group.clone());
        let query = FunnelQuery { range: TimeRange::ALL, workflow: None, step: None, template: None, broadcast_group };
        let owner = auth.caller.owner();
        let report = api.call_store("history", query.run(&api.platform.vault, &owner, api.deps.clock.now())).await?;
        // The buckets before the broadcast belong to others that used its group.
        let skipped_count = usize::try_from((broadcast.created_at.0 - report.from.0) / report.step_ms).unwrap_or(0);
        let sum = |count: fn(&Funnel) -> u64| report.series.iter().skip(skipped_count).map(count).sum();
        totals = Some(TotalsView { sent: sum(|day| day.sent), delivered: sum(|day| day.delivered) });
    }
    let next = NextPage::new(next_cursor.map(encode_cursor));
    Ok(Json(ResultsView { sent, waiting, missed, unknown, not_wanted, group, category, totals, next }))
}
