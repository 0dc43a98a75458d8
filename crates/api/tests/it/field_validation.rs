//! Request validation: all invalid fields are reported at once.

use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_request::instant::rfc3339;
use serde_json::{Value, json};

use crate::test_app::*;

fn email_request() -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
}

/// Sends `body`, expects it to be refused as invalid, and returns the error pointers.
async fn error_pointers(app: &TestApp, body: &Value) -> Vec<String> {
    let response = app.send("k", body).await;
    assert_eq!(response.problem(), (422, "invalid".into()), "{body} {}", response.text);
    response.error_pointers()
}

#[tokio::test]
async fn all_invalid_fields_are_reported_together() {
    let app = TestApp::new().await;
    let body = json!({
        "class": "nobody", "colour": "red",
        "to": {"email": "ann@@example", "phone": "070-1234", "locale": "klingon language", "time_zone": "Mars/Olympus",
            "webhook": "ftp://x", "devices": [{"kind": "pager", "token": "t"}, {"kind": "fcm"}]},
        "template": "order_shipped", "content": {"subject": "a\nb"},
        "channels": ["email", "owl"], "scope": "", "reference": "a\u{1}b", "group": 7, "unique": "u".repeat(256),
        "version": 1.5, "send_at": "tomorrow", "expires_at": "2026-01-01", "intent_at": 5,
        "metadata": []
    });
    assert_eq!(
        error_pointers(&app, &body).await,
        [
            "/channels/1",
            "/class",
            "/colour",
            "/content/subject",
            "/expires_at",
            "/group",
            "/intent_at",
            "/metadata",
            "/reference",
            "/scope",
            "/send_at",
            "/to/devices/0/kind",
            "/to/devices/1",
            "/to/email",
            "/to/locale",
            "/to/phone",
            "/to/time_zone",
            "/to/webhook",
            "/unique",
            "/version",
            "/version"
        ]
    );
    assert_eq!(error_pointers(&app, &json!({})).await, ["", "/class", "/to"]);
    assert_eq!(error_pointers(&app, &json!([])).await, [""]);
}

#[tokio::test]
async fn channels_require_an_address_and_content() {
    let app = TestApp::new().await;
    let email_with = |change: &dyn Fn(&mut Value)| {
        let mut body = email_request();
        change(&mut body);
        body
    };
    for (body, expected) in [
        (email_with(&|request| request["channels"] = json!(["sms"])), vec!["/channels/0", "/content/sms"]),
        (email_with(&|request| request["channels"] = json!([])), vec!["/channels"]),
        (email_with(&|request| request["channels"] = json!(["email", "email"])), vec!["/channels/1"]),
        (email_with(&|request| request["channels"] = json!("email")), vec!["/channels"]),
        (email_with(&|request| request["to"] = json!({})), vec!["/to"]),
        (email_with(&|request| request["to"] = json!({"webhook": "https://x.example"})), vec!["/to"]),
        (email_with(&|request| request["to"] = json!({"phone": "+46701234567"})), vec!["/content/sms"]),
        (email_with(&|request| request["content"] = json!({"text": "T"})), vec!["/content/subject"]),
        (email_with(&|request| request["content"] = json!({"subject": "S"})), vec!["/content"]),
        (
            email_with(&|request| request["template"] = json!("order_shipped")),
            vec!["/content/subject", "/content/text"],
        ),
        (
            json!({"class": "receipt", "to": {"email": "a@b.example"}, "template": "order_shipped",
                "data": {}, "content": {"text": 7, "texts": "T"}}),
            vec!["/content/text", "/content/texts"],
        ),
        (email_with(&|request| request["data"] = json!({})), vec!["/data"]),
        (json!({"class": "receipt", "to": {"email": "a@b.example"}}), vec![""]),
        (json!({"class": "receipt", "to": {"email": "a@b.example"}, "template": "nothing"}), vec!["/template"]),
        (
            json!({"class": "receipt", "to": {"email": "a@b.example"}, "template": "order_shipped", "data": 7}),
            vec!["/data"],
        ),
        (email_with(&|request| request["version"] = json!(3)), vec!["/version"]),
        (
            email_with(&|request| request["content"]["cc"] = json!(["bo@x.example", "Bo@X.example"])),
            vec!["/content/cc/1"],
        ),
        (email_with(&|request| request["content"]["cc"] = json!(["x"])), vec!["/content/cc/0"]),
    ] {
        assert_eq!(error_pointers(&app, &body).await, expected, "{body}");
    }
}

