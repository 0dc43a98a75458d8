//! What a deleted or erased recipient's opt-outs do to messages that name only one of their addresses.

use reqwest::Method;
use serde_json::{Value, json};

use crate::addresses_alone::{email, is_sent, opt_out, send};
use crate::json_variants::stored_inputs;
use crate::recipient_pages::visit;
use crate::test_tracker::Tracker;

async fn erase(tracker: &Tracker, recipient: &str) {
    while tracker.ok("POST /v1/erasures", json!({"recipient": recipient})).await.json()["done"] == false {}
}

async fn erase_address(tracker: &Tracker, address: &str) {
    while tracker.ok("POST /v1/erasures", json!({"addresses": [address]})).await.json()["done"] == false {}
}

fn email_of_category(category: &str, to: &str) -> Value {
    let mut request = email("marketing", to);
    request["category"] = category.into();
    request["to"]["locale"] = "en".into();
    request
}

/// Sends the message, and returns the path of the page that it links to.
async fn page_of(tracker: &Tracker, request: Value) -> String {
    let inputs = stored_inputs(&tracker.app, &tracker.ok("POST /v1/notifications", request).await).await;
    format!("/u/{}", inputs["links"]["tokens"]["to"].as_str().unwrap())
}

fn to_ann(mut request: Value) -> Value {
    request["to"]["recipient"] = "ann".into();
    request
}

fn preference_record_count(tracker: &Tracker) -> i64 {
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
        tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
        tracker.ok("PUT /v1/recipients/ann", json!({"email": "work@example.com"})).await;
        erase(&tracker, "ann").await;
        assert!(!is_sent(&tracker, home.clone()).await);

        visit(&tracker.app, Method::POST, &address_page, Some("action=resubscribe")).await;
        assert!(is_sent(&tracker, home.clone()).await, "{is_unsubscribe}");
        assert!(!is_sent(&tracker, work.clone()).await, "{is_unsubscribe}");
        assert!(!is_sent(&tracker, to_ann(work)).await, "{is_unsubscribe}");

        // The opt-in outlasts other changes, but not a new opt-out, even a less specific one.
        tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"comments": {"email": true}}})).await;
        assert!(is_sent(&tracker, home.clone()).await, "{is_unsubscribe}");
        tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"mentions": {"all": false}}})).await;
        assert!(!is_sent(&tracker, home).await, "{is_unsubscribe}");
    }
}

#[tokio::test]
async fn the_exceptions_to_an_opt_out_stay_with_it_until_the_person_is_erased() {
    let tracker = Tracker::new().await;
    let [mentions, comments] = ["mentions", "comments"].map(|name| email_of_category(name, "ann@example.com"));
    let are_sent = async || [is_sent(&tracker, mentions.clone()).await, is_sent(&tracker, comments.clone()).await];
    let preferences = json!({"every": {"all": false}, "categories": {"mentions": {"email": true}}});
    tracker.ok("PUT /v1/preferences/ann", preferences).await;
    erase_address(&tracker, "ann@example.com").await;
    assert_eq!(are_sent().await, [true, false]);
    erase(&tracker, "ann").await;
    assert_eq!(are_sent().await, [false, false]);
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
async fn the_addresses_are_forgotten_with_the_last_opt_out_or_block() {
    let lifts = ["DELETE /v1/preferences/ann", "DELETE /v1/recipients/ann/block"];
    for [first, second] in [lifts, [lifts[1], lifts[0]]] {
        let tracker = Tracker::new().await;
        tracker.ok("PATCH /v1/recipients/ann", json!({"phone": "+46701234567"})).await;
        opt_out(&tracker, "ann").await;
        tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await;
        erase(&tracker, "ann").await;
        tracker.ok(first, Value::Null).await;
        assert!(!is_sent(&tracker, email("marketing", "ann@example.com")).await, "{first}");
        tracker.ok(second, Value::Null).await;
        assert_eq!(preference_record_count(&tracker), 0, "{second}");
    }
}

/// Lets this many more writes of preference records succeed.
fn fail_after_writes(tracker: &Tracker, count: u32) {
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
async fn a_form_that_failed_at_any_write_reaches_the_address_when_it_is_sent_again() {
    let form = Some("shown=mentions/email&was_on=mentions/email");
    for write_count in 0.. {
        let tracker = Tracker::new().await;
        let alone = email_of_category("mentions", "ann@example.com");
        let path = page_of(&tracker, to_ann(alone.clone())).await + "/preferences";
        tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
        fail_after_writes(&tracker, write_count);
        let is_saved = visit(&tracker.app, Method::POST, &path, form).await.text.contains("Saved.");
        fail_after_writes(&tracker, u32::MAX);
        assert!(visit(&tracker.app, Method::POST, &path, form).await.text.contains("Saved."));
        assert!(!is_sent(&tracker, alone).await, "after {write_count} writes");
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
        tracker.app.clock.advance(std::time::Duration::from_secs(1));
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
        if is_erasure {
            erase(&tracker, "ann").await;
        } else {
            tracker.ok("DELETE /v1/recipients/ann", Value::Null).await;
        }
        assert!(!is_sent(&tracker, to_ann(work)).await, "{is_erasure}");

        tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"comments": {"email": false}}})).await;
        tracker.ok("POST /v1/preferences/ann/resubscribe", json!({"category": "mentions", "channel": "email"})).await;
        assert!(is_sent(&tracker, home).await, "{is_erasure}");
        assert!(!is_sent(&tracker, email_of_category("comments", "ann@example.com")).await, "{is_erasure}");
    }
}
