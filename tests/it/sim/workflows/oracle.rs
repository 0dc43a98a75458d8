//! Checks the workflow guarantees after a run. Notifications are identified by their recipient and content, not by
//! their ids, and a recorded reason for not sending counts only if the plan shows it to be true.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_domain::workflow::{RunEnd, RunId, StepOutcome, TriggerId};
use belfry_domain::{ChannelKind, NotificationId, State, UnixMs};
use belfry_workflows::runs::RunView;
use serde_json::Value;

use super::cluster::{RequestTiming, WorkflowCluster, expect_ready};
use super::plan::{
    DONE_RECIPIENT, MAX_BATCH_ITEMS, PlannedTrigger, RECIPIENT_WITHOUT_ADDRESS, THROTTLE_LIMIT, WorkflowKind,
};
use crate::sim::accept_path::Intent;
use crate::sim::invariants;
use crate::sim::scenario::{SimRun, owner};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// Every acknowledgement of one key names the same stored trigger and version.
    OneTrigger,
    /// Each person in the audience has a run, unless the trigger was cancelled, and nobody else has one.
    OneRunPerRecipient,
    EveryRunEnds,
    /// No step notifies a person twice for one trigger.
    AtMostOnce,
    /// A step that is recorded as accepted has a notification, and any other has none.
    StepRecordIsAccurate,
    /// The recorded reason for not sending is true.
    ReasonIsAccurate,
    /// A merged item is in the batch that it names, with items of the same recipient, key and version only.
    OneBatch,
    /// A notification has the template of the version that its trigger was acknowledged with.
    FrozenVersion,
    /// A step that becomes due after a cancellation was acknowledged sends nothing.
    CancellationIsEnforced,
    /// No more of a recipient's runs pass the throttle than its limit allows.
    ThrottleIsEnforced,
    /// A trigger's run counts by state match its stored runs.
    CountersMatch,
    /// A wait matches an event that came between its trigger and its timeout, and no other.
    WaitIsAccurate,
    /// All attempts of a fetch have one key, and all later steps read one response.
    OneResponse,
    /// An erased person has no runs, events or trigger data.
    ErasureIsKept,
    /// The reported period covers every lost trigger.
    LossIsReported,
    /// The delivery guarantees of each notification, which `invariants` checks.
    Delivery,
}

pub type Violation = (Rule, String);

/// A stored notification.
#[derive(Debug)]
pub struct Message {
    pub id: NotificationId,
    pub recipient: String,
    pub step: String,
    version: u8,
    /// The keys of the triggers whose data the notification contains.
    pub titles: Vec<String>,
    is_sent: bool,
}

/// One recipient's run of one trigger.
struct RecipientRun<'a> {
    trigger: &'a PlannedTrigger,
    timing: RequestTiming,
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
    records
        .find(|(index, _)| run.workflow.step(*index).is_some_and(|definition| definition.name == step))
        .map(|(_, record)| record.outcome)
}

impl<'a> Oracle<'a> {
    /// Reads the store without checking anything.
    pub fn read(run: &SimRun, cluster: &'a WorkflowCluster, triggers: impl IntoIterator<Item = TriggerId>) -> Self {
        let submitted_ids = cluster.faults.submitted_notification_ids.lock().unwrap().clone();
        Self {
            cluster,
            messages: submitted_ids.into_iter().filter_map(|id| read_message(run, id)).collect(),
            runs: triggers.into_iter().flat_map(|id| cluster.runs_of(id)).map(|run| (run.id, run)).collect(),
            violations: Vec::new(),
        }
    }

