//! Conditional writes: each item is compared and written by a script on its shard.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::{
    ActiveClaim, ClaimToken, MarkAttemptedRequest, ReclaimRequest, RenewResult, SettleRequest, WriteResult,
};
use belfry_domain::{Delivery, DeliveryId, Lane, State, UnixMs};
use redis::Value;

use crate::arg_list::ArgList;
use crate::client::WaitFor;
use crate::codec::{self, Result, corrupt, reply};
use crate::recent_writes::{EncodedSettle, RecentWrites};
use crate::replies;
use crate::script::Script;
use crate::shard_batches::ShardBatch;
use crate::store::{RedisStore, ShardCall, decimal_arg, successful_replies};

/// A revision that no delivery has, used to make the comparison fail.
const IMPOSSIBLE_REV: [u8; 6] = [0xff; 6];

/// The items of a write, grouped by shard.
struct WriteItems {
    batches: Vec<ShardBatch>,
    /// For each item, the index of its batch.
    batch_indexes: Vec<usize>,
}

/// An item of `lua/settle.lua`.
enum ClaimWrite<'a> {
    /// With the delivery's next state.
    Settle(&'a State, EncodedSettle<&'a [u8]>),
    Mark(&'a MarkAttemptedRequest),
}

impl ClaimWrite<'_> {
    const fn id(&self) -> DeliveryId {
        match self {
            Self::Settle(_, settle) => settle.id,
            Self::Mark(mark) => mark.id,
        }
    }

    const fn token(&self) -> ClaimToken {
        match self {
            Self::Settle(_, settle) => settle.token,
            Self::Mark(mark) => mark.token,
        }
    }

    fn push_args(&self, args: &mut ArgList) {
        let (new_rev, parts): (u64, [&[u8]; 3]) = match self {
            Self::Settle(_, settle) => (settle.rev, [settle.header, settle.lane, settle.body]),
            Self::Mark(mark) => (mark.rev.saturating_add(1), [&[]; 3]),
        };
        args.push_joined(&[&codec::encode_claim_token(self.token()), &codec::encode_u48(new_rev)]);
        args.push(match self {
            // The delivery may remain `Sending` only with this claim's fence. Otherwise, force the comparison to fail.
            Self::Settle(State::Sending { fence }, settle) if *fence != settle.token.fence => IMPOSSIBLE_REV,
            _ => codec::encode_u48(new_rev.wrapping_sub(1)),
        });
        parts.iter().for_each(|part| args.push(part));
    }
}

impl RedisStore {
    pub(super) async fn renew_all(&self, claims: &[(DeliveryId, ClaimToken)]) -> Result<Vec<RenewResult>> {
        let items = self.group_by_shard(
            claims.iter(),
            |(id, _)| *id,
            |(_, token), args| args.push(codec::encode_claim_token(*token)),
        );
        let replies = self.run_write_batch(&self.scripts.renew, items, WaitFor::Executed).await?;
        let now = self.clock.now();
        let results = claims.iter().zip(replies).filter_map(|((id, token), reply)| Some((id, token, reply?))).map(
            |(id, token, reply)| {
                let is_held = replies::parse_i64(&reply)? == 1;
                self.recent_writes_for(*id).record_renewal(now, *id, *token, is_held);
                Ok(RenewResult { id: *id, is_held })
            },
        );
        results.collect()
    }

