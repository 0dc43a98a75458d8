//! Ledgers that count usage against frequency caps. Each is a sorted set whose members are reservations (12 bytes),
//! scored by their latest time. Ledgers are spread over the shards but take no part in a shard's counters or failover
//! recovery. Redis expires a ledger once none of its entries counts towards the cap.
//!
//! Outside a Cluster, one script call handles many requests. On a Cluster each reservation is a separate call, made in
//! order; if a reservation is refused, the earlier ones are released.

use std::collections::BTreeMap;

use async_trait::async_trait;
use belfry_core::ports::caps::{
    CapLimit, CapStore, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult,
};
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_domain::caps::{CapFull, ReservationOutcome};
use belfry_domain::{Key, UnixMs};
use futures::future::join_all;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, decimal_arg, signed_arg};

/// Maximum number of ledgers per script call. One request's ledgers are never split.
const MAX_LEDGERS_PER_CALL: usize = MAX_BATCH_ITEMS;

pub(super) fn millis_arg(duration: std::time::Duration) -> Vec<u8> {
    signed_arg(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX))
}

/// One reservation to finalise in one ledger.
struct ReservationUpdate {
    /// Index of the request in the batch.
    batch_index: usize,
    cap: CapLimit,
    reservation: Key,
    outcome: ReservationOutcome,
}

#[async_trait]
impl CapStore for RedisStore {
    async fn reserve_caps(&self, batch: Vec<ReserveRequest>) -> Result<Vec<ReserveResult>> {
        self.ensure_same_installation()?;
        let is_cluster = self.client.is_cluster();
        let chunks = if is_cluster { batch.chunks(1).collect() } else { split_batch(&batch) };
        let replies = join_all(chunks.iter().map(async |requests| match requests {
            [request] if is_cluster => self.reserve_per_ledger(request).await.map(|results| vec![results]),
            requests => self.reserve_in_one_script(requests).await,
        }))
        .await;
        let mut last_error = None;
        let mut results = Vec::with_capacity(batch.len());
        for (reply, requests) in replies.into_iter().zip(&chunks) {
            match reply {
                Ok(reply) => results.extend(reply),
                Err(error) => {
                    last_error = Some(error);
                    results.extend(std::iter::repeat_n(ReserveResult::Unavailable, requests.len()));
                }
            }
        }
        match last_error {
            Some(error) if results.iter().all(|result| *result == ReserveResult::Unavailable) => Err(error),
            _ => Ok(results),
        }
    }

    async fn end_reservations(&self, batch: Vec<EndReservationRequest>) -> Result<Vec<EndReservationResult>> {
        self.ensure_same_installation()?;
        let mut updates_by_group: BTreeMap<u16, Vec<ReservationUpdate>> = BTreeMap::new();
        for (batch_index, request) in batch.iter().enumerate() {
            for cap in &request.limits {
                let update = ReservationUpdate {
                    batch_index,
                    cap: *cap,
                    reservation: request.reservation_key,
                    outcome: request.outcome,
                };
                updates_by_group.entry(self.script_group(&cap.ledger_key)).or_default().push(update);
            }
        }
        let chunks = updates_by_group.values().flat_map(|updates| updates.chunks(MAX_LEDGERS_PER_CALL));
        let replies = join_all(chunks.map(async |updates| (updates, self.finalize_reservations(updates).await))).await;
        let mut results = vec![EndReservationResult::Done; batch.len()];
        let mut last_error = None;
        for (updates, reply) in replies {
            if let Err(error) = reply {
                last_error = Some(error);
                updates.iter().for_each(|update| results[update.batch_index] = EndReservationResult::Unavailable);
            }
        }
        match last_error {
            Some(error) if results.iter().all(|result| *result == EndReservationResult::Unavailable) => Err(error),
            _ => Ok(results),
        }
    }
}

/// Splits the batch into chunks that each fit into one script call.
fn split_batch(batch: &[ReserveRequest]) -> Vec<&[ReserveRequest]> {
    let mut chunks = Vec::new();
    let (mut chunk_start, mut ledger_count) = (0, 0);
    for (index, request) in batch.iter().enumerate() {
        ledger_count += request.limits.len();
        if ledger_count > MAX_LEDGERS_PER_CALL && index > chunk_start {
            chunks.push(&batch[chunk_start..index]);
            (chunk_start, ledger_count) = (index, request.limits.len());
        }
    }
    if chunk_start < batch.len() {
        chunks.push(&batch[chunk_start..]);
    }
    chunks
}

impl RedisStore {
    /// Returns the keys of a cap's ledger and of the ledger that holds the call's own reservation.
    fn ledger_keys(&self, cap: &CapLimit) -> [Vec<u8>; 2] {
        [cap.ledger_key, cap.group.unwrap_or(cap.ledger_key)].map(|ledger| self.key_names.ledger(&ledger))
    }

