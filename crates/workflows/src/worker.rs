//! The workflow worker: fans out triggers, resumes runs and closes batches when they are due. Any number of nodes may
//! run it, and it may be dropped at any point.
//!
//! It has two independent loops. The urgent one serves small audiences at once. The bulk one serves large audiences at
//! the pace that `pacing` sets, so that they delay neither small triggers nor other notifications.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::records::{StoredRecord, TakeDueRequest, WorkQueue};
use belfry_core::records::{Result, Tracked};
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::{Supervisor, WorkerContext};
use belfry_domain::workflow::TriggerId;
use belfry_domain::{Lane, Priority, UnixMs};
use futures::future::join_all;
use futures::{FutureExt as _, StreamExt as _, stream};
use tokio::sync::Notify;

use crate::batches::Batch;
use crate::pacing::Pacer;
use crate::runs::events::RunEvent;
use crate::runs::record::Run;
use crate::triggers::MAX_SMALL_AUDIENCE;
use crate::triggers::record::{Phase, TriggerState};
use crate::turns::{TenantTurns, group_by_tenant};
use crate::waits::EventReceipt;
use crate::{WORK_LEASE, WorkflowService};

/// Maximum time between polls, and so the time to notice work that another node added.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A poll that takes longer is abandoned, on the assumption that the store hangs.
const POLL_TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) const MAX_TRIGGERS_PER_POLL: u16 = 32;
/// Maximum number of runs that are resumed together.
const MAX_RUNS_PER_STEP: u16 = 128;
/// Number of runs that the large fan-outs of one poll may create in total, before the worker moves on to other bulk
/// work.
const MAX_NEW_RUNS_PER_POLL: u16 = 2048;
/// Number of batches closed concurrently.
const MAX_CONCURRENT_BATCHES: usize = 16;

/// Starts both loops. At shutdown, each first finishes its current work, which no other node could take over until its
/// lease expired.
pub fn start(service: Arc<WorkflowService>, supervisor: &Supervisor) {
    if service.recovery.get().is_some() {
        supervisor.spawn("workflow recovery", service.clone(), crate::recovery::run);
    }
    start_waker(service.clone(), supervisor);
    supervisor.spawn_graceful("workflow fetches", service.clone(), crate::fetches::run);
    supervisor.spawn_graceful("workflows", service.clone(), run_urgent);
    supervisor.spawn_graceful("workflows", service, run_bulk);
}

/// Starts the only part of [`start`] that a node without the worker role needs.
pub fn start_waker(service: Arc<WorkflowService>, supervisor: &Supervisor) {
    supervisor.spawn("workflow wakes", service, crate::waits::run_waker);
}

async fn run_urgent(service: Arc<WorkflowService>, context: WorkerContext) {
    let mut turns = TenantTurns::new(&service);
    while !context.is_stopping() {
        let delay = run_guarded_poll(&service, poll_urgent(&service, &mut turns)).await;
        turns.drive(wait_for_next_poll(&context, &service.records.urgent_work, delay)).await;
    }
    turns.finish().await;
}

async fn run_bulk(service: Arc<WorkflowService>, context: WorkerContext) {
    let mut pacer = Pacer::default();
    while !context.is_stopping() {
        let delay = run_guarded_poll(&service, poll_bulk(&service, &mut pacer)).await;
        wait_for_next_poll(&context, &service.records.bulk_work, delay).await;
    }
}

/// Does all the work that is due, and returns when none is left.
///
/// # Errors
/// A store error.
pub async fn run_until_idle(service: &WorkflowService) -> Result<()> {
    let mut pacer = Pacer::default();
    loop {
        while service.wake_queued().await? {}
        join_all(service.take_fetches()).await;
        let mut turns = TenantTurns::new(service);
        let urgent_delay = poll_urgent(service, &mut turns).await?;
        turns.finish().await;
        let delays = [urgent_delay, poll_bulk(service, &mut pacer).await?];
        if !delays.contains(&Duration::ZERO) {
            return Ok(());
        }
    }
}

/// Runs one poll with a timeout, and reports its error. Returns the time until the next poll.
async fn run_guarded_poll(service: &WorkflowService, poll: impl Future<Output = Result<Duration>> + Send) -> Duration {
    with_store_timeout(&*service.records.clock, POLL_TIMEOUT, poll).await.unwrap_or_else(|error| {
        service.records.report(error);
        POLL_INTERVAL
    })
}

