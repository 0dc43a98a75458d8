//! A workflow as users write it, in JSON or TOML. [`Workflow::new`](super::Workflow::new) validates it. The doc
//! comments of these types are their descriptions in the OpenAPI document.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use crate::key::{Key, KeyKind, derive_key};

/// A list of steps that runs once for each recipient of a trigger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowDefinition)]
pub struct Definition {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 500, nullable = false)]
    pub description: Option<String>,
    /// The class of every `send` step that names neither a class nor a category. Defaults to that of `category`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(min_length = 1, max_length = 64, examples("transactional"))]
    pub class: String,
    /// The category of every `send` step that names none. It implies its class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 64, nullable = false)]
    pub category: Option<String>,
    /// The IANA time zone of recipients whose own is unknown. Defaults to UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub zone: Option<String>,
    /// Events that end the recipient's run at any step, and cancel its unsent messages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 10, required = false)]
    pub exit_on: Vec<String>,
    /// Whether cancelling a run spares the messages that it has accepted and that have not left yet, such as a receipt.
    /// Defaults to true, unless a step has `expires_at`. `replace` and `exit_on` always stop them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub keep_messages: Option<bool>,
    #[schema(min_items = 1, max_items = 20)]
    pub steps: Vec<StepDefinition>,
}

/// A step has exactly one of `send`, `delay`, `batch`, `throttle`, `stop_if`, `branch`, `wait_for` and `fetch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowStep)]
pub struct StepDefinition {
    /// Unique within the workflow.
    #[schema(pattern = "^[a-z][a-z0-9_]{0,63}$", examples("mail"))]
    pub name: String,
    /// The step is skipped unless this condition holds.
    #[serde(rename = "if", default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub condition: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub send: Option<SendDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub delay: Option<DelayDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub batch: Option<BatchDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub throttle: Option<ThrottleDefinition>,
    /// The run ends if this condition holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub stop_if: Option<String>,
    /// The first arm whose `if` holds runs, and then the run continues after the branch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_items = 1, max_items = 10, nullable = false)]
    pub branch: Option<Vec<ArmDefinition>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub wait_for: Option<WaitDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub fetch: Option<FetchDefinition>,
}

/// One arm of a branch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowArm)]
pub struct ArmDefinition {
    /// Only the last arm can omit it.
    #[serde(rename = "if", default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub condition: Option<String>,
    #[schema(no_recursion)]
    pub steps: Vec<StepDefinition>,
}

/// Waits for either an `event` or a `condition`. Later steps read `steps.NAME.matched` and the event's `.data`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowWait)]
pub struct WaitDefinition {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(pattern = "^[A-Za-z0-9._:-]{1,64}$", nullable = false)]
    pub event: Option<String>,
    /// A condition on an earlier message, such as `steps.mail.clicked`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub condition: Option<String>,
    /// Optional with `until`. The wait ends at the earlier of the two.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(examples("3d"))]
    pub timeout: String,
    /// A template that gives the time at which the wait ends, such as `{{ data.starts_at }}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub until: Option<String>,
}

/// Makes a signed request for JSON. Later steps read `steps.NAME.data` and `.failed`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowFetch)]
pub struct FetchDefinition {
    /// The path and the query can have values such as `{{ recipient.id }}`, which are percent-encoded.
    #[schema(min_length = 1, max_length = 1000)]
    pub url: String,
    /// The id of a webhook endpoint. `url` is then a path under that endpoint's URL, which each environment sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 255, nullable = false)]
    pub endpoint: Option<String>,
    /// `GET` (the default) or `POST`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub method: Option<String>,
    /// Defaults to 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 10, nullable = false)]
    pub attempts: Option<u32>,
    /// For each attempt, at most `30s`. Defaults to `10s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub timeout: Option<String>,
    /// What the run does without a response: `fail` (the default) or `continue`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub on_error: Option<String>,
}

