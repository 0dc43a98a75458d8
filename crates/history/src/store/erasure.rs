//! Erases records from both stores.
//!
//! An interrupted erasure is resumed by searching, so each step closes the way back before it deletes what a search
//! finds. First a moved tombstone becomes an ordinary one, which no restore accepts. Then the history store gets its
//! marker, which no upsert passes. Last, a record that is in the live store is deleted. If that step is interrupted,
//! the next attempt or the mover deletes it.

use std::collections::HashSet;

use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::ports::history::{ErasureMarker, LiveState};
use belfry_core::ports::retention::RecordVersion;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{NotificationId, State};

use super::CombinedStore;
use crate::Result;
use crate::breaker::Need;
use crate::expiry::erasure_marker;

fn is_finished(record: &NotificationRecord) -> bool {
    !record
        .deliveries
        .iter()
        .any(|delivery| delivery.state.is_waiting() || matches!(delivery.state, State::Sending { .. }))
}

impl CombinedStore {
    /// Returns, in order, whether each record is now gone.
    pub(super) async fn erase_records(&self, batch: Vec<RecordVersion>) -> Result<Vec<bool>> {
        let ids: Vec<NotificationId> = batch.iter().map(|version| version.id).collect();
        let states = self.live_states(&ids).await?;
        let rows = self.rows_by_id(&ids).await?;
        let now = self.clock.now();
        let (mut kept_ids, mut versions, mut moved) = (HashSet::new(), Vec::new(), Vec::new());
        let mut markers: Vec<ErasureMarker> = Vec::new();
        for (version, state) in batch.iter().zip(&states) {
            let record = match (state, rows.get(&version.id)) {
                (LiveState::Record(record), _) => &**record,
                (_, Some(row)) => &row.record,
                (_, None) => continue,
            };
            let is_deleted = matches!(state, LiveState::Deleted(_));
            if is_deleted || (is_finished(record) && RecordVersion::from_record(record) == *version) {
                let marker = erasure_marker(record, now);
                moved.extend(matches!(state, LiveState::Moved(_)).then(|| marker.tombstone.clone()));
                markers.push(marker);
                versions.push(*version);
            } else {
                kept_ids.insert(version.id);
            }
        }
        if !moved.is_empty() {
            self.live.erase_moved(moved).await?;
        }
        if !markers.is_empty() {
            self.breaker.call(Need::Required, self.history.erase(&markers)).await?;
            // The second call reports the records that the first one has kept, and covers those that moved meanwhile.
            self.live.tombstone_records(versions.clone()).await?;
            let results = self.live.erase_moved(markers.into_iter().map(|marker| marker.tombstone).collect()).await?;
            kept_ids
                .extend(versions.iter().zip(results).filter(|(_, is_gone)| !is_gone).map(|(version, _)| version.id));
        }
        Ok(ids.iter().map(|id| !kept_ids.contains(id)).collect())
    }

    /// Deletes the live copies of records that the history store has an erasure marker for, if they are finished.
    pub(crate) async fn finish_erasures(&self, versions: &[RecordVersion]) -> Result<()> {
        for batch in versions.chunks(MAX_BATCH_ITEMS) {
            self.live.tombstone_records(batch.to_vec()).await?;
        }
        Ok(())
    }
}
