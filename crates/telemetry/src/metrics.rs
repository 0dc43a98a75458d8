//! Updates counters and histograms from telemetry events. The match is exhaustive, so a new event type does not compile
//! until it is handled here.

use std::time::Duration;

use belfry_core::history_status::HistoryFault;
use belfry_core::observe::store_health::StoreHealthEvent;
use belfry_core::observe::{HistoryEvent, MaintenanceEvent, ProviderEvent, TelemetryEvent};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::QueueDepths;
use belfry_domain::UnixMs;
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::EntryPoint;
use parking_lot::RwLock;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::families::{Families, NEAR_WINDOW_END_FRACTION};
use crate::flows::FlowTracker;
use crate::incidents::MonitoringMetrics;
use crate::labels::{Label, LabelNames, method_label, status_label};
use crate::maintenance::MaintenanceMetrics;
use crate::queue_depth::DepthGauges;
use crate::rate_limit::RateLimitGauges;
use crate::schedules::ScheduleMetrics;
use crate::workers::WorkerMonitor;

pub(super) struct Metrics {
    registry: Registry,
    pub(crate) families: Families,
    queue_depth: DepthGauges,
    rate_limits: RateLimitGauges,
    smtp_in: crate::smtp_in::SmtpMetrics,
    schedules: ScheduleMetrics,
    maintenance: MaintenanceMetrics,
    workflows: crate::workflows::WorkflowMetrics,
    pub flows: FlowTracker,
    pub monitoring: MonitoringMetrics,
    pub workers: WorkerMonitor,
    label_names: RwLock<LabelNames>,
}

impl Metrics {
    pub fn new(label_names: LabelNames) -> Self {
        let mut registry = Registry::with_prefix("belfry");
        let families = Families::register(&mut registry);
        families.store_up.set(1);
        let queue_depth = DepthGauges::default();
        queue_depth.register(&mut registry);
        let smtp_in = crate::smtp_in::SmtpMetrics::new(&mut registry);
        let rate_limits = RateLimitGauges::default();
        rate_limits.register(&mut registry);
        let schedules = ScheduleMetrics::default();
        schedules.register(&mut registry);
        let maintenance = MaintenanceMetrics::new(&mut registry);
        let workflows = crate::workflows::WorkflowMetrics::new(&mut registry);
        let flows = FlowTracker::new(&mut registry);
        let monitoring = MonitoringMetrics::new(&mut registry);
        let workers = WorkerMonitor::new(&mut registry);
        // A gauge, because readers of the classic text format reject a whole page that has the type `info`.
        let build_info = Family::<[(&str, &str); 1], Gauge>::default();
        build_info.get_or_create(&[("version", env!("CARGO_PKG_VERSION"))]).set(1);
        registry.register("build_info", "Build information", build_info);
        Self {
            registry,
            families,
            queue_depth,
            rate_limits,
            smtp_in,
            schedules,
            maintenance,
            workflows,
            flows,
            monitoring,
            workers,
            label_names: RwLock::new(label_names),
        }
    }

    pub fn set_label_names(&self, label_names: LabelNames) {
        *self.label_names.write() = label_names;
    }

    fn class_label(&self, name: &str) -> Label {
        self.label_names.read().class(name)
    }

    fn provider_label(&self, name: &str) -> Label {
        self.label_names.read().provider(name)
    }

    fn cap_label(&self, name: &str) -> Label {
        self.label_names.read().cap(name)
    }

    fn set_queue_depths(&self, depths: &QueueDepths, now: UnixMs) {
        // Reading the depths shows that the store is up. This is the only recovery signal for a failure that happened
        // outside a worker loop.
        self.families.store_up.set(1);
        self.queue_depth.set(depths, now, &self.label_names.read());
    }

    pub fn render(&self) -> String {
        let mut text = String::new();
        match encode(&mut text, &self.registry) {
            Ok(()) => text,
            // Writing to a string cannot fail. If it did, return nothing rather than incomplete metrics.
            Err(std::fmt::Error) => String::new(),
        }
    }

