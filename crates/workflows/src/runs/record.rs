//! A run as it is stored, and the lists and counters that it appears in.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::observe::WorkflowEvent;
use belfry_core::policy::PolicySource;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::Profile;
use belfry_core::ports::records::{Due, ListMembership};
use belfry_core::records::{Change, Index, Records, Result, Tracked};
use belfry_domain::frequency::Frequency;
use belfry_domain::inbox::MessageSources;
use belfry_domain::workflow::{RunEnd, RunId, RunState, RunStatus, StepData, StepOutcome, TriggerId};
use belfry_domain::{Key, UnixMs};
use belfry_service::deliveries::DeliveryService;

use super::events::RunEvents;
use crate::lists::{List, newest_first, oldest_first};
use crate::step_data::load_exits;
use crate::triggers::record::{Trigger, TriggerRecords, Triggers};
use crate::waits::SECOND_CHECK_DELAY;

/// Per-trigger counter of unfinished continuation runs whose batch contained one of the trigger's runs. A trigger
/// also has one counter per run state, and [`NO_ADDRESS_COUNTER`].
pub(crate) const OPEN_BATCH_RUNS_COUNTER: &str = "open_batch_runs";
/// Counts the runs whose recipient had no address for one of the `send` steps.
pub(crate) const NO_ADDRESS_COUNTER: &str = "no_address";
/// The states of runs that can still send, and so keep their trigger from expiring.
const OPEN_STATES: [&str; 4] = ["running", "waiting", "batched", "failed"];

/// Returns the number of runs that still need a trigger, given that trigger's counters.
pub(crate) fn count_open_runs(counters: &BTreeMap<String, i64>) -> u64 {
    let names = OPEN_STATES.into_iter().chain([OPEN_BATCH_RUNS_COUNTER]);
    u64::try_from(names.filter_map(|name| counters.get(name)).sum::<i64>()).unwrap_or(0)
}

/// One recipient's execution of a workflow. When a batch closes, a continuation run is created, which "continues the
/// batch": it executes the steps after the batch step once, for all of the batch's items.
#[derive(Clone)]
pub struct Run {
    /// For a run that continues a batch, the trigger of its last item.
    pub trigger: TriggerId,
    pub recipient: String,
    /// For a run that continues a batch, the triggers of its items, oldest first.
    pub items: Vec<TriggerId>,
    pub state: RunState,
    /// When the run was created, redriven or last written.
    pub updated_at: UnixMs,
    /// When something last happened that the run may wait for. A wake changes nothing else.
    pub woken_at: Option<UnixMs>,
    pub is_bulk: bool,
    /// Whether the run failed and can no longer be redriven.
    pub is_discarded: bool,
    /// Whether the run is in [`List::runs_by_last_send`] once it has sent.
    pub is_recoverable: bool,
}

impl Run {
    pub(crate) fn start(trigger: &Trigger, recipient: String, now: UnixMs) -> Tracked<Self> {
        let key = RunId::new(trigger.id, &recipient).0;
        let run = Self {
            trigger: trigger.id,
            recipient,
            items: Vec::new(),
            state: RunState::new(now),
            updated_at: now,
            woken_at: None,
            is_bulk: trigger.state.is_bulk,
            is_discarded: false,
            is_recoverable: false,
        };
        Tracked::new(key, run)
    }

