//! The activity list: filtered notifications, polling for new ones (the live tail), and their recipients and subjects.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{Extension, Request, State};
use belfry_admin::content::MAX_SUMMARIES;
use belfry_admin::logs::DeniedActor;
use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::notifications::Id;
use belfry_api::notifications::filters::address_variant_hashes;
use belfry_api::notifications::lists::{LIST_PARAMETERS, SEARCH_FIELDS, load_page, parse_search};
use belfry_api::notifications::view::{NotificationList, NotificationView};
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::state::SharedApi;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::NotificationId;
use belfry_service::request::fields::{ObjectReader, Problems, single_line};
use serde::Serialize;
use serde_json::json;

use crate::names::find_names;
use crate::{AdminExtension, JsonResult};

/// Request fields in addition to those of the API's search: `provider` is a filter, `head` is the newest notification
/// id from the live tail's previous poll, and `refresh` lists the rows to reload.
const ACTIVITY_FIELDS: &[&str] = &["provider", "head", "refresh"];

struct ActivityRequest {
    query: SearchQuery,
    address_variant_hashes: Vec<String>,
    /// Whether the request has a filter that could identify a person, which requires the support permission.
    has_support_filter: bool,
    known_head: Option<String>,
    refresh_ids: Vec<NotificationId>,
}

#[derive(Serialize)]
pub(crate) struct ActivityPage {
    #[serde(flatten)]
    page: NotificationList,
    /// The id of the newest notification, whether or not it matches the filters.
    head: String,
    /// Whether the search was skipped, because nothing has arrived since the request's `head`.
    unchanged: bool,
    refreshed: Vec<NotificationView>,
    /// Display names of the page's groups and API keys.
    names: BTreeMap<String, String>,
}

/// Parses a list of notification ids, dropping repeated ones.
fn parse_ids(object: &ObjectReader<'_, '_>, name: &str, problems: &mut Problems) -> Vec<NotificationId> {
    let mut ids = Vec::new();
    for (pointer, node) in object.list(name, MAX_SUMMARIES, problems) {
        match node.text().and_then(|text| text.parse::<NotificationId>().ok()) {
            Some(id) if ids.contains(&id) => {}
            Some(id) => ids.push(id),
            None => problems.add(pointer, "must be a notification id"),
        }
    }
    ids
}

/// Whether the query filters on a field that changes after a notification is accepted, so that an existing notification
/// can become a match.
const fn filters_on_mutable_field(query: &SearchQuery) -> bool {
    query.state.is_some() || query.provider.is_some() || query.provider_ref.is_some()
}

pub(crate) async fn list(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    request: Request,
) -> Result<Json<ActivityPage>, Problem> {
    let parse = |object: &ObjectReader<'_, '_>, problems: &mut Problems| {
        let is_allowed_for_all_roles =
            |name: &str| name == "asked_by" || LIST_PARAMETERS.contains(&name) || ACTIVITY_FIELDS.contains(&name);
        let provider = object.text("provider", single_line(255), problems);
        Some(ActivityRequest {
            query: SearchQuery { provider, ..parse_search(&api, &auth.caller, object, problems) },
            address_variant_hashes: address_variant_hashes(&api, object),
            has_support_filter: object.members().any(|(name, _)| !is_allowed_for_all_roles(name)),
            known_head: object.get("head").and_then(|node| node.text()).map(str::to_owned),
            refresh_ids: parse_ids(object, "refresh", problems),
        })
    };
    let request = api.parse_fields(request, &[SEARCH_FIELDS, ACTIVITY_FIELDS].concat(), parse).await?;
    if request.has_support_filter && !session.permissions.contains(&DashboardPermission::Support) {
        let detail = "Your role does not allow searching by recipient, address or external id.";
        admin.audit_denial(DeniedActor::User(&session.name), "POST /admin/api/activity", detail).await;
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let unfiltered_query = || SearchQuery::for_owner(auth.caller.owner());
    // Read the newest id before searching, so that a notification that arrives in between changes `head` at the next
    // poll and is not missed.
    let newest_page =
        api.call_store("search", api.deps.deliveries.search(SearchQuery { limit: 1, ..unfiltered_query() })).await?;
    let head = newest_page.records.first().map(|record| record.notification.id.to_string()).unwrap_or_default();
    let is_unchanged = request.known_head.as_ref() == Some(&head) && !filters_on_mutable_field(&request.query);
    let page = if is_unchanged {
        NotificationList { data: Vec::new(), has_more: false, next_cursor: None }
    } else {
        load_page(&api, request.query, &request.address_variant_hashes).await?.0
    };
    let refreshed = if request.refresh_ids.is_empty() {
        Vec::new()
    } else {
        load_page(&api, SearchQuery { ids: Some(request.refresh_ids), ..unfiltered_query() }, &[]).await?.0.data
    };
    let group_and_key_ids =
        page.data.iter().flat_map(|row| [row.group.clone(), row.asked_by.clone()]).flatten().collect();
    let names = find_names(&api, &auth.caller.owner(), group_and_key_ids).await;
    Ok(Json(ActivityPage { page, head, unchanged: is_unchanged, refreshed, names }))
}

/// Returns the recipients and subjects of the given notifications, and audits the access.
pub(crate) async fn reveal_content(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    request: Request,
) -> JsonResult {
    let ids = api.parse_fields(request, &["ids"], |object, problems| Some(parse_ids(object, "ids", problems))).await?;
    let owner = auth.caller.owner();
    api.call_store("audit", admin.audit_view(&session.name, &owner, "recipients and subjects")).await?;
    let summaries = api.call_store("read", admin.summarize_content(owner, ids)).await?;
    Ok(Json(json!({"data": summaries})))
}

/// Lists other notifications that may have delivered the same content to one of this notification's addresses.
pub(crate) async fn list_same_content(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
    Id(id): Id<NotificationId>,
) -> JsonResult {
    let record = api.call_store("read", api.deps.deliveries.read(&auth.caller.owner(), id)).await?;
    let record = record.ok_or_else(Problem::not_found)?;
    Ok(Json(json!(api.call_store("search", admin.find_same_content(&record)).await?)))
}
