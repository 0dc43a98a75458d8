//! Lists the ids that have preferences or mutes in a test environment. Both are stored under hashes and need no
//! profile, so a reset could not find them otherwise.

use std::sync::Arc;

use belfry_core::crypto::vault::Document;
use belfry_core::generation::is_resettable;
use belfry_core::platform::Platform;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::records::Result;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct IndexedRecipient {
    pub id: String,
}

impl Document for IndexedRecipient {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

pub fn list_key(owner: &Owner) -> Key {
    owner.document_key("reset index", &[])
}

pub fn document_key(owner: &Owner, recipient: &str) -> DocumentKey {
    DocumentKey::in_list(list_key(owner), owner.document_key("reset index entry", &[recipient]))
}

#[derive(Clone)]
pub struct ResetIndex {
    pub(crate) platform: Arc<Platform>,
}

impl ResetIndex {
    /// Call this before storing a preference or a mute.
    pub async fn add(&self, owner: &Owner, recipient: &str) -> Result<()> {
        if is_resettable(&owner.environment) {
            let store_id = |stored: &mut Option<_>| *stored = Some(IndexedRecipient { id: recipient.to_owned() });
            self.platform.vault.replace(document_key(owner, recipient), store_id).await?;
        }
        Ok(())
    }
}
