//! Each node's share of the providers' send rate limits: one hash per limit, all in the installation's hash slot.

use async_trait::async_trait;
use belfry_core::ports::paces::{MAX_RATE_LIMITS_PER_CALL, PaceStore, SHARE_LEASE, ShareRequest};

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, decimal_arg, signed_arg};

#[async_trait]
impl PaceStore for RedisStore {
    async fn acquire_shares(&self, node: &str, request_number: u64, requests: Vec<ShareRequest>) -> Result<Vec<u32>> {
        let mut shares = Vec::with_capacity(requests.len());
        for request_batch in requests.chunks(MAX_RATE_LIMITS_PER_CALL) {
            shares.extend(self.request_share_batch(node, request_number, request_batch).await?);
        }
        Ok(shares)
    }
}

impl RedisStore {
    async fn request_share_batch(
        &self,
        node: &str,
        request_number: u64,
        requests: &[ShareRequest],
    ) -> Result<Vec<u32>> {
        let keys =
            requests.iter().map(|request| self.key_names.installation(&format!("pace:{}", request.provider))).collect();
        let lease_ms = i64::try_from(SHARE_LEASE.as_millis()).unwrap_or(i64::MAX);
        let mut args =
            vec![self.time_arg(), node.as_bytes().to_vec(), decimal_arg(request_number), signed_arg(lease_ms)];
        args.extend(
            requests.iter().flat_map(|request| [decimal_arg(request.total_parts), decimal_arg(request.parts_in_use)]),
        );
        let script = &self.scripts.pace_shares;
        let call = ScriptCall { script, keys, args, wait_for: WaitFor::Executed, generation: None };
        let reply = replies::into_list(self.client.run(call).await?)?;
        let shares = reply
            .iter()
            .map(|share| u32::try_from(replies::parse_i64(share)?).map_err(|_| corrupt("a rate limit share")))
            .collect::<Result<Vec<u32>>>()?;
        if shares.len() == requests.len() { Ok(shares) } else { Err(corrupt("the list of rate limit shares")) }
    }
}
