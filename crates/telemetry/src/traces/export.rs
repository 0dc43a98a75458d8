//! Exports spans to the collector: OTLP over HTTP, in batches, from a dedicated thread. Callers never wait for exports.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use belfry_core::network::http_client_builder;
use belfry_core::observe::{MonitoringEvent, TelemetryEvent, TelemetrySink};
use belfry_core::tls::{client_config_builder, system_roots};
use opentelemetry::KeyValue;
use opentelemetry_otlp::{ExporterBuildError, Protocol, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::resource::TelemetryResourceDetector;
use opentelemetry_sdk::trace::{BatchConfigBuilder, BatchSpanProcessor, SpanData, SpanExporter, SpanProcessor};

use super::config::TracesConfig;

/// Maximum number of queued spans, about 8 MiB.
const MAX_QUEUED_SPANS: usize = 8_192;
const BATCH_SIZE: usize = 512;
const EXPORT_INTERVAL: Duration = Duration::from_secs(1);
const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time allowed at shutdown for exporting the queued spans.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Why traces could not start.
#[derive(Debug, thiserror::Error)]
pub enum TracesError {
    #[error("traces: {0}")]
    Tls(#[from] rustls::Error),
    #[error("traces: {0}")]
    Client(#[from] reqwest::Error),
    #[error("traces: {0}")]
    Exporter(#[from] ExporterBuildError),
}

pub struct TraceExporter {
    processor: BatchSpanProcessor,
    queue_tracker: Arc<QueueTracker>,
}

/// Counts queued spans. The library drops spans silently, so the limit is enforced here, where drops can be reported.
#[derive(Debug)]
struct QueueTracker {
    queued_count: AtomicUsize,
    telemetry: Weak<dyn TelemetrySink>,
}

impl QueueTracker {
    fn emit(&self, event: MonitoringEvent) {
        if let Some(telemetry) = self.telemetry.upgrade() {
            telemetry.record(&TelemetryEvent::Monitoring(event));
        }
    }
}

#[derive(Debug)]
struct CountingExporter {
    otlp_exporter: opentelemetry_otlp::SpanExporter,
    queue_tracker: Arc<QueueTracker>,
}

impl SpanExporter for CountingExporter {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let count = batch.len();
        let result = self.otlp_exporter.export(batch).await;
        self.queue_tracker.queued_count.fetch_sub(count, Ordering::Relaxed);
        self.queue_tracker.emit(match &result {
            Ok(()) => MonitoringEvent::SpansExported { count },
            // The error names only a status or a network failure, never headers or the response body.
            Err(error) => MonitoringEvent::SpansFailed { count, error: error.to_string() },
        });
        result
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.otlp_exporter.set_resource(resource);
    }
}

impl TraceExporter {
    /// Starts the exporter. Blocks, so it must not be called on an async runtime thread.
    pub fn start(
        config: &TracesConfig,
        (url, node_id): (String, &str),
        telemetry: Weak<dyn TelemetrySink>,
    ) -> Result<Self, TracesError> {
        let otlp_exporter = opentelemetry_otlp::SpanExporter::builder()
            .with_http()
            .with_http_client(build_client(config)?)
            .with_protocol(Protocol::HttpBinary)
            .with_endpoint(url)
            .with_timeout(EXPORT_TIMEOUT)
            .with_headers(config.parse_headers().into_iter().flatten().collect())
            .build()?;
        let queue_tracker = Arc::new(QueueTracker { queued_count: AtomicUsize::new(0), telemetry });
        let batch_config =
            BatchConfigBuilder::default().with_max_queue_size(MAX_QUEUED_SPANS).with_max_export_batch_size(BATCH_SIZE);
        let mut processor = BatchSpanProcessor::new(
            CountingExporter { otlp_exporter, queue_tracker: queue_tracker.clone() },
            batch_config.with_scheduled_delay(EXPORT_INTERVAL).build(),
        );
        let attributes = [("service.version", env!("CARGO_PKG_VERSION")), ("service.instance.id", node_id)];
        // `Resource::builder` would read the environment. Later attributes replace earlier ones.
        let resource = Resource::builder_empty()
            .with_detector(Box::new(TelemetryResourceDetector))
            .with_attributes(config.resource_attributes.iter().cloned().map(|(key, value)| KeyValue::new(key, value)))
            .with_service_name(config.service.clone())
            .with_attributes(attributes.map(|(key, value)| KeyValue::new(key, value.to_owned())));
        processor.set_resource(&resource.build());
        Ok(Self { processor, queue_tracker })
    }

    /// Queues a finished span for export, or drops it and reports the drop if the queue is full.
    pub fn push(&self, span: SpanData) {
        let try_reserve = |queued_count: usize| (queued_count < MAX_QUEUED_SPANS).then_some(queued_count + 1);
        match self.queue_tracker.queued_count.try_update(Ordering::Relaxed, Ordering::Relaxed, try_reserve) {
            Ok(_) => self.processor.on_end(span),
            Err(_) => self.queue_tracker.emit(MonitoringEvent::SpanDropped),
        }
    }

    /// Blocks while it flushes and stops the exporter. Ignores errors, because `CountingExporter` reports them.
    pub fn shutdown(&self) {
        self.processor.shutdown_with_timeout(SHUTDOWN_TIMEOUT).ok();
    }
}

fn build_client(config: &TracesConfig) -> Result<reqwest::blocking::Client, TracesError> {
    let mut roots = system_roots();
    roots.add_parsable_certificates(config.root_certificates());
    let tls_config = client_config_builder(roots)?.with_no_client_auth();
    Ok(reqwest::blocking::ClientBuilder::from(http_client_builder(tls_config)).timeout(EXPORT_TIMEOUT).build()?)
}
