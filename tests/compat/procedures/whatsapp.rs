//! A WhatsApp STOP and a brand's deletion, across a restore from an earlier backup, a key rotation and time.

use std::fs;

use belfry_test_support::api_stub::{ApiReply, ApiStub};
use redis::Commands as _;
use ring::hmac;
use serde_json::{Value, json};

use super::restore::wait_for_copy;
use super::{NEW_KEY, OLD_KEY, has_logged, open, set_keys};
use crate::api::{Api, expect_str};
use crate::installation::Store;
use crate::wait::wait_for;

/// No tenant has messaged it, so only the shared suppression holds its STOP.
pub(super) const NUMBER: &str = "+46709998877";
const DESTINATIONS: &str = "/v1/recipients/zoe/destinations";
pub(super) const PROVIDER: &str = "[channels.whatsapp]\nproviders = ['meta']\n[providers.meta]\nkind = 'whatsapp'\n\
    phone_number_id = '1'\nfrom = '+46700000001'\ncountries = ['SE']\n\
    access_token_file = 'meta'\napp_secret_file = 'meta'\nverify_token_file = 'meta'";

/// Only a STOP has the number, so a START depends on the stored user id.
fn reply(api: &Api, text: &str, timestamp: &str) {
    let from = (text == "STOP").then_some(NUMBER);
    post_message(api, &json!({"from": from, "from_user_id": "SE.1", "timestamp": timestamp, "text": {"body": text}}));
}

pub(super) fn post_message(api: &Api, message: &Value) {
    let value = json!({"metadata": {"phone_number_id": "1"}, "messages": [message]});
    let body = json!({"entry": [{"changes": [{"value": value}]}]}).to_string();
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"secret"), body.as_bytes());
    let signature = format!("sha256={}", belfry_domain::hex(tag.as_ref()));
    let request = api.request("POST /v1/receipts/meta").header("x-hub-signature-256", signature);
    assert_eq!(request.body(body).send().unwrap().status(), 200);
}

pub(super) fn assert_send_ends(api: &Api, key: &str, state: &str) {
    let request = json!({"class": "receipt", "to": {"phone": NUMBER}, "channels": ["whatsapp"],
        "content": {"whatsapp": {"text": "Hi"}}});
    let sent = api.with_idempotency_key(key).call("POST /v1/notifications", request);
    api.wait_for_value(&format!("/v1/notifications/{}", expect_str(&sent["id"])), "/state", state);
}

#[test]
fn a_stop_and_a_brand_deletion_outlive_every_procedure_and_the_order_of_replies_expires() {
    let meta = ApiStub::start([ApiReply::json(200, &json!({"messages": [{"id": "wamid.1"}]}))]);
    let mut installation = open(Store::History);
    installation.append_config(&format!("{PROVIDER}\nurl = '{}'", meta.url));
    fs::write(installation.path("meta"), "secret").unwrap();
    let api = installation.start("2026-01-15T20:00:00Z");
    api.call("PUT /v1/brands/gone", json!({"name": "Gone"}));
    api.call(&format!("PUT {DESTINATIONS}/team"), json!({"brand": "gone", "chat": "slack:C1"}));
    wait_for_copy(&installation);
    installation.stop();
    let backup = fs::read(installation.store_file()).unwrap();

    let api = installation.start("2026-01-15T20:10:00Z");
    reply(&api, "STOP", "2");
    api.call("DELETE /v1/brands/gone", Value::Null);
    let mut redis = redis::Client::open(installation.redis_url()).unwrap();
    wait_for("the changes to be copied", || {
        let pending: Vec<String> = redis.keys("*}:changes").unwrap();
        pending.is_empty().then_some(()).ok_or_else(String::new)
    });
    installation.stop();

    fs::write(installation.store_file(), backup).unwrap();
    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.start_with("2026-01-15T20:20:00Z", "--after-restore");
    installation.run("restored release --yes", &[0]);
    installation.run("store reencrypt", &[0]);
    set_keys(&installation, &[NEW_KEY]);
    let api = installation.restart();
    reply(&api, "START", "1");
    assert_send_ends(&api, "restored", "suppressed");
    installation.stop();

    let api = installation.start("2026-01-24T20:00:00Z");
    assert_eq!(api.get(DESTINATIONS)["data"], json!([]));
    assert_send_ends(&api, "later", "suppressed");
    reply(&api, "START", "1");
    assert_send_ends(&api, "lifted", "accepted");
    installation.stop();
    assert!(!has_logged(&installation, "reply_unmatched"));

    reply(&installation.start("2027-05-01T20:00:00Z"), "START", "4");
    installation.stop();
    assert!(has_logged(&installation, "reply_unmatched"));
}
