//! The store as a node sees it over an unreliable network: calls that fail before reaching it, replies that get lost,
//! and stalls that outlast a lease.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::history_status::RedisLoss;
use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::{CapStore, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult};
use belfry_core::ports::claim_at_accept::{AcceptedBatch, ClaimOffer};
use belfry_core::ports::deliveries::DueUrgency;
use belfry_core::ports::deliveries::*;
use belfry_core::ports::digests::{DigestStore, DueSlot, DueSlots, JoinSlotRequest};
use belfry_core::ports::due::{DueIndex, DueQuery};
use belfry_core::ports::paces::{PaceStore, ShareRequest};
use belfry_core::ports::pauses::{PauseId, PauseRecord, PauseStore, PutPauseResult, WaitingPage};
use belfry_core::ports::schedules::{
    DueSchedules, Schedule, SchedulePage, ScheduleRecord, ScheduleStore, WriteScheduleResult,
};
use belfry_core::ports::search::{SearchPage, SearchQuery};
use belfry_domain::caps::ReservationOutcome;
use belfry_domain::delivery::State;
use belfry_domain::digest::DigestSlot;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, DeliveryId, Key, KeyKind, Notification, NotificationId, UnixMs, derive_key};
use belfry_store_sqlite::SqliteStore;

use super::bugs::Bug;
use super::executor::{NodeId, WORLD};
use super::history::SimRedis;
use super::misses::recording::ended_ids;
use super::workflows::faults::{Point, WorkflowFaults};
use super::world::{AcceptFault, Failover, LEASE_DURATION, Phase, World};

pub struct FaultyStore {
    pub node: NodeId,
    pub inner: Arc<SqliteStore>,
    pub world: World,
    pub bug: Option<Bug>,
    /// Additional faults. Set only if this store is used by the workflow service.
    pub workflow_faults: Option<Arc<WorkflowFaults>>,
}

impl FaultyStore {
    /// Runs a store call with network faults, and with a workflow interruption point before and after it.
    pub(super) async fn with_faults<R>(
        &self,
        call: impl Future<Output = Result<R, StoreError>>,
    ) -> Result<R, StoreError> {
        self.with_network_faults(async {
            self.pass_workflow_point(Point::BeforeCall).await?;
            let result = call.await;
            self.pass_workflow_point(Point::AfterCall).await?;
            result
        })
        .await
    }

    /// Runs a store call that, while faults are enabled, may stall, fail before it runs or lose its reply.
    pub(super) async fn with_network_faults<R>(
        &self,
        call: impl Future<Output = Result<R, StoreError>>,
    ) -> Result<R, StoreError> {
        let sim = &self.world.sim;
        sim.yield_times(sim.random_below(3)).await;
        while self.bug == Some(Bug::SendingWaitsForHistory) && self.world.observations().history_outage.is_some() {
            sim.sleep(Duration::from_secs(1)).await;
        }
        if self.world.faults_enabled() {
            if sim.chance(1) {
                sim.sleep(Duration::from_millis(sim.random_below(3 * LEASE_DURATION.as_millis() as u64))).await;
            }
            if sim.chance(3) {
                return Err(StoreError::Unavailable("failed before reaching the store".into()));
            }
        }
        self.redis().map_or(Ok(()), |redis| redis.connect())?;
        let result = call.await;
        sim.yield_times(sim.random_below(2)).await;
        if self.world.faults_enabled() && sim.chance(3) {
            return Err(StoreError::Unavailable("reply lost".into()));
        }
        result
    }

    pub(super) async fn pass_workflow_point(&self, point: Point) -> Result<(), StoreError> {
        match &self.workflow_faults {
            Some(faults) => faults.pass_point(self.node, point).await,
            None => Ok(()),
        }
    }

    fn redis(&self) -> Option<Arc<SimRedis>> {
        self.world.observations().redis.upgrade()
    }

    /// Returns a key that differs from `key` on each call.
    fn randomize_key(&self, key: Key) -> Key {
        derive_key(KeyKind::RunStep, &[key.as_bytes().as_slice(), &self.world.sim.next_random().to_be_bytes()])
    }

