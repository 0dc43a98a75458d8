//! Workflow and inbox records, one row each, with their lists and counters.

use std::collections::BTreeMap;

use async_trait::async_trait;
use belfry_core::ports::documents::version_stamp;
use belfry_core::ports::records::{
    CommitResult, CounterChange, DueRecords, ListEntry, ListOrder, ListQuery, RecordStore, RecordWrite, StoredRecord,
    TakeDueRequest, Transaction,
};
use belfry_core::work_queue::QueueHeads;
use belfry_domain::{Key, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::read::ReadQueries;
use crate::sql;
use crate::store::SqliteStore;
use crate::writer::AckMode::{Committed, OnDisk};

#[async_trait]
impl RecordStore for SqliteStore {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> StoreResult<Vec<CommitResult>> {
        self.executor.write(OnDisk, move |db, _| db.commit_records(&transactions)).await
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<StoreResult<Vec<u8>>> {
        let key_count = keys.len();
        let query = move |reads: ReadQueries<'_>, _| {
            Ok(keys.into_iter().map(|key| Ok(reads.workflow_record_bytes(sql::WORKFLOW_RECORD, key)?)).collect())
        };
        self.executor.read(query).await.unwrap_or_else(|error| vec![Err(error); key_count])
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> StoreResult<DueRecords> {
        // Check with a read first, because usually nothing is due and no write is needed.
        let polled_queues = requests.clone();
        let heads = self.executor.read(move |reads, _| reads.queue_heads(&polled_queues)).await?;
        if !requests.iter().any(|request| request.limit > 0 && heads.get(&request.queue).is_some_and(|at| *at <= now)) {
            return Ok(DueRecords { records: Vec::new(), heads });
        }
        self.executor.write(Committed, move |db, _| db.take_due_records(&requests, now, retry_at)).await
    }

    async fn list_records(&self, query: ListQuery) -> StoreResult<Vec<ListEntry>> {
        let read_page = move |reads: ReadQueries<'_>, _| {
            let (sql, start) = match query.order {
                ListOrder::Ascending => (sql::WORKFLOW_LIST, 0),
                ListOrder::Descending => (sql::WORKFLOW_LIST_DESCENDING, i64::MAX),
            };
            let after_position = query.after.map_or(start, |after| after.position.into());
            let after_key = query.after.as_ref().map_or(&[][..], |after| after.key.as_bytes());
            let mut statement = reads.conn.prepare_cached(sql)?;
            let rows = statement
                .query_map(params![query.list.as_bytes(), after_position, after_key, query.limit], |row| {
                    Ok(ListEntry { position: row.get(0)?, key: Key::from_bytes(row.get(1)?) })
                })?;
            Ok(rows.collect::<rusqlite::Result<_>>()?)
        };
        self.executor.read(read_page).await
    }

    fn can_lease_at_creation(&self) -> bool {
        true
    }

    async fn get_counters(&self, group: Key) -> StoreResult<BTreeMap<String, i64>> {
        let query = move |reads: ReadQueries<'_>, _| {
            let mut statement = reads.conn.prepare_cached(sql::WORKFLOW_COUNTERS)?;
            let rows = statement.query_map([group.as_bytes()], |row| Ok((row.get(0)?, row.get(1)?)))?;
            Ok(rows.collect::<rusqlite::Result<_>>()?)
        };
        self.executor.read(query).await
    }
}

