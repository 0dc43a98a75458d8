//! API key management endpoints, so that keys can be created and revoked while a running server has the store open.
//!
//! The scope of an `admin` key: an operator key manages every tenant; a `live` key manages its whole tenant; any other
//! key manages only its own tenant and environment, because a `test` key must never lead to real sending. Keys outside
//! the scope are treated as nonexistent.

pub mod roll;

use std::collections::BTreeSet;
use std::str::FromStr;

use crate::key_format::{self, LIVE_ENVIRONMENT, MAX_NAME_CHARS, NewKey, RANDOM_BYTES, environment_error, name_error};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use belfry_admin::key_use::read_last_uses;
use belfry_core::crypto::vault::Vault;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::{ApiKey, KeyLimits, KeyPermission, MAX_KEY_PAGE_SIZE};
use belfry_core::ports::deliveries::Owner;
use belfry_core::store_deadline;
use belfry_domain::UnixMs;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::instant::rfc3339;
use belfry_request::object::request;
use belfry_request::rules::{Reader, Rule};
use belfry_request::schema::Kind;
use belfry_request::{closed_sets, rules};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::{KeyProblems, ListProblems, ReadProblems};
use crate::key_audit::CreatedId;
use crate::names::{NameKind, unknown_name_warning};
use crate::paging::{NOT_FROM_ENDPOINT, PAGE_PARAMETERS, Page, Pager, page};
use crate::problem::Problem;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::MAX_BODY_BYTES;
use crate::request::headers::mark_replayed;
use crate::request::path::Id;
use crate::request::query::{QueryParams, decode_cursor, encode_cursor};
use crate::state::{Api, SharedApi};
use crate::warnings::WarningHeaders;

/// Maximum length of each list in `only`.
const MAX_LISTED_NAMES: usize = 100;

type KeyPager = Pager<u64, MAX_KEY_PAGE_SIZE, MAX_KEY_PAGE_SIZE>;

request! {
    /// A key to create. Omitted fields, except `can`, default to those of the calling key.
    struct NewKeyRequest as NewKey {
        /// A display name for key lists.
        name: Option<String> = text(MAX_NAME_CHARS),
        tenant: Option<String> = scope_name(),
        /// `live`, `test` or a configured environment. Other names are rejected.
        environment: Option<String> = scope_name(),
        /// Keys with the same namespace share their Idempotency-Keys. A restricted key has its own by default.
        namespace: Option<String> = scope_name(),
        /// The key's permissions. Defaults to `send` and `read`.
        can: Option<Vec<KeyPermission>> = permissions().doc_as::<closed_sets::Permission>().doc_bounds(1..=4),
        /// A key created in another region, to make it valid in this region too. Requires an operator key.
        same_as: Option<String> = secret_key(),
        /// Restricts the key, even if empty. It then writes no profile, reads no content, and reaches only the endpoints
        /// for sending, for the state of messages and for templates. Not allowed with `admin`.
        only: Option<NewKeyLimits> = nested::<NewKeyLimits>(),
        /// When the key stops working. Defaults to never.
        expires_at: Option<UnixMs> = timestamp(),
    }

    /// An absent list allows everything that need not be named.
    struct NewKeyLimits {
        /// The classes that the key may use. A sensitive class, such as `code`, must be named.
        classes: Option<BTreeSet<String>> = names(64),
        /// The templates that the key may use. With this list, it cannot send inline content. To change a built-in
        /// template, the key must name it.
        templates: Option<BTreeSet<String>> = names(128),
    }
}

fn secret_key<'a>() -> Rule<impl Reader<'a, String>> {
    rules::custom(Kind::String, |node, _| Some(node.text().unwrap_or_default().to_owned())).doc_bounds(1..=255)
}

fn names<'a>(max_chars: usize) -> Rule<impl Reader<'a, BTreeSet<String>>> {
    rules::non_empty_list(MAX_LISTED_NAMES, rules::text(max_chars), "must have at least one name, or be omitted")
        .then(|names: Vec<String>, _| Some(names.into_iter().collect()))
}

/// The name of a tenant, an environment or a namespace.
fn scope_name<'a>() -> Rule<impl Reader<'a, String>> {
    rules::text(4096).doc_bounds(1..=64).doc_pattern("^[a-z0-9_-]+$").then(|name: String, problems| {
        if let Some(detail) = name_error(&name) {
            problems.add("", detail);
        }
        Some(name)
    })
}