    /// Implements `Bug::ClaimedAndQueued` and `Bug::DuplicateIsClaimed`: reports claims that the store has not granted.
    async fn accept_with_false_claims(
        &self,
        batch: Vec<PlannedNotification>,
        offer: ClaimOffer,
    ) -> Result<AcceptedBatch, StoreError> {
        let results = self.accept(batch.clone()).await?;
        let claims_new_deliveries = self.bug == Some(Bug::ClaimedAndQueued);
        let is_claimed = |index: usize| matches!(results[index], AcceptResult::Created) == claims_new_deliveries;
        let fences: Vec<_> = offer.deliveries.iter().map(|(index, _)| is_claimed(*index).then_some(1)).collect();
        Ok(AcceptedBatch { claims: offer.build_claims(batch, &fences), results })
    }

    /// Injected bug: the last writer wins, whether or not it still holds the claim.
    async fn settle_without_fence(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>, StoreError> {
        let active_claims = self.inner.list_active_claims(1_000).await?;
        let mut forced_settles = Vec::new();
        for mut settle in batch {
            if let Some(active_claim) = active_claims.iter().find(|claim| claim.id == settle.next.id) {
                settle.token = active_claim.token;
                let stored_delivery = self.inner.load(vec![settle.next.id]).await?;
                Arc::make_mut(&mut settle.next).rev = stored_delivery[0].rev + 1;
                forced_settles.push(settle);
            } else if let Some(stored_delivery) = self.inner.load(vec![settle.next.id]).await?.into_iter().next() {
                Arc::make_mut(&mut settle.next).rev = stored_delivery.rev + 1;
                return self.inner.apply(vec![Arc::unwrap_or_clone(settle.next)]).await;
            }
        }
        self.inner.settle(forced_settles).await.map(|results| results.into_iter().map(|_| WriteResult::Done).collect())
    }
}

#[async_trait]
impl DeliveryStore for FaultyStore {
    async fn accept(&self, mut batch: Vec<PlannedNotification>) -> Result<Vec<AcceptResult>, StoreError> {
        if self.bug == Some(Bug::StepIdPerAttempt) {
            for new in &mut batch {
                let id = NotificationId(self.randomize_key(new.notification.id.0));
                new.notification.id = id;
                for delivery in &mut new.deliveries {
                    (delivery.notification, delivery.id) =
                        (id, DeliveryId::new(id, delivery.channel.name(), &delivery.slot));
                }
            }
        }
        if let Some(faults) = &self.workflow_faults {
            faults.submitted_notification_ids.lock().unwrap().extend(batch.iter().map(|new| new.notification.id));
        }
        if self.two_stores().is_some_and(|stores| stores.loses(&batch)) {
            return self.with_faults(async { Ok(batch.iter().map(|_| AcceptResult::Created).collect()) }).await;
        }
        if self.bug == Some(Bug::AckBeforeCommit) {
            let (inner, sim) = (self.inner.clone(), self.world.sim.clone());
            let results = batch.iter().map(|_| AcceptResult::Created).collect();
            let delayed_write = async move {
                if sim.chance(60) {
                    sim.sleep(Duration::from_millis(50)).await;
                    drop(inner.accept(batch).await);
                }
            };
            // Simulates a write-behind buffer. A `WORLD` task survives node crashes, so the write is dropped at random
            // to imitate losing it in a crash.
            self.world.sim.spawn(WORLD, Box::pin(delayed_write));
            return Ok(results);
        }
        let result = self.with_faults(self.replicated(self.inner.accept(batch))).await;
        if result.is_ok() {
            let mut observed = self.world.observations();
            observed.phase = observed.phase.max(Some(Phase::Committed));
        }
        result
    }

    async fn accept_and_claim(
        &self,
        batch: Vec<PlannedNotification>,
        offer: ClaimOffer,
    ) -> Result<AcceptedBatch, StoreError> {
        match self.bug {
            Some(Bug::StepIdPerAttempt | Bug::AckBeforeCommit) => return Ok(offer.decline(self.accept(batch).await?)),
            _ if self.two_stores().is_some_and(|stores| stores.loses(&batch)) => {
                return Ok(offer.decline(self.accept(batch).await?));
            }
            Some(Bug::ClaimedAndQueued | Bug::DuplicateIsClaimed) => {
                return self.accept_with_false_claims(batch, offer).await;
            }
            _ => {}
        }
        if let Some(faults) = &self.workflow_faults {
            faults.submitted_notification_ids.lock().unwrap().extend(batch.iter().map(|new| new.notification.id));
        }
        let fault = self.world.observations().next_accept_fault.take();
        if let Some(AcceptFault::AppliedLate(delay)) = fault {
            let (inner, sim) = (self.inner.clone(), self.world.sim.clone());
            let late_call = async move {
                sim.sleep(delay).await;
                drop(inner.accept_and_claim(batch, offer).await);
            };
            self.world.sim.spawn(WORLD, Box::pin(late_call));
            return Err(StoreError::Unavailable("no response yet".into()));
        }
        self.with_faults(async {
            if self.redis().is_some_and(|redis| redis.refuses_claims(self.node)) {
                return Ok(offer.decline(self.inner.accept(batch).await?));
            }
            let accepted = self.replicated(self.inner.accept_and_claim(batch, offer)).await?;
            self.record_reads(accepted.claims.iter().flatten().map(|claim| claim.delivery.id));
            let phase = if accepted.claims.iter().any(Option::is_some) { Phase::Claimed } else { Phase::Committed };
            let previous_phase = self.world.observations().phase;
            self.world.observations().phase = previous_phase.max(Some(phase));
            match fault {
                Some(AcceptFault::ReplyLost) => return Err(StoreError::Unavailable("reply lost".into())),
                Some(AcceptFault::ReplyDelayed(delay)) => self.world.sim.sleep(delay).await,
                Some(AcceptFault::AppliedLate(_)) | None => {}
            }
            Ok(accepted)
        })
        .await
    }

