//! Identifies a server process, so that a restart or a failover behind the same address is noticed.
//!
//! The id is the `run_id` from `INFO`. Where that is unavailable, Belfry loads a unique marker script instead. Redis
//! neither persists nor replicates its script cache, so a server that still has the marker is the same process. A
//! flushed or evicted marker only causes an unnecessary recovery.

use tokio::time::Instant;

use super::dial::Connection;
use super::errors::RedisErrorKind;

/// Prefix of a server id that is based on a marker script. The script's hash follows.
const MARKER_PREFIX: &str = "marker:";

/// Warning for operators when the server is identified by a marker script.
pub(super) const MARKER_WARNING: &str = "INFO is unavailable or has no run_id, so restarts and failovers are detected \
    through the script cache. On a service that preserves scripts across them, a failover may go unnoticed and cause \
    duplicates. Allow INFO, or see docs/redis.md";

/// Returns one field of an `INFO` section, or `None` if the server refuses the command or omits the field.
///
/// # Errors
/// The server is unavailable.
pub(super) async fn info_field(
    connection: &Connection,
    section: &str,
    field: &str,
    deadline: Instant,
) -> Result<Option<String>, RedisErrorKind> {
    let info_text = match connection.query(redis::cmd("INFO").arg(section), deadline).await {
        Ok(reply) => redis::from_redis_value::<String>(reply).unwrap_or_default(),
        Err(error) if error.is_refusal() => return Ok(None),
        Err(error) => return Err(error),
    };
    let value = info_text.lines().find_map(|line| line.trim_end().strip_prefix(field)?.strip_prefix(':'));
    Ok(value.filter(|value| !value.is_empty()).map(str::to_owned))
}

/// Returns the server's id. The id equals `known_id`, an earlier result, only if the server is still the same process.
///
/// # Errors
/// The server is unavailable.
pub(super) async fn identify(
    connection: &Connection,
    key: &[u8],
    known_id: &str,
    deadline: Instant,
) -> Result<String, RedisErrorKind> {
    if let Some(run_id) = info_field(connection, "server", "run_id", deadline).await? {
        return Ok(run_id);
    }
    if let Some(hash) = known_id.strip_prefix(MARKER_PREFIX) {
        match run_marker(connection, "EVALSHA", hash, key, deadline).await {
            Ok(()) => return Ok(known_id.to_owned()),
            Err(RedisErrorKind::NoScript) => {}
            Err(error) => return Err(error),
        }
    }
    // The time in microseconds makes the marker unique.
    let server_time: Vec<String> = redis::from_redis_value(connection.query(&redis::cmd("TIME"), deadline).await?)
        .map_err(|_| RedisErrorKind::Other("ERR".into()))?;
    let marker_script = format!("return 'belfry {}'", server_time.join(" "));
    run_marker(connection, "EVAL", &marker_script, key, deadline).await?;
    Ok(format!("{MARKER_PREFIX}{}", redis::Script::new(&marker_script).get_hash()))
}

/// Runs a marker script with a key, which some services require of every script. A Cluster node that does not serve the
/// key is asked again without it, because it may have no slots at all.
async fn run_marker(
    connection: &Connection,
    command: &str,
    script: &str,
    key: &[u8],
    deadline: Instant,
) -> Result<(), RedisErrorKind> {
    match connection.query(redis::cmd(command).arg(script).arg(1).arg(key), deadline).await {
        Err(RedisErrorKind::Moved { .. } | RedisErrorKind::Ask | RedisErrorKind::ClusterDown) => {
            connection.query(redis::cmd(command).arg(script).arg(0), deadline).await.map(drop)
        }
        result => result.map(drop),
    }
}

/// Whether an id from [`identify`] relies on a marker script.
pub(super) fn is_marker(id: &str) -> bool {
    id.starts_with(MARKER_PREFIX)
}
