//! Email addresses, alternative bodies and raw headers in requests.

use belfry_core::ports::deliveries::{DeliveryStore as _, Owner, PlannedNotification};
use belfry_domain::NotificationId;
use belfry_request::canonical::fingerprint;
use belfry_request::json::parse;
use serde_json::{Value, json};

use crate::test_app::*;

const ADDRESS_LIST: &str = "ann@example.com, Bo <bo@example.com>";

fn email_request(to: &str, content_fields: &Value) -> Value {
    let mut content = json!({"subject": "S", "text": "T"});
    content.as_object_mut().unwrap().extend(content_fields.as_object().unwrap().clone());
    json!({"class": "receipt", "to": {"email": to}, "content": content})
}

#[tokio::test]
async fn comma_separated_addresses_are_rejected_in_single_address_fields() {
    let app = TestApp::new().await;
    let response =
        app.send("k", &email_request(ADDRESS_LIST, &json!({"from": ADDRESS_LIST, "reply_to": [ADDRESS_LIST]}))).await;
    assert_eq!(response.error_pointers(), ["/content/from", "/content/reply_to/0", "/to/email"]);
    assert!(response.text.contains("must be one address"), "{}", response.text);
    for name in ["Lee, Ann", "\"ann@example.com, Bo\""] {
        let response =
            app.send(&name.len().to_string(), &email_request(&format!("{name} <bo@example.com>"), &json!({}))).await;
        assert_eq!(response.status, 202, "{}", response.text);
    }
}

#[tokio::test]
async fn the_retry_of_a_stored_request_with_an_address_list_is_a_duplicate() {
    let (app, body) = (TestApp::new().await, email_request(ADDRESS_LIST, &json!({})));
    // Store a record under the request's id and fingerprint, as an older version that allowed address lists would have
    // done.
    let scratch_app = TestApp::new().await;
    let id: NotificationId = scratch_app.send("k", &email_request("bo@example.com", &json!({}))).await.json()["id"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap();
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    let mut record = scratch_app.store.read(&owner, id).await.unwrap().unwrap();
    record.notification.fingerprint =
        fingerprint(&app.services.platform.secret, &parse(body.to_string().as_bytes()).unwrap(), None);
    let legacy_notification = PlannedNotification {
        entry_point: record.notification.entry_point,
        notification: record.notification,
        deliveries: record.deliveries,
        attachments: Vec::new(),
        inputs: scratch_app.store.get_inputs(id).await.unwrap().unwrap(),
        collapse_groups: vec![None],
        recipient_hash: None,
    };
    app.store.accept(vec![legacy_notification]).await.unwrap();
    let response = app.send("k", &body).await;
    assert!(response.is_replayed(), "{}", response.text);
}

#[tokio::test]
async fn invalid_alternatives_and_raw_headers_are_rejected_by_field() {
    let app = TestApp::new().await;
    let alternative = |content_type: &str| json!({"alternatives": [{"content_type": content_type, "text": "t"}]});
    let header = |name: &str, value: &str| {
        let raw_headers = json!([{"name": name, "value": value}]);
        json!({"headers": {"List-ID": "<a>"}, "raw_headers": raw_headers})
    };
    for (fields, pointer) in [
        (alternative("application/pdf"), "/content/alternatives/0/content_type"),
        (alternative("text/html"), "/content/alternatives/0/content_type"),
        (alternative("text/calendar; charset=latin1"), "/content/alternatives/0/content_type"),
        (json!({"alternatives": [{"content_type": "text/calendar"}]}), "/content/alternatives/0/text"),
        (header("Message-ID", "<a@b>"), "/content/raw_headers/0/name"),
        (header("list-id", "<b>"), "/content/raw_headers/0/name"),
        (header("X-A", "a\r\nBcc: b"), "/content/raw_headers/0/value"),
    ] {
        assert_eq!(
            app.send("k", &email_request("ann@example.com", &fields)).await.error_pointers(),
            [pointer],
            "{fields}"
        );
    }
}
