//! Workflows: a list of steps that runs once for each recipient of a trigger.
//!
//! A [`Definition`] is what the user wrote, and a [`Workflow`] is a validated definition. [`next_action`] says what a
//! run does next, the caller does it, and [`RunState::apply`] records the result. Derived ids make every action
//! idempotent, so it is safe to repeat after a crash before its result was recorded.

mod advance;
mod batch;
mod branch;
mod definition;
mod encoding;
mod evaluator;
mod explain;
mod fetch;
mod ids;
mod reminders;
mod run;
mod step_data;
mod steps;
mod timetable;
mod timing;
mod trigger_check;
mod url;
mod validation;
mod wait;

pub use advance::{
    ActionResult, FetchCall, JoinBatch, LateJoin, NextAction, ReserveThrottle, RunFacts, SendNotification, next_action,
    plan_throttle_reservation,
};
pub use batch::{ItemDecision, decide_item, order_by_version};
pub use branch::{Arm, ArmPath, FlatStep};
pub use definition::{
    ArmDefinition, BatchDefinition, Definition, DelayDefinition, DelayFields, FetchDefinition, SendDefinition,
    StepDefinition, ThrottleDefinition, WaitDefinition, WindowsDefinition,
};
pub use evaluator::{EvaluationError, Evaluator, StepFacts};
pub use explain::{StepExplanation, explain_run};
pub use fetch::{FailedAttempts, FetchError, FetchFailure, FetchStep};
pub use ids::recipient_partition;
pub use run::{Cause, Parent, RunEnd, RunError, RunState, RunStatus, SendFact, SendProgress, StepOutcome, StepRecord};
pub use step_data::{ReceivedEvent, StepData};
pub use steps::{BatchStep, SendStep, Step, StepKind, ThrottleStep, Workflow};
pub use timing::{Delay, MAX_TIME_AHEAD, Window, Windows};
pub use trigger_check::{DataError, PossibleSend, check_trigger};
pub use url::UrlTemplate;
pub use validation::{
    DefinitionError, MAX_BATCH_ITEMS, MAX_EXPRESSION_LENGTH, MAX_KEY_LENGTH, MAX_STEPS, check_workflow_name,
};
pub use wait::{EVENT_RETRY_PERIOD, WaitStep, WaitTarget, Waiter, parse_event_name};

pub use crate::key::{BatchId, RunId, TriggerId};

/// Follows the name of a workflow in its test triggers.
/// The separate name keeps a test's batches, throttles and cancel keys apart from the live ones.
pub const TEST_SUFFIX: &str = "@test";
