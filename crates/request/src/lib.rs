//! Parsing and validation shared by all features: JSON fields, addresses, timestamps and the caller.

pub mod address;
pub mod caller;
pub mod canonical;
pub mod closed_sets;
pub mod fields;
pub mod instant;
pub mod json;
pub mod key_limits;
pub mod object;
pub mod phone;
pub mod recipient;
pub mod rules;
pub mod schema;
pub mod warnings;
