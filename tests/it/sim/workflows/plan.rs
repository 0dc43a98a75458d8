//! The inputs of a workflow simulation: the definitions, the people, and the callers' requests with their times.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_domain::workflow::{TriggerId, Workflow};
use belfry_workflows::definitions::parse_workflow;
use serde_json::{Value, json};

use super::faults::Interruption;
use super::two_stores::TwoStorePlan;
use crate::sim::bugs::Bug;
use crate::sim::executor::SplitMix64;
use crate::sim::scenario::{RunPlan, classes};

pub const MAX_BATCH_ITEMS: usize = 3;
pub const THROTTLE_LIMIT: usize = 2;

/// The actor of every trigger, who subscribes to every topic.
pub const ACTOR: &str = "dan";
/// Subscribes to the topic `watchers`, but has muted it.
pub const MUTED_SUBSCRIBER: &str = "eve";
pub const RECIPIENT_WITHOUT_ADDRESS: &str = "cat";
/// Has the attribute `done` from [`WorkflowPlan::done_at`] on.
pub const DONE_RECIPIENT: &str = "bob";

/// The topic whose fan-out takes several pages.
pub const LARGE_TOPIC: &str = "everyone";
const LARGE_TOPIC_SIZE: usize = 140;
/// Indexes of the large topic's members who get a run, spread over its pages. The rest are excluded, for speed.
const LARGE_TOPIC_RECIPIENTS: [usize; 4] = [2, 60, 131, 139];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkflowKind {
    /// Steps: a message, a delay, a batch that drops items whose message was sent, and one message for the batch.
    Comment,
    /// Steps: a throttle, a message, a delay, a `stop_if` on the recipient, and a message with a condition on the data.
    Reminder,
}

impl WorkflowKind {
    pub const ALL: [Self; 2] = [Self::Comment, Self::Reminder];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Comment => "comment",
            Self::Reminder => "reminder",
        }
    }
}

#[derive(Clone, Debug)]
pub struct PlannedTrigger {
    /// The idempotency key, and the `title` in the data.
    pub key: String,
    pub kind: WorkflowKind,
    pub recipients: Vec<&'static str>,
    pub topics: Vec<&'static str>,
    /// The id of the document that the trigger is about, which is both its batch key and its cancel key.
    pub document: u64,
    pub is_urgent: bool,
    pub replaces: bool,
    pub sequence: Option<i64>,
    /// When each caller starts to send this request. All but one are duplicates.
    pub request_times: Vec<Duration>,
}

#[derive(Clone, Debug)]
pub struct PlannedCancel {
    pub kind: WorkflowKind,
    pub document: u64,
    /// `None` cancels for everybody.
    pub recipient: Option<&'static str>,
    /// When the cancellation is sent. With `None`, it is sent when the plan's interruption occurs.
    pub at: Option<Duration>,
}

#[derive(Clone, Debug)]
pub struct WorkflowPlan {
    pub run: RunPlan,
    pub class: &'static str,
    /// The channel of each workflow's first message. The later ones are emails.
    pub first_channel: &'static str,
    pub batch_window: Duration,
    pub triggers: Vec<PlannedTrigger>,
    pub cancels: Vec<PlannedCancel>,
    /// When the second version of each workflow is saved.
    pub redefine_at: Option<Duration>,
    /// When [`DONE_RECIPIENT`] gets the attribute `done`, which stops their reminders.
    pub done_at: Option<Duration>,
    /// The interruption, and the point at which it occurs. The points before and after each store call are numbered
    /// from 1.
    pub interruption: Option<(usize, Interruption)>,
    /// If set, records are in a store of their own.
    pub two_stores: Option<TwoStorePlan>,
    /// Whether the store lets a trigger's commit create its run, as SQLite and Postgres do and Redis does not.
    pub can_lease_at_creation: bool,
}

fn large_topic_member(index: usize) -> String {
    format!("user{index:03}")
}

pub fn subscribers(topic: &str) -> Vec<String> {
    match topic {
        LARGE_TOPIC => (0..LARGE_TOPIC_SIZE).map(large_topic_member).chain([ACTOR.into(), "ann".into()]).collect(),
        "watchers" => ["ann", DONE_RECIPIENT, ACTOR, MUTED_SUBSCRIBER].map(String::from).into(),
        "team" => ["ann", RECIPIENT_WITHOUT_ADDRESS, ACTOR, "user002"].map(String::from).into(),
        _ => Vec::new(),
    }
}

impl PlannedTrigger {
    /// Creates a trigger of the comment workflow for Ann.
    pub fn new(key: &str, at: Duration) -> Self {
        Self {
            key: key.into(),
            kind: WorkflowKind::Comment,
            recipients: vec!["ann"],
            topics: Vec::new(),
            document: 0,
            is_urgent: true,
            replaces: false,
            sequence: None,
            request_times: vec![at],
        }
    }

