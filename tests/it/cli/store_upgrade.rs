//! Tests `store upgrade`, with and without a running server that owns the store.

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

#[test]
fn slow_the_format_is_raised_unless_rollback_is_kept() {
    for has_server in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let is_waiting = || run(dir, &["doctor"], &[]).stdout.contains("`belfry store upgrade`");
        let upgrade = |keep_rollback| {
            let env = [("BELFRY__STORE__KEEP_ROLLBACK", keep_rollback)];
            let mut server = Some(ServerProcess::start(dir, &["--port", "0"], &env));
            if !has_server {
                stop(server.take().unwrap());
            }
            let output = run(dir, &["store", "upgrade"], &env);
            assert_eq!(is_waiting(), output.code != 0);
            if let Some(log) = server.map(stop) {
                assert_eq!(log.contains("store_format_raised"), keep_rollback == "false", "{log}");
            }
            output
        };

        let refused = upgrade("true");
        assert!(refused.code == 1 && refused.stderr.contains("store.keep_rollback"), "{refused:?}");

        for keep_rollback in ["false", "true"] {
            assert_eq!(upgrade(keep_rollback).stdout, "The store has format 0.7.\n");
        }
    }
}
