use belfry_core::ports::deliveries::{ClaimRequest, LaneDepth, QueueDepths, WriteResult};
use belfry_domain::{Delivery, Lane, Priority, State, UnixMs};

use crate::fixture::{PARKED, claim_request, due_in, ended, in_lane, intent, intent_for, main_lane, requeued};
use crate::harness::{Harness, START};
use crate::suites::on_every_record_store;

on_every_record_store!(
    lane_depths_count_due_waiting_and_sending_deliveries,
    unknown_and_parked_are_counted,
    a_rerouted_delivery_counts_in_its_new_lane
);

/// Returns the depths without empty lanes, which a store may list.
pub async fn non_empty_depths(h: &Harness) -> QueueDepths {
    let mut depths = h.records().queue_depths().await.unwrap();
    depths.lanes.retain(|lane| lane.waiting + lane.sending > 0);
    depths.lanes.sort_by(|a, b| a.lane.cmp(&b.lane));
    depths
}

fn lane_depth(lane: &Lane, due: u64, waiting: u64, sending: u64) -> LaneDepth {
    let oldest_due = (due > 0).then_some(START);
    LaneDepth { lane: lane.clone(), due, waiting, sending, oldest_due_at: oldest_due }
}

async fn lane_depths_count_due_waiting_and_sending_deliveries(h: Harness) {
    let (main, other_lane) = (main_lane(), Lane::new("other", Priority::High));
    assert_eq!(non_empty_depths(&h).await, QueueDepths::default());
    h.create(intent_for(&h, "a", "acme", 3)).await;
    h.create(due_in(intent_for(&h, "b", "acme", 2), 1_000)).await;
    h.create(in_lane(intent(&h, "c"), &other_lane)).await;
    assert_eq!(non_empty_depths(&h).await.lanes, [lane_depth(&main, 3, 5, 0), lane_depth(&other_lane, 1, 1, 0)]);
    let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    assert_eq!(non_empty_depths(&h).await.lanes[0], lane_depth(&main, 2, 4, 1));
    h.clock.step(1_000);
    assert_eq!(non_empty_depths(&h).await.lanes[0], lane_depth(&main, 4, 4, 1));
    // An isolated delivery (suspected of crashing workers) also counts as waiting.
    let poison_suspect = Delivery { expired_leases: 2, ..requeued(&h, &claim.delivery) };
    assert_eq!(h.settle(&claim, &poison_suspect).await, WriteResult::Done);
    assert_eq!(non_empty_depths(&h).await.lanes[0], lane_depth(&main, 5, 5, 0));
    // A duplicate does not change the counts.
    h.accept(intent_for(&h, "a", "acme", 3)).await;
    assert_eq!(non_empty_depths(&h).await.lanes[0], lane_depth(&main, 5, 5, 0));
    let claims = h.claim_batch(claim_request(2, 10)).await.claims;
    for claim in &claims {
        h.settle(claim, &ended(&h, &claim.delivery, State::Accepted)).await;
    }
    let expected_depth = LaneDepth { oldest_due_at: Some(h.now()), ..lane_depth(&main, 1, 1, 0) };
    assert_eq!(non_empty_depths(&h).await.lanes[0], expected_depth);
}

async fn unknown_and_parked_are_counted(h: Harness) {
    for (nonce, state) in [(1, State::Unknown), (2, PARKED), (3, State::Unknown)] {
        h.create(intent(&h, &format!("k{nonce}"))).await;
        h.claim_and_finish(nonce, state).await;
        h.clock.step(100);
    }
    let current_depths = non_empty_depths(&h).await;
    assert_eq!(
        (current_depths.unknown_count, current_depths.oldest_unknown_at, current_depths.parked_count),
        (2, Some(START), 1)
    );
    let unknown_delivery = h.load_record("k1").await.unwrap().deliveries.remove(0);
    assert_eq!(h.apply(&ended(&h, &unknown_delivery, State::Delivered)).await, WriteResult::Done);
    let parked_delivery = h.load_record("k2").await.unwrap().deliveries.remove(0);
    assert_eq!(h.apply(&requeued(&h, &parked_delivery)).await, WriteResult::Done);
    let current_depths = non_empty_depths(&h).await;
    assert_eq!(
        (current_depths.unknown_count, current_depths.oldest_unknown_at, current_depths.parked_count),
        (1, Some(UnixMs(START.0 + 200)), 0)
    );
    assert_eq!(current_depths.lanes.len(), 1);
}

async fn a_rerouted_delivery_counts_in_its_new_lane(h: Harness) {
    let old_lane = Lane::new("gone", Priority::Normal);
    h.create(in_lane(intent_for(&h, "k", "acme", 3), &old_lane)).await;
    let claims = h.claim_batch(ClaimRequest { lanes: vec![(old_lane.clone(), 2)], ..claim_request(1, 0) }).await.claims;
    for claim in &claims {
        let rerouted = Delivery { lane: main_lane(), ..requeued(&h, &claim.delivery) };
        assert_eq!(h.settle(claim, &rerouted).await, WriteResult::Done);
    }
    assert_eq!(non_empty_depths(&h).await.lanes, [lane_depth(&old_lane, 1, 1, 0), lane_depth(&main_lane(), 2, 2, 0)]);
}
