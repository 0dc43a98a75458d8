//! Pauses: which messages they hold, which are exempt, and how they end. The tests run on both stores.

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::RedisOptions;
use belfry_test_support::wait::{wait_elapsed, wait_until};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::server::LiveServer;

/// An email provider that no other channel shares, so its lanes contain only email.
const EMAIL_CONFIG: &str = "[channels.email]\nproviders = [\"pretend\"]\n[providers.pretend]\nkind = \"outbox\"\n";
const SAMPLE_DATA: &str = include_str!("../../../templates/order_shipped/sample.json");
const TIMEOUT: Duration = Duration::from_secs(60);
/// Longer than a node needs to see a change made through another node's API; nodes poll every second.
const PROPAGATION_DELAY: Duration = Duration::from_millis(2_500);

fn runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

fn redis_config(server: &RedisServer) -> String {
    server.store_config()
}

fn on_sqlite(test: impl Fn(LiveServer)) {
    test(LiveServer::start_persistent(runtime(), EMAIL_CONFIG, &[]));
}

fn on_redis(test: impl Fn(LiveServer)) {
    let server = RedisServer::start(RedisOptions::default());
    test(LiveServer::start_with_store(runtime(), &redis_config(&server), EMAIL_CONFIG));
}

/// Runs each test once on a fresh SQLite store and once on a fresh Redis store.
macro_rules! test_on_both_stores {
    ($($name:ident),+ $(,)?) => {
        mod in_a_file {
            $(#[test] fn $name() { super::on_sqlite(super::$name); })+
        }

        mod in_redis {
            $(#[test] fn $name() { super::on_redis(super::$name); })+
        }
    };
}

test_on_both_stores!(
    slow_a_paused_channel_causes_no_claims_and_resumes_immediately,
    a_paused_class_is_deferred_with_a_reason_and_sent_after_resume,
    slow_a_pause_survives_a_restart,
    slow_a_pause_expires_automatically,
    slow_codes_are_sent_unless_the_pause_is_forced,
    a_tenant_pause_affects_only_that_tenant,
    templates_and_groups_are_held_by_name,
);

fn email_request(class: &str) -> Value {
    json!({"class": class, "to": {"email": "ann@example.com"}, "content": {"subject": "Shipped", "text": "Order 42"}})
}

fn create_pause(app: &LiveServer, body: &Value) -> Value {
    let (status, response) = app.call("POST", "/v1/pauses", None, Some(body));
    assert!(status == 201 || status == 200, "{status} {response}");
    response
}

fn lift_pause(app: &LiveServer, pause: &Value) {
    let path = format!("/v1/pauses/{}", pause["id"].as_str().unwrap());
    assert_eq!(app.call("DELETE", &path, None, None).0, 204);
}

fn list_pauses(app: &LiveServer) -> Vec<Value> {
    app.get("/v1/pauses")["data"].as_array().unwrap().clone()
}

fn notification_state(app: &LiveServer, id: &str) -> String {
    app.get(&format!("/v1/notifications/{id}"))["state"].as_str().unwrap().to_owned()
}

/// Waits until the delivery's record shows that it is deferred, and returns the delivery.
fn wait_until_deferred(app: &LiveServer, id: &str) -> Value {
    app.wait_for_deliveries(id, "the delivery is deferred", |delivery| delivery["state"] == "deferred")["deliveries"][0]
        .clone()
}

fn seconds_from_now(seconds: i64) -> String {
    (Timestamp::now() + SignedDuration::from_secs(seconds)).to_string()
}

/// Claiming a paused delivery defers it, so one that is still queued was never claimed.
fn slow_a_paused_channel_causes_no_claims_and_resumes_immediately(app: LiveServer) {
    const MESSAGE_COUNT: usize = 1_000;
    let created_pause =
        create_pause(&app, &json!({"what": "channel", "name": "email", "why": "the relay is being moved"}));
    assert_eq!(created_pause["lets_through"], json!(["code", "security"]));
    let items: Vec<Value> = (0..MESSAGE_COUNT)
        .map(|number| {
            let mut item = email_request("receipt");
            item["key"] = format!("order-{number}").into();
            item
        })
        .collect();
    let (status, response) = app.call("POST", "/v1/notifications/batch", None, Some(&json!({ "items": items })));
    assert_eq!(status, 200);
    let id_of = |item: &Value| item["notification"]["id"].as_str().unwrap().to_owned();
    let ids: Vec<String> = response["data"].as_array().unwrap().iter().map(id_of).collect();
    wait_elapsed(PROPAGATION_DELAY);
    // Checking every 20th is enough: any claim would have deferred a full batch of the longest-due deliveries.
    assert!(ids.iter().step_by(20).all(|id| notification_state(&app, id) == "queued"));
    let active_pauses = list_pauses(&app);
    assert_eq!(
        (&active_pauses[0]["held"], &active_pauses[0]["held_at_least"]),
        (&json!(MESSAGE_COUNT), &json!(false)),
        "{active_pauses:?}"
    );
    let reason = app.get(&format!("/v1/notifications/{}", ids[0]))["deliveries"][0]["reason"].clone();
    assert_eq!(
        reason,
        format!(
            "Held: the channel email has been paused since {}: the relay is being moved.",
            created_pause["since"].as_str().unwrap()
        )
    );
    // An exempt class is sent through the same provider.
    assert_eq!(app.wait_until_terminal(&app.send("a-code", &email_request("code")))["state"], "accepted");
    lift_pause(&app, &created_pause);
    for id in &ids {
        assert_eq!(app.wait_until_terminal(id)["state"], "accepted");
    }
    assert_eq!(list_pauses(&app), Vec::<Value>::new());
}

fn a_paused_class_is_deferred_with_a_reason_and_sent_after_resume(app: LiveServer) {
    let request = json!({"what": "class", "name": "transactional", "why": "wrong prices"});
    let created_pause = create_pause(&app, &request);
    assert_eq!(create_pause(&app, &request), created_pause, "an identical request returns the existing pause");
    let id = app.send("one", &email_request("transactional"));
    let held_delivery = wait_until_deferred(&app, &id);
    assert_eq!(
        held_delivery["reason"],
        format!(
            "Held: the class transactional has been paused since {}: wrong prices.",
            created_pause["since"].as_str().unwrap()
        )
    );
    assert_eq!(held_delivery["attempts"], 0);
    assert_eq!(app.wait_until_terminal(&app.send("two", &email_request("receipt")))["state"], "accepted");
    assert_eq!(list_pauses(&app)[0]["held"], 1);
    assert!(app.metrics().contains("pauses 1"));
    let readiness = app.get("/readyz?verbose");
    let expected_detail =
        format!("the class transactional has been paused since {}", created_pause["since"].as_str().unwrap());
    let is_reported = readiness["checks"]
        .as_array()
        .unwrap()
        .iter()
        .any(|check| check["name"] == "pause" && check["detail"] == expected_detail);
    assert!(readiness["ready"] == true && is_reported, "{readiness}");
    // Nothing is aborted or lost: the delivery is sent once the pause is lifted.
    lift_pause(&app, &created_pause);
    lift_pause(&app, &created_pause);
    assert_eq!(app.wait_until_terminal(&id)["state"], "accepted");
}

fn slow_a_pause_survives_a_restart(mut app: LiveServer) {
    let created_pause = create_pause(&app, &json!({"what": "all", "forced": true}));
    let id = app.send("one", &email_request("code"));
    app.restart(EMAIL_CONFIG);
    wait_elapsed(PROPAGATION_DELAY);
    assert_eq!(notification_state(&app, &id), "queued");
    assert_eq!(list_pauses(&app)[0]["held"], 1);
    lift_pause(&app, &created_pause);
    assert_eq!(app.wait_until_terminal(&id)["state"], "accepted");
}

fn slow_a_pause_expires_automatically(app: LiveServer) {
    let ends_at = seconds_from_now(3);
    create_pause(&app, &json!({"what": "class", "name": "receipt", "until": ends_at}));
    create_pause(&app, &json!({"what": "provider", "name": "pretend", "until": ends_at}));
    let id = app.send("one", &email_request("receipt"));
    assert_eq!(list_pauses(&app).len(), 2);
    let notification = app.wait_until_terminal(&id);
    let ended_at: Timestamp = notification["deliveries"][0]["ended_at"].as_str().unwrap().parse().unwrap();
    assert!(ended_at >= ends_at.parse::<Timestamp>().unwrap(), "{notification}");
    assert_eq!(list_pauses(&app), Vec::<Value>::new());
    // An expired pause is removed by whichever node sees it.
    wait_until("no pause is active", TIMEOUT, || app.metrics().contains("\nbelfry_pauses 0").then_some(()));
}

fn slow_codes_are_sent_unless_the_pause_is_forced(app: LiveServer) {
    let mut request = json!({"what": "class", "name": "code"});
    let (status, response) = app.call("POST", "/v1/pauses", None, Some(&request));
    assert_eq!((status, &response["errors"][0]["pointer"]), (422, &json!("/name")), "{response}");
    let unforced_pause = create_pause(&app, &json!({"what": "all"}));
    assert_eq!(app.wait_until_terminal(&app.send("one", &email_request("code")))["state"], "accepted");
    request["forced"] = true.into();
    let forced_pause = create_pause(&app, &request);
    let id = app.send("two", &email_request("code"));
    wait_elapsed(PROPAGATION_DELAY);
    assert!(["queued", "deferred"].contains(&notification_state(&app, &id).as_str()));
    lift_pause(&app, &unforced_pause);
    lift_pause(&app, &forced_pause);
    assert_eq!(app.wait_until_terminal(&id)["state"], "accepted");
}

fn a_tenant_pause_affects_only_that_tenant(app: LiveServer) {
    let create_api_key = |tenant: &str| {
        let body = json!({"tenant": tenant, "environment": "live", "can": ["send", "read", "admin"]});
        let (status, response) = app.call("POST", "/v1/keys", None, Some(&body));
        assert_eq!(status, 201, "{response}");
        response["key"].as_str().unwrap().to_owned()
    };
    let (acme_key, other_key) = (create_api_key("acme"), create_api_key("other"));
    let call_as = |api_key: &str, method: &str, path: &str, body: Option<&Value>| {
        let (status, response) = app.call_with_api_key(api_key, method, path, (Some("one"), body));
        assert!(status < 300, "{status} {response}");
        response
    };
    let created_pause = call_as(&acme_key, "POST", "/v1/pauses", Some(&json!({"what": "class", "name": "receipt"})));
    assert_eq!(created_pause["tenant"], "acme");
    let send_as = |api_key: &str| {
        call_as(api_key, "POST", "/v1/notifications", Some(&email_request("receipt")))["id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let (held_id, unaffected_id) = (send_as(&acme_key), send_as(&other_key));
    let state_of =
        |api_key: &str, id: &str| call_as(api_key, "GET", &format!("/v1/notifications/{id}"), None)["state"].clone();
    wait_until("the other tenant's notification is sent", TIMEOUT, || {
        (state_of(&other_key, &unaffected_id) == "accepted").then_some(())
    });
    wait_until("the paused tenant's notification is deferred", TIMEOUT, || {
        (state_of(&acme_key, &held_id) == "deferred").then_some(())
    });
    // Other tenants can neither see nor lift the pause.
    assert_eq!(call_as(&other_key, "GET", "/v1/pauses", None)["data"], json!([]));
    let path = format!("/v1/pauses/{}", created_pause["id"].as_str().unwrap());
    call_as(&other_key, "DELETE", &path, None);
    assert_eq!(call_as(&acme_key, "GET", "/v1/pauses", None)["data"][0]["held"], 1);
    call_as(&acme_key, "DELETE", &path, None);
    wait_until("the held notification is sent", TIMEOUT, || {
        (state_of(&acme_key, &held_id) == "accepted").then_some(())
    });
}

fn templates_and_groups_are_held_by_name(app: LiveServer) {
    let email_in_group = |group: &str| {
        let mut body = email_request("receipt");
        body["group"] = group.into();
        body
    };
    create_pause(&app, &json!({"what": "group", "name": "launch"}));
    create_pause(&app, &json!({"what": "template", "name": "order_shipped"}));
    let held_id = app.send("held", &email_in_group("launch"));
    assert!(
        wait_until_deferred(&app, &held_id)["reason"]
            .as_str()
            .unwrap()
            .starts_with("Held: the group launch has been paused")
    );
    assert_eq!(app.wait_until_terminal(&app.send("goes", &email_in_group("other")))["state"], "accepted");
    let sample: Value = serde_json::from_str(SAMPLE_DATA).unwrap();
    let template_request = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "template": "order_shipped",
        "data": sample});
    let reason = wait_until_deferred(&app, &app.send("shipped", &template_request))["reason"].clone();
    assert!(reason.as_str().unwrap().starts_with("Held: the template order_shipped has been paused"), "{reason}");
    let held_counts: Vec<Value> = list_pauses(&app).iter().map(|active_pause| active_pause["held"].clone()).collect();
    assert_eq!(held_counts, [json!(1), json!(1)]);
}

#[test]
fn slow_a_pause_created_on_one_node_applies_to_every_node() {
    let server = RedisServer::start(RedisOptions::default());
    let (first_config, second_config) = (redis_config(&server), redis_config(&server));
    let first_node = LiveServer::start_with_store(runtime(), &first_config, EMAIL_CONFIG);
    let second_node = LiveServer::start_with_store(runtime(), &second_config, EMAIL_CONFIG);
    let created_pause = create_pause(&first_node, &json!({"what": "all", "forced": true}));
    wait_until("the second node sees the pause", TIMEOUT, || {
        second_node.metrics().contains("\nbelfry_pauses 1").then_some(())
    });
    let id = second_node.send("one", &email_request("code"));
    wait_elapsed(PROPAGATION_DELAY);
    assert_eq!(notification_state(&first_node, &id), "queued");
    // Either node can lift the pause.
    lift_pause(&second_node, &created_pause);
    assert_eq!(first_node.wait_until_terminal(&id)["state"], "accepted");
}
