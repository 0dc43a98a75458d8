//! Parsing text that people write: column names, durations, files, ids and mistyped names.

mod accents;
mod bom;
pub mod column_name;
pub mod file;
pub mod origin;
pub mod recipient_id;
pub mod schedule_name;
pub mod suggestions;

pub use accents::without_accents;
pub use belfry_domain::duration;
pub use bom::{DecodeError, decode, starts_with_nul, strip_bom};
