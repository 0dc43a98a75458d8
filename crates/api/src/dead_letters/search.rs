//! Finds dead events by id. The id is in the body, because the dashboard's search text may be an address.

use axum::Json;
use axum::extract::{Request, State};
use belfry_domain::Key;
use belfry_request::object::request;
use belfry_service::dead_letters::DeadLetter;

use super::{DeadLetterPage, DeadLetterView};
use crate::annotations::BodyProblems;
use crate::paging::{NOT_FROM_PAGE, Page};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanRead};
use crate::state::SharedApi;

/// Dead events have no index, so one request reads at most this many pages of them.
const MAX_SCANNED_PAGES: usize = 20;

request! {
    pub(crate) struct DeadEventSearch {
        /// The id that the publisher gave the event, or the dead letter's id (`evt_…`).
        event_id: Option<String> = text(255).required(),
        /// The `next_cursor` of the previous page.
        cursor: Option<Key> = string(|text| text.parse::<Key>().map_err(|_| NOT_FROM_PAGE)),
    }
}

/// Find dead events by id
///
/// One request looks through 2,000 dead events, so a page can be empty and still be followed by more.
#[utoipa::path(
    post,
    path = "/v1/dead-letters/search",
    tag = "dead-letters",
    operation_id = "search_dead_events",
    request_body = DeadEventSearch,
    responses((status = 200, description = "A page of dead events.", body = DeadLetterPage), BodyProblems),
    security(("key" = []))
)]
pub(crate) async fn search(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    request: Request,
) -> Result<Json<DeadLetterPage>, Problem> {
    let DeadEventSearch { event_id, mut cursor } =
        api.parse_fields(request, |search: DeadEventSearch, _| Some(search)).await?;
    let owner = auth.caller.owner();
    let mut found = Vec::new();
    for _ in 0..MAX_SCANNED_PAGES {
        let (events, next_cursor) =
            api.call_store("dead_letters", api.features.dead_events.list(&owner, cursor)).await?;
        let views = events.into_iter().map(|event| DeadLetterView::from(DeadLetter::Event(event)));
        found.extend(views.filter(|view| view.event_id == event_id || Some(&view.id) == event_id.as_ref()));
        cursor = next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    Ok(Json(Page::new(found, cursor.map(|key| key.to_string()))))
}
