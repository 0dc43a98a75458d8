//! Discovers a Cluster's slot assignment, using `CLUSTER SLOTS`, which every Redis version supports.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use redis::Value;
use tokio::time::Instant;

use super::errors::RedisErrorKind;
use super::node::RedisNode;
use super::settings::Address;
use super::slot::SLOT_COUNT;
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

#[cfg(test)]
mod tests {
    use super::*;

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
