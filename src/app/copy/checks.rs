//! Checks that the target's configuration can use the source's data.

use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use belfry_admin::reencryption::{Cursor, Options};
use belfry_core::ports::history::HistoryStore as _;
use belfry_core::system::SystemClock;
use belfry_history::Pairing;
use belfry_store_postgres::{PostgresHistory, PostgresRecords};

use super::{Event, Phase, Run};
use crate::app::probe::check_pairing;

impl Run<'_> {
    /// Also empties the source's change log. Returns the database's record store, if the records are to move there.
    pub(super) async fn check_source(&self) -> anyhow::Result<Option<Arc<PostgresRecords>>> {
        self.source.ensure_no_nodes(self.to).await?;
        let has_moved_records = self.source.stores.are_records_in_history().await?;
        ensure!(
            self.to.history.records || !has_moved_records,
            "--to: history.records must be true, because moving records out of Postgres is not supported"
        );
        let database = self.open_database().await?;
        self.flush_change_log().await?;
        self.check_encryption_keys(has_moved_records).await?;
        Ok(database.filter(|_| self.to.history.records && !has_moved_records))
    }

    /// Opens the target's history database, if the source may use it. Does not pair them.
    pub(super) async fn open_database(&self) -> anyhow::Result<Option<Arc<PostgresRecords>>> {
        let Some(options) = self.to.history.postgres_options() else { return Ok(None) };
        let history = Arc::new(PostgresHistory::new(&options).context("--to: history")?);
        let identity = history.probe().await.context("--to: history.url")?;
        check_pairing(self.to, &self.source.stores, &identity)
            .await
            .map_err(|error| anyhow::anyhow!("--to: {error}"))?;
        Ok(Some(Arc::new(PostgresRecords::new(history, &options).context("--to: history")?)))
    }

    async fn flush_change_log(&self) -> anyhow::Result<()> {
        let documents = self.source.stores.documents.clone();
        let pairing = Pairing::new(documents, Arc::new(SystemClock), &self.source.secret().await?, None);
        if pairing.load().await?.is_none_or(|database| database.is_abandoned) {
            return Ok(());
        }
        let Some(change_log) = self.source.with_history(self.to).await?.change_log else {
            bail!("--to: history.url must name the source's history database");
        };
        change_log.flush().await?;
        ensure!(
            !change_log.has_lost_changes().await?,
            "the source lacks changes that its history database has; first start it once with --after-restore"
        );
        Ok(())
    }

    async fn check_encryption_keys(&self, has_moved_records: bool) -> anyhow::Result<()> {
        let stores =
            if has_moved_records { self.source.with_history(self.to).await? } else { self.source.stores.clone() };
        let scanner = stores.reencryptor(self.to).await?;
        let mut next = Some(Cursor::default());
        let mut done = 0;
        while let Some(cursor) = next {
            let page = scanner.run_page(Options { dry_run: true, ..Options::default() }, cursor).await?;
            let page = page.map_err(anyhow::Error::msg)?;
            if let Some(key) = page.found.keys().flatten().find(|key| !scanner.vault.key_ids().contains(key)) {
                bail!("--to: encryption.keys_file lacks key {key}, which the source's data needs");
            }
            done += page.found.values().sum::<u64>() as usize;
            (self.observer)(Event::Progress { phase: Phase::CheckingKeys, done, total: None })?;
            next = page.next;
        }
        Ok(())
    }
}
