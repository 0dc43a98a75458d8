//! Merges changes into one profile, or into many.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{ImportDeviceResult, Recipient};
use belfry_directory::preferences::PreferenceScope;
use belfry_directory::preferences::request::SettingsChange;
use belfry_directory::recipients::Upserted;
use belfry_directory::recipients::import::{ImportedDevice, ImportedRecipient, imported_recipient};
use belfry_directory::recipients::patch::{ProfilePatch, deleted_sequence};
use belfry_directory::recipients::profiles::PlannedMerge;
use belfry_directory::recipients::request::{InlineRecipient, read_patch};
use belfry_request::fields::Problems;
use belfry_request::object::request;
use belfry_request::rules::valid_items;
use belfry_request::warnings::{WarningCode, Warnings};
use futures::future::try_join_all;
use serde::Serialize;
use utoipa::ToSchema;

use super::{RecipientPath, RecipientView, upsert_status};
use crate::annotations::{ConflictProblems, Identifier};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::state::{Api, SharedApi};
use crate::warnings::WarningHeaders;

/// Each batch is one call to the store, with its own deadline.
const DEVICES_PER_BATCH: usize = 500;
const PREFERENCES_PER_BATCH: usize = 100;

request! {
    struct RecipientChanges {
        recipients: Vec<Option<ImportedRecipient>> = sparse_list(1_000, imported_recipient()).required(),
    }
}

/// The numbers of distinct recipients, by what happened to them.
#[derive(Serialize, ToSchema)]
pub struct MergedRecipients {
    created: usize,
    updated: usize,
    unchanged: usize,
    /// Present if the request has devices.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    devices: Option<ImportedDevices>,
}

/// The numbers of devices, by what happened to them.
#[derive(Default, Serialize, ToSchema)]
pub struct ImportedDevices {
    added: usize,
    /// Imported before, and now given another `app`.
    updated: usize,
    /// Not added, because the ID or the token is stored already.
    known: usize,
    /// Not added, because the recipient has 40 devices.
    over_limit: usize,
}

/// The valid parts of a bulk request.
#[derive(Default)]
struct Import {
    /// With each one's JSON pointer.
    people: Vec<(String, InlineRecipient)>,
    /// With each one's recipient, as are the preferences.
    devices: Vec<(String, ImportedDevice)>,
    preferences: Vec<(String, SettingsChange)>,
}

async fn plan(api: &Api, owner: &Owner, people: Vec<(String, InlineRecipient)>) -> Result<Vec<PlannedMerge>, Problem> {
    let merges = api
        .call_store("recipient", api.directory.recipients.plan_merges(owner, people, None))
        .await?
        .map_err(Problem::invalid)?;
    Ok(merges)
}

async fn write(api: &Api, owner: &Owner, merges: &[PlannedMerge]) -> Result<(), Problem> {
    let writes = merges.iter().map(|merge| merge.write.clone()).collect();
    api.call_store("put_profile", api.directory.recipients.write_profiles(owner, writes, api.platform.clock.now()))
        .await
}

async fn import_preferences(
    api: &Api,
    owner: &Owner,
    key_id: &str,
    preferences: &[(String, SettingsChange)],
) -> Result<(), Problem> {
    for batch in preferences.chunks(PREFERENCES_PER_BATCH) {
        let mut changes = Vec::new();
        for (id, change) in batch {
            let recipient = Some(id.clone());
            let scope = PreferenceScope {
                owner: owner.clone(),
                recipient,
                workspace: None,
                reused_id: None,
                plain_brand: None,
                address: None,
            };
            changes.push(async move {
                let service = &api.deps.preferences;
                service
                    .change(&scope, key_id, |stored| stored.edit(None, |settings| change.import_into(settings)))
                    .await
            });
        }
        api.call_store("preferences", try_join_all(changes)).await?;
    }
    Ok(())
}

async fn import_devices(
    api: &Api,
    owner: &Owner,
    mut devices: Vec<(String, ImportedDevice)>,
) -> Result<ImportedDevices, Problem> {
    let mut counts = ImportedDevices::default();
    while !devices.is_empty() {
        let batch = Vec::from_iter(devices.drain(..devices.len().min(DEVICES_PER_BATCH)));
        for result in api.call_store("register", api.directory.recipients.import_devices(owner, batch)).await? {
            match result {
                ImportDeviceResult::Added => counts.added += 1,
                ImportDeviceResult::Updated => counts.updated += 1,
                ImportDeviceResult::Known => counts.known += 1,
                ImportDeviceResult::TooMany => counts.over_limit += 1,
            }
        }
    }
    Ok(counts)
}

