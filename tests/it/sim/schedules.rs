//! Schedules under crashes, lost replies and clock jumps: each occurrence (slot) is sent once, and none is early or
//! skipped.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::schedules::{Schedule, ScheduleStore as _, WriteScheduleResult};
use belfry_domain::schedule::MissedSlotPolicy;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_store_contract::samples::schedule_for_owner;
use belfry_test_support::size::sized;
use futures::FutureExt as _;

use super::accept_path::Intent;
use super::bugs::Bug;
use super::executor::SplitMix64;
use super::scenario::{RunPlan, SimRun, owner};
use super::{invariants, misses};

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 20;

const MINUTE_MS: i64 = 60_000;

/// Returns every occurrence of the schedule, from its `next_slot` to its last.
fn occurrence_times(schedule: &Schedule) -> Vec<UnixMs> {
    let recurrence = schedule.recurrence().unwrap();
    std::iter::successors(schedule.next_slot, |slot| recurrence.next_after(*slot)).collect()
}

fn slot_key(schedule: &Schedule, slot: UnixMs) -> String {
    format!("{}/{}", schedule.name, slot.0)
}

impl SimRun {
    /// Creates a run with schedules. It finishes once all of them have ended; their occurrences are acknowledged under
    /// [`slot_key`].
    fn with_schedules(plan: RunPlan, build_schedules: impl FnOnce(UnixMs) -> Vec<Schedule>) -> Self {
        let mut run = Self::new(plan);
        run.initial_schedules = build_schedules(run.world.started_at);
        for schedule in &run.initial_schedules {
            let result = run.store.write_schedule(&owner(), &schedule.name, None, Some(schedule)).now_or_never();
            assert_eq!(result, Some(Ok(WriteScheduleResult::Done)));
        }
        run
    }

    fn stored_schedules(&self) -> Vec<Schedule> {
        let page = self.store.list_schedules(&owner(), None, 100).now_or_never();
        page.expect("the inline store never waits").unwrap().schedules
    }

    /// Returns whether every schedule has ended. If so, records the occurrences that were sent as acknowledged.
    pub fn schedules_finished(&self) -> bool {
        if self.initial_schedules.is_empty() {
            return true;
        }
        if self.stored_schedules().iter().any(|schedule| schedule.next_slot.is_some()) {
            return false;
        }
        for (schedule, slot) in self
            .initial_schedules
            .iter()
            .flat_map(|schedule| occurrence_times(schedule).into_iter().map(move |slot| (schedule, slot)))
        {
            let id = schedule.notification_id(slot);
            if self.read_record(id).is_some() {
                self.world.observations().acknowledged_ids.insert(slot_key(schedule, slot), id);
            }
        }
        true
    }
}

fn build_schedule(
    name: &str,
    (class, cron): (&str, &str),
    missed_policy: MissedSlotPolicy,
    (start, duration_minutes): (UnixMs, i64),
) -> Schedule {
    let notification = format!(
        r#"{{"class":"{class}","to":{{"email":"ann@example.com"}},"template":"one","data":{{"name":"{name}"}}}}"#
    );
    let mut new_schedule = Schedule {
        cron: cron.into(),
        missed_slot_policy: missed_policy,
        until: Some(UnixMs(start.0 + duration_minutes * MINUTE_MS)),
        notification,
        ..schedule_for_owner(&owner(), name, 0)
    };
    new_schedule.next_slot = new_schedule.recurrence().unwrap().next_after(start);
    new_schedule
}

fn plan(seed: u64, node_count: usize) -> RunPlan {
    RunPlan {
        seed,
        node_count,
        intents: Vec::new(),
        inject_faults: false,
        bug: None,
        crash_polls: BTreeMap::new(),
        inject_clock_jumps: false,
        provider_latency: Duration::ZERO,
        pace: None,
        caps: BTreeMap::new(),
    }
}

const CATCH_UP_ALL: MissedSlotPolicy = MissedSlotPolicy::CatchUp { max_slots: 100 };

fn sample_schedules(start: UnixMs) -> Vec<Schedule> {
    vec![
        build_schedule("alerts", ("receipt", "* * * * *"), CATCH_UP_ALL, (start, 6)),
        build_schedule("offers", ("marketing", "* * * * *"), CATCH_UP_ALL, (start, 6)),
        build_schedule("codes", ("code", "*/2 * * * *"), MissedSlotPolicy::Skip, (start, 6)),
    ]
}

/// Generates a plan with random faults, crashes and clock jumps.
fn chaos_plan(seed: u64, bug: Option<Bug>) -> RunPlan {
    let mut rng = SplitMix64(seed ^ 0x5c4ed);
    let nodes = 1 + usize::try_from(rng.below(3)).unwrap();
    let crashes = (1..=nodes).map(|node| (node, (0..rng.below(5)).map(|_| 1 + rng.below(1_500)).collect())).collect();
    RunPlan { inject_faults: true, bug, crash_polls: crashes, inject_clock_jumps: rng.chance(40), ..plan(seed, nodes) }
}

