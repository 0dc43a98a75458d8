//! Contract tests for [`belfry_core::ports::records::RecordStore`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::records::CommitResult::{Conflict, Done};
use belfry_core::ports::records::{
    CommitResult, CounterChange, Due, DueRecords, ListEntry, ListMembership, ListOrder, ListQuery, RecordStore,
    RecordWrite, StoredRecord, TakeDueRequest, Transaction, WorkQueue,
};
use belfry_domain::{Key, UnixMs};
use belfry_store_postgres::{PostgresHistory, PostgresOptions, PostgresRecords};
use belfry_test_support::postgres::{PgBouncer, PostgresServer};
use belfry_test_support::rng::SplitMix64;

use super::{on_every_store, on_every_store_of_one_shard};
use crate::harness::{Harness, START};
use crate::samples::{workflow_body, workflow_key, workflow_write};

/// Runs each named test with the given macro, and on Postgres, directly and through PgBouncer.
macro_rules! also_in_postgres {
    ($on_live_stores:ident: $($name:ident),+ $(,)?) => {
        $on_live_stores!($($name),+);

        #[tokio::test]
        async fn in_the_history_database() {
            let server = PostgresServer::start();
            let bouncer = PgBouncer::start(&server);
            for url in [server.url(), bouncer.url_of("postgres")] {
                let options = PostgresOptions { timeout: Duration::from_secs(240), ..PostgresOptions::new(url) };
                let history = Arc::new(PostgresHistory::new(&options).unwrap());
                $(
                    $name(PostgresRecords::new(history.clone(), &options).unwrap()).await;
                    server.clear_history();
                )+
            }
        }
    };
}

also_in_postgres!(
    on_every_store:
    a_transaction_is_atomic_and_idempotent,
    transactions_are_independent_and_applied_in_order,
    only_one_of_several_concurrent_writers_wins,
    a_record_is_in_at_most_one_queue,
    lists_and_counters_match_a_model_across_partitions,
    a_list_in_one_partition_is_separate_from_similar_lists,
    a_thousand_writes_and_a_large_body_fit_in_one_transaction,
);

mod ordering {
    use super::*;

    also_in_postgres!(on_every_store_of_one_shard: the_longest_overdue_records_are_leased_first);
}

const COUNTER_GROUP: Key = workflow_key(9, 9);

fn at(offset_ms: i64) -> UnixMs {
    UnixMs(START.0 + offset_ms)
}

fn with_counter(writes: Vec<RecordWrite>, name: &str, delta: i64) -> Transaction {
    Transaction { writes, counters: vec![CounterChange { group: COUNTER_GROUP, name: name.into(), delta }] }
}

fn queued(write: RecordWrite, queue: WorkQueue, offset_ms: i64) -> RecordWrite {
    RecordWrite { due: Some(Due { queue, at: at(offset_ms) }), ..write }
}

fn sorted_keys(due: &DueRecords) -> Vec<Key> {
    due.records.iter().map(|record| record.key).collect::<BTreeSet<_>>().into_iter().collect()
}

impl RecordHarness for Harness {
    fn store(&self) -> &dyn RecordStore {
        &*self.store
    }
}

impl RecordHarness for PostgresRecords {
    fn store(&self) -> &dyn RecordStore {
        self
    }
}

trait RecordHarness {
    fn store(&self) -> &dyn RecordStore;

    async fn commit(&self, transactions: Vec<Transaction>) -> Vec<CommitResult> {
        self.store().commit_records(transactions).await.unwrap()
    }

    async fn write_records(&self, writes: Vec<RecordWrite>) {
        assert_eq!(self.commit(vec![Transaction { writes, counters: Vec::new() }]).await, [Done]);
    }

    async fn bodies(&self, keys: &[Key]) -> Vec<Vec<u8>> {
        self.store().get_records(keys.to_vec()).await.into_iter().map(Result::unwrap).collect()
    }

    /// Leases the records that are due at `offset_ms` for one second.
    async fn take_due(&self, queues: &[WorkQueue], limit: u16, offset_ms: i64) -> DueRecords {
        let requests = queues.iter().map(|queue| TakeDueRequest { queue: *queue, limit }).collect();
        self.store().take_due_records(requests, at(offset_ms), at(offset_ms + 1_000)).await.unwrap()
    }

    /// Returns a list in ascending order, and checks that descending order is its reverse.
    async fn read_whole_list(&self, list: Key, is_in_one_partition: bool) -> Vec<ListEntry> {
        let ascending = self.read_pages(list, is_in_one_partition, ListOrder::Ascending).await;
        let descending = self.read_pages(list, is_in_one_partition, ListOrder::Descending).await;
        assert!(ascending.is_sorted() && descending.iter().rev().eq(&ascending));
        ascending
    }

    async fn read_pages(&self, list: Key, is_in_one_partition: bool, order: ListOrder) -> Vec<ListEntry> {
        let mut entries: Vec<ListEntry> = Vec::new();
        loop {
            let query = ListQuery { list, is_in_one_partition, order, after: entries.last().copied(), limit: 5 };
            let page = self.store().list_records(query).await.unwrap();
            assert!(page.len() <= 5 && page.iter().all(|entry| !entries.contains(entry)));
            entries.extend(&page);
            if page.len() < 5 {
                return entries;
            }
        }
    }
}

