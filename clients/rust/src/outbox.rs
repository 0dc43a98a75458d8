//! Reads the messages that would have been sent, for your own tests. Use an API key of the `test` environment, whose
//! messages all go to the outbox.

use std::time::Duration;

use reqwest::Method;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;

use crate::{Client, Error, Request};

/// The server's maximum long-poll duration, in seconds.
const MAX_WAIT_SECS: u64 = 30;

/// The outbox messages sent to one address.
#[derive(Debug)]
pub struct Mailbox {
    client: Client,
    to: String,
    last_seq: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct OutboxMessage {
    /// Sequence number, which increases with each message in the outbox.
    pub seq: u64,
    pub notification: String,
    pub delivery: String,
    /// Identical for all copies of one send.
    pub send_key: String,
    pub channel: String,
    pub to: String,
    /// The content, which depends on its `kind`. An email has `subject`, `text`, `html`, `headers` and so on.
    pub message: Value,
}

#[derive(Deserialize)]
struct OutboxResponse {
    messages: Vec<OutboxMessage>,
    next_cursor: Option<String>,
}

impl Client {
    /// Empties the tenant's `test` environment, so that the same idempotency keys send again.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn reset_test_environment(&self) -> Result<(), Error> {
        self.call(&Request::new(Method::POST, &["test", "reset"]).repeatable()).await.map(drop)
    }

    /// The outbox's messages to one address.
    #[must_use]
    pub fn mailbox(&self, to: &str) -> Mailbox {
        Mailbox { client: self.clone(), to: to.to_owned(), last_seq: 0 }
    }
}

impl Mailbox {
    /// Waits for the next message that this mailbox has not yet returned.
    ///
    /// # Errors
    /// [`Error::NotInTime`] once the timeout `within`, rounded up to whole seconds, has passed.
    pub async fn next(&mut self, within: Duration) -> Result<OutboxMessage, Error> {
        let started_at = Instant::now();
        loop {
            let remaining = within.saturating_sub(started_at.elapsed());
            let wait_secs =
                remaining.as_secs().saturating_add(u64::from(remaining.subsec_nanos() > 0)).min(MAX_WAIT_SECS);
            if let Some(message) = self.fetch_after(self.last_seq, wait_secs).await?.into_iter().next() {
                self.last_seq = message.seq;
                return Ok(message);
            }
            if started_at.elapsed() >= within {
                return Err(Error::NotInTime { what: "a message in the outbox", within });
            }
        }
    }

    /// Returns all current messages, oldest first.
    ///
    /// # Errors
    /// Same as [`Client::call`].
    pub async fn all(&self) -> Result<Vec<OutboxMessage>, Error> {
        self.fetch_after(0, 0).await
    }

    /// Deletes the messages to this address only, so that tests can run in parallel.
    ///
    /// # Errors
    /// Same as [`Client::call`].
    pub async fn clear(&self) -> Result<(), Error> {
        self.client.call(&Request::new(Method::DELETE, &["outbox"]).query("to", &self.to)).await.map(drop)
    }

    async fn fetch_after(&self, after_seq: u64, wait_secs: u64) -> Result<Vec<OutboxMessage>, Error> {
        let request = Request::new(Method::GET, &["outbox"]).query("to", &self.to).query("after", after_seq);
        let mut first_request = request.clone().query("wait", wait_secs);
        first_request.long_poll = Duration::from_secs(wait_secs);
        let OutboxResponse { mut messages, mut next_cursor } = self.client.call(&first_request).await?.json()?;
        while let Some(cursor) = next_cursor {
            let page: OutboxResponse = self.client.call(&request.clone().with_cursor(&cursor)).await?.json()?;
            messages.extend(page.messages);
            next_cursor = page.next_cursor;
        }
        messages.sort_by_key(|message| message.seq);
        Ok(messages)
    }
}
