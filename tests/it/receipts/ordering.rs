//! A receipt causes one state transition, whether it arrives early, late, repeatedly or out of order.

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage};
use futures::future::join_all;
use serde_json::{Value, json};

use super::parsing::{COMPLAINT, HARD_BOUNCE, OUT_OF_OFFICE, THREE_RECIPIENTS};
use super::{
    ReceiptFixture, ReceiptRequest, SIGNED_RECEIPTS_CONFIG, SIGNING_KEY, email_request, list_suppressions, mark_header,
    receipt_count, with_fixture_on_both_stores,
};

fn count_timeline_entries(delivery: &Value, kind: &str) -> usize {
    delivery["timeline"].as_array().unwrap().iter().filter(|entry| entry["what"] == kind).count()
}

pub(super) fn lift_all_suppressions(fixture: &ReceiptFixture) {
    for entry in fixture.server.get("/v1/suppressions")["data"].as_array().unwrap() {
        let path = format!("/v1/suppressions/{}", entry["id"].as_str().unwrap());
        assert!(fixture.server.call("DELETE", &path, None, None).0 < 300);
    }
}

#[test]
fn a_bounce_before_the_smtp_reply_is_applied_after_it_and_only_once_despite_duplicates() {
    with_fixture_on_both_stores(|fixture| {
        fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::ReplyOnRelease));
        let (id, email) = fixture.submit_until_relayed(&email_request("receipt", "bob@example.com"));
        let bounce = ReceiptRequest::returned_mail(HARD_BOUNCE, &email);
        assert_eq!(fixture.server.runtime.block_on(join_all((0..46).map(|_| fixture.post_async(&bounce)))), [200; 46]);
        assert_eq!(fixture.server.get(&format!("/v1/notifications/{id}"))["state"], "sending");
        fixture.stub.release();
        let bounced_delivery = fixture.expect_final_state(&id, "bounced");
        assert_eq!(
            [count_timeline_entries(&bounced_delivery, "receipt"), count_timeline_entries(&bounced_delivery, "ended")],
            [1, 1],
            "{bounced_delivery}"
        );
        // Duplicate receipts within one millisecond make identical writes, and the store reports success for each, as
        // it does for a retry after a lost reply. So only the sum of the two counts is predictable.
        let [applied_count, duplicate_count] =
            ["applied", "repeat"].map(|outcome| receipt_count(&fixture.server, outcome));
        assert_eq!(applied_count + duplicate_count, 46);
        let suppression = &fixture.server.get("/v1/suppressions")["data"][0];
        assert_eq!(
            (&suppression["origin"], &suppression["note"]),
            (&bounced_delivery["id"], &json!("5.1.1")),
            "{suppression}"
        );
        // A replayed receipt does not undo an operator's later decision.
        lift_all_suppressions(fixture);
        fixture.post_ok(&bounce);
        assert_eq!(
            (fixture.expect_final_state(&id, "bounced"), list_suppressions(&fixture.server)),
            (bounced_delivery, vec![])
        );
        assert_eq!(
            ["applied", "repeat"].map(|outcome| receipt_count(&fixture.server, outcome)),
            [applied_count, duplicate_count + 1]
        );
        assert!(fixture.server.metrics().contains(&format!("hop=\"receipt\"}} {}\n", duplicate_count + 1)));
    });
}

#[test]
fn a_missing_domain_suppresses_for_a_day_and_never_shortens_a_suppression() {
    let fixture = ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    let missing_domain_bounce = HARD_BOUNCE.replace("5.1.1", "5.1.2").replace("No such user", "Host unknown");
    let emails = [(); 3].map(|()| fixture.submit_until_accepted(&email_request("receipt", "bob@example.com")));
    let reports =
        [(missing_domain_bounce.as_str(), Some(24)), (HARD_BOUNCE, None), (missing_domain_bounce.as_str(), None)];
    for ((id, email), (report, expected_hours)) in emails.iter().zip(reports) {
        fixture.post_ok(&ReceiptRequest::returned_mail(report, email));
        fixture.expect_final_state(id, "bounced");
        assert_eq!(list_suppressions(&fixture.server), ["b…@example.com hard_bounce"]);
        let suppression = &fixture.server.get("/v1/suppressions")["data"][0];
        let epoch_seconds =
            |name: &str| suppression[name].as_str().map(|time| time.parse::<jiff::Timestamp>().unwrap().as_second());
        let suppression_hours =
            epoch_seconds("until").map(|until| (until - epoch_seconds("since").unwrap() + 1800) / 3600);
        assert_eq!(suppression_hours, expected_hours, "{suppression}");
    }
}

