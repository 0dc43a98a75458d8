//! Planning: turns a validated request into the record that the accept path stores. Pure functions, without I/O.

use std::time::Duration;

use belfry_core::crypto::secret::Secret;
use belfry_core::message::hash_with_settings;
use belfry_core::policy::Policy;
use belfry_core::policy::routing::{RouteSubject, capable_substitute};
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_core::store_rules::collapse::collapse_groups_of;
use belfry_domain::delivery::NewDelivery;
use belfry_domain::device::DeviceApp;
use belfry_domain::escalation::EscalationStage;
use belfry_domain::message_id::MessageIdVersion;
use belfry_domain::notification::Fingerprint;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, Delivery, Lane, Notification, NotificationId, UnixMs};
use belfry_request::address;
use belfry_request::caller::Caller;

use super::address_slot::device_scope;
use super::submission::Submission;

/// How long a call may take to reach the phone if the request has no `expires_at`. Later, the caller has hung up.
const CALL_EXPIRY: Duration = Duration::from_secs(20);

/// Request metadata: the idempotency key, entry point and trace context.
#[derive(Clone, Debug)]
pub struct Arrival {
    /// The Idempotency-Key, or the batch item's `key`.
    pub key: String,
    /// The entry point through which the request arrived.
    pub via: EntryPoint,
    pub traceparent: Option<String>,
}

/// Returns an error message if the idempotency key is invalid.
#[must_use]
pub fn idempotency_key_error(key: &str) -> Option<&'static str> {
    let is_valid = (1..=255).contains(&key.len()) && key.bytes().all(|byte| byte.is_ascii_graphic());
    (!is_valid).then_some("must have 1 to 255 visible ASCII characters")
}

/// Returns the text if it is a valid W3C Trace Context `traceparent`.
#[must_use]
pub fn parse_traceparent(text: &str) -> Option<String> {
    let parts: Vec<&str> = text.split('-').collect();
    let [version, trace_id, span_id, flags] = parts[..] else { return None };
    let is_hex = |part: &str, digit_count: usize| {
        part.len() == digit_count && part.bytes().all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte))
    };
    let is_zero = |part: &str| part.bytes().all(|byte| byte == b'0');
    let is_valid =
        is_hex(version, 2) && version != "ff" && is_hex(trace_id, 32) && is_hex(span_id, 16) && is_hex(flags, 2);
    (is_valid && !is_zero(trace_id) && !is_zero(span_id)).then(|| text.to_owned())
}

/// What planning needs besides the request.
#[derive(Clone, Copy)]
pub struct PlanContext<'a> {
    pub policy: &'a Policy,
    pub secret: &'a Secret,
    pub caller: &'a Caller,
    pub now: UnixMs,
}

/// Derives the notification id from the business key, `(class, unique)`, if there is one, else from the idempotency
/// key.
#[must_use]
pub fn derive_notification_id(caller: &Caller, key: &str, business_key: Option<(&str, &str)>) -> NotificationId {
    match business_key {
        Some((class, unique)) => NotificationId::from_unique_key(&caller.tenant, &caller.environment, class, unique),
        None => NotificationId::from_idempotency_key(&caller.tenant, &caller.environment, &caller.namespace, key),
    }
}

/// Builds the notification and its deliveries for `submission`, under `id`.
#[must_use]
pub fn plan(
    submission: Submission<'_>,
    id: NotificationId,
    arrival: &Arrival,
    fingerprint: Fingerprint,
    context: PlanContext<'_>,
) -> PlannedNotification {
    let deliveries = plan_deliveries(&submission, id, arrival.via, context);
    plan_notification(submission, deliveries, id, arrival, fingerprint, context)
}

pub(super) fn plan_notification(
    mut submission: Submission<'_>,
    deliveries: Vec<Delivery>,
    id: NotificationId,
    arrival: &Arrival,
    fingerprint: Fingerprint,
    context: PlanContext<'_>,
) -> PlannedNotification {
    let PlanContext { secret, caller, now, .. } = context;
    let class = submission.class;
    let last_expiry = deliveries.iter().map(|delivery| delivery.expires_at).max();
    let expires_at = last_expiry.unwrap_or_else(|| submission.effective_expiry(now));
    let requested_expires_at = submission.extension_limit(now);
    let message_id_version = message_id_version(&submission);
    let recipient = submission.inputs.to.recipient.clone();
    if let Some(people) = &mut submission.inputs.people {
        people.conceal_actors();
    }
    submission.inputs.to.conceal_urls();
    let has_attachments =
        submission.inputs.source.inline_content().is_some_and(|inline| !inline.attachments.is_empty());
    let attachments = if has_attachments { submission.inputs.detach_contents(&caller.owner()) } else { Vec::new() };
    let mut planned = PlannedNotification {
        attachments,
        entry_point: arrival.via,
        recipient_hash: recipient.as_deref().map(|name| address::recipient_hash(secret, &caller.owner(), name)),
        deliveries,
        collapse_groups: Vec::new(),
        inputs: serialize_inputs(&submission),
        notification: Notification {
            id,
            tenant: caller.tenant.clone(),
            environment: caller.environment.clone(),
            class: class.name.clone(),
            created_at: now,
            dedup_until: now.plus(class.dedup_window),
            entry_point: arrival.via,
            template: submission.inputs.source.template_ref().cloned(),
            scope: submission.scope,
            reference: submission.reference,
            group: submission.group,
            collapse: submission.collapse,
            send_at: submission.send_at,
            expires_at,
            traceparent: arrival.traceparent.clone(),
            metadata: submission.metadata,
            fingerprint,
            keep_content_ms: u64::try_from(class.content_retention.as_millis()).unwrap_or(u64::MAX),
            recipient,
            skipped_devices: submission.skipped_devices,
            digest_key: submission.digest,
            digest_items: Vec::new(),
            requested_by: Some(caller.key_id.clone()).filter(|key| !key.is_empty()),
            event_id: None,
            workflow: None,
            message_id_version,
            brand: submission.inputs.brand.map(|brand| brand.id),
            category: submission.category,
            requested_expires_at,
            provider_test: None,
            marks_origin: false,
            skipped_channels: submission.skipped_channels,
        },
    };
    planned.collapse_groups =
        collapse_groups_of(&planned.notification, &planned.deliveries, |parts| secret.hash(parts));
    planned
}

