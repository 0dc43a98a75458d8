//! Deletes the content of finished broadcasts. Their counts stay, with the hash that recognises a repeat of their
//! request.

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::{hex, sha256};
use serde_json::{Value, json};

use super::{BroadcastService, row};

const HASH_MEMBER: &str = "request_sha256";

fn request_hash(content: &str) -> Option<String> {
    // Parsing a large request is needless.
    let stored: Value = serde_json::from_str(Some(content).filter(|content| content.contains(HASH_MEMBER))?).ok()?;
    stored[HASH_MEMBER].as_str().map(str::to_owned)
}

pub(super) fn is_expired(content: &str) -> bool {
    request_hash(content).is_some()
}

/// Whether a broadcast with this stored content was created by `request_json`.
pub(super) fn is_same_request(content: &str, request_json: &str) -> bool {
    content == request_json || request_hash(content).is_some_and(|hash| hash == hex(&sha256(request_json)))
}

impl BroadcastService {
    /// The content stays for as long as the records do, and as long as another upload is possible.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn expire_content(&self, owner: &Owner) -> Result<(), StoreError> {
        let policy = (self.platform.policy)();
        for broadcast in self.list(owner).await? {
            let dedup_window = policy.classes.get(&broadcast.class).map(|class| class.dedup_window);
            let retention = dedup_window.unwrap_or_default().max(policy.record_retention);
            let is_due = broadcast.ended_at.is_some_and(|at| self.now().since(at) >= retention);
            if !is_due || !broadcast.is_finished() || broadcast.needs_worker() {
                continue;
            }
            let content = self.store.get_broadcast_content(owner, broadcast.id).await?;
            let Some(content) = content.filter(|content| !is_expired(content)) else { continue };
            let notification = json!({"class": broadcast.class, "group": self.group(owner, broadcast.id).await?});
            let remainder = json!({row::NOTIFICATION_MEMBER: notification, HASH_MEMBER: hex(&sha256(&content))});
            // The store cannot change a broadcast's content. A crash in between deletes the counts too.
            if self.store.remove_broadcast(&broadcast).await? {
                self.store.create_broadcast(&broadcast, &remainder.to_string()).await?;
            }
        }
        Ok(())
    }
}
