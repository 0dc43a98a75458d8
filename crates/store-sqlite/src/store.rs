//! The store type, which implements the store traits by passing operations to its [`Executor`].

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use belfry_core::message::attachments::AttachmentId;
use belfry_core::policy::Route;
use belfry_core::ports::api_keys::{ApiKey, ApiKeyPage, ApiKeyStore};
use belfry_core::ports::caps::{CapStore, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult};
use belfry_core::ports::changes::Change;
use belfry_core::ports::claim_at_accept::{AcceptedBatch, ClaimOffer};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{
    AcceptResult, ActiveClaim, ClaimBatch, ClaimRequest, ClaimToken, DeliveryStore, DueUrgency, MAX_BATCH_ITEMS,
    MarkAttemptedRequest, Owner, PlannedNotification, PurgeCounts, PurgeRequest, QueueDepths, ReclaimRequest,
    RenewResult, SettleRequest, SmsSummary, WriteResult,
};
use belfry_core::ports::holds::{HeldPage, HoldStore};
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::markers::{Marker, Markers};
use belfry_core::ports::outbox::{OutboxMessage, OutboxStore, SeqRange};
use belfry_core::ports::paces::{PaceStore, ShareRequest};
use belfry_core::ports::pauses::{PauseId, PauseRecord, PauseStore, PutPauseResult, WaitingPage};
use belfry_core::ports::preferences::{PreferenceLookup, PreferenceRecord, PreferenceStore, RecipientRef};
use belfry_core::ports::raw::{Collection, RawEntry, RawValue, ScanCursor, ScanPage};
use belfry_core::ports::recipients::{
    DeadToken, DeadTokensPage, Device, DeviceRef, HolderPage, IMPORTED_AT, ImportDeviceResult, NewDevice, Profile,
    ProfileSwap, Recipient, RecipientPage, RecipientStore, RegisterDeviceResult, TokenHolder,
};
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_core::ports::suppressions::{
    OnConflict, PutSuppressionResult, SuppressionEntry, SuppressionEntryPage, SuppressionId, SuppressionLookupResult,
    SuppressionStore,
};
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::pace_share::PaceShares;
use belfry_domain::{Delivery, DeliveryId, Key, NotificationId, UnixMs};
use parking_lot::Mutex;

use crate::accept::NewNotificationRows;
use crate::backup::OldStores;
use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::executor::Executor;
use crate::inline::InlineExecutor;
use crate::read::ReadQueries;
use crate::schema::OpenError;
use crate::threaded::ThreadedExecutor;
use crate::write::{DeliveryUpdate, ReclaimUpdate, SettleUpdate};
use crate::writer::AckMode::{Committed, OnDisk};

/// The embedded store, in a file or in memory.
pub struct SqliteStore {
    pub(super) executor: Executor,
    pub(super) logs_changes: AtomicBool,
    /// `None` for a store in memory.
    pub old_stores: Option<OldStores>,
    /// The nodes' shares of each send rate limit. Held in memory, because only one process has the file open, so no
    /// share needs to outlive this process.
    shares: Mutex<BTreeMap<String, PaceShares>>,
}

impl SqliteStore {
    /// Opens or creates the database at `path` and takes its lock. Leases of an earlier process expire immediately,
    /// since the lock proves that the process is gone.
    ///
    /// Timeouts use Tokio's clock, so a store in a file does not work with paused time.
    ///
    /// # Errors
    /// [`OpenError`] describes the problem with the file.
    pub fn open(path: &Path, clock: Arc<dyn Clock>) -> Result<Arc<Self>, OpenError> {
        Ok(Self::new(Executor::Threaded(ThreadedExecutor::open(path, clock)?), Some(OldStores::of(path))))
    }

    /// Creates an empty store in memory, which runs each operation on the calling task.
    ///
    /// # Panics
    /// If memory is exhausted.
    #[must_use]
    pub fn in_memory(clock: Arc<dyn Clock>) -> Arc<Self> {
        Self::new(Executor::Inline(Box::new(InlineExecutor::new(clock))), None)
    }

    fn new(executor: Executor, old_stores: Option<OldStores>) -> Arc<Self> {
        Arc::new(Self { executor, logs_changes: AtomicBool::new(false), old_stores, shares: Mutex::default() })
    }

