//! What a key with `only` can and cannot do.

use belfry_api::routes::ROUTES;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::deliveries::DeliveryStore as _;
use serde_json::{Value, json};

use crate::test_app::*;
use crate::test_dashboard::dashboard_app;

const SEND: &str = "POST /v1/notifications";

/// Starts a server with the recipient `ann`, the category `news`, and a workflow in each of two classes.
async fn app() -> TestApp {
    let app = dashboard_app().await;
    let app = TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app };
    let steps = json!([{"name": "wait", "wait_for": {"event": "go", "timeout": "1h"}},
        {"name": "mail", "send": {"template": "order_shipped"}}]);
    for (route, body) in [
        ("PUT /v1/recipients/ann", json!({"email": "ann@example.com"})),
        ("PUT /v1/categories/news", json!({"class": "marketing"})),
        ("PUT /v1/workflows/shipping", json!({"class": "receipt", "steps": steps})),
        ("PUT /v1/workflows/other", json!({"class": "transactional", "steps": steps})),
    ] {
        let response = app.call_as(&app.api_key, route, "", &body).await;
        assert!(response.status.is_success(), "{route}: {}", response.text);
    }
    app
}

fn email(class: &str) -> Value {
    json!({"class": class, "to": {"recipient": "ann"}, "content": {"subject": "Hello", "text": "Hello"}})
}

fn shipped(class: &str) -> Value {
    json!({"class": class, "to": {"recipient": "ann"}, "template": "order_shipped", "data": {"order": 42}})
}

fn with(mut object: Value, changes: Value) -> Value {
    object.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    object
}

/// `refusal` is a part of the reason for a 403, or empty if the call must succeed.
#[track_caller]
fn assert_verdict(response: &TestResponse, refusal: &str) {
    if refusal.is_empty() {
        return assert!(response.status.is_success(), "{}", response.text);
    }
    assert_eq!(response.status, 403, "{refusal}: {}", response.text);
    assert!(response.json()["detail"].as_str().unwrap().contains(refusal), "{refusal}: {}", response.text);
}

/// A new route changes the snapshot, so somebody has to decide on it.
#[tokio::test]
async fn a_restricted_key_reaches_only_the_routes_that_are_marked_for_it() {
    let app = app().await;
    let mut keys = Vec::new();
    for permission in ["send", "read", "templates"] {
        keys.push((permission, app.new_key(json!({"can": [permission], "only": {}})).await.0));
    }
    let mut lines = Vec::new();
    for route in ROUTES.iter().chain(belfry_dashboard::ROUTES.iter()) {
        let name = format!("{} {}", route.method, route.path);
        let call =
            name.split(['{', '}']).enumerate().map(|(index, part)| if index % 2 == 0 { part } else { "shipping" });
        let call = String::from_iter(call);
        let anonymous_status = app.call_as("", &call, "key", &Value::Null).await.status;
        let mut reached_with = Vec::new();
        for (permission, key) in &keys {
            let response = app.call_as(key, &call, "key", &Value::Null).await;
            let is_refused = ["cannot use this endpoint", "lacks the"].iter().any(|text| response.text.contains(text));
            if response.status != anonymous_status && !(response.status == 403 && is_refused) {
                reached_with.push(*permission);
            }
        }
        let verdict = if reached_with.is_empty() { "no".to_owned() } else { reached_with.join(", ") };
        if anonymous_status == 401 && route.path.starts_with("/admin/api/") {
            assert_eq!(verdict, "no", "{name}");
        } else {
            lines.push(format!("{name}: {}", if anonymous_status == 401 { &verdict } else { "needs no key" }));
        }
    }
    insta::assert_snapshot!(lines.join("\n"));
}

