//! Tracks which circuit breakers are open, based on telemetry events.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::provider::UpstreamService;
use parking_lot::{Mutex, MutexGuard};

/// The open circuits, by provider and upstream service. The map is bounded, because the engine limits how many
/// circuits it tracks and reports each evicted circuit as closed.
pub(super) struct CircuitTracker {
    clock: Arc<dyn Clock>,
    open_circuits: Mutex<BTreeMap<(String, Option<UpstreamService>), OpenCircuit>>,
}

impl CircuitTracker {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, open_circuits: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(String, Option<UpstreamService>), OpenCircuit>> {
        self.open_circuits.lock()
    }

    pub fn list_open(&self) -> Vec<OpenCircuit> {
        self.lock().values().cloned().collect()
    }

    /// Whether the provider's own circuit is open, or the circuit for the operator's account or configured sender at
    /// that provider.
    pub fn is_provider_circuit_open(&self, provider: &str) -> bool {
        self.lock().values().any(|circuit| circuit.provider == provider && circuit.service.is_none())
    }

    /// Counts the provider's open circuits whose service has the same name as `service`.
    pub fn count_open_for_service(&self, provider: &str, service: &UpstreamService) -> usize {
        let is_match = |circuit: &&OpenCircuit| circuit.provider == provider && circuit.service == Some(service.name);
        self.lock().values().filter(is_match).count()
    }

    pub fn observe(&self, event: &TelemetryEvent) {
        match event {
            TelemetryEvent::CircuitOpened { provider, service, reason: open_reason, cause } => {
                let now = self.clock.now();
                let mut open_circuits = self.lock();
                let circuit = open_circuits.entry((provider.clone(), service.clone())).or_insert_with(|| OpenCircuit {
                    provider: provider.clone(),
                    service: service
                        .as_ref()
                        .filter(|upstream| !upstream.belongs_to_operator())
                        .map(|upstream| upstream.name),
                    reason: *open_reason,
                    cause: *cause,
                    since: now,
                });
                // If the circuit was already open, keep `since` and update only the reason.
                (circuit.reason, circuit.cause) = (*open_reason, *cause);
            }
            TelemetryEvent::CircuitClosed { provider, service } => {
                self.lock().remove(&(provider.clone(), service.clone()));
            }
            _ => {}
        }
    }

    /// Drops the circuits of providers that are no longer configured.
    pub fn retain_providers(&self, is_configured: impl Fn(&str) -> bool) {
        self.lock().retain(|(provider, _), _| is_configured(provider));
    }
}
