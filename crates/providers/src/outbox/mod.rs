//! The outbox provider: a mock that stores messages for developers to inspect, and simulates failures on request.
//!
//! It mocks a real provider, failures included: a duplicate is stored as a second message, a response can be lost after
//! the message is stored, and receipts arrive later or never. Special addresses select outcomes ([`SimulatedOutcome`])
//! and switches inject failures ([`FailureInjector`]).

mod kind;
mod send_counter;
mod simulated_outcome;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::generation::environment_name;
use belfry_core::message::OutgoingMessage;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::outbox::{OutboxMessage, OutboxStore};
use belfry_core::ports::provider::{CallContext, Provider, Receipt};
use belfry_core::simulated_failures::{FailureInjector, SimulatedFailure};
use belfry_domain::lane::OUTBOX_REF_PREFIX;
use belfry_domain::notification::Collapse;
use belfry_domain::outcome::{DuplicateProtection, OutcomeKind};
use belfry_domain::timeline::ReceiptKind;
use belfry_domain::{Outcome, Reason, ReasonCode};
use parking_lot::Mutex;
use tokio::sync::mpsc;

use send_counter::SendCounter;

pub use kind::NamedOutboxConfig;
pub use simulated_outcome::{MAGIC_PHONES, SimulatedOutcome};

/// Default response delay of a simulated slow provider.
pub const DEFAULT_SLOW_DELAY: Duration = Duration::from_secs(5);
/// Number of temporary failures returned before the message is accepted.
pub const TEMPORARY_FAILURE_COUNT: u32 = 2;
/// Number of an address's newest messages that are searched for an earlier copy.
const COPY_SEARCH_LIMIT: u16 = 100;

pub struct OutboxProvider {
    store: Arc<dyn OutboxStore>,
    clock: Arc<dyn Clock>,
    receipt_sender: mpsc::Sender<Receipt>,
    /// Maximum number of stored messages. Beyond it the oldest is deleted.
    max_messages: u32,
    slow_delay: Duration,
    failure_switches: Arc<FailureInjector>,
    /// Temporary failures returned so far, per send. Held in memory, so a restart resets the counts.
    temporary_failure_counts: Mutex<SendCounter>,
    /// The environments of the messages stored since [`Self::take_environments`] was last called.
    environments: Mutex<BTreeSet<String>>,
}

impl OutboxProvider {
    #[must_use]
    pub fn new(
        store: Arc<dyn OutboxStore>,
        clock: Arc<dyn Clock>,
        receipt_sender: mpsc::Sender<Receipt>,
        max_messages: u32,
    ) -> Arc<Self> {
        Self::with_slow_delay(DEFAULT_SLOW_DELAY, store, clock, receipt_sender, max_messages)
    }

    /// Like [`Self::new`], but a message to a `sim-slow` address takes `slow_delay`.
    #[must_use]
    pub fn with_slow_delay(
        slow_delay: Duration,
        store: Arc<dyn OutboxStore>,
        clock: Arc<dyn Clock>,
        receipt_sender: mpsc::Sender<Receipt>,
        max_messages: u32,
    ) -> Arc<Self> {
        let (failure_switches, temporary_failure_counts) = (Arc::default(), Mutex::default());
        Arc::new(Self {
            store,
            clock,
            receipt_sender,
            max_messages,
            slow_delay,
            failure_switches,
            temporary_failure_counts,
            environments: Mutex::default(),
        })
    }

