//! Splits a provider's rate limit between nodes. The limit is divided into equal *parts*. A node leases some parts and
//! renews them before the lease expires; the parts of a dead node become free. The nodes together never use more than
//! all parts, whichever requests and responses are lost.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::UnixMs;

/// How long a granted share is valid. Nodes renew several times within it.
pub const SHARE_LEASE: Duration = Duration::from_secs(4);

/// One node's request for a share of a rate limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareRequest {
    /// The provider that the rate limit belongs to.
    pub provider: String,
    /// Total number of parts in the limit; 0 means that this node wants no share (any more).
    pub total_parts: u32,
    /// Number of parts that the node keeps using until it receives the response.
    pub parts_in_use: u32,
}

/// The nodes' shares of one rate limit.
#[derive(Clone, Debug, Default)]
pub struct PaceShares {
    nodes: BTreeMap<String, NodeShare>,
}

#[derive(Clone, Copy, Debug)]
struct NodeShare {
    /// Sequence number of the node's request. An older request that arrives late changes nothing.
    sequence: u64,
    parts_held: u32,
    total_parts: u32,
    expires_at: UnixMs,
}

impl PaceShares {
    /// Returns how many parts the node may use. The grant is valid for [`SHARE_LEASE`], measured from just before the
    /// node sent the request. `sequence` increases with every request of a node.
    ///
    /// Parts that a node must give up count as held until it reports using fewer.
    pub fn request(&mut self, now: UnixMs, node: &str, sequence: u64, request: &ShareRequest) -> u32 {
        if self.nodes.get(node).is_some_and(|share| share.sequence >= sequence) {
            return 0;
        }
        self.nodes.retain(|name, share| name == node || share.expires_at > now);
        self.nodes.remove(node);
        if request.total_parts == 0 {
            return 0;
        }
        let node_count = u32::try_from(self.nodes.len()).unwrap_or(u32::MAX).saturating_add(1);
        let node_index = self.nodes.keys().take_while(|name| name.as_str() < node).count();
        let gets_remainder = u32::try_from(node_index).unwrap_or(u32::MAX) < request.total_parts % node_count;
        let fair_share = request.total_parts / node_count + u32::from(gets_remainder);
        let parts_held_by_others: u64 = self.nodes.values().map(|share| share.scaled_to(request.total_parts)).sum();
        let parts_free = u64::from(request.total_parts).saturating_sub(parts_held_by_others);
        let granted_parts = fair_share.min(u32::try_from(parts_free).unwrap_or(u32::MAX));
        let share = NodeShare {
            sequence,
            parts_held: granted_parts.max(request.parts_in_use),
            total_parts: request.total_parts,
            expires_at: now.plus(SHARE_LEASE),
        };
        self.nodes.insert(node.to_owned(), share);
        granted_parts
    }
}

impl NodeShare {
    /// Rescales the share to a limit with `total_parts` parts. Nodes disagree on that total while a changed limit
    /// propagates.
    fn scaled_to(&self, total_parts: u32) -> u64 {
        (u64::from(self.parts_held) * u64::from(total_parts)).div_ceil(u64::from(self.total_parts))
    }
}
