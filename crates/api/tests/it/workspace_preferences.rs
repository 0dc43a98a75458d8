//! Preferences and unsubscribes per workspace and category, through the API and the dashboard.

use belfry_admin::users::Role;
use belfry_core::ports::suppressions::MAX_ENTRIES_PER_ADDRESS;
use belfry_directory::preferences::{MAX_WORKSPACE_BYTES, PreferenceScope};
use belfry_domain::ChannelKind;
use belfry_domain::preferences::Preferences;
use belfry_store_contract::fixture::acme;
use serde_json::{Value, json};

use crate::test_tracker::{Tracker, effective, message};

const RESUBSCRIBE: &str = "POST /v1/preferences/ann/resubscribe";

fn email(category: &str, is_on: bool) -> Value {
    json!({"categories": {category: {"email": is_on}}})
}

fn consent(category: &str) -> Value {
    json!({"category": category, "channel": "email"})
}

fn general_scope() -> PreferenceScope {
    PreferenceScope {
        owner: acme(),
        recipient: Some("ann".into()),
        workspace: None,
        reused_id: None,
        plain_brand: None,
        address: None,
    }
}

#[tokio::test]
async fn the_reason_names_the_rule_that_decided() {
    let tracker = Tracker::new().await;
    let off = json!({"email": false});
    for (route, body, rule) in [
        ("categories/mentions", json!({"class": "marketing", "defaults": off}), "default of category mentions"),
        ("brands/north", json!({"name": "N", "defaults": {"every": off}}), "all categories in workspace north"),
        ("preferences/ann", email("marketing", false), "their general setting for marketing"),
        ("preferences/ann?brand=north", email("mentions", false), "their setting for mentions in workspace north"),
    ] {
        tracker.ok(&format!("PUT /v1/{route}"), body).await;
        let response = tracker.ok("POST /v1/notifications", message("north", "mentions")).await;
        let notification = tracker.app.get(response.header("location").unwrap()).await.text;
        assert!(notification.contains(rule), "{notification}");
    }
    tracker.ok("PATCH /v1/preferences/ann?brand=north", email("comments", true)).await;
    assert_eq!(tracker.received().await, ["north/comments"]);
}

#[tokio::test]
async fn no_opt_out_is_lifted_by_an_old_program_or_a_change_of_the_brand() {
    let tracker = Tracker::new().await;
    tracker.ok("PATCH /v1/preferences/ann", email("comments", false)).await;
    tracker.ok("PATCH /v1/preferences/ann?brand=north", email("mentions", false)).await;
    tracker.ok("PUT /v1/brands/south", json!({"name": "S", "defaults": email("mentions", false)})).await;
    tracker.ok("DELETE /v1/brands/north", Value::Null).await;
    for (route, body) in [
        ("PUT /v1/brands/north", json!({"name": "N"})),
        ("PUT /v1/brands/north", json!({"name": "N", "workspace": true})),
        ("PUT /v1/brands/north", json!({"name": "N", "workspace": false})),
        ("PUT /v1/brands/south", json!({"name": "S"})),
        ("PUT /v1/preferences/ann", json!({"every": {"sms": false}})),
    ] {
        tracker.ok(route, body).await;
        assert_eq!(tracker.received().await, [""; 0], "{route}");
    }
    tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
    assert_eq!(tracker.received().await, ["north/comments", "south/comments"]);
    tracker.ok("DELETE /v1/preferences/ann?brand=north", Value::Null).await;
    assert!(tracker.received().await.contains(&"north/mentions"));
}

