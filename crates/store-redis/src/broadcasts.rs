//! Stores broadcasts. An owner's broadcasts are in one hash, in the shard chosen by the owner's digest. Chunks of
//! audience rows are spread over all shards. Updates are compare-and-swap on the revision.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::broadcasts::{
    ActiveBroadcastPage, BroadcastStore, ChunkId, CreateBroadcastResult, MAX_ACTIVE_PAGE_SIZE, MAX_BROADCASTS,
    MAX_CHUNKS_PER_DELETE, broadcast_owner,
};
use belfry_core::ports::deliveries::Owner;
use belfry_core::stored;
use belfry_domain::BroadcastId;
use belfry_domain::broadcast::Broadcast;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::layout::{BROADCAST_REV_LEN, NAME_DIGEST_LEN};
use crate::codec::{Result, corrupt, parse_shard_cursor};
use crate::keys::hash_owner;
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

fn encode_rev(rev: u64) -> Vec<u8> {
    format!("{rev:0BROADCAST_REV_LEN$}").into_bytes()
}

pub(super) fn encode_broadcast(broadcast: &Broadcast) -> Result<Vec<u8>> {
    let mut value = encode_rev(broadcast.rev);
    serde_json::to_writer(&mut value, broadcast)
        .map_err(|_| StoreError::Corrupt("cannot serialize a broadcast".into()))?;
    Ok(value)
}

fn decode_broadcast(value: &[u8]) -> Result<Broadcast> {
    let body = value.get(BROADCAST_REV_LEN..).ok_or_else(|| corrupt("a broadcast"))?;
    stored::decode("a broadcast", body)
}

/// Returns a broadcast's member in the sorted set of active broadcasts.
pub(super) fn active_member(owner_digest: &[u8; NAME_DIGEST_LEN], id: BroadcastId) -> Vec<u8> {
    [owner_digest.as_slice(), id.0.as_bytes()].concat()
}

#[async_trait]
impl BroadcastStore for RedisStore {
    async fn create_broadcast(&self, broadcast: &Broadcast, content: &str) -> Result<CreateBroadcastResult> {
        let (owner_digest, encoded) = (hash_owner(&broadcast_owner(broadcast)), encode_broadcast(broadcast)?);
        let max_broadcasts = decimal_arg(MAX_BROADCASTS as u64);
        let args =
            vec![broadcast.id.0.as_bytes().to_vec(), encoded.clone(), content.as_bytes().to_vec(), max_broadcasts];
        let reply = self
            .run_broadcast_script("create", self.broadcast_keys(&owner_digest, broadcast.id), args, WaitFor::Durable)
            .await?;
        let mut fields = replies::into_list(reply)?.into_iter();
        let (Some(stored_value), Some(stored_content)) = (fields.next(), fields.next()) else {
            return Ok(CreateBroadcastResult::TooMany);
        };
        let (stored_value, stored_content) =
            (replies::into_bytes(stored_value)?, replies::into_string(stored_content)?);
        if stored_value == encoded && stored_content == content {
            return Ok(CreateBroadcastResult::Created);
        }
        Ok(CreateBroadcastResult::Exists(Box::new(decode_broadcast(&stored_value)?), stored_content))
    }

    async fn write_broadcast(&self, updated: &Broadcast) -> Result<bool> {
        let owner_digest = hash_owner(&broadcast_owner(updated));
        let active_flag = if updated.needs_worker() { b"1" } else { b"0" };
        let args = vec![
            updated.id.0.as_bytes().to_vec(),
            encode_rev(updated.rev.saturating_sub(1)),
            encode_broadcast(updated)?,
            active_member(&owner_digest, updated.id),
            active_flag.to_vec(),
        ];
        let keys = self.broadcast_keys(&owner_digest, updated.id)[..2].to_vec();
        Ok(replies::parse_i64(&self.run_broadcast_script("write", keys, args, WaitFor::Durable).await?)? == 1)
    }

    async fn remove_broadcast(&self, broadcast: &Broadcast) -> Result<bool> {
        let owner_digest = hash_owner(&broadcast_owner(broadcast));
        let args = vec![
            broadcast.id.0.as_bytes().to_vec(),
            encode_rev(broadcast.rev),
            active_member(&owner_digest, broadcast.id),
        ];
        let keys = self.broadcast_keys(&owner_digest, broadcast.id);
        Ok(replies::parse_i64(&self.run_broadcast_script("remove", keys, args, WaitFor::Durable).await?)? == 1)
    }

    async fn get_broadcast(&self, owner: &Owner, id: BroadcastId) -> Result<Option<Broadcast>> {
        let keys = vec![self.key_names.broadcasts(&hash_owner(owner))];
        let args = vec![id.0.as_bytes().to_vec()];
        let stored_value = replies::into_bytes(self.run_broadcast_script("one", keys, args, WaitFor::Executed).await?)?;
        if stored_value.is_empty() { Ok(None) } else { decode_broadcast(&stored_value).map(Some) }
    }

    async fn get_broadcast_content(&self, owner: &Owner, id: BroadcastId) -> Result<Option<String>> {
        self.read_broadcast_text(self.key_names.broadcast_content(&hash_owner(owner), id)).await
    }

    async fn list_broadcasts(&self, owner: &Owner) -> Result<Vec<Broadcast>> {
        let keys = vec![self.key_names.broadcasts(&hash_owner(owner))];
        let stored_values =
            replies::into_list(self.run_broadcast_script("all", keys, Vec::new(), WaitFor::Executed).await?)?;
        let mut broadcasts: Vec<Broadcast> = stored_values
            .into_iter()
            .map(|value| decode_broadcast(&replies::into_bytes(value)?))
            .collect::<Result<_>>()?;
        broadcasts.sort_by_key(|broadcast| Reverse((broadcast.created_at, broadcast.id)));
        Ok(broadcasts)
    }

