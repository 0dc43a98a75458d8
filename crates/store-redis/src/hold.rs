//! The post-restore hold, which blocks claims of deliveries that were due when a backup was restored. The
//! installation's copy records the time of the hold. Every shard has a copy too, because the claim script checks the
//! hold and can read only its own hash slot.

use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::ports::holds::{HeldPage, HoldStore};
use belfry_domain::UnixMs;
use redis::Value;

use crate::client::WaitFor;
use crate::codec::{self, Result, corrupt};
use crate::replies;
use crate::shard_batches::ShardBatch;
use crate::store::{RedisStore, ShardCall, decimal_arg, signed_arg, successful_replies};

/// Placeholder for a due-time score, which the script replaces with the time of the hold.
const HOLD_SCORE: &str = "";

/// Position of a scan within one shard, as `list_due_by.lua` takes and returns it: the lane partition, the tenant's
/// score, the tenant, the queue member's score and the member.
type ShardCursor = [Vec<u8>; 5];

#[async_trait::async_trait]
impl HoldStore for RedisStore {
    async fn place_hold(&self, held_at: UnixMs) -> Result<UnixMs> {
        let reply = self.run_installation_op("put_hold", vec![signed_arg(held_at.0)], WaitFor::Durable).await?;
        let held_at = parse_hold(&reply.ok_or_else(|| corrupt("the restore hold"))?)?.unwrap_or(held_at);
        self.update_hold_in_all_shards("put", held_at).await?;
        Ok(held_at)
    }

    async fn active_hold(&self) -> Result<Option<UnixMs>> {
        let holds = self.read_holds(0..self.key_names.shard_count()).await;
        Ok(successful_replies(holds)?.into_iter().flatten().max())
    }

    async fn last_lifted_hold(&self) -> Result<Option<UnixMs>> {
        let reply = self.run_installation_op("lifted_hold", Vec::new(), WaitFor::Executed).await?;
        reply.as_ref().map_or(Ok(None), parse_hold)
    }

    async fn list_on_hold(&self, after: Option<&str>, limit: u16) -> Result<HeldPage> {
        self.list_due_by((HOLD_SCORE, ""), after, limit).await
    }

    async fn lift_hold(&self, held_at: UnixMs) -> Result<()> {
        // Delete the installation's copy last, so that after an interrupted release the hold still shows as active and
        // the release can be repeated.
        self.update_hold_in_all_shards("release", held_at).await?;
        self.run_installation_op("drop_hold", vec![signed_arg(held_at.0)], WaitFor::Durable).await.map(drop)
    }
}

impl RedisStore {
    /// Returns each shard's copy of the hold. The shards of a single server share one call.
    pub(super) async fn read_holds(&self, shards: impl IntoIterator<Item = u16>) -> Vec<Result<Option<UnixMs>>> {
        let batches: Vec<ShardBatch> = shards.into_iter().map(|shard| ShardBatch::new(shard, 0)).collect();
        let replies = self.run_on_shards(&self.scripts.active_hold, &batches, WaitFor::Executed).await;
        let parse_reply = |reply: Result<Vec<Value>>| -> Result<Option<UnixMs>> {
            let [hold] = reply?.try_into().map_err(|_| corrupt("a script reply"))?;
            parse_hold(&hold)
        };
        replies.into_iter().map(parse_reply).collect()
    }

    /// Lists waiting deliveries. `filter` is the latest due time to include, as a sorted-set score ([`HOLD_SCORE`] for
    /// the time of the hold), and a prefix that the lane name must have.
    pub(super) async fn list_due_by(&self, filter: (&str, &str), after: Option<&str>, limit: u16) -> Result<HeldPage> {
        let limit = usize::from(limit).clamp(1, MAX_BATCH_ITEMS);
        let is_valid = |(shard, _): &(u16, ShardCursor)| *shard < self.key_names.shard_count();
        let (first_shard, mut cursor) = after.and_then(decode_cursor).filter(is_valid).unwrap_or_default();
        let mut page = HeldPage::default();
        for shard in first_shard..self.key_names.shard_count() {
            let next_cursor =
                self.list_due_by_in_shard(shard, (filter, limit), std::mem::take(&mut cursor), &mut page).await?;
            if let Some(next_cursor) = next_cursor {
                page.next_cursor = Some(encode_cursor(shard, &next_cursor));
                break;
            }
            if page.deliveries.len() == limit && shard + 1 < self.key_names.shard_count() {
                page.next_cursor = Some(encode_cursor(shard + 1, &ShardCursor::default()));
                break;
            }
        }
        Ok(page)
    }

