//! The file-backed store: one writer thread, one syncer thread and a few reader threads, fed by bounded queues.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::errors::DbError;
use crate::errors::StoreResult;
use belfry_core::ports::clock::Clock;
use belfry_core::store_rules::due::DueSignal;
use belfry_domain::UnixMs;
use tokio::sync::{mpsc, oneshot};

use crate::database::{Result, SqliteCore};
use crate::file::DatabaseFile;
use crate::read::ReadQueries;
use crate::reader::{self, ReadJob, Reader};
use crate::schema::OpenError;
use crate::sql;
use crate::syncer::Syncer;
use crate::writer::{self, AckMode, WriteJob, Writer};

/// Capacity of the writer's queue and of the readers' queue.
const QUEUE_CAPACITY: usize = 1024;

const READER_THREADS: usize = 2;

/// Maximum wait for a reply. An operation that times out may still complete; every operation is safe to retry.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(2);

/// Size of the write that checks whether a full disk has free space again. The ordinary probe is too small for that:
/// its one page often fits into already allocated space while an accept would still fail.
const FREE_SPACE_PROBE_BYTES: i64 = 1024 * 1024;

pub struct ThreadedExecutor {
    write_tx: mpsc::Sender<writer::WriterCommand>,
    read_tx: mpsc::Sender<reader::ReaderCommand>,
    pub due_signal: Arc<DueSignal>,
    pub clock: Arc<dyn Clock>,
    /// Number of writes that the file system has refused since free space was last confirmed.
    refused_write_count: AtomicU64,
    /// Whether any operation has met a damaged page. The probe's own pages may well be intact.
    is_damaged: AtomicBool,
    /// Closes once every thread has exited.
    threads_exited: tokio::sync::Mutex<mpsc::Receiver<()>>,
}

impl ThreadedExecutor {
    /// Locks and opens the file, and starts the threads.
    pub fn open(path: &Path, clock: Arc<dyn Clock>) -> Result<Self, OpenError> {
        let io_error = |reason: String| OpenError::Io { path: path.display().to_string(), reason };
        let file = Arc::new(DatabaseFile::lock(path)?);
        let db = SqliteCore::new(file.open_writer()?, clock.now()).map_err(|error| io_error(error.to_string()))?;
        let due_signal = Arc::new(DueSignal::default());
        let (write_tx, write_rx) = mpsc::channel(QUEUE_CAPACITY);
        let (read_tx, read_rx) = mpsc::channel(QUEUE_CAPACITY);
        let (alive_tx, threads_exited) = mpsc::channel(1);
        let spawn_thread = |name: &str, body: Box<dyn FnOnce() + Send>| {
            let alive_tx = alive_tx.clone();
            let body = move || {
                body();
                drop(alive_tx);
            };
            let spawn_result = std::thread::Builder::new().name(name.into()).spawn(body);
            spawn_result.map(drop).map_err(|error| io_error(error.to_string()))
        };
        let wal = file.open_wal().map_err(|error| io_error(error.to_string()))?;
        // A weak sender, so that the writer exits once all other senders are dropped.
        let weak_write_tx = write_tx.downgrade();
        let on_synced = move || {
            // If the queue is full, the writer will wake up anyway.
            drop(weak_write_tx.upgrade().map(|write_tx| write_tx.try_send(writer::WriterCommand::Synced)));
        };
        let (syncer, sync_handle) = Syncer::new(Box::new(wal), Box::new(on_synced));
        spawn_thread("store-syncer", Box::new(move || syncer.run()))?;
        let writer = Writer::new(db, Arc::clone(&file), Arc::clone(&clock), Arc::clone(&due_signal), sync_handle);
        spawn_thread("store-writer", Box::new(move || writer.run(write_rx)))?;
        let queue = Arc::new(Mutex::new(read_rx));
        for _ in 0..READER_THREADS {
            let (queue, file, clock) = (Arc::clone(&queue), Arc::clone(&file), Arc::clone(&clock));
            spawn_thread("store-reader", Box::new(move || Reader { queue, file, clock }.run()))?;
        }
        Ok(Self {
            write_tx,
            read_tx,
            due_signal,
            clock,
            refused_write_count: AtomicU64::new(0),
            is_damaged: AtomicBool::new(false),
            threads_exited: tokio::sync::Mutex::new(threads_exited),
        })
    }

