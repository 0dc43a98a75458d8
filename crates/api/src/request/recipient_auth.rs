//! Authentication on the routes that accept a recipient's own token as well as an API key.

use std::marker::PhantomData;

use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::request::Parts;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_directory::recipients::tokens::{DEFAULT_TOKEN_LIFETIME, TokenScope, is_recipient_token};
use belfry_domain::UnixMs;

use super::auth::{Authorized, Permission, bearer_token};
use crate::problem::{Code, Problem};
use crate::state::SharedApi;
use crate::state::rate_limit::RateLimitHeaders;

/// A token scope as a type, so that a handler's signature states what it requires.
pub trait Scope: Send + Sync + 'static {
    const SCOPE: TokenScope;
}

pub struct OwnInbox;
pub struct OwnPreferences;
pub struct OwnTopics;
pub struct OwnSlack;
pub struct OwnDevices;

impl Scope for OwnInbox {
    const SCOPE: TokenScope = TokenScope::Inbox;
}

impl Scope for OwnPreferences {
    const SCOPE: TokenScope = TokenScope::Preferences;
}

impl Scope for OwnTopics {
    const SCOPE: TokenScope = TokenScope::Topics;
}

impl Scope for OwnSlack {
    const SCOPE: TokenScope = TokenScope::Slack;
}

impl Scope for OwnDevices {
    const SCOPE: TokenScope = TokenScope::Devices;
}

/// Authenticates either an API key with permission `P` or a recipient's token with scope `S`. The token must belong to
/// the recipient in the route's first path parameter. Issuing a token requires `send`, so `P` must be a permission that
/// `send` grants.
pub struct KeyOrToken<P, S> {
    pub owner: Owner,
    /// The public id of the API key, or `None` for a recipient's token.
    pub key_id: Option<String>,
    /// The brand that a token is limited to.
    pub brand: Option<String>,
    /// The app that a token is limited to.
    pub app: Option<String>,
    /// When an open event stream must be closed. Streams opened with an API key expire too, because the key may have
    /// been revoked since.
    pub expires_at: UnixMs,
    requirements: PhantomData<(P, S)>,
}

impl<P, S> KeyOrToken<P, S> {
    /// Returns the brand that a request is about: the token's, or else the `requested` one.
    ///
    /// # Errors
    /// 403 if they differ.
    pub fn resolve_brand(&self, requested: Option<String>) -> Result<Option<String>, Problem> {
        match (&self.brand, requested) {
            (Some(own), Some(requested)) if *own != requested => Err(other_brand_problem()),
            (own, requested) => Ok(requested.or_else(|| own.clone())),
        }
    }
}

pub(crate) fn other_brand_problem() -> Problem {
    Problem::new(Code::Forbidden, "The token was created for another `brand`.")
}

pub(crate) fn other_app_problem() -> Problem {
    Problem::new(Code::Forbidden, "The token was created for another `app`.")
}

impl<P: Permission, S: Scope> FromRequestParts<SharedApi> for KeyOrToken<P, S> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let Some(token) = bearer_token(&parts.headers).filter(|token| is_recipient_token(token)).map(str::to_owned)
        else {
            let auth = Authorized::<P>::from_request_parts(parts, api).await?;
            let (owner, expires_at) = (auth.caller.owner(), api.deps.clock.now().plus(DEFAULT_TOKEN_LIFETIME));
            return Ok(Self {
                owner,
                key_id: Some(auth.key.id.clone()),
                brand: None,
                app: None,
                expires_at,
                requirements: PhantomData,
            });
        };
        let invalid_token =
            || Problem::new(Code::Unauthenticated, "The token has expired or does not belong to this recipient.");
        let parameters = RawPathParams::from_request_parts(parts, api).await.map_err(|_| invalid_token())?;
        let (_, recipient) = parameters.iter().next().ok_or_else(invalid_token)?;
        let grant = api.directory.recipient_tokens.verify(&token, recipient).ok_or_else(invalid_token)?;
        // All of a recipient's tokens share one rate limit.
        let rate_limit_key = RecipientRef { owner: grant.owner.clone(), recipient: recipient.to_owned() }.inbox_key();
        let limit_headers = parts.extensions.get::<RateLimitHeaders>().cloned().unwrap_or_default();
        if limit_headers.get().is_none() {
            api.charge_rate_limit(&rate_limit_key.to_string(), &limit_headers, 1)?;
        }
        if !grant.scopes.contains(&S::SCOPE) {
            let detail = format!("The token was not created with `{}` in `can`.", S::SCOPE.name());
            return Err(Problem::new(Code::Forbidden, detail));
        }
        // Check the region for every scope except the inbox. An inbox stays readable in the region that holds its
        // messages, whereas settings stored outside the recipient's home region would have no effect.
        if S::SCOPE != TokenScope::Inbox
            && let Some(home) = (api.deps.policy)().regions.intent_home(&grant.owner.tenant, Some(recipient))
        {
            return Err(Problem::misdirected(home));
        }
        let owner = api.current_owner(grant.owner).await?;
        Ok(Self {
            owner,
            key_id: None,
            brand: grant.brand,
            app: grant.app,
            expires_at: grant.expires_at,
            requirements: PhantomData,
        })
    }
}