fn permissions<'a>() -> Rule<impl Reader<'a, Vec<KeyPermission>>> {
    let parse = rules::one_of(&KeyPermission::ALL, KeyPermission::name, "must be send, read, admin or templates");
    rules::non_empty_list(KeyPermission::ALL.len(), rules::identifier(parse), "must name at least one permission")
}

/// An API key's details, without the secret.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ApiKey)]
pub struct KeyView {
    #[schema(pattern = "^key_[0-9a-f]{12}$")]
    pub id: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    pub tenant: String,
    pub environment: String,
    pub namespace: String,
    #[schema(value_type = Vec<closed_sets::Permission>)]
    pub can: Vec<KeyPermission>,
    /// Whether the key can manage the keys of every tenant. True for the first key and for the operator key from the
    /// environment.
    pub operator: bool,
    #[schema(format = DateTime)]
    pub created_at: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub revoked_at: Option<String>,
    /// Present for a restricted key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub only: Option<KeyLimits>,
    /// When the key stops working. For a rolled key, that is the end of the overlap.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub expires_at: Option<String>,
    /// The minute in which the key was last used. Present in a list of keys, once the key has been used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub last_used_at: Option<String>,
}

/// A newly created key.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = CreatedApiKey)]
pub struct CreatedKey {
    /// The secret key. It is shown only this once.
    pub key: String,
    #[serde(flatten)]
    pub about: KeyView,
}

/// A key's public id, as used in a URL path.
pub struct KeyId(String);

impl FromStr for KeyId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let is_hex = |digits: &str| digits.len() == 12 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        if text.strip_prefix("key_").is_some_and(is_hex) { Ok(Self(text.to_owned())) } else { Err(()) }
    }
}

page!(
    /// Keys, oldest first.
    ApiKeyList = Page<KeyView>
);

impl KeyView {
    #[must_use]
    pub fn new(key: &ApiKey) -> Self {
        Self {
            id: key.id.clone(),
            name: key.name.clone(),
            tenant: key.tenant.clone(),
            environment: key.environment.clone(),
            namespace: key.namespace.clone(),
            can: key.permissions.clone(),
            operator: key.is_operator,
            created_at: rfc3339(key.created_at),
            revoked_at: key.revoked_at.map(rfc3339),
            only: key.only.clone(),
            expires_at: key.ends_at().map(rfc3339),
            last_used_at: None,
        }
    }

    /// Returns the views with `last_used_at`.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_all(vault: &Vault, keys: &[ApiKey]) -> Result<Vec<Self>, StoreError> {
        let with_use = |(key, at): (_, Option<UnixMs>)| Self { last_used_at: at.map(rfc3339), ..Self::new(key) };
        Ok(keys.iter().zip(read_last_uses(vault, keys).await?).map(with_use).collect())
    }
}

/// List API keys
///
/// Lists the keys that the calling key can manage, including revoked ones, oldest first. Neither secrets nor their
/// hashes are shown. With `limit` or `cursor` the response is one page, which may be empty and still have a
/// `next_cursor`.
#[utoipa::path(
    get,
    path = "/v1/keys",
    tag = "keys",
    operation_id = "list_keys",
    params(
        (
            "cursor" = Option<String>,
            Query,
            min_length = 1,
            max_length = 64,
            description = "The `next_cursor` of the previous page."
        ),
        (
            "limit" = Option<u16>,
            Query,
            minimum = 1,
            maximum = 1000,
            description = "Page size. Defaults to 1,000 with a `cursor`, and otherwise to all keys."
        )
    ),
    responses(
        (status = 200, description = "The API keys that the calling key can manage.", body = ApiKeyList),
        ListProblems
    ),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    uri: Uri,
) -> Result<Json<ApiKeyList>, Problem> {
    let mut params = QueryParams::from_uri(&uri, PAGE_PARAMETERS);
    let Pager { after: mut cursor, limit } = KeyPager::read(&mut params, NOT_FROM_ENDPOINT, decode_cursor);
    // Without `cursor` or `limit`, return all keys, because a caller that sends neither does not paginate.
    let is_paged = cursor.is_some() || params.text("limit").is_some();
    params.finish()?;
    let tenant = (!auth.key.is_operator).then_some(auth.key.tenant.as_str());
    let mut keys = Vec::new();
    loop {
        let page = api.deps.api_keys.list_key_page(tenant, cursor, limit);
        let mut page = api.call_store("list", page).await?;
        store_deadline::renew();
        page.keys.retain(|key| can_manage(&auth.key, &key.tenant, &key.environment));
        keys.extend(api.call_store("list", KeyView::load_all(&api.platform.vault, &page.keys)).await?);
        store_deadline::renew();
        cursor = page.next_cursor;
        if is_paged || cursor.is_none() {
            return Ok(Json(Page::new(keys, cursor.map(encode_cursor))));
        }
    }
}

