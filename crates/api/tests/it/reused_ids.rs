//! What the choices of an id's next owner do to messages that name only an address of the previous one.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};

use crate::addresses_alone::{is_sent, opt_out};
use crate::former_holders::{
    email_of_category, erase, erase_address, fail_after_writes, page_of, preference_record_count, remove_ann, to_ann,
};
use crate::recipient_pages::visit;
use crate::test_tracker::Tracker;

const ONE_CLICK: Option<&str> = Some("List-Unsubscribe=One-Click");
const TURN_OFF: Option<&str> = Some("shown=mentions/email&was_on=mentions/email");
const TURN_ON: Option<&str> = Some("shown=mentions/email&was_off=mentions/email&on=mentions/email");

/// Returns whether `mentions` and `comments` go to Ann's address alone.
async fn reach_ann(tracker: &Tracker) -> [bool; 2] {
    let [mentions, comments] = ["mentions", "comments"].map(|name| email_of_category(name, "ann@example.com"));
    [is_sent(tracker, mentions).await, is_sent(tracker, comments).await]
}

async fn page_of_id(tracker: &Tracker, address: &str) -> String {
    page_of(tracker, to_ann(email_of_category("mentions", address))).await
}

async fn give_id_to_bob(tracker: &Tracker) {
    tracker.app.clock.advance(Duration::from_secs(1));
    tracker.ok("PUT /v1/recipients/ann", json!({"email": "bob@example.com"})).await;
}

