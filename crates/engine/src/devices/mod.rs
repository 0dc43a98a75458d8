//! Deliveries to devices: selects the token for the next call.

mod rejections;
mod replacement;

use belfry_core::message::Address;
use belfry_core::policy::{DeviceScope, OUTBOX_PROVIDER};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{Device, DeviceToken, PlannedDevice};
use belfry_core::store_rules::collapse::device_groups;
use belfry_domain::device::{TokenChoice, UndeliverableReason, choose_token};
use belfry_domain::{Delivery, DeliveryEvent, Lane, UnixMs};

use crate::attempt::Attempt;
use crate::settle::{ClaimedDelivery, DeliverySnapshot, SettleResult};

/// Whether the device has another platform, app, environment or Live Activity than the delivery was planned for.
pub(super) fn has_moved(device: &Device, delivery: &Delivery, planned: &PlannedDevice) -> bool {
    let has_changed = |current: &Option<String>, original: &Option<String>| {
        current.is_some() && original.is_some() && current != original
    };
    device.kind != delivery.channel
        || device.activity != planned.activity
        || (planned.requires_app && device.app != planned.app)
        || has_changed(&device.app, &planned.app)
        || has_changed(&device.environment, &planned.environment)
}

/// The device token selected for a call.
pub(super) struct ResolvedDevice {
    planned_device: PlannedDevice,
    token: DeviceToken,
    registered_at: UnixMs,
    /// Whether this is the device's latest token.
    is_current: bool,
    is_self_registered: bool,
}

impl<'a> Attempt<'a> {
    pub(super) fn owner(&self) -> Owner {
        Owner::from_notification(&self.claim.notification)
    }

    /// Selects the stored device's token for the next call. Returns `None` if the call goes to the address that
    /// the notification was accepted with.
    ///
    /// # Errors
    /// The event to settle the claim with instead of calling the provider.
    pub(super) async fn resolve_device(&self, delivery: &Delivery) -> Result<Option<ResolvedDevice>, DeliveryEvent> {
        let deps = &self.engine.deps;
        let planned_device =
            self.claim.inputs.as_deref().and_then(|inputs| deps.renderer.planned_device(inputs, &delivery.slot));
        let Some(planned_device) = planned_device else { return Ok(None) };
        let stored = deps.recipients.get_device(&self.owner(), &planned_device.device).await;
        let selection = match stored.map_err(|error| self.defer_for_unreadable("device", error))? {
            Some(device) => self.select_token(delivery, planned_device.clone(), device),
            None if planned_device.activity.is_some() && Box::pin(self.ends_live_activity(delivery)).await? => {
                return Ok(None);
            }
            None => Err(DeliveryEvent::Undeliverable(UndeliverableReason::Removed)),
        };
        match selection {
            Err(event @ (DeliveryEvent::Undeliverable(_) | DeliveryEvent::ContentChanged)) => {
                Box::pin(self.resolve_replacement(delivery, planned_device)).await?.ok_or(event).map(Some)
            }
            selection => selection.map(Some),
        }
    }

    /// Whether the push ends a Live Activity, and has not left the token that it was accepted with. An app deletes the
    /// activity's device as it sends that push, without which the activity would stay on the lock screen.
    async fn ends_live_activity(&self, delivery: &Delivery) -> Result<bool, DeliveryEvent> {
        let Some(inputs) = self.claim.inputs.as_deref().filter(|_| delivery.original_address_hash.is_none()) else {
            return Ok(false);
        };
        let rendered = self.engine.deps.renderer.render(delivery, inputs).await;
        Ok(rendered.map_err(|error| self.render_failure(error))?.message.ends_live_activity())
    }

    /// Like [`Self::resolve_device`], for the device that replaces the planned one, if any does.
    async fn resolve_replacement(
        &self,
        delivery: &Delivery,
        mut planned_device: PlannedDevice,
    ) -> Result<Option<ResolvedDevice>, DeliveryEvent> {
        let replacement = self.find_replacement(delivery, &planned_device).await;
        let Some(device) = replacement.map_err(|error| self.defer_for_unreadable("device", error))? else {
            return Ok(None);
        };
        let groups = device_groups(&self.claim.notification, &device, &self.engine.deps.secret);
        self.check_versions(delivery, groups).await?;
        planned_device.device.device.clone_from(&device.id);
        let resolved = self.select_token(delivery, planned_device, device)?;
        if resolved.token.hash != delivery.address_hash {
            return Err(DeliveryEvent::TokenChanged { hash: resolved.token.hash, mask: resolved.token.mask });
        }
        Ok(Some(resolved))
    }

