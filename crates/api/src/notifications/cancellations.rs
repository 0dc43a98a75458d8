//! Bulk cancellation by filter, for example to stop a campaign.

use axum::Json;
use axum::extract::{Request, State};
use belfry_core::ports::search::SearchQuery;
use belfry_request::caller::Caller;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::{Field, RequestObject as _, members, request};
use belfry_service::deliveries::cancel::CancelPageSummary;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::cancelled_runs::{RunAction, cancel_runs, count_runs, to_cursor, to_run_filter};
use super::filters::{self, Filter};
use crate::annotations::BodyProblems;
use crate::annotations::closed_sets::json_name;
use crate::names::{NameKind, require_classes};
use crate::paging::NextPage;
use crate::problem::Problem;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::query::encode_cursor;
use crate::state::{Api, SharedApi};

/// Maximum notifications per call. The caller continues with a cursor.
const PAGE_SIZE: u16 = 100;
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
        /// Also ends the unfinished runs of the matching triggers. The filter may then have only `workflow`, `recipient`,
        /// `reference`, `group` and the times, which are those of the triggers. Defaults to true if `workflow` is the only
        /// filter, and otherwise to false.
        runs: Option<bool> = boolean(),
        /// The `next_cursor` of a previous response for the same filter.
        cursor: Field<String> = text(160),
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
    /// Of `ended`, the failed, parked and expired deliveries. No redrive will send them.
    pub dead_letters: u32,
    /// Of `cancelled` and `ended`, the deliveries that may have reached someone: a provider accepted an attempt, an
    /// attempt's outcome is unknown, or the delivery is part of a digest that was or is being sent.
    pub out: u32,
    /// Broadcasts that were paused because they would have created more matching notifications. Only on the first page.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub paused_broadcasts: Vec<String>,
    /// Triggers whose unfinished runs were cancelled; see `runs`. With `recipient`, only that person's runs were.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub cancelled_triggers: Vec<String>,
    /// The runs of `cancelled_triggers` that this call ends.
    #[serde(default, skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub runs_cancelled: u64,
    /// Without `runs`, the matching runs that go on and may send more. Only on the first page.
    #[serde(default, skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub runs_remaining: u64,
    /// Whether more runs may remain than were counted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub runs_remaining_partial: bool,
    /// Guidance on sending a corrected version.
    pub corrected_run: CorrectedRun,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
pub(crate) const fn is_zero(count: &u64) -> bool {
    *count == 0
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
    mut attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<CancellationPage>, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let (cancellation, run_action) = parse_request(&api, &auth.caller, &parse_json(&body.bytes)?)?;
    require_classes(&api, "/filter/except_classes", &cancellation.query.excluded_classes)?;
    let query = cancellation.query.clone();
    let dry_run = cancellation.dry_run;
    if dry_run {
        std::mem::take(&mut attempt).leave_unanswered();
    }
    // Cancel workflow runs first, because they would otherwise send more notifications.
    let mut page = CancellationPage { dry_run, ..CancellationPage::default() };
    if let RunAction::Cancel(position) = &run_action {
        let selection = cancel_runs(&api, &attempt, &cancellation.query, position.clone(), dry_run).await?;
        page.cancelled_triggers = selection.triggers.iter().map(ToString::to_string).collect();
        page.runs_cancelled = selection.run_count;
        if let Some(position) = &selection.next {
            return Ok(Json(CancellationPage { next: NextPage::new(Some(to_cursor(position))), ..page }));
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
    let run_filter = to_run_filter(&cancellation.query);
    let page_result = cancel_notifications(&api, &attempt, &auth.caller, cancellation).await?;
    let has_match = !page_result.notifications.is_empty()
        || page_result.already_cancelled_count + page_result.ended_count > 0
        || !page.cancelled_triggers.is_empty()
        || !paused_broadcast_ids.is_empty();
    if !has_match && query.after.is_none() && page_result.next_cursor.is_none() {
        require_names(&api, &query).await?;
    }
    if let RunAction::Count { needs_workflow_message } = run_action
        && (page_result.has_workflow_message || !needs_workflow_message)
    {
        let remaining = count_runs(&api, &auth.caller.owner(), &run_filter).await;
        page.runs_remaining = remaining.count;
        page.runs_remaining_partial = remaining.is_partial;
    }
    Ok(Json(CancellationPage {
        notifications: page_result.notifications.len(),
        ids: page_result.notifications.iter().map(ToString::to_string).collect(),
        cancelled: page_result.cancelled_count,
        cancelled_before: page_result.already_cancelled_count,
        in_flight: page_result.in_flight_count,
        ended: page_result.ended_count,
        dead_letters: page_result.dead_letter_count,
        out: page_result.possibly_sent_count,
        paused_broadcasts: paused_broadcast_ids.iter().map(ToString::to_string).collect(),
        next: NextPage::new(page_result.next_cursor.map(encode_cursor)),
        ..page
    }))
}

async fn cancel_notifications(
    api: &Api,
    attempt: &RequestAttempt,
    caller: &Caller,
    request: BulkCancelRequest,
) -> Result<CancelPageSummary, Problem> {
    let BulkCancelRequest { query, address_variant_hashes: hashes, reason, dry_run } = request;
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

/// Refuses a filter that names nothing. Only for one without a match, because a deleted template's messages can be cancelled.
async fn require_names(api: &Api, query: &SearchQuery) -> Result<(), Problem> {
    for (kind, name) in [
        (NameKind::Class, &query.class),
        (NameKind::Category, &query.category),
        (NameKind::Brand, &query.brand),
        (NameKind::Template, &query.template),
        (NameKind::Workflow, &query.workflow),
    ] {
        if let Some(name) = name
            && !kind.exists(api, &query.owner, name).await?
        {
            let noun = kind.noun();
            let problem = FieldProblem::new(format!("/filter/{noun}"), format!("is not the name of a {noun}"));
            return Err(Problem::invalid(vec![problem]));
        }
    }
    Ok(())
}

fn parse_request(api: &Api, caller: &Caller, node: &Node<'_>) -> Result<(BulkCancelRequest, RunAction), Problem> {
    let validate = |mut request: NewCancellation, problems: &mut Problems| {
        // Require a filter, so that a typo cannot cancel everything.
        let filter_node = request.filter.as_ref().and(node.member("filter"));
        let filter_names: Vec<&str> = filter_node.into_iter().flat_map(members).map(|(name, _)| name).collect();
        if filter_names.is_empty() {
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
        let cursor = request.cursor.take(problems);
        let run_action = RunAction::new(request.runs, &filter_names, cursor.as_deref(), problems);
        if !matches!(run_action, RunAction::Cancel(_)) {
            query.after = filters::parse_cursor(cursor, &query, problems);
        }
        query.limit = PAGE_SIZE;
        Some((BulkCancelRequest { query, address_variant_hashes, dry_run, reason }, run_action))
    };
    NewCancellation::parse_with(node, validate).map_err(Problem::invalid)
}
