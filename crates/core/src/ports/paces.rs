//! Storage for the nodes' shares of provider rate limits. A limit applies to the whole installation and each sending
//! node uses a share of it; the store ensures that the shares never add up to more than the limit.

use async_trait::async_trait;
pub use belfry_domain::pace_share::{SHARE_LEASE, ShareRequest};

use super::StoreError;

/// Maximum number of rate limits in one call.
pub const MAX_RATE_LIMITS_PER_CALL: usize = 128;

#[async_trait]
pub trait PaceStore: Send + Sync + 'static {
    /// Returns how many parts of each limit this node may use, in request order. A grant is valid for [`SHARE_LEASE`],
    /// counted from just before the call. `node` is generated anew at every start. `sequence` increases with each of a
    /// node's calls, and an earlier call is ignored once a later one has been received. Uses the store's clock: if that
    /// steps forward, or a server loses the shares, the limit may be exceeded for one lease.
    async fn acquire_shares(
        &self,
        node: &str,
        sequence: u64,
        requests: Vec<ShareRequest>,
    ) -> Result<Vec<u32>, StoreError>;
}
