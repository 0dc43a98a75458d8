//! The routes with which an API key manages a brand's connection.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use belfry_core::slack::connections::ConnectionRef;
use belfry_core::slack::{SlackError, is_bot_token};
use belfry_request::fields::FieldProblem;
use belfry_request::object::request;

use super::view::{SlackAuthorization, SlackChannelPage, SlackConnection};
use crate::annotations::{PathIdLookupProblems, PathIdProblems, SlackProblems};
use crate::brands::{BrandPath, CanReadBrands};
use crate::key_audit::KeyAudit;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend};
use crate::state::SharedApi;

request! {
    struct NewSlackConnection {
        /// A bot token with the scope `chat:write`. It is stored encrypted and never returned.
        token: Option<String> = text(255).ensure(is_bot_token, "must be a bot token, which starts with xoxb-").required(),
    }
}

request! {
    struct NewSlackAuthorization {
        /// Where the browser goes afterwards, with `slack=connected`, `denied` or `failed` added to the query.
        return_url: Option<String> = text(512).ensure(is_web_url, "must be an http or https URL"),
    }
}

fn is_web_url(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic())
        && text.parse::<Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")))
}

/// Connect Slack with a bot token
///
/// Checks the token with Slack, and replaces the brand's connection. Messages without a brand use that of `default`.
/// Safe to repeat.
#[utoipa::path(
    put,
    path = "/v1/brands/{id}/connections/slack",
    tag = "slack",
    operation_id = "put_slack_connection",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    request_body = NewSlackConnection,
    responses((status = 200, description = "The connection.", body = SlackConnection), SlackProblems),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    audit: KeyAudit,
    BrandPath(brand): BrandPath,
    request: Request,
) -> Result<Json<SlackConnection>, Problem> {
    let token = api.parse_fields(request, |NewSlackConnection { token }, _| token).await?;
    let id = ConnectionRef { owner: auth.caller.owner(), brand };
    let invalid = |detail: &str| Problem::invalid(vec![FieldProblem::new("/token", detail)]);
    let connect = async {
        super::call(&api, api.directory.slack.connect_with_token(&id, &token)).await?.map_err(|error| match error {
            SlackError::Revoked => invalid("was rejected by Slack as invalid or revoked"),
            SlackError::Refused(name) => invalid(&format!("was rejected by Slack: {name}")),
            SlackError::UnusableToken => invalid("must belong to one workspace and have the scope chat:write"),
            other => other.into(),
        })
    };
    let connection = audit.run(&api, &auth.key, "", connect, |_| StatusCode::OK).await?;
    Ok(Json(SlackConnection::new(id.brand, connection)))
}

/// Get a brand's Slack connection
#[utoipa::path(
    get,
    path = "/v1/brands/{id}/connections/slack",
    tag = "slack",
    operation_id = "slack_connection",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    responses((status = 200, description = "The connection.", body = SlackConnection), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadBrands>,
    BrandPath(brand): BrandPath,
) -> Result<Json<SlackConnection>, Problem> {
    super::read(&api, ConnectionRef { owner: auth.caller.owner(), brand }).await
}

/// Disconnect a brand from Slack
///
/// Deletes the token, so the brand's waiting Slack messages fail. The app stays installed in the workspace.
#[utoipa::path(
    delete,
    path = "/v1/brands/{id}/connections/slack",
    tag = "slack",
    operation_id = "remove_slack_connection",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    responses((status = 204, description = "The token was deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    audit: KeyAudit,
    BrandPath(brand): BrandPath,
) -> Result<StatusCode, Problem> {
    let id = ConnectionRef { owner: auth.caller.owner(), brand };
    audit.run(&api, &auth.key, "", super::remove(&api, id), |status| *status).await
}

/// Create a Slack authorization URL
///
/// Whoever opens it can connect a workspace to the brand, once and within ten minutes.
#[utoipa::path(
    post,
    path = "/v1/brands/{id}/connections/slack/authorize",
    tag = "slack",
    operation_id = "authorize_slack",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")),
    request_body = NewSlackAuthorization,
    responses((status = 200, description = "The URL to open.", body = SlackAuthorization), SlackProblems),
    security(("key" = []))
)]
pub(crate) async fn authorize(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    audit: KeyAudit,
    BrandPath(brand): BrandPath,
    request: Request,
) -> Result<Json<SlackAuthorization>, Problem> {
    let return_url = api.parse_fields(request, |NewSlackAuthorization { return_url }, _| Some(return_url)).await?;
    let id = ConnectionRef { owner: auth.caller.owner(), brand };
    audit.run(&api, &auth.key, "", super::authorize(&api, id, return_url), |_| StatusCode::OK).await
}

/// List a brand's Slack channels
///
/// Returns the public channels, and the private ones that the app was invited to. Any page can be empty.
#[utoipa::path(
    get,
    path = "/v1/brands/{id}/connections/slack/channels",
    tag = "slack",
    operation_id = "slack_channels",
    params(
        ("id" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$"),
        ("cursor" = Option<String>, Query, description = "The `next_cursor` of the previous page.")
    ),
    responses((status = 200, description = "A page of channels.", body = SlackChannelPage), SlackProblems),
    security(("key" = []))
)]
pub(crate) async fn channels(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    BrandPath(brand): BrandPath,
    uri: Uri,
) -> Result<Json<SlackChannelPage>, Problem> {
    super::channels(&api, ConnectionRef { owner: auth.caller.owner(), brand }, &uri).await
}
