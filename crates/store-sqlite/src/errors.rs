//! Maps SQLite errors to store errors that callers can act on. Messages never include row values.

use belfry_core::ports::{Corruption, StoreError, Unavailability};
use rusqlite::{Error, ErrorCode};

/// The result of a store trait method.
pub type StoreResult<T> = Result<T, StoreError>;

/// A [`StoreError`] inside this crate. It is a separate type so that `?` can convert SQLite's errors.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DbError {
    #[error("the store is unavailable: {0}")]
    Unavailable(Unavailability),
    /// The file system refused a write, usually for lack of space.
    #[error("the store is unavailable: {0}")]
    WriteRefused(Unavailability),
    #[error("the store contains unreadable data: {0}")]
    Corrupt(Corruption),
    /// SQLite has found the file itself malformed.
    #[error("the store contains unreadable data: {DAMAGED_FILE}")]
    Damaged,
}

const DAMAGED_FILE: &str = "the database file is damaged; see docs/restore.md";

impl From<StoreError> for DbError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Unavailable(cause) => Self::Unavailable(cause),
            StoreError::Corrupt(what) => Self::Corrupt(what),
        }
    }
}

impl From<DbError> for StoreError {
    fn from(error: DbError) -> Self {
        match error {
            DbError::Unavailable(cause) | DbError::WriteRefused(cause) => Self::Unavailable(cause),
            DbError::Corrupt(what) => Self::Corrupt(what),
            DbError::Damaged => Self::Corrupt(DAMAGED_FILE.into()),
        }
    }
}

impl From<Error> for DbError {
    fn from(error: Error) -> Self {
        match error {
            Error::SqliteFailure(failure, _) => match failure.code {
                ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase => Self::Damaged,
                ErrorCode::DiskFull => Self::WriteRefused("the disk is full".into()),
                // SQLite reports an exceeded quota or file size limit as an I/O error.
                ErrorCode::SystemIoFailure => {
                    let advice = "check the disk, its quota and the limit on file sizes";
                    Self::WriteRefused(format!("SQLite I/O error {}; {advice}", failure.extended_code).into())
                }
                code => Self::Unavailable(format!("SQLite: {code:?} ({})", failure.extended_code).into()),
            },
            Error::FromSqlConversionFailure(column, ..) => Self::Corrupt(format!("column {column} of a row").into()),
            Error::InvalidColumnType(_, column, _) => {
                Self::Corrupt(format!("column {column:?} of a row").replace('"', "").into())
            }
            // Any other error means a statement was misused: a bug, and nothing was written.
            other => Self::Unavailable(format!("SQLite: {}", variant_name(&other)).into()),
        }
    }
}

fn variant_name(error: &Error) -> String {
    let debug_output = format!("{error:?}");
    debug_output.chars().take_while(|c| c.is_alphanumeric()).collect()
}

/// Maps a failure to serialize a body as JSON.
pub fn json_serialize_error(error: serde_json::Error) -> DbError {
    DbError::Unavailable(format!("cannot serialize a record: {:?}", error.classify()).into())
}
