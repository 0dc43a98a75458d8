//! Endpoints to read and change the settings that are stored at run time.

pub(crate) mod alerts;
pub mod outcome;
pub(crate) mod providers;
pub(crate) mod senders;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use belfry_admin::settings::{StoredSettings, Values};
use belfry_core::store_deadline;
use belfry_domain::plural;
use belfry_request::fields::FieldProblem;
use utoipa::ToSchema;

use crate::annotations::{ConflictProblems, DeleteProblems, ListProblems, PathIdLookupProblems, PreconditionProblems};
use crate::key_audit::KeyAudit;
use crate::precondition::Precondition;
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanAdmin};
use crate::request::body::parse_json;
use crate::settings_host::views::{SettingView, SettingsView};
use crate::settings_host::{ChangeError, EntryKey, Section};
use crate::state::{Api, SharedApi};
use outcome::ChangeOutcome;

/// Enough for a certificate chain and its key.
pub const MAX_ENTRY_BYTES: usize = 64 * 1024;
/// How often a change is validated again because another was stored first.
const MAX_ATTEMPTS: usize = 8;

/// An entry's keys, as in the configuration file, but with secrets in place of their `_file` keys.
#[derive(ToSchema)]
#[schema(value_type = Object)]
#[expect(dead_code, reason = "only names the schema")]
struct SettingValues(Values);

fn require_operator(auth: &Authorized<CanAdmin>) -> Result<(), Problem> {
    let detail = "Settings apply to the whole installation, so they require an operator key.";
    if auth.key.is_operator { Ok(()) } else { Err(Problem::new(Code::Forbidden, detail)) }
}

fn require_editable(api: &Api, auth: &Authorized<CanAdmin>) -> Result<(), Problem> {
    require_operator(auth)?;
    let detail = "Settings cannot be changed at run time. Set settings.editable = true in the configuration file, or \
                  BELFRY__SETTINGS__EDITABLE=true.";
    if api.deps.settings.is_editable() { Ok(()) } else { Err(Problem::new(Code::Forbidden, detail)) }
}

async fn find_entry(api: &Api, key: &EntryKey) -> Result<SettingView, Problem> {
    let entries = api.call_store("settings", api.deps.settings.entries()).await?;
    let is_entry = |entry: &SettingView| entry.section == key.section.name() && entry.name == key.name;
    entries.into_iter().find(is_entry).ok_or_else(Problem::not_found)
}

/// List settings
///
/// Returns every provider, channel, sender, environment, class, cap and alert target, `http.public_url`,
/// `http.cors_origins` and `outbox.fallback`, wherever it is set.
/// Secrets are never returned. Requires an operator key.
#[utoipa::path(
    get,
    path = "/v1/settings",
    tag = "settings",
    operation_id = "settings",
    responses((status = 200, description = "The settings.", body = SettingsView), ListProblems),
    security(("key" = []))
)]
pub(crate) async fn list(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
) -> Result<Json<SettingsView>, Problem> {
    require_operator(&auth)?;
    let host = &api.deps.settings;
    let data = api.call_store("settings", host.entries()).await?;
    Ok(Json(SettingsView { editable: host.is_editable(), data, forms: host.forms(), warnings: host.warnings() }))
}

/// Get a setting
///
/// Requires an operator key.
#[utoipa::path(
    get,
    path = "/v1/settings/{section}/{name}",
    tag = "settings",
    operation_id = "setting",
    params(EntryKey),
    responses((status = 200, description = "The entry.", body = SettingView, headers(("ETag" = String))), PathIdLookupProblems),
    security(("key" = []))
)]
pub(crate) async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    key: EntryKey,
) -> Result<Response, Problem> {
    require_operator(&auth)?;
    let entry = find_entry(&api, &key).await?;
    Ok((entry.etag.clone().map(|etag| [(header::ETAG, etag)]), Json(entry)).into_response())
}

/// Create or replace a setting
///
/// Replaces the entry's stored keys; `http/public_url`, `http/cors_origins` and `outbox/fallback` take `{"value": …}`.
/// A secret that is left out is kept, unless a URL or certificate changes, and `null` removes it. A new `web_push`
/// provider without a `vapid_key` gets a generated one. A channel's first provider is used at once. The response is sent
/// when every node has the change, or after 5 seconds. Safe to repeat. Requires an operator key.
#[utoipa::path(
    put,
    path = "/v1/settings/{section}/{name}",
    tag = "settings",
    operation_id = "put_setting",
    params(Precondition, EntryKey),
    request_body = SettingValues,
    responses(
        (status = 200, description = "The stored entry was replaced.", body = SettingView),
        (status = 201, description = "The entry was stored.", body = SettingView),
        ConflictProblems, PreconditionProblems
    ),
    security(("key" = []))
)]
pub(crate) async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    audit: KeyAudit,
    key: EntryKey,
    request: Request,
) -> Result<(StatusCode, Json<SettingView>), Problem> {
    require_editable(&api, &auth)?;
    let precondition = Precondition::from_headers(request.headers());
    let body = api.json_body(request, MAX_ENTRY_BYTES).await?;
    let values: Values = serde_json::from_str(parse_json(&body.bytes)?.source().as_str())
        .map_err(|_| Problem::invalid(vec![FieldProblem::new("", "must be an object")]))?;
    let write = change(&api, &key, Some(values), Some(&precondition));
    let outcome =
        audit.run_summarized(&api, &auth.key, write, ChangeOutcome::summary, ChangeOutcome::put_status).await?;
    Ok((outcome.put_status(), Json(find_entry(&api, &key).await?)))
}

