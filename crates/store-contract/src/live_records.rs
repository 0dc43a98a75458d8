//! Helpers that move records out of a live store and back, as the history mover would.

use std::time::Duration;

use belfry_core::ports::history::{
    HistoryRow, MovableRequest, MovedTombstone, RestoreRequest, WholeRecord, revision_of,
};
use belfry_domain::UnixMs;

use crate::fixture::DEDUP_WINDOW_MS;
use crate::harness::Harness;

pub const MOVE_AFTER_MS: i64 = 60_000;
pub const MOVE_LEASE_MS: i64 = 10_000;
/// How long after its creation a moved record expires. Longer than its deduplication window.
pub const MOVED_LIFETIME_MS: i64 = 2 * DEDUP_WINDOW_MS;

pub fn tombstone_of(whole_record: &WholeRecord) -> MovedTombstone {
    let (position, record) = (whole_record.position, whole_record.record.clone());
    let expires_at = UnixMs(record.notification.created_at.0 + MOVED_LIFETIME_MS);
    HistoryRow { position, revision: revision_of(&record), record, expires_at }.moved_tombstone()
}

pub fn restore_request(whole: &WholeRecord) -> RestoreRequest {
    let moved_revision = revision_of(&whole.record);
    RestoreRequest { whole: whole.clone(), moved_revision, recipient_hash: None, collapse_groups: Vec::new() }
}

impl Harness {
    /// Leases every finished record that has been unchanged for `move_after_ms`, lowest search position first.
    pub async fn take_all_movable(&self, move_after_ms: i64) -> Vec<WholeRecord> {
        let [move_after, lease] = [move_after_ms, MOVE_LEASE_MS].map(|ms| Duration::from_millis(ms.cast_unsigned()));
        let request = MovableRequest { now: self.now(), move_after, lease, limit: 100 };
        let mut records = Vec::new();
        loop {
            let batch = self.store.take_movable(request).await.unwrap();
            records.extend(batch.records);
            if !batch.has_more {
                records.sort_by_key(|whole| whole.position);
                return records;
            }
        }
    }

    /// Moves every finished record, and returns them lowest position first.
    pub async fn move_all_finished(&self) -> Vec<WholeRecord> {
        let mut moved_records: Vec<WholeRecord> = Vec::new();
        // Repeat, because a store may limit how far it scans past records that are leased but not yet replaced with
        // tombstones.
        loop {
            let records = self.take_all_movable(0).await;
            if records.is_empty() {
                moved_records.sort_by_key(|whole| whole.position);
                return moved_records;
            }
            for batch in records.chunks(100) {
                let replaced = self.store.replace_with_moved(batch.iter().map(tombstone_of).collect()).await.unwrap();
                assert_eq!(replaced, vec![true; batch.len()]);
            }
            moved_records.extend(records);
        }
    }

    pub async fn try_replace_with_moved(&self, whole: &WholeRecord) -> bool {
        self.store.replace_with_moved(vec![tombstone_of(whole)]).await.unwrap() == [true]
    }

    pub async fn try_restore(&self, request: RestoreRequest) -> bool {
        self.store.restore(vec![request]).await.unwrap() == [true]
    }
}
