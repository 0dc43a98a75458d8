//! Deliveries to devices: selects the token for the next call.

mod rejections;
mod replacement;

use belfry_core::message::Address;
use belfry_core::policy::{DeviceScope, OUTBOX_PROVIDER};
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_core::ports::recipients::{Device, DeviceToken, PlannedDevice};
use belfry_core::store_rules::collapse::device_groups;
use belfry_domain::device::{TokenChoice, UndeliverableReason, choose_token, ignore_stale_rejection};
use belfry_domain::{Delivery, DeliveryEvent, Lane, Outcome, UnixMs};

pub(super) use self::rejections::PushCall;
use crate::EngineState;
use crate::collapse::check_versions;
use crate::render::render_failure;

/// Whether the device has another platform, app, environment, Live Activity or push type than the delivery was planned for.
fn has_moved(device: &Device, delivery: &Delivery, planned: &PlannedDevice) -> bool {
    let has_changed = |current: &Option<String>, original: &Option<String>| {
        current.is_some() && original.is_some() && current != original
    };
    device.kind != delivery.channel
        || device.activity != planned.activity
        || device.push_type != planned.push_type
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

/// Finds the stored device and the token for one delivery.
pub(super) struct DeviceLookup<'a> {
    pub engine: &'a EngineState,
    pub claim: &'a Claim,
    pub delivery: &'a Delivery,
}

impl DeviceLookup<'_> {
    fn owner(&self) -> Owner {
        Owner::from_notification(&self.claim.notification)
    }

    /// Selects the stored device's token for the next call. Returns `None` if the call goes to the address that
    /// the notification was accepted with.
    pub(super) async fn resolve(&self) -> Result<Option<ResolvedDevice>, DeliveryEvent> {
        let deps = &self.engine.deps;
        let planned_device =
            self.claim.inputs.as_deref().and_then(|inputs| deps.renderer.planned_device(inputs, &self.delivery.slot));
        let Some(planned_device) = planned_device else { return Ok(None) };
        let stored = deps.recipients.get_device(&self.owner(), &planned_device.device).await;
        let selection = match stored.map_err(|error| self.engine.defer_for_unreadable("device", error))? {
            Some(device) => self.select_token(planned_device.clone(), device),
            None if planned_device.activity.is_some() && Box::pin(self.ends_live_activity()).await? => {
                return Ok(None);
            }
            None => Err(DeliveryEvent::Undeliverable(UndeliverableReason::Removed)),
        };
        match selection {
            Err(event @ (DeliveryEvent::Undeliverable(_) | DeliveryEvent::ContentChanged)) => {
                Box::pin(self.resolve_replacement(planned_device)).await?.ok_or(event).map(Some)
            }
            selection => selection.map(Some),
        }
    }

    /// Whether the push ends a Live Activity, and has not left the token that it was accepted with. An app deletes the
    /// activity's device as it sends that push, without which the activity would stay on the lock screen.
    async fn ends_live_activity(&self) -> Result<bool, DeliveryEvent> {
        let (Some(inputs), None) = (&self.claim.inputs, &self.delivery.original_address_hash) else { return Ok(false) };
        let rendered = self.engine.deps.renderer.render(self.delivery, inputs).await;
        Ok(rendered.map_err(|error| render_failure(self.engine, error))?.message.ends_live_activity())
    }

    /// Like [`Self::resolve`], for the device that replaces the planned one, if any does.
    async fn resolve_replacement(
        &self,
        mut planned_device: PlannedDevice,
    ) -> Result<Option<ResolvedDevice>, DeliveryEvent> {
        let replacement = self.find_replacement(&planned_device).await;
        let replacement = replacement.map_err(|error| self.engine.defer_for_unreadable("device", error))?;
        let Some(device) = replacement else { return Ok(None) };
        let groups = device_groups(&self.claim.notification, &device, &self.engine.deps.secret);
        check_versions(self.engine, self.claim, self.delivery, groups).await?;
        planned_device.device.device.clone_from(&device.id);
        let resolved = self.select_token(planned_device, device)?;
        if resolved.token.hash != self.delivery.address_hash {
            return Err(DeliveryEvent::TokenChanged { hash: resolved.token.hash, mask: resolved.token.mask });
        }
        Ok(Some(resolved))
    }

    fn select_token(&self, planned_device: PlannedDevice, device: Device) -> Result<ResolvedDevice, DeliveryEvent> {
        if has_moved(&device, self.delivery, &planned_device) {
            return Err(DeliveryEvent::Undeliverable(UndeliverableReason::Moved));
        }
        let Device { token, previous_tokens, status, registered_at, is_self_registered, .. } = device;
        let tokens: Vec<DeviceToken> = std::iter::once(token).chain(previous_tokens).collect();
        let previous_call = (self.delivery.address_hash.as_str(), self.delivery.this_send_may_have_arrived());
        match choose_token(Some(status), &tokens, |token| &token.hash, previous_call) {
            TokenChoice::Use(token) => {
                let is_current = token.hash == tokens[0].hash;
                self.check_environment_route(&planned_device, token)?;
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
        planned_device: &PlannedDevice,
        token: &DeviceToken,
    ) -> Result<(), DeliveryEvent> {
        let policy = self.engine.policy();
        let device =
            DeviceScope { app: planned_device.app.as_deref(), environment: planned_device.environment.as_deref() };
        let environment = &self.claim.notification.environment;
        let routed_provider = policy.route(self.delivery.channel, environment, &token.token.0, device);
        if token.hash == self.delivery.address_hash
            || self.delivery.lane.provider == OUTBOX_PROVIDER
            || routed_provider != Ok(OUTBOX_PROVIDER)
        {
            return Ok(());
        }
        Err(DeliveryEvent::Rerouted(Lane::new(OUTBOX_PROVIDER, self.delivery.lane.priority)))
    }
}

impl ResolvedDevice {
    pub(super) fn address(&self) -> &Address {
        &self.token.token
    }

    /// Returns the event to store before the call if the token is not the one on record. A worker that dies during the
    /// call must not leave the previous token there.
    pub(super) fn token_change(&self, delivery: &Delivery) -> Option<DeliveryEvent> {
        let DeviceToken { hash, mask, .. } = &self.token;
        (*hash != delivery.address_hash).then(|| DeliveryEvent::TokenChanged { hash: hash.clone(), mask: mask.clone() })
    }

    /// Ignores a rejection that predates the token's registration, whose time is known only for the current token.
    pub(super) fn ignore_stale_rejection(&self, outcome: Outcome, now: UnixMs) -> Outcome {
        if self.is_current { ignore_stale_rejection(outcome, self.registered_at, now) } else { outcome }
    }
}
