//! A minimal reference model of the delivery store: lists and maps, with no indexes or counters.

use std::collections::BTreeMap;

use belfry_core::ports::deliveries::{
    AcceptResult, ActiveClaim, ClaimBatch, ClaimRequest, ClaimToken, CollapseGroup, LaneDepth, MAX_BATCH_ITEMS,
    MarkAttemptedRequest, PlannedNotification, PurgeCounts, PurgeRequest, QueueDepths, ReclaimRequest, SettleRequest,
    WriteResult,
};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, DeliveryId, Lane, NotificationId, State, UnixMs};

/// A stored notification.
pub struct StoredNotification {
    pub record: NotificationRecord,
    pub inputs: Option<String>,
    /// Whether a purge has seen the deduplication window closed since the last write.
    window_closed: bool,
}

struct ModelClaim {
    token: ClaimToken,
    worker: String,
    lease_until: UnixMs,
    is_isolated: bool,
}

struct CollapseState {
    newest_version: i64,
    expires_at: UnixMs,
    members: Vec<DeliveryId>,
}

#[derive(Default)]
pub struct Model {
    /// The notifications, in the order they were accepted.
    pub notifications: Vec<StoredNotification>,
    tombstones: BTreeMap<NotificationId, Tombstone>,
    claims: BTreeMap<DeliveryId, ModelClaim>,
    /// The fence of each delivery's latest claim.
    fences: BTreeMap<DeliveryId, u64>,
    /// The token and revision of each delivery's latest settle.
    last_settles: BTreeMap<DeliveryId, (ClaimToken, u64)>,
    collapse_groups: BTreeMap<String, CollapseState>,
    /// Time of the active post-restore hold, which blocks deliveries that were due by then.
    hold: Option<UnixMs>,
    /// Time of the most recently released hold.
    last_released_hold: Option<UnixMs>,
}

impl Model {
    pub fn place_hold(&mut self, at: UnixMs) -> UnixMs {
        let hold_time = self.last_released_hold.map_or(at, |released_at| at.max(UnixMs(released_at.0 + 1)));
        *self.hold.get_or_insert(hold_time)
    }

    pub fn release_hold(&mut self, at: UnixMs) {
        self.last_released_hold = self.hold.take_if(|hold| *hold == at).or(self.last_released_hold);
    }

    pub const fn active_hold(&self) -> Option<UnixMs> {
        self.hold
    }

    pub fn accept(&mut self, intent: &PlannedNotification) -> AcceptResult {
        let id = intent.notification.id;
        if let Some(existing) = self.notifications.iter_mut().find(|existing| existing.record.notification.id == id) {
            existing.record.duplicate_count += 1;
            return AcceptResult::Duplicate(Box::new(existing.record.clone()));
        }
        if let Some(tombstone) = self.tombstones.get(&id) {
            return AcceptResult::Tombstoned(tombstone.clone());
        }
        for (delivery, group) in intent.deliveries.iter().zip(&intent.collapse_groups) {
            if let Some(CollapseGroup { group, version }) = group {
                let until = intent.notification.dedup_until;
                let new_group = || CollapseState { newest_version: *version, expires_at: until, members: Vec::new() };
                let group = self.collapse_groups.entry(group.clone()).or_insert_with(new_group);
                group.newest_version = group.newest_version.max(*version);
                group.expires_at = group.expires_at.max(until);
                group.members.push(delivery.id);
            }
        }
        let record = NotificationRecord {
            notification: intent.notification.clone(),
            deliveries: intent.deliveries.clone(),
            duplicate_count: 0,
        };
        self.notifications.push(StoredNotification {
            record,
            inputs: Some(intent.inputs.clone()),
            window_closed: false,
        });
        AcceptResult::Created
    }

    pub fn deliveries(&self) -> impl Iterator<Item = &Delivery> {
        self.notifications.iter().flat_map(|notification_entry| &notification_entry.record.deliveries)
    }

    pub fn find_delivery(&self, id: DeliveryId) -> Option<&Delivery> {
        self.deliveries().find(|delivery| delivery.id == id)
    }

    fn put_delivery(&mut self, updated: &Delivery) {
        for stored in &mut self.notifications {
            for delivery in &mut stored.record.deliveries {
                if delivery.id == updated.id {
                    *delivery = updated.clone();
                    stored.window_closed = false;
                }
            }
        }
    }

    fn is_claimed_with(&self, id: DeliveryId, token: ClaimToken) -> bool {
        self.claims.get(&id).is_some_and(|claim| claim.token == token)
    }

