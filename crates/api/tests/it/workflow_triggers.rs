//! Triggering and cancelling workflows over HTTP, and reading their runs.

use std::time::Duration;

use belfry_core::ports::api_keys::KeyPermission;
use belfry_workflows::worker::run_until_idle;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const TRIGGER_PATH: &str = "/v1/workflows/shipping/trigger";
const HOUR: Duration = Duration::from_secs(3600);

/// Starts a server with the workflow `shipping`, and the topic `buyers` of three stored recipients.
async fn app_with_workflow_steps(steps: Value) -> TestApp {
    let app = TestApp::with_options(TestAppOptions { frozen_clock: true, ..TestAppOptions::default() }).await;
    let app = TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app };
    let definition = json!({"class": "receipt", "steps": steps});
    let put_response = app.request(Method::PUT, "/v1/workflows/shipping").json(&definition).send().await;
    assert_eq!(put_response.status, 201, "{}", put_response.text);
    for name in ["ann", "bob", "cat"] {
        put_recipient(&app, name, json!({})).await;
    }
    post(&app, "/v1/topics/buyers/subscribers", &json!({"add": ["ann", "bob", "cat"]})).await;
    app
}

async fn delayed_mail_app() -> TestApp {
    app_with_workflow_steps(
        json!([{"name": "wait", "delay": "1h"}, {"name": "mail", "send": {"template": "order_shipped"}}]),
    )
    .await
}

async fn put_recipient(app: &TestApp, name: &str, attributes: Value) {
    let profile = json!({"email": format!("{name}@example.com"), "attributes": attributes});
    let response = app.request(Method::PUT, &format!("/v1/recipients/{name}")).json(&profile).send().await;
    assert!(response.status.is_success(), "{}", response.text);
}

async fn post(app: &TestApp, path: &str, body: &Value) -> TestResponse {
    app.request(Method::POST, path).json(body).send().await
}

async fn post_with_key(app: &TestApp, path: &str, key: &str, body: &Value) -> TestResponse {
    app.request(Method::POST, path).idempotency_key(key).json(body).send().await
}

fn order_trigger() -> Value {
    json!({"to": {"topics": ["buyers"]}, "actor": "bob", "data": {"order": 42}, "cancel_key": "order-42"})
}

/// Triggers the workflow, does all the work that is due, and returns the trigger's path.
async fn trigger_and_process(app: &TestApp, key: &str, body: &Value) -> String {
    let response = post_with_key(app, TRIGGER_PATH, key, body).await;
    assert_eq!(response.status, 202, "{}", response.text);
    run_until_idle(&app.workflows.worker).await.unwrap();
    response.header("location").unwrap().to_owned()
}

async fn only_run_of(app: &TestApp, recipient: &str) -> Value {
    let runs = app.get(&format!("/v1/recipients/{recipient}/runs")).await.json();
    assert_eq!(runs["data"].as_array().unwrap().len(), 1, "{runs}");
    runs["data"][0].clone()
}

#[tokio::test]
async fn a_repeated_trigger_is_a_duplicate_and_a_changed_one_is_a_conflict() {
    let app = delayed_mail_app().await;
    let first_response = post_with_key(&app, TRIGGER_PATH, "k", &order_trigger()).await;
    let duplicate_response = post_with_key(&app, TRIGGER_PATH, "k", &order_trigger()).await;
    assert_eq!((first_response.status.as_u16(), first_response.is_replayed()), (202, false));
    assert_eq!(
        (duplicate_response.status.as_u16(), duplicate_response.is_replayed(), &duplicate_response.text),
        (202, true, &first_response.text)
    );

    let mut changed_trigger = order_trigger();
    changed_trigger["data"]["order"] = json!(43);
    let conflict_response = post_with_key(&app, TRIGGER_PATH, "k", &changed_trigger).await;
    assert_eq!(conflict_response.problem(), (422, "key_reused".into()));
    assert!(conflict_response.error_pointers()[0].starts_with("/data"), "{}", conflict_response.text);
    assert_eq!(app.get("/v1/workflows/shipping/triggers").await.json()["data"], json!([first_response.json()]));
}

