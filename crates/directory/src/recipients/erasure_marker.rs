//! Keeps a stalled trigger from storing an erased profile again, and voids the erased person's login codes.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::RecipientService;

/// Far longer than a node can take between reading a trigger and writing its profiles, and as long as a login
/// code can be valid.
const MARKER_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Serialize, Deserialize)]
struct ErasedAt(UnixMs);

impl Document for ErasedAt {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.0.plus(MARKER_LIFETIME))
    }
}

fn marker_key(owner: &Owner, id: &str) -> Key {
    owner.document_key("erased", &[id])
}

impl RecipientService {
    /// Call this before deleting the profile.
    pub async fn mark_erased(&self, owner: &Owner, id: &str) -> Result<()> {
        let mark = |marker: &mut Option<ErasedAt>| *marker = Some(ErasedAt(self.platform.clock.now()));
        self.platform.vault.replace(marker_key(owner, id).into(), mark).await
    }

    /// Returns when the recipient was erased, if that was within the last hour.
    pub async fn erased_at(&self, owner: &Owner, id: &str) -> Result<Option<UnixMs>> {
        Ok(self.platform.vault.get(marker_key(owner, id)).await?.map(|ErasedAt(at)| at))
    }

    /// Deletes a recipient whom a request from `requested_at` has just created, if they were erased in between.
    pub async fn remove_if_erased_since(&self, owner: &Owner, id: &str, requested_at: UnixMs) -> Result<()> {
        if self.erased_at(owner, id).await? >= Some(requested_at) {
            self.store.remove_recipient(owner, id).await?;
        }
        Ok(())
    }
}
