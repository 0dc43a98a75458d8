//! Adds each digest item to its slot before it is accepted, so that a crash in between cannot leave it out of the digest.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::destination::DestinationMap;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner, PlannedNotification};
use belfry_core::ports::digests::JoinSlotRequest;
use belfry_domain::address_change::AddressRule;
use belfry_domain::digest::{DigestRules, DigestSlot};
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Delivery, DeliveryEvent, DeliveryId, Key, Notification, NotificationId, StepContext, step};

use crate::IntakeService;
use crate::digest_items::{digest_group_key, group_key_for};

impl IntakeService {
    /// Adds the digest items in `batch` to their slots.
    ///
    /// # Errors
    /// [`StoreError`]: nothing is accepted. Retrying completes the operation.
    pub(super) async fn assign_digest_slots(&self, batch: &mut [PlannedNotification]) -> Result<(), StoreError> {
        let policy = (self.platform.policy)();
        let mut delivery_positions = Vec::new();
        let mut items = Vec::new();
        for (batch_index, new_notification) in batch.iter().enumerate() {
            let notification = &new_notification.notification;
            let (Some(rules), Some(class)) =
                (policy.admission_rules(&notification.class).digest, policy.classes.get(&notification.class))
            else {
                continue;
            };
            let deliveries = new_notification.deliveries.iter().enumerate();
            for (delivery_index, delivery) in
                deliveries.filter(|(_, delivery)| delivery.state.is_waiting() && delivery.digest_membership.is_none())
            {
                delivery_positions.push((batch_index, delivery_index, class));
                let follows_profile = policy.address_rule(delivery, notification) == AddressRule::Follow;
                items.push(DigestItem { notification, delivery, rules, follows_profile });
            }
        }
        let mut join_requests = self.join_requests(&items).await?;
        if self.deliveries.live_store().is_some() {
            let ids = delivery_positions.iter().map(|(batch_index, ..)| batch[*batch_index].notification.id).collect();
            let mut has_tombstone = self.have_tombstones(ids).await?.into_iter();
            join_requests.retain(|_| has_tombstone.next() != Some(true));
        }
        let slots = self.join_new_digest_items(join_requests).await?;
        for (batch_index, delivery_index, class) in delivery_positions {
            let delivery = &mut batch[batch_index].deliveries[delivery_index];
            let step_context = StepContext {
                now: delivery.created_at,
                jitter: 0,
                outbox: OutboxUse::Chosen,
                expects_receipts: false,
                duplicate_protection: DuplicateProtection::None,
            };
            let Some(digest_slot) = slots.get(&delivery.id) else { continue };
            if let Ok(transition) = step(delivery, class, DeliveryEvent::JoinedDigestSlot(*digest_slot), step_context) {
                *delivery = transition.next;
            }
        }
        Ok(())
    }

    /// Returns each item's request, reading the stored destinations in batches.
    async fn join_requests(&self, items: &[DigestItem<'_>]) -> Result<Vec<JoinSlotRequest>, StoreError> {
        let keys: BTreeSet<Key> = items.iter().filter_map(DigestItem::destinations_key).collect();
        let mut destinations = BTreeMap::new();
        for keys in Vec::from_iter(keys).chunks(MAX_BATCH_ITEMS) {
            let stored = Box::pin(self.platform.vault.get_all::<DestinationMap>(keys.to_vec())).await?;
            destinations.extend(keys.iter().copied().zip(stored.into_iter().map(Option::unwrap_or_default)));
        }
        Ok(items.iter().map(|item| item.join_request(&destinations)).collect())
    }

    /// Returns whether each id has a tombstone, which is all that remains in the live store of a record that has moved
    /// to the history store.
    async fn have_tombstones(&self, ids: Vec<NotificationId>) -> Result<Vec<bool>, StoreError> {
        let reads: Vec<_> = ids.into_iter().map(|id| self.deliveries.get_tombstone(id)).collect();
        Ok(futures::future::try_join_all(reads).await?.iter().map(Option::is_some).collect())
    }

    /// Adds deliveries to their digest slots, skipping those that are already stored. A duplicate would take up another
    /// item's capacity in the currently open slot.
    async fn join_new_digest_items(
        &self,
        join_requests: Vec<JoinSlotRequest>,
    ) -> Result<BTreeMap<DeliveryId, DigestSlot>, StoreError> {
        let mut slots = BTreeMap::new();
        for batch in join_requests.chunks(MAX_BATCH_ITEMS) {
            let ids: Vec<DeliveryId> = batch.iter().map(|request| request.item).collect();
            let stored_deliveries = self.deliveries.without_history().load(ids).await?;
            let stored_ids: BTreeSet<DeliveryId> = stored_deliveries.into_iter().map(|delivery| delivery.id).collect();
            let new_requests: Vec<JoinSlotRequest> =
                batch.iter().filter(|request| !stored_ids.contains(&request.item)).cloned().collect();
            if new_requests.is_empty() {
                continue;
            }
            let ids: Vec<DeliveryId> = new_requests.iter().map(|request| request.item).collect();
            slots.extend(ids.into_iter().zip(self.digests.join_digest_slots(new_requests).await?));
        }
        Ok(slots)
    }
}

struct DigestItem<'a> {
    notification: &'a Notification,
    delivery: &'a Delivery,
    rules: DigestRules,
    follows_profile: bool,
}

impl DigestItem<'_> {
    fn destinations_key(&self) -> Option<Key> {
        let recipient = self.delivery.destination_id().and(self.notification.recipient.as_deref())?;
        Some(Owner::from_notification(self.notification).destinations_key(recipient))
    }

    /// Like [`digest_group_key`], but a stored destination keeps its key when its URL is rotated. The key is not just
    /// the destination's id, because a new destination with that id would then get the old one's items.
    fn stable_group_key(&self, destinations: &BTreeMap<Key, DestinationMap>) -> Key {
        let Self { notification, delivery, .. } = self;
        if self.follows_profile {
            // This digest follows a changed profile, so it must not include items whose request named the address.
            return group_key_for(notification, delivery, &format!("profile/{}", delivery.address_hash));
        }
        let stored = self.destinations_key().and_then(|key| destinations.get(&key));
        let Some((id, stored)) = delivery.destination_id().zip(stored) else {
            return digest_group_key(notification, delivery);
        };
        let destination = stored.get(id).filter(|destination| destination.hash == delivery.address_hash);
        let hash =
            destination.and_then(|destination| destination.first_hash.as_ref()).unwrap_or(&delivery.address_hash);
        group_key_for(notification, delivery, &format!("{id}/{hash}"))
    }

    fn join_request(&self, destinations: &BTreeMap<Key, DestinationMap>) -> JoinSlotRequest {
        JoinSlotRequest {
            group_key: self.stable_group_key(destinations),
            item: self.delivery.id,
            owner: Owner::from_notification(self.notification),
            at: self.delivery.due_at.max(self.delivery.created_at),
            rules: self.rules,
        }
    }
}
