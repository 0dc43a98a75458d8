//! Schedules over HTTP: storing, validation and next runs.

use std::time::Duration;

use belfry_core::observe::{ScheduleEvent, TelemetryEvent};
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_domain::UnixMs;
use belfry_request::instant::{parse, rfc3339};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const SCHEDULES_PATH: &str = "/v1/schedules";

pub(super) async fn put_schedule(app: &TestApp, name: &str, body: &Value) -> TestResponse {
    app.request(Method::PUT, &format!("{SCHEDULES_PATH}/{name}")).json(body).send().await
}

pub(super) async fn save_schedule(app: &TestApp, name: &str, body: &Value) -> Value {
    let response = put_schedule(app, name, body).await;
    assert!(response.status.is_success(), "{}", response.text);
    response.json()
}

pub(super) async fn get_schedule(app: &TestApp, name: &str) -> Value {
    let response = app.get(&format!("{SCHEDULES_PATH}/{name}")).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

async fn schedule_action(app: &TestApp, action: &str, name: &str) -> TestResponse {
    app.request(Method::POST, &format!("{SCHEDULES_PATH}/{name}/{action}")).send().await
}

pub(super) fn email_request() -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
}

/// Returns a schedule that runs every minute.
pub(super) fn every_minute_schedule() -> Value {
    json!({"cron": "* * * * *", "time_zone": "UTC", "notification": email_request()})
}

pub(super) fn schedule_events(app: &TestApp) -> Vec<ScheduleEvent> {
    let as_schedule_event = |event| {
        if let TelemetryEvent::Schedule { event: schedule_event, .. } = event { Some(schedule_event) } else { None }
    };
    app.telemetry_events().into_iter().filter_map(as_schedule_event).collect()
}

/// Starts an app whose clock is frozen at the start of a minute.
pub(super) async fn app_at_full_minute() -> TestApp {
    let app = TestApp::with_options(TestAppOptions { frozen_clock: true, ..TestAppOptions::default() }).await;
    let ms_into_minute = app.clock.now().0.rem_euclid(60_000);
    app.clock.advance(Duration::from_millis(u64::try_from(60_000 - ms_into_minute).unwrap()));
    app
}

#[tokio::test]
async fn a_schedule_is_created_changed_paused_and_removed() {
    let app = app_at_full_minute().await;
    let now = app.clock.now();
    let timestamp_at = |minutes: i64| rfc3339(UnixMs(now.0 + minutes * 60_000));
    let local_time_at = |minutes: i64| timestamp_at(minutes)[..19].to_owned();
    let mut body = every_minute_schedule();
    body["notification"]["reference"] = "weekly".into();
    let response = put_schedule(&app, "every-minute", &body).await;
    let created_schedule = response.json();
    assert_eq!(response.status, 201, "{created_schedule}");
    let runs: Vec<Value> =
        (1..=5).map(|minute| json!({"at": timestamp_at(minute), "local": local_time_at(minute)})).collect();
    let key_id = &created_schedule["changed_by"];
    let expected = json!({"name": "every-minute", "state": "active", "cron": "* * * * *", "time_zone": "UTC",
        "missed": {"policy": "latest"}, "notification": {"class": "receipt", "reference": "weekly"}, "next_runs": runs,
        "missed_runs": 0, "created_at": timestamp_at(0), "changed_at": timestamp_at(0), "changed_by": key_id});
    assert_eq!(created_schedule, expected);
    assert!(key_id.as_str().unwrap().starts_with("key_"));
    // The same request again, and a read, both return the same schedule.
    app.clock.advance(Duration::from_secs(1));
    let duplicate_response = put_schedule(&app, "every-minute", &body).await;
    assert_eq!((duplicate_response.status.as_u16(), duplicate_response.json()), (200, created_schedule.clone()));
    assert_eq!(get_schedule(&app, "every-minute").await, created_schedule);

    let paused_schedule = schedule_action(&app, "pause", "every-minute").await.json();
    let since = rfc3339(app.clock.now());
    assert_eq!((&paused_schedule["state"], &paused_schedule["next_runs"]), (&json!("paused"), &json!([])));
    assert_eq!((&paused_schedule["paused_since"], &paused_schedule["paused_by"]), (&json!(since), key_id));
    app.clock.advance(Duration::from_secs(1));
    assert_eq!(schedule_action(&app, "pause", "every-minute").await.json(), paused_schedule);
    // A PUT without `enabled` leaves the schedule paused.
    assert_eq!(save_schedule(&app, "every-minute", &body).await["state"], "paused");
    app.clock.advance(Duration::from_secs(150));
    let resumed_schedule = schedule_action(&app, "resume", "every-minute").await.json();
    assert_eq!(
        (&resumed_schedule["state"], &resumed_schedule["next_runs"][0]["at"]),
        (&json!("active"), &json!(timestamp_at(3)))
    );
    body["enabled"] = false.into();
    assert_eq!(save_schedule(&app, "every-minute", &body).await["state"], "paused");
    body["enabled"] = true.into();
    body["cron"] = "0 0 1 1 *".into();
    body["until"] = "9998-01-01T00:00:00Z".into();
    body["missed"] = json!({"policy": "catch_up", "most": 3});
    let changed_schedule = save_schedule(&app, "every-minute", &body).await;
    assert_eq!((&changed_schedule["state"], &changed_schedule["missed"]), (&json!("active"), &body["missed"]));
    assert!(
        changed_schedule["next_runs"][0]["local"].as_str().unwrap().ends_with("-01-01T00:00:00"),
        "{changed_schedule}"
    );
    assert_eq!(
        (&changed_schedule["created_at"], &changed_schedule["until"]),
        (&json!(timestamp_at(0)), &json!("9998-01-01T00:00:00.000Z"))
    );

    assert_removal_is_idempotent(&app).await;
    assert_lifecycle_events(&app, key_id.as_str().unwrap());
}

