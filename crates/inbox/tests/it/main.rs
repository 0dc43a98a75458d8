//! Inboxes on an in-memory store, with a frozen clock and injected faults.

#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

mod harness;
mod large;
mod model;
mod recovery;
