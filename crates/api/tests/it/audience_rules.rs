//! What tells a sender who is in an audience: consent values, warnings about a rule, suggestions and sample people.

use std::time::Duration;

use belfry_admin::users::Role;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, PurgeRequest};
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::{CSV, broadcast_request, create_broadcast, get_broadcast, upload};
use crate::test_app::{DAY, TestApp};
use crate::test_dashboard::dashboard_app;

async fn store_people(app: &TestApp) {
    let person = |id: &str, plan: &str, version: &str| {
        json!({"id": id, "name": id.to_uppercase(), "email": format!("{id}@example.com"),
            "attributes": {"plan": plan, "app": version, "os": "17.2", "manager": "boss@example.com"}})
    };
    let people = json!([
        person("ann", "pro", "2.4.0"),
        person("bob", "free", "2.11.0"),
        person("cat", "free", "10.0.0"),
        person("dan", "free", "3.0.0"),
        {"id": "belfry-test:actor", "attributes": {"Plan": "test"}},
    ]);
    let response = app.request(Method::POST, "/v1/recipients").json(&json!({"recipients": people})).send().await;
    assert_eq!(response.status, 200, "{}", response.text);
}

async fn select(app: &TestApp, path: &str, rule: &Value) -> Value {
    let response =
        app.request(Method::PUT, &format!("{path}/audience")).json(&json!({"recipients": rule})).send().await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

#[tokio::test]
async fn an_unknown_status_is_skipped_wherever_the_row_that_shows_it_to_be_consent_is() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let file = |statuses: &[&str]| {
        let rows = statuses.iter().enumerate().map(|(index, status)| format!("p{index}@example.com,{status}"));
        format!("email,status\n{}", Vec::from_iter(rows).join("\n"))
    };
    for (statuses, rows, effect) in [
        (["cancelled", "active", "bounced"], 1, "skip"),
        (["bounced", "active", "cancelled"], 1, "skip"),
        (["cancelled", "cancelled", "active"], 1, "skip"),
        (["gold", "cancelled", "silver"], 3, "send"),
    ] {
        let response = upload(&app, &path, CSV, &file(&statuses)).await;
        let taken = response.json();
        let cancelled =
            taken["consent"].as_array().unwrap().iter().find(|value| value["value"] == "cancelled").unwrap();
        let outcome = json!([taken["broadcast"]["rows"], cancelled["effect"], cancelled["undecided"]]);
        assert_eq!(outcome, json!([rows, effect, true]), "{statuses:?}");
        assert!(response.text.contains("has an unrecognised value"), "{}", response.text);
        assert_eq!(get_broadcast(&app, &path).await["audience"]["consent"], taken["consent"]);
    }
    let path = create_broadcast(&app, "mistyped", &broadcast_request()).await;
    let mistyped = app.request(Method::PUT, &format!("{path}/audience?consent=status:canceled=unsubscribed"));
    let mut mistyped = mistyped.header("content-type", CSV);
    mistyped.builder = mistyped.builder.body(file(&["cancelled"]));
    assert!(mistyped.send().await.text.contains("`canceled` of `status`, which decides no row"));
    let path = create_broadcast(&app, "records", &broadcast_request()).await;
    let records = r#"{"email":"ann@example.com","status":7}
        {"email":"bob@example.com","status":"subscribed"}"#;
    assert_eq!(upload(&app, &path, "application/x-ndjson", records).await.json()["broadcast"]["rows"], 1);

    for (answer, status) in [("state:gone=subscribed", 422), ("status=subscribed", 400)] {
        let mut request =
            app.request(Method::PUT, &format!("{path}/audience?consent={answer}")).header("content-type", CSV);
        request.builder = request.builder.body(file(&["gone"]));
        assert_eq!(request.send().await.status, status, "{answer}");
    }
}

#[tokio::test]
async fn a_selection_warns_of_a_rule_that_cannot_mean_what_it_says() {
    let app = TestApp::new().await;
    store_people(&app).await;
    let condition = |text: &str| json!({"if": format!("recipient.attributes.{text}")});
    for (rule, rows, warning) in [
        (json!({}), 4, None),
        (condition("plan != 'pro'"), 3, None),
        (condition("app < '2.5.0'"), 1, None),
        (condition("plam != 'pro'"), 4, Some("no recipient has the attribute `plam`; did you mean `plan`?")),
        (json!({"attributes": {"paln": "pro"}}), 0, Some("did you mean `plan`?")),
        (condition("plan != 'Pro'"), 4, Some("`plan` of 1 recipient differs from \"Pro\" only in upper or lower case")),
        (condition("plan not in ['free', 'gold']"), 1, Some("no recipient has the value \"gold\" in `plan`")),
        (condition("plan > 'gold'"), 1, Some("`plan` of 4 recipients is ordered by letter")),
        (condition("os >= 17.10"), 4, Some("is ordered as a number")),
        (condition("os < '17.11'"), 0, Some("is ordered as a number")),
        (condition("os < '17.3'"), 4, None),
    ] {
        let key = rule.to_string().replace(|c: char| !c.is_alphanumeric(), "-");
        let path = create_broadcast(&app, &key, &broadcast_request()).await;
        let taken = select(&app, &path, &rule).await;
        assert_eq!((taken["broadcast"]["rows"].as_u64().unwrap_or(0), &taken["recipients"]), (rows, &rule));
        let details = Vec::from_iter(
            taken["warnings"].as_array().into_iter().flatten().map(|warning| warning["detail"].as_str().unwrap()),
        );
        assert_eq!(details.len(), usize::from(warning.is_some()), "{rule}: {details:?}");
        assert!(warning.is_none_or(|warning| details[0].contains(warning)), "{rule}: {details:?}");
    }
}

