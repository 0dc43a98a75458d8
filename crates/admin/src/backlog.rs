//! Deliveries waiting for a provider or a digest, and the provider overrides that operators set.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::policy::Policy;
use belfry_core::policy::overrides::ProviderOverrides;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::digests::DueSlot;
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{ChannelKind, Delivery, NotificationId, UnixMs};
use serde::Serialize;

use crate::{Admin, Result};

/// Maximum number of waiting deliveries counted for one backlog. `COUNT_TIMEOUT` limits the time spent.
const MAX_COUNTED_DELIVERIES: usize = 5_000;
const COUNT_TIMEOUT: Duration = Duration::from_millis(700);
/// Maximum number of digest slots read, across all tenants.
const MAX_SLOTS_READ: u16 = 128;
/// Maximum number of digest slots shown for one tenant.
const MAX_SLOTS_SHOWN: usize = 25;
/// No digest slot ends further in the future than this.
const MAX_SLOT_LOOKAHEAD: Duration = Duration::from_secs(400 * 86_400);

#[derive(Default, Serialize)]
pub struct Backlog {
    classes: BTreeMap<String, ClassBacklog>,
    #[serde(rename = "counted")]
    delivery_count: u64,
    /// Whether more deliveries are waiting than were counted.
    is_sample: bool,
    diversion: DiversionCounts,
    /// The provider's most recent response to any of the deliveries, with addresses masked.
    #[serde(rename = "words")]
    latest_response: Option<(UnixMs, String)>,
}

/// What diverting the provider would do with its waiting deliveries.
#[derive(Default, Serialize)]
struct DiversionCounts {
    moving: u64,
    /// They may have arrived, and move only if the operator accepts a duplicate.
    unconfirmed: u64,
    /// They may have arrived in an at-most-once class, or the provider has reported them as accepted.
    staying: u64,
}

impl DiversionCounts {
    fn add(&mut self, delivery: &Delivery, policy: &Policy) {
        let class = policy.classes.get(&delivery.class);
        let may_move = |after_unknown| class.is_some_and(|class| delivery.may_fail_over(class, after_unknown));
        if may_move(policy.admission_rules(&delivery.class).failover_after_unknown) {
            self.moving += 1;
        } else if may_move(true) {
            self.unconfirmed += 1;
        } else {
            self.staying += 1;
        }
    }
}

#[derive(Default, Serialize)]
struct ClassBacklog {
    #[serde(rename = "all")]
    total_count: u64,
    #[serde(rename = "expire_in_10_min")]
    expiring_in_10_min: u64,
    #[serde(rename = "expire_in_60_min")]
    expiring_in_60_min: u64,
}

#[derive(Serialize)]
pub struct OpenDigests {
    data: Vec<OpenDigest>,
    /// Whether the list may be incomplete: the owner may have other open digests that are due later.
    is_sample: bool,
}

/// A digest that is still collecting items.
#[derive(Serialize)]
pub struct OpenDigest {
    #[serde(rename = "until")]
    closes_at: UnixMs,
    #[serde(rename = "items")]
    item_count: usize,
    class: String,
    channel: ChannelKind,
    #[serde(rename = "address")]
    address_mask: String,
    #[serde(rename = "first")]
    first_notification: NotificationId,
}

impl Backlog {
    fn add(&mut self, delivery: &Delivery, now: UnixMs) {
        let expires_within = |minutes: u64| u64::from(delivery.expires_at.since(now).as_secs() <= minutes * 60);
        let class_backlog = self.classes.entry(delivery.class.clone()).or_default();
        class_backlog.total_count += 1;
        class_backlog.expiring_in_10_min += expires_within(10);
        class_backlog.expiring_in_60_min += expires_within(60);
        self.delivery_count += 1;
        let response = delivery.timeline.entries.iter().rev().find_map(|entry| {
            let TimelineEvent::Attempt { reason, .. } = &entry.event else { return None };
            Some((entry.at, reason.detail.clone()?))
        });
        self.latest_response = self.latest_response.take().max(response);
    }
}

