//! Cancellation by `cancel_key`. It is stored on each trigger that has the key, so it affects exactly the triggers that
//! were accepted before it. Workers read the trigger before they create, resume or batch a run, and that check is what
//! stops the run. Waiting runs are also ended at once, but only so that their status shows the cancellation.
//! Notifications that were already accepted are cancelled too, unless the workflow has `keep_messages`. `replace`,
//! `exit_on`, a withdrawal and a bulk cancellation cancel them regardless.

use std::collections::BTreeSet;
use std::sync::Arc;

use belfry_core::facts::{CancellationFact, Fact};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::CommitResult;
use belfry_core::records::{Change, MAX_WRITE_ATTEMPTS, Records, Result, Tracked, contention_error};
use belfry_core::store_deadline;
use belfry_domain::workflow::{RunEnd, RunId, RunStatus, TriggerId};
use belfry_domain::{Key, UnixMs};
use belfry_request::fields::FieldProblem;
use belfry_service::deliveries::cancel::StopCounts;

use super::people::TriggerPeople;
use super::record::{Phase, Trigger, TriggerRecords, TriggerState};
use super::request::CancelRequest;
use super::warnings::keeps_message_by_default;
use crate::WORK_LEASE;
use crate::lists::{Cursor, List, MAX_PAGE_SIZE, Page, list_keys};
use crate::runs::record::{ActiveRun, Run, RunRecords, count_open_runs};
use crate::runs::throttles::Throttles;
use crate::step_data::load_exits;
use crate::waits::wakes::RunWaker;

/// Maximum number of individually cancelled recipients per trigger.
pub const MAX_CANCELLED_RECIPIENTS: usize = 10_000;
/// Number of pages of runs that are ended during the cancel request. The worker ends the rest.
pub(super) const MAX_PAGES_PER_REQUEST: usize = 16;

/// What a cancellation did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CancelCounts {
    /// Triggers that have the cancel key.
    pub triggers: u64,
    /// Matching triggers whose fan-out had not finished. The cancellation also covers the runs that they had yet to
    /// create.
    pub unfinished_fan_outs: u64,
    /// Runs that were waiting or had failed.
    pub runs_cancelled: u64,
    /// Runs that were items of an open batch.
    pub batch_items_removed: u64,
    /// Runs that a worker will end. One that a worker is advancing at this moment may still send.
    pub runs_pending: u64,
    /// Runs that had already ended, counting only those that the request examined.
    pub runs_already_ended: u64,
    /// Unsent notifications of those runs that are cancelled.
    pub messages_cancelled: u64,
    /// Notifications that the cancellation covers, and that a worker is sending at this moment.
    pub messages_in_flight: u64,
    /// Notifications that the cancellation covers, and that may have arrived.
    pub messages_already_sent: u64,
    /// Whether a notification that may still be waiting was spared only because the workflow omits `keep_messages`.
    pub keeps_messages_by_default: bool,
}

impl CancelCounts {
    #[must_use]
    pub const fn messages(&self) -> StopCounts {
        StopCounts {
            cancelled: self.messages_cancelled,
            in_flight: self.messages_in_flight,
            already_sent: self.messages_already_sent,
        }
    }