/// Returns a description of every violated guarantee.
fn schedule_violations(run: &SimRun, schedules: &[Schedule], finished: bool) -> Vec<String> {
    let build_intent = |key: String| Intent {
        tenant: "acme",
        key,
        class: "",
        channel: ChannelKind::Email,
        request_at: Duration::ZERO,
        send_after: Duration::ZERO,
        duplicate_count: 0,
        should_cancel: false,
    };
    let intents: Vec<Intent> = schedules
        .iter()
        .flat_map(|initial_schedule| {
            occurrence_times(initial_schedule).into_iter().map(|slot| build_intent(slot_key(initial_schedule, slot)))
        })
        .collect();
    let mut violations = invariants::violations(run, &intents, finished);
    violations.extend(misses::violations(run));
    for (initial_schedule, stored_schedule) in schedules.iter().flat_map(|initial_schedule| {
        run.stored_schedules().into_iter().map(move |stored_schedule| (initial_schedule, stored_schedule))
    }) {
        if initial_schedule.name != stored_schedule.name {
            continue;
        }
        let all_slots = occurrence_times(initial_schedule);
        let sent_slots: Vec<_> = all_slots
            .iter()
            .filter_map(|slot| Some((slot, run.read_record(initial_schedule.notification_id(*slot))?)))
            .collect();
        if sent_slots.len() as u64 + stored_schedule.missed_count != all_slots.len() as u64 {
            violations.push(format!(
                "{}: {} sent and {} missed of {}",
                initial_schedule.name,
                sent_slots.len(),
                stored_schedule.missed_count,
                all_slots.len()
            ));
        }
        if initial_schedule.missed_slot_policy == CATCH_UP_ALL && stored_schedule.missed_count > 0 {
            violations.push(format!("{}: {} missed", initial_schedule.name, stored_schedule.missed_count));
        }
        for (slot, record) in sent_slots {
            if record.notification.created_at < *slot {
                violations.push(format!("{}: {slot:?} was sent early", initial_schedule.name));
            }
        }
    }
    violations
}

fn run_and_check(plan: RunPlan, build_schedules: fn(UnixMs) -> Vec<Schedule>) -> (SimRun, Vec<String>) {
    let run = SimRun::with_schedules(plan, build_schedules);
    let schedules = build_schedules(run.world.started_at);
    let finished = run.run_to_completion();
    let violations = schedule_violations(&run, &schedules, finished);
    (run, violations)
}

#[test]
fn each_occurrence_is_sent_once_despite_crashes_lost_replies_and_clock_jumps() {
    let seed_count = sized(DEFAULT_SEED_COUNT, 150);
    for seed in 0..seed_count {
        let (_, violations) = run_and_check(chaos_plan(seed, None), sample_schedules);
        assert_eq!(violations, Vec::<String>::new(), "seed {seed}");
    }
}

#[test]
fn advancing_a_schedule_before_sending_is_detected() {
    Bug::ScheduleAdvancedFirst.find_seed(DEFAULT_SEED_COUNT, |seed| {
        !run_and_check(chaos_plan(seed, Some(Bug::ScheduleAdvancedFirst)), sample_schedules).1.is_empty()
    });
}

/// Crashes the only node before each poll, in a run with a single occurrence.
#[test]
fn slow_a_crash_at_any_poll_does_not_duplicate_an_occurrence() {
    let single_schedule: fn(UnixMs) -> Vec<Schedule> =
        |start| vec![build_schedule("once", ("marketing", "* * * * *"), CATCH_UP_ALL, (start, 1))];
    let (crash_free_run, violations) = run_and_check(plan(3, 1), single_schedule);
    assert_eq!((violations, crash_free_run.world.observations().received_messages.len()), (Vec::new(), 1));
    let poll_count = crash_free_run.world.sim.poll_count(1);
    let (mut crash_count, mut received_count) = (0, 0);
    for poll in 1..=poll_count {
        let (run, violations) =
            run_and_check(RunPlan { crash_polls: [(1, vec![poll])].into(), ..plan(3, 1) }, single_schedule);
        assert_eq!(violations, Vec::<String>::new(), "crash before poll {poll} of {poll_count}");
        crash_count += run.world.observations().crash_count;
        received_count += run.world.observations().received_messages.len();
    }
    // The message is at-most-once, so a crash during its call may lose it, but nearly all runs deliver it.
    assert!(
        crash_count > poll_count / 2 && received_count as u64 > poll_count / 2,
        "{crash_count} crashes, {received_count} effects in {poll_count} polls"
    );
}
