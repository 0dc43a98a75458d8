//! Runs the record suites again, moving each record to the history store as soon as it finishes. Also tests the
//! behaviour that only a store with history has.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use crate::memory_history::MemoryHistory;
use belfry_core::archive_usage::ArchiveUsage;
use belfry_core::crypto::vault::Vault;
use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{AcceptResult, PurgeRequest, SmsSummary, WriteResult};
use belfry_core::ports::history::{HistoryStore as _, UpsertResult};
use belfry_core::ports::retention::RecordVersion;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, NotificationId, State, UnixMs};
use belfry_store_postgres::{PostgresHistory, PostgresOptions};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::{shared, unique_instance_id, unique_prefix};
use futures::FutureExt as _;

use super::{deliveries, journal, retention, support, with_every_record_moved};
use crate::fixture::{
    KEEP_CONTENT_MS, PARKED, acme, as_sms, ended, intent, next_revision, notification_id, query_all,
    query_by_recipient, requeued, to_recipient,
};
use crate::harness::{Harness, ManualClock};
use crate::moved::{Archive, HistoryParts};

with_every_record_moved!(
    a_moved_record_is_read_whole_and_its_duplicates_are_counted,
    a_write_restores_the_record_with_its_content,
    one_cursor_pages_through_both_stores,
    the_latest_sms_is_found_in_either_store,
    content_and_record_expire_separately,
    a_node_without_the_archive_keeps_expired_rows_until_it_is_abandoned,
    content_without_retention_is_never_copied,
    an_erased_record_cannot_be_stored_again,
    a_search_deletes_the_row_of_an_interrupted_erasure,
    a_journal_entry_finds_its_moved_record,
    an_erasure_also_deletes_the_expired_row_of_a_reused_id,
    a_rebuild_keeps_the_record_that_reuses_an_erased_id,
    a_delayed_move_cannot_overwrite_a_later_change,
    a_delayed_move_cannot_bring_back_erased_content,
);

/// A record retention that is longer than the deduplication window.
const LONG_RETENTION: Duration = Duration::from_secs(20 * 86_400);

fn harness_with_history(history: &Arc<MemoryHistory>) -> Harness {
    let clock = ManualClock::new();
    Harness::with_history(SqliteStore::in_memory(clock.clone()), history.clone(), &clock)
}

/// All cases share one test and one database, because setting up either takes longer than most cases do.
#[tokio::test]
async fn slow_the_suites_pass_on_redis_with_history_in_postgres() {
    let postgres = PostgresServer::start();
    let options = PostgresOptions { timeout: Duration::from_secs(600), ..PostgresOptions::new(postgres.url()) };
    let history = Arc::new(PostgresHistory::new(&options).unwrap());
    let suites = [HISTORY_CASES, journal::HISTORY_CASES, retention::HISTORY_CASES, support::HISTORY_CASES];
    let sharded_cases = suites.iter().chain(deliveries::HISTORY_SUITES).copied().flatten().map(|case| (case, 4));
    let one_shard_cases = deliveries::ONE_SHARD_HISTORY_CASES.iter().map(|case| (case, 1));
    let mut failed_names = Vec::new();
    for ((name, run), shard_count) in sharded_cases.chain(one_shard_cases) {
        let clock = ManualClock::new();
        let live = RedisStore::new(
            RedisClient::from_url(&shared()).unwrap(),
            KeyNames::new(unique_prefix(), shard_count),
            Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) },
            Arc::new(NoopHealthListener),
            unique_instance_id(),
        );
        if AssertUnwindSafe(run(Harness::with_history(live, history.clone(), &clock))).catch_unwind().await.is_err() {
            failed_names.push(name);
        }
        postgres.clear_history();
    }
    assert!(failed_names.is_empty(), "{failed_names:#?}");
}

fn parts(h: &Harness) -> &HistoryParts {
    h.history_parts().unwrap()
}

fn advance_clock(h: &Harness, duration: Duration) {
    h.clock.step(duration.as_millis().try_into().unwrap());
}

async fn is_live(h: &Harness, key: &str) -> bool {
    h.store.read(&acme(), notification_id(key)).await.unwrap().is_some()
}

