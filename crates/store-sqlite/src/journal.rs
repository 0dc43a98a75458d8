//! The journal of state changes not yet published to each sink. With a single node, that node is always the publisher.

use std::time::Duration;

use crate::errors::DbError;
use crate::errors::StoreResult;
use async_trait::async_trait;
use belfry_core::ports::journal::{JournalBatch, JournalEntry, JournalStore};
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, DeliveryId, Key, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::rows::{StateColumn, signed, unsigned};
use crate::schema::DELIVERY_KEYS_PER_NOTIFICATION;
use crate::sql;
use crate::store::SqliteStore;
use crate::writer::AckMode::OnDisk;

struct JournalRow {
    seq: i64,
    notification_seq: i64,
    change: JournalEntry,
}

#[async_trait]
impl JournalStore for SqliteStore {
    async fn register_sinks(&self, sinks: Vec<String>, forget_after: Duration) -> StoreResult<()> {
        let operation = move |db: &mut SqliteCore, now: UnixMs| {
            for sink in &sinks {
                db.conn.prepare_cached(sql::REGISTER_SINK)?.execute(params![sink, now.0])?;
            }
            for removed_sink in db
                .conn
                .prepare_cached(sql::DROP_STALE_SINKS)?
                .query_map([now.minus(forget_after).0], |row| row.get::<_, String>(0))?
            {
                db.conn.prepare_cached(sql::DROP_JOURNAL)?.execute([removed_sink?])?;
            }
            Ok(())
        };
        self.executor.write(OnDisk, operation).await
    }

    async fn fetch_changes(&self, sink: &str, _node: &str) -> StoreResult<JournalBatch> {
        let sink = sink.to_owned();
        let query = move |reads: ReadQueries<'_>, _| {
            let lag = reads.conn.prepare_cached(sql::SINK_LAG)?.query_row([&sink], |row| row.get(0)).optional()?;
            let mut batch = JournalBatch { lag: lag.map_or(0, unsigned), ..JournalBatch::default() };
            for JournalRow { notification_seq, change, .. } in reads.oldest_changes(&sink)? {
                match reads.load_record(notification_seq) {
                    // Treat a corrupt record as missing, so that it does not block the other changes.
                    Err(DbError::Corrupt(_)) => batch.entries.push((change, None)),
                    record => batch.entries.push((change, record?)),
                }
            }
            Ok(batch)
        };
        self.executor.read(query).await
    }

    async fn mark_published(&self, sink: &str, changes: Vec<JournalEntry>) -> StoreResult<()> {
        let sink = sink.to_owned();
        let operation = move |db: &mut SqliteCore, _| {
            for row in db.reads().oldest_changes(&sink)?.iter().filter(|row| changes.contains(&row.change)) {
                db.conn.prepare_cached(sql::DROP_CHANGE)?.execute(params![sink, row.seq])?;
                db.conn.prepare_cached(sql::INCREMENT_SINK_PUBLISHED)?.execute([&sink])?;
            }
            Ok(())
        };
        self.executor.write(OnDisk, operation).await
    }
}

impl SqliteCore {
    /// Journals a delivery's state change for every sink. `seq` is the delivery's row key, and `previous` its earlier
    /// state unless it is new.
    pub(super) fn journal_change(
        &self,
        seq: i64,
        previous_state: Option<StateName>,
        delivery: &Delivery,
    ) -> Result<()> {
        let is_in_progress = |state| {
            matches!(state, StateName::Scheduled | StateName::Queued | StateName::Deferred | StateName::Sending)
        };
        let state = delivery.state.name();
        let is_reportable = previous_state.is_none_or(|previous_state| {
            previous_state != state && !(is_in_progress(previous_state) && is_in_progress(state))
        });
        if !is_reportable {
            return Ok(());
        }
        self.append_to_journals(seq, delivery, previous_state.and(delivery.changed_at()), false)
    }

    /// Journals that the recipient has seen, opened or clicked a delivery, for the sinks that subscribe to that.
    pub(super) fn journal_seen(&self, seq: i64, delivery: &Delivery) -> Result<()> {
        self.append_to_journals(seq, delivery, delivery.changed_at(), true)
    }

    fn append_to_journals(&self, seq: i64, delivery: &Delivery, at: Option<UnixMs>, is_seen: bool) -> Result<()> {
        if self.conn.prepare_cached(sql::INCREMENT_SINKS_ADDED)?.execute([is_seen])? > 0 {
            let (state, at) = (delivery.state.name(), at.map(|at| at.0));
            let row = params![
                seq / DELIVERY_KEYS_PER_NOTIFICATION,
                delivery.id.0.as_bytes(),
                signed(delivery.rev),
                state.name(),
                at,
                is_seen
            ];
            self.conn.prepare_cached(sql::ADD_CHANGE)?.execute(row)?;
        }
        Ok(())
    }
}

impl ReadQueries<'_> {
    fn oldest_changes(&self, sink: &str) -> Result<Vec<JournalRow>> {
        let mut statement = self.conn.prepare_cached(sql::CHANGES)?;
        let rows = statement.query_map([sink], |row| {
            let change = JournalEntry {
                delivery: DeliveryId(Key::from_bytes(row.get(2)?)),
                rev: unsigned(row.get(3)?),
                state: row.get::<_, StateColumn>(4)?.0,
                at: row.get::<_, Option<i64>>(5)?.map(UnixMs),
            };
            Ok(JournalRow { seq: row.get(0)?, notification_seq: row.get(1)?, change })
        })?;
        Ok(rows.collect::<rusqlite::Result<_>>()?)
    }
}
