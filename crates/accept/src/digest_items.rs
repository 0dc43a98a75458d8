//! Digest items: notifications of a class that is batched into digests. Each item is added to its digest slot before it
//! is accepted, so that a crash in between cannot leave it out of the digest.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::destination::DestinationMap;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, NewNotification, Owner};
use belfry_core::ports::digests::JoinSlotRequest;
use belfry_domain::address_change::AddressRule;
use belfry_domain::device::DEVICE_SLOT_PREFIX;
use belfry_domain::digest::{self, DigestRules, DigestSlot};
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{
    Class, Delivery, DeliveryEvent, DeliveryId, Key, Notification, NotificationId, StepContext, UnixMs, step,
};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::instant::rfc3339;
use belfry_request::json::Node;
use belfry_templates::cells::Cells;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::IntakeService;

/// Maximum size of one item's data, since a digest holds the data of many.
pub const MAX_ITEM_BYTES: usize = 64 * 1024;

/// Reads the digest key and checks the other rules that differ for a digest class.
pub(super) fn read_digest_key(
    request: &mut super::request::NewNotification<'_>,
    node: &Node<'_>,
    class: Option<&Class>,
    is_digest_class: bool,
    problems: &mut Problems,
) -> Option<String> {
    let key = request.digest.take(problems);
    let Some(class) = class else { return key };
    if !is_digest_class {
        if request.digest.is_present() {
            problems.add("/digest", format!("is allowed only in a digest class; {} is not one", class.name));
        }
        return None;
    }
    let class_name = &class.name;
    if request.content.is_present() {
        problems.add(
            "/content",
            format!("is not allowed: {class_name} is a digest class, and a digest requires a template"),
        );
    }
    if request.collapse.is_present() {
        problems.add(
            "/collapse",
            format!("is not allowed: {class_name} is a digest class, and digest items cannot replace each other"),
        );
    }
    let data_size = node.member("data").map_or(0, |node| node.raw.len());
    if data_size > MAX_ITEM_BYTES {
        let detail = format!("must be at most {MAX_ITEM_BYTES} bytes in a digest class, got {data_size}");
        problems.add("/data", detail);
    }
    key
}

/// Wraps an item's data as the template data of a one-item digest.
pub(super) fn single_item_digest_data(data: &str, received_at: UnixMs) -> String {
    build_digest_data(&[format!("{{\"at\":\"{}\",\"data\":{data}}}", rfc3339(received_at))])
}

/// Builds a digest's template data from the JSON texts of its items, each in the format used by
/// [`single_item_digest_data`].
pub fn build_digest_data<T: AsRef<str>>(items: &[T]) -> String {
    let item_jsons: Vec<&str> = items.iter().map(AsRef::as_ref).collect();
    format!("{{\"items\":[{}],\"count\":{}}}", item_jsons.join(","), items.len())
}

/// An item's stored template data: a digest of one item.
#[derive(Deserialize)]
struct DigestData<'a> {
    #[serde(borrow)]
    items: Vec<&'a RawValue>,
}

/// A digest item as it is stored. The JSON text is borrowed, so numbers keep every digit.
pub struct FrozenItem<'a> {
    pub json: &'a str,
    /// The [`Cells`] of the one-item digest, if the item is a row of a table.
    cells: Option<&'a RawValue>,
}

impl FrozenItem<'_> {
    /// Returns the number of bytes that the item adds to a digest's inputs.
    pub fn size(&self) -> usize {
        self.json.len() + self.cells.map_or(0, |cells| cells.get().len())
    }

    /// Returns the typed table cells of the item's data, if the item is a row of a table.
    pub fn cells(&self) -> Option<Cells> {
        serde_json::from_str::<Cells>(self.cells?.get()).ok()?.items.pop().flatten()
    }
}