#[tokio::test]
async fn frequency_and_quiet_hours_are_inherited_kept_and_removed() {
    let tracker = Tracker::new().await;
    let hours = json!({"start": "22:00", "end": "07:00", "time_zone": "Asia/Tokyo"});
    tracker.ok("PUT /v1/preferences/ann", json!({"frequency": {"comments": "daily"}, "quiet_hours": hours})).await;
    tracker.ok("PUT /v1/preferences/ann", json!({})).await;
    let north = tracker.app.get("/v1/preferences/ann?brand=north").await.json();
    assert_eq!([&north["quiet_hours"], &north["effective_quiet_hours"]], [&Value::Null, &hours]);
    assert_eq!(effective(&north, "comments")["frequency"], "daily");
    let removal = json!({"frequency": {"comments": null}, "quiet_hours": null});
    let general = tracker.ok("PATCH /v1/preferences/ann", removal).await.json();
    assert_eq!([&general["quiet_hours"], &general["frequency"]], [&Value::Null, &json!({})]);
    for (path, body, pointer) in [
        ("preferences/ann", json!({"frequency": {"comments": "weekly"}}), "/frequency/comments"),
        ("preferences/ann", json!({"frequency": {"code": "daily"}}), "/frequency/code"),
        ("preferences/ann", json!({"quiet_hours": {"start": "07:00", "end": "07:00"}}), "/quiet_hours/end"),
        ("preferences/ann", json!({"quiet_hours": {"start": "24:00", "end": "07:00"}}), "/quiet_hours/start"),
        ("preferences/ann?brand=west", json!({}), "/query/brand"),
        ("brands/default", json!({"name": "D", "workspace": true}), "/workspace"),
        ("brands/west", json!({"name": "W", "defaults": email("mentions", false)}), "/defaults"),
        ("brands/north", json!({"name": "N", "defaults": email("typo", false)}), "/defaults/categories/typo"),
    ] {
        tracker.assert_invalid(&format!("PUT /v1/{path}"), body, pointer).await;
    }
}

#[tokio::test]
async fn a_first_opt_in_records_the_consent_once_whatever_the_default() {
    for is_on_by_default in [false, true] {
        let tracker = Tracker::new().await;
        let offers = json!({"class": "marketing", "defaults": {"all": is_on_by_default}});
        tracker.ok("PUT /v1/categories/offers", offers).await;
        let first = tracker.ok(RESUBSCRIBE, consent("offers")).await.json();
        assert_eq!(effective(&first, "offers")["receives"]["email"], true);
        let [record] = &first["consents"].as_array().unwrap()[..] else { panic!("{first}") };
        assert_eq!([&record["category"], &record["channel"]], ["offers", "email"]);
        tracker.app.clock.advance(std::time::Duration::from_secs(3_600));
        assert_eq!(tracker.ok(RESUBSCRIBE, consent("offers")).await.json()["consents"], first["consents"]);
    }
}

#[tokio::test]
async fn resubscribing_lifts_one_category_and_records_the_consent() {
    let tracker = Tracker::new().await;
    tracker.suppress(json!({"kind": "unsubscribe"})).await;
    let preferences = tracker.ok("PATCH /v1/preferences/ann", email("comments", true)).await.json();
    let comments = effective(&preferences, "comments");
    assert_eq!([&comments["channels"]["email"], &comments["receives"]["email"]], [true, false]);
    assert_eq!(comments["suppressions"][0]["can_lift"], true);
    tracker.ok("PATCH /v1/preferences/ann", email("mentions", false)).await;
    for _ in 0..2 {
        tracker.ok(&format!("{RESUBSCRIBE}?brand=north"), consent("mentions")).await;
    }
    assert_eq!(tracker.received().await, ["north/mentions"]);

    tracker.ok("PUT /v1/categories/later", json!({"class": "marketing"})).await;
    let preferences = tracker.ok("PUT /v1/preferences/ann", json!({})).await.json();
    assert_eq!(effective(&preferences, "later")["receives"]["email"], false);
    let [record] = &preferences["consents"].as_array().unwrap()[..] else { panic!("{preferences}") };
    assert_eq!([&record["brand"], &record["category"], &record["channel"]], ["north", "mentions", "email"]);
    let export = tracker.ok("POST /v1/exports", json!({"recipient": "ann"})).await.json();
    assert_eq!(export["preferences"]["consents"], preferences["consents"]);
    assert_eq!(export["preferences"]["workspaces"]["north"], email("mentions", true));
    while tracker.ok("POST /v1/erasures", json!({"recipient": "ann"})).await.json()["done"] == false {}
    let erased = tracker.app.get("/v1/preferences/ann").await.json();
    assert_eq!([&erased["consents"], &erased["workspaces"]], [&json!([]); 2]);
}

