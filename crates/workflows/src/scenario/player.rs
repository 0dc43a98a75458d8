//! Applies a scenario's events in order, advancing virtual time through delays and batch windows between them.

mod cancellations;
mod results;
mod throttles;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use belfry_core::crypto::actors::FrozenActor;
use belfry_domain::workflow::{
    ActionResult, BatchId, DataError, Evaluator, ItemDecision, JoinBatch, NextAction, RunEnd, RunFacts, RunId,
    RunState, SendFact, SendNotification, SendProgress, Step, StepData, StepKind, TriggerId, Workflow, check_trigger,
    decide_item, next_action, order_by_version,
};
use belfry_domain::{Key, UnixMs};
use belfry_request::instant::rfc3339;
use belfry_sandbox::{JobError, Purpose, Requester, Sandbox};
use belfry_templates::conditions::{RunEvaluator, RunVariables, evaluate_in_sandbox};
use belfry_templates::people::People;
use futures::FutureExt as _;
use serde_json::{Value, json};

use super::format::{
    Event, FetchResult, MessageSelector, Named, Recipient, Scenario, Subscription, Trigger, parse_instant,
};
use super::report::{PlayedMessage, PlayedRun, Report};
use crate::triggers::sequence::SequenceMark;
use crate::warnings::{own_mistakes, timing_warnings};

/// Maximum number of runs that a scenario's triggers start.
const MAX_RUNS: usize = 10_000;

#[derive(Debug)]
pub enum PlayError {
    /// The scenario does not fit the workflow.
    Scenario(String),
    /// A retry may succeed.
    Sandbox(JobError),
}

impl From<JobError> for PlayError {
    fn from(error: JobError) -> Self {
        Self::Sandbox(error)
    }
}

/// Plays `scenario` until every run has ended.
///
/// # Errors
/// An event that cannot apply, such as a `seen` for a message that was not sent.
pub fn play(workflow: &Workflow, scenario: &Scenario) -> Result<Report, String> {
    let result = play_with(workflow, scenario, None, MAX_RUNS).now_or_never().expect("only the sandbox is waited for");
    result.map_err(|error| match error {
        PlayError::Scenario(problem) => problem,
        PlayError::Sandbox(error) => error.to_string(),
    })
}

/// Like [`play`], for a tenant's workflow. It yields at every step, so the caller can apply a deadline.
///
/// # Errors
/// [`PlayError`].
pub async fn play_sandboxed(
    workflow: &Workflow,
    scenario: &Scenario,
    sandbox: &Sandbox,
    tenant: &str,
    max_runs: usize,
) -> Result<Report, PlayError> {
    play_with(workflow, scenario, Some((sandbox, Requester::new(tenant, Purpose::Authoring))), max_runs).await
}

async fn play_with(
    workflow: &Workflow,
    scenario: &Scenario,
    sandbox: Option<(&Sandbox, Requester<'_>)>,
    max_runs: usize,
) -> Result<Report, PlayError> {
    let is_fetch =
        |name: &String| workflow.steps.iter().any(|step| step.name == *name && matches!(step.kind, StepKind::Fetch(_)));
    if let Some(name) = scenario.fetch.keys().find(|name| !is_fetch(name)) {
        return Err(PlayError::Scenario(format!("`fetch`: the workflow has no `fetch` step `{name}`")));
    }
    let mut player = Player {
        workflow,
        sandbox,
        max_runs,
        fetch_results: &scenario.fetch,
        step_data: HashMap::new(),
        topics: &scenario.topics,
        mutes: BTreeSet::new(),
        ignores_mutes: workflow.ignores_mutes(|class| scenario.required_classes.contains(class)),
        now: scenario.start,
        recipients: scenario.recipients.clone(),
        triggers: BTreeMap::new(),
        runs: Vec::new(),
        cancelled_origins: BTreeMap::new(),
        highest_sequences: BTreeMap::new(),
        timers: BTreeSet::new(),
        open_batches: HashMap::new(),
        throttles: HashMap::new(),
        report: Report::default(),
    };
    for (at, event_number, event) in &scenario.events {
        player.run_timers_until(*at).await?;
        player.now = *at;
        player
            .apply(event, *event_number)
            .await?
            .map_err(|problem| PlayError::Scenario(format!("event {event_number}: {problem}")))?;
    }
    player.run_timers_until(UnixMs(i64::MAX)).await?;
    let mut report = player.into_report();
    if let Some(expected) = &scenario.expected {
        report.compare(expected);
    }
    Ok(report)
}

#[derive(Clone)]
struct Run<'a> {
    id: RunId,
    recipient: String,
    /// The run's trigger or, if it continues a batch, that of the last item.
    trigger: &'a Trigger,
    trigger_key: Option<String>,
    /// The trigger's actor as they were then. Set in the runs that a trigger starts.
    actor: Option<FrozenActor>,
    /// The items of the batch that the run continues.
    items: Option<Vec<Value>>,
    /// The runs that the triggers of its items started, as indexes into the player's `runs`.
    origins: Vec<usize>,
    state: RunState,
}

