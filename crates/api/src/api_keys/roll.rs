//! Replaces an API key with a new one that has the same rights.

use std::time::Duration;

use axum::extract::{Request, State};
use axum::response::Response;
use belfry_core::ports::api_keys::ApiKey;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::UnixMs;
use belfry_request::object::request;

use super::{
    CreatedKey, KeyId, check_new_key, choose_random_bytes, credential_of, find_managed_key, secret_key, store_key,
};
use crate::annotations::KeyProblems;
use crate::key_format::NewKey;
use crate::problem::{Code, Problem};
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::MAX_SMALL_BODY_BYTES;
use crate::request::path::Id;
use crate::state::SharedApi;

const DEFAULT_OVERLAP: Duration = Duration::from_secs(86_400);
const MAX_OVERLAP: Duration = Duration::from_secs(90 * 86_400);
pub const REVOKED_MESSAGE: &str = "A revoked key cannot be rolled. Create a new key instead.";

request! {
    struct KeyRoll {
        /// How long the old key keeps working, from `0s` to `90d`. Defaults to `24h`. It never outlives its own expiry.
        overlap: Option<Duration> = line().example("24h").parse(parse_overlap),
        /// When the new key stops working. By default, it has the lifetime that the old key had.
        expires_at: Option<UnixMs> = timestamp(),
        /// The key that this roll has created in another region, to use it here too. Requires an operator key.
        same_as: Option<String> = secret_key(),
    }
}

/// # Errors
/// The text is no duration, or is too long a one.
pub fn parse_overlap(text: &str) -> Result<Duration, &'static str> {
    let overlap = text.parse::<ConfigDuration>().ok().map(|duration| duration.0);
    overlap.filter(|overlap| *overlap <= MAX_OVERLAP).ok_or("must be from 0s to 90d, such as 24h")
}

/// Roll an API key
///
/// Creates a key with the same name, rights and namespace, so that a retry with the new key is still a duplicate. The
/// old key expires after the overlap. Only an operator key can roll an operator key.
#[utoipa::path(
    post,
    path = "/v1/keys/{id}/roll",
    tag = "keys",
    operation_id = "roll_key",
    params(("id" = String, Path, description = "The API key ID (`key_…`).")),
    request_body(content = Option<KeyRoll>, description = "The request body is optional."),
    responses((status = 201, description = "The new key, which can be used immediately.", body = CreatedKey), KeyProblems),
    security(("key" = []))
)]
pub(crate) async fn roll(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanAdmin>,
    Id(KeyId(id)): Id<KeyId>,
    request: Request,
) -> Result<Response, Problem> {
    let credential = credential_of(&request);
    let body = api.optional_json_body(request, MAX_SMALL_BODY_BYTES).await?;
    let KeyRoll { overlap, expires_at, same_as } = body.parse(|roll, _| Some(roll))?;
    let old_key = find_managed_key(&api, &auth.key, &id).await?;
    if old_key.is_operator && !auth.key.is_operator {
        return Err(Problem::new(Code::Forbidden, "Only an operator key can roll an operator key."));
    }
    let new_key = NewKey::successor_of(&old_key, expires_at, api.deps.clock.now());
    if !attempt.is_repeat() {
        if old_key.revoked_at.is_some() {
            return Err(Problem::new(Code::InvalidState, REVOKED_MESSAGE));
        }
        // A class that the key names may have been removed since.
        check_new_key(&api, &NewKey { only: None, ..new_key.clone() })?;
    }
    let random_bytes = choose_random_bytes(&api, &attempt, &auth.key, credential, same_as, &new_key).await?;
    let (secret, key) = new_key.generate(random_bytes, api.deps.clock.now());
    // The new key comes first, so that an interruption leaves a key that works.
    let response = store_key(&api, secret, ApiKey { is_operator: old_key.is_operator, ..key }).await?;
    let retires_at = api.deps.clock.now().plus(overlap.unwrap_or(DEFAULT_OVERLAP));
    api.call_store("retire", api.deps.api_keys.retire(&id, retires_at)).await?;
    api.key_cache.evict(&old_key.hash);
    api.key_expiries.forget();
    Ok(response)
}
