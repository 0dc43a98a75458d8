//! Which rows a preference screen has, and what its switches store.

use reqwest::Method;
use serde_json::{Value, json};

use crate::json_variants::stored_inputs;
use crate::recipient_pages::visit;
use crate::test_app::DAY;
use crate::test_tracker::{Tracker, effective, message};

/// Sets one of Ann's general switches with her token. `all` stands for the button of a whole class.
async fn switch(tracker: &Tracker, name: &str, channel: &str, is_on: bool) -> Value {
    let grant = tracker.ok("POST /v1/recipients/ann/token", json!({"can": ["preferences"]})).await.json();
    let body = match channel {
        "all" => json!({"class_enabled": {name: is_on}}),
        _ => json!({"row_only": {name: {channel: is_on}}}),
    };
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

/// Whether Ann gets a marketing category by email, which is created if it is new.
async fn receives(tracker: &Tracker, category: &str) -> bool {
    tracker.ok(&format!("PUT /v1/categories/{category}"), json!({"class": "marketing"})).await;
    tracker.ok("POST /v1/notifications", message("north", category)).await.json()["state"] == "queued"
}

#[tokio::test]
async fn a_later_category_inherits_the_opt_out_of_its_class_and_keeps_it() {
    for (channel, is_on) in [("sms", false), ("email", true)] {
        let tracker = Tracker::new().await;
        switch(&tracker, "marketing", "email", false).await;
        assert!(!receives(&tracker, "later").await);
        switch(&tracker, "marketing", channel, is_on).await;
        assert!(!receives(&tracker, "later").await && receives(&tracker, "mentions").await, "{channel}");
        assert_eq!(receives(&tracker, "latest").await, is_on);
    }
}

#[tokio::test]
async fn a_whole_class_off_and_on_restores_the_stored_settings() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/categories/partners", json!({"class": "marketing", "defaults": {"all": false}})).await;
    for categories in [
        json!({}),
        json!({"comments": {"email": true, "sms": false}, "mentions": {"email": false}}),
        json!({"marketing": {"all": false, "sms": true}, "comments": {"all": true}}),
    ] {
        tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
        tracker.ok("PUT /v1/preferences/ann", json!({"categories": categories})).await;
        for _ in 0..2 {
            let refused = switch(&tracker, "marketing", "all", false).await;
            assert_eq!(effective(&refused, "marketing")["class_enabled"], false);
        }
        assert_eq!(tracker.received().await, [""; 0]);
        for _ in 0..2 {
            let restored = switch(&tracker, "marketing", "all", true).await;
            assert_eq!(restored["categories"], categories);
            assert_eq!(effective(&restored, "partners")["receives"]["email"], false);
        }
    }
}

#[tokio::test]
async fn turning_a_class_back_on_keeps_an_opt_out_that_was_made_meanwhile() {
    let tracker = Tracker::new().await;
    tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"comments": {"email": true}}})).await;
    switch(&tracker, "marketing", "all", false).await;
    tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"comments": {"all": false}}})).await;
    switch(&tracker, "marketing", "all", true).await;
    assert_eq!(tracker.received().await, ["north/mentions", "south/mentions"]);
}

#[tokio::test]
async fn a_page_without_a_recipient_refuses_later_categories_and_keeps_ticked_ones() {
    for (form, mentions_state) in [
        ("class_off=marketing", "suppressed"),
        ("shown=mentions/email&shown=comments/email", "suppressed"),
        ("shown=marketing/email&shown=mentions/email&was_on=mentions/email&on=mentions/email", "queued"),
    ] {
        let tracker = Tracker::new().await;
        let send = async |category| {
            let mut request = message("north", category);
            request["to"] = json!({"email": "cy@example.com", "locale": "en"});
            tracker.ok("POST /v1/notifications", request).await
        };
        let inputs = stored_inputs(&tracker.app, &send("mentions").await).await;
        let path = format!("/u/{}/preferences", inputs["links"]["tokens"]["to"].as_str().unwrap());
        assert!(visit(&tracker.app, Method::POST, &path, Some(form)).await.text.contains("Saved."), "{form}");
        tracker.ok("PUT /v1/categories/later", json!({"class": "marketing"})).await;
        assert_eq!(send("later").await.json()["state"], "suppressed", "{form}");
        assert_eq!(send("mentions").await.json()["state"], mentions_state, "{form}");
    }
}

#[tokio::test]
async fn turning_a_class_off_everywhere_suspends_the_opt_ins_in_workspaces() {
    for opt_in in [json!({"categories": {"comments": {"email": true}}}), json!({"every": {"email": true}})] {
        let tracker = Tracker::new().await;
        tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"comments": {"email": false}}})).await;
        tracker.ok("PATCH /v1/preferences/ann?brand=north", opt_in).await;
        let before = tracker.received().await;
        assert_eq!(before.len(), 3);
        for _ in 0..2 {
            switch(&tracker, "marketing", "all", false).await;
        }
        assert_eq!(tracker.received().await, [""; 0]);
        switch(&tracker, "marketing", "all", true).await;
        assert_eq!(tracker.received().await, before);
    }
}
