//! Guarantees specific to the file-backed SQLite store: its file, its lock, and the data that survives the process.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{
    AcceptResult, DeliveryStore, PurgeRequest, ReclaimRequest, SettleRequest, WriteResult,
};
use belfry_core::ports::installation::TemplateSnapshot;
use belfry_domain::{State, UnixMs};
use belfry_store_sqlite::{OpenError, SqliteStore};
use tempfile::TempDir;

use super::installation::template_with_files;
use crate::fixture::{
    DEDUP_WINDOW_MS, LEASE_MS, acme, claim_request, ended, intent, intent_for, notification_id, requeued, with_template,
};
use crate::harness::{Harness, ManualClock};

fn open_store(dir: &Path, clock: &Arc<ManualClock>) -> Result<Harness, OpenError> {
    let store = SqliteStore::open(&dir.join("belfry.db"), clock.clone())?;
    Ok(Harness::with_store(store, clock))
}

fn open_error(dir: &Path) -> String {
    match open_store(dir, &ManualClock::new()) {
        Ok(_) => panic!("opened"),
        Err(error) => error.to_string(),
    }
}

/// Copies the files as the disk would hold them if the process died now, without closing or flushing anything.
fn crash_snapshot(dir: &Path) -> TempDir {
    let snapshot = tempfile::tempdir().unwrap();
    for name in ["belfry.db", "belfry.db-wal"] {
        fs::copy(dir.join(name), snapshot.path().join(name)).unwrap();
    }
    snapshot
}

async fn with_open_store(dir: &Path, clock: &Arc<ManualClock>, body: impl AsyncFnOnce(&Harness)) {
    let store = SqliteStore::open(&dir.join("belfry.db"), clock.clone()).unwrap();
    body(&Harness::with_store(store.clone(), clock)).await;
    store.close().await;
}

#[tokio::test]
async fn acknowledged_writes_survive_a_kill() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let before_crash = open_store(dir.path(), &clock).unwrap();
    before_crash.create(intent_for(&before_crash, "sent", "acme", 2)).await;
    let claims = before_crash.claim_batch(claim_request(1, 10)).await.claims;
    let accepted_delivery = ended(&before_crash, &claims[0].delivery, State::Accepted);
    assert_eq!(before_crash.settle(&claims[0], &accepted_delivery).await, WriteResult::Done);
    assert_eq!(before_crash.mark_attempted(&claims[1], 1).await, WriteResult::Done);
    before_crash.create(intent(&before_crash, "waiting")).await;
    let depths = before_crash.store.queue_depths().await.unwrap();

    let snapshot = crash_snapshot(dir.path());
    let after_crash = open_store(snapshot.path(), &clock).unwrap();
    for key in ["sent", "waiting"] {
        assert_eq!(after_crash.load_record(key).await, before_crash.load_record(key).await);
        assert_eq!(
            after_crash.store.get_inputs(notification_id(key)).await.unwrap(),
            before_crash.store.get_inputs(notification_id(key)).await.unwrap()
        );
    }
    assert_eq!(after_crash.store.queue_depths().await.unwrap(), depths);
    assert!(matches!(after_crash.accept(intent(&after_crash, "waiting")).await, AcceptResult::Duplicate(_)));
}

#[tokio::test]
async fn leases_of_a_dead_process_expire_on_open_and_keep_their_tokens() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let before_crash = open_store(dir.path(), &clock).unwrap();
    before_crash.create(intent(&before_crash, "k")).await;
    let claim = before_crash.claim_one(1).await;

    let snapshot = crash_snapshot(dir.path());
    clock.step(10);
    let after_crash = open_store(snapshot.path(), &clock).unwrap();
    let observed_claim = after_crash.store.list_active_claims(10).await.unwrap().remove(0);
    assert_eq!(
        (observed_claim.token, observed_claim.is_expired, observed_claim.lease_until),
        (claim.token, true, clock.now())
    );
    let requeued_delivery = requeued(&after_crash, &claim.delivery);
    assert_eq!(
        after_crash.reclaim(ReclaimRequest { next: requeued_delivery, observed: observed_claim }).await,
        WriteResult::Done
    );
    assert_eq!(after_crash.claim_one(2).await.token.fence, claim.token.fence + 1);
    // If the first process turns out to be alive, its settle is rejected.
    assert_eq!(
        after_crash.settle(&claim, &ended(&after_crash, &claim.delivery, State::Accepted)).await,
        WriteResult::Stale
    );
}

