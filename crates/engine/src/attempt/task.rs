//! The task of one claim: how it is started, which class settings apply to it, and how its result is written.

use std::borrow::Cow;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::{ConfiguredProvider, Policy};
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::{Class, Delivery, DeliveryEvent, SendOrder};
use futures::FutureExt;

use crate::consent::{Claimed, ConsentLookup};
use crate::leases::LeaseGuard;
use crate::permits::ClaimPermit;
use crate::settle::{ClaimedDelivery, SharedState};
use crate::{EngineState, IsolatedAttemptGuard, suppressions};

/// A claim, with what this node has reserved for it.
pub(crate) struct Task {
    pub claim: Box<Claim>,
    pub claimed_when: Claimed,
    pub consent: ConsentLookup,
    pub lease_guard: LeaseGuard,
    /// One of the lane's limited number of claims.
    pub permit: ClaimPermit,
}

/// Starts an attempt in a task of its own.
pub(crate) fn spawn(engine: &SharedState, task: Task, isolated_guard: Option<IsolatedAttemptGuard>) {
    let telemetry = engine.deps.telemetry.clone();
    // Not an async block, which would reserve space for the attempt's future twice.
    let task = AssertUnwindSafe(super::run(engine.clone(), task)).catch_unwind().map(move |result| {
        // After a panic outside the provider call, the lease expires and the sweeper records that, so a sent message
        // does not go unrecorded. A message that panics every time is parked as a poison message.
        if result.is_err() {
            telemetry.record(&TelemetryEvent::TaskPanicked { task: "attempt" });
        }
        drop(isolated_guard);
    });
    engine.deps.tasks.spawn("attempt", Box::pin(task));
}

/// Returns the class settings for a claim, also if its class is no longer configured.
pub(super) fn class_for_claim<'a>(engine: &EngineState, policy: &'a Policy, claim: &Claim) -> Cow<'a, Class> {
    let configured_class = policy.classes.get(&claim.delivery.class);
    let class = configured_class.map_or_else(|| Cow::Owned(engine.class_of(&claim.delivery)), Cow::Borrowed);
    class_for_provider(class, policy.providers.get(&claim.delivery.lane.provider))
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

/// Settles the claim, updates statistics and suppresses a bounced address. Returns the updated delivery if it was
/// written.
pub(super) async fn record_result(
    engine: &EngineState,
    claim: &Claim,
    claimed: ClaimedDelivery<'_>,
    event: DeliveryEvent,
) -> Option<Arc<Delivery>> {
    // Suppress a bounced address before settling. After the settle, a crash would leave no retry that could store the
    // suppression.
    let mut pending_bounce = suppressions::detect_bounce(engine, &claimed.delivery, &event);
    if let Some(bounce) = pending_bounce {
        pending_bounce = Box::pin(engine.suppress_bounce(&Owner::from_notification(&claim.notification), bounce)).await;
    }
    let settled_delivery = engine.settle(claimed, event).await?;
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
