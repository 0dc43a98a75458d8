//! Storing, reading and deleting workflow definitions over HTTP.

use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const WORKFLOW_PATH: &str = "/v1/workflows/shipping";
const OPERATOR_KEY: &str = "operator-0123456789abcdef0123456789abcdef";

async fn operator_app() -> TestApp {
    let options = TestAppOptions { bootstrap_key: Some(OPERATOR_KEY.into()), ..TestAppOptions::default() };
    TestApp { api_key: OPERATOR_KEY.into(), ..TestApp::with_options(options).await }
}

fn definition(delay: &str) -> Value {
    let steps = json!([{"name": "wait", "delay": delay}, {"name": "mail", "send": {"template": "order_shipped"}}]);
    json!({"class": "receipt", "steps": steps})
}

async fn put(app: &TestApp, path: &str, body: &Value) -> TestResponse {
    app.request(Method::PUT, path).json(body).send().await
}

#[tokio::test]
async fn a_workflow_is_versioned_by_content_and_versions_stay_readable_after_deletion() {
    let app = operator_app().await;
    let create_response = put(&app, WORKFLOW_PATH, &definition("1h")).await;
    assert_eq!(create_response.status, 201, "{}", create_response.text);
    let duplicate_response = put(&app, WORKFLOW_PATH, &definition("1h")).await;
    assert_eq!((duplicate_response.status.as_u16(), duplicate_response.json()), (200, create_response.json()));
    let replaced_workflow = put(&app, WORKFLOW_PATH, &definition("2h")).await.json();
    assert_ne!(replaced_workflow["version"], create_response.json()["version"]);
    assert_eq!(app.get("/v1/workflows").await.json()["data"], json!([replaced_workflow]));

    for _ in 0..2 {
        assert_eq!(app.request(Method::DELETE, WORKFLOW_PATH).send().await.status, 204);
    }
    assert_eq!(app.get(WORKFLOW_PATH).await.status, 404);
    let first_version = app
        .get(&format!("{WORKFLOW_PATH}?version={}", create_response.json()["version"].as_str().unwrap()))
        .await
        .json();
    assert_eq!((&first_version["origin"], &first_version["definition"]), (&json!("history"), &definition("1h")));
}

#[tokio::test]
async fn a_template_must_have_content_for_the_channels_of_its_step() {
    let app = operator_app().await;
    let with_channel = |channel: &str| json!({"class": "receipt", "steps": [{"name": "code", "send": {"template": "login_code", "channels": [channel]}}]});
    let error_response = put(&app, WORKFLOW_PATH, &with_channel("chat")).await;
    assert_eq!(error_response.error_pointers(), ["/steps/0/send/template"], "{}", error_response.text);
    assert!(
        error_response.text.contains("step `code`: `send.template`: has no content for chat"),
        "{}",
        error_response.text
    );
    for channel in ["email", "webhook"] {
        assert_eq!(put(&app, &format!("{WORKFLOW_PATH}?dry_run=true"), &with_channel(channel)).await.status, 200);
    }
}

#[tokio::test]
async fn validation_errors_point_at_their_fields_and_nothing_is_stored() {
    let app = operator_app().await;
    for (pointer, value) in [("/steps/0/delay", "soon"), ("/class", "reciept"), ("/steps/1/send/template", "absent")] {
        let mut body = definition("1h");
        *body.pointer_mut(pointer).unwrap() = json!(value);
        let response = put(&app, WORKFLOW_PATH, &body).await;
        assert_eq!((response.status.as_u16(), response.error_pointers()), (422, vec![pointer.to_owned()]));
    }
    assert_eq!(put(&app, "/v1/workflows/Shipping", &definition("1h")).await.error_pointers(), ["/path/name"]);
    assert_eq!(put(&app, &format!("{WORKFLOW_PATH}?dry_run=true"), &definition("1h")).await.status, 200);
    assert_eq!(app.get(WORKFLOW_PATH).await.status, 404);
}

#[tokio::test]
async fn a_definition_is_returned_as_it_was_stored() {
    let app = operator_app().await;
    assert_eq!(put(&app, "/v1/categories/comments", &json!({"class": "transactional"})).await.status, 201);
    let batch = json!({"name": "chosen", "batch": {"windows": {"daily": "08:00", "weekly": "7d"}}});
    let steps = json!([batch, {"name": "mail", "send": {"template": "digest"}}]);
    let definition = json!({"category": "comments", "steps": steps});
    let created = put(&app, WORKFLOW_PATH, &definition).await;
    assert_eq!(created.json()["definition"], definition, "{}", created.text);
    assert_eq!(app.get(WORKFLOW_PATH).await.json()["definition"], definition);
    assert_eq!(app.get("/v1/workflows").await.json()["data"][0]["definition"], definition);
    assert_eq!(put(&app, WORKFLOW_PATH, &created.json()["definition"]).await.json(), created.json());
}

#[tokio::test]
async fn a_step_that_cannot_work_is_refused() {
    let app = operator_app().await;
    let mail = json!({"name": "a", "send": {"template": "order_shipped"}});
    let fallback = |condition: &str| json!({"name": "b", "if": condition, "send": {"template": "order_shipped"}});
    let delay = json!({"name": "wait", "delay": "5m"});
    let until = json!({"name": "day", "delay": {"until": "{{ data.at }}", "before": "1d", "if_past": "skip"}});
    for (steps, pointer) in [
        (json!([mail, fallback("not steps.a.sent")]), Some("/steps/1/if")),
        (json!([mail, delay, fallback("not steps.a.seen")]), Some("/steps/2/if")),
        (json!([until, delay, mail]), Some("/steps/0/delay/if_past")),
        (json!([mail, delay, fallback("not steps.a.sent")]), None),
        (json!([mail, fallback("steps.a.failed")]), None),
        (json!([until, mail]), None),
    ] {
        let response = put(&app, WORKFLOW_PATH, &json!({"class": "receipt", "steps": steps})).await;
        match pointer {
            Some(pointer) => assert_eq!(response.error_pointers(), [pointer], "{steps}"),
            None => assert!(response.status.is_success(), "{steps}: {}", response.text),
        }
    }
}
