//! Asks a store what is due and what has changed, on behalf of all workers. The design is in
//! `docs/decisions/cost.md#one-probe-replaces-polling`.

use std::time::Duration;

use belfry_domain::{Key, UnixMs};
use futures::future::try_join_all;

use super::WorkerContext;
use crate::ports::StoreError;
use crate::ports::due::{ProbeReport, Work};
use crate::ports::records::{ListOrder, ListQuery, RecordStore, TakeDueRequest, WorkQueue};
use crate::timeout::with_store_timeout;

const MIN_INTERVAL: Duration = Duration::from_millis(250);
/// Pauses must hold within two seconds, whatever `engine.poll_interval` is.
const MAX_INTERVAL: Duration = Duration::from_secs(1);
/// How long workers wait for a late probe before they poll by themselves.
const GRACE_PERIOD: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(15);

/// Calls `probe` at about `poll_interval`, and wakes the workers that it has found work for. Never returns.
pub async fn run<F>(context: WorkerContext, poll_interval: Duration, probe: impl Fn() -> F)
where
    F: Future<Output = Result<ProbeReport, StoreError>>,
{
    let interval = poll_interval.clamp(MIN_INTERVAL, MAX_INTERVAL);
    let mut reported_works = Vec::new();
    loop {
        let next_probe_at = context.clock.monotonic() + interval;
        match with_store_timeout(&*context.clock, TIMEOUT, probe()).await {
            Ok(report) => {
                reported_works = report.states.keys().copied().collect();
                context.findings.publish(report.states, context.clock.monotonic(), next_probe_at + GRACE_PERIOD);
            }
            // One unavailable shard fails the whole probe, and polling lets the other shards' work continue.
            // The workers now poll, and report the error themselves.
            Err(_) => context.findings.withdraw(&reported_works),
        }
        context.sleep_until(next_probe_at).await;
    }
}

/// Reports the work in a record store's queues. Leases nothing.
///
/// # Errors
/// The store is unavailable.
pub async fn find_queued_work(records: &dyn RecordStore, now: UnixMs) -> Result<ProbeReport, StoreError> {
    let requests: Vec<_> = WorkQueue::all().map(|queue| TakeDueRequest { queue, limit: 0 }).collect();
    let heads = records.take_due_records(requests, now, now).await?.heads;
    let mut report = ProbeReport::default();
    for queue in WorkQueue::all() {
        report.add_due(Work::of_queue(queue), heads.get(&queue).copied());
    }
    Ok(report)
}

/// Adds to `report` whether each of these lists has a record in any partition.
///
/// # Errors
/// The store is unavailable.
pub async fn find_listed_records(
    records: &dyn RecordStore,
    lists: &[Key],
    report: &mut ProbeReport,
) -> Result<(), StoreError> {
    let first_entry = |list: &Key| {
        let order = ListOrder::Ascending;
        records.list_records(ListQuery { list: *list, is_in_one_partition: false, order, after: None, limit: 1 })
    };
    for (list, entries) in lists.iter().zip(try_join_all(lists.iter().map(first_entry)).await?) {
        report.add_present(Work::List(*list), !entries.is_empty());
    }
    Ok(())
}
