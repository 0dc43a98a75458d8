//! Writes the result of a claim: computes the state transition, writes it under the fence and emits telemetry.
//! Recomputes the transition if the record changed in the meantime.

use std::ops::Deref;
use std::sync::Arc;

use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::outcome_counter::Progress;
use belfry_core::policy::ConfiguredProvider;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{ClaimToken, MarkAttemptedRequest, Owner, SettleRequest, WriteResult};
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::step::{StepError, StepTelemetry, step};
use belfry_domain::timeline::{ClaimRef, EntryPoint};
use belfry_domain::{Class, Delivery, DeliveryEvent, Notification, Outcome, Priority};

use crate::EngineState;
use crate::batcher::BatchDelay;

/// A delivery claimed by this worker, with the context needed to compute its transitions.
#[derive(Clone)]
pub(super) struct ClaimedDelivery<'a> {
    pub delivery: DeliverySnapshot<'a>,
    pub notification: Option<&'a Notification>,
    pub token: ClaimToken,
    pub class: &'a Class,
    pub provider: Option<&'a ConfiguredProvider>,
    /// Whether the attempt is over and more deliveries are due in its lane. Its result may then wait briefly, to be
    /// written in one batch with theirs.
    pub is_part_of_backlog: bool,
}

/// This worker's current copy of a delivery. Not a `Cow`, which would make every future that takes it reserve space for
/// a whole delivery.
#[derive(Clone)]
pub(super) enum DeliverySnapshot<'a> {
    Claimed(&'a Delivery),
    Changed(Arc<Delivery>),
}

impl Deref for DeliverySnapshot<'_> {
    type Target = Delivery;

    fn deref(&self) -> &Delivery {
        match self {
            Self::Claimed(delivery) => delivery,
            Self::Changed(delivery) => delivery,
        }
    }
}

impl DeliverySnapshot<'_> {
    pub(super) fn update(&mut self, change: impl FnOnce(&mut Delivery)) {
        let mut delivery = Delivery::clone(self);
        change(&mut delivery);
        *self = Self::Changed(Arc::new(delivery));
    }
}

/// Why an attempt ends before its provider call.
pub(super) enum NoCall {
    /// The claim is to be settled with this event instead.
    Settle(DeliveryEvent),
    /// The claim is lost or already settled, or the node is shutting down.
    NothingToSettle,
}

impl From<DeliveryEvent> for NoCall {
    fn from(event: DeliveryEvent) -> Self {
        Self::Settle(event)
    }
}

impl EngineState {
    /// Durably marks an at-most-once delivery as attempted. The call may be made only if this succeeds.
    pub(super) async fn mark_attempted(
        &self,
        claimed: &mut ClaimedDelivery<'_>,
        urgency: BatchDelay,
    ) -> Result<(), NoCall> {
        let request = MarkAttemptedRequest { id: claimed.delivery.id, token: claimed.token, rev: claimed.delivery.rev };
        match self.claim_writer.mark(request, urgency).await {
            Some(WriteResult::Done) => {
                claimed
                    .delivery
                    .update(|delivery| (delivery.marked_attempted, delivery.rev) = (true, delivery.rev + 1));
                Ok(())
            }
            Some(WriteResult::Conflict(stored_delivery)) => {
                // The delivery was asked to stop (e.g. cancelled) since the claim, so the mark was not written.
                claimed.delivery = DeliverySnapshot::Changed(stored_delivery.into());
                Box::pin(self.settle(claimed.clone(), DeliveryEvent::Released)).await;
                Err(NoCall::NothingToSettle)
            }
            Some(WriteResult::Stale | WriteResult::NotFound) => Err(NoCall::NothingToSettle),
            // The mark may have been written. Settling the claim clears it.
            Some(WriteResult::Unavailable) | None => Err(NoCall::Settle(DeliveryEvent::Released)),
        }
    }

