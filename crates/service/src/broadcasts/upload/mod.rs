//! Streaming upload of an audience. Rows are stored in chunks under the upload's number as they arrive. Chunks written
//! by a failed upload are never used and are deleted.

mod recheck;

use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{ChunkId, MAX_CHUNK_BYTES};
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::text::suggestions::closest_match;
use belfry_domain::BroadcastId;
use belfry_domain::broadcast::{Audience, Broadcast, BroadcastError, MAX_REPORTED_ROWS, RowProblem};
use belfry_request::fields::FieldProblem;
use belfry_tables::Options;

use self::recheck::Pass;
use super::columns::{ColumnUse, describe_columns};
use super::file::{AudienceReader, AudienceReport, AudienceWarning, OptOutFilter, RepeatFinder, RowIdDeriver, SCHEMA};
use super::row::{AudienceRow, BroadcastContent};
use super::stored_audience::RecipientFilter;
use super::upload_notes::{NotesKey, SelectionProgress, UploadNotes};
use super::workbook::{WorkbookPermit, WorkbookStream};
use super::{BroadcastService, content_expiry, dedup_window};

/// Number of bytes parsed at a time.
const PARSE_BATCH_BYTES: usize = 4 * 1024;
/// The room that a chunk leaves for its rows to get derived ids, which have 32 digits.
const RENAMING_BYTES: usize = 32 * MAX_BATCH_ITEMS;

/// Why an upload failed.
#[derive(Debug)]
pub enum UploadError {
    Store(StoreError),
    Refused(BroadcastError),
    /// The file as a whole cannot be parsed.
    File(Vec<FieldProblem>),
    /// The file is a workbook, and no sandbox process is available for it.
    Busy,
    /// No sandbox process is available to evaluate the audience's condition.
    SandboxUnavailable,
}

impl From<StoreError> for UploadError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// An audience upload in progress.
pub struct AudienceUpload<'d> {
    service: &'d BroadcastService,
    owner: Owner,
    broadcast_id: BroadcastId,
    upload_number: u32,
    reserved_chunk_count: u32,
    reader: AudienceReader,
    repeats: RepeatFinder,
    pub(super) content: BroadcastContent,
    /// Whether the broadcast's class is required.
    pub(super) is_required: bool,
    /// Held while a workbook is received and read.
    workbook_permit: Option<WorkbookPermit>,
    workbook: Option<WorkbookStream>,
    /// Buffered rows of the next chunk to be written.
    chunk_buffer: String,
    rows_in_chunk: usize,
    chunk_count: u32,
    pass: Pass,
    /// The number of chunks that have been through `pass`.
    checked_chunk_count: u32,
    row_count: u64,
    unreadable_row_count: u64,
    row_problems: Vec<RowProblem>,
    notes_key: NotesKey,
    /// Warnings about a selection of stored recipients.
    pub(super) selection_warnings: Vec<AudienceWarning>,
    /// What selects the stored recipients, unless the audience is a file.
    pub(super) filter: Option<RecipientFilter>,
    /// Becomes [`Broadcast::audience_brand`].
    pub(super) topic_brand: Option<String>,
}

/// Result of a completed upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadSummary {
    pub broadcast: Broadcast,
    /// Columns that fill the template.
    pub data_columns: Vec<String>,
    /// Columns that are ignored.
    pub unused_columns: Vec<String>,
    pub columns: Vec<ColumnUse>,
    pub notes: UploadNotes,
}

/// Returns the columns that fill no field.
fn non_field_columns(columns: &[ColumnUse]) -> impl Iterator<Item = &String> {
    columns.iter().filter(|column| column.field.is_none()).map(|column| &column.name)
}

/// Returns the column's name with the built-in one that it resembles, if any.
fn suggest_field(name: &String) -> Option<(String, String)> {
    let suggestion = closest_match(name, SCHEMA.fields.iter().map(|field| field.name));
    suggestion.filter(|suggestion| suggestion != name).map(|suggestion| (name.clone(), suggestion.to_owned()))
}

