//! An owner's redrives, stored together in one document, which is deleted once it is empty.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::redrive::{RedriveCommand, RedriveOptions, RedriveProgress, RedriveState};
use belfry_domain::{Key, UnixMs};
use belfry_request::caller::Caller;
use serde::{Deserialize, Serialize};

use super::{DeadLetterCursor, DeadLetterFilter, DeadLetterService, Result};

pub(super) const REDRIVE_RETENTION: Duration = Duration::from_secs(7 * 24 * 3_600);
const MAX_REDRIVES: usize = 20;

#[derive(Clone, Serialize, Deserialize)]
pub struct Redrive {
    pub id: String,
    #[serde(rename = "by")]
    pub created_by: String,
    pub created_at: UnixMs,
    pub filter: DeadLetterFilter,
    #[serde(rename = "course")]
    pub progress: RedriveProgress,
    /// Cursor of the preview's next page.
    #[serde(rename = "cursor")]
    pub(super) preview_cursor: DeadLetterCursor,
    /// `(chunk index, offset in chunk)` of the next dead letter among those that the preview selected.
    #[serde(rename = "next")]
    pub(super) next_position: (u32, u32),
    /// The earliest time of the next step: when the current lease expires, or when the rate limit allows it.
    #[serde(rename = "due")]
    pub(super) due_at: UnixMs,
    /// Fencing token: only the node that claimed the latest step may write its result.
    pub(super) fence: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct OwnerRedrives {
    pub tenant: String,
    pub environment: String,
    /// Newest first.
    #[serde(rename = "all")]
    pub redrives: Vec<Redrive>,
}

impl Document for OwnerRedrives {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

pub enum CreateRedriveResult {
    Done(Box<Redrive>),
    /// The idempotency key was already used for a different redrive.
    KeyReused,
    /// Too many redrives are in progress. The value is the limit.
    TooMany(usize),
}

/// Key of the list that holds every owner's redrive document.
pub(super) fn list_key() -> Key {
    derive_key(KeyKind::Document, &[b"redrives"])
}

fn redrives_document_key(owner: &Owner) -> DocumentKey {
    DocumentKey::in_list(list_key(), owner.document_key("redrives", &[]))
}

impl DeadLetterService {
    /// Creates a redrive and starts its preview. The same request with the same `key` returns the existing redrive.
    pub async fn create_redrive(
        &self,
        caller: &Caller,
        key: &str,
        filter: DeadLetterFilter,
        options: RedriveOptions,
    ) -> Result<CreateRedriveResult> {
        let (owner, now) = (caller.owner(), self.platform.clock.now());
        let new_redrive = Redrive {
            id: format!("rdr_{}", owner.document_key("redrive", &[&caller.namespace, key])),
            created_by: caller.key_id.clone(),
            created_at: now,
            filter,
            progress: RedriveProgress::new(options),
            preview_cursor: DeadLetterCursor::FIRST,
            next_position: (0, 0),
            due_at: now,
            fence: 0,
        };
        let add_redrive = |redrives: &mut Vec<Redrive>| {
            if let Some(existing) = redrives.iter().find(|redrive| redrive.id == new_redrive.id) {
                let is_same_request = (&existing.filter, &existing.progress.options)
                    == (&new_redrive.filter, &new_redrive.progress.options);
                return if is_same_request {
                    CreateRedriveResult::Done(Box::new(existing.clone()))
                } else {
                    CreateRedriveResult::KeyReused
                };
            }
            if redrives.len() >= MAX_REDRIVES {
                let is_idle = |redrive: &Redrive| {
                    matches!(redrive.progress.state, RedriveState::Ready | RedriveState::Done | RedriveState::Aborted)
                };
                let Some(oldest_idle_index) = redrives.iter().rposition(is_idle) else {
                    return CreateRedriveResult::TooMany(MAX_REDRIVES);
                };
                redrives.remove(oldest_idle_index);
            }
            redrives.insert(0, new_redrive.clone());
            CreateRedriveResult::Done(Box::new(new_redrive.clone()))
        };
        self.update_redrives(&owner, add_redrive).await
    }

    pub async fn list_redrives(&self, owner: &Owner) -> Result<Vec<Redrive>> {
        Ok(self
            .platform
            .vault
            .get(redrives_document_key(owner).key)
            .await?
            .map_or_else(Vec::new, |stored: OwnerRedrives| stored.redrives))
    }

    /// Applies a command to a redrive. Returns whether the command is now in effect, and the redrive's current state.
    pub async fn control_redrive(
        &self,
        caller: &Caller,
        id: &str,
        command: RedriveCommand,
    ) -> Result<Option<(bool, Redrive)>> {
        let apply_command = |redrives: &mut Vec<Redrive>| {
            redrives
                .iter_mut()
                .find(|redrive| redrive.id == id)
                .map(|redrive| (redrive.progress.apply_command(command), redrive.clone()))
        };
        let result = self.update_redrives(&caller.owner(), apply_command).await?;
        if let Some((true, redrive)) = &result {
            self.platform.telemetry.record(&TelemetryEvent::Redrive {
                id: redrive.id.clone(),
                state: redrive.progress.state.name(),
                actor: Some(caller.key_id.clone()),
            });
        }
        Ok(result)
    }

    /// Drops the owner's expired redrives, applies `update` to the rest and stores the result.
    pub(super) async fn update_redrives<R: Send>(
        &self,
        owner: &Owner,
        update: impl Fn(&mut Vec<Redrive>) -> R + Send + Sync,
    ) -> Result<R> {
        let update_document = |stored: &mut Option<OwnerRedrives>| {
            let (Owner { tenant, environment }, mut redrives) =
                (owner.clone(), stored.take().map_or_else(Vec::new, |stored| stored.redrives));
            redrives.retain(|redrive| self.platform.clock.now().since(redrive.created_at) < REDRIVE_RETENTION);
            let result = update(&mut redrives);
            *stored = (!redrives.is_empty()).then_some(OwnerRedrives { tenant, environment, redrives });
            result
        };
        self.platform.vault.update(redrives_document_key(owner), update_document).await
    }
}
