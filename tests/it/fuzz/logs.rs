//! Fuzzes the relay and provider logs that reconciliation reads.

use belfry_domain::UnixMs;
use belfry_maintenance::reconcile::logs::ProviderLogs;

use super::{NOW, fuzz};

#[test]
fn no_line_makes_a_log_unreadable() {
    let log_file = tempfile::NamedTempFile::new().unwrap();
    let logs =
        ProviderLogs { files: [("main".into(), vec![log_file.path().into()])].into(), time_zone: Some("UTC".into()) };
    fuzz("relay_log", 800, move |log| {
        std::fs::write(&log_file, log).unwrap();
        let entry_count = logs.read(UnixMs(0), NOW, &mut |_, _| true).unwrap().count();
        assert!(entry_count <= log.len() / 16, "{entry_count} log entries");
        entry_count > 0
    });
}
