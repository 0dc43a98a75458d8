//! Claims across all shards: which shards to query, for how many deliveries, and in which order.

use std::collections::HashMap;
use std::sync::atomic::Ordering;

use belfry_core::loss_gate::Sending;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, ClaimBatch, ClaimRequest, ClaimToken, CollapseGroup, MAX_BATCH_ITEMS};
use belfry_domain::{DeliveryId, Lane, Priority, State, UnixMs};

use crate::client::WaitFor;
use crate::codec::{self, Result, corrupt};
use crate::recent_writes::TrackedClaim;
use crate::replies;
use crate::shard::{LaneDueState, UnconfirmedClaim};
use crate::store::{RedisStore, ShardCall, decimal_arg, signed_arg};

/// A claim script takes no more deliveries once it has read this many bytes.
const MAX_CLAIM_BYTES: u64 = 256 << 10;

/// Maximum polls of one shard per claim request, when new deliveries keep invalidating the shard's cached due times.
const MAX_POLLS_PER_SHARD: usize = 3;

/// How many more deliveries a claim request may take: in total, per lane and per provider.
struct RemainingQuota {
    total: usize,
    lanes: Vec<(Lane, usize)>,
    providers: HashMap<String, usize>,
}

/// The part of the remaining quota that is offered to one shard.
struct ShardQuota {
    total: usize,
    /// For each lane: its index in the request, its limit and its provider's limit.
    lanes: Vec<(usize, usize, usize)>,
}

/// A claim and its collapse group. Boxed because it is moved between lists.
type ShardClaim = (Box<Claim>, Option<CollapseGroup>);

/// The results of a claim request so far. An unreachable shard must not discard the claims made in other shards: a
/// claim that never reaches its worker is stuck until its lease expires.
#[derive(Default)]
struct ClaimProgress {
    claims: Vec<ShardClaim>,
    /// Whether at least one shard has responded.
    any_shard_responded: bool,
    failed_shards: Vec<(u16, StoreError)>,
}

impl ClaimProgress {
    fn record(&mut self, shard: u16, result: Result<Vec<ShardClaim>>, quota: &mut RemainingQuota) {
        match result {
            Ok(claims) => {
                self.any_shard_responded = true;
                quota.subtract(&claims);
                self.claims.extend(claims);
            }
            Err(_) if self.has_failed(shard) => {}
            Err(error) => self.failed_shards.push((shard, error)),
        }
    }

    fn has_failed(&self, shard: u16) -> bool {
        self.failed_shards.iter().any(|(failed_shard, _)| *failed_shard == shard)
    }
}

impl RemainingQuota {
    fn from_request(request: &ClaimRequest) -> Self {
        let mut provider_limits: HashMap<String, usize> = HashMap::new();
        for (lane, limit) in &request.lanes {
            let provider_limit = provider_limits.entry(lane.provider.clone()).or_default();
            *provider_limit = (*provider_limit).max(usize::from(*limit));
        }
        Self {
            total: if request.is_isolated { 1 } else { MAX_BATCH_ITEMS },
            lanes: request.lanes.iter().map(|(lane, limit)| (lane.clone(), usize::from(*limit))).collect(),
            providers: provider_limits,
        }
    }

    fn lane_limit(&self, index: usize) -> usize {
        let (lane, limit) = &self.lanes[index];
        (*limit).min(self.providers[&lane.provider]).min(self.total)
    }

    /// Returns a quota of zero for every lane.
    fn empty_quota(&self) -> ShardQuota {
        ShardQuota { total: 0, lanes: (0..self.lanes.len()).map(|index| (index, 0, 0)).collect() }
    }

    fn subtract(&mut self, claims: &[ShardClaim]) {
        for (claim, _) in claims {
            let lane = &claim.delivery.lane;
            self.total = self.total.saturating_sub(1);
            if let Some((_, limit)) = self.lanes.iter_mut().find(|(quota_lane, _)| quota_lane == lane) {
                *limit = limit.saturating_sub(1);
            }
            if let Some(limit) = self.providers.get_mut(&lane.provider) {
                *limit = limit.saturating_sub(1);
            }
        }
    }

