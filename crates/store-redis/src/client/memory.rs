//! Reads how much memory the primaries use and may use.

use futures::future::join_all;
use tokio::time::Instant;

use super::node::RedisNode;
use super::topology::ServerMap;

/// The memory of one primary, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerMemory {
    pub used: u64,
    /// `maxmemory` or, without it, the machine's memory. `None` if the server reports neither.
    pub limit: Option<u64>,
}

/// Returns the memory of every primary, or `None` if any primary is unreachable or refuses `INFO`.
pub(super) async fn read_primaries_memory(servers: &ServerMap, deadline: Instant) -> Option<Vec<ServerMemory>> {
    let primaries = servers.primaries(deadline).await.ok()?;
    join_all(primaries.nodes.iter().map(|node| read_node_memory(node, deadline))).await.into_iter().collect()
}

async fn read_node_memory(node: &RedisNode, deadline: Instant) -> Option<ServerMemory> {
    let limit = match read_size(node, "maxmemory", deadline).await {
        Some(limit) => Some(limit),
        None => read_size(node, "total_system_memory", deadline).await,
    };
    Some(ServerMemory { used: read_size(node, "used_memory", deadline).await?, limit })
}

/// Reads a size from `INFO memory`. Returns `None` for 0, which is how Redis reports an unset or unknown size.
async fn read_size(node: &RedisNode, field: &str, deadline: Instant) -> Option<u64> {
    node.info_field("memory", field, deadline).await.ok()??.parse().ok().filter(|bytes| *bytes > 0)
}
