//! Stores new notifications. Each goes to its shard, and concurrent callers share a round trip: the next batch
//! accumulates while the current one is in flight.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use belfry_core::ports::StoreError;
use belfry_core::ports::claim_at_accept::{AcceptedBatch, ClaimOffer};
use belfry_core::ports::deliveries::{AcceptResult, CollapseGroup, PlannedNotification};
use belfry_core::ports::support::DuplicateRequest;
use belfry_core::worker::WorkerContext;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{NotificationId, Priority, UnixMs};
use redis::Value;
use tokio::sync::{mpsc, oneshot};

use crate::accept_claims::{Claimant, OFFERED_LANE_PREFIX, WaitingDelivery};
use crate::arg_list::ArgList;
use crate::client::{RedisClient, WaitFor};
use crate::codec::{self, EncodedNotification, Result, corrupt};
use crate::replies;
use crate::shard_batches::{CallSize, ShardBatch};
use crate::store::RedisStore;

/// Maximum number of requests per shard that are queued for the next round trip. Further callers wait.
const QUEUE_CAPACITY: usize = 256;
/// A batch of this many items does not wait for more.
const FULL_BATCH_ITEMS: usize = 32;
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
    shard: u16,
    items: Vec<AcceptItem>,
    reply: oneshot::Sender<Result<Vec<AcceptItemResult>>>,
}

impl ShardAcceptRequest {
    fn is_urgent(&self) -> bool {
        self.items
            .iter()
            .flat_map(|item| &item.waiting_deliveries)
            .any(|delivery| delivery.lane.priority == Priority::High)
    }
}

/// Result of storing one notification.
pub(super) struct AcceptItemResult {
    outcome: AcceptResult,
    /// For a duplicate, the collapse groups of the original.
    collapse_groups: Vec<CollapseGroup>,
    /// For a new notification, the deliveries that were queued or claimed.
    waiting_deliveries: Vec<WaitingDelivery>,
}

/// The sending ends of each shard's accept queues. Urgent requests have their own, so that a login code does not wait
/// for the round trip of a broadcast's rows.
pub(super) struct AcceptSenders {
    urgent: Vec<mpsc::Sender<ShardAcceptRequest>>,
    other: Vec<mpsc::Sender<ShardAcceptRequest>>,
}

impl AcceptSenders {
    /// Also returns the receiving ends, each of which needs [`run_batches`].
    pub(super) fn new(client: &RedisClient, shard_count: u16) -> (Self, Vec<mpsc::Receiver<ShardAcceptRequest>>) {
        let (urgent, mut receivers) = create_queues(client, shard_count);
        let (other, other_receivers) = create_queues(client, shard_count);
        receivers.extend(other_receivers);
        (Self { urgent, other }, receivers)
    }

    fn for_request(&self, request: &ShardAcceptRequest) -> Option<&mpsc::Sender<ShardAcceptRequest>> {
        let senders = if request.is_urgent() { &self.urgent } else { &self.other };
        senders.get(usize::from(request.shard))
    }
}

/// Shards share a queue, unless they may be on different servers or a round trip may wait a second for the disk.
fn create_queues(
    client: &RedisClient,
    shard_count: u16,
) -> (Vec<mpsc::Sender<ShardAcceptRequest>>, Vec<mpsc::Receiver<ShardAcceptRequest>>) {
    if client.is_cluster() || client.waits_for_disk() {
        return (0..shard_count).map(|_| mpsc::channel(QUEUE_CAPACITY)).unzip();
    }
    let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY * usize::from(shard_count));
    (vec![sender; usize::from(shard_count)], vec![receiver])
}

/// Writes queued requests in batches until the store is dropped.
pub(super) async fn run_batches(
    store: Weak<RedisStore>,
    receiver: Arc<tokio::sync::Mutex<mpsc::Receiver<ShardAcceptRequest>>>,
    context: WorkerContext,
) {
    let mut receiver = receiver.lock().await;
    let mut pending = Vec::new();
    let max_pending = receiver.max_capacity();
    while context.idle(receiver.recv_many(&mut pending, max_pending)).await > 0 {
        fill_batch(&mut receiver, &mut pending).await;
        let Some(store) = store.upgrade() else { return };
        while !pending.is_empty() {
            store.store_and_reply(take_next_round(&mut pending, store.shards.len())).await;
            if !pending.is_empty() {
                // New requests must not wait for the backlog of another shard.
                let room = max_pending.saturating_sub(pending.len());
                pending.extend(std::iter::from_fn(|| receiver.try_recv().ok()).take(room));
            }
        }
    }
}

