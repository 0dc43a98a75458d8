//! Digest batching: one row for each slot (a batching window of one group) and one for each item in it.

use async_trait::async_trait;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::digests::{DigestStore, DueSlot, DueSlots, JoinSlotRequest, MAX_SLOT_ITEMS_PER_READ};
use belfry_domain::digest::DigestSlot;
use belfry_domain::{DeliveryId, Key, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::errors::{DbError, StoreResult};
use crate::read::ReadQueries;
use crate::store::SqliteStore;
use crate::writer::AckMode::{Committed, OnDisk};
use crate::{rows, sql};

/// A slot that still accepts items.
struct OpenSlotRow {
    ends_at: i64,
    item_count: u16,
}

impl SqliteCore {
    /// # Errors
    /// [`DbError`], as for every operation in this module.
    pub fn join_slots(&mut self, batch: &[JoinSlotRequest]) -> Result<Vec<DigestSlot>> {
        batch.iter().map(|request| self.join_slot(request)).collect()
    }

    fn join_slot(&mut self, request: &JoinSlotRequest) -> Result<DigestSlot> {
        let group = request.group_key.as_bytes();
        let open_slot: Option<OpenSlotRow> = self
            .conn
            .prepare_cached(sql::OPEN_SLOT)?
            .query_row([group], |row| Ok(OpenSlotRow { ends_at: row.get(0)?, item_count: row.get(1)? }))
            .optional()?;
        let slot_ending_at = |ends_at| DigestSlot { group: request.group_key, ends_at: UnixMs(ends_at) };
        if let Some(open_slot) = &open_slot
            && open_slot.ends_at > request.at.0
        {
            if self.insert_slot_item(slot_ending_at(open_slot.ends_at), request.item)? {
                self.update_slot_count(slot_ending_at(open_slot.ends_at), open_slot.item_count + 1, request)?;
            }
            return Ok(slot_ending_at(open_slot.ends_at));
        }
        // The new slot must end after every earlier slot of the group, including one that closed early because it was
        // full.
        let last_slot_end: Option<i64> =
            self.conn.prepare_cached(sql::LAST_SLOT_END)?.query_row([group], |row| row.get(0)).optional()?.flatten();
        let ends_at = request
            .at
            .plus(request.rules.window)
            .0
            .max(last_slot_end.map_or(i64::MIN, |last_slot_end| last_slot_end.saturating_add(1)));
        self.conn.prepare_cached(sql::CLOSE_SLOTS)?.execute([group])?;
        self.put_slot(&DueSlot { slot: slot_ending_at(ends_at), owner: request.owner.clone() }, true)?;
        self.insert_slot_item(slot_ending_at(ends_at), request.item)?;
        self.update_slot_count(slot_ending_at(ends_at), 1, request)?;
        Ok(slot_ending_at(ends_at))
    }

    /// Records the slot's item count. A slot that reaches its limit closes and becomes due at once.
    fn update_slot_count(&self, slot: DigestSlot, item_count: u16, request: &JoinSlotRequest) -> Result<()> {
        let is_full = item_count >= request.rules.max_items;
        let row = params![slot.group.as_bytes(), slot.ends_at.0, item_count, is_full, request.at.0];
        self.conn.prepare_cached(sql::UPDATE_SLOT_COUNT)?.execute(row)?;
        Ok(())
    }

    fn put_slot(&self, due_slot: &DueSlot, is_open: bool) -> Result<()> {
        let Owner { tenant, environment } = &due_slot.owner;
        let row = params![due_slot.slot.group.as_bytes(), due_slot.slot.ends_at.0, is_open, tenant, environment];
        self.conn.prepare_cached(sql::PUT_SLOT)?.execute(row)?;
        Ok(())
    }

    /// Adds an item to a slot. Returns whether it was new.
    fn insert_slot_item(&self, slot: DigestSlot, item: DeliveryId) -> Result<bool> {
        let row = params![slot.group.as_bytes(), slot.ends_at.0, item.0.as_bytes()];
        Ok(self.conn.prepare_cached(sql::PUT_SLOT_ITEM)?.execute(row)? > 0)
    }

    /// # Errors
    /// As [`SqliteCore::join_slots`].
    pub fn rejoin_slot(&mut self, due_slot: &DueSlot, item: DeliveryId) -> Result<()> {
        self.put_slot(due_slot, false)?;
        self.insert_slot_item(due_slot.slot, item)?;
        Ok(())
    }

    /// # Errors
    /// As [`SqliteCore::join_slots`].
    pub fn leave_slot(&mut self, slot: DigestSlot, items: &[DeliveryId]) -> Result<()> {
        let (group, ends_at) = (slot.group.as_bytes(), slot.ends_at.0);
        for item in items {
            self.conn.prepare_cached(sql::DROP_SLOT_ITEM)?.execute(params![group, ends_at, item.0.as_bytes()])?;
        }
        self.conn.prepare_cached(sql::DROP_EMPTY_SLOT)?.execute(params![group, ends_at])?;
        Ok(())
    }

    /// # Errors
    /// As [`SqliteCore::join_slots`].
    pub fn postpone_slot(&mut self, slot: DigestSlot, until: UnixMs) -> Result<()> {
        let row = params![slot.group.as_bytes(), slot.ends_at.0, until.0];
        self.conn.prepare_cached(sql::POSTPONE_SLOT)?.execute(row)?;
        Ok(())
    }
}

fn key_from_bytes(bytes: Vec<u8>) -> Result<Key> {
    let bytes = bytes.try_into().map_err(|_| DbError::Corrupt("a digest item".into()))?;
    Ok(Key::from_bytes(bytes))
}

impl ReadQueries<'_> {
    /// # Errors
    /// [`DbError`], as for every operation in this module.
    pub fn due_slots(&self, now: UnixMs, limit: u16) -> Result<DueSlots> {
        let mut statement = self.conn.prepare_cached(sql::DUE_SLOTS)?;
        let rows = statement.query_map(params![now.0, limit], |row| {
            Ok((row.get(0)?, row.get(1)?, Owner { tenant: row.get(2)?, environment: row.get(3)? }))
        })?;
        let to_due_slot = |row: rusqlite::Result<(Vec<u8>, i64, Owner)>| -> Result<DueSlot> {
            let (group, ends_at, owner) = row?;
            Ok(DueSlot { slot: DigestSlot { group: key_from_bytes(group)?, ends_at: UnixMs(ends_at) }, owner })
        };
        let slots = rows.map(to_due_slot).collect::<Result<Vec<_>>>()?;
        let next_due_at: Option<i64> =
            self.conn.prepare_cached(sql::NEXT_SLOT_DUE_AT)?.query_row([now.0], |row| row.get(0)).optional()?;
        Ok(DueSlots { next_due: next_due_at.map(rows::timestamp).filter(|_| slots.len() < usize::from(limit)), slots })
    }

    /// # Errors
    /// As [`ReadQueries::due_slots`].
    pub fn slot_items(&self, slot: DigestSlot) -> Result<Vec<DeliveryId>> {
        let mut statement = self.conn.prepare_cached(sql::SLOT_ITEMS)?;
        let args = params![slot.group.as_bytes(), slot.ends_at.0, MAX_SLOT_ITEMS_PER_READ];
        let rows = statement.query_map(args, |row| row.get::<_, Vec<u8>>(0))?;
        rows.map(|id_bytes| key_from_bytes(id_bytes?).map(DeliveryId)).collect()
    }
}

