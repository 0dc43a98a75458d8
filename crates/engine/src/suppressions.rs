//! Adds suppressions for hard bounces. If a server reports most mailboxes as nonexistent (a bounce spike), no
//! suppressions are added and the recently added ones are removed, because a bounce suppression also blocks login
//! codes.

use std::collections::{BTreeMap, VecDeque};

use belfry_core::observe::{BounceIgnoredReason, ProviderEvent, TelemetryEvent};
use belfry_core::policy::OUTBOX_PROVIDER;
use belfry_core::policy::bounces::{DELETED_WEBHOOK, DIRECTORY_BLOCK_STATUS, UNRESOLVED_ADDRESS_SUPPRESSION};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{OnConflict, PutSuppressionResult, SuppressionEntry};
use belfry_domain::rejection_spike::RejectionSpikeDetector;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Outcome, Reason};
use parking_lot::{Mutex, MutexGuard};

use crate::EngineState;

/// Maximum number of recent bounces remembered per provider, so that their suppressions can be removed after a spike.
const MAX_RECENT_BOUNCES: usize = 256;

/// Bounces observed by this node, by provider.
#[derive(Default)]
pub(super) struct BounceTracker(Mutex<BTreeMap<String, ProviderBounces>>);

#[derive(Default)]
struct ProviderBounces {
    spike_detector: RejectionSpikeDetector,
    /// Whether a spike was in progress at the last bounce.
    in_spike: bool,
    recent_bounces: VecDeque<(MonotonicTime, Owner, SuppressionEntry)>,
}

impl BounceTracker {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, ProviderBounces>> {
        self.0.lock()
    }

    /// Records whether an address bounced. Returns whether a bounce spike is in progress.
    fn record(&self, provider: &str, address_hash: &str, is_bounce: bool, now: MonotonicTime) -> bool {
        let mut providers = self.lock();
        let state = providers.entry(provider.to_owned()).or_default();
        let in_spike = state.spike_detector.record(address_hash, is_bounce, now);
        state.in_spike = in_spike;
        in_spike
    }

    fn is_in_spike(&self, provider: &str) -> bool {
        self.lock().get(provider).is_some_and(|state| state.in_spike)
    }

    fn remember_suppression(&self, provider: &str, owner: Owner, entry: SuppressionEntry, now: MonotonicTime) {
        let mut providers = self.lock();
        let recent_bounces = &mut providers.entry(provider.to_owned()).or_default().recent_bounces;
        if recent_bounces.len() == MAX_RECENT_BOUNCES {
            recent_bounces.pop_front();
        }
        recent_bounces.push_back((now, owner, entry));
    }

    /// Removes the remembered bounces and returns those within the spike detection window.
    fn take_recent(&self, provider: &str, now: MonotonicTime) -> Vec<(Owner, SuppressionEntry)> {
        let mut providers = self.lock();
        let Some(state) = providers.get_mut(provider) else { return Vec::new() };
        let in_window = |at: MonotonicTime| now.saturating_sub(at) < RejectionSpikeDetector::WINDOW;
        state
            .recent_bounces
            .drain(..)
            .filter(|(at, ..)| in_window(*at))
            .map(|(_, owner, entry)| (owner, entry))
            .collect()
    }

    /// Resets spike detection for a provider that was reconfigured.
    pub(super) fn reset(&self, provider: &str) {
        if let Some(state) = self.lock().get_mut(provider) {
            state.spike_detector = RejectionSpikeDetector::default();
            state.in_spike = false;
        }
    }
}

/// The suppression that a bounced call would add.
pub(super) struct PendingBounce {
    provider: String,
    entry: SuppressionEntry,
    /// Whether most mailboxes are being reported as nonexistent.
    in_spike: bool,
}

/// Records whether the mailbox or chat webhook exists and, if not, returns the suppression for its address. Outcomes simulated by the
/// outbox are ignored.
pub(super) fn detect_bounce(engine: &EngineState, delivery: &Delivery, event: &DeliveryEvent) -> Option<PendingBounce> {
    let DeliveryEvent::Called { outcome, .. } = event else { return None };
    let provider = &delivery.lane.provider;
    if !matches!(delivery.channel, ChannelKind::Email | ChannelKind::Chat) || provider == OUTBOX_PROVIDER {
        return None;
    }
    let record_result =
        |is_bounce| engine.bounces.record(provider, &delivery.address_hash, is_bounce, engine.deps.clock.monotonic());
    let is_deleted = |reason: &Reason| reason.detail.as_ref().is_some_and(|detail| detail.ends_with(DELETED_WEBHOOK));
    let reason = match outcome {
        Outcome::RecipientGone { reason, .. } if delivery.channel == ChannelKind::Email || is_deleted(reason) => reason,
        Outcome::Accepted { .. } => {
            record_result(false);
            return None;
        }
        _ => return None,
    };
    let now = engine.deps.clock.now();
    let codes = smtp_codes(reason);
    let is_directory_block = codes.as_ref().is_some_and(|codes| codes.ends_with(DIRECTORY_BLOCK_STATUS));
    let entry = SuppressionEntry {
        until: is_directory_block.then(|| now.plus(UNRESOLVED_ADDRESS_SUPPRESSION)),
        note: if is_deleted(reason) { reason.detail.clone() } else { codes },
        ..SuppressionEntry::from_delivery(delivery, SuppressionKind::HardBounce, now)
    };
    Some(PendingBounce { provider: provider.clone(), entry, in_spike: record_result(true) })
}