/// Sends a notification. The template gets the trigger's data or, after a batch, `items` and `count`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowSend)]
pub struct SendDefinition {
    #[schema(min_length = 1, max_length = 128)]
    pub template: String,
    /// As in a notification. Defaults to the first of the class's channels for which the recipient has an address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_items = 1, max_items = 9, nullable = false)]
    pub channels: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 64, nullable = false)]
    pub class: Option<String>,
    /// A stored category, or the name of a class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 64, nullable = false)]
    pub category: Option<String>,
    /// Sends pushes only to the devices that are registered with this `app`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 255, nullable = false)]
    pub app: Option<String>,
    /// A template for the notification's collapse key, such as `build-{{ data.build }}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub collapse: Option<String>,
    /// With `collapse`: a template for the notification's version, which must give an integer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub version: Option<String>,
    /// A template that gives the time from which the message is no longer sent, such as `{{ data.starts_at }}`.
    /// A date lasts to its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 1000, nullable = false)]
    pub expires_at: Option<String>,
}

/// A duration such as `10m`, or an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(untagged)]
#[schema(as = WorkflowDelay)]
pub enum DelayDefinition {
    Duration(String),
    Fields(DelayFields),
}

/// Has `duration`, `local_time` or both; or else `until`, optionally with `before` or `after`, and
/// `local_time`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowDelayFields)]
pub struct DelayFields {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub duration: Option<String>,
    /// A time of day such as `09:00`, or a cron expression, in the recipient's time zone. With `until`, it replaces
    /// the time of day, and `before` and `after` are whole days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub local_time: Option<String>,
    /// A template that gives a time, such as `{{ data.starts_at }}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub until: Option<String>,
    // How long before `until` the delay ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub before: Option<String>,
    // How long after `until` the delay ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub after: Option<String>,
    /// With `until`: `skip` skips the next step if the delay's end has already passed, and sets `steps.NAME.past`.
    /// After an outage, it also skips that step if the next delay with `until` has ended too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub if_past: Option<String>,
}

/// Merges a recipient's runs that have the same key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowBatch)]
pub struct BatchDefinition {
    /// A duration, or a time of day or cron expression in the recipient's time zone. `windows` overrides it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(examples("10m", "0 8 * * mon"), nullable = false)]
    pub window: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub windows: Option<WindowsDefinition>,
    /// A template such as `{{ data.document }}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 1000, nullable = false)]
    pub key: Option<String>,
    /// The batch closes as soon as it has this many items. Defaults to 100, or to 1,000 with a cron window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 1000, nullable = false)]
    pub max_items: Option<u32>,
    /// Items for which this condition holds when the batch closes are left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 1000, nullable = false)]
    pub drop_if: Option<String>,
    /// Leaves out the items whose topics the recipient has all muted or left, unless the trigger named the recipient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub drop_muted: Option<bool>,
    /// Also batches the items of an earlier batch step that has an `if`. Implied by `windows`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rebatch: Option<bool>,
}

/// A window for each frequency. The recipient's frequency for the category of the next `send` step selects one, and
/// `instant` skips the batch. A missing window defaults to the other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowBatchWindows)]
pub struct WindowsDefinition {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(examples("08:00"), nullable = false)]
    pub daily: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(examples("0 8 * * mon"), nullable = false)]
    pub weekly: Option<String>,
}

/// Lets at most `limit` runs per recipient and key pass in any `window`, and ends the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = WorkflowThrottle)]
pub struct ThrottleDefinition {
    /// Defaults to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 10000, nullable = false)]
    pub limit: Option<u32>,
    #[schema(examples("1h"))]
    pub window: String,
    /// A template such as `{{ data.document }}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 1000, nullable = false)]
    pub key: Option<String>,
    /// What a run over the limit does: `stop` (the default) or `continue`, which sets `steps.NAME.throttled`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub on_limit: Option<String>,
}

impl DelayDefinition {
    pub(super) fn to_fields(&self) -> DelayFields {
        match self {
            Self::Duration(duration) => DelayFields { duration: Some(duration.clone()), ..DelayFields::default() },
            Self::Fields(fields) => fields.clone(),
        }
    }
}

/// Not derived: an untagged enum would hide which field is wrong.
impl<'de> Deserialize<'de> for DelayDefinition {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DelayVisitor)
    }
}

struct DelayVisitor;

