//! Health checks of the Redis servers, used by `/readyz` and `doctor`.

use std::fmt;
use std::sync::Arc;

use futures::future::join_all;
use redis::Value;
use tokio::time::Instant;

use super::errors::RedisErrorKind;
use super::node::RedisNode;
use super::settings::Durability;
use super::topology::{Primaries, ServerMap, UNASSIGNED_SLOT};
use super::{commands, identity};

/// One problem with the Redis servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedisFinding {
    /// `unreachable`, `role`, `eviction`, `writes`, `durability` or `slots`.
    pub code: &'static str,
    /// Description for operators.
    pub text: String,
}

impl RedisFinding {
    /// Whether Redis may drop records while this problem lasts.
    #[must_use]
    pub fn risks_data_loss(&self) -> bool {
        self.code == "eviction"
    }
}

impl fmt::Display for RedisFinding {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

pub(super) async fn check(servers: &ServerMap, deadline: Instant) -> Vec<RedisFinding> {
    let primaries = match servers.primaries(deadline).await {
        Ok(primaries) => primaries,
        Err(error) => {
            return vec![RedisFinding { code: "unreachable", text: format!("no Redis primary is known: {error}") }];
        }
    };
    let mut findings: Vec<RedisFinding> = check_slot_coverage(&primaries).into_iter().collect();
    let checks =
        primaries.nodes.iter().enumerate().map(|(index, node)| check_node(servers, &primaries, index, node, deadline));
    findings.extend(join_all(checks).await.into_iter().flatten());
    findings
}

fn check_slot_coverage(primaries: &Primaries) -> Option<RedisFinding> {
    let unassigned_count = primaries.slots.as_ref()?.iter().filter(|index| **index == UNASSIGNED_SLOT).count();
    let text = format!("{unassigned_count} of the Redis Cluster's slots are not assigned to any server");
    (unassigned_count > 0).then_some(RedisFinding { code: "slots", text })
}

async fn check_node(
    servers: &ServerMap,
    primaries: &Primaries,
    index: usize,
    node: &Arc<RedisNode>,
    deadline: Instant,
) -> Vec<RedisFinding> {
    let address = &node.server.address;
    let new_finding = |code, message: String| RedisFinding { code, text: format!("Redis at {address}: {message}") };
    let policy = match eviction_policy(node, deadline).await {
        Ok(policy) => policy,
        Err(error) => {
            servers.handle_error(&error, node);
            return vec![new_finding("unreachable", error.to_string())];
        }
    };
    let mut findings = Vec::new();
    if let Some(policy) = policy.filter(|policy| policy != "noeviction" && !servers.settings.allow_eviction) {
        findings.push(new_finding(
            "eviction",
            format!(
                "maxmemory-policy is {policy}, so Redis may evict accepted notifications. Set maxmemory-policy \
                 noeviction, or set store.redis.allow_eviction = true if this is intended"
            ),
        ));
    }
    let Some(hash_tag) = primaries.hash_tag_for_node(index) else { return findings };
    if let Err(error) = test_write(node, &hash_tag, deadline).await {
        servers.handle_error(&error, node);
        findings.push(new_finding("writes", error.to_string()));
        return findings;
    }
    // The server may have been reconfigured since the connection was opened.
    node.reset_durability_method();
    let wait = async {
        servers.ensure_surveyed(node, deadline).await?;
        node.wait_durable(&hash_tag, deadline).await
    };
    if let Err(error) = wait.await {
        let lacks_replicas = error == RedisErrorKind::NotDurable && servers.settings.durability != Durability::Fsync;
        let error = if lacks_replicas { RedisErrorKind::LacksReplicas } else { error };
        findings.push(new_finding("durability", error.to_string()));
    }
    findings
}

/// Returns `maxmemory-policy`, or `None` if the server allows neither `INFO` nor `CONFIG`.
async fn eviction_policy(node: &RedisNode, deadline: Instant) -> Result<Option<String>, RedisErrorKind> {
    match node.info_field("memory", "maxmemory_policy", deadline).await? {
        Some(policy) => Ok(Some(policy)),
        None => Ok(node.config_get("maxmemory-policy", deadline).await),
    }
}

/// Describes the required commands that a primary refuses. Unreachable servers are left to [`check`].
pub(super) async fn refused_commands(servers: &ServerMap, deadline: Instant) -> Vec<String> {
    let Ok(primaries) = servers.primaries(deadline).await else { return Vec::new() };
    let mut problems = Vec::new();
    for (index, node) in primaries.nodes.iter().enumerate() {
        let Some(hash_tag) = primaries.hash_tag_for_node(index) else { continue };
        let refusals = commands::find_refused_commands(node, &node.server.probe_key(&hash_tag), deadline)
            .await
            .unwrap_or_default();
        problems.extend(refusals.into_iter().map(|problem| format!("Redis at {}: {problem}", node.server.address)));
    }
    problems
}

/// Describes the checks that are weaker or impossible because a primary restricts `INFO` or `CONFIG`.
pub(super) async fn limitations(servers: &ServerMap, deadline: Instant) -> Vec<String> {
    let Ok(primaries) = servers.primaries(deadline).await else { return Vec::new() };
    let checks = primaries.nodes.iter().map(|node| node_limitations(servers, node, deadline));
    join_all(checks).await.concat()
}

async fn node_limitations(servers: &ServerMap, node: &RedisNode, deadline: Instant) -> Vec<String> {
    let (address, mut notes) = (&node.server.address, Vec::new());
    if node.info_field("server", "run_id", deadline).await == Ok(None) {
        notes.push(format!("Redis at {address}: {}", identity::MARKER_WARNING));
    }
    if !servers.settings.allow_eviction && eviction_policy(node, deadline).await == Ok(None) {
        notes.push(format!(
            "Redis at {address}: neither INFO nor CONFIG GET reveals maxmemory-policy. Make sure that it is \
             noeviction, or Redis may evict accepted notifications"
        ));
    }
    notes
}

/// Checks that the server accepts a write. Uses a script, as all real writes do.
async fn test_write(node: &RedisNode, hash_tag: &[u8], deadline: Instant) -> Result<(), RedisErrorKind> {
    const WRITE_SCRIPT: &str = "return redis.call('SET', KEYS[1], ARGV[1], 'PX', 60000)";
    let command = redis::cmd("EVAL").arg(WRITE_SCRIPT).arg(1).arg(node.server.probe_key(hash_tag)).arg(1).to_owned();
    match node.query(command, deadline).await.map_err(|error| error.resolve_script_line(WRITE_SCRIPT))? {
        Value::Okay => Ok(()),
        _ => Err(RedisErrorKind::Other("ERR".into())),
    }
}
