//! Bulk cancellation by filter, for example to stop a campaign.

use axum::Json;
use axum::extract::{Request, State};
use belfry_core::ports::search::SearchQuery;
use belfry_request::caller::Caller;
use belfry_request::fields::Problems;
use belfry_request::json::Node;
use belfry_request::object::{Field, RequestObject as _, members, request};
use belfry_service::deliveries::cancel::CancelPageSummary;
use belfry_workflows::Cursor;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::filters::{self, Filter};
use crate::openapi::BodyProblems;
use crate::openapi::closed_sets::json_name;
use crate::paging::NextPage;
use crate::problem::Problem;
use crate::repeats::Attempt;
use crate::request::auth::{Authorized, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::query::encode_cursor;
use crate::state::{Api, SharedApi};

/// Maximum notifications per call. The caller continues with a cursor.
const PAGE_SIZE: u16 = 100;
/// Prefix of a cursor that points into a workflow's triggers, which are cancelled before its notifications.
const TRIGGER_CURSOR_PREFIX: &str = "triggers.";
/// Human-readable explanation of why resending a corrected campaign needs new idempotency keys. Programs should use
/// [`CorrectedRunCode`].
const NEEDS_NEW_KEYS_MESSAGE: &str = "Cancelled notifications are still deduplicated: a request with the same Idempotency-Key, or the same class \
     and unique, returns the original response and sends nothing. A corrected run needs new keys.";

request! {
    struct NewCancellation {
        filter: Option<Filter> = nested::<Filter>().doc_required(),
        /// Only count what would be cancelled.
        dry_run: Field<bool> = boolean(),
        /// The reason, recorded in the timelines. Required unless `dry_run` is set.
        why: Field<String> = text(200),
        /// The `next_cursor` of a previous response for the same filter.
        cursor: Field<String> = text(64),
    }
}

/// The result of one page of a bulk cancellation. Counts are of deliveries unless stated otherwise.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CancellationPage {
    /// Echoes the request. If true, nothing was changed.
    pub dry_run: bool,
    /// Number of notifications on this page that matched the filter.
    pub notifications: usize,
    /// Ids of the matching notifications.
    #[schema(max_items = 100)]
    pub ids: Vec<String>,
    /// Deliveries that are cancelled. Nothing more is sent for them.
    pub cancelled: u32,
    /// Of `cancelled`, the deliveries that were already cancelled before this call.
    pub cancelled_before: u32,
    /// Deliveries that are being sent right now. No further attempt follows.
    pub in_flight: u32,
    /// Deliveries that had already ended in another state.
    pub ended: u32,
    /// Of `cancelled` and `ended`, the deliveries that may have reached someone: a provider accepted an attempt, an
    /// attempt's outcome is unknown, or the delivery is part of a digest that was or is being sent.
    pub out: u32,
    /// Broadcasts that were paused because they would have created more matching notifications. Only on the first page.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub paused_broadcasts: Vec<String>,
    /// Triggers whose unfinished runs were cancelled, if the only filter is `workflow`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub cancelled_triggers: Vec<String>,
    /// Guidance on sending a corrected version.
    pub corrected_run: CorrectedRun,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CorrectedRun {
    #[schema(value_type = CorrectedRunCode)]
    pub code: String,
    /// Human-readable explanation.
    pub text: String,
}

impl Default for CorrectedRun {
    fn default() -> Self {
        Self { code: json_name(CorrectedRunCode::NeedsNewKeys), text: NEEDS_NEW_KEYS_MESSAGE.into() }
    }
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CorrectedRunCode {
    NeedsNewKeys,
}

struct BulkCancelRequest {
    query: SearchQuery,
    address_variant_hashes: Vec<String>,
    /// The workflow whose triggers are yet to be cancelled, and the cursor to continue from.
    workflow_cursor: Option<(String, Option<Cursor>)>,
    dry_run: bool,
    reason: String,
}

/// Cancel many notifications
///
/// Cancels up to 100 notifications that match the filter, newest first. Continue with `next_cursor` while there are
/// more. Safe to repeat: nothing is cancelled twice, so an interrupted caller can continue from any cursor or start
/// over.
#[utoipa::path(
    post,
    path = "/v1/cancellations",
    tag = "notifications",
    operation_id = "cancel_many",
    request_body = NewCancellation,
    responses(
        (
            status = 200,
            description = "What was cancelled or, with `dry_run`, what would be cancelled.",
            body = CancellationPage
        ),
        BodyProblems
    ),
    security(("key" = []))
)]
pub async fn cancel_many(
    State(api): State<SharedApi>,
    mut attempt: Attempt,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<CancellationPage>, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let cancellation = parse_request(&api, &auth.caller, &parse_json(&body.bytes)?)?;
    let dry_run = cancellation.dry_run;
    if dry_run {
        std::mem::take(&mut attempt).leave_unanswered();
    }
    // Cancel workflow runs first, because they would otherwise send more notifications.
    let mut cancelled_triggers = Vec::new();
    if let Some((workflow, after)) = &cancellation.workflow_cursor {
        let cancellations = &api.deps.workflows.cancellations;
        let page = api
            .call_store("workflows", cancellations.find_unfinished(&cancellation.query.owner, workflow, *after))
            .await?;
        let page = attempt.select(&api, "triggers", page).await?;
        if !dry_run {
            let writes = Vec::from_iter(page.items.iter().map(|id| cancellations.cancel_all_runs(*id)));
            api.call_store("workflows", try_join_all(writes)).await?;
        }
        cancelled_triggers = page.items.iter().map(ToString::to_string).collect();
        if let Some(cursor) = page.next_cursor {
            let next = NextPage::new(Some(format!("{TRIGGER_CURSOR_PREFIX}{cursor}")));
            return Ok(Json(CancellationPage { dry_run, cancelled_triggers, next, ..CancellationPage::default() }));
        }
    }
    // Pause matching broadcasts before cancelling. Pages go from newest to oldest, so notifications that a broadcast
    // added later would be missed.
    let broadcasts = &api.deps.broadcasts;
    let matching = api.call_store("write_broadcast", broadcasts.find_matching(&cancellation.query)).await?;
    let paused_broadcast_ids = attempt.select(&api, "broadcasts", matching).await?;
    if !dry_run {
        for id in &paused_broadcast_ids {
            api.call_store("write_broadcast", broadcasts.pause_for_cancellation(&cancellation.query.owner, *id))
                .await?;
        }
    }
    let page_result = cancel_notifications(&api, &attempt, &auth.caller, cancellation).await?;
    Ok(Json(CancellationPage {
        dry_run,
        notifications: page_result.notifications.len(),
        ids: page_result.notifications.iter().map(ToString::to_string).collect(),
        cancelled: page_result.cancelled_count,
        cancelled_before: page_result.already_cancelled_count,
        in_flight: page_result.in_flight_count,
        ended: page_result.ended_count,
        out: page_result.possibly_sent_count,
        paused_broadcasts: paused_broadcast_ids.iter().map(ToString::to_string).collect(),
        cancelled_triggers,
        corrected_run: CorrectedRun::default(),
        next: NextPage::new(page_result.next_cursor.map(encode_cursor)),
    }))
}

