//! Claims: which worker may send which delivery, and until when. A claim is a row separate from the delivery. The
//! delivery's fence outlives the claim, so every later claim gets a higher fence.

use std::collections::HashMap;

use crate::errors::DbError;
use belfry_core::ports::deliveries::{Claim, ClaimBatch, ClaimRequest, ClaimToken, MAX_BATCH_ITEMS, RenewResult};
use belfry_domain::delivery::StateName;
use belfry_domain::{DeliveryId, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::rows::{self, IdBytes, RawDelivery, delivery_key, signed, unsigned};
use crate::sql;

/// A claim request takes no more deliveries once their content reaches this many bytes.
const MAX_CLAIM_BYTES: usize = 16 << 20;

/// Maximum number of tenants examined per lane in one claim request. Beyond that, the longest overdue deliveries go
/// first, and the next request resumes where this one stopped.
const MAX_TENANTS_SCANNED: usize = 256;

/// A claim as raw row data. The caller decodes it, to keep that work off the writer thread.
struct RawClaim {
    id: DeliveryId,
    delivery: RawDelivery,
    notification_json: String,
    inputs: Option<String>,
    token: ClaimToken,
    /// The newest version stored for the delivery's collapse group, if it has one.
    newest_version: Option<i64>,
}

/// The undecoded result of a claim request.
pub struct RawClaims {
    claims: Vec<RawClaim>,
    next_due: Option<i64>,
}

impl RawClaims {
    /// # Errors
    /// A record cannot be decoded; its lease then expires.
    pub fn decode(self) -> Result<ClaimBatch> {
        let claims = self.claims.into_iter().map(RawClaim::decode).collect::<Result<_>>()?;
        Ok(ClaimBatch { claims, next_due: self.next_due.map(rows::timestamp) })
    }
}

impl RawClaim {
    fn decode(self) -> Result<Claim> {
        Ok(Claim {
            delivery: self.delivery.decode()?,
            notification: rows::parse_notification(&self.notification_json)?,
            inputs: self.inputs,
            token: self.token,
            newest_version: self.newest_version,
            may_be_outdated: false,
            awaits_durability: false,
        })
    }
}

/// The claims that one request has collected so far.
struct ClaimAccumulator {
    claims: Vec<RawClaim>,
    content_bytes: usize,
    limit: usize,
}

impl ClaimAccumulator {
    const fn remaining_capacity(&self) -> usize {
        if self.content_bytes >= MAX_CLAIM_BYTES { 0 } else { self.limit.saturating_sub(self.claims.len()) }
    }
}

/// A cursor over one tenant's deliveries in a lane, in due order.
struct TenantCursor {
    tenant: String,
    /// Due time and `seq` of the last delivery read.
    after: (i64, i64),
    has_more: bool,
}

/// A partition of the due index: within one lane, either the isolated deliveries (claimed alone) or the rest.
#[derive(Clone, Copy)]
struct LanePartition {
    lane_id: i64,
    alone: bool,
    now: i64,
    /// Deliveries due at or before this time are blocked by the post-restore hold.
    hold_cutoff: i64,
}

/// A delivery with the data needed to claim it.
struct ClaimableDelivery {
    claim: RawClaim,
    lane_id: i64,
    lease_ms: i64,
}

impl SqliteCore {
    /// Claims due deliveries in the requested lanes. `next_due` covers only lanes with nothing left that is already
    /// due; the caller knows that a lane has more when it received as many as it requested.
    ///
    /// # Errors
    /// [`DbError`]; nothing is claimed.
    pub fn claim(&mut self, now: UnixMs, request: &ClaimRequest) -> Result<RawClaims> {
        let mut batch = ClaimAccumulator {
            claims: Vec::new(),
            content_bytes: 0,
            limit: if request.is_isolated { 1 } else { MAX_BATCH_ITEMS },
        };
        let is_retry = self.replay_claims(now, request, &mut batch)?;
        let hold_cutoff = self.reads().hold_cutoff_ms()?.unwrap_or(i64::MIN);
        let mut next_due: Option<i64> = None;
        let mut claimed_by_provider: HashMap<&str, usize> = HashMap::new();
        for (lane, lane_limit) in &request.lanes {
            let Some(lane_id) = self.reads().lane_id(lane)? else { continue };
            let partition = LanePartition { lane_id, alone: request.is_isolated, now: now.0, hold_cutoff };
            if !is_retry {
                let (count_before, provider) = (batch.claims.len(), lane.provider.as_str());
                let provider_claim_count = claimed_by_provider.entry(provider).or_default();
                let claim_limit = provider_limit(request, provider)
                    .saturating_sub(*provider_claim_count)
                    .min(usize::from(*lane_limit));
                self.claim_from_partition(partition, claim_limit, request, &mut batch)?;
                *provider_claim_count += batch.claims.len() - count_before;
            }
            let lane = lane_id;
            if let Some(due_at) =
                self.reads().next_due_at(lane, request.is_isolated, hold_cutoff)?.filter(|due_at| *due_at > now.0)
            {
                next_due = Some(next_due.map_or(due_at, |earliest| earliest.min(due_at)));
            }
        }
        Ok(RawClaims { claims: batch.claims, next_due })
    }

    /// If the request is a retry with the same nonce, adds its claims that are still held to `batch`. Returns whether
    /// there were any. Their leases are renewed, because the worker measures a lease from when it sent the retry.
    fn replay_claims(&mut self, now: UnixMs, request: &ClaimRequest, batch: &mut ClaimAccumulator) -> Result<bool> {
        let claim_rows: Vec<(i64, i64, IdBytes)> = self
            .conn
            .prepare_cached(sql::CLAIMS_OF_NONCE)?
            .query_map(params![signed(request.nonce), request.worker], |row| {
                Ok((row.get(0)?, row.get(1)?, row.get(2)?))
            })?
            .collect::<rusqlite::Result<_>>()?;
        for (seq, fence, id) in &claim_rows {
            let token = ClaimToken { fence: unsigned(*fence), nonce: request.nonce };
            self.renew_one(now, DeliveryId(id.0), token)?;
            batch.claims.push(self.load_claimable(*seq, token)?.claim);
        }
        Ok(!claim_rows.is_empty())
    }

    fn claim_from_partition(
        &mut self,
        partition: LanePartition,
        limit: usize,
        request: &ClaimRequest,
        batch: &mut ClaimAccumulator,
    ) -> Result<()> {
        let limit = limit.min(batch.remaining_capacity());
        let next_due = || self.reads().next_due_at(partition.lane_id, partition.alone, partition.hold_cutoff);
        if limit == 0 || next_due()?.is_none_or(|due| due > partition.now) {
            return Ok(());
        }
        let mut cursors = self.find_due_tenants(partition, limit)?;
        let mut claimed_count = 0;
        while claimed_count < limit && cursors.iter().any(|cursor| cursor.has_more) {
            cursors.retain(|cursor| cursor.has_more);
            let per_tenant_limit = (limit - claimed_count).div_ceil(cursors.len());
            let due_seqs: Vec<Vec<i64>> = cursors
                .iter_mut()
                .map(|cursor| self.next_due_deliveries(partition, cursor, per_tenant_limit))
                .collect::<Result<_>>()?;
            for index in 0..per_tenant_limit {
                for (cursor, tenant_seqs) in cursors.iter().zip(&due_seqs) {
                    let Some(seq) = tenant_seqs.get(index).filter(|_| claimed_count < limit) else { continue };
                    if batch.remaining_capacity() == 0 {
                        return Ok(());
                    }
                    self.claim_delivery(*seq, partition, request, batch)?;
                    claimed_count += 1;
                    self.last_served_tenant.insert(partition.lane_id, cursor.tenant.clone());
                }
            }
        }
        Ok(())
    }

    /// Returns up to `limit` tenants with due deliveries, round-robin from the tenant after the one served last.
    fn find_due_tenants(&mut self, partition: LanePartition, limit: usize) -> Result<Vec<TenantCursor>> {
        let mut cursors = Vec::new();
        let start_tenant = self.last_served_tenant.get(&partition.lane_id).cloned();
        let mut last_tenant = start_tenant.clone();
        let mut has_wrapped = start_tenant.is_none();
        for _ in 0..MAX_TENANTS_SCANNED {
            let tenant_and_due_time = self.next_tenant(partition, last_tenant.as_deref())?;
            match tenant_and_due_time {
                None if has_wrapped => return Ok(cursors),
                None => {
                    has_wrapped = true;
                    last_tenant = None;
                }
                Some((tenant, earliest_due)) => {
                    let completed_cycle =
                        has_wrapped && start_tenant.as_ref().is_some_and(|start_tenant| tenant > *start_tenant);
                    if completed_cycle || cursors.len() == limit {
                        return Ok(cursors);
                    }
                    if self.has_due_delivery(partition, &tenant, earliest_due)? {
                        cursors.push(TenantCursor::new(partition, tenant.clone()));
                    }
                    last_tenant = Some(tenant);
                }
            }
        }
        // Many tenants are waiting but few are due. The scan limit was reached, so save the position and, if no due
        // tenant was found, fall back to the longest overdue deliveries.
        if let Some(last_tenant) = last_tenant {
            self.last_served_tenant.insert(partition.lane_id, last_tenant);
        }
        if cursors.is_empty() { self.find_most_overdue_tenants(partition, limit) } else { Ok(cursors) }
    }

    /// Returns the first tenant after `after` that has a waiting delivery, and its earliest due time.
    fn next_tenant(&self, partition: LanePartition, after: Option<&str>) -> Result<Option<(String, i64)>> {
        let from_row = |row: &rusqlite::Row<'_>| Ok((row.get(0)?, row.get(1)?));
        let query_result = match after {
            None => self
                .conn
                .prepare_cached(sql::FIRST_TENANT)?
                .query_row(params![partition.lane_id, partition.alone], from_row),
            Some(after) => self
                .conn
                .prepare_cached(sql::NEXT_TENANT)?
                .query_row(params![partition.lane_id, partition.alone, after], from_row),
        };
        Ok(query_result.optional()?)
    }

    /// Whether a tenant has a claimable delivery, given the due time of its earliest one.
    fn has_due_delivery(&self, partition: LanePartition, tenant: &str, earliest_due: i64) -> Result<bool> {
        if earliest_due > partition.hold_cutoff || earliest_due > partition.now {
            return Ok(earliest_due <= partition.now);
        }
        // The earliest delivery is blocked by the post-restore hold; check the first one that is not.
        let mut statement = self.conn.prepare_cached(sql::NEXT_DUE_OF_TENANT)?;
        let args = params![partition.lane_id, partition.alone, tenant, partition.hold_cutoff];
        let next_due_at: Option<i64> = statement.query_row(args, |row| row.get(0)).optional()?;
        Ok(next_due_at.is_some_and(|due| due <= partition.now))
    }

    fn find_most_overdue_tenants(&self, partition: LanePartition, limit: usize) -> Result<Vec<TenantCursor>> {
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        let mut statement = self.conn.prepare_cached(sql::MOST_OVERDUE_TENANTS)?;
        let mut cursors: Vec<TenantCursor> = Vec::new();
        let args = params![partition.lane_id, partition.alone, partition.now, limit, partition.hold_cutoff];
        for tenant in statement.query_map(args, |row| row.get(0))? {
            let tenant: String = tenant?;
            if cursors.iter().all(|cursor| cursor.tenant != tenant) {
                cursors.push(TenantCursor::new(partition, tenant));
            }
        }
        Ok(cursors)
    }

    /// Returns the `seq` of up to `max_count` of a tenant's next due deliveries and advances the cursor.
    fn next_due_deliveries(
        &self,
        partition: LanePartition,
        cursor: &mut TenantCursor,
        max_count: usize,
    ) -> Result<Vec<i64>> {
        let limit = i64::try_from(max_count).unwrap_or(i64::MAX);
        let due_rows: Vec<(i64, i64)> = self
            .conn
            .prepare_cached(sql::DUE_OF_TENANT)?
            .query_map(
                params![
                    partition.lane_id,
                    partition.alone,
                    cursor.tenant,
                    partition.now,
                    cursor.after.0,
                    cursor.after.1,
                    limit
                ],
                |row| Ok((row.get(0)?, row.get(1)?)),
            )?
            .collect::<rusqlite::Result<_>>()?;
        cursor.has_more = due_rows.len() == max_count;
        if let Some((seq, due_at)) = due_rows.last() {
            cursor.after = (*due_at, *seq);
        }
        Ok(due_rows.into_iter().map(|(seq, _)| seq).collect())
    }

    /// Claims one delivery. Only columns change, not the JSON body or the notification. The worker, nonce and lease go
    /// in the claim's own row.
    fn claim_delivery(
        &mut self,
        seq: i64,
        partition: LanePartition,
        request: &ClaimRequest,
        batch: &mut ClaimAccumulator,
    ) -> Result<()> {
        let ClaimableDelivery { mut claim, lane_id, lease_ms } =
            self.load_claimable(seq, ClaimToken { fence: 0, nonce: request.nonce })?;
        self.conn.prepare_cached(sql::CLAIM_DELIVERY)?.execute([seq])?;
        self.adjust_state_count(lane_id, claim.delivery.state, -1);
        self.adjust_state_count(lane_id, StateName::Sending, 1);
        claim.delivery.state = StateName::Sending;
        claim.delivery.rev += 1;
        claim.delivery.fence += 1;
        claim.token.fence = claim.delivery.fence;
        self.conn.prepare_cached(sql::ADD_CLAIM)?.execute(params![
            claim.id.0.as_bytes(),
            seq,
            signed(claim.token.fence),
            signed(request.nonce),
            request.worker,
            partition.now.saturating_add(lease_ms),
            lease_ms,
            partition.alone,
        ])?;
        batch.content_bytes += claim.inputs.as_ref().map_or(0, String::len);
        batch.claims.push(claim);
        Ok(())
    }

    /// Loads a delivery with everything that a provider call needs.
    fn load_claimable(&self, seq: i64, token: ClaimToken) -> Result<ClaimableDelivery> {
        let mut statement = self.conn.prepare_cached(sql::CLAIMABLE)?;
        let query_result = statement.query_row([seq], |row| {
            let claim = RawClaim {
                id: DeliveryId(row.get::<_, IdBytes>(5)?.0),
                delivery: RawDelivery::from_row(row)?,
                notification_json: row.get(8)?,
                inputs: row.get(9)?,
                token,
                newest_version: row.get(10)?,
            };
            Ok(ClaimableDelivery { claim, lane_id: row.get(6)?, lease_ms: row.get(7)? })
        });
        query_result.optional()?.ok_or_else(|| DbError::Corrupt("a delivery without its notification".into()))
    }

    /// Extends the leases of claims that are still held, even if they have expired.
    ///
    /// # Errors
    /// [`DbError`]; no lease is extended.
    pub fn renew(&mut self, now: UnixMs, claims: &[(DeliveryId, ClaimToken)]) -> Result<Vec<RenewResult>> {
        claims
            .iter()
            .map(|(id, token)| Ok(RenewResult { id: *id, is_held: self.renew_one(now, *id, *token)? }))
            .collect()
    }

    fn renew_one(&self, now: UnixMs, id: DeliveryId, token: ClaimToken) -> Result<bool> {
        let renewed_count = self.conn.prepare_cached(sql::RENEW)?.execute(params![
            delivery_key(&id),
            signed(token.fence),
            signed(token.nonce),
            now.0,
        ])?;
        Ok(renewed_count > 0)
    }
}

impl TenantCursor {
    const fn new(partition: LanePartition, tenant: String) -> Self {
        Self { tenant, after: (partition.hold_cutoff, i64::MAX), has_more: true }
    }
}

/// Returns the maximum number of claims for all lanes of one provider together.
fn provider_limit(request: &ClaimRequest, provider: &str) -> usize {
    let provider_lanes = request.lanes.iter().filter(|(lane, _)| lane.provider == provider);
    provider_lanes.map(|(_, limit)| usize::from(*limit)).max().unwrap_or(0)
}
