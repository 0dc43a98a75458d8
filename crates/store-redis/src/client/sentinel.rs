//! Discovers the primary through the sentinels. The answer with the highest configuration epoch wins, because a
//! partitioned sentinel still names the old primary.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::time::Duration;

use futures::future::{join, join_all};
use redis::Value;
use tokio::time::Instant;

use super::dial::Dialer;
use super::errors::RedisErrorKind;
use super::node::ServerContext;
use super::settings::{Address, Topology};
use super::topology::{Primaries, ServerMap};

/// Timeout for querying one sentinel.
const QUERY_TIMEOUT: Duration = Duration::from_millis(400);
/// Timeout for confirming the primary's role.
const ROLE_CHECK_TIMEOUT: Duration = Duration::from_millis(600);

/// What one sentinel reports about the primary.
struct SentinelAnswer {
    epoch: u64,
    /// Whether this sentinel is leading a failover. Until that ends, it reports the new epoch with the old address.
    is_leading_failover: bool,
    /// Whether it has won the election for that failover, and so may have promoted a replica.
    is_promoting: bool,
    other_sentinel_count: usize,
    address: Address,
}

impl SentinelAnswer {
    /// Reads the reply to `SENTINEL MASTER`.
    fn from_fields(fields: &HashMap<String, String>) -> Option<Self> {
        Some(Self {
            epoch: fields.get("config-epoch")?.parse().ok()?,
            is_leading_failover: fields.get("flags").is_some_and(|flags| flags.contains("failover_in_progress")),
            is_promoting: fields.get("failover-state").is_some_and(|state| state != "wait_start"),
            other_sentinel_count: fields.get("num-other-sentinels").and_then(|count| count.parse().ok()).unwrap_or(0),
            address: Address { host: fields.get("ip")?.clone(), port: fields.get("port")?.parse().ok()? },
        })
    }
}

/// Returns the address from the most recent answer. Of equal answers, the first wins.
fn choose_primary(answers: Vec<SentinelAnswer>) -> Option<Address> {
    let newest = answers.into_iter().min_by_key(|answer| (Reverse(answer.epoch), answer.is_leading_failover));
    newest.map(|answer| answer.address)
}

/// Finds the current primary and updates `servers`.
///
/// # Errors
/// No sentinel names a primary, or the named server is not, or no longer, a primary.
pub async fn discover(
    servers: &ServerMap,
    sentinels: &[Address],
    primary_name: &str,
    deadline: Instant,
) -> Result<(), RedisErrorKind> {
    let replies = query_all(servers.dialer(), sentinels, primary_name, deadline).await;
    let mut answers = Vec::new();
    let mut error = RedisErrorKind::NoServer;
    for reply in replies {
        match reply {
            Ok(answer) => answers.push(answer),
            Err(
                setup_error @ (RedisErrorKind::NotAuthenticated
                | RedisErrorKind::WrongPassword
                | RedisErrorKind::NotPermitted(_)
                | RedisErrorKind::UnknownCommand(_)
                | RedisErrorKind::Tls(_)),
            ) => error = setup_error,
            Err(_) => {}
        }
    }
    let failing_over =
        Vec::from_iter(answers.iter().filter(|answer| answer.is_promoting).map(|answer| answer.address.clone()));
    let Some(address) = choose_primary(answers) else { return Err(error) };
    match servers.snapshot().nodes.first() {
        Some(node) if node.server.address == address => {
            if failing_over.contains(&address) {
                node.server.replicas.set_expected_count(u8::MAX);
            }
            // A demoted primary keeps its connections open, so only a role check reveals the demotion.
            node.check_still_primary(deadline.min(Instant::now() + ROLE_CHECK_TIMEOUT)).await
        }
        _ => {
            servers.set_primaries(Primaries { nodes: vec![servers.new_node(address)], slots: None });
            Ok(())
        }
    }
}

