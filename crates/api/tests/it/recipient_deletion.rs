//! What ends with a recipient, what still goes, and what the next holder of their id inherits.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::UnixMs;
use belfry_service::schedules::worker::run_due_schedules;
use belfry_store_contract::fixture::acme;
use serde_json::{Value, json};

use crate::broadcasts::{CSV, broadcast_action, create_broadcast, start_fan_out, upload, wait_for_state};
use crate::bulk_cancel::claim_up_to;
use crate::late_repeats::player::Player;
use crate::schedule_runs::scheduler_deps;
use crate::test_app::{DAY, TestApp};
use crate::test_tracker::Tracker;

const STORE_ANN: &str = r#"PUT recipients/ann {"email":"ann@example.com"}"#;
const DELETE_ANN: &str = "DELETE recipients/ann";

/// Starts with the workflow `w`, which sends one email at once and another a day later.
async fn start() -> Player {
    let mut player = Player::new().await;
    let mail = |name: &str| json!({"name": name, "send": {"template": "welcome", "channels": ["email"]}});
    let steps = json!([mail("now"), {"name": "wait", "delay": "1d"}, mail("later")]);
    player
        .step(&format!("PUT workflows/w {}", json!({"class": "receipt", "keep_messages": false, "steps": steps})))
        .await;
    player
}

async fn run_states(player: &Player, recipient: &str) -> Vec<Value> {
    let runs = player.request(&format!("GET recipients/{recipient}/runs")).await;
    runs["data"].as_array().unwrap().iter().map(|run| run["state"].clone()).collect()
}

#[tokio::test]
async fn the_step_that_was_due_at_once_goes_and_the_rest_of_the_run_does_not() {
    for has_worker_run in [false, true] {
        let mut player = start().await;
        let to = json!({"recipients": [{"id": "ann", "email": "ann@example.com"}, {"id": "bob", "name": "Bob"}]});
        player.step(&format!("POST workflows/w/trigger {}", json!({"to": to}))).await;
        if has_worker_run {
            player.step("do run workflows").await;
        }
        player.step(DELETE_ANN).await;
        player.step("do run workflows").await;
        assert_eq!(player.call("GET recipients/ann", "k").await.status, 404);
        assert_eq!([run_states(&player, "ann").await, run_states(&player, "bob").await], [["cancelled"], ["waiting"]]);
        player.step("do send a delivery").await;

        player.step(STORE_ANN).await;
        player.app.clock.advance(DAY);
        player.step("do run workflows").await;
        assert!(claim_up_to(&player.app, 1).await.is_empty());
    }
}

#[tokio::test]
async fn no_schedule_brings_a_deleted_recipient_back() {
    let mut player = start().await;
    let ann = json!({"id": "ann", "email": "ann@example.com"});
    player.step(STORE_ANN).await;
    for (name, mut schedule) in [
        ("shared", json!({"workflow": "w", "trigger": {"to": {"recipients": [ann, "bob"]}}})),
        ("own-run", json!({"workflow": "w", "trigger": {"to": {"recipients": [ann]}}})),
        ("own-mail", json!({"notification": {"class": "receipt", "to": {"recipient": "ann"}, "template": "welcome"}})),
    ] {
        schedule["cron"] = "* * * * *".into();
        schedule["time_zone"] = "UTC".into();
        player.step(&format!("PUT schedules/{name} {schedule}")).await;
    }
    player.step(DELETE_ANN).await;
    let schedules = player.request("GET schedules").await;
    assert_eq!(Vec::from_iter(schedules["data"].as_array().unwrap().iter().map(|entry| &entry["name"])), ["shared"]);

    player.app.clock.advance(Duration::from_secs(60));
    run_due_schedules(&scheduler_deps(&player.app)).await.unwrap();
    player.step("do run workflows").await;
    assert_eq!([run_states(&player, "ann").await.len(), run_states(&player, "bob").await.len()], [0, 1]);
    assert_eq!(player.call("GET recipients/ann", "k").await.status, 404);
}