#[tokio::test]
async fn a_condition_selects_nobody_whose_attribute_it_has_misspelt() {
    let app = TestApp::new().await;
    store_people(&app).await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    for name in ["Plan", "p_lan"] {
        let rule = json!({"recipients": {"if": format!("recipient.attributes.{name} != 'pro'")}});
        let response = app.request(Method::PUT, &format!("{path}/audience")).json(&rule).send().await;
        assert!(response.status == 422 && response.text.contains("did you mean `plan`?"), "{}", response.text);
    }

    let eve = json!({"email": "eve@example.com", "attributes": {"Plan": "pro"}});
    assert!(app.request(Method::PUT, "/v1/recipients/eve").json(&eve).send().await.status.is_success());
    let path = create_broadcast(&app, "mixed", &broadcast_request()).await;
    let taken = select(&app, &path, &json!({"if": "recipient.attributes.plan != 'pro'"})).await;
    assert_eq!(taken["broadcast"]["rows"], 3);
    assert_eq!(taken["warnings"][0]["detail"], "not selected: 1 recipient with `Plan` instead of `plan`");
    let both = json!({"if": "recipient.attributes.plan == 'pro' or recipient.attributes.Plan == 'pro'"});
    assert_eq!(select(&app, &path, &both).await["broadcast"]["rows"], 2);
}

#[tokio::test]
async fn an_erasure_rewrites_stored_rules_and_consent_values_and_both_expire() {
    let mut app = TestApp::new().await;
    app.api_key = app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await;
    store_people(&app).await;
    let selected = create_broadcast(&app, "rule", &broadcast_request()).await;
    let rule = |id: &str, email: &str| json!({"if": format!("recipient.id not in ['{id}', 'bob'] and recipient.attributes.manager != \"{email}\"")});
    select(&app, &selected, &rule("ann", "ann@example.com")).await;
    let uploaded = create_broadcast(&app, "file", &broadcast_request()).await;
    upload(&app, &uploaded, CSV, "email,status\ncy@example.com,ann\ndi@example.com,shipped\n").await;
    let notes = async |path: &str| get_broadcast(&app, path).await["audience"].take();
    assert!(notes(&selected).await["warnings"].to_string().contains("ann@example.com"));

    let subject = json!({"recipient": "ann"});
    while app.request(Method::POST, "/v1/erasures").json(&subject).send().await.json()["done"] == false {}
    let rewritten = notes(&selected).await;
    assert_eq!(rewritten["recipients"], rule("(erased)", "(erased)"));
    assert!(!rewritten.to_string().contains("ann@"), "{rewritten}");
    let values = notes(&uploaded).await["consent"].take();
    assert_eq!([&values[0]["value"], &values[0]["key"], &values[1]["value"]], ["(erased)", "status:*", "shipped"]);

    for (days, is_kept) in [(29, true), (2, false)] {
        app.clock.advance(days * DAY);
        let purge = PurgeRequest { now: app.clock.now(), record_retention: Duration::ZERO, limit: 100 };
        app.store.purge(purge).await.unwrap();
        assert_eq!([notes(&selected).await.is_object(), notes(&uploaded).await.is_object()], [is_kept; 2]);
    }
}

#[tokio::test]
async fn suggestions_and_sample_people_show_a_role_only_what_it_may_see() {
    let app = dashboard_app().await;
    store_people(&app).await;
    let operator = app.sign_in(Role::Operator).await;
    let manager = app.sign_in(Role::Manager).await;
    let values = |suggestions: &Value, name: &str| {
        suggestions["data"].as_array().unwrap().iter().find(|attribute| attribute["name"] == name).unwrap()["values"]
            .clone()
    };
    let suggestions = operator.get("/admin/api/attributes").await;
    let free = json!({"value": "free", "recipients": 3});
    assert_eq!(values(&suggestions, "plan"), json!([free, {"value": "pro", "recipients": 1}]));
    assert_eq!(
        json!([values(&suggestions, "manager"), suggestions["checked"], suggestions["complete"]]),
        json!([[], 4, true])
    );
    assert_eq!(values(&manager.get("/admin/api/attributes").await, "plan"), json!([free]));
    let viewer = app.sign_in(Role::Viewer).await;
    assert_eq!(viewer.request(Method::GET, "/admin/api/attributes").send().await.status, 403);

    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let rule = json!({"if": "recipient.attributes.plan == 'pro' and recipient.attributes.os"});
    select(&app, &path, &rule).await;
    assert_eq!(manager.get(&path).await["audience"]["recipients"], rule);
    let people_path = path.replace("/v1", "/admin/api") + "/people";
    let ann = |recipient: &str, name: Option<&str>, plan: Option<&str>| {
        json!([{"recipient": recipient, "name": name, "email": "a…@example.com", "phone": null, "attributes": [
            {"name": "os", "value": "17.2", "hidden": false}, {"name": "plan", "value": plan, "hidden": plan.is_none()}]}])
    };
    assert_eq!(operator.get(&people_path).await["data"], ann("ann", Some("ANN"), Some("pro")));
    assert_eq!(manager.get(&people_path).await["data"], ann("a…", None, None));
}