    /// Returns how many reads and writes a store in memory has run. A store in a file does not count them.
    #[must_use]
    pub fn operation_count(&self) -> Option<u64> {
        let Executor::Inline(executor) = &self.executor else { return None };
        Some(executor.operation_count.load(Ordering::Relaxed))
    }

    /// Lets the simulation take and restore snapshots of a store in memory. Returns `None` for a store in a file.
    pub fn with_connection<T>(&self, operation: impl FnOnce(&rusqlite::Connection) -> T) -> Option<T> {
        let Executor::Inline(executor) = &self.executor else { return None };
        Some(executor.with_connection(operation))
    }

    /// Finishes queued operations, checkpoints the WAL and releases the file's lock. Later calls fail as unavailable.
    /// Does nothing to a store in memory.
    pub async fn close(&self) {
        if let Executor::Threaded(executor) = &self.executor {
            executor.close().await;
        }
    }
}

#[async_trait]
impl DeliveryStore for SqliteStore {
    async fn accept(&self, batch: Vec<PlannedNotification>) -> StoreResult<Vec<AcceptResult>> {
        let batch = batch.into_iter().map(NewNotificationRows::new).collect::<Result<Vec<_>>>()?;
        self.executor.write(OnDisk, move |db, _| db.accept(&batch)).await
    }

    async fn accept_and_claim(&self, batch: Vec<PlannedNotification>, offer: ClaimOffer) -> StoreResult<AcceptedBatch> {
        let batch = batch.into_iter().map(NewNotificationRows::new).collect::<Result<Vec<_>>>()?;
        let request = Arc::new((batch, offer));
        let shared_request = request.clone();
        let (results, fences) = self
            .executor
            .write(OnDisk, move |db, now| db.accept_and_claim(now, &shared_request.0, &shared_request.1))
            .await?;
        let (batch, offer) = Arc::unwrap_or_clone(request);
        let claims = offer.build_claims(batch.into_iter().map(NewNotificationRows::into_input), &fences);
        Ok(AcceptedBatch { results, claims })
    }

    async fn claim(&self, request: ClaimRequest) -> StoreResult<ClaimBatch> {
        Ok(self.executor.write(OnDisk, move |db, now| db.claim(now, &request)).await?.decode()?)
    }

    async fn renew(&self, claims: Vec<(DeliveryId, ClaimToken)>) -> StoreResult<Vec<RenewResult>> {
        self.executor.write(Committed, move |db, now| db.renew(now, &claims)).await
    }

    async fn mark_attempted(&self, batch: Vec<MarkAttemptedRequest>) -> StoreResult<Vec<WriteResult>> {
        self.executor.write(OnDisk, move |db, _| db.mark_attempted(&batch)).await
    }

    async fn settle(&self, batch: Vec<SettleRequest>) -> StoreResult<Vec<WriteResult>> {
        let batch = batch.into_iter().map(SettleUpdate::new).collect::<Result<Vec<_>>>()?;
        self.executor.write(Committed, move |db, _| db.settle(&batch)).await
    }

    async fn apply(&self, batch: Vec<Delivery>) -> StoreResult<Vec<WriteResult>> {
        let batch = batch.into_iter().map(DeliveryUpdate::new).collect::<Result<Vec<_>>>()?;
        self.executor.write(OnDisk, move |db, _| db.apply(&batch)).await
    }

    async fn list_active_claims(&self, limit: u32) -> StoreResult<Vec<ActiveClaim>> {
        self.executor.read(move |reads, now| reads.active_claims(now, limit)).await
    }

    async fn reclaim(&self, batch: Vec<ReclaimRequest>) -> StoreResult<Vec<WriteResult>> {
        let batch = batch.into_iter().map(ReclaimUpdate::new).collect::<Result<Vec<_>>>()?;
        self.executor.write(OnDisk, move |db, now| db.reclaim(now, &batch)).await
    }

