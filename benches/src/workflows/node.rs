//! A server with an inbox and the benchmark's workflows, and helpers for topics and triggers.

use std::ops::Range;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::api_client::ApiClient;
use crate::installation::Installation;
use crate::metrics::{ENDED, PLANNED};
use crate::plan::BenchPlan;
use crate::sampling::{run_concurrently, wait_for_count};
use crate::stores::StoreKind;

pub(crate) const INBOX_CONFIG: &str = "[channels.inbox]\nproviders = [\"bell\"]\n[providers.bell]\nkind = \"inbox\"\n";
const SUBSCRIBERS_PER_REQUEST: usize = 1_000;

pub(super) const INBOX_WORKFLOW: &str = "inbox";
pub(super) const EMAIL_WORKFLOW: &str = "email";
/// Has one step for each channel.
pub(crate) const INBOX_AND_EMAIL_WORKFLOW: &str = "both";
/// Sends to the inbox after 30 days.
pub(super) const DELAYED_WORKFLOW: &str = "delayed";

pub(super) struct WorkflowNode {
    pub installation: Installation,
    pub client: ApiClient,
}

/// Returns a UUID-shaped recipient id. The length is realistic, because it affects the size of a stored run.
pub(crate) fn recipient_id(number: usize) -> String {
    format!("7c9e6679-7425-40de-944b-{number:012}")
}

/// The data of the built-in `comment` template.
pub(crate) fn comment_data() -> Value {
    json!({"author": "Bob", "title": "Budget", "text": "Looks good", "url": "https://app.example/docs/7"})
}

pub(super) fn inbox_notification() -> Value {
    json!({"class": "transactional", "channels": ["inbox"], "template": "comment", "data": comment_data()})
}

pub(crate) fn inbox_request(recipient: usize) -> Value {
    let mut request = inbox_notification();
    request["to"] = json!({"recipient": recipient_id(recipient)});
    request
}

pub(crate) async fn store_workflows(client: &mut ApiClient) -> Result<()> {
    let send_step = |channel| json!({"name": channel, "send": {"channels": [channel], "template": "comment"}});
    for (name, steps) in [
        (INBOX_WORKFLOW, json!([send_step("inbox")])),
        (EMAIL_WORKFLOW, json!([send_step("email")])),
        (INBOX_AND_EMAIL_WORKFLOW, json!([send_step("inbox"), send_step("email")])),
        (DELAYED_WORKFLOW, json!([{"name": "wait", "delay": "30d"}, send_step("inbox")])),
    ] {
        client.put(&format!("/v1/workflows/{name}"), &json!({"class": "transactional", "steps": steps})).await?;
    }
    Ok(())
}

impl WorkflowNode {
    /// Keys at the start of `config` belong to the inbox provider.
    pub(super) async fn start(plan: &BenchPlan, config: &str) -> Result<Self> {
        let installation =
            Installation::start(&plan.program, StoreKind::Redis, &format!("{INBOX_CONFIG}{config}"), &[]).await?;
        let mut client = installation.connect().await?;
        store_workflows(&mut client).await?;
        Ok(Self { installation, client })
    }

    /// Replaces the connection, which the server closes after a long idle time.
    pub(super) async fn reconnect(&mut self) -> Result<()> {
        self.client = self.installation.connect().await?;
        Ok(())
    }

    pub(super) async fn subscribe(&mut self, topic: &str, recipients: Range<usize>) -> Result<()> {
        subscribe(&mut self.client, topic, recipients).await
    }

    /// Triggers a workflow for a topic, with `key` as both idempotency key and cancel key. Returns the trigger's id.
    pub(super) async fn trigger(&mut self, workflow: &str, topic: &str, key: &str) -> Result<String> {
        let request = json!({"to": {"topics": [topic]}, "data": comment_data(), "cancel_key": key});
        self.post_trigger(&format!("/v1/workflows/{workflow}/trigger"), key, &request).await
    }

    pub(super) async fn post_trigger(&mut self, path: &str, key: &str, request: &Value) -> Result<String> {
        let response = self.client.post_with_key(path, key, request).await?;
        Ok(response["id"].as_str().context("the response has no trigger id")?.to_owned())
    }

    /// Waits until at least `count` of a trigger's runs are in `state`, and returns their number.
    pub(super) async fn wait_for_runs(&mut self, trigger_id: &str, state: &str, count: usize) -> Result<usize> {
        let path = format!("/v1/triggers/{trigger_id}");
        let count_runs = async || {
            let status = self.client.get(&path).await?;
            let is_healthy = status["runs"]["failed"].is_null() && status["runs_without_address"] == 0;
            ensure!(is_healthy, "some runs failed or had no address: {status}");
            Ok(usize::try_from(status["runs"][state].as_u64().unwrap_or(0))?)
        };
        wait_for_count(&format!("runs {state}"), count, count_runs).await
    }

    /// Waits until every delivery that was accepted so far has ended.
    pub(super) async fn wait_until_delivered(&self) -> Result<()> {
        self.installation.wait_for_counter(ENDED, self.installation.counter(PLANNED).await?).await
    }

    pub(super) async fn stop(self) -> Result<()> {
        self.installation.stop().await
    }
}

/// Stores an email address for each of `count` recipients.
pub(crate) async fn store_recipients(address: &str, count: usize) -> Result<()> {
    store_profiles(address, count, email_profile).await
}

pub(crate) async fn subscribe(client: &mut ApiClient, topic: &str, recipients: Range<usize>) -> Result<()> {
    for start in recipients.clone().step_by(SUBSCRIBERS_PER_REQUEST) {
        let ids: Vec<_> = (start..recipients.end.min(start + SUBSCRIBERS_PER_REQUEST)).map(recipient_id).collect();
        client.post(&format!("/v1/topics/{topic}/subscribers"), &json!({"add": ids})).await?;
    }
    Ok(())
}

pub(crate) fn email_profile(number: usize) -> Value {
    json!({"email": format!("customer{number}@example.com")})
}

pub(super) async fn store_profiles(address: &str, count: usize, profile: fn(usize) -> Value) -> Result<()> {
    const CONNECTIONS: usize = 16;
    let address = address.to_owned();
    let store_partition = move |first_number: usize| {
        let address = address.clone();
        async move {
            let mut client = ApiClient::connect(&address).await?;
            for number in (first_number..count).step_by(CONNECTIONS) {
                client.put(&format!("/v1/recipients/{}", recipient_id(number)), &profile(number)).await?;
            }
            Ok(())
        }
    };
    run_concurrently((0..CONNECTIONS).collect(), CONNECTIONS, store_partition).await
}
