//! Accepts an event. Its receipt first fixes the triggers that it counts for, without comparing clocks, so that neither
//! the request nor a retry reaches a later trigger. It is then added to each trigger's step data for the recipient.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_accept::request::MAX_NAME_CHARS;
use belfry_core::crypto::secret::Secret;
use belfry_core::facts::{EventFact, Fact};
use belfry_core::policy::PolicySource;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::records::{Due, WorkQueue};
use belfry_core::records::{
    Change, Index, JsonRecord, MAX_WRITE_ATTEMPTS, Record, Records, Result, Tracked, contention_error,
};
use belfry_core::store_deadline;
use belfry_domain::workflow::{RunId, TriggerId, Workflow, parse_event_name};
use belfry_domain::{Key, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::canonical::fingerprint;
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;
use belfry_request::object::{RequestObject as _, request};
use belfry_request::schema::Kind;
use futures::FutureExt as _;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::index::find_open_runs;
use super::missed_events::EventTarget;
use super::wakes::RunWaker;
use crate::definitions::Definitions;
use crate::lists::{List, MAX_PAGE_SIZE, list_keys};
use crate::recovery::verdict::repeated_loss;
use crate::runs::record::Run;
use crate::step_data::{StoredStepData, keep_event_for_repeat, read_step_data};
use crate::triggers::cancellation::{CancelCounts, Cancellations};
use crate::triggers::later_start::fan_out_lists;
use crate::triggers::record::{Phase, Trigger, TriggerRecords, TriggerState};
use crate::triggers::request::read_data;

const MAX_DATA_BYTES: usize = 16 * 1024;
/// Maximum number of triggers that one event counts for. Each gets a copy of its data.
const MAX_TRIGGERS: usize = 1_000;
const CONCURRENT_TRIGGERS: usize = 32;
/// Far longer than it takes to list a recipient's runs.
const RECENT_MERGE: Duration = Duration::from_secs(120);

request! {
    /// Something that a recipient's runs may wait for.
    pub struct NewWorkflowEvent {
        /// The name in a `wait_for` step or in `exit_on`.
        pub event: Option<String> = identifier(parse_event_name).required(),
        /// A recipient's id, or `belfry:guest:ADDRESS` for a guest.
        pub recipient: Option<String> = identifier(parse_id).required(),
        /// Later steps read it as `steps.NAME.data`. At most 16 KiB.
        pub data: Option<String> = custom(Kind::Object, read_data::<MAX_DATA_BYTES>),
        /// Limits the event to the triggers with this `cancel_key`.
        pub cancel_key: Option<String> = text(MAX_NAME_CHARS),
    }
}

pub struct EventRequest<'a> {
    pub recipient: String,
    /// For a guest: the recipients with their address, whose runs also get the event.
    pub aliases: BTreeSet<String>,
    workflow: &'a str,
    event: String,
    data: String,
    cancel_key: Option<String>,
    body: &'a Node<'a>,
}

impl<'a> EventRequest<'a> {
    /// # Errors
    /// Every invalid field.
    pub fn parse(workflow: &'a str, body: &'a Node<'a>) -> std::result::Result<Self, Vec<FieldProblem>> {
        NewWorkflowEvent::parse_with(body, |NewWorkflowEvent { event, recipient, data, cancel_key }, _| {
            Some(Self {
                recipient: recipient?,
                aliases: BTreeSet::new(),
                workflow,
                event: event?,
                data: data.unwrap_or_else(|| "{}".into()),
                cancel_key,
                body,
            })
        })
    }

    fn target<'t>(&'t self, owner: &'t Owner) -> EventTarget<'t> {
        let list_of = |key: &String| List::triggers_with_cancel_key(owner, self.workflow, key).key;
        EventTarget {
            owner,
            workflow: self.workflow,
            recipient: &self.recipient,
            event: &self.event,
            cancel_key_list: self.cancel_key.as_ref().map(list_of),
        }
    }

    fn selects(&self, state: &TriggerState) -> bool {
        let has_key = |key: &String| {
            state.lists.contains(&List::triggers_with_cancel_key(&state.owner(), self.workflow, key).key)
        };
        state.workflow == self.workflow && self.cancel_key.as_ref().is_none_or(has_key)
    }
}

