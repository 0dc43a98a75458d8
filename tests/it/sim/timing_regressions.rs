//! Timing-dependent problems that real users have run into, reproduced in virtual time.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::delivery::ParkReason;
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{ChannelKind, State, UnixMs};

use super::accept_path::Intent;
use super::invariants;
use super::provider::POISON_MARKER;
use super::render::RENDER_PANIC_MARKER;
use super::scenario::{RunPlan, SimRun};
use super::world::{Failover, LEASE_DURATION};

pub(super) fn intent(key: String, class: &'static str) -> Intent {
    Intent {
        tenant: "acme",
        key,
        class,
        channel: ChannelKind::Email,
        request_at: Duration::from_millis(100),
        send_after: Duration::ZERO,
        duplicate_count: 0,
        should_cancel: false,
    }
}

pub(super) fn plan(seed: u64, nodes: usize, intents: Vec<Intent>) -> RunPlan {
    let (crashes, latency) = (BTreeMap::new(), Duration::ZERO);
    RunPlan {
        seed,
        node_count: nodes,
        intents,
        inject_faults: false,
        bug: None,
        crash_polls: crashes,
        inject_clock_jumps: false,
        provider_latency: latency,
        pace: None,
        caps: BTreeMap::new(),
    }
}

/// With four workers, a message scheduled more than three leases ahead is sent once and never early.
#[test]
fn a_message_scheduled_far_ahead_is_sent_once_and_never_early() {
    for seed in 0..20 {
        let mut scheduled_intent = intent("far".into(), "receipt");
        scheduled_intent.send_after = 3 * LEASE_DURATION + Duration::from_millis(seed * 7);
        let run = SimRun::new(plan(seed, 4, vec![scheduled_intent.clone()]));
        assert!(run.run_to_completion());
        let observed = run.world.observations();
        let id = observed.acknowledged_ids["far"];
        let received_messages = observed.received_messages.clone();
        drop(observed);
        let record = run.read_record(id).unwrap();
        let due_at = record.notification.send_at.unwrap();
        assert_eq!(received_messages.len(), 1, "seed {seed}");
        assert!(received_messages[0].at >= due_at, "seed {seed}: early by {:?}", due_at.since(received_messages[0].at));
        assert!(received_messages[0].at.since(due_at) < Duration::from_secs(1), "seed {seed}: late");
    }
}

/// Everything becomes due in the same millisecond while both nodes crash repeatedly. Nothing is lost between the due
/// index and a worker, and claiming duplicates nothing.
#[test]
fn slow_simultaneously_due_deliveries_survive_worker_crashes() {
    for seed in 0..6 {
        let send_delay = Duration::from_secs(4);
        let intents: Vec<Intent> = (0..200)
            .map(|index| Intent {
                tenant: "acme",
                send_after: send_delay,
                request_at: Duration::ZERO,
                ..intent(format!("item-{index}"), if index % 2 == 0 { "receipt" } else { "marketing" })
            })
            .collect();
        let mut plan = plan(seed, 2, intents.clone());
        plan.crash_polls = [(1, vec![700 + seed * 131, 400, 900]), (2, vec![1_100 + seed * 57, 600])].into();
        let run = SimRun::new(plan);
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &intents, finished), Vec::<String>::new(), "seed {seed}");
        assert!(run.world.observations().crash_count > 0, "seed {seed}: no node crashed");
        let is_early = |at: UnixMs, due: UnixMs| at < due;
        let read_due_time = |run: &SimRun| {
            let id = run.world.observations().acknowledged_ids["item-0"];
            run.read_record(id).unwrap().notification.send_at.unwrap()
        };
        let due_time = read_due_time(&run);
        assert!(
            run.world.observations().received_messages.iter().all(|message| !is_early(message.at, due_time)),
            "seed {seed}: early"
        );
    }
}

/// The provider takes three leases to respond. The worker keeps renewing its lease, so no other worker takes over.
#[test]
fn a_slow_call_keeps_its_lease() {
    for seed in 0..10 {
        let intents: Vec<Intent> = (0..4).map(|index| intent(format!("slow-{index}"), "receipt")).collect();
        let mut plan = plan(seed, 2, intents.clone());
        plan.provider_latency = 3 * LEASE_DURATION;
        let run = SimRun::new(plan);
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &intents, finished), Vec::<String>::new(), "seed {seed}");
        let observed = run.world.observations();
        assert_eq!(observed.received_messages.len(), intents.len(), "seed {seed}: a slow call was retried");
        let expired_lease_count =
            observed.events.iter().filter(|event| format!("{event:?}").contains("LeaseExpired")).count();
        assert_eq!(expired_lease_count, 0, "seed {seed}");
    }
}

