//! The facts that the live store keeps in case the history database loses them. Each is stored before it is applied, and
//! is safe to apply again at any time. The design is in
//! `docs/decisions/recovery.md#facts-are-replayed-when-postgres-loses-writes`.

use std::sync::Arc;
use std::time::Duration;

use belfry_domain::workflow::{BatchId, RunId, TriggerId};
use belfry_domain::{Key, KeyKind, NotificationId, UnixMs, derive_key};
use futures::future::try_join_all;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::history_mark::{HistoryLoss, HistoryMark};
use crate::ports::clock::Rng;
use crate::ports::deliveries::Owner;
use crate::ports::documents::DocumentKey;
use crate::records::Result;

const STEERING_RETENTION: Duration = Duration::from_secs(3_600);
/// Retention counts back from the mark, which stands still during an outage. A fact expires this much later regardless.
const MAX_OUTAGE: Duration = Duration::from_secs(24 * 3_600);
const PAGE_SIZE: u16 = 128;

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fact {
    Event(EventFact),
    Cancellation(CancellationFact),
    /// The rank of a trigger with `replace` among those with its cancel key.
    Replacement {
        trigger: TriggerId,
        rank: UnixMs,
    },
    Sequence(SequenceFact),
    ProfilesWritten(TriggerId),
    BatchClosed(ClosedBatch),
    Withdrawal {
        key: Key,
        through: UnixMs,
        /// If set, it decides instead of `through` for the triggers that have a sequence.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        sequence: Option<i64>,
    },
    MessagesWithdrawn {
        inbox: Key,
        ids: Vec<Key>,
    },
    NotificationsErased(Vec<NotificationId>),
    PersonErased(ErasedPerson),
    /// An address was erased from the Cc and Bcc of the triggers in `list`.
    CopyErased {
        list: Key,
        at: UnixMs,
    },
    InboxCleared {
        inbox: Key,
        at: UnixMs,
    },
}

#[derive(Clone, Serialize, Deserialize)]
pub struct EventFact {
    pub owner: Owner,
    pub recipient: String,
    pub name: String,
    pub data: String,
    pub at: UnixMs,
    pub receipt_key: Key,
    /// The receipt as JSON text. It lists the triggers that the event counts for.
    pub receipt: String,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct CancellationFact {
    pub trigger: TriggerId,
    /// Tells the trigger from a later one with its id.
    pub created_at: UnixMs,
    /// `None` for all runs.
    pub runs: Option<Vec<RunId>>,
    /// If a trigger with `replace` is the cause: the list of the triggers with their cancel key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_in: Option<Key>,
    /// Whether it covers unsent messages even with `keep_messages`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cancels_messages: bool,
}

/// The `sequence` of a trigger or a cancellation.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct SequenceFact {
    /// The list of the triggers with its cancel key.
    pub list: Key,
    pub sequence: i64,
    pub is_cancellation: bool,
    pub keep_until: UnixMs,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ClosedBatch {
    pub owner: Owner,
    pub id: BatchId,
    /// A key for each item, which does not depend on the batch that it joins.
    pub items: Vec<Key>,
    /// The notifications that may follow.
    pub notifications: Vec<NotificationId>,
}

/// The hashes under which a person's records are listed.
#[derive(Clone, Serialize, Deserialize)]
pub struct ErasedPerson {
    pub owner: Owner,
    pub at: UnixMs,
    pub runs: Key,
    pub triggers: Key,
    pub step_data: Key,
    pub actor: Key,
}

/// A list of facts, ordered by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FactList {
    Steering = 0,
    ErasedNotifications = 1,
    ErasedPeople = 2,
}

impl FactList {
    /// In the order of a replay. Erasures come last, because an event brings personal data back.
    pub const ALL: [Self; 3] = [Self::Steering, Self::ErasedNotifications, Self::ErasedPeople];

    const fn of(fact: &Fact) -> Self {
        match fact {
            Fact::NotificationsErased(_) => Self::ErasedNotifications,
            Fact::PersonErased(_) | Fact::CopyErased { .. } | Fact::InboxCleared { .. } => Self::ErasedPeople,
            _ => Self::Steering,
        }
    }

    fn key(self) -> Key {
        derive_key(KeyKind::Document, &[b"facts", &[self as u8]])
    }