fn assert_lifecycle_events(app: &TestApp, actor: &str) {
    let key_id = || actor.to_owned();
    let set_event = || ScheduleEvent::Set { actor: key_id() };
    let expected = [
        set_event(),
        ScheduleEvent::Paused { actor: key_id() },
        ScheduleEvent::Resumed { actor: key_id() },
        set_event(),
        set_event(),
        ScheduleEvent::Removed { actor: key_id() },
    ];
    assert_eq!(schedule_events(app), expected);
}

/// Deletes the `every-minute` schedule twice and checks that it is gone.
async fn assert_removal_is_idempotent(app: &TestApp) {
    for _ in 0..2 {
        let delete_response = app.request(Method::DELETE, &format!("{SCHEDULES_PATH}/every-minute")).send().await;
        assert_eq!((delete_response.status.as_u16(), delete_response.text.as_str()), (204, ""));
    }
    for response in
        [app.get(&format!("{SCHEDULES_PATH}/every-minute")).await, schedule_action(app, "pause", "every-minute").await]
    {
        assert_eq!(response.problem(), (404, "not_found".into()));
    }
}

#[tokio::test]
async fn next_runs_give_the_instant_and_the_local_time() {
    let app = TestApp::new().await;
    let body = json!({"cron": "30 2 8 3 *", "time_zone": "America/New_York", "notification": email_request()});
    // The second Sunday of March 2026, 2037 and 2043 is the 8th: clocks jump over 02:30.
    let runs = save_schedule(&app, "yearly", &body).await["next_runs"].clone();
    for run in runs.as_array().unwrap() {
        let (at, actual_local) = (run["at"].as_str().unwrap(), run["local"].as_str().unwrap());
        let in_dst_gap = ["2026", "2037", "2043"].iter().any(|year| at.starts_with(year));
        let (expected_utc_suffix, expected_local_suffix) =
            if in_dst_gap { ("T07:00:00.000Z", "-03-08T03:00:00") } else { ("T07:30:00.000Z", "-03-08T02:30:00") };
        assert!(at.ends_with(expected_utc_suffix) && actual_local.ends_with(expected_local_suffix), "{run}");
    }
    assert_eq!(runs.as_array().unwrap().len(), 5);
}

async fn assert_every_invalid_field_is_reported(app: &TestApp) {
    let invalid_schedule = json!({"cron": "61 * * * *", "time_zone": "Mars/Olympus", "missed": {"policy": "later", "most": 0},
        "until": "soon", "enabled": "yes", "colour": "red",
        "notification": {"class": "advert", "to": {"email": "nobody"}, "template": "no_such", "unique": "u",
            "send_at": "2026-01-01T00:00:00Z", "expires_at": "2100-01-01T00:00:00Z", "intent_at": "2026-01-01T00:00:00Z"}});
    for path in ["bad", "bad?dry_run=true"] {
        let response = put_schedule(app, path, &invalid_schedule).await;
        assert_eq!(response.problem(), (422, "invalid".into()));
        let pointers = response.error_pointers();
        let expected = [
            "/colour",
            "/cron",
            "/enabled",
            "/missed/policy",
            "/notification/class",
            "/notification/expires_at",
            "/notification/intent_at",
            "/notification/send_at",
            "/notification/template",
            "/notification/to/email",
            "/notification/unique",
            "/time_zone",
            "/until",
        ];
        assert_eq!(pointers, expected, "{}", response.text);
    }
}

