//! Withdrawal of inbox messages.

use reqwest::Method;
use serde::Deserialize;
use serde_json::json;

use crate::{Client, Error, Request};

/// The request whose messages are withdrawn.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum WithdrawalTarget<'a> {
    Notification(&'a str),
    Trigger(&'a str),
    /// The key of a trigger, or of a notification without `unique`.
    IdempotencyKey(&'a str),
    CancelKey {
        workflow: &'a str,
        cancel_key: &'a str,
    },
    /// The cancel key's triggers with the same or a lower `sequence`, even those that arrive later. Those with a higher
    /// one are spared.
    CancelKeyThrough {
        workflow: &'a str,
        cancel_key: &'a str,
        sequence: i64,
    },
}

#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Withdrawal {
    /// `false` if messages remain, which Belfry removes in the background.
    pub done: bool,
    /// Notifications with a delivery that was stopped.
    #[serde(default)]
    pub messages_cancelled: u64,
    /// Notifications that are being sent at this moment. No further attempt follows.
    #[serde(default)]
    pub messages_in_flight: u64,
    /// Notifications that may already have arrived on some channel.
    #[serde(default)]
    pub messages_already_sent: u64,
}

impl Client {
    /// Removes a request's messages from every inbox, and cancels its runs and unsent messages.
    ///
    /// # Errors
    /// After any error it is safe to repeat the call.
    pub async fn withdraw(&self, target: WithdrawalTarget<'_>) -> Result<Withdrawal, Error> {
        let body = match target {
            WithdrawalTarget::Notification(id) => json!({ "notification": id }),
            WithdrawalTarget::Trigger(id) => json!({ "trigger": id }),
            WithdrawalTarget::IdempotencyKey(key) => json!({ "idempotency_key": key }),
            WithdrawalTarget::CancelKey { workflow, cancel_key } => {
                json!({ "workflow": workflow, "cancel_key": cancel_key })
            }
            WithdrawalTarget::CancelKeyThrough { workflow, cancel_key, sequence } => {
                json!({ "workflow": workflow, "cancel_key": cancel_key, "sequence": sequence })
            }
        };
        self.call(&Request::new(Method::POST, &["withdrawals"]).repeatable().json(&body)).await?.json()
    }
}
