//! Moves the items, and compares their numbers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::ensure;
use async_trait::async_trait;
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::history_usage::HistoryUsage;
use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::{Export, Import, Item, Section};
use belfry_core::ports::markers::Marker;
use belfry_domain::NotificationId;
use belfry_history::RecordHasher;
use belfry_store_postgres::PostgresRecords;
use belfry_store_redis::copy::RedisCopy;
use belfry_workflows::runs::trigger_counter_shares;
use parking_lot::Mutex;

use super::finished::FinishedRecords;
use super::memory::estimate_bytes;
use super::state::CopyState;
use super::{Counts, Event, Observer, Phase, Run};
use crate::app::components::open_vault;
use crate::app::history::record_hasher;

const ALL_SECTIONS: &[Section] = &[Section::Live, Section::Records, Section::Counters];
const RECORD_SECTIONS: &[Section] = &[Section::Records, Section::Counters];

/// Counts items and reports the progress.
struct Tally<'a> {
    observer: Observer<'a>,
    phase: Phase,
    total: Option<usize>,
    counts: Mutex<Counts>,
    redis_bytes: AtomicU64,
    moves_finished: bool,
    /// Also checks the items against the history database.
    verifier: Option<&'a FinishedRecords>,
}

pub(super) struct SourceSize {
    pub item_count: usize,
    /// An estimate of what goes to the target's live store.
    pub redis_bytes: u64,
}

impl<'a> Tally<'a> {
    fn new(run: &Run<'a>, phase: Phase, total: Option<usize>) -> Self {
        Self {
            observer: run.observer,
            phase,
            total,
            counts: Mutex::default(),
            redis_bytes: AtomicU64::new(0),
            moves_finished: run.moves_finished(),
            verifier: None,
        }
    }

    fn add(&self, items: &[Item]) -> Result<(), StoreError> {
        let bytes = items.iter().map(|item| estimate_bytes(item, self.moves_finished)).sum();
        self.redis_bytes.fetch_add(bytes, Ordering::Relaxed);
        let mut counts = self.counts.lock();
        items.iter().filter_map(Item::kind).for_each(|kind| *counts.entry(kind).or_default() += 1);
        (self.observer)(Event::Progress { phase: self.phase, done: counts.values().sum(), total: self.total })
    }

    async fn read(self, store: &dyn Export, sections: &[Section]) -> Result<Self, StoreError> {
        for (section, part) in parts(store, sections) {
            store.export(section, part, &self).await?;
        }
        Ok(self)
    }

    fn into_counts(self) -> Counts {
        self.counts.into_inner()
    }
}

#[async_trait]
impl Import for Tally<'_> {
    async fn import(&self, items: Vec<Item>) -> Result<(), StoreError> {
        if let Some(verifier) = self.verifier {
            verifier.verify(&items).await?;
        }
        self.add(&items)
    }

    fn needs_content(&self, _: NotificationId, _: AttachmentId) -> bool {
        false
    }
}

fn parts(store: &dyn Export, sections: &[Section]) -> Vec<(Section, usize)> {
    sections.iter().flat_map(|section| (0..store.part_count(*section)).map(|part| (*section, part))).collect()
}

impl Run<'_> {
    /// Returns the sections that the target's live store holds.
    const fn target_sections(&self) -> &'static [Section] {
        if self.to.history.records { &[Section::Live] } else { ALL_SECTIONS }
    }

    const fn source_sections(&self, moves_records: bool) -> &'static [Section] {
        match (self.is_in_place, moves_records) {
            (true, _) => RECORD_SECTIONS,
            (false, true) => ALL_SECTIONS,
            (false, false) => self.target_sections(),
        }
    }

    pub(super) async fn measure_source(&self, moves_records: bool) -> anyhow::Result<SourceSize> {
        let source = self.source.exporter(self.to).await?;
        let mut tally = Tally::new(self, Phase::Checking, None);
        let mut redis_bytes = 0;
        for section in self.source_sections(moves_records) {
            tally = tally.read(&*source, &[*section]).await?;
            let section_bytes = tally.redis_bytes.swap(0, Ordering::Relaxed);
            if self.target_sections().contains(section) {
                redis_bytes += section_bytes;
            }
        }
        Ok(SourceSize { item_count: tally.into_counts().values().sum(), redis_bytes })
    }

    pub(super) async fn count_records(&self, database: &PostgresRecords) -> Result<usize, StoreError> {
        Ok(Tally::new(self, Phase::Checking, None).read(database, RECORD_SECTIONS).await?.into_counts().values().sum())
    }
}

pub(super) struct Transfer<'a> {
    run: &'a Run<'a>,
    source: Arc<dyn Export>,
    sections: &'static [Section],
    redis: Option<RedisCopy>,
    /// Takes the record store, if it moves.
    database: Option<Arc<PostgresRecords>>,
    finished: Option<FinishedRecords>,
    vault: Arc<Vault>,
    hash_record: RecordHasher,
}