#[tokio::test]
async fn an_invalid_schedule_is_refused_up_front_and_a_dry_run_stores_nothing() {
    let app = TestApp::new().await;
    assert_every_invalid_field_is_reported(&app).await;
    let response = put_schedule(&app, "bad", &json!({})).await;
    assert_eq!(response.error_pointers(), ["/cron", "/notification", "/time_zone"]);
    for (member, value, pointer) in [
        ("until", json!("2020-01-01T00:00:00Z"), "/until"),
        ("missed", json!({"policy": "catch_up"}), "/missed/most"),
        ("missed", json!({"policy": "catch_up", "most": 101}), "/missed/most"),
        ("missed", json!({"policy": "skip", "most": 1}), "/missed/most"),
        ("cron", json!("0 0 30 2 *"), "/cron"),
        (
            "notification",
            json!({"class": "receipt", "to": {"recipient": "nobody"}, "content": {"text": "T"}}),
            "/notification/to",
        ),
    ] {
        let mut body = every_minute_schedule();
        body[member] = value;
        let response = put_schedule(&app, "bad", &body).await;
        assert_eq!(response.problem(), (422, "invalid".into()), "{body}");
        assert!(response.error_pointers().iter().any(|actual| actual == pointer), "{}", response.text);
    }
    let mut oversized_schedule = every_minute_schedule();
    oversized_schedule["notification"]["content"]["text"] = "x".repeat(32 * 1024).into();
    assert_eq!(put_schedule(&app, "bad", &oversized_schedule).await.error_pointers(), ["/notification"]);
    for name in ["Bad", "a%20b", "-a", &"a".repeat(65)] {
        let response = put_schedule(&app, name, &every_minute_schedule()).await;
        assert_eq!((response.problem().0, response.error_pointers()), (422, vec!["/path/name".to_owned()]), "{name}");
    }
    assert_eq!(
        put_schedule(&app, "bad?dry_run=perhaps", &every_minute_schedule()).await.problem(),
        (400, "bad_parameter".into())
    );

    let dry_run_response = put_schedule(&app, "dry?dry_run=true", &every_minute_schedule()).await;
    assert_eq!(
        (dry_run_response.status.as_u16(), dry_run_response.json()["next_runs"].as_array().unwrap().len()),
        (200, 5),
        "{}",
        dry_run_response.text
    );
    assert_eq!(app.get(SCHEDULES_PATH).await.json(), json!({"data": [], "has_more": false}));
    assert_eq!(schedule_events(&app), []);
}

#[tokio::test]
async fn schedules_are_listed_by_name_and_visible_only_to_their_owner() {
    let app = TestApp::new().await;
    for name in ["b", "a", "c"] {
        save_schedule(&app, name, &every_minute_schedule()).await;
    }
    let names = |page: &Value| -> Vec<String> {
        page["data"].as_array().unwrap().iter().map(|schedule| schedule["name"].as_str().unwrap().to_owned()).collect()
    };
    let page = app.get(&format!("{SCHEDULES_PATH}?limit=2")).await.json();
    assert_eq!((names(&page), &page["next_cursor"]), (vec!["a".to_owned(), "b".to_owned()], &json!("b")));
    let second_page = app.get(&format!("{SCHEDULES_PATH}?limit=2&cursor=b")).await.json();
    assert_eq!((names(&second_page), &second_page["has_more"]), (vec!["c".to_owned()], &json!(false)));
    for invalid_query in ["limit=0", "limit=101", "cursor=%21", "order=desc"] {
        assert_eq!(
            app.get(&format!("{SCHEDULES_PATH}?{invalid_query}")).await.problem(),
            (400, "bad_parameter".into()),
            "{invalid_query}"
        );
    }
    let other_tenant_key = app.create_api_key("other", "live", "main", crate::test_app::ALL_PERMISSIONS).await;
    let staging_key = app.create_api_key("acme", "staging", "main", crate::test_app::ALL_PERMISSIONS).await;
    let read_only_key = app.create_api_key("acme", "live", "main", &[KeyPermission::Read]).await;
    let app = TestApp { api_key: other_tenant_key, ..app };
    assert_eq!(app.get(SCHEDULES_PATH).await.json()["data"], json!([]));
    assert_eq!(app.get(&format!("{SCHEDULES_PATH}/a")).await.problem(), (404, "not_found".into()));
    let app = TestApp { api_key: staging_key, ..app };
    assert_eq!(app.get(&format!("{SCHEDULES_PATH}/a")).await.problem(), (404, "not_found".into()));
    let app = TestApp { api_key: read_only_key, ..app };
    assert_eq!(get_schedule(&app, "a").await["state"], "active");
    assert_eq!(put_schedule(&app, "a", &every_minute_schedule()).await.problem(), (403, "forbidden".into()));
    assert_eq!(schedule_action(&app, "pause", "a").await.problem(), (403, "forbidden".into()));
}

