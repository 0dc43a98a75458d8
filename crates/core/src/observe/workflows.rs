//! Telemetry events of workflow triggers and runs.

use belfry_domain::NotificationId;
use belfry_domain::workflow::{RunId, TriggerId};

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
    /// Background work on a large trigger was throttled to a smaller batch, so that urgent messages take priority.
    StepThrottled,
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
