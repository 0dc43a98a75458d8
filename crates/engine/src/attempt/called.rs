//! Calls the provider, and turns its outcome into the event to settle.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use belfry_core::message::OutgoingMessage;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::provider::CallContext;
use belfry_core::stored::newer_retry_delay;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::DeferReason;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Outcome, Priority, Reason, ReasonCode};
use futures::FutureExt;

use super::Attempt;
use crate::caps::CapReservations;
use crate::devices::ResolvedDevice;
use crate::endpoints::ResolvedEndpoint;
use crate::services::ServiceSlotGuard;
use crate::settle::ClaimedDelivery;

impl Attempt<'_> {
    pub(super) async fn call_provider(
        &self,
        outgoing: &OutgoingMessage,
        claimed: &ClaimedDelivery<'_>,
        (device, service): (Option<&ResolvedDevice>, Option<&ServiceSlotGuard<'_>>),
        endpoint: Option<&ResolvedEndpoint>,
        reservations: Option<&CapReservations<'_>>,
    ) -> DeliveryEvent {
        let clock = &self.engine.deps.clock;
        let started_at = clock.monotonic();
        let (mut call, tracer) =
            (CallContext::new(self.send_gate(&claimed.delivery)), self.engine.deps.telemetry.tracer());
        if outgoing.channel == ChannelKind::Webhook {
            let caller_traceparent = || self.claim.notification.traceparent.clone();
            call.traceparent =
                tracer.and_then(|tracer| tracer.call_traceparent(self.claim)).or_else(caller_traceparent);
            endpoint.iter().for_each(|endpoint| endpoint.add_credentials(&mut call));
        }
        call.is_high_priority = claimed.delivery.lane.priority == Priority::High;
        let needs_notification = outgoing.channel == ChannelKind::Inbox || self.provider.adapter.uses_brand_accounts();
        call.notification = needs_notification.then(|| self.claim.notification.clone().into());
        let mut abort_calls = self.engine.abort_calls.subscribe();
        let send_future = AssertUnwindSafe(self.send_with_deadline(outgoing, &call, reservations)).catch_unwind();
        let outcome = tokio::select! {
            biased;
            send_result = send_future => send_result.unwrap_or_else(|_| {
                self.engine.deps.telemetry.record(&TelemetryEvent::TaskPanicked { task: "attempt" });
                Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::Panicked) }
            }),
            _ = abort_calls.wait_for(|aborted| *aborted) => {
                if !call.is_committed() {
                    return DeliveryEvent::Released;
                }
                Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::ShutDown) }
            }
        };
        if let Some(stop_request) = call.stop_request.get() {
            return DeliveryEvent::Admitted(AdmissionVerdict::Stop(stop_request.clone()));
        }
        if let Some(event) = self.defer_for_store_error(&call, &outcome, &claimed.delivery) {
            return event;
        }
        let duration = clock.monotonic().saturating_sub(started_at);
        self.record_unknown_streak(&outcome, outgoing);
        self.record_for_resends(&outcome, &claimed.delivery, outgoing);
        if let Some(event) = self.brand_account_event(&call, &outcome, claimed, duration) {
            return event;
        }
        tracer.inspect(|tracer| tracer.record_call(self.claim, duration, &outcome));
        self.engine.call_slots.record_duration(&claimed.delivery.lane.provider, duration);
        service.iter().for_each(|service| self.record_receiver_latency(service, duration));
        let outcome = self.record_refusals(outcome, &claimed.delivery, outgoing);
        let outcome = self.interpret_outcome(outcome, &claimed.delivery, (&outgoing.address, device)).await;
        self.record_health(&claimed.delivery.lane.provider, service, &outcome);
        self.record_sender_stop(outgoing, &outcome).await;
        self.record_recipient_ids(&call).await;
        let mut outcome = self.record_endpoint_outcome(outcome, &claimed.delivery, endpoint, &call).await;
        self.delay_retry_for_receipt(&mut outcome, &claimed.delivery);
        if self.claim.inputs.as_deref().is_some_and(|inputs| self.engine.deps.renderer.contains_login_code(inputs)) {
            outcome.redact_long_numbers();
        }
        if matches!(&outcome, Outcome::NotAccepted { reason, .. } if reason.code == ReasonCode::LeaseLost) {
            return DeliveryEvent::Released;
        }
        let claim = ClaimRef { worker: self.engine.settings.worker_name.clone(), fence: claimed.token.fence };
        DeliveryEvent::Called { claim, outcome, duration }
    }

    /// Returns the event if a brand's account is throttled, revoked or slow. That concerns one customer, so it bypasses
    /// the circuits and delays that tenants share.
    fn brand_account_event(
        &self,
        call: &CallContext,
        outcome: &Outcome,
        claimed: &ClaimedDelivery<'_>,
        duration: std::time::Duration,
    ) -> Option<DeliveryEvent> {
        if !self.provider.adapter.uses_brand_accounts() {
            return None;
        }
        match outcome {
            Outcome::Throttled { retry_after, scope, .. } if !call.is_committed() => Some(match scope {
                ThrottleScope::Sender => self.defer_with_backoff(&claimed.delivery, *retry_after, DeferReason::Sender),
                _ => self.engine.defer_for(*retry_after, DeferReason::Pace),
            }),
            Outcome::Throttled { .. }
            | Outcome::Unknown { reason: Reason { code: ReasonCode::TimedOutAfter, .. }, .. } => {
                let claim = ClaimRef { worker: self.engine.settings.worker_name.clone(), fence: claimed.token.fence };
                Some(DeliveryEvent::Called { claim, outcome: outcome.clone(), duration })
            }
            _ => None,
        }
    }

    /// Makes the delivery wait if its provider could not use Belfry's own store.
    fn defer_for_store_error(
        &self,
        call: &CallContext,
        outcome: &Outcome,
        delivery: &Delivery,
    ) -> Option<DeliveryEvent> {
        let error = call.store_error.get()?.clone();
        if matches!(error, StoreError::Newer(_)) {
            return Some(self.engine.defer_for_newer_version(self.claim, error));
        }
        self.engine
            .deps
            .telemetry
            .record(&TelemetryEvent::StoreUnavailable { operation: delivery.channel.name(), error });
        let is_first_unknown = matches!(outcome, Outcome::Unknown { .. }) && !delivery.this_send_may_have_arrived();
        (!is_first_unknown)
            .then(|| self.engine.defer_for(newer_retry_delay(self.claim.token.fence), DeferReason::Retry))
    }

    /// Whether this attempt's provider instance is still the configured one. The result of a call that began before a
    /// reload says nothing about the new instance.
    pub(crate) fn is_current_provider(&self, provider: &str) -> bool {
        let configured_adapter = self.engine.policy().providers.get(provider).map(|instance| instance.adapter.clone());
        configured_adapter.is_some_and(|instance| Arc::ptr_eq(&instance, &self.provider.adapter))
    }

    /// Records the outcome in the circuit breaker of the provider, or of the upstream service that was called.
    fn record_health(&self, provider: &str, service: Option<&ServiceSlotGuard<'_>>, outcome: &Outcome) {
        let (engine, now) = (self.engine, self.engine.deps.clock.monotonic());
        if let Some(service) = service {
            engine.services.record_outcome(provider, service, outcome, now);
        }
        if !self.is_current_provider(provider) || service.is_some_and(|guard| guard.is_repeated_timeout(outcome)) {
            return;
        }
        let cause = outcome.reason().code;
        if self.peers.len() > 1 && matches!(cause, ReasonCode::ProviderFailed | ReasonCode::CutAfter) {
            return engine.on_circuit_change(provider, None, (engine.health.record_failure(provider, now), cause));
        }
        let service = service.map(|guard| &guard.service);
        let update = engine.health.record(provider, service, outcome, now);
        for evicted_service in update.evicted_services {
            engine.emit_circuit_closed(provider, Some(evicted_service));
        }
        engine.on_circuit_change(provider, service, (update.change, cause));
    }
}
