//! Reads an uploaded file of profiles in a sandbox process, so that a large or damaged file cannot take the server's
//! memory or CPU time.

use std::sync::Arc;
use std::time::Duration;

use belfry_sandbox::{Job, JobError, JobIo, Sandbox};
use belfry_tables::{Item, Items, Options, SerializedItem, TableError};
use futures::{Stream, TryStreamExt as _, stream};
use serde::{Deserialize, Serialize};

use crate::Target as _;
use crate::profiles::Profiles;

const ITEMS_PER_BATCH: usize = 128;

type Batch = Result<Vec<SerializedItem>, TableError>;

pub enum ReadError {
    Table(TableError),
    Sandbox(JobError),
}

/// Reads the file in the job's attachment, and emits its items.
#[derive(Serialize, Deserialize)]
pub struct ReadProfiles {
    /// The import options, by name.
    settings: Vec<(String, String)>,
    json_paths: Vec<String>,
}

impl Job for ReadProfiles {
    const NAME: &'static str = "profiles";
    type Output = ();

    fn cpu_limit(configured: Duration) -> Duration {
        configured * 10
    }

    fn run(self, io: &mut dyn JobIo) {
        let mut options = Options::default();
        options.json_paths = self.json_paths;
        for (name, value) in &self.settings {
            options.set(name, value).expect("the server has accepted this option");
        }
        let file = io.attachment();
        let mut items = Items::new(file.as_slice(), Profiles::SCHEMA, &options).peekable();
        while items.peek().is_some() {
            let batch: Batch =
                items.by_ref().take(ITEMS_PER_BATCH).map(|item| item.map(SerializedItem::from)).collect();
            // Items contain only strings and numbers, so serializing them cannot fail.
            io.emit(serde_json::to_vec(&batch).unwrap_or_default());
        }
    }
}

/// Returns the file's items. Dropping the stream ends the process that reads them.
///
/// # Errors
/// No sandbox process could be started.
pub async fn read_profiles(
    sandbox: &Sandbox,
    tenant: &str,
    file: Arc<[u8]>,
    options: &Options,
) -> Result<impl Stream<Item = Result<Item, ReadError>> + Send + use<>, ReadError> {
    let job = ReadProfiles { settings: options.settings().to_vec(), json_paths: options.json_paths.clone() };
    let job = sandbox.stream(tenant, job, Arc::new(move || file.clone())).await.map_err(ReadError::Sandbox)?;
    let batches = stream::try_unfold(job, |mut job| async move {
        let Some(batch) = job.next::<Batch>().await.map_err(ReadError::Sandbox)? else { return Ok(None) };
        let items = batch.map_err(ReadError::Table)?.into_iter().map(|item| Ok(item.into_item(Profiles::SCHEMA)));
        Ok(Some((stream::iter(Vec::from_iter(items)), job)))
    });
    Ok(batches.try_flatten())
}
