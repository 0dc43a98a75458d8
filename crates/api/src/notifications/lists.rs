//! Endpoints to list and search notifications, newest first, with opaque cursors.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::Uri;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::notification::NotificationRecord;
use belfry_service::deliveries::search::search_all_spellings;
use belfry_service::request::caller::Caller;
use belfry_service::request::fields::{ObjectReader, Problems};

use super::filters::{self, Search};
use super::view::{DetailLevel, NotificationList, NotificationView};
use crate::openapi::{BodyProblems, ListProblems, closed_sets};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanRead};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::query::{QueryParams, decode_cursor, encode_cursor};
use crate::restore::wait_context;
use crate::state::{Api, SharedApi};

/// Maximum number of notifications per page.
const MAX_PAGE_SIZE: u16 = 100;
const DEFAULT_PAGE_SIZE: u16 = 50;
pub const LIST_PARAMETERS: &[&str] = &[
    "reference",
    "state",
    "class",
    "channel",
    "group",
    "workflow",
    "template",
    "template_version",
    "accepted_from",
    "accepted_until",
    "cursor",
    "limit",
];
pub const SEARCH_FIELDS: &[&str] = &[
    "address",
    "recipient",
    "reference",
    "group",
    "workflow",
    "class",
    "template",
    "template_version",
    "accepted_from",
    "accepted_until",
    "except_classes",
    "asked_by",
    "event_id",
    "trace_id",
    "provider_ref",
    "keys",
    "unique",
    "state",
    "channel",
    "cursor",
    "limit",
];

/// List notifications
///
/// Newest first. All filters must match. To filter by address, recipient or key, use `POST /v1/notifications/search`,
/// because those values must not appear in URLs.
#[utoipa::path(
    get,
    path = "/v1/notifications",
    tag = "notifications",
    operation_id = "list",
    params(
        ("reference" = Option<String>, Query, min_length = 1, max_length = 255),
        ("state" = Option<closed_sets::State>, Query, description = "Only return notifications in this state."),
        ("class" = Option<String>, Query, min_length = 1, max_length = 64),
        (
            "channel" = Option<closed_sets::Channel>,
            Query,
            description = "Only return notifications that have a delivery on this channel."
        ),
        ("group" = Option<String>, Query, min_length = 1, max_length = 255),
        ("workflow" = Option<String>, Query, min_length = 1, max_length = 64),
        ("template" = Option<String>, Query, min_length = 1, max_length = 128),
        ("template_version" = Option<String>, Query, min_length = 1, max_length = 128),
        (
            "accepted_from" = Option<String>,
            Query,
            format = DateTime,
            description = "Only return notifications accepted at or after this time."
        ),
        (
            "accepted_until" = Option<String>,
            Query,
            format = DateTime,
            description = "Only return notifications accepted before this time."
        ),
        (
            "cursor" = Option<String>,
            Query,
            min_length = 1,
            max_length = 64,
            description = "The `next_cursor` of the previous page."
        ),
        ("limit" = Option<u16>, Query, minimum = 1, maximum = 100, description = "Page size. Defaults to 50.")
    ),
    responses((status = 200, description = "A page of matching notifications.", body = NotificationList), ListProblems),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<NotificationList>, Problem> {
    let mut params = QueryParams::from_uri(&uri, LIST_PARAMETERS);
    let query = SearchQuery {
        after: params.parsed("cursor", "must be a `next_cursor` returned by this endpoint", decode_cursor),
        limit: params
            .parsed("limit", "must be a number from 1 to 100", |text| {
                text.parse().ok().filter(|limit| (1..=MAX_PAGE_SIZE).contains(limit))
            })
            .unwrap_or(DEFAULT_PAGE_SIZE),
        ..filters::parse_params(&auth.caller, &mut params)
    };
    params.finish()?;
    load_page(&api, query, &[]).await
}

/// Search notifications
///
/// Like the list endpoint, but can also filter by address, recipient (whose name may be an address) and keys.
#[utoipa::path(
    post,
    path = "/v1/notifications/search",
    tag = "notifications",
    operation_id = "search",
    request_body = Search,
    responses((status = 200, description = "A page of matching notifications.", body = NotificationList), BodyProblems),
    security(("key" = []))
)]
pub async fn search(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    request: Request,
) -> Result<Json<NotificationList>, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let node = parse_json(&body.bytes)?;
    let mut problems = Problems::default();
    let object = ObjectReader::open(&node, "", SEARCH_FIELDS, &mut problems);
    let address_variant_hashes =
        object.as_ref().map(|object| filters::address_variant_hashes(&api, object)).unwrap_or_default();
    let query = object.map(|object| parse_search(&api, &auth.caller, &object, &mut problems));
    match query {
        Some(query) if problems.is_empty() => load_page(&api, query, &address_variant_hashes).await,
        _ => Err(Problem::invalid(problems.into_sorted())),
    }
}

pub fn parse_search(api: &Api, caller: &Caller, object: &ObjectReader<'_, '_>, problems: &mut Problems) -> SearchQuery {
    let query = filters::parse_body(api, caller, object, problems);
    let after = filters::parse_cursor(object, &query, problems);
    let limit = object.integer("limit", problems);
    let valid_limit =
        limit.and_then(|limit| u16::try_from(limit).ok()).filter(|limit| (1..=MAX_PAGE_SIZE).contains(limit));
    if limit.is_some() && valid_limit.is_none() {
        problems.add(object.pointer_to("limit"), "must be a number from 1 to 100");
    }
    SearchQuery { after, limit: valid_limit.unwrap_or(DEFAULT_PAGE_SIZE), ..query }
}

pub async fn load_page(
    api: &Api,
    query: SearchQuery,
    address_variant_hashes: &[String],
) -> Result<Json<NotificationList>, Problem> {
    let searched_address_hash = query.address_hash.clone();
    let page =
        api.call_store("search", search_all_spellings(&*api.deps.deliveries, query, address_variant_hashes)).await?;
    let view_context = wait_context(api).await;
    let to_view = |record: &NotificationRecord| {
        let mut view = NotificationView::new(record, DetailLevel::Summary, &view_context);
        if let Some(hash) = &searched_address_hash {
            for (delivery_view, delivery) in view.deliveries.iter_mut().zip(&record.deliveries) {
                delivery_view.matches =
                    Some(delivery.address_hash == *hash || address_variant_hashes.contains(&delivery.address_hash));
            }
        }
        view
    };
    Ok(Json(NotificationList {
        data: page.records.iter().map(to_view).collect(),
        has_more: page.next_cursor.is_some(),
        next_cursor: page.next_cursor.map(encode_cursor),
    }))
}
