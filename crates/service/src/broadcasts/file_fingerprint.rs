//! Remembers which rows a broadcast had after they are deleted, so that a retry can be told from a new file under a used
//! name.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_domain::broadcast::{Broadcast, BroadcastState};
use belfry_domain::{Key, UnixMs};
use belfry_tables::Fingerprint;
use serde::{Deserialize, Serialize};

use super::BroadcastService;

/// Long enough for a yearly script. The document is also deleted with its broadcast.
const RETENTION: Duration = Duration::from_secs(2 * 365 * 24 * 3600);

#[derive(Serialize, Deserialize)]
struct StoredFingerprint {
    upload: u32,
    fingerprint: String,
    written_at: UnixMs,
}

impl Document for StoredFingerprint {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.written_at.plus(RETENTION))
    }
}

pub(super) fn fingerprint_key(broadcast: &Broadcast) -> Key {
    broadcast_owner(broadcast)
        .document_key("file fingerprint", &[&broadcast.id.to_string(), &broadcast.created_at.0.to_string()])
}

impl BroadcastService {
    pub(super) async fn write_fingerprint(
        &self,
        broadcast: &Broadcast,
        upload: u32,
        rows: Fingerprint,
    ) -> Result<(), StoreError> {
        let write = |stored: &mut Option<StoredFingerprint>| {
            if stored.as_ref().is_none_or(|stored| stored.upload < upload) {
                let fingerprint = rows.to_text(&broadcast.id.to_string());
                *stored = Some(StoredFingerprint { upload, fingerprint, written_at: self.now() });
            }
        };
        self.platform.vault.replace(fingerprint_key(broadcast).into(), write).await
    }

    /// Returns the fingerprint of a started broadcast's file. Stored recipients count as a file without rows.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn file_fingerprint(&self, broadcast: &Broadcast) -> Result<Option<String>, StoreError> {
        if matches!(broadcast.state, BroadcastState::Draft | BroadcastState::Ready) {
            return Ok(None);
        }
        let stored = self.platform.vault.get::<StoredFingerprint>(fingerprint_key(broadcast)).await;
        Ok(stored.or_else(StoreError::absent_if_missing_key)?.map(|stored| stored.fingerprint))
    }
}