    pub fn renew(&mut self, now: UnixMs, id: DeliveryId, token: ClaimToken) -> bool {
        let is_held = self.is_claimed_with(id, token);
        if let (true, Some(lease)) = (is_held, self.find_delivery(id).map(|delivery| delivery.lease)) {
            let claim = self.claims.get_mut(&id).unwrap();
            let until = now.plus(lease);
            // The new lease end always differs from the previous one, so that a renewal is detectable.
            claim.lease_until = if claim.lease_until == until { UnixMs(until.0 + 1) } else { until };
        }
        is_held
    }

    pub fn mark_attempted(&mut self, request: &MarkAttemptedRequest) -> WriteResult {
        let Some(stored) = self.find_delivery(request.id).cloned() else { return WriteResult::NotFound };
        if !self.is_claimed_with(request.id, request.token) {
            return WriteResult::Stale;
        }
        if stored.rev == request.rev {
            self.put_delivery(&Delivery { marked_attempted: true, rev: stored.rev + 1, ..stored });
            return WriteResult::Done;
        }
        let is_retry = stored.marked_attempted && stored.rev == request.rev + 1;
        if is_retry { WriteResult::Done } else { WriteResult::Conflict(Box::new(stored)) }
    }

    pub fn settle(&mut self, SettleRequest { next, token, .. }: &SettleRequest) -> WriteResult {
        let Some(stored) = self.find_delivery(next.id).cloned() else { return WriteResult::NotFound };
        if self.last_settles.get(&next.id) == Some(&(*token, next.rev)) {
            return WriteResult::Done;
        }
        if !self.is_claimed_with(next.id, *token) {
            return WriteResult::Stale;
        }
        if stored.rev + 1 != next.rev {
            return WriteResult::Conflict(Box::new(stored));
        }
        self.put_delivery(next);
        self.last_settles.insert(next.id, (*token, next.rev));
        if !matches!(next.state, State::Sending { .. }) {
            self.claims.remove(&next.id);
        }
        WriteResult::Done
    }

    pub fn apply(&mut self, updated: &Delivery) -> WriteResult {
        let Some(stored) = self.find_delivery(updated.id).cloned() else { return WriteResult::NotFound };
        let is_claimed = self.claims.contains_key(&updated.id);
        let preserves_claim =
            if is_claimed { updated.state == stored.state } else { !matches!(updated.state, State::Sending { .. }) };
        if stored.rev + 1 == updated.rev && preserves_claim {
            self.put_delivery(updated);
            return WriteResult::Done;
        }
        if stored == *updated { WriteResult::Done } else { WriteResult::Conflict(Box::new(stored)) }
    }

    pub fn reclaim(&mut self, now: UnixMs, ReclaimRequest { next, observed }: &ReclaimRequest) -> WriteResult {
        let Some(stored) = self.find_delivery(next.id).cloned() else { return WriteResult::NotFound };
        let Some(claim) = self.claims.get(&next.id) else {
            return if stored == *next { WriteResult::Done } else { WriteResult::Stale };
        };
        if claim.token != observed.token || claim.lease_until != observed.lease_until || claim.lease_until > now {
            return WriteResult::Stale;
        }
        if stored.rev + 1 != next.rev {
            return WriteResult::Conflict(Box::new(stored));
        }
        self.put_delivery(next);
        self.claims.remove(&next.id);
        WriteResult::Done
    }

    /// Checks a store's claim response against the rules and applies it to the model.
    pub fn verify_claim(&mut self, now: UnixMs, request: &ClaimRequest, response: &ClaimBatch) {
        let already_held_ids: Vec<DeliveryId> = self
            .claims
            .iter()
            .filter(|(_, claim)| claim.token.nonce == request.nonce && claim.worker == request.worker)
            .map(|(id, _)| *id)
            .collect();
        if already_held_ids.is_empty() {
            self.verify_new_claims(now, request, response);
        } else {
            let mut returned_ids: Vec<DeliveryId> = response.claims.iter().map(|claim| claim.delivery.id).collect();
            returned_ids.sort();
            assert_eq!(returned_ids, already_held_ids, "a retry with the same nonce must return the same claims");
            for claim in &response.claims {
                assert!(self.renew(now, claim.delivery.id, claim.token));
            }
        }
        for claim in &response.claims {
            let id = claim.delivery.id;
            let stored = self
                .notifications
                .iter()
                .find(|stored| stored.record.notification.id == claim.delivery.notification)
                .unwrap();
            assert_eq!(Some(&claim.delivery), self.find_delivery(id));
            assert_eq!((&claim.notification, &claim.inputs), (&stored.record.notification, &stored.inputs));
            let group = self.collapse_groups.values().find(|group| group.members.contains(&id));
            assert_eq!(claim.newest_version, group.map(|group| group.newest_version));
        }
        let next_due = request.lanes.iter().filter_map(|(lane, _)| self.next_due(now, lane, request.is_isolated)).min();
        assert_eq!(response.next_due, next_due);
    }

