//! Estimates Redis's future memory use from the recent rate of notifications, workflows and inbox messages.
//! The sizes are explained in `docs/sizing.md`.

use std::time::Duration;

use belfry_store_redis::client::ServerMemory;

use super::host::format_size;
use super::record_load::RecordLoad;
use super::{CheckResult, CheckVerdict};
use crate::app::{Stores, probe};
use crate::config::{Config, PolicyParts};

const RECORD_BYTES_WITH_CONTENT: f64 = 1_900.0;
const RECORD_BYTES_WITHOUT_CONTENT: f64 = 1_300.0;
const BYTES_PER_TOMBSTONE: f64 = 65.0;
const BYTES_PER_MOVED_RECORD: f64 = 60.0;
/// With a device, preferences and five subscriptions.
const BYTES_PER_RECIPIENT: u64 = 2_700;
/// The fraction of the memory limit above which `doctor` reports a problem. The remainder is headroom for backlogs, and
/// for data that is not projected, such as suppressions.
const MAX_MEMORY_FRACTION: f64 = 0.8;

/// The notification rate and retention periods of one class.
pub struct ClassLoad {
    pub notifications_per_second: f64,
    pub content_retention: Duration,
    pub dedup_window: Duration,
}

pub struct MemoryProjection {
    pub class_loads: Vec<ClassLoad>,
    pub records: RecordLoad,
    pub recipient_count: u64,
    pub recipient_bytes: u64,
    pub record_retention: Duration,
    /// How long a finished record stays in Redis before it moves to the history store.
    pub move_after: Duration,
    pub has_history: bool,
}

/// Compares Redis's current and projected memory use with its limit. Returns `None` for SQLite, and if Redis does not
/// report its memory.
pub(super) async fn check_memory(config: &Config, stores: &Stores) -> Option<CheckResult> {
    let servers = stores.redis_memory().await?;
    let usage = async {
        anyhow::Ok((probe::recent_rates(config, stores).await?, stores.count_recipients_in_redis(config).await?))
    };
    let (rates, recipient_count) = match usage.await {
        Ok(usage) => usage,
        Err(error) => return Some(CheckResult::new("memory", CheckVerdict::Note, format!("not projected: {error}"))),
    };
    let PolicyParts { classes, record_retention, .. } = config.policy_parts();
    // A class that is no longer configured receives no more notifications.
    let class_loads = classes.values().filter_map(|class| {
        let notifications_per_second = *rates.notifications.get(&class.name)?;
        Some(ClassLoad {
            notifications_per_second,
            content_retention: class.content_retention,
            dedup_window: class.dedup_window,
        })
    });
    let class_loads: Vec<ClassLoad> = class_loads.collect();
    // Trigger rates are not broken down by class, so assume the longest deduplication window in use for all.
    let longest_window_in_use = class_loads.iter().map(|load| load.dedup_window).max();
    let lifetime = longest_window_in_use.or_else(|| classes.values().map(|class| class.dedup_window).max());
    let projection = MemoryProjection {
        class_loads,
        records: RecordLoad::new(config, &rates, lifetime.unwrap_or_default()),
        recipient_count,
        // They are already stored, so they cannot take more than is in use.
        recipient_bytes: (recipient_count * BYTES_PER_RECIPIENT).min(servers.iter().map(|server| server.used).sum()),
        record_retention,
        move_after: config.history.move_after.0,
        has_history: config.history.url.is_some() && config.history.move_records,
    };
    Some(projection.assess(&servers))
}

impl MemoryProjection {
    fn notifications_per_second(&self) -> f64 {
        self.class_loads.iter().map(|load| load.notifications_per_second).sum()
    }

    /// Returns the steady-state memory use, if each record stays in Redis for `record_lifetime`.
    fn steady_state_bytes(&self, record_lifetime: Duration, tombstone_bytes: f64) -> f64 {
        let class_bytes = |load: &ClassLoad| {
            let time_with_content = load.content_retention.min(record_lifetime);
            let time_as_tombstone = load.dedup_window.max(self.record_retention).saturating_sub(record_lifetime);
            let byte_seconds = time_with_content.as_secs_f64() * RECORD_BYTES_WITH_CONTENT
                + record_lifetime.saturating_sub(time_with_content).as_secs_f64() * RECORD_BYTES_WITHOUT_CONTENT
                + time_as_tombstone.as_secs_f64() * tombstone_bytes;
            load.notifications_per_second * byte_seconds
        };
        self.class_loads.iter().map(class_bytes).sum::<f64>()
            + self.records.steady_state_redis_bytes()
            + self.recipient_bytes as f64
    }

