//! Discovers a Cluster's slot assignment from `CLUSTER SLOTS`, and the state of its replicas from `CLUSTER NODES`.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use redis::Value;
use tokio::time::Instant;

use super::errors::RedisErrorKind;
use super::node::RedisNode;
use super::settings::Address;
use super::slot::SLOT_COUNT;
use super::survey::{MAX_SILENCE_MS, Reports, Sighting};
use super::topology::{Primaries, ServerMap, UNASSIGNED_SLOT};

/// Timeout for querying one server.
const QUERY_TIMEOUT: Duration = Duration::from_millis(400);

/// A range of slots and its primary.
#[derive(Debug, PartialEq, Eq)]
struct SlotRange {
    first: u16,
    last: u16,
    primary: Address,
}

/// A server's address, and the slot assignment that it reports.
type Answer = (Address, Vec<SlotRange>);

/// Asks the known primaries, and the configured seeds too unless those all agree.
///
/// # Errors
/// No server returned the slot assignment.
pub async fn discover(servers: &ServerMap, seeds: &[Address], deadline: Instant) -> Result<(), RedisErrorKind> {
    let mut nodes = servers.snapshot().nodes;
    let mut replies = query_all(&nodes, deadline).await;
    let has_same_ranges =
        |reply: &Result<Answer, _>| matches!((reply, &replies[0]), (Ok(one), Ok(other)) if one.1 == other.1);
    if replies.is_empty() || !replies.iter().all(has_same_ranges) {
        let other_seeds = seeds.iter().filter(|seed| !nodes.iter().any(|node| node.server.address == **seed));
        let other_seeds = Vec::from_iter(other_seeds.map(|seed| servers.new_node(seed.clone())));
        replies.extend(query_all(&other_seeds, deadline).await);
        nodes.extend(other_seeds);
    }
    let last_error = replies.iter().rev().find_map(|reply| reply.as_ref().err().cloned());
    let answers = Vec::from_iter(replies.into_iter().flatten());
    let ranges = choose_ranges(&answers).ok_or(last_error.unwrap_or(RedisErrorKind::NoServer))?;
    servers.set_primaries(build_slot_table(servers, ranges, nodes.iter()));
    Ok(())
}

async fn query_all(nodes: &[Arc<RedisNode>], deadline: Instant) -> Vec<Result<Answer, RedisErrorKind>> {
    let deadline = deadline.min(Instant::now() + QUERY_TIMEOUT);
    let queries = nodes.iter().map(|node| async move {
        let reply = node.query(redis::cmd("CLUSTER").arg("SLOTS").to_owned(), deadline).await?;
        let mut ranges = parse_ranges(&reply, &node.server.address);
        ranges.sort_by_key(|range| range.first);
        if ranges.is_empty() { Err(RedisErrorKind::NoServer) } else { Ok((node.server.address.clone(), ranges)) }
    });
    join_all(queries).await
}

/// Returns the assignment that most servers report, because a primary that is cut off does not know that it was
/// replaced. In a tie, it is recognised by naming itself while another server does not name it.
fn choose_ranges(answers: &[Answer]) -> Option<&[SlotRange]> {
    let rank = |ranges: &&[SlotRange]| {
        let vote_count = answers.iter().filter(|(_, other_ranges)| other_ranges == ranges).count();
        let is_named = |(address, _): &&Answer| ranges.iter().any(|range| range.primary == *address);
        (Reverse(vote_count), answers.iter().filter(is_named).count())
    };
    answers.iter().map(|(_, ranges)| ranges.as_slice()).min_by_key(rank)
}

/// Builds the slot table, reusing the connections of servers that are still present.
fn build_slot_table<'a>(
    servers: &ServerMap,
    ranges: &[SlotRange],
    existing_nodes: impl Iterator<Item = &'a Arc<RedisNode>> + Clone,
) -> Primaries {
    let mut nodes: Vec<Arc<RedisNode>> = Vec::new();
    let mut slots = vec![UNASSIGNED_SLOT; usize::from(SLOT_COUNT)];
    for range in ranges {
        let index = nodes.iter().position(|node| node.server.address == range.primary).unwrap_or_else(|| {
            let reused_node = existing_nodes.clone().find(|node| node.server.address == range.primary).cloned();
            nodes.push(reused_node.unwrap_or_else(|| servers.new_node(range.primary.clone())));
            nodes.len() - 1
        });
        let index = u16::try_from(index).unwrap_or(UNASSIGNED_SLOT);
        slots[usize::from(range.first)..=usize::from(range.last)].fill(index);
    }
    Primaries { nodes, slots: Some(slots.into()) }
}

/// Parses the reply, skipping invalid ranges. An empty or unknown (`?`) host means the server that was queried.
fn parse_ranges(reply: &Value, queried_address: &Address) -> Vec<SlotRange> {
    let Value::Array(entries) = reply else { return Vec::new() };
    entries.iter().filter_map(|entry| parse_range(entry, queried_address)).collect()
}

fn parse_range(entry: &Value, queried_address: &Address) -> Option<SlotRange> {
    let Value::Array(fields) = entry else { return None };
    let [Value::Int(first), Value::Int(last), Value::Array(primary), ..] = fields.as_slice() else { return None };
    let (first, last) = (u16::try_from(*first).ok()?, u16::try_from(*last).ok()?);
    let [host, Value::Int(port), ..] = primary.as_slice() else { return None };
    let host = match host {
        Value::BulkString(name) if !name.is_empty() && name != b"?" => String::from_utf8(name.clone()).ok()?,
        _ => queried_address.host.clone(),
    };
    let port = u16::try_from(*port).ok()?;
    (first <= last && last < SLOT_COUNT).then_some(SlotRange { first, last, primary: Address { host, port } })
}

