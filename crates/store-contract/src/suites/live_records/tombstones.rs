//! Tests the lifetime, erasure and rebuilding of moved tombstones, which replace records moved to the history store.

use belfry_core::ports::deliveries::AcceptResult;
use belfry_core::ports::history::{LiveState, MovedTombstone, RebuiltTombstone, WholeRecord};
use belfry_domain::notification::Tombstone;
use belfry_domain::{State, UnixMs};

use super::{purge, state_of};
use crate::fixture::{DEDUP_WINDOW_MS, acme, intent, notification_id, query_all};
use crate::harness::Harness;
use crate::live_records::{MOVED_LIFETIME_MS, restore_request, tombstone_of};
use crate::suites::on_every_store;

on_every_store!(
    a_moved_tombstone_lasts_until_its_record_expires,
    an_erased_record_cannot_be_restored_or_rebuilt,
    erasing_changes_only_moved_tombstones,
    only_unused_ids_are_tombstoned_and_the_tombstone_blocks_accepts,
    rebuilding_never_lowers_a_revision_or_replaces_a_record,
    rebuilding_replaces_an_expired_tombstone,
    records_accepted_after_a_rebuild_get_higher_positions,
);

async fn create_and_move(h: &Harness, key: &str) -> WholeRecord {
    h.create(intent(h, key)).await;
    h.claim_and_finish(1, State::Delivered).await;
    h.move_all_finished().await.remove(0)
}

fn tombstone_for(h: &Harness, key: &str, lifetime_ms: i64) -> Tombstone {
    let dedup_until = UnixMs(h.now().0 + lifetime_ms);
    Tombstone { id: notification_id(key), fingerprint: "0f".repeat(16), state: State::Delivered.name(), dedup_until }
}

async fn try_rebuild_tombstone(h: &Harness, tombstone: &Tombstone, moved_revision: Option<u64>, position: u64) -> bool {
    let rebuilt = RebuiltTombstone { tombstone: tombstone.clone(), moved_revision, position };
    h.store.rebuild_tombstones(vec![rebuilt]).await.unwrap() == [true]
}

async fn a_moved_tombstone_lasts_until_its_record_expires(h: Harness) {
    let whole_record = create_and_move(&h, "k").await;
    h.clock.step(MOVED_LIFETIME_MS - 1);
    assert_eq!(purge(&h).await.tombstones, 0);
    assert_eq!(state_of(&h, "k").await, LiveState::Moved(tombstone_of(&whole_record)));
    h.clock.step(1);
    assert_eq!(purge(&h).await.tombstones, 1);
    assert_eq!(state_of(&h, "k").await, LiveState::Absent);
    assert!(!h.try_restore(restore_request(&whole_record)).await);
    // No trace of the move is left, so a later tombstone with this id is an ordinary one.
    let ordinary_tombstone = tombstone_for(&h, "k", DEDUP_WINDOW_MS);
    assert!(try_rebuild_tombstone(&h, &ordinary_tombstone, None, 0).await);
    assert_eq!(state_of(&h, "k").await, LiveState::Deleted(ordinary_tombstone));
}

async fn an_erased_record_cannot_be_restored_or_rebuilt(h: Harness) {
    let whole_record = create_and_move(&h, "k").await;
    let erased = tombstone_for(&h, "k", DEDUP_WINDOW_MS);
    for _ in 0..2 {
        assert_eq!(h.store.erase_moved(vec![erased.clone()]).await.unwrap(), [true]);
    }
    assert!(!h.try_restore(restore_request(&whole_record)).await);
    assert!(!h.try_replace_with_moved(&whole_record).await);
    assert!(try_rebuild_tombstone(&h, &tombstone_of(&whole_record).tombstone, Some(99), whole_record.position).await);
    assert_eq!(state_of(&h, "k").await, LiveState::Deleted(erased));
}

