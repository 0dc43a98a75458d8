//! The warnings about a Redis that loses writes in a crash, and about a store of an older format.

use belfry_test_support::redis::server::{RedisOptions, RedisServer};

use super::restored::stop_and_read_log;
use super::run;
use super::server_process::ServerProcess;

#[test]
fn snapshots_alone_are_a_warning_at_start_and_in_doctor() {
    for (setting, expects_warning) in
        [("save 3600 1", true), ("rename-command CONFIG \"\"", true), ("appendonly yes", false)]
    {
        let redis = RedisServer::start(RedisOptions::default().with_config_line(setting));
        let dir = tempfile::tempdir().unwrap();
        let url = redis.url();
        let environment = [("BELFRY__STORE__KIND", "redis"), ("BELFRY__STORE__REDIS__URL", url.as_str())];
        let server = ServerProcess::start(dir.path(), &["--port", "0"], &environment);
        let doctor = run(dir.path(), &["doctor", "--output", "json"], &environment).stdout;
        for text in [doctor, stop_and_read_log(server)] {
            assert_eq!(text.contains("has no append-only file"), expects_warning, "{setting}: {text}");
        }
    }
}
