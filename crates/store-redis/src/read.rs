//! Read-only operations on notifications, deliveries and queue depths.

use std::collections::BTreeMap;

use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::deliveries::{LaneDepth, Owner, QueueDepths};
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, DeliveryId, NotificationId, UnixMs};
use redis::Value;

use crate::accept::read_record;
use crate::client::WaitFor;
use crate::codec::{self, Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, ShardCall, decimal_arg, signed_arg, successful_replies};

impl RedisStore {
    /// Runs a shard script whose reply is a single value.
    pub(super) async fn run_for_value(&self, call: ShardCall<'_>) -> Result<Value> {
        let [reply] = self.run_on_shard(call).await?.try_into().map_err(|_| corrupt("a script reply"))?;
        Ok(reply)
    }

    /// Loads the deliveries that exist and can be read.
    pub(super) async fn load_deliveries_from_shards(&self, ids: &[DeliveryId]) -> Result<Vec<Delivery>> {
        let mut by_shard: BTreeMap<u16, Vec<DeliveryId>> = BTreeMap::new();
        for id in ids {
            by_shard.entry(self.key_names.shard_of(&id.0)).or_default().push(*id);
        }
        let calls = by_shard.into_iter().map(|(shard, ids)| async move {
            let keys = ids.iter().map(|id| self.key_names.delivery(*id)).collect();
            let script = &self.scripts.load;
            let reply = self
                .run_for_value(ShardCall { shard, script, keys, args: Vec::new(), wait_for: WaitFor::Executed })
                .await?;
            Ok(ids.into_iter().zip(replies::into_list(reply)?))
        });
        let mut deliveries = Vec::new();
        for (id, value) in successful_replies(futures::future::join_all(calls).await)?.into_iter().flatten() {
            if let Some(value) = replies::into_optional_bytes(value)? {
                deliveries
                    .extend(self.skip_unreadable(id, codec::read_delivery(&value)).map(|decoded| decoded.delivery));
            }
        }
        Ok(deliveries)
    }

    /// Reads the records for the given notification or delivery keys, in order and without their template inputs.
    pub(super) async fn read_shard_records(
        &self,
        shard: u16,
        keys: Vec<Vec<u8>>,
    ) -> Result<Vec<Result<Option<NotificationRecord>>>> {
        let records = self.read_record_values(shard, keys).await?.into_iter();
        Ok(records.map(|values| Ok(read_record(values)?.map(|(record, _)| record))).collect())
    }

    /// Returns for each key the undecoded notification and its deliveries, or nothing if it does not exist.
    pub(super) async fn read_record_values(&self, shard: u16, keys: Vec<Vec<u8>>) -> Result<Vec<Vec<Value>>> {
        let script = &self.scripts.read;
        let reply = self
            .run_for_value(ShardCall { shard, script, keys, args: vec![b"1".to_vec()], wait_for: WaitFor::Executed })
            .await?;
        replies::into_list(reply)?.into_iter().map(replies::into_list).collect()
    }

    pub(super) async fn read_owned_record(
        &self,
        owner: &Owner,
        shard: u16,
        key: Vec<u8>,
    ) -> Result<Option<NotificationRecord>> {
        let stored_record = self.read_shard_records(shard, vec![key]).await?.into_iter().next().transpose()?.flatten();
        Ok(stored_record.filter(|record| owner.owns(record)))
    }

    pub(super) async fn read_stored_inputs(&self, id: NotificationId) -> Result<Option<String>> {
        let (shard, keys) = (self.key_names.shard_of(&id.0), vec![self.key_names.notification(id)]);
        let script = &self.scripts.read;
        let reply = self
            .run_for_value(ShardCall { shard, script, keys, args: vec![b"0".to_vec()], wait_for: WaitFor::Executed })
            .await?;
        let Some(record) = replies::into_list(reply)?.into_iter().next() else { return Ok(None) };
        let Some(value) = replies::into_list(record)?.into_iter().next() else { return Ok(None) };
        Ok(codec::read_notification(&replies::into_bytes(value)?)?.inputs)
    }

    pub(super) async fn read_attachment_contents(
        &self,
        notification_id: NotificationId,
        ids: &[AttachmentId],
    ) -> Result<Vec<Option<Vec<u8>>>> {
        let shard = self.key_names.shard_of(&notification_id.0);
        let keys = ids.iter().map(|id| self.key_names.attachment(shard, id)).collect();
        let script = &self.scripts.read_attachments;
        let reply = self
            .run_for_value(ShardCall { shard, script, keys, args: Vec::new(), wait_for: WaitFor::Executed })
            .await?;
        replies::into_list(reply)?.into_iter().map(replies::into_optional_bytes).collect()
    }

