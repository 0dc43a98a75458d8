//! Accepts notifications. The record doubles as the idempotency key table, so a duplicate is detected by its id alone.

use crate::errors::DbError;
use belfry_core::ports::claim_at_accept::ClaimOffer;
use belfry_core::ports::deliveries::{AcceptResult, CollapseGroup, DueUrgency, Owner, PlannedNotification};
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, UnixMs};
use rusqlite::params;

use crate::database::{Result, SqliteCore};
use crate::rows::{self, DeliveryColumns, Rollup, address_key, bounded_ms, delivery_key, notification_key, signed};
use crate::{schema, sql};

/// The fence of a delivery's first claim.
const FIRST_FENCE: u64 = 1;

/// Tracks a [`ClaimOffer`] (a worker's request to claim new deliveries at accept) while its batch is being written.
struct OfferProgress<'a> {
    offer: &'a ClaimOffer,
    now: UnixMs,
    /// Index of the notification that is being written.
    notification_index: usize,
    /// For each offered delivery, its fence once it is claimed.
    fences: Vec<Option<u64>>,
}

/// The columns that link a delivery's row to other rows: its key, its notification's delivery count and its collapse
/// group.
struct DeliveryRowLinks {
    /// Row key: the notification's row key times [`schema::DELIVERY_KEYS_PER_NOTIFICATION`], plus the delivery's index.
    seq: i64,
    sibling_count: i64,
    collapse_group_id: Option<i64>,
}

/// A new notification with its rows already serialized. The caller serializes them, to keep that work off the single
/// writer thread.
#[derive(Clone)]
pub struct NewNotificationRows {
    input: PlannedNotification,
    notification_json: String,
    delivery_jsons: Vec<String>,
}

impl NewNotificationRows {
    /// # Errors
    /// [`DbError`] if a row cannot be serialized as JSON.
    pub fn new(input: PlannedNotification) -> Result<Self> {
        let delivery_jsons = input.deliveries.iter().map(rows::to_json).collect::<Result<_>>()?;
        Ok(Self { notification_json: rows::to_json(&input.notification)?, delivery_jsons, input })
    }

    pub fn into_input(self) -> PlannedNotification {
        self.input
    }
}

impl SqliteCore {
    /// Accepts items in order: of two with the same id, the first is created and the second is a duplicate.
    ///
    /// # Errors
    /// [`DbError`]; nothing in the batch is stored.
    pub fn accept(&mut self, batch: &[NewNotificationRows]) -> Result<Vec<AcceptResult>> {
        batch.iter().map(|notification_rows| self.accept_one(notification_rows, None)).collect()
    }

    /// Like [`Self::accept`], but claims the offered deliveries that may skip the queue. Also returns the fence of
    /// each offered delivery that was claimed.
    ///
    /// # Errors
    /// As [`Self::accept`].
    pub fn accept_and_claim(
        &mut self,
        now: UnixMs,
        batch: &[NewNotificationRows],
        offer: &ClaimOffer,
    ) -> Result<(Vec<AcceptResult>, Vec<Option<u64>>)> {
        let fences = vec![None; offer.deliveries.len()];
        if self.reads().hold_cutoff_ms()?.is_some() {
            return Ok((self.accept(batch)?, fences));
        }
        let mut progress = OfferProgress { offer, now, notification_index: 0, fences };
        let mut results = Vec::with_capacity(batch.len());
        for notification_rows in batch {
            results.push(self.accept_one(notification_rows, Some(&mut progress))?);
            progress.notification_index += 1;
        }
        Ok((results, progress.fences))
    }

    fn accept_one(
        &mut self,
        notification_rows: &NewNotificationRows,
        offer: Option<&mut OfferProgress<'_>>,
    ) -> Result<AcceptResult> {
        let input = &notification_rows.input;
        let id = input.notification.id;
        if let Some(seq) = self.reads().notification_seq(id)? {
            let Some(mut record) = self.reads().load_record(seq)? else {
                return Err(DbError::Corrupt("a record without its notification".into()));
            };
            // Reusing a key for a different request is a caller error, not a duplicate.
            if record.notification.fingerprint.request_hash == input.notification.fingerprint.request_hash {
                self.conn.prepare_cached(sql::INCREMENT_DUPLICATE_COUNT)?.execute([seq])?;
                record.duplicate_count += 1;
                self.record_duplicate(seq, record.duplicate_count, input)?;
            }
            return Ok(AcceptResult::Duplicate(Box::new(record)));
        }
        if let Some(tombstone) = self.reads().tombstone(id)? {
            return Ok(AcceptResult::Tombstoned(tombstone));
        }
        self.insert_notification(notification_rows, offer)?;
        Ok(AcceptResult::Created)
    }

