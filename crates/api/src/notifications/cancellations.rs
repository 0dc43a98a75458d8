//! Bulk cancellation by filter, for example to stop a campaign.

use axum::Json;
use axum::extract::{Request, State};
use belfry_core::ports::search::SearchQuery;
use belfry_service::request::caller::Caller;
use belfry_service::request::fields::{ObjectReader, Problems, single_line};
use belfry_service::request::json::{Node, Value};
use belfry_workflows::Cursor;
use serde::Serialize;
use utoipa::ToSchema;

use super::filters::{self, BODY_FILTERS};
use super::schema::NewCancellation;
use crate::openapi::BodyProblems;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::query::encode_cursor;
use crate::state::{Api, SharedApi};

/// Maximum notifications per call. The caller continues with a cursor.
const PAGE_SIZE: u16 = 100;
/// Prefix of a cursor that points into a workflow's triggers, which are cancelled before its notifications.
const TRIGGER_CURSOR_PREFIX: &str = "triggers.";
const REQUEST_FIELDS: &[&str] = &["filter", "dry_run", "why", "cursor"];
/// Human-readable explanation of why resending a corrected campaign needs new idempotency keys. Programs should use
/// [`CorrectedRunCode`].
const NEEDS_NEW_KEYS_MESSAGE: &str = "Cancelled notifications are still deduplicated: a request with the same Idempotency-Key, or the same class \
     and unique, returns the original response and sends nothing. A corrected run needs new keys.";

/// The result of one page of a bulk cancellation. Counts are of deliveries unless stated otherwise.
#[derive(Debug, Default, Serialize, ToSchema)]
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
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub paused_broadcasts: Vec<String>,
    /// Triggers whose unfinished runs were cancelled, if the only filter is `workflow`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub cancelled_triggers: Vec<String>,
    /// Guidance on sending a corrected version.
    pub corrected_run: CorrectedRun,
    pub has_more: bool,
    /// Send this as `cursor` to continue. Present if `has_more` is true. A page can be empty and still be followed by
    /// more.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next_cursor: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct CorrectedRun {
    pub code: CorrectedRunCode,
    /// Human-readable explanation.
    pub text: &'static str,
}

impl Default for CorrectedRun {
    fn default() -> Self {
        Self { code: CorrectedRunCode::NeedsNewKeys, text: NEEDS_NEW_KEYS_MESSAGE }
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
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<CancellationPage>, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let cancellation = parse_request(&api, &auth.caller, &parse_json(&body.bytes)?)?;
    // Cancel workflow runs first, because they would otherwise send more notifications.
    let mut cancelled_triggers = Vec::new();
    if let Some((workflow, after)) = &cancellation.workflow_cursor {
        let (owner, dry_run) = (&cancellation.query.owner, cancellation.dry_run);
        let page = api.deps.workflows.cancel_workflow_page(owner, workflow, *after, dry_run);
        let page = api.call_store("workflows", page).await?;
        cancelled_triggers = page.items.iter().map(ToString::to_string).collect();
        if let Some(cursor) = page.next_cursor {
            let next_cursor = Some(format!("{TRIGGER_CURSOR_PREFIX}{cursor}"));
            let empty_page = CancellationPage::default();
            return Ok(Json(CancellationPage {
                dry_run,
                cancelled_triggers,
                has_more: true,
                next_cursor,
                ..empty_page
            }));
        }
    }
    // Pause matching broadcasts before cancelling. Pages go from newest to oldest, so notifications that a broadcast
    // added later would be missed.
    let paused_broadcast_ids = api
        .call_store("write_broadcast", api.deps.broadcasts.pause_matching(&cancellation.query, cancellation.dry_run))
        .await?;
    let page_future = api.services.deliveries.cancel_page(
        &auth.caller,
        cancellation.query,
        &cancellation.address_variant_hashes,
        &cancellation.reason,
        cancellation.dry_run,
    );
    let page_result = api.call_store("apply", page_future).await?;
    Ok(Json(CancellationPage {
        dry_run: cancellation.dry_run,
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
        has_more: page_result.next_cursor.is_some(),
        next_cursor: page_result.next_cursor.map(encode_cursor),
    }))
}

fn parse_request(api: &Api, caller: &Caller, node: &Node<'_>) -> Result<BulkCancelRequest, Problem> {
    let mut problems = Problems::default();
    let Some(object) = ObjectReader::open(node, "", REQUEST_FIELDS, &mut problems) else {
        return Err(Problem::invalid(problems.into_sorted()));
    };
    let filter = object.get("filter").and_then(|node| ObjectReader::open(node, "/filter", BODY_FILTERS, &mut problems));
    // Require a filter, so that a typo cannot cancel everything.
    if filter.as_ref().is_none_or(|filter| filter.members().next().is_none()) {
        problems.add("/filter", "must contain at least one filter");
    }
    let address_variant_hashes =
        filter.as_ref().map(|filter| filters::address_variant_hashes(api, filter)).unwrap_or_default();
    let has_one_filter = filter.as_ref().is_some_and(|filter| filter.members().count() == 1);
    let query = filter.map(|filter| filters::parse_body(api, caller, &filter, &mut problems));
    let dry_run = match object.get("dry_run").map(|node| &node.value) {
        None => false,
        Some(Value::Bool(dry_run)) => *dry_run,
        Some(_) => {
            problems.add("/dry_run", "must be true or false");
            true
        }
    };
    if !dry_run && !object.has("why") {
        problems.add("/why", "is required: the reason is recorded in the timelines for later reference");
    }
    let reason = object.text("why", single_line(200), &mut problems).unwrap_or_default();
    let workflow = query.as_ref().and_then(|query| query.workflow.clone()).filter(|_| has_one_filter);
    let workflow_cursor = workflow.and_then(|workflow| match object.get("cursor") {
        None => Some((workflow, None)),
        Some(node) => Some((workflow, Some(node.text()?.strip_prefix(TRIGGER_CURSOR_PREFIX)?.parse::<Cursor>().ok()?))),
    });
    let after = query
        .as_ref()
        .filter(|_| workflow_cursor.is_none())
        .and_then(|query| filters::parse_cursor(&object, query, &mut problems));
    match query {
        Some(query) if problems.is_empty() => Ok(BulkCancelRequest {
            query: SearchQuery { after, limit: PAGE_SIZE, ..query },
            address_variant_hashes,
            workflow_cursor,
            dry_run,
            reason,
        }),
        _ => Err(Problem::invalid(problems.into_sorted())),
    }
}
