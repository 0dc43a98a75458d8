//! The consumer loop shared by all sources: receive, route, accept, and only then acknowledge. A reader holds one batch
//! at a time.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::flows::{FlowEvent, FlowSide};
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::policy::PolicySource;
use belfry_core::policy::event_routes::SourceRules;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::events::{Connector, EventSource, ReceivedMessage, TransportError};
use belfry_core::timeout::with_broker_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::plural;
use futures::FutureExt;

use super::dead_events::DeadEventStore;
use super::{EventOutcome, EventService};
use crate::background::{RETRY_DELAY, catch_panic, sleep};

/// How often a batch's acknowledgement deadline is extended. Well below the shortest `ack_wait` that a source can be
/// configured with.
const EXTEND_INTERVAL: Duration = Duration::from_millis(300);
/// A batch that the store has not accepted within this time is returned to the broker: another node may be able to
/// reach the store, and brokers limit how long they wait for an acknowledgement.
const MAX_BATCH_HOLD: Duration = Duration::from_secs(30);

/// Consumes one event source.
pub struct Consumer {
    pub source_name: String,
    pub event_service: EventService,
    pub dead_events: DeadEventStore,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub policy: PolicySource,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

impl Consumer {
    /// Runs one reader; readers are numbered from 1. At shutdown, it ends after the current batch.
    pub async fn run_reader(
        self: Arc<Self>,
        reader_number: u16,
        connector: Arc<dyn Connector<dyn EventSource>>,
        context: WorkerContext,
    ) {
        while !context.is_stopping() {
            let result =
                catch_panic(&*self.telemetry, self.connect_and_consume(reader_number, &*connector, &context)).await;
            self.emit(FlowEvent::Connection {
                connection_number: reader_number,
                error: result.err().map(|error| error.0),
            });
            if !context.is_stopping() {
                context.sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn connect_and_consume(
        &self,
        reader_number: u16,
        connector: &dyn Connector<dyn EventSource>,
        context: &WorkerContext,
    ) -> Result<(), TransportError> {
        if self.is_paused().await? {
            return Ok(());
        }
        // Probe the store first; otherwise an outage would use up the delivery attempts of the next events.
        if let Some(unavailable_part) = self.deliveries.probe().await?.pop() {
            return Err(TransportError(format!("part of the store is unavailable: {unavailable_part}")));
        }
        let mut source = with_broker_timeout(&*self.clock, connector.connect()).await?;
        let mut pause_checked_at = self.clock.monotonic();
        while !context.is_stopping() {
            self.process_batch(reader_number, &mut *source).await?;
            context.report_progress();
            self.emit(FlowEvent::Connection { connection_number: reader_number, error: None });
            if self.clock.monotonic() >= pause_checked_at + RETRY_DELAY {
                if self.is_paused().await? {
                    break;
                }
                pause_checked_at = self.clock.monotonic();
            }
        }
        Ok(())
    }

    async fn is_paused(&self) -> Result<bool, TransportError> {
        let is_paused =
            self.event_service.source_pause(&self.current_rules()?.owner, &self.source_name).await?.is_some();
        self.emit(FlowEvent::Paused(is_paused));
        Ok(is_paused)
    }

    /// Receives, accepts and acknowledges one batch.
    ///
    /// # Errors
    /// [`TransportError`]: drop `source`; the broker will redeliver its events.
    pub async fn process_batch(&self, reader_number: u16, source: &mut dyn EventSource) -> Result<(), TransportError> {
        let events = with_broker_timeout(&*self.clock, source.receive()).await;
        self.emit(FlowEvent::Lost(source.take_trimmed_count()));
        let events = events?;
        if events.is_empty() {
            return Ok(());
        }
        let extend_deadline_loop = async {
            loop {
                sleep(&*self.clock, EXTEND_INTERVAL).await;
                if let Err(error) = with_broker_timeout(&*self.clock, source.extend_ack_deadline()).await {
                    break error;
                }
            }
        };
        let outcomes = tokio::select! {
            biased;
            outcomes = self.accept_with_retries(reader_number, &events) => outcomes?,
            error = extend_deadline_loop => return Err(error),
        };
        let mut counts_by_outcome = BTreeMap::new();
        for (event, outcome) in events.into_iter().zip(outcomes) {
            *counts_by_outcome.entry(outcome.name()).or_default() += 1;
            if let EventOutcome::DeadLetter(_) = outcome {
                self.emit(FlowEvent::DeadLetter(event.position));
            }
        }
        counts_by_outcome.into_iter().for_each(|(outcome, count)| self.emit(FlowEvent::Events { outcome, count }));
        with_broker_timeout(&*self.clock, source.acknowledge()).await
    }

    async fn accept_with_retries(
        &self,
        reader_number: u16,
        events: &[ReceivedMessage],
    ) -> Result<Vec<EventOutcome>, TransportError> {
        let deadline = self.clock.monotonic() + MAX_BATCH_HOLD;
        loop {
            match self.accept_or_dead_letter(&self.current_rules()?, events).await {
                Err(error) if self.clock.monotonic() < deadline => {
                    self.emit(FlowEvent::Connection {
                        connection_number: reader_number,
                        error: Some(error.to_string()),
                    });
                    self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "accept", error });
                }
                result => return Ok(result?),
            }
            sleep(&*self.clock, RETRY_DELAY).await;
        }
    }

    /// Makes every event durable, as notifications or as a dead letter. After a first attempt as a batch, each failed
    /// event is retried alone.
    async fn accept_or_dead_letter(
        &self,
        rules: &SourceRules,
        events: &[ReceivedMessage],
    ) -> Result<Vec<EventOutcome>, StoreError> {
        let (mut outcomes, mut dead_letter_writes) = (self.try_accept(rules, events).await?, Vec::new());
        for (event, outcome) in events.iter().zip(&mut outcomes) {
            for _ in 1..rules.max_attempts {
                if !matches!(outcome, EventOutcome::Failed(_)) {
                    break;
                }
                *outcome = self.try_accept(rules, std::slice::from_ref(event)).await?.remove(0);
            }
            if let EventOutcome::Failed(reason) = outcome {
                let attempts = plural(rules.max_attempts, "attempt", "attempts");
                *outcome = EventOutcome::DeadLetter(format!("{attempts} failed (max_deliver): {reason}"));
            }
            if let EventOutcome::DeadLetter(reason) = outcome {
                dead_letter_writes.push(self.dead_events.store(&rules.owner, &self.source_name, event, reason));
            }
        }
        futures::future::try_join_all(dead_letter_writes).await?;
        Ok(outcomes)
    }

    /// Accepts events. A panic or corrupt data marks all of them as failed; other store errors are returned.
    async fn try_accept(
        &self,
        rules: &SourceRules,
        events: &[ReceivedMessage],
    ) -> Result<Vec<EventOutcome>, StoreError> {
        let reason =
            match AssertUnwindSafe(self.event_service.accept(&self.source_name, rules, events)).catch_unwind().await {
                Ok(Err(error @ StoreError::Corrupt(_))) => error.to_string(),
                Ok(result) => return result,
                Err(_) => {
                    self.telemetry.record(&TelemetryEvent::TaskPanicked { task: "queues" });
                    "processing the event panicked".into()
                }
            };
        Ok(vec![EventOutcome::Failed(reason); events.len()])
    }

    /// Measures the source's lag over a separate connection, since lag matters most while the readers are stalled.
    pub async fn monitor_lag(self: Arc<Self>, connector: Arc<dyn Connector<dyn EventSource>>, context: WorkerContext) {
        let mut connection = None;
        loop {
            let read_stats = async {
                let mut source = match connection.take() {
                    Some(source) => source,
                    None => connector.connect().await?,
                };
                let stats = source.stats().await?;
                self.emit(FlowEvent::Lost(connection.insert(source).take_trimmed_count()));
                Ok(stats)
            };
            let result = catch_panic(&*self.telemetry, with_broker_timeout(&*self.clock, read_stats)).await;
            self.emit(FlowEvent::Connection {
                connection_number: 0,
                error: result.as_ref().err().map(ToString::to_string),
            });
            self.emit(FlowEvent::Stats(result.unwrap_or_default()));
            context.sleep(RETRY_DELAY).await;
        }
    }

    /// Returns the source's current rules; the configuration may have been reloaded while waiting for events.
    fn current_rules(&self) -> Result<SourceRules, TransportError> {
        (self.policy)()
            .sources
            .get(&self.source_name)
            .cloned()
            .ok_or_else(|| TransportError("the source is not configured".into()))
    }

    fn emit(&self, event: FlowEvent) {
        self.telemetry.record(&TelemetryEvent::Flow(FlowSide::Source, self.source_name.clone(), event));
    }
}
