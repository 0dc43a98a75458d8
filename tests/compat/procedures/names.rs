//! Recipients' names, across a key rotation, a restore and the loss of their key.

use serde_json::json;

use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::installation::Store;

fn run(store: Store) {
    let mut installation = open(store);
    let api = installation.start(TODAY);
    api.call("PATCH /v1/recipients/ann", json!({"name": "Ann Lee"}));
    api.call("PUT /v1/recipients/zoe", json!({"name": "Zoe Moss", "email": "zoe@example.com"}));

    set_keys(&installation, &[NEW_KEY]);
    let api = installation.restart();
    assert!(api.call("PATCH /v1/recipients/zoe", json!({"locale": "en"}))["name"].is_null());
    // The recorded store has paused the template `login_code`.
    let request = json!({"recipient": "zoe", "purpose": "login", "template": "welcome"});
    api.with_idempotency_key("code").call("POST /v1/codes", request);
    api.wait_for_messages("zoe@example.com", 1);

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.restart();
    installation.run("store reencrypt", &[0]);
    installation.stop();
    set_keys(&installation, &[NEW_KEY]);
    let api = installation.start_with(TODAY, "--after-restore");
    assert_eq!(api.get("/v1/recipients/ann")["name"], "Ann Lee");
    assert_eq!(api.call("POST /v1/exports", json!({"recipient": "zoe"}))["recipient"]["name"], "Zoe Moss");
}

#[test]
fn on_sqlite() {
    run(Store::Sqlite);
}

#[test]
fn on_redis() {
    run(Store::Redis);
}