#[tokio::test]
async fn a_notification_stays_within_the_limits_alone_and_in_a_batch() {
    let app = app().await;
    let (any, marketing, one_template) =
        (json!({}), json!({"classes": ["marketing"]}), json!({"templates": ["order_shipped"]}));
    let content = |name: &str, value: Value| json!({"content": {"subject": "Hello", "text": "Hello", name: value}});
    let to = |name: &str, value: Value| json!({"to": {"recipient": "ann", name: value}});
    let in_news = with(email(""), json!({"class": null, "category": "news"}));
    let cases = [
        (&any, email("receipt"), ""),
        (&any, with(email("receipt"), json!({"to": {"email": "gus@example.com"}})), ""),
        (&any, with(email("receipt"), to("locale", json!("sv"))), ""),
        (&any, email("code"), "/class is sensitive"),
        (&json!({"classes": ["code"]}), email("code"), ""),
        (&marketing, email("marketing"), ""),
        (&marketing, email("receipt"), "/class is not in"),
        (&marketing, in_news.clone(), ""),
        (&json!({"classes": ["receipt"]}), in_news, "/class is not in"),
        (&one_template, shipped("receipt"), ""),
        (&one_template, email("receipt"), "/template is required"),
        (&one_template, with(shipped("receipt"), json!({"template": "password_reset"})), "/template is not in"),
        (&one_template, with(shipped("receipt"), json!({"content": {"attachments": []}})), ""),
        (
            &one_template,
            with(shipped("receipt"), json!({"content": {"reply_to": "eve@example.com"}})),
            "/content/reply_to",
        ),
        (&one_template, with(shipped("receipt"), json!({"content": {"headers": {"X-A": "b"}}})), "/content/headers"),
        (&any, with(email("receipt"), content("from", json!("boss@example.com"))), "/content/from"),
        (&any, with(email("receipt"), content("cc", json!(["eve@example.com"]))), "/content/cc"),
        (&any, with(shipped("receipt"), json!({"content": {"bcc": ["eve@example.com"]}})), "/content/bcc"),
        (&any, with(email("receipt"), to("email", json!("eve@example.com"))), "/to/email"),
        (&any, with(email("receipt"), to("phone", json!("+46701740601"))), "/to/phone"),
        (&any, with(email("receipt"), to("webhook", json!("https://example.com/"))), "/to/webhook"),
        (&any, with(email("receipt"), to("devices", json!([{"kind": "fcm", "token": "t"}]))), "/to/devices"),
    ];
    for (only, request, refusal) in cases {
        let (key, _) = app.new_key(json!({"can": ["send"], "only": only})).await;
        let response = app.call_as(&key, SEND, "alone", &request).await;
        assert_verdict(&response, refusal);
        let batch = json!({"items": [with(request, json!({"key": "item"}))]});
        let item = &app.call_as(&key, "POST /v1/notifications/batch", "", &batch).await.json()["data"][0];
        assert_eq!(item["status"], response.status.as_u16(), "{item}");
    }
}

#[tokio::test]
async fn the_limits_are_checked_before_a_duplicate_is_answered() {
    let app = app().await;
    let (key, _) = app
        .new_key(json!({"can": ["send", "templates"], "namespace": "main", "only": {"classes": ["marketing"]}}))
        .await;
    let trigger = json!({"to": {"recipients": ["ann"]}, "data": {"order": 42}});
    let requests = [
        (SEND, email("receipt")),
        (SEND, with(email("receipt"), json!({"unique": "order-42"}))),
        ("POST /v1/codes", json!({"recipient": "ann", "purpose": "login", "channels": ["email"]})),
        ("POST /v1/workflows/shipping/trigger", trigger.clone()),
        ("POST /v1/workflows/shipping/events", json!({"event": "go", "recipient": "ann"})),
        ("POST /v1/workflows/shipping/cancel", json!({"cancel_key": "order-42"})),
        ("DELETE /v1/templates/password_reset", Value::Null),
    ];
    for (index, (route, body)) in requests.iter().enumerate() {
        assert_verdict(&app.call_as(&app.api_key, route, &index.to_string(), body).await, "");
        assert_verdict(&app.call_as(&key, route, &index.to_string(), body).await, "only.");
    }
    assert_verdict(&app.call_as(&app.api_key, "DELETE /v1/workflows/shipping", "", &Value::Null).await, "");
    assert_verdict(&app.call_as(&key, "POST /v1/workflows/shipping/trigger", "3", &trigger).await, "only.classes");
}

