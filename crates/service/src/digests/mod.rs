//! Builds digests from a slot: the items of one digest group up to one end time. The steps are ordered so that a crash
//! between any two neither loses nor duplicates an item. First, each item is marked as about to join the digest, after
//! which it can no longer be cancelled. Next, the digest is accepted, with its member list, under an id derived from
//! the slot. Finally, the items' own deliveries are ended as merged. A worker that runs after a crash, or concurrently,
//! finds the digest by that id and follows its member list.

pub mod worker;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_accept::Intake;
use belfry_accept::address_slot::AddressSlot;
use belfry_accept::content_check::ContentCheck;
use belfry_accept::digest_items::{FrozenItem, build_digest_data, extract_item};
use belfry_accept::links::{LinkContext, LinkSealer};
use belfry_accept::loader::ReferenceLoader;
use belfry_accept::plan::{Arrival, PlanContext, plan};
use belfry_accept::submission::Submission;
use belfry_core::observe::TelemetryEvent;
use belfry_core::platform::Platform;
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{AcceptResult, DeliveryStore, Owner, PlannedNotification, WriteResult};
use belfry_core::ports::digests::{DigestStore, DueSlot};
use belfry_domain::digest::{DigestSlot, MERGE_GRACE_PERIOD};
use belfry_domain::ending::OutboxUse;
use belfry_domain::notification::{Fingerprint, NotificationRecord};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::step::{StepError, step};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Class, Delivery, DeliveryEvent, DeliveryId, NotificationId, StepContext, UnixMs, hex};
use belfry_request::caller::Caller;
use belfry_request::warnings::Warnings;
use belfry_sandbox::{Purpose, Requester};
use belfry_templates::RenderRules;
use belfry_templates::cells::Cells;
use belfry_templates::inputs::{ContentSource, Destinations, RenderInputs};
use belfry_templates::people::People;
use futures::{StreamExt as _, stream};
use serde_json::value::RawValue;

use crate::deliveries::DeliveryService;

/// Number of records read concurrently.
const MAX_CONCURRENT_READS: usize = 16;

/// Maximum size of the stored data of a digest's items, since a digest is accepted in one step and sent as one message.
const MAX_DIGEST_BYTES: usize = 192 * 1024;

/// Maximum number of digests (parts) built from one slot in one pass. The next pass builds the rest.
const MAX_PARTS_PER_PASS: u32 = 64;

/// Result of building a slot's digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushOutcome {
    /// No item is waiting in the slot any more.
    Complete,
    /// Some items are claimed by a worker or not yet stored, or their class is not currently configured. The slot must
    /// be checked again.
    RetryLater,
}

/// A delivery waiting to be merged into a digest.
struct DigestItem {
    record: NotificationRecord,
    /// Index into the record's deliveries.
    delivery_index: usize,
    inputs_json: String,
}

/// A slot's items, classified by their current state.
#[derive(Default)]
struct SlotScan {
    /// Waiting items, oldest first.
    items: Vec<DigestItem>,
    /// Items that were never accepted, have ended, or belong to another slot.
    ids_to_remove: Vec<DeliveryId>,
    has_claimed_items: bool,
    /// Whether some items have no record yet and may be about to be accepted.
    has_pending_accepts: bool,
}

/// Result of rendering and planning a digest.
enum DigestPlan {
    Planned(Box<PlannedNotification>),
    /// Rendering the template timed out.
    RenderTimeout,
    /// Rendering failed; a digest with fewer items may succeed.
    Unrenderable,
}

impl DigestItem {
    fn delivery(&self) -> &Delivery {
        &self.record.deliveries[self.delivery_index]
    }

    fn id(&self) -> NotificationId {
        self.record.notification.id
    }
}

/// Builds and stores the digests of due slots.
#[derive(Clone)]
pub struct DigestService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) loader: Arc<ReferenceLoader>,
    pub(crate) link_sealer: Arc<LinkSealer>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) digests: Arc<dyn DigestStore>,
    pub(crate) delivery_service: DeliveryService,
}

