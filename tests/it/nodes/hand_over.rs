//! A node takes over from running nodes of the last release. See [`super::upgrade`] for how to run these.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use belfry_client::{Client, Request};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_elapsed, wait_for_count, wait_until};
use reqwest::Method;
use rustix::process::Signal;
use serde_json::Value;

use super::fleet::{GRACE_CONFIG, TIMEOUT, redis_config};
use super::proxy::Proxy;
use super::upgrade::{assert_all_sent_once, assert_deduplicated, older_and_newer_binaries, stop_gracefully};
use crate::kill::load::{self, AcceptLedger, intent_name, request_body};
use crate::kill::reconcile::{Tally, reconcile};
use crate::kill::server::{KEY, Server, ServerDir, StartingServer};
use crate::kill::sink::{Phase, SmtpSink};

const BATCH_SIZE: usize = 40;
const CALLER_COUNT: usize = 4;
const MAX_INTENTS: usize = 20_000;
/// The chart's startup probe and `preStop` hook take 6 seconds, and the rest is left for Kubernetes.
const REPLACEMENT_TIME: Duration = Duration::from_secs(9);
const HAND_OVER: &[&str] = &["--hand-over"];

/// Two nodes of the last release, and what they share with their successors.
struct Installation {
    older_dirs: [ServerDir; 2],
    newer_binary: PathBuf,
    ledger: AcceptLedger,
    sink: SmtpSink,
    redis: RedisServer,
}

impl Installation {
    fn start() -> (Self, [Server; 2]) {
        let (older_binary, newer_binary) = older_and_newer_binaries();
        let redis = RedisServer::start_default();
        let sink = SmtpSink::start();
        let older_dirs = [(); 2].map(|()| server_dir(&redis.url(), &sink, GRACE_CONFIG));
        let nodes = older_dirs.each_ref().map(|dir| dir.start_program(&older_binary, &[]));
        (Self { older_dirs, newer_binary, ledger: AcceptLedger::default(), sink, redis }, nodes)
    }

    fn newer_dir(&self) -> ServerDir {
        server_dir(&self.redis.url(), &self.sink, GRACE_CONFIG)
    }

    fn spawn<'a>(&self, dir: &'a ServerDir, args: &[&str]) -> StartingServer<'a> {
        dir.spawn_program(&self.newer_binary, args)
    }

    /// Has the nodes accept more intents.
    fn submit<'a>(&self, nodes: impl IntoIterator<Item = &'a Server>) {
        let endpoints = Vec::from_iter(nodes.into_iter().map(|node| Arc::new(Mutex::new(Some(node.address)))));
        let first = self.ledger.accepted_count();
        load::send_round_robin(&endpoints, &self.ledger, first..first + BATCH_SIZE);
    }

    /// Leaves both nodes with calls that wait at `phase`, and more messages behind them.
    fn start_calls(&self, nodes: &[Server; 2], phase: Phase) {
        self.sink.withhold_replies(phase);
        self.submit(nodes);
        wait_for_count("calls are in flight", TIMEOUT, 10, || self.sink.waiting_count());
    }

    fn marker(&self) -> Option<String> {
        self.redis.query(&["HGET", "belfry:{i}:markers", "format_0.9"])
    }

    fn assert_all_sent_once(&self, node: &Server) {
        assert_all_sent_once(node, &self.ledger, &self.sink, self.ledger.accepted_count());
        assert_deduplicated(node, &self.ledger, (0..self.ledger.accepted_count()).step_by(7));
    }

    fn reconcile(&self, node: &Server) -> Tally {
        reconcile(&mut node.client(), &self.ledger, &self.sink, self.ledger.accepted_count())
    }

    fn assert_reported_no_loss(&self, newer_dirs: &[&ServerDir]) {
        for dir in self.older_dirs.iter().chain(newer_dirs.iter().copied()) {
            assert!(!dir.log().contains("store_went_back"), "{}", dir.log());
        }
    }
}

fn server_dir(redis_url: &str, sink: &SmtpSink, extra_config: &str) -> ServerDir {
    let dir = ServerDir::with_store(&redis_config(redis_url, "ack"), sink.address, extra_config);
    // On a busy machine, a lease of one second can run out on a sound node.
    let path = dir.folder().join("belfry.toml");
    std::fs::write(&path, std::fs::read_to_string(&path).unwrap().replace("lease = \"1s\"", "lease = \"5s\"")).unwrap();
    dir
}

fn wait_for_log(dir: &ServerDir, text: &str) {
    wait_until(&format!("the log has {text}"), TIMEOUT, || dir.log().contains(text).then_some(()));
}

