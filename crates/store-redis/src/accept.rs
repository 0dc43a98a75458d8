//! Stores new notifications. Each goes to its shard, and concurrent callers for one shard share a round trip: the next
//! batch accumulates while the current one is in flight.

use std::sync::{Arc, Weak};

use belfry_core::ports::StoreError;
use belfry_core::ports::claim_at_accept::{AcceptedBatch, ClaimOffer};
use belfry_core::ports::deliveries::{AcceptResult, CollapseGroup, MAX_BATCH_ITEMS, NewNotification};
use belfry_core::ports::support::DuplicateRequest;
use belfry_core::worker::WorkerContext;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{NotificationId, Priority, UnixMs};
use redis::Value;
use tokio::sync::{mpsc, oneshot};

use crate::accept_claims::{Claimant, OFFERED_LANE_PREFIX, WaitingDelivery};
use crate::client::WaitFor;
use crate::codec::{self, EncodedNotification, Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, ShardCall, decimal_arg, signed_arg};

/// Maximum number of requests queued for a shard's next round trip. Further callers wait.
const QUEUE_CAPACITY: usize = 256;
/// Maximum bytes per round trip, unless a single item is larger.
const MAX_BATCH_BYTES: usize = 256 << 10;
/// A batch of this many items does not wait for more.
const FULL_BATCH_ITEMS: usize = 16;
/// Maximum number of times that [`fill_batch`] yields so that other tasks can add requests.
const MAX_FILL_ROUNDS: usize = 4;

/// An encoded notification that is waiting to be stored.
pub(super) struct AcceptItem {
    id: NotificationId,
    encoded: EncodedNotification,
    position: u64,
    /// The log entry to record if the notification turns out to be a duplicate.
    duplicate_entry: String,
    waiting_deliveries: Vec<WaitingDelivery>,
    /// Set if the caller wants to claim any of the deliveries at accept.
    claimant: Option<Claimant>,
}

/// One caller's items for one shard.
pub(super) struct ShardAcceptRequest {
    items: Vec<AcceptItem>,
    reply: oneshot::Sender<Result<Vec<AcceptItemResult>>>,
}

/// Result of storing one notification.
pub(super) struct AcceptItemResult {
    outcome: AcceptResult,
    /// For a duplicate, the collapse groups of the original.
    collapse_groups: Vec<CollapseGroup>,
    /// For a new notification, the deliveries that were queued or claimed.
    waiting_deliveries: Vec<WaitingDelivery>,
}

/// The sending ends of the accept queues, one per shard.
pub(super) type ShardSenders = Vec<mpsc::Sender<ShardAcceptRequest>>;

pub(super) fn create_shard_queues(shard_count: u16) -> (ShardSenders, Vec<mpsc::Receiver<ShardAcceptRequest>>) {
    (0..shard_count).map(|_| mpsc::channel(QUEUE_CAPACITY)).unzip()
}

/// Writes a shard's queued requests in batches until the store is dropped.
pub(super) async fn run_shard_batches(
    store: Weak<RedisStore>,
    shard: u16,
    receiver: Arc<tokio::sync::Mutex<mpsc::Receiver<ShardAcceptRequest>>>,
    context: WorkerContext,
) {
    let mut receiver = receiver.lock().await;
    let mut pending = Vec::new();
    while context.idle(receiver.recv_many(&mut pending, MAX_BATCH_ITEMS)).await > 0 {
        fill_batch(&mut receiver, &mut pending).await;
        let Some(store) = store.upgrade() else { return };
        while !pending.is_empty() {
            let batch: Vec<ShardAcceptRequest> = pending.drain(..next_batch_len(&pending)).collect();
            store.store_batch_and_reply(shard, batch).await;
        }
    }
}

/// Yields so that runnable tasks can add their requests to the batch. Larger batches are cheaper, because a script call
/// costs Redis as much as several items. There is no timer, so this adds latency only on a busy node.
async fn fill_batch(receiver: &mut mpsc::Receiver<ShardAcceptRequest>, pending: &mut Vec<ShardAcceptRequest>) {
    for _ in 0..MAX_FILL_ROUNDS {
        let items = || pending.iter().flat_map(|request| &request.items);
        let is_urgent = |delivery: &WaitingDelivery| delivery.lane.priority == Priority::High;
        if items().count() >= FULL_BATCH_ITEMS || items().flat_map(|item| &item.waiting_deliveries).any(is_urgent) {
            return;
        }
        tokio::task::yield_now().await;
        let previous_len = pending.len();
        pending.extend(std::iter::from_fn(|| receiver.try_recv().ok()).take(FULL_BATCH_ITEMS));
        if pending.len() == previous_len {
            return;
        }
    }
}

