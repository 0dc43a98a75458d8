//! A scripted provider that may accept or reject a message, fail to respond, stall past the lease or crash the worker.
//! It records every message that reached a recipient.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::OutgoingMessage;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::provider::{CallContext, LookupFilter, Provider, Receipt};
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup, ThrottleScope};
use belfry_domain::subject::CallSubject;
use belfry_domain::timeline::ReceiptKind;
use belfry_domain::{Outcome, Reason, ReasonCode, sha256};
use futures::FutureExt;
use tokio::sync::mpsc;

use super::bugs::Bug;
use super::executor::NodeId;
use super::world::{LEASE_DURATION, Phase, ReceivedMessage, World};

/// A message that contains this text crashes the worker that sends it.
pub const POISON_MARKER: &str = "poison";
/// A message that contains this text is refused the first time, so that it can be redriven.
pub const REFUSED_ONCE_MARKER: &str = "refused-once";

pub struct ScriptedProvider {
    pub world: World,
    /// The node that makes the calls.
    pub node: NodeId,
    /// Direct access to the store, without fault injection.
    pub store: Arc<dyn DeliveryStore>,
    pub duplicate_protection: DuplicateProtection,
    /// Destination for receipts, if this provider sends them.
    pub receipts: Option<mpsc::Sender<Receipt>>,
    pub bug: Option<Bug>,
    /// Delay before the provider responds.
    pub latency: Duration,
}

impl ScriptedProvider {
    /// May inject a failure or a stall before the provider has received the message.
    async fn inject_early_failure(&self) -> Option<Outcome> {
        let sim = &self.world.sim;
        let scripted_failure = self.world.observations().next_call_failure.take();
        if scripted_failure.is_some() || !self.world.faults_enabled() {
            return scripted_failure;
        }
        let account_error = self.world.observations().account_error.clone();
        if account_error.is_some() {
            return account_error;
        }
        match sim.random_below(100) {
            0..8 => Some(Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::Unreachable) }),
            8..14 => Some(Outcome::NotAccepted {
                retry_after: Some(Duration::from_secs(sim.random_below(5))),
                reason: Reason::new(ReasonCode::TryLater),
            }),
            14..16 => Some(Outcome::Throttled {
                retry_after: Duration::from_secs(1),
                scope: ThrottleScope::Provider,
                reason: Reason::new(ReasonCode::RateLimited),
            }),
            16..18 => Some(Outcome::Refused { reason: Reason::new(ReasonCode::PolicyRefused) }),
            18..22 => {
                sim.sleep(Duration::from_millis(sim.random_below(4 * LEASE_DURATION.as_millis() as u64))).await;
                None
            }
            _ => None,
        }
    }

    fn record_received_message(&self, outgoing: &OutgoingMessage) {
        let load_result =
            self.store.load(vec![outgoing.delivery]).now_or_never().expect("the inline store never waits");
        let stored_delivery = load_result.unwrap().into_iter().next();
        let recorded_unknown_count =
            stored_delivery.map_or(0, |delivery| delivery.timeline.count_unknown_outcomes(outgoing.send));
        let idempotency_key = match self.bug {
            Some(Bug::NewKeyOnRetry) => format!("{}-{}", outgoing.send_key, self.world.observations().call_count),
            _ => outgoing.send_key.to_string(),
        };
        let content_hash = belfry_domain::hex(&sha256(serde_json::to_vec(&outgoing.message).unwrap()));
        let received_at = self.world.now();
        let mut observed = self.world.observations();
        observed.received_messages.push(ReceivedMessage {
            at: received_at,
            delivery: outgoing.delivery,
            send_number: outgoing.send,
            idempotency_key,
            content_hash,
            recorded_unknown_count,
        });
        observed.phase = Some(Phase::ReceivedByProvider);
    }

    /// Records a violation if the node sends before it has loaded the pauses, or sends something it knows to be paused.
    fn check_pauses(&self, outgoing: &OutgoingMessage) {
        let load_result =
            self.store.load(vec![outgoing.delivery]).now_or_never().expect("the inline store never waits");
        let Some(delivery) = load_result.unwrap().into_iter().next() else { return };
        let now = self.world.now();
        let mut observed = self.world.observations();
        let subject = CallSubject {
            tenant: &delivery.tenant,
            ..CallSubject::generic(&delivery.class, delivery.channel, &delivery.lane.provider)
        };
        let is_exempt = observed.pause_exempt_classes.contains(&delivery.class);
        let violation = match observed.loaded_pauses.get(&self.node) {
            None => "called before the pauses were loaded",
            Some(pauses) if pauses.iter().any(|pause| pause.applies_to(&subject, is_exempt, now)) => {
                "called while paused"
            }
            Some(_) => return,
        };
        observed.violations.push(format!("{violation}: {} of {}", delivery.id, delivery.class));
    }

    async fn send_receipts(&self, outgoing: &OutgoingMessage) {
        let Some(receipts) = &self.receipts else { return };
        for _ in 0..=self.world.sim.random_below(3) {
            // A full queue loses a receipt, as a lost callback would.
            drop(receipts.try_send(Receipt { delivery: outgoing.delivery, kind: ReceiptKind::Delivered }));
        }
    }

    /// Returns the outcome that the worker sees, whether or not the message was delivered.
    async fn respond(&self, was_delivered: bool) -> Outcome {
        let sim = &self.world.sim;
        sim.yield_times(sim.random_below(3)).await;
        let faults_enabled = self.world.faults_enabled();
        if faults_enabled && sim.chance(2) {
            sim.sleep(Duration::from_millis(sim.random_below(4 * LEASE_DURATION.as_millis() as u64))).await;
        }
        if faults_enabled && sim.chance(2) {
            // Panic without triggering the panic hook's output.
            std::panic::resume_unwind(Box::new("scripted"));
        }
        let outcome = if !was_delivered || (faults_enabled && sim.chance(15)) {
            Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) }
        } else {
            Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) }
        };
        match (self.bug, outcome) {
            (Some(Bug::TimeoutIsNotSent), Outcome::Unknown { reason, .. }) => {
                Outcome::NotAccepted { retry_after: None, reason }
            }
            (_, outcome) => outcome,
        }
    }
}

