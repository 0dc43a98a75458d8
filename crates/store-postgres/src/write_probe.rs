//! Detects a database that answers reads but refuses writes.

use std::sync::atomic::{AtomicBool, Ordering};

use tokio_postgres::error::SqlState;

use crate::error::{Error, Result};
use crate::pool::Priority;
use crate::store::PostgresHistory;
use crate::timeline::NewestTimeline;

/// Allocates about 300 kB and releases it. A small write proves nothing, because it may fit in an existing page.
const ALLOCATE_SPACE: &str = "
    SAVEPOINT probe;
    CREATE UNLOGGED TABLE belfry_space_probe AS SELECT repeat('x', 1000) FROM generate_series(1, 256);
    ROLLBACK TO probe";

/// What the statements of all pools have shown since the last probe.
#[derive(Default)]
pub(crate) struct WriteHealth {
    was_read_only: AtomicBool,
    was_full: AtomicBool,
    /// Space is tested only at first and after a refusal, because each test leaves dead rows in the catalog.
    is_space_tested: AtomicBool,
    pub newest_timeline: NewestTimeline,
}

impl WriteHealth {
    pub fn observe(&self, error: &Error) {
        if error.has_code(&SqlState::READ_ONLY_SQL_TRANSACTION) {
            self.was_read_only.store(true, Ordering::Relaxed);
        } else if error.has_code(&SqlState::DISK_FULL) {
            self.was_full.store(true, Ordering::Relaxed);
        }
    }
}

impl PostgresHistory {
    pub(crate) async fn ensure_writable(&self) -> Result<()> {
        let health = &self.pool.write_health;
        let transaction = self.begin(Priority::Request).await?;
        let row = transaction.query_one("SELECT current_setting('transaction_read_only') = 'on'", &[]).await?;
        if health.was_read_only.swap(false, Ordering::Relaxed) || row.try_get::<_, bool>(0)? {
            self.pool.close_idle();
            return Err(Error::ReadOnly);
        }
        // A full disk shows in `was_full`. Other failures, such as a missing privilege, say nothing about space.
        if health.is_space_tested.swap(true, Ordering::Relaxed)
            || transaction.execute_script(ALLOCATE_SPACE).await.is_ok()
        {
            transaction.commit().await?;
        }
        if health.was_full.swap(false, Ordering::Relaxed) {
            health.is_space_tested.store(false, Ordering::Relaxed);
            return Err(Error::DiskFull);
        }
        Ok(())
    }
}