struct OpenBatch {
    id: BatchId,
    step: u8,
    closes_at: UnixMs,
    /// The batch's items, as indexes into the player's `runs`.
    members: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The batch of this group closes.
    CloseBatch(Key),
    /// The run with this index resumes.
    Advance(usize),
}

struct Player<'a> {
    workflow: &'a Workflow,
    sandbox: Option<(&'a Sandbox, Requester<'a>)>,
    max_runs: usize,
    fetch_results: &'a BTreeMap<String, FetchResult>,
    /// By [`Run::last_origin`].
    step_data: HashMap<usize, StepData>,
    topics: &'a BTreeMap<String, Vec<String>>,
    /// Pairs of topic and recipient.
    mutes: BTreeSet<(&'a String, &'a String)>,
    ignores_mutes: bool,
    now: UnixMs,
    recipients: BTreeMap<String, Recipient>,
    triggers: BTreeMap<String, &'a Trigger>,
    runs: Vec<Run<'a>>,
    cancelled_origins: BTreeMap<usize, RunEnd>,
    /// By cancel key.
    highest_sequences: BTreeMap<&'a str, SequenceMark>,
    timers: BTreeSet<(UnixMs, Timer)>,
    open_batches: HashMap<Key, OpenBatch>,
    /// By the throttle's ledger key.
    throttles: HashMap<Key, Vec<throttles::Slot>>,
    report: Report,
}

impl<'a> Player<'a> {
    /// The inner error says why the event cannot apply.
    async fn apply(&mut self, event: &'a Event, event_number: usize) -> Result<Result<(), String>, JobError> {
        Ok(match event {
            Event::Trigger(trigger) => {
                let data = json!(trigger.data).to_string();
                let variables = trigger_variables(trigger, &data);
                let refusal = self
                    .evaluate(&variables, |evaluator| check_trigger(self.workflow, evaluator, self.now).err())
                    .await?;
                self.trigger(trigger, refusal, trigger.key.clone().unwrap_or_else(|| format!("event-{event_number}")))
            }
            Event::Receipt(fact, receipt) => self.receipt(*fact, receipt),
            Event::Named(event) => self.receive(event),
            Event::Cancel(cancel) => self.cancel(cancel),
            Event::Update(update) => {
                let recipient = self.recipients.entry(update.recipient.clone()).or_default();
                recipient.attributes.extend(update.attributes.clone());
                recipient.frequency.extend(update.frequency.clone());
                Ok(())
            }
            Event::Mute(Subscription { recipient, topic }) => {
                self.mutes.insert((topic, recipient));
                self.subscribes(topic, recipient)
                    .then_some(())
                    .ok_or_else(|| format!("{recipient} does not subscribe to {topic}"))
            }
            Event::Unmute(Subscription { recipient, topic }) => self
                .mutes
                .remove(&(topic, recipient))
                .then_some(())
                .ok_or_else(|| format!("{recipient} has not muted {topic}")),
        })
    }

    async fn evaluate<T>(
        &self,
        variables: &RunVariables<'_>,
        decide: impl Fn(&dyn Evaluator) -> T,
    ) -> Result<T, JobError> {
        let Some((sandbox, requester)) = self.sandbox else { return Ok(decide(&RunEvaluator::new(variables))) };
        tokio::task::yield_now().await;
        evaluate_in_sandbox(sandbox, requester, variables, decide).await
    }

    fn subscribes(&self, topic: &String, recipient: &String) -> bool {
        self.topics.get(topic).is_some_and(|subscribers| subscribers.contains(recipient))
    }

    fn is_muted(&self, topic: &String, recipient: &String) -> bool {
        !self.ignores_mutes && self.mutes.contains(&(topic, recipient))
    }