    /// Stops the threads once they have finished the queued operations.
    pub async fn close(&self) {
        // Sending fails harmlessly if a thread has already exited.
        drop(self.write_tx.send(writer::WriterCommand::Close).await);
        drop(self.read_tx.send(reader::ReaderCommand::Close).await);
        while self.threads_exited.lock().await.recv().await.is_some() {}
    }

    pub async fn write<T, F>(&self, ack_mode: AckMode, operation: F) -> StoreResult<T>
    where
        T: Send + 'static,
        F: Fn(&mut SqliteCore, UnixMs) -> Result<T> + Send + 'static,
    {
        let (reply, reply_rx) = oneshot::channel();
        self.write_tx
            .try_send(writer::WriterCommand::Run(Box::new(WriteJob::new(ack_mode, operation, reply))))
            .map_err(enqueue_error)?;
        Ok(await_reply_with_timeout(reply_rx).await.inspect_err(|error| self.record_error(error))?)
    }

    pub async fn read<T, F>(&self, operation: F) -> StoreResult<T>
    where
        T: Send + 'static,
        F: FnOnce(ReadQueries<'_>, UnixMs) -> Result<T> + Send + 'static,
    {
        let (reply, reply_rx) = oneshot::channel();
        self.read_tx
            .try_send(reader::ReaderCommand::Run(Box::new(ReadJob { query: operation, reply })))
            .map_err(enqueue_error)?;
        Ok(await_reply_with_timeout(reply_rx).await.inspect_err(|error| self.record_error(error))?)
    }

    fn record_error(&self, error: &DbError) {
        match error {
            DbError::WriteRefused(_) => {
                self.refused_write_count.fetch_add(1, Ordering::SeqCst);
            }
            DbError::Damaged => self.is_damaged.store(true, Ordering::SeqCst),
            DbError::Unavailable(_) | DbError::Corrupt(_) => {}
        }
    }

    pub async fn check_file(&self) -> StoreResult<()> {
        if self.is_damaged.load(Ordering::SeqCst) {
            return Err(DbError::Damaged.into());
        }
        let refused_count = self.refused_write_count.load(Ordering::SeqCst);
        if refused_count == 0 {
            return Ok(());
        }
        // Use two transactions, because pages that are added and freed in the same one might never reach the disk.
        self.write(AckMode::OnDisk, |db, _| Ok(db.conn.execute(sql::PUT_PADDING, [FREE_SPACE_PROBE_BYTES])?)).await?;
        self.write(AckMode::Committed, |db, _| Ok(db.conn.execute(sql::DROP_PADDING, [])?)).await?;
        // If another write was refused meanwhile, the count stays and the next probe checks again.
        self.refused_write_count.compare_exchange(refused_count, 0, Ordering::SeqCst, Ordering::SeqCst).ok();
        Ok(())
    }
}

fn enqueue_error<T>(error: mpsc::error::TrySendError<T>) -> DbError {
    DbError::Unavailable(match error {
        mpsc::error::TrySendError::Full(_) => "the operation queue is full".into(),
        mpsc::error::TrySendError::Closed(_) => "the database is closed".into(),
    })
}

async fn await_reply_with_timeout<T>(reply_rx: oneshot::Receiver<Result<T>>) -> Result<T> {
    match tokio::time::timeout(OPERATION_TIMEOUT, reply_rx).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) => Err(DbError::Unavailable("the operation was aborted".into())),
        Err(_) => Err(DbError::Unavailable(format!("no response within {} s", OPERATION_TIMEOUT.as_secs()).into())),
    }
}
