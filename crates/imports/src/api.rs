//! The API calls of an import. The CLI makes them over HTTP, and the dashboard within its own process.

use std::fmt::Display;

use http::StatusCode;
use serde_json::Value;

pub enum Call<'a> {
    /// Stores a chunk of the [`Target`](crate::Target)'s items.
    StoreItems(Value),
    ReadRecipient(&'a str),
    Suppress(Value),
    UpdatePreferences {
        recipient: &'a str,
        changes: Value,
    },
}

pub struct CallFailure<E> {
    pub error: E,
    /// `None` if there was no response.
    pub status: Option<StatusCode>,
    /// The API's problem document, or null.
    pub problem: Value,
}

pub trait ImportApi {
    type Error: Display;

    /// Returns the body of a successful response.
    fn call(&self, call: Call<'_>) -> impl Future<Output = Result<Value, CallFailure<Self::Error>>> + Send;
}