/// Returns how many requests fit into one round trip, at least one.
fn next_batch_len(requests: &[ShardAcceptRequest]) -> usize {
    let (mut item_count, mut byte_count) = (0, 0);
    let fits = |request: &&ShardAcceptRequest| {
        item_count += request.items.len();
        byte_count += request.items.iter().map(|item| item.encoded.byte_len()).sum::<usize>();
        item_count <= MAX_BATCH_ITEMS && byte_count <= MAX_BATCH_BYTES
    };
    requests.iter().take_while(fits).count().max(1)
}

impl AcceptItem {
    fn new(
        new_notification: &NewNotification,
        position: u64,
        waiting_deliveries: Vec<WaitingDelivery>,
        offer: Option<&ClaimOffer>,
    ) -> Result<Self> {
        let is_offered = waiting_deliveries.iter().any(|delivery| delivery.offer_position.is_some());
        Ok(Self {
            id: new_notification.notification.id,
            encoded: EncodedNotification::new(new_notification)?,
            position,
            duplicate_entry: DuplicateRequest::encode_line(new_notification),
            waiting_deliveries,
            claimant: offer.filter(|_| is_offered).map(Claimant::new).transpose()?,
        })
    }

    /// Moves the item's encoded values into the script's arguments.
    fn move_into_args(&mut self, args: &mut Vec<Vec<u8>>) {
        let EncodedNotification { notification, index_entries: entries, deliveries, attachments } =
            std::mem::take(&mut self.encoded);
        args.extend([decimal_arg(self.position), self.id.0.as_bytes().to_vec(), notification, entries]);
        args.extend([std::mem::take(&mut self.duplicate_entry).into_bytes(), decimal_arg(deliveries.len() as u64)]);
        args.push(self.claimant.as_mut().map(|claimant| std::mem::take(&mut claimant.script_arg)).unwrap_or_default());
        for mut delivery in deliveries {
            let is_offered = |waiting: &WaitingDelivery| waiting.offer_position.is_some() && waiting.id == delivery.id;
            if self.waiting_deliveries.iter().any(is_offered) {
                delivery.lane[0] = OFFERED_LANE_PREFIX;
            }
            args.extend([
                delivery.id.0.as_bytes().to_vec(),
                delivery.value,
                delivery.lane,
                delivery.tenant,
                signed_arg(delivery.due_at.0),
            ]);
        }
        args.extend(attachments.iter().map(|attachment| attachment.content.to_vec()));
    }
}

impl RedisStore {
    /// Stores a batch of notifications and returns the results in input order, with the claims granted on `offer`.
    ///
    /// # Errors
    /// [`StoreError`]. Part of the batch may have been stored anyway; a retry reports that part as duplicates.
    pub(super) async fn accept_all(
        &self,
        batch: Vec<NewNotification>,
        offer: Option<&ClaimOffer>,
    ) -> Result<AcceptedBatch> {
        let (positions, now) = (self.allocate_positions(batch.len() as u64).., self.clock.now());
        let mut by_shard: Vec<(u16, Vec<usize>, Vec<AcceptItem>)> = Vec::new();
        let mut groups_per_notification = Vec::with_capacity(batch.len());
        let mut offered_batch = Vec::with_capacity(offer.map_or(0, |_| batch.len()));
        for (position, (index, mut new_notification)) in positions.zip(batch.into_iter().enumerate()) {
            let waiting_deliveries = WaitingDelivery::list(&new_notification, index, offer, now);
            let item = AcceptItem::new(&new_notification, position, waiting_deliveries, offer)?;
            let groups = std::mem::take(&mut new_notification.collapse_groups);
            groups_per_notification.push((groups, new_notification.notification.dedup_until));
            // Only a claim offer needs the notification later. Otherwise drop it now, while it is still in the CPU
            // cache.
            if offer.is_some() {
                offered_batch.push(new_notification);
            }
            let shard = self.key_names.shard_of(&item.id.0);
            match by_shard.iter_mut().find(|(queued_shard, ..)| *queued_shard == shard) {
                Some((_, indexes, items)) => {
                    indexes.push(index);
                    items.push(item);
                }
                None => by_shard.push((shard, vec![index], vec![item])),
            }
        }
        let mut input_indexes = Vec::with_capacity(groups_per_notification.len());
        let mut calls = Vec::with_capacity(by_shard.len());
        for (shard, indexes, items) in by_shard {
            input_indexes.extend(indexes);
            calls.push(self.enqueue_accept(shard, items));
        }
        let shard_results = futures::future::try_join_all(calls).await?;
        let mut results: Vec<(usize, AcceptItemResult)> =
            input_indexes.into_iter().zip(shard_results.into_iter().flatten()).collect();
        results.sort_by_key(|(index, _)| *index);
        // Update each collapse group's newest version after storing the records. A caller that crashes in between
        // retries the accept, and duplicates reach this step too.
        self.raise_collapse_versions(collapse_groups_to_update(&results, groups_per_notification)).await?;
        let claims = offer.map_or_else(Vec::new, |offer| {
            let mut fences = vec![None; offer.deliveries.len()];
            for delivery in results.iter().flat_map(|(_, result)| &result.waiting_deliveries) {
                if let Some(position) = delivery.offer_position {
                    fences[position] = delivery.fence;
                }
            }
            offer.build_claims(offered_batch, &fences)
        });
        Ok(AcceptedBatch { results: results.into_iter().map(|(_, result)| result.outcome).collect(), claims })
    }