    /// Reads the store and checks every rule. The results are in `violations`.
    pub fn check(run: &SimRun, cluster: &'a WorkflowCluster) -> Self {
        let ids: Vec<TriggerId> =
            cluster.caller_log().triggers.values().map(|acknowledgements| acknowledgements[0].0.id).collect();
        let mut oracle = Self::read(run, cluster, ids);
        let recipient_runs: Vec<_> =
            cluster.plan.triggers.iter().flat_map(|trigger| oracle.check_trigger(trigger)).collect();
        for recipient_run in &recipient_runs {
            let last_step = if recipient_run.trigger.kind == WorkflowKind::Comment { "digest" } else { "second" };
            for step in ["first", last_step] {
                oracle.check_step(recipient_run, step);
            }
            oracle.check_batch(recipient_run, &recipient_runs);
            oracle.check_throttle(recipient_run, &recipient_runs);
        }
        oracle.check_messages(run, &recipient_runs);
        oracle
    }

    /// Records a violation of `rule` unless `condition` holds.
    pub fn require(&mut self, condition: bool, rule: Rule, describe: impl FnOnce() -> String) {
        if !condition {
            self.violations.push((rule, describe()));
        }
    }

    /// Checks that exactly the trigger's audience has runs, and returns those runs.
    fn check_trigger(&mut self, trigger: &'a PlannedTrigger) -> Vec<RecipientRun<'a>> {
        let (cluster, key) = (self.cluster, &trigger.key);
        let acknowledgements = cluster.caller_log().triggers.get(key).cloned().unwrap_or_default();
        let stored_trigger = acknowledgements.first().and_then(|(receipt, timing)| {
            Some((expect_ready(cluster.reader.triggers.trigger_status(&owner(), receipt.id))?, *timing))
        });
        let Some((status, timing)) = stored_trigger else {
            self.violations.push((Rule::OneTrigger, format!("{key} is not stored")));
            return Vec::new();
        };
        let all_receipts_match = acknowledgements.iter().all(|(receipt, _)| *receipt == status.receipt);
        self.require(all_receipts_match, Rule::OneTrigger, || format!("{key}: {acknowledgements:?}"));
        let is_recipient_run = |run: &&RunView| run.trigger == status.receipt.id && run.items.is_empty();
        let runs: Vec<RunView> = self.runs.values().filter(is_recipient_run).cloned().collect();

        let (mut missing_recipients, mut counts_by_state) = (trigger.audience(cluster.plan.class), BTreeMap::new());
        for run in &runs {
            self.require(missing_recipients.remove(&run.recipient), Rule::OneRunPerRecipient, || {
                format!("{key}: {}", run.recipient)
            });
            *counts_by_state.entry(run.state_name.to_owned()).or_default() += 1;
        }
        let is_cancelled = status.cancelled_at.is_some();
        let may_lack_run = |person: &String| is_cancelled && self.may_be_cancelled(trigger, timing, person);
        let is_complete = missing_recipients.iter().all(may_lack_run);
        self.require(is_complete, Rule::OneRunPerRecipient, || format!("{key}: no run for {missing_recipients:?}"));
        self.require(counts_by_state == status.runs, Rule::CountersMatch, || {
            format!("{key}: {counts_by_state:?}, {:?}", status.runs)
        });
        let version = if status.receipt.version == cluster.plan.workflow(trigger.kind, 1).version { 1 } else { 2 };
        runs.into_iter().map(|run| RecipientRun { trigger, timing, version, run }).collect()
    }

    /// Returns the acknowledged cancellations that name a person's run of a trigger.
    fn cancels_of(&self, trigger: &PlannedTrigger, person: &str) -> Vec<RequestTiming> {
        let caller_log = self.cluster.caller_log();
        let cancels = caller_log.cancels.iter();
        cancels
            .filter(|(index, _)| self.cluster.plan.cancels[**index].selects(trigger, person))
            .map(|(_, timing)| *timing)
            .collect()
    }

    /// Whether a cancellation may apply to the run. One that was acknowledged before the trigger's first request must
    /// not affect it.
    fn may_be_cancelled(&self, trigger: &PlannedTrigger, timing: RequestTiming, person: &str) -> bool {
        self.cancels_of(trigger, person).iter().any(|cancel| cancel.acknowledged_sequence > timing.sent_sequence)
    }

    /// Returns the time from which the run is certainly cancelled. Returns `None` if the clock jumps, because
    /// wall-clock times cannot be compared then.
    fn cancelled_since(&self, recipient_run: &RecipientRun<'_>) -> Option<UnixMs> {
        let cancels = self.cancels_of(recipient_run.trigger, &recipient_run.run.recipient).into_iter();
        let later_cancels = cancels.filter(|cancel| cancel.sent_sequence > recipient_run.timing.acknowledged_sequence);
        later_cancels.map(|cancel| cancel.acknowledged_at).min().filter(|_| !self.cluster.plan.run.inject_clock_jumps)
    }

    /// Returns the recipient's notifications of `step` with the trigger's data, once per occurrence of that data.
    pub fn messages_of(&self, recipient: &str, trigger_key: &str, step: &str) -> Vec<&Message> {
        let step_messages =
            self.messages.iter().filter(|message| message.recipient == recipient && message.step == step);
        step_messages
            .flat_map(|message| message.titles.iter().filter(|title| *title == trigger_key).map(move |_| message))
            .collect()
    }

    fn check_step(&mut self, recipient_run: &RecipientRun<'_>, step: &str) {
        let RecipientRun { trigger, run: own_run, .. } = recipient_run;
        let continuation = own_run.merged_into.filter(|_| step == "digest").and_then(|id| self.runs.get(&id));
        let run = continuation.unwrap_or(own_run).clone();
        let describe = || format!("`{step}` of {} for {}: {:?}", trigger.key, run.recipient, run.state);
        let messages = self.messages_of(&run.recipient, &trigger.key, step);
        let (count, has_trigger_version) =
            (messages.len(), messages.iter().all(|message| message.version == recipient_run.version));
        self.require(count <= 1, Rule::AtMostOnce, describe);
        self.require(has_trigger_version, Rule::FrozenVersion, describe);

        let due_at = match outcome(&run, "wait") {
            Some(StepOutcome::Delayed { until }) if step != "first" => Some(until),
            _ if step == "first" || run.id != own_run.id => Some(run.state.started_at),
            _ => None,
        };
        let is_due_after_cancellation =
            self.cancelled_since(recipient_run).is_some_and(|since| due_at.is_none_or(|due_at| due_at > since));
        self.require(count == 0 || !is_due_after_cancellation, Rule::CancellationIsEnforced, describe);

        let is_reason_true = match (outcome(&run, step), run.state.end()) {
            (_, None) => return self.require(false, Rule::EveryRunEnds, describe),
            (Some(StepOutcome::Accepted(_)), _) => {
                return self.require(count > 0, Rule::StepRecordIsAccurate, describe);
            }
            (Some(StepOutcome::NoAddress), _) => run.recipient == RECIPIENT_WITHOUT_ADDRESS,
            (Some(StepOutcome::Skipped(_)), _) => step == "second" && !trigger.is_urgent,
            (None, Some(end)) => self.is_end_justified(recipient_run, step, end),
            (Some(_), _) => false,
        };
        self.require(is_reason_true, Rule::ReasonIsAccurate, describe);
        // A cancelled run may have a notification without a recorded step. A worker that stalls in a step while another
        // cancels the run records the step afterwards, and that write is lost if the worker then crashes or the store
        // fails.
        let may_be_unrecorded = run.state.end() == Some(RunEnd::Cancelled)
            && outcome(&run, step).is_none()
            && self.cluster.plan.run.inject_faults;
        self.require(count == 0 || may_be_unrecorded, Rule::StepRecordIsAccurate, describe);
    }

    /// Whether the plan justifies the run's recorded reason for ending before `step`.
    fn is_end_justified(&self, recipient_run: &RecipientRun<'_>, step: &str, end: RunEnd) -> bool {
        let RecipientRun { trigger, timing, run, .. } = recipient_run;
        match end {
            RunEnd::Cancelled | RunEnd::Replaced | RunEnd::Exited(_) => {
                self.may_be_cancelled(trigger, *timing, &run.recipient)
            }
            RunEnd::Stopped => {
                step == "second" && run.recipient == DONE_RECIPIENT && self.cluster.plan.done_at.is_some()
            }
            RunEnd::Dropped(_) => {
                let first_messages = self.messages_of(&run.recipient, &trigger.key, "first");
                step == "digest" && !trigger.is_urgent && first_messages.iter().any(|message| message.is_sent)
            }
            // Whether the throttle was really full is checked together with the recipient's other runs.
            RunEnd::Throttled => trigger.kind == WorkflowKind::Reminder,
            RunEnd::Completed | RunEnd::Merged | RunEnd::Muted | RunEnd::Failed(_) => false,
        }
    }

    fn check_batch(&mut self, recipient_run: &RecipientRun<'_>, recipient_runs: &[RecipientRun<'_>]) {
        let run = &recipient_run.run;
        let batches: Vec<RunView> = self.runs.values().filter(|batch| batch.items.contains(&run.id)).cloned().collect();
        let describe =
            || format!("{} for {}: {:?} is in {batches:?}", recipient_run.trigger.key, run.recipient, run.state);
        let is_in_own_batch_only = batches.iter().map(|batch| batch.id).eq(run.merged_into);
        self.require(is_in_own_batch_only, Rule::OneBatch, describe);
        let Some(batch) = batches.first() else { return };
        let items: Vec<_> =
            batch.items.iter().filter_map(|id| recipient_runs.iter().find(|other| other.run.id == *id)).collect();
        let batch_group = |item: &RecipientRun<'_>| (item.run.recipient.clone(), item.trigger.document, item.version);
        let titles: Vec<&String> = items.iter().map(|item| &item.trigger.key).collect();
        let digests = self.messages_of(&run.recipient, &recipient_run.trigger.key, "digest");
        let is_well_formed = batch.items.len() <= MAX_BATCH_ITEMS
            && items.iter().all(|item| batch_group(item) == batch_group(recipient_run))
            && digests.iter().all(|digest| digest.titles.iter().eq(titles.iter().copied()));
        self.require(is_well_formed, Rule::OneBatch, describe);
    }

