//! Reader threads with read-only connections, so that a large search never delays an accept.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::errors::DbError;
use belfry_core::ports::clock::Clock;
use belfry_domain::UnixMs;
use rusqlite::Connection;
use tokio::sync::{mpsc, oneshot};

use crate::database::Result;
use crate::file::DatabaseFile;
use crate::read::ReadQueries;
use crate::writer::send_reply;

/// A read-only operation together with its reply channel.
pub trait ReadOperation: Send {
    fn run(self: Box<Self>, reads: ReadQueries<'_>, now: UnixMs);
    fn fail(self: Box<Self>, error: DbError);
}

pub struct ReadJob<T, F> {
    pub query: F,
    pub reply: oneshot::Sender<Result<T>>,
}

impl<T, F> ReadOperation for ReadJob<T, F>
where
    T: Send + 'static,
    F: FnOnce(ReadQueries<'_>, UnixMs) -> Result<T> + Send + 'static,
{
    fn run(self: Box<Self>, reads: ReadQueries<'_>, now: UnixMs) {
        send_reply(self.reply, (self.query)(reads, now));
    }

    fn fail(self: Box<Self>, error: DbError) {
        send_reply(self.reply, Err(error));
    }
}

pub enum ReaderCommand {
    Run(Box<dyn ReadOperation>),
    Close,
}

/// One of the reader threads, which share a queue.
pub struct Reader {
    pub queue: Arc<Mutex<mpsc::Receiver<ReaderCommand>>>,
    pub file: Arc<DatabaseFile>,
    pub clock: Arc<dyn Clock>,
}

impl Reader {
    /// Runs until the queue is closed or every sender is dropped.
    pub fn run(self) {
        // Opened on first use, and again after a failure.
        let mut connection: Option<Connection> = None;
        while let Some(operation) = self.recv_operation() {
            let conn = match connection.take().map_or_else(|| self.file.open_reader(), Ok) {
                Ok(conn) => conn,
                Err(error) => {
                    operation.fail(error.into());
                    continue;
                }
            };
            let now = self.clock.now();
            // One transaction, so that all statements of an operation see the same snapshot.
            if let Err(error) = conn.execute_batch("BEGIN") {
                operation.fail(error.into());
                continue;
            }
            let run_result = catch_unwind(AssertUnwindSafe(|| operation.run(ReadQueries::new(&conn), now)));
            let commit_result = conn.execute_batch("COMMIT");
            if run_result.is_ok() && commit_result.is_ok() {
                connection = Some(conn);
            }
        }
    }

    fn recv_operation(&self) -> Option<Box<dyn ReadOperation>> {
        let mut queue = self.queue.lock();
        loop {
            match queue.blocking_recv()? {
                ReaderCommand::Run(operation) => return Some(operation),
                ReaderCommand::Close => queue.close(),
            }
        }
    }
}