    async fn enqueue_accept(&self, shard: u16, items: Vec<AcceptItem>) -> Result<Vec<AcceptItemResult>> {
        let closing_error = || StoreError::Unavailable("the store is closing".into());
        let (reply, response) = oneshot::channel();
        let sender = self.accept_senders.get(usize::from(shard)).ok_or_else(closing_error)?;
        sender.send(ShardAcceptRequest { items, reply }).await.map_err(|_| closing_error())?;
        response.await.map_err(|_| closing_error())?
    }

    async fn store_batch_and_reply(&self, shard: u16, mut requests: Vec<ShardAcceptRequest>) {
        let result = self.run_accept_script(shard, &mut requests).await;
        let mut results = match result {
            Ok(results) => results.into_iter(),
            Err(error) => {
                for request in requests {
                    // A caller that has stopped waiting will retry.
                    drop(request.reply.send(Err(error.clone())));
                }
                return;
            }
        };
        for request in requests {
            // An unreadable record fails only its own request. Take all of the request's results first: collecting into
            // a `Result` stops at the first error and would leave the rest to the next request.
            let request_results: Vec<Result<AcceptItemResult>> = results.by_ref().take(request.items.len()).collect();
            drop(request.reply.send(request_results.into_iter().collect()));
        }
    }

    async fn run_accept_script(
        &self,
        shard: u16,
        requests: &mut [ShardAcceptRequest],
    ) -> Result<Vec<Result<AcceptItemResult>>> {
        let mut items: Vec<&mut AcceptItem> = requests.iter_mut().flat_map(|request| &mut request.items).collect();
        self.withdraw_offers_behind_backlog(shard, items.iter_mut().flat_map(|item| &mut item.waiting_deliveries));
        let mut args = Vec::with_capacity(items.len() * 12 + 2);
        args.extend([decimal_arg(0_u32), signed_arg(self.clock.now().0)]);
        items.iter_mut().for_each(|item| item.move_into_args(&mut args));
        let keys = items.iter().map(|item| self.key_names.notification(item.id)).collect();
        let call = ShardCall { shard, script: &self.scripts.accept, keys, args, wait_for: WaitFor::Durable };
        let reply = self.run_on_shard(call).await;
        if reply.is_err() && items.iter().any(|item| !item.waiting_deliveries.is_empty()) {
            // The reply was lost, so the items may have been stored.
            self.wake_shard(shard);
        }
        self.process_accept_reply(shard, items, reply?)
    }

