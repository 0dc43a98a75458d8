//! Predicts what would happen to dead letters if they were redriven now. Nothing is sent, stored or counted.

use std::collections::BTreeSet;

use belfry_core::policy::consent::ConsentQuery;
use belfry_core::policy::holders::HolderSource as _;
use belfry_core::policy::removals::Removals;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::address_change::AddressRule;
use belfry_domain::admission::AdmissionContext;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::Notification;
use belfry_domain::redrive::RedriveVerdict;
use belfry_domain::subject::CallSubject;
use belfry_domain::{Delivery, UnixMs};
use belfry_request::phone;
use belfry_templates::inputs::RenderInputs;
use futures::future::try_join_all;

use super::{DeadEvent, DeadLetter, DeadLetterService, Result};
use crate::cap_check::check_caps_full;
use crate::events::{EventOutcome, is_expired};

/// Number of dead letters processed concurrently. Each may hold its content in memory.
pub(super) const MAX_CONCURRENT_DEAD_LETTERS: usize = 8;

/// The verdicts on a dead letter considered in isolation, and the provider calls that redriving it would cause.
type DeadLetterEvaluation = (BTreeSet<RedriveVerdict>, Vec<ProviderCall>);

struct ProviderCall {
    delivery: Delivery,
    notification: Notification,
    consent_query: ConsentQuery,
}

/// What an evaluation needs beside the service.
#[derive(Clone, Copy)]
pub(super) struct EvaluationContext<'a> {
    pub caps: &'a dyn CapStore,
    /// When the store was last restored from a backup. Read only for expired deliveries.
    pub restored_at: Option<UnixMs>,
}

impl DeadLetterService {
    /// Returns a non-empty set of verdicts for each dead letter, in order.
    pub(super) async fn evaluate_dead_letters(
        &self,
        EvaluationContext { caps, restored_at }: EvaluationContext<'_>,
        owner: &Owner,
        dead_letters: &[DeadLetter],
    ) -> Result<Vec<BTreeSet<RedriveVerdict>>> {
        let mut evaluations = Vec::new();
        for group in dead_letters.chunks(MAX_CONCURRENT_DEAD_LETTERS) {
            evaluations.extend(
                try_join_all(
                    group.iter().map(|dead_letter| self.evaluate_dead_letter(owner, dead_letter, restored_at)),
                )
                .await?,
            );
        }
        let calls = evaluations
            .iter()
            .flat_map(|(_, calls)| calls)
            .map(|call| Some((&call.delivery, &call.notification)))
            .collect();
        let mut cap_full_flags = check_caps_full(&(self.platform.policy)(), caps, calls).await?.into_iter();
        let all_verdicts = evaluations.into_iter().map(|(mut verdicts, calls)| {
            verdicts.extend(
                cap_full_flags.by_ref().take(calls.len()).filter(|is_full| *is_full).map(|_| RedriveVerdict::OverCap),
            );
            if verdicts.is_empty() { [RedriveVerdict::Safe].into() } else { verdicts }
        });
        Ok(all_verdicts.collect())
    }

    async fn evaluate_dead_letter(
        &self,
        owner: &Owner,
        dead_letter: &DeadLetter,
        restored_at: Option<UnixMs>,
    ) -> Result<DeadLetterEvaluation> {
        let (mut verdicts, calls) = match dead_letter {
            DeadLetter::Event(event) => self.evaluate_dead_event(owner, event).await?,
            DeadLetter::Delivery(delivery, notification) if delivery.state.name() == StateName::Expired => {
                match self.evaluate_expired(owner, delivery, notification, restored_at).await? {
                    verdict @ (None | Some(RedriveVerdict::MayRepeat)) => {
                        let inputs = self.deliveries.get_inputs(notification.id).await?.unwrap_or_default();
                        (BTreeSet::from_iter(verdict), vec![self.provider_call(delivery, notification, &inputs)])
                    }
                    Some(verdict) => single_verdict(verdict),
                }
            }
            DeadLetter::Delivery(delivery, notification) => {
                if let Some(verdict) = self.evaluate_stopped(owner, delivery, notification).await? {
                    return Ok(single_verdict(verdict));
                }
                let conditions = [
                    (delivery.may_have_arrived(), RedriveVerdict::MayRepeat),
                    (delivery.expires_at <= self.platform.clock.now(), RedriveVerdict::Expired),
                ];
                match self
                    .deliveries
                    .get_inputs(notification.id)
                    .await?
                    .filter(|inputs| !RenderInputs::json_has_code(inputs))
                {
                    Some(inputs) => (
                        conditions.into_iter().filter_map(|(applies, verdict)| applies.then_some(verdict)).collect(),
                        vec![self.provider_call(delivery, notification, &inputs)],
                    ),
                    None => single_verdict(RedriveVerdict::Impossible),
                }
            }
        };
        let (has_calls, mut allowed_calls) = (!calls.is_empty(), Vec::new());
        for call in calls {
            if !self.is_blocked_by_consent(&call).await? {
                allowed_calls.push(call);
            }
        }
        verdicts.extend((has_calls && allowed_calls.is_empty()).then_some(RedriveVerdict::Suppressed));
        Ok((verdicts, allowed_calls))
    }