/// Create an API key
///
/// The response contains the secret key, which is not stored. Only a repeat by the same API key, with the same
/// `Idempotency-Key`, shows it again.
#[utoipa::path(
    post,
    path = "/v1/keys",
    tag = "keys",
    operation_id = "create_key",
    request_body = NewKeyRequest,
    responses(
        (status = 201, description = "The API key was created and can be used immediately.", body = CreatedKey),
        KeyProblems
    ),
    security(("key" = []))
)]
pub async fn create(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Response, Problem> {
    let credential = credential_of(&request);
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let (same_as, new_key) = body.parse(|mut request: NewKeyRequest, problems| {
        Some((request.same_as.take(), validate_new_key(&api, &auth.key, request, problems)))
    })?;
    if !attempt.is_repeat() {
        check_new_key(&api, &new_key)?;
    }
    let random_bytes = choose_random_bytes(&api, &attempt, &auth.key, credential, same_as, &new_key).await?;
    let warnings = unknown_name_warning(lists_unknown_template(&api, &new_key).await?.then_some("template"));
    let (secret, key) = new_key.generate(random_bytes, api.deps.clock.now());
    Ok((WarningHeaders(warnings), store_key(&api, secret, key).await?).into_response())
}

async fn lists_unknown_template(api: &Api, new_key: &NewKey) -> Result<bool, Problem> {
    let Some(templates) = new_key.only.as_ref().and_then(|limits| limits.templates.as_ref()) else { return Ok(false) };
    let owner = Owner { tenant: new_key.tenant.clone(), environment: new_key.environment.clone() };
    let owner = api.call_store("keys", owner.current(&api.platform.vault)).await?;
    for name in templates {
        if !NameKind::Template.exists(api, &owner, name).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn credential_of(request: &Request) -> Option<HeaderValue> {
    [header::AUTHORIZATION, header::COOKIE].iter().find_map(|name| request.headers().get(name).cloned())
}

fn check_new_key(api: &Api, new_key: &NewKey) -> Result<(), Problem> {
    let policy = (api.deps.policy)();
    let problems = new_key.problems(|class| policy.classes.contains_key(class), api.deps.clock.now());
    if problems.is_empty() { Ok(()) } else { Err(Problem::invalid(problems)) }
}

async fn choose_random_bytes(
    api: &Api,
    attempt: &RequestAttempt,
    caller_key: &ApiKey,
    credential: Option<HeaderValue>,
    same_as: Option<String>,
    new_key: &NewKey,
) -> Result<[u8; RANDOM_BYTES], Problem> {
    if let Some(existing_key) = same_as {
        return random_bytes_from_existing_key(api, attempt, caller_key, &existing_key, new_key).await;
    }
    // A repeat derives the same secret. The store alone cannot, because it lacks the caller's credential.
    let salt = attempt.select(api, "salt", generate_random_bytes(api)).await?;
    let hash = api.platform.secret.hash(&[b"api key", &salt, credential.as_ref().map_or(&[], HeaderValue::as_bytes)]);
    Ok(std::array::from_fn(|index| hash[index]))
}

async fn store_key(api: &Api, secret: String, key: ApiKey) -> Result<Response, Problem> {
    api.call_store("create", api.deps.api_keys.create(key.clone())).await?;
    api.key_expiries.forget();
    let view =
        KeyView::new(&api.call_store("by_hash", api.deps.api_keys.find_key_by_hash(&key.hash)).await?.unwrap_or(key));
    Ok((StatusCode::CREATED, Extension(CreatedId(view.id.clone())), Json(CreatedKey { key: secret, about: view }))
        .into_response())
}

async fn find_managed_key(api: &Api, caller_key: &ApiKey, id: &str) -> Result<ApiKey, Problem> {
    let found_key = api.call_store("by_id", api.deps.api_keys.find_key_by_id(id)).await?;
    found_key.filter(|key| can_manage(caller_key, &key.tenant, &key.environment)).ok_or_else(Problem::not_found)
}

/// Revoke an API key
///
/// Takes effect immediately on this node and within 3 seconds on other nodes. Safe to repeat: the response shows the
/// time of the first revocation.
#[utoipa::path(
    delete,
    path = "/v1/keys/{id}",
    tag = "keys",
    operation_id = "revoke_key",
    params(("id" = String, Path, description = "The API key ID (`key_…`).")),
    responses((status = 200, description = "The API key is revoked and no longer works.", body = KeyView, headers(
        ("Idempotency-Replayed" = Option<String>, description = "`true` if the key was already revoked.")
    )), ReadProblems),
    security(("key" = []))
)]
pub async fn revoke(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    Id(KeyId(id)): Id<KeyId>,
) -> Result<Response, Problem> {
    let key_before_revocation = find_managed_key(&api, &auth.key, &id).await?;
    if !api.call_store("revoke", api.deps.api_keys.revoke(&id, api.deps.clock.now())).await? {
        return Err(Problem::not_found());
    }
    api.key_cache.evict(&key_before_revocation.hash);
    api.key_expiries.forget();
    let revoked_key =
        api.call_store("by_id", api.deps.api_keys.find_key_by_id(&id)).await?.ok_or_else(Problem::not_found)?;
    let mut response = Json(KeyView::new(&revoked_key)).into_response();
    if key_before_revocation.revoked_at.is_some() {
        mark_replayed(&mut response);
    }
    Ok(response)
}

/// Whether `caller_key` may manage the keys of this tenant and environment.
pub(crate) fn can_manage(caller_key: &ApiKey, tenant: &str, environment: &str) -> bool {
    let same_tenant = caller_key.tenant == tenant;
    caller_key.is_operator
        || same_tenant && (caller_key.environment == LIVE_ENVIRONMENT || caller_key.environment == environment)
}

/// Validates `same_as`, a key from another region, and returns the random bytes that recreate it here.
async fn random_bytes_from_existing_key(
    api: &Api,
    attempt: &RequestAttempt,
    caller_key: &ApiKey,
    existing_key: &str,
    new_key: &NewKey,
) -> Result<[u8; RANDOM_BYTES], Problem> {
    let invalid = |detail| Problem::invalid(vec![FieldProblem::new("/same_as", detail)]);
    if !caller_key.is_operator {
        return Err(invalid("requires an operator key"));
    }
    let random_bytes = key_format::extract_random_bytes(existing_key, &new_key.environment)
        .ok_or_else(|| invalid(key_format::INVALID_SAME_AS_MESSAGE))?;
    let stored = api.call_store("by_hash", api.deps.api_keys.find_key_by_hash(&key_format::hash(existing_key))).await?;
    if attempt.select(api, "existed", stored.is_some()).await? {
        return Err(invalid(key_format::KEY_EXISTS_MESSAGE));
    }
    Ok(random_bytes)
}

fn generate_random_bytes(api: &Api) -> [u8; RANDOM_BYTES] {
    let mut random_bytes = [0; RANDOM_BYTES];
    for part in random_bytes.chunks_mut(8) {
        let bytes = api.deps.rng.next_u64().to_be_bytes();
        part.copy_from_slice(&bytes[..part.len()]);
    }
    random_bytes
}

fn validate_new_key(api: &Api, caller_key: &ApiKey, request: NewKeyRequest, problems: &mut Problems) -> NewKey {
    let tenant = request.tenant.unwrap_or_else(|| caller_key.tenant.clone());
    let environment = request.environment.unwrap_or_else(|| caller_key.environment.clone());
    let only = request.only.map(|NewKeyLimits { classes, templates }| KeyLimits { classes, templates });
    let namespace = request.namespace.or_else(|| only.is_none().then(|| caller_key.namespace.clone()));
    let permissions = request.can.unwrap_or_else(|| vec![KeyPermission::Send, KeyPermission::Read]);
    if tenant != caller_key.tenant && !caller_key.is_operator {
        problems
            .add("/tenant", "must be the tenant of the requesting API key; another tenant requires an operator key");
    } else if !can_manage(caller_key, &tenant, &environment) {
        problems.add(
            "/environment",
            "must be the environment of the requesting API key; another environment requires a `live` key",
        );
    } else if let Some(detail) = environment_error(&environment, &(api.deps.environments)()) {
        problems.add("/environment", detail);
    }
    NewKey { name: request.name, tenant, environment, namespace, permissions, only, expires_at: request.expires_at }
}