#[tokio::test]
async fn header_injection_is_refused() {
    let app = TestApp::new().await;
    for (name, value) in [
        ("X-A", "a\r\nBcc: x@example.com"),
        ("X-A", "a\0"),
        ("X A", "a"),
        ("X:A", "a"),
        ("", "a"),
        ("X-Å", "a"),
        ("Bcc", "x@example.com"),
        ("message-id", "<1@x>"),
        ("Content-Type", "text/html"),
        ("DKIM-Signature", "v=1"),
        ("From", "x@example.com"),
        ("Date", "now"),
    ] {
        let mut body = email_request();
        body["content"]["headers"] = json!({(name): value});
        assert_eq!(error_pointers(&app, &body).await, [format!("/content/headers/{name}")], "{name}");
    }
    for (member, value) in [
        ("subject", json!("a\r\nBcc: x@example.com")),
        ("from", json!("A\n <a@b.example>")),
        ("reply_to", json!(["a@b.example\r\nX: y"])),
        ("cc", json!(["a@b.example,c@d.example"])),
    ] {
        let mut body = email_request();
        body["content"][member] = value;
        let pointers = error_pointers(&app, &body).await;
        assert!(!pointers.is_empty(), "{member}");
        assert!(pointers.iter().all(|pointer| pointer.starts_with(&format!("/content/{member}"))), "{pointers:?}");
    }
    let mut body = email_request();
    body["content"]["headers"] = json!({"X-Order": "42", "List-Unsubscribe": "<https://x.example/u>"});
    assert_eq!(app.send("good", &body).await.status, 202);
}

#[tokio::test]
async fn invalid_attachment_fields_are_rejected() {
    let app = TestApp::new().await;
    let valid_attachment =
        json!({"filename": "a.pdf", "content_type": "application/pdf", "base64": "AAEC", "cid": "logo@x"});
    for (member, value, pointer) in [
        ("base64", json!("AAE"), "base64"),
        ("base64", json!("A A="), "base64"),
        ("base64", json!(7), "base64"),
        ("content_type", json!("pdf"), "content_type"),
        ("content_type", json!("multipart/mixed"), "content_type"),
        ("content_type", json!("text/plain\r\nX: y"), "content_type"),
        ("filename", json!("a\nb"), "filename"),
        ("filename", json!(""), "filename"),
        ("cid", json!("<x>"), "cid"),
        ("cid", json!("logo@x"), "cid"),
        ("size", json!(3), "size"),
    ] {
        let mut body = email_request();
        let mut attachment = valid_attachment.clone();
        attachment["cid"] = json!("other@x");
        attachment[member] = value;
        body["content"]["attachments"] = json!([valid_attachment, attachment]);
        assert_eq!(error_pointers(&app, &body).await, [format!("/content/attachments/1/{pointer}")]);
    }
    let mut body = email_request();
    body["content"]["attachments"] = json!([{}]);
    let missing_field_pointers =
        ["base64", "content_type", "filename"].map(|name| format!("/content/attachments/0/{name}"));
    assert_eq!(error_pointers(&app, &body).await, missing_field_pointers);
    body["content"]["attachments"] = json!([valid_attachment]);
    assert_eq!(app.send("good", &body).await.status, 202);
}