#[tokio::test]
async fn bad_triggers_are_refused_with_the_reason_and_nothing_is_stored() {
    let app = delayed_mail_app().await;
    assert_eq!(post(&app, TRIGGER_PATH, &order_trigger()).await.problem(), (400, "missing_idempotency_key".into()));
    let unknown_workflow_response = post_with_key(&app, "/v1/workflows/absent/trigger", "k", &order_trigger()).await;
    assert_eq!(unknown_workflow_response.problem(), (404, "not_found".into()));
    for (field, value) in [("brand", json!("absent")), ("to", json!({})), ("actor", json!("no spaces"))] {
        let mut body = order_trigger();
        body[field] = value;
        assert_eq!(post_with_key(&app, TRIGGER_PATH, "k", &body).await.error_pointers(), [format!("/{field}")]);
    }
    let no_data_response = post_with_key(&app, TRIGGER_PATH, "k", &json!({"to": {"recipients": ["ann"]}})).await;
    assert!(
        no_data_response.status == 422 && no_data_response.text.contains("step `mail`"),
        "{}",
        no_data_response.text
    );
    assert_eq!(app.get("/v1/workflows/shipping/triggers").await.json()["data"], json!([]));
}

#[tokio::test]
async fn a_trigger_can_be_traced_through_its_runs_to_each_notification() {
    let app = delayed_mail_app().await;
    let mut body = order_trigger();
    body["to"] = json!({"topics": ["buyers", "nobody"], "recipients": ["ann", "no spaces"]});
    let path = trigger_and_process(&app, "k", &body).await;
    let trigger = app.get(&path).await.json();
    assert_eq!((&trigger["state"], &trigger["runs"]), (&json!("running"), &json!({"waiting": 2})));
    let skipped =
        json!({"excluded": 1, "muted": 0, "other_region": 0, "invalid_recipients": [1], "empty_topics": ["nobody"]});
    assert_eq!((&trigger["runs_total"], &trigger["skipped"]), (&json!(2), &skipped));
    let steps = app.get("/v1/workflows/shipping/steps").await.json();
    assert_eq!(steps["data"][0]["waiting"], 2);
    assert_eq!(steps["data"][1], json!({"name": "mail", "kind": "send", "waiting": 0, "failed": 0, "outcomes": {}}));

    let waiting_run = only_run_of(&app, "ann").await;
    let run_path = format!("/v1/runs/{}", waiting_run["id"].as_str().unwrap());
    let until: jiff::Timestamp = waiting_run["waiting_until"].as_str().unwrap().parse().unwrap();
    let in_tokyo = (until + 9 * HOUR).strftime("%F %R");
    let sentence = &app.get(&format!("{run_path}?time_zone=Asia/Tokyo")).await.json()["steps"][0]["sentence"];
    assert_eq!(
        (&waiting_run["current_step"], sentence),
        (&json!("wait"), &json!(format!("wait waits until {in_tokyo}")))
    );
    assert_eq!(app.get(&format!("{run_path}?time_zone=Asia/Tokio")).await.error_pointers(), ["/query/time_zone"]);

    app.clock.advance(HOUR);
    run_until_idle(&app.workflows.worker).await.unwrap();
    let run = app.get(&run_path).await.json();
    assert_eq!((&run["state"], &app.get(&path).await.json()["state"]), (&json!("completed"), &json!("done")));
    let notification_path = format!("/v1/notifications/{}", run["steps"][1]["notification"].as_str().unwrap());
    let origin = json!({"name": "shipping", "run": run["id"], "step": "mail"});
    assert_eq!(app.get(&notification_path).await.json()["workflow"], origin);
    for (workflow, count) in [("shipping", 2), ("other", 0)] {
        let notification_page = app.get(&format!("/v1/notifications?workflow={workflow}")).await.json();
        assert_eq!(notification_page["data"].as_array().unwrap().len(), count, "{notification_page}");
    }
}

