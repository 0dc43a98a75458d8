//! The record store. Each call runs one of the functions in `migrations/4.sql` and `8.sql`; the design is in
//! `docs/decisions/history.md#workflow-records-can-live-in-postgres`.
//!
//! These records have no fixed expiry, so their tables are vacuumed early instead of partitioned.

mod batcher;
mod commit;
mod copy;
mod queues;
mod raw;
mod reads;

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::records::{
    CommitResult, DueRecords, ListEntry, ListQuery, RecordStore, TakeDueRequest, Transaction,
};
use belfry_domain::{Key, UnixMs};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use self::batcher::Batcher;
use self::queues::ScanStarts;
use crate::error::{self, Error};
use crate::options::{InvalidOption, PostgresOptions};
use crate::pool::{Param, Pool};
use crate::store::PostgresHistory;

pub struct PostgresRecords {
    pub(crate) history: Arc<PostgresHistory>,
    database: Arc<Database>,
    commits: Batcher<Transaction, CommitResult>,
    bodies: Batcher<Key, Vec<u8>>,
    lists: Batcher<ListQuery, Vec<ListEntry>>,
    counters: Batcher<Key, BTreeMap<String, i64>>,
}

struct Database {
    history: Arc<PostgresHistory>,
    /// Separate from the history store's, so that slow searches cannot delay a trigger.
    pool: Pool,
    scan_starts: ScanStarts,
}

impl PostgresRecords {
    /// Creates the store without connecting. It uses only the database that `history` is bound to.
    ///
    /// # Errors
    /// The first invalid setting.
    ///
    /// # Panics
    /// Outside a Tokio runtime.
    pub fn new(history: Arc<PostgresHistory>, options: &PostgresOptions) -> Result<Self, InvalidOption> {
        let pool = Pool::new(options, history.pool.write_health.clone())?;
        let database = Arc::new(Database { history: history.clone(), pool, scan_starts: ScanStarts::default() });
        Ok(Self {
            commits: Batcher::start(database.clone(), Database::commit),
            bodies: Batcher::start(database.clone(), Database::read_bodies),
            lists: Batcher::start(database.clone(), Database::read_lists),
            counters: Batcher::start(database.clone(), Database::read_counters),
            database,
            history,
        })
    }
}

impl Database {
    /// Calls a function with the expected identity, followed by `arguments`.
    async fn call(&self, function: &str, arguments: &[Param<'_>]) -> error::Result<Vec<Row>> {
        self.history.ensure_migrated().await?;
        let identity = self.history.lock_bound_identity().clone();
        let server = self.history.lock_bound_server().clone();
        let identity = identity.map(|identity| vec![Some(identity.database), identity.installation, server]);
        let mut params: Vec<Param<'_>> = vec![(&identity, Type::TEXT_ARRAY)];
        params.extend_from_slice(arguments);
        let placeholders: Vec<String> = (1..=params.len()).map(|number| format!("${number}")).collect();
        self.pool.query(&format!("SELECT * FROM {function}({})", placeholders.join(",")), &params).await
    }
}

#[async_trait]
impl RecordStore for PostgresRecords {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>, StoreError> {
        self.commits.run(transactions).await
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>, StoreError>> {
        let key_count = keys.len();
        match self.bodies.run(keys).await {
            Ok(bodies) => bodies.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error); key_count],
        }
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords, StoreError> {
        Ok(self.database.take_due(&requests, now, retry_at).await?)
    }

    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>, StoreError> {
        Ok(self.lists.run(vec![query]).await?.remove(0))
    }

    fn can_lease_at_creation(&self) -> bool {
        true
    }

    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>, StoreError> {
        Ok(self.counters.run(vec![group]).await?.remove(0))
    }
}

fn decode_key(bytes: &[u8]) -> error::Result<Key> {
    bytes.try_into().map(Key::from_bytes).map_err(|_| Error::Corrupt("a record's key"))
}

fn encode_entry(list: Key, entry: ListEntry) -> Vec<u8> {
    [list.as_bytes().as_slice(), &entry.position.to_be_bytes(), entry.key.as_bytes()].concat()
}

fn decode_entry(bytes: &[u8]) -> error::Result<ListEntry> {
    let after_list = bytes.get(size_of::<Key>()..).unwrap_or_default();
    let (position, key) = after_list.split_first_chunk().ok_or(Error::Corrupt("a list entry"))?;
    Ok(ListEntry { position: u32::from_be_bytes(*position), key: decode_key(key)? })
}
