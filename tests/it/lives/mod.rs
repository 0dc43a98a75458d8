//! Random lives of two people and their guests, played on a whole node and judged by what its providers receive and its
//! store still holds. Many lives share one node and one calendar. A failing life is shrunk before it is shown.
//!
//! `BELFRY_STORM_SEED` chooses other lives.

mod life;
mod oracle;
mod player;
mod sending;
mod world;

use std::collections::BTreeMap;
use std::ops::Range;

use belfry_test_support::size::sized;

use self::life::{ACTIONS_PER_PHASE, Channel, Life, PHASES, Phase};
use self::oracle::{Oracle, Rule};
use self::player::{Player, parse_address};
use self::world::{MINUTE, Store, World};
use crate::nodes::chaos::effective_seed;

/// Every step searches all of a node's notifications, and a phase must take less real time than [`world::WAIT`].
const MAX_LIVES_PER_NODE: usize = 100;

/// Waits for what can happen now, and judges it. `phase` is `None` once time has passed and nothing is held.
fn settle(world: &mut World, players: &mut [Player], phase: Option<Phase>) {
    players.iter_mut().for_each(|player| player.wait_for_creations(world, phase.is_none()));
    let states: &[&str] =
        if phase.is_none() { &["scheduled", "deferred", "queued", "sending"] } else { &["queued", "sending"] };
    // Twice, because a message that follows a profile is queued again.
    for _ in 0..2 {
        for channel in Channel::ALL.into_iter().filter(|channel| phase.is_none_or(|phase| !phase.holds(*channel))) {
            states.iter().for_each(|state| world.wait_until_none(&format!("state={state}&channel={}", channel.name())));
        }
    }
    for arrival in world.take_arrivals() {
        players[parse_address(&arrival.address).0].receive(&arrival);
    }
    players.iter_mut().for_each(|player| player.check_releases(phase));
}

fn play(store: Store, lives: &[Life]) -> Vec<Oracle> {
    lives.chunks(MAX_LIVES_PER_NODE).flat_map(|lives| play_on_one_node(store, lives)).collect()
}

fn play_on_one_node(store: Store, lives: &[Life]) -> Vec<Oracle> {
    let mut world = World::start(store);
    let mut players = Vec::from_iter(lives.iter().zip(0..).map(|(life, number)| Player::start(&world, number, life)));
    for (phase, first_step) in PHASES.into_iter().zip((0..).step_by(ACTIONS_PER_PHASE)) {
        world.begin(phase);
        let began_at = world.now();
        for message in players.iter_mut().flat_map(|player| &mut player.oracle.messages) {
            message.has_expired |= phase == Phase::WeeksLater;
        }
        for step in first_step..first_step + ACTIONS_PER_PHASE {
            players.iter_mut().zip(lives).for_each(|(player, life)| player.act(&world, life.actions[step]));
            settle(&mut world, &mut players, Some(phase));
            println!("step {step} ended {:#} into the phase {phase:?}", world.now().duration_since(began_at));
        }
        world.stop_holding();
        players.iter().for_each(|player| player.wait_until_delays_start(&world));
        world.pass_time(6 * MINUTE);
        settle(&mut world, &mut players, None);
        players.iter_mut().for_each(|player| player.check_codes(&world));
    }
    players.into_iter().map(|player| player.oracle).collect()
}

/// A life that breaks a rule, and how.
#[derive(Clone)]
struct Failure {
    rule: Rule,
    life: Life,
    violation: String,
}

/// Plays each failure's life without each of the sets of steps that `cuts` gives for it. Returns those that still fail.
fn try_cuts(store: Store, failures: &[Failure], cuts: &[Vec<Vec<usize>>]) -> Vec<Vec<(Vec<usize>, Failure)>> {
    let variants = |(failure, cuts): (&Failure, &Vec<Vec<usize>>)| {
        Vec::from_iter(cuts.iter().map(|cut| failure.life.without(cut)))
    };
    let lives = Vec::from_iter(failures.iter().zip(cuts).flat_map(variants));
    let mut results = play(store, &lives).into_iter().zip(lives);
    let mut still_failing = vec![Vec::new(); failures.len()];
    for (index, Failure { rule, .. }) in failures.iter().enumerate() {
        for (cut, (oracle, life)) in cuts[index].iter().zip(&mut results) {
            if let Some((_, violation)) = oracle.violations.into_iter().find(|(broken, _)| broken == rule) {
                still_failing[index].push((cut.clone(), Failure { rule: *rule, life, violation }));
            }
        }
    }
    still_failing
}

/// Finds the steps that a failure does not need alone, and then removes as many of them as possible together.
fn shrink(store: Store, failures: &mut [Failure]) {
    loop {
        let each_step = |failure: &Failure| failure.life.steps().into_iter().map(|step| vec![step]).collect();
        let needless = try_cuts(store, failures, &Vec::from_iter(failures.iter().map(each_step)));
        let each_suffix = |cuts: &Vec<(Vec<usize>, Failure)>| {
            Vec::from_iter((0..cuts.len()).map(|first| cuts[first..].iter().map(|(cut, _)| cut[0]).collect()))
        };
        let shorter = try_cuts(store, failures, &Vec::from_iter(needless.iter().map(each_suffix)));
        if shorter.iter().all(Vec::is_empty) {
            return;
        }
        for (failure, shorter) in failures.iter_mut().zip(shorter) {
            shorter.into_iter().take(1).for_each(|(_, shortest)| *failure = shortest);
        }
    }
}

fn check_lives(store: Store, seeds: Range<u64>) {
    let first_seed = effective_seed(0) * 1_000;
    let lives = Vec::from_iter(seeds.map(|seed| Life::random(first_seed + seed)));
    let oracles = play(store, &lives);
    let arrived_count = oracles.iter().flat_map(|oracle| &oracle.messages).flat_map(|message| &message.copies).count();
    assert!(arrived_count > 5 * lives.len(), "only {arrived_count} messages arrived");
    let mut by_rule = BTreeMap::new();
    for (oracle, life) in oracles.into_iter().zip(lives) {
        for (rule, violation) in oracle.violations {
            println!("seed {} breaks {rule:?}: {violation}", life.seed);
            by_rule.entry(rule).or_insert_with(|| Failure { rule, life: life.clone(), violation });
        }
    }
    let mut failures = Vec::from_iter(by_rule.into_values());
    if !failures.is_empty() {
        shrink(store, &mut failures);
        let describe =
            |Failure { rule, life, violation }: &Failure| format!("{rule:?}\n{}  {violation}\n", life.describe());
        panic!("{}", failures.iter().map(describe).collect::<String>());
    }
}

#[test]
fn smoke_a_few_lives_on_sqlite() {
    check_lives(Store::Sqlite, 0..12);
}

#[test]
fn many_lives_on_sqlite() {
    check_lives(Store::Sqlite, 100..100 + sized(150, 400));
}

#[test]
fn many_lives_on_redis() {
    check_lives(Store::Redis, 500..500 + sized(100, 300));
}