    async fn load(&self, ids: Vec<DeliveryId>) -> StoreResult<Vec<Delivery>> {
        self.executor.read(move |reads, _| reads.load_by_ids(&ids)).await
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> StoreResult<Vec<Delivery>> {
        self.executor.read(move |reads, _| reads.receipts_overdue(now, limit)).await
    }

    async fn read(&self, owner: &Owner, id: NotificationId) -> StoreResult<Option<NotificationRecord>> {
        let owner = owner.clone();
        self.executor.read(move |reads, _| reads.read(&owner, id)).await
    }

    async fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> StoreResult<Option<NotificationRecord>> {
        let owner = owner.clone();
        self.executor.read(move |reads, _| reads.read_by_delivery(&owner, id)).await
    }

    async fn get_tombstone(&self, id: NotificationId) -> StoreResult<Option<Tombstone>> {
        self.executor.read(move |reads, _| reads.tombstone(id)).await
    }

    async fn wait_until_durable(&self) -> StoreResult<()> {
        // An empty write: its sync covers everything committed earlier.
        self.executor.write(OnDisk, |_, _| Ok(())).await
    }

    async fn get_inputs(&self, id: NotificationId) -> StoreResult<Option<String>> {
        self.executor.read(move |reads, _| reads.inputs(id)).await
    }

    async fn newest_version(&self, groups: Vec<String>) -> StoreResult<Option<i64>> {
        self.executor.read(move |reads, _| reads.newest_version(&groups)).await
    }

    async fn get_attachments(
        &self,
        _notification_id: NotificationId,
        ids: Vec<AttachmentId>,
    ) -> StoreResult<Vec<Option<Vec<u8>>>> {
        self.executor.read(move |reads, _| reads.attachment_contents(&ids)).await
    }

    async fn search(&self, query: SearchQuery) -> StoreResult<SearchPage> {
        self.executor.read(move |reads, _| reads.search(&query)).await
    }

    async fn latest_sms_to(&self, address_hash: &str) -> StoreResult<Vec<(Owner, SmsSummary)>> {
        let hash = address_hash.to_owned();
        let seqs_by_owner = self.executor.read(move |reads, _| reads.notification_seqs_by_owner(&hash)).await?;
        let mut latest_per_owner = Vec::with_capacity(seqs_by_owner.len());
        // In batches, so that each read stays short however many owners there are.
        for batch in seqs_by_owner.chunks(MAX_BATCH_ITEMS) {
            let (batch, hash) = (batch.to_vec(), address_hash.to_owned());
            let read_batch = move |reads: ReadQueries<'_>, _| -> Result<Vec<Option<(Owner, SmsSummary)>>> {
                batch.iter().map(|notification_seqs| reads.first_sms_to(notification_seqs, &hash)).collect()
            };
            let batch_results = self.executor.read(read_batch).await?;
            latest_per_owner.extend(batch_results.into_iter().flatten());
        }
        Ok(latest_per_owner)
    }

    async fn purge(&self, request: PurgeRequest) -> StoreResult<PurgeCounts> {
        self.purge_deleted_topics().await?;
        self.executor.write(Committed, move |db, _| db.purge(request)).await
    }

    async fn queue_depths(&self) -> StoreResult<QueueDepths> {
        self.executor.read(|reads, now| reads.depths(now)).await
    }

    async fn wait_for_due(&self) -> DueUrgency {
        self.executor.due_signal().wait().await
    }

    async fn probe(&self) -> StoreResult<Vec<String>> {
        self.executor.check_file().await?;
        self.executor.write(OnDisk, |db, now| db.probe(now)).await?;
        // This store is either fully available or not at all, so there are no partial failures to list.
        Ok(Vec::new())
    }
}

#[async_trait]
impl HoldStore for SqliteStore {
    async fn place_hold(&self, at: UnixMs) -> StoreResult<UnixMs> {
        self.executor.write(OnDisk, move |db, _| db.put_hold(at)).await
    }

    async fn active_hold(&self) -> StoreResult<Option<UnixMs>> {
        self.executor.read(|reads, _| reads.active_hold()).await
    }

    async fn last_lifted_hold(&self) -> StoreResult<Option<UnixMs>> {
        self.executor.read(|reads, _| reads.last_lifted_hold()).await
    }

    async fn list_on_hold(&self, after: Option<&str>, limit: u16) -> StoreResult<HeldPage> {
        let after = after.map(str::to_owned);
        self.executor.read(move |reads, _| reads.held_deliveries(after.as_deref(), limit)).await
    }

    async fn lift_hold(&self, at: UnixMs) -> StoreResult<()> {
        self.executor.write(OnDisk, move |db, _| db.release_hold(at)).await
    }
}

#[async_trait]
impl PaceStore for SqliteStore {
    async fn acquire_shares(
        &self,
        node: &str,
        request_number: u64,
        requests: Vec<ShareRequest>,
    ) -> StoreResult<Vec<u32>> {
        let now = self.executor.now();
        let mut shares = self.shares.lock();
        let mut allocate = |request: &ShareRequest| {
            shares.entry(request.provider.clone()).or_default().request(now, node, request_number, request)
        };
        Ok(requests.iter().map(&mut allocate).collect())
    }
}

