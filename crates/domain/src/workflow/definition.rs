//! A workflow as users write it, in JSON or TOML. [`Workflow::new`](super::Workflow::new) validates it.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::key::{Key, KeyKind, derive_key};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Definition {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The default class for `send` steps.
    pub class: String,
    /// The time zone of recipients whose own is unknown. Defaults to UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    pub steps: Vec<StepDefinition>,
}

/// A step has exactly one of `send`, `delay`, `batch`, `throttle` and `stop_if`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepDefinition {
    pub name: String,
    /// The step is skipped unless this condition holds.
    #[serde(rename = "if", default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub send: Option<SendDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<DelayDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch: Option<BatchDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttle: Option<ThrottleDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_if: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SendDefinition {
    pub template: String,
    /// Channel names, as in a notification. Without them, the class's channels apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channels: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class: Option<String>,
}

/// A delay: either a duration such as `"10m"`, or an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum DelayDefinition {
    Duration(String),
    Fields(DelayFields),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DelayFields {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration: Option<String>,
    /// The next time of day (`09:00`) or cron match in the recipient's zone, after `duration` if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local_time: Option<String>,
    /// A template that gives a time, such as `{{ data.starts_at }}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// How long before `until` the delay ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// How long after `until` the delay ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BatchDefinition {
    /// A duration, or a time of day or cron expression in the recipient's zone.
    pub window: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_items: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drop_if: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ThrottleDefinition {
    /// Defaults to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    pub window: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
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
        let Self { description, class, zone, steps } = self.clone();
        let mut fields = vec![("description", description), ("class", Some(class)), ("zone", zone)];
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
    let StepDefinition { name, condition, send, delay, batch, throttle, stop_if } = step;
    let mut fields = vec![("step", Some(name)), ("if", condition), ("stop_if", stop_if)];
    if let Some(SendDefinition { template, channels, class }) = send {
        let channels = channels.map(|channels| channels.join(","));
        fields.extend([("send", Some(template)), ("channels", channels), ("class", class)]);
    }
    if let Some(DelayFields { duration, local_time, until, before, after }) = delay.map(|delay| delay.to_fields()) {
        fields.extend([("duration", duration), ("local_time", local_time), ("until", until)]);
        fields.extend([("before", before), ("after", after)]);
    }
    if let Some(BatchDefinition { window, key, max_items, drop_if }) = batch {
        let max_items = max_items.map(|count| count.to_string());
        fields.extend([("batch", Some(window)), ("key", key), ("max_items", max_items), ("drop_if", drop_if)]);
    }
    if let Some(ThrottleDefinition { limit, window, key }) = throttle {
        fields.extend([("throttle", Some(window)), ("key", key), ("limit", limit.map(|limit| limit.to_string()))]);
    }
    fields
}
