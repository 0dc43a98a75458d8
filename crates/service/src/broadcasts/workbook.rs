//! Reads an uploaded workbook on a blocking thread, a few rows ahead of the store.

use belfry_tables::{Item, TableError, Workbook};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::task::JoinHandle;

/// Maximum number of workbooks that a node holds in memory at a time.
pub(super) const MAX_WORKBOOKS: usize = 2;
const ITEMS_PER_BATCH: usize = 128;

/// A stream of item batches from a workbook. Dropping it stops the reader thread at its next batch.
pub(super) struct WorkbookStream {
    batches: mpsc::Receiver<Vec<Item>>,
    /// The reader thread. `None` once its result has been returned.
    reader: Option<JoinHandle<Result<(), TableError>>>,
}

impl WorkbookStream {
    /// Starts reading. The permit is held until the workbook's memory is released.
    pub fn start(workbook: Workbook, permit: OwnedSemaphorePermit) -> Self {
        let (sender, batches) = mpsc::channel(1);
        let reader = tokio::task::spawn_blocking(move || {
            let mut batch = Vec::new();
            let result = workbook.read(&mut |item| {
                batch.push(item);
                batch.len() < ITEMS_PER_BATCH || sender.blocking_send(std::mem::take(&mut batch)).is_ok()
            });
            drop((workbook, permit));
            // Sending fails only if the upload has been abandoned.
            drop(sender.blocking_send(batch));
            result
        });
        Self { batches, reader: Some(reader) }
    }

    /// Returns the next items, or `None` once the whole sheet has been read.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Item>>, TableError> {
        if let Some(batch) = self.batches.recv().await {
            return Ok(Some(batch));
        }
        let Some(reader) = self.reader.take() else { return Ok(None) };
        let result = reader.await.map_err(|_| TableError::File("is a workbook that cannot be read".into()))?;
        result.map(|()| None)
    }
}
