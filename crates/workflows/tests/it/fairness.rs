//! The order in which due work is taken.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::records::{RecordStore as _, TakeDueRequest};
use belfry_core::work_queue::{TenantGroup, Tier, WorkQueue};
use belfry_domain::NotificationId;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::triggers::{TriggerArrival, TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, caller, delay, send, to};

fn message() -> Value {
    send("hello", "inbox", "welcome")
}

fn audience(size: usize) -> Value {
    json!({"to": {"recipients": Vec::from_iter((0..size).map(|number| format!("user{number}")))}})
}

impl Harness {
    /// Triggers a new workflow for one person after all earlier triggers, and returns the id that its message will have.
    async fn trigger_as(&self, tenant: &str, class: &str, steps: &[Value]) -> NotificationId {
        tokio::time::advance(Duration::from_millis(1)).await;
        let caller = Caller { tenant: tenant.into(), ..caller() };
        let workflow = parse_workflow(class, &json!({"class": class, "steps": steps})).unwrap();
        self.service.definitions.save(&caller.owner(), workflow, "key_1").await.unwrap();
        let id = TriggerId::from_idempotency_key(tenant, "live", "main", class);
        let arrival = TriggerArrival { id, target: TriggerTarget::Workflow(class), traceparent: None };
        let body = to(&["ann"]).to_string();
        let outcome = self.service.triggers.trigger(&caller, &arrival, &parse(body.as_bytes()).unwrap()).await;
        assert!(matches!(outcome, Ok(TriggerOutcome::Created(_))), "{outcome:?}");
        RunId::new(id, "ann").notification_id("hello")
    }

    fn accepted_before(&self, id: NotificationId) -> usize {
        self.accepted_ids().iter().position(|accepted| *accepted == id).unwrap()
    }

    async fn queues_in_use(&self) -> Vec<WorkQueue> {
        let requests = WorkQueue::all().map(|queue| TakeDueRequest { queue, limit: 0 }).collect();
        let now = self.clock.now();
        self.store.take_due_records(requests, now, now).await.unwrap().heads.into_keys().collect()
    }
}

#[tokio::test(start_paused = true)]
async fn runs_that_wake_together_are_taken_by_priority_and_then_by_tenant() {
    let steps = [delay("1m"), message()];
    let harness = Harness::new(&steps).await;
    for key in ["a", "b", "c"] {
        harness.start(key, &audience(100)).await;
    }
    let other_tenant = harness.trigger_as("globex", "transactional", &steps).await;
    let urgent = harness.trigger_as("acme", "code", &steps).await;
    harness.advance_time(Duration::ZERO).await;
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.accepted_ids().len(), 302);
    assert_eq!(harness.accepted_before(urgent), 0);
    assert!(harness.accepted_before(other_tenant) <= 1 + 64);
}

#[tokio::test(start_paused = true)]
async fn every_tenant_has_a_turn_before_a_backlog_of_triggers_has_its_second() {
    let harness = Harness::new(&[message()]).await;
    for number in 0..70 {
        harness.trigger(&number.to_string(), &audience(1)).await;
    }
    let tenants = (0..20).map(|number| format!("tenant{number}"));
    let mut others = Vec::new();
    for tenant in tenants.filter(|tenant| TenantGroup::of(tenant) != TenantGroup::of("acme")) {
        others.push(harness.trigger_as(&tenant, "transactional", &[message()]).await);
    }
    let urgent = harness.trigger_as("acme", "code", &[message()]).await;
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(harness.accepted_before(urgent), 0);
    let last = others.iter().map(|id| harness.accepted_before(*id)).max().unwrap();
    // The poll that completes the round may also begin the next.
    assert!(last <= others.len() + 4 + 16, "{last}");
}

#[tokio::test(start_paused = true)]
async fn an_urgent_message_does_not_slow_a_fan_out() {
    let harness = Harness::new(&[delay("1m"), message()]).await;
    harness.trigger_as("acme", "code", &[message()]).await;
    harness.advance_time(Duration::ZERO).await;
    harness.subscribe("all", (0..136).map(|number| format!("user{number}"))).await;
    harness.records.commit_count.store(0, Ordering::SeqCst);
    harness.start("k", &json!({"to": {"topics": ["all"]}})).await;
    // The accept, the move to the bulk queue, and two pages.
    assert_eq!(harness.records.commit_count.load(Ordering::SeqCst), 2 + 2 * 3);
}

#[tokio::test(start_paused = true)]
async fn an_idle_worker_reads_no_more_with_more_tenants() {
    let steps = [delay("1d"), message()];
    let harness = Harness::new(&steps).await;
    let mut read_counts = Vec::new();
    for tenants in [0..1, 1..10] {
        for number in tenants {
            harness.trigger_as(&format!("tenant{number}"), "transactional", &steps).await;
        }
        harness.advance_time(Duration::ZERO).await;
        harness.records.read_count.store(0, Ordering::SeqCst);
        harness.advance_time(MINUTE).await;
        read_counts.push(harness.records.read_count.load(Ordering::SeqCst));
    }
    assert_eq!(read_counts[0], read_counts[1]);
}

#[tokio::test(start_paused = true)]
async fn lag_is_the_age_of_the_oldest_due_work_of_a_tier() {
    let harness = Harness::new(&[message()]).await;
    harness.trigger("k", &audience(1)).await;
    harness.advance_time(MINUTE).await;
    let none = Duration::ZERO;
    let expected = [(Tier::Urgent, none), (Tier::Ordinary, MINUTE), (Tier::Bulk, none), (Tier::Ordinary, none)];
    assert_eq!(*harness.telemetry_spy.lags.lock().unwrap(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_poll_takes_twice_the_triggers_only_if_their_audiences_are_small() {
    for (audience_size, leased_count) in [(1, 64), (2, 64), (3, 32)] {
        let harness = Harness::new(&[message()]).await;
        for number in 0..70 {
            harness.trigger(&number.to_string(), &audience(audience_size)).await;
        }
        let requests = vec![TakeDueRequest { queue: harness.queues_in_use().await[0], limit: 70 }];
        let now = harness.clock.now();
        let count_due = async { harness.store.take_due_records(requests, now, now).await.unwrap().records.len() };
        let work = Box::pin(harness.advance_time(Duration::ZERO));
        assert_eq!(harness.records.stall.interrupt(work, 1, count_due).await, Some(70 - leased_count));
        assert_eq!(harness.accepted_ids().len(), 70 * audience_size);
    }
}
