//! Storage for broadcasts: their state, message content and audience rows. [`belfry_domain::broadcast`] decides the
//! transitions; the store only compares and writes.

use std::ops::Range;

use async_trait::async_trait;
use belfry_domain::BroadcastId;
use belfry_domain::broadcast::Broadcast;

use super::StoreError;
use super::deliveries::Owner;

/// Maximum number of broadcasts per owner, including finished ones.
pub const MAX_BROADCASTS: usize = 256;
/// Maximum number of active broadcasts in one page.
pub const MAX_ACTIVE_PAGE_SIZE: u16 = 64;
/// Maximum number of chunks deleted in one call.
pub const MAX_CHUNKS_PER_DELETE: u32 = 128;
/// Maximum size of a chunk, in bytes.
pub const MAX_CHUNK_BYTES: usize = 192 * 1024;

/// The result of creating a broadcast.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CreateBroadcastResult {
    Created,
    /// A broadcast with this id exists; holds that broadcast and its content.
    Exists(Box<Broadcast>, String),
    /// The owner already has [`MAX_BROADCASTS`].
    TooMany,
}

/// Identifies a chunk of audience rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChunkId {
    pub broadcast: BroadcastId,
    pub upload_number: u32,
    pub chunk_index: u32,
}

/// A page of active broadcasts ([`Broadcast::needs_worker`]).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActiveBroadcastPage {
    pub broadcasts: Vec<Broadcast>,
    /// Opaque cursor for the next page; `None` on the last page.
    pub next_cursor: Option<String>,
}

/// Returns the broadcast's tenant and environment.
#[must_use]
pub fn broadcast_owner(broadcast: &Broadcast) -> Owner {
    Owner { tenant: broadcast.tenant.clone(), environment: broadcast.environment.clone() }
}

#[async_trait]
pub trait BroadcastStore: Send + Sync + 'static {
    /// Stores a new broadcast and its content (opaque to the store). Durable on return. A retry returns
    /// [`CreateBroadcastResult::Created`] again as long as nothing has changed.
    async fn create_broadcast(&self, broadcast: &Broadcast, content: &str)
    -> Result<CreateBroadcastResult, StoreError>;

    /// Replaces the stored broadcast if its `rev` is `updated.rev - 1`, and returns whether `updated` is now stored.
    /// Durable on return. A retry returns the same result unless another write intervenes.
    async fn write_broadcast(&self, updated: &Broadcast) -> Result<bool, StoreError>;

    /// Removes the broadcast and its content if the stored one equals `broadcast`, and returns whether it is gone.
    /// Its rows must be deleted first.
    async fn remove_broadcast(&self, broadcast: &Broadcast) -> Result<bool, StoreError>;

    /// Returns the broadcast, or `None` if it is absent or another owner's. Sees all writes acknowledged before the
    /// call.
    async fn get_broadcast(&self, owner: &Owner, id: BroadcastId) -> Result<Option<Broadcast>, StoreError>;

    /// Returns the content that the broadcast was created with.
    async fn get_broadcast_content(&self, owner: &Owner, id: BroadcastId) -> Result<Option<String>, StoreError>;

    /// Returns all of an owner's broadcasts, newest first.
    async fn list_broadcasts(&self, owner: &Owner) -> Result<Vec<Broadcast>, StoreError>;

    /// Returns up to `limit` (at most [`MAX_ACTIVE_PAGE_SIZE`]) active broadcasts of all owners, each once if nothing
    /// changes between pages. An unknown cursor starts from the beginning. Unreadable broadcasts and those on an
    /// unavailable shard are omitted. Meant for fan-out workers: a node with a skewed clock is refused.
    async fn list_active_broadcasts(&self, after: Option<&str>, limit: u16) -> Result<ActiveBroadcastPage, StoreError>;

    /// Stores a chunk of rows (at most [`MAX_CHUNK_BYTES`], opaque to the store), replacing any existing one. Durable
    /// on return.
    async fn put_rows(&self, chunk: ChunkId, rows: &str) -> Result<(), StoreError>;

    /// Replaces a chunk if it holds `expected`, and returns whether it did. Durable on return.
    async fn swap_rows(&self, chunk: ChunkId, expected: &str, rows: &str) -> Result<bool, StoreError>;

    async fn get_rows(&self, chunk: ChunkId) -> Result<Option<String>, StoreError>;

    /// Deletes `chunks` of an upload, at most [`MAX_CHUNKS_PER_DELETE`]. Missing chunks are not an error.
    async fn clear_rows(
        &self,
        broadcast: BroadcastId,
        upload_number: u32,
        chunks: Range<u32>,
    ) -> Result<(), StoreError>;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use belfry_domain::UnixMs;
    use belfry_domain::broadcast::{
        Audience, BroadcastPlan, BroadcastState, FanOutOwner, HaltReason, LocalSendTime, NewBroadcast, ObsoleteChunks,
        Rate, RowProblem, Upload,
    };

    use super::*;

    #[test]
    fn a_broadcast_round_trips_through_json() {
        let rate = Rate::new(7, Duration::from_secs(60)).ok();
        let local_send_time =
            Some(LocalSendTime { local_time: "2026-12-24T09:00:00".into(), fallback_zone: "UTC".into() });
        let new_broadcast = NewBroadcast {
            id: BroadcastId::from_idempotency_key("acme", "live", "main", "launch"),
            tenant: "acme".into(),
            environment: "live".into(),
            name: "\"ä\" \u{1f514}".into(),
            class: "marketing".into(),
            created_by: "key_1".into(),
            plan: BroadcastPlan { canary_rows: Some(1), rate, starts_at: Some(UnixMs(1)), local_send_time },
        };
        let minimal_broadcast = Broadcast::new_broadcast(new_broadcast, UnixMs(7));
        let problem = RowProblem { line: 3, field: "email".into(), problem: "is not an address".into() };
        let mut full_broadcast = Broadcast {
            audience: Some(Audience { upload_number: 2, chunk_count: 3, row_count: 4, unreadable_row_count: 5 }),
            upload: Some(Upload { number: 3, reserved_chunks: 64 }),
            obsolete_chunks: vec![ObsoleteChunks { upload_number: 1, chunk_count: 1 }],
            fan_out_owner: Some(FanOutOwner { node: "node-1".into(), fence: 9 }),
            unreadable_rows: vec![problem.clone()],
            refused_rows: vec![RowProblem { field: String::new(), ..problem }],
            ..minimal_broadcast.clone()
        };
        let states = [
            BroadcastState::Draft,
            BroadcastState::Ready,
            BroadcastState::Running,
            BroadcastState::Paused(HaltReason::Canary),
            BroadcastState::Done,
            BroadcastState::Aborted(HaltReason::OperatorRequested),
        ];
        for state in states {
            full_broadcast.state = state;
            for broadcast in [&minimal_broadcast, &full_broadcast] {
                let json = serde_json::to_string(broadcast).unwrap();
                assert_eq!(serde_json::from_str::<Broadcast>(&json).unwrap(), *broadcast, "{json}");
            }
        }
    }
}