#[track_caller]
fn assert_refuses_work(node: &Server) {
    wait_until("the older node is not ready", TIMEOUT, || {
        (node.client().get("/readyz").ok()?.status == 503).then_some(())
    });
    assert_eq!(node.client().post("/v1/notifications", "refused", &request_body(MAX_INTENTS)).unwrap().status, 503);
}

/// Sends through the Rust SDK with its default retries, until `is_done`. Any error fails the test.
fn call_through_sdk(address: SocketAddr, ledger: &AcceptLedger, next_index: &AtomicUsize, is_done: &AtomicBool) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let client = Client::builder(&format!("http://{address}"), KEY).build().unwrap();
    while !is_done.load(Ordering::SeqCst) && ledger.accepted_count() < MAX_INTENTS {
        let index = next_index.fetch_add(1, Ordering::SeqCst);
        let request =
            Request::new(Method::POST, &["notifications"]).key(&intent_name(index)).json(&request_body(index));
        let response: Value = runtime.block_on(client.call(&request)).unwrap().json().unwrap();
        ledger.record_accepted(intent_name(index), response["id"].as_str().unwrap().to_owned());
    }
}

/// As the Helm chart does: all new nodes start together, and the old ones are stopped once those are ready. Until then,
/// the callers keep their connections to the old ones.
#[test]
fn a_rollout_under_load_sends_everything_once_and_callers_see_no_error() {
    let (installation, older_nodes) = Installation::start();
    let service = Proxy::start(older_nodes.iter().map(|node| node.address).collect(), None);
    let dirs = [(); 2].map(|()| installation.newer_dir());
    let next_index = AtomicUsize::new(0);
    let is_done = AtomicBool::new(false);
    let ledger = &installation.ledger;
    let wait_for_traffic = || {
        let count = ledger.accepted_count() + 5 * BATCH_SIZE;
        wait_for_count("callers are served", TIMEOUT, count, || ledger.accepted_count());
    };
    let newer_nodes = thread::scope(|scope| {
        for _ in 0..CALLER_COUNT {
            scope.spawn(|| call_through_sdk(service.address, ledger, &next_index, &is_done));
        }
        wait_for_traffic();
        let newer_nodes =
            dirs.each_ref().map(|dir| installation.spawn(dir, HAND_OVER)).map(StartingServer::wait_until_started);
        service.route_to(newer_nodes.iter().map(|node| node.address).collect());
        wait_elapsed(REPLACEMENT_TIME);
        older_nodes.into_iter().for_each(stop_gracefully);
        wait_for_traffic();
        is_done.store(true, Ordering::SeqCst);
        newer_nodes
    });
    assert!(dirs.iter().any(|dir| dir.log().contains("hand_over_started")));
    installation.assert_all_sent_once(&newer_nodes[1]);
    installation.assert_reported_no_loss(&dirs.each_ref());
}

#[test]
fn without_the_flag_a_node_waits_and_the_older_ones_go_on() {
    let (installation, older_nodes) = Installation::start();
    let dir = installation.newer_dir();
    let starting = installation.spawn(&dir, &[]);
    wait_for_log(&dir, "runs an older release; stop every such node, or start this one with --hand-over");
    installation.submit(&older_nodes);
    installation.assert_all_sent_once(&older_nodes[0]);
    assert_eq!(installation.marker(), None);

    older_nodes.into_iter().for_each(stop_gracefully);
    let node = starting.wait_until_started();
    installation.submit([&node]);
    installation.assert_all_sent_once(&node);
}

#[test]
fn a_node_that_cannot_start_stops_nobody() {
    let (installation, older_nodes) = Installation::start();
    let dir = installation.newer_dir();
    std::fs::create_dir(dir.folder().join("workflows")).unwrap();
    std::fs::write(dir.folder().join("workflows/broken.toml"), "class = 'receipt'\nsteps = [{ bogus = 1 }]").unwrap();
    let _failing = installation.spawn(&dir, HAND_OVER);
    wait_for_log(&dir, "broken");
    installation.submit(&older_nodes);
    installation.assert_all_sent_once(&older_nodes[0]);
    assert_eq!(installation.marker(), None);
}

#[test]
fn calls_in_flight_finish_before_the_older_nodes_are_stopped() {
    let (installation, older_nodes) = Installation::start();
    installation.start_calls(&older_nodes, Phase::FinalDot);
    let dir = installation.newer_dir();
    let starting = installation.spawn(&dir, HAND_OVER);
    wait_for_log(&dir, "hand_over_started");
    installation.submit(&older_nodes);
    assert_eq!(installation.marker(), None);
    installation.sink.release_replies();

    let node = starting.wait_until_started();
    older_nodes.iter().for_each(assert_refuses_work);
    installation.assert_all_sent_once(&node);
    installation.assert_reported_no_loss(&[&dir]);
}

