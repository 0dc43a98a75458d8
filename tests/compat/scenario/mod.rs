//! Fills an empty store with every kind of record, through the public API.

mod deliveries;
mod resources;
pub mod workflows;

use serde_json::{Value, json};

use crate::api::{Api, expect_str};
use crate::installation::Installation;

pub use deliveries::{email_request, full_email_request};

/// Start time of the first server run. Its records have expired or become tombstones by the second run.
const FIRST_RUN_TIME: &str = "2026-01-13T12:00:00Z";
const SECOND_RUN_TIME: &str = "2026-01-15T12:00:00Z";
/// When waiting deliveries are due.
const SEND_AT: &str = "2026-01-15T14:00:00Z";

pub struct Scenario {
    api: Api,
    /// The requests, ids and credentials that a later test needs to verify the stored records.
    manifest: Value,
}

/// Runs the whole scenario and leaves the server running. Returns an API client and the manifest.
pub fn run(installation: &mut Installation) -> (Api, Value) {
    installation.allow_loopback_receivers = true;
    let mut scenario = Scenario { api: installation.start(FIRST_RUN_TIME), manifest: json!({}) };
    scenario.create_old_deliveries();
    scenario.create_schedules();
    installation.stop();

    scenario.api = installation.start(SECOND_RUN_TIME);
    scenario.wait_for_old_deliveries();
    scenario.wait_for_schedules();
    scenario.create_recipients();
    scenario.create_preferences_and_suppressions();
    scenario.create_keys_and_users();
    scenario.create_accepted_deliveries();
    scenario.create_unsent_deliveries();
    scenario.perform_operator_actions();
    scenario.create_webhooks(&installation.provider.url);
    scenario.create_dead_device(&installation.provider.tls_url);
    scenario.fill_inbox();
    scenario.create_codes();
    scenario.create_template_and_brand();
    scenario.create_topics_and_runs();
    scenario.create_broadcasts();
    scenario.create_redrive();
    scenario.wait_for_old_digest();
    scenario.create_waiting_deliveries();
    scenario.create_pauses();
    (scenario.api, scenario.manifest)
}

impl Scenario {
    /// Submits a notification, waits until it is in `state`, and returns it.
    fn submit(&mut self, key: &str, state: &str, request: Value) -> Value {
        let api = self.api.with_idempotency_key(key);
        let api = api.with_header("traceparent", "00-11111111111111111111111111111111-2222222222222222-01");
        let response = api.call("POST /v1/notifications", request.clone());
        self.manifest[format!("notification {key}")] = json!({"id": response["id"], "request": request});
        self.wait_for_state(key, state)
    }

    fn wait_for_state(&self, key: &str, state: &str) -> Value {
        self.api.wait_for_value(&notification_path(&self.manifest, key), "/state", state)
    }
}

pub fn notification_path(manifest: &Value, key: &str) -> String {
    format!("/v1/notifications/{}", expect_str(&manifest[format!("notification {key}")]["id"]))
}

/// The idempotency key and the body of each submitted notification.
pub fn requests(manifest: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let entries = manifest.as_object().unwrap().iter();
    entries.filter_map(|(name, entry)| Some((name.strip_prefix("notification ")?, &entry["request"])))
}