/// A message that crashes every worker that sends it is retried in isolation and then parked. Other messages are
/// unaffected.
#[test]
fn only_the_message_that_crashes_its_worker_is_parked() {
    for seed in 0..6 {
        let mut intents: Vec<Intent> = (0..12).map(|index| intent(format!("good-{index}"), "receipt")).collect();
        intents.push(intent(POISON_MARKER.into(), "receipt"));
        let run = SimRun::new(plan(seed, 2, intents.clone()));
        assert!(run.run_to_completion(), "seed {seed}");
        let final_delivery = |key: &str| {
            let id = run.world.observations().acknowledged_ids[key];
            run.read_record(id).unwrap().deliveries.remove(0)
        };
        let poison_delivery = final_delivery(POISON_MARKER);
        assert_eq!(poison_delivery.state, State::Parked { reason: ParkReason::Poison }, "seed {seed}");
        assert_eq!((poison_delivery.expired_leases, poison_delivery.expired_leases_alone), (5, 3), "seed {seed}");
        for intent in &intents[..12] {
            assert_eq!(final_delivery(&intent.key).state, State::Accepted, "seed {seed}: {}", intent.key);
        }
    }
}

/// After a panic outside the provider call, the claim is not renewed forever: its lease expires, and the delivery is
/// retried and finally parked. Nothing is sent for it, and the worker continues with other deliveries.
#[test]
fn the_lease_expires_after_a_panic_before_the_provider_call() {
    for seed in 0..6 {
        let intents = vec![intent(RENDER_PANIC_MARKER.into(), "receipt"), intent("good".into(), "receipt")];
        let run = SimRun::new(plan(seed, 1, intents));
        assert!(run.run_to_completion(), "seed {seed}: a delivery never reached a final state");
        let final_state = |key: &str| {
            let id = run.world.observations().acknowledged_ids[key];
            run.read_record(id).unwrap().deliveries.remove(0).state
        };
        assert_eq!(final_state(RENDER_PANIC_MARKER), State::Parked { reason: ParkReason::Poison }, "seed {seed}");
        assert_eq!(final_state("good"), State::Accepted, "seed {seed}");
        assert_eq!(run.world.observations().received_messages.len(), 1, "seed {seed}");
    }
}

/// The store fails over while a worker waits for its claim to be replicated. The new primary reports the wait as
/// successful, although it never received the claim.
#[test]
fn no_call_is_made_under_a_claim_lost_in_a_failover() {
    for seed in 0..40 {
        let outage = Duration::from_millis(if seed < 20 { 500 } else { 0 });
        let intents: Vec<Intent> =
            ["receipt", "code"].into_iter().map(|class| intent(class.to_owned(), class)).collect();
        let run = SimRun::new(plan(seed, 2, intents.clone()));
        // Queue every delivery: a claim made at accept is durable with the accept, so only claims from the queue wait
        // for replication.
        run.world.observations().always_queues = true;
        run.world.observations().failover = Failover::Pending { outage };
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &intents, finished), Vec::<String>::new(), "seed {seed}");
        let observed = run.world.observations();
        let Failover::Done { lost_claims, .. } = &observed.failover else {
            panic!("seed {seed}: nothing waited for replication")
        };
        assert!(!lost_claims.is_empty(), "seed {seed}");
        for id in observed.acknowledged_ids.values() {
            let record = run.read_record(*id).unwrap();
            let delivery = &record.deliveries[0];
            let received_count =
                observed.received_messages.iter().filter(|message| message.delivery == delivery.id).count();
            assert_eq!((delivery.state, received_count), (State::Accepted, 1), "seed {seed}");
            for entry in &delivery.timeline.entries {
                let TimelineEvent::Attempt { claim, .. } = &entry.event else { continue };
                let used_lost_claim =
                    lost_claims.iter().any(|(id, token)| (*id, token.fence) == (delivery.id, claim.fence));
                assert!(!used_lost_claim, "seed {seed}: {:?}", delivery.timeline);
            }
        }
    }
}
