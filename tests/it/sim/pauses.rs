//! Pauses while nodes crash. A node sends nothing that it knows to be paused, exempt classes are sent, and everything
//! is sent once after the pause is lifted.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::pauses::PauseStore as _;
use belfry_domain::admission::AdmissionRules;
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_domain::{ChannelKind, State, UnixMs};
use belfry_store_contract::samples::global_pause;
use belfry_test_support::size::sized;

use super::accept_path::Intent;
use super::bugs::Bug;
use super::executor::{SplitMix64, WORLD};
use super::scenario::{RunPlan, SimRun};
use super::{invariants, misses};

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 25;

/// Time after which every node has loaded the current pauses.
const PAUSE_PROPAGATION_DELAY: Duration = Duration::from_secs(2);
const CLASSES: [&str; 3] = ["code", "receipt", "marketing"];

fn rules_exempting_codes() -> BTreeMap<String, AdmissionRules> {
    [("code".to_owned(), AdmissionRules { pause_exempt: true, ..AdmissionRules::default() })].into()
}

fn random_intents(rng: &mut SplitMix64, count_per_class: u64, spread_ms: u64) -> Vec<Intent> {
    let classes_with_indexes =
        CLASSES.into_iter().flat_map(|class| (0..count_per_class).map(move |index| (class, index)));
    classes_with_indexes
        .map(|(class, index)| Intent {
            tenant: "acme",
            key: format!("{class}-{index}"),
            class,
            channel: if rng.chance(75) { ChannelKind::Email } else { ChannelKind::Sms },
            request_at: Duration::from_millis(rng.below(spread_ms)),
            send_after: Duration::ZERO,
            duplicate_count: rng.below(3),
            should_cancel: rng.chance(10),
        })
        .collect()
}

fn plan(seed: u64, nodes: usize, intents: Vec<Intent>) -> RunPlan {
    RunPlan {
        seed,
        node_count: nodes,
        intents,
        inject_faults: false,
        bug: None,
        crash_polls: BTreeMap::new(),
        inject_clock_jumps: false,
        provider_latency: Duration::ZERO,
        pace: None,
        caps: BTreeMap::new(),
    }
}

/// A pause with its start and end, measured from the start of the run.
#[derive(Clone, Debug)]
struct PausePeriod {
    pause: Pause,
    start: Duration,
    end: Duration,
}

/// Creates and lifts each pause directly in the store, without fault injection. Pausing through a node is tested
/// elsewhere.
fn schedule_pauses(run: &SimRun, periods: &[PausePeriod]) {
    for period in periods.iter().cloned() {
        let (world, store) = (run.world.clone(), run.store.clone());
        let task = async move {
            world.sim.sleep(period.start).await;
            let mut pause_record = global_pause(period.pause.target.clone());
            pause_record.pause = Pause { since: world.now(), ..period.pause };
            store.save_pause(&pause_record).await.unwrap();
            world.sim.sleep(period.end.saturating_sub(period.start)).await;
            store.remove_pause(pause_record.id()).await.unwrap();
        };
        run.world.sim.spawn(WORLD, Box::pin(task));
    }
}

fn pause_period(target: PauseTarget, (start_ms, end_ms): (u64, u64)) -> PausePeriod {
    let pause = Pause { target, tenant: None, since: UnixMs(0), until: None, forced: false };
    PausePeriod { pause, start: Duration::from_millis(start_ms), end: Duration::from_millis(end_ms) }
}

/// Generates a plan with faults, crashes and pauses of random scope.
fn chaos_plan(seed: u64, bug: Option<Bug>) -> (RunPlan, Vec<PausePeriod>) {
    let mut rng = SplitMix64(seed ^ 0x9a05e);
    let nodes = 1 + usize::try_from(rng.below(3)).unwrap();
    let targets = [
        PauseTarget::All,
        PauseTarget::Channel(ChannelKind::Email),
        PauseTarget::Provider("mail".into()),
        PauseTarget::Class("marketing".into()),
        PauseTarget::Class("receipt".into()),
        PauseTarget::Class("code".into()),
    ];
    let periods = (0..1 + rng.below(3))
        .map(|_| {
            let target = targets[usize::try_from(rng.below(6)).unwrap()].clone();
            let start_ms = rng.below(8_000);
            let mut period = pause_period(target, (start_ms, start_ms + 2_000 + rng.below(50_000)));
            period.pause.forced = rng.chance(30);
            period.pause.tenant = rng.chance(30).then(|| "acme".into());
            period
        })
        .collect();
    let intents = random_intents(&mut rng, 6, 20_000);
    let crashes = (1..=nodes).map(|node| (node, (0..rng.below(4)).map(|_| 1 + rng.below(900)).collect())).collect();
    (
        RunPlan {
            inject_faults: true,
            bug,
            crash_polls: crashes,
            inject_clock_jumps: rng.chance(20),
            ..plan(seed, nodes, intents)
        },
        periods,
    )
}

fn run_and_check(plan: RunPlan, periods: &[PausePeriod]) -> (SimRun, Vec<String>) {
    let intents = plan.intents.clone();
    let run = SimRun::with_rules(plan, rules_exempting_codes());
    schedule_pauses(&run, periods);
    let finished = run.run_to_completion();
    let violations = [invariants::violations(&run, &intents, finished), misses::violations(&run)].concat();
    (run, violations)
}

#[test]
fn nothing_paused_is_sent_despite_crashes_stalls_and_lost_replies() {
    let seed_count = sized(DEFAULT_SEED_COUNT, 120);
    for seed in 0..seed_count {
        let (plan, periods) = chaos_plan(seed, None);
        let (_, violations) = run_and_check(plan, &periods);
        assert_eq!(violations, Vec::<String>::new(), "seed {seed}: {periods:?}");
    }
}