/// Extracts the item from a notification's stored render inputs, undoing [`single_item_digest_data`].
pub fn extract_item(inputs: &str) -> Option<FrozenItem<'_>> {
    #[derive(Deserialize)]
    struct FrozenInputs<'a> {
        #[serde(borrow)]
        source: FrozenSource<'a>,
    }
    #[derive(Deserialize)]
    struct FrozenSource<'a> {
        #[serde(borrow)]
        template: FrozenTemplate<'a>,
    }
    #[derive(Deserialize)]
    struct FrozenTemplate<'a> {
        #[serde(borrow)]
        data: &'a RawValue,
        #[serde(borrow)]
        cells: Option<&'a RawValue>,
    }
    let frozen: FrozenInputs<'_> = serde_json::from_str(inputs).ok()?;
    let digest_data: DigestData<'_> = serde_json::from_str(frozen.source.template.data.get()).ok()?;
    Some(FrozenItem { json: digest_data.items.first().copied()?.get(), cells: frozen.source.template.cells })
}

/// Maps a problem in the one-item digest back to the corresponding field of the request.
pub(super) fn to_request_problem(problem: FieldProblem) -> FieldProblem {
    let pointer = match problem.pointer.strip_prefix("/data/items/0/data") {
        Some(rest) => format!("/data{rest}"),
        None if problem.pointer.starts_with("/data/") => "/data".to_owned(),
        None => problem.pointer,
    };
    FieldProblem { pointer, ..problem }
}

/// Returns the key shared by items that go into the same digest. A stored device keeps its key when its token changes.
pub(super) fn digest_group_key(notification: &Notification, delivery: &Delivery) -> Key {
    group_key_for(notification, delivery, &delivery.address_hash)
}

fn group_key_for(notification: &Notification, delivery: &Delivery, address: &str) -> Key {
    let or_empty = |name: &Option<String>| name.clone().unwrap_or_default();
    let template = notification.template.as_ref();
    let [template_name, version, locale] = [
        template.map(|reference| &reference.name),
        template.map(|reference| &reference.version),
        template.map(|reference| &reference.locale),
    ]
    .map(|part| part.map_or("", String::as_str));
    let device_identity = format!("{}/{}", or_empty(&notification.recipient), delivery.slot);
    let address = if delivery.slot.starts_with(DEVICE_SLOT_PREFIX) { device_identity.as_str() } else { address };
    let digest_key = or_empty(&notification.digest_key);
    let channel = delivery.channel.name();
    // Preferences apply per recipient, and pauses and cancellations per group, so a digest must not mix recipients or
    // groups.
    let (recipient, group_name) = (or_empty(&notification.recipient), or_empty(&notification.group));
    // Items scheduled for later must neither be sent with items due now nor delay them.
    let scheduled_for =
        if delivery.due_at > delivery.created_at { delivery.due_at.0.to_string() } else { String::new() };
    let key = digest::digest_group_key([
        &notification.tenant,
        &notification.environment,
        &notification.class,
        &digest_key,
        template_name,
        version,
        locale,
        channel,
        address,
        &recipient,
        &group_name,
        &scheduled_for,
    ]);
    // A digest has one sender and one design, so the brand is part of the key. Without a brand the key is left
    // unchanged, so that it still matches slots that are already open.
    let key =
        notification.brand.as_deref().map_or(key, |brand| digest::digest_group_key([key.to_string().as_str(), brand]));
    // Likewise the category, whose opt-outs and unsubscribe link apply to the whole digest.
    let with_category = |category| digest::digest_group_key([key.to_string().as_str(), "category", category]);
    notification.category.as_deref().map_or(key, with_category)
}

impl IntakeService {
    /// Adds the digest items in `batch` to their slots.
    ///
    /// # Errors
    /// [`StoreError`]: nothing is accepted. Retrying completes the operation.
    pub(super) async fn assign_digest_slots(&self, batch: &mut [NewNotification]) -> Result<(), StoreError> {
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

    /// Like [`digest_group_key`], but a stored destination keeps its key when its URL is rotated. Its id alone would
    /// not do: the id's next holder would get the earlier items.
    fn stable_group_key(&self, destinations: &BTreeMap<Key, DestinationMap>) -> Key {
        let Self { notification, delivery, .. } = self;
        if self.follows_profile {
            // An item whose request had the address must not follow with it.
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
