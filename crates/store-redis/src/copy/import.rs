//! Writes batches of items.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::{Import, Item};
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::journal::JournalStore;
use belfry_core::ports::pauses::PauseStore;
use belfry_core::ports::records::{CommitResult, RecordStore};
use belfry_domain::NotificationId;
use futures::future::try_join_all;

use super::RedisCopy;
use super::encode::{Batch, Counter};
use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::replies;
use crate::store::ShardCall;

/// Long enough that registering one sink forgets no other.
const SINK_TTL: Duration = Duration::from_secs(3_650 * 86_400);
/// Bounds the memory of a copy. A forgotten content is sent again.
const MAX_REMEMBERED_CONTENTS: usize = 100_000;

/// Most writes are not durable on return.
#[async_trait]
impl Import for RedisCopy {
    async fn import(&self, items: Vec<Item>) -> Result<()> {
        let store = &*self.store;
        let mut batch = Batch::default();
        for item in items {
            batch.add(store, item)?;
        }
        self.encode_counters(&mut batch).await?;
        self.write_entries(batch.entries).await?;
        let mut calls = Vec::new();
        for ((shard, operation), call) in batch.notifications {
            calls.push(self.run_notifications_op(shard, operation, call.keys, call.args));
        }
        try_join_all(calls).await?;
        if store.commit_records(batch.records).await?.iter().any(|result| *result != CommitResult::Done) {
            return Err(StoreError::Unavailable("a shard did not store its records".into()));
        }
        let mut calls = Vec::new();
        for (version, value) in &batch.snapshots {
            calls.push(store.put_raw_snapshot(version, value.clone()));
        }
        if !batch.sinks.is_empty() {
            calls.push(store.register_sinks(batch.sinks, SINK_TTL));
        }
        try_join_all(calls).await?;
        let calls: Vec<_> = batch.pauses.iter().map(|pause| store.save_pause(pause)).collect();
        try_join_all(calls).await.map(drop)
    }

    fn needs_content(&self, notification: NotificationId, attachment: AttachmentId) -> bool {
        let mut sent = self.sent_contents.lock();
        if sent.len() == MAX_REMEMBERED_CONTENTS {
            sent.clear();
        }
        sent.insert((self.store.key_names.shard_of(&notification.0), attachment))
    }
}

impl RedisCopy {
    /// Puts the expiry lists and journals in order. Call it after the last import.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn finish_import(&self) -> Result<()> {
        for shard in 0..self.store.key_names.shard_count() {
            while self.run_notifications_op(shard, "unstage", Vec::new(), Vec::new()).await? > 0 {}
        }
        // The copied workflow checkpoints must not match, because the source may have lost steps since.
        self.start_new_era().await
    }

    pub(super) async fn write_entries(&self, entries: BTreeMap<Vec<u8>, Vec<Vec<u8>>>) -> Result<()> {
        let mut calls = Vec::new();
        for (root, args) in entries {
            let script = &self.store.scripts.copy_entries;
            let call = ScriptCall { script, keys: vec![root], args, wait_for: WaitFor::Executed, generation: None };
            calls.push(self.store.client.run(call));
        }
        try_join_all(calls).await.map(drop)
    }

    /// Gives the group's own shard the part of each total that records have not brought to other shards.
    async fn encode_counters(&self, batch: &mut Batch) -> Result<()> {
        let mut groups: Vec<_> = batch.counters.iter().map(|counter| counter.group).collect();
        groups.dedup();
        let all_parts = self.counter_parts(&groups).await?;
        for Counter { group, name, total } in std::mem::take(&mut batch.counters) {
            let own_shard = self.store.key_names.shard_of(&group);
            let parts = all_parts.get(&(group, name.clone())).into_iter().flatten();
            let rest = total - parts.filter(|(shard, _)| **shard != own_shard).map(|(_, part)| part).sum::<i64>();
            let key = self.store.key_names.key_with_id(b"wf:c", &group);
            batch.write(if rest == 0 { "HDEL" } else { "HSET" }, key, name, rest.to_string(), None);
        }
        Ok(())
    }

    async fn run_notifications_op(
        &self,
        shard: u16,
        operation: &str,
        keys: Vec<Vec<u8>>,
        mut args: Vec<Vec<u8>>,
    ) -> Result<i64> {
        args.insert(0, operation.into());
        let script = &self.store.scripts.copy_notifications;
        let call = ShardCall { shard, script, keys, args, wait_for: WaitFor::Executed };
        replies::parse_i64(&self.store.run_for_value(call).await?)
    }
}
