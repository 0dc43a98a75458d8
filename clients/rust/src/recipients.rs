//! Changes and lists stored recipients.

use reqwest::Method;
use serde_json::Value;

use crate::{Client, Error, Items, Request};

impl Client {
    /// Merges `changes` into a recipient's profile, creating it if needed, and returns it. `null` removes a field.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn patch_recipient(&self, id: &str, changes: &Value) -> Result<Value, Error> {
        self.call(&Request::new(Method::PATCH, &["recipients", id]).repeatable().json(changes)).await?.json()
    }

    /// Lists the stored recipients, with masked addresses.
    pub fn recipients(&self) -> Items<Value> {
        self.list(Request::new(Method::GET, &["recipients"]))
    }
}
