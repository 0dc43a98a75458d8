//! Takes the shards from the nodes of an older release, through two keys that those obey: a shard grants no claim before
//! the time in `quiet`, and a node that finds a new `era` reads the markers before it does anything else there.

use futures::future::try_join_all;

use crate::client::WaitFor;
use crate::codec::Result;
use crate::recovery::RECOVERY_QUIET_PERIOD;
use crate::store::{RedisStore, ShardCall, decimal_arg};

impl RedisStore {
    /// # Errors
    /// A shard cannot take a durable write, for example because it is down or full.
    pub async fn ensure_every_shard_is_writable(&self) -> Result<()> {
        let shards = 0..self.key_names.shard_count();
        try_join_all(shards.map(|shard| self.write_probe(shard, WaitFor::Durable))).await.map(drop)
    }

    /// Keeps every node from claiming for the next few seconds. Claims resume by themselves unless this is repeated.
    ///
    /// # Errors
    /// A shard is unavailable.
    pub async fn pause_claims(&self) -> Result<()> {
        self.run_hand_over(None).await
    }

    /// Starts a new era on every shard, which stops even a node that was frozen when the format's marker was set.
    ///
    /// # Errors
    /// A shard is unavailable.
    pub async fn fence_older_nodes(&self) -> Result<()> {
        // The name has no fork, so no node takes this era for a loss.
        self.run_hand_over(Some(&format!("{}-upgrade", self.clock.now().0))).await
    }

    async fn run_hand_over(&self, new_era: Option<&str>) -> Result<()> {
        // As long as a recovery's period, so that neither cuts the other short.
        let quiet_ms = u64::try_from(RECOVERY_QUIET_PERIOD.as_millis()).unwrap_or(u64::MAX);
        let calls = (0..).zip(&self.shards).map(|(shard, shard_state)| async move {
            let args = [decimal_arg(quiet_ms)].into_iter().chain(new_era.map(Vec::from)).collect();
            let script = &self.scripts.hand_over;
            self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Durable }).await?;
            if let Some(era) = new_era {
                shard_state.set_era(era.to_owned());
            }
            Ok(())
        });
        try_join_all(calls).await.map(drop)
    }
}