impl<'de> Visitor<'de> for DelayVisitor {
    type Value = DelayDefinition;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration such as \"10m\", or an object with `duration`, `local_time` or `until`")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<DelayDefinition, E> {
        Ok(DelayDefinition::Duration(text.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<DelayDefinition, A::Error> {
        DelayFields::deserialize(MapAccessDeserializer::new(map)).map(DelayDefinition::Fields)
    }
}

impl Definition {
    /// Returns the hash of the content. It does not depend on the format, the order of keys or comments. Absent fields
    /// are not hashed, so adding an optional field to the format keeps existing versions.
    #[must_use]
    pub fn version(&self) -> Key {
        let Self { description, class, category, zone, exit_on, keep_messages, steps } = self.clone();
        let mut fields =
            vec![("description", description), ("class", Some(class)), ("category", category), ("zone", zone)];
        fields.extend(exit_on.into_iter().map(|event| ("exit_on", Some(event))));
        fields.push(("keep_messages", keep_messages.map(|flag| flag.to_string())));
        fields.extend(steps.into_iter().flat_map(step_fields));
        let parts: Vec<&[u8]> = fields
            .iter()
            .filter_map(|(label, value)| Some([label.as_bytes(), value.as_ref()?.as_bytes()]))
            .flatten()
            .collect();
        derive_key(KeyKind::WorkflowVersion, &parts)
    }
}

/// Lists a step's fields. The patterns are exhaustive, so that a new field cannot be left out of the version.
fn step_fields(step: StepDefinition) -> Vec<(&'static str, Option<String>)> {
    let StepDefinition { name, condition, send, delay, batch, throttle, stop_if, branch, wait_for, fetch } = step;
    let mut fields = vec![("step", Some(name)), ("if", condition), ("stop_if", stop_if)];
    if let Some(SendDefinition { template, channels, class, category, app, collapse, version, expires_at }) = send {
        let channels = channels.map(|channels| channels.join(","));
        fields.extend([("send", Some(template)), ("channels", channels), ("class", class), ("category", category)]);
        fields.extend([("app", app), ("collapse", collapse), ("version", version), ("expires_at", expires_at)]);
    }
    if let Some(DelayFields { duration, local_time, until, before, after, if_past }) =
        delay.map(|delay| delay.to_fields())
    {
        fields.extend([("duration", duration), ("local_time", local_time), ("until", until)]);
        fields.extend([("before", before), ("after", after), ("if_past", if_past)]);
    }
    if let Some(BatchDefinition { window, windows, key, max_items, drop_if, drop_muted, rebatch }) = batch {
        let max_items = max_items.map(|count| count.to_string());
        fields.extend([("batch", window), ("key", key), ("max_items", max_items), ("drop_if", drop_if)]);
        let WindowsDefinition { daily, weekly } = windows.unwrap_or_default();
        let [drop_muted, rebatch] = [drop_muted, rebatch].map(|flag| flag.map(|flag| flag.to_string()));
        fields.extend([("daily", daily), ("weekly", weekly), ("drop_muted", drop_muted), ("rebatch", rebatch)]);
    }
    if let Some(ThrottleDefinition { limit, window, key, on_limit }) = throttle {
        fields.extend([("throttle", Some(window)), ("key", key), ("limit", limit.map(|limit| limit.to_string()))]);
        fields.push(("on_limit", on_limit));
    }
    for ArmDefinition { condition, steps } in branch.into_iter().flatten() {
        fields.extend([("arm", Some(steps.len().to_string())), ("if", condition)]);
        fields.extend(steps.into_iter().flat_map(step_fields));
        fields.push(("end", Some(String::new())));
    }
    if let Some(WaitDefinition { event, condition, timeout, until }) = wait_for {
        fields.extend([("wait_for", Some(timeout)), ("event", event), ("condition", condition), ("until", until)]);
    }
    if let Some(FetchDefinition { url, endpoint, method, attempts, timeout, on_error }) = fetch {
        fields.extend([("fetch", Some(url)), ("method", method), ("timeout", timeout), ("on_error", on_error)]);
        fields.extend([("attempts", attempts.map(|count| count.to_string())), ("endpoint", endpoint)]);
    }
    fields
}