/// Waits for `delay`, for new work, or for a shutdown, which an idle worker must not hold up.
async fn wait_for_next_poll(context: &WorkerContext, work_signal: &Notify, delay: Duration) {
    context.report_progress();
    if delay.is_zero() {
        return tokio::task::yield_now().await;
    }
    tokio::select! {
        biased;
        () = work_signal.notified() => {}
        () = context.wait_for_stop() => {}
        () = context.sleep(delay) => {}
    }
}

/// The due records that one poll has leased.
#[derive(Default)]
pub(crate) struct LeasedWork {
    pub triggers: Vec<Tracked<TriggerState>>,
    pub runs: Vec<Tracked<Run>>,
    pub batches: Vec<Tracked<Batch>>,
    /// The restore time, if a post-restore hold is active.
    pub restored_at: Option<UnixMs>,
    /// The time until the next poll.
    delay: Duration,
}

impl LeasedWork {
    pub fn record_count(&self) -> usize {
        self.triggers.len() + self.runs.len() + self.batches.len()
    }

    pub fn append(&mut self, later: Self) {
        self.triggers.extend(later.triggers);
        self.runs.extend(later.runs);
        self.batches.extend(later.batches);
        self.restored_at = self.restored_at.max(later.restored_at);
    }
}

async fn lease_due_work(
    service: &WorkflowService,
    trigger_queue: WorkQueue,
    run_queue: WorkQueue,
) -> Result<LeasedWork> {
    let (records, now) = (&service.records, service.now());
    let requests = vec![
        TakeDueRequest { queue: trigger_queue, limit: MAX_TRIGGERS_PER_POLL },
        TakeDueRequest { queue: run_queue, limit: MAX_RUNS_PER_STEP },
    ];
    let due = records.store.take_due_records(requests, now, now.plus(WORK_LEASE)).await?;
    let mut work = LeasedWork::default();
    if due.records.is_empty() {
        // Always sleep a little, so that a stopped clock cannot make the loop spin.
        let until_due = due.next_due.map_or(POLL_INTERVAL, |at| at.since(now));
        work.delay = until_due.clamp(Duration::from_millis(1), POLL_INTERVAL);
        return Ok(work);
    }
    work.restored_at = service.deps.holds.active_hold().await?;
    let mut expired_events = Vec::new();
    let mut deletions = Vec::new();
    for StoredRecord { key, body } in due.records {
        // A record does not say what kind it is. Read as another kind, it is corrupt.
        let mut result = records.open::<Run>(key, &body).map(|run| work.runs.push(run));
        if let Err(StoreError::Corrupt(_)) = result {
            result = records.open::<TriggerState>(key, &body).map(|trigger| work.triggers.push(trigger));
        }
        if let Err(StoreError::Corrupt(_)) = result {
            result = records.open::<Batch>(key, &body).map(|batch| work.batches.push(batch));
        }
        if let Err(StoreError::Corrupt(_)) = result {
            result = records.open::<RunEvent>(key, &body).map(|event| expired_events.push(event));
        }
        if let Err(StoreError::Corrupt(_)) = result {
            result = records.open(key, &body).map(|receipt| deletions.push(EventReceipt::deletion(&receipt)));
        }
        report_failure(service, result);
    }
    report_failure(service, service.expire_run_events(&expired_events).await);
    report_failure(service, records.commit(deletions).await.map(drop));
    // Sort, so that runs join a batch in the order in which they started.
    work.runs.sort_by_key(|run| (run.value.state.started_at, run.key));
    work.triggers.sort_by_key(|trigger| (trigger.value.created_at, trigger.key));
    Ok(work)
}

fn report_failure(service: &WorkflowService, result: Result<()>) {
    if let Err(error) = result {
        service.records.report(error);
    }
}

async fn close_batches(service: &WorkflowService, batches: Vec<Tracked<Batch>>, restored_at: Option<UnixMs>) {
    let closings: Vec<_> = batches.into_iter().map(|batch| service.close_batch(batch, restored_at)).collect();
    let mut results = stream::iter(closings).buffer_unordered(MAX_CONCURRENT_BATCHES);
    while let Some(result) = results.next().await {
        report_failure(service, result);
    }
}

async fn resume_runs(service: &WorkflowService, runs: Vec<Tracked<Run>>, restored_at: Option<UnixMs>) -> Vec<Lane> {
    let runs = service.attach_readable_triggers(runs).await;
    service.resume(runs, restored_at).await
}

async fn poll_urgent(service: &WorkflowService, turns: &mut TenantTurns<'_>) -> Result<Duration> {
    let work = turns.drive(lease_due_work(service, WorkQueue::Triggers, WorkQueue::Runs)).await?;
    let delay = work.delay;
    let work_by_tenant = turns.drive(group_by_tenant(service, work)).await;
    turns.run(work_by_tenant).await;
    Ok(delay)
}