#[tokio::test]
async fn resubscribing_to_a_class_leaves_its_categories_and_lifts_no_complaint() {
    let tracker = Tracker::new().await;
    tracker.suppress(json!({"kind": "unsubscribe", "category": "marketing"})).await;
    tracker.ok("PUT /v1/preferences/ann", email("marketing", false)).await;
    let preferences = tracker.ok(RESUBSCRIBE, consent("marketing")).await.json();
    assert_eq!(effective(&preferences, "marketing")["receives"]["email"], true);
    assert_eq!(effective(&preferences, "mentions")["channels"]["email"], false);
    assert_eq!(effective(&preferences, "mentions")["suppressions"][0]["kind"], "unsubscribe");
    tracker.suppress(json!({"kind": "complaint"})).await;
    let preferences = tracker.ok(RESUBSCRIBE, consent("mentions")).await.json();
    assert_eq!(effective(&preferences, "mentions")["suppressions"][0]["can_lift"], false);
    assert_eq!(tracker.received().await, [""; 0]);
}

#[tokio::test]
async fn a_workspace_token_reaches_only_its_own_settings() {
    let tracker = Tracker::new().await;
    for brand in ["north", "south"] {
        tracker.suppress(json!({"kind": "unsubscribe", "brand": brand})).await;
    }
    tracker.suppress(json!({"kind": "unsubscribe", "category": "comments"})).await;
    tracker.ok("PUT /v1/preferences/ann?brand=south", email("comments", false)).await;
    tracker.ok(&format!("{RESUBSCRIBE}?brand=south"), consent("mentions")).await;
    let grant =
        tracker.ok("POST /v1/recipients/ann/token", json!({"can": ["preferences"], "brand": "north"})).await.json();
    let token = grant["token"].as_str().unwrap();
    for (route, body) in [
        ("GET /v1/preferences/ann?brand=south", Value::Null),
        ("PUT /v1/preferences/ann?brand=default", json!({})),
        ("POST /v1/preferences/ann/resubscribe?brand=south", consent("mentions")),
        (RESUBSCRIBE, consent("comments")),
    ] {
        assert_eq!(tracker.call_as(token, route, body).await.status, 403, "{route}");
    }
    let response = tracker.call_as(token, RESUBSCRIBE, consent("mentions")).await;
    assert!(!response.text.contains("south") && !response.text.contains("key_"), "{}", response.text);
    assert_eq!(tracker.received().await, ["north/mentions", "south/mentions"]);
    tracker.call_as(token, "PUT /v1/preferences/ann", json!({"every": {"all": false}})).await;
    assert_eq!(tracker.received().await, ["south/mentions"]);
}

#[tokio::test]
async fn an_unsubscribe_at_the_limit_is_widened_and_leaves_room_for_a_bounce() {
    let tracker = Tracker::new().await;
    let mut stored = Vec::new();
    for index in 0..MAX_ENTRIES_PER_ADDRESS + 6 {
        tracker.ok(&format!("PUT /v1/brands/{index}"), json!({"name": "W", "workspace": true})).await;
        let entry = json!({"kind": "unsubscribe", "brand": index.to_string(), "category": "mentions"});
        let entry = tracker.suppress(entry).await;
        stored.push((entry["brand"].is_string(), entry["category"].is_string()));
    }
    stored.dedup();
    assert_eq!(stored, [(true, true), (true, false), (false, false)]);
    for kind in ["hard_bounce", "complaint", "manual"] {
        tracker.suppress(json!({"kind": kind})).await;
    }
}

#[tokio::test]
async fn workspace_settings_are_bounded_but_general_ones_can_still_change() {
    let tracker = Tracker::new().await;
    let scope = general_scope();
    let filler = "w".repeat(MAX_WORKSPACE_BYTES - 40);
    let fill = |stored: &mut Preferences| stored.edit(Some(&filler), |settings| settings.every.all = Some(false));
    tracker.app.services.directory.preferences.clone().change(&scope, "test", fill).await.unwrap();
    tracker.assert_invalid("PUT /v1/preferences/ann?brand=north", email("mentions", false), "/query/brand").await;
    tracker.ok("PUT /v1/preferences/ann", email("mentions", false)).await;
}