async fn search_ids(h: &Harness, mut query: SearchQuery) -> Vec<NotificationId> {
    let mut ids = Vec::new();
    loop {
        let page = h.records().search(query.clone()).await.unwrap();
        assert!(page.records.len() <= usize::from(query.limit));
        ids.extend(page.records.iter().map(|record| record.notification.id));
        query.after = page.next_cursor;
        if query.after.is_none() {
            return ids;
        }
    }
}

async fn a_moved_record_is_read_whole_and_its_duplicates_are_counted(h: Harness) {
    let id = notification_id("k");
    h.create(intent(&h, "k")).await;
    h.accept(intent(&h, "k")).await;
    let delivered = h.claim_and_finish(1, State::Delivered).await;
    assert!(!is_live(&h, "k").await);
    let AcceptResult::Duplicate(record) = h.accept(intent(&h, "k")).await else { panic!("expected the record") };
    assert_eq!((record.duplicate_count, &record.deliveries[0]), (2, &delivered));
    let mut other_request = intent(&h, "k");
    other_request.notification.fingerprint.request_hash = "1e".repeat(32);
    assert!(matches!(h.accept(other_request).await, AcceptResult::Duplicate(same) if same == record));
    assert_eq!(h.records().read_by_delivery(&acme(), delivered.id).await.unwrap(), Some(*record));
    assert_eq!(h.records().list_duplicates(id).await.unwrap().len(), 2);
    assert_eq!(h.records().get_inputs(id).await.unwrap(), Some(intent(&h, "k").inputs));
    assert!(!is_live(&h, "k").await, "neither a read nor a duplicate restores the record");
}

async fn a_write_restores_the_record_with_its_content(h: Harness) {
    let blob = AttachmentBlob { id: AttachmentId::new(&acme(), b"invoice"), content: b"invoice".as_slice().into() };
    let mut new_intent = to_recipient(intent(&h, "k"), "anna");
    new_intent.attachments = vec![blob.clone()];
    let (id, inputs) = (new_intent.notification.id, new_intent.inputs.clone());
    h.create(new_intent).await;
    let parked = h.claim_and_finish(1, PARKED).await;
    assert_eq!(h.records().get_attachments(id, vec![blob.id]).await.unwrap(), [Some(b"invoice".to_vec())]);
    assert_eq!(h.records().queue_depths().await.unwrap().parked_count, 1);

    assert_eq!(h.apply(&requeued(&h, &parked)).await, WriteResult::Done);
    assert_eq!(h.records().queue_depths().await.unwrap().parked_count, 0);
    assert_eq!(h.store.get_attachments(id, vec![blob.id]).await.unwrap(), [Some(b"invoice".to_vec())]);
    let in_state = |state| SearchQuery { state: Some(state), ..query_by_recipient("anna") };
    assert_eq!(search_ids(&h, in_state(StateName::Parked)).await, [], "the outdated row must not match");
    assert_eq!(search_ids(&h, in_state(StateName::Queued)).await, [id]);
    assert_eq!(search_ids(&h, query_all(acme())).await, [id]);

    let claim = h.claim_one(2).await;
    assert_eq!(claim.inputs, Some(inputs));
    h.settle(&claim, &ended(&h, &claim.delivery, State::Delivered)).await;
    assert_eq!(search_ids(&h, in_state(StateName::Delivered)).await, [id]);
    assert!(!is_live(&h, "k").await);
}

async fn one_cursor_pages_through_both_stores(h: Harness) {
    let mut ids = Vec::new();
    for index in 0..14 {
        let new_intent = intent(&h, &format!("k{index}"));
        let cancelled = ended(&h, &new_intent.deliveries[0], State::Cancelled);
        ids.insert(0, new_intent.notification.id);
        h.create(new_intent).await;
        if index % 3 > 0 {
            h.apply(&cancelled).await;
        }
        // This record is in both stores.
        if index == 7 {
            h.apply(&requeued(&h, &cancelled)).await;
        }
        h.clock.step(1);
    }
    for limit in [1, 2, 5, 14, 100] {
        assert_eq!(search_ids(&h, SearchQuery { limit, ..query_all(acme()) }).await, ids, "{limit}");
    }
    let first_page = h.records().search(SearchQuery { limit: 4, ..query_all(acme()) }).await.unwrap();
    h.finish_and_move(&query_all(acme())).await;
    let rest = search_ids(&h, SearchQuery { after: first_page.next_cursor, ..query_all(acme()) }).await;
    assert_eq!(rest, ids[first_page.records.len()..], "a cursor stays valid when records move");
}

