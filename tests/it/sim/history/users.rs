//! What users do with records that may have moved: browse them, report them seen, redrive them and erase them. Each
//! request goes to the real service of a random node, and is retried until it succeeds.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::history::{LiveRecordStore, LiveState};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{ActionRequest, ChannelKind, Delivery, DeliveryId, NotificationId, State};
use belfry_history::CombinedStore;
use belfry_request::caller::Caller;
use belfry_service::Services;
use belfry_service::deliveries::ActionOutcome;
use belfry_service::deliveries::seen::SeenResult;
use belfry_service::privacy::{DataSubject, PrivacyStores};
use tokio::sync::oneshot;

use super::HistoryCluster;
use super::oracle::Expectations;
use crate::sim::accept_path::Intent;
use crate::sim::scenario::{SimRun, owner};

/// Prefix of the key of an intent whose recipient is erased. The part of the key after `to-` is the recipient's name.
const ERASED_KEY_PREFIX: &str = "to-erased";
/// Small, so that records move to the history store while a search is being paged.
const PAGE_SIZE: u16 = 3;

/// Gives the intent a unique recipient, who will be erased.
pub fn to_erased_person(index: usize, intent: &Intent) -> Intent {
    Intent { key: format!("{ERASED_KEY_PREFIX}{index}"), channel: ChannelKind::Email, ..intent.clone() }
}

pub fn is_to_erased_person(intent: &Intent) -> bool {
    intent.key.starts_with(ERASED_KEY_PREFIX)
}

fn operator() -> Caller {
    let (tenant, environment) = (owner().tenant, owner().environment);
    Caller { tenant, environment, namespace: "main".into(), key_id: "key_000000000000".into(), only: None }
}

async fn sleep_randomly(run: &SimRun, max_ms: u64) {
    run.world.sim.sleep(Duration::from_millis(1 + run.world.sim.random_below(max_ms))).await;
}

/// Sends a request to random nodes until one completes it.
async fn request_until_success<T, F>(run: &SimRun, handler: impl Fn(Services, Arc<CombinedStore>) -> F) -> T
where
    T: Send + 'static,
    F: Future<Output = Result<T, StoreError>> + Send + 'static,
{
    loop {
        let node = 1 + usize::try_from(run.world.sim.random_below(run.plan.node_count as u64)).unwrap();
        let response = handler(run.node_accept_path(node).services(), HistoryCluster::of(run).node_store(node));
        let (reply_tx, reply_rx) = oneshot::channel();
        run.world.sim.spawn(node, Box::pin(async move { drop(reply_tx.send(response.await)) }));
        match reply_rx.await {
            Ok(Ok(response)) => return response,
            // The node has crashed, or a store is unavailable.
            Err(_) | Ok(Err(StoreError::Unavailable(_))) => sleep_randomly(run, 2_000).await,
            Ok(Err(error)) => {
                run.world.observations().violations.push(format!("H1: a request failed for good: {error}"));
                return std::future::pending().await;
            }
        }
    }
}

/// Lists all notifications and opens one of them, repeatedly.
pub async fn browse(run: Arc<SimRun>) {
    while run.world.faults_enabled() {
        sleep_randomly(&run, 6_000).await;
        let expectations = Expectations::now(&run);
        let moved_count_before = HistoryCluster::of(&run).rows.entries().len();
        let (mut records, mut after) = (Vec::new(), None);
        loop {
            let query = move || SearchQuery { after, limit: PAGE_SIZE, ..SearchQuery::for_owner(owner()) };
            let page = request_until_success(&run, move |_, store| async move { store.search(query()).await }).await;
            records.extend(page.records);
            after = page.next_cursor;
            if after.is_none() {
                break;
            }
        }
        expectations.check_read_result(&run, &expectations.ids(), &records);
        if HistoryCluster::of(&run).rows.entries().len() > moved_count_before {
            HistoryCluster::of(&run).ledger().reached_cases.insert("search during a move");
        }
        let ids = expectations.ids();
        if let Some(&id) = ids.get(usize::try_from(run.world.sim.random_below(ids.len().max(1) as u64)).unwrap()) {
            let record =
                request_until_success(&run, move |_, store| async move { store.read(&owner(), id).await }).await;
            expectations.check_read_result(&run, &[id], record.as_slice());
        }
    }
}

/// Waits until the intent is acknowledged, then changes its notification and, if planned, erases it concurrently.
pub async fn modify_and_erase(run: Arc<SimRun>, intent: Intent) {
    run.world.sim.sleep(intent.request_at).await;
    let id = loop {
        let acknowledged_id = run.world.observations().acknowledged_ids.get(&intent.key).copied();
        match acknowledged_id {
            Some(id) => break id,
            None => sleep_randomly(&run, 500).await,
        }
    };
    let erase_if_planned = async {
        if is_to_erased_person(&intent) {
            sleep_randomly(&run, 10_000).await;
            erase(&run, id, &intent).await;
        }
    };
    futures::join!(redrive_and_report_seen(&run, id), erase_if_planned);
}

