//! Deduplication windows: how long identical content counts as a duplicate when its sender gives no key.

use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

/// Grace period in which old content still counts as a duplicate after newer content has arrived, because it may be a
/// late copy from a redundant Alertmanager. Twice Alertmanager's `--cluster.peer-timeout`. Afterwards it counts as new,
/// like an alert that fires again.
const LATE_PEER_GRACE: Duration = Duration::from_secs(30);
const MAX_WINDOWS: usize = 64;

/// The open deduplication windows for one subject, oldest first.
#[derive(Default, Deserialize, Serialize)]
pub(super) struct DedupWindows(Vec<DedupWindow>);

#[derive(Deserialize, Serialize)]
struct DedupWindow {
    #[serde(rename = "what")]
    content_hash: String,
    #[serde(rename = "began")]
    started_at: UnixMs,
    #[serde(rename = "until")]
    expires_at: UnixMs,
}

impl Document for DedupWindows {
    fn retain_until(&self) -> Option<UnixMs> {
        self.0.iter().map(|window| window.expires_at).max()
    }
}

impl DedupWindows {
    /// Returns the start of the window for `content_hash`, opening one at `now` if the content is new.
    pub(super) fn find_or_open(&mut self, content_hash: &str, now: UnixMs, duration: Duration) -> UnixMs {
        self.0.retain(|window| now < window.expires_at);
        if let Some(existing) = self.0.iter().find(|window| window.content_hash == content_hash) {
            return existing.started_at;
        }
        self.0.drain(..self.0.len().saturating_sub(MAX_WINDOWS - 1));
        self.0.iter_mut().for_each(|window| window.expires_at = window.expires_at.min(now.plus(LATE_PEER_GRACE)));
        self.0.push(DedupWindow { content_hash: content_hash.into(), started_at: now, expires_at: now.plus(duration) });
        now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refiring_alert_opens_a_new_window_but_a_late_peer_copy_does_not() {
        let mut windows = DedupWindows::default();
        for (second, content, expected_start) in [
            (0, "firing", 0),
            (50, "firing", 0),
            (60, "resolved", 60),
            (75, "firing", 0),
            (120, "firing", 120),
            (359, "firing", 120),
            (360, "firing", 360),
        ] {
            let window_start = windows.find_or_open(content, UnixMs(second * 1_000), Duration::from_secs(240));
            assert_eq!(window_start, UnixMs(expected_start * 1_000), "{content} at {second}");
        }
    }
}
