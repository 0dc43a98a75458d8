//! Digests while nodes crash. Every acknowledged item ends up in one digest, is cancelled in time, or expires. No item
//! is in two digests, and no digest is sent twice in violation of its class's guarantee.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::admission::AdmissionRules;
use belfry_domain::delivery::StopRequest;
use belfry_domain::digest::DigestRules;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, NotificationId, State};
use belfry_service::digests::worker;
use belfry_service::{ServiceDeps, Services};
use belfry_test_support::size::sized;

use super::accept_path::{AcceptPath, Intent};
use super::bugs::Bug;
use super::executor::{NodeId, SplitMix64};
use super::invariants;
use super::scenario::{RunPlan, SimRun};

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 25;

const DIGEST_WINDOW: Duration = Duration::from_secs(4);
const CLASSES: [&str; 2] = ["receipt", "marketing"];

fn digest_rules() -> BTreeMap<String, AdmissionRules> {
    let digest = Some(DigestRules { window: DIGEST_WINDOW, max_items: 4 });
    CLASSES.map(|class| (class.to_owned(), AdmissionRules { digest, ..AdmissionRules::default() })).into()
}

/// Starts a node's digest worker, as the server does.
pub(super) fn start_digest_worker(node: NodeId, accept_path: AcceptPath, run: &SimRun) {
    let runtime = accept_path.runtime.clone();
    let policy = accept_path.policy.clone();
    let service_deps = ServiceDeps { policy: Arc::new(move || policy.clone()), ..accept_path.service_deps() };
    let digest_worker = worker::DigestWorker {
        service: Services::new(service_deps, &[7; 32]).digests(),
        digests: accept_path.digests,
        holds: run.store.clone(),
        clock: runtime.clone(),
        rng: runtime.clone(),
        telemetry: runtime,
    };
    run.world.supervisor(node).spawn("digests", Arc::new(digest_worker), worker::run);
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
            should_cancel: rng.chance(15),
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

fn chaos_plan(seed: u64, bug: Option<Bug>) -> RunPlan {
    let mut rng = SplitMix64(seed ^ 0xd19e57);
    let nodes = 1 + usize::try_from(rng.below(3)).unwrap();
    let intents = random_intents(&mut rng, 8, 12_000);
    let crashes = (1..=nodes).map(|node| (node, (0..rng.below(5)).map(|_| 1 + rng.below(1_500)).collect())).collect();
    RunPlan {
        inject_faults: true,
        bug,
        crash_polls: crashes,
        inject_clock_jumps: rng.chance(20),
        ..plan(seed, nodes, intents)
    }
}

fn run_and_check(plan: RunPlan) -> (SimRun, Vec<String>) {
    let intents = plan.intents.clone();
    let run = SimRun::with_rules(plan, digest_rules());
    let finished = run.run_to_completion();
    let mut violations = invariants::violations(&run, &intents, finished);
    violations.extend(digest_mismatches(&run));
    (run, violations)
}

/// Returns every mismatch between an item's final state and the contents of its digest.
fn digest_mismatches(run: &SimRun) -> Vec<String> {
    let mut mismatches = Vec::new();
    let mut members_by_digest: BTreeMap<NotificationId, BTreeSet<NotificationId>> = BTreeMap::new();
    for item in item_records(run) {
        let id = item.notification.id;
        let delivery = &item.deliveries[0];
        match (&delivery.stop_request, delivery.state) {
            (Some(StopRequest::MergeIntoDigest { digest_id }), State::Cancelled) => match run.read_record(*digest_id) {
                Some(digest) if digest.notification.digest_items.contains(&id) => {
                    let members = digest.notification.digest_items.iter().copied().collect::<BTreeSet<_>>();
                    if members.len() != digest.notification.digest_items.len() {
                        mismatches.push(format!("{digest_id} contains an item twice"));
                    }
                    members_by_digest.insert(*digest_id, members);
                }
                Some(_) => {
                    mismatches.push(format!("{id} is recorded as merged into {digest_id}, which does not contain it"))
                }
                None => mismatches.push(format!("{id} was merged into {digest_id}, which does not exist")),
            },
            (Some(StopRequest::Cancel { .. }), State::Cancelled) | (_, State::Expired) => {}
            (_, state) => mismatches.push(format!("{id} is a digest item in the unexpected state {state:?}")),
        }
    }
    let mut digest_by_member = BTreeMap::new();
    for (digest, members) in &members_by_digest {
        for member in members {
            if let Some(other_digest) = digest_by_member.insert(*member, *digest) {
                mismatches.push(format!("{member} is in {digest} and in {other_digest}"));
            }
            let recorded_digest = run.read_record(*member).and_then(|item| item.deliveries[0].merged_into());
            if recorded_digest != Some(*digest) {
                mismatches.push(format!("{digest} contains {member}, whose recorded digest is {recorded_digest:?}"));
            }
        }
    }
    mismatches
}

fn item_records(run: &SimRun) -> Vec<NotificationRecord> {
    let ids: Vec<NotificationId> = run.world.observations().acknowledged_ids.values().copied().collect();
    ids.into_iter().filter_map(|id| run.read_record(id)).collect()
}

fn digest_records(run: &SimRun) -> Vec<NotificationRecord> {
    let ids: BTreeSet<_> = item_records(run).iter().filter_map(|item| item.deliveries[0].merged_into()).collect();
    ids.into_iter().filter_map(|id| run.read_record(id)).collect()
}

#[test]
fn no_item_is_lost_or_sent_twice_despite_crashes_and_lost_replies() {
    let mut digest_count = 0;
    let seed_count = sized(DEFAULT_SEED_COUNT, 150);
    for seed in 0..seed_count {
        let (run, violations) = run_and_check(chaos_plan(seed, None));
        assert_eq!(violations, Vec::<String>::new(), "seed {seed}");
        digest_count += digest_records(&run).len();
    }
    assert!(digest_count > 2 * seed_count as usize, "{digest_count} digests in {seed_count} runs");
}

/// Crashes at every poll of a fault-free run. This covers each step: marking the items, accepting the digest, ending
/// the items and removing them from their slot.
#[test]
fn slow_a_crash_at_any_poll_neither_loses_nor_duplicates_an_item() {
    let build_intents = || {
        let mut rng = SplitMix64(11);
        random_intents(&mut rng, 3, 900)
            .into_iter()
            .map(|intent| Intent { duplicate_count: 1, should_cancel: false, ..intent })
            .collect::<Vec<_>>()
    };
    let (run, violations) = run_and_check(plan(11, 1, build_intents()));
    assert_eq!(violations, Vec::<String>::new());
    let poll_count = run.world.sim.poll_count(1);
    assert!(poll_count > 100, "{poll_count}");
    for poll in super::crash_polls(poll_count) {
        let mut plan = plan(11, 1, build_intents());
        plan.crash_polls = [(1, vec![poll])].into();
        let (_, violations) = run_and_check(plan);
        assert_eq!(violations, Vec::<String>::new(), "crashed before poll {poll}");
    }
}

#[test]
fn a_digest_is_sent_when_its_window_ends_or_as_soon_as_it_is_full() {
    let intent = |index: u64, at_ms: u64| Intent {
        key: format!("receipt-{index}"),
        request_at: Duration::from_millis(at_ms),
        class: "receipt",
        channel: ChannelKind::Email,
        tenant: "acme",
        send_after: Duration::ZERO,
        duplicate_count: 2,
        should_cancel: false,
    };
    // Three items wait for the end of the window. Seven fill one digest and leave three for the next.
    for (item_count, expected_sizes) in [(3_u64, vec![3]), (7, vec![4, 3])] {
        let intents: Vec<Intent> = (0..item_count).map(|index| intent(index, 100 * index)).collect();
        let (run, violations) = run_and_check(plan(item_count, 2, intents));
        assert_eq!(violations, Vec::<String>::new());
        let mut sent_digests = digest_records(&run);
        sent_digests.sort_by_key(|digest| digest.notification.created_at);
        let actual_sizes: Vec<usize> =
            sent_digests.iter().map(|digest| digest.notification.digest_items.len()).collect();
        assert_eq!(actual_sizes, expected_sizes);
        assert_eq!(run.world.observations().received_messages.len(), expected_sizes.len());
        let first_item_at = item_records(&run).iter().map(|item| item.notification.created_at).min().unwrap();
        let digest_delays: Vec<Duration> =
            sent_digests.iter().map(|digest| digest.notification.created_at.since(first_item_at)).collect();
        if item_count == 3 {
            assert!(
                digest_delays[0] >= DIGEST_WINDOW && digest_delays[0] < DIGEST_WINDOW + Duration::from_secs(3),
                "{digest_delays:?}"
            );
        } else {
            assert!(digest_delays[0] < DIGEST_WINDOW && digest_delays[1] >= DIGEST_WINDOW, "{digest_delays:?}");
        }
    }
}

/// A digest contains the data of its items, in the order they were submitted.
#[test]
fn a_digest_contains_the_data_of_all_its_items_oldest_first() {
    let mut rng = SplitMix64(3);
    let intents: Vec<Intent> = random_intents(&mut rng, 3, 3_000)
        .into_iter()
        .map(|item| Intent { channel: ChannelKind::Email, should_cancel: false, ..item })
        .collect();
    let (run, violations) = run_and_check(plan(3, 2, intents.clone()));
    assert_eq!(violations, Vec::<String>::new());
    for digest in digest_records(&run) {
        let mut members: Vec<&Intent> = intents.iter().filter(|item| item.class == digest.notification.class).collect();
        members.sort_by_key(|item| item.request_at);
        let inputs = run.read_inputs(digest.notification.id).unwrap();
        let inputs: serde_json::Value = serde_json::from_str(&inputs).unwrap();
        let data = &inputs["source"]["template"]["data"];
        let keys: Vec<_> = data["items"].as_array().unwrap().iter().map(|item| item["data"]["key"].clone()).collect();
        assert_eq!(keys, members.iter().map(|item| item.key.as_str()).collect::<Vec<_>>());
        assert_eq!(data["count"], keys.len());
    }
}

#[test]
fn building_a_digest_without_marking_its_items_as_merged_is_detected() {
    Bug::UnmarkedItems.find_seed(DEFAULT_SEED_COUNT, |seed| {
        let (_, violations) = run_and_check(chaos_plan(seed, Some(Bug::UnmarkedItems)));
        violations.iter().any(|violation| violation.contains("recorded digest is None"))
    });
}
