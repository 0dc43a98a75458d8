//! A trigger whose own commit creates its run. Every second random plan also has such triggers.

use super::faults::Interruption;
use super::plan::{PlannedCancel, PlannedTrigger, WorkflowKind, WorkflowPlan};
use super::{TRIGGER_TIME, interrupt_at_each_store_call, list_interruption_points};

fn one_trigger(node_count: usize) -> WorkflowPlan {
    let triggers = vec![PlannedTrigger::new("comment", TRIGGER_TIME)];
    WorkflowPlan { can_lease_at_creation: true, ..WorkflowPlan::new(8, node_count, triggers) }
}

#[test]
fn slow_a_crash_or_a_lost_reply_at_any_store_call_neither_strands_nor_repeats_the_run() {
    let plan = one_trigger(1);
    let with_fan_out = WorkflowPlan { can_lease_at_creation: false, ..plan.clone() };
    assert!(list_interruption_points(plan.clone()).len() < list_interruption_points(with_fan_out).len());
    for interruption in [Interruption::Crash, Interruption::Error] {
        interrupt_at_each_store_call(&plan, interruption, |oracle| assert_eq!(oracle.messages.len(), 2));
    }
}

#[test]
fn a_cancellation_holds_wherever_the_accepting_node_stalls() {
    let cancel = PlannedCancel { kind: WorkflowKind::Comment, document: 0, recipient: None, at: None };
    let plan = WorkflowPlan { cancels: vec![cancel], ..one_trigger(2) };
    interrupt_at_each_store_call(&plan, Interruption::Stall, |_| {});
}
