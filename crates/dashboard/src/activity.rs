//! The activity list: filtered notifications, polling for new ones (the live tail), and their recipients and subjects.

use std::collections::{BTreeMap, HashSet};

use axum::Json;
use axum::extract::{Extension, Request, State};
use axum::http::Uri;
use belfry_admin::content::{ContentSummary, MAX_SUMMARIES};
use belfry_admin::logs::DeniedActor;
use belfry_admin::users::{DashboardPermission, Session};
use belfry_api::notifications::lists::{LIST_PARAMETERS, NotificationSearch, Search, load_page};
use belfry_api::notifications::view::{NotificationList, NotificationView};
use belfry_api::paging::Page;
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::body::MAX_SMALL_BODY_BYTES;
use belfry_api::request::path::Id;
use belfry_api::request::query::QueryParams;
use belfry_api::state::{Api, SharedApi};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::json::Node;
use belfry_request::object::{RequestObject as _, members, request};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::Kind;
use serde::Serialize;
use serde_json::json;

use crate::names::find_names;
use crate::{AdminExtension, JsonResult};

request! {
    struct ActivitySearch {
        #[flatten]
        search: Search,
        provider: Option<String> = text(255),
        /// The newest notification id from the live tail's previous poll.
        head: Option<String> = custom(Kind::String, |node, _| node.text().map(str::to_owned)),
        /// The rows to reload.
        refresh: Vec<NotificationId> = notification_ids(),
    }

    struct Reveal {
        ids: Vec<NotificationId> = notification_ids(),
    }
}

struct ActivityRequest {
    search: NotificationSearch,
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

/// A list of notification ids, without repeated ones.
fn notification_ids<'a>() -> Rule<impl Reader<'a, Vec<NotificationId>>> {
    let id = rules::identifier(|text| text.parse::<NotificationId>().or(Err("must be a notification id")));
    rules::list(MAX_SUMMARIES, id).then(|mut ids, _| {
        let mut seen_ids = HashSet::new();
        ids.retain(|id| seen_ids.insert(*id));
        Some(ids)
    })
}

fn parse_request(api: &Api, caller: &Caller, json: &Node<'_>) -> Result<ActivityRequest, Problem> {
    let is_support_filter = |name: &str| {
        Search::field_names().contains(&name)
            && !matches!(name, "asked_by" | "missed")
            && !LIST_PARAMETERS.contains(&name)
    };
    ActivitySearch::parse_with(json, |ActivitySearch { search, provider, head, refresh }, problems| {
        let mut search = search.validate(api, caller, problems);
        search.query.provider = provider;
        Some(ActivityRequest {
            search,
            has_support_filter: members(json).any(|(name, _)| is_support_filter(name)),
            known_head: head,
            refresh_ids: refresh,
        })
    })
    .map_err(Problem::invalid)
}

/// Whether the query filters on a field that changes after a notification is accepted, so that an existing notification
/// can become a match.
const fn filters_on_mutable_field(query: &SearchQuery) -> bool {
    query.state.is_some() || query.only_missed.is_some() || query.provider.is_some() || query.provider_ref.is_some()
}

pub(crate) async fn list(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    request: Request,
) -> Result<Json<ActivityPage>, Problem> {
    let request =
        parse_request(&api, &auth.caller, &api.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?.json()?)?;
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
    let is_unchanged = request.known_head.as_ref() == Some(&head) && !filters_on_mutable_field(&request.search.query);
    let page = if is_unchanged { Page::new([], None) } else { load_page(&api, &auth.caller, request.search).await?.0 };
    let refreshed = if request.refresh_ids.is_empty() {
        Vec::new()
    } else {
        load_page(&api, &auth.caller, SearchQuery { ids: Some(request.refresh_ids), ..unfiltered_query() }.into())
            .await?
            .0
            .data
    };
    let group_and_key_ids =
        page.data.iter().flat_map(|row| [row.group.clone(), row.asked_by.clone()]).flatten().collect();
    let names = find_names(&api, &auth.caller.owner(), group_and_key_ids).await;
    Ok(Json(ActivityPage { page, head, unchanged: is_unchanged, refreshed, names }))
}

/// Returns the recipients' names of the given notifications. An operator also gets their addresses and subjects, which
/// is audited.
pub(crate) async fn reveal_content(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    request: Request,
) -> JsonResult {
    let ids = api.parse_fields(request, |Reveal { ids }, _| Some(ids)).await?;
    let owner = auth.caller.owner();
    let mut names = api.call_store("recipient", admin.recipient_names(&owner, ids.clone())).await?;
    let mut summaries = if session.permissions.contains(&DashboardPermission::Operate) {
        api.call_store("audit", admin.audit_view(&session.name, &owner, "recipients and subjects")).await?;
        api.call_store("read", admin.summarize_content(owner, ids)).await?
    } else {
        ids.into_iter().map(|id| (id, ContentSummary::default())).collect()
    };
    for (id, summary) in &mut summaries {
        summary.name = names.remove(id).or(summary.name.take());
    }
    Ok(Json(json!({"data": summaries})))
}

/// Counts a workflow's messages by step, channel and status.
pub(crate) async fn count_workflow_messages(
    State(api): State<SharedApi>,
    admin: AdminExtension,
    auth: Authorized<CanRead>,
    Id(workflow): Id<String>,
    uri: Uri,
) -> JsonResult {
    let mut params = QueryParams::from_uri(&uri, &["since"]);
    let since = params.parsed("since", "must be a Unix time in milliseconds", |text| text.parse().ok().map(UnixMs));
    params.finish()?;
    let counts = admin.count_workflow_messages(auth.caller.owner(), workflow, since);
    Ok(Json(json!(api.call_store("search", counts).await?)))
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