#[tokio::test]
async fn runs_are_paged() {
    let app = delayed_mail_app().await;
    let path = format!("{}/runs", trigger_and_process(&app, "k", &order_trigger()).await);
    let first_page = app.get(&format!("{path}?limit=1")).await.json();
    let second_page =
        app.get(&format!("{path}?limit=1&cursor={}", first_page["next_cursor"].as_str().unwrap())).await.json();
    assert_eq!((&first_page["has_more"], &second_page["has_more"]), (&json!(true), &json!(false)));
    assert_eq!(app.get(&path).await.json()["data"], json!([first_page["data"][0], second_page["data"][0]]));
    assert_eq!(
        app.get(&format!("{path}?limit=129&cursor=x")).await.error_pointers(),
        ["/query/cursor", "/query/limit"]
    );
}

#[tokio::test]
async fn a_cancellation_returns_counts_and_nothing_is_sent() {
    let app = delayed_mail_app().await;
    let path = trigger_and_process(&app, "k", &order_trigger()).await;
    let cancel = async |body: Value| post(&app, "/v1/workflows/shipping/cancel", &body).await;
    assert_eq!(cancel(json!({"cancel_key": "other"})).await.json()["triggers"], 0);
    assert_eq!(cancel(json!({})).await.error_pointers(), ["/cancel_key"]);
    let ann_counts = cancel(json!({"cancel_key": "order-42", "recipients": ["ann"]})).await.json();
    assert_eq!((&ann_counts["triggers"], &ann_counts["runs_cancelled"]), (&json!(1), &json!(1)));
    let remaining_counts = cancel(json!({"cancel_key": "order-42"})).await.json();
    assert_eq!((&remaining_counts["runs_cancelled"], &remaining_counts["runs_already_ended"]), (&json!(1), &json!(1)));

    app.clock.advance(HOUR);
    run_until_idle(&app.workflows.worker).await.unwrap();
    assert_eq!(app.get(&path).await.json()["runs"], json!({"cancelled": 2}));
    assert_eq!(app.get("/v1/notifications").await.json()["data"], json!([]));
}

#[tokio::test]
async fn a_bulk_cancellation_pages_through_all_triggers_of_a_workflow() {
    let app = delayed_mail_app().await;
    let body = json!({"to": {"recipients": ["ann"]}, "data": {"order": 42}});
    for number in 0..65 {
        assert_eq!(post_with_key(&app, TRIGGER_PATH, &format!("k{number}"), &body).await.status, 202);
    }
    run_until_idle(&app.workflows.worker).await.unwrap();
    let class_filter = json!({"workflow": "shipping", "class": "receipt"});
    let workflow_filter = json!({"workflow": "shipping"});
    for (filter, dry_run, expected_per_page) in
        [(&class_filter, false, &[0][..]), (&workflow_filter, true, &[64, 1]), (&workflow_filter, false, &[64, 1])]
    {
        let (mut request, mut cancelled_per_page) =
            (json!({"filter": filter, "dry_run": dry_run, "why": "wrong text"}), Vec::new());
        loop {
            let page = post(&app, "/v1/cancellations", &request).await.json();
            cancelled_per_page.push(page["cancelled_triggers"].as_array().map_or(0, Vec::len));
            let Some(cursor) = page.get("next_cursor") else { break };
            request["cursor"] = cursor.clone();
        }
        assert_eq!(cancelled_per_page, expected_per_page, "{request}");
    }
    app.clock.advance(HOUR);
    run_until_idle(&app.workflows.worker).await.unwrap();
    assert_eq!(app.get("/v1/notifications").await.json()["data"], json!([]));
}

