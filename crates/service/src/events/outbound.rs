//! Formats what happened to a delivery or a connection as a CloudEvent. Only a reply has an address and content.

use belfry_core::generation::environment_name;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::events::{OutboundEvent, STRUCTURED_CONTENT_TYPE};
use belfry_core::ports::journal::{JournalEntry, SinkEventKind};
use belfry_core::slack::connections::Revocation;
use belfry_domain::notification::Notification;
use belfry_domain::timeline::{ReceiptKind, TimelineEntry, TimelineEvent};
use belfry_domain::{Delivery, UnixMs};
use belfry_request::instant::rfc3339;
use serde_json::{Value, json};

use crate::replies::{PublishableReply, Reply};

const REPLY_EVENT_TYPE: &str = "belfry.reply.received";

/// Builds the event for `change`. `delivery` is the current state, which may be newer than the change.
pub(super) fn to_cloud_event(change: &JournalEntry, delivery: &Delivery, notification: &Notification) -> OutboundEvent {
    let state = change.state.name();
    // The id includes the state, since a store that has lost writes may reuse a revision number.
    let id = format!("{}-{}-{state}", change.delivery, change.rev);
    build_event((id, format!("belfry.delivery.{state}")), change, delivery, notification)
}

/// Builds the event for an entry of the receipt journal for `kind`. Returns `None` for a receipt of another kind, and
/// for the state changes that an earlier release writes to every journal.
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
    Some(build_event((id, format!("belfry.delivery.{name}")), change, delivery, notification))
}

pub(super) fn to_revocation_event(owner: &Owner, revocation: Revocation) -> OutboundEvent {
    let Revocation { id, brand, team_id, at } = revocation;
    let id = id.to_string();
    let event_type = "belfry.connection.revoked".to_owned();
    let event = json!({
        "specversion": "1.0", "id": id, "type": event_type, "subject": brand, "datacontenttype": "application/json",
        "source": format!("/belfry/{}/{}", owner.tenant, owner.environment), "time": rfc3339(at),
        "data": {"connection": "slack", "brand": brand, "team_id": team_id},
    });
    let headers = vec![("content-type".into(), STRUCTURED_CONTENT_TYPE.into())];
    OutboundEvent { id, event_type, subject: brand, headers, body: event.to_string(), fallback_body: None }
}

pub(super) fn to_reply_event(publishable: &PublishableReply) -> OutboundEvent {
    let PublishableReply { reply, delivery, record, trigger, is_late } = publishable;
    let mut data = json!({
        "channel": reply.channel.name(), "from": reply.from, "to": reply.to,
        "text": reply.text, "button": reply.button, "keyword": reply.keyword,
    });
    if *is_late {
        return late_reply_event(reply, data, &record.notification);
    }
    data["delivery"] = json!(delivery.to_string());
    data["trigger"] = json!(trigger.as_ref().map(|trigger| trigger.id.to_string()));
    notification_event(
        (reply.public_id(), REPLY_EVENT_TYPE.into()),
        reply.received_at,
        data,
        &record.notification,
        trigger.as_ref().map(|trigger| trigger.data.as_str()),
    )
}

/// Builds a reply's event without a subject. The fields about the answered message are present, but null.
fn late_reply_event(reply: &Reply, mut data: Value, last_sent: &Notification) -> OutboundEvent {
    for name in ["notification", "delivery", "trigger", "class", "template", "reference", "group", "scope", "metadata"]
    {
        data[name] = Value::Null;
    }
    data["recipient"] = json!(last_sent.recipient);
    data["brand"] = json!(last_sent.brand);
    let id = reply.public_id();
    let event = json!({
        "specversion": "1.0", "id": id, "type": REPLY_EVENT_TYPE, "datacontenttype": "application/json",
        "source": event_source(last_sent), "time": rfc3339(reply.received_at), "data": data,
    });
    OutboundEvent {
        id,
        event_type: REPLY_EVENT_TYPE.into(),
        // Keeps the person's replies in one Kafka partition.
        subject: last_sent.id.to_string(),
        headers: vec![("content-type".into(), STRUCTURED_CONTENT_TYPE.into())],
        body: event.to_string(),
        fallback_body: None,
    }
}

fn event_source(notification: &Notification) -> String {
    format!("/belfry/{}/{}", notification.tenant, environment_name(&notification.environment))
}

fn build_event(
    id_and_type: (String, String),
    change: &JournalEntry,
    delivery: &Delivery,
    notification: &Notification,
) -> OutboundEvent {
    let data = json!({
        "delivery": change.delivery.to_string(), "revision": change.rev, "state": change.state.name(),
        "reason": (delivery.state.name() == change.state).then(|| delivery.explain_state()),
        "channel": delivery.channel.name(),
    });
    notification_event(id_and_type, change.at.unwrap_or(delivery.created_at), data, notification, None)
}

/// Builds an event whose data is `data` and what identifies the notification.
fn notification_event(
    (id, event_type): (String, String),
    at: UnixMs,
    mut data: Value,
    notification: &Notification,
    trigger_data: Option<&str>,
) -> OutboundEvent {
    let subject = notification.id.to_string();
    let mut event = json!({
        "specversion": "1.0", "id": id, "type": event_type, "subject": subject, "datacontenttype": "application/json",
        "source": event_source(notification), "time": rfc3339(at),
    });
    let mut headers = vec![("content-type".into(), STRUCTURED_CONTENT_TYPE.into())];
    if let Some(traceparent) = &notification.traceparent {
        event["traceparent"] = json!(traceparent);
        headers.push(("traceparent".into(), traceparent.clone()));
    }
    for (name, value) in [
        ("notification", Some(&subject)),
        ("class", Some(&notification.class)),
        ("template", notification.template.as_ref().map(|template| &template.name)),
        ("recipient", notification.recipient.as_ref()),
        ("brand", notification.brand.as_ref()),
        ("reference", notification.reference.as_ref()),
        ("group", notification.group.as_ref()),
        ("scope", notification.scope.as_ref()),
    ] {
        data[name] = json!(value);
    }
    if let Some(origin) = &notification.workflow {
        data["workflow"] = json!({"name": origin.name, "run": origin.run, "step": origin.step});
    }
    // Concatenate the JSON as text, because parsing it could round the caller's numbers.
    let (data, event) = (data.to_string(), event.to_string());
    let body_with = |metadata: Option<&str>, trigger_data: Option<&str>| {
        let metadata = metadata.unwrap_or("null");
        let trigger_data = trigger_data.map(|json| format!(r#""trigger_data":{json},"#)).unwrap_or_default();
        format!(r#"{{"data":{{"metadata":{metadata},{trigger_data}{},{}"#, &data[1..], &event[1..])
    };
    let metadata = notification.metadata.as_deref();
    OutboundEvent {
        id,
        event_type,
        subject,
        headers,
        body: body_with(metadata, trigger_data),
        fallback_body: metadata.or(trigger_data).map(|_| body_with(None, None)),
    }
}
