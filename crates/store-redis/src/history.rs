//! Moves finished records to the history store and restores them. `lua/take_movable.lua` describes how they are found.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use async_trait::async_trait;
use belfry_core::message::attachments::{AttachmentBlob, AttachmentId, DIGEST_LEN};
use belfry_core::ports::changes::{CHANGE_PAGE_SIZE, Change, ChangeEntry, ChangeLogHead, ChangePosition};
use belfry_core::ports::history::{
    LiveRecordStore, LiveState, MovableBatch, MovableRequest, MovedTombstone, PositionedPage, RebuiltTombstone,
    RecordContent, RestoreRequest, WholeRecord,
};
use belfry_core::ports::search::SearchQuery;
use belfry_core::ports::support::DuplicateRequest;
use belfry_domain::NotificationId;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use futures::future::{join_all, try_join_all};
use redis::Value;

use crate::accept::read_record;
use crate::client::WaitFor;
use crate::codec::{self, HeaderReader, Result, corrupt, layout};
use crate::replies;
use crate::script::Script;
use crate::search::{global_position, parse_low_byte, shard_position};
use crate::store::{RedisStore, ShardCall, decimal_arg, signed_arg, successful_replies};

/// A shard returns no further records once they add up to this many bytes.
const MAX_BYTES_PER_CALL: u32 = 1 << 20;
/// Maximum number of records that one script call leases, so that it delays other clients only briefly.
const MAX_RECORDS_PER_CALL: u16 = 256;
/// Later than any stored time.
const END_OF_TIME_MS: i64 = (1 << 48) - 1;

/// The script arguments for one notification.
type NotificationArgs = (NotificationId, Vec<Vec<u8>>);
pub(super) type AttachmentContents = HashMap<[u8; DIGEST_LEN], Arc<[u8]>>;

#[async_trait]
impl LiveRecordStore for RedisStore {
    async fn take_movable(&self, request: MovableRequest) -> Result<MovableBatch> {
        self.ensure_clock_in_sync()?;
        let calls = (0..self.key_names.shard_count()).map(|shard| self.take_movable_from_shard(shard, request));
        let mut batch = MovableBatch::default();
        for shard_batch in successful_replies(join_all(calls).await)? {
            batch.records.extend(shard_batch.records);
            batch.has_more |= shard_batch.has_more;
        }
        Ok(batch)
    }

    async fn replace_with_moved(&self, batch: Vec<MovedTombstone>) -> Result<Vec<bool>> {
        let to_item = |moved: &MovedTombstone| -> Result<NotificationArgs> {
            Ok((moved.tombstone.id, vec![codec::encode_tombstone(&moved.tombstone, Some(moved.revision))?]))
        };
        let items = batch.iter().map(to_item).collect::<Result<_>>()?;
        let args = [signed_arg(self.clock.now().0)];
        let shard_replies =
            self.run_script_per_shard(&self.scripts.replace_with_moved, &args, items, WaitFor::Durable).await;
        flags_in_order(batch.len(), successful_replies(shard_replies)?)
    }

    async fn restore(&self, batch: Vec<RestoreRequest>) -> Result<Vec<bool>> {
        let to_item = |request: RestoreRequest| -> Result<NotificationArgs> {
            Ok((request.whole.record.notification.id, codec::encode_restore_args(request)?))
        };
        let items = batch.into_iter().map(to_item).collect::<Result<_>>()?;
        self.write_records(&self.scripts.restore, &[signed_arg(self.clock.now().0)], items).await
    }

    async fn look_up(&self, ids: Vec<NotificationId>) -> Result<Vec<LiveState>> {
        let items = ids.iter().map(|id| (*id, Vec::new())).collect();
        let mut states = vec![LiveState::Absent; ids.len()];
        for shard_reply in self.run_script_per_shard(&self.scripts.look_up, &[], items, WaitFor::Executed).await {
            for (index, reply) in shard_reply? {
                states[index] = parse_live_state(ids[index], reply)?;
            }
        }
        Ok(states)
    }

    async fn erase_moved(&self, batch: Vec<Tombstone>) -> Result<Vec<bool>> {
        let to_rebuilt = |tombstone| RebuiltTombstone { tombstone, moved_revision: None, position: 0 };
        self.write_tombstones("erase", batch.into_iter().map(to_rebuilt).collect()).await
    }

    async fn rebuild_tombstones(&self, batch: Vec<RebuiltTombstone>) -> Result<Vec<bool>> {
        self.write_tombstones("rebuild", batch).await
    }

    async fn search_with_positions(&self, query: SearchQuery) -> Result<PositionedPage> {
        self.scan_index(&query).await
    }