impl BroadcastService {
    /// Starts an upload. Returns `None` if the broadcast does not exist.
    ///
    /// # Errors
    /// [`UploadError`].
    pub async fn upload(
        &self,
        owner: &Owner,
        id: BroadcastId,
        options: Options,
    ) -> Result<Option<AudienceUpload<'_>>, UploadError> {
        let Some(request_json) = self.store.get_broadcast_content(owner, id).await? else { return Ok(None) };
        let begin = |stored: &Broadcast, now| {
            let updated = stored.begin_upload(now)?;
            let is_too_late = stored.has_forgotten_rows(dedup_window(&self.platform, stored), now);
            match (is_too_late, content_expiry::is_expired(&request_json)) {
                (true, _) => Err(BroadcastError::RowsForgotten),
                (_, true) => Err(BroadcastError::Finished),
                _ => Ok(updated),
            }
        };
        let update_result = self.update_broadcast(owner, id, begin).await?;
        let Some(update_result) = update_result else { return Ok(None) };
        let (broadcast, _) = update_result.map_err(UploadError::Refused)?;
        let upload = broadcast.upload.ok_or(UploadError::Refused(BroadcastError::UploadSuperseded))?;
        let content = BroadcastContent::from_stored(&request_json, "none")?;
        let row_id_deriver = RowIdDeriver::new(&self.platform.secret, id, &content.channels);
        let message_inputs = self.rows.message_inputs(&broadcast, &content).await?;
        let policy = (self.platform.policy)();
        let opt_outs = OptOutFilter::new(&policy, &broadcast.class, &content.channels);
        Ok(Some(AudienceUpload {
            service: self,
            owner: owner.clone(),
            broadcast_id: id,
            upload_number: upload.number,
            reserved_chunk_count: upload.reserved_chunks,
            repeats: RepeatFinder::new(options.clone(), message_inputs),
            reader: AudienceReader::new(options, row_id_deriver).with_opt_outs(opt_outs),
            content,
            is_required: policy.is_required(&broadcast.class),
            workbook_permit: None,
            workbook: None,
            chunk_buffer: String::new(),
            rows_in_chunk: 0,
            chunk_count: 0,
            pass: Pass::RemoveRows,
            checked_chunk_count: 0,
            row_count: 0,
            unreadable_row_count: 0,
            row_problems: Vec::new(),
            notes_key: NotesKey::new(&broadcast, upload.number),
            selection_warnings: Vec::new(),
            filter: None,
            topic_brand: None,
        }))
    }
}

