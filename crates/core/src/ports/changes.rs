//! The change log: the changes to consent and access that restoring a backup must not undo.
//!
//! The live store appends each entry in the same write as its change. Entries then move to the history store. The design
//! is in `docs/decisions/recovery.md#a-change-log-outlives-a-restore`.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::api_keys::ApiKey;
use super::deliveries::Owner;
use super::documents::DocumentKey;
use super::preferences::{PreferenceRecord, RecipientRef};
use super::suppressions::{OnConflict, SuppressionEntry, SuppressionId};

/// Maximum number of entries in one read of either store.
pub const CHANGE_PAGE_SIZE: u16 = 256;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Suppressed { owner: Owner, entry: SuppressionEntry, on_conflict: OnConflict },
    Lifted { owner: Owner, id: SuppressionId },
    Preferences { recipient: RecipientRef, record: Option<PreferenceRecord> },
    Subscribers { owner: Owner, topic: String, add: Vec<String>, remove: Vec<String> },
    Muted { owner: Owner, topic: String, recipient: String, is_muted: bool },
    TopicDeleted { owner: Owner, topic: String },
    RecipientRemoved { owner: Owner, recipient: String },
    DeviceRemoved { owner: Owner, recipient: String, device: String },
    KeyCreated(ApiKey),
    KeyRevoked { id: String, at: UnixMs },
    KeyRetired { id: String, at: UnixMs },
    Document(DocumentCopy),
    Erased(CompletedErasure),
}

impl Change {
    #[must_use]
    #[expect(clippy::expect_used, reason = "serializing plain data cannot fail")]
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("plain data serializes to JSON")
    }
}

/// A document as it was written, still encrypted. Empty if it was deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentCopy {
    pub key: Key,
    pub list_key: Option<Key>,
    base64: String,
}

impl DocumentCopy {
    #[must_use]
    pub fn new(DocumentKey { key, list_key, .. }: DocumentKey, bytes: &[u8]) -> Self {
        Self { key, list_key, base64: STANDARD.encode(bytes) }
    }

    pub fn bytes(&self) -> Result<Vec<u8>, StoreError> {
        STANDARD.decode(&self.base64).map_err(|_| StoreError::Corrupt("a document in the change log".into()))
    }
}

/// What is needed to repeat an erasure. Addresses appear only as keyed hashes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompletedErasure {
    pub owner: Owner,
    pub key_id: String,
    pub namespace: String,
    pub recipient: Option<String>,
    pub requested_hashes: BTreeSet<String>,
    pub profile_hashes: BTreeSet<String>,
    pub purposes: Vec<String>,
    pub at: UnixMs,
}

/// An entry's place in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChangePosition {
    /// The store's time in microseconds, raised if necessary so that it increases within the partition.
    pub version: i64,
    /// The part of the live store that was written, such as a Redis shard.
    pub partition: u16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeEntry {
    pub position: ChangePosition,
    /// The partition's [`ChangeLogHead::version`] before this entry.
    pub previous_version: i64,
    /// A [`Change`] as JSON, which is encrypted in the history store.
    pub body: Vec<u8>,
}

/// How far one partition of the live store has come. Both versions start at zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangeLogHead {
    /// The last entry that was appended or replayed.
    pub version: i64,
    /// No entry up to this one needs to be replayed.
    pub replayed_version: i64,
}

tokio::task_local! {
    static IS_REPLAYING: ();
}

/// Runs a replay of the change log, whose writes must not be logged again, while the node's other writes are.
pub async fn without_change_log<T>(replay: impl Future<Output = T>) -> T {
    IS_REPLAYING.scope((), replay).await
}

/// Whether this task runs inside [`without_change_log`].
#[must_use]
pub fn is_replaying() -> bool {
    IS_REPLAYING.try_with(|()| ()).is_ok()
}
