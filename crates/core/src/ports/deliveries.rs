//! Storage for notifications and deliveries. Every operation is atomic per item, bounded, and safe to retry after a
//! lost reply. The store only compares and writes; [`belfry_domain::step`] decides what is written.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Delivery, DeliveryId, Key, Lane, Notification, NotificationId, Priority, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::claim_at_accept::{AcceptedBatch, ClaimOffer};
use super::search::{SearchPage, SearchQuery};
use crate::history_status::{HistoryStatus, RedisLoss};
use crate::message::attachments::{AttachmentBlob, AttachmentId};

/// Maximum number of items in one store call.
pub const MAX_BATCH_ITEMS: usize = 128;

/// A new notification with its planned deliveries and the inputs that its messages are rendered from.
#[derive(Clone, Debug)]
pub struct PlannedNotification {
    pub notification: Notification,
    /// The entry point to record if this turns out to be a duplicate.
    pub entry_point: EntryPoint,
    /// In the order of the request.
    pub deliveries: Vec<Delivery>,
    /// The render inputs (addresses, template data, content), fixed at accept: canonical JSON, opaque to the store.
    pub inputs: String,
    /// The attachments that the inputs refer to, each once. Retained as long as the inputs.
    pub attachments: Vec<AttachmentBlob>,
    /// Hex keyed hash of the owner and the named recipient, for search. Uses storage only if a recipient is named.
    pub recipient_hash: Option<String>,
    /// For each delivery, the keyed hash of its collapse group: the messages with the same collapse key and address.
    pub collapse_groups: Vec<Option<CollapseGroup>>,
}

/// A delivery's version within the group that shares its collapse key and address. At accept, `version` raises the
/// group's newest version but never lowers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CollapseGroup {
    pub group: String,
    pub version: i64,
}

/// The result of accepting one notification.
#[derive(Clone, Debug)]
pub enum AcceptResult {
    Created,
    /// The id is known and its record exists. If the fingerprints match, `duplicate_count` already includes this
    /// request. The caller compares them again to tell a duplicate from a reused key.
    Duplicate(Box<NotificationRecord>),
    /// The id is known, but only its tombstone remains.
    Tombstoned(Tombstone),
}

/// Proof of a claim, checked atomically with every write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClaimToken {
    /// Increases with every claim of the same delivery.
    pub fence: u64,
    /// Random per claim call.
    pub nonce: u64,
}

#[derive(Clone, Debug)]
pub struct ClaimRequest {
    pub worker: String,
    /// Identifies this call. A retry with the same nonce returns the same claims, if they are still held.
    pub nonce: u64,
    /// Maximum number of claims from each lane, in this order. All lanes of one provider together get no more than the
    /// largest of their maximums.
    pub lanes: Vec<(Lane, u16)>,
    /// Whether to claim one isolated delivery ([`Delivery::must_run_alone`]). Otherwise isolated deliveries are
    /// skipped.
    pub is_isolated: bool,
}

/// A claimed delivery with everything that a call needs, read atomically with the claim.
#[derive(Clone, Debug)]
pub struct Claim {
    /// In state `sending`, at its new `rev`.
    pub delivery: Delivery,
    pub notification: Notification,
    /// See [`PlannedNotification::inputs`]. `None` once purged.
    pub inputs: Option<String>,
    pub token: ClaimToken,
    /// The newest version accepted in the delivery's collapse group.
    pub newest_version: Option<i64>,
    /// Whether the delivery must not be sent yet, because the newest version could not be read, or because the store may
    /// have lost its cancellation.
    pub may_be_outdated: bool,
    /// Whether the call must wait until the claim has the store's configured durability; see
    /// [`DeliveryStore::wait_until_durable`].
    pub awaits_durability: bool,
}

impl Claim {
    /// Returns the notification's version and the newest version in its collapse group.
    #[must_use]
    pub fn collapse_versions(&self) -> (Option<i64>, Option<i64>) {
        let version = self.notification.collapse.as_ref().and_then(|collapse| collapse.version);
        (version, self.newest_version)
    }
}

#[derive(Clone, Debug, Default)]
pub struct ClaimBatch {
    pub claims: Vec<Claim>,
    /// When the next delivery in the requested lanes comes due, if none is left that is due now.
    pub next_due: Option<UnixMs>,
}

/// A write under a claim. If `next` is no longer `sending`, the write ends the claim.
#[derive(Clone, Debug)]
pub struct SettleRequest {
    /// The updated delivery to store. In an `Arc`, because the caller keeps it for retries and telemetry.
    pub next: Arc<Delivery>,
    pub token: ClaimToken,
    /// The delivery's owner, if this write gives it another address. The store then indexes it under that address.
    pub readdressed_for: Option<Box<Owner>>,
}

