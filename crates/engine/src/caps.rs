//! Cap enforcement. An attempt takes its reservations right before the call, in a separate round trip, and finalises
//! them alongside the write of the outcome. A reservation that is never finalised only blocks capacity for a while.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::message::{Address, OutgoingMessage};
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::caps::{CapLimit, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::provider::CallContext;
use belfry_domain::admission::{AdmissionVerdict, full_cap_verdict};
use belfry_domain::caps::{CapFull, ReservationOutcome, orphaned_reservations, required_reservations, reservation_key};
use belfry_domain::subject::CallSubject;
use belfry_domain::{Delivery, DeliveryEvent, Key, Outcome, Reason, ReasonCode};

use crate::attempt::Attempt;
use crate::batcher::{BatchItemResult, BatchLoop, Batcher};
use crate::permits::SettleGuard;
use crate::settle::SharedState;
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
        let on_error = |operation| {
            let telemetry = deps.telemetry.clone();
            move |error| telemetry.record(&TelemetryEvent::StoreUnavailable { operation, error })
        };
        let store = deps.caps.clone();
        let write_reservations = move |batch| {
            let store = store.clone();
            async move { store.reserve_caps(batch).await }
        };
        let store = deps.caps.clone();
        let finalize_reservations = move |batch: Vec<PendingReservationEnd>| {
            let store = store.clone();
            async move { store.end_reservations(batch.into_iter().map(|pending| pending.request).collect()).await }
        };
        let (reserve, reserve_loop) = Batcher::new(deps.clock.clone(), write_reservations, on_error("take"));
        let (finalize, finalize_loop) = Batcher::new(deps.clock.clone(), finalize_reservations, on_error("end_takes"));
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

impl CapReservations<'_> {
    /// Whether the reservations, if any, leave enough time for a call.
    pub(super) fn has_time_for_call(reservations: &Option<Self>, now: MonotonicTime) -> bool {
        reservations.as_ref().is_none_or(|reservations| now < reservations.requested_at + MAX_START_DELAY)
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

impl<'a> Attempt<'a> {
    /// Takes a reservation under every cap that applies to the call. Returns `None` if none applies.
    ///
    /// # Errors
    /// The event to settle the claim with instead of calling the provider, or `None` if the node is shutting down.
    pub(super) async fn reserve_caps(
        &self,
        delivery: &Delivery,
        address: &Address,
    ) -> Result<Option<CapReservations<'a>>, Option<DeliveryEvent>> {
        let Some(caps) = self.caps else { return Ok(None) };
        let phone_number = delivery.channel.uses_phone().then_some(address.0.as_str());
        let subject =
            CallSubject { phone_number, ..CallSubject::from_delivery(delivery, &self.claim.notification, self.class) };
        let applicable_caps = required_reservations(caps, &subject);
        if applicable_caps.is_empty() {
            return Ok(None);
        }
        let engine = self.engine;
        let calls = applicable_caps.iter().map(|required| required.for_call(delivery, &self.claim.notification));
        let limits: Vec<CapLimit> = calls.map(|call| CapLimit::from_reservation(&call)).collect();
        self.release_abandoned_reservations(delivery, &limits).await;
        let reservations = CapReservations {
            engine,
            limits: limits.clone(),
            reservation_key: reservation_key(delivery, self.claim.token.fence),
            requested_at: engine.deps.clock.monotonic(),
            outcome: Some(ReservationOutcome::Released),
        };
        let request = ReserveRequest {
            limits,
            reservation_key: reservations.reservation_key,
            max_duration: MAX_RESERVATION_DURATION,
        };
        // Urgent, because the provider is waiting for this call.
        let (index, cap_full, store_now) = match engine.cap_writer.reserve.write(request, true).await.ok_or(None)? {
            ReserveResult::Reserved => return Ok(Some(reservations)),
            ReserveResult::Full { index, full: cap_full, now } => (index, cap_full, now),
            // The batcher retries until the store answers, so this does not occur.
            ReserveResult::Unavailable => return Err(None),
        };
        // Convert to this node's clock. Otherwise a skewed store clock could make the delivery retry in a tight loop.
        let now = engine.deps.clock.now();
        let to_local_time = |time: belfry_domain::UnixMs| now.plus(time.since(store_now));
        let cap_full = CapFull {
            available_at: to_local_time(cap_full.available_at),
            in_flight_until: cap_full.in_flight_until.map(to_local_time),
        };
        let Some(required) = applicable_caps.get(index) else { return Err(None) };
        let verdict = full_cap_verdict(delivery, required.cap, cap_full, now);
        let is_suppressed = matches!(verdict, AdmissionVerdict::SuppressForCap { .. });
        engine
            .deps
            .telemetry
            .record(&TelemetryEvent::Capped { cap: required.cap.name.clone(), suppressed: is_suppressed });
        Err(Some(DeliveryEvent::Admitted(verdict)))
    }

    /// Releases the reservations of earlier claims that expired before their call. Runs before reserving, because those
    /// reservations may be what fills the cap.
    async fn release_abandoned_reservations(&self, delivery: &Delivery, limits: &[CapLimit]) {
        for reservation in orphaned_reservations(delivery) {
            // Version 0.3.0 reserves without a group.
            let ungrouped = limits.iter().filter_map(|limit| limit.group.map(|_| CapLimit { group: None, ..*limit }));
            let request = EndReservationRequest {
                limits: limits.iter().copied().chain(ungrouped).collect(),
                reservation_key: reservation,
                outcome: ReservationOutcome::Released,
            };
            let settle_guard = Arc::new(self.engine.permits.begin_settle());
            self.engine
                .cap_writer
                .finalize
                .write(PendingReservationEnd { request, _settle_guard: settle_guard }, true)
                .await;
        }
    }

    /// Makes the provider call, aborting it when its reservations expire.
    pub(super) async fn send_with_deadline(
        &self,
        outgoing: &OutgoingMessage,
        call: &CallContext,
        reservations: Option<&CapReservations<'_>>,
    ) -> Outcome {
        let send_future = self.provider.adapter.send(outgoing, call);
        let Some(reservations) = reservations else { return send_future.await };
        tokio::select! {
            biased;
            outcome = send_future => outcome,
            () = self.engine.deps.clock.sleep_until(reservations.requested_at + MAX_RESERVATION_DURATION) => {
                if call.is_committed() {
                    Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) }
                } else {
                    Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::TimedOutBefore) }
                }
            }
        }
    }
}
