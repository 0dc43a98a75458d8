//! The final checks before a provider call. Minutes may have passed since admission, spent waiting for a call slot, the
//! store or a template, and then inside the provider for a connection.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::pause_cache::{PauseCache, PauseSnapshot};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::provider::{CallContext, LeaseGate};
use belfry_domain::delivery::DeferReason;
use belfry_domain::quiet_hours::QuietHours;
use belfry_domain::{Delivery, DeliveryEvent, UnixMs};
use futures::future::join;
use parking_lot::Mutex;

use super::{Attempt, Prepared};
use crate::batcher::BatchDelay;
use crate::consent::{self, Claimed};
use crate::devices::DeviceLookup;
use crate::endpoints::EndpointLookup;
use crate::leases::HeldLease;
use crate::permits::ClaimPermit;
use crate::stop_checks::StopCheck;
use crate::{admission, destinations, sender_stop};

/// An attempt that has not begun to send reads its delivery and consent again when they are this old.
pub(super) const RECHECK_AFTER: Duration = Duration::from_secs(1);
/// If that read is slow, the attempt may not begin to send once they are this old.
const MAX_DATA_AGE: Duration = Duration::from_secs(2);

/// Checked by the provider right before it sends the first byte that could have an effect.
pub(super) struct SendGate {
    /// Until when the last admission decision holds.
    admitted_until: Mutex<MonotonicTime>,
    lease: Arc<HeldLease>,
    clock: Arc<dyn Clock>,
    expires_at: UnixMs,
    /// The class's quiet hours and the recipient's time zone.
    quiet_hours: Option<(QuietHours, Option<String>)>,
    pauses: Arc<PauseCache>,
    /// The pause list that was checked and found not to apply to this delivery.
    checked_pauses: Arc<PauseSnapshot>,
}

impl LeaseGate for SendGate {
    fn allows_call(&self) -> bool {
        let now = self.clock.now();
        let outside_quiet_hours = self
            .quiet_hours
            .as_ref()
            .is_none_or(|(quiet_hours, zone)| quiet_hours.next_allowed_at(now, zone.as_deref()) <= now);
        // A newer pause list has not been checked against this delivery. The next claim checks it.
        let pauses_unchanged =
            self.pauses.snapshot().is_some_and(|current_pauses| Arc::ptr_eq(&current_pauses, &self.checked_pauses));
        let is_admitted = self.clock.monotonic() < *self.admitted_until.lock();
        self.lease.allows_call() && is_admitted && now < self.expires_at && outside_quiet_hours && pauses_unchanged
    }
}

