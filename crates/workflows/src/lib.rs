//! Topics and workflows. A trigger starts one run of a workflow for each recipient, and a run's steps send ordinary
//! notifications through the service crate's accept path. [`belfry_domain::workflow`] decides what a run does next.

mod batches;
pub mod definitions;
mod due_queues;
mod expected_results;
pub mod fetches;
mod lists;
mod pacing;
mod ports;
mod privacy;
pub mod recovery;
pub mod runs;
pub mod scenario;
mod service;
mod step_data;
pub mod topics;
pub mod triggers;
mod turns;
pub mod waits;
mod warnings;
mod wiring;
pub mod worker;

pub use fetches::Fetches;
pub use lists::{Cursor, MAX_PAGE_SIZE, Page};
pub use privacy::{ExportPosition, ExportedRun, ExportedStepData, ExportedTrigger, Exports, WorkflowExport};
pub use service::{WORK_LEASE, WorkflowDeps, WorkflowService};
pub use warnings::{provider_warnings, step_warnings, template_warnings, unsubscribe_warnings};
