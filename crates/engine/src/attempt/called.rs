//! The last stage of an attempt: calls the provider, tells the circuits and trackers what the call showed, and turns
//! its outcome into the event to settle.

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::provider::CallContext;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::DeferReason;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Outcome, Priority, Reason, ReasonCode};
use futures::FutureExt;

use super::{Attempt, Prepared};
use crate::caps::CapReservations;
use crate::deferrals::MAX_BACKOFF;
use crate::devices::PushCall;
use crate::endpoints::EndpointLookup;
use crate::refusals::CallRefusals;
use crate::services::ServiceCall;
use crate::{sender_stop, unknown_outcomes};

/// A provider call that has ended.
pub(super) struct Called<'c, 'a> {
    prepared: &'c mut Prepared<'a>,
    delivery: &'c Delivery,
    context: CallContext,
    /// `None` if shutdown aborted the call before it could have an effect.
    outcome: Option<Outcome>,
    duration: Duration,
}

/// Whose health a call's outcome shows. That decides which circuits and trackers record it.
enum Evidence {
    /// Nothing, because Belfry itself stopped the call.
    None(DeliveryEvent),
    /// One brand's account, which is throttled, revoked or slow. The circuits and delays that tenants share stay as is.
    BrandAccount(Outcome),
    /// The provider, the sender and the address.
    Provider(Outcome),
}

impl<'c, 'a> Called<'c, 'a> {
    /// Calls the provider. A panic, or an abort once the call may have had an effect, is an unknown outcome.
    pub async fn new(prepared: &'c mut Prepared<'a>, delivery: &'c Delivery, read_at: MonotonicTime) -> Self {
        let &Attempt { engine, claim, provider, .. } = prepared.attempt;
        prepared.reservations.iter_mut().for_each(CapReservations::mark_call_started);
        let started_at = engine.deps.clock.monotonic();
        let gate = prepared.send_gate(delivery, read_at);
        let mut context = CallContext::new(gate.clone());
        if delivery.channel == ChannelKind::Webhook {
            let traceparent = engine.deps.telemetry.tracer().and_then(|tracer| tracer.call_traceparent(claim));
            context.traceparent = traceparent.or_else(|| claim.notification.traceparent.clone());
            prepared.endpoint.iter().for_each(|endpoint| endpoint.add_credentials(&mut context));
        }
        context.is_high_priority = delivery.lane.priority == Priority::High;
        context.is_login_code = claim.notification.is_login_code();
        let needs_notification = delivery.channel == ChannelKind::Inbox || provider.adapter.uses_brand_accounts();
        context.notification = needs_notification.then(|| claim.notification.clone().into());

        let call = async {
            let call = provider.adapter.send(&prepared.outgoing, &context);
            match &prepared.reservations {
                Some(reservations) => reservations.abort_at_expiry(call, &context).await,
                None => call.await,
            }
        };
        let unknown = |code| Outcome::Unknown { retry_after: None, reason: Reason::new(code) };
        let mut abort_calls = engine.abort_calls.subscribe();
        let outcome = tokio::select! {
            biased;
            result = AssertUnwindSafe(call).catch_unwind() => Some(result.unwrap_or_else(|_| {
                engine.deps.telemetry.record(&TelemetryEvent::TaskPanicked { task: "attempt" });
                unknown(ReasonCode::Panicked)
            })),
            _ = abort_calls.wait_for(|aborted| *aborted) => context.is_committed().then(|| unknown(ReasonCode::ShutDown)),
            never = prepared.recheck_until_committed(delivery, &gate, &context, read_at) => match never {},
        };
        let duration = engine.deps.clock.monotonic().saturating_sub(started_at);
        Self { prepared, delivery, context, outcome, duration }
    }

    /// Records what the call showed, and returns the event to settle.
    pub async fn into_event(mut self) -> DeliveryEvent {
        let event = match self.take_evidence() {
            Evidence::None(event) => event,
            Evidence::BrandAccount(outcome) => {
                self.refusals().record_streaks(&outcome);
                self.brand_account_event(outcome)
            }
            Evidence::Provider(outcome) => {
                self.refusals().record_streaks(&outcome);
                let outcome = self.record_for_provider(outcome).await;
                self.provider_event(outcome)
            }
        };
        self.prepared.reservations.iter_mut().for_each(|reservations| reservations.mark_call_ended(&event));
        self.prepared.attempt.failover(self.delivery, &self.prepared.admitted.consents).after_call(event)
    }

    fn take_evidence(&mut self) -> Evidence {
        let Some(outcome) = self.outcome.take() else { return Evidence::None(DeliveryEvent::Released) };
        let is_throttled_or_slow = matches!(
            outcome,
            Outcome::Throttled { .. } | Outcome::Unknown { reason: Reason { code: ReasonCode::TimedOutAfter, .. }, .. }
        );
        if let Some(stop_request) = self.context.stop_request.get() {
            Evidence::None(DeliveryEvent::Admitted(AdmissionVerdict::Stop(stop_request.clone())))
        } else if let Some(deferral) = self.defer_for_store_error(&outcome) {
            Evidence::None(deferral)
        } else if is_throttled_or_slow && self.prepared.attempt.provider.adapter.uses_brand_accounts() {
            Evidence::BrandAccount(outcome)
        } else {
            Evidence::Provider(outcome)
        }
    }

