//! The hold after a restore, which must apply across several nodes and shards.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::StoreError;
use belfry_store_contract::fixture::{claim_request, due_in, intent};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_redis::client::{RedisClient, key_slot};
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::cluster::Cluster;

use crate::script_client::retry_until_ok;

fn open_store(url: &str, shard_count: u16, clock: &Arc<ManualClock>) -> Arc<RedisStore> {
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    RedisStore::new(
        RedisClient::from_url(url).unwrap(),
        KeyNames::new("belfry".into(), shard_count),
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    )
}

fn start_node(url: &str, shard_count: u16, clock: &Arc<ManualClock>) -> Harness {
    Harness::with_store(open_store(url, shard_count, clock), clock)
}

async fn claim_count(node: &Harness, nonce: u64) -> usize {
    node.claim_batch(claim_request(nonce, 100)).await.claims.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn hold_overrides_cached_due_work_and_release_wakes_the_node() {
    let (server, clock) = (RedisServer::start_default(), ManualClock::new());
    let (first_node, second_node) = (start_node(&server.url(), 4, &clock), start_node(&server.url(), 4, &clock));
    for key in ["a", "b", "c"] {
        second_node.create(intent(&second_node, key)).await;
    }
    assert_eq!(claim_count(&second_node, 1).await, 3);
    // The second node creates these itself, because another node's wake-up would clear its cache of due times.
    for key in ["d", "e"] {
        second_node.create(due_in(intent(&second_node, key), 10)).await;
    }
    // `next_due` is read from the cache. Retry, because the cache is cleared when the wake-up subscription starts.
    let mut nonce = 1;
    let cached_due_at = retry_until_ok(Duration::from_secs(10), async || {
        nonce += 1;
        let batch = second_node.claim_batch(claim_request(nonce, 100)).await;
        assert!(batch.claims.is_empty());
        batch.next_due.ok_or_else(|| StoreError::Unavailable("no due time is cached yet".into()))
    })
    .await;
    // The cache does not expire, because the manual clock's monotonic time stands still.
    clock.step(10);
    assert_eq!(cached_due_at, second_node.now(), "the cached work must be due");
    let held_at = first_node.store.place_hold(first_node.now()).await.unwrap();
    for _ in 0..4 {
        nonce += 1;
        assert_eq!(claim_count(&second_node, nonce).await, 0);
    }
    first_node.store.lift_hold(held_at).await.unwrap();
    let mut claimed_count = 0;
    retry_until_ok(Duration::from_secs(10), async || {
        nonce += 1;
        claimed_count += claim_count(&second_node, nonce).await;
        match claimed_count {
            2 => Ok(()),
            _ => Err(StoreError::Unavailable("the released deliveries were not both claimed yet".into())),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hold_fails_while_a_shard_is_unavailable_and_a_retry_completes_it() {
    let (cluster, clock) = (Cluster::start(), ManualClock::new());
    let url = cluster.url();
    let first_node = start_node(&url, 16, &clock);
    for n in 0..48 {
        first_node.create(intent(&first_node, &format!("k{n}"))).await;
    }
    let slot = key_slot(&KeyNames::new("belfry".into(), 16).sequence(3));
    let source_index = cluster.slot_owner(slot);
    let target_index = (source_index + 1) % 3;
    cluster.begin_migration(slot, source_index, target_index);
    let first_attempt_at = first_node.now();
    let error = first_node.store.place_hold(first_attempt_at).await.unwrap_err();
    assert!(error.to_string().contains("unavailable"), "{error}");
    while cluster.move_keys(slot, source_index, target_index, 100) > 0 {}
    cluster.finish_migration(slot, source_index, target_index);
    // The hold keeps the timestamp of the first attempt.
    clock.step(10_000);
    let held_at =
        retry_until_ok(Duration::from_secs(10), async || first_node.store.place_hold(first_node.now()).await).await;
    assert_eq!(held_at, first_attempt_at);
    assert_eq!(claim_count(&start_node(&url, 16, &clock), 1).await, 0);
}

#[tokio::test]
async fn a_partly_applied_hold_is_completed_by_the_next_startup() {
    let (server, clock) = (RedisServer::start_default(), ManualClock::new());
    let first_node = start_node(&server.url(), 4, &clock);
    first_node.create(intent(&first_node, "k")).await;
    let held_at = first_node.now();
    let () = server.query(&["HSET", "belfry:{i}:install", "hold", &held_at.0.to_string()]);
    assert_eq!(first_node.store.active_hold().await.unwrap(), None);
    open_store(&server.url(), 4, &clock).prepare().await.unwrap();
    assert_eq!(first_node.store.active_hold().await.unwrap(), Some(held_at));
    assert_eq!(claim_count(&first_node, 1).await, 0);
    first_node.store.lift_hold(held_at).await.unwrap();
    open_store(&server.url(), 4, &clock).prepare().await.unwrap();
    assert_eq!(first_node.store.active_hold().await.unwrap(), None, "a released hold must not be reapplied");
    assert_eq!(claim_count(&first_node, 2).await, 1);
}

#[tokio::test]
async fn recovery_reapplies_a_lost_hold_before_the_shard_grants_claims() {
    let (server, clock) = (RedisServer::start_default(), ManualClock::new());
    let first_node = start_node(&server.url(), 1, &clock);
    first_node.create(intent(&first_node, "k")).await;
    let held_at = first_node.store.place_hold(first_node.now()).await.unwrap();
    let () = server.query(&["DEL", "belfry:{0}:hold"]);
    let () = server.query(&["SET", "belfry:{0}:seq", "1"]);
    clock.step(10_000);
    assert_eq!(claim_count(&first_node, 1).await, 0);
    assert_eq!(first_node.store.active_hold().await.unwrap(), Some(held_at));
    assert_eq!(claim_count(&start_node(&server.url(), 1, &clock), 2).await, 0);
}

/// A node that starts while a hold is being released may reapply the hold to shards that have already released it.
#[tokio::test]
async fn a_late_node_does_not_reapply_a_released_hold() {
    let (server, clock) = (RedisServer::start_default(), ManualClock::new());
    let first_node = start_node(&server.url(), 2, &clock);
    first_node.create(intent(&first_node, "k")).await;
    let held_at = first_node.store.place_hold(first_node.now()).await.unwrap();
    first_node.store.lift_hold(held_at).await.unwrap();
    // Recreate what the late node saw: a hold with no sign of its release, which its startup applies to all shards.
    let _: i64 = server.query(&["HSET", "belfry:{i}:install", "hold", &held_at.0.to_string()]);
    let late_node = open_store(&server.url(), 2, &clock);
    late_node.prepare().await.unwrap();
    assert_eq!(first_node.store.active_hold().await.unwrap(), None);
    assert_eq!(claim_count(&first_node, 1).await, 1);
    // A later restore gets a distinct hold timestamp, even if the clock has gone back.
    first_node.store.lift_hold(held_at).await.unwrap();
    clock.step(-5_000);
    let second_hold_at = first_node.store.place_hold(first_node.now()).await.unwrap();
    assert_eq!(second_hold_at.0, held_at.0 + 1);
    assert_eq!(first_node.store.active_hold().await.unwrap(), Some(second_hold_at));
}
