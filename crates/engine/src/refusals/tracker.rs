//! This node's sender circuits and refusal streaks, by provider.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::{ProviderEvent, TelemetryEvent, TelemetrySink};
use belfry_core::policy::sender_refusals::SenderRefusal;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::delivery::DeferReason;
use belfry_domain::refusals::{RefusalStreak, SenderAdmission, SenderCircuit, StreakCall, StreakVerdict};
use belfry_domain::{Reason, ReasonCode, UnixMs};
use parking_lot::{Mutex, MutexGuard};

use super::resends::ResendGates;
use super::unknowns::UnknownStreaks;

/// Maximum number of refused senders per provider, since requests can name any number of them.
const MAX_SENDERS: usize = 256;
/// Maximum number of streaks (runs of unrecognised refusals) per provider, since addresses can name any number of
/// hosts.
const MAX_STREAKS: usize = 256;

/// Identifies the circuits that apply to a call.
pub(super) struct TrackedCall<'a> {
    pub provider: &'a str,
    pub account: UpstreamService,
    pub sender: UpstreamService,
    pub streak_call: StreakCall,
    /// The message's tenant, if it has high priority.
    pub high_priority_tenant: Option<&'a str>,
}

/// Tracks refusals by provider. Emits telemetry while it holds its lock, so that a circuit's opening and closing are
/// reported in order.
pub(crate) struct RefusalTracker {
    by_provider: Mutex<BTreeMap<String, ProviderRefusals>>,
    pub(super) unknowns: UnknownStreaks,
    pub(super) resends: ResendGates,
    telemetry: Arc<dyn TelemetrySink>,
}

#[derive(Default)]
struct ProviderRefusals {
    senders: BTreeMap<UpstreamService, SenderCircuit>,
    /// Refusal streaks, by provider account.
    streaks: BTreeMap<UpstreamService, RefusalStreak>,
}

