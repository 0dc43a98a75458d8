//! Bursts of notifications and schedules that are all due at once.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use belfry_accept::brands::LoadedBrands;
use belfry_accept::plan::Arrival;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::ports::schedules::{Schedule, WriteScheduleResult};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::json;
use belfry_store_contract::fixture::acme;
use belfry_store_contract::samples::schedule;
use belfry_test_support::size::sized;
use futures::future::join_all;

use super::cluster::{TestCluster, caller, wait_until_all_sent};

fn item_count() -> usize {
    sized(2_000, 10_000)
}

/// Number of items added while the others become due.
fn late_item_count() -> usize {
    item_count() / 10
}

/// Every nth item is cancelled.
const CANCEL_EVERY_NTH: usize = 7;
/// How long before the due time the adding and cancelling start.
const LEAD_TIME: Duration = Duration::from_millis(1_500);

/// The result of a cancellation request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CancelOutcome {
    /// The cancellation returned before the due time: the item must not be sent.
    BeforeDue,
    /// Confirmed as cancelled after the due time: the item must not be sent either.
    ConfirmedAfterDue,
    /// The item may have been sent.
    TooLate,
}

type Cancellations = Mutex<BTreeMap<NotificationId, CancelOutcome>>;

async fn accept_batch(
    cluster: &TestCluster,
    due_at: UnixMs,
    item_indexes: std::ops::Range<usize>,
) -> Vec<NotificationId> {
    let send_at = belfry_request::instant::rfc3339(due_at);
    let body = format!(
        r#"{{"class":"receipt","send_at":"{send_at}","to":{{"email":"ann@example.com"}},"content":{{"subject":"S","text":"T"}}}}"#
    );
    let (services, caller) = (&cluster.node(item_indexes.start).services, caller());
    let candidates = {
        let (json_body, stored_recipients) = (json::parse(body.as_bytes()).unwrap(), StoredRecipients::default());
        let mut candidates = Vec::new();
        for item_index in item_indexes {
            let arrival = Arrival { key: format!("item-{item_index}"), via: EntryPoint::Batch, traceparent: None };
            let candidate = services
                .intake
                .prepare(
                    RequestContext {
                        caller: &caller,
                        recipients: &stored_recipients,
                        brands: &LoadedBrands::default(),
                        templates: &LoadedTemplates::default(),
                    },
                    &arrival,
                    &json_body,
                    None,
                )
                .await;
            candidates.push(candidate);
        }
        candidates
    };
    let outcomes = services.intake.accept(&caller, candidates).await.unwrap();
    let created_id = |outcome: AcceptOutcome| match outcome {
        AcceptOutcome::Created(receipt) => receipt.id.parse().unwrap(),
        other => panic!("{other:?}"),
    };
    outcomes.into_iter().map(created_id).collect()
}

/// Accepts the items in batches, several batches at a time.
async fn accept_all(
    cluster: &TestCluster,
    due_at: UnixMs,
    item_indexes: std::ops::Range<usize>,
) -> Vec<NotificationId> {
    let mut ids = Vec::new();
    let batch_starts: Vec<usize> = item_indexes.clone().step_by(MAX_BATCH_ITEMS).collect();
    for concurrent_starts in batch_starts.chunks(8) {
        let batches = concurrent_starts
            .iter()
            .map(|start| accept_batch(cluster, due_at, *start..item_indexes.end.min(start + MAX_BATCH_ITEMS)));
        ids.extend(join_all(batches).await.into_iter().flatten());
    }
    ids
}

/// Cancels the items one by one while the clock passes `due_at`, and records each outcome in `cancellations`.
async fn cancel_all(cluster: &TestCluster, due_at: UnixMs, ids: &[NotificationId], cancellations: &Cancellations) {
    for (index, id) in ids.iter().enumerate() {
        let (cancel_result, _) =
            cluster.node(index).services.deliveries().cancel(&caller(), *id, "no more").await.unwrap().unwrap();
        let outcome = match (cluster.clock.now() < due_at, cancel_result.cancelled.len()) {
            (true, _) => CancelOutcome::BeforeDue,
            (false, 1) => CancelOutcome::ConfirmedAfterDue,
            (false, _) => CancelOutcome::TooLate,
        };
        cancellations.lock().unwrap().insert(*id, outcome);
    }
}

fn uncancelled_ids(all_ids: &[NotificationId], cancellations: &Cancellations) -> Vec<NotificationId> {
    let cancellations = cancellations.lock().unwrap();
    all_ids.iter().copied().filter(|id| !cancellations.contains_key(id)).collect()
}

/// Asserts that every item was sent once, none early, and no cancelled item at all.
fn assert_sent_once(cluster: &TestCluster, due_at: UnixMs, all_ids: &[NotificationId], cancellations: &Cancellations) {
    let (sends, cancellations) = (cluster.send_log.sends(), cancellations.lock().unwrap());
    for id in all_ids {
        let send_count = sends.get(id).map_or(0, |(send_count, _)| *send_count);
        match cancellations.get(id) {
            None => assert_eq!(send_count, 1, "{id}"),
            Some(CancelOutcome::BeforeDue | CancelOutcome::ConfirmedAfterDue) => {
                assert_eq!(send_count, 0, "{id} was cancelled")
            }
            Some(CancelOutcome::TooLate) => assert!(send_count <= 1, "{id}"),
        }
    }
    for (id, (_, sent_at)) in &sends {
        assert!(*sent_at >= due_at, "{id} was sent {:?} early", due_at.since(*sent_at));
        assert!(all_ids.contains(id), "{id} was never requested");
    }
    let cancelled_before_due_count =
        cancellations.values().filter(|outcome| **outcome == CancelOutcome::BeforeDue).count();
    assert!(cancelled_before_due_count > 0, "nothing was cancelled before it was due");
}