#[tokio::test]
async fn a_topic_notification_reaches_each_subscriber_once_except_the_actor() {
    let app = delayed_mail_app().await;
    let body = json!({"class": "receipt", "content": {"subject": "Hello", "text": "Hi"}, "actor": "bob"});
    for is_duplicate in [false, true] {
        let response = post_with_key(&app, "/v1/topics/buyers/notifications", "k", &body).await;
        assert_eq!((response.status.as_u16(), response.is_replayed()), (202, is_duplicate), "{}", response.text);
        run_until_idle(&app.workflows.worker).await.unwrap();
    }
    assert_eq!(app.get("/v1/notifications").await.json()["data"].as_array().unwrap().len(), 2);
    assert_eq!(app.get("/v1/workflows/@topic/steps").await.json()["data"][0]["outcomes"], json!({"accepted": 2}));
    let other_topic_response = post_with_key(&app, "/v1/topics/sellers/notifications", "k", &body).await;
    assert_eq!(other_topic_response.problem(), (422, "key_reused".into()));
}

#[tokio::test]
async fn failed_runs_are_listed_and_can_be_redriven_or_discarded() {
    let step = json!({"name": "mail", "if": "(recipient.attributes.seats or 'unknown') > 0", "send": {"template": "order_shipped"}});
    let app = app_with_workflow_steps(json!([step])).await;
    trigger_and_process(&app, "k", &order_trigger()).await;
    assert_eq!(app.get("/v1/failed-runs").await.json()["data"].as_array().unwrap().len(), 2);
    let (ann_run, cat_run) = (only_run_of(&app, "ann").await, only_run_of(&app, "cat").await);
    assert!(
        ann_run["state"] == "failed" && ann_run["current_step"] == "mail" && ann_run["error"]["code"].is_string(),
        "{ann_run}"
    );

    put_recipient(&app, "ann", json!({"seats": "5"})).await;
    for (run, action, status) in
        [(&ann_run, "redrive", 204), (&ann_run, "redrive", 409), (&cat_run, "discard", 204), (&cat_run, "discard", 204)]
    {
        let path = format!("/v1/runs/{}/{action}", run["id"].as_str().unwrap());
        assert_eq!(app.request(Method::POST, &path).send().await.status, status, "{action}");
    }
    run_until_idle(&app.workflows.worker).await.unwrap();
    assert_eq!(only_run_of(&app, "ann").await["state"], "completed");
    assert_eq!(app.get("/v1/failed-runs").await.json()["data"], json!([]));
}

#[tokio::test]
async fn each_route_needs_its_permission_and_other_owners_see_nothing() {
    let mut app = delayed_mail_app().await;
    let trigger_path = trigger_and_process(&app, "k", &order_trigger()).await;
    let run_path = format!("/v1/runs/{}", only_run_of(&app, "ann").await["id"].as_str().unwrap());
    let (data_path, runs_path, redrive_path) =
        (format!("{trigger_path}/data"), format!("{trigger_path}/runs"), format!("{run_path}/redrive"));
    assert_eq!(app.get(&data_path).await.json(), json!({"data": {"order": 42}}));

    app.api_key = app.create_api_key("acme", "live", "main", &[KeyPermission::Read]).await;
    assert_eq!((app.get(&run_path).await.status.as_u16(), app.get(&data_path).await.status.as_u16()), (200, 403));
    for path in [TRIGGER_PATH, "/v1/topics/buyers/notifications", "/v1/workflows/shipping/cancel", &redrive_path] {
        assert_eq!(post_with_key(&app, path, "k", &order_trigger()).await.status, 403, "{path}");
    }
    app.api_key = app.create_api_key("acme", "live", "main", &[KeyPermission::Send]).await;
    assert_eq!(app.get(&trigger_path).await.status, 403);

    for (tenant, environment) in [("other", "live"), ("acme", "test")] {
        app.api_key = app.create_api_key(tenant, environment, "main", ALL_PERMISSIONS).await;
        for path in [&trigger_path, &data_path, &runs_path, &run_path] {
            assert_eq!(app.get(path).await.status, 404, "{path}");
        }
        assert_eq!(app.request(Method::POST, &redrive_path).send().await.status, 404);
        assert_eq!(app.get("/v1/recipients/ann/runs").await.json()["data"], json!([]));
    }
}

