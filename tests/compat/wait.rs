//! Polling for something that another process does.

use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A wait fails after this many consecutive polls without progress, which take at least a minute.
const MAX_POLLS_WITHOUT_PROGRESS: u32 = 1200;

/// Polls until `check` succeeds. Its error describes the current status; a new status counts as progress.
#[track_caller]
pub fn wait_for<T>(description: &str, mut check: impl FnMut() -> Result<T, String>) -> T {
    let mut seen_statuses = std::collections::BTreeSet::new();
    let mut idle_polls = 0;
    loop {
        let status = match check() {
            Ok(value) => return value,
            Err(status) => status,
        };
        assert!(idle_polls < MAX_POLLS_WITHOUT_PROGRESS, "no progress while waiting for {description}: {status}");
        idle_polls = if seen_statuses.insert(status) { 0 } else { idle_polls + 1 };
        #[expect(clippy::disallowed_methods, reason = "the poll interval; another process cannot notify us")]
        std::thread::sleep(POLL_INTERVAL);
    }
}
