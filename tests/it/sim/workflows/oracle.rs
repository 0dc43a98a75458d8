//! Checks the workflow guarantees after a run. Notifications are identified by their recipient and content, not by
//! their ids, and a recorded reason for not sending counts only if the plan shows it to be true.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_domain::workflow::{RunEnd, RunId, StepOutcome, TriggerId};
use belfry_domain::{ChannelKind, NotificationId, State, UnixMs};
use belfry_workflows::runs::RunView;
use serde_json::Value;

use super::cluster::{Exchange, WorkflowCluster, expect_ready};
use super::plan::{FINISHER, Kind, MAX_BATCH_ITEMS, PlannedTrigger, THROTTLE_LIMIT, WITHOUT_ADDRESS};
use crate::sim::accept_path::Intent;
use crate::sim::invariants;
use crate::sim::scenario::{SimRun, owner};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// Every acknowledgement of one key names the same stored trigger and version.
    OneTrigger,
    /// Each person in the audience has a run, unless the trigger was cancelled, and nobody else has.
    OneRunEach,
    EveryRunEnds,
    /// No step notifies a person twice for one trigger.
    AtMostOnce,
    /// A step that is recorded as accepted has a notification, and any other has none.
    RecordIsTrue,
    /// The recorded reason for not sending is true.
    ReasonIsTrue,
    /// A merged item is in the batch that it names, with items of the same recipient, key and version only.
    OneBatch,
    /// A notification has the template of the version that its trigger was acknowledged with.
    FrozenVersion,
    /// A step that becomes due after a cancellation was acknowledged sends nothing.
    CancellationHolds,
    ThrottleHolds,
    CountersMatch,
    /// The guarantees of single notifications.
    Delivery,
}

pub type Violation = (Rule, String);

/// A stored notification.
#[derive(Debug)]
pub struct Message {
    id: NotificationId,
    pub recipient: String,
    pub step: String,
    version: u8,
    /// The keys of the triggers whose data the notification contains.
    pub titles: Vec<String>,
    is_sent: bool,
}

/// One person's run of one trigger.
struct Subject<'a> {
    trigger: &'a PlannedTrigger,
    exchange: Exchange,
    version: u8,
    run: RunView,
}

pub struct Oracle<'a> {
    cluster: &'a WorkflowCluster,
    pub messages: Vec<Message>,
    /// All stored runs of the acknowledged triggers.
    pub runs: BTreeMap<RunId, RunView>,
    pub violations: Vec<Violation>,
}

fn read_message(run: &SimRun, id: NotificationId) -> Option<Message> {
    let record = run.read_record(id)?;
    let inputs: Value = serde_json::from_str(&run.read_inputs(id).unwrap()).unwrap();
    let data = &inputs["source"]["template"]["data"];
    let title = |data: &Value| data["title"].as_str().unwrap().to_owned();
    let items = data["items"].as_array();
    let template = record.notification.template.unwrap().name;
    let (step, version) = template.split_once("_v").unwrap();
    Some(Message {
        id,
        recipient: record.notification.recipient.unwrap(),
        step: step.to_owned(),
        version: version.parse().unwrap(),
        titles: items
            .map_or_else(|| vec![title(data)], |items| items.iter().map(|item| title(&item["data"])).collect()),
        is_sent: record.deliveries.iter().any(|delivery| delivery.state == State::Accepted),
    })
}

/// Returns what a run has recorded for a step, if it has reached it.
pub fn outcome(run: &RunView, step: &str) -> Option<StepOutcome> {
    let mut records = run.state.steps();
    records.find(|(index, _)| run.workflow.step(*index).is_some_and(|found| found.name == step)).map(|(_, r)| r.outcome)
}

