//! The task of one claim: it starts an attempt if the delivery has a provider to call, and settles the result.

use std::borrow::Cow;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::routing::RouteSubject;
use belfry_core::policy::{ConfiguredProvider, DeviceScope, Policy};
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::admission::{AdmissionVerdict, check_expiry_and_stop_requests};
use belfry_domain::delivery::DeferReason;
use belfry_domain::{Class, Delivery, DeliveryEvent, Lane, SendOrder, UnixMs};
use futures::FutureExt;

use super::Attempt;
use crate::consent::ConsentLookup;
use crate::leases::LeaseGuard;
use crate::permits::ClaimPermit;
use crate::rate_limiter::RatePermit;
use crate::settle::{ClaimedDelivery, DeliverySnapshot, SettleResult, SharedState};
use crate::{EngineState, IsolatedAttemptGuard, suppressions};

/// How long to defer a delivery whose class or provider is not, or no longer, configured.
const UNCONFIGURED_RETRY_DELAY: std::time::Duration = std::time::Duration::from_secs(30);

/// Starts an attempt in a task of its own.
pub(crate) fn spawn(
    engine: &SharedState,
    claim: (Box<Claim>, ConsentLookup),
    lease_guard: LeaseGuard,
    permits: (ClaimPermit, Option<RatePermit>),
    isolated_guard: Option<IsolatedAttemptGuard>,
) {
    let telemetry = engine.deps.telemetry.clone();
    // Not an async block, which would reserve space for the attempt's future twice.
    let task = AssertUnwindSafe(run(engine.clone(), claim, lease_guard, permits)).catch_unwind().map(move |result| {
        // After a panic outside the provider call, the lease expires and the sweeper records that, so a sent message
        // does not go unrecorded. A message that panics every time is parked as a poison message.
        if result.is_err() {
            telemetry.record(&TelemetryEvent::TaskPanicked { task: "attempt" });
        }
        drop(isolated_guard);
    });
    engine.deps.tasks.spawn("attempt", Box::pin(task));
}

/// Runs one attempt to completion. The permit is released when the call ends, and the lease guard once the outcome is
/// recorded.
async fn run(
    engine: SharedState,
    (claim, consent): (Box<Claim>, ConsentLookup),
    lease_guard: LeaseGuard,
    (permit, rate_permit): (ClaimPermit, Option<RatePermit>),
) {
    let trace = engine.deps.telemetry.tracer().map(|tracer| (tracer, engine.deps.clock.now()));
    let policy = engine.policy();
    let provider = policy.providers.get(&claim.delivery.lane.provider);
    let configured_class = policy.classes.get(&claim.delivery.class);
    let class = configured_class.map_or_else(|| Cow::Owned(engine.class_of(&claim.delivery)), Cow::Borrowed);
    let class = class_for_provider(class, provider);
    let subject = RouteSubject::from_notification(&claim.notification);
    let is_provider_test = claim.notification.is_provider_test();
    let is_held = is_held(&policy, &claim);
    let is_off_route = !is_provider_test && policy.is_off_route(&claim.delivery, subject);
    let must_reroute = !is_held && (provider.is_none() || is_off_route);
    let claimed = ClaimedDelivery {
        delivery: DeliverySnapshot::Claimed(&claim.delivery),
        notification: Some(&claim.notification),
        token: claim.token,
        class: &class,
        provider,
    };
    let capable_peers;
    let pending_settle = match (engine.check_escalation(&claim).await, provider) {
        (Some(event), _) => Some((claimed, event)),
        (None, Some(provider)) if configured_class.is_some() && !is_held && !must_reroute => {
            let peers = policy.peers(claim.delivery.channel, &claim.delivery.lane.provider, subject);
            let peers = if is_provider_test { &[] } else { peers };
            capable_peers = engine.capable_peers(&policy, &claim, peers).await;
            let caps = policy.caps.get(&claim.delivery.class).map(Vec::as_slice);
            let attempt = Attempt {
                engine: &engine,
                claim: &claim,
                consent,
                class: &class,
                caps,
                provider,
                route: peers,
                peers: capable_peers.as_deref().unwrap_or(peers),
                lane_has_peers: policy.peers_in_any_route(&claim.delivery.lane.provider).next().is_some(),
                lease: &lease_guard.lease,
            };
            attempt.run(claimed, rate_permit).await
        }
        _ => Some((claimed, reroute_or_defer(&engine, &policy, &claim, must_reroute))),
    };
    // Release the permit so that the provider can take the next call while this outcome is written.
    let settle_guard = engine.permits.begin_settle();
    drop(permit);
    let settled_delivery = match pending_settle {
        Some((claimed, event)) => record_outcome(&engine, &claim, claimed, event).await,
        None => None,
    };
    trace.inspect(|(tracer, started_at)| tracer.record_claim(&claim, *started_at, settled_delivery.as_deref()));
    drop((lease_guard, settle_guard));
}

