//! Endpoints for recipients' notification preferences, and the hosted unsubscribe and preferences pages.

pub mod pages;

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use belfry_core::crypto::links::{LinkPayload, LinkPolicy};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceRecord, SET_WITH_RECIPIENT_TOKEN};
use belfry_domain::ChannelKind;
use belfry_domain::preferences::Preferences;
use belfry_service::brands::UNKNOWN_BRAND;
use belfry_service::preferences::request::{NewPreferencesLink, PreferencesRequest, Switches};
use belfry_service::preferences::{DEFAULT_LINK_TTL, EffectivePreference};
use belfry_service::request::fields::FieldProblem;
use belfry_service::request::instant::rfc3339;
use belfry_service::request::object::RequestObject as _;
use belfry_service::request::schema::{Components, Object, named_schema, without};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use self::pages::translations::negotiated_title;
use crate::openapi::{BodyProblems, PathIdProblems, closed_sets};
use crate::problem::Problem;
use crate::recipients::RecipientPath;
use crate::request::auth::{Authorized, CanReadOrSend, CanSend, Permission};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::recipient_auth::{KeyOrToken, OwnPreferences};
use crate::routes::{Routes, routes};
use crate::state::{Api, SharedApi};

pub(super) fn routes() -> Routes {
    routes![
        put,
        update,
        get_preferences,
        remove,
        link,
        pages::open_link,
        pages::submit_link,
        pages::open_preferences,
        pages::save_preferences
    ]
}

/// A recipient's stored preferences and their effective result.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = StoredPreferences)]
pub struct PreferencesView {
    pub recipient: String,
    pub every: Switches,
    pub categories: BTreeMap<String, Switches>,
    /// When the preferences last changed. Absent if the recipient has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub changed_at: Option<String>,
    /// The public name of the API key that made the change, `page` if the recipient made it on the preferences page, or
    /// `recipient` if they made it with their token. Not shown to the holder of a token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub changed_by: Option<String>,
    /// The result for every configured class, from the preferences and the class's defaults. A suppressed address
    /// receives nothing regardless: a recipient who unsubscribed through a link resubscribes through that link, or when
    /// that suppression is lifted.
    pub effective: Vec<EffectiveView>,
}

/// The combined result of a recipient's preferences and a class's defaults.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = EffectivePreference)]
pub struct EffectiveView {
    pub category: String,
    /// The class's entry in `titles` for the request's `Accept-Language`, or else its name with spaces for `_` and `-`.
    pub title: String,
    /// Whether the class cannot be turned off.
    pub required: bool,
    /// For each of the class's channels and of `channels_in_use`, whether the recipient's preferences allow its
    /// messages.
    #[schema(inline, value_type = ChannelSwitches)]
    pub channels: Switches,
    /// The channels to offer on a settings page: those that the class, its escalation or a workflow uses and that have a
    /// provider.
    #[schema(value_type = Vec<closed_sets::Channel>)]
    pub channels_in_use: Vec<ChannelKind>,
}

named_schema!(ChannelSwitches = channel_switches_schema);

/// Returns the schema of [`Switches`] that set only individual channels.
fn channel_switches_schema(components: &mut Components) -> Object {
    let description = "On/off settings for individual channels.";
    let mut switches = without(Switches::object_schema(components), &["all", "push"], description);
    switches.additional_properties = None;
    switches
}

impl EffectiveView {
    fn new(effective: EffectivePreference, links: &LinkPolicy, accept_language: &str) -> Self {
        let no_titles = BTreeMap::new();
        let titles = links.pages.get(&effective.category).map_or(&no_titles, |page| &page.titles);
        Self {
            title: negotiated_title(titles, &effective.category, accept_language),
            category: effective.category,
            required: effective.required,
            channels: Switches::new(None, &effective.channels),
            channels_in_use: effective.channels_in_use.into_iter().collect(),
        }
    }
}

impl PreferencesView {
    async fn load(
        api: &Api,
        owner: &Owner,
        recipient: String,
        stored: Option<PreferenceRecord>,
        accept_language: &str,
    ) -> Result<Self, Problem> {
        let (changed_at, changed_by) =
            stored.as_ref().map(|stored| (rfc3339(stored.changed_at), stored.set_by.clone())).unzip();
        let preferences = stored.map(|stored| stored.preferences).unwrap_or_default();
        let effective = api.deps.preferences.effective_preferences(owner, &preferences, None);
        let effective = api.call_store("preferences", effective).await?;
        let policy = (api.deps.policy)();
        let to_view = |effective| EffectiveView::new(effective, &policy.links, accept_language);
        Ok(Self {
            recipient,
            every: Switches::new(preferences.every.all, &preferences.every.channels),
            categories: preferences
                .categories
                .iter()
                .map(|(name, switches)| (name.clone(), Switches::new(switches.all, &switches.channels)))
                .collect(),
            changed_at,
            changed_by,
            effective: effective.into_iter().map(to_view).collect(),
        })
    }

    /// Builds the view in the caller's language. Omits `changed_by` for a recipient's token, because it can reveal an
    /// API key's id.
    async fn for_caller<P: Permission>(
        api: &Api,
        (auth, headers): (&KeyOrToken<P, OwnPreferences>, &HeaderMap),
        recipient: String,
        stored: Option<PreferenceRecord>,
    ) -> Result<Self, Problem> {
        let accept_language = headers.get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
        let mut view = Self::load(api, &auth.owner, recipient, stored, accept_language.unwrap_or_default()).await?;
        view.changed_by = view.changed_by.filter(|_| auth.key_id.is_some());
        Ok(view)
    }
}

