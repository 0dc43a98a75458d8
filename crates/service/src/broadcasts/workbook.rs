//! Reads an uploaded workbook in a sandbox process, a few rows ahead of the store.
//!
//! The workbook gets a child process of its own, because its rows are read only as fast as they are stored.

use std::sync::{Arc, Weak};
use std::time::Duration;

use belfry_sandbox::{Job, JobError, JobIo, JobStream, Sandbox};
use belfry_tables::{Item, Options, SerializedItem, TableError, Workbook};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::file::{SCHEMA, to_field_problems};
use super::upload::UploadError;

/// Maximum number of workbooks that a node reads at a time, and how many of them may be one tenant's.
const MAX_WORKBOOKS: usize = 3;
const MAX_WORKBOOKS_PER_TENANT: usize = 2;
const ITEMS_PER_BATCH: usize = 128;

/// Holds a workbook slot until it is dropped. The value is the tenant.
pub(super) type WorkbookPermit = Arc<str>;

#[derive(Default)]
pub(crate) struct WorkbookSlots(Mutex<Vec<Weak<str>>>);

impl WorkbookSlots {
    pub fn try_acquire(&self, tenant: &str) -> Option<WorkbookPermit> {
        let mut permits = self.0.lock();
        permits.retain(|permit| permit.strong_count() > 0);
        let held_by_tenant = permits.iter().filter_map(Weak::upgrade).filter(|holder| &**holder == tenant).count();
        (permits.len() < MAX_WORKBOOKS && held_by_tenant < MAX_WORKBOOKS_PER_TENANT).then(|| {
            let permit = Arc::from(tenant);
            permits.push(Arc::downgrade(&permit));
            permit
        })
    }
}

/// A stream of item batches from a workbook. Dropping it ends the process that reads them.
pub(super) struct WorkbookStream(JobStream);

impl WorkbookStream {
    pub async fn start(sandbox: &Sandbox, tenant: &str, workbook: Workbook) -> Result<Self, UploadError> {
        let (file, options) = workbook.into_parts();
        let file: Arc<[u8]> = file.into();
        let job = ReadWorkbook { settings: options.settings().to_vec() };
        sandbox.stream(tenant, job, Arc::new(move || file.clone())).await.map(Self).map_err(to_upload_error)
    }

    /// Returns the next items, or `None` once the whole sheet has been read.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Item>>, UploadError> {
        let batch: Option<Batch> = self.0.next().await.map_err(to_upload_error)?;
        let items = batch.transpose().map_err(|error| UploadError::File(to_field_problems(error)))?;
        Ok(items.map(|items| items.into_iter().map(|item| item.into_item(&SCHEMA)).collect()))
    }
}

fn to_upload_error(error: JobError) -> UploadError {
    let message = match error {
        JobError::Panicked => "is a workbook that cannot be read".to_owned(),
        error if error.is_limit() => format!("is a workbook that {error}; save the table as CSV"),
        _ => return UploadError::Busy,
    };
    UploadError::File(to_field_problems(TableError::File(message)))
}

type Batch = Result<Vec<SerializedItem>, TableError>;

/// Reads the workbook in the job's attachment, and emits its items.
#[derive(Serialize, Deserialize)]
pub struct ReadWorkbook {
    /// The import options, by name.
    settings: Vec<(String, String)>,
}

impl Job for ReadWorkbook {
    const NAME: &'static str = "workbook";
    type Output = ();

    fn cpu_limit(configured: Duration) -> Duration {
        configured * 10
    }

    fn run(self, io: &mut dyn JobIo) {
        let mut options = Options::default();
        for (name, value) in &self.settings {
            options.set(name, value).expect("the server has accepted this option");
        }
        let workbook = Workbook::new(io.attachment(), &SCHEMA, options);
        // Items contain only strings and numbers, so serializing them cannot fail.
        let mut emit = |batch: Batch| io.emit(serde_json::to_vec(&batch).unwrap_or_default());
        let mut items = Vec::new();
        let result = workbook.read(&mut |item| {
            items.push(SerializedItem::from(item));
            if items.len() == ITEMS_PER_BATCH {
                emit(Ok(std::mem::take(&mut items)));
            }
            true
        });
        emit(result.map(|()| items));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_tenant_cannot_take_every_workbook_slot() {
        let slots = WorkbookSlots::default();
        let permits = ["a", "a", "a", "b", "c"].map(|tenant| slots.try_acquire(tenant));
        assert_eq!(permits.each_ref().map(Option::is_some), [true, true, false, true, false]);
        drop(permits);
        assert!(slots.try_acquire("a").is_some());
    }
}
