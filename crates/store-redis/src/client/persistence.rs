//! Detects server settings under which a crash or a partition loses writes, or one missing server stops them.

use belfry_domain::plural;
use futures::future::join_all;
use tokio::time::Instant;

use super::settings::{Durability, Topology};
use super::topology::ServerMap;

/// Describes each server that is known to have no append-only file.
pub(super) async fn persistence_warnings(servers: &ServerMap, deadline: Instant) -> Vec<String> {
    if servers.settings.durability != Durability::Ack {
        return Vec::new();
    }
    let Ok(primaries) = servers.primaries(deadline).await else { return Vec::new() };
    let checks = primaries.nodes.iter().map(async |node| {
        // Managed servers often forbid `CONFIG`, and an ACL may forbid `INFO`.
        let lacks_file = match node.config_get("appendonly", deadline).await {
            Some(setting) => setting == "no",
            None => node.info_field("persistence", "aof_enabled", deadline).await.ok()?? == "0",
        };
        let risk = match node.config_get("save", deadline).await.as_deref() {
            Some("") => "has no persistence, so a restart loses all data that is not on a replica",
            _ => "has no append-only file, so a crash loses the messages accepted since its last snapshot",
        };
        let address = &node.server.address;
        lacks_file.then(|| format!("Redis at {address} {risk}. Set `appendonly yes`; see docs/redis.md#persistence"))
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// Describes each primary that has no spare replica, or that would go on acknowledging writes if it were cut off.
pub(super) async fn replication_advice(servers: &ServerMap, deadline: Instant) -> Vec<String> {
    let Ok(primaries) = servers.primaries(deadline).await else { return Vec::new() };
    let checks = primaries.nodes.iter().map(async |node| {
        let advice = match (servers.settings.durability, &servers.settings.target.topology) {
            (Durability::Replicas(required), _) => {
                let count = node.info_field("replication", "connected_slaves", deadline).await.ok()??;
                let count = count.parse::<u8>().ok().filter(|count| *count <= required)?;
                format!(
                    "has {}, so replicas:{required} refuses its writes while one server is missing. Give each primary \
                     {} replicas",
                    plural(count, "replica", "replicas"),
                    u16::from(required) + 1
                )
            }
            // A Cluster's primary stops by itself after `cluster-node-timeout`.
            (_, Topology::Sentinel { .. }) if node.config_get("min-replicas-to-write", deadline).await? == "0" => {
                "goes on acknowledging writes if it is cut off, and they are lost when the partition heals. Set \
                 `min-replicas-to-write 1` and `min-replicas-max-lag 2` on every server, or use replicas:1"
                    .to_owned()
            }
            _ => return None,
        };
        Some(format!("Redis at {} {advice}; see docs/redis.md#partitions", node.server.address))
    });
    join_all(checks).await.into_iter().flatten().collect()
}
