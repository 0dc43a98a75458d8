//! Graceful shutdown on SIGTERM: with provider calls in flight, on a second signal, and with a SIGKILL during it.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_test_support::redis::{shared_cluster, unique_prefix};
use belfry_test_support::wait::{wait_until, wait_with_progress};
use rustix::process::Signal;

use super::load::{self, AcceptLedger, NodeEndpoint};
use super::reconcile::reconcile;
use super::server::{KEY, SQLITE_CONFIG, ServerDir};
use super::sink::{Phase, SmtpSink};

const TIMEOUT: Duration = Duration::from_secs(30);
const SHORT_GRACE_CONFIG: &str = "[engine]\nshutdown_grace = \"500ms\"\n";
const LONG_GRACE_CONFIG: &str = "[engine]\nshutdown_grace = \"25s\"\n";

fn empty_endpoint() -> NodeEndpoint {
    Arc::new(Mutex::new(None))
}

/// Calls still in flight when the grace period ends are recorded as unknown before the process exits.
#[test]
fn smoke_in_flight_calls_settle_as_unknown_when_the_grace_period_ends() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, SHORT_GRACE_CONFIG);
    let (endpoint, ledger) = (empty_endpoint(), AcceptLedger::default());
    sink.withhold_replies(Phase::FinalDot);
    let mut server = server_dir.start();
    *endpoint.lock().unwrap() = Some(server.address);
    load::send(&endpoint, &ledger, 0..2);
    wait_until("both calls are in flight", TIMEOUT, || (sink.total_received() == 2).then_some(()));
    server.signal(Signal::TERM);
    assert_eq!(server.wait_for_exit(Duration::from_secs(10)).code(), Some(0), "{}", server_dir.log());
    sink.release_replies();
    let server = server_dir.start();
    let tally = reconcile(&mut server.client(), &ledger, &sink, 2);
    // The at-most-once delivery stays unknown; the at-least-once one is resent, with a recorded reason.
    assert_eq!((tally.unknown_count, tally.accepted_count, tally.duplicate_count), (1, 1, 1));
}

#[test]
fn smoke_a_second_sigterm_exits_at_once() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, LONG_GRACE_CONFIG);
    let (endpoint, ledger) = (empty_endpoint(), AcceptLedger::default());
    sink.withhold_replies(Phase::FinalDot);
    let mut server = server_dir.start();
    *endpoint.lock().unwrap() = Some(server.address);
    load::send(&endpoint, &ledger, 0..2);
    wait_until("both calls are in flight", TIMEOUT, || (sink.total_received() == 2).then_some(()));
    server.signal(Signal::TERM);
    wait_until("the server starts draining", TIMEOUT, || {
        server.client().get("/readyz").map_or(true, |response| response.status == 503).then_some(())
    });
    assert!(server.is_running(), "the server waits for in-flight calls");
    server.signal(Signal::TERM);
    // Far below the grace period of 25 s.
    server.wait_for_exit(Duration::from_secs(5));
    sink.release_replies();
    let server = server_dir.start();
    reconcile(&mut server.client(), &ledger, &sink, 2);
}

/// Sends SIGKILL at many different points of a graceful shutdown. After a last kill with calls in flight, the store is
/// copied to a Cluster.
#[test]
fn a_kill_in_the_middle_of_a_graceful_stop_loses_nothing() {
    const ROUNDS: usize = 10;
    const INTENTS_PER_ROUND: usize = 30;
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, LONG_GRACE_CONFIG);
    let (endpoint, ledger) = (empty_endpoint(), AcceptLedger::default());
    for round in 0..ROUNDS {
        let server = server_dir.start();
        *endpoint.lock().unwrap() = Some(server.address);
        load::send(&endpoint, &ledger, round * INTENTS_PER_ROUND..(round + 1) * INTENTS_PER_ROUND);
        let sent_before = sink.total_received();
        server.signal(Signal::TERM);
        // The shutdown continues while in-flight calls finish; each round lets one more finish before the kill.
        let mut server = server;
        wait_with_progress("this round's calls have finished", TIMEOUT, || {
            (sink.total_received() >= sent_before + round || !server.is_running())
                .then_some(())
                .ok_or(sink.total_received())
        });
        if server.is_running() {
            server.kill();
        }
    }
    let server = server_dir.start();
    let count = ROUNDS * INTENTS_PER_ROUND;
    let before = reconcile(&mut server.client(), &ledger, &sink, count);

    sink.withhold_replies(Phase::FinalDot);
    let sent_before = sink.total_received();
    *endpoint.lock().unwrap() = Some(server.address);
    load::send(&endpoint, &ledger, count..count + 2);
    wait_until("both calls are in flight", TIMEOUT, || (sink.total_received() == sent_before + 2).then_some(()));
    server.kill();
    sink.release_replies();
    copy_to_cluster(&server_dir);
    let server = server_dir.start();
    let after = reconcile(&mut server.client(), &ledger, &sink, count + 2);
    assert_eq!((after.unknown_count, after.duplicate_count), (before.unknown_count + 1, before.duplicate_count + 1));
}

fn copy_to_cluster(server_dir: &ServerDir) {
    let file = server_dir.folder().join("belfry.toml");
    fs::copy(&file, file.with_file_name("old.toml")).unwrap();
    let redis =
        format!("url = '{}', prefix = '{}', shards = 3, allow_snapshots = true", shared_cluster(), unique_prefix());
    let store = format!("[store]\nkind = 'redis'\nredis = {{ {redis} }}\n");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(SQLITE_CONFIG, &store)).unwrap();
    let args = ["store", "copy", "--from", "old.toml", "--to", "belfry.toml"];
    let output =
        Command::new(env!("CARGO_BIN_EXE_belfry")).args(args).current_dir(server_dir.folder()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Neither a keep-alive connection nor a long poll delays the shutdown.
#[test]
fn smoke_open_connections_do_not_delay_the_shutdown() {
    let sink = SmtpSink::start();
    let server_dir = ServerDir::new(sink.address, LONG_GRACE_CONFIG);
    let (endpoint, ledger) = (empty_endpoint(), AcceptLedger::default());
    let mut server = server_dir.start();
    *endpoint.lock().unwrap() = Some(server.address);
    load::send(&endpoint, &ledger, 0..10);
    let mut keep_alive_client = server.client();
    assert_eq!(keep_alive_client.get("/livez").unwrap().status, 200);
    let mut long_poll = TcpStream::connect(server.address).unwrap();
    let request = format!("GET /v1/outbox?wait=30 HTTP/1.1\r\nHost: kill\r\nAuthorization: Bearer {KEY}\r\n\r\n");
    long_poll.write_all(request.as_bytes()).unwrap();
    let mut partial_request = TcpStream::connect(server.address).unwrap();
    partial_request.write_all(b"POST /v1/notifications HTTP/1.1\r\nHost: kill\r\nContent-Len").unwrap();
    server.signal(Signal::TERM);
    assert_eq!(server.wait_for_exit(Duration::from_secs(10)).code(), Some(0), "{}", server_dir.log());
    let server = server_dir.start();
    reconcile(&mut server.client(), &ledger, &sink, 10);
}
