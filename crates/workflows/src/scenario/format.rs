//! The scenario file: recipients, topics, timed events and expected messages.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::person::{Identity, Person};
use belfry_core::ports::recipients::Profile;
use belfry_core::text::duration::ConfigDuration;
use belfry_directory::recipients::request::{InlineRecipient, id_or_recipient};
use belfry_domain::UnixMs;
use belfry_domain::frequency::Frequency;
use belfry_domain::workflow::SendFact;
use belfry_domain::zone::Zone;
use belfry_request::fields::{Problems, summarize_problems};
use belfry_request::{json, rules};
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::definitions::deserialize;

pub const MAX_SCENARIO_BYTES: usize = 1024 * 1024;
/// 2026-01-05T09:00:00Z, a Monday. It is fixed, so that a scenario gives the same result on every day.
const DEFAULT_START: UnixMs = UnixMs(1_767_603_600_000);

/// A valid scenario.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub start: UnixMs,
    /// Comes from the configuration, so the caller sets it after parsing.
    pub required_classes: BTreeSet<String>,
    pub(super) recipients: BTreeMap<String, Recipient>,
    pub(super) topics: BTreeMap<String, Vec<String>>,
    /// By the name of the step.
    pub(super) fetch: BTreeMap<String, FetchResult>,
    /// The events in chronological order, each with its time and its 1-based position in the file.
    pub(super) events: Vec<(UnixMs, usize, Event)>,
    pub expected: Option<Vec<(UnixMs, ExpectedMessage)>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ScenarioFile {
    start: Option<String>,
    #[serde(default)]
    recipients: BTreeMap<String, Recipient>,
    #[serde(default)]
    topics: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    fetch: BTreeMap<String, FetchResult>,
    events: Vec<EventFields>,
    expect: Option<Vec<ExpectedMessage>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Recipient {
    pub name: Option<String>,
    pub avatar_url: Option<String>,
    pub locale: Option<String>,
    pub time_zone: Option<String>,
    /// By category. A missing one is `instant`.
    pub frequency: BTreeMap<String, Frequency>,
    pub attributes: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EventFields {
    at: Option<String>,
    trigger: Option<Trigger>,
    seen: Option<MessageSelector>,
    delivered: Option<MessageSelector>,
    failed: Option<MessageSelector>,
    clicked: Option<MessageSelector>,
    opened: Option<MessageSelector>,
    event: Option<NamedEvent>,
    cancel: Option<Cancel>,
    update: Option<Update>,
    mute: Option<Subscription>,
    unmute: Option<Subscription>,
}

#[derive(Clone, Debug)]
pub(super) enum Event {
    Trigger(Box<Trigger>),
    Receipt(SendFact, MessageSelector),
    Named(NamedEvent),
    Cancel(Cancel),
    Update(Update),
    Mute(Subscription),
    Unmute(Subscription),
}

/// The body of a trigger request, and its idempotency key.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Trigger {
    pub key: Option<String>,
    pub to: Audience,
    pub actor: Option<Named>,
    #[serde(default)]
    pub exclude: Vec<String>,
    #[serde(default)]
    pub data: Map<String, Value>,
    pub brand: Option<String>,
    pub cancel_key: Option<String>,
    #[serde(default)]
    pub replace: bool,
    pub sequence: Option<i64>,
    pub start_at: Option<String>,
    // A scenario can repeat a real request. These fields decide nothing in it, apart from which triggers share a batch.
    reference: Option<String>,
    group: Option<String>,
    scope: Option<String>,
    metadata: Option<Map<String, Value>>,
    #[serde(default)]
    cc: Vec<String>,
    #[serde(default)]
    bcc: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Audience {
    pub topics: Vec<String>,
    pub recipients: Vec<Named>,
}

/// An id, or an inline person as in a request.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Named(pub InlineRecipient);

impl TryFrom<Value> for Named {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        let text = value.to_string();
        let node = json::parse(text.as_bytes()).map_err(|_| "is nested too deeply")?;
        let person = Problems::collect(|problems| id_or_recipient(rules::line()).read(&node, problems));
        person.map(Self).map_err(|problems| summarize_problems(&problems, 1).concat())
    }
}

impl Trigger {
    pub fn actor_id(&self) -> Option<&str> {
        self.actor.as_ref().map(|actor| actor.0.id.as_str())
    }

    /// Returns what the triggers of one batch have in common.
    pub fn batch_identity(&self) -> Option<String> {
        let is_plain = self.scope.is_none() && self.cc.is_empty() && self.bcc.is_empty();
        (!is_plain).then(|| json!([self.scope, self.cc, self.bcc]).to_string())
    }
}

impl Recipient {
    pub fn merge(&mut self, person: &InlineRecipient) {
        let Self { name, avatar_url, locale, time_zone, frequency, attributes } = std::mem::take(self);
        let mut profile = Profile { locale, time_zone, attributes, ..Profile::default() };
        let mut identity = Identity { name, avatar_url };
        person.patch.apply(&mut profile, &mut identity, UnixMs(0));
        let Profile { locale, time_zone, attributes, .. } = profile;
        *self = Self { name: identity.name, avatar_url: identity.avatar_url, locale, time_zone, frequency, attributes };
    }

    pub fn into_person(self, id: &str) -> Person {
        Person { id: id.to_owned(), name: self.name, avatar_url: self.avatar_url, attributes: self.attributes }
    }
}

/// Selects the messages that a step has sent to a recipient: all of them, or only the one for `trigger`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MessageSelector {
    pub recipient: String,
    pub step: String,
    pub trigger: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Cancel {
    pub cancel_key: String,
    pub recipients: Option<Vec<String>>,
    pub sequence: Option<i64>,
}

/// The body of a request to the events route.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NamedEvent {
    pub event: String,
    pub recipient: String,
    #[serde(default)]
    pub data: Map<String, Value>,
    pub cancel_key: Option<String>,
}

