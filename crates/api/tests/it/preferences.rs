//! Recipient preferences over HTTP, and their effect on accepted notifications.

use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_request::instant::rfc3339;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const ANN_PATH: &str = "/v1/preferences/ann";

async fn put(app: &TestApp, path: &str, body: &Value) -> TestResponse {
    app.request(Method::PUT, path).json(body).send().await
}

/// Returns a request that uses the email channel only.
fn email_request(class: &str, recipient: &str) -> Value {
    json!({"class": class, "to": {"recipient": recipient, "email": "ann@example.com"}, "channels": ["email"],
        "content": {"subject": "Offers", "text": "Cheap."}})
}

async fn send_and_get_states(app: &TestApp, key: &str, body: &Value) -> Vec<String> {
    let response = app.send(key, body).await;
    assert_eq!(response.status, 202, "{}", response.text);
    let deliveries = response.json()["deliveries"].as_array().unwrap().clone();
    deliveries.iter().map(|delivery| delivery["state"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn preferences_are_set_read_and_deleted() {
    let mut app = TestApp::new().await;
    let defaults = app.get(ANN_PATH).await.json();
    assert_eq!(
        (&defaults["recipient"], &defaults["every"], &defaults["categories"]),
        (&json!("ann"), &json!({}), &json!({}))
    );
    assert_eq!((defaults.get("changed_at"), defaults.get("changed_by")), (None, None));
    let body =
        json!({"every": {"sms": false}, "categories": {"marketing": {"all": false, "push": true, "fcm": false}}});
    let response = put(&app, ANN_PATH, &body).await;
    assert_eq!(response.status, 201, "{}", response.text);
    let saved_preferences = response.json();
    let now = rfc3339(app.clock.now());
    assert_eq!(
        saved_preferences["categories"],
        json!({"marketing": {"all": false, "apns": true, "fcm": false, "web_push": true}})
    );
    assert_eq!(
        (&saved_preferences["every"], &saved_preferences["changed_at"].as_str().unwrap()[..16]),
        (&json!({"sms": false}), &now[..16])
    );
    assert!(saved_preferences["changed_by"].as_str().unwrap().starts_with("key_"));
    let effective_for = |category: &str| {
        let effective = saved_preferences["effective"].as_array().unwrap();
        effective.iter().find(|entry| entry["category"] == category).unwrap().clone()
    };
    let marketing_channels = json!({"email": false, "sms": false});
    assert_eq!(
        (&effective_for("marketing")["channels"], &effective_for("marketing")["required"]),
        (&marketing_channels, &json!(false))
    );
    let (code_channels, transactional_channels) = (
        json!({"email": true, "sms": true}),
        json!({"apns": true, "email": true, "fcm": true, "web_push": true, "expo": true}),
    );
    assert_eq!(
        (&effective_for("code")["channels"], &effective_for("code")["required"]),
        (&code_channels, &json!(true))
    );
    assert_eq!(effective_for("transactional")["channels"], transactional_channels);
    // An identical request changes nothing, not even `changed_at`.
    app.clock.advance(std::time::Duration::from_secs(60));
    let response = put(&app, ANN_PATH, &body).await;
    assert_eq!((response.status.as_u16(), response.json()), (200, saved_preferences.clone()));
    assert_eq!(app.get(ANN_PATH).await.json(), saved_preferences);
    // Another tenant's recipient with the same name is a different person.
    let original_key = app.api_key.clone();
    app.api_key = app.create_api_key("other", "live", "main", &[KeyPermission::Read]).await;
    assert_eq!(app.get(ANN_PATH).await.json()["categories"], json!({}));
    assert_eq!(put(&app, ANN_PATH, &body).await.status, 403, "the key is read-only");
    app.api_key = original_key;
    for _ in 0..2 {
        assert_eq!(app.request(Method::DELETE, ANN_PATH).send().await.status, 204);
        assert_eq!(app.get(ANN_PATH).await.json(), defaults);
    }
}

#[tokio::test]
async fn a_disabled_category_is_suppressed_on_accept_and_others_are_queued() {
    let app = TestApp::new().await;
    put(&app, ANN_PATH, &json!({"categories": {"marketing": {"email": false}}})).await;
    let suppressed_notification = app.send("a", &email_request("marketing", "ann")).await.json();
    assert_eq!(suppressed_notification["deliveries"][0]["state"], "suppressed");
    assert_eq!(
        suppressed_notification["deliveries"][0]["reason"],
        "Suppressed: the recipient turned off this type of message on this channel."
    );
    for (key, body) in [
        ("b", email_request("marketing", "bob")),
        ("c", email_request("receipt", "ann")),
        ("d", email_request("code", "ann")),
        // No recipient is named, only an address.
        (
            "e",
            json!({"class": "marketing", "to": {"email": "ann@example.com"}, "content": {"subject": "a", "text": "b"}}),
        ),
    ] {
        assert_eq!(send_and_get_states(&app, key, &body).await, ["queued"], "{key}");
    }
    // A duplicate gets the same response as the first request.
    put(&app, ANN_PATH, &json!({"categories": {"marketing": {"email": true}}})).await;
    assert_eq!(app.send("a", &email_request("marketing", "ann")).await.json(), suppressed_notification);
    assert_eq!(send_and_get_states(&app, "f", &email_request("marketing", "ann")).await, ["queued"]);
}

/// A cc or bcc address belongs to another person, whose preferences are unknown.
#[tokio::test]
async fn cc_and_bcc_ignore_the_main_recipients_preferences() {
    let app = TestApp::new().await;
    put(&app, ANN_PATH, &json!({"categories": {"marketing": {"email": false}}})).await;
    let mut body = email_request("marketing", "ann");
    body["to"]["email"] = json!("ann@example.com");
    body["content"]["cc"] = json!(["bob@example.com"]);
    body["content"]["bcc"] = json!(["carl@example.com"]);
    assert_eq!(send_and_get_states(&app, "a", &body).await, ["suppressed", "queued", "queued"]);
}

#[tokio::test]
async fn a_required_class_cannot_be_turned_off_and_invalid_fields_are_reported() {
    let app = TestApp::new().await;
    let invalid_cases = [
        (json!([]), "", "must be an object"),
        (json!({"all": false}), "/all", "unknown field; expected one of every, categories"),
        (json!({"every": true}), "/every", "must be an object"),
        (json!({"every": {"letter": false}}), "/every/letter", "unknown field; expected one of all, push, email"),
        (json!({"every": {"sms": "no"}}), "/every/sms", "must be true or false"),
        (
            json!({"categories": {"news": {"all": false}}}),
            "/categories/news",
            "is not a configured class; must be one of",
        ),
        (json!({"categories": {"code": {"sms": false}}}), "/categories/code", "cannot be turned off"),
        (json!({"categories": {"marketing": true}}), "/categories/marketing", "must be an object"),
    ];
    for (body, pointer, expected_detail) in invalid_cases {
        let response = put(&app, ANN_PATH, &body).await;
        assert_eq!(response.status, 422, "{body}");
        let errors = response.json()["errors"].clone();
        assert_eq!(errors[0]["pointer"], pointer, "{body}");
        assert!(errors[0]["detail"].as_str().unwrap().contains(expected_detail), "{body}: {errors}");
    }
    // The global switch turns off only optional classes: a code is still sent.
    assert_eq!(put(&app, ANN_PATH, &json!({"every": {"all": false}})).await.status, 201);
    assert_eq!(send_and_get_states(&app, "a", &email_request("code", "ann")).await, ["queued"]);
    assert_eq!(send_and_get_states(&app, "b", &email_request("receipt", "ann")).await, ["suppressed"]);
    assert_eq!(put(&app, "/v1/preferences/a%20b", &json!({})).await.status, 422);
}
