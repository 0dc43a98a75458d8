//! The synchronous core of the store: one connection, with the current time passed in. An executor (a thread in
//! production, a mutex in memory) opens a transaction, runs one or more operations in it, and replies to them after the
//! commit.

use std::collections::{BTreeMap, HashMap};

use crate::errors::DbError;
use belfry_core::ports::deliveries::{DueUrgency, Owner};
use belfry_domain::delivery::StateName;
use belfry_domain::{Lane, UnixMs};
use rusqlite::{Connection, params};

use crate::read::ReadQueries;
use crate::{schema, sql};

pub type Result<T, E = DbError> = std::result::Result<T, E>;

/// Size of each connection's prepared statement cache, large enough for every statement.
const STATEMENT_CACHE_SIZE: usize = 256;

/// Free pages (16 MiB) that stay in the file for future writes.
const RETAINED_FREE_PAGES: i64 = 4096;
const PAGES_PER_VACUUM: i64 = 256;

pub struct SqliteCore {
    pub(super) conn: Connection,
    lane_ids: HashMap<Lane, i64>,
    owner_ids: HashMap<(String, String), i64>,
    /// The tenant served last in each lane. Only used for fairness: losing it at a restart makes a tenant miss at most
    /// one round-robin turn.
    pub(super) last_served_tenant: HashMap<i64, String>,
    deltas: CounterDeltas,
    /// Set when the transaction wrote a waiting delivery, so that idle workers are woken after the commit.
    pub(super) pending_wake: Option<DueUrgency>,
    /// Whether the file may have too many free pages, as it may after a purge or at the start.
    pub(super) needs_vacuum: bool,
    /// Whether records are being moved to a history store in this session, so that changes must be tracked.
    pub(super) has_mover: bool,
    /// Session number, incremented each time the database is opened.
    pub(super) session: i64,
}

/// Changes to the counters, written once per transaction.
#[derive(Clone, Default)]
struct CounterDeltas {
    waiting_and_sending_by_lane: BTreeMap<i64, (i64, i64)>,
    by_counter_name: BTreeMap<&'static str, i64>,
}

impl SqliteCore {
    /// Takes over a connection whose tables exist. Leases from earlier sessions expire at `now`.
    ///
    /// # Errors
    /// [`DbError`] if the first transaction fails.
    pub fn new(conn: Connection, now: UnixMs) -> Result<Self> {
        schema::stabilize_query_plans(&conn, STATEMENT_CACHE_SIZE)?;
        let mut db = Self {
            conn,
            lane_ids: HashMap::new(),
            owner_ids: HashMap::new(),
            last_served_tenant: HashMap::new(),
            deltas: CounterDeltas::default(),
            pending_wake: None,
            needs_vacuum: true,
            has_mover: false,
            session: 0,
        };
        db.begin()?;
        db.session = db.get_meta_int("session")?.unwrap_or(0) + 1;
        db.put_meta_int("session", db.session)?;
        db.conn.execute(sql::EXPIRE_ALL_LEASES, [now.0])?;
        db.commit()?;
        Ok(db)
    }

    /// Creates an empty in-memory database.
    ///
    /// # Errors
    /// Any SQLite error; in practice only out of memory.
    pub fn in_memory(now: UnixMs) -> Result<Self> {
        let conn = Connection::open_in_memory()?;
        schema::create_tables(&conn)?;
        Self::new(conn, now)
    }

    /// Replaces the connection after an I/O error. The session continues, so claims remain valid.
    pub(super) fn replace_connection(&mut self, conn: Connection) -> Result<()> {
        schema::stabilize_query_plans(&conn, STATEMENT_CACHE_SIZE)?;
        self.conn = conn;
        self.reset_transaction_state();
        Ok(())
    }

    /// Begins the transaction that operations run in.
    ///
    /// # Errors
    /// [`DbError`]; no transaction is open afterwards.
    pub fn begin(&mut self) -> Result<()> {
        if !self.conn.is_autocommit() {
            // A panic left a transaction open.
            self.rollback();
        }
        self.conn.prepare_cached("BEGIN IMMEDIATE")?.execute([])?;
        Ok(())
    }

