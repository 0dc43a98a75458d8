//! Endpoints for workflows.

pub mod definition_view;
pub(crate) mod definitions;
pub mod drafts;
pub(crate) mod events;
mod missing_templates;
pub(crate) mod play;
pub mod publishing;
pub mod request;
pub mod run_view;
pub mod runs;
pub(crate) mod test_trigger;
pub mod trigger_view;
pub(crate) mod triggers;
pub(crate) mod validation;

pub use belfry_directory::recipients::guests::TEST_RECIPIENT_PREFIX;
pub use definitions::RUNS_REMAINING;
pub use test_trigger::test_recipient_id;
