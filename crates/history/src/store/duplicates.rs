//! Answers duplicate requests for moved records. The tombstone has already decided that a request is a duplicate; the
//! history store only supplies the original response, under a short timeout.

use belfry_core::observe::HistoryEvent;
use belfry_core::ports::deliveries::{AcceptResult, MAX_BATCH_ITEMS, PlannedNotification};
use belfry_core::ports::history::{LiveState, MovedDuplicate};
use belfry_core::ports::support::DuplicateRequest;
use belfry_domain::NotificationId;

use super::CombinedStore;
use crate::breaker::CallKind;

/// Returns, for each request, the details to record if it turns out to be a duplicate.
pub(super) fn to_potential_duplicates(batch: &[PlannedNotification]) -> Vec<MovedDuplicate> {
    let to_duplicate = |new_notification: &PlannedNotification| MovedDuplicate {
        id: new_notification.notification.id,
        request_hash: new_notification.notification.fingerprint.request_hash.clone(),
        request: DuplicateRequest {
            at: new_notification.notification.created_at,
            entry_point: new_notification.entry_point,
            requested_by: new_notification.notification.requested_by.clone(),
        },
    };
    batch.iter().map(to_duplicate).collect()
}

impl CombinedStore {
    /// Replaces the tombstones of moved records in `results` with the records. On any failure, the tombstone result is
    /// left unchanged.
    pub(super) async fn answer_duplicates(&self, requests: &[MovedDuplicate], results: &mut [AcceptResult]) {
        let is_tombstoned = |index: &usize| matches!(results[*index], AcceptResult::Tombstoned(_));
        let tombstoned_indices: Vec<usize> = (0..results.len().min(requests.len())).filter(is_tombstoned).collect();
        let ids: Vec<NotificationId> = tombstoned_indices.iter().map(|index| requests[*index].id).collect();
        let Ok(states) = self.live_states(&ids).await else { return };
        let mut moved_states = Vec::new();
        for (index, state) in tombstoned_indices.into_iter().zip(states) {
            match state {
                LiveState::Record(record) => results[index] = AcceptResult::Duplicate(record),
                LiveState::Moved(_) => moved_states.push((index, state)),
                LiveState::Deleted(_) | LiveState::Absent => {}
            }
        }
        for batch in moved_states.chunks(MAX_BATCH_ITEMS) {
            let duplicates: Vec<MovedDuplicate> = batch.iter().map(|(index, _)| requests[*index].clone()).collect();
            let Ok(rows) = self.call_history(CallKind::Optional, self.history.record_duplicates(&duplicates)).await
            else {
                self.report(HistoryEvent::AnsweredFromTombstone { count: batch.len() });
                continue;
            };
            for ((index, state), row) in batch.iter().zip(rows) {
                if let Some(row) = row.filter(|row| self.is_moved_record(row, state)) {
                    results[*index] = AcceptResult::Duplicate(Box::new(row.record));
                }
            }
        }
    }
}
