//! The shards of a single server share a script call, but not their failures.

use std::sync::Arc;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::deliveries::{SettleRequest, WriteResult};
use belfry_domain::State;
use belfry_store_contract::fixture::{ended, intent};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::{RedisServer, unique_instance_id};

fn open_harness(server: &RedisServer, names: KeyNames) -> Harness {
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let client = RedisClient::from_url(&server.url()).unwrap();
    let store = RedisStore::new(client, names, clocks, Arc::new(NoopHealthListener), unique_instance_id());
    Harness::with_store(store, &clock)
}

#[tokio::test]
async fn a_damaged_or_rolled_back_shard_does_not_affect_the_others_in_its_call() {
    let server = RedisServer::start_default();
    let names = KeyNames::new("belfry".into(), 3);
    let harness = open_harness(&server, names.clone());
    let mut settles = Vec::new();
    for shard in 0..3 {
        let mut intents = (0..100).map(|number| intent(&harness, &number.to_string()));
        let in_shard = intents.find(|intent| names.shard_of(&intent.notification.id.0) == shard).unwrap();
        let claim = harness.accept_and_claim(1, in_shard).await.remove(0);
        settles.push(SettleRequest::new(ended(&harness, &claim.delivery, State::Delivered), claim.token));
    }
    // Shard 0 fails after it has buffered its writes.
    let record_key = names.notification(settles[0].next.notification);
    let _: usize = server.query_bytes(&[&b"DEL"[..], &record_key]);
    let _: usize = server.query_bytes(&[&b"RPUSH"[..], &record_key, b"wrong type"]);
    let expected = [WriteResult::Unavailable, WriteResult::Done, WriteResult::Done];

    let () = server.query(&["CONFIG", "RESETSTAT"]);
    assert_eq!(harness.settle_batch(settles.clone()).await, expected);
    let statistics: String = server.query(&["INFO", "commandstats"]);
    assert!(statistics.contains("cmdstat_evalsha:calls=1,"), "{statistics}");
    let stored = harness.records().load(vec![settles[0].next.id]).await.unwrap();
    assert_eq!(stored[0].state, State::Sending { fence: 1 });
    assert_eq!(server.query::<Vec<i64>>(&["HVALS", "belfry:{1}:counts"]), [0]);

    let eras = || server.query::<Vec<Option<String>>>(&["MGET", "belfry:{1}:era", "belfry:{2}:era"]);
    let eras_before = eras();
    let () = server.query(&["SET", "belfry:{2}:seq", "0"]);
    assert_eq!(harness.settle_batch(settles).await, expected);
    assert_eq!(eras()[0], eras_before[0]);
    assert_ne!(eras()[1], eras_before[1]);
}

#[tokio::test]
async fn one_call_finds_a_hold_in_any_shard_and_recovers_a_shard_that_has_gone_back() {
    let server = RedisServer::start_default();
    let harness = open_harness(&server, KeyNames::new("belfry".into(), 3));
    let held_at = harness.store.place_hold(harness.now()).await.unwrap();
    let _: usize = server.query(&["DEL", "belfry:{0}:hold", "belfry:{1}:hold"]);
    // The first call loads the script.
    harness.store.active_hold().await.unwrap();

    let () = server.query(&["CONFIG", "RESETSTAT"]);
    assert_eq!(harness.store.active_hold().await.unwrap(), Some(held_at));
    let statistics: String = server.query(&["INFO", "commandstats"]);
    assert!(statistics.contains("cmdstat_evalsha:calls=1,"), "{statistics}");

    let _: usize = server.query(&["DEL", "belfry:{2}:hold", "belfry:{2}:seq"]);
    assert_eq!(harness.store.active_hold().await.unwrap(), Some(held_at));
}
