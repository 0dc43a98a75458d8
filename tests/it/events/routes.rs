//! How routes turn events into notifications.

use belfry_test_support::redis::RedisServer;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{
    ROUTE, event_count, login_event, notification_count, publish, source_config, start_node, wait_until_drained,
};
use crate::server::{LiveServer, on_both_stores};

fn event_with(event_id: usize, field: &str, value: Value) -> Value {
    let mut modified_event = login_event(event_id);
    modified_event[field] = value;
    modified_event
}

#[test]
fn an_event_is_deduplicated_across_encodings_and_route_changes() {
    use base64::Engine;
    let broker = RedisServer::start_default();
    let config = source_config(&broker.url(), "plain = { id = '/code', type = '/kind' }") + ROUTE;
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    let (traceparent, data) =
        ("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", login_event(1)["data"].to_string());
    publish(&broker.url(), [event_with(1, "traceparent", json!(traceparent))]);
    wait_until_drained(&broker);
    let id = server.get("/v1/notifications")["data"][0]["id"].as_str().unwrap().to_owned();
    assert!(server.wait_until_terminal(&id).to_string().contains(traceparent));

    let mut base64_event = event_with(1, "data_base64", json!(base64::engine::general_purpose::STANDARD.encode(&data)));
    base64_event.as_object_mut().unwrap().remove("data");
    let plain_json_event =
        json!({"kind": "shop.login", "code": u64::MAX, "email": "bob@example.com", "valid_until": "noon"});
    publish(
        &broker.url(),
        [
            base64_event,
            plain_json_event.clone(),
            plain_json_event,
            event_with(1, "source", json!("/other")),
            event_with(2, "type", json!("else")),
        ],
    );
    let binary_mode_xadd = "XADD e * ce-specversion 1.0 ce_source /shop CE-ID 1 ce-type shop.login data";
    broker.query::<String>(&binary_mode_xadd.split(' ').chain([data.as_str()]).collect::<Vec<_>>());
    wait_until_drained(&broker);
    server.reload(&config.replace("/data/email", "/data/nowhere"));
    publish(&broker.url(), [login_event(1)]);
    wait_until_drained(&broker);
    assert_eq!((notification_count(&server), server.get("/v1/dead-letters")["data"].take()), (3, json!([])));
    assert!(server.get("/v1/outbox?to=bob@example.com&wait=30").to_string().contains("18446744073709551615"));
}

#[test]
fn slow_id_from_and_unique_deduplicate_an_event_republished_under_a_new_id() {
    for (source_keys, route_keys) in [("id_from = '/data/code'", ""), ("", "unique = 'login-{{ data.code }}'")] {
        let broker = RedisServer::start_default();
        let server = LiveServer::start(
            Runtime::new().unwrap(),
            &(source_config(&broker.url(), source_keys) + ROUTE + route_keys),
            &[],
        );
        publish(&broker.url(), [login_event(1), event_with(1, "id", json!("wrapped")), login_event(2)]);
        wait_until_drained(&broker);
        assert_eq!(notification_count(&server), 2, "{source_keys}{route_keys}");
    }
}

#[test]
fn slow_an_invalid_event_becomes_one_dead_letter_and_does_not_block_the_stream() {
    let broker = RedisServer::start_default();
    on_both_stores(&(source_config(&broker.url(), "readers = 1") + ROUTE), |server| {
        let invalid_cases = [
            (json!("words"), "no specversion"),
            (event_with(2, "id", json!(null)), "no value at /id"),
            (event_with(3, "id", json!("1")), "a different type or data was already accepted"),
            (event_with(4, "time", json!("2020-01-01T00:00:00Z")), "older than the deduplication window"),
            (event_with(5, "data", json!({"email": "ann"})), "route r: /to/email"),
            (event_with(6, "padding", json!("x".repeat(1 << 20))), "is larger than"),
        ];
        let each_invalid_event_twice = invalid_cases.iter().chain(&invalid_cases).map(|(event, _)| event.clone());
        publish(&broker.url(), [login_event(1)].into_iter().chain(each_invalid_event_twice).chain([login_event(7)]));
        wait_until_drained(&broker);
        let dead_letters = server.get("/v1/dead-letters")["data"].take();
        assert_eq!((notification_count(server), dead_letters.as_array().unwrap().len()), (2, 6), "{dead_letters}");
        assert!(invalid_cases.iter().all(|(_, reason)| dead_letters.to_string().contains(reason)), "{dead_letters}");
    });
}

