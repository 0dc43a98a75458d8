//! What is known about an upload besides its rows: how far a selection has come, and the warnings that must be seen
//! before the start. They hold no address from the audience, though a rule may name one.

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::store_deadline;
use belfry_domain::broadcast::{ABANDON_TIMEOUT, Broadcast, BroadcastState, RowProblem};
use belfry_domain::{Key, UnixMs};
use belfry_tables::ConsentValue;
use serde::{Deserialize, Serialize};

use super::BroadcastService;
use super::bad_rows::bad_rows_key;
use super::file::AudienceWarning;
use super::file_fingerprint::fingerprint_key;
use super::redaction::NamesPerson;
use super::stored_audience::RecipientFilter;

/// How far a selection of stored recipients has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelectionProgress {
    pub checked: u64,
    pub selected: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadNotes {
    pub progress: Option<SelectionProgress>,
    /// Column names that resemble a built-in column, each with the name that may have been meant.
    pub suggestions: Vec<(String, String)>,
    pub warnings: Vec<AudienceWarning>,
    /// The first sign of damaged quoting.
    pub damage: Option<RowProblem>,
    /// The values of the file's consent columns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consent: Vec<ConsentValue>,
    /// What selected the stored recipients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<RecipientFilter>,
}

#[derive(Serialize, Deserialize)]
struct StoredNotes {
    notes: UploadNotes,
    written_at: UnixMs,
}

impl Document for StoredNotes {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.written_at.plus(ABANDON_TIMEOUT))
    }
}

/// Names one upload. A broadcast that is deleted and created again has the same id, but another creation time.
#[derive(Clone, Copy)]
pub(super) struct NotesKey(Key);

impl NotesKey {
    pub fn new(broadcast: &Broadcast, upload_number: u32) -> Self {
        let names = [broadcast.id.to_string(), broadcast.created_at.0.to_string(), upload_number.to_string()];
        Self(broadcast_owner(broadcast).document_key("upload notes", &names.each_ref().map(String::as_str)))
    }
}

/// Returns the keys of all of a broadcast's uploads, including those that a later one has replaced.
fn all_keys(broadcast: &Broadcast) -> Vec<Key> {
    (1..=broadcast.upload_count).map(|upload_number| NotesKey::new(broadcast, upload_number).0).collect()
}

/// Removes a person from the notes of these broadcasts.
pub(crate) async fn erase_from_notes(
    vault: &Vault,
    broadcasts: &[Broadcast],
    names_person: NamesPerson<'_>,
) -> Result<(), StoreError> {
    let redact = |stored: &mut Option<StoredNotes>| {
        if let Some(stored) = stored {
            stored.notes.redact(names_person);
        }
    };
    let keys = Vec::from_iter(broadcasts.iter().flat_map(all_keys));
    for batch in keys.chunks(MAX_BATCH_ITEMS) {
        let lookups = vault.get_each::<StoredNotes>(batch.to_vec()).await;
        for (key, lookup) in batch.iter().copied().zip(lookups) {
            let Some(stored) = lookup.or_else(StoreError::absent_if_missing_key)? else { continue };
            let mut redacted = stored.notes.clone();
            redacted.redact(names_person);
            if redacted != stored.notes {
                vault.replace(key.into(), redact).await?;
                store_deadline::renew();
            }
        }
        store_deadline::renew();
    }
    Ok(())
}

impl BroadcastService {
    /// Deletes a broadcast. Its notes go first, because an erasure finds them only through it.
    pub(super) async fn remove_with_notes(&self, broadcast: &Broadcast) -> Result<(), StoreError> {
        for key in all_keys(broadcast).into_iter().chain([fingerprint_key(broadcast), bad_rows_key(broadcast)]) {
            self.platform.vault.remove(key.into()).await?;
            store_deadline::renew();
        }
        self.store.remove_broadcast(broadcast).await.map(drop)
    }

    pub(super) async fn write_notes(&self, key: NotesKey, notes: &UploadNotes) -> Result<(), StoreError> {
        let write = |stored: &mut Option<StoredNotes>| {
            *stored = (*notes != UploadNotes::default())
                .then(|| StoredNotes { notes: notes.clone(), written_at: self.now() });
        };
        self.platform.vault.replace(key.0.into(), write).await
    }

    /// Returns the progress of the upload under way, and the warnings about an audience that has not been started.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn upload_notes(&self, broadcast: &Broadcast) -> Result<UploadNotes, StoreError> {
        let mut notes = UploadNotes::default();
        if let Some(audience) = broadcast.audience.filter(|_| broadcast.state == BroadcastState::Ready) {
            notes = self.read_notes(NotesKey::new(broadcast, audience.upload_number)).await?;
        }
        if let Some(upload) = broadcast.upload {
            notes.progress = self.read_notes(NotesKey::new(broadcast, upload.number)).await?.progress;
        }
        Ok(notes)
    }

    pub(super) async fn read_notes(&self, key: NotesKey) -> Result<UploadNotes, StoreError> {
        let stored = self.platform.vault.get::<StoredNotes>(key.0).await.or_else(StoreError::absent_if_missing_key)?;
        Ok(stored.map(|stored| stored.notes).unwrap_or_default())
    }
}
