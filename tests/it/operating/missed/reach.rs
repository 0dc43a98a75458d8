//! The list of the people whom a trigger has not reached, and the commands that lead to it.

use belfry_test_support::wait::wait_with_progress;
use serde_json::{Value, json};

use super::{Installation, REAL_EMAIL, TIMEOUT, send_step};

/// Waits until the list, read in pages of two runs, has these people with their kinds and causes.
pub(super) fn expect_people(site: &Installation, trigger: &str, reached: bool, expected: &[&str]) {
    wait_with_progress(&format!("the list is {expected:?}"), TIMEOUT, || {
        let mut people = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(parameter) = cursor {
            let page = site.server.get(&format!("{trigger}/runs?reached={reached}&limit=2{parameter}"));
            for run in page["data"].as_array().unwrap() {
                let words = [&run["recipient"], &run["unreached"]["kind"], &run["unreached"]["cause"]];
                people.push(Vec::from_iter(words.into_iter().filter_map(Value::as_str)).join(" "));
            }
            cursor = page["next_cursor"].as_str().map(|cursor| format!("&cursor={cursor}"));
        }
        people.sort();
        if people == expected { Ok(()) } else { Err(people) }
    });
}

#[test]
fn one_channel_reaches_a_person_and_the_others_are_listed_with_a_reason() {
    let site = Installation::new("");
    site.block("blocked@example.com");
    site.define("marketing", &[send_step(&["email", "sms"])]);
    let trigger = site.trigger(json!({"to": {"recipients": [
        "ann",
        {"id": "bob", "email": "blocked@example.com", "phone": "+12025550199"},
        {"id": "cy", "email": "blocked@example.com"},
        {"id": "dee", "name": "Dee"},
        {"id": "eve", "email": "eve+sim-bounced@example.com"},
        {"id": "fay", "email": "fay+sim-unknown@example.com"},
    ]}}));
    expect_people(
        &site,
        &trigger,
        false,
        &["cy missed suppressed", "dee missed no_address", "eve missed bad_address", "fay unknown"],
    );
    expect_people(&site, &trigger, true, &["ann", "bob"]);
    site.expect_reported("", "");
    assert_eq!(site.server.call("GET", &format!("{trigger}/runs?reached=no"), None, None).0, 400);
}

#[test]
fn slow_messages_that_expire_behind_a_rate_limit_are_reported() {
    for uses_topic in [false, true] {
        let site = Installation::new(
            "[channels.email]\nproviders = ['slow']\n[classes.receipt]\nexpiry = '2s'\n\
             [providers.slow]\nkind = 'smtp'\nurl = '{relay}'\nfrom = 'shop@example.com'\n\
             rate_limit = { rate = 1, per = '3s', burst = 1 }\n",
        );
        let people = ["bob", "cy", "dee", "eve"];
        for id in people {
            site.server.put(&format!("/v1/recipients/{id}"), &json!({"email": format!("{id}@example.com")}));
        }
        let trigger = if uses_topic {
            site.post("/v1/topics/school/subscribers", &json!({"add": people}));
            let notice = json!({"class": "receipt", "template": "welcome"});
            format!("/v1/triggers/{}", site.post("/v1/topics/school/notifications", &notice)["id"].as_str().unwrap())
        } else {
            site.define("receipt", &[send_step(&["email"])]);
            site.trigger(json!({"to": {"recipients": people}}))
        };
        let expired_count = wait_with_progress("everyone is reached or listed as expired", TIMEOUT, || {
            let list = site.server.get(&format!("{trigger}/runs?reached=false"));
            let runs = list["data"].as_array().unwrap();
            let expired_count = runs.iter().filter(|run| run["unreached"]["cause"] == "expired").count();
            let subjects = site.relay.messages().into_iter().filter_map(|email| email.header("Subject"));
            let sent_count = subjects.filter(|subject| !subject.starts_with("[Belfry]")).count();
            if sent_count + expired_count == people.len() { Ok(expired_count) } else { Err(list) }
        });
        site.expect_reported(&format!("{expired_count} expired"), "expired slow, required_missed expired");
    }
}

#[test]
fn a_waiting_run_is_pending_and_a_cancelled_one_was_not_wanted() {
    let site = Installation::new("");
    site.define("receipt", &[json!({"name": "later", "delay": {"duration": "1h"}}), send_step(&["email"])]);
    let trigger = site.trigger(json!({"cancel_key": "order"}));
    expect_people(&site, &trigger, false, &["ann pending"]);
    site.post("/v1/workflows/w/cancel", &json!({"cancel_key": "order"}));
    expect_people(&site, &trigger, false, &["ann not_wanted"]);
}

