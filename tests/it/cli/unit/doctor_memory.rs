//! The projection of Redis's memory in `belfry doctor`.

use std::time::Duration;

use belfry::cli::doctor::memory::{ClassLoad, MemoryProjection};
use belfry::cli::doctor::record_load::RecordLoad;
use belfry::cli::doctor::{CheckResult, CheckVerdict};
use belfry::config::{Config, ConfigSources};
use belfry_admin::history::AcceptRates;
use belfry_store_redis::client::ServerMemory;

const DAY: Duration = Duration::from_secs(86_400);
const MIB: u64 = 1 << 20;

/// Returns the projection for the default retention periods.
fn projection_at_rate(notifications_per_second: f64, has_history: bool) -> MemoryProjection {
    MemoryProjection {
        class_loads: vec![ClassLoad { notifications_per_second, content_retention: 3 * DAY, dedup_window: 15 * DAY }],
        records: RecordLoad::default(),
        recipient_count: 0,
        recipient_bytes: 0,
        record_retention: 15 * DAY,
        move_after: Duration::from_secs(60),
        has_history,
    }
}

fn server(used_mib: u64, limit_mib: u64) -> ServerMemory {
    ServerMemory { used: used_mib * MIB, limit: Some(limit_mib * MIB) }
}

#[track_caller]
fn assert_result(result: &CheckResult, verdict: CheckVerdict, text: &str) {
    assert!(result.verdict == verdict && result.message.contains(text), "{:?}: {}", result.verdict, result.message);
}

#[test]
fn projections_match_the_sizing_guide() {
    let gigabytes = |bytes: f64| format!("{:.1}", bytes / 1e9);
    assert_eq!(gigabytes(projection_at_rate(10.0, false).bytes_without_history()), "18.4");
    assert_eq!(gigabytes(projection_at_rate(10.0, true).bytes_with_history()), "0.8");
    let short_retention = MemoryProjection {
        class_loads: vec![ClassLoad {
            notifications_per_second: 3_000.0,
            content_retention: Duration::ZERO,
            dedup_window: 3 * DAY,
        }],
        record_retention: Duration::from_secs(3_600),
        ..projection_at_rate(0.0, false)
    };
    assert_eq!(gigabytes(short_retention.bytes_without_history()), "63.9");
}

#[test]
fn a_rate_that_fits_only_with_history_is_a_finding_without_it() {
    let servers = [server(24, 1_024)];
    let without_history = projection_at_rate(10.0, false).assess(&servers);
    assert_result(&without_history, CheckVerdict::Finding, "17.1 GiB (742.6 MiB with [history])");
    assert_result(&without_history, CheckVerdict::Finding, "Memory may run out in about 15 hours");
    assert_result(
        &projection_at_rate(10.0, true).assess(&servers),
        CheckVerdict::Good,
        "would fill Redis in about 15 hours",
    );
    assert_result(&projection_at_rate(20.0, true).assess(&servers), CheckVerdict::Finding, "run out in about 10 days");
}

#[test]
fn triggers_runs_and_inboxes_need_memory_unless_they_are_in_postgres() {
    let sends = ["bell", "main"].map(|provider| (provider.to_owned(), 10.0)).into();
    let rates = AcceptRates { workflow_triggers: 10.0, workflow_runs: 10.0, sends, ..AcceptRates::default() };
    let env = [("BELFRY__PROVIDERS__BELL__KIND", "inbox"), ("BELFRY__PROVIDERS__BELL__RETENTION", "30d")];
    let env = env.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let mut config = Config::load(&ConfigSources { file: None, env }).unwrap();
    let assess = |config: &Config| {
        let records = RecordLoad::new(config, &rates, 15 * DAY);
        MemoryProjection { records, ..projection_at_rate(20.0, true) }.assess(&[server(24, 4_096)])
    };
    let in_redis = assess(&config);
    assert_result(
        &in_redis,
        CheckVerdict::Finding,
        "(864000 workflow triggers, 864000 runs, 864000 inbox messages a day)",
    );
    assert_result(&in_redis, CheckVerdict::Finding, "take up to 51.2 GiB");
    assert_result(&in_redis, CheckVerdict::Finding, "52.7 GiB with history");
    config.history.records = true;
    assert_result(&assess(&config), CheckVerdict::Good, "1.4 GiB with history");
    assert_result(&assess(&config), CheckVerdict::Good, "are in Postgres");
}

#[test]
fn traffic_that_fits_alone_is_a_finding_beside_recipients() {
    let servers = [server(500, 1_024)];
    let traffic = projection_at_rate(10.0, true);
    assert_result(&traffic.assess(&servers), CheckVerdict::Good, "742.6 MiB with history");
    let with_people = MemoryProjection { recipient_count: 200_000, recipient_bytes: 480 * MIB, ..traffic };
    assert_result(&with_people.assess(&servers), CheckVerdict::Finding, "Recipients (200000) account for about 480");
}

#[test]
fn one_nearly_full_primary_is_a_finding_even_without_traffic() {
    let idle = MemoryProjection { class_loads: Vec::new(), ..projection_at_rate(0.0, true) };
    assert_result(&idle.assess(&[server(10, 100), server(10, 100)]), CheckVerdict::Good, "No notifications");
    assert_result(&idle.assess(&[server(10, 100), server(90, 100)]), CheckVerdict::Finding, "more than 80%");
}

#[test]
fn without_a_limit_the_projection_is_a_note() {
    let servers = [ServerMemory { used: MIB, limit: None }];
    assert_result(&projection_at_rate(10.0, false).assess(&servers), CheckVerdict::Note, "864000 notifications a day");
}