    /// Splits the remaining quota of the given lanes into `part_count` parts and returns the part at `part_index`.
    fn split(&self, lane_indexes: &[usize], part_index: usize, part_count: usize) -> ShardQuota {
        let portion = |amount: usize| amount / part_count + usize::from(part_index < amount % part_count);
        // The other lanes get a limit of zero, which only queries their next due time.
        let lanes = self.lanes.iter().enumerate().map(|(index, (lane, limit))| {
            let limit = if lane_indexes.contains(&index) { portion(*limit) } else { 0 };
            (index, limit, portion(self.providers[&lane.provider]))
        });
        ShardQuota { total: portion(self.total), lanes: lanes.collect() }
    }

    /// Returns how many shards can be queried at once with a quota of at least one each.
    fn max_parallel_shards(&self, lane_indexes: &[usize]) -> usize {
        lane_indexes.iter().map(|index| self.lane_limit(*index)).max().unwrap_or(0)
    }
}

impl RedisStore {
    pub(super) async fn claim_over_shards(&self, request: &ClaimRequest) -> Result<ClaimBatch> {
        let mut quota = RemainingQuota::from_request(request);
        let mut progress = ClaimProgress::default();
        let empty_quota = quota.empty_quota();
        let all_shards = 0..self.key_names.shard_count();
        if self.check_duplicate_claim(&request.worker, request.nonce) {
            for (shard, result) in
                self.claim_from_shards(request, all_shards.clone().map(|shard| (shard, &empty_quota)), true).await
            {
                progress.record(shard, result, &mut quota);
            }
        }
        self.recover_unanswered_claims(request, &mut quota, &mut progress).await;
        if progress.claims.is_empty() {
            let is_high_priority = |index: &usize| request.lanes[*index].0.priority == Priority::High;
            let (high_priority_lanes, other_lanes): (Vec<usize>, Vec<usize>) =
                (0..request.lanes.len()).partition(is_high_priority);
            let all_lanes: Vec<usize> = (0..request.lanes.len()).collect();
            if self.candidate_shards(request, &all_lanes, |_| false).len() <= 1 {
                self.claim_from_lanes(request, &all_lanes, &mut quota, &mut progress).await;
            } else {
                // High-priority work in any shard comes before lower-priority work in another.
                self.claim_from_lanes(request, &high_priority_lanes, &mut quota, &mut progress).await;
                self.claim_from_lanes(request, &other_lanes, &mut quota, &mut progress).await;
            }
        }
        let needs_due_time = |shard: &u16| {
            let shard_state = &self.shards[usize::from(*shard)];
            let is_unknown = |(lane, limit): &(Lane, u16)| {
                *limit == 0 && shard_state.cached_due_state(lane, request.is_isolated) == LaneDueState::Unknown
            };
            !progress.has_failed(*shard) && request.lanes.iter().any(is_unknown)
        };
        let shards_missing_due_time: Vec<u16> = all_shards.filter(needs_due_time).collect();
        for (shard, result) in self
            .claim_from_shards(request, shards_missing_due_time.into_iter().map(|shard| (shard, &empty_quota)), false)
            .await
        {
            progress.record(shard, result, &mut quota);
        }
        self.finish_claim(request, progress).await
    }

    /// Recovers the results of earlier claim requests that a shard never answered. Its server was disconnected or
    /// frozen and may have run them since. Without this, the deliveries they claimed would wait for lease expiry and
    /// then be treated as possibly sent.
    async fn recover_unanswered_claims(
        &self,
        request: &ClaimRequest,
        quota: &mut RemainingQuota,
        progress: &mut ClaimProgress,
    ) {
        let (monotonic_now, empty_quota) = (self.clock.monotonic(), quota.empty_quota());
        let available_shards =
            (0..self.key_names.shard_count()).zip(&self.shards).filter(|(_, shard)| !shard.is_paused(monotonic_now));
        let unconfirmed_claims = available_shards.flat_map(|(index, shard)| {
            let claims = shard.claims_to_retry(&request.worker, request.is_isolated).into_iter();
            claims.filter(|claim| claim.nonce != request.nonce).map(move |claim| (index, claim))
        });
        // Isolated deliveries, which may be what crashes a worker, are claimed and recovered one at a time.
        let limit = if request.is_isolated { 1 } else { usize::MAX };
        let calls = unconfirmed_claims.take(limit).map(|(shard, UnconfirmedClaim { nonce, .. })| {
            let (request, empty_quota) = (ClaimRequest { nonce, ..request.clone() }, &empty_quota);
            async move { (shard, self.claim_from_shard(&request, shard, empty_quota, true).await) }
        });
        for (shard, result) in futures::future::join_all(calls).await {
            progress.record(shard, result, quota);
        }
    }

