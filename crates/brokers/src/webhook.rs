//! Webhook sink: one POST per event, signed according to Standard Webhooks. The operator configures the URL, so it may
//! be an internal address.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::webhook_signing::SigningKey;
use belfry_core::network::{describe_request_error, http_client_builder};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::events::{EventSink, OutboundEvent, TransportError};
use futures::{FutureExt, StreamExt};
use reqwest::{Client, Url};

use crate::config::config_transport_error;
use crate::config::{TransportConfig, TransportConfigError};
use crate::{SinkConnector, transport_error};

const MAX_CONCURRENT_REQUESTS: usize = 16;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A batch starts no more requests once this much time has passed, so that the batch finishes before another node takes
/// over publishing.
const REQUEST_START_WINDOW: Duration = Duration::from_secs(2);

pub(super) fn parse_signing_keys(config: &TransportConfig) -> Result<Vec<SigningKey>, TransportConfigError> {
    let url = Url::parse(&config.url).map_err(|_| ("url", "must be a URL"))?;
    // The AWS console shows a queue's URL as https://…, which would be mistaken for a webhook URL.
    let is_sqs_queue = url.host_str().is_some_and(|host| host.starts_with("sqs.") && host.ends_with(".amazonaws.com"));
    let missing_key_message = if is_sqs_queue {
        "for SQS, must be sqs://sqs.REGION.amazonaws.com/ACCOUNT_ID; the queue's name goes in the source's `from`"
    } else {
        "requires a credentials_file that contains the signing key (whsec_…)"
    };
    let key_file_text = config.credentials().ok_or(("url", missing_key_message))?;
    let parse_key = |line: &str| line.parse::<SigningKey>().map_err(|requirement| ("credentials_file", requirement));
    key_file_text.lines().map(parse_key).collect()
}

pub(super) struct WebhookSink {
    client: Client,
    url: Url,
    keys: Vec<SigningKey>,
    clock: Arc<dyn Clock>,
}

impl WebhookSink {
    pub fn new(SinkConnector { transport, clock, .. }: &SinkConnector) -> Result<Self, TransportError> {
        let mut url = Url::parse(&transport.url).map_err(transport_error)?;
        // The HTTP client turns credentials in the URL into an `Authorization` header.
        let password = transport.password().map(|secret| {
            percent_encoding::utf8_percent_encode(secret, percent_encoding::NON_ALPHANUMERIC).to_string()
        });
        url.set_password(password.as_deref())
            .map_err(|()| TransportError("the URL does not support credentials".into()))?;
        let client = http_client_builder(transport.tls_config()?).timeout(REQUEST_TIMEOUT);
        Ok(Self {
            client: client.build().map_err(transport_error)?,
            url,
            keys: parse_signing_keys(transport).map_err(config_transport_error)?,
            clock: clock.clone(),
        })
    }

    async fn post(&self, OutboundEvent { id, headers, body, .. }: &OutboundEvent) -> Result<(), TransportError> {
        let timestamp = self.clock.now().0 / 1_000;
        let signed_content = format!("{id}.{timestamp}.{body}");
        let signatures: Vec<_> = self.keys.iter().map(|key| key.sign(signed_content.as_bytes())).collect();
        let request = headers
            .iter()
            .fold(self.client.post(self.url.clone()), |request, (name, value)| request.header(name, value));
        let request = request
            .header("webhook-id", id)
            .header("webhook-timestamp", timestamp)
            .header("webhook-signature", signatures.join(" "));
        let response = request.body(body.clone()).send().await;
        let status = response.map_err(|error| TransportError(describe_request_error(&error)))?.status();
        status.is_success().then_some(()).ok_or_else(|| TransportError(format!("the endpoint returned {status}")))
    }
}

#[async_trait]
impl EventSink for WebhookSink {
    async fn publish(
        &mut self,
        events: &[OutboundEvent],
        confirmed_indexes: &mut Vec<usize>,
    ) -> Result<(), TransportError> {
        let (sink, start_deadline, mut batch_result) = (&*self, self.clock.monotonic() + REQUEST_START_WINDOW, Ok(()));
        let event_indexes = (0..events.len()).take_while(|_| sink.clock.monotonic() < start_deadline);
        let mut requests = futures::stream::iter(event_indexes)
            .map(|index| sink.post(&events[index]).map(move |result| result.map(|()| index)))
            .buffer_unordered(MAX_CONCURRENT_REQUESTS)
            .boxed();
        while let Some(result) = requests.next().await {
            batch_result = batch_result.and(result.map(|index| confirmed_indexes.push(index)));
        }
        batch_result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_must_be_a_key() {
        let count_keys = |text: String| {
            let url = "https://example.com/events".into();
            let config = TransportConfig { url, credentials: Some(text.into()), ..TransportConfig::default() };
            parse_signing_keys(&config).map(|keys| keys.len()).map_err(|(field, _)| field)
        };
        let key = format!("whsec_{}\n", "A".repeat(32));
        assert_eq!(count_keys(key.repeat(6)), Ok(6));
        assert_eq!(count_keys(format!("{}a note\n{key}", key.repeat(4))), Err("credentials_file"));
        assert_eq!(count_keys(format!("{key}a note\n")), Err("credentials_file"));
    }
}
