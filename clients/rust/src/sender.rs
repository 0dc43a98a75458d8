//! Sends that survive a crash of the caller. The key and body are stored durably before the request is sent, and
//! removed only after the server's final response. A crash between any two steps causes a duplicate request, which the
//! server recognises.

use std::io;

use async_trait::async_trait;
use jiff::Timestamp;

use crate::request::check_key;
use crate::{Accepted, Client, Error, Intent, Problem, system};

/// Storage for pending sends: [`FileStore`](crate::FileStore), or your own table. Bodies contain addresses and content.
#[async_trait]
pub trait SendStore: Send + Sync {
    /// Stores `body` unless `key` already has one, and returns the body now stored. That body must be durable on
    /// return, and concurrent callers must get the same one.
    async fn keep(&self, key: &str, body: &str) -> io::Result<String>;
    /// Returns the request body stored under `key`.
    async fn body(&self, key: &str) -> io::Result<Option<String>>;
    /// Removes an entry. A missing key is not an error. The removal need not be durable.
    async fn forget(&self, key: &str) -> io::Result<()>;
    /// Lists the keys, oldest first. An unreadable entry appears as an error in its position and does not block the
    /// others.
    async fn keys(&self) -> io::Result<Vec<io::Result<String>>>;
}

/// The result of a stored send: its idempotency key and its outcome (`fate`).
#[derive(Debug)]
#[must_use]
pub struct Sent {
    pub key: String,
    pub fate: Fate,
}

/// The outcome of a stored send.
#[derive(Debug)]
pub enum Fate {
    Accepted(Accepted),
    /// The request is invalid, or too old to be deduplicated. It has been removed from the store.
    Refused(Problem),
    /// The send is still stored, and [`Sender::resume`] will retry it. Do not send it again under another key.
    Pending(Error),
}

/// Stores each intent before sending it, so that the send can be resumed after a crash.
#[derive(Debug)]
pub struct Sender<S> {
    client: Client,
    store: S,
}

impl<S: SendStore> Sender<S> {
    pub const fn new(client: Client, store: S) -> Self {
        Self { client, store }
    }

    /// Sends an intent that has no natural key, under a random one. Adds `intent_at` unless the intent already has that
    /// or `unique`, so that a resume after the deduplication window is rejected instead of sent twice.
    ///
    /// # Errors
    /// The intent could not be stored and was not sent; or [`Error::MaybeKept`].
    pub async fn send(&self, intent: &Intent) -> Result<Sent, Error> {
        let key = system::to_hex(&system::random_bytes::<16>()?);
        let mut timestamped_intent = intent.clone();
        // Add no timestamp to an intent with `unique`: two such sends are duplicates only if their bodies are
        // identical.
        if !timestamped_intent.0.contains_key("unique")
            && let Ok(now) = Timestamp::try_from(system::now())
        {
            timestamped_intent.0.entry("intent_at").or_insert_with(|| format!("{now:.3}").into());
        }
        match self.send_as(&key, &timestamped_intent).await {
            // The store may fail after saving the entry, and the caller's retry would use a different key, so remove
            // the entry.
            Err(Error::Store(source)) if self.store.forget(&key).await.is_err() => {
                Err(Error::MaybeKept { key, source })
            }
            result => result,
        }
    }

    /// Sends an intent under your own key. The intent is not modified, because a later retry must be identical.
    ///
    /// # Errors
    /// The intent could not be stored, or a different intent is pending under that key. Nothing was sent.
    pub async fn send_as(&self, key: &str, intent: &Intent) -> Result<Sent, Error> {
        check_key(key)?;
        let stored_body = self.store.keep(key, &intent.to_json()).await?;
        if serde_json::from_str::<Intent>(&stored_body).ok() != serde_json::from_str(&intent.to_json()).ok() {
            return Err(Error::Usage("another intent is pending under this key".to_owned()));
        }
        Ok(self.deliver(key.to_owned(), stored_body).await)
    }

    /// Sends all pending entries, one at a time. Call it at startup and periodically. It may run concurrently with
    /// sends and in several processes, and the future may be dropped at any point.
    ///
    /// # Errors
    /// The store cannot be listed. An error inside the list means that one entry is unreadable; that entry is left in
    /// place.
    pub async fn resume(&self) -> Result<Vec<Result<Sent, Error>>, Error> {
        let mut results = Vec::new();
        for key in self.store.keys().await? {
            results.extend(self.resume_one(key).await.transpose());
        }
        Ok(results)
    }

    /// Returns `None` if another caller has completed the send in the meantime.
    async fn resume_one(&self, key: io::Result<String>) -> Result<Option<Sent>, Error> {
        let key = key?;
        let Some(body) = self.store.body(&key).await? else { return Ok(None) };
        Ok(Some(self.deliver(key, body).await))
    }

    /// Sends a stored body, and removes the entry if the server's response is final.
    async fn deliver(&self, key: String, body: String) -> Sent {
        let fate = match self.client.send_raw(&key, body).await {
            Ok(accepted) => Fate::Accepted(accepted),
            Err(Error::Refused(problem)) if is_permanent_rejection(&problem) => Fate::Refused(*problem),
            Err(error) => return Sent { key, fate: Fate::Pending(error) },
        };
        // If the removal fails, the send is retried later and the server deduplicates it.
        self.store.forget(&key).await.ok();
        Sent { key, fate }
    }
}

/// Whether Belfry itself rejected the request permanently. 401, 403 and proxy errors are not final: the same request
/// can succeed with another API key or a fixed proxy.
fn is_permanent_rejection(problem: &Problem) -> bool {
    matches!(problem.code.as_str(), "invalid" | "invalid_json" | "body_too_large" | "key_reused" | "too_old_to_know")
}
