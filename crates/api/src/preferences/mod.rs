//! Endpoints for recipients' notification preferences, and the hosted unsubscribe and preferences pages.

pub mod access;
pub mod pages;
pub mod view;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use belfry_core::crypto::links::LinkPayload;
use belfry_directory::brands::UNKNOWN_BRAND;
use belfry_directory::preferences::request::{NewConsent, NewPreferencesLink, PreferencesRequest};
use belfry_directory::preferences::{ChangeOutcome, DEFAULT_LINK_TTL};
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use self::access::{PreferenceAccess, brand_parameter};
use self::view::PreferencesView;
use crate::annotations::{BodyProblems, ConflictProblems, Identifier, PathIdProblems};
use crate::problem::Problem;
use crate::recipients::RecipientPath;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::recipient_auth::{KeyOrToken, OwnPreferences};
use crate::state::SharedApi;

pub(crate) const PARAMETERS: &[&str] = &["brand"];

/// Set a recipient's preferences
///
/// Replaces the stored opt-ins. Deliveries that are turned off end as `suppressed`: immediately if they are
/// accepted from now on, or when they are next due if they were accepted earlier. The recipient does not have to be
/// stored. Safe to repeat. Also accepts the recipient's token with `preferences`.
///
/// An opt-out that the request omits is kept. To lift one, set it to `true` or list it in `unset`. To start afresh,
/// delete the preferences first. An omitted `frequency` or `quiet_hours` is kept too. Without `row_only`, an entry of
/// `categories` that is repeated unchanged stays row-only if it was.
///
/// The body can also be a whole `GET` response, of any recipient. Its read-only members are ignored.
#[utoipa::path(
    put,
    path = "/v1/preferences/{id}",
    tag = "preferences",
    operation_id = "put_preferences",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        ("brand" = Option<String>, Query, description = "A workspace. Omit it for the general settings.")
    ),
    request_body = PreferencesRequest,
    responses(
        (status = 200, description = "The preferences were replaced.", body = PreferencesView),
        (status = 201, description = "The preferences were created.", body = PreferencesView),
        ConflictProblems
    ),
    security(("key" = []))
)]
pub async fn put(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnPreferences>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<(StatusCode, Json<PreferencesView>), Problem> {
    let access = PreferenceAccess::from_request(auth, id, request.uri(), request.headers())?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let outcome = access.replace(&api, &parse_json(&body.bytes)?).await?;
    let status = if outcome == ChangeOutcome::Created { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, Json(access.view(&api).await?)))
}

/// Change some of a recipient's preferences
///
/// Stores the settings in the request and keeps all others, so concurrent changes to different settings do not
/// overwrite each other. Safe to repeat. Also accepts the recipient's token with `preferences`.
///
/// A class's setting under `categories` covers its categories. A screen uses `row_only` for its switches, and
/// `class_enabled` to turn a whole class off or on. Turning off the last switch of a class also turns the class off.
#[utoipa::path(
    patch,
    path = "/v1/preferences/{id}",
    tag = "preferences",
    operation_id = "update_preferences",
    params(
        ("id" = Identifier, Path, description = "Your ID for the recipient."),
        ("brand" = Option<String>, Query, description = "A workspace. Omit it for the general settings.")
    ),
    request_body = PreferencesRequest,
    responses((status = 200, description = "The new preferences.", body = PreferencesView), ConflictProblems),
    security(("key" = []))
)]
pub(crate) async fn update(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnPreferences>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<Json<PreferencesView>, Problem> {
    let access = PreferenceAccess::from_request(auth, id, request.uri(), request.headers())?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    access.update(&api, &parse_json(&body.bytes)?, &[]).await?;
    access.view(&api).await.map(Json)
}

/// Undo an unsubscribe
///
/// Lifts the unsubscribe of the recipient's stored address for this category alone, turns its switch on, and records
/// the consent. Bounces, complaints and STOP remain. Safe to repeat. Also accepts the recipient's token with
/// `preferences`; one with a brand gets 403 for an unsubscribe from all workspaces.
#[utoipa::path(
    post,
    path = "/v1/preferences/{id}/resubscribe",
    tag = "preferences",
    operation_id = "resubscribe",
    params(
        ("id" = Identifier, Path),
        ("brand" = Option<String>, Query, description = "A workspace. Omit it for the general settings.")
    ),
    request_body = NewConsent,
    responses((status = 200, description = "The new preferences.", body = PreferencesView), ConflictProblems),
    security(("key" = []))
)]
pub(crate) async fn resubscribe(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: KeyOrToken<CanSend, OwnPreferences>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<Json<PreferencesView>, Problem> {
    let access = PreferenceAccess::from_request(auth, id, request.uri(), request.headers())?;
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    access.resubscribe(&api, &attempt, &parse_json(&body.bytes)?, &[]).await?;
    access.view(&api).await.map(Json)
}

/// Get a recipient's preferences
///
/// Returns the defaults for a recipient without preferences. Requires a key with `read` or `send`, or the recipient's
/// token with `preferences`.
#[utoipa::path(
    get,
    path = "/v1/preferences/{id}",
    tag = "preferences",
    operation_id = "preferences",
    params(
        ("id" = Identifier, Path),
        ("brand" = Option<String>, Query, description = "A workspace. Omit it for the general settings.")
    ),
    responses((status = 200, description = "The recipient's preferences.", body = PreferencesView), PathIdProblems),
    security(("key" = []))
)]
pub(crate) async fn get_preferences(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanReadOrSend, OwnPreferences>,
    RecipientPath(id): RecipientPath,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Json<PreferencesView>, Problem> {
    PreferenceAccess::from_request(auth, id, &uri, &headers)?.view(&api).await.map(Json)
}

/// A link to a recipient's preferences page.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PreferencesLink {
    /// Anyone with this URL can change what the recipient receives, without signing in. Give it only to the recipient.
    pub url: String,
    /// When the link expires.
    #[schema(format = DateTime)]
    pub until: String,
}