/// Makes every kind of change to the id, and checks after each that Ann's address gets the same as before.
async fn assert_unaffected(tracker: &Tracker, bobs_page: &str, expected: [bool; 2], case: &str) {
    for (route, body) in [
        ("DELETE /v1/preferences/ann", Value::Null),
        ("DELETE /v1/recipients/ann/block", Value::Null),
        ("POST /v1/preferences/ann/resubscribe", json!({"category": "mentions", "channel": "email"})),
        ("PUT /v1/preferences/ann", json!({"every": {"all": false}})),
        ("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})),
        ("DELETE /v1/recipients/ann", Value::Null),
    ] {
        tracker.ok(route, body).await;
        assert_eq!(reach_ann(tracker).await, expected, "{case}: {route}");
    }
    visit(&tracker.app, Method::POST, bobs_page, ONE_CLICK).await;
    assert_eq!(reach_ann(tracker).await, expected, "{case}: unsubscribe");
}

#[tokio::test]
async fn an_address_keeps_what_its_holder_had_chosen_when_the_id_got_another() {
    for (choice, expected) in [
        ("none", [true, true]),
        ("switch", [false, true]),
        ("exception", [true, false]),
        ("later exception", [true, false]),
        ("consent", [true, false]),
        ("block", [false, false]),
        ("unsubscribe", [false, true]),
        ("unsubscribe elsewhere", [false, true]),
    ] {
        let tracker = Tracker::new().await;
        let own_page = page_of_id(&tracker, "ann@example.com").await;
        let work_page = page_of_id(&tracker, "work@example.com").await;
        let bobs_page = page_of_id(&tracker, "bob@example.com").await;
        let address_page = page_of(&tracker, email_of_category("mentions", "ann@example.com")).await;
        let switch = async |is_on: bool| {
            tracker.ok("PATCH /v1/preferences/ann", json!({"categories": {"mentions": {"email": is_on}}})).await;
        };
        match choice {
            "switch" => switch(false).await,
            "exception" | "later exception" | "consent" => opt_out(&tracker, "ann").await,
            "block" => drop(tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await),
            "unsubscribe" => drop(visit(&tracker.app, Method::POST, &own_page, ONE_CLICK).await),
            "unsubscribe elsewhere" => drop(visit(&tracker.app, Method::POST, &work_page, ONE_CLICK).await),
            _ => {}
        }
        if choice == "exception" {
            switch(true).await;
        }
        remove_ann(&tracker, false).await;
        match choice {
            "later exception" => switch(true).await,
            "consent" => drop(visit(&tracker.app, Method::POST, &address_page, Some("action=resubscribe")).await),
            _ => {}
        }
        assert_eq!(reach_ann(&tracker).await, expected, "{choice}");
        give_id_to_bob(&tracker).await;
        assert_unaffected(&tracker, &bobs_page, expected, choice).await;
    }
}

#[tokio::test]
async fn every_way_of_storing_the_next_owner_detaches_the_address() {
    for is_erasure in [false, true] {
        for (route, body) in [
            ("PUT /v1/recipients/ann", json!({"phone": "+46701234567"})),
            ("PUT /v1/recipients/ann", json!({"email": "bob@example.com", "sequence": 1})),
            ("POST /v1/recipients", json!({"recipients": [{"id": "ann", "email": "bob@example.com"}]})),
        ] {
            let tracker = Tracker::new().await;
            let bobs_page = page_of_id(&tracker, "bob@example.com").await;
            tracker.ok("PUT /v1/preferences/ann", json!({"categories": {"comments": {"email": false}}})).await;
            remove_ann(&tracker, is_erasure).await;
            tracker.ok("PUT /v1/recipients/ann", json!({"locale": "en"})).await;
            tracker.ok(route, body.clone()).await;
            assert_unaffected(&tracker, &bobs_page, [true, false], &body.to_string()).await;
        }
    }
}

#[tokio::test]
async fn a_write_of_the_next_owner_that_failed_at_any_step_is_completed_by_its_repeat() {
    for write_count in 0..=u32::MAX {
        let tracker = Tracker::new().await;
        let bobs_page = page_of_id(&tracker, "bob@example.com").await;
        let preferences = json!({"every": {"all": false}, "categories": {"mentions": {"email": true}}});
        tracker.ok("PUT /v1/preferences/ann", preferences).await;
        remove_ann(&tracker, false).await;
        fail_after_writes(&tracker, write_count);
        let bob = json!({"email": "bob@example.com"});
        let response = tracker.call_as(&tracker.app.api_key, "PUT /v1/recipients/ann", bob).await;
        fail_after_writes(&tracker, u32::MAX);
        assert_eq!(reach_ann(&tracker).await, [true, false], "after {write_count} writes");
        give_id_to_bob(&tracker).await;
        assert_unaffected(&tracker, &bobs_page, [true, false], &format!("after {write_count} writes")).await;
        if response.status.is_success() {
            assert!(write_count > 1, "no write failed");
            break;
        }
    }
}

#[tokio::test]
async fn an_id_that_keeps_or_gets_back_one_of_its_addresses_still_decides_at_the_other() {
    for is_deleted in [false, true] {
        let tracker = Tracker::new().await;
        tracker.ok("PATCH /v1/recipients/ann", json!({"phone": "+46701234567"})).await;
        opt_out(&tracker, "ann").await;
        if is_deleted {
            remove_ann(&tracker, false).await;
            tracker.ok("PUT /v1/recipients/ann", json!({"phone": "+46701234567"})).await;
        } else {
            erase_address(&tracker, "ann@example.com").await;
        }
        tracker.ok("PATCH /v1/recipients/ann", json!({"phone": "+46707654321"})).await;
        tracker.ok("DELETE /v1/preferences/ann", Value::Null).await;
        assert_eq!(reach_ann(&tracker).await, [true, true], "{is_deleted}");
        opt_out(&tracker, "ann").await;
        assert_eq!(reach_ann(&tracker).await, [false, false], "{is_deleted}");
    }
}

#[tokio::test]
async fn the_pages_of_an_old_email_act_for_its_address_and_pass_only_opt_outs_to_the_id() {
    for (is_erasure, had_opted_out) in [(false, false), (false, true), (true, false), (true, true)] {
        let tracker = Tracker::new().await;
        let page = page_of_id(&tracker, "ann@example.com").await;
        let form = format!("{page}/preferences");
        if had_opted_out {
            visit(&tracker.app, Method::POST, &page, ONE_CLICK).await;
        }
        remove_ann(&tracker, is_erasure).await;
        give_id_to_bob(&tracker).await;
        let consent = json!({"category": "mentions", "channel": "email"});
        for is_bob_on in [true, false] {
            for (path, action, is_ann_on) in [
                (&page, Some("action=resubscribe"), true),
                (&form, TURN_OFF, false),
                (&form, TURN_ON, true),
                (&page, ONE_CLICK, false),
            ] {
                let case = format!("{action:?}: {is_erasure} {had_opted_out} {is_bob_on}");
                tracker.ok("POST /v1/preferences/ann/resubscribe", consent.clone()).await;
                let preferences = json!({"categories": {"mentions": {"email": is_bob_on}},
                    "quiet_hours": {"start": "01:23", "end": "01:24"}});
                tracker.ok("PATCH /v1/preferences/ann", preferences).await;
                assert!(!visit(&tracker.app, Method::GET, &form, None).await.text.contains("01:23"));
                visit(&tracker.app, Method::POST, path, action).await;
                assert_eq!(reach_ann(&tracker).await, [is_ann_on, true], "{case}");
                let to_bob = to_ann(email_of_category("mentions", "bob@example.com"));
                assert_eq!(is_sent(&tracker, to_bob).await, is_bob_on && is_ann_on, "{case}");
            }
        }
    }
}

#[tokio::test]
async fn the_id_and_the_old_address_each_keep_an_unsubscribe_and_an_erasure_leaves_no_mask() {
    let tracker = Tracker::new().await;
    let to_bob = to_ann(email_of_category("mentions", "bob@example.com"));
    visit(&tracker.app, Method::POST, &page_of_id(&tracker, "work@example.com").await, ONE_CLICK).await;
    remove_ann(&tracker, false).await;
    give_id_to_bob(&tracker).await;
    assert!(!is_sent(&tracker, to_bob.clone()).await);
    assert!(tracker.app.get("/v1/suppressions").await.text.contains("example.com"));
    erase(&tracker, "ann").await;
    let listed = tracker.app.get("/v1/suppressions").await;
    assert!(!listed.text.contains("example.com"), "{}", listed.text);
    assert_eq!(reach_ann(&tracker).await, [false, true]);

    for entry in listed.json()["data"].as_array().unwrap() {
        tracker.ok(&format!("DELETE /v1/suppressions/{}", entry["id"].as_str().unwrap()), Value::Null).await;
    }
    assert_eq!(reach_ann(&tracker).await, [true, true]);
    assert!(is_sent(&tracker, to_bob).await);
}

#[tokio::test]
async fn the_id_decides_again_once_it_has_had_the_address_again() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/recipients/ann/block", json!({"reason": "Fraud"})).await;
    remove_ann(&tracker, false).await;
    give_id_to_bob(&tracker).await;
    erase(&tracker, "ann").await;
    let sql = "SELECT count(*) FROM preferences WHERE body LIKE '%Fraud%'";
    assert_eq!(tracker.app.store.with_connection(|db| db.query_row(sql, [], |row| row.get(0))).unwrap(), Ok(0));
    tracker.ok("DELETE /v1/recipients/ann/block", Value::Null).await;
    assert_eq!(reach_ann(&tracker).await, [false, false]);

    tracker.ok("PUT /v1/recipients/ann", json!({"email": "ann@example.com"})).await;
    remove_ann(&tracker, false).await;
    assert_eq!(reach_ann(&tracker).await, [true, true]);
    assert_eq!(preference_record_count(&tracker), 0);
}