impl SettleRequest {
    #[must_use]
    pub fn new(next: Delivery, token: ClaimToken) -> Self {
        Self { next: Arc::new(next), token, readdressed_for: None }
    }
}

/// The result of a conditional write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteResult {
    Done,
    /// The token no longer holds the claim.
    Stale,
    /// The claim is still held but the record has changed; recompute the write from this version.
    Conflict(Box<Delivery>),
    /// The delivery does not exist (any more) or is unreadable.
    NotFound,
    /// The result is unknown: the delivery's shard was unreachable while others responded. The write may be retried.
    Unavailable,
}

#[derive(Clone, Copy, Debug)]
pub struct MarkAttemptedRequest {
    pub id: DeliveryId,
    pub token: ClaimToken,
    /// The `rev` that the decision was based on. The stored `rev` is one higher afterwards.
    pub rev: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RenewResult {
    pub id: DeliveryId,
    /// Whether the worker still holds the claim.
    pub is_held: bool,
}

/// An outstanding claim, as the lease sweeper sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActiveClaim {
    pub id: DeliveryId,
    pub token: ClaimToken,
    pub worker: String,
    /// On the store's clock.
    pub lease_until: UnixMs,
    pub is_expired: bool,
    pub lease: Duration,
    /// Whether the delivery had to be claimed in a batch of its own ([`Delivery::must_run_alone`]).
    pub ran_alone: bool,
}

/// Ends a claim whose lease expired, unless it was renewed or settled since it was read.
#[derive(Clone, Debug)]
pub struct ReclaimRequest {
    pub next: Delivery,
    /// The claim as it was read.
    pub observed: ActiveClaim,
}

/// The tenant and environment whose records a caller may access.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Owner {
    pub tenant: String,
    pub environment: String,
}

impl Owner {
    #[must_use]
    pub fn from_notification(notification: &Notification) -> Self {
        Self { tenant: notification.tenant.clone(), environment: notification.environment.clone() }
    }

    #[must_use]
    pub fn owns(&self, record: &NotificationRecord) -> bool {
        record.notification.tenant == self.tenant && record.notification.environment == self.environment
    }
}

