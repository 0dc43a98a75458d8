//! Audience uploads. Rows are stored in chunks under the upload's number and take effect only when the upload
//! completes. The chunks of an interrupted or superseded upload are deleted later.

use serde::{Deserialize, Serialize};

use super::{
    Audience, Broadcast, BroadcastCounts, BroadcastError, BroadcastState, MAX_REPORTED_ROWS, RowCursor, RowProblem,
};
use crate::time::UnixMs;

/// Maximum number of chunks in one audience.
pub const MAX_CHUNKS: u32 = 100_000;
/// Number of chunks reserved at a time. A chunk is written only after its reservation is stored, so chunks left by a
/// crash can be found.
pub const CHUNKS_PER_RESERVATION: u32 = 64;
/// Maximum number of uploads whose chunks await deletion.
pub const MAX_OBSOLETE_UPLOADS: usize = 8;

/// An upload in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    pub number: u32,
    /// Upper bound on the number of chunks written so far.
    #[serde(rename = "reserved")]
    pub reserved_chunks: u32,
}

/// Chunks that are no longer needed: the first `chunk_count` chunks of upload `upload_number`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObsoleteChunks {
    #[serde(rename = "upload")]
    pub upload_number: u32,
    #[serde(rename = "chunks")]
    pub chunk_count: u32,
}

impl Broadcast {
    /// Starts an upload, replacing any upload in progress. The current audience stays until the new one is complete.
    ///
    /// # Errors
    /// [`BroadcastError`] if the broadcast is running or aborted, or too many uploads await deletion.
    pub fn begin_upload(&self, now: UnixMs) -> Result<Self, BroadcastError> {
        match self.state {
            BroadcastState::Running => return Err(BroadcastError::Running),
            BroadcastState::Aborted(_) => return Err(BroadcastError::Finished),
            BroadcastState::Draft | BroadcastState::Ready | BroadcastState::Paused(_) | BroadcastState::Done => {}
        }
        // Leave room for three more obsolete entries: the previous upload, this upload and the current audience.
        if self.obsolete_chunks.len() + 3 > MAX_OBSOLETE_UPLOADS {
            return Err(BroadcastError::CleanupPending);
        }
        let upload_number = self.upload_count + 1;
        let mut updated = Self { touched_at: now, upload_count: upload_number, ..self.next_revision() };
        updated.discard_upload();
        updated.upload = Some(Upload { number: upload_number, reserved_chunks: CHUNKS_PER_RESERVATION });
        Ok(updated)
    }

    /// Reserves more chunks for the upload.
    ///
    /// # Errors
    /// [`BroadcastError`] if the upload was superseded or is too large.
    pub fn reserve_chunks(&self, upload_number: u32) -> Result<Self, BroadcastError> {
        let upload = self.current_upload(upload_number)?;
        if upload.reserved_chunks >= MAX_CHUNKS {
            return Err(BroadcastError::TooLarge);
        }
        let upload = Upload { reserved_chunks: upload.reserved_chunks + CHUNKS_PER_RESERVATION, ..upload };
        Ok(Self { upload: Some(upload), ..self.next_revision() })
    }

    /// Completes the upload: its rows become the audience, and the fan-out starts at the first of them.
    ///
    /// # Errors
    /// [`BroadcastError`] if the upload was superseded.
    pub fn complete_upload(
        &self,
        audience: Audience,
        mut unreadable_rows: Vec<RowProblem>,
        now: UnixMs,
    ) -> Result<Self, BroadcastError> {
        if self.audience.is_some_and(|current| current.upload_number == audience.upload_number) {
            // Already completed; the store's reply was lost.
            return Ok(self.clone());
        }
        let upload = self.current_upload(audience.upload_number)?;
        unreadable_rows.truncate(MAX_REPORTED_ROWS);
        let mut updated = Self {
            state: BroadcastState::Ready,
            touched_at: now,
            ended_at: None,
            upload: None,
            cursor: RowCursor::default(),
            canary_passed: false,
            counts: BroadcastCounts::default(),
            unreadable_rows,
            refused_rows: Vec::new(),
            ..self.next_revision()
        };
        updated.discard_audience();
        let reserved_chunks = ObsoleteChunks { upload_number: upload.number, chunk_count: upload.reserved_chunks };
        if audience.row_count == 0 {
            updated.mark_obsolete(reserved_chunks);
            updated.state = BroadcastState::Draft;
            updated.audience = None;
        } else {
            updated.audience = Some(audience);
        }
        if self.state == BroadcastState::Paused(super::HaltReason::Restored) {
            // The new file's rows may have been sent too.
            updated.state = self.state;
        }
        Ok(updated)
    }

    /// Abandons an interrupted upload.
    ///
    /// # Errors
    /// [`BroadcastError::UploadSuperseded`] if a newer upload has started.
    pub fn abort_upload(&self, upload_number: u32) -> Result<Self, BroadcastError> {
        self.current_upload(upload_number)?;
        let mut updated = self.next_revision();
        updated.discard_upload();
        Ok(updated)
    }

    /// Records cleanup progress: only `remaining_chunks` chunks of the oldest obsolete upload remain.
    #[must_use]
    pub fn record_cleanup(&self, remaining_chunks: u32) -> Self {
        let mut updated = self.next_revision();
        match updated.obsolete_chunks.first_mut() {
            Some(oldest_upload) if remaining_chunks > 0 => oldest_upload.chunk_count = remaining_chunks,
            Some(_) => drop(updated.obsolete_chunks.remove(0)),
            None => {}
        }
        updated
    }

    fn current_upload(&self, upload_number: u32) -> Result<Upload, BroadcastError> {
        self.upload.filter(|upload| upload.number == upload_number).ok_or(BroadcastError::UploadSuperseded)
    }

    pub(super) fn discard_upload(&mut self) {
        if let Some(Upload { number, reserved_chunks }) = self.upload.take() {
            self.mark_obsolete(ObsoleteChunks { upload_number: number, chunk_count: reserved_chunks });
        }
    }

    pub(super) fn discard_audience(&mut self) {
        self.layout = None;
        self.audience_brand = None;
        if let Some(Audience { upload_number, chunk_count, .. }) = self.audience.take() {
            self.mark_obsolete(ObsoleteChunks { upload_number, chunk_count });
        }
    }

    fn mark_obsolete(&mut self, obsolete: ObsoleteChunks) {
        if obsolete.chunk_count > 0 {
            self.obsolete_chunks.push(obsolete);
        }
    }
}
