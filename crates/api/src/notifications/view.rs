//! The API representations of notifications and deliveries.
//!
//! The CLI also reads an [`AcceptedNotification`] as a [`NotificationView`], so the fields that it lacks have defaults.

use std::collections::{BTreeMap, BTreeSet};

use belfry_accept::response::AcceptedNotification;
use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::ports::pauses::PauseRecord;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::delivery::{State, StateName};
use belfry_domain::device::SkippedDevice;
use belfry_domain::notification::{Collapse, NotificationRecord, WorkflowOrigin};
use belfry_domain::warm_up::EffectivePace;
use belfry_domain::{ChannelKind, Delivery, Notification, UnixMs, plural};
use belfry_request::instant::rfc3339;
use belfry_request::warnings::Warnings;
use belfry_service::pauses::{ActivePauses, describe_pause_target};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::timeline::TimelineEntryView;
use crate::annotations::closed_sets;
use crate::paging::{Page, page};
use crate::warnings::WarningHeaders;

/// A notification and its current state.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Notification)]
pub struct NotificationView {
    #[schema(pattern = "^ntf_[0-9a-f]{24}$", examples("ntf_a442d9c1608d0723a015e185"))]
    pub id: String,
    pub class: String,
    /// The state of the notification's least finished delivery.
    #[schema(value_type = closed_sets::State)]
    pub state: String,
    /// `in_digest` if `state` is `cancelled` because the notification was merged into a digest; `accepted` or
    /// `delivered` if `state` is `suppressed`, or `bounced` for a dead device, but another delivery was sent.
    /// Show it to people instead of `state`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("in_digest"))]
    pub display_state: Option<String>,
    /// The digests that this notification's deliveries were merged into.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub in_digests: Vec<String>,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// Duplicate requests are recognised until this time.
    #[schema(format = DateTime)]
    pub remembered_until: String,
    #[serde(default)]
    #[schema(format = DateTime, required = true)]
    pub expires_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub send_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub template: Option<TemplateView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub scope: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reference: Option<String>,
    /// The id of its brand.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    /// Absent if the notification has only a class.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub category: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub workflow: Option<SendingStep>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub collapse: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub version: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub traceparent: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, required = false)]
    pub metadata: Option<Box<RawValue>>,
    /// The caller's own id for the recipient, if the request gave one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub recipient: Option<String>,
    /// The caller's digest key. Notifications with the same key are batched together.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub digest: Option<String>,
    /// For a digest: the notifications that it contains, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 100)]
    pub gathered: Vec<String>,
    /// Public name of the API key that sent the request or created the schedule or broadcast. For an event, the name of
    /// its source.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub asked_by: Option<String>,
    /// The id of the event that the notification was created from.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub event_id: Option<String>,
    /// The number of duplicate requests recognised so far.
    #[serde(default)]
    #[schema(required = true)]
    pub repeats: u32,
    pub deliveries: Vec<DeliveryView>,
    /// The recipient's devices that were skipped because their tokens were dead or quarantined when the notification
    /// was accepted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 40)]
    pub left_out: Vec<LeftOutView>,
    /// The channels that were left out, each with its reason: `no_address` (with `partial`), `no_provider` or
    /// `unsupported`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false)]
    pub skipped_channels: BTreeMap<String, String>,
}

/// A stored device that was skipped.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = LeftOut)]
pub struct LeftOutView {
    /// The device id.
    pub device: String,
    #[schema(value_type = closed_sets::DeviceKind)]
    pub kind: String,
    #[schema(value_type = closed_sets::LeftOutWhy)]
    pub why: String,
    /// When the token became dead or quarantined, as known when the notification was accepted.
    #[schema(format = DateTime)]
    pub since: String,
}

/// A delivery's target device, as it was when the notification was accepted.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = DeliveryDevice)]
pub struct DeliveryDeviceView {
    /// The device id, if it is a stored device.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub app: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub environment: Option<String>,
}

/// The template version that was pinned when the notification was accepted.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Template)]
pub struct TemplateView {
    pub name: String,
    pub version: String,
    pub locale: String,
}

