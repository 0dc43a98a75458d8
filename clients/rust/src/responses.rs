//! Response types. `/v1` only ever adds fields and states, so unknown ones do not cause errors.

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Map, Value};

/// A notification that the server has accepted and stored durably.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Accepted {
    pub id: String,
    /// The state in the original response; [`Client::read`](crate::Client::read) returns the current state.
    pub state: State,
    /// Duplicate requests are recognised until this time.
    pub remembered_until: Timestamp,
    /// Whether the server already had this notification, possibly from an earlier attempt of the same call.
    #[serde(skip)]
    pub replayed: bool,
    /// URL of the region that holds the notification, for [`Client::at`](crate::Client::at).
    #[serde(skip)]
    pub home: String,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Notification {
    pub id: String,
    pub class: String,
    pub state: State,
    pub created_at: Timestamp,
    pub remembered_until: Timestamp,
    /// Number of duplicate requests that were recognised.
    pub repeats: u32,
    pub deliveries: Vec<Delivery>,
    /// The remaining fields, as described in the OpenAPI document.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Delivery {
    pub id: String,
    pub channel: String,
    pub state: State,
    /// Human-readable reason for the state.
    pub reason: String,
    /// The number of the current send, from 1. A retry keeps the number; `send-again` increments it.
    pub send: u32,
    pub attempts: u32,
    pub ended: bool,
    pub may_have_arrived: bool,
    /// The remaining fields, as described in the OpenAPI document.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The result of a cancellation: delivery ids, grouped by outcome.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Cancellation {
    /// Cancelled: nothing will be sent for these deliveries.
    pub cancelled: Vec<String>,
    /// A provider call may be in progress; no further call will follow.
    pub in_flight: Vec<String>,
    /// These deliveries were already in a terminal state.
    pub ended: Vec<String>,
    /// The dead letters among `ended`. No redrive will send them.
    pub dead_letters: Vec<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum State {
    Scheduled,
    Queued,
    Deferred,
    Sending,
    /// The provider accepted the message; this does not mean that it was delivered.
    Accepted,
    Delivered,
    Bounced,
    Failed,
    Expired,
    Suppressed,
    Cancelled,
    Superseded,
    /// The message may have arrived, and is not sent again.
    Unknown,
    Parked,
    /// A state that only a newer server knows.
    #[serde(other)]
    Other,
}
