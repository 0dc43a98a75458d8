//! Corrupt or missing values in Redis must not affect the records around them.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{AcceptResult, PurgeRequest, SettleRequest, WriteResult};
use belfry_core::ports::preferences::{PreferenceRecord, RecipientRef};
use belfry_domain::preferences::Preferences;
use belfry_domain::{DeliveryId, State, UnixMs};
use belfry_store_contract::fixture::{LEASE_MS, acme, claim_request, ended, intent, intent_for, notification_id};
use belfry_store_contract::harness::{Harness, ManualClock, START};
use belfry_store_contract::samples::manual_suppression;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;

#[derive(Default)]
struct UnreadableRecorder(Mutex<Vec<DeliveryId>>);

impl StoreHealthListener for UnreadableRecorder {
    fn report(&self, event: StoreHealthEvent) {
        if let StoreHealthEvent::Unreadable { delivery, .. } = event {
            self.0.lock().unwrap().push(delivery);
        }
    }
}

struct RedisFixture {
    server: RedisServer,
    names: KeyNames,
    unreadable_recorder: Arc<UnreadableRecorder>,
    harness: Harness,
}

impl RedisFixture {
    /// Creates a single-shard store with one due notification for each key.
    async fn with_notifications(keys: &[&str]) -> Self {
        let (server, clock, unreadable_recorder) =
            (RedisServer::start_default(), ManualClock::new(), Arc::new(UnreadableRecorder::default()));
        let names = KeyNames::new("belfry".into(), 1);
        let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
        let client = RedisClient::from_url(&server.url()).unwrap();
        let store = RedisStore::new(
            client,
            names.clone(),
            clocks,
            unreadable_recorder.clone(),
            belfry_test_support::redis::unique_instance_id(),
        );
        let harness = Harness::with_store(store, &clock);
        for key in keys {
            harness.create(intent(&harness, key)).await;
        }
        Self { server, names, unreadable_recorder, harness }
    }

    fn delivery_id(&self, key: &str) -> DeliveryId {
        intent(&self.harness, key).deliveries[0].id
    }

    /// Corrupts a stored delivery by overwriting its last 200 bytes.
    fn corrupt_delivery(&self, key: &str) {
        let redis_key = self.names.delivery(self.delivery_id(key));
        let length: usize = self.server.query_bytes(&[&b"STRLEN"[..], &redis_key]);
        let offset = (length - 200).to_string();
        let _: usize = self.server.query_bytes(&[&b"SETRANGE"[..], &redis_key, offset.as_bytes(), &[0xff; 200]]);
    }

    fn delete_delivery(&self, key: &str) {
        let deleted_count: usize = self.server.query_bytes(&[&b"DEL"[..], &self.names.delivery(self.delivery_id(key))]);
        assert_eq!(deleted_count, 1);
    }
}

#[tokio::test]
async fn an_unreadable_delivery_blocks_no_claim_settle_or_sweep() {
    let fixture = RedisFixture::with_notifications(&["a", "broken", "b", "c"]).await;
    let harness = &fixture.harness;
    fixture.corrupt_delivery("broken");
    let broken_id = fixture.delivery_id("broken");
    let claims = harness.claim_batch(claim_request(1, 10)).await.claims;
    assert_eq!(claims.len(), 3);
    assert_eq!(*fixture.unreadable_recorder.0.lock().unwrap(), [broken_id]);
    // Load the corrupt delivery together with healthy ones, then try a write that has to read it.
    let loaded_deliveries =
        harness.store.load(vec![claims[0].delivery.id, broken_id, claims[1].delivery.id]).await.unwrap();
    assert_eq!(loaded_deliveries.len(), 2);
    let settle_request = |index: usize| {
        SettleRequest::new(ended(harness, &claims[index].delivery, State::Accepted), claims[index].token)
    };
    let mut broken_settle = settle_request(0);
    let broken_delivery = Arc::make_mut(&mut broken_settle.next);
    (broken_delivery.id, broken_delivery.rev) = (broken_id, 99);
    broken_settle.token = harness
        .store
        .list_active_claims(10)
        .await
        .unwrap()
        .iter()
        .find(|active_claim| active_claim.id == broken_id)
        .unwrap()
        .token;
    let settle_results = harness.store.settle(vec![settle_request(0), broken_settle, settle_request(1)]).await.unwrap();
    assert_eq!(settle_results, [WriteResult::Done, WriteResult::NotFound, WriteResult::Done]);
    // The corrupt delivery's lease expires like any other. Its claim stays listed because no worker can decide its
    // outcome.
    harness.clock.step(LEASE_MS);
    assert_eq!(
        harness
            .store
            .list_active_claims(10)
            .await
            .unwrap()
            .iter()
            .filter(|active_claim| active_claim.is_expired)
            .count(),
        2
    );
    // Reading that specific record returns a corruption error.
    let read_result = harness.store.read(&acme(), notification_id("broken")).await;
    assert!(matches!(read_result, Err(StoreError::Corrupt(_))), "{read_result:?}");
    assert_eq!(*fixture.unreadable_recorder.0.lock().unwrap(), [broken_id], "must be reported only once");
}

