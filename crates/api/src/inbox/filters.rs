//! Filters by brand, app, class and category, and the counts for each.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use belfry_inbox::{Filter, Group};
use serde::Serialize;
use utoipa::ToSchema;

use super::GROUP_FILTERS;
use super::access::InboxAccess;
use crate::annotations::InboxProblems;
use crate::problem::Problem;
use crate::request::auth::CanReadOrSend;
use crate::request::query::QueryParams;
use crate::state::SharedApi;

pub(super) const MAX_NAME_CHARS: usize = 255;
pub(super) const MAX_LIST_CHARS: usize = 2_000;

pub(super) fn read(params: &mut QueryParams) -> Filter {
    let app = params.bounded_text("app", MAX_NAME_CHARS);
    from_lists(["brand", "class", "category"].map(|name| params.bounded_text(name, MAX_LIST_CHARS)), app)
}

/// Builds a filter from comma-separated brands, classes and categories.
pub(super) fn from_lists(lists: [Option<String>; 3], app: Option<String>) -> Filter {
    let [brands, classes, categories] =
        lists.map(|list| list.iter().flat_map(|list| list.split(',')).map(|name| name.trim().to_owned()).collect());
    Filter { brands, classes, categories, app }
}

#[derive(Serialize, ToSchema)]
pub struct InboxCounts {
    /// The sum over all groups.
    pub unread: u32,
    /// One for each combination of brand, app, class and category that has messages.
    pub groups: Vec<InboxGroup>,
}

/// A snoozed message counts only as snoozed.
#[derive(Serialize, ToSchema)]
pub struct InboxGroup {
    /// Absent if the brand is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    /// Absent for the messages that were sent without `to.app`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub app: Option<String>,
    pub class: String,
    pub category: String,
    pub unread: u32,
    pub read: u32,
    pub archived: u32,
    pub snoozed: u32,
}

impl From<(Group, [u32; 4])> for InboxGroup {
    fn from((group, [unread, read, archived, snoozed]): (Group, [u32; 4])) -> Self {
        let category = group.category().to_owned();
        Self { brand: group.brand, app: group.app, class: group.class, category, unread, read, archived, snoozed }
    }
}

/// Count inbox messages
///
/// Returns the counts for every tab of an inbox in one call.
#[utoipa::path(
    get,
    path = "/v1/inbox/{recipient}/counts",
    tag = "inbox",
    operation_id = "count_inbox",
    params(
        ("recipient" = String, Path, description = "Your ID for the recipient."),
        ("brand" = Option<String>, Query, description = "Comma-separated ids; `default` for messages without one."),
        ("app" = Option<String>, Query, description = "Leaves out the messages that were sent with another `to.app`."),
        ("class" = Option<String>, Query, description = "Comma-separated names."),
        ("category" = Option<String>, Query, description = "Comma-separated names.")
    ),
    responses((status = 200, description = "The numbers of matching messages.", body = InboxCounts), InboxProblems),
    security(("key" = []))
)]
pub(crate) async fn counts(
    State(api): State<SharedApi>,
    access: InboxAccess<CanReadOrSend>,
    uri: Uri,
) -> Result<Json<InboxCounts>, Problem> {
    let mut params = QueryParams::from_uri(&uri, GROUP_FILTERS);
    let filter = access.restrict(read(&mut params))?;
    params.finish()?;
    let counts = api.call_store("inbox", api.deps.inboxes.counts(&access.recipient_ref, &filter)).await?;
    Ok(Json(InboxCounts { unread: counts.unread(), groups: counts.0.into_iter().map(Into::into).collect() }))
}