    /// Builds the batch and backs off from the shards that failed. Returns a shard's error if no shard responded.
    async fn finish_claim(&self, request: &ClaimRequest, progress: ClaimProgress) -> Result<ClaimBatch> {
        let ClaimProgress { mut claims, any_shard_responded, failed_shards } = progress;
        for (shard, error) in failed_shards {
            if !any_shard_responded {
                return Err(error);
            }
            self.shards[usize::from(shard)].back_off(self.clock.monotonic());
        }
        let lane_index = |claim: &Claim| request.lanes.iter().position(|(lane, _)| *lane == claim.delivery.lane);
        claims.sort_by_key(|(claim, _)| lane_index(claim));
        let mut claims = self.attach_newest_collapse_versions(claims).await;
        self.loss_gate.mark_outdated(&mut claims);
        Ok(ClaimBatch { claims, next_due: self.next_due(request) })
    }

    /// Returns `(shard, is_known_due)` for each shard that may have due work in these lanes. Shards with known due work
    /// come first. Each group is in round-robin order, starting at `next_claim_shard`.
    fn candidate_shards(
        &self,
        request: &ClaimRequest,
        lane_indexes: &[usize],
        exclude: impl Fn(u16) -> bool,
    ) -> Vec<(u16, bool)> {
        let (now, monotonic_now) = (self.clock.now(), self.clock.monotonic());
        let start_shard = self.next_claim_shard.load(Ordering::Relaxed);
        let shard_count = self.shards.len();
        let mut candidates = Vec::new();
        for step in 0..shard_count {
            let index = (start_shard + step) % shard_count;
            let shard = u16::try_from(index).unwrap_or(u16::MAX);
            if exclude(shard) || self.shards[index].is_paused(monotonic_now) {
                continue;
            }
            self.shards[index].expire_due_cache(monotonic_now, now);
            let due_states: Vec<LaneDueState> = lane_indexes
                .iter()
                .map(|lane_index| {
                    self.shards[index].effective_due_state(&request.lanes[*lane_index].0, request.is_isolated)
                })
                .collect();
            if due_states.iter().any(|due_state| due_state.may_be_due(now)) {
                candidates.push((shard, due_states.iter().any(|due_state| due_state.is_due(now))));
            }
        }
        candidates.sort_by_key(|(_, is_known_due)| !is_known_due);
        candidates
    }

    async fn claim_from_lanes(
        &self,
        request: &ClaimRequest,
        lane_indexes: &[usize],
        quota: &mut RemainingQuota,
        progress: &mut ClaimProgress,
    ) {
        // Poll a shard once if it is known to have due work, and at most `MAX_POLLS_PER_SHARD` times if it only may
        // have some. Otherwise a stream of new deliveries would keep this loop polling and delay returning the claims.
        let (mut polled_shards, mut drained_shards) = (Vec::new(), Vec::new());
        loop {
            let lanes_with_quota: Vec<usize> =
                lane_indexes.iter().copied().filter(|index| quota.lane_limit(*index) > 0).collect();
            let parallelism = quota.max_parallel_shards(&lanes_with_quota);
            let mut candidates = self.candidate_shards(request, &lanes_with_quota, |shard| {
                drained_shards.contains(&shard) || progress.has_failed(shard)
            });
            candidates.retain(|(shard, is_known_due)| {
                *is_known_due
                    || polled_shards.iter().filter(|polled_shard| *polled_shard == shard).count() < MAX_POLLS_PER_SHARD
            });
            let Some((first_shard, is_known_due)) = candidates.first().copied().filter(|_| parallelism > 0) else {
                return;
            };
            // A busy shard fills the whole quota in one call. If the work could be anywhere, query all candidates at
            // once and split the quota, so that together they cannot exceed it.
            let shards: Vec<u16> = if is_known_due {
                vec![first_shard]
            } else {
                candidates.iter().map(|(shard, _)| *shard).take(parallelism).collect()
            };
            let quotas: Vec<ShardQuota> =
                (0..shards.len()).map(|part_index| quota.split(&lanes_with_quota, part_index, shards.len())).collect();
            for (shard, result) in self.claim_from_shards(request, shards.iter().copied().zip(&quotas), false).await {
                progress.record(shard, result, quota);
                if is_known_due {
                    // The shard returned everything it has, or as much as one call allows.
                    drained_shards.push(shard);
                    self.next_claim_shard.store(usize::from(shard) + 1, Ordering::Relaxed);
                } else {
                    polled_shards.push(shard);
                }
            }
        }
    }