    fn select_token(
        &self,
        delivery: &Delivery,
        planned_device: PlannedDevice,
        device: Device,
    ) -> Result<ResolvedDevice, DeliveryEvent> {
        if has_moved(&device, delivery, &planned_device) {
            return Err(DeliveryEvent::Undeliverable(UndeliverableReason::Moved));
        }
        let Device { token, previous_tokens, status, registered_at, is_self_registered, .. } = device;
        let tokens: Vec<DeviceToken> = std::iter::once(token).chain(previous_tokens).collect();
        let previous_call = (delivery.address_hash.as_str(), delivery.this_send_may_have_arrived());
        match choose_token(Some(status), &tokens, |token| &token.hash, previous_call) {
            TokenChoice::Use(token) => {
                let is_current = token.hash == tokens[0].hash;
                self.check_environment_route(delivery, &planned_device, token)?;
                Ok(ResolvedDevice {
                    planned_device,
                    token: token.clone(),
                    registered_at,
                    is_current,
                    is_self_registered,
                })
            }
            TokenChoice::Undeliverable(reason) => Err(DeliveryEvent::Undeliverable(reason)),
            TokenChoice::PreviousTokenLost => Err(DeliveryEvent::ContentChanged),
        }
    }

    /// Reroutes to the outbox if the token was registered after the accept and the environment does not allow sending
    /// to it.
    fn check_environment_route(
        &self,
        delivery: &Delivery,
        planned_device: &PlannedDevice,
        token: &DeviceToken,
    ) -> Result<(), DeliveryEvent> {
        let policy = self.engine.policy();
        let device =
            DeviceScope { app: planned_device.app.as_deref(), environment: planned_device.environment.as_deref() };
        let environment = &self.claim.notification.environment;
        let routed_provider = policy.route(delivery.channel, environment, &token.token.0, device);
        if token.hash == delivery.address_hash
            || delivery.lane.provider == OUTBOX_PROVIDER
            || routed_provider != Ok(OUTBOX_PROVIDER)
        {
            return Ok(());
        }
        Err(DeliveryEvent::Rerouted(Lane::new(OUTBOX_PROVIDER, delivery.lane.priority)))
    }

    /// Records the new token before the call if it differs from the stored one. A worker that dies during the call must
    /// not leave the previous token on record.
    pub(super) async fn record_token_change(
        &self,
        claimed: ClaimedDelivery<'a>,
        device: &ResolvedDevice,
    ) -> Option<ClaimedDelivery<'a>> {
        if claimed.delivery.address_hash == device.token.hash {
            return Some(claimed);
        }
        let event = DeliveryEvent::TokenChanged { hash: device.token.hash.clone(), mask: device.token.mask.clone() };
        self.record_address_change(claimed, event).await
    }

    /// Stores a [`DeliveryEvent::TokenChanged`], which keeps the claim.
    pub(super) async fn record_address_change(
        &self,
        claimed: ClaimedDelivery<'a>,
        event: DeliveryEvent,
    ) -> Option<ClaimedDelivery<'a>> {
        let ClaimedDelivery { notification, token, class, provider, .. } = claimed;
        match self.engine.settle(claimed, event).await {
            SettleResult::Done(delivery) => {
                let claimed = ClaimedDelivery {
                    delivery: DeliverySnapshot::Changed(delivery),
                    notification,
                    token,
                    class,
                    provider,
                };
                if claimed.delivery.stop_request.is_none() {
                    return Some(claimed);
                }
                // The delivery was asked to stop (e.g. cancelled) since the claim, and no call has been made.
                self.engine.settle(claimed, DeliveryEvent::Released).await;
                None
            }
            SettleResult::NotWritten => None,
        }
    }
}

impl ResolvedDevice {
    pub(super) fn address(&self) -> &Address {
        &self.token.token
    }
}
