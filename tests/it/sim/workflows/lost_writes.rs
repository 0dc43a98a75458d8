//! Workflows whose two stores crash and lose writes independently.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::Duration;

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::rng::SplitMix64;
use belfry_test_support::size::sized;

use super::cluster::WorkflowCluster;
use super::faults::Interruption;
use super::oracle::{Oracle, Rule};
use super::plan::{PlannedTrigger, WorkflowPlan};
use super::two_stores::TwoStorePlan;
use super::{TRIGGER_TIME, assert_no_violations, interrupt_at_each_store_call, simulate};
use crate::sim::bugs::Bug;

/// The usual random faults, a failover of the live store that loses accepts, and a crash of the record store.
pub fn random_plan(seed: u64, bug: Option<Bug>) -> WorkflowPlan {
    let mut rng = SplitMix64(seed ^ 0x5709e5);
    let mut random_period = || {
        let start = Duration::from_millis(rng.below(12_000));
        start..start + Duration::from_millis(1_000 + rng.below(8_000))
    };
    let two_stores = TwoStorePlan {
        lost_accepts: random_period(),
        record_outage: random_period(),
        is_new_installation: rng.chance(25),
        ..TwoStorePlan::default()
    };
    WorkflowPlan { two_stores: Some(two_stores), ..WorkflowPlan::random(seed, bug) }
}

fn one_trigger(two_stores: TwoStorePlan) -> WorkflowPlan {
    WorkflowPlan {
        two_stores: Some(two_stores),
        ..WorkflowPlan::new(0, 1, vec![PlannedTrigger::new("a", TRIGGER_TIME)])
    }
}

fn losing_accepts(seconds: u64) -> TwoStorePlan {
    TwoStorePlan { lost_accepts: Duration::ZERO..Duration::from_secs(seconds), ..TwoStorePlan::default() }
}

#[test]
fn slow_a_failover_and_a_crash_of_the_record_store_violate_no_guarantee() {
    let postgres = PostgresServer::start();
    for seed in crate::sim::seeds(sized(10, 60)) {
        let mut plan = random_plan(seed, None);
        if seed < 3 {
            plan.two_stores.as_mut().unwrap().postgres_urls =
                [(); 2].map(|()| postgres.url_of(&postgres.create_database())).into();
        }
        simulate(plan, |oracle| assert_no_violations(oracle, &format!("replay with BELFRY_SIM_SEED={seed}")));
    }
}

#[test]
fn slow_a_lost_notification_is_replaced_even_if_its_step_is_recorded_after_the_failover() {
    // Only the final check can find the step of a worker that stalls after its accept.
    interrupt_at_each_store_call(&one_trigger(losing_accepts(1)), Interruption::Stall, |oracle| {
        assert_eq!(oracle.messages.len(), 2);
    });
}

/// No facts are replayed here, so cancellations may be lost, and batches may close with other items.
#[test]
fn slow_a_record_store_that_loses_writes_repeats_no_step_outside_a_batch() {
    let mut message_count = 0;
    for seed in crate::sim::seeds(sized(6, 60)) {
        let mut plan = random_plan(seed, None);
        plan.two_stores.as_mut().unwrap().lost_transaction_count = 1 << (seed % 6);
        simulate(plan, |oracle| {
            for (rule, detail) in &oracle.violations {
                let is_repeated_step = *rule == Rule::AtMostOnce && !detail.starts_with("`digest`");
                let is_inconsistent = matches!(rule, Rule::Delivery | Rule::CountersMatch | Rule::EveryRunEnds);
                assert!(!is_repeated_step && !is_inconsistent, "seed {seed}: {rule:?}: {detail}");
            }
            message_count += oracle.messages.len();
        });
    }
    assert!(message_count > 0);
}

/// Describes how the notifications of the plans end, and how often each reaches its recipient.
fn describe_outcomes(plans: &[TwoStorePlan], class: &'static str) -> String {
    let mut outcomes = BTreeSet::new();
    for plan in plans {
        let (run, cluster) = WorkflowCluster::prepare(WorkflowPlan { class, ..one_trigger(plan.clone()) });
        run.run_to_completion();
        assert_no_violations(&Oracle::check(&run, &cluster), &format!("{plan:?}"));
        let received = run.world.observations().received_messages.clone();
        for id in cluster.faults.submitted_notification_ids.lock().unwrap().iter() {
            let delivery = run.read_record(*id).unwrap().deliveries.remove(0);
            let copy_count = received.iter().filter(|message| message.delivery == delivery.id).count();
            outcomes.insert(format!("{copy_count}, `{}`", delivery.state.name().name()));
        }
    }
    Vec::from_iter(outcomes).join(" or ")
}

/// Generates a table for `docs/guarantees.md`.
pub fn render_table() -> String {
    let losing_steps = |lost_transaction_count| TwoStorePlan {
        record_outage: Duration::from_secs(10)..Duration::from_secs(11),
        lost_transaction_count,
        ..TwoStorePlan::default()
    };
    let mut table = String::from(
        "\nWith [runs in Postgres](restore.md#redis-went-back), each step's copies and final state are:\n\n\
         | one store loses | at least once | at most once |\n|---|---|---|\n",
    );
    for (loss, plans) in [
        ("Redis: the unsent notification", vec![losing_accepts(10)]),
        ("Postgres: the run's progress", (1..=7).map(losing_steps).collect()),
    ] {
        let cells = ["receipt", "marketing"].map(|class| describe_outcomes(&plans, class));
        writeln!(table, "| {loss} | {} |", cells.join(" | ")).unwrap();
    }
    table
}
