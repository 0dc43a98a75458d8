//! The `fetch` step. The run is stored as asleep for the length of an attempt, and the request is made outside the
//! worker's loops. If the node crashes, the run wakes and repeats the attempt under the same idempotency key.

mod pauses;
mod request;
pub mod slots;

use std::sync::Arc;

use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::PolicySource;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::records::CommitResult;
use belfry_core::records::{Change, MAX_WRITE_ATTEMPTS, Records, Result, contention_error};
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_directory::endpoints::EndpointRegistry;
use belfry_domain::Key;
use belfry_domain::workflow::{FetchCall, FetchError, FetchFailure, FetchStep, RunStatus};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use tokio::sync::{Notify, RwLock};

use self::slots::{Slot, Slots, Target};
use crate::WORK_LEASE;
use crate::runs::record::{ActiveRun, Run, RunRecords};
use crate::step_data::{StoredStepData, read_step_data};
use crate::triggers::record::TriggerRecords;

/// Maximum size of all the responses for one trigger and recipient.
const MAX_RESPONSE_BYTES: usize = 256 * 1024;

/// JSON text, or why there is none.
type Response = std::result::Result<String, FetchError>;

/// The attempts that are queued or in progress on this node.
#[derive(Default)]
pub(crate) struct Attempts {
    slots: Slots,
    /// Bounded, because each attempt holds a slot.
    queue: Mutex<Vec<Attempt>>,
    queued: Notify,
    /// Held for reading by the worker that makes the requests.
    worker: RwLock<()>,
}

struct Attempt {
    run: ActiveRun,
    step_name: String,
    fetch: FetchStep,
    url: String,
    idempotency_key: Key,
    slot: Slot,
}

pub(crate) async fn run(fetches: Arc<Fetches>, context: WorkerContext) {
    let _worker = fetches.attempts.worker.read().await;
    let mut running = FuturesUnordered::new();
    loop {
        running.extend(fetches.take_fetches());
        tokio::select! {
            biased;
            () = context.idle(fetches.attempts.queued.notified()) => {}
            Some(()) = running.next() => {}
            () = context.wait_for_stop() => break,
        }
    }
    // A request that is cut off would be repeated. One that is queued from now on is made when its run wakes.
    context.idle(running.count()).await;
}

/// Queues and makes the requests of `fetch` steps.
pub struct Fetches {
    pub(crate) trigger_records: Arc<TriggerRecords>,
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) endpoints: Arc<EndpointRegistry>,
    pub(crate) records: Arc<Records>,
    pub(crate) pauses: Arc<PauseCache>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) policy: PolicySource,
    pub(crate) attempts: Attempts,
}

impl Fetches {
    /// Waits until the worker, which was told to stop, has stored the results of its requests.
    pub async fn drain_fetches(&self) {
        drop(self.attempts.worker.write().await);
    }

    /// Stores the runs, and queues an attempt for each that gets a slot. The others sleep until one should be free, or
    /// until their pause is checked again.
    pub(crate) async fn start_fetches(&self, fetches: Vec<(ActiveRun, FetchCall<'_>)>) -> Result<()> {
        let mut changes = Vec::new();
        let mut planned = Vec::new();
        for (mut run, call) in fetches {
            let now = self.clock.now();
            let slot = match self.fetch_paused_until(&run.trigger).await? {
                Some(until) => Err(until),
                None => self.attempts.slots.acquire(Target::new(&run, &call.fetch.url.endpoint_ids[0]), now),
            };
            let until = slot.as_ref().err().copied().unwrap_or(now.plus(call.fetch.timeout + WORK_LEASE));
            run.record.value.state.status = RunStatus::Sleeping { until };
            let mut change = Change::default();
            self.run_records.put_run(&mut change, &mut run, now);
            changes.push(change);
            planned.push((run, call, slot));
        }
        for ((run, call, slot), result) in planned.into_iter().zip(self.records.commit(changes).await?) {
            match (result, slot) {
                (CommitResult::Done, Ok(slot)) => {
                    let FetchCall { step_name, fetch, url, idempotency_key } = call;
                    let attempt = Attempt {
                        run,
                        step_name: step_name.to_owned(),
                        fetch: fetch.clone(),
                        url,
                        idempotency_key,
                        slot,
                    };
                    self.attempts.queue.lock().push(attempt);
                    self.attempts.queued.notify_one();
                }
                (CommitResult::Conflict, _) => self.run_records.record_late_sends(run).await?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the queued attempts, for the caller to drive.
    pub(crate) fn take_fetches(&self) -> Vec<BoxFuture<'_, ()>> {
        let attempts = std::mem::take(&mut *self.attempts.queue.lock());
        attempts.into_iter().map(|attempt| self.make_attempt(attempt).boxed()).collect()
    }

    async fn make_attempt(&self, attempt: Attempt) {
        let work = async { self.store_response(&attempt, self.request(&attempt).await?).await };
        if let Err(error) = with_store_timeout(&*self.clock, attempt.fetch.timeout + WORK_LEASE, work).await {
            self.records.report(error);
        }
        attempt.slot.release(self.clock.now());
    }

    /// Stores the response and the run in one transaction, unless the step has a result or the run has ended.
    async fn store_response(&self, attempt: &Attempt, response: Response) -> Result<()> {
        let mut run = attempt.run.clone();
        let started = attempt.run.state();
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let Some(record) = self.records.get::<Run>(run.record.key).await? else { return Ok(()) };
            let state = &record.value.state;
            let is_at_step =
                state.end().is_none() && state.open_step().is_some() && state.next_step() == started.next_step();
            // An attempt that two workers have made fails only once.
            if !is_at_step || response.is_err() && state.open_step() != started.open_step() {
                return Ok(());
            }
            run.record = record;
            let mut change = Change::default();
            let result = match &response {
                Ok(json) => self.put_response(&mut change, attempt, json).await?,
                Err(error) => Err(*error),
            };
            run.record.value.state.record_fetch(&attempt.fetch, result, self.clock.now());
            self.run_records.put_run(&mut change, &mut run, self.clock.now());
            if self.records.commit_all(vec![change]).await? {
                return Ok(());
            }
        }
        Err(contention_error())
    }

    async fn put_response(
        &self,
        change: &mut Change,
        Attempt { run, step_name, fetch, .. }: &Attempt,
        json: &str,
    ) -> Result<std::result::Result<(), FetchError>> {
        let owner = run.trigger.state.owner();
        if fetch.url.reads_actor()
            && let Some(trigger) = self.trigger_records.load_trigger(&owner, run.trigger.id).await?
            && trigger.content.actor != run.trigger.content.actor
        {
            // The actor was erased during the request.
            return Ok(Ok(()));
        }
        let mut record = read_step_data(&self.records, &owner, run.trigger.id, run.recipient()).await?;
        let responses = &mut record.value.data.responses;
        responses.insert(step_name.clone(), json.to_owned());
        if responses.values().map(String::len).sum::<usize>() > MAX_RESPONSE_BYTES {
            return Ok(Err(FetchFailure::TooMuchData.into()));
        }
        self.records.put(change, &mut record, None, StoredStepData::index);
        Ok(Ok(()))
    }
}