/// A delivery and its current state.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Delivery)]
pub struct DeliveryView {
    #[schema(pattern = "^dlv_[0-9a-f]{24}$", examples("dlv_a442935c72d410964c9d5c2b"))]
    pub id: String,
    #[serde(default)]
    #[schema(required = true)]
    pub notification: String,
    #[schema(value_type = closed_sets::Channel)]
    pub channel: String,
    /// Identifies the address within the notification: `to`, `cc/0`, `device/2`.
    #[serde(default)]
    #[schema(required = true)]
    pub slot: String,
    /// The address, masked.
    #[serde(default)]
    #[schema(required = true)]
    pub address: String,
    /// In the results of a search by address: whether this delivery is to that address.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub matches: Option<bool>,
    /// The target device, if more than its token is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub device: Option<DeliveryDeviceView>,
    #[schema(value_type = closed_sets::State)]
    pub state: String,
    /// `in_digest` if `state` is `cancelled` because the delivery was merged into the digest `folded_into`. Show it to
    /// people instead of `state`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("in_digest"))]
    pub display_state: Option<String>,
    /// The delivery's status and its cause, as one human-readable sentence.
    pub reason: String,
    /// Whether the delivery has ended. Only a receipt or a manual action can still change it.
    #[serde(default)]
    #[schema(required = true)]
    pub ended: bool,
    /// Whether a copy may have arrived: a provider call of any send was accepted or has an unknown outcome, or a
    /// receipt or an operator marked the delivery as *delivered*.
    #[serde(default)]
    #[schema(required = true)]
    pub may_have_arrived: bool,
    /// Number of the current send, for `after_send`.
    #[serde(default)]
    #[schema(required = true)]
    pub send: u32,
    /// The number of provider calls within the current send.
    #[serde(default)]
    #[schema(required = true)]
    pub attempts: u32,
    #[serde(default)]
    #[schema(required = true)]
    pub provider: String,
    /// The digest that this delivery was merged into, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub folded_into: Option<String>,
    /// For a waiting delivery, when it is next attempted. If it waits for a cap or quiet hours, this assumes that the
    /// configuration does not change.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub due_at: Option<String>,
    #[serde(default)]
    #[schema(format = DateTime, required = true)]
    pub expires_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub ended_at: Option<String>,
    /// When the email's images were first loaded, possibly by a proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub opened_at: Option<String>,
    /// When a link in the email was first clicked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub clicked_at: Option<String>,
    /// When the recipient first opted out through this email.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub unsubscribed_at: Option<String>,
    /// The provider's id for the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub provider_ref: Option<String>,
    /// For email: the part before the `@` in the current send's Message-ID. Present when a whole notification is read,
    /// exported or archived.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub message_key: Option<String>,
    /// The delivery's events, in order. Omitted in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub timeline: Option<Vec<TimelineEntryView>>,
    /// The number of entries omitted from the middle of a long timeline.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub timeline_left_out: Option<u32>,
}

page!(
    /// One page of notifications, newest first.
    NotificationList = Page<NotificationView>
);

/// The result for one item of a batch.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = BatchResult)]
pub struct BatchResultView {
    /// The item's key as sent; empty if it had none.
    pub key: String,
    /// The HTTP status that this item would have received as a single request.
    pub status: u16,
    pub replayed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub notification: Option<Taken>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub problem: Option<crate::problem::ProblemBody>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BatchResults {
    /// One result per item, in request order.
    pub data: Vec<BatchResultView>,
}

/// An accepted notification: as it was when accepted, or its tombstone if the full record has been deleted.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum Taken {
    Receipt(AcceptedNotification),
    Remembered(belfry_accept::response::Remembered),
}

/// The result of a cancellation.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Cancellation {
    pub notification: NotificationView,
    /// Deliveries that were cancelled and will not be sent.
    pub cancelled: Vec<String>,
    /// Deliveries that are being sent at this moment; no further attempt follows.
    pub in_flight: Vec<String>,
    /// Deliveries that had already ended.
    pub ended: Vec<String>,
    /// Of `ended`, the failed, parked and expired deliveries. No redrive will send them.
    pub dead_letters: Vec<String>,
}

/// Whether a view includes timelines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DetailLevel {
    Summary,
    Full,
}

/// Current conditions (a restore hold, pauses, open circuits, rate limits) that explain why a delivery is waiting when
/// its own record does not.
#[derive(Clone, Debug)]
pub struct WaitContext {
    /// When the store was restored, if deliveries are currently on hold because of that restore.
    pub restored_at: Option<UnixMs>,
    /// This node's open circuits.
    pub circuits: Vec<OpenCircuit>,
    /// The pauses known to this node.
    pub pauses: ActivePauses,
    /// The current send rate limit of each provider that has one.
    pub rate_limits: BTreeMap<String, EffectivePace>,
    pub now: UnixMs,
}

