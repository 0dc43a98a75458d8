//! Derives incidents from telemetry events and decides how long they last. Also holds the log lines and metrics for
//! alert sending and span export.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::history_status::{CHANGES_LOST_MESSAGE, RedisLoss};
use belfry_core::observe::flows::FlowEvent;
use belfry_core::observe::incidents::{Incident, IncidentKind};
use belfry_core::observe::log_throttle::LogThrottle;
use belfry_core::observe::store_health::StoreHealthEvent;
use belfry_core::observe::{HistoryEvent, MaintenanceEvent, MonitoringEvent, ProviderEvent, TelemetryEvent};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::steady_clock::describe_clock_step;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::broadcast::{BroadcastState, HaltReason};
use belfry_domain::delivery::StateName;
use belfry_domain::ending::AlertRule;
use belfry_domain::lane::OUTBOX_PROVIDER;
use belfry_domain::step::StepTelemetry;
use belfry_domain::{UnixMs, plural};
use parking_lot::{Mutex, MutexGuard};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use tracing::{error, info, warn};

use crate::Recorder;
use crate::families::NEAR_WINDOW_END_FRACTION;
use crate::metrics::window_fraction;
use crate::misses::{describe_miss, describe_rate};

const LOG_TARGET: &str = "belfry::watch";
/// An event that recurs within this time belongs to the same incident.
const INCIDENT_WINDOW: Duration = Duration::from_secs(15 * 60);
/// A message without a provider is tried twice a minute. Once that stops, the incident is over.
const UNCONFIGURED_WINDOW: Duration = Duration::from_secs(75);
/// While two primaries share one history database, each side finds itself behind at least this often.
const MAX_GAP_IN_LOSS: Duration = Duration::from_secs(30);
const SECONDS_PER_DAY: u64 = 24 * 3_600;
const CERTIFICATE_WARNING_DAYS: u64 = 14;
const REDRIVE_HINT: &str = "Any that have already failed are dead letters: once the cause is fixed, send them with \
     belfry dead-letters redrive.";
const EXPIRED_HINT: &str = "have expired before they could be sent. Once the cause is fixed, preview sending them \
     with belfry dead-letters redrive --kind expired. One whose own expires_at has passed needs a new request.";

#[derive(Default)]
pub(super) struct IncidentTracker(Mutex<ObservedEvents>);

#[derive(Default)]
struct ObservedEvents {
    /// Maps (kind, subject) to the (time, summary) of the latest such event.
    latest_events: BTreeMap<(IncidentKind, String), (MonotonicTime, String)>,
    /// The misses that alert at once, by cause and by the minute of the monotonic clock.
    miss_counts: BTreeMap<(&'static str, u64), u64>,
    certificate_expiries: BTreeMap<String, UnixMs>,
    last_loss: Option<TrackedLoss>,
}

/// One incident, however many shards have lost writes and however often that is detected.
#[derive(Clone)]
struct TrackedLoss {
    period: RedisLoss,
    subject: String,
}

impl TrackedLoss {
    fn describe(&self) -> String {
        format!(
            "The store has lost acknowledged writes from {} until {}. Messages, cancellations, opt-outs, revocations \
             and erasures from that period may be gone, so repeat those requests. See \
             docs/restore.md#redis-went-back.",
            self.period.describe_start(),
            self.period.until.to_rfc3339()
        )
    }
}

impl IncidentTracker {
    fn lock(&self) -> MutexGuard<'_, ObservedEvents> {
        self.0.lock()
    }

    /// Clears the certificate expiry times; a reload reports them again.
    pub fn clear_certificate_expiries(&self) {
        self.lock().certificate_expiries.clear();
    }