#[test]
fn a_person_is_followed_through_two_batches_and_listed_once() {
    let site = Installation::new("");
    let batch = |name: &str| json!({"name": name, "batch": {"window": "1s"}});
    site.define(
        "transactional",
        &[
            batch("first"),
            batch("second"),
            json!({"name": "mail", "send": {"channels": ["email"], "template": "digest"}}),
        ],
    );
    site.server.put("/v1/recipients/nobody", &json!({"name": "No address"}));
    let request = json!({"to": {"recipients": ["ann", "nobody"]}, "data": {"title": "News"}});
    for trigger in [site.trigger(request.clone()), site.trigger(request)] {
        expect_people(&site, &trigger, false, &["nobody missed no_address"]);
        expect_people(&site, &trigger, true, &["ann"]);
    }
}

#[test]
fn neither_a_copy_nor_a_fallback_to_the_outbox_reaches_a_person() {
    let site = Installation::new(REAL_EMAIL);
    site.block("bob@example.com");
    site.define("transactional", &[send_step(&["email"]), send_step(&["sms"])]);
    let bob = json!({"id": "bob", "email": "bob@example.com"});
    let trigger = site.trigger(json!({"to": {"recipients": [bob]}, "cc": ["office@example.com"]}));
    wait_with_progress("the copy is sent", TIMEOUT, || site.relay.messages().pop().ok_or(()));
    expect_people(&site, &trigger, false, &["bob missed suppressed"]);
    let trigger = site.trigger(json!({"to": {"recipients": [{"id": "cy", "phone": "+12025550199"}]}}));
    expect_people(&site, &trigger, false, &["cy missed no_provider"]);
}

#[test]
fn status_names_the_commands_that_find_the_misses() {
    let site = Installation::new("");
    site.block("bob@example.com");
    site.define("receipt", &[send_step(&["email"])]);
    site.trigger(
        json!({"to": {"recipients": [{"id": "bob", "email": "bob@example.com"}, {"id": "dee", "name": "Dee"}]}}),
    );
    site.expect_reported("1 no_address, 1 suppressed", "");
    let run = |arguments: &str| site.run(arguments);
    let status = run("status");
    assert!(status.contains("missed in the last 24 hours: 2"), "{status}");
    let details: String = status.lines().filter_map(|line| line.strip_prefix("    belfry ")).map(run).collect();
    assert!(["ntf_", "bob", "dee", "Suppressed"].iter().all(|text| details.contains(text)), "{details}");
    let report: Value = run("status --output json").parse().unwrap();
    assert_eq!(json!([report["ready"], report["missed"][0]["class"]]), json!([true, "receipt"]));
}

#[test]
fn the_reason_names_a_missing_profile_and_a_refused_field() {
    let site = Installation::new("");
    site.server.put("/v1/recipients/bob", &json!({"phone": "+12025550199"}));
    site.post("/v1/topics/school/subscribers", &json!({"add": ["bob", "nobody"]}));
    let notice = json!({"class": "security", "content": {"subject": "Lockdown", "text": "Stay inside."}});
    let trigger =
        format!("/v1/triggers/{}", site.post("/v1/topics/school/notifications", &notice)["id"].as_str().unwrap());
    expect_people(&site, &trigger, false, &["bob missed run_failed", "nobody pending"]);
    let list = site.server.get(&format!("{trigger}/runs?reached=false")).to_string();
    assert!(list.contains("/content/sms is required") && list.contains("No recipient is stored"), "{list}");
}

#[test]
fn an_inbox_message_reaches_a_person_once_it_is_seen_and_is_no_miss_before() {
    let site = Installation::new("[channels.inbox]\nproviders = ['box']\n[providers.box]\nkind = 'inbox'\n");
    site.define("security", &[send_step(&["email", "inbox"])]);
    let trigger = site.trigger(json!({"to": {"recipients": ["ann", "new"]}}));
    expect_people(&site, &trigger, false, &["new pending"]);

    site.define("security", &[send_step(&["inbox"])]);
    let trigger = site.trigger(json!({"to": {"recipients": ["bob"]}}));
    site.wait_for("/v1/inbox/bob", "/unread", 1);
    expect_people(&site, &trigger, false, &["bob pending"]);
    site.post("/v1/inbox/bob/mark-all", &json!({"state": "read"}));
    expect_people(&site, &trigger, true, &["bob"]);
    site.expect_reported("", "");
}
