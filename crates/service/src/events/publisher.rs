//! Publishes outgoing events. A change is removed from the journal only after its sink has confirmed it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::history_usage::HistoryUsage;
use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::flows::{FlowEvent, FlowSide};
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{DeliveryStore, MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::due::Work;
use belfry_core::ports::events::{BrokerStats, Connector, EventSink, OutboundEvent, TransportError};
use belfry_core::ports::journal::{JOURNAL_LEASE, JournalBatch, JournalEntry, JournalStore, SinkEventKind};
use belfry_core::slack::connections::{Connections, event_list_key};
use belfry_core::timeout::with_broker_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::Key;
use belfry_domain::delivery::StateName;

use super::erased_deliveries::count_lost_deliveries;
use super::outbound;
use crate::background::{RETRY_DELAY, catch_panic};
use crate::replies::{QueuedReply, ReplyService, queue_key};
use crate::workflows::Workflows;

/// The time between polls while events keep coming. An idle publisher waits for the probe.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum number of a journal's events in one call to a sink, regardless of the number of shards.
const MAX_PUBLISH_BATCH: usize = 16 * MAX_BATCH_ITEMS;

/// Publishes to one sink.
pub struct Publisher {
    pub sink_name: String,
    pub node: String,
    pub owner: Owner,
    pub kinds: BTreeSet<SinkEventKind>,
    /// The state changes to publish. Empty means all.
    pub states: Vec<StateName>,
    pub sink: Box<dyn Connector<dyn EventSink>>,
    pub journal: Arc<dyn JournalStore>,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub workflows: Arc<dyn Workflows>,
    pub connections: Connections,
    pub replies: ReplyService,
    pub platform: Arc<Platform>,
}

/// Where sinks' events wait, for the probe to watch.
#[derive(Default)]
pub struct EventQueues {
    pub journals: Vec<String>,
    pub document_lists: Vec<Key>,
    pub record_lists: Vec<Key>,
}

impl EventQueues {
    #[must_use]
    pub fn of<'a>(publishers: impl IntoIterator<Item = &'a Publisher>) -> Self {
        let mut queues = Self::default();
        for Publisher { sink_name, owner, kinds, workflows, .. } in publishers {
            for kind in kinds {
                match kind {
                    SinkEventKind::Run => queues.record_lists.push(workflows.run_events_list(sink_name)),
                    SinkEventKind::Connection => queues.document_lists.push(event_list_key(owner, sink_name)),
                    SinkEventKind::Reply => queues.document_lists.push(queue_key(owner, sink_name)),
                    SinkEventKind::Delivery | SinkEventKind::Seen | SinkEventKind::Opened | SinkEventKind::Clicked => {
                        queues.journals.extend(kind.journal_name(sink_name));
                    }
                }
            }
        }
        queues
    }

    fn into_works(self) -> impl Iterator<Item = Work> {
        let lists = self.document_lists.into_iter().chain(self.record_lists).map(Work::List);
        lists.chain((!self.journals.is_empty()).then_some(Work::Journals))
    }
}

/// Where an event is stored until it is published.
#[derive(Clone)]
enum EventLocation {
    Journal(SinkEventKind, JournalEntry),
    Run(Key),
    Revocation(Key),
    Reply(Box<QueuedReply>),
}

impl EventLocation {
    const fn delivery_key(&self) -> Option<Key> {
        if let Self::Journal(_, change) = self { Some(change.delivery.0) } else { None }
    }
}

#[derive(Default)]
struct Batch {
    events: Vec<OutboundEvent>,
    /// For each of `events`, where it is stored until it is published.
    pending: Vec<EventLocation>,
    /// Stored events that are already published or need not be.
    removable: Vec<EventLocation>,
    lag: u64,
    /// Changes that cannot be published because their record no longer exists.
    lost_count: u64,
}