    pub const fn state_name(&self) -> &'static str {
        match self.state.status {
            RunStatus::Ready | RunStatus::Decided => "running",
            RunStatus::Sleeping { .. } => "waiting",
            RunStatus::Batched { .. } => "batched",
            RunStatus::Ended { .. } if self.is_discarded => "discarded",
            RunStatus::Ended { end, .. } => end.name(),
        }
    }

    pub const fn ended_at(&self) -> Option<UnixMs> {
        match self.state.status {
            RunStatus::Ended { at, .. } => Some(at),
            _ => None,
        }
    }

    pub const fn is_dead_letter(&self) -> bool {
        matches!(self.state.end(), Some(RunEnd::Failed(_))) && !self.is_discarded
    }

    /// Whether the run can still send, at least after a redrive.
    pub fn is_open(&self) -> bool {
        OPEN_STATES.contains(&self.state_name())
    }

    /// Returns the run that continues the batch into which this run was merged.
    pub fn merged_into(&self) -> Option<RunId> {
        self.state.batch().filter(|_| self.state.end() == Some(RunEnd::Merged)).map(RunId::from_batch)
    }

    pub fn was_handed_on(&self) -> bool {
        self.state.records.last().is_some_and(|record| record.outcome == StepOutcome::HandedOn)
    }

    /// Returns when the run became or becomes runnable, or `None` if it waits for a batch or has ended.
    pub fn runnable_at(&self) -> Option<UnixMs> {
        match self.state.status {
            RunStatus::Ready | RunStatus::Decided => Some(self.updated_at),
            RunStatus::Sleeping { until } => {
                let unanswered_wake =
                    self.woken_at.filter(|at| *at > self.updated_at && self.state.open_step().is_some());
                Some(unanswered_wake.map_or(until, |at| at.min(until)))
            }
            RunStatus::Batched { .. } | RunStatus::Ended { .. } => None,
        }
    }

    /// Returns the index and the time of each step whose notification was accepted.
    pub fn accepted_sends(&self) -> impl Iterator<Item = (u8, UnixMs)> {
        let accepted = self.state.own_steps().filter(|(_, record)| matches!(record.outcome, StepOutcome::Accepted(_)));
        accepted.map(|(index, record)| (index, record.at))
    }

    /// Returns the part of the index that does not depend on the trigger's record.
    pub fn trigger_independent_index(&self) -> Index {
        let mut counters = Vec::new();
        if self.items.is_empty() {
            counters.push((self.trigger.0, self.state_name().to_owned()));
        } else if self.is_open() {
            counters.extend(self.items.iter().map(|item| (item.0, OPEN_BATCH_RUNS_COUNTER.to_owned())));
        }
        if self.state.own_steps().any(|(_, record)| record.outcome == StepOutcome::NoAddress) {
            counters.push((self.trigger.0, NO_ADDRESS_COUNTER.to_owned()));
        }
        let list = List::runs_of_trigger(self.trigger).key;
        let mut lists = BTreeSet::from([ListMembership { list, position: 0 }]);
        let last_send_at = self.accepted_sends().map(|(_, at)| at).max().filter(|_| self.is_recoverable);
        lists.extend(last_send_at.map(|at| oldest_first(List::runs_by_last_send().key, at)));
        Index { lists, counters }
    }

    pub(super) fn index(&self, trigger: &Trigger, recipient_list: Key) -> Index {
        let mut index = self.trigger_independent_index();
        if self.is_tombstone() {
            return index;
        }
        index.lists.insert(newest_first(recipient_list, self.state.started_at));
        index.lists.extend(crate::waits::index::membership(self, trigger));
        let failed_at = self.ended_at().filter(|_| self.is_dead_letter());
        index.lists.extend(failed_at.map(|at| newest_first(List::failed_runs(&trigger.state.owner()).key, at)));
        let counter_group = trigger.step_counters;
        let current_step = match self.state.status {
            RunStatus::Sleeping { .. } | RunStatus::Batched { .. } => {
                self.state.current_step().map(|step| (step, "waiting"))
            }
            _ => failed_at.map(|_| (self.state.unfinished_step(), "failed")),
        };
        // Items that are handed on are counted by their own runs, and an open step as the current one.
        let counted_steps = self.state.own_steps().filter(|(_, record)| {
            !matches!(
                record.outcome,
                StepOutcome::HandedOn | StepOutcome::NotTaken | StepOutcome::Waiting { .. } | StepOutcome::Fetching(_)
            )
        });
        let outcomes = counted_steps.map(|(step, record)| (step, record.outcome.name()));
        for (step, outcome) in outcomes.chain(current_step) {
            index
                .counters
                .extend(trigger.workflow.step(step).map(|step| (counter_group, format!("{outcome}/{}", step.name))));
        }
        index
    }
}

