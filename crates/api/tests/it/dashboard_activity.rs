//! The dashboard's activity list: filters, the live tail, recipients and subjects, and requests with the same content.

use std::time::Duration;

use belfry_admin::users::Role;
use serde_json::{Value, json};

use crate::test_app::{TestApp, accepted_outcome, provider_call_event};
use crate::test_dashboard::dashboard_app;

const ACTIVITY_PATH: &str = "/admin/api/activity";
const CONTENT_PATH: &str = "/admin/api/activity/content";

fn inline_email(class: &str, subject: &str) -> Value {
    json!({"class": class, "to": {"email": "Ann Lee <ann@example.com>", "recipient": "ann"}, "channels": ["email"],
        "content": {"subject": subject, "text": "Hello"}})
}

fn shipped_email(class: &str, order: u32) -> Value {
    json!({"class": class, "to": {"email": "ann@example.com"}, "template": "order_shipped", "data": {"order": order}})
}

async fn send_and_get_id(app: &TestApp, key: &str, request: &Value) -> String {
    let response = app.send(key, request).await;
    assert_eq!(response.status, 202, "{}", response.text);
    response.json()["id"].as_str().unwrap().to_owned()
}

fn ids(rows: &Value) -> Vec<&str> {
    rows.as_array().unwrap().iter().map(|row| row["id"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn filters_combine_and_only_support_roles_search_for_people() {
    let app = dashboard_app().await;
    let receipt_id = send_and_get_id(&app, "a", &inline_email("receipt", "Receipt")).await;
    send_and_get_id(&app, "b", &inline_email("marketing", "Sale")).await;
    send_and_get_id(&app, "c", &shipped_email("receipt", 7)).await;
    let (viewer, support) = (app.sign_in(Role::Viewer).await, app.sign_in(Role::Support).await);
    let filters = json!({"class": "receipt", "channel": "email", "state": "queued", "recipient": "ann"});
    let page = support.post(ACTIVITY_PATH, filters.clone()).await;
    assert_eq!((ids(&page["data"]), &page["data"][0]["recipient"]), (vec![receipt_id.as_str()], &json!("ann")));
    assert_eq!(viewer.post_status(ACTIVITY_PATH, filters).await, 403);
    assert!(app.audit_entries().await[0].starts_with("viewer|POST /admin/api/activity|Denied"));
    let page = viewer.post(ACTIVITY_PATH, json!({"class": "marketing"})).await;
    assert_eq!(page["data"][0]["recipient"], "a…");
    assert!(!page.to_string().contains("ann@") && !page.to_string().contains("Sale"), "{page}");
    for (provider, expected_count) in [(&page["data"][0]["deliveries"][0]["provider"], 2), (&json!("other"), 0)] {
        // A delivery's provider can change through failover, so the live tail must search even though no new
        // notification has arrived.
        let filters = json!({"class": "receipt", "provider": provider, "head": page["head"]});
        assert_eq!(ids(&viewer.post(ACTIVITY_PATH, filters).await["data"]).len(), expected_count, "{provider}");
    }
}

#[tokio::test]
async fn the_live_tail_searches_only_after_a_new_notification_and_refreshes_shown_rows() {
    let app = dashboard_app().await;
    let viewer = app.sign_in(Role::Viewer).await;
    assert_eq!(viewer.post(ACTIVITY_PATH, json!({"head": ""})).await["unchanged"], true);
    let first_id = send_and_get_id(&app, "a", &inline_email("receipt", "One")).await;
    assert_eq!(viewer.post(ACTIVITY_PATH, json!({"head": ""})).await["head"], first_id);
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let tail = viewer.post(ACTIVITY_PATH, json!({"head": first_id, "refresh": [first_id]})).await;
    assert_eq!((&tail["unchanged"], &tail["data"]), (&json!(true), &json!([])));
    assert_eq!(tail["refreshed"][0]["state"], "accepted");
    assert_eq!(
        ids(&viewer.post(ACTIVITY_PATH, json!({"head": first_id, "state": "accepted"})).await["data"]),
        [first_id.as_str()]
    );
    let second_id = send_and_get_id(&app, "b", &inline_email("receipt", "Two")).await;
    assert_eq!(
        ids(&viewer.post(ACTIVITY_PATH, json!({"head": first_id})).await["data"]),
        [second_id.as_str(), first_id.as_str()]
    );
}

#[tokio::test]
async fn only_operators_see_subjects_and_never_those_of_login_codes() {
    let app = dashboard_app().await;
    let inline_id = send_and_get_id(&app, "a", &inline_email("receipt", "Your receipt")).await;
    let templated_id = send_and_get_id(&app, "b", &shipped_email("receipt", 7)).await;
    let login_code_id = send_and_get_id(&app, "c", &inline_email("code", "Your code is 123456")).await;
    let request = json!({"ids": [inline_id, templated_id, login_code_id]});
    assert_eq!(app.sign_in(Role::Manager).await.post_status(CONTENT_PATH, request.clone()).await, 403);
    let for_support = app.sign_in(Role::Support).await.post(CONTENT_PATH, request.clone()).await;
    assert_eq!(for_support["data"][&inline_id], json!({"to": null, "name": null, "subject": null, "hidden": null}));
    let operator = app.sign_in(Role::Operator).await;
    let content = operator.post(CONTENT_PATH, request.clone()).await["data"].take();
    assert_eq!(
        content[&inline_id],
        json!({"to": "ann@example.com", "name": "Ann Lee", "subject": "Your receipt", "hidden": null})
    );
    assert_eq!(content[&templated_id]["subject"], "Order 7 has shipped");
    assert_eq!(content[&login_code_id], json!({"to": null, "name": null, "subject": null, "hidden": "login_code"}));
    // Polling adds at most one audit entry every 15 minutes.
    for (minutes, expected_count) in [(14, 1), (1, 2)] {
        app.clock.advance(Duration::from_secs(minutes * 60));
        operator.post(CONTENT_PATH, request.clone()).await;
        let is_content_view_entry =
            |entry: &&String| entry.starts_with("operator|viewed recipients and subjects in acme/live|");
        assert_eq!(app.audit_entries().await.iter().filter(is_content_view_entry).count(), expected_count);
    }
}

#[tokio::test]
async fn another_tenants_content_is_not_shown() {
    let app = dashboard_app().await;
    let other_key = app.create_api_key("other", "live", "main", crate::test_app::ALL_PERMISSIONS).await;
    let app = TestApp { api_key: other_key, ..app };
    let id = send_and_get_id(&app, "a", &inline_email("receipt", "Private")).await;
    assert_eq!(app.sign_in(Role::Admin).await.post(CONTENT_PATH, json!({"ids": [id]})).await, json!({"data": {}}));
}

#[tokio::test]
async fn the_same_content_list_contains_only_notifications_with_identical_content() {
    let app = dashboard_app().await;
    let viewer = app.sign_in(Role::Viewer).await;
    // Marketing emails have unsubscribe links, which make each rendered message unique.
    for class in ["receipt", "marketing"] {
        let mut sent_ids = Vec::new();
        for (key, order) in [("first", 7), ("other order", 8), ("again", 7)] {
            let mut request = shipped_email(class, order);
            request["reference"] = key.into();
            sent_ids.push(send_and_get_id(&app, &format!("{class}-{}", sent_ids.len()), &request).await);
            app.claim_and_settle(provider_call_event(accepted_outcome)).await;
        }
        let path = |index: usize| format!("/admin/api/notifications/{}/same-content", sent_ids[index]);
        assert_eq!(ids(&viewer.get(&path(0)).await["data"]), [sent_ids[2].as_str()], "{class}");
        assert_eq!(viewer.get(&path(1)).await, json!({"data": [], "is_complete": true}), "{class}");
    }
}
