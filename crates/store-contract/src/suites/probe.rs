//! Contract tests for [`belfry_core::ports::due::DueIndex::find_work`].

use std::time::Duration;

use belfry_core::ports::digests::JoinSlotRequest;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::due::{ProbeReport, ProbeRequest, Work};
use belfry_core::ports::history::MovableRequest;
use belfry_core::ports::records::{Due, RecordWrite, Transaction};
use belfry_core::work_queue::{TenantGroup, Tier, WorkKind, WorkQueue};
use belfry_domain::digest::DigestRules;
use belfry_domain::pause::PauseTarget;
use belfry_domain::{Delivery, DeliveryId, Key, State, UnixMs};

use super::on_every_store;
use crate::fixture::{acme, due_in, intent, main_lane, next_revision};
use crate::harness::{Harness, START};
use crate::samples::{global_pause, manual_suppression, new_broadcast, schedule, workflow_key, workflow_write};

on_every_store!(
    an_empty_store_has_no_work_and_a_probe_changes_no_version,
    the_earliest_delivery_is_found_until_it_is_claimed,
    digests_schedules_and_queued_records_are_found_with_their_due_times,
    pauses_broadcasts_changes_and_lists_are_due_while_they_exist,
    a_journal_is_due_until_its_changes_are_published,
    a_document_has_a_new_version_after_every_write,
    a_finished_record_is_due_when_it_can_move_and_when_its_lease_ends,
);

const MOVE_AFTER: Duration = Duration::from_secs(60);
const DOCUMENT: Key = workflow_key(1, 1);
const LIST: Key = workflow_key(2, 2);
const SINK: &str = "audit";

fn after_start(offset_ms: i64) -> UnixMs {
    UnixMs(START.0 + offset_ms)
}

/// Probes twice, because a store may read the keys that it has found before in another way.
async fn probe(h: &Harness) -> ProbeReport {
    let request = ProbeRequest {
        lanes: vec![main_lane()],
        documents: vec![DOCUMENT],
        lists: vec![LIST],
        journals: vec![SINK.to_owned()],
        has_records: true,
        move_after: Some(MOVE_AFTER),
        mirror_versions: Vec::new(),
    };
    let report = h.store.find_work(&request).await.unwrap();
    assert_eq!(h.store.find_work(&request).await.unwrap(), report);
    report
}

async fn an_empty_store_has_no_work_and_a_probe_changes_no_version(h: Harness) {
    let report = probe(&h).await;
    let mut works = vec![Work::Deliveries, Work::Digests, Work::Schedules, Work::Broadcasts, Work::Inbox, Work::Pauses];
    works.extend([Work::Document(DOCUMENT), Work::List(LIST), Work::Journals, Work::Moves, Work::Changes]);
    works.extend(Tier::ALL.map(Work::Workflows));
    for work in works {
        assert_eq!(report.states.get(&work).map(|state| state.due_at), Some(None), "{work:?}");
    }
    h.store.probe().await.unwrap();
    assert_eq!(probe(&h).await, report, "a health check is no write");
}

async fn the_earliest_delivery_is_found_until_it_is_claimed(h: Harness) {
    let writes_before = probe(&h).await.states.remove(&Work::Writes);
    let isolated_intent = due_in(intent(&h, "isolated"), 70);
    let delivery = isolated_intent.deliveries[0].clone();
    h.store.accept(vec![isolated_intent, due_in(intent(&h, "later"), 90), intent(&h, "now")]).await.unwrap();
    h.store.apply(vec![Delivery { expired_leases: 9, ..next_revision(&delivery, delivery.state) }]).await.unwrap();
    let report = probe(&h).await;
    assert_eq!(report.due_at(Work::Deliveries), Some(START));
    assert!(writes_before.is_none() || writes_before.as_ref() != report.states.get(&Work::Writes));
    h.claim_one(1).await;
    assert_eq!(probe(&h).await.due_at(Work::Deliveries), Some(after_start(70)));
}