    /// Returns the results of `settles`, followed by those of `marks`.
    pub(super) async fn write_under_claims(
        &self,
        settles: &[SettleRequest],
        marks: &[MarkAttemptedRequest],
    ) -> Result<Vec<WriteResult>> {
        let mut parts = ArgList::with_capacity(3 * settles.len(), codec::TYPICAL_BODY_LEN * settles.len());
        settles.iter().for_each(|request| push_settle_args(request, &mut parts));
        let mut parts = parts.iter();
        let mut writes = Vec::with_capacity(settles.len() + marks.len());
        writes.extend(settles.iter().map(|request| {
            let [header, lane, body] = std::array::from_fn(|_| parts.next().unwrap_or_default());
            let encoded =
                EncodedSettle { id: request.next.id, token: request.token, rev: request.next.rev, header, lane, body };
            ClaimWrite::Settle(&request.next.state, encoded)
        }));
        writes.extend(marks.iter().map(ClaimWrite::Mark));
        let items = self.group_by_shard(writes.iter(), ClaimWrite::id, ClaimWrite::push_args);
        let wait_for = if marks.is_empty() { WaitFor::Executed } else { WaitFor::Durable };
        let replies = self.run_write_batch(&self.scripts.settle, items, wait_for).await;
        let replies = self.notify_workers_of_enqueued(settles.iter().map(|request| &*request.next), replies)?;
        let now = self.clock.now();
        let results = writes.iter().zip(replies).map(|(write, reply)| {
            let result = self.parse_write_result(write.id(), reply)?;
            let recent_writes = self.recent_writes_for(write.id());
            match (&result, write) {
                (WriteResult::Done, ClaimWrite::Settle(state, encoded)) => {
                    recent_writes.record_settle(now, encoded, matches!(state, State::Sending { .. }))
                }
                (WriteResult::Done, ClaimWrite::Mark(mark)) => {
                    recent_writes.record_attempted(mark.id, mark.token, mark.rev + 1)
                }
                (WriteResult::Stale | WriteResult::NotFound, _) => {
                    recent_writes.forget_claim(write.id(), write.token())
                }
                (WriteResult::Conflict(_) | WriteResult::Unavailable, _) => {}
            }
            Ok(result)
        });
        results.collect()
    }

    fn recent_writes_for(&self, id: DeliveryId) -> &RecentWrites {
        &self.shards[usize::from(self.key_names.shard_of(&id.0))].recent_writes
    }

    /// Writes each delivery if the stored revision is the one before the delivery's own.
    pub(super) async fn compare_and_set_all(&self, batch: &[Delivery]) -> Result<Vec<WriteResult>> {
        let push_args = |updated: &Delivery, args: &mut ArgList| {
            args.push(codec::encode_u48(updated.rev.wrapping_sub(1)));
            if let State::Sending { fence } = updated.state {
                args.push(codec::encode_u48(fence));
            } else {
                args.push("");
            }
            push_delivery_args(updated, args);
        };
        let items = self.group_by_shard(batch.iter(), |updated| updated.id, push_args);
        let replies = self.run_write_batch(&self.scripts.apply, items, WaitFor::Durable).await;
        let replies = self.notify_workers_of_enqueued(batch.iter(), replies)?;
        // Invalidate the cached due times of lanes that a delivery has left. Claims, the only other way out of a queue,
        // update that cache themselves.
        for updated in batch.iter().filter(|updated| !updated.state.is_waiting()) {
            self.shards[usize::from(self.key_names.shard_of(&updated.id.0))].record_dequeued(&updated.lane);
        }
        let results = batch.iter().zip(replies).map(|(updated, reply)| match reply {
            Some(Value::BulkString(value)) => {
                // A retry after a lost reply finds its own write already stored.
                let stored_delivery =
                    self.skip_unreadable(updated.id, codec::read_delivery(&value)).map(|decoded| decoded.delivery);
                Ok(match stored_delivery {
                    Some(stored_delivery) if stored_delivery == *updated => WriteResult::Done,
                    Some(stored_delivery) => WriteResult::Conflict(Box::new(stored_delivery)),
                    None => WriteResult::NotFound,
                })
            }
            other => self.parse_write_result(updated.id, other),
        });
        results.collect()
    }

