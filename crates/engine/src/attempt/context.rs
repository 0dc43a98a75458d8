//! What every stage of an attempt reads: the claim, and the configuration that applies to it.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::policy::routing::{RouteSubject, capable_substitute};
use belfry_core::policy::{ConfiguredProvider, DeviceScope, Policy, Route};
use belfry_core::ports::deliveries::Claim;
use belfry_domain::admission::{AdmissionVerdict, check_expiry_and_stop_requests};
use belfry_domain::caps::Cap;
use belfry_domain::delivery::DeferReason;
use belfry_domain::subject::CallSubject;
use belfry_domain::{Class, Delivery, DeliveryEvent, Lane};

use crate::EngineState;
use crate::admission::{self, AdmissionInput};
use crate::consent::BatchConsent;
use crate::failover::Failover;
use crate::leases::HeldLease;

/// How long to defer a delivery whose class or provider is not, or no longer, configured.
const UNCONFIGURED_RETRY_DELAY: Duration = Duration::from_secs(30);

/// The context of one attempt to send a claimed delivery. It does not change during the attempt.
pub(super) struct Attempt<'a> {
    pub engine: &'a EngineState,
    pub claim: &'a Claim,
    pub class: &'a Class,
    /// The caps of the class, if it has any.
    pub caps: Option<&'a [Cap]>,
    pub provider: &'a ConfiguredProvider,
    /// The providers of the delivery's route, including this one. Empty if there is no other.
    pub route: &'a [Route],
    /// Those of them that can send the message, between which it fails over.
    pub peers: Cow<'a, [Route]>,
    /// Whether the provider has peers in any route. Its lanes are then claimed even while its circuit is open.
    pub lane_has_peers: bool,
    pub lease: &'a Arc<HeldLease>,
}

impl<'a> Attempt<'a> {
    /// # Errors
    /// The event to settle if the delivery's escalation stage is not due, or if it has no provider to call.
    pub async fn new(
        engine: &'a EngineState,
        policy: &'a Policy,
        claim: &'a Claim,
        class: &'a Class,
        lease: &'a Arc<HeldLease>,
    ) -> Result<Self, DeliveryEvent> {
        if let Some(event) = engine.check_escalation(claim).await {
            return Err(event);
        }
        let delivery = &claim.delivery;
        let subject = RouteSubject::from_notification(&claim.notification);
        let is_provider_test = claim.notification.is_provider_test();
        let is_held = is_held(policy, claim);
        let provider = policy.providers.get(&delivery.lane.provider);
        let provider = provider.filter(|_| is_provider_test || !policy.is_off_route(delivery, subject));
        let provider = match provider {
            Some(provider) if !is_held && policy.classes.contains_key(&delivery.class) => provider,
            _ => return Err(reroute_or_defer(engine, policy, claim, !is_held && provider.is_none())),
        };
        let route =
            if is_provider_test { &[] } else { policy.peers(delivery.channel, &delivery.lane.provider, subject) };
        let peers = engine.capable_peers(policy, claim, route).await.map_or(Cow::Borrowed(route), Cow::Owned);
        let caps = policy.caps.get(&delivery.class).map(Vec::as_slice);
        let lane_has_peers = policy.peers_in_any_route(&delivery.lane.provider).next().is_some();
        Ok(Self { engine, claim, class, caps, provider, route, peers, lane_has_peers, lease })
    }

    /// Reroutes the delivery if only other providers can send it.
    pub fn require_provider_in(&self, capable: &[Route]) -> Result<(), DeliveryEvent> {
        let lane = &self.claim.delivery.lane;
        let substitute = capable_substitute(capable, &lane.provider, self.claim.notification.id);
        substitute.map_or(Ok(()), |provider| Err(DeliveryEvent::Rerouted(Lane::new(provider, lane.priority))))
    }

    /// Whether a store write precedes the call: the at-most-once mark or cap reservations.
    pub fn writes_before_call(&self) -> bool {
        self.class.is_at_most_once() || self.caps.is_some()
    }

    pub fn candidate(&self, delivery: &'a Delivery) -> AdmissionInput<'a> {
        AdmissionInput { delivery, ..self.claim.into() }
    }

    pub fn subject(&self, delivery: &'a Delivery) -> CallSubject<'a> {
        CallSubject::from_delivery(delivery, &self.claim.notification, self.class)
    }

    pub fn failover(&'a self, delivery: &'a Delivery, consents: &'a BatchConsent) -> Failover<'a> {
        let consent = consents.get(delivery.id).ok();
        Failover {
            engine: self.engine,
            peers: &self.peers,
            delivery,
            class: self.class,
            subject: self.subject(delivery),
            consent,
        }
    }

    pub fn is_admitted(&self, delivery: &Delivery, consents: &BatchConsent) -> bool {
        admission::check_consent(self.engine, self.candidate(delivery), self.class, consents)
            == Ok(AdmissionVerdict::Call)
    }
}

fn is_held(policy: &Policy, Claim { delivery, notification, .. }: &Claim) -> bool {
    policy.held.providers.contains(&delivery.lane.provider)
        || policy.held.includes(&delivery.class, &notification.environment, [delivery.channel].into_iter())
}

/// Returns the event for a delivery that is held, whose class is not configured, or that must move to another provider.
fn reroute_or_defer(engine: &EngineState, policy: &Policy, claim: &Claim, must_reroute: bool) -> DeliveryEvent {
    let (delivery, renderer) = (&claim.delivery, &engine.deps.renderer);
    let app_and_environment =
        claim.inputs.as_deref().and_then(|inputs| renderer.device_app_and_environment(inputs, &delivery.slot));
    let (app, environment) = app_and_environment.unwrap_or_default();
    let device = DeviceScope { app: app.as_deref(), environment: environment.as_deref() }
        .with_address(delivery.channel, &delivery.address_mask);
    let subject = RouteSubject::from_notification(&claim.notification);
    let new_provider = policy.provider_in_route(delivery.channel, device, subject, delivery.notification);
    let (version, newest_version) = claim.collapse_versions();
    match (check_expiry_and_stop_requests(delivery, version, newest_version, engine.deps.clock.now()), new_provider) {
        (AdmissionVerdict::Call, Some(new_provider)) if must_reroute => {
            DeliveryEvent::Rerouted(Lane::new(new_provider, delivery.lane.priority))
        }
        (AdmissionVerdict::Call, _) => {
            if must_reroute {
                let provider = delivery.lane.provider.clone();
                engine
                    .deps
                    .telemetry
                    .record(&TelemetryEvent::Provider { provider, event: ProviderEvent::Unconfigured });
            }
            engine.defer_for(UNCONFIGURED_RETRY_DELAY, DeferReason::Unconfigured)
        }
        (verdict, _) => DeliveryEvent::Admitted(verdict),
    }
}
