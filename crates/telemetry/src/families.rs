//! Declares the metric families and their names.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use crate::labels::Label;

type LabelSet<const N: usize> = [(&'static str, Label); N];
type CounterFamily<const N: usize> = Family<LabelSet<N>, Counter>;
type HistogramFamily<const N: usize> = Family<LabelSet<N>, Histogram, fn() -> Histogram>;

/// A duplicate that arrives after this fraction of the deduplication window came close to being treated as new.
pub(super) const NEAR_WINDOW_END_FRACTION: f64 = 0.9;

/// Declares, creates and registers the metric families in one place. Each entry has the form
/// `kind field: Type = constructor, "name", "help";`. The kind is `plain`, or `timed` if a unit follows the help text.
macro_rules! families {
    ($($kind:ident $field:ident: $type:ty = $constructor:expr, $name:literal, $help:literal $(, $unit:expr)?;)+) => {
        pub(super) struct Families { $(pub(super) $field: $type),+ }

        impl Families {
            pub(super) fn register(registry: &mut Registry) -> Self {
                $(
                    let $field: $type = $constructor;
                    families!(@$kind registry, $field, $name, $help $(, $unit)?);
                )+
                Self { $($field),+ }
            }
        }
    };
    (@plain $registry:ident, $field:ident, $name:literal, $help:literal) => {
        $registry.register($name, $help, $field.clone())
    };
    (@timed $registry:ident, $field:ident, $name:literal, $help:literal, $unit:expr) => {
        $registry.register_with_unit($name, $help, $unit, $field.clone())
    };
}

families! {
    plain intents: CounterFamily<1> = Family::default(), "intents_accepted", "New intents accepted and durably stored";
    plain planned_deliveries: CounterFamily<1> = Family::default(), "deliveries_planned", "Deliveries planned for new intents";
    plain claimed_at_accept: Counter = Counter::default(), "deliveries_claimed_at_accept", "Deliveries that the accepting node claimed at once, without queueing them";
    plain digest_items: CounterFamily<1> = Family::default(), "digest_items", "Notifications sent as part of a digest";
    plain duplicates: CounterFamily<1> = Family::default(), "repeats", "Duplicates detected, by hop";
    timed duplicate_age: HistogramFamily<1> = Family::new_with_constructor(age_histogram), "repeat_age", "Time between the original request and its duplicate", Unit::Seconds;
    plain duplicate_window_fraction: HistogramFamily<1> = Family::new_with_constructor(window_fraction_histogram), "repeat_age_of_window", "Time between the original request and its duplicate, as a fraction of the deduplication window";
    plain duplicates_near_window_end: CounterFamily<1> = Family::default(), "repeats_near_window", "Duplicates that arrived in the last 10% of the deduplication window";
    plain mismatches: CounterFamily<1> = Family::default(), "fingerprint_mismatches", "Requests that reused an idempotency key with a different body";
    plain attempts: CounterFamily<4> = Family::default(), "attempts", "Provider calls, by outcome";
    plain attempt_reasons: CounterFamily<2> = Family::default(), "attempt_reasons", "Provider calls, by reason";
    timed attempt_duration: HistogramFamily<2> = Family::new_with_constructor(call_duration_histogram), "attempt_duration", "Duration of provider calls", Unit::Seconds;
    plain resends: CounterFamily<2> = Family::default(), "resends", "Provider calls retried after an unknown outcome";
    plain failovers: CounterFamily<2> = Family::default(), "failovers", "Deliveries that failed over to another provider";
    plain deprioritized: Family<LabelSet<1>, Gauge> = Family::default(), "provider_deprioritized", "1 while a provider is deprioritized because it is slow";
    plain escalations: CounterFamily<2> = Family::default(), "escalations", "Deliveries started by escalation from an earlier channel";
    plain disabled_endpoints: CounterFamily<1> = Family::default(), "endpoints_disabled", "Webhook endpoints disabled because of their responses";
    plain code_checks: CounterFamily<1> = Family::default(), "code_checks", "Login code verifications, by result";
    plain unknown_outcomes: CounterFamily<3> = Family::default(), "unknown_outcomes", "Provider calls with an unknown outcome";
    plain terminal_deliveries: CounterFamily<3> = Family::default(), "deliveries_ended", "Finished deliveries, by final state";
    plain required_missed: CounterFamily<2> = Family::default(), "required_missed", "Live messages in required classes that did not reach their recipient, by cause";
    timed age_at_end: HistogramFamily<2> = Family::new_with_constructor(age_histogram), "delivery_age_at_end", "Time from acceptance to the final state", Unit::Seconds;
    plain expired_leases: CounterFamily<2> = Family::default(), "claims_lapsed", "Leases that expired because the worker crashed or stalled";
    plain stale_reports: CounterFamily<1> = Family::default(), "stale_reports", "Outcomes reported by a worker whose claim had been taken over";
    plain receipts: CounterFamily<2> = Family::default(), "receipts", "Delivery receipts from providers";
    plain receipt_poll_failures: CounterFamily<2> = Family::default(), "receipt_poll_failures", "Failed requests for delivery receipts";
    plain refused_settles: CounterFamily<1> = Family::default(), "settles_refused", "Outcome writes rejected because of a stale fencing token";
    plain sandbox_failures: CounterFamily<2> = Family::default(), "sandbox_jobs_failed", "Template, condition and workbook jobs that were killed or could not run";
    plain panics: CounterFamily<1> = Family::default(), "task_panics", "Tasks that panicked";
    plain circuits_opened: CounterFamily<2> = Family::default(), "circuits_opened", "Times a circuit breaker opened";
    plain circuit_open: Family<LabelSet<1>, Gauge> = Family::default(), "circuit_open", "1 while a provider's circuit is open";
    plain service_circuits: Family<LabelSet<2>, Gauge> = Family::default(), "service_circuits_open", "Open circuits for a provider's upstream services and for senders chosen by requests";
    plain tokens_refused: CounterFamily<2> = Family::default(), "tokens_refused", "Device tokens that providers rejected as unregistered or invalid";
    plain tokens_restored: CounterFamily<1> = Family::default(), "tokens_restored", "Device tokens restored because most tokens were rejected at once";
    plain bounces_ignored: CounterFamily<2> = Family::default(), "bounces_ignored", "Bounces that did not create a suppression";
    plain bounces_lifted: CounterFamily<1> = Family::default(), "bounces_lifted", "Suppressions removed because most mailboxes were reported as nonexistent";
    plain mail_receipts: CounterFamily<2> = Family::default(), "mail_receipts", "Provider events and returned emails, by outcome";
    plain mailbox_unavailable: Family<LabelSet<1>, Gauge> = Family::default(), "mailbox_away", "1 while a provider's bounce mailbox cannot be read";
    plain misconfigurations: CounterFamily<2> = Family::default(), "setup_refusals", "Messages rejected because of a misconfiguration that an operator must fix";
    plain capped_retry_delays: CounterFamily<1> = Family::default(), "retry_delays_capped", "Retry delays requested by providers that were capped because they were implausibly long";
    plain certificates: Family<LabelSet<1>, Gauge> = Family::default(), "certificate_end_timestamp_seconds", "Expiry time of a provider's client certificate, in Unix seconds";
    plain expiring_keys: Gauge = Gauge::default(), "api_keys_expiring", "API keys that expire within 14 days, as last read by this node";
    plain pauses: Gauge = Gauge::default(), "pauses", "Active pauses, as last read by this node";
    plain inbox_streams: Gauge = Gauge::default(), "inbox_streams", "Inbox streams that are open on this node";
    plain inbox_streams_limit: Gauge = Gauge::default(), "inbox_streams_limit", "Maximum number of inbox streams on this node";
    plain cap_refusals: CounterFamily<2> = Family::default(), "cap_refusals", "Provider calls not made because a frequency cap was reached";
    plain unsubscribes: CounterFamily<2> = Family::default(), "unsubscribes", "Recipients who unsubscribed or resubscribed through their link";
    plain store_failures: CounterFamily<1> = Family::default(), "store_failures", "Store calls that failed";
    plain store_up: Gauge = Gauge::default(), "store_available", "0 if the store's last reported status was a failure, otherwise 1";
    plain store_rollbacks: Counter = Counter::default(), "store_went_back", "Times a store shard lost acknowledged writes";
    plain lost_notifications: Counter = Counter::default(), "notifications_lost", "Notifications accepted by this node that the store has lost";
    plain unreadable_deliveries: Counter = Counter::default(), "store_unreadable", "Corrupt deliveries";
    plain missing_keys: Counter = Counter::default(), "encryption_key_missing", "Errors caused by a record whose encryption key is not configured";
    plain clock_step: Gauge = Gauge::default(), "clock_step_seconds", "How far the machine's clock has jumped forward, while this node ignores that";
    plain clock_skew: Gauge = Gauge::default(), "store_clock_skew_milliseconds", "How far the store's clock was ahead of this node's when the skew last crossed the allowed limit in either \
         direction";
    plain purged: CounterFamily<1> = Family::default(), "purged", "Expired content, records and tombstones that were deleted";
    plain reloads: CounterFamily<1> = Family::default(), "reloads", "Configuration reloads";
    plain http_requests: CounterFamily<3> = Family::default(), "http_requests", "HTTP requests handled";
    timed http_duration: HistogramFamily<1> = Family::new_with_constructor(request_duration_histogram), "http_request_duration", "Duration of HTTP requests", Unit::Seconds;
}

fn age_histogram() -> Histogram {
    const MINUTE: f64 = 60.0;
    const HOUR: f64 = 60.0 * MINUTE;
    const DAY: f64 = 24.0 * HOUR;
    Histogram::new([
        0.01,
        0.1,
        1.0,
        10.0,
        MINUTE,
        10.0 * MINUTE,
        HOUR,
        6.0 * HOUR,
        DAY,
        3.0 * DAY,
        7.0 * DAY,
        14.0 * DAY,
        15.0 * DAY,
    ])
}

fn window_fraction_histogram() -> Histogram {
    Histogram::new([0.001, 0.01, 0.05, 0.1, 0.25, 0.5, 0.75, NEAR_WINDOW_END_FRACTION, 0.95, 1.0])
}

/// The buckets extend beyond the ten minutes that RFC 5321 gives an SMTP server to acknowledge the message data.
fn call_duration_histogram() -> Histogram {
    Histogram::new([0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 30.0, 60.0, 300.0, 900.0])
}

fn request_duration_histogram() -> Histogram {
    Histogram::new([0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0])
}
