//! Discovers a Cluster's slot assignment from one of its servers, using `CLUSTER SLOTS`, which every Redis version
//! supports.

use std::sync::Arc;
use std::time::Duration;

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

/// Queries the known servers, then the configured seeds, until one returns the slot assignment.
///
/// # Errors
/// No server returned the slot assignment.
pub async fn discover(servers: &ServerMap, seeds: &[Address], deadline: Instant) -> Result<(), RedisErrorKind> {
    let primaries = servers.snapshot();
    let other_seeds = seeds.iter().filter(|seed| !primaries.nodes.iter().any(|node| node.server.address == **seed));
    let other_seeds: Vec<Arc<RedisNode>> = other_seeds.map(|seed| servers.new_node(seed.clone())).collect();
    let mut last_error = RedisErrorKind::NoServer;
    for node in primaries.nodes.iter().chain(&other_seeds) {
        let command = redis::cmd("CLUSTER").arg("SLOTS").to_owned();
        match node.query(command, deadline.min(Instant::now() + QUERY_TIMEOUT)).await {
            Ok(reply) => {
                let ranges = parse_ranges(&reply, &node.server.address);
                if !ranges.is_empty() {
                    servers.set_primaries(build_slot_table(
                        servers,
                        &ranges,
                        primaries.nodes.iter().chain(&other_seeds),
                    ));
                    return Ok(());
                }
            }
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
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
