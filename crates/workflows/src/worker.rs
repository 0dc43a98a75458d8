//! The workflow worker: fans out triggers, resumes runs and closes batches when they are due. Any number of nodes may
//! run it, and it may be dropped at any point.
//!
//! Each [`Tier`] has an independent loop. Two serve small audiences at once. The bulk one serves large audiences as
//! fast as their lanes send.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::due::Work;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::records::StoredRecord;
use belfry_core::records::{Records, Result, Tracked};
use belfry_core::timeout::with_store_timeout;
use belfry_core::work_queue::Tier;
use belfry_core::worker::{Supervisor, Wake, WorkerContext};
use belfry_domain::Lane;
use belfry_domain::workflow::TriggerId;
use belfry_sandbox::Sandbox;
use futures::future::join_all;
use futures::{FutureExt as _, StreamExt as _, stream};

use crate::batches::{Batch, Batches};
use crate::due_queues::{DueQueues, IDLE_SCAN_INTERVAL, MAX_RUNS_PER_POLL, MAX_TRIGGERS_PER_POLL};
use crate::fetches::Fetches;
use crate::pacing::Pacer;
use crate::recovery::Recovery;
use crate::recovery::verdict::Hold;
use crate::recovery::waiting::leave_out_restored_work;
use crate::runs::events::{RunEvent, RunEvents};
use crate::runs::record::{Run, RunRecords};
use crate::runs::runner::StepRunner;
use crate::runs::views::Runs;
use crate::step_data::expire_kept_events;
use crate::triggers::MAX_SMALL_AUDIENCE;
use crate::triggers::early_start::NewRun;
use crate::triggers::expiry::TriggerRetention;
use crate::triggers::fan_out::FanOuts;
use crate::triggers::record::{Phase, TriggerState};
use crate::triggers::sequence::expire_sequences;
use crate::turns::{TenantTurns, group_by_tenant};
use crate::waits::EventReceipt;
use crate::waits::wakes::RunWaker;

/// A poll that takes longer is abandoned, on the assumption that the store hangs.
const POLL_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of runs that the large fan-outs of one poll may create in total, before the worker moves on to other bulk
/// work.
const MAX_NEW_RUNS_PER_POLL: u16 = 2048;
/// Number of runs that a tenant's small triggers start together, which bounds what is ahead of urgent work in a store.
const MAX_CONCURRENT_NEW_RUNS: usize = 512;
/// What a topic counts for in that limit, since its size is unknown until it is read.
const ASSUMED_TOPIC_SIZE: usize = 32;
/// How often a loop that skips its polls records that the node is running.
const IDLE_RECORD_INTERVAL: Duration = Duration::from_secs(5);
/// Number of batches closed concurrently.
const MAX_CONCURRENT_BATCHES: usize = 16;

/// Leases due records, and hands each to the component that advances it.
pub struct Worker {
    pub(crate) run_events: Arc<RunEvents>,
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) runs: Arc<Runs>,
    pub(crate) fetches: Arc<Fetches>,
    pub(crate) batches: Arc<Batches>,
    pub(crate) runner: Arc<StepRunner>,
    pub(crate) retention: Arc<TriggerRetention>,
    pub(crate) fan_outs: Arc<FanOuts>,
    pub(crate) waker: Arc<RunWaker>,
    pub(crate) recovery: Option<Arc<Recovery>>,
    pub(crate) sandbox: Sandbox,
    pub(crate) records: Arc<Records>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) holds: Arc<dyn HoldStore>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Worker {
    fn pacer(&self) -> Pacer<'_> {
        Pacer::new(&*self.clock, &*self.deliveries)
    }
}

/// Starts the loops. At shutdown, each first finishes its current work, which no other node could take over until its
/// lease expired.
pub fn start(worker: Arc<Worker>, supervisor: &Supervisor) {
    if let Some(recovery) = &worker.recovery {
        supervisor.spawn("workflow recovery", recovery.clone(), crate::recovery::run);
    }
    worker.runner.conditions.downtime.record_start();
    start_waker(&worker, supervisor);
    supervisor.spawn_graceful("workflow fetches", worker.fetches.clone(), crate::fetches::run);
    for tier in [Tier::Urgent, Tier::Ordinary] {
        supervisor.spawn_graceful("workflows", worker.clone(), move |worker, context| run_small(worker, context, tier));
    }
    supervisor.spawn_graceful("workflows", worker, run_bulk);
}