async fn cancel_notifications(
    api: &Api,
    attempt: &Attempt,
    caller: &Caller,
    request: BulkCancelRequest,
) -> Result<CancelPageSummary, Problem> {
    let BulkCancelRequest { query, address_variant_hashes: hashes, reason, dry_run, .. } = request;
    let deliveries = &api.features.deliveries;
    if !attempt.has_key() {
        return api.call_store("apply", deliveries.cancel_page(caller, query, &hashes, &reason, dry_run)).await;
    }
    let found = api.call_store("apply", deliveries.cancel_page(caller, query, &hashes, &reason, true)).await?;
    let (ids, next_cursor) = attempt.select(api, "notifications", (found.notifications, found.next_cursor)).await?;
    let selected = SearchQuery { ids: Some(ids), limit: PAGE_SIZE, ..SearchQuery::for_owner(caller.owner()) };
    let summary = api.call_store("apply", deliveries.cancel_page(caller, selected, &[], &reason, false)).await?;
    Ok(CancelPageSummary { next_cursor, ..summary })
}

fn parse_request(api: &Api, caller: &Caller, node: &Node<'_>) -> Result<BulkCancelRequest, Problem> {
    let validate = |mut request: NewCancellation, problems: &mut Problems| {
        // Require a filter, so that a typo cannot cancel everything.
        let filter_count = request.filter.as_ref().and(node.member("filter")).map_or(0, |node| members(node).count());
        if filter_count == 0 {
            problems.add("/filter", "must contain at least one filter");
        }
        let dry_run = request.dry_run.take(problems).unwrap_or(request.dry_run.is_present());
        if !dry_run && !request.why.is_present() {
            problems.add("/why", "is required: the reason is recorded in the timelines for later reference");
        }
        let reason = request.why.take(problems).unwrap_or_default();
        let filter = request.filter?;
        let address_variant_hashes = filter.address_variant_hashes(api);
        let mut query = problems.within("filter", |problems| filter.into_query(api, caller, problems));
        let workflow = query.workflow.clone().filter(|_| filter_count == 1);
        let workflow_cursor = workflow.and_then(|workflow| match node.member("cursor") {
            None => Some((workflow, None)),
            Some(node) => Some((workflow, Some(node.text()?.strip_prefix(TRIGGER_CURSOR_PREFIX)?.parse().ok()?))),
        });
        if workflow_cursor.is_none() {
            query.after = filters::parse_cursor(request.cursor.take(problems), &query, problems);
        }
        query.limit = PAGE_SIZE;
        Some(BulkCancelRequest { query, address_variant_hashes, workflow_cursor, dry_run, reason })
    };
    NewCancellation::parse_with(node, validate).map_err(Problem::invalid)
}
