//! Opt-outs after a change of address or an erasure.

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::preferences::{PreferenceStore as _, RecipientRef};
use belfry_request::instant::rfc3339;
use belfry_store_contract::fixture::acme;
use reqwest::Method;
use serde_json::{Value, json};

use crate::recipient_pages::{ONE_CLICK, visit};
use crate::test_app::DAY;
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

#[tokio::test]
async fn the_unsubscribe_of_an_address_follows_its_recipient_until_it_expires() {
    let new_address = json!({"email": "new@example.com"});
    for (route, body) in [
        ("PUT /v1/recipients/ann", new_address.clone()),
        ("PATCH /v1/recipients/ann", json!({"email": null})),
        ("POST /v1/recipients", json!({"recipients": [{"id": "ann", "email": "other@example.com"}]})),
        ("DELETE /v1/recipients/ann", Value::Null),
    ] {
        let tracker = Tracker::new().await;
        let until = rfc3339(tracker.app.clock.now().plus(DAY));
        tracker.suppress(json!({"kind": "unsubscribe", "category": "mentions", "until": until})).await;
        tracker.suppress(json!({"kind": "hard_bounce"})).await;
        tracker.ok(route, body).await;
        tracker.ok("PATCH /v1/recipients/ann", new_address.clone()).await;
        assert_eq!(tracker.received().await, ["north/comments", "south/comments"], "{route}");
        tracker.app.clock.advance(DAY);
        assert_eq!(tracker.received().await.len(), 4, "{route}");
    }
}

#[tokio::test]
async fn only_the_latest_16_addresses_with_an_unsubscribe_follow_a_recipient() {
    let tracker = Tracker::new().await;
    tracker.suppress(json!({"kind": "unsubscribe", "category": "mentions"})).await;
    for index in 0..18 {
        let address = format!("ann{index}@example.com");
        tracker.ok("PUT /v1/recipients/ann", json!({"email": address})).await;
        assert_eq!(tracker.received().await.contains(&"north/mentions"), index == 17, "{index}");
        let kind = if index == 0 { "complaint" } else { "unsubscribe" };
        let entry = json!({"channel": "email", "address": address, "kind": kind, "category": "comments"});
        tracker.ok("POST /v1/suppressions", entry).await;
    }
}
