//! The outbox for dashboard sessions. The list reveals no more than notification records do. Opening a message requires
//! the permission to view messages, or one's own tests, and is audited.

use axum::Json;
use axum::extract::{Extension, State};
use axum::http::Uri;
use belfry_admin::users::Session;
use belfry_api::problem::{Code, Problem};
use belfry_api::request::auth::{Authorized, CanRead};
use belfry_api::request::path::Id;
use belfry_api::request::query::QueryParams;
use belfry_api::state::SharedApi;
use belfry_core::message::Address;
use belfry_core::ports::outbox::OutboxMessage;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::notification::NotificationRecord;
use belfry_request::address::mask;
use belfry_templates::inputs::RenderInputs;
use serde_json::json;

use crate::JsonResult;
use crate::messages::message_json;
use crate::own_tests::{authorize_content, is_own_test};

/// Number of most recent messages that are listed and can be opened.
const MAX_LISTED: u16 = 100;

pub(crate) async fn list(
    State(api): State<SharedApi>,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    uri: Uri,
) -> JsonResult {
    let mut params = QueryParams::from_uri(&uri, &["after"]);
    let after_seq = params.parsed("after", "must be a `seq`", |text| u64::try_from(text.parse::<i64>().ok()?).ok());
    params.finish()?;
    let owner = auth.caller.owner();
    let messages = api.call_store("outbox.list", api.deps.outbox.list(&owner, None, after_seq, MAX_LISTED)).await?;
    let mut notification_ids = Vec::from_iter(messages.iter().map(|message| message.notification));
    notification_ids.sort_by_key(|id| id.0);
    notification_ids.dedup();
    let mut records: Vec<NotificationRecord> = Vec::new();
    if !notification_ids.is_empty() {
        let query = SearchQuery { ids: Some(notification_ids), ..SearchQuery::for_owner(owner) };
        records = api.call_store("search", api.deps.deliveries.search(query)).await?.records;
    }
    let to_row = |message: OutboxMessage| {
        let record = records.iter().find(|record| record.notification.id == message.notification);
        let notification = record.map(|record| &record.notification);
        json!({
            "seq": message.seq,
            "at": message.at,
            "channel": message.channel,
            "to": mask(message.channel, &Address(message.to)),
            "notification": message.notification.to_string(),
            "send_key": message.send_key,
            "what": notification.map(|notification| notification.template.as_ref().map_or(&notification.class, |template| &template.name)),
            "code": notification.is_some_and(belfry_domain::Notification::is_login_code),
            "own_test": record.is_some_and(|record| is_own_test(&api, &session, &auth.caller, record)),
        })
    };
    Ok(Json(messages.into_iter().map(to_row).collect()))
}

/// Returns the address and content of the outbox message with sequence number `seq`.
pub(crate) async fn open(
    State(api): State<SharedApi>,
    Extension(session): Extension<Session>,
    auth: Authorized<CanRead>,
    Id(seq): Id<i64>,
) -> JsonResult {
    let (owner, deliveries) = (auth.caller.owner(), &api.deps.deliveries);
    let after_seq = u64::try_from(seq.saturating_sub(1)).ok();
    let messages = api.call_store("outbox.list", api.deps.outbox.list(&owner, None, after_seq, MAX_LISTED)).await?;
    let gone_error = || Problem::new(Code::NotFound, "The message is no longer among the 100 most recent.");
    let message = messages.into_iter().find(|message| Ok(message.seq) == seq.try_into()).ok_or_else(gone_error)?;
    let record = api.call_store("read", deliveries.read(&owner, message.notification)).await?;
    let inputs = api.call_store("read", deliveries.get_inputs(message.notification)).await?;
    if let Some(record) = &record {
        authorize_content(&api, &session, &auth.caller, record)?;
    }
    // Without the record, there is no way to rule out that the message is a login code.
    if record.is_none_or(|record| record.notification.is_login_code())
        || inputs.as_deref().is_some_and(RenderInputs::json_has_code)
    {
        let detail = "The message is a login code, or its record was deleted, so it is not shown to dashboard users. An API \
             key can read it.";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    Ok(Json(json!({"to": message.to, "message": message_json(message.message)})))
}
