//! How a source's events are parsed, and the routes that turn them into notifications. A reload may change both.

use std::collections::BTreeMap;

use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use crate::ports::deliveries::Owner;

#[derive(Clone, Debug)]
pub struct SourceRules {
    pub owner: Owner,
    /// Events enqueued before this time are skipped.
    pub start_at: Option<UnixMs>,
    /// Maximum attempts per event; attempts during a store outage do not count.
    pub max_attempts: u16,
    /// Whether events older than their class's expiry are accepted, because an operator asked for it.
    pub accepts_expired: bool,
    /// JSON pointer to the id that the original publisher gave the event.
    pub id_pointer: Option<String>,
    /// If absent, only CloudEvents are accepted.
    pub plain_json: Option<PlainEventMapping>,
    /// Routes by name.
    pub routes: BTreeMap<String, EventRoute>,
}

/// JSON pointers to the event attributes in a body that is not a CloudEvent.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct PlainEventMapping {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub time: Option<String>,
}

/// The `[routes.<name>]` configuration. Each value in `to` and in [`Self::field_mappings`] is a JSON pointer into the
/// event, or text with `{{ expressions }}`.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct EventRoute {
    /// The event types that the route matches; `*` matches any run of characters.
    #[serde(rename = "type")]
    pub kind: String,
    /// A condition that the event must also meet, in the language of workflow conditions.
    #[serde(rename = "if", default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
    /// The sources that the route applies to; empty means all.
    #[serde(default)]
    pub sources: Vec<String>,
    /// The workflow to trigger or, with `cancel`, whose triggers to cancel. Without one, the route sends a notification of `class` from `template`.
    pub workflow: Option<String>,
    #[serde(default)]
    pub class: String,
    #[serde(default)]
    pub template: String,
    #[serde(default)]
    pub channels: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    #[serde(default)]
    pub to: BTreeMap<String, String>,
    /// JSON pointer to the template's data. Defaults to `/data`.
    #[serde(rename = "data")]
    pub data_pointer: Option<String>,
    pub brand: Option<String>,
    pub category: Option<String>,
    pub scope: Option<String>,
    pub reference: Option<String>,
    pub group: Option<String>,
    /// JSON pointer to an object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<String>,
    /// Gives one address, or points to a list of them, as does `bcc`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cc: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bcc: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collapse: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    pub unique: Option<String>,
    pub send_at: Option<String>,
    pub expires_at: Option<String>,
    pub actor: Option<String>,
    pub exclude: Option<String>,
    pub cancel_key: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace: bool,
    /// Cancels the workflow's triggers that have `cancel_key`, instead of triggering it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cancel: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<String>,
}

impl EventRoute {
    #[must_use]
    pub fn applies_to_source(&self, source: &str) -> bool {
        self.sources.is_empty() || self.sources.iter().any(|name| name == source)
    }

    /// Returns the optional fields that the route sets, with their expressions.
    pub fn field_mappings(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let fields = [
            ("brand", &self.brand),
            ("category", &self.category),
            ("scope", &self.scope),
            ("reference", &self.reference),
            ("group", &self.group),
            ("metadata", &self.metadata),
            ("cc", &self.cc),
            ("bcc", &self.bcc),
            ("collapse", &self.collapse),
            ("version", &self.version),
            ("unique", &self.unique),
            ("send_at", &self.send_at),
            ("expires_at", &self.expires_at),
            ("actor", &self.actor),
            ("cancel_key", &self.cancel_key),
            ("sequence", &self.sequence),
        ];
        fields.into_iter().filter_map(|(name, expression)| Some((name, expression.as_deref()?)))
    }
}