/// Yields so that runnable tasks can add their requests to the batch. Larger batches are cheaper, because a script call
/// costs Redis as much as several items. There is no timer, so this adds latency only on a busy node.
async fn fill_batch(receiver: &mut mpsc::Receiver<ShardAcceptRequest>, pending: &mut Vec<ShardAcceptRequest>) {
    for _ in 0..MAX_FILL_ROUNDS {
        let item_count: usize = pending.iter().map(|request| request.items.len()).sum();
        if item_count >= FULL_BATCH_ITEMS || pending.iter().any(ShardAcceptRequest::is_urgent) {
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

/// Takes each shard's oldest requests, as many as fit into a call, and returns them ordered by shard.
fn take_next_round(pending: &mut Vec<ShardAcceptRequest>, shard_count: usize) -> Vec<ShardAcceptRequest> {
    let mut sizes = vec![CallSize::default(); shard_count];
    let fits = |request: &mut ShardAcceptRequest| {
        let byte_count = request.items.iter().map(|item| item.encoded.byte_len()).sum();
        sizes[usize::from(request.shard)].admit(request.items.len(), byte_count)
    };
    let mut requests: Vec<_> = pending.extract_if(.., fits).collect();
    requests.sort_by_key(|request| request.shard);
    requests
}

impl AcceptItem {
    fn new(
        new_notification: &PlannedNotification,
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
    fn move_into_args(&mut self, args: &mut ArgList) {
        let EncodedNotification { notification, index_entries: entries, deliveries, attachments } =
            std::mem::take(&mut self.encoded);
        args.push_display(self.position);
        args.push(self.id.0.as_bytes());
        args.push(notification);
        args.push(entries);
        args.push(&self.duplicate_entry);
        args.push_display(deliveries.len());
        match &self.claimant {
            Some(claimant) => claimant.push_arg(args),
            None => args.push(""),
        }
        for mut delivery in deliveries {
            let is_offered = |waiting: &WaitingDelivery| waiting.offer_position.is_some() && waiting.id == delivery.id;
            if self.waiting_deliveries.iter().any(is_offered) {
                delivery.lane[0] = OFFERED_LANE_PREFIX;
            }
            args.push(delivery.id.0.as_bytes());
            args.push(delivery.value);
            args.push(delivery.lane);
            args.push(delivery.tenant);
            args.push_display(delivery.due_at.0);
        }
        attachments.iter().for_each(|attachment| args.push(&attachment.content[..]));
    }
}

impl RedisStore {
    /// Stores a batch of notifications and returns the results in input order, with the claims granted on `offer`.
    ///
    /// # Errors
    /// [`StoreError`]. Part of the batch may have been stored anyway; a retry reports that part as duplicates.
    pub(super) async fn accept_all(
        &self,
        mut batch: Vec<PlannedNotification>,
        offer: Option<&ClaimOffer>,
    ) -> Result<AcceptedBatch> {
        let now = self.clock.now();
        let positions = self.allocate_positions(batch.len() as u64)..;
        let mut items = Vec::with_capacity(batch.len());
        for (position, (index, new_notification)) in positions.zip(batch.iter().enumerate()) {
            let waiting_deliveries = WaitingDelivery::list(new_notification, index, offer, now);
            items.push(AcceptItem::new(new_notification, position, waiting_deliveries, offer)?);
        }
        let results = match items.as_slice() {
            [item] => self.enqueue_accept(self.key_names.shard_of(&item.id.0), items).await?,
            _ => self.enqueue_by_shard(items).await?,
        };
        // Update each collapse group's newest version after storing the records. A caller that crashes in between
        // retries the accept, and duplicates reach this step too.
        let groups = collapse_groups_to_update(&results, &mut batch);
        if !groups.is_empty() {
            Box::pin(self.raise_collapse_versions(groups)).await?;
        }
        let claims = offer.map_or_else(Vec::new, |offer| {
            let mut fences = vec![None; offer.deliveries.len()];
            for delivery in results.iter().flat_map(|result| &result.waiting_deliveries) {
                if let Some(position) = delivery.offer_position {
                    fences[position] = delivery.fence;
                }
            }
            offer.build_claims(batch, &fences)
        });
        Ok(AcceptedBatch { results: results.into_iter().map(|result| result.outcome).collect(), claims })
    }

    /// Returns the results in the order of `items`.
    async fn enqueue_by_shard(&self, items: Vec<AcceptItem>) -> Result<Vec<AcceptItemResult>> {
        let mut by_shard: BTreeMap<u16, (Vec<usize>, Vec<AcceptItem>)> = BTreeMap::new();
        for (index, item) in items.into_iter().enumerate() {
            by_shard.entry(self.key_names.shard_of(&item.id.0)).or_default().extend([(index, item)]);
        }
        let calls = by_shard.into_iter().map(|(shard, (indexes, items))| async move {
            self.enqueue_accept(shard, items).await.map(|results| indexes.into_iter().zip(results))
        });
        let mut results: Vec<_> = futures::future::try_join_all(calls).await?.into_iter().flatten().collect();
        results.sort_by_key(|(index, _)| *index);
        Ok(results.into_iter().map(|(_, result)| result).collect())
    }

    async fn enqueue_accept(&self, shard: u16, items: Vec<AcceptItem>) -> Result<Vec<AcceptItemResult>> {
        let closing_error = || StoreError::Unavailable("the store is closing".into());
        let (reply, response) = oneshot::channel();
        let request = ShardAcceptRequest { shard, items, reply };
        let sender = self.accept_senders.for_request(&request).ok_or_else(closing_error)?;
        sender.send(request).await.map_err(|_| closing_error())?;
        response.await.map_err(|_| closing_error())?
    }

    /// Stores `requests`, which are ordered by shard.
    async fn store_and_reply(&self, mut requests: Vec<ShardAcceptRequest>) {
        let batches: Vec<ShardBatch> =
            requests.chunk_by_mut(|a, b| a.shard == b.shard).map(|requests| self.encode_batch(requests)).collect();
        let replies = self.run_on_shards(&self.scripts.accept, &batches, WaitFor::Durable).await;
        for (ShardBatch { shard, .. }, reply) in batches.into_iter().zip(replies) {
            let request_count = requests.partition_point(|request| request.shard == shard);
            let items: Vec<&mut AcceptItem> =
                requests[..request_count].iter_mut().flat_map(|request| &mut request.items).collect();
            if reply.is_err() && items.iter().any(|item| !item.waiting_deliveries.is_empty()) {
                // The reply was lost, so the items may have been stored.
                self.wake_shard(shard);
            }
            let result = reply.and_then(|reply| self.process_accept_reply(shard, items, reply));
            send_results(requests.drain(..request_count), result);
        }
    }

    /// Encodes one shard's requests, of which there is at least one.
    fn encode_batch(&self, requests: &mut [ShardAcceptRequest]) -> ShardBatch {
        let mut batch = ShardBatch::new(requests[0].shard, requests.iter().map(|request| request.items.len()).sum());
        let items = requests.iter_mut().flat_map(|request| &mut request.items);
        self.withdraw_offers_behind_backlog(batch.shard, items.flat_map(|item| &mut item.waiting_deliveries));
        for item in requests.iter_mut().flat_map(|request| &mut request.items) {
            self.key_names.push_notification(item.id, &mut batch.keys);
            item.move_into_args(&mut batch.args);
        }
        batch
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

fn send_results(requests: impl Iterator<Item = ShardAcceptRequest>, result: Result<Vec<Result<AcceptItemResult>>>) {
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

/// Returns the collapse groups of the new notifications and of the duplicates' originals, each with the end of its
/// deduplication window. `batch` has the same order as `results`.
fn collapse_groups_to_update(
    results: &[AcceptItemResult],
    batch: &mut [PlannedNotification],
) -> Vec<(CollapseGroup, UnixMs)> {
    let mut groups = Vec::new();
    for (result, new_notification) in results.iter().zip(batch) {
        let requested_groups = std::mem::take(&mut new_notification.collapse_groups);
        match &result.outcome {
            AcceptResult::Created => {
                let dedup_until = new_notification.notification.dedup_until;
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
