//! The one decision whether a message may be sent. An attempt asks when it starts and again after every long wait. The
//! expiry scan asks too, because an expired required message raises a critical alert, so one that nobody wants any more
//! must end for that reason instead.

use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::admission::{AdmissionContext, AdmissionVerdict, check_admission, max_expiry};
use belfry_domain::delivery::{DeferReason, ParkReason, StopRequest};
use belfry_domain::device::DeviceStatus;
use belfry_domain::subject::CallSubject;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{Class, Delivery, DeliveryEvent, Notification, Reason, ReasonCode};

use crate::consent::BatchConsent;
use crate::{EngineState, collapse, removals};

/// A delivery with what was read with it, whether or not it is claimed.
#[derive(Clone, Copy)]
pub(super) struct AdmissionInput<'a> {
    pub delivery: &'a Delivery,
    pub notification: &'a Notification,
    pub inputs: Option<&'a str>,
    /// The newest version in the delivery's own collapse group, if it has been read.
    pub newest_version: Option<i64>,
    /// Whether the store may lack writes that concern the delivery.
    pub may_be_outdated: bool,
}

impl<'a> From<&'a Claim> for AdmissionInput<'a> {
    fn from(Claim { delivery, notification, inputs, newest_version, may_be_outdated, .. }: &'a Claim) -> Self {
        let inputs = inputs.as_deref();
        Self { delivery, notification, inputs, newest_version: *newest_version, may_be_outdated: *may_be_outdated }
    }
}

/// Returns the event to record instead of a call, or `None` if the message may be sent now.
///
/// # Errors
/// Something that the decision needs cannot be read. A corrupt record does not keep a delivery from expiring.
pub(super) async fn decide(
    engine: &EngineState,
    candidate: AdmissionInput<'_>,
    class: &Class,
    consents: &BatchConsent,
) -> Result<Option<DeliveryEvent>, StoreError> {
    let AdmissionInput { delivery, notification, .. } = candidate;
    let expiry_event = || {
        if delivery.parks_on_expiry(notification, class) {
            DeliveryEvent::Parked(ParkReason::EndpointFailing)
        } else {
            DeliveryEvent::Admitted(AdmissionVerdict::Expire)
        }
    };
    let has_expired = || engine.deps.clock.now() >= delivery.expires_at;
    match find_refusal(engine, candidate, class, consents).await {
        Ok(Some(DeliveryEvent::Admitted(AdmissionVerdict::Expire))) => Ok(Some(expiry_event())),
        Ok(Some(DeliveryEvent::AddressChanged(_))) if has_expired() => Ok(Some(expiry_event())),
        Err(error) if has_expired() && !matches!(error, StoreError::Unavailable(_)) => Ok(Some(expiry_event())),
        decision => decision,
    }
}

async fn find_refusal(
    engine: &EngineState,
    candidate: AdmissionInput<'_>,
    class: &Class,
    consents: &BatchConsent,
) -> Result<Option<DeliveryEvent>, StoreError> {
    let AdmissionInput { delivery, notification, .. } = candidate;
    let verdict = check_consent(engine, candidate, class, consents).map_err(Clone::clone)?;
    let is_address_suppressed = matches!(&verdict, AdmissionVerdict::Suppress(reason)
        if SuppressionKind::ALL.iter().any(|kind| kind.reason_code() == reason.code));
    match verdict {
        AdmissionVerdict::Call if candidate.may_be_outdated => {
            return Ok(Some(engine.defer_with_backoff(delivery, Duration::ZERO, DeferReason::Retry)));
        }
        // A digest item is never sent itself. The checks below apply to its digest.
        AdmissionVerdict::Call if delivery.pending_digest().is_some() => return Ok(None),
        AdmissionVerdict::Call | AdmissionVerdict::Expire => {}
        _ if is_address_suppressed => {}
        verdict => return Ok(Some(DeliveryEvent::Admitted(verdict))),
    }
    if collapse::own_version(notification).is_some()
        && let Some(by_version) = Box::pin(collapse::find_newer_version(&engine.deps, notification, delivery)).await?
    {
        return Ok(Some(DeliveryEvent::Admitted(AdmissionVerdict::Stop(StopRequest::Supersede { by_version }))));
    }
    let removal = match consents.removals(delivery.id)? {
        None if !removals::lacks_address(delivery) && !removals::is_fallback_code(engine, candidate) => None,
        removals => Box::pin(removals::check(engine, candidate, removals.unwrap_or(&<_>::default()))).await?,
    };
    Ok(match (removal, verdict) {
        // A suppression of the old address does not stop a message that follows the profile.
        (Some(event), _) if !is_address_suppressed || matches!(event, DeliveryEvent::AddressChanged(_)) => Some(event),
        (_, AdmissionVerdict::Call) => None,
        (_, AdmissionVerdict::Expire) if Box::pin(has_logged_out(engine, candidate)).await? => {
            Some(DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(ReasonCode::DeviceRemoved))))
        }
        (_, verdict) => Some(DeliveryEvent::Admitted(verdict)),
    })
}

/// The part of [`decide`] that reads nothing from the store.
pub(super) fn check_consent<'c>(
    engine: &EngineState,
    AdmissionInput { delivery, notification, inputs, newest_version, .. }: AdmissionInput<'_>,
    class: &Class,
    consents: &'c BatchConsent,
) -> Result<AdmissionVerdict, &'c StoreError> {
    let consent = consents.get(delivery.id)?;
    let policy = engine.policy();
    let rules = policy.admission_rules(&delivery.class);
    let subject = CallSubject::from_delivery(delivery, notification, class);
    // Most messages have no quiet hours, so avoid parsing the inputs unless needed.
    let has_quiet_hours = rules.quiet_hours.is_some() || consent.has_quiet_hours(subject.brand);
    let time_zone = if has_quiet_hours { consents.time_zone(engine, delivery.id, inputs) } else { None };
    let pauses = engine.current_pauses();
    let context = AdmissionContext {
        subject,
        rules,
        is_blocked: consent.is_blocked,
        suppressions: &consent.suppressions,
        preferences: &consent.preferences,
        holders: &consent.holders,
        tenant_defaults: consent.defaults.for_kind(subject.kind()),
        max_expiry: max_expiry(notification, class),
        time_zone: time_zone.as_deref(),
        pauses: pauses.rules(),
    };
    let versions = (collapse::own_version(notification), newest_version);
    Ok(check_admission(delivery, versions, &context, engine.deps.clock.now()))
}

/// Whether the delivery is for a stored device, and its recipient has none left on that platform.
async fn has_logged_out(
    engine: &EngineState,
    AdmissionInput { delivery, notification, .. }: AdmissionInput<'_>,
) -> Result<bool, StoreError> {
    let (Some(_), Some(id)) = (delivery.stored_device_id(), &notification.recipient) else { return Ok(false) };
    let recipient = engine.deps.recipients.get_recipient(&Owner::from_notification(notification), id).await?;
    let mut devices = recipient.iter().flat_map(|recipient| &recipient.devices);
    Ok(devices.all(|device| device.kind != delivery.channel || matches!(device.status, DeviceStatus::Dead { .. })))
}
