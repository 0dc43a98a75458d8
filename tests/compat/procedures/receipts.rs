//! The receipts of actions with an idempotency key, across a key rotation, a store copy and a restore.

use serde_json::Value;

use super::copy::{COPY, prepare};
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::api::Api;
use crate::installation::Store;

#[test]
fn a_repeat_is_still_recognised() {
    let is_repeat =
        |api: Api| api.with_idempotency_key("k").exchange("DELETE /v1/topics/old", &Value::Null)["replayed"] == true;
    let mut installation = open(Store::Sqlite);
    installation.keep_rollback = true;
    assert!(!is_repeat(installation.start(TODAY)));

    installation.keep_rollback = false;
    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.restart();
    installation.run("store reencrypt", &[0]);
    installation.stop();
    set_keys(&installation, &[NEW_KEY]);
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    assert!(is_repeat(installation.start_server("--after-restore")));
}
