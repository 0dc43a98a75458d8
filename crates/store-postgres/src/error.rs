//! Errors, and their conversion to messages that contain no stored data or credentials.

use std::error::Error as _;

use belfry_core::ports::StoreError;
use tokio_postgres::error::SqlState;

/// The SQLSTATE classes whose messages are safe to show, because they describe only the server, the connection or the
/// schema. Other classes may quote a stored value.
const SAFE_SQLSTATE_CLASSES: [&str; 11] = ["08", "0A", "25", "28", "3D", "3F", "40", "42", "53", "55", "57"];

pub const OLDER_SCHEMA_MESSAGE: &str = "Postgres has an older history schema, which `belfry serve` upgrades";

pub(crate) type Result<T> = std::result::Result<T, Error>;

pub(crate) enum Error {
    Driver(tokio_postgres::Error),
    /// A timeout, with the operation that timed out.
    Timeout(&'static str),
    /// A value that could not be decoded or encoded, with a description of its kind.
    Corrupt(&'static str),
    /// Stored JSON that cannot be decoded.
    Decode(StoreError),
    /// The database has this schema version, which is too new for this build.
    NewerSchema(i32),
    /// Only a node upgrades the schema.
    OlderSchema,
    /// The database is no longer the one that the store was bound to.
    IdentityChanged,
    ReadOnly,
    /// Only a primary that has been replaced answers.
    OldPrimary,
    DiskFull,
}

impl Error {
    pub fn has_code(&self, code: &SqlState) -> bool {
        matches!(self, Self::Driver(error) if error.code() == Some(code))
    }
}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Driver(error)
    }
}

impl From<Error> for StoreError {
    fn from(error: Error) -> Self {
        match error {
            Error::Driver(error) => Self::Unavailable(format!("Postgres: {}", describe_driver_error(&error)).into()),
            Error::Timeout(what) => Self::Unavailable(format!("Postgres: timed out waiting for {what}").into()),
            Error::Corrupt(what) => Self::Corrupt(format!("{what} in Postgres").into()),
            Error::Decode(error) => error,
            Error::ReadOnly => {
                Self::Unavailable("Postgres is read-only; check that history.url names the primary".into())
            }
            Error::OldPrimary => Self::Unavailable(
                "Postgres: only a former primary answers, and it lacks what was written since the failover; see \
                 docs/history.md#failover"
                    .into(),
            ),
            Error::DiskFull => Self::Unavailable("Postgres refuses writes because its disk is full".into()),
            Error::IdentityChanged => {
                Self::Unavailable("Postgres: the database was replaced, or another installation took it over".into())
            }
            Error::OlderSchema => Self::Unavailable(OLDER_SCHEMA_MESSAGE.into()),
            Error::NewerSchema(version) => Self::Unavailable(
                format!("Postgres: the history schema has version {version}, which needs a newer version of Belfry")
                    .into(),
            ),
        }
    }
}

/// Describes a driver error. Leaves out the server's detail fields, which quote rows.
fn describe_driver_error(error: &tokio_postgres::Error) -> String {
    let Some(db_error) = error.as_db_error() else {
        return error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"));
    };
    let code = db_error.code().code();
    if *db_error.code() == SqlState::INSUFFICIENT_PRIVILEGE && db_error.message().contains("schema") {
        format!("{}; make the user the database's owner, or GRANT CREATE ON SCHEMA to it", db_error.message())
    } else if SAFE_SQLSTATE_CLASSES.iter().any(|class| code.starts_with(class)) {
        format!("{} (SQLSTATE {code})", db_error.message())
    } else {
        format!("a statement failed with SQLSTATE {code}; see the server's log")
    }
}
