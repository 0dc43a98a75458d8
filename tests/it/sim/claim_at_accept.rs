//! Tests of claiming a delivery while it is accepted: when the engine does so, and how failed accepts and crashes
//! affect those claims.

use std::mem::discriminant;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_domain::delivery::ParkReason;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::{Delivery, Outcome, Reason, ReasonCode, State};
use tokio::sync::oneshot;

use super::accept_path::Intent;
use super::invariants;
use super::provider::POISON_MARKER;
use super::scenario::{RunPlan, SimRun};
use super::timing_regressions::{intent, plan};
use super::world::{AcceptFault, LEASE_DURATION, Phase};

fn single_intent_plan(seed: u64, class: &'static str) -> RunPlan {
    plan(seed, 1, vec![intent("only".into(), class)])
}

fn claimed_at_accept_count(run: &SimRun) -> usize {
    let count = |event: &TelemetryEvent| if let TelemetryEvent::ClaimedAtAccept { count } = event { *count } else { 0 };
    run.world.observations().events.iter().map(count).sum()
}

fn stored_delivery(run: &SimRun, key: &str) -> Delivery {
    let id = run.world.observations().acknowledged_ids[key];
    run.read_record(id).unwrap().deliveries.remove(0)
}

#[test]
fn a_delivery_claimed_at_accept_has_the_same_record_and_events_as_a_queued_one() {
    for class in ["code", "receipt", "marketing"] {
        let [claimed, queued] = [false, true].map(|always_queues| {
            let run = SimRun::new(single_intent_plan(0, class));
            run.world.observations().always_queues = always_queues;
            assert!(run.run_to_completion());
            assert_eq!(claimed_at_accept_count(&run), usize::from(!always_queues), "{class}");
            let delivery = stored_delivery(&run, "only");
            let timeline: Vec<_> = delivery.timeline.entries.iter().map(|entry| discriminant(&entry.event)).collect();
            let observed = run.world.observations();
            let transitions = observed.events.iter().filter_map(|event| match event {
                TelemetryEvent::Transitioned { telemetry, .. } => Some(discriminant(telemetry)),
                _ => None,
            });
            (delivery.state, delivery.rev, delivery.attempts, timeline, transitions.collect::<Vec<_>>())
        });
        assert_eq!(claimed, queued, "{class}");
    }
}

#[test]
fn a_scheduled_delivery_is_queued() {
    let scheduled = Intent { send_after: Duration::from_secs(1), ..intent("later".into(), "receipt") };
    let run = SimRun::new(plan(0, 1, vec![scheduled]));
    assert!(run.run_to_completion());
    assert_eq!((claimed_at_accept_count(&run), stored_delivery(&run, "later").state), (0, State::Accepted));
}

#[test]
fn claiming_at_accept_stops_during_a_backlog_and_resumes_after_it() {
    for seed in 0..4 {
        let mut intents: Vec<Intent> = (0..30).map(|index| intent(format!("burst-{index}"), "receipt")).collect();
        intents.push(Intent { request_at: Duration::from_millis(700), ..intent("behind".into(), "receipt") });
        intents.push(Intent { request_at: Duration::from_millis(20_500), ..intent("after".into(), "receipt") });
        let run =
            SimRun::new(RunPlan { provider_latency: Duration::from_millis(200), ..plan(seed, 1, intents.clone()) });
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &intents, finished), Vec::<String>::new(), "seed {seed}");
        // At most five claims for the burst, which is the provider's concurrency limit, and one for the last intent.
        assert!((1..=6).contains(&claimed_at_accept_count(&run)), "seed {seed}");
        let behind_backlog_id = stored_delivery(&run, "behind").id;
        let observed = run.world.observations();
        let position = observed.received_messages.iter().position(|message| message.delivery == behind_backlog_id);
        // Calls that are in flight together may arrive in any order.
        assert!(position >= Some(30 - 4), "seed {seed}: overtook the backlog, at {position:?}");
        let last_accept_index =
            observed.events.iter().rposition(|event| matches!(event, TelemetryEvent::IntentAccepted { .. }));
        let last_claim_index =
            observed.events.iter().rposition(|event| matches!(event, TelemetryEvent::ClaimedAtAccept { .. }));
        assert!(last_claim_index > last_accept_index, "seed {seed}: the last intent was queued");
    }
}

#[test]
fn nothing_is_claimed_at_accept_until_an_open_circuit_has_fully_closed() {
    let intents = [("opens", 0), ("open", 2), ("recovering", 12), ("closed", 30)].map(|(key, secs)| Intent {
        request_at: Duration::from_millis(secs * 1_000 + 100),
        ..intent(key.into(), "receipt")
    });
    let run = SimRun::new(plan(0, 1, intents.into()));
    run.world.observations().next_call_failure = Some(Outcome::Throttled {
        retry_after: Duration::from_secs(10),
        scope: ThrottleScope::Provider,
        reason: Reason::new(ReasonCode::RateLimited),
    });
    assert!(run.run_to_completion());
    assert_eq!(claimed_at_accept_count(&run), 2, "only the first and the last");
    // Revision 2 means one claim and one settle, so the delivery was not claimed just to be deferred.
    let delayed_delivery = stored_delivery(&run, "open");
    assert_eq!((delayed_delivery.state, delayed_delivery.rev), (State::Accepted, 2));
}

