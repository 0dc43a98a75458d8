//! Stored settings through an upgrade, a key rotation, a store copy, a restore and the loss of Redis.

use std::fs;

use serde_json::{Value, json};

use super::copy::{COPY, prepare};
use super::restore::{restore, wait_for_copy};
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys, wait_for_history};
use crate::api::Api;
use crate::installation::Store;
use crate::program::copy_directory;

const EDITABLE: &str = "[settings]\neditable = true";
const PATH: &str = "/v1/settings/providers/stored";

const ALERT_TARGET: &str = "/v1/settings/alerts.to/ops";
const FALLBACK: &str = "/v1/settings/outbox/fallback";

fn settings_of_format_0_5() -> [(&'static str, Value); 4] {
    let gateway = json!({"kind": "http_sms", "url": "https://sms.example.com/", "from": "Shop", "countries": ["SE"],
        "body": {"to": "{to}", "text": "{text}", "ttl": "{validity_seconds}"}});
    [
        (ALERT_TARGET, json!({"provider": "stored", "address": "ops@example.com"})),
        (FALLBACK, json!({"value": false})),
        ("/v1/settings/http/cors_origins", json!({"value": ["https://app.example.com"]})),
        ("/v1/settings/providers/texts", gateway),
    ]
}

fn store_settings_of_format_0_5(api: &Api) {
    for (path, values) in settings_of_format_0_5() {
        api.call(&format!("PUT {path}"), values);
    }
}

fn provider(connections: u16) -> Value {
    json!({"kind": "resend", "from": "shop@example.com", "api_key": "secret", "connections": connections})
}

/// The provider is valid only with its secret.
fn assert_in_effect(api: &Api, connections: u16) {
    let entry = api.get(PATH);
    assert!(entry["values"]["connections"] == connections && entry["problem"].is_null(), "{entry}");
    for (path, values) in settings_of_format_0_5() {
        let entry = api.get(path);
        let is_kept = values.as_object().unwrap().iter().all(|(name, value)| entry["values"][name] == *value);
        assert!(is_kept && entry["problem"].is_null(), "{entry}");
    }
}

#[test]
fn an_upgraded_store_takes_settings_only_by_choice_and_keeps_them_through_a_rotation_and_a_copy() {
    let mut installation = open(Store::Sqlite);
    let put = |api: &Api| api.exchange(&format!("PUT {PATH}"), &provider(1))["status"].take();
    assert_eq!(put(&installation.start(TODAY)), 403);
    installation.append_config(EDITABLE);
    installation.leave_fallback_to_the_store();
    assert_eq!(put(&installation.restart()), 201);
    store_settings_of_format_0_5(&installation.restart());

    installation.stop();
    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.run("store reencrypt", &[0]);
    set_keys(&installation, &[NEW_KEY]);
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    assert_in_effect(&installation.start_server(""), 1);
}

#[test]
fn with_history_neither_an_old_backup_nor_an_empty_redis_undoes_a_change() {
    let mut installation = open(Store::History);
    installation.append_config(EDITABLE);
    installation.leave_fallback_to_the_store();
    let api = installation.start(TODAY);
    wait_for_history(&installation);
    api.call(&format!("PUT {PATH}"), provider(1));
    installation.stop();
    copy_directory(&installation.path("store"), &installation.path("backup"));
    let api = installation.start("2026-01-15T12:10:00Z");
    api.call(&format!("PUT {PATH}"), provider(2));
    store_settings_of_format_0_5(&api);
    wait_for_copy(&installation);
    assert_in_effect(&restore(&mut installation, "2026-01-15T12:20:00Z"), 2);

    wait_for_copy(&installation);
    installation.stop();
    fs::remove_file(installation.store_file()).unwrap();
    installation.start_redis_at("2026-01-15T12:30:00Z");
    assert_in_effect(&installation.start_server("--after-restore"), 2);
}
