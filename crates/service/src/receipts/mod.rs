//! Delivery receipts, bounces and SMS opt-outs, from provider callbacks and bounce mailboxes. Their effects are durable
//! before they are acknowledged.

mod mail;
mod mail_opt_outs;
pub mod mailbox_worker;
pub mod opt_outs;
pub(crate) mod soft_bounces;

use std::sync::Arc;
use std::time::Duration;

use belfry_core::brand::store::BrandStore;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::platform::Platform;
use belfry_core::policy::phone_aliases::PhoneAliases;
use belfry_core::policy::sender_refusals::{SenderRefusal, SenderRefusals};
use belfry_core::ports::StoreError;
use belfry_core::ports::callback::{Callback, CallbackEvent, CallbackReport, UnverifiedCallbackError};
use belfry_core::ports::deliveries::{DeliveryStore, Owner, SmsSummary};
use belfry_core::ports::suppressions::{PutSuppressionResult, SuppressionEntry, SuppressionStore};
use belfry_directory::preferences::PreferenceService;
use belfry_domain::step::StepError;
use belfry_domain::timeline::{EntryPoint, ReceiptKind};
use belfry_domain::{Delivery, DeliveryEvent, DeliveryId, Priority, ReasonCode};

use crate::deliveries::{DeliveryService, TransitionOutcome};
use crate::replies::ReplyService;

/// Verifies and records what providers report about deliveries.
#[derive(Clone)]
pub struct ReceiptService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) delivery_service: DeliveryService,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) suppressions: Arc<dyn SuppressionStore>,
    pub(crate) preferences: PreferenceService,
    pub(crate) brands: Arc<BrandStore>,
    pub replies: ReplyService,
}

impl ReceiptService {
    /// Verifies that a callback comes from `provider`, and returns its content.
    ///
    /// # Errors
    /// [`UnverifiedCallbackError`], also if the provider does not exist, so that guessing reveals no provider names.
    pub fn verify_callback(
        &self,
        provider: &str,
        callback: &Callback<'_>,
    ) -> Result<CallbackEvent, UnverifiedCallbackError> {
        (self.platform.policy)()
            .providers
            .get(provider)
            .ok_or(UnverifiedCallbackError)?
            .adapter
            .parse_callback(callback)
    }

    /// Records a status report from `provider`. Reports on a delivery that is not stored, or that belongs to another
    /// provider, are ignored.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn record_provider_report(&self, provider: &str, callback: CallbackReport) -> Result<(), StoreError> {
        let CallbackReport { delivery, send, environment, senders, report, refused_senders, recipient_ids } = callback;
        let Some(delivery) = self.load_sent_through(provider, delivery).await? else { return Ok(()) };
        self.aliases().record(&recipient_ids, &delivery.address_hash, self.platform.clock.now()).await?;
        let is_sms_stop = report.reason.code == ReasonCode::SenderStopped;
        let (cause, event) = (report.reason.code, DeliveryEvent::Reported { send, report });
        // Store the refused senders before applying the report, so that a crash in between does not lose them.
        if (cause.is_account_or_sender_error() || !refused_senders.is_empty())
            && self.delivery_service.decide_transition(&delivery, event.clone()).is_ok()
        {
            self.record_refused_senders(provider, &delivery, refused_senders, cause).await?;
        }
        // Suppress first, because once the report is applied a repeat counts as a duplicate. A crash in between then
        // cannot lose a STOP, and a replay cannot undo a later START.
        if is_sms_stop && self.delivery_service.decide_transition(&delivery, event.clone()).is_ok() {
            let owner = Owner { tenant: delivery.tenant.clone(), environment };
            for sender in &senders {
                self.store_stop(&owner, SmsSummary::from(&delivery), sender).await?;
            }
        }
        if let TransitionOutcome::Rejected(StepError::Duplicate, current_delivery) =
            self.delivery_service.apply_delivery_event(delivery, &event).await?
        {
            self.emit_duplicate_receipt(&current_delivery);
        }
        Ok(())
    }

    /// Records that a message was read. That proves its delivery, whose own report may come later or never.
    ///
    /// # Errors
    /// As [`Self::record_provider_report`].
    pub async fn record_read(&self, provider: &str, callback: CallbackReport) -> Result<(), StoreError> {
        let CallbackReport { delivery: id, send, .. } = callback;
        let mut delivery = self.load_sent_through(provider, id).await?;
        if delivery.as_ref().is_some_and(|delivery| !delivery.is_reported_delivered()) {
            self.record_provider_report(provider, callback).await?;
            delivery = self.load_sent_through(provider, id).await?;
        }
        if let Some(delivery) = delivery.filter(|delivery| delivery.send == send) {
            self.delivery_service.apply_delivery_event(delivery, &DeliveryEvent::Receipt(ReceiptKind::Seen)).await?;
        }
        Ok(())
    }

    fn aliases(&self) -> PhoneAliases<'_> {
        PhoneAliases { vault: &self.platform.vault, secret: &self.platform.secret }
    }

    async fn load_sent_through(&self, provider: &str, id: DeliveryId) -> Result<Option<Delivery>, StoreError> {
        let delivery = self.delivery_service.load_delivery(id).await?;
        Ok(delivery.filter(|delivery| delivery.lane.provider == provider || delivery.has_failed_over_from(provider)))
    }

    /// Stores the refusal so that workers defer further messages from these senders. Unless it is only a throttle, it
    /// also alerts the operator and can hold high-priority messages.
    async fn record_refused_senders(
        &self,
        provider: &str,
        refused_delivery: &Delivery,
        senders: Vec<String>,
        cause: ReasonCode,
    ) -> Result<(), StoreError> {
        let is_error = cause.is_account_or_sender_error();
        if is_error {
            self.emit_account_error(provider, cause);
        }
        for sender in senders {
            let high_priority_tenant =
                (is_error && refused_delivery.lane.priority == Priority::High).then(|| refused_delivery.tenant.clone());
            let at = self.platform.clock.now();
            let refusal = SenderRefusal { provider: provider.to_owned(), sender, cause, at, high_priority_tenant };
            SenderRefusals::record(&self.platform.vault, refusal).await?;
        }
        Ok(())
    }

    fn emit_account_error(&self, provider: &str, reason: ReasonCode) {
        let event = ProviderEvent::Misconfigured { reason };
        self.platform.telemetry.record(&TelemetryEvent::Provider { provider: provider.to_owned(), event });
    }

    pub(super) fn emit_duplicate_receipt(&self, delivery: &Delivery) {
        let window =
            (self.platform.policy)().classes.get(&delivery.class).map_or(Duration::ZERO, |class| class.dedup_window);
        let age = self.platform.clock.now().since(delivery.created_at);
        self.platform.telemetry.record(&TelemetryEvent::DuplicateDetected {
            notification: delivery.notification,
            hop: EntryPoint::Receipt,
            age,
            window,
        });
    }

    /// Stores an SMS STOP: suppresses messages from `sender` to the delivery's phone number.
    async fn store_stop(&self, owner: &Owner, sms: SmsSummary, sender: &str) -> Result<(), StoreError> {
        let entry = SuppressionEntry::from_stop(sms, sender, self.platform.clock.now());
        if self.suppressions.put_suppression(owner, &entry).await? == PutSuppressionResult::TooMany {
            let effect = "an SMS STOP was not stored, because the number has too many suppressions";
            self.platform.telemetry.record(&TelemetryEvent::LimitReached { effect });
        }
        Ok(())
    }
}
