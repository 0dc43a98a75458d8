//! Reads and prepares a batch of a broadcast's rows. Nothing is sent, so a prepared batch may be dropped.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::ChunkId;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::broadcast::{Broadcast, RowCursor};

use super::{FanOutDeps, STORE_TIMEOUT};
use crate::broadcasts::row::{AudienceRow, BroadcastContent, decode_chunk};
use crate::broadcasts::row_service::PreparedRow;
use crate::broadcasts::send_times::SendTimes;

/// Time allowed for rendering one batch of rows. It is short because the owner must keep renewing its ownership.
pub(super) const PREPARE_TIME_BUDGET: Duration = Duration::from_millis(500);

pub(super) struct LoadedChunk {
    id: ChunkId,
    encoded: String,
    rows: Vec<AudienceRow>,
}

impl LoadedChunk {
    /// Whether the stored chunk has changed, as it does when someone in it is erased.
    pub async fn is_stale(&self, deps: &FanOutDeps) -> Result<bool, StoreError> {
        let stored = with_store_timeout(&*deps.clock, STORE_TIMEOUT, deps.broadcasts.get_rows(self.id)).await?;
        Ok(stored.as_ref() != Some(&self.encoded))
    }
}

/// Consecutive rows of one chunk.
pub(super) struct PreparedBatch {
    pub chunk: Arc<LoadedChunk>,
    pub start: RowCursor,
    pub rows: Vec<PreparedRow>,
    pub send_times: SendTimes,
    /// When the recipients, brand and template were read.
    pub read_at: MonotonicTime,
}

impl PreparedBatch {
    /// Returns the position after the last row.
    pub fn end(&self) -> RowCursor {
        let next_index = self.start.row as usize + self.rows.len();
        if next_index >= self.chunk.rows.len() {
            RowCursor { chunk: self.start.chunk + 1, row: 0 }
        } else {
            RowCursor { row: u32::try_from(next_index).unwrap_or(u32::MAX), ..self.start }
        }
    }
}

pub(super) struct BatchReader<'a> {
    pub deps: &'a FanOutDeps,
    pub broadcast: Broadcast,
    pub content: Arc<BroadcastContent>,
    /// The chunk that was read last.
    pub chunk: Option<Arc<LoadedChunk>>,
}

impl BatchReader<'_> {
    /// Returns `None` if the row at `start` does not exist or is unreadable.
    pub async fn prepare(&mut self, start: RowCursor, max_rows: usize) -> Result<Option<PreparedBatch>, StoreError> {
        let Some(chunk) = self.load_chunk(start).await? else { return Ok(None) };
        let Self { deps, broadcast, content, .. } = &*self;
        let clock = &*deps.clock;
        let read_at = clock.monotonic();
        let rows = &chunk.rows[start.row as usize..];
        let rows = &rows[..max_rows.min(rows.len())];
        let recipients = with_store_timeout(clock, STORE_TIMEOUT, deps.rows.load_recipients(broadcast, rows)).await?;
        let brands = with_store_timeout(clock, STORE_TIMEOUT, deps.rows.load_brands(broadcast, content)).await?;
        let templates = with_store_timeout(clock, STORE_TIMEOUT, deps.rows.load_templates(broadcast, content)).await?;
        let mut send_times = with_store_timeout(clock, STORE_TIMEOUT, deps.rows.load_send_times(broadcast)).await?;
        let inputs = (&**content, &recipients, &brands, &templates);
        let rows =
            deps.rows.prepare(broadcast, inputs, rows, Some(read_at + PREPARE_TIME_BUDGET), &mut send_times).await;
        Ok(Some(PreparedBatch { chunk, start, rows, send_times, read_at }))
    }

    async fn load_chunk(&mut self, cursor: RowCursor) -> Result<Option<Arc<LoadedChunk>>, StoreError> {
        let Some(audience) = self.broadcast.audience else { return Ok(None) };
        let id =
            ChunkId { broadcast: self.broadcast.id, upload_number: audience.upload_number, chunk_index: cursor.chunk };
        if self.chunk.as_ref().is_none_or(|chunk| chunk.id != id) {
            let encoded =
                with_store_timeout(&*self.deps.clock, STORE_TIMEOUT, self.deps.broadcasts.get_rows(id)).await?;
            self.chunk = encoded
                .and_then(|encoded| Some(Arc::new(LoadedChunk { id, rows: decode_chunk(&encoded).ok()?, encoded })));
        }
        Ok(self.chunk.clone().filter(|chunk| chunk.rows.len() > cursor.row as usize))
    }
}
