//! Writes one log line per telemetry event. Routine per-message events are logged at `debug`, events that operators
//! want by default at `info`, and events that need attention at `warn` or above.
//!
//! A variable passed to a log macro by name becomes a log field, so its name is part of the log format. `fact` is the
//! event type, `why` the reason, `by` the actor, `verb` the store operation, `what` a detail or kind, `again` a
//! resubscription, `kept` a hold that already existed, `steps` the number of lost writes, and `broken_off` the number
//! of aborted calls.

use std::time::Duration;

use belfry_core::observe::certificate::{CertificateExpiry, CertificateStatus};
use belfry_core::observe::store_health::StoreHealthEvent;
use belfry_core::observe::{
    BounceIgnoredReason, BroadcastEvent, PauseEvent, PauseSummary, ProviderEvent, StartupInfo, TelemetryEvent,
    UpgradeEvent,
};
use belfry_core::ports::StoreError;
use belfry_core::ports::provider::UpstreamService;
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::broadcast::HaltReason;
use belfry_domain::outcome::{OutcomeKind, ReasonCode};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::warm_up::WarmUpDay;
use belfry_domain::{BroadcastId, DeliveryId, NotificationId, Pace, Reason, UnixMs};
use steps::{DeliveryLogFields, log_step};
use tracing::{debug, error, info, warn};

use crate::families::NEAR_WINDOW_END_FRACTION;
use crate::metrics::window_fraction;
use crate::schedules;

mod steps;

pub(super) const INTAKE_TARGET: &str = "belfry::intake";
const ENGINE_TARGET: &str = "belfry::engine";
const STORE_TARGET: &str = "belfry::store";
const HTTP_TARGET: &str = "belfry::http";
const SERVER_TARGET: &str = "belfry::server";
const CONFIG_TARGET: &str = "belfry::config";

