//! Helpers that build intents (new notifications) and delivery state changes for the contract tests.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::claim_at_accept::ClaimOffer;
use belfry_core::ports::deliveries::{
    AcceptResult, Claim, ClaimBatch, ClaimRequest, CollapseGroup, MarkAttemptedRequest, Owner, PlannedNotification,
    ReclaimRequest, SettleRequest, WriteResult,
};
use belfry_core::ports::search::{NamedRecipient, SearchQuery};
use belfry_domain::delivery::{NewDelivery, ParkReason};
use belfry_domain::notification::{Fingerprint, NotificationRecord, TemplateRef};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, Delivery, Lane, Notification, NotificationId, Priority, State, UnixMs, hex};

use crate::harness::Harness;

pub const LEASE: Duration = Duration::from_secs(30);
pub const LEASE_MS: i64 = 30_000;
pub const DEDUP_WINDOW_MS: i64 = 15 * 86_400_000;
pub const KEEP_CONTENT_MS: u64 = 3 * 86_400_000;

pub fn main_lane() -> Lane {
    Lane::new("main", Priority::Normal)
}

pub fn notification_id(key: &str) -> NotificationId {
    NotificationId::from_idempotency_key("acme", "live", "keys", key)
}

/// The owner that tests use by default: the live environment of the tenant `acme`.
pub fn acme() -> Owner {
    Owner { tenant: "acme".into(), environment: "live".into() }
}

/// Builds an intent with one email delivery. Tests modify the parts that matter to them.
pub fn intent(harness: &Harness, key: &str) -> PlannedNotification {
    intent_for(harness, key, "acme", 1)
}

/// Builds an intent with `delivery_count` deliveries for the given tenant.
pub fn intent_for(harness: &Harness, key: &str, tenant: &str, delivery_count: usize) -> PlannedNotification {
    let now = harness.now();
    let id = NotificationId::from_idempotency_key(tenant, "live", "keys", key);
    let notification = Notification {
        id,
        tenant: tenant.into(),
        environment: "live".into(),
        class: "receipt".into(),
        created_at: now,
        dedup_until: UnixMs(now.0 + DEDUP_WINDOW_MS),
        entry_point: EntryPoint::Http,
        template: None,
        scope: None,
        reference: None,
        group: None,
        collapse: None,
        send_at: None,
        expires_at: UnixMs(now.0 + 86_400_000),
        traceparent: None,
        metadata: None,
        fingerprint: Fingerprint { request_hash: "0f".repeat(32), field_hashes: BTreeMap::new().into() },
        keep_content_ms: KEEP_CONTENT_MS,
        recipient: None,
        skipped_devices: Vec::new(),
        digest_key: None,
        digest_items: Vec::new(),
        requested_by: None,
        event_id: None,
        workflow: None,
        message_id_version: Default::default(),
        category: None,
        requested_expires_at: None,
        provider_test: None,
        marks_origin: false,
        skipped_channels: [].into(),
        brand: None,
    };
    let deliveries: Vec<Delivery> =
        (0..delivery_count).map(|slot| Delivery::new(new_delivery(&notification, slot))).collect();
    PlannedNotification {
        entry_point: EntryPoint::Http,
        attachments: Vec::new(),
        inputs: format!("{{\"for\":\"{key}\"}}"),
        collapse_groups: vec![None; deliveries.len()],
        recipient_hash: None,
        notification,
        deliveries,
    }
}

fn new_delivery(notification: &Notification, slot: usize) -> NewDelivery {
    NewDelivery {
        notification: notification.id,
        channel: ChannelKind::Email,
        slot: if slot == 0 { "to".into() } else { format!("cc/{}", slot - 1) },
        class: notification.class.clone(),
        lane: main_lane(),
        tenant: notification.tenant.clone(),
        created_at: notification.created_at,
        send_at: None,
        expires_at: notification.expires_at,
        lease: LEASE,
        content_hash: "c0".repeat(32),
        address_mask: "a…@example.com".into(),
        address_hash: format!("{:064x}", slot + 1),
        device: None,
        via: notification.entry_point,
    }
}

