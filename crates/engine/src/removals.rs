//! Checks a message that has waited against its recipient's [`Removals`], because its id or address may belong to
//! someone else by now.

use belfry_core::message::hash_with_settings;
use belfry_core::policy::removals::Removals;
use belfry_core::policy::{OUTBOX_PROVIDER, Policy};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::address_change::{AddressChange, AddressRule};
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::ParkReason;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Key, Lane, Notification, Reason, ReasonCode};

use crate::EngineState;
use crate::admission::AdmissionInput;
use crate::render::render_failure;

/// Returns the key of the [`Removals`] that [`check`] needs, if it needs any.
pub(super) fn key_for(engine: &EngineState, policy: &Policy, candidate: AdmissionInput<'_>) -> Option<Key> {
    let recipient = candidate.delivery.recipient_id(candidate.notification)?;
    (is_stopped_by_deletion(policy, candidate)
        || address_rule(engine, policy, candidate) != AddressRule::Keep
        || is_fallback_code(engine, candidate))
    .then(|| Removals::key(&engine.deps.secret, &Owner::from_notification(candidate.notification), recipient))
}

/// Whether deleting the recipient stops this delivery. In a class without `unsubscribe`, that is so only if the address
/// is looked up by the recipient's id, as for an inbox, because another person may get that id.
fn is_stopped_by_deletion(policy: &Policy, AdmissionInput { delivery, notification, .. }: AdmissionInput<'_>) -> bool {
    delivery.has_waited_unattempted(notification)
        && (delivery.channel == ChannelKind::Inbox
            || delivery.stored_device_id().is_some()
            || policy.offers_unsubscribe(&delivery.class))
}

fn address_rule(engine: &EngineState, policy: &Policy, candidate: AdmissionInput<'_>) -> AddressRule {
    let AdmissionInput { delivery, notification, .. } = candidate;
    if !delivery.channel.has_profile_address() {
        AddressRule::Keep
    } else if has_login_code(engine, candidate) {
        AddressRule::Suppress
    } else {
        policy.address_rule(delivery, notification)
    }
}

/// Whether it carries a login code that an earlier stage has tried to deliver elsewhere.
pub(super) fn is_fallback_code(engine: &EngineState, candidate: AdmissionInput<'_>) -> bool {
    candidate.delivery.escalation_stage.is_some() && has_login_code(engine, candidate)
}

fn has_login_code(engine: &EngineState, candidate: AdmissionInput<'_>) -> bool {
    candidate.inputs.is_some_and(|inputs| engine.deps.renderer.contains_login_code(inputs))
}

async fn is_code_void(
    engine: &EngineState,
    notification: &Notification,
    removals: &Removals,
) -> Result<bool, StoreError> {
    let owner = Owner::from_notification(notification);
    let record = engine.deps.deliveries.without_history().read(&owner, notification.id).await?;
    let (Some(record), Some(recipient)) = (record, &notification.recipient) else { return Ok(false) };
    let stored = engine.deps.recipients.get_recipient(&owner, recipient).await?;
    Ok(removals.has_lost_address_of(&record, &stored.unwrap_or_default().devices))
}

fn suppress(code: ReasonCode) -> DeliveryEvent {
    DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(code)))
}

/// Returns the event to record if the message must not go to the address that it has.
pub(super) async fn check(
    engine: &EngineState,
    candidate: AdmissionInput<'_>,
    removals: &Removals,
) -> Result<Option<DeliveryEvent>, StoreError> {
    let AdmissionInput { delivery, notification, .. } = candidate;
    let policy = engine.policy();
    // A deletion voids a login code.
    if removals.is_deleted_since(notification.created_at)
        && (is_stopped_by_deletion(&policy, candidate) || has_login_code(engine, candidate))
    {
        return Ok(Some(suppress(ReasonCode::RecipientRemoved)));
    }
    if is_fallback_code(engine, candidate) && is_code_void(engine, notification, removals).await? {
        return Ok(Some(suppress(ReasonCode::AddressRemoved)));
    }
    let read_at = delivery.profile_read_at.unwrap_or(notification.created_at);
    let is_removed = removals.is_removed_since(&delivery.address_hash, read_at);
    Ok(match address_rule(engine, &policy, candidate) {
        AddressRule::Suppress if is_removed => Some(suppress(ReasonCode::AddressRemoved)),
        // The recipient was deleted, so a profile with that id may be another person's. Do not follow it.
        AddressRule::Follow if removals.is_deleted_since(read_at) => {
            (is_removed || lacks_address(delivery)).then(|| no_address(delivery))
        }
        AddressRule::Follow if removals.has_addresses() || lacks_address(delivery) => {
            follow(engine, &policy, candidate).await?
        }
        AddressRule::Keep | AddressRule::Suppress | AddressRule::Follow => None,
    })
}

/// Whether the delivery has followed the profile, and has ended and been reopened since.
pub(super) fn lacks_address(delivery: &Delivery) -> bool {
    delivery.new_address.as_ref().is_some_and(|new| new.address.is_none())
}

fn no_address(delivery: &Delivery) -> DeliveryEvent {
    if delivery.this_send_may_have_arrived() {
        DeliveryEvent::Parked(ParkReason::AddressChanged)
    } else {
        suppress(ReasonCode::AddressRemoved)
    }
}

/// Compares the delivery's address with the profile's. A change still needs [`with_content_hash`].
async fn follow(
    engine: &EngineState,
    policy: &Policy,
    AdmissionInput { delivery, notification, inputs, .. }: AdmissionInput<'_>,
) -> Result<Option<DeliveryEvent>, StoreError> {
    // Without inputs, rendering fails the delivery.
    let (Some(recipient), Some(inputs)) = (&notification.recipient, inputs) else { return Ok(None) };
    let stored = engine.deps.recipients.get_recipient(&Owner::from_notification(notification), recipient).await?;
    let Some(mut change) = engine.deps.renderer.follow_profile(delivery, inputs, &stored.unwrap_or_default().profile)
    else {
        return Ok(Some(no_address(delivery)));
    };
    if change.address_hash == delivery.address_hash && !lacks_address(delivery) {
        return Ok(None);
    }
    let address = change.new_address.address.as_deref().unwrap_or_default();
    if !policy.may_send(delivery.channel, &notification.environment, address) {
        change.lane = Lane::new(OUTBOX_PROVIDER, delivery.lane.priority);
    }
    Ok(Some(DeliveryEvent::AddressChanged(Box::new(change))))
}

/// The hash is stored before the call. Otherwise the resend after a crash would be parked as changed content.
pub(super) async fn with_content_hash(
    engine: &EngineState,
    claim: &Claim,
    mut change: Box<AddressChange>,
) -> Result<DeliveryEvent, DeliveryEvent> {
    if change.address_hash != claim.delivery.address_hash {
        let mut changed = claim.delivery.clone();
        changed.apply_address_change(AddressChange::clone(&change));
        let rendered = engine.deps.renderer.render(&changed, claim.inputs.as_deref().unwrap_or_default()).await;
        let hash = rendered.map_err(|error| render_failure(engine, error))?.hash;
        change.content_hash = hash_with_settings(&hash, engine.policy().settings_fingerprint(&change.lane.provider));
    }
    Ok(DeliveryEvent::AddressChanged(change))
}