    async fn claim(&self, request: ClaimRequest) -> Result<ClaimBatch, StoreError> {
        let world = self.world.clone();
        self.with_faults(async {
            let mut claim_batch = match self.redis() {
                Some(redis) => redis.claim(self.node, request),
                None => self.inner.claim(request).await?,
            };
            self.record_reads(claim_batch.claims.iter().map(|claim| claim.delivery.id));
            if self.bug == Some(Bug::PageMarkedAtClaim) {
                let to_mark = |claim: &Claim| MarkAttemptedRequest {
                    id: claim.delivery.id,
                    token: claim.token,
                    rev: claim.delivery.rev,
                };
                let at_most_once = claim_batch.claims.iter().filter(|claim| claim.delivery.class == "marketing");
                self.inner.mark_attempted(at_most_once.map(to_mark).collect()).await?;
            }
            let has_failover = !matches!(world.observations().failover, Failover::Never);
            let needs_confirmation = has_failover || self.waits_for_replica();
            claim_batch.claims.iter_mut().for_each(|claim| claim.awaits_durability = needs_confirmation);
            if !claim_batch.claims.is_empty() {
                world.set_phase(Phase::Claimed);
            }
            Ok(claim_batch)
        })
        .await
    }

    async fn renew(&self, claims: Vec<(DeliveryId, ClaimToken)>) -> Result<Vec<RenewResult>, StoreError> {
        let mut renewals = self.with_faults(self.inner.renew(claims.clone())).await?;
        if let Failover::Done { lost_claims, .. } = &self.world.observations().failover {
            let is_lost = |id| claims.iter().any(|claim| claim.0 == id && lost_claims.contains(claim));
            renewals.iter_mut().filter(|renewal| is_lost(renewal.id)).for_each(|renewal| renewal.is_held = false);
        }
        Ok(renewals)
    }

    async fn mark_attempted(&self, batch: Vec<MarkAttemptedRequest>) -> Result<Vec<WriteResult>, StoreError> {
        if self.bug == Some(Bug::NoAttemptMark) {
            // Skip the attempted mark, and bump the revision with a no-op write instead.
            let mut results = Vec::new();
            for request in batch {
                let stored_delivery = self.inner.load(vec![request.id]).await?.into_iter().next();
                let Some(mut stored_delivery) = stored_delivery.filter(|delivery| delivery.rev == request.rev) else {
                    results.push(WriteResult::Stale);
                    continue;
                };
                stored_delivery.rev += 1;
                results.extend(self.inner.settle(vec![SettleRequest::new(stored_delivery, request.token)]).await?);
            }
            return Ok(results);
        }
        let world = self.world.clone();
        self.with_faults(async {
            let mut results = self.replicated(self.inner.mark_attempted(batch)).await?;
            if self.bug == Some(Bug::MarkWithoutFence) {
                results
                    .iter_mut()
                    .filter(|result| **result == WriteResult::Stale)
                    .for_each(|result| *result = WriteResult::Done);
            }
            world.set_phase(Phase::MarkedAttempted);
            Ok(results)
        })
        .await
    }

    async fn settle(&self, batch: Vec<SettleRequest>) -> Result<Vec<WriteResult>, StoreError> {
        let world = self.world.clone();
        self.write_deliveries(ended_ids(batch.iter().map(|request| &*request.next)), async {
            let results = match self.bug {
                Some(Bug::NoFence) => self.settle_without_fence(batch.clone()).await?,
                _ => self.inner.settle(batch.clone()).await?,
            };
            self.remember_settles(batch, &results);
            world.set_phase(Phase::Settled);
            Ok(results)
        })
        .await
    }

