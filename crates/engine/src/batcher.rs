//! Combines writes from many tasks into one store round trip. The next batch accumulates while the current one is in
//! flight, and waits a little longer if nothing in it is urgent. An urgent write, such as a login code, is sent
//! immediately even on its own.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::worker::WorkerContext;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, Notify, mpsc, oneshot};

use crate::EngineDeps;

/// Maximum number of queued writes. Further writers wait.
const QUEUE_CAPACITY: usize = 4 * MAX_BATCH_ITEMS;
/// Delay between retries while the store is unavailable.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Maximum time that a batch with no urgent item waits for more items. Larger batches are cheaper, because even a small
/// transaction rewrites the same few database pages.
pub(super) const BATCH_LINGER: Duration = Duration::from_millis(2);

/// How much longer a batch waits while it has only [`BatchDelay::Backlog`] items, and fewer than [`MIN_BACKLOG_BATCH`].
const BACKLOG_LINGER: Duration = Duration::from_millis(8);
/// Also bounds how many more outcomes a crash can lose because of that wait.
const MIN_BACKLOG_BATCH: usize = 8;

/// How long a write may wait for others to join its batch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BatchDelay {
    Now,
    /// Up to [`BATCH_LINGER`].
    Soon,
    /// Longer, because nothing waits for the write, and its lane's backlog will cause more like it.
    Backlog,
}

struct PendingWrite<T, R> {
    item: T,
    urgency: BatchDelay,
    reply: oneshot::Sender<R>,
    /// `None` if the write is retried until the store accepts it.
    retries_left: Option<u8>,
}

/// The handle through which tasks submit writes.
pub(super) struct Batcher<T, R> {
    queue: mpsc::Sender<PendingWrite<T, R>>,
}

type WriteFn<T, R> = Box<dyn Fn(Vec<T>) -> BoxFuture<'static, Result<Vec<R>, StoreError>> + Send + Sync>;

/// The background loop of a [`Batcher`]. It can be restarted after a panic without losing queued writes.
pub(super) struct BatchLoop<T, R> {
    receiver: Mutex<mpsc::Receiver<PendingWrite<T, R>>>,
    /// Writes that failed because the store was unavailable, oldest first. Bounded by the number of writers.
    retry_queue: parking_lot::Mutex<VecDeque<PendingWrite<T, R>>>,
    retry_needed: Notify,
    write: WriteFn<T, R>,
    operation: fn(&T) -> &'static str,
    telemetry: Arc<dyn TelemetrySink>,
    clock: Arc<dyn Clock>,
}

