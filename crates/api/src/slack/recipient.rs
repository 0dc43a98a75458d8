//! The routes with which a browser manages the connection of its token's brand.

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use belfry_core::slack::connections::ConnectionRef;

use super::view::{SlackAuthorization, SlackChannelPage, SlackConnection};
use crate::annotations::{Identifier, PathIdLookupProblems, PathIdProblems, SlackProblems};
use crate::key_audit::KeyAudit;
use crate::problem::{Code, Problem};
use crate::request::auth::CanSend;
use crate::request::recipient_auth::{KeyOrToken, OwnSlack};
use crate::state::SharedApi;

type Token = KeyOrToken<CanSend, OwnSlack>;

fn connection_of(token: Token) -> Result<ConnectionRef, Problem> {
    let detail = "This route needs a recipient token. With an API key, use /v1/brands/{id}/connections/slack.";
    Ok(ConnectionRef { owner: token.owner, brand: token.brand.ok_or_else(|| Problem::new(Code::Forbidden, detail))? })
}

/// Get the Slack connection as a recipient
///
/// Requires a recipient token with `slack`, and applies to its brand.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/slack",
    tag = "slack",
    operation_id = "recipient_slack_connection",
    params(("id" = Identifier, Path, description = "Your ID for the recipient.")),
    responses((status = 200, description = "The connection.", body = SlackConnection), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn read(State(api): State<SharedApi>, token: Token) -> Result<Json<SlackConnection>, Problem> {
    super::read(&api, connection_of(token)?).await
}

/// Disconnect Slack as a recipient
///
/// Requires a recipient token with `slack`, and applies to its brand.
#[utoipa::path(
    delete,
    path = "/v1/recipients/{id}/slack",
    tag = "slack",
    operation_id = "remove_recipient_slack_connection",
    params(("id" = Identifier, Path, description = "Your ID for the recipient.")),
    responses((status = 204, description = "The token was deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(State(api): State<SharedApi>, token: Token, audit: KeyAudit) -> Result<StatusCode, Problem> {
    let id = connection_of(token)?;
    let entry = super::begin_audit(&api, &audit, "recipient token", "DELETE", &id).await?;
    let status = super::remove(&api, id).await?;
    if let Some(entry) = entry {
        entry.finish(status).await;
    }
    Ok(status)
}

/// Create a Slack authorization URL as a recipient
///
/// Requires a recipient token with `slack`, and applies to its brand.
#[utoipa::path(
    post,
    path = "/v1/recipients/{id}/slack/authorize",
    tag = "slack",
    operation_id = "authorize_recipient_slack",
    params(("id" = Identifier, Path, description = "Your ID for the recipient.")),
    responses((status = 200, description = "The URL to open.", body = SlackAuthorization), SlackProblems),
    security(("key" = []))
)]
pub(crate) async fn authorize(State(api): State<SharedApi>, token: Token) -> Result<Json<SlackAuthorization>, Problem> {
    super::authorize(&api, connection_of(token)?, None).await
}

/// List Slack channels as a recipient
///
/// Requires a recipient token with `slack`, and applies to its brand.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/slack/channels",
    tag = "slack",
    operation_id = "recipient_slack_channels",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        ("cursor" = Option<String>, Query, description = "The `next_cursor` of the previous page.")
    ),
    responses((status = 200, description = "A page of channels.", body = SlackChannelPage), SlackProblems),
    security(("key" = []))
)]
pub(crate) async fn channels(
    State(api): State<SharedApi>,
    token: Token,
    uri: Uri,
) -> Result<Json<SlackChannelPage>, Problem> {
    super::channels(&api, connection_of(token)?, &uri).await
}