impl<'a> Oracle<'a> {
    /// Reads the store without checking anything.
    pub fn read(run: &SimRun, cluster: &'a WorkflowCluster, triggers: impl IntoIterator<Item = TriggerId>) -> Self {
        let offered = cluster.faults.offered_notifications.lock().unwrap().clone();
        Self {
            cluster,
            messages: offered.into_iter().filter_map(|id| read_message(run, id)).collect(),
            runs: triggers.into_iter().flat_map(|id| cluster.runs_of(id)).map(|run| (run.id, run)).collect(),
            violations: Vec::new(),
        }
    }

    pub fn check(run: &SimRun, cluster: &'a WorkflowCluster) -> Self {
        let ids: Vec<TriggerId> = cluster.history().triggers.values().map(|acks| acks[0].0.id).collect();
        let mut oracle = Self::read(run, cluster, ids);
        let subjects: Vec<_> = cluster.plan.triggers.iter().flat_map(|trigger| oracle.check_trigger(trigger)).collect();
        for subject in &subjects {
            let last_step = if subject.trigger.kind == Kind::Comment { "digest" } else { "second" };
            for step in ["first", last_step] {
                oracle.check_step(subject, step);
            }
            oracle.check_batch(subject, &subjects);
            oracle.check_throttle(subject, &subjects);
        }
        oracle.check_messages(run, &subjects);
        oracle
    }

    fn require(&mut self, holds: bool, rule: Rule, describe: impl FnOnce() -> String) {
        if !holds {
            self.violations.push((rule, describe()));
        }
    }

