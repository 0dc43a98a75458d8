//! Writes to records that may have moved. A delivery never changes in the history store: its record is restored to the
//! live store, changed there, and later moved again.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use belfry_core::observe::HistoryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::WriteResult;
use belfry_core::ports::history::{HistoryEntry, LiveState, RestoreRequest, RowVersion, WholeRecord};
use belfry_domain::{Delivery, DeliveryId, NotificationId};

use super::{CombinedStore, RecordHashes, moved_ids};
use crate::Result;
use crate::breaker::CallKind;

/// Maximum number of restores per write. A restored record can move again before the write reaches it, if `move_after`
/// is very short.
const MAX_RESTORE_ATTEMPTS: usize = 4;
/// Number of records restored at a time. It is small because they are loaded with their attachments.
const RESTORE_BATCH_SIZE: usize = 16;

impl CombinedStore {
    /// Writes the deliveries to the live store. Restores the records that have moved, then retries their writes.
    pub(super) async fn apply_restoring(&self, batch: Vec<Delivery>) -> Result<Vec<WriteResult>> {
        let mut results = self.live.apply(batch.clone()).await?;
        let mut pending_indices: Vec<usize> = (0..results.len()).collect();
        let mut restored_rows = Vec::new();
        pending_indices.retain(|index| results[*index] == WriteResult::NotFound);
        for _ in 0..MAX_RESTORE_ATTEMPTS {
            let pending_deliveries: Vec<&Delivery> = pending_indices.iter().map(|index| &batch[*index]).collect();
            let existing_ids = match self.restore_records(&pending_deliveries, &mut restored_rows).await {
                Ok(existing_ids) => existing_ids,
                // Do not fail the whole batch: other items have been written, and their results must not be lost.
                Err(_) if pending_indices.len() < batch.len() => break,
                Err(error) => return Err(error),
            };
            pending_indices.retain(|index| existing_ids.contains(&batch[*index].id));
            if pending_indices.is_empty() {
                break;
            }
            let retry_results =
                self.live.apply(pending_indices.iter().map(|index| batch[*index].clone()).collect()).await?;
            for (index, result) in pending_indices.iter().zip(retry_results) {
                // After a restore, the live store reports a retry of the record's last write as a conflict. Detect that
                // case here and treat it as success.
                let is_retry = matches!(&result, WriteResult::Conflict(stored) if **stored == batch[*index]);
                results[*index] = if is_retry { WriteResult::Done } else { result };
            }
            pending_indices.retain(|index| results[*index] == WriteResult::NotFound);
        }
        for index in pending_indices {
            results[index] = WriteResult::Unavailable;
        }
        // Mark a row as restored only if its record was changed. Only then is the next move certain to replace the row,
        // which clears the mark.
        restored_rows.retain(|row| {
            batch
                .iter()
                .zip(&results)
                .any(|(updated, result)| updated.notification == row.id && *result == WriteResult::Done)
        });
        if !restored_rows.is_empty() {
            // If this fails, an unknown or parked delivery stays in the history store's counts a little longer.
            self.call_history(CallKind::Optional, self.history.mark_restored(&restored_rows)).await.ok();
        }
        Ok(results)
    }

    /// Restores the deliveries' records if they have moved, and adds their rows to `restored_rows`. Returns the ids of
    /// all deliveries of the records that exist, including those that someone else has just restored.
    async fn restore_records(
        &self,
        deliveries: &[&Delivery],
        restored_rows: &mut Vec<RowVersion>,
    ) -> Result<BTreeSet<DeliveryId>> {
        let ids: BTreeSet<NotificationId> = deliveries.iter().map(|delivery| delivery.notification).collect();
        let ids: Vec<NotificationId> = ids.into_iter().collect();
        let states = self.live_states(&ids).await?;
        let moved_ids = moved_ids(&states);
        let states: HashMap<NotificationId, LiveState> = ids.into_iter().zip(states).collect();
        let mut existing_ids = BTreeSet::new();
        for state in states.values() {
            if let LiveState::Record(record) = state {
                existing_ids.extend(record.deliveries.iter().map(|delivery| delivery.id));
            }
        }
        for batch in moved_ids.chunks(RESTORE_BATCH_SIZE) {
            let entries = self.call_history(CallKind::Required, self.history.get_entries(batch)).await?;
            let (mut versions, mut requests) = (Vec::new(), Vec::new());
            for entry in entries.into_iter().flatten() {
                let version = entry.row.version();
                let Some(state @ LiveState::Moved(moved)) = states.get(&version.id) else { continue };
                if self.is_moved_record(&entry.row, state) {
                    existing_ids.extend(entry.row.record.deliveries.iter().map(|delivery| delivery.id));
                    requests.push(self.restore_request(entry, moved.revision)?);
                    versions.push(version);
                }
            }
            let results = self.live.restore(requests).await?;
            self.report(HistoryEvent::Restored { count: results.iter().filter(|is_restored| **is_restored).count() });
            restored_rows
                .extend(versions.into_iter().zip(results).filter(|(_, is_restored)| *is_restored).map(|(row, _)| row));
        }
        Ok(existing_ids)
    }

    /// Builds the request that restores a record. The row's revision may be higher than the tombstone's if the live
    /// store has lost writes. A lower revision is an error: restoring it could resend a delivery that has been sent
    /// since.
    fn restore_request(&self, entry: HistoryEntry, moved_revision: u64) -> Result<RestoreRequest> {
        let HistoryEntry { row, content, duplicates, .. } = self.drop_expired_content(entry);
        if row.revision < moved_revision {
            let id = row.record.notification.id;
            return Err(StoreError::Corrupt(format!("the history store has lost the latest changes to {id}").into()));
        }
        let RecordHashes { recipient_hash, collapse_groups } = (self.hash_record)(&row.record);
        let whole = WholeRecord { position: row.position, record: row.record, content, duplicates };
        Ok(RestoreRequest { whole, moved_revision, recipient_hash, collapse_groups })
    }

    /// A write under a claim gets `NotFound` if its record has since moved to the history store, which means that the
    /// claim has ended. Replaces such results with `Done` or `Stale`. `ids` and `updated_deliveries` are in the order
    /// of `results`; `updated_deliveries` may end early.
    pub(super) async fn correct_claim_results(
        &self,
        results: &mut [WriteResult],
        ids: &[DeliveryId],
        updated_deliveries: &[Arc<Delivery>],
    ) {
        let missing_indices: Vec<usize> =
            (0..results.len()).filter(|index| results[*index] == WriteResult::NotFound).collect();
        let missing_ids: Vec<DeliveryId> = missing_indices.iter().map(|index| ids[*index]).collect();
        let moved_by_id = self.moved_deliveries(&missing_ids, CallKind::Optional).await;
        for index in missing_indices {
            results[index] = match moved_by_id.as_ref().map(|moved_by_id| moved_by_id.get(&ids[index])) {
                Ok(None) => WriteResult::NotFound,
                // The write is already stored, so this is a retry after a lost reply.
                Ok(stored) if stored == updated_deliveries.get(index).map(|updated| &**updated) => WriteResult::Done,
                // On `Stale`, the worker records its outcome without a claim, which restores the record.
                Ok(Some(_)) | Err(_) => WriteResult::Stale,
            };
        }
    }
}
