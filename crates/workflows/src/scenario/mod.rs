//! Plays a workflow in virtual time, without a store or a provider. It uses the same decisions as a server, but applies
//! no opt-outs, suppressions, quiet hours or caps: every accepted message counts as sent at once.

mod format;
mod player;
mod report;

pub use format::{MAX_SCENARIO_BYTES, Scenario};
pub use player::{PlayError, play, play_sandboxed};
pub use report::{PlayedMessage, PlayedRun, Report};
