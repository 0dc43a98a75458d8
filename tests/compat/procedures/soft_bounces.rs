//! The count of an address's soft bounces, across the procedures. The fourth day of bounces rests the address.

use std::fs;

use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use serde_json::json;
use tokio::runtime::Runtime;

use super::format_0_4::{erase, read_store, reshard_and_restore, rotate_and_copy_to_redis};
use super::{TODAY, open_release};
use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::wait::wait_for;

const ADDRESS: &str = "full@soft.example.com";
/// Text that only a count contains.
const COUNT: &str = r#"{"days":"#;
const RELAY: &str = "[providers.relay]\nkind = 'smtp'\nfrom = 'shop@example.com'\n\
    receipts = { kind = 'signed', secret_file = 'receipts-secret', return_path = 'bounces@example.com' }";

struct Newsletter {
    installation: Installation,
    relay: SmtpStub,
    _runtime: Runtime,
}

fn day(number: u8) -> String {
    format!("2026-01-{}T13:00:00Z", 14 + number)
}

impl Newsletter {
    fn new(store: Store) -> Self {
        let runtime = Runtime::new().unwrap();
        let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
        let installation = open_release(&Fixture::last_release(), store);
        let config = fs::read_to_string(installation.path("belfry.toml")).unwrap();
        let config = config.replace(r#"email.providers = ["mail"]"#, "email.providers = ['relay', 'mail']");
        fs::write(installation.path("belfry.toml"), config).unwrap();
        fs::write(installation.path("receipts-secret"), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        installation.append_config(&format!("{RELAY}\nurl = '{}'", relay.url()));
        Self { installation, relay, _runtime: runtime }
    }

    fn start(&mut self, time: &str) -> Api {
        self.installation.stop();
        self.installation.start(time)
    }

    /// Returns the path of the notification.
    fn send(api: &Api, key: &str, class: &str) -> String {
        let request = json!({"class": class, "to": {"email": ADDRESS}, "channels": ["email"],
            "content": {"subject": "News", "text": "News"}});
        let receipt = api.with_idempotency_key(&format!("news-{key}")).call("POST /v1/notifications", request);
        format!("/v1/notifications/{}", expect_str(&receipt["id"]))
    }

    /// Sends an email and returns it as from a full mailbox. Returns whether the address is then rested.
    fn bounce(&mut self, time: &str) -> bool {
        let api = self.start(time);
        api.wait_for_value(&Self::send(&api, time, "marketing"), "/deliveries/0/state", "accepted");
        let email = self.relay.messages().into_iter().rfind(|email| email.to == [ADDRESS]).unwrap();
        let report = format!(
            "Content-Type: multipart/report; report-type=delivery-status; boundary=b\r\n\r\n\
             --b\r\nContent-Type: message/delivery-status\r\n\r\nReporting-MTA: dns; mx.example.com\r\n\r\n\
             Final-Recipient: rfc822; {ADDRESS}\r\nAction: failed\r\nStatus: 5.2.2\r\n\r\n\
             --b\r\nContent-Type: message/rfc822\r\n\r\n{}\r\n--b--\r\n",
            email.text()
        );
        let request = api.request("POST /v1/receipts/relay").header("content-type", "message/rfc822");
        assert_eq!(request.body(report).send().unwrap().status(), 200);
        api.call("POST /v1/suppressions/check", json!({"channel": "email", "address": ADDRESS}))["data"] != json!([])
    }
}

/// Redis expires documents by itself.
fn wait_for_purge(installation: &Installation, time: &str) {
    if installation.store == Store::Sqlite {
        let database = rusqlite::Connection::open(installation.store_file()).unwrap();
        let now = time.parse::<jiff::Timestamp>().unwrap().as_millisecond();
        let mut expired = database.prepare("SELECT 1 FROM documents WHERE gone_at <= ?1").unwrap();
        wait_for("the purge", || if expired.exists([now]).unwrap() { Err(String::new()) } else { Ok(()) });
    }
}

#[test]
fn a_count_survives_a_rotation_two_copies_and_a_restore() {
    let mut newsletter = Newsletter::new(Store::Sqlite);
    assert!(!newsletter.bounce(TODAY));
    rotate_and_copy_to_redis(&mut newsletter.installation, TODAY);
    reshard_and_restore(&mut newsletter.installation, TODAY);
    assert_eq!([2, 3, 4].map(|number| newsletter.bounce(&day(number))), [false, false, true]);
}

#[test]
fn an_erasure_deletes_a_count_and_so_does_its_expiry() {
    for store in [Store::Sqlite, Store::Redis] {
        let mut newsletter = Newsletter::new(store);
        newsletter.bounce(TODAY);
        assert!(read_store(&mut newsletter.installation, &day(1)).contains(COUNT));
        erase(&newsletter.start(&day(1)), &json!({"addresses": [ADDRESS]}));
        assert!(!read_store(&mut newsletter.installation, &day(1)).contains(COUNT));

        newsletter.bounce(&day(2));
        for (time, is_stored) in [("2026-03-02T12:00:00Z", true), ("2026-03-02T14:00:00Z", false)] {
            newsletter.start(time);
            wait_for_purge(&newsletter.installation, time);
            assert_eq!(read_store(&mut newsletter.installation, time).contains(COUNT), is_stored, "{time}");
        }
    }
}