#[tokio::test]
async fn a_schedules_profile_yields_to_a_later_write_whatever_its_sequence() {
    let mut player = start().await;
    player.step(r#"PUT recipients/ann {"email":"first@example.com","sequence":1}"#).await;
    let trigger = json!({"to": {"recipients": [{"id": "ann", "email": "old@example.com", "sequence": 5}]}});
    let schedule = json!({"cron": "* * * * *", "time_zone": "UTC", "workflow": "w", "trigger": trigger});
    player.step(&format!("PUT schedules/s {schedule}")).await;
    player.step(r#"PATCH recipients/ann {"email":"new@example.com"}"#).await;
    player.app.clock.advance(Duration::from_secs(60));
    run_due_schedules(&scheduler_deps(&player.app)).await.unwrap();
    player.step("do run workflows").await;
    assert_eq!(claim_up_to(&player.app, 1).await[0].delivery.address_mask, "n…@example.com");
}

#[tokio::test]
async fn a_reused_id_inherits_only_opt_outs() {
    let mut player = Player::new().await;
    for line in [
        r#"PUT recipients/zoë {"email":"z@example.com"}"#,
        r#"PUT preferences/zoë {"categories":{"marketing":{"email":false,"sms":true}},"quiet_hours":{"start":"22:00","end":"07:00"}}"#,
        r#"POST topics/t/subscribers {"add":["zoë"]}"#,
        "do fill the inbox",
        "DELETE recipients/zoë",
        r#"PUT recipients/zoë {"email":"next@example.com"}"#,
    ] {
        player.step(line).await;
    }
    let export = player.request(r#"POST exports {"recipient":"zoë"}"#).await;
    assert_eq!(export["preferences"], json!({"categories": {"marketing": {"email": false}}}));
    for list in ["GET inbox/zoë", "GET recipients/zoë/topics"] {
        assert_eq!(player.request(list).await["data"], json!([]), "{list}");
    }
}

#[tokio::test]
async fn a_broadcast_skips_only_those_who_were_deleted_after_it_was_created() {
    let app = TestApp::new().await;
    let delete = async |id: &str| {
        app.clock.advance(Duration::from_secs(1));
        assert_eq!(app.request(reqwest::Method::DELETE, &format!("/v1/recipients/{id}")).send().await.status, 204);
    };
    delete("earlier").await;
    let notification = json!({"class": "receipt", "channels": ["inbox"], "content": {"push": {"title": "Sale"}}});
    let path = create_broadcast(&app, "k", &json!({"name": "sale", "notification": notification})).await;
    upload(&app, &path, CSV, "recipient\nearlier\nlater\nkept\n").await;
    delete("later").await;
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    broadcast_action(&app, &path, "start").await;
    let broadcast = wait_for_state(&app, &path, "done").await;
    fan_out.stop();
    tasks.shutdown().await;
    assert_eq!([&broadcast["progress"]["accepted"], &broadcast["progress"]["refused"]], [2, 1], "{broadcast}");
    assert!(broadcast.to_string().contains("was deleted after the broadcast was created"), "{broadcast}");
}

#[tokio::test]
async fn the_note_of_a_deletion_ends_with_an_erasure_or_after_180_days() {
    let tracker = Tracker::new().await;
    let app = &tracker.app;
    let ids = BTreeSet::from(["ann".to_owned(), "bob".to_owned()]);
    let noted =
        async || app.services.directory.recipients.find_deleted_since(&acme(), &ids, UnixMs(0)).await.unwrap().len();
    for id in &ids {
        tracker.ok(&format!("DELETE /v1/recipients/{id}"), Value::Null).await;
    }
    assert_eq!(noted().await, 2);
    while tracker.ok("POST /v1/erasures", json!({"recipient": "ann"})).await.json()["done"] == false {}
    for (days, expected) in [(179, 1), (2, 0)] {
        app.clock.advance(days * DAY);
        // SQLite removes expired documents when it writes another.
        tracker.ok("DELETE /v1/recipients/cy", Value::Null).await;
        assert_eq!(noted().await, expected);
    }
}

async fn erase(player: &Player, subject: Value) -> Value {
    loop {
        let response = player.request(&format!("POST erasures {subject}")).await;
        if response["done"] == true {
            return response;
        }
    }
}

#[tokio::test]
async fn an_erasure_says_when_it_knew_no_address() {
    let mut player = Player::new().await;
    player.step(STORE_ANN).await;
    for (subject, knew_no_address) in [
        (json!({"recipient": "ann"}), false),
        (json!({"recipient": "ann"}), true),
        (json!({"recipient": "ann", "addresses": ["ann@example.com"]}), false),
    ] {
        let response = erase(&player, subject).await;
        assert_eq!(response["knew_no_address"] == true, knew_no_address, "{response}");
        assert_eq!(response["out_of_reach"].to_string().contains("no address was known"), knew_no_address);
    }
}
