//! Endpoints to list and search notifications, newest first, with opaque cursors.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::Uri;
use belfry_core::endings::load_ending_context;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::notification::NotificationRecord;
use belfry_request::caller::Caller;
use belfry_request::fields::Problems;
use belfry_request::object::request;
use belfry_request::schema::{Object, property};
use belfry_service::deliveries::search::{search_all_spellings, search_with_addresses};

use super::filters::{self, Filter};
use super::view::{DetailLevel, NotificationList, NotificationView};
use crate::annotations::{BodyProblems, ListProblems, closed_sets};
use crate::notifications::wait_context;
use crate::paging::{NOT_FROM_ENDPOINT, Page, Pager};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanRead};
use crate::request::body::MAX_BODY_BYTES;
use crate::request::query::{QueryParams, decode_cursor, encode_cursor};
use crate::state::{Api, SharedApi};

/// Maximum number of notifications per page.
const MAX_PAGE_SIZE: u16 = 100;
const DEFAULT_PAGE_SIZE: u16 = 50;
pub const LIST_PARAMETERS: &[&str] = &[
    "reference",
    "state",
    "class",
    "category",
    "brand",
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
type NotificationPager = Pager<u64, DEFAULT_PAGE_SIZE, MAX_PAGE_SIZE>;

request! {
    /// Search filters. A notification must match all that are given.
    pub struct Search {
        #[flatten]
        pub filter: Filter,
        /// With `recipient`, also returns the notifications that were sent to their stored email address or phone
        /// number alone: without `to.recipient`, to a guest, or as a copy.
        pub include_addresses: Option<bool> = boolean(),
        /// If true, only the notifications that reached their recipient on no channel: they failed, expired or bounced,
        /// or a blocked address or a cap stopped them.
        pub missed: Option<bool> = boolean(),
        pub cursor: Option<String> = text(64),
        pub limit: Option<u16> = integer_in::<u16>(1..=MAX_PAGE_SIZE.into(), "must be a number from 1 to 100"),
    } => describe_workflow_filter;
}

/// Leaves out what the `workflow` filter does in a cancellation.
fn describe_workflow_filter(schema: &mut Object) {
    if let Some(workflow) = property(schema, "workflow") {
        let description = "The name of the workflow that sent the notification, or `@topic` for topic notifications.";
        workflow.description = Some(description.into());
    }
}

/// A validated search.
pub struct NotificationSearch {
    pub query: SearchQuery,
    /// The other spellings of the query's address.
    address_variant_hashes: Vec<String>,
    includes_addresses: bool,
}

impl From<SearchQuery> for NotificationSearch {
    fn from(query: SearchQuery) -> Self {
        Self { query, address_variant_hashes: Vec::new(), includes_addresses: false }
    }
}

impl Search {
    pub fn validate(self, api: &Api, caller: &Caller, problems: &mut Problems) -> NotificationSearch {
        let includes_addresses = self.include_addresses == Some(true);
        if includes_addresses && (self.filter.recipient.is_none() || self.filter.address.is_some()) {
            problems.add("/include_addresses", "requires `recipient`, and cannot be combined with `address`");
        }
        let address_variant_hashes = self.filter.address_variant_hashes(api);
        let query = self.filter.into_query(api, caller, problems);
        let after = filters::parse_cursor(self.cursor, &query, problems);
        let only_missed =
            (self.missed == Some(true)).then(|| (api.deps.policy)().fallback_channels(&caller.environment));
        let query = SearchQuery { after, only_missed, limit: self.limit.unwrap_or(DEFAULT_PAGE_SIZE), ..query };
        NotificationSearch { query, address_variant_hashes, includes_addresses }
    }
}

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
        ("category" = Option<String>, Query, min_length = 1, max_length = 64),
        ("brand" = Option<String>, Query, min_length = 1, max_length = 64),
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
        NotificationPager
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
    let Pager { after, limit } = NotificationPager::read(&mut params, NOT_FROM_ENDPOINT, decode_cursor);
    let query = SearchQuery { after, limit, ..filters::parse_params(&auth.caller, &mut params) };
    params.finish()?;
    load_page(&api, &auth.caller, query.into()).await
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
    let search = body.parse(|search: Search, problems| Some(search.validate(&api, &auth.caller, problems)))?;
    load_page(&api, &auth.caller, search).await
}

pub async fn load_page(
    api: &Api,
    caller: &Caller,
    search: NotificationSearch,
) -> Result<Json<NotificationList>, Problem> {
    let NotificationSearch { query, address_variant_hashes, includes_addresses } = search;
    let searched_address_hash = query.address_hash.clone();
    let store = &*api.deps.deliveries;
    let owner_of_misses = query.only_missed.is_some().then(|| query.owner.clone());
    let mut page = if let Some(recipient) = query.recipient.as_ref().filter(|_| includes_addresses) {
        let lookup = api.directory.recipients.own_address_hashes(&query.owner, &recipient.name);
        let hashes = api.call_store("recipient", lookup).await?;
        api.call_store("search", search_with_addresses(store, query, &hashes)).await?
    } else {
        api.call_store("search", search_all_spellings(store, query, &address_variant_hashes)).await?
    };
    let policy = (api.deps.policy)();
    page.records.retain(|record| caller.check_stored(&policy, &record.notification).is_ok());
    if let Some(owner) = owner_of_misses {
        let endings = api.call_store("search", load_ending_context(store, &policy, &owner, &page.records)).await?;
        page.records.retain(|record| endings.is_missed(record));
    }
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
    Ok(Json(Page::new(page.records.iter().map(to_view), page.next_cursor.map(encode_cursor))))
}