/// A run loaded together with the triggers and the recipient profile that its steps read.
#[derive(Clone)]
pub(crate) struct ActiveRun {
    pub record: Tracked<Run>,
    pub trigger: Arc<Trigger>,
    /// The triggers of [`Run::items`].
    pub items: Vec<Arc<Trigger>>,
    /// The recipient's profile. Loaded only if the workflow reads it.
    pub profile: Option<Profile>,
    /// By category, for the batch steps with `windows` that lie ahead.
    pub frequencies: BTreeMap<String, Frequency>,
    /// When to copy the progress of the run's notifications, because a record is about to expire or an awaited
    /// outcome may be known.
    pub progress_check_at: Option<UnixMs>,
    /// Set if the run is to be stored, and to try its `send` step again at this time.
    pub retry_at: Option<UnixMs>,
    /// Set if the run has ended, and is due for a [reach check](super::reach_check) at this time.
    pub reach_check_at: Option<UnixMs>,
    /// The last `send` step that this worker has prepared, if it was kept from an address that is newer than the
    /// trigger.
    pub step_denied_later_address: Option<u8>,
    pub step_data: Option<Arc<StepData>>,
    /// The [`Self::sources`] for which an `exit_on` event has arrived. Empty until [`load_exits`].
    pub exits: BTreeMap<TriggerId, RunEnd>,
    /// When the worker began to load what the run's conditions read.
    pub read_at: UnixMs,
    /// The key of the list of the recipient's runs, which every write needs.
    recipient_list: Key,
}

impl ActiveRun {
    pub fn new(record: Tracked<Run>, trigger: Arc<Trigger>) -> Self {
        let recipient_list = List::runs_of_recipient(&trigger.state.owner(), &record.value.recipient).key;
        Self {
            record,
            trigger,
            items: Vec::new(),
            profile: None,
            frequencies: BTreeMap::new(),
            progress_check_at: None,
            retry_at: None,
            reach_check_at: None,
            step_denied_later_address: None,
            step_data: None,
            exits: BTreeMap::new(),
            read_at: UnixMs(0),
            recipient_list,
        }
    }

    /// Returns `None` if the run's trigger does not exist.
    fn from_loaded(record: Tracked<Run>, triggers: &Triggers) -> Result<Option<Self>> {
        let find_trigger = |id: &TriggerId| triggers.get(id).cloned().unwrap_or(Ok(None));
        let Some(trigger) = find_trigger(&record.value.trigger)? else { return Ok(None) };
        let items = record.value.items.iter().filter_map(|id| find_trigger(id).transpose()).collect::<Result<_>>()?;
        Ok(Some(Self { items, ..Self::new(record, trigger) }))
    }

    pub const fn id(&self) -> RunId {
        RunId(self.record.key)
    }

    pub const fn state(&self) -> &RunState {
        &self.record.value.state
    }

    pub fn recipient(&self) -> &str {
        &self.record.value.recipient
    }

    /// Returns the triggers whose data the run sends: those of its batch's items, or else its own.
    pub fn sources(&self) -> &[Arc<Trigger>] {
        if self.items.is_empty() { std::slice::from_ref(&self.trigger) } else { &self.items }
    }

    /// Returns what withdraws the run's inbox messages. For a batch, that is what all of its items have in common,
    /// with their latest time and their highest sequence.
    pub fn message_sources(&self) -> MessageSources {
        let mut key_sets = self.sources().iter().map(|trigger| [Some(trigger.id.0), trigger.cancel_key_list()]);
        let mut keys: Vec<Key> = key_sets.next().into_iter().flatten().flatten().collect();
        key_sets.for_each(|others| keys.retain(|key| others.contains(&Some(*key))));
        let latest = self.sources().iter().map(|trigger| trigger.state.created_at).max();
        let sequence = self.sources().iter().filter_map(|trigger| trigger.state.sequence()).max();
        MessageSources { keys, at: latest.unwrap_or(self.trigger.state.created_at), sequence }
    }