/// How far a trigger has got for the event's recipient.
#[derive(Clone)]
enum Position {
    /// The first unfinished step.
    At(u8),
    /// The run has ended after sending.
    Ended(RunId, Arc<Run>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventOutcome {
    Stored { trigger_count: usize, is_duplicate: bool },
    KeyReused,
    UnknownWorkflow,
    Refused(FieldProblem),
}

/// Recognises a repeated request. It holds no personal data.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct EventReceipt {
    workflow: String,
    request_hash: String,
    /// Tells the writes of concurrent duplicates apart.
    nonce: u64,
    trigger_count: usize,
    /// Emptied once all have the event.
    pending: Vec<TriggerId>,
    expires_at: UnixMs,
}

impl JsonRecord for EventReceipt {}

impl EventReceipt {
    pub fn deletion(receipt: &Tracked<Self>) -> Change {
        let mut change = Change::default();
        change.delete(receipt, |_| Index::default());
        change
    }
}

/// Accepts the events that runs wait for.
pub struct Waits {
    pub(crate) trigger_records: Arc<TriggerRecords>,
    pub(crate) waker: Arc<RunWaker>,
    pub(crate) cancellations: Arc<Cancellations>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) secret: Secret,
    pub(crate) definitions: Arc<Definitions>,
    pub(crate) records: Arc<Records>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) rng: Arc<dyn Rng>,
    pub(crate) policy: PolicySource,
}

impl Waits {
    /// Stores an event under the idempotency key `key`. On return it is durable, and the runs are woken.
    ///
    /// # Errors
    /// A store error: the event may count for some of the triggers. Repeating the call completes it.
    pub async fn send_event(&self, caller: &Caller, key: &str, request: &EventRequest<'_>) -> Result<EventOutcome> {
        let result = self.store_event(caller, key, request).await;
        let now = self.clock.now();
        let is_missed = match result {
            Ok(EventOutcome::Stored { trigger_count: 0, .. }) => {
                repeated_loss(&self.records, now).is_some_and(|loss| loss.is_reported_at(now))
            }
            Ok(_) => false,
            Err(_) => true,
        };
        if !is_missed {
            return result;
        }
        let noted = request.target(&caller.owner()).note_missed(&self.records).boxed().await;
        result.and_then(|outcome| noted.map(|()| outcome))
    }

    async fn store_event(&self, caller: &Caller, key: &str, request: &EventRequest<'_>) -> Result<EventOutcome> {
        let owner = caller.owner();
        let key = owner.document_key("workflow event", &[&caller.namespace, key]);
        let request_hash = fingerprint(&self.secret, request.body, None).request_hash;
        let stored = self.records.get::<EventReceipt>(key).await?;
        let mut is_duplicate = stored.is_some();
        let mut receipt = match stored {
            Some(receipt) => receipt,
            None => Tracked::new(key, self.new_receipt(&owner, request, request_hash.clone()).await?),
        };
        if !is_duplicate
            && receipt.value.trigger_count == 0
            && let Some(refusal) = self.check_names(&owner, request).await?
        {
            return Ok(refusal);
        }
        if receipt.value.trigger_count > MAX_TRIGGERS {
            let detail = format!("must narrow the event to at most {MAX_TRIGGERS} of the recipient's triggers");
            return Ok(EventOutcome::Refused(FieldProblem::new("/cancel_key", detail)));
        }
        // A duplicate writes the receipt too, which confirms that it is durable.
        if !self.save_receipt(&mut receipt).await? {
            receipt = self.records.get(key).await?.ok_or_else(contention_error)?;
            is_duplicate = true;
        }
        if receipt.value.workflow != request.workflow || receipt.value.request_hash != request_hash {
            return Ok(EventOutcome::KeyReused);
        }
        let trigger_count = receipt.value.trigger_count;
        if !receipt.value.pending.is_empty() {
            let event = EventFact {
                owner,
                recipient: request.recipient.clone(),
                name: request.event.clone(),
                data: request.data.clone(),
                at: self.clock.now(),
                receipt_key: key,
                receipt: json!(receipt.value).to_string(),
            };
            self.records.remember(|| Fact::Event(event.clone())).await?;
            for alias in &request.aliases {
                // A replay skips a fact whose receipt is complete, so each fact needs its own.
                let receipt_key = event.owner.document_key("workflow event alias", &[&key.to_string(), alias]);
                let copy = EventFact { recipient: alias.clone(), receipt_key, ..event.clone() };
                self.records.remember(|| Fact::Event(copy.clone())).await?;
                self.add_to_triggers(&receipt.value.pending, &copy).await?;
            }
            self.add_to_pending_triggers(receipt, &event).await?;
        }
        Ok(EventOutcome::Stored { trigger_count, is_duplicate })
    }

