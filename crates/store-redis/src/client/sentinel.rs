//! Discovers the primary through the sentinels. The answer with the highest configuration epoch wins, because a
//! partitioned sentinel still names the old primary.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use super::dial::{Connection, Dialer};
use super::errors::RedisErrorKind;
use super::node::ServerContext;
use super::settings::Address;
use super::survey::{MAX_SILENCE_MS, Reports, Sighting};
use super::topology::{Primaries, ServerMap};

/// Timeout for querying one sentinel.
const QUERY_TIMEOUT: Duration = Duration::from_millis(400);
/// Timeout for confirming the primary's role.
const ROLE_CHECK_TIMEOUT: Duration = Duration::from_millis(600);
/// Sentinel promotes no replica whose link has been down for this many times `down-after-milliseconds`.
const MAX_LINK_DOWN_FACTOR: i64 = 10;

/// A sentinel's description of one server.
type Fields = HashMap<String, String>;

/// What one sentinel reports about the primary.
struct SentinelAnswer {
    epoch: u64,
    /// Whether this sentinel is leading a failover. Until that ends, it reports the new epoch with the old address.
    is_leading_failover: bool,
    address: Address,
}

impl SentinelAnswer {
    /// Reads the reply to `SENTINEL MASTER`.
    fn from_fields(fields: &Fields) -> Option<Self> {
        Some(Self {
            epoch: fields.get("config-epoch")?.parse().ok()?,
            is_leading_failover: fields.get("flags").is_some_and(|flags| flags.contains("failover_in_progress")),
            address: address_of(fields)?,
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
    let Some(address) = choose_primary(answers) else { return Err(error) };
    match servers.snapshot().nodes.first() {
        Some(node) if node.server.address == address => {
            // A demoted primary keeps its connections open, so only a role check reveals the demotion.
            node.check_still_primary(deadline.min(Instant::now() + ROLE_CHECK_TIMEOUT)).await
        }
        _ => {
            servers.set_primaries(Primaries { nodes: vec![servers.new_node(address)], slots: None });
            Ok(())
        }
    }
}

/// Asks the sentinels what they see of the server's replicas. If those in the URL are no majority, as behind one DNS
/// name, it also asks the peers that they name.
///
/// # Errors
/// A sentinel refuses a command, and none has answered.
pub(super) async fn report_replicas(
    server: &ServerContext,
    sentinels: &[Address],
    primary_name: &str,
    deadline: Instant,
) -> Result<Reports, RedisErrorKind> {
    let ask_all = async |sentinels: &[Address]| {
        let deadline = deadline.min(Instant::now() + QUERY_TIMEOUT);
        join_all(sentinels.iter().map(|sentinel| read_view(&server.dialer, sentinel, primary_name, deadline))).await
    };
    let mut replies = ask_all(sentinels).await;
    let mut reports = combine_views(&replies, &server.address);
    if !reports.is_majority(reports.answer_count) {
        let peers: BTreeSet<&Address> = replies.iter().flatten().flat_map(|view| &view.peers).collect();
        let unlisted = Vec::from_iter(peers.into_iter().filter(|peer| !sentinels.contains(peer)).cloned());
        replies.extend(ask_all(&unlisted).await);
        reports = combine_views(&replies, &server.address);
    }
    match replies.into_iter().filter_map(Result::err).find(RedisErrorKind::is_refusal) {
        Some(refusal) if reports.answer_count == 0 => Err(refusal),
        _ => Ok(reports),
    }
}

/// What one sentinel knows about the other servers.
struct SentinelView {
    id: String,
    primary: Address,
    peers: Vec<Address>,
    replicas: Vec<Sighting>,
}

fn combine_views(replies: &[Result<SentinelView, RedisErrorKind>], primary: &Address) -> Reports {
    let views = replies.iter().flatten().filter(|view| view.primary == *primary);
    // One sentinel can answer under two addresses.
    let views: BTreeMap<&str, &SentinelView> = views.map(|view| (view.id.as_str(), view)).collect();
    Reports {
        observer_count: views.values().map(|view| view.peers.len() + 1).max().unwrap_or(0),
        answer_count: views.len(),
        sightings: views.values().flat_map(|view| view.replicas.clone()).collect(),
    }
}

async fn read_view(
    dialer: &Dialer,
    sentinel: &Address,
    primary_name: &str,
    deadline: Instant,
) -> Result<SentinelView, RedisErrorKind> {
    let (connection, answer) = query_sentinel(dialer, sentinel, primary_name, deadline).await?;
    let list = async |what: &str| {
        let reply = connection.query(redis::cmd("SENTINEL").arg(what).arg(primary_name), deadline).await?;
        redis::from_redis_value::<Vec<Fields>>(reply).map_err(|_| RedisErrorKind::NoServer)
    };
    let id = connection.query(redis::cmd("SENTINEL").arg("MYID"), deadline).await?;
    Ok(SentinelView {
        id: redis::from_redis_value(id).map_err(|_| RedisErrorKind::NoServer)?,
        primary: answer.address,
        peers: list("SENTINELS").await?.iter().filter_map(address_of).collect(),
        replicas: list("REPLICAS").await?.iter().filter_map(sighting_of).collect(),
    })
}

fn address_of(fields: &Fields) -> Option<Address> {
    Some(Address { host: fields.get("ip")?.clone(), port: fields.get("port")?.parse().ok()? })
}

fn sighting_of(replica: &Fields) -> Option<Sighting> {
    let number = |name: &str| replica.get(name)?.parse::<i64>().ok();
    let is_down = replica.get("flags")?.split(',').any(|flag| matches!(flag, "s_down" | "disconnected"));
    // A replica that has never been linked reports a negative time, and a former primary reports no primary.
    let max_link_down_time = number("down-after-milliseconds")? * MAX_LINK_DOWN_FACTOR;
    let was_in_sync =
        replica.get("master-host")? != "?" && (0..=max_link_down_time).contains(&number("master-link-down-time")?);
    Some(Sighting {
        address: address_of(replica)?,
        is_reachable: !is_down && number("last-ok-ping-reply")? <= MAX_SILENCE_MS,
        can_be_promoted: was_in_sync && number("slave-priority")? != 0,
    })
}

async fn query_all(
    dialer: &Dialer,
    sentinels: &[Address],
    primary_name: &str,
    deadline: Instant,
) -> Vec<Result<SentinelAnswer, RedisErrorKind>> {
    let deadline = deadline.min(Instant::now() + QUERY_TIMEOUT);
    let replies = join_all(sentinels.iter().map(|sentinel| query_sentinel(dialer, sentinel, primary_name, deadline)));
    replies.await.into_iter().map(|reply| reply.map(|(_, answer)| answer)).collect()
}

async fn query_sentinel(
    dialer: &Dialer,
    sentinel: &Address,
    primary_name: &str,
    deadline: Instant,
) -> Result<(Connection, SentinelAnswer), RedisErrorKind> {
    let command = redis::cmd("SENTINEL").arg("MASTER").arg(primary_name).to_owned();
    let mut connection = dialer.connect_sentinel(sentinel, false, deadline).await?;
    let reply = match connection.query(&command, deadline).await {
        Err(RedisErrorKind::NotAuthenticated) => {
            connection = dialer.connect_sentinel(sentinel, true, deadline).await?;
            connection.query(&command, deadline).await?
        }
        other => other?,
    };
    let fields: Fields = redis::from_redis_value(reply).map_err(|_| RedisErrorKind::NoServer)?;
    Ok((connection, SentinelAnswer::from_fields(&fields).ok_or(RedisErrorKind::NoServer)?))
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