/// Chooses how Message-IDs are derived. A notification without email gets the default, which takes no space in a store.
fn message_id_version(submission: &Submission<'_>) -> MessageIdVersion {
    let has_email = submission.slots.iter().any(|slot| slot.channel == ChannelKind::Email);
    if !has_email {
        MessageIdVersion::V1
    } else if submission.inputs.code.is_some() {
        MessageIdVersion::V2LoginCode
    } else {
        MessageIdVersion::V2
    }
}

pub(super) fn plan_deliveries(
    submission: &Submission<'_>,
    id: NotificationId,
    via: EntryPoint,
    context: PlanContext<'_>,
) -> Vec<Delivery> {
    let PlanContext { policy, caller, now, .. } = context;
    let (class, expires_at) = (submission.class, submission.effective_expiry(now));
    let brand = submission.inputs.brand.as_ref().map(|brand| brand.id.as_str());
    let route_subject = RouteSubject { class: &class.name, tenant: &caller.tenant, brand };
    let slots = submission.slots.iter().zip(&submission.content_hashes);
    let deliveries = slots.map(|(slot, content_hash)| {
        let device = submission.inputs.to.device(&slot.name).map(device_scope).unwrap_or_default();
        let destination = (slot.address.0.as_str(), device);
        let provider = policy.select_provider(slot.channel, &caller.environment, destination, route_subject, id);
        let capable = submission.capable_routes.iter().find(|(channel, _)| *channel == slot.channel);
        let provider = capable.and_then(|(_, routes)| capable_substitute(routes, provider, id)).unwrap_or(provider);
        let mut delivery = Delivery::new(NewDelivery {
            notification: id,
            channel: slot.channel,
            slot: slot.name.clone(),
            class: class.name.clone(),
            lane: Lane::new(provider, class.priority),
            tenant: caller.tenant.clone(),
            via,
            created_at: now,
            send_at: submission.send_at,
            expires_at: submission.call_expiry(slot.channel, now).unwrap_or(expires_at),
            lease: class.lease,
            content_hash: hash_with_settings(content_hash, policy.settings_fingerprint(provider)),
            address_mask: address::mask(slot.channel, &slot.address),
            address_hash: slot.hash(context.secret),
            device: DeviceApp::from_parts(device.app, device.environment),
        });
        if submission.profile_channels.contains(&slot.channel) && !delivery.is_cc_or_bcc() {
            delivery.profile_read_at = Some(now);
        }
        delivery.with_stage(submission.escalation_stage(slot.channel))
    });
    deliveries.collect()
}

impl Submission<'_> {
    fn escalation_stage(&self, channel: ChannelKind) -> Option<EscalationStage> {
        self.escalation.as_ref()?.stage_for(channel, self.slots.first()?.channel)
    }

    fn class_expiry(&self, now: UnixMs) -> UnixMs {
        self.send_at.map_or(now, |at| at.max(now)).plus(self.class.expiry)
    }

    /// Returns the default expiry of a call on this channel. A later escalation stage has none, because its start is not
    /// known yet.
    fn call_expiry(&self, channel: ChannelKind, now: UnixMs) -> Option<UnixMs> {
        let applies = self.call_channels.contains(&channel)
            && self.expires_at.is_none()
            && self.escalation_stage(channel).is_none();
        applies.then(|| self.send_at.map_or(now, |at| at.max(now)).plus(CALL_EXPIRY.min(self.class.expiry)))
    }

    /// Returns the time past which quiet hours and a redrive must not move the expiry, if the expiry does not show it.
    fn extension_limit(&self, now: UnixMs) -> Option<UnixMs> {
        // A login code's expiry is never extended.
        let requested = self.expires_at.filter(|at| self.inputs.code.is_none() && *at >= self.class_expiry(now));
        requested.or_else(|| self.call_channels.iter().find_map(|channel| self.call_expiry(*channel, now)))
    }

    /// Returns the earlier of the class's expiry and the requested one.
    fn effective_expiry(&self, now: UnixMs) -> UnixMs {
        let class_expiry = self.class_expiry(now);
        self.expires_at.map_or(class_expiry, |requested| requested.min(class_expiry))
    }
}

#[expect(clippy::expect_used, reason = "serializing plain data and parsed JSON cannot fail")]
fn serialize_inputs(submission: &Submission<'_>) -> String {
    let mut json = Vec::with_capacity(1024);
    serde_json::to_writer(&mut json, &submission.inputs).expect("render inputs serialize to JSON");
    String::from_utf8(json).expect("JSON is UTF-8")
}