    /// Checks who has a run, and returns those runs.
    fn check_trigger(&mut self, trigger: &'a PlannedTrigger) -> Vec<Subject<'a>> {
        let (cluster, key) = (self.cluster, &trigger.key);
        let acknowledgements = cluster.history().triggers.get(key).cloned().unwrap_or_default();
        let stored = acknowledgements.first().and_then(|(receipt, exchange)| {
            Some((expect_ready(cluster.reader.trigger_status(&owner(), receipt.id))?, *exchange))
        });
        let Some((status, exchange)) = stored else {
            self.violations.push((Rule::OneTrigger, format!("{key} is not stored")));
            return Vec::new();
        };
        let is_same = acknowledgements.iter().all(|(receipt, _)| *receipt == status.receipt);
        self.require(is_same, Rule::OneTrigger, || format!("{key}: {acknowledgements:?}"));
        let is_own = |run: &&RunView| run.trigger == status.receipt.id && run.items.is_empty();
        let runs: Vec<RunView> = self.runs.values().filter(is_own).cloned().collect();

        let (mut expected, mut counts) = (trigger.audience(), BTreeMap::new());
        for run in &runs {
            self.require(expected.remove(&run.recipient), Rule::OneRunEach, || format!("{key}: {}", run.recipient));
            *counts.entry(run.state_name.to_owned()).or_default() += 1;
        }
        let is_cancelled = status.cancelled_at.is_some();
        let is_excused = |person: &String| is_cancelled && self.may_be_cancelled(trigger, exchange, person);
        let is_complete = expected.iter().all(is_excused);
        self.require(is_complete, Rule::OneRunEach, || format!("{key}: no run for {expected:?}"));
        self.require(counts == status.runs, Rule::CountersMatch, || format!("{key}: {counts:?}, {:?}", status.runs));
        let version = if status.receipt.version == cluster.plan.workflow(trigger.kind, 1).version { 1 } else { 2 };
        runs.into_iter().map(|run| Subject { trigger, exchange, version, run }).collect()
    }

    /// Returns the acknowledged cancellations that name a person's run of a trigger.
    fn cancels_of(&self, trigger: &PlannedTrigger, person: &str) -> Vec<Exchange> {
        let history = self.cluster.history();
        let cancels = history.cancels.iter();
        cancels
            .filter(|(index, _)| self.cluster.plan.cancels[**index].selects(trigger, person))
            .map(|(_, e)| *e)
            .collect()
    }

    /// A cancellation that was over before the trigger's first request must not affect it.
    fn may_be_cancelled(&self, trigger: &PlannedTrigger, exchange: Exchange, person: &str) -> bool {
        self.cancels_of(trigger, person).iter().any(|cancel| cancel.acknowledged > exchange.sent)
    }

    /// Returns since when the run is certain to be cancelled. Wall-clock times cannot be compared if the clock jumps.
    fn cancelled_since(&self, subject: &Subject<'_>) -> Option<UnixMs> {
        let cancels = self.cancels_of(subject.trigger, &subject.run.recipient).into_iter();
        let later_cancels = cancels.filter(|cancel| cancel.sent > subject.exchange.acknowledged);
        later_cancels.map(|cancel| cancel.acknowledged_at).min().filter(|_| !self.cluster.plan.run.inject_clock_jumps)
    }

    pub fn messages_of(&self, recipient: &str, trigger_key: &str, step: &str) -> Vec<&Message> {
        let of_step = self.messages.iter().filter(|message| message.recipient == recipient && message.step == step);
        of_step.flat_map(|message| message.titles.iter().filter(|t| *t == trigger_key).map(move |_| message)).collect()
    }

    fn check_step(&mut self, subject: &Subject<'_>, step: &str) {
        let Subject { trigger, run: own_run, .. } = subject;
        let continuation = own_run.merged_into.filter(|_| step == "digest").and_then(|id| self.runs.get(&id));
        let run = continuation.unwrap_or(own_run).clone();
        let describe = || format!("`{step}` of {} for {}: {:?}", trigger.key, run.recipient, run.state);
        let messages = self.messages_of(&run.recipient, &trigger.key, step);
        let (count, is_frozen) = (messages.len(), messages.iter().all(|message| message.version == subject.version));
        self.require(count <= 1, Rule::AtMostOnce, describe);
        self.require(is_frozen, Rule::FrozenVersion, describe);

        let due_at = match outcome(&run, "wait") {
            Some(StepOutcome::Delayed { until }) if step != "first" => Some(until),
            _ if step == "first" || run.id != own_run.id => Some(run.state.started_at),
            _ => None,
        };
        let is_stopped = self.cancelled_since(subject).is_some_and(|since| due_at.is_none_or(|due_at| due_at > since));
        self.require(count == 0 || !is_stopped, Rule::CancellationHolds, describe);

        let is_reason_true = match (outcome(&run, step), run.state.end()) {
            (_, None) => return self.require(false, Rule::EveryRunEnds, describe),
            (Some(StepOutcome::Accepted(_)), _) => return self.require(count > 0, Rule::RecordIsTrue, describe),
            (Some(StepOutcome::NoAddress), _) => run.recipient == WITHOUT_ADDRESS,
            (Some(StepOutcome::Skipped(_)), _) => step == "second" && !trigger.is_urgent,
            (None, Some(end)) => self.is_end_justified(subject, step, end),
            (Some(_), _) => false,
        };
        self.require(is_reason_true, Rule::ReasonIsTrue, describe);
        // A cancelled run may have a notification without a recorded step. A worker that stalls in a step while another
        // cancels the run records the step afterwards, and that write is lost if the worker then crashes or the store
        // fails.
        let may_be_unrecorded = run.state.end() == Some(RunEnd::Cancelled)
            && outcome(&run, step).is_none()
            && self.cluster.plan.run.inject_faults;
        self.require(count == 0 || may_be_unrecorded, Rule::RecordIsTrue, describe);
    }

    /// Whether the run had this reason to end before `step`.
    fn is_end_justified(&self, subject: &Subject<'_>, step: &str, end: RunEnd) -> bool {
        let Subject { trigger, exchange, run, .. } = subject;
        match end {
            RunEnd::Cancelled => self.may_be_cancelled(trigger, *exchange, &run.recipient),
            RunEnd::Stopped => step == "second" && run.recipient == FINISHER && self.cluster.plan.done_at.is_some(),
            RunEnd::Dropped(_) => {
                let first_messages = self.messages_of(&run.recipient, &trigger.key, "first");
                step == "digest" && !trigger.is_urgent && first_messages.iter().any(|message| message.is_sent)
            }
            // Whether the throttle was really full is checked together with the recipient's other runs.
            RunEnd::Throttled => trigger.kind == Kind::Reminder,
            RunEnd::Completed | RunEnd::Merged | RunEnd::Failed(_) => false,
        }
    }

    fn check_batch(&mut self, subject: &Subject<'_>, subjects: &[Subject<'_>]) {
        let run = &subject.run;
        let batches: Vec<RunView> = self.runs.values().filter(|batch| batch.items.contains(&run.id)).cloned().collect();
        let describe = || format!("{} for {}: {:?} is in {batches:?}", subject.trigger.key, run.recipient, run.state);
        let is_in_own_batch_only = batches.iter().map(|batch| batch.id).eq(run.merged_into);
        self.require(is_in_own_batch_only, Rule::OneBatch, describe);
        let Some(batch) = batches.first() else { return };
        let items: Vec<_> = batch.items.iter().filter_map(|id| subjects.iter().find(|s| s.run.id == *id)).collect();
        let group = |item: &Subject<'_>| (item.run.recipient.clone(), item.trigger.document, item.version);
        let titles: Vec<&String> = items.iter().map(|item| &item.trigger.key).collect();
        let digests = self.messages_of(&run.recipient, &subject.trigger.key, "digest");
        let is_well_formed = batch.items.len() <= MAX_BATCH_ITEMS
            && items.iter().all(|item| group(item) == group(subject))
            && digests.iter().all(|digest| digest.titles.iter().eq(titles.iter().copied()));
        self.require(is_well_formed, Rule::OneBatch, describe);
    }