impl DigestService {
    /// Builds the digests of a due slot and ends their items. Safe to repeat and to run concurrently.
    ///
    /// # Errors
    /// [`StoreError`]: retrying continues the operation.
    pub async fn flush_slot(&self, due_slot: &DueSlot) -> Result<FlushOutcome, StoreError> {
        let slot = due_slot.slot;
        let mut part_index = 0;
        for _ in 0..MAX_PARTS_PER_PASS {
            let scan = self.scan_slot(due_slot).await?;
            self.digests.leave_digest_slot(slot, scan.ids_to_remove).await?;
            // A slot that filled up before its end time waits for items that have joined but are not stored yet. After
            // an outage, it waits for those that the engine has claimed to put them back. Otherwise its digest would be
            // split.
            let should_wait =
                scan.has_claimed_items || scan.has_pending_accepts && self.platform.clock.now() < slot.ends_at;
            if scan.items.is_empty() || should_wait {
                return Ok(if scan.has_claimed_items || scan.has_pending_accepts {
                    FlushOutcome::RetryLater
                } else {
                    FlushOutcome::Complete
                });
            }
            let policy = (self.platform.policy)();
            let DigestItem { record, delivery_index, .. } = &scan.items[0];
            let channel = record.deliveries[*delivery_index].channel;
            let is_held = policy.held.includes(
                &record.notification.class,
                &record.notification.environment,
                [channel].into_iter(),
            );
            let Some(class) = policy.classes.get(&record.notification.class).filter(|_| !is_held) else {
                return Ok(FlushOutcome::RetryLater);
            };
            let stored_members = self.find_unfinished_part(due_slot, &mut part_index, &scan.items).await?;
            let digest_id = slot.digest_id(part_index);
            let members = match stored_members {
                Some(members) => members,
                None => match self.build_part(due_slot, (part_index, digest_id), scan.items, (&policy, class)).await? {
                    Some(members) => members,
                    None => return Ok(FlushOutcome::RetryLater),
                },
            };
            self.complete_item_merges(slot, digest_id, &members, due_slot).await?;
            part_index += 1;
        }
        Ok(FlushOutcome::RetryLater)
    }

    /// Advances `part` past the parts that earlier passes have finished. Returns that part's members if its digest is
    /// already stored.
    async fn find_unfinished_part(
        &self,
        due_slot: &DueSlot,
        part: &mut u32,
        items: &[DigestItem],
    ) -> Result<Option<BTreeSet<NotificationId>>, StoreError> {
        loop {
            let id = due_slot.slot.digest_id(*part);
            let Some(members) = self.load_digest_members(&due_slot.owner, id).await? else { return Ok(None) };
            if items.iter().any(|item| members.contains(&item.id()) || item.delivery().merging_into() == Some(id)) {
                return Ok(Some(members));
            }
            *part += 1;
        }
    }

    /// Returns the notifications merged into a digest, or `None` if the digest is not stored.
    async fn load_digest_members(
        &self,
        owner: &Owner,
        id: NotificationId,
    ) -> Result<Option<BTreeSet<NotificationId>>, StoreError> {
        if let Some(record) = self.deliveries.read(owner, id).await? {
            return Ok(Some(record.notification.digest_items.into_iter().collect()));
        }
        // A tombstone has no member list, but none of its members can still be waiting.
        Ok(self.deliveries.get_tombstone(id).await?.map(|_| BTreeSet::new()))
    }