#[expect(clippy::too_many_lines, reason = "a flat table with one arm per event")]
pub(super) fn log_event(event: &TelemetryEvent) {
    match event {
        TelemetryEvent::IntentAccepted { notification, class, delivery_count: deliveries, is_test: _ } => {
            debug!(target: INTAKE_TARGET, fact = "intent_accepted", %notification, class, deliveries,
                "a notification was received and durably stored");
        }
        // Already covered by the log lines for the accept and the delivery's steps.
        TelemetryEvent::TemplateUsed { .. } | TelemetryEvent::ClaimedAtAccept { .. } => {}
        TelemetryEvent::DigestCreated { notification, class, item_count: items, part } => {
            debug!(target: INTAKE_TARGET, fact = "digest_made", %notification, class, items, part, "a digest was created and durably stored");
        }
        TelemetryEvent::DuplicateDetected { notification, hop, age, window } => {
            log_duplicate(*notification, *hop, *age, *window)
        }
        TelemetryEvent::FingerprintMismatch { notification, hop } => {
            warn!(target: INTAKE_TARGET, fact = "fingerprint_mismatch", %notification, %hop,
                "an idempotency key was reused with a different request");
        }
        TelemetryEvent::Transitioned { notification, delivery, class, channel, provider, telemetry: step_event } => {
            let (notification, delivery, channel) = (*notification, *delivery, *channel);
            log_step(&DeliveryLogFields { notification, delivery, class, channel, provider }, step_event);
        }
        TelemetryEvent::SettleRefused { notification, delivery, outcome } => {
            log_settle_refused(*notification, *delivery, *outcome)
        }
        TelemetryEvent::TrackingSkipped { cause } => {
            warn!(target: ENGINE_TARGET, fact = "tracking_skipped", cause, "engagement is not being recorded")
        }
        TelemetryEvent::Upgrade(event) => log_upgrade(event),
        TelemetryEvent::LimitReached { effect } => {
            warn!(target: ENGINE_TARGET, fact = "limit_reached", effect, "an internal limit was reached")
        }
        // A backlog of slow templates is rescheduled message by message, which would flood the log.
        TelemetryEvent::SandboxJobFailed { reason: "busy", .. } => {}
        TelemetryEvent::SandboxJobFailed { tenant, job, reason, detail } => {
            warn!(target: ENGINE_TARGET, fact = "sandbox_job_failed", tenant, job, reason, "a job {detail}")
        }
        TelemetryEvent::TaskPanicked { task } => {
            error!(target: ENGINE_TARGET, fact = "task_panicked", task, "a task panicked")
        }
        TelemetryEvent::CircuitOpened { provider, service, reason, cause } => {
            log_circuit_opened(provider, service.as_ref().map(|service| service.name), *reason, *cause);
        }
        TelemetryEvent::CircuitClosed { provider, service } => {
            let service = service.as_ref().map(|service| service.name);
            info!(target: ENGINE_TARGET, fact = "circuit_closed", provider, service, "a provider's circuit closed");
        }
        TelemetryEvent::Provider { provider, event: inner_event } => log_provider_event(provider, *inner_event),
        TelemetryEvent::RateLimitSet { provider, pace, warm_up_day } => log_rate_limit(provider, pace, *warm_up_day),
        TelemetryEvent::RateShareChanged { provider, parts, total_parts } => {
            info!(target: ENGINE_TARGET, fact = "rate_limit_shared", provider, parts, of = total_parts,
                "this node's share of the provider's rate limit changed");
        }
        TelemetryEvent::Capped { cap, suppressed } => log_capped(cap, *suppressed),
        TelemetryEvent::Unsubscribed { class, resubscribed: is_resubscribe } => {
            log_unsubscribed(class, *is_resubscribe)
        }
        TelemetryEvent::StoreUnavailable { operation, error } => log_store_unavailable(operation, error),
        TelemetryEvent::ConnectionRevoked { tenant, brand } => log_connection_revoked(tenant, brand),
        TelemetryEvent::ConnectionFailed { tenant, brand, cause } => log_connection_failed(tenant, brand, cause),
        TelemetryEvent::EndpointDisabled { tenant, name, reason } => log_endpoint_disabled(tenant, name, reason.name()),
        TelemetryEvent::CodeChecked { reason } => {
            debug!(target: INTAKE_TARGET, fact = "code_checked", %reason, "a code was checked")
        }
        TelemetryEvent::CodesUnlocked { actor: by } => {
            warn!(target: INTAKE_TARGET, fact = "codes_unlocked", by, "a recipient's code verification attempts were reset")
        }
        TelemetryEvent::RequiredMissed(miss) => crate::misses::log_miss(miss),
        // Each of its misses has a line.
        TelemetryEvent::HighMissRate { .. } => {}
        TelemetryEvent::SmtpIn(inner_event) => crate::smtp_in::log_event(*inner_event),
        // Logged by the module that tracks the event's state, when that state changes.
        TelemetryEvent::Flow(..) | TelemetryEvent::Maintenance(_) | TelemetryEvent::Workflow(_) => {}
        TelemetryEvent::Redrive { id, state, actor } => crate::flows::log_redrive(id, state, actor.as_deref()),
        TelemetryEvent::StoreRecovered => {
            info!(target: STORE_TARGET, fact = "store_recovered", "the store is available again")
        }
        TelemetryEvent::Store(inner_event) => log_store_event(inner_event),
        TelemetryEvent::HeldAfterRestore { at, already_held: was_already_held } => {
            log_held_after_restore(*at, *was_already_held)
        }
        TelemetryEvent::HoldReleased { actor, at } => log_hold_released(actor, *at),
        TelemetryEvent::HeldCancelled { actor, at, cancelled_count } => {
            log_held_cancelled(actor, *at, *cancelled_count)
        }
        TelemetryEvent::BulkCancelled { actor, cancelled_count, in_flight_count } => {
            log_bulk_cancellation(actor, *cancelled_count, *in_flight_count)
        }
        TelemetryEvent::Pause { pause, event: inner_event } => log_pause_event(pause, inner_event),
        TelemetryEvent::Schedule { schedule, event: inner_event } => schedules::log_event(schedule, inner_event),
        TelemetryEvent::SchedulesUnreadable { count } => schedules::log_unreadable(*count),
        TelemetryEvent::Broadcast { id, event: inner_event } => log_broadcast(*id, inner_event),
        // Not logged: these periodic measurements are exported as gauges, and setting or lifting a pause is logged
        // separately.
        TelemetryEvent::ActivePauses { count: _ } | TelemetryEvent::DepthsMeasured { depths: _, at: _ } => {}
        TelemetryEvent::InboxStreams { .. } | TelemetryEvent::ExpiringKeys { .. } => {}
        TelemetryEvent::Purged { contents, records, tombstones } => {
            debug!(target: STORE_TARGET, fact = "purged", contents, records, tombstones, "deleted expired data");
        }
        TelemetryEvent::Started(startup_info) => log_started(startup_info),
        TelemetryEvent::ShutdownRequested { signal } => {
            info!(target: SERVER_TARGET, fact = "end_asked", signal, "shutdown requested")
        }
        TelemetryEvent::Draining { in_flight_count, grace_period } => log_draining(*in_flight_count, *grace_period),
        TelemetryEvent::Stopped { duration, aborted_count: broken_off } => {
            info!(target: SERVER_TARGET, fact = "stopped", took_ms = to_millis(*duration), broken_off, "stopped");
        }
        // Logged by `MonitoringMetrics::observe`.
        TelemetryEvent::Monitoring(_) => {}
        TelemetryEvent::Reloaded => info!(target: CONFIG_TARGET, fact = "reloaded", "the configuration was reloaded"),
        TelemetryEvent::ConfigWarning { key, message } => log_config_warning(key, message),
        TelemetryEvent::ReloadRejected { problem } => log_reload_rejected(problem),
        TelemetryEvent::HttpResponded { route, method, status, duration } => {
            log_http_response(route, method, *status, *duration)
        }
    }
}