    pub fn bytes_without_history(&self) -> f64 {
        self.steady_state_bytes(self.record_retention, BYTES_PER_TOMBSTONE)
    }

    pub fn bytes_with_history(&self) -> f64 {
        self.steady_state_bytes(self.move_after.min(self.record_retention), BYTES_PER_MOVED_RECORD)
    }

    fn describe_required_memory(&self) -> String {
        let traffic = self.describe_traffic();
        match self.recipient_count {
            0 => traffic,
            count => format!("{traffic} Recipients ({count}) account for about {}.", format_size(self.recipient_bytes)),
        }
    }

    fn describe_traffic(&self) -> String {
        if self.class_loads.is_empty() && self.records.is_idle() {
            return "No notifications were accepted in the last 24 hours.".into();
        }
        let [with_history, without_history] =
            [self.bytes_with_history(), self.bytes_without_history()].map(|bytes| format_size(bytes as u64));
        let required_size = match self.has_history {
            true => format!("{with_history} with history ({without_history} without)"),
            false => format!("{without_history} ({with_history} with [history])"),
        };
        // `abs` avoids printing "-0": an empty sum of floats is negative zero.
        let daily_count = self.notifications_per_second().abs() * 86_400.0;
        let total =
            format!("At the recent rate of {daily_count:.0} notifications a day, it needs about {required_size}.");
        if self.records.is_idle() { total } else { format!("{total} {}", self.records.describe()) }
    }

    pub fn assess(&self, servers: &[ServerMemory]) -> CheckResult {
        let used: u64 = servers.iter().map(|server| server.used).sum();
        let Some(limit) = servers.iter().map(|server| server.limit).sum::<Option<u64>>() else {
            let message =
                format!("Redis uses {} and reports no limit. {}", format_size(used), self.describe_required_memory());
            return CheckResult::new("memory", CheckVerdict::Note, message);
        };
        let mut message =
            format!("Redis uses {} of {}. {}", format_size(used), format_size(limit), self.describe_required_memory());
        // The estimate assumes that no record expires before memory is full.
        let time_to_fill = |bytes_per_notification: f64| {
            let bytes_per_second =
                bytes_per_notification * self.notifications_per_second() + self.records.redis_bytes_per_second();
            format_approximate_duration(limit.saturating_sub(used) as f64 / bytes_per_second)
        };
        let (required_bytes, bytes_per_notification, advice) = match self.has_history {
            true => (self.bytes_with_history(), BYTES_PER_MOVED_RECORD, "Add memory"),
            false => (self.bytes_without_history(), RECORD_BYTES_WITH_CONTENT, "Add memory, turn on [history]"),
        };
        // In a cluster, one full primary is enough for requests to fail.
        let is_nearly_full = |server: &ServerMemory| {
            server.limit.is_some_and(|limit| server.used as f64 > limit as f64 * MAX_MEMORY_FRACTION)
        };
        let problem = if servers.iter().any(is_nearly_full) {
            format!("A server has used more than {:.0}% of its memory", MAX_MEMORY_FRACTION * 100.0)
        } else if required_bytes > limit as f64 * MAX_MEMORY_FRACTION {
            format!("Memory may run out in {}", time_to_fill(bytes_per_notification))
        } else {
            if self.has_history && self.bytes_without_history() > limit as f64 {
                message +=
                    &format!(" A Postgres outage would fill Redis in {}.", time_to_fill(RECORD_BYTES_WITH_CONTENT));
            }
            return CheckResult::new("memory", CheckVerdict::Good, message);
        };
        message += &format!(
            " {problem}, and a full Redis makes requests fail with 503. {advice} or shorten retention; see docs/sizing.md."
        );
        CheckResult::new("memory", CheckVerdict::Finding, message)
    }
}

/// Formats an estimate, such as `about 5 hours`.
fn format_approximate_duration(seconds: f64) -> String {
    let units = [(86_400.0, "days"), (3_600.0, "hours"), (60.0, "minutes")];
    match units.into_iter().find(|(unit_seconds, _)| seconds >= 2.0 * unit_seconds) {
        Some((unit_seconds, unit)) => format!("about {:.0} {unit}", seconds / unit_seconds),
        None => "less than 2 minutes".into(),
    }
}