    /// Stores a [`DeliveryEvent::TokenChanged`], which keeps the claim.
    pub(super) async fn record_address_change(
        &self,
        claimed: &mut ClaimedDelivery<'_>,
        event: DeliveryEvent,
    ) -> Result<(), NoCall> {
        self.settle_and_update(claimed, event).await?;
        if claimed.delivery.stop_request.is_some() {
            // The delivery was asked to stop (e.g. cancelled) since the claim, and no call has been made.
            self.settle(claimed.clone(), DeliveryEvent::Released).await;
            return Err(NoCall::NothingToSettle);
        }
        Ok(())
    }

    /// Like [`Self::settle`], for an event that may keep the claim. Updates `claimed` to what was written.
    pub(super) async fn settle_and_update(
        &self,
        claimed: &mut ClaimedDelivery<'_>,
        event: DeliveryEvent,
    ) -> Result<(), NoCall> {
        let delivery = self.settle(claimed.clone(), event).await.ok_or(NoCall::NothingToSettle)?;
        claimed.delivery = DeliverySnapshot::Changed(delivery);
        Ok(())
    }

    /// Writes the transition that `event` causes, and returns the new record. Returns `None` if there is no transition
    /// or the claim is lost. If the fence rejects the write, the call's outcome is still recorded, as a stale outcome.
    pub(super) async fn settle(&self, mut claimed: ClaimedDelivery<'_>, event: DeliveryEvent) -> Option<Arc<Delivery>> {
        let urgency = match claimed.delivery.lane.priority {
            Priority::High => BatchDelay::Now,
            Priority::Normal | Priority::Low if claimed.is_part_of_backlog => BatchDelay::Backlog,
            Priority::Normal | Priority::Low => BatchDelay::Soon,
        };
        loop {
            let mut context = self.step_context(claimed.provider);
            if let Some(notification) = claimed.notification {
                context.outbox = self.policy().outbox_use(claimed.delivery.channel, &notification.environment);
            }
            let transition = step(&claimed.delivery, claimed.class, event.clone(), context).ok()?;
            let progress = Progress::from(&transition);
            let mut request = SettleRequest::new(transition.next, claimed.token);
            if matches!(event, DeliveryEvent::AddressChanged(_)) {
                request.readdressed_for = claimed.notification.map(Owner::from_notification).map(Box::new);
            }
            match self.claim_writer.settle(request.clone(), claimed.class, urgency).await {
                Some(WriteResult::Done) => {
                    self.deps.telemetry.count_stages(&request.next, progress, claimed.notification);
                    self.emit_transition_events(&request.next, transition.telemetry);
                    return Some(request.next);
                }
                Some(WriteResult::Conflict(stored_delivery)) => {
                    // The delivery was asked to stop (e.g. cancelled) since the claim. Retry on the new record, keeping
                    // the content hash that this worker computed.
                    let content_hash = claimed.delivery.content_hash.clone();
                    claimed.delivery =
                        DeliverySnapshot::Changed(Arc::new(Delivery { content_hash, ..*stored_delivery }));
                }
                Some(WriteResult::Stale) => {
                    let event = if let DeliveryEvent::FailedOver { preceding_event, .. } = event {
                        *preceding_event
                    } else {
                        event
                    };
                    if let DeliveryEvent::Called { claim, outcome, .. } = event {
                        Box::pin(self.record_stale_outcome(&claimed, claim, outcome)).await;
                    }
                    return None;
                }
                Some(WriteResult::NotFound | WriteResult::Unavailable) | None => return None,
            }
        }
    }

