//! Reads the time zones of recipients whose messages have waited, so that quiet hours follow a person who has moved.

use std::collections::BTreeMap;

use belfry_core::policy::Policy;
use belfry_core::policy::consent::Consent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::RecipientStore;
use belfry_domain::{DeliveryId, UnixMs};
use futures::future::join_all;

use crate::admission::AdmissionInput;

pub(super) struct ZoneQuery {
    delivery: DeliveryId,
    owner: Owner,
    recipient: String,
    brand: Option<String>,
    accepted_at: UnixMs,
    class_has_quiet_hours: bool,
}

impl ZoneQuery {
    pub fn new(policy: &Policy, AdmissionInput { delivery, notification, .. }: AdmissionInput<'_>) -> Option<Self> {
        let recipient = delivery.recipient_id(notification).filter(|_| delivery.has_waited(notification))?;
        Some(Self {
            delivery: delivery.id,
            owner: Owner::from_notification(notification),
            recipient: recipient.to_owned(),
            brand: notification.brand.clone(),
            accepted_at: notification.created_at,
            class_has_quiet_hours: policy.admission_rules(&delivery.class).quiet_hours.is_some(),
        })
    }
}

/// Returns the zones that were stored after the messages were accepted, for those that have quiet hours. An older one is
/// in the message already, unless its request named another. A failed read becomes the error of its delivery's consent.
pub(super) async fn load_new(
    recipients: &dyn RecipientStore,
    mut queries: Vec<ZoneQuery>,
    consents: &mut BTreeMap<DeliveryId, Result<Consent, StoreError>>,
) -> BTreeMap<DeliveryId, String> {
    queries.retain(|query| {
        let consent = consents.get(&query.delivery).and_then(|consent| consent.as_ref().ok());
        query.class_has_quiet_hours || consent.is_some_and(|consent| consent.has_quiet_hours(query.brand.as_deref()))
    });
    let reads = Vec::from_iter(queries.iter().map(|query| recipients.get_recipient(&query.owner, &query.recipient)));
    let mut zones = BTreeMap::new();
    for (query, read) in queries.iter().zip(join_all(reads).await) {
        match read {
            Ok(Some(stored)) => {
                zones.extend(stored.profile.time_zone_since(query.accepted_at).map(|zone| (query.delivery, zone)));
            }
            Err(error @ StoreError::Unavailable(_)) => drop(consents.insert(query.delivery, Err(error))),
            Ok(None) | Err(_) => {}
        }
    }
    zones
}