    async fn claim_from_shards<'a>(
        &self,
        request: &ClaimRequest,
        quotas: impl Iterator<Item = (u16, &'a ShardQuota)>,
        is_retry: bool,
    ) -> Vec<(u16, Result<Vec<ShardClaim>>)> {
        let calls = quotas
            .map(|(shard, quota)| async move { (shard, self.claim_from_shard(request, shard, quota, is_retry).await) });
        futures::future::join_all(calls).await
    }

    /// Returns the due time until which this node claims nothing, or an empty argument.
    fn held_until_arg(&self) -> Vec<u8> {
        match self.loss_gate.sending() {
            // The gate has closed during this claim request.
            Sending::Stopped | Sending::Replaying => signed_arg(self.clock.now().0),
            Sending::DueAfter(at) => signed_arg(at.0),
            Sending::Unconfirmed | Sending::Confirmed => Vec::new(),
        }
    }

    async fn claim_from_shard(
        &self,
        request: &ClaimRequest,
        shard: u16,
        quota: &ShardQuota,
        is_retry: bool,
    ) -> Result<Vec<ShardClaim>> {
        let shard_state = &self.shards[usize::from(shard)];
        let mut args = vec![
            decimal_arg(u64::from(is_retry)),
            codec::encode_worker_name(&request.worker)?.to_vec(),
            request.nonce.to_be_bytes().to_vec(),
            if request.is_isolated { b"a".to_vec() } else { b"n".to_vec() },
            decimal_arg(quota.total as u64),
            decimal_arg(MAX_CLAIM_BYTES),
            signed_arg(self.clock.now().minus(shard_state.claim_delay()).0),
            self.held_until_arg(),
        ];
        let now = self.clock.now();
        // Skip lanes that are known to be empty or not yet due.
        let should_query =
            |lane: &Lane| is_retry || shard_state.effective_due_state(lane, request.is_isolated).may_be_due(now);
        let mut lanes = Vec::with_capacity(quota.lanes.len());
        for (index, limit, provider_limit) in &quota.lanes {
            let lane = &request.lanes[*index].0;
            if should_query(lane) {
                lanes.push(lane);
                args.extend([lane.to_string().into_bytes(), decimal_arg(*limit as u64)]);
                args.extend([lane.provider.clone().into_bytes(), decimal_arg(*provider_limit as u64)]);
            }
        }
        let due_cache_version = shard_state.due_cache_version();
        let script = &self.scripts.claim;
        let unconfirmed_claim =
            UnconfirmedClaim { worker: request.worker.clone(), nonce: request.nonce, alone: request.is_isolated };
        let reply =
            self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed }).await;
        let reply = reply.inspect_err(|_| shard_state.record_unconfirmed_claim(unconfirmed_claim.clone()))?;
        let [now, fences, claim_rows, due_times] = reply.try_into().map_err(|_| corrupt("a script reply"))?;
        let received = shard_state.confirm_claim(&unconfirmed_claim);
        self.observe_store_time(UnixMs(replies::parse_i64(&now)?));
        shard_state.cache_due_states(
            due_cache_version,
            self.clock.monotonic(),
            parse_due_times(&lanes, request.is_isolated, due_times)?,
        );
        let mut claims = self.decode_claims(request.nonce, fences, claim_rows)?;
        // A second attempt under the same claim would make a second call.
        claims.retain(|(claim, _)| !received.contains(&claim.delivery.id));
        if !is_retry {
            // The Redis client resends the script after a disconnect, and the second run can also return claims that
            // the worker has received since this request began. Drop the claims that the worker already holds.
            claims.retain(|(claim, _)| !shard_state.recent_writes.holds_claim(claim.delivery.id, claim.token));
        }
        let now = self.clock.now();
        let worker = request.worker.as_str().into();
        for (claim, _) in &claims {
            let tracked_claim = TrackedClaim::new(now, claim.token, &worker, claim.delivery.send, claim.delivery.rev);
            shard_state.recent_writes.record_claim(claim.delivery.id, tracked_claim);
        }
        Ok(claims)
    }

    /// Decodes the claim script's reply.
    fn decode_claims(&self, nonce: u64, fences: redis::Value, rows: redis::Value) -> Result<Vec<ShardClaim>> {
        let fences = codec::read_claim_fences(&replies::into_bytes(fences)?)?;
        let rows = replies::into_rows(rows)?;
        if fences.len() != rows.len() {
            return Err(corrupt("a script reply"));
        }
        let mut claims = Vec::with_capacity(fences.len());
        for ((id, fence), [delivery, record]) in fences.into_iter().zip(rows) {
            let token = ClaimToken { fence, nonce };
            let delivery = replies::into_bytes(delivery)?;
            // Skip a corrupt delivery. Failing here would leave the others claimed with it stuck until their leases expire.
            claims.extend(self.skip_unreadable(id, decode_claim(id, token, &delivery, record)));
        }
        Ok(claims)
    }

    /// Attaches the newest version in each claim's collapse group, so that the worker can skip superseded deliveries.
    /// The claims are already stored, so a failed lookup only sets `may_be_outdated` on the affected claims.
    async fn attach_newest_collapse_versions(&self, claims: Vec<ShardClaim>) -> Vec<Claim> {
        let groups: Vec<String> = claims.iter().filter_map(|(_, group)| Some(group.as_ref()?.group.clone())).collect();
        let newest_versions =
            if groups.is_empty() { HashMap::new() } else { self.newest_collapse_versions(groups).await };
        let attach = |(mut claim, group): ShardClaim| {
            claim.awaits_durability = self.client.waits_for_replicas();
            match group.map(|group| newest_versions.get(&group.group).copied()) {
                Some(None) => claim.may_be_outdated = true,
                version => claim.newest_version = version.flatten().flatten(),
            }
            *claim
        };
        claims.into_iter().map(attach).collect()
    }

    /// Returns the earliest future due time, ignoring lanes that may have work due now.
    fn next_due(&self, request: &ClaimRequest) -> Option<UnixMs> {
        let now = self.clock.now();
        let lane_due_at = |lane: &Lane| {
            let due_states: Vec<LaneDueState> =
                self.shards.iter().map(|shard| shard.effective_due_state(lane, request.is_isolated)).collect();
            if due_states.iter().any(|due_state| due_state.may_be_due(now)) {
                return None;
            }
            let due_at =
                |due_state: &LaneDueState| if let LaneDueState::DueAt(at) = due_state { Some(*at) } else { None };
            due_states.iter().filter_map(due_at).min()
        };
        request.lanes.iter().filter_map(|(lane, _)| lane_due_at(lane)).min()
    }
}