#[test]
fn a_drain_waits_for_an_in_flight_claim_at_accept_and_later_deliveries_are_queued() {
    let run = SimRun::new(plan(0, 1, Vec::new()));
    run.world.observations().next_accept_fault = Some(AcceptFault::ReplyDelayed(Duration::from_millis(200)));
    let (engine, world, accept_path) = (run.start_node(1), run.world.clone(), run.node_accept_path(1));
    let (result_tx, mut result_rx) = oneshot::channel();
    let script = async move {
        world.sim.sleep(Duration::from_millis(100)).await;
        let drain = async {
            world.sim.sleep(Duration::from_millis(100)).await;
            engine.drain(LEASE_DURATION, LEASE_DURATION).await;
            world.observations().received_messages.len()
        };
        let [before, after] = ["before", "after"].map(|key| intent(key.into(), "receipt"));
        let (_, sent_count) = tokio::join!(accept_path.submit(&before), drain);
        let late_id = accept_path.submit(&after).await.unwrap();
        result_tx.send((sent_count, late_id)).unwrap();
    };
    run.world.sim.spawn(1, Box::pin(script));
    run.world.sim.run(run.world.sim.now() + LEASE_DURATION, || false);
    let (sent_when_drained, late_id) = result_rx.try_recv().unwrap();
    assert_eq!((sent_when_drained, claimed_at_accept_count(&run)), (1, 1));
    let late_delivery = run.read_record(late_id).unwrap().deliveries.remove(0);
    assert_eq!((late_delivery.state, late_delivery.rev), (State::Queued, 0));
}

#[test]
fn the_claim_of_a_failed_accept_is_released_without_expiring() {
    for fault in [AcceptFault::ReplyLost, AcceptFault::AppliedLate(Duration::from_millis(20))] {
        for class in ["receipt", "marketing"] {
            let run = SimRun::new(single_intent_plan(0, class));
            run.world.observations().next_accept_fault = Some(fault);
            assert!(run.run_to_completion());
            let delivery = stored_delivery(&run, "only");
            assert_eq!((delivery.state, delivery.expired_leases, delivery.maybe_sent), (State::Accepted, 0, false));
            assert_eq!(claimed_at_accept_count(&run), 0, "{class}: a failed accept started an attempt");
            let observed = run.world.observations();
            assert!(observed.next_accept_fault.is_none(), "{class}: no claim was offered");
            assert_eq!(observed.received_messages.len(), 1, "{class}");
        }
    }
}

#[test]
fn the_delivery_is_sent_although_its_caller_disconnects() {
    let run = SimRun::new(plan(0, 1, Vec::new()));
    run.world.observations().next_accept_fault = Some(AcceptFault::ReplyDelayed(Duration::from_millis(200)));
    run.start_all_nodes();
    let (sim, accept_path) = (run.world.sim.clone(), run.node_accept_path(1));
    let caller = async move {
        sim.sleep(Duration::from_millis(100)).await;
        let intent = intent("only".into(), "receipt");
        tokio::select! {
            biased;
            _ = accept_path.submit(&intent) => panic!("the reply was not delayed"),
            () = sim.sleep(Duration::from_millis(100)) => {}
        }
    };
    run.world.sim.spawn(1, Box::pin(caller));
    let is_sent = || !run.world.observations().received_messages.is_empty();
    assert!(run.world.sim.run(run.world.sim.now() + LEASE_DURATION, is_sent), "not sent within the first lease");
    assert_eq!(claimed_at_accept_count(&run), 1);
}

#[test]
fn an_at_most_once_delivery_not_yet_marked_attempted_is_sent_after_a_crash() {
    let crash_free_run = SimRun::new(single_intent_plan(0, "marketing"));
    assert!(crash_free_run.run_to_completion());
    assert_eq!(claimed_at_accept_count(&crash_free_run), 1);
    let mut checked_count = 0;
    for poll in 1..=crash_free_run.world.sim.poll_count(1) {
        let run = SimRun::new(RunPlan { crash_polls: [(1, vec![poll])].into(), ..single_intent_plan(0, "marketing") });
        assert!(run.run_to_completion());
        if run.world.observations().phase_at_crash == Some(Phase::Claimed) {
            let delivery = stored_delivery(&run, "only");
            assert_eq!((delivery.state, delivery.maybe_sent), (State::Accepted, false), "poll {poll}");
            assert_eq!((delivery.expired_leases, delivery.expired_leases_alone), (1, 0), "poll {poll}");
            assert_eq!(run.world.observations().received_messages.len(), 1, "poll {poll}");
            checked_count += 1;
        }
    }
    assert!(checked_count > 0, "no crash fell between the claim and the mark");
}

/// A delivery is parked after crashing workers that run it in isolation. A claim made at accept never counts as
/// isolated, even if it is the node's only claim.
#[test]
fn parking_takes_as_many_crashes_as_for_a_queued_delivery() {
    for always_queues in [false, true] {
        let intents = vec![intent(POISON_MARKER.into(), "receipt"), intent("innocent".into(), "receipt")];
        let run = SimRun::new(plan(0, 1, intents));
        run.world.observations().always_queues = always_queues;
        assert!(run.run_to_completion());
        assert_eq!(claimed_at_accept_count(&run) == 0, always_queues);
        let poison_delivery = stored_delivery(&run, POISON_MARKER);
        assert_eq!(poison_delivery.state, State::Parked { reason: ParkReason::Poison });
        assert_eq!((poison_delivery.expired_leases, poison_delivery.expired_leases_alone), (5, 3));
        assert_eq!(stored_delivery(&run, "innocent").state, State::Accepted);
    }
}