impl<'a> Transfer<'a> {
    pub async fn new(run: &'a Run<'a>, database: Option<Arc<PostgresRecords>>) -> anyhow::Result<Self> {
        Ok(Self {
            run,
            source: run.source.exporter(run.to).await?,
            sections: run.source_sections(database.is_some()),
            redis: match &run.target {
                Some(target) => Some(target.redis(&run.source.stores.owners(run.to).await?)?),
                None => None,
            },
            database,
            finished: run.moves_finished().then(|| FinishedRecords::new(run)).transpose()?,
            vault: open_vault(run.to, &run.source.stores).await?,
            hash_record: record_hasher(Secret::new(&run.source.secret().await?)),
        })
    }

    pub async fn copy_remaining_parts(&self, state: &mut CopyState, total: Option<usize>) -> anyhow::Result<()> {
        let tally = Tally::new(self.run, Phase::Copying, total);
        for (section, part) in parts(&*self.source, self.sections).into_iter().skip(state.parts_done) {
            self.source.export(section, part, &Writer { transfer: self, section, tally: &tally }).await?;
            state.parts_done += 1;
            self.run.save_state(self.run.destination(), Marker::CopyInProgress, state).await?;
        }
        if let Some(redis) = &self.redis {
            redis.finish_import().await?;
        }
        Ok(())
    }

    /// Returns what the target holds, if that is what the source holds. A target that `was_verified` may have gained
    /// the document that pairs it with its database.
    pub async fn verify(&self, was_verified: bool, total: Option<usize>) -> anyhow::Result<Counts> {
        let mut tally = Tally::new(self.run, Phase::Verifying, total);
        if let Some(redis) = &self.redis {
            tally = tally.read(redis, self.run.target_sections()).await?;
        }
        if let Some(database) = &self.database {
            tally = tally.read(&**database, RECORD_SECTIONS).await?;
        }
        let mut found = tally.into_counts();
        // The source is read last, so whatever has expired in the target has expired there too.
        let expected = Tally { verifier: self.finished.as_ref(), ..Tally::new(self.run, Phase::Checking, total) };
        let expected = expected.read(&*self.source, self.sections).await?.into_counts();
        if let Some(finished) = &self.finished {
            finished.correct(&mut found);
        }
        for kind in expected.keys().chain(found.keys()) {
            let in_source = expected.get(kind).unwrap_or(&0);
            let in_target = found.get(kind).unwrap_or(&0);
            ensure!(
                in_target == in_source || in_target > in_source && (kind.expires() || was_verified),
                "the source has {in_source} {}, but the target has {in_target}. Run the command again; if they still \
                 differ, start over with --abandon",
                serde_json::to_string(kind)?
            );
        }
        Ok(found)
    }

    /// Tells the target's nodes that notifications have moved. Call it after [`Self::verify`].
    pub async fn record_history_usage(&self) -> anyhow::Result<()> {
        if let Some(until) = self.finished.as_ref().and_then(FinishedRecords::last_expiry) {
            let vault = open_vault(self.run.to, &self.run.destination().stores).await?;
            HistoryUsage::extend(&vault, until).await?;
        }
        Ok(())
    }

    /// Adds what a store cannot export, because it takes the installation's keys.
    fn complete(&self, item: &mut Item) {
        match item {
            Item::Notification(copied) => {
                let hashes = (self.hash_record)(&copied.whole.record);
                copied.recipient_hash = hashes.recipient_hash;
                copied.collapse_groups = hashes.collapse_groups;
            }
            // A run's share of its trigger's counters moves to the run's new shard, because it will be subtracted
            // there. Without its shares, an unreadable record still counts in the totals.
            Item::Record { key, body, counters, .. } => {
                *counters = trigger_counter_shares(&self.vault.open_record(*key, body).unwrap_or_default());
            }
            _ => {}
        }
    }
}

struct Writer<'a> {
    transfer: &'a Transfer<'a>,
    section: Section,
    tally: &'a Tally<'a>,
}

#[async_trait]
impl Import for Writer<'_> {
    async fn import(&self, mut items: Vec<Item>) -> Result<(), StoreError> {
        let Transfer { run, redis, database, finished, .. } = self.transfer;
        if items.is_empty() {
            return Ok(());
        }
        self.tally.add(&items)?;
        run.destination().ensure_locked().await?;
        if let Some(database) = database.as_ref().filter(|_| self.section != Section::Live) {
            database.import(items).await?;
        } else if let Some(redis) = redis {
            if let Some(finished) = finished {
                finished.divert(&mut items).await?;
            }
            items.iter_mut().for_each(|item| self.transfer.complete(item));
            redis.import(items).await?;
        }
        Ok(())
    }

    fn needs_content(&self, notification: NotificationId, attachment: AttachmentId) -> bool {
        self.transfer.finished.is_some()
            || self.transfer.redis.as_ref().is_some_and(|redis| redis.needs_content(notification, attachment))
    }
}
