//! Merges changes into one profile, or into many.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use belfry_core::ports::deliveries::Owner;
use belfry_core::store_format::StoreFormat;
use belfry_directory::recipients::patch::ProfilePatch;
use belfry_directory::recipients::profiles::PlannedMerge;
use belfry_directory::recipients::request::{InlineRecipient, inline_recipient, read_patch};
use belfry_request::fields::Problems;
use belfry_request::object::request;
use belfry_request::rules::valid_items;
use serde::Serialize;
use utoipa::ToSchema;

use super::{RecipientPath, RecipientView, upsert_status};
use crate::openapi::{ConflictProblems, Identifier};
use crate::problem::Problem;
use crate::request::auth::{Authorized, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::state::{Api, SharedApi};

request! {
    struct RecipientChanges {
        recipients: Vec<Option<InlineRecipient>> = sparse_list(1_000, inline_recipient()).required(),
    }
}

/// The numbers of distinct recipients, by what happened to them.
#[derive(Serialize, ToSchema)]
pub struct MergedRecipients {
    created: usize,
    updated: usize,
    unchanged: usize,
}

async fn merge(api: &Api, owner: &Owner, people: Vec<(String, InlineRecipient)>) -> Result<Vec<PlannedMerge>, Problem> {
    let new_field = people.iter().find_map(|(_, person)| person.patch.identity_field());
    let merges = api
        .call_store("recipient", api.directory.recipients.plan_merges(owner, people, None))
        .await?
        .map_err(Problem::invalid)?;
    if let Some(field) = new_field {
        api.require_format(StoreFormat::V0_3, field).await?;
    }
    let writes = merges.iter().map(|merge| merge.write.clone()).collect();
    api.call_store("put_profile", api.directory.recipients.write_profiles(owner, writes)).await?;
    Ok(merges)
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
) -> Result<(StatusCode, Json<RecipientView>), Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let patch = read_patch(&parse_json(&body.bytes)?).map_err(Problem::invalid)?;
    let owner = auth.caller.owner();
    let mut merges = merge(&api, &owner, vec![(String::new(), InlineRecipient { id, patch })]).await?;
    let PlannedMerge { write, merged, .. } = merges.pop().ok_or_else(Problem::not_found)?;
    Ok((upsert_status(write.is_new), Json(RecipientView::new(&api, &owner, write.id, &merged))))
}

/// Create or change many recipients
///
/// Merges each item into its recipient's profile. If any item is invalid, nothing changes. Idempotent.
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
    let validate = |RecipientChanges { recipients }, problems: &mut Problems| {
        let people =
            Vec::from_iter(valid_items(recipients).map(|(index, person)| (format!("/recipients/{index}"), person)));
        for (pointer, person) in &people {
            if let Some(home) = policy.regions.intent_home(&owner.tenant, Some(&person.id)) {
                problems.add(format!("{pointer}/id"), format!("belongs to region {}", home.region));
            }
        }
        Some(people)
    };
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let merges = merge(&api, &owner, body.parse(validate)?).await?;
    let created = merges.iter().filter(|merge| merge.write.is_new).count();
    let updated = merges.iter().filter(|merge| merge.is_change && !merge.write.is_new).count();
    Ok(Json(MergedRecipients { created, updated, unchanged: merges.len() - created - updated }))
}
