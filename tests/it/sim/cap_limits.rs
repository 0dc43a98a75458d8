//! Caps across several nodes: no window contains more received messages than its cap allows, despite crashes and lost
//! replies.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_domain::caps::{self, Cap, CapDimension, CapUnit, OverCapAction};
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{ChannelKind, State, UnixMs};
use belfry_test_support::size::sized;

use super::accept_path::Intent;
use super::bugs::{self, Bug};
use super::executor::SplitMix64;
use super::invariants;
use super::scenario::{RunPlan, SimRun};

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 4;

fn cap(name: &str, (limit, window_secs): (u32, u64), classes: &[&str], channels: &[ChannelKind]) -> Cap {
    Cap {
        name: name.into(),
        dimension: CapDimension::Address,
        limit,
        window: Duration::from_secs(window_secs),
        count: CapUnit::Messages,
        when_full: OverCapAction::Defer,
        classes: classes.iter().map(|class| (*class).to_owned()).collect(),
        channels: channels.to_vec(),
        templates: Vec::new(),
    }
}

/// Groups caps by class, as the configuration does.
fn group_by_class(caps: &[Cap]) -> BTreeMap<String, Vec<Cap>> {
    let mut grouped: BTreeMap<String, Vec<Cap>> = BTreeMap::new();
    for cap in caps {
        for class in &cap.classes {
            grouped.entry(class.clone()).or_default().push(cap.clone());
        }
    }
    grouped
}

fn intent(index: u64, class: &'static str, channel: ChannelKind, request_at: Duration) -> Intent {
    Intent {
        tenant: "acme",
        key: format!("{class}-{index}"),
        class,
        channel,
        request_at,
        send_after: Duration::ZERO,
        duplicate_count: 0,
        should_cancel: false,
    }
}

fn simultaneous_intents(count: u64, class: &'static str) -> Vec<Intent> {
    (0..count).map(|index| intent(index, class, ChannelKind::Email, Duration::ZERO)).collect()
}

fn plan(seed: u64, nodes: usize, intents: Vec<Intent>, caps: &[Cap]) -> RunPlan {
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
        caps: group_by_class(caps),
    }
}

/// Returns the first window that contains more received messages than the cap allows.
fn find_violation(received_times: &[UnixMs], cap: &Cap) -> Option<(UnixMs, UnixMs)> {
    let limit = usize::try_from(cap.limit).unwrap();
    received_times
        .windows(limit + 1)
        .find(|window| window[limit].since(window[0]) < cap.window)
        .map(|window| (window[0], window[limit]))
}

/// Returns the sorted times of the received messages that `cap` counts. On each channel, all go to the same address.
fn counted_message_times(run: &SimRun, cap: &Cap, channel: ChannelKind) -> Vec<UnixMs> {
    let ids = run.world.observations().acknowledged_ids.clone();
    let deliveries: Vec<_> = ids.into_values().flat_map(|id| run.read_record(id).unwrap().deliveries).collect();
    let is_counted = |delivery_channel: ChannelKind, class: &String| {
        delivery_channel == channel
            && cap.classes.contains(class)
            && (cap.channels.is_empty() || cap.channels.contains(&delivery_channel))
    };
    let observed = run.world.observations();
    let find_delivery = |id| deliveries.iter().find(|delivery| delivery.id == id).unwrap();
    let mut times: Vec<UnixMs> = observed
        .received_messages
        .iter()
        .filter(|message| is_counted(find_delivery(message.delivery).channel, &find_delivery(message.delivery).class))
        .map(|message| message.at)
        .collect();
    times.sort_unstable();
    times
}

fn cap_violations(run: &SimRun, caps: &[Cap]) -> Vec<String> {
    let mut violations = Vec::new();
    for cap in caps {
        for channel in [ChannelKind::Email, ChannelKind::Sms] {
            if let Some(window) = find_violation(&counted_message_times(run, cap, channel), cap) {
                violations.push(format!("{} on {channel}: {window:?}", cap.name));
            }
        }
    }
    violations
}