async fn the_latest_sms_is_found_in_either_store(h: Harness) {
    for key in ["older", "newer"] {
        let sms = as_sms(intent(&h, key), "ann");
        let delivery = sms.deliveries[0].clone();
        h.create(sms).await;
        assert_eq!(h.records().latest_sms_to("ann").await.unwrap(), [(acme(), SmsSummary::from(&delivery))]);
        let accepted = h.claim_and_finish(h.now().0.unsigned_abs(), State::Accepted).await;
        assert_eq!(h.records().latest_sms_to("ann").await.unwrap(), [(acme(), SmsSummary::from(&accepted))]);
        h.clock.step(1);
    }
}

async fn content_and_record_expire_separately(h: Harness) {
    let h = h.with_retention(LONG_RETENTION, Archive::Off);
    for (nonce, key, state) in [(1, "sent", State::Delivered), (2, "failed", State::Failed)] {
        h.create(intent(&h, key)).await;
        h.claim_and_finish(nonce, state).await;
    }
    let keep_content = Duration::from_millis(KEEP_CONTENT_MS);
    advance_clock(&h, keep_content);
    assert_eq!(h.records().get_inputs(notification_id("sent")).await.unwrap(), None);
    assert!(h.records().get_inputs(notification_id("failed")).await.unwrap().is_some());

    // The deduplication window has closed by now, but a repeated request is a duplicate while the record exists.
    advance_clock(&h, LONG_RETENTION - keep_content - Duration::from_millis(1));
    let purge_request = || PurgeRequest { now: h.now(), record_retention: LONG_RETENTION, limit: 100 };
    h.records().purge(purge_request()).await.unwrap();
    assert!(matches!(h.accept(intent(&h, "sent")).await, AcceptResult::Duplicate(_)));
    h.clock.step(1);
    assert_eq!((h.load_record("sent").await, search_ids(&h, query_all(acme())).await), (None, vec![]));
    assert_eq!(h.records().search_including_expired(query_all(acme())).await.unwrap().records.len(), 2);

    advance_clock(&h, Duration::from_secs(2 * 86_400));
    h.records().purge(purge_request()).await.unwrap();
    parts(&h).combined.expire_once().await.unwrap();
    assert_eq!(parts(&h).history.get(&[notification_id("sent")]).await.unwrap(), [None]);
    h.create(intent(&h, "sent")).await;
}

async fn content_without_retention_is_never_copied(h: Harness) {
    let mut code = intent(&h, "code");
    code.notification.keep_content_ms = 0;
    h.create(code).await;
    let claim = h.claim_one(1).await;
    let receipt_until = Some(UnixMs(h.now().0 + 60_000));
    h.settle(&claim, &Delivery { receipt_until, ..next_revision(&claim.delivery, State::Accepted) }).await;
    let entry = parts(&h).history.get_entries(&[notification_id("code")]).await.unwrap().remove(0).unwrap();
    assert_eq!(entry.content, None);
}

async fn an_erased_record_cannot_be_stored_again(h: Harness) {
    let ids = [notification_id("k")];
    h.create(to_recipient(intent(&h, "k"), "anna")).await;
    let accepted = h.claim_and_finish(1, State::Accepted).await;
    let outdated_version = RecordVersion::from_record(&h.load_record("k").await.unwrap());
    let delivered = next_revision(&accepted, State::Delivered);
    h.apply(&delivered).await;
    assert_eq!(h.records().tombstone_records(vec![outdated_version]).await.unwrap(), [false]);

    let stale_entry = parts(&h).history.get_entries(&ids).await.unwrap().remove(0).unwrap();
    let version = RecordVersion::from_record(&stale_entry.row.record);
    for _ in 0..2 {
        assert_eq!(h.records().tombstone_records(vec![version]).await.unwrap(), [true]);
    }
    assert_eq!(parts(&h).history.upsert(&[stale_entry]).await.unwrap(), [UpsertResult::Erased]);
    assert_eq!(parts(&h).history.get_entries(&ids).await.unwrap(), [None]);
    assert_eq!(search_ids(&h, query_by_recipient("anna")).await, []);
    assert_eq!(h.apply(&next_revision(&delivered, State::Bounced)).await, WriteResult::NotFound);
    assert!(matches!(h.accept(intent(&h, "k")).await, AcceptResult::Tombstoned(_)));
}

