//! The in-memory store, run inline on the calling task. Used by `serve --ephemeral` and by the simulation, which opens
//! thousands of stores and must control every await point.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use belfry_core::ports::clock::Clock;
use belfry_core::store_rules::due::DueSignal;
use belfry_domain::UnixMs;
use parking_lot::{Mutex, MutexGuard};

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::read::ReadQueries;

/// Guards the database with a mutex that is never held across an await.
pub struct InlineExecutor {
    db: Mutex<SqliteCore>,
    pub clock: Arc<dyn Clock>,
    pub due_signal: DueSignal,
    pub operation_count: AtomicU64,
}

impl InlineExecutor {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        match SqliteCore::in_memory(clock.now()) {
            Ok(db) => {
                Self { db: Mutex::new(db), clock, due_signal: DueSignal::default(), operation_count: AtomicU64::new(0) }
            }
            // Not expected to happen: the tables are created from a constant schema.
            Err(error) => panic!("cannot create the in-memory store: {error}"),
        }
    }

    /// If a panic left a transaction open, the next one rolls it back.
    fn begin_operation(&self) -> MutexGuard<'_, SqliteCore> {
        self.operation_count.fetch_add(1, Ordering::Relaxed);
        self.db.lock()
    }

    pub fn write<T>(&self, operation: impl FnOnce(&mut SqliteCore, UnixMs) -> Result<T>) -> StoreResult<T> {
        let now = self.clock.now();
        let mut db = self.begin_operation();
        db.begin()?;
        let result = operation(&mut db, now);
        if result.is_err() {
            db.rollback();
            return Ok(result?);
        }
        let wake_urgency = db.commit()?;
        drop(db);
        if let Some(urgency) = wake_urgency {
            self.due_signal.raise(urgency);
        }
        Ok(result?)
    }

    pub fn with_connection<T>(&self, operation: impl FnOnce(&rusqlite::Connection) -> T) -> T {
        let mut db = self.begin_operation();
        db.reset_transaction_state();
        operation(&db.conn)
    }

    pub fn read<T>(&self, operation: impl FnOnce(ReadQueries<'_>, UnixMs) -> Result<T>) -> StoreResult<T> {
        let now = self.clock.now();
        Ok(operation(self.begin_operation().reads(), now)?)
    }
}
