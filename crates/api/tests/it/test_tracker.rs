//! Test fixture: an issue tracker with the workspaces `north` and `south`, the categories `mentions` and `comments` in
//! the class `marketing`, and the recipient `ann`.

use belfry_core::ports::api_keys::KeyPermission;
use reqwest::Method;
use serde_json::{Value, json};

use crate::json_variants::stored_inputs;
use crate::test_app::{TestApp, TestResponse};
use crate::test_dashboard::dashboard_app;

pub struct Tracker {
    pub app: TestApp,
}

pub fn message(brand: &str, category: &str) -> Value {
    let content = json!({"subject": "s", "text": "t"});
    json!({"category": category, "brand": brand, "to": {"recipient": "ann"}, "channels": ["email"], "content": content})
}

pub fn effective<'a>(preferences: &'a Value, category: &str) -> &'a Value {
    preferences["effective"].as_array().unwrap().iter().find(|entry| entry["category"] == category).unwrap()
}

impl Tracker {
    pub async fn new() -> Self {
        Self::set_up(dashboard_app().await).await
    }

    pub async fn set_up(mut app: TestApp) -> Self {
        app.api_key = app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await;
        let tracker = Self { app };
        tracker.ok("PUT /v1/brands/north", json!({"name": "North", "workspace": true})).await;
        tracker.ok("PUT /v1/brands/south", json!({"name": "South", "workspace": true})).await;
        let titles = json!({"en": "Mentions", "de": "Erwähnungen"});
        tracker.ok("PUT /v1/categories/mentions", json!({"class": "marketing", "titles": titles})).await;
        tracker
            .ok("PUT /v1/categories/comments", json!({"class": "marketing", "frequencies": ["instant", "daily"]}))
            .await;
        tracker.ok("PUT /v1/recipients/ann", json!({"email": "ann@example.com", "locale": "en"})).await;
        tracker
    }

    pub async fn call_as(&self, bearer: &str, route: &str, body: Value) -> TestResponse {
        let (method, path) = route.split_once(' ').unwrap();
        let request = self
            .app
            .anonymous_request(method.parse::<Method>().unwrap(), path)
            .header("authorization", &format!("Bearer {bearer}"))
            .idempotency_key(&getrandom::u64().unwrap().to_string());
        if body.is_null() { request } else { request.json(&body) }.send().await
    }

    pub async fn ok(&self, route: &str, body: Value) -> TestResponse {
        let response = self.call_as(&self.app.api_key, route, body).await;
        assert!(response.status.is_success(), "{route}: {}", response.text);
        response
    }

    pub async fn assert_invalid(&self, route: &str, body: Value, pointer: &str) {
        let response = self.call_as(&self.app.api_key, route, body).await;
        assert_eq!((response.status.as_u16(), response.error_pointers()), (422, vec![pointer.to_owned()]), "{route}");
    }

    /// Suppresses Ann's email address.
    pub async fn suppress(&self, mut entry: Value) -> Value {
        entry["channel"] = json!("email");
        entry["address"] = json!("ann@example.com");
        self.ok("POST /v1/suppressions", entry).await.json()
    }

    /// Sends both categories in both workspaces, and returns those that are not suppressed.
    pub async fn received(&self) -> Vec<&'static str> {
        let mut received = Vec::new();
        for name in ["north/mentions", "north/comments", "south/mentions", "south/comments"] {
            let (brand, category) = name.split_once('/').unwrap();
            let response = self.ok("POST /v1/notifications", message(brand, category)).await.json();
            received.extend((response["state"] == "queued").then_some(name));
        }
        received
    }

    /// Returns the path of the unsubscribe link in a new message.
    pub async fn link(&self, brand: &str, category: &str) -> String {
        let response = self.ok("POST /v1/notifications", message(brand, category)).await;
        format!("/u/{}", stored_inputs(&self.app, &response).await["links"]["tokens"]["to"].as_str().unwrap())
    }
}