async fn a_search_deletes_the_row_of_an_interrupted_erasure(h: Harness) {
    let ids = [notification_id("k")];
    h.create(to_recipient(intent(&h, "k"), "anna")).await;
    h.claim_and_finish(1, State::Delivered).await;
    let stale_entry = parts(&h).history.get_entries(&ids).await.unwrap().remove(0).unwrap();
    let mut tombstone = stale_entry.row.moved_tombstone().tombstone;
    tombstone.dedup_until = stale_entry.row.record.notification.dedup_until;
    assert_eq!(h.store.erase_moved(vec![tombstone]).await.unwrap(), [true]);

    assert_eq!(search_ids(&h, query_by_recipient("anna")).await, []);
    assert_eq!(parts(&h).history.upsert(&[stale_entry]).await.unwrap(), [UpsertResult::Erased]);
    assert_eq!(parts(&h).history.get_entries(&ids).await.unwrap(), [None]);
}

async fn a_journal_entry_finds_its_moved_record(h: Harness) {
    h.store.register_sinks(vec!["sink".into()], Duration::from_secs(60)).await.unwrap();
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Delivered).await;
    let entries = h.records().fetch_changes("sink", "node").await.unwrap().entries;
    let records: Vec<_> = entries.into_iter().map(|(_, record)| record).collect();
    assert_eq!(records, vec![Some(h.load_record("k").await.unwrap()); 2]);
}

/// Accepts a notification whose deduplication window lasts one second, and finishes it.
async fn finish_with_short_window(h: &Harness, nonce: u64, recipient: &str) {
    let mut new_intent = to_recipient(intent(h, "k"), recipient);
    new_intent.notification.dedup_until = UnixMs(h.now().0 + 1_000);
    h.create(new_intent).await;
    h.claim_and_finish(nonce, State::Delivered).await;
}

async fn an_erasure_also_deletes_the_expired_row_of_a_reused_id(h: Harness) {
    let h = h.with_retention(Duration::from_secs(1), Archive::Off);
    finish_with_short_window(&h, 1, "anna").await;
    h.clock.step(1_000);
    h.store.purge(PurgeRequest { now: h.now(), record_retention: LONG_RETENTION, limit: 100 }).await.unwrap();
    finish_with_short_window(&h, 2, "bert").await;
    h.records().search_including_expired(query_by_recipient("anna")).await.unwrap();
    assert_eq!(parts(&h).history.search(&query_by_recipient("anna"), UnixMs(0)).await.unwrap().rows, []);
    assert_eq!(search_ids(&h, query_by_recipient("bert")).await, [notification_id("k")]);
}

async fn a_rebuild_keeps_the_record_that_reuses_an_erased_id(h: Harness) {
    finish_with_short_window(&h, 1, "anna").await;
    h.clock.step(1_000);
    let version = RecordVersion::from_record(&h.load_record("k").await.unwrap());
    assert_eq!(h.records().tombstone_records(vec![version]).await.unwrap(), [true]);
    finish_with_short_window(&h, 2, "bert").await;
    parts(&h).combined.rebuild_tombstones(|reason| panic!("{reason}")).await.unwrap();
    assert_eq!(h.load_record("k").await.unwrap().notification.recipient.as_deref(), Some("bert"));
}

async fn a_delayed_move_cannot_overwrite_a_later_change(h: Harness) {
    h.create(intent(&h, "k")).await;
    let failed = h.claim_and_finish(1, State::Failed).await;
    let stale_entry = parts(&h).history.get_entries(&[failed.notification]).await.unwrap().remove(0).unwrap();
    let finish_slow_move = async || {
        parts(&h).history.upsert(std::slice::from_ref(&stale_entry)).await.unwrap();
        assert_eq!(h.store.replace_with_moved(vec![stale_entry.row.moved_tombstone()]).await.unwrap(), [false]);
    };
    h.apply(&requeued(&h, &failed)).await;
    finish_slow_move().await;
    let delivered = h.claim_and_finish(2, State::Delivered).await;
    finish_slow_move().await;
    assert_eq!(h.load_delivery(&failed).await, delivered);
    assert_eq!(search_ids(&h, query_all(acme())).await, [failed.notification]);
}