    pub(super) async fn reclaim_all(&self, batch: &[ReclaimRequest]) -> Result<Vec<WriteResult>> {
        let push_args = |request: &ReclaimRequest, args: &mut ArgList| {
            args.push(codec::encode_claim_token(request.observed.token));
            args.push_display(request.observed.lease_until.0);
            args.push(codec::encode_u48(request.next.rev.wrapping_sub(1)));
            push_delivery_args(&request.next, args);
        };
        let items = self.group_by_shard(batch.iter(), |request| request.next.id, push_args);
        let replies = self.run_write_batch(&self.scripts.reclaim, items, WaitFor::Executed).await;
        let replies = self.notify_workers_of_enqueued(batch.iter().map(|request| &request.next), replies)?;
        let results = batch.iter().zip(replies).map(|(request, reply)| match reply {
            Some(Value::Array(stale_reply)) => {
                let stored = stale_reply.into_iter().nth(1).ok_or_else(|| corrupt("a script reply"))?;
                let decoded = codec::read_delivery(&replies::into_bytes(stored)?);
                // Either the reply to this same reclaim was lost, or the delivery was settled meanwhile.
                let already_applied = self
                    .skip_unreadable(request.next.id, decoded)
                    .is_some_and(|stored| stored.delivery == request.next);
                Ok(if already_applied { WriteResult::Done } else { WriteResult::Stale })
            }
            other => self.parse_write_result(request.next.id, other),
        });
        results.collect()
    }

    pub(super) async fn collect_active_claims(&self, limit: u32) -> Result<Vec<ActiveClaim>> {
        let calls = (0..self.key_names.shard_count()).map(|shard| {
            let script = &self.scripts.held_claims;
            self.run_on_shard(ShardCall {
                shard,
                script,
                keys: Vec::new(),
                args: vec![decimal_arg(limit)],
                wait_for: WaitFor::Executed,
            })
        });
        let mut active_claims = Vec::new();
        for reply in successful_replies(futures::future::join_all(calls).await)? {
            let [store_now, claims] = reply.try_into().map_err(|_| corrupt("a script reply"))?;
            let store_now = replies::parse_i64(&store_now)?;
            for claim in replies::into_list(claims)? {
                let [id, header] = replies::into_array(claim)?;
                let header = codec::read_claim(&replies::into_bytes(header)?)?;
                active_claims.push(ActiveClaim {
                    id: DeliveryId(codec::decode_key(&replies::into_bytes(id)?)?),
                    token: header.token,
                    worker: header.worker,
                    lease_until: header.lease_until,
                    is_expired: header.lease_until.0 <= store_now,
                    lease: std::time::Duration::from_millis(header.lease_ms),
                    ran_alone: header.alone,
                });
            }
        }
        active_claims.sort_by_key(|claim| claim.lease_until);
        active_claims.truncate(limit as usize);
        Ok(active_claims)
    }

    fn group_by_shard<T: Copy>(
        &self,
        items: impl ExactSizeIterator<Item = T>,
        id_of: impl Fn(T) -> DeliveryId,
        push_args: impl Fn(T, &mut ArgList),
    ) -> WriteItems {
        let items_per_shard = items.len().div_ceil(self.shards.len());
        let mut batches: Vec<ShardBatch> = Vec::new();
        let mut batch_indexes = Vec::with_capacity(items.len());
        for item in items {
            let id = id_of(item);
            let shard = self.key_names.shard_of(&id.0);
            let index = batches.iter().position(|batch| batch.shard == shard).unwrap_or(batches.len());
            if index == batches.len() {
                batches.push(ShardBatch::new(shard, items_per_shard));
            }
            self.key_names.push_delivery(id, &mut batches[index].keys);
            push_args(item, &mut batches[index].args);
            batch_indexes.push(index);
        }
        WriteItems { batches, batch_indexes }
    }

