//! Advances runs, many at a time so that store calls are batched. A step first performs its side effect, and then the
//! run is written by compare-and-set. After a crash, or on a second worker, the step is repeated under the same ids and
//! has no further effect.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_accept::content_check::MAX_CONCURRENT_RENDERS;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::records::{CommitResult, Due};
use belfry_core::records::{Change, Index, Records, Result};
use belfry_domain::workflow::{
    ActionResult, EVENT_RETRY_PERIOD, NextAction, RunEnd, RunError, RunId, RunState, RunStatus, SendNotification,
    SendStep, StepKind, StepOutcome, TriggerId, Workflow,
};
use belfry_domain::{Lane, UnixMs};
use belfry_sandbox::Sandbox;
use belfry_service::background::TENANT_ROUND_BUDGET;
use futures::future::OptionFuture;
use futures::{FutureExt as _, StreamExt as _, stream};

use super::decisions::Conditions;
use super::progress::ProgressReader;
use super::record::{ActiveRun, RunRecords};
use super::sends::{PendingSend, Sends};
use super::throttles::Throttles;
use crate::WORK_LEASE;
use crate::batches::Batches;
use crate::fetches::Fetches;
use crate::recovery::verdict::{Hold, Verdict, repeated_loss};
use crate::triggers::attachments::TriggerAttachments;
use crate::triggers::record::TriggerState;
use crate::waits::missed_events::guard_timeout;

/// Maximum number of rounds per call to `resume`. Each run takes one action per round. The limit is high because only
/// one run per round can join a given batch.
const MAX_ROUNDS: usize = 512;
/// How long other work waits for leased runs with attachments. The rest are taken again when their lease expires.
const MAX_ATTACHMENT_TURN: Duration = Duration::from_secs(2);

/// Returns when a leased run was redriven, unless it has waited in a step since then.
fn redrive_time(run: &ActiveRun) -> Option<UnixMs> {
    let stored = run.record.saved.as_ref()?;
    let is_redriven = stored.state.redrives > 0 && matches!(stored.state.status, RunStatus::Ready | RunStatus::Decided);
    is_redriven.then_some(stored.updated_at)
}

/// Moves `due_since` if it is the original deadline of a wait that an outage extended. The time that the wait gave the
/// caller does not use up the next message's expiry, and an event that came in that time is fresh.
fn allow_for_extended_wait(workflow: &Workflow, state: &RunState, due_since: UnixMs) -> UnixMs {
    let wait_ends = state.records.iter().zip(0..).filter_map(|(record, index)| {
        let StepKind::Wait(wait) = &workflow.step(index)?.kind else { return None };
        match record.outcome {
            StepOutcome::Matched { at } => Some(at),
            StepOutcome::TimedOut { at } => Some(at.min(due_since.plus(wait.timeout.min(EVENT_RETRY_PERIOD)))),
            _ => None,
        }
    });
    wait_ends.fold(due_since, Ord::max)
}

/// Takes runs through their steps.
pub(crate) struct StepRunner {
    pub run_records: Arc<RunRecords>,
    pub attachments: Arc<TriggerAttachments>,
    pub progress: Arc<ProgressReader>,
    pub conditions: Arc<Conditions>,
    pub sends: Arc<Sends>,
    pub fetches: Arc<Fetches>,
    pub batches: Arc<Batches>,
    pub sandbox: Sandbox,
    pub records: Arc<Records>,
    pub throttles: Arc<Throttles>,
    pub clock: Arc<dyn Clock>,
}

impl StepRunner {
    /// Advances runs that this worker has leased until each waits or ends. Returns the lanes of the new deliveries.
    /// Store errors are reported, and the runs are resumed again when their lease expires.
    pub(crate) async fn resume(&self, mut runs: Vec<ActiveRun>, hold: Option<Hold>) -> Vec<Lane> {
        let mut lanes = Vec::new();
        let started_at = self.clock.monotonic();
        // Slow runs advance in small groups, each of which stores its progress. Those that are left when the lease ends
        // are read again, because they may have been cancelled or taken by another worker.
        while let Some(run) = runs.first()
            && self.clock.monotonic() < started_at + WORK_LEASE
        {
            let group_size = self.runs_within_budget(&run.trigger.state.tenant);
            let group = self.attachments.reserve_attachment_memory(&runs[..runs.len().min(group_size.into())]).await;
            if group.permit.is_some() && self.clock.monotonic() >= started_at + MAX_ATTACHMENT_TURN {
                runs.retain(|run| run.trigger.content.attachments.is_none());
                continue;
            }
            let later_runs = runs.split_off(group.run_count);
            lanes.extend(self.resume_together(runs, hold).await);
            runs = later_runs;
        }
        lanes
    }

