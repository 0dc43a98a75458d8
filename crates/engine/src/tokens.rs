//! This node's state about device tokens: rejection spikes, the tokens quarantined because of them, and addresses for
//! which a provider requested a retry delay.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::DeadToken;
use belfry_domain::rejection_spike::RejectionSpikeDetector;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::token_restore::SCAN_INTERVAL;

/// Maximum number of quarantined tokens remembered per provider, so that they can be restored after a rejection spike.
pub(super) const MAX_REMEMBERED_TOKENS: usize = 256;
/// Maximum number of addresses with a retry delay. Beyond it, the one that expires first is evicted.
const MAX_DELAYED_ADDRESSES: usize = 10_000;

#[derive(Default)]
pub(super) struct TokenTracker {
    by_provider: Mutex<BTreeMap<String, ProviderTokens>>,
    /// The earliest time of the next call, by (provider, address hash).
    retry_after: Mutex<BTreeMap<(String, String), MonotonicTime>>,
    restore_pending: Notify,
}

#[derive(Default)]
struct ProviderTokens {
    spike_detector: RejectionSpikeDetector,
    quarantined: VecDeque<(MonotonicTime, Owner, DeadToken)>,
    /// Tokens that could not be restored immediately, because the refusal was not settled yet or the store was
    /// unavailable.
    pending_restores: VecDeque<(Owner, DeadToken)>,
    /// Owners whose stored dead tokens were scanned, and when.
    scanned_owners: VecDeque<(MonotonicTime, Owner)>,
}

impl TokenTracker {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, ProviderTokens>> {
        self.by_provider.lock()
    }

    /// Records whether a token, identified by its hash, was rejected. Returns whether a rejection spike is in progress.
    pub(super) fn record(&self, provider: &str, token_hash: &str, is_rejected: bool, now: MonotonicTime) -> bool {
        crate::with_entry(&mut self.lock(), provider, |state| state.spike_detector.record(token_hash, is_rejected, now))
    }

    /// Removes the remembered quarantined tokens and returns those within the spike detection window.
    pub(super) fn take_quarantined(&self, provider: &str, now: MonotonicTime) -> Vec<(Owner, DeadToken)> {
        let mut providers = self.lock();
        let Some(state) = providers.get_mut(provider) else { return Vec::new() };
        let in_window = |at: MonotonicTime| now.saturating_sub(at) < RejectionSpikeDetector::WINDOW;
        state
            .quarantined
            .drain(..)
            .filter(|(at, ..)| in_window(*at))
            .map(|(_, owner, dead_token)| (owner, dead_token))
            .collect()
    }

    /// Remembers a token that was quarantined for a refusal that may be due to Belfry's configuration.
    pub(super) fn remember_quarantined(&self, provider: &str, owner: Owner, dead_token: DeadToken, now: MonotonicTime) {
        let mut providers = self.lock();
        let quarantined = &mut providers.entry(provider.to_owned()).or_default().quarantined;
        if quarantined.len() == MAX_REMEMBERED_TOKENS {
            quarantined.pop_front();
        }
        quarantined.push_back((now, owner, dead_token));
    }

    /// Returns whether the owner's stored dead tokens are due for a scan, and if so records the scan as done.
    pub(super) fn begin_scan(&self, provider: &str, owner: &Owner, now: MonotonicTime) -> bool {
        let mut providers = self.lock();
        let scanned_owners = &mut providers.entry(provider.to_owned()).or_default().scanned_owners;
        scanned_owners.retain(|(at, _)| now.saturating_sub(*at) < SCAN_INTERVAL);
        let is_due = scanned_owners.iter().all(|(_, scanned_owner)| scanned_owner != owner);
        if is_due {
            scanned_owners.push_back((now, owner.clone()));
        }
        is_due
    }

    /// Forgets a scan that failed, so that it can be retried.
    pub(super) fn forget_scan(&self, provider: &str, owner: &Owner) {
        if let Some(state) = self.lock().get_mut(provider) {
            state.scanned_owners.retain(|(_, scanned_owner)| scanned_owner != owner);
        }
    }