/// Does one tenant's share of the urgent loop's work.
pub(crate) async fn process_urgent(service: &WorkflowService, work: LeasedWork) {
    let processing = advance_urgent(service, work).map(Ok);
    report_failure(service, with_store_timeout(&*service.records.clock, POLL_TIMEOUT, processing).await);
}

async fn advance_urgent(service: &WorkflowService, work: LeasedWork) {
    let LeasedWork { triggers, runs, batches, restored_at, .. } = work;
    let fan_outs: Vec<_> =
        triggers.into_iter().map(|trigger| service.fan_out(trigger, MAX_SMALL_AUDIENCE, restored_at)).collect();
    let mut lanes = join_all(fan_outs).await;
    lanes.push(resume_runs(service, runs, restored_at).await);
    if lanes.iter().flatten().any(|lane| lane.priority == Priority::High) {
        service.deps.intake.urgent_traffic().record(service.records.clock.monotonic());
    }
    close_batches(service, batches, restored_at).await;
}

async fn poll_bulk(service: &WorkflowService, pacer: &mut Pacer) -> Result<Duration> {
    let work = lease_due_work(service, WorkQueue::BulkTriggers, WorkQueue::BulkRuns).await?;
    let LeasedWork { triggers, runs, mut batches, restored_at, delay } = limit_to_budgets(service, work).await;
    let (fan_outs, maintenance_triggers): (Vec<_>, Vec<_>) =
        triggers.into_iter().partition(|trigger| matches!(trigger.value.phase, Phase::FanOut(_)));
    maintain_triggers(service, pacer, maintenance_triggers).await;
    while !batches.is_empty() {
        let limit = pacer.start_step(service).await;
        let step_batches: Vec<_> = batches.drain(..batches.len().min(limit.into())).collect();
        close_batches(service, step_batches, restored_at).await;
        pacer.end_step(service);
    }
    let runs_per_fan_out = MAX_NEW_RUNS_PER_POLL / u16::try_from(fan_outs.len().max(1)).unwrap_or(u16::MAX);
    for trigger in fan_outs {
        let id = TriggerId(trigger.key);
        if let Some(limit) = pacer.start_run_step(service, id).await? {
            let limit = limit.min(service.runs_within_budget(&trigger.value.tenant));
            let lanes =
                service.fan_out(trigger, limit.min(runs_per_fan_out.max(MAX_SMALL_AUDIENCE)), restored_at).await;
            pacer.end_run_step(service, id, lanes);
        }
    }
    let mut runs_by_trigger: BTreeMap<TriggerId, Vec<Tracked<Run>>> = BTreeMap::new();
    for run in runs {
        runs_by_trigger.entry(run.value.trigger).or_default().push(run);
    }
    for (id, mut runs) in runs_by_trigger {
        while !runs.is_empty() {
            let Some(limit) = pacer.start_run_step(service, id).await? else { break };
            let step_runs: Vec<_> = runs.drain(..runs.len().min(limit.min(MAX_RUNS_PER_STEP).into())).collect();
            pacer.end_run_step(service, id, resume_runs(service, step_runs, restored_at).await);
        }
    }
    Ok(delay)
}

/// Leaves out what a tenant with slow templates or conditions cannot do in its share of a poll. That work is taken
/// again when its lease expires.
async fn limit_to_budgets(service: &WorkflowService, work: LeasedWork) -> LeasedWork {
    let mut limited = LeasedWork { delay: work.delay, ..LeasedWork::default() };
    for (tenant, mut work) in group_by_tenant(service, work).await {
        let limit = service.runs_within_budget(&tenant).into();
        work.triggers.truncate(limit);
        work.runs.truncate(limit);
        work.batches.truncate(limit);
        limited.append(work);
    }
    limited
}

/// Continues cancellations and expiries. If any trigger is large, this is paced as a step of bulk work.
async fn maintain_triggers(service: &WorkflowService, pacer: &mut Pacer, triggers: Vec<Tracked<TriggerState>>) {
    let is_paced = triggers.iter().any(|trigger| trigger.value.is_bulk);
    if is_paced {
        pacer.start_step(service).await;
    }
    let maintenance: Vec<_> = triggers.into_iter().map(|trigger| service.maintain_trigger(trigger)).collect();
    for result in join_all(maintenance).await {
        report_failure(service, result);
    }
    if is_paced {
        pacer.end_step(service);
    }
}
