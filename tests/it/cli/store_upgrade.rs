//! How an older store gets the current format: at the start of a node, or with `store upgrade`.

use std::path::Path;

use rustix::process::Signal;

use super::run;
use super::server_process::ServerProcess;

/// Returns the server's log.
fn stop(server: ServerProcess) -> String {
    server.signal(Signal::INT);
    let (status, log) = server.wait_for_exit();
    assert_eq!(status.code(), Some(0));
    log
}

/// In the order in which a raise writes them.
const MARKERS: [&str; 5] = ["people", "inbox_records", "format_0.4", "format_0.5", "format_0.7"];

/// Leaves only the first `count` markers, as an older release or an interrupted raise would.
fn keep_markers(dir: &Path, count: usize) {
    let database = rusqlite::Connection::open(dir.join(".belfry/belfry.db")).unwrap();
    database.execute("DELETE FROM meta WHERE key = 'marker:format_0.8'", []).unwrap();
    for name in &MARKERS[count..] {
        assert_eq!(database.execute("DELETE FROM meta WHERE key = 'marker:' || ?1", [name]), Ok(1));
    }
}

fn is_older(dir: &Path) -> bool {
    run(dir, &["doctor"], &[]).stdout.contains("the store has an older format")
}

#[test]
fn slow_a_start_completes_the_raise_wherever_it_stopped_and_the_checks_before_it_raise_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let serve = |keep_rollback| {
        stop(ServerProcess::start(dir, &["--port", "0"], &[("BELFRY__STORE__KEEP_ROLLBACK", keep_rollback)]))
    };
    let announces_raise = || run(dir, &["check-config"], &[]).stdout.contains("raises a store from before 0.7");
    assert!(!announces_raise());
    assert!(!serve("true").contains("store_format_raised") && !is_older(dir));
    for (count, keep_rollback) in (0..MARKERS.len()).zip(["true", "false"].into_iter().cycle()) {
        keep_markers(dir, count);
        assert!(announces_raise() && is_older(dir) && is_older(dir), "{count} markers");
        assert!(serve(keep_rollback).contains("store_format_raised") && !is_older(dir), "{count} markers");
    }
}

/// The locked store stands for one on which an older release still runs.
#[test]
fn slow_doctor_announces_the_raise_while_a_server_has_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let server = ServerProcess::start(dir.path(), &["--port", "0"], &[]);
    assert!(!is_older(dir.path()));
    keep_markers(dir.path(), 4);
    assert!(run(dir.path(), &["doctor"], &[]).stdout.contains("the store has an older format, 0.5"));
    stop(server);
}

#[test]
fn slow_the_command_raises_a_stopped_store_unless_rollback_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let upgrade = |keep_rollback| run(dir, &["store", "upgrade"], &[("BELFRY__STORE__KEEP_ROLLBACK", keep_rollback)]);
    let server = ServerProcess::start(dir, &["--port", "0"], &[]);
    assert_eq!(upgrade("false").stdout, "The store has format 0.8.\n");
    stop(server);
    keep_markers(dir, 0);

    let refused = upgrade("true");
    assert!(refused.code == 1 && refused.stderr.contains("store.keep_rollback") && is_older(dir), "{refused:?}");
    for keep_rollback in ["false", "true"] {
        assert_eq!(upgrade(keep_rollback).stdout, "The store has format 0.8.\n");
        assert!(!is_older(dir));
    }
}