    /// Returns how many of the tenant's runs may take a step together, given what its templates and conditions cost.
    pub(crate) fn runs_within_budget(&self, tenant: &str) -> u16 {
        self.sandbox.jobs_within(tenant, TENANT_ROUND_BUDGET)
    }

    async fn resume_together(&self, runs: Vec<ActiveRun>, hold: Option<Hold>) -> Vec<Lane> {
        let preparations: Vec<_> = runs.into_iter().map(|run| self.prepare_run(run, hold)).collect();
        let mut runs = Vec::with_capacity(preparations.len());
        for prepared in futures::future::join_all(preparations).await {
            match prepared {
                Ok(run) => runs.push(run),
                Err(error) => self.records.report(error),
            }
        }
        let mut runs = self.ensure_batch_runs_durable(runs).await;
        let redrive_times = BTreeMap::from_iter(runs.iter().filter_map(|run| Some((run.id(), redrive_time(run)?))));
        let mut lanes = Vec::new();
        for _ in 0..MAX_ROUNDS {
            if runs.is_empty() {
                break;
            }
            runs = self.run_round(runs, hold, &redrive_times, &mut lanes).await.unwrap_or_else(|error| {
                self.records.report(error);
                Vec::new()
            });
        }
        lanes
    }

    /// Makes sure that runs which continue a batch and have taken no step yet are durable, by writing them back
    /// unchanged. Omits those whose write fails. A worker can lease such a run before it is durable. If a store
    /// failover then undid the closing of the batch, the batch could close again with other items. Those would never be
    /// sent, because a notification with the same id would already exist.
    async fn ensure_batch_runs_durable(&self, runs: Vec<ActiveRun>) -> Vec<ActiveRun> {
        let (mut ready_runs, mut unconfirmed_runs, mut changes) =
            (Vec::with_capacity(runs.len()), Vec::new(), Vec::new());
        for mut run in runs {
            if run.record.value.items.is_empty() || !run.state().records.is_empty() || run.state().end().is_some() {
                ready_runs.push(run);
                continue;
            }
            let due =
                Due { queue: run.trigger.run_queue(run.record.value.is_bulk), at: self.clock.now().plus(WORK_LEASE) };
            let mut change = Change::default();
            self.records.put(&mut change, &mut run.record, Some(due), |_| Index::default());
            changes.push(change);
            unconfirmed_runs.push(run);
        }
        let results = self.records.commit(changes).await.unwrap_or_else(|error| {
            self.records.report(error);
            Vec::new()
        });
        let confirmed = unconfirmed_runs.into_iter().zip(results).filter(|(_, result)| *result == CommitResult::Done);
        ready_runs.extend(confirmed.map(|(run, _)| run));
        ready_runs
    }

    /// Loads the data that a run's conditions read. Ends the run if it is cancelled or was due before a restore.
    async fn prepare_run(&self, mut run: ActiveRun, hold: Option<Hold>) -> Result<ActiveRun> {
        if run.record.value.is_dead_letter() {
            // A failed run becomes due only when its retention ends, so discard it.
            run.record.value.is_discarded = true;
            return Ok(run);
        }
        let work = run.record.value.as_work();
        self.conditions.load_condition_inputs(&mut run).await?;
        self.batches.load_frequencies(&mut run).await?;
        if let Some(cancellation) = run.cancellation() {
            self.recover_sends(&mut run).await?;
            // Messages are cancelled before their run is ended, so that both are repeated after a crash.
            self.run_records.cancel_unsent_messages(&run).await?;
            run.record.value.state.cancel_as(cancellation, self.clock.now());
        } else if work.is_some_and(|work| work.verdict(hold, &self.records) == Verdict::Fail) {
            // The run may have sent messages between the backup and the restore, of which no record is left.
            run.record.value.state.fail(RunError::Restored, self.clock.now());
        } else if run.state().open_step().is_some() {
            guard_timeout(&self.records, &mut run).boxed().await?;
        }
        Ok(run)
    }