#[tokio::test]
async fn support_changes_a_preference_with_an_audit_entry() {
    const PATH: &str = "/admin/api/recipient/preferences";
    let tracker = Tracker::new().await;
    let change = json!({"recipient": "ann", "brand": "north", "categories": {"mentions": {"email": false}}});
    let viewer = tracker.app.sign_in(Role::Viewer).await;
    assert_eq!(viewer.post_status(PATH, change.clone()).await, 403);
    let preferences = tracker.app.sign_in(Role::Support).await.post(PATH, change).await;
    assert!(preferences["changed_by"].as_str().unwrap().starts_with("user:support"));
    assert_eq!(tracker.received().await, ["north/comments", "south/mentions", "south/comments"]);
    let entries = tracker.app.audit_entries().await;
    let entry = entries.iter().find(|entry| entry.starts_with(&format!("support|POST {PATH}"))).unwrap();
    for part in ["recipient=\"#", r#"brand="north""#, r#"categories={"mentions":{"email":false}}"#] {
        assert!(entry.contains(part), "{entry}");
    }
    let page = viewer.post("/admin/api/activity", json!({"brand": "north", "category": "comments"})).await;
    assert_eq!(page["data"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn an_earlier_opt_in_does_not_survive_an_opt_out_of_everything() {
    let tracker = Tracker::new().await;
    tracker.ok("PATCH /v1/preferences/ann", email("comments", true)).await;
    tracker.ok("PUT /v1/preferences/ann", json!({"every": {"all": false}})).await;
    assert_eq!(tracker.received().await, [""; 0]);

    tracker.suppress(json!({"kind": "unsubscribe"})).await;
    tracker.ok(RESUBSCRIBE, consent("comments")).await;
    assert_eq!(tracker.received().await, ["north/comments", "south/comments"]);
    tracker.suppress(json!({"kind": "unsubscribe", "until": "2099-01-01T00:00:00Z", "keep_longer": true})).await;
    assert_eq!(tracker.received().await, [""; 0]);
}

#[tokio::test]
async fn a_trigger_takes_the_brand_of_its_topics() {
    let tracker = Tracker::new().await;
    let steps = json!([{"name": "mail", "send": {"template": "comment", "channels": ["email"]}}]);
    tracker.ok("PUT /v1/workflows/comment", json!({"class": "marketing", "steps": steps})).await;
    tracker.ok("PUT /v1/topics/bug", json!({"brand": "north"})).await;
    let route = "POST /v1/workflows/comment/trigger";
    let mut trigger = json!({"to": {"topics": ["bug"]}, "data": {"author": "Bob", "title": "A", "text": "B"}});
    let receipt = tracker.ok(route, trigger.clone()).await.json();
    let status = tracker.app.get(&format!("/v1/triggers/{}", receipt["id"].as_str().unwrap())).await.json();
    assert_eq!(status["brand"], "north");
    trigger["brand"] = "south".into();
    tracker.assert_invalid(route, trigger, "/brand").await;
}

#[tokio::test]
async fn resubscribing_to_a_class_leaves_its_deleted_categories_unsubscribed() {
    let tracker = Tracker::new().await;
    tracker.suppress(json!({"kind": "unsubscribe", "category": "marketing"})).await;
    for name in ["mentions", "comments"] {
        tracker.ok(&format!("DELETE /v1/categories/{name}"), Value::Null).await;
    }
    tracker.ok(RESUBSCRIBE, consent("marketing")).await;
    tracker.ok("PUT /v1/categories/mentions", json!({"class": "marketing"})).await;
    let preferences = tracker.app.get("/v1/preferences/ann").await.json();
    assert_eq!(effective(&preferences, "marketing")["receives"]["email"], true);
    assert_eq!(effective(&preferences, "mentions")["receives"]["email"], false);
}

#[tokio::test]
async fn a_suppressions_brand_must_be_a_workspace() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/brands/plain", json!({"name": "Plain"})).await;
    let suppression = json!({"channel": "email", "address": "ann@example.com", "brand": "plain"});
    tracker.assert_invalid("POST /v1/suppressions", suppression, "/brand").await;
}

#[tokio::test]
async fn resubscribing_keeps_a_concurrent_unsubscribe_and_a_concurrent_exception() {
    let tracker = Tracker::new().await;
    tracker.suppress(json!({"kind": "unsubscribe"})).await;
    tracker.ok(RESUBSCRIBE, consent("comments")).await;
    let service = tracker.app.services.directory.preferences.clone();
    let scope = general_scope();
    let stale = service.snapshot(&scope).await.unwrap();
    tracker.suppress(json!({"kind": "unsubscribe"})).await;
    tracker.ok(&format!("{RESUBSCRIBE}?brand=south"), consent("comments")).await;
    service.resubscribe(&stale, stale.kind("mentions"), ChannelKind::Email, "test").await.unwrap();
    assert_eq!(tracker.received().await, ["north/mentions", "south/mentions", "south/comments"]);
}
