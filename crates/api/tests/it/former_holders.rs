//! What a deleted or erased recipient's opt-outs do to messages that name only one of their addresses.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};

use crate::addresses_alone::{email, is_sent, opt_out, send};
use crate::json_variants::stored_inputs;
use crate::recipient_pages::visit;
use crate::test_tracker::Tracker;

const DAY: Duration = Duration::from_secs(24 * 3_600);

pub async fn erase(tracker: &Tracker, recipient: &str) {
    while tracker.ok("POST /v1/erasures", json!({"recipient": recipient})).await.json()["done"] == false {}
}

pub async fn remove_ann(tracker: &Tracker, is_erasure: bool) {
    if is_erasure {
        erase(tracker, "ann").await;
    } else {
        tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
    }
}

pub async fn erase_address(tracker: &Tracker, address: &str) {
    while tracker.ok("POST /v1/erasures", json!({"addresses": [address]})).await.json()["done"] == false {}
}

pub fn email_of_category(category: &str, to: &str) -> Value {
    let mut request = email("marketing", to);
    request["category"] = category.into();
    request["to"]["locale"] = "en".into();
    request
}

/// Sends the message, and returns the path of the page that it links to.
pub async fn page_of(tracker: &Tracker, request: Value) -> String {
    let inputs = stored_inputs(&tracker.app, &tracker.ok("POST /v1/notifications", request).await).await;
    format!("/u/{}", inputs["links"]["tokens"]["to"].as_str().unwrap())
}

pub fn to_ann(mut request: Value) -> Value {
    request["to"]["recipient"] = "ann".into();
    request
}

pub fn preference_record_count(tracker: &Tracker) -> i64 {
    let count =
        tracker.app.store.with_connection(|db| db.query_row("SELECT count(*) FROM preferences", [], |row| row.get(0)));
    count.unwrap().unwrap()
}

#[tokio::test]
async fn the_opt_outs_of_a_deleted_or_erased_recipient_hold_until_someone_else_has_the_address() {
    for is_erasure in [false, true] {
        let tracker = Tracker::new().await;
        let sms = json!({"class": "marketing", "to": {"phone": "+46701234567"}, "channels": ["sms"], "content": {"sms": "t"}});
        let [mentions, comments] = ["mentions", "comments"].map(|name| email_of_category(name, "Home@example.com"));
        for (id, preferences) in [
            ("bob", json!({"categories": {"mentions": {"email": false}}})),
            ("cy", json!({"every": {"sms": false}})),
            ("di", json!({"every": {"all": true}})),
        ] {
            let path = format!("/v1/recipients/{id}");
            tracker.ok(&format!("PUT {path}"), json!({"email": "home@example.com", "phone": "+46701234567"})).await;
            tracker.ok(&format!("PUT /v1/preferences/{id}"), preferences).await;
            if is_erasure {
                erase(&tracker, id).await;
            } else {
                tracker.ok(&format!("DELETE {path}"), Value::Null).await;
            }
        }
        let stopped = send(&tracker, mentions.clone()).await;
        assert!(stopped.to_string().contains("a recipient who had this address"), "{stopped}");
        assert!(!is_sent(&tracker, sms.clone()).await);
        assert!(is_sent(&tracker, comments).await);

        tracker.ok("DELETE /v1/preferences/cy", Value::Null).await;
        assert!(is_sent(&tracker, sms).await);
        assert!(!is_sent(&tracker, mentions.clone()).await);
        tracker.ok("PUT /v1/recipients/eve", json!({"email": "home@example.com"})).await;
        assert!(is_sent(&tracker, mentions).await);
    }
}

#[tokio::test]
async fn an_erasure_of_the_address_alone_keeps_its_opt_outs_and_later_choices_apply() {
    let tracker = Tracker::new().await;
    let [mentions, comments] = ["mentions", "comments"].map(|name| email_of_category(name, "ann@example.com"));
    let are_sent = async || [is_sent(&tracker, mentions.clone()).await, is_sent(&tracker, comments.clone()).await];
    opt_out(&tracker, "ann").await;
    erase_address(&tracker, "ann@example.com").await;
    assert_eq!(are_sent().await, [false, false]);

    tracker.ok("POST /v1/preferences/ann/resubscribe", json!({"category": "mentions", "channel": "email"})).await;
    assert_eq!(are_sent().await, [true, false]);
    let swapped = json!({"categories": {"mentions": {"email": false}, "comments": {"email": true}}});
    tracker.ok("PATCH /v1/preferences/ann", swapped).await;
    assert_eq!(are_sent().await, [false, true]);
}

