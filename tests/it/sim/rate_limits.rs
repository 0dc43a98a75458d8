//! A provider's send rate limit across several nodes: fully used but never exceeded, despite crashes and lost replies.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::warm_up::{WarmUp, WarmUpDay};
use belfry_domain::{ChannelKind, Delivery, Pace, PacePlan};
use belfry_test_support::size::sized;

use super::accept_path::Intent;
use super::executor::SplitMix64;
use super::invariants;
use super::scenario::{RunPlan, SimRun, owner};
use super::world::ReceivedMessage;

fn build_intents(count: usize, class: &'static str) -> Vec<Intent> {
    (0..count)
        .map(|index| Intent {
            tenant: "acme",
            key: format!("{class}-{index}"),
            class,
            channel: ChannelKind::Email,
            request_at: Duration::ZERO,
            send_after: Duration::ZERO,
            duplicate_count: 0,
            should_cancel: false,
        })
        .collect()
}

fn plan(seed: u64, nodes: usize, intents: Vec<Intent>, pace: impl Into<PacePlan>) -> RunPlan {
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
        pace: Some(pace.into()),
        caps: BTreeMap::new(),
    }
}

fn pace(rate: u32, burst: u32) -> Pace {
    Pace::new(rate, Duration::from_secs(1), Some(burst)).unwrap()
}

/// Returns the first interval with too many calls. Any interval of length `t` may contain at most
/// `rate * t / per + burst` calls.
fn find_rate_violation(called_at: &[MonotonicTime], pace: Pace) -> Option<(MonotonicTime, MonotonicTime)> {
    for (first_index, from) in called_at.iter().enumerate() {
        for (last_index, until) in called_at.iter().enumerate().skip(first_index) {
            let call_count = u128::try_from(last_index - first_index + 1).unwrap();
            let excess = call_count.saturating_sub(pace.burst().into()) * pace.per().as_nanos();
            if excess > u128::from(pace.rate()) * (*until - *from).as_nanos() {
                return Some((*from, *until));
            }
        }
    }
    None
}

/// Returns the fence of the delivery's only attempt: 1 unless the delivery had been claimed before.
fn attempt_fence(delivery: &Delivery) -> u64 {
    let fences = delivery.timeline.entries.iter().filter_map(|entry| match &entry.event {
        TimelineEvent::Attempt { claim, .. } => Some(claim.fence),
        _ => None,
    });
    let fences: Vec<u64> = fences.collect();
    assert_eq!(fences.len(), 1, "{:?}", delivery.timeline);
    fences[0]
}

#[test]
fn a_rate_violation_is_detected() {
    let times = |ms: [u64; 4]| ms.map(Duration::from_millis);
    assert_eq!(find_rate_violation(&times([0, 0, 100, 200]), pace(10, 2)), None);
    let (from, until) = (Duration::ZERO, Duration::from_millis(199));
    assert_eq!(find_rate_violation(&times([0, 0, 100, 199]), pace(10, 2)), Some((from, until)));
}

#[test]
fn slow_nodes_never_exceed_a_shared_rate_limit_despite_crashes_stalls_and_lost_replies() {
    for seed in 0..sized(15, 60) {
        let mut rng = SplitMix64(seed ^ 0x9ace);
        let nodes = 1 + usize::try_from(rng.below(4)).unwrap();
        let pace = pace(1 + u32::try_from(rng.below(40)).unwrap(), 1 + u32::try_from(rng.below(9)).unwrap());
        let mut all_intents = build_intents(20, "receipt");
        all_intents.extend(build_intents(20, "marketing"));
        all_intents.extend(build_intents(5, "code"));
        let mut plan = plan(seed, nodes, all_intents.clone(), pace);
        plan.inject_faults = true;
        plan.crash_polls =
            (1..=nodes).map(|node| (node, (0..rng.below(4)).map(|_| 1 + rng.below(900)).collect())).collect();
        let run = SimRun::new(plan);
        let finished = run.run_to_completion();
        assert_eq!(invariants::violations(&run, &all_intents, finished), Vec::<String>::new(), "seed {seed}");
        let observed = run.world.observations();
        assert_eq!(find_rate_violation(&observed.call_times, pace), None, "seed {seed}: {nodes} nodes, {pace:?}");
    }
}

