//! What happens to schedule slots (the times at which a schedule is due): sent once, refused, missed or stopped.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::observe::ScheduleEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner};
use belfry_core::ports::holds::HoldStore as _;
use belfry_core::ports::rollout::{RolloutMonitor, RolloutStatus};
use belfry_core::ports::schedules::{DueSchedules, Schedule, SchedulePage, ScheduleStore, WriteScheduleResult};
use belfry_core::restored_work::hold_restored_work;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::instant::rfc3339;
use belfry_service::schedules::worker::{SchedulerDeps, run_due_schedules};
use reqwest::Method;
use serde_json::{Value, json};

use crate::schedules::{
    app_at_full_minute, email_request, every_minute_schedule, get_schedule, save_schedule, schedule_events,
};
use crate::test_app::*;

const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn scheduler_deps(app: &TestApp) -> SchedulerDeps {
    app.services.scheduler(app.store.clone(), app.store.clone())
}

fn acme() -> Owner {
    Owner { tenant: "acme".into(), environment: "live".into() }
}

/// Returns all notifications, newest first.
async fn list_notifications(app: &TestApp) -> Vec<Value> {
    app.get("/v1/notifications").await.json()["data"].as_array().unwrap().clone()
}

#[tokio::test]
async fn each_slot_is_sent_once_by_any_node_and_its_run_is_shown() {
    let app = app_at_full_minute().await;
    save_schedule(&app, "minutely", &every_minute_schedule()).await;
    let (first_node, second_node) = (scheduler_deps(&app), scheduler_deps(&app));
    let slot = UnixMs(app.clock.now().0 + 60_000);
    assert_eq!(run_due_schedules(&first_node).await, Ok(Some(slot)));
    app.clock.advance(MINUTE - Duration::from_millis(1));
    assert_eq!(run_due_schedules(&first_node).await, Ok(Some(slot)));
    assert_eq!(list_notifications(&app).await.len(), 0, "the slot is not due yet");
    app.clock.advance(Duration::from_millis(1));
    let (first_result, second_result) = tokio::join!(run_due_schedules(&first_node), run_due_schedules(&second_node));
    first_result.unwrap();
    second_result.unwrap();
    assert_eq!(run_due_schedules(&first_node).await, Ok(Some(UnixMs(slot.0 + 60_000))));
    let id = NotificationId::from_schedule_slot("acme", "live", "minutely", slot).to_string();
    let notifications = list_notifications(&app).await;
    assert_eq!((notifications.len(), &notifications[0]["id"]), (1, &json!(id)));
    let notification = app.get(&format!("/v1/notifications/{id}")).await.json();
    assert_eq!(notification["deliveries"][0]["timeline"][0]["via"], EntryPoint::Schedule.name());
    let schedule = get_schedule(&app, "minutely").await;
    let due_at = rfc3339(slot);
    let expected_run = json!({"due_at": due_at, "at": due_at, "outcome": "accepted",
        "notification": {"id": id, "url": format!("/v1/notifications/{id}")}});
    assert_eq!(schedule["last_run"], expected_run);
    assert_eq!(schedule["next_runs"][0]["at"], rfc3339(UnixMs(slot.0 + 60_000)));
    let expected_event = ScheduleEvent::Sent { notification: id.parse().unwrap(), lateness: Duration::ZERO };
    assert_eq!(schedule_events(&app)[1..], [expected_event]);
}

/// A schedule store that interferes right after a run is accepted: it either fails as if the node had crashed, or lets
/// a concurrent writer change the schedule.
struct InterferingStore {
    inner: Arc<belfry_store_sqlite::SqliteStore>,
    interfere: fn(&Schedule) -> Interference,
}

enum Interference {
    Crash,
    Overwrite(Option<Box<Schedule>>),
}

#[async_trait]
impl ScheduleStore for InterferingStore {
    async fn write_schedule(
        &self,
        owner: &Owner,
        name: &str,
        before: Option<&str>,
        next: Option<&Schedule>,
    ) -> Result<WriteScheduleResult, StoreError> {
        let record = self.inner.get_schedule(owner, name).await?.unwrap();
        match (self.interfere)(&record.schedule) {
            Interference::Crash => Err(StoreError::Unavailable("gone".into())),
            Interference::Overwrite(replacement) => {
                let result = self.inner.write_schedule(owner, name, Some(&record.raw), replacement.as_deref()).await?;
                assert_eq!(result, WriteScheduleResult::Done);
                self.inner.write_schedule(owner, name, before, next).await
            }
        }
    }

    async fn get_schedule(
        &self,
        owner: &Owner,
        name: &str,
    ) -> Result<Option<belfry_core::ports::schedules::ScheduleRecord>, StoreError> {
        self.inner.get_schedule(owner, name).await
    }