#[tokio::test]
async fn only_a_key_that_names_the_class_requests_and_checks_codes() {
    let app = app().await;
    let request =
        json!({"recipient": "ann", "purpose": "login", "to": {"email": "new@example.com"}, "channels": ["email"]});
    let check = json!({"recipient": "ann", "purpose": "login", "code": "000000"});
    for (only, request_refusal, check_refusal) in [
        (json!({}), "login codes need", "login codes need"),
        (json!({"classes": ["marketing"]}), "login codes need", "login codes need"),
        (json!({"classes": ["code"], "templates": ["other"]}), "/template is not in", ""),
        (json!({"classes": ["code"]}), "", ""),
    ] {
        let (key, _) = app.new_key(json!({"can": ["send"], "only": only})).await;
        assert_verdict(&app.call_as(&key, "POST /v1/codes", "a", &request).await, request_refusal);
        assert_verdict(&app.call_as(&key, "POST /v1/codes/check", "b", &check).await, check_refusal);
    }
}

#[tokio::test]
async fn a_trigger_writes_no_profile_and_uses_only_permitted_workflows() {
    let app = app().await;
    let (key, _) = app.new_key(json!({"can": ["send", "read"], "only": {"classes": ["receipt"]}})).await;
    let trigger = json!({"to": {"recipients": ["ann"]}, "actor": "bob", "data": {"order": 42}});
    let moved = json!({"id": "ann", "email": "eve@example.com"});
    for (changes, refusal) in [
        (json!({"to": {"recipients": [moved]}}), "/to/recipients/0 must be an id"),
        (json!({"to": {"recipients": ["bob", moved]}, "partial": true}), "/to/recipients/1 must be an id"),
        (json!({"to": {"recipients": [{"email": "gus@example.com"}]}}), "/to/recipients/0 must be an id"),
        (json!({"actor": moved}), "/actor must be an id"),
        (json!({"cc": ["eve@example.com"]}), "/cc"),
        (json!({"bcc": ["eve@example.com"]}), "/bcc"),
        (json!({}), ""),
    ] {
        let request = with(trigger.clone(), changes);
        assert_verdict(&app.call_as(&key, "POST /v1/workflows/shipping/trigger", "a", &request).await, refusal);
    }
    assert!(app.get("/v1/recipients/ann").await.json()["email"].as_str().unwrap().starts_with('a'));
    for (workflow, refusal) in [("shipping", ""), ("other", "the class of a workflow step")] {
        let path = format!("/v1/workflows/{workflow}");
        let accepted = app.call_as(&app.api_key, &format!("POST {path}/trigger"), workflow, &trigger).await;
        assert_verdict(&app.call_as(&key, &format!("POST {path}/trigger"), workflow, &trigger).await, refusal);
        // The runs of a deleted workflow go on, so the same keys can still end them.
        assert_verdict(&app.call_as(&app.api_key, &format!("DELETE {path}"), "", &Value::Null).await, "");
        for (route, body) in [
            (format!("POST {path}/events"), json!({"event": "go", "recipient": "ann"})),
            (format!("POST {path}/cancel"), json!({"cancel_key": "order-42"})),
            (format!("GET {path}/triggers"), Value::Null),
            (format!("GET {}", accepted.header("location").unwrap()), Value::Null),
        ] {
            assert_verdict(&app.call_as(&key, &route, workflow, &body).await, refusal);
        }
    }
    let cancel = app.call_as(&key, "POST /v1/workflows/@topic/cancel", "", &json!({"cancel_key": "a"})).await;
    assert_verdict(&cancel, "cannot use this endpoint");
}

