//! Makes the deliveries that a pause deferred due again as soon as that pause is lifted, and those that a cap deferred
//! as soon as the caps change.
//!
//! This only brings their next check forward: the worker that claims a delivery checks both again, and a
//! delivery that is missed here, because of a crash or an outage, is still checked within
//! [`Pause::MAX_RECHECK_INTERVAL`]. Nothing is read from the store until such a change.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::WriteResult;
use belfry_core::ports::due::DueQuery;
use belfry_core::worker::WorkerContext;
use belfry_domain::delivery::DeferReason;
use belfry_domain::pause::{Pause, paused_until};
use belfry_domain::subject::CallSubject;
use belfry_domain::{Delivery, DeliveryEvent, Notification, State, StepContext, UnixMs, step};

use crate::EngineState;
use crate::settle::SharedState;
use crate::sweeper::max_batch_size;

/// The delay before each pass over the lanes. The later passes find the deliveries that other nodes deferred before
/// they saw the change.
const PASS_DELAYS: [Duration; 3] = [Duration::ZERO, Duration::from_secs(2), Duration::from_secs(8)];
/// How far the clock of the node that deferred a delivery may be ahead of this node's.
const CLOCK_SKEW_MARGIN: Duration = Duration::from_secs(10);

pub(super) async fn run(engine: SharedState, worker: WorkerContext) {
    let mut pause_changes = engine.deps.pauses.subscribe();
    let mut known_pauses = engine.current_pauses();
    let (mut remaining_delays, mut next_pass_at) = (PASS_DELAYS.iter(), None);
    let mut includes_caps = false;
    loop {
        tokio::select! {
            biased;
            changed = worker.idle(pause_changes.changed()) => {
                if changed.is_err() {
                    return;
                }
                let previous_pauses = std::mem::replace(&mut known_pauses, engine.current_pauses());
                if !is_any_lifted(previous_pauses.rules(), known_pauses.rules(), engine.deps.clock.now()) {
                    continue;
                }
                remaining_delays = PASS_DELAYS.iter();
            }
            () = engine.caps_changed.notified() => (remaining_delays, includes_caps) = (PASS_DELAYS.iter(), true),
            () = engine.deps.clock.sleep_until(next_pass_at.unwrap_or_default()), if next_pass_at.is_some() => {
                if let Err(error) = resume_all_lanes(&engine, &worker, includes_caps).await {
                    engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "resume", error });
                }
            }
        }
        next_pass_at = remaining_delays.next().map(|delay| engine.deps.clock.monotonic() + *delay);
        includes_caps &= next_pass_at.is_some();
    }
}

/// Whether a pause was removed or changed before its end. A pause that expires needs no pass, because its deliveries
/// are already due at that time.
fn is_any_lifted(previous: &[Pause], current: &[Pause], now: UnixMs) -> bool {
    previous.iter().any(|pause| !pause.is_expired(now) && !current.contains(pause))
}

async fn resume_all_lanes(engine: &EngineState, worker: &WorkerContext, includes_caps: bool) -> Result<(), StoreError> {
    // The whole pass uses one due time, so that the resumed deliveries are claimed in the order of acceptance.
    let context = engine.step_context(None);
    for depth in engine.deps.deliveries.without_history().queue_depths().await?.lanes {
        if depth.waiting > 0 {
            // No pause or cap defers a delivery for longer.
            let until = context.now.plus(Pause::MAX_RECHECK_INTERVAL + CLOCK_SKEW_MARGIN);
            let query = DueQuery { lane: depth.lane, after: context.now, until, limit: max_batch_size() };
            bring_forward(engine, query, worker, |delivery, notification| {
                let waits_for_cap = matches!(delivery.state, State::Deferred { reason: DeferReason::Cap, .. });
                if waits_for_cap && !includes_caps { None } else { resume(engine, delivery, notification, context) }
            })
            .await?;
        }
    }
    Ok(())
}

/// Reads every page of `query`, and stores the deliveries that `reschedule` returns.
pub(super) async fn bring_forward(
    engine: &EngineState,
    mut query: DueQuery,
    worker: &WorkerContext,
    reschedule: impl Fn(&Delivery, &Notification) -> Option<Delivery>,
) -> Result<(), StoreError> {
    while !engine.is_draining() {
        let page = engine.deps.pauses.store().list_earliest_due(query.clone()).await?;
        let (Some((first_delivery, _)), Some((last_delivery, _))) = (page.first(), page.last()) else { break };
        let resumed_deliveries: Vec<Delivery> =
            page.iter().filter_map(|(delivery, notification)| reschedule(delivery, notification)).collect();
        let results = if resumed_deliveries.is_empty() {
            Vec::new()
        } else {
            engine.deps.deliveries.apply(resumed_deliveries).await?
        };
        // More deliveries may be due in the page's last millisecond. Read that millisecond again, unless that would
        // return the same page.
        let has_progressed = results.contains(&WriteResult::Done) || first_delivery.due_at < last_delivery.due_at;
        query.after =
            if has_progressed { last_delivery.due_at.minus(Duration::from_millis(1)) } else { last_delivery.due_at };
        worker.report_progress();
    }
    Ok(())
}

/// Returns the delivery rescheduled for now, unless it waits for something else or another pause still applies to it.
fn resume(
    engine: &EngineState,
    delivery: &Delivery,
    notification: &Notification,
    context: StepContext,
) -> Option<Delivery> {
    let class = engine.class_of(delivery);
    let is_exempt = engine.policy().admission_rules(&delivery.class).pause_exempt;
    let subject = CallSubject::from_delivery(delivery, notification, &class);
    if paused_until(engine.current_pauses().rules(), &subject, is_exempt, context.now).is_some() {
        return None;
    }
    Some(step(delivery, &class, DeliveryEvent::Resumed, context).ok()?.next)
}

#[cfg(test)]
mod tests {
    use belfry_domain::pause::PauseTarget;

    use super::*;

    #[test]
    fn only_removing_or_changing_a_pause_before_its_end_starts_a_pass() {
        let now = UnixMs(1_000);
        let open_ended = || Pause { target: PauseTarget::All, tenant: None, since: now, until: None, forced: false };
        let forced = || Pause { forced: true, ..open_ended() };
        assert!(is_any_lifted(&[open_ended()], &[], now));
        assert!(is_any_lifted(&[forced()], &[open_ended()], now));
        assert!(!is_any_lifted(&[open_ended()], &[forced(), open_ended()], now));
        assert!(!is_any_lifted(&[Pause { until: Some(now), ..open_ended() }], &[], now));
    }
}