    fn track_loss(&self, period: RedisLoss) -> TrackedLoss {
        let last_loss = &mut self.lock().last_loss;
        let loss = match last_loss.take().filter(|last| period.until.since(last.period.until) < INCIDENT_WINDOW) {
            Some(TrackedLoss { period: last, subject }) if period.since <= last.until.plus(MAX_GAP_IN_LOSS) => {
                let period = RedisLoss { since: period.since.min(last.since), until: period.until.max(last.until) };
                TrackedLoss { period, subject }
            }
            // A later loss needs an alert of its own, since it has another period to repeat.
            Some(_) => TrackedLoss { period, subject: period.until.to_rfc3339() },
            None => TrackedLoss { period, subject: String::new() },
        };
        last_loss.insert(loss).clone()
    }

    #[expect(clippy::too_many_lines, reason = "a flat table with one arm per event")]
    pub fn observe(&self, event: &TelemetryEvent, clock: &dyn Clock) {
        let flow;
        let loss;
        let (kind, subject, summary) = match event {
            TelemetryEvent::StoreUnavailable { error, .. } => {
                let Some(key) = error.missing_key() else { return };
                let summary = format!(
                    "Stored records need encryption key {key}, which is not in encryption.keys_file. Requests that use \
                     them fail, and their messages wait."
                );
                (IncidentKind::EncryptionKeyMissing, "", summary)
            }
            &TelemetryEvent::Store(StoreHealthEvent::WritesLost { since, until, .. }) => {
                loss = self.track_loss(RedisLoss { since, until });
                (IncidentKind::StoreLostWrites, loss.subject.as_str(), loss.describe())
            }
            TelemetryEvent::Maintenance(MaintenanceEvent::History(HistoryEvent::RedisBehind(period))) => {
                loss = self.track_loss(*period);
                (IncidentKind::StoreLostWrites, loss.subject.as_str(), loss.period.describe())
            }
            TelemetryEvent::Maintenance(MaintenanceEvent::History(HistoryEvent::ChangesLost)) => {
                (IncidentKind::StoreLostWrites, "", CHANGES_LOST_MESSAGE.to_owned())
            }
            TelemetryEvent::Maintenance(MaintenanceEvent::History(HistoryEvent::WentBack(loss))) => {
                (IncidentKind::HistoryWentBack, "", loss.describe())
            }
            TelemetryEvent::Broadcast { event, .. } if event.state == BroadcastState::Paused(HaltReason::Restored) => {
                let summary = "Broadcasts were paused, because the store may have lost their progress or their abort. \
                    Review them with `belfry restored`, and resume or abort each.";
                (IncidentKind::StoreLostWrites, "broadcasts", summary.to_owned())
            }
            TelemetryEvent::Flow(side, name, FlowEvent::Lost(1..)) => {
                flow = format!("{} {name}", side.name());
                let summary = format!("Events of the {flow} were deleted before they could be processed.");
                (IncidentKind::EventsLost, flow.as_str(), summary)
            }
            TelemetryEvent::DuplicateDetected { hop, age, window, .. }
                if window_fraction(*age, *window) >= NEAR_WINDOW_END_FRACTION =>
            {
                let summary = format!(
                    "A duplicate ({hop}) arrived near the end of the deduplication window and was almost treated \
                     as a new notification."
                );
                (IncidentKind::DuplicatesNearWindowEnd, "", summary)
            }
            TelemetryEvent::Provider { provider, event: ProviderEvent::Misconfigured { reason } } => {
                let summary = format!(
                    "{provider} is rejecting messages because of a misconfiguration that must be fixed ({reason}). \
                     {REDRIVE_HINT}"
                );
                (IncidentKind::SetupRefused, provider.as_str(), summary)
            }
            TelemetryEvent::Provider { provider, event: ProviderEvent::Unconfigured } => {
                let summary = format!(
                    "Messages for {provider} are waiting, because it is not configured and no other provider can send \
                     them. Add one before they expire."
                );
                (IncidentKind::LaneStuck, provider.as_str(), summary)
            }
            TelemetryEvent::Transitioned {
                provider,
                telemetry: StepTelemetry::Ended { state: StateName::Expired, .. },
                ..
            } if provider != OUTBOX_PROVIDER => {
                (IncidentKind::Expired, provider.as_str(), format!("Messages for {provider} {EXPIRED_HINT}"))
            }
            TelemetryEvent::Transitioned {
                provider, notification, telemetry: StepTelemetry::EndedUnconfirmed, ..
            } => {
                let summary = format!(
                    "Required messages for {provider} were refused after a call that may have arrived. For the \
                     latest, run belfry explain {notification}."
                );
                (IncidentKind::UnknownOutcomes, provider.as_str(), summary)
            }
            TelemetryEvent::RequiredMissed(miss)
                if miss.is_live() && miss.cause.alert_rule() == AlertRule::Immediately =>
            {
                let minute = clock.monotonic().as_secs() / 60;
                *self.lock().miss_counts.entry((miss.cause.name(), minute)).or_default() += miss.count;
                (IncidentKind::RequiredMissed, miss.cause.name(), describe_miss(miss))
            }
            TelemetryEvent::HighMissRate { cause, route, missed_count, total_count } => {
                let summary = describe_rate(*cause, route.as_deref(), *missed_count, *total_count);
                (IncidentKind::RequiredMissed, cause.name(), summary)
            }
            TelemetryEvent::Provider { provider, event: ProviderEvent::Certificate(expiry) } => {
                self.lock().certificate_expiries.insert(provider.clone(), expiry.expires_at);
                return;
            }
            _ => return,
        };
        self.lock().latest_events.insert((kind, subject.to_owned()), (clock.monotonic(), summary));
    }
}