    /// Returns each item's result, records the granted claims and wakes workers for the queued deliveries.
    fn process_accept_reply(
        &self,
        shard: u16,
        items: Vec<&mut AcceptItem>,
        reply: Vec<Value>,
    ) -> Result<Vec<Result<AcceptItemResult>>> {
        let now = self.clock.now();
        self.shards[usize::from(shard)].recent_writes.record_accepts(now, items.iter().map(|item| item.id));
        let [position, item_replies, granted_claims] = reply.try_into().map_err(|_| corrupt("a script reply"))?;
        self.observe_position(u64::try_from(replies::parse_i64(&position)?).unwrap_or(0));
        let item_replies = replies::into_list(item_replies)?;
        if item_replies.len() != items.len() {
            return Err(corrupt("a script reply"));
        }
        let mut granted_claims =
            codec::read_claim_fences(&replies::into_bytes(granted_claims)?)?.into_iter().peekable();
        let mut results = Vec::with_capacity(items.len());
        for (item, reply) in items.into_iter().zip(item_replies) {
            let mut result = parse_accept_reply(item.id, reply);
            if let Ok(AcceptItemResult { outcome: AcceptResult::Created, waiting_deliveries, .. }) = &mut result {
                *waiting_deliveries = std::mem::take(&mut item.waiting_deliveries);
                for delivery in waiting_deliveries {
                    if let Some(claimant) = &item.claimant
                        && let Some((_, fence)) = granted_claims.next_if(|(id, _)| *id == delivery.id)
                    {
                        self.record_granted_claim((shard, now), claimant, delivery, fence);
                    }
                }
            }
            results.push(result);
        }
        let new_deliveries = results.iter().flatten().flat_map(|result| &result.waiting_deliveries);
        let queued = new_deliveries.filter(|delivery| delivery.fence.is_none());
        self.notify_enqueued(shard, queued.map(|delivery| (&delivery.lane, delivery.must_run_alone, delivery.due_at)));
        Ok(results)
    }
}

/// Returns the collapse groups of the new notifications and of the duplicates' originals, each with the end of its
/// deduplication window. `requested_groups` has the same order as `results`.
fn collapse_groups_to_update(
    results: &[(usize, AcceptItemResult)],
    requested_groups: Vec<(Vec<Option<CollapseGroup>>, UnixMs)>,
) -> Vec<(CollapseGroup, UnixMs)> {
    let mut groups = Vec::new();
    for ((_, result), (requested_groups, dedup_until)) in results.iter().zip(requested_groups) {
        match &result.outcome {
            AcceptResult::Created => {
                groups.extend(requested_groups.into_iter().flatten().map(|group| (group, dedup_until)));
            }
            AcceptResult::Duplicate(record) => {
                let dedup_until = record.notification.dedup_until;
                groups.extend(result.collapse_groups.iter().map(|group| (group.clone(), dedup_until)));
            }
            AcceptResult::Tombstoned(_) => {}
        }
    }
    groups
}

fn parse_accept_reply(id: NotificationId, reply: Value) -> Result<AcceptItemResult> {
    let without_groups =
        |outcome| AcceptItemResult { outcome, collapse_groups: Vec::new(), waiting_deliveries: Vec::new() };
    match reply {
        Value::Int(_) => Ok(without_groups(AcceptResult::Created)),
        Value::BulkString(tombstone) => {
            Ok(without_groups(AcceptResult::Tombstoned(codec::read_tombstone(id, &tombstone)?)))
        }
        Value::Array(values) => {
            let (record, groups) = read_record(values)?.ok_or_else(|| corrupt("a record"))?;
            Ok(AcceptItemResult {
                collapse_groups: groups,
                ..without_groups(AcceptResult::Duplicate(Box::new(record)))
            })
        }
        _ => Err(corrupt("a script reply")),
    }
}

/// Decodes a record with its deliveries and their collapse groups. Returns `None` if `values` is empty.
pub(super) fn read_record(values: Vec<Value>) -> Result<Option<(NotificationRecord, Vec<CollapseGroup>)>> {
    let mut values = values.into_iter();
    let Some(notification_entry) = values.next() else { return Ok(None) };
    let notification_entry = codec::read_notification(&replies::into_bytes(notification_entry)?)?;
    let mut record = NotificationRecord {
        notification: notification_entry.notification,
        deliveries: Vec::new(),
        duplicate_count: notification_entry.duplicate_count,
    };
    let mut groups = Vec::new();
    for delivery_entry in values {
        let delivery_entry = codec::read_delivery(&replies::into_bytes(delivery_entry)?)?;
        record.deliveries.push(delivery_entry.delivery);
        groups.extend(delivery_entry.collapse);
    }
    Ok(Some((record, groups)))
}
