//! Outgoing events about ended runs. An event is stored in the transaction that ends its run, once per sink, and is
//! deleted when the sink has confirmed it. It holds no personal data: the recipient is read when it is published.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::generation::environment_name;
use belfry_core::observe::flows::{FlowEvent, FlowSide};
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::policy::PolicySource;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::events::OutboundEvent;
use belfry_core::ports::journal::JOURNAL_LEASE;
use belfry_core::ports::records::{Due, ListMembership, WorkQueue};
use belfry_core::records::{Change, Index, JsonRecord, Records, Result, Tracked};
use belfry_domain::workflow::{RunEnd, RunId, TriggerId};
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use belfry_service::events::envelope::Envelope;
use belfry_service::events::payloads::{RUN_EVENT_TYPE, RunEventData};
use belfry_service::workflows::RunEventBatch;
use serde::{Deserialize, Serialize};

use super::record::{ActiveRun, Run};
use crate::lists::{List, MAX_PAGE_SIZE, list_keys};

/// Counts the events that a sink has yet to confirm.
const LAG_COUNTER: &str = "waiting";

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RunEvent {
    sink: String,
    /// The CloudEvents source, which names the tenant and the environment.
    source: String,
    run: RunId,
    trigger: TriggerId,
    workflow: String,
    version: Key,
    outcome: String,
    merged_into: Option<RunId>,
    ended_at: UnixMs,
    traceparent: Option<String>,
}

impl JsonRecord for RunEvent {}

impl RunEvent {
    fn index(&self) -> Index {
        let (list, position) = (List::run_events(&self.sink).key, u32::try_from(self.ended_at.0 / 1000).unwrap_or(0));
        Index { lists: BTreeSet::from([ListMembership { list, position }]), counters: vec![(list, LAG_COUNTER.into())] }
    }

    fn to_cloud_event(&self, recipient: Option<&String>) -> OutboundEvent {
        let id = format!("{}-{}-{}", self.run, self.ended_at.0, self.outcome);
        let data = RunEventData {
            run: self.run.to_string(),
            trigger: self.trigger.to_string(),
            workflow: &self.workflow,
            version: self.version.to_string(),
            state: &self.outcome,
            merged_into: self.merged_into.map(|run| run.to_string()),
            recipient: recipient.map(String::as_str),
        };
        Envelope::new(id, RUN_EVENT_TYPE, self.source.clone(), self.ended_at)
            .about(self.run.to_string(), self.traceparent.clone())
            .to_event(&data)
    }
}

/// The node that publishes a sink's events. The lease is only an optimization, so that other nodes do not publish the
/// same events.
#[derive(Clone, Serialize, Deserialize)]
struct PublisherLease {
    node: String,
    taken_at: UnixMs,
}

impl JsonRecord for PublisherLease {}

/// The outbox of events about ended runs.
pub(crate) struct RunEvents {
    pub records: Arc<Records>,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: PolicySource,
    /// The name and owner of each sink.
    pub sinks: Vec<(String, Owner)>,
}

impl RunEvents {
    /// Adds the events about the end of `run` to `change`.
    pub(super) fn put_run_events(&self, change: &mut Change, run: &ActiveRun, end: RunEnd) {
        let (state, ended_at) = (&run.trigger.state, run.record.value.ended_at().unwrap_or_else(|| self.clock.now()));
        let is_owner = |owner: &Owner| owner.includes(&state.tenant, &state.environment);
        for (sink, _) in self.sinks.iter().filter(|(_, owner)| is_owner(owner)) {
            // A redriven run ends a second time, so the key includes the run's previous version stamp to give each end
            // its own event.
            let key_parts: [&[u8]; 4] = [b"run event", sink.as_bytes(), run.record.key.as_bytes(), &run.record.stamp];
            let key = derive_key(KeyKind::Document, &key_parts).in_partition_of(run.record.key);
            let event = RunEvent {
                sink: sink.clone(),
                source: format!("/belfry/{}/{}", state.tenant, environment_name(&state.environment)),
                run: run.id(),
                trigger: run.trigger.id,
                workflow: state.workflow.clone(),
                version: run.trigger.workflow.version,
                outcome: end.name().to_owned(),
                merged_into: run.record.value.merged_into(),
                ended_at,
                traceparent: run.trigger.content.traceparent.clone(),
            };
            let expires_at = ended_at.plus((self.policy)().record_retention);
            let due = Due { queue: WorkQueue::BulkRuns, at: expires_at };
            self.records.put(change, &mut Tracked::new(key, event), Some(due), RunEvent::index);
        }
    }

