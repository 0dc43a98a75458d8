//! Black-box tests of the delivery policy: every state against every event, and the invariants that hold under any
//! order of events.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "tests fail by panicking and may read the environment"
)]

mod actions;
mod admission;
mod broadcast;
mod caps;
mod circuit;
mod deferral;
mod diagram;
mod endpoints;
mod escalation;
mod fixtures;
// Included by path, so that testing this crate does not build the servers and mocks of `belfry-test-support`.
#[path = "../../../test-support/src/golden.rs"]
mod golden;
mod login_codes;
mod message_ids;
mod precedence;
mod properties;
mod provider_tests;
mod quiet_hours;
mod reasons;
mod receipts;
mod redrive;
mod released_preferences;
mod replay;
mod reports;
mod restore_hold;
mod schedule;
mod token_change;
mod transition_table;
mod workflow;
