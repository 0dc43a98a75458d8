//! Switches, refused classes, the opt-outs that follow a recipient or outlast their erasure, and the categories in use.

use redis::Commands as _;
use serde_json::{Value, json};

use super::copy::{COPY, prepare};
use super::restore::restore;
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys, wait_for_history};
use crate::api::Api;
use crate::format_0_4::switch as switch_marketing;
use crate::installation::Store;
use crate::program::copy_directory;
use crate::replay::READ;
use crate::wait::wait_for;

const LATER: &str = "2026-01-15T20:00:00Z";

fn row(api: &Api, recipient: &str, category: &str) -> Value {
    let preferences = api.get(&format!("/v1/preferences/{recipient}"));
    preferences["effective"].as_array().unwrap().iter().find(|row| row["category"] == category).unwrap().clone()
}

fn use_marketing(api: &Api) {
    api.call("PUT /v1/categories/tips", json!({"class": "marketing"}));
    let request =
        json!({"class": "marketing", "to": {"email": "xi@example.com"}, "content": {"subject": "a", "text": "b"}});
    api.with_idempotency_key("consent").call("POST /v1/notifications", request);
    for id in ["left", "excepted", "deleted", "reused"] {
        api.call(&format!("PUT /v1/recipients/{id}"), json!({"email": format!("{id}@example.com")}));
    }
    api.call("PUT /v1/preferences/left", json!({"every": {"sms": false}}));
}

fn opt_out(api: &Api) {
    for recipient in ["switched", "switched-erased"] {
        switch_marketing(api, recipient, "email", false);
    }
    for recipient in ["refused", "refused-erased"] {
        api.call(&format!("PUT /v1/preferences/{recipient}"), json!({"categories": {"tips": {"email": true}}}));
        switch_marketing(api, recipient, "all", false);
    }
    let with_exception = json!({"every": {"all": false}, "categories": {"tips": {"email": true}}});
    api.call("PUT /v1/preferences/excepted", with_exception);
    api.call("DELETE /v1/recipients/deleted", Value::Null);
    for recipient in ["switched-erased", "refused-erased", "left", "excepted"] {
        while api.call("POST /v1/erasures", json!({"recipient": recipient}))["done"] == false {}
    }
    switch_tips(api, "left", false);
    switch_tips(api, "reused", false);
    api.call("DELETE /v1/recipients/reused", Value::Null);
    api.call("PUT /v1/recipients/reused", json!({"email": "successor@example.com"}));
    api.call("PUT /v1/recipients/moved", json!({"email": "old@example.com"}));
    api.call("POST /v1/suppressions", json!({"channel": "email", "address": "old@example.com", "kind": "unsubscribe"}));
    api.call("PUT /v1/recipients/moved", json!({"email": "new@example.com"}));
}

fn assert_receives(api: &Api, recipients: &[&str], gets_tips: bool) {
    api.call("PUT /v1/categories/later", json!({"class": "marketing"}));
    for recipient in recipients {
        let rows = ["marketing", "later", "tips"].map(|name| row(api, recipient, name)["receives"]["email"].take());
        assert_eq!(rows, [false, false, gets_tips], "{recipient}");
    }
}

fn switch_tips(api: &Api, recipient: &str, is_on: bool) {
    api.call(&format!("PATCH /v1/preferences/{recipient}"), json!({"categories": {"tips": {"email": is_on}}}));
}

/// `step` makes the request a new one.
fn address_gets_tips(api: &Api, recipient: &str, step: &str) -> bool {
    let tip = json!({"category": "tips", "to": {"email": format!("{recipient}@example.com")}, "channels": ["email"],
        "content": {"subject": "a", "text": "b"}});
    api.with_idempotency_key(&format!("{recipient}-{step}")).call("POST /v1/notifications", tip)["state"]
        != "suppressed"
}

fn assert_former_addresses_follow_their_holders(api: &Api, recipients: &[(&str, bool)]) {
    for (recipient, gets_tips) in recipients {
        assert_eq!(address_gets_tips(api, recipient, "before"), *gets_tips, "{recipient}");
        switch_tips(api, recipient, !gets_tips);
        assert_eq!(address_gets_tips(api, recipient, "after"), !gets_tips, "{recipient}");
    }
}

fn assert_kept(api: &Api) {
    switch_tips(api, "reused", true);
    assert!(!address_gets_tips(api, "reused", "after"));
    assert_former_addresses_follow_their_holders(api, &[("left", false), ("excepted", true), ("deleted", true)]);
    assert_receives(api, &["switched", "switched-erased"], true);
    assert_receives(api, &["refused", "refused-erased", "moved"], false);
    assert_eq!(switch_marketing(api, "refused", "all", true), json!({"tips": {"email": true}}));
    assert_eq!(switch_marketing(api, "refused-erased", "all", true), json!({}));
    assert_eq!(["marketing", "security"].map(|class| row(api, "moved", class)["in_use"].take()), [true, false]);
}

#[test]
fn across_a_format_raise_a_key_rotation_and_a_store_copy() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    use_marketing(&api);
    switch_marketing(&api, "early", "email", false);
    opt_out(&api);

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.restart();
    installation.run("store reencrypt", &[0]);
    installation.stop();
    set_keys(&installation, &[NEW_KEY]);
    prepare(&mut installation, |installation| installation.store = Store::Redis);
    installation.run(COPY, &[0]);
    let api = installation.start_server("");
    assert_receives(&api, &["early"], true);
    assert_kept(&api);
}

#[test]
fn after_restoring_a_backup_that_lacks_the_opt_outs() {
    let mut installation = open(Store::History);
    let api = installation.start(TODAY);
    wait_for_history(&installation);
    use_marketing(&api);
    installation.stop();
    copy_directory(&installation.path("store"), &installation.path("backup"));
    let api = installation.start(READ.start_times[1]);
    opt_out(&api);
    let mut redis = redis::Client::open(installation.redis_url()).unwrap().get_connection().unwrap();
    wait_for("the changes to be copied", || {
        redis.keys::<_, Vec<String>>("*}:changes").unwrap().is_empty().then_some(()).ok_or_else(String::new)
    });
    assert_kept(&restore(&mut installation, LATER));
}