    /// Creates a trigger of the comment workflow for an audience that takes several pages.
    pub fn large(key: &str, at: Duration) -> Self {
        Self { topics: vec![LARGE_TOPIC, "team"], ..Self::new(key, at) }
    }

    pub fn id(&self) -> TriggerId {
        TriggerId::from_idempotency_key("acme", "live", "main", &self.key)
    }

    fn excluded_recipients(&self) -> Vec<String> {
        let member_count = if self.topics.contains(&LARGE_TOPIC) { LARGE_TOPIC_SIZE } else { 0 };
        (0..member_count).filter(|index| !LARGE_TOPIC_RECIPIENTS.contains(index)).map(large_topic_member).collect()
    }

    /// Returns the people who must get a run of a workflow in `class`. A required class ignores mutes.
    pub fn audience(&self, class: &str) -> BTreeSet<String> {
        let is_required = classes()[class].required;
        let members = self
            .topics
            .iter()
            .flat_map(|topic| subscribers(topic))
            .filter(|member| is_required || member != MUTED_SUBSCRIBER);
        let people = members.chain(self.recipients.iter().map(ToString::to_string));
        let excluded_recipients: BTreeSet<String> =
            self.excluded_recipients().into_iter().chain([ACTOR.to_owned()]).collect();
        people.filter(|person| !excluded_recipients.contains(person)).collect()
    }

    pub fn body(&self) -> Value {
        json!({
            "to": {"recipients": self.recipients, "topics": self.topics},
            "actor": ACTOR,
            "exclude": self.excluded_recipients(),
            "data": {"title": self.key, "document": self.document, "urgent": self.is_urgent},
            "cancel_key": format!("document-{}", self.document),
            "replace": self.replaces,
            "sequence": self.sequence,
        })
    }
}

impl PlannedCancel {
    pub fn body(&self) -> Value {
        let mut body = json!({"cancel_key": format!("document-{}", self.document)});
        if let Some(recipient) = self.recipient {
            body["recipients"] = json!([recipient]);
        }
        body
    }

    /// Whether the cancellation matches this recipient's run of the trigger, regardless of when either was sent.
    pub fn selects(&self, trigger: &PlannedTrigger, recipient: &str) -> bool {
        (self.kind, self.document) == (trigger.kind, trigger.document)
            && self.recipient.is_none_or(|cancelled_recipient| cancelled_recipient == recipient)
    }
}

impl WorkflowPlan {
    /// Creates a plan without faults, cancellations or changes.
    pub fn new(seed: u64, node_count: usize, triggers: Vec<PlannedTrigger>) -> Self {
        let run = RunPlan {
            seed,
            node_count,
            intents: Vec::new(),
            inject_faults: false,
            bug: None,
            crash_polls: BTreeMap::new(),
            inject_clock_jumps: false,
            provider_latency: Duration::ZERO,
            pace: None,
            caps: BTreeMap::new(),
        };
        Self {
            run,
            class: "marketing",
            first_channel: "email",
            batch_window: Duration::from_secs(1),
            triggers,
            cancels: Vec::new(),
            redefine_at: None,
            done_at: None,
            interruption: None,
            two_stores: None,
            can_lease_at_creation: false,
        }
    }

    /// Returns everyone who must get a run.
    pub fn people(&self) -> BTreeSet<String> {
        self.triggers.iter().flat_map(|trigger| trigger.audience(self.class)).collect()
    }

    /// Generates the plan for a seed.
    pub fn random(seed: u64, bug: Option<Bug>) -> Self {
        let mut rng = SplitMix64(seed ^ 0xf10e5);
        let node_count = *pick(&mut rng, &[1, 2, 2, 3]);
        let triggers: Vec<_> = (0..4 + rng.below(4)).map(|number| random_trigger(&mut rng, number)).collect();
        let cancels = (0..rng.below(3)).map(|_| random_cancel(&mut rng, &triggers)).collect();
        let mut plan = Self {
            class: *pick(&mut rng, &["marketing", "receipt"]),
            batch_window: Duration::from_secs(2 + rng.below(10)),
            cancels,
            redefine_at: rng.chance(60).then(|| random_time(&mut rng, 8_000)),
            done_at: rng.chance(70).then(|| random_time(&mut rng, 15_000)),
            // The injected bugs recognise the transactions of a fan-out.
            can_lease_at_creation: seed.is_multiple_of(2) && bug.is_none(),
            ..Self::new(seed, node_count, triggers)
        };
        if seed % 4 == 1 {
            // More comments at once than one batch holds.
            let burst = (0..=MAX_BATCH_ITEMS).map(|number| format!("burst-{number}"));
            plan.triggers.extend(burst.map(|key| PlannedTrigger::new(&key, Duration::from_secs(1))));
        }
        for node in 1..=node_count {
            plan.run.crash_polls.insert(node, (0..rng.below(4)).map(|_| 1 + rng.below(500)).collect());
        }
        (plan.run.inject_faults, plan.run.inject_clock_jumps, plan.run.bug) = (true, rng.chance(10), bug);
        plan
    }

