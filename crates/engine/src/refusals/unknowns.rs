//! This node's runs of unknown outcomes of at-most-once messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::ReasonCode;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::refusals::UnknownStreak;
use parking_lot::{Mutex, MutexGuard};

use super::CircuitKey;

/// Addresses can name any number of hosts.
const MAX_STREAKS: usize = 4_096;

pub(super) struct UnknownStreaks {
    streaks: Mutex<BTreeMap<CircuitKey, UnknownStreak>>,
    telemetry: Arc<dyn TelemetrySink>,
}

impl UnknownStreaks {
    pub fn new(telemetry: Arc<dyn TelemetrySink>) -> Self {
        Self { streaks: Mutex::default(), telemetry }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<CircuitKey, UnknownStreak>> {
        self.streaks.lock()
    }

    pub fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    pub fn admit(&self, campaign: &CircuitKey, now: MonotonicTime) -> bool {
        self.lock().get_mut(campaign).is_none_or(|streak| streak.admit(now))
    }

    pub fn record(&self, campaign: CircuitKey, cause: ReasonCode, now: MonotonicTime) {
        let mut streaks = self.lock();
        if streaks.len() >= MAX_STREAKS && !streaks.contains_key(&campaign) {
            let oldest =
                streaks.iter().min_by_key(|(other, streak)| (other.circuit.is_well_known, streak.last_used_at()));
            let oldest = oldest.map(|(other, _)| other.clone());
            self.emit_closed(oldest.and_then(|other| streaks.remove_entry(&other)));
        }
        if streaks.entry(campaign.clone()).or_default().record(now) {
            self.telemetry.record(&TelemetryEvent::CircuitOpened {
                provider: campaign.provider,
                service: Some(campaign.circuit),
                reason: CircuitOpenReason::Failing,
                cause,
            });
        }
    }

    pub fn end(&self, campaign: &CircuitKey) {
        self.emit_closed(self.lock().remove_entry(campaign));
    }

    pub fn end_if(&self, should_end: impl Fn(&CircuitKey, &UnknownStreak) -> bool) {
        self.emit_closed(self.lock().extract_if(.., |key, streak| should_end(key, streak)));
    }

    pub fn allow_trials_now(&self, provider: &str) {
        for (_, streak) in self.lock().iter_mut().filter(|(campaign, _)| campaign.provider == provider) {
            streak.allow_trial_now();
        }
    }

    fn emit_closed(&self, ended: impl IntoIterator<Item = (CircuitKey, UnknownStreak)>) {
        for (CircuitKey { provider, circuit }, _) in ended.into_iter().filter(|(_, streak)| streak.is_open()) {
            self.telemetry.record(&TelemetryEvent::CircuitClosed { provider, service: Some(circuit) });
        }
    }
}