/// Whether a sentinel has replaced the server, or is doing so. One that is silent or not in the URL may be doing so too,
/// and then only the promoted replica can tell.
pub async fn is_being_replaced(server: &ServerContext) -> bool {
    let Topology::Sentinel { sentinels, primary_name } = &server.topology else { return false };
    let deadline = Instant::now() + QUERY_TIMEOUT;
    let replicas = server.replicas.recent_addresses();
    let role_checks = join_all(replicas.iter().map(|replica| is_primary(&server.dialer, replica, deadline)));
    let (replies, roles) = join(query_all(&server.dialer, sentinels, primary_name, deadline), role_checks).await;
    let answers = Vec::from_iter(replies.into_iter().flatten());
    let have_all_answered = answers.iter().map(|answer| answer.other_sentinel_count).max().unwrap_or(0) < answers.len();
    (!have_all_answered && roles.iter().any(|role| matches!(role, Ok(true))))
        || answers.iter().any(|answer| answer.is_promoting && answer.address == server.address)
        || choose_primary(answers).is_some_and(|address| address != server.address)
}

async fn is_primary(dialer: &Dialer, address: &Address, deadline: Instant) -> Result<bool, RedisErrorKind> {
    let reply = dialer.connect(address, deadline).await?.query(&redis::cmd("ROLE"), deadline).await?;
    Ok(matches!(reply.as_sequence(), Some([Value::BulkString(role), ..]) if role == b"master"))
}

async fn query_all(
    dialer: &Dialer,
    sentinels: &[Address],
    primary_name: &str,
    deadline: Instant,
) -> Vec<Result<SentinelAnswer, RedisErrorKind>> {
    let deadline = deadline.min(Instant::now() + QUERY_TIMEOUT);
    join_all(sentinels.iter().map(|sentinel| query_sentinel(dialer, sentinel, primary_name, deadline))).await
}

async fn query_sentinel(
    dialer: &Dialer,
    sentinel: &Address,
    primary_name: &str,
    deadline: Instant,
) -> Result<SentinelAnswer, RedisErrorKind> {
    let command = redis::cmd("SENTINEL").arg("MASTER").arg(primary_name).to_owned();
    let connection = dialer.connect_sentinel(sentinel, false, deadline).await?;
    let reply = match connection.query(&command, deadline).await {
        Err(RedisErrorKind::NotAuthenticated) => {
            dialer.connect_sentinel(sentinel, true, deadline).await?.query(&command, deadline).await?
        }
        other => other?,
    };
    let fields: HashMap<String, String> = redis::from_redis_value(reply).map_err(|_| RedisErrorKind::NoServer)?;
    SentinelAnswer::from_fields(&fields).ok_or(RedisErrorKind::NoServer)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the chosen port, given each sentinel's epoch, flags and port.
    fn chosen_port(replies: &[(&str, &str, &str)]) -> Option<u16> {
        let answers = replies.iter().map(|&(epoch, flags, port)| {
            let fields = [("config-epoch", epoch), ("flags", flags), ("ip", "127.0.0.1"), ("port", port)];
            SentinelAnswer::from_fields(&fields.map(|(name, value)| (name.to_owned(), value.to_owned())).into())
                .unwrap()
        });
        choose_primary(answers.collect()).map(|address| address.port)
    }

    #[test]
    fn the_highest_epoch_wins() {
        assert_eq!(chosen_port(&[("9", "master", "1"), ("10", "master", "2"), ("9", "master", "1")]), Some(2));
        assert_eq!(chosen_port(&[]), None);
    }

    #[test]
    fn stale_address_from_the_failover_leader_is_ignored() {
        let (leader, follower) = (("1", "s_down,o_down,master,failover_in_progress", "1"), ("1", "master", "2"));
        assert_eq!([chosen_port(&[leader, follower]), chosen_port(&[follower, leader])], [Some(2); 2]);
    }
}
