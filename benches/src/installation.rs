//! One or more `belfry serve` processes, with a store of their own.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::api_client::ApiClient;
use crate::child::{API_KEY, ChildServer};
use crate::program::Program;
use crate::redis_server::{Persistence, RedisServer};
use crate::stores::{StoreBackend, StoreKind};
use crate::webhook_sink::{SIGNING_KEY, SIGNING_KEY_FILE};

/// A file in the server's working directory that providers can use as their credentials file.
pub(crate) const SECRET_FILE: &str = "secret";
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before reading Redis's memory use, so that Redis can finish resizing its tables and writing its log.
const REDIS_STABILIZE_DELAY: Duration = Duration::from_secs(3);

pub(crate) struct Installation {
    program: Program,
    /// Oldest first.
    pub nodes: Vec<ChildServer>,
    pub store: StoreBackend,
    /// Added to `belfry serve`.
    pub flags: &'static [&'static str],
}

impl Installation {
    /// Starts one node with the default configuration, plus `config`. `files` are the paths and contents of files for
    /// its working directory.
    pub(crate) async fn start(
        program: &Program,
        kind: StoreKind,
        config: &str,
        files: &[(String, &str)],
    ) -> Result<Self> {
        Self::start_on(program, StoreBackend::new(kind, Persistence::EverySecond).await?, config, files).await
    }

    /// Like [`Self::start`], on the given store.
    pub(crate) async fn start_on(
        program: &Program,
        store: StoreBackend,
        config: &str,
        files: &[(String, &str)],
    ) -> Result<Self> {
        let folder = store.folder.path();
        fs::write(folder.join(SECRET_FILE), "bench0123456789abcdef")?;
        fs::write(folder.join(SIGNING_KEY_FILE), SIGNING_KEY)?;
        for (path, content) in files {
            let path = folder.join(path);
            fs::create_dir_all(path.parent().context("the file has no folder")?)?;
            fs::write(path, content)?;
        }
        let mut installation = Self { program: program.clone(), nodes: Vec::new(), store, flags: &[] };
        installation.restart_with(config).await?;
        Ok(installation)
    }

    /// Replaces all nodes with one that has the default configuration, plus `config`.
    pub(crate) async fn restart_with(&mut self, config: &str) -> Result<()> {
        self.stop_nodes().await?;
        let (config, http_keys) = config.split_once("[http]\n").unwrap_or((config, ""));
        let mut config = format!("{}{config}\n[http]\nlisten = \"127.0.0.1:0\"\n{http_keys}\n", self.store.config());
        if !config.contains("public_url") {
            config += "public_url = \"https://belfry.example.com\"\n";
        }
        if config.contains("[history]") && !config.contains("[encryption]") {
            fs::write(self.store.folder.path().join("keys"), "fake-encryption-key-for-the-benchmarks-only")?;
            config += "[encryption]\nkeys_file = \"keys\"\n";
        }
        fs::write(self.store.folder.path().join("belfry.toml"), config)?;
        self.add_node().await
    }

    /// Starts another node and waits until it is ready.
    pub(crate) async fn add_node(&mut self) -> Result<()> {
        self.add_node_with(&[]).await
    }

    /// Like [`Self::add_node`], with these environment variables.
    pub(crate) async fn add_node_with(&mut self, variables: &[(&str, &str)]) -> Result<()> {
        let mut command = self.program.command();
        command.env("BELFRY_BOOTSTRAP_KEY", API_KEY).env("AWS_EC2_METADATA_DISABLED", "true");
        command.env("BELFRY__OUTBOX__FALLBACK", "true").envs(variables.iter().copied());
        command.current_dir(self.store.folder.path()).args(["serve", "--port", "0", "--config", "belfry.toml"]);
        command.args(self.flags);
        let node = ChildServer::start(&format!("belfry-{}", self.nodes.len() + 1), &mut command).await?;
        let started = Instant::now();
        while let Err(error) = check_readiness(&node.address).await {
            ensure!(started.elapsed() < READY_TIMEOUT, "the node is not ready after {READY_TIMEOUT:?}: {error:#}");
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        self.nodes.push(node);
        Ok(())
    }

    /// Shuts all nodes down gracefully, and keeps the store.
    pub(crate) async fn stop_nodes(&mut self) -> Result<()> {
        for mut node in std::mem::take(&mut self.nodes) {
            node.terminate().await?;
        }
        Ok(())
    }

    /// The address of the oldest node.
    pub(crate) fn address(&self) -> &str {
        &self.nodes[0].address
    }

    pub(crate) async fn connect(&self) -> Result<ApiClient> {
        ApiClient::connect(self.address()).await
    }

    /// CPU time used so far by the running nodes.
    pub(crate) fn node_cpu_time(&self) -> Result<Duration> {
        self.nodes.iter().map(ChildServer::cpu_time).sum()
    }

    /// CPU time used so far by Redis, or zero on SQLite.
    pub(crate) fn redis_cpu_time(&self) -> Result<Duration> {
        self.store.redis.as_ref().map_or(Ok(Duration::ZERO), RedisServer::cpu_time)
    }

    /// CPU time used so far by the running nodes and Redis.
    pub(crate) fn cpu_time(&self) -> Result<Duration> {
        Ok(self.node_cpu_time()? + self.redis_cpu_time()?)
    }

    /// Waits for Redis's memory use to stabilise, and returns the size of its data.
    pub(crate) async fn redis_bytes(&self) -> Result<f64> {
        let redis = self.store.redis.as_ref().context("the store is not Redis")?;
        tokio::time::sleep(REDIS_STABILIZE_DELAY).await;
        redis.data_bytes().await
    }

    /// Stops the nodes and the store. The nodes exit normally, which is when an instrumented build writes its profile.
    pub(crate) async fn stop(mut self) -> Result<()> {
        self.stop_nodes().await?;
        self.store.stop().await
    }
}

async fn check_readiness(address: &str) -> Result<()> {
    ApiClient::connect(address).await?.get_text("/readyz").await.map(drop)
}