    const fn add_messages(&mut self, messages: StopCounts) {
        self.messages_cancelled += messages.cancelled;
        self.messages_in_flight += messages.in_flight;
        self.messages_already_sent += messages.already_sent;
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CancelOutcome {
    Cancelled(CancelCounts),
    /// A trigger would exceed [`MAX_CANCELLED_RECIPIENTS`]. The cancellation may apply to other triggers.
    Refused(FieldProblem),
}

/// What a cancellation covers in one trigger.
#[derive(Clone, Copy)]
pub(crate) enum Scope<'a> {
    AllRuns,
    /// All runs and their unsent messages, whatever the workflow's `keep_messages` says.
    AllRunsAndMessages,
    Runs(&'a [RunId]),
    /// All runs and their unsent messages. The key is the list of the triggers with the cancel key.
    Replaced(Key),
}

impl<'a> Scope<'a> {
    pub fn of_fact(fact: &'a CancellationFact) -> Self {
        let whole = if fact.cancels_messages { Self::AllRunsAndMessages } else { Self::AllRuns };
        fact.replaced_in.map(Self::Replaced).or(fact.runs.as_deref().map(Self::Runs)).unwrap_or(whole)
    }

    fn to_fact(self, trigger: TriggerId, created_at: UnixMs) -> Fact {
        let runs = if let Self::Runs(runs) = self { Some(runs.to_vec()) } else { None };
        let replaced_in = if let Self::Replaced(list) = self { Some(list) } else { None };
        let cancels_messages = matches!(self, Self::AllRunsAndMessages);
        Fact::Cancellation(CancellationFact { trigger, created_at, runs, replaced_in, cancels_messages })
    }
}

pub(crate) enum MarkCancelledResult {
    Done { was_fanning_out: bool },
    NotFound,
    TooManyRecipients,
}

pub(crate) fn too_many_recipients(pointer: &str) -> FieldProblem {
    FieldProblem::new(pointer, format!("a trigger can have at most {MAX_CANCELLED_RECIPIENTS} cancelled recipients"))
}

/// Cancels triggers and ends their runs.
pub struct Cancellations {
    pub(crate) trigger_records: Arc<TriggerRecords>,
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) people: Arc<TriggerPeople>,
    pub(crate) throttles: Arc<Throttles>,
    pub(crate) waker: Arc<RunWaker>,
    pub(crate) records: Arc<Records>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Cancellations {
    /// Cancels the runs of a workflow's triggers that have the request's key.
    ///
    /// # Errors
    /// [`StoreError`]: the cancellation may apply to some of the triggers.
    pub async fn cancel(&self, owner: &Owner, workflow: &str, request: &CancelRequest) -> Result<CancelOutcome> {
        self.store_sequence(owner, workflow, request).await?;
        let selection = self.select(owner, workflow, &request.cancel_key).await?;
        self.cancel_selected(owner, workflow, request, selection).await
    }

    /// Returns the newest triggers that have the key, and the position of the older ones.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn select(&self, owner: &Owner, workflow: &str, cancel_key: &str) -> Result<Page<Key>> {
        list_keys(&self.records, List::triggers_with_cancel_key(owner, workflow, cancel_key), None, MAX_PAGE_SIZE).await
    }

    /// Like [`Self::cancel`], without the triggers that were accepted after [`Self::select`] returned `page`.
    ///
    /// # Errors
    /// As [`Self::cancel`].
    pub async fn cancel_selected(
        &self,
        owner: &Owner,
        workflow: &str,
        request: &CancelRequest,
        page: Page<Key>,
    ) -> Result<CancelOutcome> {
        let list = List::triggers_with_cancel_key(owner, workflow, &request.cancel_key);
        self.cancel_listed(list, page, request, Scope::AllRuns).await
    }

    /// Like [`Self::cancel_selected`] for a request without `recipients`, and cancels the unsent messages of every
    /// workflow.
    ///
    /// # Errors
    /// As [`Self::cancel`].
    pub async fn withdraw_selected(
        &self,
        owner: &Owner,
        workflow: &str,
        request: &CancelRequest,
        page: Page<Key>,
    ) -> Result<StopCounts> {
        let list = List::triggers_with_cancel_key(owner, workflow, &request.cancel_key);
        Ok(match self.cancel_listed(list, page, request, Scope::AllRunsAndMessages).await? {
            CancelOutcome::Cancelled(counts) => counts.messages(),
            CancelOutcome::Refused(_) => StopCounts::default(),
        })
    }

    /// Cancels all runs of a trigger and their unsent messages, if the owner has it.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn withdraw_trigger(&self, owner: &Owner, id: TriggerId) -> Result<StopCounts> {
        let mut counts = CancelCounts::default();
        if self.trigger_records.load_trigger(owner, id).await?.is_some() {
            let mut pages_left = MAX_PAGES_PER_REQUEST;
            self.cancel_with_messages(id).await?;
            store_deadline::renew();
            self.end_runs_of_trigger(id, &mut pages_left, &mut counts).await?;
        }
        Ok(counts.messages())
    }