    /// Queues a restore. Returns whether the oldest one was dropped to make room.
    pub(super) fn restore_later(&self, provider: &str, owner: Owner, dead_token: DeadToken) -> bool {
        let mut providers = self.lock();
        let pending_restores = &mut providers.entry(provider.to_owned()).or_default().pending_restores;
        let is_full = pending_restores.len() == MAX_REMEMBERED_TOKENS;
        if is_full {
            pending_restores.pop_front();
        }
        pending_restores.push_back((owner, dead_token));
        self.restore_pending.notify_one();
        is_full
    }

    pub(super) async fn wait_for_pending_restores(&self) {
        self.restore_pending.notified().await;
    }

    /// Removes and returns the pending restores, by provider.
    pub(super) fn take_pending_restores(&self) -> Vec<(String, Vec<(Owner, DeadToken)>)> {
        self.lock()
            .iter_mut()
            .map(|(provider, state)| (provider.clone(), state.pending_restores.drain(..).collect()))
            .collect()
    }

    /// Resets spike detection after the provider recovers. Quarantined tokens stay remembered, in case they later turn
    /// out not to have been at fault.
    pub(super) fn reset_spike_detection(&self, provider: &str) {
        if let Some(state) = self.lock().get_mut(provider) {
            state.spike_detector.clear_rejections();
        }
    }

    /// Resets spike detection for a provider that was reconfigured.
    pub(super) fn reset(&self, provider: &str) {
        if let Some(state) = self.lock().get_mut(provider) {
            state.spike_detector = RejectionSpikeDetector::default();
        }
    }

    /// Records that the provider asked for no calls to this address before `until`.
    pub(super) fn set_retry_after(&self, provider: &str, address_hash: &str, until: MonotonicTime, now: MonotonicTime) {
        let mut delays = self.retry_after.lock();
        if delays.len() >= MAX_DELAYED_ADDRESSES {
            delays.retain(|_, until| *until > now);
        }
        if delays.len() >= MAX_DELAYED_ADDRESSES {
            let earliest_key = delays.iter().min_by_key(|(_, until)| **until).map(|(key, _)| key.clone());
            earliest_key.and_then(|earliest_key| delays.remove(&earliest_key));
        }
        let stored_until = delays.entry((provider.to_owned(), address_hash.to_owned())).or_insert(until);
        *stored_until = until.max(*stored_until);
    }

    /// Returns the remaining retry delay for this address, if any.
    pub(super) fn remaining_delay(&self, provider: &str, address_hash: &str, now: MonotonicTime) -> Option<Duration> {
        let delays = self.retry_after.lock();
        if delays.is_empty() {
            return None;
        }
        let until = delays.get(&(provider.to_owned(), address_hash.to_owned()))?;
        (*until > now).then(|| until.saturating_sub(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(seconds: u64) -> MonotonicTime {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_retry_delay_applies_only_to_its_provider_and_address() {
        let tokens = TokenTracker::default();
        assert_eq!(tokens.remaining_delay("fcm", "a", at(0)), None);
        tokens.set_retry_after("fcm", "a", at(120), at(0));
        tokens.set_retry_after("fcm", "a", at(60), at(0));
        assert_eq!(tokens.remaining_delay("fcm", "a", at(20)), Some(at(100)));
        assert_eq!(tokens.remaining_delay("fcm", "a", at(120)), None);
        assert_eq!(tokens.remaining_delay("fcm", "b", at(20)), None);
        assert_eq!(tokens.remaining_delay("other", "a", at(20)), None);
    }

    #[test]
    fn every_owner_is_scanned_once_per_interval_however_many_there_are() {
        let tokens = TokenTracker::default();
        let owner = |index| Owner { tenant: format!("t{index}"), environment: "live".into() };
        let scans_at = |now| (0..300).filter(|index| tokens.begin_scan("fcm", &owner(*index), now)).count();
        assert_eq!([at(0), at(1), SCAN_INTERVAL].map(scans_at), [300, 0, 300]);
    }

    #[test]
    fn the_number_of_delayed_addresses_is_bounded() {
        let tokens = TokenTracker::default();
        for index in 0..=MAX_DELAYED_ADDRESSES as u64 {
            tokens.set_retry_after("fcm", &index.to_string(), at(1000 + index), at(0));
        }
        assert_eq!(tokens.remaining_delay("fcm", "0", at(0)), None);
        assert_eq!(tokens.remaining_delay("fcm", "1", at(0)), Some(at(1001)));
        assert_eq!(tokens.retry_after.lock().len(), MAX_DELAYED_ADDRESSES);
    }
}
