//! Remembers how many rows of a file were unreadable, which a finished broadcast no longer says.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::broadcast_owner;
use belfry_domain::broadcast::{Broadcast, BroadcastState, MAX_REPORTED_ROWS};
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::BroadcastService;

/// The document is also deleted with its broadcast.
const RETENTION: Duration = Duration::from_secs(365 * 24 * 3_600);

#[derive(Serialize, Deserialize)]
struct BadRows {
    count: u64,
    until: UnixMs,
}

impl Document for BadRows {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.until)
    }
}

pub(super) fn bad_rows_key(broadcast: &Broadcast) -> Key {
    broadcast_owner(broadcast).document_key("bad rows", &[&broadcast.id.to_string()])
}

impl BroadcastService {
    /// Call this once `broadcast` has its new audience.
    pub(super) async fn write_bad_row_count(&self, broadcast: &Broadcast, count: u64) -> Result<(), StoreError> {
        if count < MAX_REPORTED_ROWS as u64 {
            return Ok(());
        }
        let until = self.now().plus(RETENTION);
        self.platform
            .vault
            .replace(bad_rows_key(broadcast).into(), |stored| *stored = Some(BadRows { count, until }))
            .await
    }

    /// The rows count as missed once the broadcast is done. Its own sample has them all, unless that is full.
    pub(super) async fn missed_bad_rows(&self, broadcast: &Broadcast) -> Result<u64, StoreError> {
        let sample_count = broadcast.unreadable_rows.len();
        if broadcast.state != BroadcastState::Done {
            return Ok(0);
        }
        let stored = match sample_count {
            MAX_REPORTED_ROWS => self.platform.vault.get::<BadRows>(bad_rows_key(broadcast)).await,
            _ => Ok(None),
        };
        Ok(stored.or_else(StoreError::absent_if_missing_key)?.map_or(sample_count as u64, |stored| stored.count))
    }
}
