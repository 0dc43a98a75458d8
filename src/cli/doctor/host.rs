//! Host checks: the store's directory, disk space and the clock.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use belfry_core::ports::clock::Clock;
use belfry_core::system::SystemClock;

use super::{CheckResult, CheckVerdict};
use crate::config::{Config, StoreKind};

/// Free bytes below which the store may soon be unable to accept notifications.
const MIN_FREE_BYTES: u64 = 1 << 30;
/// 2026-01-01 in Unix milliseconds. This predates every release, so a clock showing an earlier time is wrong.
const MIN_PLAUSIBLE_TIME_MS: i64 = 1_767_225_600_000;

fn store_folder(config: &Config) -> PathBuf {
    let folder = config.store.sqlite.path.parent().filter(|folder| !folder.as_os_str().is_empty());
    folder.unwrap_or(Path::new(".")).to_owned()
}

/// Returns `folder` if it exists, otherwise its nearest existing ancestor.
fn nearest_existing_dir(folder: &Path) -> &Path {
    folder.ancestors().find(|ancestor| !ancestor.as_os_str().is_empty() && ancestor.exists()).unwrap_or(Path::new("."))
}

pub(super) fn check_folder(config: &Config) -> CheckResult {
    let folder = store_folder(config);
    let path = folder.display();
    if !folder.exists() {
        return match check_creatable(&folder) {
            Ok(()) => CheckResult::new(
                "folder",
                CheckVerdict::Note,
                format!("{path} does not exist yet; it is created on the first start"),
            ),
            Err(error) => CheckResult::new(
                "folder",
                CheckVerdict::Finding,
                format!("{path} does not exist and cannot be created: {error}"),
            ),
        };
    }
    let mode = match std::fs::metadata(&folder) {
        Ok(metadata) if !metadata.is_dir() => {
            return CheckResult::new("folder", CheckVerdict::Finding, format!("{path} is not a directory"));
        }
        Ok(metadata) => metadata.permissions().mode() & 0o777,
        Err(error) => return CheckResult::new("folder", CheckVerdict::Finding, format!("{path}: {error}")),
    };
    let has_messages = config.store.kind == StoreKind::Sqlite;
    if has_messages && mode & 0o077 != 0 {
        let message =
            format!("{path} has mode {mode:04o}: other users can read messages and keys; run chmod 700 {path}");
        return CheckResult::new("folder", CheckVerdict::Finding, message);
    }
    if rustix::fs::access(&folder, rustix::fs::Access::WRITE_OK).is_err() {
        return CheckResult::new("folder", CheckVerdict::Finding, format!("{path} is not writable by this user"));
    }
    let access = if has_messages { "accessible only to its owner" } else { "writable" };
    CheckResult::new("folder", CheckVerdict::Good, format!("{path} is {access}"))
}

/// Tests whether `folder` can be created by creating a temporary directory. Permissions alone are not conclusive, for
/// example in `/proc` or on a read-only mount.
pub(super) fn check_creatable(folder: &Path) -> std::io::Result<()> {
    let test_dir = nearest_existing_dir(folder).join(format!(".belfry-doctor-{}", std::process::id()));
    std::fs::create_dir(&test_dir)?;
    std::fs::remove_dir(&test_dir)
}

pub(super) fn check_disk(config: &Config) -> CheckResult {
    let folder = store_folder(config);
    let path = nearest_existing_dir(&folder);
    match rustix::fs::statvfs(path) {
        Err(error) => CheckResult::new("disk", CheckVerdict::Finding, format!("{}: {error}", path.display())),
        Ok(stats) => {
            let free_bytes = stats.f_bavail.saturating_mul(stats.f_frsize);
            let message = format!("{} free at {}", format_size(free_bytes), path.display());
            if free_bytes < MIN_FREE_BYTES {
                return CheckResult::new(
                    "disk",
                    CheckVerdict::Finding,
                    format!("only {message}: requests fail with 503 when the disk is full"),
                );
            }
            CheckResult::new("disk", CheckVerdict::Good, message)
        }
    }
}

/// Formats a byte count, such as `27.3 GiB`.
pub fn format_size(bytes: u64) -> String {
    const UNITS: [&str; 4] = ["KiB", "MiB", "GiB", "TiB"];
    let mut unit_index = 0;
    // Count in tenths, so that integer arithmetic avoids floating-point error.
    let mut tenths = u128::from(bytes) * 10 / 1024;
    while tenths >= 10_240 && unit_index + 1 < UNITS.len() {
        tenths /= 1024;
        unit_index += 1;
    }
    format!("{}.{} {}", tenths / 10, tenths % 10, UNITS[unit_index])
}

pub(super) fn check_clock() -> CheckResult {
    let now = SystemClock.now();
    if now.0 < MIN_PLAUSIBLE_TIME_MS {
        let message = "the system time is earlier than this program's release: expiry, schedules and deduplication would not \
             work correctly";
        return CheckResult::new("clock", CheckVerdict::Finding, message);
    }
    let timestamp = jiff::Timestamp::from_millisecond(now.0).map_or_else(|_| "?".into(), |at| at.to_string());
    // Only a lower bound was checked, so the message says so.
    let message =
        format!("the system time is {timestamp}; checked only that it is not before 2026, not against a time server");
    CheckResult::new("clock", CheckVerdict::Good, message)
}
