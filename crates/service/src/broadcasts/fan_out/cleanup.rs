//! Deletes rows that are no longer needed, last chunks first, so that the recorded chunk count is never lower than what
//! is stored.

use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::MAX_CHUNKS_PER_DELETE;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::broadcast::Broadcast;

use super::{FanOutDeps, STORE_TIMEOUT};

/// Maximum number of delete calls per poll.
const MAX_DELETES_PER_POLL: usize = 8;

/// Deletes some of a broadcast's leftover rows. Returns the updated broadcast, or its last known version if another
/// writer changed it.
///
/// # Errors
/// [`StoreError`]: the next poll continues.
pub(super) async fn delete_leftover_rows(deps: &FanOutDeps, mut broadcast: Broadcast) -> Result<Broadcast, StoreError> {
    for _ in 0..MAX_DELETES_PER_POLL {
        let Some(obsolete_upload) = broadcast.obsolete_chunks.first().copied() else { return Ok(broadcast) };
        let first_chunk = obsolete_upload.chunk_count.saturating_sub(MAX_CHUNKS_PER_DELETE);
        with_store_timeout(
            &*deps.clock,
            STORE_TIMEOUT,
            deps.broadcasts.clear_rows(
                broadcast.id,
                obsolete_upload.upload_number,
                first_chunk..obsolete_upload.chunk_count,
            ),
        )
        .await?;
        let updated_broadcast = broadcast.record_cleanup(first_chunk);
        if !with_store_timeout(&*deps.clock, STORE_TIMEOUT, deps.broadcasts.write_broadcast(&updated_broadcast)).await?
        {
            // Another node has written the broadcast, and may be cleaning up as well.
            return Ok(broadcast);
        }
        broadcast = updated_broadcast;
    }
    Ok(broadcast)
}