#[test]
fn calls_that_outlast_the_grace_period_are_recorded_as_unknown() {
    let (installation, older_nodes) = Installation::start();
    installation.start_calls(&older_nodes, Phase::FinalDot);
    let dir = server_dir(&installation.redis.url(), &installation.sink, "[engine]\nshutdown_grace = '1s'\n");
    let node = installation.spawn(&dir, HAND_OVER).wait_until_started();
    assert!(dir.log().contains("hand_over_timed_out"));
    installation.sink.release_replies();
    let tally = installation.reconcile(&node);
    assert!(tally.unknown_count > 0 && tally.parked_count == 0, "{tally:?}");
}

#[test]
fn a_node_that_was_frozen_during_the_hand_over_sends_nothing_more() {
    for phase in [Phase::Greeting, Phase::FinalDot] {
        let (installation, older_nodes) = Installation::start();
        installation.start_calls(&older_nodes, phase);
        older_nodes[0].signal(Signal::STOP);
        installation.sink.release_replies();
        let dir = installation.newer_dir();
        let node = installation.spawn(&dir, HAND_OVER).wait_until_started();
        installation.submit([&node]);
        let tally = installation.reconcile(&node);
        assert_eq!(tally.parked_count, 0, "{tally:?}");

        // The request is waiting when the node thaws, before it can have read the markers.
        let address = older_nodes[0].address;
        let thaw = |stream: &mut std::net::TcpStream| {
            std::io::Write::write_all(stream, raw_request(MAX_INTENTS).as_bytes()).unwrap();
            older_nodes[0].signal(Signal::CONT);
            std::io::read_to_string(stream).unwrap()
        };
        let response = thaw(&mut std::net::TcpStream::connect(address).unwrap());
        assert!(response.starts_with("HTTP/1.1 503"), "{response}");
        older_nodes.into_iter().for_each(stop_gracefully);
        assert_eq!(installation.reconcile(&node), tally, "{phase:?}");
        assert_eq!(installation.sink.received_count(&intent_name(MAX_INTENTS)), 0);
        installation.assert_reported_no_loss(&[&dir]);
    }
}

fn raw_request(intent_index: usize) -> String {
    let body = request_body(intent_index).to_string();
    format!(
        "POST /v1/notifications HTTP/1.1\r\nhost: belfry\r\nconnection: close\r\nauthorization: Bearer {KEY}\r\n\
         idempotency-key: thawed\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

#[test]
fn the_older_nodes_send_again_if_the_new_one_is_killed_while_it_waits() {
    let (installation, older_nodes) = Installation::start();
    installation.start_calls(&older_nodes, Phase::FinalDot);
    let dir = installation.newer_dir();
    let starting = installation.spawn(&dir, HAND_OVER);
    let now_ms = || jiff::Timestamp::now().as_millisecond();
    wait_until("claims are paused", TIMEOUT, || {
        installation.redis.query::<Option<i64>>(&["GET", "belfry:{0}:quiet"]).filter(|until| *until > now_ms())
    });
    starting.kill();
    installation.sink.release_replies();
    installation.submit(&older_nodes);
    installation.assert_all_sent_once(&older_nodes[0]);
    assert_eq!(installation.marker(), None);
}

#[test]
fn the_next_start_finishes_a_hand_over_that_was_killed_after_the_marker_or_the_era() {
    // The marker's value, and the end of the era's name.
    for last_text in ["\r\nunfinished\r\n", "-upgrade\r\n"] {
        let (installation, older_nodes) = Installation::start();
        let redis_address = installation.redis.url().trim_start_matches("redis://").parse().unwrap();
        let proxy = Proxy::start(vec![redis_address], Some(last_text));
        let killed_dir = server_dir(&format!("redis://{}", proxy.address), &installation.sink, GRACE_CONFIG);
        installation.start_calls(&older_nodes, Phase::FinalDot);
        let starting = installation.spawn(&killed_dir, HAND_OVER);
        wait_for_log(&killed_dir, "hand_over_started");
        installation.submit(&older_nodes);
        installation.sink.release_replies();
        wait_until("the step is taken", TIMEOUT, || proxy.is_cut().then_some(()));
        starting.kill();
        older_nodes.iter().for_each(assert_refuses_work);
        assert_eq!(installation.marker().unwrap(), "unfinished");

        let dir = installation.newer_dir();
        let node = installation.spawn(&dir, &[]).wait_until_started();
        let era_keys: Vec<String> = installation.redis.query(&["KEYS", "belfry:*:era"]);
        assert!(
            era_keys.len() > 1
                && era_keys.iter().all(|key| installation.redis.query::<String>(&["GET", key]).ends_with("-upgrade"))
        );
        installation.submit([&node]);
        installation.assert_all_sent_once(&node);
        installation.assert_reported_no_loss(&[&dir]);
    }
}
