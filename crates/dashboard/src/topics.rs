//! A topic's subscribers, as rows of the recipient list.

use axum::Json;
use axum::extract::{Request, State};
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::state::SharedApi;
use belfry_request::object::request;
use serde_json::{Value, json};

use crate::JsonResult;
use crate::recipients::to_row;

const PAGE_SIZE: u16 = 50;

request! {
    struct SubscriberQuery {
        topic: Option<String> = identifier(parse_id).required(),
        cursor: Option<String> = identifier(parse_id),
    }
}

pub(crate) async fn list_subscribers(
    State(api): State<SharedApi>,
    auth: Authorized<CanRead>,
    request: Request,
) -> JsonResult {
    let (topic, cursor) =
        api.parse_fields(request, |SubscriberQuery { topic, cursor }, _| Some((topic?, cursor))).await?;
    let owner = auth.caller.owner();
    let page = api.deps.topics.list_subscribers(&owner, &topic, cursor.as_deref(), PAGE_SIZE);
    let page = api.call_store("list_subscribers", page).await?;
    let ids = Vec::from_iter(page.items.iter().map(|subscriber| subscriber.recipient.clone()));
    let stored = api.call_store("recipient", api.directory.recipients.store.get_recipients(&owner, &ids)).await?;
    let rows = page.items.iter().zip(stored).map(|(subscriber, stored)| {
        let mut row = to_row(&api, &owner, &subscriber.recipient, stored.map(|stored| stored.profile), false);
        row["muted"] = subscriber.is_muted.into();
        row
    });
    Ok(Json(json!({"data": Value::from_iter(rows), "next_cursor": page.next_cursor})))
}
