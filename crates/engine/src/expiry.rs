//! Ends the deliveries that expire while a pause, a rate limit or a circuit keeps their lane from being claimed. Any
//! other delivery ends when it is claimed at its expiry.
//!
//! A lane counts as held if its oldest due delivery has waited for a while, because a circuit or a share of a limit is
//! known only to the node that has it. Nothing is read from the store while no lane is held.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::LaneDepth;
use belfry_core::worker::WorkerContext;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::{DeferReason, ParkReason, StopRequest};
use belfry_domain::escalation::EscalationDecision;
use belfry_domain::step::{ExpiryAction, Transition};
use belfry_domain::subject::CallSubject;
use belfry_domain::{Class, Delivery, DeliveryEvent, Lane, Notification, UnixMs};
use futures::future::join_all;

use crate::EngineState;
use crate::admission::{self, AdmissionInput};
use crate::consent::{self, Claimed};
use crate::settle::SharedState;
use crate::unclaimed::UnclaimedWrite;

/// How long a lane's oldest due delivery must have waited before the lane is scanned.
const HELD_AFTER: Duration = Duration::from_secs(5);
const SCAN_INTERVAL: Duration = Duration::from_secs(15);
/// A scan continues where the last one stopped, so it takes two to read the 20,000 deliveries that `docs/missed.md` states.
const PAGES_PER_SCAN: usize = 80;

pub(super) fn is_held(depth: &LaneDepth, now: UnixMs) -> bool {
    depth.oldest_due_at.is_some_and(|due_at| now.since(due_at) >= HELD_AFTER)
}

pub(super) async fn run(engine: SharedState, worker: WorkerContext) {
    let mut held_lanes = engine.held_lanes.subscribe();
    let mut cursors: BTreeMap<Lane, Option<String>> = BTreeMap::new();
    loop {
        let wait_for_lanes = async { held_lanes.wait_for(|lanes| !lanes.is_empty()).await.map(|lanes| lanes.clone()) };
        let Ok(lanes) = worker.idle(wait_for_lanes).await else { return };
        cursors.retain(|lane, _| lanes.contains(lane));
        for lane in lanes {
            let cursor = cursors.entry(lane.clone()).or_default();
            if let Err(error) = scan_lane(&engine, &lane, cursor, &worker).await {
                engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "sweep", error });
            }
        }
        worker.sleep(SCAN_INTERVAL).await;
    }
}

async fn scan_lane(
    engine: &EngineState,
    lane: &Lane,
    cursor: &mut Option<String>,
    worker: &WorkerContext,
) -> Result<(), StoreError> {
    for _ in 0..PAGES_PER_SCAN {
        let page = engine.deps.pauses.store().list_expired(lane, engine.deps.clock.now(), cursor.as_deref()).await?;
        *cursor = page.next_cursor;
        let readable =
            page.deliveries.into_iter().filter_map(|(delivery, notification)| Some((delivery, notification?)));
        end_deliveries(engine, readable.collect()).await?;
        worker.report_progress();
        if cursor.is_none() || engine.is_draining() {
            break;
        }
    }
    Ok(())
}

/// Each write is conditional on the delivery's revision, so it loses to a claim, a cancellation or another node's scan.
async fn end_deliveries(engine: &EngineState, mut expired: Vec<(Delivery, Notification)>) -> Result<(), StoreError> {
    if expired.is_empty() {
        return Ok(());
    }
    let store = engine.deps.deliveries.without_history();
    // What a restore holds may have been sent already, so it waits for the operator.
    let restored_at = store.queue_depths().await?.restored_at;
    expired.retain(|(delivery, _)| restored_at.is_none_or(|restored_at| delivery.due_at > restored_at));
    let mut decisions = Vec::new();
    for (delivery, notification) in &expired {
        decisions.push(async move {
            let transition = transition_at_expiry(engine, delivery, notification).await?;
            Some(UnclaimedWrite { request: transition.next.clone(), transition, notification: Some(notification) })
        });
    }
    let writes = Vec::from_iter(join_all(decisions).await.into_iter().flatten());
    if writes.is_empty() {
        return Ok(());
    }
    engine.write_unclaimed(writes, |deliveries| store.apply(deliveries)).await
}

async fn transition_at_expiry(
    engine: &EngineState,
    delivery: &Delivery,
    notification: &Notification,
) -> Option<Transition> {
    let class = engine.class_of(delivery);
    // After a failed read, the next scan decides.
    let action = match engine.decide_escalation(delivery, notification).await.ok()? {
        Some(EscalationDecision::Unneeded) => ExpiryAction::Stop(StopRequest::Unneeded),
        Some(EscalationDecision::Extend { expires_at }) => ExpiryAction::Extend { expires_at },
        Some(EscalationDecision::Wait { .. } | EscalationDecision::Escalate) => return None,
        None => match decide_unclaimed(engine, delivery, notification, &class).await.ok()?? {
            DeliveryEvent::Admitted(AdmissionVerdict::Stop(stop_request)) => ExpiryAction::Stop(stop_request),
            DeliveryEvent::Admitted(AdmissionVerdict::Suppress(reason)) => ExpiryAction::Suppress(reason),
            DeliveryEvent::Parked(ParkReason::EndpointFailing) => ExpiryAction::Park,
            _ => ExpiryAction::Expire { held_by: find_hold(engine, delivery, notification, &class) },
        },
    };
    engine.unclaimed_step(delivery, &class, DeliveryEvent::ExpiryPassed(action), engine.step_context(None))
}

async fn decide_unclaimed(
    engine: &EngineState,
    delivery: &Delivery,
    notification: &Notification,
    class: &Class,
) -> Result<Option<DeliveryEvent>, StoreError> {
    let inputs = engine.deps.deliveries.without_history().get_inputs(notification.id).await;
    let inputs =
        inputs.or_else(|error| if matches!(error, StoreError::Unavailable(_)) { Err(error) } else { Ok(None) })?;
    let inputs = inputs.as_deref();
    let candidate = AdmissionInput { delivery, notification, inputs, newest_version: None, may_be_outdated: false };
    let consents = consent::load(engine, std::iter::once(candidate), Claimed::AfterWaiting).await;
    admission::decide(engine, candidate, class, &consents).await
}

/// Returns what holds the delivery, as far as this node knows.
fn find_hold(
    engine: &EngineState,
    delivery: &Delivery,
    notification: &Notification,
    class: &Class,
) -> Option<DeferReason> {
    let provider = &delivery.lane.provider;
    if engine.check_pause(&CallSubject::from_delivery(delivery, notification, class)).is_err() {
        Some(DeferReason::Paused)
    } else if !engine.is_healthy(provider) {
        Some(DeferReason::Breaker)
    } else {
        engine.policy().providers.get(provider)?.pace.as_ref().and(Some(DeferReason::Pace))
    }
}
