//! Checks a message that has waited against its recipient's [`Removals`], because its id or address may belong to
//! someone else by now.

use belfry_core::message::hash_with_settings;
use belfry_core::policy::removals::Removals;
use belfry_core::policy::{OUTBOX_PROVIDER, Policy};
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::address_change::{AddressChange, AddressRule};
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::ParkReason;
use belfry_domain::{ChannelKind, DeliveryEvent, Key, Lane, Reason, ReasonCode};

use crate::EngineState;
use crate::render::render_failure;

/// Returns the key of the [`Removals`] that [`check`] needs, if it needs any.
pub(super) fn key_for(engine: &EngineState, policy: &Policy, claim: &Claim) -> Option<Key> {
    let recipient = claim.delivery.recipient_id(&claim.notification)?;
    (is_stopped_by_deletion(policy, claim) || address_rule(engine, policy, claim) != AddressRule::Keep)
        .then(|| Removals::key(&engine.deps.secret, &Owner::from_notification(&claim.notification), recipient))
}

/// Outside the classes with `unsubscribe`, a deletion stops only what is found by the recipient's id, which would lead
/// to whoever has that id next.
fn is_stopped_by_deletion(policy: &Policy, Claim { delivery, notification, .. }: &Claim) -> bool {
    delivery.has_waited_unattempted(notification)
        && (delivery.channel == ChannelKind::Inbox
            || delivery.stored_device_id().is_some()
            || policy.offers_unsubscribe(&delivery.class))
}

fn address_rule(engine: &EngineState, policy: &Policy, claim: &Claim) -> AddressRule {
    let Claim { delivery, notification, inputs, .. } = claim;
    if !delivery.channel.has_profile_address() {
        AddressRule::Keep
    } else if inputs.as_deref().is_some_and(|inputs| engine.deps.renderer.contains_login_code(inputs)) {
        AddressRule::Suppress
    } else {
        policy.address_rule(delivery, notification)
    }
}

fn suppress(code: ReasonCode) -> DeliveryEvent {
    DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(code)))
}

/// # Errors
/// The event to settle if the message must not go to the address that it has.
pub(super) async fn check(engine: &EngineState, claim: &Claim, removals: &Removals) -> Result<(), DeliveryEvent> {
    let Claim { delivery, notification, .. } = claim;
    let policy = engine.policy();
    if is_stopped_by_deletion(&policy, claim) && removals.is_deleted_since(notification.created_at) {
        return Err(suppress(ReasonCode::RecipientRemoved));
    }
    let read_at = delivery.profile_read_at.unwrap_or(notification.created_at);
    let is_removed = removals.is_removed_since(&delivery.address_hash, read_at);
    match address_rule(engine, &policy, claim) {
        AddressRule::Suppress if is_removed => Err(suppress(ReasonCode::AddressRemoved)),
        // The profile may now be another person's.
        AddressRule::Follow if removals.is_deleted_since(read_at) => {
            if is_removed || lacks_address(claim) {
                Err(no_address(claim))
            } else {
                Ok(())
            }
        }
        AddressRule::Follow if removals.has_addresses() || lacks_address(claim) => follow(engine, &policy, claim).await,
        AddressRule::Keep | AddressRule::Suppress | AddressRule::Follow => Ok(()),
    }
}

/// Whether the delivery has followed the profile, and has ended and been reopened since.
pub(super) fn lacks_address(claim: &Claim) -> bool {
    claim.delivery.new_address.as_ref().is_some_and(|new| new.address.is_none())
}

fn no_address(claim: &Claim) -> DeliveryEvent {
    if claim.delivery.this_send_may_have_arrived() {
        DeliveryEvent::Parked(ParkReason::AddressChanged)
    } else {
        suppress(ReasonCode::AddressRemoved)
    }
}

/// Compares the delivery's address with the profile's.
async fn follow(engine: &EngineState, policy: &Policy, claim: &Claim) -> Result<(), DeliveryEvent> {
    let Claim { delivery, notification, inputs, .. } = claim;
    // Without inputs, rendering fails the delivery.
    let (Some(recipient), Some(inputs)) = (&notification.recipient, inputs) else { return Ok(()) };
    let renderer = &engine.deps.renderer;
    let stored = engine.deps.recipients.get_recipient(&Owner::from_notification(notification), recipient).await;
    let profile =
        stored.map_err(|error| engine.defer_for_unreadable(claim, "read", error))?.unwrap_or_default().profile;
    let mut change = renderer.follow_profile(delivery, inputs, &profile).ok_or_else(|| no_address(claim))?;
    if change.address_hash == delivery.address_hash && !lacks_address(claim) {
        return Ok(());
    }
    let address = change.new_address.address.as_deref().unwrap_or_default();
    if !policy.may_send(delivery.channel, &notification.environment, address) {
        change.lane = Lane::new(OUTBOX_PROVIDER, delivery.lane.priority);
    }
    if change.address_hash != delivery.address_hash {
        change.content_hash = content_hash_after(engine, policy, claim, &change).await?;
    }
    Err(DeliveryEvent::AddressChanged(Box::new(change)))
}

/// The hash is stored before the call. Otherwise the resend after a crash would be parked as changed content.
async fn content_hash_after(
    engine: &EngineState,
    policy: &Policy,
    claim: &Claim,
    change: &AddressChange,
) -> Result<String, DeliveryEvent> {
    let mut changed = claim.delivery.clone();
    changed.apply_address_change(change.clone());
    let rendered = engine.deps.renderer.render(&changed, claim.inputs.as_deref().unwrap_or_default()).await;
    let hash = rendered.map_err(|error| render_failure(engine, claim, error))?.hash;
    let provider = policy.providers.get(&change.lane.provider);
    Ok(hash_with_settings(&hash, provider.and_then(|provider| provider.adapter.settings_fingerprint())))
}
