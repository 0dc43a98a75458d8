//! Connects the watch for lost Postgres writes to the stores and features that it repairs.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::facts::{Fact, FactLog};
use belfry_core::history_mark::DatabaseMark;
use belfry_core::history_status::HistoryFault;
use belfry_core::records::Result;
use belfry_core::system::SystemRng;
use belfry_domain::UnixMs;
use belfry_history::CombinedStore;
use belfry_history::went_back::{GatedRecords, LossWatch, ReplayTarget};
use belfry_inbox::Inboxes;
use belfry_store_postgres::PostgresHistory;
use belfry_workflows::WorkflowService;
use belfry_workflows::recovery::outage::record_outage;

use super::components::AppComponents;
use super::{Role, Stores};
use crate::config::Config;

/// How long a node may have run after the last mark.
pub(super) const MAX_MARK_AGE: Duration = Duration::from_secs(5);

/// The parts of the watch that the features are built on.
pub(super) struct WatchedStores {
    database: Arc<PostgresHistory>,
    history: Arc<CombinedStore>,
    facts: Arc<FactLog>,
    records: Option<Arc<GatedRecords>>,
}

impl Stores {
    /// With history, starts to keep facts. Records in Postgres then wait for [`WatchedStores::start`].
    pub(super) fn keep_facts(&mut self, config: &Config, vault: Arc<Vault>) -> Option<WatchedStores> {
        let history = self.history.clone()?;
        let database = self.postgres_history.clone()?;
        let facts = FactLog::new(vault, Arc::new(SystemRng), config.history.change_retention.0);
        history.remember_erasures_in(facts.clone());
        let records = self.postgres_records.is_some().then(|| GatedRecords::new(self.records.clone(), facts.clone()));
        if let Some(records) = &records {
            self.records = records.clone();
        }
        Some(WatchedStores { database, history, facts, records })
    }
}

impl WatchedStores {
    /// After a restore of the live store, records when the last node stopped. Must run before the mark advances again.
    pub(super) async fn record_outage(&self, components: &AppComponents) -> Result<()> {
        let mark = self.history.guard(self.database.read_mark()).await?;
        // On another server, Postgres may have lost some marks.
        if self.records.is_some()
            && mark.written_by.as_ref() == Some(&mark.server)
            && let Some(hold) = components.stores.holds.active_hold().await?
        {
            record_outage(&components.vault, hold, mark.at.plus(MAX_MARK_AGE)).await?;
        }
        Ok(())
    }

    pub(super) fn start(self, components: &AppComponents, workflows: Arc<WorkflowService>) {
        let Self { database, history, facts, records } = self;
        let watch = Arc::new(LossWatch {
            target: Arc::new(Postgres { database, history, workflows, inboxes: components.inboxes.clone() }),
            facts,
            records,
            holds: components.stores.holds.clone(),
            telemetry: components.recorder.clone(),
        });
        if components.roles.has(Role::Scheduler) {
            components.supervisor.spawn("history facts", watch.clone(), LossWatch::run_expiry);
        }
        components.supervisor.spawn("history mark", watch, LossWatch::run);
    }
}

struct Postgres {
    database: Arc<PostgresHistory>,
    history: Arc<CombinedStore>,
    workflows: Arc<WorkflowService>,
    inboxes: Arc<Inboxes>,
}

#[async_trait]
impl ReplayTarget for Postgres {
    async fn read_mark(&self) -> Result<DatabaseMark> {
        self.history.guard(self.database.read_mark()).await
    }

    /// Bypasses the circuit breaker, so that a full or read-only database still answers reads.
    async fn write_mark(&self, previous: &DatabaseMark, at: UnixMs) -> Result<bool> {
        self.database.write_mark(previous, at).await.map_err(|error| HistoryFault::Outage.error(&error.to_string()))
    }

    fn bind_server(&self, server: &str) {
        self.database.bind_server(server);
    }

    async fn apply(&self, fact: &Fact) -> Result<()> {
        if let Fact::NotificationsErased(ids) = fact {
            return self.history.erase_rows_again(ids).await;
        }
        self.inboxes.replay(fact).await?;
        self.workflows.replay(fact).await
    }
}