fn log_upgrade(event: &UpgradeEvent) {
    match event {
        UpgradeEvent::Waiting { reason: why } => {
            warn!(target: STORE_TARGET, fact = "older_node_awaited", why, "the store's format cannot be raised yet");
        }
        UpgradeEvent::HandOverStarted { node_count: nodes } => {
            info!(target: STORE_TARGET, fact = "hand_over_started", nodes, "waiting for the older nodes to finish their calls");
        }
        UpgradeEvent::HandOverTimedOut => {
            warn!(target: STORE_TARGET, fact = "hand_over_timed_out",
                "engine.shutdown_grace has passed, so the calls that older nodes still have in flight count as unknown outcomes");
        }
        UpgradeEvent::MarkerSet => {
            info!(target: STORE_TARGET, fact = "older_nodes_stopped", "nodes of earlier releases can no longer use the store");
        }
        UpgradeEvent::FormatRaised(format) => {
            warn!(target: ENGINE_TARGET, fact = "store_format_raised", format = format.name(), "releases that lack the store's new format can no longer open it");
        }
        UpgradeEvent::BackedUp(Ok(file)) => {
            warn!(target: STORE_TARGET, fact = "upgrade_backup_written", file,
                "the earlier release can restore this backup; it is deleted after a week, or by the next erasure");
        }
        UpgradeEvent::BackedUp(Err(why)) => {
            warn!(target: STORE_TARGET, fact = "upgrade_backup_failed", why, "the store's format is raised without a backup");
        }
        UpgradeEvent::OldStoreDeleted(Ok(file)) => {
            info!(target: STORE_TARGET, fact = "old_store_deleted", file, "the store from before an upgrade or a restore has expired");
        }
        UpgradeEvent::OldStoreDeleted(Err(why)) => {
            warn!(target: STORE_TARGET, fact = "old_store_kept", why, "the expired store from before an upgrade or a restore cannot be deleted");
        }
    }
}

fn log_settle_refused(notification: NotificationId, delivery: DeliveryId, outcome: OutcomeKind) {
    warn!(target: ENGINE_TARGET, fact = "settle_refused", %notification, %delivery, %outcome,
        "a worker tried to record an outcome after its claim had been taken over");
}

fn log_store_unavailable(verb: &str, why: &StoreError) {
    if why.missing_key().is_some() {
        error!(target: STORE_TARGET, fact = "encryption_key_missing", %why, "a record cannot be decrypted");
        return;
    }
    error!(target: STORE_TARGET, fact = "store_unavailable", verb, %why, "the store is unavailable");
}

fn log_endpoint_disabled(tenant: &str, name: &str, why: &str) {
    warn!(target: ENGINE_TARGET, fact = "endpoint_disabled", tenant, name, why, "a webhook endpoint was disabled; its deliveries will be parked");
}

fn log_connection_revoked(tenant: &str, brand: &str) {
    warn!(target: ENGINE_TARGET, fact = "connection_revoked", tenant, brand, "Slack rejected a brand's token; its Slack messages wait until it connects again");
}

fn log_connection_failed(tenant: &str, brand: &str, why: &str) {
    warn!(target: INTAKE_TARGET, fact = "connection_failed", tenant, brand, why, "a brand could not connect to Slack");
}

fn log_config_warning(key: &str, what: &str) {
    warn!(target: CONFIG_TARGET, fact = "config_noted", key, what, "the configuration needs attention");
}

