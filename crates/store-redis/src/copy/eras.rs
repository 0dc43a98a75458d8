//! What a copy does with the shards' [recovery](crate::recovery) state.

use std::collections::BTreeSet;

use belfry_core::history_status::RedisLoss;

use super::RedisCopy;
use super::encode::Batch;
use crate::codec::Result;
use crate::era::{lost_period, name_of_loss};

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

    /// Returns the periods in which any shard may have lost writes.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn lost_periods(&self) -> Result<Vec<RedisLoss>> {
        let mut eras = BTreeSet::new();
        for shard in 0..self.store.key_names.shard_count() {
            eras.extend(self.store.inspect_shard(shard).await?.eras);
        }
        // Every shard begins an era after one failover, so merge the periods that overlap.
        let mut periods: Vec<RedisLoss> = Vec::new();
        for mut period in eras.iter().filter_map(|era| lost_period(era)) {
            while let Some(earlier) = periods.pop_if(|earlier| earlier.until >= period.since) {
                period.since = period.since.min(earlier.since);
            }
            periods.push(period);
        }
        Ok(periods)
    }

    /// Makes every shard remember these periods, as if it had begun an era after each.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn add_lost_periods(&self, periods: &[RedisLoss]) -> Result<()> {
        let names = &self.store.key_names;
        let mut batch = Batch::default();
        for shard in 0..names.shard_count() {
            for period in periods {
                batch.write("RPUSH", names.key_in_shard(shard, b"x:3"), "", name_of_loss(*period), None);
            }
        }
        self.write_entries(batch.entries).await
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
