//! What the server answers. `/v1` only grows, so members and states that are new do not fail here.

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Map, Value};

/// It is durable.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Accepted {
    pub id: String,
    /// As in the first answer; [`Client::read`](crate::Client::read) says how it stands now.
    pub state: State,
    /// Until then a repeat is recognised.
    pub remembered_until: Timestamp,
    /// The server knew it already, perhaps from an earlier attempt of this very call.
    #[serde(skip)]
    pub replayed: bool,
    /// The address of the region that has it, for [`Client::at`](crate::Client::at).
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
    /// How many were recognised.
    pub repeats: u32,
    pub deliveries: Vec<Delivery>,
    /// The other members, as the OpenAPI document has them.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Delivery {
    pub id: String,
    pub channel: String,
    pub state: State,
    /// For people.
    pub reason: String,
    pub send: u32,
    pub attempts: u32,
    pub ended: bool,
    pub may_have_arrived: bool,
    /// The other members, as the OpenAPI document has them.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// Ids of deliveries.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Cancellation {
    /// Nothing of them will go out.
    pub cancelled: Vec<String>,
    /// A call may be under way; no further one follows.
    pub in_flight: Vec<String>,
    /// They were over.
    pub ended: Vec<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum State {
    Scheduled,
    Queued,
    Deferred,
    Sending,
    /// The provider has it; not the same as delivered.
    Accepted,
    Delivered,
    Bounced,
    Failed,
    Expired,
    Suppressed,
    Cancelled,
    Superseded,
    /// It may have arrived, and is not sent again.
    Unknown,
    Parked,
    /// One that a newer server has.
    #[serde(other)]
    Other,
}