    pub(super) async fn fetch_tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>> {
        let shard = self.key_names.shard_of(&id.0);
        let (script, args) = (&self.scripts.fetch_tombstone, vec![id.0.as_bytes().to_vec()]);
        let reply =
            self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed }).await?;
        // Redis truncates a script's reply at the first nil.
        let Some(value) = reply.into_iter().next().map(replies::into_optional_bytes).transpose()?.flatten() else {
            return Ok(None);
        };
        codec::read_tombstone(id, &value).map(Some)
    }

    /// Reads on past unreadable deliveries, which stay at the head of the index.
    async fn overdue_receipts_in_shard(&self, shard: u16, now: UnixMs, limit: u16) -> Result<Vec<Delivery>> {
        let script = &self.scripts.overdue_receipts;
        let mut deliveries = BTreeMap::new();
        let mut offset = 0_u64;
        loop {
            let args = vec![signed_arg(now.0), decimal_arg(limit), decimal_arg(offset)];
            let call = ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed };
            let mut has_unreadable = false;
            for value in replies::into_list(self.run_for_value(call).await?)? {
                let [id, value] = replies::into_array(value)?;
                let id = DeliveryId(codec::decode_key(&replies::into_bytes(id)?)?);
                let decoded = codec::read_delivery(&replies::into_bytes(value)?);
                has_unreadable |= decoded.is_err();
                deliveries.extend(self.skip_unreadable(id, decoded).map(|decoded| (id, decoded.delivery)));
            }
            if !has_unreadable || deliveries.len() >= usize::from(limit) {
                return Ok(deliveries.into_values().collect());
            }
            offset += u64::from(limit);
        }
    }

    pub(super) async fn collect_overdue_receipts(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>> {
        let calls = (0..self.key_names.shard_count()).map(|shard| self.overdue_receipts_in_shard(shard, now, limit));
        let mut deliveries: Vec<Delivery> =
            successful_replies(futures::future::join_all(calls).await)?.into_iter().flatten().collect();
        deliveries.sort_by_key(|delivery| delivery.receipt_until);
        deliveries.truncate(usize::from(limit));
        Ok(deliveries)
    }

    pub(super) async fn sum_shard_depths(&self) -> Result<QueueDepths> {
        let calls = (0..self.key_names.shard_count()).map(|shard| {
            let script = &self.scripts.depths;
            self.run_on_shard(ShardCall {
                shard,
                script,
                keys: Vec::new(),
                args: Vec::new(),
                wait_for: WaitFor::Executed,
            })
        });
        let mut depths = QueueDepths::default();
        for reply in successful_replies(futures::future::join_all(calls).await)? {
            let [unknown_count, parked_count, oldest_unknown_score, lanes, hold, on_hold_count] =
                reply.try_into().map_err(|_| corrupt("a script reply"))?;
            depths.unknown_count += parse_count(&unknown_count)?;
            depths.parked_count += parse_count(&parked_count)?;
            depths.oldest_unknown_at =
                earliest_of(depths.oldest_unknown_at, replies::parse_score(&oldest_unknown_score)?.map(UnixMs));
            depths.restored_at = depths.restored_at.max(crate::hold::parse_hold(&hold)?);
            depths.on_hold_count += parse_count(&on_hold_count)?;
            for lane in replies::into_list(lanes)? {
                add_lane_depth(&mut depths.lanes, lane)?;
            }
        }
        depths.lanes.sort_by(|a, b| a.lane.cmp(&b.lane));
        Ok(depths)
    }
}

fn parse_count(value: &Value) -> Result<u64> {
    Ok(u64::try_from(replies::parse_i64(value)?).unwrap_or(0))
}

fn earliest_of(a: Option<UnixMs>, b: Option<UnixMs>) -> Option<UnixMs> {
    a.into_iter().chain(b).min()
}

fn add_lane_depth(lanes: &mut Vec<LaneDepth>, value: Value) -> Result<()> {
    let [name, waiting_count, sending_count, due_count, oldest_due] = replies::into_array(value)?;
    let lane = replies::into_string(name)?.parse().map_err(|_| corrupt("a lane"))?;
    let index = lanes.iter().position(|depth| depth.lane == lane).unwrap_or_else(|| {
        lanes.push(LaneDepth { lane, due: 0, waiting: 0, sending: 0, oldest_due_at: None });
        lanes.len() - 1
    });
    let depth = &mut lanes[index];
    depth.waiting += parse_count(&waiting_count)?;
    depth.sending += parse_count(&sending_count)?;
    depth.due += parse_count(&due_count)?;
    depth.oldest_due_at = earliest_of(depth.oldest_due_at, replies::parse_score(&oldest_due)?.map(UnixMs));
    Ok(())
}