    /// Runs one operation in a savepoint, so that it is atomic and independent of the others in the transaction. This
    /// costs a copy of every changed page, so it is only used after something in the transaction has failed.
    ///
    /// # Errors
    /// The operation's own error.
    pub fn with_savepoint<T>(&mut self, operation: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        // Outside a transaction, a savepoint would silently start a new one.
        self.ensure_in_transaction()?;
        self.conn.prepare_cached("SAVEPOINT operation")?.execute([])?;
        let snapshot = (self.deltas.clone(), self.pending_wake);
        let result = operation(self);
        if result.is_err() {
            (self.deltas, self.pending_wake) = snapshot;
            // Ids assigned to new lanes and owners are rolled back with their rows.
            self.lane_ids.clear();
            self.owner_ids.clear();
            if self.is_aborted() {
                return result;
            }
            self.conn.prepare_cached("ROLLBACK TO operation")?.execute([])?;
        }
        self.conn.prepare_cached("RELEASE operation")?.execute([])?;
        result
    }

    /// Commits the transaction. Returns the wake-up urgency if a waiting delivery was written.
    ///
    /// # Errors
    /// [`DbError`]; none of the transaction's operations took effect.
    pub fn commit(&mut self) -> Result<Option<DueUrgency>> {
        let wake_urgency = self.pending_wake;
        match self.flush_and_commit() {
            Ok(()) => {
                self.pending_wake = None;
                Ok(wake_urgency)
            }
            Err(error) => {
                self.rollback();
                Err(error)
            }
        }
    }

    fn flush_and_commit(&mut self) -> Result<()> {
        self.ensure_in_transaction()?;
        self.flush_counters()?;
        self.conn.prepare_cached("COMMIT")?.execute([])?;
        Ok(())
    }

    /// Whether SQLite has aborted the whole transaction by itself, as it does on a full disk.
    pub fn is_aborted(&self) -> bool {
        self.conn.is_autocommit()
    }

    fn ensure_in_transaction(&self) -> Result<()> {
        if self.is_aborted() {
            return Err(DbError::Unavailable("the transaction was aborted".into()));
        }
        Ok(())
    }

    /// Returns a few free pages to the file system if there are many, retaining some for future writes. Returns whether
    /// another step may return more. Best effort: a failure shows up again at the next write.
    pub fn vacuum_step(&mut self) -> bool {
        self.needs_vacuum = self.needs_vacuum && self.vacuum().unwrap_or(false);
        self.needs_vacuum
    }

    /// Returns whether it has freed a page.
    fn vacuum(&self) -> rusqlite::Result<bool> {
        let count_free_pages = || self.conn.pragma_query_value(None, "freelist_count", |row| row.get::<_, i64>(0));
        let free_page_count = count_free_pages()?;
        if free_page_count <= RETAINED_FREE_PAGES {
            return Ok(false);
        }
        self.conn.pragma(None, "incremental_vacuum", PAGES_PER_VACUUM, |_| Ok(()))?;
        Ok(count_free_pages()? < free_page_count)
    }

