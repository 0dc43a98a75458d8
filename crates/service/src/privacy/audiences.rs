//! Erases a person's rows from the audiences of broadcasts, and their id and addresses from the stored rules. There is
//! no index, so every chunk is scanned.

use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::ChunkId;
use belfry_core::store_deadline;
use belfry_domain::BroadcastId;
use belfry_domain::broadcast::Broadcast;
use serde_json::{Value, json};

use super::Result;
use super::erasure::ErasureStep;
use crate::broadcasts::row::AudienceRow;
use crate::broadcasts::upload_notes::erase_from_notes;

const CHUNKS_PER_STEP: usize = 64;
const MAX_SWAP_ATTEMPTS: usize = 16;

/// A broadcast and the number of one of its uploads.
type UploadId = (BroadcastId, u32);

/// Returns the audiences and the uploads in progress, in order, each with its number of chunks.
fn list_uploads(broadcasts: &[Broadcast]) -> Vec<(UploadId, u32)> {
    let mut uploads = Vec::new();
    for broadcast in broadcasts {
        let id = broadcast.id;
        uploads.extend(broadcast.audience.map(|audience| ((id, audience.upload_number), audience.chunk_count)));
        uploads.extend(broadcast.upload.map(|upload| ((id, upload.number), upload.reserved_chunks)));
    }
    uploads.sort_unstable();
    uploads
}

impl ErasureStep<'_> {
    /// Scans some chunks, starting at `cursor`. Returns the next cursor, or `None` after the last chunk.
    pub async fn erase_audiences(&mut self, cursor: Option<&str>) -> Result<Option<String>> {
        let start: Option<(UploadId, u32)> = cursor.and_then(|text| serde_json::from_str(text).ok());
        let mut scanned_count = 0;
        let mut broadcasts = self.privacy.broadcasts.list_broadcasts(&self.owner).await?;
        broadcasts.retain(|broadcast| self.erased_at.is_none_or(|erased_at| broadcast.created_at <= erased_at));
        for (upload, chunk_count) in list_uploads(&broadcasts) {
            let first_index = match start {
                Some((start_upload, _)) if upload < start_upload => continue,
                Some((start_upload, index)) if upload == start_upload => index,
                _ => 0,
            };
            for chunk_index in first_index..chunk_count {
                if scanned_count == CHUNKS_PER_STEP {
                    return Ok(Some(json!((upload, chunk_index)).to_string()));
                }
                self.erase_rows(ChunkId { broadcast: upload.0, upload_number: upload.1, chunk_index }).await?;
                store_deadline::renew();
                scanned_count += 1;
            }
        }
        self.erase_rules(&broadcasts).await?;
        Ok(None)
    }

    async fn erase_rules(&self, broadcasts: &[Broadcast]) -> Result<()> {
        let names_person =
            |text: &str| self.subject.recipient.as_deref() == Some(text) || self.is_addressed_to_subject(&json!(text));
        erase_from_notes(&self.privacy.platform.vault, broadcasts, &names_person).await
    }

    async fn erase_rows(&mut self, chunk: ChunkId) -> Result<()> {
        let store = &self.privacy.broadcasts;
        let to_of = |row: &AudienceRow| serde_json::from_str::<Value>(&row.to).unwrap_or_default();
        for _ in 0..MAX_SWAP_ATTEMPTS {
            let Some(stored) = store.get_rows(chunk).await? else { return Ok(()) };
            if self.subject.recipient.is_some() && !self.address_hashes.from_request.is_empty() {
                let rows = stored.lines().filter_map(AudienceRow::decode);
                self.spare_others(rows.filter_map(|row| self.id_if_addressed_to_subject(&to_of(&row))).collect())
                    .await?;
            }
            let erase_line = |line: &str| match AudienceRow::decode(line) {
                Some(row) if self.is_addressed_to_subject(&to_of(&row)) => AudienceRow::erased(row.line).encode(),
                _ => line.to_owned(),
            };
            let erased = Vec::from_iter(stored.lines().map(erase_line)).join("\n");
            if erased == stored || store.swap_rows(chunk, &stored, &erased).await? {
                return Ok(());
            }
        }
        Err(StoreError::Unavailable("an audience was modified concurrently".into()))
    }
}
