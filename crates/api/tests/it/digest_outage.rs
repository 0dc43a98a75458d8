//! After an outage, a digest's items are due themselves, and the engine claims them while their slot is flushed.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::digests::{DigestStore, DueSlot, DueSlots, JoinSlotRequest};
use belfry_domain::admission::AdmissionRules;
use belfry_domain::digest::{DigestRules, DigestSlot, MERGE_GRACE_PERIOD};
use belfry_domain::{DeliveryId, UnixMs};
use belfry_store_sqlite::SqliteStore;
use serde_json::json;

use crate::bulk_cancel::claim_up_to;
use crate::test_app::{TestApp, TestAppOptions};

const ITEM_TITLES: [&str; 3] = ["a", "b", "c"];

/// Lets other work run in the call that a flush makes after it has read the slot's items, and before it marks them.
struct YieldingSlots(Arc<SqliteStore>);

#[async_trait]
impl DigestStore for YieldingSlots {
    async fn join_digest_slots(&self, batch: Vec<JoinSlotRequest>) -> Result<Vec<DigestSlot>, StoreError> {
        self.0.join_digest_slots(batch).await
    }

    async fn rejoin_digest_slot(&self, slot: DueSlot, item: DeliveryId) -> Result<(), StoreError> {
        self.0.rejoin_digest_slot(slot, item).await
    }

    async fn due_digest_slots(&self, now: UnixMs, limit: u16) -> Result<DueSlots, StoreError> {
        self.0.due_digest_slots(now, limit).await
    }

    async fn digest_slot_items(&self, slot: DigestSlot) -> Result<Vec<DeliveryId>, StoreError> {
        self.0.digest_slot_items(slot).await
    }

    async fn leave_digest_slot(&self, slot: DigestSlot, items: Vec<DeliveryId>) -> Result<(), StoreError> {
        tokio::task::yield_now().await;
        self.0.leave_digest_slot(slot, items).await
    }

    async fn postpone_digest_slot(&self, slot: DigestSlot, until: UnixMs) -> Result<(), StoreError> {
        self.0.postpone_digest_slot(slot, until).await
    }
}

async fn app_with_overdue_slot() -> (TestApp, DueSlot) {
    let window = Duration::from_secs(25);
    let mut options = TestAppOptions { digests: |store| Arc::new(YieldingSlots(store)), ..TestAppOptions::default() };
    let digest = Some(DigestRules { window, max_items: 100 });
    options.policy.rules.insert("receipt".into(), AdmissionRules { digest, ..AdmissionRules::default() });
    let app = TestApp::with_options(options).await;
    for title in ITEM_TITLES {
        let item = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "template": "digest",
            "data": {"title": title}});
        assert_eq!(app.send(title, &item).await.status, 202);
    }
    app.clock.advance(window + 2 * MERGE_GRACE_PERIOD);
    let slot = app.store.due_digest_slots(app.clock.now(), 1).await.unwrap().slots.remove(0);
    (app, slot)
}

async fn count_digests(app: &TestApp) -> usize {
    app.get("/v1/notifications").await.json()["data"].as_array().unwrap().len() - ITEM_TITLES.len()
}

#[tokio::test]
async fn no_digest_is_built_while_one_of_its_items_is_claimed() {
    for (claimed_count, digest_count) in [(0, 1), (1, 0)] {
        let (app, slot) = app_with_overdue_slot().await;
        assert_eq!(claim_up_to(&app, claimed_count).await.len(), usize::from(claimed_count));
        app.services.digests().flush_slot(&slot).await.unwrap();
        assert_eq!(count_digests(&app).await, digest_count);
    }
}

#[tokio::test]
async fn no_digest_is_built_without_an_item_that_is_claimed_during_the_flush() {
    let (app, slot) = app_with_overdue_slot().await;
    let digests = app.services.digests();
    let (outcome, claims) = tokio::join!(biased; digests.flush_slot(&slot), claim_up_to(&app, 1));
    outcome.unwrap();
    assert_eq!(claims.len(), 1);
    assert_eq!(count_digests(&app).await, 0);
}
