//! A broadcast of 21 distinct rows behind a provider's rate limit. Its messages expire after ten minutes.

use std::time::Duration;

use belfry_core::ports::broadcasts::BroadcastStore as _;
use belfry_domain::broadcast::{BroadcastPlan, LocalSendTime};
use belfry_domain::{ChannelKind, Pace};

use super::accept_path::Intent;
use super::executor::WORLD;
use super::fan_out::{broadcast_mismatches, load_broadcast, plan, start_broadcast};
use super::scenario::{RunPlan, SimRun};

fn paced_plan(seconds_per_call: u64) -> RunPlan {
    RunPlan { pace: Some(Pace::new(1, Duration::from_secs(seconds_per_call), None).unwrap().into()), ..plan(3, 1) }
}

fn assert_sends(run: &SimRun, message_count: usize) {
    assert!(run.run_to_completion());
    assert_eq!(broadcast_mismatches(run), Vec::<String>::new());
    assert_eq!(run.world.observations().violations, Vec::<String>::new());
    assert_eq!(run.world.observations().received_messages.len(), message_count);
}

#[test]
fn slow_no_row_expires_although_sending_takes_longer_than_the_expiry() {
    let run = SimRun::with_fan_out(paced_plan(40));
    start_broadcast(&run, "marketing", BroadcastPlan::default());
    assert_sends(&run, 21);
    let call_times = run.world.observations().call_times.clone();
    assert!(call_times[20] - call_times[0] < Duration::from_secs(820), "the provider was idle: {call_times:?}");
}

#[test]
fn slow_rows_for_one_local_time_do_not_expire_either() {
    let run = SimRun::with_fan_out(paced_plan(40));
    let send_at = belfry_request::instant::rfc3339(run.world.now().plus(Duration::from_secs(120)));
    let local_send_time = Some(LocalSendTime { local_time: send_at[..19].to_owned(), fallback_zone: "UTC".into() });
    start_broadcast(&run, "marketing", BroadcastPlan { local_send_time, ..BroadcastPlan::default() });
    assert_sends(&run, 21);
    assert!(load_broadcast(&run).counts.scheduled > 0);
}

#[test]
fn after_a_pause_only_the_queued_row_is_sent() {
    let run = SimRun::with_fan_out(paced_plan(6));
    start_broadcast(&run, "marketing", BroadcastPlan::default());
    let handle = run.clone_handle();
    let operator = async move {
        let SimRun { world, store, .. } = &handle;
        world.sim.sleep(Duration::from_secs(21)).await;
        assert!(store.write_broadcast(&load_broadcast(&handle).pause(world.now()).unwrap()).await.unwrap());
        let sent_before = world.observations().received_messages.len();
        world.sim.sleep(Duration::from_secs(60)).await;
        let sent_after = world.observations().received_messages.len();
        if sent_before == 0 || sent_after > sent_before + 1 {
            world.observations().violations.push(format!("{sent_before} sent at the pause, and then {sent_after}"));
        }
        assert!(store.write_broadcast(&load_broadcast(&handle).resume(world.now()).unwrap()).await.unwrap());
    };
    run.world.sim.spawn(WORLD, Box::pin(operator));
    assert_sends(&run, 21);
}

#[test]
fn slow_another_tenants_backlog_does_not_hold_the_broadcast_back() {
    let intent = |index| Intent {
        tenant: "other",
        key: format!("backlog-{index}"),
        class: "marketing",
        channel: ChannelKind::Email,
        request_at: Duration::ZERO,
        send_after: Duration::ZERO,
        duplicate_count: 0,
        should_cancel: false,
    };
    let run = SimRun::with_fan_out(RunPlan { intents: (0..100).map(intent).collect(), ..paced_plan(2) });
    start_broadcast(&run, "marketing", BroadcastPlan::default());
    assert!(run.run_to_completion());
    let duration = load_broadcast(&run).ended_at.unwrap().since(run.world.started_at);
    assert!(duration < Duration::from_secs(140), "the backlog alone takes 200 s, and the broadcast took {duration:?}");
}
