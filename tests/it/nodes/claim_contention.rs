//! All nodes try to claim the same intents at once, and get another wake-up message after the intents have ended.

use std::time::Duration;

use belfry_store_redis::client::wakes;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_elapsed, wait_until};
use serde_json::{Value, json};

use super::audit::{Audit, timeline_entries};
use super::fleet::{Fleet, TIMEOUT, redis_config};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger, intent_name};
use crate::kill::reconcile::wait_for_terminal_delivery;
use crate::kill::server::ServerDir;
use crate::kill::sink::{Phase, SmtpSink};

const NODE_COUNT: usize = 3;
const INTENT_COUNT: usize = 600;
/// Intents accepted after the extra wake-up message, to show that the nodes have polled again.
const LATER_INTENT_COUNT: usize = 30;
const FAST_POLL_CONFIG: &str = "[engine]\npoll_interval = \"1ms\"\n";
const SHARD_COUNT: u16 = 4;
/// Once a delivery has been due this long, any node claims it, regardless of shard affinity.
const SHARD_AFFINITY_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the fence of each of a delivery's provider calls. The fence grows by one with every claim, even one that
/// makes no call.
fn attempt_fences(delivery: &Value) -> Vec<u64> {
    timeline_entries(delivery, "attempt").map(|entry| entry["fence"].as_u64().unwrap()).collect()
}

pub fn of_three_competing_nodes_one_claims_each_intent_and_none_claims_a_finished_one() -> ReportRow {
    let (server, sink, ledger) = (RedisServer::start_default(), SmtpSink::start(), AcceptLedger::default());
    let store_config = redis_config(&server.url(), "ack");
    let mut fleet = Fleet::from_server_dirs(
        (0..NODE_COUNT).map(|_| ServerDir::with_store(&store_config, sink.address, FAST_POLL_CONFIG)).collect(),
    );
    // While all concurrency slots are busy, the backlog grows old enough for every node to compete for it.
    sink.withhold_replies(Phase::Greeting);
    load::send_round_robin(&fleet.endpoints, &ledger, 0..INTENT_COUNT);
    wait_elapsed(SHARD_AFFINITY_TIMEOUT);
    sink.release_replies();
    let audit = Audit { fleet: &fleet, ledger: &ledger, sink: &sink };
    let mut tally = audit.reconcile(0..INTENT_COUNT);
    assert_eq!((tally.accepted_count, tally.duplicate_count), (INTENT_COUNT, 0), "{tally:?}");
    for shard in 0..SHARD_COUNT {
        let wake_message = String::from_utf8(wakes::encode_wake(shard, 0)).unwrap();
        let subscriber_count: usize = server.query(&["PUBLISH", "belfry:wake", &wake_message]);
        assert_eq!(subscriber_count, NODE_COUNT);
    }
    load::send_round_robin(&fleet.endpoints, &ledger, INTENT_COUNT..INTENT_COUNT + LATER_INTENT_COUNT);
    tally.add(&audit.reconcile(INTENT_COUNT..INTENT_COUNT + LATER_INTENT_COUNT));
    fleet.record_action("polls every millisecond");
    fleet.record_action("all nodes woken after the deliveries ended");
    let row = Audit { fleet: &fleet, ledger: &ledger, sink: &sink }.report("one claim each", &tally);
    assert_claimed_once(&fleet, &sink, &ledger);
    row
}

/// Asserts that each intent was claimed exactly once: the claim of a manual second send must get the very next fence.
fn assert_claimed_once(fleet: &Fleet, sink: &SmtpSink, ledger: &AcceptLedger) {
    let (mut client, ids) = (fleet.client(0), ledger.notification_ids());
    for intent_index in 0..INTENT_COUNT {
        let id = &ids[&intent_name(intent_index)];
        let delivery = wait_for_terminal_delivery(&mut client, sink, id);
        assert_eq!(attempt_fences(&delivery), [1], "{delivery}");
        let path = format!("/v1/deliveries/{}/send-again", delivery["id"].as_str().unwrap());
        let response = client.post(&path, &format!("again-{intent_index}"), &json!({ "after_send": 1 })).unwrap();
        assert_eq!(response.status, 200, "{response:?}");
    }
    for intent_index in 0..INTENT_COUNT {
        let fences = wait_until("it is sent again", TIMEOUT, || {
            let fences =
                attempt_fences(&wait_for_terminal_delivery(&mut client, sink, &ids[&intent_name(intent_index)]));
            (fences.len() > 1).then_some(fences)
        });
        assert_eq!(fences, [1, 2], "{intent_index}");
    }
}
