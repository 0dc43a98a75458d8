//! The store of a benchmarked installation.

use std::str::FromStr;

use anyhow::{Result, bail};
use tempfile::TempDir;

use crate::child::target_dir;
use crate::redis_server::{Persistence, RedisServer};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoreKind {
    Sqlite,
    Redis,
}

impl FromStr for StoreKind {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        match text {
            "sqlite" => Ok(Self::Sqlite),
            "redis" => Ok(Self::Redis),
            other => bail!("unknown store {other}: expected sqlite or redis"),
        }
    }
}

impl StoreKind {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Sqlite => "SQLite",
            Self::Redis => "Redis",
        }
    }
}

/// The resources behind one benchmarked store: the nodes' working directory and, for Redis, a dedicated server.
pub(crate) struct StoreBackend {
    pub folder: TempDir,
    pub redis: Option<RedisServer>,
    persistence: Persistence,
}

impl StoreBackend {
    pub(crate) async fn new(kind: StoreKind, persistence: Persistence) -> Result<Self> {
        let folder = tempfile::tempdir_in(target_dir())?;
        let redis = match kind {
            StoreKind::Sqlite => None,
            StoreKind::Redis => Some(RedisServer::start(persistence).await?),
        };
        Ok(Self { folder, redis, persistence })
    }

    /// Returns the `[store]` configuration section.
    pub(crate) fn config(&self) -> String {
        match &self.redis {
            Some(redis) => {
                let exemption = if self.persistence == Persistence::Disabled { "allow_snapshots = true\n" } else { "" };
                format!("[store]\nkind = \"redis\"\n[store.redis]\nurl = \"{}\"\n{exemption}", redis.url())
            }
            None => "[store]\nkind = \"sqlite\"\n[store.sqlite]\npath = \"belfry.db\"\n".to_owned(),
        }
    }

    pub(crate) async fn stop(self) -> Result<()> {
        match self.redis {
            Some(redis) => redis.stop().await,
            None => Ok(()),
        }
    }
}
