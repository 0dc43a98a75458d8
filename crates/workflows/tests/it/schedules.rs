//! Schedules of workflows.

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::schedules::{Schedule, ScheduleStore as _};
use belfry_domain::delivery::StateName::{Cancelled, Queued};
use belfry_domain::schedule::MissedSlotPolicy;
use belfry_service::schedules::worker::run_due_schedules;
use belfry_test_support::policy::DAY;
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, WORKFLOW, owner, send, to};

pub async fn schedule_daily(harness: &Harness, trigger: &Value) {
    let now = harness.clock.now();
    let schedule = json!({
        "tenant": "acme", "environment": "live", "name": "daily", "cron": "0 9 * * *", "time_zone": "UTC",
        "missed": MissedSlotPolicy::Skip, "created_at": now, "changed_at": now, "by": "key_1", "next": now,
        "notification": json!({"workflow": WORKFLOW, "request": trigger}).to_string(),
    });
    let schedule: Schedule = serde_json::from_value(schedule).unwrap();
    harness.store.write_schedule(&owner(), "daily", None, Some(&schedule)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_slot_replaces_the_previous_one() {
    let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
    schedule_daily(&harness, &json!({"to": {"recipients": ["ann"]}, "cancel_key": "daily", "replace": true})).await;
    let deps = harness.services.scheduler(harness.store.clone(), harness.store.clone());
    for _ in 0..2 {
        run_due_schedules(&deps).await.unwrap();
        let next_slot = run_due_schedules(&deps).await.unwrap().unwrap();
        harness.advance_time(next_slot.since(harness.clock.now())).await;
    }
    assert_eq!(harness.delivery_states().await, [Cancelled, Queued]);
}

#[tokio::test(start_paused = true)]
async fn a_slot_waits_through_an_outage_without_delaying_the_next_poll() {
    let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
    let now = harness.clock.now();
    schedule_daily(&harness, &to(&["ann"])).await;
    let deps = harness.services.scheduler(harness.store.clone(), harness.store.clone());
    *harness.records.failure.lock().unwrap() = Some((1, false));
    assert_eq!(run_due_schedules(&deps).await, Ok(Some(now)));
    harness.advance_time(60 * MINUTE).await;
    assert_eq!(harness.accepted_ids(), []);

    // The next day's slot is late without an outage, so it is skipped.
    for _ in 0..2 {
        run_due_schedules(&deps).await.unwrap();
        harness.advance_time(DAY).await;
        assert_eq!(harness.accepted_ids().len(), 1);
    }
}
