//! What a broadcast sends, to whom and when.

use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_domain::UnixMs;
use belfry_domain::broadcast::{Broadcast, BroadcastError};
use serde_json::Value;

use super::BroadcastService;
use super::stored_audience::RecipientFilter;
use super::upload_notes::NotesKey;

impl BroadcastService {
    /// Returns the request that created the broadcast.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn create_request(&self, broadcast: &Broadcast) -> Result<Value, StoreError> {
        let json = self.store.get_broadcast_content(&broadcast_owner(broadcast), broadcast.id).await?;
        Ok(json.and_then(|json| serde_json::from_str(&json).ok()).unwrap_or_default())
    }

    /// Returns what selected the audience. `None` for a file, and once the upload's notes have expired.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn audience_rule(&self, broadcast: &Broadcast) -> Result<Option<RecipientFilter>, StoreError> {
        let upload_number = broadcast.audience.map_or(broadcast.upload_count, |audience| audience.upload_number);
        Ok(self.read_notes(NotesKey::new(broadcast, upload_number)).await?.filter)
    }

    /// See [`Broadcast::reschedule`]. Returns `None` if the broadcast no longer exists.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn reschedule(
        &self,
        broadcast: &Broadcast,
        starts_at: UnixMs,
    ) -> Result<Option<Result<(), BroadcastError>>, StoreError> {
        let reschedule = |current: &Broadcast, now| current.reschedule(starts_at, now);
        let result = self.update_broadcast(&broadcast_owner(broadcast), broadcast.id, reschedule).await?;
        Ok(result.map(|result| result.map(drop)))
    }
}
