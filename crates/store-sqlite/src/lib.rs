//! The embedded store: SQLite, no server, one node.
//!
//! `database` and the modules that extend it (`accept`, `claim`, `write`, `read` and so on) are synchronous and take
//! the current time as an argument. Two executors run them: `threaded` on a file, with group commit, and `inline` in
//! memory. `store` implements the store traits over either executor.

mod accept;
mod attachments;
pub mod backup;
mod broadcasts;
mod caps;
mod change_log;
mod claim;
mod copy;
mod database;
mod digests;
mod documents;
mod due;
mod errors;
mod executor;
mod file;
mod history;
mod hold;
mod inline;
mod journal;
mod keys;
mod markers;
mod outbox;
mod pauses;
mod preferences;
mod probe;
mod purge;
mod raw;
mod read;
mod reader;
mod recipients;
mod records;
mod rows;
mod schedules;
mod schema;
mod search;
mod sql;
mod store;
mod support;
mod suppressions;
mod syncer;
mod tables;
#[cfg(test)]
mod tests;
mod threaded;
mod topics;
#[cfg(test)]
mod upgrade_tests;
mod write;
mod writer;

pub use markers::read_markers;
pub use schema::OpenError;
pub use store::SqliteStore;
