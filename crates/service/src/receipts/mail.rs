//! Applies receipts (delivery reports, bounces and complaints) for an email that a provider has accepted. Only the
//! signed `X-Belfry-Mark` header that Belfry put in the email identifies the delivery and the address. Addresses in a
//! report are used only to pick the matching entry; only the address of that send is ever suppressed.

use belfry_core::crypto::mail_mark::DeliveryMark;
use belfry_core::crypto::mail_origin::MailOrigin;
use belfry_core::crypto::vault::Document;
use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::mail_receipts::{
    MailReceipt, MailStatus, ReceiptEvent, ReceiptOutcome, RecipientStatus, SingleUseSignature,
};
use belfry_core::ports::suppressions::REDACTED_ADDRESS;
use belfry_domain::engagement::Engagement;
use belfry_domain::report::{DeliveryReport, ReportStatus};
use belfry_domain::step::StepError;
use belfry_domain::timeline::{ReceiptKind, TimelineEvent};
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Notification, Reason, ReasonCode, State, UnixMs};
use belfry_request::address;
use serde::{Deserialize, Serialize};

use super::ReceiptService;
use super::mail_opt_outs::MailEvent;
use crate::deliveries::TransitionOutcome;

/// `(hash of the content that a receipt token first arrived with, expiry of this record)`.
#[derive(Serialize, Deserialize)]
struct UsedReceiptToken(String, UnixMs);

impl Document for UsedReceiptToken {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.1)
    }
}