    async fn list_active_broadcasts(&self, after: Option<&str>, limit: u16) -> Result<ActiveBroadcastPage> {
        self.ensure_clock_in_sync()?;
        let limit = usize::from(limit.clamp(1, MAX_ACTIVE_PAGE_SIZE));
        let (first_shard, mut after) =
            after.and_then(parse_shard_cursor).map_or((0, None), |(shard, member)| (shard, Some(member)));
        let (mut page, mut last_error) = (ActiveBroadcastPage::default(), None);
        for shard in first_shard..self.key_names.shard_count() {
            let remaining_count = limit - page.broadcasts.len();
            let range_start = after.take().map_or_else(|| b"-".to_vec(), |member| [b"(".as_slice(), &member].concat());
            let entries = match self.active_broadcasts_in_shard(shard, range_start, remaining_count).await {
                Ok(entries) => entries,
                Err(error) => {
                    last_error = Some(error);
                    continue;
                }
            };
            let is_page_full = entries.len() >= remaining_count;
            let last_member = entries.last().map(|(member, _)| belfry_domain::hex(member));
            page.broadcasts.extend(entries.iter().filter_map(|(_, value)| decode_broadcast(value).ok()));
            if is_page_full {
                page.next_cursor = last_member.map(|member| format!("{shard}.{member}"));
                return Ok(page);
            }
        }
        match last_error {
            Some(error) if page.broadcasts.is_empty() => Err(error),
            _ => Ok(page),
        }
    }

    async fn put_rows(&self, chunk: ChunkId, rows: &str) -> Result<()> {
        let (keys, args) = (vec![self.key_names.audience_chunk(chunk)], vec![rows.as_bytes().to_vec()]);
        self.run_broadcast_script("put", keys, args, WaitFor::Durable).await.map(drop)
    }

    async fn swap_rows(&self, chunk: ChunkId, expected: &str, rows: &str) -> Result<bool> {
        let keys = vec![self.key_names.audience_chunk(chunk)];
        let reply =
            self.run_broadcast_script("swap", keys, vec![rows.into(), expected.into()], WaitFor::Durable).await?;
        Ok(replies::parse_i64(&reply)? == 1)
    }

    async fn get_rows(&self, chunk: ChunkId) -> Result<Option<String>> {
        self.read_broadcast_text(self.key_names.audience_chunk(chunk)).await
    }

    async fn clear_rows(&self, broadcast: BroadcastId, upload: u32, chunks: Range<u32>) -> Result<()> {
        let mut keys_by_shard: BTreeMap<u16, Vec<Vec<u8>>> = BTreeMap::new();
        for chunk in chunks.take(MAX_CHUNKS_PER_DELETE as usize) {
            let chunk_id = ChunkId { broadcast, upload_number: upload, chunk_index: chunk };
            keys_by_shard
                .entry(self.key_names.shard_of_chunk(chunk_id))
                .or_default()
                .push(self.key_names.audience_chunk(chunk_id));
        }
        let calls = keys_by_shard
            .into_values()
            .map(|keys| self.run_broadcast_script("clear", keys, Vec::new(), WaitFor::Executed));
        futures::future::try_join_all(calls).await.map(drop)
    }
}

impl RedisStore {
    /// Returns the keys of the owner's hash, the active set and the broadcast's content.
    fn broadcast_keys(&self, owner_digest: &[u8; NAME_DIGEST_LEN], id: BroadcastId) -> Vec<Vec<u8>> {
        let active_set = self.key_names.active_broadcasts(self.key_names.shard_of_digest(owner_digest));
        vec![self.key_names.broadcasts(owner_digest), active_set, self.key_names.broadcast_content(owner_digest, id)]
    }

    /// Returns `(active set member, encoded broadcast)` pairs, starting at `range_start`.
    async fn active_broadcasts_in_shard(
        &self,
        shard: u16,
        range_start: Vec<u8>,
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
        let (keys, args) =
            (vec![self.key_names.active_broadcasts(shard)], vec![range_start, decimal_arg(limit as u64)]);
        let mut reply_items =
            replies::into_list(self.run_broadcast_script("active", keys, args, WaitFor::Executed).await?)?.into_iter();
        let mut pairs = Vec::new();
        while let (Some(member), Some(value)) = (reply_items.next(), reply_items.next()) {
            pairs.push((replies::into_bytes(member)?, replies::into_bytes(value)?));
        }
        Ok(pairs)
    }

    async fn read_broadcast_text(&self, key: Vec<u8>) -> Result<Option<String>> {
        let reply = self.run_broadcast_script("text", vec![key], Vec::new(), WaitFor::Executed).await?;
        let Some(bytes) = replies::into_optional_bytes(reply)? else { return Ok(None) };
        String::from_utf8(bytes).map(Some).map_err(|_| corrupt("a broadcast's text"))
    }

    async fn run_broadcast_script(
        &self,
        operation: &str,
        keys: Vec<Vec<u8>>,
        args: Vec<Vec<u8>>,
        wait_for: WaitFor,
    ) -> Result<Value> {
        self.ensure_same_installation()?;
        let mut all_args = vec![operation.as_bytes().to_vec()];
        all_args.extend(args);
        let script = self.scripts.broadcast.allowing_oom(operation == "write");
        let call = ScriptCall { script, keys, args: all_args, wait_for, generation: None };
        // Redis truncates a Lua array at its first nil, so the reply may be empty.
        Ok(replies::into_list(self.run_tracked(call).await?)?.into_iter().next().unwrap_or(Value::Nil))
    }
}