/// Parses the earliest due time of each lane, keyed by `(lane, is_isolated)`.
fn parse_due_times(
    lanes: &[&Lane],
    is_isolated: bool,
    due_times: redis::Value,
) -> Result<Vec<((Lane, bool), LaneDueState)>> {
    let parse_lane = |(lane, earliest): (&&Lane, redis::Value)| {
        let earliest =
            replies::parse_score(&earliest)?.map_or(LaneDueState::Empty, |due| LaneDueState::DueAt(UnixMs(due)));
        Ok((((*lane).clone(), is_isolated), earliest))
    };
    lanes.iter().zip(replies::into_list(due_times)?).map(parse_lane).collect()
}

fn decode_claim(id: DeliveryId, token: ClaimToken, delivery: &[u8], record: redis::Value) -> Result<ShardClaim> {
    let mut decoded = codec::read_delivery(delivery)?;
    let record = codec::read_notification(&replies::into_bytes(record)?)?;
    if decoded.delivery.state.is_waiting() {
        // The script returns the delivery as it was before being claimed, so apply the claim's revision bump here.
        decoded.delivery.rev += 1;
    }
    decoded.delivery.state = State::Sending { fence: token.fence };
    if decoded.delivery.id != id {
        return Err(corrupt("a delivery's id"));
    }
    let claim = Claim {
        delivery: decoded.delivery,
        notification: record.notification,
        inputs: record.inputs,
        token,
        newest_version: None,
        may_be_outdated: false,
        awaits_durability: false,
    };
    Ok((Box::new(claim), decoded.collapse))
}
