//! Opt-outs that arrive when their email's record is gone. Random lives let records expire; these tests erase them.

use belfry_test_support::smtp_stub::ReceivedEmail;
use serde_json::{Value, json};

use super::ordering::lift_all_suppressions;
use super::parsing::COMPLAINT;
use super::{
    ReceiptFixture, ReceiptRequest, SENDGRID_KEY, email_request, list_suppressions, mark_header, merge_objects,
    sign_requests, with_fixture_on_both_stores,
};
use crate::whole_person::send_to_both_addresses;

fn send_and_erase(fixture: &ReceiptFixture, name: &str) -> ReceivedEmail {
    let address = format!("{name}@example.com");
    let (_, email) = fixture.submit_until_accepted(&email_request("marketing", &address));
    while fixture.server.post("/v1/erasures", "-", &json!({"addresses": [address]}))["done"] == false {}
    email
}

fn whole_header(email: &ReceivedEmail) -> String {
    email.header("X-Belfry-Mark").unwrap()
}

fn is_suppressed(fixture: &ReceiptFixture, name: &str) -> bool {
    let request = email_request("marketing", &format!("{name}@example.com"));
    fixture.server.post("/v1/notifications", name, &request)["state"] == "suppressed"
}

#[test]
fn an_authentic_event_suppresses_its_own_address_once_and_stores_no_mask() {
    with_fixture_on_both_stores(|fixture| {
        let [ann, bob, cy, dee] = ["ann", "bob", "cy", "dee"].map(|name| send_and_erase(fixture, name));
        let event = |mark: String, event: &str, recipient: &str| {
            ReceiptRequest::signed(&json!({"mark": mark, "event": event, "status": "5.1.1", "recipient": recipient}))
        };
        let with_other_origin = whole_header(&ann).replace(&mark_header(&ann), &mark_header(&dee));
        fixture.post_ok(&event(with_other_origin, "complained", "ann@example.com"));
        fixture.post_ok(&event(whole_header(&dee), "bounced", "eve@example.com"));
        fixture.post_ok(&event(whole_header(&dee), "delivered", "dee@example.com"));
        assert_eq!(list_suppressions(&fixture.server), [""; 0]);

        let headers = format!("X-Belfry-Mark: {}\nSubject: Hello", whole_header(&cy).replace(' ', "\n "));
        let report = COMPLAINT.replace("\r\n", "\n").replace("Subject: Hello", &headers);
        let events = [
            event(whole_header(&ann), "complained", "ann@example.com"),
            event(whole_header(&bob), "bounced", "bob@example.com"),
            ReceiptRequest::returned_mail(&report, &cy),
        ];
        events.iter().for_each(|event| fixture.post_ok(event));
        assert_eq!(list_suppressions(&fixture.server), ["… complaint", "… complaint", "… hard_bounce"]);
        assert_eq!(["ann", "bob", "cy", "dee"].map(|name| is_suppressed(fixture, name)), [true, true, true, false]);

        lift_all_suppressions(fixture);
        events.iter().for_each(|event| fixture.post_ok(event));
        assert_eq!(list_suppressions(&fixture.server), [""; 0]);
    });
}

#[test]
fn a_new_unsubscribe_at_sendgrid_applies_after_a_lift_and_a_repeat_does_not() {
    let fixture = ReceiptFixture::new(&format!("kind = 'sendgrid'\npublic_key = '{SENDGRID_KEY}'"), "");
    let email = send_and_erase(&fixture, "ann");
    let echoed = serde_json::from_str::<Value>(&email.header("X-SMTPAPI").unwrap()).unwrap()["unique_args"].take();
    let events = ["first", "first", "second"].map(|id| {
        let event = json!({"event": "unsubscribe", "email": email.to[0], "timestamp": 1, "sg_event_id": id});
        json!([merge_objects(event, echoed.clone())])
    });
    for (request, count) in sign_requests("sendgrid", SENDGRID_KEY, &events).calls.iter().zip([1, 0, 1]) {
        lift_all_suppressions(&fixture);
        fixture.post_ok(request);
        assert_eq!(list_suppressions(&fixture.server), vec!["… unsubscribe"; count]);
    }
    assert!(is_suppressed(&fixture, "ann"));
}

#[test]
fn an_unsubscribe_at_sendgrid_reaches_a_reused_id_and_outlasts_its_consent_at_the_address() {
    for way in ["new address", "deletion", "erasure", "erasure with an opt-out"] {
        let fixture = ReceiptFixture::new(&format!("kind = 'sendgrid'\npublic_key = '{SENDGRID_KEY}'"), "");
        let server = &fixture.server;
        let to_id = merge_objects(email_request("marketing", ""), json!({"to": {"recipient": "7"}}));
        server.put("/v1/recipients/7", &json!({"email": "ann@example.com"}));
        let (_, email) = fixture.submit_until_accepted(&to_id);
        if way == "erasure with an opt-out" {
            server.put("/v1/preferences/7", &json!({"every": {"sms": false}}));
        }
        if way.starts_with("erasure") {
            while server.post("/v1/erasures", "-", &json!({"recipient": "7"}))["done"] == false {}
        } else if way == "deletion" {
            assert_eq!(server.call("DELETE", "/v1/recipients/7", None, None).0, 204);
        }
        server.put("/v1/recipients/7", &json!({"email": "bob@example.com"}));

        let echoed = serde_json::from_str::<Value>(&email.header("X-SMTPAPI").unwrap()).unwrap()["unique_args"].take();
        let event = json!({"event": "unsubscribe", "email": email.to[0], "timestamp": 1, "sg_event_id": "first"});
        fixture.post_ok(&sign_requests("sendgrid", SENDGRID_KEY, &[json!([merge_objects(event, echoed)])]).calls[0]);
        assert_eq!(server.post("/v1/notifications", "before", &to_id)["state"], "suppressed", "{way}");
        server.post("/v1/preferences/7/resubscribe", "consent", &json!({"category": "marketing", "channel": "email"}));
        assert_ne!(server.post("/v1/notifications", "after", &to_id)["state"], "suppressed", "{way}");
        assert_eq!(is_suppressed(&fixture, "ann"), way != "new address", "{way}");
    }
}

#[test]
fn a_complaint_applies_to_the_address_of_its_own_send() {
    with_fixture_on_both_stores(|fixture| {
        send_to_both_addresses(&fixture.server, "ann", ["old@example.com", "new@example.com"]);
        let [first, second] = &fixture.stub.messages()[..] else { panic!("not two emails") };
        fixture.post_ok(&ReceiptRequest::event(first, "complained"));
        assert_eq!(list_suppressions(&fixture.server), ["o…@example.com complaint"]);
        fixture.post_ok(&ReceiptRequest::event(second, "complained"));
        assert_eq!(list_suppressions(&fixture.server), ["n…@example.com complaint", "o…@example.com complaint"]);
    });
}