    fn waiting_deliveries<'a>(&'a self, lane: &'a Lane, is_isolated: bool) -> impl Iterator<Item = &'a Delivery> {
        self.deliveries()
            .filter(move |delivery| {
                delivery.state.is_waiting() && delivery.lane == *lane && delivery.must_run_alone() == is_isolated
            })
            .filter(|delivery| !delivery.is_on_hold(self.hold))
    }

    fn next_due(&self, now: UnixMs, lane: &Lane, is_isolated: bool) -> Option<UnixMs> {
        self.waiting_deliveries(lane, is_isolated).map(|delivery| delivery.due_at).min().filter(|due| *due > now)
    }

    fn verify_new_claims(&mut self, now: UnixMs, request: &ClaimRequest, response: &ClaimBatch) {
        let provider_limit = |lane: &Lane| {
            request
                .lanes
                .iter()
                .filter(|(other_lane, _)| other_lane.provider == lane.provider)
                .map(|(_, limit)| *limit)
                .max()
        };
        let mut used_per_provider: BTreeMap<String, usize> = BTreeMap::new();
        let mut capacity = if request.is_isolated { 1 } else { MAX_BATCH_ITEMS };
        let mut unchecked_claims = &response.claims[..];
        for (lane, lane_limit) in &request.lanes {
            let mut due_by_tenant: BTreeMap<&str, Vec<&Delivery>> = BTreeMap::new();
            self.waiting_deliveries(lane, request.is_isolated)
                .filter(|delivery| delivery.due_at <= now)
                .for_each(|delivery| due_by_tenant.entry(&delivery.tenant).or_default().push(delivery));
            let provider_used_count = used_per_provider.entry(lane.provider.clone()).or_default();
            let due_count: usize = due_by_tenant.values().map(Vec::len).sum();
            let provider_remaining = usize::from(provider_limit(lane).unwrap_or(0)) - *provider_used_count;
            let expected_count = due_count.min(usize::from(*lane_limit)).min(provider_remaining).min(capacity);
            let (lane_claims, later_claims) = unchecked_claims.split_at(expected_count.min(unchecked_claims.len()));
            assert_eq!(lane_claims.len(), expected_count, "{lane}");
            *provider_used_count += expected_count;
            capacity -= expected_count;
            unchecked_claims = later_claims;
            assert_fair(due_by_tenant, lane_claims);
        }
        assert!(unchecked_claims.is_empty(), "more claims than requested: {unchecked_claims:?}");
        for claim in &response.claims {
            self.record_claim(now, request, claim.delivery.id, claim.token);
        }
    }

    fn record_claim(&mut self, now: UnixMs, request: &ClaimRequest, id: DeliveryId, token: ClaimToken) {
        let fence = self.fences.get(&id).copied().unwrap_or(0) + 1;
        assert_eq!(token, ClaimToken { fence, nonce: request.nonce });
        self.fences.insert(id, fence);
        let stored = self.find_delivery(id).unwrap().clone();
        let lease_until = now.plus(stored.lease);
        let claim = ModelClaim { token, worker: request.worker.clone(), lease_until, is_isolated: request.is_isolated };
        assert!(self.claims.insert(id, claim).is_none(), "claimed twice");
        self.put_delivery(&Delivery { state: State::Sending { fence }, rev: stored.rev + 1, ..stored });
    }

    pub fn active_claims(&self, now: UnixMs) -> Vec<ActiveClaim> {
        let mut claims: Vec<ActiveClaim> = self
            .claims
            .iter()
            .map(|(id, claim)| ActiveClaim {
                id: *id,
                token: claim.token,
                worker: claim.worker.clone(),
                lease_until: claim.lease_until,
                is_expired: claim.lease_until <= now,
                lease: self.find_delivery(*id).unwrap().lease,
                ran_alone: claim.is_isolated,
            })
            .collect();
        claims.sort_by_key(|claim| (claim.lease_until, claim.id));
        claims
    }

