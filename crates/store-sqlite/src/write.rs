//! Conditional writes of deliveries: compare, then update the delivery, its index columns, its notification's state and
//! the counters atomically.

use std::sync::Arc;

use belfry_core::ports::deliveries::{
    ActiveClaim, ClaimToken, DueUrgency, MarkAttemptedRequest, ReclaimRequest, SettleRequest, WriteResult,
};
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, DeliveryId, State, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::rows::{self, DeliveryColumns, RawDelivery, Rollup, StateColumn, delivery_key, signed, unsigned};
use crate::{schema, sql};

/// A delivery's next state with its JSON body, serialized by the caller to keep that work off the writer thread.
pub struct DeliveryUpdate {
    next: Arc<Delivery>,
    body: String,
}

impl DeliveryUpdate {
    /// # Errors
    /// [`crate::errors::DbError`] if the delivery cannot be serialized as JSON.
    pub fn new(next: impl Into<Arc<Delivery>>) -> Result<Self> {
        let next = next.into();
        Ok(Self { body: rows::to_json(&*next)?, next })
    }
}

/// A [`SettleRequest`] with its delivery already serialized.
pub struct SettleUpdate {
    update: DeliveryUpdate,
    token: ClaimToken,
}

impl SettleUpdate {
    /// # Errors
    /// As [`DeliveryUpdate::new`].
    pub fn new(settle: SettleRequest) -> Result<Self> {
        Ok(Self { update: DeliveryUpdate::new(settle.next)?, token: settle.token })
    }
}

/// A [`ReclaimRequest`] with its delivery already serialized.
pub struct ReclaimUpdate {
    update: DeliveryUpdate,
    observed_claim: ActiveClaim,
}

impl ReclaimUpdate {
    /// # Errors
    /// As [`DeliveryUpdate::new`].
    pub fn new(reclaim: ReclaimRequest) -> Result<Self> {
        Ok(Self { update: DeliveryUpdate::new(reclaim.next)?, observed_claim: reclaim.observed })
    }
}

/// A stored delivery without its body, and its claim if it has one.
struct DeliveryRow {
    seq: i64,
    sibling_count: i64,
    lane_id: i64,
    state: StateName,
    rev: u64,
    fence: u64,
    attempted: bool,
    last_settle: SettleMarker,
    claim: Option<ClaimRow>,
}

/// Identifies a delivery's latest settle, so that a retry of it is recognized.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SettleMarker {
    token: ClaimToken,
    rev: u64,
}

/// The columns of a claim that writes compare.
struct ClaimRow {
    token: ClaimToken,
    lease_until: i64,
}

impl DeliveryRow {
    /// Whether `updated` was derived from the stored revision.
    fn is_predecessor_of(&self, updated: &Delivery) -> bool {
        updated.rev.checked_sub(1) == Some(self.rev)
    }