/// Turns the intent's first delivery into an SMS.
pub fn as_sms(mut intent: PlannedNotification, address_hash: &str) -> PlannedNotification {
    intent.deliveries[0].channel = ChannelKind::Sms;
    intent.deliveries[0].address_hash = address_hash.into();
    intent
}

pub fn in_lane(mut intent: PlannedNotification, lane: &Lane) -> PlannedNotification {
    intent.deliveries.iter_mut().for_each(|delivery| delivery.lane = lane.clone());
    intent
}

/// Schedules the intent's deliveries `ms` milliseconds after its creation.
pub fn due_in(mut intent: PlannedNotification, ms: i64) -> PlannedNotification {
    for delivery in &mut intent.deliveries {
        delivery.due_at = UnixMs(delivery.created_at.0 + ms);
        delivery.state = State::Scheduled { until: delivery.due_at };
    }
    intent
}

pub fn in_collapse_group(mut intent: PlannedNotification, group: &str, version: i64) -> PlannedNotification {
    let group = Some(CollapseGroup { group: group.into(), version });
    intent.collapse_groups = vec![group; intent.deliveries.len()];
    intent
}

/// Addresses the intent to a named recipient.
pub fn to_recipient(mut intent: PlannedNotification, name: &str) -> PlannedNotification {
    intent.recipient_hash = Some(weak_hash(name));
    intent.notification.recipient = Some(name.into());
    intent
}

pub fn query_by_recipient(name: &str) -> SearchQuery {
    let recipient = NamedRecipient { name: name.into(), hash: weak_hash(name) };
    SearchQuery { recipient: Some(recipient), ..query_all(acme()) }
}

/// A deliberately weak hash: names with the same first four bytes collide.
pub(crate) fn weak_hash(name: &str) -> String {
    format!("{:0<32}", hex(name.as_bytes().get(..4).unwrap_or_default()))
}

pub fn with_template(mut intent: PlannedNotification, version: &str) -> PlannedNotification {
    let template = TemplateRef { name: "hello".into(), version: version.into(), locale: "en".into() };
    intent.notification.template = Some(template);
    intent
}

/// Returns `delivery` at its next revision, in the given state.
pub fn next_revision(delivery: &Delivery, state: State) -> Delivery {
    let mut updated = delivery.clone();
    updated.state = state;
    updated.rev += 1;
    updated
}

/// Returns the next revision of `delivery`, ended now in the given state.
pub fn ended(harness: &Harness, delivery: &Delivery, state: State) -> Delivery {
    Delivery { ended_at: Some(harness.now()), receipt_until: None, ..next_revision(delivery, state) }
}

/// Returns the next revision of `delivery`, back in the queue and due now.
pub fn requeued(harness: &Harness, delivery: &Delivery) -> Delivery {
    Delivery { due_at: harness.now(), ended_at: None, ..next_revision(delivery, State::Queued) }
}

pub const PARKED: State = State::Parked { reason: ParkReason::MayHaveArrived };

pub fn claim_request(nonce: u64, limit: u16) -> ClaimRequest {
    ClaimRequest { worker: "w1".into(), nonce, lanes: vec![(main_lane(), limit)], is_isolated: false }
}

/// Builds an offer to claim every delivery of `batch` as it is accepted.
pub fn offer_all(nonce: u64, batch: &[PlannedNotification]) -> ClaimOffer {
    let positions = batch.iter().enumerate().flat_map(|(notification_index, intent)| {
        (0..intent.deliveries.len()).map(move |delivery_index| (notification_index, delivery_index))
    });
    ClaimOffer { worker: "w1".into(), nonce, deliveries: positions.collect() }
}

pub fn query_all(owner: Owner) -> SearchQuery {
    SearchQuery::for_owner(owner)
}

/// Wrappers of the store operations. If the harness has a history store, finished records are moved to it after each
/// write.
impl Harness {
    pub async fn accept(&self, intent: PlannedNotification) -> AcceptResult {
        let mut results = self.accept_batch(vec![intent]).await;
        assert_eq!(results.len(), 1);
        results.remove(0)
    }