impl Admin {
    /// Counts the deliveries waiting for `provider` by class, stopping early if there are too many.
    pub async fn backlog(&self, provider: &str, policy: &Policy) -> Result<Backlog> {
        let mut backlog = Backlog::default();
        let count = |delivery: &Delivery| {
            backlog.add(delivery, self.deps.clock.now());
            backlog.diversion.add(delivery, policy);
        };
        let is_sample = self.visit_waiting(provider, count).await?;
        Ok(Backlog { is_sample, ..backlog })
    }

    /// Passes the deliveries waiting for `provider` to `visit`. Returns whether it stopped early, because there are too
    /// many.
    async fn visit_waiting(&self, provider: &str, mut visit: impl FnMut(&Delivery)) -> Result<bool> {
        let clock = &self.deps.clock;
        let mut cursor = None;
        let mut visited_count = 0;
        let deadline = clock.monotonic() + COUNT_TIMEOUT;
        loop {
            let page = self.deps.support.list_waiting_for_provider(provider, cursor.as_deref()).await?;
            page.deliveries.iter().for_each(&mut visit);
            visited_count += page.deliveries.len();
            cursor = page.next_cursor;
            if cursor.is_none() || visited_count >= MAX_COUNTED_DELIVERIES || clock.monotonic() >= deadline {
                return Ok(cursor.is_some());
            }
        }
    }

    /// Whether a delivery of `class` is waiting. Also true if a backlog is too long to tell.
    pub async fn may_have_waiting_deliveries(&self, class: &str) -> Result<bool> {
        let lanes = self.deps.deliveries.queue_depths().await?.lanes.into_iter().filter(|depth| depth.waiting > 0);
        for provider in BTreeSet::from_iter(lanes.map(|depth| depth.lane.provider)) {
            let mut is_found = false;
            let is_sample = self.visit_waiting(&provider, |delivery| is_found |= delivery.class == class).await?;
            if is_sample || is_found {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the owner's open digests, limited to those that are due soonest.
    pub async fn open_digests(&self, owner: &Owner) -> Result<OpenDigests> {
        let slots = self
            .deps
            .digests
            .due_digest_slots(self.deps.clock.now().plus(MAX_SLOT_LOOKAHEAD), MAX_SLOTS_READ)
            .await?
            .slots;
        let is_sample = slots.len() == usize::from(MAX_SLOTS_READ)
            || slots.iter().filter(|due_slot| due_slot.owner == *owner).count() > MAX_SLOTS_SHOWN;
        let owner_slots = slots.into_iter().filter(|due_slot| due_slot.owner == *owner).take(MAX_SLOTS_SHOWN);
        let digests =
            futures::future::try_join_all(owner_slots.map(|due_slot| self.load_open_digest(due_slot))).await?;
        Ok(OpenDigests { data: digests.into_iter().flatten().collect(), is_sample })
    }

    async fn load_open_digest(&self, DueSlot { slot, .. }: DueSlot) -> Result<Option<OpenDigest>> {
        let mut items = self.deps.deliveries.load(self.deps.digests.digest_slot_items(slot).await?).await?;
        items.retain(|item| item.pending_digest().is_some());
        Ok(items.iter().min_by_key(|item| item.created_at).map(|oldest_item| OpenDigest {
            closes_at: slot.ends_at,
            item_count: items.len(),
            class: oldest_item.class.clone(),
            channel: oldest_item.channel,
            address_mask: oldest_item.address_mask.clone(),
            first_notification: oldest_item.notification,
        }))
    }

    /// Changes the provider overrides. All nodes apply the change within seconds.
    pub async fn update_overrides<T: Send>(
        &self,
        change: impl Fn(&mut ProviderOverrides) -> T + Send + Sync,
    ) -> Result<T> {
        let (vault, document_key) = (&self.deps.vault, ProviderOverrides::document_key().into());
        if let Err(StoreError::Corrupt(_)) = vault.get::<ProviderOverrides>(ProviderOverrides::document_key()).await {
            vault.remove(document_key).await?;
        }
        vault
            .update(document_key, |overrides: &mut Option<ProviderOverrides>| change(overrides.get_or_insert_default()))
            .await
    }
}