    /// Records in a cancelled run the notifications that a worker accepted but did not record before it crashed.
    async fn recover_sends(&self, run: &mut ActiveRun) -> Result<()> {
        let (workflow, now) = (run.trigger.workflow.clone(), self.clock.now());
        let (mut state, mut is_last_send_recovered) = (run.state().clone(), false);
        loop {
            let (next_state, action) = self.conditions.decide(run, &workflow, &state, now).await?;
            state = next_state;
            match action {
                NextAction::Throttle(_) => state.apply(ActionResult::Reserved, now),
                NextAction::Send(send) => {
                    if self.progress.notification_exists(&run.trigger.state.owner(), send.id).await? {
                        state.apply(ActionResult::Accepted, now);
                        (run.record.value.state, is_last_send_recovered) = (state.clone(), true);
                    } else {
                        let is_expired = send.expires_at.is_some_and(|at| at <= now);
                        state.apply(if is_expired { ActionResult::Expired } else { ActionResult::NoAddress }, now);
                        is_last_send_recovered = false;
                    }
                }
                NextAction::End(RunEnd::Completed) if is_last_send_recovered => {
                    run.record.value.state = state;
                    return Ok(());
                }
                _ => return Ok(()),
            }
        }
    }

    /// Advances the run through the steps that have no side effect, and returns its next action.
    async fn decide<'w>(&self, run: &mut ActiveRun, workflow: &'w Workflow, now: UnixMs) -> Result<NextAction<'w>> {
        let (state, mut action) = self.conditions.decide(run, workflow, run.state(), now).await?;
        run.record.value.state = state;
        if let NextAction::Send(SendNotification { send, collapse: collapse @ Some(_), .. }) = &mut action {
            self.conditions.use_highest_version(run, send, collapse).boxed().await?;
        }
        // A redrive is the operator's decision to send.
        if run.state().redrives > 0 || repeated_loss(&self.records, run.state().started_at).is_none() {
            return Ok(action);
        }
        self.stop_if_diverged(run, action).boxed().await.inspect_err(|error| self.records.report(error.clone()))
    }

    /// In an at-most-once or a sensitive class, the expiry counts from when the step was due, or else from the run's
    /// redrive.
    fn plan_send(
        &self,
        run: ActiveRun,
        send: SendNotification<'_>,
        redriven_at: Option<UnixMs>,
        now: UnixMs,
    ) -> PendingSend {
        let SendNotification { step, id, send: SendStep { class, .. }, collapse, expires_at, due_since } = send;
        let policy = (self.progress.policy)();
        let is_sensitive = policy.is_sensitive(class);
        let start_at = run.trigger.state.start_at.filter(|_| run.items.is_empty());
        let deadline = due_since.or(start_at).and_then(|since| {
            let class = policy.classes.get(class).filter(|class| class.is_at_most_once() || is_sensitive)?;
            let since = allow_for_extended_wait(&run.trigger.workflow, run.state(), since);
            Some(redriven_at.map_or(since, |at| at.max(since)).plus(class.expiry))
        });
        // With a past expiry the accept path refuses the request, unless it was accepted before a crash.
        let expires_at = expires_at.into_iter().chain(deadline.filter(|at| *at <= now)).min();
        // A digest item needs time to wait for its slot.
        let class_deadline = deadline.filter(|_| policy.admission_rules(class).digest.is_none());
        PendingSend { run, step, id, collapse, expires_at, class_deadline, is_after_restore: false }
    }

    /// Consecutive sends share one write of their run, so no conflict reveals a cancellation between them. This checks for
    /// one before each further send, and ends those runs instead.
    async fn send_unless_cancelled(
        &self,
        mut sends: Vec<PendingSend>,
        lanes: &mut Vec<Lane>,
    ) -> Result<Vec<ActiveRun>> {
        let sending_again = sends.iter().map(|send| &send.run).filter(|run| run.has_unsaved_send());
        let ids = BTreeSet::from_iter(sending_again.flat_map(ActiveRun::sources).map(|trigger| trigger.id.0));
        let states = self.records.get_all::<TriggerState>(ids.into_iter().collect()).await?;
        let states = BTreeMap::from_iter(states.into_iter().map(|state| (TriggerId(state.key), state.value)));
        let is_cancelled = |PendingSend { run, .. }: &mut PendingSend| {
            let mut ids = run.sources().iter().map(|trigger| trigger.id);
            ids.all(|id| states.get(&id).is_some_and(|state| state.is_cancelled_for(id, run.recipient())))
        };
        let cancelled = sends.extract_if(.., is_cancelled).map(|send| send.run.record).collect();
        let mut runs = Vec::new();
        for run in self.run_records.attach_triggers(cancelled).await? {
            runs.push(self.prepare_run(run, None).boxed().await?);
        }
        runs.extend(self.sends.accept_sends(sends, lanes).await);
        Ok(runs)
    }

    /// Takes one action for each run, and returns the runs that can take another.
    async fn run_round(
        &self,
        mut runs: Vec<ActiveRun>,
        hold: Option<Hold>,
        redrive_times: &BTreeMap<RunId, UnixMs>,
        lanes: &mut Vec<Lane>,
    ) -> Result<Vec<ActiveRun>> {
        let now = self.clock.now();
        let (mut sends, mut throttles, mut joins) = (Vec::new(), Vec::new(), Vec::new());
        let (mut changes, mut saved_runs) = (Vec::new(), Vec::new());
        let mut fetches = Vec::new();
        let workflows: Vec<_> = runs.iter().map(|run| run.trigger.workflow.clone()).collect();
        let decisions: Vec<_> =
            runs.iter_mut().zip(&workflows).map(|(run, workflow)| self.decide(run, workflow, now)).collect();
        let decisions: Vec<_> = stream::iter(decisions).buffered(MAX_CONCURRENT_RENDERS).collect().await;
        for (mut run, decision) in runs.into_iter().zip(decisions) {
            // The cause has been reported. The run is resumed when its lease expires.
            let Ok(action) = decision else { continue };
            let action = run.retry_at.map_or(action, |until| NextAction::Sleep { until });
            match action {
                NextAction::Send(send) => {
                    let redriven_at = redrive_times.get(&run.id()).copied();
                    let send = self.plan_send(run, send, redriven_at, now);
                    sends.push(PendingSend { is_after_restore: hold.is_some(), ..send });
                }
                NextAction::Throttle(throttle) => throttles.push((run, throttle)),
                NextAction::JoinBatch(join) => joins.push((run, join)),
                NextAction::Fetch(call) => fetches.push((run, call)),
                NextAction::HandOn => {
                    changes.push(self.batches.plan_hand_on(&mut run));
                    saved_runs.push((run, false));
                }
                NextAction::Save | NextAction::Sleep { .. } | NextAction::AwaitBatch(_) | NextAction::End(_) => {
                    let mut change = Change::default();
                    self.run_records.put_run(&mut change, &mut run, now.plus(WORK_LEASE));
                    changes.push(change);
                    saved_runs.push((run, action == NextAction::Save));
                }
            }
        }
        // These futures take up to 20 kB each, so they are boxed, and created only if they have work.
        let sending = (!sends.is_empty()).then(move || self.send_unless_cancelled(sends, lanes).boxed());
        let throttling = (!throttles.is_empty()).then(move || self.throttles.reserve_throttles(throttles).boxed());
        let joining = (!joins.is_empty()).then(move || self.batches.join_batches(joins).boxed());
        let fetching = (!fetches.is_empty()).then(move || self.fetches.start_fetches(fetches).boxed());
        let (results, runs_after_send, runs_after_throttle, runs_to_rejoin, fetch_result) = futures::future::join5(
            self.records.commit(changes),
            OptionFuture::from(sending),
            OptionFuture::from(throttling),
            OptionFuture::from(joining),
            OptionFuture::from(fetching),
        )
        .await;
        fetch_result.transpose()?;
        let mut runs_after_save = Vec::new();
        for ((run, should_continue), result) in saved_runs.into_iter().zip(results?) {
            match result {
                CommitResult::Done if should_continue => runs_after_save.push(run),
                // Another writer changed the run and set its due time, so this worker stops advancing it.
                CommitResult::Conflict => self.run_records.record_late_sends(run).boxed().await?,
                CommitResult::Done | CommitResult::Unavailable => {}
            }
        }
        for runs in [runs_after_send, runs_after_throttle, runs_to_rejoin].into_iter().flatten() {
            runs_after_save.extend(runs?);
        }
        Ok(runs_after_save)
    }
}
