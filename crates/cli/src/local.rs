//! Files that a running server saves next to its store for commands on the same machine: its address and the first API
//! key. Both are readable only by the owner.

use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::Context;

const API_KEY_FILE: &str = "api-key";
const SERVER_URL_FILE: &str = "server";

/// The directory that contains the store.
#[derive(Clone, Debug)]
pub struct LocalDir(PathBuf);

impl LocalDir {
    #[must_use]
    pub fn of_store(sqlite_path: &Path) -> Self {
        let folder = sqlite_path.parent().filter(|folder| !folder.as_os_str().is_empty());
        Self(folder.unwrap_or(Path::new(".")).to_owned())
    }

    #[must_use]
    pub fn key_path(&self) -> PathBuf {
        self.0.join(API_KEY_FILE)
    }

    /// Returns the key saved by the server's first start, if any.
    #[must_use]
    pub fn read_key(&self) -> Option<String> {
        read_trimmed(&self.key_path())
    }

    /// Returns the URL of the server that started most recently.
    #[must_use]
    pub fn read_server_url(&self) -> Option<String> {
        read_trimmed(&self.0.join(SERVER_URL_FILE))
    }

    /// Keeps an earlier key under a numbered name, because it may be the only way into another store.
    ///
    /// # Errors
    /// The folder or the file cannot be written.
    pub fn save_key(&self, key: &str) -> anyhow::Result<()> {
        if let Some(earlier_key) = self.read_key() {
            let mut names = (1..=u32::MAX).map(|number| format!("{API_KEY_FILE}.{number}"));
            let unused_name = names.find(|name| !self.0.join(name).exists()).context("too many earlier keys")?;
            self.write_atomically(&unused_name, &earlier_key)?;
        }
        self.write_atomically(API_KEY_FILE, key)
    }

    /// # Errors
    /// The folder or the file cannot be written.
    pub fn save_server_url(&self, url: &str) -> anyhow::Result<()> {
        self.write_atomically(SERVER_URL_FILE, url)
    }

    /// Removes the saved URL only if it is still `url`: another node on this machine may have saved its own since.
    ///
    /// # Errors
    /// The file cannot be removed.
    pub fn remove_server_url(&self, url: &str) -> std::io::Result<()> {
        if self.read_server_url().as_deref() != Some(url) {
            return Ok(());
        }
        std::fs::remove_file(self.0.join(SERVER_URL_FILE))
    }

    /// Writes to a temporary file and renames it, so that a reader never sees a partial file.
    fn write_atomically(&self, file_name: &str, text: &str) -> anyhow::Result<()> {
        let path = self.0.join(file_name);
        // Include the process id, because other servers may be starting here at the same time.
        let temp_path = self.0.join(format!("{file_name}.{}.new", std::process::id()));
        let try_write = || -> std::io::Result<()> {
            std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
            let mut file =
                std::fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temp_path)?;
            // The mode above applies only to a newly created file.
            file.set_permissions(std::fs::Permissions::from_mode(0o600))?;
            writeln!(file, "{text}")?;
            file.sync_all()?;
            std::fs::rename(&temp_path, &path)
        };
        try_write().with_context(|| format!("cannot write {}", path.display()))
    }
}

fn read_trimmed(path: &Path) -> Option<String> {
    let text = belfry_core::text::file::read(path, belfry_core::text::file::MAX_SMALL_FILE_BYTES).ok()?;
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_keys_are_kept() {
        let parent = tempfile::tempdir().unwrap();
        let keys = ["first", "second", "third"];
        for key in keys {
            LocalDir(parent.path().to_owned()).save_key(key).unwrap();
        }
        assert_eq!(
            ["api-key.1", "api-key.2", "api-key"].map(|name| read_trimmed(&parent.path().join(name)).unwrap()),
            keys
        );
    }

    #[test]
    fn saved_files_are_readable_only_by_the_owner() {
        let parent = tempfile::tempdir().unwrap();
        let dir = LocalDir(parent.path().join("store"));
        assert_eq!(dir.read_key(), None);
        dir.save_key("blf_live_secret").unwrap();
        dir.save_server_url("http://127.0.0.1:1").unwrap();
        dir.save_server_url("http://127.0.0.1:2").unwrap();
        assert_eq!(dir.read_key().as_deref(), Some("blf_live_secret"));
        dir.remove_server_url("http://127.0.0.1:1").unwrap();
        assert_eq!(
            dir.read_server_url().as_deref(),
            Some("http://127.0.0.1:2"),
            "another server's URL must not be removed"
        );
        dir.remove_server_url("http://127.0.0.1:2").unwrap();
        assert_eq!(dir.read_server_url(), None);
        let file_mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((file_mode(&dir.0), file_mode(&dir.key_path())), (0o700, 0o600));
    }
}