/// Delete a setting
///
/// Deletes the entry's stored keys, and takes a provider out of its channel. The response is 409 for a provider or class
/// with waiting deliveries, an environment with API keys, and an entry that another one needs. Safe to repeat. Requires an
/// operator key.
#[utoipa::path(
    delete,
    path = "/v1/settings/{section}/{name}",
    tag = "settings",
    operation_id = "remove_setting",
    params(EntryKey),
    responses((status = 204, description = "The entry was deleted or did not exist."), DeleteProblems),
    security(("key" = []))
)]
pub(crate) async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanAdmin>,
    audit: KeyAudit,
    key: EntryKey,
) -> Result<StatusCode, Problem> {
    require_editable(&api, &auth)?;
    let write = change(&api, &key, None, None);
    audit.run_summarized(&api, &auth.key, write, ChangeOutcome::summary, |_| StatusCode::NO_CONTENT).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Validates a change against the stored settings and stores it if they are still the same.
async fn change(
    api: &Api,
    key: &EntryKey,
    values: Option<Values>,
    precondition: Option<&Precondition>,
) -> Result<ChangeOutcome, Problem> {
    let dotted_key = key.to_string();
    let vault = &api.platform.vault;
    let revision = |settings: &StoredSettings| settings.entries.get(&dotted_key).map(|entry| entry.revision);
    for _ in 0..MAX_ATTEMPTS {
        let stored = api.call_store("settings", api.deps.settings.load()).await?;
        let changed =
            api.deps.settings.prepare_change(&stored, key, values.clone()).await.map_err(|error| match error {
                ChangeError::Invalid(problems) => Problem::invalid(problems),
                ChangeError::Conflict(detail) => Problem::new(Code::InvalidState, detail),
            })?;
        match (revision(&stored), revision(&changed), precondition) {
            (None, None, _) => return Ok(ChangeOutcome::new(None, None)),
            (Some(_), None, _) => require_unused(api, key).await?,
            (old, Some(new), Some(precondition)) if !precondition.allows(old.as_ref(), &new) => {
                return Err(Precondition::failure());
            }
            _ => {}
        }
        if api.call_store("settings", changed.replace(&stored, vault)).await? {
            api.deps.settings.roll_out().await;
            store_deadline::renew();
            return Ok(ChangeOutcome::new(stored.values(&dotted_key), changed.values(&dotted_key)));
        }
    }
    Err(Problem::new(Code::StoreUnavailable, "Too many settings are being changed at once. Try again."))
}

/// Refuses to delete a provider, class or environment that is still in use.
async fn require_unused(api: &Api, key: &EntryKey) -> Result<(), Problem> {
    let detail = match key.section {
        // A provider of the same name in the file stays.
        Section::Providers if find_entry(api, key).await?.read_only.is_none() => {
            let depths = api.call_store("settings", api.deps.deliveries.queue_depths()).await?;
            let lanes = depths.lanes.iter().filter(|depth| depth.lane.provider == key.name);
            let count: u64 = lanes.map(|depth| depth.waiting + depth.sending).sum();
            (count > 0).then(|| {
                let deliveries = plural(count, "waiting delivery", "waiting deliveries");
                format!("{key} has {deliveries}. Take it out of its channel, and delete it when they have ended.")
            })
        }
        Section::Classes if let Some(admin) = &api.admin => {
            let entry = find_entry(api, key).await?;
            // Every class has a guarantee, so a class that has it from elsewhere stays.
            let is_only_stored =
                entry.stored.contains_key("guarantee") && !entry.read_only_keys.contains_key("guarantee");
            (is_only_stored && api.call_store("settings", admin.may_have_waiting_deliveries(&key.name)).await?)
                .then(|| format!("{key} has waiting deliveries, or too many wait to rule that out. Cancel them, or delete it later."))
        }
        Section::Environments if !api.deps.settings.has_own_environment(&key.name) => {
            let keys = api.call_store("settings", api.deps.api_keys.list()).await?;
            let count =
                keys.iter().filter(|api_key| api_key.environment == key.name && api_key.revoked_at.is_none()).count();
            (count > 0).then(|| format!("{key} has {}. Revoke them first.", plural(count, "API key", "API keys")))
        }
        _ => None,
    };
    detail.map_or(Ok(()), |detail| Err(Problem::new(Code::InvalidState, detail)))
}