#[test]
fn a_window_over_the_limit_is_detected() {
    let cap = cap("two", (2, 1), &[], &[]);
    let times = |ms: [i64; 4]| ms.map(UnixMs);
    assert_eq!(find_violation(&times([0, 0, 1_000, 1_000]), &cap), None);
    assert_eq!(find_violation(&times([0, 0, 999, 1_000]), &cap), Some((UnixMs(0), UnixMs(999))));
}

/// Generates a plan with faults, crashes and caps of random sizes.
fn chaos_plan(seed: u64, bug: Option<Bug>) -> (RunPlan, Vec<Cap>) {
    let mut rng = SplitMix64(seed ^ 0xca9);
    let nodes = 1 + usize::try_from(rng.below(3)).unwrap();
    let mut random_limit_and_window =
        |limit, window| (1 + u32::try_from(rng.below(limit)).unwrap(), 1 + rng.below(window));
    let caps = vec![
        // Reserves through groups. The requests name no recipient, so it still counts each address.
        Cap {
            dimension: CapDimension::Recipient,
            count: CapUnit::Notifications,
            ..cap("both", random_limit_and_window(8, 10), &["marketing", "receipt"], &[])
        },
        cap("mails", random_limit_and_window(6, 20), &["receipt"], &[ChannelKind::Email]),
        cap("nudges", random_limit_and_window(4, 5), &["marketing"], &[]),
    ];
    let intents: Vec<Intent> = (0..24)
        .map(|index| {
            let class = ["receipt", "marketing"][usize::try_from(rng.below(2)).unwrap()];
            let channel = if rng.chance(75) { ChannelKind::Email } else { ChannelKind::Sms };
            intent(index, class, channel, Duration::from_millis(rng.below(15_000)))
        })
        .collect();
    let crashes = (1..=nodes).map(|node| (node, (0..rng.below(4)).map(|_| 1 + rng.below(900)).collect())).collect();
    (RunPlan { inject_faults: true, bug, crash_polls: crashes, ..plan(seed, nodes, intents, &caps) }, caps)
}

#[test]
fn no_window_exceeds_its_cap_despite_crashes_stalls_and_lost_replies() {
    let (mut cap_refusal_count, mut received_count) = (0, 0);
    let seed_count = sized(DEFAULT_SEED_COUNT, 60);
    for seed in 0..seed_count {
        let (plan, caps) = chaos_plan(seed, None);
        let intents = plan.intents.clone();
        let run = SimRun::new(plan);
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &intents, finished), Vec::<String>::new(), "seed {seed}");
        assert_eq!(cap_violations(&run, &caps), Vec::<String>::new(), "seed {seed}: {caps:?}");
        let observed = run.world.observations();
        cap_refusal_count +=
            observed.events.iter().filter(|event| matches!(event, TelemetryEvent::Capped { .. })).count();
        received_count += observed.received_messages.len();
    }
    // Make sure that the runs actually exercised the caps.
    assert!(
        cap_refusal_count > 5 * seed_count as usize && received_count > 8 * seed_count as usize,
        "{cap_refusal_count} refusals, {received_count} effects"
    );
}

#[test]
fn injected_cap_bugs_are_found() {
    for bug in bugs::CAP_BUGS {
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| {
            let (plan, caps) = chaos_plan(seed, Some(bug));
            let run = SimRun::new(plan);
            run.run_to_completion();
            !cap_violations(&run, &caps).is_empty()
        });
    }
}

/// Deferred deliveries are sent as soon as the cap has capacity.
#[test]
fn a_caps_full_capacity_is_used_in_every_window() {
    for (node_count, class) in [(1, "receipt"), (3, "receipt"), (1, "marketing"), (3, "marketing")] {
        let caps = [cap("three", (3, 10), &[class], &[])];
        let run = SimRun::new(plan(5, node_count, simultaneous_intents(12, class), &caps));
        assert!(run.run_to_completion());
        let received_times = counted_message_times(&run, &caps[0], ChannelKind::Email);
        assert_eq!(
            (received_times.len(), find_violation(&received_times, &caps[0])),
            (12, None),
            "{node_count} nodes, {class}"
        );
        // The twelve messages need four windows. A delivery that is blocked by in-flight calls checks again within one
        // window.
        assert!(
            received_times[11].since(received_times[0]) < Duration::from_secs(40),
            "{node_count} nodes, {class}: {received_times:?}"
        );
    }
}