/// Extracts only the SMTP status codes, because the server's text may contain an address.
fn smtp_codes(reason: &Reason) -> Option<String> {
    let is_code = |word: &&str| word.starts_with('5') && word.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let codes: Vec<&str> = reason.detail.as_deref()?.split(' ').take(2).take_while(is_code).collect();
    (!codes.is_empty()).then(|| codes.join(" "))
}

impl EngineState {
    /// Stores the suppression for a bounce. Returns the bounce if the store is unavailable.
    pub(super) async fn suppress_bounce(&self, owner: &Owner, bounce: PendingBounce) -> Option<PendingBounce> {
        let PendingBounce { provider, entry, in_spike } = bounce;
        let emit_event = |event| self.emit_provider_event(&provider, event);
        if in_spike {
            emit_event(ProviderEvent::BounceIgnored { reason: BounceIgnoredReason::RejectionSpike });
            self.remove_recent_suppressions(&provider).await;
            return None;
        }
        match self.deps.suppressions.write_suppression(owner, &entry, OnConflict::KeepLonger).await {
            Ok(PutSuppressionResult::Stored(_)) => {
                self.bounces.remember_suppression(&provider, owner.clone(), entry, self.deps.clock.monotonic());
                if self.bounces.is_in_spike(&provider) {
                    // A spike was detected during the write.
                    self.remove_recent_suppressions(&provider).await;
                }
            }
            Ok(PutSuppressionResult::TooMany) => {
                emit_event(ProviderEvent::BounceIgnored { reason: BounceIgnoredReason::TooManySuppressions })
            }
            Err(error) => {
                self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "suppress", error });
                return Some(PendingBounce { provider, entry, in_spike });
            }
        }
        None
    }

    /// Removes the suppressions of addresses that bounced before the spike was detected. Entries that have been
    /// replaced since are left alone.
    async fn remove_recent_suppressions(&self, provider: &str) {
        let recent_bounces = self.bounces.take_recent(provider, self.deps.clock.monotonic());
        if recent_bounces.len() == MAX_RECENT_BOUNCES {
            let effect = "after a wave of bounces, only the most recent suppressions are removed; review the others";
            self.deps.telemetry.record(&TelemetryEvent::LimitReached { effect });
        }
        let addressees = recent_bounces.iter().map(|(owner, entry)| entry.addressee(owner)).collect();
        let lookup_results = if recent_bounces.is_empty() {
            Vec::new()
        } else {
            self.deps.suppressions.find_suppressions(addressees).await
        };
        let mut removed_count = 0;
        for ((owner, entry), lookup_result) in recent_bounces.into_iter().zip(lookup_results) {
            let id = entry.id(&owner);
            let removal_result = match lookup_result {
                Ok(entries)
                    if entries.iter().any(|stored| stored.id(&owner) == id && stored.origin == entry.origin) =>
                {
                    self.deps.suppressions.remove_suppression(&owner, id).await.map(|()| 1)
                }
                Ok(_) => Ok(0),
                Err(error) => Err(error),
            };
            match removal_result {
                Ok(count) => removed_count += count,
                Err(error) => {
                    self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "lift", error });
                    // The next bounce in the spike retries the removal.
                    self.bounces.remember_suppression(provider, owner, entry, self.deps.clock.monotonic());
                }
            }
        }
        if removed_count > 0 {
            self.emit_provider_event(provider, ProviderEvent::BouncesLifted { suppression_count: removed_count });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use belfry_domain::ReasonCode;

    use super::*;

    #[test]
    fn only_status_codes_are_kept_from_a_server_reply() {
        let codes_of = |reply: &str| smtp_codes(&Reason::with_detail(ReasonCode::NoSuchRecipient, reply));
        for (reply, expected) in [
            ("550 5.1.1 <…@example.com> unknown", Some("550 5.1.1")),
            ("551 5.1.6 0700123456 moved", Some("551 5.1.6")),
            ("550 5.1.1", Some("550 5.1.1")),
            ("no such user", None),
        ] {
            assert_eq!(codes_of(reply).as_deref(), expected, "{reply}");
        }
    }

    #[test]
    fn recent_bounces_are_bounded_and_old_ones_are_not_returned() {
        let bounces = BounceTracker::default();
        let owner = Owner { tenant: "acme".into(), environment: "live".into() };
        let entry = SuppressionEntry {
            channel: ChannelKind::Email,
            address_hash: "ab".repeat(16),
            address_mask: "a…@example.com".into(),
            kind: SuppressionKind::HardBounce,
            category: None,
            brand: None,
            except: Vec::new(),
            sender: None,
            since: belfry_domain::UnixMs(1),
            until: None,
            origin: "del_1".into(),
            note: None,
            people: Default::default(),
        };
        bounces.remember_suppression("main", owner.clone(), entry.clone(), Duration::ZERO);
        assert_eq!(bounces.take_recent("main", RejectionSpikeDetector::WINDOW), []);
        for _ in 0..=MAX_RECENT_BOUNCES {
            bounces.remember_suppression("main", owner.clone(), entry.clone(), RejectionSpikeDetector::WINDOW);
        }
        assert_eq!(bounces.take_recent("main", RejectionSpikeDetector::WINDOW).len(), MAX_RECENT_BOUNCES);
        assert_eq!(bounces.take_recent("main", RejectionSpikeDetector::WINDOW), []);
    }
}