/// Gives the unsubscribes the form that they have in a store of format 0.7.
fn forget_who_unsubscribed(tracker: &Tracker) {
    let forget = "UPDATE suppressions SET body = json_remove(body, '$.people') WHERE body LIKE '%people%'";
    assert_ne!(tracker.app.store.with_connection(|db| db.execute(forget, [])).unwrap().unwrap(), 0);
}

#[tokio::test]
async fn an_unsubscribe_that_does_not_say_who_made_it_outlasts_the_next_owners_consent() {
    let tracker = Tracker::new().await;
    let bobs_page = page_of_id(&tracker, "bob@example.com").await;
    visit(&tracker.app, Method::POST, &page_of_id(&tracker, "ann@example.com").await, ONE_CLICK).await;
    forget_who_unsubscribed(&tracker);
    remove_ann(&tracker, false).await;
    give_id_to_bob(&tracker).await;
    assert_unaffected(&tracker, &bobs_page, [false, true], "format 0.7").await;
}

#[tokio::test]
async fn an_unsubscribe_from_an_old_email_outlasts_the_next_owners_consent() {
    for has_old_form in [false, true] {
        let tracker = Tracker::new().await;
        let page = page_of_id(&tracker, "ann@example.com").await;
        let bobs_page = page_of_id(&tracker, "bob@example.com").await;
        remove_ann(&tracker, false).await;
        give_id_to_bob(&tracker).await;
        for (form, expected) in [(ONE_CLICK, false), (Some("action=resubscribe"), true), (ONE_CLICK, false)] {
            visit(&tracker.app, Method::POST, &page, form).await;
            if has_old_form && form == ONE_CLICK {
                forget_who_unsubscribed(&tracker);
            }
            assert_eq!(reach_ann(&tracker).await, [expected, true], "{form:?}");
        }
        assert_unaffected(&tracker, &bobs_page, [false, true], "a later unsubscribe").await;
    }
}

