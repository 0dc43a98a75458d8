//! The Date, To, Cc and configured headers that a relay receives.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::smtp_stub::{ReceivedEmail, SmtpAction, SmtpScript, SmtpStage, SmtpStub};
use jiff::Timestamp;
use jiff::fmt::rfc2822;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;

const HOUR: Duration = Duration::from_secs(3600);

fn start(script: SmtpScript) -> (LiveServer, SmtpStub, Arc<ShiftedClock>) {
    let (runtime, clock) = (Runtime::new().unwrap(), Arc::new(ShiftedClock::default()));
    let relay = runtime.block_on(SmtpStub::start(script));
    (LiveServer::start_with_clock(runtime, &config(&relay, "{}"), clock.clone()), relay, clock)
}

fn config(relay: &SmtpStub, headers: &str) -> String {
    format!(
        "[channels.email]\nproviders = ['main']\n[providers.main]\nkind = 'smtp'\nurl = '{}'\nfrom = 'shop@example.com'\n\
         headers = {headers}",
        relay.url()
    )
}

fn email() -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "Hello", "text": "Hello"}})
}

#[test]
fn an_email_is_dated_when_it_became_due_and_its_resend_has_the_same_bytes() {
    let (server, relay, clock) = start(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect));
    let now = || Timestamp::from_millisecond(clock.now().0).unwrap();
    let due_at = now() + 5 * HOUR;
    let mut request = email();
    request["send_at"] = json!(due_at);
    let id = server.send("k", &request);
    clock.advance(5 * HOUR);
    server.wait_for_deliveries(&id, "the reply is lost", |delivery| delivery["attempts"] == 1);
    clock.advance(HOUR);
    let delivery_id = server.wait_until_terminal(&id)["deliveries"][0]["id"].as_str().unwrap().to_owned();
    let asked_again_at = now();
    server.post(&format!("/v1/deliveries/{delivery_id}/send-again"), "again", &json!({"after_send": 1}));
    server.wait_until_terminal(&id);

    let [first, resent, sent_again] = &relay.messages()[..] else { panic!("three copies") };
    let date_of =
        |email: &ReceivedEmail| rfc2822::parse(&email.header("Date").unwrap()).unwrap().timestamp().as_second();
    assert_eq!(date_of(first), due_at.as_second());
    assert_eq!(first.bytes, resent.bytes);
    assert!((asked_again_at.as_second()..=now().as_second()).contains(&date_of(sent_again)));
}

#[test]
fn an_address_that_needs_smtputf8_stops_no_other_copy() {
    let (server, relay, _) = start(SmtpScript::default().with_extensions(&[]));
    for (to, field, to_header) in
        [("ann@example.com", "cc", "ann@example.com"), ("josé@example.com", "bcc", "undisclosed-recipients:;")]
    {
        let mut request = email();
        request["to"]["email"] = json!(to);
        request["content"][field] = json!([if field == "cc" { "josé@example.com" } else { "ann@example.com" }]);
        server.wait_until_terminal(&server.send(field, &request));
        let copy = relay.messages().pop().unwrap();
        assert_eq!((copy.header("To").as_deref(), copy.header("Cc")), (Some(to_header), None));
        assert_eq!(copy.to, ["ann@example.com"]);
    }
    for (reply_to, expected) in [("josé@example.com", "reply_to_needs_smtputf8"), ("jose@exämple.com", "")] {
        let mut request = email();
        request["content"]["reply_to"] = json!([reply_to]);
        assert_eq!(server.warning_codes("POST", "/v1/notifications", &request), expected);
    }
}

#[test]
fn a_providers_headers_are_added_unless_the_email_has_them_or_may_have_arrived_without() {
    let (server, relay, clock) = start(SmtpScript::default().once(SmtpStage::Dot, SmtpAction::Disconnect));
    let resent_id = server.send("resent", &email());
    server.wait_for_deliveries(&resent_id, "the reply is lost", |delivery| delivery["state"] == "deferred");
    server.reload(&config(&relay, "{ X-Pool = 'shared', X-Shop = 'acme' }"));
    clock.advance(HOUR);
    server.wait_until_terminal(&resent_id);
    let mut request = email();
    request["content"]["headers"] = json!({"x-pool": "own"});
    server.wait_until_terminal(&server.send("new", &request));

    let [first, resent, new] = &relay.messages()[..] else { panic!("three emails") };
    assert_eq!(first.bytes, resent.bytes);
    assert_eq!(["X-Pool", "X-Shop"].map(|name| new.header(name).unwrap()), ["own", "acme"]);
    assert!(!new.text().contains("shared"));
    for headers in ["{ From = 'eve@example.com' }", r#"{ X-Pool = "a\r\nBcc: eve@example.com" }"#] {
        let error = format!("{:#}", server.try_reload(&config(&relay, headers)).unwrap_err());
        assert!(error.contains("providers.main.headers."), "{error}");
    }
}
