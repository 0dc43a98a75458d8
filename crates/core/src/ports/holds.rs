//! Post-restore holds. Deliveries that were due before the store was restored from a backup may have been sent between
//! the backup and the data loss, so they are held until an operator reviews them. An installation has at most one hold,
//! identified by its time. While the hold is active, no node can claim a delivery that was due at or before that time;
//! the claim checks this atomically.

use async_trait::async_trait;
use belfry_domain::{Delivery, UnixMs};

use super::StoreError;

/// A page of deliveries that are on hold.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HeldPage {
    /// Waiting deliveries that were due by the hold's time; empty if no hold is active.
    pub deliveries: Vec<Delivery>,
    /// Opaque cursor for the next page; `None` on the last page.
    pub next_cursor: Option<String>,
}

#[async_trait]
pub trait HoldStore: Send + Sync + 'static {
    /// Holds everything due at or before `at`, unless a hold is already active, and returns the effective time. That
    /// time is later than any previous hold's, so that it cannot be confused with an old hold that a lagging node still
    /// refers to. Durable and in effect on all shards on return; a retry after an error completes it.
    async fn place_hold(&self, at: UnixMs) -> Result<UnixMs, StoreError>;

    /// Returns the time of the active hold.
    async fn active_hold(&self) -> Result<Option<UnixMs>, StoreError>;

    /// Returns the time of the hold that was lifted last.
    async fn last_lifted_hold(&self) -> Result<Option<UnixMs>, StoreError>;

    /// Returns up to `limit` (at most [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS)) held deliveries, each
    /// once if nothing changes between pages. An unknown cursor starts from the beginning.
    async fn list_on_hold(&self, after: Option<&str>, limit: u16) -> Result<HeldPage, StoreError>;

    /// Lifts the hold placed at `at`; a hold with a different time stays. Durable on return; a retry after an error
    /// completes it.
    async fn lift_hold(&self, at: UnixMs) -> Result<(), StoreError>;
}
