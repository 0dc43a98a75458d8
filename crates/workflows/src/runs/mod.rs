//! Runs: executions of a workflow, each for one recipient.

mod dead_letters;
mod decisions;
mod encoding;
mod erasure;
pub(crate) mod events;
mod lost_sends;
mod preparation;
mod progress;
pub(crate) mod record;
mod runner;
pub(crate) mod sends;
mod throttles;
mod views;

pub use dead_letters::FailedRunOutcome;
pub use encoding::trigger_counter_shares;
pub use views::{RunView, StepCounts};
