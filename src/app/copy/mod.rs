//! Copies a stopped installation to another store, or its records to the history database. The design is in
//! `docs/decisions/formats.md#a-store-is-copied-offline`.

mod abandon;
mod checks;
mod endpoint;
mod finished;
mod memory;
mod procedure;
mod state;
mod transfer;

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Rng as _;
use belfry_core::ports::copy::Kind;
use belfry_core::system::SystemRng;
use endpoint::{Endpoint, Opened};

use crate::config::{Config, StoreKind};

pub type Counts = BTreeMap<Kind, usize>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    CheckingKeys,
    Checking,
    Copying,
    Verifying,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// This run has read or written `done` items in this phase.
    Progress { phase: Phase, done: usize, total: Option<usize> },
    /// A marker is about to change.
    Checkpoint,
}

/// Follows a copy, and interrupts it by returning an error.
pub type Observer<'a> = &'a (dyn Fn(Event) -> Result<(), StoreError> + Sync);

#[derive(Debug, serde::Serialize)]
pub struct Report {
    /// Whether only the record store moved.
    pub in_place: bool,
    /// What was read back from the target. Empty if an earlier run did that.
    pub verified: Counts,
    /// The source's reports of lost writes, which are not copied.
    pub source_losses: Vec<String>,
}

#[derive(Debug)]
pub struct Abandoned {
    /// False if the source belongs to another copy.
    pub is_source_usable: bool,
    /// What the operator must still do.
    pub notes: Vec<String>,
}

/// A node or another copy is using a store.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InUseError(String);

/// One run of the command.
struct Run<'a> {
    to: &'a Config,
    /// Identifies this run's locks, and a copy that it begins.
    id: u64,
    observer: Observer<'a>,
    source: Endpoint,
    /// `None` for a move in place, and while the target is not initialized.
    target: Option<Endpoint>,
    is_in_place: bool,
}

/// Begins or resumes a copy.
///
/// # Errors
/// The copy was refused, or it was interrupted and can be resumed.
pub async fn copy(from: &Config, to: &Config, observer: Observer<'_>) -> anyhow::Result<Report> {
    let mut run = Run::open(from, to, observer).await?;
    let result = async {
        run.open_target(false).await?;
        let source_losses = run.source.losses().await?;
        let verified = if run.is_in_place { run.move_records().await? } else { run.copy_store().await? };
        Ok(Report { in_place: run.is_in_place, verified, source_losses })
    }
    .await;
    run.close().await;
    result
}

/// Makes the source usable again, and deletes an unfinished copy.
///
/// # Errors
/// The source is unavailable, or the copy has finished and `is_confirmed` is false.
pub async fn abandon(from: &Config, to: &Config, is_confirmed: bool) -> anyhow::Result<Abandoned> {
    let mut run = Run::open(from, to, &|_| Ok(())).await?;
    let result = run.abandon(is_confirmed).await;
    run.close().await;
    result
}

impl<'a> Run<'a> {
    async fn open(from: &Config, to: &'a Config, observer: Observer<'a>) -> anyhow::Result<Self> {
        let is_in_place = to.store.kind == StoreKind::Sqlite;
        let file = |config: &Config| config.store.sqlite.path.canonicalize().ok();
        ensure!(
            !is_in_place || from.store.kind == StoreKind::Sqlite && file(from) == file(to),
            "--to: a copy to SQLite is not supported; set store.kind = \"redis\". To move a SQLite store, move its file"
        );
        let id = SystemRng.next_u64();
        let Opened::Locked(source) = Endpoint::open(from, id, false).await.context("--from")? else {
            anyhow::bail!("--from: there is no store at {}", endpoint::location(from));
        };
        if let Err(error) = source.stores.refuse_older_format().await {
            source.close().await;
            return Err(error.context("--from"));
        }
        Ok(Self { to, id, observer, source: *source, target: None, is_in_place })
    }

    async fn open_target(&mut self, initialize: bool) -> anyhow::Result<()> {
        if !self.is_in_place && self.target.is_none() {
            match Endpoint::open(self.to, self.id, initialize).await.context("--to")? {
                Opened::Locked(target) => self.target = Some(*target),
                Opened::AlreadyOpen => self.is_in_place = true,
                Opened::Missing => {}
            }
        }
        Ok(())
    }

    /// Returns the store that `to` names.
    fn destination(&self) -> &Endpoint {
        self.target.as_ref().unwrap_or(&self.source)
    }

    /// Whether finished notifications go to the history database.
    fn moves_finished(&self) -> bool {
        !self.is_in_place && self.to.history.move_records && self.to.history.postgres_options().is_some()
    }

    async fn close(self) {
        for endpoint in self.target.into_iter().chain([self.source]) {
            endpoint.close().await;
        }
    }
}
