//! Switches, the opt-outs that an erasure kept, and the categories in use.

use serde_json::{Value, json};

use super::copy::{COPY, prepare};
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::api::{Api, expect_str};
use crate::installation::Store;

fn switch_marketing_off(api: &Api, recipient: &str) -> Value {
    let grant = api.call(&format!("POST /v1/recipients/{recipient}/token"), json!({"can": ["preferences"]}));
    let off = json!({"categories": {"marketing": {"email": false}}});
    api.with_key(expect_str(&grant["token"])).call(&format!("PATCH /v1/preferences/{recipient}"), off)["categories"]
        .take()
}

fn erase(api: &Api, recipient: &str) {
    while api.call("POST /v1/erasures", json!({"recipient": recipient}))["done"] == false {}
}

/// Returns whether a row is listed, and whether its email is on.
fn row(api: &Api, recipient: &str, category: &str) -> [Value; 2] {
    let preferences = api.get(&format!("/v1/preferences/{recipient}"));
    let row = preferences["effective"].as_array().unwrap().iter().find(|row| row["category"] == category).unwrap();
    [row["in_use"].clone(), row["receives"]["email"].clone()]
}

#[test]
fn across_a_format_raise_a_key_rotation_and_a_store_copy() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    api.call("PUT /v1/categories/tips", json!({"class": "marketing"}));
    assert_eq!(switch_marketing_off(&api, "yan"), json!({"marketing": {"email": false}, "tips": {"email": true}}));
    api.call("POST /v1/store/upgrade", Value::Null);
    assert_eq!(switch_marketing_off(&api, "zoe"), json!({"marketing": {"email": false}}));
    erase(&api, "zoe");
    let request =
        json!({"class": "marketing", "to": {"email": "xi@example.com"}, "content": {"subject": "a", "text": "b"}});
    api.with_idempotency_key("consent").call("POST /v1/notifications", request);

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.restart();
    installation.run("store reencrypt", &[0]);
    installation.stop();
    set_keys(&installation, &[NEW_KEY]);
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    let api = installation.start_server("");
    for recipient in ["yan", "zoe"] {
        let rows = ["marketing", "tips", "security"].map(|category| row(&api, recipient, category));
        assert_eq!(rows, [[true, false], [true, true], [false, true]], "{recipient}");
    }
}
