//! Runs: executions of a workflow, each for one recipient.

mod dead_letters;
pub(crate) mod decisions;
mod encoding;
pub(crate) mod erasure;
pub(crate) mod events;
mod lost_sends;
mod misses;
mod preparation;
pub(crate) mod progress;
mod reach;
mod reach_check;
mod recipient_deletion;
pub(crate) mod record;
mod refusals;
pub(crate) mod runner;
mod selection;
pub(crate) mod sends;
mod throttle_release;
pub(crate) mod throttles;
mod unsent;
pub(crate) mod views;

pub use dead_letters::FailedRunOutcome;
pub use encoding::trigger_counter_shares;
pub use erasure::Erasure;
pub use reach::{Unreached, UnreachedKind};
pub use record::Run;
pub use selection::{RemainingRuns, RunFilter, RunPosition, RunSelection};
pub use views::{RunView, Runs, StepCounts};
