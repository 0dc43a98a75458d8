//! The memory that workflow records use, and what still works when memory is full.

use std::sync::Arc;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::records::{
    CommitResult, Due, ListMembership, RecordStore as _, RecordWrite, TakeDueRequest, Transaction, WorkQueue,
};
use belfry_core::ports::topics::{SubscriberChanges, TopicStore as _};
use belfry_domain::Key;
use belfry_store_contract::fixture::acme;
use belfry_store_contract::harness::{ManualClock, START};
use belfry_store_contract::samples::{workflow_key, workflow_write};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::server::REDIS_TIMEOUT;
use belfry_test_support::redis::{RedisServer, unique_instance_id};

use crate::script_client::retry_until_ok;

fn due_at_start() -> Due {
    Due { queue: WorkQueue::all().last().unwrap(), at: START }
}

fn single_shard_store(server: &RedisServer) -> Arc<RedisStore> {
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock) };
    let (client, names) = (RedisClient::from_url(&server.url()).unwrap(), KeyNames::new("belfry".into(), 1));
    RedisStore::new(client, names, clocks, Arc::new(NoopHealthListener), unique_instance_id())
}

fn transaction(write: RecordWrite) -> Transaction {
    Transaction { writes: vec![write], counters: Vec::new() }
}

fn used_memory(server: &RedisServer) -> usize {
    let info: String = server.query(&["INFO", "memory"]);
    info.lines().find_map(|line| line.strip_prefix("used_memory:")).unwrap().parse().unwrap()
}

/// A run with a 150-byte body that waits in a queue, and is listed under its trigger and under its recipient.
fn sleeping_run(run_number: u32) -> Transaction {
    let key = |kind: &str| -> Key { acme().document_key(kind, &[&run_number.to_string()]) };
    let join_lists = [workflow_key(1, 1), key("recipient")].map(|list| ListMembership { list, position: run_number });
    transaction(RecordWrite {
        body: vec![1; 150],
        due: Some(due_at_start()),
        join_lists: join_lists.to_vec(),
        ..workflow_write(key("run"), 0, 1)
    })
}

#[tokio::test]
async fn a_sleeping_run_uses_at_most_600_bytes() {
    const RUN_COUNT: u32 = 15_000;
    let server = RedisServer::start_default();
    let store = single_shard_store(&server);
    // The first call loads the script and creates the connections.
    retry_until_ok(REDIS_TIMEOUT, async || store.commit_records(vec![sleeping_run(RUN_COUNT)]).await).await;
    let memory_before = used_memory(&server);
    for batch_start in (0..RUN_COUNT).step_by(100) {
        // A call can time out on a busy machine. Repeating a commit stores nothing twice.
        let commit = async || store.commit_records((batch_start..batch_start + 100).map(sleeping_run).collect()).await;
        assert_eq!(retry_until_ok(REDIS_TIMEOUT, commit).await, vec![CommitResult::Done; 100]);
    }
    let bytes_per_run = (used_memory(&server) - memory_before) / RUN_COUNT as usize;
    assert!((150..=600).contains(&bytes_per_run), "{bytes_per_run}");
}

#[tokio::test]
async fn records_and_topics_can_be_deleted_but_not_added_when_memory_is_full() {
    let server = RedisServer::start_default();
    let (store, key) = (single_shard_store(&server), workflow_key(1, 1));
    let add_ann = SubscriberChanges { add: vec!["ann".into()], remove: Vec::new() };
    store.update_subscribers(&acme(), "news", &add_ann).await.unwrap();
    store
        .commit_records(vec![transaction(RecordWrite { due: Some(due_at_start()), ..workflow_write(key, 0, 1) })])
        .await
        .unwrap();

    let () = server.query(&["CONFIG", "SET", "maxmemory", "1"]);
    let errors = [
        store.commit_records(vec![sleeping_run(1)]).await.unwrap_err(),
        store.update_subscribers(&acme(), "sport", &add_ann).await.unwrap_err(),
    ];
    assert!(errors.iter().all(|error| error.to_string().contains("out of memory")), "{errors:?}");
    let requests = vec![TakeDueRequest { queue: due_at_start().queue, limit: 10 }];
    assert_eq!(store.take_due_records(requests, START, START).await.unwrap().records.len(), 1);
    assert_eq!(store.commit_records(vec![transaction(workflow_write(key, 1, 0))]).await, Ok(vec![CommitResult::Done]));
    assert_eq!(store.delete_topic(&acme(), "news").await, Ok(1));
    assert_eq!(server.query::<Vec<String>>(&["KEYS", "belfry:{0}:[tw][pf]:*"]), ["belfry:{0}:tp:id"]);
}