impl WaitContext {
    fn describe_status(&self, delivery: &Delivery, notification: Option<&Notification>) -> String {
        if let Some(restored_at) = self.restored_at.filter(|_| delivery.is_on_hold(self.restored_at)) {
            return delivery.explain_on_hold(&rfc3339(restored_at));
        }
        if let Some(PauseRecord { pause, reason, .. }) =
            self.pauses.oldest_pause_holding(delivery, notification, self.now)
        {
            let until = pause.until.map(rfc3339);
            return delivery.explain_paused(
                &describe_pause_target(&pause.target, true),
                &rfc3339(pause.since),
                (until.as_deref(), reason.as_deref()),
            );
        }
        let is_provider_circuit =
            |circuit: &&OpenCircuit| circuit.provider == delivery.lane.provider && circuit.service.is_none();
        let circuit = self.circuits.iter().find(is_provider_circuit);
        circuit
            .and_then(|circuit| delivery.explain_circuit_open(circuit.reason, &rfc3339(circuit.since), self.now))
            .or_else(|| self.rate_limit_reason(delivery))
            .unwrap_or_else(|| delivery.explain_state())
    }

    fn rate_limit_reason(&self, delivery: &Delivery) -> Option<String> {
        let EffectivePace { pace, warm_up_day } = self.rate_limits.get(&delivery.lane.provider)?;
        let rate_text = format!("{} per {}", plural(pace.rate(), "call", "calls"), ConfigDuration(pace.per()));
        delivery.explain_rate_limited(&rate_text, *warm_up_day, self.now)
    }
}

impl NotificationView {
    /// Builds the view. `context` supplies the current conditions that each delivery's `reason` text may mention.
    #[must_use]
    pub fn new(record: &NotificationRecord, detail: DetailLevel, context: &WaitContext) -> Self {
        let notification = &record.notification;
        let digest_ids: BTreeSet<_> = record.deliveries.iter().filter_map(Delivery::merged_into).collect();
        Self {
            id: notification.id.to_string(),
            class: notification.class.clone(),
            state: record.state().name().into(),
            display_state: display_state(record.state(), !digest_ids.is_empty())
                .or_else(|| record.partial_success().map(|state| state.to_string())),
            in_digests: digest_ids.iter().map(ToString::to_string).collect(),
            created_at: rfc3339(notification.created_at),
            remembered_until: rfc3339(notification.dedup_until),
            expires_at: rfc3339(notification.expires_at),
            send_at: notification.send_at.map(rfc3339),
            template: notification.template.as_ref().map(|template| TemplateView {
                name: template.name.clone(),
                version: template.version.clone(),
                locale: template.locale.clone(),
            }),
            scope: notification.scope.clone(),
            reference: notification.reference.clone(),
            brand: notification.brand.clone(),
            category: notification.category.clone(),
            workflow: notification.workflow.as_deref().map(SendingStep::from),
            group: notification.group.clone(),
            collapse: notification.collapse.as_ref().map(|collapse| Collapse::requested_key(&collapse.key).to_owned()),
            version: notification.collapse.as_ref().and_then(|collapse| collapse.version),
            traceparent: notification.traceparent.clone(),
            metadata: notification.metadata.clone().and_then(|text| RawValue::from_string(text).ok()),
            recipient: notification.recipient.clone(),
            digest: notification.digest_key.clone(),
            gathered: notification.digest_items.iter().map(ToString::to_string).collect(),
            asked_by: notification.requested_by.clone(),
            event_id: notification.event_id.clone(),
            repeats: record.duplicate_count,
            left_out: notification.skipped_devices.iter().map(LeftOutView::new).collect(),
            skipped_channels: notification
                .skipped_channels
                .iter()
                .map(|(channel, reason)| (channel.clone(), reason.to_string()))
                .collect(),
            deliveries: record
                .deliveries
                .iter()
                .map(|delivery| DeliveryView::with_notification(delivery, Some(notification), detail, context))
                .collect(),
        }
    }
}

impl LeftOutView {
    fn new(skipped: &SkippedDevice) -> Self {
        Self {
            device: skipped.device_id.clone(),
            kind: skipped.channel.name().into(),
            why: skipped.reason.name().into(),
            since: rfc3339(skipped.since),
        }
    }
}

