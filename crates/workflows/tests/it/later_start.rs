//! Triggers with `start_at`.

use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::recipients::RecipientStore as _;
use belfry_core::ports::topics::{SubscriberChanges, TopicStore as _};
use belfry_domain::delivery::StateName::Queued;
use belfry_request::instant::rfc3339;
use belfry_test_support::policy::DAY;
use belfry_workflows::WORK_LEASE;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::erasure::{erase, has_private_data};
use crate::harness::{Harness, MINUTE, WORKFLOW, delay, owner, send};
use crate::waits::stored;

fn mail() -> Value {
    send("mail", "email", "welcome")
}

/// The ways to reach Ann, each of which waits in other lists.
fn audiences() -> [Value; 3] {
    [json!({"recipients": ["ann"]}), json!({"recipients": ["ann", "bob"]}), json!({"topics": ["flight"]})]
}

/// Ann and Bob subscribe to `flight`, and the event `left` ends a run.
async fn flight_harness() -> Harness {
    let harness = Harness::new(&[mail()]).await;
    harness.define_with_exits(&[mail()], &["left"]).await;
    harness.put_profile("bob", &[]).await;
    harness.subscribe("flight", ["ann", "bob"]).await;
    harness
}

impl Harness {
    fn reminder(&self, to: &Value, wait: Duration) -> Value {
        let start_at = rfc3339(self.clock.now().plus(wait));
        json!({"to": to, "start_at": start_at, "cancel_key": "flight", "data": {"title": "private"}})
    }

    /// Returns the recipients of the notifications so far, sorted.
    async fn notified(&self) -> Vec<String> {
        let mut recipients = Vec::new();
        for id in self.accepted_ids() {
            recipients.extend(self.store.read(&owner(), id).await.unwrap().unwrap().notification.recipient);
        }
        recipients.sort();
        recipients
    }
}

fn everyone_but_ann(to: &Value) -> &'static [&'static str] {
    if *to == audiences()[0] { &[] } else { &["bob"] }
}

#[tokio::test(start_paused = true)]
async fn the_topic_is_read_at_the_start_even_after_the_deduplication_window() {
    let harness = flight_harness().await;
    let body = harness.reminder(&audiences()[2], 400 * DAY);
    let id = harness.start("k", &body).await;
    harness.put_profile("cy", &[]).await;
    let rebooking = SubscriberChanges { add: vec!["cy".into()], remove: vec!["bob".into()] };
    harness.store.update_subscribers(&owner(), "flight", &rebooking).await.unwrap();

    harness.advance_time(400 * DAY - MINUTE).await;
    assert_eq!((harness.status(id).await.state_name, harness.notified().await), ("scheduled", vec![]));
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.notified().await, ["ann", "cy"]);
    assert_eq!(harness.status(id).await.state_name, "done");
    let repeat = harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &body).await;
    assert!(matches!(repeat, TriggerOutcome::Duplicate(_)), "{repeat:?}");
}

#[tokio::test(start_paused = true)]
async fn a_time_that_has_passed_means_now_and_one_too_far_ahead_is_refused() {
    let harness = flight_harness().await;
    let id = harness.start("past", &harness.reminder(&audiences()[0], Duration::ZERO)).await;
    assert_eq!((harness.status(id).await.receipt.start_at, harness.notified().await), (None, vec!["ann".into()]));

    let body = harness.reminder(&audiences()[0], 1_099 * DAY);
    let TriggerOutcome::Refused(problems) = harness.submit("far", TriggerTarget::Workflow(WORKFLOW), &body).await
    else {
        panic!("accepted")
    };
    assert_eq!((&*problems[0].pointer, &*problems[0].detail), ("/start_at", "must be at most three years ahead"));
}

#[tokio::test(start_paused = true)]
async fn delays_and_expiries_count_from_the_start() {
    let harness = Harness::new(&[delay("10m"), mail()]).await;
    harness.start("k", &harness.reminder(&audiences()[0], 30 * DAY)).await;
    harness.advance_time(30 * DAY).await;
    harness.advance_time(9 * MINUTE).await;
    assert_eq!(harness.accepted_ids(), []);
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.delivery_states().await, [Queued]);
    let record = harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap();
    assert!(record.deliveries[0].expires_at > harness.clock.now());
}