    pub async fn accept_batch(&self, batch: Vec<PlannedNotification>) -> Vec<AcceptResult> {
        let notifications: Vec<_> = batch.iter().map(|intent| intent.notification.clone()).collect();
        let results = self.records().accept(batch).await.unwrap();
        for (notification, result) in notifications.iter().zip(&results) {
            if matches!(result, AcceptResult::Created) {
                self.note_created(notification);
            }
        }
        self.move_finished().await;
        results
    }

    pub async fn settle_batch(&self, batch: Vec<SettleRequest>) -> Vec<WriteResult> {
        let results = self.records().settle(batch).await.unwrap();
        self.move_finished().await;
        results
    }

    /// Accepts an intent and asserts that it is new.
    pub async fn create(&self, intent: PlannedNotification) {
        assert!(matches!(self.accept(intent).await, AcceptResult::Created));
    }

    /// Accepts an intent with an offer to claim its deliveries, and returns the claims that were granted.
    pub async fn accept_and_claim(&self, nonce: u64, intent: PlannedNotification) -> Vec<Claim> {
        let batch = vec![intent];
        let offer = offer_all(nonce, &batch);
        let accepted = self.records().accept_and_claim(batch, offer).await.unwrap();
        accepted.claims.into_iter().flatten().map(|claim| *claim).collect()
    }

    pub async fn claim_batch(&self, request: ClaimRequest) -> ClaimBatch {
        self.records().claim(request).await.unwrap()
    }

    /// Claims the only delivery that is due.
    pub async fn claim_one(&self, nonce: u64) -> Claim {
        let mut claims = self.claim_batch(claim_request(nonce, 100)).await.claims;
        assert_eq!(claims.len(), 1);
        claims.remove(0)
    }

    pub async fn settle(&self, claim: &Claim, updated: &Delivery) -> WriteResult {
        single_result(self.settle_batch(vec![SettleRequest::new(updated.clone(), claim.token)]).await)
    }

    /// Settles a claim without then moving the record to the history store.
    pub async fn settle_in_place(&self, claim: &Claim, updated: &Delivery) -> WriteResult {
        single_result(self.records().settle(vec![SettleRequest::new(updated.clone(), claim.token)]).await.unwrap())
    }

    pub async fn mark_attempted(&self, claim: &Claim, rev: u64) -> WriteResult {
        single_result(
            self.records()
                .mark_attempted(vec![MarkAttemptedRequest { id: claim.delivery.id, token: claim.token, rev }])
                .await
                .unwrap(),
        )
    }

    pub async fn apply(&self, updated: &Delivery) -> WriteResult {
        let result = single_result(self.records().apply(vec![updated.clone()]).await.unwrap());
        self.move_finished().await;
        result
    }

    pub async fn reclaim(&self, reclaim: ReclaimRequest) -> WriteResult {
        let result = single_result(self.records().reclaim(vec![reclaim]).await.unwrap());
        self.move_finished().await;
        result
    }

    /// Renews a claim's lease. Returns whether the claim is still held.
    pub async fn renew(&self, claim: &Claim) -> bool {
        let results = self.records().renew(vec![(claim.delivery.id, claim.token)]).await.unwrap();
        assert_eq!(results.iter().map(|renewal| renewal.id).collect::<Vec<_>>(), [claim.delivery.id]);
        results[0].is_held
    }

    pub async fn load_delivery(&self, delivery: &Delivery) -> Delivery {
        let mut deliveries = self.records().load(vec![delivery.id]).await.unwrap();
        assert_eq!(deliveries.len(), 1);
        deliveries.remove(0)
    }

    pub async fn load_record(&self, key: &str) -> Option<NotificationRecord> {
        self.records().read(&acme(), notification_id(key)).await.unwrap()
    }

    /// Claims the only due delivery and ends it in the given state.
    pub async fn claim_and_finish(&self, nonce: u64, state: State) -> Delivery {
        let claim = self.claim_one(nonce).await;
        let ended_delivery = ended(self, &claim.delivery, state);
        assert_eq!(self.settle(&claim, &ended_delivery).await, WriteResult::Done);
        ended_delivery
    }
}

fn single_result(mut results: Vec<WriteResult>) -> WriteResult {
    assert_eq!(results.len(), 1);
    results.remove(0)
}