async fn digests_schedules_and_queued_records_are_found_with_their_due_times(h: Harness) {
    let rules = DigestRules { window: Duration::from_millis(10), max_items: 9 };
    let join = JoinSlotRequest { group_key: DOCUMENT, item: DeliveryId(LIST), owner: acme(), at: START, rules };
    h.store.join_digest_slots(vec![join]).await.unwrap();
    h.create_schedule(&schedule("daily", 20)).await;
    let grouped = WorkQueue::Grouped(Tier::Urgent, TenantGroup::of("acme"), WorkKind::Runs);
    for (offset_ms, queue) in [(30, grouped), (40, WorkQueue::Triggers), (45, WorkQueue::Runs), (50, WorkQueue::Inbox)]
    {
        let due = Some(Due { queue, at: after_start(i64::from(offset_ms)) });
        let write = RecordWrite { due, ..workflow_write(workflow_key(offset_ms, 0), 0, 1) };
        h.store.commit_records(vec![Transaction { writes: vec![write], counters: Vec::new() }]).await.unwrap();
    }
    let report = probe(&h).await;
    let works =
        [Work::Digests, Work::Schedules, Work::Workflows(Tier::Urgent), Work::Workflows(Tier::Ordinary), Work::Inbox];
    assert_eq!(works.map(|work| report.due_at(work)), [10, 20, 30, 40, 50].map(|ms| Some(after_start(ms))));
    assert_eq!(report.due_at(Work::Workflows(Tier::Bulk)), None);
}

async fn pauses_broadcasts_changes_and_lists_are_due_while_they_exist(h: Harness) {
    let pause = global_pause(PauseTarget::Class("receipt".into()));
    h.save_pause(&pause).await;
    let broadcast = new_broadcast(&acme(), "news");
    h.create_broadcast(&broadcast).await;
    assert!(h.store.write_broadcast(&broadcast.begin_upload(START).unwrap()).await.unwrap());
    h.store.enable_change_log();
    h.suppress(&acme(), &manual_suppression("ann", START)).await;
    assert!(h.store.swap_document(DocumentKey::in_list(LIST, DOCUMENT), &[], &[1; 16], None).await.unwrap());
    let report = probe(&h).await;
    for work in [Work::Pauses, Work::Broadcasts, Work::Changes, Work::List(LIST)] {
        assert_eq!(report.due_at(work), Some(UnixMs(0)), "{work:?}");
    }
    h.store.remove_pause(pause.id()).await.unwrap();
    assert_eq!(probe(&h).await.due_at(Work::Pauses), None);
}

async fn a_journal_is_due_until_its_changes_are_published(h: Harness) {
    h.store.register_sinks(vec![SINK.to_owned(), "other".to_owned()], Duration::from_secs(3_600)).await.unwrap();
    h.create(intent(&h, "journalled")).await;
    assert_eq!(probe(&h).await.due_at(Work::Journals), Some(UnixMs(0)));
    let entries = h.store.fetch_changes(SINK, "node").await.unwrap().entries;
    h.store.mark_published(SINK, entries.into_iter().map(|(change, _)| change).collect()).await.unwrap();
    assert_eq!(probe(&h).await.due_at(Work::Journals), None, "only the other sink's journal has a change");
}

async fn a_document_has_a_new_version_after_every_write(h: Harness) {
    let mut stamp = Vec::new();
    for document in [vec![1; 40], vec![2; 40], Vec::new()] {
        assert!(h.store.swap_document(DOCUMENT.into(), &stamp, &document, None).await.unwrap());
        stamp = document.into_iter().take(16).collect();
        assert_eq!(probe(&h).await.states[&Work::Document(DOCUMENT)].version, stamp);
    }
}

async fn a_finished_record_is_due_when_it_can_move_and_when_its_lease_ends(h: Harness) {
    let lease = Duration::from_secs(15);
    let request = |now: UnixMs| MovableRequest { now, move_after: MOVE_AFTER, lease, limit: 9 };
    h.store.take_movable(request(START)).await.unwrap();
    h.create(intent(&h, "finished")).await;
    h.claim_and_finish(1, State::Cancelled).await;
    let movable_at = START.plus(MOVE_AFTER);
    assert_eq!(probe(&h).await.due_at(Work::Moves), Some(movable_at));
    assert_eq!(h.store.take_movable(request(movable_at)).await.unwrap().records.len(), 1);
    assert_eq!(probe(&h).await.due_at(Work::Moves), Some(movable_at.plus(lease)));
}
