//! Chooses where an operation runs: on the threads of a database file, or on the calling task.

use belfry_core::store_rules::due::DueSignal;
use belfry_domain::UnixMs;

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::inline::InlineExecutor;
use crate::read::ReadQueries;
use crate::threaded::ThreadedExecutor;
use crate::writer::AckMode;

/// Runs operations on the database, passing them the store's current time.
///
/// An enum rather than a type parameter of the store, which would be compiled again in every crate that opens one.
pub enum Executor {
    Threaded(ThreadedExecutor),
    Inline(Box<InlineExecutor>),
}

impl Executor {
    /// Runs an operation in a transaction, possibly more than once; only the last run takes effect.
    pub async fn write<T, F>(&self, ack_mode: AckMode, operation: F) -> StoreResult<T>
    where
        T: Send + 'static,
        F: Fn(&mut SqliteCore, UnixMs) -> Result<T> + Send + 'static,
    {
        match self {
            Self::Threaded(executor) => executor.write(ack_mode, operation).await,
            Self::Inline(executor) => executor.write(operation),
        }
    }

    /// Runs a query on a consistent snapshot that includes every write made before the call.
    pub async fn read<T, F>(&self, operation: F) -> StoreResult<T>
    where
        T: Send + 'static,
        F: FnOnce(ReadQueries<'_>, UnixMs) -> Result<T> + Send + 'static,
    {
        match self {
            Self::Threaded(executor) => executor.read(operation).await,
            Self::Inline(executor) => executor.read(operation),
        }
    }

    /// Fails if any operation has found the file damaged. If the file system has refused a write since the last check,
    /// also checks that one of a realistic size succeeds.
    pub async fn check_file(&self) -> StoreResult<()> {
        match self {
            Self::Threaded(executor) => executor.check_file().await,
            Self::Inline(_) => Ok(()),
        }
    }

    pub fn due_signal(&self) -> &DueSignal {
        match self {
            Self::Threaded(executor) => &executor.due_signal,
            Self::Inline(executor) => &executor.due_signal,
        }
    }

    pub fn now(&self) -> UnixMs {
        match self {
            Self::Threaded(executor) => executor.clock.now(),
            Self::Inline(executor) => executor.clock.now(),
        }
    }
}
