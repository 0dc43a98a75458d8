//! Notices when the history database has lost writes, and applies the live store's facts to it again.
//!
//! Nodes advance a mark in the database, and then its copy in the live store. The mark names the server that wrote it,
//! and only the end of a replay writes it on another, so new writes cannot hide a loss. Any number of nodes may replay.

mod gate;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::facts::{Fact, FactList, FactLog};
use belfry_core::history_mark::{DatabaseMark, HistoryLoss, HistoryMark};
use belfry_core::observe::{HistoryEvent, MaintenanceEvent, TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::due::Work;
use belfry_core::ports::holds::HoldStore;
use belfry_core::worker::WorkerContext;
use belfry_domain::{Key, UnixMs};
use futures::future::join_all;

pub use self::gate::GatedRecords;
use crate::Result;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Without writes, the mark advances after this many checks. It then only says until when the nodes ran.
const IDLE_CHECKS_PER_ADVANCE: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(200);
const TRIM_INTERVAL: Duration = Duration::from_secs(10);
/// How long before its write a fact may have been stored.
const REPLAY_MARGIN: Duration = Duration::from_secs(60);
const CONCURRENT_FACTS: usize = 16;
const MAX_ATTEMPTS_PER_FACT: usize = 3;

/// The history database, and the features that keep their data in it.
#[async_trait]
pub trait ReplayTarget: Send + Sync + 'static {
    async fn read_mark(&self) -> Result<DatabaseMark>;

    /// Returns `false` if the mark or the server has changed since `previous` was read.
    async fn write_mark(&self, previous: &DatabaseMark, at: UnixMs) -> Result<bool>;

    /// Makes this node's calls to the record store fail on any other server.
    fn bind_server(&self, server: &str);

    async fn apply(&self, fact: &Fact) -> Result<()>;
}

pub struct LossWatch {
    pub target: Arc<dyn ReplayTarget>,
    pub facts: Arc<FactLog>,
    /// Set if runs and inboxes are in the history database.
    pub records: Option<Arc<GatedRecords>>,
    pub holds: Arc<dyn HoldStore>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

/// What a node keeps between its checks.
#[derive(Default)]
struct Progress {
    /// The last mark that this node found intact or wrote.
    intact: Option<DatabaseMark>,
    replay: Option<Replay>,
    /// The number of checks since the mark last advanced.
    unchanged_checks: u32,
    /// Whether the database may have been written to since this node last advanced the mark.
    has_writes: bool,
}

/// An unfinished replay, which continues after an outage.
struct Replay {
    from: DatabaseMark,
    cursors: [Key; FactList::ALL.len()],
    count: usize,
}

impl LossWatch {
    /// Checks and advances the mark. Every node must run this. Never returns.
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let mut progress = Progress::default();
        let mut writes = context.wake_on(Work::Writes);
        loop {
            progress.has_writes |= writes.should_poll();
            progress.has_writes |= self.records.as_ref().is_some_and(|records| records.take_has_committed());
            // The monitors of both stores report their outages.
            let result = self.check(&mut progress, &context).await;
            let delay = if result.is_ok() { CHECK_INTERVAL } else { RETRY_DELAY };
            if let (Err(error), Some(records)) = (result, &self.records) {
                records.explain(error);
            }
            context.sleep(delay).await;
        }
    }

    /// Deletes old facts. Never returns.
    pub async fn run_expiry(self: Arc<Self>, context: WorkerContext) {
        loop {
            context.sleep(TRIM_INTERVAL).await;
            for list in FactList::ALL {
                while self.facts.trim(list).await == Ok(true) {
                    context.report_progress();
                }
            }
        }
    }

    fn report(&self, event: HistoryEvent) {
        self.telemetry.record(&TelemetryEvent::Maintenance(MaintenanceEvent::History(event)));
    }

    async fn check(&self, progress: &mut Progress, context: &WorkerContext) -> Result<()> {
        // The copy is read first, so that it is never ahead of an intact database.
        let copy = self.facts.refresh_mark().await?;
        let mut mark = self.target.read_mark().await?;
        let expected_at = copy.filter(|copy| copy.database == mark.database).map_or(UnixMs(0), |copy| copy.at);
        let is_behind = mark.at < expected_at;
        let needs_replay = is_behind || mark.written_by.as_ref().is_some_and(|server| *server != mark.server);
        if needs_replay || progress.intact.as_ref().is_none_or(|intact| intact.server != mark.server) {
            progress.intact = None;
            if let Some(records) = &self.records {
                records.close().await;
            }
            self.target.bind_server(&mark.server);
            if needs_replay {
                let replay = match progress.replay.take().filter(|replay| replay.from == mark) {
                    Some(replay) => replay,
                    None => self.begin_replay(&mark, is_behind).await?,
                };
                let replay = progress.replay.insert(replay);
                gate::REPLAY.scope((), self.replay(replay, is_behind, context)).await?;
                if !self.advance(&mut mark, expected_at).await? {
                    return Ok(());
                }
                self.report(HistoryEvent::FactsReplayed { count: replay.count });
            }
            progress.replay = None;
            // Runs must know of the loss, whichever node recorded it.
            self.facts.refresh_mark().await?;
            self.records.iter().for_each(|records| records.open());
        }
        // One node advances the mark, and another takes over when it stands still.
        let previous = progress.intact.replace(mark.clone());
        let stands_still = previous.as_ref().is_none_or(|previous| previous.at == mark.at);
        progress.unchanged_checks = if stands_still { progress.unchanged_checks.saturating_add(1) } else { 0 };
        let is_due = previous.is_none() || progress.has_writes || progress.unchanged_checks >= IDLE_CHECKS_PER_ADVANCE;
        if stands_still && is_due && self.advance(&mut mark, expected_at).await? {
            *progress = Progress { intact: Some(mark), ..Progress::default() };
        }
        Ok(())
    }

