//! Bulk export and import, for copying a store that no node is using. The design is in
//! `docs/decisions/formats.md#a-store-is-copied-offline`.

use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::broadcast::Broadcast;
use belfry_domain::digest::DigestSlot;
use belfry_domain::notification::Tombstone;
use belfry_domain::{DeliveryId, Key, NotificationId, UnixMs};

use super::StoreError;
use super::api_keys::ApiKey;
use super::broadcasts::ChunkId;
use super::deliveries::{ActiveClaim, CollapseGroup, Owner};
use super::history::WholeRecord;
use super::journal::JournalEntry;
use super::outbox::OutboxMessage;
use super::pauses::PauseRecord;
use super::preferences::PreferenceRecord;
use super::raw::RawValue;
use super::recipients::{DeadToken, Device};
use super::records::{CounterChange, Due, ListEntry};
use super::suppressions::SuppressionEntry;
use crate::message::attachments::AttachmentId;

/// An export ends a batch at about this many items or bytes.
pub const BATCH_ITEMS: usize = 512;
pub const BATCH_BYTES: usize = 1 << 20;

/// The sections of a store, in the order in which they must be imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Section {
    /// Everything outside the record store.
    Live,
    /// The record store's records and lists.
    Records,
    Counters,
}

/// What is counted to verify a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    ApiKeys,
    AudienceChunks,
    Broadcasts,
    CapReservations,
    CollapseGroups,
    Counters,
    DeadTokens,
    Devices,
    DigestItems,
    DigestSlots,
    Documents,
    ExpiringDocuments,
    JournalEntries,
    ListEntries,
    Mutes,
    Notifications,
    OutboxMessages,
    Pauses,
    Preferences,
    Profiles,
    Records,
    Schedules,
    Subscriptions,
    Suppressions,
    TemplateSnapshots,
    Tombstones,
}

impl Kind {
    /// Whether items disappear while no node is running.
    #[must_use]
    pub const fn expires(self) -> bool {
        matches!(self, Self::CapReservations | Self::DeadTokens | Self::ExpiringDocuments)
    }
}

/// A notification in any state.
pub struct CopiedNotification {
    /// An import keeps its position exactly, because history rows and search cursors hold it.
    pub whole: WholeRecord,
    /// The fence of each delivery's latest claim.
    pub fences: Vec<u64>,
    pub claims: Vec<ActiveClaim>,
    /// As in [`RestoreRequest`](super::history::RestoreRequest). An export leaves this and `collapse_groups` empty.
    pub recipient_hash: Option<String>,
    pub collapse_groups: Vec<Option<CollapseGroup>>,
}

