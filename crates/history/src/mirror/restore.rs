//! Brings an old or empty Redis up to date from the mirror.

use std::sync::atomic::{AtomicUsize, Ordering};

use belfry_core::observe::HistoryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::history::HistoryStore;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::mirror::{MirrorBatch, MirrorHeader, MirrorState};
use belfry_core::store_format::{StoreFormat, UNFINISHED};
use futures::{TryStreamExt as _, stream};

use super::Mirror;
use super::sync::HEADER_INTERVAL;
use crate::{MirroredPeriod, Result};

/// The value of [`Marker::Outdated`] while an empty store is being restored.
pub const WAS_EMPTY: &str = "empty";
const CONCURRENT_PARTITIONS: usize = 4;

/// Keeps a mistyped Redis URL from making a second installation out of one that is running.
pub async fn ensure_unused(database: &dyn HistoryStore) -> Result<()> {
    if database.mirror_header().await?.age < HEADER_INTERVAL * 2 {
        let reason =
            "a node has just used the history database with another Redis; stop every node, or correct [store]";
        return Err(StoreError::Unavailable(reason.into()));
    }
    Ok(())
}

impl Mirror {
    /// Restores a Redis that no node uses, and counts the entries. Returns the changes that need no replay.
    pub async fn restore(&self, was_empty: bool, count: &AtomicUsize) -> Result<MirroredPeriod> {
        self.history.probe_history().await?;
        let header = self.header().await?;
        let batches = self.read_states().await?;
        if !self.is_own(&header, &batches) && !self.is_older_than(&header, &batches).await? {
            self.history.report(HistoryEvent::MirrorMissing);
            return Ok(MirroredPeriod::default());
        }
        self.installation
            .set_marker(Marker::Outdated, Some(if was_empty { WAS_EMPTY } else { "backup" }.into()))
            .await?;
        self.restore_entries(header, &batches, was_empty, count).await
    }

    /// Gives a Redis that has gone back the entries that it lacks, while nodes use it. Returns the changes that need no
    /// replay.
    pub(crate) async fn catch_up(&self) -> Result<MirroredPeriod> {
        let header = self.header().await?;
        let batches = self.read_states().await?;
        if !self.is_own(&header, &batches) {
            return Ok(MirroredPeriod::default());
        }
        self.restore_entries(header, &batches, false, &AtomicUsize::new(0)).await
    }

    async fn restore_entries(
        &self,
        header: MirrorHeader,
        batches: &[MirrorBatch],
        was_empty: bool,
        count: &AtomicUsize,
    ) -> Result<MirroredPeriod> {
        // The entries may need a format that was raised in the lost period.
        let stored_markers = self.installation.get_markers().await?;
        for (name, value) in header.markers.iter().filter_map(|marker| marker.split_once('=')) {
            let marker = Marker::from_name(name)?;
            if !stored_markers.contains_key(&marker) && (was_empty || marker != Marker::RecordsInHistory) {
                // The shards of an older backup have yet to go through the raise.
                let value = if marker == StoreFormat::MARKER && !was_empty { UNFINISHED } else { value };
                self.installation.set_marker(marker, Some(value.into())).await?;
            }
        }
        let complete_at = header.complete_at();
        self.join(&header, batches, !was_empty || complete_at.is_none()).await?;
        let restores: Vec<_> = (0..)
            .zip(&header.versions)
            .map(|(number, last)| Ok(self.restore_partition(number, *last, count)))
            .collect();
        stream::iter(restores).try_buffer_unordered(CONCURRENT_PARTITIONS).try_collect::<()>().await?;
        self.history.report(HistoryEvent::MirrorRestored { count: count.load(Ordering::Relaxed), complete_at });
        // A backup may have what was deleted before the mirror began, of which only the change log knows.
        Ok(MirroredPeriod { after: if was_empty { 0 } else { header.generation }, until: header.complete_until })
    }

    /// Whether Redis is empty, or a backup from before the mirror began.
    async fn is_older_than(&self, header: &MirrorHeader, batches: &[MirrorBatch]) -> Result<bool> {
        let is_older =
            |batch: &MirrorBatch| (MirrorState::NEVER_JOINED..=header.generation).contains(&batch.state.generation);
        let last_write = header.versions.iter().copied().max().unwrap_or(0);
        for partition in 0..self.history.live.change_partition_count() {
            if self.history.live.change_log_head(partition).await?.version > last_write {
                return Ok(false);
            }
        }
        Ok(self.fits(header) && header.has_entries() && batches.iter().all(is_older))
    }

    async fn restore_partition(&self, number: u16, last_version: i64, count: &AtomicUsize) -> Result<()> {
        loop {
            let state = self.read_state(number).await?.state;
            if state.generation == MirrorState::NEVER_JOINED {
                return Err(StoreError::Unavailable("Redis lost its data during the restore".into()));
            }
            if state.version >= last_version {
                return Ok(());
            }
            count.fetch_add(self.restore_page(number, state, last_version).await?.unwrap_or(0), Ordering::Relaxed);
        }
    }
}
