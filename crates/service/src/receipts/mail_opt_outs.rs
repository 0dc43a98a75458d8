//! Turns a complaint, an unsubscribe or a hard bounce into a suppression of the address that the send went to. This
//! needs no record of the delivery.

use std::time::Duration;

use belfry_core::crypto::links::LinkedAddress;
use belfry_core::crypto::mail_mark::DeliveryMark;
use belfry_core::crypto::mail_origin::MailOrigin;
use belfry_core::crypto::vault::Document;
use belfry_core::observe::{BounceIgnoredReason, ProviderEvent, TelemetryEvent};
use belfry_core::policy::bounces::UNRESOLVED_ADDRESS_SUPPRESSION;
use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::mail_receipts::{MailStatus, ReceiptOutcome};
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::suppressions::{OnConflict, PutSuppressionResult, SuppressionEntry};
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{ChannelKind, Notification, ReasonCode, UnixMs};
use serde::{Deserialize, Serialize};

use super::ReceiptService;

/// How long a repeat is recognised. Providers retry for days, but an operator may replay an archive of events.
const REPEAT_WINDOW: Duration = Duration::from_secs(400 * 24 * 3_600);

/// Says that an event has been applied, so that its repeat does not restore a suppression that was lifted since.
#[derive(Serialize, Deserialize)]
struct AppliedEvent(UnixMs);

impl Document for AppliedEvent {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.0)
    }
}

/// What a provider reports of one send.
pub(super) struct MailEvent<'a> {
    pub provider: &'a str,
    pub mark: DeliveryMark,
    pub event_id: &'a str,
    pub status: &'a MailStatus,
}

impl MailEvent<'_> {
    pub fn suppression_kind(&self) -> Option<SuppressionKind> {
        match self.status {
            MailStatus::Bounced(reason) if reason.code == ReasonCode::NoSuchRecipient => {
                Some(SuppressionKind::HardBounce)
            }
            MailStatus::AddressUnresolved(_) => Some(SuppressionKind::HardBounce),
            MailStatus::Complained => Some(SuppressionKind::Complaint),
            MailStatus::Unsubscribed => Some(SuppressionKind::Unsubscribe),
            _ => None,
        }
    }

    /// Tells the events of one send apart. A person can unsubscribe through the same email more than once.
    fn identity(&self) -> [&str; 2] {
        match self.status {
            MailStatus::Unsubscribed => ["unsubscribed", self.event_id],
            MailStatus::Complained => ["complained", ""],
            MailStatus::AddressUnresolved(_) => ["unresolved", ""],
            _ => ["bounced", ""],
        }
    }
}

impl ReceiptService {
    /// Stores an entry that `person` has caused. Without the notification, only this hash of their id is known.
    async fn store_entry_of(
        &self,
        owner: &Owner,
        entry: SuppressionEntry,
        person: Option<String>,
        notification: Option<&Notification>,
    ) -> Result<PutSuppressionResult, StoreError> {
        let Some(person) = person.filter(|_| entry.kind == SuppressionKind::Unsubscribe) else {
            return self.preferences.store_suppression(owner, entry, None, OnConflict::KeepLonger).await;
        };
        let maker = match notification.and_then(|notification| notification.recipient.clone()) {
            Some(recipient) => RecipientRef { owner: owner.clone(), recipient },
            None => RetainedOptOuts::location_of_hash(owner, person),
        };
        let sent_at = notification.map_or(entry.since, |notification| notification.created_at);
        if self.preferences.has_new_owner(&maker, &entry.address_hash, sent_at).await? {
            self.preferences.unsubscribe_reused_id(&maker, entry, OnConflict::KeepLonger).await
        } else {
            self.preferences.store_suppression(owner, entry, Some(&maker), OnConflict::KeepLonger).await
        }
    }

    /// Stores the suppression that the event calls for, once.
    pub(super) async fn suppress_for(
        &self,
        event: &MailEvent<'_>,
        origin: MailOrigin,
        address_mask: &str,
        notification: Option<&Notification>,
    ) -> Result<ReceiptOutcome, StoreError> {
        let Some(kind) = event.suppression_kind() else { return Ok(ReceiptOutcome::Ignored) };
        let MailOrigin { owner, category, brand, address_hash, person } = origin;
        let vault = &self.platform.vault;
        let [name, event_id] = event.identity();
        let key = owner.document_key("mail event", &[&event.mark.to_string(), name, event_id]);
        if vault.get::<AppliedEvent>(key).await.or_else(StoreError::absent_if_missing_key)?.is_some() {
            return Ok(ReceiptOutcome::Duplicate);
        }
        let now = self.platform.clock.now();
        let address = LinkedAddress { channel: ChannelKind::Email, hash: address_hash, mask: address_mask.to_owned() };
        let mut entry = SuppressionEntry::new(address, kind, event.mark.delivery.to_string(), now);
        match event.status {
            MailStatus::Bounced(reason) => entry.note.clone_from(&reason.detail),
            MailStatus::AddressUnresolved(reason) => {
                entry.note.clone_from(&reason.detail);
                entry.until = Some(now.plus(UNRESOLVED_ADDRESS_SUPPRESSION));
            }
            // From the category and the workspace, as Belfry's own link in that email would.
            MailStatus::Unsubscribed => {
                let workspace = self.brands.workspace(&owner, brand.as_deref()).await;
                entry.brand = workspace.or_else(StoreError::absent_if_missing_key)?.map(|brand| brand.id.clone());
                entry.category = Some(category);
            }
            _ => {}
        }
        let result = self.store_entry_of(&owner, entry, person, notification).await?;
        if matches!(result, PutSuppressionResult::TooMany) {
            let provider = event.provider.to_owned();
            let event = ProviderEvent::BounceIgnored { reason: BounceIgnoredReason::TooManySuppressions };
            self.platform.telemetry.record(&TelemetryEvent::Provider { provider, event });
        }
        // Last, so that a crash loses no suppression.
        vault.replace(key.into(), |applied| *applied = Some(AppliedEvent(now.plus(REPEAT_WINDOW)))).await?;
        Ok(ReceiptOutcome::Applied)
    }
}
