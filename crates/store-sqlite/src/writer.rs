//! The writer thread, which owns the write connection. Operations that queue up during one transaction are grouped into
//! the next. The thread never waits for the disk: replies that require a synced WAL are handed to the syncer.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use crate::errors::DbError;
use belfry_core::ports::clock::Clock;
use belfry_core::store_rules::due::DueSignal;
use belfry_domain::UnixMs;
use tokio::sync::{mpsc, oneshot};

use crate::database::{Result, SqliteCore};
use crate::file::DatabaseFile;
use crate::syncer::SyncerHandle;

/// Maximum number of operations in one transaction.
const MAX_BATCH_OPERATIONS: usize = 256;

/// When a write is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AckMode {
    /// Once the write would survive a power cut.
    OnDisk,
    /// Once the write would survive a crash of this process. It reaches the disk shortly afterwards, and before any
    /// later write. Used for writes whose loss only leaves a claim in place until its lease expires.
    Committed,
}

/// A write operation together with its reply channel.
pub trait WriteOperation: Send {
    /// Runs the operation and saves its result. Called again if the transaction is rolled back.
    ///
    /// # Errors
    /// The operation's own error; its changes must then be rolled back.
    fn run(&mut self, db: &mut SqliteCore, now: UnixMs) -> Result<()>;

    /// Runs the operation in a savepoint, so that its failure does not affect the others.
    fn run_isolated(&mut self, db: &mut SqliteCore, now: UnixMs);

    fn ack_mode(&self) -> AckMode;

    /// Sends the reply: the saved result if `commit_result` is `Ok`.
    fn finish(self: Box<Self>, commit_result: Result<()>);
}

pub struct WriteJob<T, F> {
    operation: F,
    ack_mode: AckMode,
    reply: oneshot::Sender<Result<T>>,
    result: Option<Result<T>>,
}

impl<T, F> WriteJob<T, F> {
    pub const fn new(ack_mode: AckMode, operation: F, reply: oneshot::Sender<Result<T>>) -> Self {
        Self { operation, ack_mode, reply, result: None }
    }
}

impl<T, F> WriteOperation for WriteJob<T, F>
where
    T: Send + 'static,
    F: Fn(&mut SqliteCore, UnixMs) -> Result<T> + Send + 'static,
{
    fn run(&mut self, db: &mut SqliteCore, now: UnixMs) -> Result<()> {
        let result = (self.operation)(db, now);
        let error = result.as_ref().err().cloned();
        self.result = Some(result);
        error.map_or(Ok(()), Err)
    }

    fn run_isolated(&mut self, db: &mut SqliteCore, now: UnixMs) {
        self.result = Some(db.with_savepoint(|db| (self.operation)(db, now)));
    }

    fn ack_mode(&self) -> AckMode {
        self.ack_mode
    }

    fn finish(self: Box<Self>, commit_result: Result<()>) {
        let Self { operation, reply, result, .. } = *self;
        // Drop the operation before replying, so that the caller can unwrap an `Arc` that the operation captured.
        drop(operation);
        let response = match result {
            // The operation's own error is more informative than the transaction's.
            Some(Err(error)) => Err(error),
            Some(Ok(result)) => commit_result.map(|()| result),
            None => Err(commit_result.err().unwrap_or_else(aborted_error)),
        };
        send_reply(reply, response);
    }
}

fn aborted_error() -> DbError {
    DbError::Unavailable("the operation was aborted".into())
}

/// Sends a reply. A dropped receiver is ignored: the write is still stored, and the caller's retry will find it.
pub fn send_reply<T>(reply: oneshot::Sender<T>, value: T) {
    drop(reply.send(value));
}

pub enum WriterCommand {
    Run(Box<dyn WriteOperation>),
    /// A sync has finished. Only wakes the writer.
    Synced,
    /// Finish queued operations, checkpoint the WAL and exit.
    Close,
}

/// Operations of one transaction, in order.
pub type OperationBatch = Vec<Box<dyn WriteOperation>>;

pub struct Writer {
    db: SqliteCore,
    file: Arc<DatabaseFile>,
    clock: Arc<dyn Clock>,
    due_signal: Arc<DueSignal>,
    syncer: SyncerHandle,
    /// Whether the connection has failed and must be reopened before the next transaction.
    needs_reconnect: bool,
}

impl Writer {
    pub fn new(
        db: SqliteCore,
        file: Arc<DatabaseFile>,
        clock: Arc<dyn Clock>,
        due_signal: Arc<DueSignal>,
        syncer: SyncerHandle,
    ) -> Self {
        Self { db, file, clock, due_signal, syncer, needs_reconnect: false }
    }