#[test]
fn all_24_receipt_orders_reach_the_same_final_state_without_regressing() {
    let (fixture, states_by_rank) =
        (ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY), ["accepted", "delivered", "bounced"]);
    for permutation in 0..24 {
        let (id, email) = fixture.submit_until_accepted(&email_request("receipt", "bob@example.com"));
        let mut requests =
            ["delayed", "delivered", "complained"].map(|event| ReceiptRequest::event(&email, event)).to_vec();
        requests.push(ReceiptRequest::returned_mail(HARD_BOUNCE, &email));
        let (mut permutation_digits, mut observed_ranks) = (permutation, Vec::new());
        for remaining_count in (1..=4).rev() {
            fixture.post_ok(&requests.remove(permutation_digits % remaining_count));
            let state = fixture.server.get(&format!("/v1/notifications/{id}"))["state"].take();
            observed_ranks.push(states_by_rank.iter().position(|ranked_state| state == *ranked_state).unwrap());
            permutation_digits /= remaining_count;
        }
        assert!(observed_ranks.is_sorted() && observed_ranks[3] == 2, "order {permutation}: {observed_ranks:?}");
        assert_eq!(
            list_suppressions(&fixture.server),
            ["b…@example.com complaint", "b…@example.com hard_bounce"],
            "order {permutation}"
        );
        lift_all_suppressions(&fixture);
    }
}

#[test]
fn a_hard_bounce_after_a_soft_one_still_suppresses() {
    let fixture = ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    let (id, email) = fixture.submit_until_accepted(&email_request("receipt", "bob@example.com"));
    fixture.post_ok(&ReceiptRequest::signed(
        &json!([{"mark": mark_header(&email), "event": "bounced", "hard": false, "id": "relay-1"}]),
    ));
    assert!(list_suppressions(&fixture.server).is_empty());
    fixture.post_ok(&ReceiptRequest::event(&email, "bounced"));
    assert_eq!(list_suppressions(&fixture.server), ["b…@example.com hard_bounce"]);
    assert_eq!(count_timeline_entries(&fixture.expect_final_state(&id, "bounced"), "ended"), 1);
}

#[test]
fn auto_replies_change_nothing_and_a_complaint_does_not_block_login_codes() {
    let fixture = ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    let (id, marketing_email) = fixture.submit_until_accepted(&email_request("marketing", "bob@example.com"));
    let delivery_before = fixture.expect_final_state(&id, "accepted");
    fixture.post_ok(&ReceiptRequest::returned_mail(OUT_OF_OFFICE, &marketing_email));
    fixture.post_ok(&ReceiptRequest::returned_mail(&COMPLAINT.replace(": abuse", ": not-spam"), &marketing_email));
    assert_eq!(
        (fixture.expect_final_state(&id, "accepted"), list_suppressions(&fixture.server)),
        (delivery_before, vec![])
    );
    fixture.post_ok(&ReceiptRequest::returned_mail(COMPLAINT, &marketing_email));
    fixture
        .expect_final_state(&fixture.server.send("next", &email_request("marketing", "bob@example.com")), "suppressed");
    fixture.submit_until_accepted(&email_request("code", "bob@example.com"));
}