/// Waits until the delivery has no more calls to make. Returns `None` if its record is gone.
async fn wait_until_no_calls_remain(run: &SimRun, id: NotificationId) -> Option<Delivery> {
    loop {
        let delivery = run.read_record(id)?.deliveries.remove(0);
        if !delivery.state.is_waiting() && !matches!(delivery.state, State::Sending { .. }) {
            return Some(delivery);
        }
        sleep_randomly(run, 1_500).await;
    }
}

/// Redrives the delivery if it has failed, and reports it seen if it has arrived.
async fn redrive_and_report_seen(run: &SimRun, id: NotificationId) {
    let Some(delivery) = wait_until_no_calls_remain(run, id).await else { return };
    if delivery.state == State::Failed && !delivery.maybe_sent {
        sleep_randomly(run, 6_000).await;
        redrive(run, id, delivery.id).await;
    }
    if wait_until_no_calls_remain(run, id).await.is_some_and(|delivery| delivery.state == State::Accepted) {
        sleep_randomly(run, 6_000).await;
        report_seen(run, id, delivery.id).await;
    }
}

/// Records that the run has covered the test case `case`, if the record has moved to the history store.
async fn record_case_if_moved(run: &SimRun, id: NotificationId, case: &'static str) {
    if matches!(run.store.look_up(vec![id]).await.unwrap()[0], LiveState::Moved(_)) {
        HistoryCluster::of(run).ledger().reached_cases.insert(case);
    }
}

async fn redrive(run: &SimRun, id: NotificationId, delivery: DeliveryId) {
    record_case_if_moved(run, id, "redrive of a moved record").await;
    let outcome = request_until_success(run, move |services, _| async move {
        let action = ActionRequest::Redrive { after_send: 1 };
        services.deliveries().perform_action(&operator(), delivery, "redrive", action).await
    });
    match outcome.await {
        ActionOutcome::Done { delivery, .. } => HistoryCluster::of(run).ledger().raise_revision(id, delivery.rev),
        // The late result of an earlier call has arrived meanwhile.
        ActionOutcome::InvalidState(_) => {}
        // The caller has cancelled the failed delivery.
        ActionOutcome::Cancelled
            if run.read_record(id).is_some_and(|record| record.deliveries[0].stop_request.is_some()) => {}
        outcome => Expectations::report_missing(run, id, &format!("a redrive got {outcome:?}")),
    }
}

async fn report_seen(run: &SimRun, id: NotificationId, delivery: DeliveryId) {
    record_case_if_moved(run, id, "late receipt for a moved record").await;
    let Some(revision_before) = run.read_record(id).map(|record| record.deliveries[0].rev) else { return };
    let result = request_until_success(run, move |services, _| async move {
        let service = services.deliveries();
        service.record_seen(delivery, &service.seen_token(delivery)).await
    });
    match result.await {
        SeenResult::Recorded => HistoryCluster::of(run).ledger().raise_revision(id, revision_before + 1),
        result => Expectations::report_missing(run, id, &format!("a receipt got {result:?}")),
    }
}

async fn erase(run: &SimRun, id: NotificationId, intent: &Intent) {
    record_case_if_moved(run, id, "erasure of a moved record").await;
    let Some(mut record) = run.read_record(id) else {
        return Expectations::report_missing(run, id, "it cannot be read");
    };
    HistoryCluster::of(run).ledger().erasures_started.insert(id, record.deliveries.remove(0));
    let address = format!("{}@example.com", intent.key.trim_start_matches("to-"));
    let erase_step = |services: Services, store: Arc<CombinedStore>| {
        let (live, subject) = (&run.store, DataSubject { recipient: None, addresses: vec![address.clone()] });
        let stores = PrivacyStores {
            retention: store,
            outbox: live.clone(),
            schedules: live.clone(),
            topics: live.clone(),
            broadcasts: live.clone(),
        };
        let service = Arc::new(services.privacy(stores, None));
        async move { service.erase(&operator(), &subject, &[]).await }
    };
    loop {
        let report = request_until_success(run, &erase_step).await;
        if report.is_done {
            break;
        }
        sleep_randomly(run, if report.in_flight_count > 0 { 2_000 } else { 50 }).await;
    }
    HistoryCluster::of(run).ledger().erased_ids.insert(id);
    Expectations::now(run).check_erased(run);
}
