//! Backs up a database file, checks it, and puts a backup in its place.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use belfry_domain::UnixMs;
use rusqlite::{Connection, OpenFlags};

use crate::file::{DatabaseFile, path_with_suffix};
use crate::schema;

/// Returns the file that exists from a restore until a node has finished starting on the restored database.
#[must_use]
pub fn restore_marker(database: &Path) -> PathBuf {
    path_with_suffix(database, ".restored")
}

/// A database beside the real one, because a container may be able to write nowhere else. Dropping it deletes it.
struct Staged(PathBuf);

impl Staged {
    fn copy_of(database: &Path, path: PathBuf) -> io::Result<Self> {
        let conn =
            Connection::open_with_flags(database, OpenFlags::SQLITE_OPEN_READ_WRITE).map_err(io::Error::other)?;
        write_private(&path, &mut io::empty())?;
        let staged = Self(path);
        conn.execute("VACUUM INTO ?1", [staged.0.to_string_lossy()]).map_err(io::Error::other)?;
        Ok(staged)
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        for suffix in ["", "-wal", "-shm", "-journal"] {
            fs::remove_file(path_with_suffix(&self.0, suffix)).ok();
        }
    }
}

/// Writes a new file that only its owner can read, and syncs it.
///
/// # Errors
/// The file exists or cannot be written. No partial file is left.
pub fn write_private(path: &Path, content: &mut dyn Read) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    io::copy(content, &mut file).and_then(|_| file.sync_all()).inspect_err(|_| drop(fs::remove_file(path)))
}

/// A consistent copy of a database.
pub struct Backup {
    /// It has no name.
    pub file: File,
    /// The result of [`check_integrity`]. A damaged copy is kept, because it may be the only one.
    pub integrity: io::Result<()>,
}

/// Copies the database. A server may be running.
///
/// # Errors
/// The database cannot be read, or its disk has no room for the copy.
pub fn back_up(database: &Path, now: UnixMs) -> io::Result<Backup> {
    let staged = Staged::copy_of(database, path_with_suffix(database, &format!(".unfinished-backup-{}", now.0)))?;
    let integrity = check_integrity(&staged.0);
    Ok(Backup { file: File::open(&staged.0)?, integrity })
}

/// Reads every page of the database. A server may be running.
///
/// # Errors
/// The first damage that was found, or why the file cannot be read.
pub fn check_integrity(database: &Path) -> io::Result<()> {
    let conn = Connection::open_with_flags(database, OpenFlags::SQLITE_OPEN_READ_WRITE).map_err(io::Error::other)?;
    let result: String = conn.query_row("PRAGMA quick_check(1)", [], |row| row.get(0)).map_err(io::Error::other)?;
    if result == "ok" { Ok(()) } else { Err(io::Error::other(result.replace('\n', " "))) }
}

/// The copies beside a database: the backup from before its format was raised, the databases that restores replaced, and
/// what a killed backup or restore has left.
#[derive(Clone)]
pub struct OldStores {
    database: PathBuf,
    pub upgrade_backup: PathBuf,
}

impl OldStores {
    pub(crate) fn of(database: &Path) -> Self {
        Self { database: database.to_owned(), upgrade_backup: path_with_suffix(database, ".before-upgrade") }
    }

    /// Replaces any earlier backup, also one that a killed node left unfinished.
    ///
    /// # Errors
    /// The copy cannot be written, or would leave the database too little room to grow.
    pub fn write_upgrade_backup(&self) -> io::Result<()> {
        let partial = path_with_suffix(&self.upgrade_backup, "-partial");
        drop([Staged(partial.clone()), Staged(self.upgrade_backup.clone())]);
        let disk = rustix::fs::statvfs(&self.database)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) / 2 < self.database.metadata()?.len() {
            return Err(io::Error::other("it would take more than half of the disk's free space"));
        }
        let staged = Staged::copy_of(&self.database, partial)?;
        File::open(&staged.0)?.sync_all()?;
        fs::rename(&staged.0, &self.upgrade_backup)?;
        open_folder(&self.database)?.sync_all()
    }

    /// Deletes the copies that were made before `cutoff`, or else all of them, and returns their paths.
    ///
    /// # Errors
    /// A copy cannot be deleted.
    pub fn delete(&self, cutoff: Option<UnixMs>) -> io::Result<Vec<PathBuf>> {
        let database = std::path::absolute(&self.database)?;
        let mut deleted = Vec::new();
        for entry in fs::read_dir(database.with_file_name(""))? {
            let path = entry?.path();
            let name = path.to_string_lossy();
            let is_copy = name.strip_prefix(&*database.to_string_lossy()).is_some_and(is_copy_suffix) && path.is_file();
            if is_copy && (cutoff.is_none() || Some(path.metadata()?.modified()?) < cutoff.map(system_time)) {
                fs::remove_file(&path)?;
                open_folder(&path)?.sync_all()?;
                deleted.push(path);
            }
        }
        Ok(deleted)
    }
}