    #[expect(clippy::too_many_lines, reason = "a flat table with one arm per event")]
    pub fn observe(&self, event: &TelemetryEvent) {
        let families = &self.families;
        match event {
            TelemetryEvent::IntentAccepted { notification: _, class, delivery_count, is_test: _ } => {
                self.count_accepted(class, *delivery_count)
            }
            TelemetryEvent::ClaimedAtAccept { count } => {
                families.claimed_at_accept.inc_by(*count as u64);
            }
            // Counted only on the dashboard: template names would create too many label values.
            TelemetryEvent::TemplateUsed { .. } => {}
            TelemetryEvent::DigestCreated { notification: _, class, item_count, part: _ } => {
                self.count_digest(class, *item_count)
            }
            TelemetryEvent::DuplicateDetected { notification: _, hop, age, window } => {
                self.count_duplicate(*hop, *age, *window)
            }
            TelemetryEvent::FingerprintMismatch { notification: _, hop } => {
                families.mismatches.get_or_create(&[("hop", hop.name().into())]).inc();
            }
            TelemetryEvent::Transitioned {
                notification: _,
                delivery: _,
                class,
                channel,
                provider,
                telemetry: step_event,
            } => {
                let step_labels = StepLabels {
                    class: self.class_label(class),
                    channel: channel.name().into(),
                    provider: self.provider_label(provider),
                };
                self.observe_step(step_labels, step_event);
            }
            TelemetryEvent::SettleRefused { notification: _, delivery: _, outcome } => {
                families.refused_settles.get_or_create(&[("outcome", outcome.name().into())]).inc();
            }
            TelemetryEvent::LimitReached { effect: _ }
            | TelemetryEvent::ConnectionRevoked { .. }
            | TelemetryEvent::ConnectionFailed { .. }
            | TelemetryEvent::TrackingSkipped { .. }
            | TelemetryEvent::Upgrade(_) => {}
            TelemetryEvent::SandboxJobFailed { job, reason, .. } => {
                families.sandbox_failures.get_or_create(&[("kind", (*job).into()), ("reason", (*reason).into())]).inc();
            }
            TelemetryEvent::TaskPanicked { task } => self.count_panic(task),
            TelemetryEvent::CircuitOpened { provider, service: _, reason, cause: _ } => {
                let labels = [("provider", self.provider_label(provider)), ("why", reason.name().into())];
                families.circuits_opened.get_or_create(&labels).inc();
            }
            // The recorder sets the gauges from its list of open circuits.
            TelemetryEvent::CircuitClosed { provider: _, service: _ } => {}
            TelemetryEvent::Provider { provider, event: inner_event } => {
                self.observe_provider_event(provider, *inner_event)
            }
            TelemetryEvent::RateLimitSet { provider, pace, warm_up_day: _ } => {
                self.rate_limits.set(self.provider_label(provider), pace)
            }
            TelemetryEvent::RateShareChanged { provider, parts, total_parts } => {
                self.rate_limits.set_share(self.provider_label(provider), *parts, *total_parts)
            }
            TelemetryEvent::Capped { cap, suppressed } => self.count_cap_refusal(cap, *suppressed),
            TelemetryEvent::Unsubscribed { class, resubscribed: is_resubscribe } => {
                self.count_unsubscribe(class, *is_resubscribe)
            }
            TelemetryEvent::StoreUnavailable { operation, error } => self.count_store_failure(operation, error),
            TelemetryEvent::EndpointDisabled { reason, .. } => {
                families.disabled_endpoints.get_or_create(&[("why", reason.name().into())]).inc();
            }
            TelemetryEvent::SmtpIn(inner_event) => self.smtp_in.count_event(*inner_event),
            TelemetryEvent::CodeChecked { reason } => {
                families.code_checks.get_or_create(&[("reason", reason.name().into())]).inc();
            }
            TelemetryEvent::Flow(..) | TelemetryEvent::Redrive { .. } => {}
            TelemetryEvent::StoreRecovered | TelemetryEvent::Started(_) => {
                families.store_up.set(1);
            }
            TelemetryEvent::Store(inner_event) => self.observe_store_event(inner_event),
            // Covered by the hold and pause gauges, and by each delivery's own end event.
            TelemetryEvent::HeldAfterRestore { .. }
            | TelemetryEvent::HoldReleased { .. }
            | TelemetryEvent::HeldCancelled { .. }
            | TelemetryEvent::BulkCancelled { .. }
            | TelemetryEvent::Pause { .. }
            | TelemetryEvent::Broadcast { .. } => {}
            TelemetryEvent::Schedule { schedule: _, event: inner_event } => self.schedules.observe(inner_event),
            TelemetryEvent::SchedulesUnreadable { count } => self.schedules.count_unreadable(*count),
            TelemetryEvent::ActivePauses { count } => self.set_active_pauses(*count),
            TelemetryEvent::ExpiringKeys { count } => {
                families.expiring_keys.set(i64::try_from(*count).unwrap_or(i64::MAX));
            }
            TelemetryEvent::InboxStreams { open_count, limit } => {
                families.inbox_streams.set(i64::try_from(*open_count).unwrap_or(i64::MAX));
                families.inbox_streams_limit.set(i64::try_from(*limit).unwrap_or(i64::MAX));
            }
            TelemetryEvent::DepthsMeasured { depths, at } => self.set_queue_depths(depths, *at),
            TelemetryEvent::Maintenance(inner_event) => self.observe_maintenance_event(inner_event),
            TelemetryEvent::RequiredMissed(miss) if miss.is_live() => {
                let labels = [("class", self.class_label(&miss.class)), ("cause", miss.cause.name().into())];
                families.required_missed.get_or_create(&labels).inc_by(miss.count);
            }
            TelemetryEvent::RequiredMissed(_) | TelemetryEvent::HighMissRate { .. } => {}
            TelemetryEvent::Workflow(inner_event) => self.workflows.observe(inner_event),
            TelemetryEvent::Purged { contents, records, tombstones } => {
                self.count_purged(*contents, *records, *tombstones)
            }
            // No metrics needed: a responding metrics page shows that the node is up, and `doctor` reports
            // configuration warnings.
            TelemetryEvent::CodesUnlocked { .. }
            | TelemetryEvent::ShutdownRequested { .. }
            | TelemetryEvent::Draining { .. }
            | TelemetryEvent::Stopped { .. }
            | TelemetryEvent::ConfigWarning { .. } => {}
            TelemetryEvent::Monitoring(_) => {}
            TelemetryEvent::Reloaded => self.count_reload("done"),
            TelemetryEvent::ReloadRejected { problem: _ } => self.count_reload("refused"),
            TelemetryEvent::HttpResponded { route, method, status: status_code, duration } => {
                let labels = [
                    ("route", (*route).into()),
                    ("method", method_label(method)),
                    ("status", status_label(*status_code)),
                ];
                families.http_duration.get_or_create(&[labels[0].clone()]).observe(duration.as_secs_f64());
                families.http_requests.get_or_create(&labels).inc();
            }
        }
    }

