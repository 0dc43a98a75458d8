//! Creates and drops the daily partitions, which are named after their table and the number of days since 1970.

use std::collections::BTreeSet;

use belfry_domain::UnixMs;
use parking_lot::{Mutex, MutexGuard};
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Type;

use crate::error::Result;
use crate::pool::{Lock, Pool, Priority, Transaction};
use crate::privileges::revoke_grants;
use crate::sql;

const DAY_MS: i64 = 86_400_000;
/// The last day of the year 9999. Its partition also holds all later times, and day 0's holds all earlier times.
const LAST_DAY: i64 = 2_932_896;
const MAX_CACHED_PARTITIONS: usize = 10_000;
/// How long a partition drop waits for the exclusive lock on its table. Short, because other statements queue behind
/// that wait.
const DROP_LOCK_TIMEOUT_MS: u32 = 100;

pub(crate) const RECORDS: &str = "belfry_records";
pub(crate) const RECORD_KEYS: &str = "belfry_record_keys";
pub(crate) const CONTENTS: &str = "belfry_contents";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Partition {
    pub table: &'static str,
    pub day: i64,
}

impl Partition {
    pub fn containing(table: &'static str, expires_at: UnixMs) -> Self {
        Self { table, day: (expires_at.0 / DAY_MS).clamp(0, LAST_DAY) }
    }

    fn name(self) -> String {
        format!("{}_{}", self.table, self.day)
    }

    fn bounds(self) -> String {
        let from = if self.day == 0 { "MINVALUE".to_owned() } else { (self.day * DAY_MS).to_string() };
        let to = if self.day == LAST_DAY { "MAXVALUE".to_owned() } else { ((self.day + 1) * DAY_MS).to_string() };
        format!("FROM ({from}) TO ({to})")
    }

    async fn create_if_missing(self, pool: &Pool) -> Result<()> {
        let (table, name, bounds) = (self.table, self.name(), self.bounds());
        let transaction = pool.begin(Priority::Background).await?;
        transaction.lock(Lock::Schema).await?;
        if !transaction.table_exists(&name).await? {
            // Unlike CREATE TABLE … PARTITION OF, attaching does not block reads and writes.
            let statements = format!(
                "CREATE TABLE {name} (LIKE {table} INCLUDING CONSTRAINTS INCLUDING STORAGE);
                 ALTER TABLE {table} ATTACH PARTITION {name} FOR VALUES {bounds}"
            );
            transaction.execute_script(&statements).await?;
        }
        revoke_grants(&transaction).await?;
        transaction.commit().await
    }

    /// Tries to drop the partition, and returns whether it is gone. It is not dropped if its table is busy, or if it
    /// has rows and `keep_rows` is set.
    pub async fn try_drop(self, pool: &Pool, keep_rows: bool) -> Result<bool> {
        let transaction = pool.begin(Priority::Background).await?;
        match self.drop_in_transaction(&transaction, keep_rows).await {
            Ok(is_gone) => transaction.commit().await.map(|()| is_gone),
            Err(error) if error.has_code(&SqlState::LOCK_NOT_AVAILABLE) => Ok(false),
            // Another node has already dropped the partition.
            Err(error) if error.has_code(&SqlState::UNDEFINED_TABLE) => Ok(true),
            Err(error) => Err(error),
        }
    }

    async fn drop_in_transaction(self, transaction: &Transaction<'_>, keep_rows: bool) -> Result<bool> {
        let (table, name) = (self.table, self.name());
        let select_any_row = format!("SELECT 1 FROM {name} LIMIT 1");
        // Check for rows before locking, to avoid a needless lock, and again afterwards, in case of a recent insert.
        if keep_rows && !transaction.query(&select_any_row, &[]).await?.is_empty() {
            return Ok(false);
        }
        let lock = format!("SET LOCAL lock_timeout = {DROP_LOCK_TIMEOUT_MS}; LOCK TABLE ONLY {table}, {name}");
        transaction.execute_script(&lock).await?;
        if keep_rows && !transaction.query(&select_any_row, &[]).await?.is_empty() {
            return Ok(false);
        }
        transaction.execute_script(&format!("DROP TABLE {name}")).await?;
        Ok(true)
    }
}

/// Returns the table's partitions whose day has ended, oldest first.
pub(crate) async fn list_expired(
    transaction: &Transaction<'_>,
    table: &'static str,
    now: UnixMs,
) -> Result<BTreeSet<Partition>> {
    let today = Partition::containing(table, now).day;
    let mut partitions = BTreeSet::new();
    for row in transaction.query(sql::PARTITION_NAMES, &[(&table, Type::TEXT)]).await? {
        let name: &str = row.try_get(0)?;
        let day = name.rsplit_once('_').and_then(|(_, day)| day.parse::<i64>().ok());
        partitions.extend(day.filter(|day| *day < today).map(|day| Partition { table, day }));
    }
    Ok(partitions)
}

/// The partitions that this process has seen to exist. May be stale, because any node may drop a partition.
#[derive(Default)]
pub(crate) struct PartitionCache(Mutex<BTreeSet<Partition>>);

impl PartitionCache {
    /// Creates those of the `needed` partitions that do not exist yet.
    pub async fn ensure(&self, pool: &Pool, needed: &BTreeSet<Partition>) -> Result<()> {
        for partition in needed {
            if !self.contains(*partition) {
                partition.create_if_missing(pool).await?;
                self.insert(*partition);
            }
        }
        Ok(())
    }

    pub fn clear(&self) {
        self.lock_cache().clear();
    }

    fn contains(&self, partition: Partition) -> bool {
        self.lock_cache().contains(&partition)
    }

    fn insert(&self, partition: Partition) {
        let mut cache = self.lock_cache();
        if cache.len() >= MAX_CACHED_PARTITIONS {
            cache.clear();
        }
        cache.insert(partition);
    }

    fn lock_cache(&self) -> MutexGuard<'_, BTreeSet<Partition>> {
        self.0.lock()
    }
}
