//! Applies the provider's verdict on a token to its device, unless the token is not at fault.

use belfry_core::message::Address;
use belfry_core::message::push_token::token_sha256;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::ports::recipients::DeadToken;
use belfry_domain::device::{TokenRejection, ignore_stale_rejection};
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::retry::MAX_RETRY_AFTER;
use belfry_domain::{ChannelKind, Delivery, Outcome, Reason, ReasonCode};

use super::ResolvedDevice;
use crate::attempt::Attempt;

impl Attempt<'_> {
    /// Reinterprets an outcome in light of the token that was called. A rejection that predates the token's
    /// registration is ignored, and a rejection that affects all tokens becomes a credential failure.
    pub(crate) async fn interpret_outcome(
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

    pub(crate) fn emit_provider_event(&self, delivery: &Delivery, event: ProviderEvent) {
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