    fn count_store_failure(&self, operation: &'static str, error: &StoreError) {
        if error.missing_key().is_some() {
            self.families.missing_keys.inc();
            return;
        }
        // A history store failure does not count as an outage: sending continues, and the history store has its own
        // gauge and alert.
        if HistoryFault::from_error(error).is_none() {
            self.families.store_up.set(0);
        }
        self.families.store_failures.get_or_create(&[("verb", operation.into())]).inc();
    }

    fn count_panic(&self, task: &'static str) {
        self.families.panics.get_or_create(&[("task", task.into())]).inc();
    }

    /// Sets the gauge of the provider's own circuit. The circuits of its services have a separate gauge.
    pub fn set_provider_circuit_open(&self, provider: &str, is_open: bool) {
        self.families.circuit_open.get_or_create(&[("provider", self.provider_label(provider))]).set(is_open.into());
    }

    /// Sets the number of open circuits for the provider's services with this name.
    pub fn set_open_service_circuits(&self, provider: &str, service: &'static str, count: usize) {
        let labels = [("provider", self.provider_label(provider)), ("service", service.into())];
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        self.families.service_circuits.get_or_create(&labels).set(count);
    }

    fn count_purged(&self, content_count: u32, record_count: u32, tombstone_count: u32) {
        for (stage, count) in [("content", content_count), ("record", record_count), ("tombstone", tombstone_count)] {
            self.families.purged.get_or_create(&[("age", stage.into())]).inc_by(u64::from(count));
        }
    }

