//! The `wait_for` step, and the lifetime of events.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::crypto::links::ClassPage;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::holds::HoldStore as _;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::raw::{Collection, ScanCursor};
use belfry_core::ports::records::{ListOrder, ListQuery, RecordStore as _, TakeDueRequest, WorkQueue};
use belfry_core::ports::workflows::RunEraser as _;
use belfry_core::records::Result;
use belfry_core::work_queue::{TenantGroup, Tier, WorkKind};
use belfry_domain::State;
use belfry_domain::engagement::Tracked;
use belfry_domain::timeline::{ReceiptKind, TimelineEvent};
use belfry_domain::workflow::{RunId, TriggerId, recipient_partition};
use belfry_inbox::SeenRecorder as _;
use belfry_request::json::parse;
use belfry_test_support::policy::DAY;
use belfry_workflows::waits::{EventOutcome, EventRequest};
use belfry_workflows::{ExportPosition, step_warnings};
use serde_json::{Value, json};

use crate::branches::branch;
use crate::harness::{Harness, MINUTE, WORKFLOW, caller, delay, owner, send, to};
use crate::reencryption::reencrypt;

const NOW: Duration = Duration::ZERO;
const MILLISECOND: Duration = Duration::from_millis(1);
pub const THANKED: [&str; 4] = ["matched", "branched", "accepted", "not_taken"];
pub const REMINDED: [&str; 4] = ["timed_out", "branched", "not_taken", "accepted"];

