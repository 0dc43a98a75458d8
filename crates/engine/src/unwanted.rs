//! Finds out whether a delivery that has reached its expiry would have been sent at all. An expired required message
//! raises a critical alert, so one that nobody wants any more must end for that reason instead.

use belfry_core::policy::consent::{ConsentQuery, ConsentSources, load_consent};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::StopRequest;
use belfry_domain::device::DeviceStatus;
use belfry_domain::subject::CallSubject;
use belfry_domain::{Delivery, DeliveryEvent, Notification, Reason, ReasonCode};

use crate::{EngineState, collapse};

pub(super) enum Unwanted {
    Replaced(StopRequest),
    Suppressed(Reason),
}

/// Returns the event that ends a claimed delivery at its expiry.
pub(super) async fn event_at_expiry(engine: &EngineState, claim: &Claim) -> DeliveryEvent {
    DeliveryEvent::Admitted(match check(engine, &claim.delivery, &claim.notification).await {
        Ok(Some(Unwanted::Replaced(stop_request))) => AdmissionVerdict::Stop(stop_request),
        Ok(Some(Unwanted::Suppressed(reason))) => AdmissionVerdict::Suppress(reason),
        Ok(None) => AdmissionVerdict::Expire,
        Err(error) => return engine.defer_for_unreadable(claim, "read", error),
    })
}

/// # Errors
/// The store is unavailable. A record that no retry can read counts as absent, so that the expiry is still reported.
pub(super) async fn check(
    engine: &EngineState,
    delivery: &Delivery,
    notification: &Notification,
) -> Result<Option<Unwanted>, StoreError> {
    let lookup = async {
        if let Some(by_version) = collapse::find_newer_version(&engine.deps, notification, delivery).await? {
            return Ok(Some(Unwanted::Replaced(StopRequest::Supersede { by_version })));
        }
        if let Some(reason) = block_reason(engine, delivery, notification).await? {
            return Ok(Some(Unwanted::Suppressed(reason)));
        }
        let has_logged_out = has_logged_out(engine, delivery, notification).await?;
        Ok(has_logged_out.then(|| Unwanted::Suppressed(Reason::new(ReasonCode::DeviceRemoved))))
    };
    lookup.await.or_else(|error| if matches!(error, StoreError::Unavailable(_)) { Err(error) } else { Ok(None) })
}

async fn block_reason(
    engine: &EngineState,
    delivery: &Delivery,
    notification: &Notification,
) -> Result<Option<Reason>, StoreError> {
    let deps = &engine.deps;
    let policy = engine.policy();
    let Some(class) = policy.classes.get(&delivery.class) else { return Ok(None) };
    let sources = ConsentSources {
        suppressions: &*deps.suppressions,
        preferences: &*deps.preferences,
        defaults: deps.defaults.as_ref(),
        holders: None,
        secret: &deps.secret,
    };
    let query = ConsentQuery::new(delivery, notification, class.required);
    let consent = load_consent(sources, vec![query]).await.pop().transpose()?.unwrap_or_default();
    let subject = CallSubject::from_delivery(delivery, notification, class);
    Ok(consent.block_reason(subject, policy.admission_rules(&class.name), deps.clock.now()))
}

/// Whether the delivery is for a stored device, and its recipient has none left on that platform.
async fn has_logged_out(
    engine: &EngineState,
    delivery: &Delivery,
    notification: &Notification,
) -> Result<bool, StoreError> {
    let (Some(_), Some(id)) = (delivery.stored_device_id(), &notification.recipient) else { return Ok(false) };
    let recipient = engine.deps.recipients.get_recipient(&Owner::from_notification(notification), id).await?;
    let mut devices = recipient.iter().flat_map(|recipient| &recipient.devices);
    Ok(devices.all(|device| device.kind != delivery.channel || matches!(device.status, DeviceStatus::Dead { .. })))
}
