//! Tests for failures that cannot be triggered through the store traits: a full disk, a panic, a hanging writer.

use std::sync::mpsc::sync_channel;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::{DeliveryStore, DueUrgency, Owner, PlannedNotification};
use belfry_core::ports::installation::{InstallationStore, TemplateSnapshot};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::UnixMs;
use belfry_domain::notification::Fingerprint;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Notification, NotificationId};
use tempfile::TempDir;

use crate::database::{Result, SqliteCore};
use crate::errors::DbError;
use crate::file::DatabaseFile;
use crate::store::SqliteStore;
use crate::syncer::{Syncer, WalSync};
use crate::writer::{self, AckMode, WriteJob, WriteOperation, Writer};

pub(super) struct StoppedClock;

#[async_trait::async_trait]
impl Clock for StoppedClock {
    fn now(&self) -> UnixMs {
        UnixMs(1)
    }

    fn monotonic(&self) -> MonotonicTime {
        Duration::ZERO
    }

    async fn sleep_until(&self, _until: MonotonicTime) {}
}

pub(super) fn template_files(text: &str) -> TemplateSnapshot {
    TemplateSnapshot { files: text.to_owned(), attachments: Vec::new() }
}

pub(super) fn open_temp_store() -> (TempDir, Arc<SqliteStore>) {
    let dir = tempfile::tempdir().unwrap();
    let store = SqliteStore::open(&dir.path().join("belfry.db"), Arc::new(StoppedClock)).unwrap();
    (dir, store)
}

fn expect_unavailable<T: std::fmt::Debug>(result: Result<T, impl Into<StoreError>>) -> String {
    match result.map_err(Into::into) {
        Err(StoreError::Unavailable(reason)) => reason.to_string(),
        other => panic!("{other:?}"),
    }
}

async fn set_max_pages(store: &SqliteStore, max_pages: i64) {
    let set_page_limit = move |db: &mut SqliteCore, _| {
        // The limit takes effect immediately, even inside a transaction. A value below the file's size means the
        // current size.
        Ok(db.conn.pragma_update_and_check(None, "max_page_count", max_pages, |_| Ok(()))?)
    };
    store.executor.write(AckMode::OnDisk, set_page_limit).await.unwrap();
}

#[tokio::test]
async fn the_file_shrinks_after_a_purge_without_further_writes() {
    let (dir, store) = open_temp_store();
    let fill_and_purge = |db: &mut SqliteCore, _| {
        db.needs_vacuum = true;
        Ok(db.conn.execute_batch("CREATE TABLE big AS SELECT zeroblob(40000000); DROP TABLE big")?)
    };
    store.executor.write(AckMode::OnDisk, fill_and_purge).await.unwrap();
    let reader = rusqlite::Connection::open(dir.path().join("belfry.db")).unwrap();
    let shrink = async {
        while reader.pragma_query_value(None, "page_count", |row| row.get::<_, i64>(0)).unwrap() > 4_500 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), shrink).await.expect("the file shrinks to about 16 MiB");
}

#[tokio::test]
async fn a_full_disk_makes_writes_unavailable_until_space_is_freed() {
    let (_dir, store) = open_temp_store();
    store.save_template("before", &template_files("files")).await.unwrap();
    set_max_pages(&store, 1).await;
    let large_content = "x".repeat(200_000);
    for _ in 0..3 {
        assert_eq!(
            expect_unavailable(store.save_template("large", &template_files(&large_content)).await),
            "the disk is full"
        );
    }
    // Reads, and writes that need no space, still work.
    assert_eq!(store.get_template("before").await.unwrap(), Some(template_files("files")));
    assert_eq!(store.renew(Vec::new()).await.unwrap(), []);
    assert_eq!(store.get_template("large").await.unwrap(), None);
    set_max_pages(&store, 1_000_000).await;
    store.save_template("large", &template_files(&large_content)).await.unwrap();
    assert_eq!(store.get_template("large").await.unwrap(), Some(template_files(&large_content)));
}

