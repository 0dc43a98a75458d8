//! Finds the entries that the live store has lost.
//!
//! Those are the entries after a partition's head, and those that a later entry skips with its `previous_version`. An
//! entry skips others if the store was written between the loss and the replay.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use belfry_core::ports::changes::{Change, ChangeEntry, ChangePosition, CompletedErasure};
use belfry_core::stored;
use belfry_domain::UnixMs;

use super::ChangeLog;
use super::conflicts::Conflicts;
use crate::Result;

/// A range of lost versions.
struct Gap {
    after: i64,
    last: i64,
}

#[derive(Default)]
struct Partition {
    last_version: i64,
    gaps: Vec<Gap>,
}

impl Partition {
    /// Records that the live store continued from `version`, and so lacked all later entries that were read so far.
    fn continue_from(&mut self, version: i64) {
        if version < self.last_version {
            self.gaps.push(Gap { after: version, last: self.last_version });
        }
    }
}

/// The changes whose effect on permanent data has been restored from the mirror. The default is none.
#[derive(Clone, Default)]
pub struct MirroredPeriod {
    pub after: i64,
    /// The last version, by partition.
    pub until: Vec<i64>,
}

impl MirroredPeriod {
    fn contains(&self, ChangePosition { version, partition }: ChangePosition, change: &Change) -> bool {
        let until = match change {
            // These write to several partitions.
            Change::Erased(_) | Change::RecipientRemoved { .. } | Change::DeviceRemoved { .. } => {
                self.until.iter().min()
            }
            _ => self.until.get(usize::from(partition)),
        };
        self.after < version && Some(&version) <= until
    }
}

pub struct LostChange {
    pub change: Change,
    /// Whether permanent data already has this change and later ones. Only set for erasures and documents.
    pub is_mirrored: bool,
}

/// The changes to apply after a restore. They must not be logged again. An interrupted replay starts over.
pub struct Replay<'a> {
    log: &'a ChangeLog,
    partitions: BTreeMap<u16, Partition>,
    mirrored: MirroredPeriod,
    conflicts: Conflicts,
    cursor: ChangePosition,
}

fn decode(entry: &ChangeEntry) -> Result<Change> {
    stored::decode("a change", &entry.body)
}

impl ChangeLog {
    /// Compares the live store with the log.
    pub async fn begin_replay(&self, mirrored: MirroredPeriod) -> Result<Replay<'_>> {
        self.flush().await?;
        let partitions = self.find_gaps().await?;
        let start = partitions.values().flat_map(|partition| &partition.gaps).map(|gap| gap.after).min();
        let mut cursor = ChangePosition { version: start.unwrap_or(i64::MAX), partition: 0 };
        let mut replay = Replay { log: self, partitions, mirrored, conflicts: Conflicts::default(), cursor };
        let mut follows_a_loss = false;
        let mut follows_an_unmirrored_loss = false;
        while let Some(entries) = self.read_page(&mut cursor).await? {
            for entry in entries {
                let change = decode(&entry)?;
                let is_lost = replay.is_lost(entry.position);
                follows_a_loss |= is_lost;
                if is_lost && !replay.mirrored.contains(entry.position, &change) {
                    follows_an_unmirrored_loss = true;
                } else if follows_an_unmirrored_loss || follows_a_loss && !is_lost {
                    replay.conflicts.note_kept(&change, entry.position.version);
                }
            }
        }
        Ok(replay)
    }

    /// Whether a replay has anything to apply. Reads the whole log.
    pub async fn has_lost_changes(&self) -> Result<bool> {
        Ok(self.find_gaps().await?.values().any(|partition| !partition.gaps.is_empty()))
    }

    /// Returns the erasures that were logged in the period.
    pub async fn erasures_in(&self, period: RangeInclusive<UnixMs>) -> Result<Vec<CompletedErasure>> {
        let mut cursor = ChangePosition { version: period.start().0 * 1_000, partition: 0 };
        let is_in_period = |position: ChangePosition| position.version / 1_000 <= period.end().0;
        let mut erasures = Vec::new();
        while is_in_period(cursor)
            && let Some(entries) = self.read_page(&mut cursor).await?
        {
            for entry in entries.iter().filter(|entry| is_in_period(entry.position)) {
                if let Change::Erased(erasure) = decode(entry)? {
                    erasures.push(erasure);
                }
            }
        }
        Ok(erasures)
    }

    async fn find_gaps(&self) -> Result<BTreeMap<u16, Partition>> {
        let mut partitions = BTreeMap::<u16, Partition>::new();
        let mut cursor = ChangePosition::default();
        while let Some(entries) = self.read_page(&mut cursor).await? {
            for entry in entries {
                let partition = partitions.entry(entry.position.partition).or_default();
                partition.continue_from(entry.previous_version);
                partition.last_version = entry.position.version;
            }
        }
        // The heads are read last, so that a running node's new entries are not taken for lost ones.
        for (number, partition) in &mut partitions {
            let head = self.store.live.change_log_head(*number).await?;
            partition.continue_from(head.version);
            partition.gaps.retain(|gap| gap.last > head.replayed_version);
        }
        Ok(partitions)
    }
}

impl Replay<'_> {
    fn is_lost(&self, ChangePosition { version, partition }: ChangePosition) -> bool {
        let mut gaps = self.partitions.get(&partition).into_iter().flat_map(|partition| &partition.gaps);
        gaps.any(|gap| gap.after < version && version <= gap.last)
    }

    /// Returns the next changes in their original order, or `None` at the end.
    pub async fn next_page(&mut self) -> Result<Option<Vec<LostChange>>> {
        let Some(entries) = self.log.read_page(&mut self.cursor).await? else { return Ok(None) };
        let mut changes = Vec::new();
        for entry in entries {
            let is_lost = self.is_lost(entry.position);
            let change = decode(&entry)?;
            let is_mirrored = self.mirrored.contains(entry.position, &change);
            if is_lost && is_mirrored && matches!(change, Change::Erased(_)) {
                changes.push(LostChange { change, is_mirrored });
                continue;
            }
            // The mirror lacks the documents that expire.
            let is_document = matches!(change, Change::Document(_));
            let resolved =
                self.conflicts.resolve(change, entry.position.version, is_lost && (!is_mirrored || is_document));
            changes.extend(resolved.map(|change| LostChange { change, is_mirrored: is_mirrored && is_document }));
        }
        Ok(Some(changes))
    }

    /// Records that every change has been applied.
    pub async fn finish(self) -> Result<()> {
        for (partition, Partition { last_version: version, .. }) in self.partitions {
            self.log.store.live.mark_replayed(ChangePosition { version, partition }).await?;
        }
        Ok(())
    }
}
