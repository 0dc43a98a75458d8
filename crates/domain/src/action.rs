//! Operator actions on a delivery, stored with their idempotency key. Repeating a request under the same key is a
//! duplicate; a different request under that key is rejected.

use serde::{Deserialize, Serialize};

use crate::key::Key;
use crate::timeline::Resolution;

/// The action an operator requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "verb", rename_all = "snake_case")]
pub enum ActionRequest {
    /// Retries the same send. `after_send` is the expected current send number; the action is rejected if it differs.
    Redrive { after_send: u32 },
    /// Starts a new send. `after_send` is checked as for `Redrive`.
    SendAgain { after_send: u32 },
    /// Sets the final state of an unknown or parked delivery. `reason` is empty if none was given.
    Resolve {
        #[serde(rename = "to")]
        resolution: Resolution,
        #[serde(rename = "why")]
        reason: String,
    },
}

/// An action and the idempotency key that identifies its duplicates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action {
    pub key: Key,
    #[serde(flatten)]
    pub request: ActionRequest,
}

impl ActionRequest {
    /// Returns the action's name in the API.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Redrive { .. } => "redrive",
            Self::SendAgain { .. } => "send-again",
            Self::Resolve { .. } => "resolve",
        }
    }

    /// Returns JSON pointers to the request fields that differ from `other`: none if the requests are equal, and the
    /// empty pointer (the whole request) if they are different kinds of action.
    #[must_use]
    pub fn differing_fields(&self, other: &Self) -> &'static [&'static str] {
        const AFTER_SEND: &[&str] = &["/after_send"];
        match (self, other) {
            (Self::Redrive { after_send: left }, Self::Redrive { after_send: right })
            | (Self::SendAgain { after_send: left }, Self::SendAgain { after_send: right }) => {
                if left == right {
                    &[]
                } else {
                    AFTER_SEND
                }
            }
            (
                Self::Resolve { resolution: left, reason: left_reason },
                Self::Resolve { resolution: right, reason: right_reason },
            ) => match (left == right, left_reason == right_reason) {
                (true, true) => &[],
                (true, false) => &["/why"],
                (false, true) => &["/to"],
                (false, false) => &["/to", "/why"],
            },
            _ => &[""],
        }
    }
}
