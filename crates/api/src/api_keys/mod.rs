//! API key management endpoints, so that keys can be created and revoked while a running server has the store open.
//!
//! The scope of an `admin` key: an operator key manages every tenant; a `live` key manages its whole tenant; any other
//! key manages only its own tenant and environment, because a `test` key must never lead to real sending. Keys outside
//! the scope are treated as nonexistent.

pub mod secret;

use std::str::FromStr;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use belfry_core::ports::api_keys::{ApiKey, KeyPermission, MAX_KEY_PAGE_SIZE};
use belfry_service::request::fields::{FieldProblem, ObjectReader, Problems, single_line};
use belfry_service::request::instant::rfc3339;
use belfry_service::request::json::Node;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::notifications::{Id, mark_replayed};
use crate::openapi::{BodyProblems, ListProblems, ReadProblems};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::query::{QueryParams, decode_cursor, encode_cursor};
use crate::routes::{Routes, routes};
use crate::state::{Api, SharedApi};
use secret::{LIVE_ENVIRONMENT, MAX_NAME_CHARS, NewKey, RANDOM_BYTES, environment_error, name_error};

pub const LIST_PARAMETERS: &[&str] = &["cursor", "limit"];
const NEW_KEY_MEMBERS: &[&str] = &["name", "tenant", "environment", "namespace", "can", "same_as"];

pub(super) fn routes() -> Routes {
    routes![list, create, revoke]
}

/// A key to create. Omitted fields, except `can`, default to those of the calling key.
#[derive(ToSchema)]
#[schema(as = NewKey)]
pub struct NewKeyRequest {
    /// A display name for key lists.
    #[schema(min_length = 1, max_length = 100, nullable = false, required = false)]
    pub name: Option<String>,
    #[schema(min_length = 1, max_length = 64, pattern = "^[a-z0-9_-]+$", nullable = false, required = false)]
    pub tenant: Option<String>,
    /// `live`, `test` or a configured environment. Other names are rejected, because messages in a mistyped environment
    /// would really be sent.
    #[schema(min_length = 1, max_length = 64, pattern = "^[a-z0-9_-]+$", nullable = false, required = false)]
    pub environment: Option<String>,
    /// Keys with the same namespace share their Idempotency-Keys.
    #[schema(min_length = 1, max_length = 64, pattern = "^[a-z0-9_-]+$", nullable = false, required = false)]
    pub namespace: Option<String>,
    /// The key's permissions. Defaults to `send` and `read`.
    #[schema(min_items = 1, max_items = 3, nullable = false, required = false)]
    pub can: Option<Vec<Permission>>,
    /// A key created in another region, to make it valid in this region too. Requires an operator key.
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub same_as: Option<String>,
}

/// A permission of an API key.
#[derive(ToSchema)]
#[schema(rename_all = "snake_case")]
pub enum Permission {
    Send,
    Read,
    Admin,
    Templates,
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
    #[schema(value_type = Vec<Permission>)]
    pub can: Vec<KeyPermission>,
    /// Whether the key can manage the keys of every tenant. True for the first key and for the operator key from the
    /// environment.
    #[serde(default)]
    pub operator: bool,
    #[schema(format = DateTime)]
    pub created_at: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub revoked_at: Option<String>,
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

/// Keys, oldest first.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ApiKeyList)]
pub struct KeyList {
    pub data: Vec<KeyView>,
    #[serde(default)]
    pub has_more: bool,
    /// Send as `cursor` to continue. Present when `has_more` is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next_cursor: Option<String>,
}

impl KeyList {
    #[must_use]
    pub fn from_keys<'a>(keys: impl IntoIterator<Item = &'a ApiKey>) -> Self {
        Self { data: keys.into_iter().map(KeyView::new).collect(), has_more: false, next_cursor: None }
    }

    #[must_use]
    pub fn keys(&self) -> &[KeyView] {
        &self.data
    }
}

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
        }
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
        (status = 200, description = "The API keys that the calling key can manage.", body = KeyList),
        ListProblems
    ),
    security(("key" = []))
)]
pub async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    uri: Uri,
) -> Result<Json<KeyList>, Problem> {
    let mut params = QueryParams::from_uri(&uri, LIST_PARAMETERS);
    let mut cursor = params.parsed("cursor", "must be a `next_cursor` returned by this endpoint", decode_cursor);
    let limit = params.parsed("limit", "must be a number from 1 to 1000", |text| {
        text.parse::<u16>().ok().filter(|limit| (1..=MAX_KEY_PAGE_SIZE).contains(limit))
    });
    params.finish()?;
    // Without `cursor` or `limit`, return all keys, because a caller that sends neither does not paginate.
    let is_paged = cursor.is_some() || limit.is_some();
    let tenant = (!auth.key.is_operator).then_some(auth.key.tenant.as_str());
    let mut keys = Vec::new();
    loop {
        let page = api.deps.api_keys.list_key_page(tenant, cursor, limit.unwrap_or(MAX_KEY_PAGE_SIZE));
        let page = api.call_store("list", page).await?;
        let visible_keys = page.keys.iter().filter(|key| can_manage(&auth.key, &key.tenant, &key.environment));
        keys.extend(visible_keys.map(KeyView::new));
        cursor = page.next_cursor;
        if is_paged || cursor.is_none() {
            return Ok(Json(KeyList {
                data: keys,
                has_more: cursor.is_some(),
                next_cursor: cursor.map(encode_cursor),
            }));
        }
    }
}