#[async_trait]
impl CapStore for SqliteStore {
    async fn reserve_caps(&self, batch: Vec<ReserveRequest>) -> StoreResult<Vec<ReserveResult>> {
        self.executor.write(OnDisk, move |db, now| db.reserve_caps(now, &batch)).await
    }

    async fn end_reservations(&self, batch: Vec<EndReservationRequest>) -> StoreResult<Vec<EndReservationResult>> {
        let results = vec![EndReservationResult::Done; batch.len()];
        self.executor.write(Committed, move |db, now| db.end_reservations(now, &batch)).await.map(|()| results)
    }
}

#[async_trait]
impl ApiKeyStore for SqliteStore {
    async fn create(&self, key: ApiKey) -> StoreResult<()> {
        let change = Change::KeyCreated(key.clone());
        self.write_logged(change, move |db, _| db.create_key(&key)).await
    }

    async fn find_key_by_hash(&self, hash: &str) -> StoreResult<Option<ApiKey>> {
        let hash = hash.to_owned();
        self.executor.read(move |reads, _| reads.key_by_hash(&hash)).await
    }

    async fn find_key_by_id(&self, id: &str) -> StoreResult<Option<ApiKey>> {
        let id = id.to_owned();
        self.executor.read(move |reads, _| reads.key_by_id(&id)).await
    }

    async fn list_key_page(&self, tenant: Option<&str>, after: Option<u64>, limit: u16) -> StoreResult<ApiKeyPage> {
        let tenant = tenant.map(str::to_owned);
        self.executor.read(move |reads, _| reads.key_page(tenant.as_deref(), after, limit)).await
    }

    async fn list_owner_page(&self, after: Option<&Owner>, limit: u16) -> StoreResult<Vec<Owner>> {
        let after = after.cloned();
        self.executor.read(move |reads, _| reads.owner_page(after.as_ref(), limit)).await
    }

    async fn revoke(&self, id: &str, now: UnixMs) -> StoreResult<bool> {
        let change = Change::KeyRevoked { id: id.into(), at: now };
        let id = id.to_owned();
        self.write_logged_if(Some(change), |exists| *exists, move |db, _| db.update_key(&id, |key| key.revoke(now)))
            .await
    }

    async fn retire(&self, id: &str, at: UnixMs) -> StoreResult<bool> {
        let change = Change::KeyRetired { id: id.into(), at };
        let id = id.to_owned();
        self.write_logged_if(Some(change), |exists| *exists, move |db, _| db.update_key(&id, |key| key.retire(at)))
            .await
    }
}

#[async_trait]
impl InstallationStore for SqliteStore {
    async fn get_or_init_secret(&self, candidate: [u8; 32]) -> StoreResult<[u8; 32]> {
        self.executor.write(OnDisk, move |db, _| db.get_or_init_secret(&candidate)).await
    }

    async fn get_markers(&self) -> StoreResult<Markers> {
        let rows = self.executor.read(|reads, _| reads.markers()).await?;
        rows.into_iter().map(|(name, value)| Ok((Marker::from_name(&name)?, value))).collect()
    }

    async fn set_marker(&self, marker: Marker, value: Option<String>) -> StoreResult<()> {
        self.executor.write(OnDisk, move |db, _| db.set_marker(marker, value.as_deref())).await
    }

    async fn put_raw_snapshot(&self, version: &str, template: RawValue) -> StoreResult<()> {
        let version = version.to_owned();
        self.executor.write(OnDisk, move |db, now| db.store_template(now, &version, &template)).await
    }

    async fn get_raw_snapshot(&self, version: &str) -> StoreResult<Option<RawValue>> {
        let version = version.to_owned();
        self.executor.read(move |reads, _| reads.template(&version)).await
    }

    async fn scan(&self, collection: Collection, cursor: ScanCursor, limit: u16) -> StoreResult<ScanPage> {
        self.executor.read(move |reads, _| reads.scan_raw(collection, cursor, limit)).await
    }

    async fn rewrite(&self, collection: Collection, entry: RawEntry, value: RawValue) -> StoreResult<bool> {
        self.executor.write(OnDisk, move |db, _| db.rewrite_raw(collection, &entry, &value)).await
    }
}