    /// Runs until closed or until every sender is dropped.
    pub fn run(mut self, mut commands: mpsc::Receiver<WriterCommand>) {
        while let Some(first_command) = commands.blocking_recv() {
            let mut operations = OperationBatch::new();
            drain_commands(first_command, &mut operations, &mut commands);
            if !operations.is_empty() {
                self.run_transaction(operations, &mut commands);
            }
            // One step after each transaction, and more while no operation waits.
            while self.db.vacuum_step() && commands.is_empty() {}
        }
        self.db.checkpoint();
    }

    fn run_transaction(&mut self, mut operations: OperationBatch, commands: &mut mpsc::Receiver<WriterCommand>) {
        if let Err(error) = self.ensure_connected().and_then(|()| self.db.begin()) {
            self.needs_reconnect = true;
            fail_all(operations, &error);
            return;
        }
        // A panic aborts the whole transaction, because the in-memory state can no longer be trusted.
        let run_result = catch_unwind(AssertUnwindSafe(|| self.run_all(&mut operations, commands)));
        if let Err(error) = run_result.unwrap_or_else(|_| Err(aborted_error())) {
            self.db.rollback();
            fail_all(operations, &error);
            return;
        }
        let was_aborted = self.db.is_aborted();
        let commit_result = self.db.commit();
        self.needs_reconnect = commit_result.is_err() && !was_aborted;
        match commit_result {
            Ok(wake_urgency) => {
                if let Some(urgency) = wake_urgency {
                    self.due_signal.raise(urgency);
                }
                self.acknowledge(operations);
            }
            Err(error) => fail_all(operations, &error),
        }
    }

    /// Runs the operations, plus any that arrive while a sync is running, because committing sooner would still have to
    /// wait for the next sync. If an operation fails, all are rerun, each in its own savepoint.
    fn run_all(&mut self, operations: &mut OperationBatch, commands: &mut mpsc::Receiver<WriterCommand>) -> Result<()> {
        let (mut completed_count, mut use_savepoints) = (0, false);
        loop {
            let now = self.clock.now();
            let db = &mut self.db;
            if !use_savepoints
                && !operations[completed_count..].iter_mut().all(|operation| operation.run(db, now).is_ok())
            {
                db.rollback();
                db.begin()?;
                (completed_count, use_savepoints) = (0, true);
            }
            if use_savepoints {
                operations[completed_count..].iter_mut().for_each(|operation| operation.run_isolated(db, now));
            }
            completed_count = operations.len();
            if completed_count >= MAX_BATCH_OPERATIONS || !self.syncer.is_busy() {
                return Ok(());
            }
            let Some(next_command) = commands.blocking_recv() else { return Ok(()) };
            drain_commands(next_command, operations, commands);
        }
    }

    fn acknowledge(&self, operations: OperationBatch) {
        let (ack_after_sync, ack_now): (OperationBatch, OperationBatch) =
            operations.into_iter().partition(|operation| operation.ack_mode() == AckMode::OnDisk);
        for operation in ack_now {
            operation.finish(Ok(()));
        }
        // Submit even an empty list, so that writes that nobody waits for reach the disk too.
        self.syncer.submit(ack_after_sync);
    }

    fn ensure_connected(&mut self) -> Result<()> {
        self.file.ensure_in_place()?;
        let sync_failed = self.syncer.has_failed();
        if self.needs_reconnect || sync_failed {
            let conn = self.file.reopen()?;
            self.db.replace_connection(conn)?;
            if sync_failed {
                // After a failed sync, no later sync can prove that the WAL is on disk, so move its contents into the
                // database file.
                self.db.checkpoint_full()?;
            }
            self.syncer.replace_log(Box::new(self.file.open_wal()?));
            self.needs_reconnect = false;
        }
        Ok(())
    }
}

/// Adds `first_command` and any other queued commands to the batch.
fn drain_commands(
    first_command: WriterCommand,
    operations: &mut OperationBatch,
    commands: &mut mpsc::Receiver<WriterCommand>,
) {
    let mut next_command = Some(first_command);
    while let Some(command) = next_command {
        match command {
            WriterCommand::Run(operation) => operations.push(operation),
            WriterCommand::Synced => {}
            // Reject new commands; those already queued still run.
            WriterCommand::Close => commands.close(),
        }
        next_command = if operations.len() < MAX_BATCH_OPERATIONS { commands.try_recv().ok() } else { None };
    }
}

/// Fails every operation with `error`.
pub fn fail_all(operations: OperationBatch, error: &DbError) {
    for operation in operations {
        operation.finish(Err(error.clone()));
    }
}