    async fn count_records(&self) -> Result<u64> {
        let calls = (0..self.key_names.shard_count()).map(|shard| {
            let (script, keys, args) = (&self.scripts.count_records, Vec::new(), Vec::new());
            self.run_for_value(ShardCall { shard, script, keys, args, wait_for: WaitFor::Executed })
        });
        try_join_all(calls).await?.iter().map(|count| replies::parse_i64(count).map(i64::cast_unsigned)).sum()
    }

    fn enable_change_log(&self) {
        self.has_history.store(true, Ordering::SeqCst);
    }

    fn change_partition_count(&self) -> u16 {
        self.key_names.shard_count() + 1
    }

    async fn append_change(&self, change: Change) -> Result<()> {
        self.run_change_log_op(0, &self.logged("append", &change), 0, WaitFor::Durable).await.map(drop)
    }

    async fn pending_changes(&self, partition: u16) -> Result<Vec<ChangeEntry>> {
        let reply =
            self.run_change_log_op(partition, "pending", CHANGE_PAGE_SIZE.into(), self.wait_before_copy()).await?;
        let parse_entry = |[version, previous_version, body]: [Value; 3]| {
            Ok(ChangeEntry {
                position: ChangePosition { version: replies::parse_i64(&version)?, partition },
                previous_version: replies::parse_i64(&previous_version)?,
                body: replies::into_bytes(body)?,
            })
        };
        replies::into_rows(reply)?.into_iter().map(parse_entry).collect()
    }

    async fn remove_changes(&self, last: ChangePosition) -> Result<()> {
        self.run_change_log_op(last.partition, "remove", last.version, WaitFor::Executed).await.map(drop)
    }

    async fn change_log_head(&self, partition: u16) -> Result<ChangeLogHead> {
        let reply = self.run_change_log_op(partition, "head", 0, WaitFor::Executed).await?;
        let [version, replayed] = replies::into_array(reply)?;
        Ok(ChangeLogHead { version: replies::parse_i64(&version)?, replayed_version: replies::parse_i64(&replayed)? })
    }

    async fn mark_replayed(&self, last: ChangePosition) -> Result<()> {
        self.run_change_log_op(last.partition, "replayed", last.version, WaitFor::Durable).await.map(drop)
    }
}

impl RedisStore {
    async fn take_movable_from_shard(&self, shard: u16, request: MovableRequest) -> Result<MovableBatch> {
        let MovableRequest { now, move_after, lease, limit } = request;
        let changed_at_cutoff = if move_after.is_zero() { END_OF_TIME_MS } else { now.minus(move_after).0 };
        let mut args = [now.0, changed_at_cutoff, now.plus(lease).0].map(signed_arg).to_vec();
        args.extend([decimal_arg(limit.clamp(1, MAX_RECORDS_PER_CALL)), decimal_arg(MAX_BYTES_PER_CALL)]);
        // Wait for durability, so that the history store never gets a revision that a failover then rolls back.
        let script = &self.scripts.take_movable;
        let call = ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Durable };
        let [has_more, records_reply, attachments] = replies::into_array(Value::Array(self.run_on_shard(call).await?))?;
        let mut contents = AttachmentContents::new();
        for [digest, content] in replies::into_rows::<2>(attachments)? {
            let digest = replies::into_bytes(digest)?.try_into().map_err(|_| corrupt("an attachment's digest"))?;
            contents.insert(digest, replies::into_bytes(content)?.into());
        }
        let (mut record_values, mut records) = (replies::into_list(records_reply)?.into_iter(), Vec::new());
        while let Some(value) = record_values.next() {
            let value = replies::into_bytes(value)?;
            let duplicate_lines = record_values.next().ok_or_else(|| corrupt("a script reply"))?;
            let low_byte = parse_low_byte(record_values.next(), shard)?;
            let delivery_count = HeaderReader(&value).read_usize(layout::notification::DELIVERY_COUNT)?;
            let deliveries = record_values.by_ref().take(delivery_count).collect();
            // An unreadable record stays until it expires, and does not block the others.
            records.extend(decode_whole_record(low_byte, &value, duplicate_lines, deliveries, &contents).ok());
        }
        Ok(MovableBatch { records, has_more: replies::parse_i64(&has_more)? == 1 })
    }

    pub(super) async fn write_tombstones(&self, operation: &str, batch: Vec<RebuiltTombstone>) -> Result<Vec<bool>> {
        let to_item = |rebuilt: &RebuiltTombstone| -> Result<NotificationArgs> {
            Ok((rebuilt.tombstone.id, vec![codec::encode_tombstone(&rebuilt.tombstone, rebuilt.moved_revision)?]))
        };
        let items = batch.iter().map(to_item).collect::<Result<_>>()?;
        let position = batch.iter().map(|rebuilt| shard_position(rebuilt.position)).max().unwrap_or(0);
        self.observe_position(position);
        let args = [operation.into(), signed_arg(self.clock.now().0), decimal_arg(position)];
        self.write_records(&self.scripts.write_tombstones, &args, items).await
    }

    /// Runs a write script that returns one boolean per item, and waits for durability. Fails if any shard fails.
    async fn write_records(
        &self,
        script: &Script,
        args: &[Vec<u8>],
        items: Vec<NotificationArgs>,
    ) -> Result<Vec<bool>> {
        let item_count = items.len();
        let shard_replies = self.run_script_per_shard(script, args, items, WaitFor::Durable).await;
        flags_in_order(item_count, shard_replies.into_iter().collect::<Result<_>>()?)
    }

    /// Runs a script once on each shard that has items, passing `shared_args` before the items' own arguments. Returns
    /// one result per shard, with each item's index in `items` and its reply.
    async fn run_script_per_shard(
        &self,
        script: &Script,
        shared_args: &[Vec<u8>],
        items: Vec<NotificationArgs>,
        wait_for: WaitFor,
    ) -> Vec<Result<Vec<(usize, Value)>>> {
        let mut by_shard: BTreeMap<u16, (Vec<usize>, ShardCall<'_>)> = BTreeMap::new();
        for (index, (id, args)) in items.into_iter().enumerate() {
            let shard = self.key_names.shard_of(&id.0);
            let (indexes, call) = by_shard.entry(shard).or_insert_with(|| {
                (Vec::new(), ShardCall { shard, script, keys: Vec::new(), args: shared_args.to_vec(), wait_for })
            });
            indexes.push(index);
            call.keys.push(self.key_names.notification(id));
            call.args.extend(args);
        }
        let mut calls = Vec::with_capacity(by_shard.len());
        for (indexes, call) in by_shard.into_values() {
            calls.push(self.run_for_indexed_replies(indexes, call));
        }
        join_all(calls).await
    }

    async fn run_for_indexed_replies(&self, indexes: Vec<usize>, call: ShardCall<'_>) -> Result<Vec<(usize, Value)>> {
        let item_replies = replies::into_list(self.run_for_value(call).await?)?;
        if item_replies.len() != indexes.len() {
            return Err(corrupt("a script reply"));
        }
        Ok(indexes.into_iter().zip(item_replies).collect())
    }
}