#[async_trait]
impl OutboxStore for SqliteStore {
    async fn add(&self, message: OutboxMessage, max_messages: u32) -> StoreResult<u64> {
        self.executor.write(OnDisk, move |db, _| db.add_message(&message, max_messages)).await
    }

    async fn list_range(
        &self,
        owner: &Owner,
        to: Option<&str>,
        range: SeqRange,
        limit: u16,
    ) -> StoreResult<Vec<OutboxMessage>> {
        let (owner, to) = (owner.clone(), to.map(str::to_owned));
        self.executor.read(move |reads, _| reads.list_messages(&owner, to.as_deref(), range, limit)).await
    }

    async fn clear(&self, owner: &Owner, to: Option<&str>) -> StoreResult<u64> {
        let (owner, to) = (owner.clone(), to.map(str::to_owned));
        self.executor.write(OnDisk, move |db, _| db.clear_messages(&owner, to.as_deref())).await
    }
}

#[async_trait]
impl RecipientStore for SqliteStore {
    async fn put_profile(&self, owner: &Owner, recipient: &str, profile: &Profile) -> StoreResult<()> {
        let (owner, recipient, profile) = (owner.clone(), recipient.to_owned(), profile.clone());
        self.executor.write(OnDisk, move |db, _| db.put_profile(&owner, &recipient, &profile)).await
    }

    async fn swap_profiles(&self, owner: &Owner, swaps: Vec<ProfileSwap>) -> StoreResult<Vec<bool>> {
        let owner = owner.clone();
        self.executor.write(OnDisk, move |db, _| swaps.iter().map(|swap| db.swap_profile(&owner, swap)).collect()).await
    }

    async fn get_recipient(&self, owner: &Owner, recipient: &str) -> StoreResult<Option<Recipient>> {
        let (owner, recipient) = (owner.clone(), recipient.to_owned());
        self.executor.read(move |reads, _| reads.recipient(&owner, &recipient)).await
    }

    async fn get_recipients(&self, owner: &Owner, recipients: &[String]) -> StoreResult<Vec<Option<Recipient>>> {
        let (owner, recipients) = (owner.clone(), recipients.to_vec());
        self.executor.read(move |reads, _| recipients.iter().map(|id| reads.recipient(&owner, id)).collect()).await
    }

    async fn wait_until_recipients_durable(&self, _: &Owner, _: &[&str]) -> StoreResult<()> {
        // Without history, whatever depends on the read is written to this file, and reaches the disk after it.
        if self.logs_changes.load(Ordering::SeqCst) { self.wait_until_durable().await } else { Ok(()) }
    }

    async fn list_recipients(&self, owner: &Owner, after: Option<&str>, limit: u16) -> StoreResult<RecipientPage> {
        let (owner, after) = (owner.clone(), after.map(str::to_owned));
        self.executor.read(move |reads, _| reads.recipients_page(&owner, after.as_deref(), limit)).await
    }

    async fn find_by_address(&self, owner: &Owner, term: &str, after: Option<&str>) -> StoreResult<HolderPage> {
        let owner = owner.clone();
        let term = term.to_owned();
        let after = after.map(str::to_owned);
        self.executor.read(move |reads, _| reads.address_holders(&owner, &term, after.as_deref())).await
    }

    async fn find_by_addresses(&self, owner: &Owner, terms: &[String]) -> StoreResult<Vec<HolderPage>> {
        let owner = owner.clone();
        let terms = terms.to_vec();
        self.executor
            .read(move |reads, _| terms.iter().map(|term| reads.address_holders(&owner, term, None)).collect())
            .await
    }

    async fn remove_recipient(&self, owner: &Owner, recipient: &str) -> StoreResult<bool> {
        let change = Change::RecipientRemoved { owner: owner.clone(), recipient: recipient.into() };
        self.unsubscribe_from_all(owner, recipient).await?;
        let (owner, recipient) = (owner.clone(), recipient.to_owned());
        self.write_logged(change, move |db, _| db.remove_recipient(&owner, &recipient)).await
    }

    async fn register_device(
        &self,
        owner: &Owner,
        recipient: &str,
        device: &NewDevice,
        now: UnixMs,
    ) -> StoreResult<RegisterDeviceResult> {
        let (owner, recipient, device) = (owner.clone(), recipient.to_owned(), device.clone());
        self.executor.write(OnDisk, move |db, _| db.register_device(&owner, &recipient, &device, now)).await
    }