impl AudienceUpload<'_> {
    /// Parses and stores the next part of the file.
    ///
    /// # Errors
    /// [`UploadError`]: the caller must abort the upload.
    pub async fn push(&mut self, bytes: &[u8]) -> Result<(), UploadError> {
        for piece in bytes.chunks(PARSE_BATCH_BYTES) {
            self.reader.push(piece).map_err(UploadError::File)?;
            self.acquire_workbook_permit()?;
            self.add_parsed_rows().await?;
        }
        Ok(())
    }

    /// Signals that the whole file has been received. Call [`Self::store_remaining_batch`] until it returns false, then
    /// [`Self::complete`].
    ///
    /// # Errors
    /// [`UploadError`]: the caller must abort the upload.
    pub async fn end_file(&mut self) -> Result<(), UploadError> {
        let workbook = self.reader.finish().map_err(UploadError::File)?;
        self.acquire_workbook_permit()?;
        if let Some(workbook) = workbook {
            self.workbook =
                Some(WorkbookStream::start(self.service.loader.sandbox(), &self.owner.tenant, workbook).await?);
        }
        Ok(())
    }

    /// Stores a batch of the rows still pending after [`Self::end_file`] (for a workbook, every row). Returns
    /// whether there may be more.
    ///
    /// # Errors
    /// [`UploadError`]: the caller must abort the upload.
    pub async fn store_remaining_batch(&mut self) -> Result<bool, UploadError> {
        let batch = match &mut self.workbook {
            Some(workbook) => workbook.next_batch().await?,
            None => None,
        };
        let has_more = batch.is_some();
        self.reader.add_items(batch.unwrap_or_default());
        self.add_parsed_rows().await?;
        Ok(has_more || self.recheck_next_chunk().await?)
    }

    /// Returns the memory that the opted-out and repeated rows take.
    #[must_use]
    pub fn tracked_bytes(&mut self) -> usize {
        self.reader.opt_outs().memory_bytes() + self.repeats.memory_bytes() + self.pass.memory_bytes()
    }

    /// Completes the upload and makes it the broadcast's audience.
    ///
    /// # Errors
    /// [`UploadError`]: the caller must abort the upload.
    pub async fn complete(&mut self) -> Result<UploadSummary, UploadError> {
        self.write_chunk().await?;
        let audience = Audience {
            upload_number: self.upload_number,
            chunk_count: self.chunk_count,
            row_count: self.row_count,
            unreadable_row_count: self.unreadable_row_count,
        };
        let AudienceReport { layout, data_columns, mut warnings, damage, consent } =
            self.reader.build_report(self.content.uses_template());
        warnings.extend(self.repeats.warnings());
        warnings.append(&mut self.selection_warnings);
        let columns = describe_columns(&layout, &data_columns, &self.content);
        let suggestions = non_field_columns(&columns).filter_map(suggest_field).collect();
        let notes = UploadNotes { progress: None, suggestions, warnings, damage, consent, filter: self.filter.clone() };
        // Stored first, so that the audience is never seen without its warnings.
        self.service.write_notes(self.notes_key, &notes).await?;
        let row_problems = &self.row_problems;
        let topic_brand = self.topic_brand.as_deref();
        let update_result = self
            .service
            .update_broadcast(&self.owner, self.broadcast_id, |stored, now| {
                let completed = stored.complete_upload(audience, row_problems.clone(), now)?;
                Ok(completed.with_layout(&layout).with_audience_brand(topic_brand))
            })
            .await?;
        let (broadcast, _) =
            update_result.ok_or(UploadError::Refused(BroadcastError::Finished))?.map_err(UploadError::Refused)?;
        self.service.emit_state_event(&broadcast);
        self.service.write_bad_row_count(&broadcast, self.unreadable_row_count).await?;
        self.service.write_fingerprint(&broadcast, self.upload_number, self.reader.fingerprint).await?;
        let (data_columns, unused_columns) = match self.content.uses_template() {
            true => (data_columns, Vec::new()),
            false => (Vec::new(), non_field_columns(&columns).cloned().collect()),
        };
        Ok(UploadSummary { broadcast, data_columns, unused_columns, columns, notes })
    }

    /// Stores how far a selection has come. Fails if the upload has been aborted or superseded.
    pub(super) async fn report_progress(&mut self, progress: SelectionProgress) -> Result<(), UploadError> {
        let current_upload = self.service.find(&self.owner, self.broadcast_id).await?.and_then(|stored| stored.upload);
        if current_upload.is_none_or(|upload| upload.number != self.upload_number) {
            return Err(UploadError::Refused(BroadcastError::UploadSuperseded));
        }
        let notes = UploadNotes { progress: Some(progress), ..UploadNotes::default() };
        Ok(self.service.write_notes(self.notes_key, &notes).await?)
    }

    /// Aborts the upload. Its chunks are deleted and the previous audience stays in effect.
    ///
    /// # Errors
    /// [`StoreError`]: the chunks are then deleted when the next upload begins.
    pub async fn abort(self) -> Result<(), StoreError> {
        let upload_number = self.upload_number;
        self.service
            .update_broadcast(&self.owner, self.broadcast_id, |broadcast, _| broadcast.abort_upload(upload_number))
            .await
            .map(drop)
    }

    fn acquire_workbook_permit(&mut self) -> Result<(), UploadError> {
        if self.reader.is_workbook() && self.workbook_permit.is_none() {
            let permit = self.service.workbook_slots.try_acquire(&self.owner.tenant);
            self.workbook_permit = Some(permit.ok_or(UploadError::Busy)?);
        }
        Ok(())
    }

    async fn add_parsed_rows(&mut self) -> Result<(), UploadError> {
        while let Some(row) = self.reader.next_row().map_err(UploadError::File)? {
            match row {
                Ok(row) => {
                    self.repeats.observe(&row, self.reader.opt_outs().destination_hash(&row));
                    self.add_row(&row).await?;
                }
                Err(problem) => self.skip_row(problem),
            }
        }
        Ok(())
    }

    fn skip_row(&mut self, problem: RowProblem) {
        self.unreadable_row_count += 1;
        if self.row_problems.len() < MAX_REPORTED_ROWS {
            self.row_problems.push(problem);
        }
    }

    pub(super) async fn add_row(&mut self, row: &AudienceRow) -> Result<(), UploadError> {
        let encoded = row.encode();
        let max_bytes = MAX_CHUNK_BYTES - if self.repeats.may_rename_rows() { RENAMING_BYTES } else { 0 };
        if encoded.len() > max_bytes {
            let problem = format!("is larger than {max_bytes} bytes as JSON, with its column names");
            self.skip_row(RowProblem { line: row.line, field: String::new(), problem });
            return Ok(());
        }
        if self.rows_in_chunk == MAX_BATCH_ITEMS || self.chunk_buffer.len() + encoded.len() + 1 > max_bytes {
            self.write_chunk().await?;
        }
        if !self.chunk_buffer.is_empty() {
            self.chunk_buffer.push('\n');
        }
        self.chunk_buffer.push_str(&encoded);
        self.rows_in_chunk += 1;
        self.row_count += 1;
        Ok(())
    }

    async fn write_chunk(&mut self) -> Result<(), UploadError> {
        if self.rows_in_chunk == 0 {
            return Ok(());
        }
        if self.chunk_count == self.reserved_chunk_count {
            let upload_number = self.upload_number;
            let update_result = self
                .service
                .update_broadcast(&self.owner, self.broadcast_id, |stored, _| stored.reserve_chunks(upload_number))
                .await?;
            let (broadcast, _) =
                update_result.ok_or(UploadError::Refused(BroadcastError::Finished))?.map_err(UploadError::Refused)?;
            self.reserved_chunk_count =
                broadcast.upload.map_or(self.reserved_chunk_count, |upload| upload.reserved_chunks);
        }
        let chunk_id =
            ChunkId { broadcast: self.broadcast_id, upload_number: self.upload_number, chunk_index: self.chunk_count };
        self.service.store.put_rows(chunk_id, &self.chunk_buffer).await?;
        // If the upload was aborted or superseded, its chunks may already have been deleted, so delete the chunk just
        // written, which would otherwise be orphaned.
        let current_upload = self.service.find(&self.owner, self.broadcast_id).await?.and_then(|stored| stored.upload);
        if current_upload.is_none_or(|upload| upload.number != self.upload_number) {
            self.service
                .store
                .clear_rows(self.broadcast_id, self.upload_number, self.chunk_count..self.chunk_count + 1)
                .await?;
            return Err(UploadError::Refused(BroadcastError::UploadSuperseded));
        }
        self.chunk_buffer.clear();
        self.rows_in_chunk = 0;
        self.chunk_count += 1;
        Ok(())
    }
}
