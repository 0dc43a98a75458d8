//! Detects servers that have persistence disabled. Applies only to `ack` durability, which trusts the primary's memory.

use futures::future::join_all;
use tokio::time::Instant;

use super::settings::Durability;
use super::topology::ServerMap;

/// Returns the servers known to have no persistence. Managed servers that forbid `CONFIG` are skipped.
pub(super) async fn servers_without_persistence(servers: &ServerMap, deadline: Instant) -> Vec<String> {
    if servers.settings.durability != Durability::Ack {
        return Vec::new();
    }
    let Ok(primaries) = servers.primaries(deadline).await else { return Vec::new() };
    let checks = primaries.nodes.iter().map(async |node| {
        let (save_setting, appendonly_setting) =
            (node.config_get("save", deadline).await?, node.config_get("appendonly", deadline).await?);
        (save_setting.is_empty() && appendonly_setting == "no").then(|| node.server.address.to_string())
    });
    join_all(checks).await.into_iter().flatten().collect()
}