    fn check_throttle(&mut self, subject: &Subject<'_>, subjects: &[Subject<'_>]) {
        let recipient = &subject.run.recipient;
        let reminders =
            || subjects.iter().filter(|s| s.trigger.kind == Kind::Reminder && s.run.recipient == *recipient);
        let passed_count = reminders().filter(|s| outcome(&s.run, "limit") == Some(StepOutcome::Passed)).count();
        // A run that was cancelled during a step may have used a throttle reservation without recording it.
        let unthrottled_count = reminders().filter(|s| s.run.state.end() != Some(RunEnd::Throttled)).count();
        let describe = || format!("{passed_count} of {} passed for {recipient}", reminders().count());
        self.require(passed_count <= THROTTLE_LIMIT, Rule::ThrottleHolds, describe);
        if subject.run.state.end() == Some(RunEnd::Throttled) {
            self.require(unthrottled_count >= THROTTLE_LIMIT, Rule::ReasonIsTrue, describe);
        }
    }

    /// Checks that every notification belongs to a run, and was delivered as its class promises.
    fn check_messages(&mut self, run: &SimRun, subjects: &[Subject<'_>]) {
        let known: BTreeSet<_> = subjects.iter().map(|s| (&s.run.recipient, &s.trigger.key)).collect();
        let mut intents = Vec::new();
        for message in &self.messages {
            if !message.titles.iter().all(|title| known.contains(&(&message.recipient, title))) {
                self.violations.push((Rule::OneRunEach, format!("{message:?} belongs to no run")));
            }
            run.world.observations().acknowledged_ids.insert(message.id.to_string(), message.id);
            intents.push(Intent {
                tenant: "acme",
                key: message.id.to_string(),
                class: self.cluster.plan.class,
                channel: ChannelKind::Email,
                request_at: Duration::ZERO,
                send_after: Duration::ZERO,
                duplicate_count: 0,
                should_cancel: false,
            });
        }
        let violations = invariants::violations(run, &intents, true);
        self.violations.extend(violations.into_iter().map(|violation| (Rule::Delivery, violation)));
    }
}
