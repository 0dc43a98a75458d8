//! The steps of a start that restore an old or empty Redis from its mirror in Postgres.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use belfry_core::crypto::links::KeyId;
use belfry_core::observe::HistoryEvent;
use belfry_core::observe::store_health::StoreHealthListener;
use belfry_core::ports::history::HistoryStore as _;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::mirror::MirrorSource as _;
use belfry_core::records::Result;
use belfry_core::timeout::with_timeout;
use belfry_history::MirroredPeriod;
use belfry_history::mirror::{WAS_EMPTY, ensure_unused, open_secret};
use belfry_store_postgres::PostgresHistory;
use belfry_store_redis::copy::RedisCopy;

use super::Stores;
use super::stores::StoreBackend;
use crate::config::Config;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

impl Stores {
    /// Whether the store is empty although the history database is in use, or its restore from that state has not
    /// finished. Reads no secret, so that [`Self::recover_secret`] can follow.
    pub(super) async fn needs_restore_from_empty(
        &self,
        config: &Config,
        listener: &dyn StoreHealthListener,
    ) -> anyhow::Result<bool> {
        let Some(options) = config.history.postgres_options().filter(|_| !self.is_in_memory()) else {
            return Ok(false);
        };
        let database = PostgresHistory::new(&options).context("history")?;
        let check = || async {
            // Asked again at the end, because another node of a new installation may have started in the meantime.
            let is_lost =
                self.is_empty().await? && database.probe().await?.installation.is_some() && self.is_empty().await?;
            Ok(is_lost || self.is_being_restored_from_empty().await?)
        };
        Ok(self.retry_while_unavailable(listener, check).await?)
    }

    async fn is_being_restored_from_empty(&self) -> Result<bool> {
        Ok(self.installation.get_markers().await?.get(&Marker::Outdated).is_some_and(|value| value == WAS_EMPTY))
    }

    /// Gives an empty Redis the lost one's secret. Returns why that is impossible, in case the pairing then fails.
    pub(super) async fn recover_secret(
        &self,
        config: &Config,
        listener: &dyn StoreHealthListener,
    ) -> anyhow::Result<Option<String>> {
        let StoreBackend::Redis(live) = &self.backend else { return Ok(None) };
        let Some(options) = config.history.postgres_options() else { return Ok(None) };
        if !self.is_empty().await? {
            return Ok(None);
        }
        let database = PostgresHistory::new(&options).context("history")?;
        let header = self.retry_while_unavailable(listener, || database.mirror_header()).await?;
        let redis = RedisCopy::new(live.clone(), &[]);
        if !header.has_entries() {
            return Ok(None);
        }
        ensure!(
            header.versions.len() == usize::from(redis.partition_count()),
            "store.redis.shards: the lost Redis had {}. Set that, empty this Redis again, and repeat the command",
            header.versions.len() - 2
        );
        let Some(secret) = open_secret(config.encryption.keys(), &header) else {
            return Ok(Some(match header.sealed_secrets.first().and_then(|sealed| KeyId::of(sealed)) {
                Some(key) => format!(
                    "encryption.keys_file lacks key {key}, which the copy of Redis in Postgres needs. Add it. The rest of \
                     this message applies only if it is lost for good"
                ),
                None => {
                    "the copy of Redis in Postgres was made without encryption.keys_file, so it needs the lost Redis's \
                     secret. Any backup of Redis has it; see docs/restore.md#restore-a-backup"
                        .into()
                }
            }));
        };
        // Another node may restore this store in the meantime, and then use the database.
        let replace_if_empty = || async {
            if self.is_empty().await? {
                ensure_unused(&database).await?;
                redis.replace_secret(&secret).await?;
            }
            Ok(())
        };
        self.retry_while_unavailable(listener, replace_if_empty).await?;
        Ok(None)
    }

    /// Returns the changes that need no replay. An interrupted restore resumes, and other nodes refuse the store.
    pub(super) async fn restore_mirror(&self, listener: &dyn StoreHealthListener) -> anyhow::Result<MirroredPeriod> {
        let (Some(mirror), Some(history)) = (&self.mirror, &self.history) else { return Ok(MirroredPeriod::default()) };
        let was_empty = self.is_being_restored_from_empty().await? || self.is_empty().await?;
        let count = AtomicUsize::new(0);
        let mut restore = Box::pin(self.retry_while_unavailable(listener, || mirror.restore(was_empty, &count)));
        loop {
            match with_timeout(&*self.clock, PROGRESS_INTERVAL, &mut restore).await {
                Some(result) => return result.context("failed to restore Redis from its copy in Postgres"),
                None => history.report(HistoryEvent::MirrorRestoring { count: count.load(Ordering::Relaxed) }),
            }
        }
    }
}
