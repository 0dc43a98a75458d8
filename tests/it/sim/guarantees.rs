//! Injects a crash before each task poll (executor step) of a crash-free run, and generates the table in
//! `docs/guarantees.md` from the results.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use belfry_domain::ChannelKind;
use belfry_test_support::guarantees;
use belfry_test_support::size::sized;

use super::accept_path::Intent;
use super::invariants;
use super::scenario::{RunPlan, SimRun};
use super::world::Phase;

fn plan(seed: u64, class: &'static str, crash_before_poll: Option<u64>) -> RunPlan {
    let intent = Intent {
        tenant: "acme",
        key: "the-intent".into(),
        class,
        channel: ChannelKind::Email,
        request_at: Duration::from_millis(500),
        send_after: Duration::ZERO,
        duplicate_count: 1,
        should_cancel: false,
    };
    let crashes = crash_before_poll.map(|poll| (1, vec![poll])).into_iter().collect();
    RunPlan {
        seed,
        node_count: 1,
        intents: vec![intent],
        inject_faults: false,
        bug: None,
        crash_polls: crashes,
        inject_clock_jumps: false,
        provider_latency: Duration::ZERO,
        pace: None,
        caps: BTreeMap::new(),
    }
}

/// Creates a run in which the delivery is claimed at accept if the seed is even, and queued if it is odd.
fn new_run(plan: RunPlan) -> SimRun {
    let always_queues = plan.seed % 2 == 1;
    let run = SimRun::new(plan);
    run.world.observations().always_queues = always_queues;
    run
}

#[derive(Default)]
struct CrashOutcomes {
    received_counts: BTreeSet<usize>,
    final_states: BTreeSet<&'static str>,
    crash_count: usize,
}

/// Crashes before each poll of the crash-free run, for several seeds so as to cover different interleavings.
fn sweep_crash_points(class: &'static str) -> BTreeMap<Phase, CrashOutcomes> {
    let mut outcomes_by_phase: BTreeMap<Phase, CrashOutcomes> = BTreeMap::new();
    for seed in 0..sized(4, 8) {
        let crash_free_run = new_run(plan(seed, class, None));
        assert!(crash_free_run.run_to_completion());
        assert_eq!(
            crash_free_run.world.observations().received_messages.len(),
            1,
            "one notification sends one message"
        );
        let poll_count = crash_free_run.world.sim.poll_count(1);
        for poll in 1..=poll_count {
            let plan = plan(seed, class, Some(poll));
            let intents = plan.intents.clone();
            let run = new_run(plan);
            let finished = run.run_to_completion();
            let violations = invariants::violations(&run, &intents, finished);
            assert!(violations.is_empty(), "{class}, seed {seed}, crash before poll {poll}: {violations:#?}");
            record_outcome(&mut outcomes_by_phase, &run);
        }
    }
    outcomes_by_phase
}

/// Adds the run's message count and final states to the outcomes of the phase in which it crashed.
fn record_outcome(outcomes_by_phase: &mut BTreeMap<Phase, CrashOutcomes>, run: &SimRun) {
    let observed = run.world.observations();
    // There is no phase if the run finished before the crash was due.
    let Some(phase) = observed.phase_at_crash else { return };
    let received_count = observed.received_messages.len();
    let id = *observed.acknowledged_ids.values().next().expect("the request was acknowledged");
    drop(observed);
    let outcomes = outcomes_by_phase.entry(phase).or_default();
    outcomes.received_counts.insert(received_count);
    outcomes.crash_count += 1;
    for delivery in run.read_record(id).expect("an acknowledged notification is stored").deliveries {
        outcomes.final_states.insert(delivery.state.name().name());
    }
}

fn render_cell(outcomes: Option<&CrashOutcomes>) -> String {
    let Some(outcomes) = outcomes else { return "–".into() };
    let received_counts: Vec<String> = outcomes.received_counts.iter().map(ToString::to_string).collect();
    let states: Vec<&str> = outcomes.final_states.iter().copied().collect();
    format!("{} ({})", received_counts.join(" or "), states.join(", "))
}

fn render_page() -> String {
    let at_least_once_outcomes = sweep_crash_points("receipt");
    let at_most_once_outcomes = sweep_crash_points("marketing");
    let mut page = String::from(include_str!("guarantees_head.md"));
    page.push_str("\n| the worker dies | `at_least_once` | `at_most_once` |\n|---|---|---|\n");
    for phase in Phase::ALL {
        let cells = [render_cell(at_least_once_outcomes.get(&phase)), render_cell(at_most_once_outcomes.get(&phase))];
        writeln!(page, "| {} | {} | {} |", phase.describe(), cells[0], cells[1]).unwrap();
    }
    page.push_str(include_str!("guarantees_tail.md"));
    page.push_str(&super::workflows::crash_table::render_section());
    page
}

#[test]
fn a_crash_before_any_poll_violates_no_guarantee() {
    let page = render_page();
    let documented_page = guarantees::first_half(|| page.clone());
    assert!(
        documented_page == page,
        "docs/guarantees.md does not match the crash sweep; run with INSTA_UPDATE=always\n{page}"
    );
}
