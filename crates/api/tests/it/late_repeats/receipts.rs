//! The scope, lifetime and size of receipts.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::ports::api_keys::KeyPermission;

use super::player::Player;
use crate::test_app::DAY;

const SUBSCRIBE: &str = r#"POST topics/a:b/subscribers {"add":["zoë"],"remove":[]}"#;

#[tokio::test]
async fn a_key_is_scoped_by_caller_and_request_and_lasts_as_long_as_a_sends() {
    let mut player = Player::new().await;
    let (first, second) = tokio::join!(player.call(SUBSCRIBE, "k"), player.call(SUBSCRIBE, "k"));
    assert_ne!(first.is_replayed(), second.is_replayed());
    assert_eq!([&first.json()["added"], &second.json()["added"]], [1, 1]);
    for (request, is_repeat) in [
        (r#"POST topics/a%3Ab/subscribers { "remove": [], "add": ["zo\u00eb"] }"#, true),
        (&SUBSCRIBE.replace("zoë", "bob"), false),
        (&SUBSCRIBE.replace("a:b", "c"), false),
        ("DELETE templates/t", false),
        ("DELETE templates/t?purge=true", false),
    ] {
        let response = player.call(request, "k").await;
        assert!(response.status.is_success() && response.is_replayed() == is_repeat, "{request}");
    }
    let bytes = player.documents.last_receipt_bytes.load(Ordering::SeqCst);
    assert!((140..=160).contains(&bytes), "{bytes}");
    for (tenant, environment, namespace, is_repeat) in [
        ("other", "live", "main", false),
        ("acme", "test", "main", false),
        ("acme", "live", "jobs", false),
        ("acme", "live", "main", true),
    ] {
        player.app.api_key = player.app.create_api_key(tenant, environment, namespace, &[KeyPermission::Send]).await;
        assert_eq!(player.call(SUBSCRIBE, "k").await.is_replayed(), is_repeat);
    }
    for (delay, is_repeat) in [(14 * DAY, true), (DAY, false)] {
        player.app.clock.advance(delay);
        assert_eq!(player.call(SUBSCRIBE, "k").await.is_replayed(), is_repeat);
    }
}

#[tokio::test]
async fn a_token_keeps_only_its_latest_keys() {
    let mut player = Player::new().await;
    player.step(r#"POST recipients/zoë/token {"can":["inbox"]} -> token=/token"#).await;
    player.step("use token").await;
    let mark_all = async |key: u8| player.call(r#"POST inbox/zoë/mark-all {"state":"read"}"#, &key.to_string()).await;
    for key in 0..=32 {
        mark_all(key).await;
    }
    assert!(mark_all(1).await.is_replayed());
    assert!(!mark_all(0).await.is_replayed());
}

#[tokio::test]
async fn only_its_creator_sees_a_new_api_key_again() {
    let mut player = Player::new().await;
    let created = player.call("POST keys {}", "k").await.json();
    player.app.clock.advance(DAY);
    assert_eq!(player.call("POST keys {}", "k").await.json(), created);
    player.step("use live").await;
    assert_ne!(player.call("POST keys {}", "k").await.json()["key"], created["key"]);
}

#[tokio::test]
async fn an_interrupted_request_succeeds_when_nothing_has_changed_since() {
    let mut player = Player::new().await;
    player.step(r#"POST pauses {"what":"class","name":"receipt"} -> id=/id"#).await;
    for (loses_answers, status) in [(true, 503), (false, 204)] {
        player.documents.loses_answers.store(loses_answers, Ordering::SeqCst);
        assert_eq!(player.call("DELETE pauses/$id", "k").await.status, status);
    }
}

#[tokio::test]
async fn the_repeat_of_a_suppression_does_not_bring_it_back() {
    const SUPPRESS: &str = r#"POST suppressions {"channel":"email","address":"z@example.com","kind":"unsubscribe"}"#;
    let player = Player::new().await;
    let id = player.call(SUPPRESS, "k").await.json()["id"].take();
    player.request(&format!("DELETE suppressions/{}", id.as_str().unwrap())).await;
    assert_eq!(player.call(SUPPRESS, "k").await.status, 404);
    assert_eq!(player.request("GET suppressions").await["data"], serde_json::json!([]));
}

#[tokio::test]
async fn a_key_that_a_client_generated_lasts_an_hour() {
    let player = Player::new().await;
    for (minutes, is_repeat) in [(0, false), (59, true), (1, false)] {
        player.app.clock.advance(Duration::from_secs(60 * minutes));
        assert_eq!(player.call(SUBSCRIBE, "belfry-retry-1").await.is_replayed(), is_repeat);
    }
}
