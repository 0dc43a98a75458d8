//! The alert for a record whose encryption key was removed.

use belfry_core::crypto::vault::Vault;
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::redis::RedisServer;
use serde_json::json;
use tokio::runtime::Runtime;

use super::SIGNING_KEY;
use super::alerts::{FAST_ALERTS_CONFIG, expect_alert, start_nodes, webhook_target_config};

#[test]
fn an_unreadable_default_brand_raises_an_alert_that_names_the_key() {
    let runtime = Runtime::new().unwrap();
    let redis = RedisServer::start_default();
    let stub = HttpStub::start(&runtime);
    let [with_key] = start_nodes(&redis, "[encryption]\nkeys_file = '{dir}/key'");
    with_key.put("/v1/brands/default", &json!({"name": "Shop"}));
    drop(with_key);

    let config = format!("{FAST_ALERTS_CONFIG}mute = ['store_away']\n{}", webhook_target_config(&stub));
    let [without_key] = start_nodes(&redis, &config);
    let email = super::email_request("receipt", "ann@example.com");
    assert_eq!(without_key.call("POST", "/v1/notifications", Some("k"), Some(&email)).0, 500);
    let alert = expect_alert(&stub, "firing", "encryption_key_missing").to_string();
    assert!(alert.contains(&format!("key {}", Vault::derive_key(SIGNING_KEY.as_bytes()).id())), "{alert}");
}