/// Parameters for deleting expired data, in three stages. Content is deleted once all deliveries have ended and the
/// notification's `keep_content_ms` has passed since, but is retained while a delivery is failed or parked. A record is
/// deleted `record_retention` after its end, leaving a tombstone while its deduplication window is open. A tombstone is
/// deleted when that window closes. Parked and failed records are retained while their window is open.
#[derive(Clone, Copy, Debug)]
pub struct PurgeRequest {
    pub now: UnixMs,
    pub record_retention: Duration,
    /// Maximum number of items per stage in one call.
    pub limit: u16,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PurgeCounts {
    pub contents: u32,
    pub records: u32,
    pub tombstones: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaneDepth {
    pub lane: Lane,
    /// Deliveries that are due now and not on hold. A lower bound if very many deliveries or tenants are waiting.
    pub due: u64,
    pub waiting: u64,
    pub sending: u64,
    /// The earliest due time among those counted in `due`.
    pub oldest_due_at: Option<UnixMs>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueDepths {
    pub lanes: Vec<LaneDepth>,
    pub unknown_count: u64,
    pub oldest_unknown_at: Option<UnixMs>,
    pub parked_count: u64,
    /// When the active post-restore hold ([`super::holds`]) was placed. `on_hold_count` counts its deliveries; if there
    /// are very many, it is a lower bound.
    pub restored_at: Option<UnixMs>,
    pub on_hold_count: u64,
}

/// The fields of an SMS delivery that a STOP needs. They can be read whichever version wrote the rest.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct SmsSummary {
    pub id: DeliveryId,
    pub address_hash: String,
    pub address_mask: String,
    pub created_at: UnixMs,
}

impl From<&Delivery> for SmsSummary {
    fn from(delivery: &Delivery) -> Self {
        Self {
            id: delivery.id,
            address_hash: delivery.address_hash.clone(),
            address_mask: delivery.address_mask.clone(),
            created_at: delivery.created_at,
        }
    }
}

/// Returns the record's owner and its SMS delivery to the phone number with this hash.
#[must_use]
pub fn find_sms_to(record: NotificationRecord, address_hash: &str) -> Option<(Owner, SmsSummary)> {
    let is_match = |delivery: &Delivery| delivery.channel.uses_phone() && delivery.address_hash == address_hash;
    Some((
        Owner::from_notification(&record.notification),
        SmsSummary::from(&record.deliveries.into_iter().find(is_match)?),
    ))
}

/// Implements [`DeliveryStore::settle_and_mark`] with two concurrent calls.
///
/// # Errors
/// Every call has failed. If only one has, the results of its items are [`WriteResult::Unavailable`].
pub async fn settle_and_mark_separately<S: DeliveryStore + ?Sized>(
    store: &S,
    settles: Vec<SettleRequest>,
    marks: Vec<MarkAttemptedRequest>,
) -> Result<Vec<WriteResult>, StoreError> {
    let (settle_count, mark_count) = match (settles.len(), marks.len()) {
        (_, 0) => return store.settle(settles).await,
        (0, _) => return store.mark_attempted(marks).await,
        counts => counts,
    };
    match futures::future::join(store.settle(settles), store.mark_attempted(marks)).await {
        (Err(_), Err(error)) => Err(error),
        (settled, marked) => {
            let mut results = settled.unwrap_or_else(|_| vec![WriteResult::Unavailable; settle_count]);
            results.extend(marked.unwrap_or_else(|_| vec![WriteResult::Unavailable; mark_count]));
            Ok(results)
        }
    }
}

#[async_trait]
pub trait DeliveryStore: Send + Sync + 'static {
    /// If this store includes a [history store](super::history), returns the live store alone.
    fn live_store(&self) -> Option<&dyn DeliveryStore> {
        None
    }

    /// If this store includes a history store, returns its status without calling it.
    fn history_status(&self) -> Option<HistoryStatus> {
        None
    }

    /// Stores new notifications; durable on return. A known id changes nothing except its duplicate count.
    async fn accept(&self, batch: Vec<PlannedNotification>) -> Result<Vec<AcceptResult>, StoreError>;

    /// Like [`Self::accept`], but stores offered deliveries as already claimed, exactly as [`Self::claim`] would leave
    /// them. A claim is granted only if the notification is created by this call, the delivery qualifies
    /// ([`PlannedNotification::may_claim_at_accept`]), no other delivery is due in its lane, and claiming is not suspended
    /// by a post-restore hold or by the quiet period after a store failover. The other deliveries are queued.
    ///
    /// After an error, the store may have granted claims without the worker knowing. The worker releases them using the
    /// offer's nonce.
    async fn accept_and_claim(
        &self,
        batch: Vec<PlannedNotification>,
        offer: ClaimOffer,
    ) -> Result<AcceptedBatch, StoreError> {
        Ok(offer.decline(self.accept(batch).await?))
    }

    /// Moves due deliveries to `sending` under a fence higher than any before, except those under a hold
    /// ([`super::holds`]). A lane's sub-queues ([`Delivery::queue`]) are served round-robin; within each, the longest
    /// overdue goes first.
    async fn claim(&self, request: ClaimRequest) -> Result<ClaimBatch, StoreError>;

    /// Extends the leases of claims that are still held, including expired ones not yet reclaimed. Claims on an
    /// unreachable shard are omitted from the result.
    async fn renew(&self, claims: Vec<(DeliveryId, ClaimToken)>) -> Result<Vec<RenewResult>, StoreError>;

    /// Durably records that the call is about to be made: sets `marked_attempted` and increments `rev`.
    async fn mark_attempted(&self, batch: Vec<MarkAttemptedRequest>) -> Result<Vec<WriteResult>, StoreError>;

    /// Writes under a claim; the token and `rev` must match the stored ones. `next` may be in another lane.
    async fn settle(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>, StoreError>;

    /// Does both [`Self::settle`] and [`Self::mark_attempted`], for different deliveries, in one round trip if the store
    /// can. Returns the results of `settles`, followed by those of `marks`.
    async fn settle_and_mark(
        &self,
        settles: Vec<SettleRequest>,
        marks: Vec<MarkAttemptedRequest>,
    ) -> Result<Vec<WriteResult>, StoreError> {
        settle_and_mark_separately(self, settles, marks).await
    }

    /// Writes without a claim if the stored `rev` is `next.rev - 1`. Never ends a claim that a worker holds.
    async fn apply(&self, batch: Vec<Delivery>) -> Result<Vec<WriteResult>, StoreError>;

    /// Returns up to `limit` outstanding claims, earliest lease expiry first.
    async fn list_active_claims(&self, limit: u32) -> Result<Vec<ActiveClaim>, StoreError>;

    /// Ends claims whose leases have expired, and stores the updated deliveries.
    async fn reclaim(&self, batch: Vec<ReclaimRequest>) -> Result<Vec<WriteResult>, StoreError>;

    /// Loads deliveries, in no particular order. Omits absent ones and, when several are requested, those on an
    /// unreachable shard.
    async fn load(&self, ids: Vec<DeliveryId>) -> Result<Vec<Delivery>, StoreError>;

    /// Returns accepted deliveries whose receipt window has closed.
    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>, StoreError>;

    /// Returns the record, or `None` if it is absent or another owner's.
    async fn read(&self, owner: &Owner, id: NotificationId) -> Result<Option<NotificationRecord>, StoreError>;

    /// Returns the tombstone of a deleted record while its deduplication window is open. Ids are derived from the
    /// owner, so no owner check is needed.
    async fn get_tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>, StoreError>;

    /// Waits until everything read before the call has the store's configured durability. A read can see writes that
    /// are not yet on disk, so answering a duplicate from a read alone could acknowledge data that a power cut would
    /// lose. The read may have gone to a server that has since been replaced, so await this through
    /// [`crate::loss_gate::ServerPin::confirm`].
    async fn wait_until_durable(&self) -> Result<(), StoreError>;

    /// Like [`Self::wait_until_durable`], for the shards that have these ids, so that another's trouble delays nothing.
    async fn wait_until_durable_for(&self, _ids: &[Key]) -> Result<(), StoreError> {
        self.wait_until_durable().await
    }

    /// Makes a durable write where each recipient's profile is stored, which fails if this node is using a primary that
    /// is cut off. Returns for each the periods in which an acknowledged profile may have been lost.
    async fn confirm_profiles(&self, _owner: &Owner, recipients: &[&str]) -> Vec<Result<Vec<RedisLoss>, StoreError>> {
        vec![self.wait_until_durable().await.map(|()| Vec::new()); recipients.len()]
    }

    /// Returns the record that a delivery belongs to, or `None` if it is absent or another owner's.
    async fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> Result<Option<NotificationRecord>, StoreError>;

    /// Returns the notification's [render inputs](PlannedNotification::inputs), unless they were purged.
    async fn get_inputs(&self, id: NotificationId) -> Result<Option<String>, StoreError>;

    /// Returns the contents of attachments that the notification's inputs refer to, in the order of `ids` (at most
    /// [`MAX_BATCH_ITEMS`]), with `None` for missing ones.
    async fn get_attachments(
        &self,
        notification: NotificationId,
        ids: Vec<AttachmentId>,
    ) -> Result<Vec<Option<Vec<u8>>>, StoreError>;

    /// Returns the highest version accepted in any of these collapse groups.
    async fn newest_version(&self, groups: Vec<String>) -> Result<Option<i64>, StoreError>;

    /// Returns one page. It may be empty and still have a next cursor.
    async fn search(&self, query: SearchQuery) -> Result<SearchPage, StoreError>;

    /// Like [`Self::search`], but also finds expired records that the store hides and has not deleted yet.
    async fn search_including_expired(&self, query: SearchQuery) -> Result<SearchPage, StoreError> {
        self.search(query).await
    }

    /// Returns each owner's newest stored SMS to this phone number, in any order. Reads no records of other numbers,
    /// apart from those that [`Self::update_phone_index`] has yet to index.
    async fn latest_sms_to(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>, StoreError>;

    /// Indexes the phone numbers of records that an earlier release stored, if the store needs that. May take minutes
    /// after an upgrade; a call that is dropped keeps its progress.
    async fn update_phone_index(&self) -> Result<(), StoreError> {
        Ok(())
    }

    async fn purge(&self, request: PurgeRequest) -> Result<PurgeCounts, StoreError>;

    async fn queue_depths(&self) -> Result<QueueDepths, StoreError>;

    /// Waits until an accept, apply or settle may have made a delivery due since the previous call returned. May wake
    /// spuriously.
    async fn wait_for_due(&self) -> DueUrgency;

    /// Readiness check: writes and reads a probe on every shard. Returns human-readable descriptions of the unavailable
    /// shards; work on the others can continue.
    ///
    /// # Errors
    /// [`StoreError`] if no shard is available.
    async fn probe(&self) -> Result<Vec<String>, StoreError>;
}

impl dyn DeliveryStore {
    /// Returns a view that has every unfinished record and may lack finished ones. Work that must continue while the
    /// history store is down uses this view.
    #[must_use]
    pub fn without_history(&self) -> &dyn DeliveryStore {
        self.live_store().unwrap_or(self)
    }
}

/// Whether newly due work can wait for the next batch of claims. Only a hint: a wrong value loses nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DueUrgency {
    Ordinary,
    /// The work is in a high-priority lane.
    Urgent,
}

impl DueUrgency {
    #[must_use]
    pub fn from_lane(lane: &Lane) -> Self {
        if lane.priority == Priority::High { Self::Urgent } else { Self::Ordinary }
    }
}