/// Starts the only part of [`start`] that a node without the worker role needs.
pub fn start_waker(worker: &Worker, supervisor: &Supervisor) {
    supervisor.spawn("workflow wakes", worker.waker.clone(), crate::waits::run_waker);
}

async fn run_small(worker: Arc<Worker>, context: WorkerContext, tier: Tier) {
    let mut queues = DueQueues::new(&worker.records, tier);
    let mut turns = TenantTurns::new(&worker);
    let mut wake = context.wake_on(Work::Workflows(tier));
    while !context.is_stopping() {
        let delay = run_guarded_poll(&worker, poll_small(&worker, &mut queues, &mut turns)).await;
        turns.drive(wait_for_next_poll(&context, &worker, &mut queues, &mut wake, delay)).await;
    }
    turns.finish().await;
}

async fn run_bulk(worker: Arc<Worker>, context: WorkerContext) {
    let mut pacer = worker.pacer();
    let mut queues = DueQueues::new(&worker.records, Tier::Bulk);
    let mut wake = context.wake_on(Work::Workflows(Tier::Bulk));
    while !context.is_stopping() {
        let delay = run_guarded_poll(&worker, poll_bulk(&worker, &mut queues, &mut pacer)).await;
        wait_for_next_poll(&context, &worker, &mut queues, &mut wake, delay).await;
    }
}

/// Does all the work that is due, and returns when none is left.
///
/// # Errors
/// A store error.
pub async fn run_until_idle(worker: &Worker) -> Result<()> {
    let mut pacer = worker.pacer();
    let mut tiers = Tier::ALL.map(|tier| (tier, DueQueues::new(&worker.records, tier)));
    loop {
        while worker.waker.wake_queued().await? {}
        join_all(worker.fetches.take_fetches()).await;
        let mut delays = Vec::new();
        for (tier, queues) in &mut tiers {
            queues.scan_at_next_poll();
            if *tier == Tier::Bulk {
                delays.push(poll_bulk(worker, queues, &mut pacer).await?);
            } else {
                let mut turns = TenantTurns::new(worker);
                delays.push(poll_small(worker, queues, &mut turns).await?);
                turns.finish().await;
            }
        }
        if !delays.contains(&Duration::ZERO) {
            return Ok(());
        }
    }
}

/// Runs one poll with a timeout, and reports its error. Returns the time until the next poll.
async fn run_guarded_poll(worker: &Worker, poll: impl Future<Output = Result<Duration>> + Send) -> Duration {
    with_store_timeout(&*worker.clock, POLL_TIMEOUT, poll).await.unwrap_or_else(|error| {
        worker.records.report(error);
        IDLE_SCAN_INTERVAL
    })
}

/// Waits for `delay` and for as long as the probe finds nothing, for new work, or for a shutdown, which an idle worker
/// must not hold up.
async fn wait_for_next_poll(
    context: &WorkerContext,
    worker: &Worker,
    queues: &mut DueQueues<'_>,
    wake: &mut Wake,
    delay: Duration,
) {
    context.report_progress();
    if delay.is_zero() {
        return tokio::task::yield_now().await;
    }
    let tier = queues.tier;
    if !queues.is_idle() {
        wake.poll_again();
    }
    tokio::select! {
        biased;
        () = worker.records.queued.wait(tier) => {}
        () = context.wait_for_stop() => {}
        () = wake.sleep(delay) => return,
        () = record_idle_time(worker) => {}
        () = worker.fan_outs.handovers.wait(tier) => {}
    }
    if !wake.should_poll() {
        queues.postpone_scan();
    }
}

/// Keeps the time in which the probe stands in for the polls from counting as downtime. Never returns.
async fn record_idle_time(worker: &Worker) {
    loop {
        worker.clock.sleep_until(worker.clock.monotonic() + IDLE_RECORD_INTERVAL).await;
        worker.runner.conditions.downtime.record_poll(worker.clock.now());
    }
}

/// The due records that one poll has leased.
#[derive(Default)]
pub(crate) struct LeasedWork {
    /// The runs that requests to this node have leased as they created them.
    pub new_runs: Vec<NewRun>,
    pub triggers: Vec<Tracked<TriggerState>>,
    pub runs: Vec<Tracked<Run>>,
    pub batches: Vec<Tracked<Batch>>,
    pub hold: Option<Hold>,
    /// The time until the next poll.
    delay: Duration,
}

impl LeasedWork {
    pub fn record_count(&self) -> usize {
        self.new_runs.len() + self.triggers.len() + self.runs.len() + self.batches.len()
    }