#[tokio::test]
async fn the_page_of_a_deleted_recipient_also_decides_for_its_address_alone() {
    let tracker = Tracker::new().await;
    let alone = email_of_category("mentions", "ann@example.com");
    let path = page_of(&tracker, to_ann(alone.clone())).await + "/preferences";
    tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
    for (form, expected) in [
        ("shown=mentions/email&was_on=mentions/email", false),
        ("shown=mentions/email&was_off=mentions/email&on=mentions/email", true),
    ] {
        assert!(visit(&tracker.app, Method::POST, &path, Some(form)).await.text.contains("Saved."));
        assert_eq!(is_sent(&tracker, alone.clone()).await, expected, "{form}");
    }
}

#[tokio::test]
async fn an_unsubscribe_at_an_earlier_address_counts_after_a_deletion() {
    let tracker = Tracker::new().await;
    tracker.suppress(json!({"kind": "unsubscribe"})).await;
    tracker.ok("PUT /v1/recipients/ann", json!({"email": "new@example.com"})).await;
    tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
    assert!(!is_sent(&tracker, email("marketing", "new@example.com")).await);
}

#[tokio::test]
async fn the_pages_undo_one_opt_out_of_a_former_holder_and_leave_the_others_and_the_block() {
    let tracker = Tracker::new().await;
    let [mentions, comments] = ["mentions", "comments"].map(|name| email_of_category(name, "ann@example.com"));
    let path = page_of(&tracker, mentions.clone()).await;
    opt_out(&tracker, "ann").await;
    tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await;
    tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
    assert!(visit(&tracker.app, Method::GET, &path, None).await.text.contains("no longer be sent"));

    assert!(visit(&tracker.app, Method::POST, &path, Some("action=resubscribe")).await.text.contains("is sent to"));
    assert!(send(&tracker, mentions.clone()).await.to_string().contains("blocked"));
    tracker.ok("DELETE /v1/recipients/ann/block", Value::Null).await;
    assert!(is_sent(&tracker, mentions).await);
    assert!(!is_sent(&tracker, comments).await);
    assert_eq!(tracker.app.get("/v1/preferences/ann").await.json()["consents"], json!([]));
}

#[tokio::test]
async fn an_opt_in_on_the_page_of_an_address_lifts_nothing_for_the_id_or_its_other_addresses() {
    for is_unsubscribe in [false, true] {
        let tracker = Tracker::new().await;
        let [home, work] = ["ann@example.com", "work@example.com"].map(|to| email_of_category("mentions", to));
        let address_page = page_of(&tracker, home.clone()).await;
        let own_page = page_of(&tracker, to_ann(home.clone())).await;
        if is_unsubscribe {
            visit(&tracker.app, Method::POST, &own_page, Some("List-Unsubscribe=One-Click")).await;
        } else {
            opt_out(&tracker, "ann").await;
        }
        tracker.ok("PATCH /v1/recipients/ann", json!({"phone": "+46701234567"})).await;
        tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
        tracker.ok("PUT /v1/recipients/ann", json!({"email": "work@example.com", "phone": "+46701234567"})).await;
        erase(&tracker, "ann").await;
        assert!(!is_sent(&tracker, home.clone()).await);

        visit(&tracker.app, Method::POST, &address_page, Some("action=resubscribe")).await;
        assert!(is_sent(&tracker, home.clone()).await, "{is_unsubscribe}");
        assert!(!is_sent(&tracker, work.clone()).await, "{is_unsubscribe}");
        assert!(!is_sent(&tracker, to_ann(work)).await, "{is_unsubscribe}");

        // The opt-in outlasts other changes, but not an opt-out that covers it, even a less specific one.
        tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"comments": {"email": false}}})).await;
        assert!(is_sent(&tracker, home.clone()).await, "{is_unsubscribe}");
        tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"mentions": {"all": false}}})).await;
        assert!(!is_sent(&tracker, home).await, "{is_unsubscribe}");
    }
}

