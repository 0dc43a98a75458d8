//! The endpoint that issues recipient tokens.

use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::text::duration::ConfigDuration;
use belfry_core::text::recipient_id::is_valid_id;
use belfry_directory::brands::UNKNOWN_BRAND;
use belfry_directory::recipients::tokens;
use belfry_directory::recipients::tokens::{DEFAULT_TOKEN_LIFETIME, TokenGrant, TokenScope};
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use belfry_request::rules::{self, Reader, Rule};
use serde::Serialize;
use utoipa::ToSchema;

use super::invalid_path_problem;
use crate::annotations::ConflictProblems;
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend, MAX_BEARER_TOKEN_BYTES};
use crate::request::path::Id;
use crate::state::{Api, SharedApi};

request! {
    struct NewRecipientToken {
        /// What the token may read and change.
        can: Vec<TokenScope> = scopes().doc_required().doc_as::<tokens::schema::TokenScope>(),
        /// The token's lifetime, from `1s` to `1h`. Defaults to `15m`.
        lasts: Option<Duration> = token_lifetime(),
        /// Limits the token to this brand's data, and to inbox messages without a brand.
        brand: Option<String> = brand_id(),
        /// Limits the token to this app's devices, and to the inbox messages for it or for all apps. `devices` requires it.
        app: Option<String> = text(255),
    }
}

fn scopes<'a>() -> Rule<impl Reader<'a, Vec<TokenScope>>> {
    let parse =
        rules::one_of(&TokenScope::ALL, TokenScope::name, "must be inbox, preferences, topics, slack or devices");
    let max_scopes = TokenScope::ALL.len();
    rules::list(max_scopes, rules::identifier(parse)).doc_bounds(1..=max_scopes)
}

fn token_lifetime<'a>() -> Rule<impl Reader<'a, Duration>> {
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
    #[schema(value_type = Vec<tokens::schema::TokenScope>)]
    pub can: Vec<TokenScope>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub app: Option<String>,
    #[schema(format = DateTime)]
    pub expires_at: String,
}

/// Create a recipient token
///
/// With the token, a browser or app reaches this one recipient's data in the API key's tenant and environment. `inbox`
/// lists, streams and marks their messages, `preferences` reads and changes their preferences, and `topics` lists,
/// mutes, unmutes and leaves their topics. `slack` connects and disconnects the brand's Slack workspace, lists its
/// channels and saves them as destinations. `devices` registers and removes their devices of one `app`. Nothing is
/// stored: every call creates a new token, and a token cannot be revoked before it expires.
/// Requires a key with `send`.
#[utoipa::path(
    post,
    path = "/v1/recipients/{id}/token",
    tag = "recipients",
    operation_id = "recipient_token",
    params(("id" = String, Path, description = "Your ID for the recipient.")),
    request_body = NewRecipientToken,
    responses((status = 200, description = "The recipient token.", body = RecipientToken), ConflictProblems),
    security(("key" = []))
)]
pub(crate) async fn create_token(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    Id(recipient): Id<String>,
    request: Request,
) -> Result<Json<RecipientToken>, Problem> {
    let grant = api
        .parse_fields(request, |NewRecipientToken { can, lasts, brand, app }, problems| {
            if can.is_empty() && !problems.permanent.iter().any(|problem| problem.pointer.starts_with("/can")) {
                problems.add("/can", "must list at least one of inbox, preferences, topics, slack and devices");
            }
            if can.contains(&TokenScope::Slack) && brand.is_none() && !problems.has_any_at("/brand") {
                problems.add("/brand", "is required if `can` has slack");
            }
            if can.contains(&TokenScope::Devices) && app.is_none() && !problems.has_any_at("/app") {
                problems.add("/app", "is required if `can` has devices");
            }
            let expires_at = api.deps.clock.now().plus(lasts.unwrap_or(DEFAULT_TOKEN_LIFETIME));
            Some(TokenGrant { owner: auth.caller.owner(), scopes: can.into_iter().collect(), brand, app, expires_at })
        })
        .await?;
    // Any `to.recipient` can have an inbox. Everything else needs an id under which a recipient can be stored.
    if !is_valid_id(&recipient) && grant.scopes.iter().any(|scope| *scope != TokenScope::Inbox) {
        return Err(invalid_path_problem(&["id"]));
    }
    let token = issue_token(&api, &recipient, &grant).await?;
    let (can, expires_at) = (grant.scopes.into_iter().collect(), rfc3339(grant.expires_at));
    Ok(Json(RecipientToken { recipient, token, can, brand: grant.brand, app: grant.app, expires_at }))
}

/// Validates the grant's brand, and returns the token.
async fn issue_token(api: &Api, recipient: &str, grant: &TokenGrant) -> Result<String, Problem> {
    if let Some(id) = &grant.brand {
        let error = match api.call_store("brand", api.directory.brands.get(&grant.owner, id)).await? {
            _ if id == DEFAULT_BRAND => Some("cannot be `default`, which counts as no brand"),
            None => Some(UNKNOWN_BRAND),
            Some(brand) if !brand.workspace && grant.scopes.contains(&TokenScope::Preferences) => {
                Some("must be a workspace if `can` has preferences, because other brands have none of their own")
            }
            Some(_) => None,
        };
        if let Some(detail) = error {
            return Err(Problem::invalid(vec![FieldProblem::new("/brand", detail)]));
        }
    }
    let token = api.directory.recipient_tokens.issue(recipient, grant);
    if grant.app.is_some() && token.len() > MAX_BEARER_TOKEN_BYTES {
        return Err(Problem::invalid(vec![FieldProblem::new("/app", "is too long to fit in a token")]));
    }
    Ok(token)
}
