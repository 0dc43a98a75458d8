//! The `[sandbox]` section: the child processes that run tenants' templates, conditions and workbooks.

use std::time::Duration;

use belfry_core::text::duration::ConfigDuration;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SandboxConfig {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processes: Option<usize>,
    pub cpu_limit: ConfigDuration,
    pub memory_mib: u32,
}

impl SandboxConfig {
    /// Returns each invalid key with its problem.
    pub(super) fn problems(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let cpu_limits = Duration::from_millis(100)..=Duration::from_secs(60);
        let checks = [
            (self.processes.is_none_or(|count| (2..=64).contains(&count)), "sandbox.processes", "must be from 2 to 64"),
            (cpu_limits.contains(&self.cpu_limit.0), "sandbox.cpu_limit", "must be from 100ms to 60s"),
            ((128..=16_384).contains(&self.memory_mib), "sandbox.memory_mib", "must be from 128 to 16384"),
        ];
        checks.into_iter().filter(|(is_valid, ..)| !is_valid).map(|(_, key, problem)| (key, problem))
    }
}
