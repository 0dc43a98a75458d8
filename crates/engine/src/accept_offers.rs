//! Claims new deliveries in the write that stores them. An *offer* lists the deliveries that this worker can send
//! immediately. Capacity is reserved before the store call. Granted claims start their attempts from the objects that
//! the accept path already has in memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;

use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::Policy;
use belfry_core::ports::claim_at_accept::{ClaimOffer, LocalWorker, PendingAccept};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::{Claim, DeliveryStore, MAX_BATCH_ITEMS, PlannedNotification};
use belfry_core::worker::WorkerContext;
use belfry_domain::pause::{self, Pause};
use belfry_domain::subject::CallSubject;
use belfry_domain::{Delivery, DeliveryId, Lane, Notification, UnixMs};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::health::CallAllowance;
use crate::leases::{LeaseGuard, RequestStart};
use crate::permits::ClaimPermit;
use crate::settle::SharedState;
use crate::{EngineState, attempt, consent};

pub(super) struct AcceptOffers {
    /// This node's worker name, or `None` if it is not a worker.
    worker: Option<Arc<str>>,
    /// The nonce for the next claim offer. Starts at a random value.
    next_nonce: AtomicU64,
    /// Granted claims whose attempts have not started. Bounded, because each claim holds a permit.
    granted_claims: Mutex<Vec<GrantedClaim>>,
    claim_granted: Notify,
}

/// Capacity reserved for one offered delivery. Released on drop.
struct Reservation {
    delivery: DeliveryId,
    permit: ClaimPermit,
}

/// A claim whose attempt has not started yet.
struct GrantedClaim {
    claim: Box<Claim>,
    lease_guard: LeaseGuard,
    permit: ClaimPermit,
}

impl AcceptOffers {
    pub(super) fn new(worker: Option<&str>, first_nonce: u64) -> Self {
        Self {
            worker: worker.map(Arc::from),
            next_nonce: AtomicU64::new(first_nonce),
            granted_claims: Mutex::default(),
            claim_granted: Notify::new(),
        }
    }

    fn lock_granted_claims(&self) -> MutexGuard<'_, Vec<GrantedClaim>> {
        self.granted_claims.lock()
    }
}

impl LocalWorker for EngineState {
    fn try_accept(
        self: Arc<Self>,
        store: &Arc<dyn DeliveryStore>,
        batch: Vec<PlannedNotification>,
    ) -> Result<PendingAccept, Vec<PlannedNotification>> {
        // Read the clock before the store request: this worker's lease must end no later than the store's.
        let request_start = RequestStart::now(&self.deps);
        let Some((offer, reservations)) = self.make_offer(&batch, request_start.at) else { return Err(batch) };
        let (store, tasks, nonce) = (store.clone(), self.deps.tasks.clone(), offer.nonce);
        let accept = async move {
            match store.accept_and_claim(batch, offer).await {
                Ok(accepted) => {
                    self.enqueue_granted_claims(accepted.claims, reservations, request_start);
                    Ok(accepted.results)
                }
                Err(error) => {
                    self.unanswered_offers.add(nonce, reservations.iter().map(|reservation| reservation.delivery));
                    Err(error)
                }
            }
        };
        Ok(PendingAccept::new(Box::pin(accept), tasks))
    }
}

impl EngineState {
    /// Reserves capacity for every delivery that this worker could send now. Returns `None` if there is none.
    fn make_offer(&self, batch: &[PlannedNotification], now: MonotonicTime) -> Option<(ClaimOffer, Vec<Reservation>)> {
        let worker = self.accept_offers.worker.as_ref()?;
        if self.permits.has_too_many_pending_settles() || self.unanswered_offers.is_full() {
            return None;
        }
        let (pauses, policy, wall_now) = (self.deps.pauses.snapshot()?, self.policy(), self.deps.clock.now());
        let (mut deliveries, mut reservations) = (Vec::new(), Vec::new());
        for (notification_index, new_notification) in batch.iter().enumerate() {
            for (delivery_index, delivery) in new_notification.deliveries.iter().enumerate() {
                if new_notification.may_claim_at_accept(delivery, wall_now)
                    && !is_paused(&policy, pauses.rules(), delivery, &new_notification.notification, wall_now)
                    && let Some(permit) = self.reserve_capacity(&policy, &delivery.lane, now)
                {
                    deliveries.push((notification_index, delivery_index));
                    reservations.push(Reservation { delivery: delivery.id, permit });
                }
            }
        }
        // Check for a drain only after taking the permits, so that a drain that starts later waits for them.
        if deliveries.is_empty() || self.is_draining() {
            return None;
        }
        let nonce = self.accept_offers.next_nonce.fetch_add(1, Ordering::Relaxed);
        Some((ClaimOffer { worker: worker.clone(), nonce, deliveries }, reservations))
    }

