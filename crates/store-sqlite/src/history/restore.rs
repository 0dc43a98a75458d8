//! Inserts a record restored from the history store. Unlike an accept, this reuses the record's row key, writes no
//! journal entries and leaves collapse groups unchanged.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::history::{LiveState, RestoreRequest, WholeRecord};
use belfry_core::store_rules::search::address_hash_at_accept;
use belfry_domain::UnixMs;
use rusqlite::params;

use super::MAX_POSITION;
use crate::database::{Result, SqliteCore};
use crate::rows::{self, DeliveryColumns, Rollup, address_key, bounded_ms, delivery_key, notification_key, signed};
use crate::{schema, sql};

impl SqliteCore {
    pub(super) fn restore(&mut self, request: &RestoreRequest, now: UnixMs) -> Result<bool> {
        let WholeRecord { record, content, duplicates, .. } = &request.whole;
        let id = record.notification.id;
        if self.reads().notification_seq(id)?.is_some() {
            return Ok(true);
        }
        let tombstone = self.reads().tombstone_state(id)?;
        if !matches!(tombstone, LiveState::Moved(moved) if moved.revision == request.moved_revision) {
            return Ok(false);
        }
        self.delete_tombstone(id)?;
        let seq = self.restore_notification(request)?;
        self.restore_deliveries(seq, request)?;
        if let Some(content) = content {
            let template_version = record.notification.template.as_ref().map(|template| template.version.as_str());
            self.conn.prepare_cached(sql::ADD_INPUTS)?.execute(params![seq, template_version, content.inputs])?;
            self.attach(seq, &content.attachments)?;
        }
        for (duplicate_number, duplicate) in (1..=record.duplicate_count).rev().zip(duplicates.iter().rev()) {
            self.conn.prepare_cached(sql::ADD_DUPLICATE)?.execute(params![
                seq,
                duplicate_number,
                duplicate.to_line()
            ])?;
        }
        self.queue_for_move(seq, now)?;
        Ok(true)
    }

    /// Inserts the notification's row and returns its key. That is its old search position, unless another record now
    /// has that key because the database was replaced with a backup or with another store's data.
    fn restore_notification(&mut self, request: &RestoreRequest) -> Result<i64> {
        let WholeRecord { position, record, .. } = &request.whole;
        let notification = &record.notification;
        let owner_id = self.intern_owner(&Owner::from_notification(notification))?;
        let deliveries = record.deliveries.iter();
        let states: Vec<_> =
            deliveries.map(|delivery| (delivery.state.name(), delivery.ended_at.map(|at| at.0))).collect();
        let Rollup { ended_at, retain_for_redrive, .. } = Rollup::from_states(&states);
        let keep_content_ms = bounded_ms(notification.keep_content_ms);
        let is_position_free = (1..=MAX_POSITION).contains(position)
            && !self.conn.prepare_cached(sql::DUPLICATE_COUNT)?.exists([signed(*position)])?;
        let seq: i64 = if is_position_free {
            signed(*position)
        } else {
            self.conn.prepare_cached(sql::NEXT_NOTIFICATION_SEQ)?.query_row([], |row| row.get(0))?
        };
        self.conn.prepare_cached(sql::RESTORE_NOTIFICATION)?.execute(params![
            seq,
            notification_key(&notification.id),
            owner_id,
            notification.class,
            record.state().name(),
            notification.reference,
            notification.group,
            notification.dedup_until.0,
            keep_content_ms,
            record.duplicate_count,
            ended_at,
            ended_at.filter(|_| retain_for_redrive).map(|_| notification.dedup_until.0),
            ended_at.filter(|_| !retain_for_redrive).map(|at| at + keep_content_ms),
            request.recipient_hash.as_deref().map(address_key),
            rows::to_json(notification)?,
            notification.event_id.as_deref().map(rows::external_id_key),
            notification.trace_id().map(rows::external_id_key),
        ])?;
        Ok(seq)
    }

    fn restore_deliveries(&mut self, seq: i64, request: &RestoreRequest) -> Result<()> {
        let deliveries = &request.whole.record.deliveries;
        let sibling_count = i64::try_from(deliveries.len()).unwrap_or(i64::MAX);
        let mut groups = request.collapse_groups.iter();
        for (index, delivery) in (0..schema::DELIVERY_KEYS_PER_NOTIFICATION).zip(deliveries) {
            let lane_id = self.intern_lane(&delivery.lane)?;
            let columns = DeliveryColumns::from_delivery(delivery);
            self.conn.prepare_cached(sql::RESTORE_DELIVERY)?.execute(params![
                seq * schema::DELIVERY_KEYS_PER_NOTIFICATION + index,
                delivery_key(&delivery.id),
                sibling_count,
                groups.next().and_then(Option::as_ref).map(|group| group.group.as_str()),
                lane_id,
                delivery.queue(),
                address_key(address_hash_at_accept(delivery)),
                rows::lease_ms(delivery),
                columns.state.name(),
                columns.alone,
                columns.due_at,
                signed(delivery.rev),
                delivery.marked_attempted,
                columns.ended_at,
                columns.receipt_until,
                rows::to_json(delivery)?,
                delivery.provider_ref.as_deref().map(rows::external_id_key),
            ])?;
            self.adjust_state_count(lane_id, columns.state, 1);
        }
        Ok(())
    }
}
