//! Counts the store calls of a whole node in virtual time, where the counts do not depend on the machine. The workers
//! that only run with Redis or Postgres are counted in `idle.rs`.

use std::sync::Arc;
use std::time::Duration;

use belfry::app::{self, RunningApp};
use belfry::config::{Config, ConfigSources};
use belfry_core::ports::clock::Clock as _;
use belfry_test_support::clock::VirtualClock;
use serde_json::{Value, json};

use super::SIGNING_KEY;
use crate::server::KEY;

const MINUTE: Duration = Duration::from_secs(60);
/// The probe makes 120 of these calls. Give a new worker a `Wake` instead of raising this number.
const CALLS_PER_IDLE_MINUTE: u64 = 222;

struct Node {
    app: RunningApp,
    clock: Arc<VirtualClock>,
}

impl Node {
    async fn start(sections: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("belfry.toml");
        std::fs::write(&file, sections.replace("{dir}", &dir.path().to_string_lossy())).unwrap();
        std::fs::write(dir.path().join("key"), SIGNING_KEY).unwrap();
        let env = [("BELFRY_BOOTSTRAP_KEY".to_owned(), KEY.to_owned())].into();
        let config = Config::load(&ConfigSources { file: Some(file), env }).unwrap();
        drop(belfry_core::tls::crypto_provider().install_default());
        let clock = Arc::new(VirtualClock::default());
        let options = app::StartOptions { ephemeral: true, port: Some(0), ..app::StartOptions::default() };
        let node = Self { app: app::start_with_clock(config, options, clock.clone()).await.unwrap(), clock };
        node.pass_time(2 * MINUTE + Duration::from_millis(500)).await;
        node
    }

    async fn pass_time(&self, duration: Duration) {
        self.clock.sleep_until(self.clock.monotonic() + duration).await;
    }

    async fn count_calls(&self, during: impl Future<Output = ()>) -> u64 {
        let calls_before = self.app.store_operation_count().unwrap();
        during.await;
        self.app.store_operation_count().unwrap() - calls_before
    }

    /// Virtual time stands still while a blocking task runs, so a request takes none.
    async fn request(&self, method: &'static str, path: &str, body: Value) -> Value {
        let url = format!("http://{}{path}", self.app.address);
        let idempotency_key = self.clock.now().0.to_string();
        let send = move || {
            let request = reqwest::blocking::Client::new().request(method.parse().unwrap(), url).bearer_auth(KEY);
            let request = if method == "POST" { request.header("idempotency-key", idempotency_key) } else { request };
            let request = if body.is_null() { request } else { request.json(&body) };
            request.send().unwrap().error_for_status().unwrap().json().unwrap()
        };
        tokio::task::spawn_blocking(send).await.unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_minute_takes_a_fixed_number_of_store_calls() {
    let node = Node::start("").await;
    assert_eq!(node.count_calls(node.pass_time(MINUTE)).await, CALLS_PER_IDLE_MINUTE);
}

#[tokio::test(start_paused = true)]
async fn an_idle_sink_is_polled_once_a_minute() {
    let receiver = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = receiver.local_addr().unwrap();
    let node = Node::start(&format!(
        "[transports.hook]\nurl = 'http://{address}'\ncredentials_file = '{{dir}}/key'\n\
         [sinks.audit]\ntransport = 'hook'\nevents = ['delivery', 'seen', 'reply', 'connection']\n"
    ))
    .await;
    let calls_per_poll = 5;
    assert_eq!(node.count_calls(node.pass_time(MINUTE)).await, CALLS_PER_IDLE_MINUTE + calls_per_poll);
}

#[tokio::test(start_paused = true)]
async fn a_trigger_with_two_messages_takes_a_fixed_number_of_store_calls() {
    let node = Node::start("channels.inbox.providers = ['bell']\nproviders.bell.kind = 'inbox'").await;
    let steps = json!([
        {"name": "bell", "send": {"channels": ["inbox"], "template": "welcome"}},
        {"name": "mail", "send": {"channels": ["email"], "template": "welcome"}},
    ]);
    node.request("PUT", "/v1/workflows/tour", json!({"class": "transactional", "steps": steps})).await;
    node.request("PUT", "/v1/recipients/ann", json!({"email": "ann@example.com"})).await;
    let trigger = || async {
        node.request("POST", "/v1/workflows/tour/trigger", json!({"to": {"recipients": ["ann"]}})).await;
        // Long enough for both messages, and over before the next probe.
        node.pass_time(Duration::from_millis(100)).await;
    };
    // The first trigger also fills the caches.
    trigger().await;
    let call_count = node.count_calls(trigger()).await;

    let inbox = node.request("GET", "/v1/inbox/ann", Value::Null).await;
    let outbox = node.request("GET", "/v1/outbox", Value::Null).await;
    assert_eq!(inbox["data"].as_array().unwrap().len(), 2);
    assert_eq!(outbox["messages"].as_array().unwrap().len(), 2);
    assert_eq!(call_count, 18);
}