fn wait() -> Value {
    json!({"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}})
}

pub async fn event_harness() -> Harness {
    let condition = "steps.pay.data.sum < 2";
    Harness::new(&[
        wait(),
        branch("b", condition, &[send("thanks", "inbox", "welcome")], &[send("remind", "inbox", "welcome")]),
    ])
    .await
}

async fn condition_harness(fact: &str) -> Harness {
    let wait = json!({"name": "wait", "wait_for": {"condition": format!("steps.hello.{fact}"), "timeout": "1d"}});
    Harness::new(&[send("hello", "inbox", "welcome"), wait]).await
}

pub fn paid(sum: u8) -> Value {
    json!({"event": "paid", "recipient": "ann", "data": {"sum": sum}})
}

pub const fn stored(trigger_count: usize, is_duplicate: bool) -> Result<EventOutcome> {
    Ok(EventOutcome::Stored { trigger_count, is_duplicate })
}

impl Harness {
    pub async fn event(&self, key: &str, body: &Value) -> Result<EventOutcome> {
        let text = body.to_string();
        let body = parse(text.as_bytes()).unwrap();
        self.service.waits.send_event(&caller(), key, &EventRequest::parse(WORKFLOW, &body).unwrap()).await
    }

    async fn read_in_inbox(&self) {
        let record = self.store.read(&owner(), self.accepted_ids()[0]).await.unwrap().unwrap();
        self.services.inbox().record_seen(vec![record.deliveries[0].id]).await.unwrap();
    }

    pub fn fail_commit(&self, number: u64, is_applied: bool) {
        *self.records.failure.lock().unwrap() =
            Some((self.records.commit_count.load(Ordering::SeqCst) + number, is_applied));
    }

    pub async fn exported_step_data(&self) -> Vec<Value> {
        let export = self.service.exports.export_person(&owner(), "ann", ExportPosition::Runs(None)).await.unwrap();
        export.step_data.iter().map(|entry| json!(entry.data)).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_event_counts_even_before_the_fan_out_and_never_for_a_later_trigger() {
    let harness = event_harness().await;
    harness.subscribe("buyers", ["ann"]).await;
    let waiting = harness.start("waiting", &to(&["ann", "bob"])).await;
    let unstarted = harness.trigger("unstarted", &json!({"to": {"topics": ["buyers"]}})).await;
    let other_key = json!({"event": "paid", "recipient": "ann", "cancel_key": "other"});
    assert_eq!(harness.event("0", &other_key).await, stored(0, false));
    assert_eq!(harness.event("1", &paid(1)).await, stored(2, false));
    assert_eq!(harness.event("1", &paid(2)).await, Ok(EventOutcome::KeyReused));
    assert_eq!(harness.event("2", &paid(2)).await, stored(2, false));
    let later = harness.start("later", &to(&["ann"])).await;
    assert_eq!(harness.event("1", &paid(1)).await, stored(2, true));
    assert_eq!([harness.outcomes(waiting).await, harness.outcomes(unstarted).await], [THANKED; 2]);
    assert_eq!(harness.service.runs.step_counts(&owner(), WORKFLOW).await.unwrap()["pay"].waiting, 2);
    harness.advance_time(DAY).await;
    assert_eq!(harness.outcomes(later).await, REMINDED);
}

#[tokio::test(start_paused = true)]
async fn a_late_worker_judges_events_and_facts_by_their_own_time() {
    for (after, expected) in [(DAY - MILLISECOND, THANKED), (DAY, REMINDED)] {
        let [events, facts] = [event_harness().await, condition_harness("seen").await];
        let id = events.trigger("k", &to(&["ann"])).await;
        facts.start("k", &to(&["ann"])).await;
        set_delivery_state(&facts, State::Accepted, NOW).await;
        events.advance_time(NOW).await;
        tokio::time::advance(after).await;
        events.event("1", &paid(1)).await.unwrap();
        facts.read_in_inbox().await;
        events.advance_time(MINUTE).await;
        facts.advance_time(NOW).await;
        assert_eq!(events.outcomes(id).await, expected);
        assert_eq!(facts.outcomes(id).await[1], expected[0]);
    }
}

#[tokio::test(start_paused = true)]
async fn slow_an_event_reaches_a_run_at_any_point_of_two_batches_before_its_wait() {
    let batch = |name| json!({"name": name, "batch": {"window": "1m"}});
    for (call_number, is_worker_stalled) in (1..=20).flat_map(|number| [(number, true), (number, false)]) {
        let harness = Harness::new(&[batch("x"), batch("y"), wait(), send("mail", "email", "digest")]).await;
        harness.trigger("a", &to(&["ann"])).await;
        harness.trigger("b", &to(&["ann"])).await;
        let work = async || {
            for wait in [NOW, MINUTE, MINUTE] {
                harness.advance_time(wait).await;
            }
        };
        let event = async || drop(harness.event("1", &paid(1)).await.unwrap());
        let stall = &harness.records.stall;
        if is_worker_stalled {
            stall.interrupt(work(), call_number, event()).await;
        } else {
            stall.interrupt(event(), call_number, work()).await;
        }
        event().await;
        work().await;
        assert_eq!(harness.accepted_ids().len(), 1, "call {call_number}, {is_worker_stalled}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_retry_completes_an_event_whichever_write_failed() {
    for (number, is_applied) in (1..=4).flat_map(|number| [(number, false), (number, true)]) {
        let harness = event_harness().await;
        let id = harness.start("k", &to(&["ann"])).await;
        harness.fail_commit(number, is_applied);
        harness.event("1", &paid(1)).await.unwrap_err();
        harness.event("1", &paid(1)).await.unwrap();
        harness.advance_time(NOW).await;
        assert_eq!(harness.outcomes(id).await, THANKED);
    }
}

#[tokio::test(start_paused = true)]
async fn an_event_needs_a_definition_or_a_trigger() {
    for (has_trigger, expected) in [(true, stored(1, false)), (false, Ok(EventOutcome::UnknownWorkflow))] {
        let harness = event_harness().await;
        assert_eq!(harness.event("early", &paid(1)).await, stored(0, false));
        if has_trigger {
            harness.start("k", &to(&["ann"])).await;
        }
        harness.service.definitions.delete(&owner(), WORKFLOW).await.unwrap();
        assert_eq!(harness.event("early", &paid(1)).await, stored(0, true));
        assert_eq!(harness.event("1", &paid(1)).await, expected);
    }
}

/// The Redis store's tests show that a run with a body of 150 bytes takes at most 600.
#[tokio::test(start_paused = true)]
async fn a_waiting_run_is_small_and_is_not_due_before_its_timeout() {
    for harness in [event_harness().await, condition_harness("clicked").await] {
        let recipient = "00f1b2c3-9d4e-4f60-8a7b-0123456789ab";
        let id = harness.start("k", &to(&[recipient])).await;
        let body = harness.store.get_records(vec![RunId::new(id, recipient).0]).await.remove(0).unwrap();
        assert!((1..=150).contains(&body.len()), "{}", body.len());
        let now = harness.clock.now();
        let queue = WorkQueue::Grouped(Tier::Ordinary, TenantGroup::of("acme"), WorkKind::Runs);
        let due = harness.store.take_due_records(vec![TakeDueRequest { queue, limit: 1 }], now, now);
        assert_eq!(due.await.unwrap().next_due(), Some(now.plus(DAY)));
    }
}

async fn assert_matches_after(harness: &Harness, id: TriggerId, delay: Duration) {
    assert_eq!(harness.outcomes(id).await[1], "waiting");
    harness.advance_time(delay).await;
    assert_eq!(harness.outcomes(id).await[1], "matched");
}

#[tokio::test(start_paused = true)]
async fn a_fact_is_recorded_and_wakes_its_run_although_the_record_store_was_down() {
    let harness = condition_harness("seen").await;
    let id = harness.start("k", &to(&["ann"])).await;
    harness.fail_commit(1, false);
    harness.read_in_inbox().await;
    assert_matches_after(&harness, id, NOW).await;
}

#[tokio::test(start_paused = true)]
async fn a_wake_that_is_lost_after_its_fact_was_written_is_made_up_for() {
    let harness = condition_harness("seen").await;
    let id = harness.start("k", &to(&["ann"])).await;
    harness.records.stall.interrupt(harness.read_in_inbox(), 1, harness.advance_time(NOW)).await.unwrap();
    assert_eq!(harness.services.wake_queue.take().len(), 1);
    assert_matches_after(&harness, id, MINUTE / 4 + MILLISECOND).await;

    let harness = condition_harness("delivered").await;
    let id = harness.start("k", &to(&["ann"])).await;
    harness.advance_time(MINUTE).await;
    harness.mark_seen(id, "ann", "hello").await;
    assert_matches_after(&harness, id, MINUTE).await;
}

#[tokio::test(start_paused = true)]
async fn a_run_that_was_woken_before_a_restore_waits_for_a_redrive() {
    let harness = event_harness().await;
    let id = harness.start("k", &to(&["ann", "bob"])).await;
    harness.event("1", &paid(1)).await.unwrap();
    tokio::time::advance(MINUTE).await;
    harness.store.place_hold(harness.clock.now()).await.unwrap();
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.outcomes(id).await[..2], ["failed", "not_reached"]);
    harness.service.runs.redrive_run(&owner(), RunId::new(id, "ann")).await.unwrap();
    harness.advance_time(NOW).await;
    assert_eq!(harness.outcomes(id).await, THANKED);
    assert_eq!(harness.cancel(&json!({"cancel_key": "all"})).await.runs_cancelled, 1);
}

#[tokio::test(start_paused = true)]
async fn events_are_reencrypted_and_exported_until_an_erasure_a_reset_or_their_expiry() {
    for end in ["erasure", "reset", "expiry"] {
        let harness = event_harness().await;
        harness.start("k", &to(&["ann", "bob"])).await;
        harness.event("1", &paid(1)).await.unwrap();
        reencrypt(&harness, "old\nnew").await;
        assert_eq!(harness.exported_step_data().await[0]["events"]["paid"]["data"], r#"{"sum":1}"#);
        match end {
            "erasure" => while !harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await.unwrap() {},
            "reset" => harness.service.retention.delete_generation(&owner()).await.unwrap(),
            _ => {}
        }
        harness.event("1", &paid(1)).await.unwrap();
        assert_eq!(harness.exported_step_data().await.len(), usize::from(end == "expiry"));
        for _ in 0..3 {
            harness.advance_time(400 * DAY).await;
        }
        assert_eq!(
            harness.store.scan(Collection::Records, ScanCursor::default(), 10).await.unwrap().entries.len(),
            0,
            "{end}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_event_that_races_an_erasure_or_a_reset_leaves_no_data() {
    for is_reset in [false, true] {
        let harness = event_harness().await;
        harness.start("k", &to(&["ann", "bob"])).await;
        let removal = async {
            if is_reset {
                return harness.service.retention.delete_generation(&owner()).await.unwrap();
            }
            while !harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await.unwrap() {}
        };
        let event = async { drop(harness.event("1", &paid(1)).await.unwrap()) };
        // The first commit stores the receipt.
        harness.records.stall_before_commit.interrupt(event, 2, removal).await.unwrap();
        assert_eq!(harness.exported_step_data().await.len(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_event_counts_for_no_run_that_is_past_its_wait_or_excluded() {
    let harness = Harness::new(&[wait(), delay("1d"), send("hello", "inbox", "welcome")]).await;
    harness.start("late", &to(&["ann"])).await;
    harness.advance_time(DAY).await;
    harness.trigger("own", &json!({"to": {"topics": ["buyers"]}, "actor": "ann"})).await;
    assert_eq!(harness.event("1", &paid(1)).await, stored(0, false));
}

#[tokio::test(start_paused = true)]
async fn an_event_is_refused_only_if_no_version_waits_for_it() {
    let harness = event_harness().await;
    let outcome = harness.event("1", &json!({"event": "payed", "recipient": "ann"})).await;
    assert!(
        matches!(&outcome, Ok(EventOutcome::Refused(problem)) if problem.detail.ends_with("`paid`")),
        "{outcome:?}"
    );
    harness.define(&[send("hello", "inbox", "welcome")]).await;
    assert_eq!(harness.event("1", &paid(1)).await, stored(0, false));
}

#[tokio::test(start_paused = true)]
async fn a_run_does_not_wait_for_a_message_that_it_did_not_send() {
    let wait = json!({"name": "click", "wait_for": {"condition": "steps.mail.clicked", "timeout": "1d"}});
    let harness = Harness::new(&[send("mail", "email", "welcome"), wait]).await;
    let id = harness.start("k", &to(&["ann", "bob"])).await;
    assert_eq!(harness.outcomes(id).await, ["accepted", "waiting"]);
    harness.advance_time(MINUTE).await;
    let steps = harness.run(id, "bob").await.explain(&|_| String::new());
    assert_eq!(steps[1].sentence, "click did not wait for `steps.mail.clicked`: no message was sent");
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_what_is_not_tracked_gets_a_warning() {
    for (channel, fact, warning_count) in [("email", "clicked", 0), ("email", "opened", 1), ("inbox", "clicked", 1)] {
        let wait = json!({"name": "wait", "wait_for": {"condition": format!("steps.hello.{fact}"), "timeout": "1d"}});
        let harness = Harness::new(&[send("hello", channel, "welcome"), wait]).await;
        let page = ClassPage { track: [Tracked::Clicks].into(), ..ClassPage::default() };
        harness
            .policy
            .send_modify(|policy| Arc::make_mut(policy).links.pages = [("transactional".into(), page)].into());
        let current = harness.service.definitions.get(&owner(), WORKFLOW).await.unwrap().unwrap();
        let catalog = harness.services.directory.catalog(&owner()).await.unwrap();
        let warnings = step_warnings(&harness.service.fetches, &owner(), &catalog, &current.workflow).await.unwrap();
        let pointers = Vec::from_iter(warnings.iter().map(|warning| warning.pointer.as_str()));
        assert_eq!(pointers, vec!["/steps/1/wait_for/condition"; warning_count], "{channel} {fact}");
    }
}

async fn set_delivery_state(harness: &Harness, state: State, due_in: Duration) {
    let now = harness.clock.now();
    let record = harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap();
    let mut delivery = record.deliveries.into_iter().next().unwrap();
    if state == State::Accepted {
        delivery.timeline.push(now, TimelineEvent::Receipt { kind: ReceiptKind::Delivered });
    }
    delivery.ended_at = (!state.is_waiting()).then_some(now);
    delivery.due_at = now.plus(due_in);
    delivery.state = state;
    delivery.rev += 1;
    harness.store.apply(vec![delivery]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_a_reaction_counts_from_when_the_message_leaves_or_ends() {
    for (fact, held_for, end) in
        [("clicked", DAY, State::Accepted), ("seen", NOW, State::Accepted), ("opened", 2 * DAY, State::Expired)]
    {
        let wait = json!({"name": "wait", "wait_for": {"condition": format!("steps.mail.{fact}"), "timeout": "1h"}});
        let harness = Harness::new(&[send("mail", "email", "welcome"), wait]).await;
        let id = harness.start("k", &to(&["ann"])).await;
        set_delivery_state(&harness, State::Queued, held_for).await;
        harness.advance_time(DAY).await;
        harness.advance_time(30 * MINUTE).await;
        let held = harness.run(id, "ann").await;
        assert_eq!(held.waiting_until(), None);
        assert_eq!(
            held.explain(&|_| String::new())[1].sentence,
            format!("wait waits for `steps.mail.{fact}`; its timeout starts when the message is sent")
        );
        set_delivery_state(&harness, end, NOW).await;
        let listed = harness.service.runs.list_recipient_runs(&owner(), "ann", None, 1).await.unwrap();
        assert_eq!(listed.items[0].waiting_until(), Some(harness.clock.now().plus(60 * MINUTE)));
        harness.advance_time(59 * MINUTE).await;
        assert_eq!(harness.outcomes(id).await[1], "waiting", "{fact}");
        harness.advance_time(MINUTE).await;
        assert_eq!(harness.outcomes(id).await[1], "timed_out", "{fact}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_an_outcome_times_out_while_the_message_is_held() {
    let harness = condition_harness("delivered").await;
    let id = harness.start("k", &to(&["ann"])).await;
    harness.advance_time(DAY).await;
    assert_eq!(harness.outcomes(id).await[1], "timed_out");
}

#[tokio::test(start_paused = true)]
async fn an_event_reads_neither_ended_runs_nor_those_of_other_cancel_keys() {
    for has_key in [false, true] {
        let harness = Harness::new(&[wait(), send("thanks", "inbox", "welcome")]).await;
        let mut read_counts = Vec::new();
        for (key, unrelated) in [("first", 0..1), ("second", 1..10)] {
            for number in unrelated {
                harness.start(&number.to_string(), &to(&["ann"])).await;
            }
            let mut event = paid(1);
            if has_key {
                event["cancel_key"] = key.into();
            } else {
                harness.cancel(&json!({"cancel_key": "all"})).await;
            }
            harness.start(key, &json!({"to": {"recipients": ["ann"]}, "cancel_key": key})).await;
            harness.records.read_count.store(0, Ordering::SeqCst);
            assert_eq!(harness.event(key, &event).await, stored(1, false));
            read_counts.push(harness.records.read_count.load(Ordering::SeqCst));
        }
        assert_eq!(read_counts[0], read_counts[1]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_leaves_the_event_index_with_an_erasure_a_reset_or_its_timeout() {
    let list = owner().document_key("awaiting runs", &[WORKFLOW, "ann"]).in_partition_of(recipient_partition("ann"));
    let query = ListQuery { list, is_in_one_partition: true, order: ListOrder::Ascending, after: None, limit: 9 };
    for end in ["erasure", "reset", "timeout"] {
        let harness = event_harness().await;
        harness.start("k", &to(&["ann", "bob"])).await;
        assert_eq!(harness.store.list_records(query).await.unwrap().len(), 1);
        match end {
            "erasure" => while !harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await.unwrap() {},
            "reset" => harness.service.retention.delete_generation(&owner()).await.unwrap(),
            _ => harness.advance_time(DAY).await,
        }
        assert_eq!(harness.store.list_records(query).await.unwrap(), [], "{end}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_event_reaches_more_than_a_page_of_open_runs() {
    let harness = Harness::new(&[wait(), send("thanks", "inbox", "welcome")]).await;
    for number in 0..130 {
        harness.trigger(&number.to_string(), &to(&["ann"])).await;
    }
    harness.advance_time(NOW).await;
    assert_eq!(harness.event("e", &paid(1)).await, stored(130, false));
}

#[tokio::test(start_paused = true)]
async fn an_event_with_a_cancel_key_reaches_the_run_that_continues_its_batch() {
    let harness = Harness::new(&[
        json!({"name": "collect", "batch": {"window": "1m"}}),
        wait(),
        send("thanks", "inbox", "welcome"),
    ])
    .await;
    for key in ["a", "b"] {
        harness.start(key, &json!({"to": {"recipients": ["ann"]}, "cancel_key": key})).await;
    }
    harness.advance_time(MINUTE).await;
    let event = json!({"event": "paid", "recipient": "ann", "cancel_key": "a"});
    assert_eq!(harness.event("e", &event).await, stored(1, false));
}

#[tokio::test(start_paused = true)]
async fn a_wait_that_was_open_in_a_backup_does_not_time_out_after_the_hold() {
    let harness = event_harness().await;
    let id = harness.start("k", &to(&["ann"])).await;
    harness.restore_and_release().await;
    harness.advance_time(2 * DAY).await;
    assert_eq!(harness.outcomes(id).await[..2], ["failed", "not_reached"]);
    harness.service.runs.redrive_run(&owner(), RunId::new(id, "ann")).await.unwrap();
    harness.advance_time(NOW).await;
    assert_eq!(harness.outcomes(id).await, REMINDED);
}