    async fn update_hold_in_all_shards(&self, operation: &str, held_at: UnixMs) -> Result<()> {
        let calls = (0..self.key_names.shard_count()).map(|shard| async move {
            let args = vec![operation.as_bytes().to_vec(), signed_arg(held_at.0)];
            let script = &self.scripts.hold;
            self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Durable }).await?;
            self.wake_shard(shard);
            Ok(())
        });
        futures::future::try_join_all(calls).await.map(drop)
    }

    /// Returns the hold recorded for the installation.
    pub(super) async fn installation_hold(&self) -> Result<Option<UnixMs>> {
        let reply = self.run_installation_op("hold", Vec::new(), WaitFor::Executed).await?;
        reply.as_ref().map_or(Ok(None), parse_hold)
    }

    /// Copies the current hold to the shards that lack it, because a node crashed while setting it or a shard lost it.
    pub(super) async fn propagate_hold(&self) -> Result<()> {
        while let Some(held_at) = self.installation_hold().await? {
            self.update_hold_in_all_shards("put", held_at).await?;
            if self.installation_hold().await? == Some(held_at) {
                break;
            }
            // The hold was released while it was being copied, so remove the copies.
            self.update_hold_in_all_shards("release", held_at).await?;
        }
        Ok(())
    }

    async fn list_due_by_in_shard(
        &self,
        shard: u16,
        ((max_score, lane_prefix), limit): ((&str, &str), usize),
        after: ShardCursor,
        page: &mut HeldPage,
    ) -> Result<Option<ShardCursor>> {
        let mut args = vec![decimal_arg((limit - page.deliveries.len()) as u64)];
        let [partition, tenant_score, tenant, score, member] = after;
        args.extend([partition, tenant_score, tenant, score, member, max_score.into(), lane_prefix.into()]);
        let script = &self.scripts.list_due_by;
        let reply =
            self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed }).await?;
        // The reply is shorter if its last element is nil.
        let mut reply = reply.into_iter();
        let delivery_values = replies::into_list(reply.next().ok_or_else(|| corrupt("a script reply"))?)?;
        for value in delivery_values {
            // An unreadable delivery stays held, and must not prevent the others from being listed.
            page.deliveries.extend(codec::read_delivery(&replies::into_bytes(value)?).map(|decoded| decoded.delivery));
        }
        let next_cursor = match reply.next() {
            None | Some(Value::Nil | Value::Boolean(false)) => None,
            Some(next_cursor) => {
                let [partition, tenant_score, tenant, score, member] = replies::into_array::<5>(next_cursor)?;
                let to_bytes = replies::into_bytes;
                Some([
                    to_bytes(partition)?,
                    to_bytes(tenant_score)?,
                    to_bytes(tenant)?,
                    to_bytes(score)?,
                    to_bytes(member)?,
                ])
            }
        };
        Ok(next_cursor)
    }
}

/// Parses a hold from a script reply: its time, or `None` if there is no hold.
pub(super) fn parse_hold(value: &Value) -> Result<Option<UnixMs>> {
    match value {
        Value::Nil | Value::Boolean(false) => Ok(None),
        other => Ok(replies::parse_score(other)?.map(UnixMs)),
    }
}

/// Encodes a shard and a position within it as hex digits separated by dots.
fn encode_cursor(shard: u16, cursor: &ShardCursor) -> String {
    let parts: Vec<String> = cursor.iter().map(|part| belfry_domain::hex(part)).collect();
    format!("{shard}.{}", parts.join("."))
}

fn decode_cursor(text: &str) -> Option<(u16, ShardCursor)> {
    let (shard, encoded_parts) = text.split_once('.')?;
    let parts: Option<Vec<Vec<u8>>> = encoded_parts.split('.').map(belfry_domain::decode_hex).collect();
    let cursor: ShardCursor = parts?.try_into().ok()?;
    // An invalid score would make the script fail.
    let score = std::str::from_utf8(&cursor[3]).ok()?;
    let is_valid_score = score.is_empty() || score.parse::<f64>().is_ok_and(f64::is_finite);
    is_valid_score.then_some((shard.parse().ok()?, cursor))
}