fn log_reload_rejected(problem: &str) {
    error!(target: CONFIG_TARGET, fact = "reload_refused", problem, "the reload was rejected; the previous configuration remains in effect");
}

fn log_draining(calls: usize, grace_period: Duration) {
    info!(target: SERVER_TARGET, fact = "draining", calls, grace_s = grace_period.as_secs(),
        "draining: no longer accepting requests or claiming deliveries");
}

fn log_rate_limit(provider: &str, pace: &Pace, warm_up: Option<WarmUpDay>) {
    let (rate, per, burst) = (pace.rate(), ConfigDuration(pace.per()), pace.burst());
    let (day, total_days) = (warm_up.map(|warm_up| warm_up.day), warm_up.map(|warm_up| warm_up.total_days));
    info!(target: ENGINE_TARGET, fact = "paced", provider, rate, %per, burst, warm_up_day = day, of_days = total_days,
        "the provider's send rate limit, shared by all nodes, was set");
}

fn log_capped(cap: &str, suppressed: bool) {
    debug!(target: ENGINE_TARGET, fact = "capped", cap, suppressed, "a provider call was not made because a frequency cap was reached");
}

fn log_broadcast(id: BroadcastId, BroadcastEvent { state, total_rows: rows, counts }: &BroadcastEvent) {
    let (why, state) = (state.halt_reason().map(HaltReason::name), state.name());
    info!(target: INTAKE_TARGET, fact = "broadcast", broadcast = %id, state, why, rows, walked = counts.processed,
        accepted = counts.accepted, repeats = counts.duplicates, differing = counts.conflicting, refused = counts.refused,
        "a broadcast was created, started, stopped or finished");
}

fn log_unsubscribed(class: &str, again: bool) {
    let message = if again { "a recipient resubscribed" } else { "a recipient unsubscribed" };
    info!(target: HTTP_TARGET, fact = "unsubscribed", class, again, "{message}");
}

fn log_provider_event(provider: &str, event: ProviderEvent) {
    match event {
        ProviderEvent::TokenRefused { rejection: fault, is_stored_device: stored } => {
            info!(target: ENGINE_TARGET, fact = "token_refused", provider, %fault, stored, "a device token was rejected as unregistered or invalid");
        }
        ProviderEvent::TokensRestored { token_count: tokens } => {
            warn!(target: ENGINE_TARGET, fact = "tokens_restored", provider, tokens,
                "most device tokens are being rejected, so the tokens are not the cause: recently disabled tokens \
                 were restored");
        }
        ProviderEvent::BounceIgnored { reason: BounceIgnoredReason::RejectionSpike } => {
            warn!(target: ENGINE_TARGET, fact = "bounce_not_kept", provider, why = "wave",
                "most mailboxes are being reported as nonexistent, so the server may be at fault: no addresses are \
                 suppressed for these bounces");
        }
        ProviderEvent::BounceIgnored { reason: BounceIgnoredReason::TooManySuppressions } => {
            warn!(target: ENGINE_TARGET, fact = "bounce_not_kept", provider, why = "full",
                "a bounced address already has the maximum number of suppressions: no suppression was added");
        }
        ProviderEvent::BouncesLifted { suppression_count: suppressions } => {
            warn!(target: ENGINE_TARGET, fact = "bounces_lifted", provider, suppressions,
                "most mailboxes are being reported as nonexistent: suppressions from recent bounces were removed");
        }
        ProviderEvent::Misconfigured { reason: why } => {
            error!(target: ENGINE_TARGET, fact = "setup_wrong", provider, %why,
                "a misconfiguration caused a message to be rejected: {}", Reason::new(why).describe());
        }
        ProviderEvent::RetryAfterCapped { requested } => {
            warn!(target: ENGINE_TARGET, fact = "wait_cut", provider, asked_s = requested.as_secs(),
                "the provider requested an implausibly long retry delay; it was capped at one day");
        }
        ProviderEvent::Deprioritized { is_deprioritized: true } => {
            warn!(target: ENGINE_TARGET, fact = "provider_deprioritized", provider, "the provider is slow; its messages are routed to a faster provider");
        }
        ProviderEvent::Deprioritized { is_deprioritized: false } => {
            info!(target: ENGINE_TARGET, fact = "provider_restored", provider, "the provider is receiving its normal share of messages again");
        }
        ProviderEvent::Receipts(event) => crate::receipts::log_event(provider, event),
        ProviderEvent::ReceiptPollFailed { reason } => {
            warn!(target: ENGINE_TARGET, fact = "receipt_poll_failed", provider, why = reason.name(),
                "the provider could not be asked for receipts; they are requested again later");
        }
        ProviderEvent::TemplateRefreshFailed { reason } => {
            warn!(target: ENGINE_TARGET, fact = "template_refresh_failed", provider, why = reason.name(),
                "the provider's templates could not be read; requests are not checked against them");
        }
        // Each waiting message repeats it, so it only raises an incident.
        ProviderEvent::Unconfigured => {}
        ProviderEvent::ReplyUnmatched { unknown } => {
            warn!(target: ENGINE_TARGET, fact = "reply_unmatched", provider, unknown,
                "a STOP or START was not applied, because the person or the sender is unknown");
        }
        ProviderEvent::ReplyDiscarded { cause } => {
            warn!(target: ENGINE_TARGET, fact = "reply_discarded", provider, why = cause, "a reply was not published");
        }
        ProviderEvent::RateLimitRemoved => {
            info!(target: ENGINE_TARGET, fact = "unpaced", provider, "the provider's rate limit was removed")
        }
        ProviderEvent::Certificate(expiry) => log_certificate_expiry(provider, expiry),
    }
}