#[async_trait]
impl DigestStore for SqliteStore {
    async fn join_digest_slots(&self, batch: Vec<JoinSlotRequest>) -> StoreResult<Vec<DigestSlot>> {
        self.executor.write(OnDisk, move |db, _| db.join_slots(&batch)).await
    }

    async fn rejoin_digest_slot(&self, due_slot: DueSlot, item: DeliveryId) -> StoreResult<()> {
        self.executor.write(OnDisk, move |db, _| db.rejoin_slot(&due_slot, item)).await
    }

    async fn due_digest_slots(&self, now: UnixMs, limit: u16) -> StoreResult<DueSlots> {
        self.executor.read(move |reads, _| reads.due_slots(now, limit)).await
    }

    async fn digest_slot_items(&self, slot: DigestSlot) -> StoreResult<Vec<DeliveryId>> {
        self.executor.read(move |reads, _| reads.slot_items(slot)).await
    }

    async fn leave_digest_slot(&self, slot: DigestSlot, items: Vec<DeliveryId>) -> StoreResult<()> {
        self.executor.write(OnDisk, move |db, _| db.leave_slot(slot, &items)).await
    }

    async fn postpone_digest_slot(&self, slot: DigestSlot, until: UnixMs) -> StoreResult<()> {
        self.executor.write(Committed, move |db, _| db.postpone_slot(slot, until)).await
    }
}