#[tokio::test]
async fn a_lease_that_expired_before_opening_keeps_its_expiry_time() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let before_crash = open_store(dir.path(), &clock).unwrap();
    before_crash.create(intent(&before_crash, "k")).await;
    before_crash.claim_one(1).await;
    let expired_at = UnixMs(clock.now().0 + LEASE_MS);
    let snapshot = crash_snapshot(dir.path());
    clock.step(5 * LEASE_MS);
    let after_crash = open_store(snapshot.path(), &clock).unwrap();
    assert_eq!(after_crash.store.list_active_claims(10).await.unwrap()[0].lease_until, expired_at);
}

#[tokio::test]
async fn the_file_cannot_be_opened_again_until_it_is_closed() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let store = SqliteStore::open(&dir.path().join("belfry.db"), clock.clone()).unwrap();
    let error = open_error(dir.path());
    assert!(error.contains("another Belfry process has") && error.contains("belfry.db"), "{error}");
    let first_store = Harness::with_store(store.clone(), &clock);
    first_store.create(intent(&first_store, "k")).await;
    store.close().await;
    let reopened_store = open_store(dir.path(), &clock).unwrap();
    assert!(reopened_store.load_record("k").await.is_some());
}

#[tokio::test]
async fn a_closed_store_is_unavailable_and_its_wal_is_empty() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let store = SqliteStore::open(&dir.path().join("belfry.db"), clock.clone()).unwrap();
    let h = Harness::with_store(store.clone(), &clock);
    h.create(intent(&h, "k")).await;
    store.close().await;
    assert!(matches!(store.probe().await, Err(StoreError::Unavailable(_))));
    assert!(matches!(store.read(&acme(), notification_id("k")).await, Err(StoreError::Unavailable(_))));
    store.close().await;
    let wal_path = dir.path().join("belfry.db-wal");
    assert!(fs::metadata(wal_path).map_or(0, |metadata| metadata.len()) == 0);
}

#[tokio::test]
async fn writes_fail_while_the_file_is_moved_or_replaced() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let h = open_store(dir.path(), &clock).unwrap();
    h.create(intent(&h, "k")).await;
    let (path, moved_path) = (dir.path().join("belfry.db"), dir.path().join("away"));
    fs::rename(&path, &moved_path).unwrap();
    for is_replaced in [false, true] {
        if is_replaced {
            fs::write(&path, fs::read(&moved_path).unwrap()).unwrap();
        }
        assert!(
            matches!(h.store.accept(vec![intent(&h, "l")]).await, Err(StoreError::Unavailable(_))),
            "{is_replaced}"
        );
        assert!(matches!(h.store.probe().await, Err(StoreError::Unavailable(_))), "{is_replaced}");
    }
    fs::rename(&moved_path, &path).unwrap();
    h.store.probe().await.unwrap();
    h.create(intent(&h, "l")).await;
    assert!(matches!(h.accept(intent(&h, "k")).await, AcceptResult::Duplicate(_)));
}

#[tokio::test]
async fn an_empty_file_is_not_mistaken_for_an_empty_store() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("belfry.db"), "").unwrap();
    let error = open_error(dir.path());
    assert!(error.contains("belfry.db is empty"), "{error}");
    fs::remove_file(dir.path().join("belfry.db")).unwrap();
    // Temporary files left by a process killed while creating the store do not block opening.
    for suffix in ["", "-wal", "-journal"] {
        fs::write(dir.path().join(format!("belfry.db.new{suffix}")), "half").unwrap();
    }
    let h = open_store(dir.path(), &ManualClock::new()).unwrap();
    h.create(intent(&h, "k")).await;
    let file_names: Vec<_> = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert!(file_names.iter().all(|name| !name.to_string_lossy().contains(".new")), "{file_names:?}");
}

#[tokio::test]
async fn the_store_files_are_readable_only_by_their_owner() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let folder = dir.path().join("a").join(".belfry");
    let h = open_store(&folder, &clock).unwrap();
    h.create(intent(&h, "k")).await;
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&folder), 0o700);
    for name in ["belfry.db", "belfry.db-wal", "belfry.db-shm", "belfry.db.lock"] {
        assert_eq!(mode(&folder.join(name)), 0o600, "{name}");
    }
}

#[tokio::test]
async fn a_newer_layout_and_a_foreign_file_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    with_open_store(dir.path(), &ManualClock::new(), async |h| h.create(intent(h, "k")).await).await;
    // The schema version is at byte 60 of the file, big endian (sqlite.org/fileformat.html).
    let path = dir.path().join("belfry.db");
    let mut bytes = fs::read(&path).unwrap();
    bytes[60..64].copy_from_slice(&99_u32.to_be_bytes());
    fs::write(&path, &bytes).unwrap();
    let error = open_error(dir.path());
    assert!(error.contains("layout 99") && error.contains("layout 9"), "{error}");
    // The application id is at byte 68.
    bytes[68..72].copy_from_slice(&1_u32.to_be_bytes());
    fs::write(&path, &bytes).unwrap();
    assert!(open_error(dir.path()).contains("another program"));
    fs::write(&path, "not a database at all, but long enough to look like one to somebody in a hurry").unwrap();
    assert!(open_error(dir.path()).contains("cannot open"));
}