#[tokio::test]
async fn the_probe_fails_from_the_first_refused_write_until_space_is_freed() {
    let (_dir, store) = open_temp_store();
    store.probe().await.unwrap();
    set_max_pages(&store, 1).await;
    let large_notification = |key| PlannedNotification { inputs: "x".repeat(20_000), ..new_notification(key) };
    assert_eq!(expect_unavailable(store.accept(vec![large_notification("refused")]).await), "the disk is full");
    for _ in 0..3 {
        // A small write still succeeds, which must not be taken for recovery.
        store.executor.write(AckMode::OnDisk, |db, now| db.probe(now)).await.unwrap();
        assert_eq!(expect_unavailable(store.probe().await), "the disk is full");
    }
    set_max_pages(&store, 1_000_000).await;
    store.probe().await.unwrap();
    let count_padding = |db: &mut SqliteCore, _| {
        Ok(db.conn.query_row("SELECT count(*) FROM meta WHERE key = 'padding'", [], |row| row.get::<_, i64>(0))?)
    };
    assert_eq!(store.executor.write(AckMode::OnDisk, count_padding).await.unwrap(), 0);
    store.accept(vec![large_notification("accepted")]).await.unwrap();
}

#[tokio::test]
async fn a_panic_aborts_only_its_own_transaction() {
    let (_dir, store) = open_temp_store();
    let panicking_operation = |db: &mut SqliteCore, _| -> Result<()> {
        db.adjust_counter("outbox", 7);
        panic!("on purpose")
    };
    expect_unavailable(store.executor.write(AckMode::OnDisk, panicking_operation).await);
    expect_unavailable(store.executor.read(|_, _| -> Result<()> { panic!("on purpose") }).await);
    store.probe().await.unwrap();
    assert_eq!(store.list().await.unwrap(), []);
    let outbox_count = store.executor.write(AckMode::OnDisk, |db, _| db.counter_value("outbox")).await.unwrap();
    assert_eq!(outbox_count, 0);
}

#[test]
fn a_failed_operation_does_not_affect_others_in_its_transaction() {
    let mut db = SqliteCore::in_memory(UnixMs(1)).unwrap();
    let owner = |tenant: &str| Owner { tenant: tenant.into(), environment: "live".into() };
    db.begin().unwrap();
    db.with_savepoint(|db| db.intern_owner(&owner("first"))).unwrap();
    let failed_result = db.with_savepoint(|db| {
        db.intern_owner(&owner("second"))?;
        db.adjust_counter("parked", 1);
        db.pending_wake = Some(DueUrgency::Ordinary);
        Err::<(), _>(DbError::Corrupt("on purpose".into()))
    });
    assert_eq!(failed_result, Err(DbError::Corrupt("on purpose".into())));
    db.with_savepoint(|db| db.intern_owner(&owner("third"))).unwrap();
    assert_eq!(db.commit().unwrap(), None);
    let exists = |tenant| db.reads().owner_id(&owner(tenant)).unwrap().is_some();
    assert_eq!((exists("first"), exists("second"), exists("third")), (true, false, true));
    assert_eq!(db.counter_value("parked").unwrap(), 0);
}

/// A mock WAL. The test decides when each sync finishes and with what result.
struct MockWal {
    started_tx: mpsc::SyncSender<()>,
    result_rx: mpsc::Receiver<std::io::Result<()>>,
}

impl WalSync for MockWal {
    fn sync(&self) -> std::io::Result<()> {
        self.started_tx.send(()).unwrap();
        self.result_rx.recv().unwrap_or(Ok(()))
    }
}

struct MockOperation(AckMode, mpsc::SyncSender<Result<()>>);

impl WriteOperation for MockOperation {
    fn run(&mut self, _db: &mut SqliteCore, _now: UnixMs) -> Result<()> {
        Ok(())
    }

    fn run_isolated(&mut self, _db: &mut SqliteCore, _now: UnixMs) {}

    fn ack_mode(&self) -> AckMode {
        self.0
    }

    fn finish(self: Box<Self>, commit_result: Result<()>) {
        self.1.send(commit_result).unwrap();
    }
}

