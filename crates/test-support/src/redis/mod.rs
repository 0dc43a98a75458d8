//! Real Redis servers for tests: a single server, a Cluster, and a primary watched by sentinels.

pub mod cluster;
pub mod sentinel;
pub mod server;
pub mod shared;
pub mod valkey;

pub use server::RedisServer;
pub use shared::{shared, shared_cluster, shared_valkey, unique_prefix};

/// Returns an `instance_id` for `RedisStore::new` that is unique within this process.
pub fn unique_instance_id() -> u64 {
    static NEXT: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(1);
    NEXT.fetch_add(1, std::sync::atomic::Ordering::Relaxed)
}