#[tokio::test]
async fn every_order_of_an_unsubscribe_and_a_reuse_keeps_it_from_the_next_owners_consent() {
    for order in ["click gone reuse", "gone click reuse", "gone reuse click"] {
        for (is_erasure, uses_page) in [(false, false), (false, true), (true, false), (true, true)] {
            let tracker = Tracker::new().await;
            let mentions_page = page_of_id(&tracker, "ann@example.com").await;
            let class_page = page_of(&tracker, to_ann(email_of_category("marketing", "ann@example.com"))).await;
            for step in order.split(' ') {
                match step {
                    "gone" => remove_ann(&tracker, is_erasure).await,
                    "reuse" => give_id_to_bob(&tracker).await,
                    _ => {
                        visit(&tracker.app, Method::POST, &mentions_page, ONE_CLICK).await;
                        visit(&tracker.app, Method::POST, &class_page, ONE_CLICK).await;
                    }
                }
            }
            if uses_page {
                let bobs_page = page_of_id(&tracker, "bob@example.com").await;
                visit(&tracker.app, Method::POST, &bobs_page, Some("action=resubscribe")).await;
            } else {
                let consent = json!({"category": "mentions", "channel": "email"});
                tracker.ok("POST /v1/preferences/ann/resubscribe", consent).await;
            }
            let case = format!("{order}: {is_erasure} {uses_page}");
            assert_eq!(reach_ann(&tracker).await, [false, false], "{case}");
            for (category, expected) in [("mentions", true), ("comments", false)] {
                let to_bob = to_ann(email_of_category(category, "bob@example.com"));
                assert_eq!(is_sent(&tracker, to_bob).await, expected, "{case}: {category}");
            }
        }
    }
}

#[tokio::test]
async fn an_unsubscribe_from_an_old_email_does_not_follow_someone_who_shared_its_address() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/recipients/cy", json!({"email": "ann@example.com"})).await;
    let page = page_of_id(&tracker, "ann@example.com").await;
    remove_ann(&tracker, false).await;
    give_id_to_bob(&tracker).await;
    visit(&tracker.app, Method::POST, &page, ONE_CLICK).await;
    tracker.ok("PUT /v1/recipients/cy", json!({"email": "cy@example.com"})).await;
    let mut to_cy = email_of_category("mentions", "cy@example.com");
    to_cy["to"]["recipient"] = "cy".into();
    assert!(is_sent(&tracker, to_cy).await);
    assert_eq!(reach_ann(&tracker).await, [false, true]);
}

#[tokio::test]
async fn an_old_email_lifts_no_opt_out_of_a_next_owner_who_has_left_too() {
    for way in ["deletion", "erasure", "cleared", "long ago"] {
        let tracker = Tracker::new().await;
        let page = page_of_id(&tracker, "ann@example.com").await;
        remove_ann(&tracker, true).await;
        give_id_to_bob(&tracker).await;
        opt_out(&tracker, "ann").await;
        match way {
            "cleared" => drop(tracker.ok("PUT /v1/recipients/ann", json!({})).await),
            _ => remove_ann(&tracker, way == "erasure").await,
        }
        if way == "long ago" {
            tracker.app.clock.advance(Duration::from_secs(200 * 24 * 3_600));
        }
        visit(&tracker.app, Method::POST, &page, Some("action=resubscribe")).await;
        assert!(!is_sent(&tracker, to_ann(email_of_category("mentions", "bob@example.com"))).await, "{way}");
    }
}

#[tokio::test]
async fn an_email_from_before_a_profile_without_addresses_still_acts_for_the_id() {
    let tracker = Tracker::new().await;
    remove_ann(&tracker, true).await;
    let page = page_of_id(&tracker, "ann@example.com").await;
    tracker.app.clock.advance(Duration::from_secs(1));
    tracker.ok("PUT /v1/recipients/ann", json!({"locale": "en"})).await;
    visit(&tracker.app, Method::POST, &page, ONE_CLICK).await;
    assert!(!is_sent(&tracker, to_ann(email_of_category("mentions", "work@example.com"))).await);
}

#[tokio::test]
async fn a_link_only_unsubscribes_while_its_owner_cannot_be_read() {
    let tracker = Tracker::new().await;
    let execute = |sql: &str| tracker.app.store.with_connection(|db| db.execute_batch(sql)).unwrap().unwrap();
    let page = page_of_id(&tracker, "ann@example.com").await;
    let form = format!("{page}/preferences");
    remove_ann(&tracker, false).await;
    give_id_to_bob(&tracker).await;
    execute("ALTER TABLE documents RENAME TO unavailable");
    for (path, action) in [(&page, ONE_CLICK), (&page, Some("action=resubscribe")), (&form, TURN_ON)] {
        assert_eq!(visit(&tracker.app, Method::POST, path, action).await.status, 503, "{action:?}");
    }
    execute("ALTER TABLE unavailable RENAME TO documents");
    assert_eq!(reach_ann(&tracker).await, [false, true]);
}
