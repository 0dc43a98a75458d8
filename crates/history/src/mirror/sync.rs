//! Copies pending entries, and repairs whichever store has gone back. Any number of nodes may do so at once.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::loss_gate::Sending;
use belfry_core::observe::HistoryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::BATCH_ITEMS;
use belfry_core::ports::due::Work;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::mirror::{MirrorBatch, MirrorHeader, MirrorRead, MirrorRow, MirrorState};
use belfry_core::worker::WorkerContext;
use futures::future::{join_all, try_join_all};

use super::Mirror;
use crate::Result;

/// The minimum time between rounds, unless there is a backlog.
pub(super) const COPY_INTERVAL: Duration = Duration::from_millis(500);
/// The header is written about this often, which shows that a node is using the mirror.
pub(super) const HEADER_INTERVAL: Duration = Duration::from_secs(2);
/// Bounds one transaction, whatever the number of shards.
const MAX_ROUND_ENTRIES: usize = 8_192;
/// A partition's version advances at least this often, so that the loss of other writes than the mirror's shows too.
const MAX_VERSION_AGE: Duration = Duration::from_secs(15);
/// Records move to Postgres only while every version there is younger than this.
pub(super) const MAX_VERSION_AGE_FOR_MOVES: Duration = Duration::from_secs(30);
const MAX_CONFIRM_ATTEMPTS: usize = 200;
const CONFIRM_RETRY_DELAY: Duration = Duration::from_millis(50);

#[derive(Default)]
struct Round {
    /// Whether another round should follow at once.
    has_more: bool,
    /// Whether Postgres has the version that was read from every available partition.
    is_confirmed: bool,
    /// Why a partition was left out.
    failure: Option<StoreError>,
}

impl Round {
    fn into_has_more(self) -> Result<bool> {
        self.failure.filter(|_| !self.has_more).map_or(Ok(self.has_more), Err)
    }
}