    fn observe_provider_event(&self, provider: &str, event: ProviderEvent) {
        let families = &self.families;
        let provider = ("provider", self.provider_label(provider));
        match event {
            ProviderEvent::TokenRefused { rejection, is_stored_device: _ } => {
                families.tokens_refused.get_or_create(&[provider, ("fault", rejection.name().into())]).inc();
            }
            ProviderEvent::TokensRestored { token_count } => {
                families.tokens_restored.get_or_create(&[provider]).inc_by(token_count as u64);
            }
            ProviderEvent::BounceIgnored { reason } => {
                families.bounces_ignored.get_or_create(&[provider, ("why", reason.name().into())]).inc();
            }
            ProviderEvent::BouncesLifted { suppression_count } => {
                families.bounces_lifted.get_or_create(&[provider]).inc_by(suppression_count as u64);
            }
            ProviderEvent::Misconfigured { reason } => {
                families.misconfigurations.get_or_create(&[provider, ("why", reason.name().into())]).inc();
            }
            ProviderEvent::RetryAfterCapped { requested: _ } => {
                families.capped_retry_delays.get_or_create(&[provider]).inc();
            }
            ProviderEvent::Deprioritized { is_deprioritized } => {
                families.deprioritized.get_or_create(&[provider]).set(is_deprioritized.into());
            }
            ProviderEvent::Receipts(event) => crate::receipts::count_event(families, provider, event),
            ProviderEvent::ReceiptPollFailed { reason } => {
                families.receipt_poll_failures.get_or_create(&[provider, ("why", reason.name().into())]).inc();
            }
            ProviderEvent::TemplateRefreshFailed { .. }
            | ProviderEvent::ReplyUnmatched { .. }
            | ProviderEvent::Unconfigured
            | ProviderEvent::ReplyDiscarded { .. } => {}
            ProviderEvent::RateLimitRemoved => self.rate_limits.remove(provider.1),
            ProviderEvent::Certificate(expiry) => {
                families.certificates.get_or_create(&[provider]).set(expiry.expires_at.0.div_euclid(1000));
            }
        }
    }

    fn count_cap_refusal(&self, cap: &str, suppressed: bool) {
        let action = if suppressed { "suppressed" } else { "deferred" };
        self.families.cap_refusals.get_or_create(&[("cap", self.cap_label(cap)), ("then", action.into())]).inc();
    }

    fn count_unsubscribe(&self, class: &str, resubscribed: bool) {
        let label = if resubscribed { "true" } else { "false" };
        self.families.unsubscribes.get_or_create(&[("class", self.class_label(class)), ("back", label.into())]).inc();
    }

    fn count_accepted(&self, class: &str, delivery_count: usize) {
        let class = self.class_label(class);
        self.families.intents.get_or_create(&[("class", class.clone())]).inc();
        self.families.planned_deliveries.get_or_create(&[("class", class)]).inc_by(delivery_count as u64);
    }

    fn count_digest(&self, class: &str, item_count: usize) {
        self.count_accepted(class, 1);
        self.families.digest_items.get_or_create(&[("class", self.class_label(class))]).inc_by(item_count as u64);
    }

