//! Storage for digest batching: which items wait in which slot. An item is added before its notification is accepted,
//! so a crash in between cannot leave it out. Entries that were never accepted, or have ended, are ignored.

use async_trait::async_trait;
use belfry_domain::digest::{DigestRules, DigestSlot};
use belfry_domain::{DeliveryId, Key, UnixMs};

use super::StoreError;
use super::deliveries::Owner;

/// Maximum number of a slot's items returned by one read. A slot holds up to its class's limit, plus items that
/// rejoined late.
pub const MAX_SLOT_ITEMS_PER_READ: u16 = 128;

/// A request to add an item to its group's digest slot.
#[derive(Clone, Debug)]
pub struct JoinSlotRequest {
    /// The key from [`belfry_domain::digest::digest_group_key`].
    pub group_key: Key,
    pub item: DeliveryId,
    /// The same for all items of a group.
    pub owner: Owner,
    /// The accept time on the accepting node's clock, or the item's `send_at` if that is later.
    pub at: UnixMs,
    pub rules: DigestRules,
}

/// A slot whose items are due to be sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DueSlot {
    pub slot: DigestSlot,
    pub owner: Owner,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DueSlots {
    /// Longest overdue first.
    pub slots: Vec<DueSlot>,
    /// When the next slot comes due, if none is left that is due now. Covers items added before the call.
    pub next_due: Option<UnixMs>,
}

#[async_trait]
pub trait DigestStore: Send + Sync + 'static {
    /// Adds each item to its group's open slot: the one it is already in, else a non-empty one that ends after
    /// [`JoinSlotRequest::at`], else a new one that ends [`DigestRules::window`] later. A slot with
    /// [`DigestRules::max_items`] items is due at once, and the next item opens another. Returns the slots in batch
    /// order. Durable on return; idempotent while the slot is open.
    ///
    /// # Errors
    /// [`StoreError`], as for every method. Some items may have been added.
    async fn join_digest_slots(&self, batch: Vec<JoinSlotRequest>) -> Result<Vec<DigestSlot>, StoreError>;

    /// Puts an item back into its slot and makes the slot due again.
    async fn rejoin_digest_slot(&self, slot: DueSlot, item: DeliveryId) -> Result<(), StoreError>;

    /// Returns up to `limit` slots that are due at `now`.
    async fn due_digest_slots(&self, now: UnixMs, limit: u16) -> Result<DueSlots, StoreError>;

    /// Returns up to [`MAX_SLOT_ITEMS_PER_READ`] items of a slot, in no particular order.
    async fn digest_slot_items(&self, slot: DigestSlot) -> Result<Vec<DeliveryId>, StoreError>;

    /// Removes items from a slot; removing the last one deletes the slot. Durable on return and idempotent.
    async fn leave_digest_slot(&self, slot: DigestSlot, items: Vec<DeliveryId>) -> Result<(), StoreError>;

    /// Sets a slot's due time to `until`. Used when its items cannot be sent yet.
    async fn postpone_digest_slot(&self, slot: DigestSlot, until: UnixMs) -> Result<(), StoreError>;
}