    pub fn append(&mut self, later: Self) {
        self.new_runs.extend(later.new_runs);
        self.triggers.extend(later.triggers);
        self.runs.extend(later.runs);
        self.batches.extend(later.batches);
        self.hold = self.hold.max(later.hold);
    }
}

async fn lease_due_work(worker: &Worker, queues: &mut DueQueues<'_>) -> Result<LeasedWork> {
    let records = &worker.records;
    let leased = queues.lease().await?;
    worker.runner.conditions.downtime.record_poll(worker.clock.now());
    let mut work = LeasedWork { new_runs: worker.fan_outs.take_new_runs(queues.tier), ..LeasedWork::default() };
    if leased.is_empty() && work.new_runs.is_empty() {
        work.delay = queues.idle_delay();
        return Ok(work);
    }
    work.hold = Hold::read(&*worker.holds, records).await?;
    if work.hold.is_some() {
        // The hold applies to them as to any other run.
        work.runs.extend(work.new_runs.drain(..).map(|new_run| new_run.run.record));
    }
    let mut expired_events = Vec::new();
    let mut deletions = Vec::new();
    let mut kept_events = Vec::new();
    let mut sequences = Vec::new();
    for StoredRecord { key, body } in leased {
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
        if let Err(StoreError::Corrupt(_)) = result {
            result = records.open(key, &body).map(|step_data| kept_events.push(step_data));
        }
        if let Err(StoreError::Corrupt(_)) = result {
            result = records.open(key, &body).map(|sequence| sequences.push(sequence));
        }
        report_failure(worker, result);
    }
    report_failure(worker, expire_sequences(records, sequences).await);
    report_failure(worker, worker.run_events.expire_run_events(&expired_events).await);
    report_failure(worker, records.commit(deletions).await.map(drop));
    report_failure(worker, expire_kept_events(records, kept_events).await);
    leave_out_restored_work(records, &mut work).await?;
    // Sort, so that runs join a batch in the order in which they started.
    work.runs.sort_by_key(|run| (run.value.state.started_at, run.key));
    work.triggers.sort_by_key(|trigger| (trigger.value.created_at, trigger.key));
    Ok(work)
}

fn report_failure(worker: &Worker, result: Result<()>) {
    if let Err(error) = result {
        worker.records.report(error);
    }
}

async fn close_batches(worker: &Worker, batches: Vec<Tracked<Batch>>, hold: Option<Hold>) {
    let closings: Vec<_> = batches.into_iter().map(|batch| worker.batches.close_batch(batch, hold)).collect();
    let mut results = stream::iter(closings).buffer_unordered(MAX_CONCURRENT_BATCHES);
    while let Some(result) = results.next().await {
        report_failure(worker, result);
    }
}

async fn resume_runs(worker: &Worker, runs: Vec<Tracked<Run>>, hold: Option<Hold>) -> Vec<Lane> {
    let mut runs = worker.run_records.attach_readable_triggers(runs).await;
    let mut checks = Vec::new();
    for run in runs.extract_if(.., |run| run.awaits_reach_check()) {
        checks.push(worker.runs.check_reach(run));
    }
    let lanes = worker.runner.resume(runs, hold).await;
    join_all(checks).await.into_iter().for_each(|result| report_failure(worker, result));
    lanes
}

async fn poll_small(worker: &Worker, queues: &mut DueQueues<'_>, turns: &mut TenantTurns<'_>) -> Result<Duration> {
    let mut work = turns.drive(lease_due_work(worker, queues)).await?;
    if is_light_burst(worker, &work) {
        // A poll's triggers share their store calls, whose cost is mostly fixed. A higher limit for every lease would
        // also let larger audiences delay other tenants for longer.
        let more_work = turns.drive(lease_due_work(worker, queues)).await;
        report_failure(worker, more_work.map(|more_work| work.append(more_work)));
    }
    let delay = work.delay;
    let work_by_tenant = turns.drive(group_by_tenant(worker, work)).await;
    turns.run(work_by_tenant).await;
    Ok(delay)
}

/// Whether one tenant has filled the lease with triggers that have few recipients and quick templates.
fn is_light_burst(worker: &Worker, work: &LeasedWork) -> bool {
    let Some(tenant) = work.triggers.first().map(|trigger| &trigger.value.tenant) else { return false };
    let run_count = work.runs.len() + work.batches.len() + work.triggers.iter().map(estimated_run_count).sum::<usize>();
    work.triggers.len() >= MAX_TRIGGERS_PER_POLL.into()
        && work.triggers.iter().all(|trigger| trigger.value.tenant == *tenant)
        && 2 * run_count <= MAX_RUNS_PER_POLL.min(worker.runner.runs_within_budget(tenant)).into()
}