    fn trigger(&mut self, trigger: &'a Trigger, refusal: Option<DataError>, key: String) -> Result<(), String> {
        if let Some(original) = self.triggers.get(&key) {
            if *original == trigger {
                self.report.notes.push(format!("trigger {key} was repeated; the duplicate started nothing"));
            } else {
                self.report
                    .problems
                    .push(format!("trigger {key} is refused: its key was used for a different request"));
            }
            return Ok(());
        }
        if let Some(error) = refusal {
            self.report.problems.push(format!("trigger {key} is refused: {error}"));
            return Ok(());
        }
        if self.is_superseded(trigger)? {
            self.report.notes.push(format!("trigger {key} is superseded: a later `sequence` arrived before it"));
            self.triggers.insert(key, trigger);
            return Ok(());
        }
        if trigger.replace {
            self.cancel_where(RunEnd::Replaced, |run| run.trigger.cancel_key == trigger.cancel_key);
            self.release_replaced_slots();
        }
        for Named(person) in trigger.actor.iter().chain(&trigger.to.recipients) {
            self.recipients.entry(person.id.clone()).or_default().merge(person);
        }
        let topics = self.topics;
        let mut audience: BTreeSet<&String> = trigger.to.recipients.iter().map(|named| &named.0.id).collect();
        for topic in &trigger.to.topics {
            match topics.get(topic).filter(|subscribers| !subscribers.is_empty()) {
                Some(subscribers) => audience.extend(subscribers.iter().filter(|id| !self.is_muted(topic, id))),
                None => self.report.notes.push(format!("trigger {key}: topic {topic} has no subscribers")),
            }
        }
        audience.retain(|id| trigger.actor_id() != Some(id.as_str()) && !trigger.exclude.contains(*id));
        if self.runs.len() + audience.len() > self.max_runs {
            return Err(format!("a scenario can start at most {} runs", self.max_runs));
        }
        let start_at = trigger.start_at.as_deref().map_or(Some(self.now), parse_instant);
        let start_at = start_at.ok_or("`start_at`: expected a time such as 2026-01-05T09:10:00Z")?.max(self.now);
        let trigger_id = TriggerId::from_idempotency_key("", "", "", &key);
        for recipient in audience {
            let (id, state) = (RunId::new(trigger_id, recipient), RunState::new(start_at));
            self.start(Run {
                id,
                recipient: recipient.clone(),
                trigger,
                trigger_key: Some(key.clone()),
                actor: trigger.actor_id().map(|id| self.recipient(id).into_person(id).into()),
                origins: vec![self.runs.len()],
                items: None,
                state,
            });
        }
        self.triggers.insert(key, trigger);
        Ok(())
    }

    /// Marks the messages that the receipt selects with the fact.
    fn receipt(
        &mut self,
        fact: SendFact,
        MessageSelector { recipient, step, trigger }: &MessageSelector,
    ) -> Result<(), String> {
        let step_index =
            (0_u8..).zip(&self.workflow.steps).find(|(_, other)| other.name == *step).map(|(step_index, _)| step_index);
        let step_index = step_index.ok_or_else(|| format!("the workflow has no step `{step}`"))?;
        let is_selected = |origin: &usize| trigger.is_none() || self.runs[*origin].trigger_key == *trigger;
        let sender_of = |run: &Run<'_>| run.state.inherited_from(step_index).unwrap_or(run.id);
        let selected =
            self.runs.iter().filter(|run| run.recipient == *recipient && run.origins.iter().any(is_selected));
        let senders: BTreeSet<RunId> = selected.map(sender_of).collect();
        let mut was_sent = false;
        for run in self.runs.iter_mut().filter(|run| senders.contains(&sender_of(run))) {
            was_sent |= run.state.progress(step_index).is_some();
            run.state.record_progress(step_index, SendProgress::from_fact(fact, self.now));
        }
        self.wake_runs_of(recipient);
        if was_sent { Ok(()) } else { Err(format!("step `{step}` has sent no such message to {recipient} by then")) }
    }

    fn start(&mut self, run: Run<'a>) {
        self.timers.insert((self.now.max(run.state.started_at), Timer::Advance(self.runs.len())));
        self.runs.push(run);
    }

    async fn run_timers_until(&mut self, end: UnixMs) -> Result<(), JobError> {
        while let Some((at, timer)) = self.timers.first().copied().filter(|(at, _)| *at <= end) {
            self.timers.pop_first();
            self.now = at;
            match timer {
                Timer::Advance(index) => self.advance(index).await?,
                Timer::CloseBatch(group) => self.close_batch(group).await?,
            }
        }
        Ok(())
    }

