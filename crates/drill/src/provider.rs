//! The drill's mock provider and recipient. Records the calls, the duplicates recognised and the copies delivered.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::OutgoingMessage;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::provider::{CallContext, Provider};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{DeliveryId, Outcome, Reason, ReasonCode, sha256};
use parking_lot::Mutex;

use crate::Guard;
use crate::lifecycle::{FaultPoint, NodeLifecycle};
use crate::scenario::{DrillRoute, DrillScenario, Fault};

/// How long a deduplicating provider remembers keys.
const KEY_RETENTION: Duration = Duration::from_secs(24 * 3600);

/// One copy of a message, as the recipient received it.
#[derive(Clone, Debug)]
pub struct ReceivedCopy {
    pub delivery: DeliveryId,
    pub send: u32,
    /// The id that the provider knows the message by: Message-ID, webhook-id or collapse id.
    pub provider_key: String,
    /// Hex SHA-256 of the message.
    pub content_hash: String,
    /// The number of unknown outcomes recorded for this send when the copy arrived.
    pub unknown_outcome_count: usize,
}

/// The single recipient and the provider that serves them, shared by all nodes.
pub struct MockMailbox {
    /// The real store, bypassing any node's faulty wrapper.
    pub store: Arc<dyn DeliveryStore>,
    pub route: DrillRoute,
    /// Whether the next call times out after the provider has accepted the message.
    time_out_next_call: AtomicBool,
    /// Whether the next call is accepted but its message is never delivered.
    lose_next_message: AtomicBool,
    call_count: AtomicUsize,
    duplicate_count: AtomicUsize,
    seen_keys: Mutex<BTreeSet<String>>,
    copies: Mutex<Vec<ReceivedCopy>>,
}

impl MockMailbox {
    pub fn new(store: Arc<dyn DeliveryStore>, scenario: &DrillScenario) -> Self {
        Self {
            store,
            route: scenario.route,
            time_out_next_call: AtomicBool::new(scenario.fault == Fault::TimedOut),
            lose_next_message: AtomicBool::new(scenario.fault == Fault::DuplicateCallbacks),
            call_count: AtomicUsize::new(0),
            duplicate_count: AtomicUsize::new(0),
            seen_keys: Mutex::default(),
            copies: Mutex::default(),
        }
    }

    pub fn call_count(&self) -> usize {
        self.call_count.load(Ordering::SeqCst)
    }

    pub fn duplicate_count(&self) -> usize {
        self.duplicate_count.load(Ordering::SeqCst)
    }

    pub fn copies(&self) -> Vec<ReceivedCopy> {
        self.copies.lock().clone()
    }

    /// Records a received copy, unless the scenario loses the message or the route deduplicates it by `provider_key`.
    async fn deliver(&self, outgoing: &OutgoingMessage, provider_key: String) -> Result<(), StoreError> {
        if self.lose_next_message.swap(false, Ordering::SeqCst) {
            return Ok(());
        }
        if matches!(self.route, DrillRoute::IdempotentProvider | DrillRoute::Push)
            && !self.seen_keys.lock().insert(provider_key.clone())
        {
            self.duplicate_count.fetch_add(1, Ordering::SeqCst);
            return Ok(());
        }
        let stored_delivery = self.store.load(vec![outgoing.delivery]).await?.into_iter().next();
        let unknown_outcome_count =
            stored_delivery.map_or(0, |delivery| delivery.timeline.count_unknown_outcomes(outgoing.send));
        let message_json = serde_json::to_vec(&outgoing.message).unwrap_or_default();
        let content_hash = belfry_domain::hex(&sha256(message_json));
        let copy = ReceivedCopy {
            delivery: outgoing.delivery,
            send: outgoing.send,
            provider_key,
            content_hash,
            unknown_outcome_count,
        };
        self.copies.lock().push(copy);
        Ok(())
    }
}

/// One node's connection to the mock provider.
pub struct DrillProvider {
    pub mailbox: Arc<MockMailbox>,
    pub lifecycle: Arc<NodeLifecycle>,
    pub disabled_guard: Option<Guard>,
}

#[async_trait]
impl Provider for DrillProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        match self.mailbox.route {
            DrillRoute::Email | DrillRoute::Carrier => DuplicateProtection::None,
            DrillRoute::IdempotentProvider => DuplicateProtection::IdempotencyKey(KEY_RETENTION),
            DrillRoute::Push => DuplicateProtection::Collapse,
        }
    }

    fn sends_receipts(&self) -> bool {
        self.mailbox.route == DrillRoute::Carrier
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        self.lifecycle.checkpoint(FaultPoint::BeforeCall).await;
        if call.commit().is_err() && self.disabled_guard != Some(Guard::LeaseGate) {
            return Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::LeaseLost) };
        }
        let call_number = self.mailbox.call_count.fetch_add(1, Ordering::SeqCst);
        let provider_key = match self.disabled_guard {
            Some(Guard::StableKey | Guard::CollapseId) => format!("{}-{call_number}", outgoing.send_key),
            _ if self.mailbox.route == DrillRoute::Push => outgoing.collapse_id().to_string(),
            _ => outgoing.send_key.to_string(),
        };
        if self.mailbox.deliver(outgoing, provider_key).await.is_err() {
            // The drill's own store read failed, so it is unknown whether the message counts as delivered.
            return Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) };
        }
        self.lifecycle.checkpoint(FaultPoint::ProviderAccepted).await;
        let reason_for = |code| Reason::new(code);
        match (self.mailbox.time_out_next_call.swap(false, Ordering::SeqCst), self.disabled_guard) {
            (true, Some(Guard::TimeoutIsUnknown)) => {
                Outcome::NotAccepted { retry_after: None, reason: reason_for(ReasonCode::TimedOutBefore) }
            }
            (true, _) => Outcome::Unknown { retry_after: None, reason: reason_for(ReasonCode::TimedOutAfter) },
            (false, _) => {
                Outcome::Accepted { provider_ref: Some(call_number.to_string()), reason: reason_for(ReasonCode::Ok) }
            }
        }
    }
}
