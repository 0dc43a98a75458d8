//! Records opens, clicks and unsubscribes on their delivery.

use belfry_core::ports::StoreError;
use belfry_core::ports::mail_receipts::ReceiptOutcome;
use belfry_domain::engagement::Engagement;
use belfry_domain::report::{DeliveryReport, ReportStatus};
use belfry_domain::{Delivery, DeliveryEvent, DeliveryId, Reason, ReasonCode, State};

use super::{DeliveryService, TransitionOutcome};

impl DeliveryService {
    /// Records the first engagement of its kind. A repeat, or one for a deleted or erased record, writes nothing.
    ///
    /// # Errors
    /// [`StoreError`]: retrying completes the operation.
    pub async fn record_engagement(
        &self,
        id: DeliveryId,
        engagement: Engagement,
    ) -> Result<ReceiptOutcome, StoreError> {
        let Some(delivery) = self.load_delivery(id).await? else { return Ok(ReceiptOutcome::NotFound) };
        if (self.platform.policy)().is_sensitive(&delivery.class) {
            return Ok(ReceiptOutcome::Ignored);
        }
        if let Some(accepted) = implied_acceptance(&delivery, engagement) {
            self.apply_delivery_event(delivery.clone(), &accepted).await?;
        }
        let event = DeliveryEvent::Engaged(engagement);
        // Anyone with the link can repeat it, so a repeat must not cost the wait for the disk that other duplicates do.
        if self.decide_transition(&delivery, event.clone()).is_err() {
            return Ok(ReceiptOutcome::Duplicate);
        }
        Ok(match self.apply_delivery_event(delivery, &event).await? {
            TransitionOutcome::Written(_) => ReceiptOutcome::Applied,
            TransitionOutcome::Rejected(..) => ReceiptOutcome::Duplicate,
            TransitionOutcome::NotFound => ReceiptOutcome::NotFound,
        })
    }
}

/// An open or a click settles a call whose outcome is unknown. Every send has the same links, so it must be the only
/// one. An unsubscribe proves nothing, because the dashboard shows that link too.
fn implied_acceptance(delivery: &Delivery, engagement: Engagement) -> Option<DeliveryEvent> {
    let is_unresolved = delivery.state.is_waiting()
        || matches!(delivery.state, State::Sending { .. } | State::Unknown | State::Parked { .. });
    let is_unknown = is_unresolved && delivery.maybe_sent && delivery.reports().next().is_none();
    (is_unknown && delivery.send == 1 && engagement != Engagement::Unsubscribed).then(|| {
        let provider_ref = delivery.id.send_key(1).to_string();
        let report =
            DeliveryReport { provider_ref, status: ReportStatus::Accepted, reason: Reason::new(ReasonCode::Ok) };
        DeliveryEvent::Reported { send: 1, report }
    })
}
