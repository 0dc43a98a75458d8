//! Only the scripts of deliveries raise a shard's sequence number, by which a loss is [noticed](crate::recovery). The
//! other writes that callers rely on, such as opt-outs, revocations and erasures, are followed by one that does.

use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::store::{RedisStore, ShardCall};

impl RedisStore {
    /// Runs a script that has no sequence number, and tracks it if it is durable.
    pub(super) async fn run_tracked(&self, call: ScriptCall<'_>) -> Result<Value> {
        let written_key = call.keys.first().filter(|_| call.wait_for == WaitFor::Durable).cloned();
        let reply = self.client.run(call).await?;
        if let Some(key) = written_key {
            self.track_write(&key).await;
        }
        Ok(reply)
    }

    /// Follows a durable write to `key` with one that has a sequence number, on the same server. A failover that loses
    /// the first then loses the second too, and is reported.
    pub(super) async fn track_write(&self, key: &[u8]) {
        if let Some(shard) = self.shard_beside(key) {
            let wait_for = if self.client.waits_for_replicas() { WaitFor::Durable } else { WaitFor::Executed };
            // The write itself has succeeded, and must not be refused for this.
            Box::pin(self.advance_sequence(shard, wait_for)).await.ok();
        }
    }

    /// Makes sure that a loss of tracked writes beside `key` has been noticed, so that a used login code is not accepted
    /// in the moment after a restart.
    pub(super) async fn notice_lost_writes(&self, key: &[u8]) {
        let generation = self.client.generation();
        let is_unverified = |shard: &u16| !self.shards[usize::from(*shard)].is_verified(generation);
        if let Some(shard) = self.shard_beside(key).filter(is_unverified) {
            Box::pin(self.verify_shard(shard)).await;
        }
    }

    /// Returns a shard on the server that has `key`.
    pub(super) fn shard_beside(&self, key: &[u8]) -> Option<u16> {
        (0..self.key_names.shard_count()).find(|shard| self.client.shares_server(key, &self.key_names.sequence(*shard)))
    }

    /// Raises the shard's sequence number, also on a full server.
    pub(super) async fn advance_sequence(&self, shard: u16, wait_for: WaitFor) -> Result<()> {
        let script = self.scripts.probe.allowing_oom(true);
        self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args: Vec::new(), wait_for }).await.map(drop)
    }
}