fn log_certificate_expiry(
    provider: &str,
    CertificateExpiry { expires_at, status: certificate_status }: CertificateExpiry,
) {
    let ends = format_timestamp(expires_at);
    match certificate_status {
        CertificateStatus::Expired => error!(target: ENGINE_TARGET, fact = "certificate_ends", provider, ends,
            "the client certificate for the provider has expired: install a new one and reload"),
        CertificateStatus::ExpiringSoon => warn!(target: ENGINE_TARGET, fact = "certificate_ends", provider, ends,
            "the client certificate for the provider expires within 30 days; renew it"),
        CertificateStatus::Valid => info!(target: ENGINE_TARGET, fact = "certificate_ends", provider, ends,
            "the client certificate for the provider is valid until the time shown"),
    }
}

fn log_http_response(route: &str, method: &str, status: u16, duration: Duration) {
    let took_ms = to_millis(duration);
    if status >= 500 {
        warn!(target: HTTP_TARGET, fact = "http_answered", route, method, status, took_ms, "request failed");
    } else {
        debug!(target: HTTP_TARGET, fact = "http_answered", route, method, status, took_ms, "request completed");
    }
}

fn log_started(startup_info: &StartupInfo) {
    let StartupInfo {
        version,
        listen_address: listen,
        store,
        store_location: store_at,
        durability,
        roles,
        config_path: config,
        providers,
        key_file,
    } = startup_info;
    let config = config.as_deref().unwrap_or("defaults");
    let providers = if providers.is_empty() { "none".to_owned() } else { providers.join(",") };
    let key_file = key_file.as_deref();
    info!(target: SERVER_TARGET, fact = "started", version, %listen, store, store_at, durability, roles, config,
        providers, key_file,
        "started");
}

fn log_held_after_restore(at: UnixMs, kept: bool) {
    let restored_at = format_timestamp(at);
    if kept {
        warn!(target: STORE_TARGET, fact = "held_after_restore", %restored_at, kept,
            "the store already had a hold, which remains in effect; if it came from the backup, see docs/restore.md");
    } else {
        warn!(target: STORE_TARGET, fact = "held_after_restore", %restored_at, kept,
            "deliveries that were due before the store was restored are on hold: see `belfry restored`");
    }
}

fn log_hold_released(by: &str, at: UnixMs) {
    warn!(target: STORE_TARGET, fact = "hold_released", by, restored_at = %format_timestamp(at),
        "deliveries that were due before the store was restored have been released");
}

fn log_held_cancelled(by: &str, at: UnixMs, cancelled: u64) {
    warn!(target: STORE_TARGET, fact = "held_cancelled", by, restored_at = %format_timestamp(at), cancelled,
        "cancelled deliveries that were due before the store was restored");
}

fn log_bulk_cancellation(by: &str, cancelled: u32, in_flight: u32) {
    warn!(target: ENGINE_TARGET, fact = "many_cancelled", by, cancelled, in_flight, "cancelled by filter");
}