    async fn apply(&self, batch: Vec<Delivery>) -> Result<Vec<WriteResult>, StoreError> {
        if self.bug == Some(Bug::UnmarkedItems) && batch.iter().any(|delivery| delivery.merging_into().is_some()) {
            return Ok(vec![WriteResult::Done; batch.len()]);
        }
        self.write_deliveries(ended_ids(&batch), self.replicated(self.inner.apply(batch))).await
    }

    async fn list_active_claims(&self, limit: u32) -> Result<Vec<ActiveClaim>, StoreError> {
        self.with_faults(self.inner.list_active_claims(limit)).await
    }

    async fn reclaim(&self, mut batch: Vec<ReclaimRequest>) -> Result<Vec<WriteResult>, StoreError> {
        if self.bug == Some(Bug::ExpiredLeaseIsNotSent) {
            for reclaim in &mut batch {
                if reclaim.next.state == State::Unknown {
                    reclaim.next.state = State::Queued;
                    reclaim.next.due_at = reclaim.next.created_at;
                    reclaim.next.ended_at = None;
                    reclaim.next.marked_attempted = false;
                    reclaim.next.maybe_sent = false;
                }
            }
        }
        self.write_deliveries(ended_ids(batch.iter().map(|request| &request.next)), self.inner.reclaim(batch)).await
    }

    async fn load(&self, ids: Vec<DeliveryId>) -> Result<Vec<Delivery>, StoreError> {
        let mut deliveries = self.with_faults(self.inner.load(ids)).await?;
        if self.bug == Some(Bug::CancellationUnseenInPage) {
            deliveries.iter_mut().for_each(|delivery| delivery.stop_request = None);
        }
        Ok(deliveries)
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<Delivery>, StoreError> {
        self.with_faults(self.inner.list_receipt_overdue(now, limit)).await
    }

    async fn read(&self, owner: &Owner, id: NotificationId) -> Result<Option<NotificationRecord>, StoreError> {
        self.with_faults(self.inner.read(owner, id)).await
    }

    async fn read_by_delivery(&self, owner: &Owner, id: DeliveryId) -> Result<Option<NotificationRecord>, StoreError> {
        self.with_faults(self.inner.read_by_delivery(owner, id)).await
    }

    async fn wait_until_durable(&self) -> Result<(), StoreError> {
        let pending_outage = match self.world.observations().failover {
            Failover::Pending { outage } => Some(outage),
            Failover::Never | Failover::Done { .. } => None,
        };
        if let Some(outage) = pending_outage {
            let active_claims = self.inner.list_active_claims(1_000).await?;
            let lost_claims = active_claims.into_iter().map(|claim| (claim.id, claim.token)).collect();
            let available_at = self.world.sim.now() + outage;
            self.world.observations().server_generation.fetch_add(1, Ordering::SeqCst);
            self.world.observations().failover = Failover::Done { lost_claims, available_at };
        }
        if matches!(self.world.observations().failover, Failover::Done { available_at, .. } if self.world.sim.now() < available_at)
        {
            return Err(StoreError::Unavailable("the primary is unavailable".into()));
        }
        self.with_faults(self.replicated(self.inner.wait_until_durable())).await
    }

    async fn confirm_profiles(&self, _: &Owner, recipients: &[&str]) -> Vec<Result<Vec<RedisLoss>, StoreError>> {
        let result = if self.bug == Some(Bug::ProfileNotConfirmed) { Ok(()) } else { self.wait_until_durable().await };
        vec![result.map(|()| Vec::new()); recipients.len()]
    }

    async fn get_tombstone(&self, id: NotificationId) -> Result<Option<Tombstone>, StoreError> {
        self.with_faults(self.inner.get_tombstone(id)).await
    }

    async fn get_inputs(&self, id: NotificationId) -> Result<Option<String>, StoreError> {
        self.with_faults(self.inner.get_inputs(id)).await
    }

    async fn newest_version(&self, groups: Vec<String>) -> Result<Option<i64>, StoreError> {
        self.with_faults(self.inner.newest_version(groups)).await
    }

    async fn get_attachments(
        &self,
        notification: NotificationId,
        ids: Vec<AttachmentId>,
    ) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        self.with_faults(self.inner.get_attachments(notification, ids)).await
    }

