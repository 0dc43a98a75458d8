//! The dashboard's recipient list, its search, and a recipient's details.

use belfry_admin::users::Role;
use belfry_core::message::{Address, Mailbox};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{Profile, RecipientStore as _};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::TestApp;
use crate::test_dashboard::dashboard_app;

const RECIPIENTS_PATH: &str = "/admin/api/recipients";

async fn store_recipient(app: &TestApp, id: &str, email: &str) {
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    let email = Some(Mailbox { name: Some("Ann Lee".into()), email: Address(email.into()) });
    app.store.put_profile(&owner, id, &Profile { email, ..Profile::default() }).await.unwrap();
}

async fn send_to(app: &TestApp, key: &str, to: Value) {
    let request =
        json!({"class": "receipt", "to": to, "channels": ["email"], "content": {"subject": "s", "text": "t"}});
    assert_eq!(app.send(key, &request).await.status, 202);
}

fn ids(page: &Value) -> Vec<&str> {
    page["data"].as_array().unwrap().iter().map(|row| row["id"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn partial_address_search_and_unmasking_are_operator_only_and_audited() {
    let app = dashboard_app().await;
    store_recipient(&app, "user-1", "ann@example.com").await;
    store_recipient(&app, "user-2", "bob@example.org").await;
    assert_eq!(app.sign_in(Role::Viewer).await.post_status(RECIPIENTS_PATH, json!({})).await, 403);
    let (support, operator) = (app.sign_in(Role::Support).await, app.sign_in(Role::Operator).await);
    for (query, expected) in [
        ("", vec!["user-1", "user-2"]),
        ("ER-2", vec!["user-2"]),
        ("ann@example.com", vec!["user-1"]),
        ("ann@", vec![]),
    ] {
        let page = support.post(RECIPIENTS_PATH, json!({"query": query, "reveal": true})).await;
        assert_eq!(ids(&page), expected, "{query}");
        assert!(!page.to_string().contains("ann@") && !page.to_string().contains("Ann Lee"), "{page}");
    }
    let page = operator.post(RECIPIENTS_PATH, json!({"query": "ann@", "reveal": true})).await;
    assert_eq!((ids(&page), &page["data"][0]["email"]), (vec!["user-1"], &json!("ann@example.com")));
    let entries = app.audit_entries().await;
    assert!(entries.iter().any(|entry| entry.starts_with("operator|viewed recipients' addresses in acme/live|")));
}

#[tokio::test]
async fn a_search_scans_a_bounded_number_of_recipients_but_finds_exact_matches_at_once() {
    let app = dashboard_app().await;
    for number in 0..2_050 {
        store_recipient(&app, &format!("user-{number:04}"), &format!("user{number}@example.com")).await;
    }
    send_to(&app, "a", json!({"recipient": "guest", "email": "guest@example.com"})).await;
    let support = app.sign_in(Role::Support).await;
    assert_eq!(ids(&support.post(RECIPIENTS_PATH, json!({})).await).len(), 50);
    assert_eq!(ids(&support.post(RECIPIENTS_PATH, json!({"query": "user-2049"})).await), ["user-2049"]);
    let page = support.post(RECIPIENTS_PATH, json!({"query": "User2049@example.com"})).await;
    assert_eq!(ids(&page), ["user-2049"], "by the address of someone who has had no message yet");
    let page = support.post(RECIPIENTS_PATH, json!({"query": "guest@example.com"})).await;
    assert_eq!((ids(&page), &page["data"][0]["stored"]), (vec!["guest"], &json!(false)));
    let page = support.post(RECIPIENTS_PATH, json!({"query": "2049"})).await;
    assert_eq!(page["data"], json!([]));
    let page = support.post(RECIPIENTS_PATH, json!({"query": "2049", "cursor": page["next_cursor"]})).await;
    assert_eq!((ids(&page), &page["next_cursor"]), (vec!["user-2049"], &Value::Null));
}

#[tokio::test]
async fn recipient_details_include_topics_and_suppressions_of_every_known_address() {
    let app = dashboard_app().await;
    send_to(&app, "a", json!({"recipient": "ann", "email": "old@example.org"})).await;
    store_recipient(&app, "ann", "ann@example.com").await;
    for (path, body) in [
        ("/v1/topics/news/subscribers", json!({"add": ["ann"]})),
        ("/v1/suppressions", json!({"channel": "email", "address": "ann@example.com"})),
        ("/v1/suppressions", json!({"channel": "email", "address": "old@example.org"})),
        ("/v1/suppressions", json!({"channel": "email", "address": "bob@example.com"})),
    ] {
        assert!(app.request(Method::POST, path).json(&body).send().await.status.is_success(), "{path}");
    }
    let recipient = app.sign_in(Role::Support).await.post("/admin/api/recipient", json!({"recipient": "ann"})).await;
    assert_eq!(recipient["stored"]["email"], "a…@example.com");
    assert_eq!(recipient["topics"]["data"], json!([{"topic": "news", "subscribed": true, "muted": false}]));
    let suppressions = recipient["suppressions"].as_array().unwrap();
    let mut addresses = Vec::from_iter(suppressions.iter().map(|entry| entry["address"].as_str().unwrap()));
    addresses.sort_unstable();
    assert_eq!(addresses, ["a…@example.com", "o…@example.org"]);
}

#[tokio::test]
async fn details_list_destinations_without_their_urls() {
    let app = dashboard_app().await;
    let body = json!({"chat": "https://hooks.slack.com/s3cret"});
    assert_eq!(app.request(Method::PUT, "/v1/recipients/ann/destinations/team").json(&body).send().await.status, 201);
    let details = app.sign_in(Role::Support).await.post("/admin/api/recipient", json!({"recipient": "ann"})).await;
    assert_eq!(details["destinations"], json!([{"id": "team", "channel": "chat", "address": "hooks.slack.com/…"}]));
}

#[tokio::test]
async fn a_name_is_found_with_or_without_its_accents() {
    let app = dashboard_app().await;
    let profile = json!({"name": "Åsa Öberg"});
    assert_eq!(app.request(Method::PUT, "/v1/recipients/u1").json(&profile).send().await.status, 201);
    let support = app.sign_in(Role::Support).await;
    for (query, expected) in [("asa ob", vec!["u1"]), ("ÅSA", vec!["u1"]), ("osa", vec![])] {
        assert_eq!(ids(&support.post(RECIPIENTS_PATH, json!({"query": query})).await), expected, "{query}");
    }
}