/// Set a recipient's preferences
///
/// Replaces the stored preferences. Deliveries that are turned off end as `suppressed`: immediately if they are
/// accepted from now on, or when they are next due if they were accepted earlier. The recipient does not have to be
/// stored. Safe to repeat. Also accepts the recipient's token with `preferences`.
#[utoipa::path(
    put,
    path = "/v1/preferences/{id}",
    tag = "preferences",
    operation_id = "put_preferences",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9._~:@-]{1,255}$", description = "Your ID for the recipient.")),
    request_body = PreferencesRequest,
    responses(
        (status = 200, description = "The preferences were replaced.", body = PreferencesView),
        (status = 201, description = "The preferences were created.", body = PreferencesView),
        BodyProblems
    ),
    security(("key" = []))
)]
pub async fn put(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnPreferences>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<(StatusCode, Json<PreferencesView>), Problem> {
    let (is_new, view) = save(&api, &auth, id, request, |_, requested| requested.clone()).await?;
    Ok((if is_new { StatusCode::CREATED } else { StatusCode::OK }, Json(view)))
}

/// Change some of a recipient's preferences
///
/// Stores the settings in the request and keeps all others, so concurrent changes to different settings do not
/// overwrite each other. Safe to repeat. Also accepts the recipient's token with `preferences`.
#[utoipa::path(
    patch,
    path = "/v1/preferences/{id}",
    tag = "preferences",
    operation_id = "update_preferences",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9._~:@-]{1,255}$", description = "Your ID for the recipient.")),
    request_body = PreferencesRequest,
    responses((status = 200, description = "The preferences after the change.", body = PreferencesView), BodyProblems),
    security(("key" = []))
)]
async fn update(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnPreferences>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<Json<PreferencesView>, Problem> {
    let (_, view) = save(&api, &auth, id, request, Preferences::merged).await?;
    Ok(Json(view))
}

/// Merges the current and the requested preferences with `combine` and stores the result. Returns `(is_new, view)`,
/// where `is_new` means that the recipient had no stored preferences before.
async fn save(
    api: &Api,
    auth: &KeyOrToken<CanSend, OwnPreferences>,
    recipient_id: String,
    request: Request,
    combine: fn(Preferences, &Preferences) -> Preferences,
) -> Result<(bool, PreferencesView), Problem> {
    let headers = request.headers().clone();
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let service = &api.deps.preferences;
    let requested = service.parse(&parse_json(&body.bytes)?).map_err(Problem::invalid)?;
    let changed_by = auth.key_id.as_deref().unwrap_or(SET_WITH_RECIPIENT_TOKEN);
    let change_future =
        service.change((&auth.owner, &recipient_id), changed_by, |current| combine(current, &requested));
    let saved = api.call_store("preferences", change_future).await?;
    Ok((saved.is_new, PreferencesView::for_caller(api, (auth, &headers), recipient_id, Some(saved.value)).await?))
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
    params(("id" = String, Path, pattern = "^[A-Za-z0-9._~:@-]{1,255}$")),
    responses((status = 200, description = "The recipient's preferences.", body = PreferencesView), PathIdProblems),
    security(("key" = []))
)]
async fn get_preferences(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanReadOrSend, OwnPreferences>,
    RecipientPath(id): RecipientPath,
    headers: HeaderMap,
) -> Result<Json<PreferencesView>, Problem> {
    let stored = api.call_store("preferences", api.deps.preferences.get(&auth.owner, &id)).await?;
    Ok(Json(PreferencesView::for_caller(&api, (&auth, &headers), id, stored).await?))
}

/// Returns a recipient's preferences for the dashboard, with titles in the default language.
///
/// # Errors
/// 503 if the store is unavailable.
pub async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    RecipientPath(id): RecipientPath,
) -> Result<Json<PreferencesView>, Problem> {
    let owner = auth.caller.owner();
    let stored = api.call_store("preferences", api.deps.preferences.get(&owner, &id)).await?;
    Ok(Json(PreferencesView::load(&api, &owner, id, stored, "").await?))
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
    params(("id" = String, Path, pattern = "^[A-Za-z0-9._~:@-]{1,255}$")),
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
    if let Some(brand) = &link_options.brand
        && api.call_store("brand", api.deps.intake.brands().read(&owner, brand)).await?.is_none()
    {
        return Err(Problem::invalid(vec![FieldProblem::new("/brand", UNKNOWN_BRAND)]));
    }
    let until = link_options.until.unwrap_or_else(|| now.plus(DEFAULT_LINK_TTL));
    let link = LinkPayload {
        tenant: owner.tenant,
        environment: owner.environment,
        recipient: Some(id),
        address: None,
        category: None,
        locale: link_options.locale,
        brand: link_options.brand,
        expires_at: until,
    };
    Ok(Json(PreferencesLink { url: api.deps.intake.link_sealer().url(&link), until: rfc3339(until) }))
}

/// Delete a recipient's preferences
///
/// The defaults apply to the recipient from now on. Suppressions of addresses remain. Safe to repeat.
#[utoipa::path(
    delete,
    path = "/v1/preferences/{id}",
    tag = "preferences",
    operation_id = "forget_preferences",
    params(("id" = String, Path, pattern = "^[A-Za-z0-9._~:@-]{1,255}$")),
    responses((status = 204, description = "The preferences were deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    api.call_store("preferences", api.deps.preferences.delete(&owner, &id)).await?;
    Ok(StatusCode::NO_CONTENT)
}