#[test]
fn replies_wait_for_their_sync_and_a_failed_sync_fails_later_writes() {
    let ((started_tx, started_rx), (sync_result_tx, sync_result_rx)) = (mpsc::sync_channel(8), mpsc::sync_channel(8));
    let (syncer, sync_handle) =
        Syncer::new(Box::new(MockWal { started_tx, result_rx: sync_result_rx }), Box::new(|| {}));
    let thread = std::thread::spawn(move || syncer.run());
    let commit = || {
        let (reply_tx, reply_rx) = mpsc::sync_channel(8);
        sync_handle.submit(vec![Box::new(MockOperation(AckMode::OnDisk, reply_tx)) as Box<dyn WriteOperation>]);
        reply_rx
    };
    let first_reply = commit();
    started_rx.recv().unwrap();
    // These two are committed while the first sync is running, so only the second sync covers them.
    let (second_reply, third_reply) = (commit(), commit());
    assert!(first_reply.try_recv().is_err());
    sync_result_tx.send(Ok(())).unwrap();
    assert_eq!(first_reply.recv().unwrap(), Ok(()));
    started_rx.recv().unwrap();
    assert!(second_reply.try_recv().is_err());
    sync_result_tx.send(Err(std::io::ErrorKind::StorageFull.into())).unwrap();
    for failed_reply in [second_reply, third_reply] {
        assert_eq!(expect_unavailable(failed_reply.recv().unwrap()), "the write could not be synced to disk");
    }
    assert!(sync_handle.has_failed());
    // A sync would succeed now, but would not bring back the data lost earlier.
    assert_eq!(expect_unavailable(commit().recv().unwrap()), "the write could not be synced to disk");
    let ((started_tx, _started_rx), (_, sync_result_rx)) = (mpsc::sync_channel(8), mpsc::sync_channel(8));
    sync_handle.replace_log(Box::new(MockWal { started_tx, result_rx: sync_result_rx }));
    assert!(!sync_handle.has_failed());
    assert_eq!(commit().recv().unwrap(), Ok(()));
    drop(sync_handle);
    thread.join().unwrap();
}

#[tokio::test]
async fn the_store_recovers_all_data_after_a_failed_sync() {
    let (dir, store) = open_temp_store();
    store.save_template("before", &template_files("files")).await.unwrap();
    // After a failed sync, the writer reopens its connection and checkpoints the WAL into the database.
    store.close().await;
    let file = Arc::new(DatabaseFile::lock(&dir.path().join("belfry.db")).unwrap());
    let clock = Arc::new(StoppedClock);
    let db = SqliteCore::new(file.open_writer().unwrap(), UnixMs(1)).unwrap();
    let (commands, queue) = tokio::sync::mpsc::channel(8);
    let weak_commands = commands.downgrade();
    let on_synced =
        move || drop(weak_commands.upgrade().map(|commands| commands.try_send(writer::WriterCommand::Synced)));
    let (syncer, sync_handle) = Syncer::new(Box::new(FailingWal), Box::new(on_synced));
    let syncer_thread = std::thread::spawn(move || syncer.run());
    let writer = Writer::new(db, file, clock, Arc::default(), sync_handle);
    let writer_thread = std::thread::spawn(move || writer.run(queue));
    let store_template = |version: &'static str| {
        let (reply, reply_rx) = tokio::sync::oneshot::channel();
        let operation = move |db: &mut SqliteCore, now| db.store_template(now, version, &b"files".to_vec().into());
        commands
            .try_send(writer::WriterCommand::Run(Box::new(WriteJob::new(AckMode::OnDisk, operation, reply))))
            .unwrap();
        reply_rx
    };
    assert_eq!(expect_unavailable(store_template("unsure").await.unwrap()), "the write could not be synced to disk");
    assert_eq!(store_template("after").await.unwrap(), Ok(()));
    drop(commands);
    writer_thread.join().unwrap();
    syncer_thread.join().unwrap();
    let store = SqliteStore::open(&dir.path().join("belfry.db"), Arc::new(StoppedClock)).unwrap();
    for version in ["before", "unsure", "after"] {
        assert!(store.get_template(version).await.unwrap().is_some(), "{version}");
    }
}

