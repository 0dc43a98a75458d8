//! The passes over an upload's stored rows that need to know the whole file.

use std::collections::BTreeSet;

use belfry_core::ports::broadcasts::ChunkId;
use belfry_domain::broadcast::{Broadcast, BroadcastError};
use futures::future::try_join_all;

use super::{AudienceUpload, UploadError};
use crate::broadcasts::file::{RowIdDeriver, RowVerdict};
use crate::broadcasts::row::{AudienceRow, BroadcastContent, decode_chunk};
use crate::broadcasts::row_numbers::RowNumbering;

pub(super) enum Pass {
    /// A row can come before the one that opts out, or that shows its column to be about consent, or that repeats it.
    RemoveRows,
    CompareConflictingRows(Box<RowNumbering>),
    RenameConflictingRows(Box<RowNumbering>),
    Done,
}

impl Pass {
    pub fn memory_bytes(&self) -> usize {
        match self {
            Self::CompareConflictingRows(numbering) | Self::RenameConflictingRows(numbering) => {
                numbering.memory_bytes()
            }
            Self::RemoveRows | Self::Done => 0,
        }
    }
}

impl AudienceUpload<'_> {
    /// Takes the next stored chunk through the current pass. Returns false if nothing is left to do.
    pub(super) async fn recheck_next_chunk(&mut self) -> Result<bool, UploadError> {
        self.write_chunk().await?;
        let is_needed = self.reader.opt_outs().must_check_earlier_rows() || self.repeats.needs_second_pass();
        if !is_needed || matches!(self.pass, Pass::Done) {
            return Ok(false);
        }
        if self.checked_chunk_count == self.chunk_count {
            return self.start_next_pass().await.map(|()| true);
        }
        let chunk_index = self.checked_chunk_count;
        let chunk_id = ChunkId { broadcast: self.broadcast_id, upload_number: self.upload_number, chunk_index };
        let stored = self.read_chunk(chunk_id).await?;
        let rows = decode_chunk(&stored)?;
        let verdicts: Vec<RowVerdict> = match &mut self.pass {
            Pass::RemoveRows => {
                let blocked_lines = self.find_blocked_lines(&rows).await?;
                rows.iter().map(|row| self.recheck_row(row, blocked_lines.contains(&row.line))).collect()
            }
            Pass::CompareConflictingRows(numbering) => {
                numbering.add_chunk(self.service, &self.repeats, chunk_index, &rows).await?;
                Vec::new()
            }
            Pass::RenameConflictingRows(numbering) => {
                rows.iter().enumerate().map(|(index, row)| numbering.verdict((chunk_index, index), row)).collect()
            }
            Pass::Done => Vec::new(),
        };
        if verdicts.iter().any(|verdict| *verdict != RowVerdict::Keep) {
            self.rewrite_chunk(chunk_id, stored, &verdicts).await?;
        }
        self.checked_chunk_count += 1;
        Ok(true)
    }

    async fn start_next_pass(&mut self) -> Result<(), UploadError> {
        self.checked_chunk_count = 0;
        self.pass = match std::mem::replace(&mut self.pass, Pass::Done) {
            Pass::RemoveRows if self.repeats.has_included_conflicts() => {
                Pass::CompareConflictingRows(Box::new(self.start_numbering().await?))
            }
            Pass::CompareConflictingRows(mut numbering) => {
                numbering.assign_numbers();
                Pass::RenameConflictingRows(numbering)
            }
            Pass::RemoveRows | Pass::RenameConflictingRows(_) | Pass::Done => Pass::Done,
        };
        Ok(())
    }

    async fn start_numbering(&mut self) -> Result<RowNumbering, UploadError> {
        let stored = self.service.find(&self.owner, self.broadcast_id).await?;
        let request = self.service.store.get_broadcast_content(&self.owner, self.broadcast_id).await?;
        let (stored, request) = stored.zip(request).ok_or(UploadError::Refused(BroadcastError::Finished))?;
        let layout = self.reader.build_report(self.content.uses_template()).layout;
        let broadcast = Broadcast { layout: Some(layout), audience_brand: None, ..stored };
        let content = BroadcastContent::of_broadcast(&broadcast, &request)?;
        let row_ids = RowIdDeriver::new(&self.service.platform.secret, broadcast.id, &content.channels);
        Ok(RowNumbering::new(broadcast, content, row_ids))
    }

    /// Looks only at the rows that may share their address with another.
    async fn find_blocked_lines(&mut self, rows: &[AudienceRow]) -> Result<BTreeSet<u64>, UploadError> {
        let opt_outs = self.reader.opt_outs();
        let shared = rows.iter().filter(|row| self.repeats.may_repeat_destination(opt_outs.destination_hash(row)));
        let named = Vec::from_iter(shared.filter_map(|row| Some((row.line, row.recipient_field("recipient")?))));
        let reads = named.iter().map(|(_, id)| self.service.directory.recipients.is_blocked(&self.owner, id));
        let results = try_join_all(Vec::from_iter(reads)).await?;
        Ok(named.iter().zip(results).filter(|(_, is_blocked)| *is_blocked).map(|((line, _), _)| *line).collect())
    }

    fn recheck_row(&mut self, row: &AudienceRow, is_blocked: bool) -> RowVerdict {
        let opt_outs = self.reader.opt_outs();
        if opt_outs.is_duplicate(row) {
            opt_outs.warn_of_duplicate(row);
            RowVerdict::Remove
        } else if opt_outs.is_undecided(row) {
            RowVerdict::Remove
        } else {
            self.repeats.check(row, opt_outs.destination_hash(row), is_blocked)
        }
    }

    async fn read_chunk(&mut self, id: ChunkId) -> Result<String, UploadError> {
        self.service.store.get_rows(id).await?.ok_or(UploadError::Refused(BroadcastError::UploadSuperseded))
    }

    async fn rewrite_chunk(
        &mut self,
        id: ChunkId,
        mut stored: String,
        verdicts: &[RowVerdict],
    ) -> Result<(), UploadError> {
        // The swap fails if an erasure has changed the chunk. That leaves each row in its place, so the verdicts still hold.
        loop {
            let rows = decode_chunk(&stored)?;
            let lines = apply_verdicts(&rows, verdicts);
            // A shorter chunk means that the swap was applied, although its reply was lost.
            let is_applied = rows.len() < verdicts.len();
            if is_applied || self.service.store.swap_rows(id, &stored, &lines.join("\n")).await? {
                self.row_count -= (verdicts.len() - if is_applied { rows.len() } else { lines.len() }) as u64;
                return Ok(());
            }
            stored = self.read_chunk(id).await?;
        }
    }
}

/// Returns the encoded rows that remain of a chunk, which cannot be empty.
fn apply_verdicts(rows: &[AudienceRow], verdicts: &[RowVerdict]) -> Vec<String> {
    let mut lines = Vec::from_iter(rows.iter().zip(verdicts).filter_map(|(row, verdict)| match verdict {
        RowVerdict::Remove => None,
        RowVerdict::Rename(id) if row.removal_reason().is_none() => {
            Some(AudienceRow { id: id.clone(), ..row.clone() }.encode())
        }
        RowVerdict::Keep | RowVerdict::Rename(_) => Some(row.encode()),
    }));
    if lines.is_empty() {
        lines.extend(rows.first().map(|first| AudienceRow::opted_out(first.line).encode()));
    }
    lines
}
