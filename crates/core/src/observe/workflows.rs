//! Telemetry events of workflow triggers and runs.

use std::time::Duration;

use belfry_domain::NotificationId;
use belfry_domain::workflow::{RunId, TriggerId};

use crate::work_queue::Tier;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkflowEvent {
    /// A trigger request was answered. `result` is `accepted`, `duplicate` or `key_reused`.
    Triggered {
        trigger: TriggerId,
        result: &'static str,
    },
    /// Every recipient of a trigger has a run, or the trigger was cancelled first.
    FanOutFinished {
        trigger: TriggerId,
        empty_topic_count: usize,
    },
    /// The time for which a tier's oldest due work has waited for a worker has changed.
    Lag {
        tier: Tier,
        lag: Duration,
    },
    /// The live store has lost a step's notification. `outcome` is `accepted_again`, `unknown` or `unrecoverable`.
    SendLost {
        run: RunId,
        notification: NotificationId,
        outcome: &'static str,
    },
    RunStarted,
    /// A run ended. `outcome` is the name of its final state; a `failed` run can be redriven.
    RunEnded {
        trigger: TriggerId,
        run: RunId,
        outcome: &'static str,
    },
}
