//! What a copy does with the shards' [recovery](crate::recovery) state.

use super::RedisCopy;
use super::encode::Batch;
use crate::codec::Result;

impl RedisCopy {
    /// Starts a new era on every shard. A running node must then read the markers before it accepts or claims
    /// anything, and workflows check for lost steps.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn start_new_era(&self) -> Result<()> {
        let names = &self.store.key_names;
        let era = format!("copy-{:x}", self.store.instance_id);
        let mut batch = Batch::default();
        for shard in 0..names.shard_count() {
            batch.write("SET", names.key_in_shard(shard, b"era"), "", era.as_str(), None);
        }
        self.write_entries(batch.entries).await?;
        self.store.shards.iter().for_each(|shard| shard.set_era(era.clone()));
        Ok(())
    }

    /// Returns the reports of past data losses.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn losses(&self) -> Result<Vec<String>> {
        let mut losses = Vec::new();
        for shard in 0..self.store.key_names.shard_count() {
            losses.extend(self.store.inspect_shard(shard).await?.losses);
        }
        Ok(losses)
    }
}