impl RefusalTracker {
    pub(crate) fn new(telemetry: Arc<dyn TelemetrySink>) -> Self {
        Self {
            by_provider: Mutex::default(),
            unknowns: UnknownStreaks::new(telemetry.clone()),
            resends: ResendGates::new(telemetry.clone()),
            telemetry,
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, ProviderRefusals>> {
        self.by_provider.lock()
    }

    /// Whether anything is tracked for the provider. Usually false, which lets callers skip computing the call's
    /// sender.
    pub(super) fn has_refusals(&self, provider: &str) -> bool {
        self.lock().get(provider).is_some_and(|state| !state.senders.is_empty() || !state.streaks.is_empty())
    }

    /// Checks that the sender's circuit and the account's refusal streak allow the call now.
    pub(super) fn admit(&self, call: &TrackedCall<'_>, now: MonotonicTime) -> Result<(), DeferReason> {
        let mut providers = self.lock();
        let Some(state) = providers.get_mut(call.provider) else { return Ok(()) };
        let admit = |circuit: &mut SenderCircuit| match call.high_priority_tenant {
            Some(tenant) => circuit.admit_high_priority(tenant, call.streak_call.is_urgent, now),
            None => circuit.admit(now),
        };
        match state.senders.get_mut(&call.sender).map(admit) {
            Some(SenderAdmission::Wait) if state.senders[&call.sender].is_throttle() => return Err(DeferReason::Pace),
            Some(SenderAdmission::Wait) => return Err(DeferReason::Sender),
            Some(SenderAdmission::Trial) => return Ok(()),
            Some(SenderAdmission::Recovered) => self.close_sender_circuit(call.provider, state, &call.sender),
            None => {}
        }
        let is_admitted = state.streaks.get_mut(&call.account).is_none_or(|streak| streak.admit(call.streak_call, now));
        is_admitted.then_some(()).ok_or(DeferReason::Sender)
    }

    pub(super) fn record_acceptance(&self, call: &TrackedCall<'_>, now: MonotonicTime) {
        let mut providers = self.lock();
        let Some(state) = providers.get_mut(call.provider) else { return };
        if state.senders.get_mut(&call.sender).is_some_and(|circuit| circuit.record_acceptance(now)) {
            self.close_sender_circuit(call.provider, state, &call.sender);
        }
        self.end_streak(call.provider, state, &call.account);
    }

    /// Records a response that refuses the call's sender.
    pub(super) fn record_sender_error(&self, call: &TrackedCall<'_>, cause: ReasonCode, now: MonotonicTime) {
        let mut providers = self.lock();
        let state = providers.entry(call.provider.to_owned()).or_default();
        if state.senders.get(&call.sender).is_none_or(SenderCircuit::is_throttle) {
            let circuit = (call.sender.clone(), SenderCircuit::after_response(now));
            self.open_sender_circuit(call.provider, state, circuit, cause);
            self.emit_misconfigured(call.provider, cause);
        }
    }

    /// Records a callback that refuses or throttles a configured sender.
    pub(crate) fn record_report(&self, refusal: &SenderRefusal, now: MonotonicTime) {
        let sender = UpstreamService::configured_sender(refusal.sender.clone());
        let mut providers = self.lock();
        let state = providers.entry(refusal.provider.clone()).or_default();
        let is_throttle = matches!(refusal.cause, ReasonCode::RateLimited | ReasonCode::TryLater);
        match state.senders.get_mut(&sender) {
            Some(circuit) if is_throttle || !circuit.is_throttle() => circuit.record_report(now),
            _ => {
                let open =
                    if is_throttle { SenderCircuit::after_reported_throttle } else { SenderCircuit::after_report };
                let circuit = (sender.clone(), open(now));
                self.open_sender_circuit(&refusal.provider, state, circuit, refusal.cause);
            }
        }
        if let (Some(circuit), Some(tenant)) = (state.senders.get_mut(&sender), &refusal.high_priority_tenant) {
            circuit.block_high_priority(tenant);
        }
    }

    /// Records an unrecognised refusal. Returns whether it counts as an account error.
    pub(super) fn record_unrecognised(&self, call: &TrackedCall<'_>, reason: &Reason, now: MonotonicTime) -> bool {
        let mut providers = self.lock();
        let state = providers.entry(call.provider.to_owned()).or_default();
        if state.streaks.len() >= MAX_STREAKS && !state.streaks.contains_key(&call.account) {
            let streaks = state.streaks.iter();
            let eviction_candidate = streaks
                .min_by_key(|(account, streak)| (account.is_well_known, streak.is_open(), streak.last_used_at()));
            if let Some(eviction_candidate) = eviction_candidate.map(|(account, _)| account.clone()) {
                self.end_streak(call.provider, state, &eviction_candidate);
            }
        }
        let streak = state.streaks.entry(call.account.clone()).or_default();
        let verdict = streak.record_refusal(call.streak_call, reason, now);
        if verdict == StreakVerdict::Opened {
            self.emit_opened(call.provider, call.account.clone(), CircuitOpenReason::RepeatedRefusals, reason.code);
            // Also report a misconfiguration, because the circuit may close before its alert fires, and the messages
            // that have already failed still need a redrive.
            if call.account.belongs_to_operator() {
                self.emit_misconfigured(call.provider, ReasonCode::AccountRefused);
            }
        }
        verdict != StreakVerdict::MessageError
    }

    pub(crate) fn allow_trials_now(&self, provider: &str, now: MonotonicTime) {
        self.unknowns.allow_trials_now(provider);
        self.resends.allow_trials_now(provider);
        if let Some(state) = self.lock().get_mut(provider) {
            state.senders.values_mut().for_each(|circuit| circuit.allow_trial_now(now));
            state.streaks.values_mut().for_each(|streak| streak.allow_trial_now(now));
        }
    }

    pub(crate) fn close_idle(&self, now: MonotonicTime, wall_now: UnixMs) {
        self.resends.remove_if(|_, gate| gate.is_idle(wall_now));
        self.unknowns.end_if(|_, streak| streak.is_idle(now));
        for (provider, state) in self.lock().iter_mut() {
            for (sender, _) in state.senders.extract_if(.., |_, circuit| circuit.is_idle(now)) {
                self.emit_closed(provider, sender);
            }
            for (account, streak) in &mut state.streaks {
                if streak.is_idle(now) && streak.close() {
                    self.emit_closed(provider, account.clone());
                }
            }
        }
    }

    /// Closes every circuit of the provider after a reload, which may have fixed the cause.
    pub(crate) fn close_all(&self, provider: &str) {
        self.unknowns.end_if(|key, _| key.provider == provider);
        self.resends.remove_if(|key, _| key.provider == provider);
        if let Some(state) = self.lock().get_mut(provider) {
            std::mem::take(&mut state.senders).into_keys().for_each(|sender| self.emit_closed(provider, sender));
            for (account, streak) in &mut state.streaks {
                if streak.close() {
                    self.emit_closed(provider, account.clone());
                }
            }
        }
    }

    fn open_sender_circuit(
        &self,
        provider: &str,
        state: &mut ProviderRefusals,
        (sender, circuit): (UpstreamService, SenderCircuit),
        cause: ReasonCode,
    ) {
        if state.senders.len() >= MAX_SENDERS {
            // Evict senders chosen by requests first, so that they cannot displace the operator's configured senders.
            let eviction_candidate =
                state.senders.iter().min_by_key(|(sender, circuit)| (sender.is_well_known, circuit.last_used_at()));
            if let Some(eviction_candidate) = eviction_candidate.map(|(sender, _)| sender.clone()) {
                self.close_sender_circuit(provider, state, &eviction_candidate);
            }
        }
        let reason =
            if circuit.is_throttle() { CircuitOpenReason::Throttled } else { CircuitOpenReason::SenderRefused };
        state.senders.insert(sender.clone(), circuit);
        self.emit_opened(provider, sender, reason, cause);
    }

    fn close_sender_circuit(&self, provider: &str, state: &mut ProviderRefusals, sender: &UpstreamService) {
        state.senders.remove(sender);
        self.emit_closed(provider, sender.clone());
    }

    fn end_streak(&self, provider: &str, state: &mut ProviderRefusals, account: &UpstreamService) {
        if state.streaks.remove(account).is_some_and(|streak| streak.is_open()) {
            self.emit_closed(provider, account.clone());
        }
    }

    fn emit_opened(&self, provider: &str, service: UpstreamService, reason: CircuitOpenReason, cause: ReasonCode) {
        let (provider, service) = (provider.to_owned(), Some(service));
        self.telemetry.record(&TelemetryEvent::CircuitOpened { provider, service, reason, cause });
    }

    fn emit_closed(&self, provider: &str, service: UpstreamService) {
        self.telemetry.record(&TelemetryEvent::CircuitClosed { provider: provider.to_owned(), service: Some(service) });
    }

    fn emit_misconfigured(&self, provider: &str, reason: ReasonCode) {
        let event = ProviderEvent::Misconfigured { reason };
        self.telemetry.record(&TelemetryEvent::Provider { provider: provider.to_owned(), event });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Counts the circuits that are reported as open.
    #[derive(Default)]
    struct OpenCircuitCounter(Mutex<usize>);

    impl TelemetrySink for OpenCircuitCounter {
        fn record(&self, event: &TelemetryEvent) {
            match event {
                TelemetryEvent::CircuitOpened { .. } => *self.0.lock() += 1,
                TelemetryEvent::CircuitClosed { .. } => *self.0.lock() -= 1,
                _ => {}
            }
        }
    }

    #[test]
    fn the_number_of_senders_is_bounded_and_every_removed_circuit_is_reported_closed() {
        let counter = Arc::new(OpenCircuitCounter::default());
        let tracker = RefusalTracker::new(counter.clone());
        for index in 0..300 {
            let (provider, sender) = ("texts".to_owned(), index.to_string());
            let cause = ReasonCode::SenderRefused;
            let refusal = SenderRefusal { provider, sender, cause, at: UnixMs(0), high_priority_tenant: None };
            tracker.record_report(&refusal, Duration::from_secs(index));
        }
        assert_eq!(*counter.0.lock(), MAX_SENDERS);
        tracker.close_idle(Duration::from_secs(600 + 289), UnixMs(0));
        assert_eq!(*counter.0.lock(), 10);
        tracker.close_all("mail");
        assert_eq!(*counter.0.lock(), 10);
        tracker.close_all("texts");
        assert_eq!((*counter.0.lock(), tracker.has_refusals("texts")), (0, false));
    }
}
