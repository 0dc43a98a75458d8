//! `kill -9` under load.

use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use belfry_test_support::wait::{wait_until, wait_with_progress};

use super::load::{self, AcceptLedger, NodeEndpoint};
use super::reconcile::{reconcile, wait_for_terminal_delivery};
use super::server::ServerDir;
use super::sink::{Phase, SmtpSink};

const ROUNDS: usize = 25;
const INTENTS_PER_ROUND: usize = 200;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Whether it is time for a round's first kill. Even rounds count accepted intents and odd rounds count sent emails,
/// against a threshold that varies by round.
fn is_time_to_kill(round: usize, ledger: &AcceptLedger, sink: &SmtpSink, sent_before: usize) -> bool {
    let accepted_this_round = ledger.accepted_count() - round * INTENTS_PER_ROUND;
    let threshold = (round % 7) * 25;
    accepted_this_round >= INTENTS_PER_ROUND
        || if round.is_multiple_of(2) {
            accepted_this_round > threshold
        } else {
            sink.total_received() > sent_before + threshold
        }
}

/// 50 kills, 5,000 intents: nothing accepted is lost, at-most-once intents are never duplicated, and every duplicate of
/// an at-least-once intent has a recorded reason.
#[test]
fn fifty_kills_under_load_lose_nothing_and_cause_no_unexplained_duplicate() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, "");
    let endpoint: NodeEndpoint = Arc::new(Mutex::new(None));
    let ledger = AcceptLedger::default();
    for round in 0..ROUNDS {
        let intents_so_far = (round + 1) * INTENTS_PER_ROUND;
        let sent_before = sink.total_received();
        let server = server_dir.start();
        *endpoint.lock().unwrap() = Some(server.address);
        let (load_ledger, load_endpoint) = (ledger.clone(), endpoint.clone());
        let load_thread = thread::spawn(move || {
            load::send(&load_endpoint, &load_ledger, intents_so_far - INTENTS_PER_ROUND..intents_so_far)
        });
        wait_with_progress("the kill threshold is reached", TIMEOUT, || {
            is_time_to_kill(round, &ledger, &sink, sent_before)
                .then_some(())
                .ok_or((ledger.accepted_count(), sink.total_received()))
        });
        *endpoint.lock().unwrap() = None;
        server.kill();
        let server = server_dir.start();
        *endpoint.lock().unwrap() = Some(server.address);
        load_thread.join().unwrap();
        *endpoint.lock().unwrap() = None;
        if round % 5 == 4 {
            // Reconciling keeps the server running long enough to take over the claims of the killed processes. Some of
            // those claims are being taken over for the second time or more.
            reconcile(&mut server.client(), &ledger, &sink, intents_so_far);
        }
        server.kill();
    }
    let server = server_dir.start();
    let tally = reconcile(&mut server.client(), &ledger, &sink, ROUNDS * INTENTS_PER_ROUND);
    assert!(tally.accepted_count > ROUNDS * INTENTS_PER_ROUND / 2, "most notifications were sent: {tally:?}");
}

/// Kills a worker during a send and starts one replacement, which finishes the abandoned deliveries within one lease
/// period plus one sweep for expired leases.
#[test]
fn a_killed_workers_claims_are_taken_over() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, "");
    let endpoint: NodeEndpoint = Arc::new(Mutex::new(None));
    let ledger = AcceptLedger::default();
    sink.withhold_replies(Phase::Greeting);
    let server = server_dir.start();
    *endpoint.lock().unwrap() = Some(server.address);
    load::send(&endpoint, &ledger, 0..8);
    wait_until("calls are in flight", TIMEOUT, || (sink.waiting_count() > 0).then_some(()));
    server.kill();
    sink.release_replies();
    let server = server_dir.start();
    let tally = reconcile(&mut server.client(), &ledger, &sink, 8);
    assert_eq!(
        (tally.duplicate_count, tally.parked_count),
        (0, 0),
        "no message had been sent before the kill: {tally:?}"
    );
}

/// Repeated kills during sends must not leak any worker's concurrency slots.
#[test]
fn killed_workers_free_their_concurrency_slots() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, "");
    let endpoint: NodeEndpoint = Arc::new(Mutex::new(None));
    let ledger = AcceptLedger::default();
    let mut submitted_count = 0;
    for _ in 0..10 {
        sink.withhold_replies(Phase::FinalDot);
        let server = server_dir.start();
        *endpoint.lock().unwrap() = Some(server.address);
        load::send(&endpoint, &ledger, submitted_count..submitted_count + 20);
        submitted_count += 20;
        wait_until("calls are in flight", TIMEOUT, || (sink.waiting_count() > 0).then_some(()));
        server.kill();
        sink.release_replies();
    }
    let server = server_dir.start();
    let mut client = server.client();
    reconcile(&mut client, &ledger, &sink, submitted_count);
    // No claim is held any more, and new work is processed.
    let earlier_ids = ledger.notification_ids();
    *endpoint.lock().unwrap() = Some(server.address);
    load::send(&endpoint, &ledger, submitted_count..submitted_count + 50);
    for (intent_name, id) in
        ledger.notification_ids().into_iter().filter(|(intent_name, _)| !earlier_ids.contains_key(intent_name))
    {
        assert_eq!(wait_for_terminal_delivery(&mut client, &sink, &id)["state"], "accepted", "{intent_name}");
        assert_eq!(sink.received_emails(&intent_name).len(), 1, "{intent_name}");
    }
}
