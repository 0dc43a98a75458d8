//! What support may do, and links to recipients, across the changes that a store goes through.

use std::fs;
use std::process::Command;

use belfry_test_support::programs::stdout_of;
use belfry_test_support::redis::RedisServer;
use serde_json::json;
use tokio::runtime::Runtime;

use super::session::Session;
use crate::maintenance::run_cli;
use crate::server::LiveServer;

#[test]
fn the_switches_survive_key_rotation_store_copy_and_restore() {
    let encryption = "[encryption]\nkeys_file = '{dir}/keys'\n";
    let [old_key, new_key] = ["old", "new"].map(|word| word.repeat(16));
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), encryption, &[("keys", &old_key)]);
    server.put("/v1/recipients/ann", &json!({"name": "Ann"}));
    let switches = json!({"reveal": true, "edit_profiles": false});
    let session = Session::sign_in(&server);
    session.post("support-access", &switches);
    let link = session.post("recipient", &json!({"recipient": "ann"}))["link"].take();

    let dir = server.dir.path().to_owned();
    fs::write(dir.join("keys"), format!("{new_key}\n{old_key}")).unwrap();
    server.restart(encryption);
    let opened = Session::sign_in(&server).get(&format!("recipient-links/{}", link.as_str().unwrap()));
    assert_eq!(opened["id"], "ann");
    assert_eq!(run_cli(&server, &["store", "reencrypt"]).0, 0);
    server.stop();
    fs::write(dir.join("keys"), &new_key).unwrap();

    let redis = RedisServer::start_default();
    let store = redis.store_config();
    let encryption = encryption.replace("{dir}", dir.to_str().unwrap());
    fs::write(dir.join("new.toml"), format!("{store}{encryption}")).unwrap();
    let args = ["store", "copy", "--from", "belfry.toml", "--to", "new.toml"];
    stdout_of(Command::new(env!("CARGO_BIN_EXE_belfry")).args(args).current_dir(&dir));
    let mut copy = LiveServer::start_with_store(Runtime::new().unwrap(), &store, &encryption);
    assert_eq!(Session::sign_in(&copy).get("support-access"), switches);
    copy.restart_after_restore(&encryption);
    assert_eq!(Session::sign_in(&copy).get("support-access"), switches);
}
