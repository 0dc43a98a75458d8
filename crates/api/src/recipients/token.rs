//! The endpoint that issues recipient tokens.

use axum::Json;
use axum::extract::{Request, State};
use belfry_service::recipients::tokens::{TOKEN_REQUEST_MEMBERS, TokenGrant, TokenScope, read_lifetime, read_scopes};
use belfry_service::request::instant::rfc3339;
use serde::Serialize;
use utoipa::ToSchema;

use super::RecipientPath;
use crate::openapi::{BodyProblems, closed_sets};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend};
use crate::state::SharedApi;

#[derive(ToSchema)]
pub struct NewRecipientToken {
    /// What the token may read and change.
    #[schema(min_items = 1, max_items = 3)]
    pub can: Vec<closed_sets::TokenScope>,
    /// The token's lifetime, from `1s` to `1h`. Defaults to `15m`.
    #[schema(examples("15m"), required = false, nullable = false)]
    pub lasts: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct RecipientToken {
    pub recipient: String,
    /// Send it as `Authorization: Bearer`, never in a URL.
    pub token: String,
    #[schema(value_type = Vec<closed_sets::TokenScope>)]
    pub can: Vec<TokenScope>,
    #[schema(format = DateTime)]
    pub expires_at: String,
}

/// Create a recipient token
///
/// With the token, a browser or app reaches this one recipient's data in the API key's tenant and environment. `inbox`
/// lists, streams and marks their messages, `preferences` reads and changes their preferences, and `topics` lists,
/// mutes, unmutes and leaves their topics. Nothing is stored: every call creates a new token, and a token cannot be
/// revoked before it expires. Requires a key with `send`.
#[utoipa::path(
    post,
    path = "/v1/recipients/{id}/token",
    tag = "recipients",
    operation_id = "recipient_token",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9._~:@-]{1,255}$", description = "Your ID for the recipient.")),
    request_body = NewRecipientToken,
    responses((status = 200, description = "The recipient token.", body = RecipientToken), BodyProblems),
    security(("key" = []))
)]
pub(super) async fn create_token(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(recipient): RecipientPath,
    request: Request,
) -> Result<Json<RecipientToken>, Problem> {
    let (scopes, lifetime) = api
        .parse_fields(request, TOKEN_REQUEST_MEMBERS, |object, problems| {
            Some((read_scopes(object, problems), read_lifetime(object, problems)))
        })
        .await?;
    let grant = TokenGrant { owner: auth.caller.owner(), scopes, expires_at: api.deps.clock.now().plus(lifetime) };
    let token = api.services.recipient_tokens.issue(&recipient, &grant);
    let (can, expires_at) = (grant.scopes.into_iter().collect(), rfc3339(grant.expires_at));
    Ok(Json(RecipientToken { recipient, token, can, expires_at }))
}