#[async_trait]
impl Provider for ScriptedProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        self.duplicate_protection
    }

    fn sends_receipts(&self) -> bool {
        self.receipts.is_some()
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        let sim = &self.world.sim;
        self.check_pauses(outgoing);
        {
            let mut observed = self.world.observations();
            observed.call_count += 1;
            observed.call_times.push(sim.now());
            observed.phase = Some(Phase::InCall);
        }
        sim.yield_times(sim.random_below(2)).await;
        let text = serde_json::to_string(&outgoing.message).unwrap();
        if text.contains(REFUSED_ONCE_MARKER) && self.world.observations().refused_deliveries.insert(outgoing.delivery)
        {
            return Outcome::Refused { reason: Reason::new(ReasonCode::PolicyRefused) };
        }
        if text.contains(POISON_MARKER) {
            sim.schedule_crash(self.node, sim.poll_count(self.node) + 1);
        }
        sim.sleep(Duration::from_millis(sim.random_below(20))).await;
        if let Some(outcome) = self.inject_early_failure().await {
            self.world.set_phase(Phase::ResponseReceived);
            return outcome;
        }
        let no_connections_until = self.world.observations().no_connections_until;
        let is_committed = self.bug == Some(Bug::CommitBeforeConnecting) && call.commit().is_ok();
        if sim.now() < no_connections_until {
            sim.sleep_until(no_connections_until).await;
        }
        if !is_committed && call.commit().is_err() {
            return Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::LeaseLost) };
        }
        self.world.observations().ledger.last_call_at.insert(outgoing.delivery, sim.now());
        sim.yield_times(sim.random_below(2)).await;
        if self.world.faults_enabled() && sim.chance(2) {
            // Stall between the lease check and the last byte of the request.
            sim.sleep(Duration::from_millis(sim.random_below(4 * LEASE_DURATION.as_millis() as u64))).await;
        }
        let was_delivered = !self.world.faults_enabled() || sim.chance(94);
        if was_delivered {
            self.record_received_message(outgoing);
            self.send_receipts(outgoing).await;
        }
        let extra_latency = self.world.observations().extra_latency;
        let stall = self.world.observations().no_responses_until.saturating_sub(sim.now());
        sim.sleep(self.latency + extra_latency + stall).await;
        let outcome = self.respond(was_delivered).await;
        self.world.set_phase(Phase::ResponseReceived);
        outcome
    }

    async fn look_up(&self, outgoing: &OutgoingMessage, _filter: &LookupFilter) -> ProviderLookup {
        self.world.sim.yield_times(1).await;
        let observed = self.world.observations();
        if observed
            .received_messages
            .iter()
            .any(|message| message.delivery == outgoing.delivery && message.send_number == outgoing.send)
        {
            ProviderLookup::Found { provider_ref: None }
        } else {
            ProviderLookup::Inconclusive
        }
    }
}
