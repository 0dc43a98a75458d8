//! Endpoints that stop and allow every message to one recipient. A recipient's token reaches none of them.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_core::ports::preferences::{Block, RecipientRef};
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::RecipientPath;
use crate::annotations::{ConflictProblems, Identifier, PathIdProblems};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::state::{Api, SharedApi};

pub const MAX_REASON_CHARS: usize = 500;

request! {
    pub struct NewBlock {
        /// Why the recipient is blocked, for support staff. It is never sent to anyone.
        reason: Option<String> = text(MAX_REASON_CHARS).required(),
    }
}

/// Whether a recipient is blocked. The other fields are present only if they are.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[schema(as = RecipientBlock)]
pub struct BlockView {
    pub blocked: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub since: Option<String>,
    /// The API key or dashboard user that last set the block.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub by: Option<String>,
    /// Absent after an erasure.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reason: Option<String>,
}

impl From<Block> for BlockView {
    fn from(Block { since, by, reason }: Block) -> Self {
        Self { blocked: true, since: Some(rfc3339(since)), by: Some(by), reason }
    }
}

pub async fn describe(api: &Api, recipient: &RecipientRef) -> Result<BlockView, Problem> {
    let block = api.call_store("preferences", api.directory.preferences.get_block(recipient)).await?;
    Ok(block.map(BlockView::from).unwrap_or_default())
}

pub async fn block(api: &Api, recipient: &RecipientRef, actor: &str, reason: &str) -> Result<BlockView, Problem> {
    Ok(api.call_store("preferences", api.directory.preferences.block(recipient, actor, reason)).await?.into())
}

pub async fn unblock(api: &Api, recipient: &RecipientRef) -> Result<(), Problem> {
    api.call_store("preferences", api.directory.preferences.unblock(recipient)).await
}

/// Block a recipient
///
/// Suppresses every message to this ID, in every class and on every channel, including codes, the inbox and the messages
/// that are waiting. Other recipients at the same address are unaffected. The recipient need not be stored, and the
/// block survives their deletion and erasure. Idempotent.
#[utoipa::path(
    put,
    path = "/v1/recipients/{id}/block",
    tag = "recipients",
    operation_id = "block_recipient",
    params(("id" = Identifier, Path)),
    request_body = NewBlock,
    responses((status = 200, description = "The recipient is blocked.", body = BlockView), ConflictProblems),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(recipient): RecipientPath,
    request: Request,
) -> Result<Json<BlockView>, Problem> {
    let reason = api.parse_fields(request, |new: NewBlock, _| new.reason).await?;
    let recipient = RecipientRef { owner: auth.caller.owner(), recipient };
    block(&api, &recipient, &auth.caller.key_id, &reason).await.map(Json)
}

/// Get a recipient's block
///
/// Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/block",
    tag = "recipients",
    operation_id = "recipient_block",
    params(("id" = Identifier, Path)),
    responses((status = 200, description = "Whether the recipient is blocked.", body = BlockView), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    RecipientPath(recipient): RecipientPath,
) -> Result<Json<BlockView>, Problem> {
    describe(&api, &RecipientRef { owner: auth.caller.owner(), recipient }).await.map(Json)
}

/// Unblock a recipient
///
/// Messages that the block has suppressed stay suppressed. Idempotent.
#[utoipa::path(
    delete,
    path = "/v1/recipients/{id}/block",
    tag = "recipients",
    operation_id = "unblock_recipient",
    params(("id" = Identifier, Path)),
    responses((status = 204, description = "The recipient is not blocked."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(recipient): RecipientPath,
) -> Result<StatusCode, Problem> {
    unblock(&api, &RecipientRef { owner: auth.caller.owner(), recipient }).await?;
    Ok(StatusCode::NO_CONTENT)
}
