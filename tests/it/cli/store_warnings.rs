//! A Redis that loses writes in a crash.

use belfry_test_support::redis::server::{RedisOptions, RedisServer};

use super::run;
use super::server_process::ServerProcess;

#[test]
fn a_node_starts_without_an_append_only_file_only_if_that_is_allowed() {
    for (setting, is_refused) in [
        ("save 3600 1", true),
        ("rename-command CONFIG \"\"", true),
        ("user default on nopass ~* &* +@all -config -info", false),
        ("appendonly yes", false),
    ] {
        let redis = RedisServer::start(RedisOptions::default().with_config_line(setting));
        let dir = tempfile::tempdir().unwrap();
        let url = redis.url();
        let mut environment = vec![("BELFRY__STORE__KIND", "redis"), ("BELFRY__STORE__REDIS__URL", url.as_str())];
        let does_doctor_refuse = |environment: &[(&str, &str)]| {
            run(dir.path(), &["doctor", "--output", "json"], environment).stdout.contains("allow_snapshots")
        };
        assert_eq!(does_doctor_refuse(&environment), is_refused, "{setting}");
        if is_refused {
            let output = run(dir.path(), &["serve", "--port", "0"], &environment);
            assert!(output.code == 1 && output.stderr.contains("has no append-only file"), "{output:?}");
            assert!(does_doctor_refuse(&environment), "{setting}");
            environment.push(("BELFRY__STORE__REDIS__ALLOW_SNAPSHOTS", "true"));
        }
        let _server = ServerProcess::start(dir.path(), &["--port", "0"], &environment);
        assert!(!does_doctor_refuse(&environment), "{setting}");
    }
}