    /// Checkpoints the WAL into the database. Best effort: otherwise the next open recovers the WAL.
    pub fn checkpoint(&self) {
        drop(self.conn.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_| Ok(())));
    }

    /// Checkpoints the whole WAL into the database and syncs it to disk.
    ///
    /// # Errors
    /// [`DbError`] if part of the WAL could not be checkpointed.
    pub fn checkpoint_full(&self) -> Result<()> {
        let busy_flag: i64 = self.conn.query_row("PRAGMA wal_checkpoint(FULL)", [], |row| row.get(0))?;
        if busy_flag == 0 {
            Ok(())
        } else {
            Err(DbError::Unavailable("an active reader is blocking the WAL checkpoint".into()))
        }
    }

    /// Rolls back the transaction.
    pub fn rollback(&mut self) {
        self.reset_transaction_state();
        // Errors are ignored: on a full disk SQLite has already rolled back, and a missing file is detected by the next
        // transaction.
        drop(self.conn.execute_batch("ROLLBACK"));
    }

    pub(super) fn reset_transaction_state(&mut self) {
        self.deltas = CounterDeltas::default();
        self.pending_wake = None;
        self.lane_ids.clear();
        self.owner_ids.clear();
    }

    fn flush_counters(&mut self) -> Result<()> {
        let deltas = std::mem::take(&mut self.deltas);
        for (lane_id, (waiting_delta, sending_delta)) in deltas.waiting_and_sending_by_lane {
            if (waiting_delta, sending_delta) != (0, 0) {
                self.conn.prepare_cached(sql::ADJUST_LANE_COUNTS)?.execute([lane_id, waiting_delta, sending_delta])?;
            }
        }
        for (name, delta) in deltas.by_counter_name {
            if delta != 0 {
                self.conn.prepare_cached(sql::ADJUST_COUNT)?.execute(params![name, delta])?;
            }
        }
        Ok(())
    }

    #[must_use]
    pub fn reads(&self) -> ReadQueries<'_> {
        ReadQueries::new(&self.conn)
    }

    /// Adds (`delta` 1) or removes (-1) a delivery in the counter for its lane and state.
    pub(super) fn adjust_state_count(&mut self, lane_id: i64, state: StateName, delta: i64) {
        match state {
            StateName::Scheduled | StateName::Queued | StateName::Deferred => {
                self.deltas.waiting_and_sending_by_lane.entry(lane_id).or_default().0 += delta;
            }
            StateName::Sending => self.deltas.waiting_and_sending_by_lane.entry(lane_id).or_default().1 += delta,
            StateName::Unknown => self.adjust_counter("unknown", delta),
            StateName::Parked => self.adjust_counter("parked", delta),
            StateName::Accepted
            | StateName::Delivered
            | StateName::Bounced
            | StateName::Failed
            | StateName::Expired
            | StateName::Suppressed
            | StateName::Cancelled
            | StateName::Superseded => {}
        }
    }

    pub(super) fn adjust_counter(&mut self, name: &'static str, delta: i64) {
        *self.deltas.by_counter_name.entry(name).or_default() += delta;
    }

    /// Returns a counter's value, including this transaction's changes.
    pub(super) fn counter_value(&self, name: &'static str) -> Result<i64> {
        let stored_count: i64 = self.conn.prepare_cached(sql::GET_COUNT)?.query_row([name], |row| row.get(0))?;
        Ok(stored_count + self.deltas.by_counter_name.get(name).copied().unwrap_or_default())
    }

    /// Returns the lane's row id, inserting the row if it is missing.
    pub(super) fn intern_lane(&mut self, lane: &Lane) -> Result<i64> {
        if let Some(id) = self.lane_ids.get(lane) {
            return Ok(*id);
        }
        let id = match self.reads().lane_id(lane)? {
            Some(id) => id,
            None => {
                self.conn.prepare_cached(sql::ADD_LANE)?.execute([lane.to_string()])?;
                self.conn.last_insert_rowid()
            }
        };
        self.lane_ids.insert(lane.clone(), id);
        Ok(id)
    }

    /// Returns the owner's row id, inserting the row if it is missing.
    pub(super) fn intern_owner(&mut self, owner: &Owner) -> Result<i64> {
        let cache_key = (owner.tenant.clone(), owner.environment.clone());
        if let Some(id) = self.owner_ids.get(&cache_key) {
            return Ok(*id);
        }
        let id = match self.reads().owner_id(owner)? {
            Some(id) => id,
            None => {
                self.conn.prepare_cached(sql::ADD_OWNER)?.execute([&owner.tenant, &owner.environment])?;
                self.conn.last_insert_rowid()
            }
        };
        self.owner_ids.insert(cache_key, id);
        Ok(id)
    }

    pub(super) fn get_meta_int(&self, key: &str) -> Result<Option<i64>> {
        self.reads().get_meta_int(key)
    }

    pub(super) fn put_meta_int(&self, key: &str, value: i64) -> Result<()> {
        self.conn.prepare_cached(sql::PUT_META)?.execute(params![key, value])?;
        Ok(())
    }

    /// Writes a probe value and reads it back.
    ///
    /// # Errors
    /// [`DbError`] if either step fails.
    pub fn probe(&mut self, now: UnixMs) -> Result<()> {
        self.put_meta_int("probe", now.0)?;
        match self.get_meta_int("probe")? {
            Some(read_back) if read_back == now.0 => Ok(()),
            _ => Err(DbError::Corrupt("the probe value (it differs from what was written)".into())),
        }
    }
}
