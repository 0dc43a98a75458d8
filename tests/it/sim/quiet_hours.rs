//! Quiet hours while nodes crash: nothing is sent during them, and everything is sent once after they end.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::admission::AdmissionRules;
use belfry_domain::quiet_hours::QuietHours;
use belfry_domain::{ChannelKind, State, UnixMs};
use belfry_test_support::size::sized;

use super::accept_path::Intent;
use super::executor::SplitMix64;
use super::invariants;
use super::scenario::{RunPlan, SimRun};

/// 08:20 UTC. The simulation starts a few minutes earlier.
const QUIET_HOURS_END: UnixMs = UnixMs(1_800_001_200_000);

#[test]
fn slow_messages_wait_during_quiet_hours_and_are_sent_once_afterwards() {
    let quiet_hours = QuietHours::new("08:10", "08:20", "UTC").unwrap();
    let rules = AdmissionRules { quiet_hours: Some(quiet_hours), ..AdmissionRules::default() };
    let rules: BTreeMap<String, AdmissionRules> =
        ["marketing", "receipt"].map(|class| (class.to_owned(), rules.clone())).into();
    for seed in 0..sized(8, 30) {
        let mut rng = SplitMix64(seed ^ 0x9_1e7);
        let intents: Vec<Intent> = ["marketing", "receipt", "code"]
            .into_iter()
            .flat_map(|class| (0..8).map(move |index| (class, index)))
            .map(|(class, index)| Intent {
                tenant: "acme",
                key: format!("{class}-{index}"),
                class,
                channel: ChannelKind::Email,
                request_at: Duration::from_millis(rng.below(20_000)),
                send_after: Duration::ZERO,
                duplicate_count: rng.below(3),
                should_cancel: false,
            })
            .collect();
        let nodes = 2;
        let crashes = (1..=nodes).map(|node| (node, (0..rng.below(4)).map(|_| 1 + rng.below(900)).collect())).collect();
        let (faults, latency) = (true, Duration::ZERO);
        let plan = RunPlan {
            seed,
            node_count: nodes,
            intents: intents.clone(),
            inject_faults: faults,
            bug: None,
            crash_polls: crashes,
            inject_clock_jumps: false,
            provider_latency: latency,
            pace: None,
            caps: BTreeMap::new(),
        };
        let run = SimRun::with_rules(plan, rules.clone());
        assert!(run.world.started_at < QUIET_HOURS_END);
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &intents, finished), Vec::<String>::new(), "seed {seed}");
        let observed = run.world.observations();
        let (mut codes_sent_in_quiet_hours, mut deferred_count) = (0, 0);
        for (key, id) in &observed.acknowledged_ids {
            let record = run.read_record(*id).unwrap();
            let mut received_messages =
                observed.received_messages.iter().filter(|message| message.delivery == record.deliveries[0].id);
            if key.starts_with("code") {
                codes_sent_in_quiet_hours += usize::from(received_messages.any(|message| message.at < QUIET_HOURS_END));
            } else {
                assert!(received_messages.all(|message| message.at >= QUIET_HOURS_END), "seed {seed}: {key}");
                deferred_count += 1;
            }
        }
        // Codes ignore quiet hours; only injected faults delay them.
        assert!(
            codes_sent_in_quiet_hours > 0 && deferred_count == 16,
            "seed {seed}: {codes_sent_in_quiet_hours} {deferred_count}"
        );
    }
}

/// Runs at-most-once messages through a provider with low concurrency and 400 s per call, so that a queued delivery
/// passes its admission checks long before its call.
fn run_with_slow_provider(rules: BTreeMap<String, AdmissionRules>) -> SimRun {
    let intent = |index| Intent {
        tenant: "acme",
        key: format!("{index}"),
        class: "marketing",
        channel: ChannelKind::Email,
        request_at: Duration::ZERO,
        send_after: Duration::ZERO,
        duplicate_count: 0,
        should_cancel: false,
    };
    let plan = RunPlan {
        seed: 3,
        node_count: 1,
        intents: (0..12).map(intent).collect(),
        inject_faults: false,
        bug: None,
        crash_polls: BTreeMap::new(),
        inject_clock_jumps: false,
        provider_latency: Duration::from_secs(400),
        pace: None,
        caps: BTreeMap::new(),
    };
    let run = SimRun::with_rules(plan, rules);
    assert!(run.run_to_completion());
    let observed = run.world.observations();
    let state_of = |id| run.read_record(id).unwrap().deliveries[0].state;
    let states: Vec<_> = observed.acknowledged_ids.values().map(|id| state_of(*id)).collect();
    let count_in_state = |expected| states.iter().filter(|state| **state == expected).count();
    assert!(count_in_state(State::Accepted) > 0 && count_in_state(State::Expired) > 0, "{states:?}");
    assert_eq!(count_in_state(State::Accepted) + count_in_state(State::Expired), 12, "{states:?}");
    drop(observed);
    run
}

#[test]
fn a_message_that_expires_while_waiting_for_a_call_slot_is_not_sent() {
    let run = run_with_slow_provider(BTreeMap::new());
    let (observed, expiry) = (run.world.observations(), Duration::from_secs(600));
    // Only two waves of calls: the third would begin after 800 s, past the expiry.
    assert!(
        observed
            .received_messages
            .iter()
            .any(|message| message.at.since(run.world.started_at) > Duration::from_secs(399))
    );
    assert!(
        observed.received_messages.iter().all(|message| message.at.since(run.world.started_at) < expiry),
        "{:?}",
        observed.received_messages
    );
}

#[test]
fn quiet_hours_that_begin_while_waiting_for_a_call_slot_still_apply() {
    // The first calls are made before quiet hours begin.
    let quiet_start_minute = start_minute() + 3;
    let quiet_start = format!("08:{quiet_start_minute:02}");
    let quiet_hours = QuietHours::new(&quiet_start, "12:00", "UTC").unwrap();
    let rules = AdmissionRules { quiet_hours: Some(quiet_hours), ..AdmissionRules::default() };
    let run = run_with_slow_provider([("marketing".to_owned(), rules)].into());
    let quiet_starts_at = UnixMs(1_800_000_000_000 + quiet_start_minute * 60_000);
    let observed = run.world.observations();
    assert!(
        observed.received_messages.iter().all(|message| message.at < quiet_starts_at),
        "{:?}",
        observed.received_messages
    );
}

/// Returns the minute past 08:00 UTC at which the simulation starts.
fn start_minute() -> i64 {
    let started_at = super::world::World::new(super::executor::Sim::new(3)).started_at;
    (started_at.0 - 1_800_000_000_000) / 60_000
}
