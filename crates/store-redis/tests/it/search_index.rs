//! Search index entries are deleted with their records, even when a few records live much longer than the rest, and
//! are read in chunks.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::deliveries::PurgeRequest;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::State;
use belfry_store_contract::fixture::{acme, claim_request, due_in, ended, intent, notification_id, query_all};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_contract::live_records::restore_request;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;

/// Number of records per epoch (segment) of the search index, as defined in `lua/record.lua`.
const RECORDS_PER_EPOCH: usize = 4_096;
const ENTRY_BYTES: usize = 26;
const RETENTION: Duration = Duration::from_secs(60);
/// Index entries per record: owner, reference, category, brand and address.
const ENTRIES_PER_RECORD: usize = 5;

/// Returns the total size in bytes of an epoch's index strings.
fn epoch_bytes(server: &RedisServer, epoch: usize) -> usize {
    let keys: Vec<String> = server.query(&["KEYS", &format!("belfry:{{0}}:x{epoch}:*")]);
    keys.iter().map(|key| server.query::<usize>(&["STRLEN", key])).sum()
}

fn new_store(server: &RedisServer, shard_count: u16, clock: &Arc<ManualClock>) -> Arc<RedisStore> {
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let client = RedisClient::from_url(&server.url()).unwrap();
    let names = KeyNames::new("belfry".into(), shard_count);
    RedisStore::new(
        client,
        names,
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    )
}

fn open_store(server: &RedisServer, shard_count: u16) -> Harness {
    let clock = ManualClock::new();
    Harness::with_store(new_store(server, shard_count, &clock), &clock)
}

async fn purge(harness: &Harness) {
    // Each call does one step of the purge.
    for _ in 0..20 {
        harness
            .store
            .purge(PurgeRequest { now: harness.now(), record_retention: RETENTION, limit: 60_000 })
            .await
            .unwrap();
    }
}

#[tokio::test]
async fn an_index_epoch_is_compacted_by_purges_and_deleted_with_its_last_record() {
    let server = RedisServer::start_default();
    let harness = open_store(&server, 1);
    let mut long_lived = due_in(intent(&harness, "lasting"), 3_600_000);
    long_lived.notification.reference = Some("crm".into());
    harness.create(long_lived).await;
    // In total one record more than fits in an epoch, so that the first epoch is complete.
    let short_lived: Vec<_> = (0..RECORDS_PER_EPOCH)
        .map(|n| {
            let mut intent = intent(&harness, &format!("k{n}"));
            intent.notification.reference = Some("crm".into());
            intent.deliveries[0].state = State::Suppressed;
            intent.deliveries[0].ended_at = Some(harness.now());
            intent
        })
        .collect();
    for batch in short_lived.chunks(128) {
        harness.store.accept(batch.to_vec()).await.unwrap();
    }
    assert_eq!(epoch_bytes(&server, 0), RECORDS_PER_EPOCH * ENTRIES_PER_RECORD * ENTRY_BYTES);

    harness.clock.step(61_000);
    purge(&harness).await;
    assert_eq!(epoch_bytes(&server, 0), ENTRIES_PER_RECORD * ENTRY_BYTES);
    let by_reference = SearchQuery { reference: Some("crm".into()), ..query_all(acme()) };
    for query in [by_reference, query_all(acme())] {
        let page = harness.store.search(query).await.unwrap();
        assert_eq!(
            page.records.iter().map(|record| record.notification.id).collect::<Vec<_>>(),
            [notification_id("lasting")]
        );
    }

    harness.clock.step(3_600_000);
    let claim = harness.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    harness.settle(&claim, &ended(&harness, &claim.delivery, State::Accepted)).await;
    harness.clock.step(61_000);
    purge(&harness).await;
    assert_eq!(epoch_bytes(&server, 0), 0);
    let epochs: Vec<String> = server.query(&["ZRANGE", "belfry:{0}:epochs", "0", "-1"]);
    assert_eq!(epochs, ["1"]);
}