struct FailingWal;

impl WalSync for FailingWal {
    fn sync(&self) -> std::io::Result<()> {
        Err(std::io::ErrorKind::Other.into())
    }
}

#[tokio::test]
async fn writes_time_out_and_the_queue_is_bounded_when_the_writer_hangs() {
    let (_dir, store) = open_temp_store();
    let (release_tx, release_rx) = sync_channel::<()>(0);
    let mut hanging_write = Box::pin(store.executor.write(AckMode::OnDisk, move |_, _| Ok(release_rx.recv().is_ok())));
    assert!(futures::poll!(&mut hanging_write).is_pending());
    // The write times out but is not cancelled.
    assert_eq!(
        expect_unavailable(store.save_template("late", &template_files("files")).await),
        "no response within 2 s"
    );
    let mut queued_probes = Vec::new();
    let rejection = loop {
        let mut probe = Box::pin(store.probe());
        match futures::poll!(&mut probe) {
            std::task::Poll::Pending => queued_probes.push(probe),
            std::task::Poll::Ready(result) => break expect_unavailable(result),
        }
    };
    assert_eq!(rejection, "the operation queue is full");
    // Readers have a queue of their own.
    assert_eq!(store.get_template("late").await.unwrap(), None);
    release_tx.send(()).unwrap();
    for probe in queued_probes {
        probe.await.unwrap();
    }
    assert_eq!(store.get_template("late").await.unwrap(), Some(template_files("files")));
    store.probe().await.unwrap();
}

#[tokio::test]
async fn an_unreadable_record_does_not_fail_a_search_it_does_not_match() {
    let (_dir, store) = open_temp_store();
    let mut unreadable_notification = new_notification("unreadable");
    unreadable_notification.notification.class = "digest".into();
    store.accept(vec![new_notification("readable"), unreadable_notification]).await.unwrap();
    let corrupt_body = |db: &mut SqliteCore, _| {
        Ok(db.conn.execute("UPDATE notifications SET body = '{' WHERE class = 'digest'", [])?)
    };
    assert_eq!(store.executor.write(AckMode::OnDisk, corrupt_body).await.unwrap(), 1);
    let owner = Owner { tenant: "t".into(), environment: "live".into() };
    let query =
        SearchQuery { class: Some("receipt".into()), accepted_from: Some(UnixMs(1)), ..SearchQuery::for_owner(owner) };
    assert_eq!(store.search(query).await.unwrap().records.len(), 1);
}

fn new_notification(key: &str) -> PlannedNotification {
    let notification = Notification {
        id: NotificationId::from_idempotency_key("t", "live", "keys", key),
        tenant: "t".into(),
        environment: "live".into(),
        class: "receipt".into(),
        created_at: UnixMs(1),
        dedup_until: UnixMs(2),
        entry_point: EntryPoint::Http,
        template: None,
        scope: None,
        reference: None,
        group: None,
        collapse: None,
        send_at: None,
        expires_at: UnixMs(2),
        traceparent: None,
        metadata: None,
        fingerprint: Fingerprint {
            request_hash: "0f".repeat(32),
            field_hashes: std::collections::BTreeMap::new().into(),
        },
        keep_content_ms: 1,
        recipient: None,
        skipped_devices: Vec::new(),
        digest_key: None,
        digest_items: Vec::new(),
        requested_by: None,
        event_id: None,
        workflow: None,
        message_id_version: Default::default(),
        category: None,
        requested_expires_at: None,
        provider_test: None,
        marks_origin: false,
        skipped_channels: [].into(),
        brand: None,
    };
    let (deliveries, collapse_groups) = (Vec::new(), Vec::new());
    PlannedNotification {
        entry_point: EntryPoint::Http,
        notification,
        deliveries,
        inputs: "{}".into(),
        attachments: Vec::new(),
        recipient_hash: None,
        collapse_groups,
    }
}
