//! Opt-outs after a change of address or an erasure.

use belfry_core::ports::preferences::{PreferenceStore as _, RecipientRef};
use belfry_store_contract::fixture::acme;
use reqwest::Method;
use serde_json::{Value, json};

use crate::recipient_pages::{ONE_CLICK, visit};
use crate::test_tracker::{Tracker, effective};

#[tokio::test]
async fn an_unsubscribe_follows_the_recipient_until_it_is_lifted_in_any_way() {
    for way in ["page", "resubscribe", "delete"] {
        let tracker = Tracker::new().await;
        let all = tracker.received().await;
        visit(&tracker.app, Method::POST, &tracker.link("north", "mentions").await, Some(ONE_CLICK)).await;
        let id = tracker.app.get("/v1/suppressions").await.json()["data"][0]["id"].take();
        tracker.suppress(json!({"kind": "hard_bounce"})).await;
        tracker.ok("PUT /v1/recipients/ann", json!({"email": "new@example.com"})).await;
        tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
        assert_eq!(tracker.received().await, all[1..]);
        let preferences = tracker.app.get("/v1/preferences/ann?brand=north").await.json();
        assert_eq!(
            ["mentions", "comments"].map(|name| &effective(&preferences, name)["receives"]["email"]),
            [false, true]
        );

        let link = tracker.link("north", "mentions").await;
        let consent = json!({"category": "mentions", "channel": "email"});
        match way {
            "page" => visit(&tracker.app, Method::POST, &link, Some("action=resubscribe")).await,
            "resubscribe" => tracker.ok("POST /v1/preferences/ann/resubscribe?brand=north", consent).await,
            _ => tracker.ok(&format!("DELETE /v1/suppressions/{}", id.as_str().unwrap()), Value::Null).await,
        };
        assert_eq!(tracker.received().await, all, "{way}");
    }
}

#[tokio::test]
async fn an_erasure_keeps_only_opt_outs_and_not_under_the_id() {
    let tracker = Tracker::new().await;
    visit(&tracker.app, Method::POST, &tracker.link("north", "mentions").await, Some(ONE_CLICK)).await;
    let settings =
        json!({"categories": {"comments": {"email": false, "sms": true}}, "frequency": {"comments": "daily"}});
    tracker.ok("PUT /v1/preferences/ann", settings).await;
    for _ in 0..2 {
        while tracker.ok("POST /v1/erasures", json!({"recipient": "ann"})).await.json()["done"] == false {}
    }
    let ann = RecipientRef { owner: acme(), recipient: "ann".into() };
    assert_eq!(tracker.app.store.get_preferences(vec![ann]).await, [Ok(None)]);
    let export = tracker.ok("POST /v1/exports", json!({"recipient": "ann"})).await.json();
    assert_eq!(export["preferences"], json!({"categories": {"comments": {"email": false}}}));
    assert_eq!(export["suppressions"][0]["address"], "…");

    tracker.ok("PUT /v1/recipients/ann", json!({"email": "new@example.com"})).await;
    assert_eq!(tracker.received().await, ["south/mentions"]);
    tracker.ok("PATCH /v1/preferences/ann", json!({"every": {"sms": false}})).await;
    assert_eq!(tracker.received().await, ["south/mentions"]);
    tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
    assert_eq!(tracker.received().await, ["north/comments", "south/mentions", "south/comments"]);
}