#[tokio::test]
async fn a_small_page_does_not_take_a_round_trip_for_each_record() {
    let server = RedisServer::start_default();
    let harness = open_store(&server, 1);
    let mut intents: Vec<_> = (0..500).map(|n| intent(&harness, &format!("k{n}"))).collect();
    for rare_intent in &mut intents[200..202] {
        rare_intent.notification.class = "rare".into();
    }
    for batch in intents.chunks(100) {
        harness.store.accept(batch.to_vec()).await.unwrap();
    }
    let () = server.query(&["CONFIG", "RESETSTAT"]);
    let mut query = SearchQuery { class: Some("rare".into()), limit: 1, ..query_all(acme()) };
    for key in ["k201", "k200"] {
        let page = harness.store.search(query.clone()).await.unwrap();
        assert_eq!(Vec::from_iter(page.records.iter().map(|record| record.notification.id)), [notification_id(key)]);
        query.after = page.next_cursor;
    }
    // Each call of the search script lists the epochs once.
    let stats: String = server.query(&["INFO", "commandstats"]);
    let call_count = stats.split("cmdstat_zrevrangebyscore:calls=").nth(1).and_then(|rest| rest.split(',').next());
    assert_eq!(call_count, Some("5"));
}

#[tokio::test]
async fn reaching_the_scan_limit_in_one_shard_skips_no_record_of_another() {
    let server = RedisServer::start_default();
    let harness = open_store(&server, 2);
    let names = KeyNames::new("belfry".into(), 2);
    let keys_in_shard = |shard: u16| -> Vec<String> {
        (0..100).map(|n| format!("k{n}")).filter(|key| names.shard_of(&notification_id(key).0) == shard).collect()
    };
    let shard_keys = [0, 1].map(keys_in_shard);
    let (oldest_key, middle_key, newest_key) = (&shard_keys[1][0], &shard_keys[0][0], &shard_keys[1][1]);
    for key in [oldest_key, middle_key, newest_key] {
        harness.create(intent(&harness, key)).await;
        harness.clock.step(1_000);
    }
    // Between `middle_key` and `newest_key`, shard 0 has more epochs without a match than one search scans.
    let middle_position: f64 = server.query(&["ZSCORE", "belfry:{0}:epochs", "0"]);
    for epoch in 1..=100_u32 {
        let position = (middle_position + f64::from(epoch)).to_string();
        let _: usize = server.query(&["ZADD", "belfry:{0}:epochs", &position, &epoch.to_string()]);
    }

    let mut query = query_all(acme());
    for expected_keys in [vec![newest_key], vec![middle_key, oldest_key]] {
        let page = harness.store.search(query.clone()).await.unwrap();
        assert_eq!(
            Vec::from_iter(page.records.iter().map(|record| record.notification.id)),
            Vec::from_iter(expected_keys.into_iter().map(|key| notification_id(key)))
        );
        query.after = page.next_cursor;
    }
    assert_eq!(query.after, None);
}

#[tokio::test]
async fn records_that_an_older_node_stored_are_found_by_label() {
    let server = RedisServer::start_default();
    let harness = open_store(&server, 1);
    let query = SearchQuery { brand: Some("default".into()), ..query_all(acme()) };
    let count = async || harness.store.search(query.clone()).await.unwrap().records.len();
    harness.create(intent(&harness, "restored")).await;
    harness.claim_and_finish(1, State::Delivered).await;
    assert!(harness.try_restore(restore_request(&harness.move_all_finished().await[0])).await);
    let () = server.query(&["EVAL", "redis.call('DEL', unpack(redis.call('KEYS', '*:x0:*')))", "0"]);
    assert_eq!(count().await, 1);
    assert_eq!(server.query::<usize>(&["ZREMRANGEBYLEX", "belfry:{0}:restored", "[b", "(c"]), 1);
    assert_eq!(count().await, 1);

    harness.create(intent(&harness, "older")).await;
    let remove_brand_entry = "for _, key in ipairs(redis.call('KEYS', '*:x0:*')) do
          if redis.call('GETRANGE', key, 0, 0) == 'b' then return redis.call('DEL', key) end
        end";
    assert_eq!(server.query::<usize>(&["EVAL", remove_brand_entry, "0"]), 1);
    new_store(&server, 1, &harness.clock).fence_older_nodes().await.unwrap();
    assert_eq!(count().await, 2);
    harness.create(intent(&harness, "newer")).await;
    assert_eq!(count().await, 3);
}