#[tokio::test(start_paused = true)]
async fn a_waiting_trigger_is_replaced_and_cancelled() {
    for to in audiences() {
        let harness = flight_harness().await;
        let moved = |wait| {
            let mut body = harness.reminder(&to, wait);
            body["replace"] = json!(true);
            body
        };
        let first = harness.start("first", &moved(DAY)).await;
        let second = harness.start("second", &moved(2 * DAY)).await;
        assert_eq!(harness.status(first).await.state_name, "cancelled", "{to}");
        harness.advance_time(DAY).await;
        assert_eq!(harness.status(second).await.state_name, "scheduled", "{to}");
        harness.cancel(&json!({"cancel_key": "flight"})).await;
        harness.start("third", &moved(2 * DAY)).await;
        harness.advance_time(DAY).await;
        assert_eq!(harness.accepted_ids(), [], "{to}");
        harness.advance_time(DAY).await;
        assert_eq!(harness.notified().await, [&["ann"], everyone_but_ann(&to)].concat(), "{to}");
    }
}

#[tokio::test(start_paused = true)]
async fn whatever_stops_one_person_before_the_start_spares_the_others() {
    for way in ["exit", "exit with the key", "cancel", "erase", "delete"] {
        for to in audiences() {
            let harness = flight_harness().await;
            let id = harness.start("k", &harness.reminder(&to, 100 * DAY)).await;
            let mut exit = json!({"event": "left", "recipient": "ann"});
            match way {
                "exit" => assert_eq!(harness.event("e", &exit).await, stored(1, false)),
                "exit with the key" => {
                    exit["cancel_key"] = json!("flight");
                    assert_eq!(harness.event("e", &exit).await, stored(1, false));
                }
                "cancel" => drop(harness.cancel(&json!({"cancel_key": "flight", "recipients": ["ann"]})).await),
                "erase" => erase(&harness, "ann").await,
                _ => {
                    harness.service.end_runs_of_recipient(&owner(), "ann").await.unwrap();
                    harness.store.erase_recipient_topics(&owner(), "ann").await.unwrap();
                }
            }
            if way == "erase" {
                assert_eq!(has_private_data(&harness, id).await, !everyone_but_ann(&to).is_empty(), "{to}");
            }
            harness.advance_time(99 * DAY).await;
            assert_eq!(harness.accepted_ids(), [], "{way}: {to}");
            harness.advance_time(DAY).await;
            assert_eq!(harness.notified().await, everyone_but_ann(&to), "{way}: {to}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_inline_profile_is_written_at_once_and_the_runs_start_once_whichever_write_fails() {
    for (commit, is_applied) in (1..6).flat_map(|commit| [(commit, false), (commit, true)]) {
        let harness = flight_harness().await;
        let to = json!({"recipients": [{"id": "cy", "email": "cy@example.com"}], "topics": ["flight"]});
        harness.start("k", &harness.reminder(&to, DAY)).await;
        assert!(harness.store.get_recipient(&owner(), "cy").await.unwrap().is_some());
        harness.fail_commit(commit, is_applied);
        for wait in [DAY, 2 * WORK_LEASE, 2 * WORK_LEASE] {
            harness.advance_time(wait).await;
        }
        assert_eq!(harness.notified().await, ["ann", "bob", "cy"], "commit {commit}");
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_restore_only_a_trigger_that_had_yet_to_start_goes_on() {
    let harness = flight_harness().await;
    let overdue = harness.start("overdue", &harness.reminder(&audiences()[0], 10 * MINUTE)).await;
    let later = harness.start("later", &harness.reminder(&audiences()[0], 20 * MINUTE)).await;
    tokio::time::advance(15 * MINUTE).await;
    harness.restore_and_release().await;
    harness.advance_time(5 * MINUTE).await;
    assert_eq!(harness.run(overdue, "ann").await.state_name, "failed");
    assert_eq!(harness.run(later, "ann").await.state_name, "completed");
}