    async fn add_to_pending_triggers(&self, mut receipt: Tracked<EventReceipt>, event: &EventFact) -> Result<()> {
        self.add_to_triggers(&std::mem::take(&mut receipt.value.pending), event).await?;
        self.save_receipt(&mut receipt).await.map(drop)
    }

    async fn add_to_triggers(&self, triggers: &[TriggerId], event: &EventFact) -> Result<()> {
        for triggers in triggers.chunks(CONCURRENT_TRIGGERS) {
            let additions = Vec::from_iter(triggers.iter().map(|id| self.add_event(*id, event)));
            try_join_all(additions).await?;
            store_deadline::renew();
        }
        Ok(())
    }

    /// Stores an event and its receipt again, with their original time.
    pub(crate) async fn replay(&self, event: &EventFact) -> Result<()> {
        let mut receipt = match self.records.get::<EventReceipt>(event.receipt_key).await? {
            Some(stored) if stored.value.pending.is_empty() => return Ok(()),
            Some(stored) => stored,
            None => Tracked::new(event.receipt_key, EventReceipt::decode(event.receipt.as_bytes())?),
        };
        for id in std::mem::take(&mut receipt.value.pending) {
            if self.records.get::<TriggerState>(id.0).await?.is_some() {
                receipt.value.pending.push(id);
            } else {
                keep_event_for_repeat(&self.records, id, event).await?;
            }
        }
        self.add_to_pending_triggers(receipt, event).await
    }

    /// Returns the refusal of an unknown workflow, or of an event that none of its versions waits for.
    async fn check_names(&self, owner: &Owner, request: &EventRequest<'_>) -> Result<Option<EventOutcome>> {
        let definitions = &self.definitions;
        let awaits_event = |workflow: &Workflow| workflow.awaits_event(&request.event);
        let mut latest = definitions.for_trigger(owner, request.workflow).await?;
        // A deleted workflow or a test has only triggers.
        if latest.is_none()
            && let Some(key) = list_keys(&self.records, List::triggers_of_workflow(owner, request.workflow), None, 1)
                .await?
                .items
                .pop()
        {
            latest =
                self.trigger_records.load_trigger(owner, TriggerId(key)).await?.map(|trigger| trigger.workflow.clone());
        }
        let Some(latest) = latest else { return Ok(Some(EventOutcome::UnknownWorkflow)) };
        if awaits_event(&latest) {
            return Ok(None);
        }
        for publication in definitions.history(owner, request.workflow).await?.0 {
            if definitions
                .version(owner, request.workflow, publication.version)
                .await?
                .as_deref()
                .is_some_and(awaits_event)
            {
                return Ok(None);
            }
        }
        let names = Vec::from_iter(BTreeSet::from_iter(latest.events()));
        let names = if names.is_empty() { "it has none".to_owned() } else { format!("`{}`", names.join("`, `")) };
        let detail = format!("must be an event that the workflow waits for: {names}");
        Ok(Some(EventOutcome::Refused(FieldProblem::new("/event", detail))))
    }

    async fn new_receipt(
        &self,
        owner: &Owner,
        request: &EventRequest<'_>,
        request_hash: String,
    ) -> Result<EventReceipt> {
        let mut triggers = self.find_awaiting_triggers(owner, request, &request.recipient).await?;
        for alias in &request.aliases {
            triggers.extend(self.find_awaiting_triggers(owner, request, alias).await?);
        }
        let window = (self.policy)().classes.values().map(|class| class.dedup_window).max().unwrap_or_default();
        Ok(EventReceipt {
            workflow: request.workflow.to_owned(),
            request_hash,
            nonce: self.rng.next_u64(),
            trigger_count: triggers.len(),
            pending: triggers.into_iter().collect(),
            expires_at: self.clock.now().plus(window),
        })
    }

