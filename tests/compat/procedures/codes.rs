//! A code's binding across the procedures.

use serde_json::{Value, json};

use super::format_0_4::{reshard_and_restore, rotate_and_copy_to_redis};
use super::{TODAY, open};
use crate::api::{Api, expect_str};
use crate::installation::Store;

fn check(api: &Api, key: &str, code: &str, binding: &str) -> Value {
    let request = json!({"recipient": "payer", "purpose": "payment", "code": code, "binding": binding});
    api.with_idempotency_key(key).call("POST /v1/codes/check", request)["reason"].take()
}

#[test]
fn a_binding_survives_a_rotation_and_a_copy_and_a_restore_voids_its_code() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    // The recorded store has paused the template `login_code`.
    let pauses = api.get("/v1/pauses");
    let pause = pauses["data"].as_array().unwrap().iter().find(|pause| pause["name"] == "login_code").unwrap();
    api.call(&format!("DELETE /v1/pauses/{}", expect_str(&pause["id"])), Value::Null);
    let [bakery, rent] = [(1, "bakery"), (2, "rent")].map(|(count, binding)| {
        let request =
            json!({"recipient": "payer", "purpose": "payment", "binding": binding, "to": {"email": "payer@example.com"}});
        let sent = api.with_idempotency_key(binding).call("POST /v1/codes", request);
        let messages = api.wait_for_messages("payer@example.com", count);
        let message = messages.iter().find(|message| message["notification"] == sent["notification"]["id"]).unwrap();
        let mut numbers = expect_str(&message["message"]["text"]).split(|character: char| !character.is_ascii_digit());
        numbers.find(|number| number.len() == 6).unwrap().to_owned()
    });

    let api = rotate_and_copy_to_redis(&mut installation, TODAY);
    assert_eq!(check(&api, "other", &bakery, "rent"), "wrong");
    assert_eq!(check(&api, "own", &bakery, "bakery"), "ok");
    assert_ne!(check(&reshard_and_restore(&mut installation, TODAY), "restored", &rent, "rent"), "ok");
}
