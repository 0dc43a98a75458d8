//! Lets support staff block and unblock a recipient. The id is in the body, because it may be an address.

use axum::Json;
use axum::extract::{Request, State};
use belfry_api::problem::Problem;
use belfry_api::recipients::block::{self, BlockView, MAX_REASON_CHARS};
use belfry_api::request::auth::{Authorized, CanSend};
use belfry_api::state::SharedApi;
use belfry_core::ports::preferences::RecipientRef;
use belfry_request::object::request;

use crate::recipients::{parse_recipient_id, reject_unknown_address};

request! {
    struct BlockRequest {
        recipient: Option<String> = identifier(parse_id).required(),
        reason: Option<String> = text(MAX_REASON_CHARS).required(),
    }
}

pub(crate) async fn block(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<BlockView>, Problem> {
    let (id, reason) = api.parse_fields(request, |BlockRequest { recipient, reason }, _| recipient.zip(reason)).await?;
    let recipient = RecipientRef { owner: auth.caller.owner(), recipient: id };
    reject_unknown_address(&api, &recipient.owner, &recipient.recipient).await?;
    block::block(&api, &recipient, &auth.key.id, &reason).await.map(Json)
}

pub(crate) async fn unblock(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<BlockView>, Problem> {
    let recipient = RecipientRef { owner: auth.caller.owner(), recipient: parse_recipient_id(&api, request).await? };
    block::unblock(&api, &recipient).await?;
    Ok(Json(BlockView::default()))
}