    async fn advance(&self, mark: &mut DatabaseMark, expected_at: UnixMs) -> Result<bool> {
        let at = self.facts.vault.clock.now().max(mark.at.max(expected_at).plus(Duration::from_millis(1)));
        if !self.target.write_mark(mark, at).await? {
            return Ok(false);
        }
        mark.at = at;
        self.update_copy(mark, |copy| copy.at = copy.at.max(at)).await?;
        Ok(true)
    }

    async fn update_copy<T: Send>(
        &self,
        mark: &DatabaseMark,
        modify: impl Fn(&mut HistoryMark) -> T + Send + Sync,
    ) -> Result<T> {
        let update = |copy: &mut Option<HistoryMark>| {
            copy.take_if(|copy| copy.database != mark.database);
            modify(copy.get_or_insert_with(|| HistoryMark { database: mark.database.clone(), at: mark.at, loss: None }))
        };
        self.facts.vault.replace(HistoryMark::key().into(), update).await
    }

    async fn begin_replay(&self, mark: &DatabaseMark, is_behind: bool) -> Result<Replay> {
        let start = mark.at.minus(REPLAY_MARGIN);
        if is_behind || mark.is_promoted_standby {
            let lacks_facts = is_behind && start < self.facts.complete_since(FactList::Steering);
            self.record_loss(mark, is_behind, lacks_facts).await?;
        }
        Ok(Replay { from: mark.clone(), cursors: FactList::ALL.map(|list| list.cursor_at(start)), count: 0 })
    }

    /// Stores and reports a loss. It extends an earlier one that the operator may not have dealt with yet.
    async fn record_loss(&self, mark: &DatabaseMark, is_certain: bool, lacks_facts: bool) -> Result<()> {
        let now = self.facts.vault.clock.now();
        let needs_hold = lacks_facts && self.records.is_some();
        let hold = if needs_hold { Some(self.holds.place_hold(now).await?) } else { self.holds.active_hold().await? };
        let record = |copy: &mut HistoryMark| {
            let reported = copy.loss.filter(|earlier| earlier.is_reported_at(now));
            let loss = HistoryLoss {
                since: reported.map_or(mark.at, |earlier| earlier.since.min(mark.at)),
                until: now,
                is_certain: is_certain || reported.is_some(),
                hold: hold.filter(|_| needs_hold || copy.loss.is_some_and(|earlier| earlier.hold == hold)),
            };
            *copy.loss.insert(loss)
        };
        let loss = self.update_copy(mark, record).await?;
        self.report(HistoryEvent::WentBack(loss));
        Ok(())
    }

    async fn replay(&self, replay: &mut Replay, is_behind: bool, context: &WorkerContext) -> Result<()> {
        for (list, finished) in FactList::ALL.into_iter().zip(&mut replay.cursors) {
            let mut cursor = *finished;
            while let Some(facts) = self.facts.next_page(list, &mut cursor).await? {
                if !self.apply_all(&facts).await? && is_behind && list == FactList::Steering {
                    self.record_loss(&replay.from, true, true).await?;
                }
                *finished = cursor;
                replay.count += facts.len();
                context.report_progress();
            }
        }
        Ok(())
    }

    /// Returns `false` if a fact or its record is unreadable, which must not keep the gate closed for good.
    async fn apply_all(&self, facts: &[Result<Fact>]) -> Result<bool> {
        let mut is_complete = true;
        for facts in facts.chunks(CONCURRENT_FACTS) {
            let applications = Vec::from_iter(facts.iter().map(|fact| self.apply(fact)));
            for error in join_all(applications).await.into_iter().filter_map(Result::err) {
                self.report(HistoryEvent::Failed { operation: "replay", error: error.to_string() });
                if let StoreError::Unavailable(_) = error {
                    return Err(error);
                }
                is_complete = false;
            }
        }
        Ok(is_complete)
    }

    async fn apply(&self, fact: &Result<Fact>) -> Result<()> {
        let fact = fact.as_ref().map_err(StoreError::clone)?;
        for _ in 1..MAX_ATTEMPTS_PER_FACT {
            if self.target.apply(fact).await.is_ok() {
                return Ok(());
            }
        }
        self.target.apply(fact).await
    }
}