#[test]
fn a_missing_event_field_is_never_rendered_into_a_key() {
    let (broker, route_keys) = (
        RedisServer::start_default(),
        "unique = '{{ 0 ~ data.order | lower }}'\nreference = '{{ data.order }}/{{ data.shop or source }}'",
    );
    let server = start_node(&(source_config(&broker.url(), "") + ROUTE + route_keys));
    let event_with_order = |(event_id, order)| {
        let mut modified_event = login_event(event_id);
        modified_event["data"]["order"] = order;
        modified_event
    };
    publish(
        &broker.url(),
        [json!(null), json!(""), json!(u64::MAX)].into_iter().enumerate().map(event_with_order).chain([login_event(9)]),
    );
    wait_until_drained(&broker);
    assert_eq!((event_count(&server, "dead_letter"), notification_count(&server)), (3, 1));
    assert_eq!(server.get("/v1/notifications")["data"][0]["reference"], "18446744073709551615//shop");
}

#[test]
fn events_queued_before_start_at_are_skipped() {
    let broker = RedisServer::start_default();
    broker.query::<()>(&["XADD", "e", "1600000000000-0", "data", "no event"]);
    publish(&broker.url(), [login_event(1)]);
    let server = start_node(&(source_config(&broker.url(), "start_at = '2021-01-01T00:00:00Z'") + ROUTE));
    wait_until_drained(&broker);
    assert_eq!(["early", "accepted", "dead_letter"].map(|fate| event_count(&server, fate)), [1, 1, 0]);
}

#[test]
fn routes_test_shows_what_an_event_would_become() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("c"), source_config("redis://nowhere", "") + ROUTE).unwrap();
    for (event, exit_code, expected_output) in [
        (login_event(1), 0, r#""to":{"email":"ann1@example.com"}"#),
        (event_with(1, "data", json!({"email": "a@example.com"})), 3, "dead_letter: route r: /data"),
    ] {
        std::fs::write(dir.path().join("e"), event.to_string()).unwrap();
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_belfry"));
        let output = command.args(["routes", "test", "e", "--config", "c"]).current_dir(&dir).output().unwrap();
        assert!(
            output.status.code() == Some(exit_code)
                && String::from_utf8_lossy(&output.stdout).contains(expected_output),
            "{output:?}"
        );
    }
}

#[test]
fn colliding_routes_and_stale_events_are_dead_letters_and_stream_entry_fields_are_read_as_json() {
    let broker = RedisServer::start_default();
    let colliding_route = |name| ROUTE.replace("routes.r", name).replace("shop.*", "twin") + "unique = '/id'\n";
    let server = start_node(
        &(source_config(&broker.url(), "plain = { id = '/code', type = '/kind' }")
            + ROUTE
            + &colliding_route("routes.a")
            + &colliding_route("routes.b")),
    );
    let stale_time = json!((jiff::Timestamp::now() - jiff::SignedDuration::from_hours(240)).to_string());
    publish(&broker.url(), [event_with(1, "type", json!("twin")), event_with(2, "time", stale_time)]);
    broker.query::<()>(&Vec::from_iter(
        "XADD e * kind shop.login code 3 email ann@example.com valid_until noon".split(' '),
    ));
    wait_until_drained(&broker);
    let dead_letters = server.get("/v1/dead-letters").to_string();
    assert!(
        dead_letters.contains("a and b produce the same notification id")
            && dead_letters.contains("expired")
            && notification_count(&server) == 1,
        "{dead_letters}"
    );
}

#[test]
fn a_condition_sends_only_for_the_created_row() {
    let broker = RedisServer::start_default();
    let source = source_config(&broker.url(), "plain = { id = '/lsn', type = '/table', time = '/ts_ms' }");
    let route = "[routes.r]\ntype = 'users'\nclass = 'receipt'\ntemplate = 'login_code'\ndata = '/data/after'\n\
        to.email = '/data/after/email'\n";
    let server = start_node(&format!("{source}{route}if = \"data.op == 'c'\"\n"));
    let now = jiff::Timestamp::now().as_millisecond();
    let row = login_event(1)["data"].to_string();
    let change = |op| json!({"op": op, "lsn": op, "table": "users", "ts_ms": now, "after": row});
    publish(&broker.url(), ["r", "c", "u", "c"].map(change));
    wait_until_drained(&broker);
    assert_eq!(["accepted", "repeat", "unrouted"].map(|fate| event_count(&server, fate)), [1, 1, 2]);
    assert_eq!(notification_count(&server), 1);
}