    fn check_throttle(&mut self, recipient_run: &RecipientRun<'_>, recipient_runs: &[RecipientRun<'_>]) {
        let recipient = &recipient_run.run.recipient;
        let reminders = || {
            recipient_runs
                .iter()
                .filter(|other| other.trigger.kind == WorkflowKind::Reminder && other.run.recipient == *recipient)
        };
        let passed_count =
            reminders().filter(|other| outcome(&other.run, "limit") == Some(StepOutcome::Passed)).count();
        // A run that was cancelled during a step may have used a throttle reservation without recording it.
        let unthrottled_count = reminders().filter(|other| other.run.state.end() != Some(RunEnd::Throttled)).count();
        let describe = || format!("{passed_count} of {} passed for {recipient}", reminders().count());
        self.require(passed_count <= THROTTLE_LIMIT, Rule::ThrottleIsEnforced, describe);
        if recipient_run.run.state.end() == Some(RunEnd::Throttled) {
            self.require(unthrottled_count >= THROTTLE_LIMIT, Rule::ReasonIsAccurate, describe);
        }
    }

    /// Checks that every notification belongs to a run, and was delivered as its class promises.
    fn check_messages(&mut self, run: &SimRun, recipient_runs: &[RecipientRun<'_>]) {
        let known_runs: BTreeSet<_> =
            recipient_runs.iter().map(|other| (&other.run.recipient, &other.trigger.key)).collect();
        let mut intents = Vec::new();
        for message in &self.messages {
            if !message.titles.iter().all(|title| known_runs.contains(&(&message.recipient, title))) {
                self.violations.push((Rule::OneRunPerRecipient, format!("{message:?} belongs to no run")));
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