#[test]
fn a_complaint_received_while_the_delivery_is_claimed_suppresses_the_next_email() {
    with_fixture_on_both_stores(|fixture| {
        fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::ReplyOnRelease));
        let (id, marketing_email) = fixture.submit_until_relayed(&email_request("marketing", "bob@example.com"));
        fixture.post_ok(&ReceiptRequest::event(&marketing_email, "complained"));
        fixture.stub.release();
        fixture.expect_final_state(&id, "accepted");
        fixture.expect_final_state(
            &fixture.server.send("next", &email_request("marketing", "bob@example.com")),
            "suppressed",
        );
        assert_eq!(fixture.stub.command_count("MAIL"), 1);
        lift_all_suppressions(fixture);
        fixture.post_ok(&ReceiptRequest::event(&marketing_email, "complained"));
        assert!(list_suppressions(&fixture.server).is_empty());
    });
}

#[test]
fn a_report_on_three_recipients_suppresses_only_the_invalid_address() {
    with_fixture_on_both_stores(|fixture| {
        let mut body = email_request("receipt", "ann@example.com");
        body["content"]["cc"] = json!(["bob@example.com", "eve@example.com"]);
        let id = fixture.server.send("three", &body);
        fixture.server.wait_until_terminal(&id);
        for copy in fixture.stub.messages() {
            assert_eq!(copy.from, format!("bounces+{}@example.com", mark_header(&copy)));
            fixture.post_ok(&ReceiptRequest::returned_mail(THREE_RECIPIENTS, &copy));
        }
        let notification = fixture.server.wait_until_terminal(&id);
        let states: Vec<&Value> =
            notification["deliveries"].as_array().unwrap().iter().map(|delivery| &delivery["state"]).collect();
        assert_eq!(states, ["delivered", "bounced", "accepted"]);
        assert_eq!(list_suppressions(&fixture.server), ["b…@example.com hard_bounce"]);
    });
}

#[test]
fn a_forged_bounce_cannot_suppress_another_address() {
    let fixture = ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    let [(bob_id, bob_email), (eve_id, eve_email)] = ["bob", "eve"]
        .map(|name| fixture.submit_until_accepted(&email_request("receipt", &format!("{name}@example.com"))));
    let (eve_mark, bob_mark) = (mark_header(&eve_email), mark_header(&bob_email));
    // Forged `X-Belfry-Mark` values: Bob's delivery id with Eve's signature, and another send number with Bob's
    // signature.
    for forged_mark in
        [format!("{}{}", &bob_mark[..24], &eve_mark[24..]), bob_mark.replace("-1-", "-2-"), String::new()]
    {
        let request = ReceiptRequest::returned_mail(HARD_BOUNCE, &bob_email);
        assert_eq!(
            fixture.post(&ReceiptRequest { body: request.body.replace(&bob_mark, &forged_mark), ..request }),
            403
        );
    }
    // Bob's address with Eve's `X-Belfry-Mark`, as if her email had been forwarded to him.
    fixture.post_ok(&ReceiptRequest::returned_mail(HARD_BOUNCE, &eve_email));
    fixture.expect_final_state(&eve_id, "bounced");
    fixture.expect_final_state(&bob_id, "accepted");
    assert!(list_suppressions(&fixture.server).is_empty());
}

#[test]
fn a_bounce_suppresses_in_the_environment_that_sent_the_email() {
    let fixture =
        ReceiptFixture::new(&format!("{SIGNED_RECEIPTS_CONFIG}[environments.staging]\nallow = ['*']\n"), SIGNING_KEY);
    let key_response = fixture.server.post(
        "/v1/keys",
        "key",
        &json!({"tenant": "acme", "environment": "staging", "can": ["send", "read", "admin"]}),
    );
    let staging_key = key_response["key"].as_str().unwrap();
    fixture.server.call_with_api_key(
        staging_key,
        "POST",
        "/v1/notifications",
        (Some("k"), Some(&email_request("receipt", "bob@example.com"))),
    );
    fixture.post_ok(&ReceiptRequest::event(
        &fixture.server.runtime.block_on(fixture.stub.wait_for_messages(1))[0],
        "bounced",
    ));
    assert_eq!(
        fixture.server.call_with_api_key(staging_key, "GET", "/v1/suppressions", (None, None)).1["data"][0]["kind"],
        "hard_bounce"
    );
    assert!(list_suppressions(&fixture.server).is_empty());
}
