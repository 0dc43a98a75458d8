//! Pauses, stored in one small installation-wide hash, and the listing of deliveries waiting in the shards.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::holds::HeldPage;
use belfry_core::ports::pauses::{MAX_PAUSES, PauseId, PauseRecord, PauseStore, PutPauseResult, WaitingPage};
use belfry_core::store_rules::devices::sortable_time;
use belfry_core::stored;
use belfry_domain::{Notification, NotificationId, UnixMs};
use redis::Value;

use crate::client::WaitFor;
use crate::codec::layout::pause;
use crate::codec::{Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

/// Decodes a stored pause. The start time is stored in a prefix before the JSON, so that overwriting a pause preserves
/// it.
fn decode_pause(value: &[u8]) -> Result<PauseRecord> {
    let (times, body) = value.split_at_checked(pause::LEN).ok_or_else(|| corrupt("a pause"))?;
    let mut record: PauseRecord = stored::decode("a pause", body)?;
    record.pause.since = parse_start_time(&times[pause::SINCE.offset..])?;
    Ok(record)
}

fn parse_start_time(digits: &[u8]) -> Result<UnixMs> {
    let millis = std::str::from_utf8(digits).ok().and_then(|text| text.parse().ok());
    millis.map(UnixMs).ok_or_else(|| corrupt("a pause"))
}

fn decode_pauses(values: Value) -> Result<Vec<PauseRecord>> {
    let mut pauses: Vec<PauseRecord> = replies::into_list(values)?
        .into_iter()
        .map(|value| decode_pause(&replies::into_bytes(value)?))
        .collect::<Result<_>>()?;
    pauses.sort_by_key(PauseRecord::id);
    Ok(pauses)
}

fn pause_hash_field(id: PauseId) -> Vec<u8> {
    id.0.to_string().into_bytes()
}

#[async_trait]
impl PauseStore for RedisStore {
    async fn save_pause(&self, record: &PauseRecord) -> Result<PutPauseResult> {
        let body = serde_json::to_vec(record).map_err(|_| StoreError::Corrupt("cannot serialize a pause".into()))?;
        let until = sortable_time(record.pause.until.unwrap_or(UnixMs(i64::MAX))).into_bytes();
        let start_time = sortable_time(record.pause.since).into_bytes();
        let args = vec![pause_hash_field(record.id()), until, start_time, body, decimal_arg(MAX_PAUSES as u64)];
        let reply = self.run_installation_op("put_pause", args, WaitFor::Durable).await?;
        self.track_write(&self.key_names.installation("install")).await;
        let reply = replies::into_bytes(reply.ok_or_else(|| corrupt("a script reply"))?)?;
        let Some((existed_flag, start_time)) = reply.split_first() else { return Ok(PutPauseResult::TooMany) };
        let mut pause = Box::new(record.clone());
        pause.pause.since = parse_start_time(start_time)?;
        Ok(PutPauseResult::Stored { pause, is_new: *existed_flag != b'1' })
    }

    async fn remove_pause(&self, id: PauseId) -> Result<Option<PauseRecord>> {
        let removed_value =
            self.run_installation_op("drop_pause", vec![pause_hash_field(id)], WaitFor::Durable).await?;
        let removed_value = removed_value.map(replies::into_optional_bytes).transpose()?.flatten();
        removed_value.as_deref().map(decode_pause).transpose()
    }

    async fn list_pauses(&self) -> Result<Vec<PauseRecord>> {
        let reply = self.run_installation_op("pauses", Vec::new(), WaitFor::Executed).await?;
        decode_pauses(reply.ok_or_else(|| corrupt("a script reply"))?)
    }

    async fn remove_expired_pauses(&self, now: UnixMs) -> Result<Vec<PauseRecord>> {
        self.ensure_clock_in_sync()?;
        let reply =
            self.run_installation_op("drop_over", vec![sortable_time(now).into_bytes()], WaitFor::Durable).await?;
        decode_pauses(reply.ok_or_else(|| corrupt("a script reply"))?)
    }

    async fn list_waiting(&self, after: Option<&str>, limit: u16, include_notifications: bool) -> Result<WaitingPage> {
        self.load_waiting_page(self.list_due_by(("+inf", ""), after, limit).await?, include_notifications).await
    }
}

impl RedisStore {
    pub(super) async fn load_waiting_page(&self, page: HeldPage, include_notifications: bool) -> Result<WaitingPage> {
        let ids =
            page.deliveries.iter().map(|delivery| delivery.notification).filter(|_| include_notifications).collect();
        let notifications_by_id = self.load_readable_notifications(&ids).await?;
        let deliveries_with_notifications = page.deliveries.into_iter().map(|delivery| {
            let notification = notifications_by_id.get(&delivery.notification).cloned();
            (delivery, notification)
        });
        Ok(WaitingPage { deliveries: deliveries_with_notifications.collect(), next_cursor: page.next_cursor })
    }

    /// Loads the given notifications, skipping any that are missing or unreadable.
    pub(super) async fn load_readable_notifications(
        &self,
        ids: &BTreeSet<NotificationId>,
    ) -> Result<BTreeMap<NotificationId, Notification>> {
        let mut by_shard: BTreeMap<u16, Vec<Vec<u8>>> = BTreeMap::new();
        for id in ids {
            by_shard.entry(self.key_names.shard_of(&id.0)).or_default().push(self.key_names.notification(*id));
        }
        let reads = by_shard.into_iter().map(|(shard, keys)| self.read_shard_records(shard, keys));
        let records_by_shard = futures::future::try_join_all(reads).await?;
        let readable_records = records_by_shard.into_iter().flatten().filter_map(Result::ok).flatten();
        Ok(readable_records.map(|record| (record.notification.id, record.notification)).collect())
    }
}
