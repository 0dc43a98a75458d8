//! Bearer key authentication. The tenant, environment, namespace and permissions come from the key alone.

use std::borrow::Cow;
use std::marker::PhantomData;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Uri, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::generation::is_resettable;
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_core::ports::deliveries::Owner;
use belfry_directory::recipients::tokens::is_recipient_token;
use belfry_request::caller::Caller;
use belfry_request::instant::rfc3339;
use futures::future::BoxFuture;

use crate::key_format;
use crate::problem::{Code, Problem};
use crate::state::key_cache::Identity;
use crate::state::rate_limit::RateLimitHeaders;
use crate::state::{Api, SharedApi};

/// Path prefixes of the integration endpoints.
const INTEGRATION_PREFIXES: [&str; 2] = ["/notify", "/v1/alerts/"];
/// Maximum length of a bearer token. Bootstrap keys have 32 to 128 visible characters and generated keys have fewer
/// than 128, but recipient tokens are longer.
pub(crate) const MAX_BEARER_TOKEN_BYTES: usize = 512;

impl Api {
    /// Returns the caller of a key's requests, in its environment's current generation.
    pub(crate) async fn caller(&self, Identity { caller, .. }: &Identity) -> Result<Arc<Caller>, Problem> {
        if !is_resettable(&caller.environment) {
            return Ok(Arc::clone(caller));
        }
        let Owner { tenant, environment } = self.current_owner(caller.owner()).await?;
        Ok(Arc::new(Caller { tenant, environment, ..Caller::clone(caller) }))
    }

    pub(crate) async fn current_owner(&self, owner: Owner) -> Result<Owner, Problem> {
        if !is_resettable(&owner.environment) {
            return Ok(owner);
        }
        Box::pin(self.call_store("generation", owner.current(&self.platform.vault))).await
    }

    async fn authenticate_request(&self, parts: &Parts) -> Result<Identity, Problem> {
        // The dashboard's middleware sets this key for a session that it has authorised for this request.
        if let Some(session_key) = parts.extensions.get::<ApiKey>() {
            return Ok(Identity::new(session_key.clone()));
        }
        let token = api_key_in(&parts.headers, &parts.uri);
        self.authenticate_token(&token.ok_or_else(|| unauthenticated_problem("Send `Authorization: Bearer <key>`."))?)
            .await
    }

    /// Returns the valid API key that matches `token`.
    ///
    /// # Errors
    /// 401 for an invalid key, or 503 if the store is unavailable.
    pub async fn authenticate_token(&self, token: &str) -> Result<Identity, Problem> {
        let key_hash = key_format::hash(token);
        if let Some(identity) = self.bootstrap_identity.as_ref().filter(|identity| identity.key.hash == key_hash) {
            return Ok(identity.clone());
        }
        if is_recipient_token(token) {
            return Err(unauthenticated_problem("This request needs an API key, not a recipient's token."));
        }
        if !key_format::is_well_formed(token) {
            return Err(unauthenticated_problem("The API key is malformed or contains a typo."));
        }
        let identity = match self.key_cache.get(&key_hash, self.deps.clock.monotonic()) {
            Some(identity) => identity,
            None => Box::pin(self.load_identity(&key_hash)).await?,
        };
        match identity.key.ends_at().filter(|at| *at <= self.deps.clock.now()) {
            Some(at) => Err(unauthenticated_problem(&format!("The API key expired at {}.", rfc3339(at)))),
            None => Ok(identity),
        }
    }

    async fn load_identity(&self, key_hash: &str) -> Result<Identity, Problem> {
        let read_at = self.deps.clock.monotonic();
        let stored_key = self.call_store("by_hash", self.deps.api_keys.find_key_by_hash(key_hash)).await?;
        let identity = stored_key.filter(|key| key.revoked_at.is_none()).map(Identity::new);
        let identity = identity.ok_or_else(|| unauthenticated_problem("The API key is unknown or revoked."))?;
        self.key_cache.put(&identity, read_at);
        // A key in use is loaded every few seconds, which is often enough.
        if let Some(admin) = &self.admin {
            admin.record_key_use(&identity.key);
        }
        Ok(identity)
    }
}

/// Returns what a request offers as its API key.
pub(crate) fn api_key_in<'a>(headers: &'a HeaderMap, uri: &Uri) -> Option<Cow<'a, str>> {
    bearer_token(headers).map(Cow::Borrowed).or_else(|| basic_auth_password(headers, uri).map(Cow::Owned))
}

pub(crate) fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let mut values = headers.get_all(header::AUTHORIZATION).iter();
    let (Some(value), None) = (values.next(), values.next()) else { return None };
    let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
    let token = token.trim();
    let is_valid = scheme.eq_ignore_ascii_case("bearer") && !token.is_empty() && token.len() <= MAX_BEARER_TOKEN_BYTES;
    is_valid.then_some(token)
}