#[tokio::test]
async fn a_cancellation_needs_a_workflow_that_exists_or_once_did() {
    let app = delayed_mail_app().await;
    let statuses = async |name: &str| {
        let cancel =
            post(&app, &format!("/v1/workflows/{name}/cancel"), &json!({"cancel_key": "k", "sequence": 1})).await;
        let withdrawal = post(&app, "/v1/withdrawals", &json!({"workflow": name, "cancel_key": "k"})).await;
        [cancel.status, withdrawal.status]
    };
    assert_eq!(statuses("shiping").await, [404, 404]);
    assert_eq!(statuses("shipping").await, [200, 200]);
    assert!(app.request(Method::DELETE, "/v1/workflows/shipping").send().await.status.is_success());
    assert_eq!(statuses("shipping").await, [200, 200]);
}

#[tokio::test]
async fn a_partial_trigger_skips_and_reports_invalid_profiles() {
    let app = delayed_mail_app().await;
    put_recipient(&app, "cat", (0..100).map(|index| (format!("a{index}"), "x")).collect()).await;
    let recipients = json!([{"id": "ann", "name": "Ann"}, {"id": "dan", "email": "dan"}, {"id": "cat", "attributes": {"one_more": "x"}}]);
    let mut body =
        json!({"to": {"recipients": recipients}, "actor": {"id": "eve", "phone": "none"}, "data": {"order": 42}});
    let refusal = post_with_key(&app, TRIGGER_PATH, "k", &body).await;
    assert_eq!(refusal.error_pointers(), ["/actor/phone", "/to/recipients/1/email"]);
    assert!(refusal.text.contains("`partial`"), "{}", refusal.text);

    body["partial"] = true.into();
    let trigger = app.get(&trigger_and_process(&app, "k", &body).await).await.json();

    assert_eq!(trigger["runs_total"], 1);
    assert_eq!(trigger["skipped"]["invalid_recipients"], json!([1, 2]));
    let pointers = Vec::from_iter(trigger["invalid_profiles"].as_object().unwrap().keys());
    assert_eq!(pointers, ["/actor/phone", "/to/recipients/1/email", "/to/recipients/2/attributes"]);
    assert_eq!(
        post_with_key(&app, TRIGGER_PATH, "k", &body).await.json()["invalid_profiles"],
        trigger["invalid_profiles"]
    );
    assert_eq!(app.get("/v1/recipients/ann").await.json()["name"], "Ann");
    for id in ["dan", "eve"] {
        assert_eq!(app.get(&format!("/v1/recipients/{id}")).await.status, 404);
    }
}

#[tokio::test]
async fn partial_skips_more_profiles_than_it_reports_but_needs_someone_to_send_to() {
    let app = delayed_mail_app().await;
    let recipients = Vec::from_iter((0..150).map(|index| json!({"id": format!("u{index}"), "email": "none"})));
    let mut body = json!({"to": {"recipients": recipients}, "data": {"order": 42}, "partial": true});
    assert_eq!(post_with_key(&app, TRIGGER_PATH, "k", &body).await.status, 422);

    body["to"]["topics"] = json!(["buyers"]);
    let trigger = app.get(&trigger_and_process(&app, "k", &body).await).await.json();

    assert_eq!(trigger["runs_total"], 3);
    assert_eq!(trigger["invalid_profiles"].as_object().unwrap().len(), 20);
}