/// Create a link to a recipient's preferences page
///
/// The page lets the recipient choose what they receive, like the link in an email. Nothing is stored: every call
/// creates a new link, and a link cannot be revoked before it expires.
#[utoipa::path(
    post,
    path = "/v1/preferences/{id}/link",
    tag = "preferences",
    operation_id = "preferences_link",
    params(("id" = Identifier, Path)),
    request_body = Option<NewPreferencesLink>,
    responses((status = 200, description = "The link to the preferences page.", body = PreferencesLink), BodyProblems),
    security(("key" = []))
)]
pub async fn link(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<Json<PreferencesLink>, Problem> {
    let body = api.optional_json_body(request, MAX_BODY_BYTES).await?;
    let now = api.deps.clock.now();
    let owner = auth.caller.owner();
    let link_options = body.parse(|request: NewPreferencesLink, problems| request.validate(now, problems))?;
    let mut is_workspace = false;
    if let Some(id) = &link_options.brand {
        let brand = api.call_store("brand", api.directory.brands.read(&owner, id)).await?;
        is_workspace =
            brand.ok_or_else(|| Problem::invalid(vec![FieldProblem::new("/brand", UNKNOWN_BRAND)]))?.workspace;
    }
    let until = link_options.until.unwrap_or_else(|| now.plus(DEFAULT_LINK_TTL));
    let link = LinkPayload {
        reused_id: None,
        tenant: owner.tenant,
        environment: owner.environment,
        recipient: Some(id),
        email: None,
        address: None,
        category: None,
        class: None,
        is_workspace,
        locale: link_options.locale,
        brand: link_options.brand,
        expires_at: until,
        delivery: None,
    };
    Ok(Json(PreferencesLink { url: api.deps.services.link_sealer.url(&link), until: rfc3339(until) }))
}

/// Delete a recipient's preferences
///
/// Deletes the general settings, or those in one workspace. Suppressions and consents remain. Safe to repeat.
#[utoipa::path(
    delete,
    path = "/v1/preferences/{id}",
    tag = "preferences",
    operation_id = "forget_preferences",
    params(
        ("id" = Identifier, Path),
        ("brand" = Option<String>, Query, description = "A workspace. Omit it for the general settings.")
    ),
    responses((status = 204, description = "The preferences were deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
    uri: Uri,
) -> Result<StatusCode, Problem> {
    let access = PreferenceAccess::new(auth.caller.owner(), None, id, brand_parameter(&uri)?);
    api.call_store("preferences", api.deps.preferences.delete(&access.scope, &auth.key.id)).await?;
    Ok(StatusCode::NO_CONTENT)
}
