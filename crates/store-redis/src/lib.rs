//! The Redis store, shared by several nodes. Supports a single server, Sentinel and Cluster.
//!
//! A notification's record, deliveries, due index entries and tombstone share a shard, and each shard maps to one hash
//! slot, so every operation is one script on one slot. Scripts only compare and write; only Belfry interprets a
//! record's body.

mod accept;
mod accept_claims;
mod addresses;
mod admin;
mod announcements;
mod api_keys;
mod arg_list;
mod broadcasts;
mod caps;
mod change_log;
mod claim;
pub mod client;
pub mod codec;
mod collapse;
pub mod copy;
mod dead_tokens;
mod deliveries;
mod digests;
mod documents;
mod due;
mod era;
mod hand_over;
mod health;
mod history;
mod hold;
mod installation;
mod journal;
pub mod keys;
mod lookup_batcher;
mod multi_key;
mod outbox;
mod paces;
mod pauses;
mod phones;
mod preferences;
mod presence;
mod probe;
mod purge;
mod raw;
mod read;
mod recent_writes;
mod recipients;
mod records;
mod recovery;
mod replay;
mod replies;
mod schedules;
pub mod script;
mod scripts;
mod search;
mod shard;
mod shard_batches;
mod store;
mod support;
mod suppressions;
mod tokens;
mod topics;
mod tracked_writes;
pub mod wipe;
mod write;

pub use store::{Clocks, PrepareError, RedisStore, StoreClock};
pub use wipe::wipe;
