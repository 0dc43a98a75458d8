//! Lookups of many keys across shards: one call on a single server, one call per shard on Redis Cluster. An unavailable
//! shard fails only its own keys.

use std::future::Future;

use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_domain::Key;

use crate::codec::Result;
use crate::store::RedisStore;

impl RedisStore {
    /// Returns the key's group: its shard on Redis Cluster, otherwise 0. One script call can access any keys of a
    /// group.
    pub(super) fn script_group(&self, key: &Key) -> u16 {
        if self.client.is_cluster() { self.key_names.shard_of(key) } else { 0 }
    }

    /// Looks up `keys` in groups and returns the results in the same order. `fetch` receives keys that a single script
    /// call can access and returns one result per key.
    pub(super) async fn fetch_grouped<T, Fetch>(
        &self,
        keys: Vec<Key>,
        fetch: impl Fn(Vec<Key>) -> Fetch,
    ) -> Vec<Result<T>>
    where
        Fetch: Future<Output = Vec<Result<T>>>,
    {
        if keys.len() == 1 || !self.client.is_cluster() && (1..=MAX_BATCH_ITEMS).contains(&keys.len()) {
            return fetch(keys).await;
        }
        let group_of = |index: &usize| self.script_group(&keys[*index]);
        let mut grouped_indexes: Vec<usize> = (0..keys.len()).collect();
        grouped_indexes.sort_by_key(group_of);
        let batches =
            grouped_indexes.chunk_by(|a, b| group_of(a) == group_of(b)).flat_map(|batch| batch.chunks(MAX_BATCH_ITEMS));
        let calls = batches.map(|batch| fetch(batch.iter().map(|index| keys[*index]).collect()));
        let results = futures::future::join_all(calls).await.into_iter().flatten();
        let mut indexed_results: Vec<(usize, Result<T>)> = grouped_indexes.iter().copied().zip(results).collect();
        indexed_results.sort_by_key(|(index, _)| *index);
        indexed_results.into_iter().map(|(_, result)| result).collect()
    }
}
