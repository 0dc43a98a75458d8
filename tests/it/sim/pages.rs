//! A backlog is claimed by the page, and something happens inside a page: a crash, the end of its lease, a cancellation or
//! a block. None of them may do more harm than it would to a single claim, even if the provider stalls meanwhile.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::ports::pauses::PauseStore as _;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::store_format::StoreFormat;
use belfry_domain::pause::PauseTarget;
use belfry_domain::{ChannelKind, Delivery, State};
use belfry_store_contract::samples::global_pause;
use belfry_test_support::size::sized;

use super::accept_path::{Intent, RECIPIENT_KEY_PREFIX};
use super::bugs::Bug;
use super::executor::{SplitMix64, WORLD};
use super::misses::obstacles::block;
use super::scenario::{RunPlan, SimRun, owner};
use super::workflows::cluster::expect_ready;
use super::world::{LEASE_DURATION, World};
use super::{invariants, random_plan, seeds};

/// Seeds at the default size: each event with each class, twice. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 36;
const BACKLOG_SIZE: u64 = 150;
const BACKLOG_DUE_AFTER: Duration = Duration::from_secs(2);

/// The longest time that a simulated provider takes to receive a message.
const MAX_REQUEST_TIME: Duration = Duration::from_millis(20);
const RESPONSE_TIME: Duration = Duration::from_millis(10);
/// Low priority has two call slots. One claim at a time, a crash would hit these, as many marks and one result.
const MAX_UNKNOWN_AFTER_CRASH: usize = 2 * (2 + 2 + 1);
/// How old the data may be on which a call starts.
const MAX_DATA_AGE: Duration = Duration::from_secs(1);
const STALL_TIME: Duration = Duration::from_secs(10);
const EXTRA_RESPONSE_TIME: Duration = Duration::from_millis(400);

/// A message that has its turn waits 2 ms for its group and then for at most two calls, before it makes its own.
fn max_time_after_turn(response_time: Duration) -> Duration {
    Duration::from_millis(2) + (MAX_REQUEST_TIME + response_time) * 2 + MAX_REQUEST_TIME
}

/// What makes a page last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    SlowResponses,
    /// The calls in flight keep their slots for ten seconds.
    StalledResponses,
    /// Calls wait for ten seconds before they can send anything.
    StalledConnections,
}

impl Trouble {
    /// Starts the trouble, and returns at a random time within it.
    async fn begin(self, world: &World) {
        let stall_end = world.sim.now() + STALL_TIME;
        match self {
            Self::SlowResponses => return world.observations().extra_latency = EXTRA_RESPONSE_TIME,
            Self::StalledResponses => world.observations().no_responses_until = stall_end,
            Self::StalledConnections => world.observations().no_connections_until = stall_end,
        }
        world.sim.sleep(Duration::from_millis(world.sim.random_below(STALL_TIME.as_millis() as u64))).await;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Crash,
    Suspension {
        stops_clock: bool,
    },
    /// Every message is cancelled.
    Cancellation(Trouble),
    /// Everyone is blocked.
    Block(Trouble),
}

impl Event {
    const ALL: [Self; 9] = [
        Self::Crash,
        Self::Suspension { stops_clock: false },
        Self::Suspension { stops_clock: true },
        Self::Cancellation(Trouble::SlowResponses),
        Self::Block(Trouble::SlowResponses),
        Self::Cancellation(Trouble::StalledResponses),
        Self::Block(Trouble::StalledResponses),
        Self::Cancellation(Trouble::StalledConnections),
        Self::Block(Trouble::StalledConnections),
    ];

    fn for_seed(seed: u64) -> Self {
        Self::ALL[usize::try_from(seed / 2).unwrap() % Self::ALL.len()]
    }

    /// Returns how long after the event a call may still start, if the event withdraws the messages.
    fn grace_period(self) -> Option<Duration> {
        match self {
            Self::Crash | Self::Suspension { .. } => None,
            Self::Cancellation(Trouble::SlowResponses) => {
                Some(max_time_after_turn(RESPONSE_TIME + EXTRA_RESPONSE_TIME))
            }
            Self::Cancellation(_) | Self::Block(_) => Some(MAX_DATA_AGE),
        }
    }