    async fn advance(&mut self, run_index: usize) -> Result<(), JobError> {
        let workflow = self.workflow;
        // An event before the trigger's `start_at` has woken it.
        if self.now < self.runs[run_index].state.started_at {
            return Ok(());
        }
        loop {
            let decide = |facts: &RunFacts<'_>| {
                let mut state = self.runs[run_index].state.clone();
                (next_action(workflow, &mut state, facts, self.now), state)
            };
            let (action, state) = self.with_facts(run_index, decide).await?;
            self.runs[run_index].state = state;
            match action {
                NextAction::Save => {}
                NextAction::Send(send) => self.send(run_index, send),
                NextAction::Throttle(throttle) => self.throttle(run_index, throttle),
                NextAction::JoinBatch(join) => self.join_batch(run_index, join).await?,
                NextAction::HandOn => self.hand_on(run_index),
                NextAction::Fetch(call) => self.fetch(run_index, &call),
                NextAction::Sleep { until } => {
                    self.timers.insert((until, Timer::Advance(run_index)));
                    return Ok(());
                }
                NextAction::AwaitBatch(_) | NextAction::End(_) => return Ok(()),
            }
        }
    }

    async fn with_facts<T>(&self, run_index: usize, decide: impl Fn(&RunFacts<'_>) -> T) -> Result<T, JobError> {
        let run = &self.runs[run_index];
        let Recipient { locale, time_zone, attributes, .. } = self.recipient(&run.recipient);
        let recipient =
            json!({"id": run.recipient, "locale": locale, "time_zone": time_zone, "attributes": attributes});
        let (data, recipient) = (json!(run.trigger.data).to_string(), recipient.to_string());
        let items = run.items.as_ref().map(|items| json!(items).to_string());
        let batch_identity = run.trigger.batch_identity();
        let step_data = self.step_data_of(run);
        let results = step_data.results_json(self.workflow, &run.state);
        let variables = RunVariables {
            results: results.as_deref(),
            recipient: Some(&recipient),
            items: items.as_deref(),
            ..trigger_variables(run.trigger, &data)
        };
        self.evaluate(&variables, |evaluator| {
            decide(&RunFacts {
                tenant: "",
                environment: "",
                run_id: run.id,
                recipient: &run.recipient,
                brand: run.trigger.brand.as_deref(),
                zone: time_zone.as_deref(),
                frequencies: &self.recipient(&run.recipient).frequency,
                batch_identity: batch_identity.as_deref(),
                has_several_items: run.origins.len() > 1,
                step_data: &step_data,
                read_at: self.now,
                triggered_at: run.state.started_at,
                downtime_ended_at: None,
                evaluator,
            })
        })
        .await
    }

    fn recipient(&self, id: &str) -> Recipient {
        self.recipients.get(id).cloned().unwrap_or_default()
    }

    fn people(&self, run: &Run<'_>) -> People {
        let origins = run.origins.iter().map(|origin| &self.runs[*origin]);
        let events = Vec::from_iter(origins.map(|origin| Some((origin.trigger.actor_id()?, origin.actor.as_ref()))));
        People::from_events(&events)
            .with_recipient(self.recipient(&run.recipient).into_person(&run.recipient))
            .with_steps(self.step_data_of(run).results_json(self.workflow, &run.state))
    }

    fn send(&mut self, run_index: usize, SendNotification { step, send, expires_at, .. }: SendNotification<'_>) {
        if expires_at.is_some_and(|at| at <= self.now) {
            return self.runs[run_index].state.apply(ActionResult::Expired, self.now);
        }
        let Recipient { locale, time_zone, .. } = self.recipient(&self.runs[run_index].recipient);
        let people = self.people(&self.runs[run_index]);
        let run = &mut self.runs[run_index];
        let items = send.follows_batch.then(|| run.items.clone().unwrap_or_else(|| vec![run.to_item()]));
        self.report.messages.push(PlayedMessage {
            at: self.now,
            recipient: run.recipient.clone(),
            locale,
            time_zone,
            step: self.workflow.steps[usize::from(step)].name.clone(),
            send: send.clone(),
            count: items.as_ref().map(Vec::len),
            data: items.map_or_else(|| json!(run.trigger.data), |items| json!({"count": items.len(), "items": items})),
            people,
            brand: run.trigger.brand.clone(),
            rendered: None,
        });
        run.state.apply(ActionResult::Accepted, self.now);
        run.state.record_progress(step, SendProgress::from_fact(SendFact::Sent, self.now));
    }

    async fn join_batch(
        &mut self,
        run_index: usize,
        JoinBatch { step, group, new_batch, closes_at, max_items, .. }: JoinBatch,
    ) -> Result<(), JobError> {
        let batch =
            self.open_batches.entry(group).or_insert(OpenBatch { id: new_batch, step, closes_at, members: Vec::new() });
        self.timers.insert((batch.closes_at, Timer::CloseBatch(group)));
        self.runs[run_index]
            .state
            .apply(ActionResult::Joined { batch: batch.id, closes_at: batch.closes_at }, self.now);
        batch.members.retain(|member| self.runs[*member].state.end().is_none());
        batch.members.push(run_index);
        if batch.members.len() >= usize::from(max_items) {
            self.close_batch(group).await?;
        }
        Ok(())
    }

    fn hand_on(&mut self, run_index: usize) {
        let id = self.runs[run_index].id;
        let state = self.runs[run_index].state.hand_on(id, self.now);
        for origin in self.runs[run_index].origins.clone() {
            let first = &self.runs[origin];
            let id = id.for_item(TriggerId(first.id.0));
            let mut state = state.clone();
            if let Some(end) = self.cancelled_origins.get(&origin) {
                state.cancel_as(*end, self.now);
            }
            self.start(Run { id, items: Some(vec![first.to_item()]), state, ..first.clone() });
        }
    }

    async fn decide(&self, step: u8, run_index: usize) -> Result<ItemDecision, JobError> {
        let Run { recipient, trigger: Trigger { to, .. }, state, .. } = &self.runs[run_index];
        let follows = |topic: &String| self.subscribes(topic, recipient) && !self.is_muted(topic, recipient);
        let batch = self.workflow.step(step).and_then(Step::batch);
        if batch.is_some_and(|batch| {
            batch.drops_as_muted(&to.topics, to.recipients.iter().any(|named| named.0.id == *recipient), follows)
        }) {
            return Ok(ItemDecision::Muted);
        }
        self.with_facts(run_index, |facts| decide_item(self.workflow, step, state, facts.evaluator)).await
    }

    async fn close_batch(&mut self, group: Key) -> Result<(), JobError> {
        let Some(OpenBatch { id, step, closes_at, members }) = self.open_batches.remove(&group) else { return Ok(()) };
        self.timers.remove(&(closes_at, Timer::CloseBatch(group)));
        let mut included_indexes: Vec<usize> = Vec::new();
        for run_index in members {
            let decision = self.decide(step, run_index).await?;
            self.runs[run_index].state.leave_batch(decision, self.now);
            included_indexes.extend((decision == ItemDecision::Keep).then_some(self.runs[run_index].origins[0]));
        }
        included_indexes.sort_by_key(|run_index| self.runs[*run_index].state.started_at);
        if let Some(send) = self.workflow.send_that_orders(step) {
            let mut items = Vec::new();
            for index in included_indexes {
                let collapse = self.with_facts(index, |facts| send.render_collapse(facts.evaluator).ok().flatten());
                items.push((index, collapse.await?));
            }
            included_indexes = order_by_version(items);
        }
        let Some(last_item) = included_indexes.last().map(|run_index| &self.runs[*run_index]) else { return Ok(()) };
        let continuation = Run {
            id: RunId::from_batch(id),
            recipient: last_item.recipient.clone(),
            trigger: last_item.trigger,
            trigger_key: None,
            actor: None,
            items: Some(included_indexes.iter().map(|run_index| self.runs[*run_index].to_item()).collect()),
            state: RunState::after_batch(step, self.now),
            origins: included_indexes,
        };
        self.start(continuation);
        Ok(())
    }

    fn into_report(self) -> Report {
        let mut report = self.report;
        let findings = own_mistakes(self.workflow).into_iter().chain(timing_warnings(self.workflow));
        report.notes.extend(findings.map(|finding| finding.detail));
        report.templates = self.workflow.sends().map(|(_, send)| send.template.clone()).collect();
        for Run { id, recipient, trigger_key, state, .. } in self.runs {
            if let Some(RunEnd::Failed(error)) = state.end() {
                report.problems.push(format!("a run for {recipient} failed: {}", error.description()));
            }
            let time_zone = self.recipients.get(&recipient).and_then(|recipient| recipient.time_zone.clone());
            report.runs.push(PlayedRun { id, recipient, time_zone, trigger: trigger_key, state });
        }
        report
    }
}

impl Run<'_> {
    fn last_origin(&self) -> usize {
        self.origins[self.origins.len() - 1]
    }

    fn to_item(&self) -> Value {
        json!({"data": self.trigger.data, "at": rfc3339(self.state.started_at), "actor": self.trigger.actor_id()})
    }
}

/// Returns the variables that depend only on the trigger.
fn trigger_variables<'a>(trigger: &'a Trigger, data: &'a str) -> RunVariables<'a> {
    RunVariables {
        data,
        recipient: None,
        actor: trigger.actor_id(),
        brand: trigger.brand.as_deref(),
        items: None,
        results: None,
    }
}
