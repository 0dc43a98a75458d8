use std::time::Duration;

use belfry_domain::workflow::{ActionResult, ItemDecision, JoinBatch, RunEnd, SendProgress, decide_item, explain_run};
use proptest::prelude::*;

use super::*;

fn at_minute(count: u64) -> UnixMs {
    START.plus(Duration::from_secs(count * 60))
}

fn seen_progress(at: UnixMs) -> SendProgress {
    SendProgress::from_fact(SendFact::Seen, at)
}

fn explain_steps(workflow: &Workflow, run: &RunState) -> Vec<String> {
    let format_time = |at: UnixMs| format!("10:{:02}", at.since(START).as_secs() / 60);
    explain_run(workflow, run, &format_time).into_iter().map(|step| step.sentence).collect()
}

/// Performs every action successfully until the run waits or ends, and checks after each that the run survives a
/// serialisation round trip.
fn advance(workflow: &Workflow, run: &mut RunState, now: UnixMs) {
    loop {
        let action = next_action(workflow, run, &facts(), now);
        assert_eq!(RunState::from_bytes(&run.to_bytes()).as_ref(), Some(&*run));
        match action {
            NextAction::Save => {}
            NextAction::Send(_) => run.apply(ActionResult::Accepted, now),
            NextAction::Throttle(_) => run.apply(ActionResult::Reserved, now),
            NextAction::Fetch(call) => run.record_fetch(call.fetch, Ok(()), now),
            NextAction::HandOn => panic!("the run has one item"),
            NextAction::JoinBatch(join) => {
                run.apply(ActionResult::Joined { batch: join.new_batch, closes_at: join.closes_at }, now);
            }
            NextAction::Sleep { .. } | NextAction::AwaitBatch(_) | NextAction::End(_) => return,
        }
    }
}

fn expect_join_batch(workflow: &Workflow, run: &mut RunState, facts: &RunFacts<'_>) -> JoinBatch {
    match next_action(workflow, run, facts, START) {
        NextAction::JoinBatch(join) => join,
        other => panic!("expected a batch, got {other:?}"),
    }
}

#[test]
fn a_condition_is_stored_before_its_send_and_not_decided_again_after_a_crash() {
    let mail = json!({"name": "mail", "if": "not steps.in_app.seen", "send": {"template": "t"}});
    let workflow = workflow(&[send("in_app"), json!({"name": "wait", "delay": "10m"}), mail]);
    let mut run = RunState::new(START);
    advance(&workflow, &mut run, START);
    assert_eq!(next_action(&workflow, &mut run, &facts(), at_minute(9)), NextAction::Sleep { until: at_minute(10) });
    assert_eq!(next_action(&workflow, &mut run, &facts(), at_minute(10)), NextAction::Save);
    let mut restored_run = RunState::from_bytes(&run.to_bytes()).unwrap();
    let action_before_crash = next_action(&workflow, &mut run, &facts(), at_minute(10));

    restored_run.record_progress(0, seen_progress(at_minute(11)));
    assert!(matches!(action_before_crash, NextAction::Send(_)));
    assert_eq!(next_action(&workflow, &mut restored_run, &facts(), at_minute(12)), action_before_crash);
}

#[test]
fn a_failed_step_is_explained_and_a_redrive_repeats_only_that_step() {
    let workflow = workflow(&[send("first"), send("second"), send("third")]);
    let mut run = RunState::new(START);
    for result in [ActionResult::NoAddress, ActionResult::Failed(RunError::UnknownTemplate)] {
        assert!(matches!(next_action(&workflow, &mut run, &facts(), START), NextAction::Send(_)));
        run.apply(result, START);
    }
    let expected = [
        "first not sent: the recipient has no address for the class's channels; name others in `channels`",
        "second failed at 10:00: the template does not exist",
        "third not reached",
    ];
    assert_eq!(explain_steps(&workflow, &run), expected);

    let mut cancelled = run.clone();
    assert!(cancelled.cancel(at_minute(1)) && !cancelled.redrive(at_minute(2)));
    assert!(run.redrive(at_minute(2)) && !run.redrive(at_minute(2)));
    assert!(
        matches!(next_action(&workflow, &mut run, &facts(), at_minute(2)), NextAction::Send(send) if send.step == 1)
    );
}

#[test]
fn batches_are_separate_per_recipient_brand_key_and_version() {
    let workflow_with_key = |key: &str, send_step_name: &str| {
        workflow(&[json!({"name": "b", "batch": {"window": "1m", "key": key}}), send(send_step_name)])
    };
    let group =
        |workflow: &Workflow, facts: RunFacts<'_>| expect_join_batch(workflow, &mut RunState::new(START), &facts).group;
    let base_workflow = workflow_with_key("{{7}}", "mail");
    let other_run = RunId::new(TriggerId::from_idempotency_key("default", "live", "main", "other"), "ann");
    assert_eq!(group(&base_workflow, facts()), group(&base_workflow, RunFacts { run_id: other_run, ..facts() }));
    for other_group in [
        group(&base_workflow, RunFacts { recipient: "bob", ..facts() }),
        group(&base_workflow, RunFacts { brand: Some("acme"), ..facts() }),
        group(&base_workflow, RunFacts { tenant: "other", ..facts() }),
        group(&workflow_with_key("{{8}}", "mail"), facts()),
        group(&workflow_with_key("{{7}}", "renamed"), facts()),
    ] {
        assert_ne!(other_group, group(&base_workflow, facts()));
    }
}