    async fn scan_slot(&self, due_slot: &DueSlot) -> Result<SlotScan, StoreError> {
        let ids = self.digests.digest_slot_items(due_slot.slot).await?;
        let read_item = |id: DeliveryId| async move {
            let deliveries = &self.deliveries;
            let Some(record) = deliveries.without_history().read_by_delivery(&due_slot.owner, id).await? else {
                if deliveries.live_store().is_none() {
                    return Ok::<_, StoreError>((id, None));
                }
                // An item that has ended may have moved to the history store. If it cannot be read there, treat it as
                // never accepted.
                let moved_record = deliveries.read_by_delivery(&due_slot.owner, id).await.unwrap_or_default();
                let has_ended = |record: &NotificationRecord| record.deliveries.iter().all(Delivery::has_ended);
                return Ok((id, moved_record.filter(has_ended).map(|record| (record, None))));
            };
            let inputs = deliveries.without_history().get_inputs(record.notification.id).await?;
            Ok((id, Some((record, inputs))))
        };
        let mut reads = stream::iter(ids).map(read_item).buffer_unordered(MAX_CONCURRENT_READS);
        let mut scan = SlotScan::default();
        let now = self.platform.clock.now();
        while let Some(stored_item) = reads.next().await {
            let (id, stored_item) = stored_item?;
            scan.classify(due_slot.slot, id, stored_item, now);
        }
        scan.items.sort_by_key(|item| (item.record.notification.created_at, item.id()));
        Ok(scan)
    }

    /// Builds one digest part with at most as many items as its class allows. Returns its members, or `None` if it
    /// cannot be built now.
    async fn build_part(
        &self,
        due_slot: &DueSlot,
        (part, id): (u32, NotificationId),
        mut items: Vec<DigestItem>,
        (policy, class): (&Policy, &Class),
    ) -> Result<Option<BTreeSet<NotificationId>>, StoreError> {
        // Skip items marked for another digest, which may already contain them.
        items.retain(|item| item.delivery().merging_into().is_none_or(|digest_id| digest_id == id));
        let max_items = policy.admission_rules(&class.name).digest.map_or(usize::MAX, |rules| rules.max_items.into());
        items.truncate(max_items.min(count_items_within_size_limit(&items)));
        let mut item_count = items.len();
        let items = self.mark_items_as_merging(items, id, class).await?;
        // An item has changed since the scan, for example by a claim. Building the digest without it would split it.
        if items.len() < item_count {
            return Ok(None);
        }
        while item_count > 0 {
            // If the items do not fit in one message, retry with half of them; the rest go into later parts.
            let template = items[item_count - 1].record.notification.template.as_ref();
            let content_check = self.loader.frozen_content_check(&due_slot.owner.tenant, template).await?;
            let people = self.people_of(&items[..item_count]).await?;
            match self.plan_digest(due_slot, id, people, (&items[..item_count], &*content_check), (policy, class)).await
            {
                DigestPlan::Planned(new_notification) => {
                    return self.accept_digest(*new_notification, part).await.map(Some);
                }
                DigestPlan::RenderTimeout => return Ok(None),
                DigestPlan::Unrenderable => item_count /= 2,
            }
        }
        Ok(None)
    }

    async fn people_of(&self, items: &[DigestItem]) -> Result<Option<Box<People>>, StoreError> {
        let read = |json: &str| RenderInputs::from_stored(json).ok()?.people;
        let mut people =
            People::merge(&Vec::from_iter(items.iter().map(|item| *read(&item.inputs_json).unwrap_or_default())));
        if let Some(people) = &mut people {
            self.platform.vault.open_actors(&mut people.actors).await?;
        }
        Ok(people)
    }

    async fn accept_digest(
        &self,
        digest: PlannedNotification,
        part: u32,
    ) -> Result<BTreeSet<NotificationId>, StoreError> {
        let mut batch = vec![digest];
        let events = self.intake.apply_suppressions(&mut batch).await.pop().unwrap_or_default();
        let notification = batch[0].notification.clone();
        let item_count = notification.digest_items.len();
        match self.deliveries.accept(batch).await?.pop() {
            Some(AcceptResult::Created) => {
                let created_event = TelemetryEvent::DigestCreated {
                    notification: notification.id,
                    class: notification.class,
                    item_count,
                    part,
                };
                std::iter::once(&created_event).chain(&events).for_each(|event| self.platform.telemetry.report(event));
                Ok(notification.digest_items.into_iter().collect())
            }
            // Another worker stored the digest first, so its member list applies.
            Some(AcceptResult::Duplicate(record)) => Ok(record.notification.digest_items.into_iter().collect()),
            // The digest already exists, but only its tombstone was returned: the record may have moved to a history
            // store that did not answer in time.
            Some(AcceptResult::Tombstoned(_)) => {
                let owner = Owner::from_notification(&notification);
                Ok(self.load_digest_members(&owner, notification.id).await?.unwrap_or_default())
            }
            None => {
                Err(StoreError::Corrupt("the store returned fewer results than the number of items submitted".into()))
            }
        }
    }

