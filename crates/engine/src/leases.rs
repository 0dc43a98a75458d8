//! The claims that this worker holds, and when their leases end by its own clock. A lease is counted from before the
//! store request, so that it expires on the worker before it expires in the store.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::ClaimToken;
use belfry_core::ports::provider::LeaseGate;
use belfry_domain::DeliveryId;
use parking_lot::Mutex;

use crate::EngineDeps;

/// What a worker notes before it requests claims from the store.
#[derive(Clone, Copy, Default)]
pub(super) struct RequestStart {
    pub at: MonotonicTime,
    pub server_generation: u64,
}

impl RequestStart {
    pub(super) fn now(deps: &EngineDeps) -> Self {
        Self { at: deps.clock.monotonic(), server_generation: deps.loss_gate.server_generation() }
    }
}

/// The lease of one held claim.
pub(super) struct HeldLease {
    pub id: DeliveryId,
    pub token: ClaimToken,
    /// When the claim was requested from the store.
    pub requested_at: MonotonicTime,
    /// The generation of the store's servers at that time.
    pub server_generation: u64,
    duration: Duration,
    /// End of the lease, in milliseconds on the monotonic clock.
    valid_until_ms: AtomicU64,
    is_lost: AtomicBool,
    clock: Arc<dyn Clock>,
}

impl LeaseGate for HeldLease {
    fn allows_call(&self) -> bool {
        !self.is_lost.load(Ordering::SeqCst)
            && to_millis(self.clock.monotonic()) < self.valid_until_ms.load(Ordering::SeqCst)
    }
}

impl HeldLease {
    /// Whether a third of the lease has passed. Renewing that early lets two renewals fail before the lease expires.
    fn needs_renewal(&self, now: MonotonicTime) -> bool {
        let valid_until = Duration::from_millis(self.valid_until_ms.load(Ordering::SeqCst));
        !self.is_lost.load(Ordering::SeqCst) && now + self.duration * 2 / 3 >= valid_until
    }

    pub(super) fn mark_renewed(&self, requested_at: MonotonicTime) {
        self.valid_until_ms.fetch_max(to_millis(requested_at + self.duration), Ordering::SeqCst);
    }

    pub(super) fn mark_lost(&self) {
        self.is_lost.store(true, Ordering::SeqCst);
    }
}

fn to_millis(time: MonotonicTime) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Removes a claim from the lease table on drop, however its attempt ends. An attempt that panics must not leave a
/// claim that is renewed forever.
pub(super) struct LeaseGuard {
    pub lease: Arc<HeldLease>,
    table: Arc<Mutex<BTreeMap<DeliveryId, Arc<HeldLease>>>>,
}

impl Drop for LeaseGuard {
    fn drop(&mut self) {
        let mut table = self.table.lock();
        if table.get(&self.lease.id).is_some_and(|held_lease| held_lease.token == self.lease.token) {
            table.remove(&self.lease.id);
        }
    }
}

pub(super) struct LeaseTable {
    clock: Arc<dyn Clock>,
    leases: Arc<Mutex<BTreeMap<DeliveryId, Arc<HeldLease>>>>,
}

impl LeaseTable {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, leases: Arc::default() }
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, BTreeMap<DeliveryId, Arc<HeldLease>>> {
        self.leases.lock()
    }

    pub(super) fn insert(
        &self,
        id: DeliveryId,
        token: ClaimToken,
        lease_duration: Duration,
        request_start: RequestStart,
    ) -> LeaseGuard {
        let held_lease = Arc::new(HeldLease {
            id,
            token,
            requested_at: request_start.at,
            server_generation: request_start.server_generation,
            duration: lease_duration,
            valid_until_ms: AtomicU64::new(to_millis(request_start.at + lease_duration)),
            is_lost: AtomicBool::new(false),
            clock: self.clock.clone(),
        });
        // This worker's earlier lease may have expired before it claimed the delivery again. The older claim is lost.
        if let Some(previous_lease) = self.lock().insert(id, held_lease.clone()) {
            previous_lease.mark_lost();
        }
        LeaseGuard { lease: held_lease, table: self.leases.clone() }
    }

    pub(super) fn due_for_renewal(&self) -> Vec<Arc<HeldLease>> {
        let now = self.clock.monotonic();
        self.lock().values().filter(|held_lease| held_lease.needs_renewal(now)).cloned().collect()
    }
}