/// A Redis string, hash field or sorted set member that another Redis takes unchanged.
pub struct RedisEntry {
    pub kind: Option<Kind>,
    /// Identifies the key's family, which the rest of its name follows.
    pub family: usize,
    pub suffix: Vec<u8>,
    pub shape: RedisShape,
    pub field: Vec<u8>,
    pub value: Vec<u8>,
    pub ttl: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RedisShape {
    String,
    Hash,
    SortedSet,
}

/// One stored thing, of bounded size. A `ttl` counts from the export, so the copy never expires before the original.
pub enum Item {
    ApiKey { number: u64, key: ApiKey },
    AudienceChunk { id: ChunkId, rows: String },
    Broadcast { broadcast: Box<Broadcast>, content: String },
    CapReservation { ledger: Key, reservation: Key, latest_send: UnixMs, ttl: Duration },
    CollapseGroup { newest: CollapseGroup, retain_until: UnixMs },
    Counter { group: Key, name: String, total: i64 },
    DeadToken { owner: Owner, report: DeadToken, ttl: Duration },
    Device { owner: Owner, recipient: String, device: Box<Device> },
    DigestItem { slot: DigestSlot, delivery: DeliveryId },
    // A group's slots are exported in the order of their end times.
    DigestSlot { slot: DigestSlot, owner: Owner, due_at: UnixMs, is_open: bool },
    Document { key: Key, list: Option<Key>, body: Vec<u8>, ttl: Option<Duration> },
    // `order` increases among the entries of one delivery.
    JournalEntry { sink: String, order: u64, entry: JournalEntry },
    ListEntry { list: Key, entry: ListEntry },
    Mute { owner: Owner, topic: String, recipient: String },
    Notification(Box<CopiedNotification>),
    OutboxMessage(Box<OutboxMessage>),
    OutboxSequence(u64),
    Pause(Box<PauseRecord>),
    Preferences { key: Key, record: PreferenceRecord },
    Profile { owner: Owner, recipient: String, json: String },
    // `counters` is the record's share of the totals, as far as it is known. An export leaves it empty.
    Record { key: Key, body: Vec<u8>, due: Option<Due>, counters: Vec<CounterChange> },
    Redis(RedisEntry),
    Schedule { owner: Owner, name: String, due_at: Option<UnixMs>, json: String },
    Sink(String),
    Subscription { owner: Owner, topic: String, recipient: String },
    Suppression { owner: Owner, entry: SuppressionEntry },
    TemplateSnapshot { version: String, value: RawValue },
    Tombstone { tombstone: Tombstone, moved_revision: Option<u64> },
}

impl Item {
    /// `None` for items that stores do not hold in the same number.
    #[must_use]
    pub const fn kind(&self) -> Option<Kind> {
        Some(match self {
            Self::ApiKey { .. } => Kind::ApiKeys,
            Self::AudienceChunk { .. } => Kind::AudienceChunks,
            Self::Broadcast { .. } => Kind::Broadcasts,
            Self::CapReservation { .. } => Kind::CapReservations,
            Self::CollapseGroup { .. } => Kind::CollapseGroups,
            Self::Counter { .. } => Kind::Counters,
            Self::DeadToken { .. } => Kind::DeadTokens,
            Self::Device { .. } => Kind::Devices,
            Self::DigestItem { .. } => Kind::DigestItems,
            Self::DigestSlot { .. } => Kind::DigestSlots,
            Self::Document { ttl: None, .. } => Kind::Documents,
            Self::Document { .. } => Kind::ExpiringDocuments,
            Self::JournalEntry { .. } => Kind::JournalEntries,
            Self::ListEntry { .. } => Kind::ListEntries,
            Self::Mute { .. } => Kind::Mutes,
            Self::Notification(_) => Kind::Notifications,
            Self::OutboxMessage(_) => Kind::OutboxMessages,
            Self::Pause(_) => Kind::Pauses,
            Self::Preferences { .. } => Kind::Preferences,
            Self::Profile { .. } => Kind::Profiles,
            Self::Record { .. } => Kind::Records,
            Self::Schedule { .. } => Kind::Schedules,
            Self::Subscription { .. } => Kind::Subscriptions,
            Self::Suppression { .. } => Kind::Suppressions,
            Self::TemplateSnapshot { .. } => Kind::TemplateSnapshots,
            Self::Tombstone { .. } => Kind::Tombstones,
            Self::Redis(entry) => return entry.kind,
            Self::OutboxSequence(_) | Self::Sink(_) => return None,
        })
    }
}

#[async_trait]
pub trait Import: Send + Sync {
    /// Stores a batch. Importing an item again changes nothing.
    async fn import(&self, items: Vec<Item>) -> Result<(), StoreError>;

    /// Whether a notification must bring this attachment's content. An export asks once, in the order of its items.
    fn needs_content(&self, _notification: NotificationId, _attachment: AttachmentId) -> bool {
        true
    }
}

#[async_trait]
pub trait Export: Send + Sync {
    /// Returns the number of parts in a section. An interrupted copy repeats the part that it was in.
    fn part_count(&self, section: Section) -> usize;

    /// Passes a part's items to `target` in batches. Fails on anything that this version cannot read or does not know.
    async fn export(&self, section: Section, part: usize, target: &dyn Import) -> Result<(), StoreError>;
}