    fn is_held_by(&self, token: ClaimToken) -> bool {
        self.claim.as_ref().is_some_and(|claim| claim.token == token)
    }
}

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`]; nothing in the batch is written. The same holds for every operation in this module.
    pub fn mark_attempted(&mut self, batch: &[MarkAttemptedRequest]) -> Result<Vec<WriteResult>> {
        batch.iter().map(|request| self.mark_one_attempted(request)).collect()
    }

    fn mark_one_attempted(&mut self, request: &MarkAttemptedRequest) -> Result<WriteResult> {
        let Some(row) = self.load_delivery_row(request.id)? else { return Ok(WriteResult::NotFound) };
        if !row.is_held_by(request.token) {
            return Ok(WriteResult::Stale);
        }
        if row.rev != request.rev {
            // This may be a retry after a lost reply.
            let is_retry = row.attempted && row.rev == request.rev + 1;
            return if is_retry { Ok(WriteResult::Done) } else { self.conflict_result(&row) };
        }
        self.conn.prepare_cached(sql::MARK_ATTEMPTED)?.execute([row.seq])?;
        Ok(WriteResult::Done)
    }

    /// # Errors
    /// As [`SqliteCore::mark_attempted`].
    pub fn settle(&mut self, batch: &[SettleUpdate]) -> Result<Vec<WriteResult>> {
        batch.iter().map(|request| self.settle_one(request)).collect()
    }

    fn settle_one(&mut self, SettleUpdate { update, token }: &SettleUpdate) -> Result<WriteResult> {
        let updated = &update.next;
        let Some(row) = self.load_delivery_row(updated.id)? else { return Ok(WriteResult::NotFound) };
        let marker = SettleMarker { token: *token, rev: updated.rev };
        if row.last_settle == marker {
            return Ok(WriteResult::Done);
        }
        if !row.is_held_by(*token) {
            return Ok(WriteResult::Stale);
        }
        if !row.is_predecessor_of(updated) || !preserves_fence(updated, row.fence) {
            return self.conflict_result(&row);
        }
        self.write_delivery(&row, update, marker)?;
        if updated.new_address.is_some() {
            let address = crate::rows::address_key(&updated.address_hash);
            self.conn.prepare_cached(sql::SET_ADDRESS)?.execute(params![row.seq, address])?;
        }
        if !matches!(updated.state, State::Sending { .. }) {
            self.end_claim(updated.id)?;
        }
        Ok(WriteResult::Done)
    }

    /// # Errors
    /// As [`SqliteCore::mark_attempted`].
    pub fn apply(&mut self, batch: &[DeliveryUpdate]) -> Result<Vec<WriteResult>> {
        batch.iter().map(|update| self.apply_one(update)).collect()
    }

    fn apply_one(&mut self, update: &DeliveryUpdate) -> Result<WriteResult> {
        let updated = &update.next;
        let Some(row) = self.load_delivery_row(updated.id)? else { return Ok(WriteResult::NotFound) };
        // A write without a claim may neither end a claim nor create one.
        let is_claimed = row.state == StateName::Sending;
        let next_is_sending = matches!(updated.state, State::Sending { .. });
        if !row.is_predecessor_of(updated) || is_claimed != next_is_sending || !preserves_fence(updated, row.fence) {
            // A retry after a lost reply finds its own write already stored.
            let stored = self.load_delivery(&row)?;
            return Ok(if stored == **updated { WriteResult::Done } else { WriteResult::Conflict(Box::new(stored)) });
        }
        self.write_delivery(&row, update, row.last_settle)?;
        Ok(WriteResult::Done)
    }

    /// # Errors
    /// As [`SqliteCore::mark_attempted`].
    pub fn reclaim(&mut self, now: UnixMs, batch: &[ReclaimUpdate]) -> Result<Vec<WriteResult>> {
        batch.iter().map(|request| self.reclaim_one(now, request)).collect()
    }

    fn reclaim_one(
        &mut self,
        now: UnixMs,
        ReclaimUpdate { update, observed_claim }: &ReclaimUpdate,
    ) -> Result<WriteResult> {
        let updated = &update.next;
        let Some(row) = self.load_delivery_row(updated.id)? else { return Ok(WriteResult::NotFound) };
        let Some(claim) = &row.claim else {
            // Either the reply to this same reclaim was lost, or the delivery was settled meanwhile.
            return Ok(if self.load_delivery(&row)? == **updated { WriteResult::Done } else { WriteResult::Stale });
        };
        if claim.token != observed_claim.token
            || claim.lease_until != observed_claim.lease_until.0
            || claim.lease_until > now.0
        {
            return Ok(WriteResult::Stale);
        }
        if !row.is_predecessor_of(updated) || matches!(updated.state, State::Sending { .. }) {
            return self.conflict_result(&row);
        }
        self.write_delivery(&row, update, row.last_settle)?;
        self.end_claim(updated.id)?;
        Ok(WriteResult::Done)
    }

    fn load_delivery_row(&self, id: DeliveryId) -> Result<Option<DeliveryRow>> {
        let mut statement = self.conn.prepare_cached(sql::DELIVERY_BY_ID)?;
        let query_result = statement.query_row([delivery_key(&id)], |row| {
            let settle_token = ClaimToken { fence: unsigned(row.get(7)?), nonce: unsigned(row.get(8)?) };
            let claim = match row.get::<_, Option<i64>>(10)? {
                None => None,
                Some(fence) => Some(ClaimRow {
                    token: ClaimToken { fence: unsigned(fence), nonce: unsigned(row.get(11)?) },
                    lease_until: row.get(12)?,
                }),
            };
            Ok(DeliveryRow {
                seq: row.get(0)?,
                sibling_count: row.get(1)?,
                lane_id: row.get(2)?,
                state: row.get::<_, StateColumn>(3)?.0,
                rev: unsigned(row.get(4)?),
                fence: unsigned(row.get(5)?),
                attempted: row.get(6)?,
                last_settle: SettleMarker { token: settle_token, rev: unsigned(row.get(9)?) },
                claim,
            })
        });
        Ok(query_result.optional()?)
    }

    fn load_delivery(&self, row: &DeliveryRow) -> Result<Delivery> {
        let mut statement = self.conn.prepare_cached(sql::DELIVERY_BY_SEQ)?;
        statement.query_row([row.seq], RawDelivery::from_row)?.decode()
    }

    fn conflict_result(&self, row: &DeliveryRow) -> Result<WriteResult> {
        Ok(WriteResult::Conflict(Box::new(self.load_delivery(row)?)))
    }

    fn end_claim(&self, id: DeliveryId) -> Result<()> {
        self.conn.prepare_cached(sql::END_CLAIM)?.execute([delivery_key(&id)])?;
        Ok(())
    }

    /// Overwrites `row` with `update`, and updates the journal, the counters and the notification's state.
    fn write_delivery(&mut self, row: &DeliveryRow, update: &DeliveryUpdate, last_settle: SettleMarker) -> Result<()> {
        let updated = &update.next;
        let lane_id = self.intern_lane(&updated.lane)?;
        let receipt_count = |delivery: &Delivery| {
            usize::from(delivery.is_current_send_seen()) + delivery.opened_at.iter().chain(&delivery.clicked_at).count()
        };
        if receipt_count(updated) > 0 && receipt_count(updated) > receipt_count(&self.load_delivery(row)?) {
            self.journal_seen(row.seq, updated)?;
        }
        let columns = DeliveryColumns::from_delivery(updated);
        self.conn.prepare_cached(sql::PUT_DELIVERY)?.execute(params![
            row.seq,
            lane_id,
            columns.state.name(),
            columns.alone,
            columns.due_at,
            signed(updated.rev),
            updated.marked_attempted,
            signed(last_settle.token.fence),
            signed(last_settle.token.nonce),
            signed(last_settle.rev),
            columns.ended_at,
            columns.receipt_until,
            update.body,
            updated.provider_ref.as_deref().map(crate::rows::external_id_key),
        ])?;
        self.journal_change(row.seq, Some(row.state), updated)?;
        self.adjust_state_count(row.lane_id, row.state, -1);
        self.adjust_state_count(lane_id, columns.state, 1);
        self.pending_wake = self.pending_wake.max(columns.due_at.map(|_| DueUrgency::from_lane(&updated.lane)));
        self.queue_for_move_if_finished(row.seq / schema::DELIVERY_KEYS_PER_NOTIFICATION, updated)?;
        self.update_rollup(row.seq, row.sibling_count, updated)
    }

    /// Recomputes the notification's state columns from its deliveries after `written` was stored.
    fn update_rollup(&self, delivery_seq: i64, sibling_count: i64, written_delivery: &Delivery) -> Result<()> {
        let notification_seq = delivery_seq / schema::DELIVERY_KEYS_PER_NOTIFICATION;
        let states: Vec<(StateName, Option<i64>)> = if sibling_count == 1 {
            vec![(written_delivery.state.name(), written_delivery.ended_at.map(|at| at.0))]
        } else {
            self.conn
                .prepare_cached(sql::DELIVERY_STATES)?
                .query_map([notification_seq], |row| Ok((row.get::<_, StateColumn>(0)?.0, row.get(1)?)))?
                .collect::<rusqlite::Result<_>>()?
        };
        let rollup = Rollup::from_states(&states);
        self.conn.prepare_cached(sql::PUT_ROLLUP)?.execute(params![
            notification_seq,
            rollup.state.name(),
            rollup.ended_at,
            rollup.retain_for_redrive,
        ])?;
        Ok(())
    }
}

/// Returns false if `updated` is `Sending` under a fence other than `current_fence`, which no write may store.
const fn preserves_fence(updated: &Delivery, current_fence: u64) -> bool {
    match updated.state {
        State::Sending { fence } => fence == current_fence,
        _ => true,
    }
}
