//! Faults that keep messages from being sent until they expire, and what happens to their recipients meanwhile.

use std::time::Duration;

use belfry_core::ports::pauses::PauseStore as _;
use belfry_core::ports::preferences::{PreferenceRecord, PreferenceStore as _, RecipientRef};
use belfry_core::store_format::StoreFormat;
use belfry_domain::pause::PauseTarget;
use belfry_domain::preferences::Preferences;
use belfry_domain::{ChannelKind, Outcome, Pace, Reason, ReasonCode};
use belfry_store_contract::samples::global_pause;

use crate::sim::executor::{SplitMix64, WORLD};
use crate::sim::scenario::{SimRun, owner};
use crate::sim::workflows::cluster::expect_ready;

/// Covers the 40 seconds of random faults, the longest expiry and the minute within which a held message must end.
const TIME_LIMIT: Duration = Duration::from_secs(130);
/// The most by which clock jumps can delay an expiry.
const MAX_CLOCK_DELAY: Duration = Duration::from_secs(180);

/// Adds the obstacle for the run's seed, and shortens the expiry so that messages expire during the random faults.
pub fn add_obstacle(run: &mut SimRun) {
    let mut rng = SplitMix64(run.plan.seed ^ 0x0b57);
    let expiry = Duration::from_secs(8 + rng.below(22));
    run.classes.values_mut().for_each(|class| class.expiry = expiry);
    run.time_limit = Some(TIME_LIMIT + MAX_CLOCK_DELAY * u32::from(run.plan.inject_clock_jumps));
    match run.plan.seed % 6 {
        0 => pause_forever(run, PauseTarget::Channel(ChannelKind::Email), &mut rng),
        1 => pause_forever(run, PauseTarget::Provider("mail".into()), &mut rng),
        2 => pause_forever(run, PauseTarget::Class("receipt".into()), &mut rng),
        // The lowest limit that can be configured.
        3 => run.plan.pace = Some(Pace::new(1, Pace::MAX_PERIOD, None).unwrap().into()),
        4 => fail_every_call(run, ReasonCode::Unreachable),
        _ => {
            run.classes.values_mut().for_each(|class| class.retry.max_attempts = 2);
            fail_every_call(run, ReasonCode::TryLater);
        }
    }
}

fn fail_every_call(run: &SimRun, code: ReasonCode) {
    run.world.observations().account_error =
        Some(Outcome::NotAccepted { retry_after: None, reason: Reason::new(code) });
}

fn pause_forever(run: &SimRun, target: PauseTarget, rng: &mut SplitMix64) {
    let mut record = global_pause(target);
    // A tenant's pause defers each delivery, whereas a global one can stop a whole lane.
    record.pause.tenant = rng.chance(25).then(|| owner().tenant);
    let delay = Duration::from_millis(rng.below(4_000));
    let handle = run.clone_handle();
    let pause = async move {
        handle.world.sim.sleep(delay).await;
        record.pause.since = handle.world.now();
        expect_ready(handle.store.save_pause(&record));
    };
    run.world.sim.spawn(WORLD, Box::pin(pause));
}

/// Blocks some of the people at random times, and lets others opt out of everything. An opt-out does not apply to
/// required classes, so their messages are still wanted.
pub fn block_or_opt_out(run: &SimRun, people: impl IntoIterator<Item = String>) {
    expect_ready(StoreFormat::initialize(&*run.store));
    let mut rng = SplitMix64(run.plan.seed ^ 0xb10c);
    for recipient in people {
        let person = RecipientRef { owner: owner(), recipient };
        let delay = Duration::from_millis(rng.below(30_000));
        match rng.below(4) {
            0 => run.world.sim.spawn(WORLD, Box::pin(block(run.clone_handle(), person, delay))),
            1 => run.world.sim.spawn(WORLD, Box::pin(opt_out(run.clone_handle(), person, delay))),
            _ => {}
        }
    }
}

pub async fn block(run: SimRun, person: RecipientRef, delay: Duration) {
    run.world.sim.sleep(delay).await;
    let services = run.node_accept_path(WORLD).services();
    expect_ready(services.directory.preferences.block(&person, "key_1", "abuse"));
    run.world.observations().ledger.blocked_at.insert(person.recipient, run.world.sim.now());
}

async fn opt_out(run: SimRun, person: RecipientRef, delay: Duration) {
    run.world.sim.sleep(delay).await;
    let mut preferences = Preferences::default();
    preferences.general.every.all = Some(false);
    let record = PreferenceRecord { preferences, changed_at: run.world.now(), set_by: "key_1".into(), block: None };
    expect_ready(run.store.swap_preferences(&person, None, Some(&record)));
}