/// Asks every primary what it sees of the replicas of `primary`.
///
/// # Errors
/// `primary` itself does not answer.
pub(super) async fn report_replicas(
    servers: &ServerMap,
    primary: &RedisNode,
    deadline: Instant,
) -> Result<Reports, RedisErrorKind> {
    let deadline = deadline.min(Instant::now() + QUERY_TIMEOUT);
    let read_view = async |node: &RedisNode| {
        let members = node.query(redis::cmd("CLUSTER").arg("NODES").to_owned(), deadline).await?;
        let time = node.query(redis::cmd("TIME"), deadline).await?;
        let (members, (seconds, micros)): (String, (i64, i64)) =
            redis::from_redis_value(Value::Array(vec![members, time])).map_err(|_| RedisErrorKind::NoServer)?;
        let now_ms = seconds * 1_000 + micros / 1_000;
        Ok::<_, RedisErrorKind>(Vec::from_iter(members.lines().filter_map(|line| Member::parse(line, now_ms))))
    };
    let mut others = servers.snapshot().nodes;
    others.retain(|node| node.server.address != primary.server.address);
    let (own_view, other_views) = join(read_view(primary), join_all(others.iter().map(|node| read_view(node)))).await;
    let own_view = own_view?;
    let id = own_view.iter().find(|member| member.is_observer).ok_or(RedisErrorKind::NoServer)?.id.clone();
    let observer_count = own_view.iter().filter(|member| member.has_slots).count();
    let mut views = Vec::from_iter(other_views.into_iter().flatten().chain([own_view]));
    views.retain(|view| view.iter().any(|member| member.id == id && member.primary_id.is_none()));
    let answer_count = views.len();
    let replicas = views.into_iter().flatten().filter(|member| member.primary_id.as_ref() == Some(&id));
    Ok(Reports { observer_count, answer_count, sightings: replicas.map(|member| member.sighting).collect() })
}

/// One line of the reply to `CLUSTER NODES`.
struct Member {
    id: String,
    primary_id: Option<String>,
    /// Whether this is the server that was asked.
    is_observer: bool,
    has_slots: bool,
    sighting: Sighting,
}

impl Member {
    /// `now_ms` is the time on the server that was asked.
    fn parse(line: &str, now_ms: i64) -> Option<Self> {
        let fields = Vec::from_iter(line.split(' '));
        let [id, address, flags, primary_id, ping_sent_at, _, _, link, slots @ ..] = fields.as_slice() else {
            return None;
        };
        let has_flag = |name| flags.split(',').any(|flag| flag == name);
        let (host, port) = address.split('@').next()?.rsplit_once(':')?;
        // Zero means that no ping is unanswered.
        let is_silent = (1..now_ms - MAX_SILENCE_MS).contains(&ping_sent_at.parse().ok()?);
        Some(Self {
            id: (*id).to_owned(),
            primary_id: (*primary_id != "-").then(|| (*primary_id).to_owned()),
            is_observer: has_flag("myself"),
            has_slots: !slots.is_empty(),
            sighting: Sighting {
                address: Address { host: host.to_owned(), port: port.parse().ok()? },
                is_reachable: *link == "connected" && !is_silent && !has_flag("fail") && !has_flag("fail?"),
                can_be_promoted: !has_flag("nofailover"),
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_unreachable_if_it_is_flagged_disconnected_or_silent() {
        let is_reachable = |flags, ping_sent_at, link| {
            let line = format!("b2 10.0.0.2:6379@16379,redis-2 {flags} a1 {ping_sent_at} 5000 3 {link}");
            Member::parse(&line, 10_000).unwrap().sighting.is_reachable
        };
        assert!(is_reachable("slave", 0, "connected") && is_reachable("slave", 9_000, "connected"));
        assert!(!is_reachable("slave", 7_000, "connected"));
        assert!(!is_reachable("slave", 0, "disconnected"));
        assert!(!is_reachable("slave,fail?", 0, "connected"));
    }

    #[test]
    fn a_replaced_primary_is_outvoted() {
        let address = |port| Address { host: "redis".into(), port };
        let answer = |port, first_primary| {
            let ranges = [(0, first_primary), (1, 2), (2, 3)];
            (
                address(port),
                ranges.map(|(slot, port)| SlotRange { first: slot, last: slot, primary: address(port) }).into(),
            )
        };
        for answers in [vec![answer(1, 1), answer(2, 4), answer(3, 4)], vec![answer(1, 1), answer(2, 4)]] {
            assert_eq!(choose_ranges(&answers).unwrap()[0].primary, address(4));
        }
    }

    #[test]
    fn a_missing_host_means_the_queried_server() {
        let text = |text: &str| Value::BulkString(text.into());
        let range_entry = |first, last, host| {
            Value::Array(vec![Value::Int(first), Value::Int(last), Value::Array(vec![host, Value::Int(7001)])])
        };
        let queried_address = Address { host: "asked".into(), port: 7000 };
        let reply = Value::Array(vec![
            range_entry(0, 100, text("10.0.0.1")),
            range_entry(101, 200, text("")),
            range_entry(201, 300, Value::Nil),
            range_entry(301, 400, text("?")),
            range_entry(401, 16_384, text("10.0.0.1")),
            range_entry(5, 4, text("10.0.0.1")),
            Value::Nil,
        ]);
        let hosts: Vec<String> =
            parse_ranges(&reply, &queried_address).into_iter().map(|range| range.primary.host).collect();
        assert_eq!(hosts, ["10.0.0.1", "asked", "asked", "asked"]);
    }
}
