//! A preference means the same with every credential, and what `GET` returns can be copied.

use serde_json::{Value, json};

use crate::test_tracker::{Tracker, effective, message};

const PATCH: &str = "PATCH /v1/preferences/ann";

async fn token(tracker: &Tracker) -> String {
    let grant = tracker.ok("POST /v1/recipients/ann/token", json!({"can": ["preferences"]})).await.json();
    grant["token"].as_str().unwrap().to_owned()
}

async fn patch_as(tracker: &Tracker, bearer: &str, body: &Value) -> Value {
    let response = tracker.call_as(bearer, PATCH, body.clone()).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

/// Whether the class and its category `mentions` are sent by email.
fn emails(preferences: &Value) -> [bool; 2] {
    ["marketing", "mentions"].map(|name| effective(preferences, name)["channels"]["email"] == true)
}

#[tokio::test]
async fn a_key_and_a_token_store_the_same() {
    let tracker = Tracker::new().await;
    tracker.ok("POST /v1/notifications", message("north", "mentions")).await;
    let off = json!({"marketing": {"email": false}});
    let row_only = json!({"marketing": {"email": false, "unaffected": ["comments", "mentions"]}});
    let bearers = [tracker.app.api_key.clone(), token(&tracker).await];
    for (body, expected_emails, expected_rows) in [
        (json!({"categories": off}), [false, false], json!({})),
        (json!({"categories": {"marketing": {"all": false, "email": true}}}), [true, true], json!({})),
        (json!({"row_only": off}), [false, true], row_only),
        (json!({"class_enabled": {"marketing": false}}), [false, false], json!({})),
    ] {
        for bearer in &bearers {
            tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
            let preferences = patch_as(&tracker, bearer, &body).await;
            assert_eq!(emails(&preferences), expected_emails, "{body}");
            assert_eq!(preferences["row_only"], expected_rows, "{body}");
        }
    }
}

#[tokio::test]
async fn an_opt_out_from_a_class_that_is_sent_itself_covers_its_categories_with_every_credential() {
    let tracker = Tracker::new().await;
    tracker.ok("POST /v1/notifications", message("north", "marketing")).await;
    for bearer in [tracker.app.api_key.clone(), token(&tracker).await] {
        tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
        let preferences = patch_as(&tracker, &bearer, &json!({"categories": {"marketing": {"email": false}}})).await;
        assert_eq!(emails(&preferences), [false, false]);
        assert_eq!(preferences["row_only"], json!({}));
        assert_eq!(tracker.received().await, [""; 0]);
    }
}

#[tokio::test]
async fn a_response_can_be_put_to_another_recipient() {
    let tracker = Tracker::new().await;
    let changes = [
        json!({"categories": {"marketing": {"email": false, "expo": false}}}),
        json!({"categories": {"marketing": {"all": false, "email": true}, "comments": {"email": true}}}),
        json!({"row_only": {"marketing": {"email": false, "push": false}}}),
        json!({"row_only": {"marketing": {"email": true, "push": true}, "comments": {"email": false}}}),
        json!({"class_enabled": {"marketing": false}}),
    ];
    for (index, first) in changes.iter().enumerate() {
        tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
        for (step, change) in [first].into_iter().chain(changes.iter().rev()).chain(&changes).enumerate() {
            tracker.ok(PATCH, change.clone()).await;
            if step == 3 {
                tracker.ok(&format!("PUT /v1/categories/later{index}"), json!({"class": "marketing"})).await;
            }
            let original = tracker.app.get("/v1/preferences/ann").await.json();
            tracker.ok("DELETE /v1/preferences/bob", Value::Null).await;
            let copy = tracker.ok("PUT /v1/preferences/bob", original.clone()).await.json();
            for field in ["every", "categories", "row_only", "quiet_hours", "effective"] {
                assert_eq!(copy[field], original[field], "{index} {step} {field}");
            }
        }
    }
}

#[tokio::test]
async fn a_put_lifts_no_opt_out_by_leaving_it_out() {
    let tracker = Tracker::new().await;
    let off = json!({"email": false});
    let stored = json!({
        "every": {"sms": false, "chat": true},
        "categories": {"mentions": off, "transactional": off, "comments": {"email": true}},
        "row_only": {"receipt": off},
        "quiet_hours": {"start": "22:00", "end": "07:00"},
    });
    let response_of_another = tracker.app.get("/v1/preferences/bob").await.json();
    for route in ["/v1/preferences/ann", "/v1/preferences/ann?brand=north"] {
        let mut response = response_of_another.clone();
        response["brand"] = json!(route.split_once('=').map(|(_, brand)| brand));
        for body in [json!({}), json!({"frequency": {}}), json!({"categories": {}, "row_only": {}}), response] {
            let before = tracker.ok(&format!("PATCH {route}"), stored.clone()).await.json();
            let after = tracker.ok(&format!("PUT {route}"), body.clone()).await.json();
            let mut opt_outs = before["categories"].clone();
            opt_outs.as_object_mut().unwrap().remove("comments").unwrap();
            assert_eq!([&after["every"], &after["categories"]], [&json!({"sms": false}), &opt_outs], "{route} {body}");
            assert_eq!([&after["row_only"], &after["quiet_hours"]], [&before["row_only"], &before["quiet_hours"]]);
            for name in ["mentions", "transactional", "receipt"] {
                assert_eq!(effective(&after, name)["channels"]["email"], false, "{route} {body} {name}");
            }
        }
    }
}

#[tokio::test]
async fn a_put_lifts_the_opt_outs_that_it_names() {
    let tracker = Tracker::new().await;
    tracker.ok(PATCH, json!({"every": {"sms": false}, "categories": {"marketing": {"email": false}}})).await;
    let body = json!({"unset": [{"channel": "sms"}], "categories": {"marketing": {"email": true}}});
    let saved = tracker.ok("PUT /v1/preferences/ann", body).await.json();
    assert_eq!(emails(&saved), [true, true]);
    assert_eq!(saved["every"], json!({}));
}

#[tokio::test]
async fn a_put_of_one_row_lifts_no_opt_out_of_another() {
    let tracker = Tracker::new().await;
    let row = |settings: Value| json!({"row_only": {"marketing": settings}});
    tracker.ok(PATCH, json!({"categories": {"marketing": {"email": false}}})).await;
    let saved = tracker.ok("PUT /v1/preferences/ann", row(json!({"email": true}))).await.json();
    assert_eq!(emails(&saved), [true, false]);

    tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
    tracker.ok(PATCH, row(json!({"email": false}))).await;
    tracker.ok("PUT /v1/categories/later", json!({"class": "marketing"})).await;
    for settings in [json!({"sms": false}), json!({"sms": false, "unaffected": ["comments", "later", "mentions"]})] {
        let saved = tracker.ok("PUT /v1/preferences/ann", row(settings)).await.json();
        assert_eq!(emails(&saved), [false, true]);
        assert_eq!(effective(&saved, "later")["channels"]["email"], false);
    }
}

#[tokio::test]
async fn a_value_that_was_edited_in_a_response_becomes_a_plain_setting() {
    let tracker = Tracker::new().await;
    tracker.ok(PATCH, json!({"categories": {"marketing": {"email": false}}})).await;
    let mut preferences = tracker.ok(PATCH, json!({"row_only": {"marketing": {"email": true}}})).await.json();
    assert_eq!(emails(&preferences), [true, false]);
    assert_eq!(preferences["row_only"]["marketing"]["replaces"], json!({"email": false}));
    preferences["categories"]["marketing"]["email"] = false.into();
    let saved = tracker.ok("PUT /v1/preferences/ann", preferences).await.json();
    assert_eq!(emails(&saved), [false, false]);
    assert_eq!(saved["row_only"], json!({}));
}

#[tokio::test]
async fn a_field_that_would_have_no_effect_is_refused() {
    const PUT: &str = "PUT /v1/preferences/ann";
    let tracker = Tracker::new().await;
    let row = |settings: Value| json!({"row_only": {"marketing": settings}});
    let import = json!({"recipients": [{"id": "bob", "preferences": row(json!({"email": false}))}]});
    for (route, body, pointer) in [
        (PATCH, row(json!({"all": false})), "/row_only/marketing/all"),
        (PATCH, row(json!({"apns": false})), "/row_only/marketing"),
        (PATCH, row(json!({"email": false, "unaffected": []})), "/row_only/marketing/unaffected"),
        (PATCH, json!({"row_only": {"nothing": {"email": false}}}), "/row_only/nothing"),
        (PATCH, json!({"class_enabled": {"mentions": false}}), "/class_enabled/mentions"),
        (PATCH, json!({"class_enabled": {"code": false}}), "/class_enabled/code"),
        (PUT, json!({"row_only": {"code": {"email": false}}}), "/row_only/code"),
        (PUT, json!({"class_enabled": {"marketing": false}}), "/class_enabled"),
        (PUT, json!({"effective": [], "brand": "north"}), "/brand"),
        (PUT, json!({"workspaces": {}}), "/workspaces"),
        ("POST /v1/recipients", import, "/recipients/0/preferences/row_only"),
    ] {
        tracker.assert_invalid(route, body, pointer).await;
    }
}
