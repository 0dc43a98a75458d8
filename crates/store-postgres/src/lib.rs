//! The history store, for finished notifications, and the record store, in Postgres 14 or later.
//!
//! Every call is one transaction and leaves no session state, so PgBouncer in transaction mode works. The tables are
//! described in `migrations/`, and the design in `docs/decisions/history.md#history-is-partitioned-by-expiry`.

mod attachments;
mod changes;
mod codec;
mod error;
mod expiry;
mod identity;
mod mark;
mod migrations;
mod mirror;
mod options;
mod partitions;
mod pool;
mod privileges;
mod read;
mod records;
mod search;
mod single_statement;
mod sql;
mod store;
mod terms;
mod timeline;
mod tls;
mod tombstones;
mod update;
mod upsert;
mod write_probe;

pub use error::OLDER_SCHEMA_MESSAGE;
pub use options::{InvalidOption, PostgresOptions};
pub use privileges::Grant;
pub use records::PostgresRecords;
pub use store::PostgresHistory;
