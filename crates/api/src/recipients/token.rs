//! The endpoint that issues recipient tokens.

use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use belfry_core::text::duration::ConfigDuration;
use belfry_service::recipients::tokens::{DEFAULT_TOKEN_LIFETIME, TokenGrant, TokenScope};
use belfry_service::request::instant::rfc3339;
use belfry_service::request::object::request;
use belfry_service::request::rules::{self, Reader, Rule};
use serde::Serialize;
use utoipa::ToSchema;

use super::RecipientPath;
use crate::openapi::{BodyProblems, closed_sets};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend};
use crate::state::SharedApi;

request! {
    struct NewRecipientToken {
        /// What the token may read and change.
        can: Vec<TokenScope> = scopes().doc_required().doc_as::<closed_sets::TokenScope>(),
        /// The token's lifetime, from `1s` to `1h`. Defaults to `15m`.
        lasts: Option<Duration> = token_lifetime(),
    }
}

fn scopes<'a>() -> Rule<impl Reader<'a, Vec<TokenScope>>> {
    let parse = rules::one_of(&TokenScope::ALL, TokenScope::name, "must be inbox, preferences or topics");
    let max_scopes = TokenScope::ALL.len();
    rules::list(max_scopes, rules::identifier(parse)).doc_bounds(1..=max_scopes)
}

pub(crate) fn token_lifetime<'a>() -> Rule<impl Reader<'a, Duration>> {
    rules::line().example("15m").parse(|text| {
        let allowed = Duration::from_secs(1)..=Duration::from_secs(3_600);
        let lifetime = text.parse::<ConfigDuration>().ok().map(|duration| duration.0);
        lifetime.filter(|lifetime| allowed.contains(lifetime)).ok_or("must be from 1s to 1h, such as 15m")
    })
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
        .parse_fields(request, |NewRecipientToken { can, lasts }, problems| {
            if can.is_empty() && !problems.permanent.iter().any(|problem| problem.pointer.starts_with("/can")) {
                problems.add("/can", "must list at least one of inbox, preferences and topics");
            }
            Some((can.into_iter().collect(), lasts.unwrap_or(DEFAULT_TOKEN_LIFETIME)))
        })
        .await?;
    let grant = TokenGrant { owner: auth.caller.owner(), scopes, expires_at: api.deps.clock.now().plus(lifetime) };
    let token = api.services.recipient_tokens.issue(&recipient, &grant);
    let (can, expires_at) = (grant.scopes.into_iter().collect(), rfc3339(grant.expires_at));
    Ok(Json(RecipientToken { recipient, token, can, expires_at }))
}