/// Change part of a recipient
///
/// Applies a JSON merge patch (RFC 7396) atomically, and creates the recipient if needed. Idempotent.
#[utoipa::path(
    patch,
    path = "/v1/recipients/{id}",
    tag = "recipients",
    operation_id = "patch_recipient",
    params(("id" = Identifier, Path, description = "Your ID for the recipient.")),
    request_body = ProfilePatch,
    responses(
        (status = 200, description = "The recipient was updated.", body = RecipientView),
        (status = 201, description = "The recipient was created.", body = RecipientView),
        ConflictProblems
    ),
    security(("key" = []))
)]
pub async fn patch(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<SavedRecipient, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let patch = read_patch(&parse_json(&body.bytes)?).map_err(Problem::invalid)?;
    merge_one(&api, &auth.caller.owner(), InlineRecipient { id, patch }).await
}

/// Merges a patch into one profile.
///
/// # Errors
/// 409, 422 or 503.
pub async fn merge_one(api: &Api, owner: &Owner, person: InlineRecipient) -> Result<SavedRecipient, Problem> {
    let mut merges = plan(api, owner, vec![(String::new(), person)]).await?;
    write(api, owner, &merges).await?;
    let PlannedMerge { write, merged, .. } = merges.pop().ok_or_else(Problem::not_found)?;
    Ok(saved_recipient(api, owner, write.id, &Upserted { value: merged, is_new: write.is_new }))
}

pub type SavedRecipient = (StatusCode, WarningHeaders, Json<RecipientView>);

pub(super) fn saved_recipient(api: &Api, owner: &Owner, id: String, saved: &Upserted<Recipient>) -> SavedRecipient {
    let mut warnings = Warnings::default();
    if let Some(sequence) = deleted_sequence(&saved.value.profile).filter(|_| saved.value.profile.written_at.is_empty())
    {
        let message = format!(
            "Nothing was stored, because a deleted recipient with this id had the sequence {sequence}. Send a higher \
             sequence, or none."
        );
        warnings.add(WarningCode::WriteIgnored, message);
    }
    (upsert_status(saved.is_new), WarningHeaders(warnings), Json(RecipientView::new(api, owner, id, &saved.value)))
}

/// Create or change many recipients
///
/// Merges each item into its recipient's profile, and imports its `devices` and `preferences`. That never replaces a
/// registered device or lifts an opt-out. If any item is invalid, nothing changes. Idempotent.
#[utoipa::path(
    post,
    path = "/v1/recipients",
    tag = "recipients",
    operation_id = "merge_recipients",
    request_body = RecipientChanges,
    responses((status = 200, description = "The changes were stored.", body = MergedRecipients), ConflictProblems),
    security(("key" = []))
)]
pub async fn merge_many(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<MergedRecipients>, Problem> {
    let owner = auth.caller.owner();
    let policy = (api.deps.policy)();
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let catalog = api.call_store("category", api.directory.catalog(&owner)).await?;
    let validate = |RecipientChanges { recipients }, problems: &mut Problems| {
        let mut import = Import::default();
        for (index, ImportedRecipient { person, devices, preferences }) in valid_items(recipients) {
            let pointer = format!("/recipients/{index}");
            if let Some(home) = policy.regions.intent_home(&owner.tenant, Some(&person.id)) {
                problems.add(format!("{pointer}/id"), format!("belongs to region {}", home.region));
            }
            if let Some(preferences) = preferences {
                let validate = |problems: &mut Problems| preferences.validate(&catalog, problems);
                let change = problems.within("recipients", |problems| {
                    problems.within(index, |problems| problems.within("preferences", validate))
                });
                import.preferences.push((person.id.clone(), change));
            }
            import.devices.extend(devices.into_iter().map(|device| (person.id.clone(), device)));
            import.people.push((pointer, person));
        }
        Some(import)
    };
    let Import { people, mut devices, preferences } = body.parse(validate)?;
    let merges = plan(&api, &owner, people).await?;
    let has_devices = !devices.is_empty();
    let deleted =
        BTreeSet::from_iter(merges.iter().filter(|merge| merge.precedes_deletion).map(|merge| &merge.write.id));
    devices.retain(|(id, _)| !deleted.contains(id));
    // Opt-outs come first, so that an interrupted request makes nobody reachable who has opted out.
    import_preferences(&api, &owner, &auth.key.id, &preferences).await?;
    write(&api, &owner, &merges).await?;
    let devices = if has_devices { Some(import_devices(&api, &owner, devices).await?) } else { None };
    let created = merges.iter().filter(|merge| merge.write.is_new).count();
    let updated = merges.iter().filter(|merge| merge.is_change && !merge.write.is_new).count();
    Ok(Json(MergedRecipients { created, updated, unchanged: merges.len() - created - updated, devices }))
}