async fn a_transaction_is_atomic_and_idempotent(h: impl RecordHarness) {
    let (first_key, second_key, list) = (workflow_key(1, 1), workflow_key(1, 2), workflow_key(7, 7));
    let create = with_counter(vec![workflow_write(first_key, 0, 1), workflow_write(second_key, 0, 1)], "open", 2);
    for _ in ["first attempt", "retry after a lost reply"] {
        assert_eq!(h.commit(vec![create.clone()]).await, [Done]);
    }
    let valid_write = RecordWrite {
        join_lists: vec![ListMembership { list, position: 0 }],
        ..queued(workflow_write(first_key, 1, 2), WorkQueue::Runs, 0)
    };
    // Three conflicts on the second record: it has another version than expected, it exists but is expected not to, and
    // it already equals the new value.
    for (expected_version, new_version) in [(5, 2), (0, 2), (0, 1)] {
        let writes = vec![valid_write.clone(), workflow_write(second_key, expected_version, new_version)];
        assert_eq!(h.commit(vec![with_counter(writes, "open", 1)]).await, [Conflict]);
    }
    assert_eq!(h.bodies(&[first_key, second_key]).await, [workflow_body(1), workflow_body(1)]);
    assert_eq!(h.read_whole_list(list, false).await, []);
    assert_eq!(h.take_due(&WorkQueue::SHARED, 10, 0).await, DueRecords::default());
    assert_eq!(h.store().get_counters(COUNTER_GROUP).await, Ok([("open".to_owned(), 2)].into()));

    let delete = with_counter(vec![workflow_write(first_key, 1, 0), workflow_write(second_key, 1, 0)], "open", -2);
    assert_eq!(h.commit(vec![delete.clone(), delete]).await, [Done, Done]);
    assert!(h.bodies(&[first_key, second_key]).await.iter().all(Vec::is_empty));
    assert_eq!(h.store().get_counters(COUNTER_GROUP).await, Ok(BTreeMap::new()));
}

async fn transactions_are_independent_and_applied_in_order(h: impl RecordHarness) {
    assert_eq!(h.commit(Vec::new()).await, []);
    let keys = [workflow_key(3, 1), workflow_key(0, 1), workflow_key(2, 1)];
    let writes = [(0, 0, 1), (1, 7, 2), (0, 1, 3), (2, 0, 4), (0, 1, 5)];
    let transactions = writes.map(|(index, expected_version, new_version)| {
        with_counter(vec![workflow_write(keys[index], expected_version, new_version)], "n", 1)
    });
    assert_eq!(h.commit(transactions.to_vec()).await, [Done, Conflict, Done, Done, Conflict]);
    assert_eq!(h.bodies(&keys).await, [3, 0, 4].map(workflow_body));
    assert_eq!(h.store().get_counters(COUNTER_GROUP).await, Ok([("n".to_owned(), 3)].into()));
}

async fn only_one_of_several_concurrent_writers_wins(h: impl RecordHarness) {
    let key = workflow_key(1, 1);
    let attempts = (1..=8).map(|version| h.commit(vec![with_counter(vec![workflow_write(key, 0, version)], "n", 1)]));
    let results = futures::future::join_all(attempts).await.concat();
    let winners: Vec<u8> =
        (1..).zip(results).filter(|(_, result)| *result == Done).map(|(version, _)| version).collect();
    assert_eq!(winners.len(), 1);
    assert_eq!(h.bodies(&[key]).await, [workflow_body(winners[0])]);
    assert_eq!(h.store().get_counters(COUNTER_GROUP).await, Ok([("n".to_owned(), 1)].into()));
}

async fn a_record_is_in_at_most_one_queue(h: impl RecordHarness) {
    let key = workflow_key(2, 1);
    let grouped = |number| WorkQueue::from_number(number).unwrap();
    let all = Vec::from_iter(WorkQueue::all());
    let queues = [grouped(64), grouped(255)].into_iter().chain(WorkQueue::SHARED).chain([grouped(130)]);
    for (version, queue) in (1..).zip(queues) {
        h.write_records(vec![queued(workflow_write(key, version - 1, version), queue, 500)]).await;
        let other_queues: Vec<WorkQueue> = WorkQueue::all().filter(|other| *other != queue).collect();
        assert_eq!(h.take_due(&other_queues, 1, 9_000).await, DueRecords::default());
        let only_head = DueRecords { records: Vec::new(), heads: [(queue, at(500))].into() };
        assert_eq!(h.take_due(&[queue], 1, 499).await, only_head);
        assert_eq!(h.take_due(&all, 0, 500).await, only_head);
        let records = vec![StoredRecord { key, body: workflow_body(version) }];
        assert_eq!(h.take_due(&[queue], 1, 500).await, DueRecords { records, heads: [(queue, at(1_500))].into() });
    }
    h.write_records(vec![workflow_write(key, 8, 9)]).await;
    assert_eq!(h.take_due(&all, 1, 9_000).await, DueRecords::default());
    h.write_records(vec![queued(workflow_write(key, 9, 10), grouped(65), 0)]).await;
    h.write_records(vec![workflow_write(key, 10, 0)]).await;
    assert_eq!(h.take_due(&all, 1, -1).await, DueRecords::default());
}