impl ReceiptService {
    /// Replay protection: whether the token has not been used with different content before, on any node.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn is_first_use(&self, single_use: &SingleUseSignature) -> Result<bool, StoreError> {
        // The document key is not scoped by tenant or provider, since a signature is valid for every provider that
        // shares the signing key.
        let key = Owner { tenant: String::new(), environment: String::new() }
            .document_key("receipt token", &[&single_use.token]);
        let first_use = || UsedReceiptToken(single_use.content_hash.clone(), single_use.expires_at);
        self.platform
            .vault
            .update(key.into(), |used_token: &mut Option<UsedReceiptToken>| {
                used_token.get_or_insert_with(first_use).0 == single_use.content_hash
            })
            .await
    }

    /// Records a receipt for an email sent through `provider`. The result is durable when this returns.
    ///
    /// # Errors
    /// As [`Self::is_first_use`].
    pub async fn record_mail_receipt(
        &self,
        provider: &str,
        receipt: &MailReceipt,
    ) -> Result<ReceiptOutcome, StoreError> {
        let outcome = self.apply_mail_receipt(provider, receipt).await?;
        self.emit_receipt_event(provider, ReceiptEvent::Received(outcome));
        Ok(outcome)
    }

    pub fn emit_receipt_event(&self, provider: &str, event: ReceiptEvent) {
        self.platform
            .telemetry
            .record(&TelemetryEvent::Provider { provider: provider.to_owned(), event: ProviderEvent::Receipts(event) });
    }

    async fn apply_mail_receipt(&self, provider: &str, receipt: &MailReceipt) -> Result<ReceiptOutcome, StoreError> {
        let Some(mark) = receipt.mark.filter(|mark| self.platform.vault.mark_key.verify(mark)) else {
            return Ok(ReceiptOutcome::Unmarked);
        };
        if receipt.statuses.is_empty() {
            return Ok(ReceiptOutcome::Ignored);
        }
        // Accept a bounce email via any provider: providers that are fallbacks for each other share a sender address,
        // and may share a bounce mailbox.
        let belongs_to_provider = |candidate: &Delivery| {
            receipt.is_returned_mail || candidate.lane.provider == provider || candidate.has_failed_over_from(provider)
        };
        let Some(delivery) = self.delivery_service.load_delivery(mark.delivery).await? else {
            return self.apply_without_record(provider, mark, receipt).await;
        };
        if !belongs_to_provider(&delivery) {
            return Ok(ReceiptOutcome::NotFound);
        }
        let Some(verdict) = self.verdict_for_address(delivery.address_of_send(mark.send).0, receipt) else {
            return Ok(ReceiptOutcome::Ignored);
        };
        let provider_ref = self.provider_ref_for_report(&delivery, receipt, mark.send).await?;
        let report_event = |status, reason| DeliveryEvent::Reported {
            send: mark.send,
            report: DeliveryReport { provider_ref: provider_ref.clone(), status, reason },
        };
        // A receipt implies that the provider accepted the email. Record that only if the provider call's response is
        // outstanding or was lost.
        let has_response =
            !delivery.maybe_sent && matches!(delivery.state, State::Accepted | State::Delivered | State::Bounced);
        let accepted_event = (!has_response).then(|| report_event(ReportStatus::Accepted, Reason::new(ReasonCode::Ok)));
        let event = match verdict.clone() {
            MailStatus::Accepted => accepted_event.clone(),
            MailStatus::Delivered => Some(report_event(ReportStatus::Delivered, Reason::new(ReasonCode::Ok))),
            MailStatus::Bounced(reason) => {
                Some(report_event(self.bounce_status(&delivery, &provider_ref, &reason), reason))
            }
            MailStatus::AddressUnresolved(reason) => Some(report_event(ReportStatus::Bounced, reason)),
            MailStatus::Opened => return self.record_engagement(&delivery, Engagement::Opened, accepted_event).await,
            MailStatus::Clicked => return self.record_engagement(&delivery, Engagement::Clicked, accepted_event).await,
            MailStatus::Unsubscribed => None,
            MailStatus::Complained => Some(DeliveryEvent::Receipt(ReceiptKind::Complained)),
        };
        // Suppress first, because once the event is applied a repeated receipt counts as a duplicate.
        let mail_event = MailEvent { provider, mark, event_id: &receipt.event_id, status: &verdict };
        let outcome = self.suppress_unless_recorded(&delivery, &mail_event, event.as_ref()).await?;
        match (&verdict, accepted_event) {
            (MailStatus::Unsubscribed, accepted_event) => {
                self.record_engagement(&delivery, Engagement::Unsubscribed, accepted_event).await?;
            }
            (MailStatus::Complained, _) if mark.send != delivery.send && has_complaint(&delivery) => {
                return Ok(outcome);
            }
            (MailStatus::Complained, Some(accepted_event)) => {
                self.delivery_service.apply_delivery_event(delivery.clone(), &accepted_event).await?;
            }
            _ => {}
        }
        let Some(event) = event else { return Ok(outcome) };
        let recorded = self.apply_receipt_event(provider, delivery.clone(), &event).await?;
        if mark.send == delivery.send {
            self.update_streak(&delivery, &verdict).await?;
        }
        Ok(if outcome == ReceiptOutcome::Applied && recorded != ReceiptOutcome::Duplicate { outcome } else { recorded })
    }

    async fn apply_without_record(
        &self,
        provider: &str,
        mark: DeliveryMark,
        receipt: &MailReceipt,
    ) -> Result<ReceiptOutcome, StoreError> {
        if let Some(origin) = MailOrigin::open(&self.platform.secret, mark.delivery, mark.send, &receipt.sealed_origin)
            && let Some(status) = &self.verdict_for_address(&origin.address_hash, receipt)
            && let event = (MailEvent { provider, mark, event_id: &receipt.event_id, status })
            && event.suppression_kind().is_some()
        {
            // The person may have been erased, so not even a mask of the address is stored.
            return self.suppress_for(&event, origin, REDACTED_ADDRESS, None).await;
        }
        Ok(ReceiptOutcome::NotFound)
    }

    /// The record recognises the repeat of an event that an earlier release applied. It does not say which address a
    /// complaint was about.
    async fn suppress_unless_recorded(
        &self,
        delivery: &Delivery,
        mail_event: &MailEvent<'_>,
        event: Option<&DeliveryEvent>,
    ) -> Result<ReceiptOutcome, StoreError> {
        if mail_event.suppression_kind().is_none() {
            return Ok(ReceiptOutcome::Ignored);
        }
        let send = mail_event.mark.send;
        let is_duplicate = |event: &DeliveryEvent| {
            matches!(self.delivery_service.decide_transition(delivery, event.clone()), Err(StepError::Duplicate))
        };
        let is_earlier_complaint = *mail_event.status == MailStatus::Complained && send != delivery.send;
        if delivery.former_addresses.is_empty()
            && (event.is_some_and(is_duplicate) || is_earlier_complaint && has_complaint(delivery))
        {
            return Ok(ReceiptOutcome::Duplicate);
        }
        let Some(notification) = self.find_notification(delivery).await? else { return Ok(ReceiptOutcome::NotFound) };
        let origin = MailOrigin::new(&self.platform.secret, &notification, delivery, send);
        self.suppress_for(mail_event, origin, delivery.address_of_send(send).1, Some(&notification)).await
    }

    async fn record_engagement(
        &self,
        delivery: &Delivery,
        kind: Engagement,
        accepted_event: Option<DeliveryEvent>,
    ) -> Result<ReceiptOutcome, StoreError> {
        if let Some(accepted_event) = accepted_event {
            self.delivery_service.apply_delivery_event(delivery.clone(), &accepted_event).await?;
        }
        self.delivery_service.record_engagement(delivery.id, kind).await
    }

    /// Returns `Undelivered` for an account error, which fails the delivery so that it can be redriven. Not if a relay
    /// accepted the email under another id, which would count as still in transit and keep the delivery `accepted`.
    fn bounce_status(&self, delivery: &Delivery, provider_ref: &str, reason: &Reason) -> ReportStatus {
        let is_same_id = delivery.provider_ref.as_deref().is_none_or(|accepted_ref| accepted_ref == provider_ref);
        let has_failed_before = delivery.reports().any(DeliveryReport::is_failure);
        if reason.code.is_account_or_sender_error() && (is_same_id || has_failed_before) {
            ReportStatus::Undelivered
        } else {
            ReportStatus::Bounced
        }
    }

    async fn apply_receipt_event(
        &self,
        provider: &str,
        delivery: Delivery,
        event: &DeliveryEvent,
    ) -> Result<ReceiptOutcome, StoreError> {
        Ok(match self.delivery_service.apply_delivery_event(delivery, event).await? {
            TransitionOutcome::Written(_) => {
                if let DeliveryEvent::Reported { report, .. } = event
                    && report.reason.code.is_account_or_sender_error()
                {
                    self.emit_account_error(provider, report.reason.code);
                }
                ReceiptOutcome::Applied
            }
            TransitionOutcome::Rejected(StepError::Duplicate, current) => {
                self.emit_duplicate_receipt(&current);
                ReceiptOutcome::Duplicate
            }
            TransitionOutcome::Rejected(..) => ReceiptOutcome::Ignored,
            TransitionOutcome::NotFound => ReceiptOutcome::NotFound,
        })
    }

    /// Returns the provider's id for the email or, if neither the receipt nor the delivery has one, the key of its
    /// Message-ID.
    async fn provider_ref_for_report(
        &self,
        delivery: &Delivery,
        receipt: &MailReceipt,
        send: u32,
    ) -> Result<String, StoreError> {
        let known_ref = delivery.reports().map(|report| &report.provider_ref).chain(&delivery.provider_ref).next();
        if let Some(provider_ref) = receipt.provider_ref.as_ref().or(known_ref) {
            return Ok(provider_ref.clone());
        }
        let key = match self.find_notification(delivery).await? {
            Some(notification) => notification.message_key(send),
            None => delivery.id.send_key(send),
        };
        Ok(key.to_string())
    }

    pub(super) async fn find_notification(&self, delivery: &Delivery) -> Result<Option<Notification>, StoreError> {
        // A delivery does not record its environment, so try each environment that really sends.
        let configured_environments: Vec<String> = (self.platform.policy)().environments.keys().cloned().collect();
        for environment in ["live".to_owned()].into_iter().chain(configured_environments) {
            let owner = Owner { tenant: delivery.tenant.clone(), environment };
            if let Some(record) = self.deliveries.read(&owner, delivery.notification).await? {
                return Ok(Some(record.notification));
            }
        }
        Ok(None)
    }

    /// Returns the receipt's verdict on the address of the send. Failing that, for a bounce email, returns the
    /// verdict on the address it was forwarded to.
    fn verdict_for_address(&self, address_hash: &str, receipt: &MailReceipt) -> Option<MailStatus> {
        let is_own_address = |entry: &&RecipientStatus| {
            let hash = entry
                .recipient
                .as_ref()
                .map(|recipient| address::hash(&self.platform.secret, ChannelKind::Email, &recipient.0));
            // A complaint matches regardless of its address, because reports omit or falsify the complainant's address
            // to protect them.
            entry.status == MailStatus::Complained || hash.is_none_or(|hash| hash == address_hash)
        };
        if let Some(own_status) = receipt.statuses.iter().find(is_own_address) {
            return Some(own_status.status.clone());
        }
        match &receipt.statuses.first().filter(|_| receipt.is_returned_mail)?.status {
            // The bounce is about a forwarding target, so do not report the original address as nonexistent: it may
            // well exist, and may forward to other addresses too.
            MailStatus::Bounced(reason) | MailStatus::AddressUnresolved(reason)
                if reason.code == ReasonCode::NoSuchRecipient =>
            {
                Some(MailStatus::Bounced(Reason { code: ReasonCode::RecipientRefused, ..reason.clone() }))
            }
            other => Some(other.clone()),
        }
    }
}

fn has_complaint(delivery: &Delivery) -> bool {
    delivery
        .timeline
        .entries
        .iter()
        .any(|entry| entry.event == TimelineEvent::Receipt { kind: ReceiptKind::Complained })
}