/// Overrides the class's settings for a provider that has its own retry schedule, is polled for receipts, or cannot
/// make a second copy.
pub(crate) fn class_for_provider<'a>(class: Cow<'a, Class>, provider: Option<&ConfiguredProvider>) -> Cow<'a, Class> {
    let Some(ConfiguredProvider { adapter, .. }) = provider else { return class };
    match (adapter.endpoint_rules(), adapter.receipt_poller()) {
        (Some(rules), _) => Cow::Owned(rules.webhook_class(class.into_owned())),
        // The first poll for the receipt happens when the receipt window closes.
        (None, Some(poller)) => {
            let receipt_window = class.receipt_window.min(poller.delay());
            Cow::Owned(Class { receipt_window, ..class.into_owned() })
        }
        (None, None) if class.is_at_most_once() && adapter.deduplicates_atomically() => {
            Cow::Owned(Class { send_order: SendOrder::SendThenRecord, ..class.into_owned() })
        }
        (None, None) => class,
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
    match (expiry_and_stop_verdict(claim, engine.deps.clock.now()), new_provider) {
        (AdmissionVerdict::Call, Some(new_provider)) if must_reroute => {
            DeliveryEvent::Rerouted(Lane::new(new_provider, delivery.lane.priority))
        }
        (AdmissionVerdict::Call, _) => engine.defer_for(UNCONFIGURED_RETRY_DELAY, DeferReason::Unconfigured),
        (verdict, _) => DeliveryEvent::Admitted(verdict),
    }
}

/// Settles the claim, updates statistics and suppresses a bounced address. Returns the updated delivery if it was
/// written.
async fn record_outcome(
    engine: &EngineState,
    claim: &Claim,
    claimed: ClaimedDelivery<'_>,
    event: DeliveryEvent,
) -> Option<Arc<Delivery>> {
    // Suppress first: once the delivery has ended, nothing would make up for a crash.
    let mut pending_bounce = suppressions::detect_bounce(engine, &claimed.delivery, &event);
    if let Some(bounce) = pending_bounce {
        pending_bounce = Box::pin(engine.suppress_bounce(&Owner::from_notification(&claim.notification), bounce)).await;
    }
    let SettleResult::Done(settled_delivery) = engine.settle(claimed, event).await else { return None };
    if let Some(template) = claim.notification.template.as_ref().filter(|_| !settled_delivery.state.is_waiting()) {
        engine.deps.telemetry.record(&TelemetryEvent::TemplateUsed {
            template: template.name.clone(),
            state: Some(settled_delivery.state.name()),
        });
    }
    if let Some(bounce) = pending_bounce {
        // The settle has waited for the store to recover.
        Box::pin(engine.suppress_bounce(&Owner::from_notification(&claim.notification), bounce)).await;
    }
    Some(settled_delivery)
}

fn expiry_and_stop_verdict(claim: &Claim, now: UnixMs) -> AdmissionVerdict {
    let (version, newest_version) = claim.collapse_versions();
    check_expiry_and_stop_requests(&claim.delivery, version, newest_version, now)
}