    async fn deduplicate_token(
        &self,
        owner: &Owner,
        device_ref: &DeviceRef,
        routes: &[Route],
    ) -> StoreResult<Option<UnixMs>> {
        let owner = owner.clone();
        let device_ref = device_ref.clone();
        let holders = self.executor.read({
            let owner = owner.clone();
            let device_ref = device_ref.clone();
            move |reads, _| reads.token_holders(&owner, &device_ref)
        });
        if holders.await?.len() < 2 {
            return Ok(None);
        }
        let routes = routes.to_vec();
        self.executor.write(OnDisk, move |db, _| db.deduplicate_token(&owner, &device_ref, &routes)).await
    }

    async fn import_devices(
        &self,
        owner: &Owner,
        devices: Vec<(String, NewDevice)>,
        routes: &std::collections::BTreeMap<belfry_domain::ChannelKind, Vec<Route>>,
    ) -> StoreResult<Vec<ImportDeviceResult>> {
        let owner = owner.clone();
        let routes = routes.clone();
        let import = self.executor.write(OnDisk, move |db, _| {
            let import_one = |(recipient, device): &(String, NewDevice)| {
                db.import_device(&owner, recipient, device, routes.get(&device.kind).map_or(&[], Vec::as_slice))
            };
            devices.iter().map(import_one).collect()
        });
        import.await
    }

    async fn other_token_holders(
        &self,
        owner: &Owner,
        recipient: &str,
        device: &NewDevice,
    ) -> StoreResult<Vec<TokenHolder>> {
        let owner = owner.clone();
        let device = belfry_core::store_rules::devices::apply_registration(None, device, IMPORTED_AT);
        let holders = self.executor.read(move |reads, _| reads.holders_of(&owner, &device)).await?;
        let others = holders.into_iter().filter(|(holder, _)| holder.recipient != recipient);
        Ok(others.map(|(holder, device)| TokenHolder { recipient: holder.recipient, device }).collect())
    }

    async fn remove_device(&self, owner: &Owner, device_ref: &DeviceRef) -> StoreResult<bool> {
        let change = Change::DeviceRemoved {
            owner: owner.clone(),
            recipient: device_ref.recipient.clone(),
            device: device_ref.device.clone(),
        };
        let (owner, device_ref) = (owner.clone(), device_ref.clone());
        self.write_logged_if(Some(change), |existed| *existed, move |db, _| db.remove_device(&owner, &device_ref)).await
    }

    async fn get_device(&self, owner: &Owner, device_ref: &DeviceRef) -> StoreResult<Option<Device>> {
        let (owner, device_ref) = (owner.clone(), device_ref.clone());
        self.executor.read(move |reads, _| reads.device(&owner, &device_ref)).await
    }

    async fn invalidate_token(&self, owner: &Owner, report: &DeadToken) -> StoreResult<bool> {
        let (owner, report) = (owner.clone(), report.clone());
        self.executor.write(OnDisk, move |db, now| db.invalidate_token(&owner, &report, now)).await
    }

    async fn reactivate_device(&self, owner: &Owner, report: &DeadToken) -> StoreResult<()> {
        let (owner, report) = (owner.clone(), report.clone());
        self.executor.write(OnDisk, move |db, _| db.reactivate_device(&owner, &report)).await
    }

    async fn restore_token(&self, owner: &Owner, report: &DeadToken) -> StoreResult<()> {
        let (owner, report) = (owner.clone(), report.clone());
        self.executor.write(OnDisk, move |db, _| db.restore_token(&owner, &report)).await
    }

    async fn list_dead_tokens(
        &self,
        owner: &Owner,
        since: UnixMs,
        after: Option<&str>,
        limit: u16,
    ) -> StoreResult<DeadTokensPage> {
        let (owner, after) = (owner.clone(), after.map(str::to_owned));
        self.executor.read(move |reads, _| reads.dead_tokens(&owner, since, after.as_deref(), limit)).await
    }
}

#[async_trait]
impl SuppressionStore for SqliteStore {
    async fn write_suppression(
        &self,
        owner: &Owner,
        entry: &SuppressionEntry,
        on_conflict: OnConflict,
    ) -> StoreResult<PutSuppressionResult> {
        let change = Change::Suppressed { owner: owner.clone(), entry: entry.clone(), on_conflict };
        let (owner, entry) = (owner.clone(), entry.clone());
        self.write_logged_if(
            Some(change),
            |result| *result != PutSuppressionResult::TooMany,
            move |db, _| db.put_suppression(&owner, &entry, on_conflict),
        )
        .await
    }

