//! A step without an address is a miss only if its run reaches the person on no channel.

use std::time::Duration;

use serde_json::{Value, json};

use super::reach::expect_people;
use super::{Installation, send_step, with};

fn to(people: &[Value]) -> Value {
    json!({"to": {"recipients": people}, "data": {"title": "News"}})
}

/// Does the checks of ended runs that are due, so that a test can assert that they reported nothing.
fn finish_checks(site: &Installation) {
    site.clock.advance(Duration::from_secs(3_600));
    site.server
        .runtime
        .block_on(belfry_workflows::worker::run_until_idle(&site.server.app().workflows.worker))
        .unwrap();
}

#[test]
fn a_fallback_that_reaches_everyone_is_no_miss() {
    let site = Installation::new("");
    let wait = json!({"name": "wait", "wait_for": {"condition": "steps.email.failed", "timeout": "5s"}});
    let sms = with(send_step(&["sms"]), json!({"if": "steps.email.failed or not steps.email.sent"}));
    site.define("receipt", &[send_step(&["email"]), wait, sms]);
    let ids = ["1", "2", "3", "4", "5"];
    let trigger = site.trigger(to(&ids.map(|id| json!({"id": id, "phone": format!("+1202555019{id}")}))));
    expect_people(&site, &trigger, true, &ids);
    site.expect_reported("", "");
}

#[test]
fn a_person_who_is_not_reached_counts_once() {
    let site = Installation::new("");
    site.define("receipt", &[send_step(&["push"]), send_step(&["sms"]), send_step(&["email"])]);
    let trigger = site
        .trigger(to(&[json!({"id": "bob", "name": "Bob"}), json!({"id": "cy", "email": "cy+sim-gone@example.com"})]));
    expect_people(&site, &trigger, false, &["bob missed no_address", "cy missed bad_address"]);
    site.expect_reported("1 bad_address, 1 no_address", "");
}

#[test]
fn a_missing_app_has_one_cause_in_the_list_and_in_the_count() {
    let site = Installation::new("");
    site.define("receipt", &[send_step(&["push"]), with(send_step(&["email"]), json!({"if": "not data.title"}))]);
    expect_people(&site, &site.trigger(to(&[json!("ann")])), false, &["ann missed no_device"]);
    site.expect_reported("1 no_device", "");
}

#[test]
fn an_optional_message_decides_once_it_has_ended() {
    let site = Installation::with_clock("");
    let mut email = send_step(&["email"]);
    email["send"]["class"] = json!("transactional");
    site.define("receipt", &[send_step(&["sms"]), email]);
    let pause = site.post("/v1/pauses", &json!({"what": "class", "name": "transactional"}));
    let person = |id: &str| json!({"id": id, "email": format!("{id}+sim-gone@example.com")});
    let trigger = site.trigger(to(&[json!("ann"), person("blocked"), person("cancelled"), person("cy")]));
    site.wait_for("/v1/notifications?state=deferred", "/data/3/state", "deferred");
    site.server.put("/v1/recipients/blocked/block", &json!({"reason": "The account was closed."}));
    let cancelled = site.post("/v1/notifications/search", &json!({"recipient": "cancelled"}))["data"][0]["id"].clone();
    site.post(&format!("/v1/notifications/{}/cancel", cancelled.as_str().unwrap()), &json!({}));
    site.wait_for(&trigger, "/state", "done");
    finish_checks(&site);
    site.expect_reported("", "");

    site.server.call("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    expect_people(&site, &trigger, false, &["blocked not_wanted", "cancelled not_wanted", "cy missed no_address"]);
    for _ in 0..2 {
        finish_checks(&site);
        site.expect_reported("1 no_address", "");
    }
}

#[test]
fn the_steps_before_and_after_a_batch_count_together() {
    let site = Installation::with_clock("");
    let email = json!({"name": "mail", "send": {"channels": ["email"], "template": "digest"}});
    site.define("receipt", &[send_step(&["sms"]), json!({"name": "all", "batch": {"window": "1s"}}), email]);
    let people = [json!("ann"), json!({"id": "bob", "phone": "+12025550199"}), json!({"id": "cy", "name": "Cy"})];
    let trigger = site.trigger(to(&people));
    site.wait_for(&trigger, "/state", "done");
    expect_people(&site, &trigger, false, &["cy missed no_address"]);
    finish_checks(&site);
    site.expect_reported("1 no_address", "");
}
