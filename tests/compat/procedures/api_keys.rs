//! Restricted and rolled keys and their last use, across the procedures.

use serde_json::{Value, json};

use super::format_0_4::{reshard_and_restore, rotate_and_copy_to_redis};
use super::{TODAY, open};
use crate::api::{Api, expect_str};
use crate::installation::Store;
use crate::wait::wait_for;

fn listed(api: &Api, key: &Value) -> Value {
    api.get("/v1/keys")["data"].as_array().unwrap().iter().find(|listed| listed["id"] == key["id"]).unwrap().clone()
}

#[test]
fn limits_an_overlap_and_the_last_use_survive_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    let old_key =
        api.call("POST /v1/keys", json!({"only": {"classes": ["receipt"]}, "expires_at": "2030-01-01T00:00:00Z"}));
    let status_for = |api: &Api, key: &Value| {
        api.with_key(expect_str(&key["key"])).exchange("GET /v1/recipients/ann", &Value::Null)["status"].take()
    };
    assert_eq!(status_for(&api, &old_key), 403);
    let new_key = api.call(&format!("POST /v1/keys/{}/roll", expect_str(&old_key["id"])), json!({"overlap": "0s"}));
    let expected = wait_for("the use is saved", || {
        Some(listed(&api, &old_key)).filter(|key| key["last_used_at"].is_string()).ok_or_else(String::new)
    });
    let check = |api: &Api| {
        assert_eq!(listed(api, &old_key), expected);
        assert_eq!(status_for(api, &new_key), 403);
    };
    check(&rotate_and_copy_to_redis(&mut installation, TODAY));
    let api = reshard_and_restore(&mut installation, TODAY);
    check(&api);
    assert_eq!(status_for(&api, &old_key), 401);
}