/// All nodes drain the backlog as fast as the limit allows, and waiting deliveries hold no claim.
#[test]
fn slow_all_nodes_share_the_rate_limit_and_waiting_deliveries_are_not_claimed() {
    for nodes in [1, 2, 3, 5] {
        let pace = pace(20, 6);
        let all_intents = build_intents(200, "receipt");
        let run = SimRun::new(plan(7, nodes, all_intents.clone(), pace));
        assert!(run.run_to_completion());
        let observed = run.world.observations();
        assert_eq!(find_rate_violation(&observed.call_times, pace), None, "{nodes} nodes");
        let elapsed = observed.call_times[199] - observed.call_times[0];
        // 10 s at the full rate. Joining nodes start with no share, and uneven shares are rounded down.
        assert!(elapsed < Duration::from_secs(13), "{nodes} nodes: {elapsed:?}");
        let counts_by_share: BTreeMap<u32, usize> = observed
            .events
            .iter()
            .filter_map(|event| match event {
                TelemetryEvent::RateShareChanged { parts, total_parts: 6, .. } => Some(*parts),
                _ => None,
            })
            .fold(BTreeMap::new(), |mut counts, parts| {
                *counts.entry(parts).or_default() += 1;
                counts
            });
        assert!(
            counts_by_share.contains_key(&(6 / u32::try_from(nodes).unwrap())),
            "{nodes} nodes: {counts_by_share:?}"
        );
        drop(observed);
        let ids = run.world.observations().acknowledged_ids.clone();
        let fences = ids.into_values().map(|id| attempt_fence(&run.read_record(id).unwrap().deliveries[0]));
        let reclaimed_count = fences.filter(|fence| *fence > 1).count();
        // A delivery is claimed again only if it was released when a joining node took a share of the rate.
        assert!(reclaimed_count <= if nodes == 1 { 0 } else { 6 }, "{nodes} nodes: {reclaimed_count}");
    }
}

/// A one-time code does not wait behind marketing messages that were queued earlier.
#[test]
fn one_call_is_reserved_for_urgent_deliveries() {
    let pace = pace(1, 3);
    let mut all_intents = build_intents(30, "marketing");
    all_intents.push(Intent { request_at: Duration::from_secs(15), ..build_intents(1, "code").remove(0) });
    let run = SimRun::new(plan(3, 1, all_intents, pace));
    assert!(run.run_to_completion());
    let observed = run.world.observations();
    let code_record = run.read_record(observed.acknowledged_ids["code-0"]).unwrap();
    let code_message = observed
        .received_messages
        .iter()
        .find(|code_message| code_message.delivery == code_record.deliveries[0].id)
        .unwrap();
    assert!(code_message.at.since(code_record.notification.created_at) < Duration::from_millis(100));
    assert_eq!(find_rate_violation(&observed.call_times, pace), None);
}

