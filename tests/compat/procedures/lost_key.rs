//! "encryption_key_missing" in `docs/runbooks.md`.

use serde_json::{Value, json};

use super::{NEW_KEY, TODAY, assert_doctor_says, has_logged, open, set_keys};
use crate::api::Api;
use crate::installation::Store;
use crate::raw_store::sealing_key;
use crate::scenario::email_request;

fn assert_names_the_key(api: &Api, route: &str, body: &Value) {
    let response = api.exchange(route, body);
    assert_eq!(response["status"], 500, "{route}: {response}");
    assert!(response["body"]["detail"].to_string().contains(&format!("key {}", sealing_key().id())), "{response}");
}

fn recover(store: Store) {
    let mut installation = open(store);
    installation.start(TODAY).call("PUT /v1/brands/default", json!({"name": "Shop"}));
    installation.run("store reencrypt", &[0]);
    set_keys(&installation, &[NEW_KEY]);
    let old_key = sealing_key().id();
    assert_doctor_says(&installation, "finding", &format!("key {old_key} is not in encryption.keys_file"));
    let api = installation.restart();

    let sender = api.with_idempotency_key("after");
    let email = email_request("receipt", "after", json!({}));
    assert_names_the_key(&sender, "POST /v1/notifications", &email);
    assert!(has_logged(&installation, "encryption_key_missing"));
    assert!(!api.metrics().split_once("\nbelfry_encryption_key_missing_total ").unwrap().1.starts_with('0'));
    for resource in ["brands/acme", "templates/summary", "workflows/comments", "endpoints/gone"] {
        assert_names_the_key(&api, &format!("GET /v1/{resource}"), &Value::Null);
        api.call(&format!("DELETE /v1/{resource}"), Value::Null);
        api.wait_for_status(&format!("/v1/{resource}"), 404);
    }
    api.call("PUT /v1/brands/default", json!({"name": "Shop"}));
    api.call("PUT /v1/endpoints/failing", json!({"url": "https://hooks.example.com/in"}));
    api.publish_template("note", "Replaced");
    let step = json!({"name": "mail", "send": {"template": "note", "channels": ["email"]}});
    api.call("PUT /v1/workflows/reminder", json!({"class": "receipt", "steps": [step]}));
    sender.call("POST /v1/notifications", email);
    sender.call("POST /v1/workflows/reminder/trigger", json!({"to": {"recipients": ["hal"]}}));
    api.wait_for_messages("after@example.com", 1);
    api.wait_for_messages("hal@example.com", 1);

    let tenant = api.with_key(super::recorded(store, "manifest")["api_key"].as_str().unwrap());
    assert_eq!(tenant.exchange("POST /v1/store/reencrypt", &json!({}))["status"], 403);
    installation.run("store reencrypt --delete-unreadable 00000000 --yes", &[3]);
    assert_names_the_key(&api, "GET /v1/inbox/ann", &Value::Null);
    installation.run(&format!("store reencrypt --delete-unreadable {old_key} --yes"), &[0]);
    for resource in ["inbox/ann", "brands/default", "endpoints", "endpoints/failing", "recipients/dee/runs"] {
        api.get(&format!("/v1/{resource}"));
    }
    for person in ["dee", "flo", "hal"] {
        installation.run(&format!("erase --recipient {person} --yes"), &[0]);
    }
}

#[test]
fn on_sqlite() {
    recover(Store::Sqlite);
}

#[test]
fn on_redis() {
    recover(Store::Redis);
}
