//! The contract tests that every store must pass, and the harness that other tests use to get a fresh store.
//!
//! They have their own crate. Beside the store traits, they would bring proptest and the test servers into the product,
//! or need a Cargo feature.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests fail by panicking and use the real clock")]

pub mod failing;
pub mod fixture;
pub mod harness;
pub mod live_records;
pub mod memory_history;
pub mod moved;
pub mod samples;
#[cfg(test)]
mod suites;