    fn insert_notification(
        &mut self,
        notification_rows: &NewNotificationRows,
        mut offer: Option<&mut OfferProgress<'_>>,
    ) -> Result<()> {
        let input = &notification_rows.input;
        let notification = &input.notification;
        let sibling_count = i64::try_from(input.deliveries.len()).unwrap_or(i64::MAX);
        if sibling_count > schema::DELIVERY_KEYS_PER_NOTIFICATION {
            return Err(DbError::Unavailable(
                format!("too many deliveries in one notification: {sibling_count}").into(),
            ));
        }
        let owner_id = self.intern_owner(&Owner::from_notification(notification))?;
        let states: Vec<_> =
            input.deliveries.iter().map(|delivery| (delivery.state.name(), delivery.ended_at.map(|at| at.0))).collect();
        let rollup = Rollup::from_states(&states);
        let keep_content_ms = bounded_ms(notification.keep_content_ms);
        let dedup_until = notification.dedup_until.0;
        self.conn.prepare_cached(sql::ADD_NOTIFICATION)?.execute(params![
            notification_key(&notification.id),
            owner_id,
            notification.class,
            rollup.state.name(),
            notification.reference,
            notification.group,
            dedup_until,
            keep_content_ms,
            rollup.ended_at,
            rollup.ended_at.filter(|_| rollup.retain_for_redrive).map(|_| dedup_until),
            rollup.ended_at.filter(|_| !rollup.retain_for_redrive).map(|at| at + keep_content_ms),
            input.recipient_hash.as_deref().map(address_key),
            notification_rows.notification_json,
            notification.event_id.as_deref().map(rows::external_id_key),
            notification.trace_id().map(rows::external_id_key),
        ])?;
        let seq = self.conn.last_insert_rowid();
        for ((index, delivery), delivery_json) in (0..).zip(&input.deliveries).zip(&notification_rows.delivery_jsons) {
            let group = input.collapse_groups.get(index as usize).and_then(Option::as_ref);
            let collapse_group_id = group.map(|group| self.upsert_collapse_group(group, dedup_until)).transpose()?;
            let row_links = DeliveryRowLinks {
                seq: seq * schema::DELIVERY_KEYS_PER_NOTIFICATION + index,
                sibling_count,
                collapse_group_id,
            };
            let is_claimed = match offer.as_deref_mut() {
                Some(progress) => self.grant_claim(progress, input, index as usize, row_links.seq)?,
                None => false,
            };
            self.add_delivery(&row_links, delivery, delivery_json, is_claimed)?;
        }
        let template_version = notification.template.as_ref().map(|template| template.version.as_str());
        self.conn.prepare_cached(sql::ADD_INPUTS)?.execute(params![seq, template_version, input.inputs])?;
        self.attach(seq, &input.attachments)
    }

    /// Adds a claim on the delivery that is about to be stored as `seq`, if it is offered and nothing else is due in
    /// its lane. Returns whether it did.
    fn grant_claim(
        &mut self,
        progress: &mut OfferProgress<'_>,
        input: &PlannedNotification,
        delivery_index: usize,
        seq: i64,
    ) -> Result<bool> {
        let (offer, now, delivery) = (progress.offer, progress.now, &input.deliveries[delivery_index]);
        let offer_index = offer.position(progress.notification_index, delivery_index);
        let Some(offer_index) = offer_index.filter(|_| input.may_claim_at_accept(delivery, now)) else {
            return Ok(false);
        };
        let lane_id = self.intern_lane(&delivery.lane)?;
        if self.reads().next_due_at(lane_id, false, i64::MIN)?.is_some_and(|due_at| due_at <= now.0) {
            return Ok(false);
        }
        let lease_ms = rows::lease_ms(delivery);
        self.conn.prepare_cached(sql::ADD_CLAIM)?.execute(params![
            delivery_key(&delivery.id),
            seq,
            signed(FIRST_FENCE),
            signed(offer.nonce),
            &*offer.worker,
            now.0.saturating_add(lease_ms),
            lease_ms,
            false,
        ])?;
        progress.fences[offer_index] = Some(FIRST_FENCE);
        Ok(true)
    }

    /// Upserts a collapse group and returns its row id. The row holds the newest version seen, and is retained until
    /// the last deduplication window of the group's notifications ends.
    fn upsert_collapse_group(&self, group: &CollapseGroup, retain_until: i64) -> Result<i64> {
        let mut statement = self.conn.prepare_cached(sql::UPSERT_COLLAPSE_GROUP)?;
        Ok(statement.query_row(params![group.group, group.version, retain_until], |row| row.get(0))?)
    }

    fn add_delivery(
        &mut self,
        row_links: &DeliveryRowLinks,
        delivery: &Delivery,
        delivery_json: &str,
        is_claimed: bool,
    ) -> Result<()> {
        let lane_id = self.intern_lane(&delivery.lane)?;
        let mut columns = DeliveryColumns::from_delivery(delivery);
        if is_claimed {
            // As for any claim, only the row's columns change. Its JSON body and the journal still show the delivery as
            // it was created.
            (columns.state, columns.due_at) = (StateName::Sending, None);
        }
        self.conn.prepare_cached(sql::ADD_DELIVERY)?.execute(params![
            row_links.seq,
            delivery_key(&delivery.id),
            row_links.sibling_count,
            row_links.collapse_group_id,
            lane_id,
            delivery.queue(),
            address_key(&delivery.address_hash),
            rows::lease_ms(delivery),
            columns.state.name(),
            columns.alone,
            columns.due_at,
            signed(delivery.rev + u64::from(is_claimed)),
            delivery.marked_attempted,
            columns.ended_at,
            columns.receipt_until,
            delivery_json,
            signed(if is_claimed { FIRST_FENCE } else { 0 }),
        ])?;
        self.journal_change(row_links.seq, None, delivery)?;
        self.adjust_state_count(lane_id, columns.state, 1);
        self.pending_wake = self.pending_wake.max(columns.due_at.map(|_| DueUrgency::from_lane(&delivery.lane)));
        Ok(())
    }
}
