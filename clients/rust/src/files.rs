//! Stores each pending send in its own file, named after the hash of its key, with the key on the first line.

use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use async_trait::async_trait;
use ring::digest::{SHA256, digest};

use crate::{SendStore, system};

const COMPLETE_EXTENSION: &str = "send";
const TEMP_EXTENSION: &str = "begun";
/// Age after which a temporary file is assumed to have no writer and is deleted.
const MAX_TEMP_FILE_AGE: Duration = Duration::from_secs(3600);

/// A [`SendStore`] in a folder, on a file system that supports hard links. Several processes may share it. On Unix only
/// its owner can read it.
#[derive(Clone, Debug)]
pub struct FileStore {
    folder: Arc<Path>,
}

impl FileStore {
    /// Opens the store, creating the folder if needed.
    ///
    /// # Errors
    /// The folder cannot be created.
    pub fn open(folder: impl AsRef<Path>) -> io::Result<Self> {
        let folder = std::path::absolute(folder)?;
        let missing_folder_count = folder.ancestors().take_while(|ancestor| !ancestor.exists()).count();
        let mut builder = fs::DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(&folder)?;
        folder.ancestors().skip(1).take(missing_folder_count).try_for_each(sync_dir)?;
        Ok(Self { folder: folder.into() })
    }

    async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let folder = Arc::clone(&self.folder);
        tokio::task::spawn_blocking(move || work(&folder)).await.map_err(io::Error::other)?
    }
}

#[async_trait]
impl SendStore for FileStore {
    async fn keep(&self, key: &str, body: &str) -> io::Result<String> {
        let (key, body) = (key.to_owned(), body.to_owned());
        self.run_blocking(move |folder| {
            let temp_path = folder.join(system::to_hex(&system::random_bytes::<16>()?)).with_extension(TEMP_EXTENSION);
            let stored_body =
                write_entry(&temp_path, &key, &body).and_then(|()| link_entry(&temp_path, folder, &key, body));
            fs::remove_file(&temp_path).ok();
            stored_body
        })
        .await
    }

    async fn body(&self, key: &str) -> io::Result<Option<String>> {
        let key = key.to_owned();
        self.run_blocking(move |folder| read_entry(folder, &key)).await
    }

    async fn forget(&self, key: &str) -> io::Result<()> {
        let key = key.to_owned();
        self.run_blocking(move |folder| ignore_not_found(fs::remove_file(entry_path(folder, &key))).map(drop)).await
    }

    async fn keys(&self) -> io::Result<Vec<io::Result<String>>> {
        self.run_blocking(|folder| {
            let mut entries = Vec::new();
            for entry in fs::read_dir(folder)? {
                let path = entry?.path();
                let modified_at = fs::metadata(&path).and_then(|metadata| metadata.modified()).ok();
                let age = modified_at.and_then(|time| system::now().duration_since(time).ok()).unwrap_or_default();
                match path.extension().and_then(|extension| extension.to_str()) {
                    Some(COMPLETE_EXTENSION) => {
                        entries.extend(read_key(folder, &path).transpose().map(|key| (modified_at, key)))
                    }
                    Some(TEMP_EXTENSION) if age > MAX_TEMP_FILE_AGE => drop(fs::remove_file(&path)),
                    _ => {}
                }
            }
            entries.sort_by_key(|(modified_at, _)| *modified_at);
            Ok(entries.into_iter().map(|(_, key)| key).collect())
        })
        .await
    }
}

fn entry_path(folder: &Path, key: &str) -> PathBuf {
    folder.join(system::to_hex(digest(&SHA256, key.as_bytes()).as_ref())).with_extension(COMPLETE_EXTENSION)
}

fn write_entry(path: &Path, key: &str, body: &str) -> io::Result<()> {
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.write(true).create_new(true).open(path)?;
    file.write_all(format!("{key}\n{body}").as_bytes())?;
    file.sync_all()
}

/// Publishes a temporary file and returns the body now stored. Unlike a rename, a hard link never overwrites: the first
/// writer wins, and no reader sees a partial file.
fn link_entry(temp_path: &Path, folder: &Path, key: &str, body: String) -> io::Result<String> {
    for _ in 0..16 {
        let existing_body = match fs::hard_link(temp_path, entry_path(folder, key)) {
            Ok(()) => return sync_dir(folder).map(|()| body),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => read_entry(folder, key)?,
            Err(error) => return Err(error),
        };
        // `None` means the entry was just removed, so try linking again.
        if let Some(existing_body) = existing_body {
            return sync_dir(folder).map(|()| existing_body);
        }
    }
    Err(io::Error::other("too much contention: other processes keep storing and removing this key"))
}

fn read_entry(folder: &Path, key: &str) -> io::Result<Option<String>> {
    let path = entry_path(folder, key);
    let Some(text) = ignore_not_found(fs::read_to_string(&path))? else { return Ok(None) };
    let body = text.strip_prefix(key).and_then(|rest| rest.strip_prefix('\n'));
    body.map(|body| Some(body.to_owned())).ok_or_else(|| corrupt_entry_error(&path))
}

fn read_key(folder: &Path, path: &Path) -> io::Result<Option<String>> {
    let Some(file) = ignore_not_found(File::open(path))? else { return Ok(None) };
    let mut line = String::new();
    BufReader::new(file.take(256)).read_line(&mut line).map_err(|_| corrupt_entry_error(path))?;
    let key = line.strip_suffix('\n').filter(|key| entry_path(folder, key) == path);
    key.map(|key| Some(key.to_owned())).ok_or_else(|| corrupt_entry_error(path))
}

fn corrupt_entry_error(path: &Path) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("{} is not a valid pending send", path.display()))
}

fn ignore_not_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Syncs a directory's entries to disk. Does nothing outside Unix, where that is neither supported nor required.
fn sync_dir(folder: &Path) -> io::Result<()> {
    if cfg!(unix) { File::open(folder)?.sync_all() } else { Ok(()) }
}
