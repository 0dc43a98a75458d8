//! Detects server settings under which a crash or a partition loses writes, or one missing server stops them.

use std::sync::Arc;

use belfry_domain::plural;
use futures::future::join_all;
use tokio::time::Instant;

use super::node::RedisNode;
use super::settings::{Durability, Topology};
use super::topology::ServerMap;

const MAX_REPLICA_LAG_SECONDS: u32 = 5;
const UNBOUNDED_SPLIT_ADVICE: &str = "goes on acknowledging writes if it is cut off, and they are lost when the partition \
    heals. Use the default store.redis.durability, or give it two replicas and set `min-replicas-to-write 1` and \
    `min-replicas-max-lag 2` on every server";

/// Returns false if the server does not reveal it.
pub(super) async fn lacks_append_only_file(node: &RedisNode, deadline: Instant) -> bool {
    // Managed servers often forbid `CONFIG`, and an ACL may forbid `INFO`.
    match node.config_get("appendonly", deadline).await {
        Some(setting) => setting == "no",
        None => node.info_field("persistence", "aof_enabled", deadline).await == Ok(Some("0".to_owned())),
    }
}

/// Describes each primary that is known to have no append-only file.
pub(super) async fn persistence_risks(servers: &ServerMap, deadline: Instant) -> Vec<String> {
    let Ok(primaries) = servers.primaries(deadline).await else { return Vec::new() };
    let checks = primaries.nodes.iter().map(async |node| {
        let lacks_file = lacks_append_only_file(node, deadline).await;
        let risk = match node.config_get("save", deadline).await.as_deref() {
            Some("") => "has no persistence, so a restart loses all data that is not on a replica",
            _ => "has no append-only file, so a crash loses the messages and opt-outs accepted since its last snapshot",
        };
        let address = &node.server.address;
        lacks_file.then(|| format!("Redis at {address} {risk}"))
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// Describes each primary that has no spare replica, or that would go on acknowledging writes if it were cut off.
pub(super) async fn replication_advice(servers: &ServerMap, deadline: Instant) -> Vec<String> {
    let Ok(primaries) = servers.primaries(deadline).await else { return Vec::new() };
    let checks = primaries.nodes.iter().map(async |node| {
        servers.ensure_surveyed(node, deadline).await.ok()?;
        if let Some(refusal) = node.server.replicas.requirement().and_then(|requirement| requirement.refusal) {
            return Some((node, format!("can lose acknowledged writes in a failover, because {refusal}")));
        }
        let read_number = async |name| node.config_get(name, deadline).await?.parse::<u32>().ok();
        let (required, setting) = match (servers.settings.durability, &servers.settings.target.topology) {
            (Durability::Replicas(required), _) => (required.into(), format!("replicas:{required}")),
            (Durability::Auto, _) => return None,
            // A Cluster's primary stops by itself after `cluster-node-timeout`.
            (_, Topology::Sentinel { .. }) => {
                let required = read_number("min-replicas-to-write").await?;
                if required == 0 || !(1..=MAX_REPLICA_LAG_SECONDS).contains(&read_number("min-replicas-max-lag").await?)
                {
                    return Some((node, UNBOUNDED_SPLIT_ADVICE.to_owned()));
                }
                (required, format!("`min-replicas-to-write {required}`"))
            }
            _ => return None,
        };
        let count = node.info_field("replication", "connected_slaves", deadline).await.ok()??;
        let count = count.parse::<u32>().ok().filter(|count| *count <= required)?;
        let effect = if count < required { "refuses writes now" } else { "will refuse writes if one server fails" };
        let count = plural(count, "replica", "replicas");
        Some((node, format!("has {count}, so with {setting} it {effect}. Give each primary {} replicas", required + 1)))
    });
    let describe = |(node, advice): (&Arc<RedisNode>, String)| {
        format!("Redis at {} {advice}; see docs/redis.md#partitions", node.server.address)
    };
    join_all(checks).await.into_iter().flatten().map(describe).collect()
}