/// Returns each item's boolean reply in input order; `false` for an item without a reply.
fn flags_in_order(item_count: usize, shard_replies: Vec<Vec<(usize, Value)>>) -> Result<Vec<bool>> {
    let mut flags = vec![false; item_count];
    for (index, reply) in shard_replies.into_iter().flatten() {
        flags[index] = replies::parse_i64(&reply)? == 1;
    }
    Ok(flags)
}

fn parse_live_state(id: NotificationId, reply: Value) -> Result<LiveState> {
    if let Value::Array(values) = reply {
        let (record, _) = read_record(values)?.ok_or_else(|| corrupt("a record"))?;
        return Ok(LiveState::Record(Box::new(record)));
    }
    replies::into_optional_bytes(reply)?.map_or(Ok(LiveState::Absent), |value| codec::read_tombstone_state(id, &value))
}

pub(super) fn decode_whole_record(
    low_byte: u16,
    value: &[u8],
    duplicate_lines: Value,
    deliveries: Vec<Value>,
    contents: &AttachmentContents,
) -> Result<WholeRecord> {
    let decoded = codec::read_notification(value)?;
    let to_delivery = |value| -> Result<_> { Ok(codec::read_delivery(&replies::into_bytes(value)?)?.delivery) };
    let deliveries = deliveries.into_iter().map(to_delivery).collect::<Result<_>>()?;
    // An attachment whose content has been deleted from Redis is left out of the exported record.
    let to_attachment = |digest: &[u8]| {
        let digest: [u8; DIGEST_LEN] = digest.try_into().ok()?;
        Some(AttachmentBlob { id: AttachmentId::from_bytes(digest), content: Arc::clone(contents.get(&digest)?) })
    };
    let attachments = codec::attachment_digests(value)?.chunks(DIGEST_LEN).filter_map(to_attachment).collect();
    let mut duplicates = Vec::new();
    if let Value::Array(lines) = duplicate_lines {
        for line in lines {
            duplicates.extend(DuplicateRequest::parse_line(&replies::into_string(line)?));
        }
    }
    let (notification, duplicate_count) = (decoded.notification, decoded.duplicate_count);
    Ok(WholeRecord {
        position: global_position(HeaderReader(value).read_u64(layout::notification::POSITION)?, low_byte),
        record: NotificationRecord { notification, deliveries, duplicate_count },
        content: decoded.inputs.map(|inputs| RecordContent { inputs, attachments }),
        duplicates,
    })
}
