//! A shard's era changes whenever its server may have lost writes. The name says where the new history left the old.

use belfry_domain::UnixMs;

/// Returns when an era began, which is the first part of its name.
pub(super) fn era_start(era: &str) -> Option<UnixMs> {
    era.split_once('-')?.0.parse().ok().map(UnixMs)
}

/// The last write of the old history that the server had when an era began. What came later on another server is lost.
#[derive(Clone, Copy)]
pub(super) struct Fork {
    /// Zero if the shard was empty.
    pub at: UnixMs,
    pub sequence: u64,
}

impl Fork {
    /// Reads the second and third part of an era's name. A copy, and a release before 0.8, names no fork.
    pub(super) fn of_era(era: &str) -> Option<Self> {
        let mut parts = era.split('-').skip(1);
        Some(Self { at: UnixMs(parts.next()?.parse().ok()?), sequence: parts.next()?.parse().ok()? })
    }
}
