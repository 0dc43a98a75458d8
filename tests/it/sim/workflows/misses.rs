//! [Sent or reported](crate::sim::misses) for workflows. A notification is judged like any other. A run that lacks an
//! address is reported once, and only if it leads to no notification for its person.

use std::ops::RangeInclusive;

use belfry_core::ports::recipients::{Profile, RecipientStore as _};
use belfry_domain::State;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::workflow::RunEnd;
use belfry_test_support::size::sized;
use belfry_workflows::runs::RunView;

use super::TRIGGER_TIME;
use super::cluster::{WorkflowCluster, expect_ready, profile};
use super::faults::Interruption;
use super::oracle::{Oracle, outcome};
use super::plan::{PlannedTrigger, RECIPIENT_WITHOUT_ADDRESS, WorkflowKind, WorkflowPlan};
use crate::sim::bugs::Bug;
use crate::sim::misses::obstacles;
use crate::sim::misses::oracle::{Fate, Rule, Violation, check_notifications, fate, report_count, reports};
use crate::sim::scenario::{SimRun, classes, owner};
use crate::sim::seeds;

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 18;

pub const RECIPIENT_WITHOUT_PHONE: &str = "ann";
const RECIPIENT_WITHOUT_EMAIL: &str = "user002";

struct MissOracle<'a> {
    sim_run: &'a SimRun,
    cluster: &'a WorkflowCluster,
    stored: Oracle<'a>,
}

/// Returns every missing or false report of a finished simulation.
pub fn violations(sim_run: &SimRun, cluster: &WorkflowCluster) -> Vec<Violation> {
    let stored = Oracle::read(sim_run, cluster, cluster.plan.triggers.iter().map(PlannedTrigger::id));
    let ids = stored.messages.iter().map(|message| message.id).collect();
    let oracle = MissOracle { sim_run, cluster, stored };
    let mut violations = check_notifications(sim_run, &ids, |record| oracle.fate(record));
    violations.extend(cluster.plan.triggers.iter().filter_map(|trigger| oracle.check_trigger(trigger)));
    violations
}

impl MissOracle<'_> {
    fn has_cancellation(&self, trigger: &PlannedTrigger, recipient: &str) -> bool {
        self.cluster.plan.cancels.iter().any(|cancel| cancel.selects(trigger, recipient))
    }

    /// A cancellation may come too late, so it counts if a caller has sent it and it has taken effect.
    fn fate(&self, record: &NotificationRecord) -> Fate {
        let message = self.stored.messages.iter().find(|message| message.id == record.notification.id).unwrap();
        let mut triggers = self.cluster.plan.triggers.iter().filter(|trigger| message.titles.contains(&trigger.key));
        let is_cancelled = record.deliveries[0].state == State::Cancelled
            && triggers.all(|trigger| self.has_cancellation(trigger, &message.recipient));
        if is_cancelled { Fate::NotWanted } else { fate(&self.sim_run.world, record) }
    }

    /// A run's report names only its trigger, so the reports are compared with the sum over the trigger's runs.
    fn check_trigger(&self, trigger: &PlannedTrigger) -> Option<Violation> {
        let runs = Vec::from_iter(self.stored.runs.values().filter(|run| run.trigger == trigger.id()));
        let expected = Vec::from_iter(runs.iter().map(|run| self.expected_reports(trigger, run)));
        let count = report_count(&reports(&self.sim_run.world), &trigger.id().to_string());
        let has_unfinished_run = runs.iter().any(|run| run.ended_at.is_none());
        let rule = if has_unfinished_run || count < expected.iter().map(RangeInclusive::start).sum() {
            Rule::MissIsReported
        } else if count > expected.iter().map(RangeInclusive::end).sum() {
            Rule::ReportIsTrue
        } else {
            return None;
        };
        let runs = Vec::from_iter(runs.iter().map(|run| format!("{} {}", run.recipient, run.state_name)).zip(expected));
        Some((rule, format!("{} ({}) has {count} reports: {runs:?}", trigger.key, trigger.kind.name())))
    }

    fn expected_reports(&self, trigger: &PlannedTrigger, run: &RunView) -> RangeInclusive<u64> {
        let mut messages = self.stored.messages.iter().filter(|message| message.recipient == run.recipient);
        let has_notification = messages.any(|message| message.titles.contains(&trigger.key));
        let has_taken_send_step = outcome(run, "first").is_some();
        // Each item of a batch counts for its own trigger.
        let is_batch = !run.items.is_empty();
        if !classes()[self.cluster.plan.class].required || has_notification || !has_taken_send_step || is_batch {
            return 0..=0;
        }
        let world = &self.sim_run.world;
        let version = self.cluster.stored_version(run.id);
        let last_run = run.merged_into.and_then(|id| self.stored.runs.get(&id)).unwrap_or(run);
        let ledger = &world.observations().ledger;
        let last_write = ledger.record_writes[&version];
        // The step's message may have been missed before it became unwanted.
        let is_withdrawn = ledger.blocked_at.get(&run.recipient).is_some_and(|at| *at <= last_write.at)
            || (last_run.state.end() == Some(RunEnd::Cancelled) && self.has_cancellation(trigger, &run.recipient));
        if is_withdrawn || last_write.was_interrupted(&world.sim) { 0..=1 } else { 1..=1 }
    }
}

