//! The Redis store against real servers that fail: a single server, a Cluster, and a primary watched by sentinels.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests fail by panicking and use the real clock")]

mod caps;
mod client;
mod clock_skew;
mod copy;
mod durability;
mod errors;
mod failover;
mod failover_recovery;
mod flushed;
mod lost_replies;
mod many_tenants;
mod moved_records;
mod out_of_memory;
mod partial_outage;
mod permissions;
mod restore_hold;
mod script_client;
mod scripting;
mod search_index;
mod shared_calls;
mod tls;
mod tombstones;
mod unreadable;
mod workflows;
