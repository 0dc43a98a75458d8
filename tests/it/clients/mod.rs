//! Tests the client libraries in `clients/` against running servers.

mod failures;
mod generated_clients;
mod pagination;
mod pending_sends;
mod regions;
mod sending;
mod tokens;
mod webhook_signatures;
mod workflows;

use std::time::Duration;

use belfry_client::{Builder, Client, Intent, Method, Request, Retry};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::server::{KEY, LiveServer};

const TIMEOUT: Duration = Duration::from_secs(60);
const WEBHOOK_CONFIG: &str = "[channels.webhook]\nproviders = ['p']\n\
    [providers.p]\nkind = 'webhook'\nallow_http = true\nallow_networks = ['127.0.0.1/32']\n";

fn fast_retry_builder(url: &str, api_key: &str) -> Builder {
    Client::builder(url, api_key).timeout(TIMEOUT).retry(Retry { base: Duration::from_millis(1), ..Retry::default() })
}

fn email_intent(to: &str) -> Intent {
    Intent::new("receipt").email(to).mail("Shipped", "It is on its way.")
}

/// A running server, and an API key that only this server knows.
struct TestRegion {
    server: LiveServer,
    url: String,
    api_key: String,
}

impl TestRegion {
    fn start(config: &str) -> Self {
        let server = LiveServer::start(Runtime::new().unwrap(), config, &[]);
        let api_key = server.post("/v1/keys", "-", &json!({"name": "shop"}))["key"].as_str().unwrap().to_owned();
        Self { url: server.url(), server, api_key }
    }

    /// Starts the regions `eu` and `us`. Recipients whose id starts with `us-` belong to `us`.
    fn start_pair() -> [Self; 2] {
        let regions = [(); 2].map(|()| Self::start(""));
        for (name, region) in ["eu", "us"].iter().zip(&regions) {
            region.server.reload(&format!(
                "[region]\nname = '{name}'\ndefault = 'eu'\nurls = {{ eu = '{}', us = '{}' }}\nrecipients.us = ['us-']\n",
                regions[0].url, regions[1].url
            ));
        }
        regions
    }

    fn client_builder(&self) -> Builder {
        fast_retry_builder(&self.url, &self.api_key)
    }

    /// Stores the workflow `reminder`, which sends nothing for a day.
    fn store_reminder_workflow(&self) {
        let steps = json!([{"name": "wait", "delay": "1d"}, {"name": "mail", "send": {"template": "order_shipped"}}]);
        let definition = json!({"class": "receipt", "steps": steps});
        let request = Request::new(Method::PUT, &["workflows", "reminder"]).json(&definition);
        let operator_client = fast_retry_builder(&self.url, KEY).build().unwrap();
        self.server.runtime.block_on(operator_client.call(&request)).unwrap();
    }

    fn notification_count(&self) -> usize {
        self.server.get("/v1/notifications")["data"].as_array().unwrap().len()
    }
}