    fn set_active_pauses(&self, count: usize) {
        self.families.pauses.set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    fn count_reload(&self, result: &'static str) {
        self.families.reloads.get_or_create(&[("result", result.into())]).inc();
    }

    fn observe_maintenance_event(&self, event: &MaintenanceEvent) {
        if let MaintenanceEvent::History(HistoryEvent::RedisBehind(_)) = event {
            self.families.store_rollbacks.inc();
        }
        self.maintenance.observe(event);
    }

    fn observe_store_event(&self, event: &StoreHealthEvent) {
        match event {
            StoreHealthEvent::WritesLost { lost_notifications, .. } => {
                self.families.store_rollbacks.inc();
                self.families.lost_notifications.inc_by(lost_notifications.len() as u64);
            }
            StoreHealthEvent::Unreadable { .. } => {
                self.families.unreadable_deliveries.inc();
            }
            StoreHealthEvent::WaitingForServers { .. } => {
                self.families.store_up.set(0);
            }
            // No metric needed: the node already reports that it is not ready.
            StoreHealthEvent::NodeClockSkewed { .. } => {}
            StoreHealthEvent::ClockSkew { skew_ms } => {
                self.families.clock_skew.set(*skew_ms);
            }
        }
    }

    fn count_duplicate(&self, hop: EntryPoint, age: Duration, window: Duration) {
        let families = &self.families;
        let labels = [("hop", Label::from(hop.name()))];
        families.duplicates.get_or_create(&labels).inc();
        families.duplicate_age.get_or_create(&labels).observe(age.as_secs_f64());
        let fraction = window_fraction(age, window);
        families.duplicate_window_fraction.get_or_create(&labels).observe(fraction);
        if fraction >= NEAR_WINDOW_END_FRACTION {
            families.duplicates_near_window_end.get_or_create(&labels).inc();
        }
    }

    fn observe_step(&self, labels: StepLabels, event: &StepTelemetry) {
        let families = &self.families;
        let StepLabels { class, channel, provider } = labels;
        let (class, channel, provider) = (("class", class), ("channel", channel), ("provider", provider));
        match event {
            StepTelemetry::Attempted { outcome, reason, duration } => {
                let outcome = ("outcome", Label::from(outcome.name()));
                families.attempt_reasons.get_or_create(&[provider.clone(), ("why", reason.name().into())]).inc();
                families
                    .attempt_duration
                    .get_or_create(&[provider.clone(), outcome.clone()])
                    .observe(duration.as_secs_f64());
                families.attempts.get_or_create(&[provider, channel, class, outcome]).inc();
            }
            StepTelemetry::FailedOver { cause, previous_provider: _ } => {
                families.failovers.get_or_create(&[provider, ("cause", cause.name().into())]).inc();
            }
            StepTelemetry::Escalated => {
                families.escalations.get_or_create(&[channel, class]).inc();
            }
            StepTelemetry::Resent => {
                families.resends.get_or_create(&[provider, class]).inc();
            }
            StepTelemetry::UnknownOutcome { reason } => {
                families.unknown_outcomes.get_or_create(&[provider, class, ("why", reason.name().into())]).inc();
            }
            StepTelemetry::Ended { state, since_accept: age } => {
                let state = ("state", Label::from(state.name()));
                families.age_at_end.get_or_create(&[class.clone(), state.clone()]).observe(age.as_secs_f64());
                families.terminal_deliveries.get_or_create(&[channel, class, state]).inc();
            }
            // The call was counted in `unknown_outcomes`.
            StepTelemetry::EndedUnconfirmed => {}
            StepTelemetry::LeaseExpired { may_have_sent } => {
                let label = if *may_have_sent { "yes" } else { "no" };
                families.expired_leases.get_or_create(&[provider, ("may_have_sent", label.into())]).inc();
            }
            StepTelemetry::StaleReport { outcome } => {
                families.stale_reports.get_or_create(&[("outcome", outcome.name().into())]).inc();
            }
            StepTelemetry::ReceiptApplied { kind } => {
                families.receipts.get_or_create(&[provider, ("kind", kind.name().into())]).inc();
            }
        }
    }
}

/// The labels of the delivery that a step belongs to.
struct StepLabels {
    class: Label,
    channel: Label,
    provider: Label,
}

/// Returns `age` as a fraction of the deduplication window. A zero window counts as fully used.
pub(super) fn window_fraction(age: Duration, window: Duration) -> f64 {
    if window.is_zero() { 1.0 } else { age.as_secs_f64() / window.as_secs_f64() }
}