impl Recorder {
    /// Updates the gauge of an ignored clock step, and logs the step's start and end.
    pub fn observe_clock(&self) {
        let step_ms = self.clock.ignored_step_ms();
        let had_stepped = self.metrics.families.clock_step.set(step_ms.unwrap_or(0) / 1_000) != 0;
        match (had_stepped, step_ms) {
            (false, Some(ms)) => error!(target: LOG_TARGET, fact = "clock_stepped", ms, "{}", describe_clock_step(ms)),
            (true, None) => {
                info!(target: LOG_TARGET, fact = "clock_in_time", "this node follows its machine's clock again")
            }
            _ => {}
        }
    }

    /// Returns the incidents that this node knows of without querying the store.
    #[must_use]
    pub fn local_incidents(&self) -> Vec<Incident> {
        let mut incidents: Vec<_> = self.metrics.workers.incidents(self.clock.monotonic()).collect();
        if let Some(step_ms) = self.clock.ignored_step_ms() {
            let incident = Incident::new(IncidentKind::ClockStepped, "", describe_clock_step(step_ms));
            incidents.push(Incident { is_urgent: true, ..incident });
        }
        // Skip circuits opened by throttling, which is not a fault, and those of third-party upstream services.
        for circuit in self
            .open_circuits()
            .iter()
            .filter(|candidate| candidate.service.is_none() && candidate.reason != CircuitOpenReason::Throttled)
        {
            let (provider, hint, cause) = (&circuit.provider, circuit.reason.hint(), circuit.cause);
            let mut summary = format!("Messages for {provider} are waiting or failing over: {hint} ({cause}).");
            if matches!(circuit.reason, CircuitOpenReason::RepeatedRefusals | CircuitOpenReason::SenderRefused) {
                summary = format!("{summary} {REDRIVE_HINT}");
            }
            incidents.push(Incident::new(IncidentKind::CircuitOpen, &circuit.provider, summary));
        }
        for ((side, name), flow) in &self.flow_statuses() {
            let subject = format!("{} {name}", side.name());
            if !flow.errors.is_empty() || flow.stats.warning.is_some() {
                let summary = format!("Event processing for the {subject} may be interrupted.");
                incidents.push(Incident::new(IncidentKind::FlowFailing, &subject, summary));
            }
            if let Some(warning) = &flow.expiry_warning {
                let summary = format!("The {subject} is paused, and {warning}. Run belfry sources resume {name}.");
                incidents
                    .push(Incident { is_urgent: true, ..Incident::new(IncidentKind::LaneStuck, &subject, summary) });
            }
        }
        let (mut observed_events, monotonic_now, now) =
            (self.incidents.lock(), self.clock.monotonic(), self.clock.now());
        observed_events.latest_events.retain(|(kind, _), (observed_at, _)| {
            let window = if *kind == IncidentKind::LaneStuck { UNCONFIGURED_WINDOW } else { INCIDENT_WINDOW };
            monotonic_now.saturating_sub(*observed_at) < window
        });
        let first_minute = monotonic_now.saturating_sub(INCIDENT_WINDOW).as_secs() / 60;
        observed_events.miss_counts.retain(|(_, minute), _| *minute >= first_minute);
        for ((kind, subject), (_, summary)) in &observed_events.latest_events {
            let counts = observed_events.miss_counts.iter();
            let own_counts = counts.filter(|((cause, _), _)| *kind == IncidentKind::RequiredMissed && cause == subject);
            incidents.push(Incident {
                // These messages have ended, so waiting for `alerts.after` would resolve nothing.
                is_urgent: *kind == IncidentKind::UnknownOutcomes,
                size: own_counts.map(|(_, count)| count).sum(),
                ..Incident::new(*kind, subject, summary)
            });
        }
        for (provider, expires_at) in &observed_events.certificate_expiries {
            let summary = match expires_at.since(now).as_secs() / SECONDS_PER_DAY + 1 {
                _ if *expires_at < now => format!("The certificate for {provider} has expired."),
                days @ ..=CERTIFICATE_WARNING_DAYS => {
                    format!("The certificate for {provider} expires within {}.", plural(days, "day", "days"))
                }
                _ => continue,
            };
            incidents.push(Incident::new(IncidentKind::CertificateExpiring, provider, summary));
        }
        incidents
    }
}