#[test]
fn a_closing_batch_drops_seen_and_cancelled_items() {
    let in_app = json!({"name": "in_app", "send": {"template": "t", "channels": ["inbox"]}});
    let batch = json!({"name": "unread", "batch": {"window": "10m", "drop_if": "steps.in_app.seen"}});
    let workflow = workflow(&[in_app, batch, send("mail")]);
    let mut unread = RunState::new(START);
    advance(&workflow, &mut unread, START);
    let (mut read, mut cancelled) = (unread.clone(), unread.clone());
    read.record_progress(0, seen_progress(at_minute(4)));
    cancelled.cancel(at_minute(5));

    let decisions = [&unread, &read, &cancelled].map(|item| decide_item(&workflow, 1, item, &FakeEvaluator));
    assert!(matches!(decisions, [ItemDecision::Keep, ItemDecision::Drop(Some(_)), ItemDecision::Cancelled]));
    assert!(read.leave_batch(decisions[1], at_minute(10)) && unread.leave_batch(decisions[0], at_minute(10)));
    assert_eq!(explain_steps(&workflow, &read)[1], "unread dropped from the batch: seen in the app at 10:04");
    assert_eq!(RunState::from_bytes(&read.to_bytes()), Some(read));

    // A receipt that arrives after the batch has closed does not change the decision.
    unread.record_progress(0, seen_progress(at_minute(11)));
    assert_eq!(decide_item(&workflow, 1, &unread, &FakeEvaluator), ItemDecision::Keep);
}

#[test]
fn an_item_that_fails_when_its_batch_closes_opens_another_batch_when_redriven() {
    let workflow = workflow(&[json!({"name": "b", "batch": {"window": "1m", "drop_if": "broken"}}), send("mail")]);
    let mut run = RunState::new(START);
    advance(&workflow, &mut run, START);
    let first_batch = run.batch().unwrap();
    let decision = decide_item(&workflow, 0, &run, &FakeEvaluator);
    run.leave_batch(decision, at_minute(1));
    assert_eq!(run.end(), Some(RunEnd::Failed(RunError::MissingValue)));
    let expected = "b failed at 10:01: an expression uses a value that is missing (in `broken`)";
    assert_eq!(explain_steps(&workflow, &run), [expected, "mail not reached"]);
    assert!(run.redrive(at_minute(2)));
    assert_ne!(expect_join_batch(&workflow, &mut run, &facts()).new_batch, first_batch);
}

#[test]
fn a_run_started_by_a_closed_batch_skips_later_batch_steps() {
    let batch = |name: &str| json!({"name": name, "if": "true", "batch": {"window": "1m"}});
    let workflow = workflow(&[batch("daily"), batch("weekly"), send("mail")]);
    let action = next_action(&workflow, &mut RunState::after_batch(0, START), &facts(), START);
    assert!(matches!(action, NextAction::Send(send) if send.step == 2 && send.send.follows_batch));
}

#[test]
fn a_later_successful_send_clears_a_failure() {
    let progress = |fact, minute| SendProgress::from_fact(fact, at_minute(minute));
    assert_eq!(progress(SendFact::Sent, 1).merged_with(progress(SendFact::Failed, 2)).failed_at, Some(at_minute(2)));
    assert_eq!(progress(SendFact::Failed, 2).merged_with(progress(SendFact::Sent, 3)), progress(SendFact::Sent, 3));
    assert_eq!(seen_progress(at_minute(4)).merged_with(progress(SendFact::Sent, 1)).sent_at, Some(at_minute(1)));
}

#[test]
fn a_run_that_sleeps_after_ten_seen_messages_fits_in_250_bytes() {
    let mut steps: Vec<Value> = (0..10).map(|number| send(&format!("s{number}"))).collect();
    steps.push(json!({"name": "wait", "delay": "366d"}));
    let mut run = RunState::new(START);
    advance(&workflow(&steps), &mut run, START);
    assert!(run.to_bytes().len() < 60, "{}", run.to_bytes().len());
    for index in 0..10 {
        assert!(run.record_progress(index, seen_progress(at_minute(100_000))));
    }
    assert!(run.to_bytes().len() <= 250, "{}", run.to_bytes().len());
}

/// Golden bytes: if the encoding changed, runs that are already stored could not be read.
#[test]
fn the_stored_form_never_changes() {
    let mut run = RunState::new(UnixMs(1));
    advance(&workflow(&[send("a"), json!({"name": "wait", "delay": "1s"})]), &mut run, UnixMs(1));
    run.record_progress(0, SendProgress::from_fact(SendFact::Sent, UnixMs(3)));
    assert_eq!(run.to_bytes(), [1, 0, 2, 0, 2, 0xd0, 0x0f, 0, 1, 1, 4, 0, 3, 0xd0, 0x0f]);
}

proptest! {
    // Few random inputs decode, and only those count as cases.
    #![proptest_config(ProptestConfig { max_global_rejects: 200_000, ..ProptestConfig::default() })]

    #[test]
    fn decoded_runs_round_trip(tail in prop::collection::vec(prop_oneof![4 => 0_u8..8, 1 => any::<u8>()], 0..24)) {
        let Some(run) = RunState::from_bytes(&[&[1_u8][..], &tail[..]].concat()) else {
            return Err(TestCaseError::reject("the bytes do not decode"));
        };
        prop_assert_eq!(RunState::from_bytes(&run.to_bytes()), Some(run));
    }
}
