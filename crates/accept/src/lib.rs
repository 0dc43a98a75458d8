//! The accept path. A request is first prepared (parsed, validated and planned, without I/O) and then accepted. It is
//! durable before the response is sent, and duplicates are recognized from the stored record itself.

pub mod address_slot;
pub mod batch;
pub mod brands;
mod candidate;
pub mod channel_names;
pub mod channels;
pub mod content_check;
mod destinations;
pub mod digest_items;
pub mod inline;
pub mod links;
pub mod loader;
pub mod plan;
mod push;
pub mod push_schema;
mod push_types;
pub mod recent_renders;
pub mod references;
pub mod refusal;
pub mod regions;
mod render_cache;
pub mod replacement;
pub mod request;
pub mod response;
pub mod rollout;
pub mod send_at;
pub mod send_window;
mod service;
pub mod stored_recipients;
pub mod submission;
pub mod templates;
pub mod unreadable;

pub use candidate::Candidate;
pub use service::prepare::{DerivedIntent, RowIntent, StepIntent};
pub use service::{Intake, IntakeService};