/// Without a profile, a required step waits a minute for one, and so ends after the random faults.
fn store_profile_without_address(run: &SimRun) {
    let profile = Profile { attributes: [("plan".to_owned(), "free".to_owned())].into(), ..Profile::default() };
    expect_ready(run.store.put_profile(&owner(), RECIPIENT_WITHOUT_ADDRESS, &profile));
}

/// Runs a random plan with an obstacle, whose workflows send an SMS first and an email later.
fn simulate(seed: u64, bug: Option<Bug>) -> Vec<Violation> {
    let plan = WorkflowPlan { class: "receipt", first_channel: "sms", ..WorkflowPlan::random(seed, bug) };
    let (mut run, cluster) = WorkflowCluster::prepare(plan);
    let without_phone = Profile { phone: None, ..profile(RECIPIENT_WITHOUT_PHONE) };
    expect_ready(run.store.put_profile(&owner(), RECIPIENT_WITHOUT_PHONE, &without_phone));
    let without_email = Profile { email: None, ..profile(RECIPIENT_WITHOUT_EMAIL) };
    expect_ready(run.store.put_profile(&owner(), RECIPIENT_WITHOUT_EMAIL, &without_email));
    if seed % 5 != 4 {
        store_profile_without_address(&run);
    }
    obstacles::add_obstacle(&mut run);
    // Steps create their messages later than callers do, so the cluster's own deadline applies.
    run.time_limit = None;
    obstacles::block_or_opt_out(&run, cluster.plan.people());
    run.run_to_completion();
    violations(&run, &cluster)
}

#[test]
fn random_faults_hide_no_miss_and_cause_no_false_report() {
    for seed in seeds(sized(DEFAULT_SEED_COUNT, 60)) {
        assert_eq!(simulate(seed, None), [], "replay with BELFRY_SIM_SEED={seed}");
    }
}

#[test]
fn a_run_is_reported_although_the_reply_to_its_last_write_is_lost() {
    let trigger = PlannedTrigger {
        recipients: vec![RECIPIENT_WITHOUT_ADDRESS],
        kind: WorkflowKind::Reminder,
        ..PlannedTrigger::new("reminder", TRIGGER_TIME)
    };
    let plan = WorkflowPlan { class: "receipt", ..WorkflowPlan::new(0, 1, vec![trigger]) };
    let check_and_count_points = |interruption| {
        let (run, cluster) = WorkflowCluster::prepare(WorkflowPlan { interruption, ..plan.clone() });
        store_profile_without_address(&run);
        run.run_to_completion();
        assert_eq!(reports(&run.world).len(), 1, "{interruption:?}");
        cluster.faults.points().len()
    };
    for point in 1..=check_and_count_points(None) {
        check_and_count_points(Some((point, Interruption::Error)));
    }
}

#[test]
fn every_injected_bug_is_found() {
    for (bug, rule) in [(Bug::FallbackIgnored, Rule::ReportIsTrue), (Bug::HeldNeverExpires, Rule::MissIsReported)] {
        let is_found = |seed| simulate(seed, Some(bug)).iter().any(|(violated, _)| *violated == rule);
        bug.find_seed(DEFAULT_SEED_COUNT, is_found);
    }
}