#[test]
fn treating_an_unavailable_store_as_unpaused_is_detected() {
    Bug::UnavailableIsUnpaused.find_seed(DEFAULT_SEED_COUNT, |seed| {
        let (plan, periods) = chaos_plan(seed, Some(Bug::UnavailableIsUnpaused));
        run_and_check(plan, &periods).1.iter().any(|violation| violation.starts_with("called"))
    });
}

/// Returns the sorted virtual times at which a class's messages were sent.
fn send_times(run: &SimRun, class: &str) -> Vec<MonotonicTime> {
    let observed = run.world.observations();
    let monotonic_now_ms = i64::try_from(run.world.sim.now().as_millis()).unwrap();
    let wall_clock_offset_ms = run.world.now().0 - monotonic_now_ms;
    let has_class = |key: &str| key.starts_with(class);
    let ids: Vec<_> = observed.acknowledged_ids.iter().filter(|(key, _)| has_class(key)).map(|(_, id)| *id).collect();
    let is_class_delivery = |id| {
        ids.iter().any(|notification| {
            run.read_record(*notification).unwrap().deliveries.iter().any(|delivery| delivery.id == id)
        })
    };
    let times = observed.received_messages.iter().filter(|message| is_class_delivery(message.delivery));
    let mut times: Vec<MonotonicTime> = times
        .map(|message| Duration::from_millis(u64::try_from(message.at.0 - wall_clock_offset_ms).unwrap()))
        .collect();
    times.sort_unstable();
    times
}

/// While a whole provider is paused, only exempt deliveries are claimed, so the others cause no writes. They are all
/// sent promptly after the pause is lifted.
#[test]
fn deliveries_of_a_paused_provider_are_not_claimed() {
    let mut rng = SplitMix64(7);
    let intents: Vec<Intent> = random_intents(&mut rng, 20, 5_000)
        .into_iter()
        // Submit only after the nodes have loaded the pause.
        .map(|intent| Intent {
            request_at: intent.request_at + PAUSE_PROPAGATION_DELAY,
            channel: ChannelKind::Email,
            duplicate_count: 0,
            should_cancel: false,
            ..intent
        })
        .collect();
    let probe_run = SimRun::with_rules(plan(7, 2, intents.clone()), rules_exempting_codes());
    let started_at = probe_run.world.sim.now();
    drop(probe_run);
    let periods = [pause_period(PauseTarget::Provider("mail".into()), (0, 60_000))];
    let run = SimRun::with_rules(plan(7, 2, intents), rules_exempting_codes());
    schedule_pauses(&run, &periods);
    let (world, store) = (run.world.clone(), run.store.clone());
    let check_waiting_deliveries = async move {
        world.sim.sleep(Duration::from_secs(59)).await;
        let (mut page, mut waiting_deliveries) = (store.list_waiting(None, 128, false).await.unwrap(), Vec::new());
        waiting_deliveries.append(&mut page.deliveries);
        if waiting_deliveries.len() != 40
            || waiting_deliveries.iter().any(|(delivery, _)| delivery.rev != 0 || delivery.state != State::Queued)
        {
            world
                .observations()
                .violations
                .push(format!("{} are waiting: {waiting_deliveries:?}", waiting_deliveries.len()));
        }
    };
    run.world.sim.spawn(WORLD, Box::pin(check_waiting_deliveries));
    assert!(run.run_to_completion());
    assert_eq!(run.world.observations().violations, Vec::<String>::new());
    let resumed_at = started_at + Duration::from_secs(60);
    let code_times = send_times(&run, "code");
    assert!(!code_times.is_empty(), "codes are exempt from the pause");
    assert!(code_times.iter().all(|time| *time < started_at + PAUSE_PROPAGATION_DELAY + Duration::from_secs(6)));
    for class in ["receipt", "marketing"] {
        let times = send_times(&run, class);
        assert!(
            times.len() == 20 && times[0] >= resumed_at && times[19] < resumed_at + Duration::from_secs(3),
            "{class}: {times:?}"
        );
    }
}

/// A tenant's pause defers each delivery, and after a minute the next check of a deferred delivery is nearly a minute
/// away. Resuming must not wait for that check.
#[test]
fn slow_deferred_deliveries_are_sent_within_seconds_of_a_resume() {
    const COUNT_PER_CLASS: usize = 70;
    let intents = random_intents(&mut SplitMix64(7), COUNT_PER_CLASS as u64, 500).into_iter().map(|intent| Intent {
        request_at: intent.request_at + PAUSE_PROPAGATION_DELAY,
        channel: ChannelKind::Email,
        duplicate_count: 0,
        should_cancel: false,
        ..intent
    });
    let mut period = pause_period(PauseTarget::All, (0, 65_000));
    period.pause.tenant = Some("acme".into());
    let run = SimRun::with_rules(plan(7, 2, intents.collect()), rules_exempting_codes());
    let resumed_at = run.world.now().plus(period.end);
    schedule_pauses(&run, &[period]);
    assert!(run.run_to_completion());
    let observed = run.world.observations();
    assert_eq!(observed.violations, Vec::<String>::new());
    let times = Vec::from_iter(observed.received_messages.iter().map(|message| message.at));
    let is_prompt = |time: &&UnixMs| (resumed_at..resumed_at.plus(Duration::from_secs(5))).contains(*time);
    // Login codes are exempt. The two other classes fill more than one page of the due index.
    assert_eq!((times.len(), times.iter().filter(is_prompt).count()), (3 * COUNT_PER_CLASS, 2 * COUNT_PER_CLASS));
}
