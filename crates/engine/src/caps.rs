//! Cap enforcement. An attempt takes its reservations right before the call, in a separate round trip, and finalises
//! them alongside the write of the outcome. A reservation that is never finalised only blocks capacity for a while.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::Address;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::caps::{CapLimit, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::provider::CallContext;
use belfry_domain::admission::{AdmissionVerdict, full_cap_verdict};
use belfry_domain::caps::{
    Cap, CapFull, ReservationOutcome, orphaned_reservations, required_reservations, reservation_key,
};
use belfry_domain::delivery::DeferReason;
use belfry_domain::subject::CallSubject;
use belfry_domain::{Delivery, DeliveryEvent, Key, Notification, Outcome, Reason, ReasonCode};

use crate::batcher::{BatchDelay, BatchItemResult, BatchLoop, Batcher};
use crate::permits::SettleGuard;
use crate::settle::{ClaimedDelivery, NoCall, SharedState};
use crate::{EngineDeps, EngineState};

/// Maximum time from taking the reservations to the end of the call, after which the call is aborted. Long, because RFC
/// 5321 gives an SMTP server ten minutes just to acknowledge the message data.
const MAX_RESERVATION_DURATION: Duration = Duration::from_secs(20 * 60);
/// A call that has not started this long after its reservations were taken is skipped, because too little of
/// [`MAX_RESERVATION_DURATION`] would remain.
const MAX_START_DELAY: Duration = Duration::from_secs(5 * 60);

impl BatchItemResult for ReserveResult {
    fn is_unavailable(&self) -> bool {
        matches!(self, Self::Unavailable)
    }
}

impl BatchItemResult for EndReservationResult {
    fn is_unavailable(&self) -> bool {
        matches!(self, Self::Unavailable)
    }
}

/// A queued write that finalises a reservation. A draining node waits for it.
#[derive(Clone)]
struct PendingReservationEnd {
    request: EndReservationRequest,
    _settle_guard: Arc<SettleGuard>,
}

pub(super) struct CapWriter {
    reserve: Batcher<ReserveRequest, ReserveResult>,
    finalize: Batcher<PendingReservationEnd, EndReservationResult>,
}

/// The background loops that a [`CapWriter`] needs.
pub(super) struct CapLoops {
    reserve: Arc<BatchLoop<ReserveRequest, ReserveResult>>,
    finalize: Arc<BatchLoop<PendingReservationEnd, EndReservationResult>>,
}

impl CapWriter {
    pub(super) fn new(deps: &EngineDeps) -> (Self, CapLoops) {
        let store = deps.caps.clone();
        let (reserve, reserve_loop) = Batcher::new(
            deps,
            |_| "take",
            move |batch| {
                let store = store.clone();
                async move { store.reserve_caps(batch).await }
            },
        );
        let store = deps.caps.clone();
        let (finalize, finalize_loop) = Batcher::new(
            deps,
            |_| "end_takes",
            move |batch: Vec<PendingReservationEnd>| {
                let store = store.clone();
                async move { store.end_reservations(batch.into_iter().map(|pending| pending.request).collect()).await }
            },
        );
        (Self { reserve, finalize }, CapLoops { reserve: reserve_loop, finalize: finalize_loop })
    }
}

impl CapLoops {
    pub(super) fn start(self, engine: &SharedState) {
        engine.supervisor.spawn("take batches", self.reserve, BatchLoop::run);
        engine.supervisor.spawn("end batches", self.finalize, BatchLoop::run);
    }
}

/// The cap reservations of one call. Finalised on drop.
pub(super) struct CapReservations<'a> {
    engine: &'a EngineState,
    limits: Vec<CapLimit>,
    reservation_key: Key,
    /// Read before the store request, so that this node's deadline for the call is no later than the store's.
    requested_at: MonotonicTime,
    /// How to finalise the reservations. `None` if the call started but did not finish here; they then remain in place.
    outcome: Option<ReservationOutcome>,
}

impl Drop for CapReservations<'_> {
    fn drop(&mut self) {
        let Some(outcome) = self.outcome else { return };
        let request = EndReservationRequest {
            limits: std::mem::take(&mut self.limits),
            reservation_key: self.reservation_key,
            outcome,
        };
        let settle_guard = Arc::new(self.engine.permits.begin_settle());
        // If the queue is full, the reservations remain until they expire.
        self.engine.cap_writer.finalize.write_detached(PendingReservationEnd { request, _settle_guard: settle_guard });
    }
}