    /// Marks the items as about to join the digest, and returns those that are now marked.
    async fn mark_items_as_merging(
        &self,
        items: Vec<DigestItem>,
        digest_id: NotificationId,
        class: &Class,
    ) -> Result<Vec<DigestItem>, StoreError> {
        let mut marked_items = Vec::with_capacity(items.len());
        let (mut pending_items, mut writes) = (Vec::new(), Vec::new());
        for item in items {
            match step(item.delivery(), class, DeliveryEvent::MergeStarted { digest_id }, self.step_context()) {
                Ok(transition) => {
                    writes.push(transition.next.clone());
                    pending_items.push((item, transition));
                }
                // A node that crashed had already marked the item.
                Err(StepError::Duplicate) => marked_items.push(item),
                Err(_) => {}
            }
        }
        if !writes.is_empty() {
            let write_results = self.deliveries.apply(writes).await?;
            for ((item, transition), write_result) in pending_items.into_iter().zip(write_results) {
                if write_result == WriteResult::Done {
                    transition.telemetry.into_iter().for_each(|event| {
                        self.platform.telemetry.record(&TelemetryEvent::transition(&transition.next, event))
                    });
                    marked_items.push(item);
                }
            }
        }
        marked_items.sort_by_key(|item| (item.record.notification.created_at, item.id()));
        Ok(marked_items)
    }

    /// Ends the slot's items that are in the digest, and unmarks those that were marked for it but left out.
    async fn complete_item_merges(
        &self,
        slot: DigestSlot,
        id: NotificationId,
        members: &BTreeSet<NotificationId>,
        due_slot: &DueSlot,
    ) -> Result<(), StoreError> {
        // Read the items again, to see their current state and marks.
        let scan = self.scan_slot(due_slot).await?;
        let mut ids_to_remove = scan.ids_to_remove;
        ids_to_remove
            .extend(scan.items.iter().filter(|item| members.contains(&item.id())).map(|item| item.delivery().id));
        let is_affected =
            |delivery: &&Delivery| members.contains(&delivery.notification) || delivery.merging_into() == Some(id);
        let affected_deliveries = scan.items.iter().map(DigestItem::delivery).filter(is_affected).cloned().collect();
        let event_for = |delivery: &Delivery| match members.contains(&delivery.notification) {
            true => DeliveryEvent::Merged { digest_id: id },
            false => DeliveryEvent::MergeAborted { digest_id: id },
        };
        self.delivery_service.apply_event_to_all(affected_deliveries, event_for).await?;
        self.digests.leave_digest_slot(slot, ids_to_remove).await
    }

    fn step_context(&self) -> StepContext {
        let now = self.platform.clock.now();
        StepContext {
            now,
            jitter: self.platform.rng.next_u64(),
            outbox: OutboxUse::Chosen,
            expects_receipts: false,
            duplicate_protection: DuplicateProtection::None,
        }
    }