/// Create an API key
///
/// The response contains the secret key, which is shown only once. If the response is lost, the key still exists
/// although nobody knows its secret; it appears in the list and can be revoked.
#[utoipa::path(
    post,
    path = "/v1/keys",
    tag = "keys",
    operation_id = "create_key",
    request_body = NewKeyRequest,
    responses(
        (status = 201, description = "The API key was created and can be used immediately.", body = CreatedKey),
        BodyProblems
    ),
    security(("key" = []))
)]
pub async fn create(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    request: Request,
) -> Result<Response, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let node = parse_json(&body.bytes)?;
    let new_key = parse_new_key(&api, &auth.key, &node)?;
    let random_bytes = match node.member("same_as") {
        Some(existing_key) => {
            random_bytes_from_existing_key(&api, &auth.key, existing_key.text().unwrap_or_default(), &new_key).await?
        }
        None => generate_random_bytes(&api),
    };
    let (secret, key) = new_key.generate(random_bytes, api.deps.clock.now());
    let view = KeyView::new(&key);
    api.call_store("create", api.deps.api_keys.create(key)).await?;
    Ok((StatusCode::CREATED, Json(CreatedKey { key: secret, about: view })).into_response())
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
    let found_key = api.call_store("by_id", api.deps.api_keys.find_key_by_id(&id)).await?;
    let found_key = found_key.filter(|key| can_manage(&auth.key, &key.tenant, &key.environment));
    let key_before_revocation = found_key.ok_or_else(Problem::not_found)?;
    if !api.call_store("revoke", api.deps.api_keys.revoke(&id, api.deps.clock.now())).await? {
        return Err(Problem::not_found());
    }
    api.key_cache.evict(&key_before_revocation.hash);
    let revoked_key =
        api.call_store("by_id", api.deps.api_keys.find_key_by_id(&id)).await?.ok_or_else(Problem::not_found)?;
    let mut response = Json(KeyView::new(&revoked_key)).into_response();
    if key_before_revocation.revoked_at.is_some() {
        mark_replayed(&mut response);
    }
    Ok(response)
}

/// Whether `caller_key` may manage the keys of this tenant and environment.
fn can_manage(caller_key: &ApiKey, tenant: &str, environment: &str) -> bool {
    let same_tenant = caller_key.tenant == tenant;
    caller_key.is_operator
        || same_tenant && (caller_key.environment == LIVE_ENVIRONMENT || caller_key.environment == environment)
}

/// Validates `same_as`, a key from another region, and returns the random bytes that recreate it here.
async fn random_bytes_from_existing_key(
    api: &Api,
    caller_key: &ApiKey,
    existing_key: &str,
    new_key: &NewKey,
) -> Result<[u8; RANDOM_BYTES], Problem> {
    let invalid = |detail| Problem::invalid(vec![FieldProblem::new("/same_as", detail)]);
    if !caller_key.is_operator {
        return Err(invalid("requires an operator key"));
    }
    let random_bytes = secret::extract_random_bytes(existing_key, &new_key.environment)
        .ok_or_else(|| invalid(secret::INVALID_SAME_AS_MESSAGE))?;
    match api.call_store("by_hash", api.deps.api_keys.find_key_by_hash(&secret::hash(existing_key))).await? {
        Some(_) => Err(invalid(secret::KEY_EXISTS_MESSAGE)),
        None => Ok(random_bytes),
    }
}

fn generate_random_bytes(api: &Api) -> [u8; RANDOM_BYTES] {
    let mut random_bytes = [0; RANDOM_BYTES];
    for part in random_bytes.chunks_mut(8) {
        let bytes = api.deps.rng.next_u64().to_be_bytes();
        part.copy_from_slice(&bytes[..part.len()]);
    }
    random_bytes
}

fn parse_new_key(api: &Api, caller_key: &ApiKey, node: &Node<'_>) -> Result<NewKey, Problem> {
    let mut problems = Problems::default();
    let Some(object) = ObjectReader::open(node, "", NEW_KEY_MEMBERS, &mut problems) else {
        return Err(Problem::invalid(problems.into_sorted()));
    };
    let mut read_name = |member: &str, default: &str| {
        if !object.has(member) {
            return default.to_owned();
        }
        let name = object.text(member, single_line(4096), &mut problems).unwrap_or_else(|| default.to_owned());
        if let Some(detail) = name_error(&name) {
            problems.add(object.pointer_to(member), detail);
        }
        name
    };
    let tenant = read_name("tenant", &caller_key.tenant);
    let environment = read_name("environment", &caller_key.environment);
    let namespace = read_name("namespace", &caller_key.namespace);
    let permissions = parse_permissions(&object, &mut problems);
    let name = object.text("name", single_line(MAX_NAME_CHARS), &mut problems);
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
    if !problems.is_empty() {
        return Err(Problem::invalid(problems.into_sorted()));
    }
    Ok(NewKey { name, tenant, environment, namespace, permissions })
}

fn parse_permissions(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Vec<KeyPermission> {
    if !object.has("can") {
        return vec![KeyPermission::Send, KeyPermission::Read];
    }
    let items = object.list("can", KeyPermission::ALL.len(), problems);
    if items.is_empty() {
        problems.add("/can", "must name at least one permission");
    }
    let mut permissions = Vec::new();
    for (pointer, item) in items {
        match item.text().and_then(|text| KeyPermission::ALL.into_iter().find(|permission| permission.name() == text)) {
            Some(permission) => permissions.push(permission),
            None => problems.add(pointer, "must be send, read, admin or templates"),
        }
    }
    permissions
}