#[tokio::test]
async fn the_exceptions_to_an_opt_out_stay_at_the_address_until_an_opt_out_covers_them() {
    let opt_ins = [json!({"email": true}), json!({"all": true})];
    let opt_outs = [json!({"every": {"all": false}}), json!({"categories": {"marketing": {"all": false}}})];
    for (is_erasure, (opt_in, opt_out)) in [false, true].into_iter().zip(opt_ins.iter().zip(&opt_outs)) {
        let tracker = Tracker::new().await;
        let [mentions, comments] = ["mentions", "comments"].map(|name| email_of_category(name, "ann@example.com"));
        let after = async |change: &Value| {
            tracker.ok("PATCH /v1/preferences/ann", change.clone()).await;
            [is_sent(&tracker, mentions.clone()).await, is_sent(&tracker, comments.clone()).await]
        };
        after(opt_out).await;
        assert_eq!(after(&json!({"categories": {"mentions": opt_in}})).await, [true, false]);
        remove_ann(&tracker, is_erasure).await;
        assert!(is_sent(&tracker, mentions.clone()).await, "{opt_out}");
        assert!(!is_sent(&tracker, to_ann(mentions.clone())).await, "the id keeps only the opt-out");

        assert_eq!(after(&json!({"every": {"sms": false}})).await, [true, false], "{opt_out}");
        for others in [json!({"comments": {"all": false}}), json!({"marketing": {"sms": false}})] {
            assert_eq!(after(&json!({"categories": others})).await, [true, false], "{opt_out} {others}");
        }
        remove_ann(&tracker, is_erasure).await;
        assert!(is_sent(&tracker, mentions.clone()).await, "{opt_out}");
        assert_eq!(after(opt_out).await, [false, false], "{opt_out}");
    }
}

#[tokio::test]
async fn a_deleted_recipient_can_end_an_exception_in_every_way_that_would_have_removed_it() {
    for way in ["unset", "put", "page"] {
        let tracker = Tracker::new().await;
        let mentions = email_of_category("mentions", "ann@example.com");
        let page = page_of(&tracker, to_ann(mentions.clone())).await;
        let preferences = json!({"every": {"all": false}, "categories": {"mentions": {"email": true}}});
        tracker.ok("PUT /v1/preferences/ann", preferences).await;
        remove_ann(&tracker, false).await;
        assert!(is_sent(&tracker, mentions.clone()).await);
        assert!(!visit(&tracker.app, Method::GET, &page, None).await.text.contains("no longer be sent"));
        let unset = json!({"unset": [{"category": "mentions", "channel": "email"}]});
        let form = Some("shown=mentions/email&was_on=mentions/email");
        match way {
            "unset" => drop(tracker.ok("PATCH /v1/preferences/ann", unset).await),
            "put" => drop(tracker.ok("PUT /v1/preferences/ann", json!({"every": {"all": false}})).await),
            _ => drop(visit(&tracker.app, Method::POST, &format!("{page}/preferences"), form).await),
        }
        assert!(!is_sent(&tracker, mentions).await, "{way}");
    }
}

#[tokio::test]
async fn a_later_opt_out_reaches_the_address_of_someone_who_was_only_blocked() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await;
    tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
    tracker.ok("PUT /v1/preferences/ann", json!({"categories": {"mentions": {"email": false}}})).await;
    tracker.ok("DELETE /v1/recipients/ann/block", Value::Null).await;
    assert!(!is_sent(&tracker, email_of_category("mentions", "ann@example.com")).await);
    assert!(is_sent(&tracker, email_of_category("comments", "ann@example.com")).await);
}

#[tokio::test]
async fn a_full_address_forgets_its_oldest_former_holder_who_is_not_blocked() {
    let tracker = Tracker::new().await;
    let [mentions, comments] = ["mentions", "comments"].map(|name| email_of_category(name, "ann@example.com"));
    let leave = async |id: &str, category: &str| {
        tracker.ok(&format!("PUT /v1/recipients/{id}"), json!({"email": "ann@example.com"})).await;
        tracker.ok(&format!("PUT /v1/preferences/{id}"), json!({"categories": {category: {"email": false}}})).await;
        tracker.ok(&format!("DELETE /v1/recipients/{id}"), Value::Null).await;
    };
    tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await;
    tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
    leave("bob", "comments").await;
    leave("cy", "marketing").await;
    for number in 0..126 {
        leave(&format!("user-{number}"), "mentions").await;
    }
    assert!(send(&tracker, comments.clone()).await.to_string().contains("blocked"));
    tracker.ok("DELETE /v1/recipients/ann/block", Value::Null).await;
    assert!(!is_sent(&tracker, comments.clone()).await, "Cy is remembered");
    tracker.ok("DELETE /v1/preferences/cy", Value::Null).await;
    assert!(is_sent(&tracker, comments).await, "Bob is not");
    assert!(!is_sent(&tracker, mentions).await);
}