impl DeliveryDeviceView {
    fn from_delivery(delivery: &Delivery) -> Option<Self> {
        let id = delivery.stored_device_id().map(str::to_owned);
        let (app, environment) =
            delivery.device.clone().map(|device| (device.app, device.environment)).unwrap_or_default();
        (id.is_some() || delivery.device.is_some()).then_some(Self { id, app, environment })
    }
}

fn display_state(state: StateName, is_merged: bool) -> Option<String> {
    (is_merged && state == StateName::Cancelled).then(|| "in_digest".into())
}

/// Returns the next attempt time to display. For a deferred delivery this is the end of the deferral (a cap or quiet
/// hours), although a worker rechecks the delivery before then.
fn displayed_due_at(delivery: &Delivery) -> Option<UnixMs> {
    match delivery.state {
        State::Deferred { until, .. } => Some(until),
        _ => delivery.state.is_waiting().then_some(delivery.due_at),
    }
}

impl DeliveryView {
    /// Builds the view; the parameters are as for [`NotificationView::new`].
    #[must_use]
    pub fn new(delivery: &Delivery, detail: DetailLevel, context: &WaitContext) -> Self {
        Self::with_notification(delivery, None, detail, context)
    }

    fn with_notification(
        delivery: &Delivery,
        notification: Option<&Notification>,
        detail: DetailLevel,
        context: &WaitContext,
    ) -> Self {
        let include_timeline = detail == DetailLevel::Full;
        Self {
            id: delivery.id.to_string(),
            notification: delivery.notification.to_string(),
            channel: delivery.channel.name().into(),
            slot: delivery.slot.clone(),
            address: delivery.address_mask.clone(),
            matches: None,
            device: DeliveryDeviceView::from_delivery(delivery),
            state: delivery.state.name().to_string(),
            display_state: display_state(delivery.state.name(), delivery.merged_into().is_some()),
            reason: context.describe_status(delivery, notification),
            ended: delivery.has_ended(),
            may_have_arrived: delivery.may_have_arrived(),
            send: delivery.send,
            attempts: delivery.attempts,
            provider: delivery.lane.provider.clone(),
            folded_into: delivery.merged_into().map(|digest| digest.to_string()),
            due_at: displayed_due_at(delivery).map(rfc3339),
            expires_at: rfc3339(delivery.expires_at),
            ended_at: delivery.ended_at.map(rfc3339),
            opened_at: delivery.opened_at.map(rfc3339),
            clicked_at: delivery.clicked_at.map(rfc3339),
            unsubscribed_at: delivery.unsubscribed_at.map(rfc3339),
            provider_ref: delivery.provider_ref.clone(),
            message_key: notification
                .filter(|_| include_timeline && delivery.channel == ChannelKind::Email)
                .map(|notification| notification.message_key(delivery.send).to_string()),
            timeline: include_timeline.then(|| delivery.timeline.entries.iter().map(TimelineEntryView::new).collect()),
            timeline_left_out: (include_timeline && delivery.timeline.dropped_count > 0)
                .then_some(delivery.timeline.dropped_count),
        }
    }
}

impl WarningHeaders {
    /// Collects the warnings about accepted notifications.
    pub fn of<'a>(notifications: impl IntoIterator<Item = &'a Taken>) -> Self {
        let mut warnings = Warnings::default();
        for notification in notifications {
            if let Taken::Receipt(receipt) = notification {
                warnings.merge(receipt.warnings.clone());
            }
        }
        Self(warnings)
    }
}

/// The workflow step that created a notification.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SendingStep {
    /// The workflow's name, or `@topic` for a topic notification.
    pub name: String,
    /// The id of the run.
    pub run: String,
    pub step: String,
    /// The step's channels that got no delivery, each with its reason: `no_address`, `no_provider`, `too_large`,
    /// `render_failed` or `unsupported` (by the provider).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false)]
    pub skipped_channels: BTreeMap<String, String>,
}

impl From<&WorkflowOrigin> for SendingStep {
    fn from(origin: &WorkflowOrigin) -> Self {
        let skipped = origin.skipped_channels.iter().map(|(channel, reason)| (channel.clone(), reason.to_string()));
        Self {
            name: origin.name.clone(),
            run: origin.run.to_string(),
            step: origin.step.clone(),
            skipped_channels: skipped.collect(),
        }
    }
}