#[tokio::test]
async fn a_deleted_delivery_does_not_block_the_queue() {
    let fixture = RedisFixture::with_notifications(&["gone", "a", "b"]).await;
    let harness = &fixture.harness;
    fixture.delete_delivery("gone");
    let claims = harness.claim_batch(claim_request(1, 10)).await.claims;
    assert_eq!(claims.len(), 2);
    for claim in &claims {
        let result = harness.settle(claim, &ended(harness, &claim.delivery, State::Accepted)).await;
        assert_eq!(result, WriteResult::Done);
    }
    let depths = harness.store.queue_depths().await.unwrap();
    assert!(depths.lanes.iter().all(|lane| (lane.due, lane.sending) == (0, 0)), "{depths:?}");
    assert!(harness.claim_batch(claim_request(2, 10)).await.claims.is_empty());
    harness.clock.step(86_400_000 * 30);
    let purge_request = PurgeRequest { now: harness.now(), record_retention: Duration::from_secs(60), limit: 100 };
    assert_eq!(harness.store.purge(purge_request).await.unwrap().records, 2);
}

#[tokio::test]
async fn deleting_a_record_or_sibling_during_a_claim_blocks_no_settle() {
    let fixture = RedisFixture::with_notifications(&["a", "no record", "b"]).await;
    let harness = &fixture.harness;
    harness.create(intent_for(harness, "two", "acme", 2)).await;
    let mut claims = harness.claim_batch(claim_request(1, 10)).await.claims;
    let sibling = claims.pop().unwrap().delivery;
    assert_eq!(sibling.notification, notification_id("two"));
    let deleted_keys = [fixture.names.notification(notification_id("no record")), fixture.names.delivery(sibling.id)];
    assert_eq!(fixture.server.query_bytes::<usize>(&[&b"DEL"[..], &deleted_keys[0], &deleted_keys[1]]), 2);
    let settles =
        claims.iter().map(|claim| SettleRequest::new(ended(harness, &claim.delivery, State::Accepted), claim.token));
    assert_eq!(harness.store.settle(settles.collect()).await.unwrap(), vec![WriteResult::Done; 4]);
    assert!(harness.store.read(&acme(), notification_id("b")).await.unwrap().unwrap().deliveries[0].has_ended());
    harness.clock.step(86_400_000 * 30);
    let purge_request = PurgeRequest { now: harness.now(), record_retention: Duration::from_secs(60), limit: 100 };
    assert_eq!(harness.store.purge(purge_request).await.unwrap().records, 3);
}

#[tokio::test]
async fn duplicate_of_an_unreadable_record_fails_only_its_own_request() {
    let fixture = RedisFixture::with_notifications(&["broken", "a"]).await;
    let harness = &fixture.harness;
    fixture.corrupt_delivery("broken");
    let (healthy_result, corrupt_result) = futures::join!(
        harness.store.accept(vec![intent(harness, "a"), intent(harness, "new")]),
        harness.store.accept(vec![intent(harness, "broken")])
    );
    assert_eq!(healthy_result.unwrap().len(), 2);
    assert!(matches!(corrupt_result, Err(StoreError::Corrupt(_))), "{corrupt_result:?}");
}

#[tokio::test]
async fn callers_batched_after_an_unreadable_record_get_their_own_results() {
    let fixture = RedisFixture::with_notifications(&["broken", "a", "b"]).await;
    let harness = &fixture.harness;
    fixture.corrupt_delivery("broken");
    // The runtime has one thread, so all three requests are queued before the shard's batch task runs.
    let (corrupt_result, created_result, duplicate_result) = futures::join!(
        harness.store.accept(vec![intent(harness, "broken"), intent(harness, "a")]),
        harness.store.accept(vec![intent(harness, "new")]),
        harness.store.accept(vec![intent(harness, "b")])
    );
    assert!(matches!(corrupt_result, Err(StoreError::Corrupt(_))), "{corrupt_result:?}");
    let (created_result, duplicate_result) = (created_result.unwrap(), duplicate_result.unwrap());
    assert!(matches!(created_result[..], [AcceptResult::Created]), "{created_result:?}");
    let [AcceptResult::Duplicate(record)] = &duplicate_result[..] else { panic!("{duplicate_result:?}") };
    assert_eq!(record.notification.id, notification_id("b"));
}

/// One node with a fast clock must not delete records that all the other nodes still need.
#[tokio::test]
async fn a_purge_by_a_node_with_a_fast_clock_deletes_nothing() {
    let server = RedisServer::start_default();
    let fast_clock = ManualClock::new();
    let client = RedisClient::from_url(&server.url()).unwrap();
    let clocks = Clocks { node: fast_clock.clone(), store: StoreClock::Server };
    let names = KeyNames::new("belfry".into(), 1);
    let store = RedisStore::new(
        client,
        names,
        clocks,
        Arc::new(UnreadableRecorder::default()),
        belfry_test_support::redis::unique_instance_id(),
    );
    let harness = Harness::with_store(store, &fast_clock);
    harness.create(intent(&harness, "k")).await;
    harness.claim_and_finish(1, State::Accepted).await;
    fast_clock.step(86_400_000 * 40);
    let purge_request = PurgeRequest { now: harness.now(), record_retention: Duration::from_secs(60), limit: 100 };
    assert_eq!(harness.store.purge(purge_request).await.unwrap().records, 0);
    assert!(harness.load_record("k").await.is_some());
}