#[tokio::test]
async fn the_addresses_are_forgotten_180_days_after_the_last_opt_out_or_block() {
    let lifts = ["DELETE /v1/preferences/ann", "DELETE /v1/recipients/ann/block"];
    for [first, second] in [lifts, [lifts[1], lifts[0]]] {
        let tracker = Tracker::new().await;
        let is_reached = async || is_sent(&tracker, email("marketing", "ann@example.com")).await;
        tracker.ok("PATCH /v1/recipients/ann", json!({"phone": "+46701234567"})).await;
        opt_out(&tracker, "ann").await;
        tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await;
        erase(&tracker, "ann").await;
        tracker.app.clock.advance(DAY * 200);
        tracker.ok(first, Value::Null).await;
        assert!(!is_reached().await, "{first}");
        tracker.ok(second, Value::Null).await;
        assert_eq!(preference_record_count(&tracker), 0, "{second}");

        for (days, is_forgotten) in [(179, false), (179, false), (181, true)] {
            tracker.app.clock.advance(DAY * days);
            assert!(is_reached().await);
            opt_out(&tracker, "ann").await;
            assert_eq!(is_reached().await, is_forgotten, "{days}");
            tracker.ok(lifts[0], Value::Null).await;
        }
    }
}

#[tokio::test]
async fn a_first_opt_out_reaches_the_addresses_of_a_deleted_recipient_but_not_of_an_erased_one() {
    for way in ["switch", "block", "unsubscribe"] {
        for is_erasure in [false, true] {
            let tracker = Tracker::new().await;
            let page = page_of(&tracker, to_ann(email("marketing", "work@example.com"))).await;
            remove_ann(&tracker, false).await;
            if is_erasure {
                erase(&tracker, "ann").await;
            }
            assert_eq!(preference_record_count(&tracker), 0);
            match way {
                "switch" => opt_out(&tracker, "ann").await,
                "block" => drop(tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await),
                _ => drop(visit(&tracker.app, Method::POST, &page, Some("List-Unsubscribe=One-Click")).await),
            }
            assert_eq!(is_sent(&tracker, email("marketing", "ann@example.com")).await, is_erasure, "{way}");
        }
    }
}

#[tokio::test]
async fn a_seventeenth_former_address_takes_the_place_of_the_oldest() {
    let tracker = Tracker::new().await;
    opt_out(&tracker, "ann").await;
    for number in 1..=17 {
        tracker
            .ok("PUT /v1/recipients/ann", json!({"email": format!("{number}@example.com"), "phone": "+46701234567"}))
            .await;
        tracker.app.clock.advance(DAY);
        remove_ann(&tracker, false).await;
    }
    opt_out(&tracker, "ann").await;
    for number in 1..=17 {
        assert_eq!(is_sent(&tracker, email("marketing", &format!("{number}@example.com"))).await, number <= 2);
    }
    tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
    assert_eq!(preference_record_count(&tracker), 0);
}

/// Lets this many more writes of preference records succeed.
pub fn fail_after_writes(tracker: &Tracker, count: u32) {
    let mut sql =
        format!("CREATE TABLE IF NOT EXISTS budget (n); DELETE FROM budget; INSERT INTO budget VALUES ({count});");
    for write in ["INSERT", "UPDATE", "DELETE"] {
        sql += &format!(
            "CREATE TRIGGER IF NOT EXISTS on_{write} BEFORE {write} ON preferences BEGIN
             SELECT RAISE(ABORT, 'failed') FROM budget WHERE n = 0; UPDATE budget SET n = n - 1; END;"
        );
    }
    tracker.app.store.with_connection(|db| db.execute_batch(&sql)).unwrap().unwrap();
}

#[tokio::test]
async fn a_form_that_failed_at_any_write_reaches_the_addresses_when_it_is_sent_again() {
    let form = Some("shown=mentions/email&was_on=mentions/email");
    for write_count in 0..=u32::MAX {
        let tracker = Tracker::new().await;
        let [stored, linked] = ["ann@example.com", "work@example.com"].map(|to| email_of_category("mentions", to));
        let path = page_of(&tracker, to_ann(linked.clone())).await + "/preferences";
        remove_ann(&tracker, false).await;
        fail_after_writes(&tracker, write_count);
        let is_saved = visit(&tracker.app, Method::POST, &path, form).await.text.contains("Saved.");
        fail_after_writes(&tracker, u32::MAX);
        assert!(visit(&tracker.app, Method::POST, &path, form).await.text.contains("Saved."));
        assert!(!is_sent(&tracker, stored).await && !is_sent(&tracker, linked).await, "after {write_count} writes");
        if is_saved {
            assert!(write_count > 1, "no write failed");
            break;
        }
    }
}