#[tokio::test]
async fn an_outage_affects_only_moved_records() {
    let history = Arc::new(MemoryHistory::default());
    let h = harness_with_history(&history);
    h.create(intent(&h, "moved")).await;
    let parked = h.claim_and_finish(1, PARKED).await;
    let version = RecordVersion::from_record(&h.load_record("moved").await.unwrap());
    h.records().queue_depths().await.unwrap();
    history.set_available(false);

    let store = h.records();
    assert!(matches!(store.read(&acme(), version.id).await, Err(StoreError::Unavailable(_))));
    assert!(store.load(vec![parked.id]).await.is_err() && store.search(query_all(acme())).await.is_err());
    assert!(store.apply(vec![requeued(&h, &parked)]).await.is_err());
    assert!(store.tombstone_records(vec![version]).await.is_err());
    assert_eq!(store.queue_depths().await.unwrap().parked_count, 1, "the last known count is reported");
    assert_eq!(h.load_record("absent").await, None);

    let results = store.accept(vec![intent(&h, "moved"), intent(&h, "new")]).await.unwrap();
    assert!(matches!(results[..], [AcceptResult::Tombstoned(_), AcceptResult::Created]));
    let queued = SearchQuery { state: Some(StateName::Queued), ..query_all(acme()) };
    assert_eq!(search_ids(&h, queued).await, [notification_id("new")]);
    let claim = h.claim_one(2).await;
    assert_eq!(h.settle_in_place(&claim, &ended(&h, &claim.delivery, State::Accepted)).await, WriteResult::Done);
    assert!(parts(&h).mover.move_once().await.is_err() && is_live(&h, "new").await);

    history.set_available(true);
    parts(&h).combined.probe_history().await.unwrap();
    h.clock.step(60_000);
    h.move_finished().await;
    assert_eq!(history.entries().len(), 2);
    assert!(matches!(h.accept(intent(&h, "moved")).await, AcceptResult::Duplicate(_)));
}

/// An erasure first converts the moved tombstone to an ordinary one, and only then deletes the history row. Until the
/// tombstone changes, a restore that has already read the row can put the record back in the live store. If the row
/// were gone by then, a retry of the erasure would find nothing to erase.
#[tokio::test]
async fn an_interrupted_erasure_keeps_the_row_while_the_record_can_be_restored() {
    // Fail each of the erasure's three history store calls in turn: read the row, write the marker, delete the row.
    for successful_calls in 0..3 {
        let history = Arc::new(MemoryHistory::default());
        let h = harness_with_history(&history);
        h.create(to_recipient(intent(&h, "k"), "anna")).await;
        let accepted = h.claim_and_finish(1, State::Accepted).await;
        // Restores the record, and does not move it again.
        h.records().apply(vec![next_revision(&accepted, State::Delivered)]).await.unwrap();
        let version = RecordVersion::from_record(&h.load_record("k").await.unwrap());
        let rows = history.entries();

        history.fail_after(successful_calls);
        assert!(h.records().tombstone_records(vec![version]).await.is_err());
        assert_eq!(history.entries(), rows);
        assert_eq!(is_live(&h, "k").await, successful_calls < 2);

        history.set_available(true);
        if !search_ids(&h, query_by_recipient("anna")).await.is_empty() {
            assert_eq!(h.records().tombstone_records(vec![version]).await.unwrap(), [true]);
        }
        assert!(history.entries().is_empty() && !is_live(&h, "k").await);
        assert_eq!(history.upsert(&rows).await.unwrap(), [UpsertResult::Erased]);
    }
}