#[tokio::test]
async fn limits_are_exact_at_the_boundary() {
    let app = TestApp::new().await;
    let metadata = |bytes: usize| json!({"m": "x".repeat(bytes - r#"{"m":""}"#.len())});
    let time_from_now = |delay: Duration| json!(rfc3339(app.clock.now().plus(delay)));
    let cc_addresses =
        |count: usize| json!((0..count).map(|index| format!("c{index}@example.com")).collect::<Vec<_>>());
    let minute = Duration::from_secs(60);
    for (pointer, member, valid_value, invalid_value) in [
        ("/metadata", "metadata", metadata(4096), metadata(4097)),
        ("/send_at", "send_at", time_from_now(90 * DAY - minute), time_from_now(90 * DAY + minute)),
        ("/group", "group", json!("é".repeat(255)), json!("é".repeat(256))),
        ("/scope", "scope", json!("s"), json!("")),
        (
            "/to",
            "content",
            json!({"subject": "S", "text": "T", "cc": cc_addresses(49)}),
            json!({"subject": "S", "text": "T", "cc": cc_addresses(50)}),
        ),
    ] {
        let mut body = email_request();
        body[member] = valid_value;
        let response = app.send(&format!("good-{member}"), &body).await;
        assert_eq!(response.status, 202, "{member}: {}", response.text);
        body[member] = invalid_value;
        assert_eq!(error_pointers(&app, &body).await, [pointer], "{member}");
    }
    let mut body = email_request();
    body["send_at"] = time_from_now(minute);
    body["expires_at"] = body["send_at"].clone();
    assert_eq!(error_pointers(&app, &body).await, ["/expires_at"]);
}

#[tokio::test]
async fn push_data_must_be_strings_under_unreserved_names() {
    let app = TestApp::new().await;
    let mut body = json!({"class": "receipt", "channels": ["push"],
        "to": {"devices": [{"kind": "fcm", "token": "t1"}]}, "content": {"push": {}}});
    for (push, pointers) in [
        (json!({}), vec!["/content/push"]),
        (json!({"data": {"a": 1}}), vec!["/content/push/data/a"]),
        (
            json!({"data": {"from": "x", "google.x": "y"}}),
            vec!["/content/push/data/from", "/content/push/data/google.x"],
        ),
        (json!({"title": "T", "badge": -1}), vec!["/content/push/badge"]),
        (json!({"title": "T", "colour": "red"}), vec!["/content/push/colour"]),
        (json!({"title": "a\u{1}b"}), vec!["/content/push/title"]),
    ] {
        body["content"]["push"] = push;
        assert_eq!(error_pointers(&app, &body).await, pointers);
    }
}

#[tokio::test]
async fn a_malformed_token_fails_only_its_own_delivery() {
    let app = TestApp::new().await;
    let body = json!({"class": "receipt", "channels": ["push"], "content": {"push": {"title": "T"}},
        "to": {"devices": [{"kind": "apns", "token": "a".repeat(64)}, {"kind": "apns", "token": "not a token!"},
            {"kind": "web_push", "subscription": {"endpoint": "https://push.example/x", "keys": {"auth": "a", "p256dh": "b"}}}]}});
    let response = app.send("k", &body).await;
    assert_eq!(response.status, 202, "{}", response.text);
    let notification = app.get(response.header("location").unwrap()).await.json();
    let slots: Vec<_> = notification["deliveries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|delivery| delivery["slot"].as_str().unwrap())
        .collect();
    assert_eq!(slots, ["device/0", "device/1", "device/2"]);
    // One delivery fails permanently and the other two proceed: each has its own result.
    let first_delivery = app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let second_delivery = app.claim_and_settle(provider_call_event(refused_outcome)).await;
    let third_delivery = app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let ids: std::collections::BTreeSet<_> = [first_delivery.id, second_delivery.id, third_delivery.id].into();
    assert_eq!(ids.len(), 3);
    let notification = app.get(response.header("location").unwrap()).await.json();
    let mut states: Vec<_> =
        notification["deliveries"].as_array().unwrap().iter().map(|delivery| delivery["state"].clone()).collect();
    states.sort_by_key(ToString::to_string);
    assert_eq!(states, [json!("accepted"), json!("accepted"), json!("failed")]);
}

#[tokio::test]
async fn each_email_recipient_gets_a_separate_delivery() {
    let app = TestApp::new().await;
    let mut body = email_request();
    body["content"]["cc"] = json!(["bob@example.com"]);
    body["content"]["bcc"] = json!(["Eve <eve@example.com>"]);
    let response = app.send("k", &body).await;
    let notification = app.get(response.header("location").unwrap()).await.json();
    let addresses: Vec<_> =
        notification["deliveries"].as_array().unwrap().iter().map(|delivery| delivery["address"].clone()).collect();
    assert_eq!(addresses, ["a…@example.com", "b…@example.com", "e…@example.com"]);
    // The request is retried after the second recipient failed: nobody gets a second copy.
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    app.claim_and_settle(provider_call_event(refused_outcome)).await;
    let duplicate_response = app.send("k", &body).await;
    assert!(duplicate_response.is_replayed());
    let notification = app.get(response.header("location").unwrap()).await.json();
    assert_eq!(notification["deliveries"].as_array().unwrap().len(), 3);
}

#[tokio::test]
async fn a_malformed_locale_is_refused_but_an_unsupported_one_is_accepted() {
    let app = TestApp::new().await;
    let request_with_locale = |locale: &str| json!({"class": "receipt", "to": {"email": "ann@example.com", "locale": locale}, "content": {"subject": "a", "text": "b"}});
    for locale in ["german", "Deutsch", "d", "12", "xx-bad!", "en_"] {
        assert_eq!(error_pointers(&app, &request_with_locale(locale)).await, ["/to/locale"], "{locale}");
    }
    for locale in ["xx", "pt_BR", "zh-Hant-TW", "en-u-ca-gregory"] {
        assert_eq!(app.send(locale, &request_with_locale(locale)).await.status, 202, "{locale}");
    }
}

#[tokio::test]
async fn a_misplaced_field_is_reported_with_its_correct_location() {
    let app = TestApp::new().await;
    let body = json!({"class": "receipt", "to": {"email": "ann@example.com", "cc": ["bob@example.com"]}, "bcc": [],
        "content": {"subject": "a", "text": "b", "data": {}}});
    let response = app.send("k", &body).await.json();
    let errors: Vec<_> = response["errors"]
        .as_array()
        .unwrap()
        .iter()
        .map(|error| (error["pointer"].clone(), error["detail"].clone()))
        .collect();
    let belongs_at = |actual_pointer: &str, correct_pointer: &str| {
        (json!(actual_pointer), json!(format!("unknown field; it belongs at {correct_pointer}")))
    };
    assert_eq!(
        errors,
        [belongs_at("/bcc", "/content/bcc"), belongs_at("/content/data", "/data"), belongs_at("/to/cc", "/content/cc")]
    );
}

#[tokio::test]
async fn template_version_is_pinned_and_rendered_on_accept() {
    let app = TestApp::new().await;
    let sample = include_str!("../../../../templates/order_shipped/sample.json");
    let mut body =
        json!({"class": "receipt", "to": {"email": "ann@example.com", "locale": "sv-SE"}, "template": "order_shipped"});
    let missing_data_pointers = error_pointers(&app, &body).await;
    assert!(
        !missing_data_pointers.is_empty() && missing_data_pointers.iter().all(|pointer| pointer.starts_with("/data")),
        "{missing_data_pointers:?}"
    );
    body["data"] = serde_json::from_str(sample).unwrap();
    let response = app.send("k", &body).await;
    assert_eq!(response.status, 202, "{}", response.text);
    let notification = app.get(response.header("location").unwrap()).await.json();
    assert_eq!(
        (&notification["template"]["name"], &notification["template"]["locale"]),
        (&json!("order_shipped"), &json!("sv"))
    );
    assert!(!notification["template"]["version"].as_str().unwrap().is_empty());
}