    async fn search(&self, query: SearchQuery) -> Result<SearchPage, StoreError> {
        self.with_faults(self.inner.search(query)).await
    }

    async fn latest_sms_to(&self, address_hash: &str) -> Result<Vec<(Owner, SmsSummary)>, StoreError> {
        self.with_faults(self.inner.latest_sms_to(address_hash)).await
    }

    async fn purge(&self, request: PurgeRequest) -> Result<PurgeCounts, StoreError> {
        self.with_faults(self.inner.purge(request)).await
    }

    async fn queue_depths(&self) -> Result<QueueDepths, StoreError> {
        self.with_faults(self.inner.queue_depths()).await
    }

    async fn wait_for_due(&self) -> DueUrgency {
        self.inner.wait_for_due().await
    }

    async fn probe(&self) -> Result<Vec<String>, StoreError> {
        self.with_faults(self.inner.probe()).await
    }
}

#[async_trait]
impl DueIndex for FaultyStore {
    async fn list_earliest_due(&self, query: DueQuery) -> Result<Vec<(Delivery, Notification)>, StoreError> {
        self.with_faults(self.inner.list_earliest_due(query)).await
    }

    async fn list_expired(
        &self,
        lane: &belfry_domain::Lane,
        now: UnixMs,
        after: Option<&str>,
    ) -> Result<WaitingPage, StoreError> {
        let mut page = self.with_faults(self.inner.list_expired(lane, now, after)).await?;
        self.record_reads(page.deliveries.iter().map(|(delivery, _)| delivery.id));
        match self.bug {
            Some(Bug::HeldNeverExpires) => page.deliveries.clear(),
            Some(Bug::BlockIgnoredAtExpiry) => {
                // Without the recipient's id, the scan cannot find their block.
                let notifications = page.deliveries.iter_mut().filter_map(|(_, notification)| notification.as_mut());
                notifications.for_each(|notification| notification.recipient = None);
            }
            _ => {}
        }
        Ok(page)
    }
}

#[async_trait]
impl PauseStore for FaultyStore {
    async fn save_pause(&self, new: &PauseRecord) -> Result<PutPauseResult, StoreError> {
        self.with_faults(self.inner.save_pause(new)).await
    }

    async fn remove_pause(&self, id: PauseId) -> Result<Option<PauseRecord>, StoreError> {
        self.with_faults(self.inner.remove_pause(id)).await
    }

    async fn list_pauses(&self) -> Result<Vec<PauseRecord>, StoreError> {
        let pauses = match self.with_faults(self.inner.list_pauses()).await {
            Err(_) if self.bug == Some(Bug::UnavailableIsUnpaused) => return Ok(Vec::new()),
            pauses => pauses?,
        };
        let loaded_pauses = pauses.iter().map(|pause_record| pause_record.pause.clone()).collect();
        self.world.observations().loaded_pauses.insert(self.node, loaded_pauses);
        Ok(pauses)
    }

    async fn remove_expired_pauses(&self, now: UnixMs) -> Result<Vec<PauseRecord>, StoreError> {
        self.with_faults(self.inner.remove_expired_pauses(now)).await
    }

    async fn list_waiting(
        &self,
        after: Option<&str>,
        limit: u16,
        notifications: bool,
    ) -> Result<WaitingPage, StoreError> {
        self.with_faults(self.inner.list_waiting(after, limit, notifications)).await
    }
}

#[async_trait]
impl DigestStore for FaultyStore {
    async fn join_digest_slots(&self, batch: Vec<JoinSlotRequest>) -> Result<Vec<DigestSlot>, StoreError> {
        self.with_faults(self.inner.join_digest_slots(batch)).await
    }

    async fn rejoin_digest_slot(&self, due_slot: DueSlot, item: DeliveryId) -> Result<(), StoreError> {
        self.with_faults(self.inner.rejoin_digest_slot(due_slot, item)).await
    }

    async fn due_digest_slots(&self, now: UnixMs, limit: u16) -> Result<DueSlots, StoreError> {
        self.with_faults(self.inner.due_digest_slots(now, limit)).await
    }

    async fn digest_slot_items(&self, slot: DigestSlot) -> Result<Vec<DeliveryId>, StoreError> {
        self.with_faults(self.inner.digest_slot_items(slot)).await
    }

    async fn leave_digest_slot(&self, slot: DigestSlot, items: Vec<DeliveryId>) -> Result<(), StoreError> {
        self.with_faults(self.inner.leave_digest_slot(slot, items)).await
    }

