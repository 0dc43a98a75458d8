//! Inboxes on an in-memory store, with a frozen clock and injected faults.

#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

mod announcements;
mod collapse;
mod document;
mod format;
mod harness;
mod large;
mod lifetimes;
mod model;
mod recovery;
mod sequences;