    /// Returns the cursor for the facts after this time.
    #[must_use]
    pub fn cursor_at(self, at: UnixMs) -> Key {
        self.entry_key(at, 0)
    }

    /// The list's partition, six bytes of time and four of `nonce`.
    fn entry_key(self, at: UnixMs, nonce: u64) -> Key {
        let mut bytes = [0; 12];
        bytes[..8].copy_from_slice(&at.0.max(0).to_be_bytes());
        bytes[8..].copy_from_slice(&nonce.to_be_bytes()[4..]);
        Key::from_bytes(bytes).in_partition_of(self.key())
    }
}

/// A fact and its expiry.
#[derive(Serialize, Deserialize)]
struct StoredFact(Fact, UnixMs);

impl Document for StoredFact {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.1)
    }
}

pub struct FactLog {
    pub vault: Arc<Vault>,
    rng: Arc<dyn Rng>,
    erasure_retention: Duration,
    /// As this node last read it.
    mark: Mutex<Option<HistoryMark>>,
}

impl FactLog {
    #[must_use]
    pub fn new(vault: Arc<Vault>, rng: Arc<dyn Rng>, erasure_retention: Duration) -> Arc<Self> {
        Arc::new(Self { vault, rng, erasure_retention, mark: Mutex::default() })
    }

    fn lock_mark(&self) -> MutexGuard<'_, Option<HistoryMark>> {
        self.mark.lock()
    }

    pub async fn refresh_mark(&self) -> Result<Option<HistoryMark>> {
        let mark = HistoryMark::load(&self.vault).await?;
        self.lock_mark().clone_from(&mark);
        Ok(mark)
    }

    fn marked_at(&self) -> UnixMs {
        self.lock_mark().as_ref().map_or(UnixMs(0), |mark| mark.at)
    }

    #[must_use]
    pub fn last_loss(&self) -> Option<HistoryLoss> {
        self.lock_mark().as_ref()?.loss
    }

    fn retention(&self, list: FactList) -> Duration {
        // An erasure must outlast the events that it deletes.
        if list == FactList::Steering { STEERING_RETENTION } else { self.erasure_retention.max(STEERING_RETENTION) }
    }

    /// Returns the time from which the list has every fact.
    #[must_use]
    pub fn complete_since(&self, list: FactList) -> UnixMs {
        self.marked_at().max(self.vault.clock.now().minus(MAX_OUTAGE)).minus(self.retention(list))
    }

    pub async fn append(&self, fact: Fact) -> Result<()> {
        let list = FactList::of(&fact);
        // A replay starts from the mark, which a node with a faster clock may have written.
        let at = self.vault.clock.now().max(self.marked_at());
        let expires_at = at.plus(self.retention(list)).plus(MAX_OUTAGE);
        let key = DocumentKey::in_list(list.key(), list.entry_key(at, self.rng.next_u64()));
        self.vault.update(key, |stored| *stored = Some(StoredFact(fact.clone(), expires_at))).await
    }

    /// Returns the next facts and moves `cursor` past them, or returns `None` at the end.
    pub async fn next_page(&self, list: FactList, cursor: &mut Key) -> Result<Option<Vec<Result<Fact>>>> {
        let keys = self.vault.documents.list_document_keys(list.key(), Some(*cursor), PAGE_SIZE).await?;
        let Some(last) = keys.last() else { return Ok(None) };
        *cursor = *last;
        let reads = self.vault.get_each::<StoredFact>(keys).await.into_iter().filter_map(Result::transpose);
        Ok(Some(reads.map(|read| read.map(|stored| stored.0)).collect()))
    }

    /// Deletes a page of facts that are past their retention, and returns whether there may be more.
    pub async fn trim(&self, list: FactList) -> Result<bool> {
        let end = list.cursor_at(self.complete_since(list));
        let mut keys = self.vault.documents.list_document_keys(list.key(), None, PAGE_SIZE).await?;
        keys.retain(|key| *key < end);
        let removals = Vec::from_iter(keys.iter().map(|key| self.vault.remove(DocumentKey::in_list(list.key(), *key))));
        Ok(try_join_all(removals).await?.len() == usize::from(PAGE_SIZE))
    }
}
