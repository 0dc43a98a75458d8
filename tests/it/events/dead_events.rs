//! What a dead event keeps of its message, and how it is found, redriven and removed.

use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::programs::stdout_of;
use belfry_test_support::redis::RedisServer;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::dead_letters::redrive_all;
use super::formats::{AVRO, FROM_HEADERS, ORDER, SHIPPED, TO_EMAIL, add_entry};
use super::{notification_count, publish, redis_store_config, source_config, start_node, wait_for, wait_until_drained};
use crate::maintenance::run_cli;
use crate::server::LiveServer;

fn config(broker: &RedisServer, source_keys: &str) -> String {
    source_config(&broker.url(), source_keys) + SHIPPED + TO_EMAIL
}

fn stored_events(server: &LiveServer) -> Vec<Value> {
    let read = |letter: &Value| {
        server.call("GET", &format!("/v1/dead-letters/{}", letter["id"].as_str().unwrap()), None, None).1["event"]
            .take()
    };
    server.get("/v1/dead-letters")["data"].as_array().unwrap().iter().map(read).collect()
}

#[test]
fn slow_headers_and_binary_bodies_are_redriven_after_key_rotation_restore_and_store_copy() {
    let broker = RedisServer::start_default();
    let body = [b"\0\0\0\0\xc8", ORDER.as_bytes()].concat();
    for id in [1, 2] {
        add_entry(&broker, &format!("id={id} eventType=shipped big={}", "x".repeat(8_180)), &body);
    }
    add_entry(&broker, "id=3", AVRO);
    let encryption = "[encryption]\nkeys_file = '{dir}/keys'\n";
    let broken_config = config(&broker, "plain = { id = '/eventId', type = '/eventType' }") + encryption;
    let [old_key, new_key] = ["old", "new"].map(|word| word.repeat(16));
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), &broken_config, &[("keys", &old_key)]);
    wait_until_drained(&broker);
    let events = stored_events(&server);
    let expected = json!({"attributes": {}, "body": "", "body_base64": STANDARD.encode(&body), "subject": "e",
        "headers": {"id": "1", "eventType": "shipped"}});
    assert!(events.len() == 3 && events.contains(&expected), "{events:?}");

    let dir = server.dir.path().to_owned();
    fs::write(dir.join("keys"), format!("{new_key}\n{old_key}")).unwrap();
    server.restart(&broken_config);
    assert_eq!(run_cli(&server, &["store", "reencrypt"]).0, 0);
    server.stop();
    fs::write(dir.join("keys"), &new_key).unwrap();

    let store = RedisServer::start_default();
    let encryption = encryption.replace("{dir}", dir.to_str().unwrap());
    fs::write(dir.join("new.toml"), redis_store_config(&store) + &encryption).unwrap();
    let args = ["store", "copy", "--from", "belfry.toml", "--to", "new.toml"];
    stdout_of(Command::new(env!("CARGO_BIN_EXE_belfry")).args(args).current_dir(&dir));
    let fixed_config = config(&broker, FROM_HEADERS) + &encryption;
    let mut copy = LiveServer::start_with_store(Runtime::new().unwrap(), &redis_store_config(&store), &fixed_config);
    assert_eq!(stored_events(&copy), events);
    assert_eq!(json!([redrive_all(&copy), notification_count(&copy)]), json!([2, 2]));

    copy.restart_after_restore(&fixed_config);
    let avro_event = events.into_iter().find(|event| event["headers"]["id"] == "3").unwrap();
    assert_eq!(stored_events(&copy), [avro_event]);
}

#[test]
fn an_erasure_finds_addresses_in_headers_and_binary_bodies_and_the_rest_expires() {
    let broker = RedisServer::start_default();
    let clock = Arc::new(ShiftedClock::default());
    let server = LiveServer::start_with_clock(Runtime::new().unwrap(), &config(&broker, ""), clock.clone());
    let utf16 = Vec::from_iter(format!("\u{feff}{ORDER}").encode_utf16().flat_map(u16::to_le_bytes));
    let protobuf = b"\x0a\x0fann@example.com\x38\xff\x01";
    for body in [AVRO, protobuf, &utf16] {
        add_entry(&broker, "", body);
    }
    add_entry(&broker, "user=ann@example.com", b"{}");
    add_entry(&broker, "user=bob@example.com", b"\0\0\0\0\xc8\x22joann@example.comT");
    wait_until_drained(&broker);
    assert_eq!(stored_events(&server).len(), 5);
    assert_eq!(run_cli(&server, &["erase", "--address", "ann@example.com", "--yes"]).0, 0);
    assert_eq!(
        Vec::from_iter(stored_events(&server).iter().map(|event| &event["headers"]["user"])),
        ["bob@example.com"]
    );

    clock.advance(Duration::from_hours(14 * 24 + 1));
    wait_for("the dead event has expired", || stored_events(&server).is_empty());
}

#[test]
fn a_dead_event_is_found_by_its_id_within_its_tenant() {
    let broker = RedisServer::start_default();
    let server = start_node(&config(&broker, FROM_HEADERS));
    publish(&broker.url(), (0..250).map(|number| json!(number)));
    for id in ["a", "b", "b", "c"] {
        add_entry(&broker, &format!("id={id} eventType=shipped"), b"{}");
    }
    add_entry(&broker, "id=untyped", b"{}");
    add_entry(&broker, "id=avro eventType=shipped", AVRO);
    wait_until_drained(&broker);
    let path = "/v1/dead-letters/search";
    for id in ["untyped", "avro"] {
        assert_eq!(server.post(path, "-", &json!({"event_id": id}))["data"][0]["event_id"], id);
    }
    for id in ["a", "b", "c"] {
        let found = server.post(path, "-", &json!({"event_id": id}))["data"].take();
        assert_eq!(json!([found[0]["event_id"], found[0]["event_type"], found[1]]), json!([id, "shipped", null]));
        assert_eq!(server.post(path, "-", &json!({"event_id": found[0]["id"]}))["data"], found);
    }
    let key = server.post("/v1/keys", "-", &json!({"name": "other", "can": ["read"], "tenant": "other"}))["key"].take();
    let (_, page) =
        server.call_with_api_key(key.as_str().unwrap(), "POST", path, (None, Some(&json!({"event_id": "a"}))));
    assert_eq!(page["data"], json!([]));
}
