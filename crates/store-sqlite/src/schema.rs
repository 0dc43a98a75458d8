//! Schema creation and connection setup. The layout follows these rules:
//!
//! - Large tables are in time order, keyed by an increasing integer. A delivery's key combines its notification's key
//!   and its index within the notification, so a record is one key range and needs no index.
//! - Derived ids are random, so each appears in one narrow unique index and nowhere else.
//! - Frequent queries have partial indexes holding only the rows that can match; no statement scans finished rows that
//!   are awaiting expiry.

use std::path::Path;

use crate::errors::DbError;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode};
use thiserror::Error;

use crate::tables::{COMPATIBLE_INDEXES, COMPATIBLE_TABLES, FULL_SCHEMA};

/// Version of the layout in [`super::tables`]. An older Belfry rejects a newer file.
pub const VERSION: i64 = 15;
/// The same tables, once a [marker](belfry_core::ports::markers) has been set.
pub const VERSION_WITH_MARKERS: i64 = 16;

/// `BELF`: distinguishes Belfry's files from other programs' SQLite files.
pub const APPLICATION_ID: i64 = 0x4245_4c46;

/// Number of delivery keys reserved for each notification (2¹²; the API allows 50 deliveries).
pub const DELIVERY_KEYS_PER_NOTIFICATION: i64 = 4096;

/// Why a database file cannot be opened.
#[derive(Debug, Error)]
pub enum OpenError {
    #[error("another Belfry process has {0} open: stop it, or give this one its own [store.sqlite] path")]
    InUse(String),
    #[error(
        "{path} was written by a newer version of Belfry (layout {found}; this version supports layout {supported})"
    )]
    Newer { path: String, found: i64, supported: i64 },
    #[error("{path} has layout {found}, which no release of Belfry wrote; the first one wrote layout {VERSION}")]
    Unreleased { path: String, found: i64 },
    #[error("{0} is another program's database")]
    Foreign(String),
    #[error("{0} is empty: restore the database, or move this file aside to start with a new one")]
    Empty(String),
    #[error(
        "{0} is malformed; see docs/restore.md. If you copied it over another database, that one's -wal file has damaged \
         it, so put it in place again with `belfry store restore`"
    )]
    Damaged(String),
    #[error("cannot open {path}: {reason}")]
    Io { path: String, reason: String },
}

/// Settings that must precede the first table; changing them later would require rewriting the whole file.
const INITIAL_PRAGMAS: &str = "PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = WAL;";

/// Enables stable query plans and sizes the statement cache. Call it on every connection before its first statement.
/// Otherwise SQLite replans a statement whenever a parameter changes, instead of using the one plan that is tested.
///
/// # Errors
/// Any SQLite error.
pub fn stabilize_query_plans(conn: &Connection, cache_size: usize) -> rusqlite::Result<()> {
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
    conn.set_prepared_statement_cache_capacity(cache_size);
    Ok(())
}

/// Creates the tables in an empty database.
///
/// # Errors
/// Any SQLite error.
pub fn create_tables(conn: &Connection) -> rusqlite::Result<()> {
    let version_pragmas = format!("PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = {VERSION};");
    let tables = [FULL_SCHEMA, COMPATIBLE_TABLES].concat().concat();
    conn.execute_batch(&format!("BEGIN IMMEDIATE; {tables} {COMPATIBLE_INDEXES} {version_pragmas} COMMIT;"))
}

/// Creates a database in an empty file. The file is self-contained afterwards and may be moved.
///
/// # Errors
/// [`OpenError::Io`] with SQLite's message.
pub fn create_file(path: &Path) -> Result<(), OpenError> {
    let io_error =
        |error: rusqlite::Error| OpenError::Io { path: path.display().to_string(), reason: error.to_string() };
    let conn = Connection::open(path).map_err(io_error)?;
    conn.execute_batch(INITIAL_PRAGMAS).map_err(io_error)?;
    create_tables(&conn).map_err(io_error)?;
    conn.close().map_err(|(_, error)| io_error(error))
}

/// Validates a database file, adds the tables that it lacks, and configures the write connection. `path` is used in errors.
///
/// # Errors
/// [`OpenError`] if this version may not write to the file.
pub fn prepare_file(conn: &Connection, path: &str) -> Result<(), OpenError> {
    let io_error = |error: rusqlite::Error| match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseCorrupt) => OpenError::Damaged(path.into()),
        _ => OpenError::Io { path: path.into(), reason: error.to_string() },
    };
    let stored_version: i64 = conn.pragma_query_value(None, "user_version", |row| row.get(0)).map_err(io_error)?;
    let application_id: i64 = conn.pragma_query_value(None, "application_id", |row| row.get(0)).map_err(io_error)?;
    let schema_object_count: i64 =
        conn.query_row("SELECT count(*) FROM sqlite_schema", [], |row| row.get(0)).map_err(io_error)?;
    if schema_object_count == 0 && stored_version == 0 && application_id == 0 {
        return Err(OpenError::Empty(path.into()));
    }
    if application_id != APPLICATION_ID {
        return Err(OpenError::Foreign(path.into()));
    }
    if stored_version > VERSION_WITH_MARKERS {
        return Err(OpenError::Newer { path: path.into(), found: stored_version, supported: VERSION_WITH_MARKERS });
    }
    if stored_version < VERSION {
        return Err(OpenError::Unreleased { path: path.into(), found: stored_version });
    }
    let compatible_tables = COMPATIBLE_TABLES.concat();
    conn.execute_batch(&format!("BEGIN; {compatible_tables} {COMPATIBLE_INDEXES} COMMIT;")).map_err(io_error)?;
    configure_writer(conn).map_err(io_error)
}

/// Configures a write connection.
///
/// # Errors
/// Any SQLite error.
pub fn configure_writer(conn: &Connection) -> rusqlite::Result<()> {
    // With `synchronous = NORMAL` a commit only writes to the WAL. The syncer thread flushes it to disk; replies wait
    // for that, but the writer thread does not. A larger checkpoint interval lets hot pages be rewritten many times in
    // the WAL and only once in the database.
    conn.execute_batch(
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA wal_autocheckpoint = 4000;
         PRAGMA journal_size_limit = 67108864; PRAGMA cache_size = -16384; PRAGMA temp_store = MEMORY;
         PRAGMA busy_timeout = 2000;",
    )
}

/// Checks that the database is Belfry's and has the current layout version.
///
/// # Errors
/// [`DbError::Unavailable`] if not.
pub fn verify_identity_and_version(conn: &Connection) -> Result<(), DbError> {
    let application_id: i64 = conn.pragma_query_value(None, "application_id", |row| row.get(0))?;
    let version: i64 = conn.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if application_id != APPLICATION_ID || !(VERSION..=VERSION_WITH_MARKERS).contains(&version) {
        return Err(DbError::Unavailable("the database file was replaced".into()));
    }
    Ok(())
}

/// Configures a read-only connection.
///
/// # Errors
/// Any SQLite error.
pub fn prepare_reader(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute_batch(
        "PRAGMA query_only = ON; PRAGMA cache_size = -4096; PRAGMA temp_store = MEMORY; PRAGMA busy_timeout = 2000;",
    )?;
    stabilize_query_plans(conn, 64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sql_literals_match_the_delivery_keys_per_notification() {
        assert!(super::super::sql::DELIVERIES_OF_NOTIFICATION.contains(&DELIVERY_KEYS_PER_NOTIFICATION.to_string()));
        assert!(FULL_SCHEMA.concat().contains(&format!("* {DELIVERY_KEYS_PER_NOTIFICATION} +")));
    }
}
