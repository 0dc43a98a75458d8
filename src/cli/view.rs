//! The parts of API responses that the commands read. Unknown fields are ignored, since a newer server may return more.

use serde::Deserialize;

use super::client::ApiResponse;
use super::exit::CommandError;
use super::time_format::format_timestamp;

#[derive(Debug, Deserialize)]
pub struct NotificationView {
    pub id: String,
    pub class: String,
    pub state: String,
    pub display_state: Option<String>,
    /// The digests that its deliveries were merged into.
    #[serde(default)]
    pub in_digests: Vec<String>,
    pub created_at: jiff::Timestamp,
    pub remembered_until: Option<jiff::Timestamp>,
    pub expires_at: Option<jiff::Timestamp>,
    pub template: Option<TemplateView>,
    pub recipient: Option<String>,
    /// The caller's own identifier for the notification.
    pub reference: Option<String>,
    /// Number of duplicate requests that were detected.
    #[serde(default)]
    pub repeats: u32,
    #[serde(default)]
    pub deliveries: Vec<DeliveryView>,
    #[serde(default)]
    pub left_out: Vec<SkippedDeviceView>,
    /// For a digest: the ids of the notifications that it contains.
    #[serde(default)]
    pub gathered: Vec<String>,
    pub workflow: Option<WorkflowStepView>,
}

/// The workflow step that created a notification.
#[derive(Debug, Deserialize)]
pub struct WorkflowStepView {
    pub name: String,
    pub run: String,
    pub step: String,
}

/// The template that a notification is rendered from.
#[derive(Debug, Deserialize)]
pub struct TemplateView {
    pub name: String,
    #[serde(default)]
    pub locale: String,
}

/// A device that was skipped: nothing was sent to it. `why` is its token status, `dead` or `quarantined`.
#[derive(Debug, Deserialize)]
pub struct SkippedDeviceView {
    device: String,
    kind: String,
    why: String,
    since: jiff::Timestamp,
}

/// A device's details, excluding its token.
#[derive(Debug, Deserialize)]
pub struct DeviceView {
    id: Option<String>,
    app: Option<String>,
    environment: Option<String>,
}

/// One page of a list of notifications.
#[derive(Debug, Deserialize)]
pub struct Page {
    #[serde(rename = "data")]
    found: Vec<NotificationView>,
    pub next_cursor: Option<String>,
}

impl Page {
    #[must_use]
    pub fn into_items(self) -> Vec<NotificationView> {
        self.found
    }

    #[must_use]
    pub fn items(&self) -> &[NotificationView] {
        &self.found
    }
}

#[derive(Debug, Deserialize)]
pub struct DeliveryView {
    pub id: String,
    pub channel: String,
    /// Which of the notification's addresses this delivery is for; starts with `cc` or `bcc` for an email copy.
    #[serde(default)]
    pub slot: String,
    /// Masked by the server.
    #[serde(default)]
    pub address: String,
    /// Whether the delivery goes to the address that was searched for.
    pub matches: Option<bool>,
    pub device: Option<DeviceView>,
    pub state: String,
    pub display_state: Option<String>,
    #[serde(default)]
    pub reason: String,
    #[serde(default)]
    pub provider: String,
    /// Number of the current send. It increases when an operator sends the delivery again as a new message.
    #[serde(default)]
    pub send: u32,
    #[serde(default)]
    pub may_have_arrived: bool,
    /// The digest that this delivery was merged into.
    pub folded_into: Option<String>,
    pub ended_at: Option<jiff::Timestamp>,
    #[serde(default)]
    pub timeline: Vec<TimelineEntryView>,
    /// Number of entries omitted from `timeline`.
    pub timeline_left_out: Option<u32>,
}

/// One timeline entry. `what` is the entry's type and determines which other fields are present; `why` is the reason
/// code, `by` the actor, `times` a repeat count, and `into` the digest that the delivery was merged into.
#[derive(Debug, Default, Deserialize)]
pub struct TimelineEntryView {
    pub at: jiff::Timestamp,
    pub what: String,
    pub from: Option<String>,
    pub send: Option<u32>,
    pub attempt: Option<u32>,
    pub outcome: Option<String>,
    pub why: Option<String>,
    pub text: Option<String>,
    pub took_ms: Option<u64>,
    pub worker: Option<String>,
    pub may_have_sent: Option<bool>,
    pub until: Option<jiff::Timestamp>,
    pub deferred_for: Option<String>,
    pub cap: Option<String>,
    pub times: Option<u32>,
    pub found: Option<bool>,
    pub into: Option<String>,
    pub by: Option<String>,
    pub via: Option<String>,
    pub receipt: Option<String>,
    pub resolution: Option<String>,
    pub state: Option<String>,
}

impl SkippedDeviceView {
    /// Explains in one sentence why the device was skipped.
    #[must_use]
    pub fn describe(&self) -> String {
        let Self { device, kind, why, since } = self;
        let explanation = if why == "quarantined" { ", because the provider rejects it" } else { "" };
        format!(
            "Not sent to {device} ({kind}): its token has been {why} since {}{explanation}.",
            format_timestamp(*since)
        )
    }
}

impl DeliveryView {
    /// Returns `cc ` or `bcc ` for a copy of an email, and an empty string for the primary recipient.
    fn copy_prefix(&self) -> String {
        let kind = self.slot.split('/').next().filter(|kind| ["cc", "bcc"].contains(kind));
        kind.map(|kind| format!("{kind} ")).unwrap_or_default()
    }

    /// Describes the destination for display; a stored device is named by its id. Empty if nothing is known.
    #[must_use]
    pub fn destination(&self) -> String {
        let Some(DeviceView { id, app, environment }) = &self.device else { return self.copy_prefix() + &self.address };
        let address = Some(self.address.as_str()).filter(|text| !text.is_empty());
        let mut known_parts = [id.as_deref(), address, app.as_deref(), environment.as_deref()].into_iter().flatten();
        let name = known_parts.next().unwrap_or_default();
        let details: Vec<&str> = known_parts.collect();
        if details.is_empty() { name.to_owned() } else { format!("{name} ({})", details.join(", ")) }
    }
}

impl NotificationView {
    /// Describes the skipped devices, one per line.
    #[must_use]
    pub fn describe_skipped_devices(&self) -> String {
        self.left_out.iter().map(|device| device.describe() + "\n").collect()
    }

    /// # Errors
    /// The response is not a notification.
    pub fn from_response(response: &ApiResponse) -> Result<Self, CommandError> {
        response.parse("a notification")
    }
}
