//! Applies the provider's verdict on a token to its device, unless the token is not at fault.

use belfry_core::message::Address;
use belfry_core::message::push_token::token_sha256;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::policy::ConfiguredProvider;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_core::ports::recipients::DeadToken;
use belfry_domain::class::RetryPolicy;
use belfry_domain::device::TokenRejection;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::{Delivery, Outcome, Reason, ReasonCode};

use super::{DeviceLookup, ResolvedDevice};
use crate::EngineState;

/// A call to one push token.
pub(crate) struct PushCall<'a> {
    pub engine: &'a EngineState,
    pub claim: &'a Claim,
    pub provider: &'a ConfiguredProvider,
    pub delivery: &'a Delivery,
    pub address: &'a Address,
    /// `None` if the token came with the request.
    pub device: Option<&'a ResolvedDevice>,
}

impl PushCall<'_> {
    fn owner(&self) -> Owner {
        Owner::from_notification(&self.claim.notification)
    }

    /// Records the outcome, and returns it as a credential failure if a rejection affects all tokens.
    pub async fn record_outcome(&self, outcome: Outcome, retry: &RetryPolicy) -> Outcome {
        let rejection = TokenRejection::from_outcome(&outcome);
        // A malformed token was never sent to the provider, so it says nothing about other tokens.
        let was_sent_to_provider = outcome.reason().code != ReasonCode::TokenMalformed;
        let may_be_misconfigured =
            was_sent_to_provider && rejection.is_some_and(TokenRejection::may_be_misconfiguration);
        if self.detect_rejection_spike(&outcome, may_be_misconfigured).await {
            return Self::credential_failure(&outcome);
        }
        let Some(rejection) = rejection else { return outcome };
        if Box::pin(self.invalidate_token(&outcome, rejection, may_be_misconfigured)).await {
            return Self::credential_failure(&outcome);
        }
        let devices = DeviceLookup { engine: self.engine, claim: self.claim, delivery: self.delivery };
        // After a reinstall, this call may be the first sign that the old device is gone. The retry goes to the new one.
        if let Some(device) = self.device
            && rejection == TokenRejection::Unregistered
            && self.delivery.attempts + 1 < retry.max_attempts
            && Box::pin(devices.find_replacement(&device.planned_device)).await != Ok(None)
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
    async fn detect_rejection_spike(&self, outcome: &Outcome, may_be_misconfigured: bool) -> bool {
        let engine = self.engine;
        let provider = &self.delivery.lane.provider;
        if self.provider.adapter.service(self.address).is_some()
            || !(may_be_misconfigured || matches!(outcome, Outcome::Accepted { .. }))
        {
            return false;
        }
        if !engine.is_current_provider(provider, self.provider) {
            return may_be_misconfigured;
        }
        // The tokens that one person has registered count as one, or their invented ones could open everyone's circuit.
        let counted_as = (self.device.filter(|device| device.is_self_registered))
            .map_or(&self.delivery.address_hash, |device| &device.planned_device.device.recipient);
        let in_spike = engine.tokens.record(provider, counted_as, may_be_misconfigured, engine.deps.clock.monotonic());
        if !may_be_misconfigured || !(in_spike || engine.health.is_open_for_tokens(provider)) {
            return false;
        }
        Box::pin(engine.restore_quarantined_tokens(&self.owner(), self.delivery)).await;
        true
    }

    /// Marks the token as dead or quarantined. `may_be_misconfigured` means that the provider rejected it for a reason
    /// that may be Belfry's misconfiguration. Returns true if a rejection spike was detected in the meantime, in which
    /// case the change is undone. Not retried: if the store is unavailable, the next call to the token gets the same
    /// verdict.
    async fn invalidate_token(&self, outcome: &Outcome, rejection: TokenRejection, may_be_misconfigured: bool) -> bool {
        let deps = &self.engine.deps;
        let since = match outcome {
            Outcome::RecipientGone { since, .. } => *since,
            _ => None,
        };
        let stored_device = self.device.map(|device| &device.planned_device.device);
        let inputs = self.claim.inputs.as_deref().unwrap_or_default();
        let app_and_environment = deps.renderer.device_app_and_environment(inputs, &self.delivery.slot);
        let (app, environment) = app_and_environment.unwrap_or_default();
        let dead_token = DeadToken {
            kind: self.delivery.channel,
            app,
            environment,
            recipient: stored_device.map(|device_ref| device_ref.recipient.clone()),
            device: stored_device.map(|device_ref| device_ref.device.clone()),
            hash: self.delivery.address_hash.clone(),
            token_sha256: token_sha256(self.delivery.channel, self.address),
            rejection,
            since,
            reported_at: deps.clock.now(),
            notification: self.delivery.notification,
            delivery: self.delivery.id,
        };
        let provider = &self.delivery.lane.provider;
        if may_be_misconfigured {
            // Remember the token before the write, so that a rejection spike detected in the meantime includes it.
            self.engine.tokens.remember_quarantined(provider, self.owner(), dead_token.clone(), deps.clock.monotonic());
        }
        match deps.recipients.invalidate_token(&self.owner(), &dead_token).await {
            Ok(is_stored_device) => {
                self.engine.emit_provider_event(provider, ProviderEvent::TokenRefused { rejection, is_stored_device });
            }
            Err(error) => deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "bury", error }),
        }
        let in_spike = may_be_misconfigured && self.engine.health.is_open_for_tokens(provider);
        if in_spike {
            // The spike was detected during the write, so the token may have been restored before it was quarantined.
            self.engine.tokens.remember_quarantined(provider, self.owner(), dead_token, deps.clock.monotonic());
            self.engine.restore_quarantined_tokens(&self.owner(), self.delivery).await;
        }
        in_spike
    }
}