    /// Renders and plans the digest of these items.
    async fn plan_digest(
        &self,
        due_slot: &DueSlot,
        id: NotificationId,
        people: Option<Box<People>>,
        (items, content_check): (&[DigestItem], &dyn ContentCheck),
        (policy, class): (&Policy, &Class),
    ) -> DigestPlan {
        let Some(newest_item) = items.last() else { return DigestPlan::Unrenderable };
        let Some((inputs, slot)) = digest_inputs(newest_item, items) else { return DigestPlan::Unrenderable };
        let caller = Caller::background(&due_slot.owner, "");
        let category = &newest_item.record.notification.category;
        let now = self.platform.clock.now();
        let slots = vec![slot];
        let link_context = LinkContext {
            id: Some(id),
            caller: &caller,
            class,
            category: category.as_deref(),
            inputs: &inputs,
            slots: &slots,
            content_check,
            now,
        };
        let links = self.link_sealer.create_links(policy, link_context);
        let inputs = RenderInputs { people, links, ..inputs };
        let requester = Requester::new(&caller.tenant, Purpose::Background);
        let content_hashes = match content_check.render_and_hash(requester, &inputs, &slots, &mut |_, _| {}).await {
            Ok(hashes) => hashes,
            Err(problems) if problems.iter().any(|problem| problem.timed_out) => return DigestPlan::RenderTimeout,
            Err(_) => return DigestPlan::Unrenderable,
        };
        let submission = Submission {
            escalation: None,
            class,
            category: category.clone(),
            inputs,
            slots,
            profile_channels: Vec::new(),
            skipped_devices: Vec::new(),
            skipped_channels: [].into(),
            content_hashes,
            messages: Vec::new(),
            capable_routes: Vec::new(),
            call_channels: Vec::new(),
            scope: common_value(items, |record| &record.notification.scope),
            reference: None,
            group: common_value(items, |record| &record.notification.group),
            collapse: None,
            digest: newest_item.record.notification.digest_key.clone(),
            send_at: None,
            expires_at: None,
            metadata: None,
            warnings: Warnings::default(),
        };
        let members: Vec<NotificationId> = items.iter().map(DigestItem::id).collect();
        let arrival = Arrival { key: String::new(), via: EntryPoint::Digest, traceparent: None };
        let plan_context = PlanContext { policy, secret: &self.platform.secret, caller: &caller, now };
        let mut digest = plan(submission, id, &arrival, self.digest_fingerprint(&members), plan_context);
        digest.notification.digest_items = members;
        inherit_destination(&mut digest, newest_item.delivery());
        inherit_profile_address(&mut digest, items);
        DigestPlan::Planned(Box::new(digest))
    }

    fn digest_fingerprint(&self, members: &[NotificationId]) -> Fingerprint {
        let member_id_bytes: Vec<&[u8]> = members.iter().map(|id| id.0.as_bytes().as_slice()).collect();
        Fingerprint {
            request_hash: hex(&self.platform.secret.hash(&member_id_bytes)),
            field_hashes: BTreeMap::new().into(),
        }
    }
}

impl SlotScan {
    /// Records one item as waiting, claimed, not yet stored or removable. `stored_item` is its record and inputs JSON.
    fn classify(
        &mut self,
        slot: DigestSlot,
        id: DeliveryId,
        stored_item: Option<(NotificationRecord, Option<String>)>,
        now: UnixMs,
    ) {
        let Some((record, inputs)) = stored_item else {
            // An item joins its slot just before it is accepted, so its record appears soon or never.
            if now < slot.ends_at.plus(MERGE_GRACE_PERIOD) {
                self.has_pending_accepts = true;
            } else {
                self.ids_to_remove.push(id);
            }
            return;
        };
        let Some(index) = record.deliveries.iter().position(|candidate| candidate.id == id) else {
            return self.ids_to_remove.push(id);
        };
        let delivery = &record.deliveries[index];
        let is_in_slot = delivery.pending_digest().is_some_and(|membership| membership.slot == slot);
        match inputs {
            Some(inputs)
                if is_in_slot
                    && delivery.state.is_waiting()
                    && (now < delivery.expires_at || delivery.merging_into().is_some()) =>
            {
                self.items.push(DigestItem { record, delivery_index: index, inputs_json: inputs });
            }
            // A worker has claimed the item, to expire it or because its digest was not built in time.
            _ if is_in_slot && !delivery.state.is_waiting() => self.has_claimed_items = true,
            _ => self.ids_to_remove.push(id),
        }
    }
}

