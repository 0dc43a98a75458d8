//! Reads of records that may have moved. The history store is queried only for records that the live store does not
//! have.

use std::collections::{BTreeSet, HashMap};

use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, QueueDepths};
use belfry_core::ports::history::{HistoryEntry, HistoryRow, LiveState, revision_of};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, DeliveryId, NotificationId, State, UnixMs};

use super::{CombinedStore, moved_ids};
use crate::Result;
use crate::breaker::CallKind;

impl CombinedStore {
    /// Returns the history store's rows for any number of ids, whether or not they are current.
    pub(crate) async fn rows_by_id(&self, ids: &[NotificationId]) -> Result<HashMap<NotificationId, HistoryRow>> {
        let mut rows = HashMap::new();
        for batch in ids.chunks(MAX_BATCH_ITEMS) {
            let row_results = self.call_history(CallKind::Required, self.history.get(batch)).await?;
            rows.extend(row_results.into_iter().flatten().map(|row| (row.record.notification.id, row)));
        }
        Ok(rows)
    }

    /// Whether neither store has anything under this id. A row counts even if the live store has lost its tombstone.
    ///
    /// # Errors
    /// A store is unavailable.
    pub async fn is_absent(&self, id: NotificationId) -> Result<bool> {
        let states = self.live_states(&[id]).await?;
        Ok(matches!(states[..], [LiveState::Absent]) && self.rows_by_id(&[id]).await?.is_empty())
    }

    /// Returns the records that exist, in the order of `ids`, which are distinct.
    pub(super) async fn records_by_id(&self, ids: &[NotificationId]) -> Result<Vec<NotificationRecord>> {
        let states = self.live_states(ids).await?;
        let mut rows = self.rows_by_id(&moved_ids(&states)).await?;
        let records = ids.iter().zip(states).filter_map(|(id, state)| match state {
            LiveState::Record(record) => Some(*record),
            state => rows.remove(id).filter(|row| self.is_moved_record(row, &state)).map(|row| row.record),
        });
        Ok(records.collect())
    }

    /// Returns the current record of each delivery that has a row in the history store.
    pub(super) async fn records_by_delivery(
        &self,
        ids: &[DeliveryId],
        call_kind: CallKind,
    ) -> Result<HashMap<DeliveryId, NotificationRecord>> {
        let mut records = HashMap::new();
        for batch in ids.chunks(MAX_BATCH_ITEMS) {
            let row_results = self.call_history(call_kind, self.history.get_by_delivery(batch)).await?;
            let (found_ids, rows): (Vec<DeliveryId>, Vec<HistoryRow>) =
                batch.iter().zip(row_results).filter_map(|(id, row)| Some((*id, row?))).unzip();
            for (id, (row, state)) in found_ids.into_iter().zip(self.with_live_states(rows).await?) {
                let record = match state {
                    LiveState::Record(record) => *record,
                    state if self.is_moved_record(&row, &state) => row.record,
                    _ => continue,
                };
                if record.deliveries.iter().any(|delivery| delivery.id == id) {
                    records.insert(id, record);
                }
            }
        }
        Ok(records)
    }

    /// Returns the current state of each delivery that has a row in the history store.
    pub(super) async fn moved_deliveries(
        &self,
        ids: &[DeliveryId],
        call_kind: CallKind,
    ) -> Result<HashMap<DeliveryId, Delivery>> {
        let records = self.records_by_delivery(ids, call_kind).await?;
        let find_delivery = |(id, record): (DeliveryId, NotificationRecord)| {
            Some((id, record.deliveries.into_iter().find(|delivery| delivery.id == id)?))
        };
        Ok(records.into_iter().filter_map(find_delivery).collect())
    }

    pub(super) async fn load_from_both(&self, ids: Vec<DeliveryId>) -> Result<Vec<Delivery>> {
        let mut deliveries = self.live.load(ids.clone()).await?;
        let found_ids: BTreeSet<DeliveryId> = deliveries.iter().map(|delivery| delivery.id).collect();
        let missing_ids: Vec<DeliveryId> = ids.into_iter().filter(|id| !found_ids.contains(id)).collect();
        let mut moved_by_id = self.moved_deliveries(&missing_ids, CallKind::Required).await?;
        deliveries.extend(missing_ids.iter().filter_map(|id| moved_by_id.remove(id)));
        Ok(deliveries)
    }

    /// Returns a moved record's history row and content, omitting the content if it has expired.
    pub(super) async fn moved_entry(&self, id: NotificationId) -> Result<Option<HistoryEntry>> {
        let Some(state @ LiveState::Moved(_)) = self.live_states(&[id]).await?.pop() else { return Ok(None) };
        let entry = self.call_history(CallKind::Required, self.history.get_entries(&[id])).await?.pop().flatten();
        Ok(entry.filter(|entry| self.is_moved_record(&entry.row, &state)).map(|entry| self.drop_expired_content(entry)))
    }

    pub(super) fn drop_expired_content(&self, mut entry: HistoryEntry) -> HistoryEntry {
        if entry.content_expires_at <= self.clock.now() {
            entry.content = None;
        }
        entry
    }

    /// Returns the deliveries of moved records whose receipt is overdue. A later write to such a delivery restores its
    /// record.
    pub(super) async fn moved_deliveries_with_overdue_receipts(
        &self,
        now: UnixMs,
        limit: u16,
    ) -> Result<Vec<Delivery>> {
        let rows = self.call_history(CallKind::Optional, self.history.list_receipt_overdue(now, limit)).await?;
        let (mut deliveries, mut outdated_rows) = (Vec::new(), Vec::new());
        for (row, state) in self.with_live_states(rows).await? {
            match state {
                // The mover has stored this revision and is about to replace the record.
                LiveState::Record(record) if revision_of(&record) == row.revision => {}
                LiveState::Moved(moved) if moved.revision <= row.revision && row.expires_at > self.expiry_cutoff() => {
                    deliveries.extend(row.record.deliveries.into_iter().filter(|delivery| is_overdue(delivery, now)));
                }
                // The row is stale and will never be updated. Set its restored flag, which excludes it from the overdue
                // query; otherwise it would stay first in every result.
                _ => outdated_rows.push(row.version()),
            }
        }
        if !outdated_rows.is_empty() {
            self.call_history(CallKind::Optional, self.history.mark_restored(&outdated_rows)).await?;
        }
        Ok(deliveries)
    }

    /// Adds moved records' counts of unknown and parked deliveries to `depths`, using cached counts on failure.
    pub(super) async fn add_moved_counts(&self, depths: &mut QueueDepths) {
        let fresh_counts =
            self.call_history(CallKind::Optional, self.history.attention_counts(self.expiry_cutoff())).await;
        let mut counts = self.last_counts.lock();
        *counts = fresh_counts.unwrap_or(*counts);
        depths.unknown_count += counts.unknown_count;
        depths.parked_count += counts.parked_count;
        depths.oldest_unknown_at = depths.oldest_unknown_at.into_iter().chain(counts.oldest_unknown_at).min();
    }
}

/// Whether the delivery still waits for a receipt although its window has closed.
pub fn is_overdue(delivery: &Delivery, now: UnixMs) -> bool {
    delivery.state == State::Accepted
        && !delivery.has_ended()
        && delivery.receipt_until.is_some_and(|until| until <= now)
}