    async fn find_awaiting_triggers(
        &self,
        owner: &Owner,
        request: &EventRequest<'_>,
        recipient: &str,
    ) -> Result<BTreeSet<TriggerId>> {
        let trigger_if_pending = |record: Tracked<TriggerState>| {
            let Phase::FanOut(audience) = &record.value.phase else { return None };
            // Subscriptions can change until the fan-out reads them, so any topic counts.
            let may_reach = (!audience.topics.is_empty() || audience.recipients.iter().any(|id| id == recipient))
                && !audience.excluded.contains(recipient);
            (may_reach && request.selects(&record.value)).then_some((TriggerId(record.key), Position::At(0)))
        };
        let cancel_key = request.target(owner).cancel_key_list.map(List::across_partitions);
        let searches = fan_out_lists(owner, recipient, cancel_key)
            .map(|list| self.find_triggers(list, request, trigger_if_pending));
        // These come first, because a fan-out finishes only once its runs exist.
        let mut triggers = BTreeSet::from_iter(try_join_all(searches).await?.into_iter().flatten());
        let recently = self.clock.now().minus(RECENT_MERGE);
        let trigger_if_open = |Tracked { key, value: run, .. }: Tracked<Run>| {
            // The successor of a run that has only just been merged may be missing from the list.
            let may_continue =
                run.ended_at().is_none_or(|at| at > recently && (run.merged_into().is_some() || run.was_handed_on()));
            let triggers = BTreeSet::from_iter(run.items.iter().copied().chain([run.trigger]));
            let position = if may_continue || run.is_dead_letter() {
                Position::At(run.state.unfinished_step())
            } else if run.accepted_sends().next().is_some() {
                Position::Ended(RunId(key), Arc::new(run))
            } else {
                return Vec::new();
            };
            Vec::from_iter(triggers.into_iter().map(|id| (id, position.clone())))
        };
        let open_runs =
            find_open_runs(&self.records, owner, request.workflow, recipient, request.cancel_key.as_deref());
        let all_runs = List::runs_of_recipient(owner, recipient);
        triggers.extend(match open_runs.await? {
            Some(keys) => self.find_triggers_among(keys, request, trigger_if_open).await?,
            None => self.find_triggers(all_runs, request, trigger_if_open).await?,
        });
        Ok(triggers)
    }

    /// Returns the triggers that the event counts for, among the `candidates` of the list's records.
    async fn find_triggers<T: Record, I: IntoIterator<Item = (TriggerId, Position)>>(
        &self,
        list: List,
        request: &EventRequest<'_>,
        candidates: impl Fn(Tracked<T>) -> I,
    ) -> Result<BTreeSet<TriggerId>> {
        let mut found = BTreeSet::new();
        let mut after = None;
        loop {
            let page = list_keys(&self.records, list, after, MAX_PAGE_SIZE).await?;
            found.extend(self.find_triggers_among(page.items, request, &candidates).await?);
            store_deadline::renew();
            after = page.next_cursor;
            if after.is_none() || found.len() > MAX_TRIGGERS {
                return Ok(found);
            }
        }
    }

    async fn find_triggers_among<T: Record, I: IntoIterator<Item = (TriggerId, Position)>>(
        &self,
        keys: Vec<Key>,
        request: &EventRequest<'_>,
        candidates: impl Fn(Tracked<T>) -> I,
    ) -> Result<BTreeSet<TriggerId>> {
        let mut found = BTreeSet::new();
        let positions: Vec<(TriggerId, Position)> =
            self.records.get_all(keys).await?.into_iter().flat_map(&candidates).collect();
        for positions in positions.chunks(MAX_PAGE_SIZE.into()) {
            let triggers = self.trigger_records.load_triggers(positions.iter().map(|(id, _)| *id).collect()).await;
            let mut checks = Vec::new();
            for (id, position) in positions {
                let Some(trigger) = triggers.get(id).cloned().unwrap_or(Ok(None))? else { continue };
                checks.push(async move {
                    self.counts_for(request, &trigger, position).await.map(|counts| counts.then_some(trigger.id))
                });
            }
            found.extend(try_join_all(checks).await?.into_iter().flatten());
        }
        Ok(found)
    }

