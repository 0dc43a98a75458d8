//! Records that only a late worker, an upload or a broker creates, across a key rotation, two store copies and a restore. Those
//! that a request creates are in [`super::format_0_4`].

use belfry_core::crypto::vault::Vault;
use belfry_test_support::redis::RedisServer;
use serde_json::{Value, json};

use super::format_0_4::{LATER, reshard_and_restore, rotate_and_copy_to_redis};
use super::{NEW_KEY, TODAY, open};
use crate::api::Api;
use crate::format_0_5::runs::{self, AFTER_OUTAGE};
use crate::installation::{Installation, Store};
use crate::raw_store::edit_records;

/// Starts the server with the template `plain`.
fn start_upgraded(installation: &mut Installation) -> Api {
    let api = installation.start(TODAY);
    api.publish_template("plain", "Hello");
    api
}

/// Stops the server, and counts the records that contain `text` and are encrypted with the new key.
fn count_records(installation: &mut Installation, text: &str) -> usize {
    installation.stop();
    let new_key = Vault::derive_key(NEW_KEY.as_bytes());
    let mut count = 0;
    edit_records(installation, LATER, |sealed| {
        let record = new_key.open_bytes(sealed)?;
        count += usize::from(String::from_utf8_lossy(&record).contains(text));
        None
    });
    count
}

/// No response shows an open batch's planned close, and a restore fails the items of an open batch, so this reads the store.
#[test]
fn a_batchs_planned_close_survives_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let path = runs::start_run_before_batch(&start_upgraded(&mut installation));
    installation.stop();
    installation.start(AFTER_OUTAGE).wait_for_value(&path, "/runs/batched", 1);

    rotate_and_copy_to_redis(&mut installation, AFTER_OUTAGE).wait_for_value(&path, "/runs/batched", 1);
    reshard_and_restore(&mut installation, AFTER_OUTAGE).wait_for_value(&path, "/runs/failed", 1);
    // Redis has both the source and the target of the second copy.
    assert_eq!(count_records(&mut installation, &runs::stored_planned_close()), 2);
}

#[test]
fn an_event_cancellations_receipt_survives_a_rotation_two_copies_and_a_restore() {
    let broker = RedisServer::start_default();
    let mut installation = open(Store::Sqlite);
    runs::configure_payments(&installation, &broker);
    let later = runs::cancel_by_event(&start_upgraded(&mut installation), &broker);
    let assert_is_duplicate = |api: &Api, round: usize| runs::assert_event_is_duplicate(api, &broker, &later, round);
    assert_is_duplicate(&rotate_and_copy_to_redis(&mut installation, TODAY), 1);
    assert_is_duplicate(&reshard_and_restore(&mut installation, TODAY), 2);
}

#[test]
fn a_files_fingerprint_survives_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = start_upgraded(&mut installation);
    let draft = json!({"name": "news", "notification": {"class": "receipt", "template": "plain"}});
    let draft = api.with_idempotency_key("fingerprint").call("POST /v1/broadcasts", draft);
    let path = format!("/v1/broadcasts/{}", draft["id"].as_str().unwrap());
    let upload = api.request(&format!("PUT {path}/audience")).header("content-type", "text/csv");
    upload.body("zoe@example.com").send().unwrap().error_for_status().unwrap();
    api.call(&format!("POST {path}/start"), Value::Null);
    let fingerprint = api.wait_for_value(&path, "/state", "done")["file_fingerprint"].take();
    assert!(fingerprint.is_string());
    assert_eq!(rotate_and_copy_to_redis(&mut installation, TODAY).get(&path)["file_fingerprint"], fingerprint);
    assert_eq!(reshard_and_restore(&mut installation, TODAY).get(&path)["file_fingerprint"], fingerprint);
}