fn estimated_run_count(trigger: &Tracked<TriggerState>) -> usize {
    let Phase::FanOut(audience) = &trigger.value.phase else { return 0 };
    audience.recipients.len() + audience.topics.len() * ASSUMED_TOPIC_SIZE
}

/// Does one tenant's share of a poll of small audiences.
pub(crate) async fn process_small(worker: &Worker, work: LeasedWork) {
    let processing = Box::pin(advance_small(worker, work)).map(Ok);
    report_failure(worker, with_store_timeout(&*worker.clock, POLL_TIMEOUT, processing).await);
}

async fn advance_small(worker: &Worker, work: LeasedWork) {
    let LeasedWork { new_runs, triggers, runs, batches, hold, .. } = work;
    // These go first, because they were accepted before the triggers.
    for new_run in new_runs {
        worker.fan_outs.start_new_run(new_run, hold).boxed().await;
    }
    let mut fan_outs = Vec::new();
    let mut run_count = 0;
    for trigger in triggers {
        run_count += estimated_run_count(&trigger);
        // Boxed, because the future is large and would be copied several times.
        fan_outs.push(Box::pin(worker.fan_outs.fan_out(trigger, MAX_SMALL_AUDIENCE, hold)));
        if run_count >= MAX_CONCURRENT_NEW_RUNS {
            join_all(std::mem::take(&mut fan_outs)).await;
            run_count = 0;
        }
    }
    join_all(fan_outs).await;
    resume_runs(worker, runs, hold).await;
    close_batches(worker, batches, hold).await;
}

async fn poll_bulk(worker: &Worker, queues: &mut DueQueues<'_>, pacer: &mut Pacer<'_>) -> Result<Duration> {
    let work = lease_due_work(worker, queues).await?;
    let LeasedWork { triggers, runs, batches, hold, delay, .. } = limit_to_budgets(worker, work).await;
    let (fan_outs, maintenance_triggers): (Vec<_>, Vec<_>) =
        triggers.into_iter().partition(|trigger| matches!(trigger.value.phase, Phase::FanOut(_)));
    maintain_triggers(worker, maintenance_triggers).await;
    close_batches(worker, batches, hold).await;
    let runs_per_fan_out = MAX_NEW_RUNS_PER_POLL / u16::try_from(fan_outs.len().max(1)).unwrap_or(u16::MAX);
    for trigger in fan_outs {
        let id = TriggerId(trigger.key);
        if let Some(limit) = pacer.start_run_step(id).await? {
            let limit = limit.min(worker.runner.runs_within_budget(&trigger.value.tenant));
            let lanes =
                worker.fan_outs.fan_out(trigger, limit.min(runs_per_fan_out.max(MAX_SMALL_AUDIENCE)), hold).await;
            pacer.end_run_step(id, lanes);
        }
    }
    let mut runs_by_trigger: BTreeMap<TriggerId, Vec<Tracked<Run>>> = BTreeMap::new();
    for run in runs {
        runs_by_trigger.entry(run.value.trigger).or_default().push(run);
    }
    for (id, mut runs) in runs_by_trigger {
        while !runs.is_empty() {
            let Some(limit) = pacer.start_run_step(id).await? else { break };
            let step_runs: Vec<_> = runs.drain(..runs.len().min(limit.min(MAX_RUNS_PER_POLL).into())).collect();
            pacer.end_run_step(id, resume_runs(worker, step_runs, hold).await);
        }
    }
    Ok(delay)
}

/// Leaves out what a tenant with slow templates or conditions cannot do in its share of a poll. That work is taken
/// again when its lease expires.
async fn limit_to_budgets(worker: &Worker, work: LeasedWork) -> LeasedWork {
    let mut limited = LeasedWork { delay: work.delay, ..LeasedWork::default() };
    for (tenant, mut work) in group_by_tenant(worker, work).await {
        let limit = worker.runner.runs_within_budget(&tenant).into();
        work.triggers.truncate(limit);
        work.runs.truncate(limit);
        work.batches.truncate(limit);
        limited.append(work);
    }
    limited
}

/// Continues cancellations and expiries.
async fn maintain_triggers(worker: &Worker, triggers: Vec<Tracked<TriggerState>>) {
    let maintenance: Vec<_> = triggers.into_iter().map(|trigger| worker.retention.maintain_trigger(trigger)).collect();
    for result in join_all(maintenance).await {
        report_failure(worker, result);
    }
}