impl Prepared<'_> {
    /// Takes the call slot if the attempt has none yet, and decides whether the call may start now. Returns when the
    /// data for that decision was read.
    ///
    /// # Errors
    /// The event to settle instead. Usually the claim is just released; the next claim finds and records the reason.
    pub async fn pre_send_check(
        &mut self,
        delivery: &Delivery,
        permit: &mut ClaimPermit,
    ) -> Result<MonotonicTime, DeliveryEvent> {
        let &Attempt { engine, claim, provider, lease, .. } = self.attempt;
        self.admitted.permit.wait_for_call_slot(self.attempt).await;
        if destinations::is_outdated(engine, claim, delivery, self.admitted.admitted_at).await {
            return Err(DeliveryEvent::Released);
        }
        EndpointLookup { engine, claim, provider, delivery }.refresh(&mut self.outgoing, &mut self.endpoint).await?;
        engine.check_retry_after(delivery)?;
        let read_at = if engine.deps.clock.monotonic() < lease.requested_at + RECHECK_AFTER {
            self.attempt.is_admitted(delivery, &self.admitted.consents).then_some(lease.requested_at)
        } else {
            Box::pin(self.recheck(delivery)).await
        };
        // Pauses are checked again regardless of what was read with the claim.
        engine.check_pause(&self.attempt.subject(delivery))?;
        let now = engine.deps.clock.monotonic();
        let has_time = self.reservations.as_ref().is_none_or(|reservations| reservations.has_time_for_call(now));
        let read_at = read_at.filter(|_| has_time && lease.allows_call()).ok_or(DeliveryEvent::Released)?;
        permit.start_call(now).map_err(|retry_at| engine.defer_for(retry_at.saturating_sub(now), DeferReason::Pace))?;
        Ok(read_at)
    }

    /// Reads what the admission decision needs again. Returns when the read began, if the call may still be made.
    async fn recheck(&self, delivery: &Delivery) -> Option<MonotonicTime> {
        let &Attempt { engine, claim, class, provider, route, .. } = self.attempt;
        let read_at = engine.deps.clock.monotonic();
        let candidate = self.attempt.candidate(delivery);
        let consents = consent::load(engine, std::iter::once(candidate), Claimed::AfterWaiting);
        let (stop_check, consents) = join(engine.stop_checker.write(delivery.id, BatchDelay::Now), consents).await;
        if stop_check != Some(StopCheck::NotStopped)
            || admission::decide(engine, candidate, class, &consents).await != Ok(None)
        {
            return None;
        }
        let consent = consents.get(delivery.id).ok()?;
        sender_stop::check(engine, provider, route, self.attempt.subject(delivery), &self.outgoing, consent).ok()?;
        EndpointLookup { engine, claim, provider, delivery }.read().await.ok()?;
        if destinations::is_outdated(engine, claim, delivery, self.admitted.admitted_at).await {
            return None;
        }
        // A delivery that may have been sent keeps its old token. This attempt set the mark itself and has sent
        // nothing, so look the device up without it.
        let unmarked = Delivery { marked_attempted: false, ..delivery.clone() };
        let device = DeviceLookup { engine, claim, delivery: &unmarked }.resolve().await.ok()?;
        device.is_none_or(|device| *device.address() == self.outgoing.address).then_some(read_at)
    }

    /// Keeps the gate's decision current while the provider waits for a connection.
    pub async fn recheck_until_committed(
        &self,
        delivery: &Delivery,
        gate: &SendGate,
        context: &CallContext,
        mut read_at: MonotonicTime,
    ) -> Infallible {
        let admit_until = |time| *gate.admitted_until.lock() = time;
        loop {
            gate.clock.sleep_until(read_at + RECHECK_AFTER).await;
            if context.is_committed() {
                // A provider may need several requests for one call.
                admit_until(MonotonicTime::MAX);
                break;
            }
            let Some(new_read_at) = Box::pin(self.recheck(delivery)).await else {
                admit_until(MonotonicTime::ZERO);
                break;
            };
            read_at = new_read_at;
            admit_until(read_at + MAX_DATA_AGE);
        }
        std::future::pending().await
    }

    /// Creates the [`SendGate`] for the delivery's call.
    pub fn send_gate(&self, delivery: &Delivery, read_at: MonotonicTime) -> Arc<SendGate> {
        let &Attempt { engine, claim, lease, .. } = self.attempt;
        let policy = engine.policy();
        let time_zone = || self.admitted.consents.time_zone(engine, delivery.id, claim.inputs.as_deref());
        let quiet_hours = policy.admission_rules(&delivery.class).quiet_hours.clone();
        // Take the snapshot before checking it, so that a list loaded in between counts as a change.
        let checked_pauses = engine.current_pauses();
        let is_paused = engine.check_pause(&self.attempt.subject(delivery)).is_err();
        Arc::new(SendGate {
            admitted_until: Mutex::new(read_at + MAX_DATA_AGE),
            lease: lease.clone(),
            clock: engine.deps.clock.clone(),
            expires_at: delivery.expires_at,
            quiet_hours: quiet_hours.map(|hours| (hours, time_zone())),
            pauses: engine.deps.pauses.clone(),
            checked_pauses: if is_paused { Arc::default() } else { checked_pauses },
        })
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::DeliveryId;
    use belfry_domain::key::{KeyKind, derive_key};
    use belfry_domain::pause::{Pause, PauseTarget};
    use futures::FutureExt as _;

    use super::*;
    use crate::leases::{LeaseTable, RequestStart};
    use belfry_core::ports::StoreError;
    use belfry_core::ports::deliveries::ClaimToken;
    use belfry_core::ports::due::{DueIndex, DueQuery};
    use belfry_core::ports::pauses::{PauseId, PauseRecord, PauseStore, PutPauseResult, WaitingPage};

    const HOUR_MS: i64 = 3_600_000;

    struct FixedClock(i64);

    #[async_trait::async_trait]
    impl Clock for FixedClock {
        fn now(&self) -> UnixMs {
            UnixMs(self.0)
        }

        fn monotonic(&self) -> MonotonicTime {
            Duration::ZERO
        }

        async fn sleep_until(&self, _until: MonotonicTime) {}
    }

    /// A read-only pause store.
    #[derive(Default)]
    struct FakePauseStore(Mutex<Vec<PauseRecord>>);

    #[async_trait::async_trait]
    impl DueIndex for FakePauseStore {
        async fn list_earliest_due(
            &self,
            _query: DueQuery,
        ) -> Result<Vec<(belfry_domain::Delivery, belfry_domain::Notification)>, StoreError> {
            Ok(Vec::new())
        }

        async fn list_expired(
            &self,
            _lane: &belfry_domain::Lane,
            _now: UnixMs,
            _after: Option<&str>,
        ) -> Result<belfry_core::ports::pauses::WaitingPage, StoreError> {
            Ok(belfry_core::ports::pauses::WaitingPage::default())
        }
    }

    #[async_trait::async_trait]
    impl PauseStore for FakePauseStore {
        async fn save_pause(&self, _new: &PauseRecord) -> Result<PutPauseResult, StoreError> {
            Err(StoreError::Unavailable("the fake store is read-only".into()))
        }

        async fn remove_pause(&self, _id: PauseId) -> Result<Option<PauseRecord>, StoreError> {
            Ok(None)
        }

        async fn list_pauses(&self) -> Result<Vec<PauseRecord>, StoreError> {
            Ok(self.0.lock().clone())
        }

        async fn remove_expired_pauses(&self, _now: UnixMs) -> Result<Vec<PauseRecord>, StoreError> {
            Ok(Vec::new())
        }

        async fn list_waiting(
            &self,
            _after: Option<&str>,
            _limit: u16,
            _with_notifications: bool,
        ) -> Result<WaitingPage, StoreError> {
            Ok(WaitingPage { deliveries: Vec::new(), next_cursor: None })
        }
    }

    fn pause_cache(store: &Arc<FakePauseStore>) -> Arc<PauseCache> {
        let cache = PauseCache::new(store.clone());
        cache.refresh().now_or_never().unwrap().unwrap();
        Arc::new(cache)
    }

    fn new_gate(
        now: i64,
        expires_at: i64,
        quiet_hours: Option<(QuietHours, Option<String>)>,
        pauses: Arc<PauseCache>,
    ) -> SendGate {
        let clock: Arc<dyn Clock> = Arc::new(FixedClock(now));
        let id = DeliveryId(derive_key(KeyKind::Http, &[b"x"]));
        let leases = LeaseTable::new(clock.clone());
        let guard =
            leases.insert(id, ClaimToken { fence: 1, nonce: 1 }, Duration::from_secs(30), RequestStart::default());
        let (lease, checked_pauses) = (guard.lease.clone(), pauses.snapshot().unwrap());
        let admitted_until = Mutex::new(MAX_DATA_AGE);
        SendGate { admitted_until, lease, clock, expires_at: UnixMs(expires_at), quiet_hours, pauses, checked_pauses }
    }

    /// The gate rechecks expiry and quiet hours because an email may wait a long time for a connection after admission.
    #[test]
    fn the_gate_closes_after_expiry_and_in_quiet_hours() {
        let quiet_hours = || Some((QuietHours::new("02:00", "03:00", "UTC").unwrap(), None));
        let allows_call = |now, expires_at, quiet_hours| {
            new_gate(now, expires_at, quiet_hours, pause_cache(&Arc::default())).allows_call()
        };
        assert!(allows_call(HOUR_MS, 2 * HOUR_MS, None) && allows_call(HOUR_MS, 2 * HOUR_MS, quiet_hours()));
        assert!(!allows_call(2 * HOUR_MS, 2 * HOUR_MS, None));
        assert!(
            !allows_call(2 * HOUR_MS, 9 * HOUR_MS, quiet_hours())
                && allows_call(3 * HOUR_MS, 9 * HOUR_MS, quiet_hours())
        );
    }

    #[test]
    fn the_gate_closes_when_the_pause_list_changes() {
        let store = Arc::new(FakePauseStore::default());
        let cache = pause_cache(&store);
        let gate = new_gate(HOUR_MS, 2 * HOUR_MS, None, cache.clone());
        cache.refresh().now_or_never().unwrap().unwrap();
        assert!(gate.allows_call(), "reloading an unchanged list keeps the gate open");
        let pause = Pause { target: PauseTarget::All, tenant: None, since: UnixMs(1), until: None, forced: false };
        store.0.lock().push(PauseRecord { pause, set_by: "key_1".into(), reason: None });
        assert!(gate.allows_call(), "the new pause has not been loaded yet");
        cache.refresh().now_or_never().unwrap().unwrap();
        assert!(!gate.allows_call());
    }
}
