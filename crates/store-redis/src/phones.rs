//! The index of phone numbers, used to find the owners that an incoming SMS STOP applies to. `lua/phone_index.lua`
//! describes its format.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner, SmsSummary};
use belfry_domain::{Key, NotificationId};
use futures::future::{join_all, try_join_all};
use redis::Value;

use crate::client::WaitFor;
use crate::codec::{self, Result};
use crate::replies;
use crate::store::{RedisStore, ShardCall, signed_arg};

impl RedisStore {
    pub(super) async fn find_latest_sms(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>> {
        let shard_lookups =
            (0..self.key_names.shard_count()).map(|shard| self.find_latest_sms_in_shard(shard, address_hash));
        let mut sms_deliveries: Vec<(Owner, SmsSummary)> =
            try_join_all(shard_lookups).await?.into_iter().flatten().collect();
        sms_deliveries.sort_by_key(|(_, sms)| sms.created_at);
        // An owner's later entry replaces its earlier ones.
        let by_owner: BTreeMap<_, _> =
            sms_deliveries.into_iter().map(|(owner, sms)| ((owner.tenant, owner.environment), sms)).collect();
        Ok(by_owner.into_iter().map(|((tenant, environment), sms)| (Owner { tenant, environment }, sms)).collect())
    }

    pub(super) async fn backfill_phone_index(&self) -> Result<()> {
        // Run every backfill to completion, so that an unavailable shard does not interrupt the others.
        join_all((0..self.key_names.shard_count()).map(|shard| self.backfill_shard_phones(shard)))
            .await
            .into_iter()
            .collect()
    }

    async fn find_latest_sms_in_shard(&self, shard: u16, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>> {
        self.backfill_shard_phones(shard).await?;
        let (mut sms_deliveries, mut cursor) = (Vec::new(), Vec::new());
        loop {
            let args = vec![b"find".to_vec(), codec::phone_term(address_hash).to_vec(), cursor];
            let [ids, next_cursor] = replies::into_array(self.run_phones_script(shard, args).await?)?;
            for (_, owner, sms) in self.read_listed_sms(shard, ids).await? {
                if sms.address_hash == address_hash {
                    sms_deliveries.push((owner, sms));
                }
            }
            cursor = replies::into_bytes(next_cursor)?;
            if cursor.is_empty() {
                return Ok(sms_deliveries);
            }
        }
    }

    /// Indexes the records that an early release stored without indexing, one epoch (index segment) at a time.
    /// Safe to interrupt, and to run on several nodes at once.
    async fn backfill_shard_phones(&self, shard: u16) -> Result<()> {
        loop {
            let unindexed_range = self.run_phones_script(shard, vec![b"unindexed".to_vec()]).await?;
            let [range_start, range_end, gap_end, ids] = replies::into_array(unindexed_range)?;
            let range_start = replies::parse_i64(&range_start)?;
            if range_start >= replies::parse_i64(&gap_end)? {
                return Ok(());
            }
            let mut args = vec![b"add".to_vec(), signed_arg(range_start), signed_arg(replies::parse_i64(&range_end)?)];
            for (id, _, sms) in self.read_listed_sms(shard, ids).await? {
                args.extend([id.as_bytes().to_vec(), codec::phone_term(&sms.address_hash).to_vec()]);
            }
            self.run_phones_script(shard, args).await?;
        }
    }

    /// Reads the SMS deliveries of the records whose ids a script returned, each with its record's id and owner. Leaves
    /// out records that are corrupt or have been deleted since.
    async fn read_listed_sms(&self, shard: u16, ids: Value) -> Result<Vec<(Key, Owner, SmsSummary)>> {
        let mut keys: Vec<Key> = Vec::new();
        for id in replies::into_list(ids)? {
            keys.push(codec::decode_key(&replies::into_bytes(id)?)?);
        }
        let mut listed_sms = Vec::with_capacity(keys.len());
        for batch in keys.chunks(MAX_BATCH_ITEMS) {
            let record_keys = batch.iter().map(|id| self.key_names.notification(NotificationId(*id))).collect();
            for (id, values) in batch.iter().zip(self.read_record_values(shard, record_keys).await?) {
                let mut values = values.into_iter().flat_map(replies::into_bytes);
                let Some(Ok(owner)) = values.next().as_deref().map(codec::read_owner) else { continue };
                listed_sms
                    .extend(values.filter_map(|value| Some((*id, owner.clone(), codec::read_sms(&value).ok()??))));
            }
        }
        Ok(listed_sms)
    }

    async fn run_phones_script(&self, shard: u16, args: Vec<Vec<u8>>) -> Result<Value> {
        let script = &self.scripts.phones;
        let call = ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed };
        self.run_on_shard(call).await.map(Value::Array)
    }
}
