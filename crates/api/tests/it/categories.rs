//! Categories over HTTP, and the requests that name one.

use belfry_core::brand::Brand;
use belfry_core::brand::store::BrandStore;
use belfry_core::category::{Categories, Category};
use belfry_core::crypto::vault::Vault;
use belfry_core::document_cache::DocumentCache;
use belfry_store_contract::fixture::acme;
use reqwest::Method;
use serde_json::{Value, json};

use crate::recipient_pages::{ONE_CLICK, visit};
use crate::test_tracker::{Tracker, effective, message};

#[tokio::test]
async fn categories_are_listed_translated_audited_and_validated() {
    let tracker = Tracker::new().await;
    let list = tracker.app.get("/v1/categories").await.json();
    assert_eq!(list["data"][0]["frequencies"], json!(["instant", "daily"]));
    assert_eq!(list["data"][1], tracker.app.get("/v1/categories/mentions").await.json());
    let request = tracker.app.request(Method::GET, "/v1/preferences/ann").header("accept-language", "de-AT");
    assert_eq!(effective(&request.send().await.json(), "mentions")["title"], "Erwähnungen");
    assert!(tracker.app.audit_entries().await.iter().any(|entry| entry.contains("PUT /v1/categories/mentions")));
    for (name, body, pointer) in [
        ("marketing", json!({"class": "marketing"}), "/path/name"),
        ("a%20b", json!({"class": "marketing"}), "/path/name"),
        ("mentions", json!({"class": "receipt"}), "/class"),
        ("new", json!({"class": "unknown"}), "/class"),
        ("new", json!({"class": "code", "defaults": {"sms": false}}), "/defaults"),
        ("new", json!({"class": "marketing", "titles": {"English!": "New"}}), "/titles/English!"),
        ("new", json!({"class": "marketing", "frequencies": ["daily", "daily"]}), "/frequencies"),
    ] {
        tracker.assert_invalid(&format!("PUT /v1/categories/{name}"), body, pointer).await;
    }
    assert_eq!(tracker.app.get("/v1/categories").await.json(), list);
}

#[tokio::test]
async fn a_category_implies_its_class_and_can_be_searched_for() {
    let tracker = Tracker::new().await;
    tracker.received().await;
    tracker.ok("POST /v1/notifications", message("north", "marketing")).await;
    for (query, count) in
        [("class=marketing", 5), ("category=marketing", 1), ("brand=south", 2), ("brand=south&category=mentions", 1)]
    {
        let page = tracker.app.get(&format!("/v1/notifications?{query}")).await.json();
        assert_eq!(page["data"].as_array().unwrap().len(), count, "{query}");
    }
    tracker.assert_invalid("POST /v1/notifications", message("north", "unknown"), "/category").await;
    let mut contradiction = message("north", "mentions");
    contradiction["class"] = json!("code");
    tracker.assert_invalid("POST /v1/notifications", contradiction, "/class").await;
}

#[tokio::test]
async fn deleting_a_category_keeps_its_duplicates_class_and_opt_outs() {
    let tracker = Tracker::new().await;
    let plain = message("north", "mentions");
    let mut with_business_key = plain.clone();
    with_business_key["unique"] = json!("comment-1");
    tracker.app.send("a", &plain).await;
    tracker.app.send("b", &with_business_key).await;
    tracker.ok("PUT /v1/preferences/ann", json!({"categories": {"mentions": {"all": false}}})).await;
    tracker.ok("DELETE /v1/categories/mentions", Value::Null).await;

    assert_eq!(tracker.app.get("/v1/categories/mentions").await.status, 404);
    assert!(tracker.app.send("a", &plain).await.is_replayed());
    assert!(tracker.app.send("c", &with_business_key).await.is_replayed());
    tracker.assert_invalid("POST /v1/notifications", plain, "/category").await;
    tracker.assert_invalid("PUT /v1/categories/mentions", json!({"class": "code"}), "/class").await;
    tracker.ok("PUT /v1/categories/mentions", json!({"class": "marketing"})).await;
    assert_eq!(tracker.received().await, ["north/comments", "south/comments"]);
}

#[tokio::test]
async fn a_class_added_under_a_categorys_name_does_not_take_it_over() {
    let tracker = Tracker::new().await;
    let category = Category { name: "code".into(), class: "marketing".into(), ..Category::default() };
    tracker.app.services.directory.categories.put(&acme(), &category).await.unwrap();
    tracker.ok("PUT /v1/preferences/ann", json!({"categories": {"code": {"all": false}}})).await;
    let mut request = message("north", "code");
    let response = tracker.app.send("a", &request).await.json();
    assert_eq!([&response["class"], &response["state"]], ["marketing", "suppressed"]);
    request["class"] = json!("code");
    let response = tracker.app.send("b", &request).await.json();
    assert_eq!([&response["class"], &response["state"]], ["code", "queued"]);
}

#[tokio::test]
async fn unreadable_categories_make_only_their_own_requests_wait() {
    let tracker = Tracker::new().await;
    let app = &tracker.app;
    let other_key = Vault::new(app.store.clone(), app.clock.clone(), "", &[8; 32]);
    let other_node = DocumentCache::<Categories>::new("categories", 1, other_key, app.clock.clone());
    other_node.replace(&acme(), "all", |stored| *stored = Some(Categories::default())).await.unwrap();
    assert_eq!(
        tracker.call_as(&app.api_key, "PUT /v1/categories/news", json!({"class": "marketing"})).await.status,
        500
    );
    assert_eq!(other_node.read(&acme(), "all").await.unwrap(), Some(Categories::default()));
    for has_category in [false, true] {
        assert_eq!(
            app.services.directory.defaults.load_for_sending(&acme(), None, has_category).await.is_err(),
            has_category
        );
    }
    let mut request = message("north", "mentions");
    assert_eq!(app.send("a", &request).await.problem(), (503, "store_unavailable".into()));
    let schedule = json!({"cron": "@daily", "time_zone": "UTC", "notification": request});
    assert_eq!(tracker.call_as(&app.api_key, "PUT /v1/schedules/daily", schedule).await.status, 503);
    request["category"] = Value::Null;
    request["class"] = json!("marketing");
    assert_eq!(app.send("b", &request).await.status, 202);
    tracker.ok("PUT /v1/preferences/ann", json!({"categories": {"marketing": {"all": false}}})).await;
}

#[tokio::test]
async fn an_unreadable_workspace_stops_sending_but_not_unsubscribing() {
    let tracker = Tracker::new().await;
    let app = &tracker.app;
    let link = tracker.link("north", "mentions").await;
    let other_key = Vault::new(app.store.clone(), app.clock.clone(), "", &[8; 32]);
    let north = Brand { id: "north".into(), workspace: true, ..Brand::default() };
    BrandStore::new(other_key, app.clock.clone()).put(&acme(), &north).await.unwrap();
    app.services.directory.brands.invalidate(&acme()).await.unwrap();
    let error = app.services.directory.defaults.load_for_sending(&acme(), Some("north"), false).await.unwrap_err();
    assert!(error.missing_key().is_some());
    assert!(app.get("/v1/preferences/ann?brand=north").await.text.contains("runbook `encryption_key_missing`"));
    assert_eq!(visit(app, Method::POST, &link, Some(ONE_CLICK)).await.status, 200);
}