    async fn postpone_digest_slot(&self, slot: DigestSlot, until: UnixMs) -> Result<(), StoreError> {
        self.with_faults(self.inner.postpone_digest_slot(slot, until)).await
    }
}

#[async_trait]
impl ScheduleStore for FaultyStore {
    async fn write_schedule(
        &self,
        owner: &Owner,
        name: &str,
        before: Option<&str>,
        next: Option<&Schedule>,
    ) -> Result<WriteScheduleResult, StoreError> {
        self.with_faults(self.inner.write_schedule(owner, name, before, next)).await
    }

    async fn get_schedule(&self, owner: &Owner, name: &str) -> Result<Option<ScheduleRecord>, StoreError> {
        self.with_faults(self.inner.get_schedule(owner, name)).await
    }

    async fn list_schedules(&self, owner: &Owner, after: Option<&str>, limit: u16) -> Result<SchedulePage, StoreError> {
        self.with_faults(self.inner.list_schedules(owner, after, limit)).await
    }

    async fn take_due_schedules(&self, now: UnixMs, retry_at: UnixMs, limit: u16) -> Result<DueSchedules, StoreError> {
        let due_schedules = self.with_faults(self.inner.take_due_schedules(now, retry_at, limit)).await?;
        if self.bug == Some(Bug::ScheduleAdvancedFirst) {
            for ScheduleRecord { schedule, raw: stored_raw } in &due_schedules.schedules {
                let next_slot = schedule.recurrence().and_then(|recurrence| recurrence.next_after(now));
                let advanced_schedule = Schedule { next_slot, ..schedule.clone() };
                self.inner
                    .write_schedule(&schedule.owner(), &schedule.name, Some(stored_raw), Some(&advanced_schedule))
                    .await?;
            }
        }
        Ok(due_schedules)
    }
}

#[async_trait]
impl PaceStore for FaultyStore {
    async fn acquire_shares(
        &self,
        node: &str,
        number: u64,
        requests: Vec<ShareRequest>,
    ) -> Result<Vec<u32>, StoreError> {
        let sim = &self.world.sim;
        if self.world.faults_enabled() && sim.chance(10) {
            let (inner, node) = (self.inner.clone(), node.to_owned());
            self.apply_late(async move { drop(inner.acquire_shares(&node, number, requests).await) });
            return Err(StoreError::Unavailable("no response yet".into()));
        }
        self.with_faults(self.inner.acquire_shares(node, number, requests)).await
    }
}

/// Delayed calls: the caller has given up, but the store still receives the call, possibly after later ones.
impl FaultyStore {
    fn apply_late(&self, call: impl Future<Output = ()> + Send + 'static) {
        let sim = self.world.sim.clone();
        let delayed_call = async move {
            sim.sleep(Duration::from_millis(sim.random_below(5_000))).await;
            call.await;
        };
        self.world.sim.spawn(WORLD, Box::pin(delayed_call));
    }
}

#[async_trait]
impl CapStore for FaultyStore {
    async fn reserve_caps(&self, mut batch: Vec<ReserveRequest>) -> Result<Vec<ReserveResult>, StoreError> {
        if self.bug == Some(Bug::ReservationPerAttempt) {
            batch.iter_mut().for_each(|request| request.reservation_key = self.randomize_key(request.reservation_key));
        }
        if self.bug == Some(Bug::CountedAtReservation) {
            batch.iter_mut().for_each(|request| request.max_duration = Duration::ZERO);
        }
        if self.world.faults_enabled() && self.world.sim.chance(5) {
            let inner = self.inner.clone();
            self.apply_late(async move { drop(inner.reserve_caps(batch).await) });
            return Err(StoreError::Unavailable("no response yet".into()));
        }
        self.with_faults(self.inner.reserve_caps(batch)).await
    }

    async fn end_reservations(
        &self,
        mut batch: Vec<EndReservationRequest>,
    ) -> Result<Vec<EndReservationResult>, StoreError> {
        if self.bug == Some(Bug::UsedReservationReleased) {
            batch.iter_mut().for_each(|request| request.outcome = ReservationOutcome::Released);
        }
        if self.world.faults_enabled() && self.world.sim.chance(5) {
            let inner = self.inner.clone();
            self.apply_late(async move { drop(inner.end_reservations(batch).await) });
            return Err(StoreError::Unavailable("no response yet".into()));
        }
        self.with_faults(self.inner.end_reservations(batch)).await
    }
}