    async fn counts_for(&self, request: &EventRequest<'_>, trigger: &Trigger, position: &Position) -> Result<bool> {
        match position {
            _ if !request.selects(&trigger.state) => Ok(false),
            Position::At(step) => Ok(trigger.workflow.awaits_event_from(*step, &request.event)),
            Position::Ended(..) if !trigger.workflow.exits_on(&request.event) => Ok(false),
            Position::Ended(id, run) => {
                // A redrive can send a dead letter, or an unknown outcome that is resolved as failed.
                let may_be_sent = |delivery: &belfry_domain::Delivery| {
                    let may_be_redriven = delivery.is_dead_letter() || delivery.state == belfry_domain::State::Unknown;
                    !delivery.has_ended() || may_be_redriven && delivery.stop_request.is_none()
                };
                for notification in run.notification_ids(*id, &trigger.workflow) {
                    let record = self.deliveries.read(&trigger.state.owner(), notification).await?;
                    if record.iter().flat_map(|record| &record.deliveries).any(may_be_sent) {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
        }
    }

    async fn save_receipt(&self, receipt: &mut Tracked<EventReceipt>) -> Result<bool> {
        let due = Due { queue: WorkQueue::BulkRuns, at: receipt.value.expires_at };
        let mut change = Change::default();
        self.records.put(&mut change, receipt, Some(due), |_| Index::default());
        self.records.commit_all(vec![change]).await
    }

    /// Keeps the first event of its name, and wakes the run in which the trigger continues.
    async fn add_event(&self, trigger: TriggerId, event: &EventFact) -> Result<()> {
        let first_run = RunId::new(trigger, &event.recipient);
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let mut record = read_step_data(&self.records, &event.owner, trigger, &event.recipient).await?;
            let mut change = Change::default();
            if self.may_have_run(trigger, first_run).await? {
                record.value.add_event(event);
                self.records.put(&mut change, &mut record, None, StoredStepData::index);
                // An erasure or a reset may have finished before this write. The next pass then undoes it.
                if self.records.commit_all(vec![change]).await? && self.may_have_run(trigger, first_run).await? {
                    // The wake comes first: a worker that has yet to record a message then cannot miss an exit.
                    self.waker.wake(&[self.latest_run(first_run, trigger).await?]).await?;
                    return self.end_if_exited(trigger, first_run, event).boxed().await;
                }
            } else if record.saved.is_some() {
                change.delete(&record, StoredStepData::index);
                self.records.commit_all(vec![change]).await?;
            } else {
                return Ok(());
            }
        }
        Err(contention_error())
    }

    /// For an event in `exit_on`, ends the run wherever it waits, and cancels its unsent messages.
    async fn end_if_exited(&self, trigger: TriggerId, first_run: RunId, event: &EventFact) -> Result<()> {
        let trigger = self.trigger_records.load_trigger(&event.owner, trigger).await?;
        if trigger.is_none_or(|trigger| !trigger.workflow.exits_on(&event.name)) {
            return Ok(());
        }
        self.cancellations.end_cancelled_runs(vec![first_run.0], &mut CancelCounts::default()).await
    }

    /// Whether the run exists, or the trigger's fan-out may still create it.
    async fn may_have_run(&self, trigger: TriggerId, run: RunId) -> Result<bool> {
        let state = self.records.get::<TriggerState>(trigger.0).await?;
        let is_fanning_out = state.is_some_and(|state| matches!(state.value.phase, Phase::FanOut(_)));
        Ok(self.records.get::<Run>(run.0).await?.map_or(is_fanning_out, |run| !run.value.is_tombstone()))
    }

    /// Follows a trigger's run through the batches that have closed.
    async fn latest_run(&self, mut id: RunId, trigger: TriggerId) -> Result<RunId> {
        while let Some(Tracked { value: run, .. }) = self.records.get::<Run>(id.0).await?
            && let Some(next) = run.merged_into().or_else(|| run.was_handed_on().then(|| id.for_item(trigger)))
        {
            id = next;
        }
        Ok(id)
    }
}
