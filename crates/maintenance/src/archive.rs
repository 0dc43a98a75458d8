//! Purges records when an archive is configured. A record is replaced with a tombstone only after the archive has
//! confirmed it, and only if it has not changed since. A crash in between archives it twice, but never loses it.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::generation::environment_name;
use belfry_core::observe::{MaintenanceEvent, TelemetryEvent, TelemetrySink};
use belfry_core::policy::PolicySource;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, PurgeCounts, PurgeRequest};
use belfry_core::ports::events::{Connector, EventSink, OutboundEvent, STRUCTURED_CONTENT_TYPE, TransportError};
use belfry_core::ports::retention::{PartialPurge, RecordVersion, RetentionStore};
use belfry_core::timeout::with_broker_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::notification::NotificationRecord;
use belfry_request::instant::rfc3339;
use belfry_service::background::catch_panic;

const BATCH_SIZE: u16 = 512;
const ARCHIVED_EVENT_TYPE: &str = "belfry.notification.archived";
const MIN_PURGE_LEASE: Duration = Duration::from_secs(2);

/// The format in which records are archived.
#[derive(Clone, Copy)]
pub enum ArchiveFormat {
    JsonLine,
    /// A CloudEvent with the JSON line as its data.
    CloudEvent,
}

pub struct Archiver {
    pub sink: Box<dyn Connector<dyn EventSink>>,
    pub format: ArchiveFormat,
    /// Serializes a record as one JSON object.
    pub to_json_line: fn(&NotificationRecord) -> String,
    pub interval: Duration,
    pub retention: Arc<dyn RetentionStore>,
    pub policy: PolicySource,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

impl Archiver {
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let mut sink = None;
        loop {
            // Connect even with nothing to write, so that a missing folder is reported before any record needs
            // archiving.
            let mut error = catch_panic(&*self.telemetry, self.publish(&mut sink, &[], &mut Vec::new())).await.err();
            while let Some(PartialPurge { purged: purge_counts, records }) = self.purge().await {
                if error.is_none() {
                    error = catch_panic(&*self.telemetry, self.archive(&mut sink, &records)).await.err();
                }
                context.report_progress();
                // Keep looping after an archive failure, so that content is still purged on time.
                let archived_count = if error.is_none() { purge_counts.records } else { 0 };
                if archived_count + purge_counts.contents + purge_counts.tombstones < u32::from(BATCH_SIZE) {
                    break;
                }
            }
            self.telemetry.record(&TelemetryEvent::Maintenance(MaintenanceEvent::ArchiveRunFinished {
                error: error.map(|error| error.0),
            }));
            context.sleep(self.interval).await;
        }
    }

    /// Purges one batch of expired content and tombstones, and returns the expired records to archive. Returns `None`
    /// after a store error.
    async fn purge(&self) -> Option<PartialPurge> {
        let request = PurgeRequest {
            now: self.clock.now(),
            record_retention: (self.policy)().record_retention,
            limit: BATCH_SIZE,
        };
        let result = self.retention.purge_keeping_records(request, (self.interval * 2).max(MIN_PURGE_LEASE)).await;
        let result = result
            .map_err(|error| self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "purge", error }))
            .ok()?;
        let PurgeCounts { contents, tombstones, records: _ } = result.purged;
        if contents + tombstones > 0 {
            self.telemetry.record(&TelemetryEvent::Purged { contents, records: 0, tombstones });
        }
        Some(result)
    }

    async fn archive(
        &self,
        sink: &mut Option<Box<dyn EventSink>>,
        records: &[NotificationRecord],
    ) -> Result<(), TransportError> {
        let mut remaining_records: Vec<&NotificationRecord> = records.iter().collect();
        // Publish repeatedly, because a sink may accept only a limited number of events per call.
        while !remaining_records.is_empty() {
            let (events, mut confirmed_indices) =
                (Vec::from_iter(remaining_records.iter().map(|record| self.to_event(record))), Vec::new());
            let publish_result = self.publish(sink, &events, &mut confirmed_indices).await;
            let archived_versions: Vec<RecordVersion> =
                confirmed_indices.iter().map(|index| RecordVersion::from_record(remaining_records[*index])).collect();
            for batch in archived_versions.chunks(MAX_BATCH_ITEMS) {
                let record_count = self
                    .retention
                    .tombstone_records(batch.to_vec())
                    .await?
                    .into_iter()
                    .filter(|is_tombstoned| *is_tombstoned)
                    .count();
                self.telemetry.record(&TelemetryEvent::Maintenance(MaintenanceEvent::Archived { record_count }));
                self.telemetry.record(&TelemetryEvent::Purged {
                    contents: 0,
                    records: record_count as u32,
                    tombstones: 0,
                });
            }
            publish_result?;
            if archived_versions.is_empty() {
                return Err(TransportError("the archive sink confirmed none of the records".into()));
            }
            remaining_records
                .retain(|record| !archived_versions.iter().any(|version| version.id == record.notification.id));
        }
        Ok(())
    }

    async fn publish(
        &self,
        connection: &mut Option<Box<dyn EventSink>>,
        events: &[OutboundEvent],
        confirmed_indices: &mut Vec<usize>,
    ) -> Result<(), TransportError> {
        let publish = async {
            let mut sink = match connection.take() {
                Some(sink) => sink,
                None => self.sink.connect().await?,
            };
            // File sinks are called even without events, because they also close files by age.
            if !events.is_empty() || matches!(self.format, ArchiveFormat::JsonLine) {
                sink.publish(events, confirmed_indices).await?;
            }
            *connection = Some(sink);
            Ok(())
        };
        with_broker_timeout(&*self.clock, publish).await
    }

    fn to_event(&self, record: &NotificationRecord) -> OutboundEvent {
        let (notification, line) = (&record.notification, (self.to_json_line)(record));
        // The id includes the creation time, since an idempotency key may be reused after its deduplication window.
        let (id, subject) = (
            format!("{}-{}-{}", notification.id, notification.created_at.0, RecordVersion::from_record(record).rev_sum),
            notification.id.to_string(),
        );
        let wrap_in_cloud_event = |line: &str| {
            let envelope = serde_json::json!({
                "specversion": "1.0", "id": id, "type": ARCHIVED_EVENT_TYPE, "subject": subject, "datacontenttype": "application/json",
                "source": format!("/belfry/{}/{}", notification.tenant, environment_name(&notification.environment)), "time": rfc3339(notification.created_at),
            });
            // Concatenate the JSON as text, because parsing it could round the caller's numbers.
            format!(r#"{{"data":{line},{}"#, &envelope.to_string()[1..])
        };
        let (body, body_without_metadata) = match self.format {
            ArchiveFormat::JsonLine => (line, None),
            ArchiveFormat::CloudEvent => {
                let mut record_without_metadata = record.clone();
                (
                    wrap_in_cloud_event(&line),
                    record_without_metadata
                        .notification
                        .metadata
                        .take()
                        .map(|_| wrap_in_cloud_event(&(self.to_json_line)(&record_without_metadata))),
                )
            }
        };
        let headers = vec![("content-type".into(), STRUCTURED_CONTENT_TYPE.into())];
        OutboundEvent {
            id,
            event_type: ARCHIVED_EVENT_TYPE.into(),
            subject,
            headers,
            body,
            fallback_body: body_without_metadata,
        }
    }
}
