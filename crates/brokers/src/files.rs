//! A sink that writes events as lines to gzip files in a directory. Each batch is a separate gzip member and is synced
//! to disk before it is confirmed, so a crash can only corrupt an unconfirmed batch. A file is locked while it is being
//! written. A `.open` file that no process has locked was abandoned, and is truncated to its last complete member and
//! closed.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{BufRead as _, BufReader, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use async_trait::async_trait;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::events::{Connector, EventSink, OutboundEvent, TransportError};
use belfry_domain::UnixMs;
use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use tokio::sync::Mutex;

const FILE_PREFIX: &str = "belfry-";
const CLOSED_SUFFIX: &str = ".jsonl.gz";
const OPEN_SUFFIX: &str = ".jsonl.gz.open";
const CLEANUP_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub struct RotationPolicy {
    pub folder: PathBuf,
    /// Node name, included in file names so that several nodes can share a directory.
    pub node: String,
    pub max_bytes: u64,
    pub max_age: Duration,
    /// How long a file is retained after its last write. `None` retains files forever.
    pub retention: Option<Duration>,
}

#[derive(Clone)]
pub struct FileSink {
    writer: Arc<Mutex<RotatingWriter>>,
    clock: Arc<dyn Clock>,
}

struct RotatingWriter {
    rotation: RotationPolicy,
    open_file: Option<OpenFile>,
    /// Number of files created so far; used as a sequence number in file names.
    files_created: u64,
    last_cleanup_at: Option<UnixMs>,
}

struct OpenFile {
    file: File,
    path: PathBuf,
    created_at: UnixMs,
    size_bytes: u64,
}

impl FileSink {
    #[must_use]
    pub fn new(rotation: RotationPolicy, clock: Arc<dyn Clock>) -> Self {
        Self {
            writer: Arc::new(Mutex::new(RotatingWriter {
                rotation,
                open_file: None,
                files_created: 0,
                last_cleanup_at: None,
            })),
            clock,
        }
    }
}

#[async_trait]
impl Connector<dyn EventSink> for FileSink {
    async fn connect(&self) -> Result<Box<dyn EventSink>, TransportError> {
        Ok(Box::new(self.clone()))
    }
}

#[async_trait]
impl EventSink for FileSink {
    async fn publish(
        &mut self,
        events: &[OutboundEvent],
        confirmed_indexes: &mut Vec<usize>,
    ) -> Result<(), TransportError> {
        // Do not wait for the lock: a hung disk would otherwise tie up one more thread on every call.
        let mut writer =
            self.writer.clone().try_lock_owned().map_err(|_| TransportError("the disk is not responding".into()))?;
        let (batch_text, now): (String, _) =
            (events.iter().flat_map(|event| [&event.body, "\n"]).collect(), self.clock.now());
        let write_batch = move || {
            let write_result = writer.write(&batch_text, now);
            if write_result.is_err() {
                // Never append after a possibly partial write. The cleanup on the next write repairs the file.
                (writer.open_file, writer.last_cleanup_at) = (None, None);
            }
            write_result.map_err(|error| TransportError(format!("{}: {error}", writer.rotation.folder.display())))
        };
        tokio::task::spawn_blocking(write_batch)
            .await
            .map_err(|_| TransportError("the write was interrupted".into()))??;
        confirmed_indexes.extend(0..events.len());
        Ok(())
    }
}

