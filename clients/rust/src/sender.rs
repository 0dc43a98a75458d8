//! Sends that outlive their caller: key and body are durable before the first byte leaves, and forgotten only after
//! the server's last word. A crash between any two of these steps leads to a repeat, which the server recognises.

use std::io;

use async_trait::async_trait;
use jiff::Timestamp;

use crate::client::check_key;
use crate::{Accepted, Client, Error, Intent, Problem, machine};

/// Where pending sends wait: [`FileStore`](crate::FileStore), or a table of your own. Bodies hold addresses and content.
#[async_trait]
pub trait SendStore: Send + Sync {
    /// Keeps `body` unless something is kept under `key` already, and answers with what is kept now. That has to be
    /// durable by then, and of two callers at once both get the same.
    async fn keep(&self, key: &str, body: &str) -> io::Result<String>;
    async fn body(&self, key: &str) -> io::Result<Option<String>>;
    /// What is not there is no error. Need not be durable.
    async fn forget(&self, key: &str) -> io::Result<()>;
    /// The oldest first. One that cannot be read is an error in its place, and holds up no other.
    async fn keys(&self) -> io::Result<Vec<io::Result<String>>>;
}

/// What became of a send that was kept.
#[derive(Debug)]
#[must_use]
pub struct Sent {
    pub key: String,
    pub fate: Fate,
}

#[derive(Debug)]
pub enum Fate {
    Accepted(Accepted),
    /// The request itself is wrong, or too old to be recognised. It is no longer kept.
    Refused(Problem),
    /// It is still kept, and [`Sender::resume`] will send it. Do not send it anew under another key.
    Pending(Error),
}

#[derive(Debug)]
pub struct Sender<S> {
    client: Client,
    store: S,
}

impl<S: SendStore> Sender<S> {
    pub const fn new(client: Client, store: S) -> Self {
        Self { client, store }
    }

    /// For an intent that has no name of its own: draws its one key. It is also given an `intent_at`, unless it has
    /// one or a `unique`, so that a resume after the server has forgotten the key is refused and not sent a second time.
    ///
    /// # Errors
    /// It could not be kept, and was not sent; or [`Error::MaybeKept`].
    pub async fn send(&self, intent: &Intent) -> Result<Sent, Error> {
        let key = machine::hex(&machine::random::<16>()?);
        let mut dated = intent.clone();
        // Two sends with one `unique` are each other's repeat only if their bodies are the same.
        if !dated.0.contains_key("unique")
            && let Ok(now) = Timestamp::try_from(machine::now())
        {
            dated.0.entry("intent_at").or_insert_with(|| format!("{now:.3}").into());
        }
        match self.send_as(&key, &dated).await {
            // A store may fail after it has kept it, and the caller's next try has another key.
            Err(Error::Store(source)) if self.store.forget(&key).await.is_err() => {
                Err(Error::MaybeKept { key, source })
            }
            sent => sent,
        }
    }

    /// Under a key of your own. Nothing is added to it, because a later repeat has to be the same.
    ///
    /// # Errors
    /// It could not be kept, or another intent is pending under that key; it was not sent.
    pub async fn send_as(&self, key: &str, intent: &Intent) -> Result<Sent, Error> {
        check_key(key)?;
        let kept = self.store.keep(key, &intent.json()).await?;
        if serde_json::from_str::<Intent>(&kept).ok() != serde_json::from_str(&intent.json()).ok() {
            return Err(Error::Usage("another intent is pending under this key".to_owned()));
        }
        Ok(self.deliver(key.to_owned(), kept).await)
    }

    /// Sends what is pending, one after the other. Call it at each start and now and then; it may run beside sends and
    /// in several processes, and may be dropped at any point.
    ///
    /// # Errors
    /// The store cannot be listed. Within the list: one entry cannot be read, and is left as it is.
    pub async fn resume(&self) -> Result<Vec<Result<Sent, Error>>, Error> {
        let mut all = Vec::new();
        for key in self.store.keys().await? {
            all.extend(self.resume_one(key).await.transpose());
        }
        Ok(all)
    }

    /// `None` where somebody else has finished it meanwhile.
    async fn resume_one(&self, key: io::Result<String>) -> Result<Option<Sent>, Error> {
        let key = key?;
        let Some(body) = self.store.body(&key).await? else { return Ok(None) };
        Ok(Some(self.deliver(key, body).await))
    }

    async fn deliver(&self, key: String, body: String) -> Sent {
        let fate = match self.client.send_text(&key, body).await {
            Ok(accepted) => Fate::Accepted(accepted),
            Err(Error::Refused(problem)) if is_final(&problem) => Fate::Refused(*problem),
            Err(error) => return Sent { key, fate: Fate::Pending(error) },
        };
        // What cannot be forgotten is repeated, and recognised.
        self.store.forget(&key).await.ok();
        Sent { key, fate }
    }
}

/// Belfry's own word about the request. Not 401 and 403, nor a proxy's word: another API key or a mended proxy makes the
/// same request good.
fn is_final(problem: &Problem) -> bool {
    matches!(problem.code.as_str(), "invalid" | "invalid_json" | "body_too_large" | "key_reused" | "too_old_to_know")
}
