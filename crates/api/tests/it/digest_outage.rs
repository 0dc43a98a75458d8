//! After an outage, a digest's items are due themselves, and the engine claims them while their slot is flushed.

use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::digests::DigestStore as _;
use belfry_domain::admission::AdmissionRules;
use belfry_domain::digest::{DigestRules, MERGE_GRACE_PERIOD};
use serde_json::json;

use crate::bulk_cancel::claim_up_to;
use crate::test_app::{TestApp, TestAppOptions};

#[tokio::test]
async fn no_digest_is_built_while_one_of_its_items_is_claimed() {
    let window = Duration::from_secs(25);
    for (claimed_count, digest_count) in [(0, 1), (1, 0)] {
        let mut options = TestAppOptions::default();
        let digest = Some(DigestRules { window, max_items: 100 });
        options.policy.rules.insert("receipt".into(), AdmissionRules { digest, ..AdmissionRules::default() });
        let app = TestApp::with_options(options).await;
        for title in ["a", "b", "c"] {
            let item = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "template": "digest",
                "data": {"title": title}});
            assert_eq!(app.send(title, &item).await.status, 202);
        }
        app.clock.advance(window + 2 * MERGE_GRACE_PERIOD);
        assert_eq!(claim_up_to(&app, claimed_count).await.len(), usize::from(claimed_count));
        let due = app.store.due_digest_slots(app.clock.now(), 1).await.unwrap();
        app.services.digests().flush_slot(&due.slots[0]).await.unwrap();
        assert_eq!(app.get("/v1/notifications").await.json()["data"].as_array().unwrap().len(), 3 + digest_count);
    }
}
