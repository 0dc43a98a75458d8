//! Real processes on SQLite or Redis are killed, suspended and restarted while the Redis servers fail too. Nothing
//! acknowledged may be lost, and nothing duplicated without a recorded reason.

mod audit;
mod backend;
pub(crate) mod chaos;
mod claim_contention;
mod clocks;
mod failover;
mod fleet;
mod hand_over;
mod history;
mod memory;
mod proxy;
mod redis_failures;
mod repeated_kills;
mod replica_unavailable;
mod report;
mod rolling_restarts;
mod scenarios;
mod slot_migration;
mod snapshots;
mod suspended;
mod takeover;
pub(crate) mod upgrade;