    async fn happen(self, run: SimRun, delay: Duration) {
        let sim = &run.world.sim;
        sim.sleep(delay).await;
        let acknowledged_ids = run.world.observations().acknowledged_ids.clone();
        match self {
            Self::Crash => sim.schedule_crash(1, sim.poll_count(1) + 1 + sim.random_below(20)),
            Self::Suspension { stops_clock } => sim.suspend(1, LEASE_DURATION * 4, stops_clock),
            Self::Cancellation(trouble) => {
                trouble.begin(&run.world).await;
                for id in acknowledged_ids.into_values() {
                    run.cancel(id).await;
                }
            }
            Self::Block(trouble) => {
                trouble.begin(&run.world).await;
                for recipient in acknowledged_ids.into_keys() {
                    block(run.clone_handle(), RecipientRef { owner: owner(), recipient }, Duration::ZERO).await;
                }
            }
        }
    }
}

fn backlog_plan(seed: u64, bug: Option<Bug>, node_count: usize) -> RunPlan {
    let intent = |index| Intent {
        tenant: "acme",
        key: format!("{RECIPIENT_KEY_PREFIX}{index}"),
        class: if seed.is_multiple_of(2) { "marketing" } else { "receipt" },
        channel: ChannelKind::Email,
        request_at: Duration::ZERO,
        send_after: BACKLOG_DUE_AFTER,
        duplicate_count: 0,
        should_cancel: false,
    };
    RunPlan {
        node_count,
        intents: (0..BACKLOG_SIZE).map(intent).collect(),
        provider_latency: RESPONSE_TIME,
        inject_faults: false,
        inject_clock_jumps: false,
        crash_polls: [].into(),
        ..random_plan(seed, bug)
    }
}

fn deliveries(run: &SimRun) -> Vec<Delivery> {
    let ids = run.world.observations().acknowledged_ids.clone();
    ids.into_values().flat_map(|id| run.read_record(id).unwrap().deliveries).collect()
}

/// Runs one seed, and returns the guarantees that it violated.
fn run_seed(seed: u64, bug: Option<Bug>) -> Vec<String> {
    let event = Event::for_seed(seed);
    // Another node must take over the claims of one that is suspended.
    let node_count = if matches!(event, Event::Suspension { .. }) { 2 } else { 1 };
    let run = SimRun::new(backlog_plan(seed, bug, node_count));
    expect_ready(StoreFormat::initialize(&*run.store));
    let delay = BACKLOG_DUE_AFTER + Duration::from_millis(40 + SplitMix64(seed).below(150));
    let sim = &run.world.sim;
    let event_at = sim.now() + delay;
    sim.spawn(WORLD, Box::pin(event.happen(run.clone_handle(), delay)));
    // A suspended node acts on its page after the other has ended every delivery.
    let not_before = sim.now() + delay + LEASE_DURATION * 5;
    let finished = run.run_until(|| sim.now() >= not_before);

    let mut violations = invariants::violations(&run, &run.plan.intents, finished);
    let unknown_count = deliveries(&run).iter().filter(|delivery| delivery.state == State::Unknown).count();
    if unknown_count > MAX_UNKNOWN_AFTER_CRASH {
        violations.push(format!("{event:?} left {unknown_count} deliveries unknown"));
    }
    let observed = run.world.observations();
    let ledger = &observed.ledger;
    let last_call_at = *ledger.last_call_at.values().max().unwrap();
    let called_count = ledger.last_call_at.values().filter(|at| **at <= event_at).count();
    assert!(called_count < run.plan.intents.len(), "seed {seed}: the backlog ended before {event:?}");
    let withdrawn_at = ledger.cancelled_at.values().chain(ledger.blocked_at.values()).max();
    let last_delay = last_call_at.saturating_sub(*withdrawn_at.unwrap_or(&event_at));
    match event.grace_period() {
        Some(grace_period) if last_delay > grace_period => {
            violations.push(format!("a call started {last_delay:?} after {event:?}"));
        }
        None if observed.received_messages.len() + unknown_count < run.plan.intents.len() => {
            violations.push("a message is lost".into());
        }
        _ => {}
    }
    violations
}

#[test]
fn random_events_inside_a_page_violate_no_guarantee() {
    let mut failures = Vec::new();
    for seed in seeds(sized(DEFAULT_SEED_COUNT, 300)) {
        failures.extend(run_seed(seed, None).pop().map(|violation| format!("seed {seed}: {violation}")));
    }
    assert!(failures.is_empty(), "replay with BELFRY_SIM_SEED: {failures:#?}");
}

#[test]
fn random_faults_in_a_backlog_violate_no_guarantee() {
    for seed in seeds(sized(2, 60)) {
        let crash_polls = [(1, vec![1_500 + SplitMix64(seed).below(3_000)])].into();
        let run = SimRun::new(RunPlan { inject_faults: true, crash_polls, ..backlog_plan(seed, None, 2) });
        let finished = run.run_to_completion();
        let violations = [invariants::violations(&run, &run.plan.intents, finished), super::misses::violations(&run)];
        assert_eq!(violations.concat(), Vec::<String>::new(), "replay with BELFRY_SIM_SEED={seed}");
    }
}

/// After the crash, a pause holds the page's deliveries until they expire.
#[test]
fn a_crash_inside_a_page_hides_no_miss() {
    let mut run = SimRun::new(backlog_plan(1, None, 1));
    run.classes.values_mut().for_each(|class| class.expiry = Duration::from_secs(30));
    let handle = run.clone_handle();
    let crash_and_pause = async move {
        Event::Crash.happen(handle.clone_handle(), BACKLOG_DUE_AFTER + Duration::from_millis(150)).await;
        expect_ready(handle.store.save_pause(&global_pause(PauseTarget::Channel(ChannelKind::Email))));
    };
    run.world.sim.spawn(WORLD, Box::pin(crash_and_pause));
    assert!(run.run_to_completion());
    let has_lapsed = |delivery: &&Delivery| delivery.state == State::Expired && delivery.expired_leases > 0;
    assert!(deliveries(&run).iter().filter(has_lapsed).count() > MAX_UNKNOWN_AFTER_CRASH);
    assert_eq!(super::misses::violations(&run), Vec::<String>::new());
}

#[test]
fn every_injected_bug_is_found() {
    for (bug, event) in [
        (Bug::PageMarkedAtClaim, Event::Crash),
        (Bug::MarkWithoutFence, Event::Suspension { stops_clock: true }),
        (Bug::CancellationUnseenInPage, Event::Cancellation(Trouble::SlowResponses)),
        (Bug::CommitBeforeConnecting, Event::Block(Trouble::StalledConnections)),
    ] {
        let is_found = |seed| Event::for_seed(seed) == event && !run_seed(seed, Some(bug)).is_empty();
        bug.find_seed(DEFAULT_SEED_COUNT, is_found);
    }
}

#[test]
fn a_backlog_shares_its_claim_requests_although_it_has_few_connections() {
    for seed in [0, 1] {
        let run = SimRun::new(backlog_plan(seed, None, 1));
        assert!(run.run_to_completion());
        let claim_times = BTreeSet::from_iter(run.world.observations().ledger.last_read_at.values().copied());
        assert!(claim_times.len() as u64 <= BACKLOG_SIZE / 5, "{} claim requests", claim_times.len());
    }
}
