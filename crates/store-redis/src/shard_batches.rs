//! Runs a script of `lua/each_shard.lua` on several shards. On a single server, small batches share a call. Each shard
//! still has its own rollback check, recovery and result.

use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use futures::future::join_all;
use redis::Value;

use crate::arg_list::ArgList;
use crate::client::{RedisErrorKind, ScriptCall, WaitFor, classify};
use crate::codec::Result;
use crate::recovery::is_rollback_error;
use crate::script::Script;
use crate::store::{RedisStore, ShardWatermark, signed_arg};

/// Maximum bytes per call, unless a single request is larger.
const MAX_CALL_BYTES: usize = 256 << 10;
/// Number of arguments that precede each shard's own.
const SHARD_HEADER_ARGS: usize = 5;

type ShardReply = std::result::Result<Value, RedisErrorKind>;

/// The items to write in one shard.
pub(super) struct ShardBatch {
    pub shard: u16,
    /// One key per item.
    pub keys: ArgList,
    pub args: ArgList,
}

impl ShardBatch {
    /// Creates an empty batch with room for `item_count` typical items.
    pub(super) fn new(shard: u16, item_count: usize) -> Self {
        Self {
            shard,
            keys: ArgList::with_capacity(item_count, 32 * item_count),
            args: ArgList::with_capacity(12 * item_count, 1024 * item_count),
        }
    }
}

/// Limits the size of a script call, during which Redis serves nobody else.
#[derive(Clone, Default)]
pub(super) struct CallSize {
    item_count: usize,
    byte_count: usize,
}

impl CallSize {
    /// Counts more items, and returns whether they fit. The first always do, and none do after some that did not.
    pub(super) const fn admit(&mut self, item_count: usize, byte_count: usize) -> bool {
        let is_first = self.item_count == 0;
        self.item_count += item_count;
        self.byte_count += byte_count;
        is_first || self.item_count <= MAX_BATCH_ITEMS && self.byte_count <= MAX_CALL_BYTES
    }
}

impl RedisStore {
    /// Returns each batch's reply without its sequence number.
    pub(super) async fn run_on_shards(
        &self,
        script: &Script,
        batches: &[ShardBatch],
        wait_for: WaitFor,
    ) -> Vec<Result<Vec<Value>>> {
        let mut calls = Vec::new();
        let mut remaining = batches;
        while !remaining.is_empty() {
            let (shared, rest) = remaining.split_at(self.shared_call_len(remaining));
            calls.push(Box::pin(self.run_shared_call(script, shared, wait_for)));
            remaining = rest;
        }
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// Returns how many of the first batches share a call. A shard whose era is not loaded yet has a call of its own.
    fn shared_call_len(&self, batches: &[ShardBatch]) -> usize {
        let mut size = CallSize::default();
        let can_share = |batch: &&ShardBatch| {
            self.shards[usize::from(batch.shard)].has_era() && size.admit(batch.keys.len(), batch.args.byte_len())
        };
        if self.client.is_cluster() { 1 } else { batches.iter().take_while(can_share).count().max(1) }
    }

    async fn run_shared_call(
        &self,
        script: &Script,
        batches: &[ShardBatch],
        wait_for: WaitFor,
    ) -> Vec<Result<Vec<Value>>> {
        let generation = self.client.generation();
        for batch in batches {
            if let Err(error) = self.prepare_shard(batch.shard, generation).await {
                return vec![Err(error); batches.len()];
            }
        }
        let replies = self.send_batches(script, batches, wait_for, generation).await;
        let mut results = Vec::with_capacity(batches.len());
        for (batch, reply) in batches.iter().zip(replies) {
            results.push(async move {
                if reply.as_ref().is_err_and(is_rollback_error) {
                    return Box::pin(self.recover_and_resend(script, batch, wait_for)).await;
                }
                self.read_shard_reply(batch.shard, wait_for, reply)
            });
        }
        join_all(results).await
    }

    async fn recover_and_resend(&self, script: &Script, batch: &ShardBatch, wait_for: WaitFor) -> Result<Vec<Value>> {
        let generation = self.recover_after_rollback(batch.shard).await?;
        let mut replies = self.send_batches(script, std::slice::from_ref(batch), wait_for, generation).await;
        self.read_shard_reply(batch.shard, wait_for, replies.remove(0))
    }

    /// Makes one call, and returns one reply per batch.
    async fn send_batches(
        &self,
        script: &Script,
        batches: &[ShardBatch],
        wait_for: WaitFor,
        generation: u64,
    ) -> Vec<ShardReply> {
        let call_args = [signed_arg(self.clock.now().0), self.time_arg()];
        let headers = self.shard_headers(batches);
        let mut headers = headers.iter();
        let mut keys = Vec::with_capacity(batches.iter().map(|batch| batch.keys.len() + 1).sum());
        let arg_count: usize = batches.iter().map(|batch| batch.args.len() + SHARD_HEADER_ARGS).sum();
        let mut args = Vec::with_capacity(2 + call_args.len() + arg_count);
        args.push(b"0".as_slice());
        args.extend(call_args.iter().map(Vec::as_slice));
        args.push(self.key_names.wake_channel().as_bytes());
        for batch in batches {
            keys.extend(headers.next().into_iter().chain(batch.keys.iter()));
            args.extend(headers.by_ref().take(SHARD_HEADER_ARGS).chain(batch.args.iter()));
        }
        match self.client.try_run(&ScriptCall { script, keys, args, wait_for, generation: Some(generation) }).await {
            Ok(Value::Array(replies)) if replies.len() == batches.len() => {
                replies.into_iter().map(check_shard_reply).collect()
            }
            // No shard's reply is nil, so this is reported as malformed.
            Ok(_) => vec![Ok(Value::Nil); batches.len()],
            Err(error) => vec![Err(error); batches.len()],
        }
    }

    /// Returns each shard's first key, followed by its [`SHARD_HEADER_ARGS`].
    fn shard_headers(&self, batches: &[ShardBatch]) -> ArgList {
        let mut headers = ArgList::with_capacity(batches.len() * (1 + SHARD_HEADER_ARGS), batches.len() * 128);
        for batch in batches {
            let watermark = ShardWatermark::from_shard(&self.shards[usize::from(batch.shard)]);
            self.key_names.push_sequence(batch.shard, &mut headers);
            headers.push_display(watermark.sequence);
            headers.push(&*watermark.era);
            headers.push(&self.wake_messages[usize::from(batch.shard)]);
            headers.push_display(batch.keys.len());
            headers.push_display(batch.args.len());
        }
        headers
    }
}

fn check_shard_reply(reply: Value) -> ShardReply {
    match reply {
        Value::BulkString(error) => Err(classify(&String::from_utf8_lossy(&error))),
        reply => Ok(reply),
    }
}