    /// Reserves in one script call. Each request gets all of its reservations or none.
    async fn reserve_in_one_script(&self, requests: &[ReserveRequest]) -> Result<Vec<ReserveResult>> {
        let mut args = vec![self.time_arg()];
        let mut keys = Vec::new();
        for request in requests {
            args.extend([
                decimal_arg(request.limits.len() as u64),
                request.reservation_key.as_bytes().to_vec(),
                millis_arg(request.max_duration),
            ]);
            args.extend(
                request
                    .limits
                    .iter()
                    .flat_map(|cap_limit| [decimal_arg(cap_limit.limit), millis_arg(cap_limit.window)]),
            );
            keys.extend(request.limits.iter().flat_map(|cap_limit| self.ledger_keys(cap_limit)));
        }
        if keys.is_empty() {
            return Ok(vec![ReserveResult::Reserved; requests.len()]);
        }
        // Must be durable: a reservation lost in a failover would let one call too many through.
        let call =
            ScriptCall { script: &self.scripts.reserve_caps, keys, args, wait_for: WaitFor::Durable, generation: None };
        let mut reply = replies::into_list(self.client.run(call).await?)?.into_iter();
        let now = UnixMs(replies::parse_i64(&reply.next().ok_or_else(|| corrupt("a cap reservation reply"))?)?);
        let results = reply.map(|value| parse_reservation_reply(value, now)).collect::<Result<Vec<_>>>()?;
        if results.len() == requests.len() { Ok(results) } else { Err(corrupt("a cap reservation reply")) }
    }

    /// Reserves in one ledger at a time, because the ledgers may be in different hash slots.
    async fn reserve_per_ledger(&self, request: &ReserveRequest) -> Result<ReserveResult> {
        for (index, cap_limit) in request.limits.iter().enumerate() {
            let single_ledger_request = ReserveRequest { limits: vec![*cap_limit], ..request.clone() };
            match self.reserve_in_one_script(std::slice::from_ref(&single_ledger_request)).await?.first() {
                Some(ReserveResult::Full { full, now, .. }) => {
                    self.release_earlier_reservations(request, index).await;
                    return Ok(ReserveResult::Full { index, full: *full, now: *now });
                }
                Some(ReserveResult::Reserved) => {}
                Some(ReserveResult::Unavailable) | None => return Ok(ReserveResult::Unavailable),
            }
        }
        Ok(ReserveResult::Reserved)
    }

    /// Releases the reservations made before the full ledger. If that fails they remain until they expire, which wastes
    /// capacity but never exceeds a cap.
    async fn release_earlier_reservations(&self, request: &ReserveRequest, full_index: usize) {
        let to_update = |cap_limit: &CapLimit| ReservationUpdate {
            batch_index: 0,
            cap: *cap_limit,
            reservation: request.reservation_key,
            outcome: ReservationOutcome::Released,
        };
        let updates: Vec<ReservationUpdate> = request.limits[..full_index].iter().map(to_update).collect();
        join_all(updates.chunks(1).map(async |single_update| self.finalize_reservations(single_update).await.ok()))
            .await;
    }

    async fn finalize_reservations(&self, updates: &[ReservationUpdate]) -> Result<()> {
        let keys = updates.iter().flat_map(|update| self.ledger_keys(&update.cap)).collect();
        let mut args = vec![self.time_arg()];
        for update in updates {
            let outcome_arg = match update.outcome {
                ReservationOutcome::Committed => b"count".to_vec(),
                ReservationOutcome::Released => b"back".to_vec(),
            };
            args.extend([update.reservation.as_bytes().to_vec(), outcome_arg]);
        }
        let call = ScriptCall {
            script: &self.scripts.finalize_reservations,
            keys,
            args,
            wait_for: WaitFor::Executed,
            generation: None,
        };
        self.client.run(call).await.map(drop)
    }
}

fn parse_reservation_reply(reply: Value, now: UnixMs) -> Result<ReserveResult> {
    if matches!(reply, Value::Int(1)) {
        return Ok(ReserveResult::Reserved);
    }
    let [index, available_time, in_flight_until] = replies::into_array(reply)?;
    let index = usize::try_from(replies::parse_i64(&index)?).map_err(|_| corrupt("the index of a full cap ledger"))?;
    let cap_full = CapFull {
        available_at: UnixMs(replies::parse_i64(&available_time)?),
        in_flight_until: replies::parse_score(&in_flight_until)?.map(UnixMs),
    };
    Ok(ReserveResult::Full { index, full: cap_full, now })
}