    /// Like [`Self::cancel_all_runs`], and has the worker cancel the unsent messages of every workflow.
    pub(crate) async fn cancel_with_messages(&self, id: TriggerId) -> Result<()> {
        self.mark_cancelled(id, Scope::AllRunsAndMessages).await.map(drop)
    }

    /// Cancels the triggers of `list` from `page` on: the runs of the request's recipients, or else what `whole` says.
    async fn cancel_listed(
        &self,
        list: List,
        mut page: Page<Key>,
        request: &CancelRequest,
        whole: Scope<'static>,
    ) -> Result<CancelOutcome> {
        let mut counts = CancelCounts::default();
        let mut pages_left = MAX_PAGES_PER_REQUEST;
        loop {
            for key in self.apply_order(request, page.items).await? {
                let id = TriggerId(key);
                let runs: Option<Vec<RunId>> = request
                    .recipients
                    .as_ref()
                    .map(|recipients| recipients.iter().map(|recipient| RunId::new(id, recipient)).collect());
                match self.mark_cancelled(id, runs.as_deref().map_or(whole, Scope::Runs)).await? {
                    MarkCancelledResult::Done { was_fanning_out } => {
                        counts.unfinished_fan_outs += u64::from(was_fanning_out)
                    }
                    MarkCancelledResult::NotFound => continue,
                    MarkCancelledResult::TooManyRecipients => {
                        return Ok(CancelOutcome::Refused(too_many_recipients("/recipients")));
                    }
                }
                store_deadline::renew();
                counts.triggers += 1;
                match runs {
                    Some(runs) => self.end_individual_runs(&runs, &mut counts).await?,
                    None => drop(self.end_runs_of_trigger(id, &mut pages_left, &mut counts).await?),
                }
            }
            if page.next_cursor.is_none() {
                return Ok(CancelOutcome::Cancelled(counts));
            }
            page = list_keys(&self.records, list, page.next_cursor, MAX_PAGE_SIZE).await?;
        }
    }