    /// Makes the delivery wait if its provider could not use Belfry's own store.
    fn defer_for_store_error(&self, outcome: &Outcome) -> Option<DeliveryEvent> {
        let &Attempt { engine, claim, .. } = self.prepared.attempt;
        let error = self.context.store_error.get()?.clone();
        let operation = self.delivery.channel.name();
        engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation, error });
        let is_first_unknown =
            matches!(outcome, Outcome::Unknown { .. }) && !self.delivery.this_send_may_have_arrived();
        // The fence grows with every claim, so the delay doubles each time.
        let delay = Duration::from_secs(1 << claim.token.fence.clamp(1, 16)).min(MAX_BACKOFF);
        (!is_first_unknown).then(|| engine.defer_for(delay, DeferReason::Retry))
    }

    /// Updates every circuit and tracker. They can reinterpret the outcome, as when a refusal is the account's fault.
    async fn record_for_provider(&self, outcome: Outcome) -> Outcome {
        let Prepared { attempt, outgoing, device, endpoint, service, .. } = &*self.prepared;
        let &Attempt { engine, claim, class, provider, .. } = *attempt;
        let delivery = self.delivery;
        engine.deps.telemetry.tracer().inspect(|tracer| tracer.record_call(claim, self.duration, &outcome));
        engine.call_slots.record_duration(&delivery.lane.provider, self.duration);
        if let Some(service) = service {
            ServiceCall { engine, provider, delivery }.record_latency(service, self.duration);
        }
        let mut outcome = self.refusals().record_outcome(outcome);
        if let Some(device) = device {
            outcome = device.ignore_stale_rejection(outcome, engine.deps.clock.now());
        }
        engine.record_retry_after(delivery, &outcome);
        // A wrong-app rejection is not reported as a misconfiguration here. It affects only that token, unless most
        // tokens are rejected, which opens the circuit.
        if let Outcome::Refused { reason } = &outcome
            && matches!(reason.code, ReasonCode::SetupRefused | ReasonCode::ThirdPartyRefused)
        {
            engine.emit_provider_event(&delivery.lane.provider, ProviderEvent::Misconfigured { reason: reason.code });
        }
        if delivery.channel.is_push() {
            let push =
                PushCall { engine, claim, provider, delivery, address: &outgoing.address, device: device.as_ref() };
            outcome = push.record_outcome(outcome, &class.retry).await;
        }
        self.record_health(&outcome);
        sender_stop::record_reported_stop(engine, claim, provider, outgoing, &outcome).await;
        sender_stop::record_recipient_ids(engine, claim, &self.context).await;
        let endpoints = EndpointLookup { engine, claim, provider, delivery };
        endpoints.record_outcome(outcome, endpoint.as_ref(), &self.context).await
    }

    /// Records the outcome in the circuit breaker of the provider, or of the upstream service that was called.
    fn record_health(&self, outcome: &Outcome) {
        let Attempt { engine, provider, peers, .. } = self.prepared.attempt;
        let name = &self.delivery.lane.provider;
        let service = self.prepared.service.as_ref();
        let now = engine.deps.clock.monotonic();
        if let Some(service) = service {
            engine.services.record_outcome(name, service, outcome, now);
        }
        if !engine.is_current_provider(name, provider)
            || service.is_some_and(|guard| guard.is_repeated_timeout(outcome))
        {
            return;
        }
        let cause = outcome.reason().code;
        if peers.len() > 1 && matches!(cause, ReasonCode::ProviderFailed | ReasonCode::CutAfter) {
            return engine.on_circuit_change(name, None, engine.health.record_failure(name, now), cause);
        }
        let service = service.map(|guard| &guard.service);
        let update = engine.health.record(name, service, outcome, now);
        for evicted_service in update.evicted_services {
            engine.emit_circuit_closed(name, Some(evicted_service));
        }
        engine.on_circuit_change(name, service, update.change, cause);
    }

    fn refusals(&self) -> CallRefusals<'_, '_> {
        let Prepared { attempt: &Attempt { engine, claim, class, provider, .. }, ref outgoing, .. } = *self.prepared;
        CallRefusals { engine, provider, class, notification: &claim.notification, delivery: self.delivery, outgoing }
    }

    fn brand_account_event(&self, outcome: Outcome) -> DeliveryEvent {
        let engine = self.prepared.attempt.engine;
        match outcome {
            Outcome::Throttled { retry_after, scope, .. } if !self.context.is_committed() => match scope {
                ThrottleScope::Sender => engine.defer_with_backoff(self.delivery, retry_after, DeferReason::Sender),
                _ => engine.defer_for(retry_after, DeferReason::Pace),
            },
            outcome => self.called_event(outcome),
        }
    }

    fn provider_event(&self, mut outcome: Outcome) -> DeliveryEvent {
        let &Attempt { engine, claim, provider, .. } = self.prepared.attempt;
        unknown_outcomes::delay_retry_for_receipt(provider, self.delivery, &mut outcome);
        self.refusals().delay_first_resend(&mut outcome);
        if claim.inputs.as_deref().is_some_and(|inputs| engine.deps.renderer.contains_login_code(inputs)) {
            outcome.redact_long_numbers();
        }
        match outcome {
            Outcome::NotAccepted { reason, .. } if reason.code == ReasonCode::LeaseLost => DeliveryEvent::Released,
            outcome => self.called_event(outcome),
        }
    }

    fn called_event(&self, outcome: Outcome) -> DeliveryEvent {
        let &Attempt { engine, claim, .. } = self.prepared.attempt;
        let claim = ClaimRef { worker: engine.settings.worker_name.clone(), fence: claim.token.fence };
        DeliveryEvent::Called { claim, outcome, duration: self.duration }
    }
}
