//! Triggers, runs and batches on an in-memory SQLite store, in virtual time.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod attachments;
mod batches;
mod branches;
mod cancellation;
mod channels;
mod choices;
mod crashes;
mod definitions;
mod early_start;
mod erasure;
mod events;
mod exits;
mod facts;
mod fairness;
mod fan_out;
mod fetch_slots;
mod fetches;
mod harness;
mod labels;
mod late_workers;
mod lifetimes;
mod missed_events;
mod people;
mod play_equals_live;
mod rebatching;
mod recovery;
mod reencryption;
mod reminders;
mod replacement;
mod reported_failures;
mod required;
mod restored;
mod rollout;
mod run_encoding;
mod runs;
mod scenarios;
mod schedules;
mod sequences;
mod throttle_release;
mod topics;
mod triggers;
mod urgent_waits;
mod waits;
mod warnings;
