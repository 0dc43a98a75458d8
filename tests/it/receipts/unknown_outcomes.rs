//! Email whose SMTP call got no reply: how the unknown outcome is resolved, and what prevents a blind resend.

use std::time::Duration;

use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage};
use belfry_test_support::wait::{wait_elapsed, wait_until};
use serde_json::json;

use super::{
    ReceiptFixture, ReceiptRequest, SIGNED_RECEIPTS_CONFIG, SIGNING_KEY, email_request, with_fixture_on_both_stores,
};

fn fixture_with_idempotency(receipt_wait: &str, idempotency_window: &str) -> ReceiptFixture {
    let receipts_config = format!(
        "{SIGNED_RECEIPTS_CONFIG}wait = '{receipt_wait}'\n[providers.main.idempotency]\nheader = 'Resend-Idempotency-Key'\nwindow = '{idempotency_window}'"
    );
    ReceiptFixture::new(&receipts_config, SIGNING_KEY)
}

#[test]
fn a_receipt_settles_an_unknown_outcome_and_prevents_the_second_copy() {
    with_fixture_on_both_stores(|fixture| {
        fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
        for (class, waiting_state) in [("marketing", "unknown"), ("receipt", "deferred")] {
            let (id, email) = fixture.submit_until_relayed(&email_request(class, "ann@example.com"));
            fixture.server.wait_for_deliveries(&id, waiting_state, |delivery| delivery["state"] == waiting_state);
            for (event, state) in [("accepted", "accepted"), ("delivered", "delivered")] {
                fixture.post_ok(&ReceiptRequest::event(&email, event));
                fixture.expect_final_state(&id, state);
            }
        }
        assert_eq!(fixture.stub.messages().len(), 2);
    });
}

#[test]
fn without_a_provider_id_provider_ref_is_the_local_part_of_the_message_id() {
    let fixture = ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
    let (id, email) = fixture.submit_until_relayed(&email_request("marketing", "ann@example.com"));
    fixture.server.wait_for_deliveries(&id, "unknown", |delivery| delivery["state"] == "unknown");
    fixture.post_ok(&ReceiptRequest::signed(&json!({"mark": super::mark_header(&email), "event": "delivered"})));
    let delivery = fixture.expect_final_state(&id, "delivered");
    let expected_message_id = format!("<{}@example.com>", delivery["provider_ref"].as_str().unwrap());
    assert_eq!(email.header("Message-ID"), Some(expected_message_id));
}

#[test]
fn a_login_code_does_not_wait_for_a_receipt_and_its_resend_carries_the_same_mark() {
    let fixture = ReceiptFixture::new(&format!("{SIGNED_RECEIPTS_CONFIG}wait = '1h'"), SIGNING_KEY);
    fixture.stub.set_script(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect));
    fixture.submit_until_accepted(&email_request("code", "ann@example.com"));
    let [first_copy, second_copy] = &fixture.stub.messages()[..] else { panic!("two copies") };
    assert_eq!((&first_copy.from, &first_copy.bytes), (&second_copy.from, &second_copy.bytes));
}

#[test]
fn within_the_idempotency_window_an_email_is_resent_with_its_key_past_the_resend_limit() {
    let fixture = fixture_with_idempotency("0s", "24h");
    fixture.stub.set_script(
        (0..3).fold(SmtpScript::default(), |script, _| script.once(SmtpStage::Dot, SmtpAction::Disconnect)),
    );
    let (id, first_email) = fixture.submit_until_accepted(&email_request("receipt", "ann@example.com"));
    assert_eq!(fixture.stub.messages().iter().filter(|copy| copy.bytes == first_email.bytes).count(), 4);
    assert!(!fixture.expect_final_state(&id, "accepted")["reason"].as_str().unwrap().contains("two copies"));
    let keys = [first_email, fixture.submit_until_accepted(&email_request("receipt", "ann@example.com")).1]
        .map(|email| email.header("Resend-Idempotency-Key").unwrap());
    assert_ne!(keys[0], keys[1]);
}

#[test]
fn after_the_idempotency_window_only_an_operator_can_resend() {
    let fixture = fixture_with_idempotency("200ms", "100ms");
    fixture.stub.set_script(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect));
    let (id, first_email) = fixture.submit_until_relayed(&email_request("receipt", "ann@example.com"));
    let parked_delivery = fixture.expect_final_state(&id, "parked");
    assert!(parked_delivery["reason"].as_str().unwrap().starts_with("May have arrived"), "{parked_delivery}");
    assert_eq!(fixture.stub.messages().len(), 1);
    fixture.server.post(
        &format!("/v1/deliveries/{}/redrive", parked_delivery["id"].as_str().unwrap()),
        "r",
        &json!({"after_send": 1}),
    );
    fixture.expect_final_state(&id, "accepted");
    assert_eq!(fixture.stub.messages()[1].bytes, first_email.bytes);
}

#[test]
fn the_age_of_an_unknown_outcome_is_reported_until_an_operator_resolves_it() {
    // The sweeper updates this metric four times per shortest lease, so a short lease speeds up the test.
    let fixture =
        ReceiptFixture::new(&format!("{SIGNED_RECEIPTS_CONFIG}[classes.digest]\nlease = '1s'\n"), SIGNING_KEY);
    fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
    let unknown_delivery = fixture
        .expect_final_state(&fixture.submit_until_relayed(&email_request("marketing", "ann@example.com")).0, "unknown");
    let oldest_unknown_age_secs = || {
        let metrics = fixture.server.metrics();
        metrics
            .lines()
            .find_map(|line| line.strip_prefix("belfry_oldest_unknown_seconds ")?.parse::<f64>().ok())
            .unwrap()
    };
    wait_elapsed(Duration::from_millis(50));
    wait_until("the metric reports an age", Duration::from_secs(60), || {
        (oldest_unknown_age_secs() >= 0.05).then_some(())
    });
    fixture.server.post(
        &format!("/v1/deliveries/{}/resolve", unknown_delivery["id"].as_str().unwrap()),
        "r",
        &json!({"to": "delivered"}),
    );
    wait_until("the metric returns to zero", Duration::from_secs(60), || {
        (oldest_unknown_age_secs() == 0.0).then_some(())
    });
}