    fn reserve_capacity(&self, policy: &Policy, lane: &Lane, now: MonotonicTime) -> Option<ClaimPermit> {
        let provider = policy.providers.get(&lane.provider)?;
        // Trial calls and the gradual increase after a recovery are left to the claimer.
        if self.health.allowance(&lane.provider, now) != CallAllowance::Unlimited {
            return None;
        }
        let limits = self.claim_limits(&lane.provider, provider.concurrency);
        let Some(plan) = &provider.pace else {
            return self.permits.try_acquire_for_offer(lane, limits.turns, limits.at_accept);
        };
        // The rate limit is shared with the claimer. Reserve rate capacity first, then take a permit from the claimer's
        // pool. Taking the permit fails if a claim request in flight may have counted on the same capacity.
        let rate = self.rate_limiter.try_reserve(lane, plan, now)?;
        Some(self.permits.try_acquire_for_offer(lane, limits.turns, 0)?.with_rate(Some(rate)))
    }

    /// Passes the granted claims to [`start_attempts`], and releases the capacity reserved for declined offers.
    fn enqueue_granted_claims(
        &self,
        claims: Vec<Option<Box<Claim>>>,
        reservations: Vec<Reservation>,
        request_start: RequestStart,
    ) {
        let mut any_granted = false;
        for (claim, Reservation { permit, .. }) in claims.into_iter().zip(reservations) {
            let Some(claim) = claim else { continue };
            let lease_guard = self.leases.insert(claim.delivery.id, claim.token, claim.delivery.lease, request_start);
            self.accept_offers.lock_granted_claims().push(GrantedClaim { claim, lease_guard, permit });
            any_granted = true;
        }
        if any_granted {
            self.accept_offers.claim_granted.notify_one();
        }
    }
}

fn is_paused(policy: &Policy, pauses: &[Pause], delivery: &Delivery, notification: &Notification, now: UnixMs) -> bool {
    !pauses.is_empty()
        && policy.classes.get(&delivery.class).is_none_or(|class| {
            let subject = CallSubject::from_delivery(delivery, notification, class);
            pause::paused_until(pauses, &subject, policy.admission_rules(&delivery.class).pause_exempt, now).is_some()
        })
}

/// Starts the attempts of granted claims. Claims of concurrent accepts share one consent lookup.
pub(super) async fn start_attempts(engine: SharedState, context: WorkerContext) {
    let mut granted_claims = Vec::new();
    loop {
        context.idle(engine.accept_offers.claim_granted.notified()).await;
        // One store reply completes many accepts. Yield, so that they can all add their claims to this batch.
        yield_once().await;
        std::mem::swap(&mut granted_claims, &mut *engine.accept_offers.lock_granted_claims());
        while !granted_claims.is_empty() {
            let count = granted_claims.len().min(MAX_BATCH_ITEMS);
            engine.deps.telemetry.record(&TelemetryEvent::ClaimedAtAccept { count });
            let claims = granted_claims[..count].iter().map(|granted| (&*granted.claim).into());
            let claimed_when = consent::Claimed::AtAccept;
            let consent_lookup = consent::load(&engine, claims, claimed_when);
            for GrantedClaim { claim, lease_guard, permit } in granted_claims.drain(..count) {
                let consent = consent_lookup.clone();
                let task = attempt::Task { claim, claimed_when, consent, lease_guard, permit };
                attempt::spawn(&engine, task, None);
            }
        }
    }
}

/// Lets the tasks that are ready run first. Unlike Tokio's `yield_now`, it works on any executor.
async fn yield_once() {
    let mut has_yielded = false;
    std::future::poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
