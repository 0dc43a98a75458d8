//! Adds the history store to the live store, and starts its background work.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::history_usage::HistoryUsage;
use belfry_core::loss_gate::{LossGate, Sending};
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::observe::{HistoryEvent, MaintenanceEvent, TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::raw::ScanCursor;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::store_rules::collapse::collapse_groups_of;
use belfry_core::timeout::with_timeout;
use belfry_core::worker::WorkerContext;
use belfry_history::mirror::{Mirror, MirrorDeps};
use belfry_history::{
    ArchiveView, ChangeLog, CombinedStore, CombinedStoreDeps, Mover, Pairing, RecordHasher, RecordHashes,
};
use belfry_request::address::recipient_hash;
use belfry_store_postgres::{PostgresHistory, PostgresRecords};
use belfry_store_redis::copy::RedisCopy;

use super::components::{AppComponents, generate_secret, open_vault};
use super::stores::{RETRY_DELAY, StoreBackend};
use super::{Role, StartOptions, Stores};
use crate::config::Config;

/// How long a process that is ending waits to copy the change log.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
const SAMPLED_RECORD_COUNT: u16 = 1_000;

impl Stores {
    /// If a history store is configured, replaces the record stores with ones that also read from it. Does not connect
    /// to it. `start` is `None` for a command, which leaves an older schema as it is.
    pub(super) async fn with_history(
        self,
        config: &Config,
        start: Option<StartOptions>,
        clock: Arc<dyn Clock>,
        telemetry: Arc<dyn TelemetrySink>,
    ) -> anyhow::Result<Self> {
        // An in-memory store must not write to the database of a real installation.
        let Some(options) = config.history.postgres_options().filter(|_| !self.is_in_memory()) else { return Ok(self) };
        let history = PostgresHistory::new(&options).context("history")?;
        let history = Arc::new(if start.is_some() { history } else { history.keeping_schema() });
        let is_after_restore = start.is_some_and(|start| start.after_restore);
        let secret = self.installation.get_or_init_secret(generate_secret()).await?;
        let combined_store = CombinedStore::new(CombinedStoreDeps {
            live: self.live_records.clone(),
            history: history.clone(),
            pairing: Pairing::new(self.documents.clone(), clock.clone(), &secret, config.history.adopt.clone())
                .after_restore(is_after_restore),
            hash_record: record_hasher(Secret::new(&secret)),
            has_archive: config.archive.is_enabled(),
            clock,
            telemetry,
        });
        let mut stores = self;
        if let StoreBackend::Redis(live) = &stores.backend {
            stores.mirror = Some(Arc::new(Mirror::new(MirrorDeps {
                redis: Arc::new(RedisCopy::new(live.clone(), &[])),
                installation: live.clone(),
                gate: stores.loss_gate.clone(),
                history: combined_store.clone(),
                secret: &secret,
                encryption_keys: config.encryption.keys(),
                tombstone_retention: config.history.change_retention.0,
            })));
        }
        stores.postgres_history = Some(history.clone());
        if stores.keeps_records_in_history(config, &history, is_after_restore).await? {
            stores.route_records(combined_store.clone(), PostgresRecords::new(history, &options).context("history")?);
        }
        stores.deliveries = combined_store.clone();
        stores.retention = combined_store.clone();
        stores.support = combined_store.clone();
        stores.journal = combined_store.clone();
        let retention = config.history.change_retention.0;
        stores.change_log = Some(Arc::new(ChangeLog::new(combined_store.clone(), &secret, retention)));
        // After a restore, logging begins when the replay has ended.
        if !is_after_restore {
            stores.live_records.enable_change_log();
        }
        stores.history = Some(combined_store);
        Ok(stores)
    }

    /// Tries to copy pending changes before this process ends. A `scheduler` node copies whatever is left.
    pub async fn flush_change_log(&self) {
        if let Some(change_log) = &self.change_log {
            with_timeout(&*self.clock, FLUSH_TIMEOUT, change_log.flush()).await;
        }
        if let Some(mirror) = &self.mirror {
            with_timeout(&*self.clock, FLUSH_TIMEOUT, mirror.flush()).await;
        }
    }

    /// Returns the store that the archiver takes expired records from.
    pub(super) fn archive_source(&self) -> Arc<dyn RetentionStore> {
        match &self.history {
            Some(combined_store) => Arc::new(ArchiveView::new(combined_store.clone())),
            None => self.retention.clone(),
        }
    }

    /// Refuses to adopt a database for a new live store if this node cannot decrypt its runs and inboxes.
    pub(super) async fn check_adopted_records(
        &self,
        config: &Config,
        listener: &dyn StoreHealthListener,
    ) -> anyhow::Result<()> {
        let Some(records) = self.postgres_records.as_ref().filter(|_| config.history.adopt.is_some()) else {
            return Ok(());
        };
        let secret = self.installation.get_or_init_secret(generate_secret()).await?;
        if Pairing::new(self.documents.clone(), self.clock.clone(), &secret, None).load().await?.is_some() {
            return Ok(());
        }
        let sample = self
            .retry_while_unavailable(listener, || records.scan(ScanCursor::default(), SAMPLED_RECORD_COUNT))
            .await?
            .entries;
        let vault = open_vault(config, self).await?;
        let Some(key) = sample.iter().find_map(|entry| vault.missing_key(&entry.stamp)) else { return Ok(()) };
        anyhow::bail!(
            "history.adopt: the database's workflow runs and inboxes are encrypted with key {key}, which this node \
             lacks. Check history.url and encryption.keys_file. Only if the key was lost with the live store, delete \
             them with `TRUNCATE belfry_items, belfry_list_entries, belfry_counters`"
        )
    }

    /// Rebuilds the tombstones (deduplication entries) that a restored backup lacks. Waits for the history store if it
    /// is unavailable.
    pub(super) async fn rebuild_tombstones(
        &self,
        likely_cause: Option<String>,
        listener: &dyn StoreHealthListener,
    ) -> anyhow::Result<()> {
        let Some(combined_store) = &self.history else { return Ok(()) };
        let context = likely_cause.unwrap_or_else(|| "failed to rebuild tombstones from the history store".into());
        let on_wait = |reason: String| listener.report(StoreHealthEvent::WaitingForServers { reason });
        combined_store.rebuild_tombstones(on_wait).await.context(context)
    }
}

pub(super) fn record_hasher(secret: Secret) -> RecordHasher {
    Box::new(move |record| {
        let owner = Owner::from_notification(&record.notification);
        RecordHashes {
            recipient_hash: record.notification.recipient.as_deref().map(|name| recipient_hash(&secret, &owner, name)),
            collapse_groups: collapse_groups_of(&record.notification, &record.deliveries, |parts| secret.hash(parts)),
        }
    })
}

impl AppComponents {
    /// Starts the history store's monitor and, on a node with the `scheduler` role, the tasks that move records to it
    /// and delete expired ones.
    pub(super) fn start_history(&self, config: &Config) {
        let Some(combined_store) = &self.stores.history else {
            return self.check_history_usage(config.history.abandoned);
        };
        self.supervisor.spawn("history monitor", combined_store.clone(), CombinedStore::monitor);
        if !self.roles.has(Role::Scheduler) {
            return;
        }
        if let Some(change_log) = &self.stores.change_log {
            self.supervisor.spawn("history changes", change_log.clone(), ChangeLog::run);
            let gate = self.stores.loss_gate.clone();
            self.supervisor.spawn("lost changes", change_log.clone(), move |change_log, context| {
                report_lost_changes(change_log, gate.clone(), context)
            });
        }
        if let Some(mirror) = &self.stores.mirror {
            self.supervisor.spawn("history mirror", mirror.clone(), Mirror::run);
            self.supervisor.spawn("history mirror fill", mirror.clone(), Mirror::run_fills);
        }
        let interval = config.engine.purge_interval.0;
        self.supervisor
            .spawn("history expiry", combined_store.clone(), move |store, context| store.run_expiry(interval, context));
        if config.history.move_records {
            let policy = self.policy_manager.effective.subscribe();
            let record_retention = move || policy.borrow().record_retention;
            let move_after = config.history.move_after.0;
            let mover = Mover::new(combined_store.clone(), self.vault.clone(), move_after, record_retention)
                .with_mirror(self.stores.mirror.clone());
            self.supervisor.spawn("history mover", Arc::new(mover), Mover::run);
        }
    }

    /// Warns if records were moved to a history store that is not configured on this node. With `is_abandoned`
    /// (`history.abandoned`), instead unpairs the two stores and deletes the `HistoryUsage` that causes the warning.
    fn check_history_usage(&self, is_abandoned: bool) {
        let check = UsageCheck {
            is_abandoned,
            vault: self.vault.clone(),
            stores: self.stores.clone(),
            clock: self.clock.clone(),
            telemetry: self.recorder.clone(),
        };
        self.supervisor.spawn("history check", check, |check, _| check.run());
    }
}

/// Reports the lost changes that are left once Redis has caught up with the mirror.
async fn report_lost_changes(change_log: Arc<ChangeLog>, gate: Arc<LossGate>, context: WorkerContext) {
    while gate.sending() != Sending::Confirmed {
        context.sleep(RETRY_DELAY).await;
    }
    change_log.report_lost_changes(context).await;
}

#[derive(Clone)]
struct UsageCheck {
    is_abandoned: bool,
    vault: Arc<Vault>,
    stores: Stores,
    clock: Arc<dyn Clock>,
    telemetry: Arc<dyn TelemetrySink>,
}

impl UsageCheck {
    async fn run(self) {
        if let Err(error) = self.check().await
            && self.is_abandoned
        {
            self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "write", error });
        }
    }

    async fn check(&self) -> Result<(), StoreError> {
        let Self { is_abandoned, vault, stores, clock, telemetry } = self;
        if *is_abandoned {
            let secret = stores.installation.get_or_init_secret(generate_secret()).await?;
            Pairing::new(stores.documents.clone(), clock.clone(), &secret, None).abandon().await?;
            HistoryUsage::clear(vault).await?;
        } else if let Some(HistoryUsage { until }) = HistoryUsage::load(vault, clock.now()).await? {
            let event = MaintenanceEvent::History(HistoryEvent::NotConfigured { until });
            telemetry.record(&TelemetryEvent::Maintenance(event));
            return Ok(());
        }
        let StoreBackend::Redis(live) = &stores.backend else { return Ok(()) };
        RedisCopy::new(live.clone(), &[]).leave_mirror().await
    }
}
