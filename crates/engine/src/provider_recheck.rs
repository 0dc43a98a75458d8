//! Makes the deliveries that wait for a failing provider due again when an operator diverts it, or asks to try it again.
//!
//! This only brings their next check forward. The worker that claims a delivery decides whether it moves, is sent or
//! keeps waiting, and a delivery that is missed here is checked when its wait ends.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::routing::RouteSubject;
use belfry_core::ports::StoreError;
use belfry_core::ports::due::DueQuery;
use belfry_core::worker::WorkerContext;
use belfry_domain::delivery::DeferReason;
use belfry_domain::{Delivery, DeliveryEvent, Notification, State, UnixMs, step};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::EngineState;
use crate::resume::bring_forward;
use crate::settle::SharedState;
use crate::sweeper::max_batch_size;

/// The delay before each pass. The first lets every node read the operator's change. The later ones find the resends
/// that were held again until a trial call had succeeded.
const PASS_DELAYS: [Duration; 3] = [Duration::from_secs(3), Duration::from_secs(3), Duration::from_secs(8)];
/// Deliveries that are due later than this are not read, because nearly all of them are scheduled messages.
const LOOKAHEAD: Duration = Duration::from_secs(3_600);

/// The providers whose deliveries the next passes read.
#[derive(Default)]
pub(super) struct RecheckRequests {
    providers: Mutex<BTreeSet<String>>,
    added: Notify,
}

impl RecheckRequests {
    pub fn add(&self, provider: &str) {
        self.providers().insert(provider.to_owned());
        self.added.notify_one();
    }

    fn providers(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.providers.lock()
    }
}

pub(super) async fn run(engine: SharedState, worker: WorkerContext) {
    loop {
        worker.idle(engine.recheck_requests.added.notified()).await;
        let requested_at = engine.deps.clock.now();
        let mut providers = std::mem::take(&mut *engine.recheck_requests.providers());
        // A resend that moves to a peer can be held there too.
        let policy = engine.policy();
        let peers = Vec::from_iter(providers.iter().flat_map(|provider| policy.peers_in_any_route(provider)));
        providers.extend(peers.into_iter().map(|peer| peer.provider.clone()));
        for delay in PASS_DELAYS {
            worker.sleep(delay).await;
            if let Err(error) = recheck_lanes(&engine, &providers, requested_at, &worker).await {
                engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "resume", error });
            }
        }
    }
}

async fn recheck_lanes(
    engine: &EngineState,
    providers: &BTreeSet<String>,
    requested_at: UnixMs,
    worker: &WorkerContext,
) -> Result<(), StoreError> {
    let context = engine.step_context(None);
    let reschedule = |delivery: &Delivery, notification: &Notification| {
        // The circuit is checked again before a call, so ending this wait is always safe.
        let waits_for_circuit = matches!(delivery.state, State::Deferred { reason: DeferReason::Breaker, .. });
        // A delivery that was called since then could not move, and keeps its backoff.
        let can_move = delivery.last_call_at() < requested_at && is_diverted(engine, delivery, notification);
        if !waits_for_circuit && !can_move {
            return None;
        }
        Some(step(delivery, &engine.class_of(delivery), DeliveryEvent::ProviderOverridden, context).ok()?.next)
    };
    for depth in engine.deps.deliveries.without_history().queue_depths().await?.lanes {
        if depth.waiting > 0 && providers.contains(&depth.lane.provider) {
            let until = context.now.plus(LOOKAHEAD);
            let query = DueQuery { lane: depth.lane, after: context.now, until, limit: max_batch_size() };
            bring_forward(engine, query, worker, reschedule).await?;
        }
    }
    Ok(())
}

/// Whether a diversion includes the delivery, and its route has another provider to take it.
fn is_diverted(engine: &EngineState, delivery: &Delivery, notification: &Notification) -> bool {
    let policy = engine.policy();
    let provider = &delivery.lane.provider;
    let peers = policy.peers(delivery.channel, provider, RouteSubject::from_notification(notification));
    let Some(route) = peers.iter().find(|route| route.provider == *provider && route.diverted) else { return false };
    let allowed_after_unknown =
        route.diverts_unconfirmed || policy.admission_rules(&delivery.class).failover_after_unknown;
    delivery.may_fail_over(&engine.class_of(delivery), allowed_after_unknown)
        && peers.iter().any(|peer| !peer.diverted && !delivery.has_failed_over_from(&peer.provider))
}
