//! The rest of an address that soft-bounces on several days in a row.

use std::sync::Arc;
use std::time::Duration;

use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use serde_json::json;

use super::ordering::lift_all_suppressions;
use super::parsing::HARD_BOUNCE;
use super::{
    ReceiptFixture, ReceiptRequest, SIGNED_RECEIPTS_CONFIG, SIGNING_KEY, base_config, email_request, list_suppressions,
    new_runtime,
};
use crate::server::LiveServer;

const DAY: Duration = Duration::from_secs(24 * 3_600);
const FULL: Option<&str> = Some("4.2.2");
const TIMED_OUT: Option<&str> = Some("4.4.7");

struct Newsletter {
    fixture: ReceiptFixture,
    clock: Arc<ShiftedClock>,
}

impl Newsletter {
    fn new(store_config: Option<&str>) -> Self {
        let runtime = new_runtime();
        let clock = Arc::new(ShiftedClock::waking_sleepers());
        let stub = runtime.block_on(SmtpStub::start(SmtpScript::default()));
        let config = base_config(&stub.url(), &format!("[providers.main.receipts]\n{SIGNED_RECEIPTS_CONFIG}"));
        let server = LiveServer::start_with_clock_and(runtime, store_config, &config, clock.clone(), |dir| {
            std::fs::write(dir.path().join("secret"), SIGNING_KEY).unwrap();
        });
        Self { fixture: ReceiptFixture { server, stub, client: reqwest::Client::new() }, clock }
    }

    /// Mails each person, and returns the email with its status, twice. Returns the bounces.
    fn send(&self, people: &[(&str, Option<&str>)]) -> Vec<ReceiptRequest> {
        let mut bounces = Vec::new();
        for (name, status) in people {
            let address = format!("{name}@example.com");
            let (_, email) = self.fixture.submit_until_accepted(&email_request("marketing", &address));
            bounces.extend(status.map(|status| {
                let report = HARD_BOUNCE.replace("550 5.1.1 No such user", status).replace("5.1.1", status);
                ReceiptRequest::returned_mail(&report.replace("bob@example.com", &address), &email)
            }));
        }
        bounces.iter().chain(&bounces).for_each(|bounce| self.fixture.post_ok(bounce));
        bounces
    }

    fn send_daily(&self, day_count: usize, people: &[(&str, Option<&str>)]) -> Vec<ReceiptRequest> {
        let next_day = |_| {
            self.clock.advance(DAY);
            self.send(people)
        };
        (0..day_count).flat_map(next_day).collect()
    }

    fn rested(&self) -> Vec<String> {
        let mut entries = list_suppressions(&self.fixture.server);
        entries.dedup();
        entries
    }
}

#[test]
fn a_full_mailbox_gets_no_campaigns_for_a_month_but_everything_else() {
    let newsletter = Newsletter::new(None);
    let fixture = &newsletter.fixture;
    newsletter.send_daily(3, &[("bob", FULL)]);
    assert_eq!(newsletter.rested(), [""; 0]);
    newsletter.send_daily(1, &[("bob", FULL)]);
    assert_eq!(newsletter.rested(), ["b…@example.com hard_bounce"]);

    newsletter.clock.advance(29 * DAY);
    let id = fixture.server.send("rested", &email_request("marketing", "bob@example.com"));
    let reason = fixture.expect_final_state(&id, "suppressed")["reason"].to_string();
    assert!(reason.contains("resting after soft bounces"), "{reason}");
    for class in ["receipt", "transactional"] {
        fixture.submit_until_accepted(&email_request(class, "bob@example.com"));
    }
    newsletter.clock.advance(2 * DAY);
    newsletter.send(&[("bob", None)]);
}

#[test]
fn only_the_addresss_own_bounces_on_consecutive_sending_days_count() {
    let redis = RedisServer::start_default();
    for store_config in [None, Some(redis.store_config())] {
        let newsletter = Newsletter::new(store_config.as_deref());
        newsletter.send(&[("once", FULL); 5]);
        let healthy = [("x", None), ("y", None)];
        let bouncing = [("dead", TIMED_OUT), ("policy", Some("5.7.1"))];
        for emptied in [FULL, FULL, None, FULL, FULL] {
            let resting_count = newsletter.rested().len();
            newsletter.send_daily(1, &[&bouncing[resting_count..], &healthy, &[("emptied", emptied)]].concat());
        }
        assert_eq!(newsletter.rested(), ["d…@example.com hard_bounce"]);
    }
}

#[test]
fn an_outage_of_the_relay_rests_nobody() {
    let newsletter = Newsletter::new(None);
    newsletter.send_daily(5, &[("ann", TIMED_OUT), ("bob", TIMED_OUT), ("cy", None)]);
    assert_eq!(newsletter.rested(), [""; 0]);
}

#[test]
fn a_repeated_bounce_does_not_restore_a_lifted_rest() {
    let newsletter = Newsletter::new(None);
    let bounces = newsletter.send_daily(4, &[("bob", FULL)]);
    assert_eq!(newsletter.rested().len(), 1);
    lift_all_suppressions(&newsletter.fixture);
    bounces.iter().for_each(|bounce| newsletter.fixture.post_ok(bounce));
    assert_eq!(newsletter.rested(), [""; 0]);
}

#[test]
fn a_rest_can_be_imported_elsewhere() {
    let newsletter = Newsletter::new(None);
    newsletter.send_daily(4, &[("bob", FULL)]);
    let server = &newsletter.fixture.server;
    let entry = &server.get("/v1/suppressions")["data"][0];
    let copy = json!({"channel": "email", "address": "ann@example.com", "kind": entry["kind"],
        "category": entry["category"], "until": entry["until"]});
    assert_eq!(server.post("/v1/suppressions", "copy", &copy)["until"], entry["until"]);
}
