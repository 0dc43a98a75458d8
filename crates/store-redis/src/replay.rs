//! Replays this node's [recent writes](crate::recent_writes) on a shard that may have lost them.
//! [`belfry_domain::replay`] decides what each record becomes.

use std::collections::BTreeMap;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{ClaimToken, MAX_BATCH_ITEMS};
use belfry_domain::replay::{ClaimReplay, Holder, OpenClaim, replay_claim, replay_settle};
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{Delivery, DeliveryId, NotificationId, State, UnixMs};

use crate::codec::layout::{delivery, update};
use crate::codec::{self, Result, corrupt, reply};
use crate::recent_writes::{EncodedSettle, RecentWritesSnapshot, TrackedClaim};
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

/// How often the deliveries are read and merged again, because another node has changed one in between.
const MAX_ROUNDS: usize = 8;

enum RememberedWrite {
    Settle(EncodedSettle),
    Claim(TrackedClaim),
}

/// An item of `lua/replay.lua`.
struct ReplayItem {
    key: Vec<u8>,
    args: [Vec<u8>; 5],
}

impl RememberedWrite {
    /// Returns the script's arguments, or `None` if the stored `value` needs no change.
    fn merge_into(&self, value: &[u8]) -> Result<Option<[Vec<u8>; 5]>> {
        let stored = codec::read_delivery(value)?.delivery;
        let header = codec::read_claim(value)?;
        let holder = |token: ClaimToken| match stored.state {
            State::Sending { .. } if header.token == token => Holder::SameClaim,
            State::Sending { .. } => Holder::OtherClaim,
            _ => Holder::Nobody,
        };
        let encode = |next: Delivery, claim: Vec<u8>, address_terms: &[u8]| {
            let mut fields = Vec::new();
            codec::encode_header_fields(&next, &mut fields);
            if !address_terms.is_empty() {
                fields.resize(update::LEN, 0);
                fields.extend(address_terms);
            }
            let mut body = Vec::new();
            codec::encode_delivery_body(&next, &mut body);
            let expected = value[delivery::REV.offset..delivery::NONCE.end()].to_vec();
            [expected, claim, fields, next.lane.to_string().into_bytes(), body]
        };
        match self {
            Self::Settle(settle) => {
                let next = replay_settle(&stored, holder(settle.token), &codec::read_settle(settle, &stored)?);
                Ok(next.map(|next| encode(next, Vec::new(), address_terms(settle))))
            }
            // The claim's settle was stored, and only its reply was lost.
            Self::Claim(claim) if header.settled_token == claim.token && holder(claim.token) != Holder::SameClaim => {
                Ok(None)
            }
            Self::Claim(TrackedClaim { token, worker, send, rev, attempted, .. }) => {
                let claim = ClaimRef { worker: worker.to_string(), fence: token.fence };
                let open = OpenClaim { claim, send: *send, rev: *rev, is_marked: *attempted };
                let claim =
                    [codec::encode_claim_token(*token).as_slice(), &codec::encode_worker_name(worker)?].concat();
                Ok(replay_claim(&stored, holder(*token), &open).map(|replay| match replay {
                    ClaimReplay::Restored(next) => encode(next, claim, &[]),
                    ClaimReplay::Noted(next) => encode(next, Vec::new(), &[]),
                }))
            }
        }
    }
}

fn address_terms(settle: &EncodedSettle) -> &[u8] {
    settle.header.get(update::LEN..).unwrap_or_default()
}

/// Keeps each delivery's last settle, which includes the earlier ones except for their search terms.
fn last_settles(settles: Vec<EncodedSettle>) -> Vec<(DeliveryId, RememberedWrite)> {
    let mut last_by_id: BTreeMap<DeliveryId, EncodedSettle> = BTreeMap::new();
    for mut settle in settles {
        if let Some(earlier) = last_by_id.get(&settle.id).filter(|earlier| !address_terms(earlier).is_empty()) {
            settle.header.resize(settle.header.len().max(update::LEN), 0);
            settle.header.extend(address_terms(earlier));
        }
        last_by_id.insert(settle.id, settle);
    }
    last_by_id.into_iter().map(|(id, settle)| (id, RememberedWrite::Settle(settle))).collect()
}

impl RedisStore {
    /// Raises the shard's fences, and replays settles and then claims. Returns the accepted notifications that are
    /// missing, with the time of each accept, oldest first.
    pub(super) async fn replay_recent_writes(
        &self,
        shard: u16,
        snapshot: RecentWritesSnapshot,
    ) -> Result<Vec<(UnixMs, NotificationId)>> {
        let RecentWritesSnapshot { claims, settles, accepts, highest_fence } = snapshot;
        let claims = Vec::from_iter(claims.into_iter().map(|(id, claim)| (id, RememberedWrite::Claim(claim))));
        for writes in last_settles(settles).chunks(MAX_BATCH_ITEMS).chain(claims.chunks(MAX_BATCH_ITEMS)) {
            self.replay_writes(shard, highest_fence, writes).await?;
        }
        // Fences must be raised even if there is nothing to replay.
        let mut statuses = self.run_replay_script(shard, highest_fence, Vec::new()).await?;
        for accepts in accepts.chunks(MAX_BATCH_ITEMS) {
            let to_item = |(_, id): &(_, _)| ReplayItem { key: self.key_names.notification(*id), args: <_>::default() };
            statuses.extend(self.run_replay_script(shard, highest_fence, accepts.iter().map(to_item).collect()).await?);
        }
        let lost_accepts = accepts.into_iter().zip(statuses).filter(|(_, status)| *status == reply::NOT_FOUND);
        Ok(lost_accepts.map(|(accept, _)| accept).collect())
    }

    async fn replay_writes(
        &self,
        shard: u16,
        highest_fence: u64,
        writes: &[(DeliveryId, RememberedWrite)],
    ) -> Result<()> {
        let keys = Vec::from_iter(writes.iter().map(|(id, _)| self.key_names.delivery(*id)));
        for _ in 0..MAX_ROUNDS {
            let reply = self.run_recovery_script(shard, &self.scripts.load, keys.clone(), Vec::new()).await?;
            let [_, values] = reply.try_into().map_err(|_| corrupt("a script reply"))?;
            let mut items = Vec::new();
            for ((id, write), value) in writes.iter().zip(replies::into_list(values)?) {
                let Some(value) = replies::into_optional_bytes(value)? else { continue };
                let args = self.skip_unreadable(*id, write.merge_into(&value)).flatten();
                items.extend(args.map(|args| ReplayItem { key: self.key_names.delivery(*id), args }));
            }
            if items.is_empty() || !self.run_replay_script(shard, highest_fence, items).await?.contains(&reply::STALE) {
                return Ok(());
            }
        }
        Err(StoreError::Unavailable("other nodes keep changing the deliveries whose writes are replayed".into()))
    }

    async fn run_replay_script(&self, shard: u16, highest_fence: u64, items: Vec<ReplayItem>) -> Result<Vec<i64>> {
        let mut keys = Vec::new();
        let mut args = vec![decimal_arg(highest_fence)];
        for item in items {
            keys.push(item.key);
            args.extend(item.args);
        }
        let reply = self.run_recovery_script(shard, &self.scripts.replay, keys, args).await?;
        let [_, statuses] = reply.try_into().map_err(|_| corrupt("a script reply"))?;
        replies::into_list(statuses)?.iter().map(replies::parse_i64).collect()
    }
}