/// The result of every attempt of a `fetch` step.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct FetchResult {
    pub data: Option<Value>,
    pub failed: bool,
}

/// Sets some of a recipient's attributes and frequencies.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Update {
    pub recipient: String,
    #[serde(default)]
    pub attributes: BTreeMap<String, String>,
    #[serde(default)]
    pub frequency: BTreeMap<String, Frequency>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Subscription {
    pub recipient: String,
    pub topic: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedMessage {
    at: Option<String>,
    pub recipient: String,
    pub step: String,
    /// The number of items, after a batch.
    pub count: Option<usize>,
}

impl Scenario {
    /// # Errors
    /// The first validation error, naming its field.
    pub fn parse(document: &Value) -> Result<Self, String> {
        let file: ScenarioFile = deserialize(document).map_err(|problem| match problem.pointer.as_str() {
            "" => problem.detail.clone(),
            pointer => format!("{pointer}: {}", problem.detail),
        })?;
        let start = file.start.as_deref().map_or(Some(DEFAULT_START), parse_instant);
        let start = start.ok_or("`start`: expected a time such as 2026-01-05T09:00:00Z")?;
        for (id, recipient) in &file.recipients {
            if let Some(Err(error)) = recipient.time_zone.as_deref().map(str::parse::<Zone>) {
                return Err(format!("`recipients.{id}.time_zone`: {error}"));
            }
        }
        let mut events = Vec::new();
        for (entry_number, fields) in (1_usize..).zip(file.events) {
            let prefix_event_number = |problem: &str| format!("event {entry_number}: {problem}");
            let at = parse_at(fields.at.as_deref(), start).map_err(prefix_event_number)?;
            events.push((at, entry_number, fields.into_event().map_err(prefix_event_number)?));
        }
        events.sort_by_key(|(at, entry_number, _)| (*at, *entry_number));
        let parse_expectation =
            |(entry_number, message): (usize, ExpectedMessage)| match parse_at(message.at.as_deref(), start) {
                Ok(at) => Ok((at, message)),
                Err(problem) => Err(format!("expectation {entry_number}: {problem}")),
            };
        let expected =
            file.expect.map(|messages| (1..).zip(messages).map(parse_expectation).collect::<Result<Vec<_>, _>>());
        Ok(Self {
            start,
            required_classes: BTreeSet::new(),
            recipients: file.recipients,
            topics: file.topics,
            fetch: file.fetch,
            events,
            expected: expected.transpose()?,
        })
    }
}

impl EventFields {
    fn into_event(self) -> Result<Event, &'static str> {
        let receipts = [
            (SendFact::Seen, self.seen),
            (SendFact::Delivered, self.delivered),
            (SendFact::Failed, self.failed),
            (SendFact::Clicked, self.clicked),
            (SendFact::Opened, self.opened),
        ];
        let receipts = receipts.into_iter().filter_map(|(fact, receipt)| Some(Event::Receipt(fact, receipt?)));
        let other_events = [
            self.trigger.map(Box::new).map(Event::Trigger),
            self.event.map(Event::Named),
            self.cancel.map(Event::Cancel),
            self.update.map(Event::Update),
            self.mute.map(Event::Mute),
            self.unmute.map(Event::Unmute),
        ];
        let mut events = receipts.chain(other_events.into_iter().flatten());
        match (events.next(), events.next()) {
            (Some(event), None) => Ok(event),
            _ => {
                Err("must have exactly one of `trigger`, `seen`, `delivered`, `failed`, `clicked`, `opened`, `event`, \
                 `cancel`, `update`, `mute` and `unmute`")
            }
        }
    }
}

/// Parses an `at` field: a duration since `start`, or an absolute time. Defaults to `start`.
fn parse_at(text: Option<&str>, start: UnixMs) -> Result<UnixMs, &'static str> {
    let Some(text) = text else { return Ok(start) };
    let after_start = text.parse::<ConfigDuration>().ok().map(|duration| start.plus(duration.0));
    let at = after_start.or_else(|| parse_instant(text)).filter(|at| *at >= start);
    at.filter(|at| Timestamp::from_millisecond(at.0).is_ok())
        .ok_or("`at`: expected a duration since `start`, such as \"10m\", or a later time such as 2026-01-05T09:10:00Z")
}

pub(super) fn parse_instant(text: &str) -> Option<UnixMs> {
    text.parse::<Timestamp>().ok().map(|timestamp| UnixMs(timestamp.as_millisecond()))
}
