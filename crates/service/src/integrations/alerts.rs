//! Webhooks from Alertmanager and Grafana. Grafana's format is Alertmanager's plus a title and a message.
//!
//! Neither sends an idempotency key, and a retry, the copy from a redundant peer and a reminder hours later all have
//! the same body. So the group's state identifies the intent, and only elapsed time distinguishes a reminder from a
//! duplicate.

use std::collections::{BTreeMap, BTreeSet};

use belfry_accept::request::MAX_NAME_CHARS;
use belfry_core::policy::integrations::{IntegrationTarget, TaggedDestination};
use belfry_domain::timeline::EntryPoint;
use belfry_request::fields::FieldProblem;
use belfry_request::json::parse_lenient;
use serde::Deserialize;
use serde_json::{Map, json};

use super::{IntegrationMessage, content_for_all_channels, to_single_line, truncate};

/// Maximum number of alerts listed in a message; the rest are only counted.
const MAX_LISTED_ALERTS: usize = 20;
const MAX_TEXT_CHARS: usize = 100_000;

type LabelMap = BTreeMap<String, String>;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AlertGroup {
    group_key: String,
    alerts: Vec<Alert>,
    receiver: Option<String>,
    org_id: Option<i64>,
    group_labels: Option<LabelMap>,
    common_labels: Option<LabelMap>,
    truncated_alerts: Option<u32>,
    title: Option<String>,
    message: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Alert {
    status: AlertStatus,
    labels: LabelMap,
    annotations: Option<LabelMap>,
    starts_at: jiff::Timestamp,
    #[serde(rename = "generatorURL")]
    generator_url: Option<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "snake_case")]
enum AlertStatus {
    Firing,
    Resolved,
}

impl AlertStatus {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Firing => "FIRING",
            Self::Resolved => "RESOLVED",
        }
    }
}

impl AlertGroup {
    /// # Errors
    /// The body is not an Alertmanager or Grafana webhook.
    pub fn parse(body: &[u8]) -> Result<Self, FieldProblem> {
        // A fixed message is used because the deserializer's error would quote the body.
        let detail = "must be an alert webhook body with groupKey and at least one entry in alerts, each with status, \
             labels and startsAt";
        let body = parse_lenient(body).map_err(|error| FieldProblem::new("", format!("{detail}; {error}")))?;
        let mut group = serde_json::from_str(body.as_str()).ok().filter(|parsed: &Self| !parsed.alerts.is_empty());
        group
            .iter_mut()
            .for_each(|parsed| parsed.alerts.sort_by(|a, b| (a.status, &a.labels).cmp(&(b.status, &b.labels))));
        group.ok_or_else(|| FieldProblem::new("", detail))
    }

    /// Returns the group's state as JSON: each alert's status, labels and start time. Values, annotations and links are
    /// omitted, because they differ between redundant peers and between retries.
    #[must_use]
    pub fn state_json(&self) -> String {
        let alerts: Vec<_> = self
            .alerts
            .iter()
            .map(|alert| (alert.status.as_str(), &alert.labels, alert.starts_at.as_second()))
            .collect();
        // Serialized directly, because `json!` would first copy every label.
        serde_json::to_string(&(&self.receiver, self.org_id, &self.group_key, self.truncated_alerts, alerts))
            .unwrap_or_default()
    }

    /// Identifies the group regardless of its state.
    #[must_use]
    pub fn identity_json(&self) -> String {
        json!([self.receiver, self.org_id, self.group_key]).to_string()
    }

    /// Builds the message, with an empty idempotency key. It is sent to untagged destinations and to those tagged with
    /// the severity of one of the alerts.
    #[must_use]
    pub fn to_message(&self, target: &IntegrationTarget) -> IntegrationMessage {
        let firing_count = self.alerts.iter().filter(|alert| alert.status == AlertStatus::Firing).count();
        let non_blank = |text: &Option<String>| text.clone().filter(|value| !value.trim().is_empty());
        let title = non_blank(&self.title).unwrap_or_else(|| self.default_title(firing_count));
        let text = truncate(&non_blank(&self.message).unwrap_or_else(|| self.default_text()), MAX_TEXT_CHARS);
        let severities: BTreeSet<_> = self.alerts.iter().filter_map(|alert| alert.labels.get("severity")).collect();
        let is_selected = |entry: &&TaggedDestination| {
            entry.tags.is_empty()
                || entry.tags.iter().any(|tag| severities.iter().any(|severity| severity.eq_ignore_ascii_case(tag)))
        };
        let alert_name = self
            .common_labels
            .as_ref()
            .and_then(|labels| labels.get("alertname"))
            .map(|value| truncate(&to_single_line(value), MAX_NAME_CHARS));
        let mut request_fields = Map::from_iter([("class".to_owned(), json!(target.class))]);
        request_fields.extend(
            alert_name.filter(|value| !value.is_empty()).map(|alert_name| ("reference".to_owned(), alert_name.into())),
        );
        IntegrationMessage {
            key: String::new(),
            via: EntryPoint::Http,
            traceparent: None,
            request_fields,
            content: content_for_all_channels(&title, &text, if firing_count > 0 { "failure" } else { "success" }),
            // The idempotency key alone identifies the message, so the fingerprint is empty.
            fingerprint_json: "{}".into(),
            relayed: None,
            to: target.entries.iter().filter(is_selected).map(|entry| entry.destination.clone().into()).collect(),
        }
    }

    fn default_title(&self, firing_count: usize) -> String {
        let labels =
            [&self.group_labels, &self.common_labels].into_iter().flatten().find(|label_map| !label_map.is_empty());
        let label_values =
            labels.map(|label_map| label_map.values().cloned().collect::<Vec<_>>().join(" ")).unwrap_or_default();
        if firing_count > 0 {
            format!("[FIRING:{firing_count}] {label_values}")
        } else {
            format!("[RESOLVED] {label_values}")
        }
    }

    fn default_text(&self) -> String {
        let mut paragraphs: Vec<String> = self.alerts.iter().take(MAX_LISTED_ALERTS).map(Alert::to_text).collect();
        let omitted_count = self.alerts.len() - paragraphs.len() + self.truncated_alerts.unwrap_or_default() as usize;
        paragraphs.extend((omitted_count > 0).then(|| format!("And {omitted_count} more.")));
        paragraphs.join("\n\n")
    }
}

impl Alert {
    /// Formats the alert with the most important information first, since an SMS contains only the beginning.
    fn to_text(&self) -> String {
        let mut annotations = self.annotations.clone().unwrap_or_default();
        let summary =
            annotations.remove("summary").or_else(|| self.labels.get("alertname").cloned()).unwrap_or_default();
        let labels: Vec<_> = self.labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let mut lines = vec![format!("{}: {summary}", self.status.as_str())];
        lines.extend(annotations.iter().map(|(name, value)| format!("{name}: {value}")));
        lines.extend([labels.join(" "), format!("since {:.0}", self.starts_at)]);
        lines.extend(self.generator_url.clone().filter(|url| !url.is_empty()));
        lines.join("\n")
    }
}