async fn run_notification_burst(cluster: TestCluster) {
    let due_at = cluster.future_minute();
    let ids = accept_all(&cluster, due_at, 0..item_count()).await;
    let cancellations = Cancellations::default();
    let ids_to_cancel: Vec<_> = ids.iter().copied().step_by(CANCEL_EVERY_NTH).collect();
    cluster.advance_to_just_before(LEAD_TIME, due_at);
    let ((), late_ids) =
        tokio::join!(cancel_all(&cluster, due_at, &ids_to_cancel, &cancellations), accept_late_items(&cluster, due_at));
    let all_ids = [ids, late_ids].concat();
    wait_until_all_sent(&cluster, &uncancelled_ids(&all_ids, &cancellations));
    assert_sent_once(&cluster, due_at, &all_ids, &cancellations);
}

async fn accept_late_items(cluster: &TestCluster, due_at: UnixMs) -> Vec<NotificationId> {
    let mut ids = Vec::new();
    for start in (item_count()..item_count() + late_item_count()).step_by(10) {
        ids.extend(accept_batch(cluster, due_at, start..start + 10).await);
    }
    ids
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn thousands_of_notifications_due_in_one_millisecond_in_sqlite() {
    run_notification_burst(TestCluster::with_sqlite()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn thousands_of_notifications_due_in_one_millisecond_in_redis() {
    run_notification_burst(TestCluster::with_redis().await).await;
}

/// Builds a schedule with a single run, at `due_at`.
fn single_run_schedule(schedule_index: usize, due_at: UnixMs) -> Schedule {
    Schedule {
        cron: "* * * * *".into(),
        time_zone: "UTC".into(),
        until: Some(due_at),
        next_slot: Some(due_at),
        notification: r#"{"class":"marketing","to":{"email":"ann@example.com"},"content":{"subject":"S","text":"T"}}"#
            .into(),
        ..schedule(&format!("s{schedule_index}"), 0)
    }
}

async fn store_schedule(cluster: &TestCluster, due_at: UnixMs, schedule_index: usize) -> NotificationId {
    let new_schedule = single_run_schedule(schedule_index, due_at);
    let store = &cluster.node(schedule_index).store;
    assert_eq!(
        store.write_schedule(&acme(), &new_schedule.name, None, Some(&new_schedule)).await,
        Ok(WriteScheduleResult::Done)
    );
    new_schedule.notification_id(due_at)
}

/// Removes half of the schedules and pauses the rest, recording whether each was stopped before `due_at`.
async fn stop_schedules(
    cluster: &TestCluster,
    due_at: UnixMs,
    schedule_indexes: &[usize],
    cancellations: &Cancellations,
) {
    for (position, schedule_index) in schedule_indexes.iter().enumerate() {
        let (service, name) = (&cluster.node(position).schedule_service, format!("s{schedule_index}"));
        if position % 2 == 0 {
            service.remove(&caller(), &name).await.unwrap();
        } else {
            service.pause(&caller(), &name).await.unwrap().unwrap();
        }
        let outcome = if cluster.clock.now() < due_at { CancelOutcome::BeforeDue } else { CancelOutcome::TooLate };
        cancellations
            .lock()
            .unwrap()
            .insert(single_run_schedule(*schedule_index, due_at).notification_id(due_at), outcome);
    }
}

async fn run_schedule_burst(cluster: TestCluster) {
    let due_at = cluster.future_minute();
    let mut ids = Vec::new();
    for start in (0..item_count() - late_item_count()).step_by(200) {
        ids.extend(
            join_all(
                (start..(start + 200).min(item_count() - late_item_count()))
                    .map(|schedule_index| store_schedule(&cluster, due_at, schedule_index)),
            )
            .await,
        );
    }
    let cancellations = Cancellations::default();
    let indexes_to_stop: Vec<usize> = (0..ids.len()).step_by(CANCEL_EVERY_NTH).collect();
    cluster.advance_to_just_before(LEAD_TIME, due_at);
    let (mut late_ids, mut stop_batches) = (Vec::new(), indexes_to_stop.chunks(8));
    for start in (item_count() - late_item_count()..item_count()).step_by(8) {
        let stop_batch = stop_batches.next().unwrap_or_default();
        let ((), added_ids) = tokio::join!(
            stop_schedules(&cluster, due_at, stop_batch, &cancellations),
            join_all((start..(start + 8).min(item_count())).map(|schedule_index| store_schedule(
                &cluster,
                due_at,
                schedule_index
            )))
        );
        late_ids.extend(added_ids);
    }
    for stop_batch in stop_batches {
        stop_schedules(&cluster, due_at, stop_batch, &cancellations).await;
    }
    let all_ids = [ids, late_ids].concat();
    wait_until_all_sent(&cluster, &uncancelled_ids(&all_ids, &cancellations));
    assert_sent_once(&cluster, due_at, &all_ids, &cancellations);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn slow_thousands_of_schedules_due_in_one_millisecond_in_sqlite() {
    run_schedule_burst(TestCluster::with_sqlite()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn slow_thousands_of_schedules_due_in_one_millisecond_in_redis() {
    run_schedule_burst(TestCluster::with_redis().await).await;
}