async fn the_longest_overdue_records_are_leased_first(h: impl RecordHarness) {
    let keys = [1, 2, 3, 4].map(|number| workflow_key(0, number));
    let queues_and_due_times =
        [(WorkQueue::BulkRuns, 30), (WorkQueue::BulkRuns, 10), (WorkQueue::BulkRuns, 20), (WorkQueue::Runs, 40)];
    let writes = keys
        .into_iter()
        .zip(queues_and_due_times)
        .map(|(key, (queue, due_ms))| queued(workflow_write(key, 0, 1), queue, due_ms));
    h.write_records(writes.collect()).await;
    let first_batch = h.take_due(&WorkQueue::SHARED, 2, 100).await;
    assert_eq!(
        (sorted_keys(&first_batch), first_batch.next_due()),
        (keys[1..].to_vec(), Some(at(30))),
        "each queue has its own limit"
    );
    let second_batch = h.take_due(&WorkQueue::SHARED, 2, 200).await;
    assert_eq!((sorted_keys(&second_batch), second_batch.next_due()), (keys[..1].to_vec(), Some(at(1_100))));
    assert_eq!(sorted_keys(&h.take_due(&WorkQueue::SHARED, 2, 1_100).await), keys[1..], "their leases have expired");
    h.write_records(vec![workflow_write(keys[1], 1, 2)]).await;
    assert_eq!(h.bodies(&keys[1..2]).await, [workflow_body(2)], "a lease does not change the stamp");
}

async fn lists_and_counters_match_a_model_across_partitions(h: impl RecordHarness) {
    const POSITIONS: [u32; 4] = [0, 255, 256, u32::MAX];
    let (mut rng, list) = (SplitMix64(1), workflow_key(7, 7));
    let (mut versions, mut entries) = (BTreeMap::<Key, u8>::new(), BTreeSet::new());
    let mut counters = BTreeMap::<String, i64>::new();
    for step in 1..=60 {
        let key = workflow_key(rng.below(6) as u8, rng.below(2) as u16);
        let [old_position, new_position] = [(); 2].map(|()| POSITIONS[rng.below(4) as usize]);
        let write = RecordWrite {
            leave_lists: vec![ListMembership { list, position: old_position }],
            join_lists: vec![ListMembership { list, position: new_position }],
            ..workflow_write(key, versions.insert(key, step).unwrap_or(0), step)
        };
        entries.remove(&ListEntry { position: old_position, key });
        entries.insert(ListEntry { position: new_position, key });
        let (name, delta) = (format!("step.{}", rng.below(2)), rng.below(3) as i64 - 1);
        assert_eq!(h.commit(vec![with_counter(vec![write], &name, delta)]).await, [Done]);
        *counters.entry(name).or_default() += delta;
        counters.retain(|_, value| *value != 0);
        assert_eq!(h.store().get_counters(COUNTER_GROUP).await.unwrap(), counters, "step {step}");
        if step % 10 == 0 {
            assert_eq!(h.read_whole_list(list, false).await, Vec::from_iter(entries.iter().copied()), "step {step}");
        }
    }
    assert_eq!(h.store().get_counters(list).await, Ok(BTreeMap::new()));
}

async fn a_list_in_one_partition_is_separate_from_similar_lists(h: impl RecordHarness) {
    let key = workflow_key(3, 0);
    let memberships = [(1, u32::MAX), (2, 5), (3, 0)]
        .map(|(number, position)| ListMembership { list: workflow_key(3, number), position });
    h.write_records(vec![RecordWrite { join_lists: memberships.to_vec(), ..workflow_write(key, 0, 1) }]).await;
    for ListMembership { list, position } in memberships {
        assert_eq!(h.read_whole_list(list, true).await, [ListEntry { position, key }]);
    }
    h.write_records(vec![RecordWrite { leave_lists: memberships.to_vec(), ..workflow_write(key, 1, 0) }]).await;
    for membership in memberships {
        assert_eq!(h.read_whole_list(membership.list, true).await, []);
    }
}

async fn a_thousand_writes_and_a_large_body_fit_in_one_transaction(h: impl RecordHarness) {
    let mut writes: Vec<RecordWrite> = (0..1_000).map(|number| workflow_write(workflow_key(1, number), 0, 1)).collect();
    let large_body: Vec<u8> = (0..=255).cycle().take(300_000).collect();
    writes[0].body.clone_from(&large_body);
    let later_write = workflow_write(workflow_key(1, 999), 1, 2);
    assert_eq!(
        h.commit(vec![with_counter(writes, "n", 1), with_counter(vec![later_write], "n", 1)]).await,
        [Done, Done]
    );
    assert_eq!(h.bodies(&[workflow_key(1, 0), workflow_key(1, 999)]).await, [large_body, workflow_body(2)]);
}
