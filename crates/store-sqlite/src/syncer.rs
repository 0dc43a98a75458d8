//! The thread that syncs the WAL to disk. One sync covers everything committed before it started, and the writer
//! continues meanwhile.

use std::fs::File;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use crate::errors::DbError;

use crate::writer::{OperationBatch, fail_all};

/// Maximum number of transactions queued for a sync. The writer blocks beyond that.
const QUEUE_CAPACITY: usize = 16;

/// A write-ahead log that can be synced to disk.
pub trait WalSync: Send {
    /// # Errors
    /// Any operating system error; nothing written since the previous sync is then known to be durable.
    fn sync(&self) -> io::Result<()>;
}

impl WalSync for File {
    fn sync(&self) -> io::Result<()> {
        self.sync_data()
    }
}

enum SyncerCommand {
    Committed(OperationBatch),
    ReplaceLog(Box<dyn WalSync>),
}

/// Called after each sync.
pub type SyncCallback = Box<dyn Fn() + Send>;

/// The writer's handle to the syncer thread.
pub struct SyncerHandle {
    queue: SyncSender<SyncerCommand>,
    /// Number of transactions not yet synced to disk.
    unsynced_count: Arc<AtomicUsize>,
    sync_failed: Arc<AtomicBool>,
}

impl SyncerHandle {
    /// Submits a committed transaction. Its operations get their replies once it is on disk.
    pub fn submit(&self, operations: OperationBatch) {
        self.unsynced_count.fetch_add(1, Ordering::SeqCst);
        self.send(SyncerCommand::Committed(operations));
    }

    /// Whether a sync is running or about to start. Anything committed now must wait for the following sync anyway.
    pub fn is_busy(&self) -> bool {
        self.unsynced_count.load(Ordering::SeqCst) > 0
    }

    /// Switches to a new connection's WAL and clears the failure state.
    pub fn replace_log(&self, log: Box<dyn WalSync>) {
        self.sync_failed.store(false, Ordering::SeqCst);
        self.send(SyncerCommand::ReplaceLog(log));
    }

    /// Whether a sync has failed and the WAL has not been replaced since.
    pub fn has_failed(&self) -> bool {
        self.sync_failed.load(Ordering::SeqCst)
    }

    fn send(&self, command: SyncerCommand) {
        // If the syncer has exited, the command is dropped and callers see their reply channels close.
        drop(self.queue.send(command));
    }
}

pub struct Syncer {
    log: Box<dyn WalSync>,
    queue: Receiver<SyncerCommand>,
    on_synced: SyncCallback,
    unsynced_count: Arc<AtomicUsize>,
    sync_failed: Arc<AtomicBool>,
    /// False after a failed sync, because a later sync may succeed without the data that the failed one lost.
    is_log_trusted: bool,
}

impl Syncer {
    pub fn new(log: Box<dyn WalSync>, on_synced: SyncCallback) -> (Self, SyncerHandle) {
        let (sender, queue) = sync_channel(QUEUE_CAPACITY);
        let (unsynced_count, sync_failed) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicBool::new(false)));
        let handle =
            SyncerHandle { queue: sender, unsynced_count: unsynced_count.clone(), sync_failed: sync_failed.clone() };
        (Self { log, queue, on_synced, unsynced_count, sync_failed, is_log_trusted: true }, handle)
    }

    /// Runs until the writer exits.
    pub fn run(mut self) {
        while let Ok(first_command) = self.queue.recv() {
            let (mut unsynced_operations, mut transaction_count) = (OperationBatch::new(), 0);
            let mut next_command = Some(first_command);
            while let Some(command) = next_command {
                match command {
                    SyncerCommand::Committed(operations) => {
                        unsynced_operations.extend(operations);
                        transaction_count += 1;
                    }
                    SyncerCommand::ReplaceLog(log) => {
                        self.sync(std::mem::take(&mut unsynced_operations));
                        self.log = log;
                        self.is_log_trusted = true;
                    }
                }
                next_command = self.queue.try_recv().ok();
            }
            self.sync(unsynced_operations);
            self.unsynced_count.fetch_sub(transaction_count, Ordering::SeqCst);
            (self.on_synced)();
        }
    }

    fn sync(&mut self, operations: OperationBatch) {
        if self.is_log_trusted && self.log.sync().is_err() {
            self.is_log_trusted = false;
            self.sync_failed.store(true, Ordering::SeqCst);
        }
        if self.is_log_trusted {
            operations.into_iter().for_each(|operation| operation.finish(Ok(())));
        } else {
            fail_all(operations, &DbError::WriteRefused("the write could not be synced to disk".into()));
        }
    }
}
