//! Limits a node's concurrent `fetch` requests. Runs that get no slot are spread out at the rate at which their host
//! answers, so that a large audience does not poll for one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::UnixMs;
use parking_lot::{Mutex, MutexGuard};

use crate::runs::record::ActiveRun;

const MAX_PER_TARGET: u32 = 16;
const MAX_PER_TENANT: u32 = 64;
/// Large triggers leave the rest of their tenant's slots to small ones.
const MAX_BULK_PER_TENANT: u32 = 48;
/// Beyond this, each tenant still gets one slot.
const MAX_PER_NODE: u32 = 512;
const MAX_WAIT: Duration = Duration::from_secs(300);

#[derive(Clone, Default)]
pub struct Slots(Arc<Mutex<BTreeMap<Target, Load>>>);

/// The requests that wait for each other. Most tenants have one host, so that alone would let a campaign hold them all.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    pub tenant: String,
    pub environment: String,
    pub workflow: String,
    pub host: String,
    pub is_bulk: bool,
}

impl Target {
    pub(super) fn new(run: &ActiveRun, host: &str) -> Self {
        let trigger = &run.trigger.state;
        Self {
            tenant: trigger.tenant.clone(),
            environment: trigger.environment.clone(),
            workflow: trigger.workflow.clone(),
            host: host.to_owned(),
            is_bulk: run.record.value.is_bulk,
        }
    }
}

struct Load {
    active: u32,
    /// A moving average of the time for which a slot is held.
    latency: Duration,
    last_started_at: UnixMs,
    /// The time that the last run without a slot was given.
    last_turn: UnixMs,
}

/// Dropping it frees the slot.
pub struct Slot {
    slots: Slots,
    target: Target,
    started_at: UnixMs,
}

impl Slots {
    /// Returns a slot, or the time at which to ask again.
    pub fn acquire(&self, target: Target, now: UnixMs) -> Result<Slot, UnixMs> {
        let mut loads = self.lock();
        loads.retain(|_, load| load.active > 0 || now.since(load.last_turn) < Duration::from_secs(2));
        let on_node: u32 = loads.values().map(|load| load.active).sum();
        let of_tenant: u32 =
            loads.iter().filter(|(other, _)| other.tenant == target.tenant).map(|(_, load)| load.active).sum();
        let tenant_limit = if target.is_bulk { MAX_BULK_PER_TENANT } else { MAX_PER_TENANT };
        let idle = Load { active: 0, latency: Duration::from_millis(50), last_started_at: now, last_turn: now };
        let load = loads.entry(target.clone()).or_insert(idle);
        if load.active < MAX_PER_TARGET && of_tenant < tenant_limit && (on_node < MAX_PER_NODE || of_tenant == 0) {
            load.active += 1;
            load.last_started_at = now;
            return Ok(Slot { slots: self.clone(), target, started_at: now });
        }
        let interval = load.latency.max(now.since(load.last_started_at)) / MAX_PER_TARGET;
        let turn = load.last_turn.max(now).plus(interval.max(Duration::from_millis(1)));
        load.last_turn = turn.min(now.plus(MAX_WAIT));
        Err(load.last_turn)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Target, Load>> {
        self.0.lock()
    }
}

impl Slot {
    pub fn release(self, now: UnixMs) {
        if let Some(load) = self.slots.lock().get_mut(&self.target) {
            load.latency = (load.latency * 7 + now.since(self.started_at)) / 8;
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        if let Some(load) = self.slots.lock().get_mut(&self.target) {
            load.active -= 1;
        }
    }
}
