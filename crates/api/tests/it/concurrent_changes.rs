//! Two callers who change the same thing do not overwrite each other.

use reqwest::Method;
use serde_json::json;

use crate::late_repeats::player::Player;

#[tokio::test]
async fn a_conditional_write_is_refused_after_another_change_and_can_be_retried() {
    let app = Player::new().await.app;
    for (path, body) in [
        ("/v1/brands/b", r#"{"name":"TEXT"}"#),
        ("/v1/categories/c", r#"{"class":"marketing","titles":{"en":"TEXT"}}"#),
        ("/v1/topics/t", r#"{"title":"TEXT"}"#),
    ] {
        let put = async |header: &str, value: &str, text: &str| {
            app.request(Method::PUT, path).header(header, value).body(body.replace("TEXT", text)).send().await.status
        };
        assert!(put("if-none-match", "*", "First").await.is_success());
        assert_eq!(put("if-none-match", "*", "Lost").await, 412, "{path}");
        let read = app.get(path).await;
        for (text, status) in [("Second", 200), ("Second", 200), ("Lost", 412)] {
            assert_eq!(put("if-match", read.header("etag").unwrap(), text).await, status, "{path}");
        }
        assert!(app.get(path).await.text.contains("Second"));
    }
}

#[tokio::test]
async fn unset_removes_only_the_named_switches() {
    let mut player = Player::new().await;
    let switches = json!({"all": false, "push": false, "sms": false});
    player
        .step(&format!("PUT preferences/zoë {}", json!({"every": switches, "categories": {"marketing": switches}})))
        .await;
    let unset = json!({"unset": [
        {"channel": "push"},
        {"channel": "all"},
        {"category": "marketing", "channel": "push"},
        {"category": "marketing", "channel": "sms"},
    ]});
    let stored = player.call(&format!("PATCH preferences/zoë {unset}"), "k").await.json();
    assert_eq!(stored["every"], json!({"sms": false}));
    assert_eq!(stored["categories"], json!({"marketing": {"all": false}}));
}

#[tokio::test]
async fn only_one_action_of_a_message_is_completed() {
    let mut player = Player::new().await;
    player.step("do fill the inbox").await;
    player.step("GET inbox/zoë -> id=/data/0/id").await;
    let complete = async |action: &str, completed: bool| {
        let body = json!({"id": "$id", "action": action, "completed": completed});
        player.call(&format!("POST inbox/zoë/complete {body}"), "").await.status.as_u16()
    };
    let [winner, loser] = match tokio::join!(complete("approve", true), complete("decline", true)) {
        (200, 409) => ["approve", "decline"],
        (409, 200) => ["decline", "approve"],
        statuses => panic!("{statuses:?}"),
    };
    assert_eq!(player.app.get("/v1/inbox/zoë").await.json()["data"][0]["completed_actions"], json!([winner]));
    assert_eq!([complete(winner, true).await, complete(winner, false).await, complete(loser, true).await], [200; 3]);
}
