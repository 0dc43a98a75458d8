//! Actions on stored deliveries: cancel, redrive, send again, resolve and mark as seen. Each loads the delivery,
//! computes its transition with the domain state machine, and writes the result unless the delivery has changed
//! meanwhile.

pub mod badge;
mod bulk;
pub mod cancel;
pub mod engagement;
pub mod engagement_queue;
mod expired;
mod misses;
pub mod search;
pub mod seen;
mod waiters;

use std::sync::Arc;

use belfry_core::history_usage::HistoryUsage;
use belfry_core::observe::TelemetryEvent;
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{DeliveryStore, Owner, WriteResult};
use belfry_core::wake_queue::WakeQueue;
use belfry_directory::endpoints::EndpointRegistry;
use belfry_domain::delivery::StateName;
use belfry_domain::ending::OutboxUse;
use belfry_domain::endpoint::Endpoint;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::step::{StepError, step};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{
    Action, ActionRequest, Class, Delivery, DeliveryEvent, DeliveryId, Key, KeyKind, Notification, StepContext,
    Transition, derive_key,
};
use belfry_request::caller::Caller;
use belfry_templates::inputs::RenderInputs;

use crate::workflows::WorkflowHandle;

/// Maximum number of compare-and-set attempts on a delivery that keeps changing concurrently.
pub(super) const MAX_CAS_ATTEMPTS: u32 = 16;

/// The outcome of a manual action.
#[derive(Clone, Debug)]
pub enum ActionOutcome {
    Done {
        delivery: Box<Delivery>,
        /// Whether the same action was requested earlier with the same key.
        replayed: bool,
    },
    /// The delivery does not exist or belongs to another owner.
    NotFound,
    /// The action is not possible in this state.
    InvalidState(StateName),
    /// The dead letter was cancelled, so it cannot be redriven.
    Cancelled,
    /// The request refers to an older send than the current one.
    StaleSend { current_send: u32 },
    /// The key was already used for a different action on this delivery.
    KeyReused { verb: &'static str, differing_fields: &'static [&'static str] },
    /// The content is no longer stored, or it is a login code, whose expiry must never be extended.
    ContentPurged,
}

/// The result of applying one event to a delivery.
pub(super) enum TransitionOutcome {
    Written(Box<Delivery>),
    Rejected(StepError, Box<Delivery>),
    NotFound,
}

/// Changes stored deliveries, for callers and for the other services.
#[derive(Clone)]
pub struct DeliveryService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) endpoints: Arc<EndpointRegistry>,
    pub(crate) workflows: WorkflowHandle,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) wake_queue: Arc<WakeQueue>,
}

impl DeliveryService {
    /// Performs an action on one delivery. `key` is the idempotency key.
    ///
    /// # Errors
    /// [`StoreError`]: the request can be retried with the same key.
    pub async fn perform_action(
        &self,
        caller: &Caller,
        id: DeliveryId,
        key: &str,
        request: ActionRequest,
    ) -> Result<ActionOutcome, StoreError> {
        let Some(record) = self.deliveries.read_by_delivery(&caller.owner(), id).await? else {
            return Ok(ActionOutcome::NotFound);
        };
        let Some(delivery) = record.deliveries.iter().find(|candidate| candidate.id == id) else {
            return Ok(ActionOutcome::NotFound);
        };
        let causes_send = matches!(request, ActionRequest::Redrive { .. } | ActionRequest::SendAgain { .. });
        let is_redrive = matches!(request, ActionRequest::Redrive { .. });
        let action = Action { key: action_key(caller, key, id), request };
        let event = DeliveryEvent::OperatorAction { actor: caller.key_id.clone(), action };
        let mut rebound_delivery = None;
        if causes_send && self.decide_transition(delivery, event.clone()).is_ok() {
            if self
                .deliveries
                .get_inputs(record.notification.id)
                .await?
                .is_none_or(|inputs| RenderInputs::json_has_code(&inputs))
            {
                return Ok(ActionOutcome::ContentPurged);
            }
            rebound_delivery = self.rebind_to_current_endpoint(&caller.owner(), delivery).await?;
        }
        Ok(match self.apply_delivery_event(rebound_delivery.unwrap_or_else(|| delivery.clone()), &event).await? {
            TransitionOutcome::Written(delivery) => ActionOutcome::Done { delivery, replayed: false },
            TransitionOutcome::Rejected(StepError::Duplicate, delivery) => {
                self.report_duplicate_action(&record.notification);
                ActionOutcome::Done { delivery, replayed: true }
            }
            TransitionOutcome::Rejected(StepError::KeyReused { action_name: verb, differing_fields }, _) => {
                let notification = record.notification.id;
                self.platform
                    .telemetry
                    .record(&TelemetryEvent::FingerprintMismatch { notification, hop: EntryPoint::Action });
                ActionOutcome::KeyReused { verb, differing_fields }
            }
            TransitionOutcome::Rejected(StepError::OutdatedSend { current_send }, _) => {
                ActionOutcome::StaleSend { current_send }
            }
            TransitionOutcome::Rejected(_, current)
                if is_redrive && current.is_dead_letter() && current.stop_request.is_some() =>
            {
                ActionOutcome::Cancelled
            }
            TransitionOutcome::Rejected(StepError::InvalidState(state), _) => ActionOutcome::InvalidState(state),
            // Cannot happen for a manual action: only a receipt causes `EarlyReceipt`.
            TransitionOutcome::Rejected(StepError::EarlyReceipt, delivery) => {
                ActionOutcome::InvalidState(delivery.state.name())
            }
            TransitionOutcome::NotFound => ActionOutcome::NotFound,
        })
    }

