//! What a store does after it was copied from SQLite to Redis, and on to a Cluster with another shard count.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::Address;
use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::copy::{BATCH_ITEMS, Export, Section};
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, PlannedNotification, PurgeRequest};
use belfry_core::ports::journal::JournalEntry;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::recipients::Profile;
use belfry_core::ports::records::{CounterChange, Transaction};
use belfry_core::ports::search::SearchQuery;
use belfry_core::ports::topics::SubscriberChanges;
use belfry_domain::NotificationId;
use belfry_domain::delivery::State;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::copy::RedisCopy;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::redis::{shared, shared_cluster, unique_instance_id, unique_prefix};

use crate::fixture::{acme, claim_request, intent, query_all};
use crate::harness::{Harness, ManualClock};
use crate::live_records::restore_request;
use crate::samples::{device, device_ref, workflow_key, workflow_write};

fn new_source() -> (Harness, Arc<dyn Export>) {
    let clock = ManualClock::new();
    let store = SqliteStore::in_memory(clock.clone());
    (Harness::with_store(store.clone(), &clock), store)
}

/// Returns both copies. Each part is imported twice, as after an interruption.
async fn copies(harness: &Harness, mut source: Arc<dyn Export>) -> Vec<Harness> {
    let mut copies = Vec::new();
    for (url, shard_count) in [(shared(), 3), (shared_cluster(), 5)] {
        let client = RedisClient::from_url(&url).unwrap();
        let names = KeyNames::new(unique_prefix(), shard_count);
        let clocks = Clocks { node: harness.clock.clone(), store: StoreClock::Custom(harness.clock.clone()) };
        let store = RedisStore::new(client, names, clocks, Arc::new(NoopHealthListener), unique_instance_id());
        let target = RedisCopy::new(store.clone(), &[acme()]);
        for section in [Section::Live, Section::Records, Section::Counters] {
            for part in (0..source.part_count(section)).flat_map(|part| [part; 2]) {
                source.export(section, part, &target).await.unwrap();
            }
        }
        target.finish_import().await.unwrap();
        assert!(!store.eras().await.unwrap().contains(&String::new()), "the era of a source that never restarted");
        copies.push(Harness::with_store(store, &harness.clock));
        source = Arc::new(target);
    }
    copies
}

async fn finish_some(harness: &Harness, count: u64) {
    for number in 0..count {
        harness.create(intent(harness, &format!("finished {number}"))).await;
        harness.claim_and_finish(number, State::Delivered).await;
        harness.clock.step(1_000);
    }
}

async fn positions(harness: &Harness, limit: u16) -> Vec<(u64, NotificationId)> {
    let mut found = Vec::new();
    let mut query = SearchQuery { limit, ..query_all(acme()) };
    loop {
        let page = harness.store.search_with_positions(query.clone()).await.unwrap();
        found.extend(page.records.iter().map(|(position, record)| (*position, record.notification.id)));
        query.after = page.next_cursor;
        if query.after.is_none() {
            return found;
        }
    }
}

#[tokio::test]
async fn searches_page_through_the_same_positions() {
    let (source, export) = new_source();
    let intents: Vec<_> = (0..BATCH_ITEMS + 9).map(|number| intent(&source, &number.to_string())).collect();
    for batch in intents.chunks(MAX_BATCH_ITEMS) {
        source.accept_batch(batch.to_vec()).await;
    }
    let expected = positions(&source, 100).await;
    assert_eq!(expected.len(), intents.len());
    for copy in copies(&source, export).await {
        assert_eq!(copy.store.queue_depths().await, source.store.queue_depths().await);
        copy.create(intent(&copy, "new")).await;
        assert_eq!(positions(&copy, 37).await[1..], expected);
    }
}

#[tokio::test]
async fn records_move_to_and_from_history_at_their_old_positions() {
    let (source, export) = new_source();
    finish_some(&source, 8).await;
    let expected = positions(&source, 100).await;
    let moved = source.move_all_finished().await;
    for copy in copies(&source, export).await {
        for whole in &moved {
            assert!(copy.try_restore(restore_request(whole)).await);
        }
        assert_eq!(positions(&copy, 1).await, expected);
        let mut moved_again = copy.move_all_finished().await;
        moved_again.sort_by_key(|whole| whole.position);
        assert_eq!(moved_again, moved);
    }
}

#[tokio::test]
async fn a_claim_keeps_its_fence_lease_and_attempted_mark() {
    let (source, export) = new_source();
    source.create(intent(&source, "claimed")).await;
    let claim = source.claim_one(7).await;
    source.mark_attempted(&claim, claim.delivery.rev).await;
    let attempted = source.load_delivery(&claim.delivery).await;
    assert!(attempted.marked_attempted);
    source.clock.step(3_600_000);
    for copy in copies(&source, export).await {
        assert_eq!(copy.load_delivery(&attempted).await, attempted);
        assert_eq!(copy.store.list_active_claims(9).await, source.store.list_active_claims(9).await);
        assert!(copy.claim_batch(claim_request(8, 1)).await.claims.is_empty());
    }
}