#[tokio::test]
async fn a_refusal_names_the_variable_that_the_data_lacks() {
    let app = delayed_mail_app().await;
    let response = post_with_key(&app, TRIGGER_PATH, "k", &json!({"to": {"topics": ["buyers"]}})).await;
    assert_eq!(response.json()["errors"][0]["missing_variable"], "order");
}

#[tokio::test]
async fn a_sequence_orders_triggers_and_cancellations_and_a_cancel_key_lists_what_is_left() {
    const CANCEL_PATH: &str = "/v1/workflows/shipping/cancel";
    let app = delayed_mail_app().await;
    let trigger = async |sequence: i64| {
        let mut body = order_trigger();
        body["replace"] = json!(true);
        body["sequence"] = json!(sequence);
        let response = post_with_key(&app, TRIGGER_PATH, &format!("version-{sequence}"), &body).await;
        assert_eq!(response.status, 202, "{}", response.text);
        response.json()
    };
    let cancel = async |sequence: i64| {
        post(&app, CANCEL_PATH, &json!({"cancel_key": "order-42", "sequence": sequence})).await.json()["triggers"]
            .take()
    };
    assert_eq!(cancel(2).await, 0);
    let stale = trigger(2).await;
    assert_eq!(stale["superseded"], true);
    let view = app.get(&format!("/v1/triggers/{}", stale["id"].as_str().unwrap())).await.json();
    assert_eq!(json!([view["state"], view["sequence"], view["superseded"]]), json!(["cancelled", 2, true]));
    let current = trigger(4).await;
    assert_eq!(current.get("superseded"), None);
    trigger_and_process(&app, "other", &json!({"to": {"recipients": ["ann"]}, "data": {"order": 1}})).await;
    let listed = app.get("/v1/workflows/shipping/triggers?cancel_key=order-42").await.json();
    assert_eq!(listed["data"], json!([current]));
    assert_eq!(cancel(3).await, 0);
    assert_eq!(cancel(4).await, 1);

    for body in
        [json!({"cancel_key": "k", "sequence": 1, "recipients": ["ann"]}), json!({"cancel_key": "k", "sequence": 1.5})]
    {
        let response = post(&app, CANCEL_PATH, &body).await;
        assert_eq!(response.status, 422);
        assert_eq!(response.error_pointers(), ["/sequence"]);
    }
}

#[tokio::test]
async fn a_trigger_shows_its_labels() {
    const TOPIC_PATH: &str = "/v1/topics/buyers/notifications";
    let app = delayed_mail_app().await;
    let labels = json!({"reference": "order-42", "group": "spring", "scope": "shop-7", "metadata": {"plan": "pro"}});
    let notification = json!({"class": "receipt", "template": "order_shipped", "data": {"order": 42}});
    for (path, request) in [(TRIGGER_PATH, order_trigger()), (TOPIC_PATH, notification)] {
        for (key, given) in [("with", labels.clone()), ("without", json!({}))] {
            let mut body = request.clone();
            body.as_object_mut().unwrap().extend(given.as_object().unwrap().clone());
            let response = post_with_key(&app, path, &format!("{key}{path}"), &body).await;
            assert_eq!(response.status, 202, "{}", response.text);
            let view = app.get(&format!("/v1/triggers/{}", response.json()["id"].as_str().unwrap())).await.json();
            for name in labels.as_object().unwrap().keys() {
                assert_eq!(view.get(name), given.get(name), "{path}: {name}");
            }
        }
    }
}

fn warning_code(response: &TestResponse) -> Option<&str> {
    assert!(response.status.is_success(), "{}", response.text);
    response.header("belfry-warning")?.split(';').next()
}

#[tokio::test]
async fn a_trigger_that_leaves_out_everyone_gets_a_warning() {
    let app = delayed_mail_app().await;
    for (key, to, expected) in [
        ("alone", json!({"recipients": ["bob"]}), Some("no_recipients_left")),
        ("two", json!({"recipients": ["ann", "bob"]}), None),
        ("topic", json!({"recipients": ["bob"], "topics": ["buyers"]}), None),
    ] {
        let body = json!({"to": to, "actor": "bob", "data": {"order": 42}});
        assert_eq!(warning_code(&post_with_key(&app, TRIGGER_PATH, key, &body).await), expected, "{key}");
    }
}