    async fn evaluate_dead_event(&self, owner: &Owner, dead_event: &DeadEvent) -> Result<DeadLetterEvaluation> {
        let Some((event, rules)) = self.dead_events.restore(owner, dead_event).await? else {
            return Ok(single_verdict(RedriveVerdict::Impossible));
        };
        let preview = match self.event_service.preview(&dead_event.source, &rules, &event).await {
            Ok(preview) if matches!(preview.outcome, EventOutcome::Accepted | EventOutcome::Duplicate) => preview,
            Ok(_) | Err(StoreError::Corrupt(_)) => return Ok(single_verdict(RedriveVerdict::Impossible)),
            Err(error) => return Err(error),
        };
        let (mut verdicts, mut calls) = if preview.outcome == EventOutcome::Duplicate {
            single_verdict(RedriveVerdict::Already)
        } else {
            DeadLetterEvaluation::default()
        };
        verdicts.extend(preview.has_expired_trigger.then_some(RedriveVerdict::Expired));
        for (new_notification, event_time) in preview.notifications {
            let notification = new_notification.notification;
            let due_at = event_time.max(notification.send_at);
            let has_expired = (self.platform.policy)()
                .classes
                .get(&notification.class)
                .is_some_and(|class| is_expired(class, due_at, notification.created_at));
            verdicts.extend(has_expired.then_some(RedriveVerdict::Expired));
            for delivery in &new_notification.deliveries {
                calls.push(self.provider_call(delivery, &notification, &new_notification.inputs));
            }
        }
        Ok((verdicts, calls))
    }

    /// Describes a call with the consent lookup that a worker would make for it.
    fn provider_call(&self, delivery: &Delivery, notification: &Notification, inputs: &str) -> ProviderCall {
        let policy = (self.platform.policy)();
        let is_required = policy.classes.get(&notification.class).is_some_and(|class| class.required);
        let mut consent_query = ConsentQuery::new(delivery, notification, is_required)
            .with_phone_hashes(|| phone::delivery_hashes(&self.platform.secret, delivery, inputs));
        if policy.offers_unsubscribe(&notification.class) {
            consent_query.include_holders(self.directory.recipients.address_sent_alone(delivery, notification, inputs));
        }
        ProviderCall { delivery: delivery.clone(), notification: notification.clone(), consent_query }
    }

    async fn is_blocked_by_consent(&self, call: &ProviderCall) -> Result<bool> {
        let ProviderCall { delivery, notification, consent_query } = call;
        let policy = (self.platform.policy)();
        let Some(class) = policy.classes.get(&notification.class) else { return Ok(false) };
        let mut consent = self.directory.load_consent(vec![consent_query.clone()]).await.remove(0)?;
        if !consent.suppressions.is_empty() && self.will_change_address(delivery, notification).await? {
            // The worker checks those of the new address.
            consent.suppressions.clear();
        }
        let subject = CallSubject::from_delivery(delivery, notification, class);
        let admission = AdmissionContext {
            subject,
            rules: policy.admission_rules(&notification.class),
            is_blocked: consent.is_blocked,
            suppressions: &consent.suppressions,
            preferences: &consent.preferences,
            holders: &consent.holders,
            tenant_defaults: consent.defaults.for_kind(subject.kind()),
            max_expiry: delivery.expires_at,
            time_zone: None,
            pauses: &[],
        };
        Ok(admission.block_reason(self.platform.clock.now()).is_some())
    }

    async fn will_change_address(&self, delivery: &Delivery, notification: &Notification) -> Result<bool> {
        let follows = (self.platform.policy)().address_rule(delivery, notification) == AddressRule::Follow;
        let Some((recipient, read_at)) =
            notification.recipient.as_ref().zip(delivery.profile_read_at).filter(|_| follows)
        else {
            return Ok(false);
        };
        let key = Removals::key(&self.platform.secret, &Owner::from_notification(notification), recipient);
        let removals = self.platform.vault.get::<Removals>(key).await.or_else(StoreError::absent_if_missing_key)?;
        Ok(removals.is_some_and(|removals| removals.is_removed_since(&delivery.address_hash, read_at)))
    }
}

/// Returns an evaluation with one verdict and no provider calls.
fn single_verdict(verdict: RedriveVerdict) -> DeadLetterEvaluation {
    ([verdict].into(), Vec::new())
}
