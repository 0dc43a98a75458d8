//! The ten scenarios in which the demo duplicates a request.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;
use belfry_cli::client::{ApiResponse, Client};
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::send::generate_idempotency_key;
use futures::future::try_join_all;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::IntentOutcome;
use super::intent::DemoIntent;

/// How long the demo waits for a message to be sent before giving up.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

pub struct DemoClient {
    pub client: Client,
    pub address: SocketAddr,
    pub api_key: String,
}

/// How many duplicate requests were sent, and how many of them the server answered by replaying the first response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DuplicateCounts {
    pub sent: usize,
    pub detected: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DuplicateScenario {
    SameRequest,
    FiveConcurrent,
    ReplyLost,
    InBatch,
    BatchRetried,
    QuotedKey,
    ReorderedJson,
    FreshKey,
    FreshKeysInBatch,
    AfterSending,
}

impl DuplicateScenario {
    pub const ALL: [Self; 10] = [
        Self::SameRequest,
        Self::FiveConcurrent,
        Self::ReplyLost,
        Self::InBatch,
        Self::BatchRetried,
        Self::QuotedKey,
        Self::ReorderedJson,
        Self::FreshKey,
        Self::FreshKeysInBatch,
        Self::AfterSending,
    ];

    /// The stable identifier, used in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::SameRequest => "the same request again",
            Self::FiveConcurrent => "five at the same time",
            Self::ReplyLost => "again after a lost reply",
            Self::InBatch => "in a batch",
            Self::BatchRetried => "the same batch retried",
            Self::QuotedKey => "with the key in quotes",
            Self::ReorderedJson => "with its JSON in another order",
            Self::FreshKey => "under a fresh key, same `unique`",
            Self::FreshKeysInBatch => "fresh keys in a batch, same `unique`",
            Self::AfterSending => "again after it went out",
        }
    }

    /// The text shown in the table.
    pub const fn label(self) -> &'static str {
        match self {
            Self::SameRequest => "the same request again",
            Self::FiveConcurrent => "five concurrent requests",
            Self::ReplyLost => "retry after a lost response",
            Self::InBatch => "in a batch",
            Self::BatchRetried => "the same batch retried",
            Self::QuotedKey => "quoted Idempotency-Key",
            Self::ReorderedJson => "JSON fields reordered",
            Self::FreshKey => "new key, same `unique`",
            Self::FreshKeysInBatch => "new keys in a batch, same `unique`",
            Self::AfterSending => "retry after the message was sent",
        }
    }

    /// Sends duplicates of `intent` through the API according to this scenario.
    pub async fn send_duplicates(
        self,
        demo_client: &DemoClient,
        intent: &DemoIntent,
    ) -> anyhow::Result<DuplicateCounts> {
        match self {
            Self::SameRequest => demo_client.send_duplicate(intent, &intent.idempotency_key, intent.body()).await,
            Self::FiveConcurrent => {
                let requests =
                    (0..5).map(|_| demo_client.send_duplicate(intent, &intent.idempotency_key, intent.body()));
                Ok(sum_counts(try_join_all(requests).await?))
            }
            Self::ReplyLost => {
                demo_client.send_and_drop_response(intent).await?;
                demo_client.send_duplicate(intent, &intent.idempotency_key, intent.body()).await
            }
            Self::InBatch => demo_client.send_duplicate_batch(intent, &[&intent.idempotency_key]).await,
            Self::BatchRetried => {
                let first_batch_counts = demo_client
                    .send_duplicate_batch(intent, &[&intent.idempotency_key, &intent.idempotency_key])
                    .await?;
                Ok(sum_counts([
                    first_batch_counts,
                    demo_client
                        .send_duplicate_batch(intent, &[&intent.idempotency_key, &intent.idempotency_key])
                        .await?,
                ]))
            }
            Self::QuotedKey => {
                demo_client.send_duplicate(intent, &format!("\"{}\"", intent.idempotency_key), intent.body()).await
            }
            Self::ReorderedJson => {
                demo_client.send_duplicate(intent, &intent.idempotency_key, intent.reordered_body()).await
            }
            Self::FreshKey => demo_client.send_duplicate(intent, &generate_idempotency_key(), intent.body()).await,
            Self::FreshKeysInBatch => {
                let keys = [generate_idempotency_key(), generate_idempotency_key(), generate_idempotency_key()];
                demo_client.send_duplicate_batch(intent, &keys.each_ref().map(String::as_str)).await
            }
            Self::AfterSending => {
                demo_client.wait_until_sending_finished(intent).await?;
                demo_client.send_duplicate(intent, &intent.idempotency_key, intent.body()).await
            }
        }
    }
}

