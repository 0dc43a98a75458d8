//! Who has recently sent to a phone number, and from which sender. A reply names no tenant, and a delivery does not
//! record its sender. The number is stored only as a keyed hash.

use std::time::Duration;

use belfry_domain::{DeliveryId, Key, KeyKind, NotificationId, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::ports::StoreError;
use crate::ports::deliveries::Owner;

/// How long after a message a reply can answer it.
pub const REPLY_WINDOW: Duration = Duration::from_secs(72 * 3_600);
/// How long a send is kept. A reply after [`REPLY_WINDOW`] answers no message, but still finds its tenant by the sends.
pub const LATE_REPLY_WINDOW: Duration = Duration::from_secs(14 * 24 * 3_600);
/// Sends kept per owner and sender. The newest may fail, and a reply then answers an earlier one.
pub const MAX_SENDS_PER_OWNER: usize = 4;
const MAX_SENDS: usize = 128;

/// A provider call that was about to be made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentSend {
    pub owner: Owner,
    pub sender: String,
    pub notification: NotificationId,
    pub delivery: DeliveryId,
    pub at: UnixMs,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RecentSends {
    /// Newest first.
    pub sends: Vec<RecentSend>,
    /// The time of the newest send that was dropped for lack of room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped_at: Option<UnixMs>,
}

impl Document for RecentSends {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.sends.iter().map(|send| send.at).max().unwrap_or(UnixMs(0)).plus(LATE_REPLY_WINDOW))
    }
}

impl RecentSends {
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn record(vault: &Vault, address_hash: &str, send: RecentSend) -> Result<(), StoreError> {
        let add = |stored: &mut Option<Self>| stored.get_or_insert_default().add(&send);
        vault.replace(document_key(address_hash).into(), add).await
    }

    /// Returns the sends after `since`.
    ///
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn load(vault: &Vault, address_hash: &str, since: UnixMs) -> Result<Self, StoreError> {
        let stored = vault.get::<Self>(document_key(address_hash)).await.or_else(StoreError::absent_if_missing_key)?;
        let mut recent = stored.unwrap_or_default();
        recent.retain_after(since);
        Ok(recent)
    }

    fn retain_after(&mut self, since: UnixMs) {
        self.sends.retain(|send| send.at > since);
        self.dropped_at = self.dropped_at.filter(|at| *at > since);
    }

    fn add(&mut self, new: &RecentSend) {
        self.retain_after(new.at.minus(LATE_REPLY_WINDOW));
        let mut kept_count = 1;
        self.sends.retain(|send| {
            if send.owner != new.owner || send.sender != new.sender {
                return true;
            }
            kept_count += usize::from(send.delivery != new.delivery);
            send.delivery != new.delivery && kept_count <= MAX_SENDS_PER_OWNER
        });
        self.sends.insert(0, new.clone());
        if self.sends.len() > MAX_SENDS {
            self.dropped_at = self.sends.pop().map(|send| send.at);
        }
    }
}

fn document_key(address_hash: &str) -> Key {
    derive_key(KeyKind::Document, &[b"recent sends", address_hash.as_bytes()])
}