impl SqliteCore {
    fn commit_records(&self, transactions: &[Transaction]) -> Result<Vec<CommitResult>> {
        // Most transactions of a call change the same few counters, so each counter is written once, at the end.
        let mut deltas: BTreeMap<(Key, &str), i64> = BTreeMap::new();
        let mut results = Vec::with_capacity(transactions.len());
        for Transaction { writes, counters } in transactions {
            let (mut stamps_match, mut is_already_applied) = (true, true);
            for write in writes {
                let stamp = self.reads().workflow_record_bytes(sql::WORKFLOW_RECORD_STAMP, write.key)?;
                stamps_match &= stamp == write.expected_stamp;
                is_already_applied &= stamp == version_stamp(&write.body);
            }
            if stamps_match {
                writes.iter().try_for_each(|write| self.write_workflow_record(write))?;
                for CounterChange { group, name, delta } in counters {
                    *deltas.entry((*group, name.as_str())).or_default() += delta;
                }
            }
            results.push(if stamps_match || is_already_applied { CommitResult::Done } else { CommitResult::Conflict });
        }
        for ((group, name), delta) in deltas {
            let mut statement = self.conn.prepare_cached(sql::ADD_TO_WORKFLOW_COUNTER)?;
            let value: i64 = statement.query_row(params![group.as_bytes(), name, delta], |row| row.get(0))?;
            if value == 0 {
                self.conn.prepare_cached(sql::DROP_WORKFLOW_COUNTER)?.execute(params![group.as_bytes(), name])?;
            }
        }
        Ok(results)
    }

    fn write_workflow_record(&self, write: &RecordWrite) -> Result<()> {
        let key = write.key.as_bytes();
        if write.body.is_empty() {
            self.conn.prepare_cached(sql::DROP_WORKFLOW_RECORD)?.execute([key])?;
        } else {
            let (queue, due_at) = write.due.map(|due| (due.queue.number(), due.at.0)).unzip();
            let mut statement = self.conn.prepare_cached(sql::PUT_WORKFLOW_RECORD)?;
            statement.execute(params![key, queue, due_at, version_stamp(&write.body), write.body])?;
        }
        for (sql, memberships) in
            [(sql::LEAVE_WORKFLOW_LIST, &write.leave_lists), (sql::JOIN_WORKFLOW_LIST, &write.join_lists)]
        {
            for membership in memberships {
                self.conn.prepare_cached(sql)?.execute(params![
                    membership.list.as_bytes(),
                    membership.position,
                    key
                ])?;
            }
        }
        Ok(())
    }

    fn take_due_records(&self, requests: &[TakeDueRequest], now: UnixMs, retry_at: UnixMs) -> Result<DueRecords> {
        let mut records = Vec::new();
        for request in requests {
            let due_rows: Vec<(i64, StoredRecord)> = self
                .conn
                .prepare_cached(sql::DUE_WORKFLOW_RECORDS)?
                .query_map(params![request.queue.number(), now.0, request.limit], |row| {
                    Ok((row.get(0)?, StoredRecord { key: Key::from_bytes(row.get(1)?), body: row.get(2)? }))
                })?
                .collect::<rusqlite::Result<_>>()?;
            for (seq, record) in due_rows {
                self.conn.prepare_cached(sql::POSTPONE_WORKFLOW_RECORD)?.execute([seq, retry_at.0])?;
                records.push(record);
            }
        }
        Ok(DueRecords { records, heads: self.reads().queue_heads(requests)? })
    }
}

impl ReadQueries<'_> {
    /// Runs a query for one column of a record. The result is empty if there is no record.
    fn workflow_record_bytes(&self, sql: &str, key: Key) -> Result<Vec<u8>> {
        Ok(self.conn.prepare_cached(sql)?.query_row([key.as_bytes()], |row| row.get(0)).optional()?.unwrap_or_default())
    }

    fn queue_heads(&self, requests: &[TakeDueRequest]) -> Result<QueueHeads> {
        let mut statement = self.conn.prepare_cached(sql::NEXT_WORKFLOW_DUE)?;
        let mut heads = QueueHeads::new();
        // A lookup finds the next queue that has an entry, so consecutive empty queues cost only one.
        let mut known_empty = 0..0;
        for request in requests {
            let number = i64::from(request.queue.number());
            if known_empty.contains(&number) {
                continue;
            }
            let next: Option<(i64, i64)> =
                statement.query_row([number], |row| Ok((row.get(0)?, row.get(1)?))).optional()?;
            known_empty = number..next.map_or(i64::MAX, |(found, _)| found);
            heads.extend(next.filter(|(found, _)| *found == number).map(|(_, at)| (request.queue, UnixMs(at))));
        }
        Ok(heads)
    }
}
