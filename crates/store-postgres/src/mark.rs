//! The mark that says how far the database has got.

use std::sync::atomic::Ordering;

use belfry_core::history_mark::DatabaseMark;
use belfry_core::ports::StoreError;
use belfry_domain::UnixMs;
use parking_lot::MutexGuard;
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;

use crate::error::{self, Error};
use crate::pool::Param;
use crate::store::PostgresHistory;

/// Without the limit, the planner expects so many rows that it spends 30 ms on compiling the statement.
const READ: &str = "
    SELECT database_id, coalesce(at, 0), server, belfry_server(belfry_identity.tableoid), belfry_was_standby()
    FROM belfry_check_identity($1), belfry_identity LEFT JOIN belfry_mark ON true LIMIT 1";
/// The commit waits for the disk whatever the server's default, or a crash would leave the mark behind its copy.
const WRITE: &str = "
    INSERT INTO belfry_mark (at, server) SELECT $2, $3 FROM belfry_check_identity($1), belfry_identity
    WHERE belfry_server(belfry_identity.tableoid) = $3
    ON CONFLICT (is_only_row) DO UPDATE SET at = $2, server = $3 WHERE belfry_mark.at = $4
    RETURNING CASE current_setting('synchronous_commit') WHEN 'off'
        THEN set_config('synchronous_commit', 'on', true) END";

fn decode(row: Option<&Row>) -> error::Result<DatabaseMark> {
    let row = row.ok_or(Error::IdentityChanged)?;
    Ok(DatabaseMark {
        database: row.try_get(0)?,
        at: UnixMs(row.try_get(1)?),
        written_by: row.try_get(2)?,
        server: row.try_get(3)?,
        is_promoted_standby: row.try_get(4)?,
    })
}

impl PostgresHistory {
    /// # Errors
    /// The database is unavailable.
    pub async fn read_mark(&self) -> Result<DatabaseMark, StoreError> {
        let rows = self.query_without_transaction(READ, &[]).await;
        if rows.as_ref().is_err_and(|error| {
            error.has_code(&SqlState::UNDEFINED_TABLE) || error.has_code(&SqlState::UNDEFINED_FUNCTION)
        }) {
            // The database went back to before a migration.
            self.is_migrated.store(false, Ordering::Release);
        }
        Ok(decode(rows?.first())?)
    }

    /// Advances the mark, and returns `false` if it or the server has changed since `previous` was read.
    ///
    /// # Errors
    /// The database is unavailable.
    pub async fn write_mark(&self, previous: &DatabaseMark, at: UnixMs) -> Result<bool, StoreError> {
        let params: [Param<'_>; 3] =
            [(&at.0, Type::INT8), (&previous.server, Type::TEXT), (&previous.at.0, Type::INT8)];
        Ok(!self.query_without_transaction(WRITE, &params).await?.is_empty())
    }

    /// Makes the record store's calls fail on any other server.
    pub fn bind_server(&self, server: &str) {
        *self.lock_bound_server() = Some(server.to_owned());
    }

    pub(crate) fn lock_bound_server(&self) -> MutexGuard<'_, Option<String>> {
        self.bound_server.lock()
    }
}
