//! The addresses at which a recipient's next opt-out or block will apply although their profile no longer has them:
//! those of a deleted profile, and those at which their last opt-out was lifted.

use std::collections::BTreeMap;

use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::removals::RETENTION;
use super::retained::{MAX_HASHES, RetainedOptOuts};
use crate::crypto::secret::Secret;
use crate::crypto::vault::Document;
use crate::ports::preferences::RecipientRef;

#[derive(Default, Serialize, Deserialize)]
pub struct RecentAddresses {
    /// When each is forgotten, by its keyed hash.
    until: BTreeMap<String, UnixMs>,
}

impl Document for RecentAddresses {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.until.values().copied().max().unwrap_or(UnixMs(0)))
    }
}

impl RecentAddresses {
    #[must_use]
    pub fn key(secret: &Secret, recipient: &RecipientRef) -> Key {
        recipient.owner.document_key("recent addresses", &[&RetainedOptOuts::person_hash(secret, recipient)])
    }

    /// Returns the hashes, oldest first.
    #[must_use]
    pub fn hashes(&self, now: UnixMs) -> Vec<String> {
        let mut entries = Vec::from_iter(self.until.iter().filter(|(_, until)| **until > now));
        entries.sort_by_key(|(_, until)| **until);
        entries.into_iter().map(|(hash, _)| hash.clone()).collect()
    }

    /// The oldest addresses make room.
    pub fn add(&mut self, added: &[String], now: UnixMs) {
        let mut others = self.hashes(now);
        others.retain(|hash| !added.contains(hash));
        let kept = &others[(others.len() + added.len()).saturating_sub(MAX_HASHES).min(others.len())..];
        self.until.retain(|hash, _| kept.contains(hash));
        self.until.extend(added.iter().map(|hash| (hash.clone(), now.plus(RETENTION))));
    }

    /// Returns whether any are left.
    pub fn remove(&mut self, removed: &[String]) -> bool {
        self.until.retain(|hash, _| !removed.contains(hash));
        !self.until.is_empty()
    }
}