#[tokio::test]
async fn a_key_reads_the_state_of_what_it_could_have_sent() {
    let app = app().await;
    let (key, _) = app.new_key(json!({"can": ["read"], "only": {}})).await;
    for (class, refusal) in [("receipt", ""), ("code", "the notification's class is sensitive")] {
        let sent = app.send(class, &email(class)).await.json();
        for (kind, id) in [("notifications", &sent["id"]), ("deliveries", &sent["deliveries"][0]["id"])] {
            let route = format!("GET /v1/{kind}/{}", id.as_str().unwrap());
            assert_verdict(&app.call_as(&key, &route, "", &Value::Null).await, refusal);
        }
    }
    let list = app.call_as(&key, "GET /v1/notifications", "", &Value::Null).await.json();
    assert_eq!(Vec::from_iter(list["data"].as_array().unwrap().iter().map(|item| &item["class"])), ["receipt"]);
}

#[tokio::test]
async fn a_built_in_template_is_changed_only_by_a_key_that_names_it() {
    let app = app().await;
    let files = json!({"files": {"meta.toml": "description = 'A note'\nchannels = ['sms']\nlocale = 'en'\n",
        "sms.txt": "Hello", "sample.json": "{}"}});
    for (only, name, refusal) in [
        (json!({}), "weekly", ""),
        (json!({}), "password_reset", "only.templates"),
        (json!({}), "password%5Freset", "only.templates"),
        (json!({"templates": ["password_reset"]}), "password_reset", ""),
        (json!({"templates": ["password_reset"]}), "weekly", "only.templates"),
    ] {
        let (key, _) = app.new_key(json!({"can": ["templates"], "only": only})).await;
        let path = format!("/v1/templates/{name}");
        let saved = app.call_as(&key, &format!("PUT {path}"), "", &files).await;
        assert_verdict(&saved, refusal);
        let version = json!({"version": saved.json()["version"]});
        assert_verdict(&app.call_as(&key, &format!("POST {path}/publish"), "", &version).await, refusal);
        assert_verdict(&app.call_as(&key, &format!("DELETE {path}"), "", &Value::Null).await, refusal);
    }
}

#[tokio::test]
async fn a_restricted_key_has_its_own_idempotency_and_collapse_keys() {
    let app = app().await;
    let (key, id) = app.new_key(json!({"can": ["send"], "only": {}})).await;
    let (sibling, _) = app.new_key(json!({"can": ["send"], "only": {}, "namespace": id})).await;
    let mut stored_keys = Vec::new();
    for (key, idempotency_key) in [(&app.api_key, "a"), (&key, "a"), (&sibling, "b")] {
        let request = with(email("receipt"), json!({"collapse": "order-42", "version": 1}));
        let response = app.call_as(key, SEND, idempotency_key, &request).await;
        assert!(response.status == 202 && !response.is_replayed(), "{}", response.text);
        assert_eq!(app.get(response.header("location").unwrap()).await.json()["collapse"], "order-42");
        let (owner, id) =
            (belfry_store_contract::fixture::acme(), response.json()["id"].as_str().unwrap().parse().unwrap());
        stored_keys.push(app.store.read(&owner, id).await.unwrap().unwrap().notification.collapse.unwrap().key);
    }
    assert!(stored_keys[0] != stored_keys[1] && stored_keys[1] == stored_keys[2], "{stored_keys:?}");
    let forged = with(email("receipt"), json!({"collapse": stored_keys[1]}));
    assert_eq!(app.send("forged", &forged).await.error_pointers(), ["/collapse"]);
}

#[tokio::test]
async fn invalid_limits_name_their_field() {
    let app = app().await;
    for (body, pointer) in [
        (json!({"can": ["send", "admin"], "only": {}}), "/can"),
        (json!({"only": {"classes": ["marketting"]}}), "/only/classes"),
        (json!({"only": {"classes": []}}), "/only/classes"),
        (json!({"only": {"class": ["marketing"]}}), "/only/class"),
        (json!({"only": ["marketing"]}), "/only"),
        (json!({"expires_at": "2001-01-01T00:00:00Z"}), "/expires_at"),
    ] {
        assert_eq!(app.call_as(&app.api_key, "POST /v1/keys", "", &body).await.error_pointers(), [pointer], "{body}");
    }
}