type ResultCounter = Family<[(&'static str, &'static str); 1], Counter>;

#[derive(Default)]
pub(super) struct MonitoringMetrics {
    spans: ResultCounter,
    alerts: ResultCounter,
    /// Throttles log lines, because every batch fails while the collector is unavailable.
    log_throttle: Mutex<LogThrottle<String>>,
}

impl MonitoringMetrics {
    pub fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("spans", "Trace spans, by export result", metrics.spans.clone());
        registry.register("alerts", "Attempts to send an alert, by result", metrics.alerts.clone());
        metrics
    }

    pub fn observe(&self, event: &MonitoringEvent, now: MonotonicTime) {
        let should_log = |why: &str| self.log_throttle.lock().should_log(why.into(), now);
        let (counter, result, count) = match event {
            MonitoringEvent::SpansExported { count } => (&self.spans, "exported", *count),
            MonitoringEvent::SpansFailed { count, error: why } => {
                if should_log(why) {
                    warn!(target: LOG_TARGET, fact = "spans_failed", why, "failed to export spans to the trace collector");
                }
                (&self.spans, "failed", *count)
            }
            MonitoringEvent::SpanDropped => {
                if should_log("") {
                    warn!(target: LOG_TARGET, fact = "spans_dropped", "spans are being dropped because they are produced faster than the collector accepts them");
                }
                (&self.spans, "dropped", 1)
            }
            MonitoringEvent::Alert { destination: to, kind, subject: about, resolved: over, error: None } => {
                info!(target: LOG_TARGET, fact = "alert_sent", to, kind, about, over, "an alert was sent");
                (&self.alerts, "sent", 1)
            }
            MonitoringEvent::Alert { destination: to, kind, subject: about, resolved: over, error: Some(why) } => {
                error!(target: LOG_TARGET, fact = "alert_failed", to, kind, about, over, why, "failed to send an alert; it will be retried");
                (&self.alerts, "failed", 1)
            }
        };
        counter.get_or_create(&[("result", result)]).inc_by(count as u64);
    }
}