fn unauthenticated_problem(detail: &str) -> Problem {
    Problem::new(Code::Unauthenticated, detail)
}

/// A permission as a type, so that a handler's signature states what it requires.
pub trait Permission: Send + Sync + 'static {
    /// The key needs at least one of these permissions.
    const ANY_OF: &'static [KeyPermission];
    /// The permission's name in the 403 error message.
    const NAME: &'static str;
    /// Number of calls charged to the rate limit. 0 if the handler charges a cost that depends on the body.
    const COST: u32 = 1;
    /// Whether an operator key has the permission without listing it.
    const IS_IMPLIED_FOR_OPERATORS: bool = false;

    fn is_granted(key: &ApiKey) -> bool {
        (Self::IS_IMPLIED_FOR_OPERATORS && key.is_operator)
            || Self::ANY_OF.iter().any(|required| key.permissions.contains(required))
    }
}

pub struct CanSend;
/// Permission to send a batch. Each item counts as one call.
pub struct CanSendBatch;
pub struct CanRead;
pub struct CanAdmin;
/// Permission to view stored recipient data. Granted both to keys that write it (`send`) and to keys that investigate
/// messages (`read`).
pub struct CanReadOrSend;
pub struct CanEditTemplates;
pub struct CanReadTemplates;

impl Permission for CanSend {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Send];
    const NAME: &'static str = "`send`";
}

impl Permission for CanSendBatch {
    const ANY_OF: &'static [KeyPermission] = CanSend::ANY_OF;
    const NAME: &'static str = CanSend::NAME;
    const COST: u32 = 0;
}

impl Permission for CanRead {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Read];
    const NAME: &'static str = "`read`";
}

impl Permission for CanAdmin {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Admin];
    const NAME: &'static str = "`admin`";
}

impl Permission for CanReadOrSend {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Read, KeyPermission::Send];
    const NAME: &'static str = "`read` or `send`";
}

impl Permission for CanEditTemplates {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Templates];
    const NAME: &'static str = "`templates`";
    const IS_IMPLIED_FOR_OPERATORS: bool = true;
}

impl Permission for CanReadTemplates {
    const ANY_OF: &'static [KeyPermission] = &[KeyPermission::Read, KeyPermission::Templates];
    const NAME: &'static str = "`read` or `templates`";
}

/// A caller whose API key grants the permission `P`.
pub struct Authorized<P> {
    pub caller: Arc<Caller>,
    /// The API key, for endpoints that manage keys.
    pub key: Arc<ApiKey>,
    /// Rate limit headers, for handlers that charge the rate limit themselves.
    pub limit_headers: RateLimitHeaders,
    permission: PhantomData<P>,
}

impl<P: Permission> FromRequestParts<SharedApi> for Authorized<P> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let identity = api.authenticate_request(parts).await?;
        let key = &identity.key;
        let limit_headers = parts.extensions.get::<RateLimitHeaders>().cloned().unwrap_or_default();
        // A request with a receipt is authenticated twice, and charged once.
        if P::COST > 0 && limit_headers.get().is_none() {
            api.charge_rate_limit(&key.hash, &limit_headers, P::COST)?;
        }
        if !P::is_granted(key) {
            return Err(Problem::new(Code::Forbidden, format!("The API key lacks the {} permission.", P::NAME)));
        }
        api.check_region(key, parts)?;
        parts.extensions.insert(identity.sender.clone());
        let caller = api.caller(&identity).await?;
        if key.only.is_some() {
            Box::pin(api.authorize_restricted(key, &caller, parts)).await?;
        }
        Ok(Self { caller, key: identity.key, limit_headers, permission: PhantomData })
    }
}

type KeyAuthorization<'a> = BoxFuture<'a, Result<Arc<ApiKey>, Problem>>;
pub(crate) type AuthorizeKey = for<'a> fn(&'a mut Parts, &'a SharedApi) -> KeyAuthorization<'a>;

/// Makes the handler's own check ahead of it.
pub(crate) fn with<'a, P: Permission>(parts: &'a mut Parts, api: &'a SharedApi) -> KeyAuthorization<'a> {
    Box::pin(async move { Ok(Authorized::<P>::from_request_parts(parts, api).await?.key) })
}

/// Returns the API key given as the password of `Authorization: Basic`, the only scheme that some integration clients
/// support. Only applies to integration paths.
fn basic_auth_password(headers: &HeaderMap, uri: &Uri) -> Option<String> {
    INTEGRATION_PREFIXES.iter().find(|prefix| uri.path().starts_with(*prefix))?;
    let (scheme, credentials) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let credentials = STANDARD.decode(credentials.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    Some(String::from_utf8(credentials).ok()?.split_once(':')?.1.to_owned())
}
