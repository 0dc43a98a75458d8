//! The data that remains in Redis after records move to the history store.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::deliveries::PurgeRequest;
use belfry_domain::State;
use belfry_store_contract::fixture::{acme, as_sms, due_in, intent, query_all};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_contract::live_records::{MOVE_AFTER_MS, restore_request};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;

const SHARD_KEY_PREFIX: &str = "belfry:{0}:";

fn new_harness(server: &RedisServer) -> Harness {
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let client = RedisClient::from_url(&server.url()).unwrap();
    let (names, instance_id) = (KeyNames::new("belfry".into(), 1), belfry_test_support::redis::unique_instance_id());
    Harness::with_store(RedisStore::new(client, names, clocks, Arc::new(NoopHealthListener), instance_id), &clock)
}

/// Stores finished SMS notifications, of which every tenth has failed.
async fn store_finished(harness: &Harness, count: usize) {
    let to_intent = |n: usize| {
        let mut intent = as_sms(intent(harness, &format!("k{n}")), &format!("{n:064x}"));
        intent.deliveries[0].state = if n.is_multiple_of(10) { State::Failed } else { State::Suppressed };
        intent.deliveries[0].ended_at = Some(harness.now());
        intent
    };
    for batch in (0..count).map(to_intent).collect::<Vec<_>>().chunks(128) {
        harness.store.accept(batch.to_vec()).await.unwrap();
    }
}

/// Moves every finished record, then lets the index be compacted.
async fn move_and_compact(harness: &Harness) -> usize {
    let moved_count = harness.move_all_finished().await.len();
    harness.clock.step(MOVE_AFTER_MS);
    assert_eq!(harness.take_all_movable(0).await, []);
    moved_count
}

fn shard_keys(server: &RedisServer) -> Vec<Vec<u8>> {
    server.query(&["KEYS", &format!("{SHARD_KEY_PREFIX}*")])
}

#[tokio::test]
async fn a_moved_record_takes_under_64_bytes_even_beside_scheduled_ones() {
    // Enough records to fill more than one epoch (segment) of the search index. A scheduled record prevents the first
    // epoch from being deleted.
    const COUNT: usize = 4_500;
    let server = RedisServer::start_default();
    let harness = new_harness(&server);
    harness.create(due_in(intent(&harness, "scheduled"), 100 * MOVE_AFTER_MS)).await;
    store_finished(&harness, COUNT).await;
    assert_eq!(move_and_compact(&harness).await, COUNT);
    let memory_usage = |key: &Vec<u8>| server.query_bytes::<usize>(&[b"MEMORY", b"USAGE", key, b"SAMPLES", b"0"]);
    let byte_count: usize = shard_keys(&server).iter().map(memory_usage).sum();
    assert!(byte_count < 64 * COUNT, "{} bytes per record", byte_count / COUNT);
    assert_eq!(harness.store.search(query_all(acme())).await.unwrap().records.len(), 1);
}

#[tokio::test]
async fn only_tombstones_and_counters_remain_after_a_restore_and_a_second_move() {
    let server = RedisServer::start_default();
    let harness = new_harness(&server);
    store_finished(&harness, 40).await;
    for whole_record in harness.move_all_finished().await {
        assert!(harness.try_restore(restore_request(&whole_record)).await);
    }
    assert_eq!(move_and_compact(&harness).await, 40);
    let to_name = |key: &Vec<u8>| String::from_utf8_lossy(&key[SHARD_KEY_PREFIX.len()..]).into_owned();
    let mut names: BTreeSet<String> = shard_keys(&server).iter().map(to_name).collect();
    for name in "z0 buckets counts epochs era keeps live mover movescan ord phonegap pos run seq tombs".split(' ') {
        names.remove(name);
    }
    assert_eq!(names, BTreeSet::new());
}

#[tokio::test]
async fn changes_are_tracked_only_while_a_mover_runs() {
    let server = RedisServer::start_default();
    let harness = new_harness(&server);
    let is_tracking = || server.query::<bool>(&["EXISTS", &format!("{SHARD_KEY_PREFIX}changed")]);
    let finish = async |nonce: u64| {
        harness.create(intent(&harness, &format!("k{nonce}"))).await;
        harness.claim_and_finish(nonce, State::Failed).await;
    };
    finish(1).await;
    assert!(!is_tracking());
    assert_eq!(harness.move_all_finished().await.len(), 1);
    finish(2).await;
    assert!(is_tracking());

    harness.clock.step(61 * 60_000);
    let record_retention = Duration::from_secs(86_400);
    let request = PurgeRequest { now: harness.now(), record_retention, limit: 10 };
    harness.store.purge(request).await.unwrap();
    finish(3).await;
    assert!(!is_tracking());
    assert_eq!(harness.move_all_finished().await.len(), 2);
}