impl Mirror {
    /// Copies new entries within about a second. Never returns.
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let mut wake = context.wake_on(Work::Mirror);
        let mut renew_at = self.clock.monotonic() + MAX_VERSION_AGE;
        loop {
            // All versions are renewed together, so that an idle node needs only one round for them.
            let mut max_version_age = MAX_VERSION_AGE;
            if self.clock.monotonic() >= renew_at {
                max_version_age = Duration::ZERO;
                renew_at = self.clock.monotonic() + MAX_VERSION_AGE;
            }
            let round = self.sync(true, max_version_age).await;
            let is_confirmed = round.as_ref().is_ok_and(|round| round.is_confirmed);
            match round.and_then(Round::into_has_more).inspect_err(|error| self.report_failure(error)) {
                Ok(true) => context.sleep(Duration::ZERO).await,
                Ok(false) if is_confirmed => self.wait_while_idle(&mut wake, renew_at, &context).await,
                _ => context.sleep(COPY_INTERVAL).await,
            }
        }
    }

    /// Copies all pending entries, if the mirror has been started.
    ///
    /// # Errors
    /// A store is unavailable.
    pub async fn flush(&self) -> Result<()> {
        let header = self.header().await?;
        if self.is_own(&header, &self.read_states().await?) {
            *self.confirmed_versions() = header.versions;
            while self.sync(false, MAX_VERSION_AGE).await?.into_has_more()? {}
        }
        Ok(())
    }

    /// Makes sure that Postgres has versions from after the last change of records that have been unchanged for
    /// `move_after`. Once they have moved, a Redis that lacks their outcomes is then always found to be behind.
    pub(crate) async fn confirm_progress(&self, move_after: Duration) -> Result<()> {
        let renewed_at = *self.renewed_at.lock();
        let max_age = move_after.min(MAX_VERSION_AGE_FOR_MOVES);
        if renewed_at.is_some_and(|at| self.clock.monotonic() < at + max_age) || !self.has_format().await? {
            return Ok(());
        }
        for _ in 0..MAX_CONFIRM_ATTEMPTS {
            if self.sync(true, Duration::ZERO).await?.is_confirmed {
                return Ok(());
            }
            self.clock.sleep_until(self.clock.monotonic() + CONFIRM_RETRY_DELAY).await;
        }
        Err(StoreError::Unavailable("Postgres has not confirmed the progress of Redis".into()))
    }

    /// Does one round with the partitions that are available.
    async fn sync(&self, may_start: bool, max_version_age: Duration) -> Result<Round> {
        let started_at = self.clock.monotonic();
        let count = self.redis.partition_count();
        // Copying before the stores have been compared would hide a loss.
        let may_copy = self.gate.sending() == Sending::Confirmed;
        let round_limit = BATCH_ITEMS.min(MAX_ROUND_ENTRIES / usize::from(count));
        let limit = if may_copy && !self.history.is_down() { round_limit } else { 0 };
        let confirmed_versions = self.confirmed_versions().clone();
        let reads = (0..count).map(|number| {
            let confirmed_version = confirmed_versions.get(usize::from(number)).copied().unwrap_or(0);
            let request = MirrorRead { limit, confirmed_version, max_version_age };
            async move { self.redis.read(number, request).await }
        });
        let results = join_all(reads).await;
        let failure = results.iter().find_map(|result| result.as_ref().err()).cloned();
        let (numbers, batches): (Vec<u16>, Vec<_>) =
            (0..).zip(results).filter_map(|(number, result)| Some((number, result.ok()?))).unzip();
        let pending = |batch: &MirrorBatch| batch.pending_count + usize::from(batch.state.fill_version != 0);
        self.history.report(HistoryEvent::MirrorMeasured { pending_count: batches.iter().map(pending).sum() });
        if !may_copy {
            return Ok(Round::default());
        }
        if batches.iter().any(|batch| batch.is_behind) {
            self.gate.suspect_loss();
            return Ok(Round::default());
        }
        // Read second, so that another node's round never makes Postgres seem behind.
        let header = self.header().await?;
        if !self.fits(&header) || batches.iter().any(|batch| batch.state.generation != header.generation) {
            return Ok(Round { has_more: may_start && self.start(&header).await?, ..Round::default() });
        }
        self.confirmed_versions().clone_from(&header.versions);
        let round = self.sync_batches(header, numbers.into_iter().zip(batches).collect()).await?;
        let is_confirmed = round.is_confirmed && limit > 0;
        if is_confirmed && failure.is_none() && max_version_age.is_zero() {
            *self.renewed_at.lock() = Some(started_at);
        }
        Ok(Round { is_confirmed, failure, ..round })
    }

    /// Joins the mirror, or first empties it if it is another store's. Returns whether it did either.
    async fn start(&self, header: &MirrorHeader) -> Result<bool> {
        if !self.has_format().await? {
            return Ok(false);
        }
        // Another node may have joined since they were read.
        let batches = self.read_states().await?;
        if self.is_own(header, &batches) {
            self.join(header, &batches, true).await?;
        } else {
            // Even an empty mirror starts anew, because a replay skips the changes since its start, which this Redis
            // may lack.
            self.confirmed_versions().clear();
            let key_id = self.codec.key_id();
            let reset =
                self.database.reset_mirror(header.generation, self.redis.partition_count(), &key_id, self.clock.now());
            self.history.guard_background(reset).await?;
            let header = self.header().await?;
            if self.fits(&header) && !header.has_entries() {
                self.join(&header, &batches, true).await?;
            }
        }
        Ok(true)
    }

    async fn sync_batches(&self, stored: MirrorHeader, batches: Vec<(u16, MirrorBatch)>) -> Result<Round> {
        let mut header = stored.clone();
        let mut rows = Vec::new();
        let mut confirmations = Vec::new();
        let mut has_more = false;
        let mut is_confirmed = true;
        let mut is_renewing = false;
        for (number, batch) in batches {
            let index = usize::from(number);
            if batch.state.version < stored.versions[index] {
                // Either a confirmation is missing, or Redis has lost writes since this node's last round.
                if self.redis.progress(number).await?.clock < stored.versions[index] {
                    self.gate.suspect_loss();
                    return Ok(Round::default());
                }
                has_more |= self.restore_page(number, batch.state, stored.versions[index]).await?.is_some();
                is_confirmed = false;
                continue;
            }
            if batch.state.version > stored.versions[index] {
                self.redis.request_fill(number).await?;
                is_renewing = true;
            } else {
                header.complete_until[index] = stored.complete_until[index].max(batch.complete_until);
            }
            if batch.state.fill_version != 0 {
                self.fill_needed.notify_one();
            }
            header.versions[index] = batch.version;
            has_more |= batch.pending_count > batch.entries.len();
            rows.extend(batch.entries.iter().map(|entry| self.codec.encode(number, entry, self.clock.now())));
            confirmations.push(async move { self.redis.confirm(number, batch).await });
        }
        let versions = header.versions.clone();
        if !self.write(&stored, header, &rows).await? {
            return Ok(Round::default());
        }
        *self.confirmed_versions() = versions;
        if is_renewing {
            self.history.report(HistoryEvent::MirrorRenewing);
        }
        try_join_all(confirmations).await?;
        Ok(Round { has_more, is_confirmed, failure: None })
    }

    /// Returns `false` if another node has written first.
    async fn write(&self, stored: &MirrorHeader, mut header: MirrorHeader, rows: &[MirrorRow]) -> Result<bool> {
        self.sealed_secret.update(&mut header.sealed_secrets);
        let is_unchanged = header.versions == stored.versions && header.sealed_secrets == stored.sealed_secrets;
        if is_unchanged && stored.age < HEADER_INTERVAL / 2 && stored.complete_at().is_some() {
            return Ok(true);
        }
        header.markers = self.mirrored_markers().await?;
        self.history.guard_background(self.database.write_mirror(&stored.versions, &header, rows)).await
    }

    /// Returns the markers as the header stores them.
    pub(super) async fn mirrored_markers(&self) -> Result<Vec<String>> {
        let is_of_one_store = |marker: &Marker| {
            matches!(
                marker,
                Marker::CopyInProgress | Marker::Retired | Marker::Copied | Marker::Outdated | Marker::Migrated(_)
            )
        };
        let markers = self.installation.get_markers().await?.into_iter().filter(|(marker, _)| !is_of_one_store(marker));
        Ok(markers.map(|(marker, value)| format!("{}={value}", marker.name())).collect())
    }

    /// Gives a partition the next entries that it lacks. Returns their number, or `None` if its state has changed.
    pub(super) async fn restore_page(
        &self,
        number: u16,
        state: MirrorState,
        last_version: i64,
    ) -> Result<Option<usize>> {
        let entries = self.page(number, state.version + 1..=last_version).await?;
        let count = entries.len();
        let version = entries.last().map_or(last_version, |last| last.version);
        Ok(self.redis.restore(number, state, entries, version).await?.then_some(count))
    }
}