    /// Returns each environment for which a message was stored since the last call, so that the node can
    /// warn about those that were not meant for the outbox.
    pub fn take_environments(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.environments.lock())
    }

    /// Returns the failure-injection switches, to be shared with the code that sets them.
    #[must_use]
    pub const fn failure_switches(&self) -> &Arc<FailureInjector> {
        &self.failure_switches
    }

    /// Whether a copy of this send is already stored. `sim-unknown` uses this to lose only the first response. The
    /// check reads the store, so it survives a restart of Belfry, just as a real provider's state would.
    async fn has_stored_copy(&self, outgoing: &OutgoingMessage) -> Result<bool, StoreError> {
        let owner = Owner { tenant: outgoing.tenant.clone(), environment: outgoing.environment.clone() };
        let stored_messages = self.store.list(&owner, Some(&outgoing.address.0), None, COPY_SEARCH_LIMIT).await?;
        let send_key = outgoing.send_key.to_string();
        Ok(stored_messages.iter().any(|message| message.send_key == send_key))
    }

    /// Marks the call as committed (it may now have an effect) and stores the message. Returns its sequence number, or
    /// the outcome if that failed. The call stays committed even if storing fails.
    async fn store_message(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Result<u64, Outcome> {
        call.commit().map_err(|_| not_accepted_outcome(ReasonCode::LeaseLost, "the lease expired before the call"))?;
        self.environments.lock().insert(environment_name(&outgoing.environment).to_owned());
        let message = OutboxMessage {
            seq: 0,
            at: self.clock.now(),
            tenant: outgoing.tenant.clone(),
            environment: outgoing.environment.clone(),
            channel: outgoing.channel,
            notification: outgoing.notification,
            delivery: outgoing.delivery,
            send_key: outgoing.send_key.to_string(),
            to: outgoing.address.0.clone(),
            message: outgoing.message.clone(),
            collapse: outgoing.collapse_key.as_deref().map(|key| Collapse::requested_key(key).to_owned()),
        };
        // The call is committed and the store did not respond, so the message may have been stored.
        self.store.add(message, self.max_messages).await.map_err(|_| unknown_outcome(ReasonCode::CutAfter))
    }

    async fn simulate(
        &self,
        simulated_outcome: SimulatedOutcome,
        outgoing: &OutgoingMessage,
        call: &CallContext,
    ) -> Outcome {
        match simulated_outcome {
            SimulatedOutcome::Accepted => self.accept(outgoing, call, None).await,
            SimulatedOutcome::Delivered => self.accept(outgoing, call, Some(ReceiptKind::Delivered)).await,
            SimulatedOutcome::Bounced => self.accept(outgoing, call, Some(ReceiptKind::Bounced)).await,
            SimulatedOutcome::Permanent => Outcome::Refused {
                reason: Reason::with_detail(ReasonCode::PolicyRefused, "simulated permanent failure (sim-permanent)"),
            },
            SimulatedOutcome::Gone => Outcome::RecipientGone {
                since: None,
                reason: Reason::with_detail(ReasonCode::NoSuchRecipient, "simulated nonexistent recipient (sim-gone)"),
            },
            SimulatedOutcome::NoSuchOutcome => {
                Outcome::Refused { reason: Reason::with_detail(ReasonCode::NotSupported, unknown_simulation_message()) }
            }
            SimulatedOutcome::Temporary => {
                let failure_count = self.temporary_failure_counts.lock().increment(outgoing.send_key);
                if failure_count <= TEMPORARY_FAILURE_COUNT {
                    return not_accepted_outcome(ReasonCode::TryLater, "simulated temporary failure (sim-temporary)");
                }
                self.accept(outgoing, call, None).await
            }
            SimulatedOutcome::Slow => {
                let outcome = self.accept(outgoing, call, None).await;
                if outcome.kind() == OutcomeKind::Accepted {
                    // Sleep after storing, so that a worker that dies during the delay has already sent the message.
                    self.clock.sleep_until(self.clock.monotonic() + self.slow_delay).await;
                }
                outcome
            }
            SimulatedOutcome::Unknown => match self.has_stored_copy(outgoing).await {
                Ok(true) => self.accept(outgoing, call, None).await,
                Ok(false) => self
                    .store_message(outgoing, call)
                    .await
                    .map_or_else(|failure_outcome| failure_outcome, |_| unknown_outcome(ReasonCode::TimedOutAfter)),
                // Nothing has been stored or committed yet.
                Err(_) => not_accepted_outcome(ReasonCode::Unreachable, "the outbox is unavailable"),
            },
        }
    }

    /// Stores the message, emits a receipt if `receipt_kind` is set, and returns the accepted outcome.
    async fn accept(
        &self,
        outgoing: &OutgoingMessage,
        call: &CallContext,
        receipt_kind: Option<ReceiptKind>,
    ) -> Outcome {
        // Reserve capacity for the receipt first: once the message is stored, only a crash may lose the receipt. A
        // closed receiver means shutdown, when no receipts are processed.
        let permit = match receipt_kind {
            Some(_) => self.receipt_sender.reserve().await.ok(),
            None => None,
        };
        match self.store_message(outgoing, call).await {
            Ok(seq) => {
                if let (Some(permit), Some(kind)) = (permit, receipt_kind) {
                    permit.send(Receipt { delivery: outgoing.delivery, kind });
                }
                let provider_ref = Some(format!("{OUTBOX_REF_PREFIX}{seq}"));
                Outcome::Accepted { provider_ref, reason: Reason::new(ReasonCode::Ok) }
            }
            Err(failure_outcome) => failure_outcome,
        }
    }
}

#[async_trait]
impl Provider for OutboxProvider {
    /// No deduplication: the outbox has to show the effect of a duplicate.
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    /// Only `sim-delivered` and `sim-bounced` addresses get a receipt, and it is immediate, so nothing waits for one.
    fn sends_receipts(&self) -> bool {
        false
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        match self.failure_switches.take() {
            None => self.simulate(SimulatedOutcome::from_address(&outgoing.address.0), outgoing, call).await,
            Some(SimulatedFailure::FailNext) => {
                not_accepted_outcome(ReasonCode::TryLater, "injected failure (fail_next)")
            }
            Some(SimulatedFailure::TimeOutAfterAccept) => self
                .store_message(outgoing, call)
                .await
                .map_or_else(|failure_outcome| failure_outcome, |_| unknown_outcome(ReasonCode::TimedOutAfter)),
            Some(SimulatedFailure::CrashMidSend) => match self.store_message(outgoing, call).await {
                // Die like a killed worker: no destructors, no draining, no final log output.
                Ok(_) => std::process::abort(),
                Err(failure_outcome) => failure_outcome,
            },
        }
    }
}

fn not_accepted_outcome(code: ReasonCode, detail: &str) -> Outcome {
    Outcome::NotAccepted { retry_after: None, reason: Reason::with_detail(code, detail) }
}

const fn unknown_outcome(code: ReasonCode) -> Outcome {
    Outcome::Unknown { retry_after: None, reason: Reason::new(code) }
}

fn unknown_simulation_message() -> String {
    let names: Vec<_> = SimulatedOutcome::BY_NAME.iter().map(|(name, _)| format!("sim-{name}")).collect();
    format!("the address requests an unknown simulated outcome; expected one of {}", names.join(", "))
}