#[tokio::test]
async fn unused_templates_are_purged_after_a_restart() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let record_retention = Duration::from_millis(DEDUP_WINDOW_MS as u64);
    let snapshot = |seed: u8| TemplateSnapshot {
        attachments: [0, seed].map(|seed| AttachmentBlob::for_template(vec![seed; 5_000])).to_vec(),
        ..template_with_files("files")
    };
    with_open_store(dir.path(), &clock, async |h| {
        for (version, seed) in [("used", 1), ("unused", 2), ("current", 3)] {
            h.store.save_template(version, &snapshot(seed)).await.unwrap();
        }
        h.create(with_template(intent(h, "k"), "used")).await;
        // No template is purged while the process that stored it runs, because it may need any of them at any time.
        h.clock.step(2 * DEDUP_WINDOW_MS);
        h.store.purge(PurgeRequest { now: h.now(), record_retention, limit: 10 }).await.unwrap();
        assert!(h.store.get_template("unused").await.unwrap().is_some());
    })
    .await;
    with_open_store(dir.path(), &clock, async |h| {
        h.store.save_template("current", &snapshot(3)).await.unwrap();
        h.store.purge(PurgeRequest { now: h.now(), record_retention, limit: 10 }).await.unwrap();
        for (version, is_retained) in [("used", true), ("unused", false), ("current", true)] {
            assert_eq!(h.store.get_template(version).await.unwrap().is_some(), is_retained, "{version}");
        }
        let conn = rusqlite::Connection::open(dir.path().join("belfry.db")).unwrap();
        let attachment_count: i64 = conn.query_row("SELECT count(*) FROM attachments", [], |row| row.get(0)).unwrap();
        assert_eq!(attachment_count, 3, "expected one shared attachment plus one for each retained template");
    })
    .await;
}

#[tokio::test]
async fn a_dropped_call_still_completes_its_write_and_the_store_keeps_working() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let h = open_store(dir.path(), &clock).unwrap();
    let mut accept = Box::pin(h.store.accept(vec![intent(&h, "k")]));
    // Poll once so that the write is queued, then drop the future before it completes.
    assert!(futures::poll!(&mut accept).is_pending());
    drop(accept);
    // The queue is FIFO, so once this write returns the first one is done.
    h.create(intent(&h, "l")).await;
    assert!(h.load_record("k").await.is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn slow_concurrent_accepts_create_each_intent_exactly_once() {
    const INTENT_COUNT: usize = 1_000;
    let (dir, clock) = (tempfile::tempdir().unwrap(), ManualClock::new());
    let h = Arc::new(open_store(dir.path(), &clock).unwrap());
    let mut tasks = tokio::task::JoinSet::new();
    for task_index in 0..8_u64 {
        let h = h.clone();
        tasks.spawn(async move {
            for batch_index in 0..INTENT_COUNT / 50 {
                let batch: Vec<_> =
                    (0..50).map(|index| intent(&h, &format!("k{}", batch_index * 50 + index))).collect();
                h.store.accept(batch).await.unwrap();
                let claims = h.claim_batch(claim_request(task_index << 32 | batch_index as u64, 20)).await.claims;
                h.store.read(&acme(), notification_id("k0")).await.unwrap();
                let settles = claims
                    .iter()
                    .map(|claim| SettleRequest::new(ended(&h, &claim.delivery, State::Accepted), claim.token));
                let results = h.store.settle(settles.collect()).await.unwrap();
                assert!(results.iter().all(|result| *result == WriteResult::Done));
            }
        });
    }
    while let Some(result) = tasks.join_next().await {
        result.unwrap();
    }
    for index in 0..INTENT_COUNT {
        let record = h.load_record(&format!("k{index}")).await.unwrap();
        // One accept created the record, and the other seven were recognised as duplicates.
        assert_eq!(record.duplicate_count, 7);
        // Claimed once and settled once, or not yet claimed.
        assert!(matches!((record.deliveries[0].rev, record.deliveries[0].state), (2, State::Accepted) | (0, _)));
    }
    let depths = h.store.queue_depths().await.unwrap();
    let waiting_count = depths.lanes[0].waiting as usize;
    assert_eq!((waiting_count + count_ended(&h, INTENT_COUNT).await, depths.lanes[0].sending), (INTENT_COUNT, 0));
}

async fn count_ended(h: &Harness, intent_count: usize) -> usize {
    let mut count = 0;
    for index in 0..intent_count {
        count += usize::from(h.load_record(&format!("k{index}")).await.unwrap().deliveries[0].has_ended());
    }
    count
}