/// Matches only the names that Belfry gives, because an operator's own backup may have a similar one.
fn is_copy_suffix(suffix: &str) -> bool {
    let suffix = ["-wal", "-shm", "-journal"].iter().find_map(|end| suffix.strip_suffix(end)).unwrap_or(suffix);
    let time = [".replaced-", ".restoring-", ".unfinished-backup-"].iter().find_map(|start| suffix.strip_prefix(start));
    [".before-upgrade", ".before-upgrade-partial"].contains(&suffix)
        || time.is_some_and(|time| time.trim_end_matches("-rebuilt").parse::<u64>().is_ok())
}

fn system_time(time: UnixMs) -> SystemTime {
    SystemTime::UNIX_EPOCH + time.since(UnixMs(0))
}

fn open_folder(file: &Path) -> io::Result<File> {
    File::open(std::path::absolute(file)?.with_file_name("."))
}

/// Replaces the database with a backup file, or with standard input. Returns where the old database now is, if there
/// was one.
///
/// # Errors
/// A server has the database open, or the backup is unusable. The database is then unchanged.
pub fn restore(database: &Path, backup: Option<&Path>, now: UnixMs) -> io::Result<Option<PathBuf>> {
    let replaced = database.try_exists()?.then(|| path_with_suffix(database, &format!(".replaced-{}", now.0)));
    let _lock = DatabaseFile::lock(database).map_err(io::Error::other)?;
    let staged = Staged(path_with_suffix(database, &format!(".restoring-{}", now.0)));
    match backup {
        Some(backup) => {
            write_private(&staged.0, &mut File::open(backup)?)?;
            // In the folder of a server that was killed, the last writes are only here.
            let wal = path_with_suffix(backup, "-wal");
            if wal.try_exists()? {
                write_private(&path_with_suffix(&staged.0, "-wal"), &mut File::open(wal)?)?;
            }
        }
        None => write_private(&staged.0, &mut io::stdin())?,
    }
    prepare_for_restore(&staged.0)?;
    let folder = open_folder(database)?;
    // The marker is durable first, so that no node starts on the backup without it.
    File::create(restore_marker(database))?;
    folder.sync_all()?;
    if let Some(replaced) = &replaced {
        for suffix in ["-wal", "-shm", ""] {
            let file = path_with_suffix(database, suffix);
            if file.try_exists()? {
                // The copy expires by this time.
                File::open(&file)?.set_modified(system_time(now))?;
                fs::rename(file, path_with_suffix(replaced, suffix))?;
            }
        }
    }
    fs::rename(&staged.0, database)?;
    folder.sync_all()?;
    Ok(replaced)
}

/// Checks the copy of a backup, rebuilds its indexes if that repairs it, and moves the WAL's writes into the file.
fn prepare_for_restore(path: &Path) -> io::Result<()> {
    if path.metadata()?.len() == 0 {
        return Err(io::Error::other("the backup is empty"));
    }
    let conn = Connection::open(path).map_err(io::Error::other)?;
    schema::prepare_file(&conn, "the backup").map_err(io::Error::other)?;
    conn.close().map_err(|(_, error)| io::Error::other(error))?;
    check_integrity(path).or_else(|damage| {
        rebuild_indexes(path).map_err(|error| {
            io::Error::other(format!("the backup is damaged: {damage}; rebuilding its indexes failed: {error}"))
        })
    })
}

/// `REINDEX` and `DROP INDEX` read the old pages, so the indexes are removed from the schema, and left out of a copy.
fn rebuild_indexes(path: &Path) -> io::Result<()> {
    let forget_indexes = || {
        let conn = Connection::open(path)?;
        let indexes = "FROM sqlite_schema WHERE type = 'index' AND sql IS NOT NULL";
        let definitions: String =
            conn.query_row(&format!("SELECT group_concat(sql, ';') {indexes}"), [], |row| row.get(0))?;
        conn.execute_batch(&format!("PRAGMA writable_schema = ON; DELETE {indexes}"))?;
        Ok::<_, rusqlite::Error>(definitions)
    };
    let definitions = forget_indexes().map_err(io::Error::other)?;
    let rebuilt = Staged::copy_of(path, path_with_suffix(path, "-rebuilt"))?;
    // `REINDEX` covers those that belong to a table's constraints.
    let create_indexes = |conn: Connection| conn.execute_batch(&format!("REINDEX; {definitions}"));
    Connection::open(&rebuilt.0).and_then(create_indexes).map_err(io::Error::other)?;
    check_integrity(&rebuilt.0)?;
    File::open(&rebuilt.0)?.sync_all()?;
    fs::rename(&rebuilt.0, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_killed_backup_or_restore_has_left_is_deleted_with_the_old_stores() {
        let dir = tempfile::tempdir().unwrap();
        let database = dir.path().join("belfry.db");
        let left = [".unfinished-backup-17", ".restoring-17", ".restoring-17-wal", ".restoring-17-rebuilt"];
        let kept = ["", "-wal", ".backup-20270110", ".restoring-notes"];
        for suffix in [left, kept].concat() {
            fs::write(path_with_suffix(&database, suffix), "").unwrap();
        }
        OldStores::of(&database).delete(None).unwrap();
        let exists = |suffix| path_with_suffix(&database, suffix).exists();
        assert_eq!([left.map(exists), kept.map(exists)], [[false; 4], [true; 4]]);
    }
}
