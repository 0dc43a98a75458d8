//! Which rows a preference screen has, and what its switches store.

use serde_json::{Value, json};

use crate::test_app::DAY;
use crate::test_tracker::{Tracker, effective, message};

/// Sets one of Ann's general switches with her token.
async fn switch(tracker: &Tracker, name: &str, channel: &str, is_on: bool) -> Value {
    let grant = tracker.ok("POST /v1/recipients/ann/token", json!({"can": ["preferences"]})).await.json();
    let body = json!({"categories": {name: {channel: is_on}}});
    let response = tracker.call_as(grant["token"].as_str().unwrap(), "PATCH /v1/preferences/ann", body).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

#[tokio::test]
async fn switching_off_and_on_restores_the_stored_settings() {
    let tracker = Tracker::new().await;
    let categories = json!({"transactional": {"apns": false}, "comments": {"email": true}});
    tracker.ok("PUT /v1/preferences/ann", json!({"categories": categories})).await;
    for (name, channel) in
        [("transactional", "push"), ("comments", "email"), ("mentions", "email"), ("marketing", "email")]
    {
        assert_ne!(switch(&tracker, name, channel, false).await["categories"], categories, "{name}");
        assert_eq!(switch(&tracker, name, channel, true).await["categories"], categories, "{name}");
    }
}

#[tokio::test]
async fn a_class_switch_covers_no_category_until_the_application_sets_it() {
    let tracker = Tracker::new().await;
    let off = json!({"categories": {"marketing": {"email": false}}});
    assert_eq!(switch(&tracker, "marketing", "email", false).await["categories"], off["categories"]);
    let written_back = tracker.ok("PUT /v1/preferences/ann", off.clone()).await.json();
    assert_eq!(effective(&written_back, "marketing")["receives"]["email"], false);
    assert_eq!(tracker.received().await.len(), 4);

    tracker.ok("PATCH /v1/preferences/ann", off.clone()).await;
    assert_eq!(effective(&switch(&tracker, "marketing", "email", true).await, "marketing")["receives"]["email"], true);
    assert_eq!(tracker.received().await, [""; 0]);
    let overwritten = tracker.ok("PATCH /v1/preferences/ann", off).await.json();
    assert_eq!(effective(&overwritten, "marketing")["receives"]["email"], false);
}

#[tokio::test]
async fn the_first_category_of_a_class_inherits_its_opt_out() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/preferences/ann", json!({"categories": {"receipt": {"email": true}}})).await;
    switch(&tracker, "receipt", "email", false).await;
    tracker.ok("PUT /v1/categories/invoices", json!({"class": "receipt"})).await;
    let preferences = tracker.app.get("/v1/preferences/ann").await.json();
    assert_eq!(effective(&preferences, "invoices")["receives"]["email"], false);
}

#[tokio::test]
async fn a_class_is_in_use_for_400_days_after_its_last_message() {
    let tracker = Tracker::new().await;
    for (days, category, is_in_use) in [
        (0, "mentions", false),
        (0, "marketing", true),
        (2, "marketing", true),
        (399, "mentions", true),
        (1, "mentions", false),
    ] {
        tracker.app.clock.advance(days * DAY);
        tracker.ok("POST /v1/notifications", message("north", category)).await;
        let preferences = tracker.app.get("/v1/preferences/ann").await.json();
        assert_eq!(effective(&preferences, "marketing")["in_use"], is_in_use, "{days} {category}");
        assert_eq!(effective(&preferences, "comments")["in_use"], true);
    }
}