impl<'a> CapReservations<'a> {
    /// Takes a reservation under every cap that applies to the call. Returns `None` if none applies.
    pub(super) async fn take(
        engine: &'a EngineState,
        caps: &[Cap],
        notification: &Notification,
        claimed: &ClaimedDelivery<'_>,
        address: &Address,
    ) -> Result<Option<Self>, NoCall> {
        let delivery = &*claimed.delivery;
        let phone_number = delivery.channel.uses_phone().then_some(address.0.as_str());
        let subject = CallSubject { phone_number, ..CallSubject::from_delivery(delivery, notification, claimed.class) };
        let applicable_caps = required_reservations(caps, &subject);
        if applicable_caps.is_empty() {
            return Ok(None);
        }
        let calls = applicable_caps.iter().map(|required| required.for_call(delivery, notification));
        let limits: Vec<CapLimit> = calls.map(|call| CapLimit::from_reservation(&call)).collect();
        release_abandoned_reservations(engine, delivery, &limits).await;
        let reservations = Self {
            engine,
            limits: limits.clone(),
            reservation_key: reservation_key(delivery, claimed.token.fence),
            requested_at: engine.deps.clock.monotonic(),
            outcome: Some(ReservationOutcome::Released),
        };
        let request = ReserveRequest {
            limits,
            reservation_key: reservations.reservation_key,
            max_duration: MAX_RESERVATION_DURATION,
        };
        // Urgent, because the provider is waiting for this call.
        let (index, cap_full, store_now) = match engine.cap_writer.reserve.try_write(request, BatchDelay::Now).await {
            Some(ReserveResult::Reserved) => return Ok(Some(reservations)),
            Some(ReserveResult::Full { index, full: cap_full, now }) => (index, cap_full, now),
            // The caps may be on another shard than the delivery, which would be claimed again at once.
            Some(ReserveResult::Unavailable) | None => {
                return Err(engine.defer_with_backoff(delivery, Duration::ZERO, DeferReason::Retry).into());
            }
        };
        // Convert to this node's clock. Otherwise a skewed store clock could make the delivery retry in a tight loop.
        let now = engine.deps.clock.now();
        let to_local_time = |time: belfry_domain::UnixMs| now.plus(time.since(store_now));
        let cap_full = CapFull {
            available_at: to_local_time(cap_full.available_at),
            in_flight_until: cap_full.in_flight_until.map(to_local_time),
        };
        let required = applicable_caps.get(index).ok_or(NoCall::NothingToSettle)?;
        let verdict = full_cap_verdict(delivery, required.cap, cap_full, now);
        let suppressed = matches!(verdict, AdmissionVerdict::SuppressForCap { .. });
        engine.deps.telemetry.record(&TelemetryEvent::Capped { cap: required.cap.name.clone(), suppressed });
        Err(NoCall::Settle(DeliveryEvent::Admitted(verdict)))
    }

    pub(super) fn has_time_for_call(&self, now: MonotonicTime) -> bool {
        now < self.requested_at + MAX_START_DELAY
    }

    /// Runs the provider call, aborting it when the reservations expire.
    pub(super) async fn abort_at_expiry(&self, call: impl Future<Output = Outcome>, context: &CallContext) -> Outcome {
        tokio::select! {
            biased;
            outcome = call => outcome,
            () = self.engine.deps.clock.sleep_until(self.requested_at + MAX_RESERVATION_DURATION) => {
                if context.is_committed() {
                    Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) }
                } else {
                    Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::TimedOutBefore) }
                }
            }
        }
    }

    pub(super) const fn mark_call_started(&mut self) {
        self.outcome = None;
    }

    pub(super) fn mark_call_ended(&mut self, event: &DeliveryEvent) {
        self.outcome = Some(if let DeliveryEvent::Called { outcome, .. } = event {
            ReservationOutcome::from_outcome(outcome)
        } else {
            ReservationOutcome::Released
        });
    }
}

/// Releases the reservations of earlier claims that expired before their call. Runs before reserving, because those
/// reservations may be what fills the cap.
async fn release_abandoned_reservations(engine: &EngineState, delivery: &Delivery, limits: &[CapLimit]) {
    for reservation in orphaned_reservations(delivery) {
        // Release 0.3 reserved without a group.
        let ungrouped = limits.iter().filter_map(|limit| limit.group.map(|_| CapLimit { group: None, ..*limit }));
        let request = EndReservationRequest {
            limits: limits.iter().copied().chain(ungrouped).collect(),
            reservation_key: reservation,
            outcome: ReservationOutcome::Released,
        };
        let settle_guard = Arc::new(engine.permits.begin_settle());
        engine
            .cap_writer
            .finalize
            .write(PendingReservationEnd { request, _settle_guard: settle_guard }, BatchDelay::Now)
            .await;
    }
}
