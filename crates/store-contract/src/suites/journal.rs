//! Contract tests for [`belfry_core::ports::journal::JournalStore`].

use std::time::Duration;

use belfry_domain::delivery::State;
use belfry_domain::timeline::{ReceiptKind, TimelineEvent};

use super::on_every_record_store;
use crate::fixture::{ended, intent, next_revision, requeued};
use crate::harness::{Harness, in_redis};

on_every_record_store!(
    a_seen_receipt_is_journaled_once_and_only_for_seen_sinks,
    each_outcome_is_stored_once_per_sink_until_it_is_published,
    a_sink_that_no_node_registers_is_dropped
);

impl Harness {
    async fn register_sinks(&self, sinks: &[&str]) {
        self.records()
            .register_sinks(sinks.iter().map(ToString::to_string).collect(), Duration::from_secs(60))
            .await
            .unwrap();
    }

    async fn unpublished_states(&self, sink: &str) -> Vec<&'static str> {
        let changes = self.records().fetch_changes(sink, "node").await.unwrap();
        assert_eq!(changes.lag, changes.entries.iter().filter(|(_, record)| record.is_some()).count() as u64);
        changes.entries.iter().map(|(change, _)| change.state.name()).collect()
    }
}

async fn each_outcome_is_stored_once_per_sink_until_it_is_published(h: Harness) {
    h.register_sinks(&["a", "b"]).await;
    h.create(intent(&h, "k")).await;
    h.accept(intent(&h, "k")).await;
    let stale_claim = h.claim_one(1).await;
    h.settle(&stale_claim, &requeued(&h, &stale_claim.delivery)).await;
    let claim = h.claim_one(2).await;
    h.settle(&stale_claim, &ended(&h, &claim.delivery, State::Bounced)).await;
    let failed = ended(&h, &claim.delivery, State::Failed);
    let updated = next_revision(&failed, State::Failed);
    for _ in 0..2 {
        h.settle(&claim, &failed).await;
        h.apply(&updated).await;
        h.apply(&requeued(&h, &updated)).await;
    }
    let (change, _) = h.records().fetch_changes("a", "node").await.unwrap().entries[1];
    assert_eq!((change.delivery, change.rev, change.at), (failed.id, failed.rev, Some(h.now())));
    for _ in 0..2 {
        h.records().mark_published("a", vec![change]).await.unwrap();
        assert_eq!(h.unpublished_states("a").await, ["queued", "queued"]);
    }
    assert_eq!(h.unpublished_states("b").await, ["queued", "failed", "queued"]);
}

async fn a_seen_receipt_is_journaled_once_and_only_for_seen_sinks(h: Harness) {
    h.register_sinks(&["a", "a:seen"]).await;
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let accepted = ended(&h, &claim.delivery, State::Accepted);
    h.settle(&claim, &accepted).await;
    h.clock.step(5);
    let mut seen = next_revision(&accepted, State::Accepted);
    seen.timeline.push(h.now(), TimelineEvent::Receipt { kind: ReceiptKind::Seen });
    h.apply(&seen).await;
    h.apply(&next_revision(&seen, State::Accepted)).await;
    assert_eq!(h.unpublished_states("a").await, ["queued", "accepted"]);
    let entries = h.records().fetch_changes("a:seen", "node").await.unwrap().entries;
    let changes: Vec<_> = entries.iter().map(|(change, _)| *change).collect();
    assert_eq!(changes.iter().map(|change| (change.rev, change.at)).collect::<Vec<_>>(), [(seen.rev, Some(h.now()))]);
    h.records().mark_published("a:seen", changes).await.unwrap();
    assert!(h.unpublished_states("a:seen").await.is_empty());
}

async fn a_sink_that_no_node_registers_is_dropped(h: Harness) {
    h.create(intent(&h, "before")).await;
    h.register_sinks(&["a", "b"]).await;
    h.register_sinks(&[]).await;
    h.create(intent(&h, "one")).await;
    h.clock.step(60_001);
    h.register_sinks(&["b"]).await;
    h.create(intent(&h, "two")).await;
    assert_eq!((h.unpublished_states("a").await.len(), h.unpublished_states("b").await.len()), (0, 2));
}

#[tokio::test]
async fn another_node_takes_over_once_the_first_stops_polling() {
    let h = in_redis();
    h.register_sinks(&["a"]).await;
    h.create(intent(&h, "k")).await;
    for (step_ms, node, expected) in [(0, "one", 1), (4_999, "other", 0), (1, "other", 1), (0, "one", 0)] {
        h.clock.step(step_ms);
        assert_eq!(h.records().fetch_changes("a", node).await.unwrap().entries.len(), expected);
    }
}