    pub(super) fn emit_transition_events(&self, delivery: &Delivery, telemetry: Vec<StepTelemetry>) {
        self.deps.wake_queue.add(delivery.run_to_wake());
        // After a failover, attribute the call's result to the provider that was called.
        let previous_provider = telemetry.iter().find_map(|event| {
            if let StepTelemetry::FailedOver { previous_provider: from, .. } = event {
                Some(from.clone())
            } else {
                None
            }
        });
        for event in telemetry {
            self.deps.telemetry.tracer().inspect(|tracer| tracer.record_transition(delivery, &event));
            self.deps.telemetry.record(&TelemetryEvent::Transitioned {
                notification: delivery.notification,
                delivery: delivery.id,
                class: delivery.class.clone(),
                channel: delivery.channel,
                provider: previous_provider.as_ref().unwrap_or(&delivery.lane.provider).clone(),
                telemetry: event,
            });
        }
    }

    /// Records the outcome that a stale worker observed for its own call, although it can no longer settle.
    async fn record_stale_outcome(&self, claimed: &ClaimedDelivery<'_>, claim: ClaimRef, outcome: Outcome) {
        let kind: OutcomeKind = outcome.kind();
        let (notification, delivery) = (claimed.delivery.notification, claimed.delivery.id);
        self.deps.telemetry.record(&TelemetryEvent::SettleRefused { notification, delivery, outcome: kind });
        let event = DeliveryEvent::StaleOutcome { send: claimed.delivery.send, claim, outcome };
        let apply_result =
            self.apply_with_retry(claimed.delivery.id, event, |_| claimed.class.clone(), claimed.provider).await;
        if let Err(ApplyEventError::StoreUnavailable(error)) = apply_result {
            self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "apply", error });
        }
    }

    /// Loads the delivery, computes the transition and writes it without a claim. Retries a bounded number of times on
    /// conflicting writes.
    pub(super) async fn apply_with_retry(
        &self,
        id: belfry_domain::DeliveryId,
        event: DeliveryEvent,
        class_of: impl Fn(&Delivery) -> Class,
        provider: Option<&ConfiguredProvider>,
    ) -> Result<(), ApplyEventError> {
        for _ in 0..16 {
            let deliveries = self.deps.deliveries.load(vec![id]).await.map_err(ApplyEventError::StoreUnavailable)?;
            let Some(delivery) = deliveries.into_iter().next() else { return Ok(()) };
            let transition = match step(&delivery, &class_of(&delivery), event.clone(), self.step_context(provider)) {
                Ok(transition) => transition,
                Err(StepError::EarlyReceipt) => return Err(ApplyEventError::TooEarly),
                Err(StepError::Duplicate) => {
                    self.report_duplicate_receipt(&delivery, &event);
                    return Ok(());
                }
                Err(StepError::InvalidState(_) | StepError::OutdatedSend { .. } | StepError::KeyReused { .. }) => {
                    return Ok(());
                }
            };
            match self.deps.deliveries.apply(vec![transition.next.clone()]).await {
                Ok(write_results) if write_results.first() == Some(&WriteResult::Done) => {
                    self.report_transition(transition, None);
                    return Ok(());
                }
                Ok(_) => {}
                Err(error) => return Err(ApplyEventError::StoreUnavailable(error)),
            }
        }
        let error = StoreError::Unavailable(
            "the delivery was repeatedly modified concurrently, or its store shard is unavailable".into(),
        );
        Err(ApplyEventError::StoreUnavailable(error))
    }

    fn report_duplicate_receipt(&self, delivery: &Delivery, event: &DeliveryEvent) {
        if matches!(event, DeliveryEvent::Receipt(_)) {
            self.deps.telemetry.record(&TelemetryEvent::DuplicateDetected {
                notification: delivery.notification,
                hop: EntryPoint::Receipt,
                age: self.deps.clock.now().since(delivery.created_at),
                window: self
                    .policy()
                    .classes
                    .get(&delivery.class)
                    .map_or_else(Default::default, |class| class.dedup_window),
            });
        }
    }
}

/// Why an event could not be applied yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ApplyEventError {
    /// The event arrived before its call was recorded.
    TooEarly,
    StoreUnavailable(StoreError),
}

/// Handle to the shared engine state, as passed to tasks.
pub(super) type SharedState = Arc<EngineState>;
