//! Formats what happened to a delivery or a connection as a CloudEvent. Only a reply has an address and content.

use belfry_core::generation::environment_name;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::events::OutboundEvent;
use belfry_core::ports::journal::{JournalEntry, SinkEventKind};
use belfry_core::slack::connections::Revocation;
use belfry_domain::Delivery;
use belfry_domain::notification::Notification;
use belfry_domain::timeline::{ReceiptKind, TimelineEntry, TimelineEvent};

use super::envelope::Envelope;
use super::payloads::{
    CONNECTION_EVENT_TYPE, ConnectionEventData, DELIVERY_EVENT_PREFIX, DeliveryEventData, NotificationLabels,
    REPLY_EVENT_TYPE, ReplyEventData, raw_json,
};
use crate::replies::PublishableReply;

/// Builds the event for `change`. `delivery` is the current state, which may be newer than the change.
pub(super) fn to_cloud_event(change: &JournalEntry, delivery: &Delivery, notification: &Notification) -> OutboundEvent {
    let state = change.state.name();
    // The id includes the state, since a store that has lost writes may reuse a revision number.
    let id = format!("{}-{}-{state}", change.delivery, change.rev);
    delivery_event(id, state, change, delivery, notification)
}

/// Builds the event for an entry of the receipt journal for `kind`. Returns `None` for a receipt of another kind, and
/// for the state changes that an earlier release wrote to every journal.
pub(super) fn to_receipt_event(
    kind: SinkEventKind,
    change: &JournalEntry,
    delivery: &Delivery,
    notification: &Notification,
) -> Option<OutboundEvent> {
    let at = change.at?;
    let seen_receipt = TimelineEntry { at, event: TimelineEvent::Receipt { kind: ReceiptKind::Seen } };
    let name = match kind {
        SinkEventKind::Seen if delivery.timeline.entries.contains(&seen_receipt) => "seen",
        SinkEventKind::Opened if delivery.opened_at == Some(at) => "opened",
        SinkEventKind::Clicked if delivery.clicked_at == Some(at) => "clicked",
        _ => return None,
    };
    let id = format!("{}-{}-{name}", change.delivery, at.0);
    Some(delivery_event(id, name, change, delivery, notification))
}

/// Builds an event whose type ends in `name`.
fn delivery_event(
    id: String,
    name: &str,
    change: &JournalEntry,
    delivery: &Delivery,
    notification: &Notification,
) -> OutboundEvent {
    let at = change.at.unwrap_or(delivery.created_at);
    let envelope = Envelope::new(id, format!("{DELIVERY_EVENT_PREFIX}{name}"), event_source(notification), at)
        .about(notification.id.to_string(), notification.traceparent.clone());
    let mut data = DeliveryEventData {
        notification: notification.id.to_string(),
        delivery: change.delivery.to_string(),
        revision: change.rev,
        state: change.state.name(),
        reason: (delivery.state.name() == change.state).then(|| delivery.explain_state()),
        channel: delivery.channel.name(),
        class: &notification.class,
        labels: NotificationLabels::of(notification),
    };
    let event = envelope.to_event(&data);
    let has_callers_json = data.labels.metadata.take().is_some();
    OutboundEvent { fallback_body: has_callers_json.then(|| envelope.body(&data)), ..event }
}

pub(super) fn to_revocation_event(owner: &Owner, revocation: &Revocation) -> OutboundEvent {
    let Revocation { id, brand, team_id, at } = revocation;
    let source = format!("/belfry/{}/{}", owner.tenant, owner.environment);
    Envelope::new(id.to_string(), CONNECTION_EVENT_TYPE, source, *at)
        .about(brand.clone(), None)
        .to_event(&ConnectionEventData { connection: "slack", brand, team_id })
}

pub(super) fn to_reply_event(publishable: &PublishableReply) -> OutboundEvent {
    let PublishableReply { reply, delivery, record, trigger, is_late } = publishable;
    let last_sent = &record.notification;
    let envelope = Envelope::new(reply.public_id(), REPLY_EVENT_TYPE, event_source(last_sent), reply.received_at);
    let labels = NotificationLabels::of(last_sent);
    let without_message = ReplyEventData {
        channel: reply.channel.name(),
        from: reply.from.as_deref(),
        to: &reply.to,
        text: &reply.text,
        button: reply.button.as_deref(),
        keyword: reply.keyword.as_deref(),
        notification: None,
        delivery: None,
        class: None,
        trigger: None,
        trigger_data: None,
        labels: NotificationLabels {
            recipient: labels.recipient,
            brand: labels.brand,
            ..NotificationLabels::default()
        },
    };
    if *is_late {
        // The event has no subject, but this key keeps the person's replies in one Kafka partition.
        return OutboundEvent { subject: last_sent.id.to_string(), ..envelope.to_event(&without_message) };
    }
    let envelope = envelope.about(last_sent.id.to_string(), last_sent.traceparent.clone());
    let mut data = ReplyEventData {
        notification: Some(last_sent.id.to_string()),
        delivery: Some(delivery.to_string()),
        class: Some(&last_sent.class),
        trigger: trigger.as_ref().map(|trigger| trigger.id.to_string()),
        trigger_data: trigger.as_ref().and_then(|trigger| raw_json(&trigger.data)),
        labels,
        ..without_message
    };
    let event = envelope.to_event(&data);
    let has_callers_json = data.labels.metadata.take().or(data.trigger_data.take()).is_some();
    OutboundEvent { fallback_body: has_callers_json.then(|| envelope.body(&data)), ..event }
}

fn event_source(notification: &Notification) -> String {
    format!("/belfry/{}/{}", notification.tenant, environment_name(&notification.environment))
}
