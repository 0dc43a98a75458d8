//! For your own tests: what would have been sent. Use a key of the environment `test`, whose messages all go there.

use std::time::Duration;

use reqwest::Method;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;

use crate::{Client, Error, Request};

/// The longest that the server holds an answer back, in seconds.
const LONGEST_WAIT: u64 = 30;

/// What went to one address: the newest 100, which is what the server shows.
#[derive(Debug)]
pub struct Mailbox {
    client: Client,
    to: String,
    seen: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct OutboxMessage {
    pub seq: u64,
    pub notification: String,
    pub delivery: String,
    /// Copies of one send have the same.
    pub send_key: String,
    pub channel: String,
    pub to: String,
    /// By its `kind`: of a mail `subject`, `text`, `html`, `headers` and so on.
    pub message: Value,
}

#[derive(Deserialize)]
struct Page {
    messages: Vec<OutboxMessage>,
}

impl Client {
    /// The outbox's messages to one address.
    #[must_use]
    pub fn mailbox(&self, to: &str) -> Mailbox {
        Mailbox { client: self.clone(), to: to.to_owned(), seen: 0 }
    }
}

impl Mailbox {
    /// The next that this has not returned yet, as soon as it is there.
    ///
    /// # Errors
    /// [`Error::NotInTime`] after `within`, rounded up to seconds.
    pub async fn next(&mut self, within: Duration) -> Result<OutboxMessage, Error> {
        let began = Instant::now();
        loop {
            let left = within.saturating_sub(began.elapsed());
            let wait = left.as_secs().saturating_add(u64::from(left.subsec_nanos() > 0)).min(LONGEST_WAIT);
            if let Some(message) = self.page(self.seen, wait).await?.into_iter().next() {
                self.seen = message.seq;
                return Ok(message);
            }
            if began.elapsed() >= within {
                return Err(Error::NotInTime { what: "a message in the outbox", within });
            }
        }
    }

    /// All that are there now, the oldest first.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn all(&self) -> Result<Vec<OutboxMessage>, Error> {
        self.page(0, 0).await
    }

    /// Leaves what went to other addresses, so that tests can run side by side.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn clear(&self) -> Result<(), Error> {
        self.client.call(&Request::new(Method::DELETE, &["outbox"]).query("to", &self.to)).await.map(drop)
    }

    async fn page(&self, after: u64, wait: u64) -> Result<Vec<OutboxMessage>, Error> {
        let request = Request::new(Method::GET, &["outbox"]).query("to", &self.to).query("after", after);
        let mut request = request.query("wait", wait);
        request.held = Duration::from_secs(wait);
        let mut messages = self.client.call(&request).await?.json::<Page>()?.messages;
        messages.sort_by_key(|message| message.seq);
        Ok(messages)
    }
}
