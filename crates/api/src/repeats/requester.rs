//! Authenticates a request before its receipt is read, because a repeat does not reach the handler's own check.

use axum::extract::{FromRequestParts as _, RawPathParams};
use axum::http::request::Parts;
use belfry_core::ports::deliveries::Owner;
use belfry_directory::recipients::tokens::is_recipient_token;
use futures::future::BoxFuture;

use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend, Permission, bearer_token};
use crate::request::recipient_auth::{KeyOrToken, Scope};
use crate::state::SharedApi;

/// Whose idempotency keys a request shares.
pub(crate) enum KeyScope {
    Key { owner: Owner, namespace: String },
    Token { owner: Owner, recipient: String, brand: String },
}

type Authentication<'a> = BoxFuture<'a, Result<KeyScope, Problem>>;
pub(crate) type Authenticate = for<'a> fn(&'a mut Parts, &'a SharedApi) -> Authentication<'a>;

pub(crate) fn key<'a, P: Permission>(parts: &'a mut Parts, api: &'a SharedApi) -> Authentication<'a> {
    Box::pin(async move {
        let caller = Authorized::<P>::from_request_parts(parts, api).await?.caller;
        Ok(KeyScope::Key { owner: caller.owner(), namespace: caller.namespace.clone() })
    })
}

/// For the reset of a test environment, which forgets every idempotency key but its own.
pub(crate) fn key_across_resets<'a>(parts: &'a mut Parts, api: &'a SharedApi) -> Authentication<'a> {
    Box::pin(async move {
        let caller = Authorized::<CanSend>::from_request_parts(parts, api).await?.caller;
        Ok(KeyScope::Key { owner: caller.owner().in_generation(0), namespace: caller.namespace.clone() })
    })
}

pub(crate) fn key_or_token<'a, S: Scope>(parts: &'a mut Parts, api: &'a SharedApi) -> Authentication<'a> {
    if !bearer_token(&parts.headers).is_some_and(is_recipient_token) {
        return key::<CanSend>(parts, api);
    }
    Box::pin(async move {
        let token = KeyOrToken::<CanSend, S>::from_request_parts(parts, api).await?;
        let parameters = RawPathParams::from_request_parts(parts, api).await.map_err(|_| Problem::not_found())?;
        let (_, recipient) = parameters.iter().next().ok_or_else(Problem::not_found)?;
        Ok(KeyScope::Token {
            owner: token.owner,
            recipient: recipient.to_owned(),
            brand: token.brand.unwrap_or_default(),
        })
    })
}