impl<T, R> Batcher<T, R>
where
    T: Clone + Send + 'static,
    R: Send + 'static,
{
    /// Creates a batcher and its loop. `write` receives up to [`MAX_BATCH_ITEMS`] items and returns one result for
    /// each, in order. Writes are retried until the store accepts them, because a known outcome must not be lost.
    /// A failure is reported under the name that `operation` returns for the last item that failed.
    pub(super) fn new<W, F>(
        deps: &EngineDeps,
        operation: fn(&T) -> &'static str,
        write: W,
    ) -> (Self, Arc<BatchLoop<T, R>>)
    where
        W: Fn(Vec<T>) -> F + Send + Sync + 'static,
        F: Future<Output = Result<Vec<R>, StoreError>> + Send + 'static,
    {
        let (queue, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let write: WriteFn<T, R> = Box::new(move |batch| Box::pin(write(batch)));
        let batch_loop = BatchLoop {
            receiver: Mutex::new(receiver),
            retry_queue: parking_lot::Mutex::default(),
            retry_needed: Notify::new(),
            write,
            operation,
            telemetry: deps.telemetry.clone(),
            clock: deps.clock.clone(),
        };
        (Self { queue }, Arc::new(batch_loop))
    }

    /// Submits a write and returns its result. Returns `None` if the batcher is gone (the node is shutting down) or
    /// lost the write in a panic.
    pub(super) async fn write(&self, item: T, urgency: BatchDelay) -> Option<R> {
        self.submit(item, urgency, None).await
    }

    /// Like [`Self::write`], but also returns `None` if one retry fails too. This is for a write that precedes a call,
    /// whose attempt holds permits that the deliveries of healthy shards need.
    pub(super) async fn try_write(&self, item: T, urgency: BatchDelay) -> Option<R> {
        self.submit(item, urgency, Some(1)).await
    }

    async fn submit(&self, item: T, urgency: BatchDelay, retries_left: Option<u8>) -> Option<R> {
        let (reply, response) = oneshot::channel();
        self.queue.send(PendingWrite { item, urgency, reply, retries_left }).await.ok()?;
        response.await.ok()
    }

    /// Submits a write without waiting for its result. The write is dropped if the queue is full.
    pub(super) fn write_detached(&self, item: T) {
        let (reply, _) = oneshot::channel();
        drop(self.queue.try_send(PendingWrite { item, urgency: BatchDelay::Soon, reply, retries_left: None }));
    }
}

/// The result of one item in a batched write.
pub(super) trait BatchItemResult {
    /// Whether the item's result is unknown, so that the write must be retried.
    fn is_unavailable(&self) -> bool;
}

impl<T: Clone, R: BatchItemResult> BatchLoop<T, R> {
    pub(super) async fn run(self: Arc<Self>, context: WorkerContext) {
        tokio::select! {
            biased;
            () = self.write_new_batches(&context) => {}
            () = self.retry_failed_writes() => {}
        }
    }

    async fn write_new_batches(&self, context: &WorkerContext) {
        let mut receiver = self.receiver.lock().await;
        let mut batch = Vec::with_capacity(MAX_BATCH_ITEMS);
        while context.idle(receiver.recv_many(&mut batch, MAX_BATCH_ITEMS)).await > 0 {
            self.fill_batch(&mut receiver, &mut batch, BACKLOG_LINGER, |batch| {
                batch.len() < MIN_BACKLOG_BATCH && batch.iter().all(|pending| pending.urgency == BatchDelay::Backlog)
            })
            .await;
            self.fill_batch(&mut receiver, &mut batch, BATCH_LINGER, |batch| {
                batch.len() < MAX_BATCH_ITEMS && batch.iter().all(|pending| pending.urgency != BatchDelay::Now)
            })
            .await;
            self.write_batch(std::mem::take(&mut batch)).await;
        }
    }

    /// Retries failed writes in separate batches, so that writes to healthy parts of the store do not wait for them.
    async fn retry_failed_writes(&self) {
        let mut still_unavailable = true;
        loop {
            if self.lock_retry_queue().is_empty() {
                self.retry_needed.notified().await;
                still_unavailable = true;
                continue;
            }
            // Once the store is back, send the whole backlog without pausing between batches.
            if still_unavailable {
                self.clock.sleep_until(self.clock.monotonic() + RETRY_DELAY).await;
            }
            let batch = {
                let mut retry_queue = self.lock_retry_queue();
                let batch_size = retry_queue.len().min(MAX_BATCH_ITEMS);
                retry_queue.drain(..batch_size).collect()
            };
            still_unavailable = self.write_batch(batch).await;
        }
    }

    fn lock_retry_queue(&self) -> parking_lot::MutexGuard<'_, VecDeque<PendingWrite<T, R>>> {
        self.retry_queue.lock()
    }

    /// Writes a batch and replies to its writers. Items that failed are appended to the retry queue. Returns whether
    /// any failed.
    async fn write_batch(&self, batch: Vec<PendingWrite<T, R>>) -> bool {
        let items: Vec<T> = batch.iter().map(|pending| pending.item.clone()).collect();
        let partial_failure = || StoreError::Unavailable("some shards are unreachable".into());
        let (results, error) = match (self.write)(items).await {
            Ok(results) => (results, partial_failure()),
            Err(error) => (Vec::new(), error),
        };
        let (mut results, mut failed_writes) = (results.into_iter(), Vec::new());
        for pending in batch {
            match results.next().filter(|result| !result.is_unavailable()) {
                // The writer may have been cancelled; its write still took effect.
                Some(result) => drop(pending.reply.send(result)),
                None => failed_writes.push(pending),
            }
        }
        let any_failed = !failed_writes.is_empty();
        if let Some(operation) = failed_writes.last().map(|pending| (self.operation)(&pending.item)) {
            self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation, error });
            failed_writes.retain(|pending| pending.retries_left != Some(0));
            failed_writes.iter_mut().flat_map(|pending| &mut pending.retries_left).for_each(|count| *count -= 1);
            self.lock_retry_queue().extend(failed_writes);
            self.retry_needed.notify_one();
        }
        any_failed
    }

    /// Adds writes to the batch while it `may_wait`, for at most `linger`.
    async fn fill_batch(
        &self,
        receiver: &mut mpsc::Receiver<PendingWrite<T, R>>,
        batch: &mut Vec<PendingWrite<T, R>>,
        linger: Duration,
        may_wait: fn(&[PendingWrite<T, R>]) -> bool,
    ) {
        let mut timer = None;
        while may_wait(batch) {
            let timer = timer.get_or_insert_with(|| self.clock.sleep_until(self.clock.monotonic() + linger));
            let remaining_capacity = MAX_BATCH_ITEMS - batch.len();
            tokio::select! {
                biased;
                received_count = receiver.recv_many(batch, remaining_capacity) => if received_count == 0 { return },
                () = timer => return,
            }
        }
    }
}