#[tokio::test]
async fn send_at_may_be_a_local_time_in_the_recipients_zone() {
    let app = TestApp::new().await;
    let path = "/v1/recipients/ann";
    let profile = json!({"email": "ann@example.com", "time_zone": "Asia/Kathmandu"});
    assert!(app.request(Method::PUT, path).json(&profile).send().await.status.is_success());
    let day = rfc3339(UnixMs(app.clock.now().0 + 10 * 86_400_000))[..10].to_owned();
    let nine_am_on = |day: &str| json!({"local": format!("{day}T09:00:00")});
    let resolved_send_at = async |key: &str, to: Value, send_at: Value| {
        let mut body = email_request();
        (body["to"], body["send_at"]) = (to, send_at);
        let response = app.send(key, &body).await;
        assert_eq!(response.status, 202, "{}", response.text);
        let id = response.json()["id"].as_str().unwrap().to_owned();
        app.get(&format!("/v1/notifications/{id}")).await.json()["send_at"].as_str().unwrap().to_owned()
    };
    // The time zone is the stored one, the one in the request, or else the fallback.
    assert_eq!(
        resolved_send_at("1", json!({"recipient": "ann"}), nine_am_on(&day)).await,
        format!("{day}T03:15:00.000Z")
    );
    let recipient_with_zone = json!({"recipient": "ann", "time_zone": "Asia/Tokyo"});
    assert_eq!(resolved_send_at("2", recipient_with_zone, nine_am_on(&day)).await, format!("{day}T00:00:00.000Z"));
    let mut send_at_with_fallback = nine_am_on(&day);
    send_at_with_fallback["fallback_zone"] = "Asia/Kolkata".into();
    assert_eq!(
        resolved_send_at("3", json!({"email": "bob@example.com"}), send_at_with_fallback.clone()).await,
        format!("{day}T03:30:00.000Z")
    );
    assert_eq!(
        resolved_send_at("4", json!({"recipient": "ann"}), send_at_with_fallback).await,
        format!("{day}T03:15:00.000Z")
    );
    // The same request is still a duplicate after the recipient's time zone has changed.
    let moved_profile = json!({"email": "ann@example.com", "time_zone": "America/New_York"});
    assert!(app.request(Method::PUT, path).json(&moved_profile).send().await.status.is_success());
    let mut body = email_request();
    (body["to"], body["send_at"]) = (json!({"recipient": "ann"}), nine_am_on(&day));
    assert!(app.send("1", &body).await.is_replayed());
    let too_distant_day = rfc3339(UnixMs(app.clock.now().0 + 92 * 86_400_000))[..10].to_owned();
    for (send_at, pointers) in [
        (nine_am_on(&day), &["/send_at/local"][..]),
        (json!({"local": "tomorrow", "fallback_zone": "UTC"}), &["/send_at/local"]),
        (json!({"local": "2026-02-30T09:00:00", "fallback_zone": "UTC"}), &["/send_at/local"]),
        (json!({"local": "2026-02-20T09:00:00Z", "fallback_zone": "UTC"}), &["/send_at/local"]),
        (json!({"local": format!("{too_distant_day}T09:00:00"), "fallback_zone": "UTC"}), &["/send_at/local"]),
        (json!({"local": format!("{day}T09:00:00"), "fallback_zone": "Here"}), &["/send_at/fallback_zone"]),
        (json!({"time": "09:00"}), &["/send_at/local", "/send_at/time"]),
        (json!(9), &["/send_at"]),
    ] {
        let mut body = email_request();
        body["send_at"] = send_at;
        let response = app.send("5", &body).await;
        assert_eq!(
            (response.problem().0, response.error_pointers()),
            (422, pointers.iter().map(|&pointer| pointer.to_owned()).collect()),
            "{body}"
        );
    }
    assert!(parse(&format!("{day}T00:00:00Z")).is_some());
}
