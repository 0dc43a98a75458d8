//! Changes, blocks and lists stored recipients.

use reqwest::Method;
use serde_json::{Value, json};

use crate::{Client, Error, Items, Request};

impl Client {
    /// Merges `changes` into a recipient's profile, creating it if needed, and returns it. `null` removes a field.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn patch_recipient(&self, id: &str, changes: &Value) -> Result<Value, Error> {
        self.call(&Request::new(Method::PATCH, &["recipients", id]).repeatable().json(changes)).await?.json()
    }

    /// Like [`Self::patch_recipient`] for up to 1,000 objects with an `id`, and imports their `devices` and
    /// `preferences`. Returns the counts.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn patch_recipients(&self, recipients: &[Value]) -> Result<Value, Error> {
        let body = json!({ "recipients": recipients });
        self.call(&Request::new(Method::POST, &["recipients"]).repeatable().json(&body)).await?.json()
    }

    /// Stops every message to a recipient, including codes and waiting messages, and returns the block.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn block_recipient(&self, id: &str, reason: &str) -> Result<Value, Error> {
        let body = json!({ "reason": reason });
        self.call(&Request::new(Method::PUT, &["recipients", id, "block"]).repeatable().json(&body)).await?.json()
    }

    /// Allows messages to a blocked recipient again.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn unblock_recipient(&self, id: &str) -> Result<(), Error> {
        self.call(&Request::new(Method::DELETE, &["recipients", id, "block"]).repeatable()).await.map(drop)
    }

    /// Returns whether a recipient is `blocked`, and if so `since` when, `by` whom and for which `reason`.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn recipient_block(&self, id: &str) -> Result<Value, Error> {
        self.call(&Request::new(Method::GET, &["recipients", id, "block"])).await?.json()
    }

    /// Lists the stored recipients, with masked addresses.
    pub fn recipients(&self) -> Items<Value> {
        self.list(Request::new(Method::GET, &["recipients"]))
    }
}
