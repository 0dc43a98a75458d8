//! Scans and rewrites records as bytes, for key rotation.

use belfry_core::ports::StoreError;
use belfry_core::ports::raw::{RawEntry, ScanCursor, ScanPage};
use tokio_postgres::types::Type;

use super::PostgresRecords;
use crate::error::Error;
use crate::pool::{Param, Priority};

// A cursor holds only the first 8 bytes of a key, so a page includes every key that starts like its last.
const SCAN: &str = r"
    SELECT key, substr(body, 1, 16) FROM belfry_items
    WHERE key >= $1 AND key <= coalesce(
        (SELECT substr(key, 1, 8) FROM belfry_items WHERE key >= $1 ORDER BY key OFFSET $2 LIMIT 1),
        '\xffffffffffffffff') || '\xffffffff'::bytea
    ORDER BY key";
const LOCK: &str = "SELECT belfry_lock_items(ARRAY[$1])";
const REPLACE: &str = "UPDATE belfry_items SET body = $3 WHERE key = $1 AND substr(body, 1, 16) = $2";
const DELETE: &str = "DELETE FROM belfry_items WHERE key = $1 AND substr(body, 1, 16) = $2";

impl PostgresRecords {
    /// See [`InstallationStore::scan`](belfry_core::ports::installation::InstallationStore::scan).
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn scan(&self, cursor: ScanCursor, limit: u16) -> Result<ScanPage, StoreError> {
        let start = cursor.position.to_be_bytes().to_vec();
        let params: [Param<'_>; 2] = [(&start, Type::BYTEA), (&i64::from(limit), Type::INT8)];
        let rows = self.history.query(Priority::Background, SCAN, &params).await?;
        let entries = rows.iter().map(|row| Ok(RawEntry { id: row.try_get(0)?, stamp: row.try_get(1)? }));
        let entries: Vec<RawEntry> = entries.collect::<Result<_, Error>>()?;
        let last_prefix = entries.get(usize::from(limit)).and_then(|entry| entry.id.first_chunk());
        let position = last_prefix.and_then(|prefix| u64::from_be_bytes(*prefix).checked_add(1));
        Ok(ScanPage { entries, next: position.map(|position| ScanCursor { shard: 0, position }) })
    }

    /// See [`InstallationStore::rewrite`](belfry_core::ports::installation::InstallationStore::rewrite).
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn rewrite(&self, entry: &RawEntry, body: &[u8]) -> Result<bool, StoreError> {
        let params: [Param<'_>; 3] = [(&entry.id, Type::BYTEA), (&entry.stamp, Type::BYTEA), (&body, Type::BYTEA)];
        let transaction = self.history.begin(Priority::Background).await?;
        transaction.query(LOCK, &params[..1]).await?;
        let row_count = transaction.execute(if body.is_empty() { DELETE } else { REPLACE }, &params).await?;
        transaction.commit().await?;
        Ok(row_count == 1)
    }
}