    /// Creates a plan in which several nodes often join the same batch at once, which is rare in a random one.
    pub fn concurrent_joins(seed: u64, bug: Option<Bug>) -> Self {
        let interval = Duration::from_millis(1 << (seed % 6));
        let comments = (0..12).map(|number| PlannedTrigger::new(&format!("comment-{number}"), interval * (number + 1)));
        let mut plan = Self::new(seed, 3, comments.collect());
        (plan.run.inject_faults, plan.run.bug) = (true, bug);
        plan
    }

    /// Returns version 1 or 2 of a workflow. Its templates are named `STEP_vVERSION`, and the second version has an
    /// extra step, which shifts the indexes of the others.
    pub fn workflow(&self, kind: WorkflowKind, version: u8) -> Workflow {
        let send = |name: &str| {
            let channel = if name == "first" { self.first_channel } else { "email" };
            json!({"name": name, "send": {"channels": [channel], "template": format!("{name}_v{version}")}})
        };
        let wait = json!({"name": "wait", "delay": "1s"});
        let mut steps = match kind {
            WorkflowKind::Comment => {
                let batch = json!({
                    "window": format!("{}s", self.batch_window.as_secs()),
                    "key": "{{ data.document }}",
                    "max_items": MAX_BATCH_ITEMS,
                    "drop_if": "steps.first.sent and not data.urgent",
                });
                vec![send("first"), wait, json!({"name": "unread", "batch": batch}), send("digest")]
            }
            WorkflowKind::Reminder => {
                let mut second_step = send("second");
                second_step["if"] = json!("data.urgent");
                vec![
                    json!({"name": "limit", "throttle": {"window": "1d", "limit": THROTTLE_LIMIT}}),
                    send("first"),
                    wait,
                    json!({"name": "finished", "stop_if": "recipient.attributes.done"}),
                    second_step,
                ]
            }
        };
        if version == 2 {
            steps.insert(0, json!({"name": "untitled", "stop_if": "not data.title"}));
        }
        parse_workflow(kind.name(), &json!({"class": self.class, "steps": steps})).unwrap()
    }
}

fn pick<'a, T>(rng: &mut SplitMix64, choices: &'a [T]) -> &'a T {
    &choices[usize::try_from(rng.below(choices.len() as u64)).unwrap()]
}

fn random_time(rng: &mut SplitMix64, max_ms: u64) -> Duration {
    Duration::from_millis(rng.below(max_ms))
}

fn random_trigger(rng: &mut SplitMix64, number: u64) -> PlannedTrigger {
    // Whole seconds, so that requests often coincide.
    let (key, at) = (format!("trigger-{number}"), Duration::from_secs(rng.below(12)));
    let mut trigger = match rng.below(10) {
        0 => PlannedTrigger::large(&key, at),
        1..3 => PlannedTrigger { topics: vec!["watchers", "team"], ..PlannedTrigger::new(&key, at) },
        3 => PlannedTrigger {
            recipients: vec![MUTED_SUBSCRIBER],
            topics: vec!["watchers"],
            ..PlannedTrigger::new(&key, at)
        },
        4..7 => PlannedTrigger { recipients: vec![DONE_RECIPIENT], ..PlannedTrigger::new(&key, at) },
        _ => PlannedTrigger::new(&key, at),
    };
    trigger.kind = if rng.chance(60) { WorkflowKind::Comment } else { WorkflowKind::Reminder };
    (trigger.document, trigger.is_urgent) = (u64::from(rng.chance(25)), rng.chance(70));
    for _ in 0..rng.below(3) {
        trigger.request_times.push(if rng.chance(50) { at } else { at + random_time(rng, 20_000) });
    }
    trigger
}

fn random_cancel(rng: &mut SplitMix64, triggers: &[PlannedTrigger]) -> PlannedCancel {
    let trigger = pick(rng, triggers);
    // Half of the cancellations race the trigger and its fan-out.
    let max_delay_ms = *pick(rng, &[1, 50, 3_000, 12_000]);
    PlannedCancel {
        kind: trigger.kind,
        document: trigger.document,
        recipient: *pick(rng, &[None, None, Some("ann"), Some("user139")]),
        at: Some(trigger.request_times[0] + random_time(rng, max_delay_ms)),
    }
}
