//! What a cancellation or a withdrawal selects, and what it says about the messages and runs that it did not stop.

use belfry_core::ports::clock::Clock as _;
use belfry_request::instant::rfc3339;
use serde_json::{Value, json};

use crate::bulk_cancel::claim_up_to;
use crate::late_repeats::player::Player;

const MAIL: &str = r#"{"name":"mail","send":{"template":"welcome","channels":["email"]}}"#;
const WAIT: &str = r#"{"name":"wait","delay":"1d"}"#;

async fn define(player: &mut Player, name: &str, steps: &[&str]) {
    let steps = steps.join(",");
    player
        .step(&format!(r#"PUT workflows/{name} {{"class":"receipt","keep_messages":false,"steps":[{steps}]}}"#))
        .await;
}

/// Starts with the recipients `ann`, `bob`, `cy` and `dee`.
async fn start() -> Player {
    let mut player = Player::new().await;
    for name in ["ann", "bob", "cy", "dee"] {
        player.step(&format!(r#"PUT recipients/{name} {{"email":"{name}@example.com"}}"#)).await;
    }
    player
}

async fn send(player: &mut Player, mut request: Value) {
    request["class"] = "receipt".into();
    request["to"] = json!({"recipient": "ann"});
    request["template"] = "welcome".into();
    player.step(&format!("POST notifications {request} -> id=/id")).await;
}

/// Returns the verdicts of a redrive's preview that have a count.
async fn preview_verdicts(player: &mut Player) -> Vec<String> {
    player.step("POST redrives {} -> redrive=/id").await;
    player.step("do run redrives").await;
    let redrive = player.request("GET redrives/$redrive").await;
    let counts = redrive["preview"].as_object().unwrap().iter();
    counts.filter(|(_, count)| **count != 0).map(|(verdict, _)| verdict.clone()).collect()
}

#[tokio::test]
async fn a_cancelled_dead_letter_is_reported_and_only_send_again_sends_it() {
    let mut player = start().await;
    send(&mut player, json!({})).await;
    player.step("do fail a delivery").await;
    player.step("GET notifications/$id -> delivery=/deliveries/0/id").await;
    let dry_run = player.request(r#"POST cancellations {"filter":{"class":"receipt"},"dry_run":true}"#).await;
    assert_eq!([&dry_run["ended"], &dry_run["dead_letters"]], [1, 1]);
    assert_eq!(preview_verdicts(&mut player).await, ["safe"]);

    let cancellation = player.request(r#"POST notifications/$id/cancel {"why":"Paid"}"#).await;
    assert_eq!(cancellation["dead_letters"], json!([player.variables["delivery"]]));
    let reason = cancellation["notification"]["deliveries"][0]["reason"].as_str().unwrap();
    assert!(reason.ends_with("Cancelled: Paid. No redrive will send it."), "{reason}");
    // This redrive was previewed before the cancellation.
    player.step("POST redrives/$redrive/start").await;
    player.step("do run redrives").await;
    assert_eq!(player.request("GET redrives/$redrive").await["left"], 1);
    let redrive = player.call(r#"POST deliveries/$delivery/redrive {"after_send":1}"#, "k").await;
    assert!(redrive.problem().0 == 409 && redrive.text.contains("was cancelled"), "{redrive:?}");

    player.step(r#"POST deliveries/$delivery/send-again {"after_send":1}"#).await;
    assert_eq!(player.request("GET notifications/$id").await["state"], "queued");
}

#[tokio::test]
async fn a_dead_letter_counts_as_replaced_only_by_a_newer_message_of_its_workspace() {
    for (first, second, expected) in [
        (json!({"collapse": "a", "version": 1}), json!({"collapse": "a", "version": 2}), "replaced"),
        (json!({"collapse": "a", "version": 2}), json!({"collapse": "a", "version": 1}), "safe"),
        (json!({"collapse": "a", "version": 1}), json!({"collapse": "a", "version": 2, "brand": "b"}), "safe"),
        (json!({"collapse": "a"}), json!({"collapse": "a"}), "replaced"),
        (json!({"collapse": "a"}), json!({"collapse": "a", "brand": "b"}), "safe"),
    ] {
        let mut player = start().await;
        player.step(r#"PUT brands/b {"name":"B","workspace":true}"#).await;
        send(&mut player, first).await;
        player.step("do fail a delivery").await;
        send(&mut player, second.clone()).await;
        assert_eq!(preview_verdicts(&mut player).await, [expected], "{second}");
    }
}

#[tokio::test]
async fn an_endpoints_replay_leaves_out_a_cancelled_message() {
    let mut player = Player::new().await;
    player.step(r#"PUT endpoints/e {"url":"https://hooks.example.com/e"}"#).await;
    let request = json!({"class": "receipt", "channels": ["webhook"], "to": {"webhook": "endpoint:e"},
        "content": {"webhook": {"type": "paid"}}});
    for name in ["cancelled", "wanted"] {
        player.step(&format!("POST notifications {request} -> {name}=/id")).await;
        player.step("do fail a delivery").await;
    }
    player.step("POST notifications/$cancelled/cancel").await;
    player.step("POST endpoints/e/replay {}").await;
    assert_eq!(player.request("GET notifications/$cancelled").await["state"], "failed");
    assert_eq!(player.request("GET notifications/$wanted").await["state"], "queued");
}

#[tokio::test]
async fn a_stop_counts_the_messages_that_it_came_too_late_for() {
    const TRIGGER: &str = r#"POST workflows/w/trigger {"to":{"topics":["t"]},"cancel_key":"k"}"#;
    for (start_request, stop_request) in [
        (TRIGGER, r#"POST workflows/w/cancel {"cancel_key":"k"}"#),
        (TRIGGER, r#"POST withdrawals {"workflow":"w","cancel_key":"k"}"#),
        (TRIGGER, r#"POST withdrawals {"trigger":"$id"}"#),
        (
            r#"POST topics/t/notifications {"class":"receipt","template":"welcome"}"#,
            r#"POST withdrawals {"trigger":"$id"}"#,
        ),
    ] {
        let mut player = start().await;
        define(&mut player, "w", &[MAIL]).await;
        player.step(r#"POST topics/t/subscribers {"add":["ann","bob","cy","dee"]}"#).await;
        player.step(&format!("{start_request} -> id=/id")).await;
        for action in ["do run workflows", "do send a delivery", "do fail a delivery"] {
            player.step(action).await;
        }
        assert_eq!(claim_up_to(&player.app, 1).await.len(), 1);
        let response = player.request(stop_request).await;
        let counts = ["messages_cancelled", "messages_in_flight", "messages_already_sent"].map(|name| &response[name]);
        assert_eq!(counts, [2, 1, 1], "{stop_request}: {response}");
        assert!(claim_up_to(&player.app, 4).await.is_empty(), "{stop_request}");
        assert_eq!(preview_verdicts(&mut player).await, ["cancelled"], "{stop_request}");
    }
}

/// Follows the cursors of a bulk cancellation, and returns the sums of `runs_cancelled` and `runs_remaining`.
async fn cancel_all_pages(player: &Player, mut request: Value) -> [u64; 2] {
    request["why"] = "Bad deploy".into();
    let mut sums = [0, 0];
    loop {
        let mut page = player.request(&format!("POST cancellations {request}")).await;
        for (sum, name) in sums.iter_mut().zip(["runs_cancelled", "runs_remaining"]) {
            *sum += page[name].as_u64().unwrap_or(0);
        }
        if page["next_cursor"].is_null() {
            return sums;
        }
        request["cursor"] = page["next_cursor"].take();
    }
}

async fn count_waiting_runs(player: &Player, recipient: &str) -> usize {
    let runs = player.request(&format!("GET recipients/{recipient}/runs?limit=100")).await;
    runs["data"].as_array().unwrap().iter().filter(|run| run["state"] == "waiting").count()
}

#[tokio::test]
async fn slow_a_bulk_cancellation_ends_the_matching_runs_or_says_how_many_remain() {
    for (filter, expected_waiting) in [
        (json!({"workflow": "a", "accepted_from": "$start"}), [2, 2]),
        (json!({"accepted_from": "$start"}), [1, 1]),
        (json!({"accepted_until": "$start"}), [2, 2]),
        (json!({"group": "late"}), [1, 1]),
        (json!({"reference": "b/late"}), [2, 2]),
        (json!({"recipient": "bob"}), [3, 0]),
        (json!({"recipient": "bob", "workflow": "a", "group": "early"}), [3, 2]),
    ] {
        let mut player = start().await;
        for (workflow, group) in [("a", "early"), ("a", "late"), ("b", "late")] {
            define(&mut player, workflow, &[MAIL, WAIT, &MAIL.replacen("mail", "again", 1)]).await;
            if [workflow, group] == ["a", "late"] {
                player.variables.insert("start".into(), rfc3339(player.app.clock.now()));
            }
            let trigger = json!({"to": {"recipients": ["ann", "bob"]}, "group": group, "reference": format!("{workflow}/{group}")});
            player.step(&format!("POST workflows/{workflow}/trigger {trigger}")).await;
            player.step("do run workflows").await;
        }
        let matching = 6 - expected_waiting.iter().sum::<usize>() as u64;
        assert_eq!(cancel_all_pages(&player, json!({"filter": filter})).await, [0, matching], "{filter}");
        for dry_run in [true, false] {
            let request = json!({"filter": filter, "runs": true, "dry_run": dry_run});
            assert_eq!(cancel_all_pages(&player, request).await, [matching, 0], "{filter}");
            let waiting = [count_waiting_runs(&player, "ann").await, count_waiting_runs(&player, "bob").await];
            assert_eq!(waiting, if dry_run { [3, 3] } else { expected_waiting }, "{filter}");
        }
    }
}

#[tokio::test]
async fn runs_cannot_be_selected_by_what_only_a_message_has() {
    let player = Player::new().await;
    for (name, value) in [("channel", "email"), ("template", "welcome"), ("class", "receipt")] {
        let request = json!({"filter": {"workflow": "w", name: value}, "runs": true, "why": "Bad deploy"});
        let response = player.call(&format!("POST cancellations {request}"), "k").await;
        assert_eq!((response.problem().0, response.error_pointers()), (422, vec![format!("/filter/{name}")]));
    }
}

#[tokio::test]
async fn deleting_a_workflow_counts_its_runs_and_a_cancellation_still_ends_them() {
    // One more than a page of triggers.
    const COUNT: u64 = 65;
    let mut player = start().await;
    define(&mut player, "w", &[WAIT, MAIL]).await;
    for _ in 0..COUNT {
        player.step(r#"POST workflows/w/trigger {"to":{"recipients":["ann"]}}"#).await;
    }
    player.step("do run workflows").await;
    assert_eq!(player.call("DELETE workflows/w", "first").await.header("runs-remaining"), Some("65"));
    let filter = json!({"workflow": "w"});
    assert_eq!(cancel_all_pages(&player, json!({"filter": filter, "runs": false})).await, [0, COUNT]);
    assert_eq!(cancel_all_pages(&player, json!({"filter": filter})).await, [COUNT, 0]);
    assert_eq!(player.call("DELETE workflows/w", "second").await.header("runs-remaining"), Some("0"));
}

#[tokio::test]
async fn a_label_or_a_time_alone_finds_the_runs_of_a_deleted_workflow() {
    for filter in [json!({"group": "g"}), json!({"reference": "r"}), json!({"accepted_from": "$start"})] {
        let mut player = start().await;
        player.variables.insert("start".into(), rfc3339(player.app.clock.now()));
        let trigger = json!({"to": {"recipients": ["ann"]}, "group": "g", "reference": "r"});
        for workflow in ["a", "b", "c"] {
            define(&mut player, workflow, &[MAIL, WAIT, &MAIL.replacen("mail", "again", 1)]).await;
            player.step(&format!("POST workflows/{workflow}/trigger {trigger}")).await;
            player.step("do run workflows").await;
        }
        for workflow in ["a", "c"] {
            let response = player.call(&format!("DELETE workflows/{workflow}"), workflow).await;
            assert_eq!(response.header("runs-remaining"), Some("1"));
        }
        assert_eq!(cancel_all_pages(&player, json!({"filter": filter})).await, [0, 3], "{filter}");
        assert_eq!(cancel_all_pages(&player, json!({"filter": filter, "runs": true})).await, [3, 0], "{filter}");
        assert_eq!(count_waiting_runs(&player, "ann").await, 0, "{filter}");
    }
}