    /// Cancels all runs of a trigger whose owner is already checked.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn cancel_all_runs(&self, id: TriggerId) -> Result<()> {
        self.mark_cancelled(id, Scope::AllRuns).await.map(drop)
    }

    /// Stores a cancellation on a trigger.
    pub(crate) async fn mark_cancelled(&self, id: TriggerId, scope: Scope<'_>) -> Result<MarkCancelledResult> {
        for attempt in 0..MAX_WRITE_ATTEMPTS {
            let Some(mut record) = self.records.get::<TriggerState>(id.0).await? else {
                return Ok(MarkCancelledResult::NotFound);
            };
            let was_fanning_out = matches!(record.value.phase, Phase::FanOut(_));
            record.value.cancel_runs(scope, self.clock.now());
            if record.value.cancelled_runs.len() > MAX_CANCELLED_RECIPIENTS {
                return Ok(MarkCancelledResult::TooManyRecipients);
            }
            if attempt == 0 {
                self.remember(id, record.value.created_at, scope).await?;
            }
            if self.trigger_records.save_trigger(record).await? {
                return Ok(MarkCancelledResult::Done { was_fanning_out });
            }
        }
        Err(contention_error())
    }

    /// Stores the fact of a cancellation, in case the record store loses it.
    pub(crate) async fn remember(&self, id: TriggerId, created_at: UnixMs, scope: Scope<'_>) -> Result<()> {
        self.records.remember(|| scope.to_fact(id, created_at)).await
    }

    /// Ends a cancelled trigger's runs page by page. Once `pages_left` is used up, counts the rest as pending.
    /// Returns the trigger if it has runs.
    pub(super) async fn end_runs_of_trigger(
        &self,
        id: TriggerId,
        pages_left: &mut usize,
        counts: &mut CancelCounts,
    ) -> Result<Option<Arc<Trigger>>> {
        let pending_before = counts.runs_pending;
        let mut after = None;
        let mut trigger = None;
        loop {
            let page = list_keys(&self.records, List::runs_of_trigger(id), after, MAX_PAGE_SIZE).await?;
            let runs = self.load_with_successors(page.items).await?;
            trigger = trigger.or_else(|| runs.first().map(|run| run.trigger.clone()));
            self.end_loaded_runs(runs, counts).await?;
            after = page.next_cursor;
            if after.is_none() {
                return Ok(trigger);
            }
            if *pages_left == 0 {
                counts.runs_pending = pending_before + count_open_runs(&self.records.store.get_counters(id.0).await?);
                return Ok(trigger);
            }
            *pages_left -= 1;
            store_deadline::renew();
        }
    }

    /// Ends one page of a cancelled trigger's runs, and returns the trigger's next phase and when that is due.
    pub(super) async fn sweep_cancelled_runs(
        &self,
        id: TriggerId,
        state: &TriggerState,
        after: Option<Cursor>,
        needs_another_pass: bool,
    ) -> Result<(Phase, UnixMs)> {
        let page = list_keys(&self.records, List::runs_of_trigger(id), after, MAX_PAGE_SIZE).await?;
        let mut counts = CancelCounts::default();
        self.end_cancelled_runs(page.items, &mut counts).await?;
        let (needs_another_pass, now) = (needs_another_pass || counts.runs_pending > 0, self.clock.now());
        Ok(match page.next_cursor {
            Some(cursor) => (Phase::Cancelling { after: Some(cursor), needs_another_pass }, now),
            None if needs_another_pass => {
                (Phase::Cancelling { after: None, needs_another_pass: false }, now.plus(WORK_LEASE))
            }
            None => (Phase::Running, now.plus(state.window)),
        })
    }

    /// Loads the runs with these keys, and those that continue their batches.
    async fn load_with_successors(&self, keys: Vec<Key>) -> Result<Vec<ActiveRun>> {
        let mut records = self.records.get_all::<Run>(keys.clone()).await?;
        let mut known_keys = BTreeSet::from_iter(keys);
        let mut merged_runs = records.as_slice();
        while !merged_runs.is_empty() {
            let mut successors = Vec::new();
            for Tracked { value: run, .. } in merged_runs {
                successors
                    .extend(run.merged_into().into_iter().flat_map(|next| [next.0, next.for_item(run.trigger).0]));
            }
            successors.retain(|key| known_keys.insert(*key));
            let known_count = records.len();
            records.extend(self.records.get_all::<Run>(successors).await?);
            merged_runs = &records[known_count..];
        }
        self.run_records.attach_triggers(records).await
    }

    /// Ends individually cancelled runs. No sweep follows, so a run that a worker may be advancing is woken first.
    /// That worker's write then conflicts, and the next worker finds its message and cancels it.
    pub(crate) async fn end_individual_runs(&self, runs: &[RunId], counts: &mut CancelCounts) -> Result<()> {
        let keys = Vec::from_iter(runs.iter().map(|run| run.0));
        let mut due_runs = self.load_with_successors(keys.clone()).await?;
        let now = self.clock.now();
        due_runs.retain(|run| {
            let is_asleep = matches!(run.state().status, RunStatus::Sleeping { until } if until > now);
            run.trigger.state.cancels_messages && !is_asleep
        });
        self.waker.wake(&Vec::from_iter(due_runs.iter().map(ActiveRun::id))).await?;
        self.end_cancelled_runs(keys, counts).await
    }

    /// Ends the cancelled runs among `keys` and among the runs that continue their batches. Runs that are due are
    /// left to the worker, because they may have sent a notification that they have not recorded yet.
    pub(crate) async fn end_cancelled_runs(&self, keys: Vec<Key>, counts: &mut CancelCounts) -> Result<()> {
        self.end_loaded_runs(self.load_with_successors(keys).await?, counts).await
    }

    async fn end_loaded_runs(&self, mut runs: Vec<ActiveRun>, counts: &mut CancelCounts) -> Result<()> {
        load_exits(&self.records, &mut runs).await?;
        // Messages come first, because nothing returns to a run that has ended.
        let cancellations = Vec::from_iter(runs.iter().map(|run| self.run_records.cancel_unsent_messages(run)));
        for messages in futures::future::try_join_all(cancellations).await? {
            counts.add_messages(messages);
        }
        Box::pin(self.throttles.release_replaced(&runs)).await?;
        let policy = (self.trigger_records.policy)();
        let now = self.clock.now();
        counts.keeps_messages_by_default |= runs.iter().any(|run| keeps_message_by_default(run, &policy, now));
        self.write_run_ends(runs, counts).await
    }

    /// Ends the waiting runs of triggers that [`Self::cancel_with_messages`] has marked, as far as a request has time
    /// for. Their messages are left to the caller, who gives them its own reason, and then to the worker's sweep.
    pub(crate) async fn end_waiting_runs(&self, triggers: &[TriggerId]) -> Result<()> {
        let mut pages_left = MAX_PAGES_PER_REQUEST;
        for id in triggers {
            let mut after = None;
            loop {
                store_deadline::renew();
                let page = list_keys(&self.records, List::runs_of_trigger(*id), after, MAX_PAGE_SIZE).await?;
                let mut runs = self.load_with_successors(page.items).await?;
                load_exits(&self.records, &mut runs).await?;
                self.write_run_ends(runs, &mut CancelCounts::default()).await?;
                after = page.next_cursor;
                if after.is_none() || pages_left == 0 {
                    break;
                }
                pages_left -= 1;
            }
        }
        Ok(())
    }

    async fn write_run_ends(&self, runs: Vec<ActiveRun>, counts: &mut CancelCounts) -> Result<()> {
        let (now, mut changes, mut batch_item_flags) = (self.clock.now(), Vec::new(), Vec::new());
        for mut run in runs {
            let Some(cancellation) = run.cancellation() else { continue };
            let status = run.state().status;
            match status {
                RunStatus::Ready | RunStatus::Decided => counts.runs_pending += 1,
                RunStatus::Sleeping { until } if until <= now => counts.runs_pending += 1,
                RunStatus::Ended { end, .. } if !matches!(end, RunEnd::Failed(_)) || run.record.value.is_discarded => {
                    counts.runs_already_ended += 1;
                }
                RunStatus::Sleeping { .. } | RunStatus::Batched { .. } | RunStatus::Ended { .. } => {
                    run.record.value.state.cancel_as(cancellation, now);
                    let mut change = Change::default();
                    self.run_records.put_run(&mut change, &mut run, now);
                    changes.push(change);
                    batch_item_flags.push(matches!(status, RunStatus::Batched { .. }));
                }
            }
        }
        for (result, was_batch_item) in self.records.commit(changes).await?.into_iter().zip(batch_item_flags) {
            match result {
                CommitResult::Done if was_batch_item => counts.batch_items_removed += 1,
                CommitResult::Done => counts.runs_cancelled += 1,
                CommitResult::Conflict => counts.runs_pending += 1,
                CommitResult::Unavailable => return Err(StoreError::Unavailable("a shard did not respond".into())),
            }
        }
        Ok(())
    }
}