impl Publisher {
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let (mut sink, mut delay) = (None, RETRY_DELAY);
        let mut wake = context.wake_on_any(EventQueues::of([&*self]).into_works());
        loop {
            let mut removed_count = 0;
            let error = catch_panic(&*self.platform.telemetry, self.publish_batch(&mut sink, &mut removed_count))
                .await
                .err()
                .map(|cause| cause.0);
            delay = match error {
                // The backoff eventually outlasts this node's lease on the journal, so that another node, which may
                // reach the sink, can take over.
                Some(_) if removed_count == 0 => (delay * 2).clamp(RETRY_DELAY, JOURNAL_LEASE * 2),
                _ if removed_count < MAX_BATCH_ITEMS / 2 => POLL_INTERVAL,
                _ => Duration::ZERO,
            };
            if error.is_some() || removed_count > 0 {
                wake.poll_again();
            }
            self.emit(FlowEvent::Connection { connection_number: 0, error });
            wake.sleep(delay).await;
        }
    }

    /// Publishes one batch. `removed_count` is set to the number of changes removed from the journal.
    async fn publish_batch(
        &self,
        connection: &mut Option<Box<dyn EventSink>>,
        removed_count: &mut usize,
    ) -> Result<(), TransportError> {
        let pin = self.platform.loss_gate.pin_servers();
        let (mut batch, is_retry) = (Batch::default(), connection.is_none());
        for kind in &self.kinds {
            self.read_journal(*kind, is_retry, &mut batch).await?;
        }
        // These reads may need an unavailable shard, so their errors are returned after the other events are published.
        let revocations_result = self.read_revocations(&mut batch).await;
        let run_events_result = self.read_run_events(&mut batch).await;
        let replies_result = self.read_replies(&mut batch).await;
        let Batch { events, pending, mut removable, lag, lost_count } = batch;
        self.emit(FlowEvent::Stats(BrokerStats { lag: Some(lag), warning: None }));
        let mut confirmed_indices = Vec::new();
        let publish = async {
            let mut sink = match connection.take() {
                Some(sink) => sink,
                None => self.sink.connect().await?,
            };
            if !events.is_empty() {
                // Never publish a change that a power failure could still undo.
                match pending.iter().map(EventLocation::delivery_key).collect::<Option<Vec<_>>>() {
                    Some(ids) => pin.confirm(self.deliveries.wait_until_durable_for(&ids)).await?,
                    None => pin.confirm(self.deliveries.wait_until_durable()).await?,
                }
                sink.publish(&events, &mut confirmed_indices).await?;
            }
            *connection = Some(sink);
            Ok::<_, TransportError>(())
        };
        let publish_result = with_broker_timeout(&*self.platform.clock, publish).await;
        self.emit(FlowEvent::Events { outcome: "published", count: confirmed_indices.len() });
        removable.extend(confirmed_indices.into_iter().map(|index| pending[index].clone()));
        self.remove_stored_events(&removable).await?;
        *removed_count = removable.len();
        self.emit(FlowEvent::Lost(lost_count));
        publish_result?;
        Ok(run_events_result.and(revocations_result).and(replies_result)?)
    }

    async fn read_journal(&self, kind: SinkEventKind, is_retry: bool, batch: &mut Batch) -> Result<(), StoreError> {
        let Some(journal_name) = kind.journal_name(&self.sink_name) else { return Ok(()) };
        let JournalBatch { entries: mut changes, lag } = self.journal.fetch_changes(&journal_name, &self.node).await?;
        batch.lag += lag;
        if changes.iter().any(|(_, record)| record.is_none()) {
            HistoryUsage::ensure_visible(&*self.deliveries, &self.platform, "the sink would lose events").await?;
        }
        // After a failure, or if there are too many changes for one batch, start at a varying offset so that no change
        // is starved.
        if is_retry || changes.len() > MAX_PUBLISH_BATCH {
            let offset = self.platform.clock.monotonic().subsec_micros() as usize % changes.len().max(1);
            changes.rotate_left(offset);
        }
        let is_receipt = kind != SinkEventKind::Delivery;
        let is_subscribed =
            |change: &JournalEntry| is_receipt || self.states.is_empty() || self.states.contains(&change.state);
        let mut missing_ids = Vec::new();
        for (change, record) in changes.into_iter().take(MAX_PUBLISH_BATCH) {
            let matches_filter = is_subscribed(&change);
            let delivery_and_record = record.as_ref().and_then(|stored| {
                Some((stored.deliveries.iter().find(|candidate| candidate.id == change.delivery)?, stored))
            });
            missing_ids.extend((matches_filter && delivery_and_record.is_none()).then_some(change.delivery));
            let event = match delivery_and_record.filter(|(_, stored)| {
                matches_filter && self.owner.includes(&stored.notification.tenant, &stored.notification.environment)
            }) {
                Some((delivery, stored)) if is_receipt => {
                    outbound::to_receipt_event(kind, &change, delivery, &stored.notification)
                }
                Some((delivery, stored)) => Some(outbound::to_cloud_event(&change, delivery, &stored.notification)),
                None => None,
            };
            let entries = if event.is_some() { &mut batch.pending } else { &mut batch.removable };
            entries.push(EventLocation::Journal(kind, change));
            batch.events.extend(event);
        }
        batch.lost_count += count_lost_deliveries(&self.platform.vault, missing_ids).await;
        Ok(())
    }

    async fn read_run_events(&self, batch: &mut Batch) -> Result<(), StoreError> {
        if !self.kinds.contains(&SinkEventKind::Run) {
            return Ok(());
        }
        let run_events = self.workflows.fetch_run_events(&self.sink_name, &self.node).await?;
        batch.lag += run_events.lag;
        for (key, event) in run_events.events {
            batch.pending.push(EventLocation::Run(key));
            batch.events.push(event);
        }
        Ok(())
    }

    async fn read_revocations(&self, batch: &mut Batch) -> Result<(), StoreError> {
        if !self.kinds.contains(&SinkEventKind::Connection) {
            return Ok(());
        }
        for revocation in self.connections.unpublished(&self.owner, &self.sink_name).await? {
            batch.lag += 1;
            batch.pending.push(EventLocation::Revocation(revocation.id));
            batch.events.push(outbound::to_revocation_event(&self.owner, &revocation));
        }
        Ok(())
    }

    async fn read_replies(&self, batch: &mut Batch) -> Result<(), StoreError> {
        if !self.kinds.contains(&SinkEventKind::Reply) {
            return Ok(());
        }
        let replies = self.replies.fetch(&self.owner, &self.sink_name, &self.node).await?;
        batch.lag += replies.lag;
        batch.lost_count += replies.lost_count;
        for (entry, reply) in replies.entries {
            let locations = if reply.is_some() { &mut batch.pending } else { &mut batch.removable };
            locations.push(EventLocation::Reply(Box::new(entry)));
            batch.events.extend(reply.as_ref().map(outbound::to_reply_event));
        }
        Ok(())
    }

    async fn remove_stored_events(&self, removable: &[EventLocation]) -> Result<(), StoreError> {
        let (mut changes_by_kind, mut run_keys) = (BTreeMap::<SinkEventKind, Vec<JournalEntry>>::new(), Vec::new());
        for location in removable {
            match *location {
                EventLocation::Journal(kind, change) => changes_by_kind.entry(kind).or_default().push(change),
                EventLocation::Run(key) => run_keys.push(key),
                EventLocation::Reply(ref entry) => self.replies.mark_published(&self.sink_name, entry).await?,
                EventLocation::Revocation(id) => {
                    self.connections.mark_published(&self.owner, &self.sink_name, id).await?
                }
            }
        }
        for (kind, changes) in changes_by_kind {
            if let Some(journal_name) = kind.journal_name(&self.sink_name) {
                self.journal.mark_published(&journal_name, changes).await?;
            }
        }
        if run_keys.is_empty() { Ok(()) } else { self.workflows.remove_run_events(run_keys).await }
    }

    fn emit(&self, event: FlowEvent) {
        self.platform.telemetry.record(&TelemetryEvent::Flow(FlowSide::Sink, self.sink_name.clone(), event));
    }
}
