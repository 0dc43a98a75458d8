//! Claiming a delivery as it is accepted: the steps that the accept script cannot do. A claim offer is a worker's
//! request to claim new deliveries in the write that stores them. This module withdraws offers that would overtake work
//! in other shards, and records the granted claims for failover recovery.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::claim_at_accept::ClaimOffer;
use belfry_core::ports::deliveries::{ClaimToken, PlannedNotification};
use belfry_domain::{DeliveryId, Lane, UnixMs};

use crate::arg_list::ArgList;
use crate::codec::{self, Result};
use crate::recent_writes::TrackedClaim;
use crate::store::RedisStore;

/// How long a delivery may be overdue in one shard before new deliveries in other shards must queue too. Shards are
/// served round-robin, so their order is approximate anyway. Without this margin, a busy node would always find some
/// shard with a delivery that is about to be claimed.
const CROSS_SHARD_TOLERANCE: Duration = Duration::from_millis(100);

/// The first byte of an offered delivery's lane in the accept script's arguments. It replaces the usual `n` (normal).
pub(super) const OFFERED_LANE_PREFIX: u8 = b'o';

/// A new delivery that is either claimed at accept or queued.
pub(super) struct WaitingDelivery {
    pub id: DeliveryId,
    pub lane: Lane,
    pub must_run_alone: bool,
    pub due_at: UnixMs,
    rev: u64,
    /// The delivery's position in the claim offer, if it is offered.
    pub offer_position: Option<usize>,
    /// Set once the claim is granted.
    pub fence: Option<u64>,
}

impl WaitingDelivery {
    /// Lists the waiting deliveries of the notification at `index` in its batch.
    pub(super) fn list(
        new_notification: &PlannedNotification,
        index: usize,
        offer: Option<&ClaimOffer>,
        now: UnixMs,
    ) -> Vec<Self> {
        let waiting =
            new_notification.deliveries.iter().enumerate().filter(|(_, delivery)| delivery.state.is_waiting());
        waiting
            .map(|(delivery_index, delivery)| Self {
                id: delivery.id,
                lane: delivery.lane.clone(),
                must_run_alone: delivery.must_run_alone(),
                due_at: delivery.due_at,
                rev: delivery.rev,
                offer_position: offer
                    .and_then(|offer| offer.position(index, delivery_index))
                    .filter(|_| new_notification.may_claim_at_accept(delivery, now)),
                fence: None,
            })
            .collect()
    }
}

/// The worker and nonce of a claim offer.
pub(super) struct Claimant {
    worker: Arc<str>,
    nonce: u64,
    padded_worker: [u8; codec::WORKER_NAME_LEN],
}

impl Claimant {
    pub(super) fn new(offer: &ClaimOffer) -> Result<Self> {
        let padded_worker = codec::encode_worker_name(&offer.worker)?;
        Ok(Self { worker: offer.worker.clone(), nonce: offer.nonce, padded_worker })
    }

    /// Adds the offer as the accept script expects it.
    pub(super) fn push_arg(&self, args: &mut ArgList) {
        args.push_joined(&[&self.nonce.to_be_bytes(), &self.padded_worker]);
    }
}

impl RedisStore {
    /// Withdraws the offers in lanes that this node knows to have overdue work in a shard other than `shard`.
    pub(super) fn withdraw_offers_behind_backlog<'a>(
        &self,
        shard: u16,
        deliveries: impl Iterator<Item = &'a mut WaitingDelivery>,
    ) {
        let (due_by, monotonic_now) = (self.clock.now().minus(CROSS_SHARD_TOLERANCE), self.clock.monotonic());
        let has_backlog = |lane: &Lane| {
            // Ignore unreachable shards, because their backlog cannot be claimed.
            self.shards.iter().enumerate().any(|(index, other_shard)| {
                index != usize::from(shard)
                    && other_shard.had_work_due_by(lane, due_by)
                    && !other_shard.is_paused(monotonic_now)
            })
        };
        // Cache the last result, because consecutive deliveries usually share a lane.
        let mut last_checked: Option<(&Lane, bool)> = None;
        for WaitingDelivery { lane, offer_position, .. } in deliveries {
            if offer_position.is_none() {
                continue;
            }
            let lane: &Lane = lane;
            let is_behind_backlog = match last_checked {
                Some((checked_lane, is_behind_backlog)) if checked_lane == lane => is_behind_backlog,
                _ => has_backlog(lane),
            };
            last_checked = Some((lane, is_behind_backlog));
            if is_behind_backlog {
                *offer_position = None;
            }
        }
    }

    /// Records that the accept script claimed `delivery`, so that the claim is replayed if the server loses it.
    pub(super) fn record_granted_claim(
        &self,
        (shard, now): (u16, UnixMs),
        claimant: &Claimant,
        delivery: &mut WaitingDelivery,
        fence: u64,
    ) {
        delivery.fence = Some(fence);
        let token = ClaimToken { fence, nonce: claimant.nonce };
        let recent_writes = &self.shards[usize::from(shard)].recent_writes;
        recent_writes.record_claim(delivery.id, TrackedClaim::new(now, token, &claimant.worker, 1, delivery.rev + 1));
    }
}
