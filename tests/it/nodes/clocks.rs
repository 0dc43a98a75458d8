//! The store's clock jumps while provider calls are in flight.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, SystemTime};

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_domain::UnixMs;
use belfry_store_contract::fixture::{claim_request, due_in, intent, notification_id};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::valkey::valkey_options;
use belfry_test_support::wait::{wait_for_count, wait_until};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::audit::Audit;
use super::fleet::{Fleet, TIMEOUT, redis_config};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger};
use crate::kill::sink::SmtpSink;

const NODE_COUNT: usize = 2;
const INTENT_COUNT: usize = 300;
const HOUR_SECS: i64 = 3_600;

/// Steps the store's clock by `offset_secs` under load. Returns `None` if no server with an adjustable clock is
/// available.
fn run_with_clock_step(offset_secs: i64) -> ReportRow {
    let options = valkey_options();
    let (server, sink, ledger) =
        (RedisServer::start(options.with_fake_clock()), SmtpSink::start(), AcceptLedger::default());
    let mut fleet = Fleet::start(NODE_COUNT, &redis_config(&server.url(), "ack"), sink.address);
    let scheduled_id = schedule_for_later(&fleet);
    let (endpoints, load_ledger) = (fleet.endpoints.clone(), ledger.clone());
    let load_thread = thread::spawn(move || load::send_round_robin(&endpoints, &load_ledger, 0..INTENT_COUNT));
    wait_for_count("a third is accepted", TIMEOUT, INTENT_COUNT / 3, || ledger.accepted_count());
    server.step_clock(offset_secs);
    fleet.record_action(&format!("the server's clock jumps {offset_secs:+} s"));
    load_thread.join().unwrap();
    let audit = Audit { fleet: &fleet, ledger: &ledger, sink: &sink };
    let tally = audit.reconcile(0..INTENT_COUNT);
    assert_eq!(tally.accepted_count, INTENT_COUNT, "no lease expired and nothing is waiting: {tally:?}");
    wait_until("the clock skew is logged", TIMEOUT, || fleet.log().contains("clock_skew").then_some(()));
    let mut client = fleet.client(0);
    let response = client.get(&format!("/v1/notifications/{scheduled_id}")).unwrap().json();
    assert_eq!(response["deliveries"][0]["state"], "scheduled", "{response}");
    assert!(sink.received_emails("later").is_empty());
    // Cancel the only notification that would otherwise stay pending.
    let cancel_response = client.post(&format!("/v1/notifications/{scheduled_id}/cancel"), "stop", &json!({})).unwrap();
    assert_eq!(cancel_response.status, 200, "{cancel_response:?}");
    audit.report(&format!("the store's clock stepped {offset_secs} s"), &tally)
}

/// Schedules a notification for two hours from now and returns its id.
fn schedule_for_later(fleet: &Fleet) -> String {
    let now = Timestamp::try_from(SystemTime::now()).unwrap();
    let send_at = now + SignedDuration::try_from(Duration::from_secs(7_200)).unwrap();
    let body = json!({
        "class": "receipt",
        "channels": ["email"],
        "to": { "email": "later@example.com" },
        "content": { "subject": "later", "text": "Later." },
        "send_at": send_at.to_string(),
    });
    let response = fleet.client(0).post("/v1/notifications", "later", &body).unwrap();
    assert_eq!(response.status, 202, "{response:?}");
    response.json()["id"].as_str().unwrap().to_owned()
}

pub fn smoke_a_store_clock_stepping_forward_sends_nothing_early_and_expires_no_lease() -> ReportRow {
    run_with_clock_step(HOUR_SECS)
}

pub fn a_store_clock_stepping_back_delays_nothing() -> ReportRow {
    run_with_clock_step(-HOUR_SECS)
}

/// A node with a correct clock and a Redis server whose clock is off by a chosen amount.
struct SkewedClocks {
    harness: Harness,
    server_clock: Arc<ManualClock>,
}

impl SkewedClocks {
    fn with_offset(offset_ms: i64) -> (Self, RedisServer) {
        let redis = RedisServer::start_default();
        let (node_clock, server_clock) = (ManualClock::new(), ManualClock::new());
        server_clock.step(offset_ms);
        let clocks = Clocks { node: node_clock.clone(), store: StoreClock::Custom(server_clock.clone()) };
        let client = RedisClient::from_url(&redis.url()).unwrap();
        let store = RedisStore::new(
            client,
            KeyNames::new("belfry".into(), 2),
            clocks,
            Arc::new(NoopHealthListener),
            belfry_test_support::redis::unique_instance_id(),
        );
        (Self { harness: Harness::with_store(store, &node_clock), server_clock }, redis)
    }

    fn advance(&self, duration_ms: i64) {
        self.harness.clock.step(duration_ms);
        self.server_clock.step(duration_ms);
    }
}

const HOUR_MS: i64 = HOUR_SECS * 1_000;

#[tokio::test]
async fn smoke_due_times_follow_the_node_clock_that_set_them() {
    for offset_ms in [-HOUR_MS, HOUR_MS] {
        let (skewed_clocks, _redis) = SkewedClocks::with_offset(offset_ms);
        let harness = &skewed_clocks.harness;
        harness.create(intent(harness, "now")).await;
        harness.create(due_in(intent(harness, "later"), HOUR_MS / 2)).await;
        let claim_batch = harness.claim_batch(claim_request(1, 10)).await;
        assert_eq!(claim_batch.claims.len(), 1, "{offset_ms}");
        assert_eq!(claim_batch.claims[0].notification.id, notification_id("now"));
        assert_eq!(claim_batch.next_due, Some(UnixMs(harness.now().0 + HOUR_MS / 2)), "{offset_ms}");
        skewed_clocks.advance(HOUR_MS / 2);
        assert_eq!(harness.claim_one(2).await.notification.id, notification_id("later"), "{offset_ms}");
    }
}