/// Returns the value of a field if all items have the same.
fn common_value(items: &[DigestItem], field: fn(&NotificationRecord) -> &Option<String>) -> Option<String> {
    let value = field(&items.first()?.record);
    value.clone().filter(|_| items.iter().all(|item| field(&item.record) == value))
}

/// Returns how many leading items fit within the size limit; at least one.
fn count_items_within_size_limit(items: &[DigestItem]) -> usize {
    let mut total_bytes = 0;
    let within_limit = items.iter().take_while(|item| {
        total_bytes += extract_item(&item.inputs_json).map_or(0, |frozen| frozen.size());
        total_bytes <= MAX_DIGEST_BYTES
    });
    within_limit.count().max(1)
}

/// Gives a digest for a stored destination the address and lane of its item, whose inputs do not hold the URL.
fn inherit_destination(digest: &mut PlannedNotification, item: &Delivery) {
    for delivery in digest.deliveries.iter_mut().filter(|delivery| delivery.destination_id().is_some()) {
        delivery.address_hash.clone_from(&item.address_hash);
        delivery.address_mask.clone_from(&item.address_mask);
        delivery.lane.clone_from(&item.lane);
        delivery.endpoint_generation = item.endpoint_generation;
    }
}

/// Makes a change of address that came after any of the items apply to the digest.
fn inherit_profile_address(digest: &mut PlannedNotification, items: &[DigestItem]) {
    let Some(oldest) = items.iter().find(|item| item.delivery().profile_read_at.is_some()) else { return };
    digest.notification.send_at = oldest.record.notification.send_at.filter(|at| *at <= digest.notification.created_at);
    digest.deliveries.iter_mut().for_each(|delivery| delivery.profile_read_at = oldest.delivery().profile_read_at);
}

/// Builds the digest's inputs: those of the newest item, with the data of all items, addressed to that item's address
/// only.
fn digest_inputs(newest: &DigestItem, items: &[DigestItem]) -> Option<(RenderInputs, AddressSlot)> {
    let delivery = newest.delivery();
    let mut merged_inputs: RenderInputs = serde_json::from_str(&newest.inputs_json).ok()?;
    let ContentSource::Template { template, rules, .. } = merged_inputs.source else { return None };
    // An item was checked only against its own rules.
    let rules_of = |item: &DigestItem| match RenderInputs::from_stored(&item.inputs_json).ok()?.source {
        ContentSource::Template { rules, .. } => Some(rules.max(RenderRules::V5)),
        ContentSource::Inline(_) => None,
    };
    let rules = items.iter().filter_map(rules_of).fold(rules, Ord::min);
    let frozen_items: Vec<FrozenItem<'_>> = items.iter().filter_map(|item| extract_item(&item.inputs_json)).collect();
    let item_jsons: Vec<&str> = frozen_items.iter().map(|item| item.json).collect();
    let data = RawValue::from_string(build_digest_data(&item_jsons)).ok()?;
    let cells = Cells::for_digest(frozen_items.iter().map(FrozenItem::cells).collect()).map(Box::new);
    merged_inputs.source = ContentSource::Template { template, data, envelope: None, cells, rules };
    let to = merged_inputs.to;
    let device = to.device(&delivery.slot).cloned();
    let (name, _) = to.slots(delivery.channel).into_iter().find(|(name, _)| *name == delivery.slot)?;
    merged_inputs.to = Destinations { cc: Vec::new(), bcc: Vec::new(), devices: device.into_iter().collect(), ..to };
    let mut slots = merged_inputs.to.slots(delivery.channel).into_iter();
    // An address slot for a device given in the request is named after its position in the list, so that name may
    // differ now that only one device is left.
    let (name, address) = slots.find(|(slot_name, _)| *slot_name == name || slot_name.starts_with("device/"))?;
    Some((merged_inputs, AddressSlot { channel: delivery.channel, name, address }))
}
