//! Times from a trigger's data, and throttles that let a run go on.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::policy::Route;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_domain::delivery::StateName::{Cancelled, Queued};
use belfry_domain::quiet_hours::QuietHours;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::instant::rfc3339;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::scenario::{Scenario, play};
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use belfry_workflows::{WORK_LEASE, step_warnings};
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, WORKFLOW, owner, send};
use crate::waits::{paid, stored};

const STARTS_AT: &str = "{{ data.starts_at }}";

pub fn before(name: &str, duration: &str) -> Value {
    json!({"name": name, "delay": {"until": STARTS_AT, "before": duration, "if_past": "skip"}})
}

pub fn reminder(name: &str) -> Value {
    json!({"name": name, "send": {"channels": ["email"], "template": "welcome", "expires_at": STARTS_AT}})
}

pub fn booking(starts_at: UnixMs) -> Value {
    json!({"to": {"recipients": ["ann"]}, "data": {"starts_at": rfc3339(starts_at)}, "cancel_key": "all"})
}

#[tokio::test(start_paused = true)]
async fn a_booking_gets_only_the_reminders_whose_time_is_ahead() {
    let mut at_once = reminder("soon");
    at_once["if"] = "steps.hour.past".into();
    let steps = [before("day", "1d"), reminder("tomorrow"), before("hour", "1h"), reminder("today"), at_once];
    for (minutes_ahead, expected) in [
        (1_500, ["accepted", "accepted", "skipped"]),
        (120, ["skipped", "accepted", "skipped"]),
        (30, ["skipped", "skipped", "accepted"]),
        (-1_440, ["skipped", "skipped", "skipped"]),
    ] {
        let harness = Harness::new(&steps).await;
        let starts_at = UnixMs(harness.clock.now().0 + minutes_ahead * 60_000);
        let id = harness.start("k", &booking(starts_at)).await;
        harness.advance_time(60 * MINUTE).await;
        harness.advance_time(23 * 60 * MINUTE).await;
        let outcomes = harness.outcomes(id).await;
        assert_eq!([outcomes[1], outcomes[3], outcomes[4]], expected, "{minutes_ahead}");
        if minutes_ahead < 0 {
            assert_eq!(harness.sentence(id, 1).await, "tomorrow skipped: its time had already passed");
            assert_eq!(harness.sentence(id, 4).await, "soon not sent: its `expires_at` had passed");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_expires_at_its_time_and_a_repeated_step_still_finds_it() {
    let harness = Harness::new(&[reminder("mail")]).await;
    let starts_at = harness.clock.now().plus(WORK_LEASE / 2);
    let id = harness.trigger("k", &booking(starts_at)).await;
    harness.fail_commit(3, false);
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "running");
    harness.advance_time(WORK_LEASE).await;
    assert_eq!(harness.outcomes(id).await, ["accepted"]);
    let record = harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap();
    assert_eq!(record.deliveries[0].expires_at, starts_at);
}

#[tokio::test(start_paused = true)]
async fn a_wait_ends_at_the_earlier_of_its_time_and_its_timeout() {
    for (timeout, minutes) in [(None, 30), (Some("1h"), 30), (Some("10m"), 10)] {
        let mut wait = json!({"name": "pay", "wait_for": {"event": "paid", "until": STARTS_AT}});
        timeout.inspect(|timeout| wait["wait_for"]["timeout"] = json!(timeout));
        let harness = Harness::new(&[wait, send("mail", "email", "welcome")]).await;
        let id = harness.start("k", &booking(harness.clock.now().plus(30 * MINUTE))).await;
        harness.advance_time((minutes - 1) * MINUTE).await;
        assert_eq!(harness.outcomes(id).await[0], "waiting");
        harness.advance_time(MINUTE).await;
        assert_eq!(harness.outcomes(id).await[0], "timed_out");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_event_extends_a_wait_with_a_fixed_time() {
    let wait = json!({"name": "pay", "wait_for": {"event": "paid", "until": STARTS_AT}});
    let harness = Harness::new(&[wait, send("mail", "email", "welcome")]).await;
    harness.keep_facts();
    let id = harness.start("k", &booking(harness.clock.now().plus(MINUTE))).await;
    harness.fail_commit(1, false);
    assert!(harness.event("1", &paid(1)).await.is_err());
    harness.advance_time(5 * MINUTE).await;
    assert_eq!(harness.event("1", &paid(1)).await, stored(1, false));
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(harness.outcomes(id).await[0], "matched");
}

#[tokio::test(start_paused = true)]
async fn the_first_message_goes_at_once_and_the_rest_are_batched() {
    let harness = Harness::new(&[
        json!({"name": "first", "throttle": {"window": "5m", "on_limit": "continue"}}),
        json!({"name": "rest", "if": "steps.first.throttled", "batch": {"window": "5m"}}),
        send("mail", "email", "welcome"),
    ])
    .await;
    for (title, minutes_to_next) in [("a", 1), ("b", 1), ("c", 10), ("d", 0)] {
        harness.start(title, &json!({"to": {"recipients": ["ann"]}, "data": {"title": title}})).await;
        harness.advance_time(minutes_to_next * MINUTE).await;
    }
    assert_eq!(harness.batch_titles().await, [vec!["a"], vec!["b", "c"], vec!["d"]]);
}

#[tokio::test(start_paused = true)]
async fn a_message_that_the_throttle_would_pass_joins_the_open_batch_instead_of_overtaking_it() {
    // A batch that lasts longer than the throttle's window is a summary, and does not hold later messages.
    for (window, expected) in
        [("10m", json!([["1"], ["2", "3", "4"], ["5"]])), ("1h", json!([["1"], ["4"], ["2", "3", "5"]]))]
    {
        let steps = [
            json!({"name": "first", "throttle": {"window": "10m", "key": "{{ data.chat }}", "on_limit": "continue"}}),
            json!({"name": "rest", "if": "steps.first.throttled", "batch": {"window": window, "key": "{{ data.chat }}"}}),
            send("mail", "email", "welcome"),
        ];
        let harness = Harness::new(&steps).await;
        let mut events = Vec::new();
        for (title, minutes_to_next) in [("1", 5), ("2", 1), ("3", 6), ("4", 4), ("5", 60)] {
            let body = json!({"to": {"recipients": ["ann"]}, "data": {"title": title, "chat": 7}});
            harness.start(title, &body).await;
            events.push(json!({"at": rfc3339(harness.clock.now()), "trigger": body}));
            harness.advance_time(minutes_to_next * MINUTE).await;
        }
        assert_eq!(json!(harness.batch_titles().await), expected, "{window}");

        let workflow = parse_workflow("w", &json!({"class": "c", "steps": steps})).unwrap();
        let report = play(&workflow, &Scenario::parse(&json!({"events": events})).unwrap()).unwrap();
        let titles =
            |items: &Value| Vec::from_iter(items.as_array().unwrap().iter().map(|item| item["data"]["title"].clone()));
        let played = Vec::from_iter(report.messages.iter().map(|message| titles(&message.data["items"])));
        assert_eq!(json!(played), expected, "{window}");
    }
}

#[tokio::test(start_paused = true)]
async fn data_without_a_valid_time_is_refused() {
    let harness = Harness::new(&[reminder("mail")]).await;
    let body = json!({"to": {"recipients": ["ann"]}, "data": {"starts_at": "soon"}});
    let TriggerOutcome::Refused(problems) = harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &body).await else {
        panic!("the trigger was accepted");
    };
    assert!(problems[0].detail.starts_with("step `mail`: `send.expires_at`: expected a time"), "{problems:?}");
}

fn cancellations() -> [Value; 2] {
    [json!({"cancel_key": "all"}), json!({"cancel_key": "all", "recipients": ["ann"]})]
}

#[tokio::test(start_paused = true)]
async fn a_cancellation_stops_the_unsent_message_of_a_reminder_and_no_other() {
    for cancellation in cancellations() {
        let plain = send("mail", "email", "welcome");
        for (step, replaces, expected) in
            [(reminder("mail"), false, Cancelled), (plain.clone(), true, Cancelled), (plain, false, Queued)]
        {
            let harness = Harness::new(&[step]).await;
            let mut body = booking(harness.clock.now().plus(60 * MINUTE));
            body["replace"] = replaces.into();
            harness.start("k", &body).await;
            harness.cancel(&json!({"cancel_key": "all", "recipients": ["bob"]})).await;
            assert_eq!(harness.delivery_states().await, [Queued]);
            assert_eq!(harness.cancel(&cancellation).await.messages_cancelled, u64::from(expected == Cancelled));
            assert_eq!(harness.delivery_states().await, [expected], "{cancellation}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cancellation_stops_a_reminder_that_a_worker_has_accepted_and_not_recorded() {
    for cancellation in cancellations() {
        let harness = Harness::new(&[before("hour", "1h"), reminder("mail")]).await;
        harness.start("k", &booking(harness.clock.now().plus(70 * MINUTE))).await;
        let worker = Box::pin(harness.advance_time(10 * MINUTE));
        let cancel = Box::pin(harness.cancel(&cancellation));
        harness.records.stall_before_commit.interrupt(worker, 1, cancel).await.unwrap();
        harness.advance_time(WORK_LEASE).await;
        assert_eq!(harness.delivery_states().await, [Cancelled], "{cancellation}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_misspelt_app_and_an_expiry_under_a_classs_quiet_hours_get_a_warning() {
    let push = |name, app| json!({"name": name, "send": {"channels": ["push"], "template": "welcome", "app": app}});
    let harness =
        Harness::new(&[push("typo", "com.shop.curier"), push("right", "com.shop.courier"), reminder("mail")]).await;
    harness.policy.send_modify(|policy| {
        let policy = Arc::make_mut(policy);
        let route = Route { app: Some("com.shop.courier".into()), ..Route::unrestricted("ios") };
        policy.routes.insert(ChannelKind::Apns, vec![route]);
        policy.routes.insert(ChannelKind::Email, vec![Route::unrestricted("mail")]);
        policy.rules.entry("transactional".into()).or_default().quiet_hours =
            QuietHours::new("22:00", "07:00", "UTC").ok();
    });
    let current = harness.service.definitions.get(&owner(), WORKFLOW).await.unwrap().unwrap();
    let catalog = harness.services.directory.catalog(&owner()).await.unwrap();
    let warnings = step_warnings(&harness.service.fetches, &owner(), &catalog, &current.workflow).await.unwrap();
    let pointers = Vec::from_iter(warnings.iter().map(|warning| warning.pointer.as_str()));
    assert_eq!(pointers, ["/steps/0/send/app", "/steps/2/send/expires_at"]);
    assert!(warnings[0].detail.ends_with("did you mean `com.shop.courier`?"), "{warnings:?}");
    let id = harness.start("k", &booking(harness.clock.now().plus(MINUTE))).await;
    assert!(harness.sentence(id, 0).await.contains("no device of the app `com.shop.curier`"));
}

#[tokio::test(start_paused = true)]
async fn a_scenario_notes_an_if_past_that_skips_only_a_delay() {
    let nine = json!({"name": "nine", "delay": {"local_time": "09:00"}});
    let harness = Harness::new(&[before("wait", "3d"), nine, reminder("mail")]).await;
    let current = harness.service.definitions.get(&owner(), WORKFLOW).await.unwrap().unwrap();
    let report = play(&current.workflow, &Scenario::parse(&json!({"events": []})).unwrap()).unwrap();
    let [mistake, warning] = &report.notes[..] else { panic!("{:?}", report.notes) };
    assert!(mistake.contains("which is another delay") && warning.contains("is in UTC"), "{:?}", report.notes);
}

#[tokio::test(start_paused = true)]
async fn a_reminder_without_an_expiry_gets_a_warning() {
    let steps = [
        before("day", "1d"),
        reminder("tomorrow"),
        before("hour", "1h"),
        send("today", "email", "welcome"),
        json!({"name": "end", "delay": {"until": STARTS_AT, "after": "1h"}}),
        send("thanks", "email", "welcome"),
        json!({"name": "week", "delay": {"until": STARTS_AT, "after": "7d", "if_past": "skip"}}),
        send("survey", "email", "welcome"),
    ];
    let harness = Harness::new(&steps).await;
    let current = harness.service.definitions.get(&owner(), WORKFLOW).await.unwrap().unwrap();
    let catalog = harness.services.directory.catalog(&owner()).await.unwrap();
    let warnings = step_warnings(&harness.service.fetches, &owner(), &catalog, &current.workflow).await.unwrap();
    assert_eq!(Vec::from_iter(warnings.iter().map(|warning| warning.pointer.as_str())), ["/steps/3/send/expires_at"]);
    assert!(warnings[0].detail.contains("after an outage"), "{warnings:?}");
}

#[test]
fn an_invalid_field_is_named() {
    let step = |field: &str, value: Value| json!({"steps": [{"name": "s", field: value}, reminder("mail")]});
    let in_arm = json!({"name": "b", "branch": [{"steps": [before("s", "1h")]}]});
    let wait = json!({"name": "w", "wait_for": {"event": "paid", "timeout": "1h"}});
    for (mut definition, pointer) in [
        (step("delay", json!({"duration": "1h", "if_past": "skip"})), "/steps/0/delay/if_past"),
        (step("delay", json!({"until": STARTS_AT, "if_past": "stop"})), "/steps/0/delay/if_past"),
        (json!({"steps": [reminder("mail"), before("s", "1h")]}), "/steps/1/delay/if_past"),
        (json!({"steps": [in_arm, reminder("mail")]}), "/steps/0/branch/0/steps/0/delay/if_past"),
        (step("delay", json!({"until": STARTS_AT, "before": "2h", "local_time": "09:00"})), "/steps/0/delay/before"),
        (step("delay", json!({"until": STARTS_AT, "local_time": "9 am"})), "/steps/0/delay/local_time"),
        (json!({"keep_messages": "no", "steps": [reminder("mail")]}), "/keep_messages"),
        (step("send", json!({"template": "t", "expires_at": "1h"})), "/steps/0/send/expires_at"),
        (step("wait_for", json!({"event": "paid"})), "/steps/0/wait_for"),
        (step("wait_for", json!({"event": "paid", "until": "{{ dta.at }}"})), "/steps/0/wait_for/until"),
        (step("throttle", json!({"window": "1h", "on_limit": "batch"})), "/steps/0/throttle/on_limit"),
        (step("stop_if", json!("steps.mail.past")), "/steps/0/stop_if"),
        (json!({"exit_on": ["has space"], "steps": [reminder("mail")]}), "/exit_on"),
        (json!({"exit_on": ["paid"], "steps": [wait, reminder("mail")]}), "/exit_on"),
    ] {
        definition["class"] = "transactional".into();
        assert_eq!(parse_workflow("w", &definition).unwrap_err()[0].pointer, pointer);
    }
}