    fn report_duplicate_action(&self, notification: &Notification) {
        self.platform.telemetry.record(&TelemetryEvent::DuplicateDetected {
            notification: notification.id,
            hop: EntryPoint::Action,
            age: self.platform.clock.now().since(notification.created_at),
            window: notification.dedup_until.since(notification.created_at),
        });
    }

    /// Points a delivery at its endpoint's current URL, before an operator sends it again.
    async fn rebind_to_current_endpoint(
        &self,
        owner: &Owner,
        delivery: &Delivery,
    ) -> Result<Option<Delivery>, StoreError> {
        let Some(name) = delivery.endpoint_name() else { return Ok(None) };
        let Some(Endpoint { generation, .. }) = self.endpoints.get(owner, name).await? else {
            return Ok(None);
        };
        Ok(self
            .apply_event_to_all(vec![delivery.clone()], |_| DeliveryEvent::EndpointRebound { generation })
            .await?
            .pop())
    }

    /// Runs the state machine on `delivery` and `event`. Nothing is stored.
    pub(super) fn decide_transition(&self, delivery: &Delivery, event: DeliveryEvent) -> Result<Transition, StepError> {
        let policy = (self.platform.policy)();
        let configured_class = policy.classes.get(&delivery.class).cloned();
        let class = configured_class.unwrap_or_else(|| Class::unconfigured(&delivery.class, delivery.lease));
        let provider = policy.providers.get(&delivery.lane.provider);
        let step_context = StepContext {
            now: self.platform.clock.now(),
            jitter: self.platform.rng.next_u64(),
            outbox: OutboxUse::Chosen,
            expects_receipts: provider.is_some_and(|provider| provider.adapter.sends_receipts()),
            duplicate_protection: provider
                .map_or(DuplicateProtection::None, |provider| provider.adapter.duplicate_protection()),
        };
        let mut transition = step(delivery, &class, event, step_context)?;
        transition.make_unique(step_context.jitter);
        Ok(transition)
    }

    pub(super) async fn load_delivery(&self, id: DeliveryId) -> Result<Option<Delivery>, StoreError> {
        let delivery = self.deliveries.load(vec![id]).await?.pop();
        if delivery.is_none() {
            HistoryUsage::ensure_visible(&*self.deliveries, &self.platform, "the delivery may be there").await?;
        }
        Ok(delivery)
    }

    /// Reports a transition that was written.
    fn emit_transition(&self, transition: &Transition) {
        let Transition { next, telemetry, .. } = transition;
        self.platform.telemetry.count_stages(next, transition.into(), None);
        for event in telemetry {
            self.platform.telemetry.tracer().inspect(|tracer| tracer.record_transition(next, event));
            self.platform.telemetry.record(&TelemetryEvent::transition(next, event.clone()));
        }
    }

    /// Applies `event` and stores the result with compare-and-set, retrying on conflicts.
    pub(super) async fn apply_delivery_event(
        &self,
        mut delivery: Delivery,
        event: &DeliveryEvent,
    ) -> Result<TransitionOutcome, StoreError> {
        for _ in 0..MAX_CAS_ATTEMPTS {
            let transition = match self.decide_transition(&delivery, event.clone()) {
                Ok(transition) => transition,
                Err(error) => {
                    self.confirm_rejections(std::slice::from_ref(&delivery), |_| event.clone()).await?;
                    return Ok(TransitionOutcome::Rejected(error, Box::new(delivery)));
                }
            };
            match self.write_and_wake(vec![transition.next.clone()]).await?.pop() {
                Some(WriteResult::Done) => {
                    self.emit_transition(&transition);
                    return Ok(TransitionOutcome::Written(Box::new(transition.next)));
                }
                Some(WriteResult::Conflict(current_delivery)) => delivery = *current_delivery,
                // The write would have ended an active claim; reload the delivery and decide again.
                Some(WriteResult::Stale) => match self.load_delivery(delivery.id).await? {
                    Some(current_delivery) => delivery = current_delivery,
                    None => return Ok(TransitionOutcome::NotFound),
                },
                Some(WriteResult::Unavailable) => break,
                Some(WriteResult::NotFound) | None => return Ok(TransitionOutcome::NotFound),
            }
        }
        Err(StoreError::Unavailable("the delivery kept changing concurrently, or its shard is unreachable".into()))
    }
}

/// Derives the key that identifies a manual action on a delivery from the idempotency key `key`.
pub(super) fn action_key(caller: &Caller, key: &str, delivery_id: DeliveryId) -> Key {
    let delivery_id = delivery_id.to_string();
    let parts = [&caller.tenant, &caller.environment, &caller.namespace, key, &delivery_id].map(str::as_bytes);
    derive_key(KeyKind::Action, &parts)
}