fn log_pause_event(pause: &PauseSummary, event: &PauseEvent) {
    let PauseSummary { id, kind: what, name, tenant, until, forced } = pause;
    let (name, tenant, until) = (name.as_deref(), tenant.as_deref(), until.map(format_timestamp));
    match event {
        PauseEvent::Set { actor: by } => {
            warn!(target: ENGINE_TARGET, fact = "paused", %id, what, name, tenant, until, forced, by, "paused");
        }
        PauseEvent::Lifted { actor: by } => {
            warn!(target: ENGINE_TARGET, fact = "resumed", %id, what, name, tenant, by, "resumed: held deliveries will be sent");
        }
        PauseEvent::Expired => {
            warn!(target: ENGINE_TARGET, fact = "pause_ran_out", %id, what, name, tenant, "a pause expired: held deliveries will be sent");
        }
    }
}

pub(crate) fn format_timestamp(at: UnixMs) -> String {
    jiff::Timestamp::from_millisecond(at.0).map_or_else(|_| at.0.to_string(), |at| format!("{at:.3}"))
}

fn log_duplicate(notification: NotificationId, hop: EntryPoint, age: Duration, window: Duration) {
    let (age_s, window_s) = (age.as_secs(), window.as_secs());
    if window_fraction(age, window) >= NEAR_WINDOW_END_FRACTION {
        warn!(target: INTAKE_TARGET, fact = "repeat_caught", %notification, %hop, age_s, window_s,
            "a duplicate arrived near the end of its deduplication window");
    } else {
        info!(target: INTAKE_TARGET, fact = "repeat_caught", %notification, %hop, age_s, window_s,
            "a duplicate was detected");
    }
}

fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn log_store_event(event: &StoreHealthEvent) {
    match event {
        StoreHealthEvent::WritesLost { shard, since, until, missing_writes: steps, lost_notifications: lost } => {
            error!(target: STORE_TARGET, fact = "store_went_back", shard, since = since.0, until = until.0, steps,
                lost = lost.len(), "the store has lost acknowledged writes: writes between `since` and `until` may be missing");
            for notification in lost {
                error!(target: STORE_TARGET, fact = "notification_lost", notification = %notification,
                    "the store lost a notification that this node accepted: the requester must submit it again");
            }
        }
        StoreHealthEvent::Unreadable { delivery, error: what } => {
            error!(target: STORE_TARGET, fact = "store_unreadable", %delivery, what,
                "a stored delivery cannot be read; it is left unchanged");
        }
        StoreHealthEvent::WaitingForServers { reason: why } => {
            warn!(target: STORE_TARGET, fact = "store_awaited", why, "the store is unavailable; startup is waiting for it");
        }
        StoreHealthEvent::NodeClockSkewed { skew_ms: Some(ms) } => {
            error!(target: STORE_TARGET, fact = "clock_astray", ms,
                "this node's clock is ahead of most other nodes' by `ms`; it will not accept or claim work until \
                 the clock is fixed");
        }
        StoreHealthEvent::NodeClockSkewed { skew_ms: None } => {
            info!(target: STORE_TARGET, fact = "clock_in_time", "this node's clock is back in sync with the other nodes");
        }
        StoreHealthEvent::ClockSkew { skew_ms: ms } => {
            warn!(target: STORE_TARGET, fact = "clock_skew", ms, "clock skew: the store's clock is ahead of this node's by `ms`");
        }
    }
}

/// Logs at `warn` instead of `error` when just one of a provider's many services is unavailable. Such an outage is no
/// fault in Belfry, and anyone who registers an address can name such a service, so it must not page an operator.
fn log_circuit_opened(provider: &str, service: Option<&str>, reason: CircuitOpenReason, cause: ReasonCode) {
    let (reason_name, cause, hint) = (reason.name(), cause.name(), reason.hint());
    let is_unavailable = matches!(
        reason,
        CircuitOpenReason::Unreachable | CircuitOpenReason::Unresponsive | CircuitOpenReason::Throttled
    ) || reason == CircuitOpenReason::RepeatedRefusals
        && service != Some(UpstreamService::ACCOUNT);
    if service == Some(UpstreamService::REQUEST_SENDER) {
        warn!(target: ENGINE_TARGET, fact = "circuit_opened", provider, service, why = reason_name, cause, hint,
            "a provider refuses a sender that requests chose; only that sender's messages are waiting");
    } else if is_unavailable && service.is_some() {
        warn!(target: ENGINE_TARGET, fact = "circuit_opened", provider, service, why = reason_name, cause, hint,
            "an upstream service's circuit opened; its messages are waiting");
    } else {
        error!(target: ENGINE_TARGET, fact = "circuit_opened", provider, service, why = reason_name, cause, hint,
            "a provider's circuit opened; its messages are waiting or failing over");
    }
}