    pub fn purge(&mut self, request: PurgeRequest) -> PurgeCounts {
        let mut counts = PurgeCounts::default();
        for stored in &mut self.notifications {
            let retention = std::time::Duration::from_millis(stored.record.notification.keep_content_ms);
            if !stored.has_failed_or_parked() && stored.ended_at().is_some_and(|at| at.plus(retention) <= request.now) {
                counts.contents += u32::from(stored.inputs.take().is_some());
            }
            stored.window_closed |= stored.record.notification.dedup_until <= request.now;
        }
        let is_expired = |stored: &mut StoredNotification| {
            let past_retention = stored.ended_at().is_some_and(|at| at.plus(request.record_retention) <= request.now);
            past_retention && (stored.window_closed || !stored.has_failed_or_parked())
        };
        for stored in self.notifications.extract_if(.., is_expired) {
            counts.records += 1;
            let notification = &stored.record.notification;
            if notification.dedup_until > request.now {
                let tombstone = Tombstone {
                    id: notification.id,
                    fingerprint: notification.fingerprint.short_hash().to_owned(),
                    state: stored.record.state(),
                    dedup_until: notification.dedup_until,
                };
                self.tombstones.insert(notification.id, tombstone);
            }
            for delivery in &stored.record.deliveries {
                self.fences.remove(&delivery.id);
                self.last_settles.remove(&delivery.id);
                self.collapse_groups.values_mut().for_each(|group| group.members.retain(|id| *id != delivery.id));
            }
        }
        let tombstones_before = self.tombstones.len();
        self.tombstones.retain(|_, tombstone| tombstone.dedup_until > request.now);
        counts.tombstones = (tombstones_before - self.tombstones.len()) as u32;
        self.collapse_groups.retain(|_, group| group.expires_at > request.now);
        counts
    }

    /// Returns the deliveries blocked by the restore hold, sorted by id.
    pub fn held_deliveries(&self) -> Vec<&Delivery> {
        let mut on_hold: Vec<_> = self.deliveries().filter(|delivery| delivery.is_on_hold(self.hold)).collect();
        on_hold.sort_by_key(|delivery| delivery.id);
        on_hold
    }

    pub fn depths(&self, now: UnixMs) -> QueueDepths {
        let mut lanes: BTreeMap<Lane, LaneDepth> = BTreeMap::new();
        for delivery in self.deliveries() {
            let is_sending = matches!(delivery.state, State::Sending { .. });
            if !is_sending && !delivery.state.is_waiting() {
                continue;
            }
            let empty_depth =
                LaneDepth { lane: delivery.lane.clone(), due: 0, waiting: 0, sending: 0, oldest_due_at: None };
            let depth = lanes.entry(delivery.lane.clone()).or_insert(empty_depth);
            if is_sending {
                depth.sending += 1;
                continue;
            }
            depth.waiting += 1;
            if delivery.due_at <= now && !delivery.is_on_hold(self.hold) {
                depth.due += 1;
                depth.oldest_due_at =
                    Some(depth.oldest_due_at.map_or(delivery.due_at, |oldest| oldest.min(delivery.due_at)));
            }
        }
        let in_state = |name| self.deliveries().filter(move |delivery| delivery.state.name() == name);
        QueueDepths {
            lanes: lanes.into_values().collect(),
            unknown_count: in_state(StateName::Unknown).count() as u64,
            oldest_unknown_at: in_state(StateName::Unknown).filter_map(|delivery| delivery.ended_at).min(),
            parked_count: in_state(StateName::Parked).count() as u64,
            restored_at: self.hold,
            on_hold_count: self.held_deliveries().len() as u64,
        }
    }
}

impl StoredNotification {
    fn ended_at(&self) -> Option<UnixMs> {
        let end_times: Option<Vec<UnixMs>> = self.record.deliveries.iter().map(|delivery| delivery.ended_at).collect();
        end_times.and_then(|end_times| end_times.into_iter().max())
    }

    fn has_failed_or_parked(&self) -> bool {
        let needs_operator =
            |delivery: &Delivery| matches!(delivery.state.name(), StateName::Failed | StateName::Parked);
        self.record.deliveries.iter().any(needs_operator)
    }
}

/// Checks fairness: each tenant's earliest due deliveries were claimed, and no tenant is more than one claim ahead of a
/// tenant that still has deliveries due.
fn assert_fair(mut due: BTreeMap<&str, Vec<&Delivery>>, claims: &[belfry_core::ports::deliveries::Claim]) {
    let mut claim_counts: BTreeMap<&str, usize> = BTreeMap::new();
    for (tenant, due) in &mut due {
        // Stable sort: of two deliveries due at the same time, the one accepted first comes first.
        due.sort_by_key(|delivery| delivery.due_at);
        let claimed_ids: Vec<_> =
            claims.iter().filter(|claim| claim.delivery.tenant == *tenant).map(|claim| claim.delivery.id).collect();
        let earliest_ids: Vec<_> = due.iter().take(claimed_ids.len()).map(|delivery| delivery.id).collect();
        assert_eq!(claimed_ids, earliest_ids, "{tenant}");
        claim_counts.insert(tenant, claimed_ids.len());
    }
    let max_count = claim_counts.values().copied().max().unwrap_or(0);
    for (tenant, due) in &due {
        assert!(
            claim_counts[tenant] == due.len() || claim_counts[tenant] + 1 >= max_count,
            "{tenant} was skipped: {claim_counts:?}"
        );
    }
}
