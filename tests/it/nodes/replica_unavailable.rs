//! Writes wait for a Redis replica, which becomes unavailable between an accept and its provider call.

use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisOptions};
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;

use super::fleet::{Fleet, TIMEOUT, redis_config};
use crate::kill::load;
use crate::kill::reconcile::wait_for_terminal_delivery;
use crate::kill::sink::SmtpSink;

const INTENT_COUNT: usize = 6;
/// All intents must be accepted, and the replica suspended, before they are due.
const SEND_DELAY: jiff::SignedDuration = jiff::SignedDuration::from_secs(6);

/// If a call were made on an unreplicated claim, a failover could lose the claim along with its worker, and the next
/// call would be a duplicate without a recorded unknown outcome.
#[test]
fn no_call_is_made_on_a_claim_that_no_replica_has() {
    let primary = RedisServer::start_default();
    let replica = RedisServer::start(
        RedisOptions::default().with_config_line(&format!("replicaof 127.0.0.1 {}", primary.port())),
    );
    wait_until("the replica is in sync", REDIS_TIMEOUT, || {
        primary.query::<String>(&["INFO", "replication"]).contains("state=online").then_some(())
    });
    let sink = SmtpSink::start();
    let fleet = Fleet::start(1, &redis_config(&primary.url(), "replicas:1"), sink.address);
    let mut client = fleet.client(0);
    let send_at = jiff::Timestamp::now() + SEND_DELAY;
    let ids: Vec<String> = (0..INTENT_COUNT)
        .map(|intent_index| {
            let mut body = load::request_body(intent_index);
            body["send_at"] = send_at.to_string().into();
            let response = client.post("/v1/notifications", &load::intent_name(intent_index), &body).unwrap();
            assert_eq!(response.status, 202, "{response:?}");
            response.json()["id"].as_str().unwrap().to_owned()
        })
        .collect();
    replica.signal(Signal::STOP);
    let checked_at = send_at + jiff::SignedDuration::from_secs(2);
    wait_until("the intents have been due for a while", TIMEOUT, || {
        (jiff::Timestamp::now() > checked_at).then_some(())
    });
    assert_eq!(client.get("/readyz").unwrap().status, 503);
    assert_eq!(sink.total_received(), 0);
    replica.signal(Signal::CONT);
    for id in ids {
        let delivery = wait_for_terminal_delivery(&mut client, &sink, &id);
        assert_eq!(delivery["state"], "accepted", "{delivery}");
    }
    assert_eq!(sink.total_received(), INTENT_COUNT);
}
