//! What the rules about people store outlasts a key rotation and a store copy, and waits for the store's format.

use std::fs;
use std::process::Command;

use belfry_test_support::programs::stdout_of;
use belfry_test_support::redis::RedisServer;
use serde_json::json;
use tokio::runtime::Runtime;

use super::guests::{AGENT, guest};
use super::{define, delete, email, erase, expect_notes, found_at, go, patch, send, send_to_both_addresses, trigger};
use crate::maintenance::run_cli;
use crate::server::LiveServer;

pub const LINKS: &str = "[http]\npublic_url = 'https://notify.example.com'\n";

/// Bea unsubscribes where Al then opts in, Cy is blocked and deleted, and Dee is erased.
pub fn store_choices(server: &LiveServer) {
    for (id, name) in [("al", "home"), ("bea", "home"), ("cy", "cy"), ("dee", "dee")] {
        patch(server, id, &json!({"email": format!("{name}@example.com"), "sequence": 7}));
    }
    send(server, "offer", &email("marketing", &json!({"recipient": "bea"})));
    let sent = server.get("/v1/outbox?to=home@example.com").to_string();
    let link = sent[sent.find("/u/").unwrap()..].split(['>', '"', '\\']).next().unwrap();
    assert_eq!(server.post_callback(link, ("accept", "*/*"), "List-Unsubscribe=One-Click".into()), 200);
    server.post("/v1/preferences/al/resubscribe", "al", &json!({"category": "marketing", "channel": "email"}));
    server.put("/v1/recipients/cy/block", &json!({"reason": "The customer has died."}));
    delete(server, "/v1/recipients/cy");
    erase(server, &json!({"recipient": "dee"}));
}

#[track_caller]
pub fn assert_choices_hold(server: &LiveServer) {
    let addressees = [json!({"recipient": "al"}), json!({"recipient": "bea"}), json!({"email": "cy@example.com"})];
    let states = addressees
        .iter()
        .zip(["1", "2", "3"])
        .map(|(to, key)| server.post("/v1/notifications", key, &email("marketing", to))["state"] == "suppressed");
    assert_eq!(Vec::from_iter(states), [false, true, true]);
    let late_write = json!({"email": "dee@example.com", "sequence": 6});
    assert_eq!(server.warning_codes("PATCH", "/v1/recipients/dee", &late_write), "write_ignored");
    assert_eq!(server.call("GET", "/v1/recipients/dee", None, None).0, 404);
}

/// Also stores a message with a former address, and two guests' triggers, whose paths it returns.
fn store_everything(server: &LiveServer) -> [String; 2] {
    store_choices(server);
    send_to_both_addresses(server, "eve", ["old@example.com", "new@example.com"]);
    for token in ["first", "second"] {
        server.put("/v1/recipients/eve/devices/phone", &json!({"kind": "fcm", "token": token}));
    }
    define(server, "receipt", &["sms"]);
    [("Gus", "+46701740601"), ("Gwen", "+46701740602")]
        .map(|(name, phone)| trigger(server, name, &[guest(Some(name), Some(phone))]))
}

#[test]
fn everything_outlasts_a_key_rotation_and_a_store_copy() {
    let [old_key, new_key] = ["old", "new"].map(|name| name.repeat(16));
    let config = format!("{LINKS}[encryption]\nkeys_file = '{{dir}}/keys'\n");
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), &config, &[("keys", &old_key)]);
    let triggers = store_everything(&server);
    let dir = server.dir.path().to_owned();
    fs::write(dir.join("keys"), format!("{new_key}\n{old_key}")).unwrap();
    server.restart(&config);
    assert_eq!(run_cli(&server, &["store", "reencrypt"]).0, 0);
    server.stop();
    fs::write(dir.join("keys"), &new_key).unwrap();

    let redis = RedisServer::start_default();
    let store = redis.store_config();
    let config = config.replace("{dir}", dir.to_str().unwrap());
    fs::write(dir.join("new.toml"), format!("{store}{config}")).unwrap();
    let args = ["store", "copy", "--from", "belfry.toml", "--to", "new.toml"];
    stdout_of(Command::new(env!("CARGO_BIN_EXE_belfry")).args(args).current_dir(&dir));
    let copy = LiveServer::start_with_store(Runtime::new().unwrap(), &store, &config);
    assert_choices_hold(&copy);
    assert_eq!(found_at(&copy, "old@example.com"), 1);
    go(&copy, AGENT);
    expect_notes(&copy, &triggers, &["+46701740601 Gus Gus", "+46701740602 Gwen Gwen"]);
}