#[test]
fn deliveries_over_the_cap_are_suppressed_and_name_the_cap() {
    for class in ["receipt", "marketing"] {
        let caps = [Cap { when_full: OverCapAction::Suppress, ..cap("three", (3, 60), &[class], &[]) }];
        let run = SimRun::new(plan(9, 2, simultaneous_intents(10, class), &caps));
        assert!(run.run_to_completion());
        let times = counted_message_times(&run, &caps[0], ChannelKind::Email);
        assert_eq!(times.len(), 3, "{class}");
        let ids = run.world.observations().acknowledged_ids.clone();
        let deliveries: Vec<_> =
            ids.into_values().map(|id| run.read_record(id).unwrap().deliveries.remove(0)).collect();
        let suppressed_deliveries: Vec<_> =
            deliveries.iter().filter(|delivery| delivery.state == State::Suppressed).collect();
        assert_eq!(suppressed_deliveries.len(), 7, "{class}");
        for delivery in suppressed_deliveries {
            let [.., entry, _] = &delivery.timeline.entries[..] else { panic!("{:?}", delivery.timeline) };
            let TimelineEvent::CapFull { cap, available_at: reopens_at } = &entry.event else {
                panic!("{:?}", delivery.timeline)
            };
            // The cap reopens no earlier than when the first of the three sent messages leaves the window, and by the
            // time all have left it.
            assert_eq!(cap, "three");
            assert!(*reopens_at >= times[0].plus(Duration::from_secs(60)), "{reopens_at:?} {times:?}");
            assert!(*reopens_at < times[2].plus(Duration::from_secs(120)), "{reopens_at:?} {times:?}");
            let expected_reason = "Suppressed: the cap \"three\" was reached, and there is no capacity until 2";
            assert!(delivery.explain_state().starts_with(expected_reason), "{}", delivery.explain_state());
            assert_eq!(delivery.attempts, 0);
        }
        let observed = run.world.observations();
        let is_cap_suppression = |event: &&TelemetryEvent| matches!(event, TelemetryEvent::Capped { cap, suppressed: true } if cap == "three");
        assert_eq!(observed.events.iter().filter(is_cap_suppression).count(), 7, "{class}");
    }
}

/// With a cap of one per hour, and a crash at any poll: a reservation for a call that was never made must not block the
/// retry of that call.
#[test]
fn a_crashed_workers_unused_reservation_does_not_block_its_message() {
    let caps = [cap("one", (1, 3_600), &["marketing"], &[])];
    let intents = simultaneous_intents(1, "marketing");
    let crash_free_run = SimRun::new(plan(4, 1, intents.clone(), &caps));
    assert!(crash_free_run.run_to_completion());
    let (mut orphaned_reservation_count, mut unknown_outcome_count) = (0, 0);
    for poll in 1..=crash_free_run.world.sim.poll_count(1) {
        let mut plan = plan(4, 1, intents.clone(), &caps);
        plan.crash_polls = [(1, vec![poll])].into();
        let run = SimRun::new(plan);
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &intents, finished), Vec::<String>::new(), "poll {poll}");
        let id = run.world.observations().acknowledged_ids["marketing-0"];
        let delivery = run.read_record(id).unwrap().deliveries.remove(0);
        match delivery.state {
            State::Accepted => {}
            State::Unknown => unknown_outcome_count += 1,
            other => panic!("poll {poll}: {other:?}, {}", delivery.explain_state()),
        }
        orphaned_reservation_count += caps::orphaned_reservations(&delivery).count();
    }
    assert!(
        orphaned_reservation_count > 0 && unknown_outcome_count > 0,
        "{orphaned_reservation_count} {unknown_outcome_count}"
    );
}
