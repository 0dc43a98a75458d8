//! What a starting node reports while it waits for its store.

use std::sync::Arc;

use belfry::app::frontend::StartupMonitor;
use belfry_api::server::startup::StoreWait;
use belfry_core::system::SystemClock;
use belfry_telemetry::{LabelNames, Recorder};

#[test]
fn a_wait_is_logged_once_per_reason() {
    let recorder = Arc::new(Recorder::new(LabelNames::new([], []), Arc::new(SystemClock)));
    let monitor = StartupMonitor::new(recorder, Arc::new(SystemClock));
    let should_log_results: Vec<bool> =
        ["cut", "cut", "late", "late", "cut"].map(|reason| monitor.record_wait(reason)).into();
    assert_eq!(should_log_results, [true, false, true, false, false]);
    let since = monitor.store_wait().unwrap().since;
    monitor.record_wait("another");
    assert_eq!(
        monitor.store_wait().unwrap(),
        StoreWait { reason: "another".into(), since },
        "the wait's start time is unchanged by a new reason"
    );
}