impl RotatingWriter {
    fn write(&mut self, batch_text: &str, now: UnixMs) -> io::Result<()> {
        if self.last_cleanup_at.is_none_or(|cleaned_at| now.since(cleaned_at) >= CLEANUP_INTERVAL) {
            self.clean_up(now)?;
            self.last_cleanup_at = Some(now);
        }
        if !batch_text.is_empty() {
            let mut gzip_member = GzEncoder::new(Vec::new(), Compression::default());
            gzip_member.write_all(batch_text.as_bytes())?;
            let gzip_member = gzip_member.finish()?;
            let open_file = match self.open_file.take() {
                Some(open_file) => open_file,
                None => self.create_file(now)?,
            };
            let open_file = self.open_file.insert(open_file);
            open_file.file.write_all(&gzip_member)?;
            open_file.file.sync_data()?;
            open_file.size_bytes += gzip_member.len() as u64;
            if open_file.file.metadata()?.nlink() == 0 {
                return Err(io::Error::other("the open file was removed"));
            }
        }
        let RotationPolicy { max_bytes, max_age, .. } = self.rotation;
        let file_to_rotate = self
            .open_file
            .take_if(|open_file| open_file.size_bytes >= max_bytes || now.since(open_file.created_at) >= max_age);
        file_to_rotate.map_or(Ok(()), |open_file| mark_closed(&open_file.path))
    }

    fn create_file(&mut self, now: UnixMs) -> io::Result<OpenFile> {
        self.files_created += 1;
        let (RotationPolicy { folder, node, .. }, sequence_number) = (&self.rotation, self.files_created);
        let timestamp = Timestamp::from_millisecond(now.0).unwrap_or_default().strftime("%Y%m%dT%H%M%SZ");
        let path = folder.join(format!("{FILE_PREFIX}{timestamp}-{node}-{sequence_number:06}{OPEN_SUFFIX}"));
        let file = OpenOptions::new().append(true).create_new(true).mode(0o600).open(&path)?;
        file.try_lock()?;
        File::open(folder)?.sync_all()?;
        Ok(OpenFile { file, path, created_at: now, size_bytes: 0 })
    }

    /// Repairs files that were left open and deletes expired ones. Files with other names are not touched.
    fn clean_up(&self, now: UnixMs) -> io::Result<()> {
        let RotationPolicy { folder, retention, .. } = &self.rotation;
        if !folder.is_dir() {
            DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
            File::open(folder.join(".."))?.sync_all()?;
        }
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
            let is_current = self.open_file.as_ref().is_some_and(|open_file| open_file.path == path);
            let is_expired = |retention| {
                entry.metadata().is_ok_and(|metadata| now.since(UnixMs(metadata.mtime() * 1_000)) > retention)
            };
            let result = match name.strip_prefix(FILE_PREFIX) {
                Some(rest) if rest.ends_with(OPEN_SUFFIX) && !is_current => repair_abandoned_file(&path),
                Some(rest) if rest.ends_with(CLOSED_SUFFIX) && retention.is_some_and(is_expired) => {
                    fs::remove_file(&path)
                }
                _ => Ok(()),
            };
            // `NotFound` means that another node handled the file first.
            result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
        }
        Ok(())
    }
}

impl Drop for RotatingWriter {
    fn drop(&mut self) {
        if let Some(open_file) = self.open_file.take() {
            // If this fails, the file is closed on the next start.
            mark_closed(&open_file.path).ok();
        }
    }
}

/// Marks a file as closed by renaming it. If a power failure undoes the rename, the next node to find the file renames
/// it again.
fn mark_closed(path: &Path) -> io::Result<()> {
    fs::rename(path, path.with_extension(""))
}

fn repair_abandoned_file(path: &Path) -> io::Result<()> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    if file.try_lock().is_err() {
        return Ok(());
    }
    let (mut reader, mut valid_len) = (BufReader::new(&file), 0);
    while !reader.fill_buf()?.is_empty() {
        let decode_result = io::copy(&mut GzDecoder::new(&mut reader), &mut io::sink());
        match decode_result {
            Ok(_) => valid_len = reader.stream_position()?,
            // An OS-level I/O error does not mean that the contents are corrupt, so do not truncate.
            Err(error) if error.raw_os_error().is_some() => return Err(error),
            Err(_) => break,
        }
    }
    if valid_len == 0 {
        return fs::remove_file(path);
    }
    file.set_len(valid_len)?;
    file.sync_all()?;
    mark_closed(path)
}