/// Returns the source under which inboxes list the messages of triggers with this cancel key.
#[must_use]
pub fn cancel_key_source(owner: &Owner, workflow: &str, cancel_key: &str) -> Key {
    List::triggers_with_cancel_key(owner, workflow, cancel_key).key
}

impl TriggerState {
    pub(super) fn cancel_runs(&mut self, scope: Scope<'_>, now: UnixMs) {
        match scope {
            Scope::Runs(runs) => self.cancelled_runs.extend(runs),
            Scope::AllRuns => self.cancel(now),
            Scope::AllRunsAndMessages => {
                // The worker's sweep starts over, because it also covers messages now.
                if !std::mem::replace(&mut self.cancels_messages, true) {
                    self.phase = Phase::Running;
                }
                self.cancel(now);
            }
            Scope::Replaced(list) => self.mark_replaced(list, now),
        }
    }

    /// Cancels all runs and stops the fan-out. The worker starts ending the runs one lease period later, so that the
    /// cancel request can end them first.
    pub(crate) fn cancel(&mut self, now: UnixMs) {
        // Messages can still be unsent after every run has ended.
        let has_messages_to_cancel = self.cancels_messages && self.cancelled_at.is_none();
        self.cancelled_at.get_or_insert(now);
        if has_messages_to_cancel || matches!(self.phase, Phase::FanOut(_) | Phase::Running) {
            self.phase = Phase::Cancelling { after: None, needs_another_pass: false };
            self.due_at = now.plus(WORK_LEASE);
        }
    }
}
