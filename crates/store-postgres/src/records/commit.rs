//! Commits a batch of transactions in one database transaction.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::ports::records::{CommitResult, ListEntry, RecordWrite, Transaction};
use belfry_domain::Key;
use tokio_postgres::types::Type;

use super::{Database, encode_entry};
use crate::error::{Error, Result};
use crate::pool::Param;

/// The arguments of `belfry_commit_items`. Indexes start at 1.
#[derive(Default)]
struct Arguments<'a> {
    key_indexes: BTreeMap<Key, i32>,
    keys: Vec<&'a [u8]>,
    last_writes: Vec<i32>,
    write_key_indexes: Vec<i32>,
    write_stamps: Vec<&'a [u8]>,
    write_bodies: Vec<&'a [u8]>,
    write_queues: Vec<Option<i16>>,
    write_due_times: Vec<Option<i64>>,
    entry_transactions: Vec<i32>,
    entries: Vec<Vec<u8>>,
    entry_joins: Vec<bool>,
    counter_transactions: Vec<i32>,
    counters: Vec<Vec<u8>>,
    counter_deltas: Vec<i64>,
}

fn last_index<T>(array: &[T]) -> i32 {
    i32::try_from(array.len()).unwrap_or(i32::MAX)
}

impl<'a> Arguments<'a> {
    fn new(transactions: &'a [Transaction]) -> Self {
        let mut arguments = Self::default();
        for (index, transaction) in (1..).zip(transactions) {
            for write in &transaction.writes {
                arguments.push_write(index, write);
            }
            arguments.last_writes.push(last_index(&arguments.write_bodies));
            for change in &transaction.counters {
                arguments.counter_transactions.push(index);
                arguments.counters.push([change.group.as_bytes(), change.name.as_bytes()].concat());
                arguments.counter_deltas.push(change.delta);
            }
        }
        arguments
    }

    fn push_write(&mut self, transaction_index: i32, write: &'a RecordWrite) {
        let key_index = self.key_indexes.entry(write.key).or_insert_with(|| {
            self.keys.push(write.key.as_bytes());
            last_index(&self.keys)
        });
        self.write_key_indexes.push(*key_index);
        self.write_stamps.push(&write.expected_stamp);
        self.write_bodies.push(&write.body);
        self.write_queues.push(write.due.map(|due| due.queue.number().into()));
        self.write_due_times.push(write.due.map(|due| due.at.0));
        for (memberships, is_join) in [(&write.leave_lists, false), (&write.join_lists, true)] {
            for membership in memberships {
                let entry = ListEntry { position: membership.position, key: write.key };
                self.entry_transactions.push(transaction_index);
                self.entries.push(encode_entry(membership.list, entry));
                self.entry_joins.push(is_join);
            }
        }
    }

    fn params(&self) -> [Param<'_>; 13] {
        [
            (&self.keys, Type::BYTEA_ARRAY),
            (&self.last_writes, Type::INT4_ARRAY),
            (&self.write_key_indexes, Type::INT4_ARRAY),
            (&self.write_stamps, Type::BYTEA_ARRAY),
            (&self.write_bodies, Type::BYTEA_ARRAY),
            (&self.write_queues, Type::INT2_ARRAY),
            (&self.write_due_times, Type::INT8_ARRAY),
            (&self.entry_transactions, Type::INT4_ARRAY),
            (&self.entries, Type::BYTEA_ARRAY),
            (&self.entry_joins, Type::BOOL_ARRAY),
            (&self.counter_transactions, Type::INT4_ARRAY),
            (&self.counters, Type::BYTEA_ARRAY),
            (&self.counter_deltas, Type::INT8_ARRAY),
        ]
    }
}

impl Database {
    pub(super) async fn commit(self: Arc<Self>, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        let result = self.call("belfry_commit_items", &Arguments::new(&transactions).params()).await;
        let writes = transactions.iter().flat_map(|transaction| &transaction.writes);
        self.scan_starts.include(writes.filter_map(|write| write.due));
        let done: Vec<bool> = result?.first().ok_or(Error::Corrupt("a query result"))?.try_get(0)?;
        Ok(done.into_iter().map(|is_done| if is_done { CommitResult::Done } else { CommitResult::Conflict }).collect())
    }
}