    /// Returns how the run is cancelled, if it is. A closed batch's items are frozen, so the run that continues it is
    /// cancelled only if all of them are.
    pub fn cancellation(&self) -> Option<RunEnd> {
        let mut end = RunEnd::Cancelled;
        for trigger in self.sources() {
            match self.exits.get(&trigger.id).copied().or(trigger.state.replaced_in.and(Some(RunEnd::Replaced))) {
                Some(cause) => end = cause,
                None if trigger.is_cancelled_for(self.recipient()) => {}
                None => return None,
            }
        }
        Some(end)
    }

    /// Returns the results of its `wait_for` and `fetch` steps as JSON text, if the workflow has any.
    pub fn results_json(&self) -> Option<String> {
        self.step_data.as_deref().unwrap_or(&StepData::default()).results_json(&self.trigger.workflow, self.state())
    }

    pub fn has_unsaved_send(&self) -> bool {
        let send_count = |run: &Run| run.accepted_sends().count();
        send_count(&self.record.value) > self.record.saved.as_ref().map_or(0, send_count)
    }

    fn awaits_condition(&self) -> bool {
        self.state().open_step().and_then(|(index, _)| self.trigger.workflow.step(index)?.awaited_condition()).is_some()
    }

    /// Returns the change that deletes the run and removes it from its lists and counters.
    pub fn deletion(&self) -> Change {
        let mut change = Change::default();
        change.delete(&self.record, |run| run.index(&self.trigger, self.recipient_list));
        change
    }

    /// Returns the queue and the time at which a worker must next process the run, if any.
    fn due(&self, runnable_due_at: UnixMs) -> Option<Due> {
        let run = &self.record.value;
        let at = match run.state.status {
            RunStatus::Ready | RunStatus::Decided => self.retry_at.unwrap_or(runnable_due_at),
            RunStatus::Sleeping { until } => {
                let second_check_at = run
                    .woken_at
                    .map(|at| at.plus(SECOND_CHECK_DELAY))
                    .filter(|at| *at > self.read_at && self.awaits_condition());
                self.progress_check_at.into_iter().chain(second_check_at).fold(until, UnixMs::min)
            }
            RunStatus::Batched { .. } => self.progress_check_at?,
            RunStatus::Ended { at, .. } if run.is_dead_letter() => at.plus(self.trigger.state.window),
            RunStatus::Ended { .. } => self.reach_check_at?,
        };
        Some(Due { queue: self.trigger.run_queue(run.is_bulk), at })
    }
}

/// Reads and writes the records of runs.
pub(crate) struct RunRecords {
    pub trigger_records: Arc<TriggerRecords>,
    pub run_events: Arc<RunEvents>,
    pub records: Arc<Records>,
    pub clock: Arc<dyn Clock>,
    pub deliveries: DeliveryService,
    pub policy: PolicySource,
    pub has_separate_store: bool,
}

impl RunRecords {
    /// Adds a write of `run` to `change`. If the run can take its next step, it becomes due at `runnable_due_at`.
    pub(crate) fn put_run(&self, change: &mut Change, run: &mut ActiveRun, runnable_due_at: UnixMs) {
        let (saved, end) = (run.record.saved.as_ref(), run.state().end());
        if saved.is_none() {
            change.events.push(WorkflowEvent::RunStarted);
        }
        if let Some(end) = end.filter(|end| saved.and_then(|saved| saved.state.end()) != Some(*end)) {
            change.events.push(WorkflowEvent::RunEnded { trigger: run.trigger.id, run: run.id(), outcome: end.name() });
            self.run_events.put_run_events(change, run, end);
        }
        let unsaved = run.unsaved_misses(&(self.policy)());
        change.misses.extend(unsaved.misses);
        if unsaved.needs_reach_check {
            run.schedule_reach_check(self.clock.now());
        }
        run.record.value.updated_at = self.clock.now();
        run.record.value.is_recoverable = self.has_separate_store;
        let (due, trigger, recipient_list) = (run.due(runnable_due_at), &run.trigger, run.recipient_list);
        self.records.put(change, &mut run.record, due, |value| value.index(trigger, recipient_list));
    }

