//! Tests topics and triggers with the Rust client.

use belfry_client::Trigger;
use belfry_test_support::wait::wait_until;
use serde_json::json;

use super::{TIMEOUT, TestRegion};

#[test]
fn the_client_subscribes_triggers_reads_and_cancels() {
    let [eu, _us] = TestRegion::start_pair();
    eu.store_reminder_workflow();
    let (client, runtime) = (eu.client_builder().build().unwrap(), &eu.server.runtime);
    let trigger =
        Trigger::new().topic("buyers").recipient("us-dan").actor("bob").data(json!({"order": 42})).cancel_key("42");
    let trigger = trigger.reference("order-42").metadata(json!({"plan": "pro"}));
    let id = runtime.block_on(async {
        assert_eq!(client.subscribe("buyers", &["ann", "bob", "cat"]).await.unwrap(), 3);
        assert_eq!(client.unsubscribe("buyers", &["cat", "absent"]).await.unwrap(), 1);
        assert_eq!(client.topics().next().await.unwrap().unwrap().subscribers, 2);
        assert_eq!(client.subscribers("buyers").next().await.unwrap().unwrap().recipient, "ann");
        let first_response = client.trigger("reminder", "order-42", &trigger).await.unwrap();
        let duplicate_response = client.trigger("reminder", "order-42", &trigger).await.unwrap();
        assert_eq!(
            (first_response.replayed, duplicate_response.replayed, &duplicate_response.id, &duplicate_response.home),
            (false, true, &first_response.id, &eu.url)
        );
        first_response.id
    });
    let status = wait_until("the run to wait", TIMEOUT, || {
        let status = runtime.block_on(client.read_trigger(&id)).unwrap();
        (status.state == "running" && status.runs.get("waiting") == Some(&1)).then_some(status)
    });
    assert_eq!(status.more["skipped"]["other_region"], 1);
    assert_eq!(json!([status.reference, status.group, status.metadata]), json!(["order-42", null, {"plan": "pro"}]));
    runtime.block_on(async {
        let run = client.runs(&id).next().await.unwrap().unwrap();
        assert_eq!((run.recipient.as_str(), run.steps[0].outcome.as_str()), ("ann", "waiting"));
        assert_eq!(client.cancel_workflow("reminder", "42", None).await.unwrap().runs_cancelled, 1);
        let target = belfry_client::WithdrawalTarget::CancelKey { workflow: "reminder", cancel_key: "42" };
        assert!(client.withdraw(target).await.unwrap().done);
        let target =
            belfry_client::WithdrawalTarget::CancelKeyThrough { workflow: "reminder", cancel_key: "42", sequence: 1 };
        assert!(client.withdraw(target).await.unwrap().done);
        assert_eq!(client.read_run(&run.id).await.unwrap().state, "cancelled");
        let notification = json!({"class": "receipt", "template": "order_shipped", "data": {"order": 42}});
        assert_eq!(client.notify_topic("buyers", "news", &notification).await.unwrap().workflow, "@topic");
    });
}

#[test]
fn a_trigger_replaces_the_earlier_one() {
    let [eu, _us] = TestRegion::start_pair();
    eu.store_reminder_workflow();
    let client = eu.client_builder().build().unwrap();
    let trigger = Trigger::new().recipient("ann").data(json!({"order": 42})).cancel_key("42").replace();
    let runtime = &eu.server.runtime;
    let ids = ["booked", "moved"].map(|key| runtime.block_on(client.trigger("reminder", key, &trigger)).unwrap().id);
    assert_eq!(ids.map(|id| runtime.block_on(client.read_trigger(&id)).unwrap().state == "cancelled"), [true, false]);
}

#[test]
fn a_sequence_decides_which_trigger_stays() {
    let [eu, _us] = TestRegion::start_pair();
    eu.store_reminder_workflow();
    let client = eu.client_builder().build().unwrap();
    let trigger = Trigger::new().recipient("ann").data(json!({"order": 42})).cancel_key("42").replace();
    let trigger = trigger.reference("r").group("g").scope("s").metadata(json!({"plan": "pro"}));
    let trigger = trigger.cc("books@example.com").bcc("log@example.com");
    eu.server.runtime.block_on(async {
        client.cancel_workflow_through("reminder", "42", 1).await.unwrap();
        for (sequence, is_superseded) in [(1, true), (2, false)] {
            let triggered =
                client.trigger("reminder", &format!("v{sequence}"), &trigger.clone().sequence(sequence)).await;
            assert_eq!(triggered.unwrap().superseded, is_superseded);
        }
        let listed = client.triggers_with_cancel_key("reminder", "42").next().await.unwrap().unwrap();
        assert_eq!(listed.sequence, Some(2));
    });
}
