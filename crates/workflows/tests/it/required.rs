//! Sends in a required class, which neither a mute nor a late profile stops.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::topics::{SubscriberChanges, TopicStore as _};
use belfry_service::schedules::worker::run_due_schedules;
use belfry_workflows::scenario::{Scenario, play};
use belfry_workflows::triggers::TriggerTarget;
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, WORKFLOW, owner, send, to};
use crate::schedules::schedule_daily;

const SECOND: Duration = Duration::from_secs(1);

fn mail_in(class: &str) -> Value {
    json!({"name": class, "send": {"class": class, "channels": ["email"], "template": "welcome"}})
}

fn to_topic() -> Value {
    json!({"to": {"topics": ["school"]}})
}

/// `receipt` is required, and Ann has muted the topic `school`.
async fn harness_with(steps: &[Value]) -> Harness {
    let harness = Harness::new(steps).await;
    harness.policy.send_modify(|policy| Arc::make_mut(policy).classes.get_mut("receipt").unwrap().required = true);
    harness.subscribe("school", ["ann"]).await;
    harness.store.set_topic_muted(&owner(), "ann", "school", true).await.unwrap();
    harness
}

#[tokio::test(start_paused = true)]
async fn a_mute_stops_a_workflow_only_if_it_has_an_optional_send() {
    let batch = json!({"name": "gather", "batch": {"window": "1m", "drop_muted": true}});
    for (steps, message_count) in [
        (vec![mail_in("receipt")], 1),
        (vec![batch, mail_in("receipt")], 1),
        (vec![mail_in("receipt"), mail_in("transactional")], 0),
    ] {
        let harness = harness_with(&steps).await;
        let id = harness.start("k", &to_topic()).await;
        harness.advance_time(MINUTE).await;
        assert_eq!(harness.accepted_ids().len(), message_count, "{steps:?}");
        assert_eq!(harness.status(id).await.skipped.muted, u64::from(message_count == 0));

        let events = json!([{"mute": {"recipient": "ann", "topic": "school"}}, {"trigger": to_topic()}]);
        let mut scenario = Scenario::parse(&json!({"topics": {"school": ["ann"]}, "events": events})).unwrap();
        scenario.required_classes.insert("receipt".into());
        let current = harness.service.definitions.get(&owner(), WORKFLOW).await.unwrap().unwrap();
        assert_eq!(play(&current.workflow, &scenario).unwrap().messages.len(), message_count, "{steps:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_mute_stops_only_the_optional_notification_of_a_topic_or_a_schedule() {
    for (class, message_count) in [("receipt", 1), ("transactional", 0)] {
        let harness = harness_with(&[mail_in(class)]).await;
        harness.submit("k", TriggerTarget::Topic("school"), &json!({"class": class, "template": "welcome"})).await;
        harness.advance_time(Duration::ZERO).await;
        assert_eq!(harness.accepted_ids().len(), message_count, "{class}");
        schedule_daily(&harness, &to_topic()).await;
        run_due_schedules(&harness.services.scheduler(harness.store.clone(), harness.store.clone())).await.unwrap();
        harness.advance_time(Duration::ZERO).await;
        assert_eq!(harness.accepted_ids().len(), 2 * message_count, "{class}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_muted_subscriber_who_is_also_named_by_address_gets_one_required_message() {
    let harness = harness_with(&[mail_in("receipt")]).await;
    harness.start("k", &json!({"to": {"topics": ["school"], "recipients": [{"email": "ann@example.com"}]}})).await;
    assert_eq!(harness.accepted_ids().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn drop_muted_drops_the_required_items_of_someone_who_has_left() {
    let batch = json!({"name": "gather", "batch": {"window": "1m", "drop_muted": true}});
    let harness = harness_with(&[batch, mail_in("receipt")]).await;
    let id = harness.start("k", &to_topic()).await;
    let changes = SubscriberChanges { add: Vec::new(), remove: vec!["ann".into()] };
    harness.store.update_subscribers(&owner(), "school", &changes).await.unwrap();
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "dropped");
}

#[tokio::test(start_paused = true)]
async fn a_step_waits_a_minute_for_a_profile_and_then_continues() {
    let harness = harness_with(&[
        send("before", "inbox", "welcome"),
        mail_in("transactional"),
        send("after", "inbox", "welcome"),
    ])
    .await;
    let id = harness.start("k", &to(&["early", "late", "never", "cancelled"])).await;
    let outcomes = async |recipient| {
        Vec::from_iter(harness.run(id, recipient).await.explain(&|_| String::new()).iter().map(|step| step.outcome))
    };
    harness.cancel(&json!({"cancel_key": "all", "recipients": ["cancelled"]})).await;
    harness.put_profile("cancelled", &[]).await;
    harness.put_profile("early", &[]).await;
    harness.advance_time(SECOND).await;
    assert_eq!(outcomes("early").await, ["accepted"; 3]);
    assert_eq!(outcomes("cancelled").await, ["accepted", "not_reached", "not_reached"]);
    harness.advance_time(58 * SECOND).await;
    assert_eq!(outcomes("never").await, ["accepted", "pending", "pending"]);
    harness.put_profile("late", &[]).await;
    harness.advance_time(SECOND).await;
    assert_eq!(outcomes("late").await, ["accepted"; 3]);
    assert_eq!(outcomes("never").await, ["accepted", "no_address", "accepted"]);
    assert_eq!(harness.accepted_ids().len(), 9);
}

#[tokio::test(start_paused = true)]
async fn a_step_does_not_wait_if_it_has_a_profile_or_a_usable_channel() {
    for (class, channels, recipient) in
        [("receipt", json!(["sms"]), "ann"), ("receipt", json!(["email", "inbox"]), "new")]
    {
        let step = json!({"name": "tell", "send": {"class": class, "channels": channels, "template": "welcome"}});
        let harness = harness_with(&[step]).await;
        let id = harness.start("k", &to(&[recipient])).await;
        assert_eq!(harness.run(id, recipient).await.state_name, "completed", "{class} {channels}");
    }
}