#[tokio::test]
async fn two_guests_at_one_address_are_refused() {
    let app = delayed_mail_app().await;
    let mum = json!({"email": "family@example.com", "name": "Mum", "phone": "+46701740601"});
    for (key, other, expected) in [
        ("name", json!({"email": "family@example.com", "name": "Dad"}), 422),
        ("phone", json!({"email": "family@example.com", "phone": "+46701740602"}), 422),
        ("same", json!({"email": "family@example.com", "name": "Mum"}), 202),
        ("apart", json!({"email": "dad@example.com", "name": "Dad"}), 202),
    ] {
        let body = json!({"to": {"recipients": [mum, other]}, "data": {"order": 42}});
        let response = post_with_key(&app, TRIGGER_PATH, key, &body).await;
        assert_eq!(response.status, expected, "{key}");
        assert!(expected == 202 || response.error_pointers() == ["/to/recipients/1"], "{}", response.text);
    }
}

#[tokio::test]
async fn a_date_that_would_send_at_midnight_gets_a_warning() {
    for (mut delay, due, expected) in [
        (json!({"before": "1d"}), "2026-03-30", Some("date_without_local_time")),
        (json!({"before": "1d"}), "2026-03-30T14:00:00Z", None),
        (json!({"before": "1d", "local_time": "09:00"}), "2026-03-30", None),
        (json!({"after": "9h"}), "2026-03-30", None),
    ] {
        delay["until"] = "{{ data.due }}".into();
        let steps = json!([{"name": "wait", "delay": delay}, {"name": "mail", "send": {"template": "welcome"}}]);
        let app = app_with_workflow_steps(steps).await;
        let body = json!({"to": {"recipients": ["ann"]}, "data": {"due": due}});
        assert_eq!(warning_code(&post_with_key(&app, TRIGGER_PATH, "k", &body).await), expected, "{delay} {due}");
        let test = json!({"to": "ann", "data": {"due": due}});
        assert_eq!(warning_code(&post_with_key(&app, "/v1/workflows/shipping/test", "t", &test).await), expected);
    }
}

#[tokio::test]
async fn replacing_another_workspaces_trigger_gets_a_warning() {
    let app = delayed_mail_app().await;
    for (key, brand, expected) in [
        ("1", "plain", None),
        ("2", "north", None),
        ("3", "north", None),
        ("4", "south", Some("replaced_other_workspace")),
    ] {
        let fields = json!({"name": brand, "workspace": brand != "plain"});
        app.request(Method::PUT, &format!("/v1/brands/{brand}")).json(&fields).send().await;
        let mut body = order_trigger();
        body["brand"] = brand.into();
        body["replace"] = true.into();
        assert_eq!(warning_code(&post_with_key(&app, TRIGGER_PATH, key, &body).await), expected, "{key}");
        run_until_idle(&app.workflows.worker).await.unwrap();
    }
}

#[tokio::test]
async fn a_cancellation_that_spares_a_message_by_default_gets_a_warning() {
    let app = delayed_mail_app().await;
    let mail = json!({"name": "mail", "send": {"template": "welcome"}});
    for (key, mut definition, expected) in [
        ("default", json!({"steps": [mail]}), Some("unsent_messages_kept")),
        ("kept", json!({"steps": [mail], "keep_messages": true}), None),
        ("stopped", json!({"steps": [mail], "keep_messages": false}), None),
        ("waiting", json!({"steps": [{"name": "wait", "delay": "1h"}, mail]}), None),
    ] {
        definition["class"] = "receipt".into();
        app.request(Method::PUT, "/v1/workflows/shipping").json(&definition).send().await;
        trigger_and_process(&app, key, &json!({"to": {"recipients": ["ann"]}, "cancel_key": key})).await;
        let response = post(&app, "/v1/workflows/shipping/cancel", &json!({"cancel_key": key})).await;
        assert_eq!(warning_code(&response), expected, "{key}");
    }
}