#[tokio::test]
async fn a_rebuild_gives_a_restored_backup_the_tombstones_of_moved_and_erased_records() {
    let history = Arc::new(MemoryHistory::default());
    let (original, backup) = (harness_with_history(&history), harness_with_history(&history));
    backup.create(intent(&backup, "erased")).await;
    let claim = backup.claim_one(1).await;
    backup.settle_in_place(&claim, &ended(&backup, &claim.delivery, State::Delivered)).await;
    for (nonce, key) in [(1, "erased"), (2, "later")] {
        original.create(intent(&original, key)).await;
        original.claim_and_finish(nonce, State::Delivered).await;
    }
    let version = RecordVersion::from_record(&original.load_record("erased").await.unwrap());
    original.records().tombstone_records(vec![version]).await.unwrap();

    parts(&backup).combined.rebuild_tombstones(|reason| panic!("{reason}")).await.unwrap();
    assert_eq!(backup.load_record("erased").await, None);
    assert!(matches!(backup.accept(intent(&backup, "erased")).await, AcceptResult::Tombstoned(_)));
    assert!(matches!(backup.accept(intent(&backup, "later")).await, AcceptResult::Duplicate(_)));
    backup.create(intent(&backup, "new")).await;
    let one_per_page = SearchQuery { limit: 1, ..query_all(acme()) };
    assert_eq!(search_ids(&backup, one_per_page).await, ["new", "later"].map(notification_id));
}

#[tokio::test]
async fn an_expired_row_stays_until_it_is_archived() {
    let history = Arc::new(MemoryHistory::default());
    let h = harness_with_history(&history).with_retention(LONG_RETENTION, Archive::On);
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Delivered).await;
    let record = h.load_record("k").await.unwrap();
    let (archive, lease) = (h.archive_source(), Duration::from_secs(10));
    for (elapsed, expected_count) in [(lease, 0), (LONG_RETENTION, 1), (Duration::ZERO, 0), (lease, 1)] {
        advance_clock(&h, elapsed);
        parts(&h).combined.expire_once().await.unwrap();
        let request = PurgeRequest { now: h.now(), record_retention: LONG_RETENTION, limit: 10 };
        let leased_records = archive.purge_keeping_records(request, lease).await.unwrap().records;
        assert_eq!(leased_records, vec![record.clone(); expected_count]);
    }
    assert_eq!(history.entries()[0].content, None, "content does not wait for the archive");
    assert_eq!(archive.tombstone_records(vec![RecordVersion::from_record(&record)]).await.unwrap(), [true]);
    assert_eq!(history.entries(), []);
}

async fn a_delayed_move_cannot_bring_back_erased_content(h: Harness) {
    let history = &parts(&h).history;
    for (nonce, key) in [(1, "first move"), (2, "later move")] {
        h.create(intent(&h, key)).await;
        h.accept(intent(&h, key)).await;
        let delivered = h.claim_and_finish(nonce, State::Delivered).await;
        let ids = [notification_id(key)];
        let delayed = history.get_entries(&ids).await.unwrap().remove(0).unwrap();
        assert!(delayed.content.is_some());
        if key == "first move" {
            h.records().apply(vec![next_revision(&delivered, State::Delivered)]).await.unwrap();
            history.delete(&[delayed.row.version()]).await.unwrap();
        }
        let record = h.records().read(&acme(), ids[0]).await.unwrap().unwrap();
        assert!(h.records().delete_content(RecordVersion::from_record(&record)).await.unwrap());
        history.upsert(std::slice::from_ref(&delayed)).await.unwrap();
        assert_eq!(history.get_entries(&ids).await.unwrap().remove(0).unwrap().content, None, "{key}");

        h.move_finished().await;
        let moved = history.get_entries(&ids).await.unwrap().remove(0).unwrap();
        assert_eq!((moved.row.position, moved.row.expires_at), (delayed.row.position, delayed.row.expires_at));
        assert_eq!((moved.content, moved.duplicates), (None, delayed.duplicates));
    }
}

async fn a_node_without_the_archive_keeps_expired_rows_until_it_is_abandoned(h: Harness) {
    let vault = Vault::new(h.store.clone(), h.clock.clone(), "", &[7; 32]);
    ArchiveUsage::set(&vault).await.unwrap();
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Delivered).await;
    advance_clock(&h, Duration::from_secs(30 * 86_400));
    for is_kept in [true, false] {
        parts(&h).combined.expire_once().await.unwrap();
        assert_eq!(parts(&h).history.get(&[notification_id("k")]).await.unwrap()[0].is_some(), is_kept);
        ArchiveUsage::clear(&vault).await.unwrap();
    }
}
