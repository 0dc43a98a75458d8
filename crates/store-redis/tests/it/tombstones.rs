//! Cost of purging tombstones: buckets are scanned only as often as tombstones expire.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::deliveries::{AcceptResult, PurgeCounts, PurgeRequest};
use belfry_domain::State;
use belfry_store_contract::fixture::intent;
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;

/// The number of tombstones at which a bucket is split, and of scans per bucket and deduplication window. Both match
/// the Lua scripts.
const BUCKET_CAPACITY: usize = 56;
const SCANS_PER_WINDOW: usize = 8;
const BATCH_SIZE: usize = 128;
const TOMBSTONE_COUNT: usize = 32 * BATCH_SIZE;

fn new_harness(server: &RedisServer) -> Harness {
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let client = RedisClient::from_url(&server.url()).unwrap();
    let names = KeyNames::new("belfry".into(), 1);
    Harness::with_store(
        RedisStore::new(
            client,
            names,
            clocks,
            Arc::new(NoopHealthListener),
            belfry_test_support::redis::unique_instance_id(),
        ),
        &clock,
    )
}

/// Stores `count` notifications whose deliveries have already ended.
async fn store_ended_notifications(harness: &Harness, first_index: usize, count: usize) {
    let intents = (first_index..first_index + count).map(|n| {
        let mut intent = intent(harness, &format!("k{n}"));
        intent.deliveries[0].state = State::Suppressed;
        intent.deliveries[0].ended_at = Some(harness.now());
        intent
    });
    for batch in intents.collect::<Vec<_>>().chunks(BATCH_SIZE) {
        harness.store.accept(batch.to_vec()).await.unwrap();
    }
}

async fn purge(harness: &Harness, limit: usize) -> PurgeCounts {
    let limit = limit.try_into().unwrap();
    harness.store.purge(PurgeRequest { now: harness.now(), record_retention: Duration::ZERO, limit }).await.unwrap()
}

/// Returns the number of buckets scanned since the previous call.
fn take_scan_count(server: &RedisServer) -> usize {
    let stats: String = server.query(&["INFO", "commandstats"]);
    let () = server.query(&["CONFIG", "RESETSTAT"]);
    let call_count = stats.split("cmdstat_hgetall:calls=").nth(1).and_then(|rest| rest.split(',').next());
    call_count.map_or(0, |call_count| call_count.parse().unwrap())
}

#[tokio::test]
async fn a_purge_does_not_scan_all_tombstones() {
    let server = RedisServer::start_default();
    let harness = new_harness(&server);
    store_ended_notifications(&harness, 0, TOMBSTONE_COUNT).await;
    while purge(&harness, 4 * BATCH_SIZE).await.records > 0 {}
    // Replace as many records with tombstones as one purge call allows.
    store_ended_notifications(&harness, TOMBSTONE_COUNT, BATCH_SIZE).await;
    harness.clock.step(1);
    take_scan_count(&server);
    let purge_counts = purge(&harness, BATCH_SIZE).await;
    assert_eq!(purge_counts.records as usize, BATCH_SIZE);
    let split_count = BATCH_SIZE.div_ceil(BUCKET_CAPACITY);
    let scan_count = take_scan_count(&server);
    assert!(scan_count <= (BATCH_SIZE * SCANS_PER_WINDOW).div_ceil(BUCKET_CAPACITY) + split_count + 1, "{scan_count}");
    // An otherwise idle purge scans more buckets, but an immediate second one does not.
    harness.clock.step(2_000);
    purge(&harness, BATCH_SIZE).await;
    assert!(take_scan_count(&server) > TOMBSTONE_COUNT / BUCKET_CAPACITY / 2);
    purge(&harness, BATCH_SIZE).await;
    assert_eq!(take_scan_count(&server), 1);

    // Once the deduplication window has passed, all tombstones are deleted.
    harness.clock.step(16 * 86_400_000);
    let mut deleted_count = 0;
    for _ in 0..TOMBSTONE_COUNT {
        deleted_count += purge(&harness, BATCH_SIZE).await.tombstones as usize;
        harness.clock.step(1_000);
        if deleted_count == TOMBSTONE_COUNT + BATCH_SIZE {
            break;
        }
    }
    assert_eq!(deleted_count, TOMBSTONE_COUNT + BATCH_SIZE);
    assert!(matches!(harness.store.accept(vec![intent(&harness, "k0")]).await.unwrap()[..], [AcceptResult::Created]));
}