#[tokio::test]
async fn the_closed_batches_of_someone_who_has_lost_access_can_be_cancelled() {
    for (mut batch, mut filter, expected) in [
        (json!({"key": "{{ data.title }}"}), json!({"group": "north"}), ["cancelled", "queued"]),
        (json!({}), json!({"workflow": "shipping"}), ["cancelled", "cancelled"]),
    ] {
        batch["window"] = "1h".into();
        batch["max_items"] = 2.into();
        let steps = json!([{"name": "gather", "batch": batch}, {"name": "mail", "send": {"template": "digest"}}]);
        let app = app_with_workflow_steps(steps).await;
        for (key, group) in [("1", "north"), ("2", "south"), ("3", "north"), ("4", "south")] {
            let body = json!({"to": {"recipients": ["ann", "bob"]}, "group": group, "data": {"title": group}});
            trigger_and_process(&app, key, &body).await;
        }
        filter["recipient"] = "ann".into();
        let mut request = json!({"filter": filter, "runs": true, "why": "access removed"});
        while let Some(cursor) = post(&app, "/v1/cancellations", &request).await.json()["next_cursor"].as_str() {
            request["cursor"] = cursor.into();
        }
        for (recipient, expected) in [("ann", expected), ("bob", ["queued"; 2])] {
            let page = post(&app, "/v1/notifications/search", &json!({"recipient": recipient})).await.json();
            let mut states =
                Vec::from_iter(page["data"].as_array().unwrap().iter().filter_map(|item| item["state"].as_str()));
            states.sort_unstable();
            assert_eq!(states, expected, "{recipient} {filter}");
        }
    }
}

#[tokio::test]
async fn a_triggers_data_is_withheld_wherever_its_message_is() {
    for (class, template, is_withheld) in [
        ("receipt", "order_shipped", false),
        ("code", "order_shipped", true),
        ("receipt", "login_code", true),
        ("transactional", "order_shipped", true),
    ] {
        let mut options = TestAppOptions::default();
        options.policy.classes.get_mut("transactional").unwrap().content_retention = Duration::ZERO;
        let app = TestApp::with_options(options).await;
        let app = TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app };
        let steps = json!([{"name": "wait", "wait_for": {"event": "go", "timeout": "1h"}}, {"name": "later", "delay": "1h"},
            {"name": "mail", "send": {"template": template, "class": class, "channels": ["email"]}}]);
        app.call_as(&app.api_key, "PUT /v1/workflows/shipping", "", &json!({"class": "receipt", "steps": steps})).await;
        let data = json!({"order": 42, "code": "from-the-trigger", "valid_until": "12:00"});
        let path = trigger_and_process(&app, "a", &json!({"to": {"recipients": ["ann"]}, "data": data})).await;
        let event = json!({"event": "go", "recipient": "ann", "data": {"code": "from-the-event"}});
        assert_eq!(post_with_key(&app, "/v1/workflows/shipping/events", "b", &event).await.status, 202);

        let expected = if is_withheld { json!({"data": {}, "data_withheld": true}) } else { json!({"data": data}) };
        assert_eq!(app.get(&format!("{path}/data")).await.json(), expected, "{class} {template}");
        let export = post(&app, "/v1/exports", &json!({"recipient": "ann"})).await;
        let shown = ["from-the-trigger", "from-the-event"].map(|code| export.text.contains(code));
        assert_eq!(shown, [!is_withheld; 2], "{}", export.text);
        for list in ["runs", "triggers"] {
            assert_eq!(export.json()[list][0]["data_withheld"], expected["data_withheld"]);
        }
    }
}