async fn only_unused_ids_are_tombstoned_and_the_tombstone_blocks_accepts(h: Harness) {
    let whole_record = create_and_move(&h, "moved").await;
    h.create(intent(&h, "live")).await;
    let new_tombstone = tombstone_for(&h, "unused", DEDUP_WINDOW_MS);
    let skipped_cases = [("moved", DEDUP_WINDOW_MS), ("live", DEDUP_WINDOW_MS), ("expired", -DEDUP_WINDOW_MS)];
    let mut batch = vec![new_tombstone.clone()];
    batch.extend(skipped_cases.map(|(key, lifetime_ms)| tombstone_for(&h, key, lifetime_ms)));
    // The second call simulates a retry after a lost reply.
    for _ in 0..2 {
        h.store.insert_tombstones_if_absent(batch.clone()).await.unwrap();
    }
    assert_eq!(state_of(&h, "moved").await, LiveState::Moved(tombstone_of(&whole_record)));
    assert!(matches!(state_of(&h, "live").await, LiveState::Record(_)));
    assert_eq!(state_of(&h, "expired").await, LiveState::Absent);
    assert!(
        matches!(h.accept(intent(&h, "unused")).await, AcceptResult::Tombstoned(stored) if stored == new_tombstone)
    );
}

async fn erasing_changes_only_moved_tombstones(h: Harness) {
    create_and_move(&h, "window-closed").await;
    h.create(intent(&h, "live")).await;
    let keys = [("window-closed", 0), ("live", DEDUP_WINDOW_MS), ("absent", DEDUP_WINDOW_MS)];
    let batch = keys.map(|(key, lifetime_ms)| tombstone_for(&h, key, lifetime_ms)).to_vec();
    assert_eq!(h.store.erase_moved(batch).await.unwrap(), [true, false, true]);
    let states = h.store.look_up(keys.map(|(key, _)| notification_id(key)).to_vec()).await.unwrap();
    assert!(matches!(states[..], [LiveState::Absent, LiveState::Record(_), LiveState::Absent]), "{states:?}");
}

async fn rebuilding_never_lowers_a_revision_or_replaces_a_record(h: Harness) {
    let tombstone = tombstone_for(&h, "k", DEDUP_WINDOW_MS);
    for (rebuilt_revision, revision) in [(5, 5), (4, 5), (6, 6)] {
        assert!(try_rebuild_tombstone(&h, &tombstone, Some(rebuilt_revision), 1).await);
        let expected = MovedTombstone { tombstone: tombstone.clone(), revision };
        assert_eq!(state_of(&h, "k").await, LiveState::Moved(expected));
    }
    assert!(try_rebuild_tombstone(&h, &tombstone, None, 0).await);
    assert_eq!(state_of(&h, "k").await, LiveState::Deleted(tombstone));
    h.create(intent(&h, "live")).await;
    assert!(!try_rebuild_tombstone(&h, &tombstone_for(&h, "live", DEDUP_WINDOW_MS), Some(5), 1).await);
    assert_eq!(h.store.get_tombstone(notification_id("live")).await.unwrap(), None);
}

async fn rebuilding_replaces_an_expired_tombstone(h: Harness) {
    for (key, old_revision) in [("moved", Some(9)), ("erased", None)] {
        assert!(try_rebuild_tombstone(&h, &tombstone_for(&h, key, 1), old_revision, 1).await);
        h.clock.step(1);
        let tombstone = tombstone_for(&h, key, DEDUP_WINDOW_MS);
        assert!(try_rebuild_tombstone(&h, &tombstone, Some(2), 2).await);
        assert_eq!(state_of(&h, key).await, LiveState::Moved(MovedTombstone { tombstone, revision: 2 }));
    }
}

async fn records_accepted_after_a_rebuild_get_higher_positions(h: Harness) {
    let position = create_and_move(&h, "k").await.position + 1_000_000;
    assert!(try_rebuild_tombstone(&h, &tombstone_for(&h, "lost", DEDUP_WINDOW_MS), Some(1), position).await);
    h.create(intent(&h, "new")).await;
    let page = h.store.search_with_positions(query_all(acme())).await.unwrap();
    assert!(page.records[0].0 > position);
}
