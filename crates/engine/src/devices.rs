//! Deliveries to devices: selects the token for the next call, and applies the provider's verdict on a token to its
//! device.

use belfry_core::message::Address;
use belfry_core::message::push_token::token_sha256;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::policy::{DeviceScope, OUTBOX_PROVIDER};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::provider::UpstreamService;
use belfry_core::ports::recipients::{DeadToken, Device, DeviceToken, PlannedDevice};
use belfry_core::store_rules::collapse::device_groups;
use belfry_domain::breaker::CircuitChange;
use belfry_domain::device::{TokenChoice, TokenRejection, UndeliverableReason, choose_token, ignore_stale_rejection};
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::retry::MAX_RETRY_AFTER;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Lane, Outcome, Reason, ReasonCode, UnixMs};

use crate::EngineState;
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

    /// Reinterprets an outcome in light of the token that was called. A rejection that predates the token's
    /// registration is ignored, and a rejection that affects all tokens becomes a credential failure.
    pub(super) async fn interpret_outcome(
        &self,
        outcome: Outcome,
        delivery: &Delivery,
        (address, device): (&Address, Option<&ResolvedDevice>),
    ) -> Outcome {
        let engine = self.engine;
        let now = engine.deps.clock.now();
        let outcome = match device {
            // `registered_at` applies only to the device's current token, not to its earlier ones.
            Some(device) if device.is_current => ignore_stale_rejection(outcome, device.registered_at, now),
            Some(_) | None => outcome,
        };
        self.record_retry_after(&outcome, delivery);
        // A wrong-app rejection is not reported as a misconfiguration here. It affects only that token, unless most
        // tokens are rejected, which opens the circuit.
        if let Outcome::Refused { reason } = &outcome
            && matches!(reason.code, ReasonCode::SetupRefused | ReasonCode::ThirdPartyRefused)
        {
            self.emit_provider_event(delivery, ProviderEvent::Misconfigured { reason: reason.code });
        }
        if !delivery.channel.is_push() {
            return outcome;
        }
        let rejection = TokenRejection::from_outcome(&outcome);
        // A malformed token was never sent to the provider, so it says nothing about other tokens.
        let was_sent_to_provider = outcome.reason().code != ReasonCode::TokenMalformed;
        let may_be_misconfigured =
            was_sent_to_provider && rejection.is_some_and(TokenRejection::may_be_misconfiguration);
        if self.detect_rejection_spike(&outcome, may_be_misconfigured, (delivery, address), device).await {
            return Self::credential_failure(&outcome);
        }
        let Some(rejection) = rejection else { return outcome };
        if Box::pin(self.invalidate_token(&outcome, (rejection, may_be_misconfigured), delivery, (address, device)))
            .await
        {
            return Self::credential_failure(&outcome);
        }
        // After a reinstall, this call may be the first sign that the old device is gone. The retry goes to the new one.
        if let Some(device) = device
            && rejection == TokenRejection::Unregistered
            && delivery.attempts + 1 < self.class.retry.max_attempts
            && Box::pin(self.find_replacement(delivery, &device.planned_device)).await != Ok(None)
        {
            return Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::TokenNewer) };
        }
        outcome
    }

    /// Converts a refusal that turned out not to be the token's fault into a credential failure.
    fn credential_failure(outcome: &Outcome) -> Outcome {
        let reason = outcome.reason().clone();
        Outcome::Throttled { retry_after: std::time::Duration::ZERO, scope: ThrottleScope::Credential, reason }
    }

    /// Returns whether a rejection is not the token's fault, because most tokens are being rejected (a spike) or
    /// because the call used settings that a reload has since replaced. Always false if each address has its own
    /// upstream service (as in web push), since those fail independently.
    async fn detect_rejection_spike(
        &self,
        outcome: &Outcome,
        may_be_misconfigured: bool,
        (delivery, address): (&Delivery, &Address),
        device: Option<&ResolvedDevice>,
    ) -> bool {
        let engine = self.engine;
        let provider = &delivery.lane.provider;
        if self.provider.adapter.service(address).is_some()
            || !(may_be_misconfigured || matches!(outcome, Outcome::Accepted { .. }))
        {
            return false;
        }
        if !self.is_current_provider(provider) {
            return may_be_misconfigured;
        }
        // The tokens that one person has registered count as one, or their invented ones could open everyone's circuit.
        let counted_as = (device.filter(|device| device.is_self_registered))
            .map_or(&delivery.address_hash, |device| &device.planned_device.device.recipient);
        let in_spike = engine.tokens.record(provider, counted_as, may_be_misconfigured, engine.deps.clock.monotonic());
        if !may_be_misconfigured || !(in_spike || engine.health.is_open_for_tokens(provider)) {
            return false;
        }
        Box::pin(self.restore_quarantined_tokens(delivery)).await;
        true
    }

    pub(super) fn emit_provider_event(&self, delivery: &Delivery, event: ProviderEvent) {
        let provider = delivery.lane.provider.clone();
        self.engine.deps.telemetry.record(&TelemetryEvent::Provider { provider, event });
    }

    fn record_retry_after(&self, outcome: &Outcome, delivery: &Delivery) {
        let requested_delay = outcome.retry_after();
        if let Some(requested_delay) = requested_delay.filter(|requested_delay| *requested_delay > MAX_RETRY_AFTER) {
            self.emit_provider_event(delivery, ProviderEvent::RetryAfterCapped { requested: requested_delay });
        }
        let applies_to_address = match delivery.channel {
            // A registered endpoint tracks its own delay, because another tenant may use the same name.
            ChannelKind::Webhook => delivery.endpoint_name().is_none(),
            _ => matches!(outcome, Outcome::Throttled { scope: ThrottleScope::Recipient, .. }),
        };
        if let Some(delay) = requested_delay.filter(|_| applies_to_address) {
            let now = self.engine.deps.clock.monotonic();
            let until = now + delay.min(MAX_RETRY_AFTER);
            self.engine.tokens.set_retry_after(&delivery.lane.provider, &delivery.address_hash, until, now);
        }
    }

    /// Marks the token as dead or quarantined. `may_be_misconfigured` means that the provider rejected it for a reason
    /// that may be Belfry's misconfiguration. Returns true if a rejection spike was detected in the meantime, in which
    /// case the change is undone. Not retried: if the store is unavailable, the next call to the token gets the same
    /// verdict.
    async fn invalidate_token(
        &self,
        outcome: &Outcome,
        (rejection, may_be_misconfigured): (TokenRejection, bool),
        delivery: &Delivery,
        (address, resolved_device): (&Address, Option<&ResolvedDevice>),
    ) -> bool {
        let deps = &self.engine.deps;
        let since = match outcome {
            Outcome::RecipientGone { since, .. } => *since,
            _ => None,
        };
        let stored_device = resolved_device.map(|resolved_device| &resolved_device.planned_device.device);
        let app_and_environment =
            deps.renderer.device_app_and_environment(self.claim.inputs.as_deref().unwrap_or_default(), &delivery.slot);
        let (app, environment) = app_and_environment.unwrap_or_default();
        let dead_token = DeadToken {
            kind: delivery.channel,
            app,
            environment,
            recipient: stored_device.map(|device_ref| device_ref.recipient.clone()),
            device: stored_device.map(|device_ref| device_ref.device.clone()),
            hash: delivery.address_hash.clone(),
            token_sha256: token_sha256(delivery.channel, address),
            rejection,
            since,
            reported_at: deps.clock.now(),
            notification: delivery.notification,
            delivery: delivery.id,
        };
        let provider = &delivery.lane.provider;
        if may_be_misconfigured {
            // Remember the token before the write, so that a rejection spike detected in the meantime includes it.
            self.engine.tokens.remember_quarantined(provider, self.owner(), dead_token.clone(), deps.clock.monotonic());
        }
        match deps.recipients.invalidate_token(&self.owner(), &dead_token).await {
            Ok(status_changed) => self.emit_provider_event(
                delivery,
                ProviderEvent::TokenRefused { rejection, is_stored_device: status_changed },
            ),
            Err(error) => deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "bury", error }),
        }
        let in_spike = may_be_misconfigured && self.engine.health.is_open_for_tokens(provider);
        if in_spike {
            // The spike was detected during the write, so the token may have been restored before it was quarantined.
            self.engine.tokens.remember_quarantined(provider, self.owner(), dead_token, deps.clock.monotonic());
            self.restore_quarantined_tokens(delivery).await;
        }
        in_spike
    }
}

impl EngineState {
    /// Handles a circuit's state change after an outcome. `cause` is the outcome's code.
    pub(super) fn on_circuit_change(
        &self,
        provider: &str,
        service: Option<&UpstreamService>,
        (change, cause): (CircuitChange, ReasonCode),
    ) {
        match change {
            CircuitChange::None => return,
            CircuitChange::Opened(reason) => {
                let (provider, service) = (provider.to_owned(), service.cloned());
                self.deps.telemetry.record(&TelemetryEvent::CircuitOpened { provider, service, reason, cause });
            }
            CircuitChange::Closed => {
                if service.is_none() {
                    self.tokens.reset_spike_detection(provider);
                }
                self.emit_circuit_closed(provider, service.cloned());
            }
        }
        self.wake_claimer.notify_one();
    }

    pub(super) fn emit_circuit_closed(&self, provider: &str, service: Option<UpstreamService>) {
        self.deps.telemetry.record(&TelemetryEvent::CircuitClosed { provider: provider.to_owned(), service });
    }
}

impl ResolvedDevice {
    pub(super) fn address(&self) -> &Address {
        &self.token.token
    }
}
