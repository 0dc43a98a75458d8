//! Applies suppressions and preferences at accept time. They are checked again before every provider call.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::misses::Miss;
use belfry_core::policy::consent::{Consent, ConsentQuery};
use belfry_core::policy::holders::HolderSource as _;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_core::timeout::with_timeout;
use belfry_domain::admission::{AdmissionRules, AdmissionVerdict};
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::step::{Transition, step};
use belfry_domain::subject::CallSubject;
use belfry_domain::{Class, Delivery, DeliveryEvent, Notification, StepContext};
use belfry_request::phone;

use crate::IntakeService;

/// Timeout for the consent lookup during an accept.
const CONSENT_LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) struct ConsentCheck {
    /// What to record for each item once it is stored.
    pub events_by_item: Vec<Vec<TelemetryEvent>>,
    /// Whether the holders of an address could not be read. The batch must then not be claimed at accept, because such a
    /// claim does not read them again.
    pub has_unchecked_holders: bool,
}

impl IntakeService {
    pub(super) async fn check_consent(&self, batch: &mut [PlannedNotification]) -> ConsentCheck {
        let policy = (self.platform.policy)();
        let (mut delivery_positions, mut queries) = (Vec::new(), Vec::new());
        for (item_index, new_notification) in batch.iter().enumerate() {
            let PlannedNotification { notification, inputs, .. } = new_notification;
            let Some(class) = policy.classes.get(&notification.class) else { continue };
            for (delivery_index, delivery) in new_notification.deliveries.iter().enumerate() {
                let mut query = ConsentQuery::new(delivery, notification, class.required)
                    .with_phone_hashes(|| phone::delivery_hashes(&self.platform.secret, delivery, inputs));
                if policy.offers_unsubscribe(&class.name) {
                    query.include_holders(self.directory.recipients.address_sent_alone(delivery, notification, inputs));
                }
                if !query.is_empty() || policy.admission_rules(&class.name).defaults.disables_any() {
                    delivery_positions.push((item_index, delivery_index, class));
                    queries.push(query);
                }
            }
        }
        let mut events_by_item = vec![Vec::new(); batch.len()];
        if queries.is_empty() {
            return ConsentCheck { events_by_item, has_unchecked_holders: false };
        }
        let includes_holders = queries.iter().any(ConsentQuery::includes_holders);
        let mut store_error = None;
        for ((item_index, delivery_index, class), consent) in
            delivery_positions.into_iter().zip(self.lookup_consent_with_timeout(queries).await)
        {
            let consent = match consent {
                Ok(consent) => consent,
                Err(error) => {
                    store_error = Some(error);
                    continue;
                }
            };
            let new_notification = &mut batch[item_index];
            let rules = policy.admission_rules(&class.name);
            if let Some(Transition { next: suppressed_delivery, telemetry: events, miss, .. }) = suppress_if_blocked(
                &new_notification.deliveries[delivery_index],
                &new_notification.notification,
                (class, rules),
                &consent,
            ) {
                events_by_item[item_index]
                    .extend(events.into_iter().map(|event| TelemetryEvent::transition(&suppressed_delivery, event)));
                if let Some(cause) = miss {
                    let miss = Miss::of_failure(&suppressed_delivery, &new_notification.notification, cause);
                    events_by_item[item_index].extend(miss.map(TelemetryEvent::from));
                }
                new_notification.deliveries[delivery_index] = suppressed_delivery;
            }
        }
        let has_unchecked_holders = includes_holders && store_error.is_some();
        if let Some(error) = store_error {
            self.platform.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "consent", error });
        }
        ConsentCheck { events_by_item, has_unchecked_holders }
    }

    /// Looks up consent with a short timeout, so that a hanging shard does not block accepts bound for other shards.
    async fn lookup_consent_with_timeout(&self, queries: Vec<ConsentQuery>) -> Vec<Result<Consent, StoreError>> {
        let query_count = queries.len();
        let lookup = self.directory.load_consent(queries);
        let results = with_timeout(&*self.platform.clock, CONSENT_LOOKUP_TIMEOUT, lookup).await;
        results.unwrap_or_else(|| vec![Err(StoreError::Unavailable("timed out".into())); query_count])
    }
}

/// Returns the delivery in its suppressed state if consent blocks it.
fn suppress_if_blocked(
    delivery: &Delivery,
    notification: &Notification,
    (class, rules): (&Class, &AdmissionRules),
    consent: &Consent,
) -> Option<Transition> {
    let now = delivery.created_at;
    let subject = CallSubject::from_delivery(delivery, notification, class);
    // A block that expires before the delivery is due does not apply.
    let reason = consent.block_reason(subject, rules, delivery.due_at.max(now))?;
    let step_context = StepContext {
        now,
        jitter: 0,
        outbox: OutboxUse::Chosen,
        expects_receipts: false,
        duplicate_protection: DuplicateProtection::None,
    };
    step(delivery, class, DeliveryEvent::Admitted(AdmissionVerdict::Suppress(reason)), step_context).ok()
}