#[tokio::test]
async fn records_expire_on_time() {
    let (source, export) = new_source();
    finish_some(&source, 40).await;
    for copy in copies(&source, export).await {
        copy.store
            .purge(PurgeRequest { now: copy.now(), record_retention: Duration::from_millis(20_500), limit: 500 })
            .await
            .unwrap();
        assert_eq!(copy.store.count_records().await, Ok(20));
    }
}

#[tokio::test]
async fn a_journal_keeps_each_deliverys_order_and_goes_on() {
    async fn entries(harness: &Harness) -> Vec<JournalEntry> {
        let batch = harness.store.fetch_changes("audit", "node").await.unwrap();
        let mut entries: Vec<_> = batch.entries.into_iter().map(|(entry, _)| entry).collect();
        entries.sort_by_key(|entry| entry.delivery);
        entries
    }
    let (source, export) = new_source();
    source.store.register_sinks(vec!["audit".into()], Duration::from_secs(3_600)).await.unwrap();
    finish_some(&source, 55).await;
    let copies = copies(&source, export).await;
    source.create(intent(&source, "new")).await;
    assert_eq!(entries(&source).await.len(), 111);
    for copy in copies {
        copy.create(intent(&copy, "new")).await;
        assert_eq!(entries(&copy).await, entries(&source).await);
    }
}

#[tokio::test]
async fn recipients_keep_their_topics_mutes_tokens_and_addresses() {
    let (source, export) = new_source();
    let changes = SubscriberChanges { add: (0..900).map(|number| number.to_string()).collect(), ..Default::default() };
    for topic in ["kept", "deleted"] {
        source.store.update_subscribers(&acme(), topic, &changes).await.unwrap();
    }
    source.store.delete_topic(&acme(), "deleted").await.unwrap();
    source.store.set_topic_muted(&acme(), "7", "kept", true).await.unwrap();
    source.register("7", device("phone", "token")).await;
    let profile = Profile { phone: Some(Address("+46701234567".into())), ..Profile::default() };
    source.store.put_profile(&acme(), "7", &profile).await.unwrap();
    let expected = source.store.list_recipient_topics(&acme(), "7", None, 9).await;
    for copy in copies(&source, export).await {
        assert_eq!(copy.store.find_by_address(&acme(), "+46701234567", None).await.unwrap().recipients, ["7"]);
        assert_eq!(copy.store.list_topics(&acme(), None, 9).await, source.store.list_topics(&acme(), None, 9).await);
        assert_eq!(copy.store.list_recipient_topics(&acme(), "7", None, 9).await, expected);
        assert_eq!(copy.store.update_subscribers(&acme(), "kept", &changes).await.unwrap().added, 0);
        assert_eq!(copy.store.list_recipients(&acme(), None, 9).await.unwrap().recipients.len(), 1);
        copy.register("8", device("phone", "token")).await;
        assert_eq!(copy.store.get_device(&acme(), &device_ref("7", "phone")).await, Ok(None));
    }
}

#[tokio::test]
async fn counters_keep_their_totals() {
    let (source, export) = new_source();
    let group = workflow_key(1, 0);
    let transactions = (0..9).map(|partition| Transaction {
        writes: vec![workflow_write(workflow_key(partition, 1), 0, 1)],
        counters: vec![CounterChange { group, name: "runs".into(), delta: 2 }],
    });
    source.store.commit_records(transactions.collect()).await.unwrap();
    for copy in copies(&source, export).await {
        assert_eq!(copy.store.get_counters(group).await, Ok([("runs".into(), 18)].into()));
    }
}

#[tokio::test]
async fn a_recipient_cursor_starts_over_with_another_shard_count() {
    let (source, export) = new_source();
    for name in ["ann", "bob", "cy", "di"] {
        source.register(name, device("phone", name)).await;
    }
    let copies = copies(&source, export).await;
    let cursor = copies[0].store.list_recipients(&acme(), None, 3).await.unwrap().next_cursor;
    for (copy, count) in copies.iter().zip([1, 4]) {
        assert_eq!(copy.store.list_recipients(&acme(), cursor.as_deref(), 9).await.unwrap().recipients.len(), count);
    }
    let cursor_of_0_2 = cursor.as_deref().unwrap().strip_suffix("000003");
    for (marker, count) in [(None, 1), (Some("1".into()), 4)] {
        copies[0].store.set_marker(Marker::Copied, marker).await.unwrap();
        assert_eq!(copies[0].store.list_recipients(&acme(), cursor_of_0_2, 9).await.unwrap().recipients.len(), count);
    }
}

#[tokio::test]
async fn every_notification_keeps_a_shared_attachment() {
    let (source, export) = new_source();
    let blob = AttachmentBlob::new(&acme(), b"terms".to_vec());
    let with_blob =
        |number: u64| PlannedNotification { attachments: vec![blob.clone()], ..intent(&source, &number.to_string()) };
    for number in 0..12 {
        source.create(with_blob(number)).await;
        source.claim_and_finish(number, State::Delivered).await;
    }
    for copy in copies(&source, export).await {
        let moved = copy.move_all_finished().await;
        let contents: Vec<_> =
            moved.iter().map(|whole| &*whole.content.as_ref().unwrap().attachments[0].content).collect();
        assert_eq!(contents, [b"terms"; 12]);
    }
}
