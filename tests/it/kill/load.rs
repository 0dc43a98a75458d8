//! Load generator: each intent is retried under its own idempotency key until it is accepted.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use belfry_test_support::wait::wait_elapsed;
use serde_json::{Value, json};

use super::http::Client;

const CALLER_COUNT: usize = 8;
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(50);
/// Response timeout when there is only one node.
const SINGLE_NODE_TIMEOUT: Duration = Duration::from_secs(30);
/// Response timeout when there is another node to try.
const MULTI_NODE_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_millis(20);
const NODE_DOWN_DELAY: Duration = Duration::from_millis(1);

/// A server's current address, or `None` while it is down.
pub(crate) type NodeEndpoint = Arc<Mutex<Option<SocketAddr>>>;

/// The notification id of each accepted intent, and counts of failed requests.
#[derive(Clone, Default)]
pub(crate) struct AcceptLedger {
    notification_ids: Arc<Mutex<BTreeMap<String, String>>>,
    accepted_count: Arc<AtomicUsize>,
    unavailable_count: Arc<AtomicUsize>,
    no_response_count: Arc<AtomicUsize>,
}

impl AcceptLedger {
    pub(crate) fn accepted_count(&self) -> usize {
        self.accepted_count.load(Ordering::SeqCst)
    }

    /// Number of 503 responses.
    pub(crate) fn unavailable_count(&self) -> usize {
        self.unavailable_count.load(Ordering::SeqCst)
    }

    /// Number of requests that got no response.
    pub(crate) fn no_response_count(&self) -> usize {
        self.no_response_count.load(Ordering::SeqCst)
    }

    pub(crate) fn notification_ids(&self) -> BTreeMap<String, String> {
        self.notification_ids.lock().unwrap().clone()
    }

    pub(crate) fn record_accepted(&self, intent: String, id: String) {
        let previous_id = self.notification_ids.lock().unwrap().insert(intent.clone(), id.clone());
        assert!(previous_id.is_none_or(|previous_id| previous_id == id), "{intent} got two ids");
        self.accepted_count.fetch_add(1, Ordering::SeqCst);
    }
}

/// Even-numbered intents are sent at least once, odd-numbered ones at most once.
pub(crate) fn is_at_most_once(intent_index: usize) -> bool {
    intent_index % 2 == 1
}

pub(crate) fn intent_name(intent_index: usize) -> String {
    format!("intent-{intent_index:05}")
}

pub(crate) fn request_body(intent_index: usize) -> Value {
    let class = if is_at_most_once(intent_index) { "marketing" } else { "receipt" };
    json!({
        "class": class,
        "channels": ["email"],
        "reference": intent_name(intent_index),
        "to": { "email": format!("customer{intent_index}@example.com") },
        "content": { "subject": intent_name(intent_index), "text": format!("This is the text of {intent_index}.") },
    })
}

/// Submits every intent in `intent_indexes` until it is accepted, following the server's address across restarts.
pub(crate) fn send(endpoint: &NodeEndpoint, ledger: &AcceptLedger, intent_indexes: Range<usize>) {
    send_round_robin(std::slice::from_ref(endpoint), ledger, intent_indexes);
}

/// Like [`send`], but round-robin across several nodes like a load balancer: each retry goes to the next node.
pub(crate) fn send_round_robin(endpoints: &[NodeEndpoint], ledger: &AcceptLedger, intent_indexes: Range<usize>) {
    let next_index = AtomicUsize::new(intent_indexes.start);
    thread::scope(|scope| {
        for caller_index in 0..CALLER_COUNT {
            let (next_index, end) = (&next_index, intent_indexes.end);
            scope.spawn(move || {
                let mut caller = Caller::new(endpoints, caller_index);
                loop {
                    let intent_index = next_index.fetch_add(1, Ordering::SeqCst);
                    if intent_index >= end {
                        return;
                    }
                    ledger.record_accepted(intent_name(intent_index), caller.submit(ledger, intent_index));
                }
            });
        }
    });
}

/// One simulated API caller and its open connections.
struct Caller<'a> {
    endpoints: &'a [NodeEndpoint],
    round_robin_position: usize,
    connections: HashMap<SocketAddr, Client>,
}

impl<'a> Caller<'a> {
    fn new(endpoints: &'a [NodeEndpoint], round_robin_position: usize) -> Self {
        Self { endpoints, round_robin_position, connections: HashMap::new() }
    }

    /// Retries until the intent is accepted. Any status other than 202 and 503 fails the test.
    fn submit(&mut self, ledger: &AcceptLedger, intent_index: usize) -> String {
        let deadline = Instant::now() + ACCEPT_TIMEOUT;
        while Instant::now() < deadline {
            if let Some(id) = self.submit_once(ledger, intent_index) {
                return id;
            }
        }
        panic!("{} was never accepted", intent_name(intent_index));
    }

    /// Sends one request to the next node, if that node is up.
    fn submit_once(&mut self, ledger: &AcceptLedger, intent_index: usize) -> Option<String> {
        self.round_robin_position += 1;
        let Some(address) = *self.endpoints[self.round_robin_position % self.endpoints.len()].lock().unwrap() else {
            // A busy loop here would take the CPU from the server that is starting.
            wait_elapsed(NODE_DOWN_DELAY);
            return None;
        };
        // With another node available, do not wait long for one that is unresponsive.
        let timeout = if self.endpoints.len() > 1 { MULTI_NODE_TIMEOUT } else { SINGLE_NODE_TIMEOUT };
        let mut client = self.connections.remove(&address).unwrap_or_else(|| Client::with_timeout(address, timeout));
        match client.post("/v1/notifications", &intent_name(intent_index), &request_body(intent_index)) {
            Ok(response) => {
                self.connections.insert(address, client);
                if response.status == 202 {
                    return Some(response.json()["id"].as_str().expect("an id").to_owned());
                }
                assert_eq!(response.status, 503, "{response:?}");
                ledger.unavailable_count.fetch_add(1, Ordering::SeqCst);
                wait_elapsed(RETRY_DELAY);
            }
            // The node was killed meanwhile. The request may or may not have been accepted, so it is retried.
            Err(_) => drop(ledger.no_response_count.fetch_add(1, Ordering::SeqCst)),
        }
        None
    }
}

/// Submits each intent in `intent_indexes` once, without retries. Whether an intent was accepted may remain unknown.
pub(crate) fn send_once(endpoints: &[NodeEndpoint], ledger: &AcceptLedger, intent_indexes: Range<usize>) {
    let mut caller = Caller::new(endpoints, 0);
    for intent_index in intent_indexes {
        if let Some(id) = caller.submit_once(ledger, intent_index) {
            ledger.record_accepted(intent_name(intent_index), id);
        }
    }
}