/// During warm-up, a new sending domain is limited to that day's allowance. It gets the full rate as soon as warm-up
/// ends.
#[test]
fn a_warm_up_slows_all_nodes_until_its_last_day_is_over() {
    for nodes in [1, 3] {
        let (warm_up_rate, full_rate) = (pace(10, 6), pace(40, 6));
        let warm_up_remaining = Duration::from_secs(8);
        let all_intents = build_intents(300, "receipt");
        // Use the same seed, so that this throwaway run starts at the same time as the run under test.
        let warm_up_start = SimRun::new(plan(11, nodes, Vec::new(), full_rate)).world.started_at;
        let warm_up_start = warm_up_start.plus(warm_up_remaining).minus(Duration::from_secs(24 * 3600));
        let warm_up = WarmUp::new(warm_up_start, vec![864_000]).unwrap();
        let run = SimRun::new(plan(11, nodes, all_intents, PacePlan::new(full_rate, Some(warm_up))));
        let warm_up_end = run.world.sim.now() + warm_up_remaining;
        assert!(run.run_to_completion());
        let observed = run.world.observations();
        let split_index = observed.call_times.partition_point(|at| *at < warm_up_end);
        let (calls_during_warm_up, calls_after_warm_up) = observed.call_times.split_at(split_index);
        assert_eq!(
            (
                find_rate_violation(calls_during_warm_up, warm_up_rate),
                find_rate_violation(calls_after_warm_up, full_rate)
            ),
            (None, None),
            "{nodes} nodes"
        );
        // 10 per second for 8 s, less the ramp-up of joining nodes. Then 40 per second, ramping up from zero again.
        assert!((50..=86).contains(&calls_during_warm_up.len()), "{nodes} nodes: {}", calls_during_warm_up.len());
        let elapsed = *calls_after_warm_up.last().unwrap() - calls_after_warm_up[0];
        assert!(elapsed < Duration::from_secs(8), "{nodes} nodes: {elapsed:?}");
        let rate_changes = observed.events.iter().filter_map(|event| match event {
            TelemetryEvent::RateLimitSet { pace, warm_up_day, .. } => Some((pace.rate(), *warm_up_day)),
            _ => None,
        });
        let expected_rate_changes = [(864_000, Some(WarmUpDay { day: 1, total_days: 1 })), (40, None)];
        let actual_rate_changes: Vec<_> = rate_changes.collect();
        assert_eq!(actual_rate_changes.iter().filter(|step| **step == expected_rate_changes[0]).count(), nodes);
        assert_eq!(actual_rate_changes.iter().filter(|step| **step == expected_rate_changes[1]).count(), nodes);
        assert_eq!(actual_rate_changes.len(), 2 * nodes);
    }
}

/// Tenants are served round-robin, so a low-volume tenant does not wait for another tenant's whole backlog.
#[test]
fn tenants_share_a_rate_limit_round_robin() {
    for nodes in [1, 3] {
        let mut all_intents: Vec<Intent> =
            build_intents(200, "receipt").into_iter().map(|intent| Intent { tenant: "loud", ..intent }).collect();
        let quiet_request_at = Duration::from_secs(5);
        let quiet_intents = (0..5).map(|index| Intent {
            tenant: "quiet",
            key: format!("quiet-{index}"),
            request_at: quiet_request_at,
            ..build_intents(1, "receipt").remove(0)
        });
        all_intents.extend(quiet_intents);
        let run = SimRun::new(plan(5, nodes, all_intents, pace(10, 3)));
        assert!(run.run_to_completion());
        let observed = run.world.observations();
        let is_quiet_tenant = |message: &&ReceivedMessage| {
            (0..5).any(|index| {
                let owner = Owner { tenant: "quiet".into(), ..owner() };
                let record =
                    run.read_record_for_owner(&owner, observed.acknowledged_ids[&format!("quiet-{index}")]).unwrap();
                record.deliveries[0].id == message.delivery
            })
        };
        assert_eq!(observed.received_messages.iter().filter(is_quiet_tenant).count(), 5);
        let last_quiet_sent_at =
            observed.received_messages.iter().filter(is_quiet_tenant).map(|message| message.at).max().unwrap();
        let quiet_requested_at = run.world.started_at.plus(quiet_request_at);
        let interleaved_count = observed
            .received_messages
            .iter()
            .filter(|message| message.at > quiet_requested_at && message.at <= last_quiet_sent_at)
            .count();
        // One send of the busy tenant for each of the quiet tenant's five, plus the calls already in flight.
        assert!(interleaved_count <= 10 + 2 * nodes, "{nodes} nodes: {interleaved_count}");
    }
}
