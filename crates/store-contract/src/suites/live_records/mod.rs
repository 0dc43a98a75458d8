//! Contract tests for [`belfry_core::ports::history::LiveRecordStore`].

mod moving;
mod restoring;
mod tombstones;

use std::time::Duration;

use belfry_core::ports::deliveries::{PurgeCounts, PurgeRequest};
use belfry_core::ports::history::LiveState;

use crate::fixture::{DEDUP_WINDOW_MS, notification_id};
use crate::harness::Harness;

async fn state_of(h: &Harness, key: &str) -> LiveState {
    h.store.look_up(vec![notification_id(key)]).await.unwrap().remove(0)
}

async fn purge(h: &Harness) -> PurgeCounts {
    let record_retention = Duration::from_millis(DEDUP_WINDOW_MS.cast_unsigned());
    h.store.purge(PurgeRequest { now: h.now(), record_retention, limit: 100 }).await.unwrap()
}