/// An entry that was evicted or deleted manually must not cut the listing short.
#[tokio::test]
async fn a_missing_suppression_hash_does_not_truncate_the_list() {
    let fixture = RedisFixture::with_notifications(&[]).await;
    let entries: Vec<_> = (0..5).map(|n| manual_suppression(&n.to_string(), UnixMs(START.0 + n))).collect();
    for entry in &entries {
        fixture.harness.suppress(&acme(), entry).await;
    }
    for index in [1, 3] {
        let id = entries[index].id(&acme());
        let deleted_count: usize =
            fixture.server.query_bytes(&[&b"DEL"[..], &fixture.names.address_suppressions(&id.address_key)]);
        assert_eq!(deleted_count, 1);
    }
    let remaining_entries: Vec<_> = [4, 2, 0].map(|index| entries[index].clone()).into();
    let page = fixture.harness.store.list_suppressions(&acme(), None, 2).await.unwrap();
    assert_eq!(page.entries, remaining_entries[..2]);
    let second_page = fixture.harness.store.list_suppressions(&acme(), page.next_cursor.as_deref(), 2).await.unwrap();
    assert_eq!((second_page.entries.as_slice(), second_page.next_cursor), (&remaining_entries[2..], None));
}

#[tokio::test]
async fn a_suppression_key_of_the_wrong_type_fails_only_its_own_address() {
    let fixture = RedisFixture::with_notifications(&[]).await;
    let store = &fixture.harness.store;
    let [valid_entry, corrupt_entry, unstored_entry] =
        [0, 1, 2].map(|n| manual_suppression(&n.to_string(), UnixMs(START.0 + n)));
    for entry in [&valid_entry, &corrupt_entry] {
        fixture.harness.suppress(&acme(), entry).await;
    }
    let key = fixture.names.address_suppressions(&corrupt_entry.id(&acme()).address_key);
    let () = fixture.server.query_bytes(&[&b"SET"[..], &key, b"text"]);
    let results = store
        .find_suppressions([&valid_entry, &corrupt_entry, &unstored_entry].map(|entry| entry.addressee(&acme())).into())
        .await;
    assert_eq!((&results[0], &results[2]), (&Ok(vec![valid_entry.clone()]), &Ok(Vec::new())));
    assert!(
        matches!(&results[1], Err(StoreError::Corrupt(what)) if what.to_string().contains("wrong type")),
        "{results:?}"
    );
    // The listing continues past the broken entry.
    let first_page = store.list_suppressions(&acme(), None, 1).await.unwrap();
    assert!(first_page.entries.is_empty() && first_page.next_cursor.is_some(), "{first_page:?}");
    assert_eq!(
        store.list_suppressions(&acme(), first_page.next_cursor.as_deref(), 1).await.unwrap().entries,
        [valid_entry]
    );
}

#[tokio::test]
async fn a_preference_key_of_the_wrong_type_fails_only_its_own_recipient() {
    let fixture = RedisFixture::with_notifications(&[]).await;
    let recipients = ["ann", "broken", "bob"].map(|name| RecipientRef { owner: acme(), recipient: name.into() });
    let key = fixture.names.preferences(&recipients[1].preferences_key());
    let _: usize = fixture.server.query_bytes(&[&b"RPUSH"[..], &key, b"item"]);
    let record = PreferenceRecord {
        preferences: Preferences::default(),
        changed_at: START,
        set_by: "key_1".into(),
        block: None,
    };
    assert!(fixture.harness.store.swap_preferences(&recipients[0], None, Some(&record)).await.unwrap());
    let results = fixture.harness.store.get_preferences(recipients.into()).await;
    assert_eq!(results[0], Ok(Some(record)));
    assert!(matches!(&results[1..], [Err(StoreError::Corrupt(_)), Ok(None)]), "{results:?}");
}

#[tokio::test]
async fn many_consecutive_missing_suppressions_do_not_truncate_the_list() {
    let fixture = RedisFixture::with_notifications(&[]).await;
    let entries: Vec<_> = (0..40).map(|n| manual_suppression(&n.to_string(), UnixMs(START.0 + n))).collect();
    for entry in &entries {
        fixture.harness.suppress(&acme(), entry).await;
    }
    for entry in &entries[1..] {
        let key = fixture.names.address_suppressions(&entry.id(&acme()).address_key);
        let _: usize = fixture.server.query_bytes(&[&b"DEL"[..], &key]);
    }
    assert_eq!(fixture.harness.store.list_suppressions(&acme(), None, 1).await.unwrap().entries, entries[..1]);
}