    async fn load_triggers_of(&self, records: &[Tracked<Run>]) -> Triggers {
        let mut ids = BTreeSet::new();
        for record in records {
            ids.insert(record.value.trigger);
            ids.extend(record.value.items.iter().copied());
        }
        self.trigger_records.load_triggers(ids).await
    }

    /// Loads the runs' triggers. Omits runs whose trigger does not exist.
    pub(crate) async fn attach_triggers(&self, records: Vec<Tracked<Run>>) -> Result<Vec<ActiveRun>> {
        let triggers = self.load_triggers_of(&records).await;
        records.into_iter().filter_map(|record| ActiveRun::from_loaded(record, &triggers).transpose()).collect()
    }

    /// Like [`Self::attach_triggers`], for workers: a run whose trigger cannot be read is reported and does not block
    /// the others. A run whose trigger the store has lost can never continue, and is deleted, as is a due tombstone.
    pub(crate) async fn attach_readable_triggers(&self, records: Vec<Tracked<Run>>) -> Vec<ActiveRun> {
        let triggers = self.load_triggers_of(&records).await;
        let (mut runs, mut deletions) = (Vec::new(), Vec::new());
        for record in records {
            if matches!(triggers.get(&record.value.trigger), Some(Ok(None))) {
                if !record.value.is_tombstone() {
                    let problem = format!("{} was deleted because its trigger is missing", RunId(record.key));
                    self.records.report(belfry_core::ports::StoreError::Corrupt(problem.into()));
                }
                let mut change = Change::default();
                change.delete(&record, Run::trigger_independent_index);
                deletions.push(change);
                continue;
            }
            match ActiveRun::from_loaded(record, &triggers) {
                Ok(run) => runs.extend(run),
                Err(error) => self.records.report(error),
            }
        }
        if let Err(error) = self.records.commit(deletions).await {
            self.records.report(error);
        }
        runs
    }

    /// Called for a run that another writer has changed. If that writer cancelled the run while this worker was stalled
    /// in a `send` step, adds the step to the stored run, which would otherwise show that nothing was sent.
    /// A message that the cancellation covers is cancelled.
    pub(crate) async fn record_late_sends(&self, mut run: ActiveRun) -> Result<()> {
        let steps = std::mem::take(&mut run.record.value.state.records);
        let Some(last_send_index) = steps.iter().rposition(|step| matches!(step.outcome, StepOutcome::Accepted(_)))
        else {
            return Ok(());
        };
        let Some(stored) = self.records.get::<Run>(run.record.key).await? else { return Ok(()) };
        let stored_step_count = stored.value.state.records.len();
        if !stored.value.state.end().is_some_and(RunEnd::is_cancellation) || stored_step_count > last_send_index {
            return Ok(());
        }
        let Some(mut run) = self.attach_triggers(vec![stored]).await?.pop() else { return Ok(()) };
        run.record.value.state.records.extend_from_slice(&steps[stored_step_count..=last_send_index]);
        load_exits(&self.records, std::slice::from_mut(&mut run)).await?;
        self.cancel_unsent_messages(&run).await?;
        let mut change = Change::default();
        self.put_run(&mut change, &mut run, self.clock.now());
        self.records.commit_all(vec![change]).await.map(drop)
    }

    /// Loads the runs with these keys, omitting those that do not exist or belong to another owner.
    pub(crate) async fn load_runs(&self, owner: &Owner, keys: Vec<Key>) -> Result<Vec<ActiveRun>> {
        let mut runs = self.attach_triggers(self.records.get_all(keys).await?).await?;
        runs.retain(|run| run.trigger.state.owner() == *owner);
        Ok(runs)
    }
}
