//! Decides whether an expired delivery is still true, and can be sent without a forbidden second copy.

use belfry_core::ports::deliveries::Owner;
use belfry_domain::delivery::StateName;
use belfry_domain::redrive::RedriveVerdict;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Class, Delivery, Notification, UnixMs};
use belfry_templates::inputs::RenderInputs;

use super::stopped::stop_verdict;
use super::{DeadLetterService, Result};

impl DeadLetterService {
    /// Returns what speaks against sending the delivery, apart from consent and caps.
    pub(super) async fn evaluate_expired(
        &self,
        owner: &Owner,
        delivery: &Delivery,
        notification: &Notification,
        restored_at: Option<UnixMs>,
    ) -> Result<Option<RedriveVerdict>> {
        let policy = (self.platform.policy)();
        let Some(class) = policy.classes.get(&notification.class) else { return Ok(Some(RedriveVerdict::Impossible)) };
        // A backup does not know what was sent after it was taken.
        let due_at = notification.send_at.unwrap_or(notification.created_at).max(notification.created_at);
        let may_have_arrived = delivery.may_have_arrived() || restored_at.is_some_and(|at| due_at <= at);
        let exclusion = match stop_verdict(delivery) {
            _ if notification.is_login_code() => Some(RedriveVerdict::LoginCode),
            Some(verdict) => Some(verdict),
            None if is_outdated(notification, class, self.platform.clock.now()) => Some(RedriveVerdict::Outdated),
            None if may_have_arrived && class.is_at_most_once() => Some(RedriveVerdict::AtMostOnce),
            None => None,
        };
        if exclusion.is_some() {
            return Ok(exclusion);
        }
        let inputs = self.deliveries.get_inputs(notification.id).await?;
        let record = self.deliveries.read(owner, notification.id).await?;
        let (Some(inputs), Some(record)) = (inputs, record) else { return Ok(Some(RedriveVerdict::Impossible)) };
        Ok(if RenderInputs::json_has_code(&inputs) {
            Some(RedriveVerdict::LoginCode)
        } else if yields_to_other_stage(delivery, &record.deliveries) {
            Some(RedriveVerdict::OtherChannel)
        } else if self.is_replaced(owner, delivery, notification).await? {
            Some(RedriveVerdict::Replaced)
        } else {
            may_have_arrived.then_some(RedriveVerdict::MayRepeat)
        })
    }
}

/// Whether the caller gave an `expires_at`, and it has passed or is no longer known.
fn is_outdated(notification: &Notification, class: &Class, now: UnixMs) -> bool {
    if let Some(deadline) = notification.requested_expires_at {
        return deadline <= now;
    }
    // A request's own fields are the better evidence, because the class's expiry may have changed since.
    let fields = &notification.fingerprint.field_hashes;
    let is_plain_request = matches!(notification.entry_point, EntryPoint::Http | EntryPoint::Batch)
        && !notification.is_provider_test()
        && fields.contains_key("/class");
    fields.contains_key("/expires_at") || !is_plain_request && notification.has_custom_expiry(class)
}

/// Whether another escalation stage may have reached the recipient, is still being tried, or would be redriven first.
fn yields_to_other_stage(delivery: &Delivery, deliveries: &[Delivery]) -> bool {
    let stage_of = |delivery: &Delivery| delivery.escalation_stage.map(|stage| stage.number);
    let mut other_stages =
        deliveries.iter().filter(|other| !other.is_cc_or_bcc() && stage_of(other) != stage_of(delivery));
    other_stages.any(|other| {
        let is_redriven_first = other.state.name() == StateName::Expired && stage_of(other) < stage_of(delivery);
        other.may_have_arrived() || !other.has_ended() || is_redriven_first
    })
}