    async fn swap_suppression(
        &self,
        owner: &Owner,
        expected: &SuppressionEntry,
        updated: &SuppressionEntry,
    ) -> StoreResult<bool> {
        let change =
            Change::Suppressed { owner: owner.clone(), entry: updated.clone(), on_conflict: OnConflict::Replace };
        let owner = owner.clone();
        let expected = expected.clone();
        let updated = updated.clone();
        self.write_logged_if(
            Some(change),
            |is_swapped| *is_swapped,
            move |db, _| db.swap_suppression(&owner, &expected, &updated),
        )
        .await
    }

    async fn remove_suppression(&self, owner: &Owner, id: SuppressionId) -> StoreResult<()> {
        let change = Change::Lifted { owner: owner.clone(), id };
        let owner = owner.clone();
        self.write_logged(change, move |db, _| db.remove_suppression(&owner, id)).await
    }

    async fn find_suppressions_by_key(&self, addresses: Vec<Key>) -> Vec<SuppressionLookupResult> {
        let address_count = addresses.len();
        let query = move |reads: ReadQueries<'_>, _| {
            Ok(addresses.iter().map(|address| Ok(reads.load_suppressions(address)?)).collect())
        };
        self.executor.read(query).await.unwrap_or_else(|error| vec![Err(error); address_count])
    }

    async fn list_suppressions(
        &self,
        owner: &Owner,
        after: Option<&str>,
        limit: u16,
    ) -> StoreResult<SuppressionEntryPage> {
        let (owner, after) = (owner.clone(), after.map(str::to_owned));
        self.executor.read(move |reads, _| reads.suppressions(&owner, after.as_deref(), limit)).await
    }
}

#[async_trait]
impl PreferenceStore for SqliteStore {
    async fn swap_preferences(
        &self,
        recipient: &RecipientRef,
        expected: Option<&PreferenceRecord>,
        new_record: Option<&PreferenceRecord>,
    ) -> StoreResult<bool> {
        let change = Change::Preferences { recipient: recipient.clone(), record: new_record.cloned() };
        let (recipient, expected, new_record) = (recipient.clone(), expected.cloned(), new_record.cloned());
        let operation =
            move |db: &mut SqliteCore, _| db.write_preferences(&recipient, expected.as_ref(), new_record.as_ref());
        self.write_logged_if(Some(change), |is_swapped| *is_swapped, operation).await
    }

    async fn remove_preferences(&self, recipient: &RecipientRef) -> StoreResult<()> {
        let change = Change::Preferences { recipient: recipient.clone(), record: None };
        let recipient = recipient.clone();
        self.write_logged(change, move |db, _| db.remove_preferences(&recipient)).await
    }

    async fn get_preferences_by_key(&self, keys: Vec<Key>) -> Vec<PreferenceLookup> {
        let key_count = keys.len();
        let query =
            move |reads: ReadQueries<'_>, _| Ok(keys.iter().map(|key| Ok(reads.load_preferences(*key)?)).collect());
        self.executor.read(query).await.unwrap_or_else(|error| vec![Err(error); key_count])
    }
}

#[async_trait]
impl PauseStore for SqliteStore {
    async fn save_pause(&self, record: &PauseRecord) -> StoreResult<PutPauseResult> {
        let record = record.clone();
        self.executor.write(OnDisk, move |db, _| db.put_pause(&record)).await
    }

    async fn remove_pause(&self, id: PauseId) -> StoreResult<Option<PauseRecord>> {
        self.executor.write(OnDisk, move |db, _| db.delete_pause(id)).await
    }

    async fn list_pauses(&self) -> StoreResult<Vec<PauseRecord>> {
        self.executor.read(|reads, _| reads.pauses()).await
    }

    async fn remove_expired_pauses(&self, now: UnixMs) -> StoreResult<Vec<PauseRecord>> {
        self.executor.write(OnDisk, move |db, _| db.delete_expired_pauses(now)).await
    }

    async fn list_waiting(
        &self,
        after: Option<&str>,
        limit: u16,
        include_notifications: bool,
    ) -> StoreResult<WaitingPage> {
        let after = after.map(str::to_owned);
        self.executor
            .read(move |reads, _| reads.waiting_deliveries(after.as_deref(), limit, include_notifications))
            .await
    }
}