    /// Runs `script` on each shard and returns each item's reply in batch order. Items of an unavailable shard get
    /// `None` if any other shard replied, so that one shard does not block the rest.
    async fn run_write_batch(
        &self,
        script: &Script,
        items: WriteItems,
        wait_for: WaitFor,
    ) -> Result<Vec<Option<Value>>> {
        let replies = self.run_on_shards(script, &items.batches, wait_for).await;
        let parse = |(reply, batch): (Result<Vec<Value>>, &ShardBatch)| match <[Value; 1]>::try_from(reply?) {
            Ok([Value::Array(answers)]) if answers.len() == batch.keys.len() => Ok(answers.into_iter()),
            _ => Err(corrupt("a script reply")),
        };
        let mut answers: Vec<_> = replies.into_iter().zip(&items.batches).map(parse).collect();
        if answers.iter().all(Result::is_err)
            && let Some(Err(error)) = answers.pop()
        {
            return Err(error);
        }
        Ok(items.batch_indexes.iter().map(|index| answers[*index].as_mut().ok()?.next()).collect())
    }

    fn parse_write_result(&self, id: DeliveryId, reply: Option<Value>) -> Result<WriteResult> {
        let Some(reply) = reply else { return Ok(WriteResult::Unavailable) };
        match reply {
            Value::Int(reply::DONE) => Ok(WriteResult::Done),
            Value::Int(reply::STALE) => Ok(WriteResult::Stale),
            Value::Int(reply::NOT_FOUND) => Ok(WriteResult::NotFound),
            Value::BulkString(value) => {
                let stored_delivery = self.skip_unreadable(id, codec::read_delivery(&value));
                Ok(stored_delivery
                    .map_or(WriteResult::NotFound, |decoded| WriteResult::Conflict(Box::new(decoded.delivery))))
            }
            _ => Err(corrupt("a script reply")),
        }
    }

    /// Notifies workers of written deliveries that are now waiting, including writes whose reply was lost, since those
    /// may have succeeded. Returns `replies` unchanged.
    fn notify_workers_of_enqueued<'a>(
        &self,
        written_deliveries: impl Iterator<Item = &'a Delivery>,
        replies: Result<Vec<Option<Value>>>,
    ) -> Result<Vec<Option<Value>>> {
        let received_replies = replies.as_ref().map_or(&[][..], Vec::as_slice);
        let mut enqueued_by_shard: BTreeMap<u16, Vec<(&Lane, bool, UnixMs)>> = BTreeMap::new();
        for (index, delivery) in written_deliveries.enumerate() {
            let shard = self.key_names.shard_of(&delivery.id.0);
            match received_replies.get(index).and_then(Option::as_ref) {
                Some(Value::Int(reply::DONE)) if delivery.state.is_waiting() => {
                    enqueued_by_shard.entry(shard).or_default().push((
                        &delivery.lane,
                        delivery.must_run_alone(),
                        delivery.due_at,
                    ));
                }
                None if delivery.state.is_waiting() => self.wake_shard(shard),
                Some(_) | None => {}
            }
        }
        enqueued_by_shard.into_iter().for_each(|(shard, waiting)| self.notify_enqueued(shard, waiting.into_iter()));
        replies
    }
}

/// Like [`push_delivery_args`], with the search terms of a new address after the header fields.
fn push_settle_args(request: &SettleRequest, args: &mut ArgList) {
    let Some(owner) = &request.readdressed_for else { return push_delivery_args(&request.next, args) };
    args.push_with(|out| {
        let end = out.len() + codec::layout::update::LEN;
        codec::encode_header_fields(&request.next, out);
        out.resize(end, 0);
        out.extend(codec::address_terms(owner, &request.next));
    });
    push_lane_and_body(&request.next, args);
}

/// Adds a delivery's header fields, lane and body.
fn push_delivery_args(delivery: &Delivery, args: &mut ArgList) {
    args.push_with(|out| codec::encode_header_fields(delivery, out));
    push_lane_and_body(delivery, args);
}

fn push_lane_and_body(delivery: &Delivery, args: &mut ArgList) {
    args.push_display(&delivery.lane);
    args.push_with(|out| codec::encode_delivery_body(delivery, out));
}
