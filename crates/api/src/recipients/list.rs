//! Lists stored recipients.

use axum::Json;
use axum::extract::State;
use axum::http::Uri;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_core::ports::recipients::MAX_RECIPIENT_PAGE_SIZE;

use super::RecipientView;
use crate::annotations::ListProblems;
use crate::paging::{NOT_FROM_ENDPOINT, Page, Pager, page};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanRead};
use crate::state::SharedApi;

type RecipientPager = Pager<String, 100, MAX_RECIPIENT_PAGE_SIZE, 1024>;

page!(StoredRecipientList = Page<RecipientView>);

fn decode_cursor(cursor: &str) -> Option<String> {
    String::from_utf8(URL_SAFE_NO_PAD.decode(cursor).ok()?).ok()
}

/// List recipients
///
/// In no particular order. Addresses and tokens are masked. Requires a key with `read`.
#[utoipa::path(
    get,
    path = "/v1/recipients",
    tag = "recipients",
    operation_id = "list_recipients",
    params(RecipientPager),
    responses((status = 200, description = "A page of recipients.", body = StoredRecipientList), ListProblems),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> Result<Json<StoredRecipientList>, Problem> {
    let Pager { after, limit } = RecipientPager::from_uri(&uri, NOT_FROM_ENDPOINT, decode_cursor)?;
    let owner = auth.caller.owner();
    let store = &api.directory.recipients.store;
    let page = api.call_store("recipient", store.list_recipients(&owner, after.as_deref(), limit)).await?;
    let ids: Vec<String> = page.recipients.into_iter().map(|(id, _)| id).collect();
    let with_devices = api.call_store("recipient", store.get_recipients(&owner, &ids)).await?;
    let views = ids
        .into_iter()
        .zip(with_devices)
        .filter_map(|(id, stored)| Some(RecipientView::new(&api, &owner, id, &stored?)));
    Ok(Json(Page::new(views, page.next_cursor.map(|cursor| URL_SAFE_NO_PAD.encode(cursor)))))
}
