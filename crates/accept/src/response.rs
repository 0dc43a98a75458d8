//! Responses to a submitted intent. The first response is a pure function of the record, so every duplicate gets the
//! same bytes while the record exists.

use std::borrow::Cow;
use std::collections::BTreeMap;

use belfry_domain::delivery::{DeferReason, NewDelivery};
use belfry_domain::notification::{NotificationRecord, SkippedChannels, Tombstone, least_finished_state};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Delivery, Notification, NotificationId, Reason, State};
use belfry_request::instant::rfc3339;
use belfry_request::warnings::Warnings;
use serde::Serialize;
use utoipa::ToSchema;

use super::refusal::Refusal;

/// The outcome of one request.
#[derive(Clone, Debug)]
pub enum AcceptOutcome {
    /// The intent is new and has been stored durably.
    Created(AcceptedNotification),
    /// A duplicate, with the original response.
    Replayed(AcceptedNotification),
    /// A duplicate whose record has been replaced with a tombstone.
    Remembered(Remembered),
    /// The key (or `unique`, as indicated by `hop`) was already used with a different request. `pointers` is empty if
    /// the differing fields are no longer known.
    Mismatch {
        id: NotificationId,
        hop: EntryPoint,
        pointers: Vec<String>,
    },
    Refused(Refusal),
}

/// The notification as it was when it was accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = Receipt)]
pub struct AcceptedNotification {
    #[schema(pattern = "^ntf_[0-9a-f]{24}$", examples("ntf_a442d9c1608d0723a015e185"))]
    pub id: String,
    pub class: String,
    /// `scheduled`, `queued`, `deferred` while it is being batched into a digest or a later channel is waiting, or
    /// `suppressed` if none of its deliveries may be sent.
    pub state: &'static str,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// Duplicate requests are recognized until this time.
    #[schema(format = DateTime)]
    pub remembered_until: String,
    pub deliveries: Vec<ReceiptDelivery>,
    /// The channels that were left out, each with its reason: `no_address` (with `partial`), `no_provider` or
    /// `unsupported`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false, value_type = BTreeMap<String, String>)]
    pub skipped_channels: SkippedChannels,
    /// Sent as headers, and not stored for duplicates.
    #[serde(skip)]
    pub warnings: Warnings,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct ReceiptDelivery {
    #[schema(pattern = "^dlv_[0-9a-f]{24}$", examples("dlv_a442935c72d410964c9d5c2b"))]
    pub id: String,
    pub channel: &'static str,
    pub state: &'static str,
    /// A one-sentence, human-readable explanation of the state.
    pub reason: String,
}

/// What remains of a notification after its record has been deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Remembered {
    #[schema(pattern = "^ntf_[0-9a-f]{24}$")]
    pub id: String,
    /// The notification's final state.
    pub state: String,
    #[schema(format = DateTime)]
    pub remembered_until: String,
}

impl AcceptedNotification {
    /// Builds the response as of accept time, regardless of what has happened to the deliveries since, so that every
    /// duplicate gets the same response.
    #[must_use]
    pub fn new(notification: &Notification, deliveries: &[Delivery]) -> Self {
        let deliveries: Vec<_> =
            deliveries.iter().map(|delivery| delivery_at_accept_time(notification, delivery)).collect();
        Self {
            id: notification.id.to_string(),
            class: notification.class.clone(),
            state: least_finished_state(deliveries.iter().map(|delivery| delivery.state.name())).name(),
            created_at: rfc3339(notification.created_at),
            remembered_until: rfc3339(notification.dedup_until),
            skipped_channels: notification.skipped_channels.clone(),
            warnings: Warnings::default(),
            deliveries: deliveries
                .iter()
                .map(|delivery| ReceiptDelivery {
                    id: delivery.id.to_string(),
                    channel: delivery.channel.name(),
                    state: delivery.state.name().name(),
                    reason: delivery.explain_state(),
                })
                .collect(),
        }
    }

    /// Rebuilds the original response from the current record.
    #[must_use]
    pub fn from_record(record: &NotificationRecord) -> Self {
        Self::new(&record.notification, &record.deliveries)
    }
}

/// Reconstructs the delivery in the state that it had when the notification was accepted.
fn delivery_at_accept_time<'a>(notification: &Notification, delivery: &'a Delivery) -> Cow<'a, Delivery> {
    if delivery.rev == 0 && delivery.state == State::Queued && delivery.digest_membership.is_none() {
        return Cow::Borrowed(delivery);
    }
    let initial_delivery = Delivery::new(NewDelivery {
        notification: notification.id,
        channel: delivery.channel,
        slot: delivery.slot.clone(),
        class: delivery.class.clone(),
        lane: delivery.lane.clone(),
        tenant: delivery.tenant.clone(),
        via: notification.entry_point,
        created_at: notification.created_at,
        send_at: notification.send_at,
        expires_at: notification.expires_at,
        lease: delivery.lease,
        content_hash: delivery.content_hash.clone(),
        address_mask: delivery.address_mask.clone(),
        address_hash: delivery.address_hash.clone(),
        device: delivery.device.clone(),
    })
    .with_stage(delivery.escalation_stage);
    Cow::Owned(match (delivery.suppressed_at_accept, delivery.digest_membership) {
        (Some(code), _) => {
            Delivery { state: State::Suppressed, last_reason: Some(Reason::new(code)), ..initial_delivery }
        }
        (None, Some(membership)) => {
            let state = State::Deferred { until: membership.slot.ends_at, reason: DeferReason::Gathering };
            Delivery { state, ..initial_delivery }
        }
        (None, None) => initial_delivery,
    })
}

impl From<&Tombstone> for Remembered {
    fn from(tombstone: &Tombstone) -> Self {
        Self {
            id: tombstone.id.to_string(),
            state: tombstone.state.to_string(),
            remembered_until: rfc3339(tombstone.dedup_until),
        }
    }
}
