//! Callers that make random requests, and repeat each under its key, on either node, until it is acknowledged.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use belfry_test_support::rng::SplitMix64;
use belfry_test_support::wait::wait_elapsed;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::site::{NODE_COUNT, Site};

const CALLER_COUNT: u64 = 12;
const MAX_PAUSE_MS: u64 = 2_000;
const MAX_INTENTS_PER_CALLER: usize = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An at-most-once email.
    Marketing,
    /// An at-least-once email.
    Receipt,
    /// A scheduled email, which its caller cancels at once.
    Cancelled,
    /// A workflow that waits, and then sends an at-most-once email to a recipient whom its trigger has created.
    Trigger,
    OptOut,
}

/// A request that was acknowledged. Its name is its idempotency key, its email's subject and its person.
pub struct Intent {
    pub name: String,
    pub kind: Kind,
    /// The last response that its caller got.
    pub response: Value,
    pub acknowledged_at: Timestamp,
}

pub fn address(name: &str) -> String {
    format!("{name}@example.com")
}

pub fn email(name: &str, class: &str) -> Value {
    json!({"class": class, "to": {"email": address(name)}, "content": {"subject": name, "text": "Hello"}})
}

pub fn scheduled_email(name: &str, class: &str, delay_seconds: u64) -> Value {
    let mut request = email(name, class);
    let delay = SignedDuration::from_secs(delay_seconds.cast_signed());
    request["send_at"] = (Timestamp::now() + delay).to_string().into();
    request
}

pub fn trigger(name: &str) -> Value {
    json!({"to": {"recipients": [{"id": name, "email": address(name)}]}, "data": {"name": name}})
}

fn make_request(site: &Site, name: String, rng: &mut SplitMix64) -> Intent {
    const KINDS: [Kind; 8] = {
        use Kind::*;
        [Marketing, Marketing, Marketing, Receipt, Trigger, Trigger, Cancelled, OptOut]
    };
    let kind = KINDS[rng.below(KINDS.len() as u64) as usize];
    let node = rng.below(NODE_COUNT as u64) as usize;
    let post = |path: &str, body: Value| site.post(node, path, &name, &body);
    let response = match kind {
        Kind::Marketing | Kind::Receipt => {
            let class = if kind == Kind::Receipt { "receipt" } else { "marketing" };
            let request = if rng.chance(30) { scheduled_email(&name, class, 2) } else { email(&name, class) };
            post("/v1/notifications", request)
        }
        Kind::Cancelled => {
            let id = post("/v1/notifications", scheduled_email(&name, "receipt", 4))["id"].clone();
            let path = format!("/v1/notifications/{}/cancel", id.as_str().unwrap());
            let cancel = |node| site.request(node, |client| client.post(&path, &format!("cancel/{name}"), &json!({})));
            let mut response = cancel(node);
            // The last release answers from a primary that is cut off.
            if response.status == 404 && site.has_older_nodes {
                response = cancel(node + 1);
            }
            let mut response = response.json();
            response["id"] = id;
            response
        }
        Kind::Trigger => post("/v1/workflows/offer/trigger", trigger(&name)),
        Kind::OptOut => {
            post("/v1/suppressions", json!({"channel": "email", "address": address(&name), "kind": "unsubscribe"}))
        }
    };
    Intent { name, kind, response, acknowledged_at: Timestamp::now() }
}

/// Stops the callers when it is dropped, also by a panic.
struct StopGuard<'a>(&'a AtomicBool);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Runs the callers for as long as `cause_faults` takes, and returns their intents.
pub fn call_during(site: &Site, seed: u64, cause_faults: impl FnOnce()) -> Vec<Intent> {
    let is_stopped = &AtomicBool::new(false);
    let run_caller = |caller: u64| {
        let mut rng = SplitMix64(seed << 8 | caller);
        let mut intents = Vec::new();
        while !is_stopped.load(Ordering::SeqCst) && intents.len() < MAX_INTENTS_PER_CALLER {
            intents.push(make_request(site, format!("intent-{caller}-{}", intents.len()), &mut rng));
            wait_elapsed(Duration::from_millis(rng.below(MAX_PAUSE_MS)));
        }
        intents
    };
    thread::scope(|scope| {
        let callers = Vec::from_iter((0..CALLER_COUNT).map(|caller| scope.spawn(move || run_caller(caller))));
        let stop_guard = StopGuard(is_stopped);
        cause_faults();
        drop(stop_guard);
        callers.into_iter().flat_map(|caller| caller.join().unwrap()).collect()
    })
}