    /// Deletes the events that their sink has confirmed.
    pub(crate) async fn confirm(&self, keys: Vec<Key>) -> Result<()> {
        self.delete_run_events(&self.records.get_all(keys).await?).await
    }

    /// Returns a page of the sink's oldest unconfirmed events, and their total number as `lag`. The page is empty if
    /// another node holds the publisher lease.
    pub(crate) async fn oldest_run_events(&self, sink: &str, node: &str) -> Result<RunEventBatch> {
        let list = List::run_events(sink);
        let page = list_keys(&self.records, list, None, MAX_PAGE_SIZE).await?;
        if page.items.is_empty() {
            return Ok(RunEventBatch::default());
        }
        let counters = self.records.store.get_counters(list.key).await?;
        let lag = counters.get(LAG_COUNTER).and_then(|count| u64::try_from(*count).ok()).unwrap_or(0);
        if !self.take_publisher_lease(list.key, node).await? {
            return Ok(RunEventBatch { events: Vec::new(), lag });
        }
        let events = self.records.get_all::<RunEvent>(page.items).await?;
        let run_keys: Vec<Key> = events.iter().map(|event| event.value.run.0).collect();
        let runs = self.records.get_all::<Run>(run_keys).await?;
        let recipients: BTreeMap<Key, String> = runs
            .into_iter()
            .filter(|run| !run.value.is_tombstone())
            .map(|run| (run.key, run.value.recipient))
            .collect();
        let events =
            events.iter().map(|event| (event.key, event.value.to_cloud_event(recipients.get(&event.value.run.0))));
        Ok(RunEventBatch { events: events.collect(), lag })
    }

    /// Acquires or renews the lease unless another node holds it. Returns whether `node` holds it.
    async fn take_publisher_lease(&self, key: Key, node: &str) -> Result<bool> {
        let lease = PublisherLease { node: node.to_owned(), taken_at: self.clock.now() };
        let mut record = match self.records.get::<PublisherLease>(key).await? {
            None => Tracked::new(key, lease),
            Some(stored) => {
                // Use the absolute time difference: a node whose clock is ahead writes a lease time in the future.
                let age = lease.taken_at.since(stored.value.taken_at).max(stored.value.taken_at.since(lease.taken_at));
                let is_held_by_this_node = stored.value.node == node;
                if age < if is_held_by_this_node { JOURNAL_LEASE / 2 } else { JOURNAL_LEASE } {
                    return Ok(is_held_by_this_node);
                }
                Tracked { value: lease, ..stored }
            }
        };
        let mut change = Change::default();
        self.records.put(&mut change, &mut record, None, |_| Index::default());
        self.records.commit_all(vec![change]).await
    }

    pub(crate) async fn delete_run_events(&self, events: &[Tracked<RunEvent>]) -> Result<()> {
        let mut changes = Vec::with_capacity(events.len());
        for event in events {
            let mut change = Change::default();
            change.delete(event, RunEvent::index);
            changes.push(change);
        }
        self.records.commit_all(changes).await.map(drop)
    }

    /// Deletes events that their sink has not confirmed within the retention period, and counts them as lost.
    pub(crate) async fn expire_run_events(&self, events: &[Tracked<RunEvent>]) -> Result<()> {
        self.delete_run_events(events).await?;
        for event in events {
            let lost = TelemetryEvent::Flow(FlowSide::Sink, event.value.sink.clone(), FlowEvent::Lost(1));
            self.telemetry.record(&lost);
        }
        Ok(())
    }
}