fn sum_counts(counts: impl IntoIterator<Item = DuplicateCounts>) -> DuplicateCounts {
    counts.into_iter().fold(DuplicateCounts { sent: 0, detected: 0 }, |total, scenario_counts| DuplicateCounts {
        sent: total.sent + scenario_counts.sent,
        detected: total.detected + scenario_counts.detected,
    })
}

impl DemoClient {
    /// Sends the original request and returns the notification id.
    pub async fn send_original(&self, intent: &DemoIntent) -> Result<String, CommandError> {
        let response = self
            .client
            .post("/v1/notifications", Some(&intent.idempotency_key), intent.body())
            .await?
            .error_for_status()?;
        match (response.replayed, response.body["id"].as_str()) {
            (false, Some(id)) => Ok(id.to_owned()),
            _ => Err(CommandError::new(Exit::Failed, "the original request was not accepted as new")),
        }
    }

    async fn send_duplicate(&self, intent: &DemoIntent, key: &str, body: String) -> anyhow::Result<DuplicateCounts> {
        let response = self.client.post("/v1/notifications", Some(key), body).await?.error_for_status()?;
        let is_detected = response.replayed && response.body["id"] == *intent.notification_id;
        Ok(DuplicateCounts { sent: 1, detected: usize::from(is_detected) })
    }

    async fn send_duplicate_batch(&self, intent: &DemoIntent, keys: &[&str]) -> anyhow::Result<DuplicateCounts> {
        let response =
            self.client.post("/v1/notifications/batch", None, intent.batch_body(keys)).await?.error_for_status()?;
        let items = response.body["data"].as_array().context("the batch response has no `data` field")?;
        let replayed_items = items
            .iter()
            .filter(|item| item["replayed"] == true && item["notification"]["id"] == *intent.notification_id);
        Ok(DuplicateCounts { sent: keys.len(), detected: replayed_items.count() })
    }

    /// Sends the request and disconnects without reading the response, like a client that timed out. It disconnects
    /// only once the response has arrived, because the server may otherwise abandon the request without processing it.
    async fn send_and_drop_response(&self, intent: &DemoIntent) -> anyhow::Result<()> {
        let body = intent.body();
        let request_head = format!(
            "POST /v1/notifications HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {}\r\nIdempotency-Key: {}\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n",
            self.address,
            self.api_key,
            intent.idempotency_key,
            body.len()
        );
        let mut stream = TcpStream::connect(self.address).await?;
        stream.write_all(format!("{request_head}{body}").as_bytes()).await?;
        stream.flush().await?;
        let bytes_available = tokio::time::timeout(SEND_TIMEOUT, stream.peek(&mut [0]))
            .await
            .context("timed out waiting for the response that was to be dropped")??;
        anyhow::ensure!(bytes_available > 0, "the server closed the connection before responding");
        Ok(())
    }

    /// Waits until nothing more will be sent automatically for the intent: it is accepted or in a final state. A
    /// receipt may still arrive.
    async fn wait_until_sending_finished(&self, intent: &DemoIntent) -> anyhow::Result<ApiResponse> {
        let poll_state = async {
            let mut delay = Duration::from_millis(5);
            loop {
                let response = self
                    .client
                    .get(&format!("/v1/notifications/{}", intent.notification_id))
                    .await?
                    .error_for_status()?;
                let state = response.body["state"].as_str().unwrap_or_default();
                if !["scheduled", "queued", "deferred", "sending"].contains(&state) {
                    return Ok::<_, CommandError>(response);
                }
                tokio::time::sleep(delay).await;
                delay = (delay * 2).min(Duration::from_millis(200));
            }
        };
        let result = tokio::time::timeout(SEND_TIMEOUT, poll_state).await;
        Ok(result.with_context(|| format!("{} was not sent within {SEND_TIMEOUT:?}", intent.template))??)
    }

    /// Returns the intent's outcome. Each intent has its own address, so its messages are counted by outbox address.
    pub async fn fetch_outcome(&self, intent: &DemoIntent) -> anyhow::Result<IntentOutcome> {
        let notification_response = self.wait_until_sending_finished(intent).await?;
        let encoded_address = intent.address.replace('+', "%2B");
        let response = self.client.get(&format!("/v1/outbox?to={encoded_address}")).await?.error_for_status()?;
        let message_count =
            response.body["messages"].as_array().context("the outbox response has no `messages` field")?.len();
        Ok(IntentOutcome {
            message_count,
            duplicate_count: notification_response.body["repeats"].as_u64().unwrap_or_default(),
            state: notification_response.body["state"].as_str().unwrap_or("?").to_owned(),
        })
    }
}