#[tokio::test]
async fn an_unsubscribe_after_an_opt_in_at_the_address_applies_there() {
    let tracker = Tracker::new().await;
    let [home, work] = ["ann@example.com", "work@example.com"].map(|to| email_of_category("mentions", to));
    let address_page = page_of(&tracker, home.clone()).await;
    let own_page = page_of(&tracker, to_ann(work)).await;
    let post = async |page: &str, form: &str| {
        tracker.app.clock.advance(Duration::from_secs(1));
        visit(&tracker.app, Method::POST, page, Some(form)).await;
        is_sent(&tracker, home.clone()).await
    };
    assert!(!post(&own_page, "List-Unsubscribe=One-Click").await);
    erase(&tracker, "ann").await;
    assert!(post(&address_page, "action=resubscribe").await);
    assert!(!post(&own_page, "List-Unsubscribe=One-Click").await);
}

#[tokio::test]
async fn an_unsubscribe_of_the_address_follows_its_holder_out_of_a_deletion_and_an_erasure() {
    for is_erasure in [false, true] {
        let tracker = Tracker::new().await;
        let [home, work] = ["ann@example.com", "work@example.com"].map(|to| email_of_category("mentions", to));
        let page = page_of(&tracker, home.clone()).await;
        visit(&tracker.app, Method::POST, &page, Some("List-Unsubscribe=One-Click")).await;
        remove_ann(&tracker, is_erasure).await;
        assert!(!is_sent(&tracker, to_ann(work)).await, "{is_erasure}");

        tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"comments": {"email": false}}})).await;
        tracker.ok("POST /v1/preferences/ann/resubscribe", json!({"category": "mentions", "channel": "email"})).await;
        assert!(is_sent(&tracker, home).await, "{is_erasure}");
        assert!(!is_sent(&tracker, email_of_category("comments", "ann@example.com")).await, "{is_erasure}");
    }
}

#[tokio::test]
async fn an_unset_ends_an_exception_that_an_opt_out_of_another_channel_has_narrowed() {
    for name in ["mentions", "marketing"] {
        let tracker = Tracker::new().await;
        let after = async |change: Value| {
            tracker.ok("PATCH /v1/preferences/ann", change).await;
            is_sent(&tracker, email_of_category("mentions", "ann@example.com")).await
        };
        let unset = |category| json!({"unset": [{"category": category, "channel": "all"}]});
        assert!(after(json!({"every": {"all": false}, "categories": {name: {"all": true}}})).await);
        remove_ann(&tracker, false).await;
        assert!(after(json!({"categories": {"marketing": {"sms": false}}})).await, "{name}");
        assert!(after(unset("comments")).await, "{name}");
        assert!(!after(unset(name)).await, "{name}");
    }
}

/// Deletes a recipient and leaves the links to their address without an opt-out, as in a store of format 0.7.
async fn delete_and_leave_links(tracker: &Tracker, id: &str) {
    tracker.ok(&format!("PUT /v1/recipients/{id}"), json!({"email": "ann@example.com"})).await;
    tracker.ok(&format!("PUT /v1/preferences/{id}"), json!({"every": {"webhook": false}})).await;
    tracker.ok(&format!("DELETE /v1/recipients/{id}"), Value::Null).await;
    let remove_opt_out =
        "UPDATE preferences SET body = json_remove(body, '$.preferences.every') WHERE body LIKE '%webhook%'";
    assert_eq!(tracker.app.store.with_connection(|db| db.execute(remove_opt_out, [])), Some(Ok(1)));
}

#[tokio::test]
async fn links_without_an_opt_out_end_with_an_erasure() {
    let tracker = Tracker::new().await;
    delete_and_leave_links(&tracker, "ann").await;
    assert_eq!(preference_record_count(&tracker), 2);
    assert!(is_sent(&tracker, email("marketing", "ann@example.com")).await);
    erase(&tracker, "ann").await;
    assert_eq!(preference_record_count(&tracker), 0);
}

#[tokio::test]
async fn a_full_address_first_forgets_those_without_an_opt_out() {
    let tracker = Tracker::new().await;
    opt_out(&tracker, "ann").await;
    remove_ann(&tracker, false).await;
    for number in 0..128 {
        delete_and_leave_links(&tracker, &number.to_string()).await;
    }
    assert!(!is_sent(&tracker, email("marketing", "ann@example.com")).await);
}