    async fn list_schedules(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<SchedulePage, StoreError> {
        self.inner.list_schedules(owner, after, limit).await
    }

    async fn take_due_schedules(&self, now: UnixMs, retry_at: UnixMs, limit: u16) -> Result<DueSchedules, StoreError> {
        self.inner.take_due_schedules(now, retry_at, limit).await
    }
}

async fn poll_with_interference(
    app: &TestApp,
    interfere: fn(&Schedule) -> Interference,
) -> Result<Option<UnixMs>, StoreError> {
    let schedules = Arc::new(InterferingStore { inner: app.store.clone(), interfere });
    run_due_schedules(&app.services.scheduler(schedules, app.store.clone())).await
}

#[tokio::test]
async fn a_crash_after_the_accept_does_not_send_the_slot_twice() {
    let app = app_at_full_minute().await;
    save_schedule(&app, "minutely", &every_minute_schedule()).await;
    app.clock.advance(MINUTE);
    poll_with_interference(&app, |_| Interference::Crash).await.unwrap_err();
    assert_eq!(list_notifications(&app).await.len(), 1);
    // The slot is handed to another node after a delay. The schedule's content has changed in the meantime.
    assert_eq!(run_due_schedules(&scheduler_deps(&app)).await, Ok(Some(UnixMs(app.clock.now().0 + 5_000))));
    let mut changed_schedule = every_minute_schedule();
    changed_schedule["notification"]["content"]["subject"] = "Another".into();
    save_schedule(&app, "minutely", &changed_schedule).await;
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    let notifications = list_notifications(&app).await;
    assert_eq!(notifications.len(), 1);
    assert_eq!(get_schedule(&app, "minutely").await["last_run"]["notification"]["id"], notifications[0]["id"]);
    app.clock.advance(MINUTE);
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    assert_eq!(list_notifications(&app).await.len(), 2);
}

#[tokio::test]
async fn a_run_is_cancelled_if_its_schedule_is_paused_or_removed_during_the_accept() {
    for (interfere, expected_state) in [
        ((|_| Interference::Overwrite(None)) as fn(&Schedule) -> Interference, "cancelled"),
        (
            |schedule| {
                let pause =
                    belfry_core::ports::schedules::SchedulePause { since: UnixMs(1), paused_by: "key_1".into() };
                Interference::Overwrite(Some(Box::new(Schedule {
                    paused: Some(pause),
                    next_slot: None,
                    ..schedule.clone()
                })))
            },
            "cancelled",
        ),
        (
            |schedule| Interference::Overwrite(Some(Box::new(Schedule { changed_at: UnixMs(1), ..schedule.clone() }))),
            "queued",
        ),
    ] {
        let app = app_at_full_minute().await;
        save_schedule(&app, "minutely", &every_minute_schedule()).await;
        app.clock.advance(MINUTE);
        poll_with_interference(&app, interfere).await.unwrap();
        assert_eq!(list_notifications(&app).await[0]["state"], expected_state);
    }
}

#[tokio::test]
async fn a_refused_run_is_reported_and_does_not_block_other_schedules_or_later_slots() {
    let app = app_at_full_minute().await;
    let path = "/v1/recipients/ann";
    let profile = json!({"email": "ann@example.com"});
    assert!(app.request(Method::PUT, path).json(&profile).send().await.status.is_success());
    let mut body = every_minute_schedule();
    body["notification"]["to"] = json!({"recipient": "ann"});
    save_schedule(&app, "to-ann", &body).await;
    save_schedule(&app, "to-bob", &every_minute_schedule()).await;
    assert!(app.request(Method::PUT, path).json(&json!({})).send().await.status.is_success());
    app.clock.advance(MINUTE);
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    assert_eq!(list_notifications(&app).await.len(), 1);
    let schedule = get_schedule(&app, "to-ann").await;
    assert_eq!((&schedule["state"], &schedule["last_run"]["outcome"]), (&json!("active"), &json!("refused")));
    assert_eq!(schedule["last_run"]["errors"][0]["pointer"], "/notification/to");
    let is_refused =
        |event: &ScheduleEvent| matches!(event, ScheduleEvent::Refused { pointers, .. } if pointers == &["/to"]);
    assert_eq!(schedule_events(&app).iter().filter(|event| is_refused(event)).count(), 1);
    // The schedule continues with its next slot.
    assert!(app.request(Method::PUT, path).json(&profile).send().await.status.is_success());
    app.clock.advance(MINUTE);
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    assert_eq!(get_schedule(&app, "to-ann").await["last_run"]["outcome"], "accepted");
}

#[tokio::test]
async fn missed_runs_are_skipped_or_caught_up_within_the_limit() {
    let app = app_at_full_minute().await;
    let start = app.clock.now();
    save_schedule(&app, "skips", &every_minute_schedule()).await;
    let mut body = every_minute_schedule();
    body["missed"] = json!({"policy": "catch_up", "most": 3});
    save_schedule(&app, "catches-up", &body).await;
    app.clock.advance(MINUTE * 10 + Duration::from_secs(20));
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    let notification_ids_for = |name: &str, minutes: &[i64]| -> Vec<String> {
        let id_at_minute =
            |minute: &i64| NotificationId::from_schedule_slot("acme", "live", name, UnixMs(start.0 + minute * 60_000));
        minutes.iter().map(|minute| id_at_minute(minute).to_string()).collect()
    };
    let mut expected_ids =
        [notification_ids_for("skips", &[10]), notification_ids_for("catches-up", &[8, 9, 10])].concat();
    let mut actual_ids: Vec<String> = list_notifications(&app)
        .await
        .iter()
        .map(|notification| notification["id"].as_str().unwrap().to_owned())
        .collect();
    expected_ids.sort();
    actual_ids.sort();
    assert_eq!(actual_ids, expected_ids);
    for (name, missed_count) in [("skips", 9), ("catches-up", 7)] {
        let schedule = get_schedule(&app, name).await;
        assert_eq!(
            (&schedule["missed_runs"], &schedule["next_runs"][0]["at"]),
            (&json!(missed_count), &json!(rfc3339(UnixMs(start.0 + 660_000))))
        );
        assert_eq!(schedule["last_run"]["due_at"], rfc3339(UnixMs(start.0 + 600_000)));
    }
    // A day later, every slot since the last run is overdue.
    app.clock.advance(MINUTE * (24 * 60));
    let mut daily_schedule = every_minute_schedule();
    daily_schedule["cron"] = "0 0 * * *".into();
    save_schedule(&app, "skips", &daily_schedule).await;
    assert_eq!(
        get_schedule(&app, "skips").await["missed_runs"],
        9,
        "changing the schedule restarts it from now, so no further runs count as missed"
    );
}

#[tokio::test]
async fn by_default_a_missed_run_is_sent_until_it_expires_unless_a_restore_came_after_it() {
    let expiry_minutes = 24 * 60;
    for (missed, minutes_late, is_restored, is_sent) in [
        (None, 10, false, true),
        (None, expiry_minutes - 1, false, true),
        (None, expiry_minutes, false, false),
        (None, 10, true, false),
        (Some(json!({"policy": "skip"})), 10, false, false),
    ] {
        let app = app_at_full_minute().await;
        let slot = app.clock.now().plus(MINUTE);
        let mut body = every_minute_schedule();
        body["until"] = json!(rfc3339(slot));
        if let Some(missed) = missed {
            body["missed"] = missed;
        }
        save_schedule(&app, "once", &body).await;
        app.clock.advance(MINUTE * (1 + minutes_late));
        if is_restored {
            app.store.lift_hold(app.store.place_hold(app.clock.now()).await.unwrap()).await.unwrap();
        }

        run_due_schedules(&scheduler_deps(&app)).await.unwrap();

        let id = NotificationId::from_schedule_slot("acme", "live", "once", slot);
        let expires_at = app.store.read(&acme(), id).await.unwrap().map(|record| record.deliveries[0].expires_at);
        assert_eq!(expires_at, is_sent.then(|| slot.plus(MINUTE * expiry_minutes)), "{minutes_late} {body}");
        assert_eq!(get_schedule(&app, "once").await["missed_runs"], u64::from(!is_sent));
    }
}

#[tokio::test]
async fn slots_due_before_a_restore_are_skipped() {
    let app = app_at_full_minute().await;
    let mut body = every_minute_schedule();
    body["missed"] = json!({"policy": "catch_up", "most": 10});
    save_schedule(&app, "minutely", &body).await;
    app.clock.advance(MINUTE * 3);
    app.store.place_hold(app.clock.now()).await.unwrap();
    app.clock.advance(MINUTE);
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    assert_eq!(list_notifications(&app).await.len(), 1);
    assert_eq!(get_schedule(&app, "minutely").await["missed_runs"], 3);
}

#[tokio::test]
async fn in_a_store_that_was_empty_a_schedule_waits_for_the_release() {
    let app = app_at_full_minute().await;
    save_schedule(&app, "minutely", &every_minute_schedule()).await;
    app.clock.advance(MINUTE * 3);
    let hold = app.store.place_hold(app.clock.now()).await.unwrap();
    hold_restored_work(&app.services.platform.vault, hold).await.unwrap();
    for _ in 0..2 {
        app.clock.advance(MINUTE);
        run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    }
    assert_eq!(list_notifications(&app).await.len(), 0);
    assert_eq!(get_schedule(&app, "minutely").await["missed_runs"], 3);
    app.store.lift_hold(hold).await.unwrap();
    app.clock.advance(MINUTE / 2);
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    assert_eq!(list_notifications(&app).await.len(), 1, "only the latest slot is sent");
}

#[tokio::test]
async fn a_schedule_ends_after_its_last_slot() {
    let app = app_at_full_minute().await;
    let mut body = every_minute_schedule();
    body["until"] = rfc3339(UnixMs(app.clock.now().0 + 90_000)).into();
    body["notification"] = email_request();
    save_schedule(&app, "twice", &body).await;
    for _ in 0..3 {
        app.clock.advance(MINUTE);
        run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    }
    let schedule = get_schedule(&app, "twice").await;
    assert_eq!((&schedule["state"], &schedule["next_runs"]), (&json!("over"), &json!([])));
    assert_eq!(list_notifications(&app).await.len(), 1);
    assert_eq!(schedule_events(&app).last(), Some(&ScheduleEvent::Finished));
    let id = schedule["last_run"]["notification"]["id"].as_str().unwrap().parse().unwrap();
    assert!(app.store.read(&acme(), id).await.unwrap().is_some());
}

#[tokio::test]
async fn a_slot_that_is_refused_during_a_rollout_is_tried_again() {
    let mut app = app_at_full_minute().await;
    let permissions = [KeyPermission::Send, KeyPermission::Read, KeyPermission::Templates];
    app.api_key = app.create_api_key("acme", "live", "main", &permissions).await;
    let monitor: Arc<dyn RolloutMonitor> = Arc::new(OngoingRollout);
    app.services.platform.rollout.attach(Arc::downgrade(&monitor));
    let put_brand = async || app.request(Method::PUT, "/v1/brands/acme").json(&json!({"name": "Acme"})).send().await;
    put_brand().await;
    let mut body = every_minute_schedule();
    body["notification"]["brand"] = json!("acme");
    save_schedule(&app, "minutely", &body).await;
    app.request(Method::DELETE, "/v1/brands/acme").send().await;
    app.clock.advance(MINUTE);
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    assert_eq!(get_schedule(&app, "minutely").await["last_run"], Value::Null);

    put_brand().await;
    app.clock.advance(Duration::from_secs(10));
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    assert_eq!(get_schedule(&app, "minutely").await["last_run"]["outcome"], "accepted");
}

#[tokio::test]
async fn a_rejected_run_is_reported_once_and_sent_if_it_is_corrected_in_time() {
    let skip = json!({"policy": "skip"});
    let catch_up = json!({"policy": "catch_up", "most": 1});
    for (missed, minutes, sent_count) in [(&skip, 3, 1), (&skip, 6, 0), (&catch_up, 50, 1), (&catch_up, 60, 0)] {
        let mut app = app_at_full_minute().await;
        app.api_key = app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await;
        let put_brand =
            async || app.request(Method::PUT, "/v1/brands/acme").json(&json!({"name": "Acme"})).send().await;
        let poll_after = async |delay| {
            app.clock.advance(delay);
            run_due_schedules(&scheduler_deps(&app)).await.unwrap();
            get_schedule(&app, "once").await
        };
        put_brand().await;
        let mut body = every_minute_schedule();
        body["notification"]["brand"] = json!("acme");
        body["missed"] = missed.clone();
        body["until"] = json!(rfc3339(app.clock.now().plus(MINUTE)));
        save_schedule(&app, "once", &body).await;
        app.request(Method::DELETE, "/v1/brands/acme").send().await;
        assert_eq!(poll_after(MINUTE).await["last_run"]["outcome"], "refused");
        poll_after(minutes * MINUTE).await;

        put_brand().await;
        let schedule = poll_after(MINUTE).await;

        assert_eq!(list_notifications(&app).await.len(), sent_count, "{missed} {minutes}");
        assert_eq!([&schedule["missed_runs"], &schedule["next_runs"]], [&json!(0), &json!([])]);
        let events = schedule_events(&app);
        assert_eq!(events.iter().filter(|event| matches!(event, ScheduleEvent::Refused { .. })).count(), 1);
    }
}

struct OngoingRollout;

#[async_trait::async_trait]
impl RolloutMonitor for OngoingRollout {
    async fn rollout_status(&self) -> Result<RolloutStatus, belfry_core::ports::StoreError> {
        Ok(RolloutStatus { is_in_progress: true, ..RolloutStatus::default() })
    }
}
