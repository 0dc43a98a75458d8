//! The `[archive]` and `[reconcile]` sections.

use std::collections::BTreeMap;
use std::path::PathBuf;

use belfry_core::text::duration::ConfigDuration;
use serde::{Deserialize, Serialize};

use super::{Config, SinkConfig};

const SECS_PER_DAY: u64 = 24 * 3_600;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ArchiveConfig {
    pub path: Option<PathBuf>,
    pub rotate_after: ConfigDuration,
    pub rotate_mib: u32,
    pub retention: Option<ConfigDuration>,
    pub transport: Option<String>,
    pub to: Option<String>,
    pub abandoned: bool,
}

impl ArchiveConfig {
    #[must_use]
    pub const fn is_enabled(&self) -> bool {
        self.path.is_some() || self.transport.is_some()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReconcileConfig {
    pub interval: Option<ConfigDuration>,
    pub delay: ConfigDuration,
    pub look_back: ConfigDuration,
    pub time_zone: Option<String>,
    /// Log files, by provider name.
    #[serde(default)]
    pub logs: BTreeMap<String, Vec<PathBuf>>,
}

impl Config {
    /// Validates `[archive]` and `[reconcile]`. Returns (key, error message) pairs.
    pub(super) fn validate_maintenance(&self) -> Vec<(String, String)> {
        let (archive, reconcile) = (&self.archive, &self.reconcile);
        let is_in_range = |duration: ConfigDuration, min_secs, max_secs| {
            (ConfigDuration::from_secs(min_secs)..=ConfigDuration::from_secs(max_secs)).contains(&duration)
        };
        let is_time_zone = |name: &String| jiff::tz::TimeZone::get(name).is_ok();
        let checks = [
            (!(archive.abandoned && archive.is_enabled()), "archive.abandoned", "conflicts with an archive"),
            (
                archive.path.as_ref().is_none_or(|path| !path.as_os_str().is_empty()),
                "archive.path",
                "must name a folder",
            ),
            (
                archive.path.is_none() || archive.transport.is_none(),
                "archive.transport",
                "cannot be combined with path",
            ),
            (archive.to.is_none() || archive.transport.is_some(), "archive.to", "requires transport"),
            (
                archive.retention.is_none() || archive.path.is_some(),
                "archive.retention",
                "applies only to files and requires path",
            ),
            (
                archive.retention.is_none_or(|retention| retention >= ConfigDuration::from_secs(SECS_PER_DAY)),
                "archive.retention",
                "must be at least 1d",
            ),
            (is_in_range(archive.rotate_after, 1, 31 * SECS_PER_DAY), "archive.rotate_after", "must be from 1s to 31d"),
            ((1..=1_024).contains(&archive.rotate_mib), "archive.rotate_mib", "must be from 1 to 1024"),
            (
                reconcile.interval.is_none_or(|interval| is_in_range(interval, 1, 7 * SECS_PER_DAY)),
                "reconcile.interval",
                "must be from 1s to 7d",
            ),
            (is_in_range(reconcile.delay, 0, 7 * SECS_PER_DAY), "reconcile.delay", "must be at most 7d"),
            (is_in_range(reconcile.look_back, 0, 90 * SECS_PER_DAY), "reconcile.look_back", "must be at most 90d"),
            (
                reconcile.time_zone.iter().all(is_time_zone),
                "reconcile.time_zone",
                "must be a time zone name such as Europe/Stockholm",
            ),
        ];
        let failed_checks = checks.into_iter().filter(|(passed, ..)| !passed);
        let mut problems: Vec<(String, String)> =
            failed_checks.map(|(_, key, message)| (key.into(), message.into())).collect();
        if let Some(transport) = archive.transport.clone() {
            let sink = SinkConfig { transport, to: archive.to.clone().unwrap_or_default(), ..SinkConfig::default() };
            let failed_checks = self.check_sink(&sink).into_iter().filter(|(passed, ..)| !passed);
            problems.extend(failed_checks.map(|(_, key, message)| (format!("archive.{key}"), message.into())));
        }
        for (name, _) in
            reconcile.logs.iter().filter(|(name, files)| files.is_empty() || !self.providers.contains_key(*name))
        {
            let problem = "must name an entry of [providers] and list at least one file";
            problems.push((format!("reconcile.logs.{name}"), problem.into()));
        }
        problems
    }
}
